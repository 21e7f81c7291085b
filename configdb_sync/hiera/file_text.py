"""A file as text around its top-level keys, so that single keys can be exchanged and taken back to the byte.

Where a key begins and ends is found by libyaml's marks, together with the file's indentation and its anchors.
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
    """One top-level key in a file.

    ``text`` goes from its line's start to its last character, ``gap`` from there (its line end) to the next key.
    ``key`` is the key as JSON has it, None for a merge key. ``uses``: the places (by index) whose anchors it has
    aliases to.
    """

    key: str | None
    text: str
    gap: str
    dependencies: frozenset[int] = frozenset()


@dataclass(frozen=True, slots=True)
class FileText:
    """``head``, the places and ``tail`` (from ``...`` on) make the file's text; keys stand at ``column``."""

    head: str
    sections: tuple[KeyText, ...]
    tail: str
    column: int
    style: YamlStyle

    def render(self) -> str:
        """Return the file's text."""
        return self.head + "".join(place.text + place.gap for place in self.sections) + self.tail

    def find_key(self, key: str) -> list[int]:
        """Return where ``key`` stands: nowhere, at one place, or at several (the last counts)."""
        return [index for index, place in enumerate(self.sections) if place.key == key]

    def replace_sections(self, texts: dict[int, str]) -> FileText:
        """Return the file with other texts at some places."""
        places = [replace(place, text=texts.get(index, place.text)) for index, place in enumerate(self.sections)]
        return replace(self, sections=tuple(places))

    def append_section(self, key: str, text: str) -> FileText:
        """Return the file with one more key at its end. A file that lacks the last line end goes on lacking it."""
        before = self.sections[-1].gap if self.sections else self.head
        newline = self.style.newline
        if before.endswith("\n") or not (before or self.sections):
            return _replace_ending(self, before, KeyText(key, text, newline))
        return _replace_ending(self, before + newline, KeyText(key, text, ""))

    def remove_section(self, index: int) -> FileText:
        """Return the file without one place: undoes ``appended`` to the byte; comments after the place stay."""
        end = self.sections[index - 1].gap if index else self.head
        gap = self.sections[index].gap
        if gap:
            end += gap.partition("\n")[2]
        elif end.endswith("\n"):
            end = end[:-1].removesuffix("\r")
        return _replace_ending(replace(self, sections=self.sections[:index]), end, *self.sections[index + 1 :])


def _replace_ending(file: FileText, end: str, *following: KeyText) -> FileText:
    """Return the file with another text after its last place (or as its head), then the places ``following``."""
    if not file.sections:
        return replace(file, head=end, sections=following)
    *others, last = file.sections
    return replace(file, sections=(*others, replace(last, gap=end), *following))


_BLANK = " \t\r\n"
_REST_OF_LINE = re.compile(r"[ \t]*(?:#[^\n]*)?\r?(?=\n|\Z)")


class FileTextParser:
    """Finds the keys in files' texts, and remembers what it has found in each piece. Safe to share by threads."""

    def __init__(self, plain: ScalarCache, budget: int) -> None:
        self._scalar_cache = plain
        self._scan_cache: BlockCache[_ChunkScan] = BlockCache(budget)

    def parse(self, raw: bytes) -> FileText | None:
        """Return the text of a file that reads as a mapping or as no keys.

        None if some key doesn't have lines of its own: a root in flow style, ``? `` keys, several keys on a line, line
        ends that only YAML knows. Such a file can only be written as a whole.
        """
        text = raw.decode("utf-8")
        head = BOM if text.startswith(BOM) else ""
        text = text.removeprefix(BOM)
        if "\r" in text.replace("\r\n", ""):
            return None
        pieces = split_document(text)
        for cut in ([text[: len(text) - sum(map(len, pieces))], *pieces], ["", text]) if pieces else (["", text],):
            try:
                return self._parse_chunks(head, cut)
            except (YAMLError, ScalarError, _UnsupportedLayoutError):
                continue
        return None

    def _parse_chunks(self, head: str, cut: list[str]) -> FileText:
        """Return the text that the pieces of ``cut`` make together, the first of which is no key's."""
        head += cut[0]
        tail = ""
        places: list[KeyText] = []
        owners: dict[str, int] = {}
        column = step = dash = None
        for piece in cut[1:]:
            scan = self._scan(piece)
            starts = [*(found.start for found in scan.spans), scan.tail]
            if tail or (column is not None and scan.column != column) or (places and starts[0]):
                raise _UnsupportedLayoutError
            column = scan.column
            step = step or scan.indent
            dash = scan.dash_offset if dash is None else dash
            head += piece[: starts[0]]
            tail = piece[scan.tail :]
            for found, stop in zip(scan.spans, starts[1:], strict=True):
                end = _find_span_end(piece, found, stop)
                uses = frozenset(owners[name] for name in found.external_anchors if name in owners)
                owners.update(dict.fromkeys(found.anchors, len(places)))
                places.append(KeyText(found.key, piece[found.start : end], piece[end:stop], uses))
        newline = "\r\n" if any("\r\n" in piece for piece in cut) else "\n"
        return FileText(head, tuple(places), tail, column or 0, YamlStyle(step or 2, dash or 0, newline))

    def _scan(self, piece: str) -> _ChunkScan:
        scan = self._scan_cache.get(piece)
        if scan is None:
            scan = _Scanner(piece, self._scalar_cache).scan()
            self._scan_cache.put(piece, scan, len(piece))
        return scan


class _UnsupportedLayoutError(Exception):
    """A key doesn't have lines of its own."""


@dataclass(slots=True)
class _KeySpan:
    """One key in a piece of a file; ``uses`` are aliases to anchors from before it, ``defines`` its own anchors."""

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


def _find_span_end(text: str, found: _KeySpan, stop: int) -> int:
    """Return where the last line of a key ends, comments on it included, its line end not.

    Blank lines at the end of a block scalar belong to the text after it, though they may be part of its value: the text
    around a key must not change where the key ends, or its kept text wouldn't fit any more.
    """
    end = found.end
    if end > found.start and text[end - 1] == "\n":
        # A block scalar's mark stands after its last line end.
        end -= 2 if text.endswith("\r\n", 0, end) else 1
    else:
        rest = _REST_OF_LINE.match(text, end)
        if rest is None:
            raise _UnsupportedLayoutError
        end = rest.end() - (1 if text.endswith("\r", 0, rest.end()) else 0)
    if text[end - 1] in _BLANK:
        content = found.start + len(text[found.start : end].rstrip(_BLANK))
        line_end = text.find("\n", content, end)
        if line_end >= 0:
            end = line_end - (1 if text[content:line_end].endswith("\r") else 0)
    if not found.start < end <= stop or (end < stop and text[end] not in "\r\n"):
        raise _UnsupportedLayoutError
    return end


class _Scanner:
    def __init__(self, text: str, plain: ScalarCache) -> None:
        self.text = text
        self.scalar_cache = plain
        self.spans: list[_KeySpan] = []
        self.anchored_keys: dict[str, Any] = {}
        # Of each open container whether it is in flow style, and the column of its keys if it is a mapping that tells.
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
            # The end of a block collection is marked where the next token stands, too late.
            if self.stack.pop()[0] and self.spans:
                self.spans[-1].end = event.end_mark.index
        elif kind is DOCUMENT_END and event.explicit:
            self.tail = event.start_mark.index

    def _handle_node(self, event: Any) -> None:
        if len(self.stack) == 1:
            if self.root_node_count % 2 == 0:
                self._start_span(event)
            self.root_node_count += 1
        elif not self.stack and (
            event.flow_style if type(event) is MAPPING else type(event) is not SCALAR or event.value
        ):
            raise _UnsupportedLayoutError
        if event.anchor is None or not self.spans:
            return
        found = self.spans[-1]
        if type(event) is not ALIAS:
            found.anchors.add(event.anchor)
        elif event.anchor not in found.anchors:
            found.external_anchors.add(event.anchor)

    def _measure_indentation(self, event: Any) -> int | None:
        """Note how a block collection is indented below its key; return the column of a mapping's own keys."""
        if event.flow_style or event.anchor is not None or event.tag is not None:
            return None  # Marked where its anchor or tag stands, not where its content does.
        column: int = event.start_mark.column
        above = self.stack[-1][1] if self.stack else None
        if type(event) is MAPPING:
            if above is not None and self.indent is None and column > above:
                self.indent = column - above
            return column
        if above is not None and self.dash_offset is None:
            self.dash_offset = max(column - above, 0)
        return None

    def _start_span(self, event: Any) -> None:
        start = event.start_mark.index
        line = self.text.rfind("\n", 0, start) + 1
        column = start - line
        if self.text[line:start].strip(" ") or (self.column is not None and column != self.column):
            raise _UnsupportedLayoutError
        self.column = column
        self.spans.append(_KeySpan(self._resolve_key(event), line, line))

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
