"""A node's own values are distinguished from the overrides written to its file."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.common.jsonvalues import ABSENT
from configdb_sync.core.sync.attribute.base_values import derive_node_values
from configdb_sync.core.sync.options import Accept
from configdb_sync.infrastructure.store.records import OverriddenKey, Record
from tests.core.sync.fake_files import build_source

leaves = st.one_of(st.none(), st.booleans(), st.integers(0, 3), st.sampled_from(["a", "b"]))
values = st.recursive(
    leaves,
    lambda inner: st.one_of(st.dictionaries(st.sampled_from("xyz"), inner, max_size=3), st.lists(inner, max_size=2)),
    max_leaves=6,
)
optional_values = st.one_of(st.just(ABSENT), values)
documents = st.dictionaries(st.sampled_from("klm"), values, max_size=3)


def build_overridden_key(node_value: Any, *written_values: Any) -> OverriddenKey:
    """Return the record of a key whose own value is ``node_value``, and to which runs wrote ``written_values``."""
    return OverriddenKey(node_value, written_values)


def recover_node_values(file: dict[str, Any], overridden: dict[str, OverriddenKey], is_rewritten: bool = True) -> Any:
    record = Record("digest", ("sha256",), overridden)
    return derive_node_values(build_source(file, record, is_rewritten=is_rewritten)).values


def recover_node_value(overridden_key: OverriddenKey, file_value: Any, is_rewritten: bool = True) -> Any:
    file = {} if file_value is ABSENT else {"k": file_value}
    return recover_node_values(file, {"k": overridden_key}, is_rewritten).get("k", ABSENT)


@pytest.mark.slow
@given(optional_values, optional_values)
def test_unchanged_file_yields_the_recorded_value(node_value: Any, written_value: Any) -> None:
    assert recover_node_value(build_overridden_key(node_value, written_value), written_value) == node_value


@pytest.mark.slow
@given(optional_values, optional_values, optional_values)
def test_values_before_and_after_an_unconfirmed_write_are_recognized(node_value: Any, before: Any, after: Any) -> None:
    assert recover_node_value(build_overridden_key(node_value, before, after), before) == node_value
    assert recover_node_value(build_overridden_key(node_value, before, after), after) == node_value


@pytest.mark.slow
@given(optional_values, optional_values)
def test_key_missing_from_the_file_counts_as_removed_by_the_node(node_value: Any, written_value: Any) -> None:
    result = recover_node_value(build_overridden_key(node_value, written_value), ABSENT)
    assert result == (node_value if written_value is ABSENT else ABSENT)


@pytest.mark.slow
@given(documents)
def test_file_without_overridden_keys_is_authoritative(file: dict[str, Any]) -> None:
    assert recover_node_values(file, {}) == file
    assert list(recover_node_values(file, {})) == list(file)


def test_node_change_next_to_an_override_is_separated_from_it() -> None:
    node_value = {"debug": False, "workers": 4, "old": 1}
    written_value = {"debug": True, "workers": 4, "old": 1}
    file_value = {"debug": True, "workers": 8, "new": 2}
    assert recover_node_value(build_overridden_key(node_value, written_value), file_value) == {
        "debug": False,
        "workers": 8,
        "new": 2,
    }


def test_leaves_removed_by_an_override_are_restored() -> None:
    node_value, written_value = {"x": 1, "y": 2}, {"q": 0}
    assert recover_node_value(build_overridden_key(node_value, written_value), {"q": 0, "z": 5}) == {
        "x": 1,
        "y": 2,
        "z": 5,
    }


def test_block_rewritten_by_the_node_becomes_its_own_value() -> None:
    node_value, written_value = {"x": 1, "y": 2}, {"x": 1, "y": 9}
    assert recover_node_value(build_overridden_key(node_value, written_value), {"x": 1, "y": 2, "z": 3}) == {
        "x": 1,
        "y": 2,
        "z": 3,
    }
    assert recover_node_value(build_overridden_key(node_value, {"x": 7}), {"y": 3}) == {"y": 3}


def test_missing_leaf_that_an_override_removed_is_of_unknown_origin() -> None:
    """Either Fuel has dropped it, or the file still shows the override."""
    record = Record("digest", ("sha256",), {"k": build_overridden_key({"a": 1, "b": 2}, {"b": 2, "q": 0})})
    source = build_source({"k": {"b": 2}}, record, is_rewritten=True)
    node_values = derive_node_values(source)
    assert (node_values.values, node_values.unknown_leaves) == ({"k": {"a": 1, "b": 2}}, {("k", "a"): ABSENT})
    assert derive_node_values(source, Accept.NODE).values == source.file_values
    removed_a = build_overridden_key({"a": 1, "b": 2}, {"b": 2})
    assert recover_node_value(removed_a, {"b": 2, "c": 3}) == {"a": 1, "b": 2, "c": 3}


def test_leaves_left_over_from_an_override_are_not_uploaded() -> None:
    """An override replaced the node's 5 with a mapping, which the node then edited. Only ``z`` is the node's."""
    assert recover_node_value(build_overridden_key(5, {"x": 1, "y": 2}), {"x": 1}) == 5
    assert recover_node_value(build_overridden_key(5, {"x": 1, "y": 2}), {"x": 1, "z": 3}) == {"z": 3}


def test_key_that_the_node_removes_during_an_unconfirmed_write_stays_removed() -> None:
    """The record has the file's value before and after a write that may not have happened."""
    node_value = {"x": 0, "y": 0}
    assert recover_node_value(build_overridden_key(node_value, node_value, {"x": 10, "y": 0}), {"x": 0}) == {"x": 0}
    assert recover_node_value(build_overridden_key(node_value, {"x": 5}, {"x": 10}), {"x": 10, "z": 1}) == {
        "x": 0,
        "y": 0,
        "z": 1,
    }


@pytest.mark.parametrize("file_value", [7, {"x": 7}, {"x": {"y": 7}}, {}, ABSENT])
@pytest.mark.parametrize("node_value", [5, {"x": 5}])
def test_edit_never_replaces_the_value_below_an_override(node_value: Any, file_value: Any) -> None:
    assert recover_node_value(build_overridden_key(node_value, {"x": 6}), file_value, is_rewritten=False) == node_value


def test_changed_list_becomes_the_nodes_own_value() -> None:
    assert recover_node_value(build_overridden_key({"l": [1]}, {"l": [1, 2], "o": 1}), {"l": [3], "o": 1}) == {"l": [3]}


def test_comparison_distinguishes_int_bool_and_float() -> None:
    assert recover_node_value(build_overridden_key(1, True), 1) == 1
    assert recover_node_value(build_overridden_key(1, 1.0), 1.0) is not None
    assert type(recover_node_value(build_overridden_key(1, 1.0), 1.0)) is int


def test_key_added_by_an_override_is_never_uploaded() -> None:
    assert recover_node_values({"a": 1, "added": 2}, {"added": build_overridden_key(ABSENT, 2)}) == {"a": 1}
    assert recover_node_values({"a": 1, "added": 3}, {"added": build_overridden_key(ABSENT, 2)}) == {"a": 1, "added": 3}


def test_key_missing_after_an_unconfirmed_write_keeps_the_nodes_value() -> None:
    """A run that was removing the key may have been killed, so its absence from the file is not the node's doing."""
    assert recover_node_values({}, {"k": build_overridden_key(5, 6, ABSENT)}) == {"k": 5}
    assert recover_node_values({"k": 7}, {"k": build_overridden_key(5, 6, ABSENT)}) == {"k": 7}


def test_scalar_that_replaces_a_mapping_becomes_the_nodes_own_value() -> None:
    node_value, written_value = {"x": {"p": 1}, "y": 1}, {"x": {"p": 2}, "y": 2}
    for scalar in (5, "text", ["p"], None):
        assert recover_node_value(build_overridden_key(node_value, written_value), {"x": scalar, "y": 2}) == {
            "x": scalar,
            "y": 1,
        }


@pytest.mark.slow
@given(optional_values, optional_values, optional_values, optional_values)
def test_any_file_value_can_be_resolved(node_value: Any, before: Any, after: Any, file_value: Any) -> None:
    value = recover_node_value(build_overridden_key(node_value, before, after), file_value)
    if file_value is ABSENT and before is not ABSENT and after is not ABSENT:
        assert value is ABSENT
