"""Functions that change keys of a document, returning a new document."""

from collections.abc import Mapping

from configdb_sync.basics.common.jsonvalues import (
    ABSENT,
    Document,
    Json,
    JsonOrAbsent,
)
from configdb_sync.basics.common.secret_patterns import may_be_secret
from configdb_sync.basics.common.suggestions import suggest_names
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.errors import SettingsError

LIST_OVERRIDES_HINT = "run `configdb-sync override list` to see all overrides"
"""The hint for a user who looks for an override at the wrong level."""
_MAX_KEYS_IN_HINT = 12
_MAX_INDEX_DIGITS = 9


class NoSuchKeyError(SettingsError):
    """The key does not exist, or one of its parents is neither a mapping nor a list."""


class NotOverriddenError(SettingsError):
    """The key has no override to remove."""


def get_value(document: Document, path: KeyPath) -> Json:
    """Return the value at ``path``. Raises ``NoSuchKeyError`` if there is none."""
    value: Json = document
    for depth, key in enumerate(path):
        if isinstance(value, dict) and key in value:
            value = value[key]
        elif isinstance(value, list) and (index := _parse_index(value, key)) is not None:
            value = value[index]
        else:
            hint = _build_key_hint(value, key)
            if isinstance(value, dict) and (name := ".".join(path[depth:])) in value:
                hint = f"did you mean {format_key((*path[:depth], name))}?"
            raise NoSuchKeyError(f"there is no key {format_key(path[: depth + 1])}", hint=hint)
    return value


def has_key(document: Document, path: KeyPath) -> bool:
    """Return whether there is a value at ``path``."""
    try:
        get_value(document, path)
    except NoSuchKeyError:
        return False
    return True


def set_value(document: Document, path: KeyPath, value: Json) -> dict[str, Json]:
    """Return a copy of ``document`` with ``value`` at ``path``.

    Missing mappings along the path are created, but missing list items are not. Raises ``NoSuchKeyError`` if a parent
    of the key is a scalar.
    """
    return dict(_set_nested(dict(document), path, value, path))


def remove_key(document: Document, path: KeyPath) -> dict[str, Json]:
    """Return a copy of ``document`` without the key at ``path``. Raises ``NoSuchKeyError`` if it does not exist."""
    get_value(document, path)  # raises if the key does not exist
    parent_path, key = path[:-1], path[-1]
    parent = get_value(dict(document), parent_path).copy()
    del parent[int(key) if isinstance(parent, list) else key]
    return set_value(document, parent_path, parent)


def replace_blocks(document: Document, blocks: Mapping[str, JsonOrAbsent]) -> dict[str, Json]:
    """Return a copy of a document with these top-level keys replaced. ``ABSENT`` removes a key."""
    return {key: block for key, block in {**document, **blocks}.items() if block is not ABSENT}


def _set_nested(block: Json, subpath: KeyPath, value: Json, path: KeyPath) -> Json:
    """Return a copy of ``block`` with ``value`` at ``subpath``. ``path`` is the full key path, for error messages."""
    if not subpath:
        return value
    key, child_path = subpath[0], subpath[1:]
    if isinstance(block, dict):
        return {**block, key: _set_nested(block.get(key, {}), child_path, value, path)}
    if isinstance(block, list) and (index := _parse_index(block, key)) is not None:
        return [*block[:index], _set_nested(block[index], child_path, value, path), *block[index + 1 :]]
    parent_path = path[: len(path) - len(subpath)]
    description = "a list without that index" if isinstance(block, list) else "not a mapping"
    raise NoSuchKeyError(
        f"cannot set {format_key(path)}: {format_key(parent_path)} is {description}", hint=_build_key_hint(block)
    )


def _parse_index(items: list[Json], key: str) -> int | None:
    """Return ``key`` as an index of ``items``, or None if it is not a number or is out of range."""
    if key.isascii() and key.isdigit() and len(key) <= _MAX_INDEX_DIGITS and int(key) < len(items):
        return int(key)
    return None


def _build_key_hint(container: Json, missing_key: str = "") -> str:
    """Return a hint that lists the keys or indexes of ``container``, and suggests keys similar to ``missing_key``."""
    if isinstance(container, dict):
        keys = sorted(key for key in container if not may_be_secret(key))
        key_list = ", ".join(keys[:_MAX_KEYS_IN_HINT]) + (", ..." if len(keys) > _MAX_KEYS_IN_HINT else "")
        return (
            f"{suggest_names(missing_key, keys)}available keys: {key_list or '...'}"
            if container
            else "the mapping is empty"
        )
    if isinstance(container, list):
        return f"use a list index from 0 to {len(container) - 1}" if container else "the list is empty"
    return "the parent is not a mapping or a list"
