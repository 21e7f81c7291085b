"""The ``set``, ``delete`` and ``get`` operations on key paths within a JSON value.

As in tuning-box, the parents of a key must exist. A list index is an integer or a numeric string, and may be negative.

Every invalid path raises ``KeyPathError``, including a path with a non-numeric list index.
"""

import copy
import re
from collections.abc import Callable, Sequence

from configdb_sync.basics.common.jsonvalues import Json, Serializable, check_depth
from configdb_sync.configdb.server.contents import check_value_count, serialize_value
from configdb_sync.configdb.server.errors import InvalidDataError, KeyPathError, TooLargeError

KeyPaths = list[list[Json]]
"""The request body of a key operation."""

_LIST_INDEX = re.compile(r"-?[0-9]{1,19}")


def set_keys(document: Json, paths: Sequence[Sequence[Json]]) -> Json:
    """Return a copy of the document in which the given keys have new values.

    The last item of each path is the value. For example, ``["a", "b", 1]`` sets ``a.b`` to 1.

    The last key (``b``) is created if necessary, but its parents (``a``) are not. Raises ``KeyPathError`` if a parent
    is missing or is a scalar.
    """
    document = copy.deepcopy(document)
    for path in paths:
        if len(path) < 2:
            raise KeyPathError(
                f"each path of a 'set' operation needs a key and a value, but a path has {len(path)} items"
            )
        *keys, value = path
        parent = _get_nested(document, keys[:-1], keys)
        try:
            parent[_to_key_or_index(parent, keys[-1], keys)] = copy.deepcopy(value)
        except IndexError:
            raise _build_missing_key_error(keys[-1], keys) from None
    return document


def delete_keys(document: Json, paths: Sequence[Sequence[Json]]) -> Json:
    """Return a copy of the document without the keys at ``paths``, ignoring empty paths. Raises ``KeyPathError``."""
    document = copy.deepcopy(document)
    for path in filter(None, paths):
        parent = _get_nested(document, path[:-1], path)
        try:
            del parent[_to_key_or_index(parent, path[-1], path)]
        except LookupError:
            raise _build_missing_key_error(path[-1], path) from None
    return document


def check_not_in_list(document: Json, paths: Sequence[Sequence[Json]]) -> None:
    """Raise ``KeyPathError`` for a path into a list. Deleting it from an override would not restore Fuel's item."""
    for path in paths:
        for depth in range(1, len(path)):
            if isinstance(_get_nested(document, path[:depth], path), list):
                raise KeyPathError(
                    f"{_format_path(path[:depth])} is a list, which is overridden as a whole; delete that key to"
                    " restore Fuel's list, or set the list that you want"
                )


def get_keys(document: Json, paths: Sequence[Sequence[Json]]) -> list[Json]:
    """Return the value at each path. Raises ``KeyPathError``."""
    return [_get_nested(document, path, path) for path in paths]


KEY_OPERATIONS: dict[str, Callable[[Json, KeyPaths], Json]] = {"set": set_keys, "delete": delete_keys, "get": get_keys}


def _get_nested(value: Json, keys: Sequence[Json], full_path: Sequence[Json]) -> Json:
    for key in keys:
        try:
            value = value[_to_key_or_index(value, key, full_path)]
        except LookupError:
            raise _build_missing_key_error(key, full_path) from None
    return value


def _to_key_or_index(parent: Json, key: Json, path: Sequence[Json]) -> str | int:
    """Return ``key`` as a dict key or list index of ``parent``."""
    if isinstance(parent, dict):
        if isinstance(key, str):
            return key
        raise KeyPathError(f"object key {_format_path(key)} in path {_format_path(path)} must be a string")
    if not isinstance(parent, list):
        raise KeyPathError(f"the parent of {_format_path(key)} in path {_format_path(path)} is not an object or array")
    if isinstance(key, int) and not isinstance(key, bool):
        return key
    if isinstance(key, str) and _LIST_INDEX.fullmatch(key):
        return int(key)
    raise KeyPathError(f"array index {_format_path(key)} in path {_format_path(path)} must be an integer")


def _build_missing_key_error(key: Json, path: Sequence[Json]) -> KeyPathError:
    return KeyPathError(f"key {_format_path(key)} in path {_format_path(path)} not found")


def _format_path(path: Json) -> str:
    """Format a path or a single key for an error message."""
    if isinstance(path, str):
        text = repr(path)
    elif isinstance(path, Sequence):
        text = ".".join(map(_format_key, path))
    else:
        text = _format_key(path)
    return text if len(text) <= 200 else f"{text[:200]}..."


def _format_key(key: Json) -> str:
    if isinstance(key, int):
        return str(key) if abs(key) < 10**20 else "<large number>"
    return key if isinstance(key, str) else f"<{type(key).__name__}>"


def serialize_within_limits(document: Serializable, max_bytes: int) -> str:
    """Serialize the result of a key operation, applying the same limits as to a request body."""
    with InvalidDataError.wrap(ValueError, "the result would be invalid"):
        check_depth(document)
    text = serialize_value(document)
    check_value_count(text, "the result")
    if len(text) > max_bytes:
        raise TooLargeError(f"the result would be larger than {max_bytes} bytes")
    return text
