"""Path templates with Hiera placeholders, such as ``override/node/%{::fqdn}``.

Variables are supported: ``%{fqdn}``, ``%{::fqdn}`` and dotted paths such as ``%{network_metadata.vips.0}``. Functions
such as ``%{hiera('x')}`` are rejected. Unlike in Hiera, an unknown variable is an error, because omitting the variable
would produce the path of a different file.
"""

import re
import unicodedata
from collections.abc import Mapping
from dataclasses import dataclass
from functools import lru_cache

from configdb_sync.basics.common.jsonvalues import Json

_PLACEHOLDER = re.compile(r"%\{\s*(?:::)?([^{}]*?)\s*\}")
_VARIABLE = re.compile(r"[A-Za-z_]\w*(?:\.\w[\w-]*)*", re.ASCII)
_CONTROL_CATEGORIES = frozenset({"Cc", "Cs", "Zl", "Zp"})


@dataclass(frozen=True)
class PathTemplate:
    """A parsed path template, stored as alternating literal text (even indexes) and fact names (odd indexes)."""

    parts: tuple[str, ...]

    @property
    def facts(self) -> tuple[str, ...]:
        """The names of the facts in the template's placeholders, from left to right."""
        return self.parts[1::2]

    @property
    def literal_length(self) -> int:
        """The number of characters in the template, excluding its ``%{...}`` placeholders."""
        return sum(map(len, self.parts[::2]))

    def __str__(self) -> str:
        return "".join(f"%{{{part}}}" if index % 2 else part for index, part in enumerate(self.parts))


@lru_cache(maxsize=1024)
def parse(text: str) -> PathTemplate:
    """Parse a path. Raises ``ValueError`` for an invalid placeholder."""
    parts = _PLACEHOLDER.split(text)
    for name in parts[1::2]:
        if not _VARIABLE.fullmatch(name):
            raise ValueError(f"%{{{name}}} is not a variable; Hiera functions are not supported here")
    if any("%{" in literal for literal in parts[::2]):
        raise ValueError("a placeholder is not closed")
    return PathTemplate(tuple(parts))


def expand(template: PathTemplate, facts: Mapping[str, Json]) -> str:
    """Return the path for a node with the given facts.

    Raises ``ValueError`` if a fact is missing or unusable. The message omits the fact's value, which may be a password.
    """
    parts = list(template.parts)
    for index in range(1, len(parts), 2):
        parts[index] = _format_fact_for_path(parts[index], facts)
    path = "".join(parts)
    if any(segment in {"", ".", ".."} for segment in path.split("/")):
        raise ValueError(f"the path {str(template)!r} has an empty, '.' or '..' segment on this node")
    return path


def has_control_characters(text: str) -> bool:
    """Return whether ``text`` contains control characters, line breaks or surrogates."""
    return any(unicodedata.category(char) in _CONTROL_CATEGORIES for char in text)


def _format_fact_for_path(name: str, facts: Mapping[str, Json]) -> str:
    value = _look_up_fact(name, facts)
    if value is None:
        raise ValueError(f"the node has no fact {name!r}")
    if isinstance(value, int):
        value = str(value).lower()  # This also covers true and false.
    if not isinstance(value, str):
        raise ValueError(f"the fact {name!r} is not a string or integer")
    if not value or value in {".", ".."} or "/" in value or "\\" in value or has_control_characters(value):
        raise ValueError(f"the fact {name!r} cannot be used in a file name")
    return value


def _look_up_fact(name: str, facts: Mapping[str, Json]) -> Json:
    if name in facts:
        return facts[name]
    value: Json = facts
    for segment in name.split("."):
        if isinstance(value, Mapping):
            value = value.get(segment)
        elif isinstance(value, list) and segment.isascii() and segment.isdigit() and len(segment) < 10:
            value = value[int(segment)] if int(segment) < len(value) else None
        else:
            return None
    return value
