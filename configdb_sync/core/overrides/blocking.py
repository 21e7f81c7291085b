"""Decide which overrides a node must not get, because their rollout has not succeeded (U39). This module does no I/O.

There is one rule: if the overrides would give a node any value of an attempt that it does not run already, and its
batch has not started, then it keeps its stable overrides for *all* keys of that attempt.

``render`` applies that rule, and every path to a node leads through ``render``: a sync, a stage of Fuel's deployment,
``deploy`` and ConfigDB's effective data. The module ``attempts`` maintains the records.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from datetime import datetime
from typing import TypeAlias

from configdb_sync.basics.common.jsonvalues import ABSENT, JsonOrAbsent
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.keys import is_overlapping, is_prefix
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.ledger import compute_digest
from configdb_sync.core.overrides.node_data import NodeData, RawAddress, RawOverride
from configdb_sync.core.overrides.node_services import is_service_missing
from configdb_sync.core.overrides.rules import (
    Attempt,
    FailedValue,
    Rule,
    RuleSet,
    StableOverrides,
    TriedLeaf,
    TriedValue,
    select_active_rules,
)

FAILURE_HINT = "correct the change, or try it again with `configdb-sync deploy --retry`"
UNFINISHED_HINT = "unless one is running, continue with `configdb-sync deploy`"
UNFINISHED_CAUSE = "a rollout that has not succeeded yet"

Override: TypeAlias = Rule | RawOverride


@dataclass(frozen=True)
class NodeOverrides:
    """A set of overrides of one node. The ``rules`` are in the order in which they are applied."""

    node: Node
    rules: Sequence[Rule]
    raw: Sequence[RawOverride]
    _setters: dict[KeyPath, dict[TriedLeaf, list[Override]]] = field(default_factory=dict, init=False, repr=False)

    @classmethod
    def from_rules(cls, data: NodeData, rules: Iterable[Rule], now: datetime) -> NodeOverrides:
        """Return the overrides that a node would get at ``now`` if nothing were blocked."""
        active_rules = [rule for rule in select_active_rules(rules, data.node, now) if not is_left_out(data, rule)]
        return cls(data.node, active_rules, [raw for raw in data.visible_raw if not is_left_out(data, raw)])

    @classmethod
    def from_stable(cls, data: NodeData, entries: Collection[StableOverrides]) -> NodeOverrides:
        """Return the overrides that a node runs, given its entries of ``RuleSet.stable``."""
        rules = [rule for entry in entries for rule in entry.rules if not is_left_out(data, rule)]
        digests = {(entry.key, digest) for entry in entries for digest in entry.raw_digests}
        raw = [raw for raw in data.visible_raw if (raw.key, compute_digest(raw.value)) in digests]
        return cls(data.node, sorted(rules, key=lambda rule: rule.precedence), raw)

    def list_deciding(self, key: KeyPath) -> list[Override]:
        """Return the overrides that decide a key's value. There are several if they are for different data sources."""
        raw_overrides = [raw for raw in self.raw if is_prefix(raw.key, key)]
        deciding: list[Override] = [*raw_overrides]
        # No rule is applied to a top-level key that has a raw override at the node's own level.
        if all(raw.address.levels != self.node.levels for raw in raw_overrides):
            for rule in self.rules:
                if is_prefix(rule.key, key):
                    unaffected = (other for other in deciding if rule.data_source not in {None, _get_source(other)})
                    deciding = [*unaffected, rule]
        return deciding

    def list_setters(self, value: TriedValue) -> list[Override]:
        """Return the overrides that set the leaves of a value, or an empty list unless all leaves are set."""
        setters: list[Override] = []
        for leaf in value.leaves:
            leaf_setters = self._index_setters(leaf.key).get(leaf)
            if leaf_setters is None:
                return []
            setters += leaf_setters
        return setters

    def _index_setters(self, key: KeyPath) -> Mapping[TriedLeaf, list[Override]]:
        """Return the deciding overrides of a key by their value. One attempt may ask for a thousand values."""
        if key not in self._setters:
            self._setters[key] = {}
            for override in self.list_deciding(key):
                self._setters[key].setdefault(TriedLeaf.from_override(key, override), []).append(override)
        return self._setters[key]

    def has(self, value: TriedValue) -> bool:
        """Return whether these overrides set a value or, if it is a removal, leave its key alone."""
        if value.removed_scope is None:
            return bool(self.list_setters(value))
        overrides: list[Override] = [*self.raw, *self.rules]
        return value.removed_scope.matches(self.node) and all(override.key != value.key for override in overrides)

    def introduces(self, value: TriedValue, stable: NodeOverrides) -> bool:
        """Return whether these overrides have a value that ``stable`` lacks, or has in fewer data sources."""
        if not self.has(value):
            return False
        new_sources, old_sources = (set(map(_get_source, side.list_setters(value))) for side in (self, stable))
        return not (stable.has(value) and (None in old_sources or new_sources <= old_sources))


def _get_source(override: Override) -> str | None:
    return override.data_source if isinstance(override, Rule) else override.address.data_source


@dataclass(frozen=True)
class BlockedChanges:
    """What the attempts keep from a node.

    Attributes:
        attempts: The attempts that block something.
        values: The values that the node would otherwise get, each with the attempt that explains why it does not.
        keys: The keys for which it keeps its stable overrides.
        raw: The raw overrides that set one of the ``values``.
        stable_rules: Its stable rules on the ``keys``.
    """

    attempts: Sequence[Attempt] = ()
    values: Mapping[TriedValue, Attempt] = field(default_factory=dict)
    keys: Mapping[KeyPath, Attempt] = field(default_factory=dict)
    raw: Mapping[RawAddress, Attempt] = field(default_factory=dict)
    stable_rules: Sequence[Rule] = ()

    @property
    def failures(self) -> tuple[FailedValue, ...]:
        """The values that need a correction or a retry."""
        failures = (
            FailedValue(key=value.key, label=value.label, **asdict(attempt.failure))
            for value, attempt in self.values.items()
            if attempt.failure and attempt.needs_retry
        )
        return tuple(dict.fromkeys(failures))

    @property
    def unfinished_keys(self) -> tuple[KeyPath, ...]:
        """The keys of the values that the next rollout deploys without ``--retry``."""
        return tuple(dict.fromkeys(value.key for value, attempt in self.values.items() if not attempt.needs_retry))


NOTHING_BLOCKED = BlockedChanges()


def find_blocked_changes(data: NodeData, rule_set: RuleSet, now: datetime) -> BlockedChanges:
    """Return what a node must not get at ``now``.

    For example, a rollout of ``filter = audit`` and ``pipeline = audti api`` fails, and the operator corrects the
    pipeline. The node would still get ``filter = audit``, so both keys stay blocked until they have passed together.
    """
    if not rule_set.attempts:
        return NOTHING_BLOCKED
    wanted = NodeOverrides.from_rules(data, rule_set.rules, now)
    stable = NodeOverrides.from_stable(data, rule_set.get_stable(data.node).values())
    blocking: list[tuple[Attempt, list[TriedValue]]] = []
    for attempt in rule_set.attempts:
        new_values = [value for value in attempt.values if wanted.introduces(value, stable)]
        if new_values and data.node.id not in attempt.started_ids:
            # A temporary correction ends without a command that could update the record.
            is_corrected = attempt.is_corrected and not all(map(wanted.has, attempt.values))
            blocking.append((replace(attempt, is_corrected=is_corrected), new_values))

    values: dict[TriedValue, Attempt] = {}
    keys: dict[KeyPath, Attempt] = {}
    raw: dict[RawAddress, Attempt] = {}
    # If several attempts block the same key, the newest failure is the one to report.
    for attempt, new_values in sorted(blocking, key=lambda pair: pair[0].needs_retry):
        setters = [override for value in new_values for override in wanted.list_setters(value)]
        values |= dict.fromkeys(new_values, attempt)
        keys |= {value.key: attempt for value in attempt.values} | {override.key: attempt for override in setters}
        raw |= {override.address: attempt for override in setters if isinstance(override, RawOverride)}
    for override, attempt in _find_uncovered_overrides(wanted, stable, rule_set.attempts, keys):
        keys.setdefault(override.key, attempt)
        if isinstance(override, RawOverride):
            raw.setdefault(override.address, attempt)
    stable_rules = [rule for rule in stable.rules if rule.key in keys]
    return BlockedChanges([attempt for attempt, _ in blocking], values, keys, raw, stable_rules)


def _find_uncovered_overrides(
    wanted: NodeOverrides, stable: NodeOverrides, attempts: Sequence[Attempt], keys: Mapping[KeyPath, Attempt]
) -> list[tuple[Override, Attempt]]:
    """Return the new overrides that would give a node a tried value once the rules on the blocked ``keys`` are gone.

    For example, a raw override may have the same bad value as the blocked rule that hides it.
    """
    overrides: list[Override] = [raw for raw in wanted.raw if raw not in stable.raw]
    overrides += [rule for rule in wanted.rules if rule.key not in keys and rule not in stable.rules]
    uncovered = []
    for override in overrides:
        cause = next((attempt for key, attempt in keys.items() if is_overlapping(key, override.key)), None)
        if cause and any(value.is_partly_set_by(override) for attempt in attempts for value in attempt.values):
            uncovered.append((override, cause))
    return uncovered


def describe_cause(attempt: Attempt) -> str:
    """Return what blocks the overrides of an attempt, as a noun phrase."""
    if attempt.failure and attempt.needs_retry:
        return f"its failure {attempt.failure.circumstances}"
    return UNFINISHED_CAUSE


def is_left_out(data: NodeData, override: Rule | RawOverride) -> bool:
    """Return whether an override has only options of services that a node lacks, and so does not concern it (F10)."""
    if override.key[0] != CONFIGURATION_KEY:
        return False
    names = override.key[1:2] or (override.target if isinstance(override.target, dict) else ())
    return bool(names) and all(is_service_missing(name, data.missing_types) for name in names)


def find_covering_block(data: NodeData, override: RawOverride) -> JsonOrAbsent:
    """Return the block with which a node sees nothing of a raw override, or ``ABSENT`` if there is none.

    A block at the node's level hides one above it. But it cannot remove a top-level key, and a raw override at the
    node's own level is in the very place where that block would go.
    """
    source, levels, key = override.address
    if levels == data.node.levels:
        return ABSENT
    if key == CONFIGURATION_KEY:  # Service options are always merged.
        return data.values[source].get(key, {})
    lower_sources = data.hierarchy[data.hierarchy.index(source) :] if source in data.hierarchy else [source]
    return next((data.values[name][key] for name in lower_sources if key in data.values.get(name, {})), ABSENT)
