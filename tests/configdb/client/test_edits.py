"""Setting and removing single keys of a document."""

import copy
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.common.jsonvalues import find_changed_paths, is_json_equal
from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.configdb.client import edits
from configdb_sync.configdb.client.edits import NoSuchKeyError
from configdb_sync.core.inventory.keys import parse_key
from configdb_sync.errors import SettingsError

KEYS = st.sampled_from(["a", "b", "c", "a.b", "0", ""])
VALUES = st.recursive(
    st.none() | st.booleans() | st.integers(0, 2) | st.text(max_size=2),
    lambda inner: st.dictionaries(KEYS, inner, max_size=3) | st.lists(inner, max_size=2),
    max_leaves=8,
)
DOCUMENTS = st.dictionaries(KEYS, VALUES, max_size=3)
PATHS = st.lists(KEYS, min_size=1, max_size=3).map(tuple)


@pytest.mark.slow
@given(PATHS.filter(all))  # Puppet's syntax cannot express an empty segment.
def test_formatted_key_is_parsed_back(path: tuple[str, ...]) -> None:
    assert parse_key(format_key(path)) == path


@given(st.text(max_size=12))
def test_any_text_is_parsed_or_rejected(text: str) -> None:
    try:
        path = parse_key(text)
    except SettingsError:
        return
    assert path
    assert parse_key(format_key(path)) == path


@pytest.mark.parametrize(
    ("text", "path"),
    [("a", ("a",)), ("a.b.0", ("a", "b", "0")), ('DEFAULT/x."a.b"', ("DEFAULT/x", "a.b"))],
)
def test_key_is_split_at_unquoted_dots(text: str, path: tuple[str, ...]) -> None:
    assert parse_key(text) == path


@pytest.mark.parametrize("text", ["", ".", "a.", "a..b", '"', '""', '["a", null]', "a." * 5000 + "a"])
def test_invalid_keys_are_rejected(text: str) -> None:
    with pytest.raises(SettingsError, match="key"):
        parse_key(text)


@pytest.mark.slow
@given(DOCUMENTS, PATHS, VALUES)
def test_set_value_changes_only_its_key(before: dict[str, Any], path: tuple[str, ...], value: Any) -> None:
    original = copy.deepcopy(before)
    try:
        after = edits.set_value(before, path, value)
    except NoSuchKeyError:
        parent_paths = [path[:end] for end in range(1, len(path))]
        parents = [
            edits.get_value(before, parent_path) for parent_path in parent_paths if edits.has_key(before, parent_path)
        ]
        assert any(not isinstance(parent, dict) for parent in parents)
        return
    assert is_json_equal(edits.get_value(after, path), value)
    for changed_path in find_changed_paths(before, after):
        # Only the key itself, its parents and its children may change.
        assert changed_path[: len(path)] == path[: len(changed_path)]
    assert is_json_equal(original, before)


def test_list_items_are_addressed_by_index() -> None:
    document = {"nodes": [{"ip": "a"}, {"ip": "b"}]}
    assert edits.get_value(document, ("nodes", "1", "ip")) == "b"
    assert edits.set_value(document, ("nodes", "1", "ip"), "c") == {"nodes": [{"ip": "a"}, {"ip": "c"}]}
    assert edits.remove_key(document, ("nodes", "0")) == {"nodes": [{"ip": "b"}]}
    for index in ("2", "-1", "01x", "²", "9" * 30):
        with pytest.raises(NoSuchKeyError):
            edits.set_value(document, ("nodes", index, "ip"), "c")


def test_missing_key_error_lists_the_available_keys() -> None:
    with pytest.raises(NoSuchKeyError, match=r"no key a\.z.*x, y"):
        edits.get_value({"a": {"y": 1, "x": 2}}, ("a", "z", "deep"))
    with pytest.raises(NoSuchKeyError, match="not a mapping"):
        edits.set_value({"a": "text"}, ("a", "b"), 1)


@pytest.mark.slow
@given(DOCUMENTS, PATHS)
def test_remove_key_removes_exactly_one_key(document: dict[str, Any], path: tuple[str, ...]) -> None:
    if not edits.has_key(document, path):
        with pytest.raises(NoSuchKeyError):
            edits.remove_key(document, path)
        return
    parent = edits.get_value(document, path[:-1])
    after = edits.remove_key(document, path)
    assert len(edits.get_value(after, path[:-1])) == len(parent) - 1
