"""Token authentication, and the author that is recorded in the history."""

import pytest

from configdb_sync.infrastructure.web.access import TokenAccess
from configdb_sync.infrastructure.web.errors import HTTPError
from configdb_sync.infrastructure.web.rate_limits import RateLimitedAccess, TokenBuckets
from tests.configdb.server.conftest import MakeServer
from tests.support.clocks import ManualClock
from tests.support.configdb_server import ROOT, Api

TOKEN = "correct-horse-battery"


def authenticate(headers: dict[str, str]) -> None:
    TokenAccess(TOKEN).authenticate({f"HTTP_{name.upper().replace('-', '_')}": text for name, text in headers.items()})


@pytest.mark.parametrize(
    "headers",
    [
        {},
        {"X-Auth-Token": ""},
        {"X-Auth-Token": TOKEN + "x"},
        {"X-Auth-Token": TOKEN[:-1]},
        {"X-Auth-Token": "caf\xe9"},
        {"Authorization": TOKEN},
        {"Authorization": f"Basic {TOKEN}"},
        {"Authorization": "Bearer"},
    ],
)
def test_missing_or_wrong_token_returns_401(headers: dict[str, str]) -> None:
    with pytest.raises(HTTPError) as exc_info:
        authenticate(headers)
    assert exc_info.value.status == 401
    assert TOKEN not in str(exc_info.value)


def write_and_get_author(api: Api, headers: dict[str, str]) -> str:
    """Write a document and return the author in its history."""
    assert api.put(ROOT + "/values", {"a": str(headers)}, headers=headers).status_code == 204
    author_name: str = api.request_ok("GET", ROOT + "/values/history", headers=headers)[0]["author"]
    return author_name


def test_token_is_accepted_in_either_header(server: Api, make_server: MakeServer) -> None:
    api = make_server(access=TokenAccess(TOKEN))
    assert write_and_get_author(api, {"X-Auth-Token": TOKEN}) == "token"
    assert write_and_get_author(api, {"Authorization": f"bearer  {TOKEN}"}) == "token"
    assert write_and_get_author(api, {"X-Auth-Token": TOKEN, "X-Configdb-Author": "Zo%C3%AB"}) == "Zo\u00eb"


@pytest.mark.parametrize("prefix", ["", "/api/v1/config"])
def test_both_prefixes_have_the_same_data_and_access(server: Api, make_server: MakeServer, prefix: str) -> None:
    api, headers = make_server(access=TokenAccess(TOKEN)), {"X-Auth-Token": TOKEN}
    assert api.put(f"{prefix}{ROOT}/values", {"a": 1}).status_code == 401
    assert api.put(f"{prefix}{ROOT}/values", {"a": 1}, headers=headers).status_code == 204
    assert server.request_ok("GET", f"{ROOT}/values") == {"a": 1}
    assert api.get(f"{prefix}/healthz").status_code == 200
    for path in ("/api/v1/confighealthz", "/api/v1/config/api/v1/config/healthz", "/api/v1"):
        assert [api.get(path).status_code, api.get(path, headers=headers).status_code] == [401, 404]


def test_open_access_records_the_author_header(server: Api) -> None:
    assert write_and_get_author(server, {}) == "anonymous"
    assert write_and_get_author(server, {"X-Configdb-Author": "admin"}) == "admin"


def test_invalid_tokens_are_rate_limited_per_client_address(server: Api, make_server: MakeServer) -> None:
    clock = ManualClock()
    access = RateLimitedAccess(TokenAccess(TOKEN), TokenBuckets(clock, 1.0, 2.0))  # one per second, two at once
    api, proxied_api = make_server(access=access), make_server(access=access, behind_proxy=True)
    valid_headers = {"X-Auth-Token": TOKEN}
    invalid_headers = {"X-Auth-Token": "wrong", "X-Forwarded-For": "192.0.2.1"}
    assert api.get("/components", headers=valid_headers).status_code == 200
    assert [api.get("/components", headers=invalid_headers).status_code for _ in range(4)] == [401, 401, 429, 429]
    response = api.get("/components", headers=invalid_headers)
    assert response.headers["Retry-After"] == "1"
    assert response.get_json()["status"] == 429
    # A previously accepted token still works. Behind a proxy, the forwarded address is limited instead.
    assert api.get("/components", headers=valid_headers).status_code == 200
    assert [proxied_api.get("/components", headers=invalid_headers).status_code for _ in range(3)] == [401, 401, 429]
    clock.advance(1.0)
    assert api.get("/components", headers=invalid_headers).status_code == 401


def test_repr_hides_the_token() -> None:
    assert TOKEN not in repr(TokenAccess(TOKEN))
