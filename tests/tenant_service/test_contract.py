"""The contract of the tenant API, tested with raw requests to the running service."""

import itertools
import socket
import xml.etree.ElementTree as ET
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from io import BytesIO
from pathlib import Path
from unittest.mock import Mock

import pytest
from werkzeug.test import run_wsgi_app

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.basics.common.urls import percent_encode
from configdb_sync.infrastructure.policy.enforcer import Policy
from configdb_sync.infrastructure.policy.rules import build_default_rules
from configdb_sync.infrastructure.store.tenant_schema import HOLDINGS, RESOURCES, TENANTS
from configdb_sync.infrastructure.web.access import OpenAccess
from configdb_sync.tenant_service.app import TenantsApplication
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.registry import Registry, open_registry
from configdb_sync.tenants.rows import ChangeInfo
from configdb_sync.tenants.status import Status
from configdb_sync.tenants.urls import build_url
from tests.peers import proxies
from tests.support.service_context import create_context
from tests.support.tenant_urls import build_move_url
from tests.tenants.support import (
    VALID_TENANT_IDS,
    Api,
    create_change_info,
    open_state_registry,
    read_public_port,
    run_tenant_service,
    url_for,
)

NUMBERS = itertools.count(1)
ACTIONS = "{http://service.openstack.com/actions}"
REJECTED_BY_PROXY = {("nginx", "a%00b"), ("nginx", "%zz"), ("haproxy", "a#b")}
FAR_FUTURE_CHANGE = ChangeInfo("test", "here", "req", 10**17)
"""A change that is made after every retention period has ended."""


@dataclass(frozen=True)
class Deployment:
    """The service's database, and the proxy in front of it."""

    database: str
    proxy: str | None = None


ROLLOUTS = [
    pytest.param(Deployment("sqlite"), id="sqlite"),
    pytest.param(Deployment("postgresql"), id="postgresql", marks=pytest.mark.needs("postgresql")),
    pytest.param(
        Deployment("sqlite", "nginx"), id="sqlite-nginx", marks=[pytest.mark.long, pytest.mark.needs("nginx")]
    ),
    pytest.param(
        Deployment("postgresql", "haproxy"),
        id="postgresql-haproxy",
        marks=[pytest.mark.long, pytest.mark.needs("postgresql", "haproxy")],
    ),
]


@pytest.fixture(scope="module", params=ROLLOUTS)
def deployment(request: pytest.FixtureRequest) -> Deployment:
    deployment: Deployment = request.param
    if deployment.proxy is not None and (reason := proxies.get_skip_reason(deployment.proxy)):
        pytest.skip(reason)
    return deployment


@pytest.fixture(scope="module")
def state(deployment: Deployment, tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("contract") / "state"


@pytest.fixture(scope="module")
def registry_url(deployment: Deployment, state: Path, request: pytest.FixtureRequest) -> str:
    if deployment.database == "sqlite":
        return f"sqlite:///{state / 'configdb-sync.sqlite'}"
    cluster = request.getfixturevalue("cluster")
    return str(cluster.create(f"contract_{deployment.proxy or 'direct'}"))


@pytest.fixture(scope="module")
def api(deployment: Deployment, state: Path, registry_url: str) -> Iterator[Api]:
    arguments = ["--listed", "4", "--drivers", "none", "--database", registry_url]
    if deployment.proxy is None:
        with run_tenant_service(state, *arguments) as (admin, _):
            yield admin
        return
    arguments += ["--behind-proxy", "--public", "127.0.0.1:0"]
    with (
        run_tenant_service(state, *arguments) as (admin, process),
        proxies.run_proxy(deployment.proxy, state.parent / "proxy", admin.port, read_public_port(process)) as proxy,
    ):
        yield Api(proxy.admin_port, admin.token, tls=True, proxy=deployment.proxy)


@pytest.fixture(scope="module")
def registry(registry_url: str, api: Api) -> Iterator[Registry]:
    tenant_registry = Registry(open_registry(registry_url))
    yield tenant_registry
    tenant_registry.close()


@pytest.fixture
def environment_id() -> int:
    """An environment ID that no other test uses."""
    return next(NUMBERS)


@pytest.fixture
def tenant_a(api: Api) -> str:
    """A new tenant."""
    return create_tenant(api, f"a {next(NUMBERS)}")


@pytest.fixture
def tenant_b(api: Api) -> str:
    """A second new tenant."""
    return create_tenant(api, f"b:{next(NUMBERS)}\U0001f600")


def create_tenant(api: Api, tenant: str) -> str:
    assert api.put(url_for(tenant)).status == 201
    return tenant


def list_audit_actions(api: Api, tenant: str) -> list[str]:
    return [entry["action"] for entry in api.get(f"{url_for(tenant)}/audit").json["entries"]]


class TestIds:
    """Which tenant IDs are valid, and how they appear in URLs."""

    @pytest.mark.parametrize("tenant", VALID_TENANT_IDS, ids=lambda tenant: ascii(tenant)[:20])
    def test_tenant_with_a_valid_id_can_be_created_read_deleted_and_recovered(
        self, api: Api, registry: Registry, tenant: str
    ) -> None:
        url = url_for(tenant)
        assert api.put(url).status in (201, 409)
        assert api.get(url).json["id"] == tenant
        assert registry.get_tenant(tenant).id == tenant
        assert api("HEAD", url).headers["x-tenant-id"] == percent_encode(tenant)
        assert api.delete(url).status == 204
        assert api.get(url).status == 410
        assert api.post(f"{url}/action/recover").status == 204
        assert api.get(url).status == 200

    @pytest.mark.parametrize("raw_id", ["..", ".", "%2E%2e", "a+b", "a;b", "resel\\sub\\acct", "Bob's%20Tenant"])
    def test_tenant_id_is_read_from_the_raw_request_target(self, api: Api, raw_id: str) -> None:
        expected_id = {"%2E%2e": "..", "Bob's%20Tenant": "Bob's Tenant"}.get(raw_id, raw_id)
        assert api.put(f"/v1.0/{raw_id}").status in (201, 409)
        assert api.get(f"/v1.0/{raw_id}").json["id"] == expected_id
        if api.proxy != "haproxy":  # HAProxy rejects an authority that differs from Host.
            assert api.get(f"http://elsewhere:1/v1.0/{raw_id}").json["id"] == expected_id

    @pytest.mark.parametrize(
        "raw_id",
        ["a%2Fb", "a%2faction%2fmove", "%2F", "a%00b", "%ff", "%zz", "%c0%af", "%ed%a0%80", "a" * 256, "a#b"],
    )
    def test_invalid_id_is_rejected_and_changes_nothing(self, api: Api, raw_id: str) -> None:
        api.put("/v1.0/a")
        for method in ("GET", "PUT", "DELETE", "POST"):
            response = api(method, f"/v1.0/{raw_id}")
            assert response.status == 400
            # A proxy rejects some of these itself, with its own body.
            assert (api.proxy, raw_id) in REJECTED_BY_PROXY or response.json["error"]["code"] == 400
        assert api.get("/v1.0/a").status == 200

    def test_ids_are_not_normalized(self, api: Api) -> None:
        for raw_id in ("caf%C3%A9", "cafe%CC%81", "%e2%84%ab", "A%CC%8A", "x", "X", "x%20"):
            assert api.put(f"/v1.0/{raw_id}").status in (201, 409)
        tenant_ids = [tenant["id"] for tenant in api.get("/v1.0?limit=1000").json["tenants"]]
        assert {"caf\u00e9", "cafe\u0301", "\u212b", "A\u030a", "x", "X", "x "} <= set(tenant_ids)
        assert tenant_ids == sorted(tenant_ids)

    def test_two_long_ids_fit_in_one_request(self, api: Api, registry: Registry, environment_id: int) -> None:
        source, destination = "\U0001f600" * 255, "\U0001f601" * 255
        for tenant in (source, destination):
            assert api.put(url_for(tenant)).status in (201, 409)
        registry.register(create_change_info(), source, environment_id, {"astute": None})
        path = ResourcePath(source, environment_id, "astute")
        assert api.post(build_move_url(path, destination)).status == 303
        assert api.get(build_url(path)).headers["location"] == build_url(path.with_tenant(destination))

    def test_data_source_named_like_a_move_action_is_rejected(self, api: Api, tenant_a: str) -> None:
        url = f"{url_for(tenant_a)}/environments/1/resources"
        assert api.get(f"{url}/action/move").status == 400
        assert api.get(f"{url}/x/action/move/action/move?dest=b").status == 400


class TestShow:
    """GET and HEAD of tenants, environments and data sources."""

    def test_get_and_head_have_the_same_metadata(
        self, api: Api, registry: Registry, tenant_a: str, environment_id: int
    ) -> None:
        registry.register(create_change_info(), tenant_a, environment_id, {"astute": None, "plugins/x": None})
        for path in (
            ResourcePath(tenant_a),
            ResourcePath(tenant_a, environment_id),
            ResourcePath(tenant_a, environment_id, "plugins/x"),
        ):
            get_response, head_response = api.get(build_url(path)), api("HEAD", build_url(path))
            assert (get_response.status, head_response.status, head_response.body) == (200, 204, b"")
            variable_headers = {
                "date",
                "connection",
                "server",
                "x-openstack-request-id",
                "content-length",
                "content-type",
            }
            assert {key: value for key, value in get_response.headers.items() if key not in variable_headers} == {
                key: value for key, value in head_response.headers.items() if key not in variable_headers
            }
            assert get_response.etag.startswith('"')
            assert api.get(build_url(path), f"If-None-Match: {get_response.etag}").status == 304
            assert api.get(build_url(path), 'If-None-Match: "other"').status == 200

    def test_tenant_lists_its_environments_in_pages(
        self, api: Api, registry: Registry, tenant_a: str, environment_id: int
    ) -> None:
        environment_ids = [environment_id * 1000 + offset for offset in (1, 2, 3)]
        for environment_id in environment_ids:
            registry.register(create_change_info(), tenant_a, environment_id, {"astute": None})
        first_page = api.get(f"{url_for(tenant_a)}?limit=2").json
        assert {"id", "metadata", "status", "status_details", "created_at", "updated_at"} <= set(first_page)
        assert [resource["environment"] for resource in first_page["resources"]] == environment_ids[:2]
        last_page = api.get(first_page["resources_next"]).json
        assert [resource["environment"] for resource in last_page["resources"]] == environment_ids[2:]
        assert last_page["resources_next"] is None

    def test_etag_changes_with_the_representation(
        self, api: Api, registry: Registry, tenant_a: str, environment_id: int
    ) -> None:
        etags = [api.get(url_for(tenant_a)).etag]
        registry.register(create_change_info(), tenant_a, environment_id, {"astute": None})
        etags.append(api.get(url_for(tenant_a)).etag)
        registry.set_status(create_change_info(), environment_id, {"astute": (Status.BUILD, None)})
        etags.append(api.get(url_for(tenant_a)).etag)
        api.put(url_for(tenant_a), json={"metadata": {"tier": "1"}})
        etags.append(api.get(url_for(tenant_a)).etag)
        assert len(set(etags)) == 4
        assert api.get(f"{url_for(tenant_a)}?fields=id,status").json == {"id": tenant_a, "status": "BUILD"}

    def test_etag_is_not_repeated_after_an_older_state_is_restored(
        self, api: Api, registry: Registry, tenant_a: str, environment_id: int
    ) -> None:
        registry.register(create_change_info(), tenant_a, environment_id, {"astute": None})
        urls = [url_for(tenant_a), url_for(tenant_a, environment_id), url_for(tenant_a, environment_id, "astute")]

        def rewind_versions(connection):
            for table in (TENANTS, HOLDINGS, RESOURCES):
                connection.execute(table.update().values(version=1000))

        etags = set()
        for status in (Status.ERROR, Status.ACTIVE):
            registry.database.write(rewind_versions)
            registry.set_status(create_change_info(), environment_id, {"astute": (status, None)})
            etags.update(api.get(url).etag for url in urls)
        assert len(etags) == 6

    def test_environment_etag_changes_with_the_details_of_a_data_source(
        self, api: Api, registry: Registry, tenant_a: str, environment_id: int
    ) -> None:
        registry.register(create_change_info(), tenant_a, environment_id, {"astute": None})
        registry.set_status(create_change_info(), environment_id, {"astute": (Status.ERROR, "old details")})
        etag = api.get(url_for(tenant_a, environment_id)).etag
        registry.set_status(create_change_info(), environment_id, {"astute": (Status.ERROR, "new details")})
        response = api.get(url_for(tenant_a, environment_id), f"If-None-Match: {etag}")
        assert response.status == 200
        assert response.json["resources"][0]["status_details"] == "new details"

    def test_unknown_tenant_gives_404_and_deleted_tenant_gives_410(self, api: Api, tenant_a: str) -> None:
        assert [api(method, "/v1.0/nobody").status for method in ("GET", "HEAD", "DELETE")] == [404] * 3
        api.delete(url_for(tenant_a))
        assert [api(method, url_for(tenant_a)).status for method in ("GET", "HEAD", "DELETE")] == [410] * 3

    def test_changes_by_another_process_are_visible_at_once(self, api: Api, registry: Registry, tenant_a: str) -> None:
        for count in range(1, 6):
            registry.put(create_change_info(), tenant_a, {"count": str(count)})
            assert api.get(url_for(tenant_a)).json["metadata"] == {"count": str(count)}
            registry.register(create_change_info(), tenant_a, next(NUMBERS), {"astute": None})
            assert api.get(url_for(tenant_a)).json["resource_count"] == count


class TestPut:
    """Creating and modifying tenants."""

    def test_put_creates_then_modifies_and_is_idempotent(self, api: Api) -> None:
        tenant = f"put {next(NUMBERS)}"
        url, body = url_for(tenant), {"metadata": {"tier": "gold"}}
        assert [api.put(url, json=body).status for _ in range(3)] == [201, 202, 202]
        etag = api.get(url).etag
        assert api.put(url, json=body).etag == etag
        assert api.put(url).status == 409
        assert api.put(url, json={"metadata": {"tier": "tin"}}).status == 202
        assert api.get(url).json["metadata"] == {"tier": "tin"}
        assert list_audit_actions(api, tenant) == ["modify", "create"]

    def test_body_may_be_wrapped_in_a_tenant_key(self, api: Api, tenant_a: str) -> None:
        assert api.put(url_for(tenant_a), json={"tenant": {"metadata": {"k": "v"}}}).json["metadata"] == {"k": "v"}
        assert api.put(url_for(tenant_a), json={"tenant": {}, "metadata": {}}).status == 400

    def test_put_accepts_the_body_that_get_returned(
        self, api: Api, registry: Registry, tenant_a: str, environment_id: int
    ) -> None:
        registry.register(create_change_info(), tenant_a, environment_id, {"astute": None})
        registry.set_status(create_change_info(), environment_id, {"astute": (Status.ERROR, "broken")})
        response = api.get(url_for(tenant_a))
        assert api.put(url_for(tenant_a), json=response.json).status == 202
        assert api.get(url_for(tenant_a)).body == response.body
        new_body = {**response.json, "metadata": {"x": "y"}}
        assert api.put(url_for(tenant_a), f"If-Match: {response.etag}", json=new_body).status == 202
        assert api.put(url_for(tenant_a), f"If-Match: {response.etag}", json=new_body).status == 412

    @pytest.mark.parametrize("field", [{"status": "ACTIVE"}, {"status_details": "fine"}])
    def test_status_is_read_only(self, api: Api, tenant_a: str, field: dict[str, str]) -> None:
        assert api.put(url_for(tenant_a), json=field).status == 400
        assert api.put("/v1.0/never", json=field).status == 400
        assert api.get("/v1.0/never").status == 404
        assert api.put(url_for(tenant_a), json={"status": None, "status_details": None}).status == 202

    @pytest.mark.parametrize(
        "body",
        [
            [],
            "x",
            {"id": "other"},
            {"unknown": 1},
            {"metadata": {"a": 1}},
            {"metadata": {"a": "\u0000"}},
            {"metadata": {"a": "\ud800"}},
            {"metadata": {"\ud800": "a"}},
            {"\ud800": "a"},
            {"metadata": {"": "x"}},
            {"metadata": {"k" * 256: "x"}},
            {"metadata": {str(number): "" for number in range(65)}},
        ],
        ids=lambda body: ascii(body)[:40],
    )
    def test_invalid_representation_is_rejected(self, api: Api, tenant_a: str, body: object) -> None:
        assert api.put(url_for(tenant_a), json=body).status == 400
        assert api.get(url_for(tenant_a)).json["metadata"] == {}

    def test_malformed_or_truncated_body_is_rejected(self, api: Api, tenant_a: str) -> None:
        url, token_header = url_for(tenant_a), f"X-Auth-Token: {api.token}"
        content_type = "Content-Type: application/json"
        assert api.put(url, "Content-Type: text/plain", body=b"{}").status == 415
        assert api.put(url, content_type, "Content-Encoding: gzip", body=b"{}").status == 415
        for body in (b"{", b"\xff", b'{"a":NaN}', b'{"a":1e999}', b'{"metadata":{},"metadata":{}}', b"[" * 100_000):
            assert api.put(url, content_type, body=body).status == 400
        assert api.put(url, content_type, body=b" " * (1024 * 1024 + 1)).status == 413
        lines = [
            f"PUT {url} HTTP/1.1",
            "Host: x",
            "Connection: close",
            token_header,
            content_type,
            "Content-Length: 50",
            "",
            "{}",
        ]
        if api.proxy is None:  # A proxy would wait for the rest of the body.
            with api.connect() as connection:
                connection.sendall("\r\n".join(lines).encode())
                connection.shutdown(socket.SHUT_WR)
                assert connection.recv(100) == b""
        assert api.get(url).json["metadata"] == {}

    def test_put_honors_if_match_and_if_none_match(self, api: Api) -> None:
        url = url_for(f"condition {next(NUMBERS)}")
        assert api.put(url, "If-Match: *").status == 412
        assert api.put(url, 'If-Match: "x"').status == 412
        assert api.put(url, "If-None-Match: *", json={}).status == 201
        assert api.put(url, "If-None-Match: *", json={}).status == 412
        etag = api.get(url).etag
        assert api.put(url, f"If-Match: W/{etag}", json={"metadata": {"a": "b"}}).status == 412
        assert api.put(url, f'If-Match: "x", {etag}', json={"metadata": {"a": "b"}}).status == 202
        for header in ("abc", '"abc" junk', '"', "", '*, "a"'):
            assert api.put(url, f"If-Match: {header}", json={}).status == 400
        assert api.get(url).json["metadata"] == {"a": "b"}

    def test_put_to_a_deleted_or_read_only_tenant_gives_409(self, api: Api, registry: Registry, tenant_a: str) -> None:
        api.delete(url_for(tenant_a))
        assert api.put(url_for(tenant_a), json={}).status == 409
        read_only_id = f"fixed {next(NUMBERS)}"
        registry.create(create_change_info(), read_only_id, updatable=False)
        assert api.get(url_for(read_only_id)).json["updatable"] is False
        assert api.put(url_for(read_only_id), json={"metadata": {"a": "b"}}).status == 409

    @pytest.mark.slow
    @pytest.mark.parametrize("distinct_values", [1, 20])
    def test_only_one_concurrent_put_gets_201(self, api: Api, distinct_values: int) -> None:
        tenant = f"concurrent {next(NUMBERS)}"

        def put(number: int) -> int:
            body = {"metadata": {"who": str(number % distinct_values)}}
            return api.put(url_for(tenant), json=body).status

        with ThreadPoolExecutor(20) as pool:
            statuses = sorted(pool.map(put, range(20)))
        assert statuses == [201] + [202] * 19
        assert int(api.get(url_for(tenant)).json["metadata"]["who"]) in range(20)
        assert list_audit_actions(api, tenant).count("create") == 1


class TestDeleteAndRecover:
    """Marking tenants for deletion, recovering them and purging them."""

    @pytest.mark.slow
    def test_recovery_restores_representations_etags_and_redirects(
        self, api: Api, registry: Registry, tenant_a: str, tenant_b: str, environment_id: int
    ) -> None:
        registry.ensure_home_tenant(create_change_info(), environment_id, tenant_a)
        registry.register(create_change_info(), tenant_a, environment_id, {"astute": None, "globals": None})
        registry.set_status(create_change_info(), environment_id, {"astute": (Status.ERROR, "no")})
        assert api.post(build_move_url(ResourcePath(tenant_a, environment_id, "globals"), tenant_b)).status == 303
        urls = [url_for(tenant_a), url_for(tenant_a, environment_id), url_for(tenant_a, environment_id, "astute")]
        moved_url = url_for(tenant_a, environment_id, "globals")

        def read_representations() -> list[tuple[int, str, bytes]]:
            return [(response.status, response.etag, response.body) for response in map(api.get, urls)]

        representations = read_representations()
        assert api.get(moved_url).status == 301
        assert api.post(f"{url_for(tenant_a)}/action/recover").status == 409
        assert api.delete(url_for(tenant_a)).status == 204
        assert [api.get(url).status for url in (*urls, moved_url)] == [410] * 4
        assert api.post(build_move_url(ResourcePath(tenant_b, environment_id, "globals"), tenant_a)).status == 410
        assert api.post(f"{url_for(tenant_a)}/action/recover").status == 204
        assert read_representations() == representations
        assert api.get(moved_url).status == 301
        assert api.post("/v1.0/nobody/action/recover").status == 404

    def test_purged_id_can_be_reused(self, api: Api, registry: Registry, tenant_a: str, environment_id: int) -> None:
        registry.register(create_change_info(), tenant_a, environment_id, {"astute": 5})
        api.delete(url_for(tenant_a))
        deleted_tenants = api.get("/v1.0?recoverable=true&limit=1000").json["tenants"]
        assert [tenant["id"] for tenant in deleted_tenants if tenant["id"] == tenant_a] == [tenant_a]
        assert all(tenant["recoverable_until"] for tenant in deleted_tenants)
        assert registry.purge(FAR_FUTURE_CHANGE, tenant_a)
        assert api.get(url_for(tenant_a)).status == 404
        assert api.post(f"{url_for(tenant_a)}/action/recover").status == 404
        assert list_audit_actions(api, tenant_a)[0] == "purge"
        response = api.put(url_for(tenant_a))
        assert (response.status, response.json["resources"]) == (201, [])

    def test_delete_honors_if_match(self, api: Api, tenant_a: str) -> None:
        assert api.delete(url_for(tenant_a), 'If-Match: "x"').status == 412
        assert api.delete(url_for(tenant_a), "If-Match: x").status == 400
        assert api.delete(url_for(tenant_a), f"If-Match: {api.get(url_for(tenant_a)).etag}").status == 204


class TestMove:
    """Moving resources between tenants, and the redirects that follow."""

    def test_old_url_of_a_moved_data_source_redirects_until_it_is_moved_back(
        self, api: Api, registry: Registry, tenant_a: str, tenant_b: str, environment_id: int
    ) -> None:
        registry.register(create_change_info(), tenant_a, environment_id, {"plugins/x": None, "q": None})
        old_path, new_path = (
            ResourcePath(tenant_a, environment_id, "plugins/x"),
            ResourcePath(tenant_b, environment_id, "plugins/x"),
        )
        move_response = api.post(build_move_url(old_path, tenant_b), "Content-Type: application/xml")
        assert (move_response.status, move_response.headers["location"]) == (303, build_url(new_path))
        repeat_response = api.post(build_move_url(old_path, tenant_b))
        assert repeat_response.status == 301
        assert repeat_response.headers["location"] == build_move_url(new_path, tenant_b)
        get_response = api.get(build_url(old_path))
        assert (get_response.status, get_response.headers["location"]) == (301, build_url(new_path))
        assert api.get(build_url(new_path)).status == 200
        assert api.post(build_move_url(new_path, tenant_a)).status == 303
        assert api.get(build_url(old_path)).status == 200
        assert api.get(build_url(new_path)).status == 301
        assert list_audit_actions(api, tenant_a)[:2] == ["arrive", "move"]

    def test_move_transfers_an_environment_or_everything_a_tenant_owns(
        self, api: Api, registry: Registry, tenant_a: str, tenant_b: str, environment_id: int
    ) -> None:
        registry.ensure_home_tenant(create_change_info(), environment_id, tenant_a)
        registry.register(create_change_info(), tenant_a, environment_id, {"q": None, "r": None})
        path = ResourcePath(tenant_a, environment_id)
        move_response = api.post(build_move_url(path, tenant_b))
        assert (move_response.status, move_response.headers["location"]) == (303, build_url(path.with_tenant(tenant_b)))
        assert api.get(build_url(path)).headers["location"] == build_url(path.with_tenant(tenant_b))
        home = registry.find_home_tenant(environment_id)
        assert home is not None
        assert home.id == tenant_b
        return_response = api.post(build_move_url(ResourcePath(tenant_b), tenant_a))
        assert (return_response.status, return_response.headers["location"]) == (303, url_for(tenant_a))
        assert api.get(url_for(tenant_b)).json["resources"] == []
        assert [resource["environment"] for resource in api.get(url_for(tenant_a)).json["resources"]] == [
            environment_id
        ]

    @pytest.mark.parametrize("subpath", ["/resources?limit=1", "/resources/q"])
    def test_redirect_keeps_the_rest_of_the_url(
        self, api: Api, registry: Registry, tenant_a: str, tenant_b: str, environment_id: int, subpath: str
    ) -> None:
        registry.register(create_change_info(), tenant_a, environment_id, {"q": None})
        assert api.post(build_move_url(ResourcePath(tenant_a, environment_id), tenant_b)).status == 303
        response = api.get(url_for(tenant_a, environment_id) + subpath)
        assert (response.status, response.headers["location"]) == (301, url_for(tenant_b, environment_id) + subpath)

    def test_build_status_blocks_the_move(
        self, api: Api, registry: Registry, tenant_a: str, tenant_b: str, environment_id: int
    ) -> None:
        registry.register(create_change_info(), tenant_a, environment_id, {"q": None, "r": None})
        registry.set_status(create_change_info(), environment_id, {"q": (Status.BUILD, None)})
        for path in (
            ResourcePath(tenant_a),
            ResourcePath(tenant_a, environment_id),
            ResourcePath(tenant_a, environment_id, "q"),
        ):
            assert api.post(build_move_url(path, tenant_b)).status == 409
        assert api.get(url_for(tenant_a)).json["resource_count"] == 2
        assert api.post(build_move_url(ResourcePath(tenant_a, environment_id, "r"), tenant_b)).status == 303

    def test_move_gives_404_for_a_missing_resource_and_410_for_a_deleted_tenant(
        self, api: Api, registry: Registry, tenant_a: str, tenant_b: str, environment_id: int
    ) -> None:
        registry.register(create_change_info(), tenant_a, environment_id, {"q": None})
        assert api.post(build_move_url(ResourcePath("nobody"), tenant_b)).status == 404
        assert api.post(build_move_url(ResourcePath(tenant_a, environment_id, "none"), tenant_b)).status == 404
        assert api.post(build_move_url(ResourcePath(tenant_a, environment_id + 10**6), tenant_b)).status == 404
        assert api.post(build_move_url(ResourcePath(tenant_a, environment_id, "q"), "nobody")).status == 404
        api.delete(url_for(tenant_b))
        for method in ("GET", "POST"):
            assert api(method, build_move_url(ResourcePath(tenant_a, environment_id, "q"), tenant_b)).status == 410
            assert api(method, build_move_url(ResourcePath(tenant_b), tenant_a)).status == 410

    @pytest.mark.parametrize(
        "query",
        ["", "?", "?dest", "?dest=", "?dest=a&dest=b", "?dest=%2F", "?dest=a/b", "?dest=%00", "?dest=%zz", "?x=1"],
    )
    @pytest.mark.parametrize("method", ["GET", "POST"])
    def test_move_requires_exactly_one_valid_destination_other_than_the_source(
        self, api: Api, method: str, query: str, tenant_a: str
    ) -> None:
        assert api(method, f"{url_for(tenant_a)}/action/move{query}").status == 400
        assert api(method, build_move_url(ResourcePath(tenant_a), tenant_a)).status == 400
        assert api(method, f"{url_for(tenant_a)}/action/move?dest={'x' * 256}").status == 400

    def test_malformed_if_match_gives_400_instead_of_a_redirect(
        self, api: Api, registry: Registry, tenant_a: str, tenant_b: str, environment_id: int
    ) -> None:
        registry.register(create_change_info(), tenant_a, environment_id, {"q": None})
        path = ResourcePath(tenant_a, environment_id, "q")
        assert api.post(build_move_url(path, tenant_b)).status == 303
        for method, url in (
            ("GET", build_url(path)),
            ("HEAD", build_url(path)),
            ("GET", build_move_url(path, tenant_b)),
        ):
            assert api(method, url).status == 301
            assert api(method, url, "If-Match: x").status == 400

    def test_values_of_a_data_source_without_definition_are_404(
        self, api: Api, registry: Registry, tenant_a: str, environment_id: int
    ) -> None:
        registry.register(create_change_info(), tenant_a, environment_id, {"q": None})
        for method in ("GET", "HEAD"):
            assert api(method, f"{url_for(tenant_a, environment_id, 'q')}?level=nodes=1").status == 404

    def test_plus_in_dest_is_not_a_space(self, api: Api, tenant_a: str) -> None:
        create_tenant(api, "p+q")
        assert api.post(f"{url_for(tenant_a)}/action/move?dest=p+q").headers["location"] == "/v1.0/p%2Bq"

    def test_move_rejects_a_body(self, api: Api, tenant_a: str, tenant_b: str) -> None:
        assert api.post(build_move_url(ResourcePath(tenant_a), tenant_b), body=b"x").status == 400


class TestRaces:
    """Of concurrent requests one wins, and the registry stays consistent."""

    def test_concurrent_move_and_delete_leave_one_owner_with_all_data_sources(
        self, api: Api, registry: Registry, tenant_a: str, tenant_b: str, environment_id: int
    ) -> None:
        names = [f"s{number}" for number in range(5)]
        registry.register(create_change_info(), tenant_a, environment_id, dict.fromkeys(names))
        path = ResourcePath(tenant_a, environment_id)
        with ThreadPoolExecutor(2) as pool:
            move = pool.submit(lambda: api.post(build_move_url(path, tenant_b)).status)
            deletion = pool.submit(lambda: api.delete(url_for(tenant_a)).status)
            assert move.result() in {303, 410}
            assert deletion.result() == 204
        assert api.post(f"{url_for(tenant_a)}/action/recover").status == 204
        owner = tenant_b if move.result() == 303 else tenant_a
        owned_names = [
            resource["name"] for resource in api.get(f"{url_for(owner, environment_id)}/resources").json["resources"]
        ]
        assert owned_names == names
        counts = {tenant: api.get(url_for(tenant)).json["resource_count"] for tenant in (tenant_a, tenant_b)}
        assert counts == {tenant_a: 0, tenant_b: 0} | {owner: 5}

    def test_only_one_of_a_concurrent_purge_and_recovery_succeeds(
        self, api: Api, registry: Registry, tenant_a: str, environment_id: int
    ) -> None:
        registry.register(create_change_info(), tenant_a, environment_id, {"q": 1})
        assert api.delete(url_for(tenant_a)).status == 204
        with ThreadPoolExecutor(2) as pool:
            purge = pool.submit(lambda: registry.purge(FAR_FUTURE_CHANGE, tenant_a))
            recovery = pool.submit(lambda: api.post(f"{url_for(tenant_a)}/action/recover").status)
            was_purged = purge.result()
            assert recovery.result() == (404 if was_purged else 204)
        assert api.get(url_for(tenant_a, environment_id, "q")).status == (404 if was_purged else 200)

    @pytest.mark.slow
    def test_concurrent_deletes_recoveries_and_puts_agree_with_the_audit_trail(
        self, api: Api, registry: Registry, tenant_a: str
    ) -> None:
        def send_request(number: int, kind: str) -> int:
            if kind == "delete":
                return api.delete(url_for(tenant_a)).status
            if kind == "recover":
                return api.post(f"{url_for(tenant_a)}/action/recover").status
            return api.put(url_for(tenant_a), json={"metadata": {"n": str(number)}}).status

        kinds = ["delete", "recover", "put"] * 12
        with ThreadPoolExecutor(12) as pool:
            statuses = list(pool.map(send_request, itertools.count(), kinds))
        assert set(statuses) <= {202, 204, 409, 410}
        successful_kinds = [kind for kind, status in zip(kinds, statuses, strict=True) if status == 204]
        actions = list_audit_actions(api, tenant_a)
        assert actions.count("delete") == successful_kinds.count("delete")
        assert actions.count("recover") == successful_kinds.count("recover")
        assert abs(actions.count("delete") - actions.count("recover")) <= 1
        assert api.get(url_for(tenant_a)).status == (
            200 if actions.count("delete") == actions.count("recover") else 410
        )


class TestMoveAction:
    """The preview of a move, and moves that are conditional on its ETag."""

    def test_json_and_xml_have_the_same_content(
        self, api: Api, registry: Registry, tenant_a: str, tenant_b: str, environment_id: int
    ) -> None:
        registry.register(create_change_info(), tenant_a, environment_id, {"plugins/x": None, "q": None})
        registry.set_status(create_change_info(), environment_id, {"q": (Status.ERROR, "private details")})
        url = build_move_url(ResourcePath(tenant_a, environment_id), tenant_b)
        json_response, xml_response = api.get(url), api.get(url, "Accept: application/xml")
        assert (json_response.status, xml_response.status) == (200, 200)
        assert xml_response.headers["content-type"] == "application/xml; charset=UTF-8"
        assert (
            json_response.headers["cache-control"] == xml_response.headers["cache-control"] == "no-store, no-transform"
        )
        assert b"private details" not in json_response.body + xml_response.body
        move = json_response.json["move"]
        assert move["dest"] == tenant_b
        assert [tenant["id"] for tenant in move["tenants"]] == [tenant_a, tenant_b]
        root = ET.fromstring(xml_response.body)
        assert (root.tag, root.get("dest")) == (f"{ACTIONS}move", tenant_b)
        assert [item.get("id") for item in root.findall(f"{ACTIONS}tenants/{ACTIONS}tenant")] == [tenant_a, tenant_b]
        xml_resources = [
            (item.get("id"), item.get("status")) for item in root.findall(f"{ACTIONS}resources/{ACTIONS}resource")
        ]
        assert xml_resources == [(item["id"], item["status"]) for item in move["resources"]]
        _environment, *xml_data_sources = xml_resources
        assert xml_data_sources == [
            (f"environments/{environment_id}/resources/plugins/x", None),
            (f"environments/{environment_id}/resources/q", "ERROR"),
        ]
        assert json_response.etag != xml_response.etag
        assert api.get(url, f"If-None-Match: {json_response.etag}").status == 304

    @pytest.mark.parametrize("accept", ["", "Accept: application/xml"])
    def test_conditional_move_accepts_the_etag_of_either_format(
        self, api: Api, registry: Registry, tenant_a: str, tenant_b: str, environment_id: int, accept: str
    ) -> None:
        registry.register(create_change_info(), tenant_a, environment_id, {"q": None})
        url = build_move_url(ResourcePath(tenant_a, environment_id, "q"), tenant_b)
        accept_headers = [accept] if accept else []
        etag = api.get(url, *accept_headers).etag
        registry.set_status(create_change_info(), environment_id, {"q": (Status.ACTIVE, None)})
        assert api.post(url, f"If-Match: {etag}").status == 412
        etag = api.get(url, *accept_headers).etag
        registry.set_status(create_change_info(), environment_id, {"q": (Status.ACTIVE, "new details")})
        assert api.get(url, *accept_headers).etag == etag
        for header in ("abc", '"abc" junk', '"', "", "w/" + etag):
            assert api.post(url, f"If-Match: {header}").status == 400
        for header in (f"W/{etag}", etag.upper()):
            assert api.post(url, f"If-Match: {header}").status == 412
        match_headers = ['If-Match: "x"', f"If-Match: {etag}"]
        if api.proxy == "nginx":  # nginx rejects a repeated header.
            assert api.post(url, *match_headers).status == 400
            match_headers = [f'If-Match: "x", {etag}']
        assert api.post(url, *match_headers).status == 303

    @pytest.mark.parametrize(
        ("accept", "kind"),
        [
            ("application/xml", "xml"),
            ("text/xml", "xml"),
            ("application/json", "json"),
            ("*/*", "json"),
            ("application/*", "json"),
            ("text/html", "json"),
            ("application/json;q=0.5, application/xml", "xml"),
            ("application/xml;q=0.5, application/json", "json"),
            ("application/xml;q=0, */*", "json"),
            ("application/xml;q=x", "json"),
            ("application/xml; charset=utf-8, */*;q=0.1", "xml"),
            (",,;q=1,", "json"),
            ('text/html;a="b, application/xml', "xml"),
        ],
    )
    def test_accept_header_selects_the_format(
        self, api: Api, tenant_a: str, tenant_b: str, accept: str, kind: str
    ) -> None:
        response = api.get(build_move_url(ResourcePath(tenant_a), tenant_b), f"Accept: {accept}")
        assert response.status == 200
        assert response.headers["content-type"].startswith(f"application/{kind}")
        assert response.headers["vary"] == "Accept"

    def test_move_honors_wildcard_if_match_and_if_none_match(
        self, api: Api, registry: Registry, tenant_a: str, tenant_b: str, environment_id: int
    ) -> None:
        """A ``*`` matches if the source and the destination of the move exist (RFC 9110 section 13.1)."""
        registry.register(create_change_info(), tenant_a, environment_id, {"q": None})
        path = ResourcePath(tenant_a, environment_id, "q")
        assert api.post(build_move_url(path, "nobody"), "If-Match: *").status == 404
        assert api.post(build_move_url(path, tenant_b), "If-None-Match: *").status == 412
        assert api.post(build_move_url(path, tenant_b), 'If-Match: *, "x"').status == 400
        assert api.get(build_url(path)).status == 200
        assert api.post(build_move_url(path, tenant_b), "If-Match: *").status == 303

    def test_preview_etag_changes_when_the_source_or_destination_changes(
        self, api: Api, registry: Registry, environment_id: int
    ) -> None:
        source, destination = create_tenant(api, f"one {environment_id}"), create_tenant(api, f"two {environment_id}")
        registry.register(create_change_info(), source, environment_id, {f"s{number}": None for number in range(9)})
        for url in (
            build_move_url(ResourcePath(source), destination),
            build_move_url(ResourcePath(source, environment_id), destination),
        ):
            initial_response = api.get(url)
            summary = initial_response.json["move"]["resources"]
            assert summary["size"] == 9
            api.put(url_for(destination), json={"metadata": {"n": str(next(NUMBERS))}})
            metadata_response = api.get(url)
            assert metadata_response.etag != initial_response.etag
            assert metadata_response.json["move"]["resources"]["tag"] == summary["tag"]
            registry.set_status(
                create_change_info(),
                environment_id,
                {"s4": (Status.ERROR if summary["error"] == 0 else Status.ACTIVE, None)},
            )
            status_response = api.get(url)
            assert status_response.json["move"]["resources"]["tag"] != summary["tag"]
            assert status_response.etag != metadata_response.etag
            xml_summary = ET.fromstring(api.get(url, "Accept: application/xml").body).find(f"{ACTIONS}resources")
            assert xml_summary is not None
            assert xml_summary.get("size") == "9"
            assert api.post(url, f"If-Match: {metadata_response.etag}").status == 412

    def test_only_one_concurrent_conditional_move_succeeds(
        self, api: Api, registry: Registry, tenant_a: str, environment_id: int
    ) -> None:
        destinations = [create_tenant(api, f"rival {next(NUMBERS)}") for _ in range(6)]
        registry.register(create_change_info(), tenant_a, environment_id, {"q": None})
        path = ResourcePath(tenant_a, environment_id, "q")
        etags = {destination: api.get(build_move_url(path, destination)).etag for destination in destinations}

        def move(destination: str) -> int:
            return api.post(build_move_url(path, destination), f"If-Match: {etags[destination]}").status

        with ThreadPoolExecutor(6) as pool:
            statuses = sorted(pool.map(move, destinations))
        assert statuses == [301] * 5 + [303]

    def test_xml_percent_encodes_forbidden_characters(self, api: Api, tenant_a: str) -> None:
        destination = create_tenant(api, f"\x01{next(NUMBERS)}\ufffe")
        root = ET.fromstring(
            api.get(build_move_url(ResourcePath(tenant_a), destination), "Accept: application/xml").body
        )
        assert (root.get("dest"), root.get("dest-encoding")) == (percent_encode(destination), "percent")

    def test_xml_preserves_whitespace_and_markup(self, api: Api, tenant_a: str) -> None:
        destination = create_tenant(api, f"\t\r\n<&>\"'{next(NUMBERS)}")
        root = ET.fromstring(
            api.get(build_move_url(ResourcePath(tenant_a), destination), "Accept: application/xml").body
        )
        assert root.get("dest") == destination


class TestAccessAndLists:
    @pytest.mark.parametrize("target", ["/v1.0", "/v1.0/x", "/audit", "/v1.0/x/action/move?dest=y", "/nothing"])
    def test_request_without_a_valid_token_is_401(self, api: Api, target: str) -> None:
        for token in ("", "wrong", api.token + "x", api.token[:-1], "\u00e9"):
            assert api.get(target, f"X-Auth-Token: {token}").status == (404 if target == "/nothing" else 401)

    def test_errors_share_one_format(self, api: Api) -> None:
        for method, target in (("GET", "/v1.0/%2F"), ("GET", "/v1.0/none"), ("PATCH", "/v1.0/x"), ("GET", "/x")):
            response = api(method, target)
            error = response.json["error"]
            assert set(error) == {"code", "title", "message", "request_id"}
            assert error["code"] == response.status
            assert error["request_id"] == response.headers["x-openstack-request-id"]
        assert api("PATCH", "/v1.0/x").headers["allow"] == "DELETE, GET, HEAD, PUT"

    @pytest.mark.parametrize(
        ("request_head", "status"),
        [
            ("GET /v1.0/x?fields={long} HTTP/1.1\r\nHost: x\r\n", 414),
            ("GET /v1.0/x HTTP/1.1\r\nHost: x\r\n{many}", 431),
            ("GET /v1.0/x y HTTP/1.1\r\nHost: x\r\n", 400),
            ("GET /v1.0/\xe9 HTTP/1.1\r\nHost: x\r\n", 400),
            ("GET /v1.0/x HTTP/1.1\r\nHost : x\r\n", 400),
            ("PUT /v1.0/x HTTP/1.1\r\nHost: x\r\nContent-Length: 3x\r\n", 400),
            ("PUT /v1.0/x HTTP/1.1\r\nHost: x\r\nContent-Length: -1\r\n", 400),
            ("PUT /v1.0/x HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\nContent-Length: 4\r\n", 400),
            ("PUT /v1.0/x HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\nTransfer-Encoding: chunked\r\n", 400),
            ("nonsense\r\n", 400),
        ],
        ids=lambda value: ascii(value)[:50],
    )
    def test_malformed_request_is_rejected(self, api: Api, request_head: str, status: int) -> None:
        many_headers = "".join(f"X-{number}: x\r\n" for number in range(90))
        terminator = b"Connection: close\r\n\r\n"
        response = api.send_raw(request_head.format(long="x" * 9000, many=many_headers).encode("latin-1") + terminator)
        if api.proxy is not None:
            assert response.status in {400, 404, 405, 408, 414, 431, 401, 502}
            return
        assert response.status == status

    def test_lists_are_paged_by_marker(
        self, api: Api, registry: Registry, tenant_a: str, tenant_b: str, environment_id: int
    ) -> None:
        registry.register(create_change_info(), tenant_a, environment_id, {f"s/{number}": None for number in range(5)})
        for base in (f"{url_for(tenant_a)}/resources", f"{url_for(tenant_a, environment_id)}/resources"):
            names, target = [], f"{base}?limit=2"
            while target:
                page = api.get(target).json
                names += [resource["name"] for resource in page["resources"]]
                target = page["resources_next"]
            assert names == [f"s/{number}" for number in range(5)]
        first_page = api.get("/v1.0?limit=1").json
        assert api.get(first_page["tenants_next"]).json["tenants"][0]["id"] > first_page["tenants"][0]["id"]
        assert [api.get(f"/v1.0?{query}").status for query in ("limit=0", "limit=x", "offset=3")] == [400] * 3

    def test_failed_and_no_op_requests_are_not_audited(
        self, api: Api, registry: Registry, tenant_a: str, tenant_b: str, environment_id: int
    ) -> None:
        """Requests that fail or change nothing leave no entry in the audit trail."""
        registry.ensure_home_tenant(create_change_info(), environment_id, tenant_a)
        registry.register(create_change_info(), tenant_a, environment_id, {"q": None, "r": None})
        url = url_for(tenant_a)
        assert api.put(url, json={"metadata": {"k": "v"}}).status == 202
        assert api.put(url, json={"metadata": {"k": "v"}}).status == 202
        assert api.put(url).status == 409
        assert api.post(build_move_url(ResourcePath(tenant_a, environment_id, "q"), tenant_b)).status == 303
        assert api.post(build_move_url(ResourcePath(tenant_a, environment_id, "q"), tenant_b)).status == 301
        assert api.post(build_move_url(ResourcePath(tenant_a, environment_id), tenant_b)).status == 303
        assert api.post(build_move_url(ResourcePath(tenant_b), tenant_a), 'If-Match: "x"').status == 412
        assert api.post(build_move_url(ResourcePath(tenant_b), tenant_a)).status == 303
        assert api.delete(url).status == 204
        assert api.delete(url).status == 410
        assert api.post(f"{url}/action/recover").status == 204
        audit_entries = api.get(f"{url}/audit").json["entries"][::-1]
        assert [(entry["action"], entry["path"]) for entry in audit_entries] == [
            ("create", ""),
            ("home", f"environments/{environment_id}"),
            ("own", f"environments/{environment_id}"),
            ("modify", ""),
            ("move", f"environments/{environment_id}/resources/q"),
            ("move", f"environments/{environment_id}"),
            ("arrive", ""),
            ("delete", ""),
            ("recover", ""),
        ]
        details_by_action_and_path = {(entry["action"], entry["path"]): entry["details"] for entry in audit_entries}
        assert details_by_action_and_path["modify", ""] == {"before": {}, "after": {"k": "v"}}
        move_details = details_by_action_and_path["move", f"environments/{environment_id}/resources/q"]
        assert move_details == {"from": tenant_a, "to": tenant_b, "data_sources": 1}
        api_actions = {"create", "modify", "move", "arrive", "delete", "recover"}
        api_entries = [entry for entry in audit_entries if entry["action"] in api_actions]
        assert {(entry["actor"], entry["origin"]) for entry in api_entries} == {("token", "127.0.0.1")}
        assert len({entry["request_id"] for entry in api_entries}) == len(api_entries)

    def test_audit_entry_names_actor_origin_and_request(self, api: Api, tenant_a: str) -> None:
        entry = api.get(f"{url_for(tenant_a)}/audit?limit=1").json["entries"][0]
        assert (entry["action"], entry["actor"], entry["origin"]) == ("create", "token", "127.0.0.1")
        assert entry["request_id"].startswith("req-")
        assert api.get("/audit?limit=1").json["entries_next"]


def test_request_gives_500_if_the_wsgi_server_omits_the_raw_target() -> None:
    """A decoded path could name another tenant, so it must never be used."""
    registry = Mock(spec=Registry, database=None)
    application = TenantsApplication(
        create_context(registry), OpenAccess(), Policy(SystemClock(), build_default_rules())
    )
    _, status, _ = run_wsgi_app(application, {"REQUEST_METHOD": "DELETE", "PATH_INFO": "/v1.0/a/b"}, buffered=True)
    assert status == "500 Internal Server Error"
    assert not registry.method_calls


@pytest.mark.parametrize(("method", "action", "status"), [("POST", "/action/move?dest=b", "301"), ("GET", "", "404")])
def test_non_operator_is_redirected_when_repeating_a_move_but_not_on_get(
    tmp_path: Path, method: str, action: str, status: str
) -> None:
    """A GET must not reveal the new owner, but a user who may move resources may learn of it."""
    policy_file = tmp_path / "policy.yaml"
    policy_file.write_text('"admin:move": "role:mover"\n"admin:get": "role:mover"\n')
    policy_file.chmod(0o600)
    with closing(open_state_registry(tmp_path)) as registry:
        for tenant in ("a", "b"):
            registry.create(create_change_info(), tenant)
        registry.ensure_home_tenant(create_change_info(), 1, "a")
        registry.move(create_change_info(), [ResourcePath("a", 1)], "b")
        policy = Policy(SystemClock(), build_default_rules(), policy_file)
        application = TenantsApplication(create_context(registry), OpenAccess("mover"), policy)
        environ = {"REQUEST_METHOD": method, "RAW_URI": f"/v1.0/a/environments/1{action}", "wsgi.input": BytesIO()}
        _, status_line, _ = run_wsgi_app(application, environ, buffered=True)
    assert status_line.startswith(status)
