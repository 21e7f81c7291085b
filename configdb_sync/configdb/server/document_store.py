"""Reads and writes stored documents within the caller's transaction.

A *chain* is the list of levels from the root down to a given level. The term is also used for the documents at those
levels.
"""

import functools
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import batched
from typing import Any

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.basics.common.jsonvalues import EMPTY_DIGEST, DamagedValueError, combine_digests
from configdb_sync.basics.common.names import INTERNAL_DATA_SOURCES, PURGE_COMMENT
from configdb_sync.configdb.client import level_merge
from configdb_sync.configdb.server import schema
from configdb_sync.configdb.server.block_store import read_blocks, release_blocks, write_blocks
from configdb_sync.configdb.server.contents import (
    DocumentContent,
    find_block_hashes,
    pack_content,
    unpack_block,
    unpack_body,
    unpack_content,
    unpack_digests,
)
from configdb_sync.configdb.server.document_paths import ROOT, DocumentLocation, DocumentPath, Kind, resolve_path
from configdb_sync.configdb.server.errors import StaleETagError
from configdb_sync.configdb.server.messages import Authorship, ConfigDBRequest
from configdb_sync.infrastructure.store.database import get_dialect_insert
from configdb_sync.infrastructure.web.requests import Preconditions

_PRUNE_INTERVAL = 8
"""The number of writes between deletions of a document's old versions.

Pruning on every write would make writes a third slower. The history lists all stored versions, because a
search for an old secret must see them.
"""

_DIGEST_BATCH_SIZE = 500

_DOCUMENTS = schema.documents
_VERSIONS = schema.versions

ENVIRONMENT_PARAMETER = sa.bindparam("environment", type_=sa.BigInteger)

_SELECT_KEY_DIGESTS = sa.select(_VERSIONS.c.id, _VERSIONS.c.key_digests).where(_VERSIONS.c.id.in_(sa.bindparam("ids")))
_SELECT_BODIES = sa.select(_VERSIONS.c.id, _VERSIONS.c.body).where(_VERSIONS.c.id.in_(sa.bindparam("ids")))
_SELECT_CONTENT = sa.select(_VERSIONS.c.key_digests, _VERSIONS.c.body).where(
    _VERSIONS.c.id == sa.bindparam("id", type_=sa.BigInteger)
)


@dataclass(frozen=True)
class StoredDocument:
    """One version of stored values or overrides. A document that was never written has version 0 and no ID."""

    version: int = 0
    digest: str = EMPTY_DIGEST
    version_id: int | None = None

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
        """Build a pair from a row of ``documents``."""
        return cls(
            StoredDocument(row.values_version, row.values_digest, row.values_version_id),
            StoredDocument(row.overrides_version, row.overrides_digest, row.overrides_version_id),
        )


def build_level_conditions(depth: int) -> tuple[Any, ...]:
    """Return the WHERE conditions that select the documents at one ConfigDB level.

    The conditions contain bind parameters that are numbered with ``depth``, such as ``level_1``, so that a query can
    cover several levels. ``build_chain_parameters`` returns the values to bind.
    """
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
def _build_chain_query(level_count: int) -> sa.CompoundSelect[Any]:
    """Return a query for one data source's documents at ``level_count`` levels, from the root down."""
    query = sa.select(*(column for column in _DOCUMENTS.c if column.name != "environment_id"))
    has_definition = _DOCUMENTS.c.definition_id == sa.bindparam("definition", type_=sa.BigInteger)
    # A union forces one index lookup per level. With IN lists, a database without statistics scans all documents of
    # the data source.
    return sa.union_all(*(query.where(*build_level_conditions(depth), has_definition) for depth in range(level_count)))


def read_document(connection: Connection, environment_id: int, path: DocumentPath) -> StoredDocument:
    """Return the current version of the document at ``path``. See ``locate_document`` for the errors."""
    _, row = resolve_path(connection, environment_id, path, path.kind, lock=False)
    return StoredDocument() if row.id is None else StoredDocument(row.version, row.digest, row.version_id)


def read_chain(connection: Connection, location: DocumentLocation) -> list[DocumentPair]:
    """Return the documents from the root down to ``location``. Levels without documents get an empty pair."""
    levels = [ROOT, *location.levels]
    parameters = {**build_chain_parameters(location.environment_id, levels), "definition": location.definition_id}
    rows = connection.execute(_build_chain_query(len(levels)), parameters).all()
    pairs_by_level = {(row.level, row.level_value): DocumentPair.from_row(row) for row in rows}
    return [pairs_by_level.get(level, DocumentPair()) for level in levels]


def compute_effective_digests(connection: Connection, chains: Iterable[Sequence[DocumentPair]]) -> list[str]:
    """Return the digest of each chain's effective data without loading the documents' contents.

    A chain with at most one non-empty document has that document's digest. The others need the digests of their keys.
    """
    stacks = [
        [document for pair in chain for document in (pair.values, pair.overrides) if not document.is_empty]
        for chain in chains
    ]
    version_ids = {document.version_id for documents in stacks if len(documents) > 1 for document in documents}
    key_digests: dict[int | None, dict[str, str]] = {None: {}}
    key_digests |= {
        row.id: unpack_digests(row.key_digests)
        for ids in batched(version_ids, _DIGEST_BATCH_SIZE, strict=False)
        for row in connection.execute(_SELECT_KEY_DIGESTS, {"ids": ids}).all()
    }
    return [_merge_digests(documents, key_digests) for documents in stacks]


def _merge_digests(documents: Sequence[StoredDocument], key_digests: Mapping[int | None, Mapping[str, str]]) -> str:
    """Return the digest that the result of merging ``documents`` would have."""
    if len(documents) <= 1:
        return documents[0].digest if documents else EMPTY_DIGEST
    merged_digests = level_merge.merge_levels((key_digests[document.version_id], {}) for document in documents)
    return combine_digests(merged_digests.items())


def read_content(connection: Connection, document: StoredDocument) -> DocumentContent:
    """Return the content of a document. Raises ``DamagedValueError`` if a part of it is missing or damaged."""
    if document.is_empty:
        return DocumentContent()
    row = connection.execute(_SELECT_CONTENT, {"id": document.version_id}).first()
    if row is None or document.version_id is None:
        raise DamagedValueError
    lines = unpack_body(row.body)
    block_bodies = read_blocks(connection, [document.version_id]) if find_block_hashes(lines) else ()
    return unpack_content(lines, row.key_digests, block_bodies)


def read_member_texts(connection: Connection, version_ids: Collection[int | None]) -> dict[int | None, list[str]]:
    """Return the ``"key":value`` texts of several versions, by version ID. Raises ``DamagedValueError``."""
    ids = list(version_ids)
    lines_by_id = {row.id: unpack_body(row.body) for row in connection.execute(_SELECT_BODIES, {"ids": ids})}
    blocks = dict(map(unpack_block, read_blocks(connection, ids)))
    try:
        return {key: [line if line[0] == '"' else blocks[line] for line in lines_by_id[key]] for key in ids}
    except LookupError:
        raise DamagedValueError from None


def write_document(
    request: ConfigDBRequest,
    connection: Connection,
    environment_id: int,
    path: DocumentPath,
    *,
    preconditions: Preconditions,
    authorship: Authorship,
    transform: Callable[[StoredDocument], DocumentContent],
) -> StoredDocument:
    """Lock a document, replace it with ``transform(current)``, and return its new version and digest.

    A document that was never written is treated as empty. If the new content equals the stored content, no version is
    added.

    Raises ``StaleETagError`` if a precondition fails. The errors of ``locate_document`` also apply.
    """
    kind = path.kind
    location, row = resolve_path(connection, environment_id, path, kind, lock=True)
    new_id = _insert_document_row(connection, location) if row.id is None else None
    if row.id is None and new_id is None:
        location, row = resolve_path(connection, environment_id, path, kind, lock=True)
    current = StoredDocument() if new_id else StoredDocument(row.version, row.digest, row.version_id)
    if not preconditions.are_met(current.digest, exists=current.version > 0):
        raise build_precondition_error(kind, current.digest)
    content = transform(current)
    if current.version > 0 and content.digest == current.digest:
        return current
    new_version = current.version + 1
    parameters = {
        **pack_content(content),
        "document_id": new_id or row.id,
        "kind": kind,
        "number": new_version,
        "time": authorship.time,
        "author": authorship.author,
        "run": authorship.run,
        "comment": authorship.comment,
    }
    for statement in _build_write_statements(request.database.dialect, kind):
        parameters["version_id"] = version_id = connection.execute(statement, parameters).scalar_one()
    write_blocks(connection, version_id, content)
    if authorship.comment == PURGE_COMMENT and is_bookkeeping_document(connection, location):
        prune_versions(connection, new_id or row.id, kind, new_version - 1)
    elif new_version > request.limits.max_versions and new_version % _PRUNE_INTERVAL == 0:
        prune_versions(connection, row.id, kind, new_version - request.limits.max_versions)
    return StoredDocument(new_version, content.digest, version_id)


def build_precondition_error(kind: Kind, digest: str) -> StaleETagError:
    """Return the error for a conditional write to a document that has this digest."""
    return StaleETagError(f"the stored {kind} do not satisfy the If-Match or If-None-Match header", etag=digest)


@functools.cache
def _build_write_statements(dialect: str, kind: str) -> Sequence[Any]:
    """Return the statements that add a version and point the document at it. Each returns the version's ID."""
    insert_version = (
        sa.insert(_VERSIONS)
        .values({column.name: sa.bindparam(column.name) for column in _VERSIONS.c if not column.primary_key})
        .returning(_VERSIONS.c.id)
    )
    update_document = (
        sa.update(_DOCUMENTS)
        .where(_DOCUMENTS.c.id == sa.bindparam("document_id"))
        .values({f"{kind}_version": sa.bindparam("number"), f"{kind}_digest": sa.bindparam("digest")})
        .returning(_DOCUMENTS.c[f"{kind}_version_id"])
    )
    if dialect == "sqlite":
        return insert_version, update_document.values({f"{kind}_version_id": sa.bindparam("version_id")})
    # Combine the statements to save a round trip to PostgreSQL.
    new_version_id = sa.select(insert_version.cte("new_version").c.id).scalar_subquery()
    return (update_document.values({f"{kind}_version_id": new_version_id}),)


@functools.cache
def _build_document_insert(dialect: str) -> Any:
    return get_dialect_insert(dialect)(_DOCUMENTS).on_conflict_do_nothing().returning(_DOCUMENTS.c.id)


def _insert_document_row(connection: Connection, location: DocumentLocation) -> int | None:
    """Insert a row with empty values and overrides. Return its ID, or None if a concurrent writer has inserted it."""
    level, value = location.last_level
    document_id: int | None = connection.scalar(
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
    return document_id


def is_bookkeeping_document(connection: Connection, location: DocumentLocation) -> bool:
    """Return whether a document belongs to a reserved data source that holds configdb-sync's internal data."""
    definitions = schema.resource_definitions
    name: str | None = connection.scalar(
        sa.select(definitions.c.name).where(definitions.c.id == location.definition_id)
    )
    return name in INTERNAL_DATA_SOURCES


def prune_versions(connection: Connection, document_id: int, kind: Kind, last_version: int) -> None:
    """Delete the versions up to and including ``last_version``, and any blocks that become unused."""
    conditions = (_VERSIONS.c.document_id == document_id, _VERSIONS.c.kind == kind, _VERSIONS.c.number <= last_version)
    release_blocks(connection, sa.select(_VERSIONS.c.id).where(*conditions))
    connection.execute(sa.delete(_VERSIONS).where(*conditions))
