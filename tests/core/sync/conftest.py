"""Fixtures shared by the sync tests."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from configdb_sync.api.wiring.embedded import connect_embedded
from configdb_sync.infrastructure.http.session import RetryPolicy
from configdb_sync.infrastructure.store.bootstrap import open_store
from tests.configdb.client.legacy import legacy_url
from tests.core.sync.master import Master
from tests.fuel.nailgun.conftest import create_small_nailgun
from tests.infrastructure.store.conftest import clock, store_url
from tests.support.clocks import ManualClock
from tests.support.command_line import CommandLine
from tests.support.nailgun import Nailgun, serve_with_login
from tests.support.trees import create_node_trees

__all__ = ["clock", "legacy_url", "store_url"]


@pytest.fixture
def nailgun() -> Iterator[Nailgun]:
    """A running Nailgun with a small environment, and credentials for it."""
    server = create_small_nailgun()
    with serve_with_login(server):
        yield server


@pytest.fixture
def nodes_dir(tmp_path: Path) -> Path:
    """A directory with the nodes 1, 2 and 3 of environment 5."""
    return create_node_trees(tmp_path / "trees", "1", "2", "3")


@pytest.fixture
def master(tmp_path: Path, clock: ManualClock, cli: CommandLine, monkeypatch: pytest.MonkeyPatch) -> Iterator[Master]:
    """A master with node 1, which has not been synced."""
    # Renewals follow the real time, so one could revive a lease that a test has let expire on its own clock.
    monkeypatch.setattr("configdb_sync.infrastructure.store.lease.RENEW_INTERVAL_SECONDS", 3600)
    with (
        connect_embedded(f"sqlite:///{tmp_path}/configdb.sqlite", policy=RetryPolicy(attempts=1)) as client,
        closing(open_store(f"sqlite:///{tmp_path}/store.sqlite")) as database,
    ):
        master = Master(tmp_path / "trees", client, database, clock, cli)
        master.add_node()
        yield master
