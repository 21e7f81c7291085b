"""Two nodes with a run behind them."""

from __future__ import annotations

from pathlib import Path

import pytest

from configdb_sync.common.exit_codes import ExitCode
from tests.support.product import Product
from tests.support.trees import create_node_trees


@pytest.fixture
def trees(tmp_path: Path) -> Path:
    return create_node_trees(tmp_path / "trees", "1", "2")


@pytest.fixture
def synced(product: Product, trees: Path) -> Product:
    """An environment in sync."""
    assert product("sync", "--env", 5, "--from", trees).code == ExitCode.OK
    product.requests.clear()
    return product


def by_hand(trees: Path, node: str = "1") -> Path:
    """Change a node's file as an administrator would; return it."""
    path = trees / f"node-{node}/etc/hiera/globals.yaml"
    path.write_text(path.read_text().replace("use_syslog: true", "use_syslog: false"))
    return path
