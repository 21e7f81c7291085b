"""Compute the new list of rules when an overrides file is applied.

A file *manages* the rules that it has set. With ``force``, it *takes over* a rule that was set by another file or
on the command line. This module performs no I/O.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime

from configdb_sync.core.overrides.model.history_entries import Change
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import Rule, RuleID
from configdb_sync.core.overrides.validate.rules import Proposal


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
            if rule.manager != self.name
            and rule.id not in declared_ids
            and not rule.is_expired(self.now)
            and not rule.scope.is_level
        )

    def is_difference(self, change: Change) -> bool:
        """Return whether a change should be reported as a difference between the file and the stored rules.

        These changes are ignored:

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

    def _expire_if_entry_expired(self, rule: Rule) -> Rule:
        """Expire one of the file's rules if its ``until`` was moved into the past."""
        if rule.manager == self.name and rule.id in self.expired and not rule.is_expired(self.now):
            return replace(rule, expires_at=self.expired[rule.id])
        return rule
