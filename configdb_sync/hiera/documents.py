"""The nodes' documents: read as Ruby reads them, held as ConfigDB holds them, written so that Ruby reads back the same.

``Reader`` is made once per run and remembers the blocks it has parsed; ``HieraDocument`` is one file's content.
Requirements U11, U18, U19.
"""

from __future__ import annotations

import re
import threading
from bisect import bisect_left
from collections.abc import Iterable, Mapping
from functools import cache
from typing import TypeAlias

from configdb_sync.common.jsonvalues import Json, combine_digests, join_members
from configdb_sync.hiera import writer
from configdb_sync.hiera.block_parser import (
    MAX_JSON_BYTES,
    Block,
    BlockCache,
    BlockParser,
    KeyEntry,
    format_duplicate_warning,
    hash_anchor,
)
from configdb_sync.hiera.builder import Anchor
from configdb_sync.hiera.errors import UnreadableDocumentError
from configdb_sync.hiera.events import DuplicateKey, KeyPosition, ScalarCache
from configdb_sync.hiera.file_text import FileText, FileTextParser
from configdb_sync.hiera.splitter import add_symlink_hint, decode, split_document
from configdb_sync.hiera.writer import OriginalText, Rewrite

_CACHE_CHARS = 4 << 20
"""Characters of text and JSON of remembered blocks; grows to four times the largest document."""

_EntriesAndWarnings: TypeAlias = tuple[dict[str, KeyEntry], list[str]]
"""A file's entries by key, in file order, and the warnings about it."""


class HieraDocument:
    """One file's content, immutable. Its values are shared with other documents, so don't change them either."""

    __slots__ = ("_digest", "_entries", "_reader", "raw", "values", "warnings")

    def __init__(self, raw: bytes, entries: dict[str, KeyEntry], warnings: Iterable[str], reader: HieraReader) -> None:
        self.raw = raw
        self.values: Mapping[str, Json] = {key: entry.value for key, entry in entries.items()}
        self.warnings = tuple(warnings)
        self._entries = entries
        self._reader = reader
        self._digest: str | None = None

    @property
    def key_digests(self) -> Mapping[str, str]:
        """``jsonvalues.value_digest`` of each top-level key's value."""
        return {key: entry.digest for key, entry in self._entries.items()}

    @property
    def digest(self) -> str:
        """``jsonvalues.document_digest`` of the values."""
        if self._digest is None:
            self._digest = combine_digests((key, entry.digest) for key, entry in self._entries.items())
        return self._digest

    def to_json_bytes(self) -> bytes:
        """Return ``values`` as compact ASCII JSON in file order, what ``jsonvalues.dumps`` gives."""
        return join_members(entry.member for entry in self._entries.values()).encode("ascii")

    def get_type_marks(self) -> Mapping[str, Json]:
        """Return ``{"key": KIND, "value": MARKS}`` (see ``marks``) of each top-level key that holds what JSON lacks."""
        return {key: entry.marks for key, entry in self._entries.items() if entry.marks is not None}

    def rewrite(
        self,
        target: Mapping[str, Json],
        original_texts: Mapping[str, OriginalText] | None = None,
        marks: Mapping[str, Json] | None = None,
    ) -> Rewrite:
        """Return the file's new content that holds ``target``, and the node's own texts of what was replaced.

        ``kept`` is what the last rewriting of this file returned (none: the file is as the node wrote it), ``marks``
        the type marks by top-level key for what the node's own text doesn't tell. See ``rewriting`` for the rules.
        Raises ``DocumentError`` where Ruby wouldn't read ``target`` from any text that could be written.
        """
        return writer.rewrite_document(self._reader, self, target, original_texts or {}, marks or {})


class HieraReader:
    """Reads documents and remembers their blocks, within bounds. A run has one; threads may share it."""

    def __init__(self) -> None:
        self._scalar_cache = ScalarCache()
        self._parser = BlockParser(self._scalar_cache, _CACHE_CHARS)
        self._block_cache: BlockCache[Block] = BlockCache(_CACHE_CHARS)
        self._text_parser = FileTextParser(self._scalar_cache, _CACHE_CHARS)
        self._lock = threading.Lock()

    def read(self, raw: bytes) -> HieraDocument:
        """Return the document of a file's bytes.

        Raises ``DocumentError`` with the reason and the line; the caller adds node and file (``located``).
        """
        # One at a time: nothing here waits, and threads that began together would each parse the same blocks.
        with self._lock:
            return HieraDocument(raw, *self._parse(decode(raw)), self)

    def _parse(self, text: str) -> _EntriesAndWarnings:
        self._block_cache.grow(4 * len(text))
        self._parser.part_cache.grow(6 * len(text))
        pieces = split_document(text)
        found = self._parse_chunks(text, pieces) if pieces is not None else None
        return self._parse_unsplit(text) if found is None else found

    def parse_file_text(self, raw: bytes) -> FileText | None:
        """Return a file's text by top-level keys, None for one that can only be written as a whole."""
        return self._text_parser.parse(raw)

    def _parse_chunks(self, text: str, pieces: list[str]) -> _EntriesAndWarnings | None:
        """Return what the pieces of ``text`` hold together, a later key over an earlier one.

        None where only the whole text tells: a piece that doesn't parse alone, keys that JSON can't tell apart, a
        document that is too long.
        """

        @cache
        def line_ends() -> list[int]:
            return [found.start() for found in re.finditer("\n", text)]

        def lines_before(offset: int) -> int:
            return bisect_left(line_ends(), offset)

        entries: dict[str, KeyEntry] = {}
        anchors: dict[str, Anchor] = {}
        homes: dict[str, tuple[int, Block]] = {}
        repeats: list[DuplicateKey] = []
        length = 0
        offset = len(text) - sum(map(len, pieces))
        for piece in pieces:
            try:
                block = self._parse_chunk(piece, anchors)
            except UnreadableDocumentError:
                return None
            length += block.cost
            if length > MAX_JSON_BYTES:
                return None
            for entry in block.entries:
                key = entry.key
                if key in entries:
                    before, home = homes[key]
                    if (
                        not _has_single_key(home)
                        or not _has_single_key(block)
                        or _get_key_kind(entries[key]) != _get_key_kind(entry)
                    ):
                        return None
                    repeats.append(
                        DuplicateKey(*(KeyPosition((), key, lines_before(at) + 1) for at in (before, offset)))
                    )
                entries[key] = entry
                homes[key] = offset, block
            anchors.update(block.anchors)
            if block.duplicates:
                repeats.extend(repeat.shift(lines_before(offset)) for repeat in block.duplicates)
            offset += len(piece)
        return entries, [format_duplicate_warning(repeat) for repeat in repeats]

    def _parse_chunk(self, piece: str, anchors: Mapping[str, Anchor]) -> Block:
        """Return the block of a piece of a file; ``anchors`` are those of the pieces before it."""
        block = self._block_cache.get(piece)
        if block is not None and block.external_anchors and block.external_anchors <= anchors.keys():
            # Its meaning depends on other pieces: it is remembered once for each meaning of their anchors.
            key = (piece, *((name, hash_anchor(anchors[name])) for name in sorted(block.external_anchors)))
            block = self._block_cache.get(key)
            if block is None:
                block = self._parser.parse(piece, anchors)
                self._block_cache.put(key, block, len(piece) + block.cost)
        if block is None or block.external_anchors - anchors.keys():
            block = self._parser.parse(piece, anchors)
            self._block_cache.put(piece, block, len(piece) + block.cost)
        return block

    def _parse_unsplit(self, text: str) -> _EntriesAndWarnings:
        key = ("whole", text)
        block = self._block_cache.get(key)
        if block is None:
            try:
                block = self._parser.parse_unsplit(text)
            except UnreadableDocumentError as error:
                raise add_symlink_hint(error, text) from None
            self._block_cache.put(key, block, len(text) + block.cost)
        return {entry.key: entry for entry in block.entries}, [
            format_duplicate_warning(repeat) for repeat in block.duplicates
        ]


def _has_single_key(block: Block) -> bool:
    """Return whether a block holds one key once, so that its first line is the key's."""
    return len(block.entries) == 1 and not block.duplicates


def _get_key_kind(entry: KeyEntry) -> Json:
    return (entry.marks or {}).get("key")


def render_new_file(target: Mapping[str, Json], marks: Mapping[str, Json] | None = None) -> bytes:
    """Return a new file's content that holds ``target``; at least ``--- {}`` and a line end.

    Raises ``DocumentError`` where Ruby wouldn't read ``target`` from any text that could be written.
    """
    return writer.render_file(HieraReader(), target, marks or {})


def wrap_values(values: Mapping[str, Json]) -> HieraDocument:
    """Return the document of JSON values that no file holds: no types that JSON lacks, not for rewriting."""
    return HieraDocument(
        b"", {key: KeyEntry.from_value(key, value) for key, value in values.items()}, (), HieraReader()
    )
