"""Parsing of typed input, and rendering of values."""

import json
from typing import Any

import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.common.jsonvalues import is_json_equal
from configdb_sync.configdb.client import typed
from configdb_sync.errors import SettingsError

JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False) | st.text(max_size=8),
    lambda inner: st.dictionaries(st.text(max_size=4), inner, max_size=3) | st.lists(inner, max_size=3),
    max_leaves=10,
)


@pytest.mark.parametrize(
    ("type_name", "text", "value"),
    [
        ("null", "", None),
        ("int", " -12 ", -12),
        ("int", "123456789012345678901234567890", 123456789012345678901234567890),
        ("float", "1e3", 1000.0),
        ("float", "1", 1.0),
        ("bool", "True", True),
        ("bool", "0", False),
        ("str", " 12 ", " 12 "),
        ("str", "", ""),
        ("json", '{"a": [1.0, null]}', {"a": [1.0, None]}),
        ("yaml", "a: [yes, 012, '1']", {"a": [True, "012", "1"]}),
    ],
)
def test_text_is_parsed_as_the_named_type(type_name: str, text: str, value: Any) -> None:
    parsed_value = typed.parse_value(text, type_name)
    assert is_json_equal(parsed_value, value)


@pytest.mark.parametrize(
    ("type_name", "text"),
    [
        ("null", "CANARY"),
        ("int", "CANARY"),
        ("int", "1_0"),
        ("int", "٣"),
        ("int", "9" * 5000),
        ("float", "nan"),
        ("float", "1e999"),
        ("bool", "CANARY"),
        ("json", "{CANARY"),
        ("json", "NaN"),
        ("json", '{"a": 1, "b": [{"CANARY": 1, "CANARY": 2}]}'),
        ("yaml", "a: 1\nb: [{CANARY: 1, CANARY: 2}]"),
        ("json", "[" * 3000),
        ("yaml", "a: 2026-01-01"),
        ("yaml", "a: !!binary Q0FOQVJZ"),
        ("yaml", "1: CANARY"),
        ("yaml", "a: .nan"),
        ("yaml", "a: [CANARY"),
        ("yaml", "!!python/object/apply:os.system [CANARY]"),
        ("yaml", "a: &x [*x]"),
        ("yaml", "--- 1\n--- CANARY"),
    ],
    ids=lambda text: text[:20],
)
def test_invalid_input_is_rejected_and_not_shown(type_name: str, text: str) -> None:
    with pytest.raises(SettingsError, match=f"cannot parse the value as {type_name}") as exc_info:
        typed.parse_value(text, type_name)
    assert "CANARY" not in str(exc_info.value)


@pytest.mark.slow
@given(JSON)
def test_json_round_trips_and_yaml_is_valid_utf8(value: Any) -> None:
    assert is_json_equal(json.loads(typed.render_value(value, "json")), value)
    assert typed.render_value(value, "yaml").encode("utf-8", "strict") is not None
    if not isinstance(value, float):
        assert is_json_equal(typed.parse_value(typed.render_value(value, "json"), "json"), value)


def test_yaml_round_trips_without_anchors() -> None:
    value = {"a": [1, 2.5, None, True, "yes", "1", "é\u2028"], "b": {"x": {}}, "c": []}
    repeated_values = [value["a"], value["a"]]
    assert yaml.safe_load(typed.render_value(value, "yaml")) == value
    assert "&" not in typed.render_value(repeated_values, "yaml")


@pytest.mark.parametrize(
    ("value", "plain"),
    [("text", "text"), (1, "1"), (None, "null"), (True, "true"), ({}, "{}"), ("\ud800", '"\\ud800"')],
)
def test_plain_format_prints_strings_unquoted(value: Any, plain: str) -> None:
    assert typed.render_value(value, "plain") == plain


def test_lookup_is_rendered_as_one_line_per_key() -> None:
    lookup_result = {"a": ({"x": 1}, "/nodes/46/"), "b": ("é", "/")}
    assert typed.render_lookup(lookup_result, "plain") == '/nodes/46/\ta\t{"x": 1}\n/\tb\t"é"'
    assert json.loads(typed.render_lookup(lookup_result, "json")) == {"a": [{"x": 1}, "/nodes/46/"], "b": ["é", "/"]}
