"""Override rules, and the versioned document that stores an environment's rules.

The document also contains the change history, the holds and the failed values (see the ``holds`` module).
"""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, fields, replace
from datetime import datetime
from functools import cached_property
from typing import Annotated, Literal, NamedTuple, TypeAlias, get_args

import msgspec

from configdb_sync.basics.common import formats
from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent, dumps, hash_value
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import LevelPath, format_level_path, natural_sort_key
from configdb_sync.basics.common.redaction import describe_validation_error
from configdb_sync.basics.common.wording import format_node_ids
from configdb_sync.basics.hiera.keys import KeyPath, format_key, get_option_title
from configdb_sync.core.inventory.keys import get_value, is_overlapping, is_prefix, iter_leaves, overlaps_any
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.expiry import format_time
from configdb_sync.core.overrides.ledger import compute_digest
from configdb_sync.core.overrides.node_data import RawAddress, RawOverride
from configdb_sync.core.overrides.service_options import format_option_texts, iter_option_parameters
from configdb_sync.errors import ConfigDBError

ScopeKind: TypeAlias = Literal["all", "role", "node"]
"""The kinds of scope, from the lowest precedence to the highest."""

_Time: TypeAlias = Annotated[datetime, msgspec.Meta(tz=True)]

_FIELD_NAMES_KEY = "rule_fields"
"""The key under which the rules document lists the field names of its rules, so that damage can be detected."""


@dataclass(eq=False)
class DamagedRulesError(ConfigDBError):
    """The document that stores the rules in ConfigDB is unreadable or has been lost.

    A missing document is considered lost if a node still has overrides that were rendered from it.
    """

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
"""The number of changes in the rules document, which are kept with their values and can be undone."""

MAX_KEPT_CHANGES = 1000
"""The number of changes that are kept without their values. See the ``archive`` module.

Neither number is configurable, because all masters and users share the history.
"""

RuleID: TypeAlias = tuple[Scope, KeyPath, bool]
"""A rule's scope, its key and whether it is temporary. An environment has at most one rule per ID."""

BlockID: TypeAlias = tuple[str, LevelPath, str, str]
"""A block's data source, its levels, the kind of its document, and its key."""


@dataclass(frozen=True)
class Provenance:
    """Who set a rule, when, why and for how long. It excludes the value, so it is safe in plans and reports."""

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
    created_at: _Time
    expires_at: _Time | None = None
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


Override: TypeAlias = Rule | RawOverride


def select_active_rules(rules: Iterable[Rule], node: Node, now: datetime) -> list[Rule]:
    """Return the rules that are active on a node, in the order in which they are applied."""
    active_rules = [rule for rule in rules if rule.scope.matches(node) and not rule.is_expired(now)]
    return sorted(active_rules, key=lambda rule: rule.precedence)


@dataclass(frozen=True)
class BlockChange:
    """A direct change to one top-level key in a ConfigDB document.

    Attributes:
        kind: ``values`` or ``overrides``.
        before, after: The digests of the old and new block, from ``compute_digest``. They are used to find the blocks
            in the document's stored versions. A rendered block is recorded as absent.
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
    def id(self) -> BlockID:
        """The tuple that identifies the block: its data source, levels, document kind and key."""
        return self.data_source, self.levels, self.kind, self.key


@dataclass(frozen=True, kw_only=True)
class Change:
    """A history entry, which records how one command changed the rules.

    A modified rule appears in both ``removed`` and ``added``. This includes a rule that changed only its owner (the
    overrides file in ``manager``). Code that reports or undoes changes should call ``without_takeovers`` to exclude
    such rules.

    Attributes:
        revision: The revision of the rules that the change created.
        action: The operation, such as ``set`` or ``apply``.
        blocks: The command's changes to values and raw overrides.
    """

    revision: int
    action: str
    author: str
    time: _Time
    reason: str | None = None
    removed: tuple[Rule, ...] = ()
    added: tuple[Rule, ...] = ()
    blocks: tuple[BlockChange, ...] = ()

    @property
    def changed_rules(self) -> Sequence[Rule | ArchivedRule]:
        """The rules that the change set, followed by the rules that it removed."""
        return (*self.added, *self.removed)

    @property
    def keys(self) -> list[KeyPath]:
        """The keys of the changed rules, and the top-level keys of the changed values and raw overrides."""
        keys = [*(rule.key for rule in self.changed_rules), *((block.key,) for block in self.blocks)]
        return list(dict.fromkeys(keys))

    @property
    def removed_keys(self) -> set[KeyPath]:
        """The ``keys`` for which the change only removed rules, values or raw overrides."""
        set_keys = {(block.key,) for block in self.blocks if block.after != compute_digest(ABSENT)}
        return set(self.keys) - set_keys - {rule.key for rule in self._set_rules}

    @property
    def _set_rules(self) -> Sequence[Rule | ArchivedRule]:
        return self.added

    def affects(self, rule: Rule) -> bool:
        """Return whether the change set or removed a rule with the same scope and key as ``rule``."""
        return any((changed.scope, changed.key) == (rule.scope, rule.key) for changed in self.changed_rules)

    def concerns(self, key: KeyPath) -> bool:
        """Return whether the change concerns a key, one of its parents or a key inside it.

        A service option includes its ``ensure`` and ``secret`` parameters.
        """
        path = key[:-1] if get_option_title(key) else key
        return any(is_overlapping(changed_key, path) for changed_key in self.keys)

    @cached_property
    def takeovers(self) -> Mapping[Rule, Rule]:
        """The rules that changed only their owner (an overrides file), as a mapping from old rule to new rule."""
        added_by_id = {rule.id: rule for rule in self.added}
        return {old: new for old in self.removed if (new := added_by_id.get(old.id)) and new.takes_over(old)}

    def without_takeovers(self) -> Change:
        """Return a copy of the entry without the rules that changed only their owner (an overrides file)."""
        kept_ids = {rule.id for rule in self.takeovers}
        return replace(
            self,
            removed=tuple(rule for rule in self.removed if rule.id not in kept_ids),
            added=tuple(rule for rule in self.added if rule.id not in kept_ids),
        )


@dataclass(frozen=True)
class ArchivedRule:
    """A rule that an old change set or removed, without its value. See ``Rule`` for the attributes."""

    scope: Scope
    key: Annotated[KeyPath, msgspec.Meta(min_length=1)]
    data_source: str | None
    reason: str | None
    manager: str | None
    action: Literal["set", "unset"]


@dataclass(frozen=True, kw_only=True)
class ArchivedChange(Change):
    """A history entry that is too old to be undone.

    The values of its rules are no longer kept, so ``rules`` replaces ``added`` and ``removed``, which are empty.
    """

    rules: tuple[ArchivedRule, ...] = ()

    @classmethod
    def from_change(cls, change: Change) -> ArchivedChange:
        """Return the part of a change that is archived. A modified rule is listed only as set."""
        added_targets = {(rule.id, rule.data_source) for rule in change.added}
        rules = [
            ArchivedRule(rule.scope, rule.key, rule.data_source, rule.reason, rule.manager, "set")
            for rule in change.added
        ]
        rules += [
            ArchivedRule(rule.scope, rule.key, rule.data_source, None, rule.manager, "unset")
            for rule in change.removed
            if (rule.id, rule.data_source) not in added_targets
        ]
        return cls(
            revision=change.revision,
            action=change.action,
            author=change.author,
            time=change.time,
            reason=change.reason,
            blocks=change.blocks,
            rules=tuple(rules),
        )

    @property
    def changed_rules(self) -> Sequence[Rule | ArchivedRule]:
        """The rules that the change set, followed by the rules that it removed."""
        return self.rules

    @property
    def _set_rules(self) -> Sequence[Rule | ArchivedRule]:
        return [rule for rule in self.rules if rule.action == "set"]


class ChangedLeaf(NamedTuple):
    """A single scalar or list that a rollout tried to deploy, identified by its key path and digest."""

    key: KeyPath
    digest: str

    @classmethod
    def build(cls, key: KeyPath, value: JsonOrAbsent) -> ChangedLeaf:
        """Create an instance from a key and its value.

        Service options are compared as they appear in the configuration file, so ``4`` and ``"4"`` are equal.
        """
        if get_option_title(key) and value is not ABSENT:
            value = list(format_option_texts(value))
        return cls(key, compute_digest(value))

    def is_set_by(self, override: Override) -> bool:
        """Return whether an override sets this key to this value, either directly or as part of a mapping."""
        value = get_value(override.target, self.key[len(override.key) :])
        return is_prefix(override.key, self.key) and self == self.build(self.key, value)


@dataclass(frozen=True)
class ChangedValue:
    """One part of a rollout's change: a new value for a key, or the removal of an override.

    It identifies a value rather than a rule. The value is therefore recognized if it is set again with a different
    scope, file or command.

    Attributes:
        key: The override's key.
        label: The change for display, with secrets masked, such as ``workers = 999``.
        leaves: The individual scalars and lists that change. An override of a whole mapping matches this value only if
            it sets all of them.
        removed_scope: The scope of the removed override if this is a removal, or else None. A removal has no leaves.
    """

    key: Annotated[KeyPath, msgspec.Meta(min_length=1)]
    label: str = field(compare=False)
    leaves: tuple[ChangedLeaf, ...]
    removed_scope: Scope | None

    def is_partly_set_by(self, override: Override) -> bool:
        """Return whether an override sets at least one of the scalars or lists that make up this value."""
        return any(leaf.is_set_by(override) for leaf in self.leaves)


@dataclass(frozen=True, kw_only=True)
class Failure:
    """Where, why and when a change failed.

    ``has_failed_command`` is true if the failure was reported by the operator's custom check command.
    """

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
    """One value of a failed change, as shown in plans, reports and findings.

    ``key`` and ``label`` have the same meaning as in ``ChangedValue``. ``unstoppable`` is the location of a raw
    override that sets the value and cannot be held, or None if the value is held.
    """

    key: KeyPath
    label: str
    unstoppable: RawAddress | None = None


@dataclass(frozen=True)
class FailedChange:
    """Values that failed together. Rendering does not depend on them, but ``deploy`` needs ``--retry`` for them.

    Attributes:
        node_ids: The nodes that received the change, and have not passed with it since.
        digests: The keys that these nodes received, each with its ``KeyDeployment.digest``.
        is_corrected: Whether the overrides have since stopped setting at least one of the values, for example because
            the operator fixed a typo. A corrected change can be deployed without ``--retry``.
    """

    values: tuple[ChangedValue, ...]
    failure: Failure
    node_ids: tuple[str, ...]
    digests: frozenset[tuple[KeyPath, str]] = frozenset()
    is_corrected: bool = False

    @cached_property
    def keys(self) -> Sequence[KeyPath]:
        """The keys of the values."""
        return list(dict.fromkeys(value.key for value in self.values))

    def select(self, values: Sequence[ChangedValue]) -> FailedChange:
        """Return a copy that has only some of the values."""
        change = replace(self, values=tuple(values))
        return replace(change, digests=frozenset(pair for pair in self.digests if overlaps_any(pair[0], change.keys)))


@dataclass(frozen=True, kw_only=True)
class Copies:
    """Copies of rules and raw overrides. A rule stays active after it expires, or the nodes would change.

    Attributes:
        node_ids: The nodes that keep these copies in a hold.
        raw_digests: Releases up to 0.1.4 stored only the digests of the raw overrides.
    """

    node_ids: tuple[str, ...] = ()
    rules: tuple[Rule, ...] = ()
    raw: tuple[RawOverride, ...] = ()
    raw_digests: tuple[str, ...] = ()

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
    """Keys whose overrides must not change on a node until a rollout reaches it. See the ``holds`` module.

    Attributes:
        copies: The overrides that overlapped the keys. The first item applies to all nodes that no other item lists,
            including nodes that are added later.
        free_ids: The nodes that are not held, because their batch has started and has not failed.
        rollout_id: The rollout that created the hold. Empty if a failed value caused it.
        old_values: The values that release 0.1.4 or earlier kept from the nodes. Such a hold is converted by the next
            sync or change.
    """

    keys: tuple[Annotated[KeyPath, msgspec.Meta(min_length=1)], ...]
    copies: Annotated[tuple[Copies, ...], msgspec.Meta(min_length=1)]
    free_ids: tuple[str, ...] = ()
    rollout_id: str = ""
    old_values: tuple[ChangedValue, ...] = ()

    def get_copies(self, node: Node) -> Copies:
        """Return the item of ``copies`` that a node uses. It may include overrides for other nodes."""
        return self._copies_by_node.get(node.id, self.copies[0])

    @cached_property
    def _copies_by_node(self) -> Mapping[str, Copies]:
        return {node_id: copies for copies in self.copies for node_id in copies.node_ids}


@dataclass(frozen=True)
class RuleSet:
    """An environment's rules and their history, which are written together in one request.

    A rollout updates ``holds`` for each batch. These updates do not change the rules, so they do not create a history
    entry or a new revision.

    Attributes:
        revision: The number of changes so far. 0 means that there is no rules document.
        history: The most recent changes, oldest first.
        sensitive_keys: Every key that has ever had a sensitive rule. Files and old versions may still contain the
            value.
        holds: The holds, oldest first.
        failures: The changes that have failed, oldest first. A value remains listed after it is corrected, so that it
            is held if someone sets it again.
        rollout_values: The values of the confirmed plan, until its rollout ends. They are the ones to blame if a batch
            fails, even if the overrides have changed since.
        archived_revision: The last change that has been copied to the archive, or 0.
    """

    revision: int
    rules: tuple[Rule, ...]
    history: tuple[Change, ...]
    sensitive_keys: tuple[KeyPath, ...]
    holds: tuple[Hold, ...] = ()
    failures: tuple[FailedChange, ...] = ()
    rollout_values: tuple[ChangedValue, ...] = ()
    archived_revision: int = 0

    @property
    def _unarchived_changes(self) -> list[Change]:
        """The changes that exist only in ``history``, oldest first."""
        return [change for change in self.history if change.revision > self.archived_revision]

    @property
    def changes_to_archive(self) -> list[Change]:
        """The batch of changes to archive before this rule set is stored, which is empty if the history still fits.

        The newest change is left out, because it may never be stored.
        """
        changes = self._unarchived_changes
        return changes[:-1] if len(changes) > MAX_HISTORY else []

    @property
    def held_rules(self) -> list[Rule]:
        """The copies of rules in the holds."""
        return [rule for hold in self.holds for copies in hold.copies for rule in copies.rules]

    @cached_property
    def unproven_values(self) -> Sequence[ChangedValue]:
        """The values of the running rollout, and the failed values."""
        return [*self.rollout_values, *(value for change in self.failures for value in change.values)]

    @property
    def watched_keys(self) -> set[str]:
        """The top-level keys whose overrides can affect a hold or a failed value."""
        keys = [*(key for hold in self.holds for key in hold.keys), *(value.key for value in self.unproven_values)]
        return {key[0] for key in keys}

    def list_possible_rules(self, now: datetime, node: Node | None = None) -> list[Rule]:
        """Return the rules that may apply at ``now`` to ``node``, or to any node if ``node`` is None.

        The list includes ``held_rules``, because a held node keeps a rule that was removed.
        """
        if node is None:
            return [*(rule for rule in self.rules if not rule.is_expired(now)), *self.held_rules]
        held_rules = (rule for hold in self.holds for rule in hold.get_copies(node).rules if rule.applies_to(node))
        return [*select_active_rules(self.rules, node, now), *held_rules]

    def is_same_version(self, other: RuleSet) -> bool:
        """Return whether two copies of an environment's rules have the same revision, holds and failed values."""
        names = ("revision", "holds", "failures", "rollout_values")
        return all(getattr(self, name) == getattr(other, name) for name in names)

    @property
    def former_rules(self) -> list[Rule]:
        """The removed or replaced rules that are still recorded in the document, newest first."""
        removed_rules = [rule for change in reversed(self.history) for rule in change.removed]
        current_rules = set(self.rules) if self.holds else ()
        return [*removed_rules, *(rule for rule in self.held_rules if rule not in current_rules)]

    @classmethod
    def from_document(cls, document: Document) -> RuleSet:
        """Parse the stored document. Raises ``DamagedRulesError`` or ``NewerFormatError``."""
        if not document:
            return NO_RULES
        formats.RULES.check(document)
        if document.get(formats.RULES.key) not in range(1, formats.RULES.version + 1):
            raise DamagedRulesError("the rules document in ConfigDB is damaged: it has no valid version")
        try:
            rule_set = msgspec.convert(document, cls) if "holds" in document else _read_old_format(document)
        except msgspec.ValidationError as error:
            raise DamagedRulesError(
                f"the rules document in ConfigDB is damaged: {describe_validation_error(error)}"
            ) from None
        if not _has_complete_rules(document):
            raise DamagedRulesError("the rules document in ConfigDB is damaged: a rule has missing or extra fields")
        return rule_set

    def to_document(self) -> dict[str, Json]:
        """Return the document to store."""
        field_names = [member.name for member in fields(Rule)]
        return formats.RULES.add_version(
            {**json.loads(dumps(msgspec.to_builtins(self))), _FIELD_NAMES_KEY: field_names}
        )

    def apply(self, change: Change) -> RuleSet:
        """Return the rule set after a change."""
        rules = {*self.rules}.difference(change.removed).union(change.added)
        return replace(
            self,
            revision=change.revision,
            rules=tuple(sorted(rules, key=lambda rule: rule.precedence)),
            history=(*self.history, change),
            sensitive_keys=tuple(
                sorted({*self.sensitive_keys, *(rule.key for rule in change.added if rule.sensitive)})
            ),
        )

    def trim_history(self) -> RuleSet:
        """Return the rule set with only the recent changes, and any older changes that are not yet archived."""
        count = min(max(MAX_HISTORY, len(self._unarchived_changes)), MAX_KEPT_CHANGES)
        return replace(self, history=self.history[-count:])


NO_RULES = RuleSet(0, (), (), ())


@dataclass(frozen=True, kw_only=True)
class _Version2Failure(FailedValue):
    """A failed value in the storage format of release 0.1.2.

    The nodes in ``allowed_ids`` use the value. All other nodes use the rules in ``fallbacks``.
    """

    key: Annotated[KeyPath, msgspec.Meta(min_length=1)]
    leaves: tuple[ChangedLeaf, ...]
    allowed_ids: tuple[str, ...] = ()
    fallbacks: tuple[Rule, ...] = ()


@dataclass(frozen=True, kw_only=True)
class _Version3Attempt:
    """A change whose rollout had not succeeded, in the storage format of releases 0.1.3 and 0.1.4."""

    values: tuple[ChangedValue, ...]
    rollout_id: str = ""
    started_ids: tuple[str, ...] = ()
    failure: Failure | None = None
    is_corrected: bool = False


@dataclass(frozen=True, kw_only=True)
class _Version3Entry(Copies):
    """The previous overrides of one key in the same format. Without ``node_ids``, it applies to all other nodes."""

    key: Annotated[KeyPath, msgspec.Meta(min_length=1)]


def _read_old_format(document: Document) -> RuleSet:
    """Parse a rules document of release 0.1.4 or earlier. Raises ``msgspec.ValidationError``."""
    rule_set = msgspec.convert({**document, "failures": ()}, RuleSet)
    attempts = msgspec.convert(document.get("attempts", ()), list[_Version3Attempt])
    entries = msgspec.convert(document.get("stable", ()), list[_Version3Entry])
    if old_failures := msgspec.convert(document.get("failures", ()), list[_Version2Failure]):
        attempts, entries = _convert_failures(rule_set, old_failures)

    def collect_copies(node_ids: tuple[str, ...]) -> Copies:
        own_entries = [entry for entry in entries if not entry.node_ids]
        own_entries += (entry for entry in entries if not set(node_ids).isdisjoint(entry.node_ids))
        by_key = {entry.key: entry for entry in own_entries}.values()
        rules = tuple(rule for entry in by_key for rule in entry.rules)
        digests = tuple(digest for entry in by_key for digest in entry.raw_digests)
        return Copies(node_ids=node_ids, rules=rules, raw_digests=digests)

    groups = dict.fromkeys([(), *((node_id,) for entry in entries for node_id in entry.node_ids)])
    copies = tuple(map(collect_copies, groups))
    holds, failures = [], []
    for old in attempts:
        # The labels are only for reports, and a purge would have to erase them.
        values = tuple(replace(value, label="") for value in old.values)
        keys = tuple(value.key for value in values)
        holds.append(Hold(keys, copies, old.started_ids, old.rollout_id, values))
        if old.failure:
            failures.append(FailedChange(old.values, old.failure, old.failure.node_ids, is_corrected=old.is_corrected))
    rollout_values = tuple(value for old in attempts if old.started_ids for value in old.values)
    return replace(rule_set, holds=tuple(holds), failures=tuple(failures), rollout_values=rollout_values)


def _convert_failures(
    rule_set: RuleSet, old_failures: Sequence[_Version2Failure]
) -> tuple[list[_Version3Attempt], list[_Version3Entry]]:
    """Convert the failures that release 0.1.2 stored. Values that failed together share an attempt."""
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


def _has_complete_rules(document: Document) -> bool:
    """Return whether every stored rule still has exactly the fields that it was written with.

    A missing field must not silently fall back to its default. For example, losing ``expires_at`` would make a
    temporary rule permanent. A checksum would also detect this damage, but it could be used to confirm a guess at a
    masked value.
    """
    field_names, scope_fields = document.get(_FIELD_NAMES_KEY), {member.name for member in fields(Scope)}
    past_rules = (
        rule for change in document["history"] for name in ("removed", "added") for rule in change.get(name, ())
    )
    fallbacks = (rule for failure in document.get("failures", ()) for rule in failure.get("fallbacks", ()))
    copies = [*document.get("stable", ()), *(entry for hold in document.get("holds", ()) for entry in hold["copies"])]
    held_rules = (rule for entry in copies for rule in entry.get("rules", ()))
    if not isinstance(field_names, list):
        return False
    rule_fields = set(map(str, field_names))
    return all(
        rule.keys() == rule_fields and rule["scope"].keys() >= scope_fields
        for rule in (*document["rules"], *past_rules, *fallbacks, *held_rules)
    )
