"""U15, F5: the Hiera backend is taken off nodes over the bus, and nothing of it is left."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.hiera_backend.fuel_node import FUEL_HIERA_YAML, create_fuel_nodes, find_changed_paths, find_secret_files
from tests.hiera_backend.servers import Server, serve_configdb
from tests.lab.laboratory import Laboratory
from tests.support.product import Product, create_product, snapshot_contents

REMOVE = ("admin", "hiera-backend", "remove", "--env", 5)


@pytest.fixture
def product(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Product:
    return create_product(tmp_path / "state", monkeypatch)


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Server]:
    with serve_configdb(tmp_path / "configdb.sqlite") as found:
        found.populate()
        yield found


def test_nothing_is_left_on_nodes(laboratory: Laboratory, server: Server, product: Product) -> None:
    """Real daemons: two nodes of the environment, one of them half done, one of another environment, one without."""
    # The daemons are shared, and have logged the files that earlier tests uploaded.
    earlier_lines = {line for node in laboratory.nodes.values() for line in node.log.splitlines()}
    nodes = [laboratory.nodes[name].root for name in ("1", "2", "3")]
    with create_fuel_nodes(server, *nodes) as (whole, half, other):
        other.environment = 7
        other.create_files()
        before = [snapshot_contents(node.root) for node in (whole, half)]
        for node in (whole, half, other):
            node.run("on")
        (half.root / "etc/hiera.yaml").write_text(FUEL_HIERA_YAML)
        theirs = snapshot_contents(other.root)
        assert all(find_secret_files(node.root) for node in (whole, half, other))
        bus = ("--mco-config", laboratory.config)
        looked = product(*REMOVE, *bus, "--dry-run", "--format", "json")
        results = [one["result"] for one in looked.json["nodes"]]
        assert (looked.code, results) == (0, ["found", "found", "other", "nothing"])
        assert find_secret_files(whole.root)
        done = product(*REMOVE, *bus, "--format", "json")
        results = [one["result"] for one in done.json["nodes"]]
        assert (done.code, results) == (0, ["removed", "removed", "other", "nothing"])
        assert "CANARY" not in done.out + done.err
        for node, there in zip((whole, half), before, strict=True):
            assert (find_changed_paths(node.root, there), find_secret_files(node.root)) == ([], [])
        assert snapshot_contents(other.root) == theirs
        again = product(*REMOVE, *bus, "--node", "1,2,9", "--mco-timeout", 2)
        assert again.code == 3
        assert sorted(again.out.splitlines())[:2] == [f"node {name}: has nothing of the backend" for name in (1, 2)]
        assert "node 9: failed: the node did not respond" in again.out
        log = "".join(node.log for node in laboratory.nodes.values())
        new_lines = set(log.splitlines()) - earlier_lines
        assert new_lines
        assert [line for line in new_lines if "CANARY" in line] == []
