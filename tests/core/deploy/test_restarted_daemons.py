"""A daemon that a batch restarts must pass its own probes, whatever they said before."""

import pytest

from configdb_sync.api import ExitCode
from configdb_sync.core.deploy.report import ServiceStoppedError
from configdb_sync.core.deploy.verify.health import HealthMonitor
from configdb_sync.fuel.nodes.health import get_program
from tests.core.deploy.memory_cloud import OPTION, SERVICE, MemoryCloud

KEYS = {
    "api:glance-api": "glance-api.conf:keystone_authtoken/password",
    "api:keystone-main": "keystone.conf:database/connection",
    "database:glance-registry": "glance-registry.conf:database/connection",
    "volume:LVM": "cinder.conf:LVM/volume_group",
}
"""The option that each item depends on."""
BACKENDS = "cinder.conf:DEFAULT/enabled_backends"


def break_item(cloud: MemoryCloud, item: str) -> None:
    """Make an item fail on all nodes until its option has a value other than ``outdated`` and ``typo``."""
    for node in cloud.nodes.values():
        node.items.add(item)
        node.bad_values |= {"outdated": item, "typo": item}
        node.write_options({KEYS[item].partition(":")[2]: "outdated"})
        node.start(get_program(item))


def follow_enabled_backends(cloud: MemoryCloud, enabled: str) -> None:
    """Run cinder-volume with the backends that its option lists. The backend ``missing`` does not work."""

    def update_items() -> None:
        for node in cloud.nodes.values():
            names = node.processes["cinder-volume"].options["DEFAULT/enabled_backends"].split(",")
            node.items = {f"volume:{name}" for name in names}

    for node in cloud.nodes.values():
        node.write_options({"DEFAULT/enabled_backends": enabled})
        node.start("cinder-volume")
        node.broken_items.add("volume:missing")
    cloud.bus.on_call = update_items


@pytest.mark.parametrize("item", KEYS)
def test_wrong_repair_is_rolled_back_and_the_right_one_passes(controllers: MemoryCloud, item: str) -> None:
    break_item(controllers, item)
    controllers.override(KEYS[item], "typo", "123")
    report = controllers.deploy()
    assert any(f"already unhealthy: {item}" in line and f"--allow-stop {item}" in line for line in report.plan.warnings)
    assert (report.rolled_back_ids, report.deployed_ids, len(report.failures)) == (("1",), (), 1)
    assert not controllers.journal.stopped_services, "the rollout did not cause the outage"
    assert f"--retry --node 1 --allow-stop {item}" in str(report.notes)

    controllers.override(KEYS[item], "correct", "123")
    report = controllers.deploy()
    assert (report.deployed_ids, report.has_unchecked, controllers.engine.starts) == (("1", "2", "3"), False, [])


@pytest.mark.parametrize("redeploy", [False, True])
def test_new_backend_must_work(controllers: MemoryCloud, redeploy: bool) -> None:
    follow_enabled_backends(controllers, "LVM")
    controllers.override(BACKENDS, "LVM,missing", "123")
    (error,) = controllers.deploy(redeploy=redeploy).errors
    assert "node 1 after the change: volume:missing; see /var/log/cinder/" in error.message
    controllers.override(BACKENDS, "LVM,second", "123")
    assert controllers.deploy(redeploy=redeploy).deployed_ids == ("1", "2", "3")


def test_only_a_broken_backend_may_be_disabled(controllers: MemoryCloud) -> None:
    follow_enabled_backends(controllers, "LVM,missing,second")
    controllers.override(BACKENDS, "LVM,second", "123")
    assert controllers.deploy().exit_code == ExitCode.OK
    controllers.override(BACKENDS, "LVM", "123")
    assert controllers.deploy().rolled_back_ids == ("1",)


def test_api_that_stops_listening_is_not_repaired(controllers: MemoryCloud) -> None:
    item, node = "api:glance-api", controllers.nodes["1"]
    break_item(controllers, item)
    controllers.bus.on_call = lambda: None if node.age else node.items.clear()
    controllers.override(KEYS[item], "other", "1")
    assert controllers.deploy().rolled_back_ids == ("1",)


@pytest.mark.parametrize("waiver", ["api:glance-api", "glance-*"])
def test_waived_item_is_reported_as_not_checked(controllers: MemoryCloud, waiver: str) -> None:
    break_item(controllers, "api:glance-api")
    controllers.override("glance-api.conf:DEFAULT/workers", 2, "123")
    report = controllers.deploy(allow_stop=[waiver])
    assert (report.exit_code, report.has_unchecked) == (ExitCode.OK, True)
    assert "--allow-stop" not in str(report.plan.warnings)
    assert any("api:glance-api" in line and "--allow-stop (nodes 1, 2, 3)" in line for line in report.not_checked)


@pytest.mark.parametrize("key", [OPTION, "workers"], ids=["direct", "tasks"])
def test_daemon_that_is_not_restarted_may_stay_unhealthy(controllers: MemoryCloud, key: str) -> None:
    break_item(controllers, "api:glance-api")
    controllers.override(key, 5, "1")
    report = controllers.deploy()
    assert report.exit_code == ExitCode.OK
    assert "api:glance-api, which was already unhealthy (node 1)" in report.not_checked


def test_daemon_that_fuels_tasks_restart_must_pass(controllers: MemoryCloud) -> None:
    controllers.nodes["1"].items = controllers.nodes["1"].broken_items = {f"api:{SERVICE}"}
    controllers.override("workers", 5, "1")
    report = controllers.deploy()
    assert list(map(type, report.errors)) == [ServiceStoppedError]
    assert f"--allow-stop api:{SERVICE}" in str(report.way_back), "the revert cannot repair the API either"


def test_resumed_tasks_are_not_blamed_for_another_daemon(controllers: MemoryCloud) -> None:
    break_item(controllers, "api:glance-api")
    controllers.override("workers", 5, "1")
    controllers.deploy_until(HealthMonitor, "find_stopped")
    report = controllers.deploy()
    assert (report.exit_code, report.has_unchecked) == (ExitCode.OK, True)


def test_killed_repair_is_resumed_although_the_peers_are_still_broken(controllers: MemoryCloud) -> None:
    break_item(controllers, "api:glance-api")
    controllers.override(KEYS["api:glance-api"], "correct", "123")
    controllers.deploy_until(HealthMonitor, "find_stopped")
    assert controllers.deploy().deployed_ids == ("1", "2", "3")


def test_repair_after_a_killed_attempt_does_not_report_the_old_outage(controllers: MemoryCloud) -> None:
    break_item(controllers, "api:glance-api")
    controllers.override(KEYS["api:glance-api"], "typo", "123")
    controllers.deploy_until(HealthMonitor, "find_stopped")
    controllers.override(KEYS["api:glance-api"], "correct", "123")
    report = controllers.deploy()
    assert (report.deployed_ids, report.has_unchecked) == (("1", "2", "3"), False)


def test_check_command_that_fails_after_a_repair_does_not_fail_the_value(controllers: MemoryCloud) -> None:
    break_item(controllers, "api:glance-api")
    controllers.override(KEYS["api:glance-api"], "correct", "123")
    assert controllers.deploy(check="false").failures == ()


def test_new_node_with_a_failing_probe_does_not_block_a_proven_value(computes: MemoryCloud) -> None:
    computes.override(OPTION, 5, "12")
    computes.deploy()
    computes.override(OPTION, 5, "3")
    computes.nodes["3"].items = computes.nodes["3"].broken_items = {f"api:{SERVICE}"}
    computes.sync("3", is_new=True)
    with pytest.raises(ServiceStoppedError):
        computes.build_finisher().finish(computes.find_changes("3"))
    assert computes.list_undeployed() == "3"
    assert not computes.plan().failures


def test_value_is_not_blamed_if_no_daemon_could_be_restarted(controllers: MemoryCloud) -> None:
    break_item(controllers, "api:glance-api")
    controllers.nodes["1"].broken_scripts.add("write")
    controllers.override(KEYS["api:glance-api"], "correct", "1")
    report = controllers.deploy()
    assert (report.exit_code, report.failures) == (ExitCode.PARTIAL, ())
