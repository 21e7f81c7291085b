"""Override rules, and the scopes that select their nodes."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cached_property
from typing import Annotated, Literal, NamedTuple, get_args

import msgspec

from configdb_sync.basics.common.jsonvalues import ABSENT, Json, JsonOrAbsent, hash_value
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import CONFIGURATION_KEY, LevelPath, format_level_path, parse_level_path
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.inventory.keys import get_value, iter_leaves
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.expiry import format_time
from configdb_sync.core.overrides.options.service_options import iter_option_parameters

ScopeKind = Literal["level", "all", "role", "node", "node-level"]
"""The kinds of scope, from the lowest precedence to the highest.

A raw override has the scope of its document: ``node-level`` at a node's level, and ``level`` above it.
"""

Timestamp = Annotated[datetime, msgspec.Meta(tz=True)]


@dataclass(frozen=True)
class Scope:
    """The nodes that a rule applies to. ``name`` is the role, node ID or level path, and empty for all nodes."""

    kind: ScopeKind
    name: str = ""

    def __str__(self) -> str:
        return "all nodes" if self.kind == "all" else f"{self.kind.removeprefix('node-')} {self.name}"

    @classmethod
    def for_levels(cls, levels: LevelPath, level_count: int) -> Scope:
        """Return the scope of the raw overrides at a level, in an environment whose nodes have this many levels."""
        return cls("node-level" if levels and len(levels) == level_count else "level", format_level_path(levels))

    @property
    def is_level(self) -> bool:
        """Whether this is the scope of a raw override."""
        return self.kind in {"level", "node-level"}

    @cached_property
    def levels(self) -> LevelPath:
        """The level of a raw override's document."""
        return parse_level_path(self.name)

    def matches(self, node: Node) -> bool:
        """Return whether a node is in the scope."""
        if self.kind == "role":
            return node.has_role(self.name)
        if self.is_level:
            # ConfigDB identifies a document by its innermost level.
            return self.name == "/" or self.levels[-1] in node.levels
        return self.kind == "all" or node.id == self.name


ALL_NODES = Scope("all")


class RuleID(NamedTuple):
    """An environment has at most one rule per ID. The data source counts only for a raw override."""

    scope: Scope
    key: KeyPath
    is_temporary: bool
    data_source: str | None = None


class Target(NamedTuple):
    """A top-level key that must be rendered on the nodes in a scope. The key None stands for all keys."""

    scope: Scope
    key: str | None = None
    data_source: str | None = None


def list_keys(targets: Iterable[Target]) -> set[str] | None:
    """Return the top-level keys of targets, or None for all keys."""
    keys = [target.key for target in targets]
    return None if None in keys else {key for key in keys if key is not None}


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

    The storage format, equality and the history are derived from the fields of this class.
    ``tests/core/overrides/test_rule_fields.py`` reports any output that is missing a field, such as the overrides file.
    A new field must have a default, which is used for previously stored rules.

    Attributes:
        value: Any JSON value. None if ``remove`` is true.
        remove: Remove the key instead of setting it.
        data_source: The only data source to change, or None for every source that provides the key.
        expires_at: The time at which the rule expires, or None for a permanent rule.
        manager: The name of the overrides file that declares the rule.
        sensitive: Mask the value wherever it is shown.
        replace: A mapping replaces the old value. Otherwise it is merged into it, leaf by leaf.
        sent: For a raw override, its top-level key and block as they were written. ``value`` has only the *pinned*
            leaves. The others were *copies* of the current values, and keep following them.
        parent: For one of a mapping's ``leaves``, the key of the mapping's rule.
        implied: Pairs of a key that the rule sets, and a key that must follow it: another name of the same setting, or
            the parameter ``secret`` of a service option. The leaf for an implied key has only its own pair.
    """

    scope: Scope
    key: Annotated[KeyPath, msgspec.Meta(min_length=1)]
    value: Json = field(repr=False)
    remove: bool = False
    data_source: str | None = None
    reason: str | None = None
    author: str
    created_at: Timestamp
    expires_at: Timestamp | None = None
    manager: str | None = None
    sensitive: bool = False
    replace: bool = False
    sent: dict[str, Json] | None = field(default=None, repr=False)
    parent: KeyPath = ()
    implied: tuple[tuple[KeyPath, KeyPath], ...] = ()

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
        key = format_key(self.implied[0][0] if self.is_implied else self.key)
        if self.scope.is_level:
            return f"the raw override of {key} in {self.data_source} at {self.scope.name}"
        return f"the {'temporary ' if self.expires_at else ''}rule on {key} for {self.scope}"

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

    @property
    def leaves(self) -> Sequence[Rule]:
        """The rules that are applied to a node: the ``own_leaves``, and one for each implied key."""
        return self._all_leaves if self.implied and not self.is_implied else self.own_leaves

    @property
    def own_leaves(self) -> Sequence[Rule]:
        """One rule for each leaf of a merged mapping, or else the rule itself."""
        if isinstance(self.value, dict) and not (self.replace or self.parent):
            return self._mapping_leaves
        return (replace(self, implied=()),) if self.implied and not self.is_implied else (self,)

    @property
    def is_implied(self) -> bool:
        """Whether this is the leaf for an implied key."""
        return len(self.implied) == 1 and self.implied[0][1] == self.key

    @cached_property
    def _mapping_leaves(self) -> Sequence[Rule]:
        leaves = () if self.sent and not self.value else iter_leaves(self.value, self.key)
        return [replace(self, key=key, value=leaf, sent=None, parent=self.key, implied=()) for key, leaf in leaves]

    @cached_property
    def _all_leaves(self) -> Sequence[Rule]:
        leaves = {leaf.key: leaf for leaf in self.own_leaves}
        for origin, key in self.implied:
            value = get_value(self.value, origin[len(self.key) :])
            if value is not ABSENT and key not in leaves and key not in self.option_parameters:
                value = True if key[0] == CONFIGURATION_KEY else value
                parent = key if isinstance(value, dict) and not self.replace else ()
                leaves[key] = replace(self, key=key, value=value, sent=None, parent=parent, implied=((origin, key),))
        return list(leaves.values())

    @property
    def shown(self) -> Sequence[Rule]:
        """The rules that stand for this one in lists. A raw override appears as one rule for each pinned leaf."""
        return self.own_leaves if self.scope.is_level else (self,)

    @property
    def is_kept(self) -> bool:
        """Whether the upgrade added this rule, to keep a side effect of a raw override that replaced a whole block."""
        return self.scope.is_level and not (self.sent or self.parent or self.implied)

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
        """The tuple that identifies the rule."""
        source = self.data_source if self.scope.is_level else None
        return RuleID(self.scope, self.key, self.expires_at is not None, source)

    @property
    def target(self) -> JsonOrAbsent:
        """The value that the key should have, or ``ABSENT`` if it should not exist."""
        return ABSENT if self.remove else self.value

    @cached_property
    def precedence(self) -> tuple[object, ...]:
        """The sort key for applying rules: the last one wins."""
        rank = get_args(ScopeKind).index(self.scope.kind), len(self.scope.levels) if self.scope.is_level else 0
        depth, name = len(self.parent or self.key), natural_sort_key(self.scope.name)
        return rank, not self.is_implied, depth, self.expires_at is not None, self.key, name, self.data_source or ""

    @cached_property
    def provenance(self) -> Provenance:
        """The rule's metadata."""
        return Provenance(self.scope, self.author, self.created_at, self.reason, self.expires_at)

    def is_expired(self, now: datetime) -> bool:
        """Return whether the rule has expired at ``now``.

        Expiry does not delete a rule from ConfigDB, so that a wrong system clock cannot destroy rules.
        """
        return self.expires_at is not None and self.expires_at <= now

    def mask(self, masker: Masker) -> Rule:
        """Return a copy for display, with the secrets in its value masked."""
        return replace(self, value=masker.mask(self.key, self.value), sent=None)

    def outranks(self, other: Rule) -> bool:
        """Return whether this rule has a higher rank than ``other``.

        A narrower scope ranks higher. Within the same kind of scope, a temporary rule outranks a permanent rule.
        """
        own_rank, other_rank = ((rule.precedence[0], rule.expires_at is not None) for rule in (self, other))
        return own_rank > other_rank

    def replaces(self, other: Rule) -> bool:
        """Return whether setting this rule removes ``other``. A temporary rule never removes a permanent one."""
        return other.id in {self.id, self.id._replace(is_temporary=True)}

    def has_same_effect(self, other: Rule) -> bool:
        """Return whether two rules differ at most in their owner and reason, and in what validation adds."""
        fields = {name: getattr(other, name) for name in ("manager", "reason", "sensitive", "implied")}
        return replace(self, **fields) == other

    def takes_over(self, other: Rule) -> bool:
        """Return whether this rule is the same as ``other``, but has a different owner (an overrides file).

        A change of owner is called a *takeover*, and is not treated as a change to the rule.

        The comparison ignores the ``sensitive`` flag, because an export replaces each secret with a variable reference,
        and ``apply`` marks all referenced values as sensitive.
        """
        return (
            self.manager != other.manager and replace(self, manager=other.manager, sensitive=other.sensitive) == other
        )


def build_keeping_rule(
    scope: Scope, source: str | None, key: KeyPath, value: JsonOrAbsent, now: datetime, *, author: str, reason: str
) -> Rule:
    """Return a rule that keeps a key in a data source exactly as it was found. ``ABSENT`` keeps the key out."""
    return Rule(
        scope=scope,
        key=key,
        value=None if value is ABSENT else value,
        remove=value is ABSENT,
        replace=isinstance(value, dict),
        data_source=source,
        reason=reason,
        author=author,
        created_at=now,
    )


def select_active_rules(rules: Iterable[Rule], node: Node, now: datetime) -> list[Rule]:
    """Return the leaves of the rules that are active on a node, in the order in which they are applied."""
    active_rules = (rule for rule in rules if rule.scope.matches(node) and not rule.is_expired(now))
    return sorted(iter_rule_leaves(active_rules), key=lambda rule: rule.precedence)


def iter_rule_leaves(rules: Iterable[Rule]) -> Iterator[Rule]:
    """Yield the ``leaves`` of each rule."""
    return (leaf for rule in rules for leaf in rule.leaves)
