"""Each distinct block is parsed and hashed once, and the caches never change a result."""

import json
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.common import blocks
from configdb_sync.basics.common.blocks import (
    BlockMemo,
    BlockReader,
    LargeBlockCache,
    SharedDocuments,
    dump_member,
    hash_block,
)
from configdb_sync.basics.common.jsonvalues import MAX_DEPTH, DuplicateJsonKeyError, dumps, hash_document, loads
from tests.basics.common.json_samples import VALUES, try_loads


def parse_series(texts: list[str]) -> list[str]:
    """Parse the texts as one series, and return each result, or the class ``ValueError``, as a string."""
    documents = SharedDocuments()

    def parse(text: str) -> Any:
        try:
            return documents.loads("astute", text.encode(errors="surrogatepass"))
        except ValueError:
            return ValueError

    return [str(parse(text)) for text in texts]


@pytest.mark.slow
@given(st.lists(st.dictionaries(st.sampled_from("abc"), VALUES, max_size=3), max_size=5), st.sampled_from([None, 1]))
def test_shared_documents_agree_with_plain_ones(documents: list[dict[str, Any]], indent: int | None) -> None:
    texts = [json.dumps(document, indent=indent) for document in documents]
    assert parse_series(texts) == [str(loads(text)) for text in texts]
    assert list(map(SharedDocuments().hash_document, documents)) == list(map(hash_document, documents))


@pytest.mark.parametrize(
    "text",
    ['{"a":12}', '{"a":1.0}', '{"a":1', '{"a":1]', '{"a":1,}', '{"a":1 , "b":1}', '{"a":1}x', '{"a":1,"a":2}', "1"],
)
def test_prefix_is_not_mistaken_for_a_cached_block(text: str) -> None:
    _, result_after_caching = parse_series(['{"a":1}', text])
    assert result_after_caching == str(try_loads(text))


def test_equal_blocks_are_shared() -> None:
    documents = SharedDocuments()
    first = documents.loads("astute", b'{"a":{"x":[1]},"b":[1]}')
    second = documents.loads("astute", b'{"b": [2], "a":{"x":[1]} }')
    assert (first, second) == ({"a": {"x": [1]}, "b": [1]}, {"b": [2], "a": {"x": [1]}})
    assert first["a"] is second["a"]
    with pytest.raises(ValueError, match="deep"):
        documents.loads("astute", b'{"a":' + b"[" * MAX_DEPTH + b"]" * MAX_DEPTH + b"}")


@pytest.mark.parametrize("text", [b'{"a":1,"a":1}', b'{"a":1,"b":2,"\\u0061":3}', b'{"b":[{"c":{"a":1,"a":2}}]}'])
def test_duplicate_key_is_rejected_even_if_its_block_is_cached(text: bytes) -> None:
    documents = SharedDocuments()
    documents.loads("astute", b'{"a":1,"b":2}')
    with pytest.raises(DuplicateJsonKeyError) as caught:
        documents.loads("astute", text)
    assert caught.value.key == "a"


def test_only_changed_blocks_are_converted() -> None:
    converted_blocks: list[Any] = []
    reader = BlockReader(lambda _key, block: converted_blocks.append(block))
    for uid in (1, 2):
        dict(reader.iter_blocks("astute", dumps({"nodes": [1, 2], "uid": uid})))
        dict(reader.iter_blocks("globals", dumps({"nodes": "other"})))
    assert converted_blocks == [[1, 2], 1, "other", 2]


@pytest.mark.parametrize(
    "document", [{}, {"a": "x" * 20_000}, {"a": "x" * 200_000}, dict.fromkeys(map(str, range(99)))]
)
def test_reader_cache_is_bounded(document: dict[str, Any]) -> None:
    reader = BlockReader(lambda _key, _block: None, max_cache_bytes=100_000)
    for number in range(200):
        dict(reader.iter_blocks(str(number) * 1000, dumps(document)))
    assert len(repr(dict(reader._cache))) <= 100_000


def test_memo_computes_once_for_equal_blocks_of_the_same_types() -> None:
    computed_blocks: list[Any] = []
    memo: BlockMemo[None] = BlockMemo()
    for block in ([1], [True], [1], [1.0], [True]):
        memo.compute("nodes", computed_blocks.append, block)
    memo.compute("other", computed_blocks.append, [1])
    assert str(computed_blocks) == "[[1], [True], [1.0], [1]]"


def test_memo_is_bounded_and_keeps_what_is_in_use() -> None:
    computed_blocks: list[Any] = []
    memo: BlockMemo[None] = BlockMemo()
    shared_block = ["shared"]
    for number in range(2 * blocks._MAX_CACHED_KEYS):
        memo.compute("nodes", computed_blocks.append, shared_block)
        memo.compute("nodes", computed_blocks.append, [number])
        memo.compute(number, computed_blocks.append, [number])
    assert computed_blocks.count(shared_block) == 1
    assert len(memo._results) == blocks._MAX_CACHED_KEYS
    assert len(memo._results["nodes"]) == blocks._MAX_RESULTS_PER_KEY


NODES = {f"node-{number}": {"name": "x" * 500} for number in range(40)}


def test_large_blocks_that_take_turns_are_converted_once() -> None:
    converted_keys: list[str] = []
    reader = BlockReader(lambda key, _block: converted_keys.append(key))
    for document in [{"nodes": NODES}, {"nodes": {**NODES, "new": {}}}, {}] * 3:
        assert list(dict(reader.iter_blocks("astute", dumps(document)))) == list(document)
    assert converted_keys == ["nodes", "nodes"]


def test_shallow_copies_share_a_result() -> None:
    with LargeBlockCache().activate():
        first, second = (dump_member("key", {"nodes": {**NODES, "new": {}}, "vip": 1}) for _ in range(2))
    assert first is second


def test_similar_large_blocks_do_not_share_a_result() -> None:
    leaves: list[Any] = [1, 1.0, True, "1", [], {}, [1], [1, 1], {"a": 1, "b": 1}, {"b": 1, "a": 1}]
    similar_blocks = [{"nodes": NODES, "vip": leaf} for leaf in leaves] + [{**NODES, "new": leaf} for leaf in leaves]
    with LargeBlockCache().activate():
        for block in similar_blocks:
            assert dump_member("key", block) == f'"key":{dumps(block)}'


def test_block_may_be_modified_outside_a_run() -> None:
    block = list(range(100))
    with LargeBlockCache().activate():
        old_digest = hash_block(block)
    block.append(100)
    assert hash_block(block) != old_digest
