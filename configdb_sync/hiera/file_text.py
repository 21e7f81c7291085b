"""Split a file's text by top-level key, so that single keys can be replaced and restored byte for byte.

The key boundaries, indentation and anchors come from libyaml's marks.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field, replace
from typing import Any

from yaml.error import YAMLError

from configdb_sync.hiera.block_parser import BlockCache
from configdb_sync.hiera.dumper import YamlStyle
from configdb_sync.hiera.events import (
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
from configdb_sync.hiera.scalars import MERGE, ScalarError
from configdb_sync.hiera.splitter import BOM, split_document


@dataclass(frozen=True, slots=True)
class KeyText:
    """The section of a file that belongs to one top-level key.

    ``key`` is the key's JSON form, or None for a merge key. ``text`` runs from the start of the key's line to the end
    of its value's last line. ``gap`` runs from that newline to the next key. ``dependencies`` has the indexes of the
    sections whose anchors this one uses.
    """

    key: str | None
    text: str
    gap: str
    dependencies: frozenset[int] = frozenset()


@dataclass(frozen=True, slots=True)
class FileText:
    """A file as ``head``, ``sections`` and ``tail`` (from a ``...`` marker on). Keys are indented to ``column``."""

    head: str
    sections: tuple[KeyText, ...]
    tail: str
    column: int
    style: YamlStyle

    def render(self) -> str:
        """Return the file's text."""
        return self.head + "".join(section.text + section.gap for section in self.sections) + self.tail

    def find_key(self, key: str) -> list[int]:
        """Return the indexes of the sections for ``key``. If there are several, the last one wins."""
        return [index for index, section in enumerate(self.sections) if section.key == key]

    def replace_sections(self, texts: dict[int, str]) -> FileText:
        """Return a copy with the texts of some sections replaced, by index."""
        sections = [
            replace(section, text=texts.get(index, section.text)) for index, section in enumerate(self.sections)
        ]
        return replace(self, sections=tuple(sections))

    def append_section(self, key: str, text: str) -> FileText:
        """Return a copy with a key appended. A file without a final newline stays without one."""
        last_gap = self.sections[-1].gap if self.sections else self.head
        newline = self.style.newline
        if last_gap.endswith("\n") or not (last_gap or self.sections):
            return _replace_ending(self, last_gap, KeyText(key, text, newline))
        return _replace_ending(self, last_gap + newline, KeyText(key, text, ""))

    def remove_section(self, index: int) -> FileText:
        """Return a copy without a section, keeping the comments after it. This exactly reverts ``append_section``."""
        preceding_gap = self.sections[index - 1].gap if index else self.head
        gap = self.sections[index].gap
        if gap:
            _, _, following_lines = gap.partition("\n")
            preceding_gap += following_lines
        elif preceding_gap.endswith("\n"):
            preceding_gap = preceding_gap.removesuffix("\n").removesuffix("\r")
        preceding_part = replace(self, sections=self.sections[:index])
        return _replace_ending(preceding_part, preceding_gap, *self.sections[index + 1 :])


def _replace_ending(file: FileText, end: str, *following: KeyText) -> FileText:
    """Return a copy with ``end`` as its last gap (or as its head, if it has no keys) and ``following`` appended."""
    if not file.sections:
        return replace(file, head=end, sections=following)
    *others, last = file.sections
    return replace(file, sections=(*others, replace(last, gap=end), *following))


_BLANK = " \t\r\n"
_REST_OF_LINE = re.compile(r"[ \t]*(?:#[^\n]*)?\r?(?=\n|\Z)")


class FileTextParser:
    """Locates the top-level keys in files, and caches the result for each chunk. Thread-safe."""

    def __init__(self, scalar_cache: ScalarCache, cache_size: int) -> None:
        self._scalar_cache = scalar_cache
        self._scan_cache: BlockCache[_ChunkScan] = BlockCache(cache_size)

    def parse(self, raw: bytes) -> FileText | None:
        """Split a file that contains a mapping or is empty.

        Returns None unless each key has separate lines. This excludes a flow-style root, ``? `` keys, several keys on
        one line, and YAML's unusual line breaks. Such a file can only be rewritten entirely.
        """
        text = raw.decode("utf-8")
        head = BOM if text.startswith(BOM) else ""
        text = text.removeprefix(BOM)
        if "\r" in text.replace("\r\n", ""):
            return None
        # Try the top-level chunks, which may be cached, and then the entire text as one chunk.
        candidates = [["", text]]
        if chunks := split_document(text):
            candidates.insert(0, [text[: len(text) - sum(map(len, chunks))], *chunks])
        for candidate in candidates:
            try:
                return self._parse_chunks(head, candidate)
            except (YAMLError, ScalarError, _UnsupportedLayoutError):
                continue
        return None

    def _parse_chunks(self, head: str, chunks: list[str]) -> FileText:
        """Build a ``FileText`` from chunks, the first of which is the text before any key."""
        head += chunks[0]
        tail = ""
        sections: list[KeyText] = []
        indexes_by_anchor: dict[str, int] = {}
        column = indent = dash_offset = None
        for chunk in chunks[1:]:
            scan = self._scan(chunk)
            starts = [*(span.start for span in scan.spans), scan.tail]
            if tail or (column is not None and scan.column != column) or (sections and starts[0]):
                raise _UnsupportedLayoutError
            column = scan.column
            indent = indent or scan.indent
            dash_offset = scan.dash_offset if dash_offset is None else dash_offset
            head += chunk[: starts[0]]
            tail = chunk[scan.tail :]
            for span, stop in zip(scan.spans, starts[1:], strict=True):
                end = _find_span_end(chunk, span, stop)
                dependencies = frozenset(
                    indexes_by_anchor[name] for name in span.external_anchors if name in indexes_by_anchor
                )
                indexes_by_anchor.update(dict.fromkeys(span.anchors, len(sections)))
                sections.append(KeyText(span.key, chunk[span.start : end], chunk[end:stop], dependencies))
        newline = "\r\n" if any("\r\n" in chunk for chunk in chunks) else "\n"
        return FileText(head, tuple(sections), tail, column or 0, YamlStyle(indent or 2, dash_offset or 0, newline))

    def _scan(self, chunk: str) -> _ChunkScan:
        scan = self._scan_cache.get(chunk)
        if scan is None:
            scan = _Scanner(chunk, self._scalar_cache).scan()
            self._scan_cache.put(chunk, scan, len(chunk))
        return scan


class _UnsupportedLayoutError(Exception):
    """A key does not have separate lines."""


@dataclass(slots=True)
class _KeySpan:
    """The offsets of one key in a chunk, with the earlier anchors that it uses and the anchors that it defines."""

    key: str | None
    start: int
    end: int
    external_anchors: set[str] = field(default_factory=set)
    anchors: set[str] = field(default_factory=set)


@dataclass(frozen=True, slots=True)
class _ChunkScan:
    spans: list[_KeySpan]
    column: int | None
    indent: int | None
    dash_offset: int | None
    tail: int


def _find_span_end(text: str, span: _KeySpan, stop: int) -> int:
    """Return the offset of the end of a key's last line, after any comment and before the newline.

    Blank lines at the end of a block scalar go to the following gap, even if they are part of the value. The end of a
    key must not depend on the text around it, or its saved original text would no longer match.
    """
    end = span.end
    if end > span.start and text[end - 1] == "\n":
        # The end mark of a block scalar is after its final newline.
        end -= 2 if text.endswith("\r\n", 0, end) else 1
    else:
        rest = _REST_OF_LINE.match(text, end)
        if rest is None:
            raise _UnsupportedLayoutError
        end = rest.end() - (1 if text.endswith("\r", 0, rest.end()) else 0)
    if text[end - 1] in _BLANK:
        content_end = span.start + len(text[span.start : end].rstrip(_BLANK))
        line_end = text.find("\n", content_end, end)
        if line_end >= 0:
            end = line_end - (1 if text[content_end:line_end].endswith("\r") else 0)
    if not span.start < end <= stop or (end < stop and text[end] not in "\r\n"):
        raise _UnsupportedLayoutError
    return end


class _Scanner:
    def __init__(self, text: str, scalar_cache: ScalarCache) -> None:
        self.text = text
        self.scalar_cache = scalar_cache
        self.spans: list[_KeySpan] = []
        self.anchored_keys: dict[str, Any] = {}
        # For each open container: whether it is in flow style, and the column of its keys, if known.
        self.stack: list[tuple[bool, int | None]] = []
        self.root_node_count = 0
        self.column: int | None = None
        self.tail = len(text)
        self.indent: int | None = None
        self.dash_offset: int | None = None

    def scan(self) -> _ChunkScan:
        for event in iter_events(self.text):
            self._handle_event(event)
        return _ChunkScan(self.spans, self.column, self.indent, self.dash_offset, self.tail)

    def _handle_event(self, event: Any) -> None:
        kind = type(event)
        if kind is SCALAR or kind is ALIAS:
            self._handle_node(event)
            if self.spans:
                self.spans[-1].end = event.end_mark.index
        elif kind is MAPPING or kind is SEQUENCE:
            self._handle_node(event)
            self.stack.append((bool(event.flow_style), self._measure_indentation(event)))
        elif kind is MAPPING_END or kind is SEQUENCE_END:
            # The end mark of a block collection is at the next token, which is too late.
            is_flow_style, _ = self.stack.pop()
            if is_flow_style and self.spans:
                self.spans[-1].end = event.end_mark.index
        elif kind is DOCUMENT_END and event.explicit:
            self.tail = event.start_mark.index

    def _handle_node(self, event: Any) -> None:
        """Start a span at each top-level key, and record the anchors that the current span defines and uses."""
        if len(self.stack) == 1:
            if self.root_node_count % 2 == 0:  # Keys and values alternate.
                self._start_span(event)
            self.root_node_count += 1
        elif not self.stack:
            is_block_mapping = type(event) is MAPPING and not event.flow_style
            is_empty = type(event) is SCALAR and not event.value
            if not (is_block_mapping or is_empty):
                raise _UnsupportedLayoutError
        if event.anchor is None or not self.spans:
            return
        span = self.spans[-1]
        if type(event) is not ALIAS:
            span.anchors.add(event.anchor)
        elif event.anchor not in span.anchors:
            span.external_anchors.add(event.anchor)

    def _measure_indentation(self, event: Any) -> int | None:
        """Record a block collection's indentation relative to its parent. For a mapping, return its keys' column."""
        if event.flow_style or event.anchor is not None or event.tag is not None:
            return None  # The start mark is at the anchor or tag, not at the content.
        column: int = event.start_mark.column
        _, parent_column = self.stack[-1] if self.stack else (False, None)
        if type(event) is MAPPING:
            if parent_column is not None and self.indent is None and column > parent_column:
                self.indent = column - parent_column
            return column
        if parent_column is not None and self.dash_offset is None:
            self.dash_offset = max(column - parent_column, 0)
        return None

    def _start_span(self, event: Any) -> None:
        start = event.start_mark.index
        line_start = self.text.rfind("\n", 0, start) + 1
        column = start - line_start
        if self.text[line_start:start].strip(" ") or (self.column is not None and column != self.column):
            raise _UnsupportedLayoutError
        self.column = column
        self.spans.append(_KeySpan(self._resolve_key(event), line_start, line_start))

    def _resolve_key(self, event: Any) -> str | None:
        if type(event) is ALIAS:
            value = self.anchored_keys.get(event.anchor)
        elif type(event) is SCALAR:
            value = resolve_scalar_event(event, self.scalar_cache)
            if event.anchor is not None:
                self.anchored_keys[event.anchor] = value
        else:
            raise _UnsupportedLayoutError
        if value is MERGE:
            return None
        return str(convert_key(value))
