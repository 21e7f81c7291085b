"""Hostile loads on a service, for the tests and the benchmark."""

import contextlib
import resource
import socket
import ssl
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from tests.infrastructure.web.servers import TIMEOUT_SECONDS

_START = "PUT {path} HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n"
_TOKEN = "X-Auth-Token: {token}\r\n"
_DECLARED_BODY = "Content-Length: {size}\r\n\r\n"
_CHUNKED_BODY = "Transfer-Encoding: chunked\r\n\r\n{size:x}\r\n"
_LARGE_HEADER = f"X-Padding: {'x' * 31_000}\r\n"
PARTIAL_CLIENT_HELLO = b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"
_CLOSED_BY_SERVER = (ConnectionError, ssl.SSLError)
"""The server may close any connection. A timeout fails the test at once, instead of once for each connection."""


@dataclass(frozen=True)
class Load:
    """``count`` connections that each send ``head`` and ``body_bytes`` of a body, and then nothing.

    ``head`` is a template for the path, a valid token and the largest body size. None stalls the TLS handshake.
    The benchmark goes on to send ``continuation_bytes`` at a time.
    """

    count: int
    head: str | None
    body_bytes: int = 0
    reads_response: bool = False
    continuation_bytes: int = 0


LOADS = {
    "idle connections": Load(2000, ""),
    "idle connections after a request": Load(2000, "GET {path} HTTP/1.1\r\nHost: x\r\n\r\n", reads_response=True),
    "stalled handshakes": Load(2000, None),
    "half-sent requests": Load(200, _START, continuation_bytes=1),
    "large heads": Load(2000, f"{_START}{_LARGE_HEADER}Content-Length: 16000\r\n\r\n", 15_999),
    "unread responses": Load(200, "GET /openapi.json HTTP/1.1\r\nHost: x\r\n\r\n" * 2),
    "unfinished bodies": Load(700, _START + _DECLARED_BODY, 500_000, continuation_bytes=2**18),
    "unfinished chunked bodies": Load(700, _START + _CHUNKED_BODY, 500_000, continuation_bytes=2**18),
    "unfinished bodies with a token": Load(700, _START + _TOKEN + _DECLARED_BODY, 500_000, continuation_bytes=2**18),
}


@contextlib.contextmanager
def apply_load(
    load: Load, connect: Callable[[], socket.socket], port: int, **fields: object
) -> Iterator[list[socket.socket]]:
    """Keep the connections of a load open during the block. ``fields`` fill in its head."""
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (limits[1], limits[1]))
    request = (
        PARTIAL_CLIENT_HELLO if load.head is None else load.head.format(**fields).encode() + bytes(load.body_bytes)
    )
    with contextlib.ExitStack() as stack:
        stack.callback(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
        connections = []
        for _ in range(load.count):
            with contextlib.suppress(*_CLOSED_BY_SERVER):
                connection = (
                    socket.create_connection(("127.0.0.1", port), TIMEOUT_SECONDS) if load.head is None else connect()
                )
                connections.append(stack.enter_context(connection))
                connection.sendall(request)
        for connection in connections if load.reads_response else ():
            with contextlib.suppress(*_CLOSED_BY_SERVER):
                connection.recv(65536)
        yield connections
