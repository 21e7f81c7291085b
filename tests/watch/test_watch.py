"""U29: `configdb-sync watch` finds what differs, changes nothing, and leaves runs alone."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.common.clock import SystemClock
from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.errors import UnavailableError
from configdb_sync.store.bootstrap import open_store
from configdb_sync.store.database import Database
from configdb_sync.store.lease import Lease, format_lease_name
from configdb_sync.store.runs import LocalProcesses, RunInfo, RunJournal
from configdb_sync.sync.plan import Plan
from configdb_sync.sync.run import Run
from configdb_sync.watch.round import LEASE_NAME
from tests.nailgun.conftest import create_small_nailgun
from tests.support.nailgun import serve_with_login
from tests.support.product import Product, snapshot_contents
from tests.support.trees import create_node_trees
from tests.watch.conftest import by_hand


@contextmanager
def store_database(product: Product) -> Iterator[Database]:
    with closing(open_store(f"sqlite:///{product.state / 'configdb-sync.sqlite'}")) as database:
        yield database


def look(product: Product, trees: Path, *more: object, code: ExitCode) -> list[dict[str, Any]]:
    done = product("watch", "--from", trees, "-f", "json", *more)
    assert done.code == code, done.out + done.err
    found: list[dict[str, Any]] = done.json["environments"]
    return found


def kinds(environment: dict[str, Any]) -> list[str]:
    return [f"{one['kind']} {one['node']}".strip() for one in environment["findings"]]


def test_a_change_by_hand_is_found_and_settled_by_the_next_run(synced: Product, trees: Path) -> None:
    (clear,) = look(synced, trees, code=ExitCode.OK)
    assert (clear["findings"], clear["nodes"], clear["outcome"]) == ([], 2, "OK")
    by_hand(trees)
    before = snapshot_contents(trees)
    (first,) = look(synced, trees, code=ExitCode.DRIFT)
    (second,) = look(synced, trees, code=ExitCode.DRIFT)
    assert first["findings"] == second["findings"], "it is the same, seen for the first time at the same time"
    (found,) = first["findings"]
    assert (found["kind"], found["node"], found["data_source"], found["count"]) == ("drift", "1", "globals", 1)
    assert found["text"] == "changed on the node: use_syslog"
    assert snapshot_contents(trees) == before
    assert synced.pop_writes() == []
    shown = synced("watch", "--last")
    assert "drift: node 1 globals: changed on the node: use_syslog; since " in shown.out
    assert shown.code == ExitCode.DRIFT
    assert synced("sync", "--env", 5, "--from", trees).code == ExitCode.OK
    assert synced("watch", "--last").out == "environment 5: nothing to report\n", "the run itself settles it"


@pytest.mark.parametrize(("more", "expected"), [((), 2), (("--parallel", 4), 4)])
def test_it_is_in_no_hurry_unless_it_is_told_so(
    synced: Product, trees: Path, monkeypatch: pytest.MonkeyPatch, more: tuple[object, ...], expected: int
) -> None:
    planned: Callable[[Run], Plan] = Run.plan
    seen = []

    def noted(run: Run) -> Plan:
        seen.append(run.options.parallel)
        return planned(run)

    monkeypatch.setattr(Run, "plan", noted)
    look(synced, trees, *more, code=ExitCode.OK)
    assert seen == [expected]


def test_status_says_it_with_its_exit_code(synced: Product, trees: Path) -> None:
    assert synced("status", "--exit-code").code == ExitCode.OK
    by_hand(trees)
    look(synced, trees, code=ExitCode.DRIFT)
    done = synced("status", "--exit-code")
    assert (done.code, synced("status").code) == (ExitCode.DRIFT, ExitCode.OK)
    assert "; 1 finding of the watch\n" in done.out
    assert synced("status", "-f", "json").json["environments"][0]["findings"] == 1
    (trees / "node-1/etc/hiera/globals.yaml").write_text("- no mapping\n")
    assert synced("sync", "--env", 5, "--from", trees).code == ExitCode.PARTIAL
    assert synced("status", "--exit-code").code == ExitCode.PARTIAL


def test_an_environments_failure_leaves_the_others(synced: Product, trees: Path, tmp_path: Path) -> None:
    assert synced("sync", "--env", 6, "--from", create_node_trees(tmp_path / "six", "7", env=6)).code == ExitCode.OK
    by_hand(trees)
    five, six = look(synced, trees, code=ExitCode.PARTIAL)
    assert kinds(five) == ["drift 1"]
    assert kinds(six) == ["node-failed 1", "node-failed 2"]


def test_configdb_away_is_a_finding_and_settles_nothing_else(synced: Product, trees: Path) -> None:
    by_hand(trees)
    look(synced, trees, code=ExitCode.DRIFT)

    def away(_: object) -> None:
        raise UnavailableError("ConfigDB is away")

    synced.interceptor = away
    (found,) = look(synced, trees, code=ExitCode.CONFIGDB)
    assert (kinds(found), found["outcome"], found["nodes"]) == (["configdb-unavailable", "drift 1"], "CONFIGDB", 2)
    synced.interceptor = None
    (found,) = look(synced, trees, code=ExitCode.DRIFT)
    assert kinds(found) == ["drift 1"]


def test_a_bus_that_is_away_is_a_finding(synced: Product, tmp_path: Path) -> None:
    config = tmp_path / "client.cfg"
    config.write_text(
        "connector = rabbitmq\nsecurityprovider = psk\nplugin.psk = x\nplugin.rabbitmq.vhost = mcollective\n"
        "plugin.rabbitmq.pool.size = 1\nplugin.rabbitmq.pool.1.host = 127.0.0.1\nplugin.rabbitmq.pool.1.port = 1\n"
        "plugin.rabbitmq.pool.1.user = mcollective\nplugin.rabbitmq.pool.1.password = CANARY\n"
    )
    done = synced("watch", "--mco-config", config, "--mco-attempts", 1)
    assert done.code == ExitCode.NODES, done.out + done.err
    assert "nodes-unavailable: " in done.out
    assert "CANARY" not in done.out


def test_a_fault_of_our_own_is_a_finding_without_its_text(
    synced: Product, trees: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def broken(_: Run) -> Plan:
        raise RuntimeError("CANARY")

    monkeypatch.setattr(Run, "plan", broken)
    (found,) = look(synced, trees, code=ExitCode.PARTIAL)
    (one,) = found["findings"]
    assert one["text"] == "internal error: RuntimeError (`configdb-sync plan --env 5` shows where)"


@contextmanager
def running(database: Database) -> Iterator[None]:
    """Be a run that is at work on environment 5."""
    host = LocalProcesses().host
    lease = Lease(database, format_lease_name(5), "req-at-work", host, SystemClock())
    lease.acquire(0)
    RunJournal(database, RunInfo("req-at-work", 5, "x", "ann", host, os.getpid()), SystemClock()).begin()
    with lease.keep_alive():
        yield


def test_an_environment_with_a_run_at_work_is_left_alone(synced: Product, trees: Path) -> None:
    by_hand(trees)
    with store_database(synced) as database, running(database):
        (found,) = look(synced, trees, code=ExitCode.OK)
        assert (found["outcome"], found["findings"]) == ("SKIPPED", [])
        assert "left alone, nothing to report (run req-at-work is at work)" in synced("watch", "--last").out


def test_a_run_that_began_meanwhile_is_not_taken_for_drift(
    synced: Product, trees: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    by_hand(trees)
    planned: Callable[[Run], Plan] = Run.plan

    def slow(run: Run) -> Plan:
        found = planned(run)
        about = RunInfo("req-new", 5, "x", "ann", "elsewhere", 1)
        journal = RunJournal(run.database, about, SystemClock())
        journal.begin()
        journal.abort("OK", ExitCode.OK, {})
        return found

    monkeypatch.setattr(Run, "plan", slow)
    (found,) = look(synced, trees, code=ExitCode.OK)
    assert (found["outcome"], found["text"], found["findings"]) == ("SKIPPED", "run req-new came in between", [])


def test_never_two_at_once(synced: Product, trees: Path) -> None:
    with store_database(synced) as database:
        lease = Lease(database, LEASE_NAME, "req-other", "elsewhere", SystemClock())
        lease.acquire(0)
        done = synced("watch", "--from", trees)
        assert done.code == ExitCode.BUSY
        assert "run req-other on elsewhere works on the watch" in done.err
        lease.release()
    look(synced, trees, code=ExitCode.OK)


def test_apply_carries_out_a_run_where_something_differs(synced: Product, trees: Path) -> None:
    look(synced, trees, "--apply", code=ExitCode.OK)
    assert len(synced("history", "list", "-f", "json").json["entries"]) == 1, "there was nothing to do"
    by_hand(trees)
    (found,) = look(synced, trees, "--apply", code=ExitCode.OK)
    assert found["findings"] == []
    assert len(synced("history", "list", "-f", "json").json["entries"]) == 2
    assert (
        synced("config", "get", "--env", 5, "-r", "globals", "--level", "nodes=1", "-k", "use_syslog").out == "false\n"
    )


def test_at_an_interval_until_it_is_stopped(synced: Product, trees: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    slept: list[float] = []

    def sleep(_: SystemClock, seconds: float) -> None:
        slept.append(seconds)
        if len(slept) == 4:
            raise KeyboardInterrupt
        if len(slept) == 2:
            by_hand(trees)

    monkeypatch.setattr(SystemClock, "sleep", sleep)
    done = synced("watch", "--from", trees, "--interval", "15m", "--jitter", "2m")
    assert done.out.splitlines()[0] == "environment 5: nothing to report"
    assert "environment 5: 1 finding" in done.out
    assert slept[1::2] == [900.0, 900.0]
    assert all(0 <= one < 120 for one in slept[::2])
    assert synced("watch", "--interval", "soon").code == ExitCode.USAGE


def test_the_node_exporters_file_is_whole_and_for_everyone_to_read(
    synced: Product, trees: Path, tmp_path: Path
) -> None:
    file = tmp_path / "configdb_sync.prom"
    by_hand(trees)
    look(synced, trees, "--text-file", file, code=ExitCode.DRIFT)
    drifted = 'configdb_sync_keys_drifted{environment="5",tenant="admin"} '
    assert f"{drifted}1.0\n" in file.read_text()
    assert file.stat().st_mode & 0o777 == 0o644
    assert synced("sync", "--env", 5, "--from", trees).code == ExitCode.OK
    look(synced, trees, "--text-file", file, code=ExitCode.OK)
    assert f"{drifted}0.0\n" in file.read_text()
    assert [path.name for path in tmp_path.glob("*.prom*")] == [file.name]
    done = synced("watch", "--from", trees, "--text-file", tmp_path / "none/x.prom")
    assert (done.code, "name another file with --text-file" in done.err) == (ExitCode.USAGE, True)


def test_an_environment_that_fuel_no_longer_has_is_forgotten(synced: Product, trees: Path) -> None:
    by_hand(trees)
    look(synced, trees, code=ExitCode.DRIFT)
    with serve_with_login(create_small_nailgun(6)) as url:
        assert look(synced, trees, "--nailgun", url, code=ExitCode.OK) == []
    assert synced("watch", "--last").out == "There is no environment yet.\n"
