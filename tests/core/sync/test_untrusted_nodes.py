"""Whoever controls a node's files gains no overrides, and cannot hang the master or drive its terminal."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from werkzeug import Response

from configdb_sync.api import Secret
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.cli import output
from configdb_sync.core.overrides.report.warnings import WarningKind
from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import create_command_line
from tests.support.nailgun import Nailgun, create_nailgun, serve_with_login

CONTROLLER_TAGS = ("primary-controller", "primary-rabbitmq", "primary-database", "primary-keystone", "neutron")
ESCAPE = "\x1b]0;title\x07\x9b2J\r\u202e"


@pytest.fixture
def cloud(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Cloud]:
    cloud = Cloud(tmp_path / "trees", create_command_line(tmp_path / "state", monkeypatch), dict(DEFAULT_SETTINGS))
    cloud.add_node(1, *CONTROLLER_TAGS)
    cloud.add_node(2)
    yield cloud
    cloud.close()


@pytest.fixture
def nailgun(cloud: Cloud) -> Iterator[Nailgun]:
    server = create_nailgun("9.2", cloud.environment_id, {1: ["controller"], 2: ["compute"]})
    server.deployment = [cloud.read(1), cloud.read(2)]
    with serve_with_login(server) as url:
        cloud.settings["nailgun"] = url
        yield server


def list_mismatches(cloud: Cloud) -> list[str]:
    nodes = cloud.env.plan().nodes
    return [node.node for node in nodes for warning in node.warnings if warning.kind is WarningKind.ROLE_MISMATCH]


@pytest.mark.slow
@pytest.mark.usefixtures("nailgun")
@pytest.mark.parametrize("claimed_role", ["controller", "primary-controller", "database"])
def test_node_that_claims_a_role_does_not_get_its_overrides(cloud: Cloud, claimed_role: str) -> None:
    cloud.sync()
    assert list_mismatches(cloud) == []
    cloud.rewrite(2, roles=["compute", claimed_role])
    cloud.sync()
    cloud.env.overrides.set("nova.db_password", Secret("for controllers"), role=claimed_role)
    assert cloud.read_effective(2)["nova"]["db_password"] == "old"
    cloud.sync()
    assert [cloud.read(node_id)["nova"]["db_password"] for node_id in (1, 2)] == ["for controllers", "old"]

    result = cloud.cli("watch")
    assert result.code == ExitCode.DRIFT
    assert "role-mismatch" in result.out
    assert f"the files add {claimed_role}" in result.out
    cloud.rewrite(2, roles=["compute"])
    cloud.sync()
    assert "role-mismatch" not in cloud.cli("watch").out


@pytest.mark.slow
def test_controller_cannot_make_itself_the_primary_one(cloud: Cloud, nailgun: Nailgun) -> None:
    nailgun.get_node("2")["roles"] = nailgun.get_deployment_data("2")["roles"] = ["controller"]
    cloud.rewrite(2, role=None, roles=["primary-controller"])
    cloud.sync()
    cloud.env.overrides.set("workers", 9, role="primary-controller")
    cloud.sync()
    assert cloud.read_key("workers") == [9, 2]
    assert list_mismatches(cloud) == ["2"]
    nailgun.handlers["/clusters/5/orchestrator/deployment/defaults"] = lambda _: Response("oops", 500)
    cloud.rewrite(2, debug=True)
    assert cloud.env.sync().exit_code == ExitCode.PARTIAL
    assert cloud.read_key("workers") == [9, 2]


@pytest.mark.usefixtures("nailgun")
def test_node_that_omits_a_role_still_gets_its_overrides(cloud: Cloud) -> None:
    cloud.rewrite(2, role=None, roles=[])
    cloud.sync()
    cloud.env.overrides.set("workers", 9, role="compute")
    cloud.sync()
    assert cloud.read_key("workers") == [2, 9]
    assert list_mismatches(cloud) == ["2"]


def test_change_in_nailgun_reaches_a_node_whose_files_are_unchanged(cloud: Cloud, nailgun: Nailgun) -> None:
    cloud.rewrite(2, roles=["compute", "cinder"])
    cloud.sync()
    assert list_mismatches(cloud) == ["2"]
    nailgun.get_node("2")["pending_roles"] = ["cinder"]
    assert list_mismatches(cloud) == []


def test_node_cannot_take_the_name_of_another(cloud: Cloud, nailgun: Nailgun) -> None:
    nailgun.get_node("1")["name"], nailgun.get_node("2")["name"] = "first", "second"
    cloud.rewrite(2, user_node_name="first")
    cloud.sync()
    assert cloud.env.nodes.show("first").node.id == "1"
    cloud.rewrite(2, hostname="node-1")
    assert "Nailgun knows it as node-2.example.com" in str(cloud.env.sync())


@pytest.mark.slow
@pytest.mark.parametrize(
    "template",
    ["%{{hiera('k{0}')}}%{{hiera('k{0}')}}", ["%{{alias('k{0}')}}", "%{{alias('k{0}')}}"]],
    ids=["text", "alias"],
)
@pytest.mark.parametrize("last_value", ["", "x" * 100_000, [0] * 10_000], ids=["empty", "long", "many"])
def test_doubling_interpolations_are_refused(cloud: Cloud, template: str | list[str], last_value: object) -> None:
    def build_value(number: int) -> object:
        return template.format(number) if isinstance(template, str) else [item.format(number) for item in template]

    cloud.rewrite(2, "astute", **{f"k{number}": build_value(number + 1) for number in range(30)}, k30=last_value)
    cloud.sync()
    result = cloud.cli("lookup", "k0", "--node", 2)
    assert result.code != ExitCode.OK
    assert "interpolations" in result.err


@pytest.mark.parametrize("hostname", ["%{fqdn}%{fqdn}", "a" * 256])
def test_fact_that_would_inflate_the_hierarchy_is_refused(cloud: Cloud, hostname: str) -> None:
    cloud.rewrite(2, hostname=hostname)
    assert "the fact 'hostname' in astute.yaml is not a valid string" in str(cloud.env.sync())


@pytest.mark.slow
def test_no_command_prints_control_characters_on_a_terminal(cloud: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    cloud.rewrite(2, "astute", roles=["compute", ESCAPE], user_node_name=ESCAPE, motd=ESCAPE, **{ESCAPE: {ESCAPE: 1}})
    cloud.cli("sync", "--from", cloud.root)
    monkeypatch.setattr(output, "_is_terminal", lambda: True)
    for command in (
        *("node list", "node list -f csv", "node show 2", "node show nobody", "node list --role nothing", "find *"),
        *("lookup motd --node 2", "lookup motd --node 2 --explain", "lookup nothing --node 2", "diff --details"),
        *("config get -r astute --level nodes=2", "config get -r astute --level nodes=2 -k motd -f text"),
        *("override set motd=x --role nothing", "override set motd=x --all", "override list --details", "plan"),
        *("watch", "status", "sync", "history list", "history list -r astute --level nodes=2", "doctor"),
    ):
        result = cloud.cli(*command.split())
        assert "Usage:" not in result.err, command
        assert set(result.out + result.err).isdisjoint("\x1b\x07\x9b\u202e"), command


def test_pipe_receives_a_value_unchanged(cloud: Cloud) -> None:
    cloud.rewrite(2, motd="\x1b[1mbold")
    cloud.sync()
    assert cloud.cli("lookup", "motd", "--node", 2).out == "\x1b[1mbold\n"


@pytest.mark.parametrize("command", ["override set motd=a%{b}c --all", "config override --set motd=a%{b}c --node 1"])
def test_value_that_hiera_would_drop_is_refused(cloud: Cloud, command: str) -> None:
    cloud.rewrite(1, motd="hello")
    cloud.sync()
    result = cloud.cli(*command.split())
    assert (result.code, "with nothing" in result.err) == (2, True)
