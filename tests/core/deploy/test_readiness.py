"""A batch passes only if the APIs, routers, DHCP servers and volume backends that worked before it still work."""

from collections.abc import Callable

import pytest

from configdb_sync.api import ExitCode
from configdb_sync.core.deploy.interruption import RolloutInterruptedError
from configdb_sync.core.deploy.plan import Batch
from configdb_sync.core.deploy.report import DegradedClusterError, ServiceStoppedError
from configdb_sync.core.deploy.verify.health import MAX_WAIT_SECONDS, HealthMonitor
from configdb_sync.core.deploy.verify.stability import ERROR_SECONDS
from configdb_sync.fuel.nodes.health import get_program
from configdb_sync.fuel.nodes.readiness import GALERA_ITEM
from tests.core.deploy.memory_cloud import OPTION, SERVICE, BeforeBatch, MemoryCloud
from tests.core.deploy.test_unverified_changes import deploy_unverified, list_blocked, run_job

API, ROUTER, NETWORK = f"api:{SERVICE}", "router:r", "dhcp:n"
FATAL = "fatal"
KEYS = {
    "api:glance-api": "glance-api.conf:keystone_authtoken/admin_password",
    "api:keystone-main": "keystone.conf:database/connection",
    "database:glance-registry": "glance-registry.conf:database/connection",
    "volume:DEFAULT": "cinder.conf:DEFAULT/volume_group",
    NETWORK: "dhcp_agent.ini:DEFAULT/dnsmasq_dns_servers",
    ROUTER: "l3_agent.ini:DEFAULT/external_network_bridge",
}
"""An option that can break each item."""


def add_item(cloud: MemoryCloud, item: str, node_ids: str = "123") -> None:
    """Run an item's program on all nodes, and give the item to some. The value ``FATAL`` breaks it."""
    for node_id, node in cloud.nodes.items():
        node.start(get_program(item))
        node.bad_values[FATAL] = item
        if node_id in node_ids:
            node.items.add(item)


def schedule(cloud: MemoryCloud, seconds: float, action: Callable[[], object]) -> None:
    """Run an action before each call to the nodes, from some seconds after now."""
    due = cloud.clock.elapsed + seconds
    cloud.bus.on_call = lambda: cloud.clock.elapsed >= due and action()


def restore_slowly(cloud: MemoryCloud, item: str) -> frozenset[str]:
    """Give node 1 many items like this one, of which one comes back with each sample. Return them."""
    add_item(cloud, item)
    node = cloud.nodes["1"]
    node.items = {f"{item}{number}" for number in range(120)}
    node.broken_items = set(node.items)
    schedule(cloud, 0, node.broken_items.pop)
    return frozenset(node.items)


@pytest.fixture
def monitor(controllers: MemoryCloud) -> HealthMonitor:
    return HealthMonitor(controllers.bus.services, controllers.clock)


@pytest.mark.parametrize("item", KEYS)
def test_value_that_the_daemon_survives_is_rolled_back_on_the_first_node(controllers: MemoryCloud, item: str) -> None:
    add_item(controllers, item)
    controllers.override(KEYS[item], FATAL, "123")
    report = controllers.deploy(allow_agent_restart=True)
    assert (report.rolled_back_ids, report.deployed_ids) == (("1",), ())
    assert item in report.errors[0].message
    controllers.override(KEYS[item], "good", "123")
    assert controllers.deploy(allow_agent_restart=True).exit_code == ExitCode.OK


def test_value_that_breaks_an_api_in_fuels_own_deployment_is_blocked(controllers: MemoryCloud) -> None:
    add_item(controllers, API)
    deploy_unverified(controllers, OPTION, FATAL)
    with pytest.raises(ServiceStoppedError):
        run_job(controllers)
    assert list_blocked(controllers) == [f'{OPTION} = "{FATAL}"']


def test_broken_backend_of_a_peer_matters_only_if_the_node_has_it_too(controllers: MemoryCloud) -> None:
    add_item(controllers, "volume:nfs", "23")
    controllers.nodes["3"].broken_items.add("volume:nfs")
    controllers.override(OPTION, 5, "1")
    assert controllers.deploy().exit_code == ExitCode.OK
    controllers.override(OPTION, 5, "2")
    with pytest.raises(DegradedClusterError):
        controllers.deploy()


class TestSteadyError:
    @pytest.mark.parametrize(
        "items", [{API}, {"volume:LVM"}, {"apache:keystone-main", "api:keystone-admin", "haproxy:keystone-1", API}]
    )
    def test_fails_early(self, controllers: MemoryCloud, monitor: HealthMonitor, items: set[str]) -> None:
        controllers.nodes["1"].items = controllers.nodes["1"].broken_items = items
        (error,) = monitor.describe_stopped(monitor.find_stopped({"1": frozenset(items)}, "1"), Batch({}))
        assert controllers.clock.elapsed == ERROR_SECONDS
        assert "health_timeout" not in str(error.hint)

    @pytest.mark.parametrize("cause", ["haproxy:keystone-2", "pacemaker:vip__management", "haproxy:mysqld"])
    def test_is_tolerated_while_its_cause_may_be_starting(
        self, controllers: MemoryCloud, monitor: HealthMonitor, cause: str
    ) -> None:
        for item in (API, cause):
            add_item(controllers, item)
        controllers.nodes["1"].broken_items = {API, cause}
        schedule(controllers, 70, controllers.nodes["1"].broken_items.clear)
        assert monitor.find_stopped({"1": frozenset({API, cause})}, "1") == {}


@pytest.mark.parametrize("item", [ROUTER, NETWORK])
class TestHostedItem:
    @pytest.fixture
    def baseline(self, controllers: MemoryCloud, monitor: HealthMonitor, item: str) -> dict[str, frozenset[str]]:
        """What worked before node 1's agent was restarted, and lost the item."""
        add_item(controllers, item, "1")
        baseline = monitor.take_baseline("1", {}) | monitor.take_peer_baseline("23", {})
        controllers.nodes["1"].restart(get_program(item))
        controllers.nodes["1"].broken_items.add(item)
        return baseline

    def test_may_be_deleted(
        self, controllers: MemoryCloud, monitor: HealthMonitor, item: str, baseline: dict[str, frozenset[str]]
    ) -> None:
        schedule(controllers, 40, controllers.nodes["1"].items.clear)
        assert monitor.find_stopped(baseline, "1") == {}
        note = f"{get_program(item)}, to which Neutron has assigned nothing"
        assert monitor.unchecked == [("1", note)]

    @pytest.mark.parametrize("works", [True, False])
    def test_must_work_on_the_peer_to_which_it_moves(
        self,
        controllers: MemoryCloud,
        monitor: HealthMonitor,
        item: str,
        baseline: dict[str, frozenset[str]],
        works: bool,
    ) -> None:
        def move() -> None:
            controllers.nodes["1"].items, controllers.nodes["3"].items = set(), {item}

        controllers.nodes["3"].broken_items = set() if works else {item}
        schedule(controllers, 40, move)
        assert monitor.find_stopped(baseline, "1") == ({} if works else {"3": frozenset({item})})

    def test_is_no_outage_once_it_is_deleted(self, controllers: MemoryCloud, monitor: HealthMonitor, item: str) -> None:
        add_item(controllers, item, "")
        journal = controllers.transactions.journal
        journal.replace_stopped(journal.load(), {"1": frozenset({item})})
        monitor.recheck_outages(journal, {"1": True})
        assert not controllers.journal.stopped_services

    def test_that_was_already_broken_holds_up_nothing(self, controllers: MemoryCloud, item: str) -> None:
        add_item(controllers, item, "2")
        controllers.nodes["2"].broken_items.add(item)
        controllers.override(OPTION, 5, "123")
        assert controllers.deploy().exit_code == ExitCode.OK

    def test_that_a_user_breaks_does_not_roll_back_another_service(self, controllers: MemoryCloud, item: str) -> None:
        add_item(controllers, item)
        controllers.override(OPTION, 5, "1")
        schedule(controllers, 5, lambda: controllers.nodes["1"].broken_items.add(item))
        assert controllers.deploy().exit_code == ExitCode.OK

    def test_is_not_held_against_an_unverified_quota(self, controllers: MemoryCloud, item: str) -> None:
        add_item(controllers, item)
        deploy_unverified(controllers, "neutron.conf:quotas/quota_port", 5)
        controllers.nodes["1"].broken_items.add(item)
        run_job(controllers)
        assert not list_blocked(controllers)

    def test_makes_its_controller_go_first(self, controllers: MemoryCloud, item: str) -> None:
        add_item(controllers, item, "3")
        controllers.override(KEYS[item], FATAL, "123")
        report = controllers.deploy(allow_agent_restart=True)
        assert (report.rolled_back_ids, report.deployed_ids) == (("3",), ())

    def test_that_is_still_queued_is_no_failure_in_an_interruption(
        self, controllers: MemoryCloud, monitor: HealthMonitor, item: str
    ) -> None:
        def interrupt() -> None:
            if controllers.clock.elapsed > MAX_WAIT_SECONDS:
                raise RolloutInterruptedError("interrupted")

        with pytest.raises(RolloutInterruptedError) as caught:
            monitor.find_stopped({"1": restore_slowly(controllers, item)}, "1", interrupt)
        assert not caught.value.unwell

    def test_that_users_keep_creating_needs_no_wait(
        self, controllers: MemoryCloud, monitor: HealthMonitor, item: str
    ) -> None:
        add_item(controllers, item)
        schedule(controllers, 0, lambda: controllers.nodes["1"].items.add(f"{item}{controllers.clock.elapsed}"))
        monitor.take_baseline("1", {})
        assert (controllers.clock.elapsed, monitor.unstable["1"]) == (0, frozenset())

    def test_gets_more_time_while_others_keep_coming_back(
        self, controllers: MemoryCloud, monitor: HealthMonitor, item: str
    ) -> None:
        assert monitor.find_stopped({"1": restore_slowly(controllers, item)}, "1") == {}
        assert controllers.clock.elapsed > MAX_WAIT_SECONDS


class TestGalera:
    @pytest.fixture(autouse=True)
    def _start(self, controllers: MemoryCloud) -> None:
        add_item(controllers, GALERA_ITEM)

    def test_only_synced_member_gets_an_option_but_no_tasks(self, controllers: MemoryCloud) -> None:
        for node_id in "23":
            controllers.nodes[node_id].broken_items.add(GALERA_ITEM)
        controllers.override(OPTION, 5, "123")
        assert controllers.deploy().exit_code == ExitCode.OK
        controllers.override("workers", 5, "123")
        with pytest.raises(DegradedClusterError, match=GALERA_ITEM):
            controllers.deploy()

    def test_member_that_keeps_losing_its_sync_is_weak(self, controllers: MemoryCloud) -> None:
        controllers.nodes["3"].age, broken_items = 0, controllers.nodes["3"].broken_items
        schedule(controllers, 0, lambda: broken_items.symmetric_difference_update({GALERA_ITEM}))
        controllers.override("workers", 5, "1")
        with pytest.raises(DegradedClusterError, match=GALERA_ITEM):
            controllers.deploy()

    def test_member_that_loses_its_sync_stops_the_next_batch_of_tasks(self, controllers: MemoryCloud) -> None:
        controllers.override("workers", 5, "123")
        listener = BeforeBatch(1, lambda: controllers.nodes["3"].broken_items.add(GALERA_ITEM))
        assert controllers.deploy(listener=listener).deployed_ids == ("1",)

    @pytest.mark.parametrize("key", [OPTION, "workers"])
    def test_backup_during_a_batch_does_not_fail_it(self, controllers: MemoryCloud, key: str) -> None:
        controllers.override(key, 5, "1")
        schedule(controllers, 5, lambda: controllers.nodes["1"].broken_items.add(GALERA_ITEM))
        assert controllers.deploy().exit_code == ExitCode.OK
