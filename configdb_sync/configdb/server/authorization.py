"""Apply the authorization policy to ConfigDB API requests.

A policy rule is evaluated using only the caller and the URL, before the requested object is looked up. A 403 response
therefore does not reveal whether the object exists.
"""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from sqlalchemy import Connection, select

from configdb_sync.configdb.server import schema
from configdb_sync.configdb.server.batches import list_documents
from configdb_sync.configdb.server.document_paths import locate_document
from configdb_sync.configdb.server.document_store import is_bookkeeping_document
from configdb_sync.configdb.server.messages import ConfigDBRequest
from configdb_sync.configdb.server.routes import ConfigDBRoute
from configdb_sync.infrastructure.policy.rules import ConfigDBRule
from configdb_sync.infrastructure.web.access import Caller, build_forbidden_error
lazy from configdb_sync.infrastructure.policy.enforcer import Policy


def authorize(
    policy: Policy, caller: Caller, request: ConfigDBRequest, route: ConfigDBRoute, arguments: Mapping[str, Any]
) -> ConfigDBRequest:
    """Authorize a request. The returned request is limited to the environments that the caller may see.

    ``arguments`` are the URL arguments for the route's handler. Raises ``HTTPError`` 403 if access is denied.
    """
    rule, environment_id = route.select_rule(request.args), arguments.get("environment_id")
    if rule is None:
        return request
    if not policy.is_allowed(rule, caller, environment=environment_id):
        candidate_ids = request.query(_list_environment_ids) if route.is_filtered else ()
        visible_ids = [
            candidate for candidate in candidate_ids if policy.is_allowed(rule, caller, environment=candidate)
        ]
        if not visible_ids:
            raise build_forbidden_error(rule, caller)
        return replace(request, visible_environments=visible_ids)
    is_batch = route.handler is list_documents
    if (is_batch or "path" in arguments) and not policy.is_allowed(
        ConfigDBRule.BOOKKEEPING, caller, environment=environment_id
    ):
        # The URL may specify the data source by ID, so recognizing the bookkeeping data source requires a query.
        def is_bookkeeping(connection: Connection) -> bool:
            location = locate_document(connection, arguments["environment_id"], arguments["path"])
            return is_bookkeeping_document(connection, location)

        if is_batch or request.query(is_bookkeeping):
            raise build_forbidden_error(ConfigDBRule.BOOKKEEPING, caller)
    return request


def _list_environment_ids(connection: Connection) -> list[int]:
    return list(connection.scalars(select(schema.environments.c.id)))
