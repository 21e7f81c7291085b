"""Handlers for the API root, the health check and the metrics endpoint."""

from configdb_sync.basics.common.names import NAILGUN_CONFIGDB_PATH
from configdb_sync.configdb.server.messages import ConfigDBRequest
from configdb_sync.infrastructure.web.errors import http_error
from configdb_sync.infrastructure.web.responses import METRICS_CONTENT_TYPE, ApiResponse, json_response


def show_root(_request: ConfigDBRequest) -> ApiResponse:
    """Return a short description of the API and links to its documentation.

    This endpoint does not require a token, so it does not read any stored data.
    """
    names = ("environments", "components", "resource_definitions", "healthz")
    return json_response(
        {
            "name": "ConfigDB API",
            "description": "The API of OpenStack's tuning-box. Send your token in the X-Auth-Token header.",
            "documentation": "See docs/reference/configdb-api.md and docs/how-to/other-tools.md in configdb-sync.",
            "links": {name: f"{NAILGUN_CONFIGDB_PATH}/{name}" for name in names},
        }
    )


def check_health(request: ConfigDBRequest) -> ApiResponse:
    """Report whether the database is reachable and has free space."""
    return json_response({"status": request.database.check_health()})


def show_metrics(request: ConfigDBRequest) -> ApiResponse:
    """Return the metrics in the Prometheus text format."""
    if request.render_metrics is None:
        raise http_error(404, "this server does not provide metrics")
    return ApiResponse(200, request.render_metrics(), content_type=METRICS_CONTENT_TYPE)
