"""Compress a list of history items into one string, which a write can copy without parsing the items."""

import base64
from collections.abc import Iterable

import msgspec

from configdb_sync.basics.common.jsonvalues import compress_json, decompress_json


def pack(items: Iterable[object]) -> str:
    """Return dataclass instances as a string."""
    return base64.b64encode(compress_json({"changes": msgspec.to_builtins(list(items))})).decode("ascii")


def unpack[T](text: str, list_type: type[list[T]]) -> list[T] | None:
    """Reverse ``pack``. Return None if the text is damaged, so that the rest of the history stays readable."""
    try:
        return msgspec.convert(decompress_json(base64.b64decode(text))["changes"], list_type)
    except LookupError, TypeError, ValueError, msgspec.ValidationError:
        return None
