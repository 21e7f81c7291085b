"""Earlier versions of documents, from the server or, if it keeps none, from the product's own records (U17)."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Protocol

from configdb_sync.common.jsonvalues import Json, hash_document
from configdb_sync.common.names import RECORDS_DATA_SOURCE
from configdb_sync.configdb import changes
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb.model import ChangeAuthor, ChangeObserver, DocumentAddress, DocumentEdit, DocumentVersion
from configdb_sync.errors import UnknownNameError, UnsupportedError
from configdb_sync.store.versions import (
    EXTERNAL_CHANGE_COMMENT,
    DocumentKey,
    VersionStore,
    format_epoch_time,
    is_external_change,
)


class HistoryProvider(Protocol):
    """The versions of documents; ``kind`` is ``values`` or ``overrides``. Raises the client's errors."""

    def list_versions(self, place: DocumentAddress, kind: str) -> list[DocumentVersion]:
        """Return the versions that are kept of a document, newest first."""

    def get_version(self, place: DocumentAddress, kind: str, number: int) -> dict[str, Json]:
        """Return a document as it was in one version; ``MissingError`` if that isn't kept."""


@dataclass(frozen=True)
class ServerHistory:
    """Those that the server keeps."""

    client: ConfigDBClient

    def list_versions(self, place: DocumentAddress, kind: str) -> list[DocumentVersion]:
        """As ``Histories``."""
        return self.client.list_versions(place.env, place.levels, place.definition, kind)

    def get_version(self, place: DocumentAddress, kind: str, number: int) -> dict[str, Json]:
        """As ``Histories``."""
        return self.client.get_version(place.env, place.levels, place.definition, kind, number)


@dataclass(frozen=True)
class LocalHistory:
    """Those of the changes that the product made, and of what it found changed by others.

    Raises also ``StateError``, and ``UnsupportedError`` for the product's own records in ConfigDB.
    """

    client: ConfigDBClient
    store: VersionStore

    def list_versions(self, place: DocumentAddress, kind: str) -> list[DocumentVersion]:
        """As ``Histories``."""
        return self._read_versions(place, kind)[0]

    def get_version(self, place: DocumentAddress, kind: str, number: int) -> dict[str, Json]:
        """As ``Histories``."""
        versions, present = self._read_versions(place, kind)
        if number not in {version.number for version in versions}:
            raise _not_kept(place, kind, number)
        kept = self.store.get_content(build_document_key(self.client.base_url, place, kind), number)
        return present if kept is None else kept

    def _read_versions(self, place: DocumentAddress, kind: str) -> tuple[list[DocumentVersion], dict[str, Json]]:
        """Return the versions and the present document, which is the newest of them."""
        if place.data_source == RECORDS_DATA_SOURCE:
            raise UnsupportedError(
                f"{RECORDS_DATA_SOURCE} holds the product's own records; no versions are kept of them here"
            )
        present = changes.read(self.client, place, kind)
        kept = [
            DocumentVersion(**one._asdict())
            for one in self.store.list_versions(build_document_key(self.client.base_url, place, kind))
        ]
        return include_current_version(kept, hash_document(present), self.store.now()), present


def _not_kept(place: DocumentAddress, kind: str, number: int) -> UnknownNameError:
    return UnknownNameError(
        f"version {number} of the {kind} of {place.data_source} at {place.level_text} isn't kept",
        hint="`configdb-sync history list --data-source NAME` lists the versions that are",
    )


def get_history_provider(client: ConfigDBClient, store: VersionStore) -> HistoryProvider:
    """Return the histories that there are of a server's documents."""
    return ServerHistory(client) if client.keeps_versions else LocalHistory(client, store)


def include_current_version(versions: Sequence[DocumentVersion], found: str, now: float) -> list[DocumentVersion]:
    """Return versions, newest first, with the document that is there now (digest ``found``) in front if it is another
    one than the newest's; ``now`` in seconds since the epoch."""
    newest = versions[0] if versions else None
    if not is_external_change(None if newest is None else newest.digest, found):
        return list(versions)
    number = 1 if newest is None else newest.number + 1
    return [DocumentVersion(number, format_epoch_time(now), found, comment=EXTERNAL_CHANGE_COMMENT), *versions]


def build_document_key(server: str, place: DocumentAddress, kind: str) -> DocumentKey:
    """Return what the versions of a document of a server (by its address) are found by."""
    return DocumentKey(server, place.env, place.level_text, place.data_source, kind)


def create_recorder(store: VersionStore, server: str, writer: ChangeAuthor) -> ChangeObserver:
    """Return what records the changes that a writer makes on a server."""

    def record(change: DocumentEdit) -> None:
        key = build_document_key(server, change.address, change.kind)
        comment = writer.comment or change.reason
        store.record(key, change.before, change.after, author=writer.author, run=writer.run, comment=comment)

    return record
