"""Which values in a plugin's file are copies of an override, and when they follow it."""

from typing import Any

import pytest

from configdb_sync.core.overrides.model.ledger import Ledger, PluginCopy, compute_digest
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.sync.attribute.base_values import NodeValues, SourceDocument
from configdb_sync.core.sync.attribute.plugin_copies import follow_copies
from configdb_sync.core.sync.options import Accept
from configdb_sync.infrastructure.store.records import OverriddenKey, Record
from tests.core.overrides.builders import NODE, build_rule, render_rules

PLUGIN = "plugins/example"
VALUES = {PLUGIN: {"nova": {"workers": 8}}, "astute": {"nova": {"workers": 4}}}
COPY = PluginCopy(PLUGIN, ("nova", "workers"), "astute", compute_digest(8), is_whole_block=True)
NODE_WITH_COPY = NodeData(NODE, tuple(VALUES), VALUES, ledger=Ledger(plugin_copies=frozenset({COPY})))


def build_document(data_source: str, values: dict[str, Any], **overridden: OverriddenKey) -> NodeValues:
    source = SourceDocument(data_source, f"{data_source}.yaml", None, None, Record("", (), overridden))
    return NodeValues(source, values)


@pytest.mark.parametrize(
    ("rules", "workers"),
    [
        ([], 4),
        ([build_rule("nova.workers", 16)], 16),
        ([build_rule("nova.workers", 8, data_source="astute")], None),
        ([build_rule("nova.workers", 8, data_source=PLUGIN)], None),
    ],
    ids=["ended", "changed", "still-in-the-input", "still-in-the-plugins-file"],
)
def test_copy_follows_its_input_once_no_override_has_its_value(rules: list[Rule], workers: int | None) -> None:
    documents = {name: build_document(name, values) for name, values in VALUES.items()}
    copies, corrected = follow_copies(documents, {}, render_rules(NODE_WITH_COPY, rules), Accept.NEITHER)
    if workers is None:
        assert (copies, corrected) == (frozenset({COPY}), {})
    else:
        assert corrected[PLUGIN].values == {"nova": {"workers": workers}}
        assert copies == {COPY, COPY._replace(digest=compute_digest(workers))}


def test_copy_in_a_file_that_was_not_read_is_left_to_a_later_run() -> None:
    documents = {"astute": build_document("astute", VALUES["astute"])}
    assert follow_copies(documents, {}, render_rules(NODE_WITH_COPY, []), Accept.NEITHER) == (frozenset({COPY}), {})


@pytest.mark.parametrize(
    ("parameter", "plugins_value", "copied_parameters"),
    [
        ({"ensure": "present"}, "ours", {"value", "ensure"}),
        ({"ensure": "present"}, "theirs", set()),
        ({"ensure": "absent"}, "theirs", {"ensure"}),
        ({"other": "present"}, "theirs", {"other"}),
    ],
)
def test_ensure_present_is_a_copy_only_together_with_the_options_value(
    parameter: dict[str, str], plugins_value: str, copied_parameters: set[str]
) -> None:
    def build_block(value: str) -> dict[str, Any]:
        return {"nova_config": {"DEFAULT/host": {"value": value, **parameter}}}

    values: dict[str, Any] = {PLUGIN: {"configuration": build_block(plugins_value)}, "astute": {"configuration": {}}}
    documents = {
        PLUGIN: build_document(PLUGIN, values[PLUGIN]),
        "astute": build_document("astute", values["astute"], configuration=OverriddenKey({}, (build_block("ours"),))),
    }
    rendering = render_rules(NodeData(NODE, tuple(values), values), [])
    copies, _ = follow_copies(documents, {PLUGIN: {}}, rendering, Accept.NEITHER)
    assert {copy.key[-1] for copy in copies} == copied_parameters
