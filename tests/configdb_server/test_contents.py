"""Contents (U17): the text as it was meant, the digest of the value, whatever was known before."""

from __future__ import annotations

import json
from functools import partial
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.common.jsonvalues import dumps, hash_document, hash_value, is_json_equal
from configdb_sync.configdb_server import contents
from configdb_sync.web.errors import HTTPError

VALUES = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False) | st.text(max_size=4),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=3), inner, max_size=3),
    max_leaves=6,
)
DOCUMENTS = st.dictionaries(st.text(max_size=3), VALUES, max_size=4)
read = partial(contents.ContentReader().read, "astute")


def holds_nul(value: Any) -> bool:
    if isinstance(value, dict):
        return any("\0" in key or holds_nul(child) for key, child in value.items())
    return any(map(holds_nul, value)) if isinstance(value, list) else isinstance(value, str) and "\0" in value


@given(DOCUMENTS, st.sampled_from([None, 1]), st.booleans())
def test_a_content_is_the_document(document: dict[str, Any], indent: int | None, only_ascii: bool) -> None:
    text = json.dumps(document, indent=indent, ensure_ascii=only_ascii)
    if holds_nul(document):
        with pytest.raises(HTTPError):
            read(text)
        with pytest.raises(HTTPError):
            contents.content_of(document)
        return
    # A second time everything is known.
    for content in (contents.content_of(document), read(text), read(text)):
        assert content.text == dumps(document)
        assert content.digest == hash_document(document)
        assert dict(content.key_digests) == {key: hash_value(value) for key, value in document.items()}
        row = contents.columns_of(content)
        assert is_json_equal(contents.document_of(row["body"]), document)
        assert contents.digests_of(row["key_digests"]) == content.key_digests


def test_of_a_key_given_twice_the_last_value_holds_at_the_first_place() -> None:
    text = '{"a":1,"b":{"c":1,"c":2},"a":3}'
    for _ in range(2):
        content = read(text)
        assert content.text == '{"a":3,"b":{"c":2}}'
        assert content.digest == hash_document({"a": 3, "b": {"c": 2}})


@given(st.lists(st.dictionaries(st.sampled_from("ab"), st.sampled_from([1, 12, 1.0, 1.25, "1", [1], [1, 2], True]))))
def test_the_document_before_changes_nothing(documents: list[dict[str, Any]]) -> None:
    reader = contents.ContentReader()
    for document in documents:
        assert reader.read("astute", dumps(document)) == contents.content_of(document)


def test_only_values_that_differ_from_the_document_before_are_checked(monkeypatch: pytest.MonkeyPatch) -> None:
    checked: list[Any] = []
    monkeypatch.setattr(contents, "check_depth", checked.extend)
    reader = contents.ContentReader()
    for uid in (1, 2):
        reader.read("astute", dumps({"nodes": [1, 2], "uid": uid}))
        reader.read("globals", dumps({"nodes": "other"}))
    assert checked == [[1, 2], 1, "other", 2]


@pytest.mark.parametrize(
    "document", [{}, {"a": "x" * 20_000}, {"a": "x" * 200_000}, dict.fromkeys(map(str, range(99)))]
)
def test_what_is_remembered_is_bounded(document: dict[str, Any]) -> None:
    reader = contents.ContentReader(budget=100_000)
    for number in range(200):
        reader.read(str(number) * 1000, dumps(document))
    assert len(repr(reader._last)) <= 100_000


def test_depth_counts_the_whole_document() -> None:
    for depth, good in ((199, True), (200, False)):
        for _ in range(2):
            text = '{"a":' + "[" * depth + "1" + "]" * depth + "}"
            if good:
                read(text)
            else:
                with pytest.raises(ValueError, match="deep"):
                    read(text)


def test_texts_name_types_as_json_does() -> None:
    values: list[Any] = [{}, [], "", 1, 1.5, True, None]
    assert [contents.type_name(value) for value in values] == [
        "an object",
        "an array",
        "a string",
        "a number",
        "a number",
        "a boolean",
        "null",
    ]
