"""Calls to a JSON API: token, attempts, redirects, and the error that a failed call becomes (U13, S05-S07)."""

from __future__ import annotations

import logging
import random
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime
from typing import TypeVar

from configdb_sync import errors
from configdb_sync.common import jsonvalues
from configdb_sync.common.jsonvalues import Json, Loads
from configdb_sync.http import json_bodies, urls
from configdb_sync.http.tokens import TokenSource
from configdb_sync.http.transport import HttpRequest, HttpResponse, Transport

T = TypeVar("T")

_LOG = logging.getLogger(__name__)
_MAX_REDIRECTS = 3
_REQUEST_ID_HEADERS = ("x-openstack-request-id", "x-request-id")


@dataclass(frozen=True)
class Timing:
    """Clocks, sleep and random numbers of a session; a test gives its own."""

    sleep: Callable[[float], object] = time.sleep
    jitter: Callable[[], float] = random.random
    now: Callable[[], datetime] = lambda: datetime.now(UTC)
    monotonic: Callable[[], float] = time.monotonic


@dataclass(frozen=True)
class ApiCall:
    """One request of an API.

    ``repeatable``: the request may be carried out twice. ``creates``: it makes something, and is sent again only where
    the server answered that it failed, and ``settled`` says that the thing isn't there. ``conflict``: a 409 says that
    another writer was there at the same time (documents), not that the thing exists. ``accept``: statuses beside 2xx
    that the caller handles. ``settled``: called after an attempt with an unknown outcome, tells whether the change is
    there; if it raises ``ConfigDBError``, the attempt's error stands. ``confidential``: no error may show leaves of the
    body, even if the server repeats them.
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
    """``attempts`` counts the first one. The wait doubles from ``base`` to ``cap`` seconds, half of it left to chance.

    A server that asks for more than ``patience`` seconds isn't waited for, and no attempt begins later than ``whole``
    seconds after the first.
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
        """Return the seconds to wait before a repeatable call is sent again, None if it isn't.

        ``status``: how the last attempt ended (None: the connection was lost); ``asked``: the seconds that the server
        asked for. ``tried`` counts attempts made, from 1; ``elapsed`` are the seconds since the first began. ``draw``
        is a random number of [0, 1). ``conflict``: see ``ApiCall``.
        """
        if attempt >= self.attempts or not _is_transient(status, retry_on_conflict=retry_on_conflict):
            return None
        retry_after = retry_after or 0.0
        grown = min(self.max_delay, self.initial_delay * 2.0 ** (attempt - 1))
        wait = max(grown * (0.5 + jitter / 2), retry_after)
        return wait if retry_after <= self.max_retry_after and elapsed + wait <= self.max_elapsed else None


def _is_transient(status: int | None, *, retry_on_conflict: bool) -> bool:
    if status is None or status == 429:
        return True
    return retry_on_conflict if status == 409 else 500 <= status <= 599 and status not in {501, 505}


def is_ambiguous(status: int | None) -> bool:
    """Return whether a change may have been made although the attempt failed (S07): the connection was lost, or a gateway
    answered."""
    return status in {None, 502, 504}


def parse_retry_after(header: str | None, now: datetime) -> float | None:
    """Return the seconds that a ``Retry-After`` header asks for, from a number or an HTTP date; None without one."""
    text = (header or "").strip()
    if text.isascii() and text.isdigit():
        return float(text[:9])
    try:
        moment = parsedate_to_datetime(text)
    except (ValueError, TypeError, IndexError):
        return None
    if moment.tzinfo is None:
        moment = moment.replace(tzinfo=UTC)
    return max(0.0, (moment - now).total_seconds())


def get_auth_scheme(response: HttpResponse) -> str | None:
    """Return the scheme of a response's ``WWW-Authenticate`` header in lower case, or None without the header."""
    challenge = response.headers.get("www-authenticate")
    return None if challenge is None else challenge.strip().partition(" ")[0].lower()


class ApiSession:
    """Makes calls over one transport. Safe for several threads.

    ``changing``: headers of all calls that aren't GET. ``redirected`` returns the path that a 308's ``Location`` leads
    to from a path, None if it isn't followed. ``load_login`` supplies the tokens if ``token`` is None and the server
    asks for a Keystone token; no other server gets one.
    """

    def __init__(
        self,
        transport: Transport,
        peer: urls.Peer,
        token: TokenSource | None = None,
        *,
        load_login: Callable[[], TokenSource] | None = None,
        write_headers: Mapping[str, str] | None = None,
        resolve_redirect: Callable[[str, str], str | None] = lambda _path, _location: None,
        policy: RetryPolicy | None = None,
        timing: Timing | None = None,
    ) -> None:
        self._transport = transport
        self._peer = peer
        self._token = token
        self._load_login = load_login
        self._write_headers = {"Content-Type": "application/json", **(write_headers or {})}
        self._resolve_redirect = resolve_redirect
        self._policy = policy or RetryPolicy()
        self._timing = timing or Timing()

    @property
    def base_url(self) -> str:
        """The server's address, fit to be shown."""
        return self._transport.base_url

    def close(self) -> None:
        """Close the kept connections."""
        self._transport.close()

    def call(self, call: ApiCall) -> HttpResponse:
        """Carry out a call and return its answer: 2xx or a status of ``call.accept``.

        A change that ``settled`` found to be there after all answers 204. Raises ``AccessError``, ``MissingError``,
        ``ConflictError``, ``PreconditionError``, ``RefusedError``, ``ThrottledError``, ``UnavailableError`` or its
        ``ConnectionLostError``, ``UnexpectedAnswerError``.
        """
        tried, began = 0, self._timing.monotonic()
        while True:
            tried += 1
            status = asked = None
            try:
                answer, token = self._send_authenticated(call)
                status = answer.status
                if 200 <= status < 300 or status in call.accept:
                    return answer
                asked = parse_retry_after(answer.headers.get("retry-after"), self._timing.now())
                error = self._build_error(call, answer, asked, token)
            except errors.ConnectionLostError as lost:
                lost.message = f"{self.describe_call(call)}: {lost.message.removeprefix(self.base_url).lstrip(': ')}"
                lost.hint = "is it running, and the address right?"
                error = lost
            unknown = is_ambiguous(status)
            if (unknown or (call.creates and isinstance(error, _POSSIBLY_CREATED_ERRORS))) and _is_applied(call, error):
                return HttpResponse(204)
            elapsed, draw = self._timing.monotonic() - began, self._timing.jitter()
            wait = self._policy.compute_delay(
                status, asked, attempt=tried, elapsed=elapsed, jitter=draw, retry_on_conflict=call.retry_on_conflict
            )
            if wait is None or not (call.idempotent or (call.creates and not unknown)):
                raise error
            _LOG.info("%s; attempt %d follows in %.1f s", error, tried + 1, wait)
            self._timing.sleep(wait)

    def parse_response(
        self,
        call: ApiCall,
        answer: HttpResponse,
        parse: Callable[[Json], T],
        loads: Loads = jsonvalues.loads,
    ) -> T:
        """Return what ``parse`` makes of an answer's JSON; its ``ValueError`` becomes ``UnexpectedAnswerError``."""
        try:
            return parse(json_bodies.decode(answer, loads))
        except ValueError as error:
            raise self._build_unexpected_error(call, answer, error) from None

    def describe_call(self, call: ApiCall) -> str:
        """Return the method and the address of a call, fit to be shown."""
        return f"{call.method} {self.base_url}{urls.redact_url(call.path)}"

    def _send_authenticated(self, call: ApiCall) -> tuple[HttpResponse, str | None]:
        """Return the answer and the token it was given for; a refused token is renewed once (S06)."""
        if self._token is None:
            answer = self._send_following_redirects(call, None)
            if self._load_login is None or answer.status != 401 or get_auth_scheme(answer) != "keystone":
                return answer, None
            self._token = self._load_login()
        token = self._token.get_token()
        answer = self._send_following_redirects(call, token)
        if answer.status != 401:
            return answer, token
        other = self._token.renew(token)
        return (answer, token) if other is None else (self._send_following_redirects(call, other), other)

    def _send_following_redirects(self, call: ApiCall, token: str | None) -> HttpResponse:
        headers = {"Accept": "application/json", **call.headers}
        if token is not None:
            headers["X-Auth-Token"] = token
        if call.method not in {"GET", "HEAD"}:
            headers |= self._write_headers
        path = call.path
        for _ in range(_MAX_REDIRECTS + 1):
            answer = self._send(HttpRequest(call.method, path, headers, call.body))
            if answer.status != 308:
                return answer
            target = self._resolve_redirect(path, answer.headers.get("location", ""))
            if target is None:
                return answer
            path = target
        raise self._build_unexpected_error(call, answer, f"led on more than {_MAX_REDIRECTS} times")

    def _send(self, request: HttpRequest) -> HttpResponse:
        """Carry out one request; with ``--debug`` log it: never its headers or its body, which hold secrets."""
        if not _LOG.isEnabledFor(logging.DEBUG):
            return self._transport.send(request)
        began, ended = self._timing.monotonic(), "no answer"
        try:
            answer = self._transport.send(request)
            ended = f"{answer.status}, {len(answer.body)} bytes"
            return answer
        finally:
            took = self._timing.monotonic() - began
            _LOG.debug("%s %s%s: %s, %.3f s", request.method, self.base_url, urls.redact_url(request.path), ended, took)

    def _build_unexpected_error(
        self, call: ApiCall, answer: HttpResponse, reason: object
    ) -> errors.UnexpectedResponseError:
        return errors.UnexpectedResponseError(
            f"{self.describe_call(call)} returned {answer.status}, but {reason}",
            hint=f"is {self.base_url} a {self._peer.name}?",
            request_id=_get_request_id(answer),
        )

    def _build_error(
        self, call: ApiCall, answer: HttpResponse, asked: float | None, token: str | None
    ) -> errors.ConfigDBError:
        status = answer.status
        if status == 404 and not json_bodies.is_json(answer):
            return self._build_unexpected_error(
                call, answer, f"not as {self._peer.name} says that something is missing"
            )
        said = json_bodies.extract_error_message(answer, secrets=call.body if call.confidential else None, token=token)
        what = f"{self.describe_call(call)} returned {status}{f': {said}' if said else ''}"
        kind: type[errors.ConfigDBError] = errors.UnexpectedResponseError
        hint: str | None = "redirects aren't followed: is the address right?"
        if status == 401:
            kind, hint = errors.AccessError, self._peer.login_hint
            if token is not None:
                hint = "the token was refused, and there is no other"
        elif status in _ERRORS_BY_STATUS:
            kind, hint = _ERRORS_BY_STATUS[status]
        elif status >= 500:
            patient = asked is None or asked <= self._policy.max_retry_after
            kind = errors.UnavailableError if patient else errors.ThrottledError
            hint = "see the server's log; run again"
        elif status >= 400:
            kind, hint = errors.RequestRejectedError, None
        return kind(what, hint=hint, request_id=_get_request_id(answer))


_ERRORS_BY_STATUS: dict[int, tuple[type[errors.ConfigDBError], str | None]] = {
    403: (errors.AccessError, "the user may not do this there: name a user or token that may"),
    404: (errors.NotFoundError, None),
    409: (errors.ConflictError, None),
    412: (errors.PreconditionError, None),
    429: (errors.ThrottledError, "run again later"),
}


_POSSIBLY_CREATED_ERRORS = (errors.ConflictError, errors.UnavailableError)


def _is_applied(call: ApiCall, error: errors.ConfigDBError) -> bool:
    if call.is_applied is None:
        return False
    try:
        return call.is_applied()
    except errors.ConfigDBError:
        raise error from None


def _get_request_id(answer: HttpResponse) -> str | None:
    for name in _REQUEST_ID_HEADERS:
        found = "".join(character for character in answer.headers.get(name, "") if character.isprintable())
        if found:
            return found[:80]
    return None
