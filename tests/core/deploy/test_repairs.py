"""A repair is possible while Fuel has saved changes, Fuel skips none of them, and a way back is accepted."""

import re
from collections.abc import Callable
from typing import Any
from unittest import mock

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.cli.deploy import deploy as deploy_command
from configdb_sync.core.deploy.execute.fuel_transactions import FuelTransactions
from configdb_sync.core.deploy.execute.saved_changes import UndeployedChangesError
from configdb_sync.core.deploy.report import RolloutReport
from configdb_sync.core.deploy.verify.health import HealthMonitor
from configdb_sync.core.overrides.tracking.transitions import reset_key
from configdb_sync.errors import NailgunError
from tests.core.deploy.conftest import NOVA, FuelCloud, on_all_releases
from tests.core.deploy.memory_cloud import BAD, OPTION, SERVICE, MemoryCloud

Event = Callable[[MemoryCloud], object]


def add_node_in_fuel(cloud: MemoryCloud, role: str = "compute") -> None:
    """Add a node without deploying it. The others must then learn of it through their task ``update_hosts``."""
    fields = {"id": 4, "status": "discover", "roles": [], "pending_roles": [role], "pending_addition": True}
    cloud.nailgun.nodes.append(cloud.nailgun.get_node("3") | fields)
    cloud.engine.due |= {(node_id, "update_hosts") for node_id in "123"}


def save_setting(cloud: MemoryCloud) -> None:
    cloud.engine.save_setting("update_hosts")


def list_updated_by_deploy_changes(cloud: MemoryCloud) -> str:
    cloud.engine.executed.clear()
    cloud.nailgun.nodes[:] = cloud.nailgun.nodes[:3]  # The new node has no services here.
    cloud.engine.deploy_changes()
    return "".join(node_id for node_id, task in cloud.engine.executed if task == "update_hosts")


def follow_way_back(cloud: MemoryCloud, report: RolloutReport) -> RolloutReport:
    """Run the printed ``deploy``, as the real command parses it."""
    (arguments,) = re.findall(r"`configdb-sync deploy(.*?)`", str(report.way_back))
    values, _, _ = deploy_command.make_parser(deploy_command.context_class(deploy_command)).parse_args(
        arguments.split()
    )
    options: dict[str, Any] = {
        name: value if value is True else ",".join(value).split(",") for name, value in values.items()
    }
    cloud.selected_ids = options.pop("node", None)
    return cloud.deploy(**options)


@pytest.fixture
def broken(controllers: MemoryCloud) -> MemoryCloud:
    """Controllers of which the first is down after a rollout, whose override has been removed again."""
    controllers.override("workers", BAD, "123")
    controllers.deploy()
    controllers.override("workers", None, "123")
    return controllers


class TestSavedChanges:
    @pytest.mark.parametrize("save", [add_node_in_fuel, save_setting])
    def test_repair_needs_no_option_and_fuel_skips_nothing(self, broken: MemoryCloud, save: Event) -> None:
        save(broken)
        confirm = mock.Mock(return_value=True)
        report = broken.deploy(confirm=confirm)
        assert (report.errors, report.deployed_ids, broken.list_values()) == ((), ("1",), [None] * 3)
        assert ("saved in Fuel" in confirm.call_args[0][0].warnings[0], broken.list_undeployed()) == (True, "")
        assert list_updated_by_deploy_changes(broken) == "123"

    def test_failed_repair_hides_nothing_either(self, broken: MemoryCloud) -> None:
        broken.engine.save_setting("nova")
        broken.engine.failing.add(("1", "update_hosts"))
        assert broken.deploy().exit_code is ExitCode.PARTIAL
        assert broken.engine.due == {(node_id, "nova") for node_id in "123"}

    def test_transaction_is_kept_if_nothing_was_saved(self, broken: MemoryCloud) -> None:
        (transaction,) = broken.deploy().transactions
        assert transaction.id in broken.engine.transactions

    def test_transaction_is_gone_before_the_long_wait_for_the_services(self, broken: MemoryCloud) -> None:
        save_setting(broken)
        broken.deploy_until(HealthMonitor, "find_stopped")
        assert len(broken.engine.due) == 3
        assert broken.deploy(allow_saved_changes=True).exit_code is ExitCode.OK
        assert list_updated_by_deploy_changes(broken) == "123"

    def test_transaction_of_a_killed_repair_is_deleted_by_the_next_rollout(self, broken: MemoryCloud) -> None:
        save_setting(broken)
        broken.deploy_until(FuelTransactions, "follow")
        assert (broken.deploy().exit_code, list_updated_by_deploy_changes(broken)) == (ExitCode.OK, "123")

    def test_deployment_that_came_too_early_is_reported(self, broken: MemoryCloud) -> None:
        save_setting(broken)
        broken.deploy_until(FuelTransactions, "follow")
        broken.engine.advance()
        broken.engine.deploy_changes()
        (error,) = broken.deploy().errors
        assert "fuel2 env redeploy" in str(error.hint)

    def test_transaction_that_may_be_someone_elses_is_not_deleted(self, broken: MemoryCloud) -> None:
        save_setting(broken)
        broken.engine.lost_responses = 1
        broken.deploy()
        count = len(broken.engine.transactions)
        (error,) = broken.deploy().errors
        assert ("ID was lost" in error.message, len(broken.engine.transactions)) == (True, count)

    def test_failure_to_delete_is_reported_and_leaves_no_batch_open(self, broken: MemoryCloud) -> None:
        save_setting(broken)
        with mock.patch.object(broken.client, "delete_transaction", side_effect=NailgunError("HTTP 500")):
            report = broken.deploy()
        assert ("Fuel may skip" in report.errors[0].message, report.still_open) == (True, ())

    def test_key_that_a_task_has_wiped_is_not_deployed_although_the_transaction_is_gone(
        self, broken: MemoryCloud
    ) -> None:
        def wipe_and_sync(_: str) -> None:
            (entry,) = broken.tracker.list_keys()["1"]
            broken.tracker._update(["1"], lambda *_: (reset_key(entry, broken.transactions.find_last_id() + 1),))

        save_setting(broken)
        broken.engine.actions["update_hosts"] = wipe_and_sync
        broken.bus.on_call = broken.refresh  # As `status` does in another process.
        assert (broken.deploy().exit_code, broken.list_undeployed()) == (ExitCode.PARTIAL, "1")

    def test_other_nodes_are_refused_after_the_repair(self, broken: MemoryCloud) -> None:
        broken.override("workers", 9, "123")
        save_setting(broken)
        report = broken.deploy()
        assert (report.deployed_ids, list(map(type, report.errors))) == (("1",), [UndeployedChangesError])

    @pytest.mark.parametrize(
        "save",
        [
            pytest.param(lambda cloud: add_node_in_fuel(cloud, "controller"), id="new controller"),
            pytest.param(lambda cloud: cloud.nailgun.get_node("3").update(pending_deletion=True), id="one fewer"),
            pytest.param(
                lambda cloud: cloud.nailgun.cluster.update(changes=[{"name": "networks", "node_id": None}]),
                id="networks",
            ),
        ],
    )
    def test_change_that_may_cut_the_node_off_needs_consent(self, broken: MemoryCloud, save: Event) -> None:
        save(broken)
        with pytest.raises(UndeployedChangesError, match="allow_saved_changes"):
            broken.deploy()
        assert broken.deploy(allow_saved_changes=True).deployed_ids == ("1",)

    def test_dry_run_warns_instead_of_announcing_a_refusal(self, broken: MemoryCloud) -> None:
        save_setting(broken)
        (warning,) = broken.transactions.list_warnings(broken.plan())
        assert warning.startswith("redeployed nodes also receive")


@pytest.mark.slow
@on_all_releases(default="9.2")
def test_printed_commands_repair_a_node_although_a_node_was_added_in_fuel(fuel: FuelCloud) -> None:
    fuel.get_node(2).bad_values[BAD] = NOVA
    fuel.env.overrides.set("workers", BAD, node=2, change_type=True)
    (way_back,) = (line for line in fuel.cloud.cli("deploy", "--yes").out.splitlines() if "history undo" in line)
    undo, deploy = (re.findall(rf"`configdb-sync ({name} .*?)`", way_back)[0] for name in ("history undo", "deploy"))
    fields = {"id": 4, "status": "discover", "roles": [], "pending_roles": ["compute"], "pending_addition": True}
    fuel.nailgun.nodes.append(fuel.nailgun.get_node("3") | fields)
    fuel.engine.due = set(due := {(node_id, "update_hosts") for node_id in "123"})
    assert fuel.cloud.cli(*undo.split()).code == ExitCode.OK
    result = fuel.cloud.cli(*deploy.split(), "--yes")
    assert (result.code, "addition of node 4" in " ".join(result.out.split())) == (ExitCode.OK, True), result.out
    assert (fuel.read_nova(2)["DEFAULT/workers"], fuel.list_remaining(), fuel.engine.due) == (2, [], due)


def fail_second_controller(cloud: MemoryCloud) -> None:
    cloud.nodes["1"].bad_values.clear()


def harm_peer_in_another_way(cloud: MemoryCloud) -> None:
    def stop_once(_: str) -> None:
        cloud.nodes["2"].stop("nova-scheduler")
        cloud.engine.actions["update_hosts"] = lambda node_id: cloud.nodes[node_id].start("nova-scheduler")

    for node in cloud.nodes.values():
        node.start("nova-scheduler")
    cloud.engine.actions["update_hosts"] = stop_once


def lose_peer_in_fuel(cloud: MemoryCloud) -> None:
    cloud.engine.actions["update_hosts"] = lambda _: cloud.nailgun.get_node("3").update(online=False)


def add_controller_meanwhile(cloud: MemoryCloud) -> None:
    def add_once(_: str) -> None:
        del cloud.engine.actions["update_hosts"]
        add_node_in_fuel(cloud, "controller")

    cloud.engine.actions["update_hosts"] = add_once


class TestWayBack:
    @pytest.mark.parametrize("previous_value", [None, 3], ids=["removed", "restored"])
    @pytest.mark.parametrize(
        ("before", "after"),
        [
            (None, add_node_in_fuel),
            (fail_second_controller, save_setting),
            (harm_peer_in_another_way, None),
            (lose_peer_in_fuel, None),
            (add_controller_meanwhile, None),
        ],
    )
    def test_is_accepted(
        self, controllers: MemoryCloud, before: Event | None, after: Event | None, previous_value: int | None
    ) -> None:
        controllers.override("workers", previous_value, "123")
        controllers.deploy()
        if before:
            before(controllers)
        controllers.override("workers", BAD, "123")
        report = controllers.deploy()
        if after:
            after(controllers)
        controllers.override("workers", previous_value, "123")
        assert follow_way_back(controllers, report).errors == ()
        assert all(SERVICE in node.processes for node in controllers.nodes.values())

    def test_keeps_the_consent_to_restart_an_agent(self, computes: MemoryCloud) -> None:
        key = "neutron.conf:DEFAULT/workers"
        for node in computes.nodes.values():
            node.start("neutron-l3-agent")
        computes.override(key, 1, "12")
        computes.deploy(allow_agent_restart=True)
        computes.override(key, 2, "12")
        report = computes.deploy(allow_agent_restart=True, check='[ "$ROLLOUT_NODES" = 1 ]')
        computes.override(key, 1, "12")
        assert follow_way_back(computes, report).errors == ()

    def test_needs_no_check_for_a_batch_that_has_stayed_open(self, computes: MemoryCloud) -> None:
        computes.override(OPTION, 60, "1")
        with mock.patch.object(HealthMonitor, "find_stopped", side_effect=NailgunError("Nailgun is down")):
            report = computes.deploy(check="true")
        computes.override(OPTION, None, "1")
        follow_way_back(computes, report)
        assert (computes.journal.open_batch, computes.list_values()) == (None, [None] * 3)
