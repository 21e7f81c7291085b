"""U18: overrides in the files of a node that moves to another environment do not become its own values."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.common.exit_codes import ExitCode
from tests.support.command_line import SKIP_TYPO_CHECKS, CommandLine, snapshot_contents
from tests.support.trees import create_node_trees
from tests.sync.helpers import (
    delete_local_records,
    get_values,
    run_config,
    set_override,
)

pytestmark = pytest.mark.slow


@pytest.fixture
def nodes_dir(cli: CommandLine, tmp_path: Path) -> Path:
    """A node in environment 5."""
    nodes_dir = create_node_trees(tmp_path / "trees", "1")
    assert cli("sync", "--env", 5, "--from", nodes_dir).code == ExitCode.OK
    return nodes_dir


def apply_override(cli: CommandLine, nodes_dir: Path, data_source: str, key: str) -> None:
    """Override a key of node 1 with true, and sync it to the node's file."""
    set_override(cli, data_source, "1", key, True)
    assert cli("sync", "--env", 5, "--from", nodes_dir).code == ExitCode.OK


def move_node(nodes_dir: Path, old_env: int, new_env: int, node_id: str = "1") -> Path:
    """Move a node to another environment and return its base file."""
    cluster_dir = nodes_dir / f"node-{node_id}/etc/fuel/cluster"
    (cluster_dir / str(old_env)).rename(cluster_dir / str(new_env))
    link, file = nodes_dir / f"node-{node_id}/etc/astute.yaml", cluster_dir / f"{new_env}/astute.yaml"
    link.unlink()
    link.symlink_to(f"fuel/cluster/{new_env}/astute.yaml")
    file.write_text(file.read_text().replace(f"deployment_id: {old_env}", f"deployment_id: {new_env}"))
    return file


def get_nova_values(cli: CommandLine, env: int) -> dict[str, Any]:
    values: dict[str, Any] = get_values(cli, "astute", "1", env=env).get("nova", {})
    return values


def test_unchanged_file_is_restored_in_the_new_environment(cli: CommandLine, nodes_dir: Path) -> None:
    path = nodes_dir / "node-1/etc/hiera/globals.yaml"
    before = path.read_bytes()
    apply_override(cli, nodes_dir, "globals", "use_syslog")
    apply_override(cli, nodes_dir, "globals", "added")
    assert path.read_bytes() != before
    move_node(nodes_dir, 5, 6)
    for _ in range(2):
        assert cli("sync", "--env", 6, "--from", nodes_dir).code == ExitCode.OK
        assert path.read_bytes() == before
    move_node(nodes_dir, 6, 5)
    assert cli("sync", "--env", 5, "--from", nodes_dir).code == ExitCode.OK
    assert yaml.safe_load(path.read_text())["added"] is True
    run_config(cli, "rm-override", "globals", "1", "--all-keys", env=5)
    assert cli("sync", "--env", 5, "--from", nodes_dir).code == ExitCode.OK
    assert path.read_bytes() == before


def test_override_in_a_changed_file_is_ambiguous(cli: CommandLine, nodes_dir: Path) -> None:
    apply_override(cli, nodes_dir, "astute", "nova.debug")
    file = move_node(nodes_dir, 5, 6)
    before = file.read_bytes()
    for _ in range(2):
        result = cli("sync", "--env", 6, "--from", nodes_dir)
        assert result.code == ExitCode.PARTIAL, result.out
        assert get_nova_values(cli, 6) == {}
        assert "'nova'" in result.out
        assert file.read_bytes() == before


@pytest.mark.parametrize(("side", "value"), [("node", True), ("configdb", False)])
def test_accept_option_resolves_the_ambiguity(cli: CommandLine, nodes_dir: Path, side: str, *, value: bool) -> None:
    apply_override(cli, nodes_dir, "astute", "nova.debug")
    file = move_node(nodes_dir, 5, 6)
    cli("sync", "--env", 6, "--from", nodes_dir)
    result = cli("sync", "--env", 6, "--from", nodes_dir, f"--accept-{side}")
    assert result.code == ExitCode.OK, result.out
    assert get_nova_values(cli, 6)["debug"] is value
    assert yaml.safe_load(file.read_text())["nova"] == {"debug": value, "workers": 4, "db_password": "CANARY-old"}


def test_new_master_uses_the_other_environments_digests(cli: CommandLine, nodes_dir: Path) -> None:
    apply_override(cli, nodes_dir, "astute", "nova.debug")
    apply_override(cli, nodes_dir, "override/common", "added")
    file = move_node(nodes_dir, 5, 6)
    before = snapshot_contents(nodes_dir)
    delete_local_records(cli)
    for _ in range(2):
        result = cli("sync", "--env", 6, "--from", nodes_dir)
        assert result.code == ExitCode.PARTIAL, result.out
        assert get_nova_values(cli, 6) == {}
        assert "'nova'" in result.out
        # A file that a run created and nobody changed is recognized by its digest, and removed.
        assert snapshot_contents(nodes_dir) == {
            name: attributes for name, attributes in before.items() if "/override" not in name
        }
    assert cli("sync", "--env", 6, "--from", nodes_dir, "--accept-configdb").code == ExitCode.OK
    assert get_nova_values(cli, 6)["debug"] is False
    assert yaml.safe_load(file.read_text())["nova"]["debug"] is False


@pytest.mark.parametrize(
    ("old_levels", "new_levels"),
    [
        ("nodes=%{uid}", "nodes=%{fqdn}"),
        ("nodes=%{fqdn}", "nodes=%{uid}"),
        ("hosts=%{uid}", "nodes=%{uid}"),
        ("cluster=c%{deployment_id},nodes=n-%{uid}", "nodes=%{fqdn}"),
        ("nodes=%{uid}", "cluster=%{deployment_id},nodes=%{uid}"),
    ],
)
def test_override_is_recognized_if_the_old_environment_has_other_levels(
    cli: CommandLine, tmp_path: Path, old_levels: str, new_levels: str
) -> None:
    nodes_dir = create_node_trees(tmp_path / "trees", "1")
    arguments = ("sync", "--env", 5, "--from", nodes_dir, "--levels", old_levels)
    assert cli(*arguments).code == ExitCode.OK
    level, _ = old_levels.rsplit(",", maxsplit=1)[-1].split("=")
    address = ("--env", 5, "--level", f"{level}=1", "-r", "globals", "--key", "use_syslog")
    assert (
        cli("config", "override", *SKIP_TYPO_CHECKS, *address, "--type", "bool", "--value", "false").code == ExitCode.OK
    )
    assert cli(*arguments).code == ExitCode.OK
    move_node(nodes_dir, 5, 6)
    before = snapshot_contents(nodes_dir)
    delete_local_records(cli)
    result = cli("sync", "--env", 6, "--from", nodes_dir, "--levels", new_levels)
    assert result.code == ExitCode.PARTIAL, result.out
    assert "'use_syslog'" in result.out
    assert snapshot_contents(nodes_dir) == before


def test_other_environments_are_queried_once_and_only_for_new_nodes(cli: CommandLine, tmp_path: Path) -> None:
    nodes_dir = create_node_trees(tmp_path / "others", "7")
    move_node(nodes_dir, 5, 6, "7")
    assert cli("sync", "--env", 6, "--from", nodes_dir).code == ExitCode.OK
    nodes_dir = create_node_trees(tmp_path / "trees", "1", "2", "3")

    def list_foreign_requests(*options: object) -> list[str]:
        cli.requests.clear()
        assert cli("sync", "--env", 5, "--from", nodes_dir, *options).code == ExitCode.OK
        paths = [request.path for request in cli.requests]
        return [path for path in paths if path == "/environments" or path.startswith("/environments/6")]

    first_paths = list_foreign_requests()
    assert first_paths.count("/environments/6/hierarchy_levels/nodes") == 1
    assert not any(path.startswith("/environments/6/nodes") for path in first_paths)
    with (nodes_dir / "node-1/etc/hiera/globals.yaml").open("a") as file:
        file.write("changed: 1\n")
    assert list_foreign_requests() == []
    delete_local_records(cli)
    bookkeeping_path, *other_paths = [path for path in list_foreign_requests() if path != "/environments"]
    assert bookkeeping_path.startswith("/environments/6/resources/")
    assert other_paths == ["/environments/6/hierarchy_levels/nodes"]
