"""Every command in the documentation runs as printed."""

import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from configdb_sync.basics.common.clock import SystemClock
from tests.support import processes
from tests.support.command_line import CommandLine, Result
from tests.support.documents import Command, find_missing_line, parse_commands
from tests.support.fixtures import ROOT
from tests.support.service import run_configdb_server, run_tenant_endpoint
from tests.support.tools import require_tool

PAGES = [path for path in sorted((ROOT / "docs").rglob("*.md")) if parse_commands(path.read_text(encoding="utf-8"))]
TIMEOUT_SECONDS = 600
DOCUMENTED_SERVER_URL = re.compile(r"http://127\.0\.0\.1:\d+")


def run_in_shell(command: str, environ: Mapping[str, str]) -> Result:
    process = subprocess.run(
        ["bash", "-c", command], env=environ, capture_output=True, text=True, check=False, timeout=TIMEOUT_SECONDS
    )
    return Result(process.returncode, process.stdout, process.stderr)


def assert_documented_output(command: Command, result: Result) -> None:
    location = f"line {command.line}: {command.text}"
    assert result.code == 0, f"{location}\n{result.out}\n{result.err}"
    assert find_missing_line(command.output, result.out) is None, f"{location}\n{result.out}"


def build_page_parameter(page: Path) -> object:
    marks = [pytest.mark.needs("curl")] if "$ curl " in page.read_text(encoding="utf-8") else []
    return pytest.param(page, id=str(page.relative_to(ROOT)), marks=marks)


def list_commands_in_reading_order(page: Path) -> list[Command]:
    """Return a page's commands, after those of the tutorial's last section if the page sends the reader there."""
    text = page.read_text(encoding="utf-8")
    commands = []
    if "tutorial.md#start-over" in text:
        commands += parse_commands(
            (ROOT / "docs/tutorial.md").read_text(encoding="utf-8").partition("## Start over")[2]
        )
    return commands + parse_commands(text)


@pytest.fixture
def servers() -> Iterator[ExitStack]:
    """Stops the servers that a page starts."""
    with ExitStack() as stack:
        yield stack


@pytest.mark.slow
@pytest.mark.parametrize("page", list(map(build_page_parameter, PAGES)))
def test_commands_on_a_page_print_the_documented_output(
    page: Path, cli: CommandLine, servers: ExitStack, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Plain commands run in this process instead of a shell, so that a page can move the clock forward.

    A server that the page starts gets a free port, which replaces the default one in the page's variables.
    """
    if "$ git " in page.read_text(encoding="utf-8"):
        require_tool("git")
    shutil.copytree(ROOT / "examples", tmp_path / "examples", symlinks=True)
    monkeypatch.chdir(tmp_path)
    environ = processes.build_environ(cli.state, PATH=f"{Path(sys.executable).parent}:{os.environ['PATH']}")
    hours_ahead, server_url = 0, ""
    for command in list_commands_in_reading_order(page):
        if command.text == "export CONFIGDB_SYNC_STATE=$(mktemp -d)":
            cli = CommandLine(Path(tempfile.mkdtemp(dir=tmp_path)))
            environ["CONFIGDB_SYNC_STATE"] = str(cli.state)
        elif match := re.fullmatch(r"configdb-sync serve configdb (.*)&", command.text):
            server_url, _ = servers.enter_context(run_configdb_server(*shlex.split(match[1]), environ=environ))
        elif match := re.fullmatch(r"configdb-sync serve tenants --(admin|public) \S+ &", command.text):
            server_url = servers.enter_context(run_tenant_endpoint(match[1], environ))
        elif match := re.fullmatch(r"export (\w+)=(\S+)", command.text):
            expanded_value = run_in_shell(f"printf %s {match[2]}", environ).out
            environ[match[1]] = DOCUMENTED_SERVER_URL.sub(server_url, expanded_value)
        elif not command.text.startswith("configdb-sync ") or re.search(r"[|&;<>()$`]", command.text):
            assert_documented_output(command, run_in_shell(command.text, environ))
        else:
            with monkeypatch.context() as patch:
                if hours_ahead := command.hours or hours_ahead:
                    now = datetime.now(UTC) + timedelta(hours=hours_ahead)
                    patch.setattr(SystemClock, "now", lambda _, now=now: now)
                assert_documented_output(command, cli(*shlex.split(command.text)[1:]))


def test_readme_has_no_command_but_the_demo() -> None:
    """The demo's tests compare its output with the README, and ``script/fresh`` runs it in a new clone."""
    commands = parse_commands((ROOT / "README.md").read_text(encoding="utf-8"))
    # The second command is part of the demo's output.
    assert [command.text for command in commands] == ["script/demo", "configdb-sync sync --from nodes | head -1"]
