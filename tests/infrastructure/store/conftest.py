"""Fixtures for the state database on SQLite and PostgreSQL."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from configdb_sync.infrastructure.store.bootstrap import open_store
from configdb_sync.infrastructure.store.database import Database
from tests.peers import postgresql
from tests.support.clocks import ManualClock


@pytest.fixture(params=["sqlite", "postgresql"])
def store_url(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    """The URL of an empty database."""
    if request.param == "sqlite":
        yield f"sqlite:///{tmp_path}/store.sqlite"
        return
    cluster: postgresql.Cluster = request.getfixturevalue("cluster")
    name = f"store_{abs(hash(request.node.nodeid)):x}"
    yield cluster.create(name)
    cluster.drop(name)


@pytest.fixture
def store_database(store_url: str) -> Iterator[Database]:
    """A migrated state database."""
    with closing(open_store(store_url)) as database:
        yield database


@pytest.fixture
def clock() -> ManualClock:
    return ManualClock()
