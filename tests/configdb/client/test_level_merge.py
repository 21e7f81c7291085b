"""Compare the merge rule with a simple reference implementation."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.common.names import format_level_path
from configdb_sync.configdb.client import level_merge

KEYS = st.sampled_from(["a", "b", "c", "d"])
DOCUMENTS = st.dictionaries(KEYS, st.none() | st.integers(0, 3) | st.dictionaries(KEYS, st.integers(0, 2)), max_size=4)
LEVELS = st.lists(st.tuples(DOCUMENTS, DOCUMENTS), max_size=4)


def merge_naively(levels: list[tuple[dict[str, Any], dict[str, Any]]]) -> dict[str, Any]:
    documents = [document for pair in levels for document in pair]
    keys = dict.fromkeys(key for document in documents for key in document)
    return {key: [document[key] for document in documents if key in document][-1] for key in keys}


@pytest.mark.slow
@given(LEVELS)
def test_last_document_with_a_key_wins(levels: list[tuple[dict[str, Any], dict[str, Any]]]) -> None:
    merged_document = level_merge.merge_levels(levels)
    assert merged_document == merge_naively(levels)
    assert list(merged_document) == list(merge_naively(levels))


@pytest.mark.slow
@given(LEVELS)
def test_origin_is_the_deepest_level_with_the_key(levels: list[tuple[dict[str, Any], dict[str, Any]]]) -> None:
    origins = level_merge.merge_with_origins(
        (str(depth), values, overrides) for depth, (values, overrides) in enumerate(levels)
    )
    assert {key: value for key, (value, _) in origins.items()} == level_merge.merge_levels(levels)
    for key, (_, depth) in origins.items():
        assert any(key in document for document in levels[int(depth)])
        assert not any(key in document for pair in levels[int(depth) + 1 :] for document in pair)


def test_merge_is_shallow_and_null_is_a_value() -> None:
    root: dict[str, Any] = {"deep": {"x": 1, "y": 2}, "list": [1, 2], "gone": 1}
    assert level_merge.merge_levels([(root, {}), ({"deep": {"x": 9}, "list": [3]}, {"gone": None})]) == {
        "deep": {"x": 9},
        "list": [3],
        "gone": None,
    }


def test_deeper_value_wins_over_outer_override() -> None:
    assert level_merge.merge_levels([({"a": 1}, {"a": "override"}), ({"a": 2}, {})]) == {"a": 2}


def test_level_paths_are_formatted_like_show_lookup() -> None:
    assert format_level_path([]) == "/"
    assert format_level_path([("cluster", "c1"), ("nodes", "n1")]) == "/cluster/c1/nodes/n1/"
