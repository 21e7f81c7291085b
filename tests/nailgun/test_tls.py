"""Whose certificate Nailgun has (U12): the master's own file, another authority's, and the way from http."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from configdb_sync.errors import NailgunUnavailableError, SettingsError, UnexpectedResponseError
from configdb_sync.http.session import RetryPolicy
from configdb_sync.nailgun.client import NailgunClient
from configdb_sync.nailgun.connect import connect
from tests.configdb.support import fake_timing
from tests.lab.certificates import create_authority
from tests.nailgun.conftest import create_small_nailgun
from tests.support.keystone import PASSWORD, PROJECT, USER
from tests.support.nailgun import Nailgun, serve_nailgun, serve_redirects

NOWHERE = Path("/nowhere/nginx.crt")


@pytest.fixture(scope="module")
def master(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, Path]:
    """The master's certificate and key: self-signed, in a name that it isn't reached by here."""
    return self_signed(tmp_path_factory.mktemp("master"))


def self_signed(directory: Path) -> tuple[Path, Path]:
    openssl = shutil.which("openssl")
    if openssl is None:
        pytest.skip("openssl is not installed here")
    certificate, key = directory / "nginx.crt", directory / "nginx.key"
    command = [openssl, "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", "/CN=fuel.master.local"]
    # As on a master: it is no CA, and has the address as a DNS name.
    command += ["-config", "/dev/null", "-addext", "subjectAltName=DNS:127.0.0.1"]
    subprocess.run([*command, "-keyout", key, "-out", certificate], check=True, capture_output=True, timeout=60)
    return certificate, key


@pytest.fixture
def secure(master: tuple[Path, Path]) -> Iterator[Nailgun]:
    found = create_small_nailgun()
    with serve_nailgun(found, master):
        yield found


def ask(url: str, **options: Path | None) -> NailgunClient:
    """A client with a user of Fuel's; where Keystone is, it finds beside Nailgun."""
    environ = {"OS_USERNAME": USER, "OS_PASSWORD": PASSWORD, "OS_PROJECT_NAME": PROJECT}
    return connect(url, environ=environ, policy=RetryPolicy(attempts=1), timing=fake_timing(), **options)  # type: ignore[arg-type]


def test_the_masters_own_certificate_is_found_and_trusted(secure: Nailgun, master: tuple[Path, Path]) -> None:
    with ask(secure.url, own_certificate=master[0]) as client:
        assert len(client.list_nodes(5)) == 3


def test_http_leads_to_https_and_nothing_secret_goes_the_first_way(secure: Nailgun, master: tuple[Path, Path]) -> None:
    seen: list[tuple[str, str | None]] = []
    with serve_redirects(secure.url, seen) as url, ask(url, own_certificate=master[0]) as client:
        assert len(client.list_nodes(5)) == 3
        client.get_cluster(5)
        assert client.resolved_url == secure.url
    assert seen == [("/api/version", None)]
    paths = ["/api/version", "/api/version", "/api/nodes?cluster_id=5", "/api/clusters/5"]
    assert [path for path, _ in secure.requests] == paths
    assert len(secure.keystone.logins) == 1


@pytest.mark.parametrize("path", ["/keystone", "/keystone/", "/keystone/v3", "/keystone/v2.0"])
def test_no_password_goes_to_an_http_address_that_leads_to_https(
    secure: Nailgun, master: tuple[Path, Path], path: str
) -> None:
    """Keystone is behind the same web server; that it says itself to be elsewhere, in plain http, changes nothing."""
    seen: list[tuple[str, str | None]] = []
    with serve_redirects(secure.url, seen) as url:
        environ = {**secure.login, "OS_AUTH_URL": url + path}
        with connect(url, environ=environ, master_certificate=master[0], timing=fake_timing()) as client:
            assert len(client.list_nodes(5)) == 3
            assert len(client.list_nodes(5)) == 3
    asked = path if path.endswith(("v3", "v2.0")) else "/keystone/"
    assert seen == [("/api/version", None), (asked, None)]
    version = "v2.0" if "v2.0" in path else "v3"
    tokens = "/v2.0/tokens" if version == "v2.0" else "/v3/auth/tokens"
    assert [path for path, _ in secure.keystone.logins] == [tokens]


def test_a_keystone_that_leads_to_https_elsewhere_gets_no_password(secure: Nailgun, master: tuple[Path, Path]) -> None:
    seen: list[tuple[str, str | None]] = []
    with serve_redirects("https://elsewhere.example", seen) as keystone:
        environ = {**secure.login, "OS_AUTH_URL": f"{keystone}/v3"}
        with (
            connect(secure.url, environ=environ, master_certificate=master[0], timing=fake_timing()) as client,
            pytest.raises(
                UnexpectedResponseError, match=r"leads to https://elsewhere\.example/v3/auth.*nothing secret"
            ),
        ):
            client.list_nodes(5)
    assert seen == [("/v3", None), ("/v3/auth/tokens", None)], "asked without a body"


def test_a_copy_of_the_masters_certificate_is_trusted_elsewhere(secure: Nailgun, master: tuple[Path, Path]) -> None:
    with ask(secure.url, ca_file=master[0]) as client:
        assert len(client.list_nodes(5)) == 3


def test_another_master_is_not_trusted(secure: Nailgun, tmp_path: Path) -> None:
    other, _ = self_signed(tmp_path)
    with ask(secure.url, own_certificate=other) as client, pytest.raises(NailgunUnavailableError, match="--nailgun-ca"):
        client.list_nodes(5)
    assert secure.requests == []


def test_without_any_authority_it_is_not_trusted(secure: Nailgun) -> None:
    with (
        ask(secure.url, own_certificate=NOWHERE) as client,
        pytest.raises(NailgunUnavailableError, match="certificate"),
    ):
        client.list_nodes(5)


def test_an_authority_that_was_named_must_have_signed_the_right_name(tmp_path: Path) -> None:
    if shutil.which("openssl") is None:
        pytest.skip("openssl is not installed here")
    authority = create_authority(tmp_path, "authority")
    right, wrong = authority.sign("right", "IP:127.0.0.1"), authority.sign("wrong", "DNS:elsewhere.example")
    for pair, trusted in ((right, True), (wrong, False)):
        with serve_nailgun(create_small_nailgun(), pair) as url, ask(url, ca_file=authority.certificate) as client:
            if trusted:
                assert len(client.list_nodes(5)) == 3
            else:
                with pytest.raises(NailgunUnavailableError, match="certificate"):
                    client.list_nodes(5)


def test_an_authority_file_that_is_not_there_is_a_wrong_setting() -> None:
    with pytest.raises(SettingsError, match="--nailgun-ca"):
        connect("https://master:8443", environ={}, ca_file=NOWHERE)
