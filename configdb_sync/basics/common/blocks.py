"""Caches that avoid processing identical blocks repeatedly. A *block* is the value of a top-level key.

Each node's settings contain a list of all nodes, so the largest blocks grow with the cloud and are identical on every
node. Parsing, hashing or comparing these blocks once per node would make a sync take quadratic time. Parsers therefore
return the same object for the same text, and computed results are cached per block.

**Never modify a block that a parser returned.** Copy it first.
"""

import sys
import threading
import zlib
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterator, Sequence
from contextlib import AbstractContextManager
from contextvars import ContextVar
from functools import wraps
from operator import is_, itemgetter
from typing import Any

import msgspec
from cachetools import LRUCache, cached

from configdb_sync.basics.common import jsonvalues
from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent, Serializable, is_json_equal

_MAX_CACHE_BYTES = 16 << 20
"""The maximum size of the cached JSON text. In a cloud of 1,000 nodes, one node's documents total 2 MB."""

_MAX_MEMBER_BYTES = 8 << 20
_MEMBER_OVERHEAD_BYTES = 4000  # This keeps the small blocks that differ on every node from filling the cache.
_BYTES_PER_KEY = 400  # The overhead of the Python objects that hold a cached block.
_MAX_CACHED_KEYS = 1000
_MAX_RESULTS_PER_KEY = 8

MIN_LARGE_CHARS = 16_000
"""The minimum length of a string that is worth caching. The node list reaches this length at about 30 nodes."""

_MIN_LARGE_ITEMS = 30
_MAX_LARGE_RESULTS = 16
_MAX_EARLIER_BLOCKS = 4

_ZLIB_HEADER = b"\x78\x9c"


class BlockReader[T]:
    """A JSON parser that reuses the unchanged blocks of previously parsed objects.

    Callers group similar objects into a *series*, such as the same data source on different nodes. Each newly parsed
    block is passed to ``convert(key, block)``, and the result is cached. If a later object in the series contains the
    same block, the cached result is reused.

    The cache holds the latest object of each series, up to ``max_cache_bytes`` of text in total. It also keeps a few
    large blocks from earlier objects, so that a controller's blocks, for example, are still cached after a compute node
    has been read. Cached results depend only on the text, so they never become stale.

    Callers must use a lock so that only one thread reads at a time. Otherwise, every thread would parse each new large
    block and hold a separate copy.
    """

    def __init__(self, convert: Callable[[str, Json], T], max_cache_bytes: int = _MAX_CACHE_BYTES) -> None:
        self._convert = convert
        self._cache: LRUCache[Hashable, tuple[list[tuple[str, T, str]], int]] = LRUCache(
            max_cache_bytes, getsizeof=itemgetter(1)
        )

    def iter_blocks(self, series: Hashable, text: str) -> Iterator[tuple[str, T]]:
        """Yield each key of an object with its converted block. Raises ``ValueError`` like ``jsonvalues.loads``."""
        earlier_blocks, _ = self._cache.get(series, ([], 0))
        versions_by_key = group_pairs((key, (converted, block_text)) for key, converted, block_text in earlier_blocks)
        blocks: list[tuple[str, T, str]] = []
        for key, block, block_text in jsonvalues.iter_members(text, versions_by_key):
            converted = block
            if not any(block_text is known_text for _, known_text in versions_by_key.get(key, ())):
                jsonvalues.check_depth([block])  # The list adds one nesting level for the enclosing object.
                converted = self._convert(key, block)
            blocks.append((key, converted, block_text))
            yield key, converted
        self._store(series, blocks, earlier_blocks)

    def _store(
        self, series: Hashable, blocks: list[tuple[str, T, str]], earlier_blocks: list[tuple[str, T, str]]
    ) -> None:
        """Cache an object's blocks as ``(key, converted value, text)`` tuples."""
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


class BlockMemo[T]:
    """A thread-safe cache of the last few results computed for each top-level key."""

    def __init__(self) -> None:
        self._results: LRUCache[Hashable, list[tuple[tuple[Json, ...], T]]] = LRUCache(_MAX_CACHED_KEYS)
        self._lock = threading.Lock()

    def compute(self, key: Hashable, function: Callable[..., T], *inputs: Json) -> T:
        """Return ``function(*inputs)``, reusing a cached result if the key and the inputs are equal.

        The result is shared, so the caller must not modify it.
        """
        # Hold the lock during the CPU-bound computation, so that other threads do not repeat it for the same blocks.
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
        if all(map(is_same, entry_inputs, inputs, strict=False)):
            return index
    return None


def is_large(value: Json) -> bool:
    """Estimate whether a value is large enough to be worth caching, without traversing all of it.

    Large values are long strings, long collections such as ``nodes``, and mappings that directly contain a long
    collection, such as ``network_metadata``. These values typically grow with the number of nodes.
    """
    if isinstance(value, str):
        return len(value) >= MIN_LARGE_CHARS
    return _is_long_collection(value) or (isinstance(value, dict) and any(map(_is_long_collection, value.values())))


def _is_long_collection(value: Json) -> bool:
    return isinstance(value, (dict, list)) and len(value) >= _MIN_LARGE_ITEMS


def _is_shallow_copy(first: Json, second: Json) -> bool:
    """Return whether two values are equal, including key order, and share items in their long collections.

    Applying a rule to a block creates such a shallow copy for each node. For deep copies, the function returns False,
    because comparing them would take about as long as processing them again.
    """
    if first is second:
        return True
    if not isinstance(first, (dict, list)) or type(first) is not type(second):
        return is_json_equal(first, second)
    if isinstance(first, dict) and isinstance(second, dict):
        return list(first) == list(second) and _is_shallow_copy(list(first.values()), list(second.values()))
    if len(first) != len(second) or (_is_long_collection(first) and not any(map(is_, first, second, strict=False))):
        return False
    return all(map(_is_shallow_copy, first, second, strict=False))


class LargeBlockCache:
    """A thread-safe cache for functions decorated with ``cache_large_blocks``.

    The threads of a sync run share one cache, which holds the last few results of each function.

    Cache lookups compare mappings and lists by object identity, which is safe only if these objects are never modified.
    A sync does not modify them, but a user of the Python API might. The cache is therefore disabled except inside a
    ``with cache.activate():`` statement.
    """

    def __init__(self) -> None:
        self._entries: dict[Hashable, list[tuple[Sequence[Json], Any]]] = defaultdict(list)
        self._lock = threading.RLock()

    def activate(self) -> AbstractContextManager[object]:
        """Enable this cache in the calling thread for the duration of the ``with`` statement."""
        return _ACTIVE_CACHE.set(self)

    def compute[T](self, function: Callable[..., T], inputs: Sequence[Json]) -> T:
        """Return ``function(*inputs)``, reusing a cached result for the same inputs or shallow copies of them."""
        with self._lock:
            entries = self._entries[function]
            index = _find_entry(entries, inputs, _is_shallow_copy)
            result: T = function(*inputs) if index is None else entries.pop(index)[1]
            entries[:] = [(inputs, result), *entries[: _MAX_LARGE_RESULTS - 1]]
            return result


_ACTIVE_CACHE: ContextVar[LargeBlockCache | None] = ContextVar("large_block_cache", default=None)


def cache_large_blocks[*Inputs, T](function: Callable[[*Inputs], T]) -> Callable[[*Inputs], T]:
    """Decorate a pure function so that a sync calls it once per large block instead of once per node.

    A result is cached only if a ``LargeBlockCache`` is active and at least one argument satisfies ``is_large``. Callers
    must not modify the result.
    """

    @wraps(function)
    def call_cached(*inputs: *Inputs) -> T:
        cache = _ACTIVE_CACHE.get()
        if cache is None or not any(map(is_large, inputs)):
            return function(*inputs)
        return cache.compute(function, inputs)

    return call_cached


@cache_large_blocks
def hash_block(block: Serializable) -> str:
    """Hash a block or part of a block with ``jsonvalues.hash_value``, caching the digest if the value is large."""
    return jsonvalues.hash_value(block)


@cache_large_blocks
def dump_member(key: str, block: Serializable) -> str:
    """Return ``"key":block`` as compact ASCII JSON, for ``jsonvalues.join_members``."""
    return jsonvalues.dumps({key: block})[1:-1]


def compress_parts(parts: Sequence[str]) -> bytes:
    """Compress one or more ASCII texts into a single zlib stream, caching the result for large parts.

    >>> zlib.decompress(compress_parts(["a", "b"]))
    b'ab'
    """
    # A zlib stream consists of a header, any number of DEFLATE blocks, and a checksum (RFC 1950).
    *first_parts, last_part = parts
    final_block = zlib.compress(last_part.encode("ascii"), wbits=-zlib.MAX_WBITS)
    checksum = zlib.adler32("".join(parts).encode("ascii"))
    return b"".join([_ZLIB_HEADER, *map(_deflate_part, first_parts), final_block, checksum.to_bytes(4, "big")])


@cache_large_blocks
def _deflate_part(text: str) -> bytes:
    """Return DEFLATE blocks that end at a byte boundary, so that other blocks can follow."""
    compressor = zlib.compressobj(wbits=-zlib.MAX_WBITS)
    return compressor.compress(text.encode("ascii")) + compressor.flush(zlib.Z_SYNC_FLUSH)


def list_changed_paths(before: Document, after: Document) -> list[tuple[str, ...]]:
    """Return the paths of the keys that differ between two documents.

    Only the innermost changed keys are listed, such as ``rabbit.user`` instead of ``rabbit``. Unlike
    ``jsonvalues.find_changed_paths``, this function caches the comparison of each pair of large blocks.
    """
    paths: list[tuple[str, ...]] = []
    for key in {**before, **after}:
        old_block, new_block = before.get(key, ABSENT), after.get(key, ABSENT)
        if old_block is not new_block:
            paths += _compare_blocks(key, old_block, new_block)
    return paths


@cache_large_blocks
def _compare_blocks(key: str, before: JsonOrAbsent, after: JsonOrAbsent) -> list[tuple[str, ...]]:
    return list(jsonvalues.find_changed_paths(before, after, (key,)))


def _parse_member(line: bytes) -> tuple[tuple[str, Json], int]:
    (member,) = msgspec.convert(jsonvalues.loads(line), dict).items()
    return member, len(line) + _MEMBER_OVERHEAD_BYTES


class SharedDocuments:
    """A thread-safe parser and hasher that shares identical blocks between the documents of many nodes."""

    def __init__(self) -> None:
        self._reader: BlockReader[Json] = BlockReader(lambda _key, block: block)
        self._digests: BlockMemo[str] = BlockMemo()
        self._lock = threading.Lock()
        members: LRUCache[bytes, tuple[Json, int]] = LRUCache(_MAX_MEMBER_BYTES, getsizeof=itemgetter(1))
        self._parse_member = cached(members, key=bytes, lock=threading.Lock())(_parse_member)

    def load_member(self, line: bytes) -> tuple[str, Json]:
        """Return the key and the block of a JSON object with one key. Raises ``ValueError``."""
        member: tuple[str, Json] = self._parse_member(line)[0]
        return member

    def loads(self, series: Hashable, body: bytes) -> Json:
        """Parse JSON like ``jsonvalues.loads``, reusing blocks from earlier documents with the same ``series`` key."""
        text = body.decode("utf-8-sig")
        if not jsonvalues.is_object_text(text):
            return jsonvalues.loads(text)
        with self._lock:
            return dict(self._reader.iter_blocks(series, text))

    def hash_document(self, document: Document) -> str:
        """Hash a document like ``jsonvalues.hash_document``, reusing cached block digests."""
        return jsonvalues.combine_digests(
            (key, self._digests.compute(key, jsonvalues.hash_value, block)) for key, block in document.items()
        )
