"""Every command finds the same level for a node, even if the level values are not node IDs."""

import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from tests.support.command_line import CommandLine, Result, snapshot_contents
from tests.support.nailgun import Nailgun
from tests.support.trees import create_node_tree

DOCUMENT_OPTIONS = ("--env", 5, "-r", "globals")
KEY_OPTIONS = (*DOCUMENT_OPTIONS, "--key", "use_syslog")
FALSE_OPTIONS = ("--type", "bool", "--value", "false")
FLAT_HIERARCHIES = ("nodes=%{fqdn}", "nodes=%{::fqdn}", "nodes=n-%{uid}")
"""Hierarchies of one level whose values are not node IDs."""
TWO_LEVELS = "cluster=%{deployment_id},nodes=%{fqdn}"
THREE_LEVELS = "region=one,cluster=%{deployment_id},hosts=%{uid}"
HIERARCHIES = ("nodes=%{uid}", *FLAT_HIERARCHIES, TWO_LEVELS, THREE_LEVELS)


def format_fqdn(node_id: str) -> str:
    return f"node-{node_id}.example.com"


class Scenario:
    """Runs commands for three nodes with one hierarchy."""

    def __init__(self, cli: CommandLine, nodes_dir: Path, levels: str) -> None:
        self.command_line, self.nodes_dir, self.levels = cli, nodes_dir, levels

    def __call__(self, *arguments: object, code: ExitCode = ExitCode.OK) -> Result:
        result = self.command_line(*arguments)
        assert result.code == code, result.out + result.err
        return result

    def sync(self, *options: object, code: ExitCode = ExitCode.OK) -> Result:
        return self("sync", "--env", 5, "--from", self.nodes_dir, "--levels", self.levels, *options, code=code)

    def plan(self, *options: object) -> Any:
        return self(
            "plan", "--env", 5, "--from", self.nodes_dir, "--levels", self.levels, "--format", "json", *options
        ).json

    def forget(self, *options: object) -> Any:
        return self("node", "forget", "--env", 5, "--format", "json", *options).json

    @property
    def node_level(self) -> str:
        """The name of the nodes' level."""
        return self.levels.split(",")[-1].partition("=")[0]

    def get_level_option(self, node_name: str) -> tuple[str, str]:
        return ("--level", f"{self.node_level}={node_name}")

    def get_level_path(self, node_id: str) -> str:
        """Return a node's level path as ConfigDB shows it."""
        templates = [level.split("=") for level in self.levels.replace("%{::", "%{").split(",")]
        facts = {"%{uid}": node_id, "%{fqdn}": format_fqdn(node_id), "%{deployment_id}": "5"}
        path = ""
        for name, template in templates:
            value = template
            for placeholder, fact in facts.items():
                value = value.replace(placeholder, fact)
            path += f"/{name}/{value}"
        return f"{path}/"

    def get_level_value(self, node_id: str) -> str:
        return self.get_level_path(node_id).rstrip("/").rpartition("/")[2]

    def override_use_syslog(self, node_name: str, *options: object, code: ExitCode = ExitCode.OK) -> Result:
        """Set a raw override of ``use_syslog`` to false."""
        level = self.get_level_option(node_name)
        return self("config", "override", *KEY_OPTIONS, *options, *level, *FALSE_OPTIONS, code=code)

    def read_globals(self, node_id: str) -> str:
        return (self.nodes_dir / f"node-{node_id}/etc/hiera/globals.yaml").read_text()


@pytest.fixture(params=[TWO_LEVELS, pytest.param(THREE_LEVELS, marks=pytest.mark.long)])
def scenario(request: pytest.FixtureRequest, cli: CommandLine, nodes_dir: Path) -> Scenario:
    scenario = Scenario(cli, nodes_dir, request.param)
    scenario.sync()
    return scenario


@pytest.fixture
def fqdn_scenario(cli: CommandLine, nodes_dir: Path) -> Scenario:
    scenario = Scenario(cli, nodes_dir, "nodes=%{fqdn}")
    scenario.sync()
    return scenario


@pytest.mark.sample("nodes=%{::fqdn}-*", "nodes=n-%{uid}-*", "region=*")
@pytest.mark.slow
@pytest.mark.parametrize(
    ("scenario", "format_name"),
    [(levels, format_fqdn if "uid" in levels else str) for levels in HIERARCHIES],
    indirect=["scenario"],
)
def test_override_reaches_only_its_node_and_is_reversible(
    scenario: Scenario, format_name: Callable[[str], str]
) -> None:
    """The node is named differently from its level: by FQDN if levels hold IDs, and by ID if they hold FQDNs."""
    before = snapshot_contents(scenario.nodes_dir)
    level = scenario.get_level_option(format_name("2"))
    path = scenario.get_level_path("2")
    assert path in scenario.override_use_syslog(format_name("2")).out
    assert scenario("config", "get", *KEY_OPTIONS, *level, "--show-lookup").out == f"{path}\tuse_syslog\tfalse\n"
    assert scenario.plan("--node", format_name("2"))["writes"] == 1
    assert scenario.plan("--node", format_name("3"))["writes"] == 0
    scenario.sync("--node", format_name("2"))
    assert "use_syslog: false" in scenario.read_globals("2")
    assert "use_syslog: true" in scenario.read_globals("3")
    assert len(scenario("history", "list", *DOCUMENT_OPTIONS, *level, "-f", "json").json["versions"]) == 1
    scenario("history", "undo", "last")
    assert scenario("config", "get", *KEY_OPTIONS, *level).out == "true\n"
    scenario("history", "undo", "last")
    assert scenario("config", "get", *KEY_OPTIONS, *level).out == "false\n"
    scenario("config", "rm-override", *KEY_OPTIONS, *level)
    scenario.sync()
    assert snapshot_contents(scenario.nodes_dir) == before


@pytest.mark.slow
@pytest.mark.parametrize("scenario", FLAT_HIERARCHIES, indirect=True)
def test_raw_level_value_is_accepted(scenario: Scenario) -> None:
    assert scenario.get_level_path("2") in scenario.override_use_syslog(scenario.get_level_value("2")).out


@pytest.mark.slow
def test_override_for_an_unknown_node_is_rejected(scenario: Scenario) -> None:
    """An override there would silently have no effect."""
    name = "node-99.example.com" if "uid" in scenario.levels else "99"
    assert repr(name) in scenario.override_use_syslog(name, code=ExitCode.USAGE).err


@pytest.mark.slow
def test_rule_for_all_nodes_includes_future_nodes(scenario: Scenario) -> None:
    before = snapshot_contents(scenario.nodes_dir)
    scenario("override", "set", "use_syslog=own", "--node", 2, "--change-type")
    scenario("override", "set", "use_syslog=false", "--all")
    create_node_tree(scenario.nodes_dir, "4")
    scenario.sync()
    assert [node for node in "1234" if "use_syslog: false" in scenario.read_globals(node)] == ["1", "3", "4"]
    scenario("override", "unset", "use_syslog", "--all")
    scenario("override", "unset", "use_syslog", "--node", scenario.get_level_value("2"))
    scenario.sync()
    shutil.rmtree(scenario.nodes_dir / "node-4")
    assert snapshot_contents(scenario.nodes_dir) == before


@pytest.mark.slow
def test_overrides_of_removed_nodes_are_reported_as_orphaned(scenario: Scenario) -> None:
    scenario("override", "set", "use_syslog=false", "--node", "1,2")
    assert scenario.plan()["warnings"] == scenario.plan("--node", "3")["warnings"] == []
    shutil.rmtree(scenario.nodes_dir / "node-2")
    create_node_tree(scenario.nodes_dir, "7")
    (warning,) = scenario.plan()["warnings"]
    assert warning["kind"] == "orphaned"
    assert "node replace" in warning["message"]
    scenario("node", "replace", scenario.get_level_value("2"), 7, "--new-node")
    scenario.sync()
    assert "use_syslog: false" in scenario.read_globals("7")


@pytest.mark.slow
def test_rules_follow_their_node_to_another_level(cli: CommandLine, nodes_dir: Path) -> None:
    scenario = Scenario(cli, nodes_dir, "nodes=%{uid}")
    scenario.sync()
    scenario("override", "set", "use_syslog=false", "--node", 2)
    scenario("config", "del", "-r", "bookkeeping", "--key", "levels")
    scenario.levels = "nodes=%{fqdn}"
    scenario.sync()
    assert "use_syslog: false" in scenario.read_globals("2")
    assert scenario.forget("--from", nodes_dir, "--delete")["forgotten"] == ["/nodes/1/", "/nodes/2/", "/nodes/3/"]
    assert scenario("lookup", "use_syslog", "--node", 2).out == "false\n"


@pytest.mark.slow
def test_environment_override_passes_through_all_levels(scenario: Scenario) -> None:
    scenario("config", "override", *KEY_OPTIONS, *FALSE_OPTIONS)
    scenario.sync()
    (override,) = scenario("override", "list", "--node", 2, "-f", "json").json["overrides"]
    assert (override["level"], override["states"][0]["state"]) == ("/", "synced")
    assert scenario("lookup", "use_syslog", "--node", 2).out == "false\n"


@pytest.mark.slow
def test_forget_deletes_only_the_removed_node(scenario: Scenario) -> None:
    scenario.override_use_syslog("1")
    assert scenario.forget("--from", scenario.nodes_dir)["nodes"] == []
    shutil.rmtree(scenario.nodes_dir / "node-3")
    (removed_node,) = scenario.forget("--from", scenario.nodes_dir)["nodes"]
    assert removed_node["node"] == "3"
    assert [document["data_source"] for document in removed_node["documents"]] == ["astute", "globals"]
    assert scenario.forget("--from", scenario.nodes_dir, "--delete")["forgotten"] == ["3"]
    assert scenario.forget("--from", scenario.nodes_dir)["nodes"] == []
    assert scenario("config", "get", *KEY_OPTIONS, *scenario.get_level_option("1")).out == "false\n"
    scenario.command_line.pop_writes()
    scenario.sync()
    assert "use_syslog: false" in scenario.read_globals("1")


@pytest.mark.slow
def test_forget_uses_fqdns_from_nailgun(cli: CommandLine, nodes_dir: Path, nailgun: Nailgun) -> None:
    scenario = Scenario(cli, nodes_dir, "nodes=%{fqdn}")
    scenario.sync()
    assert scenario.forget("--nailgun", nailgun.url)["nodes"] == []


@pytest.mark.slow
def test_forget_is_rejected_while_a_node_is_unsynced(fqdn_scenario: Scenario) -> None:
    """The node's FQDN is unknown, so any level may belong to it."""
    shutil.rmtree(fqdn_scenario.nodes_dir / "node-3")
    create_node_tree(fqdn_scenario.nodes_dir, "9")
    result = fqdn_scenario(
        "node", "forget", "--env", 5, "--from", fqdn_scenario.nodes_dir, "--delete", code=ExitCode.USAGE
    )
    assert "node 9" in result.err
    assert (
        fqdn_scenario("config", "get", *KEY_OPTIONS, *fqdn_scenario.get_level_option(format_fqdn("3"))).out == "true\n"
    )


@pytest.mark.slow
def test_replacement_with_the_same_fqdn_keeps_the_level(fqdn_scenario: Scenario) -> None:
    """Node 8 replaces node 3."""
    astute_text = (fqdn_scenario.nodes_dir / "node-3/etc/fuel/cluster/5/astute.yaml").read_text()
    shutil.rmtree(fqdn_scenario.nodes_dir / "node-3")
    create_node_tree(fqdn_scenario.nodes_dir, "8")
    (fqdn_scenario.nodes_dir / "node-8/etc/fuel/cluster/5/astute.yaml").write_text(
        astute_text.replace("uid: '3'", "uid: '8'")
    )
    fqdn_scenario.sync()
    fqdn_scenario.forget("--from", fqdn_scenario.nodes_dir, "--delete", "--remove-overrides")
    assert fqdn_scenario("config", "get", *KEY_OPTIONS, *fqdn_scenario.get_level_option("8")).out == "true\n"
    assert fqdn_scenario.plan()["uploads"] == 0


@pytest.mark.slow
@pytest.mark.parametrize("command", ["sync", "plan"])
def test_changed_level_template_is_rejected(fqdn_scenario: Scenario, command: str) -> None:
    """The level names are the same, but no node that is stored by FQDN would be found by its ID."""
    fqdn_scenario.override_use_syslog("2")
    fqdn_scenario.command_line.pop_writes()
    result = fqdn_scenario(command, "--env", 5, "--from", fqdn_scenario.nodes_dir, code=ExitCode.ENVIRONMENT)
    assert "nodes=%{fqdn}" in result.out + result.err
    assert fqdn_scenario.command_line.pop_writes() == []


@pytest.mark.slow
def test_level_template_can_be_changed_explicitly(fqdn_scenario: Scenario) -> None:
    """The recorded templates cannot be deleted while a raw override needs them."""
    fqdn_scenario.override_use_syslog("2")
    command = ("config", "del", "--env", 5, "-r", "bookkeeping", "--key", "levels")
    assert "rm-override" in fqdn_scenario(*command, code=ExitCode.USAGE).err
    fqdn_scenario("override", "set", "use_syslog=false", "--node", 2)
    fqdn_scenario("config", "rm-override", "--node", 2, "--key", "use_syslog")
    fqdn_scenario(*command)
    fqdn_scenario.levels = "nodes=%{uid}"
    fqdn_scenario.sync()
    assert "use_syslog: false" in fqdn_scenario.read_globals("2")
    assert "at /nodes/2/" in fqdn_scenario.override_use_syslog(format_fqdn("2")).out


@pytest.mark.slow
def test_outer_level_is_derived_from_each_nodes_facts(cli: CommandLine, nodes_dir: Path) -> None:
    """The inventory knows each node's outer levels, and rejects options that contradict them."""
    scenario = Scenario(cli, nodes_dir, "role=%{role},nodes=%{fqdn}")
    astute_path = nodes_dir / "node-2/etc/fuel/cluster/5/astute.yaml"
    astute_path.write_text(astute_path.read_text().replace("role: compute", "role: controller"))
    scenario.sync()
    result = scenario.override_use_syslog("2", "--level", "role=compute", code=ExitCode.USAGE)
    assert "role=controller" in result.err
    scenario.override_use_syslog("2")
    scenario("override", "set", "nova.workers=9", "--all")
    scenario.sync()
    for node in "123":
        assert "workers: 9" in (nodes_dir / f"node-{node}/etc/astute.yaml").read_text()
    assert "use_syslog: false" in scenario.read_globals("2")
    shutil.rmtree(nodes_dir / "node-3")
    assert [removed_node["node"] for removed_node in scenario.forget("--from", nodes_dir)["nodes"]] == ["3"]
