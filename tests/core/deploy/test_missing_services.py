"""An option goes only to the nodes that have its service, so that no task of Fuel fails because of it."""

from collections.abc import Iterator
from pathlib import Path
from unittest import mock

import pytest

from configdb_sync.api import ExitCode, SettingsError
from tests.core.deploy.conftest import NEW_OPTION, FuelCloud, format_option_key, open_fuel_cloud
from tests.support.command_line import CommandLine

pytestmark = pytest.mark.slow

KEY = format_option_key(NEW_OPTION)


@pytest.fixture
def fuel(tmp_path: Path, cli: CommandLine) -> Iterator[FuelCloud]:
    with open_fuel_cloud(tmp_path, cli, "9.2", ["controller", "compute", "mongo", "cinder"]) as cloud:
        yield cloud


def deploy_changes(fuel: FuelCloud) -> str:
    return str(fuel.engine.transactions[fuel.engine.deploy_changes()].fields["status"])


def list_nodes_with_option(fuel: FuelCloud) -> list[int]:
    return [node["id"] for node in fuel.nailgun.nodes if "nova_config" in fuel.read_configuration(node["id"])]


def test_option_for_all_nodes_survives_deploy_changes_and_a_scale_out(fuel: FuelCloud) -> None:
    result = fuel.cloud.cli("override", "set", f"{KEY}=4", "--all")
    assert "is skipped on nodes where its service has not been seen (nodes 3, 4)" in result.out + result.err
    assert fuel.deploy().deployed_ids == ("1", "2")
    for role in ("compute", "ceph-osd", "plugin-role"):
        fuel.add_new_node(role)
    assert (deploy_changes(fuel), list_nodes_with_option(fuel)) == ("ready", [1, 2, 5])
    assert fuel.get_node(5).options[NEW_OPTION] == 4


def test_node_without_the_service_does_not_list_the_rule_as_one_that_reaches_no_node(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(KEY, 4, all_nodes=True)
    for command in ("node show 3", "override list --node 3 --details", "override list --role mongo"):
        assert NEW_OPTION not in fuel.cloud.cli(*command.split()).out
    assert [list(status.nodes) for status in fuel.env.overrides.list(node=[2, 3])] == [["2"]]
    fuel.env.overrides.set(KEY, 5, node=3, new_node=True)
    assert [status.value for status in fuel.env.overrides.list(node=3)] == [5]


def test_option_that_would_reach_no_node_is_refused(fuel: FuelCloud) -> None:
    with pytest.raises(SettingsError, match="has not been seen on nodes 3, 4"):
        fuel.env.overrides.set(KEY, 4, node=[3, 4])
    fuel.env.overrides.set(KEY, 4, node=[2, 3])
    fuel.env.overrides.set(KEY, 4, role="mongo", new_node=True)
    assert deploy_changes(fuel) == "ready"


def test_node_of_another_plugins_role_gets_the_option_once_its_file_is_seen(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(KEY, 4, all_nodes=True)
    node_id = fuel.add_new_node("plugin-role")
    fuel.engine.actions["update_hosts"] = lambda _: fuel.install(node_id, ["nova_config"])
    assert (deploy_changes(fuel), list_nodes_with_option(fuel)) == ("ready", [1, 2, node_id])
    assert str(fuel.env.overrides.list()[0].nodes[str(node_id)].deployment) == "not deployed"


def test_file_that_appears_later_is_noticed_although_no_setting_has_changed(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(KEY, 4, all_nodes=True)
    for _ in range(2):
        fuel.cloud.sync()
    fuel.install(4, ["nova_config"])
    fuel.cloud.sync()
    assert list_nodes_with_option(fuel) == [1, 2, 4]


@pytest.mark.parametrize("is_raw", [False, True])
def test_whole_mapping_is_divided_by_service(fuel: FuelCloud, *, is_raw: bool) -> None:
    block = {name: {NEW_OPTION: {"value": 4}} for name in ("nova_config", "cinder_config")}
    if is_raw:
        fuel.cloud.put_overrides(None, "override/node", {"configuration": block})
    else:
        fuel.env.overrides.set("configuration", block, all_nodes=True)
    assert deploy_changes(fuel) == "ready"
    assert [sorted(fuel.read_configuration(node_id)) for node_id in (2, 3, 4)] == [
        ["nova_config"],
        [],
        ["cinder_config"],
    ]
    assert "3" not in fuel.list_remaining()


def test_first_sync_removes_what_an_earlier_release_wrote_and_leaves_nothing_to_deploy(fuel: FuelCloud) -> None:
    # The version is part of a node's fingerprint, so the first sync after an upgrade examines every node.
    with (
        mock.patch("configdb_sync.core.sync.read.fingerprint.__version__", "0.1.1"),
        mock.patch("configdb_sync.core.overrides.options.node_services._ALL_TYPES", frozenset()),
    ):
        fuel.env.overrides.set(KEY, 4, all_nodes=True)
        fuel.cloud.sync()
        assert deploy_changes(fuel) == "error"
    fuel.cloud.sync()
    assert (list_nodes_with_option(fuel), deploy_changes(fuel)) == ([1, 2], "ready")
    assert fuel.list_remaining() == ["1", "2"]
    assert fuel.cloud.cli("plan").code == ExitCode.OK


class TestMappingFromOneLeaf:
    @pytest.fixture(autouse=True)
    def _add_readers(self, fuel: FuelCloud) -> None:
        fuel.add_task("limits", ("compute",), None, "$a = hiera('limits', {GET => 9})\n$b = hiera_hash('extra', {})\n")

    def test_is_refused_if_a_task_reads_it_by_first_match(self, fuel: FuelCloud) -> None:
        with pytest.raises(SettingsError, match="the task limits may use this partial mapping") as caught:
            fuel.env.overrides.set("limits.POST", 5, all_nodes=True, new_key=True)
        assert "give the whole mapping" in str(caught.value.hint)

    def test_is_refused_even_if_other_nodes_have_the_mapping(self, fuel: FuelCloud) -> None:
        fuel.env.overrides.set("limits", {"GET": 1, "POST": 1}, node=1, new_key=True)
        with pytest.raises(SettingsError, match="on node 2"):
            fuel.env.overrides.set("limits.POST", 5, all_nodes=True)

    def test_is_accepted_if_it_is_merged(self, fuel: FuelCloud) -> None:
        assert not fuel.env.overrides.set("extra.a", 5, role="compute", new_key=True).warnings

    def test_gets_a_warning_when_the_whole_mapping_is_removed(self, fuel: FuelCloud) -> None:
        fuel.env.overrides.set("limits", {"GET": 1, "POST": 1}, role="compute")
        fuel.env.overrides.set("limits.POST", 5, node=2)
        warnings = fuel.env.overrides.unset("limits", role="compute").warnings
        assert [warning.kind for warning in warnings] == ["partial-mapping"]

    def test_needs_consent_without_manifests(self, fuel: FuelCloud) -> None:
        del fuel.cloud.settings["manifests"]
        fuel.env.overrides.set("limits", {"GET": 1, "POST": 1}, node=1, new_key=True)
        with pytest.raises(SettingsError, match=r"on node 2.*select only the nodes that have limits"):
            fuel.env.overrides.set("limits.POST", 5, all_nodes=True)
        assert not fuel.env.overrides.set("limits.POST", 5, node=1).warnings
        warnings = fuel.env.overrides.set("limits.POST", 5, all_nodes=True, new_key=True).warnings
        assert [warning.kind for warning in warnings] == ["partial-mapping"]
