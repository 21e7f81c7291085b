"""Each way of failing to reach ConfigDB has its own message and exit code, and writes nothing (U5, U12, U14).

These tests run the deployment's command against real Keystone and ConfigDB servers, with real TLS.
"""

from __future__ import annotations

import contextlib
import re
import shutil
import ssl
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from werkzeug.middleware.dispatcher import DispatcherMiddleware
from werkzeug.serving import make_server

from configdb_sync.api.embedded import connect_embedded
from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.configdb_server import app
from tests.lab.certificates import Authority, create_authority
from tests.nailgun.conftest import create_small_nailgun
from tests.peers import keystone as peer
from tests.support.command_line import CommandLine, Result, snapshot
from tests.support.nailgun import serve_nailgun
from tests.support.trees import create_node_trees

LOOPBACK_SAN = "IP:127.0.0.1"
StatusForToken = Callable[[str], int]


@dataclass(frozen=True)
class Peers:
    """The Keystone and ConfigDB servers that the test cases use. All ConfigDBs share one database."""

    keystone: peer.Keystone
    tls_keystone: peer.Keystone
    expired_keystone: peer.Keystone
    configdb: dict[str, str]
    authority: Authority
    database: str

    def build_environ(self, keystone: peer.Keystone | None = None, /, **variables: str) -> dict[str, str]:
        """Return the ``OS_*`` variables for logging in to a Keystone, with ``variables`` added."""
        return (keystone or self.keystone).environ | variables


@contextlib.contextmanager
def serve_configdb(database: str, get_status: StatusForToken, tls: tuple[Path, Path] | None = None) -> Iterator[str]:
    """Serve a ConfigDB that rejects a request with ``get_status(token)``, unless that is 200."""
    application = app.create_app(database)
    bodies = {401: b'{"error": {"code": 401, "message": "no"}}', 403: b'{"message": "no"}', 503: b"<html>down</html>"}

    def check_token(environ: dict[str, Any], start_response: Any) -> Any:
        status = get_status(environ.get("HTTP_X_AUTH_TOKEN", ""))
        if status == 200:
            return application(environ, start_response)
        start_response(f"{status} No", [("Content-Type", "application/json" if status < 500 else "text/html")])
        return [bodies[status]]

    context = None
    if tls is not None:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(*tls)
    server = make_server("127.0.0.1", 0, check_token, threaded=True, ssl_context=context)
    server.log = lambda *_: None  # type: ignore[method-assign]
    server.handle_error = lambda *_: None  # type: ignore[method-assign]
    thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.05})
    thread.start()
    try:
        yield f"{'http' if tls is None else 'https'}://127.0.0.1:{server.server_port}"
    finally:
        server.shutdown()
        thread.join()
        server.server_close()
        application.close()


@pytest.fixture(scope="module")
def peers(keystone: peer.Keystone, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Peers]:
    if shutil.which("openssl") is None:
        pytest.skip("openssl is not installed here")
    directory = tmp_path_factory.mktemp("peers")
    database = f"sqlite:///{directory}/configdb.sqlite"
    authority = create_authority(directory, "own")
    valid_certificate, expired_certificate = (
        authority.sign("good", LOOPBACK_SAN),
        authority.sign_expired("old", LOOPBACK_SAN),
    )
    misnamed_certificate = authority.sign("other", "DNS:elsewhere.example")
    with contextlib.ExitStack() as stack:
        status_by_validity = {True: 200, False: 401}
        servers: dict[str, tuple[StatusForToken, tuple[Path, Path] | None]] = {
            "good": (lambda token: status_by_validity[keystone.is_valid(token)], None),
            "refusing": (lambda _: 401, None),
            "forbidding": (lambda _: 403, None),
            "failing": (lambda _: 503, None),
            "private": (lambda token: status_by_validity[keystone.is_valid(token)], valid_certificate),
            "expired": (lambda token: status_by_validity[keystone.is_valid(token)], expired_certificate),
            "misnamed": (lambda token: status_by_validity[keystone.is_valid(token)], misnamed_certificate),
        }
        urls = {name: stack.enter_context(serve_configdb(database, *arguments)) for name, arguments in servers.items()}
        for name, url in urls.items():
            keystone.add_endpoint(url, region=f"case-{name}")
        tls_keystone, expired_keystone = (
            stack.enter_context(keystone.serve_tls(*pair)) for pair in (valid_certificate, expired_certificate)
        )
        yield Peers(keystone, tls_keystone, expired_keystone, urls, authority, database)


@dataclass(frozen=True)
class Case:
    """A faulty configuration, with the exit code and the message pattern that it must produce."""

    environ: Callable[[Peers], dict[str, str]]
    code: ExitCode
    pattern: str
    flags: Callable[[Peers], tuple[object, ...]] = lambda _: ("--configdb", "catalog")


def in_region(name: str, **variables: str) -> Callable[[Peers], dict[str, str]]:
    """Return a function that builds the ``OS_*`` variables for the catalog region of the ConfigDB ``name``."""
    return lambda peers: peers.build_environ(OS_REGION_NAME=f"case-{name}", **variables)


def in_region_with_ca(name: str) -> Callable[[Peers], dict[str, str]]:
    """Like ``in_region``, but also trust the CA that signed the servers' certificates."""
    return lambda peers: peers.build_environ(OS_REGION_NAME=f"case-{name}", OS_CACERT=str(peers.authority.certificate))


def with_token_file(issue_token: Callable[[peer.Keystone], str]) -> Callable[[Peers], tuple[object, ...]]:
    """Return a function that builds the flags for authenticating with only a token file."""

    def build_flags(peers: Peers) -> tuple[object, ...]:
        path = peers.authority.directory / "token"
        path.touch(mode=0o600)
        path.write_text(issue_token(peers.keystone))
        return ("--configdb", peers.configdb["good"], "--configdb-token-file", path)

    return build_flags


def issue_expired_token(keystone: peer.Keystone) -> str:
    with keystone.serve_with_expiration(1) as short_lived_keystone:
        token = short_lived_keystone.issue_token()
    deadline = time.monotonic() + 60
    while keystone.is_valid(token) and time.monotonic() < deadline:
        time.sleep(0.1)
    return token


def issue_revoked_token(keystone: peer.Keystone) -> str:
    token = keystone.issue_token()
    keystone.revoke(token)
    return token


CASES = {
    "wrong password": Case(
        in_region("good", OS_PASSWORD="CANARY-wrong"),
        ExitCode.ACCESS,
        r"Keystone http://\S+ \w+ the login",
    ),
    "unknown project": Case(in_region("good", OS_PROJECT_NAME="none"), ExitCode.ACCESS, r"the login.*project"),
    "no password": Case(in_region("good", OS_PASSWORD=""), ExitCode.USAGE, r"missing password"),
    "Keystone unreachable": Case(
        lambda peers: peers.build_environ(OS_AUTH_URL="http://127.0.0.1:1/v3"),
        ExitCode.CONFIGDB,
        r"127\.0\.0\.1:1/v3 can\S+ be reached",
    ),
    "no endpoint": Case(
        in_region("nowhere"),
        ExitCode.CONFIGDB,
        r"no public endpoint of type config in region case-nowhere.*keystone register",
    ),
    "no endpoint of that interface": Case(
        in_region("good", OS_INTERFACE="internal"), ExitCode.CONFIGDB, r"no internal endpoint of type config"
    ),
    "expired token": Case(
        lambda _: {}, ExitCode.ACCESS, r"returned 401.*the token was rejected", with_token_file(issue_expired_token)
    ),
    "revoked token": Case(
        lambda _: {}, ExitCode.ACCESS, r"returned 401.*the token was rejected", with_token_file(issue_revoked_token)
    ),
    "no token": Case(
        lambda _: {},
        ExitCode.ACCESS,
        r"returned 401.*pass a token",
        lambda peers: ("--configdb", peers.configdb["good"]),
    ),
    "ConfigDB rejects the token": Case(in_region("refusing"), ExitCode.ACCESS, r"returned 401.*the token was rejected"),
    "ConfigDB forbids": Case(in_region("forbidding"), ExitCode.ACCESS, r"returned 403.*permission"),
    "ConfigDB fails": Case(in_region("failing"), ExitCode.CONFIGDB, r"returned 503.*check the server's log"),
    "Keystone's CA is unknown": Case(
        lambda peers: peers.build_environ(peers.tls_keystone),
        ExitCode.CONFIGDB,
        r"Keystone .*unable to get.*nothing was sent.*OS_CACERT",
    ),
    "Keystone's certificate expired": Case(
        lambda peers: peers.build_environ(peers.expired_keystone, OS_CACERT=str(peers.authority.certificate)),
        ExitCode.CONFIGDB,
        r"Keystone .*certificate has expired.*new certificate",
    ),
    "Keystone has no TLS": Case(
        lambda peers: peers.build_environ(OS_AUTH_URL=peers.keystone.url.replace("http:", "https:")),
        ExitCode.CONFIGDB,
        r"Keystone .*TLS handshake failed",
    ),
    "ConfigDB's CA is unknown": Case(
        in_region("private"), ExitCode.CONFIGDB, r"certificate cannot be verified .*nothing was sent.*--configdb-ca"
    ),
    "ConfigDB's certificate expired": Case(
        in_region_with_ca("expired"), ExitCode.CONFIGDB, r"https://\S+: .*certificate has expired"
    ),
    "ConfigDB's certificate is for another host": Case(
        in_region_with_ca("misnamed"), ExitCode.CONFIGDB, r"mismatch.*host name"
    ),
    "missing CA file": Case(
        in_region("private", OS_CACERT="/nowhere/ca.pem"),
        ExitCode.USAGE,
        r"OS_CACERT is /nowhere/ca\.pem, which is not a file",
    ),
}


def sync(cli: CommandLine, nodes_dir: Path, *flags: object) -> Result:
    return cli("sync", "--env", 5, "--from", nodes_dir, "--stage", "main", *flags)


@pytest.mark.parametrize("name", CASES)
def test_failure_is_reported_and_nothing_is_written(
    name: str, peers: Peers, cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    case = CASES[name]
    nodes_dir = create_node_trees(tmp_path / "trees", "1", "2")
    before = snapshot(nodes_dir)
    for variable, value in case.environ(peers).items():
        monkeypatch.setenv(variable, value)
    result = sync(cli, nodes_dir, *case.flags(peers))
    last_line = result.out.splitlines()[-1]
    assert result.code == case.code, result.out
    assert last_line.startswith("failed:"), result.out
    assert re.search(case.pattern, last_line), last_line
    assert "CANARY" not in result.out + result.err
    assert snapshot(nodes_dir) == before
    with connect_embedded(peers.database) as client:
        assert client.get_environment(5) is None
        assert client.list_components() == []


def test_endpoint_added_later_is_found_by_the_next_run(
    peers: Peers, cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """This also covers TLS with a private CA, to both Keystone and ConfigDB."""
    nodes_dir = create_node_trees(tmp_path / "trees", "1")
    login = peers.build_environ(
        peers.tls_keystone, OS_CACERT=str(peers.authority.certificate), OS_REGION_NAME="case-later"
    )
    for variable, value in login.items():
        monkeypatch.setenv(variable, value)
    database = f"sqlite:///{tmp_path}/later.sqlite"
    tls = (peers.authority.directory / "good.pem", peers.authority.directory / "good.key")
    with serve_configdb(database, lambda token: 200 if peers.keystone.is_valid(token) else 401, tls) as url:
        assert sync(cli, nodes_dir, "--configdb", "catalog").code == ExitCode.CONFIGDB
        peers.keystone.add_endpoint(url, region="case-later")
        result = sync(cli, nodes_dir, "--configdb", "catalog")
        assert result.code == ExitCode.OK, result.out
    with connect_embedded(database) as client:
        assert client.get_environment(5) is not None


def test_missing_endpoint_falls_back_to_nailgun(
    peers: Peers, cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The fallback is `/api/v1/config` on Nailgun, with the same login. The error names it if it is missing (U5)."""
    nailgun = create_small_nailgun(5)
    nailgun.nodes = nailgun.nodes[:1]
    nailgun.validate_token = peers.keystone.is_valid
    database = f"sqlite:///{tmp_path}/nailgun.sqlite"
    application = app.create_app(database)
    nailgun_with_configdb = DispatcherMiddleware(nailgun, {"/api/v1/config": application})
    for variable, value in peers.build_environ(OS_REGION_NAME="case-nowhere").items():
        monkeypatch.setenv(variable, value)
    nodes_dir = create_node_trees(tmp_path / "trees", "1")
    with serve_nailgun(nailgun_with_configdb) as url:
        result = sync(cli, nodes_dir, "--configdb", "catalog", "--nailgun", url)
        assert result.code == ExitCode.OK, result.out
    application.close()
    with connect_embedded(database) as client:
        assert client.get_environment(5) is not None
    # Both services received the token from Keystone.
    assert all(token is None or peers.keystone.is_valid(token) for _, token in nailgun.requests)
    with serve_nailgun(nailgun) as url:
        result = sync(cli, nodes_dir, "--configdb", "catalog", "--nailgun", url)
        expected = (
            f"no public endpoint of type config in region case-nowhere, and {url}/api/v1/config is not a ConfigDB"
        )
        assert result.code == ExitCode.CONFIGDB, result.out
        assert expected in result.out


def test_run_survives_expiring_tokens(
    peers: Peers, cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each token is revoked after a few requests, as if it had expired (S06)."""
    request_counts: dict[str, int] = {}

    def get_status(token: str) -> int:
        request_counts[token] = request_counts.get(token, 0) + 1
        if request_counts[token] == 8:
            peers.keystone.revoke(token)
        return 200 if peers.keystone.is_valid(token) else 401

    nodes_dir = create_node_trees(tmp_path / "trees", *"123456")
    for variable, value in peers.build_environ(OS_REGION_NAME="case-short").items():
        monkeypatch.setenv(variable, value)
    with serve_configdb(f"sqlite:///{tmp_path}/short.sqlite", get_status) as url:
        peers.keystone.add_endpoint(url, region="case-short")
        result = sync(cli, nodes_dir, "--configdb", "catalog")
    assert result.code == ExitCode.OK, result.out
    assert result.out.splitlines()[-1].startswith("ok:"), result.out
    assert "12 documents uploaded" in result.out
    assert len(request_counts) > 2
