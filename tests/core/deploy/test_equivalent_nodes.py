"""A list and a dry run read one of the nodes that are alike, and say the same as if they had read all."""

from collections.abc import Callable, Collection, Iterator
from contextlib import closing
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
from msgspec import structs

from configdb_sync.basics.hiera.gaps import HierarchyGap
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.ledger import ChangedList, CopiedValue, KeyDigest, Ledger
from configdb_sync.core.overrides.model.rule_set import NO_RULES
from configdb_sync.core.overrides.model.rules import Rule, Scope
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.render.rendering import render
from configdb_sync.core.overrides.tracking.count_validity import CountValidity
from configdb_sync.core.overrides.tracking.equivalent_nodes import digest_inputs
from configdb_sync.core.overrides.tracking.recorders import SyncTracker
from configdb_sync.core.overrides.tracking.rows import decode_nodes, encode_node
from configdb_sync.core.overrides.tracking.states import InputDigest
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.infrastructure.store.tracked_nodes import TrackedNodeStore
from tests.core.deploy.conftest import NEW_OPTION, FuelCloud, format_option_key
from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import CommandLine

NOW = datetime(2026, 1, 1, tzinfo=UTC)
PORT = ("nova", "port")
ASTUTE: dict[str, Any] = {"nova": {"port": 1, "host": "a"}, "uid": "1"}
NODE = NodeData(Node("1"), ("globals", "astute"), {"globals": {}, "astute": ASTUTE})


def digest(data: NodeData) -> frozenset[InputDigest]:
    rule = Rule(scope=Scope("node", "1"), key=PORT, value=7, author="alice", created_at=NOW)
    return digest_inputs(render(data, replace(NO_RULES, rules=(rule,)), NOW), [("removed",), ("configuration", "x")])


def add_values(**values: Any) -> dict[str, Any]:
    return {"values": {"globals": {}, "astute": ASTUTE | values}}


def test_keys_that_nobody_overrides_make_no_difference() -> None:
    assert digest(replace(NODE, **add_values(uid="2", nova={"port": 1, "host": "b"}))) == digest(NODE)


DIFFERENCES: dict[str, dict[str, Any]] = {
    "value": add_values(nova={"port": 2}),
    "type": add_values(nova={"port": True}),
    "missing leaf": add_values(nova={}),
    "parent": add_values(nova="text"),
    "value of a removed override": add_values(removed=1),
    "other option": add_values(configuration={"mysql": {}}),
    "filter of options": add_values(configuration_options={"a": 1}),
    "other file": {"values": {"globals": {"nova": {}}, "astute": ASTUTE}},
    "hierarchy": {"hierarchy": ("astute", "globals")},
    "gap": {"gaps": (HierarchyGap("a backend is unknown"),)},
    "services": {"missing_types": frozenset({"nova_config"})},
    "rendered block": {"rendered": {"astute": {"nova": {"port": 3}}}},
    "foreign block": {"foreign": {"astute": {"nova": {"port": 3}}}},
    "synced value": {"ledger": Ledger(synced=frozenset({KeyDigest(PORT, "astute", "x")}))},
    "copy": {"ledger": Ledger(copied=frozenset({CopiedValue(PORT, "x", "astute", PORT, "y")}))},
    "changed list": {"ledger": Ledger(changed_lists=frozenset({ChangedList("astute", PORT, "x", "y")}))},
}


@pytest.mark.parametrize("fields", DIFFERENCES.values(), ids=DIFFERENCES)
def test_all_that_an_override_depends_on_makes_a_difference(fields: dict[str, Any]) -> None:
    assert digest(replace(NODE, **fields)) != digest(NODE)


def report(cloud: Cloud) -> list[object]:
    statuses = cloud.env.overrides.list(include_removed=True)
    return [statuses, [list(status.nodes) for status in statuses], cloud.env.plan_rollout()]


def assert_same_as_reading_all(cloud: Cloud) -> set[str]:
    """Return the nodes that were read."""
    cloud.env.overrides.list()  # The first refresh may change what is deployed.
    with mock.patch.object(NodeData, "from_documents", wraps=NodeData.from_documents) as read_node:
        result = report(cloud)
    with mock.patch.object(CountValidity, "is_current", return_value=False):
        assert result == report(cloud)
    return {call.args[0].id for call in read_node.call_args_list}


@pytest.fixture
def cloud(tmp_path: Path, cli: CommandLine) -> Iterator[Cloud]:
    """Two nodes that are alike, with a pending rule."""
    with closing(Cloud(tmp_path / "trees", cli, dict(DEFAULT_SETTINGS))) as cloud:
        for node_id in (1, 2):
            cloud.add_node(node_id)
        cloud.sync()
        cloud.env.overrides.set("workers", 7, all_nodes=True)
        yield cloud


def test_node_stands_in_only_until_another_tool_writes(cloud: Cloud) -> None:
    assert assert_same_as_reading_all(cloud) == {"1"}
    cloud.put_overrides(2, "astute", {"workers": 3})
    assert assert_same_as_reading_all(cloud) == {"1", "2"}


def test_sync_renews_the_digests(cloud: Cloud) -> None:
    cloud.sync()
    assert assert_same_as_reading_all(cloud) == {"1"}
    cloud.rewrite(2, workers=3)
    cloud.sync()
    assert assert_same_as_reading_all(cloud) == {"1", "2"}


def test_node_whose_digests_do_not_cover_its_rules_is_read(cloud: Cloud) -> None:
    with closing(cloud.env.session.open_database()) as database:
        store = TrackedNodeStore(database, cloud.environment_id)
        store.update(
            store.load(),
            lambda bodies: {
                node_id: encode_node(structs.replace(node, inputs=frozenset()))
                for node_id, node in decode_nodes(bodies).items()
            },
        )
    cloud.env.overrides.set("nova.port", 7, all_nodes=True)
    assert assert_same_as_reading_all(cloud) == {"1", "2"}


def assert_equal_entries_are_shared(first: Collection[object], second: Collection[object]) -> None:
    assert first != second
    equal_entries = set(first) & set(second)
    assert len(set(map(id, first)) & set(map(id, second))) == len(equal_entries) > 0


def test_nodes_that_differ_in_one_key_share_the_memory_of_the_others(cloud: Cloud) -> None:
    """A run holds these entries for all nodes at once."""
    assert_equal_entries_are_shared(digest(NODE), digest(replace(NODE, **DIFFERENCES["value"])))

    cloud.env.overrides.set("nova.port", 7, node="2")
    cloud.sync()
    with closing(cloud.env.session.open_database()) as database:
        tracker = DeploymentTracker(database, cloud.environment_id)
        first, second = tracker.load().values()
        assert_equal_entries_are_shared(first.inputs, second.inputs)
        assert_equal_entries_are_shared(first.keys, second.keys)
        assert_equal_entries_are_shared(*tracker.list_keys().values())


def sync_without_tracking(fuel: FuelCloud) -> None:
    fuel.cloud.rewrite(3, workers=4)
    with mock.patch.object(SyncTracker, "record"):
        fuel.cloud.sync()


def rewrite(fuel: FuelCloud, **values: Any) -> None:
    fuel.cloud.rewrite(3, **values)
    fuel.cloud.sync()


def edit_to_value_of_rule(fuel: FuelCloud) -> None:
    for node_id in (2, 4):
        fuel.cloud.rewrite(node_id, external_ntp="b")
    fuel.cloud.edit(3, "astute", "external_ntp: a", "external_ntp: b")
    fuel.cloud.sync()
    fuel.env.overrides.set("external_ntp", "b", all_nodes=True)


def watch_a_wiped_node(fuel: FuelCloud) -> None:
    fuel.cloud.rewrite(3)
    fuel.cloud.cli("watch")


def take_back_own_rule(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 5, node=3)
    fuel.deploy(node=3)
    fuel.env.overrides.unset("workers", node=3)


def remove_rule_over_other_values(fuel: FuelCloud) -> None:
    fuel.env.overrides.unset("workers", all_nodes=True)
    rewrite(fuel, workers=4)


def set_option_beside_an_obstacle(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(format_option_key(NEW_OPTION), 5, role="compute")
    rewrite(fuel, configuration_options={"a": 1})


def lose_node(fuel: FuelCloud) -> None:
    fuel.cloud.remove_node(3)
    fuel.env.sync()


CHANGES: dict[str, Callable[[FuelCloud], object]] = {
    "a rule for the node": lambda fuel: fuel.env.overrides.set("nova.port", 3, node=3),
    "a former rule for the node": take_back_own_rule,
    "a raw override": lambda fuel: fuel.env.config.override({"workers": 9}, node=3),
    "another tool's override": lambda fuel: fuel.cloud.call_api("PUT", 3, "overrides", {"nova": {"port": 3}}),
    "another tool's value": lambda fuel: fuel.cloud.call_api("PUT", 3, "values", fuel.cloud.read(3) | {"workers": 4}),
    "a killed sync": sync_without_tracking,
    "Fuel's value": lambda fuel: rewrite(fuel, workers=4),
    "Fuel's structure": lambda fuel: rewrite(fuel, nova="text"),
    "Fuel's value under a removed rule": remove_rule_over_other_values,
    "an edit": edit_to_value_of_rule,
    "an obstacle to options": set_option_beside_an_obstacle,
    "the watch": watch_a_wiped_node,
    "a deployment": lambda fuel: fuel.deploy(node=3),
    "an offline node": lambda fuel: fuel.nailgun.get_node("3").update(online=False),
    "a missing node": lose_node,
    "expiry": lambda fuel: fuel.cloud.clock.advance(86400),
}


@pytest.mark.sample("a raw override-4", "a killed sync-4", "the watch-4", "an offline node-4")
@pytest.mark.slow
@pytest.mark.parametrize("node_count", [4])
@pytest.mark.parametrize("change", CHANGES)
def test_each_kind_of_change_shows_as_if_all_nodes_were_read(fuel: FuelCloud, change: str) -> None:
    fuel.env.overrides.set("workers", 7, all_nodes=True)
    fuel.env.overrides.set("nova.port", 7, role="compute", duration="1d")
    fuel.cloud.sync()
    assert assert_same_as_reading_all(fuel.cloud) == {"1", "2"}
    CHANGES[change](fuel)
    assert_same_as_reading_all(fuel.cloud)
    fuel.cloud.cli("status")
    assert "4" not in assert_same_as_reading_all(fuel.cloud)
    fuel.env.sync()
    assert_same_as_reading_all(fuel.cloud)
