"""Split a file's text by top-level key, so that single keys can be replaced and restored byte for byte.

The key boundaries and the indentation are determined from the text positions that libyaml reports.
"""

import re
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

from yaml.error import YAMLError

from configdb_sync.basics.hiera.block_parser import ChunkCache
from configdb_sync.basics.hiera.dumper import YamlStyle
from configdb_sync.basics.hiera.events import (
    ALIAS,
    DOCUMENT_END,
    MAPPING,
    MAPPING_END,
    SCALAR,
    SEQUENCE,
    SEQUENCE_END,
    ScalarCache,
    convert_key,
    iter_events,
    resolve_scalar_event,
)
from configdb_sync.basics.hiera.scalars import MERGE, ScalarError
from configdb_sync.basics.hiera.splitter import BOM, DocumentSplitter

NEWLINE = re.compile(r"\r\n?|\n")
"""Matches a line end. YAML accepts all three forms, even in the same file."""


@dataclass(frozen=True, slots=True)
class KeyText:
    """The section of a file that belongs to one top-level key.

    Attributes:
        key: The key as it appears in JSON, or None for a merge key.
        text: The text from the start of the key's line to the end of the value's last line, without the final newline.
        gap: The text between this section and the next key, starting with the newline.
    """

    key: str | None
    text: str
    gap: str


@dataclass(frozen=True, slots=True)
class FileText:
    """The text of a file, split into one section per top-level key.

    Attributes:
        head: The text before the first key.
        tail: The marker that ends the first document (``...`` or ``---``), if any, and the text after it.
        key_column: The indentation of the top-level keys.
    """

    head: str
    sections: tuple[KeyText, ...]
    tail: str
    key_column: int
    style: YamlStyle

    def render(self) -> str:
        """Return the file's text."""
        texts_and_gaps = (part for section in self.sections for part in (section.text, section.gap))
        return "".join([self.head, *texts_and_gaps, self.tail])

    def find_section_indexes(self, key: str) -> list[int]:
        """Return the indexes of the sections that define ``key``.

        A key that is repeated in the file has several sections. Ruby uses the value from the last section.
        """
        return [index for index, section in enumerate(self.sections) if section.key == key]

    def get_texts_by_key(self) -> dict[str, str]:
        """Return the text of each key's last section. Merge keys are omitted."""
        return {section.key: section.text for section in self.sections if section.key is not None}

    def replace_sections(self, texts_by_index: dict[int, str]) -> FileText:
        """Return a copy with the texts of some sections replaced, by index."""
        sections = list(self.sections)
        for index, text in texts_by_index.items():
            sections[index] = replace(sections[index], text=text)
        return replace(self, sections=tuple(sections))

    def edit_section(self, index: int, edit: Callable[[str], str]) -> FileText:
        """Return a copy with a section edited. ``edit`` receives and returns its lines with the final newline."""
        section = self.sections[index]
        line_end, rest = split_line_end(section.gap)
        lines = edit(section.text + (line_end or self.style.newline))
        text = strip_newline(lines)
        edited = KeyText(section.key, text, lines[len(text) :] + rest if line_end else "")
        return replace(self, sections=(*self.sections[:index], edited, *self.sections[index + 1 :]))

    def append_section(self, key: str, text: str) -> FileText:
        """Return a copy with a key appended.

        If the file's last line has no trailing newline, the new last line is also written without a newline.
        """
        last_gap = self.sections[-1].gap if self.sections else self.head
        newline = self.style.newline
        if last_gap.endswith(("\n", "\r")) or not (last_gap or self.sections):
            return _replace_last_gap_and_append(self, last_gap, KeyText(key, text, newline))
        return _replace_last_gap_and_append(self, last_gap + newline, KeyText(key, text, ""))

    def remove_section(self, index: int) -> FileText:
        """Return a copy without a section, keeping the comments after it. This exactly reverts ``append_section``."""
        preceding_gap = self.sections[index - 1].gap if index else self.head
        gap = self.sections[index].gap
        if gap:
            _, following_lines = split_line_end(gap)
            preceding_gap += following_lines
        else:
            preceding_gap = strip_newline(preceding_gap)
        preceding_text = replace(self, sections=self.sections[:index])
        return _replace_last_gap_and_append(preceding_text, preceding_gap, *self.sections[index + 1 :])


def split_line_end(text: str) -> tuple[str, str]:
    """Split a text after its first newline."""
    end = newline.end() if (newline := NEWLINE.search(text)) else len(text)
    return text[:end], text[end:]


def strip_newline(text: str) -> str:
    """Return a text without its final newline."""
    return text.removesuffix("\n").removesuffix("\r")


def find_line_start(text: str, offset: int) -> int:
    """Return the offset of the line that contains ``offset``."""
    start = text.rfind("\n", 0, offset) + 1
    return max(start, text.rfind("\r", start, offset) + 1)


def _replace_last_gap_and_append(file_text: FileText, last_gap: str, *new_sections: KeyText) -> FileText:
    """Return a copy with the text after the last section set to ``last_gap``, followed by ``new_sections``.

    If the file has no sections, ``last_gap`` replaces its ``head``.
    """
    if not file_text.sections:
        return replace(file_text, head=last_gap, sections=new_sections)
    *earlier_sections, last_section = file_text.sections
    return replace(file_text, sections=(*earlier_sections, replace(last_section, gap=last_gap), *new_sections))


_BLANK = " \t\r\n"
_REST_OF_LINE = re.compile(r"[ \t]*(?:#[^\r\n]*)?(?=[\r\n]|\Z)")


class FileTextParser:
    """Locates the top-level keys in files, and caches the result for each chunk. Not thread-safe."""

    def __init__(self, scalar_cache: ScalarCache, splitter: DocumentSplitter, cache_size: int) -> None:
        self._splitter = splitter
        self._scalar_cache = scalar_cache
        self._layout_cache: ChunkCache[_ChunkLayout] = ChunkCache(cache_size)

    def parse(self, raw: bytes) -> FileText | None:
        """Split a file into one section per top-level key. The file must contain a mapping or be empty.

        Returns None if the keys cannot be edited individually, in which case the whole file must be rewritten. This
        happens if the file has a top-level mapping in braces (``{a: 1}``), explicit keys (``? key``), several keys on
        one line, or Unicode line breaks between its keys.
        """
        text = raw.decode("utf-8")
        head = BOM if text.startswith(BOM) else ""
        text = text.removeprefix(BOM)
        self._layout_cache.grow(4 * len(text))
        # Try the top-level chunks, which may be cached, and then the entire text as one chunk.
        ways_to_split = [["", text]]
        if chunks := self._splitter.split(text):
            ways_to_split.insert(0, [text[: len(text) - sum(map(len, chunks))], *chunks])
        for split_text in ways_to_split:
            try:
                return self._parse_chunks(head, split_text)
            except YAMLError, ScalarError, UnsupportedLayoutError:
                continue
        return None

    def _parse_chunks(self, head: str, chunks: list[str]) -> FileText:
        """Build a ``FileText`` from chunks, the first of which is the text before any key."""
        head += chunks[0]
        tail = ""
        sections: list[KeyText] = []
        key_column = indent = dash_offset = None
        for chunk in chunks[1:]:
            layout = self._scan_chunk_cached(chunk)
            # Each chunk was scanned alone, so it remains to check that together they form one mapping.
            follows_document_end = bool(tail)
            is_misaligned = key_column is not None and layout.key_column != key_column
            has_stray_head = bool(sections and layout.head)
            if follows_document_end or is_misaligned or has_stray_head:
                raise UnsupportedLayoutError
            key_column = layout.key_column

            # New text uses the first indentation style found in the file. Note that 0 is a valid dash offset.
            indent = indent or layout.indent
            if dash_offset is None:
                dash_offset = layout.dash_offset

            head += layout.head
            tail = layout.tail
            sections += layout.sections
        newline = next((match[0] for chunk in chunks if (match := NEWLINE.search(chunk))), "\n")
        return FileText(head, tuple(sections), tail, key_column or 0, YamlStyle(indent or 2, dash_offset or 0, newline))

    def _scan_chunk_cached(self, chunk: str) -> _ChunkLayout:
        layout = self._layout_cache.get(chunk)
        if layout is None:
            layout = _ChunkScanner(chunk, self._scalar_cache).scan()
            self._layout_cache.put(chunk, layout, len(chunk))
        return layout


class UnsupportedLayoutError(Exception):
    """A key or list item does not have lines of its own, so it cannot be edited separately."""


@dataclass(slots=True)
class _KeySpan:
    """The offsets of one key in a chunk."""

    key: str | None
    start: int
    end: int


@dataclass(frozen=True, slots=True)
class _ChunkLayout:
    """A chunk's text, split as in ``FileText``, and its indentation.

    An indentation field is None if it cannot be determined from the chunk.
    """

    head: str
    sections: list[KeyText]
    tail: str
    key_column: int | None
    indent: int | None
    dash_offset: int | None


class _OpenCollection(NamedTuple):
    """A mapping or list whose end has not been reached. Only a block mapping has a ``key_column``."""

    is_flow_style: bool
    key_column: int | None


def find_last_line_end(text: str, start: int, value_end: int, next_start: int) -> int:
    """Return the offset of the end of a key's last line, after any comment and before the newline.

    Blank lines at the end of a block scalar go to the following gap, even if they are part of the value. The end of a
    key must not depend on the text around it, or its saved original text would no longer match.

    Raises ``UnsupportedLayoutError`` if other content follows on that line, or if the line ends after ``next_start``.
    """
    end = value_end
    if end > start and text[end - 1] in "\r\n":
        # The end mark of a block scalar is after its final newline.
        end -= 2 if text.endswith("\r\n", 0, end) else 1
    else:
        rest_of_line = _REST_OF_LINE.match(text, end)
        if rest_of_line is None:
            raise UnsupportedLayoutError
        end = rest_of_line.end()
    if text[end - 1] in _BLANK:
        content_end = start + len(text[start:end].rstrip(_BLANK))
        if newline := NEWLINE.search(text, content_end, end):
            end = newline.start()
    if not start < end <= next_start or (end < next_start and text[end] not in "\r\n"):
        raise UnsupportedLayoutError
    return end


class _ChunkScanner:
    """Finds the offsets of a chunk's top-level keys, and its indentation, from libyaml's events."""

    def __init__(self, text: str, scalar_cache: ScalarCache) -> None:
        self.text = text
        self.scalar_cache = scalar_cache
        self.spans: list[_KeySpan] = []
        self.keys_by_anchor: dict[str, Any] = {}
        self.open_collections: list[_OpenCollection] = []
        self.root_child_count = 0
        self.key_column: int | None = None
        self.document_end_offset = len(text)
        self.indent: int | None = None
        self.dash_offset: int | None = None

    def scan(self) -> _ChunkLayout:
        for event in iter_events(self.text):
            self._update_layout(event)
        offsets = [*(span.start for span in self.spans), self.document_end_offset]
        sections = []
        for span, next_start in zip(self.spans, offsets[1:], strict=True):
            end = find_last_line_end(self.text, span.start, span.end, next_start)
            sections.append(KeyText(span.key, self.text[span.start : end], self.text[end:next_start]))
        head, tail = self.text[: offsets[0]], self.text[self.document_end_offset :]
        return _ChunkLayout(head, sections, tail, self.key_column, self.indent, self.dash_offset)

    def _update_layout(self, event: Any) -> None:
        """Update the key spans, the open collections and the document's end offset for one parser event."""
        event_type = type(event)
        if event_type is SCALAR or event_type is ALIAS:
            self._record_key(event)
            if self.spans:
                self.spans[-1].end = event.end_mark.index
        elif event_type is MAPPING or event_type is SEQUENCE:
            self._record_key(event)
            self.open_collections.append(_OpenCollection(bool(event.flow_style), self._record_indentation(event)))
        elif event_type is MAPPING_END or event_type is SEQUENCE_END:
            # The end mark of a block collection is at the next token, which is too late.
            collection = self.open_collections.pop()
            if collection.is_flow_style and self.spans:
                self.spans[-1].end = event.end_mark.index
        elif event_type is DOCUMENT_END:
            self.document_end_offset = event.start_mark.index

    def _record_key(self, event: Any) -> None:
        """Start a span at each top-level key."""
        if len(self.open_collections) == 1:
            if self.root_child_count % 2 == 0:  # Keys and values alternate.
                self._start_span(event)
            self.root_child_count += 1
        elif not self.open_collections:
            is_block_mapping = type(event) is MAPPING and not event.flow_style
            is_empty = type(event) is SCALAR and not event.value
            if not (is_block_mapping or is_empty):
                raise UnsupportedLayoutError

    def _record_indentation(self, event: Any) -> int | None:
        """Record a block collection's indentation relative to its parent. For a mapping, return its keys' column."""
        if event.flow_style or event.anchor is not None or event.tag is not None:
            return None  # The start mark is at the anchor or tag, not at the content.
        column: int = event.start_mark.column
        parent_column = self.open_collections[-1].key_column if self.open_collections else None
        if type(event) is MAPPING:
            if parent_column is not None and self.indent is None and column > parent_column:
                self.indent = column - parent_column
            return column
        if parent_column is not None and self.dash_offset is None:
            self.dash_offset = max(column - parent_column, 0)
        return None

    def _start_span(self, event: Any) -> None:
        key_offset = event.start_mark.index
        line_start = find_line_start(self.text, key_offset)
        column = key_offset - line_start
        if self.text[line_start:key_offset].strip(" ") or (self.key_column is not None and column != self.key_column):
            raise UnsupportedLayoutError
        self.key_column = column
        self.spans.append(_KeySpan(self._resolve_key(event), line_start, line_start))

    def _resolve_key(self, event: Any) -> str | None:
        """Return the JSON form of a top-level key, or None for a merge key. Records the key's anchor."""
        if type(event) is ALIAS:
            value = self.keys_by_anchor.get(event.anchor)
        elif type(event) is SCALAR:
            value = resolve_scalar_event(event, self.scalar_cache)
            if event.anchor is not None:
                self.keys_by_anchor[event.anchor] = value
        else:
            raise UnsupportedLayoutError
        if value is MERGE:
            return None
        return str(convert_key(value))
