"""What changes between two documents, leaf by leaf, without their secrets (U20). Pure."""

from __future__ import annotations

import functools
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace

import msgspec

from configdb_sync.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent
from configdb_sync.common.masking import Masker, Path
from configdb_sync.common.value_format import format_difference, format_masked_value
from configdb_sync.inventory.keys import is_prefix
from configdb_sync.overrides.rendering import Rendering
from configdb_sync.overrides.rules import Provenance
from configdb_sync.sync.three_way_merge import is_same_slot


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


def diff_documents(before: Document, after: Document, masker: Masker) -> tuple[LeafChange, ...]:
    """Return what differs, in the order of ``after``, then what is gone.

    A mapping that comes or goes is shown by its leaves; lists are leaves.
    """
    return tuple(_diff_values((), dict(before), dict(after), masker))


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


def diff_new_document(document: Document, masker: Masker) -> tuple[LeafChange, ...]:
    """Return the keys of a document that is new as a whole, each top-level block as one change."""
    return tuple(_build_addition(key, format_masked_value((key,), value, masker)) for key, value in document.items())


@functools.lru_cache(maxsize=4096)
def _build_addition(key: str, shown: str | None) -> LeafChange:
    # A run's report keeps the changes of all nodes, and most blocks are the same on each.
    return LeafChange((key,), None, shown)


def _diff_values(path: Path, before: JsonOrAbsent, after: JsonOrAbsent, masker: Masker) -> Iterator[LeafChange]:
    if is_same_slot(before, after):
        return
    old, new = _as_mapping(before), _as_mapping(after)
    if not old and not new:
        yield LeafChange(path, *format_difference(path, before, after, masker))
        return
    if before is not ABSENT and not isinstance(before, dict):
        yield LeafChange(path, format_masked_value(path, before, masker), None)
    for key in dict.fromkeys([*new, *old]):
        yield from _diff_values((*path, key), old.get(key, ABSENT), new.get(key, ABSENT), masker)
    if after is not ABSENT and not isinstance(after, dict):
        yield LeafChange(path, None, format_masked_value(path, after, masker))


def _as_mapping(slot: JsonOrAbsent) -> dict[str, Json]:
    return slot if isinstance(slot, dict) else {}
