"""An option goes live without Fuel's tasks, and a node on which it fails gets its old lines back."""

import json
from typing import Any
from unittest import mock

import pytest

from configdb_sync.api import BusyError, DegradedClusterError, ExitCode, SettingsError
from configdb_sync.core.deploy.execute.service_restarts import ServiceSupervisor
from configdb_sync.core.deploy.show.report_text import render_rollout_report
from configdb_sync.core.deploy.verify.health import HealthMonitor
from configdb_sync.errors import NodeError, UnsafeError
from tests.core.deploy.conftest import MANAGED_OPTION, NEW_OPTION, NOVA, FuelCloud, format_option_key
from tests.core.deploy.controllers import (
    BAD_VALUES,
    GOOD_OPTION,
    list_outages,
    list_serving,
    set_online,
    start_controllers,
)
from tests.core.deploy.faults import break_script, interrupt_after
from tests.core.deploy.memory_cloud import BAD, OPTION, SERVICE, TITLE, MemoryCloud
from tests.core.overrides.commands import delete_and_purge_tenant

pytestmark = pytest.mark.slow

NEW_KEY, MANAGED_KEY = map(format_option_key, (NEW_OPTION, MANAGED_OPTION))
OTHER_OPTION = "nova.conf:DEFAULT/other"
BAD_KEY, BAD_VALUE, _ = BAD_VALUES[0]


@pytest.fixture
def node_count() -> int:
    return 4


@pytest.fixture
def controller_count() -> int:
    return 3


@pytest.fixture
def fuel(fuel: FuelCloud) -> FuelCloud:
    start_controllers(fuel)
    return fuel


def run_one_task(cloud: MemoryCloud) -> None:
    """Run a task of Fuel by hand on node 1. It could have written an option, but does not."""
    cloud.client.run_tasks(cloud.nailgun.env, ["1"], ["update_hosts"], noop=False)
    cloud.engine.advance()


def list_writes(fuel: FuelCloud) -> list[str]:
    return [",".join(node_ids) for script, node_ids in fuel.bus.calls if script == "write"]


def test_options_go_live_one_controller_at_a_time_and_outlast_a_redeployment(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(GOOD_OPTION, 7200, role="controller")
    fuel.env.overrides.set_many({NEW_KEY: 600, MANAGED_KEY: 9}, role="compute")
    result = fuel.cloud.cli("deploy", "--yes")
    assert (result.code, fuel.list_batches(), list_writes(fuel)) == (ExitCode.OK, [], ["1", "2", "3", "4"])
    assert "1. write the options on node 1 (control plane)" in result.out
    assert fuel.get_node(3).processes["keystone-main"].options == {"token/expiration": 7200}
    assert fuel.read_nova(4).items() >= {NEW_OPTION: 600, MANAGED_OPTION: 9}.items()
    changed_at = fuel.get_node(4).changed_at
    fuel.engine.deploy_changes(force=True)
    assert (fuel.get_node(4).changed_at, fuel.list_remaining()) == (changed_at, [])
    assert not any(node.saved_options for node in fuel.bus.nodes.values())


@pytest.mark.parametrize(("key", "value", "item"), BAD_VALUES)
@pytest.mark.sample("keystone.conf:token/provider*", "heat.conf:DEFAULT/transport_url*")
def test_bad_value_is_rolled_back_without_help(fuel: FuelCloud, key: str, value: str, item: str) -> None:
    fuel.env.overrides.set(key, value, role="controller")
    result = fuel.cloud.cli("deploy", "--yes")
    assert (result.code, list_serving(fuel), list_writes(fuel)) == (ExitCode.PARTIAL, [1, 2, 3], ["1"])
    for text in (item, "as before: node 1", "correct the override", "history undo", "Not started: nodes 2, 3"):
        assert text in result.out
    assert (fuel.get_node(1).options, list_outages(fuel, "--last"), fuel.list_remaining()) == ({}, [], [])


def test_rollback_restores_the_previous_override_and_a_correction_needs_no_task(fuel: FuelCloud) -> None:
    fuel.get_node(4).bad_values = {"many": NOVA}
    fuel.env.overrides.set(MANAGED_KEY, "few", node=4)
    fuel.deploy()
    fuel.env.overrides.set(MANAGED_KEY, "many", node=4)
    report = json.loads(fuel.cloud.cli("deploy", "--yes", "--format", "json").out)
    assert (report["rolled_back"], report["undeployed"], fuel.read_nova(4)[MANAGED_OPTION]) == (["4"], {}, "few")
    fuel.cloud.cli("history", "undo", "last")
    assert (fuel.deploy().deployed_ids, fuel.list_batches()) == (("4",), [])


@pytest.mark.parametrize("node_count", [6])
def test_only_the_failed_compute_of_a_batch_is_rolled_back(fuel: FuelCloud) -> None:
    fuel.get_node(6).bad_values = {"big": NOVA}
    fuel.env.overrides.set(NEW_KEY, "big", role="compute")
    report = fuel.env.deploy(batch=2)
    assert (report.deployed_ids, report.rolled_back_ids, fuel.list_remaining()) == (("4", "5"), ("6",), [])
    assert list(fuel.env.plan_rollout(retry=True).keys) == ["6"]


@pytest.mark.parametrize("redeploy", [False, True])
def test_several_values_need_a_provider_that_writes_them_all(computes: MemoryCloud, redeploy: bool) -> None:
    computes.override(OPTION, ["a", "b"], "1")
    with pytest.raises(SettingsError, match="only one line per option"):
        computes.deploy(redeploy=redeploy)
    computes.nodes["1"].writes_lists = True
    assert computes.deploy(redeploy=redeploy).exit_code == ExitCode.OK
    assert (computes.list_values()[0], len(computes.engine.starts)) == (["a", "b"], redeploy)


@pytest.mark.sample("settings0-None", "settings2-configuration.rabbitmq", "settings4-valeu")
@pytest.mark.parametrize(
    ("settings", "reason"),
    [
        ({"configuration": {"nova_config": {NEW_OPTION: {"value": 1, "notify": "Service[nova-compute]"}}}}, None),
        ({"configuration": {"mysql": {"mysqld": {"max_connections": 1}}}}, None),
        ({"configuration": {"rabbitmq": {"port": 5673}}}, "configuration.rabbitmq"),
        ({"configuration": {"cinder": {"a/b": {"value": 1}}}}, "configuration.cinder"),
        ({"configuration": {"nova_config": {"a/b": {"valeu": 1}}}}, "valeu"),
        ({"configuration_options": {"types_filter": ["package"]}}, "configuration_options"),
    ],
)
def test_plan_says_why_fuel_might_change_the_lines(
    fuel: FuelCloud, settings: dict[str, Any], reason: str | None
) -> None:
    fuel.cloud.rewrite(4, **settings)
    fuel.cloud.sync()
    fuel.env.overrides.set(NEW_KEY, 600, node=4)
    plan = fuel.env.plan_rollout()
    assert plan.runs_tasks == bool(reason)
    assert reason is None or reason in plan.task_reasons["4"]


@pytest.mark.parametrize("own_entry", [{"value": "ext4"}, {"ensure": "absent"}])
def test_options_that_fuels_task_skips_are_written_and_reverted(
    computes: MemoryCloud, own_entry: dict[str, str]
) -> None:
    """One entry with ``notify`` makes the task ``create_resources`` write nothing."""
    entries = {TITLE: own_entry, "a/b": {"value": 1, "notify": "Service[nova-api]"}}
    computes.set_fuel_values("1", configuration={"nova_config": entries})
    del computes.engine.actions["create_resources"]
    computes.override(OPTION, "xfs", "1")
    assert (computes.deploy(redeploy=True).exit_code, computes.list_values()[0]) == (ExitCode.OK, "xfs")
    computes.override(OPTION, None, "1")
    assert (computes.deploy().exit_code, computes.list_values()[0]) == (ExitCode.OK, own_entry.get("value"))


def test_rollout_reverts_the_options_of_a_purged_tenant(fuel: FuelCloud) -> None:
    original_options = dict(fuel.read_nova(4))
    fuel.env.overrides.set(NEW_KEY, "xfs", node=4)
    fuel.env.config.override({"workers": 9}, node=4)
    fuel.deploy()
    assert fuel.read_nova(4) != original_options
    delete_and_purge_tenant(fuel.cloud, "admin")
    fuel.cloud.sync()
    fuel.deploy()
    assert fuel.read_nova(4) == original_options


def test_steps_for_uninstalling_give_the_services_their_own_values_again(fuel: FuelCloud) -> None:
    original_options = dict(fuel.read_nova(4))
    fuel.env.overrides.set(NEW_KEY, "xfs", node=4)
    fuel.env.config.override({"workers": 9}, node=4)
    fuel.deploy()
    assert fuel.read_nova(4).items() >= {NEW_OPTION: "xfs", MANAGED_OPTION: 9}.items()
    assert "`configdb-sync deploy" in fuel.cloud.cli("override", "clear", "--yes").out
    assert "has no overrides" not in fuel.cloud.cli("override", "list").out
    fuel.deploy()
    assert "has no overrides" in fuel.cloud.cli("override", "list").out
    assert fuel.read_nova(4) == original_options


def test_other_keys_removals_and_older_releases_run_tasks(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(MANAGED_KEY, 9, node=2)
    fuel.deploy(redeploy=True)
    fuel.env.overrides.unset(MANAGED_KEY, node=2)
    fuel.env.overrides.set(NEW_KEY, 600, all_nodes=True)
    fuel.env.overrides.set("workers", 5, node=1)
    fuel.env.overrides.set(f"{MANAGED_KEY}.ensure", "absent", node=4)
    assert list(fuel.env.plan_rollout().task_reasons) == ["1", "2", "4"]
    assert "another node in the batch" in fuel.env.plan_rollout(together="controller").task_reasons["3"]
    assert fuel.env.plan_rollout(node=3, noop=True).runs_tasks
    fuel.remove_task("create_resources")
    assert "Redeployed because before Fuel 9.2" in fuel.cloud.cli("deploy", "--dry-run").out


def test_unsafe_rollout_is_refused_before_any_write(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("neutron.conf:DEFAULT/dhcp_lease_duration", 90, role="controller")
    result = fuel.cloud.cli("deploy", "--yes")
    assert (result.code, "--allow-agent-restart" in result.err) == (ExitCode.UNSAFE, True)
    set_online(fuel, 3, is_online=False)
    with pytest.raises(DegradedClusterError):
        fuel.env.deploy(allow_agent_restart=True)
    fuel.engine.add_transaction("deployment", "running")
    with fuel.engine.hold(), pytest.raises(BusyError):
        fuel.env.deploy(allow_agent_restart=True, allow_degraded=True)
    assert list_writes(fuel) == []


@pytest.mark.sample("nothing", "a deployment")
@pytest.mark.parametrize("between", ["nothing", "another bad value", "a deployment"])
def test_removal_after_a_rollback_needs_tasks_only_if_fuel_may_have_written_the_value(
    fuel: FuelCloud, between: str
) -> None:
    node = fuel.get_node(4)
    node.write_options({NEW_OPTION: "by hand"})
    node.bad_values = {"bad": NOVA, "worse": NOVA}
    for value in ["bad", "worse"] if between == "another bad value" else ["bad"]:
        fuel.env.overrides.set(NEW_KEY, value, node=4)
        assert fuel.env.deploy().rolled_back_ids == ("4",)
    if between == "a deployment":
        # The failed value has left the Hiera files by now, so only a retry can bring it there again.
        with mock.patch("configdb_sync.core.deploy.runner.remove_from_files"):
            fuel.env.deploy(retry=True)
        fuel.run_by_hand("4", "create_resources")
    fuel.env.overrides.unset(NEW_KEY, node=4)
    if between != "nothing":
        fuel.cloud.sync()
    outcome = len(fuel.deploy().transactions), fuel.read_nova(4).get(NEW_OPTION)
    assert outcome == ((1, None) if between == "a deployment" else (0, "by hand"))
    assert (fuel.read_configuration(4), fuel.list_remaining()) == ({}, [])
    assert "not deployed" not in fuel.cloud.cli("override", "list").out


def test_service_that_is_already_down_is_started_only_by_the_tasks(computes: MemoryCloud) -> None:
    node = computes.nodes["1"]
    node.stop(SERVICE)
    computes.override(OPTION, 600, "1")
    assert "none was started (node 1)" in " ".join(render_rollout_report(computes.deploy()))
    assert (node.options[TITLE], SERVICE in node.processes, computes.list_undeployed()) == (600, False, "")
    computes.override(OPTION, 700, "1")
    assert (computes.deploy(redeploy=True).exit_code, computes.list_values()[0]) == (ExitCode.OK, 700)


def test_expired_option_goes_back_without_a_task(fuel: FuelCloud) -> None:
    before = [dict(node.options) for node in fuel.bus.nodes.values()]
    fuel.env.overrides.set_many({"nova.conf:DEFAULT/debug": True, NEW_KEY: 600}, all_nodes=True, duration="2h")
    fuel.deploy()
    fuel.cloud.clock.advance(7200)
    assert fuel.deploy().deployed_ids == ("1", "2", "3", "4")
    assert ([node.options for node in fuel.bus.nodes.values()], fuel.read_nova(4)) == (before, before[3])
    assert (fuel.list_batches(), fuel.list_remaining(), fuel.cloud.cli("status").code) == ([], [], ExitCode.OK)


def test_set_and_lookup_name_the_file_that_wins(fuel: FuelCloud) -> None:
    fuel.get_node(4).own_options[NOVA] = {MANAGED_OPTION: 5}
    for flags, code in (((), ExitCode.USAGE), (["--new-key"], ExitCode.OK)):
        result = fuel.cloud.cli("override", "set", f"{MANAGED_KEY}=9", "--node", 4, *flags)
        cause = f"does not reach {NOVA}, because {MANAGED_OPTION} in /etc/nova/nova-compute.conf"
        assert (result.code, cause in result.out + result.err) == (code, True)
    result = fuel.cloud.cli("lookup", MANAGED_KEY, "--node", 4)
    assert f"{MANAGED_KEY}: 9 -> (not overridden)" in fuel.cloud.cli("override", "unset", MANAGED_KEY, "--node", 4).out
    assert (result.out, f"5 from /etc/nova/nova-compute.conf takes precedence for {NOVA}" in result.err) == (
        "5\n",
        True,
    )


def test_service_that_the_tasks_have_started_must_survive_its_option(computes: MemoryCloud) -> None:
    computes.nodes["1"].stop(SERVICE)
    computes.override(OPTION, BAD, "1")
    assert (computes.deploy(redeploy=True).exit_code, computes.list_undeployed()) == (ExitCode.PARTIAL, "1")


@pytest.mark.parametrize("redeploy", [False, True])
def test_node_whose_service_is_down_does_not_clear_a_value_for_a_whole_batch(
    computes: MemoryCloud, redeploy: bool
) -> None:
    computes.nodes["1"].stop(SERVICE)
    processes = dict(computes.nodes["3"].processes)
    computes.override(OPTION, BAD, "123")
    report = computes.deploy(redeploy=redeploy)
    assert [batch.node_ids for batch in report.plan.batches] == [["2"], ["1", "3"]]
    assert (report.exit_code, computes.nodes["3"].processes) == (ExitCode.PARTIAL, processes)


def test_one_missed_reply_does_not_hide_a_service_that_the_tasks_have_started(computes: MemoryCloud) -> None:
    node, list_healthy = computes.nodes["1"], HealthMonitor.list_healthy
    node.stop(SERVICE)

    def miss_reply(*arguments: Any) -> object:
        with mock.patch.object(node, "is_reachable", new=False):
            return list_healthy(*arguments)

    computes.override(OPTION, BAD, "1")
    with mock.patch.object(HealthMonitor, "list_healthy", miss_reply):
        assert (computes.deploy(redeploy=True).exit_code, computes.list_undeployed()) == (ExitCode.PARTIAL, "1")
    assert SERVICE in node.processes


def test_canary_whose_daemon_has_not_read_the_value_stops_the_rollout(computes: MemoryCloud) -> None:
    computes.nodes["1"].unmanaged = {SERVICE}
    computes.override(OPTION, 600, "123")
    report = computes.deploy(redeploy=True)
    assert (report.exit_code, list(report.undeployed), len(report.transactions)) == (ExitCode.PARTIAL, ["1"], 1)
    assert "Not started: nodes 2, 3" in render_rollout_report(report)


class TestInterruption:
    def test_changing_one_override_keeps_the_old_lines_of_the_others(self, controllers: MemoryCloud) -> None:
        controllers.override(OPTION, BAD, "1")
        controllers.override(OTHER_OPTION, 7200, "1")
        controllers.deploy_until(ServiceSupervisor, "reload_options")
        run_one_task(controllers)
        controllers.override(OTHER_OPTION, 3600, "1")
        assert (controllers.deploy().rolled_back_ids, controllers.list_values()) == (("1",), [None] * 3)

    def test_changing_one_override_keeps_the_old_lines_of_an_unreachable_node(self, controllers: MemoryCloud) -> None:
        node = controllers.nodes["1"]
        node.write_options({TITLE: "by hand"})
        controllers.override(OPTION, BAD, "1")
        controllers.override(OTHER_OPTION, 7200, "1")
        controllers.deploy_until(ServiceSupervisor, "reload_options")
        run_one_task(controllers)
        controllers.override(OTHER_OPTION, 3600, "1")
        node.is_reachable = False
        assert controllers.deploy().exit_code is ExitCode.PARTIAL
        node.is_reachable = True
        controllers.deploy()
        assert (node.options[TITLE], controllers.list_values()) == ("by hand", ["by hand", None, None])

    def test_changing_one_override_starts_the_daemon_that_another_has_stopped(self, fuel: FuelCloud) -> None:
        fuel.env.overrides.set_many({BAD_KEY: BAD_VALUE, GOOD_OPTION: 7200}, node=1)
        interrupt_after(fuel, "reload_options")
        assert list_serving(fuel) == [2, 3]
        fuel.run_by_hand("1", "globals", force=True)
        fuel.env.overrides.set(GOOD_OPTION, 3600, node=1)
        report = fuel.env.deploy()
        assert (report.rolled_back_ids, list_serving(fuel)) == (("1",), [1, 2, 3])
        assert any("options of an interrupted batch" in note for note in report.notes)

    def test_lines_that_went_back_are_reported_if_the_rollout_is_then_refused(self, fuel: FuelCloud) -> None:
        fuel.env.overrides.set_many({MANAGED_KEY: 9, NEW_KEY: 600}, node=4)
        interrupt_after(fuel, "ensure_options")
        fuel.engine.deploy_changes(force=True)
        fuel.env.overrides.set(NEW_KEY, 700, node=4)
        result = fuel.cloud.cli("deploy")  # Without a terminal, it ends at the question.
        assert "rolled back the options of an interrupted batch" in result.out + result.err
        assert "--yes" in result.out + result.err

    def test_other_overrides_arrive_although_fuel_has_deployed_them_meanwhile(self, fuel: FuelCloud) -> None:
        fuel.env.overrides.set_many({MANAGED_KEY: 9, NEW_KEY: 600}, node=4)
        interrupt_after(fuel, "ensure_options")
        fuel.engine.deploy_changes(force=True)
        fuel.env.overrides.set(NEW_KEY, 700, node=4)
        assert (fuel.env.deploy().exit_code, fuel.list_remaining()) == (ExitCode.OK, [])
        assert {"9", "700"} <= set(map(str, fuel.read_nova(4).values()))

    def test_old_lines_outlast_fuels_tasks_while_the_override_stands(self, controllers: MemoryCloud) -> None:
        controllers.override(OPTION, BAD, "1")
        controllers.deploy_until(ServiceSupervisor, "reload_options")
        run_one_task(controllers)
        assert (controllers.deploy().rolled_back_ids, controllers.list_values()) == (("1",), [None] * 3)

    def test_recorded_success_does_not_outlast_a_rollback(self, fuel: FuelCloud) -> None:
        fuel.env.overrides.set(NEW_KEY, 600, node=4)
        interrupt = mock.patch(
            "configdb_sync.core.deploy.execute.direct_batches.close_batch", side_effect=KeyboardInterrupt
        )
        with interrupt, pytest.raises(KeyboardInterrupt):
            fuel.env.deploy()
        fuel.env.deploy(check="false")
        assert [status.progress.split()[0] for status in fuel.env.overrides.list()] == ["held"]

    @pytest.mark.parametrize("missing", ["peer", "check", "consent"])
    def test_batch_stays_open_until_it_is_safe(self, controllers: MemoryCloud, missing: str) -> None:
        for member in controllers.nodes.values():
            member.start("neutron-l3-agent")
        node = controllers.nodes["1"]
        controllers.override("neutron.conf:DEFAULT/dhcp_lease_duration", 90, "1")
        controllers.deploy_until(ServiceSupervisor, "reload_options", check="true", allow_agent_restart=True)
        processes = dict(node.processes)
        if missing == "peer":
            controllers.set_offline("3")
        with pytest.raises(UnsafeError):
            controllers.deploy(check=None if missing == "check" else "true", allow_agent_restart=missing != "consent")
        assert node.processes == processes
        report = controllers.deploy(check="true", allow_agent_restart=True, allow_degraded=True)
        assert (report.exit_code, report.deployed_ids) == (ExitCode.OK, ("1",))

    def test_old_lines_outlast_a_rollback_that_could_not_reach_the_node(self, controllers: MemoryCloud) -> None:
        controllers.override(OPTION, BAD, "1")
        controllers.deploy_until(ServiceSupervisor, "reload_options")
        controllers.nodes["1"].is_reachable = False
        assert controllers.deploy().rolled_back_ids == ()
        controllers.nodes["1"].is_reachable = True
        assert (controllers.deploy(retry=True).rolled_back_ids, controllers.list_values()) == (("1",), [None] * 3)

    def test_old_lines_do_not_replace_newer_ones_of_fuel(self, fuel: FuelCloud) -> None:
        fuel.env.overrides.set(MANAGED_KEY, 9, node=4)
        interrupt_after(fuel, "ensure_options")
        fuel.env.overrides.unset(MANAGED_KEY, node=4)
        fuel.cloud.rewrite(4, workers=7)
        fuel.engine.deploy_changes(force=True)
        fuel.env.deploy(confirm=lambda _: False)
        assert fuel.read_nova(4)[MANAGED_OPTION] == 7

    @pytest.mark.sample("ensure_options")
    @pytest.mark.parametrize("step", ["save_options", "ensure_options", "reload_options"])
    def test_good_value_is_finished(self, fuel: FuelCloud, step: str) -> None:
        fuel.env.overrides.set(NEW_KEY, 600, node=4)
        interrupt_after(fuel, step)
        assert fuel.list_remaining() == ["4"]
        assert fuel.cloud.cli("deploy", "--yes").out.endswith("Deployed node 4.\n")
        assert (fuel.read_nova(4)[NEW_OPTION], fuel.list_batches()) == (600, [])

    @pytest.mark.sample("restore_options")
    @pytest.mark.parametrize("step", ["ensure_options", "reload_options", "restore_options"])
    def test_bad_value_is_still_rolled_back(self, fuel: FuelCloud, step: str) -> None:
        fuel.env.overrides.set(BAD_KEY, BAD_VALUE, role="controller")
        interrupt_after(fuel, step)
        report = fuel.env.deploy()
        assert (report.exit_code, report.rolled_back_ids, list_serving(fuel)) == (ExitCode.PARTIAL, ("1",), [1, 2, 3])
        assert list_writes(fuel) == ["1"]

    def test_value_that_was_replaced_meanwhile_is_never_read(self, controllers: MemoryCloud) -> None:
        controllers.override(OPTION, BAD, "1")
        controllers.deploy_until(ServiceSupervisor, "reload_options")
        controllers.override(OPTION, "good", "1")
        report = controllers.deploy()
        assert (report.exit_code, report.deployed_ids, report.rolled_back_ids) == (ExitCode.OK, ("1",), ())


@pytest.mark.parametrize("node_count", [6])
class TestNewNodes:
    def install(self, fuel: FuelCloud, *node_ids: int) -> None:
        """Deploy all nodes. Fuel has not yet run ``globals`` on those that are named, as on a new node."""
        fuel.env.overrides.set(NEW_KEY, "long", all_nodes=True)
        for node_id in node_ids:
            fuel.cloud.path(node_id, "globals").unlink()
        fuel.engine.deploy_changes(force=True)
        assert not fuel.stage_reports[-1].failures

    def test_new_computes_have_read_their_options_and_no_other_node_is_restarted(self, fuel: FuelCloud) -> None:
        self.install(fuel, 3, 5, 6)
        assert [fuel.read_nova(node_id).get(NEW_OPTION) for node_id in (4, 5, 6)] == [None, "long", "long"]
        assert fuel.list_remaining() == ["1", "2", "3", "4"]

    def test_bad_value_costs_one_new_node_and_is_a_finding(self, fuel: FuelCloud) -> None:
        fuel.get_node(5).bad_values = fuel.get_node(6).bad_values = {"long": NOVA}
        self.install(fuel, 5, 6)
        assert (list_outages(fuel, "--last"), NEW_OPTION in fuel.read_nova(6)) == (
            [f"down since a deployment: {NOVA}"],
            False,
        )

    def test_silent_new_node_fails_neither_the_stage_nor_the_others(self, fuel: FuelCloud) -> None:
        fuel.get_node(5).is_reachable = False
        self.install(fuel, 5, 6)
        assert (fuel.read_nova(6).get(NEW_OPTION), "5" in fuel.list_remaining()) == ("long", True)

    def test_failed_restart_leaves_the_new_nodes_to_deploy(self, fuel: FuelCloud) -> None:
        with mock.patch.object(type(fuel.get_node(5)), "restart_supervised", return_value=NodeError("timed out")):
            self.install(fuel, 5, 6)
        assert {"5", "6"} <= set(fuel.list_remaining())

    def test_interrupted_batch_is_not_hidden_behind_new_nodes(self, fuel: FuelCloud) -> None:
        fuel.env.overrides.set(NEW_KEY, "long", node=4)
        interrupt_after(fuel, "ensure_options")
        with mock.patch("configdb_sync.api.wiring.tracking.lock_rollout") as lock_rollout:
            self.install(fuel, 6)
        assert (lock_rollout.called, "6" in fuel.list_remaining()) == (False, True)
        fuel.deploy()
        assert fuel.read_nova(6)[NEW_OPTION] == "long"

    def test_stage_itself_restarts_nothing(self, fuel: FuelCloud) -> None:
        """It would hold the master's Puppet meanwhile."""
        with mock.patch.object(type(fuel.env), "finish_new_nodes"):
            self.install(fuel, 6)
        assert NEW_OPTION not in fuel.read_nova(6)
        assert "checked the services of nodes 1, 2, 3, 4, 5, 6" in fuel.cloud.cli("admin", "finish-nodes").out
        assert fuel.read_nova(6)[NEW_OPTION] == "long"

    def test_node_is_no_longer_new_if_its_deployment_ended_early(self, fuel: FuelCloud) -> None:
        with pytest.MonkeyPatch.context() as patch:
            patch.setitem(fuel.engine.actions, "upload_data_to_configdb_post", lambda _: None)
            self.install(fuel, 6)
        fuel.engine.deploy_changes()
        assert NEW_OPTION not in fuel.read_nova(6)


@pytest.mark.parametrize("node_count", [6])
def test_node_whose_services_cannot_be_checked_does_not_stop_the_rollback_of_the_next(fuel: FuelCloud) -> None:
    break_script(fuel, 5, "restart")
    fuel.env.overrides.set(NEW_KEY, 600, role="compute")
    report = fuel.env.deploy(batch=2)
    assert (report.exit_code, report.deployed_ids, report.rolled_back_ids) == (ExitCode.PARTIAL, ("4",), ("6",))
    assert "Input/output error" in report.errors[0].message
    assert [fuel.get_node(node_id).options.get(NEW_OPTION) for node_id in (4, 5, 6)] == [600, None, None]
    assert fuel.list_remaining() == ["5", "6"]


def test_nothing_is_written_until_an_earlier_rollback_is_finished(computes: MemoryCloud) -> None:
    node = computes.nodes["1"]
    node.broken_scripts.add("restore")
    old_options = dict(node.options)
    computes.override(OPTION, 600, "1")
    assert computes.deploy(check="false").rolled_back_ids == ()
    computes.override(OPTION, 700, "1")
    assert "cannot finish an earlier rollback on node 1" in computes.deploy(check="true").errors[0].message
    assert (node.options[TITLE], node.saved_options) == (600, old_options)
    node.broken_scripts.clear()
    assert (computes.deploy(check="true").exit_code, computes.list_values()[0]) == (ExitCode.OK, 700)


def test_check_that_cannot_be_started_is_a_failure(computes: MemoryCloud) -> None:
    computes.override(OPTION, 600, "1")
    # The kernel refuses an argument of this length.
    report = computes.deploy(check="true " + "x" * 3_000_000)
    assert "could not be started" in report.errors[0].message
    assert (report.deployed_ids, computes.list_values()[0]) == ((), None)


def test_option_that_is_written_raw_reaches_the_service(fuel: FuelCloud) -> None:
    """The plan shows only the option, although Fuel's own file has an empty ``configuration``."""
    cloud = fuel.cloud
    cloud.settings["data_sources"] = [name for name in cloud.settings["data_sources"] if name != "-override/common"]
    cloud.rewrite(4, configuration={})
    cloud.sync()
    document = {"configuration": {"nova_config": {NEW_OPTION: {"value": 600}}}}
    cloud.call_api("PUT", 4, "overrides", document, source="override/node")
    assert [str(leaf.option) for leaf in fuel.env.plan_rollout().values["4"]] == [NEW_KEY]
    assert fuel.deploy().deployed_ids == ("4",)
    assert fuel.read_nova(4)[NEW_OPTION] == 600
