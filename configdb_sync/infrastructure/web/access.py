"""Authentication: open access, a shared token or Keystone, with a rate limit on failed attempts.

Authorization is left to the policy.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import io
import logging
import math
import re
import threading
from collections.abc import Callable, Collection, Iterable
from contextlib import nullcontext, suppress
from dataclasses import KW_ONLY, dataclass, field
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

from cachetools import LRUCache, TLRUCache

from configdb_sync.basics.common.clock import Clock
from configdb_sync.errors import AccessError, ConfigDBError, SettingsError
from configdb_sync.infrastructure.web.bulkhead import Bulkhead
from configdb_sync.infrastructure.web.errors import HTTPError, http_error
from configdb_sync.infrastructure.web.requests import Environ

if TYPE_CHECKING:
    from _typeshed.wsgi import StartResponse, WSGIApplication, WSGIEnvironment

    from configdb_sync.infrastructure.keystone.clouds import Cloud

log = logging.getLogger(__name__)

_MAX_CACHE_ENTRIES = 10_000
"""The maximum number of entries in each cache of clients or tokens."""
_AUTHORIZATION_SEPARATOR = re.compile(r", *(?=\w+ )")
_MAX_TOKEN_LENGTH = 8192
TOKEN_CACHE_SECONDS = 10.0
METRICS_ROLE = "metrics_reader"
"""A role that may only read the metrics."""


@dataclass(frozen=True)
class Caller:
    """The authenticated sender of a request. The policy decides what it may do.

    Attributes:
        name: The user name, for logs and the audit trail. Users in different Keystone domains may share it.
        roles: The caller's role names.
        is_operator_project: Whether the token is scoped to an operator project or comes from a token file.
        user_id: The Keystone user ID, or None if the caller did not authenticate with Keystone.
        project: The ID of the Keystone project that the token is scoped to, if any.
        tenant: The tenant that the token was issued for, if it is a tenant token.
        issued_at: When Keystone issued the token, as a Unix timestamp; 0 if that is unknown.
    """

    name: str
    _: KW_ONLY
    roles: frozenset[str] = frozenset()
    is_operator_project: bool = False
    user_id: str | None = None
    project: str | None = None
    tenant: str | None = None
    issued_at: float = field(default=0.0, compare=False)


ANONYMOUS = Caller("nobody")
"""The placeholder caller for routes that do not require a token."""
METRICS_CALLER = Caller("metrics", roles=frozenset({METRICS_ROLE}), is_operator_project=True)
"""The caller for requests that authenticate with the metrics token."""


class Access(Protocol):
    """An authentication method."""

    def authenticate(self, environ: Environ, resource: Any = None) -> Caller:
        """Return the caller, or raise ``HTTPError`` 401 or 403.

        ``resource`` is the resource that the URL refers to. It is needed because some tokens are valid for only one
        resource.
        """


@dataclass(frozen=True)
class OpenAccess:
    """An authentication method that accepts every request as coming from an operator with ``role``.

    It is used in-process, and by services that listen on a loopback address with ``--auth none``.
    """

    role: str = "admin"

    def authenticate(self, environ: Environ, resource: Any = None) -> Caller:
        """Return an anonymous operator."""
        del environ, resource
        return Caller("anonymous", roles=frozenset({self.role}), is_operator_project=True)


@dataclass(frozen=True)
class TokenAccess:
    """Authenticates requests with a shared token.

    A client that sends the token is treated as an operator with the given ``role``. ``realm`` is the service name to
    show in a 401 response.
    """

    token: str = field(repr=False)
    role: str = "admin"
    realm: str = "tenants"

    def authenticate(self, environ: Environ, resource: Any = None) -> Caller:
        """Return the operator, or raise ``HTTPError`` 401."""
        del resource
        check_token(environ, self.token, self.realm)
        return Caller("token", roles=frozenset({self.role}), is_operator_project=True)


@dataclass(frozen=True)
class MetricsAccess:
    """An authentication method that accepts the metrics token, and passes all other requests to ``fallback``.

    The policy allows the metrics token to read only the metrics.
    """

    fallback: Access
    token: str = field(repr=False)

    def authenticate(self, environ: Environ, resource: Any = None) -> Caller:
        """Return the caller, or raise the ``HTTPError`` of the fallback."""
        if resource is None:
            with suppress(HTTPError):
                check_token(environ, self.token)
                return METRICS_CALLER
        return self.fallback.authenticate(environ, resource)


def build_forbidden_error(rule: str, caller: Caller) -> HTTPError:
    """Return the 403 error for a request that is denied by a policy rule.

    The error does not reveal anything about the requested resource.
    """
    message = f"the policy rule {str(rule)!r} does not allow user {caller.name!r} to make this request"
    if caller.user_id is not None and not caller.is_operator_project:
        message += (
            "; the default policy ignores a user's roles unless the token is scoped to an operator project or the"
            " service project"
        )
    return http_error(403, message)


def get_request_token(environ: Environ) -> str | None:
    """Return the token from ``X-Auth-Token`` or ``Authorization: Bearer``, if there is one.

    Raises ``HTTPError`` 400 if the request contains two different tokens.
    """
    tokens = {str(environ.get("HTTP_X_AUTH_TOKEN", ""))}
    # The server joins repeated headers with commas. Other schemes are meant for a proxy.
    for authorization in _AUTHORIZATION_SEPARATOR.split(str(environ.get("HTTP_AUTHORIZATION", ""))):
        scheme, _, credentials = authorization.partition(" ")
        if scheme.lower() == "bearer":
            tokens.add(credentials.strip())
    tokens.discard("")
    if len(tokens) > 1:
        raise http_error(400, "the request has two different tokens; send one, in the X-Auth-Token header")
    return next(iter(tokens), None)


def _get_basic_credentials(environ: Environ) -> str | None:
    """Return the encoded credentials in ``Authorization: Basic``. Beside a token, they are meant for a proxy."""
    scheme, _, credentials = str(environ.get("HTTP_AUTHORIZATION", "")).partition(" ")
    return credentials.strip() if scheme.lower() == "basic" and get_request_token(environ) is None else None


def check_token(environ: Environ, token: str, realm: str = "tenants") -> None:
    """Raise ``HTTPError`` 401 unless the request carries ``token``."""
    request_token = get_request_token(environ)
    challenge = ("WWW-Authenticate", f'Bearer realm="{realm}"')
    if request_token is None:
        raise http_error(401, "authentication required; send a token in the X-Auth-Token header", challenge)
    # Compare in constant time, and as bytes because compare_digest rejects non-ASCII strings.
    if not hmac.compare_digest(request_token.encode("latin-1", "replace"), token.encode("utf-8")):
        raise http_error(401, "the token is not valid for this service", challenge)


def _hash_token(token: str) -> bytes:
    return hashlib.sha256(token.encode("latin-1", "replace")).digest()


class TokenBuckets:
    """A thread-safe rate limiter that keeps a separate token bucket for each client name.

    Each client may make ``burst`` requests at once, and ``rate`` requests per second on average. If there are more than
    ``max_buckets`` buckets, the least recently used bucket is discarded, which resets that client's limit.
    """

    def __init__(self, clock: Clock, rate: float, burst: float, max_buckets: int = _MAX_CACHE_ENTRIES) -> None:
        self.clock = clock
        self.rate = rate
        self.burst = burst
        self._buckets: LRUCache[str, tuple[float, float]] = LRUCache(max_buckets)
        self._lock = threading.Lock()

    def take(self, name: str) -> None:
        """Take a token from a bucket, or raise ``HTTPError`` 429 with Retry-After if it is empty."""
        with self._lock:
            now, token_count = self._refill(name)
            if token_count >= 1.0:
                self._buckets[name] = (now, token_count - 1.0)
                return
        raise self._build_rate_limit_error(token_count)

    def check(self, name: str) -> None:
        """Raise ``HTTPError`` 429 if a bucket is empty, without taking a token."""
        with self._lock:
            _, token_count = self._refill(name)
        if token_count < 1.0:
            raise self._build_rate_limit_error(token_count)

    def _refill(self, name: str) -> tuple[float, float]:
        """Add the tokens earned since the bucket's last use. Return the current time and the number of tokens."""
        now = self.clock.monotonic()
        updated_at, token_count = self._buckets.get(name, (now, self.burst))
        token_count = min(self.burst, token_count + (now - updated_at) * self.rate)
        self._buckets[name] = (now, token_count)
        return now, token_count

    def _build_rate_limit_error(self, token_count: float) -> HTTPError:
        retry_after = max(1, math.ceil((1.0 - token_count) / self.rate))
        return http_error(429, "too many requests; try again later", ("Retry-After", str(retry_after)))


def create_rate_limiter(clock: Clock, rate: float, burst_seconds: float = 2) -> TokenBuckets | None:
    """Return a limiter for ``rate`` requests per second, or None (no limit) if ``rate`` is 0.

    A client may send up to ``rate * burst_seconds`` requests in one burst.
    """
    return TokenBuckets(clock, rate, max(1.0, burst_seconds * rate)) if rate > 0 else None


class RateLimitedAccess:
    """Wraps an authentication method to limit how often an IP address can send invalid credentials. Thread-safe.

    While an address is over the limit, it can only use tokens that it has used successfully before, so legitimate
    clients keep working. Any other token is rejected without being checked or sent to Keystone.
    """

    def __init__(self, inner: Access, failures: TokenBuckets) -> None:
        self.inner = inner
        self._failure_buckets = failures
        self._lock = threading.Lock()
        self._accepted_tokens: LRUCache[tuple[str, bytes], bool] = LRUCache(_MAX_CACHE_ENTRIES)

    def authenticate(self, environ: Environ, resource: Any = None) -> Caller:
        """Return the caller. Raises ``HTTPError`` 429 in addition to the errors of the wrapped method."""
        address = str(environ.get("REMOTE_ADDR") or "")
        token = get_request_token(environ) or _get_basic_credentials(environ)
        cache_key = (address, _hash_token(token or ""))
        with self._lock:
            was_accepted = cache_key in self._accepted_tokens
        if not was_accepted:
            self._failure_buckets.check(address)
        try:
            caller = self.inner.authenticate(environ, resource)
        except HTTPError as error:
            if error.status == 401 and token is not None:
                with self._lock:
                    self._accepted_tokens.pop(cache_key, None)
                self._failure_buckets.take(address)
            raise
        with self._lock:
            self._accepted_tokens[cache_key] = True
        return caller


def limit_invalid_tokens(inner: Access, clock: Clock, rate: float, *, keystone: bool = False) -> Access:
    """Limit each address to ``rate`` invalid tokens per second in this process. A rate of 0 means no limit.

    Each worker process counts separately, so ``rate`` is this process's share of the total limit.

    If ``keystone`` is true, only short bursts are allowed, because every invalid token causes a Keystone request.
    Otherwise, tokens are cheap to check, so longer bursts are allowed in case many clients share an address.
    """
    buckets = create_rate_limiter(clock, rate, burst_seconds=2 if keystone else 8)
    return inner if buckets is None else RateLimitedAccess(inner, buckets)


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
            _MAX_CACHE_ENTRIES, ttu=lambda _key, entry, _now: entry.expires_at, timer=clock.monotonic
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
        token_hash = _hash_token(token)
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
        role_names = (_decode_header(environ, "HTTP_X_ROLES") or "").split(",")
        roles = frozenset(role.strip().lower() for role in role_names if role.strip())
        user_id = _decode_header(environ, "HTTP_X_USER_ID") or "unknown"
        return Caller(
            _decode_header(environ, "HTTP_X_USER_NAME") or user_id,
            roles=roles,
            is_operator_project=self._is_operator_project(environ),
            user_id=user_id,
            project=_decode_header(environ, "HTTP_X_PROJECT_ID"),
            issued_at=_get_token_time(environ, "issued_at"),
        )

    def _is_operator_project(self, environ: WSGIEnvironment) -> bool:
        """Return whether a token is scoped to an operator project. This is false for domain and system tokens."""
        # Keystone's own is_admin_project is of no use: unless it is configured, it is true for every token.
        if _decode_header(environ, "HTTP_X_PROJECT_ID") in self._operator_projects:
            return True
        # Accept a project name only in the service's domain, because the administrator of any domain can create a
        # project called "admin". The domain is compared case-insensitively, as Keystone on MySQL does, because
        # credentials often specify "default" instead of "Default".
        domain = self._operator_domain
        token_domain = _decode_header(environ, f"HTTP_X_PROJECT_DOMAIN_{domain.attribute.upper()}") or ""
        is_our_domain = token_domain.lower() == domain.value.lower()
        return is_our_domain and _decode_header(environ, "HTTP_X_PROJECT_NAME") in self._operator_projects

    def _validate_with_keystone(self, token: str) -> WSGIEnvironment:
        """Return a WSGI environment with the token's identity headers, or raise ``HTTPError`` 401 or 503."""
        forwarded_environs: list[WSGIEnvironment] = []
        statuses: list[int] = []

        def start_response(
            status_line: str, _headers: list[tuple[str, str]], _error: Any = None
        ) -> Callable[[bytes], object]:
            code, _, _ = status_line.partition(" ")
            statuses.append(int(code))
            return lambda _: None

        environ = {
            **_BLANK_ENVIRON,
            "HTTP_X_AUTH_TOKEN": token,
            "wsgi.input": io.BytesIO(),
            _FORWARDED_KEY: forwarded_environs,
        }
        try:
            body = self._middleware(environ, start_response)
            if hasattr(body, "close"):
                body.close()
        except Exception:
            log.exception("cannot process the response from Keystone")
            statuses.append(503)
        if forwarded_environs and forwarded_environs[0].get("HTTP_X_IDENTITY_STATUS") == "Confirmed":
            return forwarded_environs[0]
        if statuses and statuses[-1] == 401:
            raise self._build_unauthorized_error("the token is invalid or has expired")
        # The middleware's response does not distinguish an outage from rejected service credentials.
        cause = (
            "Keystone is unavailable, or rejects this service's credentials; run `configdb-sync doctor` on the server"
        )
        raise http_error(503, f"cannot validate the token because {cause}", ("Retry-After", "5"))

    def _build_unauthorized_error(self, problem: str) -> HTTPError:
        challenge = ("WWW-Authenticate", f'Keystone uri="{self._auth_url}"')
        return http_error(401, f"{problem}; send a Keystone token in the X-Auth-Token header", challenge)


class PasswordAccess:
    """Extends Keystone authentication to a user name and password, sent as HTTP Basic credentials. Thread-safe.

    A tool then needs neither a route to Keystone nor its certificate, and never has to renew a token. ``log_in``
    exchanges the credentials for a token, which is reused for as long as ``inner`` accepts it. Keystone revokes that
    token when the user is disabled or deleted, or gets a new password.

    The 401 response never asks for Basic credentials. A browser would remember them, and attach them to requests that
    other sites make.
    """

    def __init__(self, inner: Access, log_in: Callable[[str, str], str]) -> None:
        self._inner = inner
        self._log_in = log_in
        self._lock = threading.Lock()
        self._tokens: LRUCache[bytes, str] = LRUCache(_MAX_CACHE_ENTRIES)

    def authenticate(self, environ: Environ, resource: Any = None) -> Caller:
        """Return the caller, or raise ``HTTPError`` 401 or 503."""
        credentials = _get_basic_credentials(environ)
        if credentials is None:
            return self._authenticate_token(environ, resource)
        cache_key = _hash_token(credentials)
        with self._lock:
            token = self._tokens.get(cache_key)
        if token is not None:
            try:
                return self._inner.authenticate({"HTTP_X_AUTH_TOKEN": token}, resource)
            except HTTPError as error:
                if error.status != 401:
                    raise
        token = self._fetch_token(credentials)
        with self._lock:
            self._tokens[cache_key] = token
        return self._inner.authenticate({"HTTP_X_AUTH_TOKEN": token}, resource)

    def _authenticate_token(self, environ: Environ, resource: Any) -> Caller:
        try:
            return self._inner.authenticate(environ, resource)
        except HTTPError as error:
            if error.status != 401:
                raise
            # Clients such as Ansible wait for a Basic challenge by default, so their users need to be told.
            message = f"{error.message}, or send Basic credentials without waiting for a challenge"
            raise http_error(401, message, *error.headers) from None

    def _fetch_token(self, credentials: str) -> str:
        try:
            return self._log_in(*_decode_basic_credentials(credentials))
        except (ValueError, AccessError, SettingsError):
            message = "Keystone rejected this user name and password, or the user has no role in this service's project"
            raise http_error(401, message, ("WWW-Authenticate", 'Keystone realm="configdb-sync"')) from None
        except ConfigDBError as error:
            raise http_error(503, "Keystone is unavailable", ("Retry-After", "5")) from error


def _decode_basic_credentials(credentials: str) -> tuple[str, str]:
    """Return the user name and the password. Raises ``ValueError``."""
    content = base64.b64decode(credentials, validate=True)
    try:
        text = content.decode("utf-8")
    except UnicodeDecodeError:
        text = content.decode("latin-1")  # The requests library uses this encoding.
    username, password = text.split(":", 1)
    if not (username and password and text.isprintable()):
        raise ValueError("the credentials are incomplete or contain control characters")
    return username, password


_FORWARDED_KEY = "configdb_sync.forwarded_environs"
_BLANK_ENVIRON: dict[str, Any] = {
    "REQUEST_METHOD": "GET",
    "SCRIPT_NAME": "",
    "PATH_INFO": "/",
    "QUERY_STRING": "",
    "SERVER_NAME": "service",
    "SERVER_PORT": "80",
    "SERVER_PROTOCOL": "HTTP/1.1",
    "REMOTE_ADDR": "127.0.0.1",
    "wsgi.version": (1, 0),
    "wsgi.url_scheme": "http",
    "wsgi.errors": io.StringIO(),
    "wsgi.multithread": True,
    "wsgi.multiprocess": True,
    "wsgi.run_once": False,
}


def _create_middleware(credentials: Cloud, name: str) -> WSGIApplication:
    """Return keystonemiddleware, wrapped around an application that only records the requests that reach it."""
    # Imported here because it is slow to load and only needed with Keystone.
    from keystonemiddleware.auth_token import AuthProtocol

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


def _decode_header(environ: WSGIEnvironment, name: str) -> str | None:
    # Attributes that the token lacks are set to None. WSGI passes UTF-8 bytes as Latin-1 strings.
    value = environ.get(name)
    if not value:
        return None
    try:
        return str(value).encode("latin-1").decode("utf-8")
    except UnicodeError:
        return str(value)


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
