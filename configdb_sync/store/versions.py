"""Versions of values and overrides in the product's own database, for servers that keep none (U17).

We know of the changes that we made. What others made shows when the document that is found isn't the one that our
last version left.
"""

from __future__ import annotations

import hashlib
import threading
import zlib
from collections.abc import Callable
from dataclasses import asdict, dataclass, field, fields
from datetime import UTC, datetime, timedelta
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

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


@dataclass(frozen=True)
class DocumentKey:
    """One document of one server (by its address), as its versions are found.

    A data source has its name here, which outlives definitions. ``kind`` is ``values`` or ``overrides``.
    """

    server: str
    environment: int
    level: str
    data_source: str
    kind: str


class StoredVersion(NamedTuple):
    """One version of a document: ``time`` is ISO 8601 in UTC, ``digest`` that of the value."""

    number: int
    time: str
    author: str | None
    run: str | None
    comment: str | None
    digest: str


@dataclass(frozen=True)
class PackedDocument:
    """A document to be stored: ``address`` is the sha256 (hex) of its JSON text, ``body`` the text compressed (zlib),
    ``digest`` that of the value (``jsonvalues.document_digest``), key order aside."""

    address: str
    digest: str
    body: bytes = field(repr=False)


def pack_document(document: Document) -> PackedDocument:
    """Return a document made ready to be stored; ``jsonvalues.unpacked`` gives it back from its body."""
    text = dumps(document).encode("ascii")
    return PackedDocument(hashlib.sha256(text).hexdigest(), hash_document(document), zlib.compress(text))


def is_external_change(last_digest: str | None, current_digest: str) -> bool:
    """Return whether someone else changed a document.

    ``last`` is the digest that our last version left (None: there is none), ``found`` that of the document now.
    """
    return current_digest != (EMPTY_DIGEST if last_digest is None else last_digest)


def format_epoch_time(seconds: float) -> str:
    """Return a time since the epoch as ISO 8601 in UTC, to the microsecond."""
    return (_EPOCH + timedelta(seconds=seconds)).isoformat(timespec="microseconds")


class VersionStore:
    """Keeps the newest ``keep`` versions of each document. Safe for several threads.

    The database is opened by ``opened`` when it is first needed, and again if it is needed after ``close``.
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
        """Remember a change that was made, and one by others that shows by it. Raises ``StateError``.

        The product's own records in ConfigDB are no one's settings: they have no versions.
        """
        was, made = pack_document(before), pack_document(after)
        if was.digest == made.digest or key.data_source == RECORDS_DATA_SOURCE:
            return
        author_and_run = {"author": _sanitize_text(author), "run": run, "comment": _sanitize_text(comment)}
        try:
            self._get_database().write(
                lambda connection: self._insert_versions(connection, key, was, made, author_and_run)
            )
        except StateError as error:
            raise StateError(
                f"the change was made in ConfigDB, but isn't in the history: {error.message}", hint=error.hint
            ) from error

    def list_versions(self, key: DocumentKey) -> list[StoredVersion]:
        """Return the versions that are stored of a document, newest first. Raises ``StateError``."""
        query = sa.select(VERSIONS).where(*_match_document(key)).order_by(VERSIONS.c.number.desc()).limit(self._keep)
        rows = self._get_database().read(lambda connection: connection.execute(query).all())
        return [
            StoredVersion(row.number, format_epoch_time(row.time), row.author, row.run, row.comment, row.digest)
            for row in rows
        ]

    def get_content(self, key: DocumentKey, number: int) -> dict[str, Json] | None:
        """Return a document as it was in a version that ``history`` lists, None for others. Raises ``StateError``."""
        query = (
            sa.select(BLOBS.c.body)
            .join_from(VERSIONS, BLOBS, VERSIONS.c.content == BLOBS.c.address)
            .where(*_match_document(key), VERSIONS.c.number == number)
        )
        body = self._get_database().read(lambda connection: connection.execute(query).scalar())
        return None if body is None else decompress_json(body)

    def now(self) -> float:
        """Return the time by the clock of the versions, in seconds since the epoch."""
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
        author_and_run: dict[str, str | None],
    ) -> None:
        if connection.dialect.name == "postgresql":
            # One writer at a time, as on SQLite: versions are counted, and a content is dropped when none has it.
            connection.execute(sa.text("LOCK TABLE document_versions IN SHARE ROW EXCLUSIVE MODE"))
        last = connection.execute(_SELECT_LATEST_VERSION, vars(key)).first()
        first = 1 if last is None else last.number + 1
        now = read_shared_time(connection, self._clock)
        added = [(after, author_and_run)]
        if is_external_change(None if last is None else last.digest, before.digest):
            added.insert(0, (before, {"comment": EXTERNAL_CHANGE_COMMENT}))
        for number, (content, about) in enumerate(added, first):
            address = get_cipher(connection.dialect).derive_address(content.address)
            if connection.execute(_SELECT_BLOB, {"address": address}).first() is None:
                connection.execute(sa.insert(BLOBS), {"address": address, "body": content.body})
            row = {"number": number, "time": now, "digest": content.digest, "content": address}
            connection.execute(sa.insert(VERSIONS), {**vars(key), **row, **about})
        if (upto := first + len(added) - 1 - self._keep) > 0:
            _prune(connection, key, upto)


_SELECT_LATEST_VERSION = (
    sa.select(VERSIONS.c.number, VERSIONS.c.digest)
    .filter_by(**{one.name: sa.bindparam(one.name) for one in fields(DocumentKey)})
    .order_by(VERSIONS.c.number.desc())
    .limit(1)
)
_SELECT_BLOB = sa.select(BLOBS.c.address).where(BLOBS.c.address == sa.bindparam("address"))


def _match_document(key: DocumentKey) -> list[sa.ColumnElement[bool]]:
    return [VERSIONS.c[name] == value for name, value in asdict(key).items()]


def _prune(connection: Connection, key: DocumentKey, upto: int) -> None:
    """Drop the versions up to a number, and the contents that no version has any more."""
    old = [*_match_document(key), VERSIONS.c.number <= upto]
    contents = set(connection.execute(sa.select(VERSIONS.c.content).where(*old)).scalars())
    if contents:
        connection.execute(sa.delete(VERSIONS).where(*old))
        used = sa.select(VERSIONS.c.content).where(VERSIONS.c.content == BLOBS.c.address)
        connection.execute(sa.delete(BLOBS).where(BLOBS.c.address.in_(sorted(contents)), ~used.exists()))


def _sanitize_text(text: str | None) -> str | None:
    """Return what any database stores: a user's bytes that aren't UTF-8, and NUL, become ``?``."""
    return None if text is None else text.encode("utf-8", "replace").decode().replace("\0", "?")
