"""Rollouts and offline nodes in the status that tenants read."""

from collections.abc import Iterator
from unittest import mock

import pytest

from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.directory import DirectoryNodes
from tests.core.deploy.conftest import NEW_OPTION, NOVA, FuelCloud, format_option_key
from tests.core.deploy.controllers import set_online
from tests.support.statuses import assert_all_views_agree, assert_status_was_pushed

pytestmark = pytest.mark.slow


def list_remarks(fuel: FuelCloud) -> list[tuple[str, str]]:
    """Return the status and details of each data source that has details."""
    session, environment_id = fuel.env.session, fuel.cloud.environment_id
    assert_status_was_pushed(session, environment_id)
    return [update for update in assert_all_views_agree(session, environment_id).values() if update[1]]


def test_details_mention_a_change_until_it_is_deployed(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(format_option_key(NEW_OPTION), 4, node=2)
    fuel.cloud.sync()
    assert list_remarks(fuel) == [("ACTIVE", "node 2: changes are synced but not deployed")]
    fuel.deploy()
    assert list_remarks(fuel) == []


@pytest.mark.sample("correct")
@pytest.mark.parametrize("repair", ["correct", "unset"])
def test_failed_rollout_is_an_error_of_its_data_source_until_it_is_repaired(fuel: FuelCloud, repair: str) -> None:
    key = format_option_key(NEW_OPTION)
    fuel.get_node(2).bad_values = {666: NOVA}
    fuel.env.overrides.set(key, 666, role="compute")
    assert fuel.env.deploy().exit_code
    ((status, details),) = list_remarks(fuel)
    assert (status, details.startswith("a change failed"), "666" in details) == ("ERROR", True, False)
    if repair == "correct":
        fuel.env.overrides.set(key, 4, role="compute")
    else:
        fuel.env.overrides.unset(key, role="compute")
    assert "ERROR" not in dict(list_remarks(fuel))
    fuel.deploy()
    assert list_remarks(fuel) == []


@pytest.mark.sample("astute-watch", "globals-sync")
@pytest.mark.parametrize("finder", ["watch", "sync"])
@pytest.mark.parametrize("source", ["astute", "globals"])
def test_broken_file_of_an_offline_node_is_an_error_until_the_node_is_reset(
    fuel: FuelCloud, source: str, finder: str
) -> None:
    fuel.cloud.path(2, source).write_text("workers: [")
    fuel.cloud.cli(finder)
    set_online(fuel, 2, is_online=False)
    for command in ("watch", "sync"):
        fuel.cloud.cli(command)
        assert "could not be checked" in dict(list_remarks(fuel))["ERROR"]

    next(node for node in fuel.engine.get_nodes() if node["id"] == 2)["status"] = "discover"
    fuel.cloud.cli(finder)
    assert set(list_remarks(fuel)) == {("ACTIVE", "node 2: erased or new, and waiting for a deployment")}


@pytest.mark.parametrize("command", ["watch", "sync"])
def test_unreachable_node_is_an_error_until_fuel_knows_that_it_is_offline(fuel: FuelCloud, command: str) -> None:
    read = DirectoryNodes.read

    def read_or_fail(nodes: DirectoryNodes, node_ids: list[str]) -> Iterator[object]:
        for node_id in node_ids:
            yield from [NodeError("the node did not respond", node="2")] if node_id == "2" else read(nodes, [node_id])

    with mock.patch.object(DirectoryNodes, "read", read_or_fail):
        fuel.cloud.cli(command)
    assert "ERROR" in dict(list_remarks(fuel))
    set_online(fuel, 2, is_online=False)
    fuel.cloud.cli(command)
    assert set(list_remarks(fuel)) == {("ACTIVE", "node 2: could not be checked")}


def test_details_mention_a_check_that_was_skipped_during_a_deployment(fuel: FuelCloud) -> None:
    node = fuel.engine.get_nodes()[0]
    node["status"] = "deploying"
    fuel.cloud.cli("watch")
    assert dict(list_remarks(fuel))["ACTIVE"].endswith("could not be checked")
    node["status"] = "ready"
    fuel.cloud.cli("watch")
    assert list_remarks(fuel) == []


def test_details_mention_an_undeployed_removal_of_the_last_file(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(format_option_key(NEW_OPTION), 4, node=2)
    fuel.deploy()
    fuel.env.overrides.unset(format_option_key(NEW_OPTION), node=2)
    fuel.cloud.sync()
    assert "synced but not deployed" in fuel.cloud.cli("tenant", "show", "admin").out
