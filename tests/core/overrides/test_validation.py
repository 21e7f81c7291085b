"""Bad rules are rejected, and values take the type of those they replace."""

import json
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.api import REMOVE, Secret
from configdb_sync.basics.common.jsonvalues import is_json_equal
from configdb_sync.core.inventory.nodes import UnknownNodeError
from configdb_sync.core.overrides.model.expiry import parse_expiry
from configdb_sync.core.overrides.validate.rules import (
    Proposal,
    RuleConflictError,
    check_conflicts,
    validate_and_convert_value,
)
from configdb_sync.core.overrides.validate.types import convert_value
from configdb_sync.core.overrides.validate.values import (
    InvalidRuleError,
    TypeMismatchError,
    UnknownKeyError,
    Untyped,
    check_value,
)
from configdb_sync.errors import SettingsError
from tests.core.overrides.builders import CINDER, CONTROLLER, LATER, NODE, NOW, build_data, build_rule
from tests.support.cloud import Cloud


@pytest.mark.parametrize(
    ("text", "replaced_values", "expected"),
    [
        ("30", ["60"], "30"),
        ("30", [60, "60"], 30),
        ("1.10", ["1.9"], "1.10"),
        ("True", ["False"], "True"),
        ("True", [False], True),
        ('"30"', [60], 30),
        ("0644", [], "0644"),
        ("a #b: c", ["x"], "a #b: c"),
        ("null", ["x"], None),
        ("30", [None], 30),
        ("{a: 1.10, b: no, c: 0644}", [dict.fromkeys("abc", "x")], {"a": "1.10", "b": "no", "c": "0644"}),
        ("[1.10, 10:20, a, null]", [["x"], []], ["1.10", "10:20", "a", None]),
        ("[1, a]", [["x", 2]], [1, "a"]),
        ("{port: 30, new: 1}", [{"port": "60"}], {"port": "30", "new": 1}),
    ],
)
def test_value_takes_the_type_of_the_values_it_replaces(text: str, replaced_values: list[Any], expected: Any) -> None:
    assert is_json_equal(
        convert_value(("key",), Untyped(text).parse(), replaced_values, Untyped(text).spelling), expected
    )


@pytest.mark.parametrize(("value", "replaced_values"), [("many", [2]), (1, [True]), ("a", [["a"]]), (True, ["a", 1])])
def test_value_without_an_unambiguous_conversion_is_rejected(value: Any, replaced_values: list[Any]) -> None:
    with pytest.raises(TypeMismatchError):
        convert_value(("key",), value, replaced_values)


@pytest.mark.parametrize("text", ["2027-02-28", "2027-03-01T00:00", "2027-03-01T01:00+01:00"])
def test_expiry_is_in_utc_and_a_date_means_the_end_of_that_day(text: str) -> None:
    assert parse_expiry(text) == datetime(2027, 3, 1, tzinfo=UTC)


@pytest.mark.parametrize(("key", "advice"), [("new", "--data-sources"), ("a.b", "configdb-sync find")])
def test_rule_that_fits_no_node_gets_the_advice_for_its_obstacle(key: str, advice: str) -> None:
    data = build_data({"astute": {"a": 1}})
    nodes = [replace(data, hierarchy=()) if key == "new" else data]
    with pytest.raises(InvalidRuleError, match=advice):
        validate_and_convert_value(Proposal(build_rule(key, 1)), nodes, [], NOW)


def test_rule_that_would_conflict_after_another_rule_expires_is_rejected() -> None:
    new_rule = build_rule("a", 2, CINDER)
    rules = [build_rule("a", 1, CONTROLLER), build_rule("a", 2, CONTROLLER, expires_at=LATER), new_rule]
    with pytest.raises(RuleConflictError):
        check_conflicts(rules, [new_rule], [NODE], NOW)


@pytest.mark.slow
@pytest.mark.parametrize("server", ["sqlite"])
def test_invalid_rule_is_rejected_and_nothing_is_written(cloud: Cloud) -> None:
    cases: list[tuple[str, Any, dict[str, Any], type[SettingsError], str]] = [
        ("nova.prot", 2, {}, UnknownKeyError, "nova.port"),
        ("nova.port", "CANARY", {}, TypeMismatchError, "number"),
        ("roles.0", "x", {"new_key": True}, InvalidRuleError, "list"),
        ("nova", REMOVE, {}, InvalidRuleError, "top-level"),
        ("uid", "9", {}, InvalidRuleError, "identifies"),
        ("nova.port", float("nan"), {}, InvalidRuleError, "JSON"),
        ("nova.port", Secret(" "), {}, InvalidRuleError, "empty"),
        ("nova", {"db_password": "<masked 0123abcd>"}, {}, InvalidRuleError, "mask"),
        ("workers", 5, {}, InvalidRuleError, "twice"),
        ("nova.port", 2, {"data_source": "bookkeeping"}, InvalidRuleError, "astute"),
        ("nova.port", 2, {"node": 9}, UnknownNodeError, "new_node"),
        ("nova.port", 2, {"node": []}, SettingsError, "empty"),
        ("nova.port", 2, {"node": None, "role": "comptue"}, UnknownNodeError, "compute"),
        ("nova.port", 2, {"role": "compute"}, SettingsError, "scope"),
        ("nova.port", 2, {"until": "2025-01-01"}, SettingsError, "past"),
        ("nova.port", 2, {"until": "2027-01-01", "duration": timedelta(1)}, SettingsError, "both"),
    ]
    cloud.command_line.pop_writes()
    for key, value, options, error_type, message in cases:
        with pytest.raises(error_type, match=message) as excinfo:
            cloud.env.overrides.set_many([("workers", 4), (key, value)], **({"node": 1} | options))
        assert "CANARY" not in str(excinfo.value)
    assert cloud.command_line.pop_writes() == []


@pytest.mark.slow
@pytest.mark.parametrize("server", ["sqlite"])
@pytest.mark.parametrize("template", ["%s", "{literal: %s}", "{<<: %s}"])
def test_nested_strings_in_a_file_keep_their_spelling(cloud: Cloud, tmp_path: Path, template: str) -> None:
    cloud.rewrite(1, app={"version": "1.9", "vlans": ["1:5"]})
    cloud.sync()
    value, file = template % "{version: 1.10, vlans: [10:20]}", tmp_path / "overrides.yaml"
    file.write_text(f"version: 1\nname: a\noverrides:\n- key: app\n  node: 1\n  value: {value}\n")
    cloud.env.overrides.apply(file)
    assert cloud.read_effective(1)["app"] == {"version": "1.10", "vlans": ["10:20"]}
    assert cloud.env.overrides.apply(file).change is None


@pytest.mark.slow
@pytest.mark.parametrize("server", ["sqlite"])
@pytest.mark.parametrize("options", [{"reason": ["a"]}, {"duration": 60}, {"duration": timedelta.max}, {"until": 60}])
def test_an_option_of_the_wrong_type_leaves_the_rules_intact(cloud: Cloud, options: dict[str, Any]) -> None:
    with pytest.raises(SettingsError):
        cloud.env.overrides.set("workers", 4, node=1, **options)
    assert not cloud.env.overrides.list()


def test_empty_value_is_rejected_unless_it_is_quoted() -> None:
    with pytest.raises(InvalidRuleError, match="empty"):
        Untyped("").parse()
    assert Untyped('""').parse() == ""


def test_value_that_is_nested_too_deeply_is_rejected() -> None:
    with pytest.raises(InvalidRuleError, match="key is nested too deeply"):
        check_value(("key",), json.loads("[" * 101 + "]" * 101))
