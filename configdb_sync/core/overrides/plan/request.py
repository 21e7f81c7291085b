"""The one kind of change that every front end parses its input into."""

from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass

from configdb_sync.basics.common.jsonvalues import ABSENT
from configdb_sync.configdb.client.model import DocumentEdit
from configdb_sync.core.overrides.model.history_entries import BlockChange, Change
from configdb_sync.core.overrides.model.ledger import compute_digest
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import Rule, Target
from configdb_sync.core.overrides.plan.hold_editor import HoldEditor
from configdb_sync.core.overrides.validate.ownership import Ownership
from configdb_sync.core.overrides.validate.rules import Proposal

type Edit = Callable[[RuleSet], Iterable[Rule | Proposal]]
"""A function that takes the current rules and returns all rules that should exist afterward.

The function is called again if another process changes the rules concurrently.
"""


@dataclass(frozen=True)
class ChangeRequest:
    """A request to change the rules, or the values below them.

    Attributes:
        action, reason: The action and the reason to record in the history entry.
        check: Called with the validated change before it is stored. It may raise an exception to reject the change.
        replace_damaged: Start with an empty rule set if the rules document is unreadable or missing.
        ownership: What to do if a proposal concerns another owner's key.
        values: The edits of values documents. They are stored first, and recorded in the same history entry.
        discarded: The outside edits that the request replaces without adopting them.
        adopts_all: First adopt the outside edits at all levels, and not only those on the affected keys.
        shows_values: Whether the result's values are displayed. Otherwise, its masker may not know all secrets.
    """

    action: str
    edit: Edit = lambda current: current.rules
    reason: str | None = None
    check: Callable[[Change], None] = lambda _: None
    replace_damaged: bool = False
    ownership: Ownership = Ownership.SHARE
    values: Sequence[DocumentEdit] = ()
    discarded: Collection[Target] = ()
    adopts_all: bool = False
    shows_values: bool = True

    @property
    def blocks(self) -> tuple[BlockChange, ...]:
        """The top-level keys that ``values`` changes, for recording in the history."""
        return tuple(
            BlockChange(
                edit.address.data_source,
                edit.address.levels,
                edit.kind,
                key,
                *(compute_digest(document.get(key, ABSENT)) for document in (edit.before, edit.after)),
            )
            for edit in self.values
            for key in edit.changed_blocks
        )


@dataclass(frozen=True)
class HoldRequest:
    """A rollout event, such as the start or failure of a batch, to record in the rules document.

    Attributes:
        edit: A function that applies the event. It is called again after a concurrent change.
        keys: The top-level keys that the event affects. ``RuleSet.watched_keys`` are always included.
        node_ids: The nodes that the event affects, or None for all nodes.
        failure_reason: The reason to record in the history if the event is a failure. Other events are not recorded in
            the history.
    """

    edit: Callable[[HoldEditor], None]
    keys: frozenset[str] = frozenset()
    node_ids: Collection[str] | None = None
    failure_reason: str | None = None
