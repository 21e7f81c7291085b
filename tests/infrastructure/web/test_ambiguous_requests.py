"""A request that could mean two things gets a 400, on every route of both services."""

import re
from collections.abc import Iterator
from contextlib import closing

import pytest

from configdb_sync.configdb.server import routes as configdb_routes
from configdb_sync.configdb.server.app import create_app
from configdb_sync.infrastructure.web.access import TokenAccess
from configdb_sync.infrastructure.web.errors import HTTPError
from configdb_sync.infrastructure.web.requests import get_client_address
from configdb_sync.tenant_service import routes as tenant_routes
from configdb_sync.tenant_service.parameters import find_repeatable_fields
from tests.support import configdb_server
from tests.tenants.support import EXAMPLE_VARIABLES, Api, run_tenant_service

BODIES = [
    b'{"twice": 1, "twice": 1}',
    b'{"twice": 1, "name": "x", "\\u0074wice": "CANARY"}',
    b'{"content": [{"a": {"twice": "CANARY", "twice": 2}}]}',
    b'[["a", {"twice": 1, "twice": 2}]]',
]

_CONFIGDB_VARIABLES = {
    "environment_id": "5",
    "level": "nodes",
    "path": "resources/globals/values",
    "levels": "cluster/a",
}


def build_configdb_url(pattern: str) -> str:
    """Return a URL of the sample environment for a route's pattern."""
    pattern = re.sub(r"<any\((\w+)[^>]*>", r"\1", pattern)
    pattern = re.sub(r"<document\((\w+)[^>]*>", r"resources/globals/\1", pattern)
    return re.sub(r"<(?:\w+:)?(\w+)>", lambda match: _CONFIGDB_VARIABLES.get(match[1], "1"), pattern)


CONFIGDB_REQUESTS = [
    (method, build_configdb_url(route.pattern)) for route in configdb_routes.ROUTES for method in route.methods
]
CONFIGDB_REQUESTS_WITH_BODY = [
    (method, url) for method, url in CONFIGDB_REQUESTS if method not in {"GET", "DELETE"} and "/revert" not in url
]


@pytest.fixture(scope="module")
def configdb(tmp_path_factory: pytest.TempPathFactory) -> Iterator[configdb_server.Api]:
    with closing(create_app(f"sqlite:///{tmp_path_factory.mktemp('configdb')}/configdb.sqlite")) as application:
        api = configdb_server.Api(application)
        api.create_sample_environment()
        # This also fills the cache of parsed values, which must not let a duplicate through.
        api.request_ok("PUT", "/environments/5/resources/globals/values", {"twice": 1})
        yield api


@pytest.fixture(scope="module")
def tenant_api(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Api]:
    with run_tenant_service(tmp_path_factory.mktemp("tenants") / "state", "--drivers", "none", "--workers", "1") as (
        api,
        _,
    ):
        yield api


def assert_names_the_key_only(status: int, text: str) -> None:
    assert (status, "'twice'" in text, "CANARY" in text) == (400, True, False), text


@pytest.mark.parametrize(("method", "url"), CONFIGDB_REQUESTS_WITH_BODY)
def test_configdb_rejects_duplicate_keys(configdb: configdb_server.Api, method: str, url: str) -> None:
    for body in BODIES:
        response = configdb(method, url, data=body, content_type="application/json")
        assert_names_the_key_only(response.status_code, response.text)


@pytest.mark.slow
def test_tenant_service_rejects_duplicate_keys(tenant_api: Api) -> None:
    routes_with_body = [route for route in tenant_routes.ROUTES if route.body is not None]
    assert routes_with_body
    for route in routes_with_body:
        query = "?level=nodes%3D1" if "level" in route.query.__struct_fields__ else ""
        for body in BODIES:
            reply = tenant_api(route.method, route.path.format(**EXAMPLE_VARIABLES) + query, body=body)
            assert_names_the_key_only(reply.status, reply.body.decode())


def test_configdb_rejects_repeated_parameters(configdb: configdb_server.Api) -> None:
    for method, url in CONFIGDB_REQUESTS:
        response = configdb(method, f"{url}?key=a&%6bey=b")
        assert (response.status_code, "parameter key" in response.text) == (400, True), url


@pytest.mark.slow
def test_tenant_service_rejects_repeated_parameters(tenant_api: Api) -> None:
    for route in tenant_routes.ROUTES:
        for name in sorted({*route.query.__struct_fields__} - find_repeatable_fields(route.query)):
            reply = tenant_api(route.method, f"{route.path.format(**EXAMPLE_VARIABLES)}?{name}=1&{name}=2")
            assert (reply.status, b"more than once" in reply.body) == (400, True), (route.path, name)


def test_tenant_service_rejects_two_different_tokens(tenant_api: Api) -> None:
    for route in tenant_routes.ROUTES:
        if route.rules is not None:
            reply = tenant_api(route.method, route.path.format(**EXAMPLE_VARIABLES), "Authorization: Bearer other")
            assert reply.status == 400, route.path


@pytest.mark.parametrize(
    ("header", "value", "other_value"),
    [
        ("X-Auth-Token", "{token}", "other"),
        ("Authorization", "Bearer {token}", "Bearer other"),
        ("Content-Type", "application/json; charset=utf-8", "text/plain"),
        ("Content-Encoding", "identity", "gzip"),
        ("If-None-Match", "*", '"tag"'),
    ],
)
def test_neither_of_two_conflicting_headers_wins(tenant_api: Api, header: str, value: str, other_value: str) -> None:
    lines = [f"{header}: {text.format(token=tenant_api.token)}" for text in (value, other_value)]
    for ordered_lines in (lines, lines[::-1]):
        assert tenant_api.put("/v1.0/new", *ordered_lines, body=b"{}").status in {400, 401, 415}
    assert tenant_api.get("/v1.0/new").status == 404


@pytest.mark.parametrize(
    ("token", "authorization", "status"),
    [
        ("right", "Bearer wrong", 400),
        ("wrong", "Bearer right", 400),
        ("right", "Basic YTpi, Bearer wrong", 400),
        ("right", "Bearer right", 200),
        ("right", "Basic YTpi", 200),
        ("", "Basic YTpi,Bearer right", 200),
    ],
)
def test_token_may_be_sent_twice_only_if_it_is_the_same(token: str, authorization: str, status: int) -> None:
    actual_status = 200
    try:
        TokenAccess("right").authenticate({"HTTP_X_AUTH_TOKEN": token, "HTTP_AUTHORIZATION": authorization})
    except HTTPError as error:
        actual_status = error.status
    assert actual_status == status


@pytest.mark.parametrize("forged", ['"', "a b", ",,", "\xff", "1" * 1000])
def test_forged_addresses_do_not_hide_the_one_that_the_proxy_added(forged: str) -> None:
    assert get_client_address({"HTTP_X_FORWARDED_FOR": f"{forged}, 192.0.2.1"}, behind_proxy=True) == "192.0.2.1"
