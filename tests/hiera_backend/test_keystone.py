"""The backend gets Keystone tokens by password, caches them, and renews them when necessary."""

import json
import os
import time
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import requests

from tests.basics.hiera.ruby_oracle import encode_ruby_value
from tests.hiera_backend import fake_keystone
from tests.hiera_backend.backend import Driver, write_settings
from tests.hiera_backend.fake_keystone import PASSWORD, FakeKeystone
from tests.hiera_backend.lookup_node import EXPECTED_DATA, FIRST_RUN_REQUESTS, LookupNode
from tests.hiera_backend.servers import Server
from tests.peers import keystone as peer
from tests.support.command_line import CommandLine
from tests.support.service import create_sample_environment, run_configdb_server


@pytest.fixture
def keystone(server: Server) -> Iterator[FakeKeystone]:
    """A Keystone whose tokens ConfigDB accepts, and whose catalog lists ConfigDB."""
    with fake_keystone.run_fake_keystone() as fake:
        fake.endpoint = f"{server.url}/"
        server.is_authorized = fake.has_valid_token
        yield fake


def build_settings(keystone: FakeKeystone, **changes: Any) -> dict[str, Any]:
    """Return the backend's settings for logging in to ``keystone``. ``changes`` replace values of the login."""
    credentials = {"auth_url": keystone.url, "username": "reader", "password": PASSWORD, "project": "services"}
    credentials |= {"user_domain": "fuel", "project_domain": "fuel"}
    return {"auth": "keystone", "login": {**credentials, "region": "RegionOne", **changes}}


@pytest.fixture
def node(ruby: Driver, keystone: FakeKeystone, tmp_path: Path) -> LookupNode:
    return LookupNode(ruby, tmp_path / "node", **build_settings(keystone))


@pytest.mark.slow
def test_token_is_cached_in_a_private_file_and_reused_by_later_runs(
    node: LookupNode, keystone: FakeKeystone, server: Server
) -> None:
    for elapsed in (0, 400, 800):
        assert node.get_data(elapsed=elapsed) == EXPECTED_DATA
        node.start_new_run()
    ((login_path, login_body),) = keystone.logins
    assert login_path == "/v3/auth/tokens"
    assert login_body["auth"]["scope"]["project"] == {"name": "services", "domain": {"name": "fuel"}}
    token_files = [path for path in (node.directory / "cache").iterdir() if path.name.startswith("token-")]
    assert [path.stat().st_mode & 0o777 for path in token_files] == [0o600]
    assert PASSWORD not in token_files[0].read_text()


@pytest.mark.slow
def test_token_is_renewed_before_it_expires(node: LookupNode, keystone: FakeKeystone) -> None:
    keystone.token_lifetime_seconds = 1000
    node.get_data()
    node.get_data(elapsed=960)
    assert len(keystone.logins) == 1
    node.get_data(elapsed=1300)
    assert len(keystone.logins) == 2
    node.start_new_run()
    keystone.valid_tokens.clear()
    assert node.get_data(elapsed=3000) == EXPECTED_DATA
    assert len(keystone.logins) == 3


def test_revoked_token_is_renewed(node: LookupNode, keystone: FakeKeystone, server: Server) -> None:
    node.get_data()
    keystone.valid_tokens.clear()
    server.requests.clear()
    assert node.get_data(elapsed=400) == EXPECTED_DATA
    assert [status for _, status in server.requests] == [401, 304, 304]
    assert len(keystone.logins) == 2


def test_rejected_token_is_retried_only_once(node: LookupNode, keystone: FakeKeystone, server: Server) -> None:
    server.is_authorized = lambda environ: False
    response = node.look_up()
    assert "HTTP 401" in response["message"]
    assert len(server.requests) == 2
    assert "CANARY" not in json.dumps(response)


@pytest.mark.parametrize("suffix", ["", "/", "/v3", "/v3/", "/v2.0"])
def test_auth_url_may_include_a_version(
    ruby: Driver, keystone: FakeKeystone, server: Server, tmp_path: Path, suffix: str
) -> None:
    assert (
        LookupNode(ruby, tmp_path / "n", **build_settings(keystone, auth_url=keystone.url + suffix)).get_data()
        == EXPECTED_DATA
    )
    assert [path for path, _ in keystone.logins] == ["/v3/auth/tokens"]


def test_v2_is_used_if_keystone_has_no_v3(node: LookupNode, keystone: FakeKeystone, server: Server) -> None:
    keystone.versions = ("v2.0",)
    assert node.get_data() == EXPECTED_DATA
    assert [path for path, _ in keystone.logins] == ["/v3/auth/tokens", "/v2.0/tokens"]
    _, v2_login_body = keystone.logins[-1]
    assert v2_login_body["auth"]["tenantName"] == "services"
    assert server.pop_paths() == FIRST_RUN_REQUESTS


@pytest.mark.parametrize(
    ("version", "changes", "account"),
    [
        ("v3", {"password": "CANARY-wrong"}, "reader (domain fuel) for project services (domain fuel)"),
        ("v3", {"user_domain": None}, "reader (domain Default) for project services (domain fuel)"),
        ("v3", {"project_domain": "ldap"}, "reader (domain fuel) for project services (domain ldap)"),
        ("v3", {"username": "nobody", "project": None}, "nobody (domain fuel)"),
        ("v2.0", {"project": "other"}, "reader for project other"),
    ],
)
def test_rejected_login_error_names_the_user_and_project_but_not_the_password(
    ruby: Driver, keystone: FakeKeystone, tmp_path: Path, version: str, changes: dict[str, Any], account: str
) -> None:
    keystone.versions = (version,)
    response = LookupNode(ruby, tmp_path / "n", **build_settings(keystone, **changes)).look_up()
    assert response["error"] == "UnavailableError"
    assert f"user {account};" in response["message"]
    assert "CANARY" not in json.dumps(response)


def test_url_setting_takes_precedence_over_the_catalog(
    ruby: Driver, keystone: FakeKeystone, server: Server, tmp_path: Path
) -> None:
    keystone.endpoint = "http://127.0.0.1:9/"
    assert LookupNode(ruby, tmp_path / "n", url=server.url, **build_settings(keystone)).get_data() == EXPECTED_DATA


def test_fallback_url_is_used_if_the_catalog_has_no_endpoint(
    ruby: Driver, keystone: FakeKeystone, server: Server, tmp_path: Path
) -> None:
    keystone.endpoint = None
    response = LookupNode(ruby, tmp_path / "a", **build_settings(keystone)).look_up()
    assert "no endpoint of type config" in response["message"]
    assert (
        LookupNode(ruby, tmp_path / "b", fallback_url=server.url, **build_settings(keystone)).get_data()
        == EXPECTED_DATA
    )


SECOND_URL = "http://127.0.0.1:9/second"


@pytest.mark.parametrize("version", ["v3", "v2.0"])
def test_several_matching_endpoints_are_an_error_that_lists_them(
    ruby: Driver, keystone: FakeKeystone, server: Server, tmp_path: Path, version: str
) -> None:
    """The catalog has several ConfigDB services, or one in several regions."""
    keystone.versions = (version,)
    keystone.extra_endpoints = [{"region": "RegionOne", "url": SECOND_URL}]
    response = LookupNode(ruby, tmp_path / "services", **build_settings(keystone)).look_up()
    assert response["error"] == "UnavailableError"
    assert f"{server.url}, {SECOND_URL}" in response["message"]
    keystone.extra_endpoints = [{"region": "Far", "url": SECOND_URL}]
    response = LookupNode(ruby, tmp_path / "regions", **build_settings(keystone, region=None)).look_up()
    assert "several endpoints" in response["message"]
    assert SECOND_URL in response["message"]
    assert LookupNode(ruby, tmp_path / "chosen", **build_settings(keystone)).get_data() == EXPECTED_DATA
    assert (
        LookupNode(ruby, tmp_path / "set", url=server.url, **build_settings(keystone, region=None)).get_data()
        == EXPECTED_DATA
    )


def test_duplicate_endpoint_is_not_ambiguous(node: LookupNode, keystone: FakeKeystone, server: Server) -> None:
    keystone.extra_endpoints = [{"region": "RegionOne", "url": server.url}]
    assert node.get_data() == EXPECTED_DATA


def test_cached_data_is_used_if_endpoints_are_ambiguous(node: LookupNode, keystone: FakeKeystone) -> None:
    node.get_data()
    keystone.valid_tokens.clear()
    keystone.extra_endpoints = [{"region": "RegionOne", "url": SECOND_URL}]
    node.start_new_run()
    response = node.look_up(elapsed=4000)
    assert response["ok"] == EXPECTED_DATA
    assert any("several endpoints" in warning for warning in response["warnings"])


@pytest.mark.parametrize(
    "url", ["file:///etc/passwd", "http://a:CANARY@b/", "http://h/?CANARY", "CANARY", "http://h\n/"]
)
def test_invalid_catalog_url_is_rejected(node: LookupNode, keystone: FakeKeystone, url: str) -> None:
    keystone.endpoint = url
    response = node.look_up()
    assert response["error"] == "UnavailableError"
    assert "invalid URL" in response["message"]
    assert "CANARY" not in response["message"]


JSON_HEADERS = [("Content-Type", "application/json")]


@pytest.mark.parametrize(
    ("status", "headers", "body", "reason"),
    [
        ("500 X", JSON_HEADERS, b"CANARY", "HTTP 500"),
        ("302 X", [("Location", "http://127.0.0.1:9/CANARY")], b"", "HTTP 302"),
        ("201 X", JSON_HEADERS, b"<CANARY>", "invalid JSON"),
        ("201 X", JSON_HEADERS, b"[]", "not an object"),
        ("201 X", JSON_HEADERS, b"{}", "without a token"),
        ("201 X", JSON_HEADERS, b'{"token": {"expires_at": "2030-01-01T00:00:00Z"}}', "without a token"),
        ("201 X", [("X-Subject-Token", "t")], b'{"token": {"expires_at": "CANARY"}}', "expiration time"),
        ("201 X", [("X-Subject-Token", "t")], b'{"token": 5}', "without a token"),
        ("201 X", [("X-Subject-Token", "t")], b'{"token": ["CANARY"]}', "without a token"),
        ("201 X", [("X-Subject-Token", "")], b'{"token": {"expires_at": "2030-01-01"}}', "Keystone returned"),
        ("201 X", [("X-Subject-Token", "two words")], b'{"token": {"expires_at": "2030-01-01"}}', "invalid token"),
    ],
)
def test_invalid_keystone_response_is_rejected(
    node: LookupNode, keystone: FakeKeystone, status: str, headers: list[tuple[str, str]], body: bytes, reason: str
) -> None:
    keystone.queued_responses = [(status, headers, body)]
    response = node.look_up()
    assert response["error"] == "UnavailableError"
    assert reason in response["message"]
    assert "CANARY" not in json.dumps(response)


def test_cached_data_is_used_during_a_keystone_outage(node: LookupNode, keystone: FakeKeystone, server: Server) -> None:
    node.get_data()
    keystone.valid_tokens.clear()
    keystone.queued_responses = [("503 X", [], b"")] * 9
    response = node.look_up(elapsed=400)
    assert response["ok"] == EXPECTED_DATA
    (warning,) = response["warnings"]
    assert "Keystone returned HTTP 503" in warning
    assert "using cached data" in warning


@pytest.mark.long
def test_lookup_works_with_a_real_keystone(ruby: Driver, real_keystone: peer.Keystone, tmp_path: Path) -> None:
    """A user who is confined to one environment finds ConfigDB in the catalog, and renews its tokens."""
    token_seconds = 20  # A token must outlast the request that it was fetched for, also on a busy machine.
    # Keystone is shared with the run on the other Ruby, so the user and the region need names of their own.
    username, region = f"hiera-reader-{uuid.uuid4().hex}", f"hiera-{uuid.uuid4().hex}"
    arguments = ["--auth", "keystone", "--state", str(tmp_path / "state")]
    settings_options = ["--settings", str(real_keystone.write_settings(tmp_path / "settings.yaml"))]
    environ = {name: value for name, value in os.environ.items() if not name.startswith("OS_")}
    with (
        run_configdb_server(*arguments, *settings_options, environ=environ) as (url, _),
        real_keystone.serve_with_expiration(token_seconds) as short_lived_keystone,
    ):
        headers = {"X-Auth-Token": real_keystone.issue_token()}
        create_sample_environment(url, headers)
        path = f"{url}/environments/5/cluster/a/nodes/1/resources/globals/values"
        requests.put(path, json={"debug": True}, headers=headers, timeout=60).raise_for_status()
        real_keystone.request("POST", "/regions", {"region": {"id": region}})
        user_options = [
            "--user",
            username,
            "--user-role",
            "configdb-node-5",
            "--project",
            "admin",
            "--password-file",
            "-",
        ]
        command = ["admin", "keystone", "register", "--url", url, "--region", region, *user_options, *settings_options]
        assert CommandLine(tmp_path / "state")(*command, stdin="CANARY-reader\n").code == 0
        credentials = {
            "auth_url": short_lived_keystone.url,
            "username": username,
            "password": "CANARY-reader",
            "project": "admin",
        }
        login_values = {**credentials, "region": region}
        file = write_settings(tmp_path / "n", auth="keystone", login=login_values, levels="cluster=a,nodes=1")
        request = {"settings": str(file), "session": "real", "levels": ["globals"]}
        assert ruby.ok("data", **request) == [encode_ruby_value({"debug": True})]
        time.sleep(token_seconds + 1)
        response = ruby("data", elapsed=400, **request)
        assert (response["ok"], response["warnings"]) == ([encode_ruby_value({"debug": True})], [])
