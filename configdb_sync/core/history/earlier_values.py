"""Decide which values of a key are no longer current, and remove them from data. This module performs no I/O."""

import json
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace

from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, dumps_canonical, iter_scalars
from configdb_sync.basics.common.masking import MIN_COPY_LENGTH, contains_mask, is_secret_path
from configdb_sync.basics.common.secret_patterns import is_distinctive, is_secret_name, list_spellings
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.keys import get_value, iter_leaves, nest_value, replace_value
from configdb_sync.core.overrides.model.history_entries import Change
from configdb_sync.core.overrides.model.key_changes import KeyChange
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.sync.cleanup.stored_data import Place, StoredData

ERASED = "(erased)"
CURRENT_PLACES = frozenset({Place.VALUES, Place.RULE})

type Leaf = tuple[KeyPath, str]
"""A key, and its value as canonical JSON."""


@dataclass(frozen=True)
class EarlierValues:
    """The values that a key, or a key inside it, used to have.

    Attributes:
        texts: The strings in these values that are unusual enough to be recognized under other keys too.
    """

    key: KeyPath
    leaves: frozenset[Leaf] = field(repr=False)
    texts: frozenset[str] = field(repr=False)

    @classmethod
    def collect(cls, key: KeyPath, stored: Iterable[StoredData]) -> EarlierValues:
        """Return the key's values that neither a rule nor a node has any longer."""
        current: set[Leaf] = set()
        others: set[Leaf] = set()
        for data in stored:
            (current if data.place in CURRENT_PLACES else others).update(_iter_key_leaves(data.document, key))
        texts = _collect_texts(others) - _collect_texts(current)
        spellings = (spelling for text in texts if _is_recognizable(key, text) for spelling in list_spellings(text))
        return cls(key, frozenset(others - current), frozenset(spellings))

    def is_in_text(self, text: str) -> bool:
        """Return whether a text contains one of the values."""
        return any(part in text for part in self.texts)

    def erase(self, document: Document) -> Document:
        """Return the document with a placeholder for each earlier value, and for each string that contains one."""
        for path, _ in self.leaves.intersection(_iter_key_leaves(document, self.key)):
            document = replace_value(document, path, ERASED)
        # Most documents have no copy, and searching their text is much faster than visiting their values.
        return self.erase_copies(document) if self.is_in_text(json.dumps(document, ensure_ascii=False)) else document

    def erase_copies(self, value: Json) -> Json:
        """Return a value with a placeholder for each string that contains an earlier value."""
        if isinstance(value, dict):
            return {name: self.erase_copies(child) for name, child in value.items()}
        if isinstance(value, list):
            return list(map(self.erase_copies, value))
        return ERASED if isinstance(value, str) and self.is_in_text(value) else value

    def erase_in_change[C: Change](self, change: C) -> C:
        """Return a history entry without the values. If its rules had any, it can no longer be undone."""
        removed, added = (tuple(map(self._erase_in_rule, rules)) for rules in (change.removed, change.added))
        is_erased = change.is_erased or (removed, added) != (change.removed, change.added)
        erased = replace(
            change, removed=removed, added=added, reason=self.erase_copies(change.reason), is_erased=is_erased
        )
        if change.key_changes is None:
            return erased
        return erased.with_key_changes(self.erase_in_keys(change.key_changes))

    def _erase_in_rule(self, rule: Rule) -> Rule:
        value = get_value(self.erase(nest_value(rule.key, rule.target)), rule.key)
        sent = rule.sent and dict(self.erase(rule.sent))
        return replace(rule, value=None if value is ABSENT else value, sent=sent, reason=self.erase_copies(rule.reason))

    def erase_in_keys(self, changes: Iterable[KeyChange]) -> Iterator[KeyChange]:
        """Yield key changes without the values. Masks stay, because they show which changes had the same value."""
        for item in changes:
            before, after = (text and self._erase_in_text(item, text) for text in (item.before, item.after))
            yield replace(item, before=before, after=after, reason=self.erase_copies(item.reason))

    def _erase_in_text(self, item: KeyChange, text: str) -> str:
        with suppress(ValueError):
            document = nest_value(item.key, json.loads(text))
            return text if self.erase(document) == document else ERASED
        # A shortened value may have only a part of the secret.
        return ERASED if self.is_in_text(text) or ("…" in text and item.concerns(self.key)) else text


def _is_recognizable(key: KeyPath, text: str) -> bool:
    """Return whether any string that contains ``text`` counts as a copy. For a password, an ordinary word does too."""
    return is_distinctive(text) or (is_secret_path(key) and len(text) >= MIN_COPY_LENGTH and not is_secret_name(text))


def _iter_key_leaves(document: Document, key: KeyPath) -> Iterator[Leaf]:
    for path, leaf in iter_leaves(get_value(document, key), key):
        if leaf is not ABSENT and leaf not in (ERASED, {}) and not contains_mask(leaf):
            yield path, dumps_canonical(leaf)


def _collect_texts(leaves: Iterable[Leaf]) -> set[str]:
    return {str(scalar) for _, leaf in leaves for _, scalar in iter_scalars(json.loads(leaf))}
