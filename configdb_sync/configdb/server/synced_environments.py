"""Give other tools' requests in a synced environment the meaning that they have in the commands (U32).

The server knows neither nodes nor rules, so it leaves both to ``SyncHooks``. Any other environment behaves as it does
in tuning-box.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import AbstractContextManager
from dataclasses import replace
from typing import Any, Protocol

import sqlalchemy as sa
from werkzeug.wrappers import Response

from configdb_sync.basics.common.jsonvalues import EMPTY_DIGEST
from configdb_sync.basics.common.names import BOOKKEEPING_DATA_SOURCE, LevelPath
from configdb_sync.configdb.server import schema
from configdb_sync.configdb.server.document_paths import ROOT, DocumentLocation, Kind, is_valid_id, locate_document
from configdb_sync.configdb.server.document_store import (
    build_chain_parameters,
    build_level_conditions,
    is_bookkeeping_document,
)
from configdb_sync.configdb.server.messages import Authorship, ConfigDBRequest
from configdb_sync.configdb.server.routes import ConfigDBRoute
from configdb_sync.infrastructure.policy.rules import ConfigDBRule
from configdb_sync.infrastructure.web.responses import report_warnings

_DOCUMENTS = schema.documents
_DEFINITIONS = schema.resource_definitions

_SELECT_SYNCED_LEVELS = sa.union_all(
    *(
        sa.select(_DOCUMENTS.c.level, _DOCUMENTS.c.level_value, _DOCUMENTS.c.values_digest)
        .join(_DEFINITIONS, _DEFINITIONS.c.id == _DOCUMENTS.c.definition_id)
        .where(*build_level_conditions(depth), _DEFINITIONS.c.name == BOOKKEEPING_DATA_SOURCE)
        for depth in range(2)
    )
)
"""Selects those of two levels that have bookkeeping. A sync leaves it at the root and at each node's level."""


class SyncHooks(Protocol):
    """What the server needs from the layers above it. Both methods raise ``RequestError`` to refuse a request."""

    def resolve_levels(self, environment_id: int, levels: LevelPath) -> LevelPath:
        """Return the levels that hold the documents of the node that ``levels`` names."""

    def track_write(
        self, location: DocumentLocation, kind: Kind, authorship: Authorship
    ) -> AbstractContextManager[list[str]]:
        """Return a context in which to write a document. Leaving it records the change, and renders it.

        By then, the context's list has the warnings for the client.
        """


def call_handler(
    hooks: SyncHooks, request: ConfigDBRequest, route: ConfigDBRoute, arguments: Mapping[str, Any]
) -> Response:
    """Call a route's handler with its ``arguments``, and the hooks that the request needs."""
    path = arguments.get("path")
    levels = arguments.get("levels", ()) if path is None else path.levels
    is_write = route.rule is ConfigDBRule.CHANGE_DOCUMENT
    if request.is_own_client or not (levels or is_write):
        return route.handler(request, **arguments)
    environment_id = arguments["environment_id"]
    level = levels[-1] if levels else ROOT

    def read_unless_renamed(connection: sa.Connection) -> Response | None:
        synced_levels = _find_synced_levels(connection, environment_id, level)
        if ROOT in synced_levels and level not in synced_levels:
            return None
        return route.handler(replace(request, snapshot=connection), **arguments)

    # Most reads need no hook, and a second connection would cost more than the query. A hook takes connections of its
    # own, so it must run after this one has gone back to the pool.
    if request.http.method == "GET" and (response := request.query(read_unless_renamed)) is not None:
        return response
    synced_levels = request.database.read(lambda connection: _find_synced_levels(connection, environment_id, level))
    if ROOT not in synced_levels:
        return route.handler(request, **arguments)
    if level not in synced_levels:
        levels = hooks.resolve_levels(environment_id, levels)
    if path is None:
        return route.handler(request, environment_id, levels)
    path = replace(path, levels=levels)
    arguments = {**arguments, "path": path}
    if is_write:
        location = request.query(lambda connection: locate_document(connection, environment_id, path))
        if not request.query(lambda connection: is_bookkeeping_document(connection, location)):
            with hooks.track_write(location, path.kind, request.read_authorship()) as warnings:
                response = route.handler(request, **arguments)
            report_warnings(response, environment_id, warnings)
            return response
    return route.handler(request, **arguments)


def _find_synced_levels(connection: sa.Connection, environment_id: int, level: tuple[str, str]) -> set[tuple[str, str]]:
    """Return those of ``ROOT`` and ``level`` that a sync has written to."""
    if not is_valid_id(environment_id):
        return set()
    parameters = build_chain_parameters(environment_id, [ROOT, level])
    rows = connection.execute(_SELECT_SYNCED_LEVELS, parameters).all()
    return {(row.level, row.level_value) for row in rows if row.values_digest != EMPTY_DIGEST}
