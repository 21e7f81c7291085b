"""The service behind real nginx and HAProxy, configured as the documentation shows."""

import contextlib
import itertools
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.urls import build_url
from tests.peers import proxies
from tests.support.tenant_urls import build_move_url
from tests.tenants.support import (
    VALID_TENANT_IDS,
    Api,
    Service,
    create_change_info,
    run_cli_command,
    run_service,
    url_for,
)

NUMBERS = itertools.count(1)
LONG_IDS = ("\U0001f600" * 255, "\U0001f601" * 255)


@pytest.fixture(scope="module")
def service(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Service]:
    state = tmp_path_factory.mktemp("proxied") / "state"
    with run_service(state, "--behind-proxy", "--public", "127.0.0.1:0", "--drivers", "none") as service:
        yield service


@pytest.fixture(scope="module", params=proxies.KINDS)
def proxy_kind(request: pytest.FixtureRequest) -> str:
    kind = str(request.param)
    if reason := proxies.get_skip_reason(kind):
        pytest.skip(reason)
    return kind


@pytest.fixture(scope="module")
def proxy(proxy_kind: str, service: Service, tmp_path_factory: pytest.TempPathFactory) -> Iterator[proxies.Proxy]:
    directory = tmp_path_factory.mktemp(proxy_kind)
    with proxies.run_proxy(proxy_kind, directory, service.admin.port, service.public_port) as running_proxy:
        yield running_proxy


@pytest.fixture
def api(service: Service, proxy_kind: str, proxy: proxies.Proxy) -> Api:
    return Api(proxy.admin_port, service.admin.token, tls=True, proxy=proxy_kind)


@pytest.fixture
def registry(service: Service) -> Registry:
    return service.registry


def test_check_command_accepts_the_documented_proxy_settings(proxy: proxies.Proxy) -> None:
    for port in (proxy.admin_port, proxy.public_port):
        result = run_cli_command("tenant", "check", f"https://127.0.0.1:{port}")
        assert (result.code, result.err) == (0, "")


_ALLOW_NORMALIZERS = "global\n    expose-experimental-directives\ndefaults\n"
MISTAKES: dict[str, dict[str, str]] = {
    "a path": {"http://tenants_admin;": "http://tenants_admin/;"},
    "compressed": {"gzip off;   ": "gzip on; gzip_types application/json; gzip_proxied any;"},
    "small buffers": {"4 16k": "4 4k"},
    "decoded": {"%[src]\n": "%[src]\n    http-request set-path %[path,url_dec]\n"},
    **{
        normalizer: {
            "defaults\n": _ALLOW_NORMALIZERS,
            "%[src]\n": f"%[src]\n    http-request normalize-uri {normalizer}\n",
        }
        for normalizer in ("path-merge-slashes", "path-strip-dotdot")
    },
}
"""Replacements in the documented settings that look harmless but break the API."""


@pytest.mark.parametrize(
    ("kind", "mistake", "diagnosis"),
    [
        ("nginx", "a path", "decodes the path"),
        ("nginx", "compressed", "compresses"),
        ("nginx", "small buffers", "two long tenant IDs"),
        ("haproxy", "path-merge-slashes", "merges slashes"),
        ("haproxy", "path-strip-dotdot", "resolves '..' in the path"),
        ("haproxy", "decoded", "decodes the path"),
    ],
)
def test_check_command_detects_a_harmful_proxy_setting(
    service: Service, tmp_path: Path, kind: str, mistake: str, diagnosis: str
) -> None:
    reason = proxies.get_skip_reason(kind)
    if reason:
        pytest.skip(reason)
    with proxies.run_proxy(kind, tmp_path, service.admin.port, service.public_port, MISTAKES[mistake]) as running_proxy:
        result = run_cli_command("tenant", "check", f"https://127.0.0.1:{running_proxy.admin_port}")
    assert result.code == 2
    assert diagnosis in result.err


@pytest.mark.parametrize("tenant", VALID_TENANT_IDS, ids=lambda tenant: ascii(tenant)[:20])
def test_ids_pass_through_unchanged(api: Api, registry: Registry, tenant: str) -> None:
    url = url_for(tenant)
    assert api.put(url).status in (201, 409)
    assert api.get(url).json["id"] == tenant
    assert registry.get_tenant(tenant).id == tenant


@pytest.mark.parametrize("raw_id", ["..", ".", "%2E%2e", "a;b", "a+b", "resel\\sub", "[x]", "a=b&c", "'\"<>^`{|}"])
def test_raw_targets_pass_through_unchanged(api: Api, raw_id: str) -> None:
    expected_id = ".." if raw_id == "%2E%2e" else raw_id
    for target in (f"/v1.0/{raw_id}", f"/v1.0/{raw_id}?fields=id"):
        if api.put(f"/v1.0/{raw_id}").status != 400:
            assert api.get(target).json["id"] == expected_id
            continue
        assert (api.proxy, raw_id) == ("haproxy", "'\"<>^`{|}"), "only HAProxy rejects this target itself"


@pytest.mark.parametrize(
    "raw_id",
    [
        "a%2Fb",
        "a%2faction%2fmove",
        "%2F",
        "",
        "%ff",
        "%c0%af",
        "%ed%a0%80",
        "a" * 256,
        "%00",
        "%zz",
        "a#b",
        "/x",
        "\xe9",
    ],
)
def test_invalid_id_is_rejected_and_changes_nothing(api: Api, registry: Registry, raw_id: str) -> None:
    assert api.put("/v1.0/a").status in (201, 409)
    # Without an ID, a GET asks for the root of the API.
    for method in ("PUT", "DELETE", "POST", *(["GET"] if raw_id else [])):
        response = api(method, f"/v1.0/{raw_id}")
        assert response.status == 400
        is_rejected_by_proxy = raw_id in {"%00", "%zz", "a#b", "\xe9"}
        assert is_rejected_by_proxy or set(response.json["error"]) == {"code", "title", "message", "request_id"}
    assert not registry.get_tenant("a").is_deleted


def test_two_long_ids_fit_in_one_request(api: Api, registry: Registry) -> None:
    environment_id = next(NUMBERS)
    for tenant in LONG_IDS:
        assert api.put(url_for(tenant)).status in (201, 409)
    source, destination = LONG_IDS
    registry.register(create_change_info(), source, environment_id, {"plugins/x": None})
    path = ResourcePath(source, environment_id, "plugins/x")
    move_url, new_url = build_move_url(path, destination), build_url(path.with_tenant(destination))
    assert len(move_url) > 6100
    preview_response = api.get(move_url)
    assert (preview_response.status, preview_response.headers["cache-control"]) == (200, "no-store, no-transform")
    move_response = api.post(move_url, f"If-Match: {preview_response.etag}")
    assert (move_response.status, move_response.headers["location"]) == (303, new_url)
    get_response = api.get(build_url(path))
    assert (get_response.status, get_response.headers["location"]) == (301, new_url)


def test_oversized_request_line_and_headers_are_rejected(api: Api) -> None:
    assert api.get(f"/v1.0/a?fields={'x' * 9000}").status in (400, 414)
    assert api.get("/v1.0/a", f"X-Long: {'x' * 9000}").status in (400, 431, 200)
    assert api.get("/v1.0/a", f"X-Long: {'x' * 40_000}").status in (400, 431)
    assert api.get("/v1.0/a", *(f"X-{number}: x" for number in range(90))).status in (400, 431)
    assert api.get("/healthz").status == 200


def test_head_and_conditional_requests_pass_through_the_proxy(api: Api) -> None:
    url = url_for(f"head {next(NUMBERS)}")
    assert api.put(url, json={}).status == 201
    head_response, get_response = api("HEAD", url), api.get(url, "Accept-Encoding: gzip")
    assert (head_response.status, head_response.body, head_response.etag) == (204, b"", get_response.etag)
    assert "content-encoding" not in get_response.headers
    assert (api("HEAD", "/v1.0/none").status, api("HEAD", "/v1.0/none").body) == (404, b"")
    assert api.get(url, f"If-None-Match: {get_response.etag}").status == 304
    assert api.put(url, 'If-Match: "x"', json={}).status == 412
    assert api.put(url, f"If-Match: {get_response.etag}", json={"metadata": {"a": "b"}}).status == 202
    for header in ("abc", '"abc" junk', '"', ""):
        assert api.put(url, f"If-Match: {header}", json={}).status == 400
    status = api.put(url, 'If-Match: "x"', f"If-Match: {api.get(url).etag}", json={"metadata": {}}).status
    assert status == {"nginx": 400, "haproxy": 202}[str(api.proxy)], "neither of the two headers may be dropped"


def test_error_bodies_pass_through(api: Api) -> None:
    url = url_for(f"errors {next(NUMBERS)}")
    for method, target, status in (
        ("GET", url, 404),
        ("PATCH", url, 405),
        ("POST", f"{url}/action/recover", 404),
        ("GET", "/nothing", 404),
        ("GET", "//healthz", 404),
    ):
        response = api(method, target)
        assert (response.status, response.json["error"]["code"]) == (status, status)
        assert response.json["error"]["request_id"] == response.headers["x-openstack-request-id"]
    oversized_response = api.put(url, "Content-Type: application/json", body=b" " * (1024 * 1024 + 1))
    assert (oversized_response.status, oversized_response.json["error"]["code"]) == (413, 413)
    assert api.put(url, "Content-Type: application/json", body=b" " * (3 * 1024 * 1024)).status in (413, 400)
    assert api.get(url).status == 404


def test_expect_continue_and_chunked_bodies_pass_through_the_proxy(api: Api) -> None:
    url = url_for(f"body {next(NUMBERS)}")
    lines = [f"PUT {url} HTTP/1.1", "Host: x", f"X-Auth-Token: {api.token}", "Connection: close"]
    body = b'{"metadata": {"a": "b"}}'
    head = [*lines, "Content-Type: application/json", f"Content-Length: {len(body)}", "Expect: 100-continue", "", ""]
    with api.connect() as connection:
        connection.sendall("\r\n".join(head).encode())
        response = connection.recv(65536)
        assert response == b"HTTP/1.1 100 Continue\r\n\r\n"
        connection.sendall(body)
        assert connection.recv(65536).startswith(b"HTTP/1.1 201 ")
    chunked_head = "\r\n".join(
        [*lines, "Content-Type: application/json", "Transfer-Encoding: chunked", "", ""]
    ).encode()
    new_body = body.replace(b'"b"', b'"c"')
    assert api.send_raw(chunked_head + b"%x\r\n%s\r\n0\r\n\r\n" % (len(new_body), new_body)).status == 202
    assert api.get(url).json["metadata"] == {"a": "c"}
    ambiguous_head = "\r\n".join([*lines, "Content-Length: 3", "Transfer-Encoding: chunked", "", ""]).encode()
    api.send_raw(ambiguous_head + b"0\r\n\r\nGET /healthz HTTP/1.1\r\nHost: x\r\n\r\n")
    assert api.get(url).json["metadata"] == {"a": "c"}


def test_slow_clients_do_not_block_others(api: Api) -> None:
    """The proxy buffers more incomplete requests than the service has threads."""
    head = f"PUT /v1.0/slow HTTP/1.1\r\nHost: x\r\nX-Auth-Token: {api.token}\r\nContent-Length: 100\r\n\r\n{{"
    with contextlib.ExitStack() as stack:
        for _ in range(16):
            stack.enter_context(api.connect()).sendall(head.encode())
        assert api.get("/healthz").status == 200


def test_endpoints_stay_separate_and_client_address_cannot_be_forged(
    service: Service, api: Api, proxy: proxies.Proxy
) -> None:
    """The audit trail ignores a client's X-Forwarded-For, and each port accepts only its own tokens."""
    tenant = f"known {next(NUMBERS)}"
    assert api.put(url_for(tenant), "X-Forwarded-For: 6.6.6.6", "X-Forwarded-Port: 1").status == 201
    entry = api.get(f"{url_for(tenant)}/audit").json["entries"][0]
    assert entry["origin"] == "127.0.0.1"
    user = Api(proxy.public_port, service.connect_as_user(tenant).token, tls=True)
    assert user.get(url_for(tenant)).status == 200
    assert user.get("/audit").status in (401, 404)
    assert user.put(url_for(tenant), json={}).status == 405
    assert Api(proxy.public_port, api.token, tls=True).get(url_for(tenant)).status == 401


def test_forged_identity_headers_are_ignored(api: Api) -> None:
    for header in ("X-Identity-Status: Confirmed", "X_Auth_Token: " + api.token, "X-Roles: admin"):
        assert api.get("/v1.0", "X-Auth-Token: ", header).status == 401


@pytest.mark.slow
def test_documentation_has_settings_for_each_proxy() -> None:
    for kind in proxies.KINDS:
        assert re.search(r"\b8083\b", proxies.read_documented_config(kind))
