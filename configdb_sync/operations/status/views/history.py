"""The changes to an environment's keys."""

from collections.abc import Callable, Iterator
from itertools import chain, dropwhile, islice

from configdb_sync.core.inventory.keys import parse_key
from configdb_sync.core.overrides.model.key_changes import KeyEntry
from configdb_sync.infrastructure.store.uploads import UploadStore
from configdb_sync.operations.status.lists import build_next_page_url
from configdb_sync.operations.status.parameters import HistoryQuery
from configdb_sync.operations.status.reader import StatusReader
from configdb_sync.tenants.queries import build_page
from configdb_sync.tenants.representations import Body
lazy from configdb_sync.core.history.entries import iter_change_entries

_MAX_RECENT_ENTRIES = 30


class KeyHistoryPage(Body, kw_only=True):
    """A page of key changes, newest first."""

    entries: list[KeyEntry]
    entries_next: str | None


def list_key_changes(reader: StatusReader, environment_id: int, query: HistoryQuery) -> KeyHistoryPage:
    """Return a page of the changes to a key, or to all keys."""
    reader.check_environment_exists(environment_id)
    marked = (
        (f"{entry.id}.{entry.kind}.{index}", entry)
        for entries in _iter_key_entries(reader, environment_id, query.key)
        for index, entry in enumerate(entries)
    )
    remaining = islice(dropwhile(lambda item: item[0] != query.marker, marked), 1, None) if query.marker else marked
    limit = reader.limits.select_page_size(query.limit)
    page = build_page(list(islice(remaining, limit + 1)), limit, lambda item: item[0])
    return KeyHistoryPage(
        entries=[entry for _, entry in page.items],
        entries_next=build_next_page_url(environment_id, "history", query, page.marker),
    )


def list_recent_changes(
    reader: StatusReader, environment_id: int, is_selected: Callable[[KeyEntry], bool]
) -> list[KeyEntry]:
    """Return the latest selected key changes, for the pages about a node, a file and the overrides."""
    entries = chain.from_iterable(_iter_key_entries(reader, environment_id))
    return list(islice(filter(is_selected, entries), _MAX_RECENT_ENTRIES))


def is_override_change(entry: KeyEntry) -> bool:
    """Return whether an entry changes an override. A rule that only got another owner or reason has not changed."""
    return bool(entry.applies_to and (entry.nodes or entry.before != entry.after))


def _iter_key_entries(reader: StatusReader, environment_id: int, key: str | None = None) -> Iterator[list[KeyEntry]]:
    """Yield the key entries of each change and upload, newest first."""
    with reader.documents.open_view(environment_id) as view:
        uploads = UploadStore(reader.history.database, environment_id)
        for entry in iter_change_entries(view, uploads, parse_key(key) if key else None):
            yield entry.key_entries
