"""A non-blocking client connection, with its input buffer, output buffer and deadline."""

from __future__ import annotations

import contextlib
import errno
import io
import selectors
import socket
import ssl
import time
from dataclasses import dataclass, field
from enum import Enum
from typing import Any

from gunicorn.http.body import ChunkedReader
from gunicorn.http.errors import LimitRequestHeaders, NoMoreData
from gunicorn.http.message import Request
from gunicorn.http.unreader import SocketUnreader

from configdb_sync.web.framing import HEAD_END, BodyScanner, BodyState, ChunkedBody, FixedLengthBody, is_invalid_head


@dataclass(frozen=True)
class ClientTimeouts:
    """How long the server waits for clients.

    Attributes:
        grace: Seconds allowed for a TLS handshake or a request head. A body or response may also fall this far behind
            the minimum rate.
        min_bytes_per_second: The minimum transfer rate for bodies and responses.
        idle: Seconds between two requests. This must exceed the idle timeout of a proxy (60 s in nginx).
        linger: Seconds for the client to read the last response while its input is discarded (RFC 9112 9.6).
    """

    grace: float = 10.0
    min_bytes_per_second: int = 32 * 1024
    idle: float = 75.0
    linger: float = 2.0


TIMEOUTS = ClientTimeouts()
MAX_HEAD_BYTES = 128 * 1024
_CHUNK_BYTES = 64 * 1024


class WouldBlock(Exception):  # noqa: N818  # control flow, not an error
    """The socket is not ready. ``event`` is the selector event to wait for."""

    def __init__(self, event: int) -> None:
        super().__init__()
        self.event = event


class Phase(Enum):
    """The state of a connection."""

    HANDSHAKE = "handshake"
    HEAD = "head"
    BODY = "body"
    BUSY = "busy"
    SENDING = "sending"
    LINGERING = "lingering"
    CLOSED = "closed"


class _RequestBuffer:
    """A socket substitute that gives gunicorn's parser exactly one request."""

    def __init__(self, content: bytes) -> None:
        self._content = io.BytesIO(content)

    def recv(self, size: int) -> bytes:
        return self._content.read(size)

    def reset(self, content: bytes) -> None:
        self._content = io.BytesIO(content)


class ResponseBuffer:
    """A socket substitute that collects the response written by gunicorn."""

    def __init__(self) -> None:
        self.content = bytearray()

    def sendall(self, data: bytes) -> None:
        """Append data to the response."""
        self.content += data

    def shutdown(self, _how: int) -> None:
        """Raise ``OSError``, as an unconnected socket would."""
        raise OSError(errno.ENOTCONN, "no socket")

    def close(self) -> None:
        """Do nothing; the worker closes the real socket."""


@dataclass(eq=False)
class Connection:
    """A client connection. Apart from ``send``, it may only be used by the polling thread."""

    sock: socket.socket
    client: Any
    server: Any
    body_limit: int
    timeouts: ClientTimeouts
    phase: Phase
    deadline: float
    input_buffer: bytearray = field(default_factory=bytearray)
    output_buffer: memoryview = field(default_factory=lambda: memoryview(b""))
    body_bytes: int = 0
    request: Any = None
    at_eof: bool = False
    keep_alive: bool = True
    awaited_event: int = 0
    _request_buffer: _RequestBuffer | None = None
    _body_scanner: BodyScanner | None = None
    _scanned_bytes: int = 0

    @property
    def buffered_bytes(self) -> int:
        """The number of bytes buffered for this connection."""
        return len(self.input_buffer) + self.body_bytes + len(self.output_buffer)

    def handshake(self) -> None:
        """Continue the TLS handshake. Raises ``WouldBlock`` or ``OSError``."""
        assert isinstance(self.sock, ssl.SSLSocket)
        try:
            self.sock.do_handshake()
        except ssl.SSLWantReadError:
            raise WouldBlock(selectors.EVENT_READ) from None
        except ssl.SSLWantWriteError:
            raise WouldBlock(selectors.EVENT_WRITE) from None

    def receive(self) -> int:
        """Read the available bytes and return their number, 0 at EOF. Raises ``WouldBlock`` or ``OSError``."""
        try:
            data = self.sock.recv(_CHUNK_BYTES)
        except (BlockingIOError, ssl.SSLWantReadError):
            raise WouldBlock(selectors.EVENT_READ) from None
        except ssl.SSLWantWriteError:
            raise WouldBlock(selectors.EVENT_WRITE) from None
        if data and self.phase is not Phase.LINGERING:
            self.input_buffer += data
        self.at_eof = not data
        return len(data)

    def send(self) -> None:
        """Send the pending output. Raises ``WouldBlock`` or ``OSError``."""
        while self.output_buffer:
            try:
                sent_bytes = self.sock.send(self.output_buffer[:_CHUNK_BYTES])
            except (BlockingIOError, ssl.SSLWantWriteError):
                raise WouldBlock(selectors.EVENT_WRITE) from None
            except ssl.SSLWantReadError:
                raise WouldBlock(selectors.EVENT_READ) from None
            self.output_buffer = self.output_buffer[sent_bytes:]
            self.extend_deadline(sent_bytes)

    def set_timeout(self, seconds: float) -> None:
        """Set the deadline of the current phase."""
        self.deadline = time.monotonic() + seconds

    def extend_deadline(self, byte_count: int) -> None:
        """Extend the deadline for ``byte_count`` transferred bytes, to at most the grace period from now."""
        self.deadline = min(
            self.deadline + byte_count / self.timeouts.min_bytes_per_second, time.monotonic() + self.timeouts.grace
        )

    def parse_request(self, cfg: Any) -> BodyState:
        """Parse the buffered input and return the state of the body. Sets ``request`` once the head is complete.

        Raises ``ParseException`` or ``NoMoreData`` for invalid HTTP.
        """
        if self.request is None and not self._parse_head(cfg):
            return BodyState.INCOMPLETE
        assert self._body_scanner is not None
        assert self._request_buffer is not None
        body_state = self._body_scanner.scan(self.input_buffer)
        if body_state is BodyState.COMPLETE or (self.at_eof and body_state is BodyState.INCOMPLETE):
            body_end = self._body_scanner.end if body_state is BodyState.COMPLETE else len(self.input_buffer)
            self._request_buffer.reset(bytes(memoryview(self.input_buffer)[:body_end]))
            del self.input_buffer[:body_end]
            self.body_bytes = body_end
            self.keep_alive = body_state is BodyState.COMPLETE
            return BodyState.COMPLETE
        return body_state

    def _parse_head(self, cfg: Any) -> bool:
        """Set ``request`` from the buffered request line and headers. Return False if they are still incomplete."""
        head_end = self.input_buffer.find(HEAD_END, max(0, self._scanned_bytes - len(HEAD_END)))
        is_complete = head_end >= 0
        self._scanned_bytes = len(self.input_buffer)
        if not is_complete and not is_invalid_head(self.input_buffer, MAX_HEAD_BYTES):
            return False
        if (head_end if is_complete else len(self.input_buffer)) > MAX_HEAD_BYTES:
            raise LimitRequestHeaders("the request head is too long")
        # An incomplete head is known to be invalid here. Parse it anyway, so that gunicorn raises the specific error.
        head_size = head_end + len(HEAD_END) if is_complete else len(self.input_buffer)
        request_buffer = _RequestBuffer(bytes(self.input_buffer[:head_size]))
        del self.input_buffer[:head_size]
        self._scanned_bytes = 0
        request = Request(cfg, SocketUnreader(request_buffer), self.client, req_number=1)
        if request.unreader.take_buffered():
            raise NoMoreData
        reader = request.body.reader
        is_chunked = isinstance(reader, ChunkedReader)
        self._body_scanner = (
            ChunkedBody(self.body_limit) if is_chunked else FixedLengthBody(reader.length, self.body_limit)
        )
        self._request_buffer, self.request = request_buffer, request
        return True

    @property
    def is_chunked(self) -> bool:
        """Whether the request uses chunked transfer encoding."""
        return isinstance(self._body_scanner, ChunkedBody)

    def decode_body(self) -> None:
        """Prepare the body for reading. Raises ``ParseException`` or ``NoMoreData`` for malformed chunks."""
        assert self._request_buffer is not None
        # gunicorn's reader copies one kilobyte at a time, so use it only for chunked bodies.
        self.request.body = io.BytesIO(
            self.request.body.read() if self.is_chunked else self._request_buffer.recv(self.body_bytes)
        )

    def pop_expect_continue(self) -> bool:
        """Return whether the client is waiting for 100 Continue (RFC 9110 10.1.1), and clear that flag."""
        is_waiting = bool(self.request._expected_100_continue) and not self.input_buffer  # noqa: SLF001
        self.request._expected_100_continue = False  # noqa: SLF001
        return is_waiting

    def clear_request(self) -> None:
        """Discard the finished request."""
        self.request = self._request_buffer = self._body_scanner = None
        self.body_bytes = 0

    def finish_sending(self) -> None:
        """Shut down the sending side of the connection."""
        if isinstance(self.sock, ssl.SSLSocket):
            # Send the TLS close_notify alert (RFC 8446 6.1) without waiting for the client's.
            with contextlib.suppress(OSError, ValueError):
                self.sock.unwrap()
        self.sock.shutdown(socket.SHUT_WR)

    def close(self) -> None:
        """Close the socket and release the buffers."""
        self.phase = Phase.CLOSED
        self.input_buffer = bytearray()
        self.output_buffer = memoryview(b"")
        self.clear_request()
        self.sock.close()
