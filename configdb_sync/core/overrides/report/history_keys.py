"""Describe a change to the overrides key by key, for the history. This module performs no I/O."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from configdb_sync.basics.common.jsonvalues import ABSENT, JsonOrAbsent
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.common.value_format import format_value
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.expiry import format_time
from configdb_sync.core.overrides.model.history_entries import ArchivedChange, Change
from configdb_sync.core.overrides.model.key_changes import MAX_KEPT_LENGTH, NOT_KEPT, KeyChange, group_key_changes
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.report.results import ValueChange


def add_key_changes(
    change: Change, masker: Masker, nodes: Sequence[Node], effects: Iterable[ValueChange] | None = None
) -> Change:
    """Return the change with its ``key_changes``, unless it has them.

    ``effects`` are the changes to the nodes' effective data, which also show the values from Fuel. They are unknown for
    the changes of earlier releases and of adoptions. Each rule is then taken to change all nodes in its scope.
    """
    if change.key_changes is not None:
        return change
    by_rule = dict(_describe_rules(change, masker))
    if effects is None:
        changes = [
            replace(item, nodes=tuple(node.id for node in nodes if rule.scope.matches(node)))
            for rule, item in by_rule.items()
        ]
    else:
        changes = list(_describe_effects(effects, by_rule, nodes))
    described_keys = {item.key[0] for item in changes}
    changes += (
        KeyChange(masker.mask_path([block.key]), NOT_KEPT, NOT_KEPT, data_sources=(block.data_source,))
        for block in change.blocks
        if block.key not in described_keys
    )
    for old in change.rules if isinstance(change, ArchivedChange) else ():
        changes.append(KeyChange(old.key, NOT_KEPT, NOT_KEPT, applies_to=str(old.scope), reason=old.reason))
    return change.with_key_changes(group_key_changes(changes))


def _describe_rules(change: Change, masker: Masker) -> Iterator[tuple[Rule, KeyChange]]:
    """Yield each changed rule with its own old and new value."""
    change = change.split(lambda rule: rule.shown)
    old_rules, new_rules = ({rule.id: rule for rule in rules} for rules in (change.removed, change.added))
    for rule_id, rule in (old_rules | new_rules).items():
        targets = (rules[rule_id].target if rule_id in rules else ABSENT for rules in (old_rules, new_rules))
        before, after = (_format(masker.mask(rule.key, target)) for target in targets)
        expiry = f" until {format_time(rule.expires_at)}" if rule.expires_at else ""
        sources = (rule.data_source,) if rule.data_source else ()
        reason = rule.reason if rule_id in new_rules else None
        yield rule, KeyChange(masker.mask_path(rule.key), before, after, (), sources, f"{rule.scope}{expiry}", reason)


def _describe_effects(
    effects: Iterable[ValueChange], by_rule: dict[Rule, KeyChange], nodes: Iterable[Node]
) -> Iterator[KeyChange]:
    """Yield the effects with the details of their rules, and then the rules that have changed no node's value."""
    nodes_by_id, unseen = {node.id: node for node in nodes}, dict(by_rule)
    at_key: dict[KeyPath, list[Rule]] = defaultdict(list)
    below_key: dict[KeyPath, list[Rule]] = defaultdict(list)
    for rule, item in by_rule.items():
        at_key[item.key].append(rule)
        for depth in range(1, len(item.key)):
            below_key[item.key[:depth]].append(rule)
    for effect in effects:
        key, members = effect.key, [nodes_by_id[node_id] for node_id in effect.node_ids]
        rules = [*below_key[key], *(rule for depth in range(len(key)) for rule in at_key[key[: depth + 1]])]
        rules = [rule for rule in rules if any(map(rule.scope.matches, members))]
        if not rules and key[0] == CONFIGURATION_KEY and key[3:] == ("secret",):
            continue  # This parameter follows the option's value.
        yield replace(
            by_rule[max(rules, key=lambda rule: rule.precedence)] if rules else KeyChange(key, None, None),
            key=key,
            before=_format(effect.before),
            after=_format(effect.after),
            nodes=tuple(effect.node_ids),
            data_sources=(effect.data_source,),
        )
        for rule in rules:
            unseen.pop(rule, None)
    yield from unseen.values()


def _format(masked_value: JsonOrAbsent) -> str | None:
    return None if masked_value is ABSENT else format_value(masked_value, MAX_KEPT_LENGTH)
