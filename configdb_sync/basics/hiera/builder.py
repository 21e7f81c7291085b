"""Build Python values from libyaml events, interpreting the YAML as Ruby does.

Psych (Ruby's YAML library) and PyYAML both use libyaml, so they accept the same syntax. This module follows Psych's
handling of scalars, tags, merge keys, aliases and duplicate keys (``docs/design/files.md``).
"""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from yaml._yaml import CParser
from yaml.error import YAMLError

from configdb_sync.basics.common.jsonvalues import MAX_DEPTH
from configdb_sync.basics.common.yaml_input import QUOTING_HINT, TAG_REASON, Position, convert_yaml_error
from configdb_sync.basics.hiera.errors import UnreadableDocumentError, build_document_error
from configdb_sync.basics.hiera.events import (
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
from configdb_sync.basics.hiera.scalars import MERGE, RubyScalar, ScalarError

type Value = Any
"""A JSON value that may also contain ``RubyScalar`` values and keys. Never modify it, because aliases share values."""

MAX_ALIAS_EXPANSION_CHARS = 1 << 21
"""Limit on the total size of the expanded aliases in one text, to reject alias bombs."""

_STR_ONLY = frozenset({str})
_UNKNOWN = sentinel("_UNKNOWN")
_DOCUMENT_START = re.compile(r"^---(?!\S)", re.MULTILINE)
_CONTENT_LINE = re.compile(r"^(?:---|\.\.\.)?+[ \t]*+[^#\s]", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class Anchor:
    """A value that has a YAML anchor (``&name``).

    ``size`` is the value's length in characters after aliases are expanded. ``height`` is its nesting depth.
    """

    value: Value
    size: int
    height: int
    has_ruby_types: bool


@dataclass(frozen=True, slots=True)
class ParsedYaml:
    """The result of parsing a YAML string.

    Attributes:
        anchors: The last definition of each anchor in the string.
        external_anchors: The names of the anchors that the string uses but does not define.
        ignored_line: The number of the first line with content after the first document, if there is one.
    """

    value: Value
    is_empty: bool = False
    has_ruby_types: bool = False
    has_duplicates: bool = False
    anchors: Mapping[str, Anchor] = field(default_factory=dict)
    external_anchors: frozenset[str] = frozenset()
    ignored_line: int | None = None


def parse_yaml(text: str, scalar_cache: ScalarCache, anchors: Mapping[str, Anchor] | None = None) -> ParsedYaml:
    """Parse the first YAML document of a text without a BOM. ``anchors`` are the anchors defined before the text.

    Raises ``UnreadableDocumentError`` if libyaml or Ruby would reject the text, or if JSON cannot represent one of its
    tags or scalars. The same error is raised for recursive aliases, excessive nesting and excessive alias expansion.
    """
    builder = _ValueBuilder(text, scalar_cache, anchors or {})
    try:
        return builder.build()
    except YAMLError as error:
        problem = convert_yaml_error(error, text)
    raise build_document_error(problem.reason, problem.position, problem.hint)


class _UnfinishedContainer(NamedTuple):
    """A mapping or list that is being parsed, with the builder's state from just before it started."""

    start_event: Any
    parent_children: list[Value]
    earlier_expanded_chars: int
    outer_max_depth: int


class _ValueBuilder:
    """Collects the children of each container in a flat list, and builds the container at its end event."""

    def __init__(self, text: str, scalar_cache: ScalarCache, anchors: Mapping[str, Anchor]) -> None:
        self.next_event: Callable[[], Any] = CParser(text).get_event
        self.text = text
        self.scalar_cache = scalar_cache
        self.children: list[Value] = []
        self.open_containers: list[_UnfinishedContainer] = []
        self.earlier_anchors = anchors
        # While its container is open, an anchor maps to the container's start event.
        self.anchors: dict[str, Any] = {}
        self.external_anchors: set[str] = set()
        self.expanded_alias_chars = 0
        self.max_depth = 0
        self.has_ruby_types = False
        self.has_duplicates = False

    def build(self) -> ParsedYaml:
        self.next_event()  # Skip the stream start event.
        if type(self.next_event()) is STREAM_END:
            return ParsedYaml(None, is_empty=True)
        first_event = self.next_event()
        document_end = self._build_values_until_document_end(first_event)
        if not (document_end.explicit or _DOCUMENT_START.match(self.text, document_end.start_mark.index)):
            # A line with too little indentation also ends a document. That is damage, which the parser reports here.
            self.next_event()
        ignored = _CONTENT_LINE.search(self.text, document_end.start_mark.index)
        value = MERGE.text if self.children[0] is MERGE else self.children[0]
        is_empty = (
            isinstance(first_event, SCALAR)
            and first_event.implicit[0]  # The scalar is unquoted.
            and first_event.tag is None
            and not first_event.value
        )
        return ParsedYaml(
            value,
            is_empty and value is None,
            self.has_ruby_types,
            self.has_duplicates,
            self.anchors,
            frozenset(self.external_anchors),
            ignored and self.text.count("\n", 0, ignored.start()) + 1,
        )

    def _build_values_until_document_end(self, event: Any) -> Any:
        """Build the document's value, and return the event that ends the document."""
        # This is the hot loop, so quoted and cached plain scalars are resolved inline.
        next_event = self.next_event
        cached_scalars = self.scalar_cache.values
        while True:
            event_type = type(event)
            if event_type is SCALAR:
                value: Value = _UNKNOWN
                if event.implicit[1]:  # The scalar is quoted and has no tag.
                    text = event.value
                    if text != "<<" and "\0" not in text:
                        value = text
                elif event.tag is None:
                    value = cached_scalars.get(event.value, _UNKNOWN)
                if value is _UNKNOWN:
                    value = self._resolve_scalar(event)
                if event.anchor is not None:
                    self._define_scalar_anchor(event, value)
                self.children.append(value)
            elif event_type is MAPPING or event_type is SEQUENCE:
                self._start_container(event)
            elif event_type is MAPPING_END or event_type is SEQUENCE_END:
                self._end_container(event)
            elif event_type is ALIAS:
                self._expand_alias(event)
            else:
                return event
            event = next_event()

    def _build_error(self, event: Any, reason: str, hint: str = QUOTING_HINT) -> UnreadableDocumentError:
        return build_document_error(reason, Position.from_mark(event.start_mark, self.text), hint)

    def _resolve_scalar(self, event: Any) -> Value:
        try:
            value = resolve_scalar_event(event, self.scalar_cache)
        except TagError:
            raise self._build_error(event, TAG_REASON) from None
        except ScalarError as error:
            raise self._build_error(event, f"the value {error}", "correct the value, or quote it") from None
        if isinstance(value, RubyScalar):
            self.has_ruby_types = True
        return value

    def _start_container(self, event: Any) -> None:
        allowed_tags = MAPPING_TAGS if type(event) is MAPPING else SEQUENCE_TAGS
        if event.tag not in allowed_tags:
            raise self._build_error(event, TAG_REASON)
        depth = len(self.open_containers) + 1
        if depth > MAX_DEPTH:
            raise self._build_error(event, f"nested more than {MAX_DEPTH} levels deep", "use fewer levels")
        self.open_containers.append(
            _UnfinishedContainer(event, self.children, self.expanded_alias_chars, self.max_depth)
        )
        self.children = []
        if event.anchor is not None:
            self.anchors[event.anchor] = event
            self.max_depth = depth
        elif depth > self.max_depth:
            self.max_depth = depth

    def _end_container(self, event: Any) -> None:
        start_event = self.open_containers[-1].start_event
        value = self._build_mapping(start_event) if type(start_event) is MAPPING else self._build_sequence()
        _, parent_children, earlier_expanded_chars, outer_max_depth = self.open_containers.pop()
        anchor_name = start_event.anchor
        if anchor_name is not None:
            alias_chars = self.expanded_alias_chars - earlier_expanded_chars
            size = event.end_mark.index - start_event.start_mark.index + alias_chars
            height = self.max_depth - len(self.open_containers)
            if self.anchors[anchor_name] is start_event:
                self.anchors[anchor_name] = Anchor(value, size, height, self.has_ruby_types)
            self.max_depth = max(outer_max_depth, self.max_depth)
        self.children = parent_children
        parent_children.append(value)

    def _define_scalar_anchor(self, event: Any, value: Value) -> None:
        size = event.end_mark.index - event.start_mark.index
        self.anchors[event.anchor] = Anchor(value, size, 0, self.has_ruby_types)

    def _expand_alias(self, event: Any) -> None:
        anchor = self.anchors.get(event.anchor)
        if anchor is None:
            anchor = self.earlier_anchors.get(event.anchor)
            if anchor is None:
                raise self._build_error(
                    event, "an alias (*name) refers to an undefined anchor; text that starts with * needs quotes"
                )
            self.external_anchors.add(event.anchor)
            self.has_ruby_types = self.has_ruby_types or anchor.has_ruby_types
        if not isinstance(anchor, Anchor):
            raise self._build_error(event, "the alias is recursive: it is inside the value that it refers to")
        self.expanded_alias_chars += anchor.size + 1
        if self.expanded_alias_chars > MAX_ALIAS_EXPANSION_CHARS:
            raise self._build_error(
                event, f"aliases expand to more than {MAX_ALIAS_EXPANSION_CHARS} characters", "use fewer aliases"
            )
        depth = len(self.open_containers) + anchor.height
        if depth > MAX_DEPTH:
            raise self._build_error(event, f"nested more than {MAX_DEPTH} levels deep", "use fewer levels")
        self.max_depth = max(self.max_depth, depth)
        value = anchor.value
        if isinstance(value, list) and self._is_after_merge_key():
            # Ruby merges only a literal sequence, not an aliased one.
            self.children[-1] = MERGE.text
        self.children.append(value)

    def _is_after_merge_key(self) -> bool:
        """Return whether the next value belongs to the merge key ``<<``."""
        if not self.open_containers:
            return False
        start_event = self.open_containers[-1].start_event
        return type(start_event) is MAPPING and len(self.children) % 2 == 1 and self.children[-1] is MERGE

    def _build_sequence(self) -> list[Value]:
        if self.has_ruby_types and MERGE in self.children:
            return [MERGE.text if child is MERGE else child for child in self.children]
        return self.children

    def _build_mapping(self, start_event: Any) -> dict[Any, Value]:
        keys = self.children[::2]
        values = self.children[1::2]
        if not _STR_ONLY.issuperset(map(type, keys)):
            keys = self._convert_non_string_keys(keys, start_event)
        if self.has_ruby_types:
            values = [MERGE.text if value is MERGE else value for value in values]
            if MERGE in keys:
                return self._build_mapping_with_merge_keys(keys, values)
        mapping = dict(zip(keys, values, strict=True))
        if len(mapping) != len(keys):
            self.has_duplicates = True
        return mapping

    def _convert_non_string_keys(self, keys: list[Value], start_event: Any) -> list[Value]:
        self.has_ruby_types = True
        try:
            return [convert_key(key) for key in keys]
        except ScalarError as error:
            keys_in_text = iter_keys(self.text, self.scalar_cache)
            position = next((Position(key.line, key.column) for key in keys_in_text if key.is_unsupported), None)
            raise build_document_error(
                f"the mapping {error}",
                position or Position.from_mark(start_event.start_mark, self.text),
                "quote the key",
            ) from None

    def _build_mapping_with_merge_keys(self, keys: list[Value], values: list[Value]) -> dict[Any, Value]:
        # In Ruby, later entries win, whether merged or plain. A value that cannot be merged stays under the key "<<".
        mapping: dict[Any, Value] = {}
        seen_keys: set[Value] = set()
        for key, value in zip(keys, values, strict=True):
            if key is not MERGE:
                self.has_duplicates = self.has_duplicates or key in seen_keys
                seen_keys.add(key)
                mapping[key] = value
            elif isinstance(value, dict):
                mapping.update(value)
            elif isinstance(value, list) and all(isinstance(item, dict) for item in value):
                for item in reversed(value):
                    mapping.update(item)
            else:
                mapping[MERGE.text] = value
        return mapping
