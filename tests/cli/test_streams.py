"""Closed, full and broken standard streams, and arguments that are not valid UTF-8."""

import os
import subprocess
from pathlib import Path

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from tests.support import processes
from tests.support.command_line import SKIP_TYPO_CHECKS, CommandLine
from tests.support.trees import create_node_trees

pytestmark = pytest.mark.slow


@pytest.fixture
def nodes_dir(tmp_path: Path) -> Path:
    return create_node_trees(tmp_path / "trees", "1", "2")


def run_in_shell(state: Path, line: str, *arguments: object, **variables: str) -> subprocess.CompletedProcess[str]:
    """Run a shell command in which ``"$@"`` is ``configdb-sync`` with these arguments."""
    return subprocess.run(
        ["sh", "-c", line, "sh", *processes.build_command(*arguments)],
        env=processes.build_environ(state, **variables),
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=processes.TIMEOUT_SECONDS,
        check=False,
    )


@pytest.mark.parametrize(
    ("command", "code", "redirection"),
    [(("plan", "--exit-code"), ExitCode.DRIFT, ""), (("sync",), ExitCode.OK, "2>&1"), (("--help",), ExitCode.OK, "")],
)
def test_broken_pipe_does_not_change_the_exit_code(
    tmp_path: Path, nodes_dir: Path, command: tuple[str, ...], code: ExitCode, redirection: str
) -> None:
    """As with ``| head -1``, but the reader exits before anything is printed."""
    arguments = (*command, "--env", 5, "--from", nodes_dir) if command != ("--help",) else command
    line = f'{{ "$@" {redirection}; echo $? >&3; }} 3>"$CODE" | true'
    process = run_in_shell(tmp_path / "state", line, *arguments, CODE=str(tmp_path / "code"))
    assert (tmp_path / "code").read_text() == f"{int(code)}\n"
    assert process.stderr == ""


@pytest.mark.parametrize("command", [("plan", "--env", 5, "--from", "trees"), ("--version",)])
def test_full_disk_is_reported(tmp_path: Path, nodes_dir: Path, command: tuple[object, ...]) -> None:
    arguments = [nodes_dir if argument == "trees" else argument for argument in command]
    process = run_in_shell(tmp_path / "state", '"$@" >/dev/full', *arguments)
    assert process.returncode == ExitCode.USAGE
    (message,) = process.stderr.splitlines()
    assert "No space left on device" in message


@pytest.mark.parametrize("redirection", ["2>&-", "<&- >&- 2>&-"])
def test_sync_works_with_closed_streams(tmp_path: Path, nodes_dir: Path, redirection: str) -> None:
    """A database must not be opened as the file descriptor that messages are printed to."""
    arguments = ("sync", "--env", 5, "--from", nodes_dir, "--report", tmp_path / "report.txt")
    process = run_in_shell(tmp_path / "state", f'"$@" {redirection}', *arguments)
    assert process.returncode == ExitCode.OK, process.stderr
    assert "all in sync" in (tmp_path / "report.txt").read_text()


def test_unencodable_characters_are_escaped(cli: CommandLine, nodes_dir: Path) -> None:
    assert cli("sync", "--env", 5, "--from", nodes_dir).code == ExitCode.OK
    address = ("-r", "astute", "--level", "nodes=2", "--key", "ключ")
    assert cli("config", "override", *SKIP_TYPO_CHECKS, *address, "-v", "Ключ", "-t", "str").code == ExitCode.OK
    process = run_in_shell(cli.state, '"$@"', "config", "get", *address, PYTHONIOENCODING="latin-1")
    assert (process.returncode, process.stdout) == (ExitCode.OK, "\\u041a\\u043b\\u044e\\u0447\n")
    assert run_in_shell(cli.state, '"$@"', "config", "get", *address, LC_ALL="C").stdout == "Ключ\n"


def test_invalid_utf8_is_accepted_in_paths_only(cli: CommandLine, nodes_dir: Path) -> None:
    undecodable_path = nodes_dir.rename(os.fsdecode(os.fsencode(nodes_dir) + b"\xff"))
    assert cli("plan", "--env", 5, "--from", undecodable_path).code == ExitCode.OK
    process = run_in_shell(cli.state, '"$@"', "sync", "--env", 5, "--from", undecodable_path, LOGNAME="\udcff")
    assert process.returncode == ExitCode.OK, process.stderr
    assert cli("history", "show", "last", "--format", "json").json["source"].endswith(r"trees\xff")
    # What follows "=" is not shown, because it may be a password.
    for command, quoted_text in (
        ("history show \udcff", r"\xff"),
        ("config get -r astute --level nodes=\udcff", "nodes=..."),
    ):
        result = cli(*command.split())
        assert result.code == ExitCode.USAGE
        assert result.err.splitlines()[-1].startswith("configdb-sync: ")
        assert quoted_text in result.err
        assert "UTF-8" in result.err
