"""What a node meant: its file now, seen past what earlier runs wrote into it (U18). Pure.

A *key* here is a top-level key of a document: ConfigDB merges those whole, so an override hides whole keys and
only hidden keys need a memory. For each of them a record holds what the node meant (``values``) and what the
file held when our last run ended (``ours``; two contents while a write is unconfirmed). For every other key the
file is the truth.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from types import MappingProxyType
from typing import TypeAlias

from configdb_sync.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent, is_json_equal
from configdb_sync.store.records import OverriddenKey

LeafPath: TypeAlias = tuple[str, ...]
"""Where a leaf stands: the keys above it."""


def is_same_slot(one: JsonOrAbsent, other: JsonOrAbsent) -> bool:
    """Return whether two slots hold the same: both absent, or values that are ``same``."""
    if one is ABSENT or other is ABSENT:
        return one is other
    return is_json_equal(one, other)


def recover_node_values(file: Document, hidden: Mapping[str, OverriddenKey]) -> dict[str, Json]:
    """Return what the node means by its file, in the file's key order; keys that only a hidden value has come last."""
    meant: dict[str, Json] = {}
    for key, found in file.items():
        value = recover_node_value(hidden[key], found) if key in hidden else found
        if value is not ABSENT:
            meant[key] = value
    for key, remembered in hidden.items():
        if key not in file:
            value = recover_node_value(remembered, ABSENT)
            if value is not ABSENT:
                meant[key] = value
    return meant


def recover_node_value(hidden: OverriddenKey, found: JsonOrAbsent) -> JsonOrAbsent:
    """Return what the node means by one hidden key that its file now gives as ``found``."""
    if any(is_same_slot(own, found) for own in hidden.written_values):
        return hidden.node_value
    if found is ABSENT:
        return ABSENT
    # A content that is just what the node means hides nothing: a change of it is wholly the node's.
    shown = [
        own
        for own in hidden.written_values
        if not is_same_slot(own, hidden.node_value) and _has_written_leaf(own, hidden.node_value, found)
    ]
    return _merge(hidden.node_value, shown, found) if shown else found


def _merge(values: JsonOrAbsent, ours: Sequence[JsonOrAbsent], found: JsonOrAbsent) -> JsonOrAbsent:
    if any(is_same_slot(own, found) for own in ours):
        return values
    mappings = [own for own in ours if isinstance(own, dict)]
    if not isinstance(found, dict) or not mappings:
        return found
    base = values if isinstance(values, dict) else {}
    merged: dict[str, Json] = {}
    for key in [*base, *(key for key in found if key not in base)]:
        value = _merge(base.get(key, ABSENT), [own.get(key, ABSENT) for own in mappings], found.get(key, ABSENT))
        if value is not ABSENT:
            merged[key] = value
    if not merged and found and not isinstance(values, dict):
        return values
    return merged


def _has_written_leaf(own: JsonOrAbsent, values: JsonOrAbsent, found: JsonOrAbsent) -> bool:
    """Return whether ``found`` still shows a leaf that was ours alone: one of ``own`` that ``values`` doesn't have.

    Where ``own`` has no such leaf (an override that only leaves things out) all its leaves count.
    """
    leaves = dict(_iter_leaves(own))
    theirs = dict(_iter_leaves(values))
    marks = {path: leaf for path, leaf in leaves.items() if path not in theirs or not is_json_equal(theirs[path], leaf)}
    shown = dict(_iter_leaves(found))
    return any(path in shown and is_json_equal(shown[path], leaf) for path, leaf in (marks or leaves).items())


def _iter_leaves(value: JsonOrAbsent, path: LeafPath = ()) -> Iterator[tuple[LeafPath, Json]]:
    if value is ABSENT:
        return
    if isinstance(value, dict) and value:
        for key, child in value.items():
            yield from _iter_leaves(child, (*path, key))
    else:
        yield path, value


def find_written_leaves(hidden: OverriddenKey) -> dict[LeafPath, list[Json]]:
    """Return the leaves that show our writing in a hidden key: those of ``ours`` that ``values`` doesn't have."""
    leaves: dict[LeafPath, list[Json]] = {}
    for written in hidden.written_values:
        for path, leaf in _find_new_leaves(hidden.node_value, written):
            leaves.setdefault(path, []).append(leaf)
    return leaves


def _find_new_leaves(before: JsonOrAbsent, after: JsonOrAbsent, path: LeafPath = ()) -> Iterator[tuple[LeafPath, Json]]:
    if is_same_slot(before, after):
        return
    if isinstance(before, dict) and isinstance(after, dict) and after:
        for key, child in after.items():
            yield from _find_new_leaves(before.get(key, ABSENT), child, (*path, key))
    else:
        yield from _iter_leaves(after, path)


def overlay_written_leaves(
    values: JsonOrAbsent, content: JsonOrAbsent, is_ours: Callable[[LeafPath, Json], bool]
) -> JsonOrAbsent | None:
    """Return ``values`` with those leaves of ``content`` in it that ``is_ours`` knows; None if it knows none."""
    shown = [(path, leaf) for path, leaf in _iter_leaves(content) if is_ours(path, leaf)]
    result = values
    for path, leaf in shown:
        result = _replace_leaf(result, path, leaf)
    return result if shown else None


def _replace_leaf(value: JsonOrAbsent, path: LeafPath, leaf: Json) -> Json:
    if not path:
        return leaf
    inner = value if isinstance(value, dict) else {}
    return {**inner, path[0]: _replace_leaf(inner.get(path[0], ABSENT), path[1:], leaf)}


@dataclass(frozen=True)
class LeafResolution:
    """What can be said of a node's values without knowing what we wrote last.

    ``values`` are what ConfigDB's side means by each key. In ``open`` are the keys that have a leaf of neither side:
    ``node`` is what the node's side means by them, ``open`` what to remember of them.
    """

    values: Mapping[str, Json]
    node: Mapping[str, JsonOrAbsent]
    unresolved: Mapping[str, OverriddenKey]

    @property
    def ambiguous_keys(self) -> tuple[str, ...]:
        """The keys that are open."""
        return tuple(self.unresolved)


def resolve_by_leaves(
    file: Document, stored: Document, effective: Document, known: Mapping[str, OverriddenKey] = MappingProxyType({})
) -> LeafResolution:
    """Judge a file by what ConfigDB holds of it, leaf by leaf; ``known`` is what is remembered of open keys.

    A leaf that equals the stored value, the effective one or one that we are known to have written is settled: it
    stands for the stored value (where nothing is stored, for the value remembered). A key with any other leaf is
    ambiguous, and only that leaf is: if the user decides for the node, it is taken, and the settled ones stay.
    """
    values: dict[str, Json] = {}
    node: dict[str, JsonOrAbsent] = {}
    still_open: dict[str, OverriddenKey] = {}
    for key in dict.fromkeys([*file, *stored, *known]):
        found, before, shown = (document.get(key, ABSENT) for document in (file, stored, effective))
        remembered = known.get(key, OverriddenKey(before, ()))
        if before is ABSENT:
            before = remembered.node_value
        ours = [shown, *(own for own in remembered.written_values if not is_same_slot(own, shown))]
        theirs = _merge(before, [before, *ours], found)
        if before is not ABSENT:
            values[key] = before
        if not is_same_slot(theirs, before):
            node[key] = theirs
            still_open[key] = OverriddenKey(before, tuple(own for own in ours if not is_same_slot(own, before)))
    return LeafResolution(values, node, still_open)
