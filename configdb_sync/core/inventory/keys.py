"""Parse key paths, and use them to read or replace nested values."""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Protocol

from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent, is_valid_unicode
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.common.secret_patterns import may_be_secret
from configdb_sync.basics.common.suggestions import find_similar_names
from configdb_sync.basics.hiera.keys import KeyPath, format_key, get_option_title, parse_option_key, split_key
from configdb_sync.basics.hiera.option_files import FILE_NAMES
from configdb_sync.errors import SettingsError

_SYNTAX_HINT = 'separate segments with dots (a.b), and quote a segment that contains a dot (a."b.c")'
_ASSIGNMENT = re.compile(r"""((?:"[^"]*"|'[^']*'|[^='"])+)=(.*)""", re.DOTALL)
_GUESSED_OPTION = re.compile(
    r"(?P<service>[\w-]+)(\.conf|\.ini)?+[.:/](?P<section>[\w-]+)[.:/](?P<name>[\w-]+)(\.value)?"
)
_MAX_SEGMENTS = 50
_MAX_SUGGESTIONS = 5
_MIN_SIMILARITY = 0.7
_OTHER_BLOCK_SCORE = 0.5


class NotAMappingError(ValueError):
    """A key path cannot be followed, because one of its parents is a list or a scalar."""


def parse_key(key: str | Sequence[str]) -> KeyPath:
    """Parse a key into a tuple of path segments.

    The key can be a dotted path (``a."b.c".d``), a service option (``nova.conf:DEFAULT/debug``), or a sequence of
    literal segments. Raises ``SettingsError`` if the key is empty or malformed.
    """
    if isinstance(key, str):
        try:
            path = parse_option_key(key) or tuple(segment for segment, _ in split_key(key))
        except ValueError as error:
            raise SettingsError(str(error), hint=_SYNTAX_HINT) from None
        if not all(segment.strip() for segment in path):
            raise SettingsError(f"the key {key!r} is empty or has an empty segment", hint=_SYNTAX_HINT)
    else:
        path = tuple(key)
    if not 0 < len(path) <= _MAX_SEGMENTS:
        raise SettingsError(f"the key has {len(path)} segments", hint=f"use 1 to {_MAX_SEGMENTS} segments")
    if not all(isinstance(segment, str) and is_valid_unicode(segment) and "\0" not in segment for segment in path):
        raise SettingsError(f"the key {key!a} contains a NUL character or is not UTF-8 text", hint=_SYNTAX_HINT)
    return path


def parse_assignment(text: str) -> tuple[KeyPath, str]:
    """Split ``KEY=VALUE`` at the first ``=`` outside quotes. Raises ``SettingsError``, which never shows the value."""
    match = _ASSIGNMENT.fullmatch(text)
    if match is None:
        raise SettingsError("an argument is not of the form KEY=VALUE", hint="for example: debug=true")
    return parse_key(match[1]), match[2]


def is_prefix(prefix: KeyPath, path: KeyPath) -> bool:
    """Return whether ``path`` equals ``prefix`` or lies below it."""
    return path[: len(prefix)] == prefix


def is_overlapping(first: KeyPath, second: KeyPath) -> bool:
    """Return whether either path is a prefix of the other."""
    return is_prefix(first, second) or is_prefix(second, first)


def overlaps_any(path: KeyPath, others: Iterable[KeyPath]) -> bool:
    """Return whether ``path`` overlaps one of ``others``."""
    return any(is_overlapping(path, other) for other in others)


class _HasKey(Protocol):
    @property
    def key(self) -> KeyPath: ...


class KeyIndex[T: _HasKey]:
    """Finds the items that concern a path without visiting the others, because a node may have thousands of rules.

    The results are in the order of the items.
    """

    def __init__(self, items: Iterable[T]) -> None:
        self._items = list(items)
        self._at: dict[KeyPath, list[int]] = defaultdict(list)
        self._below: dict[KeyPath, list[int]] = defaultdict(list)
        for position, item in enumerate(self._items):
            self._at[item.key].append(position)
            for length in range(len(item.key)):
                self._below[item.key[:length]].append(position)

    def find_containing(self, path: KeyPath) -> list[T]:
        """Return the items whose key is ``path`` or one of its parents."""
        return self._select(path, ())

    def find_overlapping(self, path: KeyPath) -> list[T]:
        """Return the items whose key is ``path``, one of its parents, or below it."""
        return self._select(path, self._below.get(path, ()))

    def _select(self, path: KeyPath, others: Iterable[int]) -> list[T]:
        parents = (position for length in range(len(path) + 1) for position in self._at.get(path[:length], ()))
        return [self._items[position] for position in sorted([*parents, *others])]


def get_value(data: JsonOrAbsent, path: KeyPath) -> JsonOrAbsent:
    """Return the value at ``path``, or ``ABSENT`` if there is none. A path cannot index into a list."""
    for segment in path:
        if data is ABSENT or not isinstance(data, (dict, Mapping)):
            return ABSENT
        data = data.get(segment, ABSENT)
    return data


def replace_value(data: JsonOrAbsent, path: KeyPath, value: JsonOrAbsent) -> JsonOrAbsent:
    """Return a copy of ``data`` with ``value`` at ``path``; ``ABSENT`` removes the key.

    Missing and null parents become mappings. Raises ``NotAMappingError`` if a parent has any other type.
    """
    if not path:
        return value
    if value is ABSENT and get_value(data, path) is ABSENT:
        return data
    if data is ABSENT or data is None:
        data = {}
    if not isinstance(data, dict):
        raise NotAMappingError
    child = replace_value(data.get(path[0], ABSENT), path[1:], value)
    if child is ABSENT:
        return {key: sibling for key, sibling in data.items() if key != path[0]}
    return {**data, path[0]: child}


def nest_value(key: KeyPath, value: JsonOrAbsent) -> Document:
    """Return a document that has only this key."""
    document: Document = {} if value is ABSENT else replace_value({}, key, value)
    return document


def iter_leaves(data: Json, path: KeyPath = ()) -> Iterator[tuple[KeyPath, Json]]:
    """Yield ``(path, value)`` for every scalar, list and empty mapping in ``data``."""
    if isinstance(data, dict) and data:
        for key, child in data.items():
            yield from iter_leaves(child, (*path, key))
    else:
        yield path, data


def guess_option_key(path: KeyPath) -> str | None:
    """Return the correct spelling of a service option that was written as a dotted key, or None.

    For example, ``heat.DEFAULT.debug`` probably means ``heat.conf:DEFAULT/debug``.
    """
    if match := _GUESSED_OPTION.fullmatch(".".join(path)):
        for resource_type, file_name in FILE_NAMES.items():
            if match["service"] in {resource_type, resource_type.removesuffix("_config"), file_name.partition(".")[0]}:
                return format_key((CONFIGURATION_KEY, resource_type, f"{match['section']}/{match['name']}", "value"))
    return None


def join_dotted_segments(document: Document, path: KeyPath) -> KeyPath | None:
    """Return ``path`` with the segments joined that form one name in the document, or None if there are none.

    >>> join_dotted_segments({"sysctl": {"net.ipv4.ip_forward": 0}}, ("sysctl", "net", "ipv4", "ip_forward"))
    ('sysctl', 'net.ipv4.ip_forward')
    """
    joined: KeyPath = ()
    parent, rest = document, path
    while isinstance(parent, Mapping) and rest:
        names = {".".join(rest[:length]): length for length in range(1, len(rest) + 1)}
        # A short name that leads nowhere, such as `net` beside `net.ipv4.ip_forward`, must not end the search.
        matches = [name for name in names if name in parent]
        if not matches or get_value(parent, rest) is not ABSENT:
            break
        name = matches[-1]
        parent, joined, rest = parent[name], (*joined, name), rest[names[name] :]
    return (*joined, *rest) if len(joined) + len(rest) < len(path) else None


def suggest_keys(documents: Iterable[Document], path: KeyPath) -> list[str]:
    """Return up to five keys that resemble ``path``, the closest first.

    A key is suggested if one of its segments is spelled slightly differently, or if it has the same name under another
    top-level key. Service options with the same name are suggested too. For a service option in the wrong notation,
    such as ``heat.DEFAULT.debug``, the first suggestion is the correct notation.

    >>> suggest_keys([{"debug": False, "verbose": True}], ("degub",))
    ['debug']
    >>> suggest_keys([{"rabbit": {"user": "nova"}}], ("user",))
    ['rabbit.user']
    """
    scores: dict[KeyPath, float] = {}
    guessed_option = guess_option_key(path)
    for document in documents:
        if path[2:] and isinstance(get_value(document, path[:-1]), Mapping):
            guessed_option = None
        scores.update(_find_similar_spellings(document, path))
        if joined := join_dotted_segments(document, path):
            scores[joined] = 1
        for candidate in _find_keys_with_same_name(document, path):
            scores.setdefault(candidate, _OTHER_BLOCK_SCORE)
    if guessed_option:
        scores[parse_key(guessed_option)] = 1
    ranked_paths = sorted(scores, key=lambda candidate: (-scores[candidate], candidate))
    return [format_key(candidate) for candidate in ranked_paths[:_MAX_SUGGESTIONS]]


def _find_similar_spellings(document: Document, path: KeyPath) -> Iterator[tuple[KeyPath, float]]:
    """Yield ``(key, similarity)`` for each existing key that differs from ``path`` in one similarly spelled segment."""
    for depth, segment in enumerate(path):
        parent = get_value(document, path[:depth])
        if not isinstance(parent, Mapping):
            return
        for name, similarity in find_similar_names(segment, parent, _MIN_SIMILARITY).items():
            candidate = (*path[:depth], name, *path[depth + 1 :])
            if get_value(document, candidate) is not ABSENT and not may_be_secret(name):
                yield candidate, similarity


def _find_keys_with_same_name(document: Document, path: KeyPath) -> Iterator[KeyPath]:
    """Yield the service options and keys in other blocks whose name equals the last segment of ``path``."""
    option_name = get_option_title(path) or path[-1]
    for option, _ in iter_leaves(document.get(CONFIGURATION_KEY), (CONFIGURATION_KEY,)):
        title = get_option_title(option)
        if title and title.endswith(f"/{option_name}"):
            yield option
    for top_key, top_value in document.items():
        candidate = (top_key, path[-1])
        if isinstance(top_value, dict) and path[-1] in top_value and candidate != path:
            yield candidate
