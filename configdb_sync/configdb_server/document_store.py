"""Reads and writes stored documents within the caller's transaction.

A *chain* is the list of levels from the root down to a given level, or the documents stored along it.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.common.jsonvalues import EMPTY_DIGEST, combine_digests
from configdb_sync.common.names import PURGE_COMMENT, RECORDS_DATA_SOURCE, format_level_path
from configdb_sync.configdb import level_merge
from configdb_sync.configdb_server import schema
from configdb_sync.configdb_server.contents import (
    DocumentContent,
    build_content_row,
    delete_unused_contents,
    unpack_digests,
)
from configdb_sync.configdb_server.document_paths import ROOT, DocumentLocation, DocumentPath, Kind, lock_document
from configdb_sync.configdb_server.errors import MissingObjectError, StaleETagError
from configdb_sync.configdb_server.messages import Authorship, ConfigDBRequest
from configdb_sync.store.database import get_dialect_insert
from configdb_sync.web.requests import Preconditions

_PRUNE_INTERVAL = 8
"""Old versions are deleted on every eighth write, because pruning costs a third as much as the write itself. The
history hides versions that are waiting to be pruned."""

_DIGEST_BATCH_SIZE = 500

_DOCUMENTS = schema.documents
_CONTENTS = schema.contents
_VERSIONS = schema.versions
_VALUES = _CONTENTS.alias("values_content_row")
_OVERRIDES = _CONTENTS.alias("overrides_content_row")

ENVIRONMENT_PARAMETER = sa.bindparam("environment", type_=sa.BigInteger)

_SELECT_KEY_DIGESTS = sa.select(_CONTENTS.c.address, _CONTENTS.c.key_digests).where(
    _CONTENTS.c.address.in_(sa.bindparam("addresses"))
)
_SELECT_BODY = sa.select(_CONTENTS.c.body).where(_CONTENTS.c.address == sa.bindparam("address", type_=sa.Text))
_DELETE_OLD_VERSIONS = (
    sa.delete(_VERSIONS)
    .where(
        _VERSIONS.c.document_id == sa.bindparam("document"),
        _VERSIONS.c.kind == sa.bindparam("kind"),
        _VERSIONS.c.number <= sa.bindparam("last_version"),
    )
    .returning(_VERSIONS.c.content)
)


@dataclass(frozen=True)
class StoredDocument:
    """Stored values or overrides. Version 0 means never written. ``body`` is also None if it was not loaded."""

    version: int = 0
    digest: str = EMPTY_DIGEST
    address: str | None = None
    body: bytes | None = field(default=None, repr=False)

    @property
    def is_empty(self) -> bool:
        """Whether the document is ``{}`` or was never written."""
        return self.digest == EMPTY_DIGEST


@dataclass(frozen=True)
class DocumentPair:
    """The values and overrides of one data source at one level."""

    values: StoredDocument = StoredDocument()
    overrides: StoredDocument = StoredDocument()

    @classmethod
    def from_row(cls, row: Any) -> DocumentPair:
        """Build a pair from a row of ``documents``, with the bodies if the query selected them."""
        columns = row._mapping  # noqa: SLF001  # public API, despite the underscore
        return cls(
            StoredDocument(row.values_version, row.values_digest, row.values_content, columns.get("values_body")),
            StoredDocument(
                row.overrides_version, row.overrides_digest, row.overrides_content, columns.get("overrides_body")
            ),
        )

    def get(self, kind: Kind) -> StoredDocument:
        """Return the values or the overrides."""
        return self.values if kind == "values" else self.overrides


def build_level_conditions(depth: int) -> tuple[Any, ...]:
    """Return the WHERE conditions for the level at ``depth``. ``build_chain_parameters`` supplies the values."""
    return (
        _DOCUMENTS.c.environment_id == ENVIRONMENT_PARAMETER,
        _DOCUMENTS.c.level == sa.bindparam(f"level_{depth}", type_=sa.Text),
        _DOCUMENTS.c.level_value == sa.bindparam(f"value_{depth}", type_=sa.Text),
    )


def build_chain_parameters(environment_id: int, levels: Sequence[tuple[str, str]]) -> dict[str, Any]:
    """Return the bind parameters for a query that uses ``build_level_conditions``."""
    parameters: dict[str, Any] = {"environment": environment_id}
    for depth, (level, value) in enumerate(levels):
        parameters |= {f"level_{depth}": level, f"value_{depth}": value}
    return parameters


@functools.lru_cache(64)
def _build_chain_query(level_count: int, *, with_bodies: bool) -> sa.CompoundSelect[Any]:
    """Return a query for one data source's documents at ``level_count`` levels, from the root down."""
    query = sa.select(*(column for column in _DOCUMENTS.c if column.name != "environment_id"))
    if with_bodies:
        query = query.add_columns(
            _VALUES.c.body.label("values_body"), _OVERRIDES.c.body.label("overrides_body")
        ).select_from(
            _DOCUMENTS.outerjoin(_VALUES, _VALUES.c.address == _DOCUMENTS.c.values_content).outerjoin(
                _OVERRIDES, _OVERRIDES.c.address == _DOCUMENTS.c.overrides_content
            )
        )
    has_definition = _DOCUMENTS.c.definition_id == sa.bindparam("definition", type_=sa.BigInteger)
    # A union forces one index lookup per level. With IN lists, a database without statistics scans all documents of
    # the data source.
    return sa.union_all(*(query.where(*build_level_conditions(depth), has_definition) for depth in range(level_count)))


def read_chain(connection: Connection, location: DocumentLocation, *, with_bodies: bool) -> list[DocumentPair]:
    """Return the documents from the root down to ``location``. Levels without documents get an empty pair."""
    return _read_pairs(connection, location, [ROOT, *location.levels], with_bodies=with_bodies)


def read_pair(connection: Connection, location: DocumentLocation) -> DocumentPair:
    """Return the values and overrides at ``location``, with their bodies."""
    [pair] = _read_pairs(connection, location, [location.last_level], with_bodies=True)
    return pair


def _read_pairs(
    connection: Connection, location: DocumentLocation, levels: Sequence[tuple[str, str]], *, with_bodies: bool
) -> list[DocumentPair]:
    parameters = {**build_chain_parameters(location.environment_id, levels), "definition": location.definition_id}
    rows = connection.execute(_build_chain_query(len(levels), with_bodies=with_bodies), parameters).all()
    pairs_by_level = {(row.level, row.level_value): DocumentPair.from_row(row) for row in rows}
    return [pairs_by_level.get(level, DocumentPair()) for level in levels]


def compute_effective_digest(connection: Connection, chain: Sequence[DocumentPair]) -> str:
    """Return the digest of the data that results from merging ``chain``, root first, without loading any body."""
    documents = list_nonempty_documents(chain)
    key_digests = (
        read_key_digests(connection, (document.address for document in documents)) if len(documents) > 1 else {}
    )
    return merge_digests(documents, key_digests)


def list_nonempty_documents(chain: Iterable[DocumentPair]) -> list[StoredDocument]:
    """Return the non-empty values and overrides of a chain, in merge order."""
    return [document for pair in chain for document in (pair.values, pair.overrides) if not document.is_empty]


def merge_digests(documents: Sequence[StoredDocument], key_digests: Mapping[str | None, Mapping[str, str]]) -> str:
    """Return the digest of the merged documents. ``key_digests`` is only needed if there is more than one."""
    if len(documents) <= 1:
        return documents[0].digest if documents else EMPTY_DIGEST
    merged_digests = level_merge.merge_levels((key_digests[document.address], {}) for document in documents)
    return combine_digests(merged_digests.items())


def read_key_digests(connection: Connection, addresses: Iterable[str | None]) -> dict[str | None, dict[str, str]]:
    """Return the digests of top-level keys, by content address and key. The address None maps to an empty dict."""
    unique_addresses = sorted({address for address in addresses if address is not None})
    digests_by_address: dict[str | None, dict[str, str]] = {None: {}}
    for start in range(0, len(unique_addresses), _DIGEST_BATCH_SIZE):
        batch = unique_addresses[start : start + _DIGEST_BATCH_SIZE]
        rows = connection.execute(_SELECT_KEY_DIGESTS, {"addresses": batch}).all()
        digests_by_address.update((row.address, unpack_digests(row.key_digests)) for row in rows)
    return digests_by_address


def write_document(
    request: ConfigDBRequest,
    connection: Connection,
    environment_id: int,
    path: DocumentPath,
    *,
    preconditions: Preconditions,
    authorship: Authorship,
    transform: Callable[[StoredDocument], DocumentContent],
    must_exist: bool = False,
) -> StoredDocument:
    """Lock a document, replace it with ``transform(current)``, and return its new version and digest.

    Writing an equal document changes nothing and adds no version. The current body is loaded for ``transform`` only
    if ``must_exist`` is set.

    Raises ``StaleETagError`` if a precondition fails, ``MissingObjectError`` if the document must exist but does not,
    and the errors of ``locate_document``.
    """
    kind = path.kind
    location, row = lock_document(connection, environment_id, path)
    if row.id is None and not must_exist:
        _insert_document_row(connection, location)
        location, row = lock_document(connection, environment_id, path)
    if row.id is None:
        raise MissingObjectError(
            f"resource definition {location.definition_id} has no document at {format_level_path(location.levels)} "
            f"in environment {environment_id}"
        )
    current = StoredDocument(row.version, row.digest, row.content)
    if not preconditions.are_met(current.digest, exists=current.version > 0):
        raise StaleETagError(f"the stored {kind} do not match the precondition", etag=current.digest)
    if must_exist and current.address is not None:
        current = replace(current, body=connection.execute(_SELECT_BODY, {"address": current.address}).scalar_one())
    content = transform(current)
    if current.version > 0 and content.digest == current.digest:
        return current
    new_version = current.version + 1
    address = request.database.cipher.derive_address(content.address)
    parameters = {
        **build_content_row(content),
        "address": address,
        "document_id": row.id,
        "kind": kind,
        "number": new_version,
        "content": address,
        "time": authorship.time,
        "author": authorship.author,
        "run": authorship.run,
        "comment": authorship.comment,
    }
    for statement in _build_write_statements(request.database.dialect, kind):
        connection.execute(statement, parameters)
    if authorship.comment == PURGE_COMMENT and is_records_document(connection, location):
        _prune_versions(connection, row.id, kind, new_version - 1)
    elif new_version > request.limits.max_versions and new_version % _PRUNE_INTERVAL == 0:
        _prune_versions(connection, row.id, kind, new_version - request.limits.max_versions)
    return StoredDocument(new_version, content.digest, address)


@functools.cache
def _build_write_statements(dialect: str, kind: str) -> Sequence[Any]:
    """Return the statements that store a content, add a version and point the document at it."""
    insert_content = (
        get_dialect_insert(dialect)(_CONTENTS)
        .values({column.name: sa.bindparam(column.name) for column in _CONTENTS.c})
        .on_conflict_do_nothing()
    )
    insert_version = sa.insert(_VERSIONS).values({column.name: sa.bindparam(column.name) for column in _VERSIONS.c})
    update_document = (
        sa.update(_DOCUMENTS)
        .where(_DOCUMENTS.c.id == sa.bindparam("document_id"))
        .values(
            {
                f"{kind}_version": sa.bindparam("number"),
                f"{kind}_digest": sa.bindparam("digest"),
                f"{kind}_content": sa.bindparam("content"),
            }
        )
    )
    if dialect == "sqlite":
        return insert_content, insert_version, update_document
    # One round trip to PostgreSQL instead of three.
    return (update_document.add_cte(insert_content.cte("new_content"), insert_version.cte("new_version")),)


@functools.cache
def _build_document_insert(dialect: str) -> Any:
    return get_dialect_insert(dialect)(_DOCUMENTS).on_conflict_do_nothing()


def _insert_document_row(connection: Connection, location: DocumentLocation) -> None:
    """Insert a row with empty values and overrides, unless a concurrent writer already has."""
    level, value = location.last_level
    connection.execute(
        _build_document_insert(connection.dialect.name),
        {
            "environment_id": location.environment_id,
            "definition_id": location.definition_id,
            "level": level,
            "level_value": value,
            "values_digest": EMPTY_DIGEST,
            "overrides_digest": EMPTY_DIGEST,
        },
    )


def is_records_document(connection: Connection, location: DocumentLocation) -> bool:
    """Return whether a document belongs to the data source in which configdb-sync keeps its own bookkeeping."""
    definitions = schema.resource_definitions
    name: str | None = connection.scalar(
        sa.select(definitions.c.name).where(definitions.c.id == location.definition_id)
    )
    return name == RECORDS_DATA_SOURCE


def _prune_versions(connection: Connection, document_id: int, kind: Kind, last_version: int) -> None:
    """Delete the versions up to and including ``last_version``, and the contents that only they used."""
    parameters = {"document": document_id, "kind": kind, "last_version": last_version}
    addresses = connection.scalars(_DELETE_OLD_VERSIONS, parameters).all()
    delete_unused_contents(connection, sorted(set(addresses)))
