"""Builds from libyaml's events the values that Ruby would have.

Both Psych and PyYAML use libyaml, so the syntax is the same to the byte; what scalars, tags, merge keys,
aliases and duplicate keys mean is Psych's (``docs/decisions/own-yaml-builder.md``).
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, TypeAlias

from yaml._yaml import CParser
from yaml.error import MarkedYAMLError, YAMLError
from yaml.reader import ReaderError

from configdb_sync.common.jsonvalues import MAX_DEPTH
from configdb_sync.hiera.errors import UnreadableDocumentError, build_document_error, escape_and_truncate
from configdb_sync.hiera.events import (
    ALIAS,
    MAPPING,
    MAPPING_END,
    MAPPING_TAGS,
    SCALAR,
    SEQUENCE,
    SEQUENCE_END,
    SEQUENCE_TAGS,
    STREAM_END,
    ScalarCache,
    TagError,
    convert_key,
    iter_keys,
    resolve_scalar_event,
)
from configdb_sync.hiera.scalars import MERGE, RubyScalar, ScalarError

Value: TypeAlias = Any
"""A value of Ruby's: JSON's kinds, with ``Special`` as scalars and keys too. Shared by aliases, never changed."""

MAX_ALIAS_EXPANSION_CHARS = 1 << 21
"""Characters that all aliases of one text may stand for; more is refused as an alias bomb."""

_STR_ONLY = frozenset({str})
_UNKNOWN = object()


@dataclass(frozen=True, slots=True)
class Anchor:
    """An anchor's value, its size in characters when written out, its height, and whether it holds a ``Special``."""

    value: Value
    size: int
    height: int
    has_ruby_types: bool


@dataclass(frozen=True, slots=True)
class ParsedYaml:
    """One text's value.

    ``empty``: no value at all. ``special``: it holds a ``Special``. ``repeats``: a mapping names a key twice.
    ``anchors``: those that the text defines, as they are at its end. ``uses``: those that it uses from elsewhere.
    """

    value: Value
    is_empty: bool = False
    has_ruby_types: bool = False
    has_duplicates: bool = False
    anchors: Mapping[str, Anchor] = field(default_factory=dict)
    external_anchors: frozenset[str] = frozenset()


def parse_yaml(text: str, scalar_cache: ScalarCache, anchors: Mapping[str, Anchor] | None = None) -> ParsedYaml:
    """Return the value of a text of one document (without a BOM). ``anchors`` are those that stand before the text.

    Raises ``UnreadableDocumentError`` for what libyaml or Ruby refuses, for several documents, for tags and scalars
    that JSON can't carry, for aliases into themselves, and for nesting or expansion beyond the bounds.
    """
    builder = _ValueBuilder(text, scalar_cache, anchors or {})
    try:
        return builder.build()
    except YAMLError as error:
        raise convert_yaml_error(error, text) from None


def convert_yaml_error(error: YAMLError, text: str) -> UnreadableDocumentError:
    """Return the error for what libyaml refuses in ``text``; libyaml's messages quote no content."""
    if isinstance(error, MarkedYAMLError):
        mark = error.problem_mark or error.context_mark
        reason = ", ".join(str(part) for part in (error.context, error.problem) if part)
        return build_document_error(reason or "not YAML", line=mark.line + 1 if mark else None)
    if isinstance(error, ReaderError):
        before = text.encode("utf-8", "replace")[: max(int(error.position), 0)]
        return build_document_error(str(error.reason), line=before.count(b"\n") + 1)
    return build_document_error("not YAML")


class _ValueBuilder:
    """Collects each container's children in one flat list and makes the container when it ends."""

    def __init__(self, text: str, plain: ScalarCache, anchors: Mapping[str, Anchor]) -> None:
        self.next_event: Callable[[], Any] = CParser(text).get_event
        self.text = text
        self.scalar_cache = plain
        self.children: list[Value] = []
        # For each open container: its parent's children, its start event, the expansion and the depth found before.
        self.stack: list[tuple[list[Value], Any, int, int]] = []
        self.earlier_anchors = anchors
        # An anchor whose container is still open stands for that container's start event.
        self.anchors: dict[str, Any] = {}
        self.external_anchors: set[str] = set()
        self.expansion = 0
        self.max_depth = 0
        self.has_ruby_types = False
        self.has_duplicates = False

    def build(self) -> ParsedYaml:
        self.next_event()  # The stream's start; what it holds is settled by the next one.
        if type(self.next_event()) is STREAM_END:
            return ParsedYaml(None, is_empty=True)
        first = self.next_event()
        self._consume_events(first)
        event = self.next_event()
        if type(event) is not STREAM_END:
            raise build_document_error(
                "a second document begins; only one can be a node's settings", line=event.start_mark.line + 1
            )
        value = MERGE.text if self.children[0] is MERGE else self.children[0]
        empty = isinstance(first, SCALAR) and first.implicit[0] and first.tag is None and not first.value
        return ParsedYaml(
            value,
            empty and value is None,
            self.has_ruby_types,
            self.has_duplicates,
            self.anchors,
            frozenset(self.external_anchors),
        )

    def _consume_events(self, event: Any) -> None:
        # The hot loop: known plain scalars and quoted ones are resolved right here.
        next_event = self.next_event
        known = self.scalar_cache.values
        while True:
            kind = type(event)
            if kind is SCALAR:
                value: Value = _UNKNOWN
                if event.implicit[1]:
                    text = event.value
                    if text != "<<" and "\0" not in text:
                        value = text
                elif event.tag is None:
                    value = known.get(event.value, _UNKNOWN)
                if value is _UNKNOWN:
                    value = self._resolve_scalar(event)
                if event.anchor is not None:
                    self._define_scalar_anchor(event, value)
                self.children.append(value)
            elif kind is MAPPING or kind is SEQUENCE:
                self._start_container(event)
            elif kind is MAPPING_END or kind is SEQUENCE_END:
                self._end_container(event)
            elif kind is ALIAS:
                self._expand_alias(event)
            else:
                return
            event = next_event()

    def _get_current_path(self) -> list[object]:
        path: list[object] = []
        levels = [level[0] for level in self.stack[1:]] + [self.children] if self.stack else []
        for (_, start, _, _), children in zip(self.stack, levels, strict=True):
            if type(start) is SEQUENCE:
                path.append(len(children))
            elif len(children) % 2:
                path.append(children[-1])
        return path

    def _build_error(self, event: Any, reason: str) -> UnreadableDocumentError:
        return build_document_error(reason, line=event.start_mark.line + 1, path=self._get_current_path())

    def _build_tag_error(self, event: Any) -> UnreadableDocumentError:
        return self._build_error(event, f"the tag {escape_and_truncate(event.tag)} stands for what JSON can't carry")

    def _resolve_scalar(self, event: Any) -> Value:
        try:
            value = resolve_scalar_event(event, self.scalar_cache)
        except TagError:
            raise self._build_tag_error(event) from None
        except ScalarError as error:
            raise self._build_error(event, f"the value {error}") from None
        if isinstance(value, RubyScalar):
            self.has_ruby_types = True
        return value

    def _start_container(self, event: Any) -> None:
        allowed = MAPPING_TAGS if type(event) is MAPPING else SEQUENCE_TAGS
        if event.tag not in allowed:
            raise self._build_tag_error(event)
        depth = len(self.stack) + 1
        if depth > MAX_DEPTH:
            raise self._build_error(event, f"nested more than {MAX_DEPTH} levels deep")
        self.stack.append((self.children, event, self.expansion, self.max_depth))
        self.children = []
        if event.anchor is not None:
            self.anchors[event.anchor] = event
            self.max_depth = depth
        elif depth > self.max_depth:
            self.max_depth = depth

    def _end_container(self, event: Any) -> None:
        start = self.stack[-1][1]
        value = self._build_mapping(start) if type(start) is MAPPING else self._build_sequence()
        parent, _, expansion, deepest = self.stack.pop()
        name = start.anchor
        if name is not None:
            size = event.end_mark.index - start.start_mark.index + self.expansion - expansion
            if self.anchors[name] is start:
                self.anchors[name] = Anchor(value, size, self.max_depth - len(self.stack), self.has_ruby_types)
            self.max_depth = max(deepest, self.max_depth)
        self.children = parent
        parent.append(value)

    def _define_scalar_anchor(self, event: Any, value: Value) -> None:
        size = event.end_mark.index - event.start_mark.index
        self.anchors[event.anchor] = Anchor(value, size, 0, self.has_ruby_types)

    def _expand_alias(self, event: Any) -> None:
        found = self.anchors.get(event.anchor)
        if found is None:
            found = self.earlier_anchors.get(event.anchor)
            if found is None:
                raise self._build_error(event, "an alias to an anchor that isn't there")
            self.external_anchors.add(event.anchor)
            self.has_ruby_types = self.has_ruby_types or found.has_ruby_types
        if not isinstance(found, Anchor):
            raise self._build_error(event, "an alias into itself")
        self.expansion += found.size + 1
        if self.expansion > MAX_ALIAS_EXPANSION_CHARS:
            raise self._build_error(event, f"its aliases stand for more than {MAX_ALIAS_EXPANSION_CHARS} characters")
        depth = len(self.stack) + found.height
        if depth > MAX_DEPTH:
            raise self._build_error(event, f"nested more than {MAX_DEPTH} levels deep")
        self.max_depth = max(self.max_depth, depth)
        value = found.value
        if isinstance(value, list) and self._is_merge_value():
            # Ruby merges a sequence that is written there, not one that an alias stands for.
            self.children[-1] = MERGE.text
        self.children.append(value)

    def _is_merge_value(self) -> bool:
        within_mapping = bool(self.stack) and type(self.stack[-1][1]) is MAPPING
        return within_mapping and len(self.children) % 2 == 1 and self.children[-1] is MERGE

    def _build_sequence(self) -> list[Value]:
        if self.has_ruby_types and MERGE in self.children:
            return [MERGE.text if child is MERGE else child for child in self.children]
        return self.children

    def _build_mapping(self, start: Any) -> dict[Any, Value]:
        keys = self.children[::2]
        values = self.children[1::2]
        if not _STR_ONLY.issuperset(map(type, keys)):
            keys = self._convert_keys(keys, start)
        if self.has_ruby_types:
            values = [MERGE.text if value is MERGE else value for value in values]
            if MERGE in keys:
                return self._apply_merge_keys(keys, values)
        mapping = dict(zip(keys, values, strict=True))
        if len(mapping) != len(keys):
            self.has_duplicates = True
        return mapping

    def _convert_keys(self, keys: list[Value], start: Any) -> list[Value]:
        self.has_ruby_types = True
        try:
            return [convert_key(key) for key in keys]
        except ScalarError as error:
            self.children = []
            path = self._get_current_path()
            line = next((key.line for key in iter_keys(self.text, self.scalar_cache) if key.is_unsupported), None)
            raise build_document_error(
                f"the mapping {error}", line=line or start.start_mark.line + 1, path=path
            ) from None

    def _apply_merge_keys(self, keys: list[Value], values: list[Value]) -> dict[Any, Value]:
        # In Ruby whatever stands later wins, a merge like a plain key; what can't be merged is a plain key ``<<``.
        mapping: dict[Any, Value] = {}
        seen: set[Value] = set()
        for key, value in zip(keys, values, strict=True):
            if key is not MERGE:
                self.has_duplicates = self.has_duplicates or key in seen
                seen.add(key)
                mapping[key] = value
            elif isinstance(value, dict):
                mapping.update(value)
            elif isinstance(value, list) and all(isinstance(item, dict) for item in value):
                combined: dict[Any, Value] = {}
                for item in reversed(value):
                    combined.update(item)
                mapping.update(combined)
            else:
                mapping[MERGE.text] = value
        return mapping
