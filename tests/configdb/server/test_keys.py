"""Key operations, which follow tuning-box and report every bad path as ``KeyPathError``."""

import contextlib
import copy
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.configdb.server.errors import InvalidDataError, KeyPathError
from configdb_sync.configdb.server.key_operations import KeyPaths, delete_keys, get_keys, set_keys
from configdb_sync.configdb.server.messages import convert_body

DOCUMENT: dict[str, Any] = {"a": {"b": 1, "c": [10, {"d": 2}]}, "e": None}


def test_set_changes_or_adds_the_last_key_in_a_copy() -> None:
    original = copy.deepcopy(DOCUMENT)
    paths: list[list[Any]] = [
        ["a", "b", 5],
        ["a", "new", {"x": 1}],
        ["a", "c", "1", "d", 3],
        ["a", "c", -2, 11],
        ["f", None],
    ]
    assert set_keys(DOCUMENT, paths) == {"a": {"b": 5, "c": [11, {"d": 3}], "new": {"x": 1}}, "e": None, "f": None}
    assert original == DOCUMENT


def test_set_applies_paths_in_order_and_copies_values() -> None:
    value: dict[str, Any] = {}
    assert set_keys({}, [["a", value], ["a", "b", 1], ["c", value]]) == {"a": {"b": 1}, "c": {}}


def test_delete_removes_object_keys_and_array_items() -> None:
    assert delete_keys(DOCUMENT, [["a", "c", 0], ["e"], []]) == {"a": {"b": 1, "c": [{"d": 2}]}}


def test_get_returns_values_in_path_order() -> None:
    assert get_keys(DOCUMENT, [["e"], ["a", "c", "1", "d"], []]) == [None, 2, DOCUMENT]


@pytest.mark.parametrize(
    ("operation", "path"),
    [
        (set_keys, ["a"]),
        (set_keys, []),
        (set_keys, ["x", "y", 1]),
        (set_keys, ["e", "y", 1]),
        (set_keys, ["a", "b", "y", 1]),
        (set_keys, ["a", "c", 2, 1]),
        (set_keys, ["a", "c", "x", 1]),
        (set_keys, ["a", "c", -3, 1]),
        (set_keys, ["a", 1, 1]),
        (set_keys, ["a", True, 1]),
        (set_keys, ["a", "c", True, 1]),
        (delete_keys, ["x"]),
        (delete_keys, ["a", "b", "c"]),
        (delete_keys, ["a", "c", 7]),
        (delete_keys, ["a", "c", None]),
        (get_keys, ["a", "x"]),
        (get_keys, ["e", "x"]),
        (get_keys, ["a", "c", 1.0]),
        (get_keys, ["a", "c", "9" * 5000]),
    ],
)
def test_invalid_path_raises_key_path_error(operation: Any, path: list[Any]) -> None:
    with pytest.raises(KeyPathError):
        operation(DOCUMENT, [path])


def test_error_message_contains_no_values() -> None:
    with pytest.raises(KeyPathError) as exc_info:
        set_keys({"a": "leaf-secret"}, [["a", "b", "new-secret"]])
    assert "secret" not in str(exc_info.value)


JSON_VALUES = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False) | st.text(max_size=3),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.sampled_from("abc"), inner, max_size=3),
    max_leaves=8,
)


@pytest.mark.slow
@given(
    JSON_VALUES,
    st.sampled_from([set_keys, delete_keys, get_keys]),
    st.lists(st.lists(JSON_VALUES, max_size=4), max_size=3),
)
def test_arbitrary_paths_raise_only_key_path_error(value: Any, operation: Any, paths: list[list[Any]]) -> None:
    original = copy.deepcopy(value)
    with contextlib.suppress(KeyPathError):
        operation(value, paths)
    assert value == original


def test_body_must_be_a_list_of_lists() -> None:
    assert convert_body([["a"], []], KeyPaths) == [["a"], []]
    body: Any
    for body in (None, {}, "ab", ["ab"], [{}], [["a"], 1]):
        with pytest.raises(InvalidDataError):
            convert_body(body, KeyPaths)
