"""Slow clients and incomplete requests do not block the services (R4)."""

from __future__ import annotations

import contextlib
import json

from tests.web.servers import Server, parse_responses, read_until_closed

PARTIAL_CLIENT_HELLO = b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"


def build_incomplete_requests(server: Server) -> list[tuple[bytes, list[int]]]:
    """Return incomplete requests with the statuses that each should eventually get."""
    start = f"POST {server.path} HTTP/1.1\r\nHost: x\r\n"
    return [
        (start.encode(), [408]),
        (f"{start}Content-Length: 100\r\n\r\n{{".encode(), [408]),
        (f"{start}Transfer-Encoding: chunked\r\n\r\n64\r\n{{".encode(), [408]),
        (b"", []),
    ]


def test_stalled_clients_are_closed_while_others_are_served(server: Server) -> None:
    """Clients stall in the head, in the body, before sending anything, and in the TLS handshake."""
    with contextlib.ExitStack() as stack:
        stalled_clients = []
        for request, statuses in build_incomplete_requests(server) * 50:
            connection = stack.enter_context(server.connect())
            connection.sendall(request)
            stalled_clients.append((connection, statuses))
        if server.tls:
            for handshake in (b"", PARTIAL_CLIENT_HELLO) * 100:
                connection = stack.enter_context(server.connect_tcp())
                connection.sendall(handshake)
                stalled_clients.append((connection, []))
        for _ in range(5):
            assert server.get().status == 200
        for connection, statuses in stalled_clients:
            responses = parse_responses(read_until_closed(connection))
            assert [response.status for response in responses] == statuses
            for response in responses:
                server.assert_error_format(response)
    assert server.get().status == 200


def test_clients_that_do_not_read_their_response_do_not_block_other_requests(tls_configdb_server: Server) -> None:
    """Only ConfigDB has responses that exceed the socket buffers."""
    server = tls_configdb_server
    assert (
        send_json(server, "POST", "/components", {"name": "fuel", "resource_definitions": [{"name": "globals"}]}) == 201
    )
    assert send_json(server, "POST", "/environments", {"id": 5, "components": ["fuel"], "hierarchy_levels": []}) == 201
    path = "/environments/5/resources/globals/values"
    assert send_json(server, "PUT", path, {"a": "x" * 10_000_000}) == 204
    with contextlib.ExitStack() as stack:
        connections = []
        for _ in range(6):
            connections.append(stack.enter_context(server.connect()))
            connections[-1].sendall(server.build_head("GET", path))
        for connection in connections:
            assert connection.recv(10) == b"HTTP/1.1 2"
        assert server.get().status == 200


def send_json(server: Server, method: str, path: str, value: object) -> int:
    """Send ``value`` as the JSON body of an authenticated request, and return the response's status."""
    body = json.dumps(value).encode()
    headers = ("Connection: close", "Content-Type: application/json", f"Content-Length: {len(body)}")
    (response,) = parse_responses(server.exchange(server.build_head(method, path, *headers) + body))
    return response.status


def test_body_sent_too_slowly_gets_408(plain_tenant_server: Server) -> None:
    """An occasional byte does not keep a connection open, because a minimum rate applies."""
    with plain_tenant_server.connect() as connection:
        head = f"POST {plain_tenant_server.path} HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n"
        connection.sendall(head.encode() + b"{")
        connection.settimeout(0.2)
        data = b""
        for _ in range(90):
            try:
                data = connection.recv(100)
                break
            except TimeoutError:
                connection.sendall(b" ")
        assert data.startswith(b"HTTP/1.1 408 ")


def test_client_can_read_the_error_after_sending_a_rejected_body(server: Server) -> None:
    target, size = ("POST /components", 80_000_000) if server.kind == "configdb" else ("PUT /v1.0/acme", 8_000_000)
    with server.connect() as connection:
        connection.sendall(f"{target} HTTP/1.1\r\nHost: x\r\nContent-Length: {size}\r\n\r\n".encode())
        for _ in range(4):
            connection.sendall(bytes(1_000_000))
        assert parse_responses(read_until_closed(connection))[0].status == 401
