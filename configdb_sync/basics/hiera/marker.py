"""Read and write the *marker*, a comment line that is present in a Hiera file while it contains overrides.

The marker has two purposes:

* It helps a sync to tell who changed the file. A person who edits the file normally leaves the comment in place,
  whereas a program that regenerates the file removes it.
* It lists the overridden keys, without their values, so that the overrides can be identified even if the sync records
  are lost.

The list is JSON in hexadecimal, so that a script that searches the file for a key does not find the marker.
Unlike base64, this encoding cannot spell a name by chance, because ASCII text never yields two letters in a row.
Releases up to 0.1.4 wrote plain JSON, which is still read.
"""

import json
import re
from binascii import hexlify, unhexlify
from codecs import BOM_UTF8
from collections.abc import Iterator

import msgspec

from configdb_sync.basics.hiera.keys import KeyPath

_PREFIX = b"# Overridden by configdb-sync (keep this line): "
_NEWLINE = re.compile(rb"\r\n?|\n")


class Marker(msgspec.Struct, frozen=True, omit_defaults=True):
    """The overridden keys that are listed in the comment that a sync adds to a Hiera file.

    Attributes:
        changed: The keys whose base value was changed or removed by an override.
        added: The keys that were added by an override.
        unknown: The keys whose base value is uncertain. For example, an override changed a key from 1 to 2, but Fuel
            might since have set it to 2 as well. Restoring 1 could undo Fuel's change, so it must not happen
            automatically.
    """

    changed: tuple[KeyPath, ...] = ()
    added: tuple[KeyPath, ...] = ()
    unknown: tuple[KeyPath, ...] = ()

    @property
    def keys(self) -> tuple[KeyPath, ...]:
        """All overridden keys."""
        return (*self.changed, *self.added)


def read_marker(raw: bytes) -> Marker | None:
    """Parse the marker comment in a file's content, or return None if the file has no marker.

    A malformed marker is returned without any keys, so that the caller can still detect that the line is present.
    """
    text = raw.removeprefix(BOM_UTF8)
    line = _find_marker_line(text)
    if line is None:
        return None
    key_list = text[line].removeprefix(_PREFIX).strip()
    try:
        json_text = key_list if key_list.startswith(b"{") else unhexlify(key_list)
        marker = msgspec.convert(json.loads(json_text), Marker)
    except ValueError, msgspec.ValidationError, RecursionError:
        return Marker()
    return marker if all((*marker.keys, *marker.unknown)) else Marker()


def replace_marker(raw: bytes, marker: Marker | None) -> bytes:
    """Remove any marker comments from a file's content, and insert ``marker`` as the first line unless it is None."""
    bom = BOM_UTF8 if raw.startswith(BOM_UTF8) else b""
    text = b"".join(_iter_unmarked_parts(raw.removeprefix(bom)))
    if marker is None:
        return bom + text
    newline = match[0] if (match := _NEWLINE.search(text)) else b"\n"
    json_text = json.dumps(msgspec.to_builtins(marker), separators=(",", ":"))
    return bom + _PREFIX + hexlify(json_text.encode("ascii")) + newline + text


def _iter_unmarked_parts(text: bytes) -> Iterator[bytes]:
    """Yield the parts of a file's content before, between and after its marker lines."""
    start = 0
    while line := _find_marker_line(text, start):
        yield text[start : line.start]
        start = line.stop
    yield text[start:]


def _find_marker_line(text: bytes, start: int = 0) -> slice | None:
    """Return the position of the next marker line, including its newline. A line must begin at ``start``."""
    # Skip ahead to a "#". Fuel's files have few comments, and a single-byte search is much faster than a substring or
    # regex search.
    start = text.find(b"#", start)
    if start < 0:
        return None
    while (start := text.find(_PREFIX, start)) > 0 and text[start - 1] not in b"\r\n":
        start += 1
    if start < 0:
        return None
    newline = _NEWLINE.search(text, start)
    return slice(start, newline.end() if newline else len(text))
