"""Unchanged nodes are recognized by their digests, and every change is noticed."""

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.rules import Scope
from configdb_sync.core.overrides.report.warnings import OverrideWarning, WarningKind
from configdb_sync.core.sync.read.fingerprint import NodeFingerprint, decode_fingerprint, encode_fingerprint
from tests.core.sync.helpers import change_stored_value, set_override
from tests.core.sync.master import Master
from tests.support.command_line import SKIP_TYPO_CHECKS, CommandLine
from tests.support.trees import create_node_tree, create_node_trees

pytestmark = pytest.mark.slow

texts = st.lists(st.text(max_size=4), max_size=2).map(tuple)
levels = st.lists(st.tuples(st.text(), st.text()), max_size=2).map(tuple)
names = st.none() | st.text(max_size=4)
nodes = st.builds(Node, st.text(), levels, names, names, texts)
scopes = st.sampled_from([None, Scope("level", "/"), Scope("all"), Scope("role", "compute"), Scope("node", "2")])
warnings = st.lists(
    st.builds(OverrideWarning, st.sampled_from(WarningKind), texts, st.text(), scopes, names), max_size=2
)


@given(st.builds(NodeFingerprint, st.text(), nodes, st.text(), texts, texts, texts, texts, warnings.map(tuple)))
def test_fingerprint_round_trips(fingerprint: Any) -> None:
    assert decode_fingerprint(encode_fingerprint(fingerprint)) == fingerprint


@pytest.fixture
def nodes_dir(tmp_path: Path) -> Path:
    return create_node_trees(tmp_path / "trees", "1", "2")


@pytest.fixture
def parsed_file_sizes(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """A list that receives a file's size whenever the file is parsed."""
    sizes: list[int] = []
    read = HieraReader.read

    def record_read(self: HieraReader, raw: bytes) -> Any:
        sizes.append(len(raw))
        return read(self, raw)

    monkeypatch.setattr(HieraReader, "read", record_read)
    return sizes


def sync(cli: CommandLine, nodes_dir: Path, *options: object) -> Any:
    report_path = nodes_dir.parent / "report.json"
    result = cli("sync", "--env", 5, "--from", nodes_dir, "--report", report_path, *options)
    assert result.code == 0, result.err
    return json.loads(report_path.read_text())


def test_second_run_parses_nothing_and_has_the_same_notes(
    cli: CommandLine, nodes_dir: Path, parsed_file_sizes: list[int]
) -> None:
    create_node_tree(nodes_dir, "3", extra="a: 1\n", globals="a: 1\na: 2\n")
    sync(cli, nodes_dir)
    parsed_file_sizes.clear()
    report = sync(cli, nodes_dir)
    assert parsed_file_sizes == []
    assert [node["undeclared_files"] for node in report["nodes"]] == [[], [], ["extra.yaml"]]
    assert "duplicate key" in str(report["nodes"][2]["notes"])
    assert [node["fqdn"] for node in report["nodes"]] == [f"node-{node}.example.com" for node in "123"]
    plan = cli("plan", "--env", 5, "--from", nodes_dir, "--format", "json")
    assert parsed_file_sizes == []
    assert plan.json["uploads"] == plan.json["writes"] == 0


@pytest.mark.parametrize(
    "change", ["file", "new file", "deleted file", "override", "values", "root", "setting", "rule"]
)
def test_any_change_invalidates_the_fingerprint(
    cli: CommandLine, nodes_dir: Path, parsed_file_sizes: list[int], change: str
) -> None:
    sync(cli, nodes_dir)
    hiera = nodes_dir / "node-2/etc/hiera"
    options: tuple[object, ...] = ()
    if change == "file":
        (hiera / "globals.yaml").write_text("use_syslog: 7\n")
    elif change == "new file":
        (hiera / "nodes.yaml").write_text("nodes: []\n")
    elif change == "deleted file":
        (hiera / "globals.yaml").unlink()
    elif change == "override":
        set_override(cli, "globals", "2", "use_syslog", False)
    elif change == "values":
        change_stored_value(cli, "globals", "2", ("use_syslog",), False)
    elif change == "root":
        set_override(cli, "globals", None, "added", 1)
    elif change == "setting":
        options = ("--data-sources", "-nodes")
    else:
        assert cli("override", "set", "use_syslog=false", "--env", 5, "--all").code == 0
    parsed_file_sizes.clear()
    report = sync(cli, nodes_dir, *options)
    assert parsed_file_sizes != []
    changed_ids = {node["node"] for node in report["nodes"] if node["documents"]}
    expected = {"root": {"1", "2"}, "rule": {"1", "2"}, "setting": set()}.get(change, {"2"})
    assert changed_ids == expected
    sync(cli, nodes_dir, *options)
    parsed_file_sizes.clear()
    assert sync(cli, nodes_dir, *options)["uploads"] == 0
    assert parsed_file_sizes == []


def test_changing_a_rules_reason_keeps_the_fingerprint(
    cli: CommandLine, nodes_dir: Path, parsed_file_sizes: list[int]
) -> None:
    sync(cli, nodes_dir)
    override = ("override", "set", "use_syslog=false", "--env", 5, "--node", 2)
    for reason in ("first", "second"):
        assert cli(*override, "--reason", reason).code == 0
        sync(cli, nodes_dir)
        sync(cli, nodes_dir)
    parsed_file_sizes.clear()
    assert cli(*override, "--reason", "third").code == 0
    sync(cli, nodes_dir)
    assert parsed_file_sizes == []


def test_hiera_yaml_is_part_of_the_fingerprint(cli: CommandLine, nodes_dir: Path, parsed_file_sizes: list[int]) -> None:
    text = ":hierarchy: [astute, globals]\n"
    for node in (1, 2):
        (nodes_dir / f"node-{node}/etc/hiera.yaml").write_text(text)
    sync(cli, nodes_dir)
    parsed_file_sizes.clear()
    sync(cli, nodes_dir)
    assert parsed_file_sizes == []
    (nodes_dir / "node-2/etc/hiera.yaml").write_text(":hierarchy: [globals, astute]\n")
    sync(cli, nodes_dir)
    assert parsed_file_sizes != []
    sync(cli, nodes_dir)
    parsed_file_sizes.clear()
    sync(cli, nodes_dir)
    assert parsed_file_sizes == []


def test_node_with_problems_gets_no_fingerprint(
    cli: CommandLine, nodes_dir: Path, parsed_file_sizes: list[int]
) -> None:
    sync(cli, nodes_dir)
    (nodes_dir / "node-2/etc/hiera/globals.yaml").write_text("a: [\n")
    for _ in range(2):
        parsed_file_sizes.clear()
        assert cli("sync", "--env", 5, "--from", nodes_dir).code == ExitCode.PARTIAL
        assert parsed_file_sizes != []


def test_unchanged_node_can_be_selected_by_fqdn(cli: CommandLine, nodes_dir: Path) -> None:
    sync(cli, nodes_dir)
    report = sync(cli, nodes_dir, "--node", "node-2.example.com")
    assert [node["node"] for node in report["nodes"]] == ["2"]


@pytest.mark.parametrize("key", ["use_syslog", "in_a_new_file"])
@pytest.mark.parametrize("stages", [((), ()), (("--stage", "main"), ("--stage", "post"))], ids=["sync", "stage"])
def test_run_after_a_write_parses_nothing(
    cli: CommandLine, nodes_dir: Path, parsed_file_sizes: list[int], key: str, stages: Sequence[Sequence[str]]
) -> None:
    """That holds for a file that was replaced, created or removed."""
    sync(cli, nodes_dir)
    writing_options, idle_options = stages
    for change in (("set", f"{key}=false", *SKIP_TYPO_CHECKS), ("unset", key)):
        assert cli("override", *change, "--env", 5, "--all").code == 0
        assert sync(cli, nodes_dir, *writing_options)["writes"] > 0
        parsed_file_sizes.clear()
        assert sync(cli, nodes_dir, *idle_options)["writes"] == 0
        assert parsed_file_sizes == []


@pytest.mark.parametrize("stage", ["pre", "main"])
def test_stages_before_the_tasks_examine_every_node(
    cli: CommandLine, nodes_dir: Path, parsed_file_sizes: list[int], stage: str
) -> None:
    sync(cli, nodes_dir)
    parsed_file_sizes.clear()
    sync(cli, nodes_dir, "--stage", stage)
    assert parsed_file_sizes != []


def test_file_that_the_stage_pre_has_left_out_is_created_later(master: Master) -> None:
    master.sync()
    master.set_overrides("override/common", {"added": 1})
    assert master.sync(stage=Stage.PRE).writes == 0
    assert master.sync().writes == 1


def test_skipped_node_has_the_notes_of_its_written_file(master: Master, parsed_file_sizes: list[int]) -> None:
    master.get_path("globals").write_text("a: 1\na: 2\nb: 1\n")
    master.sync_override("globals", {"b": 2})
    parsed_file_sizes.clear()
    (node,) = master.sync().nodes
    assert parsed_file_sizes == []
    assert node.plan.notes == ("globals.yaml: duplicate key a on lines 2 and 3; the last value is used",)


def test_messages_about_a_change_are_not_repeated(master: Master) -> None:
    master.sync_override("globals", {"added": "ours"})
    master.edit("globals", "ours", "edited")
    master.client.put_values(*master.locate("astute"), {**master.get_values("astute"), "foreign": 1})
    (repaired,), (skipped,) = master.sync().nodes, master.sync().nodes
    assert [warning.kind for warning in repaired.plan.warnings] == [WarningKind.EDITED]
    assert "someone else changed" in str(repaired.plan.notes)
    assert (skipped.plan.warnings, skipped.plan.notes) == ((), ())


@pytest.mark.parametrize("step", ["after-upload", "after-write"])
@pytest.mark.parametrize("data_source", ["globals", "astute", "override/common"])
def test_override_that_arrives_during_a_write_is_not_hidden(master: Master, step: str, data_source: str) -> None:
    master.sync()
    master.rewrite("globals", changed=1)
    master.set_overrides("globals", {"first": 1})
    master.sync_with(step, lambda: master.set_overrides(data_source, {"first": 1, "late": 2}))
    master.sync()
    assert master.read(data_source)["late"] == 2


def test_edit_right_after_a_write_is_not_hidden(master: Master) -> None:
    master.sync()
    master.set_overrides("globals", {"added": "ours"})
    master.sync_with("after-write", lambda: master.edit("globals", "ours", "edited"))
    master.sync(stage=Stage.POST)
    assert master.read("globals")["added"] == "ours"
