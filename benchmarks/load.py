"""Generate HTTP load from a separate process.

The client shares the machine with the servers, so it prepares its requests in advance and barely parses the responses.
Servers that are compared take turns in short slices, so that other load on the machine affects them equally.
"""

import itertools
import multiprocessing
import re
import selectors
import socket
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass, field

COUNTER = "#########"
"""A placeholder in a body that is replaced with a different number in every request."""

CONNECTIONS = 4
TIMEOUT_SECONDS = 60


@dataclass(frozen=True)
class Workload:
    """Requests to a port on loopback, cycling through ``paths``."""

    port: int
    method: str
    paths: Sequence[str]
    headers: Mapping[str, str] = field(default_factory=dict)
    body: bytes = b""

    def generate_requests(self) -> Iterator[bytes]:
        """Yield serialized requests forever."""
        heads = itertools.cycle([self._serialize_head(path) for path in self.paths])
        # Start from the time, so that a later measurement does not send bodies that the server already has.
        numbers = itertools.count(int(time.time() * 1000) % 10**8 * 10)
        for head, number in zip(heads, numbers, strict=True):
            yield head + self.body.replace(COUNTER.encode(), b"%09d" % (number % 10**9))

    def _serialize_head(self, path: str) -> bytes:
        headers = {"Host": "127.0.0.1", **self.headers}
        if self.body:
            headers |= {"Content-Type": "application/json", "Content-Length": str(len(self.body))}
        lines = [f"{self.method} {path} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items())]
        return "\r\n".join([*lines, "", ""]).encode()


def measure_rates(workloads: Sequence[Workload], seconds: float, rounds: int) -> list[list[float]]:
    """Return the requests per second of each workload in each round, in which it runs for ``seconds``.

    Raises ``RuntimeError`` if a response is not 2xx.
    """
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as executor:
        return executor.submit(_measure_rates_in_turn, workloads, seconds, rounds).result()


def _measure_rates_in_turn(workloads: Sequence[Workload], seconds: float, rounds: int) -> list[list[float]]:
    streams = [(workload.port, workload.generate_requests()) for workload in workloads]
    rates_by_round = [[_measure_rate(port, requests, seconds) for port, requests in streams] for _ in range(rounds)]
    return [list(rates) for rates in zip(*rates_by_round, strict=True)]


class _Connection:
    """A connection with one request in flight."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=TIMEOUT_SECONDS)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.is_closing = False
        self._buffer = b""
        self._remaining_bytes: int | None = None

    def send(self, request: bytes) -> None:
        self._buffer, self._remaining_bytes = b"", None
        self.socket.sendall(request)

    def receive(self) -> bool:
        """Read the available bytes, and return whether the response is complete."""
        data = self.socket.recv(256 * 1024)
        if not data:
            raise RuntimeError("the server closed the connection")
        if self._remaining_bytes is None:
            self._buffer += data
            head, separator, data = self._buffer.partition(b"\r\n\r\n")
            if not separator:
                return False
            head = head.lower()
            if not head.startswith((b"http/1.1 2", b"http/1.0 2")):
                raise RuntimeError(head[:100].decode("latin-1"))
            length = re.search(rb"\r\ncontent-length: *(\d+)", head)
            self._remaining_bytes = int(length[1]) if length else 0
            self.is_closing = b"\r\nconnection: close" in head or head.startswith(b"http/1.0")
        self._remaining_bytes -= len(data)
        return self._remaining_bytes <= 0


def _measure_rate(port: int, requests: Iterator[bytes], seconds: float) -> float:
    """Keep ``CONNECTIONS`` requests in flight for ``seconds``, and return the responses per second."""

    def connect_and_send() -> None:
        connection = _Connection(port)
        connection.send(next(requests))
        selector.register(connection.socket, selectors.EVENT_READ, connection)

    start = time.monotonic()
    response_count = 0
    with selectors.DefaultSelector() as selector:
        for _ in range(CONNECTIONS):
            connect_and_send()
        while selector.get_map():
            events = selector.select(TIMEOUT_SECONDS)
            if not events:
                raise RuntimeError(f"no response within {TIMEOUT_SECONDS} s")
            for key, _ in events:
                connection: _Connection = key.data
                if not connection.receive():
                    continue
                response_count += 1
                has_time_left = time.monotonic() < start + seconds
                if has_time_left and not connection.is_closing:
                    connection.send(next(requests))
                    continue
                selector.unregister(connection.socket)
                connection.socket.close()
                if has_time_left:
                    connect_and_send()
    return response_count / (time.monotonic() - start)
