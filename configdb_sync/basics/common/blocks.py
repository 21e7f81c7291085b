"""Handle each distinct block once. A *block* is the value of a top-level key.

Every node's settings list all nodes, so the largest blocks grow with the cloud and are the same on every node. Parsing,
hashing or comparing them once per node would make a sync quadratic. Parsers therefore return the same object for the
same text, and results are remembered by block. **Never modify a block that a parser returned**; copy it first.
"""

from __future__ import annotations

import sys
import threading
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from functools import wraps
from operator import is_, itemgetter
from typing import Any, Generic, TypeVar, TypeVarTuple

from cachetools import LRUCache

from configdb_sync.basics.common import jsonvalues
from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent, is_json_equal

T = TypeVar("T")
Inputs = TypeVarTuple("Inputs")

_MAX_CACHE_BYTES = 16 << 20
"""Of JSON text. The documents of a node in a cloud of 1,000 nodes have 2 MB."""

_BYTES_PER_KEY = 400  # for the Python objects around a cached block's text
_MAX_REMEMBERED_KEYS = 1000
_MAX_RESULTS_PER_KEY = 8

MIN_LARGE_CHARS = 16_000
"""The length from which a text is worth recognizing. The list of nodes reaches it in a cloud of about 30 nodes."""

_MIN_LARGE_ITEMS = 30
_MAX_LARGE_RESULTS = 16
_MAX_EARLIER_BLOCKS = 4


class BlockReader(Generic[T]):
    """Parses series of similar JSON objects, and calls ``convert(key, block)`` only for the blocks that have changed.

    The latest object of each series is cached, up to ``max_cache_bytes`` of text in total. So are a few large blocks of
    earlier objects, because nodes with different roles or rules take turns. Results depend only on the text, so they
    never go stale.

    Threads must take turns, with a lock. If they did not, each would parse a new large block, and hold a copy of it.
    """

    def __init__(self, convert: Callable[[str, Json], T], max_cache_bytes: int = _MAX_CACHE_BYTES) -> None:
        self._convert = convert
        self._cache: LRUCache[Hashable, tuple[list[tuple[str, T, str]], int]] = LRUCache(
            max_cache_bytes, getsizeof=itemgetter(1)
        )

    def iter_blocks(self, series: Hashable, text: str) -> Iterator[tuple[str, T]]:
        """Yield each key of an object with its converted block. Raises ``ValueError`` like ``jsonvalues.loads``."""
        earlier_blocks, _ = self._cache.get(series, ([], 0))
        versions_by_key: dict[str, list[tuple[T, str]]] = defaultdict(list)
        for key, converted, block_text in earlier_blocks:
            versions_by_key[key].append((converted, block_text))
        blocks: list[tuple[str, T, str]] = []
        for key, block, block_text in jsonvalues.iter_members(text, versions_by_key):
            converted = block
            if not any(block_text is known_text for _, known_text in versions_by_key.get(key, ())):
                jsonvalues.check_depth([block])  # The list stands for the nesting level of the object itself.
                converted = self._convert(key, block)
            blocks.append((key, converted, block_text))
            yield key, converted
        self._store(series, blocks, earlier_blocks)

    def _store(
        self, series: Hashable, blocks: list[tuple[str, T, str]], earlier_blocks: list[tuple[str, T, str]]
    ) -> None:
        """Cache an object's blocks, each as its key, its converted value and its text."""
        texts = {key: text for key, _, text in blocks}
        other_large_blocks = [
            (key, converted, text)
            for key, converted, text in earlier_blocks
            if len(text) >= MIN_LARGE_CHARS and text is not texts.get(key)
        ]
        for kept_blocks in ([*blocks, *other_large_blocks[:_MAX_EARLIER_BLOCKS]], blocks):
            size = sys.getsizeof(series) + _BYTES_PER_KEY
            size += sum(sys.getsizeof(key) + sys.getsizeof(text) + _BYTES_PER_KEY for key, _, text in kept_blocks)
            if size <= self._cache.maxsize:
                self._cache[series] = kept_blocks, size
                return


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
            index = _find_entry(entries, inputs, is_)
            if index is None and any(map(is_large, inputs)):
                index = _find_entry(entries, inputs, _is_shallow_copy)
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


def is_large(value: Json) -> bool:
    """Return whether a value looks like one that grows with the cloud, without visiting all of it.

    That is a long text, a long collection such as ``nodes``, or a mapping with one, such as ``network_metadata``.
    """
    if isinstance(value, str):
        return len(value) >= MIN_LARGE_CHARS
    return _is_long_collection(value) or (isinstance(value, dict) and any(map(_is_long_collection, value.values())))


def _is_long_collection(value: Json) -> bool:
    return isinstance(value, (dict, list)) and len(value) >= _MIN_LARGE_ITEMS


def _is_shallow_copy(first: Json, second: Json) -> bool:
    """Return whether two values are equal, including the order of keys, and their long collections share items.

    Applying a rule to a block makes such a copy for each node. Independent copies do not count, because comparing them
    would take about as long as processing them.
    """
    if first is second:
        return True
    if not isinstance(first, (dict, list)) or type(first) is not type(second):
        return is_json_equal(first, second)
    if isinstance(first, dict) and isinstance(second, dict):
        return list(first) == list(second) and _is_shallow_copy(list(first.values()), list(second.values()))
    if len(first) != len(second) or (_is_long_collection(first) and not any(map(is_, first, second))):
        return False
    return all(map(_is_shallow_copy, first, second))


class LargeBlockCache:
    """The last few results of each function with ``cache_large_blocks``, for the threads of one run. Thread-safe.

    Mappings and lists are recognized by identity, which is safe only where nobody modifies them. A run never does, but
    a user of the Python API may, so the cache applies only inside ``activate``.
    """

    def __init__(self) -> None:
        self._entries: dict[Hashable, list[tuple[Sequence[Json], Any]]] = defaultdict(list)
        self._lock = threading.RLock()

    @contextmanager
    def activate(self) -> Iterator[None]:
        """Use this cache in the calling thread for the duration of the block."""
        token = _ACTIVE_CACHE.set(self)
        try:
            yield
        finally:
            _ACTIVE_CACHE.reset(token)

    def compute(self, function: Callable[..., T], inputs: Sequence[Json]) -> T:
        """Return ``function(*inputs)``, or its result for the same inputs or for shallow copies of them."""
        with self._lock:
            entries = self._entries[function]
            index = _find_entry(entries, inputs, _is_shallow_copy)
            result: T = function(*inputs) if index is None else entries.pop(index)[1]
            entries[:] = [(inputs, result), *entries[: _MAX_LARGE_RESULTS - 1]]
            return result


_ACTIVE_CACHE: ContextVar[LargeBlockCache | None] = ContextVar("large_block_cache", default=None)


def cache_large_blocks(function: Callable[[*Inputs], T]) -> Callable[[*Inputs], T]:
    """Decorate a pure function so that a run calls it once for each large block, and not once for each node (U13).

    The result must not be modified. See ``is_large`` for the arguments that count, and ``LargeBlockCache``.
    """

    @wraps(function)
    def call_cached(*inputs: *Inputs) -> T:
        cache = _ACTIVE_CACHE.get()
        if cache is None or not any(map(is_large, inputs)):
            return function(*inputs)
        return cache.compute(function, inputs)

    return call_cached


@cache_large_blocks
def hash_block(block: Json) -> str:
    """Return ``jsonvalues.hash_value`` of a block, or of a part of one."""
    return jsonvalues.hash_value(block)


@cache_large_blocks
def dump_member(key: str, block: Json) -> str:
    """Return ``"key":block`` as compact ASCII JSON, for ``jsonvalues.join_members``."""
    return jsonvalues.dumps({key: block})[1:-1]


def list_changed_paths(before: Document, after: Document) -> list[tuple[str, ...]]:
    """Return ``jsonvalues.find_changed_paths`` of two documents, comparing each pair of large blocks only once."""
    paths: list[tuple[str, ...]] = []
    for key in {**before, **after}:
        old_block, new_block = before.get(key, ABSENT), after.get(key, ABSENT)
        if old_block is not new_block:
            paths += _compare_blocks(key, old_block, new_block)
    return paths


@cache_large_blocks
def _compare_blocks(key: str, before: JsonOrAbsent, after: JsonOrAbsent) -> list[tuple[str, ...]]:
    return list(jsonvalues.find_changed_paths(before, after, (key,)))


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
