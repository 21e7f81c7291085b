"""Runs either service in a subprocess and talks to it with raw bytes."""

from __future__ import annotations

import contextlib
import json
import re
import socket
import ssl
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.support.processes import build_environ

GRACE_SECONDS = 2.0
TIMEOUT_SECONDS = 30.0
_START_SCRIPT = f"""
from configdb_sync.web import connections
connections.TIMEOUTS = connections.ClientTimeouts(grace={GRACE_SECONDS}, linger=1.0)
from configdb_sync.cli.main import main
main()
"""
_ARGUMENTS = {
    "configdb": ("serve", "configdb", "--listen", "127.0.0.1:0", "--workers", "1"),
    "tenants": ("serve", "tenants", "--admin", "127.0.0.1:0", "--workers", "1", "--drivers", "none"),
}
_URL_PATTERN = re.compile(r"https?://127\.0\.0\.1:(\d+)")


@dataclass(frozen=True)
class Response:
    """An HTTP response with lowercase header names."""

    status: int
    headers: dict[str, str]
    body: bytes

    @property
    def json(self) -> Any:
        return json.loads(self.body)


@dataclass(frozen=True)
class Server:
    """A running service."""

    kind: str
    port: int
    tls: bool
    log: Path
    token: str

    @property
    def path(self) -> str:
        """A URL path that requires a token."""
        return "/components" if self.kind == "configdb" else "/v1.0"

    def connect_tcp(self) -> socket.socket:
        return socket.create_connection(("127.0.0.1", self.port), TIMEOUT_SECONDS)

    def connect(self) -> socket.socket:
        sock = self.connect_tcp()
        if not self.tls:
            return sock
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        return context.wrap_socket(sock)

    def exchange(self, request: bytes) -> bytes:
        """Send raw bytes and return everything that the server sends until it closes the connection."""
        with self.connect() as connection:
            with contextlib.suppress(OSError):
                connection.sendall(request)
            return read_until_closed(connection)

    def build_head(self, method: str, path: str, *headers: str) -> bytes:
        """Return the head of an authenticated request."""
        lines = [f"{method} {path} HTTP/1.1", "Host: x", f"X-Auth-Token: {self.token}", *headers, "", ""]
        return "\r\n".join(lines).encode("latin-1")

    def get(self, *headers: str) -> Response:
        """Send an authenticated GET for ``path`` on a new connection, and return the response."""
        (response,) = parse_responses(self.exchange(self.build_head("GET", self.path, "Connection: close", *headers)))
        return response

    def assert_error_format(self, response: Response) -> None:
        """Assert that a response is an error in the service's format."""
        assert response.headers["content-type"] == "application/json"
        if self.kind == "configdb":
            assert response.headers["server-product"].startswith("configdb-sync/")
            assert response.json["status"] == response.status
        else:
            error = response.json["error"]
            assert error["code"] == response.status
            assert error["request_id"] == response.headers["x-openstack-request-id"]


def read_until_closed(connection: socket.socket) -> bytes:
    data = b""
    with contextlib.suppress(ConnectionResetError, ssl.SSLError):
        while chunk := connection.recv(65536):
            data += chunk
    return data


def create_certificate(directory: Path) -> tuple[Path, Path]:
    """Create a self-signed certificate for 127.0.0.1, and return the paths of the certificate and its key."""
    certificate, key = directory / "cert.pem", directory / "key.pem"
    command = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", "/CN=localhost"]
    command += ["-addext", "subjectAltName=IP:127.0.0.1", "-out", str(certificate), "-keyout", str(key)]
    subprocess.run(command, check=True, capture_output=True, timeout=60)
    return certificate, key


def parse_responses(content: bytes) -> list[Response]:
    """Parse consecutive HTTP responses."""
    responses = []
    while content:
        head, _, content = content.partition(b"\r\n\r\n")
        status_line, *lines = head.decode("latin-1").split("\r\n")
        headers = {name.lower(): value for name, _, value in (line.partition(": ") for line in lines)}
        size = int(headers.get("content-length", "0"))
        responses.append(Response(int(status_line.split(" ")[1]), headers, content[:size]))
        content = content[size:]
    return responses


@contextlib.contextmanager
def run_service(kind: str, directory: Path, certificate: tuple[Path, Path] | None, *arguments: str) -> Iterator[Server]:
    """Run a service that waits only ``GRACE_SECONDS`` for slow clients."""
    state_dir, log_path = directory / "state", directory / "log"
    command = [sys.executable, "-c", _START_SCRIPT, *_ARGUMENTS[kind], *arguments]
    if certificate is not None:
        certificate_file, key_file = certificate
        command += ["--tls-cert", str(certificate_file), "--tls-key", str(key_file)]
    with log_path.open("w") as log_file:
        process = subprocess.Popen(
            command, env=build_environ(state_dir), stdout=subprocess.PIPE, stderr=log_file, text=True
        )
        try:
            assert process.stdout is not None
            match = _URL_PATTERN.search(process.stdout.readline())
            assert match is not None, log_path.read_text()
            token = (state_dir / f"{kind}.token").read_text().strip()
            yield Server(kind, int(match[1]), certificate is not None, log_path, token)
        finally:
            process.terminate()
            process.communicate(timeout=TIMEOUT_SECONDS)
