"""Metadata from the version that predates rules. ``override adopt`` reads it and then deletes it.

That version copied an entire block to override one key. A *note* records the intended key, the reason and the expiry.
A *standing override* made each sync create such a copy for new nodes. Both are stored in the environment's records,
except that with tuning-box the notes are in the local database.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from typing import Annotated, TypeAlias

import msgspec
import sqlalchemy as sa

from configdb_sync.common.jsonvalues import (
    ABSENT,
    Document,
    Json,
    JsonOrAbsent,
    compress_json,
    decompress_json,
    hash_value,
    is_json_equal,
)
from configdb_sync.common.names import RECORDS_DATA_SOURCE, format_level_path
from configdb_sync.configdb import changes, edits
from configdb_sync.hiera.keys import KeyPath
from configdb_sync.overrides.node_data import RawAddress, RawOverride
from configdb_sync.overrides.storage import OverrideStorage
from configdb_sync.overrides.warnings import OverrideWarning, WarningKind
from configdb_sync.store.database import Database
from configdb_sync.store.schema import OVERRIDE_NOTES

_Key: TypeAlias = Annotated[KeyPath, msgspec.Meta(min_length=1)]
_Time: TypeAlias = Annotated[datetime, msgspec.Meta(tz=True)]


class Note(msgspec.Struct, frozen=True, rename={"level": "place"}):
    """The metadata of one overridden key. ``file`` is the name of the overrides file that declared it."""

    level: str
    data_source: str
    key: _Key
    digest: str
    author: str
    time: _Time
    reason: str | None = None
    until: _Time | None = None
    file: str | None = None

    def refers_to_block(self, address: RawAddress) -> bool:
        """Return whether the note names a key of the block at this address."""
        return (self.data_source, self.level, self.key[0]) == (
            address.data_source,
            format_level_path(address.levels),
            address.key,
        )

    def matches(self, override: RawOverride) -> bool:
        """Return whether a raw override still has the value that the note was made for."""
        value = _get_override_value(override, self.key) if self.refers_to_block(override.address) else ABSENT
        return value is not ABSENT and hash_value(value) == self.digest


class StandingOverride(msgspec.Struct, frozen=True, rename={"key": "path"}):
    """A value for all nodes."""

    data_source: str
    key: _Key
    value: Json

    def refers_to_block(self, address: RawAddress) -> bool:
        """Return whether this override would have been copied to the block at ``address``."""
        return bool(address.levels) and (self.data_source, self.key[0]) == (address.data_source, address.key)

    def matches(self, override: RawOverride) -> bool:
        """Return whether a raw override is a copy with this value."""
        return self.refers_to_block(override.address) and is_json_equal(
            _get_override_value(override, self.key), self.value
        )


LegacyEntry: TypeAlias = Note | StandingOverride
_ENTRY_TYPES: dict[str, type[LegacyEntry]] = {"notes": Note, "orders": StandingOverride}


@dataclass(frozen=True)
class LegacyStore:
    """The notes and standing overrides of one environment. Malformed entries are ignored, as they always were."""

    storage: OverrideStorage
    database: Database

    def read(self, records: Document | None = None) -> list[LegacyEntry]:
        """Return all entries. Passing the environment's ``records`` saves a request."""
        storage = self.storage
        if records is None and RECORDS_DATA_SOURCE in storage.definitions:
            records = storage.client.get_values(storage.environment_id, (), storage.definitions[RECORDS_DATA_SOURCE])
        documents = (self.database.read(self._read_local_document), records or {})
        return [
            entry
            for document in documents
            for field_name in _ENTRY_TYPES
            for entry, _ in _parse_entries(document, field_name)
        ]

    def find_warnings(self, records: Document | None = None) -> tuple[OverrideWarning, ...]:
        """Return a warning if there are expiry times or standing overrides, which are no longer enforced.

        See ``read`` for ``records``.
        """
        keys = [entry.key for entry in self.read(records) if isinstance(entry, StandingOverride) or entry.until]
        message = (
            "expiry dates and all-nodes overrides from an earlier version are not enforced"
            " until you run `configdb-sync override adopt`"
        )
        return (OverrideWarning(WarningKind.LEGACY, min(keys), message),) if keys else ()

    def delete(self, is_obsolete: Callable[[LegacyEntry], bool]) -> None:
        """Delete the obsolete entries. The caller must hold the environment's lock."""

        def without_obsolete_entries(document: Document) -> dict[str, Json]:
            new_document = {
                field_name: value for field_name, value in document.items() if field_name not in _ENTRY_TYPES
            }
            for field_name in _ENTRY_TYPES:
                if items := [item for entry, item in _parse_entries(document, field_name) if not is_obsolete(entry)]:
                    new_document[field_name] = items
            return new_document

        def delete_from_local_database(connection: sa.Connection) -> None:
            document = without_obsolete_entries(self._read_local_document(connection))
            statement = (
                OVERRIDE_NOTES.update().values(body=compress_json(document)) if document else OVERRIDE_NOTES.delete()
            )
            connection.execute(statement.where(self._row_filter))

        client = self.storage.client
        changes.update_document(
            client,
            changes.resolve_address(client, self.storage.environment_id, (), RECORDS_DATA_SOURCE),
            without_obsolete_entries,
        )
        self.database.write(delete_from_local_database)

    @property
    def _row_filter(self) -> sa.ColumnElement[bool]:
        columns = OVERRIDE_NOTES.c
        return (columns.server == self.storage.client.base_url) & (columns.environment == self.storage.environment_id)

    def _read_local_document(self, connection: sa.Connection) -> Document:
        body = connection.scalar(sa.select(OVERRIDE_NOTES.c.body).where(self._row_filter))
        return {} if body is None else decompress_json(body)


def _parse_entries(document: Document, field_name: str) -> Iterator[tuple[LegacyEntry, Json]]:
    """Yield each valid entry in the list ``document[field_name]``, with its stored JSON."""
    items = document.get(field_name)
    for item in items if isinstance(items, list) else ():
        with suppress(msgspec.ValidationError):
            yield msgspec.convert(item, _ENTRY_TYPES[field_name]), item


def _get_override_value(override: RawOverride, key: KeyPath) -> JsonOrAbsent:
    """Return a value of a raw override. Unlike the keys of rules, these keys may contain list indexes."""
    return edits.get_value(override.value, key[1:]) if edits.has_key(override.value, key[1:]) else ABSENT
