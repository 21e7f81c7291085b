"""The API finds environments without being told their IDs."""

from pathlib import Path

import pytest

from configdb_sync.api import SettingsError, Workspace
from tests.support.command_line import CommandLine


def write_node(root: Path, node_id: int, environment_id: int) -> Path:
    path = root / f"node-{node_id}/etc/hiera/astute.yaml"
    path.parent.mkdir(parents=True)
    path.write_text(f"uid: '{node_id}'\nfqdn: node-{node_id}.test\ndeployment_id: {environment_id}\ndebug: false\n")
    return root


def test_environment_comes_from_the_files_only_if_they_agree(tmp_path: Path) -> None:
    workspace, root = Workspace(tmp_path / "state"), write_node(tmp_path / "nodes", 1, 7)
    (root / "node-9").mkdir()
    assert workspace.environment(source=root).id == 7
    assert Workspace(tmp_path / "state", env=3).environment(source=root).id == 3
    with pytest.raises(SettingsError, match="several: 7, 8"):
        workspace.environment(source=write_node(root, 2, 8))


@pytest.mark.slow
def test_commands_take_the_environment_from_the_files(cli: CommandLine, tmp_path: Path) -> None:
    for environment_id in (7, 8):
        root = write_node(tmp_path / f"cloud-{environment_id}", 1, environment_id)
        assert cli("sync", "--from", root, "-o", "json").json["environment"] == environment_id
        assert cli("lookup", "debug", "--node", 1, "--from", root).out == "false\n"
        assert cli("watch", "--from", root).out == f"environment {environment_id}: no findings\n"


@pytest.mark.slow
def test_environments_are_listed_with_their_status(tmp_path: Path) -> None:
    workspace = Workspace(tmp_path / "state")
    assert workspace.environments() == []
    for environment_id in (8, 7):
        workspace.environment(source=write_node(tmp_path / f"cloud-{environment_id}", 1, environment_id)).sync()
    workspace.environment(8).overrides.set("debug", True, all_nodes=True)
    assert [env.id for env in workspace.environments()] == [7, 8]
    first, second = workspace.status()
    assert workspace.status(8) == [second]
    assert (first.environment, first.status, first.overridden_keys) == (7, "ACTIVE", None)
    assert second.overridden_keys is not None
    assert second.overridden_keys.pending == 1
    with pytest.raises(SettingsError, match="has no status"):
        workspace.status(9)
