"""Both endpoints with a real Keystone: roles, projects, forged headers, and revoked or expired tokens."""

from pathlib import Path

import pytest
import requests
import yaml

from tests.peers import keystone as peer
from tests.support.command_line import CommandLine
from tests.support.waiting import wait_until
from tests.tenants.support import Api, read_public_port, run_tenant_service

FORGED_HEADERS = ("X-Identity-Status: Confirmed", "X-Roles: admin", "X-Project-Id: mine", "OpenStack-System-Scope: all")


def get_admin_project_id(keystone: peer.Keystone) -> str:
    headers = {"X-Auth-Token": keystone.issue_token()}
    response = requests.get(
        f"{keystone.url}/projects", params={"name": "admin", "domain_id": "default"}, headers=headers, timeout=30
    )
    return str(response.json()["projects"][0]["id"])


def issue_unscoped_token(keystone: peer.Keystone) -> str:
    user = {"name": "member", "password": "member-password", "domain": {"id": "default"}}
    body = {"auth": {"identity": {"methods": ["password"], "password": {"user": user}}, "scope": "unscoped"}}
    response = requests.post(f"{keystone.url}/auth/tokens", json=body, timeout=30)
    response.raise_for_status()
    return response.headers["X-Subject-Token"]


def test_roles_and_projects_decide_access(keystone: peer.Keystone, tmp_path: Path) -> None:
    keystone.add_user("member", "member-password", "member")
    state = tmp_path / "state"
    # The admin endpoint's login is in the settings file, and the public endpoint's in clouds.yaml.
    settings = keystone.write_settings(tmp_path / "settings.yaml")
    login = yaml.safe_load(settings.read_text())["login"]
    (tmp_path / "clouds.yaml").write_text(yaml.safe_dump({"clouds": {"public": {"auth": login}}}))
    arguments = (*peer.AUTH_OPTIONS, "--public", "127.0.0.1:0", "--drivers", "none", "--public-cloud", "public")
    environ = {"CONFIGDB_SYNC_SETTINGS": str(settings), "OS_CLIENT_CONFIG_FILE": str(tmp_path / "clouds.yaml")}
    with run_tenant_service(state, *arguments, setup=peer.SHORT_TOKEN_CACHE, **environ) as (endpoint, process):
        admin = Api(endpoint.port, keystone.issue_token())
        public = Api(read_public_port(process), keystone.issue_token("member", "member-password"))
        project_id = get_admin_project_id(keystone)
        assert admin.put(f"/v1.0/{project_id}").status == 201
        assert admin.put("/v1.0/mine", json={"metadata": {"project_id": project_id}}).status == 201
        assert admin.put("/v1.0/other").status == 201
        assert admin.put("/v1.0/None").status == 201
        assert admin.get(f"/v1.0/{project_id}/audit").json["entries"][0]["actor"] == "admin"
        # The admin endpoint checks roles, and the public one projects.
        assert Api(endpoint.port, public.token).get("/v1.0").status == 403
        assert [public.get(f"/v1.0/{name}").status for name in (project_id, "mine")] == [200, 200]
        assert [public.get(f"/v1.0/{name}").status for name in ("other", "None", "never")] == [403] * 3
        assert public.put(f"/v1.0/{project_id}", json={}).status == 405
        # A token without a project must not match the tenant named "None".
        unscoped_user = Api(public.port, issue_unscoped_token(keystone))
        assert [unscoped_user.get(f"/v1.0/{name}").status for name in ("None", project_id)] == [403, 403]
        for token in ("", "gAAAA", "x" * 4000):
            for api in (admin, public):
                response = api.get("/v1.0/mine", f"X-Auth-Token: {token}", *FORGED_HEADERS)
                assert response.status == 401
                assert response.headers["www-authenticate"].startswith("Keystone uri=")
                assert set(response.json["error"]) == {"code", "title", "message", "request_id"}
        assert Api(endpoint.port, public.token).get("/v1.0", *FORGED_HEADERS).status == 403
        keystone.revoke(public.token)
        wait_until(lambda: [public.get("/v1.0/mine").status for _ in range(6)] == [401] * 6, timeout=60)
        assert admin.get("/v1.0/mine").status == 200


def test_tenants_use_their_own_tokens_while_operators_use_keystone(keystone: peer.Keystone, tmp_path: Path) -> None:
    """A tenant needs no user in Keystone, and each endpoint refuses the tokens of the other."""
    arguments = (*peer.AUTH_OPTIONS, "--public", "127.0.0.1:0", "--drivers", "none", "--tenant-tokens")
    with run_tenant_service(tmp_path / "state", *arguments, **keystone.environ) as (endpoint, process):
        admin, public_port = Api(endpoint.port, keystone.issue_token()), read_public_port(process)
        assert admin.put("/v1.0/blue", json={"metadata": {"project_id": get_admin_project_id(keystone)}}).status == 201
        token = CommandLine(tmp_path / "state")("tenant", "token", "blue").out.strip()
        assert Api(public_port, token).get("/v1.0/blue").status == 200
        assert Api(public_port, admin.token).get("/v1.0/blue").status == 401
        assert Api(admin.port, token).get("/v1.0/blue").status == 401


def create_keystone_entity(keystone: peer.Keystone, entity_type: str, name: str, **attributes: object) -> str:
    """Create a project or a user, and return its ID."""
    body = {entity_type: {"name": name, "domain_id": "default", **attributes}}
    headers = {"X-Auth-Token": keystone.issue_token()}
    response = requests.post(f"{keystone.url}/{entity_type}s", json=body, headers=headers, timeout=30)
    response.raise_for_status()
    return str(response.json()[entity_type]["id"])


def grant_role(keystone: peer.Keystone, user_id: str, project_id: str, role: str) -> None:
    headers = {"X-Auth-Token": keystone.issue_token()}
    roles = requests.get(f"{keystone.url}/roles", params={"name": role}, headers=headers, timeout=30).json()["roles"]
    url = f"{keystone.url}/projects/{project_id}/users/{user_id}/roles/{roles[0]['id']}"
    requests.put(url, headers=headers, timeout=30).raise_for_status()


def issue_project_token(keystone: peer.Keystone, user_id: str, project_id: str) -> str:
    identity = {"methods": ["password"], "password": {"user": {"id": user_id, "password": f"CANARY-{user_id}"}}}
    body = {"auth": {"identity": identity, "scope": {"project": {"id": project_id}}}}
    response = requests.post(f"{keystone.url}/auth/tokens", json=body, timeout=30)
    response.raise_for_status()
    return response.headers["X-Subject-Token"]


def create_user(keystone: peer.Keystone, name: str, project_id: str, role: str) -> str:
    user_id = create_keystone_entity(keystone, "user", name)
    headers = {"X-Auth-Token": keystone.issue_token()}
    body = {"user": {"password": f"CANARY-{user_id}"}}
    requests.patch(f"{keystone.url}/users/{user_id}", json=body, headers=headers, timeout=30).raise_for_status()
    grant_role(keystone, user_id, project_id, role)
    return user_id


@pytest.mark.long
def test_access_follows_the_project_the_policy_file_and_token_expiry(keystone: peer.Keystone, tmp_path: Path) -> None:
    """Roles count on the listed projects, a tenant is only readable by its project, and tokens expire."""
    blue_project, red_project = (
        create_keystone_entity(keystone, "project", "tenants-blue"),
        create_keystone_entity(keystone, "project", "tenants-red"),
    )
    reader_id = create_user(keystone, "tenants-reader", blue_project, "reader")
    operator_id = create_user(keystone, "tenants-operator", red_project, "admin")
    arguments = (*peer.AUTH_OPTIONS, "--public", "127.0.0.1:0", "--drivers", "none", "--operator-projects", red_project)
    policy_file = tmp_path / "policy.yaml"
    policy_file.write_text('"admin:audit": "rule:operator or role:reader"\n"public:get_values": "!"\n')
    policy_file.chmod(0o600)
    with (
        keystone.serve_with_expiration(12) as short_lived_keystone,
        run_tenant_service(tmp_path / "state", *arguments, "--policy-file", str(policy_file), **keystone.environ) as (
            endpoint,
            process,
        ),
    ):
        port = read_public_port(process)
        admin = Api(endpoint.port, issue_project_token(keystone, operator_id, red_project))
        assert admin.put(f"/v1.0/{blue_project}").status == 201
        assert admin.put("/v1.0/team", json={"metadata": {"project_id": blue_project}}).status == 201
        assert admin.put(f"/v1.0/{red_project}").status == 201
        assert admin.get(f"/v1.0/{red_project}/audit").json["entries"][0]["actor"] == "tenants-operator"
        # The public endpoint only checks the project, even for an operator.
        user = Api(port, issue_project_token(keystone, reader_id, blue_project))
        assert [user.get(f"/v1.0/{name}").status for name in (blue_project, "team", red_project)] == [200, 200, 403]
        assert [Api(port, admin.token).get(f"/v1.0/{name}").status for name in (blue_project, red_project)] == [
            403,
            200,
        ]
        # The policy file opens one admin route to readers, and closes one public route.
        reader_on_admin = Api(endpoint.port, user.token)
        assert reader_on_admin.get("/audit").status == 200
        assert reader_on_admin.get("/v1.0").status == 403
        assert reader_on_admin.get(f"/v1.0/{blue_project}").status == 403
        assert user.get(f"/v1.0/{blue_project}/environments/1/resources/astute?level=nodes=1").status == 403
        # A project loses access at once when the tenant is reassigned, although its token is cached.
        assert admin.put("/v1.0/team", json={"metadata": {"project_id": red_project}}).status == 202
        assert user.get("/v1.0/team").status == 403
        expiring_user = Api(port, issue_project_token(short_lived_keystone, reader_id, blue_project))
        assert expiring_user.get(f"/v1.0/{blue_project}").status == 200
        wait_until(lambda: not short_lived_keystone.is_valid(expiring_user.token), timeout=60)
        assert [expiring_user.get(f"/v1.0/{blue_project}").status for _ in range(6)] == [401] * 6, (
            "the cache must not outlive the token"
        )
        assert user.get(f"/v1.0/{blue_project}").status == 200


def test_bad_tokens_are_rate_limited_but_good_ones_are_not(keystone: peer.Keystone, tmp_path: Path) -> None:
    """Each bad token costs Keystone a validation."""
    arguments = ("--auth", "keystone", "--drivers", "none", "--workers", "1", "--refused-rate", "0.5")
    with run_tenant_service(tmp_path / "state", *arguments, **keystone.environ) as (endpoint, _):
        admin = Api(endpoint.port, keystone.issue_token())
        assert admin.get("/v1.0").status == 200
        responses = [endpoint.get("/v1.0", f"X-Auth-Token: gAAAA{number}") for number in range(10)]
        assert {response.status for response in responses} == {401, 429}
        throttled_response = next(response for response in responses if response.status == 429)
        assert throttled_response.json["error"]["code"] == 429
        assert int(throttled_response.headers["retry-after"]) >= 1
        assert admin.get("/v1.0").status == 200


@pytest.mark.long
def test_each_endpoint_logs_in_as_its_own_user(keystone: peer.Keystone, tmp_path: Path) -> None:
    """The admin endpoint keeps working when the public endpoint's user is disabled."""
    service_project_id = create_keystone_entity(keystone, "project", "tenants-services")
    user_id = create_user(keystone, "tenants-public", service_project_id, "service")
    auth = {**yaml.safe_load(keystone.write_settings(tmp_path / "s.yaml").read_text())["login"]}
    auth |= {"username": "tenants-public", "password": f"CANARY-{user_id}", "project_name": "tenants-services"}
    (tmp_path / "clouds.yaml").write_text(yaml.safe_dump({"clouds": {"public": {"auth": auth}}}))
    arguments = (*peer.AUTH_OPTIONS, "--public", "127.0.0.1:0", "--drivers", "none", "--public-cloud", "public")
    environ = {**keystone.environ, "OS_CLIENT_CONFIG_FILE": str(tmp_path / "clouds.yaml")}
    with run_tenant_service(tmp_path / "state", *arguments, **environ) as (endpoint, process):
        admin, project_id = Api(endpoint.port, keystone.issue_token()), get_admin_project_id(keystone)
        port = read_public_port(process)
        assert admin.put(f"/v1.0/{project_id}").status in (201, 202, 409)
        assert Api(port, keystone.issue_token()).get(f"/v1.0/{project_id}").status == 200
        headers, body = {"X-Auth-Token": keystone.issue_token()}, {"user": {"enabled": False}}
        requests.patch(f"{keystone.url}/users/{user_id}", json=body, headers=headers, timeout=30).raise_for_status()
        wait_until(lambda: Api(port, keystone.issue_token()).get(f"/v1.0/{project_id}").status == 503, timeout=60)
        assert Api(endpoint.port, keystone.issue_token()).get(f"/v1.0/{project_id}").status == 200
