"""The server as a process: its command, TLS, exposure checks and concurrent processes."""

import os
import signal
import socket
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
import requests
from click.testing import CliRunner

from configdb_sync.cli.serve import serve
from configdb_sync.configdb.server.app import create_app
from configdb_sync.errors import ConfigDBSyncError, SettingsError
from configdb_sync.infrastructure.http.listen_address import ListenAddress, parse_listen_address
from configdb_sync.infrastructure.web.service import TransportOptions, check_exposure
from tests.infrastructure.web.servers import create_certificate
from tests.support.configdb_server import NODE, Api
from tests.support.processes import start_script
from tests.support.service import create_sample_environment, run_configdb_server


@pytest.mark.slow
def test_server_creates_a_token_serves_and_stops_cleanly(tmp_path: Path) -> None:
    state_dir = tmp_path / "state"
    environ = {name: value for name, value in os.environ.items() if name != "HOME"}
    with run_configdb_server("--state", str(state_dir), environ=environ, new_interpreter=True) as (url, process):
        assert process.stdout is not None
        token = (state_dir / "configdb.token").read_text()
        assert str(state_dir / "configdb.token") in process.stdout.readline()
        assert requests.get(url + "/components", timeout=20).status_code == 401
        headers = {"X-Auth-Token": token, "X-Configdb-Author": "Zo%C3%AB"}
        create_sample_environment(url, headers)
        with requests.Session() as session:
            session.headers.update(headers)
            for number in range(3):
                assert session.put(f"{url}{NODE}/values", json={"a": number}, timeout=20).status_code == 204
            # A chunked body that is larger than the server's read buffer.
            chunks = iter([b'{"a":"', b"x" * 300_000, b'"}'])
            response = session.put(
                f"{url}{NODE}/values", data=chunks, headers={"Content-Type": "application/json"}, timeout=20
            )
            assert response.status_code == 204
            history = session.get(f"{url}{NODE}/values/history", timeout=20).json()
            assert [entry["author"] for entry in history] == ["Zo\u00eb"] * 4
        process.send_signal(signal.SIGTERM)
        stdout, stderr = process.communicate(timeout=20)
        assert (process.returncode, stdout, stderr) == (0, "", "")
        assert token not in stdout + stderr
    assert {path.name for path in state_dir.iterdir()} == {"configdb.sqlite", "configdb.sqlite.lock", "configdb.token"}
    assert {path.stat().st_mode & 0o777 for path in state_dir.iterdir()} == {0o600}


@pytest.mark.slow
def test_server_accepts_long_urls_and_rejects_truncated_bodies(tmp_path: Path) -> None:
    with run_configdb_server("--state", str(tmp_path / "state"), "--auth", "none", "--workers", "1") as (url, _):
        create_sample_environment(url)
        assert requests.get(f"{url}/environments/5/resources/override%2Fplugins/values", timeout=20).status_code == 404

        value = "%F0%9F%98%80" * 128
        long_url = f"{url}/environments/5/cluster/{value}/nodes/{value}/resources/globals/values"
        assert requests.put(long_url, json={"a": 1}, timeout=20).status_code == 204
        assert requests.get(long_url, timeout=20).json() == {"a": 1}
        host, port = url.removeprefix("http://").split(":")
        with socket.create_connection((host, int(port)), timeout=20) as connection:
            head = (
                f"PUT {NODE}/values HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 20\r\n\r\n"
            )
            connection.sendall(head.encode() + b'{"a":1}')
            connection.shutdown(socket.SHUT_WR)
            assert connection.recv(100) == b""
        assert requests.get(f"{url}{NODE}/values", timeout=20).json() == {}


@pytest.mark.slow
def test_server_serves_https_and_rejects_a_missing_key_file(tmp_path: Path) -> None:
    certificate, key = create_certificate(tmp_path)
    arguments = ["--state", str(tmp_path / "state"), "--tls-cert", str(certificate), "--tls-key", str(key)]
    with run_configdb_server(*arguments, "--workers", "1") as (url, _):
        assert url.startswith("https://127.0.0.1:")
        assert requests.get(url + "/components", verify=str(certificate), timeout=20).status_code == 401
    options = TransportOptions(certificate, tmp_path / "missing.pem")
    with pytest.raises(SettingsError, match=r"cert\.pem"):
        check_exposure(ListenAddress("127.0.0.1", 0), options, unauthenticated=True)


@pytest.mark.parametrize(
    ("host", "options", "unauthenticated", "fragment"),
    [
        ("0.0.0.0", TransportOptions(), False, "--behind-proxy"),
        ("::", TransportOptions(), False, "--tls-cert"),
        ("example.org", TransportOptions(), False, "--tls-cert"),
        ("0.0.0.0", TransportOptions(behind_proxy=True), True, "--auth token"),
        ("127.0.0.1", TransportOptions(behind_proxy=True), True, "--auth token"),
        ("127.0.0.1", TransportOptions(tls_cert=Path("c")), True, "--tls-key"),
    ],
)
def test_unsafe_exposure_is_rejected(
    host: str, options: TransportOptions, unauthenticated: bool, fragment: str
) -> None:
    with pytest.raises(SettingsError) as exc_info:
        check_exposure(ListenAddress(host, 0), options, unauthenticated=unauthenticated)
    assert fragment in str(exc_info.value)


@pytest.mark.parametrize("host", ["127.0.0.1", "127.9.9.9", "::1", "localhost"])
def test_loopback_needs_no_authentication_or_tls(host: str) -> None:
    check_exposure(ListenAddress(host, 0), TransportOptions(), unauthenticated=True)
    check_exposure(ListenAddress(host, 0), TransportOptions(behind_proxy=True), unauthenticated=False)


def test_listen_address_must_be_host_and_port() -> None:
    assert parse_listen_address("127.0.0.1:0") == ListenAddress("127.0.0.1", 0)
    assert parse_listen_address("[::1]:8082").format() == "[::1]:8082"
    for text in ("", "127.0.0.1", ":80", "::1:80", "a:b", "a:65536", "a:-1", "a: 1", "[]:1"):
        with pytest.raises(SettingsError):
            parse_listen_address(text)


def test_busy_address_and_bad_token_files_are_reported(tmp_path: Path) -> None:
    def get_startup_error(*arguments: str) -> str:
        result = CliRunner().invoke(serve, ["configdb", "--state", str(tmp_path / "state"), *arguments])
        assert isinstance(result.exception, ConfigDBSyncError), result.output
        return str(result.exception)

    with socket.socket() as busy_socket:
        busy_socket.bind(("127.0.0.1", 0))
        busy_socket.listen()
        port = busy_socket.getsockname()[1]
        assert f"127.0.0.1:{port}" in get_startup_error("--listen", f"127.0.0.1:{port}")
    token_file = tmp_path / "token"
    assert "No such file" in get_startup_error("--token-file", str(token_file))
    token_file.write_text("short")
    token_file.chmod(0o600)
    assert "16" in get_startup_error("--token-file", str(token_file))
    token_file.write_text("long-enough-but-open")
    token_file.chmod(0o640)
    assert "chmod 0600" in get_startup_error("--token-file", str(token_file))
    assert "--auth token" in get_startup_error("--auth", "none", "--listen", "0.0.0.0:0")


WRITER_SCRIPT = """
import sys
from werkzeug.test import Client
from configdb_sync.configdb.server.app import create_app
application = create_app(sys.argv[1])
client = Client(application)
for number in range(15):
    key = f"{sys.argv[2]}-{number}"
    for body, path in (([[key, number]], "/values/keys/set"), ({key: 1}, f"/overrides")):
        response = client.put(sys.argv[3] + path, json=body)
        assert response.status_code == 204, response.text
    assert client.get(sys.argv[3] + "/values?effective").status_code == 200
application.close()
"""


@pytest.mark.slow
def test_server_and_embedded_processes_share_one_database_file(tmp_path: Path) -> None:
    state_dir = tmp_path / "state"
    with run_configdb_server("--state", str(state_dir), "--auth", "none") as (url, _):
        create_sample_environment(url)
        assert requests.put(f"{url}{NODE}/values", json={}, timeout=20).status_code == 204
        database_url = f"sqlite:///{state_dir / 'configdb.sqlite'}"
        processes = [start_script(WRITER_SCRIPT, database_url, f"process{number}", NODE) for number in range(2)]

        def put_key(number: int) -> int:
            body = [[f"http-{number}", number]]
            return requests.put(f"{url}{NODE}/values/keys/set", json=body, timeout=60).status_code

        with ThreadPoolExecutor(8) as pool:
            assert Counter(pool.map(put_key, range(30))) == {204: 30}
        for process in processes:
            _, stderr = process.communicate(timeout=60)
            assert (process.returncode, stderr) == (0, "")
        expected = {f"http-{number}": number for number in range(30)}
        expected |= {f"process{index}-{number}": number for index in range(2) for number in range(15)}
        assert requests.get(f"{url}{NODE}/values", timeout=20).json() == expected
        application = create_app(database_url)
        try:
            assert Api(application).request_ok("GET", NODE + "/values") == expected
        finally:
            application.close()


def test_two_workers_on_postgresql_lose_no_key_update(cluster: Any) -> None:
    database_url = cluster.create("served")
    with run_configdb_server("--auth", "none", "--configdb-database", database_url) as (url, _):
        create_sample_environment(url)
        assert requests.put(f"{url}{NODE}/values", json={}, timeout=20).status_code == 204

        def put_key(number: int) -> int:
            body = [[f"k{number}", number]]
            return requests.put(f"{url}{NODE}/values/keys/set", json=body, timeout=60).status_code

        with ThreadPoolExecutor(20) as pool:
            assert Counter(pool.map(put_key, range(40))) == {204: 40}
        document = requests.get(f"{url}{NODE}/values", timeout=20).json()
        assert document == {f"k{number}": number for number in range(40)}
