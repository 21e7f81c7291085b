"""Opens a database and creates or upgrades its tables. Safe when several processes start concurrently."""

import contextlib
import fcntl
import functools
import logging
import os
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import sqlalchemy as sa
from sqlalchemy import Connection
from sqlalchemy.exc import DBAPIError
lazy from alembic import command, config, util

from configdb_sync.basics.common.formats import StoredFormat
from configdb_sync.errors import StateError
from configdb_sync.infrastructure.store import encryption, engine, schema, sqlite_files
from configdb_sync.infrastructure.store.database import COMMITS, Database, OutcomeUnknownError
from configdb_sync.infrastructure.store.encryption import EncryptedTable, EncryptionState
lazy from configdb_sync.infrastructure.store import tenant_schema

_MIGRATIONS = Path(__file__).parent / "migrations"
_SCHEMA_LOCK_KEY = 0x636F6E66  # arbitrary, but the same in all processes
_REVISION = re.compile(r"v(\d{4})")
_LOG = logging.getLogger(__name__)


@dataclass(frozen=True)
class TableSet:
    """A group of tables with its own migrations.

    Attributes:
        description: What messages call a database with these tables.
        load_metadata: Returns the definitions of all tables, from which a new database is created.
        head: The newest Alembic revision.
        version_table: The name of the table that stores the database's current revision.
        encrypted_tables: The tables with columns that can be encrypted.
    """

    description: str
    load_metadata: Callable[[], sa.MetaData]
    migrations_directory: Path
    head: str
    version_table: str
    encrypted_tables: tuple[EncryptedTable, ...]

    @property
    def stored_format(self) -> StoredFormat:
        """The storage format of the tables and their data. The format version is the revision number in ``head``."""
        return StoredFormat("the database", int(self.head.removeprefix("v")))


STORE_TABLES = TableSet(
    "the state database",
    lambda: tenant_schema.TENANTS.metadata,
    _MIGRATIONS,
    "v0009",
    "configdb_sync_schema",
    schema.ENCRYPTED_TABLES,
)
"""The tables of the state database."""


def open_store(url: str, *, connections: int = 8, error_factory: Callable[[], Exception] | None = None) -> Database:
    """Open and migrate the state database. See ``open_and_migrate``."""
    return open_and_migrate(url, STORE_TABLES, connections=connections, error_factory=error_factory)


def open_and_migrate(
    url: str,
    tables: TableSet,
    *,
    connections: int = 8,
    error_factory: Callable[[], Exception] | None = None,
    is_converting: bool = False,
) -> Database:
    """Open a database, and create or upgrade its tables.

    Args:
        is_converting: Whether the caller is about to turn encryption on or off. This suppresses the warning about
            unencrypted data.

    Raises:
        StateError: The database is unreachable, was created by a newer version, or is encrypted with a missing key.
        SettingsError: The key file is unusable.
    """
    database = Database(url, description=tables.description, connections=connections)
    try:
        _migrate(database, tables)
        database.refresh_encryption = functools.partial(_refresh_encryption, database, tables)
        if not is_converting:
            _encrypt_if_empty(database, tables)
        database.refresh_encryption()
        database.error_factory = error_factory or database.error_factory
        database.track_commits = database.is_postgresql
    except BaseException:
        database.close()
        raise
    return database


def lock_schema(connection: Connection) -> None:
    """Acquire the lock for schema changes. The lock is held until the transaction ends."""
    if connection.dialect.name == "postgresql":
        connection.execute(sa.text("SET LOCAL lock_timeout = 0"))  # another process's migration may take long
        connection.execute(sa.text("SELECT pg_advisory_xact_lock(:key)"), {"key": _SCHEMA_LOCK_KEY})


def _read_encryption_state(database: Database, tables: TableSet) -> EncryptionState | None:
    return database.read(lambda connection: encryption.read_encryption_state(connection, tables.version_table))


def _refresh_encryption(database: Database, tables: TableSet) -> None:
    """Apply the stored encryption state to the cipher. Raises ``EncryptionKeyError`` if its key is missing."""
    encryption.configure_cipher(database.cipher, _read_encryption_state(database, tables))


def _encrypt_if_empty(database: Database, tables: TableSet) -> None:
    """Turn encryption on for an empty database if a key file is set. Warn if the database has plaintext data."""
    keyring = database.cipher.keyring
    if keyring is None:
        return

    def try_enable_encryption(connection: Connection) -> bool:
        lock_schema(connection)
        if encryption.read_encryption_state(connection, tables.version_table) is not None:
            return True
        for table in tables.encrypted_tables:
            if connection.execute(sa.select(sa.literal(1)).select_from(table.table).limit(1)).first() is not None:
                return False
        encryption.write_encryption_state(
            connection,
            tables.version_table,
            EncryptionState(encrypted=True, key_id=keyring.primary.id),
            tables.encrypted_tables,
        )
        return True

    if _read_encryption_state(database, tables) is None and not database.write(
        try_enable_encryption, retry_on_conflict=True
    ):
        _LOG.warning(
            "a key file is set, but %s is not encrypted; run `configdb-sync admin encryption convert`",
            database.description,
        )


def _migrate(database: Database, tables: TableSet) -> None:
    """Upgrade the tables to the newest revision if needed, and recreate their encryption triggers.

    Raises ``StateError`` if the database cannot be used, or if its encryption key is missing.
    """

    def upgrade_if_needed() -> None:
        with database.connect() as connection:
            if read_revision(connection, tables) == tables.head:
                return
        with _lock_sqlite_and_enable_wal(database), database.transaction() as connection:
            if database.is_postgresql:
                lock_schema(connection)
                COMMITS.create(connection, checkfirst=True)
            state = encryption.read_encryption_state(connection, tables.version_table)
            encryption.configure_cipher(database.cipher, state)  # A migration may rewrite encrypted columns.
            _create_or_upgrade(connection, tables)
            if state is not None:
                for table in tables.encrypted_tables:
                    encryption.create_triggers(connection, table, encrypted=state.encrypted)

    try:
        database.retry_during_outage(upgrade_if_needed)
    except (DBAPIError, OutcomeUnknownError) as error:
        url = engine.redact_database_url(database.url)
        reason = str(getattr(error, "orig", error.__cause__)).strip().partition("\n")[0]
        raise StateError(f"cannot use {database.description} {url}: {reason}", hint="check the database URL") from error


def read_revision(connection: Connection, tables: TableSet) -> str | None:
    """Return the tables' revision, or None if they are not completely created. Raises ``NewerFormatError``."""
    inspector = sa.inspect(connection)
    if not inspector.has_table(tables.version_table):
        return None
    if connection.dialect.name == "postgresql" and not inspector.has_table(COMMITS.name):
        return None
    query = sa.select(sa.column("version_num", sa.Text)).select_from(sa.table(tables.version_table))
    revision: str | None = connection.execute(query).scalar()
    if match := _REVISION.fullmatch(revision or ""):
        tables.stored_format.check_version(int(match[1]), tables.description)
    return revision


@contextlib.contextmanager
def _lock_sqlite_and_enable_wal(database: Database) -> Iterator[None]:
    """Lock an SQLite database against other migrations, and switch it to WAL mode. Does nothing for PostgreSQL."""
    if database.is_postgresql:
        yield
        return
    # Switching to WAL requires exclusive access. The kernel releases the file lock if the process dies.
    lock_descriptor = os.open(f"{database.url.database}{sqlite_files.LOCK_SUFFIX}", os.O_CREAT | os.O_RDWR, 0o600)
    with os.fdopen(lock_descriptor, "rb") as lock_file:
        fcntl.flock(lock_file, fcntl.LOCK_EX)
        with database.connect() as connection:
            engine.enable_wal(connection.exec_driver_sql)
        yield


def _create_or_upgrade(connection: Connection, tables: TableSet) -> None:
    alembic_config = config.Config()
    alembic_config.set_main_option("path_separator", "os")
    alembic_config.set_main_option("script_location", str(_MIGRATIONS).replace("%", "%%"))
    alembic_config.set_main_option(
        "version_locations", str(tables.migrations_directory / "versions").replace("%", "%%")
    )
    alembic_config.attributes.update(connection=connection, version_table=tables.version_table)
    if not sa.inspect(connection).has_table(tables.version_table):
        # Fail if a table exists already, because it belongs to something else.
        tables.load_metadata().create_all(connection, checkfirst=sa.CheckFirst.TYPES)
        command.stamp(alembic_config, "head")
        return
    with StateError.wrap(
        util.CommandError,
        f"{tables.description} was created by another version of configdb-sync",
        hint="use that version or a newer one",
    ):
        command.upgrade(alembic_config, "head")
