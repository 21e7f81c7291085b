"""A restore undoes edits, but never what Fuel wrote, and never brings back a secret that Fuel may have retired."""

from dataclasses import replace
from typing import Any

import pytest

from configdb_sync.basics.common.jsonvalues import ABSENT
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.basics.hiera.marker import Marker, replace_marker
from configdb_sync.core.overrides.report.warnings import WarningKind
from configdb_sync.core.sync.attribute.base_values import SourceDocument, derive_node_values
from configdb_sync.core.sync.attribute.manual_edits import is_written_by_deployment
from configdb_sync.core.sync.attribute.origin import Evidence
from configdb_sync.core.sync.options import Accept, ChangeHandling
from configdb_sync.errors import AmbiguousError, UnknownOriginError
from configdb_sync.fuel.nodes.node_files import NodeFile
from configdb_sync.infrastructure.store.records import OverriddenKey, Record
from tests.core.overrides.builders import build_rule
from tests.core.sync.master import Master, list_errors

KEEP, UNDO = ChangeHandling.KEEP, ChangeHandling.UNDO


@pytest.mark.parametrize(
    ("data_source", "is_deploying", "stages"),
    [
        ("astute", True, {Stage.PRE, Stage.MAIN, Stage.POST}),
        ("astute", False, set()),
        ("globals", True, {Stage.MAIN, Stage.POST}),
        ("globals", False, {Stage.POST}),
        ("override/common", True, {Stage.MAIN, Stage.POST}),
    ],
)
def test_rewritten_file_is_fuels_only_in_the_stages_that_follow_its_task(
    data_source: str, is_deploying: bool, stages: set[Stage]
) -> None:
    source = SourceDocument(data_source, f"{data_source}.yaml", None, HieraReader().read(b"a: 1"))
    source = replace(source, is_deploying=is_deploying, evidence=Evidence(is_base_file=data_source == "astute"))
    assert {stage for stage in (None, *Stage) if is_written_by_deployment(source, stage)} == stages


@pytest.mark.parametrize(
    ("data_source", "has_new_inputs", "is_edited", "stages"),
    [
        ("globals", True, False, {Stage.MAIN}),
        ("globals", False, False, set()),
        ("globals", True, True, set()),
        ("override/common", True, False, set()),
    ],
)
def test_file_that_is_not_rewritten_is_fuels_only_if_it_is_globals_and_was_due(
    data_source: str, has_new_inputs: bool, is_edited: bool, stages: set[Stage]
) -> None:
    content = replace_marker(b"a: 1\n", Marker((("a",),)))
    file = NodeFile(f"{data_source}.yaml", "", content, "sha256")
    record = Record("digest", ("before the edit" if is_edited else file.sha256,))
    source = SourceDocument(data_source, file.path, file, HieraReader().read(content), record)
    source = replace(source, evidence=Evidence(has_new_inputs=has_new_inputs))
    assert {stage for stage in (None, *Stage) if is_written_by_deployment(source, stage)} == stages


@pytest.mark.parametrize(
    ("handling", "stage", "is_edit"),
    [(ChangeHandling.UPLOAD, Stage.PRE, False), (ChangeHandling.UPLOAD, None, True), (KEEP, Stage.PRE, True)],
)
def test_change_to_fuels_value_is_an_edit_except_in_a_stage_that_uploads_changes(
    master: Master, handling: ChangeHandling, stage: Stage | None, is_edit: bool
) -> None:
    master.use_nailgun()
    master.sync()
    master.set_rules(build_rule("added", 2))  # Because of the rule, the key is uploaded in either case.
    master.rewrite("astute", added=1)
    master.run_fields["load_nailgun_data"] = lambda _node_id: [{"added": 1}]
    master.sync(node_changes=handling, stage=stage)
    assert master.get_values("astute")["added"] == 1
    assert master.records.load("1")["astute"].values_before_edits == ({("added",): ABSENT} if is_edit else {})


@pytest.mark.parametrize(("stage", "debug"), [(None, False), (Stage.PRE, True)])
def test_restore_undoes_an_uploaded_edit_but_not_a_deployment(master: Master, stage: Stage | None, debug: bool) -> None:
    master.sync()
    master.rewrite("astute", debug=True)
    master.sync(stage=stage)
    assert master.sync(node_changes=UNDO).problems == ()
    assert master.read("astute")["debug"] is master.get_values("astute")["debug"] is debug


def test_restore_keeps_globals_that_a_failed_deployment_has_computed(master: Master) -> None:
    master.sync()
    master.rewrite("astute", debug=True)
    master.rewrite("globals", use_syslog=False)
    master.sync(stage=Stage.PRE)
    master.sync(stage=Stage.MAIN)
    master.sync(node_changes=UNDO)
    assert master.read("globals")["use_syslog"] is False


@pytest.mark.parametrize(("fuel_password", "password"), [(None, "changed"), ("CANARY-old", "CANARY-old")])
def test_restore_brings_back_a_secret_only_if_fuel_still_has_it(
    master: Master, fuel_password: str | None, password: str
) -> None:
    master.sync()
    master.edit("astute", "CANARY-old", "changed")
    master.edit("astute", "workers: 4", "workers: 5")
    if fuel_password:
        master.run_fields["load_nailgun_data"] = lambda _node_id: [{"nova": {"db_password": fuel_password}}]
    report = master.sync(node_changes=UNDO)
    assert master.read("astute")["nova"] == {"debug": False, "workers": 4, "db_password": password}
    assert list_errors(report) == ([] if fuel_password else [AmbiguousError])


def test_restore_brings_back_a_secret_that_was_just_deleted(master: Master) -> None:
    master.sync()
    master.edit("astute", "  db_password: CANARY-old\n", "")
    assert master.sync(node_changes=UNDO).problems == ()
    assert master.read("astute")["nova"]["db_password"] == "CANARY-old"


def test_restore_does_not_write_stored_values_that_the_file_may_never_have_had(master: Master) -> None:
    master.sync()
    master.lose_records()
    master.client.put_values(*master.locate("globals"), master.read("globals") | {"use_syslog": "other"})
    assert master.sync().uploads == 1
    master.sync(node_changes=UNDO)
    assert master.read("globals")["use_syslog"] is True


def test_restore_does_not_bring_back_a_key_that_is_a_secret(master: Master) -> None:
    master.rewrite("globals", users={"CANARY-old": "nova"})
    master.sync()
    master.rewrite("globals", users={"other": "nova"})
    assert list_errors(master.sync(node_changes=UNDO)) == [AmbiguousError]
    assert "CANARY-old" not in master.read("globals")["users"]


def test_new_file_that_a_rule_needs_is_uploaded_whole(master: Master) -> None:
    """A restore would take the rest of the file for edits."""
    master.sync()
    master.set_rules(build_rule("debug", True))
    master.get_path("override/common").parent.mkdir()
    master.get_path("override/common").write_text("{debug: false, other: 1}")
    master.sync(node_changes=KEEP)
    assert master.get_values("override/common") == {"debug": False, "other": 1}
    assert master.sync(node_changes=UNDO).problems == ()
    assert master.read("override/common") == {"debug": True, "other": 1}


def test_restore_leaves_a_new_file_alone(master: Master) -> None:
    master.sync()
    master.get_path("override/common").parent.mkdir()
    master.get_path("override/common").write_text("debug: true")
    report = master.sync(node_changes=UNDO, unsafe_share=1)
    assert (list_errors(report), report.uploads, report.writes) == ([AmbiguousError], 0, 0)


@pytest.mark.parametrize("handling", [KEEP, UNDO])
def test_values_from_another_tool_never_replace_an_edited_file(master: Master, handling: ChangeHandling) -> None:
    master.sync()
    master.edit("globals", "- 2", "- 3")
    master.client.put_values(*master.locate("globals"), {"use_syslog": "other", "glance": {}})
    report = master.sync(node_changes=handling)
    assert (list_errors(report), report.uploads, report.writes) == ([AmbiguousError], 0, 0)


def test_edit_of_an_overridden_key_is_discarded_with_a_warning(master: Master) -> None:
    master.sync_override("globals", {"use_syslog": False})
    master.edit("globals", "use_syslog: false", "use_syslog: edited")
    [node] = master.sync().nodes
    assert (WarningKind.EDITED, ("use_syslog",)) in [(warning.kind, warning.key) for warning in node.plan.warnings]
    assert master.read("globals")["use_syslog"] is False


def test_edit_is_uploaded_if_the_key_is_overridden_only_in_another_file(master: Master) -> None:
    master.rewrite("globals", debug=True)
    master.sync_override("astute", {"debug": True})
    master.set_overrides("globals", {"use_syslog": False})
    master.sync()
    master.edit("globals", "debug: true", "debug: edited")
    master.sync()
    assert master.read("globals")["debug"] == master.get_values("globals")["debug"] == "edited"


def test_edit_of_a_key_whose_rule_repeats_fuels_value_is_not_uploaded(master: Master) -> None:
    master.sync()
    master.set_rules(build_rule("nova.workers", 4))
    master.sync()
    master.edit("astute", "workers: 4", "workers: 5")
    master.run_fields["load_nailgun_data"] = lambda _node_id: [{"nova": {"workers": 4}}]
    master.sync()
    assert master.read("astute")["nova"]["workers"] == master.get_values("astute")["nova"]["workers"] == 4


@pytest.mark.parametrize(("nailgun_data", "password"), [((), "CANARY-old"), (None, "new-secret")])
def test_secret_stays_after_its_rule_if_nailgun_cannot_be_asked(
    master: Master, nailgun_data: Any, password: str
) -> None:
    master.sync()
    master.set_rules(build_rule("nova.db_password", "new-secret"))
    master.sync()
    master.set_rules()
    master.run_fields["load_nailgun_data"] = lambda _node_id: nailgun_data
    master.sync()
    assert master.read("astute")["nova"]["db_password"] == password


def test_retired_password_does_not_return_to_a_computed_file(master: Master) -> None:
    master.rewrite("globals", connection="mysql://nova:CANARY-old@db")
    master.sync_override("globals", {"connection": "mysql://elsewhere"})
    master.edit("astute", "CANARY-old", "CANARY-new")
    master.set_overrides("globals", {})
    assert list_errors(master.sync()) == [UnknownOriginError]
    assert master.read("globals")["connection"] == "mysql://elsewhere"


@pytest.mark.parametrize(
    ("copy", "workers", "errors"), [(None, 4, []), ({"workers": 8}, 8, [UnknownOriginError])], ids=["block", "value"]
)
def test_plugins_copy_of_an_override_does_not_become_its_own_value(
    master: Master, copy: dict[str, int] | None, workers: int, errors: list[type[Exception]]
) -> None:
    master.get_path("override/plugins").parent.mkdir()
    master.get_path("override/plugins").write_text("other: 1")
    master.sync()
    master.set_rules(build_rule("nova.workers", 8))
    master.sync()
    master.rewrite("override/plugins", nova=copy or master.read("astute")["nova"])
    master.sync()
    master.set_rules()
    assert list_errors(master.sync()) == errors
    assert master.read("override/plugins")["nova"]["workers"] == workers


class TestOverridesOfWhichOnlyTheMarkerIsLeft:
    @pytest.fixture(autouse=True)
    def _lose_everything(self, master: Master) -> None:
        master.sync()
        master.set_rules(build_rule("debug", "verbose"))
        master.sync()
        master.lose_records()
        master.lose_rules()
        master.set_overrides("astute", {})
        master.client.put_values(*master.locate("astute"), {})

    @pytest.mark.parametrize("handling", [ChangeHandling.UPLOAD, UNDO])
    def test_they_are_not_uploaded(self, master: Master, handling: ChangeHandling) -> None:
        assert list_errors(master.sync(node_changes=handling)) == [AmbiguousError]
        assert master.get_values("astute") == {}

    def test_they_are_masked_because_their_rule_may_have_been_sensitive(self, master: Master) -> None:
        plan = master.build_run(accept=Accept.NODE).plan()
        assert plan.uploads == 1
        assert "verbose" not in repr(plan)

    def test_user_can_accept_them(self, master: Master) -> None:
        master.sync(accept=Accept.NODE)
        assert master.get_values("astute")["debug"] == "verbose"

    def test_restore_takes_nailguns_values(self, master: Master) -> None:
        master.run_fields["load_nailgun_data"] = lambda _node_id: [{"debug": False}]
        master.sync(node_changes=UNDO)
        assert master.read("astute")["debug"] is False


@pytest.mark.parametrize(
    ("written_value", "text", "base_values"),
    [("ours", b"key: ours", {"key": "new"}), (ABSENT, b"{}", {})],
    ids=["changed", "removed"],
)
def test_copy_of_an_override_in_globals_has_the_base_files_own_value_below_it(
    written_value: Any, text: bytes, base_values: dict[str, str]
) -> None:
    state = OverriddenKey("old", (written_value,))
    evidence = Evidence(
        is_rewritten=True, is_globals=True, base_overrides=[{"key": state}], load_fuel_values=lambda: [base_values]
    )
    file, record = HieraReader().read(text), Record("", (), {"key": state})
    source = SourceDocument("globals", "globals.yaml", None, file, record, evidence=evidence)
    assert derive_node_values(source).values == base_values
