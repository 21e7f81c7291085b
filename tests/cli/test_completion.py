"""Shell completion offers commands, options and their fixed choices."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest
from click.shell_completion import ShellComplete

from configdb_sync.cli.main import cli as root_command
from configdb_sync.cli.shell import COMPLETION_VARIABLE, PortableBashComplete
from tests.support import processes


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        (("loo",), ["lookup"]),
        (("history", "sh"), ["show"]),
        (("status", "--ht"), ["--html"]),
        (("status", "--format", "js"), ["json"]),
        (("history", "list", "--column", "out"), ["outcome"]),
        (("plan", "--env", ""), []),
    ],
)
def test_completion_needs_no_state(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, words: tuple[str, ...], expected: list[str]
) -> None:
    monkeypatch.setenv("CONFIGDB_SYNC_STATE", str(tmp_path / "state"))
    *args, incomplete = words
    items = ShellComplete(root_command, {}, "configdb-sync", COMPLETION_VARIABLE).get_completions(args, incomplete)
    assert [item.value for item in items] == expected
    assert not (tmp_path / "state").exists()


@pytest.mark.parametrize(
    ("line", "candidates"),
    [("sync --format=j", "plain,json"), ("sync --format j", "plain,json"), ("syn", "plain,sync"), ("'a b", "")],
)
def test_bash_gets_the_part_of_the_word_that_it_replaces(
    monkeypatch: pytest.MonkeyPatch, line: str, candidates: str
) -> None:
    monkeypatch.setenv("COMP_LINE", f"configdb-sync {line}")
    assert PortableBashComplete(root_command, {}, "configdb-sync", COMPLETION_VARIABLE).complete() == candidates


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("bash") is None, reason="needs bash")
def test_bash_completes_with_the_script(tmp_path: Path) -> None:
    """Load the script as documented, then call the function that it defines."""
    tool = tmp_path / "configdb-sync"
    tool.write_text(f'#!/bin/sh\nexec {" ".join(processes.build_command())} "$@"\n')
    tool.chmod(0o755)
    script = f"""
eval "$({COMPLETION_VARIABLE}=bash_source configdb-sync)"
COMP_LINE="configdb-sync history sh"
COMP_POINT=${{#COMP_LINE}}; _configdb_sync_completion configdb-sync
echo "${{COMPREPLY[@]}}"
"""
    environ = processes.build_environ(tmp_path / "state") | {"PATH": f"{tmp_path}{os.pathsep}{os.environ['PATH']}"}
    process = subprocess.run(
        ["bash", "--norc", "-eu", "-c", script], env=environ, capture_output=True, text=True, check=True, timeout=60
    )
    assert (process.stdout, process.stderr) == ("show\n", "")
