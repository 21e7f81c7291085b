"""Search an environment's stored values and overrides, to show at which levels a key is set."""

from collections import defaultdict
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
    # Combine the entries that have the same key, kind and value at different levels of the same depth.
    groups: dict[tuple[str, KeyPath, int, int, str], list[StoredKey]] = defaultdict(list)
    for data in stored:
        for path, value in search.find_matches((data.data_source, data.place), data.document):
            group_key = data.data_source, path, len(data.levels), list(Place).index(data.place), dumps_canonical(value)
            groups[group_key].append(StoredKey(data.data_source, path, data.place.value, value, (data.levels,)))
    sorted_keys = sorted(groups, key=lambda group_key: group_key[:-1])  # Sort by everything except the value.
    sorted_groups = (groups[group_key] for group_key in sorted_keys)
    return [
        replace(group[0], levels=tuple(dict.fromkeys(member.levels[0] for member in group))) for group in sorted_groups
    ]
