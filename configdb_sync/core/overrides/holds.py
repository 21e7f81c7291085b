"""Keep a node's values unchanged until a rollout reaches the node.

A *hold* has keys, and copies of the rules and raw overrides that overlapped those keys when it was created. There is
one rule: on a held node, every current override that overlaps a held key is ignored, and the copies are used instead.
For example, with a hold on ``limits.PUT``::

    override              current      copy         rendered
    limits (raw)          (removed)    {PUT: 4}     {PUT: 4}
    limits.PUT            999          (none)       (none)
    limits.GET            7            -            7

``render`` applies this rule. Syncs, the stages in Fuel deployments, ``deploy`` and ConfigDB's effective data all depend
on ``render``, so they cannot bypass it. The ``hold_editor`` module creates and deletes the holds.

This module performs no I/O.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import asdict, dataclass, field, replace
from datetime import datetime
from typing import NamedTuple

from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.inventory.keys import overlaps_any
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.node_data import RawAddress, RawOverride
from configdb_sync.core.overrides.rules import (
    ALL_NODES,
    ChangedValue,
    Copies,
    FailedValue,
    Failure,
    Hold,
    Override,
    Rule,
    RuleSet,
)

FAILURE_HINT = "correct the change, or try it again with `configdb-sync deploy --retry`"
UNFINISHED_HINT = "if no rollout is running, continue with `configdb-sync deploy`"
UNFINISHED_CAUSE = "a rollout that has not succeeded yet"
NOT_HELD = "Fuel can still apply it to more nodes"


def apply_holds(overrides: Collection[Override], holds: Iterable[Hold], node: Node) -> Collection[Override]:
    """Return a node's overrides, with copies in place of those that overlap a key that is held on the node."""
    for hold in (hold for hold in holds if node.id not in hold.free_ids):
        copies = hold.get_copies(node)
        if hold.old_values:
            values = [value for value in hold.old_values if (value.removed_scope or ALL_NODES).matches(node)]
            overrides = _apply_old_hold(overrides, values, copies)
        else:
            overrides = [*(other for other in overrides if not overlaps_any(other.key, hold.keys)), *copies.overrides]
    return [override for override in overrides if override.applies_to(node)]


def _apply_old_hold(
    overrides: Collection[Override], values: Collection[ChangedValue], copies: Copies
) -> list[Override]:
    """Apply a hold that release 0.1.4 or earlier stored. It affects only the overrides that would set its values."""
    changed = [other for other in overrides if isinstance(other, Rule) or other.digest not in copies.raw_digests]
    setters = [override for override in changed if any(value.is_partly_set_by(override) for value in values)]
    keys = {override.key for override in setters} | _list_removed_keys(values, overrides)
    ignored = {*setters, *(rule for rule in overrides if isinstance(rule, Rule) and rule.key in keys)}
    return [
        *(other for other in overrides if other not in ignored),
        *(rule for rule in copies.rules if rule.key in keys),
    ]


def _list_removed_keys(values: Iterable[ChangedValue], overrides: Iterable[Override]) -> set[KeyPath]:
    return {value.key for value in values if value.removed_scope} - {override.key for override in overrides}


def select_overlapping(overrides: Iterable[Override], keys: Collection[KeyPath]) -> set[Override]:
    """Return the overrides that overlap one of ``keys``."""
    return {override for override in overrides if overlaps_any(override.key, keys)}


def may_need_update(rule_set: RuleSet, read_raw: Callable[[], Iterable[Override]], now: datetime) -> bool:
    """Return whether a sync must update the holds first. This is a quick test that does not read any node.

    A failed value can come and go without a command, when a rule expires or another tool writes to an external
    ConfigDB. ``read_raw`` returns the environment's raw overrides.
    """
    if rule_set.holds or not rule_set.failures:
        return bool(rule_set.holds)
    values, overrides = rule_set.unproven_values, [*rule_set.list_possible_rules(now), *read_raw()]
    is_set = any(value.is_partly_set_by(override) for value in values for override in overrides)
    return is_set or bool(_list_removed_keys(values, overrides))


@dataclass(frozen=True)
class HeldChanges:
    """The changes that holds keep from a node.

    Attributes:
        causes: The keys whose overrides would change. Each maps to the failure that must be corrected or retried first,
            or to None if the next rollout can deploy the key.
        failures: The failed values. A value is listed once for each ``unstoppable`` override that sets it.
        failed_holds: The holds from which only ``deploy --retry`` frees the node.
        unstoppable: The raw overrides that reach the node in spite of the holds. See ``rendering._render_held``.
    """

    causes: Mapping[KeyPath, Failure | None] = field(default_factory=dict)
    failures: tuple[FailedValue, ...] = ()
    failed_holds: tuple[Hold, ...] = ()
    unstoppable: Collection[RawOverride] = ()

    @classmethod
    def build(
        cls,
        holds: Collection[Hold],
        keys: Collection[KeyPath],
        failed_values: Mapping[ChangedValue, Failure],
        unstoppable: Collection[RawOverride],
    ) -> HeldChanges:
        """Describe the ``keys`` that ``holds`` keep from a node. If a hold has a failed value, all its keys wait."""
        causes: dict[KeyPath, Failure | None] = dict.fromkeys(sorted(keys))
        failures: list[FailedValue] = []
        failed_holds = []
        for value, failure in failed_values.items():
            # A later hold may overlap the value too, because of a rollout to other nodes. The first one is enough.
            for hold in [hold for hold in holds if overlaps_any(value.key, hold.keys)][:1]:
                failed_holds.append(hold)
                causes |= {key: failure for key in keys if overlaps_any(key, hold.keys)}
            addresses = [raw.address for raw in unstoppable if value.is_partly_set_by(raw)]
            failed_value = FailedValue(key=value.key, label=value.label, **asdict(failure))
            failures += [replace(failed_value, unstoppable=address) for address in addresses] or [failed_value]
        return cls(causes, tuple(dict.fromkeys(failures)), tuple(dict.fromkeys(failed_holds)), unstoppable)

    @property
    def unfinished_keys(self) -> list[KeyPath]:
        """The keys that wait for the next rollout, because theirs did not finish or they have been corrected."""
        unstoppable_keys = {raw.key for raw in self.unstoppable}
        return [key for key, cause in self.causes.items() if cause is None and key not in unstoppable_keys]


class HoldSummary(NamedTuple):
    """The ``HeldChanges.failures`` and ``HeldChanges.unfinished_keys`` of several nodes."""

    failures: tuple[FailedValue, ...] = ()
    unfinished_keys: tuple[KeyPath, ...] = ()

    @classmethod
    def build(cls, nodes: Collection[HeldChanges]) -> HoldSummary:
        """Return the changes that are held on at least one of the nodes."""
        failures = merge_failures(failure for held in nodes for failure in held.failures)
        return cls(failures, tuple(dict.fromkeys(key for held in nodes for key in held.unfinished_keys)))


def merge_failures(failures: Iterable[FailedValue]) -> tuple[FailedValue, ...]:
    """Combine the failed values of several nodes. A value counts as held only if it is held on all of them."""
    distinct = dict.fromkeys(failures)
    spreading = {replace(failure, unstoppable=None) for failure in distinct if failure.unstoppable}
    return tuple(failure for failure in distinct if failure not in spreading)


def format_removal_command(address: RawAddress) -> str:
    """Return the command that removes a raw override, in backticks."""
    words = ["configdb-sync", "config", "rm-override", "--data-source", address.data_source]
    words += [word for name, value in address.levels for word in ("--level", f"{name}={value}")]
    return f"`{shlex.join([*words, '--key', format_key([address.key])])}`"


def describe_unstoppable(address: RawAddress) -> str:
    """Return a warning that a raw override cannot be held, with the command that removes it."""
    return (
        f"{NOT_HELD}, because this kind of raw override cannot be held; restore its previous value, or"
        f" remove it with {format_removal_command(address)}"
    )
