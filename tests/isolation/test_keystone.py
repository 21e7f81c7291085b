"""Tenant isolation with a real Keystone that is set up like a Fuel master's."""

import functools
import os
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import pytest
import requests

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.infrastructure.keystone import clouds
from configdb_sync.infrastructure.web.keystone_access import KeystoneAccess
from tests.isolation.callers import ACCOUNTS, READ_ROLE, build_caller
from tests.isolation.matrix import build_credentials, check_endpoint, open_services
from tests.peers import keystone as peer
from tests.support.command_line import CommandLine
from tests.support.service import run_configdb_server
from tests.tenants.support import Api, read_public_port, run_tenant_service

# keystonemiddleware's dependencies warn on import.
pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning")

PASSWORD = "CANARY-isolation"


@dataclass(frozen=True)
class Master:
    """The services' login, each account's token, and the project IDs by scope."""

    login: dict[str, str]
    tokens: dict[str, str]
    project_ids: dict[str, str]

    def create_access(self) -> KeystoneAccess:
        return KeystoneAccess(clouds.read(self.login), ("admin", "services"), SystemClock(), name="test-isolation")


def ensure(keystone: peer.Keystone, kind: str, **attributes: str) -> str:
    """Return the ID of a domain, project or role, creating it if necessary."""
    existing = keystone.request("GET", f"/{kind}s?{urlencode(attributes)}")[f"{kind}s"]
    return str((existing or [keystone.request("POST", f"/{kind}s", {kind: attributes})[kind]])[0]["id"])


@pytest.fixture(scope="module")
def master(keystone: peer.Keystone) -> Master:
    login = keystone.create_master_login() | {"OS_DEFAULT_DOMAIN_NAME": "fuel"}
    tokens, project_ids = {}, {}
    ensure_cached = functools.cache(functools.partial(ensure, keystone))
    for name, account in ACCOUNTS.items():
        domain, _, project = account.scope.partition("/")
        scope: Any
        if account.scope in {"system", "unscoped"}:
            target, scope = "/system", {"system": {"all": True}} if account.roles else "unscoped"
        elif project:
            project_id = ensure_cached("project", name=project, domain_id=ensure_cached("domain", name=domain))
            target, scope = f"/projects/{project_id}", {"project": {"id": project_id}}
            project_ids[account.scope] = project_id
        else:
            domain_id = ensure_cached("domain", name=domain)
            target, scope = f"/domains/{domain_id}", {"domain": {"id": domain_id}}
        user = {"name": f"isolation-{name}", "password": PASSWORD, "domain_id": ensure_cached("domain", name="fuel")}
        user_id = keystone.request("POST", "/users", {"user": user})["user"]["id"]
        for role in account.roles:
            keystone.request("PUT", f"{target}/users/{user_id}/roles/{ensure_cached('role', name=role)}")
        identity = {"methods": ["password"], "password": {"user": {"id": user_id, "password": PASSWORD}}}
        body = {"auth": {"identity": identity, "scope": scope}}
        tokens[name] = requests.post(f"{keystone.url}/auth/tokens", json=body, timeout=60).headers["X-Subject-Token"]
    return Master(login, tokens, project_ids)


def test_keystone_accounts_become_the_expected_callers(master: Master) -> None:
    access = master.create_access()
    for name, account in ACCOUNTS.items():
        caller = access.authenticate({"HTTP_X_AUTH_TOKEN": master.tokens[name]})
        assert caller.roles >= set(account.roles), "Keystone adds the implied roles"
        assert caller.is_operator_project is build_caller(name).is_operator_project, name
        assert caller.project == master.project_ids.get(account.scope), name
        assert caller.user_id not in {None, "unknown"}
        assert 0 < caller.issued_at <= SystemClock().now().timestamp()


@pytest.mark.long
@pytest.mark.parametrize("endpoint", ["configdb", "admin", "public"])
def test_every_account_gets_exactly_its_access(master: Master, state: Path, endpoint: str) -> None:
    CommandLine(state)("tenant", "set", "blue", "--metadata", f"project_id={master.project_ids['fuel/blue']}")
    credentials = build_credentials({name: (ACCOUNTS[name].kind, token) for name, token in master.tokens.items()})
    with open_services(state, master.create_access()) as services:
        check_endpoint(services, endpoint, credentials)


def test_tenants_admin_cannot_reach_another_tenant_through_the_running_services(master: Master, state: Path) -> None:
    CommandLine(state)("tenant", "set", "blue", "--metadata", f"project_id={master.project_ids['fuel/blue']}")
    options = (*peer.AUTH_OPTIONS, "--workers", "1")
    environ = {name: value for name, value in os.environ.items() if not name.startswith("OS_")} | master.login
    with (
        run_configdb_server(*options, "--read-role", READ_ROLE, "--state", str(state), environ=environ) as (url, _),
        run_tenant_service(state, *options, "--public", "127.0.0.1:0", **master.login) as (admin, process),
    ):

        def send(name: str, method: str, path: str) -> requests.Response:
            headers, body = {"X-Auth-Token": master.tokens[name]}, {"motto": "owned"} if method == "PUT" else None
            return requests.request(method, url + path, headers=headers, json=body, timeout=60)

        document = "/environments/2/nodes/2/resources/globals"
        attack = (
            ("GET", f"{document}/values?effective"),
            ("PUT", f"{document}/overrides"),
            ("DELETE", "/environments/2"),
        )
        for name in ("tenant-admin", "foreign-admin", "node"):
            assert [send(name, method, path).status_code for method, path in attack] == [403] * 3, name
            assert Api(admin.port, master.tokens[name]).get("/v1.0/scarlet").status == 403
        assert send("reader", *attack[0]).json()["motto"] == "CANARY-scarlet"
        assert send("node", "GET", "/environments/1/nodes/2/etags").status_code == 200
        user = Api(read_public_port(process), master.tokens["tenant-admin"])
        assert [user.get(f"/v1.0/{tenant}").status for tenant in ("blue", "scarlet")] == [200, 403]
        assert Api(admin.port, master.tokens["operator"]).get("/v1.0/scarlet").status == 200
        assert [send("service", method, path).status_code for method, path in attack] == [200, 204, 409]
