"""Decide which rules replace raw overrides (U32). No I/O.

A raw override blocks every rule on its top-level key. So the raw overrides of one key at one level are adopted
together or not at all, and each top-level key is planned separately.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cached_property

from configdb_sync.common.jsonvalues import ABSENT, JsonOrAbsent, find_changed_paths, is_json_equal
from configdb_sync.errors import SettingsError
from configdb_sync.hiera.keys import KeyPath, format_key
from configdb_sync.inventory.keys import get_value, is_overlapping, is_prefix, iter_leaves
from configdb_sync.overrides.ledger import compute_digest
from configdb_sync.overrides.legacy import LegacyEntry, Note, StandingOverride
from configdb_sync.overrides.node_data import NodeData, RawAddress, RawOverride
from configdb_sync.overrides.rendering import Blocks, apply_rules, find_base_block, get_block_value, get_blocks, render
from configdb_sync.overrides.rules import ALL_NODES, Rule, Scope, select_active_rules


@dataclass(eq=False)
class _NotAdoptableError(SettingsError):
    """The reason why an override stays raw."""

    hint: str = ""


@dataclass
class BlockPlan:
    """What happens to the overrides of one top-level key.

    Attributes:
        rules: The rules to add.
        skipped: The reason for each raw override that stays raw. All others are adopted.
        standing_obstacle: Why standing overrides cannot be adopted, if so.
        notices: Additional messages for the user.
    """

    rules: list[Rule] = field(default_factory=list)
    skipped: dict[RawAddress, str] = field(default_factory=dict)
    standing_obstacle: str | None = None
    notices: list[str] = field(default_factory=list)


@dataclass(frozen=True)
class BlockPlanner:
    """Plans the adoption of one top-level key. ``overrides``, ``rules`` and ``legacy`` hold only that key.

    Attributes:
        nodes: The selected nodes.
        is_whole_environment: Whether rules for all nodes may be created.
        create_rule: Creates a rule from a scope, data source, key and value. Raises ``SettingsError`` if it is invalid.
    """

    key: str
    overrides: Sequence[RawOverride]
    rules: Sequence[Rule]
    legacy: Sequence[LegacyEntry] = field(repr=False)
    nodes: Sequence[NodeData]
    is_whole_environment: bool
    create_rule: Callable[[Scope, str, KeyPath, JsonOrAbsent], Rule]
    now: datetime

    def plan(self) -> BlockPlan:
        """Return the plan. Rules for all nodes are planned first, so that node rules cover only the exceptions."""
        obstacle = "it applies to all nodes; adopt it without selecting nodes or roles"
        if self.is_whole_environment:
            try:
                return self._plan_for_all_nodes()
            except SettingsError as error:
                obstacle = error.message
        skipped = {override.address: obstacle for override in self.overrides if not override.address.levels}
        return self._add_node_rules(
            BlockPlan(skipped=skipped, standing_obstacle=obstacle if self._standing_overrides else None), []
        )

    @cached_property
    def _standing_overrides(self) -> list[StandingOverride]:
        return [entry for entry in self.legacy if isinstance(entry, StandingOverride)]

    def _plan_for_all_nodes(self) -> BlockPlan:
        """Plan rules for all nodes, then for single nodes. Raises ``SettingsError`` if the former are impossible."""
        plan, shared_rules = BlockPlan(), []
        for standing_override in self._standing_overrides:
            blocks = [get_value(data.values, (standing_override.data_source, self.key)) for data in self.nodes]
            if all(_truncate_at_list(block, standing_override.key) == standing_override.key for block in blocks):
                shared_rules.append(
                    self.create_rule(
                        ALL_NODES, standing_override.data_source, standing_override.key, standing_override.value
                    )
                )
            else:
                plan.notices.append(
                    f"{format_key(standing_override.key)} is inside a list, so nodes added later will not get it"
                )
        for override in self.overrides:
            if not override.address.levels:
                nodes_and_overrides = [
                    (data, raw) for data in self.nodes for raw in data.raw if raw.address == override.address
                ]
                if not nodes_and_overrides:
                    raise _NotAdoptableError(f"no known node reads the data source {override.address.data_source!r}")
                changed_keys = {key for data, raw in nodes_and_overrides for key in _find_changed_leaves(data, raw)}
                stale_keys = {key for data, raw in nodes_and_overrides for key in _find_outdated_keys(data, raw)}
                shared_rules += self._create_rules(ALL_NODES, override, changed_keys, stale_keys)
        plan.rules += self._drop_existing_rules(shared_rules)
        self._add_node_rules(plan, shared_rules)
        for data in self.nodes:
            active_addresses = [
                raw.address for raw in data.raw if raw.address.key == self.key and raw.hidden_by is None
            ]
            if any(address in plan.skipped for address in active_addresses) and not all(
                address.levels for address in active_addresses
            ):
                raise _NotAdoptableError(f"another raw override on node {data.node.id} would block its rules")
        return plan

    def _add_node_rules(self, plan: BlockPlan, shared_rules: Sequence[Rule]) -> BlockPlan:
        """Add each node's rules to ``plan`` and return it. ``shared_rules`` are the new rules for all nodes."""
        known_levels = {(), *(data.node.levels for data in self.nodes)}
        for override in self.overrides:
            if override.address.levels not in known_levels:
                plan.skipped[override.address] = "its level is neither the environment nor a known node"
        other_rules = [*self.rules, *plan.rules]
        for data in self.nodes:
            overrides = [
                raw for raw in data.raw if (raw.address.levels, raw.address.key) == (data.node.levels, self.key)
            ]
            if overrides:
                try:
                    self._check_no_skipped_override_blocks(data, plan)
                    plan.rules += self._build_node_rules(data, overrides, shared_rules, other_rules)
                except SettingsError as error:
                    plan.skipped |= {override.address: error.message for override in overrides}
        return plan

    def _check_no_skipped_override_blocks(self, data: NodeData, plan: BlockPlan) -> None:
        """Raise ``SettingsError`` if a node's rules depend on an override that the plan leaves unadopted."""
        for raw in data.raw:
            if raw.address in plan.skipped and not raw.is_hidden_by_values:
                raise _NotAdoptableError(f"the raw override {raw.address.location} would block its rules")
            if plan.standing_obstacle and any(entry.matches(raw) for entry in self._standing_overrides):
                raise _NotAdoptableError(plan.standing_obstacle)

    def _build_node_rules(
        self,
        data: NodeData,
        overrides: Sequence[RawOverride],
        shared_rules: Sequence[Rule],
        other_rules: Sequence[Rule],
    ) -> list[Rule]:
        """Return the rules that replace one node's raw overrides. Raises ``SettingsError`` if there can be none."""
        permanent_rules = [
            rule for rule in select_active_rules(other_rules, data.node, self.now) if not rule.expires_at
        ]
        blocks, _ = apply_rules(data, self.key, permanent_rules)
        scope = Scope("node", data.node.id)
        rules: list[Rule] = []
        ranks_by_source = {source: rank for rank, source in enumerate(data.hierarchy)}
        for override in sorted(
            overrides, key=lambda raw: ranks_by_source.get(raw.address.data_source, -1), reverse=True
        ):
            # Repeating Fuel's value also needs a rule if it overrules an all-nodes rule or a lower data source.
            keys = {*_find_changed_leaves(data, override), *_find_keys_set_by_both(override, shared_rules)}
            keys = {key for key in keys if not _is_value_redundant(data, blocks, override, key)}
            keys |= _find_keys_set_by_both(override, rules)
            rules += self._create_rules(scope, override, keys, set(_find_outdated_keys(data, override)))
        rules = self._drop_existing_rules(rules)
        block_reasons = render(replace(data, raw=(), keys={self.key}), [*other_rules, *rules], self.now).blocked
        for rule in rules:
            if rule in block_reasons:
                raise _NotAdoptableError(f"{rule} would be blocked by {block_reasons[rule]}")
        return rules

    def _create_rules(
        self, scope: Scope, override: RawOverride, changed_keys: set[KeyPath], stale_keys: set[KeyPath]
    ) -> Iterator[Rule]:
        """Yield a rule for each key that the override's author meant to change."""
        keys = {key for key in changed_keys if not any(is_prefix(stale_key, key) for stale_key in stale_keys)}
        legacy_entries = [entry for entry in self.legacy if entry.refers_to_block(override.address)]
        matching_entries = [entry for entry in legacy_entries if entry.matches(override)]
        notes_by_key = {
            _truncate_at_list(override.value, entry.key): entry for entry in matching_entries if isinstance(entry, Note)
        }
        if matching_entries:
            # The earlier version copied the rest of the block, which differs only because Fuel has changed since.
            named_keys = [entry.key for entry in legacy_entries if isinstance(entry, Note) or entry in matching_entries]
            keys = {key for key in keys if any(is_overlapping(key, named_key) for named_key in named_keys)}
            keys |= {key for key in notes_by_key if not isinstance(get_block_value(override.value, key), dict)}
        for key in sorted(keys):
            rule = self.create_rule(scope, override.address.data_source, key, get_block_value(override.value, key))
            if covering_notes := [
                notes_by_key[noted_key] for noted_key in sorted(notes_by_key, key=len) if is_prefix(noted_key, key)
            ]:
                note = covering_notes[-1]
                rule = replace(rule, reason=note.reason or rule.reason, author=note.author, created_at=note.time)
                rule = replace(rule, expires_at=note.until, manager=note.file)
            yield rule

    def _drop_existing_rules(self, rules: Sequence[Rule]) -> list[Rule]:
        """Return those of ``rules``, all of one scope, that do not exist yet. Raises ``SettingsError`` on conflict."""
        if len({rule.data_source for rule in rules}) > 1:
            # A scope has only one rule per key, which must then serve all data sources.
            rules = [replace(rule, data_source=None) for rule in rules]
        other_rules = [old_rule for old_rule in self.rules if not any(_is_equivalent(old_rule, rule) for rule in rules)]
        new_rules: list[Rule] = []
        for rule in rules:
            if any(_is_equivalent(old_rule, rule) for old_rule in (*self.rules, *new_rules)):
                continue
            if any(other.key == rule.key for other in new_rules):
                raise _NotAdoptableError(f"{format_key(rule.key)} has several overrides with different values")
            for old_rule in other_rules:
                if old_rule.scope == rule.scope and is_overlapping(old_rule.key, rule.key):
                    raise _NotAdoptableError(f"it conflicts with {old_rule}")
            new_rules.append(rule)
        return new_rules


def _find_changed_leaves(data: NodeData, override: RawOverride) -> Iterator[KeyPath]:
    """Yield the leaves that a raw override sets or removes, compared with a node's own values."""
    source, _, top_key = override.address
    blocks = get_blocks(data.values, top_key)
    base = find_base_block(data, blocks, source, top_key)
    for key in find_changed_paths(base, override.value, (top_key,)):
        value = get_block_value(override.value, key)
        if value is ABSENT:
            # Omitting a key removes it only if the block really replaces the node's own.
            if source in blocks and override.hidden_by is None:
                yield key
        elif get_block_value(base, key) is ABSENT:
            yield from (leaf for leaf, _ in iter_leaves(value, key))
        else:
            yield key


def _find_outdated_keys(data: NodeData, override: RawOverride) -> Iterator[KeyPath]:
    """Yield the keys at which a raw override only repeats a value that Fuel has changed since."""
    for source, key, digest in data.ledger.held_back:
        is_in_block = (source, key[0]) == (override.address.data_source, override.address.key)
        if is_in_block and digest == compute_digest(get_block_value(override.value, key)):
            yield key


def _find_keys_set_by_both(override: RawOverride, rules: Iterable[Rule]) -> set[KeyPath]:
    """Return the keys of those ``rules`` for which the raw override also has a value."""
    return {rule.key for rule in rules if get_block_value(override.value, rule.key) is not ABSENT}


def _is_value_redundant(data: NodeData, blocks: Blocks, override: RawOverride, key: KeyPath) -> bool:
    """Return whether ``blocks`` already give ``key`` the value that it has in the raw override."""
    block = find_base_block(data, blocks, override.address.data_source, key[0])
    return is_json_equal(get_block_value(block, key), get_block_value(override.value, key))


def _is_equivalent(existing: Rule, rule: Rule) -> bool:
    """Return whether an existing rule already has the effect of ``rule``."""
    return (
        (existing.id, existing.expires_at) == (rule.id, rule.expires_at)
        and existing.data_source in {None, rule.data_source}
        and is_json_equal(existing.target, rule.target)
    )


def _truncate_at_list(block: JsonOrAbsent, key: KeyPath) -> KeyPath:
    """Shorten a key to the first list on its path, because rules replace entire lists."""
    return next((key[:end] for end in range(1, len(key)) if isinstance(get_value(block, key[1:end]), list)), key)
