"""The public endpoint: read-only, limited to the caller's tenant, and silent about all others."""

import json
from collections.abc import Iterator

import pytest

from configdb_sync.tenant_service.routes import ROUTES
from configdb_sync.tenants.paths import ResourcePath
from tests.support.command_line import CommandLine
from tests.tenants.support import EXAMPLE_VARIABLES, Api, Service, create_change_info, run_service, url_for


@pytest.fixture(scope="module")
def service(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Service]:
    """Tenant ``a`` owns the data source ``kept``, and has given ``moved`` to tenant ``b``."""
    directory = tmp_path_factory.mktemp("public")
    policy_file = directory / "policy.yaml"
    policy_file.write_text('"public:get_values": "!"\n')
    policy_file.chmod(0o600)
    arguments = (
        *("--public", "127.0.0.1:0", "--drivers", "none", "--workers", "1", "--rate", "0"),
        *("--usage-log", str(directory / "usage.log"), "--policy-file", str(policy_file)),
    )
    with run_service(directory / "state", *arguments) as service:
        for tenant_id in ("a", "b"):
            service.registry.create(create_change_info(), tenant_id)
        service.registry.register(create_change_info(), "a", 1, {"kept": None, "moved": None})
        service.registry.move(create_change_info(), [ResourcePath("a", 1, "moved")], "b")
        yield service


@pytest.fixture(scope="module")
def tenant_client(service: Service) -> Api:
    return service.connect_as_user("a")


@pytest.mark.slow
def test_user_reads_own_tenant(tenant_client: Api) -> None:
    for url in (url_for("a"), url_for("a", 1), url_for("a", 1, "kept")):
        assert (tenant_client.get(url).status, tenant_client("HEAD", url).status) == (200, 204)
    assert [resource["name"] for resource in tenant_client.get("/v1.0/a/resources").json["resources"]] == ["kept"]


@pytest.mark.slow
def test_other_tenants_are_not_revealed(service: Service, tenant_client: Api) -> None:
    existing_error, missing_error = (tenant_client.get(url).json["error"] for url in ("/v1.0/b", "/v1.0/missing"))
    assert existing_error["code"] == 401
    assert {**existing_error, "request_id": ""} == {**missing_error, "request_id": ""}

    response = tenant_client.get(url_for("a", 1, "moved"))
    assert response.status == 404
    assert "location" not in response.headers
    assert "'b'" not in response.json["error"]["message"]
    assert service.admin.get(url_for("a", 1, "moved")).status == 301


@pytest.mark.slow
def test_replaced_token_stops_working_at_once(service: Service, tenant_client: Api) -> None:
    service.registry.create(create_change_info(), "leaky")
    old_client = service.connect_as_user("leaky")
    assert old_client.get("/v1.0/leaky").status == 200
    new_token = CommandLine(service.state)("tenant", "token", "leaky", "--replace").out.strip()
    assert old_client.get("/v1.0/leaky").status == 401
    assert Api(service.public_port, new_token).get("/v1.0/leaky").status == 200
    assert tenant_client.get("/v1.0/a").status == 200


def test_admin_routes_are_not_served(tenant_client: Api) -> None:
    for route in ROUTES:
        if not route.is_public:
            url = route.path.format(**{**EXAMPLE_VARIABLES, "tenantId": "a"})
            assert tenant_client(route.method, url).status in (404, 405), url
    for url in ("/v1.0", "/audit", "/v1.0/a/audit", "/v1.0/a/action/move?dest=b", "/metrics"):
        assert tenant_client.get(url).status == 404


@pytest.mark.parametrize("method", ["PUT", "DELETE", "POST", "PATCH"])
def test_public_endpoint_rejects_methods_that_change_data(tenant_client: Api, method: str) -> None:
    for url in ("/v1.0/a", "/v1.0/a/environments/1"):
        response = tenant_client(method, url)
        assert (response.status, response.headers["allow"]) == (405, "GET, HEAD")
        assert "tenants are read-only" in response.json["error"]["message"]
    for url in ("/v1.0/a/action/recover", "/v1.0/a/action/move?dest=b"):
        assert tenant_client(method, url).status == 404


@pytest.mark.parametrize("query", ["level=", "%6Cevel=nodes=1", "fields=id&lev%65l=", "%6c%65%76%65%6c"])
def test_percent_encoded_query_does_not_bypass_the_rule_for_reading_values(tenant_client: Api, query: str) -> None:
    url = url_for("a", 1, "kept")
    assert [tenant_client(method, f"{url}?{query}").status for method in ("GET", "HEAD")] == [403, 403]
    assert tenant_client.get(f"{url}?fields=id").status == 200


def test_each_endpoint_accepts_only_its_own_tokens(service: Service, tenant_client: Api) -> None:
    assert Api(service.admin.port, tenant_client.token).get("/v1.0/a").status == 401
    assert Api(tenant_client.port, service.admin.token).get("/v1.0/a").status == 401
    for header in ("X-Identity-Status: Confirmed", "X-Roles: admin", "OpenStack-System-Scope: all"):
        assert service.admin.get("/v1.0/a", "X-Auth-Token: x", header, "X-Project-Id: a").status == 401


def test_user_of_a_deleted_tenant_gets_410(service: Service) -> None:
    service.registry.create(create_change_info(), "deleted")
    service.registry.mark_deleted(create_change_info(), "deleted", retention_microseconds=10**16)
    assert service.connect_as_user("deleted").get("/v1.0/deleted").status == 410


def test_usage_log_names_the_tenant_of_rejected_requests_too(service: Service) -> None:
    """A request is charged to the tenant in its URL, whatever the response."""
    api, log_path = service.admin, service.state.parent / "usage.log"
    api.put("/v1.0/%2E%2E")
    api.get("/v1.0/a%20b")
    api.get("/v1.0/a%20b", "X-Auth-Token: wrong")
    api("PATCH", "/v1.0/a%20b")
    api.get("/v1.0/%2F")
    api.post("/v1.0/a%20b/environments/7/action/move?dest=x")
    records = [json.loads(line) for line in log_path.read_bytes().splitlines()[-6:]]
    assert [(record["tenant"], record["method"], record["status"]) for record in records] == [
        ("..", "PUT", 201),
        ("a b", "GET", 404),
        ("a b", "GET", 401),
        ("a b", "PATCH", 405),
        (None, "GET", 400),
        ("a b", "POST", 404),
    ]
    assert records[-1]["path"] == "environments/7"
    assert records[-1]["route"] == "/v1.0/{tenantId}/environments/{environment}/action/move"
    assert all(record["request_id"].startswith("req-") for record in records)
    assert log_path.stat().st_mode & 0o777 == 0o600
