"""What many nodes have in common is shown once."""

import pytest

from configdb_sync.core.sync.diff import LeafChange
from configdb_sync.core.sync.plan import Digests, DocumentChange, EnvironmentChange, FileAction, NodePlan, Plan
from configdb_sync.core.sync.report.formats import render_result

DIGESTS = Digests("f", "s", "e", "v", "t")
DEBUG = LeafChange(("debug",), "false", "true")


def build_node_plan(node_id: str, *changes: DocumentChange, notes: tuple[str, ...] = ()) -> NodePlan:
    return NodePlan(node_id, changes=changes, notes=notes)


def build_file_write(*changes: LeafChange) -> DocumentChange:
    return DocumentChange("globals", "globals.yaml", False, (), FileAction.REPLACE, changes, DIGESTS)


def render_plan(*nodes: NodePlan, output_format: str = "text", brief: bool = False) -> str:
    return "\n".join(render_result(Plan(5, EnvironmentChange(False, "", ()), nodes), output_format, brief=brief))


@pytest.mark.parametrize("output_format", ["text", "markdown"])
def test_shared_note_is_shown_once_with_its_nodes(output_format: str) -> None:
    nodes = [build_node_plan(str(number), notes=("the same", f"own {number}")) for number in (1, 2)]
    text = render_plan(*nodes, build_node_plan("3", notes=("the same",)), output_format=output_format)
    assert text.count("the same") == 1
    assert "the same (nodes 1, 2, 3)" in text
    assert text.index("own 1") < text.index("own 2") < text.index("the same")


def test_node_with_only_shared_notes_is_listed_as_unchanged() -> None:
    text = render_plan(build_node_plan("1", notes=("the same",)), build_node_plan("2", notes=("the same",)))
    assert "Nothing to do on 2 nodes: 1, 2" in text


def test_summary_lists_each_change_once_most_common_first() -> None:
    first_upload = DocumentChange("astute", "astute.yaml", True, (DEBUG,), FileAction.NONE, (), DIGESTS)
    node_changes = [LeafChange(("ip",), None, f'"10.0.0.{number}"') for number in range(12)]
    nodes = [
        build_node_plan(str(number), build_file_write(node_changes[number], DEBUG), notes=("n",) if number == 3 else ())
        for number in range(12)
    ]
    text = render_plan(*nodes, build_node_plan("12", first_upload), brief=True)
    all_ids = "0, 1, 2, 3, 4, 5, 6, 7, 8, 9, ... (12)"
    assert f"globals.yaml: write (nodes {all_ids})\n    ~ debug: false -> true\n    + ip:" in text
    assert text.count("debug") == 1
    assert '    + ip: "10.0.0.7" (node 7)' in text
    assert "astute: first upload (node 12)" in text
    assert "Notes:\n  n (node 3)" in text


def test_summary_names_the_nodes_if_only_some_have_a_change() -> None:
    syslog_change = LeafChange(("syslog",), None, "1")
    text = render_plan(
        build_node_plan("1", build_file_write(DEBUG)),
        build_node_plan("2", build_file_write(DEBUG, syslog_change)),
        output_format="markdown",
        brief=True,
    )
    assert "### `globals.yaml`: write\n\nNodes `1, 2`\n\n- `~ debug: false -> true`\n" in text
    assert "- `+ syslog: 1`, nodes `2`" in text


@pytest.mark.parametrize("output_format", ["text", "markdown"])
def test_summary_counts_the_changes_that_it_omits(output_format: str) -> None:
    changes = [LeafChange((f"key_{number}",), None, "1") for number in range(23)]
    text = render_plan(build_node_plan("1", build_file_write(*changes)), output_format=output_format, brief=True)
    assert text.count("key_") == 20
    assert "... and 3 more" in text


@pytest.mark.parametrize(("output_format", "limit"), [("text", 20), ("markdown", 100)])
def test_long_section_counts_the_lines_that_it_omits(output_format: str, limit: int) -> None:
    notes = tuple(f"note_{number}" for number in range(limit + 3))
    text = render_plan(*(build_node_plan(node_id, notes=notes) for node_id in "12"), output_format=output_format)
    assert text.count("note_") == limit
    assert "... and 3 more" in text


def test_markdown_counts_the_nodes_that_it_omits() -> None:
    nodes = [build_node_plan(str(number), build_file_write(DEBUG)) for number in range(52)]
    text = render_plan(*nodes, output_format="markdown")
    assert text.count("### Node") == 50
    assert "... and 2 more nodes." in text


def test_summary_shows_an_override_that_changes_no_file() -> None:
    digests = Digests("f", "v", "e", "v", "t")
    change = DocumentChange("astute", "astute.yaml", False, (), FileAction.NONE, (), digests, updates_overrides=True)
    text = render_plan(build_node_plan("1", change), brief=True)
    assert "astute: update the overrides in ConfigDB (node 1)" in text
