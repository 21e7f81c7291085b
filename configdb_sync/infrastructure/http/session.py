"""Calls to a JSON API, with authentication, retries, redirects and error mapping."""

import copy
import logging
import random
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime

from configdb_sync import errors
from configdb_sync.basics.common import jsonvalues, urls
from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.infrastructure.http import json_bodies
from configdb_sync.infrastructure.http.peer import Peer
from configdb_sync.infrastructure.http.tokens import TokenSource
from configdb_sync.infrastructure.http.transport import DISK_FULL_HEADER, HttpRequest, HttpResponse, Transport

_LOG = logging.getLogger(__name__)
_MAX_REDIRECTS = 3
_REQUEST_ID_HEADERS = ("x-openstack-request-id", "x-request-id")


@dataclass(frozen=True)
class Timing:
    """The time and randomness functions that a session uses. Tests replace them."""

    sleep: Callable[[float], object] = time.sleep
    jitter: Callable[[], float] = random.random
    now: Callable[[], datetime] = lambda: datetime.now(UTC)
    monotonic: Callable[[], float] = time.monotonic


@dataclass(frozen=True)
class ApiCall:
    """One API request, and the rules for retrying it.

    Attributes:
        idempotent: The request can safely be sent twice.
        creates: The request creates an object. To avoid creating a duplicate, it is retried only if the previous
            attempt is known to have failed.
        retry_on_conflict: Whether to retry after HTTP 409. Set this if a 409 means that another client wrote
            concurrently, rather than that the object already exists.
        accept: Statuses other than 2xx that the caller handles.
        is_applied: A function that checks whether the change took effect. It is called after an attempt with an unknown
            outcome. If it raises ``ConfigDBError``, the caller receives the error from the original attempt.
        confidential: Errors must not show values from the body, even if the server echoes them.
    """

    method: str
    path: str
    body: bytes | None = field(default=None, repr=False)
    headers: Mapping[str, str] = field(default_factory=dict)
    idempotent: bool = False
    creates: bool = False
    retry_on_conflict: bool = False
    accept: frozenset[int] = frozenset()
    is_applied: Callable[[], bool] | None = None
    confidential: bool = False


@dataclass(frozen=True)
class RetryPolicy:
    """Exponential backoff with jitter. All times are in seconds.

    Attributes:
        attempts: The maximum number of attempts, including the first attempt.
        initial_delay: The delay before the first retry. The delay doubles with each retry, and is randomly shortened by
            up to half.
        max_delay: The limit at which the delay stops doubling.
        max_retry_after: The longest ``Retry-After`` to wait for. If the server requests more, the call fails.
        max_elapsed: The latest time at which a retry may start, measured from the first attempt.
    """

    attempts: int = 6
    initial_delay: float = 0.2
    max_delay: float = 5.0
    max_retry_after: float = 60.0
    max_elapsed: float = 150.0

    def compute_delay(
        self,
        status: int | None,
        retry_after: float | None = None,
        *,
        attempt: int,
        elapsed: float,
        jitter: float,
        retry_on_conflict: bool = False,
    ) -> float | None:
        """Return the seconds to wait before the next attempt, or None to give up.

        Args:
            status: The status of the last attempt, or None if the connection was lost.
            retry_after: The delay that the server requested.
            attempt: The number of attempts so far.
            elapsed: The seconds since the first attempt started.
            jitter: A random number in [0, 1).
            retry_on_conflict: See ``ApiCall``.
        """
        if attempt >= self.attempts or not _is_transient(status, retry_on_conflict=retry_on_conflict):
            return None
        retry_after = retry_after or 0.0
        backoff = min(self.max_delay, self.initial_delay * 2.0 ** (attempt - 1))
        delay = max(backoff * (0.5 + jitter / 2), retry_after)
        return delay if retry_after <= self.max_retry_after and elapsed + delay <= self.max_elapsed else None


NO_RETRIES = RetryPolicy(attempts=1)


def _is_transient(status: int | None, *, retry_on_conflict: bool) -> bool:
    if status is None or status == 429:
        return True
    if status == 409:
        return retry_on_conflict
    return 500 <= status <= 599 and status not in {501, 505}  # these two mean "not supported"


def may_have_taken_effect(status: int | None) -> bool:
    """Return whether the server may have processed a failed request.

    This is possible after a lost connection (``status`` is None) or a gateway error.
    """
    return status in {None, 502, 504}


def parse_retry_after(header: str | None, now: datetime) -> float | None:
    """Convert a ``Retry-After`` header (a number or an HTTP date) to seconds. Return None if it is invalid."""
    text = (header or "").strip()
    if text.isascii() and text.isdigit():
        return float(text[:9])  # nine digits are already decades
    try:
        retry_time = parsedate_to_datetime(text)
    except ValueError, TypeError, IndexError:
        return None
    if retry_time.tzinfo is None:
        retry_time = retry_time.replace(tzinfo=UTC)
    return max(0.0, (retry_time - now).total_seconds())


def get_auth_scheme(response: HttpResponse) -> str | None:
    """Return the scheme of a response's ``WWW-Authenticate`` header in lower case, or None without the header."""
    challenge = response.headers.get("www-authenticate")
    return None if challenge is None else challenge.strip().partition(" ")[0].lower()


class ApiSession:
    """Sends API calls over one transport. Thread-safe.

    Args:
        load_keystone_session: Returns a source of Keystone tokens. If ``token`` is None, this function is called when
            the server asks for Keystone authentication. A server that does not ask never receives a Keystone token.
        write_headers: Added to all requests except GET and HEAD.
        resolve_redirect: A function that receives the request path and the ``Location`` header of an HTTP 308 response.
            It returns the path to follow, or None.
    """

    def __init__(
        self,
        transport: Transport,
        peer: Peer,
        token: TokenSource | None = None,
        *,
        load_keystone_session: Callable[[], TokenSource] | None = None,
        write_headers: Mapping[str, str] | None = None,
        resolve_redirect: Callable[[str, str], str | None] = lambda _path, _location: None,
        policy: RetryPolicy | None = None,
        timing: Timing | None = None,
    ) -> None:
        self.base_url = transport.base_url
        self._transport = transport
        self._peer = peer
        self._token_source = token
        self._load_keystone_session = load_keystone_session
        self._write_headers = write_headers or {}
        self._resolve_redirect = resolve_redirect
        self._policy = policy or RetryPolicy()
        self._timing = timing or Timing()

    def with_write_headers(self, headers: Mapping[str, str]) -> ApiSession:
        """Return a session that uses the same transport, with other ``write_headers``."""
        session = copy.copy(self)
        session._write_headers = headers  # noqa: SLF001
        return session

    def close(self) -> None:
        """Close the pooled connections."""
        self._transport.close()

    def call(self, call: ApiCall) -> HttpResponse:
        """Send a call, retrying if it is safe, and return a response whose status is 2xx or in ``call.accept``.

        A write can take effect even though its response is lost. If ``call.is_applied`` confirms that the write took
        effect, this method returns an empty 204 response.

        Raises ``AccessError``, ``NotFoundError``, ``ConflictError``, ``PreconditionError``, ``RequestRejectedError``,
        ``UnexpectedResponseError``, or ``UnavailableError`` and its subclasses.
        """
        attempt, started_at = 0, self._timing.monotonic()
        while True:
            attempt += 1
            status = retry_after = None
            try:
                response, token = self._send_authenticated(call)
                status = response.status
                if 200 <= status < 300 or status in call.accept:
                    return response
                retry_after = parse_retry_after(response.headers.get("retry-after"), self._timing.now())
                error: errors.ConfigDBError = self._build_error(call, response, retry_after, token)
            except errors.ConnectionLostError as connection_error:
                error = connection_error
                error.cause = error.cause_id
                error.message = f"{self.describe_call(call)}: {error.message.removeprefix(self.base_url).lstrip(': ')}"
                error.hint = "check that the server is running and that the URL is correct"
            is_outcome_unknown = may_have_taken_effect(status)
            may_have_created = call.creates and isinstance(error, _POSSIBLY_CREATED_ERRORS)
            if (is_outcome_unknown or may_have_created) and _was_call_applied(call, error):
                return HttpResponse(204)
            elapsed, jitter = self._timing.monotonic() - started_at, self._timing.jitter()
            delay = self._policy.compute_delay(
                status,
                retry_after,
                attempt=attempt,
                elapsed=elapsed,
                jitter=jitter,
                retry_on_conflict=call.retry_on_conflict,
            )
            is_repeatable = call.idempotent or (call.creates and not is_outcome_unknown)
            # A full disk needs an operator, and the caller may be holding a lock.
            if delay is None or not is_repeatable or (status is not None and error.is_disk_full):
                # Raising `error` itself would create a reference cycle with this frame, and keep the callers' data in
                # memory.
                raise error.detach() from error.__cause__
            _LOG.info("%s; starting attempt %d in %.1f s", error, attempt + 1, delay)
            self._timing.sleep(delay)

    def parse_response[T](
        self,
        call: ApiCall,
        response: HttpResponse,
        parse: Callable[[Json], T],
        loads: Callable[[bytes], Json] = jsonvalues.loads,
    ) -> T:
        """Decode a response's JSON body and pass it to ``parse``.

        Raises ``UnexpectedResponseError`` if decoding or parsing raises ``ValueError``.
        """
        try:
            return parse(json_bodies.decode(response, loads))
        except ValueError as error:
            raise self._build_unexpected_error(call, response, error) from None

    def describe_call(self, call: ApiCall) -> str:
        """Return a call's method and URL for use in messages, without secrets."""
        return f"{call.method} {self.base_url}{urls.redact_url(call.path)}"

    def _send_authenticated(self, call: ApiCall) -> tuple[HttpResponse, str | None]:
        """Send a call, and return the response and the token that was used. A rejected token is renewed once."""
        if self._token_source is None:
            response = self._send_following_redirects(call, None)
            if self._load_keystone_session is None or response.status != 401 or get_auth_scheme(response) != "keystone":
                return response, None
            self._token_source = self._load_keystone_session()
        token = self._token_source.get_token()
        response = self._send_following_redirects(call, token)
        if response.status != 401:
            return response, token
        new_token = self._token_source.renew(token)
        return (response, token) if new_token is None else (self._send_following_redirects(call, new_token), new_token)

    def _send_following_redirects(self, call: ApiCall, token: str | None) -> HttpResponse:
        headers = {"Accept": "application/json", **call.headers}
        if token is not None:
            headers["X-Auth-Token"] = token
        if call.method not in {"GET", "HEAD"}:
            headers |= {"Content-Type": "application/json", **self._write_headers}
        path = call.path
        for _ in range(_MAX_REDIRECTS + 1):
            response = self._send(HttpRequest(call.method, path, headers, call.body))
            if response.status != 308:
                return response
            redirect_path = self._resolve_redirect(path, response.headers.get("location", ""))
            if redirect_path is None:
                return response
            path = redirect_path
        raise self._build_unexpected_error(call, response, f"redirected more than {_MAX_REDIRECTS} times")

    def _send(self, request: HttpRequest) -> HttpResponse:
        """Send one request and log it at debug level. Headers and bodies contain secrets, so they are never logged."""
        if not _LOG.isEnabledFor(logging.DEBUG):
            return self._transport.send(request)
        started_at, outcome = self._timing.monotonic(), "no response"
        try:
            response = self._transport.send(request)
            outcome = f"{response.status}, {len(response.body)} bytes"
            return response
        finally:
            duration = self._timing.monotonic() - started_at
            url = self.base_url + urls.redact_url(request.path)
            _LOG.debug("%s %s: %s, %.3f s", request.method, url, outcome, duration)

    def _build_unexpected_error(
        self, call: ApiCall, response: HttpResponse, reason: object
    ) -> errors.UnexpectedResponseError:
        return errors.UnexpectedResponseError(
            f"{self.describe_call(call)} returned {response.status}, but {reason}",
            hint=f"check that {self.base_url} is a {self._peer.name} server",
            request_id=_get_request_id(response),
            cause=str(reason),
        )

    def _build_error(
        self, call: ApiCall, response: HttpResponse, retry_after: float | None, token: str | None
    ) -> errors.ConfigDBError:
        """Return the error, with a hint, that corresponds to a response's status."""
        status = response.status
        if status == 404 and not json_bodies.is_json(response):
            return self._build_unexpected_error(call, response, f"not in the JSON format that {self._peer.name} uses")
        server_message = json_bodies.extract_error_message(
            response, secrets=call.body if call.confidential else None, token=token
        )
        is_disk_full = status == 503 and DISK_FULL_HEADER.lower() in response.headers
        error_class: type[errors.ConfigDBError] = errors.UnexpectedResponseError
        hint: str | None = "redirects are not followed; check the URL"
        if status == 401:
            error_class, hint = errors.AccessError, self._peer.credentials_hint
            if token is not None:
                hint = "the token was rejected and could not be renewed"
        elif status in _ERRORS_BY_STATUS:
            error_class, hint = _ERRORS_BY_STATUS[status]
        elif status >= 500:
            can_wait = retry_after is None or retry_after <= self._policy.max_retry_after
            error_class = errors.UnavailableError if can_wait else errors.ThrottledError
            hint = "check the server's log" if status == 500 else "check the server's log and try again"
            if is_disk_full:
                server_message, hint = "the server's storage is full", errors.FULL_DISK_HINT
        elif status >= 400:
            error_class, hint = errors.RequestRejectedError, None
        request_line = self.describe_call(call)
        cause = f"returned {status}" + (f": {server_message}" if server_message else "")
        return error_class(
            f"{request_line} {cause}",
            hint=hint,
            request_id=_get_request_id(response),
            cause=cause,
            request_line=request_line,
            is_disk_full=is_disk_full,
        )


_ERRORS_BY_STATUS: dict[int, tuple[type[errors.ConfigDBError], str | None]] = {
    403: (errors.AccessError, "use a user or token that has permission for this request"),
    404: (errors.NotFoundError, None),
    409: (errors.ConflictError, None),
    412: (errors.PreconditionError, None),
    429: (errors.ThrottledError, "try again later"),
}


_POSSIBLY_CREATED_ERRORS = (errors.ConflictError, errors.UnavailableError)


def _was_call_applied(call: ApiCall, error: errors.ConfigDBError) -> bool:
    """Return whether a failed call took effect anyway. If the check itself fails, raise the original ``error``."""
    if call.is_applied is None:
        return False
    try:
        return call.is_applied()
    except errors.ConfigDBError:
        raise error from None


def _get_request_id(response: HttpResponse) -> str | None:
    for name in _REQUEST_ID_HEADERS:
        request_id = "".join(character for character in response.headers.get(name, "") if character.isprintable())
        if request_id:
            return request_id[:80]
    return None
