"""What the outputs say about a hold is true, and the hold ends when Fuel makes it obsolete."""

import re
import shlex
from unittest import mock

import pytest

from configdb_sync.api import ExitCode
from configdb_sync.core.deploy.report import ServiceStoppedError
from configdb_sync.core.deploy.verify.health import HealthMonitor
from tests.core.deploy.conftest import NEW_OPTION, NOVA, FuelCloud, format_option_key
from tests.core.deploy.memory_cloud import BAD, OPTION, SERVICE, MemoryCloud
from tests.core.deploy.test_unverified_changes import deploy_unverified, run_job
from tests.support.node_services import ServiceNode
from tests.support.statuses import assert_all_views_agree


def read_status(fuel: FuelCloud) -> str:
    return str(fuel.cloud.cli("status", "-f", "json").json["environments"][0]["status"])


def reinstall(fuel: FuelCloud, node_id: int, role: str) -> None:
    """Erase a node and provision it again."""
    fuel.cloud.remove_node(node_id)
    fuel.bus.nodes[str(node_id)] = ServiceNode()
    fuel.nailgun.get_node(str(node_id)).update(status="provisioned", roles=[role.removeprefix("primary-")])
    fuel.provision(node_id, role)


@pytest.mark.slow
class TestRawOverrideOfANewKey:
    @pytest.fixture
    def output(self, fuel: FuelCloud) -> str:
        """The output of a rollout whose first batch fails."""
        fuel.cloud.put_overrides(None, "globals", {"new_key": 1})
        fuel.engine.failing.add(("1", "logging"))
        result = fuel.cloud.cli("deploy", "--yes")
        fuel.engine.failing.clear()
        return result.out

    def test_is_held_like_a_rule(self, fuel: FuelCloud, output: str) -> None:
        fuel.cloud.cli("deploy", "--yes")
        fuel.engine.deploy_changes()
        assert ["new_key" in fuel.cloud.read(node_id, "globals") for node_id in (2, 3)] == [False, False]
        *reverts, deploy = re.findall("`configdb-sync ([^`]*)`", output.partition("Next: ")[2])
        for command in (*reverts, f"{deploy} --yes"):
            assert fuel.cloud.cli(*shlex.split(command)).code == ExitCode.OK
        assert read_status(fuel) == "ACTIVE"

    def test_next_step_also_reverts_the_rules_of_the_same_rollout(self, fuel: FuelCloud) -> None:
        fuel.cloud.put_overrides(None, "globals", {"new_key": 1})
        fuel.env.overrides.set("workers", 666, role="compute")
        fuel.get_node(2).bad_values[666] = NOVA
        next_step = fuel.cloud.cli("deploy", "--yes").out.partition("Next: ")[2]
        *reverts, deploy = re.findall("`configdb-sync ([^`]*)`", next_step)
        for command in (*reverts, f"{deploy} --yes"):
            assert fuel.cloud.cli(*shlex.split(command)).code == ExitCode.OK
        assert (NOVA in fuel.get_node(2).processes, read_status(fuel)) == (True, "ACTIVE")


@pytest.mark.slow
class TestReinstallation:
    @pytest.fixture
    def node_count(self) -> int:
        return 4

    @pytest.fixture(autouse=True)
    def _kill_rollout(self, fuel: FuelCloud) -> None:
        """Kill the rollout of a new rule and of two removals during the check of its first batch, on node 2."""
        overrides = fuel.env.overrides
        overrides.set_many({"use_cow_images": False, format_option_key(NEW_OPTION): 600}, role="compute")
        fuel.deploy(batch=2)
        for key in ("use_cow_images", format_option_key(NEW_OPTION)):
            overrides.unset(key, role="compute")
        overrides.set("workers", 9, role="compute")
        killed = mock.patch.object(HealthMonitor, "find_stopped", side_effect=KeyboardInterrupt)
        with killed, pytest.raises(KeyboardInterrupt):
            fuel.env.deploy()

    @pytest.mark.parametrize("has_watch_run", [False, pytest.param(True, marks=pytest.mark.long)])
    def test_reset_cloud_gets_the_current_rules(self, fuel: FuelCloud, has_watch_run: bool) -> None:
        for node_id, role in enumerate(["primary-controller", "controller", "compute", "compute"], start=1):
            reinstall(fuel, node_id, role)
        if has_watch_run:
            assert "rollout-" not in fuel.cloud.cli("watch").out
        fuel.engine.deploy_changes()
        for node_id in (3, 4):
            seen = fuel.seen[str(node_id), "top-role-compute"]
            assert (seen["workers"], seen["use_cow_images"], NEW_OPTION in fuel.read_nova(node_id)) == (9, True, False)
        assert read_status(fuel) == "ACTIVE"
        assert_all_views_agree(fuel.env.session, fuel.cloud.environment_id)
        report = fuel.deploy()
        assert (report.plan.batches, report.transactions, report.still_open) == ((), (), ())

    def test_single_node_is_treated_like_a_new_node(self, fuel: FuelCloud) -> None:
        reinstall(fuel, 2, "compute")
        fuel.engine.deploy_changes()
        assert [fuel.cloud.read(node_id)["workers"] for node_id in (2, 3, 4)] == [2, 2, 2]
        assert "interrupted" not in fuel.cloud.cli("status").err
        assert fuel.deploy(batch=2).deployed_ids == ("2", "3", "4")
        assert NOVA in fuel.get_node(2).processes

    def test_offline_node_keeps_its_unfinished_batch(self, fuel: FuelCloud) -> None:
        fuel.nailgun.get_node("2").update(online=False)
        assert fuel.cloud.cli("sync", "--stage", "pre").code == ExitCode.OK
        fuel.nailgun.get_node("2").update(online=True)
        assert "was interrupted" in fuel.cloud.cli("deploy", "--dry-run").out


class TestResetSeenByDeploy:
    def test_ends_outages_and_unfinished_attempts(self, computes: MemoryCloud) -> None:
        computes.override(OPTION, 5, "123")
        computes.deploy_until(HealthMonitor, "find_stopped")
        computes.nailgun.set_all_statuses("discover")
        start = computes.clock.elapsed
        computes.deploy()
        assert (computes.journal.node_ids, computes.view.read_rules().holds) == (set(), ())
        assert computes.clock.elapsed == start

    @pytest.mark.parametrize(("status", "is_announced"), [("ready", True), ("discover", False)])
    def test_dry_run_announces_only_a_batch_that_will_be_finished(
        self, computes: MemoryCloud, status: str, is_announced: bool
    ) -> None:
        computes.override(OPTION, 5, "123")
        computes.deploy_until(HealthMonitor, "find_stopped")
        computes.nailgun.set_all_statuses(status)
        warnings = computes.transactions.list_warnings(computes.plan())
        assert ("interrupted" in str(warnings)) is is_announced

    def test_keeps_a_failed_value_blocked(self, computes: MemoryCloud) -> None:
        for value in (4, BAD):
            computes.override("workers", value, "123")
            computes.deploy()
        computes.nailgun.set_all_statuses("discover")
        report = computes.deploy()
        assert (computes.journal.node_ids, len(report.plan.failures)) == (set(), 1)
        computes.sync("2", is_new=True)
        assert computes.read_hiera("2") == 4


def test_manual_repair_does_not_unblock_a_value_that_failed_in_fuels_deployment(controllers: MemoryCloud) -> None:
    controllers.override("workers", 4, "123")
    controllers.deploy()
    deploy_unverified(controllers, "workers", BAD)
    with pytest.raises(ServiceStoppedError):
        run_job(controllers)
    for node in controllers.nodes.values():
        node.write_options({"workers": 4})
        node.start(SERVICE)
    assert len(controllers.deploy(confirm=lambda _: False).plan.failures) == 1


def test_fuels_deployment_of_the_previous_value_does_not_end_a_failure(computes: MemoryCloud) -> None:
    computes.override("workers", 4, "123")
    computes.deploy()
    computes.override("workers", BAD, "123")
    computes.deploy()
    computes.deploy_in_fuel()
    assert len(computes.deploy().plan.failures) == 1
