"""Document versions in the state database, on SQLite and PostgreSQL (U17)."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
import sqlalchemy as sa

from configdb_sync.common.clock import SystemClock
from configdb_sync.common.jsonvalues import Json
from configdb_sync.common.names import RECORDS_DATA_SOURCE
from configdb_sync.configdb.model import OVERRIDES, VALUES, ChangeAuthor, DocumentAddress, DocumentEdit
from configdb_sync.errors import StateError
from configdb_sync.store.bootstrap import open_store
from configdb_sync.store.database import Database
from configdb_sync.store.schema import BLOBS
from configdb_sync.store.versions import EXTERNAL_CHANGE_COMMENT, DocumentKey, VersionStore
from configdb_sync.sync.version_history import build_document_key, create_version_recorder

SERVER_URL = "http://configdb.example"
ADDRESS = DocumentAddress(7, (("nodes", "46"),), "globals", 3, innermost=True)
KEY = build_document_key(SERVER_URL, ADDRESS, OVERRIDES)
AUTHOR = ChangeAuthor("req-1", "ann", "why")
JsonObject = dict[str, Json]


@pytest.fixture
def store(store_url: str) -> Iterator[VersionStore]:
    with closing(VersionStore(lambda: open_store(store_url), keep=4, clock=SystemClock())) as version_store:
        yield version_store


def record_change(
    store: VersionStore,
    before: JsonObject,
    after: JsonObject,
    change_author: ChangeAuthor = AUTHOR,
    address: DocumentAddress = ADDRESS,
    kind: str = OVERRIDES,
    server: str = SERVER_URL,
) -> None:
    create_version_recorder(store, server, change_author)(DocumentEdit(address, kind, before, after))


def summarize_versions(store: VersionStore, key: DocumentKey = KEY) -> list[tuple[int, str | None, object]]:
    """Return the number, the author (or the comment, if there is no author) and the content of each version."""
    versions = store.list_versions(key)
    return [
        (version.number, version.author or version.comment, store.get_content(key, version.number))
        for version in versions
    ]


def count_blobs(store: VersionStore) -> int:
    return store._get_database().read(lambda connection: len(connection.execute(sa.select(BLOBS.c.address)).all()))


def test_change_is_stored_with_author_time_run_and_comment(store: VersionStore) -> None:
    record_change(store, {}, {"a": 1})
    (version,) = store.list_versions(KEY)
    assert (version.number, version.author, version.run, version.comment) == (1, "ann", "req-1", "why")
    assert version.time.endswith("+00:00")
    assert store.get_content(KEY, 1) == {"a": 1}
    assert store.get_content(KEY, 2) is None
    record_change(store, {"a": 1}, {"a": 1})
    assert len(store.list_versions(KEY)) == 1


def test_external_change_is_stored_as_an_anonymous_version(store: VersionStore) -> None:
    record_change(store, {"external": 0}, {"a": 1})
    record_change(store, {"a": 2}, {"a": 3})
    assert summarize_versions(store) == [
        (4, "ann", {"a": 3}),
        (3, EXTERNAL_CHANGE_COMMENT, {"a": 2}),
        (2, "ann", {"a": 1}),
        (1, EXTERNAL_CHANGE_COMMENT, {"external": 0}),
    ]


def test_versions_are_numbered_per_document(store: VersionStore) -> None:
    other_documents = [
        ("http://other.example", ADDRESS, OVERRIDES),
        (SERVER_URL, ADDRESS, VALUES),
        (SERVER_URL, dataclasses.replace(ADDRESS, env=8), OVERRIDES),
        (SERVER_URL, dataclasses.replace(ADDRESS, levels=()), OVERRIDES),
        (SERVER_URL, dataclasses.replace(ADDRESS, data_source="astute"), OVERRIDES),
    ]
    documents = [(SERVER_URL, ADDRESS, OVERRIDES), *other_documents]
    for server, address, kind in documents:
        assert store.list_versions(build_document_key(server, address, kind)) == []
        record_change(store, {}, {"a": 1}, address=address, kind=kind, server=server)
    assert [len(store.list_versions(build_document_key(*document))) for document in documents] == [1] * 6
    assert count_blobs(store) == 1
    recreated_key = build_document_key(SERVER_URL, dataclasses.replace(ADDRESS, definition=99), OVERRIDES)
    assert len(store.list_versions(recreated_key)) == 1


def test_old_versions_and_their_blobs_are_pruned(store: VersionStore) -> None:
    for number in range(9):
        record_change(store, {"n": number - 1} if number else {}, {"n": number})
    assert [number for number, _, _ in summarize_versions(store)] == [9, 8, 7, 6]
    assert store.get_content(KEY, 5) is None
    assert count_blobs(store) == 4
    values_key = build_document_key(SERVER_URL, ADDRESS, VALUES)
    record_change(store, {}, {"n": 5}, kind=VALUES)
    record_change(store, {"n": 8}, {"n": 9})
    assert store.get_content(values_key, 1) == {"n": 5}


def test_records_data_source_is_not_versioned(store: VersionStore) -> None:
    address = dataclasses.replace(ADDRESS, data_source=RECORDS_DATA_SOURCE)
    record_change(store, {}, {"orders": []}, address=address, kind=VALUES)
    assert store.list_versions(build_document_key(SERVER_URL, address, VALUES)) == []


def test_nul_and_surrogates_can_be_stored(store: VersionStore) -> None:
    record_change(store, {}, {"\0\ud800": "\ud800"}, ChangeAuthor("req-1", "a\0nn", "∑ \udcff"))
    (version,) = store.list_versions(KEY)
    assert (version.author, version.comment) == ("a?nn", "∑ ?")
    assert store.get_content(KEY, 1) == {"\0\ud800": "\ud800"}


def test_concurrent_writers_lose_no_version(store_url: str) -> None:
    """Threads write equal content to separate documents, while two masters write to the same document."""
    addresses = [dataclasses.replace(ADDRESS, levels=(("nodes", str(node)),)) for node in range(8)]
    masters = [VersionStore(lambda: open_store(store_url), keep=100, clock=SystemClock()) for _ in range(2)]

    def record_two_changes(number: int) -> None:
        store = masters[number % 2]
        record_change(store, {}, {"same": 1}, address=addresses[number % 8], kind=VALUES)
        record_change(store, {}, {"n": number})

    try:
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(record_two_changes, range(16)))
        versions = summarize_versions(masters[0])
        assert {author for _, author, _ in versions} == {"ann", EXTERNAL_CHANGE_COMMENT}
        assert all({"n": number} in [content for _, _, content in versions] for number in range(16))
        assert [number for number, _, _ in versions] == list(range(len(versions), 0, -1))
    finally:
        for master in masters:
            master.close()


def test_storage_failure_reports_that_configdb_was_changed() -> None:
    def fail_to_open() -> Database:
        raise StateError("the database is unavailable", hint="start it")

    store = VersionStore(fail_to_open, keep=4, clock=SystemClock())
    with pytest.raises(StateError, match=r"was made in ConfigDB.*unavailable.*start it"):
        record_change(store, {}, {"a": 1})
