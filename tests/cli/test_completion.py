"""Shell completion offers existing values, and stays quick and silent when something is missing or unavailable."""

from __future__ import annotations

import contextlib
import os
import shutil
import sqlite3
import subprocess
import threading
from pathlib import Path
from typing import Any

import click
import pytest
from click.shell_completion import ShellComplete

from configdb_sync.cli import completion
from configdb_sync.cli.main import cli as root_command
from configdb_sync.cli.shell import COMPLETION_VARIABLE, PortableBashComplete
from configdb_sync.errors import ConnectionLostError
from configdb_sync.http.transport import HttpRequest
from tests.cli.test_help import LEAF_COMMANDS
from tests.support import processes
from tests.support.command_line import CommandLine, create_command_line, snapshot
from tests.support.trees import create_node_trees

GET_GLOBALS = ("config", "get", "--env", "5", "-r", "globals")


@pytest.fixture(scope="module")
def synced_cli(tmp_path_factory: pytest.TempPathFactory) -> Any:
    """A command line whose state has environment 5 with nodes 2 and 10, and the tenant acme."""
    directory = tmp_path_factory.mktemp("completion")
    with pytest.MonkeyPatch.context() as patch:
        cli = create_command_line(directory / "state", patch)
        assert cli("sync", "--env", 5, "--from", create_node_trees(directory / "trees", "2", "10")).code == 0
        assert cli("tenant", "create", "acme").code == 0
        # A slow machine must not fail these tests.
        patch.setattr(completion, "_TIMEOUT_SECONDS", 60)
        yield cli


def get_completions(cli: CommandLine, *words: str) -> list[str]:
    """Return the shell completions of the last word, given the words before it."""
    *args, incomplete = words
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("CONFIGDB_SYNC_STATE", str(cli.state))
        items = ShellComplete(root_command, {}, "configdb-sync", COMPLETION_VARIABLE).get_completions(args, incomplete)
    return [item.value for item in items]


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        (("plan", "--env", ""), ["5"]),
        (("diff", "--env", ""), ["5"]),
        (("plan", "--env", "5", "--node", "1"), ["10"]),
        (
            ("plan", "--env", "5", "--node", "10,"),
            ["10,2", "10,10", "10,node-2", "10,node-10", "10,node-2.example.com", "10,node-10.example.com"],
        ),
        (("lookup", "--env", "5", "--node", "node-2"), ["node-2", "node-2.example.com"]),
        (("node", "replace", "2"), ["2"]),
        (("sync", "--role", "compute,ce"), ["compute,ceph-osd"]),
        (("lookup", "--node", "node-2", "use"), ["use_syslog"]),
        (("config", "get", "-r", "rec"), []),
        (("config", "get", "--env", "5", "--data-source", "glo"), ["globals"]),
        ((*GET_GLOBALS, "--level", ""), ["nodes=2", "nodes=10"]),
        ((*GET_GLOBALS, "--level", "nodes=2", "--key", ""), ["use_syslog", "glance"]),
        ((*GET_GLOBALS, "--level", "nodes=2", "--key", "glance."), ["glance.user_password", "glance.rates"]),
        (("config", "override", "--env", "5", "--key", "use"), ["use_syslog"]),
        (("lookup", "--env", "5", "--node", "2", "nova."), ["nova.debug", "nova.workers", "nova.db_password"]),
        (("find", "--env", "5", "use"), ["use_syslog"]),
        (("tenant", "show", "a"), ["acme", "admin"]),
        (("history", "list", "--column", "out"), ["outcome"]),
        (("history", "show", "la"), ["last"]),
    ],
)
def test_values_are_completed(synced_cli: CommandLine, words: tuple[str, ...], expected: list[str]) -> None:
    assert sorted(get_completions(synced_cli, *words)) == sorted(expected)


def test_run_ids_are_completed(synced_cli: CommandLine) -> None:
    assert get_completions(synced_cli, "history", "show", "req-") == [
        synced_cli("status", "--format", "json").json["environments"][0]["last_run"]["id"]
    ]


def test_every_target_option_has_completion() -> None:
    options_without_completion = [
        (" ".join(path), flag)
        for path, command in LEAF_COMMANDS.items()
        for parameter in command.params
        for flag in ("--env", "--node", "--role", "--level", "--data-source", "--key")
        if flag in parameter.opts and parameter._custom_shell_complete is None
    ]
    assert options_without_completion == []


def test_missing_state_is_neither_created_nor_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("CONFIGDB_SYNC_STATE", str(tmp_path / "state"))
    complete = ShellComplete(root_command, {}, "configdb-sync", COMPLETION_VARIABLE).get_completions
    for args in (
        ["plan", "--env"],
        ["config", "get", "--env", "5", "-k"],
        ["config", "get", "--level"],
        ["plan", "--env", "x", "--node"],
    ):
        assert complete(args, "") == []
    assert complete(["config", "get", "--env", "5", "--settings", "/none", "-r"], "") == []
    assert complete(["config", "get", "--env", "5", "--database", "nodb://x", "-k"], "") == []
    assert not (tmp_path / "state").exists()
    assert capfd.readouterr() == ("", "")


def test_completion_does_not_modify_the_state(synced_cli: CommandLine) -> None:
    def snapshot_state() -> dict[str, Any]:
        # Even a reader changes SQLite's shared-memory files.
        return {path: details for path, details in snapshot(synced_cli.state).items() if "-shm" not in path}

    before = snapshot_state()
    get_completions(synced_cli, *GET_GLOBALS, "--level", "nodes=2", "--key", "")
    assert snapshot_state() == before


def test_outdated_database_is_not_upgraded(synced_cli: CommandLine, tmp_path: Path) -> None:
    database_path = tmp_path / "configdb.sqlite"
    with contextlib.closing(sqlite3.connect(database_path)) as database:
        database.execute("CREATE TABLE older (x)")
    before = database_path.read_bytes()
    assert (
        get_completions(
            synced_cli, "config", "get", "--env", "5", "--configdb-database", f"sqlite:///{database_path}", "-r", ""
        )
        == []
    )
    assert database_path.read_bytes() == before


def test_hanging_or_unavailable_configdb_gives_no_completions(
    synced_cli: CommandLine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(completion, "_TIMEOUT_SECONDS", 0.05)
    released = threading.Event()

    def hang(_: HttpRequest) -> None:
        released.wait(30)

    synced_cli.interceptor = hang
    assert get_completions(synced_cli, *GET_GLOBALS, "--key", "") == []
    released.set()

    def fail(_: HttpRequest) -> None:
        raise ConnectionLostError("x")

    synced_cli.interceptor = fail
    monkeypatch.setattr(completion, "_TIMEOUT_SECONDS", 60)
    assert get_completions(synced_cli, *GET_GLOBALS, "--key", "") == []
    synced_cli.interceptor = None


@pytest.mark.parametrize(
    ("line", "words", "incomplete", "candidate"),
    [
        ("configdb-sync config get --level nodes=1", ["config", "get", "--level"], "nodes=1", "10"),
        ("configdb-sync config get --level ", ["config", "get", "--level"], "", "nodes=10"),
        ("configdb-sync 'a b", [], "a b", "nodes=10"),
    ],
)
def test_bash_candidate_omits_the_typed_text_up_to_an_equals_sign(
    monkeypatch: pytest.MonkeyPatch, line: str, words: list[str], incomplete: str, candidate: str
) -> None:
    monkeypatch.setenv("COMP_LINE", line)
    bash = PortableBashComplete(root_command, {}, "configdb-sync", COMPLETION_VARIABLE)
    assert bash.get_completion_args() == (words, incomplete)
    assert bash.format_completion(click.shell_completion.CompletionItem("nodes=10")) == f"plain,{candidate}"


@pytest.mark.skipif(shutil.which("bash") is None, reason="needs bash")
def test_bash_completes_with_the_script(synced_cli: CommandLine, tmp_path: Path) -> None:
    """Load the script as documented, then call the function that it defines."""
    tool = tmp_path / "configdb-sync"
    tool.write_text(f'#!/bin/sh\nexec {" ".join(processes.build_command())} "$@"\n')
    tool.chmod(0o755)
    script = f"""
eval "$({COMPLETION_VARIABLE}=bash_source configdb-sync)"
COMP_LINE="configdb-sync history show la"
COMP_POINT=${{#COMP_LINE}}; _configdb_sync_completion configdb-sync
echo "${{COMPREPLY[@]}}"
"""
    environ = processes.build_environ(synced_cli.state) | {"PATH": f"{tmp_path}{os.pathsep}{os.environ['PATH']}"}
    process = subprocess.run(
        ["bash", "--norc", "-eu", "-c", script], env=environ, capture_output=True, text=True, check=True, timeout=60
    )
    assert (process.stdout, process.stderr) == ("last\n", "")
