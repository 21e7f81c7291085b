"""A threaded gunicorn worker that buffers requests and responses, so slow clients cannot tie up threads (R4, R5).

The polling thread reads each request completely and sends any output that the socket did not accept at once. Pool
threads never wait for a socket.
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
"""How long a busy worker waits so that a less busy one can accept a connection. Without this, the first worker to wake
up often gets all connections of a sync while the others stay idle.
"""
_BYTES_PER_TURN = 1024 * 1024
"""How much is read from one client before the others get a turn."""

_PARSE_ERRORS = {
    errors.LimitRequestLine: (414, "request line too long"),
    errors.LimitRequestHeaders: (431, "headers too long"),
    errors.ExpectationFailed: (417, "unknown expectation"),
    errors.UnsupportedTransferCoding: (501, "unknown transfer coding"),
}


class Worker(ThreadWorker):  # type: ignore[misc]  # gunicorn has no types
    """Buffers whole requests. ``service.Gunicorn`` supplies the error responses and the body size limit."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self._connections: set[Connection] = set()
        self._last_sweep = self._last_heartbeat = 0.0
        self._timeouts = connections.TIMEOUTS
        self._rejection_log = RejectionLog(self.log.warning)

    # Hooks called by gunicorn's event loop.

    def accept(self, listener: Any) -> None:
        """Accept a connection. At the connection limit, evict the one that is closest to its deadline."""
        if self.app.loads.get_minimum() < min(self.nr_conns, self.cfg.threads):
            time.sleep(_ACCEPT_DELAY_SECONDS)
        try:
            sock, client = listener.accept()
        except (BlockingIOError, ConnectionAbortedError):
            return
        except OSError as error:
            self._log_rejection(None, f"accept failed: {error.strerror}")
            self._evict_connection()
            return
        phase = Phase.HANDSHAKE if self.cfg.is_ssl else Phase.HEAD
        timeouts, limit = self._timeouts, self.app.body_limit
        connection = Connection(sock, client, listener.getsockname(), limit, timeouts, phase, 0.0)
        connection.set_timeout(timeouts.grace)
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
            self._log_rejection(connection, f"TLS setup failed: {type(error).__name__}")
            self._close(connection)
            return
        self._serve_connection(connection)

    def murder_keepalived(self, force: bool = False) -> None:
        """Close connections that have timed out, or all connections if ``force`` is set."""
        now = time.monotonic()
        if force:
            for connection in list(self._connections):
                self._close(connection)
            self._rejection_log.flush_if_due(now, final=True)
            return
        if now - self._last_sweep < _SWEEP_INTERVAL_SECONDS:
            return
        self._last_sweep = now
        for connection in list(self._connections):
            if not self.alive and connection.phase in {Phase.HANDSHAKE, Phase.HEAD, Phase.BODY}:
                connection.deadline = min(connection.deadline, now + self._timeouts.linger)
            if connection.phase is not Phase.BUSY and now >= connection.deadline:
                self._reject_or_close_timed_out(connection)
        self._enforce_memory_limit()
        self._rejection_log.flush_if_due(now)

    def notify(self) -> None:
        """Publish this worker's connection count and send gunicorn a heartbeat."""
        self.app.loads.record(self.age, self.nr_conns)
        now = time.monotonic()
        # The heartbeat touches a file, and the event loop calls this twice per request.
        if now - self._last_heartbeat >= _SWEEP_INTERVAL_SECONDS:
            self._last_heartbeat = now
            super().notify()

    def murder_pending(self) -> None:
        """Do nothing; ``murder_keepalived`` checks all connections."""

    def finish_request(self, conn: Connection, fs: Any) -> None:
        """Send the rest of the response, then read the next request."""
        if fs.cancelled() or fs.exception() is not None:
            self._close(conn)
            return
        conn.clear_request()
        if fs.result():
            conn.phase = Phase.SENDING
        else:
            self._reject_request(conn, 400, "malformed chunks")
        self._serve_connection(conn)

    def handle(self, conn: Connection) -> bool:
        """Handle a request in a pool thread. Return False if its body is malformed."""
        try:
            conn.decode_body()
        except (errors.ParseException, errors.NoMoreData):
            return False
        response = ResponseBuffer()
        keep_alive = False
        try:
            keep_alive = self.handle_request(
                conn.request, SimpleNamespace(sock=response, client=conn.client, server=conn.server)
            )
        except BaseException as error:
            # Omit the exception message, which may contain client data.
            stack = "".join(traceback.format_tb(error.__traceback__))
            self.log.error("unhandled error in request: %s\n%s", type(error).__name__, stack)
            response.content[:] = self.app.serialize_error(500)
        conn.keep_alive = conn.keep_alive and keep_alive
        conn.output_buffer = memoryview(bytes(response.content))
        conn.set_timeout(self._timeouts.grace)
        with contextlib.suppress(WouldBlock, OSError):
            conn.send()
        return True

    # The connection state machine.

    def _serve_connection(self, connection: Connection, _fileobj: object = None) -> None:
        """Advance a connection until its socket would block."""
        if connection.phase in {Phase.CLOSED, Phase.BUSY}:
            return
        try:
            try:
                self._run_state_machine(connection)
            except WouldBlock as would_block:
                self._watch_socket(connection, would_block.event)
        except OSError:
            self._close(connection)
        except Exception as error:
            stack = "".join(traceback.format_tb(error.__traceback__))
            self.log.error("unhandled error in connection: %s\n%s", type(error).__name__, stack)
            self._close(connection)

    def _run_state_machine(self, connection: Connection) -> None:
        """Move a connection through its phases until it is closed, is handed to a thread, or has had its turn.

        Raises ``WouldBlock`` if the socket is not ready.
        """
        received_bytes = 0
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
            elif not self._dispatch_or_reject_request(connection):
                if received_bytes >= _BYTES_PER_TURN:
                    self._enforce_memory_limit()
                    self._unwatch_socket(connection)
                    self.method_queue.defer(self._serve_connection, connection)
                    return
                received_bytes += self._receive(connection)

    def _receive(self, connection: Connection) -> int:
        """Read from a client, update the connection's deadline, and return the number of bytes read."""
        was_idle = connection.phase is Phase.HEAD and not connection.input_buffer
        byte_count = connection.receive()
        if not byte_count and connection.phase is Phase.HEAD:
            self._close(connection)
        if byte_count and was_idle:
            connection.set_timeout(self._timeouts.grace)
        elif connection.phase is Phase.BODY:
            connection.extend_deadline(byte_count)
        return byte_count

    def _dispatch_or_reject_request(self, connection: Connection) -> bool:
        """Dispatch a complete request or reject an invalid one. Return False if more input is needed."""
        was_reading_head = connection.request is None
        try:
            body_state = connection.parse_request(self.cfg)
        except (errors.ParseException, errors.NoMoreData) as error:
            self._reject_request(connection, *_PARSE_ERRORS.get(type(error), (400, "malformed request")))
            return True
        if body_state is BodyState.MALFORMED:
            self._reject_request(connection, 400, "malformed chunks")
        elif body_state is BodyState.TOO_LARGE and not connection.is_chunked:
            # Let the application respond, because authorization errors take precedence over 413.
            connection.keep_alive = False
            self._dispatch_to_thread(connection)
        elif body_state is BodyState.TOO_LARGE:
            self._reject_request(connection, 413, "body too large")
        elif body_state is BodyState.COMPLETE:
            self._dispatch_to_thread(connection)
        else:
            if was_reading_head and connection.request is not None:
                connection.phase = Phase.BODY
                connection.set_timeout(self._timeouts.grace)
                if connection.pop_expect_continue():
                    connection.sock.send(b"HTTP/1.1 100 Continue\r\n\r\n")
            return False
        return True

    def _dispatch_to_thread(self, connection: Connection) -> None:
        connection.pop_expect_continue()
        self._unwatch_socket(connection)
        connection.phase = Phase.BUSY
        self.enqueue_req(connection)

    def _finish_response(self, connection: Connection) -> None:
        """After a response, wait for the next request or begin to close the connection."""
        timeouts = self._timeouts
        if connection.keep_alive:
            connection.phase = Phase.HEAD
            connection.set_timeout(timeouts.grace if connection.input_buffer else timeouts.idle)
            return
        if connection.at_eof:
            self._close(connection)
            return
        connection.finish_sending()
        connection.phase = Phase.LINGERING
        connection.set_timeout(timeouts.linger)
        connection.input_buffer = bytearray()

    def _reject_request(self, connection: Connection, status: int, reason: str) -> None:
        """Log a rejected request, and queue an error response after which the connection is closed."""
        self._log_rejection(connection, f"{status} {reason}")
        connection.output_buffer = memoryview(self.app.serialize_error(status))
        connection.keep_alive = False
        connection.phase = Phase.SENDING
        connection.set_timeout(self._timeouts.grace)

    def _log_rejection(self, connection: Connection | None, reason: str) -> None:
        address = str(connection.client[0]) if connection is not None and connection.client else "unknown"
        self._rejection_log.record(reason, address, time.monotonic())

    def _reject_or_close_timed_out(self, connection: Connection) -> None:
        """Reject a partly received request with 408, or close a connection that timed out in any other phase."""
        if connection.phase is Phase.BODY or (connection.phase is Phase.HEAD and connection.input_buffer):
            self._reject_request(connection, 408, "too slow")
            self._serve_connection(connection)
        else:
            self._close(connection)

    def _evict_connection(self) -> None:
        """Close the connection that is closest to its deadline, unless all of them are being handled by threads."""
        candidates = [connection for connection in self._connections if connection.phase is not Phase.BUSY]
        if candidates:
            self._close(min(candidates, key=lambda connection: connection.deadline))

    def _enforce_memory_limit(self) -> None:
        """Close the connections with the largest buffers until the total is within the limit."""
        max_bytes = max(self.app.body_limit * self.cfg.threads, 64 * _BYTES_PER_TURN)
        total_bytes = sum(connection.buffered_bytes for connection in self._connections)
        while total_bytes > max_bytes:
            candidates = [
                connection
                for connection in self._connections
                if connection.phase is not Phase.BUSY and connection.buffered_bytes
            ]
            if not candidates:
                return
            largest = max(candidates, key=lambda connection: connection.buffered_bytes)
            total_bytes -= largest.buffered_bytes
            self._log_rejection(largest, "buffer memory exhausted")
            self._close(largest)

    def _watch_socket(self, connection: Connection, event: int) -> None:
        """Resume serving a connection when its socket is ready for a selector event."""
        if connection.awaited_event == event:
            return
        callback = partial(self._serve_connection, connection)
        if connection.awaited_event:
            self.poller.modify(connection.sock, event, callback)
        else:
            self.poller.register(connection.sock, event, callback)
        connection.awaited_event = event

    def _unwatch_socket(self, connection: Connection) -> None:
        if connection.awaited_event:
            connection.awaited_event = 0
            with contextlib.suppress(KeyError, ValueError, OSError):
                self.poller.unregister(connection.sock)

    def _close(self, connection: Connection) -> None:
        if connection in self._connections:
            self._connections.discard(connection)
            self.nr_conns -= 1
            self._unwatch_socket(connection)
            with contextlib.suppress(OSError):
                connection.close()


LOG_INTERVAL_SECONDS = 60.0


class RejectionLog:
    """Logs the first rejected request immediately, and later ones in one summary line per minute."""

    def __init__(self, warn: Callable[[str], object]) -> None:
        self._warn = warn
        self._counts: Counter[str] = Counter()
        self._last_address = ""
        self._interval_start: float | None = None

    def record(self, reason: str, address: str, now: float) -> None:
        """Count a rejection. ``reason`` must not contain client data."""
        self._counts[reason] += 1
        self._last_address = address
        if self._interval_start is None:
            self._log_and_reset_counts("")
            self._interval_start = now

    def flush_if_due(self, now: float, *, final: bool = False) -> None:
        """Log the summary if the interval has passed or ``final`` is set."""
        if self._interval_start is None or (now - self._interval_start < LOG_INTERVAL_SECONDS and not final):
            return
        if self._counts:
            self._log_and_reset_counts(f" in {now - self._interval_start:.0f} s")
            self._interval_start = now
        else:
            self._interval_start = None

    def _log_and_reset_counts(self, period_text: str) -> None:
        summary = ", ".join(f"{count} x {reason}" for reason, count in sorted(self._counts.items()))
        self._warn(f"HTTP server rejected requests{period_text}: {summary}; most recently from {self._last_address}")
        self._counts.clear()
