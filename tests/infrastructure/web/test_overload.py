"""A flood of requests or a hanging Keystone does not lock out other clients."""

import asyncio
import contextlib
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from wsgiref.types import StartResponse, WSGIEnvironment

import pytest

from configdb_sync.infrastructure.web import server as web_server
from configdb_sync.infrastructure.web.bulkhead import MAX_STALL_SECONDS, Bulkhead
from configdb_sync.infrastructure.web.errors import HTTPError
from tests.infrastructure.web.servers import TIMEOUT_SECONDS, run_service
from tests.peers.keystone import Keystone
from tests.support.clocks import ManualClock

_FORM = b"username=a&password=b&project=c"
_SIGN_IN = (
    b"POST /status/sign-in HTTP/1.1\r\nHost: x\r\nContent-Type: application/x-www-form-urlencoded\r\n"
    b"Content-Length: %d\r\n\r\n%s" % (len(_FORM), _FORM)
)


def test_requests_beyond_the_connection_limit_are_served_in_turn(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(web_server, "GRACE_SECONDS", 3600)
    may_respond, limit = threading.Event(), 4

    def application(_environ: WSGIEnvironment, start_response: StartResponse) -> list[bytes]:
        may_respond.wait(TIMEOUT_SECONDS)
        start_response("204 No Content", [])
        return []

    async def flood(listener: socket.socket, executor: ThreadPoolExecutor) -> list[bytes]:
        server = web_server.WSGIServer(
            application, executor, listener, tls=None, max_body_bytes=0, max_connections=limit
        )
        connections = []
        for number in range(limit + 2):
            reader, writer = await asyncio.open_connection(*listener.getsockname())
            connections.append((reader, writer))
            writer.write(b"GET / HTTP/1.1\r\nHost: x\r\n\r\n")
            while sum(client.has_request for client in server.clients._clients.values()) < min(number + 1, limit):
                await asyncio.sleep(0.001)
        may_respond.set()
        # The first connection must be closed after its response, or the last one would never get in.
        responses = [await connections[0][0].read(), await connections[-1][0].readline()]
        for _, writer in connections:
            writer.close()
        stop_requested = asyncio.Event()
        stop_requested.set()
        await server.serve_until(stop_requested)
        return responses

    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor(1) as executor:
        listener.setblocking(False)
        responses = asyncio.run(asyncio.wait_for(flood(listener, executor), TIMEOUT_SECONDS))
    assert [response[:12] for response in responses] == [b"HTTP/1.1 204"] * 2


def test_bulkhead_lets_a_burst_wait_but_not_for_calls_that_hang() -> None:
    clock = ManualClock()
    bulkhead = Bulkhead("Keystone", clock, max_calls=1)

    @bulkhead.take_slot()
    def call() -> str:
        return "done"

    with ThreadPoolExecutor(3) as pool:
        with bulkhead.take_slot():
            futures = [pool.submit(call) for _ in range(3)]
        assert [future.result() for future in futures] == ["done"] * 3
    with bulkhead.take_slot():
        clock.advance(MAX_STALL_SECONDS)
        with pytest.raises(HTTPError) as exc_info:
            call()
    assert exc_info.value.status == 503
    assert call() == "done"


@pytest.mark.slow
def test_both_endpoints_serve_while_keystone_hangs(tmp_path: Path) -> None:
    with contextlib.ExitStack() as stack:
        keystone = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        keystone.settimeout(TIMEOUT_SECONDS)
        login = Keystone(f"http://127.0.0.1:{keystone.getsockname()[1]}/v3", tmp_path).environ
        setup = f"os.environ.update({login}); bulkhead.MAX_STALL_SECONDS = 0; workers.STOP_SECONDS = 1"
        arguments = ("--auth", "keystone", "--threads", "2", "--public", "127.0.0.1:0")
        admin = stack.enter_context(run_service("tenants", tmp_path, None, *arguments, setup=setup))
        public = replace(admin, port=admin.public_port)
        for server, request in (
            (admin, _SIGN_IN),
            (public, replace(public, token="unknown").build_head("GET", "/v1.0/a")),
        ):
            stack.enter_context(server.connect()).sendall(request)
            stack.enter_context(keystone.accept()[0])
            with server.connect() as connection:
                connection.sendall(request)
                assert connection.recv(100).startswith(b"HTTP/1.1 503 ")
            assert server.request("GET", "/healthz").status == 200
        assert "Keystone is not responding" in admin.log.read_text()


@pytest.mark.slow
def test_large_body_counts_once_against_the_rate_limit(tmp_path: Path) -> None:
    with run_service("tenants", tmp_path, None, "--admin-rate", "0.000001") as server:
        response = server.request("PUT", server.write_path, b"{}".ljust(100_000))
        assert (response.status, server.get().status) == (201, 429)
