"""Changes of one key of a document (U16). Pure: they return a new document and change nothing in place.

ConfigDB merges whole top-level keys. A change below one therefore writes the whole *block*, the value of that
top-level key, as it stands where the change is made, with the one leaf set.
"""

from __future__ import annotations

from configdb_sync.common.jsonvalues import Document, Json, find_changed_paths, is_json_equal
from configdb_sync.common.names import suggest_names
from configdb_sync.errors import SettingsError
from configdb_sync.hiera.keys import KeyPath, format_key

LIST_OVERRIDES_HINT = "`configdb-sync override list` lists the overrides of an environment"
"""The way out for whoever looks for an override in the wrong place."""


class NoSuchKeyError(SettingsError):
    """The key that was named isn't there, or what is on its way can't hold it."""


class NotOverriddenError(SettingsError):
    """The key whose override was to be removed has none."""


def get(document: Document, path: KeyPath) -> Json:
    """Return the value at ``path``; ``NoSuchKeyError`` if there is none."""
    here: Json = document
    for depth, part in enumerate(path):
        if isinstance(here, dict) and part in here:
            here = here[part]
        elif isinstance(here, list) and (index := _parse_index(here, part)) is not None:
            here = here[index]
        else:
            raise NoSuchKeyError(f"there is no key {format_key(path[: depth + 1])}", hint=_suggest_keys(here, part))
    return here


def has_key(document: Document, path: KeyPath) -> bool:
    """Return whether there is a value at ``path``."""
    try:
        get(document, path)
    except NoSuchKeyError:
        return False
    return True


def put(document: Document, base: Document, path: KeyPath, value: Json) -> dict[str, Json]:
    """Return ``document`` with ``value`` at ``path``.

    A change below a top-level key that ``document`` doesn't hold begins with the block that ``beneath`` has there: what
    is seen now at that place (the effective data), so that its other leaves stay. Mappings on the way are made where
    they are missing; an index must be there. Raises ``NoSuchKeyError`` where a text, a number or null is in the way.
    """
    top, rest = path[0], path[1:]
    if not rest:
        return {**document, top: value}
    block = document[top] if top in document else base.get(top, {})
    return {**document, top: _set(block, rest, value, path)}


def drop(document: Document, path: KeyPath) -> dict[str, Json]:
    """Return ``document`` without the key at ``path``; ``NoSuchKeyError`` if it isn't there."""
    get(document, path)
    return dict(_remove(document, path))


def remove_override(overrides: Document, base: Document, path: KeyPath) -> dict[str, Json]:
    """Return ``overrides`` without the override at ``path``.

    ``beneath`` is what is seen there without these overrides. Below a top-level key the leaf gets the value of
    ``beneath`` again, or goes if that has none; a block that then is as beneath goes whole. Raises
    ``NotOverriddenError``.
    """
    top, rest = path[0], path[1:]
    if top not in overrides:
        raise NotOverriddenError(f"{format_key(path)} isn't overridden", hint=_describe_overridden_keys(overrides))
    if not rest:
        return dict(_remove(overrides, path))
    if not has_key(overrides, path):
        if not has_key(base, path):
            raise NotOverriddenError(
                f"{format_key(path)} isn't overridden, there is no such key", hint=_describe_overridden_keys(overrides)
            )
        try:
            freed: Json = _set(overrides[top], rest, get(base, path), path)
        except NoSuchKeyError:
            raise NotOverriddenError(
                f"{top} is overridden as a whole, by something that holds no {format_key(path)}",
                hint=f"config rm-override --key {format_key((top,))} takes that override",
            ) from None
    elif has_key(base, path):
        # A block that changes nothing can be removed by any of its keys, such as the one it was set with.
        if is_json_equal(get(overrides, path), get(base, path)) and not is_json_equal(overrides[top], base[top]):
            raise NotOverriddenError(
                f"the override of {top} leaves {format_key(path)} as it is",
                hint=_describe_overridden_leaves(overrides[top], base.get(top), top),
            )
        freed = _set(overrides[top], rest, get(base, path), path)
    else:
        freed = _remove_and_prune(overrides, base, path)
    if (top in base and is_json_equal(freed, base[top])) or (top not in base and freed in ({}, [])):
        return dict(_remove(overrides, (top,)))
    return {**overrides, top: freed}


def _set(block: Json, rest: KeyPath, value: Json, path: KeyPath) -> Json:
    if not rest:
        return value
    part, deeper = rest[0], rest[1:]
    if isinstance(block, dict):
        return {**block, part: _set(block.get(part, {}), deeper, value, path)}
    if isinstance(block, list) and (index := _parse_index(block, part)) is not None:
        return [*block[:index], _set(block[index], deeper, value, path), *block[index + 1 :]]
    place = path[: len(path) - len(rest)]
    kind = "a list without that index" if isinstance(block, list) else "no mapping"
    raise NoSuchKeyError(f"{format_key(path)} can't be set: {format_key(place)} is {kind}", hint=_suggest_keys(block))


def _remove(here: Json, path: KeyPath) -> Json:
    part, rest = path[0], path[1:]
    if isinstance(here, dict):
        if rest:
            return {**here, part: _remove(here[part], rest)}
        return {key: value for key, value in here.items() if key != part}
    index = int(part)
    return [*here[:index], *([_remove(here[index], rest)] if rest else []), *here[index + 1 :]]


def _remove_and_prune(overrides: Document, beneath: Document, path: KeyPath) -> Json:
    """Return the block without the leaf, and without the mappings that only that leaf had made necessary."""
    document: Json = _remove(overrides, path)
    for end in range(len(path) - 1, 1, -1):
        parent = path[:end]
        if has_key(beneath, parent) or get(document, parent) != {}:
            break
        document = _remove(document, parent)
    return document[path[0]]


def _parse_index(items: list[Json], part: str) -> int | None:
    if part.isascii() and part.isdigit() and len(part) < 10 and int(part) < len(items):
        return int(part)
    return None


def _suggest_keys(here: Json, wanted: str = "") -> str:
    if isinstance(here, dict):
        keys = sorted(here)
        listed = ", ".join(keys[:12]) + (", ..." if len(keys) > 12 else "")
        return f"{suggest_names(wanted, keys)}the keys there: {listed}" if keys else "there are no keys"
    if isinstance(here, list):
        return f"a list of {len(here)}: an index counts from 0" if here else "the list there is empty"
    return "what is there holds no keys"


def _describe_overridden_keys(overrides: Document) -> str:
    return (
        f"overridden there: {', '.join(sorted(overrides))}"
        if overrides
        else f"nothing is overridden there; {LIST_OVERRIDES_HINT}"
    )


def _describe_overridden_leaves(block: Json, beneath: Json, top: str) -> str:
    leaves = [format_key((top, *leaf)) for leaf in find_changed_paths(beneath, block)]
    return f"overridden there: {', '.join(leaves[:12])}"
