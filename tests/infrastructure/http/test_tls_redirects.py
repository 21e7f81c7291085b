"""No token or body is sent to an HTTP URL that redirects to HTTPS.

The rule does not apply to loopback addresses, so these tests mock a remote host with ``responses``.
"""

from collections.abc import Iterator
from pathlib import Path

import pytest
import responses

from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.connect import connect
from configdb_sync.errors import UnexpectedResponseError
from configdb_sync.infrastructure.http.session import RetryPolicy
from tests.configdb.client.support import fake_timing
from tests.support.tokens import write_token_file

HTTP_URL, HTTPS_URL = "http://master.example:8000/api/v1/config", "https://master.example:8443/api/v1/config"
EMBEDDED_HEADERS = {"Server-Product": "configdb-sync/1"}


@pytest.fixture
def token_file(tmp_path: Path) -> Path:
    return write_token_file(tmp_path, "CANARY")


@pytest.fixture
def server() -> Iterator[responses.RequestsMock]:
    with responses.RequestsMock(assert_all_requests_are_fired=False) as mock:
        yield mock


def create_client(token_file: Path) -> ConfigDBClient:
    return connect(HTTP_URL, token_file=token_file, policy=RetryPolicy(attempts=1), timing=fake_timing())


def list_requests(server: responses.RequestsMock) -> list[tuple[str, str | None, bytes | str | None]]:
    """Return the method with the origin, the token and the body of each request."""
    return [
        (
            f"{call.request.method} {str(call.request.url).split('/api')[0]}",
            call.request.headers.get("X-Auth-Token"),
            call.request.body,
        )
        for call in server.calls
    ]


def test_token_is_sent_only_over_https(token_file: Path, server: responses.RequestsMock) -> None:
    server.get(f"{HTTP_URL}/components", status=301, headers={"Location": f"{HTTPS_URL}/components"})
    server.get(f"{HTTPS_URL}/components", json=[], headers=EMBEDDED_HEADERS)
    with create_client(token_file) as client:
        assert client.list_components() == []
        assert client.list_components() == []
    https_request = ("GET https://master.example:8443", "CANARY", None)
    assert list_requests(server) == [("GET http://master.example:8000", None, None), https_request, https_request]


def test_http_is_used_without_a_redirect(token_file: Path, server: responses.RequestsMock) -> None:
    server.get(f"{HTTP_URL}/components", json=[], headers=EMBEDDED_HEADERS)
    with create_client(token_file) as client:
        assert client.list_components() == []
        assert client.list_components() == []
    assert [token for _, token, _ in list_requests(server)] == [None, "CANARY", "CANARY"]


@pytest.mark.parametrize("location", ["https://elsewhere.example/api/v1/config/components", f"{HTTPS_URL}/login"])
def test_redirect_to_another_url_is_not_followed(
    token_file: Path, server: responses.RequestsMock, location: str
) -> None:
    server.get(f"{HTTP_URL}/components", status=302, headers={"Location": location})
    with create_client(token_file) as client, pytest.raises(UnexpectedResponseError, match="was not followed"):
        client.list_components()
    assert [token for _, token, _ in list_requests(server)] == [None]


def test_loopback_is_not_probed(token_file: Path) -> None:
    with responses.RequestsMock() as server:
        server.get("http://127.0.0.1:8000/components", json=[], headers=EMBEDDED_HEADERS)
        with connect("http://127.0.0.1:8000", token_file=token_file, timing=fake_timing()) as client:
            client.list_components()
        assert len(server.calls) == 1
