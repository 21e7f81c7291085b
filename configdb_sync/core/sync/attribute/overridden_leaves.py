"""Recover a node's own values from a file that earlier runs wrote overrides to (U18).

ConfigDB merges whole top-level keys, so only overridden top-level keys need to be recorded. For each of them, the
record has the node's own value and the value that the last run left in the file (two values while a write is
unconfirmed). For all other keys the file is authoritative.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple, TypeAlias

from configdb_sync.basics.common.jsonvalues import (
    ABSENT,
    Document,
    Json,
    JsonOrAbsent,
    find_changed_paths,
    is_json_equal,
)
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.infrastructure.store.records import OverriddenKey

LeafPath: TypeAlias = tuple[str, ...]
"""The keys that lead to a leaf."""


class OverriddenLeaf(NamedTuple):
    """A leaf that a run has changed, added or removed, and what the file has there now.

    Attributes:
        node_value: The node's own value, which the override replaced.
        written_values: What we wrote in its place. There are two while a write is unconfirmed; the last is the newer.
        file_value: What the file has now. Like the others, it is ``ABSENT`` for a missing key.
    """

    path: LeafPath
    node_value: JsonOrAbsent
    written_values: Sequence[JsonOrAbsent]
    file_value: JsonOrAbsent

    @property
    def is_unchanged(self) -> bool:
        """Whether the file has a value that a run wrote."""
        return any(is_json_equal(written_value, self.file_value) for written_value in self.written_values)


def iter_overridden_leaves(
    key: str, overridden_key: OverriddenKey, file_value: JsonOrAbsent
) -> Iterator[OverriddenLeaf]:
    """Yield the leaves of a top-level key in which a written value differs from the node's own."""
    return _split_leaf(OverriddenLeaf((key,), overridden_key.node_value, overridden_key.written_values, file_value))


def iter_written_leaves(key: str, overridden_key: OverriddenKey) -> Iterator[OverriddenLeaf]:
    """Yield the overridden leaves of a top-level key, each with a value that a run left there as its ``file_value``."""
    for block in overridden_key.written_values:
        yield from iter_overridden_leaves(key, overridden_key, block)


def iter_written_changes(overridden: Mapping[str, OverriddenKey]) -> Iterator[tuple[LeafPath, JsonOrAbsent]]:
    """Yield each path at which runs changed a file, as its marker names it, and the value that they wrote there."""
    for key, state in overridden.items():
        for block in state.written_values:
            for path in find_changed_paths(state.node_value, block, (key,)):
                yield path, get_value(block, path[1:])  # The block is the value of the path's first segment.


def _split_leaf(leaf: OverriddenLeaf) -> Iterator[OverriddenLeaf]:
    path, node_value, written_values, file_value = leaf
    # A written value that equals the node's own overrides nothing.
    written_values = [value for value in written_values if not is_json_equal(value, node_value)]
    mappings = [
        value for value in written_values if isinstance(value, dict) and (value or isinstance(node_value, dict))
    ]
    if not mappings or not isinstance(file_value, dict):
        if written_values:
            yield leaf._replace(written_values=written_values)
        return
    for key in dict.fromkeys(key for value in (node_value, *mappings) if isinstance(value, dict) for key in value):
        children = [mapping.get(key, ABSENT) for mapping in mappings]
        yield from _split_leaf(
            OverriddenLeaf((*path, key), get_value(node_value, (key,)), children, file_value.get(key, ABSENT))
        )


def replace_leaves(values: Document, leaves: Mapping[LeafPath, JsonOrAbsent], original: Document) -> dict[str, Json]:
    """Return a copy of ``values`` with these leaves. An emptied mapping remains only if ``original`` has it."""
    result: Json = dict(values)
    for path, leaf in leaves.items():
        result = _replace_leaf(result, path, leaf, dict(original))
    return dict(result)


def _replace_leaf(value: JsonOrAbsent, path: LeafPath, leaf: JsonOrAbsent, original: JsonOrAbsent) -> JsonOrAbsent:
    if not path:
        return leaf
    mapping = dict(value) if isinstance(value, dict) else {}
    mapping[path[0]] = _replace_leaf(mapping.get(path[0], ABSENT), path[1:], leaf, get_value(original, path[:1]))
    if mapping[path[0]] is ABSENT:
        del mapping[path[0]]
    return mapping if mapping or isinstance(original, dict) else original
