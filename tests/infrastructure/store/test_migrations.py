"""The migrations of both databases create the declared tables.

Alembic's own comparison overlooks defaults, checks and the conditions of indexes. So the declared tables are created
directly, and the database describes both results.
"""

from contextlib import closing
from typing import Any

import pytest
import sqlalchemy as sa

from configdb_sync.configdb.server import schema as configdb_schema
from configdb_sync.infrastructure.store import tenant_schema
from configdb_sync.infrastructure.store.bootstrap import STORE_TABLES, TableSet, open_and_migrate
from configdb_sync.infrastructure.store.database import COMMITS

INDEX_CONDITIONS = {"uq_tenant_holdings_home": "home"}
"""The conditions of partial indexes. ``tenant_schema`` explains why it does not declare them."""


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
    ("tables", "metadata"),
    [(STORE_TABLES, tenant_schema.TENANTS.metadata), (configdb_schema.SCHEMA, configdb_schema.metadata)],
    ids=["state", "configdb"],
)
def test_migrations_create_the_declared_tables(store_url: str, tables: TableSet, metadata: sa.MetaData) -> None:
    with (
        closing(open_and_migrate(store_url, tables)) as database,
        database.transaction() as connection,
    ):
        migrated = describe_tables(connection)
        metadata.drop_all(connection)
        assert describe_tables(connection).keys() <= {tables.version_table, COMMITS.name}
        metadata.create_all(connection)
        declared = describe_tables(connection)
    for table in declared.values():
        for name in table["indexes"].keys() & INDEX_CONDITIONS:
            table["indexes"][name] = (*table["indexes"][name][:-1], INDEX_CONDITIONS[name])
    assert migrated == declared
