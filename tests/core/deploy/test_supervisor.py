"""The supervisor of the services verifies what it writes, and touches nothing else."""

from dataclasses import replace

import pytest

from configdb_sync.core.deploy.execute.service_restarts import ServiceSupervisor
from configdb_sync.core.deploy.plan import Batch, ChangedKey, NodeChanges
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.options.service_options import ServiceOption
from configdb_sync.core.overrides.render.desired_options import DesiredOption
from configdb_sync.fuel.nodes.health import QUORUM_ITEM
from tests.core.deploy.memory_cloud import SERVICE, TITLE
from tests.support.node_services import ServiceBus

OPTION = ServiceOption("nova_config", TITLE)
KEY = ChangedKey(("a",), ("a",), "digest", options=frozenset({OPTION}))
BATCH = Batch({"1": (KEY,), "2": (KEY,)})


@pytest.fixture
def bus() -> ServiceBus:
    """The service runs on node 1, and is down on node 2."""
    bus = ServiceBus()
    bus.nodes["1"].start(SERVICE)
    return bus


def ensure_lines(bus: ServiceBus, *texts: str) -> list[str]:
    """Have the option's lines written on node 2, and return the nodes with an error."""
    changes = NodeChanges(Node("2"), (KEY,), desired_options={OPTION: DesiredOption(KEY.path, texts)})
    return list(ServiceSupervisor(bus.services).ensure_options(BATCH, {"2": changes}))


def test_line_that_should_be_absent_is_removed(bus: ServiceBus) -> None:
    bus.nodes["2"].write_options({TITLE: 1})
    assert (ensure_lines(bus), bus.nodes["2"].options) == ([], {})


def test_resource_that_is_no_option_is_never_removed(bus: ServiceBus) -> None:
    key = replace(KEY, dropped_options=frozenset({ServiceOption("package", "nova-api")}))
    ServiceSupervisor(bus.services).remove_options(Batch({"1": (key,)}))
    assert bus.calls == []


def test_controllers_are_restarted_one_by_one(bus: ServiceBus) -> None:
    for node_id in BATCH.keys:
        bus.nodes[node_id].start(SERVICE)
        bus.nodes[node_id].write_options({TITLE: 1})
    ServiceSupervisor(bus.services).reload_options(replace(BATCH, is_control_plane=True))
    assert [node_ids for script, node_ids in bus.calls if script == "restart"] == [["1"], ["2"]]


def test_only_a_stopped_reader_of_a_changed_file_is_revived(bus: ServiceBus) -> None:
    running = dict(bus.nodes["1"].processes)
    ServiceSupervisor(bus.services).revive(BATCH, {"1": [SERVICE], "2": [SERVICE, "heat-api"]})
    assert (bus.nodes["1"].processes, list(bus.nodes["2"].processes)) == (running, [SERVICE])


def test_quorum_is_required_only_where_it_was_before(bus: ServiceBus) -> None:
    ServiceSupervisor(bus.services).restore_quorum_policy({"1": frozenset({QUORUM_ITEM}), "2": frozenset({SERVICE})})
    assert [bus.nodes[node_id].quorum_policy for node_id in "12"] == ["stop", None]


def test_nothing_counts_as_restored_or_read_without_the_bus() -> None:
    supervisor = ServiceSupervisor(None)
    assert list(supervisor.restore_options(BATCH.options)) == list(supervisor.reload_options(BATCH)) == ["1", "2"]
