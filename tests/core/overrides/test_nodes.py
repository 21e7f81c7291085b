"""The node commands, and one resolver for all commands."""

from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.api import Secret
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.core.inventory.nodes import AmbiguousNodeError, UnknownNodeError
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import Scope
from configdb_sync.core.overrides.parse.commands import NoSuchRuleError
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.core.overrides.validate.rules import RuleConflictError
from configdb_sync.core.queries.results import MissingKeyError
from configdb_sync.errors import BusyError, SettingsError
from configdb_sync.infrastructure.http.transport import HttpRequest
from configdb_sync.infrastructure.store.lease import Lease, format_lease_name
from tests.support.cloud import Cloud

sqlite_only = pytest.mark.parametrize("server", ["sqlite"])
NAMES = ("2", "node-2", "DB.example.com", "db", "Server 2")


def read_rules(cloud: Cloud) -> RuleSet:
    with cloud.env.session.open_client() as client:
        return OverrideStorage.open(client, cloud.environment_id).read_rules()


def list_node_ids(cloud: Cloud, **selection: Any) -> list[str]:
    return [node.id for node in cloud.env.nodes.list(**selection)]


def run_successfully(cloud: Cloud, *arguments: object) -> str:
    result = cloud.cli(*arguments)
    assert result.code == ExitCode.OK, (arguments, result)
    return result.out


def build_network_scheme(address: str, gateway: str = "10.0.0.1") -> dict[str, Any]:
    return {"endpoints": {"br-ex": {"IP": [address], "gateway": gateway}}}


@pytest.mark.sample("sqlite", "tuning-box")
@pytest.mark.slow
def test_replacement_node_gets_the_old_nodes_rules_and_keeps_its_own_addresses(cloud: Cloud) -> None:
    cloud.rewrite(2, network_scheme=build_network_scheme("10.0.0.2/24"))
    cloud.sync()
    key = "network_scheme.endpoints.br-ex.gateway"
    cloud.env.overrides.set(key, "10.0.0.254", node=2, reason="new router", duration="7d")
    cloud.sync()
    before = read_rules(cloud)
    cloud.remove_node(2)
    cloud.add_node(7, network_scheme=build_network_scheme("10.0.0.7/24"))
    cloud.sync()

    run_successfully(cloud, "node", "replace", "Server 2", "node-7")
    cloud.sync()

    assert cloud.read(7)["network_scheme"] == build_network_scheme("10.0.0.7/24", "10.0.0.254")
    after = read_rules(cloud)
    assert after.revision == before.revision + 1
    assert [rule.provenance for rule in after.rules] == [replace(before.rules[0].provenance, scope=Scope("node", "7"))]
    assert cloud.env.nodes.forget(remove=True).forgotten_ids == ("2",)
    assert list_node_ids(cloud) == ["1", "7"]


@pytest.mark.slow
@sqlite_only
def test_replacing_with_an_unsynced_node_requires_new_node(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 4, node=2)
    with pytest.raises(UnknownNodeError):
        cloud.env.nodes.replace(2, 7)
    run_successfully(cloud, "node", "replace", 2, 7, "--new-node", "--dry-run")
    assert read_rules(cloud).revision == 1
    run_successfully(cloud, "node", "replace", 2, 7, "--new-node")
    assert cloud.env.nodes.forget(remove=True, remove_overrides=True).nodes == ()
    cloud.add_node(7)
    cloud.sync()
    assert cloud.read_key("workers", (2, 7)) == [2, 4]


@pytest.mark.slow
@sqlite_only
def test_replace_never_overwrites_a_different_rule(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 4, node=2)
    cloud.env.overrides.set("workers", 5, node=1)
    with pytest.raises(RuleConflictError):
        cloud.env.nodes.replace(2, 1)
    with pytest.raises(SettingsError, match="itself"):
        cloud.env.nodes.replace(2, "node-2")
    assert read_rules(cloud).revision == 2
    cloud.env.overrides.set("workers", 4, node=1, reason="original")
    cloud.env.nodes.replace(2, 1)
    assert [(rule.scope.name, rule.reason) for rule in read_rules(cloud).rules] == [("1", "original")]


@pytest.mark.slow
@sqlite_only
def test_replace_moves_raw_overrides_and_reports_rules_from_files(cloud: Cloud, tmp_path: Path) -> None:
    cloud.env.overrides.set("workers", 4, node=2)
    file = tmp_path / "site.yaml"
    file.write_text(run_successfully(cloud, "override", "export"))
    run_successfully(cloud, "override", "apply", file, "--force")
    cloud.put_overrides(2, "astute", {"workers": 4, "nova": {"port": 9}})

    replacement = cloud.env.nodes.replace(2, 1)

    assert f"file {read_rules(cloud).rules[0].manager}" in replacement.warnings[0]
    assert [cloud.read_effective(node_id)["nova"]["port"] for node_id in (1, 2)] == [9, 1]
    with pytest.raises(NoSuchRuleError, match="no rules to move"):
        cloud.env.nodes.replace(2, 1)


@pytest.mark.sample("sqlite", "tuning-box")
@pytest.mark.slow
def test_all_commands_work_with_a_role_level(empty_cloud: Cloud) -> None:
    cloud = empty_cloud
    cloud.settings["levels"] = "role=%{role},nodes=%{uid}"
    cloud.add_node(1, "primary-controller")
    cloud.add_node(2, "compute")
    cloud.sync()
    run_successfully(cloud, "override", "set", "workers=4", "--role", "compute")
    run_successfully(cloud, "override", "set", "nova.port=9", "--node", "Server 2")
    run_successfully(cloud, "sync", "--role", "compute")
    assert run_successfully(cloud, "lookup", "workers", "--node", "node-2") == "4\n"
    assert "/role/compute/nodes/2/" in run_successfully(cloud, "lookup", "workers", "--node", 2, "--explain")
    assert run_successfully(cloud, "find", "workers").split()[-2:] == ["2", "4"]
    assert "4  (1 node: 2)" in run_successfully(cloud, "diff", "--key", "workers")
    assert run_successfully(cloud, "config", "get", "-r", "astute", "-k", "workers", "--level", "nodes=node-2") == "4\n"
    assert "synced" in run_successfully(cloud, "override", "list", "--node", 2)
    assert "/role/compute/nodes/2/" in run_successfully(cloud, "node", "list", "--column", "level")
    assert "nova.port" in run_successfully(cloud, "node", "show", 2)
    assert "nova.port" in run_successfully(cloud, "override", "export")

    cloud.rewrite(2, role="cinder", roles=["cinder"])
    cloud.sync(role="cinder")
    assert cloud.read(2)["workers"] == 2
    assert cloud.read(2)["nova"]["port"] == 9
    assert cloud.env.lookup("workers", role="cinder").value == 2
    details = cloud.cli("node", "show", 2, "-f", "json").json
    assert (details["node"]["level"], details["hierarchy"][-1]) == ("/role/cinder/nodes/2/", "astute")
    assert [(entry["key"], entry["states"][0]["state"]) for entry in details["overrides"]] == [
        (["nova", "port"], "synced")
    ]
    assert cloud.env.nodes.forget().nodes == ()

    cloud.remove_node(2)
    run_successfully(cloud, "node", "replace", 2, 1)
    run_successfully(cloud, "node", "forget", "Server 2", "--delete")
    assert [node["node"] for node in cloud.cli("node", "list", "-f", "json").json["nodes"]] == ["1"]
    assert cloud.env.lookup("nova.port", role="controller").value == 9


@pytest.mark.sample("postgresql")
@pytest.mark.slow
def test_forget_waits_for_the_lease_of_another_master(cloud: Cloud) -> None:
    cloud.remove_node(2)
    cloud.settings["wait"] = 1
    with closing(cloud.env.session.open_database()) as database:
        lease = Lease(
            database, format_lease_name(cloud.environment_id), "other-run", "other-master", cloud.clock, lambda _: False
        )
        lease.acquire(0)
        with lease.keep_alive():
            assert [candidate.node.id for candidate in cloud.env.nodes.forget().nodes] == ["2"]
            with pytest.raises(BusyError):
                cloud.env.nodes.forget(remove=True)
            assert cloud.read_effective(2)["workers"] == 2
    assert cloud.env.nodes.forget(remove=True).forgotten_ids == ("2",)


@pytest.mark.slow
@sqlite_only
def test_forget_keeps_a_node_that_reappears_while_waiting_for_the_lease(
    cloud: Cloud, monkeypatch: pytest.MonkeyPatch
) -> None:
    cloud.remove_node(2)
    acquire = Lease.acquire

    def add_node_and_acquire(lease: Lease, wait: float) -> None:
        cloud.add_node(2)
        acquire(lease, wait)

    monkeypatch.setattr(Lease, "acquire", add_node_and_acquire)
    assert cloud.env.nodes.forget(remove=True).forgotten_ids == ()


@pytest.mark.sample("sqlite-*", "tuning-box-True")
@pytest.mark.slow
@pytest.mark.parametrize("is_new_master", [False, True])
def test_sync_removes_obsolete_overrides_from_a_forgotten_node_that_returns(
    cloud: Cloud, tmp_path: Path, *, is_new_master: bool
) -> None:
    original_values = cloud.read(2)
    cloud.env.overrides.set_many({"nova.port": 9, "extra": 1}, all_nodes=True, new_key=True)
    cloud.sync()
    node_directory = (cloud.root / "node-2").rename(tmp_path / "offline")

    assert cloud.env.nodes.forget(remove=True).forgotten_ids == ("2",)
    assert list_node_ids(cloud) == ["1"]
    assert cloud.env.nodes.forget().nodes == ()
    assert cloud.env.plan().warnings == ()
    cloud.env.overrides.unset("nova.port", "extra", all_nodes=True)
    assert not cloud.env.overrides.list()

    node_directory.rename(cloud.root / "node-2")
    if is_new_master:
        cloud.add_master().sync(accept="configdb")
    else:
        assert "someone else" not in cloud.cli("sync").out
    assert cloud.read(2) == cloud.read_effective(2) == original_values
    assert not cloud.path(2, "override/node").exists()


@pytest.mark.slow
@sqlite_only
def test_forget_removes_rules_only_when_asked(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 4, node=[1, 2])
    cloud.remove_node(2)
    assert "rule on workers" in run_successfully(cloud, "node", "forget", "--delete")
    for name in ("Server 2", "Server 1", "9", "nobody"):
        assert cloud.cli("node", "forget", name, "--delete").code == ExitCode.USAGE
    assert list_node_ids(cloud) == ["1", "2"]
    run_successfully(cloud, "node", "forget", 2, "--delete", "--remove-overrides")
    rule_set = read_rules(cloud)
    assert [rule.scope.name for rule in rule_set.rules] == ["1"]
    assert rule_set.history[-1].action == "forget"
    assert list_node_ids(cloud) == ["1"]


class Crash(BaseException):
    """Simulates a killed process."""


@pytest.mark.slow
@sqlite_only
@pytest.mark.parametrize("writes_before_crash", range(4))
def test_interrupted_forget_is_completed_by_running_it_again(cloud: Cloud, writes_before_crash: int) -> None:
    cloud.env.overrides.set("workers", 4, all_nodes=True)
    cloud.remove_node(2)
    cloud.command_line.requests.clear()

    def crash_after_writes(_: HttpRequest) -> None:
        if sum(request.method == "PUT" for request in cloud.command_line.requests) > writes_before_crash:
            raise Crash

    cloud.command_line.interceptor = crash_after_writes
    with pytest.raises(Crash):
        cloud.env.nodes.forget(remove=True)
    cloud.command_line.interceptor = None
    assert cloud.cli("node", "forget", "--delete", "-f", "json").json["forgotten"] == ["2"]
    assert list_node_ids(cloud) == ["1"]
    assert cloud.env.nodes.forget().nodes == ()


@pytest.mark.slow
@sqlite_only
def test_every_name_of_a_node_selects_it_in_every_operation(empty_cloud: Cloud) -> None:
    cloud, env = empty_cloud, empty_cloud.env
    cloud.add_node(1)
    cloud.add_node(2, "primary-controller", fqdn="db.example.com")
    selections: list[dict[str, Any]] = [*({"node": name} for name in NAMES), {"role": "controller"}]
    for selection in selections:
        assert [plan.node for plan in env.plan(**selection).nodes] == ["2"]
        assert env.lookup("uid", files=cloud.root, explain=True, **selection).value == "2"
    cloud.sync(node="db")
    assert list_node_ids(cloud) == ["2"]
    cloud.sync(role="compute")
    for selection in selections:
        assert list_node_ids(cloud, **selection) == ["2"]
        assert env.lookup("uid", **selection).value == "2"
        assert [hit.nodes for hit in env.find("workers", **selection).matches] == [("2",)]
        assert env.compare(key="workers", **selection).keys[0][0].groups[0].nodes == ("2",)
    assert list_node_ids(cloud, node=1, role="controller") == ["1", "2"]


@pytest.mark.slow
@sqlite_only
def test_sync_with_an_unknown_or_ambiguous_node_or_role_writes_nothing(cloud: Cloud) -> None:
    cloud.add_node(3, user_node_name="Server 2")
    cloud.command_line.pop_writes()
    with pytest.raises(AmbiguousNodeError):
        cloud.env.sync(node="Server 2")
    for options in (("--node", "3,9"), ("--node", "3,nobody"), ("--role", "comptue"), ("--role", "")):
        assert cloud.cli("sync", *options).code == ExitCode.USAGE
    assert cloud.command_line.pop_writes() == []


@pytest.mark.slow
@sqlite_only
def test_selecting_a_role_includes_a_node_whose_files_are_invalid(cloud: Cloud) -> None:
    cloud.path(2).write_text("a: [")
    (node_plan,) = cloud.env.plan(role="compute").nodes
    assert node_plan.node == "2"
    assert node_plan.problems


@pytest.mark.slow
@sqlite_only
def test_lookup_on_several_nodes_fails_unless_they_have_the_same_value(cloud: Cloud) -> None:
    assert cloud.env.lookup("workers", node=[1, 2]).value == 2
    for options in ((), ("--node", "1,2")):
        assert cloud.cli("lookup", "uid", *options).code == ExitCode.USAGE
    with pytest.raises(MissingKeyError, match="workers"):
        _ = cloud.env.lookup("worker", node=1).value


@pytest.mark.slow
@sqlite_only
def test_find_lookup_and_diff_accept_the_same_key_syntax(cloud: Cloud) -> None:
    cloud.rewrite(2, ports={"eth0.5": {"100": ["up"]}})
    cloud.sync()
    key = 'ports."eth0.5".100.0'
    assert run_successfully(cloud, "find", '"eth0.*".100.0').split()[-3:] == [key, "2", '"up"']
    assert run_successfully(cloud, "lookup", key, "--node", 2) == "up\n"
    assert '"up"  (1 node: 2)' in run_successfully(cloud, "diff", "--key", key)


@pytest.mark.slow
@sqlite_only
def test_queries_mask_sensitive_rules(cloud: Cloud) -> None:
    cloud.env.overrides.set("nova.motd", Secret("CANARY"), node=2, new_key=True)
    cloud.sync()
    explain = ("lookup", "nova", "--node", 2, "--explain")
    for command in (explain, (*explain, "--from", cloud.root), ("find", "*"), ("diff", "--details")):
        output = run_successfully(cloud, *command, "-f", "json")
        assert "motd" in output
        assert "CANARY" not in output
    assert not cloud.env.find("motd", value="CAN*").matches
    assert cloud.env.find("motd", value="CANARY").matches
    assert "CANARY" not in repr(cloud.env.lookup("nova", node=2))
