"""Warn about overrides that have expired, have no effect, cause stale values or match no node."""

from collections.abc import Collection, Iterator, Mapping

from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.common.stages import Stage
from configdb_sync.core.inventory.nodes import Inventory, Node, get_innermost_value
from configdb_sync.core.overrides.adoption import plan_adoption
from configdb_sync.core.overrides.model.rules import iter_rule_leaves
from configdb_sync.core.overrides.render.derived_values import GLOBALS
from configdb_sync.core.overrides.render.rendering import Rendering
from configdb_sync.core.overrides.report.warnings import (
    OverrideWarning,
    WarningKind,
    advise_forgetting,
    find_expiry_warnings,
    find_gap_warnings,
    find_globals_input_warnings,
    find_hold_warnings,
    find_stale_value_warnings,
    find_state_warnings,
)
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.core.sync.decide.decision import Decision
from configdb_sync.core.sync.read.active_rules import RunRules
from configdb_sync.core.sync.read.node import OpenNode


def find_override_warnings(
    node: OpenNode, rendering: Rendering, decisions: Mapping[str, Decision]
) -> Iterator[OverrideWarning]:
    """Yield the warnings about one node's overrides, given the planned changes to each data source."""
    file_values = {name: item.source.file_values for name, item in decisions.items() if item.source.document}
    # Skip unchanged files. If an expired value is waiting for the user's decision, a sync would not clear the warning.
    changed_sources = {change.data_source for change in node.plan.changes}
    changing_files = {name: values for name, values in file_values.items() if name in changed_sources}
    yield from find_expiry_warnings(rendering, changing_files)
    yield from find_state_warnings(rendering)
    yield from find_hold_warnings(rendering)
    yield from dict.fromkeys(find_gap_warnings(rendering, rendering.rules))
    yield from find_stale_value_warnings(rendering)
    # In the pre stage, Fuel's globals task has not run yet.
    if GLOBALS in file_values and node.options.stage is not Stage.PRE:
        targets = {name: item.target for name, item in decisions.items()}
        yield from find_globals_input_warnings(file_values, targets, file_values[GLOBALS])


def find_orphan_warnings(
    storage: OverrideStorage,
    inventory: Inventory,
    rules: RunRules,
    examined_nodes: Collection[Node],
    node_ids: Collection[str],
    *,
    can_forget: bool,
) -> Iterator[OverrideWarning]:
    """Yield warnings about overrides for nodes that are not in the environment.

    ``node_ids`` lists all nodes in the environment. ``examined_nodes`` lists the nodes that this sync examined.
    """

    def build_hint(node_name: str) -> str:
        alternative = advise_forgetting(node_name) if can_forget else "check that the node is running"
        return f"if the node was replaced, use `configdb-sync node replace OLD NEW`; otherwise, {alternative}"

    rule_set, levels = rules.rule_set, list(_list_abandoned_levels(inventory, examined_nodes, node_ids))
    if levels:
        rule_set = plan_adoption(storage, inventory, rule_set, rules.now, levels).rule_set
    orphans = {
        rule: rule.scope.name
        for rule in rule_set.rules
        if rule.scope.kind == "node" and rule.scope.name not in node_ids
    }
    orphans |= {leaf: path[-1][1] for path in levels for leaf in iter_rule_leaves(rule_set.list_raw_rules(path))}
    for rule, node_name in orphans.items():
        if not rule.is_expired(rules.now):
            message = f"{rule} reaches no node; {build_hint(node_name)}"
            yield OverrideWarning(WarningKind.ORPHANED, rule.key, message, rule.scope, rule.data_source)


def _list_abandoned_levels(
    inventory: Inventory, examined_nodes: Collection[Node], node_ids: Collection[str]
) -> Iterator[LevelPath]:
    """Yield the node levels in ConfigDB that do not belong to any node in ``node_ids``."""
    addresses = inventory.addresses
    level_values = {node.id: get_innermost_value(node.levels) for node in (*inventory.nodes, *examined_nodes)}
    occupied_values = {level_values.get(node_id) or addresses.get_level_value(node_id, None) for node_id in node_ids}
    if None in occupied_values:
        return  # Any raw override might belong to the node whose level is unknown.
    for levels in (*(node.levels for node in inventory.nodes), *inventory.vacant_levels):
        name, value = levels[-1]
        if name == addresses.node_level and value not in occupied_values:
            yield levels
