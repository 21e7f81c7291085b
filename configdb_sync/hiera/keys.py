"""Puppet's key syntax: ``a."b.c".d``."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import TypeAlias

KeyPath: TypeAlias = tuple[str, ...]
"""The keys that lead from the top level of a document to a value."""

_SEGMENT = re.compile(r"""(\s*"[^"]+"\s*|\s*'[^']+'\s*|[^'".]+)""")
_NEEDS_QUOTES = re.compile(r"""['".=]|^\s|\s$|^$""")


def split_key(text: str) -> list[tuple[str, bool]]:
    """Split a dotted key into ``(segment, is_quoted)`` pairs. Raises ``ValueError`` if the key is malformed."""
    if not re.search(r"""['".]""", text):
        return [(text, False)]
    # Segments are at the odd indexes. Only single dots may be between them, and nothing before or after them.
    parts = _SEGMENT.split(text)
    segments = [segment.strip() for segment in parts[1::2]]
    if not segments or parts[0] or parts[-1] or any(separator != "." for separator in parts[2:-1:2]):
        raise ValueError(f"the key {text!r} is malformed")
    return [(segment[1:-1], True) if segment[:1] in {'"', "'"} else (segment, False) for segment in segments]


def format_key(path: Sequence[str]) -> str:
    """Return a key path in Puppet's syntax.

    The syntax has no escapes, so an empty segment, or one with both kinds of quotes, cannot be parsed back.
    """
    return ".".join(map(_quote_if_needed, path))


def _quote_if_needed(segment: str) -> str:
    if not _NEEDS_QUOTES.search(segment):
        return segment
    return f"'{segment}'" if '"' in segment else f'"{segment}"'
