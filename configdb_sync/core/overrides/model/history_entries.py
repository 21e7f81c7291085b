"""The entries in the history of an environment's overrides."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Annotated, Literal, Self

import msgspec

from configdb_sync.basics.common.jsonvalues import ABSENT, dumps
from configdb_sync.basics.common.names import LevelPath, format_level_path
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.overrides.model.key_changes import KeyChange
from configdb_sync.core.overrides.model.ledger import compute_digest
from configdb_sync.core.overrides.model.packing import pack, unpack
from configdb_sync.core.overrides.model.rules import Rule, Scope, Timestamp

MAX_HISTORY = 30
"""The number of changes in the rules document, which can be undone."""


MAX_HISTORY_BYTES = 4 << 20
"""Their total size, which keeps the document within the server's limits. The last change always stays."""

_MIN_VALUE_BYTES = 12


MAX_KEPT_CHANGES = 1000
"""The number of changes that are kept, and the number of uploads. See the ``archive`` module.

None of these numbers is configurable, because all masters and users share the history.
"""


type BlockID = tuple[str, LevelPath, str, str]
"""A block's data source, its levels, the kind of its document, and its key."""


@dataclass(frozen=True)
class BlockChange:
    """A direct change to one top-level key in a values document.

    Attributes:
        kind: ``values``. Changes up to release 0.1.5 may also have ``overrides``.
        before, after: The digests of the old and new block, from ``compute_digest``. They are used to find the blocks
            in the document's stored versions.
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
        blocks: The command's changes to values.
        is_erased: Whether some of the rules' values have been erased, so that the change cannot be undone.
        packed_keys: The ``key_changes``. Every sync reads the recent changes, but needs none of this.
    """

    revision: int
    action: str
    author: str
    time: Timestamp
    reason: str | None = None
    removed: tuple[Rule, ...] = ()
    added: tuple[Rule, ...] = ()
    blocks: tuple[BlockChange, ...] = ()
    is_erased: bool = False
    packed_keys: str = field(default="", repr=False, compare=False)

    @cached_property
    def key_changes(self) -> Sequence[KeyChange] | None:
        """The values of each key before and after the change, or None if they have not been recorded."""
        return unpack(self.packed_keys, list[KeyChange])

    def with_key_changes(self, key_changes: Iterable[KeyChange]) -> Self:
        """Return a copy with these ``key_changes``."""
        return replace(self, packed_keys=pack(key_changes))

    @property
    def changed_rules(self) -> Sequence[Rule | ArchivedRule]:
        """The rules that the change set, followed by the rules that it removed."""
        return (*self.added, *self.removed)

    @property
    def keys(self) -> list[KeyPath]:
        """The keys of the changed rules, and the top-level keys of the changed values."""
        keys = [*(rule.key for rule in self.changed_rules), *((block.key,) for block in self.blocks)]
        return list(dict.fromkeys(keys))

    @property
    def removed_keys(self) -> set[KeyPath]:
        """The ``keys`` for which the change only removed rules or values."""
        set_keys = {(block.key,) for block in self.blocks if block.after != compute_digest(ABSENT)}
        return set(self.keys) - set_keys - {rule.key for rule in self._set_rules}

    @property
    def _set_rules(self) -> Sequence[Rule | ArchivedRule]:
        return self.added

    def affects(self, leaf: Rule) -> bool:
        """Return whether the change set or removed a rule with the same scope and key as a leaf."""
        rules = self.split(lambda rule: rule.leaves).changed_rules
        return any(changed.scope == leaf.scope and changed.key in {leaf.key, leaf.parent} for changed in rules)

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

    @cached_property
    def shown(self) -> Change:
        """The entry as users see it: without takeovers, and with only the changed leaves of raw overrides."""
        return self.without_takeovers().split(lambda rule: rule.shown)

    def split(self, get_leaves: Callable[[Rule], Iterable[Rule]]) -> Change:
        """Return a copy in which leaves replace each rule. The leaves that have not changed are left out."""
        old, new = ([leaf for rule in rules for leaf in get_leaves(rule)] for rules in (self.removed, self.added))
        same = {leaf.effect_digest for leaf in old if leaf.parent} & {leaf.effect_digest for leaf in new if leaf.parent}
        removed, added = (tuple(leaf for leaf in leaves if leaf.effect_digest not in same) for leaves in (old, new))
        return replace(self, removed=removed, added=added)

    @cached_property
    def size(self) -> int:
        """The approximate number of bytes that the entry takes in the rules document."""
        text = dumps(msgspec.to_builtins(self))
        # ConfigDB also limits the number of values in a document, which long lists of short items reach first.
        return max(len(text), _MIN_VALUE_BYTES * text.count(","))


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

    ``rules`` replaces ``added`` and ``removed``, which are empty. Only ``key_changes`` has values.
    """

    rules: tuple[ArchivedRule, ...] = ()

    @classmethod
    def from_change(cls, change: Change) -> ArchivedChange:
        """Return the part of a change that is archived. A modified rule is listed only as set."""
        change = change.split(lambda rule: rule.shown)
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
            packed_keys=change.packed_keys,
            rules=tuple(rules),
        )

    @property
    def changed_rules(self) -> Sequence[Rule | ArchivedRule]:
        """The rules that the change set, followed by the rules that it removed."""
        return self.rules

    @property
    def _set_rules(self) -> Sequence[Rule | ArchivedRule]:
        return [rule for rule in self.rules if rule.action == "set"]


PURGE_ACTION = "purge"
"""The action of the history entry that replaces the changes of a purged tenant."""

FAILURE_ACTION = "failure"
"""The action of the history entry that records a failure."""
