"""Keystone v2.0, which old Fuel masters run. Current releases dropped it, so it is mocked with ``responses``.

The responses follow Mitaka: status 300 for the version list, the token in the body, and one URL per interface in the
catalog.
"""

import json
import logging
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
import responses

from configdb_sync.configdb.client.connect import connect
from configdb_sync.errors import AccessError, NotFoundError, UnavailableError, UnexpectedResponseError
from tests.configdb.client.support import fake_timing

ROOT = "http://master.example:5000"
CONFIGDB = "http://configdb.example:8000/api/v1/config"
LOGIN = {"OS_USERNAME": "lcm", "OS_PASSWORD": "CANARY-pw", "OS_TENANT_NAME": "services", "OS_REGION_NAME": "RegionOne"}
V2 = {**LOGIN, "OS_AUTH_URL": f"{ROOT}/v2.0"}
UNVERSIONED = {**LOGIN, "OS_AUTH_URL": ROOT}


def build_version_document(number: str) -> dict[str, Any]:
    return {"id": f"v{number}", "status": "stable", "links": [{"rel": "self", "href": f"{ROOT}/v{number}/"}]}


class FakeKeystoneV2:
    """A Mitaka Keystone that offers ``versions`` and issues tokens valid for ``token_lifetime`` seconds."""

    def __init__(
        self, mock_http: responses.RequestsMock, *, token_lifetime: float = 3600, versions: tuple[str, ...] = ("2.0",)
    ) -> None:
        self.token_lifetime = token_lifetime
        self.login_bodies: list[dict[str, Any]] = []
        self.services = [("config", "RegionOne", CONFIGDB), ("config", "RegionTwo", f"{CONFIGDB}/two")]
        version_list = {"versions": {"values": [build_version_document(number) for number in versions]}}
        for root in (ROOT, f"{ROOT}/"):
            mock_http.get(root, json=version_list, status=300)
        for number in versions:
            for url in (f"{ROOT}/v{number}", f"{ROOT}/v{number}/"):
                mock_http.get(url, json={"version": build_version_document(number)})
        mock_http.add_callback(responses.POST, f"{ROOT}/v2.0/tokens", self.issue_token)

    def issue_token(self, request: Any) -> tuple[int, dict[str, str], str]:
        self.login_bodies.append(json.loads(request.body))
        expires_at = datetime.now(UTC) + timedelta(seconds=self.token_lifetime)
        token = {
            "id": f"CANARY-{len(self.login_bodies)}",
            "issued_at": "2026-01-01T00:00:00.000000",
            "expires": expires_at.strftime("%Y-%m-%dT%H:%M:%SZ"),
            "tenant": {"id": "t", "name": "services", "enabled": True},
        }
        catalog: dict[str, Any] = {}
        for service_type, region, url in self.services:
            service = catalog.setdefault(
                service_type, {"type": service_type, "name": "tuning-box", "endpoints": [], "endpoints_links": []}
            )
            urls = {"publicURL": url, "internalURL": f"{url}/internal", "adminURL": f"{url}/admin"}
            service["endpoints"].append({"region": region, "id": region, **urls})
        user = {"id": "u", "name": "lcm", "username": "lcm", "roles": [{"name": "admin"}], "roles_links": []}
        access = {"token": token, "serviceCatalog": list(catalog.values()), "user": user, "metadata": {}}
        return 200, {"Content-Type": "application/json"}, json.dumps({"access": access})


@pytest.fixture
def mock_http() -> Iterator[responses.RequestsMock]:
    with responses.RequestsMock(assert_all_requests_are_fired=False) as mock:
        yield mock


def serve_configdb(mock_http: responses.RequestsMock, *valid_tokens: str) -> list[str]:
    """Serve a ConfigDB that accepts only ``valid_tokens``, or any if none are given. Return the tokens it receives."""
    received_tokens: list[str] = []

    def respond(request: Any) -> tuple[int, dict[str, str], str]:
        if "X-Auth-Token" not in request.headers:
            # Over plain HTTP, the client first tries without a token.
            return 401, {}, ""
        received_tokens.append(request.headers["X-Auth-Token"])
        return (200 if not valid_tokens or received_tokens[-1] in valid_tokens else 401), {}, "[]"

    mock_http.add_callback(responses.GET, f"{CONFIGDB}/components", respond, content_type="application/json")
    return received_tokens


@pytest.mark.parametrize("environ", [V2, UNVERSIONED, {**UNVERSIONED, "OS_DEFAULT_DOMAIN_NAME": "Default"}])
def test_password_login_returns_token_and_endpoint(
    mock_http: responses.RequestsMock, environ: dict[str, str], caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG, "configdb_sync")
    keystone = FakeKeystoneV2(mock_http)
    received_tokens = serve_configdb(mock_http)
    with connect("catalog", environ=environ) as client:
        assert client.list_components() == []
        assert client.base_url == CONFIGDB
    credentials = {"username": "lcm", "password": "CANARY-pw"}
    assert keystone.login_bodies == [{"auth": {"passwordCredentials": credentials, "tenantName": "services"}}]
    assert received_tokens == ["CANARY-1"]
    assert f"POST {ROOT}/v2.0/tokens: 200, " in caplog.text
    assert "CANARY" not in caplog.text


@pytest.mark.parametrize(
    ("variables", "expected_url"),
    [
        ({}, CONFIGDB),
        ({"OS_REGION_NAME": "RegionTwo"}, f"{CONFIGDB}/two"),
        ({"OS_INTERFACE": "internal"}, f"{CONFIGDB}/internal"),
        ({"OS_ENDPOINT_TYPE": "adminURL", "OS_REGION_NAME": "RegionTwo"}, f"{CONFIGDB}/two/admin"),
    ],
)
def test_region_and_interface_select_the_endpoint(
    mock_http: responses.RequestsMock, variables: dict[str, str], expected_url: str
) -> None:
    FakeKeystoneV2(mock_http)
    with connect("catalog", environ=V2 | variables) as client:
        assert client.base_url == expected_url


def test_missing_endpoint_falls_back_to_nailgun(mock_http: responses.RequestsMock) -> None:
    keystone = FakeKeystoneV2(mock_http)
    keystone.services = [("compute", "RegionOne", "http://nova.example")]
    with pytest.raises(NotFoundError, match="no public endpoint of type config"):
        connect("catalog", environ=V2)
    fallback_url = "http://master.example:8000/api/v1/config"
    mock_http.get(f"{fallback_url}/components", json=[], headers={"Server-Product": "configdb-sync/1"})
    with connect("catalog", environ=V2, fallback=lambda: fallback_url) as client:
        assert client.base_url == fallback_url


def test_a_token_about_to_expire_is_renewed_before_it_is_sent(mock_http: responses.RequestsMock) -> None:
    keystone = FakeKeystoneV2(mock_http, token_lifetime=10)
    received_tokens = serve_configdb(mock_http)
    with connect("catalog", environ=V2) as client:
        for _ in range(2):
            assert client.list_components() == []
    login_count = len(keystone.login_bodies)
    assert received_tokens == [f"CANARY-{login_count - 1}", f"CANARY-{login_count}"]


def test_rejected_token_is_renewed(mock_http: responses.RequestsMock) -> None:
    keystone = FakeKeystoneV2(mock_http)
    received_tokens = serve_configdb(mock_http, "CANARY-2")
    with connect("catalog", environ=V2, timing=fake_timing()) as client:
        assert client.list_components() == []
        assert client.list_components() == []
    assert received_tokens == ["CANARY-1", "CANARY-2", "CANARY-2"]
    assert len(keystone.login_bodies) == 2


def test_v3_is_preferred_over_v2(mock_http: responses.RequestsMock) -> None:
    keystone = FakeKeystoneV2(mock_http, versions=("3", "2.0"))
    login_bodies: list[Any] = []

    def issue_token(request: Any) -> tuple[int, dict[str, str], str]:
        login_bodies.append(json.loads(request.body))
        return 401, {}, "{}"

    mock_http.add_callback(responses.POST, f"{ROOT}/v3/auth/tokens", issue_token)
    with pytest.raises(AccessError):
        connect("catalog", environ=UNVERSIONED)
    assert keystone.login_bodies == []
    # A login that names no domain means the default one.
    assert login_bodies[0]["auth"]["identity"]["password"]["user"]["domain"] == {"id": "default"}
    assert login_bodies[0]["auth"]["scope"]["project"] == {"name": "services", "domain": {"id": "default"}}


def test_versioned_url_works_without_discovery(mock_http: responses.RequestsMock) -> None:
    FakeKeystoneV2(mock_http, versions=())
    mock_http.get(f"{ROOT}/v2.0", status=404)
    with connect("catalog", environ=V2) as client:
        assert client.base_url == CONFIGDB


def test_user_domain_is_rejected_on_v2(mock_http: responses.RequestsMock) -> None:
    keystone = FakeKeystoneV2(mock_http)
    with pytest.raises(UnexpectedResponseError, match=r"offers no version .*OS_DEFAULT_DOMAIN") as caught:
        connect("catalog", environ={**UNVERSIONED, "OS_USER_DOMAIN_NAME": "Default"})
    assert keystone.login_bodies == []
    assert "CANARY" not in str(caught.value)


@pytest.mark.parametrize(("status", "error_type"), [(401, AccessError), (403, AccessError), (503, UnavailableError)])
def test_login_status_codes_map_to_error_types(
    mock_http: responses.RequestsMock, status: int, error_type: type[Exception]
) -> None:
    FakeKeystoneV2(mock_http)
    mock_http.replace(responses.POST, f"{ROOT}/v2.0/tokens", status=status, json={"error": {"message": "CANARY-pw"}})
    with pytest.raises(error_type, match=r"master\.example:5000/v2\.0") as caught:
        connect("catalog", environ=V2)
    assert "CANARY" not in f"{caught.value!r}{caught.value}"
