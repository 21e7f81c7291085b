"""Keystone login and catalog lookup, in situations that are hard to produce with a real server."""

import json
import threading
from collections.abc import Iterator
from typing import Any

import pytest
import responses
from werkzeug.serving import make_server

from configdb_sync.basics.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.configdb.client.connect import connect
from configdb_sync.errors import (
    AccessError,
    ConfigDBError,
    NotFoundError,
    SettingsError,
    UnavailableError,
    UnexpectedResponseError,
)
from configdb_sync.infrastructure.http.transport import TransferLimits
from tests.configdb.client.support import fake_timing
from tests.infrastructure.keystone.fake import CONFIGDB, DISCOVERY, ENVIRON, KEYSTONE, FakeKeystone


@pytest.fixture
def mock_http() -> Iterator[responses.RequestsMock]:
    with responses.RequestsMock(assert_all_requests_are_fired=False) as mock:
        yield mock


def test_the_endpoint_comes_from_the_catalog(mock_http: responses.RequestsMock) -> None:
    FakeKeystone(mock_http)
    mock_http.get(f"{CONFIGDB}/components", json=[], headers={"Server-Product": "configdb-sync/1"})
    with connect("catalog", environ=ENVIRON) as client:
        assert client.list_components() == []
        assert client.base_url == CONFIGDB
    assert mock_http.calls[-1].request.headers["X-Auth-Token"] == "CANARY-1"
    with connect("catalog", environ={**ENVIRON, "OS_REGION_NAME": "RegionTwo", "OS_INTERFACE": "internal"}) as client:
        assert client.base_url == f"{CONFIGDB}/internal"


Endpoint = tuple[str, str, str]


def serve_catalog(mock_http: responses.RequestsMock, *services: list[Endpoint]) -> None:
    """Serve a catalog of config services, each given as a list of (interface, region, URL)."""
    catalog = [
        {
            "id": f"s{number}",
            "type": "config",
            "name": f"configdb{number}",
            "endpoints": [
                {"id": f"{number}-{url}", "interface": interface, "region": region, "region_id": region, "url": url}
                for interface, region, url in endpoints
            ],
        }
        for number, endpoints in enumerate(services)
    ]
    keystone = FakeKeystone(mock_http)

    def issue_token(request: object) -> tuple[int, dict[str, str], str]:
        status, headers, body = keystone.issue_token(request)
        payload = json.loads(body)
        payload["token"]["catalog"] = catalog
        return status, headers, json.dumps(payload)

    mock_http.replace(responses.CallbackResponse(responses.POST, f"{KEYSTONE}/auth/tokens", callback=issue_token))


FIRST_URL, SECOND_URL = "http://one.example/config", "http://other.example/config"


@pytest.mark.parametrize(
    ("services", "expected"),
    [
        ([[("public", "East", FIRST_URL), ("public", "West", SECOND_URL)]], "region 'West'"),
        ([[("public", "East", FIRST_URL)], [("public", "East", SECOND_URL)]], "service 'configdb1'"),
        ([[("public", "East", FIRST_URL)], [("public", "West", SECOND_URL)]], "region 'West'"),
    ],
)
def test_ambiguous_catalog_lists_the_endpoints(
    mock_http: responses.RequestsMock, services: list[list[Endpoint]], expected: str
) -> None:
    """With several matching endpoints, the error explains how to choose one."""
    serve_catalog(mock_http, *services)
    with pytest.raises(ConfigDBError) as caught:
        connect("catalog", environ=ENVIRON, fallback=lambda: pytest.fail("the fallback must not be used"))
    assert get_exit_code(caught.value) == ExitCode.CONFIGDB
    for word in (FIRST_URL, SECOND_URL, expected, "several public endpoints", "OS_REGION_NAME", "--configdb URL"):
        assert word in str(caught.value)


def test_region_selects_one_endpoint(mock_http: responses.RequestsMock) -> None:
    """Several entries with the same URL are not ambiguous."""
    serve_catalog(
        mock_http,
        [("public", "East", FIRST_URL), ("internal", "East", SECOND_URL), ("public", "West", SECOND_URL)],
        [("public", "East", f"{FIRST_URL}/"), ("admin", "East", SECOND_URL)],
    )
    with connect("catalog", environ={**ENVIRON, "OS_REGION_NAME": "East"}) as client:
        assert client.base_url == FIRST_URL
    with connect("catalog", environ={**ENVIRON, "OS_REGION_NAME": "West"}) as client:
        assert client.base_url == SECOND_URL


def test_fallback_is_used_without_an_endpoint(mock_http: responses.RequestsMock) -> None:
    FakeKeystone(mock_http, endpoint=None)
    with pytest.raises(NotFoundError, match=r"no public endpoint of type config.*--configdb URL"):
        connect("catalog", environ=ENVIRON)
    mock_http.get(f"{CONFIGDB}/components", json=[], headers={"Server-Product": "configdb-sync/1"})
    with connect("catalog", environ=ENVIRON, fallback=lambda: f"{CONFIGDB}/") as client:
        assert client.base_url == CONFIGDB
    with pytest.raises(NotFoundError, match="in region Mars"):
        connect("catalog", environ={**ENVIRON, "OS_REGION_NAME": "Mars"}, fallback=lambda: None)


@pytest.mark.parametrize("response", [{"status": 404, "json": {"message": "no"}}, {"status": 404, "body": "<html>"}])
def test_fallback_returning_404_counts_as_no_endpoint(mock_http: responses.RequestsMock, response: Any) -> None:
    FakeKeystone(mock_http, endpoint=None)
    mock_http.get("http://other.example/components", **response)
    with pytest.raises(NotFoundError, match=r"no public endpoint of type config.*http://other\.example"):
        connect("catalog", environ=ENVIRON, fallback=lambda: "http://other.example")


def test_rejected_token_is_renewed_once(mock_http: responses.RequestsMock) -> None:
    """Each call logs in again at most once after a 401."""
    keystone = FakeKeystone(mock_http)

    def respond(request: object) -> tuple[int, dict[str, str], str]:
        token = request.headers.get("X-Auth-Token")
        return (200 if token == "CANARY-2" else 401), {}, "[]"

    mock_http.add_callback(responses.GET, f"{CONFIGDB}/components", respond, content_type="application/json")
    with connect("catalog", environ=ENVIRON, timing=fake_timing()) as client:
        assert client.list_components() == []
        assert client.list_components() == []
        assert keystone.token_count == 2
        mock_http.add_callback(responses.GET, f"{CONFIGDB}/environments/5", lambda _: (401, {}, "{}"))
        with pytest.raises(AccessError) as caught:
            client.get_environment(5)
        assert keystone.token_count == 3
        assert "CANARY" not in str(caught.value)


def test_login_status_codes_map_to_error_types(mock_http: responses.RequestsMock) -> None:
    for status, error_type in (
        (401, AccessError),
        (403, AccessError),
        (500, UnavailableError),
        (418, UnexpectedResponseError),
    ):
        mock_http.reset()
        mock_http.get(KEYSTONE, json=DISCOVERY)
        mock_http.post(f"{KEYSTONE}/auth/tokens", json={"error": {"message": "CANARY-pw"}}, status=status)
        with pytest.raises(error_type, match=r"keystone\.example") as caught:
            connect("catalog", environ=ENVIRON)
        assert "CANARY" not in f"{caught.value!r}{caught.value}"


@pytest.mark.parametrize("url", ["http://127.0.0.1:1/v3", "http://127.0.0.1:1"])
def test_unreachable_keystone_raises_unavailable_error(url: str) -> None:
    """Without a version in the URL, the failure happens during version discovery."""
    with pytest.raises(UnavailableError, match=f"{url} cannot be reached"):
        connect("catalog", environ={**ENVIRON, "OS_AUTH_URL": url})


def test_endless_response_times_out(slow_server_url: str) -> None:
    with pytest.raises(UnavailableError, match="cannot be reached"):
        connect(
            "catalog", environ={**ENVIRON, "OS_AUTH_URL": slow_server_url}, limits=TransferLimits(read=5, total=0.3)
        )


@pytest.fixture
def slow_server_url() -> Iterator[str]:
    """The URL of a server that sends its response one byte at a time, forever."""
    stop = threading.Event()

    def send_spaces_forever(environ: object, start_response: object) -> Iterator[bytes]:
        start_response("200 OK", [("Content-Type", "application/json")])
        while not stop.wait(0.05):
            yield b" "

    server = make_server("127.0.0.1", 0, send_spaces_forever, threaded=True)
    server.log = lambda *_: None
    thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.05})
    thread.start()
    yield f"http://127.0.0.1:{server.server_port}/v3"
    stop.set()
    server.shutdown()
    thread.join()
    server.server_close()


def test_unusable_auth_types_are_rejected() -> None:
    with pytest.raises(SettingsError, match="unknown auth type 'nope'"):
        connect("catalog", environ={**ENVIRON, "OS_AUTH_TYPE": "nope"})
    with pytest.raises(SettingsError, match="no service catalog"):
        connect("catalog", environ={"OS_AUTH_URL": KEYSTONE, "OS_AUTH_TYPE": "none", "OS_ENDPOINT": "x"})


@pytest.mark.parametrize(
    ("unset_names", "expected"),
    [(["OS_PASSWORD"], "password"), (["OS_USERNAME", "OS_PASSWORD"], "username and password")],
)
def test_missing_credentials_are_reported_before_any_request(unset_names: list[str], expected: str) -> None:
    environ = {name: value for name, value in ENVIRON.items() if name not in unset_names}
    with responses.RequestsMock(), pytest.raises(SettingsError, match=f"missing {expected} "):
        connect("catalog", environ=environ)
