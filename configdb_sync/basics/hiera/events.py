"""Helpers for libyaml events: parsing, resolving scalars as Psych does, and locating keys."""

from base64 import b64decode
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any

from yaml import events
from yaml._yaml import CParser
from yaml.events import ScalarEvent

from configdb_sync.basics.common.yaml_input import Position
from configdb_sync.basics.hiera.scalars import MERGE, RubyScalar, Scalar, ScalarError, resolve, to_float

# Typed as Any because PyYAML's stubs make every mark and anchor optional, although they are always set here.
SCALAR: Any = events.ScalarEvent
ALIAS: Any = events.AliasEvent
MAPPING: Any = events.MappingStartEvent
MAPPING_END: Any = events.MappingEndEvent
SEQUENCE: Any = events.SequenceStartEvent
SEQUENCE_END: Any = events.SequenceEndEvent
DOCUMENT_END: Any = events.DocumentEndEvent
STREAM_END: Any = events.StreamEndEvent


def iter_events(text: str) -> Iterator[Any]:
    """Yield libyaml's parser events up to the end of the first document, because Ruby ignores the rest of ``text``.

    ``text`` must not start with a byte order mark. Raises ``yaml.YAMLError`` if it is not valid YAML.
    """
    next_event = CParser(text).get_event
    while type(event := next_event()) is not STREAM_END:
        yield event
        if type(event) is DOCUMENT_END:
            return


_CORE_TAG_PREFIX = "tag:yaml.org,2002:"
_STRING_TAGS = frozenset({_CORE_TAG_PREFIX + "str", "!str"})
_FLOAT_TAGS = frozenset({_CORE_TAG_PREFIX + "float", "!float"})
_BINARY_TAGS = frozenset({_CORE_TAG_PREFIX + "binary", "!binary"})
_SYMBOL_TAGS = frozenset({"!ruby/sym", "!ruby/symbol"})
# Psych ignores these tags and resolves the scalar by its text.
_IGNORED_TAGS = frozenset(
    {"!", *(_CORE_TAG_PREFIX + name for name in ("int", "bool", "null", "timestamp", "merge", "value"))}
)

MAPPING_TAGS = frozenset({None, "!", _CORE_TAG_PREFIX + "map"})
SEQUENCE_TAGS = frozenset({None, "!", _CORE_TAG_PREFIX + "seq"})

_MAX_CACHED_LENGTH = 64
_MAX_CACHED_SCALARS = 20_000


class TagError(ScalarError):
    """Raised when a YAML tag specifies a type that JSON cannot represent."""


class ScalarCache:
    """A thread-safe cache of resolved unquoted scalars. Most files contain the same few thousand scalars.

    The ``values`` attribute maps a scalar's text to its Ruby value. The ``builder`` module reads it for every scalar,
    so lookups must be fast. It is therefore a plain dict instead of an LRU cache, and is emptied when it is full.
    """

    def __init__(self) -> None:
        self.values: dict[str, Scalar] = {}

    def resolve(self, text: str) -> Scalar:
        """Return Ruby's value for a plain scalar. Raises ``ScalarError``."""
        # Look up only once, since another thread may clear the dict. None is a valid value, so MERGE marks a miss.
        value = self.values.get(text, MERGE)
        if value is not MERGE:
            return value
        value = resolve(text)
        # The builder assumes that every cached value is a JSON scalar.
        if len(text) <= _MAX_CACHED_LENGTH and not isinstance(value, RubyScalar):
            if len(self.values) >= _MAX_CACHED_SCALARS:
                self.values.clear()
            self.values[text] = value
        return value


def resolve_scalar_event(event: ScalarEvent, scalar_cache: ScalarCache) -> Scalar:
    """Return the value of a scalar event. Raises ``ScalarError``, or ``TagError`` for an unsupported tag."""
    text: str = event.value
    tag: str | None = event.tag
    if tag in _STRING_TAGS:
        return _reject_nul(text)
    if event.implicit[1]:  # The scalar is quoted and has no tag.
        # A quoted "<<" is still a merge key, unless it is tagged as a string.
        return MERGE if text == MERGE.text else _reject_nul(text)
    if tag is None or tag in _IGNORED_TAGS:
        return _reject_nul(scalar_cache.resolve(text))
    if tag in _SYMBOL_TAGS:
        return _reject_nul(RubyScalar("symbol", ":" + text))
    if tag in _FLOAT_TAGS:
        return to_float(text)
    if tag in _BINARY_TAGS:
        return _decode_binary(text)
    raise TagError


def _decode_binary(base64_text: str) -> Scalar:
    """Decode a ``!binary`` scalar. Ruby 1.9 uses the tag for every string without an encoding, even for plain text."""
    try:
        text = b64decode("".join(base64_text.split()), validate=True).decode("utf-8")
    except ValueError:
        raise ScalarError("is binary data that JSON cannot represent") from None
    return MERGE if text == MERGE.text else _reject_nul(text)


def _reject_nul(value: Scalar) -> Scalar:
    """Return ``value``, or raise ``ScalarError`` if it contains NUL, which databases and XML cannot store."""
    text = value.text if isinstance(value, RubyScalar) else value
    if isinstance(text, str) and "\0" in text:
        raise ScalarError("contains a NUL character")
    return value


def convert_key(value: object) -> str | RubyScalar:
    """Return a string key unchanged, and an integer, Symbol, date or time key as a ``RubyScalar``.

    Raises ``ScalarError`` for keys that JSON cannot represent: booleans, null, floats and collections.
    """
    if isinstance(value, str | RubyScalar):
        return value
    if isinstance(value, int) and not isinstance(value, bool):
        return RubyScalar("integer", str(value))
    raise ScalarError("has a key that is not a string, integer, Symbol, date or time")


_NOT_A_VALID_SCALAR = sentinel("_NOT_A_VALID_SCALAR")


@dataclass(frozen=True, slots=True)
class KeyPosition:
    """The location of a mapping key in a YAML file.

    ``path`` leads to the mapping that contains the key. ``line`` and ``column`` start at 1. ``is_unsupported`` is true
    if JSON cannot represent the key.
    """

    path: tuple[object, ...]
    key: str | RubyScalar
    line: int
    column: int = 1
    is_unsupported: bool = False

    @property
    def text(self) -> str:
        """The key as a string, as it appears in JSON."""
        return str(self.key)


@dataclass(frozen=True, slots=True)
class DuplicateKey:
    """Two keys in the same mapping that are identical after conversion to JSON."""

    first: KeyPosition
    second: KeyPosition

    def shift(self, line_count: int) -> DuplicateKey:
        """Return a copy with ``line_count`` added to both line numbers."""
        return DuplicateKey(
            *(replace(position, line=position.line + line_count) for position in (self.first, self.second))
        )

    @property
    def is_collision(self) -> bool:
        """Whether the two keys are identical only in JSON and differ in Ruby, like ``1`` and ``"1"``."""
        return self.first.key != self.second.key


@dataclass(slots=True)
class _OpenContainer:
    is_mapping: bool
    path: tuple[object, ...]
    child_count: int = 0
    current_key: object = None
    positions_by_key: dict[str, KeyPosition] = field(default_factory=dict)


def iter_keys(text: str, scalar_cache: ScalarCache) -> Iterator[KeyPosition]:
    """Iterate over all mapping keys of a valid YAML text in file order, except merge keys."""
    return (position for _, position in _iter_keys_with_mapping(text, scalar_cache))


def find_duplicate_keys(text: str, scalar_cache: ScalarCache) -> Iterator[DuplicateKey]:
    """Yield each repeated key of a mapping, paired with its previous occurrence.

    Keys are compared after conversion to JSON, so ``1`` and ``"1"`` count as the same key.
    """
    for container, position in _iter_keys_with_mapping(text, scalar_cache):
        previous = container.positions_by_key.get(position.text)
        container.positions_by_key[position.text] = position
        if previous is not None and not position.is_unsupported:
            yield DuplicateKey(previous, position)


def _iter_keys_with_mapping(text: str, scalar_cache: ScalarCache) -> Iterator[tuple[_OpenContainer, KeyPosition]]:
    """Yield each mapping key except merge keys, with the mapping that contains it."""
    values_by_anchor: dict[str, Any] = {}
    open_containers = [_OpenContainer(is_mapping=False, path=())]
    start, offset = Position(1, 1), 0
    for event in iter_events(text):
        event_type = type(event)
        if event_type is MAPPING_END or event_type is SEQUENCE_END:
            open_containers.pop()
            continue
        if event_type not in {SCALAR, ALIAS, MAPPING, SEQUENCE}:
            continue
        container = open_containers[-1]
        value = _resolve_value_and_record_anchor(event, scalar_cache, values_by_anchor)
        path_segment: object = container.child_count
        if container.is_mapping:
            if container.child_count % 2 == 0:
                # Count from the previous key, because counting from the top would take quadratic time.
                start, offset = start.advance(text, offset, event.start_mark.index), event.start_mark.index
                position = _build_key_position(container, value, start)
                container.current_key = position.text if position else "<<"
                if position:
                    yield container, position
            path_segment = container.current_key
        container.child_count += 1
        if event_type is MAPPING or event_type is SEQUENCE:
            path = (*container.path, path_segment) if len(open_containers) > 1 else ()
            open_containers.append(_OpenContainer(is_mapping=event_type is MAPPING, path=path))


def _resolve_value_and_record_anchor(event: Any, scalar_cache: ScalarCache, values_by_anchor: dict[str, Any]) -> Any:
    """Return the value of a scalar or alias, or ``_NOT_A_VALID_SCALAR`` for anything else."""
    if isinstance(event, ALIAS):
        return values_by_anchor.get(event.anchor, _NOT_A_VALID_SCALAR)
    value: Any = _NOT_A_VALID_SCALAR
    if isinstance(event, SCALAR):
        with suppress(ScalarError):
            value = resolve_scalar_event(event, scalar_cache)
    if event.anchor is not None:
        values_by_anchor[event.anchor] = value
    return value


def _build_key_position(container: _OpenContainer, key: Any, start: Position) -> KeyPosition | None:
    """Return the position of ``key`` in a mapping, or None for a merge key."""
    if key is MERGE:
        return None
    try:
        return KeyPosition(container.path, convert_key(key), start.line, start.column)
    except ScalarError:
        return KeyPosition(container.path, "?", start.line, start.column, is_unsupported=True)
