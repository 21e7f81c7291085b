"""What a user's command does to one document: find it, change it, write it against its ETag (U16)."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import TypeAlias

from configdb_sync.common.jsonvalues import Json, Loads, is_json_equal, loads
from configdb_sync.common.names import LevelPath, suggest_names
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb.model import (
    VALUES,
    Definition,
    DocumentAddress,
    DocumentEdit,
    StoredEnvironment,
)
from configdb_sync.errors import ConfigDBSyncError, ConflictError, PreconditionError, SettingsError, UnknownNameError

_MAX_WRITE_ATTEMPTS = 60

Transform: TypeAlias = Callable[[dict[str, Json]], dict[str, Json]]
"""Makes another document of the one that is there. It may be called several times."""


def require_environment(client: ConfigDBClient, env: int) -> StoredEnvironment:
    """Return an environment. Raises ``UnknownNameError`` if ConfigDB doesn't have it."""
    environment = client.get_environment(env)
    if environment is None:
        where = client.base_url.removesuffix(":")
        ids = ", ".join(str(other) for other in sorted(one.id for one in client.list_environments())) or "none"
        raise UnknownNameError(
            f"environment {env} isn't in ConfigDB {where}",
            hint=f"see --env and --configdb; it has environments: {ids}",
        )
    return environment


def resolve_address(client: ConfigDBClient, env: int, levels: LevelPath, data_source: str) -> DocumentAddress:
    """Return the place that a command names.

    Raises ``UnknownNameError`` if environment or data source isn't there, ``SettingsError`` if ``levels`` isn't a
    beginning of the environment's hierarchy; both list what exists.
    """
    environment = require_environment(client, env)
    return resolve_address_in(client, environment, client.get_definitions(environment), levels, data_source)


def resolve_address_in(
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
            hint=f"{suggest_names(data_source, definitions)}it has {', '.join(sorted(definitions)) or 'none'}",
        )
    last = len(inner) == len(environment.levels) > 0
    return DocumentAddress(env, inner, data_source, definitions[data_source].id, innermost=last)


def order_levels(client: ConfigDBClient, environment: StoredEnvironment, levels: LevelPath) -> LevelPath:
    """Return ``levels`` outermost first. Raises ``SettingsError`` unless the hierarchy starts with them."""
    values = dict(levels)
    names = environment.levels[: len(values)]
    # tuning-box 0.1.0 lists its levels in any order, so the given order has to be trusted.
    if not client.get_capabilities().preserves_level_order and values.keys() <= set(environment.levels):
        return levels
    if values.keys() != set(names):
        raise SettingsError(
            f"environment {environment.id} has no level path {'/'.join(values)}",
            hint=f"its levels, outermost first: {', '.join(environment.levels) or 'none'}",
        )
    return tuple((name, values[name]) for name in names)


def read(client: ConfigDBClient, address: DocumentAddress, kind: str) -> dict[str, Json]:
    """Return the raw document of a place; ``kind`` is ``VALUES`` or ``OVERRIDES``."""
    return client.get_with_etag(address.env, address.levels, address.definition, kind)[0]


def read_inherited(client: ConfigDBClient, address: DocumentAddress) -> dict[str, Json]:
    """Return what a place inherits: the effective data of the level over it, ``{}`` over the root."""
    return client.get_effective(address.env, address.levels[:-1], address.definition) if address.levels else {}


def read_without_overrides(client: ConfigDBClient, address: DocumentAddress) -> dict[str, Json]:
    """Return what is seen at a place without its own overrides."""
    return {**read_inherited(client, address), **read(client, address, VALUES)}


def rewrite(
    client: ConfigDBClient,
    address: DocumentAddress,
    transform: Transform,
    *,
    kind: str = VALUES,
    reason: str | None = None,
    parse: Loads = loads,
) -> DocumentEdit:
    """Read a document, change it by ``make`` and write it; from the start again while others write in between, where
    the server can tell (ETag). ``reason`` is for the history, where the user gave no comment."""
    put = client.put_values if kind == VALUES else client.put_overrides
    sent: DocumentEdit | None = None
    for _ in range(_MAX_WRITE_ATTEMPTS):
        before, etag = client.get_with_etag(address.env, address.levels, address.definition, kind, parse)
        if sent is not None and is_json_equal(before, sent.after):
            return sent  # the first attempt was carried out, its answer was lost, and the second was refused
        change = DocumentEdit(address, kind, before, transform(before), reason)
        if is_json_equal(change.before, change.after):
            return change
        try:
            put(address.env, address.levels, address.definition, change.after, if_match=etag, comment=reason)
        except PreconditionError:
            sent = change
            continue
        client.notify_observer(change)
        return change
    raise ConflictError(
        f"others change the {kind} of {address.data_source} at {address.level_text} all the time; nothing was written",
        hint="run the command again",
    )


def add_location(error: SettingsError, address: DocumentAddress) -> ConfigDBSyncError:
    """Return the error of a wrong key with the place where it was looked for."""
    return error.with_context(data_source=f"{address.data_source} at {address.level_text}")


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
            raise SettingsError(f"level {item!r} isn't of the form NAME=VALUE", hint="like --level nodes=46")
        if name in found:
            raise SettingsError(f"level {name} is given twice", hint="one command works at one place")
        found[name] = value
    return tuple(found.items())
