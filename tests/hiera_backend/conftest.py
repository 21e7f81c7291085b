"""Fixtures for the Hiera backend tests: Ruby processes, a ConfigDB server and a Fuel node."""

import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.configdb.client.legacy import legacy_url
from tests.hiera_backend.backend import Driver, start_driver
from tests.hiera_backend.fuel_node import FuelNode, create_fuel_nodes
from tests.hiera_backend.node_ruby import build_node_environ
from tests.hiera_backend.servers import Server, serve_configdb

__all__ = ["legacy_url"]


@pytest.fixture(scope="module", params=["node-ruby", "system-ruby"])
def ruby(request: pytest.FixtureRequest) -> Iterator[Driver]:
    """The driver, on a Fuel node's old Ruby and on the current one that a Puppet server would have."""
    with start_driver(build_node_environ() if request.param == "node-ruby" else os.environ) as driver:
        yield driver


@pytest.fixture(scope="session")
def template_database(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The database of an embedded ConfigDB with environment 5, to be copied by each test."""
    path = tmp_path_factory.mktemp("filled") / "configdb.sqlite"
    with serve_configdb(path) as server:
        server.populate()
    return path


@pytest.fixture
def server(template_database: Path, tmp_path: Path) -> Iterator[Server]:
    """An embedded ConfigDB with environment 5 that records its requests."""
    shutil.copy(template_database, tmp_path / "configdb.sqlite")
    with serve_configdb(tmp_path / "configdb.sqlite") as configdb:
        yield configdb


@pytest.fixture
def node(needs_node_ruby: None, server: Server, tmp_path: Path) -> Iterator[FuelNode]:
    """Node 1 of environment 5, in the directory ``trees``."""
    with create_fuel_nodes(server, tmp_path / "trees/node-1") as (fuel_node,):
        yield fuel_node
