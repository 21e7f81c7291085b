"""Whatever happens to the records, an override is never uploaded, and the node's own value is never lost."""

from collections.abc import Callable

import pytest

from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.marker import Marker, replace_marker
from configdb_sync.core.sync.options import Accept
from configdb_sync.errors import AmbiguousError, UnknownOriginError
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse
from configdb_sync.infrastructure.store.records import EMPTY_RECORD, LOST_RECORD, Record, mark_records_restored
from tests.core.overrides.builders import build_rule
from tests.core.sync.master import Master, list_errors
from tests.support.command_line import CommandLine


def lose_one_record(master: Master) -> None:
    master.lose_records("astute")


def damage_record(master: Master) -> None:
    master.records.save("1", {"astute": LOST_RECORD})


def restore_older_record(master: Master) -> None:
    master.records.save("1", {"astute": Record("older", ("older",), restored=True)})


def read_from_elsewhere(master: Master) -> None:
    """Leave the records under another source, after which someone edits the file."""
    master.directory = master.directory.rename(master.directory.with_name("elsewhere"))
    master.edit("astute", "uid:", "# checked\nuid:")


LOSSES = pytest.mark.parametrize(
    "damage", [Master.lose_records, lose_one_record, damage_record, restore_older_record, read_from_elsewhere]
)


@LOSSES
def test_override_stays_removable_after_damage_to_its_record(master: Master, damage: Callable[[Master], None]) -> None:
    master.sync_override("astute", {"debug": True})
    damage(master)
    assert master.sync().uploads == 0
    master.set_overrides("astute", {})
    assert master.sync().problems == ()
    assert master.read("astute")["debug"] is master.get_values("astute")["debug"] is False


@LOSSES
@pytest.mark.parametrize("has_nailgun", [False, True])
@pytest.mark.parametrize("keeps_marker", [True, False])
def test_override_that_ended_while_its_record_was_lost_is_asked_about(
    master: Master, damage: Callable[[Master], None], *, has_nailgun: bool, keeps_marker: bool
) -> None:
    master.sync_override("astute", {"debug": True})
    damage(master)
    master.set_overrides("astute", {})
    if has_nailgun:
        master.run_fields["load_nailgun_data"] = lambda _: [{"debug": False}]
    if not keeps_marker:
        master.rewrite("astute")
    # Without the marker the file counts as rewritten, and for that Nailgun's value is evidence, as with a record.
    for _ in range(2 if keeps_marker or not has_nailgun else 0):
        assert list_errors(master.sync()) == [UnknownOriginError]
        assert (master.read("astute")["debug"], master.get_values("astute")["debug"]) == (True, False)
    assert master.sync(accept=Accept.CONFIGDB).problems == ()
    assert master.read("astute")["debug"] is master.get_values("astute")["debug"] is False


def test_one_question_covers_all_nodes(master: Master) -> None:
    master.add_node("2")
    master.sync()
    for overrides in ({"debug": True}, {}):
        for node in ("1", "2"):
            master.set_overrides("astute", overrides, node)
        if overrides:
            master.sync()
    for node in ("1", "2"):
        master.records.save(node, {"astute": EMPTY_RECORD})
    first, second = master.sync().problems
    assert first.cause_id == second.cause_id
    assert "`configdb-sync sync --env 5 --accept-configdb`" in str(first.hint)


@LOSSES
def test_deployment_after_a_loss_gets_fuels_values_and_the_overrides(
    master: Master, damage: Callable[[Master], None]
) -> None:
    master.sync_override("astute", {"debug": True})
    damage(master)
    master.rewrite("astute", debug="from Fuel", added=1)
    assert master.sync(stage=Stage.PRE).problems == ()
    assert (master.read("astute")["debug"], master.read("astute")["added"]) == (True, 1)
    assert (master.get_values("astute")["debug"], master.get_values("astute")["added"]) == ("from Fuel", 1)


@LOSSES
def test_changed_override_replaces_the_one_whose_record_is_lost(
    master: Master, damage: Callable[[Master], None]
) -> None:
    master.rewrite("astute", debug="own")
    master.sync_override("astute", {"debug": "first"})
    damage(master)
    master.set_overrides("astute", {"debug": "second"})
    for accept in (Accept.NODE, Accept.NEITHER, Accept.NODE):  # That may be the answer to a question about another key.
        assert master.sync(accept=accept).problems == ()
        assert (master.read("astute")["debug"], master.get_values("astute")["debug"]) == ("second", "own")
    master.set_overrides("astute", {})
    assert master.sync().problems == ()
    assert master.read("astute")["debug"] == "own"


@pytest.mark.parametrize("comment", ["", "# Ask the storage team first.\n"])
def test_file_that_was_created_for_an_override_goes_with_it_unless_edited(master: Master, comment: str) -> None:
    path = master.get_path("override/common")
    master.sync_override("override/common", {"debug": True})
    master.lose_records()
    path.write_text(path.read_text() + comment)
    master.sync()
    master.set_overrides("override/common", {})
    assert master.sync().problems == ()
    assert path.exists() is bool(comment)


@pytest.mark.parametrize("is_rule_known", [True, False])
def test_value_is_masked_only_if_its_rule_is_lost_too(master: Master, *, is_rule_known: bool) -> None:
    master.rewrite("astute", region="CANARY-own")
    master.sync()
    master.set_rules(build_rule("region", "CANARY-ours"))
    master.sync()
    master.lose_records()
    if is_rule_known:
        master.set_rules()
    else:
        master.lose_rules()
    assert ("CANARY" in str(master.build_run(accept=Accept.CONFIGDB).plan())) is is_rule_known


def test_backup_does_not_bring_back_a_value_that_fuel_has_since_replaced_below_an_override(master: Master) -> None:
    master.sync_override("astute", {"debug": True})
    master.rewrite("astute", debug="retired")
    master.sync()
    old_records, old_content = master.records.load("1"), master.get_path("astute").read_bytes()
    master.rewrite("astute", debug="current")
    master.sync()
    assert master.get_path("astute").read_bytes() == old_content
    master.records.save("1", old_records)
    mark_records_restored(master.database)
    master.sync()
    master.set_overrides("astute", {})
    assert master.sync().problems == ()
    assert master.read("astute")["debug"] == "current"


def test_value_that_an_override_had_after_a_backup_does_not_become_the_nodes_own(master: Master) -> None:
    master.rewrite("astute", debug="own")
    master.sync_override("astute", {"debug": "backed up"})
    mark_records_restored(master.database)
    master.edit("astute", "backed up", "newer")
    assert master.sync(accept=Accept.NODE).problems == ()
    assert (master.read("astute")["debug"], master.get_values("astute")["debug"]) == ("newer", "own")


def test_marked_file_that_is_newer_than_a_backup_is_not_taken_for_a_copy_of_a_base_file(master: Master) -> None:
    master.sync_override("astute", {"debug": True})
    mark_records_restored(master.database)
    master.get_path("override/common").parent.mkdir(exist_ok=True)
    master.get_path("override/common").write_bytes(replace_marker(b"debug: true\n", Marker((("debug",),))))
    assert list_errors(master.sync()) == [AmbiguousError]
    assert master.get_values("override/common") == {}


def test_digests_of_an_earlier_release_are_dropped(master: Master) -> None:
    master.sync()
    document = master.get_values("bookkeeping")
    master.client.put_values(*master.locate("bookkeeping"), document | {"/version": 1, "astute": {"checksum": "0"}})
    assert master.sync().problems == ()
    assert master.get_values("bookkeeping") == document


def test_file_that_holds_only_an_override_needs_no_record(master: Master) -> None:
    master.sync_override("override/common", {"debug": True})
    master.lose_records()
    report = master.sync()
    assert (report.problems, report.uploads) == ((), 0)


def test_override_is_not_uploaded_from_a_file_without_values(master: Master) -> None:
    master.sync_override("override/common", {"debug": True})
    master.lose_records()
    master.rewrite("override/common", other=1)
    assert master.sync().problems == ()
    assert master.get_values("override/common") == {"other": 1}


def test_edited_override_is_not_uploaded_after_a_loss(master: Master) -> None:
    master.sync_override("astute", {"debug": True})
    master.lose_records()
    master.edit("astute", "\ndebug: true", "\ndebug: edited")
    master.sync()
    assert master.get_values("astute")["debug"] is False


def test_damaged_value_is_not_written_when_an_override_has_ended(master: Master) -> None:
    master.sync_override("astute", {"debug": True})
    master.lose_records()
    master.client.put_values(*master.locate("astute"), master.get_values("astute") | {"debug": "damaged"})
    master.set_overrides("astute", {})
    assert master.sync().problems
    assert master.read("astute")["debug"] is True


def test_override_that_is_newer_than_a_backup_is_not_uploaded(master: Master) -> None:
    master.sync()
    old_records = master.records.load("1")
    master.set_overrides("astute", {"debug": True})
    master.sync()
    master.records.save("1", old_records)
    mark_records_restored(master.database)
    master.set_overrides("astute", {})
    master.rewrite("astute")  # This drops the marker.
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
    assert list_errors(master.sync(environment=6)) == [UnknownOriginError]
    assert master.read("astute")["debug"] is True


@pytest.mark.parametrize("mimics_tuning_box", [False, True], ids=["etags", "no-etags"])
def test_stale_response_changes_nothing(master: Master, cli: CommandLine, mimics_tuning_box: bool) -> None:
    cli.mimics_tuning_box = mimics_tuning_box
    master.sync_override("astute", {"debug": True})
    master.lose_records()
    master.set_overrides("astute", {})
    path = master.format_url_path("astute", "values")

    def return_empty_document(request: HttpRequest) -> HttpResponse | None:
        is_stale = request.method == "GET" and request.path.endswith(path)
        return HttpResponse(200, {"content-type": "application/json"}, b"{}") if is_stale else None

    cli.interceptor = return_empty_document
    report = master.sync()
    assert list_errors(report) == [AmbiguousError]
    assert (report.uploads, report.writes) == (0, 0)
