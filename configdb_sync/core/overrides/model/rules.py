"""Override rules, and the scopes that select their nodes."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cached_property
from typing import Annotated, Literal, get_args

import msgspec

from configdb_sync.basics.common.jsonvalues import ABSENT, Json, JsonOrAbsent, hash_value
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.inventory.keys import iter_leaves
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.expiry import format_time
from configdb_sync.core.overrides.options.service_options import iter_option_parameters
from configdb_sync.core.overrides.render.node_data import RawOverride

ScopeKind = Literal["all", "role", "node"]
"""The kinds of scope, from the lowest precedence to the highest."""

Timestamp = Annotated[datetime, msgspec.Meta(tz=True)]


@dataclass(frozen=True)
class Scope:
    """The nodes that a rule applies to. ``name`` is the role or the node ID, and empty for all nodes."""

    kind: ScopeKind
    name: str = ""

    def __str__(self) -> str:
        return "all nodes" if self.kind == "all" else f"{self.kind} {self.name}"

    def matches(self, node: Node) -> bool:
        """Return whether a node is in the scope."""
        if self.kind == "role":
            return node.has_role(self.name)
        return self.kind == "all" or node.id == self.name


ALL_NODES = Scope("all")


type RuleID = tuple[Scope, KeyPath, bool]
"""A rule's scope, its key and whether it is temporary. An environment has at most one rule per ID."""


@dataclass(frozen=True)
class Provenance:
    """Who set a rule, when, why and for how long. It excludes the value, so it is safe in plans and reports."""

    scope: Scope
    author: str
    created_at: datetime
    reason: str | None
    expires_at: datetime | None

    def __str__(self) -> str:
        return self.describe()

    def describe(self, node_id: str | None = None) -> str:
        """Return the provenance as a phrase. If the scope is the node ``node_id``, it is called "the node"."""
        scope = "the node" if (self.scope.kind, self.scope.name) == ("node", node_id) else self.scope
        expiry = f", until {format_time(self.expires_at)}" if self.expires_at else ""
        reason = f": {self.reason}" if self.reason else ""
        return f"for {scope} by {self.author}{expiry}{reason}"


@dataclass(frozen=True, eq=False, kw_only=True)
class Rule:
    """A request to set one key to a value on the nodes in a scope.

    Equality ignores ``author`` and ``created_at``.

    The storage format, equality, the history and the overrides file are all derived from the fields of this class.
    ``tests/core/overrides/test_rule_fields.py`` reports any output that is missing a field. A new field must have a
    default, which is used for previously stored rules. A field's ``description`` appears in the JSON Schema of the
    overrides file.

    Attributes:
        value: Any JSON value. None if ``remove`` is true.
        remove: Remove the key instead of setting it.
        expires_at: The time at which the rule expires, or None for a permanent rule.
        manager: The name of the overrides file that declares the rule.
        sensitive: Mask the value wherever it is shown.
    """

    scope: Scope
    key: Annotated[KeyPath, msgspec.Meta(min_length=1)]
    value: Json = field(repr=False)
    remove: bool = False
    data_source: Annotated[
        str | None,
        msgspec.Meta(description="Change only this data source, instead of every source that provides the key."),
    ] = None
    reason: Annotated[str | None, msgspec.Meta(description="Why the rule exists.")] = None
    author: str
    created_at: Timestamp
    expires_at: Timestamp | None = None
    manager: str | None = None
    sensitive: bool = False

    def __post_init__(self) -> None:
        # If a field is missing from the stored rule, msgspec does not set its default on the instance. Set it here, or
        # the field would be omitted from the digest and from the next write.
        for name in self.__dataclass_fields__.keys() - vars(self).keys():
            vars(self)[name] = getattr(self, name)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Rule) and self.digest == other.digest

    def __hash__(self) -> int:
        return hash(self.digest)

    def __str__(self) -> str:
        return f"the {'temporary ' if self.expires_at else ''}rule on {format_key(self.key)} for {self.scope}"

    @cached_property
    def digest(self) -> str:
        """The SHA-256 digest of the fields that determine whether two rules are equal.

        The values ``1`` and ``True`` have different digests, although Python considers them equal.
        """
        return hash_value(msgspec.to_builtins(self) | {"author": None, "created_at": None})

    @cached_property
    def effect_digest(self) -> str:
        """Like ``digest``, but without the reason, which changes nothing on a node."""
        return hash_value(msgspec.to_builtins(self) | {"author": None, "created_at": None, "reason": None})

    @cached_property
    def lists(self) -> Mapping[KeyPath, Json]:
        """The lists that the rule sets, by key."""
        return {key: leaf for key, leaf in iter_leaves(self.value, self.key) if isinstance(leaf, list)}

    @cached_property
    def option_parameters(self) -> Mapping[KeyPath, Json]:
        """The parameters of service options that the rule sets, such as ``value`` and ``ensure``, by key."""
        return dict(iter_option_parameters(self.key, self.target))

    @cached_property
    def review_digest(self) -> str:
        """The digest of the rule's value and reason.

        A warning is shown if Fuel changes a list that the rule overrides. The user dismisses the warning by editing the
        rule's value or reason, and this digest detects the edit.
        """
        return hash_value([self.value, self.reason])

    @property
    def id(self) -> RuleID:
        """The tuple that identifies the rule: its scope, its key, and whether it is temporary."""
        return self.scope, self.key, self.expires_at is not None

    @property
    def target(self) -> JsonOrAbsent:
        """The value that the key should have, or ``ABSENT`` if it should not exist."""
        return ABSENT if self.remove else self.value

    @cached_property
    def precedence(self) -> tuple[object, ...]:
        """The sort key for applying rules: the last one wins."""
        rank = get_args(ScopeKind).index(self.scope.kind)
        return rank, len(self.key), self.expires_at is not None, self.key, natural_sort_key(self.scope.name)

    @cached_property
    def provenance(self) -> Provenance:
        """The rule's metadata."""
        return Provenance(self.scope, self.author, self.created_at, self.reason, self.expires_at)

    def applies_to(self, node: Node) -> bool:
        """Return whether a node is in the rule's scope."""
        return self.scope.matches(node)

    def is_expired(self, now: datetime) -> bool:
        """Return whether the rule has expired at ``now``.

        Expiry does not delete a rule from ConfigDB, so that a wrong system clock cannot destroy rules.
        """
        return self.expires_at is not None and self.expires_at <= now

    def mask(self, masker: Masker) -> Rule:
        """Return a copy for display, with the secrets in its value masked."""
        return replace(self, value=masker.mask(self.key, self.value))

    def outranks(self, other: Rule) -> bool:
        """Return whether this rule has a higher rank than ``other``.

        A narrower scope ranks higher. Within the same kind of scope, a temporary rule outranks a permanent rule.
        """
        own_rank, other_rank = ((rule.precedence[0], rule.expires_at is not None) for rule in (self, other))
        return own_rank > other_rank

    def replaces(self, other: Rule) -> bool:
        """Return whether setting this rule removes ``other``. A temporary rule never removes a permanent one."""
        return self.id == other.id or (self.expires_at is None and (self.scope, self.key) == (other.scope, other.key))

    def takes_over(self, other: Rule) -> bool:
        """Return whether this rule is the same as ``other``, but has a different owner (an overrides file).

        A change of owner is called a *takeover*, and is not treated as a change to the rule.

        The comparison ignores the ``sensitive`` flag, because merely exporting and applying a file can set it. The
        export replaces each secret with a variable reference, and ``apply`` marks all referenced values as sensitive.
        """
        return (
            self.manager != other.manager and replace(self, manager=other.manager, sensitive=other.sensitive) == other
        )


type Override = Rule | RawOverride


def select_active_rules(rules: Iterable[Rule], node: Node, now: datetime) -> list[Rule]:
    """Return the rules that are active on a node, in the order in which they are applied."""
    active_rules = [rule for rule in rules if rule.scope.matches(node) and not rule.is_expired(now)]
    return sorted(active_rules, key=lambda rule: rule.precedence)
