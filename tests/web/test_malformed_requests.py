"""Malformed HTTP gets an error in the service's format, and no client data reaches the log (R5)."""

from __future__ import annotations

import socket

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from tests.web.servers import Server, parse_responses, read_until_closed

SECRET = "hunter2secret"
_BODY = f'{{"password": "{SECRET}"}}'
_CHUNKED = "PUT PATH HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n"

MALFORMED_REQUESTS = {
    "chunk size": f"{_CHUNKED}zz\r\n{_BODY}\r\n0\r\n\r\n",
    "missing chunk size": f"{_CHUNKED}{_BODY}\r\n0\r\n\r\n",
    "chunk end": f"{_CHUNKED}5\r\n{_BODY}\r\n0\r\n\r\n",
    "trailer": f"{_CHUNKED}1\r\n1\r\n0\r\n{SECRET}\r\n\r\n",
    "chunk extension": f"{_CHUNKED}1;\x7f{SECRET}\r\n1\r\n0\r\n\r\n",
    "header without colon": f"GET PATH HTTP/1.1\r\nX-Auth-Token {SECRET}\r\n\r\n",
    "header name": f"GET PATH HTTP/1.1\r\nX {SECRET}: 1\r\n\r\n",
    "header value": f"GET PATH HTTP/1.1\r\nX: \x00{SECRET}\r\n\r\n",
    "folded header": f"GET PATH HTTP/1.1\r\nX: 1\r\n {SECRET}\r\n\r\n",
    "bare line end": f"GET PATH HTTP/1.1\nX-Auth-Token: {SECRET}\n\n",
    "two hosts": f"GET PATH HTTP/1.1\r\nHost: {SECRET}\r\nHost: y\r\n\r\n",
    "no version": f"GET /{SECRET}\r\n\r\n",
    "version": f"GET PATH HTTP/{SECRET}\r\n\r\n",
    "version 2": "GET PATH HTTP/2.0\r\n\r\n",
    "method": f"{SECRET} PATH HTTP/1.1\r\n\r\n",
    "target": f"GET {SECRET} HTTP/1.1\r\n\r\n",
    "space in target": f"GET /a {SECRET} HTTP/1.1\r\n\r\n",
    "long line": f"GET /{SECRET * 1000} HTTP/1.1\r\n\r\n",
    "long line without end": f"GET /{SECRET * 1000}",
    "long header": f"GET PATH HTTP/1.1\r\nX: {SECRET * 1000}\r\n\r\n",
    "long head": f"GET PATH HTTP/1.1\r\nX: {SECRET * 20000}",
    "many headers": f"GET PATH HTTP/1.1\r\n{''.join(f'X-{n}: {SECRET}{chr(13)}{chr(10)}' for n in range(70))}\r\n",
    "length": f"PUT PATH HTTP/1.1\r\nContent-Length: {SECRET}\r\n\r\n",
    "negative length": "PUT PATH HTTP/1.1\r\nContent-Length: -1\r\n\r\n",
    "non-ASCII digit in length": "PUT PATH HTTP/1.1\r\nContent-Length: \u00b2\r\n\r\n",
    "two lengths": "PUT PATH HTTP/1.1\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n1",
    "length and chunks": "PUT PATH HTTP/1.1\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
    "coding": f"PUT PATH HTTP/1.1\r\nTransfer-Encoding: {SECRET}\r\n\r\n",
    "chunks in 1.0": "PUT PATH HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
    "expectation": f"PUT PATH HTTP/1.1\r\nExpect: {SECRET}\r\nContent-Length: 1\r\n\r\n1",
    "TLS": f"\x16\x03\x01\x02\x00\x01{SECRET}",
    "SSH": f"SSH-2.0-{SECRET}\r\n\r\n",
}
SPECIFIC_STATUSES = {
    "long line": 414,
    "long line without end": 414,
    "long header": 431,
    "long head": 431,
    "many headers": 431,
}
SPECIFIC_STATUSES |= {"coding": 501, "expectation": 417}


@pytest.mark.parametrize("name", MALFORMED_REQUESTS)
def test_malformed_request_is_rejected_without_logging_its_data(server: Server, name: str) -> None:
    anonymous_request = MALFORMED_REQUESTS[name].replace("PATH", server.path)
    authenticated_request = anonymous_request.replace(
        " HTTP/1.1\r\n", f" HTTP/1.1\r\nX-Auth-Token: {server.token}\r\n", 1
    )
    for request in (anonymous_request, authenticated_request):
        (response,) = parse_responses(server.exchange(request.encode("latin-1")))
        assert response.status == SPECIFIC_STATUSES.get(name, 400)
        server.assert_error_format(response)
        assert SECRET not in response.body.decode()
    log = server.log.read_text()
    assert SECRET not in log
    assert "Traceback" not in log
    assert server.get().status == 200


def test_malformed_requests_do_not_flood_the_log(server: Server) -> None:
    previous_count = server.log.read_text().count("rejected requests")
    for _ in range(30):
        server.exchange(b"nonsense\r\n\r\n")
    lines = [line for line in server.log.read_text().splitlines() if "rejected requests" in line]
    assert 1 <= len(lines) <= previous_count + 2
    assert "127.0.0.1" in lines[0]


@pytest.mark.parametrize(
    "headers",
    [
        ("X-Forwarded-Proto: https", "X-Forwarded-Protocol: http", "X-Forwarded-Ssl: off"),
        ("X-Forwarded-Proto: http", "X-Forwarded-Ssl: on"),
        ("SCRIPT_NAME: /elsewhere", "PATH_INFO: /elsewhere"),
    ],
)
def test_forwarding_headers_are_ignored(server: Server, headers: tuple[str, ...]) -> None:
    assert server.get(*headers).status == 200


HTTP_FRAGMENTS = st.sampled_from(
    [
        b"GET ",
        b"PUT ",
        b"/components",
        b"/v1.0/a",
        b" HTTP/1.1",
        b"\r\n",
        b"\n",
        b"\r",
        b"Content-Length: ",
        b"Transfer-Encoding: chunked",
        b"Expect: 100-continue",
        b"Connection: close",
        b"5",
        b"0",
        b"zz",
        b": ",
        b";",
        b" ",
        b"\x00",
        b"\xff",
        b"\r\n\r\n",
    ]
)


@settings(max_examples=40, deadline=None)
@given(parts=st.lists(HTTP_FRAGMENTS | st.binary(max_size=6), max_size=30))
@example(parts=[b"\r\n\r\n"])
@example(parts=[b"GET / HTTP/1.1\r\n\r\n", b"\r\n\r\nzz"])
def test_arbitrary_bytes_cause_no_server_error(plain_tenant_server: Server, parts: list[bytes]) -> None:
    request = b"".join(parts) + SECRET.encode() + b"\r\n\r\n" + b"".join(parts)
    with plain_tenant_server.connect() as connection:
        connection.sendall(request)
        connection.shutdown(socket.SHUT_WR)
        data = read_until_closed(connection)
    statuses = [response.status for response in parse_responses(data) if response.status != 100]
    assert all(status in {200, 204, 501} or 400 <= status < 500 for status in statuses), (request, data)
    log = plain_tenant_server.log.read_text()
    assert SECRET not in log
    assert "Traceback" not in log
    assert plain_tenant_server.get().status == 200
