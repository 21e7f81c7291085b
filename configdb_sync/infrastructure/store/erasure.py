"""Erase leftover copies of replaced and deleted rows from the database files.

Such copies remain after a database is encrypted or a tenant is purged. These functions do not require a
database superuser. See ``docs/design/storage.md``.
"""

from collections.abc import Collection, Iterator
from contextlib import suppress
from functools import partial

import sqlalchemy as sa
from sqlalchemy import Connection
from sqlalchemy.exc import DBAPIError

from configdb_sync.basics.common.clock import Clock
from configdb_sync.errors import StateError
from configdb_sync.infrastructure.store import encryption
from configdb_sync.infrastructure.store.bootstrap import TableSet, lock_schema
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.encryption import EncryptedTable
from configdb_sync.infrastructure.store.keyring import EncryptionKeyError
from configdb_sync.infrastructure.store.schema import FINDING_CHANGES, FINDINGS, OVERRIDE_VERSIONS, RUN_REPORTS, RUNS

_READER_TIMEOUT_SECONDS = 30.0
_POLL_SECONDS = 0.2
_RETRY_HINT = "run `configdb-sync admin encryption convert` again"
_STATISTICS_CATALOGS = ("pg_catalog.pg_statistic", "pg_catalog.pg_statistic_ext_data")
_POSTGRESQL_REMNANTS = "PostgreSQL's write-ahead log, its archives and base backups, including those of replicas"

_SELECT_HAS_OLDER_READERS = sa.text(
    """
    SELECT EXISTS (
        SELECT FROM (
            SELECT backend_xid FROM pg_stat_activity
            UNION ALL SELECT backend_xmin FROM pg_stat_activity
                WHERE datname IS NULL OR datname = current_database()
            UNION ALL SELECT xmin FROM pg_replication_slots
            UNION ALL SELECT catalog_xmin FROM pg_replication_slots
            UNION ALL SELECT transaction FROM pg_prepared_xacts
        ) AS horizons (id)
        WHERE age(id) >= age(CAST(:transaction_id AS xid))
    ) OR age(CAST(:transaction_id AS xid)) <= coalesce(current_setting('vacuum_defer_cleanup_age', true), '0')::int
    """
)
"""A query that checks whether PostgreSQL must still keep the rows that were deleted up to ``transaction_id``.

The query includes backends without a database name, because they represent hot standby feedback.
"""


def erase_old_contents(database: Database, tables: TableSet, clock: Clock) -> tuple[str, ...]:
    """Erase replaced and deleted rows, including their samples in the query planner's statistics.

    Returns:
        Descriptions of the locations on the database server that may still contain the old data.

    Raises:
        EncryptionKeyError: Another client prevents the erasure. Call this function again to complete it.
    """
    try:
        if database.is_postgresql:
            return tuple(_erase_in_postgresql(database, tables, clock))
        if not _try_erase_in_sqlite(database):
            raise _build_error(
                database, "the write-ahead log cannot be cleared while other clients are reading the database"
            )
    except DBAPIError as error:
        raise _build_error(database, "the database is locked, full or unavailable") from error
    return ()


def delete_stored_diffs(database: Database, environment_id: int, data_sources: Collection[str]) -> None:
    """Delete an environment's stored sync reports and diffs.

    A purge must delete reports and diffs, because they may show values that were not yet known to be secret when they
    were written. This function deletes:

    - The reports of all syncs in the environment.
    - The diffs of the findings about ``data_sources``.
    - The environment's stored override versions. A hold then copies the values in the nodes' files instead.

    The sync runs and the findings themselves are kept.
    """
    run_ids = sa.select(RUNS.c.id).where(RUNS.c.environment == environment_id)
    finding_ids = sa.select(FINDINGS.c.id).where(
        FINDINGS.c.environment == environment_id, FINDINGS.c.data_source.in_(list(data_sources))
    )

    def delete_rows(connection: Connection) -> None:
        connection.execute(sa.delete(RUN_REPORTS).where(RUN_REPORTS.c.run.in_(run_ids)))
        connection.execute(sa.delete(FINDING_CHANGES).where(FINDING_CHANGES.c.finding.in_(finding_ids)))
        connection.execute(sa.delete(OVERRIDE_VERSIONS).where(OVERRIDE_VERSIONS.c.environment == environment_id))

    database.write(delete_rows)


def erase_deleted_rows(database: Database, retry_hint: str) -> None:
    """Erase deleted rows from an SQLite database's free space and write-ahead log.

    This function does nothing for PostgreSQL, where rewriting the tables would block all masters. The database
    administrator must erase the rows there.

    Raises ``StateError`` if the erasure fails. The call can safely be repeated.
    """
    with suppress(DBAPIError):
        if database.is_postgresql or _try_erase_in_sqlite(database):
            return
    raise StateError(
        f"data was deleted from {database.description} but not erased from the disk, because the database is in use"
        " or the disk is full",
        hint=retry_hint,
    )


def _try_erase_in_sqlite(database: Database) -> bool:
    """Rewrite the database file and empty its write-ahead log. Return False if a connection still needs the log."""
    with database.connect() as connection:
        # ANALYZE creates this table, which contains samples of the indexed content addresses.
        connection.exec_driver_sql("DROP TABLE IF EXISTS sqlite_stat4")
        connection.exec_driver_sql("VACUUM")
        is_busy, *_ = connection.exec_driver_sql("PRAGMA wal_checkpoint(TRUNCATE)").one()
    return not is_busy


def _erase_in_postgresql(database: Database, tables: TableSet, clock: Clock) -> Iterator[str]:
    for table in tables.encrypted_tables:
        database.write(partial(_drop_statistics, table=table, version_table=tables.version_table))
    _wait_for_older_readers(database, clock)
    table_names = sorted({column.table.name for table in tables.encrypted_tables for column in table.secret_columns})
    with database.connect() as connection:
        skipped_names = [name for name in (*table_names, *_STATISTICS_CATALOGS) if not _try_rewrite(connection, name)]
        connection.exec_driver_sql(f"ANALYZE {', '.join(table_names)}")
    if skipped_names:
        names = ", ".join(skipped_names)
        yield f"deleted rows, until the database's owner erases them with VACUUM FULL {names}"
    yield _POSTGRESQL_REMNANTS


def _drop_statistics(connection: Connection, table: EncryptedTable, version_table: str) -> None:
    """Delete the query planner's samples of a table's secret columns, and stop sampling the encrypted columns.

    Only a superuser may delete from ``pg_statistic``, and ANALYZE keeps the samples of a table that has become empty.
    This function therefore sets each column to its existing type, which makes PostgreSQL drop the samples and any
    extended statistics.
    """
    lock_schema(connection)
    connection.exec_driver_sql("SET LOCAL lock_timeout = '30s'")  # Every client queues behind a waiting ALTER TABLE.
    encryption.drop_triggers(connection, table)  # The triggers would prevent setting the column type.
    for column in table.secret_columns:
        column_type = column.type.compile(connection.dialect)
        connection.exec_driver_sql(f"ALTER TABLE {column.table.name} ALTER {column.name} TYPE {column_type}")
    for column in table.encrypted_columns:
        connection.exec_driver_sql(f"ALTER TABLE {table.name} ALTER {column.name} SET STATISTICS 0")
    state = encryption.read_encryption_state(connection, version_table)  # Another conversion may have changed it.
    assert state is not None
    encryption.create_triggers(connection, table, encrypted=state.encrypted)


def _wait_for_older_readers(database: Database, clock: Clock) -> None:
    """Wait until no transaction can see the replaced rows, so that VACUUM FULL does not copy them to new files."""
    current_id = sa.text("SELECT (txid_current() % 4294967296)::text")
    parameters = {"transaction_id": database.write(lambda connection: connection.scalar(current_id))}
    deadline = clock.monotonic() + _READER_TIMEOUT_SECONDS
    while database.read(lambda connection: connection.scalar(_SELECT_HAS_OLDER_READERS, parameters)):
        if clock.monotonic() >= deadline:
            raise _build_error(
                database, "an older transaction, a standby or a replication slot still needs the old rows"
            )
        clock.sleep(_POLL_SECONDS)


def _try_rewrite(connection: Connection, table_name: str) -> bool:
    """Copy a table's live rows, TOAST data and indexes to new files. Return False if permission is denied."""
    select_file = sa.text("SELECT pg_relation_filenode(CAST(:name AS regclass))").bindparams(name=table_name)
    old_file = connection.scalar(select_file)
    connection.exec_driver_sql(f"VACUUM FULL {table_name}")  # Without the privilege, this only warns.
    return bool(connection.scalar(select_file) != old_file)


def _build_error(database: Database, reason: str) -> EncryptionKeyError:
    return EncryptionKeyError(
        f"{database.description} was converted, but the old copy of its data was not erased from the disk: {reason}",
        hint=_RETRY_HINT,
    )
