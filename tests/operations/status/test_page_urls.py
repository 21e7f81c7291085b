"""The URLs of the pages: every link matches its route, and sign-in redirects only to pages."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.operations.status.render.links import Links, build_navigation
from configdb_sync.tenant_service.errors import translate_error
from configdb_sync.tenant_service.routes import ROUTER
from configdb_sync.tenant_service.status_page import pages
from configdb_sync.tenant_service.status_page.pages import normalize_page_url
from tests.tenants.support import match_url

RUN_ID = "req-00000000-0000-0000-0000-000000000000"
SEGMENTS = st.text(st.characters(codec="utf-8", exclude_characters="/\0"), min_size=1, max_size=20)


def test_links_match_their_routes() -> None:
    links, menu = Links(), build_navigation(16)
    for url, handler in (
        (links.environment(16), pages.show_matrix),
        (links.node(16, "a b"), pages.show_node),
        (menu.search_url, pages.search),
        (menu.environment["Runs"], pages.list_runs),
        (links.run(16, RUN_ID), pages.show_run),
        (menu.environment["Overrides"], pages.list_overrides),
        (links.findings(16), pages.list_findings),
        (menu.environment["Findings"], pages.list_findings),
        (menu.environment["Lookup"], pages.look_up_key),
    ):
        match = match_url(str(url))
        assert (match.routes[0].handler, match.environment) == (handler, 16)
        assert match.build_url() == url


def test_menu_links_match_their_routes() -> None:
    handlers = [match_url(url).routes[0].handler for url in build_navigation(None).site.values()]
    assert handlers == [pages.list_environments, pages.list_tenants, pages.list_audit_entries]


@pytest.mark.slow
@given(st.lists(SEGMENTS, min_size=1, max_size=3))
def test_data_source_link_matches_its_route(segments: list[str]) -> None:
    name = "/".join(segments)
    assert match_url(str(Links().data_source(3, name))).data_source == name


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
        ("/status/environments/1/resources", 404),
        ("/status/environments/1/action/move", 404),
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


@given(st.sampled_from(["", "/status", "/status/environments/1/resources/"]), st.text(max_size=40))
def test_normalized_redirect_target_is_always_a_status_page(prefix: str, text: str) -> None:
    url = normalize_page_url(ROUTER, prefix + text)
    assert url is None or (url.startswith("/status") and url.isascii() and url.isprintable())


@pytest.mark.parametrize(
    "url", ["/status", "/status/environments/1?status=ERROR", "/status/environments/1/resources/%3Cb%3E"]
)
def test_sign_in_returns_to_the_page_with_its_query(url: str) -> None:
    assert normalize_page_url(ROUTER, url) == url
