"""Hierarchies whose level values aren't the nodes' ids (U6, U16): one node, one place, whatever command names it."""

from __future__ import annotations

import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.common.exit_codes import ExitCode
from tests.support.nailgun import Nailgun
from tests.support.product import Product, Result, snapshot_contents
from tests.support.trees import create_node_tree, create_node_trees

KEY = ("--env", 5, "-r", "globals", "--key", "use_syslog")
FALSE = ("--type", "bool", "--value", "false")
HIERARCHIES = (
    "nodes=%{uid}",
    "nodes=%{fqdn}",
    "nodes=%{::fqdn}",
    "nodes=n-%{uid}",
    "cluster=%{deployment_id},nodes=%{fqdn}",
    "region=one,cluster=%{deployment_id},hosts=%{uid}",
)


def fqdn(node: str) -> str:
    return f"node-{node}.example.com"


class Story:
    """The product and the trees of three nodes, under one hierarchy."""

    def __init__(self, product: Product, trees: Path, levels: str) -> None:
        self.product, self.trees, self.levels = product, trees, levels

    def __call__(self, *words: object, code: ExitCode = ExitCode.OK) -> Result:
        found = self.product(*words)
        assert found.code == code, found.out + found.err
        return found

    def sync(self, *more: object, code: ExitCode = ExitCode.OK) -> Result:
        return self("sync", "--env", 5, "--from", self.trees, "--levels", self.levels, *more, code=code)

    def plan(self, *more: object) -> Any:
        return self("plan", "--env", 5, "--from", self.trees, "--levels", self.levels, "--format", "json", *more).json

    def forget(self, *more: object) -> Any:
        return self("node", "forget", "--env", 5, "--format", "json", *more).json

    @property
    def innermost(self) -> str:
        """The name of the nodes' level."""
        return self.levels.split(",")[-1].partition("=")[0]

    def level(self, node: str) -> tuple[str, str]:
        return ("--level", f"{self.innermost}={node}")

    def place(self, node: str) -> str:
        """Where a node is, as ConfigDB shows it."""
        steps = [part.partition("=")[::2] for part in self.levels.replace("%{::", "%{").split(",")]
        facts = {"%{uid}": node, "%{fqdn}": fqdn(node), "%{deployment_id}": "5"}
        found = ""
        for name, template in steps:
            value = template
            for placeholder, fact in facts.items():
                value = value.replace(placeholder, fact)
            found += f"/{name}/{value}"
        return f"{found}/"

    def value(self, node: str) -> str:
        return self.place(node).rstrip("/").rpartition("/")[2]

    def globals(self, node: str) -> str:
        return (self.trees / f"node-{node}/etc/hiera/globals.yaml").read_text()


@pytest.fixture
def trees(tmp_path: Path) -> Path:
    return create_node_trees(tmp_path / "trees", "1", "2", "3")


@pytest.fixture(params=HIERARCHIES)
def story(request: pytest.FixtureRequest, product: Product, trees: Path) -> Story:
    found = Story(product, trees, request.param)
    found.sync()
    return found


@pytest.fixture
def by_name(product: Product, trees: Path) -> Story:
    found = Story(product, trees, "nodes=%{fqdn}")
    found.sync()
    return found


@pytest.mark.parametrize("named", [str, fqdn], ids=["id", "fqdn"])
def test_an_override_reaches_the_node_it_names_and_goes_without_a_trace(
    story: Story, named: Callable[[str], str]
) -> None:
    before = snapshot_contents(story.trees)
    level = story.level(named("2"))
    assert f"globals at {story.place('2')}, environment 5" in story("config", "override", *KEY, *level, *FALSE).out
    assert story("config", "get", *KEY, *level, "--show-lookup").out == f"{story.place('2')}\tuse_syslog\tfalse\n"
    assert story.plan("--node", named("2"))["writes"] == 1
    assert story.plan("--node", named("3"))["writes"] == 0
    story.sync("--node", named("2"))
    assert "use_syslog: false" in story.globals("2")
    assert "use_syslog: true" in story.globals("3")
    where = KEY[:4]
    assert len(story("history", "list", *where, *level, "-f", "json").json["versions"]) == 1
    story("history", "undo", "last", *where, *level)
    assert story("config", "get", *KEY, *level).out == "true\n"
    story("history", "undo", "last", *where, *level)
    assert story("config", "get", *KEY, *level).out == "false\n"
    story("config", "rm-override", *KEY, *level)
    story.sync()
    assert snapshot_contents(story.trees) == before


def test_the_level_value_itself_is_taken_too(story: Story) -> None:
    level = story.level(story.value("2"))
    assert story.place("2") in story("config", "override", *KEY, *level, *FALSE).out


def test_a_place_that_no_node_reads_is_refused(story: Story) -> None:
    """U16: an override there would have no effect and no one would be told."""
    name = "node-99.example.com" if "uid" in story.levels else "99"
    assert repr(name) in story("config", "override", *KEY, *story.level(name), *FALSE, code=ExitCode.USAGE).err


def test_all_nodes_means_all_and_those_to_come(story: Story) -> None:
    before = snapshot_contents(story.trees)
    story("override", "set", "use_syslog=own", "--node", 2, "--change-type")
    story("override", "set", "use_syslog=false", "--all")
    create_node_tree(story.trees, "4")
    story.sync()
    assert ["use_syslog: false" in story.globals(node) for node in "1234"] == [True, False, True, True]
    story("override", "unset", "use_syslog", "--all")
    story("override", "unset", "use_syslog", "--node", story.value("2"))
    story.sync()
    shutil.rmtree(story.trees / "node-4")
    assert snapshot_contents(story.trees) == before


def test_orphans_are_the_overrides_of_nodes_that_are_gone(story: Story) -> None:
    story("override", "set", "use_syslog=false", "--node", "1,2")
    assert story.plan()["warnings"] == story.plan("--node", "3")["warnings"] == []
    shutil.rmtree(story.trees / "node-2")
    create_node_tree(story.trees, "7")
    (warning,) = story.plan()["warnings"]
    assert (warning["kind"], "node replace" in warning["message"]) == ("orphaned", True)
    story("node", "replace", story.value("2"), 7, "--new-node")
    story.sync()
    assert "use_syslog: false" in story.globals("7")


def test_rules_follow_their_node_to_another_level(product: Product, trees: Path) -> None:
    story = Story(product, trees, "nodes=%{uid}")
    story.sync()
    story("override", "set", "use_syslog=false", "--node", 2)
    story("config", "del", "-r", "records", "--key", "levels")
    story.levels = "nodes=%{fqdn}"
    story.sync()
    assert "use_syslog: false" in story.globals("2")
    assert story.forget("--from", trees, "--remove")["forgotten"] == ["/nodes/1/", "/nodes/2/", "/nodes/3/"]
    assert story("lookup", "use_syslog", "--node", 2).out == "false\n"


def test_an_override_without_effect_is_listed_as_shadowed(story: Story) -> None:
    story("config", "override", *KEY, *FALSE)
    (override,) = story("override", "list", "--node", 2, "-f", "json").json["overrides"]
    assert (override["level"], override["states"][0]["state"]) == ("/", "shadowed")


def test_what_is_left_is_the_gone_nodes_alone(story: Story) -> None:
    story("config", "override", *KEY, *story.level("1"), *FALSE)
    assert story.forget("--from", story.trees)["nodes"] == []
    shutil.rmtree(story.trees / "node-3")
    (gone,) = story.forget("--from", story.trees)["nodes"]
    assert gone["node"] == "3"
    assert [one["data_source"] for one in gone["documents"]] == ["astute", "globals"]
    assert story.forget("--from", story.trees, "--remove")["forgotten"] == ["3"]
    assert story.forget("--from", story.trees)["nodes"] == []
    assert story("config", "get", *KEY, *story.level("1")).out == "false\n"
    story.product.pop_writes()
    story.sync()
    assert "use_syslog: false" in story.globals("1")


def test_forget_by_nailgun_knows_names(product: Product, trees: Path, nailgun: Nailgun) -> None:
    story = Story(product, trees, "nodes=%{fqdn}")
    story.sync()
    assert story.forget("--nailgun", nailgun.url)["nodes"] == []


def test_a_node_that_no_run_has_seen_keeps_what_may_be_its(by_name: Story) -> None:
    """Its FQDN isn't known here, so nothing tells that a place isn't its own."""
    shutil.rmtree(by_name.trees / "node-3")
    create_node_tree(by_name.trees, "9")
    told = by_name("node", "forget", "--env", 5, "--from", by_name.trees, "--remove", code=ExitCode.USAGE)
    assert "node 9" in told.err
    assert by_name("config", "get", *KEY, *by_name.level(fqdn("3"))).out == "true\n"


def test_a_node_under_the_name_of_another_keeps_its_place(by_name: Story) -> None:
    """Node 3 was replaced by node 8 of the same FQDN: the place belongs to node 8."""
    base = (by_name.trees / "node-3/etc/fuel/cluster/5/astute.yaml").read_text()
    shutil.rmtree(by_name.trees / "node-3")
    create_node_tree(by_name.trees, "8")
    (by_name.trees / "node-8/etc/fuel/cluster/5/astute.yaml").write_text(base.replace("uid: '3'", "uid: '8'"))
    by_name.sync()
    by_name.forget("--from", by_name.trees, "--remove", "--remove-overrides")
    assert by_name("config", "get", *KEY, *by_name.level("8")).out == "true\n"
    assert by_name.plan()["uploads"] == 0


@pytest.mark.parametrize("command", ["sync", "plan"])
def test_another_template_than_the_nodes_are_kept_by_is_refused(by_name: Story, command: str) -> None:
    """Level names alone don't tell: nodes kept by FQDN would all be gone for who looks for ids."""
    by_name("config", "override", *KEY, *by_name.level("2"), *FALSE)
    by_name.product.pop_writes()
    told = by_name(command, "--env", 5, "--from", by_name.trees, code=ExitCode.ENVIRONMENT)
    assert "nodes=%{fqdn}" in told.out + told.err
    assert by_name.product.pop_writes() == []


def test_nodes_are_moved_to_other_places_when_that_is_asked_for(by_name: Story) -> None:
    """The note is taken away first; what stays behind is then told as orphaned."""
    by_name("config", "override", *KEY, *by_name.level("2"), *FALSE)
    by_name("config", "del", "--env", 5, "-r", "records", "--key", "levels")
    by_name.levels = "nodes=%{uid}"
    by_name.sync()
    (warning,) = by_name.plan()["warnings"]
    assert (warning["kind"], fqdn("2") in warning["message"]) == ("orphaned", True)
    assert "at /nodes/2/" in by_name("config", "override", *KEY, *by_name.level(fqdn("2")), *FALSE).out


def test_a_place_over_nodes_that_facts_alone_tell(product: Product, trees: Path) -> None:
    """The inventory knows each node's outer levels, and refuses ones that contradict it."""
    story = Story(product, trees, "role=%{role},nodes=%{fqdn}")
    base = trees / "node-2/etc/fuel/cluster/5/astute.yaml"
    base.write_text(base.read_text().replace("role: compute", "role: controller"))
    story.sync()
    told = story("config", "override", *KEY, "--level", "role=compute", *story.level("2"), *FALSE, code=ExitCode.USAGE)
    assert "role=controller" in told.err
    story("config", "override", *KEY, *FALSE, *story.level("2"))
    story("override", "set", "nova.workers=9", "--all")
    story.sync()
    text = {node: (trees / f"node-{node}/etc/astute.yaml").read_text() for node in "123"}
    assert ["workers: 9" in text[node] for node in "123"] == [True] * 3
    assert "use_syslog: false" in story.globals("2")
    shutil.rmtree(trees / "node-3")
    assert [one["node"] for one in story.forget("--from", trees)["nodes"]] == ["3"]
