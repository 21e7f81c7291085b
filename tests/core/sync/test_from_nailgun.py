"""Syncs from Nailgun's deployment data, and later syncs from the nodes' files."""

import json
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.errors import ConnectionLostError
from tests.core.sync.helpers import delete_local_records, get_effective, get_values, remove_override, set_override
from tests.support.command_line import CommandLine, snapshot_contents
from tests.support.nailgun import Nailgun, load_nailgun, serve_with_login


@pytest.fixture
def mitaka(needs_real_data: None) -> Iterator[Nailgun]:
    """Environment 16 of Nailgun 9.0.1."""
    server = load_nailgun("9.0.1").set_all_statuses("ready")
    with serve_with_login(server):
        yield server


@pytest.fixture
def newton(needs_real_data: None) -> Iterator[Nailgun]:
    """Environment 7 of Newton's Nailgun."""
    server = load_nailgun("newton").set_all_statuses("ready")
    with serve_with_login(server):
        yield server


def run_from_nailgun(cli: CommandLine, nailgun: Nailgun, *options: object, command: str = "sync") -> Any:
    """Run ``sync`` or ``plan`` with Nailgun as the source, check that it succeeds, and return its JSON output."""
    result = cli(
        command, "--env", nailgun.env, "--from", "nailgun", "--nailgun", nailgun.url, "--format", "json", *options
    )
    assert result.code == ExitCode.OK, result.out + result.err
    return result.json


def get_notes(report: Any, node_id: str) -> list[str]:
    return next(list(node["notes"]) for node in report["nodes"] if node["node"] == node_id)


class TestFuel9:
    def test_plan_changes_nothing(self, cli: CommandLine, mitaka: Nailgun) -> None:
        plan = run_from_nailgun(cli, mitaka, command="plan")
        assert {node["node"] for node in plan["nodes"]} == {"46", "47", "48"}  # The master is not a node.
        assert (plan["uploads"], plan["writes"]) == (3, 0)
        assert {document["data_source"] for node in plan["nodes"] for document in node["documents"]} == {"astute"}
        assert cli.pop_writes() == []
        assert run_from_nailgun(cli, mitaka, command="plan")["digest"] == plan["digest"]

    def test_data_goes_to_astute_and_second_run_sends_nothing(self, cli: CommandLine, mitaka: Nailgun) -> None:
        run_from_nailgun(cli, mitaka)
        for node in ("46", "47", "48"):
            assert get_values(cli, "astute", node, env=16) == mitaka.get_deployment_data(node)
        cli.pop_writes()
        assert run_from_nailgun(cli, mitaka)["uploads"] == 0
        assert cli.pop_writes() == []

    def test_status_explains_that_no_node_files_were_synced(self, cli: CommandLine, mitaka: Nailgun) -> None:
        run_from_nailgun(cli, mitaka, "--node", "47")
        result = cli("status")
        assert "unknown until its nodes' files are synced" in result.err
        assert "Nailgun" in result.err

    def test_one_node_can_be_selected(self, cli: CommandLine, mitaka: Nailgun) -> None:
        report = run_from_nailgun(cli, mitaka, "--node", "node-47.example.com")
        assert [node["node"] for node in report["nodes"]] == ["47"]
        assert report["uploads"] == 1

    def test_nodes_with_missing_or_contradictory_data_do_not_stop_the_others(
        self, cli: CommandLine, mitaka: Nailgun
    ) -> None:
        """A node without data or with a doubtful identity must not affect the others."""
        mitaka.deployment = [item for item in mitaka.deployment if item["uid"] != "46"]
        mitaka.get_deployment_data("47")["fqdn"] = "another.example.com"
        result = cli("sync", "--env", 16, "--from", "nailgun", "--nailgun", mitaka.url)
        assert result.code == ExitCode.PARTIAL
        assert "no deployment data" in result.out
        assert "has no node another.example.com" in result.out
        assert get_values(cli, "astute", "48", env=16) == mitaka.get_deployment_data("48")

    def test_files_take_precedence_over_an_earlier_upload(
        self, cli: CommandLine, mitaka: Nailgun, environment: Callable[[int], Path]
    ) -> None:
        """Where the files differ from Nailgun's data, they win without ambiguity."""
        mitaka.get_deployment_data("46")["debug"] = "nailgun's"
        mitaka.get_deployment_data("46")["only_nailgun"] = {"a": 1}
        run_from_nailgun(cli, mitaka)
        set_override(cli, "astute", "46", "puppet_debug", False, env=16)
        nodes_dir = environment(16)
        before = snapshot_contents(nodes_dir)
        result = cli("sync", "--env", 16, "--from", nodes_dir, "--format", "json")
        assert result.code == ExitCode.OK, result.out + result.err
        values = get_values(cli, "astute", "46", env=16)
        assert values["debug"] is False
        assert "only_nailgun" not in values
        assert values["puppet_debug"] is True
        changed_paths = [
            path for path, attributes in snapshot_contents(nodes_dir).items() if attributes != before[path]
        ]
        assert changed_paths == ["node-46/etc/fuel/cluster/16/astute.yaml"]

    def test_rule_applies_to_nailguns_data_and_later_to_the_node_files(
        self, cli: CommandLine, mitaka: Nailgun, environment: Callable[[int], Path]
    ) -> None:
        """Before the nodes exist, a rule must already follow Fuel's changes to the rest of its block."""
        run_from_nailgun(cli, mitaka, "--node", "46")
        assert cli("override", "set", "syslog.syslog_port=1514", "--env", 16, "--all").code == ExitCode.OK
        mitaka.get_deployment_data("46")["syslog"]["syslog_server"] = "logs.example.com"
        assert run_from_nailgun(cli, mitaka)["writes"] == 0
        for node in ("46", "47", "48"):
            expected = mitaka.get_deployment_data(node)["syslog"] | {"syslog_port": "1514"}
            assert get_effective(cli, "astute", node, env=16)["syslog"] == expected
            assert get_values(cli, "astute", node, env=16) == mitaka.get_deployment_data(node)
        cli.pop_writes()
        run_from_nailgun(cli, mitaka)
        assert cli.pop_writes() == []

        nodes_dir = environment(16)
        original_files = snapshot_contents(nodes_dir)
        astute = nodes_dir / "node-46/etc/fuel/cluster/16/astute.yaml"
        expected = yaml.safe_load(astute.read_bytes())["syslog"] | {"syslog_port": "1514"}
        assert cli("sync", "--env", 16, "--from", nodes_dir).code == ExitCode.OK
        assert yaml.safe_load(astute.read_bytes())["syslog"] == expected
        run_from_nailgun(cli, mitaka)
        assert get_effective(cli, "astute", "46", env=16)["syslog"]["syslog_port"] == "1514"
        assert cli("override", "unset", "syslog.syslog_port", "--env", 16, "--all").code == ExitCode.OK
        assert cli("sync", "--env", 16, "--from", nodes_dir).code == ExitCode.OK
        assert snapshot_contents(nodes_dir) == original_files

    def test_upload_between_two_syncs_keeps_overrides_removable(
        self, cli: CommandLine, mitaka: Nailgun, environment: Callable[[int], Path]
    ) -> None:
        """The override in the file does not become the node's value, and its removal restores the bytes."""
        nodes_dir = environment(16)
        assert cli("sync", "--env", 16, "--from", nodes_dir).code == ExitCode.OK
        before = snapshot_contents(nodes_dir)
        set_override(cli, "astute", "46", "debug", True, env=16)
        set_override(cli, "astute", "46", "libvirt_type", "kvm", env=16)
        assert cli("sync", "--env", 16, "--from", nodes_dir).code == ExitCode.OK
        mitaka.get_deployment_data("46")["debug"] = "nailgun's"
        mitaka.get_deployment_data("46")["syslog"] = {"nailgun": "other"}
        report = run_from_nailgun(cli, mitaka)
        assert any("debug" in note for note in get_notes(report, "46"))
        stored = get_values(cli, "astute", "46", env=16)
        assert stored["debug"] is False  # The node's own value, not Nailgun's.
        assert stored["syslog"] == {"nailgun": "other"}
        assert cli("sync", "--env", 16, "--from", nodes_dir).code == ExitCode.OK
        assert get_values(cli, "astute", "46", env=16)["syslog"] != {"nailgun": "other"}
        for key in ("debug", "libvirt_type"):
            remove_override(cli, "astute", "46", key, env=16)
        assert cli("sync", "--env", 16, "--from", nodes_dir).code == ExitCode.OK
        assert snapshot_contents(nodes_dir) == before

    def test_overrides_stay_removable_on_a_new_master(
        self, cli: CommandLine, mitaka: Nailgun, environment: Callable[[int], Path]
    ) -> None:
        """The records are lost between the runs."""
        run_from_nailgun(cli, mitaka)
        delete_local_records(cli)
        nodes_dir = environment(16)
        astute = nodes_dir / "node-46/etc/fuel/cluster/16/astute.yaml"
        astute.write_text(astute.read_text().replace("debug: false", "debug: maybe", 1))
        original_content = astute.read_bytes()
        set_override(cli, "astute", "46", "debug", True, env=16)
        assert cli("sync", "--env", 16, "--from", nodes_dir).code == ExitCode.OK
        assert astute.read_bytes() != original_content
        mitaka.get_deployment_data("46")["debug"] = "nailgun's"
        run_from_nailgun(cli, mitaka)
        delete_local_records(cli)
        assert cli("sync", "--env", 16, "--from", nodes_dir).code == ExitCode.OK
        assert get_values(cli, "astute", "46", env=16)["debug"] == "maybe"
        remove_override(cli, "astute", "46", "debug", env=16)
        assert cli("sync", "--env", 16, "--from", nodes_dir).code == ExitCode.OK
        assert yaml.safe_load(astute.read_bytes()) == yaml.safe_load(original_content)

    def test_values_from_another_client_are_replaced(self, cli: CommandLine, mitaka: Nailgun) -> None:
        run_from_nailgun(cli, mitaka, "--node", "47")  # Creates the environment.
        content = json.dumps({"debug": "someone's", "deployment_id": 16})
        address = ("--env", 16, "-r", "astute", "--level", "nodes=46")
        assert (
            cli("config", "set", "--new-node", *address, "--type", "json", "--value-file", "-", stdin=content).code == 0
        )
        arguments = ("sync", "--env", 16, "--from", "nailgun", "--nailgun", mitaka.url, "--node", "46")
        result = cli(*arguments)
        assert result.code == ExitCode.OK
        assert get_values(cli, "astute", "46", env=16) == mitaka.get_deployment_data("46")

    def test_upload_that_removes_most_keys_is_withheld(self, cli: CommandLine, mitaka: Nailgun) -> None:
        run_from_nailgun(cli, mitaka)
        required_keys = ("uid", "fqdn", "deployment_id", "openstack_version")
        data = mitaka.get_deployment_data("46")
        mitaka.deployment[mitaka.deployment.index(data)] = {key: data[key] for key in required_keys}
        result = cli("sync", "--env", 16, "--from", "nailgun", "--nailgun", mitaka.url)
        assert result.code == ExitCode.UNSAFE
        assert get_values(cli, "astute", "46", env=16) == data

    def test_interrupted_upload_does_not_affect_a_later_sync(
        self, cli: CommandLine, mitaka: Nailgun, environment: Callable[[int], Path]
    ) -> None:
        def drop_connection(request: Any) -> None:
            if (
                request.method == "PUT"
                and "/nodes/46/" in request.path
                and b'"nailgun":true' not in (request.body or b"")
            ):
                raise ConnectionLostError("cut")

        cli.interceptor = drop_connection
        cli("sync", "--env", 16, "--from", "nailgun", "--nailgun", mitaka.url, "--node", "46")
        cli.interceptor = None
        result = cli("sync", "--env", 16, "--from", environment(16))
        assert result.code == ExitCode.OK, result.out


class TestFuel10:
    def test_common_keys_go_to_cluster_and_the_rest_to_node(self, cli: CommandLine, newton: Nailgun) -> None:
        run_from_nailgun(cli, newton)
        cluster, node = get_values(cli, "cluster", "19", env=7), get_values(cli, "node", "19", env=7)
        assert cluster | node == newton.get_deployment_data("19")
        assert not cluster.keys() & node.keys()
        assert {"deployment_id", "mysql", "nodes"} <= cluster.keys()
        assert {"uid", "fqdn", "roles", "network_scheme", "glance"} <= node.keys()
        assert get_values(cli, "astute", "19", env=7) == {}
        assert run_from_nailgun(cli, newton)["uploads"] == 0

    def test_keys_stay_in_the_data_source_of_the_last_sync(
        self, cli: CommandLine, newton: Nailgun, environment: Callable[[int], Path]
    ) -> None:
        nodes_dir = environment(7)
        assert cli("sync", "--env", 7, "--from", nodes_dir).code == ExitCode.OK
        expected = {name: get_values(cli, name, "19", env=7) for name in ("node", "cluster")}
        plan = run_from_nailgun(cli, newton, command="plan")
        changed_keys = {
            (document["data_source"], change["key"][0])
            for node in plan["nodes"]
            for document in node["documents"]
            for change in document["value_changes"]
        }
        assert changed_keys == set()
        assert "glance" in expected["node"]
        assert "glance" in expected["cluster"]
        newton.get_deployment_data("19")["glance"]["db_password"] = "CANARY-new"
        newton.get_deployment_data("19")["fresh"] = 1
        run_from_nailgun(cli, newton)
        assert get_values(cli, "cluster", "19", env=7)["glance"]["db_password"] == "CANARY-new"
        assert get_values(cli, "node", "19", env=7) == expected["node"] | {"fresh": 1}

    def test_sync_after_a_first_upload_changes_no_file(
        self, cli: CommandLine, newton: Nailgun, environment: Callable[[int], Path]
    ) -> None:
        run_from_nailgun(cli, newton)
        nodes_dir = environment(7)
        before = snapshot_contents(nodes_dir)
        assert cli("sync", "--env", 7, "--from", nodes_dir).code == ExitCode.OK
        assert snapshot_contents(nodes_dir) == before
        assert "image_cache_max_size" in get_values(cli, "node", "19", env=7)["glance"]
        assert "image_cache_max_size" not in get_values(cli, "cluster", "19", env=7)["glance"]

    def test_only_node_of_an_environment_keeps_uid_and_fqdn_in_node_yaml(
        self, cli: CommandLine, newton: Nailgun
    ) -> None:
        newton.nodes = [newton.get_node("19")]
        run_from_nailgun(cli, newton)
        assert get_values(cli, "node", "19", env=7) == {"uid": "19", "fqdn": "node-1.example.com"}


def test_nailgun_url_is_required(cli: CommandLine) -> None:
    result = cli("plan", "--env", 1, "--from", "nailgun")
    assert result.code == ExitCode.USAGE
    assert "--nailgun" in result.err


def test_unreachable_nailgun_aborts_the_run(cli: CommandLine) -> None:
    result = cli("sync", "--env", 1, "--from", "nailgun", "--nailgun", "http://127.0.0.1:9")
    assert result.code == ExitCode.NODES
    assert cli.pop_writes() == []
