"""U18: a backup while everything is at work, brought back, and the move to a new master."""

from __future__ import annotations

import signal
from pathlib import Path

import pytest
import requests
import yaml

from configdb_sync.common.clock import SystemClock
from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.common.failpoints import VARIABLE
from configdb_sync.store.lease import acquire_file_lock
from tests.support import processes
from tests.support.configdb_server import NODE
from tests.support.product import SKIP_TYPO_CHECKS, Product, create_product, snapshot_contents
from tests.support.service import create_sample_environment, run_configdb_server
from tests.support.trees import create_node_trees

PLACE = ("--env", 5, "-r", "astute", "--level", "nodes=2", "--key")


@pytest.fixture
def other(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Product:
    """The new master: another state directory."""
    return create_product(tmp_path / "other", monkeypatch)


def good(product: Product, *arguments: object) -> str:
    done = product(*arguments)
    assert done.code == ExitCode.OK, done.out + done.err
    return done.out


def test_after_the_move_nothing_is_sent_and_no_override_is_lost(
    product: Product, other: Product, tmp_path: Path
) -> None:
    """U18: a raw override of one node, and a rule for all nodes, including those that are added later."""
    trees = create_node_trees(tmp_path / "trees", "1", "2", "3")
    run = ("sync", "--env", 5, "--from", trees)
    start = snapshot_contents(trees)
    good(product, *run)
    good(product, "config", "override", *SKIP_TYPO_CHECKS, *PLACE, "nova.debug", "--value", "true", "--type", "bool")
    good(product, "override", "set", "use_syslog=false", "--env", 5, "--all", "--reason", "ticket 4711")
    good(product, *run)
    good(product, "tenant", "create", "blue")
    archive = tmp_path / "a.tgz"
    good(product, "admin", "backup", archive)
    assert archive.stat().st_mode & 0o777 == 0o600
    settled = snapshot_contents(trees)
    assert settled != start

    good(other, "admin", "restore", archive)
    other.pop_writes()
    for command in (("override", "list"), ("history", "list"), ("history", "list", *PLACE[2:6])):
        assert good(other, *command, "--env", 5) == good(product, *command, "--env", 5)
    assert "ticket 4711" in good(other, "override", "list", "--env", 5)
    assert "blue" in good(other, "tenant", "list")
    assert "0 documents uploaded, 0 files written" in good(other, *run, "--stage", "main")
    assert other.pop_writes() == []
    assert snapshot_contents(trees) == settled
    # A node that comes later gets the rule too; taken away, everything is byte for byte as it was.
    create_node_trees(tmp_path / "late", "4")
    (tmp_path / "late/node-4").rename(trees / "node-4")
    good(other, *run)
    assert b"use_syslog: false" in (trees / "node-4/etc/hiera/globals.yaml").read_bytes()
    good(other, "override", "unset", "use_syslog", "--env", 5, "--all")
    good(other, "config", "rm-override", *PLACE, "nova.debug")
    good(other, *run)
    assert {path: facts for path, facts in snapshot_contents(trees).items() if "node-4" not in path} == start


@pytest.mark.parametrize("point", ["run-begun", "after-upload", "after-record", "after-write", "node-done"])
def test_a_backup_in_the_middle_of_a_run(product: Product, other: Product, tmp_path: Path, point: str) -> None:
    """As a kill there leaves the state. The old master's next run goes on, and the nodes are ahead of the backup."""
    trees = create_node_trees(tmp_path / "trees", "1", "2")
    run = ("sync", "--env", 5, "--from", trees)
    if point not in {"run-begun", "after-upload"}:
        good(product, *run)
        good(
            product, "config", "override", *SKIP_TYPO_CHECKS, *PLACE, "nova.debug", "--value", "true", "--type", "bool"
        )
        good(product, "override", "set", "use_syslog=false", "--env", 5, "--all")
    killed = processes.run(product.state, *run, **{VARIABLE: f"{point}:1"})
    assert killed.returncode == -signal.SIGKILL, killed.stderr
    good(product, "admin", "backup", tmp_path / "a.tgz")
    good(product, *run)
    good(other, "admin", "restore", tmp_path / "a.tgz")
    good(other, *run)
    assert good(other, "override", "list", "--env", 5) == good(product, "override", "list", "--env", 5)
    other.pop_writes()
    good(other, *run)
    assert other.pop_writes() == []


def test_backups_while_a_run_is_at_work(product: Product, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    trees = create_node_trees(tmp_path / "trees", *map(str, range(1, 13)))
    before = snapshot_contents(trees)
    run = ("sync", "--env", 5, "--from", trees)
    process = processes.start(product.state, *run)
    made: list[Path] = []
    while process.poll() is None or not made:
        archive = tmp_path / f"{len(made)}.tgz"
        if product("admin", "backup", archive).code == ExitCode.OK:
            made.append(archive)
    _, said = process.communicate()
    assert process.returncode == ExitCode.OK, said
    for archive in {made[0], made[len(made) // 2], made[-1]}:
        other = create_product(tmp_path / f"{archive.stem}-state", monkeypatch)
        good(other, "admin", "restore", archive)
        good(other, *run)
        assert snapshot_contents(trees) == before


def test_what_was_overridden_after_the_backup_is_never_taken_for_the_nodes_own(
    product: Product, other: Product, tmp_path: Path
) -> None:
    """U18: by the records that come back, the node would have changed these keys itself."""
    trees = create_node_trees(tmp_path / "trees", "1", "2")
    run = ("sync", "--env", 5, "--from", trees)
    good(product, *run)
    file = trees / "node-2/etc/fuel/cluster/5/astute.yaml"
    start = yaml.safe_load(file.read_text())
    good(product, "admin", "backup", tmp_path / "a.tgz")
    good(product, "config", "override", *SKIP_TYPO_CHECKS, *PLACE, "nova.debug", "--value", "true", "--type", "bool")
    extra = ("--env", 5, "-r", "override/common", "--level", "nodes=1", "--key", "x")
    good(product, "config", "override", *SKIP_TYPO_CHECKS, *extra, "--value", "1", "--type", "int")
    good(product, *run)
    good(other, "admin", "restore", tmp_path / "a.tgz")
    for _ in range(2):
        done = other(*run)
        assert done.code == ExitCode.PARTIAL
        assert "'nova'" in done.out
        assert "'x'" in done.out
        assert good(other, "config", "get", *PLACE, "nova.debug") == "false\n"
    # What ConfigDB has is what the nodes get when a person says so.
    done = other(*run, "--accept-configdb", "--node", 2)
    assert done.code == ExitCode.OK, done.out
    assert yaml.safe_load(file.read_text()) == start


def test_a_rule_set_after_the_backup_does_not_become_the_nodes_value(
    product: Product, other: Product, tmp_path: Path
) -> None:
    """U18: the restored state has the older rule, while the node's file has both."""
    trees = create_node_trees(tmp_path / "trees", "2")
    sync = ("sync", "--env", 5, "--from", trees)
    good(product, *sync)
    good(product, "override", "set", "use_syslog=false", "--env", 5, "--all")
    good(product, *sync)
    good(product, "admin", "backup", tmp_path / "a.tgz")
    good(product, "override", "set", "nova.debug=true", "--env", 5, "--all")
    good(product, *sync)

    good(other, "admin", "restore", tmp_path / "a.tgz")
    assert other(*sync).code == ExitCode.PARTIAL
    assert good(other, "config", "get", *PLACE, "nova.debug") == "false\n"
    good(other, *sync, "--accept-configdb")
    assert yaml.safe_load((trees / "node-2/etc/fuel/cluster/5/astute.yaml").read_text())["nova"]["debug"] is False
    assert yaml.safe_load((trees / "node-2/etc/hiera/globals.yaml").read_text())["use_syslog"] is False


def test_a_node_that_changed_nothing_since_is_trusted_again(product: Product, other: Product, tmp_path: Path) -> None:
    trees = create_node_trees(tmp_path / "trees", "1")
    run = ("sync", "--env", 5, "--from", trees)
    good(product, *run)
    good(product, "admin", "backup", tmp_path / "a.tgz")
    good(other, "admin", "restore", tmp_path / "a.tgz")
    good(other, *run)
    file = trees / "node-1/etc/fuel/cluster/5/astute.yaml"
    file.write_text(file.read_text().replace("workers: 4", "workers: 5"))
    assert "1 document uploaded" in good(other, *run, "--stage", "main")


def test_a_state_that_is_not_empty_is_left_alone(product: Product, tmp_path: Path) -> None:
    trees = create_node_trees(tmp_path / "trees", "1", "2")
    good(product, "sync", "--env", 5, "--from", trees)
    good(product, "admin", "backup", tmp_path / "a.tgz")
    good(product, "config", "override", *SKIP_TYPO_CHECKS, *PLACE, "nova.debug", "--value", "true", "--type", "bool")
    refused = product("admin", "restore", tmp_path / "a.tgz")
    assert refused.code == ExitCode.USAGE
    assert "--replace" in refused.err
    assert "nova" in good(product, "override", "list", "--env", 5)
    # Nor is it touched while a run is at work on it.
    with acquire_file_lock(product.state, 5, 0, SystemClock()):
        assert product("admin", "restore", "--replace", tmp_path / "a.tgz", "--wait", 0).code == ExitCode.BUSY
    assert "nova" in good(product, "override", "list", "--env", 5)
    good(product, "admin", "restore", "--replace", tmp_path / "a.tgz")
    assert "nova" not in good(product, "override", "list", "--env", 5)
    assert {path.stat().st_mode & 0o777 for path in product.state.iterdir()} == {0o600}
    assert product("admin", "backup", tmp_path / "a.tgz").code == ExitCode.USAGE


def test_a_service_at_work_goes_on_over_backup_and_restore(product: Product, tmp_path: Path) -> None:
    with run_configdb_server("--state", str(product.state)) as (url, _):
        headers = {"X-Auth-Token": (product.state / "configdb.token").read_text()}
        create_sample_environment(url, headers)

        def put(value: int) -> None:
            answer = requests.put(f"{url}{NODE}/values", json={"a": value}, headers=headers, timeout=20)
            assert answer.status_code == 204

        def read() -> int:
            return int(requests.get(f"{url}{NODE}/values", headers=headers, timeout=20).json()["a"])

        put(1)
        good(product, "admin", "backup", tmp_path / "a.tgz")
        put(2)
        good(product, "admin", "restore", "--replace", tmp_path / "a.tgz")
        assert read() == 1
        put(3)
        assert read() == 3


def test_nothing_to_back_up(product: Product, tmp_path: Path) -> None:
    assert product("admin", "backup", tmp_path / "a.tgz").code == ExitCode.USAGE
    assert list(tmp_path.glob("*.tgz")) == []


@pytest.mark.parametrize("server", ["db.example.com", "one.example.com:5432,two.example.com:5432"])
def test_what_postgresql_holds_is_said_and_never_its_password(product: Product, tmp_path: Path, server: str) -> None:
    good(product, "history", "list")
    url = f"postgresql://lcm:CANARY@{server}/configdb"
    done = good(product, "admin", "backup", tmp_path / "a.tgz", "--configdb-database", url)
    assert f"postgresql://{server}/configdb" in done
    assert "pg_dump" in done
    content = (tmp_path / "a.tgz").read_bytes()
    assert b"CANARY" not in content
    assert "CANARY" not in done
    refused = product("admin", "restore", "--replace", tmp_path / "a.tgz", "--database", url)
    assert refused.code == ExitCode.USAGE
    assert f"postgresql://{server}/configdb" in refused.err
    assert "CANARY" not in refused.err
    assert "pg_restore" in good(
        product, "admin", "restore", "--replace", tmp_path / "a.tgz", "--configdb-database", url
    )
