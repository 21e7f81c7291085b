"""Removing the Hiera backend over the bus leaves nothing behind."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.hiera_backend.fuel_node import FUEL_HIERA_YAML, create_fuel_nodes, find_changed_paths, find_secret_files
from tests.hiera_backend.servers import Server, serve_configdb
from tests.lab.laboratory import SILENCE_SECONDS, Laboratory
from tests.lab.silence import expect_replies_only_from
from tests.support.command_line import CommandLine, create_command_line, snapshot_contents

REMOVE = ("admin", "hiera-backend", "remove", "--env", 5)


@pytest.fixture
def cli(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> CommandLine:
    return create_command_line(tmp_path / "state", monkeypatch)


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Server]:
    with serve_configdb(tmp_path / "configdb.sqlite") as running_server:
        running_server.populate()
        yield running_server


@pytest.mark.needs("node-ruby")
def test_removal_leaves_nothing_on_the_nodes(laboratory: Laboratory, server: Server, cli: CommandLine) -> None:
    """Nodes 1 and 2 have a complete and a partial installation, 3 is in another environment, and 4 has none."""
    # The daemons are shared, and have logged the files that earlier tests uploaded.
    earlier_lines = {line for node in laboratory.nodes.values() for line in node.log.splitlines()}
    node_roots = [laboratory.nodes[name].root for name in ("1", "2", "3")]
    with create_fuel_nodes(server, *node_roots) as (complete_node, partial_node, foreign_node):
        foreign_node.environment = 7
        foreign_node.create_files()
        before = [snapshot_contents(node.root) for node in (complete_node, partial_node)]
        for node in (complete_node, partial_node, foreign_node):
            node.run("on")
        (partial_node.root / "etc/hiera.yaml").write_text(FUEL_HIERA_YAML)
        foreign_contents = snapshot_contents(foreign_node.root)
        assert all(find_secret_files(node.root) for node in (complete_node, partial_node, foreign_node))
        bus_options = ("--mco-config", laboratory.config)
        with expect_replies_only_from(*laboratory.nodes):
            dry_run = cli(*REMOVE, *bus_options, "--dry-run", "--format", "json")
        results = [entry["result"] for entry in dry_run.json["nodes"]]
        assert (dry_run.code, results) == (0, ["installed", "installed", "skipped", "not-installed"])
        assert find_secret_files(complete_node.root)
        with expect_replies_only_from(*laboratory.nodes):
            removal = cli(*REMOVE, *bus_options, "--format", "json")
        results = [entry["result"] for entry in removal.json["nodes"]]
        assert (removal.code, results) == (0, ["removed", "removed", "skipped", "not-installed"])
        assert "CANARY" not in removal.out + removal.err
        for node, original_contents in zip((complete_node, partial_node), before, strict=True):
            assert find_changed_paths(node.root, original_contents) == []
            assert find_secret_files(node.root) == []
        assert snapshot_contents(foreign_node.root) == foreign_contents
        with expect_replies_only_from(*laboratory.nodes):
            second_removal = cli(*REMOVE, *bus_options, "--node", "1,2,9", "--mco-timeout", SILENCE_SECONDS)
        assert second_removal.code == 3
        assert {"node 1: not installed", "node 2: not installed"} <= set(second_removal.out.splitlines())
        assert "node 9: failed: the node did not respond" in second_removal.out
        log = "".join(node.log for node in laboratory.nodes.values())
        new_lines = set(log.splitlines()) - earlier_lines
        assert new_lines
        assert [line for line in new_lines if "CANARY" in line] == []
