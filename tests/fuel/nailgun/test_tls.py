"""Verification of Nailgun's certificate, and the redirect from HTTP to HTTPS."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from configdb_sync.errors import NailgunUnavailableError, SettingsError, UnexpectedResponseError
from configdb_sync.fuel.nailgun.client import NailgunClient
from configdb_sync.fuel.nailgun.connect import connect
from configdb_sync.infrastructure.http.session import RetryPolicy
from tests.configdb.client.support import fake_timing
from tests.fuel.nailgun.conftest import create_small_nailgun
from tests.lab.certificates import create_authority, create_master_certificate
from tests.support.keystone import PASSWORD, PROJECT, USER
from tests.support.nailgun import Nailgun, serve_nailgun, serve_redirects

MISSING_FILE = Path("/nowhere/nginx.crt")


@pytest.fixture(scope="module")
def master_key_pair(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, Path]:
    """The master's self-signed certificate and key, issued for a name that the tests do not use."""
    return create_master_certificate(tmp_path_factory.mktemp("master"))


@pytest.fixture(scope="module")
def master_certificate(master_key_pair: tuple[Path, Path]) -> Path:
    certificate, _ = master_key_pair
    return certificate


@pytest.fixture
def tls_nailgun(master_key_pair: tuple[Path, Path]) -> Iterator[Nailgun]:
    nailgun = create_small_nailgun()
    with serve_nailgun(nailgun, master_key_pair):
        yield nailgun


def connect_as_user(url: str, **options: Path | None) -> NailgunClient:
    """Return a client whose login has no auth URL, so it uses the Keystone behind Nailgun's web server."""
    environ = {"OS_USERNAME": USER, "OS_PASSWORD": PASSWORD, "OS_PROJECT_NAME": PROJECT}
    return connect(url, environ=environ, policy=RetryPolicy(attempts=1), timing=fake_timing(), **options)


@pytest.mark.slow
def test_master_certificate_is_trusted(tls_nailgun: Nailgun, master_certificate: Path) -> None:
    with connect_as_user(tls_nailgun.url, master_certificate=master_certificate) as client:
        assert len(client.list_nodes(5)) == 3


@pytest.mark.slow
def test_http_redirects_to_https_before_any_secret_is_sent(tls_nailgun: Nailgun, master_certificate: Path) -> None:
    http_requests: list[tuple[str, str | None]] = []
    with (
        serve_redirects(tls_nailgun.url, http_requests) as url,
        connect_as_user(url, master_certificate=master_certificate) as client,
    ):
        assert len(client.list_nodes(5)) == 3
        client.get_cluster(5)
        assert client.resolved_url == tls_nailgun.url
    assert http_requests == [("/api/version", None)]
    paths = ["/api/version", "/api/version", "/api/nodes?cluster_id=5", "/api/clusters/5"]
    assert [path for path, _ in tls_nailgun.requests] == paths
    assert len(tls_nailgun.keystone.logins) == 1


@pytest.mark.parametrize("path", ["/keystone", "/keystone/", "/keystone/v3", "/keystone/v2.0"])
def test_no_password_is_sent_to_an_http_auth_url_that_redirects(
    tls_nailgun: Nailgun, master_certificate: Path, path: str
) -> None:
    """Keystone is behind the same web server. The plain HTTP URL that it advertises is ignored."""
    http_requests: list[tuple[str, str | None]] = []
    with serve_redirects(tls_nailgun.url, http_requests) as url:
        environ = {**tls_nailgun.login, "OS_AUTH_URL": url + path}
        with connect(url, environ=environ, master_certificate=master_certificate, timing=fake_timing()) as client:
            assert len(client.list_nodes(5)) == 3
            assert len(client.list_nodes(5)) == 3
    probe_path = path if path.endswith(("v3", "v2.0")) else "/keystone/"
    assert http_requests == [("/api/version", None), (probe_path, None)]
    version = "v2.0" if "v2.0" in path else "v3"
    token_path = "/v2.0/tokens" if version == "v2.0" else "/v3/auth/tokens"
    assert [path for path, _ in tls_nailgun.keystone.logins] == [token_path]


def test_no_password_is_sent_if_keystone_redirects_to_another_host(
    tls_nailgun: Nailgun, master_certificate: Path
) -> None:
    http_requests: list[tuple[str, str | None]] = []
    with serve_redirects("https://elsewhere.example", http_requests) as keystone:
        environ = {**tls_nailgun.login, "OS_AUTH_URL": f"{keystone}/v3"}
        with (
            connect(
                tls_nailgun.url, environ=environ, master_certificate=master_certificate, timing=fake_timing()
            ) as client,
            pytest.raises(
                UnexpectedResponseError, match=r"redirect to https://elsewhere\.example/v3/auth.*not followed"
            ),
        ):
            client.list_nodes(5)
    assert http_requests == [("/v3", None), ("/v3/auth/tokens", None)], "these probes have no body"


def test_copy_of_the_master_certificate_works_as_ca_file(tls_nailgun: Nailgun, master_certificate: Path) -> None:
    with connect_as_user(tls_nailgun.url, ca_file=master_certificate) as client:
        assert len(client.list_nodes(5)) == 3


@pytest.mark.slow
def test_certificate_of_another_master_is_rejected(tls_nailgun: Nailgun, tmp_path: Path) -> None:
    other_certificate, _ = create_master_certificate(tmp_path)
    with (
        connect_as_user(tls_nailgun.url, master_certificate=other_certificate) as client,
        pytest.raises(NailgunUnavailableError, match="--nailgun-ca"),
    ):
        client.list_nodes(5)
    assert tls_nailgun.requests == []


def test_self_signed_certificate_is_rejected_by_default(tls_nailgun: Nailgun) -> None:
    with (
        connect_as_user(tls_nailgun.url, master_certificate=MISSING_FILE) as client,
        pytest.raises(NailgunUnavailableError, match="certificate"),
    ):
        client.list_nodes(5)


def test_host_name_is_checked_with_a_real_ca(tmp_path: Path) -> None:
    authority = create_authority(tmp_path, "authority")
    valid_pair, mismatched_pair = (
        authority.sign("right", "IP:127.0.0.1"),
        authority.sign("wrong", "DNS:elsewhere.example"),
    )
    for pair, is_trusted in ((valid_pair, True), (mismatched_pair, False)):
        with (
            serve_nailgun(create_small_nailgun(), pair) as url,
            connect_as_user(url, ca_file=authority.certificate) as client,
        ):
            if is_trusted:
                assert len(client.list_nodes(5)) == 3
            else:
                with pytest.raises(NailgunUnavailableError, match="certificate"):
                    client.list_nodes(5)


def test_missing_ca_file_is_a_settings_error() -> None:
    with pytest.raises(SettingsError, match="--nailgun-ca"):
        connect("https://master:8443", environ={}, ca_file=MISSING_FILE)
