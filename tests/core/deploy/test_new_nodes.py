"""The services of new nodes are restarted, but only one node is at risk, and never a controller."""

import pytest

from configdb_sync.core.deploy.report import RolloutFailedError, ServiceStoppedError
from tests.core.deploy.memory_cloud import BAD, OPTION, SERVICE, MemoryCloud


def install(cloud: MemoryCloud, value: object) -> None:
    cloud.override(OPTION, value, "123")
    cloud.sync("123", is_new=True)


def finish(cloud: MemoryCloud) -> None:
    cloud.build_finisher().finish(cloud.find_changes(cloud.tracker.pop_new_nodes()))


def test_only_a_synced_and_written_option_is_activated(computes: MemoryCloud) -> None:
    install(computes, 9)
    computes.nodes["1"].broken_scripts.add("write")
    computes.override("workers", 9, "2")
    finish(computes)
    assert (computes.list_values(), computes.list_undeployed()) == ([None, None, 9], "12")


def test_node_is_new_only_once(computes: MemoryCloud) -> None:
    install(computes, 9)
    assert (computes.tracker.pop_new_nodes(), computes.tracker.pop_new_nodes()) == (["1", "2", "3"], [])


def test_controller_waits_for_a_rollout(controllers: MemoryCloud) -> None:
    install(controllers, 9)
    finish(controllers)
    assert (controllers.list_values(), controllers.list_undeployed()) == ([None] * 3, "123")


def test_bad_value_costs_one_node_and_is_recorded(computes: MemoryCloud) -> None:
    install(computes, BAD)
    with pytest.raises(ServiceStoppedError):
        finish(computes)
    computes.sync("123")
    assert (computes.list_values(), computes.read_hiera("2", "configuration")) == (["down", None, None], None)
    assert computes.journal.stopped_services == {"1": {SERVICE}}


def test_failed_restart_deploys_nothing(computes: MemoryCloud) -> None:
    install(computes, 9)
    computes.nodes["1"].broken_scripts.add("restart")
    with pytest.raises(RolloutFailedError):
        finish(computes)
    assert computes.list_undeployed() == "123"
