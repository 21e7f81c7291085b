"""Converting Ruby-only types to JSON and back."""

import json
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.hiera.scalars import RubyScalar
from configdb_sync.basics.hiera.type_marks import KeyCollisionError, restore_key_type, restore_types, to_json

SYMBOL = RubyScalar("symbol", ":s")
DATE = RubyScalar("date", "2016-01-31")
TIME = RubyScalar("time", "2016-01-31T10:00:00.5+02:00")


@pytest.mark.parametrize(
    ("value", "json_value", "marks"),
    [
        (1, 1, None),
        ("x", "x", None),
        (SYMBOL, ":s", "symbol"),
        (DATE, "2016-01-31", "date"),
        ([SYMBOL, SYMBOL], [":s", ":s"], {"each": "symbol"}),
        ([SYMBOL, 1], [":s", 1], {"items": {"0": "symbol"}}),
        ([], [], None),
        (
            {RubyScalar("integer", "1"): 1, RubyScalar("integer", "2"): TIME},
            {"1": 1, "2": TIME.text},
            {"keys": "integer", "values": {"2": "time"}},
        ),
        ({SYMBOL: 1, "b": 2}, {":s": 1, "b": 2}, {"keys": {":s": "symbol"}}),
        (
            {"a": {"b": [{"c": DATE}]}},
            {"a": {"b": [{"c": "2016-01-31"}]}},
            {"values": {"a": {"values": {"b": {"each": {"values": {"c": "date"}}}}}}},
        ),
    ],
)
def test_ruby_value_converts_to_json_with_marks_and_back(value: Any, json_value: Any, marks: Any) -> None:
    assert to_json(value) == (json_value, marks)
    assert restore_types(json_value, marks) == value
    assert json.loads(json.dumps(marks)) == marks


@pytest.mark.parametrize(
    ("kind", "text", "is_canonical"),
    [
        ("symbol", ":a b", True),
        ("symbol", ":", True),
        ("symbol", "a", False),
        ("symbol", "", False),
        ("integer", "7", True),
        ("integer", "-7", True),
        ("integer", "07", False),
        ("integer", "-0", False),
        ("integer", "1_0", False),
        ("date", "2016-01-31", True),
        ("date", "2016-1-31", False),
        ("date", "2016-02-31", False),
        ("date", "2016-01-31T10:00:00Z", False),
        ("time", "2016-01-31T10:00:00Z", True),
        ("time", "2016-01-31T10:00:00", True),
        ("time", "2016-01-31 10:00:00Z", False),
        ("time", "2016-01-31T10:00:00.50Z", False),
        ("time", "0x_", False),
        ("merge", "<<", False),
        ("unknown", "x", False),
    ],
)
def test_only_canonical_text_gets_its_type(kind: Any, text: str, is_canonical: bool) -> None:
    expected: object = RubyScalar(kind, text) if is_canonical else text
    assert restore_key_type(text, kind) == expected
    if kind != "integer":
        assert restore_types([text], {"each": kind}) == [expected]


def test_new_keys_and_items_take_the_type_that_all_siblings_share() -> None:
    _, marks = to_json([SYMBOL])
    assert restore_types([":a", ":b", "c", 1], marks) == [
        RubyScalar("symbol", ":a"),
        RubyScalar("symbol", ":b"),
        "c",
        1,
    ]
    _, marks = to_json({RubyScalar("integer", "1"): "a"})
    assert restore_types({"2": "b", "x": "c"}, marks) == {RubyScalar("integer", "2"): "b", "x": "c"}
    _, marks = to_json({SYMBOL: 1, "b": 2})
    assert restore_types({":t": 1}, marks) == {":t": 1}


@pytest.mark.parametrize("keys", [("1", RubyScalar("integer", "1")), (":s", SYMBOL), (DATE, "2016-01-31")])
def test_keys_with_the_same_json_form_collide(keys: tuple[Any, Any]) -> None:
    with pytest.raises(KeyCollisionError):
        to_json({"a": [dict.fromkeys(keys, 0)]})


@pytest.mark.slow
@given(
    st.recursive(
        st.none() | st.text(),
        lambda children: st.lists(children, max_size=3) | st.dictionaries(st.text(), children, max_size=3),
    )
)
def test_marks_that_do_not_fit_change_nothing(value: Any) -> None:
    for marks in (
        "symbol",
        {"each": "date"},
        {"keys": "integer", "values": {"": "time"}},
        {"items": 3},
        7,
        ["x"],
        {"keys": 1},
    ):
        round_tripped, _ = to_json(restore_types(value, marks))
        assert round_tripped == value


TREES = st.recursive(
    st.sampled_from([SYMBOL, DATE, TIME]) | st.integers() | st.text() | st.none(),
    lambda children: (
        st.lists(children, max_size=4)
        | st.dictionaries(
            st.text(alphabet="ab", min_size=1) | st.sampled_from([SYMBOL, RubyScalar("integer", "7")]),
            children,
            max_size=4,
        )
    ),
)


@pytest.mark.slow
@given(TREES)
def test_every_ruby_value_round_trips_through_json(tree: Any) -> None:
    json_value, marks = to_json(tree)
    assert restore_types(json.loads(json.dumps(json_value)), json.loads(json.dumps(marks))) == tree
