"""Override rules, and the versioned document that holds the rules of an environment (U27, U32)."""

from __future__ import annotations

from collections import defaultdict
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
from configdb_sync.basics.hiera.keys import KeyPath, format_key, get_option_title
from configdb_sync.core.inventory.keys import get_value, is_prefix, iter_leaves
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.expiry import format_time
from configdb_sync.core.overrides.ledger import compute_digest
from configdb_sync.core.overrides.node_data import RawOverride
from configdb_sync.core.overrides.service_options import format_option_texts, iter_option_parameters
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


class TriedLeaf(NamedTuple):
    """One leaf of a value that a rollout has tried, identified by its digest."""

    key: KeyPath
    digest: str

    @classmethod
    def build(cls, key: KeyPath, value: JsonOrAbsent) -> TriedLeaf:
        """Identify a value. An option counts by its text in the service's file, so ``4`` and ``"4"`` are the same."""
        if get_option_title(key) and value is not ABSENT:
            value = list(format_option_texts(value))
        return cls(key, compute_digest(value))

    @classmethod
    def from_override(cls, key: KeyPath, override: Rule | RawOverride) -> TriedLeaf:
        """Identify the value that an override gives to a key, which must be its own key or lie below it."""
        return cls.build(key, get_value(override.target, key[len(override.key) :]))

    def is_set_by(self, override: Rule | RawOverride) -> bool:
        """Return whether an override gives the leaf this value, either directly or as part of a mapping."""
        return is_prefix(override.key, self.key) and self == self.from_override(self.key, override)


@dataclass(frozen=True)
class TriedValue:
    """One part of a rollout's change: a new value of a key, or the removal of its override (U39).

    It names a value rather than a rule, so it is recognized whichever scope, file or command brings it back.

    Attributes:
        key: The key of the override.
        label: The change for display, with secrets masked, such as ``workers = 999``.
        leaves: The leaves that the value changes. A mapping counts as the same value only if it has all of them.
        removed_scope: For a removal, which has no leaves, the scope of the removed rule.
    """

    key: Annotated[KeyPath, msgspec.Meta(min_length=1)]
    label: str = field(compare=False)
    leaves: tuple[TriedLeaf, ...]
    removed_scope: Scope | None

    def is_partly_set_by(self, override: Rule | RawOverride) -> bool:
        """Return whether an override has at least one of the leaves."""
        return any(leaf.is_set_by(override) for leaf in self.leaves)


@dataclass(frozen=True, kw_only=True)
class Failure:
    """Where, why and when a change failed. ``has_failed_command`` means that it was the operator's own check."""

    node_ids: tuple[str, ...]
    reason: str
    time: _Time
    has_failed_command: bool = False

    @property
    def circumstances(self) -> str:
        """The failure as a phrase, such as ``on node 1 at 2027-03-01 18:00 UTC (down: nova-api)``."""
        return f"on {format_node_ids(self.node_ids)} at {format_time(self.time)} ({self.reason})"


@dataclass(frozen=True, kw_only=True)
class FailedValue(Failure):
    """One value of a failed change, for plans, reports and findings. ``key`` and ``label`` are as in ``TriedValue``."""

    key: KeyPath
    label: str


@dataclass(frozen=True, kw_only=True)
class Attempt:
    """A change that a rollout has begun to deploy, and that has not succeeded (U39). ``attempts`` has its life cycle.

    Attributes:
        values: The parts of the change, which are blocked and released together.
        rollout_id: The rollout that recorded it. It is empty if the change was recorded only after it had failed.
        started_ids: The nodes of the started batches. They get the change although they have not passed yet.
        failure: None unless a task or a check has failed.
        is_corrected: The overrides no longer ask for one of the values.
    """

    values: tuple[TriedValue, ...]
    rollout_id: str = ""
    started_ids: tuple[str, ...] = ()
    failure: Failure | None = None
    is_corrected: bool = False

    @property
    def needs_retry(self) -> bool:
        """Whether only ``deploy --retry`` tries it again, because it has failed and is unchanged."""
        return self.failure is not None and not self.is_corrected

    @cached_property
    def digest(self) -> str:
        """The SHA-256 of everything except the ``started_ids``, which change with each batch."""
        return hash_value(repr(replace(self, started_ids=())))


@dataclass(frozen=True, kw_only=True)
class StableOverrides:
    """The overrides of one key that some nodes run, and keep while a change of that key is blocked (U39).

    Attributes:
        node_ids: The nodes. If it is empty, the entry is for all others, including those that are added later.
        rules: They stay in force even after they expire, because an expiry is a change too.
        raw_digests: The digests of the values of the raw overrides.
    """

    key: Annotated[KeyPath, msgspec.Meta(min_length=1)]
    node_ids: tuple[str, ...] = ()
    rules: tuple[Rule, ...] = ()
    raw_digests: tuple[str, ...] = ()

    def select(self, node: Node) -> StableOverrides:
        """Return the entry without node IDs, and with only the rules whose scope includes a node."""
        return replace(self, node_ids=(), rules=tuple(rule for rule in self.rules if rule.scope.matches(node)))


@dataclass(frozen=True)
class RuleSet:
    """The rules of an environment with their history, which are written together in one request.

    Attributes:
        revision: The number of changes so far. 0 means that there is no rules document.
        history: The most recent changes, the oldest first.
        sensitive_keys: Every key that has had a sensitive rule. Files and old versions may still hold its value.
        attempts: The changes that are blocked, or would be if they were set again. The newest is last.
        stable: What the nodes run for the keys of the ``attempts``.

    A rollout updates the last two for each batch. That is no change of the rules, so it has neither a history entry nor
    a new revision.
    """

    revision: int
    rules: tuple[Rule, ...]
    history: tuple[Change, ...]
    sensitive_keys: tuple[KeyPath, ...]
    attempts: tuple[Attempt, ...] = ()
    stable: tuple[StableOverrides, ...] = ()

    @property
    def stable_rules(self) -> list[Rule]:
        """The rules that nodes keep while a change is blocked."""
        return [rule for entry in self.stable for rule in entry.rules]

    @cached_property
    def _stable_by_node(self) -> Mapping[str | None, Mapping[KeyPath, StableOverrides]]:
        entries: dict[str | None, dict[KeyPath, StableOverrides]] = {}
        for entry in self.stable:
            for node_id in entry.node_ids or [None]:
                entries.setdefault(node_id, {})[entry.key] = entry
        return entries

    def get_stable(self, node: Node) -> dict[KeyPath, StableOverrides]:
        """Return a node's stable overrides by key. A key that is missing has none."""
        entries = {**self._stable_by_node.get(None, {}), **self._stable_by_node.get(node.id, {})}
        return {key: entry.select(node) for key, entry in entries.items()}

    def list_possible_rules(self, now: datetime, node: Node | None = None) -> list[Rule]:
        """Return the rules that may be applied at ``now``, on one node or on any.

        They include the stable rules, which a node keeps although they are no longer set if their removal is blocked.
        """
        if node is None:
            return [*(rule for rule in self.rules if not rule.is_expired(now)), *self.stable_rules]
        stable_rules = (rule for entry in self.get_stable(node).values() for rule in entry.rules)
        return [*select_active_rules(self.rules, node, now), *stable_rules]

    def is_same_version(self, other: RuleSet) -> bool:
        """Return whether two copies of an environment's rules give every node the same overrides."""
        return (self.revision, self.attempts, self.stable) == (other.revision, other.attempts, other.stable)

    @property
    def former_rules(self) -> list[Rule]:
        """The rules that were removed or replaced, as far as they are still known. The newest is first."""
        removed_rules = [rule for change in reversed(self.history) for rule in change.removed]
        current_rules = set(self.rules) if self.stable else ()
        return [*removed_rules, *(rule for rule in self.stable_rules if rule not in current_rules)]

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
            old_failures = msgspec.convert(document.get("failures", ()), list[_Version2Failure])
        except msgspec.ValidationError as error:
            raise DamagedRulesError(
                f"the rules document in ConfigDB is damaged: {describe_validation_error(error)}"
            ) from None
        if not _has_complete_rules(document):
            raise DamagedRulesError("the rules document in ConfigDB is damaged: a rule has lost or gained a field")
        return _convert_failures(rule_set, old_failures) if old_failures else rule_set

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
            self.attempts,
            self.stable,
        )


NO_RULES = RuleSet(0, (), (), ())


@dataclass(frozen=True, kw_only=True)
class _Version2Failure(FailedValue):
    """A failed value as 0.1.2 stored it. The ``allowed_ids`` run it, and the other nodes get the ``fallbacks``."""

    key: Annotated[KeyPath, msgspec.Meta(min_length=1)]
    leaves: tuple[TriedLeaf, ...]
    allowed_ids: tuple[str, ...] = ()
    fallbacks: tuple[Rule, ...] = ()


def _convert_failures(rule_set: RuleSet, old_failures: Iterable[_Version2Failure]) -> RuleSet:
    """Return the rules with the failures of 0.1.2 as attempts. Values that failed together become one attempt."""
    values_by_attempt: dict[Attempt, list[TriedValue]] = defaultdict(list)
    fallbacks: list[Rule] = []
    for old in old_failures:
        failure = Failure(**{member.name: getattr(old, member.name) for member in fields(Failure)})
        attempt = Attempt(values=(), started_ids=old.allowed_ids, failure=failure)
        values_by_attempt[attempt].append(TriedValue(old.key, old.label, old.leaves, None))
        fallbacks += old.fallbacks
    attempts = tuple(replace(attempt, values=tuple(values)) for attempt, values in values_by_attempt.items())

    # That release applied every rule that had no failed value, and a fallback wherever no such rule had its ID.
    failed_values = [value for attempt in attempts for value in attempt.values]
    keys = {entry.key for entry in failed_values} | {rule.key for rule in fallbacks}
    last_failed_at = max(attempt.failure.time for attempt in attempts if attempt.failure)
    rules_by_key: dict[KeyPath, dict[RuleID, Rule]] = defaultdict(dict)
    for rule in (*rule_set.rules, *fallbacks):
        has_failed = any(all(leaf.is_set_by(rule) for leaf in value.leaves) for value in failed_values)
        if rule.key in keys and not has_failed and not rule.is_expired(last_failed_at):
            rules_by_key[rule.key].setdefault(rule.id, rule)
    stable = tuple(StableOverrides(key=key, rules=tuple(rules.values())) for key, rules in rules_by_key.items())
    return replace(rule_set, attempts=attempts, stable=stable)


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
    stable_rules = (rule for entry in document.get("stable", ()) for rule in entry.get("rules", ()))
    return isinstance(field_names, list) and all(
        rule.keys() == set(map(str, field_names)) and rule["scope"].keys() >= scope_fields
        for rule in (*document["rules"], *past_rules, *fallbacks, *stable_rules)
    )
