"""The versioned document that stores an environment's rules with their history, holds and failed values."""

import json
from collections import defaultdict
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, fields, replace
from datetime import datetime
from functools import cached_property
from itertools import accumulate

import msgspec

from configdb_sync.basics.common import formats
from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.jsonvalues import Document, Json, dumps
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.common.redaction import describe_validation_error
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.failures import ChangedValue, FailedChange
from configdb_sync.core.overrides.model.history_entries import MAX_HISTORY, MAX_HISTORY_BYTES, MAX_KEPT_CHANGES, Change
from configdb_sync.core.overrides.model.holds import Hold
from configdb_sync.core.overrides.model.rules import Rule, RuleID, Scope, Target, iter_rule_leaves, select_active_rules
from configdb_sync.errors import ConfigDBError

_FIELD_NAMES_KEY = "rule_fields"
"""The key under which the rules document lists the field names of its rules, so that damage can be detected."""


@dataclass(eq=False)
class DamagedRulesError(ConfigDBError):
    """The document that stores the rules in ConfigDB is unreadable or has been lost.

    A missing document is considered lost if a node still has overrides that were rendered from it.
    """

    hint: str = "restore the rules from a backup, or replace them with `configdb-sync override apply FILE --force`"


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
        unfinished: What is left to render. A change stores its targets with the rules, and removes them after it has
            rendered them. If it is interrupted, the next change or sync finishes the work.
        kept_mappings: The rules that dropped some of Fuel's keys when the upgrade gave them ``replace``.
    """

    revision: int
    rules: tuple[Rule, ...]
    history: tuple[Change, ...]
    sensitive_keys: tuple[KeyPath, ...]
    holds: tuple[Hold, ...] = ()
    failures: tuple[FailedChange, ...] = ()
    rollout_values: tuple[ChangedValue, ...] = ()
    archived_revision: int = 0
    unfinished: tuple[Target, ...] = ()
    kept_mappings: tuple[RuleID, ...] = ()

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
        return changes[:-1] if len(changes) > self._count_fitting_changes() else []

    def _count_fitting_changes(self) -> int:
        """Return how many of the newest changes the document has room for."""
        sizes = accumulate(change.size for change in reversed(self.history[-MAX_HISTORY:]))
        return max(1, sum(size <= MAX_HISTORY_BYTES for size in sizes))

    @cached_property
    def leaves(self) -> Sequence[Rule]:
        """The ``leaves`` of all rules."""
        return list(iter_rule_leaves(self.rules))

    def select_active(self, node: Node, now: datetime, keys: Collection[str] | None = None) -> list[Rule]:
        """Like ``select_active_rules``, but skip other nodes' rules, and those outside the top-level ``keys``."""
        return select_active_rules(self._iter_candidates(node, keys), node, now)

    def select_expired(self, node: Node, now: datetime, keys: Collection[str] | None = None) -> list[Rule]:
        """Return the leaves that ``select_active`` omits only because they have expired."""
        return [leaf for leaf in self._iter_candidates(node, keys) if leaf.is_expired(now) and leaf.scope.matches(node)]

    def _iter_candidates(self, node: Node, keys: Collection[str] | None) -> Iterator[Rule]:
        groups = (self._leaves_by_owner.get(owner, ()) for owner in (None, node.id, *node.levels))
        return (leaf for group in groups for leaf in group if keys is None or leaf.key[0] in keys)

    @cached_property
    def _leaves_by_owner(self) -> Mapping[Hashable, Sequence[Rule]]:
        """The leaves by the node ID or the level that their scope names, and all others under None."""
        leaves: dict[Hashable, list[Rule]] = defaultdict(list)
        for leaf in self.leaves:
            scope = leaf.scope
            level = scope.levels[-1] if scope.is_level and scope.levels else None
            leaves[scope.name if scope.kind == "node" else level].append(leaf)
        return leaves

    @cached_property
    def _rules_by_level(self) -> Mapping[LevelPath, Sequence[Rule]]:
        return group_pairs((rule.scope.levels[-1:], rule) for rule in self.rules if rule.scope.is_level)

    def list_raw_rules(self, levels: LevelPath) -> Sequence[Rule]:
        """Return the rules that come from the raw documents at exactly this level."""
        return self._rules_by_level.get(levels[-1:], ())

    def get_scope(self, levels: LevelPath, level_count: int) -> Scope:
        """Like ``Scope.for_levels``, but keep the scope of existing rules. A path's outer levels may vary."""
        return next((rule.scope for rule in self.list_raw_rules(levels)), Scope.for_levels(levels, level_count))

    def get_sent_document(self, levels: LevelPath, source: str) -> dict[str, Json]:
        """Return a data source's raw overrides at a level, as they were written."""
        rules = (rule for rule in self.list_raw_rules(levels) if rule.data_source == source)
        return {key: block for rule in rules for key, block in (rule.sent or {}).items()}

    def list_unfinished_keys(self, levels: LevelPath, source: str) -> set[str | None]:
        """Return the keys of a raw document that have been written, but may not have been rendered."""
        return self._unfinished_by_document.get((levels[-1:], source), set())

    @cached_property
    def _unfinished_by_document(self) -> Mapping[tuple[LevelPath, str | None], set[str | None]]:
        keys = defaultdict(set)
        for scope, key, source in self.unfinished:
            if scope.is_level:
                keys[scope.levels[-1:], source].add(key)
        return keys

    @property
    def held_rules(self) -> list[Rule]:
        """The copies of rules in the holds."""
        return [rule for hold in self.holds for copies in hold.copies for rule in copies.rules]

    @cached_property
    def unproven_values(self) -> Sequence[ChangedValue]:
        """The values of the running rollout, and the failed values."""
        return [*self.rollout_values, *(value for change in self.failures for value in change.values)]

    def is_unproven(self, rule: Rule) -> bool:
        """Return whether a rule sets a part of one of the ``unproven_values``."""
        return any(value.is_partly_set_by(rule) for value in self.unproven_values)

    @property
    def watched_keys(self) -> set[str]:
        """The top-level keys whose overrides can affect a hold or a failed value."""
        keys = [*(key for hold in self.holds for key in hold.keys), *(value.key for value in self.unproven_values)]
        return {key[0] for key in keys}

    def list_possible_rules(self, now: datetime, node: Node | None = None) -> list[Rule]:
        """Return the leaves that may apply at ``now`` to ``node``, or to any node if ``node`` is None.

        The list includes ``held_rules``, because a held node keeps a rule that was removed.
        """
        if node is None:
            return [*(rule for rule in self.leaves if not rule.is_expired(now)), *self.held_rules]
        held_rules = (rule for hold in self.holds for rule in hold.get_copies(node).rules if rule.scope.matches(node))
        return [*self.select_active(node, now), *held_rules]

    def is_same_version(self, other: RuleSet) -> bool:
        """Return whether two copies of an environment's rules have the same revision, holds and failed values."""
        names = ("revision", "holds", "failures", "rollout_values")
        return all(getattr(self, name) == getattr(other, name) for name in names)

    @property
    def former_rules(self) -> list[Rule]:
        """The leaves of the removed or replaced rules that are still recorded in the document, newest first."""
        removed_rules = iter_rule_leaves(rule for change in reversed(self.history) for rule in change.removed)
        current_rules = set(self.leaves) if self.holds else ()
        return [*removed_rules, *(rule for rule in self.held_rules if rule not in current_rules)]

    @classmethod
    def from_document(cls, document: Document) -> RuleSet:
        """Parse a document of the current format. Raises ``DamagedRulesError`` or ``NewerFormatError``."""
        if not document:
            return NO_RULES
        formats.RULES.check(document)
        if document.get(formats.RULES.key) != formats.RULES.version:
            raise DamagedRulesError("the rules document in ConfigDB is damaged: it has no valid version")
        rule_set = parse_stored(document, cls)
        check_rule_fields(document, _iter_stored_rules(document))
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
            kept_mappings=tuple(rule.id for rule in self.rules if rule.id in self.kept_mappings and rule in rules),
            sensitive_keys=tuple(
                sorted({*self.sensitive_keys, *(rule.key for rule in change.added if rule.sensitive)})
            ),
        )

    def trim_history(self) -> RuleSet:
        """Return the rule set with only the recent changes, and any older changes that are not yet archived."""
        count = min(max(self._count_fitting_changes(), len(self._unarchived_changes)), MAX_KEPT_CHANGES)
        return replace(self, history=self.history[-count:])


NO_RULES = RuleSet(0, (), (), ())


def check_rule_fields(document: Document, rules: Iterable[Document]) -> None:
    """Raise ``DamagedRulesError`` unless these stored rules have exactly the fields that they were written with.

    A missing field must not silently fall back to its default. For example, losing ``expires_at`` would make a
    temporary rule permanent. A checksum would also detect this damage, but it could be used to confirm a guess at a
    masked value.
    """
    field_names, scope_fields = document.get(_FIELD_NAMES_KEY), {member.name for member in fields(Scope)}
    if isinstance(field_names, list):
        rule_fields = set(map(str, field_names))
        if all(rule.keys() == rule_fields and rule["scope"].keys() >= scope_fields for rule in rules):
            return
    raise DamagedRulesError("the rules document in ConfigDB is damaged: a rule has missing or extra fields")


def parse_stored[T](value: object, stored_type: type[T]) -> T:
    """Parse the rules document, or a part of it. Raises ``DamagedRulesError``."""
    try:
        return msgspec.convert(value, stored_type)
    except msgspec.ValidationError as error:
        raise DamagedRulesError(
            f"the rules document in ConfigDB is damaged: {describe_validation_error(error)}"
        ) from None


def _iter_stored_rules(document: Document) -> Iterator[Document]:
    yield from document["rules"]
    for change in document["history"]:
        yield from (*change.get("removed", ()), *change.get("added", ()))
    for hold in document.get("holds", ()):
        yield from (rule for copies in hold["copies"] for rule in copies.get("rules", ()))
