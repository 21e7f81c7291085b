"""Fixtures shared by the sync tests."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.configdb.client.legacy import legacy_url
from tests.fuel.nailgun.conftest import create_small_nailgun
from tests.infrastructure.store.conftest import clock, store_url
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
