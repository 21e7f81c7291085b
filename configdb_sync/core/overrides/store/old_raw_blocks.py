"""Convert the raw overrides of releases up to 0.1.5 to rules, without changing any node's files.

Such an override replaced its whole block. At a node's level, it also kept all rules for that block from the node. It
now becomes a rule like any raw block. Each remaining difference becomes a *kept* rule, which the operator can remove:
a key that the block lacked, or a copy of a value that has changed since.

This module performs no I/O.
"""

import json
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import cached_property
from itertools import groupby
from typing import NamedTuple

from configdb_sync.basics.common.jsonvalues import ABSENT, Json, JsonOrAbsent, find_changed_paths
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.configdb.client.model import OVERRIDES
from configdb_sync.core.inventory.keys import get_value, iter_leaves, overlaps_any
from configdb_sync.core.overrides.model.history_entries import BlockID, Change
from configdb_sync.core.overrides.model.raw_documents import build_mapping, is_copy
from configdb_sync.core.overrides.model.rules import Rule, Scope, build_keeping_rule, select_active_rules
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.render.rendering import find_base_block, get_blocks, render_overrides

_KEPT_REASON = "kept by the upgrade"


class _Address(NamedTuple):
    data_source: str
    levels: LevelPath
    key: str


@dataclass(frozen=True)
class OldRawBlock:
    """A raw override, in the form in which holds have stored it."""

    address: _Address
    value: Json = field(repr=False)

    def to_rule(self, level_count: int) -> Rule:
        """Return the rule that replaces the whole block, in an environment with this many levels."""
        source, levels, key = self.address
        return Rule(
            scope=Scope.for_levels(levels, level_count),
            key=(key,),
            value=self.value,
            data_source=source,
            author="another tool",
            created_at=datetime.fromtimestamp(0, UTC),
            replace=isinstance(self.value, dict),
            sent={key: self.value},
        )


@dataclass(frozen=True)
class OldRawBlocks:
    """The raw overrides of an environment, with the nodes' data and the changes that wrote them."""

    blocks: Mapping[BlockID, Json] = field(repr=False)
    changes: Mapping[BlockID, Change]
    nodes: Sequence[NodeData]
    level_count: int

    @cached_property
    def whole_rules(self) -> list[Rule]:
        """The rules that replace whole blocks as the raw overrides did, in the order of their precedence."""
        blocks = (
            OldRawBlock(_Address(source, levels, key), block) for (source, levels, _, key), block in self.blocks.items()
        )
        return sorted(
            (block.to_rule(self.level_count) for block in blocks),
            key=lambda rule: (rule.precedence[0], rule.scope.name),
        )

    def convert(self, rules: Collection[Rule], now: datetime) -> list[Rule]:
        """Return the rules that give every node the same values as the raw overrides, given the other ``rules``."""
        converted: list[Rule] = []
        for scope, group in groupby(self.whole_rules, lambda rule: rule.scope):
            nodes = [replace(data, missing_types=frozenset()) for data in self.nodes if scope.matches(data.node)]
            wholes = list(group)
            converted += (self._convert_block(whole, nodes, now) for whole in wholes)
            blocked = [
                rule
                for rule in rules
                if scope.kind == "node-level" and any(rule.key[:1] == whole.key for whole in wholes)
            ]
            for whole in wholes:
                # A raw override of the same key keeps a rule from adding that key to another file.
                keys = {
                    rule.key for data in nodes for rule in select_active_rules(blocked, data.node, now) if rule.key[1:]
                }
                keys = {key for key in keys if key[:1] == whole.key and get_value(whole.sent, key) is ABSENT}
                converted += (_keep(whole, whole.data_source, key, ABSENT, now) for key in sorted(keys))
            # Keeping a value in one file can change the copy of its block in another.
            for _ in wholes:
                kept = (rule for data in nodes for rule in self._iter_kept(data, wholes, [*converted, *blocked], now))
                converted = list({rule.id: rule for rule in (*converted, *kept)}.values())
        return converted

    def _convert_block(self, whole: Rule, nodes: Sequence[NodeData], now: datetime) -> Rule:
        source, (key,) = whole.data_source or "", whole.key
        current = [[find_base_block(data, get_blocks(data.values, key), source, key)] for data in nodes]
        # Syncs recorded the copies whose originals Fuel had changed.
        held_back = (entry for data in nodes for entry in json.loads(data.stored_ledger[0]).get("held_back", ()))
        stale = {tuple(path) for name, path, _ in held_back if name == source and path[1:]}
        leaves = iter_leaves(whole.value, whole.key)
        pinned = {
            path: leaf for path, leaf in leaves if not (overlaps_any(path, stale) or is_copy(path, leaf, current))
        }
        rule = replace(
            whole, value=build_mapping(pinned).get(key, {}), replace=pinned == {whole.key: {}}, created_at=now
        )
        change = self.changes.get((source, whole.scope.levels, OVERRIDES, key))
        return replace(rule, author=change.author, created_at=change.time, reason=change.reason) if change else rule

    def _iter_kept(
        self, data: NodeData, wholes: Sequence[Rule], rules: Collection[Rule], now: datetime
    ) -> Iterator[Rule]:
        """Yield a rule for each difference between what ``rules`` give a node, and what ``wholes`` used to give it."""
        raw_rules = [rule for rule in rules if rule.sent and rule.scope.matches(data.node)]
        new = render_overrides(data, select_active_rules(rules, data.node, now), raw_rules).effective
        for whole in {whole.key: whole for whole in wholes}.values():
            old = get_blocks(data.values, whole.key[0])
            old |= {
                rule.data_source or "": get_value(rule.sent, whole.key) for rule in raw_rules if rule.key == whole.key
            }
            for source in sorted(old.keys() & data.values.keys()):
                for path in find_changed_paths(get_value(new, (source, *whole.key)), old[source], whole.key):
                    value = get_value(old[source], path[1:])
                    is_replaced = value is ABSENT or get_value(new, (source, *path)) is not ABSENT
                    for key, leaf in [(path, value)] if is_replaced else iter_leaves(value, path):
                        yield _keep(whole, source, key, leaf, now)


def _keep(whole: Rule, source: str | None, key: KeyPath, value: JsonOrAbsent, now: datetime) -> Rule:
    return build_keeping_rule(whole.scope, source, key, value, now, author="configdb-sync", reason=_KEPT_REASON)
