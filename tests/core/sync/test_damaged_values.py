"""A master without records does not pass on to a node that its values were deleted or replaced."""

import itertools
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
import yaml

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.core.overrides.parse.raw_documents import RawEditor
from tests.core.sync.editing import drop_comments
from tests.core.sync.helpers import delete_local_records, get_values, run_config, set_override
from tests.support.command_line import SKIP_TYPO_CHECKS, CommandLine, Result
from tests.support.processes import fork, wait_for_child
from tests.support.trees import create_node_trees

pytestmark = pytest.mark.slow

OWN_BLOCK = {"user_password": "CANARY-hash", "workers": 2, "store": {"host": "a", "port": 80}, "rates": {}}
OTHER_VALUES = {"threads": 1, "verbose": False}
DAMAGES = {
    "document": ("del", "--all-keys"),
    "block": ("del", "--key", "glance"),
    "flat key": ("del", "--key", "threads"),
    "sibling": ("del", "--key", "glance.user_password"),
    "nested sibling": ("del", "--key", "glance.store.host"),
    "replaced sibling": ("set", "--key", "glance.store.port", "--type", "int", "--value", "81"),
    "leaf": ("del", "--key", "glance.workers"),
    "replaced leaf": ("set", "--key", "glance.workers", "--type", "int", "--value", "3"),
}


@dataclass
class Node:
    """Node 1, whose ``globals`` has the block ``glance``."""

    cli: CommandLine
    nodes_dir: Path
    has_rule: bool = False

    @property
    def path(self) -> Path:
        return self.nodes_dir / "node-1/etc/hiera/globals.yaml"

    @property
    def block(self) -> Any:
        return yaml.safe_load(self.path.read_text()).get("glance")

    def run(self, *arguments: object) -> None:
        result = self.cli(*arguments)
        assert result.code == ExitCode.OK, result.out + result.err

    def sync(self, *options: object) -> Result:
        return self.cli("sync", "--env", 5, "--from", self.nodes_dir, *options)

    def override(self, key: str, *, as_rule: bool = False) -> None:
        self.has_rule = as_rule
        if as_rule:
            self.run("override", "set", f"{key}=8", "--env", 5, "--all", *SKIP_TYPO_CHECKS)
        else:
            set_override(self.cli, "globals", "1", key, 8)
        assert self.sync().code == ExitCode.OK

    def end_override(self, key: str) -> None:
        if self.has_rule:
            self.run("override", "unset", key, "--env", 5, "--all")
        else:
            run_config(self.cli, "rm-override", "globals", "1", "--all-keys", env=5)

    def damage_values(self, damage: str) -> None:
        command, *options = DAMAGES[damage]
        # Release 0.1.5 accepted these commands, and what it stored must still be repaired.
        with mock.patch.object(RawEditor, "_keep_node_values", lambda _, edit: edit):
            run_config(self.cli, command, "globals", "1", *options, env=5)

    def edit(self, old: str, new: str) -> None:
        assert old in self.path.read_text()
        self.path.write_text(self.path.read_text().replace(old, new))

    def lose_records(self) -> None:
        delete_local_records(self.cli)


@pytest.fixture
def node(cli: CommandLine, tmp_path: Path) -> Node:
    node = Node(cli, create_node_trees(tmp_path / "trees", "1"))
    node.path.write_text(yaml.safe_dump({**OTHER_VALUES, "glance": OWN_BLOCK}))
    assert node.sync().code == ExitCode.OK
    return node


@pytest.mark.sample("glance.extra-document", "glance.rates.extra-block", "glance.workers-replaced sibling")
@pytest.mark.parametrize(
    ("key", "damage"),
    [
        ("glance.extra", "document"),
        ("glance.extra", "block"),
        ("glance.rates.extra", "block"),
        ("glance.workers", "sibling"),
        ("glance.workers", "replaced sibling"),
    ],
)
def test_new_master_repairs_the_values_beside_an_override(node: Node, key: str, damage: str) -> None:
    node.override(key)
    node.damage_values(damage)
    node.lose_records()
    assert node.sync().code == ExitCode.OK
    assert get_values(node.cli, "globals", "1")["glance"] == OWN_BLOCK
    node.end_override(key)
    assert (node.sync().code, node.block) == (ExitCode.OK, OWN_BLOCK)


@pytest.mark.sample("block-False", "leaf-True")
@pytest.mark.parametrize("as_rule", [False, True])
@pytest.mark.parametrize("damage", ["block", "leaf"])
def test_override_stays_if_the_value_below_it_is_lost(node: Node, damage: str, *, as_rule: bool) -> None:
    overridden_block = {**OWN_BLOCK, "workers": 8}
    node.override("glance.workers", as_rule=as_rule)
    node.damage_values(damage)
    node.lose_records()
    assert node.sync("--stage", "main").code == ExitCode.OK
    node.end_override("glance.workers")
    result = node.sync()
    assert (result.code, node.block) == (ExitCode.PARTIAL, overridden_block)
    assert "the override of glance.workers expired or was removed, but its value was left in the file" in result.out

    # A deployment is not stopped, and settles the doubt.
    assert node.sync("--stage", "pre").code == ExitCode.OK
    node.path.write_text(yaml.safe_dump({**OTHER_VALUES, "glance": OWN_BLOCK}))
    assert node.sync("--stage", "main").code == ExitCode.OK
    assert (node.sync().code, get_values(node.cli, "globals", "1")["glance"]) == (ExitCode.OK, OWN_BLOCK)


def test_rule_does_not_take_a_lost_key_out_of_its_file(node: Node) -> None:
    node.override("threads", as_rule=True)
    node.damage_values("flat key")
    node.lose_records()
    assert node.sync().code == ExitCode.OK
    node.end_override("threads")
    assert node.sync().code == ExitCode.PARTIAL
    assert yaml.safe_load(node.path.read_text())["threads"] == 8


def test_doubt_outlasts_a_second_loss_of_the_records(node: Node) -> None:
    node.override("glance.workers", as_rule=True)
    node.damage_values("leaf")
    for _ in range(2):
        node.lose_records()
        assert node.sync().code == ExitCode.OK
    node.end_override("glance.workers")
    assert (node.sync().code, node.block["workers"]) == (ExitCode.PARTIAL, 8)


def test_lost_value_of_a_leaf_that_an_override_removed_is_reported(node: Node) -> None:
    scope = ("--env", 5, "--node", 1)
    assert node.cli("override", "set", "glance={workers: 2}", "--replace", "-r", "globals", *scope).code == ExitCode.OK
    assert node.sync().code == ExitCode.OK
    node.damage_values("block")
    node.lose_records()
    assert node.cli("override", "unset", "glance", *scope).code == ExitCode.OK
    result = node.sync()
    assert result.code == ExitCode.PARTIAL
    assert "the override of glance.rates, glance.store" in result.out


@pytest.mark.parametrize("damage", ["block", "sibling", "leaf"])
def test_deployment_repairs_the_values_in_a_new_masters_first_run(node: Node, damage: str) -> None:
    own_text = node.path.read_text()
    node.override("glance.workers", as_rule=True)
    node.damage_values(damage)
    node.lose_records()
    node.path.write_text(own_text)
    assert (node.sync("--stage", "main").code, node.block) == (ExitCode.OK, {**OWN_BLOCK, "workers": 8})
    assert get_values(node.cli, "globals", "1")["glance"] == OWN_BLOCK


def test_restore_from_an_emptied_document_removes_no_block(node: Node) -> None:
    node.override("glance.extra", as_rule=True)
    node.edit("port: 80", "port: 90")
    node.damage_values("document")
    node.lose_records()
    node.cli("node", "restore", "--env", 5, "--from", node.nodes_dir, "--yes")
    assert node.block["user_password"] == OWN_BLOCK["user_password"]


def test_outdated_record_supplies_the_value_that_configdb_has_lost(node: Node) -> None:
    node.override("glance.workers")
    old_database = {path: path.read_bytes() for path in node.cli.state.glob("configdb-sync.sqlite*")}
    node.override("verbose")
    node.lose_records()
    for path, content in old_database.items():
        path.write_bytes(content)
    node.damage_values("block")
    node.end_override("glance.workers")
    assert (node.sync().code, node.block) == (ExitCode.PARTIAL, OWN_BLOCK)  # It asks about ``verbose``.


def test_upload_that_was_not_recorded_is_no_damage(node: Node) -> None:
    node.override("glance.workers")
    node.edit("port: 80", "port: 90")
    assert wait_for_child(fork(node.sync, "before-record"))
    node.lose_records()
    node.end_override("glance.workers")
    assert (node.sync("--accept-configdb").code, node.block) == (
        ExitCode.OK,
        {**OWN_BLOCK, "store": {"host": "a", "port": 90}},
    )


@pytest.mark.long
@pytest.mark.parametrize(
    ("key", "as_rule", "damage", "file_change", "has_etags"),
    list(
        itertools.product(
            ["glance.extra", "glance.workers"],
            [False, True],
            DAMAGES,
            ["none", "edit", "dump"],
            [True, False],
        )
    ),
)
def test_no_damage_reaches_the_file(
    node: Node, *, key: str, as_rule: bool, damage: str, file_change: str, has_etags: bool
) -> None:
    node.cli.mimics_tuning_box = not has_etags
    node.override(key, as_rule=as_rule)
    expected_block = dict(OWN_BLOCK)
    if file_change == "edit":
        node.edit("CANARY-hash", "CANARY-new")
        expected_block["user_password"] = "CANARY-new"
    elif file_change == "dump":
        node.path.write_text(drop_comments(node.path.read_text()))
    is_below_override = (key, damage) == ("glance.workers", "replaced leaf")
    if is_below_override and file_change != "dump":
        # Nothing tells this value from one that a run has uploaded, so it counts as the node's own.
        expected_block["workers"] = 3
    node.damage_values(damage)
    node.lose_records()
    node.sync()
    node.end_override(key)
    if node.sync().code == ExitCode.OK:
        assert node.block == expected_block
    else:
        assert node.sync("--accept-node").code == ExitCode.OK
        assert node.block in (expected_block, {**expected_block, key.removeprefix("glance."): 8})
    assert get_values(node.cli, "globals", "1") == {**OTHER_VALUES, "glance": node.block}
