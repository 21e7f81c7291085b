"""Keep other tools from changing the levels and data sources in which a synced environment has its overrides.

Each change is tried in its transaction and compared with the structure before it, so the check does not depend on how
a request names what it changes.
"""

from collections import defaultdict
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field

import sqlalchemy as sa

from configdb_sync.basics.common.names import BOOKKEEPING_DATA_SOURCE
from configdb_sync.configdb.server import schema
from configdb_sync.configdb.server.block_store import delete_unused_blocks
from configdb_sync.configdb.server.document_paths import ROOT, is_valid_id
from configdb_sync.configdb.server.errors import DataConflictError, build_not_found_error
from configdb_sync.configdb.server.locks import Callback, run_structure_transaction
from configdb_sync.configdb.server.messages import ConfigDBRequest, no_content_response
from configdb_sync.infrastructure.web.responses import ApiResponse


@dataclass
class _Structure:
    """An environment's levels, and for each data source the IDs and component names of its definitions."""

    levels: list[str] = field(default_factory=list)
    sources: dict[str, set[tuple[int, str]]] = field(default_factory=lambda: defaultdict(set))


class _UncheckedChangeError(Exception):
    """Rolls back a change to the environment whose ID is the argument, so that its nodes can be read first."""


def change_structure[Result](
    request: ConfigDBRequest, callback: Callback[Result], environment_id: int | None = None
) -> Result:
    """Run ``callback`` in a transaction that changes the catalog, or the structure of one environment.

    Raises ``DataConflictError``, and changes nothing, if the nodes of a synced environment would lose their overrides.
    """
    if request.list_synced_sources is None:
        return run_structure_transaction(request.database, environment_id, callback)
    synced_sources: dict[int, Collection[str]] = {}

    def change_and_compare(connection: sa.Connection) -> Result:
        before = {synced_id: _read_structure(connection, synced_id) for synced_id in _list_synced_ids(connection)}
        result = callback(connection)
        for synced_id, old in before.items():
            if (new := _read_structure(connection, synced_id)) != old:
                if synced_id not in synced_sources:
                    raise _UncheckedChangeError(synced_id)
                _check_change(synced_id, old, new, synced_sources[synced_id])
        return result

    while True:
        try:
            return run_structure_transaction(request.database, environment_id, change_and_compare)
        except _UncheckedChangeError as change:
            # The hook needs a connection of its own, so it must not run inside the transaction.
            synced_sources[change.args[0]] = request.list_synced_sources(change.args[0])


def delete_object(request: ConfigDBRequest, table: sa.Table, row_id: int, object_type: str) -> ApiResponse:
    """Delete a row, the rows that depend on it, and any contents that become unused."""
    statement = sa.delete(table).where(table.c.id == row_id)
    environment_id = row_id if table is schema.environments else None
    is_deleted = is_valid_id(row_id) and change_structure(
        request, lambda connection: connection.execute(statement).rowcount > 0, environment_id
    )
    if not is_deleted:
        raise build_not_found_error(object_type, row_id)
    delete_unused_blocks(request.database)
    return no_content_response()


def _check_change(environment_id: int, old: _Structure, new: _Structure, synced_sources: Collection[str]) -> None:
    changed_names = sorted(name for name in synced_sources if old.sources.get(name) != new.sources.get(name))
    if synced_sources and (old.levels != new.levels or changed_names):
        subject = "hierarchy levels" if old.levels != new.levels else f"data source {changed_names[0]!r}"
        raise DataConflictError(
            f"environment {environment_id} is synced, and its overrides depend on its {subject}; nothing was changed."
            f" To remove the environment, delete it in Fuel and run `configdb-sync node forget --env {environment_id}"
            " --delete --remove-overrides`"
        )


def _list_synced_ids(connection: sa.Connection) -> Sequence[int]:
    documents, definitions = schema.documents, schema.resource_definitions
    return connection.scalars(
        sa.select(documents.c.environment_id)
        .join(definitions, definitions.c.id == documents.c.definition_id)
        .where(documents.c.level == ROOT[0], definitions.c.name == BOOKKEEPING_DATA_SOURCE)
    ).all()


def _read_structure(connection: sa.Connection, environment_id: int) -> _Structure:
    levels, links, components = schema.hierarchy_levels, schema.environment_components, schema.components
    definitions = schema.resource_definitions
    level_query = sa.select(levels.c.name).where(levels.c.environment_id == environment_id).order_by(levels.c.position)
    source_query = (
        sa.select(definitions.c.name, definitions.c.id, components.c.name)
        .join_from(links, components, components.c.id == links.c.component_id)
        .join(definitions, definitions.c.component_id == components.c.id)
        .where(links.c.environment_id == environment_id)
    )
    structure = _Structure(list(connection.scalars(level_query)))
    for name, definition_id, component_name in connection.execute(source_query):
        structure.sources[name].add((definition_id, component_name))
    return structure
