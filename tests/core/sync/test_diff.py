"""Changes are shown leaf by leaf, without secrets."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.common.jsonvalues import is_json_equal
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.value_format import MAX_VALUE_LENGTH
from configdb_sync.core.sync.diff import add_provenance, diff_documents, diff_new_document
from configdb_sync.core.sync.report.plan_lines import format_leaf_change
from tests.core.overrides.builders import NODE_1, build_data, build_rule, render_rules

MASKER = Masker(b"k" * 32)
leaf = st.one_of(st.none(), st.booleans(), st.integers(0, 2), st.text(max_size=3))
values = st.recursive(
    leaf, lambda inner: st.one_of(st.lists(inner, max_size=2), st.dictionaries(st.text(max_size=2), inner, max_size=3))
)
documents = st.dictionaries(st.text(max_size=2), values, max_size=3)


def format_diff(before: dict[str, Any], after: dict[str, Any]) -> list[str]:
    return [format_leaf_change(change) for change in diff_documents(before, after, MASKER)]


@pytest.mark.slow
@given(documents, documents)
def test_diff_is_empty_only_for_equal_documents(before: dict[str, Any], after: dict[str, Any]) -> None:
    assert (diff_documents(before, after, MASKER) == ()) == is_json_equal(before, after)


def test_diff_lists_added_changed_and_removed_leaves() -> None:
    before = {"nova": {"debug": False, "workers": 4}, "gone": [1], "kind": 1, "n": 1, "was": {"a": {"b": 1}}, "e": {}}
    after = {
        "nova": {"debug": True, "workers": 4},
        "kind": {"a": 1},
        "n": 1.0,
        "new": {"a": 1, "b": {"c": 2, "d": {}, "password": "CANARY"}},
        "was": 2,
        "e": {"a": 1},
    }
    assert format_diff(before, after) == [
        "~ nova.debug: false -> true",
        "- kind: 1",
        "+ kind.a: 1",
        "~ n: 1 -> 1.0",
        "+ new.a: 1",
        "+ new.b.c: 2",
        "+ new.b.d: {}",
        f'+ new.b.password: "{MASKER.format_placeholder("CANARY")}"',
        "- was.a.b: 1",
        "+ was: 2",
        "+ e.a: 1",
        "- gone: [1]",
    ]


def test_new_document_is_listed_by_top_level_key() -> None:
    changes = diff_new_document({"a": {"b": 1, "c": 2}, "password": "CANARY"}, MASKER)
    assert [format_leaf_change(change) for change in changes] == [
        "+ a: {2 keys}",
        f'+ password: "{MASKER.format_placeholder("CANARY")}"',
    ]


def test_keys_use_puppet_syntax() -> None:
    assert format_diff({}, {"a.b": {"c": 1}, "d\n": 2}) == ['+ "a.b".c: 1', '+ "d\\u000a": 2']


def test_changed_secret_is_visible_but_masked() -> None:
    lines = format_diff({"password": "CANARY-7f3"}, {"password": "CANARY-8a1"})
    assert "CANARY" not in str(lines)
    before, after = lines[0].removeprefix("~ password: ").split(" -> ")
    assert before != after


def test_list_of_secrets_is_masked() -> None:
    assert "CANARY" not in str(format_diff({}, {"tokens": ["CANARY", {"x": "CANARY"}]}))


def test_long_and_unprintable_text_is_sanitized() -> None:
    (line,) = format_diff({}, {"a": "x" * 1000})
    assert len(line) < MAX_VALUE_LENGTH + 20
    (line,) = format_diff({}, {"a": "\x1b[31m\u202e\u2028"})
    assert line.isprintable()
    (line,) = format_diff({}, {"a\x1b]0;title\x07": 1})
    assert line.isprintable()


def test_long_values_show_the_part_that_differs() -> None:
    (line,) = format_diff({"a": "x" * 200 + "OLD"}, {"a": "x" * 200 + "NEW"})
    assert line.index("OLD") < line.index("NEW")


def test_change_has_the_provenance_of_its_rule() -> None:
    general, specific = build_rule("a", 1, reason="general"), build_rule("b", {"c": 1}, NODE_1, reason="specific")
    rules = [general, specific, build_rule("b.c", 2), build_rule("own", 1, data_source="astute")]
    values = {"a": 0, "own": 0, "b": {"c": 0}}
    rendering = render_rules(build_data({"globals": values, "astute": values}), rules)
    file_changes = diff_documents(values, {"a": 1, "own": 3, "b": {"c": 1}, "free": 1}, MASKER)
    changes = add_provenance(file_changes, "globals", rendering)
    assert [change.provenance for change in changes] == [general.provenance, None, specific.provenance, None]


def test_copy_of_a_secret_is_masked_in_a_value_and_in_a_key() -> None:
    document = {"password": "CANARY-secret", "command": "login CANARY-secret", "users": {"CANARY-secret": 1}}
    assert "CANARY" not in repr(diff_documents({}, document, MASKER))
    assert "CANARY" not in repr(diff_new_document(document, MASKER))
