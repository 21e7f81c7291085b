"""A loopback server that responds to each request with the next script, even if that is not valid HTTP."""

import contextlib
import re
import socket
import struct
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from configdb_sync.basics.common.urls import strip_cache_buster

Script = Callable[[socket.socket], None] | bytes


@dataclass
class ScriptedServer:
    """A running server. ``requests`` has the raw requests so far. The last script is repeated for further requests."""

    port: int
    scripts: list[Script]
    requests: list[bytes] = field(default_factory=list)
    stopped: threading.Event = field(default_factory=threading.Event)
    lock: threading.Lock = field(default_factory=threading.Lock)

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}"

    @property
    def request_lines(self) -> list[str]:
        """The request lines so far, without the protocol."""
        first_lines = [request.partition(b"\r\n")[0].decode() for request in self.requests]
        return [strip_cache_buster(line.rsplit(" ", maxsplit=1)[0]) for line in first_lines]

    def record_request_and_get_script(self, request: bytes) -> Script:
        """Record a request, and return the script that responds to it."""
        with self.lock:
            self.requests.append(request)
            return self.scripts.pop(0) if len(self.scripts) > 1 else self.scripts[0]


def build_response(
    status: int, body: bytes | str = b"", content_type: str = "application/json", **headers: str
) -> bytes:
    """Return a valid HTTP response. Underscores in header names become hyphens."""
    content = body.encode() if isinstance(body, str) else body
    lines = [f"HTTP/1.1 {status} X", f"Content-Type: {content_type}", f"Content-Length: {len(content)}"]
    lines += [f"{name.replace('_', '-')}: {value}" for name, value in headers.items()]
    return "\r\n".join([*lines, "", ""]).encode() + content


def drip(content: bytes, pause: float, stopped: threading.Event | None = None) -> Script:
    """Return a script that sends one byte every ``pause`` seconds."""
    stop_event = stopped or threading.Event()

    def send(connection: socket.socket) -> None:
        for byte in content:
            connection.sendall(bytes([byte]))
            if stop_event.wait(pause):
                return

    return send


def reset(connection: socket.socket) -> None:
    """Close the connection with a TCP reset."""
    linger_for_zero_seconds = struct.pack("ii", 1, 0)
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, linger_for_zero_seconds)
    connection.close()


@contextlib.contextmanager
def run_server(*scripts: Script) -> Iterator[ScriptedServer]:
    """Run a server with these scripts."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        server = ScriptedServer(listener.getsockname()[1], list(scripts))
        threads: list[threading.Thread] = []

        def accept_connections() -> None:
            while not server.stopped.is_set():
                try:
                    connection, _ = listener.accept()
                except OSError:
                    return
                thread = threading.Thread(target=_serve_connection, args=(server, connection))
                thread.start()
                threads.append(thread)

        accept_thread = threading.Thread(target=accept_connections)
        accept_thread.start()
        try:
            yield server
        finally:
            server.stopped.set()
            listener.shutdown(socket.SHUT_RDWR)  # This interrupts ``accept``.
            accept_thread.join()
            for thread in threads:
                thread.join(60)


def _serve_connection(server: ScriptedServer, connection: socket.socket) -> None:
    connection.settimeout(0.05)
    with connection, contextlib.suppress(OSError):
        while not server.stopped.is_set():
            request = _read_request(server, connection)
            if not request:
                return
            script = server.record_request_and_get_script(request)
            if isinstance(script, bytes):
                connection.sendall(script)
            else:
                script(connection)


def _read_request(server: ScriptedServer, connection: socket.socket) -> bytes:
    """Return the next complete request, or empty bytes if the client has disconnected or the server has stopped."""
    content = b""
    while not server.stopped.is_set():
        header_block, separator, body = content.partition(b"\r\n\r\n")
        if separator:
            length_match = re.search(rb"\r\ncontent-length:\s*(\d+)", header_block, re.IGNORECASE)
            content_length = int(length_match[1]) if length_match else 0
            if len(body) >= content_length:
                return content
        try:
            chunk = connection.recv(65536)
        except TimeoutError:
            continue
        if not chunk:
            return b""
        content += chunk
    return b""
