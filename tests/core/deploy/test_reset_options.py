"""An override does not stay deployed if one of Fuel's tasks may have kept it from a service."""

import json
from unittest import mock

import pytest

from configdb_sync.api import ExitCode
from configdb_sync.basics.common.stages import Stage
from configdb_sync.core.deploy.execute.option_drift import mark_reset_options
from configdb_sync.errors import BusError
from tests.core.deploy.conftest import NEW_OPTION, NOVA, FuelCloud, format_option_key
from tests.core.deploy.memory_cloud import OPTION, SERVICE, TITLE, MemoryCloud
from tests.support.node_services import ServiceNode
from tests.support.transactions import TransactionEngine


def add_plugin(engine: TransactionEngine, node: ServiceNode, title: str, daemon: str) -> None:
    """Add a task that writes its own value and restarts a daemon, right before ``create_resources``."""

    def run_task(node_id: str) -> None:
        if node_id == "2" and node.options.get(title) != "plugin":
            node.write_options({title: "plugin"})
            node.restart(daemon)

    engine.add_task("plugin", ["/.*/"])
    task_ids = [task["id"] for task in engine.tasks]
    engine.tasks.insert(task_ids.index("create_resources"), engine.tasks.pop(task_ids.index("plugin")))
    engine.actions["plugin"] = run_task


def list_findings(fuel: FuelCloud) -> list[tuple[str, str]]:
    (environment,) = json.loads(fuel.cloud.cli("watch", "--format", "json").out)["environments"]
    return [(finding["node"], finding["text"]) for finding in environment["findings"] if finding.get("node")]


class TestEarlyDaemons:
    @pytest.fixture
    def cloud(self, computes: MemoryCloud) -> MemoryCloud:
        computes.override(OPTION, "ours", "12")
        assert computes.deploy().exit_code == 0
        return computes

    def check(self, cloud: MemoryCloud) -> list[tuple[str, tuple[str, ...]]]:
        resets = mark_reset_options(cloud.tracker, cloud.transactions, cloud.bus.services, cloud.nodes)
        return [(reset.node_id, reset.daemons) for reset in resets]

    def test_key_is_undeployed_and_a_direct_batch_repairs_it(self, cloud: MemoryCloud) -> None:
        add_plugin(cloud.engine, cloud.nodes["2"], TITLE, SERVICE)
        cloud.engine.deploy_changes(force=True)
        assert (self.check(cloud), cloud.list_values()[1]) == ([("2", (SERVICE,))], "plugin")
        assert [batch.is_direct for batch in cloud.plan().batches] == [True]
        assert cloud.deploy().exit_code == 0
        assert (self.check(cloud), cloud.list_undeployed(), cloud.list_values()[1]) == ([], "", "ours")

    def test_failed_deployment_and_the_next_count_as_one(self, cloud: MemoryCloud) -> None:
        add_plugin(cloud.engine, cloud.nodes["2"], TITLE, SERVICE)
        cloud.engine.disabled.add("nova")
        cloud.engine.failing.add(("3", "plugin"))
        cloud.engine.deploy_changes(force=True)
        cloud.engine.failing.clear()
        cloud.engine.deploy_changes()
        assert self.check(cloud) == [("2", (SERVICE,))]

    def test_ordinary_restart_and_a_later_edit_are_no_resets(self, cloud: MemoryCloud) -> None:
        cloud.set_fuel_values("2", workers=5)
        cloud.engine.deploy_changes(force=True)
        cloud.nodes["1"].write_options({"DEFAULT/other": 1})
        assert self.check(cloud) == []

    @pytest.mark.parametrize("is_started_by_fuel", [False, True])
    def test_deployment_without_a_restart_is_no_reset(self, cloud: MemoryCloud, is_started_by_fuel: bool) -> None:
        cloud.engine.deploy_changes(force=is_started_by_fuel)
        cloud.engine.actions["globals"] = lambda node_id: cloud.nodes[node_id].write_options({"DEFAULT/other": 1})
        cloud.engine.deploy_changes()
        assert self.check(cloud) == []

    def test_new_option_casts_no_doubt_on_the_deployed_ones(self, cloud: MemoryCloud) -> None:
        cloud.override("nova.conf:DEFAULT/other", 1, "2")
        cloud.sync("2", stage=Stage.MAIN)
        cloud.engine.deploy_changes(force=True)
        assert self.check(cloud) == []

    def test_tasks_for_another_key_end_with_the_rules_value(self, cloud: MemoryCloud) -> None:
        add_plugin(cloud.engine, cloud.nodes["2"], TITLE, SERVICE)
        cloud.override("workers", 3, "2")
        assert cloud.deploy().exit_code == 0
        assert (cloud.list_undeployed(), cloud.list_values()[1]) == ("", "ours")

    def test_key_is_undeployed_after_a_failed_batch(self, cloud: MemoryCloud) -> None:
        add_plugin(cloud.engine, cloud.nodes["2"], TITLE, SERVICE)
        cloud.engine.failing.add(("2", "update_hosts"))
        cloud.override("workers", 3, "2")
        assert cloud.deploy().exit_code != 0
        assert [entry.state.is_outstanding for entry in cloud.tracker.list_keys()["2"] if entry.options] == [True]


@pytest.mark.slow
@pytest.mark.parametrize("finder", ["background job", "watch"])
@pytest.mark.parametrize("node_count", [2])
def test_reset_is_a_finding_until_it_is_repaired(fuel: FuelCloud, finder: str) -> None:
    fuel.env.overrides.set(format_option_key(NEW_OPTION), 600, role="compute")
    fuel.deploy()
    add_plugin(fuel.engine, fuel.get_node(2), NEW_OPTION, NOVA)
    error = BusError("the broker is down") if finder == "watch" else None
    with mock.patch.object(fuel.bus, "on_call", side_effect=error):
        fuel.engine.deploy_changes(force=True)
    assert fuel.list_remaining() == ([] if error else ["2"])
    ((node_id, text),) = list_findings(fuel)
    assert (node_id, f"{NOVA} may not have loaded {format_option_key(NEW_OPTION)}" in text) == ("2", True)
    fuel.deploy()
    assert (fuel.read_nova(2)[NEW_OPTION], fuel.cloud.cli("watch").code) == (600, ExitCode.OK)


@pytest.mark.slow
def test_cloud_without_options_is_not_asked(fuel: FuelCloud) -> None:
    fuel.engine.deploy_changes(force=True)
    assert fuel.bus.calls == []


@pytest.mark.sample("2-True")
@pytest.mark.slow
@pytest.mark.parametrize("is_new_node", [False, True])
@pytest.mark.parametrize("node_count", [2])
def test_override_that_the_last_stage_restores_is_a_finding(fuel: FuelCloud, is_new_node: bool) -> None:
    fuel.env.overrides.set("workers", 9, role="compute")
    fuel.deploy()
    late_id = str(fuel.add_new_node("compute")) if is_new_node else "2"

    def write_late(node_id: str) -> None:
        if node_id == late_id:
            fuel.cloud.write(int(node_id), "plugins/detach", {"workers": 5})

    with mock.patch.dict(fuel.engine.actions, update_hosts=write_late):
        fuel.engine.deploy_changes(force=True)
    for _ in range(2):
        ((node_id, text),) = list_findings(fuel)
        assert node_id == late_id
        assert "plugins/detach.yaml" in text
        assert "The task is unknown" in text
    fuel.deploy()
    assert fuel.cloud.cli("watch").code == ExitCode.OK


@pytest.mark.slow
def test_rules_that_change_during_a_deployment_are_not_blamed_on_a_task(fuel: FuelCloud) -> None:
    fuel.env.overrides.set_many({"workers": 9, "debug": True}, node=2)
    fuel.deploy()

    def change_rules(node_id: str) -> None:
        if node_id == "2":
            fuel.env.overrides.set_many({"workers": 8, "use_cow_images": False}, node=2)
            fuel.env.overrides.unset("debug", node=2)

    fuel.engine.actions["update_hosts"] = change_rules
    fuel.engine.deploy_changes(force=True)
    assert list_findings(fuel) == []
