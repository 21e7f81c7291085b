"""The migrations of both databases turn the first format's tables into those of a new database.

Alembic's own comparison overlooks defaults, checks and the conditions of indexes. So the database describes
both results.
"""

from collections.abc import Callable
from contextlib import closing
from typing import Any

import pytest
import sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.operations import Operations

from configdb_sync.configdb.server import schema as configdb_schema
from configdb_sync.infrastructure.store.bootstrap import STORE_TABLES, TableSet, open_and_migrate
from configdb_sync.infrastructure.store.database import COMMITS
from configdb_sync.infrastructure.store.schema import NAMING_CONVENTION
from tests.infrastructure.store import first_configdb_tables, first_state_tables


def describe_storage(connection: sa.Connection, table: str) -> dict[str, str]:
    query = sa.text("SELECT attname, attstorage FROM pg_attribute WHERE attrelid = CAST(:table AS regclass)")
    return dict(connection.execute(query, {"table": table}).all()) if connection.dialect.name == "postgresql" else {}


def describe_tables(connection: sa.Connection) -> dict[str, dict[str, Any]]:
    inspector = sa.inspect(connection)
    autoincrementing_tables = []
    if connection.dialect.name == "sqlite":
        query = sa.text("SELECT name FROM sqlite_master WHERE sql LIKE '%AUTOINCREMENT%'")
        autoincrementing_tables = list(connection.scalars(query))
    return {
        table: {
            "columns": {
                column["name"]: column | {"type": repr(column["type"])} for column in inspector.get_columns(table)
            },
            "storage": describe_storage(connection, table),
            "never reuses an ID": table in autoincrementing_tables,
            "primary key": inspector.get_pk_constraint(table),
            "foreign keys": {key["name"]: key for key in inspector.get_foreign_keys(table)},
            "unique": {unique["name"]: unique for unique in inspector.get_unique_constraints(table)},
            "checks": {check["name"]: check for check in inspector.get_check_constraints(table)},
            "indexes": {
                index["name"]: (
                    index["column_names"],
                    index["unique"],
                    str(index.get("dialect_options", {}).get(f"{connection.dialect.name}_where", "")),
                )
                for index in inspector.get_indexes(table)
            },
        }
        for table in inspector.get_table_names()
    }


@pytest.mark.parametrize(
    ("tables", "create_first_tables"),
    [(STORE_TABLES, first_state_tables.create_tables), (configdb_schema.SCHEMA, first_configdb_tables.create_tables)],
    ids=["state", "configdb"],
)
def test_migrated_tables_equal_new_ones(
    store_url: str, tables: TableSet, create_first_tables: Callable[[], None]
) -> None:
    with closing(open_and_migrate(store_url, tables)) as database, database.transaction() as connection:
        created = describe_tables(connection)
        tables.load_metadata().drop_all(connection)
        assert describe_tables(connection).keys() <= {tables.version_table, COMMITS.name}
        options = {"target_metadata": sa.MetaData(naming_convention=NAMING_CONVENTION)}
        with Operations.context(MigrationContext.configure(connection, opts=options)):
            create_first_tables()
        connection.exec_driver_sql(f"UPDATE {tables.version_table} SET version_num = 'v0001'")
    with closing(open_and_migrate(store_url, tables)) as database, database.connect() as connection:
        assert describe_tables(connection) == created
