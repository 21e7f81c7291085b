"""Find keys and values in the settings of nodes (U26). No I/O."""

from __future__ import annotations

import fnmatch
import re
import threading
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache, partial

from configdb_sync.basics.common.blocks import BlockMemo
from configdb_sync.basics.common.jsonvalues import ABSENT, Json, JsonOrAbsent, dumps_canonical, is_json_equal, loads
from configdb_sync.basics.common.masking import Masker, contains_mask
from configdb_sync.basics.hiera.keys import KeyPath, get_option_title
from configdb_sync.core.inventory.keys import parse_key
from configdb_sync.core.queries.comparison import group_by_value


@dataclass(frozen=True)
class Pattern:
    """A search for keys and, optionally, values.

    Attributes:
        parts: Globs for the last segments of a key. ``user`` also finds ``rabbit.user``.
        value: A glob for the text of a value or, with ``exact``, the text itself.
        json_value: ``value`` parsed as JSON, or ``ABSENT`` if it is not JSON.
    """

    parts: tuple[str, ...]
    value: str | None = field(default=None, repr=False)
    json_value: JsonOrAbsent = field(default=ABSENT, repr=False)
    exact: bool = False

    def matches_key(self, path: KeyPath) -> bool:
        """Return whether the last segments of a path match, or the name of the service option at that path."""
        if title := self._get_searched_title(path):
            return any(map(_compile_glob(self.parts[0]).fullmatch, (title, title.rpartition("/")[2], path[-1])))
        if len(path) < len(self.parts):
            return False
        suffix = path[len(path) - len(self.parts) :]
        return all(_compile_glob(part).fullmatch(name) for part, name in zip(self.parts, suffix, strict=True))

    def matches_value(self, path: KeyPath, value: Json, masker: Masker) -> bool:
        """Return whether a value matches. Globs never match a secret, which they could reveal letter by letter."""
        if self.value is None:
            return True
        if self.json_value is not ABSENT and is_json_equal(self.json_value, value):
            return True
        if isinstance(value, dict | list):
            return False
        text = value if isinstance(value, str) else dumps_canonical(value)
        if text == self.value or self.exact:
            return text == self.value
        return is_json_equal(masker.mask(path, value), value) and _compile_glob(self.value).fullmatch(text) is not None

    def probes_secret(self, masked_match: KeyMatch) -> bool:
        """Return whether a match tells something about a secret: that its value, or a part of its key, was guessed."""
        suffix = masked_match.path[len(masked_match.path) - len(self.parts) :]
        if title := self._get_searched_title(masked_match.path):
            suffix = (title,)
        is_key_probed = any(part != "*" and contains_mask(name) for part, name in zip(self.parts, suffix, strict=True))
        return is_key_probed or (self.value is not None and contains_mask(masked_match.value))

    def repeats_option(self, path: KeyPath, value: Json) -> bool:
        """Return whether a key is only the mapping around the value of an option, which matches too."""
        return isinstance(value, dict) and "value" in value and bool(self._get_searched_title((*path, "value")))

    def _get_searched_title(self, path: KeyPath) -> str | None:
        return get_option_title(path) if len(self.parts) == 1 else None


@dataclass(frozen=True)
class KeyMatch:
    """A key with one of its values, and the nodes that have it."""

    data_source: str
    path: KeyPath
    value: Json = field(repr=False)
    nodes: tuple[str, ...]


def parse_pattern(key: str | Sequence[str], value: str | None = None, *, exact: bool = False) -> Pattern:
    """Return the pattern for a key whose segments may contain ``*``, ``?`` and ``[...]``.

    With ``exact``, these characters are literal in ``value``. Raises ``SettingsError`` for a malformed key.
    """
    return Pattern(parse_key(key), value, ABSENT if value is None else _parse_json_or_absent(value), exact)


class Search:
    """Searches many documents for a pattern. Blocks that documents share are searched once.

    ``masker`` knows the secrets of all documents that have been searched. Thread-safe.
    """

    def __init__(self, pattern: Pattern, masker: Masker) -> None:
        self._pattern = pattern
        self.masker = masker
        self._lock = threading.Lock()
        self._is_match_by_segment: dict[str, bool] = {}
        self._matches_by_block: BlockMemo[list[tuple[KeyPath, Json]]] = BlockMemo()

    def find_matches(self, data_source: str, document: Mapping[str, Json]) -> Iterator[tuple[KeyPath, Json]]:
        """Yield each matching key of a document with its value. A match does not include its subkeys."""
        with self._lock:
            self.masker = self.masker.with_secrets_in([document])
        for key, block in document.items():
            yield from self._matches_by_block.compute((data_source, key), partial(self._search_block, key), block)

    def _search_block(self, key: str, block: Json) -> list[tuple[KeyPath, Json]]:
        return list(self._find_matches_recursively((), [(key, block)]))

    def _find_matches_recursively(
        self, parent_path: KeyPath, children: Iterable[tuple[str, Json]]
    ) -> Iterator[tuple[KeyPath, Json]]:
        # Most keys do not match, so the last segment is checked first, and that check is cached.
        for key, value in children:
            is_candidate = self._is_match_by_segment.get(key)
            if is_candidate is None:
                is_candidate = key == "value" or _compile_glob(self._pattern.parts[-1]).fullmatch(key) is not None
                self._is_match_by_segment[key] = is_candidate
            if is_candidate:
                path = (*parent_path, key)
                is_match = self._pattern.matches_key(path) and not self._pattern.repeats_option(path, value)
                if is_match and self._pattern.matches_value(path, value, self.masker):
                    yield path, value
            if type(value) is dict:
                yield from self._find_matches_recursively((*parent_path, key), value.items())
            elif type(value) is list:
                yield from self._find_matches_recursively(
                    (*parent_path, key), ((str(index), child) for index, child in enumerate(value))
                )


def group_matches(matches: Iterable[tuple[str, str, KeyPath, Json]]) -> list[KeyMatch]:
    """Group (node ID, data source, key, value) tuples by key and value. A key's rarest value comes first."""
    node_values_by_key = defaultdict(list)
    for node_id, data_source, path, value in matches:
        node_values_by_key[data_source, path].append((node_id, value))
    return [
        KeyMatch(data_source, path, group.value, group.nodes)
        for (data_source, path), node_values in node_values_by_key.items()
        for group in group_by_value(node_values)
    ]


@lru_cache(maxsize=100)
def _compile_glob(text: str) -> re.Pattern[str]:
    return re.compile(fnmatch.translate(text))


def _parse_json_or_absent(text: str) -> JsonOrAbsent:
    try:
        return loads(text)
    except ValueError:
        return ABSENT
