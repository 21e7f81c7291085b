"""Logging in to Nailgun through Keystone."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest
import responses

from configdb_sync.basics.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.errors import AccessError, SettingsError, UnavailableError, UnexpectedResponseError
from configdb_sync.fuel.nailgun.connect import connect
from configdb_sync.infrastructure.http.session import RetryPolicy
from configdb_sync.infrastructure.keystone import authentication
from tests.configdb.client.support import fake_timing
from tests.fuel.nailgun.conftest import create_small_nailgun
from tests.infrastructure.keystone.fake import ENVIRON, KEYSTONE, FakeKeystone
from tests.peers import keystone as peer_keystone
from tests.support.nailgun import Nailgun
from tests.support.tokens import FixedToken

NAILGUN = "https://master.example:8443"
POLICY = RetryPolicy(attempts=1)


@pytest.fixture
def mock_http() -> Iterator[responses.RequestsMock]:
    with responses.RequestsMock(assert_all_requests_are_fired=False) as mock:
        mock.add_callback(
            responses.GET, f"{NAILGUN}/api/version", respond_to_version_request, content_type="application/json"
        )
        yield mock


def respond_to_version_request(request: object) -> tuple[int, dict[str, str], str]:
    has_token = "X-Auth-Token" in request.headers
    return (200, {}, '{"release": "9.0", "auth_required": true}') if has_token else (401, {}, "Authentication required")


def log_in_and_count_nodes(environ: dict[str, str]) -> int:
    with connect(NAILGUN, environ=environ, policy=POLICY, timing=fake_timing()) as client:
        return len(client.list_nodes(5))


def test_keystone_token_is_used_and_renewed_when_revoked(mock_http: responses.RequestsMock) -> None:
    keystone = FakeKeystone(mock_http)
    tokens: list[str] = []

    def accept_only_second_token(request: object) -> tuple[int, dict[str, str], str]:
        tokens.append(request.headers.get("X-Auth-Token"))
        is_valid = tokens[-1] == "CANARY-2"
        return (200, {}, body) if is_valid else (401, {}, "{}")

    body = json.dumps(create_small_nailgun().nodes)
    mock_http.add_callback(
        responses.GET, f"{NAILGUN}/api/nodes", accept_only_second_token, content_type="application/json"
    )
    assert log_in_and_count_nodes(ENVIRON) == 3
    assert tokens == ["CANARY-1", "CANARY-2"]
    assert keystone.token_count == 2


def test_rejected_login_is_reported_as_a_keystone_error(mock_http: responses.RequestsMock) -> None:
    mock_http.get(KEYSTONE, json={})
    mock_http.post(f"{KEYSTONE}/auth/tokens", status=401, json={})
    with pytest.raises(AccessError, match=r"^Keystone .* refused the login") as caught:
        log_in_and_count_nodes(ENVIRON)
    assert "CANARY" not in str(caught.value)


def test_unavailable_keystone_is_reported_as_a_keystone_error(mock_http: responses.RequestsMock) -> None:
    mock_http.get(KEYSTONE, status=503)
    mock_http.post(f"{KEYSTONE}/auth/tokens", status=503)
    with pytest.raises(UnavailableError, match=r"^Keystone"):
        log_in_and_count_nodes(ENVIRON)


def test_keystone_on_nailguns_host_uses_the_same_ca_file(
    mock_http: responses.RequestsMock, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The login sends the password, so the settings for verifying TLS must reach it too."""
    ca_file = tmp_path / "ca.pem"
    ca_file.touch()
    trust_settings: list[dict[str, object]] = []

    def create_keystone_session(
        environ: object, *, default_ca: Path | None, ignore_hostname: bool, limits: object
    ) -> FixedToken:
        trust_settings.append({"ca": default_ca, "ignore_hostname": ignore_hostname})
        return FixedToken("CANARY")

    monkeypatch.setattr(authentication, "create_keystone_session", create_keystone_session)
    for url in ("https://master.example:8443/keystone/v3", "https://elsewhere.example:5000/v3"):
        environ = ENVIRON | {"OS_AUTH_URL": url}
        with connect(NAILGUN, environ=environ, ca_file=ca_file) as client:
            client.get_version()
        with connect(NAILGUN, environ=environ, master_certificate=ca_file) as client:
            client.get_version()
    assert trust_settings == [
        {"ca": ca_file, "ignore_hostname": False},  # same host, with a CA file
        {"ca": ca_file, "ignore_hostname": True},  # same host, with the master's certificate
        {"ca": None, "ignore_hostname": False},  # another host always uses the system CAs
        {"ca": None, "ignore_hostname": False},
    ]


KEYSTONE_PATHS = ("/keystone", "/keystone/", "/keystone/v3", "/keystone/v3/", "/keystone/v2.0")


@pytest.mark.parametrize("path", [*KEYSTONE_PATHS, None])
def test_configured_auth_url_is_used_instead_of_the_advertised_one(nailgun: Nailgun, path: str | None) -> None:
    """This holds for v3 and v2.0 on all releases. The default is the Keystone behind Nailgun's web server."""
    environ = {**nailgun.login, "OS_AUTH_URL": f"{nailgun.url}{path}"}
    if path is None:
        del environ["OS_AUTH_URL"]
    with connect(nailgun.url, environ=environ, policy=POLICY, timing=fake_timing()) as client:
        assert client.get_version().auth_required
        assert client.list_nodes(nailgun.env)
        client.get_cluster(nailgun.env)
    token_path = "/v2.0/tokens" if path and "v2.0" in path else "/v3/auth/tokens"
    assert [login_path for login_path, _ in nailgun.keystone.logins] == [token_path], (
        "all requests must share one login"
    )
    # Only the first request, which detects whether a login is required, has no token.
    assert [token is None for _, token in nailgun.requests] == [True, False, False, False]


def test_login_falls_back_to_v2(nailgun: Nailgun) -> None:
    nailgun.keystone.versions = ("v2.0",)
    environ = {**nailgun.login, "OS_AUTH_URL": f"{nailgun.url}/keystone"}
    with connect(nailgun.url, environ=environ, policy=POLICY, timing=fake_timing()) as client:
        assert client.list_nodes(nailgun.env)
    assert [login_path for login_path, _ in nailgun.keystone.logins] == ["/v2.0/tokens"]


WRONG_LOGINS = {
    "user": ({"OS_USERNAME": "nobody"}, r"user nobody in .*domain .*: the user or the password is wrong"),
    "password": ({"OS_PASSWORD": "CANARY-x"}, r"user admin in .*domain .*: the user or the password is wrong"),
    "project": ({"OS_PROJECT_NAME": "none"}, r"user admin in .* to project none in .*: the password is correct"),
}


@pytest.mark.parametrize("case", WRONG_LOGINS)
@pytest.mark.parametrize("version", ["v3", "v2.0"])
def test_login_error_names_the_wrong_credential(small_nailgun: Nailgun, case: str, version: str) -> None:
    """If only the project is wrong, an unscoped login still succeeds, which identifies that case."""
    changes, pattern = WRONG_LOGINS[case]
    environ = {**small_nailgun.login, "OS_AUTH_URL": f"{small_nailgun.url}/keystone/{version}", **changes}
    with (
        connect(small_nailgun.url, environ=environ, policy=POLICY, timing=fake_timing()) as client,
        pytest.raises(AccessError, match=pattern) as caught,
    ):
        client.list_nodes(5)
    assert "CANARY" not in str(caught.value)
    assert [token for _, token in small_nailgun.requests] == [None]


@pytest.mark.parametrize("case", WRONG_LOGINS)
def test_real_keystone_gives_the_same_login_errors(
    small_nailgun: Nailgun, keystone: peer_keystone.Keystone, case: str
) -> None:
    changes, pattern = WRONG_LOGINS[case]
    small_nailgun.validate_token = keystone.is_valid
    with (
        connect(small_nailgun.url, environ=keystone.environ | changes, policy=POLICY, timing=fake_timing()) as client,
        pytest.raises(AccessError, match=pattern),
    ):
        client.list_nodes(5)


@pytest.mark.parametrize("path", ["", "/", "/v3", "/api/v3", "/keystone/v3/auth", "/api/version/v3"])
def test_auth_url_of_another_service_is_rejected(small_nailgun: Nailgun, path: str) -> None:
    environ = {**small_nailgun.login, "OS_AUTH_URL": small_nailgun.url + path}
    with (
        connect(small_nailgun.url, environ=environ, policy=POLICY, timing=fake_timing()) as client,
        pytest.raises(UnexpectedResponseError, match=r"is not a Keystone server: .*OS_AUTH_URL") as caught,
    ):
        client.list_nodes(5)
    assert get_exit_code(caught.value) is ExitCode.CONFIGDB
    assert "CANARY" not in str(caught.value)


@pytest.mark.parametrize(
    "body", ["[]", '"x"', "7", "null", "{}", '{"versions": 1}', '{"version": 1}', '{"versions": [1]}']
)
def test_json_from_a_service_other_than_keystone_is_rejected(mock_http: responses.RequestsMock, body: str) -> None:
    for address in (KEYSTONE, f"{KEYSTONE}/"):
        mock_http.get(address, body=body, content_type="application/json")
    mock_http.post(f"{KEYSTONE}/auth/tokens", body=body, content_type="application/json")
    with pytest.raises(UnexpectedResponseError, match="Keystone"):
        log_in_and_count_nodes(ENVIRON)


def test_missing_password_is_reported(small_nailgun: Nailgun) -> None:
    environ = {name: value for name, value in small_nailgun.login.items() if name != "OS_PASSWORD"}
    with connect(small_nailgun.url, environ=environ) as client, pytest.raises(SettingsError, match="missing password"):
        client.list_nodes(5)
