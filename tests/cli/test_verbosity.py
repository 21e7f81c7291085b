"""What is printed to standard error, and in which colors: --quiet, --debug, NO_COLOR and PYTHONUNBUFFERED."""

import io
import logging
import os
import pty
import re
import select
import sys
from pathlib import Path

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.cli import progress, streams
from configdb_sync.cli.main import main
from tests.support import processes
from tests.support.command_line import CommandLine
from tests.support.trees import create_node_trees


@pytest.fixture
def source_options(cli: CommandLine, tmp_path: Path) -> tuple[object, ...]:
    return ("--env", 5, "--from", create_node_trees(tmp_path / "trees", *map(str, range(1, 12))))


@pytest.mark.sample("--quiet")
@pytest.mark.slow
@pytest.mark.parametrize("flag", ["-q", "--quiet"])
def test_quiet_hides_progress_and_notes_but_not_results_or_errors(
    cli: CommandLine, source_options: tuple[object, ...], tmp_path: Path, flag: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(progress, "PROGRESS_INTERVAL_SECONDS", 0)
    result = cli("sync", *source_options)
    assert "11 of 11 nodes done" in result.err
    for words in ((flag, "plan", *source_options), ("plan", *source_options, flag), ("plan", flag, *source_options)):
        result = cli(*words)
        assert result.code == ExitCode.OK
        assert result.err == ""
        assert "Digest of this plan" in result.out
    (tmp_path / "trees/node-7/etc/hiera/globals.yaml").write_text("[")
    result = cli("plan", flag, *source_options)
    assert (result.code, result.err) == (ExitCode.PARTIAL, "")
    assert "globals.yaml" in result.out
    assert "No key in environment 5" in cli("find", "none", "--env", 5).err
    assert cli(flag, "find", "none", "--env", 5).err == ""
    assert "there is no node" in cli(flag, "find", "none", "--env", 5, "--node", "x").err


@pytest.mark.slow
def test_quiet_may_come_before_or_after_any_command_name(cli: CommandLine, source_options: tuple[object, ...]) -> None:
    assert cli("sync", "-q", *source_options).code == ExitCode.OK
    for words in (("-q", "tenant", "list"), ("tenant", "-q", "list"), ("tenant", "list", "-q")):
        assert "admin" in cli(*words).out
    for command in ("export", "list"):
        assert cli("override", "-q", command, "--env", 5).code == ExitCode.OK
    assert logging.getLogger().level != logging.ERROR


@pytest.mark.slow
def test_debug_shows_requests_and_times_and_no_secret(
    cli: CommandLine, source_options: tuple[object, ...], caplog: pytest.LogCaptureFixture
) -> None:
    key_options = ("--env", 5, "-r", "globals", "--level", "nodes=1", "-k", "glance.user_password")
    assert cli("sync", *source_options).code == ExitCode.OK
    assert not caplog.records
    result = cli("config", "override", "--debug", *key_options, "-t", "str", "--value-file", "-", stdin="CANARY-mine")
    assert result.code == ExitCode.OK, result.err
    assert cli("--debug", "config", "get", *key_options, "--show-secrets").out == "CANARY-mine\n"
    lines = [record.getMessage() for record in caplog.records]
    assert any(
        re.fullmatch(r"PUT embedded:/environments/5/.*/overrides: 204, 0 bytes, \d+\.\d{3} s", line) for line in lines
    )
    assert "CANARY" not in caplog.text
    assert logging.getLogger("configdb_sync").level == logging.NOTSET


@pytest.mark.slow
def test_debug_log_lines_have_a_time_and_run_id(tmp_path: Path) -> None:
    result = processes.run(tmp_path, "find", "none", "--env", 5, "--debug")
    assert result.returncode == ExitCode.USAGE
    first_line = result.stderr.splitlines()[0]
    assert re.match(
        r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3} DEBUG req-[0-9a-f-]{36} "
        r"configdb_sync\.infrastructure\.http\.session: GET ",
        first_line,
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("variables", "has_color"),
    [
        ({"TERM": "xterm"}, True),
        ({"TERM": "xterm", "NO_COLOR": ""}, True),
        ({"TERM": "xterm", "NO_COLOR": "0"}, False),
        ({"TERM": "dumb"}, False),
    ],
)
def test_term_and_no_color_variables_control_color(
    cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, variables: dict[str, str], *, has_color: bool
) -> None:
    monkeypatch.delenv("NO_COLOR", raising=False)
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    assert cli("sync", "--env", 5, "--from", create_node_trees(tmp_path / "trees", "1")).code == ExitCode.OK
    file = tmp_path / "overrides.yaml"
    file.write_text("{version: 1, name: site, environment: 5, overrides: [{all: true, key: more, value: 1}]}")
    reader_fd, writer_fd = pty.openpty()
    with os.fdopen(writer_fd, "w", encoding="utf-8") as terminal:
        monkeypatch.setattr(sys, "stdout", terminal)
        monkeypatch.setattr(sys, "stderr", io.StringIO())
        with pytest.raises(SystemExit):
            main(["override", "apply", "--new-key", "--dry-run", str(file), "--state", str(cli.state)])
        terminal.flush()
        terminal_output = b""
        while b"Dry run" not in terminal_output:
            assert select.select([reader_fd], [], [], 5)[0]
            terminal_output += os.read(reader_fd, 1 << 16)
    os.close(reader_fd)
    assert re.search(rb"\+ more: .* -> 1", terminal_output)
    assert (b"\x1b[" in terminal_output) is has_color


@pytest.mark.parametrize("unbuffered", [True, False])
def test_progress_is_flushed_line_by_line(*, unbuffered: bool) -> None:
    """With PYTHONUNBUFFERED, Python's standard error is write-through instead of line-buffered."""
    reader_fd, writer_fd = os.pipe()
    duplicate_fd = os.dup(writer_fd)
    stream = io.TextIOWrapper(
        os.fdopen(writer_fd, "wb", 0 if unbuffered else -1), write_through=unbuffered, line_buffering=not unbuffered
    )
    with stream, streams._guard_stream(stream, duplicate_fd, raise_errors=False) as guarded_stream:
        print("1 of 2 nodes done", file=guarded_stream)
        assert select.select([reader_fd], [], [], 5)[0]
        assert os.read(reader_fd, 100) == b"1 of 2 nodes done\n"
    os.close(reader_fd)
    os.close(duplicate_fd)
