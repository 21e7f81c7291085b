"""When a run stops or refuses to start, and what it leaves in the history."""

from dataclasses import dataclass, field
from typing import Any

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.stages import Stage
from configdb_sync.core.overrides.model.secrets import read_secret_fields
from configdb_sync.core.overrides.tracking.states import NO_OVERRIDE, NOT_WRITTEN, KeyCheck
from configdb_sync.core.sync.limits import Deadline
from configdb_sync.core.sync.options import Accept, RunOptions
from configdb_sync.core.sync.run import process_nodes
from configdb_sync.errors import (
    AccessError,
    BusyError,
    EnvironmentMismatchError,
    OutOfTimeError,
    PlanChangedError,
    RequestRejectedError,
    SettingsError,
)
from configdb_sync.infrastructure.store.lease import LEASE_SECONDS, lock_environment
from configdb_sync.infrastructure.store.runs import DONE, FAILED, INTERRUPTED, RunStore
from tests.core.overrides.builders import build_rule
from tests.core.sync.master import ENV, Master, list_errors


@pytest.fixture
def history(master: Master) -> RunStore:
    return RunStore(master.database, master.clock)


def test_run_does_not_start_while_the_environment_is_locked(master: Master) -> None:
    state = master.directory.parent
    lock = lock_environment(master.database, state, ENV, holder="other", host="master", wait=0, clock=master.clock)
    with lock, pytest.raises(BusyError):
        master.sync(time_limit=1)
    assert master.client.get_environment(ENV) is None


def test_run_that_has_lost_its_lease_writes_nothing_more(master: Master) -> None:
    def lose_lease() -> None:
        master.cli.requests.clear()
        master.clock.advance(LEASE_SECONDS)

    master.add_node("2")
    report = master.sync_with("node-done", lose_lease)
    assert isinstance(report.fatal_error, BusyError)
    assert report.unattempted_nodes == ("2",)
    assert master.cli.pop_writes() == []


def test_no_node_is_read_after_the_time_limit(master: Master) -> None:
    master.add_node("2")
    deadline = Deadline(master.clock, 10)
    master.clock.advance(10)
    outcomes = process_nodes(master.nodes, ["1", "2"], lambda snapshot: snapshot, deadline, 1)
    assert [(node_id, type(outcome)) for node_id, outcome in outcomes] == [("", OutOfTimeError)]


def test_fatal_error_starts_no_further_node(master: Master) -> None:
    def refuse(_snapshot: object) -> None:
        raise AccessError("refused")

    outcomes = process_nodes(master.nodes, ["1", "2", "3", "4"], refuse, Deadline(master.clock), 1)
    # One node waits for the thread, and has been started by then.
    assert sorted(node_id for node_id, _ in outcomes) == ["1", "2"]


def test_plan_raises_a_fatal_error(master: Master) -> None:
    master.sync()
    master.fail_requests("GET", "/nodes/1/", 403)
    with pytest.raises(AccessError):
        master.build_run().plan()


def test_failure_to_update_the_index_is_reported(master: Master) -> None:
    report = master.sync_with("node-done", lambda: master.fail_requests("PUT", ""))
    assert isinstance(report.fatal_error, RequestRejectedError)


def test_pinned_run_applies_only_the_plan_with_its_digest(master: Master, history: RunStore) -> None:
    digest = master.build_run().plan().digest
    master.edit("astute", "workers: 4", "workers: 5")
    with pytest.raises(PlanChangedError):
        master.sync(plan_digest=digest)
    assert master.client.get_environment(ENV) is None
    assert history.list_environments() == []
    master.edit("astute", "workers: 5", "workers: 4")
    assert master.sync(plan_digest=digest).exit_code is ExitCode.OK


def test_pinned_run_stops_at_a_node_that_has_changed_since_it_started(master: Master) -> None:
    digest = master.build_run().plan().digest
    report = master.sync_with("run-started", lambda: master.rewrite("astute", debug=True), plan_digest=digest)
    assert list_errors(report) == [PlanChangedError]
    assert master.client.get_environment(ENV) is None


@pytest.mark.parametrize("options", [{"nodes": ("1",)}, {"within": frozenset({"1"})}])
def test_narrowed_run_neither_syncs_nor_misses_other_nodes(master: Master, options: dict[str, Any]) -> None:
    master.add_node("2")
    master.sync()
    master.edit("astute", "workers: 4", "workers: 5", node="2")
    report = master.sync(**options)
    assert (report.uploads, report.missing_ids) == (0, ())


def test_history_has_the_outcome_of_each_node(master: Master, history: RunStore) -> None:
    master.add_node("2", globals="[")
    report = master.sync()
    assert history.get_node_outcomes(report.run_id) == {"1": DONE, "2": FAILED}
    assert history.find("last").exit == ExitCode.PARTIAL


def test_interrupted_run_is_recorded(master: Master, history: RunStore) -> None:
    master.kill_sync("run-started")
    assert history.get_report("req-0") is not None
    assert history.find("last").outcome == INTERRUPTED


def test_run_that_hangs_is_recorded_before_the_process_exits(master: Master, history: RunStore) -> None:
    def give_up() -> None:
        session = master.build_session()
        session.progress.stop(OutOfTimeError("late"))
        session.save_partial_report(session.progress.build_report())
        assert history.find("last").exit == ExitCode.OUT_OF_TIME

    master.run_fields["run_id"] = "req-hung"
    master.sync_with("run-started", give_up)


def test_run_that_fails_before_its_first_node_is_recorded(master: Master, history: RunStore) -> None:
    master.fail_requests("GET", "environments", 403)
    with pytest.raises(AccessError):
        master.sync()
    assert history.find("last").exit == ExitCode.ACCESS


@pytest.mark.parametrize(("stage", "recorded_environments"), [(None, []), (Stage.PRE, [6])])
def test_wrong_environment_is_recorded_only_for_a_stage(
    master: Master, history: RunStore, stage: Stage | None, recorded_environments: list[int]
) -> None:
    assert list_errors(master.sync(environment=6, stage=stage)) == [EnvironmentMismatchError]
    assert history.list_environments() == recorded_environments


@pytest.mark.parametrize("options", [{"data_sources": ("**",)}, {"levels": (("nodes", "%{uid"),)}])
def test_invalid_options_are_rejected(options: dict[str, Any]) -> None:
    with pytest.raises(SettingsError):
        RunOptions(ENV, **options).check()


@dataclass
class Tracker:
    """A fake ``SyncTracker`` that keeps what the last run has told it."""

    digests: dict[str, dict[Any, str]] = field(default_factory=dict)
    checks: dict[str, KeyCheck] = field(default_factory=dict)
    is_complete: bool | None = None

    def load_digests(self) -> dict[str, dict[Any, str]]:
        return self.digests

    def save_overrides(self, rendering: object, /) -> None:
        del rendering

    def record(self, observations: Any, checks: Any, is_complete: bool, /) -> None:
        self.digests |= {node.node_id: {entry.key: entry.digest for entry in node.keys} for node in observations}
        self.checks, self.is_complete = checks, is_complete


def test_override_counts_as_written_only_once_it_is_in_the_file(master: Master) -> None:
    tracker = master.run_fields["tracker"] = Tracker()
    master.sync()
    master.set_rules(build_rule("use_syslog", False))
    master.sync_with("before-write", lambda: master.edit("globals", "- 2", "- 3"))
    assert tracker.digests == {"1": {("use_syslog",): NOT_WRITTEN}}
    assert (tracker.checks, tracker.is_complete) == (
        {"1": KeyCheck(frozenset({("use_syslog",)}), pending_sources=frozenset({(("use_syslog",), "globals")}))},
        False,
    )
    master.sync()
    assert tracker.digests["1"]["use_syslog",] != NOT_WRITTEN
    assert (tracker.checks, tracker.is_complete) == ({"1": KeyCheck(frozenset())}, True)


def test_node_in_sync_is_examined_again_if_the_tracker_lacks_its_keys(master: Master) -> None:
    tracker = master.run_fields["tracker"] = Tracker()
    master.sync_override("globals", {"use_syslog": False})
    master.sync()  # This one stores a fingerprint.
    tracker.digests.clear()
    master.sync()
    assert ("use_syslog",) in tracker.digests["1"]


@pytest.mark.parametrize("is_only_in_file", [False, True])
def test_end_of_an_override_that_the_tracker_never_saw_is_tracked(master: Master, is_only_in_file: bool) -> None:
    master.sync_override("astute", {"debug": True})
    master.set_overrides("astute", {})
    if is_only_in_file:
        master.lose_records()
        master.set_rules()
        master.set_overrides("bookkeeping", {})
    tracker = master.run_fields["tracker"] = Tracker()
    master.sync(accept=Accept.CONFIGDB)
    assert master.read("astute")["debug"] is False
    assert tracker.digests == {"1": {("debug",): NO_OVERRIDE}}


@pytest.mark.parametrize("is_raw", [False, True], ids=["rule", "raw"])
def test_override_in_an_unreadable_file_does_not_count_as_written(master: Master, is_raw: bool) -> None:
    tracker = master.run_fields["tracker"] = Tracker()
    master.sync()
    master.set_rules(build_rule("debug" if is_raw else "use_syslog", False))
    if is_raw:
        master.set_overrides("globals", {"use_syslog": False})
    master.get_path("globals").write_text("[")
    master.sync()
    assert tracker.digests["1"]["use_syslog",] == NOT_WRITTEN


@pytest.mark.parametrize("earlier_syncs", [0, 1])
def test_secret_fields_are_stored_before_any_value(master: Master, earlier_syncs: int) -> None:
    for _ in range(earlier_syncs):
        master.sync()
    master.run_fields["masker"] = Masker(key=b"test").with_secrets(fields={("plugin", "pin")})
    master.kill_sync("node-done" if earlier_syncs else "before-upload")
    bookkeeping = master.client.get_values(ENV, (), master.storage.definitions["bookkeeping"])
    assert read_secret_fields(bookkeeping) == {("plugin", "pin")}
