"""Answer a repeated conditional GET without building the response again, which takes longer in a larger cloud."""

from collections.abc import Callable
from functools import wraps
from typing import Any

from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.infrastructure.web.responses import ApiResponse, HeaderLines
from configdb_sync.operations.status.publisher import read_decision
from configdb_sync.tenant_service.messages import respond_conditionally
from configdb_sync.tenant_service.routing import Handler, Request


def cache_etag(*read_versions: Callable[[Request[Any]], object]) -> Callable[[Handler], Handler]:
    """Decorate a handler, so that it is not called if the client has its last response and nothing has changed.

    Only the headers are kept, so a body is always current. Any commit to the state database counts as a change.
    ``read_versions`` must cover everything else that the response depends on, such as ConfigDB and the time. They
    are called in order for every request, so they can also make the checks that a 304 must not skip.
    """

    def decorate(handler: Handler) -> Handler:
        @wraps(handler)
        def respond(request: Request[Any]) -> ApiResponse:
            context = request.context
            # The state database comes last, because the other functions may refresh the stored status.
            version = [_read_token(request, read) for read in read_versions], context.registry.database.read_version()
            key = request.match.build_url(), request.query, request.is_public, request.may_read_secrets
            headers_by_etag: dict[str, HeaderLines] = context.etags.get_or_compute(key, version, dict)
            for etag, headers in headers_by_etag.copy().items():
                if not request.conditions.passes_if_none_match(etag):
                    return respond_conditionally(request, etag, headers, bytes)
            response = handler(request)
            new_etag, _ = response.get_etag()
            if new_etag and response.status_code != 203:
                headers_by_etag.clear()
                headers_by_etag[new_etag] = tuple(item for item in response.headers if "Content-" not in item[0])
            return response

        return respond

    return decorate


def _read_token(request: Request[Any], read_version: Callable[[Request[Any]], object]) -> object:
    """Return a small stand-in for a version, which may be too large to keep for each URL."""
    version = read_version(request)
    return version and request.context.etags.get_or_compute((read_version, request.environment), version, object)


def read_data_version(request: Request[Any]) -> object:
    """Return the version of the requested environment's documents, rules and key states."""
    try:
        return request.context.documents.read_version(request.environment)
    except ConfigDBSyncError:
        return object()  # The handler decides how to report the error.


def read_status(request: Request[Any]) -> object:
    """Return the status of the requested environment, which can change with the time alone."""
    return read_decision(request.context.history, request.environment)


def read_reader_map(request: Request[Any]) -> object:
    """Return the tasks that may read each key, which determine how a lookup merges."""
    return request.context.documents.load_reader_map(request.environment) if request.query.key else None
