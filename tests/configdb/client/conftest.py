"""The servers that the client's tests run against."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from configdb_sync.api.wiring.embedded import connect_embedded
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.connect import connect
from configdb_sync.configdb.client.model import ChangeAuthor
from tests.configdb.client.legacy import legacy_url
from tests.peers import tuning_box

__all__ = ["legacy_url"]

AUTHOR = ChangeAuthor("req-00000000-0000-4000-8000-000000000001", "Zoë", "why: ∑ %41")


@pytest.fixture
def embedded(tmp_path: Path) -> Iterator[ConfigDBClient]:
    """A client for an embedded ConfigDB in this process, on SQLite."""
    with connect_embedded(f"sqlite:///{tmp_path}/configdb.sqlite", author=AUTHOR) as client:
        yield client


SERVERS = [
    "embedded-sqlite",
    pytest.param("embedded-postgresql", marks=pytest.mark.needs("postgresql")),
    pytest.param("legacy-sqlite", marks=pytest.mark.needs("tuning-box")),
    pytest.param("legacy-postgresql", marks=pytest.mark.needs("tuning-box", "postgresql")),
]
EXTERNAL_URL = os.environ.get("CONFIGDB_SYNC_CONTRACT_URL")
"""The URL of another server to test, such as tuning-box master. The tests leave environments behind on it."""


@pytest.fixture(scope="session", params=[*SERVERS, *(["external"] if EXTERNAL_URL else [])])
def client(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ConfigDBClient]:
    """A client for each server. All tests share its database, so each creates its own environment."""
    if request.param == "external" and EXTERNAL_URL:
        with connect(EXTERNAL_URL, author=AUTHOR) as server_client:
            yield server_client
        return
    if request.param == "legacy-sqlite":
        with connect(request.getfixturevalue("legacy_url"), author=AUTHOR) as server_client:
            yield server_client
        return
    if request.param == "legacy-postgresql":
        database_url = request.getfixturevalue("cluster").create("legacy")
        with tuning_box.run_server(database_url) as url, connect(url, author=AUTHOR) as server_client:
            yield server_client
        return
    if request.param == "embedded-sqlite":
        database_url = f"sqlite:///{tmp_path_factory.mktemp('embedded')}/configdb.sqlite"
    else:
        database_url = request.getfixturevalue("cluster").create("client")
    with connect_embedded(database_url, author=AUTHOR) as server_client:
        yield server_client
