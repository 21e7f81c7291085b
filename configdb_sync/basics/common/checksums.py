"""Stored JSON objects that prove that they are complete (R8).

Validation cannot tell an entry that was deleted from one that never existed. A checksum can.
"""

from __future__ import annotations

from configdb_sync.basics.common.jsonvalues import Document, Json, hash_value

_CHECKSUM_KEY = "checksum"
_CHECKSUM_DIGITS = 16


def add_checksum(fields: Document) -> dict[str, Json]:
    """Return ``fields`` together with their checksum."""
    return {**fields, _CHECKSUM_KEY: hash_value(fields)[:_CHECKSUM_DIGITS]}


def verify_checksum(stored: Json) -> dict[str, Json]:
    """Reverse ``add_checksum``. Raises ``ValueError`` if the object has no checksum or was changed."""
    if isinstance(stored, dict):
        fields = {name: value for name, value in stored.items() if name != _CHECKSUM_KEY}
        if stored.get(_CHECKSUM_KEY) == add_checksum(fields)[_CHECKSUM_KEY]:
            return fields
    raise ValueError("the object has no valid checksum")
