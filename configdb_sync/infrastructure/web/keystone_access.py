"""Authentication with Keystone tokens."""

import logging
import threading
from collections.abc import Collection, Iterable
from contextlib import nullcontext
from datetime import UTC, datetime
from typing import Any, NamedTuple
from wsgiref.types import StartResponse, WSGIApplication, WSGIEnvironment

from cachetools import TLRUCache
from werkzeug.test import create_environ, run_wsgi_app
lazy from keystonemiddleware.auth_token import AuthProtocol

from configdb_sync.basics.common.clock import Clock
from configdb_sync.infrastructure.web.access import MAX_CACHE_ENTRIES, Caller, get_request_token, hash_token
from configdb_sync.infrastructure.web.bulkhead import Bulkhead
from configdb_sync.infrastructure.web.errors import HTTPError, http_error
from configdb_sync.infrastructure.web.requests import Environ
lazy from configdb_sync.infrastructure.keystone.clouds import Cloud

log = logging.getLogger(__name__)

_MAX_TOKEN_LENGTH = 8192
TOKEN_CACHE_SECONDS = 10.0
_FORWARDED_KEY = "configdb_sync.forwarded_environs"


class _CachedCaller(NamedTuple):
    caller: Caller
    expires_at: float


class KeystoneAccess:
    """Authenticates Keystone tokens. Thread-safe.

    Only the token is passed to keystonemiddleware, so a client cannot forge identity headers such as ``X-Roles``.

    Each validation costs Keystone about 7 ms, so results are cached. A revoked token therefore stays valid for up to
    ``TOKEN_CACHE_SECONDS``.
    """

    def __init__(
        self,
        credentials: Cloud,
        operator_projects: Collection[str],
        clock: Clock,
        *,
        name: str,
        bulkhead: Bulkhead | None = None,
    ) -> None:
        """Set up token validation with Keystone.

        Args:
            credentials: The service's Keystone credentials.
            operator_projects: The IDs or names of the operator projects. Names refer to the domain of the service's
                project. The service's project is always an operator project.
            name: A name for this instance, which must be unique within the process.
            bulkhead: Limits the number of concurrent requests to Keystone.
        """
        self._auth_url = credentials.auth["auth_url"]
        own_project = credentials.auth.get("project_id") or credentials.auth.get("project_name")
        self._operator_projects = frozenset(filter(None, (*operator_projects, own_project)))
        self._operator_domain = credentials.project_domain
        self._clock = clock
        self._lock = threading.Lock()
        self._cache: TLRUCache[bytes, _CachedCaller] = TLRUCache(
            MAX_CACHE_ENTRIES, ttu=lambda _key, entry, _now: entry.expires_at, timer=clock.monotonic
        )
        self._bulkhead = bulkhead
        self._middleware = _create_middleware(credentials, name)

    def authenticate(self, environ: Environ, resource: Any = None) -> Caller:
        """Return the caller, or raise ``HTTPError`` 401 or 503."""
        del resource
        token = get_request_token(environ) if environ.get("HTTP_X_AUTH_TOKEN") else None
        if not token or len(token) > _MAX_TOKEN_LENGTH:
            raise self._build_unauthorized_error("the token is too long" if token else "authentication required")
        if not (token.isascii() and token.isprintable()) or " " in token:
            # Reject a malformed token here, because the HTTP client's error message would include the token.
            raise self._build_unauthorized_error("the token is invalid or has expired")
        token_hash = hash_token(token)
        with self._lock:
            cached_caller = self._cache.get(token_hash)
        if cached_caller is None:
            cached_caller = self._fetch_caller(token)
            with self._lock:
                self._cache[token_hash] = cached_caller
        return cached_caller.caller

    def _fetch_caller(self, token: str) -> _CachedCaller:
        started_at, now = self._clock.monotonic(), self._clock.now().timestamp()
        with nullcontext() if self._bulkhead is None else self._bulkhead.take_slot():
            environ = self._validate_with_keystone(token)
        cache_seconds = min(TOKEN_CACHE_SECONDS, _get_token_time(environ, "expires_at") - now)
        return _CachedCaller(self._build_caller(environ), started_at + cache_seconds)

    def _build_caller(self, environ: WSGIEnvironment) -> Caller:
        # The middleware sets these headers to text that is already decoded, or to None for a missing attribute.
        role_names = (environ.get("HTTP_X_ROLES") or "").split(",")
        roles = frozenset(role.strip().lower() for role in role_names if role.strip())
        user_id = environ.get("HTTP_X_USER_ID") or "unknown"
        return Caller(
            environ.get("HTTP_X_USER_NAME") or user_id,
            roles=roles,
            is_operator_project=self._is_operator_project(environ),
            user_id=user_id,
            project=environ.get("HTTP_X_PROJECT_ID") or None,
            issued_at=_get_token_time(environ, "issued_at"),
        )

    def _is_operator_project(self, environ: WSGIEnvironment) -> bool:
        """Return whether a token is scoped to an operator project. This is false for domain and system tokens."""
        # Keystone's own is_admin_project is of no use: unless it is configured, it is true for every token.
        if environ.get("HTTP_X_PROJECT_ID") in self._operator_projects:
            return True
        # Accept a project name only in the service's domain, because the administrator of any domain can create a
        # project called "admin". The domain is compared case-insensitively, as Keystone on MySQL does, because
        # credentials often specify "default" instead of "Default".
        domain = self._operator_domain
        token_domain = environ.get(f"HTTP_X_PROJECT_DOMAIN_{domain.attribute.upper()}") or ""
        is_our_domain = token_domain.lower() == domain.value.lower()
        return is_our_domain and environ.get("HTTP_X_PROJECT_NAME") in self._operator_projects

    def _validate_with_keystone(self, token: str) -> WSGIEnvironment:
        """Return a WSGI environment with the token's identity headers, or raise ``HTTPError`` 401 or 503."""
        forwarded_environs: list[WSGIEnvironment] = []
        environ = {**create_environ(), "HTTP_X_AUTH_TOKEN": token, _FORWARDED_KEY: forwarded_environs}
        try:
            _, status, _ = run_wsgi_app(self._middleware, environ, buffered=True)
        except Exception:
            log.exception("cannot process the response from Keystone")
            status = "503"
        if forwarded_environs and forwarded_environs[0].get("HTTP_X_IDENTITY_STATUS") == "Confirmed":
            return forwarded_environs[0]
        if status.startswith("401"):
            raise self._build_unauthorized_error("the token is invalid or has expired")
        # The middleware's response does not distinguish an outage from rejected service credentials.
        cause = (
            "Keystone is unavailable, or rejects this service's credentials; run `configdb-sync doctor` on the server"
        )
        raise http_error(503, f"cannot validate the token because {cause}", ("Retry-After", "5"))

    def _build_unauthorized_error(self, problem: str) -> HTTPError:
        challenge = ("WWW-Authenticate", f'Keystone uri="{self._auth_url}"')
        return http_error(401, f"{problem}; send a Keystone token in the X-Auth-Token header", challenge)


def _create_middleware(credentials: Cloud, name: str) -> WSGIApplication:
    """Return keystonemiddleware, wrapped around an application that only records the requests that reach it."""
    # Silence the middleware's warnings about its defaults and about unknown options, such as the domain options.
    logging.getLogger("keystonemiddleware").setLevel(logging.ERROR)
    options: dict[str, Any] = {
        **credentials.build_auth_options(),
        "auth_type": credentials.auth_type,
        "www_authenticate_uri": credentials.auth["auth_url"],
        "interface": credentials.interface,
        "insecure": credentials.insecure,
        "http_connect_timeout": 10,
        "service_token_roles_required": True,
        "include_service_catalog": False,
        "delay_auth_decision": False,
        "token_cache_time": -1,
        "oslo_config_project": name,
    }
    if credentials.region:
        options["region_name"] = credentials.region
    if credentials.ca_file:
        options["cafile"] = str(credentials.ca_file)

    def record_request(environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        environ[_FORWARDED_KEY].append(environ)
        start_response("204 No Content", [])
        return ()

    middleware: WSGIApplication = AuthProtocol(record_request, options)
    return middleware


def _get_token_time(environ: WSGIEnvironment, attribute: str) -> float:
    """Return a token's ``issued_at`` or ``expires_at`` as a Unix timestamp.

    Return 0 if the time is unknown. This is safe, because the token is then treated as old and is not cached.
    """
    token_info = environ.get("keystone.token_info")
    time = token_info.get("token", {}).get(attribute) if isinstance(token_info, dict) else None
    try:
        return datetime.fromisoformat(str(time)).replace(tzinfo=UTC).timestamp()
    except ValueError:
        return 0.0
