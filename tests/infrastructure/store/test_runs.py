"""The run journal, and queries on past runs."""

from collections.abc import Callable
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from typing import Any

import pytest

from configdb_sync import errors
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.core.sync.plan import EnvironmentChange, NodePlan
from configdb_sync.core.sync.report.formats import render_for_storage
from configdb_sync.core.sync.report.outcome import NodeReport, Report
from configdb_sync.errors import SettingsError
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.lease import Lease
from configdb_sync.infrastructure.store.records import Record, RecordStore
from configdb_sync.infrastructure.store.runs import (
    DIED,
    RUNNING,
    Problem,
    RunInfo,
    RunJournal,
    RunStore,
)
from configdb_sync.infrastructure.store.sync_states import read_matrix
from configdb_sync.operations.status.decision import EnvironmentFacts, decide_status
from configdb_sync.tenants.status import Status, StatusUpdate
from tests.support.clocks import ManualClock

RUN_INFO = RunInfo("req-1", 5, "directory:/x", "ann", "one", 7)
NODE_IDS = ("1", "2", "3")


def build_node_report(node_id: str, *problems: errors.ConfigDBSyncError) -> NodeReport:
    return NodeReport(NodePlan(node_id), ("astute",), (), problems)


def build_report(*node_reports: NodeReport, run_id: str = "req-1") -> Report:
    started_at = datetime(2026, 1, 1, tzinfo=UTC)
    return Report(run_id, 5, started_at, 1.0, EnvironmentChange(False, "", ()), node_reports)


BeginRun = Callable[..., RunJournal]


@pytest.fixture
def begin_run(store_database: Database, clock: ManualClock) -> BeginRun:
    """A function that starts a run and returns its journal. Keyword arguments replace fields of ``RUN_INFO``."""

    def begin(run_id: str, *, all_nodes: bool = True, **fields: Any) -> RunJournal:
        clock.sleep(10)
        journal = RunJournal(store_database, replace(RUN_INFO, id=run_id, **fields), clock, all_nodes=all_nodes)
        journal.begin()
        return journal

    return begin


@pytest.fixture
def run_store(store_database: Database, clock: ManualClock, monkeypatch: pytest.MonkeyPatch) -> RunStore:
    monkeypatch.setattr("socket.gethostname", lambda: RUN_INFO.host)
    monkeypatch.setattr("configdb_sync.infrastructure.store.runs.process_exists", lambda pid: pid == RUN_INFO.pid)
    return RunStore(store_database, clock)


def record_node(journal: RunJournal, node_report: NodeReport) -> None:
    problems = [Problem(error.data_source, error.message) for error in node_report.problems]
    journal.record_node(node_report.journal_entry, problems)


def finish_run(journal: RunJournal, run_id: str, *node_reports: NodeReport, keep: int = 50) -> None:
    for node_report in node_reports:
        record_node(journal, node_report)
    run_report = build_report(*node_reports, run_id=run_id)
    journal.finish(run_report.exit_code, run_report.totals, render_for_storage(run_report), NODE_IDS, keep)


def test_run_is_stored_with_its_report(begin_run: BeginRun, run_store: RunStore) -> None:
    finish_run(
        begin_run("req-1", stage="main"),
        "req-1",
        build_node_report("1"),
        build_node_report("2", errors.DocumentError("broken")),
    )
    run = run_store.find("last")
    assert (run.author, run.host, run.pid, run.stage, run.kind) == ("ann", "one", 7, "main", "sync")
    assert run.outcome == "PARTIAL"
    assert run.exit == ExitCode.PARTIAL
    assert (run.nodes, run.uploads, run.problems) == (2, 2, 1)
    assert run.finished is not None
    assert run.digest == build_report(build_node_report("1"), build_node_report("2")).plan_digest
    assert [(run_node.node, run_node.outcome) for run_node in run_store.list_nodes("req-1")] == [
        ("1", "done"),
        ("2", "failed"),
    ]
    stored_report = run_store.get_report("req-1")
    assert stored_report is not None
    assert stored_report["json"]["nodes"][1]["problems"][0]["message"] == "broken"
    assert stored_report["text"][-1].startswith("Run req-1:")
    assert stored_report["markdown"][0] == "## Run `req-1` on environment 5"


def test_run_is_running_only_while_it_holds_its_lease(
    begin_run: BeginRun, run_store: RunStore, store_database: Database, clock: ManualClock
) -> None:
    begin_run("req-1")
    assert run_store.find("req-1").outcome == DIED
    Lease(store_database, "environment 5", "req-1", "one", clock).acquire(0)
    assert run_store.find("req-1").outcome == RUNNING
    if store_database.is_postgresql:
        # On PostgreSQL, leases follow the server's clock, which the test cannot advance.
        store_database.write(lambda connection: connection.exec_driver_sql("UPDATE leases SET until = 0"))
    else:
        clock.sleep(100)
    assert run_store.find("req-1").outcome == DIED
    assert run_store.find_running(5) is None


def test_next_run_marks_an_unfinished_run_as_dead(begin_run: BeginRun, run_store: RunStore) -> None:
    begin_run("req-1", pid=8)
    begin_run("req-other", environment=6)
    finish_run(begin_run("req-2"), "req-2")
    assert {run.id: run.outcome for run in run_store.list_recent()} == {
        "req-1": DIED,
        "req-other": DIED,
        "req-2": "OK",
    }
    assert [run.id for run in run_store.list_recent(5)] == ["req-2", "req-1"]


def test_least_recently_synced_nodes_come_first(begin_run: BeginRun) -> None:
    finish_run(begin_run("req-1"), "req-1", *map(build_node_report, NODE_IDS))
    assert begin_run("req-2").sort_by_last_sync(NODE_IDS) == ["1", "2", "3"]
    finish_run(begin_run("req-3"), "req-3", build_node_report("1"), build_node_report("2", errors.NodeError("silent")))
    assert begin_run("req-4").sort_by_last_sync([*NODE_IDS, "4"]) == ["4", "2", "3", "1"]
    assert begin_run("req-5", source="directory:/y").sort_by_last_sync(NODE_IDS) == ["1", "2", "3"]


def test_nodes_finished_by_a_killed_run_are_sorted_last_in_the_next_run(
    begin_run: BeginRun, clock: ManualClock
) -> None:
    journal = begin_run("req-1")
    record_node(journal, build_node_report("1"))
    clock.sleep(2)
    record_node(journal, build_node_report("2"))
    assert begin_run("req-2").sort_by_last_sync(NODE_IDS) == ["3", "1", "2"]


def test_old_runs_are_pruned_with_their_nodes_and_reports(
    begin_run: BeginRun, run_store: RunStore, store_database: Database
) -> None:
    begin_run("req-other", environment=6)
    for number in range(6):
        finish_run(begin_run(f"req-{number}"), f"req-{number}", build_node_report("1"), keep=3)
    assert [run.id for run in run_store.list_recent(5)] == ["req-5", "req-4", "req-3"]
    assert run_store.find("req-other").environment == 6

    def count_rows(table: str) -> int:
        query = f"SELECT count(*) FROM {table}"
        return int(store_database.read(lambda connection: connection.exec_driver_sql(query).scalar_one()))

    assert count_rows("run_nodes") == count_rows("run_reports") == 3


def test_run_order_ignores_a_clock_that_goes_backward(
    begin_run: BeginRun, run_store: RunStore, clock: ManualClock
) -> None:
    """The next run must see this run's results, whatever the clock says."""
    for number in range(3):
        finish_run(begin_run(f"req-{number}"), f"req-{number}", keep=3)
    clock.sleep(-86400)
    finish_run(begin_run("req-back"), "req-back", build_node_report("1"), keep=3)
    assert [run.id for run in run_store.list_recent(5)] == ["req-back", "req-2", "req-1"]
    assert run_store.find("last").id == run_store.list_recent(5, 1)[0].id == "req-back"
    assert [run.id for run in run_store.list_recent(5, before=run_store.find("req-2").number)] == ["req-1"]
    assert begin_run("req-next").sort_by_last_sync(NODE_IDS) == ["2", "3", "1"]
    assert run_store.find("last").id == "req-next"
    finish_run(begin_run("req-one"), "req-one", build_node_report("1"), keep=1)
    assert [run.id for run in run_store.list_recent(5)] == ["req-one"]


def test_run_is_found_by_id_prefix(begin_run: BeginRun, run_store: RunStore) -> None:
    for run_id in ("req-aab", "req-aac", "req-b_"):
        finish_run(begin_run(run_id), run_id)
    assert run_store.find("aab").id == "req-aab"
    assert run_store.find("req-b").id == "req-b_"
    assert run_store.find("last").id == "req-b_"
    for name, reason in (("aa", "several"), ("%", "no run"), ("req-x", "no run")):
        with pytest.raises(SettingsError, match=reason):
            run_store.find(name)


def read_statuses(database: Database, run_store: RunStore) -> dict[str, StatusUpdate]:
    matrix = read_matrix(database, run_store, 5, ())
    facts = EnvironmentFacts(matrix, matrix.data_sources, has_failed_nodes=any(row.failed for row in matrix.rows))
    return dict(decide_status(facts, datetime.now(UTC)).sources)


def test_data_source_state_reflects_active_dead_and_failed_runs(
    begin_run: BeginRun, run_store: RunStore, store_database: Database, clock: ManualClock
) -> None:
    """The state is BUILD during a run, ERROR after a failure or a run that died, and ACTIVE otherwise."""
    record = Record("v", ("f",))
    for node_id in NODE_IDS:
        RecordStore(store_database, RUN_INFO.source, 5, "req-1").save(node_id, {"astute": record, "globals": record})

    read_states = partial(read_statuses, store_database, run_store)
    lease = Lease(store_database, "environment 5", "req-1", "one", clock)
    lease.acquire(0)
    journal = begin_run("req-1")
    build_state = (Status.BUILD, "run req-1 is in progress")
    assert read_states() == {"astute": build_state, "globals": build_state}
    lease.release()
    assert read_states()["astute"] == (Status.ERROR, "run req-1 died")
    document_error = errors.DocumentError("broken", data_source="astute")
    finish_run(journal, "req-1", build_node_report("1"), build_node_report("2", document_error), build_node_report("3"))
    assert read_states() == {"astute": (Status.ERROR, "node 2: broken"), "globals": (Status.ACTIVE, None)}
    # Only a run that includes node 2 clears its problem.
    finish_run(begin_run("req-2", all_nodes=False), "req-2", build_node_report("1"))
    assert read_states()["astute"] == (Status.ERROR, "node 2: broken")
    finish_run(
        begin_run("req-3", all_nodes=False),
        "req-3",
        build_node_report("2"),
        build_node_report("3", errors.NodeError("silent")),
    )
    assert {state for state, _ in read_states().values()} == {Status.ERROR}
    finish_run(begin_run("req-4"), "req-4", *map(build_node_report, NODE_IDS))
    assert {state for state, _ in read_states().values()} == {Status.ACTIVE}


def test_data_source_is_in_error_until_every_node_of_a_dead_run_is_synced(
    begin_run: BeginRun, run_store: RunStore, store_database: Database
) -> None:
    RecordStore(store_database, RUN_INFO.source, 5, "req-1").save("2", {"astute": Record("v", ("f",))})
    begin_run("req-1").record_selection(["1", "2"])
    finish_run(begin_run("req-2", all_nodes=False), "req-2", build_node_report("1"))
    assert (
        read_statuses(store_database, run_store)["astute"][1]
        == "node 2: run req-1 died before it finished syncing this node"
    )
    journal = begin_run("req-3", all_nodes=False)
    journal.record_selection(["2"])
    finish_run(journal, "req-3", build_node_report("2"))
    assert read_statuses(store_database, run_store)["astute"][0] is Status.ACTIVE


def test_problems_of_a_removed_node_are_deleted(
    begin_run: BeginRun, run_store: RunStore, store_database: Database
) -> None:
    removed_node = build_node_report("9", errors.DocumentError("broken", data_source="astute"))
    finish_run(begin_run("req-1", all_nodes=False), "req-1", removed_node)
    assert read_statuses(store_database, run_store)["astute"][0] is Status.ERROR
    finish_run(begin_run("req-2"), "req-2", build_node_report("1"))
    assert read_statuses(store_database, run_store) == {}


def test_aborted_run_is_stored(begin_run: BeginRun, run_store: RunStore) -> None:
    failed_report = replace(build_report(), fatal_error=errors.SettingsError("wrong", "fix it"))
    begin_run("req-1").abort("USAGE", ExitCode.USAGE, render_for_storage(failed_report))
    run = run_store.find("req-1")
    assert (run.outcome, run.exit, run.nodes) == ("USAGE", ExitCode.USAGE, None)
    stored_report = run_store.get_report("req-1")
    assert stored_report is not None
    assert "wrong" in stored_report["text"][-1]
