"""libyaml's events, which Psych builds on too: the parser, what one scalar means, and the lines of keys.

Scalars that are quoted, plain or tagged mean what they mean to Psych's visitor.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import Any

from yaml import events
from yaml._yaml import CParser
from yaml.events import ScalarEvent

from configdb_sync.hiera.scalars import MERGE, RubyScalar, Scalar, ScalarError, resolve, to_float

# Any: PyYAML's stubs call every mark and anchor optional, which they are not where they are used here.
SCALAR: Any = events.ScalarEvent
ALIAS: Any = events.AliasEvent
MAPPING: Any = events.MappingStartEvent
MAPPING_END: Any = events.MappingEndEvent
SEQUENCE: Any = events.SequenceStartEvent
SEQUENCE_END: Any = events.SequenceEndEvent
DOCUMENT_END: Any = events.DocumentEndEvent
STREAM_END: Any = events.StreamEndEvent


def iter_events(text: str) -> Iterator[Any]:
    """Yield the events of a text (without a BOM), ``STREAM_END`` left out. Raises ``yaml.YAMLError``."""
    next_event = CParser(text).get_event
    while type(event := next_event()) is not STREAM_END:
        yield event


_CORE_TAG_PREFIX = "tag:yaml.org,2002:"
_STRING_TAGS = frozenset({_CORE_TAG_PREFIX + "str", "!str"})
_FLOAT_TAGS = frozenset({_CORE_TAG_PREFIX + "float", "!float"})
_SYMBOL_TAGS = frozenset({"!ruby/sym", "!ruby/symbol"})
# Psych ignores these tags and goes by the scalar itself.
_IGNORED_TAGS = frozenset(
    {"!", *(_CORE_TAG_PREFIX + name for name in ("int", "bool", "null", "timestamp", "merge", "value"))}
)

MAPPING_TAGS = frozenset({None, "!", _CORE_TAG_PREFIX + "map"})
SEQUENCE_TAGS = frozenset({None, "!", _CORE_TAG_PREFIX + "seq"})

_MAX_CACHED_LENGTH = 64
_MAX_CACHED_SCALARS = 20_000


class TagError(ScalarError):
    """A tag for values that JSON can't carry."""


class ScalarCache:
    """Remembers what plain scalars mean: every file has the same few thousand. Threads may share it."""

    def __init__(self) -> None:
        self.values: dict[str, Scalar] = {}

    def resolve(self, text: str) -> Scalar:
        """Return what Ruby reads for a plain scalar; raises ``ScalarError`` as ``scalars.resolve`` does."""
        # None is a value too, and another thread may empty the dictionary at any time.
        value = self.values.get(text, MERGE)
        if value is not MERGE:
            return value
        value = resolve(text)
        # Specials stay out: the builder relies on JSON having every scalar in ``known``.
        if len(text) <= _MAX_CACHED_LENGTH and not isinstance(value, RubyScalar):
            if len(self.values) >= _MAX_CACHED_SCALARS:
                self.values.clear()
            self.values[text] = value
        return value


def resolve_scalar_event(event: ScalarEvent, plain: ScalarCache) -> Scalar:
    """Return the value of one scalar event; raises ``ScalarError`` (``TagError`` for its tag)."""
    text: str = event.value
    tag: str | None = event.tag
    if tag in _STRING_TAGS:
        return _reject_nul(text)
    if event.implicit[1]:
        # A quoted ``<<`` is a merge key too; only the tag of strings makes it a string.
        return MERGE if text == MERGE.text else _reject_nul(text)
    if tag is None or tag in _IGNORED_TAGS:
        return _reject_nul(plain.resolve(text))
    if tag in _SYMBOL_TAGS:
        return _reject_nul(RubyScalar("symbol", ":" + text))
    if tag in _FLOAT_TAGS:
        return to_float(text)
    raise TagError(tag)


def _reject_nul(value: Scalar) -> Scalar:
    """Return ``value``; ``ScalarError`` if it holds NUL, which no database and no XML carries."""
    text = value.text if isinstance(value, RubyScalar) else value
    if isinstance(text, str) and "\0" in text:
        raise ScalarError("holds the character NUL")
    return value


def convert_key(value: object) -> str | RubyScalar:
    """Return a mapping's key as it is held: a string, or a ``Special`` for integers, Symbols, dates and times.

    Raises ``ScalarError`` for keys that JSON can't carry: true, false, null, floats and collections.
    """
    if isinstance(value, str | RubyScalar):
        return value
    if isinstance(value, int) and not isinstance(value, bool):
        return RubyScalar("integer", str(value))
    raise ScalarError("has a key that is neither a string nor an integer, Symbol, date or time")


_COMPLEX = object()


@dataclass(frozen=True, slots=True)
class KeyPosition:
    """A key, the keys and indexes above it, and its line (from 1). ``refused``: JSON can't carry it."""

    path: tuple[object, ...]
    key: str | RubyScalar
    line: int
    is_unsupported: bool = False

    @property
    def text(self) -> str:
        """The key as JSON has it."""
        return str(self.key)


@dataclass(frozen=True, slots=True)
class DuplicateKey:
    """A key that one mapping names twice, as JSON sees keys."""

    first: KeyPosition
    second: KeyPosition

    def shift(self, lines: int) -> DuplicateKey:
        """Return the same as seen from a text that begins so many lines earlier."""
        return DuplicateKey(*(replace(place, line=place.line + lines) for place in (self.first, self.second)))

    @property
    def is_collision(self) -> bool:
        """Whether Ruby tells the two apart (``1`` and ``"1"``)."""
        return self.first.key != self.second.key


@dataclass(slots=True)
class _OpenContainer:
    is_mapping: bool
    path: tuple[object, ...]
    count: int = 0
    current_key: object = None
    seen: dict[str, KeyPosition] = field(default_factory=dict)


def iter_keys(text: str, plain: ScalarCache) -> Iterator[KeyPosition]:
    """Return every key of every mapping of a text that libyaml can parse, in file order; merge keys left out."""
    return (place for _, place in _walk_keys(text, plain))


def find_duplicate_keys(text: str, plain: ScalarCache) -> Iterator[DuplicateKey]:
    """Yield every key that stands a second time in its mapping, as JSON sees keys, with the place before it."""
    for level, place in _walk_keys(text, plain):
        first = level.seen.get(place.text)
        level.seen[place.text] = place
        if first is not None and not place.is_unsupported:
            yield DuplicateKey(first, place)


def _walk_keys(text: str, plain: ScalarCache) -> Iterator[tuple[_OpenContainer, KeyPosition]]:
    anchors: dict[str, Any] = {}
    levels = [_OpenContainer(is_mapping=False, path=())]
    for event in iter_events(text):
        kind = type(event)
        if kind is MAPPING_END or kind is SEQUENCE_END:
            levels.pop()
            continue
        if kind not in {SCALAR, ALIAS, MAPPING, SEQUENCE}:
            continue
        level = levels[-1]
        value = _resolve_event(event, plain, anchors)
        step: object = level.count
        if level.is_mapping:
            if level.count % 2 == 0:
                place = _locate_key(level, value, event.start_mark.line + 1)
                level.current_key = place.text if place else "<<"
                if place:
                    yield level, place
            step = level.current_key
        level.count += 1
        if kind is MAPPING or kind is SEQUENCE:
            path = (*level.path, step) if len(levels) > 1 else ()
            levels.append(_OpenContainer(is_mapping=kind is MAPPING, path=path))


def _resolve_event(event: Any, plain: ScalarCache, anchors: dict[str, Any]) -> Any:
    if isinstance(event, ALIAS):
        return anchors.get(event.anchor, _COMPLEX)
    value: Any = _COMPLEX
    if isinstance(event, SCALAR):
        try:
            value = resolve_scalar_event(event, plain)
        except ScalarError:
            value = _COMPLEX
    if event.anchor is not None:
        anchors[event.anchor] = value
    return value


def _locate_key(level: _OpenContainer, value: Any, line: int) -> KeyPosition | None:
    if value is MERGE:
        return None
    try:
        return KeyPosition(level.path, convert_key(value), line)
    except ScalarError:
        return KeyPosition(level.path, "?", line, is_unsupported=True)
