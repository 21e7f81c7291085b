"""Handlers of the JSON routes for environments, nodes, runs and documents."""

from collections.abc import Callable
from typing import Any

from msgspec import Struct

from configdb_sync.infrastructure.web.responses import ApiResponse
from configdb_sync.operations.status.overview import list_uploaded_edits
from configdb_sync.operations.status.parameters import (
    DocumentQuery,
    FindQuery,
    HistoryQuery,
    LookupQuery,
    MatrixQuery,
    OverridesQuery,
    SearchQuery,
)
from configdb_sync.operations.status.reader import StatusReader
from configdb_sync.operations.status.views import (
    documents,
    environments,
    findings,
    history,
    matrix,
    nodes,
    overrides,
    runs,
)
from configdb_sync.operations.status.views.search import search_environment
from configdb_sync.tenant_service.messages import respond_with_view
from configdb_sync.tenant_service.polling import cache_etag, read_data_version, read_reader_map, read_status
from configdb_sync.tenant_service.routing import Request
from configdb_sync.tenants.parameters import NumberedPageQuery, Query


def open_status_reader(request: Request[Any]) -> StatusReader:
    """Return the status reader."""
    context = request.context
    return StatusReader(context.registry, context.history, context.documents, context.drivers, context.limits)


def _read_files_version(request: Request[Any]) -> object:
    reader = open_status_reader(request)
    files = matrix.read_files(reader, request.environment)
    return files.cache_version, list_uploaded_edits(reader.history.findings, request.environment)


def _find_running(request: Request[Any]) -> object:
    # A run ends without a commit if its lease expires.
    return open_status_reader(request).history.runs.find_running(request.environment)


def _read_expiry_version(request: Request[OverridesQuery]) -> object:
    # The period in `expiring` starts at the time of the request.
    return request.query.expiring and object()


def _respond[T](request: Request[Any], get_view: Callable[[StatusReader, int, T], Struct], selection: T) -> ApiResponse:
    """Respond with a view of the requested environment."""
    return respond_with_view(request, get_view(open_status_reader(request), request.environment, selection))


def list_environments(request: Request[NumberedPageQuery]) -> ApiResponse:
    """List all environments with their latest runs."""
    return respond_with_view(request, environments.list_environments(open_status_reader(request), request.query))


@cache_etag(lambda request: open_status_reader(request).refresh_status(request.environment), _read_files_version)
def show_matrix(request: Request[MatrixQuery]) -> ApiResponse:
    """Show the status of each node and data source."""
    result = matrix.get_matrix(open_status_reader(request), request.environment, request.query)
    return respond_with_view(request, result.view, is_fresh=result.is_fresh)


@cache_etag(_read_files_version, read_data_version)
def show_node(request: Request[Query]) -> ApiResponse:
    """Show a node with its roles, files, overrides and recent changes."""
    return _respond(request, nodes.get_node, request.match.node)


@cache_etag(read_data_version)
def search(request: Request[FindQuery]) -> ApiResponse:
    """Search the names, roles and settings of all nodes. Secret values are not searched."""
    return _respond(request, search_environment, request.query)


@cache_etag(read_data_version)
def list_key_changes(request: Request[HistoryQuery]) -> ApiResponse:
    """List the changes to a key or to all keys, by rules, by Fuel and by manual edits. Secrets are masked."""
    return _respond(request, history.list_key_changes, request.query)


def list_runs(request: Request[NumberedPageQuery]) -> ApiResponse:
    """List an environment's runs, newest first."""
    return _respond(request, runs.list_runs, request.query)


@cache_etag(_find_running)
def show_run(request: Request[Query]) -> ApiResponse:
    """Show a run and what it did on each node."""
    return _respond(request, runs.get_run, request.match.run)


@cache_etag(read_data_version, _read_expiry_version)
def list_overrides(request: Request[OverridesQuery]) -> ApiResponse:
    """List an environment's rules and raw overrides with their states."""
    return _respond(request, overrides.list_overrides, request.query)


def list_findings(request: Request[SearchQuery]) -> ApiResponse:
    """List the open and the recently resolved problems that the watch command found."""
    return _respond(request, findings.list_findings, request.query)


@cache_etag(read_data_version, read_reader_map)
def look_up_key(request: Request[LookupQuery]) -> ApiResponse:
    """Show the value that Puppet reads for a key on a node, and where it comes from."""
    return _respond(request, nodes.look_up_key, request.query)


@cache_etag(read_data_version, read_status)
def show_document(request: Request[DocumentQuery]) -> ApiResponse:
    """Show a data source's values, overrides and effective data at a level, or its version history."""
    reader = open_status_reader(request)
    get_view = documents.get_history if request.query.show == "history" else documents.get_layers
    return respond_with_view(request, get_view(reader, request.environment, request.data_source, request.query))
