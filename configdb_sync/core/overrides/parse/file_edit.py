"""Compute the new list of rules when an overrides file is applied.

A file *manages* the rules that it has set. It *takes over* a rule that was previously set by another file or on the
command line. This module performs no I/O.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime

from configdb_sync.basics.common.jsonvalues import is_json_equal
from configdb_sync.basics.common.wording import format_names
from configdb_sync.core.inventory.keys import NotAMappingError, is_overlapping, is_prefix, replace_value
from configdb_sync.core.overrides.model.history_entries import Change
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import Rule, RuleID
from configdb_sync.core.overrides.validate.validation import Proposal
from configdb_sync.errors import SettingsError


class TakeoverError(SettingsError):
    """The file would replace a rule that it does not manage."""


def describe_manager(rule: Rule) -> str:
    """Return a noun phrase for a rule's owner: its overrides file or rule set, or else its author."""
    return f"the file or rule set {rule.manager!r}" if rule.manager else rule.author


def describe_origin(rule: Rule) -> str:
    """Return where a rule was set (an overrides file, a rule set or the command line), as a noun phrase."""
    return f"the file or rule set {rule.manager}" if rule.manager else "the command line"


@dataclass(frozen=True)
class FileEdit:
    """The rule changes that one overrides file requests.

    Attributes:
        name: The file's ``name`` field, which is recorded as the manager of its rules.
        proposals: The entries that have not expired.
        expired: The expiry times of the expired entries.
        superseded: The IDs of rules that contradict an entry, such as ``ensure: absent`` for an option that now has a
            value. If this file set one of these rules earlier, the rule is removed even without ``prune``.
    """

    name: str
    proposals: Sequence[Proposal]
    expired: Mapping[RuleID, datetime]
    now: datetime
    superseded: Collection[RuleID] = ()

    def apply(self, current: RuleSet, *, prune: bool) -> list[Rule | Proposal]:
        """Return the rules that should exist after the file is applied.

        A permanent entry in the file does not remove a temporary rule for the same key, although ``override set``
        would. Otherwise, a pipeline that applies the file every night would cancel someone's emergency override.
        """
        dropped_ids = {proposal.rule.id for proposal in self.proposals}
        dropped_ids |= {rule.id for rule in self.find_undeclared(current) if prune or rule.id in self.superseded}
        return [
            *(self._expire_if_entry_expired(rule) for rule in current.rules if rule.id not in dropped_ids),
            *self.proposals,
        ]

    def find_undeclared(self, current: RuleSet) -> tuple[Rule, ...]:
        """Return the rules that this file set earlier, but whose entries have since been removed from the file."""
        declared_ids = {*self.expired, *(proposal.rule.id for proposal in self.proposals)}
        return tuple(rule for rule in current.rules if rule.manager == self.name and rule.id not in declared_ids)

    def find_unmanaged(self, current: RuleSet) -> tuple[Rule, ...]:
        """Return the active rules that do not belong to this file and have no entry in it."""
        declared_ids = {proposal.rule.id for proposal in self.proposals}
        return tuple(
            rule
            for rule in current.rules
            if rule.manager != self.name and rule.id not in declared_ids and not rule.is_expired(self.now)
        )

    def is_difference(self, change: Change) -> bool:
        """Return whether a change should be reported as a difference between the file and the stored rules.

        A file that has just been exported should show no differences. Applying it can still make the following changes,
        so they are ignored:

        - The file becomes the owner of a rule.
        - A rule is marked as sensitive.
        - An expired rule is removed.
        """
        added, removed = (
            {replace(rule, manager=None, sensitive=False) for rule in rules if not rule.is_expired(self.now)}
            for rules in (change.added, change.removed)
        )
        return added != removed

    def find_taken_over(self, change: Change) -> tuple[Rule, ...]:
        """Return the previous versions of the rules whose ownership ``change`` transfers to this file.

        These rules were set by another file or on the command line.
        """
        return tuple(rule for rule in change.removed if rule.manager != self.name)

    def check_takeovers(self, current: RuleSet, change: Change, *, is_strict: bool) -> None:
        """Raise ``TakeoverError`` if the file replaces an active rule that it does not manage.

        Unless ``is_strict``, the file may take over a rule whose value and data source stay the same. It may also cover
        a rule in the same scope, with a temporary rule or with a rule for a nested key.
        """
        added_rules = {rule.id: rule for rule in change.added}

        def is_allowed(rule: Rule) -> bool:
            new_rule = added_rules[rule.id]
            is_equal = is_json_equal(rule.target, new_rule.target) and rule.data_source == new_rule.data_source
            return rule.is_expired(self.now) or (is_equal and not is_strict)

        protected_rules = [rule for rule in self.find_taken_over(change) if not is_allowed(rule)]
        protected_rules += self._find_covered(current, change) if is_strict else ()
        if conflicts := [f"{rule} (set by {describe_manager(rule)})" for rule in protected_rules]:
            effect = "replace" if is_strict else "change the value or data source of"
            raise TakeoverError(
                f"{self.name!r} would {effect} {format_names(conflicts)}",
                hint="use `force` to replace the existing rules, and `dry_run` to preview the change",
            )

    def _find_covered(self, current: RuleSet, change: Change) -> list[Rule]:
        """Return other owners' rules that remain, but lose all or part of their value to a new rule in their scope."""
        own_rules = {
            rule.id: rule for rule in current.rules if rule.manager == self.name and not rule.is_expired(self.now)
        }

        def starts_to_cover(new_rule: Rule, rule: Rule) -> bool:
            old_rule = own_rules.get(new_rule.id)
            return _covers(new_rule, rule) and not (old_rule and _covers(old_rule, rule))

        other_rules = self.find_unmanaged(current)
        return [rule for rule in other_rules if any(starts_to_cover(new_rule, rule) for new_rule in change.added)]

    def _expire_if_entry_expired(self, rule: Rule) -> Rule:
        """Expire one of the file's rules if its ``until`` was moved into the past."""
        if rule.manager == self.name and rule.id in self.expired and not rule.is_expired(self.now):
            return replace(rule, expires_at=self.expired[rule.id])
        return rule


def _covers(rule: Rule, other: Rule) -> bool:
    """Return whether a rule replaces, blocks or contradicts at least a part of another rule in the same scope."""
    if rule.scope != other.scope:
        return False
    replaces = is_overlapping(rule.key, other.key) and rule.precedence > other.precedence
    contradicts = _deletes_option_of(rule, other) or _deletes_option_of(other, rule)
    return replaces or _blocks(rule, other) or (contradicts and not other.outranks(rule))


def _blocks(rule: Rule, other: Rule) -> bool:
    """Return whether a rule sets a parent of the other rule's key to a scalar or list, which cannot hold that key."""
    if not is_prefix(rule.key, other.key):
        return False
    try:
        replace_value(rule.target, other.key[len(rule.key) :], other.target)
    except NotAMappingError:
        return True
    return False


def _deletes_option_of(rule: Rule, other: Rule) -> bool:
    """Return whether a rule sets ``ensure: absent`` for a service option to which the other rule gives a value."""
    options = (path[:-1] for path in other.option_parameters if path[-1] == "value")
    return any(rule.option_parameters.get((*option, "ensure")) == "absent" for option in options)
