"""A direct batch keeps the old lines until it has passed, and puts them back if it fails or is interrupted."""

from pathlib import Path
from unittest import mock

import pytest

from configdb_sync.api import ExitCode, RolloutListener
from configdb_sync.core.deploy.execute.service_restarts import ServiceSupervisor
from configdb_sync.core.deploy.journal import JournalEntry
from configdb_sync.core.deploy.report import DegradedClusterError, RolloutFailedError, ServiceStoppedError
from configdb_sync.core.deploy.verify.health import HealthMonitor
from configdb_sync.core.deploy.verify.probe import PROBE_ITEM
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.errors import BusyError, UnsafeError
from tests.core.deploy.memory_cloud import BAD, OPTION, SERVICE, TITLE, MemoryCloud

OTHER_TITLE = "DEFAULT/other"


def decline(_plan: object) -> bool:
    """Confirm no plan, so that a rollout only finishes the open batch."""
    return False


def test_good_option_is_read_without_tasks_and_leaves_no_old_lines(controllers: MemoryCloud) -> None:
    controllers.override(OPTION, 9, "1")
    report = controllers.deploy()
    assert (report.exit_code, controllers.list_values(), controllers.engine.starts) == (
        ExitCode.OK,
        [9, None, None],
        [],
    )
    assert (controllers.nodes["1"].saved_options, controllers.journal.open_batch) == (None, None)


@pytest.mark.parametrize("script", ["keep", "read", "write", "restart"])
def test_option_is_not_deployed_if_a_step_fails_on_the_node(computes: MemoryCloud, script: str) -> None:
    computes.nodes["1"].broken_scripts.add(script)
    computes.override(OPTION, 9, "1")
    assert "Input/output error" in computes.deploy().errors[0].message
    assert (TITLE in computes.nodes["1"].options, computes.list_undeployed()) == (False, "1")


class TestRollback:
    def test_restores_the_service_and_stops_the_rollout(self, computes: MemoryCloud) -> None:
        computes.override(OPTION, BAD, "12")
        report = computes.deploy()
        assert (report.rolled_back_ids, report.undeployed, report.unstarted_ids) == (("1",), {}, ["2"])
        assert (computes.list_values(), computes.list_undeployed()) == ([None] * 3, "")
        assert (computes.journal.open_batch, computes.journal.stopped_services) == (None, {})
        assert computes.nodes["1"].saved_options is None
        computes.override(OPTION, None, "12")
        assert computes.list_undeployed() == ""

    def test_takes_only_the_failed_compute_of_a_batch(self, computes: MemoryCloud) -> None:
        computes.nodes["3"].bad_values["big"] = SERVICE
        computes.override(OPTION, "big", "123")
        report = computes.deploy()
        assert (report.deployed_ids, computes.list_values()) == (("1", "2"), ["big", "big", None])

    def test_takes_all_controllers_that_must_agree(self, controllers: MemoryCloud) -> None:
        controllers.nodes["3"].bad_values["big"] = SERVICE
        controllers.override(OPTION, "big", "123")
        report = controllers.deploy(together=["controller"])
        assert (report.rolled_back_ids, controllers.list_values()) == (("1", "2", "3"), [None] * 3)

    def test_is_no_recovery_while_the_service_is_down(self, computes: MemoryCloud) -> None:
        computes.nodes["1"].write_options({OTHER_TITLE: BAD})
        computes.override(OPTION, 9, "1")
        assert computes.deploy().rolled_back_ids == ()
        assert computes.journal.stopped_services == {"1": frozenset({SERVICE})}

    def test_is_no_recovery_while_the_probe_fails(self, computes: MemoryCloud) -> None:
        computes.override(OPTION, 9, "1")
        assert computes.deploy(check="false").rolled_back_ids == ()
        assert (computes.list_values()[0], computes.journal.stopped_services) == (None, {"1": frozenset({PROBE_ITEM})})

    def test_is_no_recovery_while_a_daemon_has_not_read_the_old_lines(
        self, computes: MemoryCloud, tmp_path: Path
    ) -> None:
        computes.nodes["1"].unmanaged.add(SERVICE)
        computes.override(OPTION, 9, "1")
        fail_once = f"test -e {tmp_path}/ran || ! : >{tmp_path}/ran"
        assert computes.deploy(check=fail_once).rolled_back_ids == ()

    def test_checks_the_peers_too(self, controllers: MemoryCloud) -> None:
        controllers.override(OPTION, BAD, "1")
        with mock.patch.object(
            RolloutListener, "on_rollback", side_effect=lambda _: controllers.nodes["2"].stop(SERVICE)
        ):
            controllers.deploy()
        assert controllers.journal.stopped_services == {"2": frozenset({SERVICE})}

    def test_to_an_earlier_override_leaves_its_removal_to_deploy(self, computes: MemoryCloud) -> None:
        for value in (9, BAD):
            computes.override(OPTION, value, "1")
            computes.deploy()
        computes.override(OPTION, None, "1")
        assert (computes.list_values()[0], computes.list_undeployed()) == (9, "1")

    def test_that_fails_keeps_the_old_lines_and_is_finished_before_the_next_write(self, computes: MemoryCloud) -> None:
        node = computes.nodes["1"]
        node.broken_scripts = {"restore", "restart"}
        computes.override(OPTION, BAD, "1")
        assert "restore the previous options" in computes.deploy().errors[-1].message
        assert "earlier rollback" in computes.deploy().errors[0].message
        node.broken_scripts.clear()
        assert (computes.deploy().rolled_back_ids, computes.list_values()[0]) == (("1",), None)


class TestInterruption:
    @pytest.mark.parametrize(
        "step",
        [
            (ServiceSupervisor, "save_options"),
            (ServiceSupervisor, "reload_options"),
            (HealthMonitor, "find_stopped"),
            (RolloutListener, "on_rollback"),
        ],
        ids=lambda step: step[1],
    )
    def test_bad_value_is_still_rolled_back(self, computes: MemoryCloud, step: tuple[type, str]) -> None:
        computes.override(OPTION, BAD, "1")
        computes.deploy_until(*step)
        report = computes.deploy()
        assert (report.exit_code, report.rolled_back_ids) == (ExitCode.PARTIAL, ("1",))
        assert computes.list_values() == [None] * 3

    def test_batch_stays_open_until_its_result_is_recorded(self, computes: MemoryCloud) -> None:
        computes.override(OPTION, 9, "1")
        computes.deploy_until(DeploymentTracker, "record_options")
        assert computes.deploy(confirm=decline).deployed_ids == ("1",)

    def test_recorded_success_is_taken_back_if_the_second_check_fails(self, computes: MemoryCloud) -> None:
        computes.override(OPTION, 9, "1")
        computes.deploy_until(JournalEntry, "close_batch")
        computes.nodes["1"].crashing.add(SERVICE)
        computes.deploy()
        assert (computes.list_values()[0], computes.list_undeployed()) == (None, "1")

    def test_retry_after_a_rollback_leaves_a_removal_to_deploy(self, computes: MemoryCloud) -> None:
        computes.override(OPTION, BAD, "1")
        computes.deploy()
        computes.deploy_until(HealthMonitor, "find_stopped", retry=True)
        computes.override(OPTION, None, "1")
        assert computes.list_undeployed() == "1"

    def test_node_that_has_gone_offline_still_owes_its_rollback(self, computes: MemoryCloud) -> None:
        computes.override(OPTION, 9, "1")
        computes.deploy_until(ServiceSupervisor, "reload_options")
        computes.set_offline("1")
        computes.deploy()
        assert list(computes.journal.unrestored) == ["1"]

    def test_node_that_fuel_has_taken_over_is_left_out(self, computes: MemoryCloud) -> None:
        computes.override(OPTION, 9, "1")
        computes.deploy_until(ServiceSupervisor, "reload_options")
        computes.nailgun.get_node("1")["status"] = "provisioned"
        assert list(computes.plan().left_out) == ["1"]

    def test_peer_that_the_batch_has_harmed_fails_it(self, controllers: MemoryCloud) -> None:
        controllers.override(OPTION, 9, "1")
        controllers.deploy_until(HealthMonitor, "find_stopped")
        controllers.nodes["2"].stop(SERVICE)
        assert controllers.deploy(allow_degraded=True).rolled_back_ids == ("1",)

    def test_batch_waits_until_it_is_safe_to_go_on(self, controllers: MemoryCloud) -> None:
        controllers.override("neutron.conf:DEFAULT/debug", True, "1")
        controllers.deploy_until(ServiceSupervisor, "ensure_options", check="true")
        with pytest.raises(UnsafeError, match="`check` command from an earlier"):
            controllers.deploy()
        controllers.nodes["2"].stop(SERVICE)
        with pytest.raises(DegradedClusterError):
            controllers.deploy(check="true")
        controllers.nodes["1"].start("neutron-l3-agent")
        with pytest.raises(UnsafeError, match="neutron-l3-agent"):
            controllers.deploy(check="true", allow_degraded=True)
        controllers.engine.add_transaction("verify_networks", "running")
        with pytest.raises(BusyError):
            controllers.deploy(check="true", allow_degraded=True, allow_agent_restart=True)
        assert "DEFAULT/debug" not in controllers.nodes["1"].options

    def test_rollback_does_not_wait_for_an_offline_peer(self, controllers: MemoryCloud) -> None:
        controllers.override(OPTION, BAD, "1")
        controllers.deploy_until(RolloutListener, "on_rollback")
        controllers.set_offline("3")
        report = controllers.deploy()
        assert (report.rolled_back_ids, controllers.journal.stopped_services) == (("1",), {})
        assert list(map(type, report.errors)) == [RolloutFailedError]

    def test_withdrawn_value_is_taken_back_and_never_activated(self, controllers: MemoryCloud) -> None:
        controllers.engine.deploy_changes(force=True)
        controllers.override(OPTION, 9, "1")
        controllers.deploy_until(ServiceSupervisor, "reload_options")
        controllers.override(OPTION, None, "1")
        # Neither the earlier deployment nor a noop run can have written a newer line.
        controllers.client.run_tasks(controllers.nailgun.env, ["1"], None, noop=True)
        controllers.engine.advance()
        controllers.set_offline("3")
        assert controllers.deploy(confirm=decline).rolled_back_ids == ("1",)
        assert (TITLE in controllers.nodes["1"].options, controllers.list_values()[0]) == (False, None)


class TestAbandonedBatch:
    """Fuel has deployed the node of an open batch, after one of the batch's two options was changed."""

    @pytest.fixture
    def cloud(self, computes: MemoryCloud) -> MemoryCloud:
        computes.override(OPTION, 9, "1")
        computes.override(f"nova.conf:{OTHER_TITLE}", BAD, "1")
        computes.deploy_until(HealthMonitor, "find_stopped")
        computes.override(OPTION, 7, "1")
        computes.sync("1")
        computes.engine.deploy_changes(force=True)
        return computes

    def test_keeps_fuels_newer_line_and_restores_the_other(self, cloud: MemoryCloud) -> None:
        cloud.deploy(confirm=decline)
        assert (cloud.list_values()[0], cloud.list_values(OTHER_TITLE)[0]) == (7, None)
        assert (cloud.journal.open_batch, cloud.nodes["1"].saved_options) == (None, None)

    def test_reports_and_records_what_it_cannot_repair(self, cloud: MemoryCloud) -> None:
        cloud.nodes["1"].broken_scripts.add("restore")
        assert isinstance(cloud.deploy().errors[0], ServiceStoppedError)
        assert (cloud.journal.stopped_services, list(cloud.journal.unrestored)) == ({"1": frozenset({SERVICE})}, ["1"])
        assert cloud.nodes["1"].saved_options
