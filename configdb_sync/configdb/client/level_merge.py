"""ConfigDB's merge algorithm, shared by the embedded server and the ``plan`` command.

Levels are merged from the root down to the requested level. At each level, the values are applied first and then the
overrides. A value at a deeper level therefore takes precedence over an override at a higher level.

Each step replaces whole top-level keys. Nested mappings are not merged, keys are never removed, and each key keeps the
position at which it first appeared. See "Effective data" in ``docs/reference/configdb-api.md``.
"""

from collections.abc import Iterable, Mapping

from configdb_sync.basics.common.names import LevelPath


def list_merged_levels(levels: LevelPath) -> list[LevelPath]:
    """Return the level paths that contribute to the effective data at ``levels``, root first."""
    return [levels[:depth] for depth in range(len(levels) + 1)]


def merge_levels[Value](levels: Iterable[tuple[Mapping[str, Value], Mapping[str, Value]]]) -> dict[str, Value]:
    """Merge ``(values, overrides)`` pairs, root first, into one document.

    The mappings normally contain JSON values. A caller that only compares results can pass the values' digests instead.
    """
    merged: dict[str, Value] = {}
    for values, overrides in levels:
        merged.update(values)
        merged.update(overrides)
    return merged


def merge_with_origins[Value](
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
