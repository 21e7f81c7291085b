"""Read Hiera files as Ruby does, into the JSON form that ConfigDB stores.

Each sync creates one ``HieraReader``, which caches parsed blocks. A ``HieraDocument`` is the content of one file.
"""

import re
import threading
from bisect import bisect_left
from collections.abc import Iterable, Mapping
from functools import cache, cached_property

from configdb_sync.basics.common.blocks import dump_member
from configdb_sync.basics.common.jsonvalues import Json, combine_digests, join_members
from configdb_sync.basics.hiera.block_parser import (
    MAX_JSON_BYTES,
    Block,
    BlockParser,
    ChunkCache,
    KeyEntry,
    format_duplicate_warnings,
    hash_anchor,
)
from configdb_sync.basics.hiera.builder import Anchor
from configdb_sync.basics.hiera.errors import UnreadableDocumentError
from configdb_sync.basics.hiera.events import DuplicateKey, KeyPosition, ScalarCache
from configdb_sync.basics.hiera.file_text import FileText, FileTextParser
from configdb_sync.basics.hiera.marker import read_marker
from configdb_sync.basics.hiera.splitter import DocumentSplitter, add_symlink_hint, decode

_CACHE_CHARS = 4 << 20
"""Initial size of each cache, in characters of YAML and JSON. The caches grow with the largest document."""

type _EntriesAndWarnings = tuple[dict[str, KeyEntry], list[str]]
"""A file's entries by key, in file order, and its warnings."""


class HieraDocument:
    """The immutable content of one file. Its values are shared with other documents and must not be modified."""

    def __init__(self, raw: bytes, entries: dict[str, KeyEntry], warnings: Iterable[str], reader: HieraReader) -> None:
        self.raw = raw
        self.marker = read_marker(raw)
        self.values: Mapping[str, Json] = {key: entry.value for key, entry in entries.items()}
        self.warnings = tuple(warnings)
        self._entries = entries
        self.reader = reader

    @property
    def key_digests(self) -> Mapping[str, str]:
        """The digest of each top-level value, by key, as computed by ``jsonvalues.hash_value``."""
        return {key: entry.digest for key, entry in self._entries.items()}

    @cached_property
    def digest(self) -> str:
        """The digest of the whole document, as computed by ``jsonvalues.hash_document``."""
        return combine_digests(self.key_digests.items())

    def to_json_bytes(self, values: Mapping[str, Json] | None = None) -> bytes:
        """Serialize the file's values as compact ASCII JSON, like ``jsonvalues.dumps``.

        Pass ``values`` to serialize an edited copy instead. The cached JSON is reused for blocks that the copy shares
        with the file.
        """
        members = (
            entry.json_member if (entry := self._entries.get(key)) and entry.value is block else dump_member(key, block)
            for key, block in (self.values if values is None else values).items()
        )
        return join_members(members).encode("ascii")

    def get_type_marks(self) -> Mapping[str, Json]:
        """Return a description of the Ruby types that JSON cannot represent, such as Symbols, by top-level key.

        For example, the entry ``{"key": "symbol", "value": "date"}`` means that the key is a Symbol and its value is a
        date (see ``type_marks``). There is no entry if a key and its value use only JSON types.
        """
        return {key: entry.marks for key, entry in self._entries.items() if entry.marks is not None}


class HieraReader:
    """Parses Hiera YAML files.

    Parsed blocks are kept in a cache of limited size, because many nodes have identical blocks. This class is
    thread-safe.
    """

    def __init__(self) -> None:
        self._scalar_cache = ScalarCache()
        self._parser = BlockParser(self._scalar_cache, _CACHE_CHARS)
        self._block_cache: ChunkCache[Block] = ChunkCache(_CACHE_CHARS)
        self._splitter = DocumentSplitter()
        self._text_parser = FileTextParser(self._scalar_cache, self._splitter, _CACHE_CHARS)
        self._lock = threading.Lock()

    def read(self, raw: bytes) -> HieraDocument:
        """Parse the bytes of a file.

        Raises ``DocumentError`` on failure. The caller must add the node and the file name to the error.
        """
        # Parsing is CPU-bound, and concurrent threads would all parse the same uncached blocks.
        with self._lock:
            return HieraDocument(raw, *self._parse_entries(decode(raw)), self)

    def _parse_entries(self, text: str) -> _EntriesAndWarnings:
        # The caches are useful only if they can hold all of a node's blocks, as both YAML and JSON. A multiple of the
        # largest document's size is enough: the other files repeat its blocks, and a rule adds one more version of each
        # block that it changes.
        self._block_cache.grow(6 * len(text))
        self._parser.child_cache.grow(6 * len(text))
        chunks = self._splitter.split(text)
        parsed = self._parse_chunks(text, chunks) if chunks is not None else None
        return self._parse_unsplit_cached(text) if parsed is None else parsed

    def parse_file_text(self, raw: bytes) -> FileText | None:
        """Split a file's text by top-level key. Return None if its formatting does not allow editing single keys."""
        with self._lock:
            return self._text_parser.parse(raw)

    def _parse_chunks(self, text: str, chunks: list[str]) -> _EntriesAndWarnings | None:
        """Parse and combine the chunks of ``text``. A later key replaces an earlier one.

        Returns None if the entire text must be parsed instead: when a chunk does not parse separately, when keys
        collide in JSON, or when the document is too large.
        """

        @cache
        def find_line_ends() -> list[int]:
            return [match.start() for match in re.finditer("\n", text)]

        def count_lines_before(offset: int) -> int:
            return bisect_left(find_line_ends(), offset)

        entries: dict[str, KeyEntry] = {}
        anchors: dict[str, Anchor] = {}
        offset_and_block_by_key: dict[str, tuple[int, Block]] = {}
        duplicates: list[DuplicateKey] = []
        json_length = 0
        offset = len(text) - sum(map(len, chunks))
        for chunk in chunks:
            try:
                block = self._parse_chunk_cached(chunk, anchors)
            except UnreadableDocumentError:
                return None
            json_length += block.cost
            if json_length > MAX_JSON_BYTES:
                return None
            for entry in block.entries:
                key = entry.key
                if key in entries:
                    earlier_offset, earlier_block = offset_and_block_by_key[key]
                    if (
                        not _has_single_key(earlier_block)
                        or not _has_single_key(block)
                        or _get_key_kind(entries[key]) != _get_key_kind(entry)
                    ):
                        return None
                    first, second = (
                        KeyPosition((), key, count_lines_before(start) + 1) for start in (earlier_offset, offset)
                    )
                    duplicates.append(DuplicateKey(first, second))
                entries[key] = entry
                offset_and_block_by_key[key] = offset, block
            anchors.update(block.anchors)
            if block.duplicates:
                duplicates.extend(duplicate.shift(count_lines_before(offset)) for duplicate in block.duplicates)
            offset += len(chunk)
        return entries, format_duplicate_warnings(duplicates)

    def _parse_chunk_cached(self, chunk: str, anchors: Mapping[str, Anchor]) -> Block:
        """Parse one chunk of a file, given the anchors of the earlier chunks."""
        block = self._block_cache.get(chunk)
        if block is not None and block.external_anchors and block.external_anchors <= anchors.keys():
            # The result depends on other chunks, so the cache key includes the values of their anchors.
            cache_key = (chunk, *((name, hash_anchor(anchors[name])) for name in sorted(block.external_anchors)))
            block = self._block_cache.get(cache_key)
            if block is None:
                block = self._parser.parse(chunk, anchors)
                self._block_cache.put(cache_key, block, len(chunk) + block.cost)
        if block is None or block.external_anchors - anchors.keys():
            block = self._parser.parse(chunk, anchors)
            self._block_cache.put(chunk, block, len(chunk) + block.cost)
        return block

    def _parse_unsplit_cached(self, text: str) -> _EntriesAndWarnings:
        cache_key = ("unsplit", text)
        block = self._block_cache.get(cache_key)
        if block is None:
            try:
                block = self._parser.parse_unsplit(text)
            except UnreadableDocumentError as error:
                raise add_symlink_hint(error, text) from None
            self._block_cache.put(cache_key, block, len(text) + block.cost)
        return {entry.key: entry for entry in block.entries}, block.format_warnings()


def _has_single_key(block: Block) -> bool:
    """Return whether a block has exactly one key, which is then on its first line."""
    return len(block.entries) == 1 and not block.duplicates


def _get_key_kind(entry: KeyEntry) -> Json:
    return (entry.marks or {}).get("key")


def build_document_from_values(values: Mapping[str, Json]) -> HieraDocument:
    """Create a ``HieraDocument`` from JSON values instead of from a file.

    The document has no information about Ruby types, and cannot be passed to ``rewrite_document``.
    """
    return HieraDocument(
        b"", {key: KeyEntry.from_value(key, value) for key, value in values.items()}, (), HieraReader()
    )
