"""Which Nailgun redirects are followed."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.fuel.nailgun.connection import normalize_url, resolve_redirect

BASE = "http://master:8000"


@pytest.mark.parametrize(
    ("location", "base"),
    [
        ("https://master:8443/api/version", "https://master:8443"),
        ("https://MASTER:8443/api/version", "https://MASTER:8443"),
        ("https://master/api/version", "https://master"),
        ("http://master:8443/api/version", None),
        ("https://other:8443/api/version", None),
        ("https://master.example:8443/api/version", None),
        ("https://user@master:8443/api/version", None),
        ("https://master:8443@evil/api/version", None),
        ("https://evil\\@master/api/version", None),
        ("https://master:8443/api/version?x=1", None),
        ("https://master:8443/api/version#x", None),
        ("https://master:8443/login", None),
        ("https://master:x/api/version", None),
        ("//master:8443/api/version", None),
        ("/api/version", None),
        ("", None),
        ("https://[", None),
    ],
)
def test_only_https_redirects_on_the_same_host_are_followed(location: str, base: str | None) -> None:
    assert resolve_redirect(BASE, "/api/version", location) == base


def test_redirect_from_https_is_not_followed() -> None:
    assert resolve_redirect("https://master:8443", "/api/version", "https://master:9443/api/version") is None


@given(st.text())
def test_redirect_never_changes_the_host(location: str) -> None:
    base_url = resolve_redirect(BASE, "/api/version", location)
    assert base_url is None or (base_url.lower().startswith("https://master"))


@pytest.mark.parametrize("suffix", ["", "/", "/api", "/api/", "/api/v1", "/api/v1/"])
def test_api_suffix_is_removed_from_the_url(suffix: str) -> None:
    assert normalize_url(f"https://master:8443{suffix}") == "https://master:8443"
