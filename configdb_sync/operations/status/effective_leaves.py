"""Compare a data source's values, overrides and effective data key by key.

The comparison uses *leaves*, which are keys that do not contain other keys, such as ``rabbit.user``. To determine
whether an override has an effect, use ``core.overrides.render.effects`` instead.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace

from configdb_sync.basics.common.jsonvalues import ABSENT, Document, JsonOrAbsent, is_json_equal
from configdb_sync.basics.common.masking import Path
from configdb_sync.basics.common.names import LevelPath, format_level_path
from configdb_sync.configdb.client import level_merge
from configdb_sync.configdb.client.batch_reader import BatchReader
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.core.inventory.keys import KeyIndex
from configdb_sync.core.overrides.model.rules import Rule


@dataclass(frozen=True)
class StoredLevel:
    """The values and overrides at one level. ``path`` is the level's path, such as ``/`` or ``/nodes/46/``."""

    path: str
    values: Document = field(repr=False)
    overrides: Document = field(repr=False)


@dataclass(frozen=True)
class Leaf:
    """A key without nested keys, together with its base value, override and effective value.

    Lists and empty mappings also count as leaves. A missing value is represented by ``ABSENT``.

    Attributes:
        level: The level that provides the effective value.
        override_level: The level that provides the override, or None if there is no override.
    """

    path: Path
    values: JsonOrAbsent = field(repr=False)
    override: JsonOrAbsent = field(repr=False)
    effective: JsonOrAbsent = field(repr=False)
    level: str | None
    override_level: str | None

    @property
    def is_overridden(self) -> bool:
        """Whether an override makes the effective value differ from the base value."""
        return self.override_level is not None and not is_json_equal(self.values, self.effective)


def read_levels(
    client: ConfigDBClient, environment_id: int, levels: LevelPath, definition_id: int
) -> tuple[list[StoredLevel], Document]:
    """Return the documents at each level from the root to ``levels``, and the effective data at ``levels``.

    Raises ``ConfigDBError`` if a request fails.
    """
    reader = BatchReader(client, environment_id)
    reader.fetch([levels])
    paths = level_merge.list_merged_levels(levels)
    stored_levels = [StoredLevel(format_level_path(path), *reader.read_level(path, definition_id)) for path in paths]
    return stored_levels, reader.read_effective(levels, definition_id)


def list_leaves(levels: Sequence[StoredLevel], effective: Document) -> list[Leaf]:
    """Return every innermost key, such as ``rabbit.user``, with its values.

    Keys whose value is changed by an override come first, then the other keys in overridden blocks, and then all
    remaining keys. Each group is in document order.
    """
    values = level_merge.merge_levels((level.values, {}) for level in levels)
    origins = level_merge.merge_with_origins((level.path, level.values, level.overrides) for level in levels)
    overrides = level_merge.merge_with_origins((level.path, {}, level.overrides) for level in levels)
    leaves = []
    for key in dict.fromkeys([*effective, *values, *overrides]):
        block, override_level = overrides.get(key, (ABSENT, None))
        _, effective_level = origins.get(key, (ABSENT, None))
        leaf_values = _zip_leaves((key,), values.get(key, ABSENT), block, effective.get(key, ABSENT))
        leaves += [Leaf(*path_and_values, effective_level, override_level) for path_and_values in leaf_values]
    return _sort_leaves(leaves)


def restrict_overrides(leaves: Sequence[Leaf], rules: Iterable[Rule]) -> list[Leaf]:
    """Return a copy of ``leaves`` that hides the overrides of keys that are unrelated to ``rules``.

    A key is related if it is a rule's key, or is a parent or child of a rule's key.

    For example, a rule for ``rabbit.user`` stores the whole ``rabbit`` block in the overrides. The block includes a
    copy of ``rabbit.password``, but the password should not be displayed as overridden.
    """
    index = KeyIndex(rules)
    return _sort_leaves(
        [
            leaf
            if leaf.override_level is None or index.find_overlapping(leaf.path)
            else replace(leaf, override=ABSENT, override_level=None)
            for leaf in leaves
        ]
    )


def _sort_leaves(leaves: Sequence[Leaf]) -> list[Leaf]:
    return sorted(leaves, key=lambda leaf: (not leaf.is_overridden, leaf.override_level is None))


def _zip_leaves(
    path: Path, value: JsonOrAbsent, override: JsonOrAbsent, effective: JsonOrAbsent
) -> Iterator[tuple[Path, JsonOrAbsent, JsonOrAbsent, JsonOrAbsent]]:
    """Walk three nested values in parallel, and yield ``(path, value, override, effective)`` for each leaf.

    The recursion stops as soon as one of the values is a scalar, a list or an empty mapping.
    """
    existing_values = [item for item in (value, override, effective) if item is not ABSENT]
    if existing_values and all(isinstance(item, dict) and item for item in existing_values):
        values, overrides, effective_data = (
            item if isinstance(item, dict) else {} for item in (value, override, effective)
        )
        for key in dict.fromkeys([*effective_data, *values, *overrides]):
            children = (mapping.get(key, ABSENT) for mapping in (values, overrides, effective_data))
            yield from _zip_leaves((*path, key), *children)
    else:
        yield path, value, override, effective
