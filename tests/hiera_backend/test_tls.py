"""The server's certificate is verified against the configured CA and the host name."""

import ssl
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.hiera_backend.backend import Driver
from tests.hiera_backend.lookup_node import EXPECTED_DATA, LookupNode
from tests.hiera_backend.servers import Server, serve_configdb
from tests.lab.certificates import Authority, create_authority, create_master_certificate


@pytest.fixture(scope="module")
def authority(tmp_path_factory: pytest.TempPathFactory) -> Authority:
    directory = tmp_path_factory.mktemp("authority")
    create_master_certificate(directory)  # Skips the test if openssl is missing.
    return create_authority(directory, "authority")


@pytest.fixture
def tls_server(authority: Authority, tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Server]:
    """An empty ConfigDB server with a certificate for 127.0.0.1, or for the name passed as an indirect parameter."""
    name = getattr(request, "param", "IP:127.0.0.1")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*authority.sign(name.replace(":", "-"), name))
    with serve_configdb(tmp_path / "configdb.sqlite", ssl_context=context) as server:
        yield server


@pytest.mark.slow
def test_configured_ca_is_trusted(
    ruby: Driver, tls_server: Server, authority: Authority, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", str(authority.certificate))
    tls_server.populate()
    node = LookupNode(ruby, tmp_path / "n", url=tls_server.url, ca_file=str(authority.certificate))
    assert node.get_data() == EXPECTED_DATA
    # The insecure setting disables verification.
    assert LookupNode(ruby, tmp_path / "insecure", url=tls_server.url, insecure=True).get_data() == EXPECTED_DATA


@pytest.mark.slow
def test_unknown_ca_is_rejected(ruby: Driver, tls_server: Server, tmp_path: Path) -> None:
    response = LookupNode(ruby, tmp_path / "n", url=tls_server.url).look_up()
    assert response["error"] == "UnavailableError"
    assert "TLS connection to ConfigDB failed" in response["message"]
    assert "certificate verify failed" in response["message"]
    assert tls_server.requests == []


@pytest.mark.parametrize("tls_server", ["DNS:elsewhere.example"], indirect=True)
def test_certificate_for_another_name_is_rejected(
    ruby: Driver, tls_server: Server, authority: Authority, tmp_path: Path
) -> None:
    response = LookupNode(ruby, tmp_path / "n", url=tls_server.url, ca_file=str(authority.certificate)).look_up()
    assert response["error"] == "UnavailableError"
    assert "TLS connection to ConfigDB failed" in response["message"]
    assert tls_server.requests == []


def test_server_without_tls_is_reported(ruby: Driver, server: Server, tmp_path: Path) -> None:
    response = LookupNode(ruby, tmp_path / "n", url=server.url.replace("http:", "https:")).look_up()
    assert response["error"] == "UnavailableError"
    assert "to ConfigDB failed" in response["message"]
