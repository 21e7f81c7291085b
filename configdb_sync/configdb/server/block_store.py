"""Deduplicated storage for the large top-level values (blocks) of documents.

Each block is stored once, and is deleted when no document version refers to it. The ``contents`` module describes the
storage format.
"""

import contextlib
import functools
from collections.abc import Sequence
from typing import Any

import sqlalchemy as sa
from sqlalchemy import Connection
from sqlalchemy.exc import IntegrityError

from configdb_sync.configdb.server.contents import DocumentContent, compress_text
from configdb_sync.configdb.server.schema import blocks, version_blocks
from configdb_sync.infrastructure.store.database import Database, get_dialect_insert
from configdb_sync.infrastructure.store.encryption import get_cipher

_SELECT_ADDRESSES = sa.select(blocks.c.address).where(blocks.c.address.in_(sa.bindparam("addresses")))
_SELECT_REFERENCES = sa.select(version_blocks.c.address).where(version_blocks.c.version_id.in_(sa.bindparam("ids")))
_SELECT_BODIES = sa.select(blocks.c.body).where(blocks.c.address.in_(_SELECT_REFERENCES))
_INSERT_REFERENCE = sa.insert(version_blocks)
_DELETE_ALL_UNUSED = sa.delete(blocks).where(~sa.exists().where(version_blocks.c.address == blocks.c.address))
_IS_RELEASED = blocks.c.address == sa.bindparam("released")
_DELETE_UNUSED = _DELETE_ALL_UNUSED.where(_IS_RELEASED)
_LOCK_BLOCK = sa.select(blocks.c.address).where(_IS_RELEASED).with_for_update(key_share=True)
"""Locks a block with FOR NO KEY UPDATE, which does not wait for transactions that only add a reference to it."""


def write_blocks(connection: Connection, version_id: int, content: DocumentContent) -> None:
    """Store the new blocks of a document version, and link the version to all of its blocks.

    Raises ``IntegrityError`` if a concurrent transaction deletes one of the blocks as unused. The caller must then
    retry.
    """
    cipher = get_cipher(connection.dialect)
    members = (member for member in content.members.values() if member.is_block)
    texts = {cipher.derive_address(member.text_hash): member.text for member in members}
    if not texts:
        return
    stored_addresses = set(connection.scalars(_SELECT_ADDRESSES, {"addresses": list(texts)}))
    insert = _build_insert(connection.dialect.name)
    # Sorted, so that two writers of the same blocks cannot deadlock.
    for address in sorted(texts.keys() - stored_addresses):
        connection.execute(insert, {"address": address, "body": compress_text(texts[address])})
    connection.execute(_INSERT_REFERENCE, [{"version_id": version_id, "address": address} for address in texts])


@functools.cache
def _build_insert(dialect: str) -> Any:
    return get_dialect_insert(dialect)(blocks).on_conflict_do_nothing()


def read_blocks(connection: Connection, version_ids: Sequence[int | None]) -> Sequence[bytes]:
    """Return the distinct compressed blocks of these versions."""
    return connection.scalars(_SELECT_BODIES, {"ids": version_ids}).all()


def release_blocks(connection: Connection, version_ids: sa.Select[Any]) -> None:
    """Unlink the selected versions from their blocks, and delete the blocks that become unused."""
    statement = sa.delete(version_blocks).where(version_blocks.c.version_id.in_(version_ids))
    for address in sorted(set(connection.scalars(statement.returning(version_blocks.c.address)))):
        # Without the lock, two transactions that remove the last two references would each still see the other
        # reference, and neither would delete the block.
        connection.execute(_LOCK_BLOCK, {"released": address})
        connection.execute(_DELETE_UNUSED, {"released": address})


def delete_unused_blocks(database: Database) -> None:
    """Delete all blocks that no version refers to. Call this after documents were deleted."""
    # If a concurrent write reuses one of the blocks, the foreign key aborts the deletion. A later call deletes the
    # remaining unused blocks.
    with contextlib.suppress(IntegrityError):
        database.write(lambda connection: connection.execute(_DELETE_ALL_UNUSED).rowcount, retry_on_conflict=True)
