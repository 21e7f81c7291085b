"""Records of documents are stored exactly."""

import random
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from configdb_sync.basics.common.blocks import MIN_LARGE_CHARS, LargeBlockCache
from configdb_sync.basics.common.checksums import add_checksum
from configdb_sync.basics.common.jsonvalues import ABSENT, compress_json
from configdb_sync.basics.hiera.writer import OriginalText
from configdb_sync.errors import StateError
from configdb_sync.infrastructure.store.bootstrap import open_store
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.records import (
    EMPTY_RECORD,
    OverriddenKey,
    Record,
    RecordStore,
    decode_record,
    encode_record,
    load_fqdns,
)

SCALARS = st.one_of(st.none(), st.booleans(), st.integers(), st.text(st.characters(exclude_categories=()), max_size=4))
VALUES = st.one_of(
    st.just(ABSENT), SCALARS, st.lists(SCALARS, max_size=2), st.dictionaries(st.text(), SCALARS, max_size=2)
)
RECORDS = st.builds(
    Record,
    values_digest=st.text("0123456789abcdef", max_size=8),
    file_digests=st.lists(st.one_of(st.none(), st.text("0f")), max_size=2).map(tuple),
    overridden=st.dictionaries(
        st.text(), st.builds(OverriddenKey, VALUES, st.lists(VALUES, max_size=2).map(tuple)), max_size=2
    ),
    original_texts=st.dictionaries(
        st.text(), st.builds(OriginalText, st.text(), st.lists(st.text("0f")).map(tuple)), max_size=2
    ),
    marks=st.dictionaries(st.text(), SCALARS, max_size=2),
    created=st.booleans(),
    ambiguous_keys=st.lists(st.text(), max_size=2).map(tuple),
    restored=st.booleans(),
)


@pytest.mark.slow
@given(RECORDS)
@example(Record("v", (), {"\ud800": OverriddenKey({"\ud800": 10**30}, ("\udcff",))}))
def test_record_round_trips(record: Any) -> None:
    assert decode_record(encode_record(record)) == record


@pytest.fixture
def database(tmp_path: Path) -> Iterator[Database]:
    database = open_store(f"sqlite:///{tmp_path}/own.sqlite")
    yield database
    database.close()


def test_records_are_scoped_by_source_environment_and_node(database: Database) -> None:
    store = RecordStore(database, "source-a", 1, "req-1")
    store.save("7", {"astute": Record("v", ("f",)), "globals": Record("g", (None,))})
    store.save("8", {"astute": Record("w", ("f",))})
    assert RecordStore(database, "source-a", 1, "req-2").load("7")["astute"] == Record("v", ("f",))
    assert not RecordStore(database, "source-b", 1, "req-2").load("7")
    assert not RecordStore(database, "source-a", 2, "req-2").load("7")
    store.save("7", {"astute": Record("v2", ("f",))})
    store.save("7", {"globals": EMPTY_RECORD})
    assert store.load("7") == {"astute": Record("v2", ("f",))}
    assert store.load("8") == {"astute": Record("w", ("f",))}


def test_fqdns_are_merged_across_sources(database: Database) -> None:
    RecordStore(database, "source-a", 1, "req-1").save_fqdns({"7": "a.example", "8": "b.example"})
    RecordStore(database, "source-b", 1, "req-2").save_fqdns({"9": "a.example"})
    RecordStore(database, "source-a", 1, "req-3").save_fqdns({"8": "c.example"})
    fqdns = load_fqdns(database, 1)
    assert {node for node, names in fqdns.items() if "a.example" in names} == {"7", "9"}
    assert not [node for node, names in fqdns.items() if "b.example" in names]
    assert {node for node, names in fqdns.items() if "c.example" in names} == {"8"}
    assert load_fqdns(database, 2) == {}


def test_database_files_are_private(database: Database, tmp_path: Path) -> None:
    RecordStore(database, "source-a", 1, "req-1").save("7", {"astute": Record("v", ("f",))})
    assert {path.stat().st_mode & 0o077 for path in tmp_path.iterdir()} == {0}


def test_unusable_database_error_names_the_database_but_not_the_password(tmp_path: Path) -> None:
    with pytest.raises(StateError, match=r"none/own\.sqlite"):
        open_store(f"sqlite:///{tmp_path}/none/own.sqlite")
    with pytest.raises(StateError, match="sqlite:////path"):
        open_store("no url")
    with pytest.raises(StateError) as exc_info:
        open_store("postgresql+psycopg://user:CANARY@127.0.0.1:1/x")
    assert "CANARY" not in str(exc_info.value)


LARGE_LIST = [{"uid": number, "name": "\ud800"} for number in range(100)]
LARGE_TEXT = "- \N{SNOWMAN}\n" * 10_000
LARGE_RECORD = Record(
    "v",
    (),
    overridden={"nodes": OverriddenKey(LARGE_LIST, (ABSENT, {"packed": "small"}))},
    original_texts={"nodes": OriginalText(LARGE_TEXT, ("0f",))},
    values_before_edits={("nodes",): LARGE_LIST},
)


def test_large_values_round_trip_and_are_shared() -> None:
    first, second = (decode_record(encode_record(LARGE_RECORD)) for _ in range(2))
    assert first == LARGE_RECORD
    assert first.overridden["nodes"].node_value is second.values_before_edits["nodes",]


def test_record_that_is_compressed_in_parts_round_trips() -> None:
    """Only a value that is still large after packing becomes a separate part."""
    value = random.Random(0).randbytes(MIN_LARGE_CHARS).hex()
    record = Record("v", (), overridden={"key": OverriddenKey(value, (value + "x", value, '{"packed":NaN}'))})
    with LargeBlockCache().activate():
        assert [decode_record(encode_record(record)) for _ in range(2)] == [record, record]


def test_large_values_in_the_format_of_0_1_2_are_read() -> None:
    fields: dict[str, Any] = {
        "values_digest": "v",
        "file_digests": [],
        "overridden": {"nodes": {"node_value": [LARGE_LIST], "written_values": [[], [{"packed": "small"}]]}},
        "original_texts": {"nodes": [LARGE_TEXT, "0f"]},
        "marks": {},
        "created": False,
        "ambiguous_keys": [],
        "values_before_edits": [[["nodes"], [LARGE_LIST]]],
    }
    assert decode_record(compress_json(add_checksum(fields))) == LARGE_RECORD
