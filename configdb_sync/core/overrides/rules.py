"""Override rules, and the versioned document that holds the rules of an environment (U27, U32)."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, fields, replace
from datetime import datetime
from functools import cached_property
from typing import Annotated, Literal, NamedTuple, TypeAlias, get_args

import msgspec

from configdb_sync.basics.common import formats
from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent, dumps, hash_value, loads
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import LevelPath, format_level_path, natural_sort_key
from configdb_sync.basics.common.redaction import describe_validation_error
from configdb_sync.basics.common.wording import format_node_ids
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.inventory.keys import iter_leaves
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.expiry import format_time
from configdb_sync.core.overrides.service_options import iter_option_parameters
from configdb_sync.errors import ConfigDBError

ScopeKind: TypeAlias = Literal["all", "role", "node"]
"""The kinds of scope, from the lowest precedence to the highest."""

_Time: TypeAlias = Annotated[datetime, msgspec.Meta(tz=True)]

_FIELD_NAMES_KEY = "rule_fields"
"""The key of the rules document that lists the fields that its rules were stored with."""


@dataclass(eq=False)
class DamagedRulesError(ConfigDBError):
    """The rules document is unreadable, or it is missing although overrides have been rendered from it."""

    hint: str = "restore the rules from a backup, or replace them with `configdb-sync override apply FILE --force`"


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

MAX_HISTORY = 30
"""How many changes the history keeps. All masters and users share the history, so no setting may shorten it."""

RuleID: TypeAlias = tuple[Scope, KeyPath, bool]
"""A rule's scope, its key and whether it is temporary. An environment has at most one rule per ID."""


@dataclass(frozen=True)
class Provenance:
    """Who set a rule, when, why and for how long. It holds no value, so plans and reports may keep it."""

    scope: Scope
    author: str
    created_at: datetime
    reason: str | None
    expires_at: datetime | None

    def __str__(self) -> str:
        expiry = f", until {format_time(self.expires_at)}" if self.expires_at else ""
        reason = f": {self.reason}" if self.reason else ""
        return f"for {self.scope} by {self.author}{expiry}{reason}"


@dataclass(frozen=True, eq=False, kw_only=True)
class Rule:
    """A request to give one key a value on the nodes of a scope.

    Two rules are equal if they differ at most in ``author`` and ``created_at``.

    This is the only declaration of a rule's fields. Storage, equality, the history and the overrides file follow it,
    and ``tests/core/overrides/test_rule_fields.py`` names any output that lacks one. A new field needs a default, which
    the rules that were stored without it get. A ``description`` goes to the JSON Schema of the overrides file.

    Attributes:
        value: Any JSON value. None if ``remove`` is true.
        remove: Remove the key instead of setting it.
        expires_at: The time from which the rule is no longer in force, or None for a permanent rule.
        manager: The name of the overrides file that declares the rule.
        sensitive: Mask the value wherever it is shown.
    """

    scope: Scope
    key: Annotated[KeyPath, msgspec.Meta(min_length=1)]
    value: Json = field(repr=False)
    remove: bool = False
    data_source: Annotated[
        str | None, msgspec.Meta(description="Change only this data source, not all that Puppet reads the key from.")
    ] = None
    reason: Annotated[str | None, msgspec.Meta(description="Why the rule exists.")] = None
    author: str
    created_at: _Time
    expires_at: _Time | None = None
    manager: str | None = None
    sensitive: bool = False

    def __post_init__(self) -> None:
        # msgspec does not assign the default of a field that is not stored, and would then omit it from the digest and
        # from the next write.
        vars(self).update({member.name: getattr(self, member.name) for member in fields(self)})

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Rule) and self.digest == other.digest

    def __hash__(self) -> int:
        return hash(self.digest)

    def __str__(self) -> str:
        return f"the {'temporary ' if self.expires_at else ''}rule on {format_key(self.key)} for {self.scope}"

    @cached_property
    def digest(self) -> str:
        """The SHA-256 of the fields that equality compares. Unlike ``==`` on values, it distinguishes 1 from true."""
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
        """The digest of the value and the reason. Changing either acknowledges Fuel's changes to the ``lists``."""
        return hash_value([self.value, self.reason])

    @property
    def id(self) -> RuleID:
        """The rule's identity."""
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

    def is_expired(self, now: datetime) -> bool:
        """Return whether the rule has expired. Expired rules are kept, because the clock may be wrong."""
        return self.expires_at is not None and self.expires_at <= now

    def mask(self, masker: Masker) -> Rule:
        """Return a copy for display, with the secrets in its value masked."""
        return replace(self, value=masker.mask(self.key, self.value))

    def outranks(self, other: Rule) -> bool:
        """Return whether the rule has a narrower scope than ``other`` or, failing that, is the only temporary one."""
        own_rank, other_rank = ((rule.precedence[0], rule.expires_at is not None) for rule in (self, other))
        return own_rank > other_rank

    def replaces(self, other: Rule) -> bool:
        """Return whether setting this rule removes ``other``. A temporary rule never removes a permanent one."""
        return self.id == other.id or (self.expires_at is None and (self.scope, self.key) == (other.scope, other.key))

    def takes_over(self, other: Rule) -> bool:
        """Return whether the rule is ``other`` under another manager, which is no change of the rule (U28).

        It may differ in ``sensitive`` too, because a file refers to each value that its export has masked.
        """
        return (
            self.manager != other.manager and replace(self, manager=other.manager, sensitive=other.sensitive) == other
        )


def select_active_rules(rules: Iterable[Rule], node: Node, now: datetime) -> list[Rule]:
    """Return the rules that are in force on a node, in the order in which they are applied."""
    active_rules = [rule for rule in rules if rule.scope.matches(node) and not rule.is_expired(now)]
    return sorted(active_rules, key=lambda rule: rule.precedence)


@dataclass(frozen=True)
class BlockChange:
    """A change of one top-level key of a raw document. ``kind`` is ``values`` or ``overrides``.

    ``before`` and ``after`` are digests from ``compute_digest``, by which the blocks are found in the document's
    versions. A rendered block counts as absent.
    """

    data_source: str
    levels: LevelPath
    kind: str
    key: str
    before: str = field(repr=False)
    after: str = field(repr=False)

    def __str__(self) -> str:
        return f"{format_key([self.key])} in the {self.kind} of {self.data_source} at {format_level_path(self.levels)}"

    @property
    def id(self) -> tuple[str, LevelPath, str, str]:
        """The block's identity."""
        return self.data_source, self.levels, self.kind, self.key


@dataclass(frozen=True, kw_only=True)
class Change:
    """One history entry: what one command did to the rules (U17). A replaced rule is in both lists.

    So is a rule that was only taken over. Whatever reports or reverses changes uses ``without_takeovers``.

    Attributes:
        revision: The revision of the rules that the change created.
        action: The operation, such as ``set`` or ``apply``.
        blocks: What the command did to raw documents.
    """

    revision: int
    action: str
    author: str
    time: _Time
    reason: str | None = None
    removed: tuple[Rule, ...] = ()
    added: tuple[Rule, ...] = ()
    blocks: tuple[BlockChange, ...] = ()

    @cached_property
    def takeovers(self) -> Mapping[Rule, Rule]:
        """The rules that only got another manager: the new version of each, by its old version."""
        added_by_id = {rule.id: rule for rule in self.added}
        return {old: new for old in self.removed if (new := added_by_id.get(old.id)) and new.takes_over(old)}

    def without_takeovers(self) -> Change:
        """Return the entry with only the rules that it has set, changed or unset."""
        kept_ids = {rule.id for rule in self.takeovers}
        return replace(
            self,
            removed=tuple(rule for rule in self.removed if rule.id not in kept_ids),
            added=tuple(rule for rule in self.added if rule.id not in kept_ids),
        )


class FailedLeaf(NamedTuple):
    """One leaf of a failed value. ``digest`` is from ``stopping.digest_leaf``."""

    key: KeyPath
    digest: str


@dataclass(frozen=True, kw_only=True)
class Failure:
    """A value that has failed a rollout's check. It outlives its rule, because the value may come back (U39).

    Attributes:
        key: The key of the override that had the value.
        leaves: What the value changed. A mapping has several, and counts as the same value only if it has them all.
        label: The key and the value for display, with secrets masked.
        node_ids, reason, time: Where, why and when it failed.
        has_failed_command: It was the operator's own command that failed.
        allowed_ids: The nodes that still get the value, because they run it, or because a retry is trying it there.
        fallbacks: The earlier rules that the other nodes get instead, the newest first.
    """

    key: Annotated[KeyPath, msgspec.Meta(min_length=1)]
    leaves: tuple[FailedLeaf, ...]
    label: str
    node_ids: tuple[str, ...]
    reason: str
    time: _Time
    has_failed_command: bool = False
    allowed_ids: tuple[str, ...] = ()
    fallbacks: tuple[Rule, ...] = ()

    @property
    def circumstances(self) -> str:
        """Where, when and why it failed, such as ``on node 1 at 2027-03-01 18:00 UTC (nova-api was down)``."""
        return f"on {format_node_ids(self.node_ids)} at {format_time(self.time)} ({self.reason})"


@dataclass(frozen=True)
class RuleSet:
    """The rules of an environment with their history, which are written together in one request.

    Attributes:
        revision: The number of changes so far. 0 means that there is no rules document.
        history: The most recent changes, the oldest first.
        sensitive_keys: Every key that has had a sensitive rule. Files and old versions may still hold its value.
        failures: The values that have failed, and have not passed a retry since.
    """

    revision: int
    rules: tuple[Rule, ...]
    history: tuple[Change, ...]
    sensitive_keys: tuple[KeyPath, ...]
    failures: tuple[Failure, ...] = ()

    @property
    def fallbacks(self) -> list[Rule]:
        """The former rules that stand in for failed values."""
        return [rule for failure in self.failures for rule in failure.fallbacks]

    @property
    def former_rules(self) -> list[Rule]:
        """The rules that were removed or replaced, as far as they are still known. The newest is first."""
        return [*(rule for change in reversed(self.history) for rule in change.removed), *self.fallbacks]

    @classmethod
    def from_document(cls, document: Document) -> RuleSet:
        """Parse the stored document. Raises ``DamagedRulesError`` or ``NewerFormatError``."""
        if not document:
            return NO_RULES
        formats.RULES.check(document)
        if document.get(formats.RULES.key) not in range(1, formats.RULES.version + 1):
            raise DamagedRulesError("the rules document in ConfigDB is damaged: it has no valid version")
        try:
            rule_set = msgspec.convert(document, cls)
        except msgspec.ValidationError as error:
            raise DamagedRulesError(
                f"the rules document in ConfigDB is damaged: {describe_validation_error(error)}"
            ) from None
        if not _has_complete_rules(document):
            raise DamagedRulesError("the rules document in ConfigDB is damaged: a rule has lost or gained a field")
        return rule_set

    def to_document(self) -> dict[str, Json]:
        """Return the document to store."""
        field_names = [member.name for member in fields(Rule)]
        return formats.RULES.stamp({**loads(dumps(msgspec.to_builtins(self))), _FIELD_NAMES_KEY: field_names})

    def apply(self, change: Change) -> RuleSet:
        """Return the rule set after a change, with at most ``MAX_HISTORY`` history entries."""
        rules = {*self.rules}.difference(change.removed).union(change.added)
        return RuleSet(
            change.revision,
            tuple(sorted(rules, key=lambda rule: rule.precedence)),
            (*self.history, change)[-MAX_HISTORY:],
            tuple(sorted({*self.sensitive_keys, *(rule.key for rule in change.added if rule.sensitive)})),
            self.failures,
        )


NO_RULES = RuleSet(0, (), (), ())


def _has_complete_rules(document: Document) -> bool:
    """Return whether every stored rule has exactly the fields that it was stored with (R8).

    A lost field must not get its default, which would make a temporary rule permanent, for example. A checksum would
    show that too, but it would also confirm a guess at a masked value.
    """
    field_names, scope_fields = document.get(_FIELD_NAMES_KEY), {member.name for member in fields(Scope)}
    past_rules = (
        rule for change in document["history"] for name in ("removed", "added") for rule in change.get(name, ())
    )
    fallbacks = (rule for failure in document.get("failures", ()) for rule in failure.get("fallbacks", ()))
    return isinstance(field_names, list) and all(
        rule.keys() == set(map(str, field_names)) and rule["scope"].keys() >= scope_fields
        for rule in (*document["rules"], *past_rules, *fallbacks)
    )
