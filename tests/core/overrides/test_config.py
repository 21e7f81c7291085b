"""Raw documents beside rules."""

from typing import Any

import pytest

from configdb_sync.api import Secret
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.edits import NotOverriddenError
from configdb_sync.core.overrides.model.rule_set import DamagedRulesError
from configdb_sync.core.overrides.tracking.states import State
from configdb_sync.core.overrides.validate.values import TypeMismatchError
from configdb_sync.errors import SettingsError, UnavailableError
from tests.support.cloud import Cloud

pytestmark = pytest.mark.slow

sqlite_only = pytest.mark.parametrize("server", ["sqlite"])


@pytest.mark.slow
def test_raw_override_and_a_rule_share_a_block(cloud: Cloud) -> None:
    cloud.env.overrides.set("nova.port", 2, all_nodes=True)
    (status,) = cloud.env.config.override({"nova.db_password": "raw"}, node="Server 2").statuses
    assert (status.nodes["2"].state, cloud.read_effective(2)["nova"]) == (
        State.PENDING,
        {"db_password": "raw", "port": 2},
    )
    cloud.env.config.remove_override("nova.db_password", node=2)
    assert cloud.read_effective(2)["nova"] == {"db_password": "old", "port": 2}


@pytest.mark.slow
@sqlite_only
def test_raw_override_equal_to_a_rule_stays_when_the_rule_is_removed(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 4, all_nodes=True)
    cloud.env.config.override({"workers": 4}, node=2)
    cloud.env.overrides.unset("workers", all_nodes=True)
    cloud.sync()
    assert cloud.read_key("workers") == [2, 4]


@pytest.mark.slow
@sqlite_only
def test_writing_back_a_document_does_not_turn_rules_into_raw_overrides(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 4, all_nodes=True)
    document = cloud.env.config.get("astute", level="nodes=2", kind="overrides")
    cloud.env.config.override([(None, document | {"extra": 1})], data_source="astute", node=2)
    cloud.env.overrides.unset("workers", all_nodes=True)
    assert cloud.read_overrides(2) == {"extra": 1}


@pytest.mark.slow
@sqlite_only
def test_rm_override_keeps_rendered_blocks(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 4, all_nodes=True)
    cloud.env.config.override({"nova.port": 2}, node=2)
    with pytest.raises(NotOverriddenError, match="override unset"):
        cloud.env.config.remove_override("workers", node=2)
    cloud.env.config.remove_override(all_keys=True, data_source="astute", node=2)
    assert cloud.read_overrides(2) == {"workers": 4}


@pytest.mark.slow
@sqlite_only
def test_environment_level_override_is_rendered_at_once(cloud: Cloud) -> None:
    assert "configdb-sync sync" in cloud.cli("config", "override", "--set", "workers=4").out
    assert cloud.read_effective(2)["workers"] == 4


@sqlite_only
def test_nested_key_that_is_overridden_for_the_environment_keeps_its_siblings(cloud: Cloud) -> None:
    assert cloud.cli("config", "override", "--set", "nova.port=4").code == ExitCode.OK
    assert cloud.cli("config", "override", "--node", 2, "--set", "nova.port=5").code == ExitCode.OK
    assert [cloud.read_effective(node)["nova"] for node in (1, 2)] == [
        {"db_password": "old", "port": port} for port in (4, 5)
    ]


@pytest.mark.slow
@sqlite_only
def test_raw_override_of_a_nested_key_in_override_node_copies_the_rest_of_the_block(cloud: Cloud) -> None:
    result = cloud.env.config.override({"nova.port": 2}, data_source="override/node", node=2)
    assert result.statuses[0].has_effect
    assert cloud.read_overrides(2, "override/node") == {"nova": {"db_password": "old", "port": 2}}
    cloud.env.config.remove_override("nova.port", node=2)
    assert cloud.read_overrides(2, "override/node") == {}


@pytest.mark.slow
@sqlite_only
def test_setting_a_value_renders_the_rules_again(cloud: Cloud) -> None:
    cloud.env.config.set("astute", "block", {"a": 1, "b": 1}, new_key=True)
    cloud.env.overrides.set("block.a", 2, all_nodes=True)
    cloud.env.config.set("astute", "block.b", 3)
    assert cloud.read_effective(2)["block"] == {"a": 2, "b": 3}


@pytest.mark.slow
@sqlite_only
def test_setting_a_nested_value_copies_the_rest_of_the_inherited_block(cloud: Cloud) -> None:
    config = cloud.env.config
    config.set("astute", "block", {"root": 1}, new_key=True)
    config.set("astute", "block.own", 2, level="nodes=9", new_key=True, new_node=True)
    assert config.get("astute", "block", level="nodes=9", kind="values") == {"root": 1, "own": 2}
    config.override({"block.root": 9}, node=1)
    config.remove_override("block.root", node=1)
    assert cloud.read_overrides(1) == {}


@pytest.mark.slow
@sqlite_only
def test_dry_run_and_rejected_changes_write_nothing(cloud: Cloud) -> None:
    cloud.command_line.pop_writes()
    (change,) = cloud.env.config.override({"workers": 4}, role="compute", dry_run=True).value_changes
    assert (change.before, change.after, change.node_ids) == (2, 4, ["2"])
    with pytest.raises(TypeMismatchError):
        cloud.env.config.override({"workers": 4, "nova.port": "2"}, node=2)
    with pytest.raises(SettingsError, match="twice"):
        cloud.env.config.override({"nova": {}, "nova.port": 2}, node=2)
    for command in (
        "config override -t json -v {}",
        "config set -t json -v {}",
        "config rm-override --all-keys",
    ):
        result = cloud.cli(*command.split(), "-r", "bookkeeping")
        assert result.code == ExitCode.USAGE
        assert "reserved" in result.err
    assert cloud.command_line.pop_writes() == []


@pytest.mark.slow
@sqlite_only
def test_raw_change_is_rejected_if_the_rules_document_is_missing(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 4, node=1)
    cloud.put_overrides(None, "bookkeeping", {})
    with pytest.raises(DamagedRulesError):
        cloud.env.config.override({"nova.port": 2}, node=2)
    assert cloud.read_overrides(None, "bookkeeping") == cloud.read_overrides(2) == {}
    assert [type(error) for error in cloud.env.history.list().errors] == [DamagedRulesError]


@pytest.mark.slow
@sqlite_only
def test_partial_write_is_recorded_and_can_be_undone(cloud: Cloud) -> None:
    put_overrides = ConfigDBClient.put_overrides

    def fail_for_node_2(client: ConfigDBClient, env: int, levels: Any, *args: Any, **kwargs: Any) -> None:
        if levels == (("nodes", "2"),):
            raise UnavailableError("down")
        put_overrides(client, env, levels, *args, **kwargs)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(ConfigDBClient, "put_overrides", fail_for_node_2)
        assert cloud.env.config.override({"workers": 4}, node=[1, 2]).errors
    assert cloud.read_overrides(1) == {"workers": 4}
    cloud.env.history.undo()
    assert cloud.read_overrides(1) == {}


@pytest.mark.slow
@sqlite_only
def test_sensitive_values_are_masked(cloud: Cloud) -> None:
    values = {"nova.port": Secret(987654321), "pins": Secret(["CANARY"])}
    cloud.env.overrides.set_many(values, node=2, new_key=True)
    cloud.sync()
    for command in (
        "config get -r bookkeeping",
        "config get -r bookkeeping --show-lookup",
        "config get -r bookkeeping --level nodes=2",
        "find nova --stored -c value",
        "diff -r astute --level nodes=2",
        "history show 1",
        "history show 1 -f json",
        "history undo last",
        "history show 1 -r astute --level nodes=2",
    ):
        result = cloud.cli(*command.split())
        assert "<masked" in result.out, (command, result.err)
        assert "CANARY" not in result.out + result.err
        assert "987654321" not in result.out + result.err


@sqlite_only
def test_find_shows_no_sensitive_value_after_the_rules_are_lost(cloud: Cloud) -> None:
    cloud.env.overrides.set("motd", Secret("CANARY"), node=1, new_key=True)
    cloud.put_overrides(None, "bookkeeping", {})
    with pytest.raises(DamagedRulesError):
        cloud.env.find_stored("motd")


@pytest.mark.slow
@sqlite_only
def test_find_masks_a_copy_of_an_item_of_a_sensitive_list(cloud: Cloud) -> None:
    cloud.env.overrides.set("users", Secret([{"pin": "CANARY"}]), node=1, new_key=True)
    cloud.rewrite(1, first_pin="CANARY")
    cloud.sync()
    (match,) = cloud.env.find_stored("first_pin").matches
    assert "CANARY" not in match.value


def test_rule_that_replaces_a_synced_raw_override_starts_as_synced(cloud: Cloud) -> None:
    cloud.put_overrides(1, "astute", {"nova": {"db_password": "old", "port": 2}})
    cloud.sync()
    cloud.env.config.remove_override("nova", node=1)
    cloud.env.overrides.set("nova.port", 2, node=1)
    assert [str(status.nodes["1"]) for status in cloud.env.overrides.list()] == ["synced"]


def test_raw_override_that_another_tool_has_replaced_loses_its_author(cloud: Cloud) -> None:
    cloud.env.config.override({"workers": 4}, data_source="astute", node=2, reason="ticket 7")
    assert [status.to_output().reason for status in cloud.env.overrides.list()] == ["ticket 7"]
    cloud.put_overrides(2, "astute", {"workers": 8})
    assert [status.to_output().author for status in cloud.env.overrides.list()] == ["another tool"]
