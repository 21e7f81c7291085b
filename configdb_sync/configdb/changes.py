"""What a user's command does to one document: find it, change it, write it against its ETag (U16)."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import TypeAlias

from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb.model import (
    VALUES,
    Definition,
    DocumentAddress,
    DocumentEdit,
    ServerKind,
    StoredEnvironment,
)
from configdb_sync.errors import ConflictError, PreconditionError, ProductError, SettingsError, UnknownNameError
from configdb_sync.jsonvalues import Json, Loads, loads, same
from configdb_sync.names import LevelPath, did_you_mean

_ATTEMPTS = 60

Make: TypeAlias = Callable[[dict[str, Json]], dict[str, Json]]
"""Makes another document of the one that is there. It may be called several times."""


def existing(client: ConfigDBClient, env: int) -> StoredEnvironment:
    """Return an environment. Raises ``UnknownNameError`` if ConfigDB doesn't have it."""
    environment = client.environment(env)
    if environment is None:
        where = client.base.removesuffix(":")
        ids = ", ".join(str(other) for other in sorted(one.id for one in client.environments())) or "none"
        raise UnknownNameError(
            f"environment {env} isn't in ConfigDB {where}",
            way_out=f"see --env and --configdb; it has environments: {ids}",
        )
    return environment


def find(client: ConfigDBClient, env: int, levels: LevelPath, data_source: str) -> DocumentAddress:
    """Return the place that a command names.

    Raises ``UnknownNameError`` if environment or data source isn't there, ``SettingsError`` if ``levels`` isn't a
    beginning of the environment's hierarchy; both list what exists.
    """
    environment = existing(client, env)
    return find_in(client, environment, client.definitions(environment), levels, data_source)


def find_in(
    client: ConfigDBClient,
    environment: StoredEnvironment,
    definitions: Mapping[str, Definition],
    levels: LevelPath,
    data_source: str,
) -> DocumentAddress:
    """Return the same of an environment that was read, with its definitions; raises the same."""
    env = environment.id
    inner = order_levels(client, environment, levels)
    if data_source not in definitions:
        raise UnknownNameError(
            f"environment {env} has no data source {data_source}",
            way_out=f"{did_you_mean(data_source, definitions)}it has {', '.join(sorted(definitions)) or 'none'}",
        )
    last = len(inner) == len(environment.levels) > 0
    return DocumentAddress(env, inner, data_source, definitions[data_source].id, innermost=last)


def order_levels(client: ConfigDBClient, environment: StoredEnvironment, levels: LevelPath) -> LevelPath:
    """Return ``levels`` outermost first. Raises ``SettingsError`` unless the hierarchy starts with them."""
    values = dict(levels)
    names = environment.levels[: len(values)]
    # tuning-box 0.1.0 lists its levels in any order, so the given order has to be trusted.
    if client.server() is ServerKind.LEGACY and values.keys() <= set(environment.levels):
        return levels
    if values.keys() != set(names):
        raise SettingsError(
            f"environment {environment.id} has no level path {'/'.join(values)}",
            way_out=f"its levels, outermost first: {', '.join(environment.levels) or 'none'}",
        )
    return tuple((name, values[name]) for name in names)


def read(client: ConfigDBClient, place: DocumentAddress, kind: str) -> dict[str, Json]:
    """Return the raw document of a place; ``kind`` is ``VALUES`` or ``OVERRIDES``."""
    return client.tagged(place.env, place.levels, place.definition, kind)[0]


def above(client: ConfigDBClient, place: DocumentAddress) -> dict[str, Json]:
    """Return what a place inherits: the effective data of the level over it, ``{}`` over the root."""
    return client.effective(place.env, place.levels[:-1], place.definition) if place.levels else {}


def beneath(client: ConfigDBClient, place: DocumentAddress) -> dict[str, Json]:
    """Return what is seen at a place without its own overrides."""
    return {**above(client, place), **read(client, place, VALUES)}


def rewrite(
    client: ConfigDBClient,
    place: DocumentAddress,
    make: Make,
    *,
    kind: str = VALUES,
    reason: str | None = None,
    parse: Loads = loads,
) -> DocumentEdit:
    """Read a document, change it by ``make`` and write it; from the start again while others write in between, where
    the server can tell (ETag). ``reason`` is for the history, where the user gave no comment."""
    put = client.put_values if kind == VALUES else client.put_overrides
    sent: DocumentEdit | None = None
    for _ in range(_ATTEMPTS):
        before, etag = client.tagged(place.env, place.levels, place.definition, kind, parse)
        if sent is not None and same(before, sent.after):
            return sent  # the first attempt was carried out, its answer was lost, and the second was refused
        change = DocumentEdit(place, kind, before, make(before), reason)
        if same(change.before, change.after):
            return change
        try:
            put(place.env, place.levels, place.definition, change.after, if_match=etag, comment=reason)
        except PreconditionError:
            sent = change
            continue
        client.changed(change)
        return change
    raise ConflictError(
        f"others change the {kind} of {place.data_source} at {place.level_text} all the time; nothing was written",
        way_out="run the command again",
    )


def located(error: SettingsError, place: DocumentAddress) -> ProductError:
    """Return the error of a wrong key with the place where it was looked for."""
    return error.located(data_source=f"{place.data_source} at {place.level_text}")


def parse_levels(texts: Sequence[str]) -> LevelPath:
    """Return the level path of ``nodes=46`` texts, each of which may list several, separated by commas.

    Raises ``SettingsError`` for a text without ``=``, and for a level named twice; ``UnicodeEncodeError`` for what is
    no text, as any call to a server would.
    """
    found: dict[str, str] = {}
    "".join(texts).encode()
    for item in (item.strip() for text in texts for item in text.split(",")):
        name, equals, value = item.partition("=")
        if not equals or not name or not value:
            raise SettingsError(f"level {item!r} isn't of the form NAME=VALUE", way_out="like --level nodes=46")
        if name in found:
            raise SettingsError(f"level {name} is given twice", way_out="one command works at one place")
        found[name] = value
    return tuple(found.items())
