"""What changes between two documents, leaf by leaf, without their secrets (U20). Pure."""

from __future__ import annotations

import functools
import json
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace

import msgspec

from configdb_sync.inventory.keys import is_prefix
from configdb_sync.jsonvalues import ABSENT, Document, Json, Slot
from configdb_sync.masking import Masker, Path
from configdb_sync.overrides.rendering import Rendering
from configdb_sync.overrides.rules import Provenance
from configdb_sync.sync.three_way_merge import equal

LONGEST_SHOWN = 100


@dataclass(frozen=True)
class LeafChange:
    """One leaf that changes, or one block of ``new_keys``: its path and how each side shows.

    A side is None where it has nothing. The texts are compact JSON, masked, cut where long: made to be read, never to
    be parsed back. ``provenance`` describes the rule that makes the change, if one does.
    """

    path: Path
    before: str | None
    after: str | None
    provenance: Provenance | None = None

    @property
    def sign(self) -> str:
        """``+`` for what comes, ``-`` for what goes, ``~`` for what changes."""
        if self.before is None:
            return "+"
        return "-" if self.after is None else "~"


def change_json(change: LeafChange) -> dict[str, Json]:
    """Return a change as JSON values."""
    found: dict[str, Json] = {"key": list(change.path), "before": change.before, "after": change.after}
    if change.provenance is not None:
        found["override"] = msgspec.to_builtins(change.provenance)
    return found


def changes(before: Document, after: Document, masker: Masker) -> tuple[LeafChange, ...]:
    """Return what differs, in the order of ``after``, then what is gone.

    A mapping that comes or goes is shown by its leaves; lists are leaves.
    """
    return tuple(_changes((), dict(before), dict(after), masker))


def add_provenance(file_changes: Iterable[LeafChange], source: str, rendering: Rendering) -> tuple[LeafChange, ...]:
    """Return the changes to a data source's file, each with the rule that makes it."""
    annotated = []
    for change in file_changes:
        rules = reversed(rendering.applied.get(change.path[0], ()))
        causes = (rule for rule in rules if rule.data_source in {None, source} and is_prefix(rule.key, change.path))
        annotated.append(_annotate(change, next((rule.provenance for rule in causes), None)))
    return tuple(annotated)


@functools.lru_cache(maxsize=4096)
def _annotate(change: LeafChange, provenance: Provenance | None) -> LeafChange:
    # A report keeps the changes of all nodes, and a rule makes the same change on most of them.
    return replace(change, provenance=provenance)


def new_keys(document: Document, masker: Masker) -> tuple[LeafChange, ...]:
    """Return the keys of a document that is new as a whole, each top-level block as one change."""
    return tuple(_new_key(key, shown_value((key,), value, masker)) for key, value in document.items())


@functools.lru_cache(maxsize=4096)
def _new_key(key: str, shown: str | None) -> LeafChange:
    # A run's report keeps the changes of all nodes, and most blocks are the same on each.
    return LeafChange((key,), None, shown)


def _changes(path: Path, before: Slot, after: Slot, masker: Masker) -> Iterator[LeafChange]:
    if equal(before, after):
        return
    old, new = _block(before), _block(after)
    if not old and not new:
        yield LeafChange(path, shown_value(path, before, masker), shown_value(path, after, masker))
        return
    if before is not ABSENT and not isinstance(before, dict):
        yield LeafChange(path, shown_value(path, before, masker), None)
    for key in dict.fromkeys([*new, *old]):
        yield from _changes((*path, key), old.get(key, ABSENT), new.get(key, ABSENT), masker)
    if after is not ABSENT and not isinstance(after, dict):
        yield LeafChange(path, None, shown_value(path, after, masker))


def _block(slot: Slot) -> dict[str, Json]:
    return slot if isinstance(slot, dict) else {}


def shown_value(path: Path, value: Slot, masker: Masker) -> str | None:
    """Return how one side of a change shows, None for ``ABSENT``."""
    if value is ABSENT:
        return None
    if isinstance(value, dict) and value:
        return f"{{{len(value)} {'key' if len(value) == 1 else 'keys'}}}"
    if masker.is_secret(path) and isinstance(value, list) and value:
        return masker.token(value)
    text = _list_start(path, value, masker) if isinstance(value, list) else _masked_json(path, value, masker)
    if len(text) > LONGEST_SHOWN:
        text = f"{text[: LONGEST_SHOWN - 1]}…"
    return "".join(character if character.isprintable() else f"\\u{ord(character):04x}" for character in text)


def _masked_json(path: Path, value: Json, masker: Masker) -> str:
    return json.dumps(masker.shown(path, value), ensure_ascii=False)


def _list_start(path: Path, items: list[Json], masker: Masker) -> str:
    """Return a list's text without the items that would be cut off: each node has lists of all nodes."""
    text = ""
    for item in items:
        text += (", " if text else "") + _masked_json(path, item, masker)
        if len(text) > LONGEST_SHOWN:
            break
    return f"[{text}]"
