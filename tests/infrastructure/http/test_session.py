"""Retries, tokens and headers of API calls, without a network."""

import logging

import pytest

from configdb_sync.configdb.client import api_paths
from configdb_sync.configdb.client.connect import CONFIGDB
from configdb_sync.configdb.client.model import ChangeAuthor
from configdb_sync.errors import (
    FULL_DISK_HINT,
    AccessError,
    ConflictError,
    ConnectionLostError,
    NotFoundError,
    PreconditionError,
    RequestRejectedError,
    ThrottledError,
    UnavailableError,
)
from configdb_sync.infrastructure.http.session import ApiCall, ApiSession, RetryPolicy
from configdb_sync.infrastructure.http.tokens import RenewableToken
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse
from tests.configdb.client.support import FakeTransport, ScriptStep, fake_timing, html_response, json_response

OK = json_response(200, "{}")
GET = ApiCall("GET", "/components", idempotent=True)
PUT = ApiCall("PUT", "/x", b"{}", idempotent=True, retry_on_conflict=True)


def create_session(
    *script: ScriptStep, waits: list[float] | None = None, attempts: int = 4
) -> tuple[FakeTransport, ApiSession]:
    transport = FakeTransport(list(script))
    policy = RetryPolicy(attempts=attempts)
    headers = api_paths.build_author_headers(ChangeAuthor("req-1", "Zoë", "a\nb"))
    return transport, ApiSession(transport, CONFIGDB, write_headers=headers, policy=policy, timing=fake_timing(waits))


def test_get_is_retried_with_backoff() -> None:
    waits: list[float] = []
    transport, session = create_session(
        ConnectionLostError("x"), json_response(500, "{}"), html_response(503), OK, waits=waits
    )
    assert session.call(GET) == OK
    assert len(transport.requests) == 4
    jitter_factor = 0.75  # the fake jitter lies halfway between half the delay and the full delay
    assert waits == [0.2 * jitter_factor, 0.4 * jitter_factor, 0.8 * jitter_factor]


def test_last_error_is_raised_after_all_attempts() -> None:
    transport, session = create_session(json_response(500, '{"message": "broken"}', x_openstack_request_id="req-9"))
    with pytest.raises(
        UnavailableError, match=r"GET http://configdb\.example/components returned 500: broken"
    ) as exc_info:
        session.call(GET)
    assert len(transport.requests) == 4
    assert exc_info.value.request_id == "req-9"


@pytest.mark.parametrize(
    "failure", [ConnectionLostError("x"), *(json_response(status, "{}") for status in (429, 500, 502, 503, 504))]
)
def test_post_is_not_retried(failure: ScriptStep) -> None:
    transport, session = create_session(failure)
    with pytest.raises(UnavailableError):
        session.call(ApiCall("POST", "/components", b"{}"))
    assert len(transport.requests) == 1


def test_409_is_retried_only_if_retry_on_conflict_is_set() -> None:
    transport, session = create_session(json_response(409, "{}"), json_response(204, ""))
    assert session.call(PUT).status == 204
    transport, session = create_session(json_response(409, '{"msg": "already exists"}'))
    with pytest.raises(ConflictError, match="already exists"):
        session.call(ApiCall("PATCH", "/x", b"{}"))
    assert len(transport.requests) == 1


def test_retry_after_is_honored_unless_it_is_too_long() -> None:
    waits: list[float] = []
    _, session = create_session(json_response(429, "{}", retry_after="9"), OK, waits=waits)
    session.call(GET)
    assert waits == [9.0]
    transport, session = create_session(json_response(503, "{}", retry_after="3600"))
    with pytest.raises(ThrottledError):
        session.call(GET)
    assert len(transport.requests) == 1


def test_applied_put_with_lost_response_succeeds() -> None:
    """The PUT is not sent again."""
    transport, session = create_session(ConnectionLostError("x"), OK)
    call = ApiCall("PUT", "/x", b"{}", idempotent=True, is_applied=lambda: True)
    assert session.call(call).status == 204
    assert len(transport.requests) == 1


def test_unambiguous_failure_does_not_call_is_applied() -> None:
    def is_applied() -> bool:
        raise AssertionError("is_applied was called")

    _, session = create_session(json_response(409, "{}"), json_response(503, "{}"), OK)
    assert (
        session.call(ApiCall("PUT", "/x", b"{}", idempotent=True, retry_on_conflict=True, is_applied=is_applied)) == OK
    )


def test_author_headers_are_sent_only_with_writes() -> None:
    """Reads do not identify an author."""
    transport, session = create_session(OK)
    session.call(GET)
    session.call(PUT)
    get_headers, put_headers = (dict(request.headers) for request in transport.requests)
    assert not any(name.startswith("X-Configdb") for name in get_headers)
    assert put_headers["X-Configdb-Run"] == "req-1"
    assert put_headers["X-Configdb-Author"] == "Zo%C3%AB"
    assert put_headers["X-Configdb-Comment"] == "a%0Ab"
    assert put_headers["Content-Type"] == "application/json"


@pytest.mark.parametrize(
    ("response", "error_class"),
    [
        (json_response(403, "{}"), AccessError),
        (json_response(404, "{}"), NotFoundError),
        (json_response(400, "{}"), RequestRejectedError),
        (json_response(422, "{}"), RequestRejectedError),
        (json_response(412, "{}"), PreconditionError),
        (html_response(405), RequestRejectedError),
    ],
)
def test_status_is_mapped_to_error_class(response: HttpResponse, error_class: type[Exception]) -> None:
    _, session = create_session(response)
    with pytest.raises(error_class):
        session.call(GET)


def create_session_with_tokens(*script: ScriptStep, tokens: list[str]) -> tuple[FakeTransport, ApiSession]:
    transport = FakeTransport(list(script))
    return transport, ApiSession(transport, CONFIGDB, RenewableToken(lambda: tokens.pop(0)), timing=fake_timing())


def test_rejected_token_is_renewed_and_the_call_repeated() -> None:
    """The repeated request has the same body."""
    transport, session = create_session_with_tokens(json_response(401, "{}"), OK, tokens=["CANARY-1", "CANARY-2"])
    assert session.call(PUT) == OK
    assert [request.headers["X-Auth-Token"] for request in transport.requests] == ["CANARY-1", "CANARY-2"]
    assert transport.requests[0].body == transport.requests[1].body


def test_second_401_is_an_error(caplog: pytest.LogCaptureFixture) -> None:
    """There is no renewal loop, and no token appears in the error or the log."""
    caplog.set_level(logging.DEBUG)
    transport, session = create_session_with_tokens(
        json_response(401, '{"message": "CANARY-2 is bad"}'), tokens=["CANARY-1", "CANARY-2", "CANARY-3"]
    )
    with pytest.raises(AccessError) as exc_info:
        session.call(GET)
    assert len(transport.requests) == 2
    assert "CANARY" not in f"{exc_info.value!r}{exc_info.value}{caplog.text}{transport.requests!r}"


def test_debug_lines_have_no_token_and_no_body(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.DEBUG, "configdb_sync")
    _, session = create_session_with_tokens(
        ConnectionLostError("x"), json_response(200, '"CANARY-result"'), tokens=["CANARY-1"]
    )
    session.call(ApiCall("PUT", "/x?a=b", b'"CANARY-body"', idempotent=True))
    lines = [record.getMessage() for record in caplog.records if record.levelno == logging.DEBUG]
    lines_without_duration = [line.rpartition(",")[0] for line in lines]
    assert lines_without_duration == [
        "PUT http://configdb.example/x?a: no response",
        "PUT http://configdb.example/x?a: 200, 15 bytes",
    ]
    assert "CANARY" not in caplog.text


def test_each_call_may_renew_the_token() -> None:
    """A token that is valid for only two requests still serves many calls."""

    def respond(request: HttpRequest) -> HttpResponse:
        tokens.append(request.headers["X-Auth-Token"])
        return json_response(401, "{}") if tokens.count(tokens[-1]) > 2 else OK

    tokens: list[str] = []
    transport, session = create_session_with_tokens(respond, tokens=[f"t{number}" for number in range(50)])
    for _ in range(40):
        assert session.call(GET) == OK
    assert len(transport.requests) < 80


def test_full_disk_is_recognized_by_its_header_and_not_retried() -> None:
    transport, session = create_session(json_response(503, '{"msg": "any words"}', x_configdb_disk_full="true"))
    with pytest.raises(UnavailableError) as exc_info:
        session.call(GET)
    assert (exc_info.value.is_disk_full, exc_info.value.hint, len(transport.requests)) == (True, FULL_DISK_HINT, 1)
    _, session = create_session(json_response(503, f'{{"msg": "{FULL_DISK_HINT}"}}'), OK)
    assert session.call(GET) == OK


def test_same_failure_at_different_urls_has_one_cause() -> None:
    failures = (ConnectionLostError("x"), *(json_response(500, f'{{"msg": "{text}"}}') for text in "ab"))
    causes = set()
    for failure in failures:
        for node in ("alpha", "beta"):
            _, session = create_session(
                failure.detach() if isinstance(failure, ConnectionLostError) else failure, attempts=1
            )
            with pytest.raises(UnavailableError, match=node) as exc_info:
                session.call(ApiCall("GET", f"/nodes/{node}"))
            causes.add(exc_info.value.cause_id)
    assert len(causes) == len(failures)
