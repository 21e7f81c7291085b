"""Two synced nodes."""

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
def cli(product: Product, trees: Path) -> Product:
    """The command line, with an environment that is in sync."""
    assert product("sync", "--env", 5, "--from", trees).code == ExitCode.OK
    product.requests.clear()
    return product


def edit_node_file(trees: Path, node: str = "1") -> Path:
    """Change a node's file as an administrator would, and return its path."""
    path = trees / f"node-{node}/etc/hiera/globals.yaml"
    path.write_text(path.read_text().replace("use_syslog: true", "use_syslog: false"))
    return path
