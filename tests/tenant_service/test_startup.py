"""The checks before the service listens, its self-check, and its shutdown."""

import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.errors import SettingsError
from configdb_sync.tenant_service.service import TenantServiceOptions, check_listeners
from tests.support.processes import build_environ, run_in_background
from tests.tenants.support import SERVE_TENANTS, run_cli_command, wait_for_admin_endpoint


@pytest.mark.parametrize(
    ("admin_host", "options", "expected_flag"),
    [
        ("0.0.0.0", {}, "--tls-cert"),
        ("127.0.0.1", {"public": "10.0.0.1:2"}, "--tls-cert"),
        ("127.0.0.1", {"public": "127.0.0.2:1"}, "--public"),
        ("127.0.0.1", {"auth": "none", "behind_proxy": True}, "--auth"),
        ("127.0.0.1", {"tls_cert": Path("x")}, "--tls-key"),
    ],
)
def test_unsafe_listener_is_rejected(admin_host: str, options: dict[str, Any], expected_flag: str) -> None:
    with pytest.raises(SettingsError, match=expected_flag):
        check_listeners(TenantServiceOptions(admin=f"{admin_host}:1", **options))


@contextmanager
def serve_once(response: bytes) -> Iterator[int]:
    """Yield the port of a server that sends a fixed response to one request."""
    with socket.create_server(("127.0.0.1", 0)) as server:

        def respond() -> None:
            connection, _ = server.accept()
            with connection:
                connection.recv(65536)
                connection.sendall(response)

        thread = threading.Thread(target=respond)
        thread.start()
        yield server.getsockname()[1]
        thread.join(120)


@pytest.mark.parametrize(
    "response",
    [
        b"HTTP/1.1 404 Not Found\r\n\r\n",
        b"HTTP/1.1 400 Bad Request\r\n\r\n<html>nginx</html>",
        b"HTTP/1.1 200 OK\r\n\r\n{}",
    ],
)
def test_check_command_fails_unless_the_service_rejects_an_encoded_slash(response: bytes) -> None:
    """Only that response proves that an encoded slash reached the service intact."""
    with serve_once(response) as port:
        result = run_cli_command("tenant", "check", f"http://127.0.0.1:{port}")
    assert result.code == ExitCode.USAGE
    assert "/v1.0/%2F" in result.err


@pytest.mark.parametrize(("response", "cause"), [(b"", "closed connection"), (b"SSH-2.0\r\n", "not HTTP")])
def test_check_command_fails_without_an_http_response(response: bytes, cause: str) -> None:
    with serve_once(response) as port:
        result = run_cli_command("tenant", "check", f"http://127.0.0.1:{port}")
    assert result.code == ExitCode.USAGE
    assert cause in " ".join(result.err.split())


@pytest.mark.parametrize("url", ["example.com", "http://", "http://host:port", "http://[", "http://host/path"])
def test_check_rejects_an_invalid_url(url: str) -> None:
    assert run_cli_command("tenant", "check", url).code == ExitCode.USAGE


@pytest.mark.slow
def test_service_passes_the_check_and_stops_cleanly(tmp_path: Path) -> None:
    temporary_directory = tmp_path / "temporary"
    temporary_directory.mkdir()
    environ = build_environ(tmp_path / "state", TMPDIR=str(temporary_directory))
    with run_in_background(SERVE_TENANTS, environ, new_interpreter=True) as process:
        api = wait_for_admin_endpoint(process, tmp_path / "state")
        assert run_cli_command("tenant", "check", f"http://127.0.0.1:{api.port}").code == ExitCode.OK
        metrics = api.get("/metrics").body.decode()
        assert "usage_requests_total" in metrics
        assert "\U0001f600" not in metrics, "the probes are not a tenant's usage"
        assert api.get("/healthz", "X-Auth-Token: ").json == {"status": "ok"}
        assert api.get("/openapi.json", "X-Auth-Token: ").json["openapi"] == "3.1.0"
        assert b"TenantID" in api.get("/application.wadl", "X-Auth-Token: ").body
        assert (tmp_path / "state/tenants.token").stat().st_mode & 0o777 == 0o600
        (metrics_directory,) = temporary_directory.iterdir()
        assert metrics_directory.stat().st_mode & 0o777 == 0o700
        process.terminate()
        stdout, stderr = process.communicate(timeout=30)
    assert (process.returncode, stderr) == (0, "")
    assert api.token not in stdout
    assert not metrics_directory.exists()
