"""A data source at a place, leaf by leaf: what the node meant, what is laid over it, and what it gets (U10, U16).

This only compares documents. Whether an override has an effect is decided in ``overrides.states``.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from configdb_sync.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent
from configdb_sync.common.masking import Masker, Path
from configdb_sync.common.names import LevelPath, format_level_path
from configdb_sync.configdb import level_merge
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.sync.three_way_merge import is_same_slot


@dataclass(frozen=True)
class StoredLevel:
    """The two documents at one level; ``place`` is ``/`` or ``/nodes/46/``."""

    path: str
    values: Document = field(repr=False)
    overrides: Document = field(repr=False)


@dataclass(frozen=True)
class Leaf:
    """One leaf (a mapping is one only if it is empty, a list always) on the three sides; ``ABSENT`` where a side has
    none. ``place``: the level that gives the effective value; ``over``: that of the override, None without one."""

    path: Path
    values: JsonOrAbsent = field(repr=False)
    override: JsonOrAbsent = field(repr=False)
    effective: JsonOrAbsent = field(repr=False)
    level: str | None
    override_level: str | None

    @property
    def is_overridden(self) -> bool:
        """Whether the effective value differs from the node's own."""
        return not is_same_slot(self.values, self.effective)


def read_levels(
    client: ConfigDBClient, environment: int, levels: LevelPath, definition: int
) -> tuple[list[StoredLevel], dict[str, Json]]:
    """Return the documents from the root down to a place, and the effective data there as the server gives it.

    Raises ``ConfigDBError``.
    """
    found = []
    for depth in range(len(levels) + 1):
        here = levels[:depth]
        values = client.get_values(environment, here, definition)
        found.append(StoredLevel(format_level_path(here), values, client.get_overrides(environment, here, definition)))
    return found, client.get_effective(environment, levels, definition)


def list_leaves(levels: Sequence[StoredLevel], effective: Document) -> list[Leaf]:
    """Return all leaves in document order, the overridden ones first."""
    values = level_merge.merge_levels((level.values, {}) for level in levels)
    origins = level_merge.merge_with_origins((level.path, level.values, level.overrides) for level in levels)
    overrides = level_merge.merge_with_origins((level.path, {}, level.overrides) for level in levels)
    result = []
    for key in dict.fromkeys([*effective, *values, *overrides]):
        block, override_level = overrides.get(key, (ABSENT, None))
        _, effective_level = origins.get(key, (ABSENT, None))
        rows = _walk((key,), values.get(key, ABSENT), block, effective.get(key, ABSENT))
        result += [Leaf(*row, effective_level, override_level) for row in rows]
    return sorted(result, key=lambda leaf: (not leaf.is_overridden, leaf.override_level is None))


def _walk(
    path: Path, one: JsonOrAbsent, other: JsonOrAbsent, last: JsonOrAbsent
) -> Iterator[tuple[Path, JsonOrAbsent, JsonOrAbsent, JsonOrAbsent]]:
    there = [side for side in (one, other, last) if side is not ABSENT]
    if there and all(isinstance(side, dict) and side for side in there):
        for key in dict.fromkeys(key for side in (last, one, other) if isinstance(side, dict) for key in side):
            sides = [side.get(key, ABSENT) if isinstance(side, dict) else ABSENT for side in (one, other, last)]
            yield from _walk((*path, key), *sides)
    else:
        yield path, one, other, last


def serialize_leaf(leaf: Leaf, masker: Masker) -> dict[str, Json]:
    """Return a leaf as JSON values, secrets masked; a side that has nothing is left out."""
    sides = {"values": leaf.values, "override": leaf.override, "effective": leaf.effective}
    shown = {name: masker.mask(leaf.path, value) for name, value in sides.items() if value is not ABSENT}
    return {
        "key": list(leaf.path),
        **shown,
        "overridden": leaf.is_overridden,
        "level": leaf.level,
        "override_level": leaf.override_level,
    }
