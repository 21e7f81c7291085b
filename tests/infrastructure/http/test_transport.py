"""The HTTP transport: TLS, connection pooling and proxies."""

import contextlib
import ssl
import subprocess
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from configdb_sync.configdb.client.connect import connect
from configdb_sync.errors import ConnectionLostError, SettingsError, TLSError
from configdb_sync.infrastructure.http.session import RetryPolicy
from configdb_sync.infrastructure.http.transport import TransferLimits
from tests.configdb.client.support import fake_timing
from tests.support.tokens import write_token_file
from tests.support.tools import require_tool


class Handler(BaseHTTPRequestHandler):
    """Responds to every GET with an empty list, and records the client's port and token."""

    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        _, client_port = self.client_address
        self.server.requests.append((client_port, self.headers.get("X-Auth-Token")))
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", "2")
        self.send_header("Set-Cookie", "a=b")
        self.end_headers()
        self.wfile.write(b"[]")

    def log_message(self, *_: object) -> None:
        pass


@contextlib.contextmanager
def run_server(context: ssl.SSLContext | None = None) -> Iterator[tuple[int, list[tuple[int, str]]]]:
    """Yield the server's port, and a list that receives the client port and token of each request."""
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.daemon_threads = True
        server.requests = []
        server.handle_error = lambda *_: None
        if context is not None:
            server.socket = context.wrap_socket(server.socket, server_side=True)
        thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.05})
        thread.start()
        try:
            yield server.server_port, server.requests
        finally:
            server.shutdown()
            thread.join()


@pytest.fixture
def token_file(tmp_path: Path) -> Path:
    return write_token_file(tmp_path, "CANARY")


@pytest.fixture(scope="module")
def certificate(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, Path]:
    """A self-signed certificate for 127.0.0.1 and its key."""
    program = require_tool("openssl")
    directory = tmp_path_factory.mktemp("tls")
    command = [program, "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", "/CN=configdb"]
    command += [
        "-keyout",
        str(directory / "key"),
        "-out",
        str(directory / "cert"),
        "-addext",
        "subjectAltName=IP:127.0.0.1",
    ]
    subprocess.run(command, check=True, capture_output=True, timeout=60)
    return directory / "cert", directory / "key"


@pytest.fixture
def https_server(certificate: tuple[Path, Path]) -> Iterator[tuple[str, list[tuple[int, str]]]]:
    """The URL of an HTTPS server, and the client port and token of each request that it has received."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*certificate)
    with run_server(context) as (port, requests):
        yield f"https://127.0.0.1:{port}", requests


@pytest.mark.slow
def test_unknown_ca_fails_before_the_token_is_sent(
    token_file: Path, https_server: tuple[str, list[tuple[int, str]]]
) -> None:
    """The server receives no request."""
    url, requests = https_server
    with connect(url, token_file=token_file, timing=fake_timing()) as client:
        with pytest.raises(TLSError, match="certificate cannot be verified"):
            client.list_components()
        assert requests == []


def test_configured_ca_is_trusted(
    token_file: Path, https_server: tuple[str, list[tuple[int, str]]], certificate: tuple[Path, Path]
) -> None:
    url, requests = https_server
    certificate_file, _ = certificate
    with connect(url, token_file=token_file, ca_file=certificate_file) as client:
        assert client.list_components() == []
    assert [token for _, token in requests] == ["CANARY"]


def test_host_name_mismatch_is_rejected(
    https_server: tuple[str, list[tuple[int, str]]], certificate: tuple[Path, Path]
) -> None:
    url, _ = https_server
    certificate_file, _ = certificate
    with connect(url.replace("127.0.0.1", "localhost"), ca_file=certificate_file) as client, pytest.raises(TLSError):
        client.list_components()


def test_insecure_disables_verification(https_server: tuple[str, list[tuple[int, str]]]) -> None:
    url, _ = https_server
    with connect(url, insecure=True) as client:
        assert client.list_components() == []


def test_missing_ca_file_is_rejected() -> None:
    with pytest.raises(SettingsError, match="missing or inaccessible"):
        connect("https://configdb.example", ca_file=Path("/nonexistent/ca.pem"))


def test_https_to_a_plain_server_fails_without_sending_the_token(token_file: Path) -> None:
    with run_server() as (port, requests):
        policy = RetryPolicy(attempts=1)
        limits = TransferLimits(connect=2, read=2, total=3)
        with (
            connect(f"https://127.0.0.1:{port}", token_file=token_file, policy=policy, limits=limits) as client,
            pytest.raises((TLSError, ConnectionLostError)),
        ):
            client.list_components()
        assert requests == []


def test_connections_are_reused() -> None:
    with run_server() as (port, requests), connect(f"http://127.0.0.1:{port}", workers=2) as client:
        for _ in range(5):
            client.list_components()
        assert len({client_port for client_port, _ in requests}) == 1
        threads = [threading.Thread(target=client.list_components) for _ in range(8)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        assert len(requests) == 5 + len(threads)


def test_loopback_is_reached_without_a_proxy(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("http_proxy", "http://127.0.0.1:1")
    monkeypatch.delenv("no_proxy", raising=False)
    with run_server() as (port, _), connect(f"http://127.0.0.1:{port}") as client:
        assert client.list_components() == []
