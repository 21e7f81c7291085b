"""gunicorn's worker with threads, which get whole requests only: no slow client keeps a thread (R4, R5).

The thread that polls the sockets reads heads and bodies and sends what a socket didn't take at once. The threads of
the pool answer requests from memory to memory.
"""

from __future__ import annotations

import contextlib
import time
import traceback
from collections import Counter
from collections.abc import Callable
from functools import partial
from types import SimpleNamespace
from typing import Any

from gunicorn.http import errors
from gunicorn.sock import ssl_context
from gunicorn.workers.gthread import ThreadWorker

from configdb_sync.web import connections
from configdb_sync.web.connections import Connection, Phase, ResponseBuffer, WouldBlock
from configdb_sync.web.framing import BodyState

_SWEEP_INTERVAL_SECONDS = 0.25
_ACCEPT_DELAY_SECONDS = 0.001
"""Seconds that a worker with fewer connections has to take a new one. Else the first worker that wakes often takes all
connections of a run, and keeps them while the others are idle."""
_BYTES_PER_TURN = 1024 * 1024
"""Bytes that are read from one client before others have their turn."""

_PARSE_ERRORS = {
    errors.LimitRequestLine: (414, "request line too long"),
    errors.LimitRequestHeaders: (431, "headers too long"),
    errors.ExpectationFailed: (417, "unknown expectation"),
    errors.UnsupportedTransferCoding: (501, "unknown transfer coding"),
}


class Worker(ThreadWorker):  # type: ignore[misc]  # gunicorn has no types
    """Takes whole requests from sockets. The application (``serving.Gunicorn``) says how refusals look, and how large
    a body may be."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self._connections: set[Connection] = set()
        self._last_sweep = self._last_heartbeat = 0.0
        self._timeouts = connections.TIMEOUTS
        self._rejections = RejectionLog(self.log.warning)

    # What gunicorn's loop calls.

    def accept(self, listener: Any) -> None:
        """Take a client, in place of the one that has kept a connection unused for longest if there are too many."""
        if self.app.loads.least() < min(self.nr_conns, self.cfg.threads):
            time.sleep(_ACCEPT_DELAY_SECONDS)
        try:
            sock, client = listener.accept()
        except (BlockingIOError, ConnectionAbortedError):
            return
        except OSError as error:
            self._log_rejection(None, f"connections not taken: {error.strerror}")
            self._evict_connection()
            return
        phase = Phase.HANDSHAKE if self.cfg.is_ssl else Phase.HEAD
        patience, limit = self._timeouts, self.app.body_limit
        connection = Connection(sock, client, listener.getsockname(), limit, patience, phase, 0.0)
        connection.set_timeout(patience.grace)
        self._connections.add(connection)
        self.nr_conns += 1
        if self.nr_conns >= self.worker_connections:
            self._evict_connection()
        try:
            sock.setblocking(False)
            if self.cfg.is_ssl:
                connection.sock = ssl_context(self.cfg).wrap_socket(
                    sock, server_side=True, do_handshake_on_connect=False
                )
        except (OSError, ValueError) as error:
            self._log_rejection(connection, f"TLS not begun: {type(error).__name__}")
            self._close(connection)
            return
        self._service_connection(connection)

    def murder_keepalived(self, force: bool = False) -> None:
        """Close what is late; at the worker's end everything."""
        now = time.monotonic()
        if force:
            for connection in list(self._connections):
                self._close(connection)
            self._rejections.tick(now, last=True)
            return
        if now - self._last_sweep < _SWEEP_INTERVAL_SECONDS:
            return
        self._last_sweep = now
        for connection in list(self._connections):
            if not self.alive and connection.phase in {Phase.HANDSHAKE, Phase.HEAD, Phase.BODY}:
                connection.deadline = min(connection.deadline, now + self._timeouts.linger)
            if connection.phase is not Phase.BUSY and now >= connection.deadline:
                self._handle_timeout(connection)
        self._enforce_memory_limit()
        self._rejections.tick(now)

    def notify(self) -> None:
        """Tell the other workers how many connections this one has, and gunicorn that it lives."""
        self.app.loads.note(self.age, self.nr_conns)
        now = time.monotonic()
        if (
            now - self._last_heartbeat >= _SWEEP_INTERVAL_SECONDS
        ):  # it changes a file, and the loop comes here twice in each request
            self._last_heartbeat = now
            super().notify()

    def murder_pending(self) -> None:
        """Do nothing: all are looked at together."""

    def finish_request(self, conn: Connection, fs: Any) -> None:
        """Send the rest of an answer, then take the next request."""
        if fs.cancelled() or fs.exception() is not None:
            self._close(conn)
            return
        conn.clear_request()
        if fs.result():
            conn.phase = Phase.SENDING
        else:
            self._reject(conn, 400, "broken chunks")
        self._service_connection(conn)

    def handle(self, conn: Connection) -> bool:
        """Answer a request, in a thread of the pool; return False if its body is broken."""
        try:
            conn.decode_body()
        except (errors.ParseException, errors.NoMoreData):
            return False
        answer = ResponseBuffer()
        keep = False
        try:
            keep = self.handle_request(
                conn.request, SimpleNamespace(sock=answer, client=conn.client, server=conn.server)
            )
        except BaseException as error:
            # The error's text may hold what the client sent.
            where = "".join(traceback.format_tb(error.__traceback__))
            self.log.error("a request failed: %s\n%s", type(error).__name__, where)
            answer.content[:] = self.app.refusal(500)
        conn.keep_alive = conn.keep_alive and keep
        conn.unsent = memoryview(bytes(answer.content))
        conn.set_timeout(self._timeouts.grace)
        with contextlib.suppress(WouldBlock, OSError):
            conn.send()
        return True

    # A connection's way.

    def _service_connection(self, connection: Connection, _fileobj: object = None) -> None:
        """Go on with a connection for as long as its socket allows."""
        if connection.phase in {Phase.CLOSED, Phase.BUSY}:
            return
        try:
            try:
                self._advance(connection)
            except WouldBlock as blocked:
                self._register(connection, blocked.event)
        except OSError:
            self._close(connection)
        except Exception as error:
            where = "".join(traceback.format_tb(error.__traceback__))
            self.log.error("a connection failed: %s\n%s", type(error).__name__, where)
            self._close(connection)

    def _advance(self, connection: Connection) -> None:
        turn = 0
        while connection.phase not in {Phase.CLOSED, Phase.BUSY}:
            if connection.phase is Phase.HANDSHAKE:
                connection.handshake()
                connection.phase = Phase.HEAD
            elif connection.phase is Phase.SENDING:
                connection.send()
                self._finish_response(connection)
            elif connection.phase is Phase.LINGERING:
                if not connection.receive():
                    self._close(connection)
            elif not self._process_input(connection):
                if turn >= _BYTES_PER_TURN:
                    self._enforce_memory_limit()
                    self._unregister(connection)
                    self.method_queue.defer(self._service_connection, connection)
                    return
                turn += self._receive(connection)

    def _receive(self, connection: Connection) -> int:
        unused = connection.phase is Phase.HEAD and not connection.received
        size = connection.receive()
        if not size and connection.phase is Phase.HEAD:
            self._close(connection)
        if size and unused:
            connection.set_timeout(self._timeouts.grace)
        elif connection.phase is Phase.BODY:
            connection.extend_deadline(size)
        return size

    def _process_input(self, connection: Connection) -> bool:
        """Hand a request over if it is whole, or refuse it; return False if more of it must come."""
        head = connection.request is None
        try:
            arrived = connection.parse_request(self.cfg)
        except (errors.ParseException, errors.NoMoreData) as error:
            self._reject(connection, *_PARSE_ERRORS.get(type(error), (400, "not HTTP")))
            return True
        if arrived is BodyState.MALFORMED:
            self._reject(connection, 400, "broken chunks")
        elif arrived is BodyState.TOO_LARGE and not connection.is_chunked:
            # The application knows what to say: whether the caller may do it at all comes first.
            connection.keep_alive = False
            self._dispatch(connection)
        elif arrived is BodyState.TOO_LARGE:
            self._reject(connection, 413, "body too large")
        elif arrived is BodyState.COMPLETE:
            self._dispatch(connection)
        else:
            if head and connection.request is not None:
                connection.phase = Phase.BODY
                connection.set_timeout(self._timeouts.grace)
                if connection.pop_expect_continue():
                    connection.sock.send(b"HTTP/1.1 100 Continue\r\n\r\n")
            return False
        return True

    def _dispatch(self, connection: Connection) -> None:
        connection.pop_expect_continue()
        self._unregister(connection)
        connection.phase = Phase.BUSY
        self.enqueue_req(connection)

    def _finish_response(self, connection: Connection) -> None:
        patience = self._timeouts
        if connection.keep_alive:
            connection.phase = Phase.HEAD
            connection.set_timeout(patience.grace if connection.received else patience.idle)
            return
        if connection.at_eof:
            self._close(connection)
            return
        connection.finish_sending()
        connection.phase = Phase.LINGERING
        connection.set_timeout(patience.linger)
        connection.received = bytearray()

    def _reject(self, connection: Connection, status: int, reason: str) -> None:
        self._log_rejection(connection, f"{status} {reason}")
        connection.unsent = memoryview(self.app.refusal(status))
        connection.keep_alive = False
        connection.phase = Phase.SENDING
        connection.set_timeout(self._timeouts.grace)

    def _log_rejection(self, connection: Connection | None, reason: str) -> None:
        address = str(connection.client[0]) if connection is not None and connection.client else "unknown"
        self._rejections.record(reason, address, time.monotonic())

    def _handle_timeout(self, connection: Connection) -> None:
        if connection.phase is Phase.BODY or (connection.phase is Phase.HEAD and connection.received):
            self._reject(connection, 408, "too slow")
            self._service_connection(connection)
        else:
            self._close(connection)

    def _evict_connection(self) -> None:
        waiting = [one for one in self._connections if one.phase is not Phase.BUSY]
        if waiting:
            self._close(min(waiting, key=lambda one: one.deadline))

    def _enforce_memory_limit(self) -> None:
        """Close clients that hold most until what is held is no more than all threads could be at work on."""
        most = max(self.app.body_limit * self.cfg.threads, 64 * _BYTES_PER_TURN)
        held = sum(one.buffered_bytes for one in self._connections)
        while held > most:
            waiting = [one for one in self._connections if one.phase is not Phase.BUSY and one.buffered_bytes]
            if not waiting:
                return
            largest = max(waiting, key=lambda one: one.buffered_bytes)
            held -= largest.buffered_bytes
            self._log_rejection(largest, "closed, since too much came at once")
            self._close(largest)

    def _register(self, connection: Connection, event: int) -> None:
        if connection.awaited_event == event:
            return
        call = partial(self._service_connection, connection)
        if connection.awaited_event:
            self.poller.modify(connection.sock, event, call)
        else:
            self.poller.register(connection.sock, event, call)
        connection.awaited_event = event

    def _unregister(self, connection: Connection) -> None:
        if connection.awaited_event:
            connection.awaited_event = 0
            with contextlib.suppress(KeyError, ValueError, OSError):
                self.poller.unregister(connection.sock)

    def _close(self, connection: Connection) -> None:
        if connection in self._connections:
            self._connections.discard(connection)
            self.nr_conns -= 1
            self._unregister(connection)
            with contextlib.suppress(OSError):
                connection.close()


LOG_INTERVAL_SECONDS = 60.0


class RejectionLog:
    """Counts refusals: the first is told at once, what comes within a minute after it in one line."""

    def __init__(self, warn: Callable[[str], object]) -> None:
        self._warn = warn
        self._counts: Counter[str] = Counter()
        self._address = ""
        self._since: float | None = None

    def record(self, reason: str, address: str, now: float) -> None:
        """Count one; the reason is in words of the server's own."""
        self._counts[reason] += 1
        self._address = address
        if self._since is None:
            self._flush("")
            self._since = now

    def tick(self, now: float, *, last: bool = False) -> None:
        """Tell of what has come since the last line, if it is a minute old or there will be no other."""
        if self._since is None or (now - self._since < LOG_INTERVAL_SECONDS and not last):
            return
        if self._counts:
            self._flush(f" in {now - self._since:.0f} s")
            self._since = now
        else:
            self._since = None

    def _flush(self, span: str) -> None:
        counts = ", ".join(f"{count} x {reason}" for reason, count in sorted(self._counts.items()))
        self._warn(f"requests refused before the service saw them{span}: {counts}; the last from {self._address}")
        self._counts.clear()
