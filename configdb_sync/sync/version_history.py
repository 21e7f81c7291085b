"""Read earlier versions of documents from the server or, if it keeps none, from the local database (U17)."""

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
    """Provides the versions of documents. ``kind`` is ``values`` or ``overrides``. Methods raise ``ConfigDBError``."""

    def list_versions(self, address: DocumentAddress, kind: str) -> list[DocumentVersion]:
        """Return a document's versions, newest first."""

    def get_version(self, address: DocumentAddress, kind: str, number: int) -> dict[str, Json]:
        """Return the content of one version. Raises ``UnknownNameError`` if the version is not available."""


@dataclass(frozen=True)
class ServerHistory:
    """The versions that the server keeps."""

    client: ConfigDBClient

    def list_versions(self, address: DocumentAddress, kind: str) -> list[DocumentVersion]:
        """Return a document's versions, newest first."""
        return self.client.list_versions(address.env, address.levels, address.definition, kind)

    def get_version(self, address: DocumentAddress, kind: str, number: int) -> dict[str, Json]:
        """Return the content of one version."""
        return self.client.get_version(address.env, address.levels, address.definition, kind, number)


@dataclass(frozen=True)
class LocalHistory:
    """The locally recorded versions: the changes that this package made, and the external changes that it noticed.

    Methods also raise ``StateError``, and ``UnsupportedError`` for the records data source.
    """

    client: ConfigDBClient
    store: VersionStore

    def list_versions(self, address: DocumentAddress, kind: str) -> list[DocumentVersion]:
        """Return a document's versions, newest first."""
        versions, _ = self._read_versions(address, kind)
        return versions

    def get_version(self, address: DocumentAddress, kind: str, number: int) -> dict[str, Json]:
        """Return the content of one version."""
        versions, current_content = self._read_versions(address, kind)
        if number not in {version.number for version in versions}:
            raise UnknownNameError(
                f"version {number} of the {kind} of {address.data_source} at {address.level_text} is not available",
                hint=f"list the versions with `configdb-sync history list --data-source {address.data_source}`",
            )
        content = self.store.get_content(build_document_key(self.client.base_url, address, kind), number)
        return current_content if content is None else content

    def _read_versions(self, address: DocumentAddress, kind: str) -> tuple[list[DocumentVersion], dict[str, Json]]:
        """Return a document's versions and its current content, which is the newest version."""
        if address.data_source == RECORDS_DATA_SOURCE:
            raise UnsupportedError(
                f"{RECORDS_DATA_SOURCE} is an internal data source and has no history on this server"
            )
        content = changes.read_document(self.client, address, kind)
        rows = self.store.list_versions(build_document_key(self.client.base_url, address, kind))
        versions = [DocumentVersion(**row._asdict()) for row in rows]
        return include_current_version(versions, hash_document(content), self.store.now()), content


def get_history_provider(client: ConfigDBClient, store: VersionStore) -> HistoryProvider:
    """Return the server's history if it keeps one, else the local history."""
    return ServerHistory(client) if client.keeps_versions else LocalHistory(client, store)


def include_current_version(
    versions: Sequence[DocumentVersion], current_digest: str, now: float
) -> list[DocumentVersion]:
    """Prepend a version for the current document if its digest differs from that of the newest version.

    ``versions`` are ordered newest first. ``now`` is in seconds since the epoch.
    """
    newest = versions[0] if versions else None
    if not is_external_change(None if newest is None else newest.digest, current_digest):
        return list(versions)
    number = 1 if newest is None else newest.number + 1
    return [
        DocumentVersion(number, format_epoch_time(now), current_digest, comment=EXTERNAL_CHANGE_COMMENT),
        *versions,
    ]


def build_document_key(server_url: str, address: DocumentAddress, kind: str) -> DocumentKey:
    """Return the key under which a document's versions are stored locally."""
    return DocumentKey(server_url, address.env, address.level_text, address.data_source, kind)


def create_version_recorder(store: VersionStore, server_url: str, writer: ChangeAuthor) -> ChangeObserver:
    """Return an observer that records each change to a server's documents in the local history."""

    def record_version(change: DocumentEdit) -> None:
        key = build_document_key(server_url, change.address, change.kind)
        comment = writer.comment or change.reason
        store.record(key, change.before, change.after, author=writer.author, run=writer.run, comment=comment)

    return record_version
