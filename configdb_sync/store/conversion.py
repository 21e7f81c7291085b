"""Encrypts what a database holds, encrypts it with another key, or decrypts it, while it is in use (U30).

First the database's marker says how everything is written from now on; then the rows are converted, batch by batch.
Each row tells itself how it is stored, so a call that was killed at any point is continued by the next one.
"""

from __future__ import annotations

import hashlib
import zlib
from collections import Counter
from collections.abc import Mapping
from typing import Any

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.common import failpoints
from configdb_sync.store import encryption
from configdb_sync.store.bootstrap import TableSet, lock_schema
from configdb_sync.store.database import Database
from configdb_sync.store.encryption import (
    EncryptedTable,
    EncryptionState,
    get_ciphertext_prefix,
    is_keyed,
    parse_key_id,
    select_prefix,
)
from configdb_sync.store.keyring import EncryptionKey, EncryptionKeyError

_BATCH_ROWS = 100


def convert(database: Database, tables: TableSet, *, decrypt: bool = False) -> int:
    """Encrypt everything with the first key, or with ``clear`` decrypt it; return how many rows were changed.

    Raises ``EncryptionKeyError`` if there are no keys, or not those that a row was encrypted with.
    """
    keyring = database.cipher.keyring
    if keyring is None:
        raise EncryptionKeyError(
            "no key file is set",
            hint="name one by the setting key_file; `configdb-sync admin encryption create-key` makes it",
        )
    key = keyring.primary
    marker = EncryptionState(encrypted=not decrypt, key_id=key.id)

    def set_marker(connection: Connection) -> None:
        lock_schema(connection)
        if encryption.read_encryption_state(connection, tables.version_table) != marker:
            encryption.write_encryption_state(connection, tables.version_table, marker, tables.encrypted_tables)

    database.write(set_marker)
    assert database.refresh_encryption is not None
    database.refresh_encryption()
    failpoints.hit("database-marked")
    rows = 0
    # A transaction that began before may have written the other way after its table was converted.
    while changed := sum(
        _convert_table(database, table, None if decrypt else key) for table in tables.encrypted_tables
    ):
        rows += changed
    _vacuum(database)
    failpoints.hit("database-converted")
    return rows


def count_values_by_key(database: Database, tables: TableSet) -> Mapping[str | None, int]:
    """Return how many stored values were encrypted with each key, by its id; None stands for plain values."""

    def work(connection: Connection) -> Counter[str | None]:
        found: Counter[str | None] = Counter()
        there = set(sa.inspect(connection).get_table_names())
        for table in tables.encrypted_tables:
            for column in table.encrypted_columns if table.name in there else ():
                start = select_prefix(column)
                query = sa.select(start.label("start"), sa.func.count()).where(column.is_not(None)).group_by("start")
                for begin, count in connection.execute(query):
                    found[parse_key_id(begin)] += count
        marker = encryption.read_encryption_state(connection, tables.version_table)
        if marker is not None and marker.encrypted:
            found[marker.key_id] += 0
        return found

    return database.read(work, snapshot=True)


def is_key_unused(connection: Connection, tables: TableSet, key: EncryptionKey) -> bool:
    """Return whether nothing is encrypted with a key; nothing will be until the transaction ends."""
    if connection.dialect.name == "postgresql":
        names = ", ".join(table.name for table in tables.encrypted_tables)
        connection.exec_driver_sql(f"LOCK TABLE {names} IN SHARE ROW EXCLUSIVE MODE")
    marker = encryption.read_encryption_state(connection, tables.version_table)
    if marker is not None and marker.encrypted and marker.key_id == key.id:
        return False
    return not any(
        connection.execute(
            sa.select(sa.literal(1))
            .select_from(table.table)
            .where(select_prefix(column) == get_ciphertext_prefix(column, key))
            .limit(1)
        ).first()
        for table in tables.encrypted_tables
        for column in table.encrypted_columns
    )


def _convert_table(database: Database, table: EncryptedTable, key: EncryptionKey | None) -> int:
    after: tuple[Any, ...] | None = None
    changed = 0
    while True:
        found = database.write(lambda connection: _convert_batch(connection, table, key, after))  # noqa: B023  # called at once
        if not found:
            return changed
        changed += len(found)
        after = found[-1]
        failpoints.hit("rows-converted")


def _convert_batch(
    connection: Connection, table: EncryptedTable, key: EncryptionKey | None, after: tuple[Any, ...] | None
) -> list[tuple[Any, ...]]:
    """Convert some rows after a place in the order of the primary key; return their keys."""
    if connection.dialect.name == "sqlite":
        connection.exec_driver_sql("PRAGMA secure_delete=ON")
    keys = [table.table.c[name] for name in table.primary_key]
    query = (
        sa.select(*keys, *table.encrypted_columns)
        .where(sa.or_(*_build_pending_filters(table, key)))
        .order_by(*keys)
        .limit(_BATCH_ROWS)
    )
    if after is not None:
        query = query.where(sa.tuple_(*keys) > after)
    rows = connection.execute(query.with_for_update()).all()
    for row in rows:
        values = {column.name: getattr(row, column.name) for column in table.encrypted_columns}
        if table.update_references is not None and is_keyed(row[0]) == (key is None):
            _move_blob(connection, table, row[0], values)
        else:
            here = (column == value for column, value in zip(keys, row, strict=False))
            connection.execute(sa.update(table.table).where(*here).values(values))
    return [tuple(row[: len(keys)]) for row in rows]


def _build_pending_filters(table: EncryptedTable, key: EncryptionKey | None) -> list[sa.ColumnElement[bool]]:
    """Return the conditions for the rows that are still to be converted."""
    if key is not None:
        others = [select_prefix(column) != get_ciphertext_prefix(column, key) for column in table.encrypted_columns]
        return [*others, *table.build_address_filters(keyed=False)]
    sealed = [
        sa.func.substr(start, 1, len(mark)) == sa.literal(mark, type_=start.type)
        for column in table.encrypted_columns
        for start, mark in [(select_prefix(column), get_ciphertext_prefix(column, None))]
    ]
    return [*sealed, *table.build_address_filters(keyed=True)]


def _move_blob(connection: Connection, table: EncryptedTable, old: str, values: Mapping[str, Any]) -> None:
    """Give a content its other address: the plain one is a digest of what it holds."""
    plain = hashlib.sha256(zlib.decompress(values["body"])).hexdigest()
    new = encryption.get_cipher(connection.dialect).derive_address(plain)
    name = table.primary_key[0]
    column = table.table.c[name]
    if connection.execute(sa.select(column).where(column == new)).first() is None:
        connection.execute(sa.insert(table.table).values({name: new, **values}))
    assert table.update_references is not None
    table.update_references(connection, old, new)
    connection.execute(sa.delete(table.table).where(column == old))


def _vacuum(database: Database) -> None:
    """Remove old contents from SQLite's file and its log. PostgreSQL has tools of its own for it."""
    if database.is_postgresql:
        return
    with database.connect() as connection:
        connection.exec_driver_sql("VACUUM")
        busy = connection.exec_driver_sql("PRAGMA wal_checkpoint(TRUNCATE)").one()[0]
    if busy:
        raise EncryptionKeyError(
            f"{database.description} is converted, but its log still holds the old contents: others read it all the time",
            hint="run `configdb-sync admin encryption convert` again",
        )
