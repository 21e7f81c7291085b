"""The WSGI application of the ConfigDB server."""

import logging
import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import TYPE_CHECKING
from wsgiref.types import StartResponse, WSGIEnvironment

from werkzeug.exceptions import HTTPException
from werkzeug.wrappers import Request, Response

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.basics.common.jsonvalues import DamagedValueError
from configdb_sync.configdb.server.authorization import authorize
from configdb_sync.configdb.server.contents import ContentReader
from configdb_sync.configdb.server.errors import (
    DataConflictError,
    InvalidDataError,
    KeyPathError,
    MissingObjectError,
    RequestError,
    RetryLaterError,
    StaleETagError,
    TooLargeError,
)
from configdb_sync.configdb.server.messages import PRODUCT, PRODUCT_HEADER, ConfigDBRequest, ServerLimits, render_error
from configdb_sync.configdb.server.routes import OPEN_PATHS, match_route, remove_prefix
from configdb_sync.configdb.server.schema import open_configdb
from configdb_sync.configdb.server.synced_environments import SyncHooks, call_handler
from configdb_sync.errors import DamagedStateError, StateError, is_handling_full_disk
from configdb_sync.infrastructure.policy.rules import ConfigDBRule, build_default_rules
from configdb_sync.infrastructure.store.damage import build_damage_error
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.keyring import EncryptionKeyError
from configdb_sync.infrastructure.web.access import ANONYMOUS, Access, Caller, OpenAccess
from configdb_sync.infrastructure.web.errors import (
    INTERNAL_ERROR_MESSAGE,
    HTTPError,
    build_full_disk_error,
    describe_with_causes,
    http_error,
)
from configdb_sync.infrastructure.web.requests import check_unique_names, get_client_address
lazy from configdb_sync.infrastructure.policy import enforcer

if TYPE_CHECKING:
    from configdb_sync.infrastructure.policy.enforcer import Policy

log = logging.getLogger(__name__)

STATUS_CODES: dict[type[RequestError], int] = {
    MissingObjectError: 404,
    DataConflictError: 409,
    KeyPathError: 409,
    StaleETagError: 412,
    TooLargeError: 413,
    InvalidDataError: 422,
    RetryLaterError: 503,
}
_DRY_RUN_PARAMETER = re.compile(r"dry[-_ ]?run|no[-_]?op([-_]?run)?|check[-_]?mode", re.IGNORECASE)
"""The names that OpenStack, Kubernetes, Fuel, Puppet and Ansible use for a dry run."""


@dataclass(frozen=True)
class ConfigDBApplication:
    """The ConfigDB server as a thread-safe WSGI application. All of its state is in the database."""

    database: Database
    access: Access
    policy: Policy | None
    limits: ServerLimits
    clock: Callable[[], datetime]
    behind_proxy: bool = field(kw_only=True)
    render_metrics: Callable[[], bytes] | None = field(default=None, kw_only=True)
    in_process: bool = field(default=False, kw_only=True)
    hooks: SyncHooks | None = field(default=None, kw_only=True)
    content_reader: ContentReader = field(default_factory=ContentReader, init=False)

    def __call__(self, environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        """Handle one request."""
        if self.behind_proxy:
            environ["REMOTE_ADDR"] = get_client_address(environ, behind_proxy=True)
        try:
            response = self._dispatch(Request(environ, populate_request=False))
        except Exception as error:
            if self.in_process and isinstance(error, DamagedValueError):
                raise build_damage_error(self.database.url, self.database.description, "a value is corrupt") from None
            if self.in_process and isinstance(error, StateError):
                raise
            response = render_error(_log_and_convert_error(error))
        response.headers[PRODUCT_HEADER] = PRODUCT
        # Responses must not be cached: documents contain passwords, and a stale document would undo overrides.
        response.headers["Cache-Control"] = "no-store"
        return response(environ, start_response)

    def with_hooks(self, create_hooks: Callable[[ConfigDBApplication], SyncHooks]) -> ConfigDBApplication:
        """Return a copy of the application that calls ``SyncHooks`` when it handles third-party requests.

        The hooks need to send ConfigDB requests themselves. ``create_hooks`` is therefore called with an application
        that uses the same database, but does not require authentication.
        """
        unrestricted = replace(self, access=OpenAccess(), policy=None, behind_proxy=False, in_process=True)
        return replace(self, hooks=create_hooks(unrestricted))

    def close(self) -> None:
        """Close the database connections."""
        self.database.close()

    def _dispatch(self, http_request: Request) -> Response:
        # Authenticate before routing, so that a client without a token cannot probe URLs.
        caller = self._authenticate(http_request)
        route, arguments = match_route(http_request.method, _decode_path(http_request))
        check_unique_names(http_request.args.items(multi=True), "query parameter")
        author = caller.get_author(http_request.environ)
        request = ConfigDBRequest(
            http_request, self.database, self.limits, author, self.clock, self.content_reader, self.render_metrics
        )
        if self.policy is not None:
            request = authorize(self.policy, caller, request, route, arguments)
        if route.rule in {ConfigDBRule.CHANGE_DOCUMENT, ConfigDBRule.CHANGE_STRUCTURE}:
            _reject_dry_run(http_request)
        if self.hooks is not None:
            return call_handler(self.hooks, request, route, arguments)
        return route.handler(request, **arguments)

    def _authenticate(self, request: Request) -> Caller:
        if remove_prefix(request.environ.get("PATH_INFO", "")) in OPEN_PATHS:
            return ANONYMOUS
        caller = self.access.authenticate(request.environ)
        request.environ["REMOTE_USER"] = caller.name  # for the web server
        return caller


def _reject_dry_run(request: Request) -> None:
    """Raise ``HTTPError`` 400 if a write asks for a dry run. Other unknown parameters are ignored, as in tuning-box."""
    for name, value in request.args.items():
        if _DRY_RUN_PARAMETER.fullmatch(name) and value.lower() not in {"false", "0"}:
            raise http_error(
                400,
                f"the parameter {name!r} is not supported, and nothing was changed; to preview a change, use"
                " PUT /environments/ID/rules/NAME?dry_run=true on the admin endpoint",
            )


def _log_and_convert_error(error: Exception) -> HTTPError:
    """Convert an exception to an HTTP error for the client, and log server-side errors."""
    if is_handling_full_disk():
        error = build_full_disk_error(error)
    elif isinstance(error, HTTPException):
        error = http_error(error.code or 500, error.description or error.name)
    match error:
        case HTTPError():
            if error.status >= 500:
                log.warning("%s", describe_with_causes(error))
            return error
        case RequestError():
            headers = [("ETag", f'"{error.etag}"')] if isinstance(error, StaleETagError) else []
            if isinstance(error, RetryLaterError):
                headers.append(("Retry-After", "5"))
            return http_error(STATUS_CODES[type(error)], error.message, *headers)
        case DamagedStateError():
            log.error("%s", error)
            return http_error(500, "the server's database is damaged; run `configdb-sync doctor` on the server")
        case EncryptionKeyError():
            log.error("%s", error)
            return http_error(503, f"the server cannot decrypt the stored data: {error.message}")
        case StateError():
            log.warning("%s", error)
            return http_error(503, "the state database is unavailable", ("Retry-After", "5"))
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
    return remove_prefix(path)


def create_app(
    database_url: str,
    *,
    access: Access = OpenAccess(),  # noqa: B008  # frozen
    policy: Policy | None = None,
    limits: ServerLimits = ServerLimits(),  # noqa: B008  # frozen
    clock: Callable[[], datetime] = SystemClock().now,  # noqa: B008  # stateless
    connections: int = 8,
    behind_proxy: bool = False,
    render_metrics: Callable[[], bytes] | None = None,
    in_process: bool = False,
) -> ConfigDBApplication:
    """Migrate the database and return the WSGI application. Raises ``StateError`` if the database cannot be used.

    Args:
        database_url: An SQLite or PostgreSQL URL.
        access: The authentication method. The default accepts all requests, and is meant for in-process use.
        policy: The authorization policy. If None, the default policy rules apply.
        limits: Size limits.
        clock: Returns the timezone-aware time to record for a change.
        connections: The size of the database connection pool.
        behind_proxy: Whether to take the client's address from X-Forwarded-For.
        render_metrics: Returns the body of ``/metrics``. None disables that route.
        in_process: Whether the client runs in the same process. If true, a ``StateError`` propagates to the client
            instead of being converted to an HTTP response.
    """
    if policy is None and not isinstance(access, OpenAccess):
        policy = enforcer.Policy(SystemClock(), build_default_rules())
    database = open_configdb(database_url, connections=connections)
    return ConfigDBApplication(
        database,
        access,
        policy,
        limits,
        clock,
        behind_proxy=behind_proxy,
        render_metrics=render_metrics,
        in_process=in_process,
    )
