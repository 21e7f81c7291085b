"""Every route of both services against every kind of caller. ``test_keystone`` confirms the kinds."""

from contextlib import closing
from pathlib import Path

import pytest

from configdb_sync.basics.settings.state_directory import StateDirectory
from configdb_sync.configdb.server.routes import OPEN_PATHS
from configdb_sync.infrastructure.web.access import TokenAccess
from configdb_sync.tenant_service.policy import TenantTokenAccess
from tests.isolation.callers import ACCOUNTS, KnownCallers, build_caller
from tests.isolation.matrix import build_credentials, check_endpoint, open_services, send, to_cookie
from tests.support.command_line import CommandLine
from tests.tenants.support import CHANGE_INFO, open_state_registry

KEYSTONE = KnownCallers({name: build_caller(name) for name in ACCOUNTS})
# To the policy, the other accounts look like one of these.
DISTINCT_NAMES = ("operator", "reader", "node", "monitor", "tenant-admin", "operators-member", "domain-admin")


@pytest.mark.slow
@pytest.mark.parametrize("endpoint", ["configdb", "admin", "public"])
def test_keystone_users_get_exactly_their_access(state: Path, endpoint: str) -> None:
    assert CommandLine(state)("tenant", "set", "blue", "--metadata", "project_id=fuel/blue").code == 0
    credentials = build_credentials({name: (ACCOUNTS[name].kind, name) for name in DISTINCT_NAMES})
    if endpoint != "configdb":
        credentials["tenant's browser"] = to_cookie(credentials["tenant-admin"])
    if endpoint == "admin":
        credentials["operator's browser"] = to_cookie(credentials["operator"])
    with open_services(state, KEYSTONE) as services:
        check_endpoint(services, endpoint, credentials)


@pytest.mark.slow
@pytest.mark.parametrize(
    "endpoint", [*(pytest.param(name, marks=pytest.mark.long) for name in ("configdb", "admin")), "public"]
)
def test_token_holders_get_exactly_their_access(state: Path, endpoint: str) -> None:
    tenant_token = CommandLine(state)("tenant", "token", "blue").out.strip()
    tokens = {
        "operator": ("operator", "secret"),
        "tenant": ("blue" if endpoint == "public" else "anonymous", tenant_token),
    }
    with closing(open_state_registry(state)) as registry:
        public_access = TenantTokenAccess(StateDirectory(state).read_tenants_key(), registry)
        with open_services(state, TokenAccess("secret"), public_access) as services:
            check_endpoint(services, endpoint, build_credentials(tokens))


def test_policy_file_does_not_open_the_status_to_a_tenant(state: Path, tmp_path: Path) -> None:
    assert CommandLine(state)("tenant", "set", "blue", "--metadata", "project_id=fuel/blue").code == 0
    policy_file = tmp_path / "policy.yaml"
    policy_file.touch(mode=0o600)
    policy_file.write_text('"admin:get_values": "rule:own_tenant"\n"admin:get_status": "@"\n')
    document = "/environments/1/resources/globals?level=nodes=2"
    with open_services(state, KEYSTONE, policy_file=policy_file) as services:
        statuses = [
            send(services.admin, "GET", url, {"HTTP_X_AUTH_TOKEN": "tenant-admin"}).status
            for url in (f"/v1.0/blue{document}", document, f"/status{document}", "/status")
        ]
    assert statuses == [200, 403, 403, 403]


def test_member_lists_the_nodes_of_its_own_environments_only(state: Path) -> None:
    assert CommandLine(state)("tenant", "set", "blue", "--metadata", "project_id=fuel/blue").code == 0
    member = {"HTTP_X_AUTH_TOKEN": "tenant-admin"}
    with open_services(state, KEYSTONE) as services:
        own, foreign, missing = (
            send(services.public, "GET", f"/v1.0/blue/environments/{number}/nodes", member) for number in (1, 2, 99)
        )
    assert own.json["nodes"] == [{"id": "2", "level": {"nodes": "2"}, "values": {}, "errors": {}, "states": {}}]
    assert (foreign.status, missing.status) == (404, 404)


def test_nodes_of_an_environment_that_configdb_has_lost_are_not_found(state: Path) -> None:
    with closing(open_state_registry(state)) as registry:
        registry.register(CHANGE_INFO, "blue", 7, {"globals": None})
    with open_services(state, KEYSTONE) as services:
        reply = send(services.admin, "GET", "/v1.0/blue/environments/7/nodes", {"HTTP_X_AUTH_TOKEN": "operator"})
    assert (reply.status, reply.json["error"]["message"]) == (
        404,
        "ConfigDB has no such environment, level or data source",
    )


def test_only_the_root_and_the_health_check_of_configdb_are_open() -> None:
    assert {"/", "/healthz"} == OPEN_PATHS


def test_node_sees_the_components_and_data_of_its_environment(state: Path) -> None:
    node, operator = {"HTTP_X_AUTH_TOKEN": "node"}, {"HTTP_X_AUTH_TOKEN": "operator"}
    with open_services(state, KEYSTONE) as services:
        listed_ids = [component["id"] for component in send(services.configdb, "GET", "/components", node).json]
        assert listed_ids == sorted(send(services.configdb, "GET", "/environments/1", operator).json["components"])
        url = "/environments/1/nodes/2/resources/globals/values?effective"
        assert send(services.configdb, "GET", url, node).json["motto"] == "CANARY-blue"
        assert send(services.configdb, "GET", f"{url}&version=1", node).status == 403
