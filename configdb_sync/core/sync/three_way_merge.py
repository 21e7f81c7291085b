"""Recover a node's own values from a file that earlier runs wrote overrides to (U18).

ConfigDB merges whole top-level keys, so only overridden top-level keys need to be recorded. For each of them, the
record has the node's own value and the value that the last run left in the file (two values while a write is
unconfirmed). For all other keys the file is authoritative.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from types import MappingProxyType
from typing import NamedTuple, TypeAlias

from configdb_sync.basics.common.jsonvalues import (
    ABSENT,
    Document,
    Json,
    JsonOrAbsent,
    find_changed_paths,
    is_json_equal,
)
from configdb_sync.basics.hiera.marker import Marker
from configdb_sync.core.inventory.keys import get_value, is_overlapping, iter_leaves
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


def has_written_leaf(key: str, overridden_key: OverriddenKey, file_value: JsonOrAbsent) -> bool:
    """Return whether the value of a top-level key in a file may still contain an override."""
    return any(leaf.is_unchanged for leaf in iter_overridden_leaves(key, overridden_key, file_value))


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
        merged_value = _replace_leaf(merged_value, path, leaf, ABSENT)
    return merged_value if written_leaves else None


def revert_written_leaves(
    node_value: JsonOrAbsent, file_value: JsonOrAbsent, was_written: Callable[[LeafPath, Json], bool]
) -> JsonOrAbsent:
    """Return ``file_value`` with the leaves of ``node_value`` in place of those that a run wrote."""
    reverted_value = file_value
    for path, leaf in _iter_leaves(file_value):
        if was_written(path, leaf):
            reverted_value = _replace_leaf(reverted_value, path, get_value(node_value, path), node_value)
    return reverted_value


def correct_with_marker(key: str, guess: OverriddenKey, marker: Marker) -> OverriddenKey:
    """Correct a key's own value, which ConfigDB has supplied in place of a record, with the file's marker (R8).

    Anyone may have deleted or replaced ConfigDB's values. The marker was written together with the file, and names
    every leaf that we changed. So a leaf that it does not name is the node's own, whatever ConfigDB has.

    If ConfigDB lacks a leaf that we changed, its own value is lost, and the user must decide when the override ends.
    Null stands for that value, because without the key, a rule would move to another file and take the leaf along.

    For example, ConfigDB has lost the whole block ``db``, in which we had changed the port:

    >>> guess = OverriddenKey(ABSENT, written_values=({"host": "a", "port": 3307},))
    >>> state = correct_with_marker("db", guess, Marker(changed=(("db", "port"),)))
    >>> state.node_value, state.unknown_leaves
    ({'port': None, 'host': 'a'}, (('db', 'port'),))

    Args:
        guess: The key's state, with the file's value as its only written value.
        marker: The file's marker. It must name the key, or a path in it.
    """
    values: Document = {} if guess.node_value is ABSENT else {key: guess.node_value}
    # A marker names the outermost key that we added, so the mapping around that key was the node's own.
    parents = [path[:-1] for path in marker.added if path[0] == key and len(path) > 1]
    values = replace_leaves(values, {path: {} for path in parents if get_value(values, path) is ABSENT}, values)
    lost_paths = [path for path in marker.changed if path[0] == key and get_value(values, path) in (ABSENT, None)]
    values = replace_leaves(values, dict.fromkeys(lost_paths), values)

    own_leaves: dict[LeafPath, JsonOrAbsent] = {}
    unknown_leaves = list(guess.unknown_leaves)
    for leaf in iter_written_leaves(key, OverriddenKey(values.get(key, ABSENT), guess.written_values)):
        if not any(is_overlapping(path, leaf.path) for path in marker.keys):
            own_leaves[leaf.path] = leaf.file_value
        elif any(is_overlapping(path, leaf.path) for path in lost_paths):
            unknown_leaves.append(leaf.path)
    node_value = replace_leaves(values, own_leaves, values).get(key, ABSENT)
    return OverriddenKey(node_value, guess.written_values, tuple(unknown_leaves))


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
    unmarked_keys: Collection[str] = (),
) -> LeafResolution:
    """Compare a file with ConfigDB's documents leaf by leaf. ``overridden`` is the recorded state of its keys.

    A leaf that equals the stored value, the effective value or a value that a run wrote resolves to the stored value,
    or to the recorded one if nothing is stored. Any other leaf makes its key ambiguous. If the user then accepts the
    node's side, only such leaves are taken from the file. One of the ``unmarked_keys`` that has no stored value is
    taken whole: a rule may have copied it from another file, and Fuel writes the same leaves when it adds the key.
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
        if key in unmarked_keys and stored_value is ABSENT and not is_json_equal(file_value, effective_value):
            written_values = []
        node_value = _apply_node_edits(stored_value, [stored_value, *written_values], file_value)
        if stored_value is not ABSENT:
            values[key] = stored_value
        if not is_json_equal(node_value, stored_value):
            node_values[key] = node_value
            override_values = tuple(value for value in written_values if not is_json_equal(value, stored_value))
            unresolved[key] = OverriddenKey(stored_value, override_values)
    return LeafResolution(values, node_values, unresolved)
