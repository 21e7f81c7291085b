"""Matching raw request targets to routes: valid IDs round-trip, and invalid ones never reach another tenant."""

import contextlib
from collections import Counter

import pytest
from hypothesis import assume, given
from hypothesis import strategies as st

from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.infrastructure.web.errors import HTTPError
from configdb_sync.infrastructure.web.requests import parse_query, parse_target
from configdb_sync.operations.status.parameters import MatrixQuery
from configdb_sync.tenant_service import handlers
from configdb_sync.tenant_service.errors import translate_error
from configdb_sync.tenant_service.parameters import convert_query
from configdb_sync.tenant_service.routes import ROUTES
from configdb_sync.tenants.parameters import PageQuery
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.urls import build_url
from tests.support.tenant_urls import build_move_url
from tests.tenants.support import EXAMPLE_VARIABLES, VALID_TENANT_IDS, match_url

SEGMENTS = st.text(st.characters(exclude_characters="/\0", exclude_categories=["Cs"]), min_size=1, max_size=40)


def test_each_route_is_declared_once_and_is_reachable() -> None:
    assert set(Counter((route.method, route.path) for route in ROUTES).values()) == {1}
    for route in ROUTES:
        assert route in match_url(route.path.format(**EXAMPLE_VARIABLES)).routes


def test_public_endpoint_can_only_read() -> None:
    """Only the routes for signing in and out accept another method than GET."""
    writable_paths = {route.path for route in ROUTES if route.is_public and route.method != "GET"}
    assert writable_paths == {"/status/sign-in", "/status/sign-out"}


@pytest.mark.parametrize("tenant", VALID_TENANT_IDS, ids=lambda tenant: ascii(tenant)[:20])
def test_valid_id_round_trips(tenant: str) -> None:
    path = ResourcePath(tenant, 16, "plugins/x\ny")
    assert match_url(build_url(path)).resource == path


@pytest.mark.slow
@given(SEGMENTS, SEGMENTS, st.lists(SEGMENTS, min_size=1, max_size=3).map("/".join))
def test_any_path_round_trips(tenant: str, destination: str, data_source: str) -> None:
    assume(not data_source.endswith("action/move"))
    path = ResourcePath(tenant, 3, data_source)
    assert match_url(build_url(path)).resource == path
    move_url = build_move_url(path, destination)
    match = match_url(move_url)
    assert (match.routes[0].handler, match.resource) == (handlers.show_move_preview, path)
    assert parse_query(parse_target(move_url).query, frozenset({"dest"})) == {"dest": destination}


@given(st.text(st.characters(min_codepoint=1, max_codepoint=255)))
def test_segments_never_contain_slash_or_nul(target: str) -> None:
    with contextlib.suppress(HTTPError):
        assert not any("/" in segment or "\0" in segment for segment in parse_target(target).segments)


@pytest.mark.parametrize(
    ("target", "status"),
    [
        ("/v1.0/a%2Fb", 400),
        ("/v1.0/a%2faction%2fmove", 400),
        ("/v1.0/%2F", 400),
        ("/v1.0//", 400),
        ("/v1.0//x", 400),
        ("/v1.0/%00", 400),
        ("/v1.0/%zz", 400),
        ("/v1.0/%", 400),
        ("/v1.0/%ff", 400),
        ("/v1.0/%ed%a0%80", 400),
        ("/v1.0/%c0%af", 400),
        pytest.param("/v1.0/" + "a" * 256, 400, id="long"),
        ("/v1.0/a#b", 400),
        ("/v1.0/a b", 400),
        ("/v1.0/\u00e9", 400),
        ("*", 400),
        ("v1.0/a", 400),
        ("/v1.0/t/environments/1/resources/action/move/action/move", 400),
        ("//v1.0/x", 404),
        ("//", 404),
        ("/v1.1/x", 404),
        ("/V1.0/x", 404),
        ("/v1.0/x/", 404),
        ("/healthz%0A", 404),
        ("/v1.0/x/environments/016", 404),
        (f"/v1.0/x/environments/{2**63}", 404),
        ("/v1.0/x/environments//1", 404),
        ("/v1.0/x/environments/1/resources/", 404),
        ("/v1.0/x/environments/1/resources/a/", 404),
        ("/v1.0/x/environments/1/resources/a//b", 404),
    ],
)
def test_invalid_target_is_rejected(target: str, status: int) -> None:
    with pytest.raises(ConfigDBSyncError) as raised:
        match_url(target)
    assert translate_error(raised.value).status == status


def test_absolute_url_is_parsed_like_its_path() -> None:
    assert parse_target("http://other:1/v1.0/a%20b?x") == parse_target("/v1.0/a%20b?x")
    assert parse_target("http://other").segments == ("",)


def test_query_converts_only_integer_fields() -> None:
    query = convert_query({"limit": "2", "marker": "7", "node": "null", "status": "null"}, MatrixQuery)
    assert query == MatrixQuery(limit=2, marker="7", node="null", status="null")


@pytest.mark.parametrize("limit", ["", "0", "-1", "1.0", "null", "\u0661", pytest.param("9" * 5000, id="huge")])
def test_invalid_limit_is_rejected(limit: str) -> None:
    with pytest.raises(HTTPError) as raised:
        convert_query({"limit": limit}, PageQuery)
    assert raised.value.status == 400
