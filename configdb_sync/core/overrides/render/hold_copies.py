"""Store the overrides that each held node keeps as a few groups, and choose those of nodes that are added later.

This module performs no I/O.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace

from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.core.overrides.model.holds import Copies
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.render.rendering import is_applicable


def group_copies(
    copies: Mapping[str, set[Rule]], nodes: Mapping[str, NodeData], rule_set: RuleSet, default: Copies | None = None
) -> tuple[Copies, ...]:
    """Return the value for ``Hold.copies`` that gives each node its overrides. Both mappings are by node ID."""
    default = default or _choose_default(copies.values(), nodes.values(), rule_set)
    groups: dict[Copies, list[str]] = defaultdict(list)
    for node_id, overrides in copies.items():
        if overrides != select_copies(default, nodes[node_id]):
            groups[Copies.build(overrides)].append(node_id)
    return (default, *(replace(group, node_ids=sort_ids(node_ids)) for group, node_ids in groups.items()))


def select_copies(copies: Copies, data: NodeData) -> set[Rule]:
    """Return the copies that apply to a node."""
    return {override for override in copies.rules if is_applicable(data, override)}


def sort_ids(node_ids: Iterable[str]) -> tuple[str, ...]:
    """Return node IDs in the order in which they are stored."""
    return tuple(sorted(node_ids, key=natural_sort_key))


def _choose_default(copies: Iterable[set[Rule]], nodes: Collection[NodeData], rule_set: RuleSet) -> Copies:
    """Return the copies for nodes that are added later: the most common version of each override.

    An override that sets a value of the rollout, or a failed value, is included only if all its nodes use it.
    """
    chosen: dict[object, Rule] = {}
    for override, count in Counter(override for overrides in copies for override in overrides).most_common():
        if not rule_set.is_unproven(override) or count == sum(is_applicable(data, override) for data in nodes):
            chosen.setdefault((override.id, override.data_source, override.parent), override)
    return Copies.build(chosen.values())
