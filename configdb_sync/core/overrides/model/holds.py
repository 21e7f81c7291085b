"""Keep a node's values unchanged until a rollout reaches the node.

A *hold* has keys, and copies of the rules that overlapped those keys when it was created. There is
one rule: on a held node, every current override that overlaps a held key is ignored, and the copies are used instead.
For example, with a hold on ``limits.PUT``::

    override              current      copy         rendered
    limits (replace)      (removed)    {PUT: 4}     {PUT: 4}
    limits.PUT            999          (none)       (none)
    limits.GET            7            -            7

``render`` applies this rule. Syncs, the stages in Fuel deployments, ``deploy`` and ConfigDB's effective data all depend
on ``render``, so they cannot bypass it. The ``hold_editor`` module creates and deletes the holds.

This module performs no I/O.
"""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import asdict, dataclass, field
from functools import cached_property
from typing import Annotated, NamedTuple

import msgspec

from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.keys import overlaps_any
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.failures import ChangedValue, FailedValue, Failure
from configdb_sync.core.overrides.model.rules import Rule

FAILURE_HINT = "correct the change, or try it again with `configdb-sync deploy --retry`"
UNFINISHED_HINT = "if no rollout is running, continue with `configdb-sync deploy`"
UNFINISHED_CAUSE = "a rollout that has not succeeded yet"


def apply_holds(rules: Collection[Rule], holds: Iterable[Hold], node: Node) -> Collection[Rule]:
    """Return a node's rules, with copies in place of those that overlap a key that is held on the node."""
    for hold in (hold for hold in holds if node.id not in hold.free_ids):
        rules = [*(rule for rule in rules if not overlaps_any(rule.key, hold.keys)), *hold.get_copies(node).rules]
    return [rule for rule in rules if rule.scope.matches(node)]


def select_overlapping(rules: Iterable[Rule], keys: Collection[KeyPath]) -> set[Rule]:
    """Return the rules that overlap one of ``keys``."""
    return {rule for rule in rules if overlaps_any(rule.key, keys)}


@dataclass(frozen=True)
class HeldChanges:
    """The changes that holds keep from a node.

    Attributes:
        causes: The keys whose overrides would change. Each maps to the failure that must be corrected or retried first,
            or to None if the next rollout can deploy the key.
        failures: The failed values.
        failed_holds: The holds from which only ``deploy --retry`` frees the node.
    """

    causes: Mapping[KeyPath, Failure | None] = field(default_factory=dict)
    failures: tuple[FailedValue, ...] = ()
    failed_holds: tuple[Hold, ...] = ()

    @classmethod
    def build(
        cls, holds: Collection[Hold], keys: Collection[KeyPath], failed_values: Mapping[ChangedValue, Failure]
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
            failures.append(FailedValue(key=value.key, label=value.label, **asdict(failure)))
        return cls(causes, tuple(dict.fromkeys(failures)), tuple(dict.fromkeys(failed_holds)))

    @property
    def unfinished_keys(self) -> list[KeyPath]:
        """The keys that wait for the next rollout, because theirs did not finish or they have been corrected."""
        return [key for key, cause in self.causes.items() if cause is None]


class HoldSummary(NamedTuple):
    """The ``HeldChanges.failures`` and ``HeldChanges.unfinished_keys`` of several nodes."""

    failures: tuple[FailedValue, ...] = ()
    unfinished_keys: tuple[KeyPath, ...] = ()

    @classmethod
    def build(cls, nodes: Collection[HeldChanges]) -> HoldSummary:
        """Return the changes that are held on at least one of the nodes."""
        failures = tuple(dict.fromkeys(failure for held in nodes for failure in held.failures))
        return cls(failures, tuple(dict.fromkeys(key for held in nodes for key in held.unfinished_keys)))


@dataclass(frozen=True, kw_only=True)
class Copies:
    """Copies of the leaves of rules. A rule stays active after it expires, or the nodes would change.

    Attributes:
        node_ids: The nodes that keep these copies in a hold.
    """

    node_ids: tuple[str, ...] = ()
    rules: tuple[Rule, ...] = ()

    @classmethod
    def build(cls, rules: Iterable[Rule]) -> Copies:
        """Copy rules in a fixed order."""
        return cls(rules=tuple(sorted(rules, key=lambda rule: rule.precedence)))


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
