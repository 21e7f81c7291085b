"""The examples in the docstrings of the hard functions are true."""

from dataclasses import replace
from inspect import getdoc
from textwrap import indent

import pytest

from configdb_sync.cli.override_output import _format_changed_rules
from configdb_sync.core.overrides.plan.preview import ValueChanges
from configdb_sync.core.overrides.render.rendering import find_target_sources
from configdb_sync.core.overrides.report.effects import compute_state
from configdb_sync.core.overrides.tracking.states import State
from configdb_sync.core.overrides.validate.rules import Proposal, validate_and_convert_value
from configdb_sync.core.overrides.validate.values import InvalidRuleError, TypeMismatchError, UnknownKeyError, Untyped
from tests.core.overrides.builders import NODE, NODE_1, NOW, build_data, build_rule, render_rules
from tests.support.cloud import Cloud


def test_render() -> None:
    data = build_data({"astute": {"nova": {"state_path": "/var/lib/nova", "db_password": "x"}}})
    rules = [build_rule("nova.state_path", "/ssd", NODE_1), build_rule("nova.state_path", "/srv")]
    assert render_rules(data, rules).overrides == {"astute": {"nova": {"state_path": "/ssd", "db_password": "x"}}}


def test_choice_of_data_sources() -> None:
    data = build_data({"globals": {"nova": {"db_password": "x"}}, "astute": {"nova": {"state_path": "/srv"}}})
    assert set(find_target_sources(data, build_rule("nova.state_path", "/ssd"))) == {"globals", "astute"}


def test_shadow_of_a_later_rule() -> None:
    data = build_data({"astute": {"a": {"x": 0, "y": 0}}})
    for rule, state in (
        (build_rule("a.x", 1), State.SHADOWED),
        (build_rule("a", {"x": 1, "y": 2}, replace=True), State.PENDING),
    ):
        assert compute_state(render_rules(data, [rule, build_rule("a.x", 3, NODE_1)]), rule).state is state


def test_validation() -> None:
    def convert(key: str, text: str) -> object:
        data = build_data({"astute": {"fuel_version": "9.0", "workers_max": 2}})
        proposal = Proposal(build_rule(key, Untyped(text).parse()), text)
        return validate_and_convert_value(proposal, [data], [], NOW).value

    assert convert("fuel_version", "9.10") == "9.10"
    with pytest.raises(InvalidRuleError, match="scalar"):
        convert("workers_max.api", "4")
    with pytest.raises(UnknownKeyError):
        convert("wrokers_max", "4")
    with pytest.raises(TypeMismatchError):
        convert("workers_max", "many")


@pytest.mark.slow
@pytest.mark.parametrize("server", ["sqlite"])
def test_preview_and_its_output(cloud: Cloud) -> None:
    for node in 1, 2:
        cloud.rewrite(node, workers_max=2)
    cloud.sync()
    cloud.env.overrides.set("workers_max", 4, node=2)
    result = cloud.env.overrides.set("workers_max", 8, all_nodes=True, dry_run=True)
    assert [state.state for state in result.statuses[0].nodes.values()] == [State.PENDING, State.SHADOWED]
    assert [(change.before, change.after, change.node_ids) for change in result.value_changes] == [(2, 8, ["1"])]

    result = cloud.env.overrides.set("workers_max", 8, node=[1, 2], dry_run=True)
    assert indent("\n".join(_format_changed_rules(result)), "    ") in (getdoc(_format_changed_rules) or "")

    changes = ValueChanges(result.masker)
    for node_id, workers in ("1", 2), ("2", 2), ("3", 4):
        data = replace(build_data({"astute": {"workers_max": workers}}), node=replace(NODE, id=node_id))
        changes.add_node(data.values, render_rules(data, [build_rule("workers_max", 8)]))
    assert [(change.before, change.node_ids) for change in changes] == [(2, ["1", "2"]), (4, ["3"])]
