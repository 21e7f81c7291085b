"""The comment line that marks a file while it contains overrides (U36).

An editor keeps the line, and a program that writes the whole file drops it. It names keys but no values, so that the
overrides can be found even if every record of them is lost.
"""

from __future__ import annotations

import json
from codecs import BOM_UTF8
from collections.abc import Iterator

import msgspec

from configdb_sync.basics.hiera.keys import KeyPath

_PREFIX = b"# Overridden by configdb-sync (keep this line): "


class Marker(msgspec.Struct, frozen=True, omit_defaults=True):
    """The keys whose own value an override has ``changed`` or removed, and those that it has ``added``.

    Those that are ``unknown`` may have the same value from Fuel by now, so their own value must not return unasked.
    """

    changed: tuple[KeyPath, ...] = ()
    added: tuple[KeyPath, ...] = ()
    unknown: tuple[KeyPath, ...] = ()

    @property
    def keys(self) -> tuple[KeyPath, ...]:
        """All overridden keys."""
        return (*self.changed, *self.added)


def read_marker(raw: bytes) -> Marker | None:
    """Return the marker in a file's content, or None. A malformed one has no keys, but shows that the line was kept."""
    text = raw.removeprefix(BOM_UTF8)
    line = _find_marker_line(text)
    if line is None:
        return None
    try:
        marker = msgspec.convert(json.loads(text[line].removeprefix(_PREFIX)), Marker)
    except (ValueError, msgspec.ValidationError, RecursionError):
        return Marker()
    return marker if all((*marker.keys, *marker.unknown)) else Marker()


def replace_marker(raw: bytes, marker: Marker | None) -> bytes:
    """Return a file's content with ``marker`` as its first line, or without a marker."""
    bom = BOM_UTF8 if raw.startswith(BOM_UTF8) else b""
    text = b"".join(_iter_unmarked_parts(raw.removeprefix(bom)))
    if marker is None:
        return bom + text
    # The first test only saves time; see ``_find_marker_line``.
    newline = b"\r\n" if b"\r" in text and b"\r\n" in text else b"\n"
    # JSON escapes everything but printable ASCII, so no key can end the comment.
    return bom + _PREFIX + json.dumps(msgspec.to_builtins(marker)).encode("ascii") + newline + text


def _iter_unmarked_parts(text: bytes) -> Iterator[bytes]:
    """Yield the parts of a file's content before, between and after its marker lines."""
    start = 0
    while line := _find_marker_line(text, start):
        yield text[start : line.start]
        start = line.stop
    yield text[start:]


def _find_marker_line(text: bytes, start: int = 0) -> slice | None:
    """Return the position of the next marker line, including its newline. A line must begin at ``start``."""
    # Fuel's files have few comments, and searching for one byte is many times faster than for a text or a pattern.
    start = text.find(b"#", start)
    if start < 0:
        return None
    if not (start == 0 and text.startswith(_PREFIX)):
        preceding_newline = text.find(b"\n" + _PREFIX, max(start - 1, 0))
        if preceding_newline < 0:
            return None
        start = preceding_newline + 1
    newline = text.find(b"\n", start)
    return slice(start, len(text) if newline < 0 else newline + 1)
