"""U17: the locally recorded versions of a document."""

from __future__ import annotations

import json
import zlib
from typing import Any

from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.common.jsonvalues import EMPTY_DIGEST, decompress_json, hash_document
from configdb_sync.configdb.model import DocumentVersion
from configdb_sync.store.versions import EXTERNAL_CHANGE_COMMENT, format_epoch_time, is_external_change, pack_document
from configdb_sync.sync.version_history import include_current_version

leaf = st.one_of(st.none(), st.booleans(), st.integers(), st.floats(allow_nan=False, allow_infinity=False), st.text())
values = st.recursive(leaf, lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(), inner, max_size=3))
documents = st.dictionaries(st.text(), values, max_size=4)
LOCAL_VERSION = DocumentVersion(3, "2026-01-02T03:04:05.000000+00:00", "d3", "ann", "req-1", "why")


@given(documents)
def test_document_round_trips_with_its_key_order(document: dict[str, Any]) -> None:
    content = pack_document(document)
    unpacked_document = decompress_json(content.body)
    assert json.dumps(unpacked_document) == json.dumps(document)
    assert content.digest == hash_document(unpacked_document)
    assert pack_document(unpacked_document) == content


def test_key_order_changes_the_storage_address_but_not_the_digest() -> None:
    first, second = pack_document({"a": 1, "b": 2}), pack_document({"b": 2, "a": 1})
    assert first.digest == second.digest
    assert first.address != second.address
    assert zlib.decompress(first.body) == b'{"a":1,"b":2}'


def test_external_change_is_detected_by_digest() -> None:
    assert not is_external_change(None, EMPTY_DIGEST)
    assert is_external_change(None, "x")
    assert not is_external_change("x", "x")
    assert is_external_change("x", EMPTY_DIGEST)


def test_current_document_is_the_newest_version() -> None:
    assert include_current_version([LOCAL_VERSION], LOCAL_VERSION.digest, now=0.0) == [LOCAL_VERSION]
    assert include_current_version([], EMPTY_DIGEST, now=0.0) == []
    newest, *older_versions = include_current_version([LOCAL_VERSION], "other", now=1.5)
    assert older_versions == [LOCAL_VERSION]
    assert newest == DocumentVersion(4, "1970-01-01T00:00:01.500000+00:00", "other", comment=EXTERNAL_CHANGE_COMMENT)
    assert [version.number for version in include_current_version([], "other", now=0.0)] == [1]


def test_times_are_utc_to_the_microsecond() -> None:
    assert format_epoch_time(0) == "1970-01-01T00:00:00.000000+00:00"
    assert format_epoch_time(1767225600.25) == "2026-01-01T00:00:00.250000+00:00"
