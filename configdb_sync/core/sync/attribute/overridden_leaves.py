"""Split overridden blocks into individual values (*leaves*), so that a file's base values can be recovered.

ConfigDB overrides whole blocks. If ``rabbit.user`` is overridden, the sync record therefore stores the whole ``rabbit``
block twice: without overrides, and as the last sync wrote it. This module compares the two versions to find out that
only ``user`` was overridden.

Until a write is confirmed, the record also keeps the previously written block, because the file could contain either
version. Blocks without overrides are not recorded, because their base values can be read from the file.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from configdb_sync.basics.common.blocks import cache_large_blocks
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

type LeafPath = tuple[str, ...]
"""The path to a nested value, such as ``("rabbit", "user")``."""


class OverriddenLeaf(NamedTuple):
    """An individual key that a sync has changed, added or removed in a file.

    In all attributes, ``ABSENT`` represents a missing key.

    Attributes:
        node_value: The base value, which the override replaced.
        written_values: The value that the sync wrote. Until a write is confirmed, there are two values, oldest first.
        file_value: The current value in the file.
    """

    path: LeafPath
    node_value: JsonOrAbsent
    written_values: Sequence[JsonOrAbsent]
    file_value: JsonOrAbsent

    @property
    def is_unchanged(self) -> bool:
        """Whether the file still contains the value that a sync wrote."""
        return any(is_json_equal(written_value, self.file_value) for written_value in self.written_values)


def iter_overridden_leaves(
    key: str, overridden_key: OverriddenKey, file_value: JsonOrAbsent
) -> Iterator[OverriddenLeaf]:
    """Yield each key in a top-level block for which a sync wrote something other than the base value."""
    return iter(_split_block(key, overridden_key.node_value, list(overridden_key.written_values), file_value))


def iter_written_leaves(key: str, overridden_key: OverriddenKey) -> Iterator[OverriddenLeaf]:
    """Yield each overridden key in a top-level block, with ``file_value`` set to the value that a sync wrote."""
    for block in overridden_key.written_values:
        yield from iter_overridden_leaves(key, overridden_key, block)


def iter_written_changes(overridden: Mapping[str, OverriddenKey]) -> Iterator[tuple[LeafPath, JsonOrAbsent]]:
    """Yield ``(path, value)`` for each change that syncs made to a file.

    These are the same key paths that a sync lists in its marker comment in the file.
    """
    for key, state in overridden.items():
        for block in state.written_values:
            for path in find_changed_paths(state.node_value, block, (key,)):
                yield path, get_value(block, path[1:])  # The block is the value of the path's first segment.


@cache_large_blocks
def _split_block(
    key: str, node_value: JsonOrAbsent, written_values: list[JsonOrAbsent], file_value: JsonOrAbsent
) -> list[OverriddenLeaf]:
    return list(_split_leaf(OverriddenLeaf((key,), node_value, written_values, file_value)))


def _split_leaf(leaf: OverriddenLeaf) -> Iterator[OverriddenLeaf]:
    path, node_value, written_values, file_value = leaf
    # A written value that equals the base value is not an override.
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
    """Return a copy of ``values`` in which each path in ``leaves`` is set to the given value.

    ``ABSENT`` deletes a key. A mapping that becomes empty is kept only if ``original`` has a mapping at the same path.
    """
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
