"""Checksums that detect modified or incomplete JSON objects in storage.

Schema validation is not sufficient, because it cannot distinguish a deleted entry from an entry that never existed.
"""

import hashlib
from collections.abc import Mapping

from configdb_sync.basics.common.jsonvalues import Json, Serializable, dumps_canonical

_CHECKSUM_KEY = "checksum"
_CHECKSUM_DIGITS = 16


def add_checksum(fields: Mapping[str, Serializable], canonical_json: str | None = None) -> dict[str, Json]:
    """Return ``fields`` together with their checksum. Pass their ``canonical_json`` if it is already known."""
    digest = hashlib.sha256((canonical_json or dumps_canonical(fields)).encode("ascii")).hexdigest()
    return {**fields, _CHECKSUM_KEY: digest[:_CHECKSUM_DIGITS]}


def verify_checksum(stored: Json) -> dict[str, Json]:
    """Verify an object created by ``add_checksum``, and return its fields without the checksum.

    Raises ``ValueError`` if the checksum is missing or does not match.
    """
    if isinstance(stored, dict):
        fields = {name: value for name, value in stored.items() if name != _CHECKSUM_KEY}
        if stored.get(_CHECKSUM_KEY) == add_checksum(fields)[_CHECKSUM_KEY]:
            return fields
    raise ValueError("the object has no valid checksum")
