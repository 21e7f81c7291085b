"""Handle each distinct block once. A *block* is the value of a top-level key.

Every node's settings list all nodes, so the largest blocks grow with the cloud and are the same on every node. Parsing,
hashing or comparing them once per node would make a sync quadratic. Parsers therefore return the same object for the
same text, and results are remembered by block. **Never modify a block that a parser returned**; copy it first.
"""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable, Hashable, Iterator, Sequence
from operator import itemgetter
from typing import Generic, TypeVar

from cachetools import LRUCache

from configdb_sync.basics.common import jsonvalues
from configdb_sync.basics.common.jsonvalues import Document, Json, is_json_equal

T = TypeVar("T")

_MAX_CACHE_BYTES = 16 << 20
"""Of JSON text. The documents of a node in a cloud of 1,000 nodes have 2 MB."""

_BYTES_PER_KEY = 400  # for the Python objects around a cached block's text
_MAX_REMEMBERED_KEYS = 1000
_MAX_RESULTS_PER_KEY = 6


class BlockReader(Generic[T]):
    """Parses series of similar JSON objects, and calls ``convert(key, block)`` only for the blocks that have changed.

    The latest object of each series is cached, up to ``max_cache_bytes`` of text in total. Results depend only on the
    text, so they never go stale.

    Threads must take turns, with a lock. If they did not, each would parse a new large block, and hold a copy of it.
    """

    def __init__(self, convert: Callable[[str, Json], T], max_cache_bytes: int = _MAX_CACHE_BYTES) -> None:
        self._convert = convert
        self._cache: LRUCache[Hashable, tuple[dict[str, tuple[T, str]], int]] = LRUCache(
            max_cache_bytes, getsizeof=itemgetter(1)
        )

    def iter_blocks(self, series: Hashable, text: str) -> Iterator[tuple[str, T]]:
        """Yield each key of an object with its converted block. Raises ``ValueError`` like ``jsonvalues.loads``."""
        previous_blocks, _ = self._cache.get(series, ({}, 0))
        blocks: dict[str, tuple[T, str]] = {}
        for key, block, block_text in jsonvalues.iter_members(text, previous_blocks):
            if key in previous_blocks and block_text is previous_blocks[key][1]:
                blocks[key] = previous_blocks[key]
            else:
                jsonvalues.check_depth([block])  # The list stands for the nesting level of the object itself.
                blocks[key] = self._convert(key, block), block_text
            yield key, blocks[key][0]
        size = sys.getsizeof(series) + sys.getsizeof(text) + _BYTES_PER_KEY * (len(blocks) + 1)
        if size <= self._cache.maxsize:
            self._cache[series] = blocks, size


class BlockMemo(Generic[T]):
    """Remembers the last few results that were computed from the blocks of each top-level key. Thread-safe."""

    def __init__(self) -> None:
        self._results: LRUCache[Hashable, list[tuple[tuple[Json, ...], T]]] = LRUCache(_MAX_REMEMBERED_KEYS)
        self._lock = threading.Lock()

    def compute(self, key: Hashable, function: Callable[..., T], *inputs: Json) -> T:
        """Return ``function(*inputs)``, or the result for equal inputs and the same key, which must not be modified."""
        # The work is CPU-bound, and concurrent threads would all repeat it for the same blocks.
        with self._lock:
            entries = self._results.setdefault(key, [])
            # Comparing two copies of a large block takes a while, so look for the same objects first.
            index = _find_entry(entries, inputs, _is_same_block)
            if index is not None:
                _, result = entries.pop(index)
            else:
                index = _find_entry(entries, inputs, is_json_equal)
                result = function(*inputs) if index is None else entries[index][1]
            entries[:] = [(inputs, result), *entries[: _MAX_RESULTS_PER_KEY - 1]]
            return result


def _find_entry(
    entries: Sequence[tuple[Sequence[Json], object]], inputs: Sequence[Json], is_same: Callable[[Json, Json], bool]
) -> int | None:
    for index, (entry_inputs, _) in enumerate(entries):
        if all(map(is_same, entry_inputs, inputs)):
            return index
    return None


def _is_same_block(first: Json, second: Json) -> bool:
    return first is second or (not isinstance(first, (dict, list)) and is_json_equal(first, second))


class SharedDocuments:
    """Parses and hashes the documents of many nodes, so that they share their equal blocks. Thread-safe."""

    def __init__(self) -> None:
        self._reader: BlockReader[Json] = BlockReader(lambda _key, block: block)
        self._digests: BlockMemo[str] = BlockMemo()
        self._lock = threading.Lock()

    def loads(self, series: Hashable, body: bytes) -> Json:
        """Behave like ``jsonvalues.loads``. Documents of the same ``series`` are expected to be similar."""
        text = body.decode("utf-8-sig")
        if not jsonvalues.is_object_text(text):
            return jsonvalues.loads(text)
        with self._lock:
            return dict(self._reader.iter_blocks(series, text))

    def hash_document(self, document: Document) -> str:
        """Return the same as ``jsonvalues.hash_document``."""
        return jsonvalues.combine_digests(
            (key, self._digests.compute(key, jsonvalues.hash_value, block)) for key, block in document.items()
        )
