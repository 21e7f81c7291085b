"""Slow, idle and half-finished clients neither block the services nor keep their connections."""

import contextlib
import json
import select
import socket
from dataclasses import replace
from pathlib import Path

import pytest

from tests.infrastructure.web.loads import LOADS, Load, apply_load
from tests.infrastructure.web.servers import Server, create_certificate, parse_responses, read_until_closed, run_service
from tests.support.waiting import wait_until

DOCUMENT = json.dumps({"a": "x" * 10_000_000}).encode()
_MAIN_LOADS = {"idle connections after a request", "half-sent requests"}


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=() if name in _MAIN_LOADS else pytest.mark.long) for name in LOADS]
)
def test_both_tenant_endpoints_serve_while_one_is_under_load(plain_tenant_server: Server, name: str) -> None:
    admin = plain_tenant_server
    public = replace(admin, port=admin.public_port)
    target = admin if "token" in name else public
    with apply_load(LOADS[name], target.connect, target.port, **admin.load_fields):
        assert admin.get().status == 200
        assert public.request("GET", "/healthz").status == 200
        assert admin.request("PUT", f"/v1.0/{name.replace(' ', '-')}", b"{}".ljust(900_000)).status == 201
    assert "Traceback" not in admin.log.read_text()


@pytest.mark.slow
@pytest.mark.parametrize("name", LOADS)
def test_configdb_accepts_a_large_document_under_load(tls_configdb_server: Server, name: str) -> None:
    server = tls_configdb_server
    with apply_load(replace(LOADS[name], count=40), server.connect, server.port, **server.load_fields):
        assert server.get().status == 200
        assert server.request("PUT", server.write_path, DOCUMENT[:1_000_000] + b'"}').status == 204
    assert "Traceback" not in server.log.read_text()


@pytest.mark.slow
def test_document_larger_than_all_unfinished_bodies_is_accepted(tmp_path: Path) -> None:
    with run_service("configdb", tmp_path, None, setup="server.GRACE_SECONDS = 3600") as server:
        server.prepare_for_writes()
        with apply_load(LOADS["unfinished bodies"], server.connect, server.port, **server.load_fields):
            assert server.request("PUT", server.write_path, b"{}".ljust(20_000_000)).status == 204


@pytest.mark.slow
def test_anonymous_clients_do_not_displace_an_authenticated_one(plain_tenant_server: Server) -> None:
    server = plain_tenant_server
    with server.connect() as idle, server.connect() as uploading:
        idle.sendall(server.build_head("HEAD", server.path))
        assert idle.recv(65536).startswith(b"HTTP/1.1 20")
        headers = ("Content-Length: 100000", "Expect: 100-continue", "Connection: close")
        uploading.sendall(server.build_head("PUT", "/v1.0/patient", *headers))
        assert uploading.recv(65536).startswith(b"HTTP/1.1 100 ")
        with apply_load(replace(LOADS["idle connections"], count=600), server.connect, server.port):
            assert server.get().status == 200
            idle.sendall(server.build_head("GET", server.path, "Connection: close"))
            uploading.sendall(b"{}".ljust(100_000))
            assert parse_responses(read_until_closed(idle))[0].status == 200
            assert parse_responses(read_until_closed(uploading))[0].status == 201


@pytest.mark.slow
def test_stalled_uploads_are_closed_at_the_memory_limit(plain_tenant_server: Server) -> None:
    server = plain_tenant_server
    load = replace(LOADS["unfinished bodies with a token"], count=150, body_bytes=1_000_000)
    with apply_load(load, server.connect, server.port, **server.load_fields) as connections:
        poller = select.poll()
        for connection in connections:
            poller.register(connection, select.POLLIN)
        wait_until(lambda: len(poller.poll(0)) >= 10)
        assert server.get().status == 200
        assert len(poller.poll(0)) < 50


@pytest.mark.slow
def test_clients_that_do_not_read_their_response_do_not_block_other_requests(tls_configdb_server: Server) -> None:
    """Only ConfigDB has responses that exceed the socket buffers."""
    server = tls_configdb_server
    assert server.request("PUT", server.write_path, DOCUMENT).status == 204
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(server.connect()) for _ in range(6)]
        for connection in connections:
            connection.sendall(server.build_head("GET", server.write_path))
        for connection in connections:
            assert connection.recv(10) == b"HTTP/1.1 2"
        assert server.get().status == 200


@pytest.mark.slow
def test_every_stalled_or_dripping_client_is_closed_in_the_end(tmp_path: Path) -> None:
    setup = "server.GRACE_SECONDS = server.IDLE_SECONDS = 1"
    with (
        run_service("configdb", tmp_path, create_certificate(tmp_path), setup=setup) as server,
        contextlib.ExitStack() as stack,
    ):

        def connect(load: Load) -> contextlib.AbstractContextManager[list[socket.socket]]:
            return apply_load(replace(load, count=1), server.connect, server.port, **server.load_fields)

        stalled = [connection for load in LOADS.values() for connection in stack.enter_context(connect(load))]
        dripping: list[socket.socket] = []
        small_body = Load(1, "PUT {path} HTTP/1.1\r\nHost: x\r\nContent-Length: 10000\r\n\r\n")
        for load in (LOADS["half-sent requests"], LOADS["unfinished bodies"], small_body):
            dripping += stack.enter_context(connect(load))

        def is_closed_despite_dripping() -> bool:
            for connection in list(dripping):
                try:
                    connection.send(b"x")
                except OSError:
                    dripping.remove(connection)
            return not dripping

        wait_until(is_closed_despite_dripping)
        for connection in stalled:
            read_until_closed(connection)


@pytest.mark.parametrize("framing", ["Content-Length: 8000000", "Transfer-Encoding: chunked\r\n\r\n7a1200"])
def test_large_body_is_refused_before_it_has_arrived(server: Server, framing: str) -> None:
    head = f"PUT {server.write_path} HTTP/1.1\r\nHost: x\r\n{framing}\r\n\r\n".encode()
    with server.connect() as connection:
        connection.sendall(head + bytes(4_000_000))
        assert connection.recv(100).startswith(b"HTTP/1.1 401 ")


@pytest.mark.parametrize("framing", ["Content-Length: 8000000", "Transfer-Encoding: chunked\r\n\r\n7a1200"])
def test_oversized_body_gets_the_413_of_the_service(plain_tenant_server: Server, framing: str) -> None:
    server = plain_tenant_server
    with server.connect() as connection:
        connection.sendall(server.build_head("PUT", server.write_path, framing) + bytes(4_000_000))
        (response,) = parse_responses(connection.recv(65536))
    assert (response.status, response.json["error"]["code"]) == (413, 413)
