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

import shlex
from collections.abc import Collection, Iterable, Mapping
from dataclasses import asdict, dataclass, field, replace
from functools import cached_property
from typing import Annotated, NamedTuple

import msgspec

from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.inventory.keys import overlaps_any
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.failures import ChangedValue, FailedValue, Failure
from configdb_sync.core.overrides.model.rules import Override, Rule
from configdb_sync.core.overrides.render.node_data import RawAddress, RawOverride

FAILURE_HINT = "correct the change, or try it again with `configdb-sync deploy --retry`"
UNFINISHED_HINT = "if no rollout is running, continue with `configdb-sync deploy`"
UNFINISHED_CAUSE = "a rollout that has not succeeded yet"
NOT_HELD = "Fuel can still apply it to more nodes"


def apply_holds(overrides: Collection[Override], holds: Iterable[Hold], node: Node) -> Collection[Override]:
    """Return a node's overrides, with copies in place of those that overlap a key that is held on the node."""
    for hold in (hold for hold in holds if node.id not in hold.free_ids):
        unheld = (override for override in overrides if not overlaps_any(override.key, hold.keys))
        overrides = [*unheld, *hold.get_copies(node).overrides]
    return [override for override in overrides if override.applies_to(node)]


def select_overlapping(overrides: Iterable[Override], keys: Collection[KeyPath]) -> set[Override]:
    """Return the overrides that overlap one of ``keys``."""
    return {override for override in overrides if overlaps_any(override.key, keys)}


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


@dataclass(frozen=True, kw_only=True)
class Copies:
    """Copies of rules and raw overrides. A rule stays active after it expires, or the nodes would change.

    Attributes:
        node_ids: The nodes that keep these copies in a hold.
    """

    node_ids: tuple[str, ...] = ()
    rules: tuple[Rule, ...] = ()
    raw: tuple[RawOverride, ...] = ()

    @classmethod
    def build(cls, overrides: Collection[Override]) -> Copies:
        """Copy overrides in a fixed order."""
        rules = sorted((rule for rule in overrides if isinstance(rule, Rule)), key=lambda rule: rule.precedence)
        raw = (RawOverride(raw.address, raw.value) for raw in overrides if isinstance(raw, RawOverride))
        return cls(rules=tuple(rules), raw=tuple(sorted(raw, key=lambda raw: raw.address)))

    @property
    def overrides(self) -> tuple[Override, ...]:
        """The raw overrides and the rules."""
        return (*self.raw, *self.rules)


@dataclass(frozen=True)
class Hold:
    """Keys whose overrides must not change on a node until a rollout reaches it.

    Attributes:
        copies: The overrides that overlapped the keys. The first item applies to all nodes that no other item lists,
            including nodes that are added later.
        free_ids: The nodes that are not held, because their batch has started and has not failed.
        rollout_id: The rollout that created the hold. Empty if a failed value caused it.
    """

    keys: tuple[Annotated[KeyPath, msgspec.Meta(min_length=1)], ...]
    copies: Annotated[tuple[Copies, ...], msgspec.Meta(min_length=1)]
    free_ids: tuple[str, ...] = ()
    rollout_id: str = ""

    def get_copies(self, node: Node) -> Copies:
        """Return the item of ``copies`` that a node uses. It may include overrides for other nodes."""
        return self._copies_by_node.get(node.id, self.copies[0])

    @cached_property
    def _copies_by_node(self) -> Mapping[str, Copies]:
        return {node_id: copies for copies in self.copies for node_id in copies.node_ids}
