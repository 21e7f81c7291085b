"""Runs either service in a subprocess and talks to it with raw bytes."""

import contextlib
import json
import re
import socket
import ssl
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.support.processes import Process, build_environ, run_in_background
from tests.support.tools import require_tool

TIMEOUT_SECONDS = 120.0
_SETUP_IMPORTS = """
import os, resource
from configdb_sync.infrastructure.web import bulkhead, server, service, workers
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
    public_port: int
    tls: bool
    log: Path
    token: str
    process: Process

    @property
    def path(self) -> str:
        """A URL path that requires a token."""
        return "/components" if self.kind == "configdb" else "/v1.0"

    @property
    def write_path(self) -> str:
        """A URL path that accepts a PUT with a body."""
        return "/environments/5/resources/globals/values" if self.kind == "configdb" else "/v1.0/acme"

    @property
    def load_fields(self) -> dict[str, object]:
        """The fields for the head of a ``Load``."""
        return {"path": self.write_path, "token": self.token, "size": 2**26 if self.kind == "configdb" else 2**20}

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

    def request(self, method: str, path: str, body: bytes = b"", *headers: str) -> Response:
        """Send an authenticated request on a new connection, and return the response."""
        headers += ("Connection: close", "Content-Type: application/json", f"Content-Length: {len(body)}")
        (response,) = parse_responses(self.exchange(self.build_head(method, path, *headers) + body))
        return response

    def get(self, *headers: str) -> Response:
        """Return the response to an authenticated GET for ``path``."""
        return self.request("GET", self.path, b"", *headers)

    def prepare_for_writes(self) -> None:
        """Create what ConfigDB needs to store a document at ``write_path``."""
        for path, value in (
            ("/components", {"name": "fuel", "resource_definitions": [{"name": "globals"}]}),
            ("/environments", {"id": 5, "components": ["fuel"], "hierarchy_levels": []}),
        ):
            assert self.request("POST", path, json.dumps(value).encode()).status == 201

    def list_workers(self) -> set[int]:
        """Return the process IDs of the workers."""
        workers = set()
        for path in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if f"\nPPid:\t{self.process.pid}\n" in (path / "status").read_text():
                    workers.add(int(path.name))
        return workers


def read_until_closed(connection: socket.socket) -> bytes:
    data = b""
    with contextlib.suppress(ConnectionError, ssl.SSLError):
        while chunk := connection.recv(65536):
            data += chunk
    return data


def create_certificate(directory: Path) -> tuple[Path, Path]:
    """Create a self-signed certificate for 127.0.0.1, and return the paths of the certificate and its key."""
    certificate, key = directory / "cert.pem", directory / "key.pem"
    require_tool("openssl")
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
def run_service(
    kind: str,
    directory: Path,
    certificate: tuple[Path, Path] | None,
    *arguments: str,
    setup: str = "",
    max_open_files: int | None = None,
    new_interpreter: bool = False,
) -> Iterator[Server]:
    """Run a service with one worker, unless the arguments say otherwise. ``setup`` is Python code that runs first."""
    state_dir, log_path = directory / "state", directory / "log"
    if max_open_files is not None:
        setup += f"\nresource.setrlimit(resource.RLIMIT_NOFILE, ({max_open_files}, {max_open_files}))"
    command = [*_ARGUMENTS[kind], *arguments]
    if certificate is not None:
        certificate_file, key_file = certificate
        command += ["--tls-cert", str(certificate_file), "--tls-key", str(key_file)]
    with (
        log_path.open("w") as log_file,
        run_in_background(
            command,
            build_environ(state_dir),
            setup=_SETUP_IMPORTS + setup,
            log=log_file,
            new_interpreter=new_interpreter,
        ) as process,
    ):
        assert process.stdout is not None
        lines = [process.stdout.readline()]
        while "--public" in arguments and lines[-1] and "public endpoint" not in lines[-1]:
            lines.append(process.stdout.readline())
        ports = [int(port) for port in _URL_PATTERN.findall("".join(lines))]
        assert ports, log_path.read_text()
        token_file = state_dir / f"{kind}.token"
        token = token_file.read_text().strip() if token_file.exists() else ""
        yield Server(kind, ports[0], ports[-1], certificate is not None, log_path, token, process)
