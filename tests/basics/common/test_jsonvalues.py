"""Strict parsing, type-exact comparison and hashing of JSON values."""

import json
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.common.jsonvalues import (
    EMPTY_DIGEST,
    MAX_DEPTH,
    combine_digests,
    dumps,
    hash_document,
    hash_value,
    is_json_equal,
    iter_members,
    loads,
)
from configdb_sync.core.overrides.model.ledger import compute_digest
from tests.basics.common.json_samples import VALUES, try_loads


@pytest.mark.slow
@given(VALUES)
def test_dumps_and_loads_round_trip(value: Any) -> None:
    assert is_json_equal(loads(dumps(value)), value)


@pytest.mark.slow
@given(VALUES, VALUES)
def test_digests_are_equal_exactly_when_values_are_equal(first: Any, second: Any) -> None:
    assert (hash_value(first) == hash_value(second)) == is_json_equal(first, second)


@pytest.mark.slow
@given(st.dictionaries(st.text(max_size=3), VALUES, max_size=4), st.randoms())
def test_document_digest_ignores_key_order(document: dict[str, Any], random: Any) -> None:
    items = list(document.items())
    random.shuffle(items)
    assert hash_document(dict(items)) == hash_document(document)
    assert combine_digests((key, hash_value(value)) for key, value in items) == hash_document(document)
    assert (hash_document(document) == EMPTY_DIGEST) == (not document)


@pytest.mark.parametrize(
    "text",
    ["NaN", "[Infinity]", '{"a": -Infinity}', "1e400", "[1,]", "", "{'a': 1}", "[" * 100_000, '"\ud800'],
    ids=lambda text: ascii(text[:20]),
)
def test_invalid_json_is_rejected(text: str) -> None:
    with pytest.raises(ValueError, match=r".*"):
        loads(text)


def test_bytes_are_utf8_with_or_without_bom() -> None:
    assert loads(b'\xef\xbb\xbf{"a": "\xc3\xa4"}') == {"a": "ä"}
    with pytest.raises(ValueError, match="utf-8"):
        loads(b'{"a": "\xe4"}')


def test_nesting_beyond_max_depth_is_rejected() -> None:
    def build_nested_arrays(depth: int) -> str:
        return "[" * depth + "]" * depth

    loads(build_nested_arrays(MAX_DEPTH))
    with pytest.raises(ValueError, match="deep"):
        loads(build_nested_arrays(MAX_DEPTH + 2))


def test_big_integers_are_exact() -> None:
    number = 123456789012345678901234567890
    assert loads(json.dumps(number)) == number


def try_iter_members(text: str) -> Any:
    """Return the object that ``iter_members`` reads, or the class ``ValueError`` if it rejects the text."""
    try:
        return {key: value for key, value, _ in iter_members(text)}
    except ValueError:
        return ValueError


@pytest.mark.slow
@given(st.dictionaries(st.text(max_size=3), VALUES, max_size=4), st.sampled_from([None, 1]), st.booleans(), st.data())
def test_iter_members_agrees_with_loads(
    document: dict[str, Any], indent: int | None, only_ascii: bool, data: Any
) -> None:
    text = json.dumps(document, indent=indent, ensure_ascii=only_ascii)
    members = list(iter_members(text))
    assert is_json_equal({key: value for key, value, _ in members}, document)
    assert all(is_json_equal(loads(value_text), value) for _, value, value_text in members)
    # After one corruption, both accept or both reject the text.
    position = data.draw(st.integers(1, len(text)))
    insertion = data.draw(st.sampled_from(["", "}", "{", ",", ":", '"', " ", "]", "0", "\\", "NaN", "\x00"]))
    corrupt_text = text[:position] + insertion + text[position + data.draw(st.integers(0, 1)) :]
    assert str(try_iter_members(corrupt_text)) == str(try_loads(corrupt_text))


def test_iter_members_yields_each_value_with_its_text() -> None:
    assert list(iter_members(' {"a" : [1, 2] ,"c":{"b":1.0}}\n')) == [
        ("a", [1, 2], "[1, 2]"),
        ("c", {"b": 1.0}, '{"b":1.0}'),
    ]
    assert list(iter_members("{ }")) == []
    with pytest.raises(ValueError, match="deep"):
        list(iter_members('{"a":' + "[" * 100_000))


@pytest.mark.parametrize(("other", "is_equal"), [(1, True), (1.0, False), (True, False)])
def test_types_are_compared_next_to_a_shared_container(other: Any, is_equal: bool) -> None:
    shared = {"nodes": [1]}
    assert is_json_equal({"a": shared, "b": {"c": 1}}, {"b": {"c": other}, "a": shared}) is is_equal
    assert is_json_equal([shared, 1], [shared, other]) is is_equal


def test_set_is_rejected_because_its_order_would_change_the_digest() -> None:
    with pytest.raises(TypeError):
        hash_value([frozenset()])
    with pytest.raises(TypeError):
        compute_digest([frozenset()])
