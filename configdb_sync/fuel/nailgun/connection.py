"""The connection to Nailgun: the redirect to HTTPS, the login, and the translation of HTTP errors."""

import dataclasses
import logging
import threading
from collections.abc import Callable
from typing import Self
from urllib.parse import urlsplit

from configdb_sync.basics.common import urls
from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.errors import (
    AccessError,
    ConfigDBError,
    ConfigDBSyncError,
    NailgunResponseError,
    NailgunUnavailableError,
    TLSError,
    UnavailableError,
)
from configdb_sync.fuel.nailgun import model
from configdb_sync.fuel.nailgun.model import NailgunVersion
from configdb_sync.infrastructure.http import json_bodies
from configdb_sync.infrastructure.http.peer import Peer
from configdb_sync.infrastructure.http.session import ApiCall, ApiSession, RetryPolicy, Timing, get_auth_scheme
from configdb_sync.infrastructure.http.tokens import TokenSource
from configdb_sync.infrastructure.http.transport import HttpResponse, Transport

NAILGUN = Peer(
    "Nailgun",
    example_url="https://<master>:8443 or http://<master>:8000",
    credentials_hint="set the credentials in the OS_* variables",
    ca_option="--nailgun-ca FILE",
)

_LOG = logging.getLogger(__name__)
_VERSION_PATH = "/api/version"
_LOGIN_HINT = (
    "set the credentials of a Fuel Keystone user in one of these places: the plugin's settings, 'login' in the"
    " settings file, or the variables OS_AUTH_URL, OS_USERNAME, OS_PASSWORD and OS_PROJECT_NAME"
)
ADDRESS_HINT = "check that Nailgun is running and that --nailgun is correct"


def normalize_url(url: str) -> str:
    """Return Nailgun's base URL without a trailing ``/api`` or ``/api/v1``. Raises ``SettingsError`` if invalid."""
    return NAILGUN.parse_base_url(url).removesuffix("/v1").removesuffix("/api").rstrip("/")


def resolve_redirect(base_url: str, path: str, location: str) -> str | None:
    """Return the new base URL after a redirect from ``base_url + path``, or None if the redirect is unsafe.

    A Fuel master may redirect from HTTP port 8000 to HTTPS port 8443. Because later requests carry a token, only a
    redirect from HTTP to HTTPS with the same host and path is followed.
    """
    origin = urls.get_https_origin(base_url + path, location)
    return None if origin is None else origin + urlsplit(base_url).path


class NailgunConnection:
    """A thread-safe connection to one Nailgun server.

    The connection resolves any redirect before it sends credentials or a token.

    Args:
        url: Nailgun's base URL.
        connect: A function that creates the transport for a base URL.
        login: A function that returns the token source for a base URL, or None if no credentials are configured. It is
            called only if Nailgun requires authentication.
    """

    def __init__(
        self,
        url: str,
        connect: Callable[[str], Transport],
        login: Callable[[str], TokenSource | None],
        policy: RetryPolicy | None = None,
        timing: Timing | None = None,
    ) -> None:
        self.url = normalize_url(url)
        self._create_transport = connect
        self._create_token_source = login
        self._policy = policy
        self._timing = timing
        self._lock = threading.Lock()
        self._session: ApiSession | None = None
        self._version: NailgunVersion | None = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the pooled connections."""
        with self._lock:
            if self._session is not None:
                self._session.close()
            self._session = None

    @property
    def resolved_url(self) -> str:
        """The base URL that requests go to: ``url``, or the HTTPS URL it redirects to. Connects if necessary."""
        return self._get_session().base_url

    def get_version(self) -> NailgunVersion:
        """Return Nailgun's version."""
        self._get_session()
        assert self._version is not None
        return self._version

    def get_required[T](self, path: str, parse: Callable[[Json], T]) -> T:
        """GET ``path`` and return the parsed body. A 404 is an error."""
        parsed_body = self.get(path, parse)
        if parsed_body is None:
            raise NailgunResponseError(f"GET {self.url}{urls.redact_url(path)} returned 404", hint=ADDRESS_HINT)
        return parsed_body

    def get[T](self, path: str, parse: Callable[[Json], T]) -> T | None:
        """GET ``path`` and return the parsed body, or None if the status is 404."""
        call = ApiCall("GET", path, idempotent=True, accept=frozenset({404}))
        response = self.send(call)
        return None if response.status == 404 else self.parse_response(call, response, parse)

    def send(self, call: ApiCall) -> HttpResponse:
        """Send a call, and return a response whose status is 2xx or in ``call.accept``. Connects if necessary."""
        return self._send(self._get_session(), call)

    def parse_response[T](self, call: ApiCall, response: HttpResponse, parse: Callable[[Json], T]) -> T:
        """Pass a response's JSON body to ``parse``. Raises ``NailgunResponseError`` if the body is invalid."""
        return self._parse_response(self._get_session(), call, response, parse)

    def _parse_response[T](
        self, session: ApiSession, call: ApiCall, response: HttpResponse, parse: Callable[[Json], T]
    ) -> T:
        try:
            return session.parse_response(call, response, parse)
        except ConfigDBError as error:
            raise self._translate_error(error) from None

    def _get_session(self) -> ApiSession:
        with self._lock:
            if self._session is None:
                self._session = self._open_session(self.url)
            return self._session

    def _create_session(self, transport: Transport, token_source: TokenSource | None) -> ApiSession:
        return ApiSession(transport, NAILGUN, token_source, policy=self._policy, timing=self._timing)

    def _open_session(self, base_url: str) -> ApiSession:
        """Open an API session.

        The first request is sent without a token, to detect redirects and to find out whether authentication is
        required.
        """
        transport = self._create_transport(base_url)
        try:
            call = ApiCall("GET", _VERSION_PATH, idempotent=True, accept=urls.REDIRECT_STATUSES | {401})
            session = self._create_session(transport, None)
            response = self._send(session, call)
            if response.status not in urls.REDIRECT_STATUSES:
                return self._authenticate(base_url, transport, session, call, response)
            location = response.headers.get("location", "")
            https_base_url = resolve_redirect(base_url, _VERSION_PATH, location) if base_url == self.url else None
            if https_base_url is None:
                redacted_location = urls.redact_url(location)[:120] or "an empty location"
                raise NailgunResponseError(
                    f"{session.describe_call(call)} redirects to {redacted_location}; the redirect was not followed,"
                    " because that would send the token there",
                    hint="set --nailgun to Nailgun's actual URL",
                )
        except BaseException:
            transport.close()
            raise
        transport.close()
        return self._open_session(https_base_url)

    def _authenticate(
        self, base_url: str, transport: Transport, session: ApiSession, call: ApiCall, response: HttpResponse
    ) -> ApiSession:
        """Return the session to use after the unauthenticated version request, logging in if necessary.

        A master that requires authentication responds with 401 even to the version request.
        """
        is_unauthorized = response.status == 401
        if is_unauthorized and get_auth_scheme(response) not in {"keystone", None}:
            raise NailgunResponseError(
                f"{session.describe_call(call)} returned 401; the server does not accept Keystone tokens",
                hint=f"check that {base_url} is Nailgun's URL",
            )
        if not is_unauthorized:
            self._version = self._parse_response(session, call, response, model.parse_version)
            if not self._version.auth_required:
                return session
        token_source = self._create_token_source(base_url)
        if token_source is None:
            raise AccessError(
                f"Nailgun {base_url} requires authentication, but no credentials are set", hint=_LOGIN_HINT
            )
        if base_url.startswith("http:") and not urls.is_loopback_host(urls.get_host(base_url)):
            _LOG.warning(
                "Nailgun %s does not use TLS, so the token is sent in plain text; use https://<master>:8443", base_url
            )
        authenticated_session = self._create_session(transport, _ErrorWrappingTokenSource(token_source))
        if is_unauthorized:
            call = dataclasses.replace(call, accept=frozenset())
            response = self._send(authenticated_session, call)
            self._version = self._parse_response(authenticated_session, call, response, model.parse_version)
        return authenticated_session

    def _send(self, session: ApiSession, call: ApiCall) -> HttpResponse:
        """Send a request and return the response, translating session errors into Nailgun errors."""
        try:
            response = session.call(dataclasses.replace(call, accept=call.accept | {403}))
        except _LoginError as error:
            raise error.cause from None
        except ConfigDBError as error:
            raise self._translate_error(error) from None
        if response.status != 403:
            return response
        detail = json_bodies.extract_error_message(response)
        raise AccessError(
            f"Nailgun denied access: {session.describe_call(call)} returned 403" + (f": {detail}" if detail else ""),
            hint="give the user the admin role in their project; since Fuel 10, other users have read-only access",
        )

    def _translate_error(self, error: ConfigDBError) -> ConfigDBSyncError:
        if isinstance(error, AccessError):
            return AccessError(
                f"Nailgun denied access: {error.message}",
                hint="Nailgun rejected the token from Keystone; check that OS_AUTH_URL is this master's Keystone",
                request_id=error.request_id,
            )
        if isinstance(error, TLSError):
            return NailgunUnavailableError(error.message, hint=error.hint)
        if isinstance(error, UnavailableError):
            return NailgunUnavailableError(error.message, hint=ADDRESS_HINT, request_id=error.request_id)
        return NailgunResponseError(error.message, hint=f"check that {self.url} is Nailgun's URL")


class _LoginError(Exception):
    """Wraps a Keystone error so that it is not translated into a Nailgun error."""

    def __init__(self, cause: ConfigDBError) -> None:
        self.cause = cause


@dataclasses.dataclass(frozen=True)
class _ErrorWrappingTokenSource:
    """A token source that raises ``_LoginError``, to distinguish login failures from request failures."""

    source: TokenSource

    def get_token(self) -> str:
        return self._wrap_errors(self.source.get_token)

    def renew(self, rejected_token: str) -> str | None:
        return self._wrap_errors(lambda: self.source.renew(rejected_token))

    def _wrap_errors[T](self, operation: Callable[[], T]) -> T:
        try:
            return operation()
        except ConfigDBError as error:
            raise _LoginError(error) from None
