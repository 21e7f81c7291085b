"""Messages are wrapped on a terminal, and stay on one line elsewhere."""

import io
from pathlib import Path

import pytest

from configdb_sync.cli.output import show_message, wrap_text
from tests.cli.support import join_wrapped_lines
from tests.support.command_line import CommandLine
from tests.support.trees import create_node_trees

LONG_MESSAGE = " ".join(["word"] * 30)


class Terminal(io.StringIO):
    def isatty(self) -> bool:
        return True


@pytest.mark.parametrize(
    "text",
    [
        "`configdb-sync node forget 7 --delete`",
        "/etc/hiera/override/node/node-1.example.com.yaml",
        "https://fuel-master.example.com:8443/api/v1/config",
        'nova."a key with spaces".debug',
        "<masked 1a2b3c4d>",
    ],
)
def test_commands_paths_urls_and_keys_are_never_split(text: str) -> None:
    assert wrap_text(f"see {text} for more", 14) == ["see", f"    {text}", "    for more"]


def test_change_keeps_its_indent_and_sign_before_a_long_key() -> None:
    assert wrap_text(f"    ~ {'k' * 30}: 1 -> 2", 20) == [f"    ~ {'k' * 30}:", "        1 -> 2"]


def test_only_the_stream_that_is_a_terminal_is_wrapped(monkeypatch: pytest.MonkeyPatch) -> None:
    pipe, terminal = io.StringIO(), Terminal()
    monkeypatch.setenv("COLUMNS", "40")
    monkeypatch.setattr("sys.stdout", pipe)
    monkeypatch.setattr("sys.stderr", terminal)
    show_message(LONG_MESSAGE)
    show_message(LONG_MESSAGE, err=True)
    assert pipe.getvalue() == f"{LONG_MESSAGE}\n"
    assert join_wrapped_lines(terminal.getvalue()) == LONG_MESSAGE
    assert max(map(len, terminal.getvalue().splitlines())) <= 40


@pytest.mark.usefixtures("terminal")
def test_plans_and_errors_are_wrapped_but_json_is_not(cli: CommandLine, tmp_path: Path) -> None:
    options = ("--env", 5, "--from", create_node_trees(tmp_path / "trees", "1"))
    for text in (
        cli("plan", *options).out,
        cli("plan", *options, "--node", LONG_MESSAGE).err,
        cli("plan", *options, "--format", LONG_MESSAGE).err,
    ):
        assert len(text) > 80
        assert max(map(len, text.splitlines())) <= 80, text
    assert cli("plan", *options, "--format", "json").json["environment"] == 5
