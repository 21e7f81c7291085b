"""Top-level keys with their value, JSON, digest and type marks, made once per distinct block of text."""

from __future__ import annotations

import hashlib
import json
import threading
from collections import OrderedDict
from collections.abc import Hashable, Mapping
from dataclasses import dataclass, field
from typing import Generic, TypeVar

from configdb_sync.common.jsonvalues import Json, dumps, dumps_canonical
from configdb_sync.hiera.builder import Anchor, Value, parse_yaml
from configdb_sync.hiera.errors import (
    UnreadableDocumentError,
    build_document_error,
    escape_and_truncate,
    format_error_path,
)
from configdb_sync.hiera.events import DuplicateKey, ScalarCache, find_duplicate_keys
from configdb_sync.hiera.splitter import split_body
from configdb_sync.hiera.type_marks import KeyCollisionError, key_to_json, to_json

T = TypeVar("T")

_MIN_SPLIT_CHARS = 6000
"""A piece of at least so many characters is cut further; parsing a smaller one is faster than cutting it."""

_MAX_SPLIT_DEPTH = 4

MAX_JSON_BYTES = 1 << 26
"""Longest JSON text of one document, in bytes; only aliases and escapes could make one."""


class BlockCache(Generic[T]):
    """Remembers values by key as long as the sum of their costs stays within ``budget``. Safe for threads.

    The least recently used go first.
    """

    def __init__(self, budget: int) -> None:
        self.cost = 0
        self._budget = budget
        self._held: OrderedDict[Hashable, tuple[T, int]] = OrderedDict()
        self._lock = threading.Lock()

    def get(self, key: Hashable) -> T | None:
        """Return the value remembered for ``key``, or None."""
        with self._lock:
            found = self._held.get(key)
            if found is None:
                return None
            self._held.move_to_end(key)
            return found[0]

    def put(self, key: Hashable, value: T, cost: int) -> None:
        """Remember ``value``, then forget what is over the budget, ``value`` itself if need be."""
        with self._lock:
            self.cost += cost - self._held.pop(key, (None, 0))[1]
            self._held[key] = value, cost
            while self.cost > self._budget:
                self.cost -= self._held.popitem(last=False)[1][1]

    def grow(self, budget: int) -> None:
        """Raise the budget to ``budget`` if it is lower."""
        with self._lock:
            self._budget = max(self._budget, budget)


@dataclass(frozen=True, slots=True)
class KeyEntry:
    """One top-level key. ``member`` is ``"key":value`` in JSON, ``marks`` None or ``{"key": KIND, "value": MARKS}``."""

    key: str
    value: Json
    member: str
    digest: str
    marks: Json

    @classmethod
    def from_value(cls, key: str, value: Json, marks: Json = None) -> KeyEntry:
        """Return the entry of a JSON value."""
        return _build_part(key, value).to_entry(marks)


@dataclass(frozen=True, slots=True)
class Block:
    """The keys of one piece of a file, the repeated keys (lines count from the piece's first), and its anchors.

    ``anchors`` are those that it defines for the pieces after it, ``uses`` those that it uses from pieces before it.
    """

    entries: tuple[KeyEntry, ...]
    duplicates: tuple[DuplicateKey, ...] = ()
    anchors: Mapping[str, Anchor] = field(default_factory=dict)
    external_anchors: frozenset[str] = frozenset()

    @property
    def cost(self) -> int:
        """Characters of JSON held."""
        return sum(len(entry.member) for entry in self.entries)


@dataclass(frozen=True, slots=True)
class _Part:
    """A key's value (or an item, key None) within a block, with both JSON texts for joining."""

    key: str | None
    value: Json
    text: str
    canonical: str

    def to_entry(self, marks: Json = None) -> KeyEntry:
        digest = hashlib.sha256(self.canonical.encode("ascii")).hexdigest()
        return KeyEntry(self.key or "", self.value, f"{json.dumps(self.key)}:{self.text}", digest, marks)


def _build_part(key: str | None, value: Json) -> _Part:
    text = dumps(value)
    plain = dumps_canonical(value) if isinstance(value, dict | list) else text
    return _Part(key, value, text, text if plain == text else plain)


class _CannotSplitError(Exception):
    """A piece has another meaning alone than within the whole, or is of a kind that isn't joined."""


class BlockParser:
    """Parses blocks and remembers their parts: of a block with one new leaf only the part around it is parsed."""

    def __init__(self, plain: ScalarCache, budget: int) -> None:
        self.scalar_cache = plain
        self.part_cache: BlockCache[tuple[_Part, ...]] = BlockCache(budget)

    def parse(self, text: str, anchors: Mapping[str, Anchor] | None = None) -> Block:
        """Return the block for a text whose root is a mapping; cut into parts where it is large.

        ``anchors`` are those of the pieces before it. Raises ``UnreadableDocumentError``: for a piece of a file this
        only says that the file must be read as a whole.
        """
        if len(text) >= _MIN_SPLIT_CHARS:
            try:
                return Block(tuple(part.to_entry() for part in self._parse_split(text, _MAX_SPLIT_DEPTH)))
            except (_CannotSplitError, UnreadableDocumentError):
                pass
        return self.parse_unsplit(text, anchors)

    def parse_unsplit(self, text: str, anchors: Mapping[str, Anchor] | None = None) -> Block:
        """Return the block for a text whose root is a mapping (or that holds no value at all), parsed in one piece."""
        built = parse_yaml(text, self.scalar_cache, anchors)
        if built.is_empty:
            return Block(())
        if not isinstance(built.value, dict):
            kind = "a list" if isinstance(built.value, list) else "a single value"
            raise build_document_error(
                f"it is {kind}, not a mapping of keys to values", line=_find_first_content_line(text)
            )
        try:
            entries = _build_entries(built.value, has_ruby_types=built.has_ruby_types)
        except KeyCollisionError as error:
            for repeat in find_duplicate_keys(text, self.scalar_cache):
                if repeat.is_collision:
                    raise _build_collision_error(repeat) from None
            raise build_document_error(
                f"JSON has one key {escape_and_truncate(str(error))} for two that Ruby tells apart"
            ) from None
        repeats = tuple(find_duplicate_keys(text, self.scalar_cache)) if built.has_duplicates else ()
        return Block(entries, repeats, built.anchors, built.external_anchors)

    def _parse_split(self, text: str, cuts: int) -> tuple[_Part, ...]:
        body = split_body(text) if cuts else None
        if body is None or len(body.chunks) < 2:
            raise _CannotSplitError
        parts = [part for piece in body.chunks for part in self._get_parts(piece, cuts - 1, is_mapping=body.is_mapping)]
        key = self.scalar_cache.resolve(body.key)
        if not isinstance(key, str):
            raise _CannotSplitError
        value: Json
        if body.is_mapping:
            value = {part.key: part.value for part in parts}
            if len(value) != len(parts):
                raise _CannotSplitError
            text = "{" + ",".join([f"{json.dumps(part.key)}:{part.text}" for part in parts]) + "}"
            parts.sort(key=lambda part: part.key or "")
            plain = "{" + ",".join([f"{json.dumps(part.key)}:{part.canonical}" for part in parts]) + "}"
        else:
            value = [part.value for part in parts]
            text = "[" + ",".join([part.text for part in parts]) + "]"
            plain = "[" + ",".join([part.canonical for part in parts]) + "]"
        return (_Part(key, value, text, text if plain == text else plain),)

    def _get_parts(self, text: str, cuts: int, *, is_mapping: bool) -> tuple[_Part, ...]:
        found = self.part_cache.get(text)
        if found is None:
            found = self._parse_parts(text, cuts)
            cost = len(text) + sum(len(part.text) + len(part.canonical) for part in found)
            self.part_cache.put(text, found, cost)
        if any((part.key is not None) is not is_mapping for part in found):
            raise _CannotSplitError
        return found

    def _parse_parts(self, text: str, cuts: int) -> tuple[_Part, ...]:
        if len(text) >= _MIN_SPLIT_CHARS:
            try:
                return self._parse_split(text, cuts)
            except (_CannotSplitError, UnreadableDocumentError):
                pass
        built = parse_yaml(text, self.scalar_cache)
        if built.has_ruby_types or built.has_duplicates or built.is_empty or built.anchors:
            raise _CannotSplitError
        if isinstance(built.value, dict):
            return tuple(_build_part(key, value) for key, value in built.value.items())
        if isinstance(built.value, list):
            return tuple(_build_part(None, value) for value in built.value)
        raise _CannotSplitError


def format_duplicate_warning(repeat: DuplicateKey) -> str:
    """Return the warning about a key that stands twice in its mapping."""
    name = format_error_path((*repeat.second.path, repeat.second.text))
    return f"key {name} stands twice, in lines {repeat.first.line} and {repeat.second.line}; the last one counts"


def hash_anchor(anchored: Anchor) -> str:
    """Return a digest of what an anchor stands for, types included.

    Raises ``UnreadableDocumentError`` if JSON can't tell its keys apart.
    """
    try:
        found = to_json(anchored.value) if anchored.has_ruby_types else (anchored.value, None)
    except KeyCollisionError:
        raise build_document_error("an anchor stands for two keys that JSON can't tell apart") from None
    return hashlib.sha256(dumps_canonical(list(found)).encode("ascii")).hexdigest()


def _build_entries(values: Mapping[str, Value], *, has_ruby_types: bool) -> tuple[KeyEntry, ...]:
    entries: dict[str, KeyEntry] = {}
    length = 0
    for key, value in values.items():
        name, child, marks = key, value, None
        if has_ruby_types:
            name, kind = key_to_json(key)
            if name in entries:
                raise KeyCollisionError(name)
            child, below = to_json(value)
            marks = {step: mark for step, mark in (("key", kind), ("value", below)) if mark is not None} or None
        part = _build_part(name, child)
        length += len(part.text)
        if length > MAX_JSON_BYTES:
            raise build_document_error(f"its data takes more than {MAX_JSON_BYTES} bytes as JSON")
        entries[name] = part.to_entry(marks)
    return tuple(entries.values())


def _build_collision_error(repeat: DuplicateKey) -> UnreadableDocumentError:
    return build_document_error(
        f"the key {escape_and_truncate(repeat.second.text)} also stands in line {repeat.first.line} as a key of another type; "
        "JSON has one for both",
        line=repeat.second.line,
        path=repeat.second.path,
    )


def _find_first_content_line(text: str) -> int:
    for number, line in enumerate(text.splitlines(), 1):
        if line.strip() and not line.lstrip().startswith("#") and line.strip() != "---":
            return number
    return 1
