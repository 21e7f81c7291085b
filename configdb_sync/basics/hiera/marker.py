"""The comment line that marks a file while it contains overrides (U36).

An editor keeps the line, and a program that writes the whole file drops it. It names keys but no values, so that the
overrides can be found even if every record of them is lost.
"""

from __future__ import annotations

import json
import re
from codecs import BOM_UTF8

import msgspec

from configdb_sync.basics.hiera.keys import KeyPath

_PREFIX = b"# Overridden by configdb-sync (keep this line): "
_LINE = re.compile(rb"^" + re.escape(_PREFIX) + rb"(.*)\n?", re.MULTILINE)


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
    match = _LINE.search(raw.removeprefix(BOM_UTF8)) if _PREFIX in raw else None
    if match is None:
        return None
    try:
        marker = msgspec.convert(json.loads(match[1]), Marker)
    except (ValueError, msgspec.ValidationError, RecursionError):
        return Marker()
    return marker if all((*marker.keys, *marker.unknown)) else Marker()


def replace_marker(raw: bytes, marker: Marker | None) -> bytes:
    """Return a file's content with ``marker`` as its first line, or without a marker."""
    bom = BOM_UTF8 if raw.startswith(BOM_UTF8) else b""
    text = _LINE.sub(b"", raw.removeprefix(bom)) if _PREFIX in raw else raw.removeprefix(bom)
    if marker is None:
        return bom + text
    # JSON escapes everything but printable ASCII, so no key can end the comment.
    newline = b"\r\n" if b"\r\n" in text else b"\n"
    return bom + _PREFIX + json.dumps(msgspec.to_builtins(marker)).encode("ascii") + newline + text
