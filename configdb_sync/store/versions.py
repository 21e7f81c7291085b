"""Stores versions of values and overrides in the state database, for servers that keep none (U17).

Only our own changes are recorded as they happen. A change by someone else is detected when the current document differs
from our last version.
"""

from __future__ import annotations

import hashlib
import threading
import zlib
from collections.abc import Callable
from dataclasses import asdict, dataclass, field, fields
from datetime import UTC, datetime
from typing import NamedTuple

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.common.clock import Clock
from configdb_sync.common.jsonvalues import EMPTY_DIGEST, Document, Json, decompress_json, dumps, hash_document
from configdb_sync.common.names import RECORDS_DATA_SOURCE
from configdb_sync.errors import StateError
from configdb_sync.store.database import Database
from configdb_sync.store.encryption import get_cipher
from configdb_sync.store.schema import BLOBS, VERSIONS, read_shared_time

EXTERNAL_CHANGE_COMMENT = "changed by someone else"


@dataclass(frozen=True)
class DocumentKey:
    """Identifies one document on one server. ``server`` is its URL, and ``kind`` is ``values`` or ``overrides``.

    The data source is identified by name, which stays the same if its definition is recreated.
    """

    server: str
    environment: int
    level: str
    data_source: str
    kind: str


class StoredVersion(NamedTuple):
    """One version of a document. ``time`` is ISO 8601 in UTC, and ``digest`` is from ``hash_document``."""

    number: int
    time: str
    author: str | None
    run: str | None
    comment: str | None
    digest: str


@dataclass(frozen=True)
class PackedDocument:
    """A document that is ready to be stored.

    ``body`` is its compressed JSON text, and ``address`` is the SHA-256 of that text. ``digest`` is from
    ``hash_document``, and so ignores key order.
    """

    address: str
    digest: str
    body: bytes = field(repr=False)


def pack_document(document: Document) -> PackedDocument:
    """Prepare a document for storage. ``decompress_json`` restores it from ``body``."""
    text = dumps(document).encode("ascii")
    return PackedDocument(hashlib.sha256(text).hexdigest(), hash_document(document), zlib.compress(text))


def is_external_change(last_digest: str | None, current_digest: str) -> bool:
    """Return whether a document differs from our last version of it. ``last_digest`` is None if there is none."""
    return current_digest != (EMPTY_DIGEST if last_digest is None else last_digest)


def format_epoch_time(seconds: float) -> str:
    """Format seconds since the epoch as ISO 8601 in UTC, with microseconds."""
    return datetime.fromtimestamp(seconds, UTC).isoformat(timespec="microseconds")


class VersionStore:
    """Keeps the newest ``keep`` versions of each document. Thread-safe.

    ``open_database`` is called on first use, and again if the store is used after ``close``.
    """

    def __init__(self, open_database: Callable[[], Database], keep: int, clock: Clock) -> None:
        self._open_database = open_database
        self._keep = keep
        self._clock = clock
        self._database: Database | None = None
        self._lock = threading.Lock()

    def close(self) -> None:
        """Close the database."""
        with self._lock:
            if self._database is not None:
                self._database.close()
                self._database = None

    def record(
        self,
        key: DocumentKey,
        before: Document,
        after: Document,
        *,
        author: str | None = None,
        run: str | None = None,
        comment: str | None = None,
    ) -> None:
        """Record a change, preceded by any external change that ``before`` reveals. Raises ``StateError``.

        The records data source contains no user settings, so it is not versioned.
        """
        old_content, new_content = pack_document(before), pack_document(after)
        if old_content.digest == new_content.digest or key.data_source == RECORDS_DATA_SOURCE:
            return
        authorship = {"author": _sanitize_text(author), "run": run, "comment": _sanitize_text(comment)}
        try:
            self._get_database().write(
                lambda connection: self._insert_versions(connection, key, old_content, new_content, authorship)
            )
        except StateError as error:
            raise StateError(
                f"the change was made in ConfigDB, but could not be saved in the history: {error.message}",
                hint=error.hint,
            ) from error

    def list_versions(self, key: DocumentKey) -> list[StoredVersion]:
        """Return the stored versions of a document, newest first. Raises ``StateError``."""
        query = (
            sa.select(VERSIONS)
            .where(*_build_document_filters(key))
            .order_by(VERSIONS.c.number.desc())
            .limit(self._keep)
        )
        rows = self._get_database().read(lambda connection: connection.execute(query).all())
        return [
            StoredVersion(row.number, format_epoch_time(row.time), row.author, row.run, row.comment, row.digest)
            for row in rows
        ]

    def get_content(self, key: DocumentKey, number: int) -> dict[str, Json] | None:
        """Return one version of a document, or None if it is not stored. Raises ``StateError``."""
        query = (
            sa.select(BLOBS.c.body)
            .join_from(VERSIONS, BLOBS, VERSIONS.c.content == BLOBS.c.address)
            .where(*_build_document_filters(key), VERSIONS.c.number == number)
        )
        body = self._get_database().read(lambda connection: connection.execute(query).scalar())
        return None if body is None else decompress_json(body)

    def now(self) -> float:
        """Return the current epoch time according to the clock that timestamps the versions."""
        return self._get_database().read(lambda connection: read_shared_time(connection, self._clock))

    def _get_database(self) -> Database:
        with self._lock:
            if self._database is None:
                self._database = self._open_database()
            return self._database

    def _insert_versions(
        self,
        connection: Connection,
        key: DocumentKey,
        before: PackedDocument,
        after: PackedDocument,
        authorship: dict[str, str | None],
    ) -> None:
        if connection.dialect.name == "postgresql":
            # Allow one writer at a time, as SQLite does: versions are numbered, and unreferenced blobs are deleted.
            connection.execute(sa.text("LOCK TABLE document_versions IN SHARE ROW EXCLUSIVE MODE"))
        latest_version = connection.execute(_SELECT_LATEST_VERSION, vars(key)).first()
        first_number = 1 if latest_version is None else latest_version.number + 1
        now = read_shared_time(connection, self._clock)
        new_versions = [(after, authorship)]
        if is_external_change(None if latest_version is None else latest_version.digest, before.digest):
            new_versions.insert(0, (before, {"comment": EXTERNAL_CHANGE_COMMENT}))
        for number, (content, metadata) in enumerate(new_versions, first_number):
            address = get_cipher(connection.dialect).derive_address(content.address)
            if connection.execute(_SELECT_BLOB, {"address": address}).first() is None:
                connection.execute(sa.insert(BLOBS), {"address": address, "body": content.body})
            row = {"number": number, "time": now, "digest": content.digest, "content": address}
            connection.execute(sa.insert(VERSIONS), {**vars(key), **row, **metadata})
        if (last_expired_number := first_number + len(new_versions) - 1 - self._keep) > 0:
            _delete_old_versions(connection, key, last_expired_number)


_SELECT_LATEST_VERSION = (
    sa.select(VERSIONS.c.number, VERSIONS.c.digest)
    .filter_by(**{column.name: sa.bindparam(column.name) for column in fields(DocumentKey)})
    .order_by(VERSIONS.c.number.desc())
    .limit(1)
)
_SELECT_BLOB = sa.select(BLOBS.c.address).where(BLOBS.c.address == sa.bindparam("address"))


def _build_document_filters(key: DocumentKey) -> list[sa.ColumnElement[bool]]:
    return [VERSIONS.c[name] == value for name, value in asdict(key).items()]


def _delete_old_versions(connection: Connection, key: DocumentKey, last_number: int) -> None:
    """Delete the versions up to and including ``last_number``, and the blobs that only they referred to."""
    is_expired = [*_build_document_filters(key), VERSIONS.c.number <= last_number]
    addresses = set(connection.execute(sa.select(VERSIONS.c.content).where(*is_expired)).scalars())
    if addresses:
        connection.execute(sa.delete(VERSIONS).where(*is_expired))
        references = sa.select(VERSIONS.c.content).where(VERSIONS.c.content == BLOBS.c.address)
        connection.execute(sa.delete(BLOBS).where(BLOBS.c.address.in_(sorted(addresses)), ~references.exists()))


def _sanitize_text(text: str | None) -> str | None:
    """Replace NUL and invalid Unicode with ``?``, so that every database can store the text."""
    return None if text is None else text.encode("utf-8", "replace").decode().replace("\0", "?")
