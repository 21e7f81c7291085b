"""Bad rules are refused, and values take the type of those they replace (U25, U27)."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from configdb_sync.api import REMOVE, Secret
from configdb_sync.errors import SettingsError
from configdb_sync.inventory.nodes import UnknownNodeError
from configdb_sync.jsonvalues import same
from configdb_sync.overrides.expiry import parse_expiry
from configdb_sync.overrides.validation import (
    InvalidRuleError,
    RuleConflictError,
    TypeMismatchError,
    UnknownKeyError,
    Untyped,
    check_conflicts,
    convert_value,
)
from tests.overrides.builders import CINDER, CONTROLLER, LATER, NODE, NOW, build_rule
from tests.support.cloud import Cloud


@pytest.mark.parametrize(
    ("text", "replaced", "expected"),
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
        ("{port: 30, new: 1}", [{"port": "60"}], {"port": "30", "new": 1}),
    ],
)
def test_conversion(text: str, replaced: list[Any], expected: Any) -> None:
    assert same(convert_value(("key",), Untyped(text).parse(), replaced, text), expected)


@pytest.mark.parametrize(("value", "replaced"), [("many", [2]), (1, [True]), ("a", [["a"]]), (True, ["a", 1])])
def test_no_conversion_is_guessed(value: Any, replaced: list[Any]) -> None:
    with pytest.raises(TypeMismatchError):
        convert_value(("key",), value, replaced)


@pytest.mark.parametrize("text", ["2027-02-28", "2027-03-01T00:00", "2027-03-01T01:00+01:00"])
def test_expiry_is_in_utc_and_a_date_includes_its_day(text: str) -> None:
    assert parse_expiry(text) == datetime(2027, 3, 1, tzinfo=UTC)


def test_a_conflict_that_an_expiry_would_uncover_is_refused() -> None:
    added = build_rule("a", 2, CINDER)
    rules = [build_rule("a", 1, CONTROLLER), build_rule("a", 2, CONTROLLER, expires_at=LATER), added]
    with pytest.raises(RuleConflictError):
        check_conflicts(rules, [added], [NODE], NOW)


@pytest.mark.parametrize("server", ["sqlite"])
def test_bad_input_changes_nothing(cloud: Cloud) -> None:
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
        ("nova.port", 2, {"data_source": "records"}, InvalidRuleError, "astute"),
        ("nova.port", 2, {"node": 9}, UnknownNodeError, "--new-node"),
        ("nova.port", 2, {"node": []}, SettingsError, "empty"),
        ("nova.port", 2, {"node": None, "role": "comptue"}, UnknownNodeError, "compute"),
        ("nova.port", 2, {"role": "compute"}, SettingsError, "scope"),
        ("nova.port", 2, {"until": "2025-01-01"}, SettingsError, "past"),
        ("nova.port", 2, {"until": "2027-01-01", "duration": timedelta(1)}, SettingsError, "both"),
    ]
    cloud.product.changing()
    for key, value, options, error_type, word in cases:
        with pytest.raises(error_type, match=word) as raised:
            cloud.env.overrides.set_many([("workers", 4), (key, value)], **({"node": 1} | options))
        assert "CANARY" not in str(raised.value)
    assert cloud.product.changing() == []
