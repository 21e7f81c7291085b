"""A small cloud on each kind of ConfigDB.

To run a test on one server only, mark it with ``@pytest.mark.parametrize("server", ["sqlite"])``.
"""

import sqlite3
import uuid
from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from configdb_sync.api.wiring.server_hooks import SessionHooks
from configdb_sync.configdb.server.app import create_app
from tests.core.overrides.front_ends import FrontEnds
from tests.peers import tuning_box
from tests.support.admin_endpoint import open_admin_endpoint
from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import CommandLine
from tests.support.configdb_server import Api


@pytest.fixture(params=["sqlite", "postgresql", "tuning-box"])
def server(request: pytest.FixtureRequest) -> str:
    """The kind of ConfigDB."""
    return str(request.param)


@pytest.fixture(scope="session")
def tuning_box_server(needs_tuning_box: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[str, Path]]:
    """The URL and database of a tuning-box that tests may empty."""
    database = tmp_path_factory.mktemp("tuning-box") / "configdb.sqlite"
    with tuning_box.run_server(f"sqlite:///{database}", "/api/v1/config") as url:
        yield url, database


@pytest.fixture
def server_settings(server: str, request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[dict[str, str]]:
    """The settings that select an empty ConfigDB outside the state directory."""
    if server == "sqlite":
        yield {"configdb_database": f"sqlite:///{tmp_path}/configdb.sqlite"}
    elif server == "postgresql":
        cluster, name = request.getfixturevalue("cluster"), f"cloud_{uuid.uuid4().hex}"
        yield {"configdb_database": cluster.create(name)}
        cluster.drop(name)
    else:
        url, database = request.getfixturevalue("tuning_box_server")
        with closing(sqlite3.connect(database)) as connection, connection:
            for (table,) in connection.execute("SELECT name FROM sqlite_master WHERE type = 'table'").fetchall():
                connection.execute(f"DELETE FROM {table}")
        yield {"configdb": url}


@pytest.fixture
def empty_cloud(server_settings: dict[str, str], cli: CommandLine, tmp_path: Path) -> Iterator[Cloud]:
    """A cloud that has no nodes and was never synced."""
    with closing(Cloud(tmp_path / "nodes", cli, {**DEFAULT_SETTINGS, **server_settings})) as cloud:
        yield cloud


@pytest.fixture
def cloud(empty_cloud: Cloud) -> Cloud:
    """Environment 5 after its first sync. Node 1 is the primary controller, and node 2 is a compute."""
    empty_cloud.add_node(1, "primary-controller")
    empty_cloud.add_node(2, "compute")
    empty_cloud.sync()
    return empty_cloud


@pytest.fixture
def served_api(empty_cloud: Cloud) -> Iterator[Api]:
    """The cloud's ConfigDB server as other tools see it. It does not wait for locks."""
    session = empty_cloud.env.session
    session = replace(session, settings=replace(session.settings, wait=0))
    with closing(create_app(session.configdb_database_url)) as application:
        yield Api(application.with_hooks(partial(SessionHooks, session)))


@pytest.fixture
def front_ends(cloud: Cloud, served_api: Api) -> Iterator[FrontEnds]:
    with open_admin_endpoint(cloud.env.session) as admin:
        yield FrontEnds(cloud, admin, served_api)
