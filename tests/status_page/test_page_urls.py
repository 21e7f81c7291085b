"""The URLs of the pages: every link matches its route, and sign-in redirects only to pages (T1)."""

from __future__ import annotations

import pytest
from hypothesis import assume, given
from hypothesis import strategies as st

from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.status.render.links import Links
from configdb_sync.tenant_service.errors import translate_error
from configdb_sync.tenant_service.routes import ROUTER
from configdb_sync.tenant_service.status_page import pages
from configdb_sync.tenant_service.status_page.pages import normalize_page_url
from configdb_sync.tenants.paths import ResourcePath
from tests.tenants.support import VALID_TENANT_IDS, match_url

RUN_ID = "req-00000000-0000-0000-0000-000000000000"
SEGMENTS = st.text(st.characters(codec="utf-8", exclude_characters="/\0"), min_size=1, max_size=20)


@pytest.mark.parametrize("tenant", [None, *VALID_TENANT_IDS], ids=lambda tenant: ascii(tenant)[:20])
def test_links_match_their_routes(tenant: str | None) -> None:
    links = Links(tenant)
    for url, handler, environment in (
        (links.environments(), pages.list_environments, None),
        (links.environment(16), pages.show_matrix, 16),
        (links.node(16, "a b"), pages.show_node, 16),
        (links.search(16), pages.search, 16),
        (links.runs(16), pages.list_runs, 16),
        (links.run(16, RUN_ID), pages.show_run, 16),
        (links.overrides(16), pages.list_overrides, 16),
        (links.findings(16), pages.list_findings, 16),
    ):
        match = match_url(str(url))
        assert (match.routes[0].handler, match.tenant, match.environment) == (handler, tenant, environment)
        assert match.build_url() == url


def test_operator_links_match_their_routes() -> None:
    links = Links(None)
    handlers = [match_url(str(url)).routes[0].handler for url in (links.tenants(), links.audit(), links.lookup(1))]
    assert handlers == [pages.list_tenants, pages.list_audit_entries, pages.look_up_key]


@given(SEGMENTS, st.lists(SEGMENTS, min_size=1, max_size=3))
def test_data_source_link_matches_its_route(tenant: str, segments: list[str]) -> None:
    assume(segments[-2:] != ["action", "move"])
    name = "/".join(segments)
    assert match_url(str(Links(None).data_source(tenant, 3, name))).resource == ResourcePath(tenant, 3, name)


@pytest.mark.parametrize(
    ("url", "status"),
    [
        ("/status/x", 404),
        ("/status//", 404),
        ("/status/audit/1", 404),
        ("/status/sign-in/x", 404),
        ("/status/environments", 404),
        ("/status/environments/x", 404),
        ("/status/environments/01", 404),
        ("/status/environments/1/runs/", 404),
        ("/status/environments/1/resources/a", 404),
        ("/status/environments/1/action/move", 404),
        ("/status/tenants/a/audit", 404),
        ("/status/tenants/a/environments", 404),
        ("/status/tenants/a/environments/1/resources", 404),
        ("/status/tenants/a/environments/1/action/move", 404),
        ("/status/tenants/", 400),
        ("/status/tenants/%2F", 400),
        ("/status/tenants/a%2Fb/environments/1", 400),
    ],
)
def test_invalid_page_url_is_rejected(url: str, status: int) -> None:
    with pytest.raises(ConfigDBSyncError) as raised:
        match_url(url)
    assert translate_error(raised.value).status == status


@pytest.mark.parametrize(
    "url",
    [
        *("", "//evil.example/status", "https://evil.example/status", "/\\evil.example", "/v1.0", "status", " /status"),
        *("/status/sign-in", "/status/sign-out", "/status/../evil", "/status\r\nSet-Cookie: x=1", "/%73tatus"),
        *("//status", "javascript:alert(1)", "/status/x", "/status#x", "/statusx"),
    ],
)
def test_sign_in_rejects_a_redirect_target_that_is_not_a_protected_page(url: str) -> None:
    assert normalize_page_url(ROUTER, url) is None


@given(st.sampled_from(["", "/status", "/status/tenants/"]), st.text(max_size=40))
def test_normalized_redirect_target_is_always_a_status_page(prefix: str, text: str) -> None:
    url = normalize_page_url(ROUTER, prefix + text)
    assert url is None or (url.startswith("/status") and url.isascii() and url.isprintable())


@pytest.mark.parametrize("url", ["/status", "/status/environments/1?status=ERROR", "/status/tenants/%3Cb%3E"])
def test_sign_in_returns_to_the_page_with_its_query(url: str) -> None:
    assert normalize_page_url(ROUTER, url) == url
