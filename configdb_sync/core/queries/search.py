"""Search node settings for keys and values.

This module performs no I/O.
"""

import fnmatch
import re
from collections.abc import Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property, lru_cache, partial

from configdb_sync.basics.common.blocks import BlockMemo
from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.jsonvalues import (
    ABSENT,
    Document,
    Json,
    JsonOrAbsent,
    dumps_canonical,
    is_json_equal,
    loads,
)
from configdb_sync.basics.common.masking import Masker, contains_mask
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.common.secret_patterns import list_spellings
from configdb_sync.basics.hiera.keys import OPTION_PARAMETERS, KeyPath, format_option_key
from configdb_sync.core.inventory.keys import parse_key
from configdb_sync.core.queries.comparison import group_by_value


@dataclass(frozen=True)
class Pattern:
    """A search pattern for keys and, optionally, values.

    Attributes:
        parts: The segments of a case-insensitive glob that may match anywhere in a key. ``*`` also matches dots.
        value: A glob that the value must match. If ``exact`` is true, it is a literal text that the value must contain.
        json_value: ``value`` parsed as JSON, or ``ABSENT`` if it is not valid JSON.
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
        """A lowercase substring of the pattern. For speed, the search skips keys whose names do not contain it.

        The parameters of a service option, such as ``value``, are not skipped, because they can also match by the name
        of their option.
        """
        *_, last_literal = re.split(r"[.*?\]]", self._glob.lower())
        return last_literal if self.value is None and last_literal.isascii() else ""

    def matches_key(self, path: KeyPath) -> bool:
        """Return whether the pattern occurs in a key, written as ``rabbit.user`` or as ``nova.conf:DEFAULT/debug``.

        In a search by key alone, the match must extend into the last segment of the key. For example, ``rabbit``
        matches the ``rabbit`` key but not ``rabbit.user``, whereas ``rabbit.*`` matches ``rabbit.user``. This avoids
        duplicate results, because a matching mapping is already displayed with all of its subkeys.

        If the pattern also specifies a value, the match can be anywhere in the key, so ``rabbit`` does match
        ``rabbit.user``.
        """
        is_option = _is_option_parameter(path)
        if is_option and self._anywhere.fullmatch(format_option_key(path) or ""):
            return True
        text = ".".join(path)
        if not self._anywhere.fullmatch(text):
            return False
        key_name = ".".join(path[-2:]) if is_option else path[-1]
        ends = range(len(text), len(text) - max(len(key_name), 1), -1)
        return self.value is not None or any(self._at_end.fullmatch(text, 0, end) for end in ends)

    def matches_value(self, path: KeyPath, value: Json, masker: Masker) -> bool:
        """Return whether a value matches the pattern.

        Wildcards never match a secret, because they could be used to guess it one character at a time.
        """
        if self.value is None:
            return True
        if self.json_value is not ABSENT and is_json_equal(self.json_value, value):
            return True
        if isinstance(value, dict | list):
            return self.exact and self.is_in_text(path[-1])
        text = value if isinstance(value, str) else dumps_canonical(value)
        if self.exact:
            return self.is_in_text(text) or self.is_in_text(path[-1])
        if text == self.value:
            return True
        return _compile_glob(self.value).fullmatch(text) is not None and is_json_equal(masker.mask(path, value), value)

    @cached_property
    def spellings(self) -> set[str]:
        """The forms in which a literal ``value`` is searched for, such as percent-encoded in a URL."""
        return list_spellings(self.value) if self.exact and self.value else set()

    def is_in_text(self, text: str) -> bool:
        """Return whether a text contains the literal ``value``."""
        return text == self.value or any(spelling in text for spelling in self.spellings)

    def repeats_option(self, path: KeyPath, value: Json) -> bool:
        """Return whether listing this key would duplicate the search result for a service option.

        Hiera stores an option as a mapping, such as ``{value: true, ensure: present}``. The search already lists
        ``value``, so the mapping itself and ``ensure: present`` are treated as duplicates.
        """
        if isinstance(value, dict):
            return bool(value) and all(_is_option_parameter((*path, name)) for name in value)
        return _is_option_parameter(path) and (path[-1], value) == ("ensure", "present") and "ensure" not in self._glob

    def probes_secret(self, masked_match: KeyMatch) -> bool:
        """Return whether showing a match would let the user confirm a guess about a secret.

        For example, if a search for the value ``abc`` listed ``rabbit.password``, the user would know the password even
        though it is masked. A secret that is part of a key name can be guessed in the same way.
        """
        if self.value is not None and contains_mask(masked_match.value):
            return True
        if not contains_mask(list(masked_match.path)):
            return False
        # Replace each secret with NUL, which only a wildcard can match. A match through * reveals nothing, whereas a
        # match through ? or [...] depends on the secret.
        opaque_path = tuple("\0" if contains_mask(name) else name for name in masked_match.path)
        return "?" in self._glob or "[" in self._glob or not self.matches_key(opaque_path)


@dataclass(frozen=True)
class KeyMatch:
    """A matching key, one of its values, and the nodes that have that value."""

    data_source: str
    path: KeyPath
    value: Json = field(repr=False)
    nodes: tuple[str, ...]


def parse_pattern(key: str | Sequence[str], value: str | None = None, *, exact: bool = False) -> Pattern:
    """Parse a search pattern. ``key`` and ``value`` may contain the wildcards ``*``, ``?`` and ``[...]``.

    If ``exact`` is true, ``value`` is a literal text. Raises ``SettingsError`` if the key is malformed.
    """
    return Pattern(parse_key(key), value, ABSENT if value is None else _parse_json_or_absent(value), exact)


class Search:
    """A search for one pattern in many documents.

    A block that several documents share is searched only once. ``masker`` collects the secrets of all documents
    searched so far.
    """

    def __init__(self, pattern: Pattern, masker: Masker) -> None:
        self._pattern = pattern
        self.masker = masker.with_secrets(values=pattern.spellings) if pattern.spellings else masker
        self._latest: dict[Hashable, tuple[Document, dict[str, list[tuple[KeyPath, Json]]]]] = {}
        self._matches_by_block: BlockMemo[list[tuple[KeyPath, Json]]] = BlockMemo()

    def find_matches(self, series: Hashable, document: Document) -> list[tuple[KeyPath, Json]]:
        """Return each matching key of a document with its value. A subkey is included only if it also matches.

        ``series`` is the same for similar documents, such as one data source on different nodes.
        """
        # Most blocks are the same objects as in the series' previous document, so they reveal nothing new.
        previous, matches = self._latest.get(series, ({}, {}))
        new_blocks = {key: block for key, block in document.items() if previous.get(key, ABSENT) is not block}
        self.masker = self.masker.with_secrets_in([new_blocks])
        for key, block in new_blocks.items():
            matches[key] = self._matches_by_block.compute((series, key), partial(self._search_block, key), block)
        self._latest[series] = document, matches
        return [match for key in document for match in matches[key]]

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
                    # Skip the children. Otherwise the pattern [5] would match both the list [5] and, as a glob, its
                    # item.
                    continue
            if type(value) is dict:
                yield from self._find_matches_recursively(path, value.items())
            elif type(value) is list:
                yield from self._find_matches_recursively(
                    path, ((str(index), child) for index, child in enumerate(value))
                )


def group_matches(matches: Iterable[tuple[str, str, KeyPath, Json]]) -> list[KeyMatch]:
    """Group (node ID, data source, key, value) tuples by key and value.

    For each key, the value found on the fewest nodes comes first.
    """
    node_values_by_key = group_pairs(((source, path), (node_id, value)) for node_id, source, path, value in matches)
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
