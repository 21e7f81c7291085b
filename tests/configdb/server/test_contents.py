"""Parsing documents into their stored form, with and without the cache."""

import json
from collections.abc import Callable
from functools import partial
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.common.jsonvalues import (
    DamagedValueError,
    describe_type,
    dumps,
    hash_document,
    hash_value,
    is_json_equal,
)
from configdb_sync.configdb.server import contents
from configdb_sync.configdb.server.errors import InvalidDataError

VALUES = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False) | st.text(max_size=4),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=3), inner, max_size=3),
    max_leaves=6,
)
BLOCKS = VALUES.map(lambda value: [value, "\n" * contents.MIN_BLOCK_CHARS])
DOCUMENTS = st.dictionaries(st.text(max_size=3), VALUES | BLOCKS, max_size=4)
read_content = partial(contents.ContentReader().read, "astute")


def contains_nul(value: Any) -> bool:
    if isinstance(value, dict):
        return any("\0" in key or contains_nul(child) for key, child in value.items())
    return any(map(contains_nul, value)) if isinstance(value, list) else isinstance(value, str) and "\0" in value


@pytest.mark.slow
@given(DOCUMENTS, st.sampled_from([None, 1]), st.booleans())
def test_content_round_trips(document: dict[str, Any], indent: int | None, only_ascii: bool) -> None:
    text = json.dumps(document, indent=indent, ensure_ascii=only_ascii)
    if contains_nul(document):
        with pytest.raises(InvalidDataError):
            read_content(text)
        with pytest.raises(InvalidDataError):
            contents.build_content(document)
        return
    # The second read is served from the cache.
    for content in (contents.build_content(document), read_content(text), read_content(text)):
        assert content.to_text() == dumps(document)
        assert content.digest == hash_document(document)
        row = contents.pack_content(content)
        assert contents.unpack_digests(row["key_digests"]) == {
            key: hash_value(value) for key, value in document.items()
        }
        blocks = [contents.compress_text(member.text) for member in content.members.values() if member.is_block]
        stored_content = contents.unpack_content(contents.unpack_body(row["body"]), row["key_digests"], blocks)
        assert stored_content.to_text() == dumps(document)
        assert is_json_equal(stored_content.to_json(), document)


@pytest.mark.slow
@given(st.lists(st.dictionaries(st.sampled_from("ab"), st.sampled_from([1, 12, 1.0, 1.25, "1", [1], [1, 2], True]))))
def test_cache_does_not_affect_the_result(documents: list[dict[str, Any]]) -> None:
    reader = contents.ContentReader()
    for document in documents:
        assert reader.read("astute", dumps(document)) == contents.build_content(document)


@pytest.mark.parametrize("damage", [lambda body: body[:-1], lambda _body: contents.compress_text('"nodes":[]')])
def test_damaged_block_is_detected_after_the_intact_one_was_read(damage: Callable[[bytes], bytes]) -> None:
    content = contents.build_content({"nodes": "x" * contents.MIN_BLOCK_CHARS})
    row = contents.pack_content(content)
    unpack = partial(contents.unpack_content, contents.unpack_body(row["body"]), row["key_digests"])
    block_body = contents.compress_text(content.members["nodes"].text)
    assert unpack([block_body]) == content
    with pytest.raises(DamagedValueError):
        unpack([damage(block_body)])


def test_depth_limit_includes_the_top_level() -> None:
    for depth, is_allowed in ((199, True), (200, False)):
        for _ in range(2):
            text = '{"a":' + "[" * depth + "1" + "]" * depth + "}"
            if is_allowed:
                read_content(text)
            else:
                with pytest.raises(ValueError, match="deep"):
                    read_content(text)


def test_describe_type_uses_json_terms() -> None:
    values: list[Any] = [{}, [], "", 1, 1.5, True, None]
    assert [describe_type(value) for value in values] == [
        "an object",
        "an array",
        "a string",
        "a number",
        "a number",
        "a boolean",
        "null",
    ]
