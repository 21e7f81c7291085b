"""Values are displayed short and masked, with their first difference visible."""

import json
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.common.jsonvalues import ABSENT
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.value_format import MAX_VALUE_LENGTH, format_difference, format_masked_value

MASKER = Masker(b"k" * 32)
PATH = ("a",)
PADDING = "x" * 300
HOSTS = [f"node-{number}" for number in range(100)]
lists = st.lists(
    st.sampled_from([1, "", "x" * 47, "mysql://u:p@h", {"password": "p", "a": 1}, [], [None]]), max_size=40
)


@pytest.mark.slow
@given(lists)
def test_list_is_shown_as_start_of_its_masked_json(items: list[Any]) -> None:
    text = json.dumps(MASKER.mask(PATH, items))
    expected = text if len(text) <= MAX_VALUE_LENGTH else f"{text[: MAX_VALUE_LENGTH - 1]}…"
    assert format_masked_value(PATH, items, MASKER) == expected


def test_short_values_are_shown_in_full() -> None:
    assert format_difference(PATH, "x" * 80 + "1", "x" * 80 + "2", MASKER) == (f'"{"x" * 80}1"', f'"{"x" * 80}2"')
    assert format_difference(PATH, ABSENT, [1], MASKER) == (None, "[1]")


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (f"{PADDING}OLD{PADDING}", f"{PADDING}NEW{PADDING}"),
        (f"OLD{PADDING}", f"NEW{PADDING}"),
        ([*HOSTS, "OLD", *HOSTS], [*HOSTS, "NEW", *HOSTS]),
        ([{"a": PADDING, "b": PADDING, "c": "OLD"}], [{"a": PADDING, "c": "NEW", "b": PADDING}]),
    ],
    ids=["string", "start-of-string", "list", "reordered-keys"],
)
@pytest.mark.parametrize("max_length", [30, MAX_VALUE_LENGTH])
def test_difference_of_long_values_is_visible(before: Any, after: Any, max_length: int) -> None:
    before_text, after_text = map(str, format_difference(PATH, before, after, MASKER, max_length))
    assert "OLD" in before_text
    assert "NEW" in after_text
    assert max(len(before_text), len(after_text)) <= max_length


def test_appended_item_is_visible() -> None:
    assert format_difference(PATH, HOSTS, [*HOSTS, "new"], MASKER) == ('…"node-99"]', '…"node-99", "new"]')


@pytest.mark.slow
@given(lists, lists, lists)
def test_different_lists_have_different_texts(prefix: list[Any], before: list[Any], after: list[Any]) -> None:
    before_text, after_text = format_difference(PATH, prefix + before, prefix + after, MASKER)
    assert (before_text == after_text) == (before == after)


@pytest.mark.parametrize(
    ("path", "before", "after"),
    [
        (PATH, f"password={PADDING}CANARY1", f"password={PADDING}CANARY2"),
        (PATH, [*HOSTS, {"token": "CANARY1"}], [*HOSTS, {"token": "CANARY2"}]),
        (("tokens",), [*HOSTS, "CANARY1"], [*HOSTS, "CANARY2"]),
    ],
    ids=["secret-text", "secret-in-list", "secret-key"],
)
def test_excerpt_does_not_reveal_secrets(path: tuple[str, ...], before: Any, after: Any) -> None:
    before_text, after_text = format_difference(path, before, after, MASKER)
    assert "CANARY" not in f"{before_text}{after_text}"
    assert before_text != after_text


def test_items_outside_the_excerpt_are_not_serialized() -> None:
    not_json = object()
    items = [*HOSTS, not_json, *HOSTS]
    assert all(format_difference(PATH, [*items, 1, *items], [*items, 2, *items], MASKER))
