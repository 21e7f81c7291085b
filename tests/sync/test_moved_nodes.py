"""U18: overrides in the files of a node that moves to another environment do not become its own values."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.common.exit_codes import ExitCode
from tests.support.product import SKIP_TYPO_CHECKS, Product, snapshot_contents
from tests.support.trees import create_node_trees
from tests.sync.helpers import (
    delete_local_records,
    get_values,
    run_config,
    set_override,
)


@pytest.fixture
def trees(product: Product, tmp_path: Path) -> Path:
    """A node in environment 5."""
    trees = create_node_trees(tmp_path / "trees", "1")
    assert product("sync", "--env", 5, "--from", trees).code == ExitCode.OK
    return trees


def apply_override(product: Product, trees: Path, data_source: str, key: str) -> None:
    set_override(product, data_source, "1", key, True)
    assert product("sync", "--env", 5, "--from", trees).code == ExitCode.OK


def move(trees: Path, old_env: int, new_env: int, node: str = "1") -> Path:
    """Move a node to another environment and return its base file."""
    cluster = trees / f"node-{node}/etc/fuel/cluster"
    (cluster / str(old_env)).rename(cluster / str(new_env))
    link, file = trees / f"node-{node}/etc/astute.yaml", cluster / f"{new_env}/astute.yaml"
    link.unlink()
    link.symlink_to(f"fuel/cluster/{new_env}/astute.yaml")
    file.write_text(file.read_text().replace(f"deployment_id: {old_env}", f"deployment_id: {new_env}"))
    return file


def get_nova_values(product: Product, env: int) -> dict[str, Any]:
    values: dict[str, Any] = get_values(product, "astute", "1", env=env).get("nova", {})
    return values


def test_unchanged_file_is_restored_in_the_new_environment(product: Product, trees: Path) -> None:
    path = trees / "node-1/etc/hiera/globals.yaml"
    before = path.read_bytes()
    apply_override(product, trees, "globals", "use_syslog")
    apply_override(product, trees, "globals", "added")
    assert path.read_bytes() != before
    move(trees, 5, 6)
    for _ in range(2):
        assert product("sync", "--env", 6, "--from", trees).code == ExitCode.OK
        assert path.read_bytes() == before
    move(trees, 6, 5)
    assert product("sync", "--env", 5, "--from", trees).code == ExitCode.OK
    assert yaml.safe_load(path.read_text())["added"] is True
    run_config(product, "rm-override", "globals", "1", "--all-keys", env=5)
    assert product("sync", "--env", 5, "--from", trees).code == ExitCode.OK
    assert path.read_bytes() == before


def test_override_in_a_changed_file_is_ambiguous(product: Product, trees: Path) -> None:
    apply_override(product, trees, "astute", "nova.debug")
    file = move(trees, 5, 6)
    before = file.read_bytes()
    for _ in range(2):
        result = product("sync", "--env", 6, "--from", trees)
        assert result.code == ExitCode.PARTIAL, result.out
        assert get_nova_values(product, 6) == {}
        assert "'nova'" in result.out
        assert file.read_bytes() == before


@pytest.mark.parametrize(("side", "value"), [("node", True), ("configdb", False)])
def test_accepting_a_side_resolves_the_ambiguity(product: Product, trees: Path, side: str, *, value: bool) -> None:
    apply_override(product, trees, "astute", "nova.debug")
    file = move(trees, 5, 6)
    product("sync", "--env", 6, "--from", trees)
    result = product("sync", "--env", 6, "--from", trees, f"--accept-{side}")
    assert result.code == ExitCode.OK, result.out
    assert get_nova_values(product, 6)["debug"] is value
    assert yaml.safe_load(file.read_text())["nova"] == {"debug": value, "workers": 4, "db_password": "CANARY-old"}


def test_new_master_uses_the_other_environments_digests(product: Product, trees: Path) -> None:
    apply_override(product, trees, "astute", "nova.debug")
    apply_override(product, trees, "override/common", "added")
    file = move(trees, 5, 6)
    before = snapshot_contents(trees)
    delete_local_records(product)
    for _ in range(2):
        result = product("sync", "--env", 6, "--from", trees)
        assert result.code == ExitCode.PARTIAL, result.out
        assert get_nova_values(product, 6) == {}
        assert "'nova'" in result.out
        # A file that a run created and nobody changed is recognized by its digest, and removed.
        assert snapshot_contents(trees) == {name: entry for name, entry in before.items() if "/override" not in name}
    assert product("sync", "--env", 6, "--from", trees, "--accept-configdb").code == ExitCode.OK
    assert get_nova_values(product, 6)["debug"] is False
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
def test_other_environment_may_have_different_levels(
    product: Product, tmp_path: Path, old_levels: str, new_levels: str
) -> None:
    trees = create_node_trees(tmp_path / "trees", "1")
    arguments = ("sync", "--env", 5, "--from", trees, "--levels", old_levels)
    assert product(*arguments).code == ExitCode.OK
    level, _ = old_levels.rsplit(",", maxsplit=1)[-1].split("=")
    address = ("--env", 5, "--level", f"{level}=1", "-r", "globals", "--key", "use_syslog")
    assert (
        product("config", "override", *SKIP_TYPO_CHECKS, *address, "--type", "bool", "--value", "false").code
        == ExitCode.OK
    )
    assert product(*arguments).code == ExitCode.OK
    move(trees, 5, 6)
    before = snapshot_contents(trees)
    delete_local_records(product)
    result = product("sync", "--env", 6, "--from", trees, "--levels", new_levels)
    assert result.code == ExitCode.PARTIAL, result.out
    assert "'use_syslog'" in result.out
    assert snapshot_contents(trees) == before


def test_other_environments_are_queried_once_and_only_for_new_nodes(product: Product, tmp_path: Path) -> None:
    trees = create_node_trees(tmp_path / "others", "7")
    move(trees, 5, 6, "7")
    assert product("sync", "--env", 6, "--from", trees).code == ExitCode.OK
    trees = create_node_trees(tmp_path / "trees", "1", "2", "3")

    def list_foreign_requests(*options: object) -> list[str]:
        product.requests.clear()
        assert product("sync", "--env", 5, "--from", trees, *options).code == ExitCode.OK
        paths = [request.path for request in product.requests]
        return [path for path in paths if path == "/environments" or path.startswith("/environments/6")]

    first_paths = list_foreign_requests()
    assert first_paths.count("/environments/6/hierarchy_levels/nodes") == 1
    assert not any(path.startswith("/environments/6/nodes") for path in first_paths)
    with (trees / "node-1/etc/hiera/globals.yaml").open("a") as file:
        file.write("changed: 1\n")
    assert list_foreign_requests() == []
    delete_local_records(product)
    records_path, *other_paths = [path for path in list_foreign_requests() if path != "/environments"]
    assert records_path.startswith("/environments/6/resources/")
    assert other_paths == ["/environments/6/hierarchy_levels/nodes"]
