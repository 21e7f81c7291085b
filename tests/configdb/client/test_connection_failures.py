"""Each way of failing to reach ConfigDB has its own message and exit code, and writes nothing.

These tests run the deployment's command against real Keystone and ConfigDB servers, with real TLS.
"""

import contextlib
import functools
import re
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

from configdb_sync.api.wiring.embedded import connect_embedded
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.configdb.server import app
from configdb_sync.infrastructure.http import session
from tests.fuel.nailgun.conftest import create_small_nailgun
from tests.lab.certificates import Authority, create_authority
from tests.peers import keystone as peer
from tests.support.command_line import CommandLine, Result, snapshot
from tests.support.nailgun import serve_nailgun
from tests.support.tools import require_tool
from tests.support.trees import create_node_trees

LOOPBACK_SAN = "IP:127.0.0.1"
StatusForToken = Callable[[str], int]


@dataclass(frozen=True)
class Servers:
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
def serve_configdb(
    database_url: str, get_status: StatusForToken, tls: tuple[Path, Path] | None = None
) -> Iterator[str]:
    """Serve a ConfigDB that rejects a request with ``get_status(token)``, unless that is 200."""
    application = app.create_app(database_url)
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
    server.log = lambda *_: None
    server.handle_error = lambda *_: None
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
def servers(keystone: peer.Keystone, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Servers]:
    require_tool("openssl")
    directory = tmp_path_factory.mktemp("peers")
    database_url = f"sqlite:///{directory}/configdb.sqlite"
    authority = create_authority(directory, "own")
    valid_certificate, expired_certificate = (
        authority.sign("good", LOOPBACK_SAN),
        authority.sign_expired("old", LOOPBACK_SAN),
    )
    misnamed_certificate = authority.sign("other", "DNS:elsewhere.example")
    with contextlib.ExitStack() as stack:
        status_by_validity = {True: 200, False: 401}
        configdb_options: dict[str, tuple[StatusForToken, tuple[Path, Path] | None]] = {
            "good": (lambda token: status_by_validity[keystone.is_valid(token)], None),
            "refusing": (lambda _: 401, None),
            "forbidding": (lambda _: 403, None),
            "failing": (lambda _: 503, None),
            "private": (lambda token: status_by_validity[keystone.is_valid(token)], valid_certificate),
            "expired": (lambda token: status_by_validity[keystone.is_valid(token)], expired_certificate),
            "misnamed": (lambda token: status_by_validity[keystone.is_valid(token)], misnamed_certificate),
        }
        urls = {
            name: stack.enter_context(serve_configdb(database_url, *arguments))
            for name, arguments in configdb_options.items()
        }
        for name, url in urls.items():
            keystone.add_endpoint(url, region=f"case-{name}")
        tls_keystone, expired_keystone = (
            stack.enter_context(keystone.serve_tls(*pair)) for pair in (valid_certificate, expired_certificate)
        )
        yield Servers(keystone, tls_keystone, expired_keystone, urls, authority, database_url)


@dataclass(frozen=True)
class FailureCase:
    """A faulty configuration, with the exit code and the message pattern that it must produce."""

    environ: Callable[[Servers], dict[str, str]]
    code: ExitCode
    pattern: str
    flags: Callable[[Servers], tuple[object, ...]] = lambda _: ("--configdb", "catalog")


def environ_for_region(name: str, **variables: str) -> Callable[[Servers], dict[str, str]]:
    """Return a function that builds the ``OS_*`` variables for the catalog region of the ConfigDB ``name``."""
    return lambda servers: servers.build_environ(OS_REGION_NAME=f"case-{name}", **variables)


def environ_for_region_with_ca(name: str) -> Callable[[Servers], dict[str, str]]:
    """Like ``environ_for_region``, but also trust the CA that signed the servers' certificates."""
    return lambda servers: servers.build_environ(
        OS_REGION_NAME=f"case-{name}", OS_CACERT=str(servers.authority.certificate)
    )


def flags_for_token_file(issue_token: Callable[[peer.Keystone], str]) -> Callable[[Servers], tuple[object, ...]]:
    """Return a function that builds the flags for authenticating with only a token file."""

    def build_flags(servers: Servers) -> tuple[object, ...]:
        path = servers.authority.directory / "token"
        path.touch(mode=0o600)
        path.write_text(issue_token(servers.keystone))
        return ("--configdb", servers.configdb["good"], "--configdb-token-file", path)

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


FAILURE_CASES = {
    "wrong password": FailureCase(
        environ_for_region("good", OS_PASSWORD="CANARY-wrong"),
        ExitCode.ACCESS,
        r"Keystone http://\S+ \w+ the login",
    ),
    "unknown project": FailureCase(
        environ_for_region("good", OS_PROJECT_NAME="none"), ExitCode.ACCESS, r"the login.*project"
    ),
    "no password": FailureCase(environ_for_region("good", OS_PASSWORD=""), ExitCode.USAGE, r"missing password"),
    "Keystone unreachable": FailureCase(
        lambda servers: servers.build_environ(OS_AUTH_URL="http://127.0.0.1:1/v3"),
        ExitCode.CONFIGDB,
        r"127\.0\.0\.1:1/v3 can\S+ be reached",
    ),
    "no endpoint": FailureCase(
        environ_for_region("nowhere"),
        ExitCode.CONFIGDB,
        r"no public endpoint of type config in region case-nowhere.*keystone register",
    ),
    "no endpoint of that interface": FailureCase(
        environ_for_region("good", OS_INTERFACE="internal"), ExitCode.CONFIGDB, r"no internal endpoint of type config"
    ),
    "expired token": FailureCase(
        lambda _: {},
        ExitCode.ACCESS,
        r"returned 401.*the token was rejected",
        flags_for_token_file(issue_expired_token),
    ),
    "revoked token": FailureCase(
        lambda _: {},
        ExitCode.ACCESS,
        r"returned 401.*the token was rejected",
        flags_for_token_file(issue_revoked_token),
    ),
    "no token": FailureCase(
        lambda _: {},
        ExitCode.ACCESS,
        r"returned 401.*pass a token",
        lambda servers: ("--configdb", servers.configdb["good"]),
    ),
    "ConfigDB rejects the token": FailureCase(
        environ_for_region("refusing"), ExitCode.ACCESS, r"returned 401.*the token was rejected"
    ),
    "ConfigDB forbids": FailureCase(environ_for_region("forbidding"), ExitCode.ACCESS, r"returned 403.*permission"),
    "ConfigDB fails": FailureCase(
        environ_for_region("failing"), ExitCode.CONFIGDB, r"returned 503.*check the server's log"
    ),
    "Keystone's CA is unknown": FailureCase(
        lambda servers: servers.build_environ(servers.tls_keystone),
        ExitCode.CONFIGDB,
        r"Keystone .*unable to get.*nothing was sent.*OS_CACERT",
    ),
    "Keystone's certificate expired": FailureCase(
        lambda servers: servers.build_environ(servers.expired_keystone, OS_CACERT=str(servers.authority.certificate)),
        ExitCode.CONFIGDB,
        r"Keystone .*certificate has expired.*check the port and the server's certificate",
    ),
    "Keystone has no TLS": FailureCase(
        lambda servers: servers.build_environ(OS_AUTH_URL=servers.keystone.url.replace("http:", "https:")),
        ExitCode.CONFIGDB,
        r"Keystone .*TLS handshake failed",
    ),
    "ConfigDB's CA is unknown": FailureCase(
        environ_for_region("private"),
        ExitCode.CONFIGDB,
        r"certificate cannot be verified .*nothing was sent.*--configdb-ca",
    ),
    "ConfigDB's certificate expired": FailureCase(
        environ_for_region_with_ca("expired"), ExitCode.CONFIGDB, r"https://\S+: .*certificate has expired"
    ),
    "ConfigDB's certificate is for another host": FailureCase(
        environ_for_region_with_ca("misnamed"), ExitCode.CONFIGDB, r"mismatch, certificate is not valid for '127.0.0.1'"
    ),
    "missing CA file": FailureCase(
        environ_for_region("private", OS_CACERT="/nowhere/ca.pem"),
        ExitCode.USAGE,
        r"'OS_CACERT' points to /nowhere/ca\.pem, which is not a file",
    ),
}


def run_sync(cli: CommandLine, nodes_dir: Path, *flags: object) -> Result:
    return cli("sync", "--env", 5, "--from", nodes_dir, "--stage", "main", *flags)


@pytest.mark.parametrize("name", FAILURE_CASES)
def test_failure_is_reported_and_nothing_is_written(
    name: str, servers: Servers, cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    case = FAILURE_CASES[name]
    # None of these failures is temporary, so a retry need not wait.
    monkeypatch.setattr(session, "Timing", functools.partial(session.Timing, sleep=lambda _: None))
    nodes_dir = create_node_trees(tmp_path / "trees", "1", "2")
    files_before = snapshot(nodes_dir)
    for variable, value in case.environ(servers).items():
        monkeypatch.setenv(variable, value)
    result = run_sync(cli, nodes_dir, *case.flags(servers))
    last_line = result.out.splitlines()[-1]
    assert result.code == case.code, result.out
    assert last_line.startswith("failed:"), result.out
    assert re.search(case.pattern, last_line), last_line
    assert "CANARY" not in result.out + result.err
    assert snapshot(nodes_dir) == files_before
    with connect_embedded(servers.database) as client:
        assert client.get_environment(5) is None
        assert client.list_components() == []


def test_endpoint_added_later_is_found_by_the_next_run(
    servers: Servers, cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """This also covers TLS with a private CA, to both Keystone and ConfigDB."""
    nodes_dir = create_node_trees(tmp_path / "trees", "1")
    login_variables = servers.build_environ(
        servers.tls_keystone, OS_CACERT=str(servers.authority.certificate), OS_REGION_NAME="case-later"
    )
    for variable, value in login_variables.items():
        monkeypatch.setenv(variable, value)
    database_url = f"sqlite:///{tmp_path}/later.sqlite"
    tls = (servers.authority.directory / "good.pem", servers.authority.directory / "good.key")
    with serve_configdb(database_url, lambda token: 200 if servers.keystone.is_valid(token) else 401, tls) as url:
        assert run_sync(cli, nodes_dir, "--configdb", "catalog").code == ExitCode.CONFIGDB
        servers.keystone.add_endpoint(url, region="case-later")
        result = run_sync(cli, nodes_dir, "--configdb", "catalog")
        assert result.code == ExitCode.OK, result.out
    with connect_embedded(database_url) as client:
        assert client.get_environment(5) is not None


def test_missing_endpoint_falls_back_to_nailgun(
    servers: Servers, cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The fallback is `/api/v1/config` on Nailgun, with the same login. The error names it if it is missing."""
    nailgun = create_small_nailgun(5)
    nailgun.nodes = nailgun.nodes[:1]
    nailgun.validate_token = servers.keystone.is_valid
    database_url = f"sqlite:///{tmp_path}/nailgun.sqlite"
    application = app.create_app(database_url)
    nailgun_with_configdb = DispatcherMiddleware(nailgun, {"/api/v1/config": application})
    for variable, value in servers.build_environ(OS_REGION_NAME="case-nowhere").items():
        monkeypatch.setenv(variable, value)
    nodes_dir = create_node_trees(tmp_path / "trees", "1")
    with serve_nailgun(nailgun_with_configdb) as url:
        result = run_sync(cli, nodes_dir, "--configdb", "catalog", "--nailgun", url)
        assert result.code == ExitCode.OK, result.out
    application.close()
    with connect_embedded(database_url) as client:
        assert client.get_environment(5) is not None
    # Both services received the token from Keystone.
    assert all(token is None or servers.keystone.is_valid(token) for _, token in nailgun.requests)
    with serve_nailgun(nailgun) as url:
        result = run_sync(cli, nodes_dir, "--configdb", "catalog", "--nailgun", url)
        expected = (
            f"no public endpoint of type config in region case-nowhere, and {url}/api/v1/config is not a ConfigDB"
        )
        assert result.code == ExitCode.CONFIGDB, result.out
        assert expected in result.out


def test_sync_succeeds_although_tokens_expire_during_the_run(
    servers: Servers, cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each token is revoked after a few requests, as if it had expired."""
    request_counts: dict[str, int] = {}

    def get_status(token: str) -> int:
        request_counts[token] = request_counts.get(token, 0) + 1
        if request_counts[token] == 8:
            servers.keystone.revoke(token)
        return 200 if servers.keystone.is_valid(token) else 401

    nodes_dir = create_node_trees(tmp_path / "trees", *"123456")
    for variable, value in servers.build_environ(OS_REGION_NAME="case-short").items():
        monkeypatch.setenv(variable, value)
    with serve_configdb(f"sqlite:///{tmp_path}/short.sqlite", get_status) as url:
        servers.keystone.add_endpoint(url, region="case-short")
        result = run_sync(cli, nodes_dir, "--configdb", "catalog")
    assert result.code == ExitCode.OK, result.out
    assert result.out.splitlines()[-1].startswith("ok:"), result.out
    assert "12 documents uploaded" in result.out
    assert len(request_counts) > 2
