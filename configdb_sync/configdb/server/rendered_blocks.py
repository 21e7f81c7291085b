"""Prevent third-party clients from seeing the overrides that are generated from rules.

configdb-sync applies rules by writing top-level keys to a node's overrides document. These keys are called *rendered
blocks*.

A third-party client reads and replaces only the raw overrides. Its PUT request therefore cannot remove a value that
comes from a rule, or overwrite that value with an outdated copy from an earlier GET request.

The rendered blocks are listed in the node's *ledger*, an internal document that is described in
``core/overrides/model/ledger.py``.
"""

from collections.abc import Collection
from contextlib import suppress
from typing import Annotated

import msgspec
from sqlalchemy import Connection, select

from configdb_sync.basics.common.jsonvalues import Document
from configdb_sync.basics.common.names import BOOKKEEPING_DATA_SOURCE
from configdb_sync.configdb.server import schema
from configdb_sync.configdb.server.contents import DocumentContent, build_content
from configdb_sync.configdb.server.document_paths import DocumentPath, locate_document
from configdb_sync.configdb.server.document_store import StoredDocument, read_content, read_pair, write_document
from configdb_sync.configdb.server.errors import DataConflictError, MissingObjectError
from configdb_sync.configdb.server.messages import ConfigDBRequest
from configdb_sync.infrastructure.web.requests import Preconditions

_LedgerEntries = list[tuple[str, str, Annotated[str, msgspec.Meta(min_length=1)]]]
"""A list of rendered blocks, each as ``(data source, top-level key, prefix of the value's digest)``."""


def hides_rendered_blocks(request: ConfigDBRequest, path: DocumentPath) -> bool:
    """Return whether to hide the overrides that were generated from rules.

    They are hidden when a third-party client accesses overrides below the environment level.
    """
    return path.kind == "overrides" and bool(path.levels) and not request.is_own_client


def split_content(
    request: ConfigDBRequest, connection: Connection, environment_id: int, path: DocumentPath, content: DocumentContent
) -> tuple[DocumentContent, DocumentContent]:
    """Split a stored document in two: the keys visible to the client, and the hidden keys generated from rules."""
    if not content.members or not hides_rendered_blocks(request, path):
        return content, DocumentContent()
    data_source, stored_ledger = _locate_ledger(connection, environment_id, path)
    ledger = read_content(connection, stored_ledger).to_json()
    rendered = {
        key: content.members[key]
        for entries in _parse_block_lists(ledger).values()
        for source, key, digest in entries
        if source == data_source and key in content.members and content.members[key].digest.startswith(digest)
    }
    raw = {key: member for key, member in content.members.items() if key not in rendered}
    return DocumentContent(raw), DocumentContent(rendered)


def release_blocks(
    request: ConfigDBRequest, connection: Connection, environment_id: int, path: DocumentPath, keys: Collection[str]
) -> None:
    """Turn keys that were generated from rules into raw overrides, because a client has written to them.

    The keys are removed from the ledger, which lists the node's generated keys. This happens even if the client wrote
    the same value that the rule had produced.
    """
    data_source, _ = _locate_ledger(connection, environment_id, path)

    def remove_entries(stored_ledger: StoredDocument) -> DocumentContent:
        ledger = read_content(connection, stored_ledger).to_json()
        for name, entries in _parse_block_lists(ledger).items():
            ledger[name] = [
                [source, key, digest] for source, key, digest in entries if source != data_source or key not in keys
            ]
        return build_content(ledger)

    write_document(
        request,
        connection,
        environment_id,
        _get_ledger_path(path),
        preconditions=Preconditions(),
        authorship=request.read_authorship(),
        transform=remove_entries,
    )


def _parse_block_lists(ledger: Document) -> dict[str, _LedgerEntries]:
    """Return the lists of rendered blocks in a node's ledger. Damaged lists are ignored, as they are in a sync."""
    block_lists = {}
    for name in ("rendered", "pending"):
        with suppress(msgspec.ValidationError):
            block_lists[name] = msgspec.convert(ledger.get(name, []), _LedgerEntries)
    return block_lists


def _get_ledger_path(path: DocumentPath) -> DocumentPath:
    return DocumentPath(path.levels, BOOKKEEPING_DATA_SOURCE, "overrides")


def check_revertible(request: ConfigDBRequest, connection: Connection, environment_id: int, path: DocumentPath) -> None:
    """Prevent a third-party client from reverting a node's overrides if rules may have contributed to them.

    An older version may contain values that were generated from rules. A revert would restore the values as raw
    overrides, which would no longer follow the rules. Raises ``DataConflictError``.
    """
    if hides_rendered_blocks(request, path):
        data_source, ledger = _locate_ledger(connection, environment_id, path)
        if ledger.version and data_source != BOOKKEEPING_DATA_SOURCE:
            raise DataConflictError(
                "cannot revert this node's overrides, because keys set by rules"
                " could come back as raw overrides; PUT the keys that you need instead"
            )


def _locate_ledger(connection: Connection, environment_id: int, path: DocumentPath) -> tuple[str, StoredDocument]:
    """Return a document's data source name, and the ledger (the list of rendered blocks) at the same level."""
    definitions = schema.resource_definitions
    definition_id = locate_document(connection, environment_id, path).definition_id
    data_source = connection.execute(select(definitions.c.name).where(definitions.c.id == definition_id)).scalar_one()
    ledger_path = _get_ledger_path(path)
    try:
        return data_source, read_pair(connection, locate_document(connection, environment_id, ledger_path)).overrides
    except MissingObjectError:
        return data_source, StoredDocument()
