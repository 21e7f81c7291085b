"""Encrypts, re-encrypts or decrypts a database while it is in use.

The encryption state is changed first, so that new writes use the new format. Existing rows are then converted in
batches. Each stored value identifies its own format, so an interrupted conversion can simply be run again.
"""

import hashlib
from collections import Counter
from collections.abc import Mapping
from typing import Any, NamedTuple

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.basics.common import failpoints
from configdb_sync.basics.common.clock import Clock, SystemClock
from configdb_sync.basics.common.jsonvalues import decompress
from configdb_sync.infrastructure.store import encryption
from configdb_sync.infrastructure.store.bootstrap import TableSet, lock_schema, read_revision
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.encryption import (
    EncryptedTable,
    EncryptionState,
    get_ciphertext_prefix,
    is_keyed,
    parse_key_id,
    select_prefix,
)
from configdb_sync.infrastructure.store.erasure import erase_old_contents
from configdb_sync.infrastructure.store.keyring import EncryptionKey, EncryptionKeyError

_BATCH_ROWS = 100


class Conversion(NamedTuple):
    """The result of encrypting or decrypting a database.

    Attributes:
        row_count: The number of converted rows.
        remnants: Descriptions of the locations on the database server that may still contain the old data.
    """

    row_count: int
    remnants: tuple[str, ...]


def convert_database(
    database: Database, tables: TableSet, *, decrypt: bool = False, clock: Clock | None = None
) -> Conversion:
    """Encrypt all rows with the keyring's primary key, and erase their old contents.

    If ``decrypt`` is true, decrypt the rows instead.

    Raises:
        EncryptionKeyError: No key file is set, a required key is missing from the key file, or the old contents cannot
            be erased.
    """
    keyring = database.cipher.keyring
    if keyring is None:
        raise EncryptionKeyError(
            "no key file is set",
            hint="run `configdb-sync admin encryption create-key FILE`, then set 'key_file' to FILE",
        )
    key = keyring.primary
    state = EncryptionState(encrypted=not decrypt, key_id=key.id)

    def save_state(connection: Connection) -> None:
        lock_schema(connection)
        if encryption.read_encryption_state(connection, tables.version_table) != state:
            encryption.write_encryption_state(connection, tables.version_table, state, tables.encrypted_tables)

    database.write(save_state)
    assert database.refresh_encryption is not None
    database.refresh_encryption()
    failpoints.hit("database-marked")
    total_rows = 0
    # Repeat until nothing changes: a transaction that started earlier may still have written the old format.
    while row_count := sum(
        _convert_table(database, table, None if decrypt else key) for table in tables.encrypted_tables
    ):
        total_rows += row_count
    remnants = () if decrypt else erase_old_contents(database, tables, clock or SystemClock())
    failpoints.hit("database-converted")
    return Conversion(total_rows, remnants)


def count_values_by_key(database: Database, tables: TableSet) -> Mapping[str | None, int]:
    """Return the number of stored values for each key ID. Plaintext values are counted under None.

    The database need not be migrated. Raises ``NewerFormatError``.
    """
    return database.read(lambda connection: _count_values(connection, tables), snapshot=True)


def _count_values(connection: Connection, tables: TableSet) -> Counter[str | None]:
    counts: Counter[str | None] = Counter()
    # Only the migrations may still have to create a table. After them, a missing table is damage.
    is_migrated = read_revision(connection, tables) == tables.head
    for table in tables.encrypted_tables:
        exists = is_migrated or sa.inspect(connection).has_table(table.name)
        for column in table.encrypted_columns if exists else ():
            prefix_expression = select_prefix(column)
            query = (
                sa.select(prefix_expression.label("prefix"), sa.func.count())
                .where(column.is_not(None))
                .group_by("prefix")
            )
            for prefix, count in connection.execute(query):
                counts[parse_key_id(prefix)] += count
    state = encryption.read_encryption_state(connection, tables.version_table)
    if state is not None and state.encrypted:
        counts[state.key_id] += 0  # list the active key even if it has encrypted nothing yet
    return counts


def is_key_unused(connection: Connection, tables: TableSet, key: EncryptionKey) -> bool:
    """Return whether an encryption key is no longer in use. Writers are blocked until the transaction ends."""
    if connection.dialect.name == "postgresql":
        table_names = ", ".join(table.name for table in tables.encrypted_tables)
        connection.exec_driver_sql(f"LOCK TABLE {table_names} IN SHARE ROW EXCLUSIVE MODE")
    return key.id not in _count_values(connection, tables)


def _convert_table(database: Database, table: EncryptedTable, key: EncryptionKey | None) -> int:
    """Encrypt a table's rows with ``key``, or decrypt them if it is None. Return the number of changed rows."""
    last_row_key: tuple[Any, ...] | None = None
    row_count = 0
    while True:
        row_keys = database.write(lambda connection: _convert_batch(connection, table, key, last_row_key))  # noqa: B023  # called immediately
        if not row_keys:
            return row_count
        row_count += len(row_keys)
        last_row_key = row_keys[-1]
        failpoints.hit("rows-converted")


def _convert_batch(
    connection: Connection, table: EncryptedTable, key: EncryptionKey | None, last_row_key: tuple[Any, ...] | None
) -> list[tuple[Any, ...]]:
    """Convert the next batch of rows in primary key order, and return their primary keys."""
    key_columns = [table.table.c[name] for name in table.primary_key]
    query = (
        sa.select(*key_columns, *table.encrypted_columns)
        .where(sa.or_(*_build_unconverted_row_filters(table, key)))
        .order_by(*key_columns)
        .limit(_BATCH_ROWS)
    )
    if last_row_key is not None:
        query = query.where(sa.tuple_(*key_columns) > last_row_key)
    rows = connection.execute(query.with_for_update()).all()
    for row in rows:
        values = {column.name: getattr(row, column.name) for column in table.encrypted_columns}
        address = row[0]  # only meaningful if the table is addressed by content
        should_be_keyed = key is not None
        if table.update_references is not None and is_keyed(address) != should_be_keyed:
            _move_blob_to_new_address(connection, table, address, values)
        else:
            conditions = (column == value for column, value in zip(key_columns, row, strict=False))
            connection.execute(sa.update(table.table).where(*conditions).values(values))
    return [tuple(row[: len(key_columns)]) for row in rows]


def _build_unconverted_row_filters(table: EncryptedTable, key: EncryptionKey | None) -> list[sa.ColumnElement[bool]]:
    """Return the conditions that select unconverted rows. The caller combines them with OR."""
    filters = [*table.build_address_filters(keyed=key is None)]
    for column in table.encrypted_columns:
        stored_prefix, prefix = select_prefix(column), get_ciphertext_prefix(column, key)
        if key is None:
            filters.append(
                sa.func.substr(stored_prefix, 1, len(prefix)) == sa.literal(prefix, type_=stored_prefix.type)
            )
        else:
            filters.append(stored_prefix != prefix)
    return filters


def _move_blob_to_new_address(
    connection: Connection, table: EncryptedTable, old_address: str, values: Mapping[str, Any]
) -> None:
    """Move a blob to the address that matches the new encryption state, and update the references to the blob.

    The address is the content digest in an unencrypted database, and a keyed hash in an encrypted database.
    """
    digest = hashlib.sha256(decompress(values["body"])).hexdigest()
    new_address = encryption.get_cipher(connection.dialect).derive_address(digest)
    column_name = table.primary_key[0]
    column = table.table.c[column_name]
    if connection.execute(sa.select(column).where(column == new_address)).first() is None:
        connection.execute(sa.insert(table.table).values({column_name: new_address, **values}))
    assert table.update_references is not None
    table.update_references(connection, old_address, new_address)
    connection.execute(sa.delete(table.table).where(column == old_address))
