"""A held node keeps its values, whatever happens to the overrides that overlap the held keys."""

import json
from collections.abc import Callable
from contextlib import closing
from typing import Any
from unittest import mock

import pytest

from configdb_sync.api import ExitCode, Secret
from configdb_sync.api.wiring.override_access import open_view
from configdb_sync.api.wiring.tracking import open_tracker
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.tracking.deployed_overrides import decode_versions
from configdb_sync.core.sync.write.apply import NodeApplier
from configdb_sync.infrastructure.store.erasure import delete_stored_diffs
from tests.core.deploy.conftest import FuelCloud

pytestmark = pytest.mark.slow

MAPPING: dict[str, Any] = {"db_password": "old", "port": 4}


def write_raw(fuel: FuelCloud, value: dict[str, Any], *options: object) -> None:
    arguments = ("--key", "nova", "--type", "json", "--value-file", "-", *options)
    result = fuel.cloud.cli("config", "override", *arguments, stdin=json.dumps(value))
    assert result.code == ExitCode.OK, result.err


def remove_raw(fuel: FuelCloud, *options: object) -> None:
    assert fuel.cloud.cli("config", "rm-override", "--key", "nova", *options).code == ExitCode.OK


def fail_rollout(fuel: FuelCloud) -> None:
    """Run a rollout whose task fails on its first node."""
    fuel.engine.failing.update((node_id, "logging") for node_id in "123")
    assert fuel.env.deploy().failures
    fuel.engine.failing.clear()


def fail_port(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("nova.port", 999, all_nodes=True)
    fail_rollout(fuel)


def list_ports(fuel: FuelCloud) -> list[int]:
    """Sync, and return what a first-match lookup of ``nova`` gives on each node."""
    assert not fuel.cloud.sync().failures
    node_ids = [node["id"] for node in fuel.nailgun.nodes]
    return [
        (fuel.cloud.read(node_id) | fuel.cloud.read(node_id, "override/node"))["nova"]["port"] for node_id in node_ids
    ]


def add_compute(fuel: FuelCloud) -> None:
    fuel.add_new_node("compute")
    fuel.engine.deploy_changes()


def read_rules(fuel: FuelCloud) -> RuleSet:
    with open_view(fuel.env.session, fuel.env.id) as view:
        return view.read_rules()


def list_stored_values(fuel: FuelCloud) -> list[Any]:
    with open_tracker(fuel.env.session, fuel.env.id) as tracker:
        versions = decode_versions(tracker.store.load_versions()).values()
    return sorted(override.target for version in versions for override in version.copies.rules)


def delete_versions(fuel: FuelCloud) -> None:
    with closing(fuel.env.session.open_database()) as database:
        delete_stored_diffs(database, fuel.env.id, ())


EDITS: dict[str, Callable[[FuelCloud], object]] = {
    "removed": remove_raw,
    "replaced": lambda fuel: write_raw(fuel, MAPPING | {"port": 5}),
    "removed by another tool": lambda fuel: fuel.cloud.put_overrides(None, "astute", {}),
    "replaced by another tool": lambda fuel: fuel.cloud.put_overrides(None, "astute", {"nova": {"port": 5}}),
    "hidden in another file": lambda fuel: fuel.cloud.put_overrides(None, "override/node", {"nova": {"port": 5}}),
    "hidden by a rule": lambda fuel: fuel.env.overrides.set("nova", MAPPING | {"port": 5}, role="compute"),
}


@pytest.mark.parametrize("edit", EDITS)
@pytest.mark.sample("removed", "hidden in another file")
def test_raw_override_under_a_failed_rule_is_kept(fuel: FuelCloud, edit: str) -> None:
    write_raw(fuel, MAPPING)
    fuel.deploy()
    fail_port(fuel)
    EDITS[edit](fuel)
    add_compute(fuel)
    assert list_ports(fuel) == [4] * 4


@pytest.mark.parametrize(
    ("options", "held_ports"), [((), [4] * 4), (("--node", "2,3"), [1, 4, 4, 1])], ids=["environment", "nodes"]
)
def test_failed_removal_of_a_raw_override_is_held_until_a_retry(
    fuel: FuelCloud, options: tuple[str, ...], held_ports: list[int]
) -> None:
    write_raw(fuel, MAPPING, *options)
    fuel.deploy()
    remove_raw(fuel, *options)
    fail_rollout(fuel)
    add_compute(fuel)
    assert list_ports(fuel) == held_ports
    assert "the removal of nova.port failed" in fuel.cloud.cli("status").err
    fuel.deploy(retry=True)
    assert (list_ports(fuel), read_rules(fuel).holds) == ([1] * 4, ())


@pytest.mark.parametrize(("key", "value"), [("nova", MAPPING | {"port": 5}), ("nova.port", 5)])
@pytest.mark.sample("nova.port-5")
def test_removal_of_a_rule_that_shadows_a_raw_override_is_deployed(fuel: FuelCloud, key: str, value: Any) -> None:
    write_raw(fuel, MAPPING)
    fuel.env.overrides.set(key, value, all_nodes=True)
    fuel.deploy()
    fuel.env.overrides.unset(key, all_nodes=True)
    assert (fuel.deploy().deployed_ids, list_ports(fuel)) == (("1", "2", "3"), [4] * 3)


def test_corrected_value_waits_for_a_rollout_and_a_return_deletes_the_hold(fuel: FuelCloud) -> None:
    fail_port(fuel)
    fuel.env.overrides.set("nova.port", 5, all_nodes=True)
    assert list_ports(fuel) == [1] * 3
    assert "nova.port is held until a rollout succeeds" in " ".join(fuel.cloud.cli("status").err.split())
    (row,) = (
        row for row in fuel.cloud.cli("override", "list", "-f", "json").json["overrides"] if row["kind"] == "rule"
    )
    assert ([group["state"] for group in row["states"]], row["progress"]) == (["blocked"], "held on 3 of 3")
    fuel.env.overrides.unset("nova.port", all_nodes=True)
    fuel.env.overrides.set("nova.port", 6, all_nodes=True)
    assert list_ports(fuel) == [6] * 3


def test_held_rule_does_not_expire(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("nova", MAPPING, all_nodes=True, duration="1h")
    fuel.deploy()
    fail_port(fuel)
    fuel.cloud.clock.advance(7200)
    assert list_ports(fuel) == [4] * 3


@pytest.mark.parametrize("route", ["expiry", "another tool"])
def test_failed_value_that_comes_back_without_a_command_is_held(fuel: FuelCloud, route: str) -> None:
    fail_port(fuel)
    if route == "expiry":
        fuel.env.overrides.set("nova.port", 4, all_nodes=True, duration="1h")
        fuel.deploy()
        fuel.cloud.clock.advance(7200)
    else:
        fuel.env.overrides.unset("nova.port", all_nodes=True)
        write_raw(fuel, MAPPING)
        fuel.deploy()
        fuel.cloud.put_overrides(None, "astute", {"nova": MAPPING | {"port": 999}})
    assert list_ports(fuel) == [4] * 3
    assert "nova.port = 999 failed" in fuel.cloud.cli("status").err


def test_failed_value_does_not_reach_a_node_that_has_passed_with_another(fuel: FuelCloud) -> None:
    fail_port(fuel)
    fuel.env.overrides.set("nova.port", 5, node=3, duration="1h")
    fuel.env.deploy(node=3)
    fuel.cloud.clock.advance(7200)
    assert list_ports(fuel) == [1, 1, 5]


def test_sync_notices_that_another_tool_has_removed_the_failed_value(fuel: FuelCloud) -> None:
    fuel.cloud.put_overrides(None, "astute", {"nova": MAPPING})
    fail_rollout(fuel)
    fuel.cloud.put_overrides(None, "astute", {})
    assert (list_ports(fuel), read_rules(fuel).holds) == ([1] * 3, ())
    assert "nova.port = " not in fuel.cloud.cli("status").err


def test_replacement_of_the_only_failed_node_does_not_get_the_value(fuel: FuelCloud) -> None:
    node_id = fuel.add_new_node("cinder")
    fuel.engine.deploy_changes()
    fuel.env.overrides.set("nova.port", 999, role="cinder")
    fuel.engine.failing.add((str(node_id), "logging"))
    assert fuel.env.deploy().failures
    fuel.engine.failing.clear()
    fuel.add_new_node("compute")
    fuel.nailgun.nodes.remove(fuel.nailgun.get_node(str(node_id)))
    fuel.cloud.remove_node(node_id)
    fuel.engine.deploy_changes()
    fuel.add_new_node("cinder")
    fuel.engine.deploy_changes()
    assert list_ports(fuel) == [1] * 5


def test_copy_of_a_secret_raw_override_is_masked(fuel: FuelCloud) -> None:
    secret = "Tr0ub4dor-and-more"
    fuel.cloud.put_overrides(None, "astute", {"api_password": secret})
    fuel.deploy()
    fuel.cloud.put_overrides(None, "astute", {})
    fail_rollout(fuel)
    result = fuel.cloud.cli("config", "get", "-r", "bookkeeping", "-f", "json")
    assert ('"copies"' in result.out, secret in result.out) == (True, False)


class TestStoredVersions:
    def test_are_written_before_the_file(self, fuel: FuelCloud) -> None:
        fuel.env.overrides.set("nova.port", 4, all_nodes=True)
        with (
            mock.patch.object(NodeApplier, "write_files", side_effect=KeyboardInterrupt),
            pytest.raises(KeyboardInterrupt),
        ):
            fuel.cloud.sync()
        assert list_stored_values(fuel) == [4]

    def test_are_deleted_once_no_node_can_use_them(self, fuel: FuelCloud) -> None:
        for port in (4, 5, 6, 7):
            fuel.env.overrides.set("nova.port", port, all_nodes=True)
            fuel.cloud.sync()
            if port == 4:
                fuel.deploy()
        assert list_stored_values(fuel) == [4, 7]

    def test_are_erased_by_a_purge_like_the_copies_in_a_hold(self, fuel: FuelCloud) -> None:
        secret = "Tr0ub4dor-and-more"
        fuel.env.overrides.set("nova.db_password", Secret(secret), all_nodes=True)
        write_raw(fuel, {"db_password": secret, "port": 4})
        fuel.deploy()
        fuel.env.overrides.set("nova", MAPPING | {"port": 5}, all_nodes=True, replace=True)
        fail_rollout(fuel)
        assert secret in str(read_rules(fuel).to_document()["holds"])
        for command in ("create acme", f"move admin acme --env {fuel.env.id} -r astute", "delete acme --retention 0"):
            assert fuel.cloud.command_line("tenant", *command.split()).code == ExitCode.OK
        fuel.cloud.clock.advance(86400)
        assert fuel.cloud.command_line("tenant", "purge", "--clock-is-right").code == ExitCode.OK
        assert (secret in str(read_rules(fuel).to_document()), list_stored_values(fuel)) == (False, [])

    @pytest.mark.parametrize("kind", ["rule", "raw"])
    def test_that_are_missing_are_replaced_by_a_former_rule(
        self, fuel: FuelCloud, kind: str, caplog: pytest.LogCaptureFixture
    ) -> None:
        def set_port(port: int) -> None:
            if kind == "rule":
                fuel.env.overrides.set("nova.port", port, all_nodes=True)
                fuel.cloud.sync()
            else:
                fuel.cloud.put_overrides(None, "astute", {"nova": MAPPING | {"port": port}})

        set_port(4)
        fuel.deploy()
        set_port(999)
        delete_versions(fuel)
        fail_rollout(fuel)
        assert "is not on record" not in caplog.text
        add_compute(fuel)
        assert list_ports(fuel) == [4] * 4
