"""All commands agree about a known node that has been removed or does not respond."""

from contextlib import nullcontext
from pathlib import Path

import pytest

from configdb_sync.api.wiring import sources
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.fuel.nodes.directory import DirectoryNodes
from configdb_sync.fuel.nodes.node_files import BUS_LOCATION
from configdb_sync.fuel.plugin.fuel_settings import Master
from tests.support.command_line import CommandLine

pytestmark = pytest.mark.slow


class FakeBusNodes(DirectoryNodes):
    @property
    def location(self) -> str:
        return BUS_LOCATION


def test_removed_node_is_flagged_until_it_is_forgotten(
    synced_cli: CommandLine, nodes_dir: Path, tmp_path: Path
) -> None:
    synced_cli("override", "set", "use_syslog=false", "--node", 2, "--sync")
    synced_cli("override", "set", "new=1", "--all", "--new-key", "--sync")
    (nodes_dir / "node-2").rename(tmp_path / "removed")
    assert "Not found: node 2" in synced_cli("plan").out
    result = synced_cli("sync")
    assert (result.code, result.out.endswith("1 node in sync; node 2 not found.\n")) == (ExitCode.OK, True)
    task = synced_cli("sync", "--env", 5, "--from", nodes_dir, "--stage", "main")
    assert (task.code, "ok: 1 node in sync; node 2 not found" in task.out) == (ExitCode.OK, True)
    assert [node["status"] for node in synced_cli("node", "list", "-f", "json").json["nodes"]] == [None, "missing"]
    assert "missing" in synced_cli("node", "list").out
    assert "did not find it" in synced_cli("node", "show", 2).out
    overrides = synced_cli("override", "list", "-f", "json").json["overrides"]
    assert {override["key"][0]: (override["state"], override["ineffective"]) for override in overrides} == {
        "use_syslog": ("missing (2)", True),
        "new": ("synced (1); missing (2)", False),
    }
    assert "node-failed: node 2" in synced_cli("watch").out
    synced_cli("node", "forget", "--delete", "--remove-overrides")
    assert synced_cli("sync").out.endswith("all in sync.\n")
    assert synced_cli("watch").code == ExitCode.OK


@pytest.mark.parametrize("member_ids", [None, frozenset({"1", "2"})], ids=["off the master", "on the master"])
def test_unresponsive_node_is_reported_without_nailgun(
    synced_cli: CommandLine,
    nodes_dir: Path,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    member_ids: frozenset[str] | None,
) -> None:
    monkeypatch.setattr(sources, "open_bus", lambda _: nullcontext())
    monkeypatch.setattr(sources, "MCollectiveNodes", lambda *_, **__: FakeBusNodes(nodes_dir, env=5))
    monkeypatch.setattr(Master, "list_node_ids", lambda *_: member_ids)
    synced_cli("override", "set", "use_syslog=false", "--node", 2)
    silent_tree = (nodes_dir / "node-2").rename(tmp_path / "silent")
    result = synced_cli("sync", "--from", "mcollective")
    assert (result.code, result.out.endswith("1 node in sync; node 2 not found.\n")) == (ExitCode.OK, True)
    watch, query = synced_cli("watch"), synced_cli("find", "use_syslog")
    assert (watch.code, "node-failed: node 2" in watch.out) == (ExitCode.PARTIAL, True)
    assert "did not find: 2" in query.err
    assert "node forget" not in watch.out + query.err
    silent_tree.rename(nodes_dir / "node-2")
    assert synced_cli("watch", "--apply").code == ExitCode.OK
