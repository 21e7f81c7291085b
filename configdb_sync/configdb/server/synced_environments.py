"""Resolve node names and apply rules for third-party requests, as the configdb-sync commands do.

The server has no knowledge of nodes or rules, so it delegates node lookup and writes to ``SyncHooks``. An
environment that has never been synced behaves as it does in tuning-box.
"""

from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Any, Protocol

import sqlalchemy as sa
from werkzeug.wrappers import Response

from configdb_sync.basics.common.clock import generate_run_id
from configdb_sync.basics.common.jsonvalues import EMPTY_DIGEST
from configdb_sync.basics.common.names import BOOKKEEPING_DATA_SOURCE, LevelPath
from configdb_sync.configdb.server import schema
from configdb_sync.configdb.server.document_paths import ROOT, DocumentLocation, Kind, is_valid_id, locate_document
from configdb_sync.configdb.server.document_store import (
    build_chain_parameters,
    build_level_conditions,
    is_bookkeeping_document,
)
from configdb_sync.configdb.server.documents import revert_document
from configdb_sync.configdb.server.errors import DataConflictError
from configdb_sync.configdb.server.messages import ConfigDBRequest, SyncedDocument
from configdb_sync.configdb.server.routes import ConfigDBRoute
from configdb_sync.infrastructure.policy.rules import ConfigDBRule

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
"""A query that shows which of two levels have been synced.

It looks for the internal bookkeeping documents that a sync writes at the root level and at each node's level.
"""


class SyncHooks(Protocol):
    """The node and rule operations that higher layers provide to the server.

    ``resolve_levels`` raises ``RequestError`` to reject a request.
    """

    def resolve_levels(self, environment_id: int, levels: LevelPath) -> LevelPath:
        """Identify the node that ``levels`` refers to, and return the levels where its documents are stored."""

    def open_document(self, location: DocumentLocation, kind: Kind) -> SyncedDocument:
        """Return a document as third-party clients see it."""

    def list_synced_sources(self, environment_id: int) -> Collection[str]:
        """Return the data sources that an environment's nodes use. It has none if it needs a repair."""


def call_handler(
    hooks: SyncHooks, request: ConfigDBRequest, route: ConfigDBRoute, arguments: Mapping[str, Any]
) -> Response:
    """Call a route's handler with ``arguments``.

    For a third-party request to a synced environment, ``hooks`` resolves the node name in the URL and turns a
    write into a change of the rules. A change to the levels or components is checked by ``change_structure``.
    """
    if route.rule is ConfigDBRule.CHANGE_STRUCTURE and not request.is_own_client:
        return route.handler(replace(request, list_synced_sources=hooks.list_synced_sources), **arguments)
    return _call_with_resolved_levels(hooks, request, route, arguments)


def _call_with_resolved_levels(
    hooks: SyncHooks, request: ConfigDBRequest, route: ConfigDBRoute, arguments: Mapping[str, Any]
) -> Response:
    path = arguments.get("path")
    levels = arguments.get("levels", ()) if path is None else path.levels
    is_write = route.rule is ConfigDBRule.CHANGE_DOCUMENT
    if request.is_own_client or not (levels or is_write):
        return route.handler(request, **arguments)
    environment_id = arguments["environment_id"]
    level = levels[-1] if levels else ROOT
    # Below the root, a stored overrides document may have rendered blocks instead of those that were written.
    is_rendered = path is not None and path.kind == "overrides" and bool(levels)

    def read_unless_renamed(connection: sa.Connection) -> Response | None:
        synced_levels = _find_synced_levels(connection, environment_id, level)
        if ROOT in synced_levels and (is_rendered or level not in synced_levels):
            return None
        return route.handler(replace(request, snapshot=connection), **arguments)

    # Most reads do not need a hook, so the check and the handler share a connection: acquiring a second connection
    # would cost more than the query. Hooks acquire their own connections, so they must run only after this connection
    # has been returned to the pool.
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
    if is_write or is_rendered:
        location = request.query(lambda connection: locate_document(connection, environment_id, path))
        if not request.query(lambda connection: is_bookkeeping_document(connection, location)):
            if is_rendered and route.handler is revert_document:
                raise DataConflictError(
                    "cannot revert these overrides, because their versions include values from Fuel and from rules;"
                    " PUT the keys that you need, or use `configdb-sync history undo ID`"
                )
            # The shared run ID shows that the write and its rendering are one change, which has updated the status.
            request = replace(request, default_run=generate_run_id(), synced=hooks.open_document(location, path.kind))
        elif is_write:
            raise DataConflictError(
                "this data source holds the override rules, their history or the state of the syncs; see the rules"
                " with `configdb-sync override list`"
            )
    return route.handler(request, **arguments)


def _find_synced_levels(connection: sa.Connection, environment_id: int, level: tuple[str, str]) -> set[tuple[str, str]]:
    """Return the subset of ``{ROOT, level}`` that a sync has written to."""
    if not is_valid_id(environment_id):
        return set()
    parameters = build_chain_parameters(environment_id, [ROOT, level])
    rows = connection.execute(_SELECT_SYNCED_LEVELS, parameters).all()
    return {(row.level, row.level_value) for row in rows if row.values_digest != EMPTY_DIGEST}
