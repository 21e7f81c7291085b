"""Every output counts, plans and shows only the nodes that exist. A removed node's data is kept."""

from collections.abc import Callable
from pathlib import Path
from unittest import mock

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.stages import Stage
from configdb_sync.errors import NailgunError
from configdb_sync.fuel.nailgun.client import NailgunClient
from tests.core.deploy.conftest import FuelCloud
from tests.core.overrides.outputs import Outputs
from tests.support.overview import assert_overview_is_sum_of_nodes

pytestmark = pytest.mark.slow


@pytest.fixture
def overridden(fuel: FuelCloud) -> FuelCloud:
    """Nodes 2 and 3 have an override in their files, and node 3 has a rule of its own."""
    fuel.env.overrides.set("workers", 9, role="compute")
    fuel.env.overrides.set("nova.port", 7, node=3)
    fuel.cloud.sync()
    return fuel


def remove_node(fuel: FuelCloud, directory: Path) -> Callable[[], None]:
    """Delete node 3 in Fuel, and return a function that brings it back with its files."""
    node, tree = fuel.nailgun.get_node("3"), fuel.cloud.root / "node-3"
    fuel.nailgun.nodes.remove(node)
    moved_tree = tree.rename(directory / "removed")

    def bring_back() -> None:
        fuel.nailgun.nodes.append(node)
        moved_tree.rename(tree)

    return bring_back


def list_node_ids(fuel: FuelCloud) -> list[str]:
    return [node.id for node in fuel.env.nodes.list()]


@pytest.mark.sample("sync --stage post", "watch", "status")
@pytest.mark.parametrize(
    "command", ["sync --stage post", "sync --node 1", "watch", "status", "override set workers=1 --all --dry-run"]
)
def test_whoever_asks_nailgun_first_tells_all_outputs(overridden: FuelCloud, tmp_path: Path, command: str) -> None:
    cloud = overridden.cloud
    cloud.path(3, "globals").write_text("a: [")
    cloud.cli("sync", "--stage", "main")
    remove_node(overridden, tmp_path)
    assert "not found" not in cloud.cli(*command.split()).out

    del cloud.settings["nailgun"]  # From here on, only what was stored can tell.
    gauges = Outputs(cloud).read_gauges()
    assert (gauges["nodes"], gauges["nodes_failed"], gauges["keys_synced"]) == (2, 0, 1)
    assert_overview_is_sum_of_nodes(cloud, node_ids=[1, 2], failed_ids=[])
    assert "node 3" not in cloud.cli("status").err
    assert cloud.cli("status", "-f", "json").json["environments"][0]["status"] == "ACTIVE"
    assert list_node_ids(overridden) == ["1", "2"]
    assert [list(status.nodes) for status in cloud.env.overrides.list()] == [["2"], []]
    result = cloud.env.overrides.set("workers", 5, role="compute", dry_run=True)
    assert ([change.node_ids for change in result.value_changes], list(result.node_ids)) == ([["2"]], ["2"])
    assert (cloud.env.plan().missing_ids, cloud.sync(stage=Stage.MAIN).missing_ids) == ((), ())
    for query in ("find fqdn", "diff --key fqdn"):
        output = cloud.cli(*query.split())
        assert ("node-2" in output.out, "node-3" in output.out, output.err) == (True, False, ""), query
    assert "node-failed" not in cloud.cli("watch").out


def test_exported_page_has_no_document_of_a_removed_node(overridden: FuelCloud, tmp_path: Path) -> None:
    remove_node(overridden, tmp_path)
    overridden.cloud.cli("status", "--html", tmp_path / "page.html")
    page = (tmp_path / "page.html").read_text()
    assert ("nodes=2" in page, "nodes=3" in page) == (True, False)


def test_plan_omits_a_removed_node_at_once(overridden: FuelCloud, tmp_path: Path) -> None:
    remove_node(overridden, tmp_path)
    assert "Not found" not in overridden.cloud.cli("plan").out


def test_data_of_a_removed_node_is_kept_until_it_is_forgotten(overridden: FuelCloud, tmp_path: Path) -> None:
    cloud = overridden.cloud
    cloud.env.config.override({"external_ntp": "b"}, node=3)
    remove_node(overridden, tmp_path)
    cloud.sync()
    lookup = cloud.cli("find", "nova.port", "--node", "node-3.example.com")
    assert ("7" in lookup.out, "old data of removed nodes: 3" in lookup.err) == (True, True)
    assert "Status:    removed" in cloud.cli("node", "show", 3).out
    assert ("external_ntp",) in [status.key for status in cloud.env.overrides.list()]
    assert "node 3 was removed" in cloud.cli("override", "set", "workers=1", "--node", 3).err
    assert 'external_ntp = "b" in astute' in cloud.cli("node", "replace", "node-3.example.com", 2, "--dry-run").out
    assert "not found" not in cloud.cli("override", "unset", "nova.port", "--node", "node-3.example.com", "--sync").out

    assert cloud.env.nodes.forget(remove=True, remove_overrides=True).forgotten_ids == ("3",)
    assert [status.key for status in cloud.env.overrides.list()] == [("workers",)]
    assert_overview_is_sum_of_nodes(cloud, node_ids=[1, 2])


def test_node_that_comes_back_gets_what_it_has_missed(overridden: FuelCloud, tmp_path: Path) -> None:
    cloud = overridden.cloud
    bring_back = remove_node(overridden, tmp_path)
    cloud.cli("status")
    cloud.env.overrides.unset("workers", role="compute")
    cloud.sync(node=2)
    bring_back()
    assert_overview_is_sum_of_nodes(cloud, node_ids=[1, 2, 3])
    assert Outputs(cloud).read_gauges()["keys_pending"] == 1
    cloud.sync()
    assert (cloud.read(3)["workers"], cloud.read(3)["nova"]["port"]) == (2, 7)


def test_node_that_is_offline_or_unreadable_still_exists(overridden: FuelCloud) -> None:
    overridden.nailgun.get_node("2")["online"] = False
    overridden.cloud.remove_node(2)
    overridden.cloud.path(3).write_text("a: [")
    for command in ("sync", "watch"):
        overridden.cloud.cli(command)
    assert_overview_is_sum_of_nodes(overridden.cloud, node_ids=[1, 2, 3], failed_ids=[3])
    assert list_node_ids(overridden) == ["1", "2", "3"]


def test_no_node_is_removed_without_a_reply_from_nailgun(overridden: FuelCloud, tmp_path: Path) -> None:
    remove_node(overridden, tmp_path)
    with mock.patch.object(NailgunClient, "list_nodes", side_effect=NailgunError("down")):
        for command in ("sync", "watch"):
            overridden.cloud.cli(command)
        assert_overview_is_sum_of_nodes(overridden.cloud, node_ids=[1, 2, 3])


def test_forgotten_node_that_had_an_override_is_not_counted_without_nailgun(
    overridden: FuelCloud, tmp_path: Path
) -> None:
    cloud = overridden.cloud
    del cloud.settings["nailgun"]
    bring_back = remove_node(overridden, tmp_path)
    assert cloud.sync().missing_ids == ("3",)
    assert_overview_is_sum_of_nodes(cloud, node_ids=[1, 2, 3])
    assert cloud.cli("node", "forget", "--delete", "--remove-overrides").code == ExitCode.OK
    assert_overview_is_sum_of_nodes(cloud, node_ids=[1, 2])
    bring_back()
    cloud.sync()
    assert_overview_is_sum_of_nodes(cloud, node_ids=[1, 2, 3])
    assert cloud.read(3)["nova"]["port"] == 1
