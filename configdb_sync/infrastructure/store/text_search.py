"""Search the state database's reports, findings and caches for a secret, without knowing their structure."""

from collections.abc import Callable, Iterator
from typing import Any

import sqlalchemy as sa
from sqlalchemy import Connection, Row

from configdb_sync.basics.common.jsonvalues import decompress
from configdb_sync.infrastructure.store import schema
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.encryption import EncryptedTable

_DISPOSABLE_TABLES = (schema.RUN_REPORTS, schema.FINDING_CHANGES, schema.OVERRIDE_VERSIONS, schema.FINGERPRINTS)
_ZLIB_HEADER = b"\x78\x9c"


def list_tables_with_text(
    database: Database, environment_id: int, matches: Callable[[str], bool], *, lasting: bool = False
) -> list[str]:
    """Return the tables with a matching row of an environment. ``lasting`` omits those whose rows can be deleted."""
    # The sync records are searched by their structure, which tells the user more.
    omitted_tables = {schema.RECORDS, *(_DISPOSABLE_TABLES if lasting else ())}

    def search(connection: Connection) -> list[str]:
        tables = (table for table in schema.ENCRYPTED_TABLES if table.table not in omitted_tables)
        return [str(table.name) for table in tables if list(_iter_rows(connection, table, environment_id, matches))]

    return database.read(search)


def delete_rows_with_text(database: Database, environment_id: int, matches: Callable[[str], bool]) -> None:
    """Delete an environment's matching reports, diffs and caches."""

    def delete(connection: Connection) -> None:
        for table in _DISPOSABLE_TABLES:
            for row in list(_iter_rows(connection, EncryptedTable(table), environment_id, matches)):
                is_row = (column == getattr(row, column.name) for column in table.primary_key)
                connection.execute(sa.delete(table).where(*is_row))

    database.write(delete)


def _iter_rows(
    connection: Connection, table: EncryptedTable, environment_id: int, matches: Callable[[str], bool]
) -> Iterator[Row[*tuple[Any, ...]]]:
    query, columns = sa.select(table.table), table.table.c
    if "environment" in columns:
        query = query.where(columns.environment == environment_id)
    else:
        parent, reference = (schema.RUNS, columns.run) if "run" in columns else (schema.FINDINGS, columns.finding)
        query = query.where(reference.in_(sa.select(parent.c.id).where(parent.c.environment == environment_id)))
    for row in connection.execute(query):
        if any(matches(_decode(getattr(row, column.name) or "")) for column in table.encrypted_columns):
            yield row


def _decode(value: bytes | str) -> str:
    if isinstance(value, str):
        return value
    return (decompress(value) if value.startswith(_ZLIB_HEADER) else value).decode()
