"""Parse chunks of YAML into one entry per top-level key, and cache the results.

A *chunk* is a piece of a file produced by ``splitter``, usually one key with its value. An entry holds the key's value,
its JSON text and its digest. It also holds *type marks*, which record the Ruby types that JSON cannot represent (see
``type_marks``).
"""

import hashlib
import json
from collections.abc import Hashable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import islice
from operator import itemgetter

from cachetools import LRUCache

from configdb_sync.basics.common.blocks import MIN_LARGE_CHARS
from configdb_sync.basics.common.jsonvalues import Json, dumps, dumps_canonical, hash_value
from configdb_sync.basics.common.yaml_input import Position
from configdb_sync.basics.hiera.builder import Anchor, Value, parse_yaml
from configdb_sync.basics.hiera.errors import UnreadableDocumentError, build_document_error, format_error_path
from configdb_sync.basics.hiera.events import DuplicateKey, ScalarCache, find_duplicate_keys
from configdb_sync.basics.hiera.splitter import split_body
from configdb_sync.basics.hiera.type_marks import KeyCollisionError, key_to_json, to_json

_MIN_SPLIT_CHARS = 6000
"""Chunks of at least this size are split further. Parsing a smaller chunk is faster than splitting it."""

_MAX_SPLIT_DEPTH = 4

_MAX_SMALL_CHUNKS_COST = 1 << 20
"""The size of the cache for small chunks, in characters. One node uses about a tenth of this size."""

_MAX_DUPLICATE_WARNINGS = 10
"""The maximum number of duplicate key warnings per file.

The limit is needed because a sync keeps the warnings of all nodes. A ``Block`` stores one extra duplicate, so that
callers can detect that the limit was exceeded.
"""

MAX_JSON_BYTES = 1 << 26
"""Maximum size of a document as JSON. Only aliases and escapes can inflate a file this much."""


class BlockCache[T]:
    """An LRU cache. Each value has a cost, such as its size, and ``max_cost`` limits the total.

    The cache is not thread-safe. ``HieraReader`` holds its lock whenever it uses one.
    """

    def __init__(self, max_cost: int) -> None:
        self._cache: LRUCache[Hashable, tuple[T, int]] = LRUCache(max_cost, getsizeof=itemgetter(1))

    def get(self, key: Hashable) -> T | None:
        """Return the cached value, or None."""
        value, _cost = self._cache.get(key, (None, 0))
        return value

    def put(self, key: Hashable, value: T, cost: int) -> None:
        """Cache ``value``, unless its cost alone exceeds the limit."""
        if cost <= self._cache.maxsize:
            self._cache[key] = value, cost

    def grow(self, max_cost: int) -> None:
        """Raise the limit to ``max_cost`` if it is lower, keeping the cached values."""
        if max_cost > self._cache.maxsize:
            # An LRUCache cannot be resized. popitem() preserves the eviction order.
            old_cache, self._cache = self._cache, LRUCache(max_cost, getsizeof=itemgetter(1))
            self._cache.update(old_cache.popitem() for _ in range(len(old_cache)))


class ChunkCache[T]:
    """A cache for top-level chunks, with a fixed limit for small chunks and a growable limit for large chunks.

    A chunk is the YAML text of a top-level key and its value. Every node has some small chunks that no other node
    shares. With a single limit, the small chunks would fill the cache even though other nodes cannot reuse them.
    """

    def __init__(self, max_cost: int) -> None:
        self._small: BlockCache[T] = BlockCache(_MAX_SMALL_CHUNKS_COST)
        self._large: BlockCache[T] = BlockCache(max_cost)

    def get(self, key: Hashable) -> T | None:
        """Return the cached value, or None."""
        return self._small.get(key) or self._large.get(key)

    def put(self, key: Hashable, value: T, cost: int) -> None:
        """Cache ``value``, unless its cost alone exceeds the limit."""
        cache = self._small if cost < MIN_LARGE_CHARS else self._large
        cache.put(key, value, cost)

    def grow(self, max_cost: int) -> None:
        """Raise the limit for large chunks to ``max_cost`` if it is lower."""
        self._large.grow(max_cost)


@dataclass(frozen=True, slots=True)
class KeyEntry:
    """A parsed top-level key.

    ``json_member`` is the JSON text ``"key":value``.

    ``marks`` records Ruby types that JSON cannot represent. For example, it is ``{"key": "symbol", "value": "date"}``
    if the key is a Symbol and its value is a date (see ``type_marks``). It is None if the key and the value use only
    JSON types.
    """

    key: str
    value: Json
    json_member: str
    digest: str
    marks: Json

    @classmethod
    def from_value(cls, key: str, value: Json) -> KeyEntry:
        """Build the entry for a JSON value."""
        return _serialize_child(key, value).to_key_entry()


@dataclass(frozen=True, slots=True)
class Block:
    """The result of parsing one chunk of a file, which is usually a top-level key with its value.

    Attributes:
        duplicates: The duplicate keys, with line numbers relative to the start of the chunk.
        anchors: The YAML anchors that the chunk defines.
        external_anchors: The names of the anchors from earlier chunks that this chunk refers to.
        ignored_line: See ``ParsedYaml``. Only an entire file can have a second document.
    """

    entries: tuple[KeyEntry, ...]
    duplicates: tuple[DuplicateKey, ...] = ()
    anchors: Mapping[str, Anchor] = field(default_factory=dict)
    external_anchors: frozenset[str] = frozenset()
    ignored_line: int | None = None

    @property
    def cost(self) -> int:
        """The number of JSON characters in the block."""
        return sum(len(entry.json_member) for entry in self.entries)

    def format_warnings(self) -> list[str]:
        """Return the warnings about a block that is an entire file."""
        warnings = format_duplicate_warnings(self.duplicates)
        if self.ignored_line:
            warnings.append(f"Hiera reads only the first YAML document, so it ignores line {self.ignored_line} onward")
        return warnings


@dataclass(frozen=True, slots=True)
class _SerializedChild:
    """A mapping entry or list item (``key`` is None), with its value's JSON in file order and in canonical form."""

    key: str | None
    value: Json
    json_text: str
    canonical_json: str

    def to_key_entry(self, marks: Json = None) -> KeyEntry:
        digest = hashlib.sha256(self.canonical_json.encode("ascii")).hexdigest()
        return KeyEntry(self.key or "", self.value, f"{json.dumps(self.key)}:{self.json_text}", digest, marks)


def _serialize_child(key: str | None, value: Json) -> _SerializedChild:
    json_text = dumps(value)
    canonical_json = dumps_canonical(value) if isinstance(value, dict | list) else json_text
    # Equal texts share one string, to save memory.
    return _SerializedChild(key, value, json_text, json_text if canonical_json == json_text else canonical_json)


class _CannotSplitError(Exception):
    """A chunk cannot be parsed separately from the text around it."""


class BlockParser:
    """A YAML parser that caches each item of a large mapping or list, and reparses only the changed items."""

    def __init__(self, scalar_cache: ScalarCache, cache_size: int) -> None:
        self.scalar_cache = scalar_cache
        self.child_cache: BlockCache[tuple[_SerializedChild, ...]] = BlockCache(cache_size)

    def parse(self, text: str, anchors: Mapping[str, Anchor] | None = None) -> Block:
        """Parse a YAML mapping. If the text is large, split it and parse each nested item separately.

        Args:
            anchors: The anchors defined in earlier chunks of the file.

        Raises:
            UnreadableDocumentError: The text cannot be parsed. If ``text`` is only a part of a file, the file as a
                whole may still be valid. The caller must then parse the entire file instead.
        """
        if len(text) >= _MIN_SPLIT_CHARS:
            with suppress(_CannotSplitError, UnreadableDocumentError):
                return Block(
                    tuple(child.to_key_entry() for child in self._parse_key_by_children(text, _MAX_SPLIT_DEPTH))
                )
        return self.parse_unsplit(text, anchors)

    def parse_unsplit(self, text: str, anchors: Mapping[str, Anchor] | None = None) -> Block:
        """Parse a YAML mapping or an empty document in a single pass."""
        parsed = parse_yaml(text, self.scalar_cache, anchors)
        if parsed.is_empty:
            return Block((), ignored_line=parsed.ignored_line)
        if not isinstance(parsed.value, dict):
            kind = "a list" if isinstance(parsed.value, list) else "a single value"
            raise build_document_error(
                f"the document is {kind}, not a mapping",
                Position(_find_first_content_line(text), 1),
                "write the data as key: value lines",
            )
        try:
            entries = _build_key_entries(parsed.value, has_ruby_types=parsed.has_ruby_types)
        except KeyCollisionError:
            for duplicate in find_duplicate_keys(text, self.scalar_cache):
                if duplicate.is_collision:
                    position = Position(duplicate.second.line, duplicate.second.column)
                    subject = f"the key also appears on line {duplicate.first.line}"
                    raise _build_collision_error(subject, position) from None
            # The two keys are not written in the same mapping, so a merge has brought them together.
            raise _build_collision_error("a merged key also appears") from None
        duplicates = find_duplicate_keys(text, self.scalar_cache) if parsed.has_duplicates else ()
        first_duplicates = tuple(islice(duplicates, _MAX_DUPLICATE_WARNINGS + 1))
        return Block(entries, first_duplicates, parsed.anchors, parsed.external_anchors, parsed.ignored_line)

    def _parse_key_by_children(self, text: str, max_depth: int) -> tuple[_SerializedChild, ...]:
        """Parse a key whose value is a large mapping or list, one child at a time. Raises ``_CannotSplitError``.

        For example, when a node joins the cloud, the ``nodes`` list gains one item. Only the new item is parsed, and
        the other items come from the cache.
        """
        body = split_body(text) if max_depth else None
        if body is None or len(body.chunks) < 2:
            raise _CannotSplitError
        children: list[_SerializedChild] = []
        for chunk in body.chunks:
            children += self._parse_children_cached(chunk, max_depth - 1, is_mapping=body.is_mapping)
        key = self.scalar_cache.resolve(body.key)
        if not isinstance(key, str):
            raise _CannotSplitError
        join = _join_mapping if body.is_mapping else _join_list
        value, json_text, canonical_json = join(children)
        if canonical_json == json_text:
            canonical_json = json_text  # The cache then keeps one string instead of two equal ones.
        return (_SerializedChild(key, value, json_text, canonical_json),)

    def _parse_children_cached(self, text: str, max_depth: int, *, is_mapping: bool) -> tuple[_SerializedChild, ...]:
        """Return the entries or items of a chunk, from the cache if possible. Raises ``_CannotSplitError``."""
        children = self.child_cache.get(text)
        if children is None:
            children = self._parse_children(text, max_depth)
            cost = len(text) + sum(len(child.json_text) + len(child.canonical_json) for child in children)
            self.child_cache.put(text, children, cost)
        if any((child.key is not None) != is_mapping for child in children):
            raise _CannotSplitError
        return children

    def _parse_children(self, text: str, max_depth: int) -> tuple[_SerializedChild, ...]:
        """Parse a chunk into entries or items. Raises ``_CannotSplitError`` if it needs the surrounding text."""
        if len(text) >= _MIN_SPLIT_CHARS:
            with suppress(_CannotSplitError, UnreadableDocumentError):
                return self._parse_key_by_children(text, max_depth)
        parsed = parse_yaml(text, self.scalar_cache)
        if parsed.has_ruby_types or parsed.has_duplicates or parsed.is_empty or parsed.anchors:
            raise _CannotSplitError
        if isinstance(parsed.value, dict):
            return tuple(_serialize_child(key, value) for key, value in parsed.value.items())
        if isinstance(parsed.value, list):
            return tuple(_serialize_child(None, value) for value in parsed.value)
        raise _CannotSplitError


def format_duplicate_warnings(duplicates: Sequence[DuplicateKey]) -> list[str]:
    """Return the warnings for a file's first few duplicate keys."""
    warnings = [_format_duplicate_warning(duplicate) for duplicate in duplicates[:_MAX_DUPLICATE_WARNINGS]]
    return warnings if len(warnings) == len(duplicates) else [*warnings, "more duplicate keys are not listed"]


def _format_duplicate_warning(duplicate: DuplicateKey) -> str:
    key = format_error_path((*duplicate.second.path, duplicate.second.text))
    return f"duplicate key {key} on lines {duplicate.first.line} and {duplicate.second.line}; the last value is used"


def hash_anchor(anchor: Anchor) -> str:
    """Return a digest of a YAML anchor's value, including its Ruby types.

    Raises ``UnreadableDocumentError`` if two keys of a mapping would be identical in JSON, such as ``1`` and ``"1"``.
    """
    try:
        value_and_marks = to_json(anchor.value) if anchor.has_ruby_types else (anchor.value, None)
    except KeyCollisionError:
        raise _build_collision_error("inside a YAML anchor (&name), the same key also appears") from None
    return hash_value(value_and_marks)


def _build_key_entries(values: Mapping[str, Value], *, has_ruby_types: bool) -> tuple[KeyEntry, ...]:
    entries_by_key: dict[str, KeyEntry] = {}
    json_length = 0
    for key, value in values.items():
        json_key, json_value, marks = key, value, None
        if has_ruby_types:
            json_key, key_kind = key_to_json(key)
            if json_key in entries_by_key:
                raise KeyCollisionError(json_key)
            json_value, value_marks = to_json(value)
            all_marks = {"key": key_kind, "value": value_marks}
            marks = {field_name: mark for field_name, mark in all_marks.items() if mark is not None} or None
        child = _serialize_child(json_key, json_value)
        json_length += len(child.json_text)
        if json_length > MAX_JSON_BYTES:
            raise build_document_error(f"the document is larger than {MAX_JSON_BYTES} bytes as JSON")
        entries_by_key[json_key] = child.to_key_entry(marks)
    return tuple(entries_by_key.values())


def _build_collision_error(subject: str, position: Position | None = None) -> UnreadableDocumentError:
    """Return the error for two keys, such as ``1`` and ``"1"``, that would be the same in JSON."""
    return build_document_error(
        f"{subject} with a different type (such as 1 and '1'), and JSON cannot distinguish them",
        position,
        "rename or remove one of the two keys",
    )


def _find_first_content_line(text: str) -> int:
    for line_number, line in enumerate(text.split("\n"), 1):
        if line.strip() and not line.lstrip().startswith("#") and line.strip() != "---":
            return line_number
    return 1


def _join_mapping(children: list[_SerializedChild]) -> tuple[Json, str, str]:
    """Return a mapping, its JSON and its canonical JSON, without serializing any child again."""
    value = {child.key: child.value for child in children}
    if len(value) != len(children):
        raise _CannotSplitError  # Only the parser of the whole block can report a duplicate key.
    sorted_children = sorted(children, key=lambda child: child.key or "")
    entries = ",".join([f"{json.dumps(child.key)}:{child.json_text}" for child in children])
    canonical_entries = ",".join([f"{json.dumps(child.key)}:{child.canonical_json}" for child in sorted_children])
    return value, "{" + entries + "}", "{" + canonical_entries + "}"


def _join_list(children: list[_SerializedChild]) -> tuple[Json, str, str]:
    """Return a list, its JSON and its canonical JSON, without serializing any item again."""
    items = ",".join([child.json_text for child in children])
    canonical_items = ",".join([child.canonical_json for child in children])
    return [child.value for child in children], f"[{items}]", f"[{canonical_items}]"
