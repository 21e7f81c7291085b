"""Reserved names in ConfigDB, and helpers that sort and format names."""

from __future__ import annotations

import difflib
import hashlib
import re
from collections.abc import Iterable
from functools import lru_cache
from urllib.parse import quote_from_bytes

MAX_NAME_LENGTH = 128
"""The longest name or level value that ConfigDB stores. This is the width of tuning-box's columns."""

MAX_TENANT_ID_LENGTH = 255
"""The maximum length of a tenant ID, in Unicode code points."""

CONFIGURATION_KEY = "configuration"
"""The Hiera key that holds service options, as ``configuration.<resource type>.<title>.<parameter>``."""

BOOKKEEPING_DATA_SOURCE = "bookkeeping"
"""The reserved data source in which configdb-sync stores its internal documents.

It holds the rules, each node's list of rendered blocks (its *ledger*), the node index and the sync record digests. It
does not correspond to a file or belong to a tenant.
"""

HISTORY_DATA_SOURCE = "bookkeeping-history"
"""The reserved data source that holds an environment's older changes. See ``core.overrides.archive``."""

INTERNAL_DATA_SOURCES = frozenset({BOOKKEEPING_DATA_SOURCE, HISTORY_DATA_SOURCE})

NAILGUN_CONFIGDB_PATH = "/api/v1/config"
"""The URL path at which Nailgun serves the tuning-box API."""

RENDERED_HEADER = "X-Configdb-Rendered"
"""A request header for the embedded server. If set to ``include``, blocks rendered from rules are included."""

PURGE_COMMENT = "rules of a purged tenant erased"
"""A write to an internal data source with this comment makes the embedded server delete earlier versions."""

HIERARCHY_KEY = "/hierarchy"
"""The key that holds the Hiera hierarchy in a node's bookkeeping document.

The leading slash prevents a collision with a data source name.
"""

LevelPath = tuple[tuple[str, str], ...]
"""``(level, value)`` pairs, outermost first, such as ``(("nodes", "46"),)``. The root is ``()``."""

_DIGEST_LENGTH = 32
_SAME_LETTERS_SIMILARITY = 0.9
_MAX_SUGGESTIONS = 5
_DIGITS = re.compile(r"([0-9]+)")


class Note(str):
    """An informational line of output, as opposed to a result or an error. ``--quiet`` suppresses it."""

    __slots__ = ()


def find_similar_names(name: str, candidates: Iterable[str], min_similarity: float = 0.6) -> dict[str, float]:
    """Return likely corrections for a misspelled name, best match first, each with a similarity from 0 to 1."""
    names = list(dict.fromkeys(candidates))
    matches = difflib.get_close_matches(name, names, _MAX_SUGGESTIONS, min_similarity)
    similarities = {match: difflib.SequenceMatcher(None, match, name).ratio() for match in matches}
    # difflib looks for common substrings, so it misses short words with swapped letters or a different case.
    letters = sorted(name.casefold())
    for candidate in names:
        if len(candidate) == len(name) and sorted(candidate.casefold()) == letters:
            similarities[candidate] = max(similarities.get(candidate, 0), _SAME_LETTERS_SIMILARITY)
    return dict(sorted(similarities.items(), key=lambda item: -item[1])[:_MAX_SUGGESTIONS])


def suggest_names(name: str, candidates: Iterable[str]) -> str:
    """Return ``did you mean a or b? `` for a misspelled name, or an empty string if no candidate is similar."""
    matches = find_similar_names(name, candidates)
    return f"did you mean {' or '.join(matches)}? " if matches else ""


def format_names(names: Iterable[str]) -> str:
    """Join names with commas. If there are more than ten, show the first ten and the total number of names."""
    name_list = list(names)
    if len(name_list) <= 10:
        return ", ".join(name_list)
    return f"{', '.join(name_list[:10])}, ... ({len(name_list)})"


def format_component_name(tenant_id: str, environment_id: int) -> str:
    """Return the name of a tenant's ConfigDB component, as ``<tenant>/<environment>``.

    The component groups the data sources that the tenant owns in the environment.

    A name longer than ``MAX_NAME_LENGTH`` is truncated and ends with a digest of the full name.
    """
    name = f"{tenant_id}/{environment_id}"
    if len(name) <= MAX_NAME_LENGTH:
        return name
    digest = hashlib.sha256(name.encode()).hexdigest()[:_DIGEST_LENGTH]
    return f"{name[: MAX_NAME_LENGTH - _DIGEST_LENGTH - 1]}~{digest}"


def format_bookkeeping_component_name(environment_id: int) -> str:
    """Return the name of the ConfigDB component that holds the ``bookkeeping`` data source.

    That data source stores configdb-sync's internal documents. The component name starts with a slash, which
    distinguishes it from the names of tenant components.
    """
    return f"/configdb-sync/{environment_id}"


def format_extra_component_name(data_source: str, environment_id: int) -> str:
    """Return the name of a ConfigDB component that holds a single, newly added data source.

    A component is a group of data sources. Some servers cannot modify an existing component, so each new data source
    needs its own. To stay within the length limit, the component is named after a digest of the data source name:
    ``/configdb-sync/extra-<digest>/<environment>``.
    """
    digest = hashlib.sha256(data_source.encode()).hexdigest()[:_DIGEST_LENGTH]
    return f"/configdb-sync/extra-{digest}/{environment_id}"


def format_level_path(levels: Iterable[tuple[str, str]]) -> str:
    """Format a level path as ConfigDB does: ``/cluster/c1/nodes/n1/``, or ``/`` for the root."""
    return "/" + "".join(f"{name}/{value}/" for name, value in levels)


def parse_level_path(path: str) -> LevelPath:
    """Parse a path such as ``/nodes/n1/`` into ``(level, value)`` pairs. Names and values never contain a slash."""
    segments = path.strip("/").split("/") if path != "/" else []
    return tuple(zip(segments[::2], segments[1::2], strict=True))


def natural_sort_key(name: str) -> tuple[tuple[str | tuple[int, str], ...], str]:
    """Return a sort key that orders numbers by value, so that ``2`` comes before ``10``.

    Numbers sort before other names. Names with the same numeric value, such as ``07`` and ``7``, never tie, so their
    order does not depend on the input order.
    """
    chunks = _DIGITS.split(name)
    return tuple(_numeric_sort_key(chunk) if index % 2 else chunk for index, chunk in enumerate(chunks)), name


def _numeric_sort_key(digits: str) -> tuple[int, str]:
    # int() rejects strings with thousands of digits.
    significant_digits = digits.lstrip("0")
    return len(significant_digits), significant_digits


def sanitize_line(text: str, max_length: int | None = None) -> str:
    """Escape unprintable characters so that the text stays on one line, and truncate it to ``max_length``."""
    escaped_text = "".join(character if character.isprintable() else _escape_character(character) for character in text)
    return (
        escaped_text if max_length is None or len(escaped_text) <= max_length else f"{escaped_text[: max_length - 1]}…"
    )


def _escape_character(character: str) -> str:
    code_point = ord(character)
    return f"\\u{code_point:04x}" if code_point < 0x10000 else f"\\U{code_point:08x}"


@lru_cache(maxsize=1024)  # a response repeats its tenant's name in several links
def percent_encode(text: str) -> str:
    """Percent-encode a URL path segment or query value.

    The segments ``.`` and ``..`` are encoded too, because HTTP clients would otherwise resolve them as relative paths.
    """
    if text in {".", ".."}:
        return text.replace(".", "%2E")
    return quote_from_bytes(text.encode("utf-8"), safe="~")
