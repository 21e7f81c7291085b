"""Run the tenant service, and send it raw requests that an HTTP library would normalize."""

import contextlib
import io
import itertools
import json
import re
import socket
import ssl
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from configdb_sync.cli.main import main
from configdb_sync.infrastructure.web.requests import parse_target
from configdb_sync.tenant_service.routes import ROUTER
from configdb_sync.tenant_service.routing import Match
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.registry import Registry, open_registry
from configdb_sync.tenants.rows import ChangeInfo
from configdb_sync.tenants.urls import build_url
from tests.support import outputs
from tests.support.command_line import CommandLine, Result
from tests.support.processes import Process, build_environ, run_in_background
from tests.tenant_service import openapi_check

SERVE_TENANTS = ("serve", "tenants", "--admin", "127.0.0.1:0")
LISTEN_PATTERN = re.compile(r"listens on http://127\.0\.0\.1:(\d+)")
CHANGE_INFO = ChangeInfo("test", "here", "req-test", 1)
VALID_TENANT_IDS = [
    "12345",
    "Bob's Tenant",
    "\u2211\u221e\u2206\u220f",
    "resel:sub:acct",
    "resel\\sub\\acct",
    ".",
    "..",
    "a%b",
    "?",
    "#",
    ";x=1",
    " ",
    "\U0001f600" * 255,
    "caf\u00e9",
    "cafe\u0301",
    "A",
    "a",
    "a ",
    "\x01",
    "action",
]
EXAMPLE_VARIABLES = {
    "tenantId": "t",
    "environment": "1",
    "dataSource": "plugins/x",
    "run": "req-1",
    "node": "2",
    "name": "tool",
}
_TIMES = itertools.count(10**15)


def create_change_info() -> ChangeInfo:
    """Return a ``ChangeInfo`` that is later than all earlier ones."""
    return ChangeInfo("test", "here", "req-test", next(_TIMES))


def open_state_registry(state: Path) -> Registry:
    """Open the registry that commands and services use with this state directory."""
    return Registry(open_registry(f"sqlite:///{state / 'configdb-sync.sqlite'}"))


def match_url(url: str) -> Match:
    """Match a raw request target as the service does."""
    return ROUTER.match(parse_target(url).segments)


def url_for(tenant: str, environment: int | None = None, data_source: str | None = None) -> str:
    return build_url(ResourcePath(tenant, environment, data_source))


def install_drivers(directory: Path, module: str, code: str, entry_points: str) -> None:
    """Write a distribution with status drivers into a directory for ``PYTHONPATH``."""
    metadata_directory = directory / f"{module}-1.dist-info"
    metadata_directory.mkdir(parents=True)
    (directory / f"{module}.py").write_text(code)
    (metadata_directory / "METADATA").write_text(f"Metadata-Version: 2.1\nName: {module}\nVersion: 1\n")
    (metadata_directory / "entry_points.txt").write_text(f"[configdb_sync.status_drivers]\n{entry_points}\n")


@dataclass(frozen=True)
class Reply:
    """An HTTP response. Header names are lowercase."""

    status: int
    headers: Mapping[str, str]
    body: bytes

    @property
    def json(self) -> Any:
        return json.loads(self.body)

    @property
    def etag(self) -> str:
        return self.headers["etag"]


@dataclass
class Api:
    """A client of one endpoint. It sends ``token`` unless a request has its own X-Auth-Token header."""

    port: int
    token: str
    host: str = "127.0.0.1"
    tls: bool = False
    proxy: str | None = None
    """The kind of proxy in front of the service, if any."""

    @contextlib.contextmanager
    def connect(self) -> Iterator[socket.socket]:
        """Yield a new connection."""
        with socket.create_connection((self.host, self.port), 30) as plain_socket:
            if not self.tls:
                yield plain_socket
                return
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            with context.wrap_socket(plain_socket) as connection:
                yield connection

    def send_raw(self, request: bytes) -> Reply:
        """Send bytes on a new connection, and return the response. Raises ``ConnectionError`` if there is none."""
        response = b""
        with self.connect() as connection:
            # A server that rejects a request early may not read all of it.
            with contextlib.suppress(OSError):
                connection.sendall(request)
            with contextlib.suppress(ConnectionResetError, ssl.SSLEOFError):
                while chunk := connection.recv(65536):
                    response += chunk
        if not response:
            raise ConnectionError("the server closed the connection without a response")
        head, _, body = response.partition(b"\r\n\r\n")
        status_line, *header_lines = head.decode("latin-1").split("\r\n")
        headers = {name.lower(): value for name, _, value in (line.partition(": ") for line in header_lines)}
        return Reply(int(status_line.split(" ")[1]), headers, body)

    def __call__(self, method: str, target: str, *headers: str, body: bytes | None = None, json: Any = ...) -> Reply:
        """Send a request with exactly this target. Without a proxy, also validate the response against OpenAPI."""
        lines = [f"{method} {target} HTTP/1.1", "Host: test", "Connection: close", *headers]
        if not any(line.lower().startswith("x-auth-token:") for line in headers):
            lines.append(f"X-Auth-Token: {self.token}")
        if json is not ...:
            body = encode_json(json)
            lines.append("Content-Type: application/json")
        if body is not None:
            lines.append(f"Content-Length: {len(body)}")
        reply = self.send_raw("\r\n".join([*lines, "", ""]).encode("latin-1") + (body or b""))
        if self.proxy is None:
            openapi_check.check_response(
                method, target, reply.status, reply.headers.get("content-type", ""), reply.body
            )
        return reply

    def get(self, target: str, *headers: str) -> Reply:
        return self("GET", target, *headers)

    def put(self, target: str, *headers: str, **options: Any) -> Reply:
        return self("PUT", target, *headers, **options)

    def post(self, target: str, *headers: str, **options: Any) -> Reply:
        return self("POST", target, *headers, **options)

    def delete(self, target: str, *headers: str) -> Reply:
        return self("DELETE", target, *headers)


def encode_json(value: Any) -> bytes:
    return json.dumps(value).encode()


@contextlib.contextmanager
def run_tenant_service(state: Path, *arguments: str, setup: str = "", **environ: str) -> Iterator[tuple[Api, Process]]:
    """Yield the admin endpoint and the process of a running ``serve tenants``, which first runs the code ``setup``."""
    with run_in_background((*SERVE_TENANTS, *arguments), build_environ(state, **environ), setup=setup) as process:
        yield wait_for_admin_endpoint(process, state), process


def wait_for_admin_endpoint(process: Process, state: Path) -> Api:
    """Return a client of the admin endpoint once the service has announced it."""
    assert process.stdout is not None
    match = LISTEN_PATTERN.search(process.stdout.readline())
    if match is None:
        process.terminate()
        raise AssertionError(process.communicate(timeout=20))
    token_file = state / "tenants.token"
    return Api(int(match[1]), token_file.read_text().strip() if token_file.exists() else "")


def run_cli_command(*arguments: object) -> Result:
    """Run a command that needs no state directory."""
    stdout, stderr = io.StringIO(), io.StringIO()
    code: Any = None
    with contextlib.redirect_stdout(stdout), contextlib.redirect_stderr(stderr):
        try:
            main([*map(str, arguments)])
        except SystemExit as system_exit:
            code = system_exit.code
    outputs.check([*map(str, arguments)], stdout.getvalue())
    return Result(int(code or 0), stdout.getvalue(), stderr.getvalue())


def read_public_port(process: Process) -> int:
    """Read the port of the public endpoint from the service's output."""
    assert process.stdout is not None
    for line in process.stdout:
        match = re.search(r"public endpoint listens on http://127\.0\.0\.1:(\d+)", line)
        if match:
            return int(match[1])
    raise AssertionError("the service did not announce a public endpoint")


@dataclass
class Service:
    """A running service, and its registry."""

    admin: Api
    public_port: int
    state: Path
    registry: Registry

    def connect_as_user(self, tenant: str) -> Api:
        """Return a client of the public endpoint with a tenant's token."""
        return Api(self.public_port, CommandLine(self.state)("tenant", "token", tenant).out.strip())


@contextlib.contextmanager
def run_service(state: Path, *arguments: str, **environ: str) -> Iterator[Service]:
    """Like ``run_tenant_service``, but also find the public endpoint, if any, and open the registry."""
    with (
        run_tenant_service(state, *arguments, **environ) as (admin, process),
        contextlib.closing(open_state_registry(state)) as registry,
    ):
        yield Service(admin, read_public_port(process) if "--public" in arguments else 0, state, registry)
