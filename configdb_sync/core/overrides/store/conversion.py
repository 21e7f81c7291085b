"""Convert the documents that earlier releases stored in ConfigDB. No other package knows their formats.

========  ======  ==============  ===============================================================================
document  format  releases        difference from the next format
========  ======  ==============  ===============================================================================
rules     1       0.1.0, 0.1.1    No failed values.
rules     2       0.1.2           ``failures`` has each failed value with the rules that the nodes use instead.
rules     3       0.1.3, 0.1.4    ``attempts`` has the held values, and ``stable`` the previous overrides by key.
rules     4       0.1.5           A hold with ``old_values`` is still a hold of format 3.
rules     5       none            A mapping replaces the old value. Raw overrides are not rules.
ledger    1, 2    up to 0.1.5     ``pending`` lists the blocks that an interrupted rendering was about to write.
========  ======  ==============  ===============================================================================

Up to format 3, a hold kept certain *values* from the nodes, whereas it now freezes *keys*. Converting it therefore
needs the nodes' data, and so does converting raw overrides (see ``old_raw_blocks``). Every read converts a document in
memory, and the next change or sync stores the result.

This module performs no I/O.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass, fields, replace
from datetime import datetime
from typing import Annotated

import msgspec

from configdb_sync.basics.common import formats
from configdb_sync.basics.common.jsonvalues import ABSENT, Document, find_changed_paths
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.overrides.model.failures import ChangedLeaf, ChangedValue, FailedChange, FailedValue, Failure
from configdb_sync.core.overrides.model.history_entries import FAILURE_ACTION
from configdb_sync.core.overrides.model.holds import Copies, Hold, apply_holds, select_overlapping
from configdb_sync.core.overrides.model.ledger import Ledger, compute_digest
from configdb_sync.core.overrides.model.rule_set import RuleSet, check_rule_fields, parse_stored
from configdb_sync.core.overrides.model.rules import ALL_NODES, Rule, RuleID, select_active_rules
from configdb_sync.core.overrides.render.hold_copies import group_copies, sort_ids
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.render.rendering import get_blocks, is_applicable, render
from configdb_sync.core.overrides.store.old_raw_blocks import OldRawBlock, OldRawBlocks


@dataclass(frozen=True, kw_only=True)
class _Version2Failure(FailedValue):
    """A failed value. The nodes in ``allowed_ids`` use it, and all other nodes use the rules in ``fallbacks``."""

    key: Annotated[KeyPath, msgspec.Meta(min_length=1)]
    leaves: tuple[ChangedLeaf, ...]
    allowed_ids: tuple[str, ...] = ()
    fallbacks: tuple[Rule, ...] = ()


@dataclass(frozen=True, kw_only=True)
class _Version3Attempt:
    """A change whose rollout had not succeeded."""

    values: tuple[ChangedValue, ...]
    rollout_id: str = ""
    started_ids: tuple[str, ...] = ()
    failure: Failure | None = None
    is_corrected: bool = False


@dataclass(frozen=True, kw_only=True)
class _Version4Copies(Copies):
    """The previous overrides in a hold. A hold of values has only the digests of the raw overrides."""

    raw: tuple[OldRawBlock, ...] = ()
    raw_digests: tuple[str, ...] = ()


@dataclass(frozen=True, kw_only=True)
class _Version3Entry(_Version4Copies):
    """The previous overrides of one key. Without ``node_ids``, it applies to all other nodes."""

    key: Annotated[KeyPath, msgspec.Meta(min_length=1)]


@dataclass(frozen=True)
class _Version4Hold(Hold):
    """A hold of keys, or a hold of the values in ``old_values``."""

    copies: Annotated[tuple[_Version4Copies, ...], msgspec.Meta(min_length=1)]
    old_values: tuple[ChangedValue, ...] = ()


def parse_ledger(document: Document) -> Ledger:
    """Parse a ledger of any format. See ``Ledger.from_document``."""
    ledger = Ledger.from_document(document)
    if pending := document.get("pending"):
        return replace(ledger, rendered=ledger.rendered | Ledger.from_document({"rendered": pending}).rendered)
    return ledger


def is_outdated(rules_document: Document) -> bool:
    """Return whether a rules document has an earlier format."""
    return rules_document.get(formats.RULES.key) in range(1, formats.RULES.version)


def convert_rules(
    document: Document, read_old_raw_blocks: Callable[[RuleSet, Collection[str]], OldRawBlocks], now: datetime
) -> RuleSet:
    """Parse a rules document of an earlier format. Raises ``DamagedRulesError``.

    See ``OverrideStorage`` for ``read_old_raw_blocks``.
    """
    document = formats.RULES.add_version(document)
    if "holds" in document:
        rule_set, holds = RuleSet.from_document(document), parse_stored(document["holds"], list[_Version4Hold])
    else:
        rule_set, holds = _parse_version_3(document)
    history = tuple(
        replace(
            change,
            # Release 0.1.2 also recorded each retry of a failed value. The reason of such an entry still says so.
            action=FAILURE_ACTION if change.action == "retry" else change.action,
            removed=_replace_mappings(change.removed),
            added=_replace_mappings(change.added),
        )
        for change in rule_set.history
    )
    rule_set = replace(rule_set, rules=_replace_mappings(rule_set.rules), history=history, holds=())
    mappings = [rule for rule in rule_set.rules if rule.replace]
    keys = {key[0] for key in (*(key for hold in holds for key in hold.keys), *(rule.key for rule in mappings))}
    old = read_old_raw_blocks(rule_set, keys)
    rule_set = replace(
        rule_set,
        rules=tuple(sorted([*rule_set.rules, *old.convert(rule_set.rules, now)], key=lambda rule: rule.precedence)),
        kept_mappings=tuple(rule.id for rule in mappings if any(_drops_keys(rule, data) for data in old.nodes)),
    )
    # A rule that gave way to a raw block would no longer look removed, so its failure would count as corrected.
    raw_keys = {leaf.key for leaf in rule_set.leaves if leaf.scope.is_level}
    failures = (
        change.select([value for value in change.values if not (value.removed_scope and value.key in raw_keys)])
        for change in rule_set.failures
    )
    rule_set = replace(rule_set, failures=tuple(change for change in failures if change.values))
    return replace(rule_set, holds=tuple(_convert_hold(hold, rule_set, old, now) for hold in holds))


def convert_version(body: Document) -> Document:
    """Convert a stored ``OverrideVersion`` of any format. Raises ``msgspec.ValidationError``."""
    if "raw" not in msgspec.convert(body.get("copies"), dict[str, object]):
        return body
    # The number of levels is unknown here, and is nearly always 1.
    return {**body, "copies": msgspec.to_builtins(_convert_copies(msgspec.convert(body["copies"], _Version4Copies), 1))}


def _replace_mappings(rules: Iterable[Rule]) -> tuple[Rule, ...]:
    return tuple(replace(rule, replace=isinstance(rule.value, dict)) for rule in rules)


def _drops_keys(rule: Rule, data: NodeData) -> bool:
    values = (get_value(document, rule.key) for document in data.values.values() if rule.scope.matches(data.node))
    return any(
        get_value(rule.value, path) is ABSENT for value in values for path in find_changed_paths(value, rule.value)
    )


def _convert_copies(copies: _Version4Copies, level_count: int) -> Copies:
    rules = (*(block.to_rule(level_count) for block in copies.raw), *_replace_mappings(copies.rules))
    return Copies(node_ids=copies.node_ids, rules=rules)


def _parse_version_3(document: Document) -> tuple[RuleSet, list[_Version4Hold]]:
    """Parse a document of format 3 or earlier, and return its holds separately."""
    rule_set = RuleSet.from_document({**document, "failures": []})
    stored_failures, stored_entries = document.get("failures", ()), document.get("stable", ())
    attempts = parse_stored(document.get("attempts", ()), list[_Version3Attempt])
    entries = parse_stored(stored_entries, list[_Version3Entry])
    if old_failures := parse_stored(stored_failures, list[_Version2Failure]):
        attempts, entries = _convert_failures(rule_set, old_failures)
    check_rule_fields(document, (rule for failure in stored_failures for rule in failure.get("fallbacks", ())))
    check_rule_fields(document, (rule for entry in stored_entries for rule in entry.get("rules", ())))

    def collect_copies(node_ids: tuple[str, ...]) -> _Version4Copies:
        own_entries = [entry for entry in entries if not entry.node_ids]
        own_entries += (entry for entry in entries if not set(node_ids).isdisjoint(entry.node_ids))
        by_key = {entry.key: entry for entry in own_entries}.values()
        rules = tuple(rule for entry in by_key for rule in entry.rules)
        digests = tuple(digest for entry in by_key for digest in entry.raw_digests)
        return _Version4Copies(node_ids=node_ids, rules=rules, raw_digests=digests)

    groups = dict.fromkeys([(), *((node_id,) for entry in entries for node_id in entry.node_ids)])
    copies = tuple(map(collect_copies, groups))
    holds = [
        _Version4Hold(tuple(value.key for value in old.values), copies, old.started_ids, old.rollout_id, old.values)
        for old in attempts
    ]
    failures = tuple(
        FailedChange(old.values, old.failure, old.failure.node_ids, is_corrected=old.is_corrected)
        for old in attempts
        if old.failure
    )
    rollout_values = tuple(value for old in attempts if old.started_ids for value in old.values)
    return replace(rule_set, failures=failures, rollout_values=rollout_values), holds


def _convert_failures(
    rule_set: RuleSet, old_failures: Sequence[_Version2Failure]
) -> tuple[list[_Version3Attempt], list[_Version3Entry]]:
    """Convert the failures of format 2. Values that failed together share an attempt."""
    values_by_attempt: dict[_Version3Attempt, list[ChangedValue]] = defaultdict(list)
    fallbacks: list[Rule] = []
    for old in old_failures:
        failure = Failure(**{member.name: getattr(old, member.name) for member in fields(Failure)})
        attempt = _Version3Attempt(values=(), started_ids=old.allowed_ids, failure=failure)
        values_by_attempt[attempt].append(ChangedValue(old.key, old.label, old.leaves, None))
        fallbacks += old.fallbacks
    attempts = [replace(attempt, values=tuple(values)) for attempt, values in values_by_attempt.items()]

    # Release 0.1.2 applied every rule that did not contain a failed value. It applied a fallback rule only if none of
    # those rules had the same ID.
    keys = {old.key for old in old_failures} | {rule.key for rule in fallbacks}
    last_failed_at = max(old.time for old in old_failures)
    rules_by_key: dict[KeyPath, dict[RuleID, Rule]] = defaultdict(dict)
    for rule in (*rule_set.rules, *fallbacks):
        has_failed = any(all(leaf.is_set_by(rule) for leaf in old.leaves) for old in old_failures)
        if rule.key in keys and not has_failed and not rule.is_expired(last_failed_at):
            rules_by_key[rule.key].setdefault(rule.id, rule)
    return attempts, [_Version3Entry(key=key, rules=tuple(rules.values())) for key, rules in rules_by_key.items()]


def _convert_hold(hold: _Version4Hold, rule_set: RuleSet, old: OldRawBlocks, now: datetime) -> Hold:
    """Return a hold of keys that gives all existing nodes the same values as ``hold``."""
    groups = tuple(_convert_copies(copies, old.level_count) for copies in hold.copies)
    converted = Hold(hold.keys, groups, hold.free_ids, hold.rollout_id)
    blocks = select_overlapping(old.whole_rules, hold.keys)
    blocks.update(rule for copies in groups for rule in copies.rules if rule.scope.is_level)
    if not (hold.old_values or blocks):
        return converted
    # A raw override was held as a whole.
    keys = tuple(dict.fromkeys([*hold.keys, *sorted(rule.key for rule in blocks)]))
    nodes = {data.node.id: data for data in old.nodes}
    copies, free_ids = {}, {*hold.free_ids}
    for node_id, data in nodes.items():
        leaves = select_overlapping(select_active_rules(rule_set.rules, data.node, now), keys)
        current = {rule for rule in leaves if not rule.scope.is_level}
        current.update(rule for rule in select_overlapping(old.whole_rules, keys) if rule.scope.matches(data.node))
        if hold.old_values:
            kept = _list_kept_overrides(hold, data, current)
        else:
            kept = [*apply_holds(current, [replace(converted, free_ids=())], data.node)]
        copies[node_id] = _convert_kept_blocks(select_overlapping(kept, keys), current, leaves, data)
        own_hold = Hold(keys, (Copies.build(copies[node_id]),))
        if hold.old_values and not render(data, replace(rule_set, holds=(own_hold,)), now).held.causes:
            free_ids.add(node_id)
    # A node that is added later must not get the held values, even if no failure has been recorded for them.
    unproven = replace(rule_set, rollout_values=(*rule_set.rollout_values, *hold.old_values))
    return Hold(keys, group_copies(copies, nodes, unproven), sort_ids(free_ids), hold.rollout_id)


def _convert_kept_blocks(kept: set[Rule], current: set[Rule], leaves: set[Rule], data: NodeData) -> set[Rule]:
    """Return a held node's overrides, with the converted ``leaves`` in place of each raw block that is not held."""
    for block in (rule for rule in current if rule.scope.is_level):
        is_own, (key,) = block.scope.kind == "node-level", block.key
        # These two kinds of raw override could not be held.
        if block in kept or is_own or not (get_blocks(data.values, key) or key == CONFIGURATION_KEY):
            kept = {rule for rule in kept if rule.id != block.id}
            kept.update(
                leaf
                for leaf in leaves
                if (leaf.scope, leaf.key[0]) == (block.scope, key) and (is_own or leaf.data_source == block.data_source)
            )
    return {rule for rule in kept if is_applicable(data, rule)}


def _list_kept_overrides(hold: _Version4Hold, data: NodeData, overrides: Collection[Rule]) -> list[Rule]:
    """Apply a hold of values to a node's overrides. It affects only those that would set one of its values."""
    copies = next((group for group in hold.copies if data.node.id in group.node_ids), hold.copies[0])
    values = [value for value in hold.old_values if (value.removed_scope or ALL_NODES).matches(data.node)]
    changed = [
        other
        for other in overrides
        if not other.scope.is_level or compute_digest(other.value) not in copies.raw_digests
    ]
    setters = [override for override in changed if any(value.is_partly_set_by(override) for value in values)]
    removed_keys = {value.key for value in values if value.removed_scope} - {override.key for override in overrides}
    keys = {override.key for override in setters} | removed_keys
    ignored = {*setters, *(rule for rule in overrides if not rule.scope.is_level and rule.key in keys)}
    return [
        *(other for other in overrides if other not in ignored),
        *(rule for rule in _replace_mappings(copies.rules) if rule.key in keys),
    ]
