"""Find keys and values in the settings of nodes (U26). No I/O."""

from __future__ import annotations

import fnmatch
import re
import threading
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property, lru_cache, partial

from configdb_sync.basics.common.blocks import BlockMemo
from configdb_sync.basics.common.jsonvalues import ABSENT, Json, JsonOrAbsent, dumps_canonical, is_json_equal, loads
from configdb_sync.basics.common.masking import Masker, contains_mask
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import OPTION_PARAMETERS, KeyPath, format_option_key
from configdb_sync.core.inventory.keys import parse_key
from configdb_sync.core.queries.comparison import group_by_value


@dataclass(frozen=True)
class Pattern:
    """A search for keys and, optionally, values.

    Attributes:
        parts: The segments of a glob for any part of a key, in which ``*`` matches dots too. Case is ignored.
        value: A glob for the text of a value or, with ``exact``, the text itself.
        json_value: ``value`` parsed as JSON, or ``ABSENT`` if it is not JSON.
    """

    parts: tuple[str, ...]
    value: str | None = field(default=None, repr=False)
    json_value: JsonOrAbsent = field(default=ABSENT, repr=False)
    exact: bool = False

    @cached_property
    def _glob(self) -> str:
        return format_option_key(self.parts) or ".".join(self.parts)

    @cached_property
    def _anywhere(self) -> re.Pattern[str]:
        return _compile_glob(f"*{self._glob}*", re.IGNORECASE)

    @cached_property
    def _at_end(self) -> re.Pattern[str]:
        return _compile_glob(f"*{self._glob}", re.IGNORECASE)

    @cached_property
    def required_text(self) -> str:
        """Text that the name of every matching key contains in lower case, unless it is a parameter of an option."""
        *_, last_literal = re.split(r"[.*?\]]", self._glob.lower())
        return last_literal if self.value is None and last_literal.isascii() else ""

    def matches_key(self, path: KeyPath) -> bool:
        """Return whether the pattern occurs in a key's dotted path, or in its form as a service option.

        The value of a matching mapping shows everything in it. So unless a value is searched for, a key in it matches
        only if the pattern reaches the key's own name: ``rabbit`` finds ``rabbit``, and ``rabbit.*`` its keys.
        """
        is_option = _is_option_parameter(path)
        if is_option and self._anywhere.fullmatch(format_option_key(path) or ""):
            return True
        text = ".".join(path)
        if not self._anywhere.fullmatch(text):
            return False
        own_name = ".".join(path[-2:]) if is_option else path[-1]
        ends = range(len(text), len(text) - max(len(own_name), 1), -1)
        return self.value is not None or any(self._at_end.fullmatch(text, 0, end) for end in ends)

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

    def repeats_option(self, path: KeyPath, value: Json) -> bool:
        """Return whether a key adds nothing to an option's own row: the mapping around it, or that it is present."""
        if isinstance(value, dict):
            return bool(value) and all(_is_option_parameter((*path, name)) for name in value)
        return _is_option_parameter(path) and (path[-1], value) == ("ensure", "present") and "ensure" not in self._glob

    def probes_secret(self, masked_match: KeyMatch) -> bool:
        """Return whether a match tells something about a secret: that its value, or a part of its key, was guessed."""
        if self.value is not None and contains_mask(masked_match.value):
            return True
        if not contains_mask(list(masked_match.path)):
            return False
        # No pattern contains NUL, so only a wildcard can match it. Of these, only * matches whatever the secret is.
        opaque_path = tuple("\0" if contains_mask(name) else name for name in masked_match.path)
        return "?" in self._glob or "[" in self._glob or not self.matches_key(opaque_path)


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
        pattern, required_text = self._pattern, self._pattern.required_text
        for key, value in children:
            path = (*parent_path, key)
            # Most keys do not match, and this rules them out without building their dotted path.
            is_candidate = required_text in key.lower() or key in OPTION_PARAMETERS
            is_match = is_candidate and pattern.matches_key(path) and not pattern.repeats_option(path, value)
            if is_match and pattern.matches_value(path, value, self.masker):
                yield path, value
                if pattern.value is not None:
                    continue  # The value [5] is also a glob for its own item.
            if type(value) is dict:
                yield from self._find_matches_recursively(path, value.items())
            elif type(value) is list:
                yield from self._find_matches_recursively(
                    path, ((str(index), child) for index, child in enumerate(value))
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


def _is_option_parameter(path: KeyPath) -> bool:
    return path[0] == CONFIGURATION_KEY and len(path) == 4 and path[3] in OPTION_PARAMETERS


@lru_cache(maxsize=100)
def _compile_glob(text: str, flags: int = 0) -> re.Pattern[str]:
    return re.compile(fnmatch.translate(text), flags)


def _parse_json_or_absent(text: str) -> JsonOrAbsent:
    try:
        return loads(text)
    except ValueError:
        return ABSENT
