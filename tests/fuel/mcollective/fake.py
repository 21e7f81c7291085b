"""A scripted STOMP broker on a real socket, for failures that a real broker cannot be made to produce."""

import contextlib
import socket
import threading
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Any
from unittest import mock

from configdb_sync.fuel.mcollective.bus_settings import BrokerHost, BusLimits, BusSettings
from configdb_sync.fuel.mcollective.envelope import Signer
from configdb_sync.fuel.mcollective.marshal import dumps
from tests.support import node_messages
from tests.support.node_messages import RequestEnvelope

PSK = "CANARY-psk-1d0c"
PASSWORD = "CANARY-password-77ab"
USER = "mcollective"
TIMEOUT_SECONDS = 60


@dataclass(frozen=True)
class ReceivedFrame:
    """A frame that the broker received."""

    command: str
    headers: Mapping[str, str]
    body: bytes

    @property
    def identity(self) -> str:
        """The identity of the recipient."""
        return self.headers["destination"].rsplit("/", 1)[1]

    @property
    def is_ping(self) -> bool:
        """Whether this is a discovery request."""
        return self.identity == "discovery"

    @property
    def request(self) -> RequestEnvelope:
        """The request in the frame's body."""
        return node_messages.parse_request(self.body, Signer("node", PSK.encode()))


@dataclass
class Peer:
    """The broker's end of one connection."""

    sock: socket.socket
    number: int
    _buffer: bytes = b""

    def read(self) -> ReceivedFrame | None:
        """Return the next frame, or None at EOF."""
        self._buffer = self._buffer.lstrip(b"\n")
        while b"\n\n" not in self._buffer:
            if not self._fill_buffer():
                return None
            self._buffer = self._buffer.lstrip(b"\n")
        head, _, self._buffer = self._buffer.partition(b"\n\n")
        command, *lines = head.decode().split("\n")
        headers = dict(line.split(":", 1) for line in lines)
        size = int(headers.get("content-length", 0))
        while len(self._buffer) <= size:
            if not self._fill_buffer():
                return None
        body, self._buffer = self._buffer[:size], self._buffer[size + 1 :]
        return ReceivedFrame(command, {name: value.replace("\\c", ":") for name, value in headers.items()}, body)

    def _fill_buffer(self) -> bool:
        """Receive more data into the buffer. Return False at EOF."""
        chunk = self.sock.recv(1 << 16)
        self._buffer += chunk
        return bool(chunk)

    def send(self, command: str, headers: Mapping[str, str], body: bytes = b"") -> None:
        """Send a frame as RabbitMQ does."""
        lines = [command, *(f"{name}:{value}" for name, value in headers.items()), f"content-length:{len(body)}"]
        self.send_raw("\n".join(lines).encode() + b"\n\n" + body + b"\0\n")

    def send_raw(self, content: bytes) -> None:
        self.sock.sendall(content)

    def accept_login(self, heartbeat: str = "0,0") -> ReceivedFrame:
        """Read the CONNECT frame, accept it and return it."""
        frame = self.read()
        assert frame is not None
        assert frame.command == "CONNECT"
        self.send("CONNECTED", {"version": "1.1", "heart-beat": heartbeat})
        return frame

    def iter_requests(self) -> Iterator[ReceivedFrame]:
        """Yield the SEND frames until the client disconnects."""
        while (frame := self.read()) is not None and frame.command != "DISCONNECT":
            assert frame.command == "SEND"
            yield frame

    def iter_calls(self, *online_ids: str) -> Iterator[ReceivedFrame]:
        """Yield the requests to single nodes, and reply to pings on behalf of ``online_ids``."""
        for frame in self.iter_requests():
            if frame.is_ping:
                for identity in online_ids:
                    self.send_reply(frame, sender=identity, body=dumps("pong"))
            else:
                yield frame

    def send_message(self, frame: ReceivedFrame, body: bytes, sender: str | None = None) -> None:
        """Send a message to a request's reply queue."""
        reply_to = frame.headers["reply-to"]
        headers = {"subscription": reply_to, "destination": "/queue/amq.gen-x", "message-id": "1"}
        self.send("MESSAGE", headers | {"mc_sender": sender or frame.identity}, body)

    def send_reply(self, frame: ReceivedFrame, sender: str | None = None, **options: Any) -> None:
        """Reply to a request as its recipient, or as ``sender``."""
        self.send_message(frame, build_reply(frame, sender or frame.identity, **options), sender)


def build_reply(
    frame: ReceivedFrame,
    sender: str,
    *,
    code: int = 0,
    text: str = "OK",
    data: Mapping[str, Any] | None = None,
    request_id: str | None = None,
    psk: str = PSK,
    body: bytes | None = None,
) -> bytes:
    """Return a node's reply to a request."""
    request = frame.request
    content = node_messages.build_rpc_reply(code, text, {"n": 1} if data is None else data) if body is None else body
    signer = Signer(sender, psk.encode())
    return node_messages.build_reply(
        signer, body=content, agent=request.agent, request_id=request_id or request.request_id, now=0
    )


Script = Callable[[Peer], None]


@dataclass
class FakeBroker:
    """The broker. Each connection runs the next of ``scripts``, and the last script is reused after that."""

    scripts: tuple[Script, ...]
    port: int = 0
    connections: int = 0
    closed_connections: int = 0
    errors: list[BaseException] = field(default_factory=list)
    _peers: list[Peer] = field(default_factory=list)

    def build_settings(self, **changes: Any) -> BusSettings:
        """Return settings for this broker. ``changes`` are fields of ``BusLimits`` or ``BusSettings``."""
        limits = {name: changes.pop(name) for name in list(changes) if name in BusLimits.__dataclass_fields__}
        return build_settings(self.port, limits=BusLimits(**{"connect_timeout": 30, "attempts": 1} | limits), **changes)

    def _serve(self, listener: socket.socket) -> None:
        """Accept connections until the listener is shut down, running each one's script in a thread."""
        threads = []
        while True:
            try:
                sock, _ = listener.accept()
            except OSError:
                break
            sock.settimeout(TIMEOUT_SECONDS)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            peer = Peer(sock, self.connections)
            script = self.scripts[min(self.connections, len(self.scripts) - 1)]
            self.connections += 1
            self._peers.append(peer)
            threads.append(threading.Thread(target=self._run_script, args=(script, peer)))
            threads[-1].start()
        for thread in threads:
            thread.join(TIMEOUT_SECONDS)

    def _run_script(self, script: Script, peer: Peer) -> None:
        try:
            script(peer)
        except OSError:
            pass
        except BaseException as error:
            self.errors.append(error)
        finally:
            peer.sock.close()
            self.closed_connections += 1


def build_settings(*ports: int, **changes: Any) -> BusSettings:
    """Return settings for a pool of brokers on these loopback ports."""
    hosts = tuple(BrokerHost("127.0.0.1", port, USER, PASSWORD) for port in ports)
    return replace(BusSettings(hosts, Signer("master", PSK.encode())), **changes)


@contextlib.contextmanager
def run_broker(*scripts: Script) -> Iterator[FakeBroker]:
    """Run a broker, and re-raise any error from its scripts on exit.

    The client does not check this broker after a missing reply, because the check's connection would use up a script.
    """
    broker = FakeBroker(scripts)
    skip_check = mock.patch("configdb_sync.fuel.mcollective.client.check_broker")
    with socket.create_server(("127.0.0.1", 0)) as listener, skip_check:
        broker.port = listener.getsockname()[1]
        thread = threading.Thread(target=broker._serve, args=(listener,))
        thread.start()
        try:
            yield broker
        finally:
            listener.shutdown(socket.SHUT_RDWR)
            for peer in broker._peers:
                with contextlib.suppress(OSError):
                    peer.sock.shutdown(socket.SHUT_RDWR)
            thread.join(TIMEOUT_SECONDS)
    for error in broker.errors:
        raise error


def reply_to_all(peer: Peer) -> None:
    """A script that accepts the login and replies successfully to every request."""
    peer.accept_login()
    for frame in peer.iter_calls("1", "2", "3", "4"):
        peer.send_reply(frame)
