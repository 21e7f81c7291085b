"""A threadless stomp.py transport on a non-blocking plain or TLS socket.

stomp.py still builds and parses the frames, but this module replaces its transport. The original transport waits
without timeouts and buffers without limit. Its heartbeat thread can also close the socket during a read.

In this transport, the calling thread does all I/O, and every wait has a timeout. The code depends on stomp.py's
internals, so ``pyproject.toml`` sets an upper limit on the stomp.py version.
"""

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
from configdb_sync.fuel.mcollective.bus_settings import BrokerHost, BrokerTLS, BusLimits
from configdb_sync.fuel.mcollective.frames import FrameError, FrameSplitter, RawFrame

# stomp.py resolves host names on import, which can take minutes without a name server.
os.environ.setdefault("STOMP_SKIP_HOSTNAME_SCAN", "1")

from stomp.connect import BaseConnection
from stomp.exception import StompException
from stomp.listener import ConnectionListener
from stomp.protocol import Protocol11
from stomp.transport import BaseTransport
from stomp.utils import Frame, parse_frame

# Its debug log includes entire message bodies and does not always mask the password.
logging.getLogger("stomp.py").disabled = True

CHUNK_BYTES = 256 << 10
"""The size of one socket read or write. Small reads make large messages slow."""

MonotonicClock = Callable[[], float]


def connect(host: BrokerHost, deadline: float, clock: MonotonicClock) -> socket.socket:
    """Return a non-blocking socket connected to ``host``. Raises ``OSError``, or ``TimeoutError`` at ``deadline``.

    The deadline does not cover name resolution, which uses the system resolver's timeout.
    """
    addresses = socket.getaddrinfo(host.name, host.port, type=socket.SOCK_STREAM)
    for index, (family, socket_type, protocol, _, address) in enumerate(addresses):
        remaining_seconds = deadline - clock()
        if remaining_seconds <= 0:
            raise TimeoutError("timed out")
        sock = socket.socket(family, socket_type, protocol)
        try:
            sock.settimeout(remaining_seconds / (len(addresses) - index))
            sock.connect(address)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
            sock.setblocking(False)
        except OSError:
            sock.close()
            if index + 1 == len(addresses):
                raise
        else:
            return sock
    raise OSError("the host name did not resolve to any address")


def start_tls(sock: socket.socket, host: BrokerHost, deadline: float, clock: MonotonicClock) -> ssl.SSLSocket:
    """Perform the TLS handshake and return the wrapped socket. Raises ``OSError``, including ``ssl.SSLError``."""
    assert host.tls is not None
    with sock:  # Wrapping detaches the socket, so this closes it only if the TLS settings cannot be loaded.
        context = create_tls_context(host.tls)
        sock.settimeout(max(deadline - clock(), 0.001))  # The timeout covers the whole handshake.
        tls_socket = context.wrap_socket(sock, server_hostname=host.name)
    tls_socket.setblocking(False)
    return tls_socket


def create_tls_context(tls: BrokerTLS) -> ssl.SSLContext:
    """Return the TLS context for a broker. Raises ``OSError`` if a certificate file cannot be loaded."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    for file in tls.ca:
        try:
            context.load_verify_locations(file)
        except OSError as error:
            raise OSError(f"cannot load the CA file {file}: {error.strerror or error}") from error
    if not tls.ca:
        context.load_default_certs()
    if tls.cert:
        try:
            context.load_cert_chain(tls.cert, tls.key, password=lambda: "")
        except OSError as error:
            raise OSError(f"cannot load the certificate {tls.cert}: {error.strerror or error}") from error
    if tls.ciphers:
        context.set_ciphers(tls.ciphers)
    if not tls.verify:
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    return context


def _wait_until_ready(sock: socket.socket, event: int, timeout: float) -> bool:
    """Return whether ``sock`` became ready for the poll ``event`` within ``timeout`` seconds."""
    poll = select.poll()
    poll.register(sock, event)
    return bool(poll.poll(max(0.0, timeout) * 1000))


_WOULD_BLOCK_ERRORS = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)
_MAX_READS_PER_POLL = 16
_MAX_INBOX_BYTES = 32 << 20


@dataclass(eq=False)
class BrokerLostError(BusError):
    """An established connection failed or was closed by the broker.

    ``is_permanent`` means that retrying would cause the same error.
    """

    is_permanent: bool = False


@dataclass(frozen=True)
class Message:
    """A received message. The headers are not authenticated. ``body`` is None if it was too large."""

    headers: Mapping[str, str]
    body: bytes | None = field(repr=False)
    size: int


class Inbox(ConnectionListener):  # type: ignore[misc]
    """A queue of received messages. ``size`` is the total number of bytes in their bodies."""

    def __init__(self) -> None:
        self.size = 0
        self.connected_headers: Mapping[str, str] | None = None
        self.error: str | None = None
        self._messages: deque[Message] = deque()

    def on_connected(self, frame: Frame) -> None:
        """Store the headers of the CONNECTED frame."""
        self.connected_headers = frame.headers

    def on_error(self, frame: Frame) -> None:
        """Store the text of an ERROR frame."""
        texts = (str(frame.headers.get("message", "")), (frame.body or b"").decode("utf-8", "backslashreplace"))
        self.error = ": ".join(text for text in texts if text.strip())

    def on_message(self, frame: Frame) -> None:
        """Append a MESSAGE frame to the queue."""
        message = Message(frame.headers, frame.body, frame.size)
        self._messages.append(message)
        self.size += len(message.body or b"")

    def pop(self) -> Message | None:
        """Remove and return the oldest message, or None if the queue is empty."""
        if not self._messages:
            return None
        message = self._messages.popleft()
        self.size -= len(message.body or b"")
        return message


class PollingTransport(BaseTransport):  # type: ignore[misc]
    """Transfers frames between stomp.py and a connected, non-blocking socket. Received frames go to ``inbox``."""

    def __init__(
        self,
        sock: socket.socket,
        vhost: str,
        inbox: Inbox,
        limits: BusLimits,
        clock: MonotonicClock,
    ) -> None:
        # Message bodies are binary Marshal data, which decoding as text would corrupt.
        super().__init__(auto_decode=False)
        self.set_listener("inbox", inbox)
        self.vhost = vhost
        self.last_received_at = clock()
        self._socket: socket.socket | None = sock
        self._inbox = inbox
        self._splitter = FrameSplitter(limits.frame_bytes)
        self._send_timeout = limits.send_timeout
        self._clock = clock
        self._has_unread_data = False

    def send(self, encoded_frame: bytes) -> None:
        """Send a frame. Raises ``BrokerLostError``.

        If the socket's send buffer is full, this method keeps receiving messages while it waits for space.
        """
        unsent = memoryview(encoded_frame)
        last_progress_at = self._clock()
        while unsent:
            sock = self._require_socket()
            try:
                sent_bytes = sock.send(unsent[:CHUNK_BYTES])
            except _WOULD_BLOCK_ERRORS:
                sent_bytes = 0
            except OSError as error:
                # Read the broker's ERROR frame, if any, because it explains the failure.
                with suppress(BrokerLostError):
                    self.poll(0)
                raise self._close_and_build_error(_format_socket_error(error)) from error
            unsent = unsent[sent_bytes:]
            now = self._clock()
            if sent_bytes:
                last_progress_at = now
            elif now - last_progress_at > self._send_timeout:
                raise self._close_and_build_error(f"the broker accepted no data for {self._send_timeout:g} s")
            else:
                # The broker may not accept more data until we read what it has sent.
                is_inbox_full = self._inbox.size > _MAX_INBOX_BYTES
                _wait_until_ready(
                    sock,
                    select.POLLOUT if is_inbox_full else select.POLLIN | select.POLLOUT,
                    min(1.0, self._send_timeout),
                )
                if not is_inbox_full:
                    self.poll(0)

    def poll(self, timeout: float) -> None:
        """Read the available data, waiting up to ``timeout`` seconds for some to arrive. Raises ``BrokerLostError``."""
        sock = self._require_socket()
        if not self._has_unread_data and not _wait_until_ready(sock, select.POLLIN, timeout):
            return
        self._has_unread_data = True
        for _ in range(_MAX_READS_PER_POLL):
            try:
                chunk = sock.recv(CHUNK_BYTES)
            except _WOULD_BLOCK_ERRORS:
                self._has_unread_data = False
                return
            except OSError as error:
                raise self._close_and_build_error(_format_socket_error(error)) from error
            if not chunk:
                raise self._close_and_build_error("the broker closed the connection")
            self.last_received_at = self._clock()
            self._dispatch_frames(chunk)

    def close(self) -> None:
        """Close the socket immediately. Safe to call more than once."""
        self.running = False
        self.set_connected(False)
        if self._socket is not None:
            self._socket.close()
            self._socket = None

    def stop(self) -> None:
        """Do nothing, because this transport has no receiver thread to stop."""

    def disconnect_socket(self) -> None:
        """Close the socket."""
        self.close()

    def is_connected(self) -> bool:
        """Return whether we are logged in and the socket is open."""
        return self._socket is not None and bool(self.connected)

    def _dispatch_frames(self, chunk: bytes) -> None:
        """Pass each frame that ``chunk`` completes to stomp.py. Raises ``BrokerLostError`` for invalid data."""
        try:
            for raw_frame in self._splitter.feed(chunk):
                frame = _parse_raw_frame(raw_frame)
                self.process_frame(frame, raw_frame.head)
        except BrokerLostError:
            raise
        except FrameError as error:
            raise self._close_and_build_error(f"the broker sent {error.message}") from error
        except Exception as error:  # raised by stomp.py while handling the frame
            raise self._close_and_build_error(f"the broker sent an invalid frame ({type(error).__name__})") from None

    def _require_socket(self) -> socket.socket:
        if self._socket is None:
            raise BrokerLostError("the connection is closed")
        return self._socket

    def _close_and_build_error(self, reason: str) -> BrokerLostError:
        self.close()
        return BrokerLostError(reason)


class StompConnection(BaseConnection, Protocol11):  # type: ignore[misc]
    """A STOMP 1.1 connection on a ``PollingTransport``. Heartbeats are handled by ``BrokerConnection``."""

    def __init__(self, transport: PollingTransport) -> None:
        BaseConnection.__init__(self, transport)
        Protocol11.__init__(self, transport, heartbeats=(0, 0))

    def disconnect(self, receipt: str | None = None, headers: object = None, **extra_headers: object) -> None:
        """Send DISCONNECT without waiting for a receipt, ignoring errors."""
        with suppress(BusError, StompException):
            Protocol11.disconnect(self, receipt, headers, **extra_headers)


def _parse_raw_frame(raw_frame: RawFrame) -> Frame:
    frame = parse_frame(raw_frame.head + b"\n\n")
    if frame is None:
        raise FrameError("a STOMP frame without a command")
    frame.body = raw_frame.body
    frame.size = raw_frame.size
    return frame


def _format_socket_error(error: OSError) -> str:
    return f"the connection failed: {error.strerror or error}"
