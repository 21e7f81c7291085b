"""Patterns for keys and values, and grouping nodes by value."""

import pytest

from configdb_sync.basics.common.jsonvalues import ABSENT
from configdb_sync.basics.common.masking import Masker
from configdb_sync.core.queries.comparison import (
    NodeDocuments,
    compare_environments,
    compare_key,
    compare_nodes,
    convert_to_fuel9_layout,
    has_mixed_layouts,
)
from configdb_sync.core.queries.search import Search, group_matches, parse_pattern
from configdb_sync.errors import SettingsError

MASKER = Masker(b"k" * 32)
DOCUMENT = {
    "debug": True,
    "nova": {"debug": False, "db_password": "s3cret", "cells": [{"debug": 1}]},
    "password_hint": "s3cret",
    "size": 10,
}


def find_keys(pattern: str, value: str | None = None) -> list[str]:
    search = Search(parse_pattern(pattern, value), MASKER)
    matches = list(search.find_matches("g", DOCUMENT))
    assert list(search.find_matches("g", dict(DOCUMENT))) == matches  # This time from the cache.
    return [".".join(path) for path, _ in matches]


def test_patterns_match_any_part_of_the_dotted_path() -> None:
    assert find_keys("debug") == ["debug", "nova.debug", "nova.cells.0.debug"]
    assert find_keys("nova.debug") == ["nova.debug"]
    assert find_keys("*.debug") == ["nova.debug", "nova.cells.0.debug"]
    assert find_keys("nova.*") == ["nova.debug", "nova.db_password", "nova.cells", "nova.cells.0", "nova.cells.0.debug"]
    assert find_keys("*pass*") == ["nova.db_password", "password_hint"]
    assert find_keys("pass") == find_keys("PASS") == ["nova.db_password", "password_hint"]
    assert find_keys("*nova*password*") == find_keys("ova*pass") == find_keys("va.db") == ["nova.db_password"]
    assert find_keys("glance") == []


def test_keys_in_a_matching_mapping_are_not_repeated_unless_a_value_is_searched_for() -> None:
    assert find_keys("nova") == ["nova"]
    assert find_keys("nova", "s3cret") == ["nova.db_password"]


@pytest.mark.parametrize("pattern", ["debug", "nova.conf", "nova.conf:*", "nova*debug", "default/debug"])
def test_option_is_found_once_whether_it_is_set_or_removed(pattern: str) -> None:
    options = {"DEFAULT/debug": {"value": True, "ensure": "present"}, "DEFAULT/debug_x": {"ensure": "absent"}}
    matches = Search(parse_pattern(pattern), MASKER).find_matches("g", {"configuration": {"nova_config": options}})
    assert [path[2:] for path, _ in matches] == [("DEFAULT/debug", "value"), ("DEFAULT/debug_x", "ensure")]


def test_values_match_by_type_or_text_or_glob() -> None:
    assert find_keys("*", "true") == ["debug"]
    assert find_keys("*", "10") == ["size"]
    assert find_keys("*", "1*") == ["nova.cells.0.debug", "size"]
    assert find_keys("nova", '{"debug": false}') == []


def test_secret_is_matched_by_its_exact_value_but_not_by_a_glob() -> None:
    assert "nova.db_password" in find_keys("*", "s3cret")
    assert "nova.db_password" not in find_keys("*", "s3*")


@pytest.mark.parametrize("text", ["", "a..b", ".a"])
def test_empty_segment_is_rejected(text: str) -> None:
    with pytest.raises(SettingsError):
        parse_pattern(text)


def test_matches_are_grouped_with_the_rarest_value_first() -> None:
    matches = [("1", "g", ("a",), 1), ("2", "g", ("a",), 1), ("3", "g", ("a",), True), ("3", "g", ("b",), 1)]
    assert [(match.path, match.value, match.nodes) for match in group_matches(matches)] == [
        (("a",), True, ("3",)),
        (("a",), 1, ("1", "2")),
        (("b",), 1, ("3",)),
    ]


NODES: dict[str, NodeDocuments] = {
    "1": {"g": {"nova": {"debug": False}, "x": 1}},
    "2": {"g": {"nova": {"debug": False}, "x": 1}},
    "3": {"g": {"nova": {"debug": True}}, "h": {"y": 1}},
}


def test_compare_key_lists_the_smallest_group_of_nodes_first() -> None:
    (difference,) = compare_key(NODES, ("nova", "debug"))
    assert [(group.value, group.nodes) for group in difference.groups] == [(True, ("3",)), (False, ("1", "2"))]
    (difference,) = compare_key(NODES, ("x",))
    assert [(group.value, group.nodes) for group in difference.groups] == [(ABSENT, ("3",)), (1, ("1", "2"))]


def test_nodes_are_compared_by_leaf() -> None:
    differences = compare_nodes(NODES)
    assert [(difference.data_source, difference.path) for difference in differences] == [
        ("g", ("nova", "debug")),
        ("g", ("x",)),
        ("h", ()),
    ]
    assert compare_nodes({"1": NODES["1"], "2": NODES["2"]}) == []


def test_one_and_true_are_reported_as_different_values() -> None:
    assert len(compare_nodes({"1": {"g": {"a": 1}}, "2": {"g": {"a": True}}})) == 1


def test_environments_are_compared_by_their_sets_of_values() -> None:
    first_nodes = {"1": {"g": {"a": 1, "b": 2}}, "2": {"g": {"a": 1, "b": 2}}}
    second_nodes = {"9": {"g": {"a": 1, "b": 3}}, "8": {"g": {"c": 1}}}
    differences = compare_environments(first_nodes, second_nodes)
    assert [difference.path for difference, _ in differences] == [("b",), ("c",)]
    _, b_in_second_environment = differences[0]
    assert [group.value for group in b_in_second_environment.groups] == [3]


def test_fuel10_node_is_merged_over_cluster_for_a_comparison_with_fuel9() -> None:
    fuel9: dict[str, NodeDocuments] = {"1": {"astute": {"a": {"b": 1, "c": [2]}}, "node": {"d": 1}}}
    fuel10: dict[str, NodeDocuments] = {"2": {"cluster": {"a": {"b": 1, "c": [1]}}, "node": {"a": {"c": [2]}}, "g": {}}}
    assert has_mixed_layouts(fuel9, fuel10)
    assert not has_mixed_layouts(fuel10, fuel10)
    assert convert_to_fuel9_layout(fuel9) == fuel9
    assert convert_to_fuel9_layout(fuel10) == {"2": {"astute": fuel9["1"]["astute"], "g": {}}}
