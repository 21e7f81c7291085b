"""stomp.py's connection on a non-blocking socket of our own, plain or TLS; the caller that waits moves the bytes.

stomp.py makes and reads frames. Its own transport is replaced: its waits have no end, its heartbeat thread closes the
socket under the reader, and it keeps any amount. Here there is no thread that could hang or be left over, one thread
uses the socket at a time, and every wait is a poll with an end.
"""

from __future__ import annotations

import logging
import os
import select
import socket
import ssl
from collections import deque
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field

from configdb_sync.errors import BusError
from configdb_sync.mcollective.bus_settings import BrokerHost, BrokerTLS, BusLimits
from configdb_sync.mcollective.frames import FrameError, FrameSplitter, RawFrame

# At import stomp.py looks up host names, which can take minutes without a name server.
os.environ.setdefault("STOMP_SKIP_HOSTNAME_SCAN", "1")

from stomp.connect import BaseConnection
from stomp.exception import StompException
from stomp.listener import ConnectionListener
from stomp.protocol import Protocol11
from stomp.transport import BaseTransport
from stomp.utils import Frame, parse_frame

# Its debug log shows bodies whole, and hides a passcode only in one of the forms in which it prints it.
logging.getLogger("stomp.py").disabled = True

CHUNK_BYTES = 256 << 10
"""Bytes read at once; small reads make big messages slow."""

MonotonicClock = Callable[[], float]


def connect(host: BrokerHost, deadline: float, clock: MonotonicClock) -> socket.socket:
    """Return a socket connected to ``host``, non-blocking. Raises ``OSError``; ``TimeoutError`` past ``deadline``.

    Looking the name up takes as long as the system's resolver is set to wait.
    """
    places = socket.getaddrinfo(host.name, host.port, type=socket.SOCK_STREAM)
    for number, (family, kind, protocol, _, address) in enumerate(places):
        left = deadline - clock()
        if left <= 0:
            raise TimeoutError("timed out")
        sock = socket.socket(family, kind, protocol)
        try:
            sock.settimeout(left / (len(places) - number))
            sock.connect(address)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
            sock.setblocking(False)
        except OSError:
            sock.close()
            if number + 1 == len(places):
                raise
        else:
            return sock
    raise OSError("the name leads to no address")


def start_tls(sock: socket.socket, host: BrokerHost, deadline: float, clock: MonotonicClock) -> ssl.SSLSocket:
    """Return the socket with TLS around it. Raises ``OSError`` (``ssl.SSLError`` among them)."""
    assert host.tls is not None
    secured = create_tls_context(host.tls).wrap_socket(sock, server_hostname=host.name, do_handshake_on_connect=False)
    try:
        while True:
            try:
                secured.do_handshake()
            except (ssl.SSLWantReadError, ssl.SSLWantWriteError) as error:
                event = select.POLLIN if isinstance(error, ssl.SSLWantReadError) else select.POLLOUT
                if not _wait_until_ready(secured, event, deadline - clock()):
                    raise TimeoutError("timed out") from None
            else:
                return secured
    except BaseException:
        secured.close()
        raise


def create_tls_context(tls: BrokerTLS) -> ssl.SSLContext:
    """Return the TLS context for a host. Raises ``OSError`` that names the file which can't be used."""
    found = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    found.minimum_version = ssl.TLSVersion.TLSv1_2
    for file in tls.ca:
        try:
            found.load_verify_locations(file)
        except OSError as error:
            raise OSError(f"the CA file {file} can't be used: {error.strerror or error}") from error
    if not tls.ca:
        found.load_default_certs()
    if tls.cert:
        try:
            found.load_cert_chain(tls.cert, tls.key, password=lambda: "")
        except OSError as error:
            raise OSError(f"the certificate {tls.cert} can't be used: {error.strerror or error}") from error
    if tls.ciphers:
        found.set_ciphers(tls.ciphers)
    if not tls.verify:
        found.check_hostname = False
        found.verify_mode = ssl.CERT_NONE
    return found


def _wait_until_ready(sock: socket.socket, event: int, seconds: float) -> bool:
    """Return whether ``sock`` got ready for reading or writing within ``seconds``."""
    poll = select.poll()
    poll.register(sock, event)
    return bool(poll.poll(max(0.0, seconds) * 1000))


def _receive(sock: socket.socket) -> bytes | None:
    """Return what has come: some bytes, none at the end, None if there is nothing now. Raises ``OSError``."""
    try:
        return sock.recv(CHUNK_BYTES)
    except (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError):
        return None


def _send(sock: socket.socket, content: memoryview) -> int:
    """Send what goes now; return how many bytes that were. Raises ``OSError``."""
    try:
        return sock.send(content[:CHUNK_BYTES])
    except (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError):
        return 0


_MAX_READS_PER_POLL = 16
_MAX_INBOX_BYTES = 32 << 20


@dataclass(eq=False)
class BrokerLostError(BusError):
    """A connection that was up broke, or the broker ended it.

    ``text``: the broker's words, if it gave any; ``lasting``: by them it would do so again.
    """

    broker_message: str | None = None
    is_permanent: bool = False


@dataclass(frozen=True)
class Message:
    """A message that came. ``sender`` is who the header claims sent it; ``body`` None if it was beyond the limit."""

    sender: str
    body: bytes | None = field(repr=False)
    size: int
    destination: str = ""
    reply_to: str = ""


class Inbox(ConnectionListener):  # type: ignore[misc]
    """Keeps what came, in order. ``size``: bytes of the messages that are kept."""

    def __init__(self) -> None:
        self.size = 0
        self.connected_headers: Mapping[str, str] | None = None
        self.error: str | None = None
        self._messages: deque[Message] = deque()

    def on_connected(self, frame: Frame) -> None:
        """Keep the headers of a successful login."""
        self.connected_headers = frame.headers

    def on_error(self, frame: Frame) -> None:
        """Keep the broker's error."""
        parts = (str(frame.headers.get("message", "")), (frame.body or b"").decode("utf-8", "backslashreplace"))
        self.error = ": ".join(part for part in parts if part.strip())

    def on_message(self, frame: Frame) -> None:
        """Keep a message."""
        headers = frame.headers
        message = Message(
            sender=str(headers.get("mc_sender", "")),
            body=frame.body,
            size=frame.size,
            destination=str(headers.get("destination", "")),
            reply_to=str(headers.get("reply-to", "")),
        )
        self._messages.append(message)
        self.size += len(message.body or b"")

    def pop(self) -> Message | None:
        """Return the oldest message, None if there is none."""
        if not self._messages:
            return None
        message = self._messages.popleft()
        self.size -= len(message.body or b"")
        return message


class PollingTransport(BaseTransport):  # type: ignore[misc]
    """Moves frames between stomp.py and a connected, non-blocking socket.

    ``inbox`` gets what comes. ``limits.send_timeout`` seconds without progress are the end of sending.
    """

    def __init__(
        self,
        sock: socket.socket,
        vhost: str,
        inbox: Inbox,
        limits: BusLimits,
        clock: MonotonicClock,
    ) -> None:
        super().__init__(auto_decode=False)
        self.set_listener("inbox", inbox)
        self.vhost = vhost
        self.last_received_at = clock()
        """When bytes came last."""
        self._socket: socket.socket | None = sock
        self._inbox = inbox
        self._splitter = FrameSplitter(limits.frame_bytes)
        self._stall_seconds = limits.send_timeout
        self._clock = clock
        self._has_unread_data = False

    def send(self, encoded_frame: bytes) -> None:
        """Send a frame, and read what comes meanwhile. Raises ``BrokerLostError``."""
        rest = memoryview(encoded_frame)
        moved = self._clock()
        while rest:
            sock = self._require_socket()
            try:
                sent = _send(sock, rest)
            except OSError as error:
                # The broker's last words give the reason.
                with suppress(BrokerLostError):
                    self.poll(0)
                raise self._close_with_error(_describe_socket_error(error)) from error
            rest = rest[sent:]
            now = self._clock()
            if sent:
                moved = now
            elif now - moved > self._stall_seconds:
                raise self._close_with_error(f"the broker accepted no data for {self._stall_seconds:g} s")
            else:
                # The broker may be unable to accept more before we have read something of it.
                full = self._inbox.size > _MAX_INBOX_BYTES
                _wait_until_ready(
                    sock, select.POLLOUT if full else select.POLLIN | select.POLLOUT, min(1.0, self._stall_seconds)
                )
                if not full:
                    self.poll(0)

    def poll(self, seconds: float) -> None:
        """Read what has come, or comes first within ``seconds``. Raises ``BrokerLostError``."""
        sock = self._require_socket()
        if not self._has_unread_data and not _wait_until_ready(sock, select.POLLIN, seconds):
            return
        self._has_unread_data = True
        for _ in range(_MAX_READS_PER_POLL):
            try:
                chunk = _receive(sock)
            except OSError as error:
                raise self._close_with_error(_describe_socket_error(error)) from error
            if chunk is None:
                self._has_unread_data = False
                return
            if not chunk:
                raise self._close_with_error("the broker closed the connection")
            self.last_received_at = self._clock()
            self._process_chunk(chunk)

    def close(self) -> None:
        """Close the socket at once. May be called again."""
        self.running = False
        self.set_connected(False)
        if self._socket is not None:
            self._socket.close()
            self._socket = None

    def stop(self) -> None:
        """Do nothing: there is no thread to wait for."""

    def disconnect_socket(self) -> None:
        """Close the socket."""
        self.close()

    def is_connected(self) -> bool:
        """Return whether we are logged in and the socket is open."""
        return self._socket is not None and bool(self.connected)

    def _process_chunk(self, chunk: bytes) -> None:
        try:
            for raw in self._splitter.feed(chunk):
                frame = _parse_raw_frame(raw)
                self.process_frame(frame, raw.head)
        except BrokerLostError:
            raise
        except FrameError as error:
            raise self._close_with_error(f"the broker sent {error.message}") from error
        except Exception as error:  # stomp.py's own handling of a frame
            raise self._close_with_error(
                f"the broker sent a frame that can't be read ({type(error).__name__})"
            ) from None

    def _require_socket(self) -> socket.socket:
        if self._socket is None:
            raise BrokerLostError("the connection is closed")
        return self._socket

    def _close_with_error(self, why: str) -> BrokerLostError:
        self.close()
        return BrokerLostError(why)


class StompConnection(BaseConnection, Protocol11):  # type: ignore[misc]
    """STOMP 1.1 over a pumped transport; heartbeats are the link's, not stomp.py's."""

    def __init__(self, transport: PollingTransport) -> None:
        BaseConnection.__init__(self, transport)
        Protocol11.__init__(self, transport, heartbeats=(0, 0))

    def disconnect(self, receipt: str | None = None, headers: object = None, **more: object) -> None:
        """Send DISCONNECT if that needs no waiting; wait for no answer."""
        with suppress(BusError, StompException):
            Protocol11.disconnect(self, receipt, headers, **more)


def _parse_raw_frame(raw: RawFrame) -> Frame:
    frame = parse_frame(raw.head + b"\n\n")
    if frame is None:
        raise FrameError("a STOMP frame without a command")
    frame.body = raw.body
    frame.size = raw.size
    return frame


def _describe_socket_error(error: OSError) -> str:
    return f"the connection broke: {error.strerror or error}"
