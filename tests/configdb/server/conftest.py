"""Fixtures for an in-process server on SQLite or PostgreSQL."""

import shutil
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.configdb.server import schema
from configdb_sync.configdb.server.app import create_app
from configdb_sync.infrastructure.store import keyring
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.engine import with_key_file
from tests.peers import postgresql
from tests.support.configdb_server import Api, TickingClock

BACKENDS = ("sqlite", "postgresql")
WITH_ENCRYPTION_TOO = pytest.mark.parametrize("backend", [*BACKENDS, "encrypted"])
"""Also runs a test on an encrypted database, which must make no difference."""
MakeServer = Callable[..., Api]


@pytest.fixture(scope="session")
def postgresql_url(cluster: postgresql.Cluster) -> str:
    """One database for all tests. Truncating it is much faster than creating a new one for each test."""
    url = cluster.create("configdb_tests")
    create_app(url).close()
    return url


def _truncate_tables(url: str) -> None:
    database = Database(url, description="the database")
    try:
        with database.transaction() as connection:
            names = ", ".join(schema.metadata.tables)
            connection.exec_driver_sql(f"TRUNCATE {names} RESTART IDENTITY CASCADE")
    finally:
        database.close()


@pytest.fixture(scope="session")
def sqlite_template(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("template") / "configdb.sqlite"
    create_app(f"sqlite:///{path}").close()
    return path


@pytest.fixture
def database_url(backend: str, request: pytest.FixtureRequest, tmp_path: Path) -> str:
    """A migrated, empty database. The ``encrypted`` backend is SQLite with encryption."""
    if backend == "encrypted":
        keyring.create_key_file(tmp_path / "keys")
        return with_key_file(f"sqlite:///{tmp_path / 'configdb.sqlite'}", tmp_path / "keys")
    if backend == "postgresql":
        url: str = request.getfixturevalue("postgresql_url")
        _truncate_tables(url)
        return url
    path = tmp_path / "configdb.sqlite"
    shutil.copy(request.getfixturevalue("sqlite_template"), path)
    return f"sqlite:///{path}"


@pytest.fixture(params=BACKENDS)
def backend(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture
def make_server(database_url: str) -> Iterator[MakeServer]:
    """A factory for servers that share the test's database. It takes the options of ``create_app``."""
    applications = []

    def create_server(**options: Any) -> Api:
        applications.append(create_app(database_url, **{"clock": TickingClock(), **options}))
        return Api(applications[-1])

    yield create_server
    for application in applications:
        application.close()


@pytest.fixture
def api(make_server: MakeServer) -> Api:
    """A server with an empty database."""
    return make_server()


@pytest.fixture
def server(api: Api) -> Api:
    """A server with the sample environment."""
    api.create_sample_environment()
    return api
