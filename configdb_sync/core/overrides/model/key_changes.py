"""What the history records about a key, whether a rule, Fuel or a manual edit changed it."""

import json
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime

from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.common.value_format import format_value
from configdb_sync.basics.hiera.keys import KeyedOutput, KeyPath, get_option_title
from configdb_sync.core.inventory.keys import is_overlapping

MAX_KEPT_LENGTH = 1000
"""The number of characters that are kept of a rule's value."""

NOT_KEPT = "(not kept)"
_VARIOUS = "(differs between nodes)"
_MAX_VARIANTS = 5
"""The number of different changes to one key that are kept apart. An address, for example, differs on every node."""


@dataclass(frozen=True)
class KeyChange:
    """A change of one key, on the nodes that had the same values.

    Attributes:
        before, after: The masked values as JSON, or None if there was no such key. A long value is shortened.
        nodes: The IDs of the nodes whose value changed.
        applies_to: The scope and the expiry of the rule, if a rule made the change.
        reason: The rule's own reason.
    """

    key: KeyPath
    before: str | None
    after: str | None
    nodes: tuple[str, ...] = ()
    data_sources: tuple[str, ...] = ()
    applies_to: str | None = None
    reason: str | None = None

    def concerns(self, key: KeyPath) -> bool:
        """Return whether this is a change of ``key``, one of its parents or a key inside it.

        A service option includes its ``ensure`` and ``secret`` parameters.
        """
        return is_overlapping(self.key, key[:-1] if get_option_title(key) else key)

    def mask(self, masker: Masker) -> KeyChange:
        """Return a copy that also hides what has become known as a secret since the change."""
        before, after = (text and self._mask_text(text, masker) for text in (self.before, self.after))
        return replace(self, key=masker.mask_path(self.key), before=before, after=after)

    def _mask_text(self, text: str, masker: Masker) -> str:
        try:
            value = json.loads(text)
        except ValueError:
            if text.startswith(("(", "<")) or text.endswith(("key}", "keys}")):
                return text  # A summary has no part of the value.
            value = text
        masked = masker.mask(self.key, value)
        return text if masked == value else format_value(masked, MAX_KEPT_LENGTH)


class KeyEntry(KeyedOutput, frozen=True, kw_only=True, forbid_unknown_fields=True, tag_field="type", tag="change"):
    """A change of one key. ``before`` and ``after`` are masked JSON, or null if there was no such key.

    ``kind`` is ``fuel`` or ``edit`` for a change that a sync uploaded, and ``id`` is then the ID of that run.
    Otherwise, they are the operation and the number of a change. ``nodes`` lists the nodes whose value changed.
    """

    id: str
    time: datetime
    environment: int
    kind: str
    author: str
    summary: str
    reason: str | None
    key: KeyPath
    before: str | None
    after: str | None
    nodes: tuple[str, ...]
    data_sources: tuple[str, ...]
    applies_to: str | None


def group_key_changes(changes: Iterable[KeyChange]) -> Iterator[KeyChange]:
    """Merge the changes that differ only in their nodes and data sources."""
    variants_by_key: dict[object, dict[object, list[KeyChange]]] = defaultdict(lambda: defaultdict(list))
    for change in changes:
        variants_by_key[change.key, change.applies_to][change.before, change.after].append(change)
    for variants in variants_by_key.values():
        if len(variants) > _MAX_VARIANTS:
            yield _merge([change for variant in variants.values() for change in variant])
        else:
            yield from map(_merge, variants.values())


def drop_sources(changes: Iterable[KeyChange], sources: Collection[str]) -> Iterator[KeyChange]:
    """Yield the changes without these data sources. A change that has no other data source is omitted."""
    for change in changes:
        remaining = tuple(source for source in change.data_sources if source not in sources)
        if remaining or not change.data_sources:
            yield replace(change, data_sources=remaining)


def _merge(changes: Sequence[KeyChange]) -> KeyChange:
    first = changes[0]
    return replace(
        first,
        before=first.before if all(change.before == first.before for change in changes) else _VARIOUS,
        after=first.after if all(change.after == first.after for change in changes) else _VARIOUS,
        nodes=tuple(sorted({node for change in changes for node in change.nodes}, key=natural_sort_key)),
        data_sources=tuple(dict.fromkeys(source for change in changes for source in change.data_sources)),
    )
