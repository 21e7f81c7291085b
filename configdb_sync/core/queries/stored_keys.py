"""Search an environment's stored values and overrides, to show at which levels a key is set."""

from collections.abc import Iterable
from dataclasses import dataclass, field, replace

from configdb_sync.basics.common.jsonvalues import Json, dumps_canonical
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.queries.search import Search
lazy from configdb_sync.core.sync.cleanup.stored_data import Place, StoredData


@dataclass(frozen=True)
class StoredKey:
    """A key that has the same value at several ``levels``. ``kind`` is a ``Place``, such as ``values``."""

    data_source: str
    path: KeyPath
    kind: str
    value: Json = field(repr=False)
    levels: tuple[LevelPath, ...]


def find_stored_keys(stored: Iterable[StoredData], search: Search) -> list[StoredKey]:
    """Return the matching keys in stored data. The entries for each key are ordered from the environment level down."""
    return _group_equal_values_by_depth(
        StoredKey(data.data_source, path, data.place.value, value, (data.levels,))
        for data in stored
        for path, value in search.find_matches((data.data_source, data.place), data.document)
    )


def _group_equal_values_by_depth(stored_keys: Iterable[StoredKey]) -> list[StoredKey]:
    """Combine entries that have the same key, kind and value at different levels of the same depth."""
    groups: dict[tuple[str, KeyPath, int, int, str], list[StoredKey]] = {}
    for stored_key in stored_keys:
        depth, rank = len(stored_key.levels[0]), list(Place).index(Place(stored_key.kind))
        group_key = (stored_key.data_source, stored_key.path, depth, rank, dumps_canonical(stored_key.value))
        groups.setdefault(group_key, []).append(stored_key)
    sorted_keys = sorted(groups, key=lambda group_key: group_key[:-1])  # Sort by everything except the value.
    sorted_groups = (groups[group_key] for group_key in sorted_keys)
    return [
        replace(group[0], levels=tuple(dict.fromkeys(member.levels[0] for member in group))) for group in sorted_groups
    ]
