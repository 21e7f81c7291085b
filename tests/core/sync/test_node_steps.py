"""What a run refuses to upload or to write."""

from typing import Any

import pytest

from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.errors import UnreadableDocumentError
from configdb_sync.core.overrides.model.rule_set import DamagedRulesError
from configdb_sync.core.overrides.model.rules import Scope
from configdb_sync.core.overrides.report.warnings import WarningKind
from configdb_sync.core.sync.decide.unsafe_changes import find_excessive_loss
from configdb_sync.core.sync.options import Accept, ChangeHandling
from configdb_sync.core.sync.read.fingerprint import compute_files_digest
from configdb_sync.core.sync.report.outcome import Report
from configdb_sync.core.sync.stages import DEFAULT_POLICY, apply_policy_to_report
from configdb_sync.errors import (
    AccessError,
    AmbiguousError,
    ConflictError,
    NodeError,
    NodeFileError,
    UnknownOriginError,
    UnsafeError,
    WithheldUploadError,
)
from configdb_sync.fuel.nodes.node_files import NodeSnapshot
from configdb_sync.infrastructure.http.transport import HttpResponse
from configdb_sync.infrastructure.store.approvals import Approvals
from tests.core.overrides.builders import build_rule
from tests.core.sync.master import ENV, Master, list_errors
from tests.support.owners import NoOwners
from tests.support.trees import GLOBALS

BARE_ASTUTE = "{uid: '1', fqdn: node-1.example.com, deployment_id: 5}"
"""Three of the seven keys of the node's base file."""
FQDN_LEVELS = (("nodes", "%{fqdn}"),)


def approve(master: Master, digest: str | None) -> None:
    assert digest is not None
    Approvals(master.database, master.clock).approve(digest, "alice")


def stops_deployment(report: Report) -> bool:
    return bool(apply_policy_to_report(report, Stage.MAIN, DEFAULT_POLICY, None).exit_code)


class TestUnsafeChanges:
    @pytest.mark.parametrize(
        ("kept_keys", "max_share", "is_excessive"),
        [("ab", 0.5, False), ("a", 0.5, True), ("a", 1, False), ("", 1, True)],
    )
    def test_loss_is_excessive_above_the_share_or_if_nothing_is_left(
        self, kept_keys: str, max_share: float, is_excessive: bool
    ) -> None:
        removed_keys = find_excessive_loss(dict.fromkeys("abcd"), dict.fromkeys(kept_keys), max_share)
        assert bool(removed_keys) is is_excessive

    def test_shrunken_base_file_is_uploaded_once_it_is_approved(self, master: Master) -> None:
        master.sync()
        master.get_path("astute").write_text(BARE_ASTUTE)
        report = master.sync()
        assert list_errors(report) == [UnsafeError]
        assert "nova" in master.get_values("astute")
        approve(master, report.unsafe_digest)
        assert master.sync().problems == ()
        assert "nova" not in master.get_values("astute")
        assert Approvals(master.database, master.clock).list_approved(ENV).changes == frozenset()

    @pytest.mark.parametrize("is_reviewed", [True, False])
    def test_digest_of_a_plan_approves_only_that_plan(self, master: Master, is_reviewed: bool) -> None:
        master.sync()
        master.get_path("globals").write_text("other: 1")
        approve(master, master.build_run().plan().unsafe_digest)
        if not is_reviewed:
            master.get_path("globals").write_text("other: 2")
        assert master.sync().uploads == int(is_reviewed)

    def test_shrunken_computed_file_keeps_its_stored_values_and_gets_its_overrides(self, master: Master) -> None:
        master.rewrite("globals", first=1, second=2)
        master.sync()
        master.get_path("globals").write_text("glance: {user_password: new}")
        master.set_rules(build_rule("glance.workers", 2))
        assert list_errors(master.sync()) == [WithheldUploadError]
        assert master.get_values("globals").keys() == {"use_syslog", "glance", "first", "second"}
        assert master.read("globals") == {"glance": {"user_password": "new", "workers": 2}}

    def test_approval_is_left_to_a_run_that_uploads_changes(self, master: Master) -> None:
        master.sync()
        master.get_path("globals").write_text("other: 1")
        approve(master, master.sync().unsafe_digest)
        assert list_errors(master.sync(node_changes=ChangeHandling.KEEP)) == [WithheldUploadError]

    def test_restore_does_not_remove_most_keys_from_a_file(self, master: Master) -> None:
        master.sync()
        master.rewrite("globals", first=1, second=2, third=3)
        master.sync()
        assert list_errors(master.sync(node_changes=ChangeHandling.UNDO)) == [UnsafeError]
        assert "third" in master.read("globals")

    def test_shrunken_file_stops_a_deployment_that_reads_configdb(self, master: Master) -> None:
        master.rewrite("astute", **{"configdb-sync": {"hiera_backend": True}})
        master.sync()
        master.get_path("globals").write_text("other: 1")
        master.sync(stage=Stage.MAIN)
        assert master.get_values("globals") == {"other": 1}


class TestUnreadableFiles:
    @pytest.mark.parametrize(("data_source", "error"), [("globals", NodeFileError), ("astute", NodeError)])
    def test_unreadable_file_is_not_taken_for_a_missing_one(
        self, master: Master, data_source: str, error: type[Exception]
    ) -> None:
        master.sync()
        master.get_path(data_source).unlink()
        master.get_path(data_source).symlink_to("nowhere.yaml")
        [problem] = master.sync().problems
        assert (type(problem), problem.file) == (error, f"{data_source}.yaml")
        assert master.get_values(data_source)

    def test_missing_file_is_left_to_the_main_stage(self, master: Master) -> None:
        master.sync()
        master.set_overrides("globals", {"use_syslog": False})
        master.get_path("globals").unlink()
        report = master.sync(stage=Stage.PRE)
        assert (report.problems, report.uploads, report.writes) == ((), 0, 0)

    @pytest.mark.parametrize(
        ("key", "text", "is_fatal"),
        [("debug", "[", False), ("debug", "debug: [", True), ("use_syslog", "[", True)],
        ids=["unrelated", "may-hide-the-override", "needs-the-override"],
    )
    def test_invalid_file_stops_a_deployment_only_if_an_override_depends_on_it(
        self, master: Master, key: str, text: str, is_fatal: bool
    ) -> None:
        master.sync()
        master.set_rules(build_rule(key, "new"))
        master.get_path("globals").write_text(text)
        report = master.sync(stage=Stage.MAIN)
        assert (list_errors(report), stops_deployment(report)) == ([UnreadableDocumentError], is_fatal)

    def test_invalid_file_with_an_ended_override_stops_a_deployment(self, master: Master) -> None:
        master.sync_override("globals", {"use_syslog": False})
        master.set_overrides("globals", {})
        master.edit("globals", "rates:", "rates: [")
        assert stops_deployment(master.sync(stage=Stage.MAIN))

    def test_unreadable_file_with_an_ended_override_stops_a_deployment(self, master: Master) -> None:
        master.sync_override("globals", {"use_syslog": False})
        master.set_overrides("globals", {})
        master.get_path("globals").unlink()
        master.get_path("globals").symlink_to("nowhere.yaml")
        assert stops_deployment(master.sync(stage=Stage.MAIN))


class TestIdentity:
    def test_files_of_another_node_are_rejected(self, master: Master) -> None:
        master.rewrite("astute", uid="2")
        report = master.sync()
        assert (list_errors(report), report.uploads) == ([NodeError], 0)

    def test_node_that_nailgun_knows_by_another_name_is_rejected(self, master: Master) -> None:
        master.use_nailgun()
        master.sync()
        master.sync()  # This one stores a fingerprint.
        master.use_nailgun(fqdn="other.example.com")
        assert list_errors(master.sync()) == [NodeError]
        assert list_errors(master.sync(stage=Stage.PRE)) == [NodeError]

    def test_primary_role_that_nailgun_cannot_confirm_gets_no_overrides(self, master: Master) -> None:
        master.rewrite("astute", roles=["primary-compute", "ceph-osd"])
        master.sync()
        master.set_rules(build_rule("debug", True, Scope("role", "primary-compute")))
        master.use_nailgun()
        master.run_fields["load_nailgun_data"] = lambda _node_id: None
        report = master.sync()
        assert (list_errors(report), report.writes) == ([NodeError], 0)

    @pytest.mark.parametrize(
        ("data_source", "overrides"), [("astute", {"uid": "2"}), ("astute", {"deployment_id": "none"})]
    )
    def test_override_of_the_identity_is_not_written(
        self, master: Master, data_source: str, overrides: dict[str, Any]
    ) -> None:
        master.sync()
        master.set_overrides(data_source, overrides)
        report = master.sync()
        assert (list_errors(report), report.writes) == ([], 0)
        assert [warning.kind for warning in report.nodes[0].plan.warnings] == [WarningKind.BLOCKED]

    def test_stored_rule_on_the_identity_is_not_written(self, master: Master) -> None:
        master.sync()
        master.set_rules(build_rule("uid", "2"))
        report = master.sync()
        assert (list_errors(report), report.writes) == ([NodeFileError], 0)

    def test_file_of_another_fuel_release_is_not_created(self, master: Master) -> None:
        master.get_path("node").write_text(BARE_ASTUTE)
        master.get_path("cluster").write_text("debug: false")
        master.get_path("astute").unlink()
        master.sync(data_sources=("astute",))
        master.set_overrides("astute", {"debug": True})
        report = master.sync(data_sources=("astute",))
        assert (list_errors(report), report.writes) == ([NodeFileError], 0)

    @pytest.mark.parametrize("nodes", [(), ("2",)])
    def test_node_cannot_take_the_level_of_another(self, master: Master, nodes: tuple[str, ...]) -> None:
        master.sync(levels=FQDN_LEVELS)
        master.add_node("2")
        master.edit("astute", "node-2.", "node-1.", node="2")
        report = master.sync(levels=FQDN_LEVELS, nodes=nodes)
        assert [(type(problem), problem.node) for problem in report.problems] == [(NodeError, "2")]
        assert report.uploads == 0


class TestLostData:
    def test_overrides_stay_in_the_files_if_configdb_has_lost_the_node(self, master: Master) -> None:
        master.sync_override("globals", {"use_syslog": False})
        master.set_overrides("globals", {})
        master.set_rules()
        for data_source in ("astute", "globals", "bookkeeping"):
            master.client.put_values(*master.locate(data_source), {})
        master.set_overrides("bookkeeping", {})
        assert list_errors(master.sync()) == [AmbiguousError]
        assert master.read("globals")["use_syslog"] is False
        master.sync(accept=Accept.CONFIGDB)
        assert master.get_path("globals").read_text() == GLOBALS

    def test_overrides_stay_in_the_files_if_the_rules_are_lost(self, master: Master) -> None:
        master.sync()
        master.set_rules(build_rule("use_syslog", False))
        master.sync()
        master.client.put_overrides(ENV, (), master.storage.definitions["bookkeeping"], {})
        assert list_errors(master.sync()) == [DamagedRulesError]
        assert master.read("globals")["use_syslog"] is False

    def test_value_that_may_be_fuels_own_stays_when_its_override_ends(self, master: Master) -> None:
        master.sync_override("astute", {"debug": True})
        master.rewrite("astute")
        master.set_overrides("astute", {})
        assert list_errors(master.sync()) == [UnknownOriginError]
        assert (master.read("astute")["debug"], master.get_values("astute")["debug"]) == (True, False)

    def test_secret_of_unknown_origin_is_flagged_for_the_stage(self, master: Master) -> None:
        master.rewrite("astute", admin_password="old-secret")
        master.sync_override("astute", {"admin_password": "new-secret"})
        master.rewrite("astute")
        master.set_overrides("astute", {})
        assert master.build_run().plan().nodes[0].doubtful_secret_files == ("astute.yaml",)


def test_rules_that_another_master_has_just_rendered_are_not_reverted(master: Master) -> None:
    def change_rules_elsewhere() -> None:
        master.set_rules(build_rule("use_syslog", False))
        master.build_run().sync()

    master.sync()
    assert master.sync_with("run-started", change_rules_elsewhere).problems == ()
    assert master.read("globals")["use_syslog"] is False


def test_rejected_credentials_stop_the_planning(master: Master) -> None:
    master.sync()
    master.edit("globals", "- 2", "- 3")
    master.fail_requests("GET", master.format_url_path("globals", "values"), 403)
    assert isinstance(master.sync().fatal_error, AccessError)


class StrictOwners(NoOwners):
    """The registry cannot store the name ``globals``."""

    def check_name(self, data_source: str) -> None:
        if data_source == "globals":
            raise ConflictError("the name is invalid")


def test_data_source_with_an_invalid_name_is_not_synced(master: Master) -> None:
    master.run_fields["owners"] = StrictOwners()
    assert list_errors(master.sync()) == [ConflictError]
    assert "globals" not in master.storage.data_sources


def test_plan_masks_the_copy_of_a_secret_from_another_file(master: Master) -> None:
    master.rewrite("globals", connection="user CANARY-old")
    assert "CANARY" not in repr(master.build_run().plan())


class TestFingerprints:
    """A node with a fingerprint is skipped, so only one that is in sync may have one."""

    def test_node_with_a_problem_is_examined_again(self, master: Master) -> None:
        master.sync()
        master.get_path("globals").write_text("[")
        assert list_errors(master.sync()) == list_errors(master.sync()) == [UnreadableDocumentError]

    def test_changes_that_were_kept_on_the_node_are_uploaded_later(self, master: Master) -> None:
        master.sync()
        master.edit("globals", "- 2", "- 3")
        assert master.sync(node_changes=ChangeHandling.KEEP).uploads == 0
        assert master.sync().uploads == 1

    def test_file_that_is_put_back_gets_its_override_again(self, master: Master) -> None:
        master.sync_override("globals", {"use_syslog": False})
        master.get_path("globals").write_text(GLOBALS)
        master.sync()
        master.get_path("globals").write_text(GLOBALS)
        assert master.sync().writes == 1

    def test_new_rule_reaches_a_node_that_was_in_sync(self, master: Master) -> None:
        master.sync()
        master.sync()
        master.set_rules(build_rule("use_syslog", False))
        assert master.sync().writes == 1

    @pytest.mark.parametrize("mimics_tuning_box", [False, True], ids=["etags", "no-etags"])
    def test_override_for_all_nodes_reaches_a_node_that_was_in_sync(
        self, master: Master, mimics_tuning_box: bool
    ) -> None:
        master.cli.mimics_tuning_box = mimics_tuning_box
        master.sync()
        master.sync()
        master.client.put_overrides(ENV, (), master.storage.definitions["globals"], {"use_syslog": False})
        assert master.sync().writes == 1

    def test_ledger_that_is_lost_again_is_stored_again(self, master: Master) -> None:
        master.sync_override("globals", {"use_syslog": False})
        for _ in range(2):
            master.set_overrides("bookkeeping", {})
            master.sync()
            assert master.read_ledger().synced

    def test_override_that_a_stale_response_has_hidden_is_written_later(self, master: Master) -> None:
        master.sync_override("globals", {"use_syslog": False})
        master.set_overrides("globals", {"use_syslog": False, "added": "new"})
        path = master.format_url_path("globals", "overrides")
        stale_response = HttpResponse(200, {"content-type": "application/json"}, b'{"use_syslog": false}')

        def intercept(request):
            if "/documents?" in request.path:
                return HttpResponse(404)
            return stale_response if request.path.endswith(path) else None

        master.cli.interceptor = intercept
        assert master.sync().writes == 0
        master.cli.interceptor = None
        master.sync()
        assert master.read("globals")["added"] == "new"

    def test_hiera_yaml_is_part_of_the_fingerprint(self) -> None:
        snapshots = [NodeSnapshot("1", {}, {}, hiera_yaml=text) for text in (b"old", b"new")]
        old_digest, new_digest = (compute_files_digest(snapshot, (), (), "", "") for snapshot in snapshots)
        assert old_digest != new_digest

    def test_new_unreadable_file_is_reported(self, master: Master) -> None:
        master.sync()
        master.sync()
        master.get_path("override/common").parent.mkdir()
        master.get_path("override/common").symlink_to("nowhere.yaml")
        assert list_errors(master.sync()) == [NodeFileError]
