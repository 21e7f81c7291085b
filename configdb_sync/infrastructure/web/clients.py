"""Track a port's open connections, and enforce timeouts, a connection limit and a memory limit."""

import asyncio
import io
import logging
from collections import defaultdict
from dataclasses import dataclass, field
from typing import Any

from tornado.iostream import IOStream

from configdb_sync.basics.common.clock import Clock

log = logging.getLogger(__name__)

_SMALL_BUFFER_BYTES = 32 * 1024
"""The buffer size up to which a connection is never closed to free memory.

The connection limit already bounds the total size of such small buffers.
"""


@dataclass(eq=False)
class Client:
    """An open connection.

    Attributes:
        stream: The connection itself.
        address: The client's IP address.
        local_address: The IP address and port that the client connected to.
        deadline: The monotonic time at which the connection is closed, unless it is waiting for the application.
        body: The part of the request body that has been received.
        buffered_bytes: The size of the request body or response that is in memory.
        has_request: Whether a request is in progress, meaning that its headers have been received but its response has
            not been sent completely.
        is_authenticated: Whether the application authenticated the last request.
        keep_alive: Whether another request may follow the current one.
        call: The pending call to the WSGI application, if any.
    """

    stream: IOStream
    address: str
    local_address: tuple[str, int]
    deadline: float = 0.0
    body: io.BytesIO = field(default_factory=io.BytesIO)
    buffered_bytes: int = 0
    has_request: bool = False
    is_authenticated: bool = False
    keep_alive: bool = True
    call: asyncio.Future[Any] | None = None

    @property
    def is_waiting_for_application(self) -> bool:
        """Whether the request is waiting for the WSGI application, so the client is not to blame for any delay."""
        return self.call is not None


class ClientTable:
    """Keeps the number of connections and their buffered bytes within limits.

    When a limit is reached, the connection that has been idle the longest is closed, so that new and active clients are
    still served. Only the event loop's thread may use the table.
    """

    def __init__(self, clock: Clock, *, max_connections: int, max_bytes: int) -> None:
        self._clock = clock
        self._max_connections = max_connections
        self._max_bytes = max_bytes
        self._total_bytes = 0
        self._clients: dict[IOStream, Client] = {}  # the least recently active first

    def __len__(self) -> int:
        return len(self._clients)

    @property
    def is_over_limit(self) -> bool:
        """Whether there are too many connections."""
        return len(self._clients) > self._max_connections

    def get(self, stream: IOStream) -> Client | None:
        """Return the client of a connection, or None if it was closed."""
        return self._clients.get(stream)

    def add(self, client: Client, seconds: float) -> None:
        """Add a connection, which times out unless the client makes progress within ``seconds``."""
        client.deadline = self._clock.monotonic() + seconds
        self._clients[client.stream] = client

    def make_room(self) -> None:
        """Close connections until their number is within the limit.

        Connections are grouped by whether they are authenticated and whether they are waiting for the WSGI application.
        The least recently active connection in the largest group is closed first, so that a flood of unauthenticated
        connections does not displace authenticated clients.

        The method stops early if the largest group is waiting for the application. Otherwise, a busy server would drop
        each queued request just before its turn.
        """
        while self.is_over_limit:
            groups = defaultdict(list)
            for other in self._clients.values():
                groups[other.is_authenticated, other.is_waiting_for_application].append(other)
            # Evict from the largest group, so that a flood of unauthenticated connections, for example, does not
            # displace authenticated connections.
            client = max(groups.values(), key=len)[0]
            if client.is_waiting_for_application:
                # Do not evict queued requests. Under heavy load, every request would be evicted just before its turn.
                return
            self._evict(client, f"{self._max_connections} connections")

    def update(self, client: Client, seconds: float, *, buffered_bytes: int = 0) -> None:
        """Record a client's progress: move its deadline to ``seconds`` from now, and update its buffer size."""
        if self._clients.pop(client.stream, None) is None:
            return
        self._clients[client.stream] = client
        client.deadline = self._clock.monotonic() + seconds
        buffered_bytes = min(buffered_bytes, self._max_bytes // 2)  # A huge response must not evict itself.
        self._total_bytes += buffered_bytes - client.buffered_bytes
        client.buffered_bytes = buffered_bytes
        if self._total_bytes > self._max_bytes:
            self._free_memory()

    def close(self, client: Client) -> None:
        """Close a connection, and drop its request if the application has not started on it."""
        del self._clients[client.stream]
        self._total_bytes -= client.buffered_bytes
        client.stream.close()
        client.body.close()  # frees its memory immediately
        if client.call is not None:
            client.call.cancel()

    def close_overdue(self, *, including_idle: bool = False) -> None:
        """Close the connections that have missed their deadline. With ``including_idle``, also close idle ones."""
        now = self._clock.monotonic()
        for client in list(self._clients.values()):
            is_overdue = now > client.deadline and not client.is_waiting_for_application
            if is_overdue or (including_idle and not client.has_request):
                self.close(client)

    def _free_memory(self) -> None:
        candidates = [
            client
            for client in self._clients.values()
            if client.buffered_bytes > _SMALL_BUFFER_BYTES and not client.is_waiting_for_application
        ]
        for client in sorted(candidates, key=lambda client: client.is_authenticated):
            if self._total_bytes <= self._max_bytes:
                return
            self._evict(client, f"{self._max_bytes // 2**20} MiB of buffers")

    def _evict(self, client: Client, limit: str) -> None:
        log.warning("closed a connection from %s, because this port reached its limit of %s", client.address, limit)
        self.close(client)
