"""The leaves of values, overrides and effective data agree with ConfigDB's merge and with each other."""

from typing import Any

import hypothesis.strategies as st
import msgspec
import pytest
from hypothesis import given

from configdb_sync.basics.common.jsonvalues import ABSENT, Json, is_json_equal
from configdb_sync.basics.common.masking import Masker
from configdb_sync.configdb.client import level_merge
from configdb_sync.operations.status.effective_leaves import Leaf, StoredLevel, list_leaves
from configdb_sync.operations.status.views.documents import build_leaf_item

MASKER = Masker(b"k" * 32)
scalars = st.none() | st.booleans() | st.integers(0, 3) | st.sampled_from(["", "a"])
values = st.recursive(scalars, lambda inner: st.dictionaries(st.sampled_from("xyz"), inner, max_size=3), max_leaves=6)
documents = st.dictionaries(st.sampled_from("abc"), values, max_size=3)


def build_leaves(*level_documents: tuple[dict[str, Json], dict[str, Json]]) -> list[Leaf]:
    """Return the leaves for the (values, overrides) of the root level and, if given, of node 1."""
    levels = [
        StoredLevel(path, *documents) for path, documents in zip(("/", "/nodes/1/"), level_documents, strict=False)
    ]
    return list_leaves(levels, level_merge.merge_levels(level_documents))


def get_overridden_flags_by_path(leaves: list[Leaf]) -> dict[tuple[str, ...], bool]:
    return {leaf.path: leaf.is_overridden for leaf in leaves}


def test_only_the_leaves_that_differ_are_overridden() -> None:
    leaves = build_leaves(
        ({}, {}), ({"nova": {"debug": False, "cpu": 4}, "x": 1}, {"nova": {"debug": True, "cpu": 4, "new": 1}})
    )
    assert get_overridden_flags_by_path(leaves) == {
        ("nova", "debug"): True,
        ("nova", "cpu"): False,
        ("nova", "new"): True,
        ("x",): False,
    }
    leaf = leaves[0]
    assert leaf.path == ("nova", "debug")
    assert leaf.values is False
    assert leaf.override is leaf.effective is True
    assert (leaf.level, leaf.override_level) == ("/nodes/1/", "/nodes/1/")


def test_override_above_the_nodes_level_is_shadowed() -> None:
    leaves = build_leaves(({}, {"a": 1, "b": 2}), ({"a": 3}, {}))
    assert get_overridden_flags_by_path(leaves) == {("a",): False, ("b",): True}
    shadowed_leaf = next(leaf for leaf in leaves if leaf.path == ("a",))
    assert (shadowed_leaf.effective, shadowed_leaf.level) == (3, "/nodes/1/")
    assert shadowed_leaf.override_level == "/"


def test_key_removed_by_an_override_counts_as_overridden() -> None:
    leaves = build_leaves(({"a": {"x": 1, "y": 2}}, {"a": {"x": 1}}))
    removed_leaf = next(leaf for leaf in leaves if leaf.path == ("a", "y"))
    assert removed_leaf.values == 2
    assert removed_leaf.override is removed_leaf.effective is ABSENT
    assert removed_leaf.is_overridden


def test_secrets_are_masked_and_absent_values_omitted() -> None:
    leaves = build_leaves(({"db": {"password": "CANARY"}, "url": "http://u:CANARY@h/"}, {}))
    rows = [msgspec.to_builtins(build_leaf_item(leaf, MASKER)) for leaf in leaves]
    assert "CANARY" not in str(rows)
    assert "override" not in rows[0]
    assert rows[0]["values"] == rows[0]["effective"]


@pytest.mark.slow
@given(st.lists(st.tuples(documents, documents), min_size=1, max_size=2))
def test_effective_data_can_be_rebuilt_from_the_leaves(
    level_documents: list[tuple[dict[str, Json], dict[str, Json]]],
) -> None:
    leaves = build_leaves(*level_documents)
    assert len({leaf.path for leaf in leaves}) == len(leaves)
    document: dict[str, Any] = {}
    for leaf in leaves:
        if leaf.effective is not ABSENT:
            parent = document
            for key in leaf.path[:-1]:
                parent = parent.setdefault(key, {})
            parent[leaf.path[-1]] = leaf.effective
        if leaf.override_level is None:
            assert leaf.override is ABSENT
            assert is_json_equal(leaf.values, leaf.effective)
    assert is_json_equal(document, level_merge.merge_levels(level_documents))
