"""U20: what changes is shown leaf by leaf, without secrets."""

from __future__ import annotations

from typing import Any

from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.common.jsonvalues import is_json_equal
from configdb_sync.common.masking import Masker
from configdb_sync.common.value_format import MAX_VALUE_LENGTH
from configdb_sync.overrides.rendering import render
from configdb_sync.sync.diff import (
    add_provenance,
    diff_documents,
    diff_new_document,
)
from configdb_sync.sync.render.wording import format_leaf_change
from tests.overrides.builders import NODE_1, NOW, build_data, build_rule

MASKER = Masker(b"k" * 32)
leaf = st.one_of(st.none(), st.booleans(), st.integers(0, 2), st.text(max_size=3))
values = st.recursive(
    leaf, lambda inner: st.one_of(st.lists(inner, max_size=2), st.dictionaries(st.text(max_size=2), inner, max_size=3))
)
documents = st.dictionaries(st.text(max_size=2), values, max_size=3)


def shown(before: dict[str, Any], after: dict[str, Any]) -> list[str]:
    return [format_leaf_change(change) for change in diff_documents(before, after, MASKER)]


@given(documents, documents)
def test_there_are_changes_exactly_where_documents_differ(before: dict[str, Any], after: dict[str, Any]) -> None:
    assert (diff_documents(before, after, MASKER) == ()) == is_json_equal(before, after)


def test_leaves_blocks_and_lists() -> None:
    before = {"nova": {"debug": False, "workers": 4}, "gone": [1], "kind": 1, "n": 1, "was": {"a": {"b": 1}}, "e": {}}
    after = {
        "nova": {"debug": True, "workers": 4},
        "kind": {"a": 1},
        "n": 1.0,
        "new": {"a": 1, "b": {"c": 2, "d": {}, "password": "CANARY"}},
        "was": 2,
        "e": {"a": 1},
    }
    assert shown(before, after) == [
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


def test_a_first_upload_is_counted_by_its_blocks() -> None:
    found = diff_new_document({"a": {"b": 1, "c": 2}, "password": "CANARY"}, MASKER)
    assert [format_leaf_change(one) for one in found] == [
        "+ a: {2 keys}",
        f'+ password: "{MASKER.format_placeholder("CANARY")}"',
    ]


def test_keys_show_as_the_options_take_them() -> None:
    assert shown({}, {"a.b": {"c": 1}, "d\n": 2}) == ['+ "a.b".c: 1', '+ "d\\u000a": 2']


def test_secrets_do_not_show_but_their_change_does() -> None:
    lines = shown({"password": "CANARY-7f3"}, {"password": "CANARY-8a1"})
    assert "CANARY" not in str(lines)
    before, after = lines[0].removeprefix("~ password: ").split(" -> ")
    assert before != after


def test_a_list_of_secrets_is_one_secret() -> None:
    assert "CANARY" not in str(shown({}, {"tokens": ["CANARY", {"x": "CANARY"}]}))


def test_long_and_hostile_texts_are_made_harmless() -> None:
    (line,) = shown({}, {"a": "x" * 1000})
    assert len(line) < MAX_VALUE_LENGTH + 20
    (line,) = shown({}, {"a": "\x1b[31m\u202e\u2028"})
    assert line.isprintable()
    (line,) = shown({}, {"a\x1b]0;title\x07": 1})
    assert line.isprintable()


def test_a_change_has_the_provenance_of_the_rule_that_makes_it() -> None:
    general, specific = build_rule("a", 1, reason="general"), build_rule("b", {"c": 1}, NODE_1, reason="specific")
    rules = [general, specific, build_rule("b.c", 2), build_rule("own", 1, data_source="astute")]
    values = {"a": 0, "own": 0, "b": {"c": 0}}
    rendering = render(build_data({"globals": values, "astute": values}), rules, NOW)
    file_changes = diff_documents(values, {"a": 1, "own": 3, "b": {"c": 1}, "free": 1}, MASKER)
    annotated = add_provenance(file_changes, "globals", rendering)
    assert [change.provenance for change in annotated] == [general.provenance, None, specific.provenance, None]
