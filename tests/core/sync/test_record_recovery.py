"""R8, U18: whatever happens to the records, an override is never uploaded, and the node's own value is never lost."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

import pytest

from configdb_sync.errors import AmbiguousError, StaleResponseError
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse
from configdb_sync.infrastructure.store.records import LOST_RECORD, mark_records_restored
from tests.core.sync.master import Master, list_errors
from tests.support.command_line import CommandLine


def lose_local_records(master: Master) -> None:
    master.records.delete("1", master.records.load("1"))


def lose_published_record(master: Master) -> None:
    published = master.get_values("bookkeeping")
    del published["astute"]
    master.client.put_values(*master.locate("bookkeeping"), published)


def lose_one_record(master: Master) -> None:
    master.records.delete("1", ["astute"])
    lose_published_record(master)


def damage_local_record(master: Master) -> None:
    master.records.save("1", {"astute": LOST_RECORD})


def damage_published_record(master: Master, data_source: str = "astute") -> None:
    master.client.put_values(*master.locate("bookkeeping"), master.get_values("bookkeeping") | {data_source: 1})


def damage_both_records(master: Master) -> None:
    damage_local_record(master)
    damage_published_record(master)


@pytest.mark.parametrize(
    "damage", [lose_local_records, lose_one_record, damage_local_record, damage_published_record, Master.lose_records]
)
def test_override_stays_removable_after_damage_to_its_record(master: Master, damage: Callable[[Master], None]) -> None:
    master.sync_override("astute", {"debug": True})
    damage(master)
    assert master.sync().uploads == 0
    master.set_overrides("astute", {})
    assert master.sync().problems == ()
    assert master.read("astute")["debug"] is master.get_values("astute")["debug"] is False


def test_new_master_removes_an_override_that_has_ended(master: Master) -> None:
    master.sync_override("astute", {"debug": True})
    lose_local_records(master)
    master.set_overrides("astute", {})
    assert master.sync().problems == ()
    assert master.read("astute")["debug"] is False


@pytest.mark.parametrize(
    "damage",
    [lose_published_record, lose_one_record, damage_published_record, damage_both_records, Master.lose_records],
)
def test_difference_without_a_record_changes_neither_side(master: Master, damage: Callable[[Master], None]) -> None:
    master.sync()
    damage(master)
    master.rewrite("astute", debug=True)
    assert list_errors(master.sync()) == [AmbiguousError]
    assert (master.read("astute")["debug"], master.get_values("astute")["debug"]) == (True, False)


def test_file_that_holds_only_an_override_needs_no_record(master: Master) -> None:
    master.sync_override("override/common", {"debug": True})
    master.lose_records()
    report = master.sync()
    assert (report.problems, report.uploads) == ((), 0)


@pytest.mark.parametrize(
    "damage",
    [partial(damage_published_record, data_source="override/common"), Master.lose_records],
    ids=["damaged", "lost"],
)
def test_difference_without_a_record_is_not_uploaded_from_a_file_without_values(
    master: Master, damage: Callable[[Master], None]
) -> None:
    master.sync_override("override/common", {"debug": True})
    damage(master)
    master.rewrite("override/common", other=1)
    assert list_errors(master.sync()) == [AmbiguousError]
    assert master.get_values("override/common") == {}


def test_new_master_does_not_upload_an_edited_override(master: Master) -> None:
    master.sync_override("astute", {"debug": True})
    lose_local_records(master)
    master.rewrite("astute", debug="edited")
    assert list_errors(master.sync()) == [AmbiguousError]
    assert master.get_values("astute")["debug"] is False


def test_new_master_does_not_write_a_damaged_value_when_an_override_ends(master: Master) -> None:
    master.sync_override("astute", {"debug": True})
    lose_local_records(master)
    master.client.put_values(*master.locate("astute"), master.get_values("astute") | {"debug": "damaged"})
    master.set_overrides("astute", {})
    assert master.sync().problems
    assert master.read("astute")["debug"] is True


def test_override_that_only_the_local_record_knows_is_not_uploaded(master: Master) -> None:
    master.sync()
    old_published = master.get_values("bookkeeping")
    master.set_overrides("astute", {"debug": True})
    master.sync()
    master.client.put_values(*master.locate("bookkeeping"), old_published)
    master.rewrite("astute")
    assert master.sync().uploads == 0


@pytest.mark.parametrize("is_restored", [False, True], ids=["another-master", "backup"])
def test_override_that_is_newer_than_the_local_record_is_not_uploaded(master: Master, is_restored: bool) -> None:
    master.sync()
    old_records, old_published = master.records.load("1"), master.get_values("bookkeeping")
    master.set_overrides("astute", {"debug": True})
    master.sync()
    master.records.save("1", old_records)
    if is_restored:
        master.client.put_values(*master.locate("bookkeeping"), old_published)
        mark_records_restored(master.database)
    master.set_overrides("astute", {})
    master.rewrite("astute")  # Without the marker, only the records can tell.
    master.sync()
    assert master.get_values("astute")["debug"] is False


def test_moved_node_does_not_upload_the_overrides_of_its_former_environment(master: Master) -> None:
    master.sync_override("globals", {"use_syslog": False})
    master.rewrite("astute", deployment_id=6)
    assert master.sync(environment=6).problems == ()
    assert master.read("globals")["use_syslog"] is True


def test_moved_node_keeps_a_value_that_may_be_an_override_out_of_configdb(master: Master) -> None:
    master.sync_override("astute", {"debug": True})
    master.rewrite("astute", deployment_id=6)
    assert list_errors(master.sync(environment=6)) == [AmbiguousError]
    assert master.read("astute")["debug"] is True


@pytest.mark.parametrize("data_source", ["astute", "bookkeeping"])
@pytest.mark.parametrize("mimics_tuning_box", [False, True], ids=["etags", "no-etags"])
def test_stale_response_changes_nothing(
    master: Master, cli: CommandLine, data_source: str, mimics_tuning_box: bool
) -> None:
    cli.mimics_tuning_box = mimics_tuning_box
    master.sync_override("astute", {"debug": True})
    lose_local_records(master)
    master.set_overrides("astute", {})
    path = master.format_url_path(data_source, "values")

    def return_empty_document(request: HttpRequest) -> HttpResponse | None:
        is_stale = request.method == "GET" and request.path.endswith(path)
        return HttpResponse(200, {"content-type": "application/json"}, b"{}") if is_stale else None

    cli.interceptor = return_empty_document
    report = master.sync()
    assert StaleResponseError in list_errors(report)
    assert (report.uploads, report.writes) == (0, 0)
