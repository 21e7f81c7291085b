"""The WSGI application of the ConfigDB server, and the function that runs it under gunicorn."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

from werkzeug.exceptions import HTTPException
from werkzeug.wrappers import Request, Response

from configdb_sync.configdb_server.contents import ContentReader
from configdb_sync.configdb_server.errors import (
    DataConflictError,
    InvalidDataError,
    KeyPathError,
    MissingObjectError,
    RequestError,
    StaleETagError,
    TooLargeError,
)
from configdb_sync.configdb_server.messages import (
    AUTHOR_HEADER,
    PRODUCT,
    PRODUCT_HEADER,
    ConfigDBRequest,
    ServerLimits,
    decode_header,
    render_error,
)
from configdb_sync.configdb_server.routes import HEALTH_PATH, METRICS_PATH, match_route
from configdb_sync.configdb_server.schema import open_configdb
from configdb_sync.errors import DamagedStateError, StateError
from configdb_sync.store.database import Database
from configdb_sync.store.keyring import EncryptionKeyError
from configdb_sync.web.access import Access, Caller, OpenAccess, has_token
from configdb_sync.web.errors import INTERNAL_ERROR_MESSAGE, HTTPError, http_error
from configdb_sync.web.requests import get_client_address

if TYPE_CHECKING:
    from _typeshed.wsgi import StartResponse, WSGIEnvironment

    from configdb_sync.web.service import GunicornOptions, ListenAddress

log = logging.getLogger(__name__)

STATUS_CODES: dict[type[RequestError], int] = {
    MissingObjectError: 404,
    DataConflictError: 409,
    KeyPathError: 409,
    StaleETagError: 412,
    TooLargeError: 413,
    InvalidDataError: 422,
}

_READ_METHODS = frozenset({"GET", "HEAD"})


@dataclass(frozen=True)
class MetricsSource:
    """Renders ``/metrics``. The optional ``token`` grants access to the metrics and nothing else."""

    render: Callable[[], bytes]
    token: str | None = field(default=None, repr=False)


@dataclass(frozen=True)
class KeystoneRoles:
    """The Keystone role for full access and, optionally, one for read-only access.

    Reading requires a role too, because the documents contain every password of the cloud, and any user can get a
    token.
    """

    write: str
    read: str | None = None

    def check(self, caller: Caller, *, writing: bool) -> None:
        """Raise ``HTTPError`` 403 unless the caller has a sufficient role."""
        accepted_roles = [self.write] if writing or self.read is None else [self.read, self.write]
        if caller.roles.isdisjoint(role.lower() for role in accepted_roles):
            action = "change" if writing else "read"
            raise http_error(403, f"user {caller.name!r} needs the role {' or '.join(accepted_roles)} to {action} data")


@dataclass(frozen=True)
class ConfigDBApplication:
    """The ConfigDB server as a thread-safe WSGI application. All of its state is in the database."""

    database: Database
    access: Access
    roles: KeystoneRoles | None
    limits: ServerLimits
    clock: Callable[[], datetime]
    behind_proxy: bool = field(kw_only=True)
    metrics_source: MetricsSource | None = field(default=None, kw_only=True)
    in_process: bool = field(default=False, kw_only=True)
    content_reader: ContentReader = field(default_factory=ContentReader, init=False)

    def __call__(self, environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        """Handle one request."""
        if self.behind_proxy:
            environ["REMOTE_ADDR"] = get_client_address(environ, behind_proxy=True)
        try:
            response = self._dispatch(Request(environ, populate_request=False))
        except Exception as error:
            if self.in_process and isinstance(error, StateError):
                raise
            response = render_error(_log_and_convert_error(error))
        response.headers[PRODUCT_HEADER] = PRODUCT
        return response(environ, start_response)

    def close(self) -> None:
        """Close the database connections."""
        self.database.close()

    def _dispatch(self, http_request: Request) -> Response:
        # Authorize before routing, so that a client without access cannot probe URLs.
        author = self._authorize_and_get_author(http_request) if self._needs_authorization(http_request) else ""
        handler, path_arguments = match_route(http_request.method, _decode_path(http_request))
        render_metrics = self.metrics_source.render if self.metrics_source else None
        request = ConfigDBRequest(
            http_request, self.database, self.limits, author, self.clock, self.content_reader, render_metrics
        )
        return handler(request, **path_arguments)

    def _needs_authorization(self, request: Request) -> bool:
        path = request.environ.get("PATH_INFO")
        if path == METRICS_PATH:
            return self.metrics_source is not None and not has_token(request.environ, self.metrics_source.token)
        return path != HEALTH_PATH

    def _authorize_and_get_author(self, request: Request) -> str:
        """Check the caller's access, and return the author to record in the history.

        With Keystone, the author is the user. Otherwise the client may name one in a header.
        """
        caller = self.access.authenticate(request.environ)
        if self.roles is None:
            return decode_header(request.headers, AUTHOR_HEADER) or caller.name
        self.roles.check(caller, writing=request.method not in _READ_METHODS)
        return caller.name


def _log_and_convert_error(error: Exception) -> HTTPError:
    """Map an exception to the HTTP error that the client gets, and log it if the server is at fault."""
    match error:
        case HTTPError():
            if error.status >= 500:
                log.warning("%s: %s", error.message, str(error.__cause__).partition("\n")[0])
            return error
        case RequestError():
            headers = [("ETag", f'"{error.etag}"')] if isinstance(error, StaleETagError) else []
            return http_error(STATUS_CODES[type(error)], error.message, *headers)
        case DamagedStateError():
            log.error("%s", error)
            return http_error(500, "the server's database is damaged; run `configdb-sync doctor` on the server")
        case EncryptionKeyError():
            log.error("%s", error)
            return http_error(503, f"the server cannot decrypt the stored data: {error.message}")
        case HTTPException():
            return http_error(error.code or 500, error.description or error.name)
    log.error("unhandled error in request", exc_info=error)
    return http_error(500, INTERNAL_ERROR_MESSAGE)


def _decode_path(request: Request) -> str:
    # Werkzeug would replace invalid bytes with U+FFFD, which could address a different resource.
    try:
        path = request.environ.get("PATH_INFO", "").encode("latin-1").decode("utf-8")
    except UnicodeError:
        raise http_error(400, "the path is not valid percent-encoded UTF-8") from None
    if "\0" in path:
        raise http_error(400, "the path must not contain NUL")
    return path or "/"


def _get_current_time() -> datetime:
    return datetime.now(UTC)  # noqa: TID251  # the default clock


def create_app(
    database_url: str,
    *,
    access: Access = OpenAccess(),  # noqa: B008  # frozen
    roles: KeystoneRoles | None = None,
    limits: ServerLimits = ServerLimits(),  # noqa: B008  # frozen
    clock: Callable[[], datetime] = _get_current_time,
    connections: int = 8,
    behind_proxy: bool = False,
    metrics_source: MetricsSource | None = None,
    in_process: bool = False,
) -> ConfigDBApplication:
    """Migrate the database and return the WSGI application. Raises ``StateError`` if the database cannot be used.

    Args:
        database_url: An SQLite or PostgreSQL URL.
        access: The authentication method. The default lets everyone in, and is meant for in-process use.
        roles: The roles that Keystone users need, or None without Keystone.
        limits: Size limits.
        clock: Returns the timezone-aware time to record for a change.
        connections: The size of the database connection pool.
        behind_proxy: Whether to take the client's address from X-Forwarded-For.
        metrics_source: The source of ``/metrics``, or None to disable it.
        in_process: Whether to raise a ``StateError`` to the caller, who owns the database, instead of responding.
    """
    database = open_configdb(database_url, connections=connections)
    return ConfigDBApplication(
        database,
        access,
        roles,
        limits,
        clock,
        behind_proxy=behind_proxy,
        metrics_source=metrics_source,
        in_process=in_process,
    )


@dataclass(frozen=True)
class ServerSettings:
    """The settings of a server process. Each worker calls the factories ``access`` and ``metrics_source``."""

    listen: ListenAddress
    transport: GunicornOptions
    access: Callable[[], Access]
    database_url: str
    roles: KeystoneRoles | None = None
    unauthenticated: bool = False
    limits: ServerLimits = field(default_factory=ServerLimits)
    metrics_source: Callable[[], MetricsSource] | None = None


def serve(settings: ServerSettings, announce: Callable[[str], None]) -> None:
    """Run the server until SIGTERM or SIGINT. ``announce`` is called with the URL once it accepts connections.

    Exits by raising ``SystemExit``. Before listening, raises ``StateError`` if the database cannot be used, and
    ``SettingsError`` if the settings would expose the stored passwords.
    """
    # Imported here because the in-process server does not need gunicorn.
    from configdb_sync.web.service import Gunicorn, check_bindable, check_exposure

    listen, options = settings.listen, settings.transport
    check_exposure(listen, options, unauthenticated=settings.unauthenticated)
    check_bindable(listen)
    open_configdb(settings.database_url, connections=1).close()  # connections must not be inherited by the workers

    def create_worker_app(_ports: list[int]) -> tuple[Any, Any]:
        application = create_app(
            settings.database_url,
            access=settings.access(),
            roles=settings.roles,
            limits=settings.limits,
            connections=options.threads,
            behind_proxy=options.behind_proxy,
            metrics_source=None if settings.metrics_source is None else settings.metrics_source(),
        )
        closeable = wsgi_app = application
        return closeable, wsgi_app

    Gunicorn(
        "configdb",
        [listen],
        options,
        create_worker_app,
        render_error=render_error,
        body_limit=settings.limits.max_body_bytes,
        on_ready=lambda ports: announce(f"{options.scheme}://{listen.format(ports[0])}"),
    ).run()
