"""Counts the writes to an environment's documents, so that one request shows whether anything has changed."""

import re
from collections.abc import Sequence
from typing import Any

from sqlalchemy import Connection, Row, bindparam, case, func, select

from configdb_sync.configdb.client.model import RevisionResponse
from configdb_sync.configdb.server.environments import get_environment
from configdb_sync.configdb.server.messages import ConfigDBRequest
from configdb_sync.configdb.server.schema import documents, versions
from configdb_sync.infrastructure.store.database import read_once_per_commit
from configdb_sync.infrastructure.web.errors import http_error
from configdb_sync.infrastructure.web.responses import ApiResponse, json_response

_VALUES_ID = func.coalesce(documents.c.values_version_id, 0)
_LAST_VERSION_ID = case(
    (documents.c.overrides_version_id > _VALUES_ID, documents.c.overrides_version_id), else_=_VALUES_ID
)
_TOTALS = (
    select(
        documents.c.definition_id,
        func.sum(documents.c.values_version + documents.c.overrides_version).label("write_count"),
        func.max(_LAST_VERSION_ID).label("last_id"),
        func.max(_VALUES_ID).label("last_values_id"),
    )
    .where(documents.c.environment_id == bindparam("environment"))
    .group_by(documents.c.definition_id)
    .subquery()
)
_SELECT_TOTALS = select(
    _TOTALS,
    select(versions.c.time).where(versions.c.id == _TOTALS.c.last_id).scalar_subquery().label("last_time"),
    select(versions.c.time).where(versions.c.id == _TOTALS.c.last_values_id).scalar_subquery().label("values_time"),
)
# With a join, SQLite would visit the versions of every document instead of only the newest versions.
_VERSION_ENVIRONMENT = select(documents.c.environment_id).where(documents.c.id == versions.c.document_id)
_COUNT_OWN_WRITES = select(func.count()).where(
    versions.c.id > bindparam("since"),
    versions.c.run == bindparam("run"),
    _VERSION_ENVIRONMENT.scalar_subquery() == bindparam("environment"),
)


def show_revision(request: ConfigDBRequest, environment_id: int) -> ApiResponse:
    """Return the environment's write counters.

    A sync can also ask how many of the recent writes were its own. It passes its run ID in the ``run`` query parameter,
    and the ``last_write`` field of an earlier response in ``since``.
    """
    since, run_id = request.args.get("since"), request.args.get("run")
    if since is not None and not re.fullmatch("[0-9]{1,18}", since):
        raise http_error(400, f"'since' must be the 'last_write' of an earlier response, not {since[:40]!r}")
    if run_id is not None and not run_id.isprintable():
        raise http_error(400, f"'run' must be the ID of a run, not {run_id[:40]!r}")

    def fetch_revision(connection: Connection) -> RevisionResponse:
        get_environment(connection, environment_id)
        totals = _read_totals(connection, environment_id)
        # After a backup is restored, other writes reach the same counts and IDs, but at a different time.
        definitions = {row.definition_id: f"{row.write_count}.{row.last_id}.{row.last_time or 0}" for row in totals}
        values_id, values_time = max(((row.last_values_id, row.values_time or 0) for row in totals), default=(0, 0))
        writes, last_write = (
            sum(int(row.write_count) for row in totals),
            max((row.last_id for row in totals), default=0),
        )
        own_writes = 0
        if since is not None and run_id is not None:
            parameters = {"since": int(since), "run": run_id, "environment": environment_id}
            own_writes = connection.execute(_COUNT_OWN_WRITES, parameters).scalar_one()
        return RevisionResponse(writes, last_write, own_writes, definitions, f"{values_id}.{values_time}")

    return json_response(request.query(fetch_revision))


def _read_totals(connection: Connection, environment_id: int) -> Sequence[Row[Any]]:
    """Return each definition's ID, its number of writes, and the IDs and times of its last version and last values.

    The query visits every document, which is too slow for tools that poll a large environment. Each connection
    therefore keeps the result until anything is committed to the database.
    """
    parameters = {"environment": environment_id}
    return read_once_per_commit(
        connection, (documents, environment_id), lambda: connection.execute(_SELECT_TOTALS, parameters).all()
    )
