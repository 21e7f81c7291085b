"""Recover a node's own values from a file that earlier runs wrote overrides to (U18).

ConfigDB merges whole top-level keys, so only overridden top-level keys need to be recorded. For each of them, the
record has the node's own value and the value that the last run left in the file (two values while a write is
unconfirmed). For all other keys the file is authoritative.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from types import MappingProxyType
from typing import TypeAlias

from configdb_sync.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent, is_json_equal
from configdb_sync.inventory.keys import iter_leaves
from configdb_sync.store.records import OverriddenKey

LeafPath: TypeAlias = tuple[str, ...]
"""The keys that lead to a leaf."""

BlockLister: TypeAlias = Callable[[str], Sequence[Json]]
"""Returns the node's own values of a top-level key in all of its files."""


def recover_node_values(file_values: Document, overridden: Mapping[str, OverriddenKey]) -> dict[str, Json]:
    """Return the node's own values in the file's key order. Keys that an override removed from the file come last."""
    node_values: dict[str, Json] = {}
    for key, file_value in file_values.items():
        value = recover_node_value(overridden[key], file_value) if key in overridden else file_value
        if value is not ABSENT:
            node_values[key] = value
    for key, overridden_key in overridden.items():
        if key not in file_values:
            value = recover_node_value(overridden_key, ABSENT)
            if value is not ABSENT:
                node_values[key] = value
    return node_values


def recover_node_value(overridden_key: OverriddenKey, file_value: JsonOrAbsent) -> JsonOrAbsent:
    """Return the node's own value of an overridden key, given its current value in the file."""
    if any(is_json_equal(written_value, file_value) for written_value in overridden_key.written_values):
        return overridden_key.node_value
    if file_value is ABSENT:
        return ABSENT
    # A written value that equals the node's own overrides nothing, so any change to it was made by the node.
    surviving_writes = [
        written_value
        for written_value in overridden_key.written_values
        if not is_json_equal(written_value, overridden_key.node_value)
        and _has_written_leaf(written_value, overridden_key.node_value, file_value)
        and not _was_copy_replaced(written_value, overridden_key.copied_value, file_value)
    ]
    if not surviving_writes:
        return file_value
    return _apply_node_edits(overridden_key.node_value, surviving_writes, file_value)


def _apply_node_edits(
    node_value: JsonOrAbsent, written_values: Sequence[JsonOrAbsent], file_value: JsonOrAbsent
) -> JsonOrAbsent:
    """Apply the node's edits, which turned one of ``written_values`` into ``file_value``, to ``node_value``."""
    if any(is_json_equal(written_value, file_value) for written_value in written_values):
        return node_value
    written_mappings = [written_value for written_value in written_values if isinstance(written_value, dict)]
    if not isinstance(file_value, dict) or not written_mappings:
        return file_value
    base = node_value if isinstance(node_value, dict) else {}
    merged: dict[str, Json] = {}
    for key in [*base, *(key for key in file_value if key not in base)]:
        value = _apply_node_edits(
            base.get(key, ABSENT),
            [written_value.get(key, ABSENT) for written_value in written_mappings],
            file_value.get(key, ABSENT),
        )
        if value is not ABSENT:
            merged[key] = value
    if not merged and file_value and not isinstance(node_value, dict):
        return node_value
    return merged


def _has_written_leaf(written_value: JsonOrAbsent, node_value: JsonOrAbsent, file_value: JsonOrAbsent) -> bool:
    """Return whether ``file_value`` still has a leaf that ``written_value`` has and ``node_value`` lacks.

    If the override only removes keys, it adds no such leaf. Every leaf of ``written_value`` then counts.
    """
    written_leaves = dict(_iter_leaves(written_value))
    node_leaves = dict(_iter_leaves(node_value))
    override_leaves = {
        path: leaf
        for path, leaf in written_leaves.items()
        if path not in node_leaves or not is_json_equal(node_leaves[path], leaf)
    }
    file_leaves = dict(_iter_leaves(file_value))
    return any(
        path in file_leaves and is_json_equal(file_leaves[path], leaf)
        for path, leaf in (override_leaves or written_leaves).items()
    )


def _was_copy_replaced(written_value: JsonOrAbsent, copied_value: JsonOrAbsent, file_value: JsonOrAbsent) -> bool:
    """Return whether ``file_value`` has none of the changes that turned ``copied_value`` into ``written_value``.

    The unchanged leaves of a copy prove nothing, because Fuel writes the same values when it adds the key to the file.
    """
    if copied_value is ABSENT:
        return False
    written_leaves, copied_leaves, file_leaves = (
        dict(_iter_leaves(value)) for value in (written_value, copied_value, file_value)
    )

    def matches_written(leaves: Mapping[LeafPath, Json], path: LeafPath) -> bool:
        return is_json_equal(leaves.get(path, ABSENT), written_leaves.get(path, ABSENT))

    changed_paths = [path for path in written_leaves | copied_leaves if not matches_written(copied_leaves, path)]
    return not any(matches_written(file_leaves, path) for path in changed_paths)


def _iter_leaves(value: JsonOrAbsent, path: LeafPath = ()) -> Iterator[tuple[LeafPath, Json]]:
    if value is not ABSENT:
        yield from iter_leaves(value, path)


def find_written_leaves(overridden_key: OverriddenKey) -> dict[LeafPath, list[Json]]:
    """Return the leaves that runs wrote to an overridden key and that the node's own value does not have."""
    leaves_by_path: dict[LeafPath, list[Json]] = {}
    for written_value in overridden_key.written_values:
        for path, leaf in _find_new_leaves(overridden_key.node_value, written_value):
            leaves_by_path.setdefault(path, []).append(leaf)
    return leaves_by_path


def _find_new_leaves(before: JsonOrAbsent, after: JsonOrAbsent, path: LeafPath = ()) -> Iterator[tuple[LeafPath, Json]]:
    """Yield the path and value of each leaf that ``after`` adds or changes."""
    if is_json_equal(before, after):
        return
    if isinstance(before, dict) and isinstance(after, dict) and after:
        for key, child in after.items():
            yield from _find_new_leaves(before.get(key, ABSENT), child, (*path, key))
    else:
        yield from _iter_leaves(after, path)


def overlay_written_leaves(
    node_value: JsonOrAbsent, file_value: JsonOrAbsent, was_written: Callable[[LeafPath, Json], bool]
) -> JsonOrAbsent | None:
    """Return ``node_value`` with the leaves of ``file_value`` that a run wrote, or None if there are none."""
    written_leaves = [(path, leaf) for path, leaf in _iter_leaves(file_value) if was_written(path, leaf)]
    merged_value = node_value
    for path, leaf in written_leaves:
        merged_value = _replace_leaf(merged_value, path, leaf)
    return merged_value if written_leaves else None


def _replace_leaf(value: JsonOrAbsent, path: LeafPath, leaf: Json) -> Json:
    """Return a copy of ``value`` with ``leaf`` at ``path``, creating mappings on the way as needed."""
    if not path:
        return leaf
    mapping = value if isinstance(value, dict) else {}
    return {**mapping, path[0]: _replace_leaf(mapping.get(path[0], ABSENT), path[1:], leaf)}


@dataclass(frozen=True)
class LeafResolution:
    """The node's values, as far as they can be determined without a reliable record.

    Attributes:
        values: The value of each key if ConfigDB is right.
        node_values: The value of each ambiguous key if the node is right.
        unresolved: The state to record for each ambiguous key.
    """

    values: Mapping[str, Json]
    node_values: Mapping[str, JsonOrAbsent]
    unresolved: Mapping[str, OverriddenKey]

    @property
    def ambiguous_keys(self) -> tuple[str, ...]:
        """The keys with a leaf of unknown origin."""
        return tuple(self.unresolved)


def resolve_by_leaves(
    file_values: Document,
    stored_values: Document,
    effective_data: Document,
    overridden: Mapping[str, OverriddenKey] = MappingProxyType({}),
    *,
    list_blocks: BlockLister = lambda _: (),
) -> LeafResolution:
    """Compare a file with ConfigDB's documents leaf by leaf. ``overridden`` is the recorded state of its keys.

    A leaf that equals the stored value, the effective value or a value that a run wrote resolves to the stored value,
    or to the recorded one if nothing is stored. Any other leaf makes its key ambiguous. If the user then accepts the
    node's side, only such leaves are taken from the file. A block that the file had no value for must also prove that
    it is ours; see ``_select_proven_writes``.
    """
    values: dict[str, Json] = {}
    node_values: dict[str, JsonOrAbsent] = {}
    unresolved: dict[str, OverriddenKey] = {}
    for key in dict.fromkeys([*file_values, *stored_values, *overridden]):
        file_value, stored_value, effective_value = (
            document.get(key, ABSENT) for document in (file_values, stored_values, effective_data)
        )
        overridden_key = overridden.get(key, OverriddenKey(stored_value, ()))
        if stored_value is ABSENT:
            stored_value = overridden_key.node_value
        written_values = [
            effective_value,
            *(value for value in overridden_key.written_values if not is_json_equal(value, effective_value)),
        ]
        if stored_value is ABSENT and isinstance(file_value, dict) and not is_json_equal(file_value, effective_value):
            written_values = _select_proven_writes(written_values, file_value, partial(list_blocks, key))
        node_value = _apply_node_edits(stored_value, [stored_value, *written_values], file_value)
        if stored_value is not ABSENT:
            values[key] = stored_value
        if not is_json_equal(node_value, stored_value):
            node_values[key] = node_value
            override_values = tuple(value for value in written_values if not is_json_equal(value, stored_value))
            unresolved[key] = OverriddenKey(stored_value, override_values)
    return LeafResolution(values, node_values, unresolved)


def _select_proven_writes(
    written_values: Sequence[JsonOrAbsent], file_value: Json, list_blocks: Callable[[], Sequence[Json]]
) -> list[JsonOrAbsent]:
    """Return the written values that share a leaf with ``file_value`` that no other file of the node has.

    A rule may have copied the block from another file, and Fuel writes the same leaves when it adds the key to this
    one. Without the record of that copy, every block of the key may be its origin.
    """
    file_leaves = dict(_iter_leaves(file_value))

    def is_proof(path: LeafPath, leaf: Json) -> bool:
        return is_json_equal(file_leaves.get(path, ABSENT), leaf) and not any(
            is_json_equal(dict(_iter_leaves(block)).get(path, ABSENT), leaf) for block in list_blocks()
        )

    return [value for value in written_values if any(is_proof(path, leaf) for path, leaf in _iter_leaves(value))]
