"""Decide which overrides are blocked on a node because their rollout has not succeeded (U39).

An *attempt* records the change that an unfinished or failed rollout tried to deploy. The change is blocked on a node if
both conditions hold:

- The overrides would give the node one of the attempt's values, and the node does not use that value yet.
- The node's batch has not started.

For every key in the attempt, the node then keeps the overrides that it used before the change. These are called its
*stable overrides*.

``render`` enforces the block. Syncs, the stages in Fuel deployments, ``deploy`` and ConfigDB's effective data all
depend on ``render``, so they cannot bypass it. The ``attempts`` module maintains the attempts.

This module performs no I/O.
"""

from __future__ import annotations

import shlex
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from datetime import datetime
from typing import TypeAlias

from configdb_sync.basics.common.jsonvalues import ABSENT, JsonOrAbsent
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.inventory.keys import get_value, is_overlapping, is_prefix
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.ledger import compute_digest
from configdb_sync.core.overrides.node_data import NodeData, RawAddress, RawOverride
from configdb_sync.core.overrides.node_services import is_service_missing
from configdb_sync.core.overrides.rules import (
    Attempt,
    AttemptedLeaf,
    AttemptedValue,
    FailedValue,
    Rule,
    RuleSet,
    StableOverrides,
    select_active_rules,
)

FAILURE_HINT = "correct the change, or try it again with `configdb-sync deploy --retry`"
UNFINISHED_HINT = "if no rollout is running, continue with `configdb-sync deploy`"
UNFINISHED_CAUSE = "a rollout that has not succeeded yet"
NOT_BLOCKED = "Fuel can still apply it to more nodes"

Override: TypeAlias = Rule | RawOverride


@dataclass(frozen=True)
class NodeOverrides:
    """A set of overrides for one node. The ``rules`` are sorted in the order in which they are applied."""

    node: Node
    rules: Sequence[Rule]
    raw: Sequence[RawOverride]
    _setters: dict[KeyPath, dict[AttemptedLeaf, list[Override]]] = field(default_factory=dict, init=False, repr=False)

    @classmethod
    def from_rules(cls, data: NodeData, rules: Iterable[Rule], now: datetime) -> NodeOverrides:
        """Return the overrides that a node would get at ``now`` if nothing were blocked."""
        active_rules = [
            rule for rule in select_active_rules(rules, data.node, now) if not is_for_missing_service(data, rule)
        ]
        return cls(data.node, active_rules, [raw for raw in data.visible_raw if not is_for_missing_service(data, raw)])

    @classmethod
    def from_stable(cls, data: NodeData, entries: Collection[StableOverrides]) -> NodeOverrides:
        """Return the overrides that a node keeps while a change is blocked, from its ``RuleSet.stable`` entries."""
        rules = [rule for entry in entries for rule in entry.rules if not is_for_missing_service(data, rule)]
        digests = {(entry.key, digest) for entry in entries for digest in entry.raw_digests}
        raw = [raw for raw in data.visible_raw if (raw.key, compute_digest(raw.value)) in digests]
        return cls(data.node, sorted(rules, key=lambda rule: rule.precedence), raw)

    def add(self, override: Override) -> NodeOverrides:
        """Return a copy of these overrides that includes one more."""
        if isinstance(override, Rule):
            return replace(self, rules=sorted([*self.rules, override], key=lambda rule: rule.precedence))
        return replace(self, raw=[*self.raw, override])

    def list_deciding(self, key: KeyPath) -> list[Override]:
        """Return the overrides that determine a key's value.

        The list has more than one item if the overrides apply to different data sources.
        """
        raw_overrides = [raw for raw in self.raw if is_prefix(raw.key, key)]
        deciding: list[Override] = [*raw_overrides]
        # No rule is applied to a top-level key that has a raw override at the node's own level.
        if all(raw.address.levels != self.node.levels for raw in raw_overrides):
            for rule in self.rules:
                if is_prefix(rule.key, key):
                    unaffected = (other for other in deciding if rule.data_source not in {None, _get_source(other)})
                    deciding = [*unaffected, rule]
        return deciding

    def list_setters(self, value: AttemptedValue) -> list[Override]:
        """Return the overrides that set ``value``, which a rollout tried to deploy.

        Returns an empty list if the overrides do not set ``value``, or set only some of its keys.
        """
        setters: list[Override] = []
        for leaf in value.leaves:
            leaf_setters = self._index_setters(leaf.key).get(leaf)
            if leaf_setters is None:
                return []
            setters += leaf_setters
        return setters

    def _index_setters(self, key: KeyPath) -> Mapping[AttemptedLeaf, list[Override]]:
        """Return the overrides that determine a key's value, indexed by the value that they set.

        The index is cached because a single attempt can require a thousand lookups.
        """
        if key not in self._setters:
            self._setters[key] = {}
            for override in self.list_deciding(key):
                self._setters[key].setdefault(AttemptedLeaf.from_override(key, override), []).append(override)
        return self._setters[key]

    def has(self, value: AttemptedValue) -> bool:
        """Return whether these overrides include a change that a rollout tried to deploy.

        If the change removed a rule, the result is true if the node is in that rule's scope and the key is no longer
        overridden.
        """
        if value.removed_scope is None:
            return bool(self.list_setters(value))
        overrides: list[Override] = [*self.raw, *self.rules]
        return value.removed_scope.matches(self.node) and all(override.key != value.key for override in overrides)

    def introduces(self, value: AttemptedValue, stable: NodeOverrides) -> bool:
        """Return whether these overrides set ``value`` and the node's previous (``stable``) overrides do not.

        Data sources are compared too. For example, the result is true if ``stable`` sets the value only in ``astute``,
        and these overrides also set it in ``globals``.
        """
        if not self.has(value):
            return False
        new_sources, old_sources = (set(map(_get_source, side.list_setters(value))) for side in (self, stable))
        return not (stable.has(value) and (None in old_sources or new_sources <= old_sources))


def _get_source(override: Override) -> str | None:
    return override.data_source if isinstance(override, Rule) else override.address.data_source


@dataclass(frozen=True)
class BlockedChanges:
    """The changes that are blocked on a node by unfinished or failed rollout attempts.

    Attributes:
        attempts: The attempts that block at least one value.
        values: The blocked values, each mapped to the attempt that blocks it.
        keys: The keys for which the node keeps its stable (previous) overrides.
        raw: The raw overrides that set one of the blocked values.
        stable_rules: The rules that the node continues to use for ``keys``.
        unstoppable: The overrides in ``raw`` that reach the node anyway. See ``find_covering_block``.
    """

    attempts: Sequence[Attempt] = ()
    values: Mapping[AttemptedValue, Attempt] = field(default_factory=dict)
    keys: Mapping[KeyPath, Attempt] = field(default_factory=dict)
    raw: Mapping[RawAddress, Attempt] = field(default_factory=dict)
    stable_rules: Sequence[Rule] = ()
    unstoppable: frozenset[RawAddress] = frozenset()

    @property
    def failures(self) -> tuple[FailedValue, ...]:
        """The failed values, which must be corrected or retried. A value is listed once per unstoppable override."""
        failures = (
            FailedValue(key=value.key, label=value.label, unstoppable=address, **asdict(attempt.failure))
            for value, attempt in self.values.items()
            if attempt.failure and attempt.needs_retry
            for address in self._list_unstoppable(value) or [None]
        )
        return tuple(dict.fromkeys(failures))

    @property
    def unfinished_keys(self) -> tuple[KeyPath, ...]:
        """The blocked keys that the next rollout can deploy without ``--retry``.

        Either their rollout is only unfinished, or it failed and the change has since been corrected.
        """
        values = (value for value, attempt in self.values.items() if not attempt.needs_retry)
        return tuple(dict.fromkeys(value.key for value in values if not self._list_unstoppable(value)))

    def _list_unstoppable(self, value: AttemptedValue) -> Sequence[RawAddress | None]:
        return sorted(address for address in self.unstoppable if (address.key,) == value.key)


NOTHING_BLOCKED = BlockedChanges()


def find_blocked_changes(data: NodeData, rule_set: RuleSet, now: datetime) -> BlockedChanges:
    """Return the changes that are blocked on a node at the time ``now``.

    The keys of an attempt are blocked together. For example, a rollout of ``filter = audit`` and
    ``pipeline = audti api`` fails, and the operator corrects the typo in the pipeline. The overrides still contain
    ``filter = audit`` from the failed attempt, so both keys remain blocked until a rollout of both succeeds.
    """
    if not rule_set.attempts:
        return NOTHING_BLOCKED
    desired = NodeOverrides.from_rules(data, rule_set.rules, now)
    stable = NodeOverrides.from_stable(data, rule_set.get_stable(data.node).values())
    blocking: list[tuple[Attempt, list[AttemptedValue]]] = []
    for attempt in rule_set.attempts:
        new_values = [value for value in attempt.values if desired.introduces(value, stable)]
        if new_values and data.node.id not in attempt.started_ids:
            # Check the stored flag again. If the correction was a temporary rule, it may have expired without any
            # command updating the attempt.
            is_corrected = attempt.is_corrected and not all(map(desired.has, attempt.values))
            blocking.append((replace(attempt, is_corrected=is_corrected), new_values))

    values: dict[AttemptedValue, Attempt] = {}
    keys: dict[KeyPath, Attempt] = {}
    raw: dict[RawAddress, Attempt] = {}
    # If several attempts block the same key, the newest failure is the one to report.
    for attempt, new_values in sorted(blocking, key=lambda pair: pair[0].needs_retry):
        setters = [override for value in new_values for override in desired.list_setters(value)]
        values |= dict.fromkeys(new_values, attempt)
        keys |= {value.key: attempt for value in attempt.values} | {override.key: attempt for override in setters}
        raw |= {override.address: attempt for override in setters if isinstance(override, RawOverride)}
    # Blocking an uncovered mapping can uncover what it shadows in turn.
    key_count = 0
    while len(keys) > key_count:
        key_count = len(keys)
        for override, attempt in _find_uncovered_overrides(data, desired, stable, rule_set, keys):
            keys.setdefault(override.key, attempt)
            if isinstance(override, RawOverride):
                raw.setdefault(override.address, attempt)
    stable_rules = [rule for rule in stable.rules if rule.key in keys]
    unstoppable = frozenset(
        override.address
        for override in desired.raw
        if override.address in raw and find_covering_block(data, override) is ABSENT
    )
    return BlockedChanges([attempt for attempt, _ in blocking], values, keys, raw, stable_rules, unstoppable)


def merge_failures(failures: Iterable[FailedValue]) -> tuple[FailedValue, ...]:
    """Combine the failed values of several nodes. A value counts as blocked only if it is blocked on all of them."""
    distinct = dict.fromkeys(failures)
    spreading = {replace(failure, unstoppable=None) for failure in distinct if failure.unstoppable}
    return tuple(failure for failure in distinct if failure not in spreading)


def format_removal_command(address: RawAddress) -> str:
    """Return the command that removes a raw override, in backticks."""
    words = ["configdb-sync", "config", "rm-override", "--data-source", address.data_source]
    words += [word for name, value in address.levels for word in ("--level", f"{name}={value}")]
    return f"`{shlex.join([*words, '--key', format_key([address.key])])}`"


def describe_unstoppable(address: RawAddress) -> str:
    """Return a warning that a raw override cannot be blocked, with the command that removes it."""
    return (
        f"{NOT_BLOCKED}, because this kind of raw override cannot be blocked; restore its previous value, or"
        f" remove it with {format_removal_command(address)}"
    )


def _find_uncovered_overrides(
    data: NodeData, desired: NodeOverrides, stable: NodeOverrides, rule_set: RuleSet, keys: Mapping[KeyPath, Attempt]
) -> list[tuple[Override, Attempt]]:
    """Return the new overrides that would reach a node in place of the rules on the blocked ``keys``.

    For example, a blocked rule may hide a raw override. Blocking only the rule would let the raw override reach the
    node. No rollout would hold it back, because attempts record only the values that take precedence.
    """
    overrides: list[Override] = [raw for raw in desired.raw if raw not in stable.raw]
    overrides += [rule for rule in desired.rules if rule.key not in keys and rule not in stable.rules]
    kept_rules = [rule for rule in stable.rules if rule.key in keys or rule in desired.rules]
    kept = replace(stable, rules=kept_rules)
    uncovered = []
    for override in overrides:
        blocked_keys = [key for key in keys if is_overlapping(key, override.key)]
        if not blocked_keys:
            continue
        shared_keys = (max(key, override.key, key=len) for key in blocked_keys)
        is_hidden_change = any(
            _changes_value(data, stable, override, key)
            for key in shared_keys
            if override not in desired.list_deciding(key) and override in kept.add(override).list_deciding(key)
        )
        is_attempted = any(value.is_partly_set_by(override) for entry in rule_set.attempts for value in entry.values)
        if is_attempted or (is_hidden_change and _can_keep_previous_value(data, rule_set, override)):
            uncovered.append((override, keys[blocked_keys[0]]))
    return uncovered


def _can_keep_previous_value(data: NodeData, rule_set: RuleSet, override: Override) -> bool:
    """Return whether blocking an override leaves the node with its previous value.

    It does not if another tool has just replaced a stable raw override, whose value is not in the rules document.
    """
    if isinstance(override, Rule):
        return True
    entry = rule_set.get_stable(data.node).get(override.key)
    return find_covering_block(data, override) is not ABSENT and not (entry and find_lost_digests(data, entry))


def find_lost_digests(data: NodeData, entry: StableOverrides) -> set[str]:
    """Return the digests of the raw overrides in ``entry`` that have since been replaced or removed."""
    return set(entry.raw_digests) - {compute_digest(raw.value) for raw in data.visible_raw if raw.key == entry.key}


def _changes_value(data: NodeData, stable: NodeOverrides, override: Override, key: KeyPath) -> bool:
    """Return whether an override changes a node's previous value of ``key``, which is its key or lies inside it."""
    new_leaf = AttemptedLeaf.from_override(key, override)
    if deciding := stable.list_deciding(key):
        return new_leaf != AttemptedLeaf.from_override(key, deciding[-1])
    if key[0] == CONFIGURATION_KEY and get_value(override.target, key[len(override.key) :]) is ABSENT:
        return False  # Service options are merged, so a mapping that omits an option does not remove Fuel's.
    base_values = (get_value(data.values, (source, *key)) for source in data.hierarchy)
    return new_leaf != AttemptedLeaf.build(key, next((value for value in base_values if value is not ABSENT), ABSENT))


def describe_cause(attempt: Attempt) -> str:
    """Return the reason why an attempt's overrides are blocked, as a noun phrase to follow "blocked by"."""
    if attempt.failure and attempt.needs_retry:
        return f"its failure {attempt.failure.circumstances}"
    return UNFINISHED_CAUSE


def is_for_missing_service(data: NodeData, override: Rule | RawOverride) -> bool:
    """Return whether an override only sets options of services that are not on the node (F10).

    Such an override does not apply to the node.
    """
    if override.key[0] != CONFIGURATION_KEY:
        return False
    names = override.key[1:2] or (override.target if isinstance(override.target, dict) else ())
    return bool(names) and all(is_service_missing(name, data.missing_types) for name in names)


def find_covering_block(data: NodeData, override: RawOverride) -> JsonOrAbsent:
    """Return the block (top-level value) to write at a node's level to keep a raw override from reaching the node.

    The block contains the node's base value. ConfigDB prefers it to a raw override at a higher level, such as the
    environment.

    Returns ``ABSENT`` if the raw override cannot be hidden in this way:

    - It adds a new top-level key. A block can replace a key's value, but cannot remove the key.
    - It is stored at the node's own level, so the block would overwrite it.
    """
    source, levels, key = override.address
    if levels == data.node.levels:
        return ABSENT
    if key == CONFIGURATION_KEY:  # Service options are always merged.
        return data.values[source].get(key, {})
    lower_sources = data.hierarchy[data.hierarchy.index(source) :] if source in data.hierarchy else [source]
    return next((data.values[name][key] for name in lower_sources if key in data.values.get(name, {})), ABSENT)
