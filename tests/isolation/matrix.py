"""Send every route of both services to every kind of caller, and compare the outcome with the documented access.

The requests come from the route tables. The expected access is derived from the method and the URL, never from the rule
that a route declares, so a route with the wrong rule fails.
"""

import contextlib
import io
import itertools
import json
import re
import sqlite3
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any
from wsgiref.types import WSGIApplication

from werkzeug.test import run_wsgi_app

from configdb_sync.api.service import ServiceApi
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.settings.loader import read_settings
from configdb_sync.configdb.server import routes as configdb_routes
from configdb_sync.configdb.server.app import create_app
from configdb_sync.infrastructure.keystone.clouds import Cloud
from configdb_sync.infrastructure.keystone.passwords import log_in
from configdb_sync.infrastructure.policy.enforcer import Policy
from configdb_sync.infrastructure.policy.rules import build_default_rules
from configdb_sync.infrastructure.web.access import Access
from configdb_sync.operations.status.history import StatusHistory
from configdb_sync.tenant_service import routes as tenant_routes
from configdb_sync.tenant_service.app import TenantsApplication
from configdb_sync.tenant_service.sessions import KeystoneSessions
from configdb_sync.tenant_service.sign_in import SignIn, SignInFailures
from tests.isolation.callers import READ_ROLE
from tests.operations.status.signing_in import create_cookie
from tests.support.command_line import CommandLine
from tests.support.service_context import create_context
from tests.support.trees import create_node_trees
from tests.tenants.support import Reply

ENVIRONMENTS = {"blue": 1, "scarlet": 2, "missing": 99}
"""Each tenant's environment. The last pair does not exist."""

_OPEN_URLS = {"/", "/v1.0/", "/healthz", "/openapi.json", "/application.wadl"}
_SIGN_IN_URLS = {"/status/sign-in", "/status/sign-out"}
_VARYING_TEXT = re.compile(rb"req-[0-9a-f-]{36}|<time .*?</time>")
_FAILING_REQUEST = re.compile(r"/(empty|recover|sign-in|sign-out)$|/keys/|values\?version|/history/1$")
"""Requests that a permitted caller cannot expect to succeed, because of the stored data or the body."""


@dataclass(frozen=True)
class Credential:
    """The kind of access that a caller must get, and the WSGI variables that identify the caller."""

    kind: str
    environ: Mapping[str, str]


def populate_state(directory: Path) -> Path:
    """Create a state in which two tenants each have an environment with a secret override, and return its path."""
    cli = CommandLine(directory / "state")
    for tenant, environment in list(ENVIRONMENTS.items())[:2]:
        nodes = create_node_trees(directory / tenant, "2", env=environment)
        entry = {"key": "motto", "value": f"CANARY-{tenant}", "node": 2, "data_source": "globals", "new_key": True}
        (file := directory / "overrides.yaml").write_text(
            json.dumps({"version": 1, "name": "tool", "overrides": [entry]})
        )
        for arguments in (("sync", "--from", nodes, "--tenant", tenant), ("override", "apply", file)):
            result = cli(*arguments, "--env", environment)
            assert result.code == 0, result.out + result.err
    return cli.state


def send(
    application: WSGIApplication, method: str, url: str, credentials: Mapping[str, str], body: object = None
) -> Reply:
    """Call a WSGI application with a JSON body, unless it is None."""
    path, _, query = url.partition("?")
    content = b"" if body is None else json.dumps(body).encode()
    environ: dict[str, Any] = {
        "REQUEST_METHOD": method,
        "RAW_URI": url,
        "PATH_INFO": path,
        "QUERY_STRING": query,
        "CONTENT_TYPE": "application/json",
        "CONTENT_LENGTH": str(len(content)),
        "wsgi.input": io.BytesIO(content),
        "SERVER_NAME": "test",
        "SERVER_PORT": "80",
        "wsgi.url_scheme": "http",
        **credentials,
    }
    chunks, status, headers = run_wsgi_app(application, environ, buffered=True)
    return Reply(int(status[:3]), {name.lower(): value for name, value in headers}, b"".join(chunks))


@dataclass(frozen=True)
class Probe:
    """A request about a tenant's objects. Requests with the same ``shape`` differ only in the tenant."""

    method: str
    url: str
    body: object
    tenant: str
    shape: tuple[object, ...]
    is_bookkeeping: bool = False

    @property
    def is_read(self) -> bool:
        return self.method in {"GET", "HEAD"} or self.url.endswith("/keys/get")


class Databases:
    """The SQLite databases of a state."""

    def __init__(self, state: Path, stack: contextlib.ExitStack) -> None:
        self._pairs = [
            tuple(stack.enter_context(contextlib.closing(sqlite3.connect(name))) for name in (path, ":memory:"))
            for path in state.glob("*.sqlite")
        ]
        for database, snapshot in self._pairs:
            database.backup(snapshot)

    def read_versions(self) -> list[int]:
        """Return numbers that change whenever another connection commits a change."""
        return [database.execute("PRAGMA data_version").fetchone()[0] for database, _ in self._pairs]

    def restore(self) -> None:
        for database, snapshot in self._pairs:
            snapshot.backup(database)


@dataclass(frozen=True)
class Services:
    """Both services in this process."""

    session: Session
    configdb: WSGIApplication
    admin: WSGIApplication
    public: WSGIApplication
    databases: Databases


@contextlib.contextmanager
def open_services(
    state: Path, access: Access, public_access: Access | None = None, policy_file: Path | None = None
) -> Iterator[Services]:
    """Yield the services of a state. A session cookie holds a token, as it does with Keystone."""
    session = Session(read_settings({"state": str(state)}, {}))
    policy = Policy(session.clock, build_default_rules(read_role=READ_ROLE), policy_file)
    cloud = Cloud("password", {"auth_url": "http://keystone/v3"})
    with contextlib.ExitStack() as stack:
        configdb = create_app(session.configdb_database_url, access=access, policy=policy, render_metrics=bytes)
        stack.callback(configdb.close)
        registry = stack.enter_context(contextlib.closing(session.open_registry()))
        client = stack.enter_context(session.open_client())
        history = StatusHistory(registry.database, session.clock, session.settings.levels)
        context = create_context(registry, documents=ServiceApi(session, lambda: client), history=history)
        sessions = KeystoneSessions(cloud, access, b"key", log_in)
        sign_in = SignIn(sessions, registry, context.clock, SignInFailures(context.clock), secure=False)
        admin = TenantsApplication(replace(context, sign_in=sign_in), access, policy)
        public = TenantsApplication(context, public_access or access, policy, public=True)
        yield Services(session, configdb, admin, public, Databases(state, stack))


def _iter_configdb_probes(services: Services) -> Iterator[Probe]:
    with services.session.open_client() as client:
        ids = {
            (int(component.name.rpartition("/")[2]), definition.name): (component.id, definition.id)
            for component in client.list_components()
            for definition in component.definitions
        }
    for route in configdb_routes.ROUTES:
        is_document = "<document" in route.pattern
        kinds = re.findall(r"document\((\w+)\)", route.pattern) or ["overrides"]
        operations = "".join(re.findall(r"any\((.*?)\)", route.pattern)).split(",")
        queries = ("", "?effective", "?version=1") if route.handler.__name__ == "get_document" else ("",)
        if route.pattern.endswith("/documents"):
            queries = ('?select={"levels":[["nodes","2"]],"kinds":["values"]}',)
        names = [(name, by_id) for name in ("globals", "bookkeeping") for by_id in (False, True)]
        for shape in itertools.product(
            (*route.methods, *(["HEAD"] if "GET" in route.methods else [])),
            kinds,
            operations,
            queries,
            names if is_document else names[:1],
        ):
            method, kind, operation, query, (name, by_id) = shape
            for tenant, environment in ENVIRONMENTS.items():
                component_id, definition_id = ids.get((environment, name), (999, 999))
                levels = "" if name == "bookkeeping" else "nodes/2/"
                values = {
                    "component_id": component_id,
                    "definition_id": definition_id,
                    "environment_id": environment,
                    "level": "nodes",
                    "levels": "nodes/2",
                    "version": 1,
                    "operation": operation,
                    "path": f"{levels}resources/{definition_id if by_id else name}/{kind}",
                }
                url = re.sub(r"<(?:[^<>]*:)?(\w+)>", r"{\1}", route.pattern).format(**values) + query
                body = _build_configdb_body(method, url, operation)
                yield Probe(method, url, body, tenant, (route.pattern, shape), name == "bookkeeping")


def _build_configdb_body(method: str, url: str, operation: str) -> object:
    if operation:
        return [["motto", "changed"]] if operation == "set" else [["motto"]]
    if method in {"GET", "HEAD", "DELETE"}:
        return None
    return (
        {"components": [], "hierarchy_levels": ["new"]}
        if re.fullmatch(r"/environments(/\d+)?", url)
        else {"name": "new"}
    )


def _may_use_configdb(kind: str, probe: Probe) -> bool:
    is_for_puppet = re.fullmatch(r"/components|/environments/1/(.*/)?(etags|values\?effective)", probe.url)
    return probe.url in {"/", "/healthz"} or {
        "operator": True,
        "reader": probe.is_read,
        "monitor": probe.url == "/metrics",
        "node": probe.is_read and is_for_puppet is not None and not probe.is_bookkeeping,
    }.get(kind, False)


def _iter_tenant_probes(services: Services, operator: Credential) -> Iterator[Probe]:
    for tenant, environment in ENVIRONMENTS.items():
        reply = send(services.admin, "GET", f"/environments/{environment}/runs", operator.environ)
        run = reply.json["runs"][0]["id"] if reply.status == 200 else "req-1"
        for route in tenant_routes.ROUTES:
            fields = route.query.__struct_fields__
            path = route.path.format(
                tenantId=tenant, environment=environment, dataSource="globals", run=run, node="2", name="tool"
            )
            queries = [""]
            if "dest" in fields:
                queries = ["?dest=blue" if tenant == "scarlet" else "?dest=scarlet"]
            elif "value" in fields:
                queries = ["?text=motto"]
            elif "merge" in fields and "node" not in fields:
                queries = ["?key=motto"] if "role" in fields else ["", "?key=motto"]
            elif "merge" in fields:
                queries = ["?node=2&key=motto"]
            elif "show" in fields:
                queries += ["?level=nodes=2", "?level=nodes=2&show=history"]
            elif "level" in fields:
                queries += ["?level=nodes=2"]
            body: object = None
            if route.method == "PUT":
                body = {"overrides": []} if "/rules/" in path else {"metadata": {"new": "new"}}
            for method in (route.method, "HEAD") if route.method == "GET" else (route.method,):
                for index, query in enumerate(queries):
                    yield Probe(method, path + query, body, tenant, (route.path, method, index))


def _may_use_admin_endpoint(kind: str, probe: Probe) -> bool:
    return probe.url in _OPEN_URLS | _SIGN_IN_URLS or {
        "operator": True,
        "reader": probe.is_read and re.match(r"/environments/\d+/(nodes\?|rules)", probe.url) is not None,
        "monitor": probe.url == "/metrics",
        "node": probe.url.startswith("/environments/1/nodes?"),
    }.get(kind, False)


def _may_use_public_endpoint(kind: str, probe: Probe) -> bool:
    is_own_url = re.match(rf"/v1\.0/{kind}\b", probe.url) is not None
    is_admin_call = "/action/" in probe.url or probe.url.endswith("/audit")
    return probe.url in _OPEN_URLS or (is_own_url and probe.is_read and not is_admin_call)


_EXPECTATIONS = {"configdb": _may_use_configdb, "admin": _may_use_admin_endpoint, "public": _may_use_public_endpoint}


def check_endpoint(services: Services, endpoint: str, credentials: Mapping[str, Credential]) -> None:
    """Assert that each caller gets exactly its access to ``configdb``, ``admin`` or ``public``.

    A refused request must change nothing and reveal nothing, not even whether its object exists.
    """
    if endpoint == "configdb":
        probes = list(_iter_configdb_probes(services))
    else:
        probes = list(_iter_tenant_probes(services, credentials["operator"]))
    for name, credential in credentials.items():
        errors_by_shape: dict[object, tuple[int, bytes]] = {}
        for probe in probes:
            is_stray_cookie = "HTTP_COOKIE" in credential.environ and not probe.url.startswith("/status")
            kind = "anonymous" if is_stray_cookie else credential.kind
            # For speed, one tenant is enough for operators, and for HEAD.
            if probe.tenant != "blue" and (kind == "operator" or probe.method == "HEAD"):
                continue
            versions = services.databases.read_versions()
            # A node's overrides can only be reverted together with their rendered blocks.
            headers = {"HTTP_X_CONFIGDB_RENDERED": "include"} if probe.url.endswith("/revert") else {}
            environ = {**credential.environ, **headers}
            reply = send(getattr(services, endpoint), probe.method, probe.url, environ, probe.body)
            is_changed = services.databases.read_versions() != versions
            case = (name, probe.method, probe.url, reply.status, reply.body[-300:])
            if _EXPECTATIONS[endpoint](kind, probe):
                assert _is_served(probe, reply), case
                assert kind in {"operator", "reader", "monitor"} or b"scarlet" not in reply.body, case
                if is_changed:
                    assert not probe.is_read, case
                    services.databases.restore()
                continue
            # The public endpoint lacks the admin routes.
            assert _is_refused(reply) or (endpoint == "public" and reply.status in {404, 405}), case
            assert reply.status == 403 or kind == "anonymous" or endpoint == "public", case
            assert (is_changed, b"CANARY" in reply.body, "etag" in reply.headers) == (False, False, False), case
            # A node's user may know that its own environment exists.
            if kind != "node" or not probe.url.startswith("/environments/1/"):
                error = (reply.status, _VARYING_TEXT.sub(b"", reply.body))
                assert errors_by_shape.setdefault(probe.shape, error) == error, case


def _is_refused(reply: Reply) -> bool:
    return reply.status in {401, 403} or "/sign-in?" in reply.headers.get("location", "")


def _is_served(probe: Probe, reply: Reply) -> bool:
    """Return whether a permitted request succeeded where it can, which proves that refusing it makes a difference."""
    may_fail = probe.tenant == "missing" or probe.is_bookkeeping or _FAILING_REQUEST.search(probe.url) is not None
    return not _is_refused(reply) and reply.status < (500 if may_fail else 400)


def build_credentials(tokens: Mapping[str, tuple[str, str]]) -> dict[str, Credential]:
    """Return the credentials for pairs of kind and token by name, and those of callers without a valid token."""
    forged_headers = {"HTTP_X_IDENTITY_STATUS": "Confirmed", "HTTP_X_ROLES": "admin", "HTTP_X_PROJECT_NAME": "admin"}
    return {
        "anonymous": Credential("anonymous", forged_headers),
        **{
            name: Credential(kind, {**forged_headers, "HTTP_X_AUTH_TOKEN": token})
            for name, (kind, token) in tokens.items()
        },
    }


def to_cookie(credential: Credential) -> Credential:
    """Return the credential of a browser that has signed in."""
    token = credential.environ["HTTP_X_AUTH_TOKEN"]
    return Credential(credential.kind, {"HTTP_COOKIE": f"configdb-sync-admin={create_cookie(token)}"})
