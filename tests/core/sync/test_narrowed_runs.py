"""A run that looks at only some nodes refuses whatever a full run refuses."""

import shutil
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import pytest

from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import CommandLine
from tests.support.nailgun import create_nailgun, serve_with_login

pytestmark = pytest.mark.slow


@pytest.fixture
def cloud(tmp_path: Path, cli: CommandLine) -> Iterator[Cloud]:
    """Two nodes that are stored by FQDN. A full run reaches node 1 first."""
    with closing(Cloud(tmp_path / "trees", cli, {**DEFAULT_SETTINGS, "levels": "nodes=%{fqdn}"})) as cloud:
        cloud.add_node(1, "compute")
        cloud.add_node(2, "controller")
        cloud.sync()
        cloud.env.overrides.set("workers", 9, all_nodes=True)
        cloud.env.overrides.set("nova.db_password", "of node 2", node=2)
        cloud.sync()
        yield cloud


def claim_fqdn(cloud: Cloud) -> None:
    cloud.rewrite(1, fqdn="node-2.example.com")


def claim_fqdn_without_index(cloud: Cloud) -> None:
    bookkeeping = cloud.call_api("GET", None, "values", source="bookkeeping")
    cloud.call_api("PUT", None, "values", bookkeeping | {"inventory": {}}, source="bookkeeping")
    claim_fqdn(cloud)


FAULTS: dict[str, Callable[[Cloud], object]] = {
    "another FQDN": claim_fqdn,
    "another FQDN and no index": claim_fqdn_without_index,
    "another ID": lambda cloud: cloud.rewrite(1, uid="2"),
    "another node's file": lambda cloud: shutil.copy(cloud.path(2), cloud.path(1)),
    "another environment": lambda cloud: cloud.rewrite(1, deployment_id=6),
    "other levels": lambda cloud: cloud.settings.update(levels="nodes=%{uid}"),
    "lost keys": lambda cloud: cloud.write(1, "astute", {"uid": "1", "fqdn": "node-1.example.com", "deployment_id": 5}),
    "lost rules": lambda cloud: cloud.put_overrides(None, "bookkeeping", {}),
}


@pytest.mark.parametrize("fault", FAULTS)
def test_guard_holds_whichever_nodes_are_selected(cloud: Cloud, fault: str) -> None:
    def read_stored_values() -> list[object]:
        return [cloud.call_api("GET", node_id, "values") for node_id in (1, 2)]

    stored_values = read_stored_values()
    FAULTS[fault](cloud)
    files = cloud.read(1), cloud.read(2)
    for selection in (("--node", 1), ("--role", "compute"), ()):
        assert cloud.cli("sync", *selection).code != 0, selection
        assert (read_stored_values(), (cloud.read(1), cloud.read(2))) == (stored_values, files), selection


def test_only_a_full_run_can_show_that_a_level_is_free(cloud: Cloud) -> None:
    cloud.remove_node(2)
    cloud.add_node(3, fqdn="node-2.example.com")
    assert cloud.cli("sync", "--node", 3).code != 0
    cloud.sync()


def test_nailgun_can_give_a_level_to_another_node(cloud: Cloud) -> None:
    cloud.remove_node(2)
    cloud.add_node(3, fqdn="node-2.example.com")
    cloud.sync()
    cloud.add_node(2)
    cloud.add_node(3)
    roles = {node_id: ["compute"] for node_id in (1, 2, 3)}
    with serve_with_login(create_nailgun("9.2", cloud.environment_id, roles)) as url:
        cloud.settings["nailgun"] = url
        assert "share data" not in str(cloud.env.sync(node=2))
    assert cloud.call_api("GET", 2, "values")["uid"] == "2"


@pytest.mark.parametrize(("fact", "has_nailgun", "code"), [("uid", False, 0), ("uid", True, 3), ("fqdn", False, 3)])
def test_false_fqdn_stops_a_stage_if_it_is_a_level_or_nailgun_denies_it(
    tmp_path: Path, cli: CommandLine, fact: str, has_nailgun: bool, code: int
) -> None:
    """Otherwise the node keeps its own documents, and nothing shows which of the two nodes is right."""
    settings = {**DEFAULT_SETTINGS, "levels": f"nodes=%{{{fact}}}", "failure_policy": "deploying,ready"}
    with (
        closing(Cloud(tmp_path / "trees", cli, settings)) as cloud,
        serve_with_login(create_nailgun("9.2", cloud.environment_id, {1: ["compute"], 2: ["compute"]})) as url,
    ):
        if has_nailgun:
            cloud.settings["nailgun"] = url
        cloud.add_node(1)
        cloud.add_node(2)
        cloud.env.sync()
        cloud.env.overrides.set("workers", 9, node=2)
        cloud.sync()
        claim_fqdn(cloud)
        for selection in (("--node", 1), ()):
            assert cloud.cli("sync", "--stage", "main", *selection).code == code
        assert cloud.read_key("workers") == [2, 9]
        assert cloud.call_api("GET", 2, "values")["uid"] == "2"


def test_level_of_a_node_that_nailgun_has_removed_is_free(cloud: Cloud) -> None:
    cloud.remove_node(2)
    cloud.add_node(3, fqdn="node-2.example.com")
    nailgun = create_nailgun("9.2", cloud.environment_id, {1: ["compute"], 3: ["compute"]})
    nailgun.get_node("3")["fqdn"] = "node-2.example.com"
    with serve_with_login(nailgun) as url:
        cloud.settings["nailgun"] = url
        cloud.sync(node=3)
    assert cloud.call_api("GET", 3, "values")["uid"] == "3"
    assert (cloud.read(3)["workers"], cloud.read(3)["nova"]["db_password"]) == (9, "old")


def test_override_is_not_called_orphaned_while_a_new_node_may_have_its_level(cloud: Cloud) -> None:
    cloud.put_overrides(2, "globals", {"raw_key": 1})
    cloud.remove_node(2)
    assert "raw_key" in cloud.cli("plan", "--node", 1).out
    cloud.add_node(3, fqdn="node-2.example.com")
    result = cloud.cli("plan", "--node", 1)
    assert (result.code, "raw_key" in result.out) == (0, False)


@pytest.mark.parametrize(
    "levels", ["nodes=%{uid}", "hosts=%{fqdn}", "cluster=%{deployment_id},nodes=%{fqdn}", "nodes=%{fqdn},ids=%{uid}"]
)
def test_changed_levels_setting_does_not_affect_a_deployment(cloud: Cloud, levels: str) -> None:
    cloud.env.overrides.set("workers", 7, node=2)
    cloud.sync()
    nodes = cloud.env.nodes.list()
    cloud.settings["levels"] = levels
    cloud.rewrite(2, workers=3)
    for stage in ("pre", "main", "post"):
        assert cloud.cli("sync", "--stage", stage).code == 0
        assert cloud.read_key("workers") == [9, 7]
    assert cloud.env.nodes.list() == nodes
