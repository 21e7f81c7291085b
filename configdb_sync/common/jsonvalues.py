"""Values as ConfigDB holds them: JSON, read strictly and compared type for type.

A *document* is a JSON object, the content of one data source at one level. Its digest is made from the digests of its
top-level keys: a reader that keeps those, because it parses each block once, gets the document's with one sha256.
The order of keys doesn't count; ``1``, ``1.0``, ``true`` and ``"1"`` all differ.
"""

from __future__ import annotations

import hashlib
import json
import marshal
import re
import zlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from enum import Enum
from json.decoder import scanstring  # type: ignore[attr-defined]  # public, yet not in the stubs
from json.encoder import encode_basestring_ascii
from typing import Any, Final, TypeAlias

import msgspec

Json: TypeAlias = Any
"""None, bool, int, float, str, list of Json or dict of str to Json. (A recursive alias costs a cast at every step.)"""

Document: TypeAlias = Mapping[str, Json]

Loads: TypeAlias = Callable[["str | bytes"], Json]
"""Reads a JSON text: ``loads`` or an ``ObjectReader``'s."""


class Absent(Enum):
    """The type of ``ABSENT``: there is no value, which is not null."""

    ABSENT = "absent"


ABSENT: Final = Absent.ABSENT
JsonOrAbsent: TypeAlias = Json
"""A value or ``ABSENT``."""

OUTPUT_VERSION = 1
"""Version of the form in which commands print JSON and YAML (``cli/outputs.schema.json``)."""

MAX_DEPTH = 200
"""Deepest nesting that is read from a peer or a file; Fuel's settings are below 20."""


# Made once: json.dumps makes an encoder for each value.
_CANONICAL_ENCODER = json.JSONEncoder(separators=(",", ":"), allow_nan=False, sort_keys=True)
_COMPACT_ENCODER = json.JSONEncoder(separators=(",", ":"), allow_nan=False)


def _reject_constant(text: str) -> float:
    raise ValueError(f"{text} is not JSON")


def _parse_finite_float(text: str) -> float:
    number = float(text)
    if number in {float("inf"), float("-inf")}:
        raise ValueError(f"number out of range: {text[:40]}")
    return number


def _reject_duplicate_keys(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    found = dict(pairs)
    if len(found) < len(pairs):
        raise ValueError("an object has a key twice")
    return found


_STRICT_DECODER = json.JSONDecoder(parse_constant=_reject_constant, parse_float=_parse_finite_float)
_UNIQUE_KEYS_DECODER = json.JSONDecoder(
    parse_constant=_reject_constant, parse_float=_parse_finite_float, object_pairs_hook=_reject_duplicate_keys
)
_NOT_CACHED = (None, "")
_match_whitespace = re.compile(r"[ \t\n\r]*").match


def loads(text: str | bytes, *, unique_keys: bool = False) -> Json:
    """Return the value of a JSON text (UTF-8, with or without a BOM).

    ``once``: refuse an object with a key twice, of which the last would count; for texts that people write. Raises
    ValueError for that, for texts that are not JSON, for NaN and infinities, for numbers that no double holds, and for
    nesting beyond ``MAX_DEPTH``.
    """
    if isinstance(text, bytes):
        text = text.decode("utf-8-sig")
    try:
        value = (_UNIQUE_KEYS_DECODER if unique_keys else _STRICT_DECODER).decode(text)
    except RecursionError as error:
        raise ValueError("nested too deeply") from error
    check_depth(value)
    return value


def iter_members(text: str, cache: Mapping[str, tuple[Json, str]] | None = None) -> Iterator[tuple[str, Json, str]]:
    """Yield each top-level key of an object's JSON text, its value, and the text of the value alone.

    ``known`` are values with their texts from before: where a key's text is the same, so is the object. A key that
    occurs twice comes twice. Raises ValueError as ``loads`` does, but doesn't check the depth: a caller that
    knows a value's text already needs no check. The caller checks that the text begins with ``{``.
    """
    place = _skip_whitespace(text, _skip_whitespace(text, 0) + 1)
    more = text[place : place + 1] != "}"
    while more:
        if text[place : place + 1] != '"':
            raise json.JSONDecodeError("Expecting property name enclosed in double quotes", text, place)
        key, place = scanstring(text, place + 1, True)
        place = _skip_whitespace(text, place)
        if text[place : place + 1] != ":":
            raise json.JSONDecodeError("Expecting ':' delimiter", text, place)
        start = _skip_whitespace(text, place + 1)
        value, own = cache.get(key, _NOT_CACHED) if cache else _NOT_CACHED
        if own and text.startswith(own, start) and _is_member_end(text, start + len(own)):
            place = start + len(own)
        else:
            try:
                value, place = _STRICT_DECODER.raw_decode(text, start)
            except RecursionError as error:
                raise ValueError("nested too deeply") from error
            own = text[start:place]
        yield key, value, own
        place = _skip_whitespace(text, place)
        more = text[place : place + 1] == ","
        if more:
            place = _skip_whitespace(text, place + 1)
    if text[place : place + 1] != "}":
        raise json.JSONDecodeError("Expecting ',' delimiter", text, place)
    if _skip_whitespace(text, place + 1) != len(text):
        raise json.JSONDecodeError("Extra data", text, place + 1)


class ObjectReader:
    """Reads JSON objects of which each has most members in common with the one before: these are the same values.

    Values are shared between objects, so don't change them. Safe for several threads.
    """

    def __init__(self) -> None:
        self._previous_members: Mapping[str, tuple[Json, str]] = {}

    def loads(self, text: str | bytes) -> Json:
        """Return what ``loads`` returns for the same text, and raise what it raises."""
        if isinstance(text, bytes):
            text = text.decode("utf-8-sig")
        if text[_skip_whitespace(text, 0) : _skip_whitespace(text, 0) + 1] != "{":
            return loads(text)
        known, found = self._previous_members, {}
        for key, value, own in iter_members(text, known):
            if key not in known or value is not known[key][0]:
                check_depth([value])
            found[key] = value, own
        self._previous_members = found
        return {key: value for key, (value, _) in found.items()}


def _is_member_end(text: str, place: int) -> bool:
    """Return whether a member of an object may end here: a text that begins like another number isn't that number."""
    place = _skip_whitespace(text, place)
    return text[place : place + 1] in {",", "}"}


def _skip_whitespace(text: str, place: int) -> int:
    if text[place : place + 1] > " ":  # compact texts have no white space, and the pattern is slow to say so
        return place
    found = _match_whitespace(text, place)
    return found.end() if found else place


def check_depth(value: Json) -> None:
    """Raise ValueError if ``value`` is nested more than ``MAX_DEPTH`` levels deep."""
    # Only containers are followed: documents are mostly leaves.
    level = [value] if isinstance(value, (dict, list)) else []
    for _ in range(MAX_DEPTH):
        level = [
            child
            for item in level
            for child in (item.values() if isinstance(item, dict) else item)
            if isinstance(child, (dict, list))
        ]
        if not level:
            return
    raise ValueError("nested too deeply")


def dumps(value: Json) -> str:
    """Return compact ASCII JSON in the value's own key order; ValueError for NaN and infinities."""
    return _COMPACT_ENCODER.encode(value)


def join_members(texts: Iterable[str]) -> str:
    """Return an object's compact JSON from the ``"key":value`` of its members; they are copied once."""
    parts = [part for text in texts for part in (",", text)]
    return "".join(["{", *parts[1:], "}"])


def compress_json(value: Document) -> bytes:
    """Return an object's JSON text, compressed: how the product's own records are stored."""
    # In chunks, because the text of a report on a thousand nodes takes far more memory than its shared objects.
    compressor = zlib.compressobj()
    compressed = [compressor.compress(chunk.encode("ascii")) for chunk in _iter_chunks(value, depth=3)]
    return b"".join([*compressed, compressor.flush()])


def _iter_chunks(value: Json, depth: int) -> Iterator[str]:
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


def decompress_json(body: bytes) -> dict[str, Json]:
    """Return what ``packed`` made the bytes of, its order of keys included."""
    found: dict[str, Json] = json.loads(zlib.decompress(body))
    return found


def dumps_canonical(value: Json) -> str:
    """Return the same text for all equal values: compact ASCII JSON, keys sorted by code point."""
    return _CANONICAL_ENCODER.encode(value)


def is_json_equal(first: Json, second: Json) -> bool:
    """Return whether two values are equal type for type (``1`` is not ``1.0`` or ``true``), key order aside."""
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
    """Compare two containers that ``==`` considers equal."""
    # Comparing serialisations is ten times faster than a walk in Python. Version 2 ignores object identity.
    with suppress(ValueError):
        if marshal.dumps(first, 2) == marshal.dumps(second, 2):
            return True
    if isinstance(first, dict):
        return all(is_json_equal(value, second[key]) for key, value in first.items())
    return all(map(is_json_equal, first, second))


def is_valid_unicode(text: str) -> bool:
    """Return whether a text can be written in UTF-8: it holds no half of a surrogate pair.

    Such halves come from JSON's ``\\ud800``, and from arguments and names of files that are no UTF-8.
    """
    try:
        text.encode()
    except UnicodeEncodeError:
        return False
    return True


def hash_value(value: Json) -> str:
    """Return the sha256 (hex) of the canonical text of ``value``."""
    return hashlib.sha256(dumps_canonical(value).encode("ascii")).hexdigest()


def combine_digests(digests: Iterable[tuple[str, str]]) -> str:
    """Return a document's digest (hex) from its (key, value digest) pairs in any order."""
    lines = [f"{encode_basestring_ascii(key)}:{digest}\n" for key, digest in sorted(digests)]
    return hashlib.sha256("".join(lines).encode("ascii")).hexdigest()


def hash_document(document: Document) -> str:
    """Return the digest (hex) of a whole document; equal for documents that are ``same``."""
    return combine_digests((key, hash_value(value)) for key, value in document.items())


EMPTY_DIGEST = hash_document({})


def find_changed_paths(
    before: JsonOrAbsent, after: JsonOrAbsent, path: tuple[str, ...] = ()
) -> Iterator[tuple[str, ...]]:
    """Yield the deepest paths at which two values differ. Lists are compared whole."""
    if is_json_equal(before, after):
        return
    if isinstance(before, dict) and isinstance(after, dict):
        for key in {**before, **after}:
            yield from find_changed_paths(before.get(key, ABSENT), after.get(key, ABSENT), (*path, key))
    else:
        yield path
