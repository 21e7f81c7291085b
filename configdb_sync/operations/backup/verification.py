"""Read a whole database to detect corruption that normal commands have not encountered yet.

SQLite's integrity check covers pages and indexes, but not the stored values. Documents and sync records are therefore
verified against their checksums. Other values, such as names and timestamps, do not have checksums.
"""

import hashlib
import json
import sqlite3
from collections import defaultdict
from collections.abc import Callable, Mapping
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.basics.common.jsonvalues import EMPTY_DIGEST, combine_digests, decompress
from configdb_sync.configdb.server import schema as configdb_schema
from configdb_sync.configdb.server.contents import find_block_hashes, unpack_body, unpack_digests
from configdb_sync.errors import FULL_DISK_HINT, DamagedStateError, StateError
from configdb_sync.infrastructure.store import schema, tenant_schema
from configdb_sync.infrastructure.store.bootstrap import STORE_TABLES, TableSet, open_and_migrate
from configdb_sync.infrastructure.store.damage import build_damage_error, detect_damage
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.encryption import EncryptedBytes, EncryptedText, is_keyed
from configdb_sync.infrastructure.store.engine import parse_database_url
from configdb_sync.infrastructure.store.sqlite_files import has_database
from configdb_sync.operations.backup.sqlite_copy import connect_read_only

_BATCH_ROWS = 100
_MAX_KEY_LENGTH = 200

_Row = Mapping[str, Any]
_RowCheck = Callable[[sa.Table, _Row], bool]
"""A function that checks a decrypted row. For a corrupt row, it returns False or raises an exception."""


@dataclass(frozen=True)
class DatabaseKind:
    """Describes how to open and verify either the state database or the ConfigDB database."""

    tables: TableSet
    create_row_check: Callable[[], _RowCheck]

    def open(self, url: str) -> Database:
        """Open and migrate the database at ``url`` without changing its encryption. See ``open_and_migrate``."""
        return open_and_migrate(url, self.tables, is_converting=True)


def _is_state_row_intact(table: sa.Table, row: _Row) -> bool:
    if table is tenant_schema.TENANTS:
        return isinstance(json.loads(row["metadata"]), dict)
    if table is schema.ROLLOUTS or table is schema.TRACKED_NODES:
        return isinstance(json.loads(row["body"]), dict)
    return all(decompress(value) for value in row.values() if isinstance(value, bytes))


class _ConfigDBRowCheck:
    """Checks that ConfigDB's rows are consistent with each other.

    Each document version must match its digests and stored blocks, and each document must match its current versions.
    """

    def __init__(self) -> None:
        self._hashes_by_address: dict[str, str] = {}
        self._hashes_by_version: dict[int, set[str | None]] = defaultdict(set)
        self._digests_by_version: dict[int | None, str] = {None: EMPTY_DIGEST}

    def __call__(self, table: sa.Table, row: _Row) -> bool:
        if table is configdb_schema.resource_definitions:
            json.loads(row["content"])
        elif table is configdb_schema.blocks:
            text_hash = self._hashes_by_address[row["address"]] = hashlib.sha256(decompress(row["body"])).hexdigest()
            # An address that is a keyed hash is not verified, because its encryption key may have been dropped.
            return text_hash == row["address"] or is_keyed(row["address"])
        elif table is configdb_schema.version_blocks:
            self._hashes_by_version[row["version_id"]].add(self._hashes_by_address.get(row["address"]))
        elif table is configdb_schema.versions:
            self._digests_by_version[row["id"]] = row["digest"]
            has_blocks = find_block_hashes(unpack_body(row["body"])) == self._hashes_by_version.pop(row["id"], set())
            return has_blocks and combine_digests(unpack_digests(row["key_digests"]).items()) == row["digest"]
        return table is not configdb_schema.documents or all(
            self._digests_by_version.get(row[f"{kind}_version_id"]) == row[f"{kind}_digest"]
            for kind in ("values", "overrides")
        )


STATE_DATABASE = DatabaseKind(STORE_TABLES, lambda: _is_state_row_intact)
CONFIGDB_DATABASE = DatabaseKind(configdb_schema.SCHEMA, _ConfigDBRowCheck)


def verify_database(url: str, kind: DatabaseKind, *, needs_space: bool = False) -> None:
    """Check a whole database for corruption, and upgrade its schema if necessary.

    Does nothing if the database has not been created yet. A SQLite file with damaged pages is never modified. Errors
    from ``open_and_migrate`` are propagated.

    Raises:
        DamagedDatabaseError: The database is corrupt.
        EncryptionKeyError: A required encryption key is missing.
        StateError: ``needs_space`` is true, and the database's disk is full.
    """
    parsed_url = parse_database_url(url, kind.tables.description)
    if not has_database(parsed_url, kind.tables.description):
        return
    if parsed_url.get_backend_name() == "sqlite":
        _verify_pages(parsed_url, kind.tables.description)
    with closing(kind.open(url)) as database:
        if not database.is_postgresql:
            # A corrupt file header can make the database read-only, which can only be detected by trying to write.
            delete_nothing = sa.delete(sa.table(kind.tables.version_table)).where(sa.false())
            database.execute(delete_nothing)
        if reason := database.read(lambda connection: _find_damaged_row(connection, kind), snapshot=True):
            raise build_damage_error(parsed_url, kind.tables.description, reason)
        if needs_space and database.check_health() != "ok":
            raise StateError(f"the disk of {kind.tables.description} is full", hint=FULL_DISK_HINT, is_disk_full=True)


def _verify_pages(url: sa.URL, description: str) -> None:
    """Run SQLite's integrity and foreign key checks."""
    with (
        StateError.wrap(
            sqlite3.Error, f"cannot read {description} {url.database}", hint="check the file's permissions and its disk"
        ),
        detect_damage(url, description),
        connect_read_only(Path(url.database or "")) as connection,
    ):
        if connection.execute("PRAGMA integrity_check(1)").fetchall() != [("ok",)]:
            raise build_damage_error(url, description, "it fails SQLite's integrity check")
        if connection.execute("SELECT 1 FROM pragma_foreign_key_check LIMIT 1").fetchall():
            raise build_damage_error(url, description, "a foreign key refers to a missing row")


def _find_damaged_row(connection: Connection, kind: DatabaseKind) -> str | None:
    """Check all tables in definition order, and return a description of the first corrupt row, or None."""
    is_row_intact = kind.create_row_check()
    for table in kind.tables.load_metadata().tables.values():
        # Decrypt here instead of in the query, so that an error can name the row.
        encrypted_types = {
            column.key: column.type for column in table.c if isinstance(column.type, (EncryptedBytes, EncryptedText))
        }
        columns = [
            sa.type_coerce(column, encrypted_types[key].impl_instance).label(key) if key in encrypted_types else column
            for key, column in table.c.items()
        ]
        with connection.execute(sa.select(*columns).execution_options(yield_per=_BATCH_ROWS)) as stored_rows:
            for stored_row in stored_rows:
                row = dict(zip(table.c.keys(), stored_row, strict=True))
                try:
                    for key, column_type in encrypted_types.items():
                        row[key] = column_type.process_result_value(row[key], connection.dialect)
                    is_intact = is_row_intact(table, row)
                except DamagedStateError, ValueError, TypeError, AttributeError:  # SQLite does not enforce types
                    is_intact = False
                if not is_intact:
                    row_key = ", ".join(f"{column.name}={row[column.key]!r}" for column in table.primary_key)
                    return f"table {table.name} has a corrupt row ({row_key[:_MAX_KEY_LENGTH]})"
    return None
