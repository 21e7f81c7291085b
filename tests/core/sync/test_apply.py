"""A file is written only after ConfigDB has confirmed its data, and a record always describes it."""

import hashlib

import pytest

from configdb_sync.basics.hiera.marker import read_marker
from configdb_sync.core.overrides.model.rule_set import DamagedRulesError
from configdb_sync.core.sync.options import ChangeHandling
from configdb_sync.errors import AccessError, BusyError, FileChangedError, RequestRejectedError, UnexpectedResponseError
from configdb_sync.infrastructure.http.transport import HttpRequest
from configdb_sync.infrastructure.store.lease import LEASE_SECONDS
from tests.core.overrides.builders import build_rule
from tests.core.sync.master import ENV, Master, list_errors
from tests.support.trees import GLOBALS


@pytest.fixture
def pending(master: Master) -> Master:
    """The master with an override of ``use_syslog`` in ``globals``, which the next sync writes."""
    master.sync()
    master.set_overrides("globals", {"use_syslog": False})
    return master


def test_file_is_not_written_if_the_effective_data_differs_from_the_plan(pending: Master) -> None:
    report = pending.sync_with("environment-created", lambda: pending.set_overrides("globals", {"use_syslog": "no"}))
    [problem] = report.problems
    assert (type(problem), problem.phase) == (UnexpectedResponseError, "verify")
    assert pending.get_path("globals").read_text() == GLOBALS


def test_file_is_not_written_if_the_effective_data_cannot_be_checked(pending: Master) -> None:
    report = pending.sync_with("environment-created", lambda: pending.fail_requests("GET", "etags"))
    assert list_errors(report) == [RequestRejectedError]
    assert pending.get_path("globals").read_text() == GLOBALS


def test_stale_etags_do_not_take_an_override_out_of_a_file(pending: Master, monkeypatch: pytest.MonkeyPatch) -> None:
    pending.sync()
    pending.set_overrides("globals", {})
    stale_etags = {levels: pending.client.get_etags(ENV, levels) for levels in ((), (("nodes", "1"),))}
    pending.set_overrides("globals", {"use_syslog": False})
    monkeypatch.setattr(pending.client, "get_etags", lambda _environment, levels: stale_etags[levels])
    rules = pending.storage.read_rules().rules
    pending.sync()
    assert pending.storage.read_rules().rules == rules
    assert pending.read("globals")["use_syslog"] is False


def test_file_is_not_written_if_its_rule_was_removed_during_the_run(master: Master) -> None:
    master.sync()
    master.set_rules(build_rule("use_syslog", False))
    report = master.sync_with("render-written", master.set_rules)
    assert list_errors(report) == [UnexpectedResponseError]
    assert master.get_path("globals").read_text() == GLOBALS


def test_overrides_stay_if_the_rules_are_lost_during_the_run(master: Master) -> None:
    def lose_rules() -> None:
        master.client.put_overrides(ENV, (), master.storage.definitions["bookkeeping"], {})

    master.sync()
    master.set_rules(build_rule("use_syslog", False))
    assert list_errors(master.sync_with("render-written", lose_rules)) == [DamagedRulesError]
    assert master.client.get_overrides(*master.locate("globals")) == {"use_syslog": False}


def test_first_run_notices_that_another_client_writes_to_its_new_environment(master: Master) -> None:
    def override_for_all_nodes_at_node_2(request: HttpRequest) -> None:
        if "/nodes/2/" in request.path:
            master.cli.interceptor = None
            master.client.put_overrides(ENV, (), master.storage.definitions["globals"], {"added": 1})

    master.add_node("2")
    master.add_node("3")
    master.cli.interceptor = override_for_all_nodes_at_node_2
    report = master.sync()
    assert [(problem.node, problem.phase) for problem in report.problems] == [("2", "verify")]
    assert master.read("globals", "3")["added"] == 1


def test_data_source_that_cannot_be_created_fails_with_the_servers_error(master: Master) -> None:
    master.sync()
    master.get_path("extra").write_text("debug: true")
    master.fail_requests("POST", "")
    [problem] = master.sync(data_sources=("extra",)).problems
    assert (type(problem), problem.data_source) == (RequestRejectedError, "extra")


def test_file_is_not_written_unless_its_override_is_stored(master: Master) -> None:
    master.sync()
    master.set_rules(build_rule("use_syslog", False))
    master.fail_requests("PUT", master.format_url_path("globals", "overrides"))
    assert list_errors(master.sync()) == [RequestRejectedError]
    assert master.get_path("globals").read_text() == GLOBALS


def test_failed_upload_stops_only_its_own_file(pending: Master) -> None:
    pending.set_overrides("astute", {"debug": True})
    pending.edit("globals", "- 2", "- 3")
    pending.fail_requests("PUT", pending.format_url_path("globals", "values"))
    [problem] = pending.sync().problems
    assert (problem.data_source, problem.phase) == ("globals", "upload")
    assert pending.read("globals")["use_syslog"] is True
    assert pending.read("astute")["debug"] is True


def test_hierarchy_that_cannot_be_stored_is_reported_and_stops_no_write(master: Master) -> None:
    master.sync()
    master.set_rules(build_rule("use_syslog", False))
    (master.directory / "node-1/etc/hiera.yaml").write_text(":backends: [yaml]\n:hierarchy: [globals, astute]\n")
    master.fail_requests("PUT", master.format_url_path("bookkeeping", "values"))
    report = master.sync()
    assert (list_errors(report), report.writes) == ([RequestRejectedError], 1)


def test_failure_after_the_write_is_reported(master: Master) -> None:
    master.sync()
    master.set_rules(build_rule("use_syslog", False))
    path = master.format_url_path("bookkeeping", "overrides")
    report = master.sync_with("after-confirm", lambda: master.fail_requests("PUT", path))
    assert (list_errors(report), report.writes) == ([RequestRejectedError], 1)


@pytest.mark.parametrize(("step", "method", "path"), [("run-started", "POST", ""), ("before-upload", "PUT", "/1/")])
def test_rejected_credentials_stop_the_run(master: Master, step: str, method: str, path: str) -> None:
    def reject_credentials() -> None:
        master.cli.requests.clear()
        master.fail_requests(method, path, 403)

    assert isinstance(master.sync_with(step, reject_credentials).fatal_error, AccessError)
    assert len(master.cli.pop_writes()) == 1


@pytest.mark.parametrize("step", ["before-write", "after-write"])
def test_run_that_is_killed_while_it_changes_an_override_keeps_the_own_value(pending: Master, step: str) -> None:
    pending.sync()
    pending.set_overrides("globals", {"glance": {"rates": []}})
    pending.kill_sync(step)
    assert pending.records.load("1")["globals"].overridden.keys() == {"use_syslog", "glance"}
    pending.set_overrides("globals", {})
    report = pending.sync()
    assert (report.problems, report.uploads) == ((), 0)
    assert pending.get_path("globals").read_text() == GLOBALS


@pytest.mark.parametrize(("step", "version_count"), [("before-write", 2), ("after-write", 2), ("after-confirm", 1)])
def test_record_describes_the_file_at_every_step(pending: Master, step: str, version_count: int) -> None:
    pending.kill_sync(step)
    file_digests = pending.records.load("1")["globals"].file_digests
    assert hashlib.sha256(pending.get_path("globals").read_bytes()).hexdigest() in file_digests
    assert len(file_digests) == version_count


def test_write_that_fails_is_not_confirmed(pending: Master) -> None:
    pending.sync()
    pending.set_overrides("globals", {})
    report = pending.sync_with("before-write", lambda: pending.edit("globals", "- 2", "- 3"))
    assert (list_errors(report), report.writes) == ([FileChangedError], 0)
    assert pending.sync().problems == ()
    assert pending.get_values("globals")["use_syslog"] is True
    assert pending.get_path("globals").read_text() == GLOBALS.replace("- 2", "- 3")


def test_first_run_that_is_killed_after_an_upload_leaves_no_doubt(master: Master) -> None:
    master.kill_sync("after-upload")
    master.rewrite("astute", debug=True)
    master.rewrite("globals", use_syslog=False)
    assert master.sync().problems == ()
    assert (master.get_values("astute")["debug"], master.get_values("globals")["use_syslog"]) == (True, False)


def test_edit_can_be_undone_after_a_run_was_killed_that_uploaded_it(master: Master) -> None:
    master.sync()
    master.edit("globals", "use_syslog: true", "use_syslog: false")
    master.kill_sync("after-upload")
    master.sync(node_changes=ChangeHandling.UNDO)
    assert master.read("globals")["use_syslog"] is True


@pytest.mark.parametrize("step", ["environment-created", "after-upload", "after-record"])
def test_run_that_has_lost_its_lease_takes_no_further_step(master: Master, step: str) -> None:
    master.sync()
    master.set_rules(build_rule("use_syslog", False))
    master.edit("globals", "- 2", "- 3")
    report = master.sync_with(step, lambda: master.clock.advance(LEASE_SECONDS))
    assert BusyError in list_errors(report)
    assert (report.uploads, report.writes) == (0 if step == "environment-created" else 1, 0)
    assert bool(master.client.get_overrides(*master.locate("globals"))) is (step == "after-record")


def test_file_that_was_created_for_an_override_is_removed_with_it(master: Master) -> None:
    master.sync()
    master.set_overrides("override/common", {"debug": True})
    master.sync()
    assert master.read("override/common") == {"debug": True}
    master.set_overrides("override/common", {})
    master.sync()
    assert not master.get_path("override/common").exists()


def test_file_that_a_restore_brings_back_is_not_ours_to_remove(master: Master) -> None:
    master.sync()
    master.get_path("globals").unlink()
    master.sync(node_changes=ChangeHandling.UNDO)
    assert master.read("globals")["use_syslog"] is True
    assert not master.records.load("1")["globals"].created


def test_lost_marker_is_put_back(pending: Master) -> None:
    pending.sync()
    pending.rewrite("globals")
    pending.sync()
    assert read_marker(pending.get_path("globals").read_bytes()) is not None
