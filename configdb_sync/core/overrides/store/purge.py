"""Erase the rules for a tenant's data sources when the tenant is purged.

This module bypasses ``OverrideEditor.change``, because that method would keep the removed values in the history.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from collections.abc import Set as AbstractSet
from dataclasses import replace
from datetime import datetime
from functools import partial
from typing import Any

from configdb_sync.basics.common.names import BOOKKEEPING_DATA_SOURCE, PURGE_COMMENT
from configdb_sync.core.inventory.keys import overlaps_any
from configdb_sync.core.overrides.model.failures import ChangedValue
from configdb_sync.core.overrides.model.history_entries import PURGE_ACTION, ArchivedChange, ArchivedRule, Change
from configdb_sync.core.overrides.model.holds import Copies
from configdb_sync.core.overrides.model.key_changes import drop_sources
from configdb_sync.core.overrides.model.rule_set import NO_RULES, DamagedRulesError, RuleSet
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.render.rendering import find_target_sources
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.errors import ConcurrentChangeError


def purge_rules(storage: OverrideStorage, sources: AbstractSet[str], now: datetime) -> int:
    """Erase the rules that apply only to ``sources``, including their history, and return how many were erased.

    Call this function before deleting the data sources, because their values determine where a rule applies. It is safe
    to call again after a ``ConfigDBError``.
    """
    if BOOKKEEPING_DATA_SOURCE not in storage.definitions:
        return 0
    purges_all_sources = sources >= set(storage.data_sources)
    rule_count = _purge_rules_document(storage, sources, now, purges_all_sources=purges_all_sources)
    # The archive comes last, because until now another master could have copied the old history into it.
    if purges_all_sources:
        storage.archive.purge(lambda _: ())
    else:
        purged_rules = _select_archived_rules(storage, sources, now)
        storage.archive.purge(partial(_strip_changes, purged_rules, sources))
    return rule_count


def _purge_rules_document(
    storage: OverrideStorage, sources: AbstractSet[str], now: datetime, *, purges_all_sources: bool
) -> int:
    document, etag = storage.read_rules_document()
    if not document:
        return 0
    try:
        current = storage.parse_rules(document)
    except DamagedRulesError:
        if not purges_all_sources:
            raise
        current = NO_RULES
    # Keep the list of sensitive keys, because their values remain in the nodes' files until the next sync.
    new_rule_set = (
        replace(current, rules=(), history=(), holds=(), failures=(), rollout_values=())
        if purges_all_sources
        else _without_rules_of_sources(storage, current, sources)
    )
    # Write even if no rule is affected: older versions of the document may have rules that the history has dropped.
    change = Change(revision=current.revision + 1, action=PURGE_ACTION, author="configdb-sync", time=now)
    if not storage.write_rules(new_rule_set.apply(change), document, etag, PURGE_COMMENT):
        raise ConcurrentChangeError("the override rules changed during the purge", hint="try again")
    return len(current.rules) - len(new_rule_set.rules)


def _without_rules_of_sources(storage: OverrideStorage, rule_set: RuleSet, sources: AbstractSet[str]) -> RuleSet:
    """Return the rule set without the rules and history entries that concern only ``sources``."""
    rules = {*rule_set.rules, *(rule for change in rule_set.history for rule in (*change.removed, *change.added))}
    rules.update(rule_set.held_rules)
    purged_rules = _select_purged_rules(storage, rules, sources)

    def drop_purged(candidates: tuple[Rule, ...]) -> tuple[Rule, ...]:
        return tuple(rule for rule in candidates if rule not in purged_rules)

    def drop_purged_values(values: Iterable[ChangedValue]) -> tuple[ChangedValue, ...]:
        # The labels contain the values.
        return tuple(value for value in values if not any(map(value.is_partly_set_by, purged_rules)))

    def drop_purged_copies(copies: Copies) -> Copies:
        return replace(copies, rules=drop_purged(copies.rules))

    holds = (replace(hold, copies=tuple(map(drop_purged_copies, hold.copies))) for hold in rule_set.holds)
    failures = (change.select(drop_purged_values(change.values)) for change in rule_set.failures)
    return replace(
        rule_set,
        rules=drop_purged(rule_set.rules),
        history=tuple(_strip_changes(purged_rules, sources, rule_set.history)),
        holds=tuple(holds),
        failures=tuple(change for change in failures if change.values),
        rollout_values=drop_purged_values(rule_set.rollout_values),
    )


def _select_archived_rules(storage: OverrideStorage, sources: AbstractSet[str], now: datetime) -> set[ArchivedRule]:
    """Return the rules in the archive that concern only ``sources``."""
    # The data sources of a rule do not depend on its value, which the archive lacks.
    rules = {
        rule: Rule(scope=rule.scope, key=rule.key, value=None, data_source=rule.data_source, author="", created_at=now)
        for change in storage.archive.iter_changes()
        for rule in change.rules
    }
    purged_rules = _select_purged_rules(storage, set(rules.values()), sources)
    return {archived_rule for archived_rule, rule in rules.items() if rule in purged_rules}


def _strip_changes[C: Change](
    purged_rules: AbstractSet[Rule | ArchivedRule], sources: AbstractSet[str], changes: Iterable[C]
) -> Iterator[C]:
    """Yield the changes without ``purged_rules`` and the blocks of ``sources``. Omit a change that had nothing else."""
    for change in changes:
        names = ("rules",) if isinstance(change, ArchivedChange) else ("removed", "added")
        kept: dict[str, Any] = {"blocks": tuple(block for block in change.blocks if block.data_source not in sources)}
        kept |= {name: tuple(rule for rule in getattr(change, name) if rule not in purged_rules) for name in names}
        if any(kept.values()) or not change.keys:
            yield _drop_key_changes(replace(change, **kept), change, sources)


def _drop_key_changes[C: Change](stripped: C, original: Change, sources: AbstractSet[str]) -> C:
    """Return ``stripped`` without the values in ``sources``, and without those of the rules that it has lost."""
    if original.key_changes is None:
        return stripped
    lost_keys = set(original.keys).difference(stripped.keys)
    kept = drop_sources(original.key_changes, sources)
    return stripped.with_key_changes(
        item for item in kept if item.data_sources or not overlaps_any(item.key, lost_keys)
    )


def _select_purged_rules(storage: OverrideStorage, rules: set[Rule], sources: AbstractSet[str]) -> set[Rule]:
    """Return the rules that apply only to ``sources``.

    A rule is omitted if it neither specifies a data source nor matches a node.
    """
    sources_by_rule = defaultdict(set, {rule: {rule.data_source} for rule in rules if rule.data_source})
    if rules_without_source := rules - sources_by_rule.keys():
        inventory = storage.load_inventory()
        for data in storage.read_nodes(inventory, inventory.nodes):
            for rule in rules_without_source:
                if rule.scope.matches(data.node):
                    sources_by_rule[rule].update(find_target_sources(data, rule))
    return {rule for rule, targets in sources_by_rule.items() if targets and targets <= sources}
