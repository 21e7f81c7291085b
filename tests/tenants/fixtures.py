"""Fixtures for an empty tenant registry on SQLite and on PostgreSQL."""

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from configdb_sync.infrastructure.store import tenant_schema
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.tenants.registry import Registry, open_registry
from tests.peers import postgresql

BACKENDS = ("sqlite", "postgresql")


@pytest.fixture(scope="session")
def postgresql_url(cluster: postgresql.Cluster) -> str:
    url = cluster.create("tenants_tests")
    open_registry(url).close()
    return url


@pytest.fixture(scope="session")
def sqlite_template(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("template") / "registry.sqlite"
    open_registry(f"sqlite:///{path}").close()
    return path


def truncate_tables(database: Database) -> None:
    """Empty all tables of the registry."""
    with database.transaction() as connection:
        if database.is_postgresql:
            names = ", ".join(tenant_schema.TENANTS.metadata.tables)
            connection.exec_driver_sql(f"TRUNCATE {names} RESTART IDENTITY CASCADE")
            return
        for table in reversed(tenant_schema.TENANTS.metadata.sorted_tables):
            connection.execute(table.delete())


@pytest.fixture(params=BACKENDS)
def backend(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture
def database_url(backend: str, request: pytest.FixtureRequest, tmp_path: Path) -> str:
    """The URL of a database with empty tables."""
    if backend == "postgresql":
        url: str = request.getfixturevalue("postgresql_url")
        database = Database(url, description="the database")
        truncate_tables(database)
        database.close()
        return url
    path = tmp_path / "registry.sqlite"
    shutil.copy(request.getfixturevalue("sqlite_template"), path)
    return f"sqlite:///{path}"


@pytest.fixture
def registry(database_url: str) -> Iterator[Registry]:
    tenant_registry = Registry(open_registry(database_url), max_listed=5)
    yield tenant_registry
    tenant_registry.close()
