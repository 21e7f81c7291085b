"""A plan announces what Fuel's tasks restart or start unasked."""

from dataclasses import replace
from typing import Any
from unittest import mock

import pytest

from configdb_sync.core.deploy.plan import RolloutPlan
from configdb_sync.core.deploy.prepare.batching import build_plan
from configdb_sync.core.deploy.prepare.service_starts import STARTED_DAEMONS, add_health_warnings
from configdb_sync.core.deploy.prepare.warnings import list_interruptions
from configdb_sync.core.overrides.tracking.task_effects import AGENT_TASKS
from tests.core.deploy.conftest import NOVA, FuelCloud
from tests.core.deploy.memory_cloud import OPTION, MemoryCloud

NEUTRON_OPTION = "neutron.conf:DEFAULT/dhcp_lease_duration"


def select(plan: RolloutPlan, text: str) -> list[str]:
    return [line for line in plan.interruptions if text in line]


def run_in_fuel(cloud: MemoryCloud, *tasks: str) -> None:
    """Have Fuel run only these tasks, on all nodes."""
    all_tasks = list(cloud.engine.tasks)
    cloud.engine.tasks[:] = [task for task in all_tasks if task["id"] in tasks]
    cloud.engine.deploy_changes(force=True)
    cloud.engine.tasks[:] = all_tasks


class TestNeutronAgents:
    @pytest.mark.parametrize(
        "key", ["workers_ratio", "quantum", "memcache_roles", "neutron::allow_bulk", "neutron::server::api_workers"]
    )
    def test_key_that_reaches_neutrons_files_is_announced(self, controllers: MemoryCloud, key: str) -> None:
        controllers.override(key, 1, "1")
        assert select(controllers.plan(), "Fuel restarts the L3 and DHCP agents")

    def test_input_of_an_unrelated_key_is_not_announced(self, controllers: MemoryCloud) -> None:
        controllers.override("nova_report_interval", 1, "1")
        assert not select(controllers.plan(), "L3")

    @pytest.mark.parametrize(
        ("restarts", "is_announced"),
        [({}, True), ({"1": ("neutron-l3-agent",)}, True), ({"1": ("neutron-server",)}, False)],
        ids=["unknown", "agent", "server"],
    )
    def test_direct_write_announces_the_next_deployment_and_only_its_real_restarts(
        self, controllers: MemoryCloud, restarts: Any, is_announced: bool
    ) -> None:
        controllers.override(NEUTRON_OPTION, 1, "1")
        nodes = list(controllers.find_changes("123").values())
        lines = " ".join(list_interruptions(replace(controllers.plan(), restarts=restarts), nodes))
        assert "Fuel's next deployment of node 1 restarts" in lines
        assert ("restarts the L3 or DHCP agent" in lines) is is_announced

    @pytest.mark.parametrize("ending", ["deploy", "Fuel"])
    def test_tasks_after_a_direct_write_are_announced_until_the_agents_tasks_have_run(
        self, controllers: MemoryCloud, ending: str
    ) -> None:
        controllers.engine.add_task(AGENT_TASKS[0], ["/.*/"])
        controllers.override(NEUTRON_OPTION, 1, "1")
        assert controllers.deploy().exit_code == 0
        run_in_fuel(controllers, "create_resources")
        controllers.override(OPTION, 1, "1")
        assert not select(controllers.plan(), "L3")

        controllers.override("workers", 3, "12")
        assert select(controllers.plan(), "has changed neutron.conf on node 1,")
        if ending == "deploy":
            assert controllers.deploy().exit_code == 0
        else:
            run_in_fuel(controllers, AGENT_TASKS[0], "create_resources")
        controllers.override("workers", 4, "12")
        assert not select(controllers.plan(), "L3")


class TestStoppedServices:
    @pytest.fixture
    def cloud(self, computes: MemoryCloud) -> MemoryCloud:
        """All daemons run, except ``nova-compute`` on node 2."""
        for node in computes.nodes.values():
            for (daemon,) in STARTED_DAEMONS["compute"].values():
                node.start(daemon)
        computes.nodes["2"].stop(NOVA)
        computes.override("workers", 3, "123")
        return computes

    def list_starts(self, cloud: MemoryCloud, **node_fields: Any) -> list[str]:
        nodes = [replace(node, **node_fields) for node in cloud.find_changes("123").values()]
        plan = build_plan(1, nodes, None, cloud.options)
        return select(add_health_warnings(plan, cloud.bus.services.check_health("123")), "will start")

    def test_stopped_daemon_is_announced(self, cloud: MemoryCloud) -> None:
        assert self.list_starts(cloud) == [f"Fuel's tasks will start these stopped services: {NOVA} (node 2)"]

    def test_daemon_without_its_file_is_not_expected(self, cloud: MemoryCloud) -> None:
        assert not self.list_starts(cloud, missing_types=frozenset({"nova_config"}))

    def test_daemon_that_a_rollout_has_left_down_is_not_announced_twice(self, cloud: MemoryCloud) -> None:
        condition = cloud.transactions.find_conditions()["2"]._replace(down=frozenset({NOVA}))
        assert not self.list_starts(cloud, condition=condition)

    def test_node_that_cannot_tell_is_no_error(self, cloud: MemoryCloud) -> None:
        cloud.nodes["2"].is_reachable = False
        cloud.nodes["3"].init_system = "none"
        assert not self.list_starts(cloud)

    def test_direct_batch_starts_nothing(self, cloud: MemoryCloud) -> None:
        cloud.override("workers", None, "2")
        cloud.override(OPTION, 1, "2")
        assert not self.list_starts(cloud)

    def test_api_under_apache_is_not_stopped(self, controllers: MemoryCloud) -> None:
        controllers.nodes["1"].items |= {"apache:cinder_wsgi"}
        controllers.override("workers", 3, "1")
        (line,) = self.list_starts(controllers)
        assert ("cinder-scheduler" in line, "cinder-api" in line, "heat-engine" in line) == (True, False, False)

    @pytest.mark.slow
    def test_dry_run_and_question_announce_it_even_if_it_may_stop(self, fuel: FuelCloud) -> None:
        fuel.get_node(2).stop(NOVA)
        fuel.env.overrides.set("workers", 9, node="2")
        confirm = mock.Mock(return_value=False)
        fuel.env.deploy(allow_stop=[NOVA], confirm=confirm)
        for plan in (fuel.env.plan_rollout(), confirm.call_args.args[0]):
            assert NOVA in select(plan, "will start")[0]
        assert not select(fuel.env.plan_rollout(noop=True), "will start")
