"""Keystone authentication: users, projects, the token cache, revoked tokens and outages."""

import os
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
import requests

from configdb_sync.basics.common.clock import Clock, SystemClock
from configdb_sync.infrastructure.keystone.clouds import Cloud
from configdb_sync.infrastructure.web import keystone_access as access
from configdb_sync.infrastructure.web.access import Caller
from configdb_sync.infrastructure.web.errors import HTTPError
from tests.peers import keystone as peer
from tests.support.clocks import ManualClock
from tests.support.configdb_server import NODE
from tests.support.service import create_sample_environment, run_configdb_server
from tests.support.waiting import wait_until


def get_environ_without_credentials() -> dict[str, str]:
    return {name: value for name, value in os.environ.items() if not name.startswith("OS_")}


def create_stubbed_access(
    monkeypatch: pytest.MonkeyPatch, identity_headers: dict[str, Any], clock: Clock, **login: str
) -> access.KeystoneAccess:
    """Return a ``KeystoneAccess`` whose middleware is a stub that adds ``identity_headers`` to the request."""

    def middleware(environ: dict[str, Any], start_response: Any) -> list[bytes]:
        environ[access._FORWARDED_KEY].append({**environ, **identity_headers})
        start_response("204 No Content", [])
        return []

    monkeypatch.setattr(access, "_create_middleware", lambda _login, _name: middleware)
    cloud = Cloud("password", {"auth_url": "http://keystone/v3", **login})
    return access.KeystoneAccess(cloud, ("admin", "4f1c"), clock, name="x")


def authenticate(monkeypatch: pytest.MonkeyPatch, identity_headers: dict[str, str]) -> Caller:
    keystone_access = create_stubbed_access(monkeypatch, identity_headers, SystemClock())
    return keystone_access.authenticate({"HTTP_X_AUTH_TOKEN": "t", "HTTP_X_USER_NAME": "forged"})


def build_identity_headers(roles: str, name: str = "zo\u00eb") -> dict[str, str]:
    """Return the WSGI variables for a valid token."""
    return {"HTTP_X_IDENTITY_STATUS": "Confirmed", "HTTP_X_USER_NAME": name, "HTTP_X_ROLES": roles}


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:'cgi' is deprecated")  # WebOb imports it.
@pytest.mark.parametrize("name", ["zo\u00eb", "zo\u00c3\u00ab", "\u0416\u0443\u043a"])
def test_real_middleware_passes_names_unchanged(monkeypatch: pytest.MonkeyPatch, name: str) -> None:
    user = {"id": "1", "name": name, "domain": {"id": "default", "name": "Default"}}
    token = {"user": user, "project": user, "expires_at": "2999-01-01T00:00:00Z", "methods": ["password"]}
    monkeypatch.setattr("keystonemiddleware.auth_token.AuthProtocol.fetch_token", lambda *_, **__: {"token": token})
    cloud = Cloud("password", {"auth_url": "http://127.0.0.1:1/v3", "username": "service", "password": "secret"})
    keystone_access = access.KeystoneAccess(cloud, (), SystemClock(), name="names")
    assert keystone_access.authenticate({"HTTP_X_AUTH_TOKEN": "t"}).name == name


def test_caller_has_the_users_name_and_roles(monkeypatch: pytest.MonkeyPatch) -> None:
    caller = authenticate(monkeypatch, build_identity_headers("member, Admin"))
    assert (caller.name, caller.roles) == ("zo\u00eb", frozenset({"member", "admin"}))
    assert authenticate(monkeypatch, {**build_identity_headers("admin", ""), "HTTP_X_USER_ID": "abc"}).name == "abc"


@pytest.mark.parametrize("token", [" t", "t\xe9"])
def test_token_that_is_no_valid_header_is_not_sent_to_keystone(monkeypatch: pytest.MonkeyPatch, token: str) -> None:
    keystone_access = create_stubbed_access(monkeypatch, build_identity_headers("admin"), SystemClock())
    with pytest.raises(HTTPError) as exc_info:
        keystone_access.authenticate({"HTTP_X_AUTH_TOKEN": token})
    assert exc_info.value.status == 401


def test_second_token_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    keystone_access = create_stubbed_access(monkeypatch, build_identity_headers("admin"), SystemClock())
    with pytest.raises(HTTPError) as caught:
        keystone_access.authenticate({"HTTP_X_AUTH_TOKEN": "t", "HTTP_AUTHORIZATION": "Bearer other"})
    assert caught.value.status == 400


@pytest.mark.parametrize(("token_lifetime", "cache_seconds"), [(3600, access.TOKEN_CACHE_SECONDS), (3, 3)])
def test_token_is_cached_briefly_and_never_past_its_expiry(
    monkeypatch: pytest.MonkeyPatch, token_lifetime: int, cache_seconds: float
) -> None:
    clock = ManualClock()
    expires_at = clock.now() + timedelta(seconds=token_lifetime)
    headers = {
        **build_identity_headers("admin", "before"),
        "keystone.token_info": {"token": {"expires_at": expires_at.isoformat()}},
    }
    keystone_access = create_stubbed_access(monkeypatch, headers, clock)
    environ = {"HTTP_X_AUTH_TOKEN": "t"}
    keystone_access.authenticate(environ)
    headers["HTTP_X_USER_NAME"] = "after"
    clock.advance(cache_seconds - 0.5)
    assert keystone_access.authenticate(environ).name == "before"
    clock.advance(1)
    assert keystone_access.authenticate(environ).name == "after"


def test_missing_token_returns_401(monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(HTTPError) as exc_info:
        create_stubbed_access(monkeypatch, {}, SystemClock()).authenticate(build_identity_headers("admin"))
    assert exc_info.value.status == 401
    assert exc_info.value.headers == (("WWW-Authenticate", 'Keystone uri="http://keystone/v3"'),)


def test_unconfirmed_token_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(HTTPError) as exc_info:
        authenticate(monkeypatch, {**build_identity_headers("admin"), "HTTP_X_IDENTITY_STATUS": "Invalid"})
    assert exc_info.value.status == 503


@pytest.mark.parametrize(
    ("login", "project", "expected"),
    [
        ({}, ("1", "admin", "default", "Default"), True),
        ({}, ("1", "admin", "2", "customer"), False),
        ({}, ("1", "blue", "default", "Default"), False),
        ({}, ("4f1c", "blue", "2", "customer"), True),
        ({}, (None, None, None, None), False),
        ({"project_name": "service"}, ("1", "service", "default", "Default"), True),
        ({"project_name": "service"}, ("1", "service", "2", "customer"), False),
        ({"project_id": "1"}, ("1", "service", "2", "customer"), True),
        ({"project_domain_name": "default"}, ("1", "admin", "default", "Default"), True),
        ({"default_domain_name": "fuel"}, ("1", "admin", "2", "fuel"), True),
        ({"default_domain_name": "fuel"}, ("1", "admin", "default", "Default"), False),
    ],
)
def test_operator_project_is_named_by_id_or_within_the_logins_domain(
    monkeypatch: pytest.MonkeyPatch, login: dict[str, str], project: tuple[str | None, ...], expected: bool
) -> None:
    """Project names repeat across domains, and Keystone calls every project an admin project by default."""
    names = (f"HTTP_X_PROJECT_{name}" for name in ("ID", "NAME", "DOMAIN_ID", "DOMAIN_NAME"))
    headers = build_identity_headers("admin") | dict(zip(names, project, strict=True))
    keystone_access = create_stubbed_access(
        monkeypatch, headers | {"HTTP_X_IS_ADMIN_PROJECT": "True"}, SystemClock(), **login
    )
    assert keystone_access.authenticate({"HTTP_X_AUTH_TOKEN": "t"}).is_operator_project is expected


def test_roles_are_enforced_and_revoked_tokens_rejected_with_real_keystone(
    keystone: peer.Keystone, tmp_path: Path
) -> None:
    keystone.add_user("reader", "reader-password", "auditor")
    keystone.add_user("nobody", "nobody-password", "member")
    # The service's credentials come from the settings file, as for any other command.
    arguments = [*peer.AUTH_OPTIONS, "--read-role", "auditor", "--state", str(tmp_path / "state")]
    arguments += ["--settings", str(keystone.write_settings(tmp_path / "settings.yaml"))]
    environ = get_environ_without_credentials()
    with run_configdb_server(*arguments, environ=environ, setup=peer.SHORT_TOKEN_CACHE) as (url, _):
        admin_headers = {"X-Auth-Token": keystone.issue_token(), "X-Configdb-Author": "someone%20else"}
        create_sample_environment(url, admin_headers)
        assert requests.put(f"{url}{NODE}/values", json={"a": 1}, headers=admin_headers, timeout=60).status_code == 204
        history = requests.get(f"{url}{NODE}/values/history", headers=admin_headers, timeout=60).json()
        assert [entry["author"] for entry in history] == ["admin"]

        def get_status(method: str, headers: dict[str, str]) -> int:
            response = requests.request(method, f"{url}{NODE}/values", json={"a": 1}, headers=headers, timeout=60)
            if response.status_code >= 400:
                assert set(response.json()) == {"msg", "message", "status"}
                assert response.headers["Server-Product"].startswith("configdb-sync/")
            return response.status_code

        forged_headers = {"X-Identity-Status": "Confirmed", "X-Roles": "admin", "X-User-Name": "admin"}
        for headers in ({}, {"X-Auth-Token": "gAAAA"}, forged_headers, {"X-Auth-Token": "gAAAA", **forged_headers}):
            assert get_status("GET", headers) == 401
        reader_headers = {"X-Auth-Token": keystone.issue_token("reader", "reader-password")}
        assert (get_status("GET", reader_headers), get_status("PUT", reader_headers)) == (200, 403)
        member_headers = {"X-Auth-Token": keystone.issue_token("nobody", "nobody-password"), **forged_headers}
        assert (get_status("GET", member_headers), get_status("PUT", member_headers)) == (403, 403)
        # A revoked token is rejected once it has expired from every worker's cache.
        keystone.revoke(reader_headers["X-Auth-Token"])
        wait_until(lambda: [get_status("GET", reader_headers) for _ in range(6)] == [401] * 6, 60)
        assert get_status("GET", admin_headers) == 200


@pytest.mark.slow
def test_keystone_outage_returns_503(tmp_path: Path) -> None:
    environ = get_environ_without_credentials() | peer.Keystone("http://127.0.0.1:1/v3", tmp_path).environ
    with run_configdb_server("--auth", "keystone", "--state", str(tmp_path / "state"), environ=environ) as (url, _):
        response = requests.get(url + "/components", headers={"X-Auth-Token": "x" * 32}, timeout=60)
        assert response.status_code == 503
        assert response.json()["status"] == 503
        assert response.headers["Retry-After"] == "5"
        assert requests.get(url + "/components", timeout=60).status_code == 401
