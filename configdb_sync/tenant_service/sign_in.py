"""Signing in to the status page and out of it: the form, the cookie, and defenses against guessing and CSRF."""

import hashlib
import mmap
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from urllib.parse import parse_qsl, urlsplit

import sqlalchemy as sa
from sqlalchemy import Connection
from werkzeug.http import dump_cookie, parse_cookie

from configdb_sync.basics.common.clock import Clock
from configdb_sync.infrastructure.store import tenant_schema
from configdb_sync.infrastructure.web.access import Caller
from configdb_sync.infrastructure.web.errors import HTTPError, http_error
from configdb_sync.infrastructure.web.requests import (
    Environ,
    check_unique_names,
    get_client_address,
    get_media_type,
    read_body,
)
from configdb_sync.infrastructure.web.responses import ApiResponse, HeaderLines
from configdb_sync.operations.status.render import html
from configdb_sync.operations.status.render.links import ROOT_URL, SIGN_IN_URL
from configdb_sync.tenant_service.sessions import (
    SESSION_EXPIRED_MESSAGE,
    Sessions,
    build_unauthorized_error,
)
from configdb_sync.tenants.registry import Registry

MAX_FAILED_ATTEMPTS = 10
"""How often one address may fail to sign in within ``FAILURE_WINDOW_SECONDS``."""
FAILURE_WINDOW_SECONDS = 60.0

_MAX_FORM_BYTES = 16 * 1024
_MAX_SESSION_COOKIES = 8
_ADDRESS_BUCKETS = 2**16
_REVOKED_SESSIONS = tenant_schema.REVOKED_SESSIONS

SECURITY_HEADERS: HeaderLines = (
    ("Content-Security-Policy", html.build_security_policy()),
    ("X-Content-Type-Options", "nosniff"),
    ("X-Frame-Options", "DENY"),
    # Browsers must send Origin with our own forms, but other sites should not learn our URLs.
    ("Referrer-Policy", "same-origin"),
    ("Cross-Origin-Opener-Policy", "same-origin"),
    ("Cross-Origin-Resource-Policy", "same-origin"),
    ("Permissions-Policy", "camera=(), geolocation=(), microphone=()"),
    ("Cache-Control", "no-store"),
)


def html_response(body: str, status: int = 200, headers: HeaderLines = ()) -> ApiResponse:
    """Return an HTML page with the security headers."""
    return ApiResponse(
        status, body.encode("utf-8", "backslashreplace"), (*headers, *SECURITY_HEADERS), "text/html; charset=utf-8"
    )


class SignIn:
    """Handles signing in to the status page. Thread-safe.

    ``secure`` means that browsers use TLS, either directly or through a proxy.
    """

    def __init__(
        self, sessions: Sessions, registry: Registry, clock: Clock, failures: SignInFailures, *, secure: bool
    ) -> None:
        self._sessions = sessions
        self._secure = secure
        self._clock = clock
        self._failures = failures
        self._revoked_sessions = RevokedSessions(registry)
        self._cookie_name = f"{'__Host-' if secure else ''}configdb-sync-admin"

    def authenticate(self, environ: Environ) -> Caller:
        """Return the caller that the session cookie identifies. Raises ``HTTPError`` 400, 401, 429 or 503.

        A browser can send several cookies with the same name, for different paths or domains. Invalid cookies are
        skipped.
        """
        callers, errors = [], []
        for cookie in _read_cookies(environ, self._cookie_name):
            try:
                callers.append(self._authenticate_cookie(cookie, environ))
            except HTTPError as error:
                errors.append(error.detach())
        if not callers:
            # Prefer any other error to 401, because a cookie that could not be checked may still be valid.
            raise min(errors, key=lambda error: error.status == 401, default=build_unauthorized_error())
        if any(caller != callers[0] for caller in callers):
            raise http_error(400, "the browser is signed in as two different users; delete this site's cookies")
        return callers[0]

    def _authenticate_cookie(self, cookie: str, environ: Environ) -> Caller:
        caller = self._sessions.authenticate(cookie, self._clock.now().timestamp(), get_client_address(environ))
        if self._revoked_sessions.contains(self._sessions.get_session_id(cookie)):
            raise build_unauthorized_error(SESSION_EXPIRED_MESSAGE)
        return caller

    def sign_out(self, environ: Environ) -> ApiResponse:
        """End the session for each session cookie in the request, and clear the cookie. Raises ``HTTPError``."""
        _check_origin(environ)
        for cookie in _read_cookies(environ, self._cookie_name):
            self._end_session(cookie, environ)
        return _redirect(SIGN_IN_URL, self._build_cookie_header("", max_age=0))

    def sign_in(self, environ: Environ, normalize_url: Callable[[str], str | None]) -> ApiResponse:
        """Handle the submitted sign-in form. Raises ``HTTPError``.

        ``normalize_url`` converts the form's untrusted ``next`` field to a safe redirect target.
        """
        _check_origin(environ)
        form = _read_form(environ)
        next_url = normalize_url(form.get("next", ""))
        try:
            self._failures.reject_if_over_limit(get_client_address(environ))
            cookie = self._sessions.start_session(form, self._clock.now().timestamp())
        except HTTPError as error:
            if error.status == 401:
                self._failures.record(get_client_address(environ))
            if error.status not in {401, 429, 503}:
                raise
            return self.render_form(next_url, error, form)
        return _redirect(next_url or ROOT_URL, self._build_cookie_header(cookie))

    def _end_session(self, cookie: str, environ: Environ) -> None:
        """Revoke a session. If this raises an error, the cookie is still valid."""
        now = self._clock.now().timestamp()
        try:
            expires_at = self._sessions.end_session(cookie, now, get_client_address(environ))
        except HTTPError as error:
            # Do not store invalid cookies, or anyone could fill the database with them.
            if error.status == 401:
                return
            raise
        self._revoked_sessions.add(self._sessions.get_session_id(cookie), now, expires_at)

    def render_form(
        self, next_url: str | None, error: HTTPError | None = None, form: Mapping[str, str] | None = None
    ) -> ApiResponse:
        """Render the sign-in form, with the error of a failed attempt and the fields that are not secret."""
        fields = self._sessions.fields
        asks_for_token = any(field.name == "token" for field in fields)
        body = html.render(
            "sign_in.html",
            **html.build_base_context(self._clock.now()),
            fields=fields,
            form=form or {},
            next_url=next_url or "",
            error_message=None if error is None else error.message,
            hint="The service prints the path of its token file when it starts." if asks_for_token else "",
        )
        return html_response(body) if error is None else html_response(body, error.status, error.headers)

    def _build_cookie_header(self, value: str, max_age: int | None = None) -> tuple[str, str]:
        path = "/" if self._secure else ROOT_URL  # The __Host- prefix requires the root path.
        return "Set-Cookie", dump_cookie(
            self._cookie_name, value, max_age, path=path, secure=self._secure, httponly=True, samesite="Strict"
        )


@dataclass(frozen=True)
class RevokedSessions:
    """The sessions that were signed out. Their digests are stored in the database, so all processes see them.

    While the database is unavailable, the methods raise an error and no cookie is accepted.
    """

    registry: Registry

    def contains(self, session_id: str) -> bool:
        """Return whether a session was revoked."""
        query = sa.select(_REVOKED_SESSIONS.c.until).where(_REVOKED_SESSIONS.c.digest == _hash_session_id(session_id))
        return self.registry.read(lambda connection: connection.execute(query).first()) is not None

    def add(self, session_id: str, now: float, expires_at: float) -> None:
        """Revoke a session, and delete the entries of sessions that have expired anyway."""

        def prune_and_insert(connection: Connection) -> None:
            connection.execute(sa.delete(_REVOKED_SESSIONS).where(_REVOKED_SESSIONS.c.until < int(now)))
            row = {"digest": _hash_session_id(session_id), "until": int(expires_at) + 1}
            connection.execute(self.registry.database.insert(_REVOKED_SESSIONS).values(row).on_conflict_do_nothing())

        self.registry.database.write(prune_and_insert)


def _hash_session_id(session_id: str) -> str:
    return hashlib.sha256(session_id.encode("ascii")).hexdigest()


class SignInFailures:
    """Limits the failed sign-in attempts per address. Create it before the workers are forked, so that they share it.

    Each address has a slot for each allowed failure, which holds the time at which that failure stops counting. There
    is no lock, because a killed worker could never release it.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._slots = memoryview(mmap.mmap(-1, _ADDRESS_BUCKETS * MAX_FAILED_ATTEMPTS * 8)).cast("d")

    def reject_if_over_limit(self, address: str) -> None:
        """Raise ``HTTPError`` 429 if the address has failed too often recently."""
        seconds = self._slots[self._find_oldest_slot(address)] - self._clock.monotonic()
        if seconds > 0:
            retry_after = max(1, round(seconds))
            raise http_error(
                429, f"too many failed attempts; try again in {retry_after} seconds", ("Retry-After", str(retry_after))
            )

    def record(self, address: str) -> None:
        """Record a failed attempt."""
        self._slots[self._find_oldest_slot(address)] = self._clock.monotonic() + FAILURE_WINDOW_SECONDS

    def _find_oldest_slot(self, address: str) -> int:
        # Python salts the hash when it starts, so nobody can choose an address that shares another address's slots.
        start = hash(address) % _ADDRESS_BUCKETS * MAX_FAILED_ATTEMPTS
        return min(range(start, start + MAX_FAILED_ATTEMPTS), key=self._slots.__getitem__)


def _redirect(url: str, *headers: tuple[str, str]) -> ApiResponse:
    return ApiResponse(303, headers=(("Location", url), *headers, *SECURITY_HEADERS))


def _read_form(environ: Environ) -> dict[str, str]:
    if get_media_type(environ) != "application/x-www-form-urlencoded":
        raise http_error(415, "Content-Type must be application/x-www-form-urlencoded")
    try:
        text = read_body(environ, _MAX_FORM_BYTES)
        pairs = parse_qsl(text, keep_blank_values=True, strict_parsing=bool(text), errors="strict", max_num_fields=20)
    except ValueError:
        raise http_error(400, "the form data is malformed") from None
    check_unique_names(pairs, "form field")
    return dict(pairs)


def _read_cookies(environ: Environ, name: str) -> list[str]:
    """Return the distinct well-formed values of a cookie. Raises ``HTTPError`` 400 if there are too many to check."""
    # Other services on this host set cookies too. Parse each one separately, because Werkzeug raises an error for
    # invalid UTF-8, and lets an unbalanced quote swallow the cookies that follow it. Commas join repeated headers.
    pairs = re.split("[;,]", str(environ.get("HTTP_COOKIE", "")))
    values = dict.fromkeys(parse_cookie(pair).get(name) for pair in pairs if pair.isascii() and name in pair)
    cookies = [value for value in values if value and value.isascii() and value.isprintable()]
    if len(cookies) > _MAX_SESSION_COOKIES:
        raise http_error(400, f"the request has more than {_MAX_SESSION_COOKIES} sessions; delete this site's cookies")
    return cookies


def _check_origin(environ: Environ) -> None:
    """Raise ``HTTPError`` 403 if the form was submitted from another site."""
    fetch_site, origin = environ.get("HTTP_SEC_FETCH_SITE"), environ.get("HTTP_ORIGIN")
    try:
        is_same_origin = (
            origin is None or urlsplit(str(origin)).netloc.lower() == str(environ.get("HTTP_HOST", "")).lower()
        )
    except ValueError:
        is_same_origin = False
    if not is_same_origin or fetch_site not in {None, "same-origin", "none"}:
        raise http_error(403, "forms from other sites are not accepted")
