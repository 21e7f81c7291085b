"""Choosing the URLs for Keystone's version discovery and API versions."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.infrastructure.keystone.authentication import build_discovery_url, choose_version_url

PROXY_URL = "https://master:8443/keystone/"


@pytest.mark.parametrize(
    ("url", "expected"),
    [
        ("http://m:5000", "http://m:5000/"),
        ("https://m:8443/keystone", "https://m:8443/keystone/"),
        ("https://m:8443/keystone/", "https://m:8443/keystone/"),
        ("http://m:5000/v3", "http://m:5000/v3"),
        ("http://m:5000/v2.0/", "http://m:5000/v2.0/"),
        ("http://m/v3/identity", "http://m/v3/identity/"),
    ],
)
def test_unversioned_url_gets_a_trailing_slash(url: str, expected: str) -> None:
    assert build_discovery_url(url) == expected


@pytest.mark.parametrize(
    ("configured", "reported", "version", "expected"),
    [
        (PROXY_URL, "http://10.20.0.2:5000/v3/", (3, 6), "https://master:8443/keystone/v3"),
        (PROXY_URL, "http://10.20.0.2:5000/v2.0/", (2, 0), "https://master:8443/keystone/v2.0"),
        ("https://master:8443/keystone/v3", "http://master:5000/v3/", (3, 6), "https://master:8443/keystone/v3"),
        ("https://master:8443/keystone/v2.0/", "http://x/v2.0/", (2, 0), "https://master:8443/keystone/v2.0"),
        (PROXY_URL, "https://master:8443/v3", (3, 6), "https://master:8443/keystone/v3"),
        (PROXY_URL, "https://elsewhere:8443/keystone/v3", (3, 6), "https://master:8443/keystone/v3"),
        (PROXY_URL, "https://[", (3, 6), "https://master:8443/keystone/v3"),
        (PROXY_URL, "/v3", (3, 6), "https://master:8443/keystone/v3"),
        ("http://m:5000/", "http://m:5000/v3/", (3, 6), "http://m:5000/v3/"),
        ("http://m:5000/", "http://M:5000/identity/v3/", (3, 6), "http://M:5000/identity/v3/"),
        ("http://m:5000/", "http://127.0.0.1:5000/v3/", (3, 6), "http://m:5000/v3"),
        ("http://m:5000/", "https://m:5443/v3/", (3, 6), "https://m:5443/v3/"),
        ("http://m:5000/", "https://other:5443/v3/", (3, 6), "http://m:5000/v3"),
    ],
)
def test_reported_url_is_trusted_only_on_same_server_or_tls_upgrade(
    configured: str, reported: str, version: tuple[int, ...], expected: str
) -> None:
    assert choose_version_url(configured, reported, version) == expected


@given(st.text())
def test_reported_url_cannot_change_the_scheme_or_host_of_an_https_url(reported: str) -> None:
    assert choose_version_url(PROXY_URL, reported, (3, 6)).startswith("https://master:8443/keystone/")
