"""The part of a run that renders override rules for a node and keeps its ledger (U32)."""

from __future__ import annotations

import threading
from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from datetime import datetime
from itertools import product

from configdb_sync.basics.common.jsonvalues import Document, JsonOrAbsent, hash_value, is_json_equal
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import LevelPath, format_level_path, format_names
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.inventory.keys import get_value, is_prefix
from configdb_sync.core.inventory.nodes import Inventory, Node, get_innermost_value
from configdb_sync.core.overrides.derived_values import (
    GLOBALS,
    find_values_copied_to_globals,
    is_read_by_globals_task,
    is_still_in_globals,
)
from configdb_sync.core.overrides.ledger import CopiedValue, HeldBackValue, Ledger
from configdb_sync.core.overrides.node_data import Documents, NodeData
from configdb_sync.core.overrides.rendering import Rendering, render
from configdb_sync.core.overrides.rules import Rule, RuleSet, select_active_rules
from configdb_sync.core.overrides.secrets import build_masker
from configdb_sync.core.overrides.storage import OverrideStorage, check_rules_exist
from configdb_sync.core.overrides.warnings import (
    OverrideWarning,
    WarningKind,
    find_changed_lists,
    find_held_back_values,
)
from configdb_sync.core.sync.attribute.overridden_leaves import iter_written_changes
from configdb_sync.infrastructure.store.records import Record


class RunRules:
    """The override rules for one run. Expiry is evaluated at ``now`` for all nodes. Thread-safe."""

    def __init__(self, storage: OverrideStorage, masker: Masker, bookkeeping: Document, now: datetime) -> None:
        self._storage = storage
        self._lock = threading.Lock()
        self.now = now
        self.rule_set = storage.read_rules()
        self.masker = build_masker(masker, bookkeeping, self.rule_set)

    def get_current_rules(self, ledger: Ledger) -> RuleSet:
        """Return the rules to render for a node. Raises ``DamagedRulesError`` if the stored rules have been lost.

        If the node's ledger shows that another machine, such as a pipeline, has rendered a newer revision, the rules
        are read again, so that this run does not revert it.
        """
        with self._lock:
            if ledger.revision > self.rule_set.revision:
                self._reload_rules(self._storage)
            check_rules_exist(self.rule_set, ledger)
            return self.rule_set

    def has_secret_rule_ended(self, key: KeyPath, value: JsonOrAbsent) -> bool:
        """Return whether a value is secret, and a rule that gave it to the key was removed, replaced or has expired."""
        if self.masker.mask(key, value) == value:
            return False
        rule_set = self.rule_set
        rules = [
            rule
            for rule in (*rule_set.rules, *rule_set.former_rules)
            if is_prefix(rule.key, key) and is_json_equal(get_value(rule.target, key[len(rule.key) :]), value)
        ]
        rules_in_use = {*rule_set.rules, *rule_set.fallbacks}
        active_scopes = {rule.scope for rule in rules if rule in rules_in_use and not rule.is_expired(self.now)}
        return any(rule.scope not in active_scopes for rule in rules)

    def rerender_if_rules_changed(
        self, storage: OverrideStorage, rendering: Rendering, revision: int, data_sources: Collection[str]
    ) -> None:
        """Render a node's overrides again if the rules have changed since ``revision``, which this run just wrote.

        A pipeline that changed the rules may not have updated this node itself: renewing an expired rule writes nothing
        if its block is still stored. If the new rendering differs, the run's verification of the effective data fails,
        so the outdated file is not written.
        """
        with self._lock:
            self._reload_rules(storage)
            rule_set = self.rule_set
        if rule_set.revision != revision:
            ledger = storage.read_ledger(rendering.data.node.levels)
            check_rules_exist(rule_set, ledger)
            data = replace(rendering.data, rendered=rendering.overrides, ledger=ledger)
            storage.write_rendering(render(data, rule_set, self.now), rule_set.revision, data_sources)

    def _reload_rules(self, storage: OverrideStorage) -> None:
        """Read the rules again. If their revision has changed, use them and mask the secrets that they add."""
        rule_set = storage.read_rules()
        if rule_set.revision != self.rule_set.revision:
            self.rule_set, self.masker = rule_set, build_masker(self.masker, {}, rule_set)

    def compute_digest(self, node: Node, rule_set: RuleSet | None = None) -> str:
        """Return a digest of the rules that apply to a node, for its fingerprint."""
        rule_set = rule_set or self.rule_set
        rules = select_active_rules([*rule_set.rules, *rule_set.fallbacks], node, self.now)
        # A new reason ends the warning about a changed list, and the fingerprint keeps the warnings.
        digests = [rule.digest if rule.lists else rule.effect_digest for rule in rules]
        failures = [repr(failure) for failure in rule_set.failures if node.id not in failure.allowed_ids]
        return hash_value([*digests, *failures])


def add_stale_values_to_ledger(
    data: NodeData, stored_values: Documents, records: Mapping[str, Record], rules: Collection[Rule]
) -> Ledger:
    """Return the node's ledger, updated with the values that overrides make stale.

    These are Fuel's new values that a raw override or a rule's list holds back, and overridden values that Fuel has
    copied to ``globals``.

    Args:
        stored_values: The stored values of the data sources that are about to be uploaded.
        records: What earlier runs wrote to the node's files, by data source.
        rules: The rules in force on the node.
    """
    held_back: set[HeldBackValue] = set()
    for override in data.raw:
        data_source = override.address.data_source
        if override.hidden_by is None:
            held_back.update(
                find_held_back_values(data, override, stored_values.get(data_source, data.values[data_source]))
            )
    copies = {copy for copy in data.ledger.copied if is_still_in_globals(copy, data.values)}
    copies.update(_find_copies_of_written_values(data, stored_values, records))
    copies.update(_find_copies_of_repeated_values(data, stored_values, rules))
    lists = frozenset(entry for rule in rules for entry in find_changed_lists(data, rule, stored_values))
    return replace(data.ledger, held_back=frozenset(held_back), copied=frozenset(copies), changed_lists=lists)


def _find_copies_of_written_values(
    data: NodeData, stored_values: Documents, records: Mapping[str, Record]
) -> Iterator[CopiedValue]:
    """Yield the overrides that Fuel's task has read from its input files and put into a new ``globals``."""
    if GLOBALS not in stored_values:
        return  # The file has not changed, so it has no new copies.
    old_globals, new_globals = stored_values[GLOBALS], data.values[GLOBALS]
    for data_source in filter(is_read_by_globals_task, records):
        for key, value in iter_written_changes(records[data_source].overridden):
            yield from find_values_copied_to_globals(data_source, key, value, old_globals, new_globals)


def _find_copies_of_repeated_values(
    data: NodeData, stored_values: Documents, rules: Collection[Rule]
) -> Iterator[CopiedValue]:
    """Yield the values in ``globals`` that were Fuel's, and that only a rule still holds there.

    Suppose that both Fuel and a rule say ``debug: true``, and Fuel changes to false. ``globals`` does not change, but
    it now has its value from the rule.
    """
    globals_values = data.values.get(GLOBALS, {})
    for data_source, rule in product(filter(is_read_by_globals_task, stored_values), rules):
        path = (data_source, *rule.key)
        was_fuel_value = is_json_equal(get_value(stored_values, path), rule.target)
        is_fuel_value = is_json_equal(get_value(data.values, path), rule.target)
        if was_fuel_value and not is_fuel_value and stored_values[data_source]:
            yield from find_values_copied_to_globals(data_source, rule.key, rule.target, {}, globals_values)


def find_orphan_warnings(
    storage: OverrideStorage,
    inventory: Inventory,
    rules: RunRules,
    examined_nodes: Collection[Node],
    node_ids: Collection[str],
    *,
    can_forget: bool,
) -> Iterator[OverrideWarning]:
    """Yield a warning for the overrides of each node that is not in the environment.

    ``node_ids`` are all of the environment's nodes, and ``examined_nodes`` those that the run examined.
    """
    alternative = "`configdb-sync node forget`" if can_forget else "check that the node is running"
    hint = f"use `configdb-sync node replace OLD NEW` or {alternative}"
    for rule in rules.rule_set.rules:
        if rule.scope.kind == "node" and rule.scope.name not in node_ids and not rule.is_expired(rules.now):
            message = f"{rule} reaches no node; {hint}"
            yield OverrideWarning(WarningKind.ORPHANED, rule.key, message, rule.scope, rule.data_source)
    for levels in _list_abandoned_levels(inventory, examined_nodes, node_ids):
        key_paths = sorted({override.key for override in storage.read_raw_overrides(levels)})
        if key_paths:
            subject = f"the raw overrides of {format_names(map(format_key, key_paths))} at {format_level_path(levels)}"
            yield OverrideWarning(WarningKind.ORPHANED, key_paths[0], f"{subject} reach no node; {hint}", levels)


def _list_abandoned_levels(
    inventory: Inventory, examined_nodes: Collection[Node], node_ids: Collection[str]
) -> Iterator[LevelPath]:
    """Yield the stored levels of single nodes that belong to none of the environment's ``node_ids``."""
    addresses = inventory.addresses
    level_values = {node.id: get_innermost_value(node.levels) for node in (*inventory.nodes, *examined_nodes)}
    occupied_values = {level_values.get(node_id) or addresses.get_level_value(node_id, None) for node_id in node_ids}
    if None in occupied_values:
        return  # Any raw override might belong to the node whose level is unknown.
    for levels in (*(node.levels for node in inventory.nodes), *inventory.vacant_levels):
        name, value = levels[-1]
        if name == addresses.node_level and value not in occupied_values:
            yield levels
