"""Backing up a busy installation, restoring it, and moving to a new master."""

import gzip
from pathlib import Path

import pytest
import requests
import yaml

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.infrastructure.store.lease import acquire_file_lock
from tests.support import processes
from tests.support.command_line import SKIP_TYPO_CHECKS, CommandLine, create_command_line, snapshot_contents
from tests.support.configdb_server import NODE
from tests.support.service import create_sample_environment, run_configdb_server
from tests.support.trees import create_node_trees

NODE_2_DOCUMENT = ("-r", "astute", "--level", "nodes=2")
NODE_2_KEY = ("--env", 5, *NODE_2_DOCUMENT, "--key")


@pytest.fixture
def new_master(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> CommandLine:
    """An installation with a separate state directory."""
    return create_command_line(tmp_path / "other", monkeypatch)


def run_ok(cli: CommandLine, *arguments: object) -> str:
    result = cli(*arguments)
    assert result.code == ExitCode.OK, result.out + result.err
    return result.out


def override_nova_debug(cli: CommandLine) -> None:
    """Set ``nova.debug`` to true on node 2 with a raw override."""
    value_options = ("--value", "true", "--type", "bool")
    run_ok(cli, "config", "override", *SKIP_TYPO_CHECKS, *NODE_2_KEY, "nova.debug", *value_options)


@pytest.mark.slow
def test_move_to_new_master_keeps_overrides_and_writes_nothing(
    cli: CommandLine, new_master: CommandLine, tmp_path: Path
) -> None:
    """A raw override of one node, and a rule for all nodes, including those that are added later."""
    nodes_dir = create_node_trees(tmp_path / "trees", "1", "2", "3")
    sync_arguments = ("sync", "--env", 5, "--from", nodes_dir)
    original = snapshot_contents(nodes_dir)
    run_ok(cli, *sync_arguments)
    override_nova_debug(cli)
    run_ok(cli, "override", "set", "use_syslog=false", "--env", 5, "--all", "--reason", "ticket 4711")
    run_ok(cli, *sync_arguments)
    run_ok(cli, "tenant", "create", "blue")
    archive = tmp_path / "a.tgz"
    run_ok(cli, "admin", "backup", archive)
    assert archive.stat().st_mode & 0o777 == 0o600
    with_overrides = snapshot_contents(nodes_dir)
    assert with_overrides != original

    run_ok(new_master, "admin", "restore", archive)
    new_master.pop_writes()
    for command in (("override", "list"), ("history", "list"), ("history", "list", *NODE_2_DOCUMENT)):
        assert run_ok(new_master, *command, "--env", 5) == run_ok(cli, *command, "--env", 5)
    assert "ticket 4711" in run_ok(new_master, "override", "list", "--env", 5)
    assert "blue" in run_ok(new_master, "tenant", "list")
    assert "0 documents uploaded, 0 files written" in run_ok(new_master, *sync_arguments, "--stage", "main")
    assert new_master.pop_writes() == []
    assert snapshot_contents(nodes_dir) == with_overrides
    # A node added later gets the rule too. Removing the overrides restores every file byte for byte.
    create_node_trees(tmp_path / "late", "4")
    (tmp_path / "late/node-4").rename(nodes_dir / "node-4")
    run_ok(new_master, *sync_arguments)
    assert b"use_syslog: false" in (nodes_dir / "node-4/etc/hiera/globals.yaml").read_bytes()
    run_ok(new_master, "override", "unset", "use_syslog", "--env", 5, "--all")
    run_ok(new_master, "config", "rm-override", *NODE_2_KEY, "nova.debug")
    run_ok(new_master, *sync_arguments)
    assert {path: content for path, content in snapshot_contents(nodes_dir).items() if "node-4" not in path} == original


@pytest.mark.sample("after-upload", "after-write")
@pytest.mark.slow
@pytest.mark.parametrize("failpoint", ["run-started", "after-upload", "after-record", "after-write", "node-done"])
def test_run_killed_before_backup_can_be_finished_after_restore(
    cli: CommandLine, new_master: CommandLine, tmp_path: Path, failpoint: str
) -> None:
    """The run is killed before the backup. The old master then finishes it, so the nodes are ahead of the backup."""
    nodes_dir = create_node_trees(tmp_path / "trees", "1", "2")
    sync_arguments = ("sync", "--env", 5, "--from", nodes_dir)
    if failpoint not in {"run-started", "after-upload"}:
        run_ok(cli, *sync_arguments)
        override_nova_debug(cli)
        run_ok(cli, "override", "set", "use_syslog=false", "--env", 5, "--all")
    assert processes.wait_for_child(processes.fork(lambda: cli(*sync_arguments), failpoint)), "the run was not killed"
    run_ok(cli, "admin", "backup", tmp_path / "a.tgz")
    run_ok(cli, *sync_arguments)
    run_ok(new_master, "admin", "restore", tmp_path / "a.tgz")
    run_ok(new_master, *sync_arguments)
    assert run_ok(new_master, "override", "list", "--env", 5) == run_ok(cli, "override", "list", "--env", 5)
    new_master.pop_writes()
    run_ok(new_master, *sync_arguments)
    assert new_master.pop_writes() == []


@pytest.mark.slow
def test_backups_taken_during_a_run_can_be_restored(
    cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    nodes_dir = create_node_trees(tmp_path / "trees", *map(str, range(1, 13)))
    before = snapshot_contents(nodes_dir)
    sync_arguments = ("sync", "--env", 5, "--from", nodes_dir)
    process = processes.start(cli.state, *sync_arguments)
    archives: list[Path] = []
    while process.poll() is None or not archives:
        archive = tmp_path / f"{len(archives)}.tgz"
        if cli("admin", "backup", archive).code == ExitCode.OK:
            archives.append(archive)
    _, stderr = process.communicate()
    assert process.returncode == ExitCode.OK, stderr
    for archive in {archives[0], archives[len(archives) // 2], archives[-1]}:
        new_master = create_command_line(tmp_path / f"{archive.stem}-state", monkeypatch)
        run_ok(new_master, "admin", "restore", archive)
        run_ok(new_master, *sync_arguments)
        assert snapshot_contents(nodes_dir) == before


@pytest.mark.slow
def test_override_set_after_backup_does_not_become_the_nodes_value(
    cli: CommandLine, new_master: CommandLine, tmp_path: Path
) -> None:
    """The restored records do not know these overrides, so they look like the node's changes."""
    nodes_dir = create_node_trees(tmp_path / "trees", "1", "2")
    sync_arguments = ("sync", "--env", 5, "--from", nodes_dir)
    run_ok(cli, *sync_arguments)
    file = nodes_dir / "node-2/etc/fuel/cluster/5/astute.yaml"
    original = yaml.safe_load(file.read_text())
    run_ok(cli, "admin", "backup", tmp_path / "a.tgz")
    override_nova_debug(cli)
    node_1_key = ("--env", 5, "-r", "override/common", "--level", "nodes=1", "--key", "x")
    run_ok(cli, "config", "override", *SKIP_TYPO_CHECKS, *node_1_key, "--value", "1", "--type", "int")
    run_ok(cli, *sync_arguments)
    run_ok(new_master, "admin", "restore", tmp_path / "a.tgz")
    for _ in range(2):
        result = new_master(*sync_arguments)
        assert result.code == ExitCode.PARTIAL
        assert "the overrides of nova.debug differ from the restored backup" in result.out
        assert "overrides of x," in result.out
        assert run_ok(new_master, "config", "get", *NODE_2_KEY, "nova.debug", "--values") == "false\n"
    # The operator resolves the conflict in favor of ConfigDB.
    result = new_master(*sync_arguments, "--accept-configdb", "--node", 2)
    assert result.code == ExitCode.OK, result.out
    assert yaml.safe_load(file.read_text()) == original


@pytest.mark.slow
def test_a_rule_set_after_the_backup_does_not_become_the_nodes_value(
    cli: CommandLine, new_master: CommandLine, tmp_path: Path
) -> None:
    """The restored state has the older rule, while the node's file has both."""
    nodes_dir = create_node_trees(tmp_path / "trees", "2")
    sync_arguments = ("sync", "--env", 5, "--from", nodes_dir)
    run_ok(cli, *sync_arguments)
    run_ok(cli, "override", "set", "use_syslog=false", "--env", 5, "--all")
    run_ok(cli, *sync_arguments)
    run_ok(cli, "admin", "backup", tmp_path / "a.tgz")
    run_ok(cli, "override", "set", "nova.debug=true", "--env", 5, "--all")
    run_ok(cli, *sync_arguments)

    run_ok(new_master, "admin", "restore", tmp_path / "a.tgz")
    assert new_master(*sync_arguments).code == ExitCode.PARTIAL
    assert run_ok(new_master, "config", "get", *NODE_2_KEY, "nova.debug", "--values") == "false\n"
    run_ok(new_master, *sync_arguments, "--accept-configdb")
    assert yaml.safe_load((nodes_dir / "node-2/etc/fuel/cluster/5/astute.yaml").read_text())["nova"]["debug"] is False
    assert yaml.safe_load((nodes_dir / "node-2/etc/hiera/globals.yaml").read_text())["use_syslog"] is False


@pytest.mark.slow
def test_node_edits_are_uploaded_again_after_the_first_sync_on_a_restored_master(
    cli: CommandLine, new_master: CommandLine, tmp_path: Path
) -> None:
    nodes_dir = create_node_trees(tmp_path / "trees", "1")
    sync_arguments = ("sync", "--env", 5, "--from", nodes_dir)
    run_ok(cli, *sync_arguments)
    run_ok(cli, "admin", "backup", tmp_path / "a.tgz")
    run_ok(new_master, "admin", "restore", tmp_path / "a.tgz")
    run_ok(new_master, *sync_arguments)
    file = nodes_dir / "node-1/etc/fuel/cluster/5/astute.yaml"
    file.write_text(file.read_text().replace("workers: 4", "workers: 5"))
    assert "1 document uploaded" in run_ok(new_master, *sync_arguments, "--stage", "main")


@pytest.mark.slow
def test_restore_over_existing_state_requires_replace(cli: CommandLine, tmp_path: Path) -> None:
    nodes_dir = create_node_trees(tmp_path / "trees", "1", "2")
    run_ok(cli, "sync", "--env", 5, "--from", nodes_dir)
    run_ok(cli, "admin", "backup", tmp_path / "a.tgz")
    override_nova_debug(cli)
    result = cli("admin", "restore", tmp_path / "a.tgz")
    assert result.code == ExitCode.USAGE
    assert "--replace" in result.err
    assert "nova" in run_ok(cli, "override", "list", "--env", 5)
    # An active run also blocks the restore.
    with acquire_file_lock(cli.state, 5, 0, SystemClock()):
        assert cli("admin", "restore", "--replace", tmp_path / "a.tgz", "--wait", 0).code == ExitCode.BUSY
    assert "nova" in run_ok(cli, "override", "list", "--env", 5)
    run_ok(cli, "admin", "restore", "--replace", tmp_path / "a.tgz")
    assert "nova" not in run_ok(cli, "override", "list", "--env", 5)
    assert {path.stat().st_mode & 0o777 for path in cli.state.iterdir()} == {0o600}
    assert cli("admin", "backup", tmp_path / "a.tgz").code == ExitCode.USAGE


@pytest.mark.slow
def test_running_server_survives_backup_and_restore(cli: CommandLine, tmp_path: Path) -> None:
    with run_configdb_server("--state", str(cli.state)) as (url, _):
        headers = {"X-Auth-Token": (cli.state / "configdb.token").read_text()}
        create_sample_environment(url, headers)

        def put_value(value: int) -> None:
            response = requests.put(f"{url}{NODE}/values", json={"a": value}, headers=headers, timeout=20)
            assert response.status_code == 204

        def read_value() -> int:
            return int(requests.get(f"{url}{NODE}/values", headers=headers, timeout=20).json()["a"])

        put_value(1)
        run_ok(cli, "admin", "backup", tmp_path / "a.tgz")
        put_value(2)
        run_ok(cli, "admin", "restore", "--replace", tmp_path / "a.tgz")
        assert read_value() == 1
        put_value(3)
        assert read_value() == 3


def test_backup_of_empty_state_fails(cli: CommandLine, tmp_path: Path) -> None:
    assert cli("admin", "backup", tmp_path / "a.tgz").code == ExitCode.USAGE
    assert list(tmp_path.glob("*.tgz")) == []


@pytest.mark.parametrize("server", ["db.example.com", "one.example.com:5432,two.example.com:5432"])
def test_external_database_is_reported_without_password(cli: CommandLine, tmp_path: Path, server: str) -> None:
    run_ok(cli, "history", "list")
    url = f"postgresql://lcm:CANARY@{server}/configdb"
    output = run_ok(cli, "admin", "backup", tmp_path / "a.tgz", "--configdb-database", url)
    assert f"postgresql://{server}/configdb" in output
    assert "pg_dump" in output
    assert b"CANARY" not in gzip.decompress((tmp_path / "a.tgz").read_bytes())
    assert "CANARY" not in output
    restore = cli("admin", "restore", "--replace", tmp_path / "a.tgz", "--database", url)
    assert restore.code == ExitCode.USAGE
    assert f"postgresql://{server}/configdb" in restore.err
    assert "CANARY" not in restore.err
    assert "pg_restore" in run_ok(cli, "admin", "restore", "--replace", tmp_path / "a.tgz", "--configdb-database", url)


@pytest.mark.slow
def test_sync_with_an_empty_configdb_removes_overrides_only_on_request(cli: CommandLine, tmp_path: Path) -> None:
    """An emptied or mistyped database looks like a new one."""
    nodes_dir = create_node_trees(tmp_path / "trees", "2")
    sync_arguments = ("sync", "--env", 5, "--from", nodes_dir)
    original = snapshot_contents(nodes_dir)
    run_ok(cli, *sync_arguments)
    override_nova_debug(cli)
    run_ok(cli, *sync_arguments)
    with_overrides = snapshot_contents(nodes_dir)

    empty_configdb = ("--configdb-database", f"sqlite:///{tmp_path / 'empty.sqlite'}")
    for options in ((), ("--accept-node",)):
        assert cli(*sync_arguments, *empty_configdb, *options).code == ExitCode.PARTIAL
        assert snapshot_contents(nodes_dir) == with_overrides
    run_ok(cli, *sync_arguments, *empty_configdb, "--accept-configdb")
    assert snapshot_contents(nodes_dir) == original
