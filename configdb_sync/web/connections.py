"""A client's connection, for which nobody waits: what has arrived, what is still to be sent, and until when."""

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
    """How long clients are waited for. ``grace``: seconds in which a TLS handshake or a head must be through, and
    which a body or an answer may lag behind ``pace`` bytes a second. ``idle``: seconds that a connection stays open
    between two requests, longer than a proxy keeps idle ones (nginx: 60 s). ``linger``: seconds for a client to read
    a last answer, while what it still sends is thrown away (RFC 9112 9.6)."""

    grace: float = 10.0
    min_bytes_per_second: int = 32 * 1024
    idle: float = 75.0
    linger: float = 2.0


TIMEOUTS = ClientTimeouts()
MAX_HEAD_BYTES = 128 * 1024
_CHUNK_BYTES = 64 * 1024


class WouldBlock(Exception):  # noqa: N818  # no error: the socket must be waited for
    """The socket has nothing to read, or takes no more; ``event`` is what to wait for."""

    def __init__(self, event: int) -> None:
        super().__init__()
        self.event = event


class Phase(Enum):
    """What a connection is at."""

    HANDSHAKE = "handshake"
    HEAD = "head"
    BODY = "body"
    BUSY = "busy"
    SENDING = "sending"
    LINGERING = "lingering"
    CLOSED = "closed"


class _RequestBuffer:
    """Stands for the socket that gunicorn's parser reads from: it ends where the request does."""

    def __init__(self, content: bytes) -> None:
        self._content = io.BytesIO(content)

    def recv(self, size: int) -> bytes:
        return self._content.read(size)

    def reset(self, content: bytes) -> None:
        self._content = io.BytesIO(content)


class ResponseBuffer:
    """Stands for the socket that gunicorn writes an answer to."""

    def __init__(self) -> None:
        self.content = bytearray()

    def sendall(self, data: bytes) -> None:
        """Take a part of the answer."""
        self.content += data

    def shutdown(self, _how: int) -> None:
        """Raise ``OSError``: there is no client here."""
        raise OSError(errno.ENOTCONN, "no socket")

    def close(self) -> None:
        """Do nothing: the connection is closed elsewhere."""


@dataclass(eq=False)
class Connection:
    """One client. All but ``send`` belongs to the thread that polls the sockets."""

    sock: socket.socket
    client: Any
    server: Any
    body_limit: int
    timeouts: ClientTimeouts
    phase: Phase
    deadline: float
    received: bytearray = field(default_factory=bytearray)
    unsent: memoryview = field(default_factory=lambda: memoryview(b""))
    body_bytes: int = 0
    request: Any = None
    at_eof: bool = False
    keep_alive: bool = True
    awaited_event: int = 0
    _source: _RequestBuffer | None = None
    _body: BodyScanner | None = None
    _scanned_bytes: int = 0

    @property
    def buffered_bytes(self) -> int:
        """How many bytes are kept for it."""
        return len(self.received) + self.body_bytes + len(self.unsent)

    def handshake(self) -> None:
        """Go on with the TLS handshake. Raises ``Blocked``, ``OSError``."""
        assert isinstance(self.sock, ssl.SSLSocket)
        try:
            self.sock.do_handshake()
        except ssl.SSLWantReadError:
            raise WouldBlock(selectors.EVENT_READ) from None
        except ssl.SSLWantWriteError:
            raise WouldBlock(selectors.EVENT_WRITE) from None

    def receive(self) -> int:
        """Take what has arrived and return how much; 0 is the client's end. Raises ``Blocked``, ``OSError``."""
        try:
            data = self.sock.recv(_CHUNK_BYTES)
        except (BlockingIOError, ssl.SSLWantReadError):
            raise WouldBlock(selectors.EVENT_READ) from None
        except ssl.SSLWantWriteError:
            raise WouldBlock(selectors.EVENT_WRITE) from None
        if data and self.phase is not Phase.LINGERING:
            self.received += data
        self.at_eof = not data
        return len(data)

    def send(self) -> None:
        """Send what is to be sent. Raises ``Blocked``, ``OSError``."""
        while self.unsent:
            try:
                sent = self.sock.send(self.unsent[:_CHUNK_BYTES])
            except (BlockingIOError, ssl.SSLWantWriteError):
                raise WouldBlock(selectors.EVENT_WRITE) from None
            except ssl.SSLWantReadError:
                raise WouldBlock(selectors.EVENT_READ) from None
            self.unsent = self.unsent[sent:]
            self.extend_deadline(sent)

    def set_timeout(self, seconds: float) -> None:
        """Say how long what it is at may take."""
        self.deadline = time.monotonic() + seconds

    def extend_deadline(self, size: int) -> None:
        """Give more time for what has been sent or has arrived, never more than at the start."""
        self.deadline = min(
            self.deadline + size / self.timeouts.min_bytes_per_second, time.monotonic() + self.timeouts.grace
        )

    def parse_request(self, cfg: Any) -> BodyState:
        """Return how much of the next request is there; it is in ``request`` once its head is.

        Raises ``ParseException`` and ``NoMoreData`` for what is no HTTP.
        """
        if self.request is None and not self._parse_head(cfg):
            return BodyState.INCOMPLETE
        assert self._body is not None
        assert self._source is not None
        arrived = self._body.scan(self.received)
        if arrived is BodyState.COMPLETE or (self.at_eof and arrived is BodyState.INCOMPLETE):
            end = self._body.end if arrived is BodyState.COMPLETE else len(self.received)
            self._source.reset(bytes(memoryview(self.received)[:end]))
            del self.received[:end]
            self.body_bytes = end
            self.keep_alive = arrived is BodyState.COMPLETE
            return BodyState.COMPLETE
        return arrived

    def _parse_head(self, cfg: Any) -> bool:
        end = self.received.find(HEAD_END, max(0, self._scanned_bytes - len(HEAD_END)))
        self._scanned_bytes = len(self.received)
        if end < 0 and not is_invalid_head(self.received, MAX_HEAD_BYTES):
            return False
        if (end < 0 and len(self.received) > MAX_HEAD_BYTES) or end > MAX_HEAD_BYTES:
            raise LimitRequestHeaders("the head is too long")
        size = end + len(HEAD_END) if end >= 0 else len(self.received)
        source = _RequestBuffer(bytes(self.received[:size]))
        del self.received[:size]
        self._scanned_bytes = 0
        request = Request(cfg, SocketUnreader(source), self.client, 1)
        if request.unreader.take_buffered():
            raise NoMoreData
        reader = request.body.reader
        chunked = isinstance(reader, ChunkedReader)
        self._body = ChunkedBody(self.body_limit) if chunked else FixedLengthBody(reader.length, self.body_limit)
        self._source, self.request = source, request
        return True

    @property
    def is_chunked(self) -> bool:
        """Whether its request's body comes in chunks."""
        return isinstance(self._body, ChunkedBody)

    def decode_body(self) -> None:
        """Make the body ready to be read. Raises ``ParseException`` and ``NoMoreData`` if its chunks are broken."""
        assert self._source is not None
        # gunicorn's reader copies a body kilobyte by kilobyte: only chunks need it.
        self.request.body = io.BytesIO(
            self.request.body.read() if self.is_chunked else self._source.recv(self.body_bytes)
        )

    def pop_expect_continue(self) -> bool:
        """Tell, once, whether the client waits for a word before it sends the body (RFC 9110 10.1.1)."""
        expects = bool(self.request._expected_100_continue) and not self.received  # noqa: SLF001
        self.request._expected_100_continue = False  # noqa: SLF001
        return expects

    def clear_request(self) -> None:
        """Forget the request that was answered."""
        self.request = self._source = self._body = None
        self.body_bytes = 0

    def finish_sending(self) -> None:
        """Tell the client that nothing more comes."""
        if isinstance(self.sock, ssl.SSLSocket):
            # It is to be told by TLS too (RFC 8446 6.1); the client's own word isn't waited for.
            with contextlib.suppress(OSError, ValueError):
                self.sock.unwrap()
        self.sock.shutdown(socket.SHUT_WR)

    def close(self) -> None:
        """Close it."""
        self.phase = Phase.CLOSED
        self.received = bytearray()
        self.unsent = memoryview(b"")
        self.clear_request()
        self.sock.close()
