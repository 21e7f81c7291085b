"""ConfigDB's merge rule, shared by the embedded server and ``plan`` (U20).

From the root down to the requested level, each level's values and then its overrides replace whole top-level keys
(``docs/reference/configdb-api.md``, Effective data). Nested mappings are not merged, keys are never removed, and a
value at a deeper level wins over an override above it. Each key keeps the position at which it first appeared.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TypeVar

from configdb_sync.basics.common.names import LevelPath

Value = TypeVar("Value")


def list_merged_levels(levels: LevelPath) -> list[LevelPath]:
    """Return the level paths that contribute to the effective data at ``levels``, root first."""
    return [levels[:depth] for depth in range(len(levels) + 1)]


def merge_levels(levels: Iterable[tuple[Mapping[str, Value], Mapping[str, Value]]]) -> dict[str, Value]:
    """Merge ``(values, overrides)`` pairs, root first, into one document.

    The mappings may hold JSON values, or their digests if only equality matters.
    """
    merged: dict[str, Value] = {}
    for values, overrides in levels:
        merged.update(values)
        merged.update(overrides)
    return merged


def merge_with_origins(
    levels: Iterable[tuple[str, Mapping[str, Value], Mapping[str, Value]]],
) -> dict[str, tuple[Value, str]]:
    """Merge ``(level path, values, overrides)`` triples, root first, into ``{key: (value, level path)}``.

    Level paths are formatted as in ``show_lookup``: ``/`` or ``/nodes/1/``. As in tuning-box, the result does not
    distinguish values from overrides.
    """
    merged: dict[str, tuple[Value, str]] = {}
    for level_path, values, overrides in levels:
        for document in (values, overrides):
            merged.update((key, (value, level_path)) for key, value in document.items())
    return merged
