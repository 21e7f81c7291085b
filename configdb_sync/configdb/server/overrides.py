"""Lists the override documents of an environment, without loading any of them."""

from collections.abc import Sequence
from typing import Any

from sqlalchemy import Connection, select

from configdb_sync.basics.common.jsonvalues import EMPTY_DIGEST
from configdb_sync.basics.common.names import (
    BOOKKEEPING_DATA_SOURCE,
    format_bookkeeping_component_name,
    format_level_path,
)
from configdb_sync.configdb.client.model import DefinitionReference, OverrideSummary
from configdb_sync.configdb.server import schema
from configdb_sync.configdb.server.documents import format_timestamp
from configdb_sync.configdb.server.environments import get_environment
from configdb_sync.configdb.server.messages import ConfigDBRequest
from configdb_sync.infrastructure.web.responses import ApiResponse, json_response

_DOCUMENTS = schema.documents
_DEFINITIONS = schema.resource_definitions
_LINKS = schema.environment_components
_VERSIONS = schema.versions


def list_overrides(request: ConfigDBRequest, environment_id: int) -> ApiResponse:
    """List the non-empty overrides, ordered by definition ID and then from the root down."""
    return json_response(request.query(lambda connection: _fetch_overrides(connection, environment_id)))


def _fetch_overrides(connection: Connection, environment_id: int) -> list[OverrideSummary]:
    level_names = get_environment(connection, environment_id).hierarchy_levels
    depths_by_level = {name: depth for depth, name in enumerate(["", *level_names])}
    rows = sorted(
        _fetch_document_rows(connection, environment_id),
        key=lambda row: (row.definition_id, depths_by_level.get(row.level, len(depths_by_level)), row.level_value),
    )
    return [
        OverrideSummary(
            resource_definition=DefinitionReference(row.definition_id, row.name),
            level=row.level or None,
            level_value=row.level_value or None,
            level_path=format_level_path([(row.level, row.level_value)] if row.level else []),
            version=row.overrides_version,
            digest=row.overrides_digest,
            author=row.author,
            run=row.run,
            comment=row.comment,
            time=None if row.time is None else format_timestamp(row.time),
        )
        for row in rows
        if row.overrides_digest != EMPTY_DIGEST  # The column may be encrypted, so the query cannot compare it.
    ]


def _fetch_document_rows(connection: Connection, environment_id: int) -> Sequence[Any]:
    """Return the documents of the environment that have ever had overrides."""
    # Omit the bookkeeping data source, whose overrides contain configdb-sync's internal data.
    bookkeeping_component = select(schema.components.c.id).where(
        schema.components.c.name == format_bookkeeping_component_name(environment_id)
    )
    is_bookkeeping = (_DEFINITIONS.c.name == BOOKKEEPING_DATA_SOURCE) & _DEFINITIONS.c.component_id.in_(
        bookkeeping_component
    )
    query = (
        select(
            *_DOCUMENTS.c, _DEFINITIONS.c.name, *(_VERSIONS.c[name] for name in ("author", "run", "comment", "time"))
        )
        .select_from(
            _DOCUMENTS.join(_DEFINITIONS, _DEFINITIONS.c.id == _DOCUMENTS.c.definition_id)
            .join(
                _LINKS,
                (_LINKS.c.component_id == _DEFINITIONS.c.component_id)
                & (_LINKS.c.environment_id == _DOCUMENTS.c.environment_id),
            )
            .outerjoin(_VERSIONS, _VERSIONS.c.id == _DOCUMENTS.c.overrides_version_id)
        )
        .where(_DOCUMENTS.c.environment_id == environment_id, _DOCUMENTS.c.overrides_version > 0, ~is_bookkeeping)
    )
    return connection.execute(query).all()
