"""What the tests of the Hiera backend share: Ruby processes, and a ConfigDB that is served."""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.configdb.legacy import legacy_url
from tests.hiera_backend.backend import Driver, driving
from tests.hiera_backend.fuel_node import FuelNode, made
from tests.hiera_backend.node_ruby import build_node_environ
from tests.hiera_backend.servers import Server, serving_threads
from tests.peers.fixtures import keystone as real_keystone

__all__ = ["legacy_url", "real_keystone"]


@pytest.fixture(scope="module", params=["node-ruby", "system-ruby"])
def ruby(request: pytest.FixtureRequest) -> Iterator[Driver]:
    """The backend on a Fuel node's old Ruby, and on a current one as on a Puppet server."""
    with driving(build_node_environ() if request.param == "node-ruby" else os.environ) as driver:
        yield driver


@pytest.fixture(scope="session")
def filled(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The database of an embedded ConfigDB with environment 5."""
    path = tmp_path_factory.mktemp("filled") / "configdb.sqlite"
    with serving_threads(path) as found:
        found.fill()
    return path


@pytest.fixture
def server(filled: Path, tmp_path: Path) -> Iterator[Server]:
    """The embedded ConfigDB on loopback with environment 5, in this process; its requests are listed."""
    shutil.copy(filled, tmp_path / "configdb.sqlite")
    with serving_threads(tmp_path / "configdb.sqlite") as found:
        yield found


@pytest.fixture
def node(needs_node_ruby: None, server: Server, tmp_path: Path) -> Iterator[FuelNode]:
    """Node 1 of environment 5, a tree of the directory ``trees``."""
    with made(server, tmp_path / "trees/node-1") as (found,):
        yield found
