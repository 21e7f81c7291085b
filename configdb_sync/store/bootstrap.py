"""Opens a database and creates or upgrades its tables, once, however many processes start."""

from __future__ import annotations

import contextlib
import fcntl
import functools
import logging
import os
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import sqlalchemy as sa
from sqlalchemy import Connection
from sqlalchemy.exc import DBAPIError

from configdb_sync.errors import StateError
from configdb_sync.store import encryption, engine, schema
from configdb_sync.store.database import COMMITS, Database, OutcomeUnknownError
from configdb_sync.store.encryption import EncryptedTable, EncryptionState

_MIGRATIONS = Path(__file__).parent / "migrations"
_SCHEMA_LOCK_KEY = 0x636F6E66  # any number, the same in all processes
_LOG = logging.getLogger(__name__)


@dataclass(frozen=True)
class TableSet:
    """The tables of one database: the directory with the ``versions`` of their migrations, the newest of them, the table
    that holds the current one's name, and those of the tables whose contents can be encrypted (U30)."""

    migrations_directory: Path
    head: str
    version_table: str
    encrypted_tables: tuple[EncryptedTable, ...] = ()


STORE_TABLES = TableSet(_MIGRATIONS, "v0004", "configdb_sync_schema", schema.ENCRYPTED_TABLES)
"""The product's own database."""


def open_store(url: str, *, connections: int = 8, error_factory: Callable[[], Exception] | None = None) -> Database:
    """Return the product's own database, its tables up to date; raises as ``opened``."""
    return open_and_migrate(
        url,
        STORE_TABLES,
        description="the product's own database",
        connections=connections,
        error_factory=error_factory,
    )


def open_and_migrate(
    url: str,
    tables: TableSet,
    *,
    description: str,
    connections: int = 8,
    error_factory: Callable[[], Exception] | None = None,
) -> Database:
    """Return the database at a URL, its tables made or brought up to date.

    Raises ``StateError`` if it can't be reached, was made by a newer version, or is encrypted and the key isn't there;
    ``SettingsError`` for a key file that can't be used.
    """
    database = Database(url, description=description, connections=connections)
    try:
        _migrate(database, tables)
        if tables.encrypted_tables:
            database.refresh_encryption = functools.partial(_refresh_encryption, database, tables)
            _encrypt_if_empty(database, tables)
            database.refresh_encryption()
        database.error_factory = error_factory or database.error_factory
        database.track_commits = database.is_postgresql
    except BaseException:
        database.close()
        raise
    return database


def is_schema_current(url: str, tables: TableSet, *, description: str) -> bool:
    """Return whether the database at a URL has the newest tables; it stays as it is. Raises ``StateError``."""
    with contextlib.closing(Database(url, description=description, outage_timeout=0)) as database:
        return _read_schema_version(database, tables) == tables.head


def lock_schema(connection: Connection) -> None:
    """Wait until no other process changes tables; none begins to until the transaction ends."""
    if connection.dialect.name == "postgresql":
        connection.execute(sa.text("SET LOCAL lock_timeout = 0"))  # others may have much to bring up to date
        connection.execute(sa.text("SELECT pg_advisory_xact_lock(:key)"), {"key": _SCHEMA_LOCK_KEY})


def _read_encryption_state(database: Database, tables: TableSet) -> EncryptionState | None:
    return database.read(lambda connection: encryption.read_encryption_state(connection, tables.version_table))


def _refresh_encryption(database: Database, tables: TableSet) -> None:
    """Have a database write as its marker says. Raises ``EncryptionKeyError`` if the key for it isn't there."""
    encryption.configure_cipher(database.cipher, _read_encryption_state(database, tables))


def _encrypt_if_empty(database: Database, tables: TableSet) -> None:
    """Have a database that holds nothing yet encrypt its contents, if there are keys."""
    keyring = database.cipher.keyring
    if keyring is None:
        return

    def work(connection: Connection) -> bool:
        lock_schema(connection)
        if encryption.read_encryption_state(connection, tables.version_table) is not None:
            return True
        for one in tables.encrypted_tables:
            if connection.execute(sa.select(sa.literal(1)).select_from(one.table).limit(1)).first() is not None:
                return False
        encryption.write_encryption_state(
            connection,
            tables.version_table,
            EncryptionState(encrypted=True, key_id=keyring.primary.id),
            tables.encrypted_tables,
        )
        return True

    if _read_encryption_state(database, tables) is None and not database.write(work, retry_on_conflict=True):
        _LOG.warning(
            "%s isn't encrypted, though key_file is set: `configdb-sync admin encryption convert` does it",
            database.description,
        )


def _migrate(database: Database, tables: TableSet) -> None:
    def once() -> None:
        if _read_schema_version(database, tables) == tables.head:
            return
        with _lock_sqlite_file(database), database.transaction() as connection:
            if database.is_postgresql:
                lock_schema(connection)
                COMMITS.create(connection, checkfirst=True)
            _upgrade(connection, tables, database.description)
            if (marker := encryption.read_encryption_state(connection, tables.version_table)) is not None:
                for one in tables.encrypted_tables:
                    encryption.create_triggers(connection, one, encrypted=marker.encrypted)

    try:
        database.retry_during_outage(once)
    except (DBAPIError, OutcomeUnknownError) as error:
        where = database.url.render_as_string(hide_password=True)
        reason = str(getattr(error, "orig", error.__cause__)).strip().partition("\n")[0]
        raise StateError(f"{database.description} {where} can't be used: {reason}", hint="is its URL right?") from error


def _read_schema_version(database: Database, tables: TableSet) -> str | None:
    with database.connect() as connection:
        inspector = sa.inspect(connection)
        if not inspector.has_table(tables.version_table):
            return None
        if database.is_postgresql and not inspector.has_table(COMMITS.name):
            return None
        found: str | None = connection.execute(sa.text(f"SELECT version_num FROM {tables.version_table}")).scalar()  # noqa: S608
        return found


@contextlib.contextmanager
def _lock_sqlite_file(database: Database) -> Iterator[None]:
    if database.is_postgresql:
        yield
        return
    # Switching to WAL needs the file for one process alone: the first ones start one by one. The kernel frees the lock.
    lock = os.open(f"{database.url.database}.lock", os.O_CREAT | os.O_RDWR, 0o600)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX)
        with database.connect() as connection:
            engine.enable_wal(connection.exec_driver_sql)
        yield
    finally:
        os.close(lock)


def _upgrade(connection: Connection, tables: TableSet, description: str) -> None:
    # Alembic takes long to import, and most starts find the database up to date.
    from alembic import command
    from alembic.config import Config
    from alembic.util import CommandError

    config = Config()
    config.set_main_option("path_separator", "os")
    config.set_main_option("script_location", str(_MIGRATIONS).replace("%", "%%"))
    config.set_main_option("version_locations", str(tables.migrations_directory / "versions").replace("%", "%%"))
    config.attributes.update(connection=connection, version_table=tables.version_table)
    try:
        command.upgrade(config, "head")
    except CommandError as error:
        raise StateError(
            f"the tables of {description} are of another version: {error}",
            hint="use the version of configdb-sync that made them, or a newer one; tables from before 0.1.0 can't be"
            " brought up to date: `configdb-sync admin dump` with the version that made them, and `load` with this one into a"
            " new database",
        ) from error
