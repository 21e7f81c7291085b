"""Malformed HTTP gets a 4xx or a closed connection, and nothing reaches the log."""

import os
import socket
from dataclasses import replace

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from tests.infrastructure.web.servers import Server, parse_responses, read_until_closed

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
    "two hosts": f"GET PATH HTTP/1.1\r\nHost: {SECRET}\r\nHost: y\r\n\r\n",
    "no version": f"GET /{SECRET}\r\n\r\n",
    "version": f"GET PATH HTTP/{SECRET}\r\n\r\n",
    "version 2": "GET PATH HTTP/2.0\r\n\r\n",
    "method": f"({SECRET}) PATH HTTP/1.1\r\n\r\n",
    "target": "GET nowhere HTTP/1.1\r\nConnection: close\r\n\r\n",
    "space in target": f"GET /a {SECRET} HTTP/1.1\r\n\r\n",
    "long line": f"GET /{SECRET * 1000} HTTP/1.1\r\n\r\n",
    "long line without end": f"GET /{SECRET * 3000}",
    "long header": f"GET PATH HTTP/1.1\r\nX: {SECRET * 3000}\r\n\r\n",
    "long head": f"GET PATH HTTP/1.1\r\nX: {SECRET * 20000}",
    "many headers": f"GET PATH HTTP/1.1\r\n{''.join(f'X-{n}: {SECRET}{chr(13)}{chr(10)}' for n in range(70))}\r\n",
    "length": f"PUT PATH HTTP/1.1\r\nContent-Length: {SECRET}\r\n\r\n",
    "negative length": "PUT PATH HTTP/1.1\r\nContent-Length: -1\r\n\r\n",
    "non-ASCII digit in length": "PUT PATH HTTP/1.1\r\nContent-Length: \u00b2\r\n\r\n",
    "two lengths": "PUT PATH HTTP/1.1\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n1",
    "length and chunks": "PUT PATH HTTP/1.1\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
    "coding": f"PUT PATH HTTP/1.1\r\nTransfer-Encoding: {SECRET}\r\n\r\n",
    "chunks in 1.0": "PUT PATH HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
    "endless length": f"PUT PATH HTTP/1.1\r\nContent-Length: {'9' * 5000}\r\n\r\n",
    "TLS": f"\x16\x03\x01\x02\x00\x01{SECRET}\r\n\r\n",
    "SSH": f"SSH-2.0-{SECRET}\r\n\r\n",
}


@pytest.mark.parametrize("name", MALFORMED_REQUESTS)
def test_malformed_request_is_rejected_without_a_log_line(server: Server, name: str) -> None:
    previous_log = server.log.read_text()
    anonymous_request = MALFORMED_REQUESTS[name].replace("PATH", server.path)
    authenticated_request = anonymous_request.replace(
        " HTTP/1.1\r\n", f" HTTP/1.1\r\nX-Auth-Token: {server.token}\r\n", 1
    )
    for request in (anonymous_request, authenticated_request):
        content = server.exchange(request.encode("latin-1"))
        assert content == b"" or content.startswith(b"HTTP/1.1 4")
        assert SECRET.encode() not in content
    assert server.get().status == 200
    assert server.log.read_text() == previous_log


@pytest.mark.parametrize("after_handshake", [False, True])
def test_broken_tls_causes_no_log_line(tls_configdb_server: Server, after_handshake: bool) -> None:
    server = tls_configdb_server
    previous_log = server.log.read_text()
    for garbage in (server.build_head("GET", "/"), b"\x17\x03\x03\x00\x20" + bytes(32), b"\x16\x03\x01\xff\xff"):
        with server.connect() if after_handshake else server.connect_tcp() as connection:
            os.write(connection.fileno(), garbage)
            read_until_closed(connection)
    assert server.get().status == 200
    assert server.log.read_text() == previous_log


def test_host_header_does_not_select_the_endpoint(plain_tenant_server: Server) -> None:
    admin = plain_tenant_server
    request = admin.build_head("GET", "/audit", "Connection: close").replace(b"Host: x", b"Host: x:%d" % admin.port)
    assert parse_responses(admin.exchange(request))[0].status == 200
    assert parse_responses(replace(admin, port=admin.public_port).exchange(request))[0].status == 404


@pytest.mark.parametrize(
    "headers",
    [
        ("X-Forwarded-Proto: https", "X-Forwarded-Protocol: http", "X-Forwarded-Ssl: off"),
        ("X-Forwarded-Proto: http", "X-Forwarded-Ssl: on"),
        ("SCRIPT_NAME: /elsewhere", "PATH_INFO: /elsewhere", "X_Auth_Token: wrong"),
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


@pytest.mark.slow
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
    assert all(status in {200, 204, 303} or 400 <= status < 500 for status in statuses), (request, data)
    log = plain_tenant_server.log.read_text()
    assert SECRET not in log
    assert "Traceback" not in log
    assert plain_tenant_server.get().status == 200
