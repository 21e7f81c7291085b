"""``node forget`` shows the data of nodes that are gone, and removes it on request (U18)."""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.api import Workspace
from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.common.jsonvalues import dumps
from configdb_sync.errors import SettingsError
from configdb_sync.overrides.storage import OverrideStorage
from configdb_sync.sync.forget import NodeCollector
from tests.support.nailgun import Nailgun
from tests.support.product import SKIP_TYPO_CHECKS, Product
from tests.support.trees import create_node_tree, create_node_trees


@pytest.fixture
def trees(tmp_path: Path) -> Path:
    return create_node_trees(tmp_path / "trees", "1", "2", "3")


def forget(product: Product, *more: object, code: ExitCode = ExitCode.OK) -> Any:
    result = product("node", "forget", "--env", 5, *more, "--format", "json")
    assert result.code == code, result.out + result.err
    assert "CANARY" not in result.out
    return result.json


def sync(product: Product, trees: Path) -> None:
    result = product("sync", "--env", 5, "--from", trees)
    assert result.code == ExitCode.OK, result.out + result.err


def override(product: Product, node: str, data_source: str = "globals") -> None:
    where = ("--env", 5, "-r", data_source, "--level", f"nodes={node}", "--key", "use_syslog")
    assert (
        product(
            "config",
            "override",
            *SKIP_TYPO_CHECKS,
            *where,
            "--type",
            "bool",
            "--value",
            "false",
            "--reason",
            "because",
        ).code
        == 0
    )


def stored(product: Product, node: str, data_source: str, kind: str = "values") -> str:
    with Workspace(product.state) as workspace, workspace.session.open_client() as client:
        definition = OverrideStorage.open(client, 5).definitions[data_source]
        return dumps(client.get_with_etag(5, (("nodes", node),), definition, kind)[0])


def test_with_all_nodes_there_nothing_is_left(product: Product, trees: Path, nailgun: Nailgun) -> None:
    sync(product, trees)
    assert forget(product, "--from", trees)["nodes"] == []
    assert forget(product, "--nailgun", nailgun.url)["nodes"] == []
    assert "no node to forget" in product("node", "forget", "--env", 5, "--from", trees).out


def test_it_is_shown_and_nothing_changes(product: Product, trees: Path) -> None:
    sync(product, trees)
    override(product, "3")
    shutil.rmtree(trees / "node-3")
    product.pop_writes()
    first = product("node", "forget", "--env", 5, "--from", trees)
    assert first.code == ExitCode.OK
    assert "node 3 (node-3.example.com)" in first.out
    assert "raw overrides: use_syslog\n    last set by" in first.out
    assert "because" in first.out
    assert "astute: values of 7 keys" in first.out
    assert "--remove" in first.out
    assert "CANARY" not in first.out
    assert product("node", "forget", "--env", 5, "--from", trees).out == first.out  # stable
    assert product.pop_writes() == []


def test_what_is_removed_is_the_gone_nodes_alone(product: Product, trees: Path) -> None:
    sync(product, trees)
    shutil.rmtree(trees / "node-3")
    product.pop_writes()
    assert forget(product, "--from", trees, "--remove")["forgotten"] == ["3"]
    *removals, index_update = product.pop_writes()
    assert all("/nodes/3/" in request.path and request.body == b"{}" for request in removals)
    assert "/nodes/" not in index_update.path
    assert stored(product, "3", "astute") == "{}"
    assert stored(product, "2", "astute") != "{}"
    assert forget(product, "--from", trees)["nodes"] == []
    product.pop_writes()
    sync(product, trees)
    assert product.pop_writes() == []


def test_what_is_under_an_override_stays_unless_asked_for(product: Product, trees: Path) -> None:
    sync(product, trees)
    override(product, "3")
    shutil.rmtree(trees / "node-3")
    result = product("node", "forget", "--env", 5, "--from", trees, "--remove")
    assert result.code == ExitCode.OK
    assert "Nodes with overrides are kept: 3" in result.out
    assert stored(product, "3", "globals") != "{}"
    assert stored(product, "3", "globals", "overrides") != "{}"
    assert stored(product, "3", "astute") != "{}"
    left = forget(product, "--from", trees)["nodes"]
    assert [document["data_source"] for document in left[0]["documents"]] == ["astute", "globals"]
    assert left[0]["documents"][1]["overrides"] == ["use_syslog"]
    forget(product, "--from", trees, "--remove", "--remove-overrides")
    assert stored(product, "3", "globals") == stored(product, "3", "globals", "overrides") == "{}"
    assert forget(product, "--from", trees)["nodes"] == []


def test_a_node_that_comes_back_after_all_has_its_own_values(product: Product, trees: Path, tmp_path: Path) -> None:
    """U18: an override was in its file when it went; it isn't taken for the node's own."""
    sync(product, trees)
    own = (trees / "node-3/etc/hiera/globals.yaml").read_bytes()
    override(product, "3")
    sync(product, trees)
    assert (trees / "node-3/etc/hiera/globals.yaml").read_bytes() != own
    (trees / "node-3").rename(tmp_path / "away")
    rm = ("config", "rm-override", "--env", 5, "-r", "globals", "--level", "nodes=3", "--key", "use_syslog")
    assert product(*rm).code == 0
    assert "comes back: use_syslog" in product("node", "forget", "--env", 5, "--from", trees, "--remove").out
    (tmp_path / "away").rename(trees / "node-3")
    sync(product, trees)
    assert (trees / "node-3/etc/hiera/globals.yaml").read_bytes() == own


def test_nailgun_has_the_word_on_who_is_there(product: Product, trees: Path, nailgun: Nailgun) -> None:
    sync(product, trees)
    shutil.rmtree(trees / "node-3")
    nailgun.get_node("2")["online"] = False  # it can't be worked on, but it is there
    assert forget(product, "--from", trees, "--nailgun", nailgun.url)["nodes"] == []
    nailgun.nodes.remove(nailgun.get_node("3"))
    found = forget(product, "--nailgun", nailgun.url, "--remove")
    assert found["forgotten"] == ["3"]


def test_another_place_keeps_what_it_remembers(product: Product, trees: Path, tmp_path: Path) -> None:
    sync(product, trees)
    other = create_node_trees(tmp_path / "other", "1", "2")
    found = product("node", "forget", "--env", 5, "--from", other, "--remove")
    assert found.code == ExitCode.OK
    assert f"also known from directory:{trees}" in found.out
    assert stored(product, "3", "astute") == "{}"
    sync(product, trees)  # the node is there after all, with its own record
    assert stored(product, "3", "astute") != "{}"


def test_an_environment_that_nailgun_no_longer_has(product: Product, trees: Path, nailgun: Nailgun) -> None:
    sync(product, trees)
    root = ("--env", 5, "-r", "globals", "--key", "x", "--type", "int", "--value", "1")
    assert product("config", "override", *SKIP_TYPO_CHECKS, *root).code == 0
    nailgun.cluster["id"] = 6
    result = product("node", "forget", "--env", 5, "--nailgun", nailgun.url, "--remove", "--remove-overrides")
    assert result.code == ExitCode.OK
    assert "Nailgun has no environment 5" in result.out
    assert [stored(product, node, "astute") for node in "123"] == ["{}"] * 3
    assert product("config", "get", "--env", 5, "-r", "globals", "--overrides", "-f", "json").json == {"x": 1}


def test_another_environment_is_not_touched(product: Product, trees: Path, tmp_path: Path) -> None:
    sync(product, trees)
    other = tmp_path / "other"
    create_node_tree(other, "9", env=6)
    assert product("sync", "--env", 6, "--from", other).code == ExitCode.OK
    shutil.rmtree(trees / "node-3")
    forget(product, "--from", trees, "--remove")
    product.pop_writes()
    assert product("sync", "--env", 6, "--from", other).code == ExitCode.OK
    assert product.pop_writes() == []


def test_what_someone_changes_meanwhile_stays(product: Product, trees: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    sync(product, trees)
    shutil.rmtree(trees / "node-3")
    find = NodeCollector.find

    def changed(self: NodeCollector, *arguments: Any) -> Any:
        found = find(self, *arguments)
        with Workspace(product.state) as workspace, workspace.session.open_client() as client:
            client.put_values(
                5, (("nodes", "3"),), OverrideStorage.open(client, 5).definitions["astute"], {"debug": True}
            )
        return found

    monkeypatch.setattr(NodeCollector, "find", changed)
    result = product("node", "forget", "--env", 5, "--from", trees, "--remove")
    assert result.code == ExitCode.PARTIAL
    assert "node 3, data source astute: someone changed its values" in result.out
    assert stored(product, "3", "astute") != "{}"
    assert stored(product, "3", "globals") == "{}"


@pytest.mark.parametrize("flags", [["--from", "mcollective"], ["--remove-overrides"], ["2", "--remove"]])
def test_invalid_request_changes_nothing(product: Product, trees: Path, flags: list[str]) -> None:
    sync(product, trees)
    shutil.rmtree(trees / "node-3")
    product.pop_writes()
    assert product("node", "forget", *flags).code == ExitCode.USAGE
    assert product.pop_writes() == []


def test_silence_on_the_bus_is_no_evidence(product: Product, trees: Path) -> None:
    sync(product, trees)
    with Workspace(product.state) as workspace, pytest.raises(SettingsError, match="Nailgun"):
        workspace.environment(5, "mcollective").nodes.forget(remove=True)


def test_last_directory_is_evidence_only_for_its_own_nodes(product: Product, trees: Path, tmp_path: Path) -> None:
    sync(product, trees)
    subset = create_node_trees(tmp_path / "subset", "7", "8", "9")
    sync(product, subset)
    shutil.rmtree(subset / "node-8")
    shutil.rmtree(subset / "node-9")
    assert forget(product, "node-9", "--remove")["forgotten"] == ["9"]
    result = forget(product, "--remove")
    assert (result["forgotten"], "1, 2, 3" in result["notes"][0]) == (["8"], True)


def test_a_server_without_digests_and_history(product: Product, trees: Path) -> None:
    """The reference server lists the nodes that it has met, and tells nobody's name."""
    product.mimics_tuning_box = True
    sync(product, trees)
    override(product, "3")
    shutil.rmtree(trees / "node-3")
    result = product("node", "forget", "--env", 5, "--from", trees)
    assert "raw overrides: use_syslog\n" in result.out
    forget(product, "--from", trees, "--remove", "--remove-overrides")
    assert forget(product, "--from", trees)["nodes"] == []
    assert stored(product, "2", "astute") != "{}"


def test_levels_over_the_nodes(product: Product, trees: Path) -> None:
    levels = ("--levels", "cluster=%{deployment_id},nodes=%{uid}")
    assert product("sync", "--env", 5, "--from", trees, *levels).code == ExitCode.OK
    shutil.rmtree(trees / "node-3")
    assert forget(product, "--from", trees, "--remove")["forgotten"] == ["3"]
    assert forget(product, "--from", trees)["nodes"] == []
