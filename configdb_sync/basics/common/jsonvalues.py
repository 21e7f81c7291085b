"""Strict parsing, comparison and hashing of JSON values.

A *document* is a JSON object that holds the content of one data source at one level. Its digest is computed from the
digests of its top-level values. If a caller has cached the digests of those values, hashing the document takes only one
additional SHA-256 operation.

Comparisons and digests ignore key order but distinguish types: ``1``, ``1.0``, ``true`` and ``"1"`` all differ.
"""

import hashlib
import json
import marshal
import math
import re
import sys
import zlib
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from enum import Enum
from json.decoder import scanstring  # type: ignore[attr-defined]  # public, yet not in the stubs
from json.encoder import encode_basestring_ascii
from typing import Any, Final

import msgspec

from configdb_sync.errors import DamagedStateError

type Json = Any
"""None, bool, int, float, str, or a list or dict of these. A recursive alias would need a cast at every use."""

type Serializable = bool | int | float | str | Sequence[Serializable] | Mapping[str, Serializable] | None
"""The parameter type of functions that hash or serialize a value. Unlike ``Json``, it makes mypy reject a set."""

type Document = Mapping[str, Json]


class Absent(Enum):
    """The type of ``ABSENT``, which marks a missing value as distinct from null."""

    ABSENT = "absent"


ABSENT: Final = Absent.ABSENT
type JsonOrAbsent = Json
"""A value or ``ABSENT``."""

OUTPUT_VERSION = 1
"""The version of the JSON and YAML output of commands."""

MAX_DEPTH = 200
"""The deepest nesting that is accepted from a server or file. Fuel's settings have fewer than 20 levels."""

VALUE_OVERHEAD_BYTES = 32
"""What a size limit adds for each nested value, because even an empty one takes memory."""

_INTEGER_LIMIT = 10**sys.int_info.default_max_str_digits

# json.dumps with options would create a new encoder for every call.
_CANONICAL_ENCODER = json.JSONEncoder(separators=(",", ":"), allow_nan=False, sort_keys=True)
_COMPACT_ENCODER = json.JSONEncoder(separators=(",", ":"), allow_nan=False)


def _reject_nan_and_infinity(text: str) -> float:
    raise ValueError(f"{text} is not JSON")


def _parse_finite_float(text: str) -> float:
    number = float(text)
    if math.isinf(number):
        raise ValueError("a number is out of range")
    return number


class DuplicateJsonKeyError(ValueError):
    """Raised when a JSON object contains a duplicate key. The message omits the key, which may be a secret."""

    def __init__(self, key: str) -> None:
        super().__init__("an object has a duplicate key")
        self.key = key


def _reject_duplicate_keys(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    members = dict(pairs)
    if len(members) < len(pairs):
        raise DuplicateJsonKeyError(next(key for key, count in Counter(key for key, _ in pairs).items() if count > 1))
    return members


# The decoders of both json and msgspec would silently keep the last of two equal keys.
_STRICT_DECODER = json.JSONDecoder(
    parse_constant=_reject_nan_and_infinity, parse_float=_parse_finite_float, object_pairs_hook=_reject_duplicate_keys
)
_match_whitespace = re.compile(r"[ \t\n\r]*").match


def loads(text: str | bytes) -> Json:
    """Parse JSON text. Bytes are decoded as UTF-8, with an optional BOM.

    Raises ``ValueError`` for invalid JSON, NaN, infinity, numbers that overflow a double, nesting beyond
    ``MAX_DEPTH``, and duplicate keys (``DuplicateJsonKeyError``).
    """
    if isinstance(text, bytes):
        text = text.decode("utf-8-sig")
    try:
        value = _STRICT_DECODER.decode(text)
    except RecursionError as error:
        raise ValueError("nested too deeply") from error
    check_depth(value)
    return value


def iter_members(
    text: str, cache: Mapping[str, Iterable[tuple[Json, str]]] | None = None
) -> Iterator[tuple[str, Json, str]]:
    """Yield ``(key, value, source text of the value)`` for each top-level member of a JSON object.

    The caller must check ``is_object_text`` first, and must call ``check_depth`` on newly parsed values.

    Args:
        cache: Previously parsed ``(value, source text)`` pairs, by key. If a member's source text matches a cached
            pair, the pair is reused instead of parsing the text again.

    Raises:
        ValueError: The JSON is invalid, as described in ``loads``.
    """
    position = _skip_whitespace(text, _skip_whitespace(text, 0) + 1)
    has_more = text[position : position + 1] != "}"
    seen_keys = set()
    while has_more:
        if text[position : position + 1] != '"':
            raise json.JSONDecodeError("Expecting property name enclosed in double quotes", text, position)
        key, position = scanstring(text, position + 1, True)
        if key in seen_keys:
            raise DuplicateJsonKeyError(key)
        seen_keys.add(key)
        position = _skip_whitespace(text, position)
        if text[position : position + 1] != ":":
            raise json.JSONDecodeError("Expecting ':' delimiter", text, position)
        value_start = _skip_whitespace(text, position + 1)
        value, value_text = _read_value(text, value_start, cache.get(key, ()) if cache else ())
        position = value_start + len(value_text)
        yield key, value, value_text
        position = _skip_whitespace(text, position)
        has_more = text[position : position + 1] == ","
        if has_more:
            position = _skip_whitespace(text, position + 1)
    if text[position : position + 1] != "}":
        raise json.JSONDecodeError("Expecting ',' delimiter", text, position)
    if _skip_whitespace(text, position + 1) != len(text):
        raise json.JSONDecodeError("Extra data", text, position + 1)


def _read_value(text: str, start: int, known_values: Iterable[tuple[Json, str]]) -> tuple[Json, str]:
    """Return the value that begins at ``start`` and its source text, reusing a match from ``known_values``."""
    for value, value_text in known_values:
        if text.startswith(value_text, start) and _is_member_end(text, start + len(value_text)):
            return value, value_text
    try:
        value, end = _STRICT_DECODER.raw_decode(text, start)
    except RecursionError as error:
        raise ValueError("nested too deeply") from error
    return value, text[start:end]


def is_object_text(text: str) -> bool:
    """Return whether a JSON text starts with ``{``."""
    return text.startswith("{", _skip_whitespace(text, 0))


def _is_member_end(text: str, position: int) -> bool:
    """Return whether a member can end at ``position``. This keeps a cached ``1`` from matching the start of ``12``."""
    position = _skip_whitespace(text, position)
    return text[position : position + 1] in {",", "}"}


def _skip_whitespace(text: str, position: int) -> int:
    if text[position : position + 1] > " ":  # fast path: compact JSON has no whitespace, and the regex is slow
        return position
    match = _match_whitespace(text, position)
    return match.end() if match else position


def check_depth(value: Json) -> None:
    """Raise ValueError if ``value`` is nested more than ``MAX_DEPTH`` levels deep."""
    # Visit only containers, because most values in a document are scalars.
    containers = [value] if isinstance(value, (dict, list)) else []
    for _ in range(MAX_DEPTH):
        containers = [
            child
            for container in containers
            for child in (container.values() if isinstance(container, dict) else container)
            if isinstance(child, (dict, list))
        ]
        if not containers:
            return
    raise ValueError("nested too deeply")


def check_storable(value: object) -> None:
    """Raise ``ValueError`` unless JSON, Hiera files and databases can all hold ``value``. The error omits the value."""
    check_depth(value)
    _check_members(value)


def _check_members(value: object) -> None:
    if isinstance(value, dict):
        if not all(isinstance(key, str) for key in value):
            raise ValueError("a key is not a string, so put it in quotes")
        _check_members([*value, *value.values()])
    elif isinstance(value, list):
        for child in value:
            _check_members(child)
    elif isinstance(value, str):
        if "\0" in value or not is_valid_unicode(value):
            raise ValueError("a value or key contains NUL or a lone surrogate, which cannot be stored")
    elif isinstance(value, int):
        if abs(value) >= _INTEGER_LIMIT:
            raise ValueError("an integer has too many digits")
    elif value is not None and not (isinstance(value, float) and math.isfinite(value)):
        raise ValueError("JSON has no type for dates, binary data, NaN or infinity, so put them in quotes")


def dumps(value: Serializable) -> str:
    """Return compact ASCII JSON, keeping the key order. Raises ``ValueError`` for NaN and infinity."""
    return _COMPACT_ENCODER.encode(value)


def join_members(member_texts: Iterable[str]) -> str:
    """Join ``"key":value`` strings into a compact JSON object, without making intermediate copies."""
    fragments = [fragment for member_text in member_texts for fragment in (",", member_text)]
    return "".join(["{", *fragments[1:], "}"])


def compress_json(value: Mapping[str, Serializable | msgspec.Struct], *, chunk_depth: int = 0) -> bytes:
    """Serialize an object as zlib-compressed JSON, the storage format of the state database.

    If ``chunk_depth`` is set, the values at that nesting depth are serialized and compressed one at a time. This is
    slower, but avoids holding the whole JSON text in memory. The text can need much more memory than ``value`` does,
    because a shared object is written out at every occurrence.
    """
    compressor = zlib.compressobj()
    compressed = [compressor.compress(chunk.encode("ascii")) for chunk in _iter_chunks(value, chunk_depth)]
    return b"".join([*compressed, compressor.flush()])


def _iter_chunks(value: Json, depth: int) -> Iterator[str]:
    """Yield a value's JSON text in chunks, splitting nested mappings up to ``depth`` and lists item by item."""
    if isinstance(value, msgspec.Struct):
        value = msgspec.structs.asdict(value) if depth else msgspec.to_builtins(value)
    if not depth or not value or not isinstance(value, (dict, list)):
        yield dumps(value)
    elif isinstance(value, dict):
        for index, (key, child) in enumerate(value.items()):
            yield f"{',' if index else '{'}{encode_basestring_ascii(key)}:"
            yield from _iter_chunks(child, depth - 1)
        yield "}"
    else:
        for index, child in enumerate(value):
            yield "," if index else "["
            yield from _iter_chunks(child, 0)
        yield "]"


@dataclass(eq=False)
class DamagedValueError(DamagedStateError, ValueError):
    """A stored value does not match its checksum."""

    message: str = "a database contains a damaged value"
    hint: str = "run `configdb-sync doctor` to find the damaged value, and restore a backup"


def decompress(body: bytes) -> bytes:
    """Return the content of a stored, zlib-compressed value. Raises ``DamagedValueError``."""
    try:
        return zlib.decompress(body)
    except zlib.error:
        raise DamagedValueError from None


def decompress_json(body: bytes) -> dict[str, Json]:
    """Decode the output of ``compress_json``, preserving key order. Raises ``DamagedValueError``."""
    document: dict[str, Json] = json.loads(decompress(body))
    return document


def dumps_canonical(value: Serializable) -> str:
    """Return compact ASCII JSON with keys sorted by code point, so that equal values give equal text."""
    return _CANONICAL_ENCODER.encode(value)


def is_json_equal(first: Json, second: Json) -> bool:
    """Return whether two values are equal in value and type (``1`` is not ``1.0`` or ``true``), ignoring key order."""
    if first is second:
        return True
    if type(first) is not type(second):
        return False
    if isinstance(first, (dict, list)):
        return first == second and _has_same_types(first, second)
    if isinstance(first, float):
        return repr(first) == repr(second)
    return bool(first == second)


def _has_same_types(first: Json, second: Json) -> bool:
    """Return whether two containers that ``==`` considers equal also have the same types throughout."""
    first_children = first.values() if isinstance(first, dict) else first
    second_children = [second[key] for key in first] if isinstance(first, dict) else second
    # Comparing serializations is ten times faster than a walk in Python, unless the walk can skip shared containers.
    if not any(map(_is_same_container, first_children, second_children, strict=True)):
        with suppress(ValueError):
            if marshal.dumps(first, 2) == marshal.dumps(second, 2):  # Version 2 ignores object identity.
                return True
    return all(map(is_json_equal, first_children, second_children, strict=True))


def _is_same_container(first: Json, second: Json) -> bool:
    return first is second and isinstance(first, (dict, list))


def describe_type(value: Json) -> str:
    """Return the JSON type of a value for an error message, such as ``an array``."""
    descriptions_by_type = {dict: "an object", list: "an array", str: "a string", bool: "a boolean", type(None): "null"}
    return descriptions_by_type.get(type(value), "a number")


def is_valid_unicode(text: str) -> bool:
    """Return whether a string can be encoded as UTF-8, that is, contains no lone surrogates.

    Lone surrogates come from JSON escapes such as ``\\ud800``, and from arguments and file names that are not UTF-8.
    """
    try:
        text.encode()
    except UnicodeEncodeError:
        return False
    return True


def hash_value(value: Serializable) -> str:
    """Return the hexadecimal SHA-256 of a value's canonical JSON."""
    return hashlib.sha256(dumps_canonical(value).encode("ascii")).hexdigest()


def combine_digests(digests: Iterable[tuple[str, str]]) -> str:
    """Return a document's hexadecimal digest from its ``(key, value digest)`` pairs, in any order."""
    lines = [f"{encode_basestring_ascii(key)}:{digest}\n" for key, digest in sorted(digests)]
    return hashlib.sha256("".join(lines).encode("ascii")).hexdigest()


def hash_document(document: Mapping[str, Serializable]) -> str:
    """Return a document's hexadecimal digest. Documents have the same digest if ``is_json_equal`` is true for them."""
    return combine_digests((key, hash_value(value)) for key, value in document.items())


EMPTY_DIGEST = hash_document({})


def merge_recursively(base: Mapping[str, Json], overrides: Mapping[str, Json]) -> dict[str, Json]:
    """Return ``base`` updated with ``overrides`` at every depth. Unlike in Hiera's deep merge, lists are replaced."""
    merged = dict(base)
    for key, value in overrides.items():
        old = base.get(key)
        merged[key] = merge_recursively(old, value) if isinstance(old, dict) and isinstance(value, dict) else value
    return merged


def find_changed_paths(
    before: JsonOrAbsent, after: JsonOrAbsent, path: tuple[str, ...] = ()
) -> Iterator[tuple[str, ...]]:
    """Yield the paths of the innermost keys that differ between two values. Lists are compared as a whole."""
    if is_json_equal(before, after):
        return
    if isinstance(before, dict) and isinstance(after, dict):
        for key in {**before, **after}:
            yield from find_changed_paths(before.get(key, ABSENT), after.get(key, ABSENT), (*path, key))
    else:
        yield path


def iter_scalars(value: Json, path: tuple[str, ...] = ()) -> Iterator[tuple[tuple[str, ...], Json]]:
    """Yield ``(path, value)`` for each scalar in a nested structure of mappings and lists."""
    if isinstance(value, dict):
        for key, child in value.items():
            yield from iter_scalars(child, (*path, key))
    elif isinstance(value, list):
        for index, child in enumerate(value):
            yield from iter_scalars(child, (*path, str(index)))
    else:
        yield path, value
