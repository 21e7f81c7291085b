"""Base URLs and paths of the ConfigDB API (``docs/reference/configdb-api.md``, Document URLs)."""

from urllib.parse import unquote, urlsplit

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.common import urls
from configdb_sync.configdb.client import api_paths
from configdb_sync.configdb.client.connect import CONFIGDB
from configdb_sync.configdb.client.model import ChangeAuthor
from configdb_sync.errors import SettingsError


@pytest.mark.parametrize(
    ("text", "base"),
    [
        ("http://h:8082", "http://h:8082"),
        (" https://h/api/v1/config/ ", "https://h/api/v1/config"),
        ("http://[::1]:80//", "http://[::1]:80"),
    ],
)
def test_base_url_is_normalized(text: str, base: str) -> None:
    assert CONFIGDB.parse_base_url(text) == base


@pytest.mark.parametrize(
    "text",
    [
        "",
        "h:8082",
        "ftp://h",
        "http://",
        "http://h/?a=CANARY",
        "u:CANARY@h",
        "http://h/#x",
        "http://h:99999",
        "http://[::1",
        "/x",
        "http:///x",
    ],
)
def test_invalid_base_url_is_rejected(text: str) -> None:
    with pytest.raises(SettingsError) as exc_info:
        CONFIGDB.parse_base_url(text)
    assert "CANARY" not in str(exc_info.value)


def test_url_with_credentials_is_rejected() -> None:
    """They would appear in every log."""
    with pytest.raises(SettingsError, match="must not contain credentials") as exc_info:
        CONFIGDB.parse_base_url("http://user:CANARY@h/")
    assert "CANARY" not in str(exc_info.value)


@given(st.text(max_size=200))
def test_any_text_is_parsed_as_a_base_url_or_rejected(text: str) -> None:
    try:
        base = CONFIGDB.parse_base_url(text)
    except SettingsError:
        return
    assert urlsplit(base).scheme in {"http", "https"}


def test_redact_url_hides_credentials_and_query_values() -> None:
    assert urls.redact_url("http://u:p@h/a?effective&key=CANARY") == "http://h/a?effective&key"
    assert "CANARY" not in urls.redact_url("u:CANARY@h/a")
    assert "CANARY" not in urls.redact_url("http:/u:CANARY@h/a")


def test_only_localhost_and_loopback_addresses_are_loopback() -> None:
    assert all(
        urls.is_loopback_host(urls.get_host(url))
        for url in ["http://127.0.0.1:1", "https://localhost", "http://[::1]:8"]
    )
    assert not any(
        urls.is_loopback_host(urls.get_host(url))
        for url in ["http://127.0.0.1.example", "http://10.0.0.1", "http://localhost.example"]
    )


@given(st.text(max_size=130))
def test_segment_round_trips_or_is_rejected(text: str) -> None:
    try:
        segment = api_paths.quote_segment(text, "x")
    except SettingsError:
        return
    assert unquote(segment, errors="strict") == text
    assert set(segment).isdisjoint("/?#%[]@:;\\ ") or "%" in segment
    assert segment not in {".", ".."}
    assert segment.isascii()


def test_document_path_contains_the_environment_levels_definition_and_kind() -> None:
    assert api_paths.build_document_path(5, (), 3, "values") == "/environments/5/resources/3/values"
    levels = (("cluster", "c 1"), ("nodes", "n-1"))
    assert api_paths.build_document_path(5, levels, 3, "overrides") == (
        "/environments/5/cluster/c%201/nodes/n-1/resources/3/overrides"
    )
    with pytest.raises(SettingsError):
        api_paths.build_environment_path(-1)


REQUEST_PATH = "/environments/5/nodes/a%20b/resources/astute/values?effective"


@pytest.mark.parametrize(
    "location",
    [
        "http://other:1/api/v1/config/environments/5/nodes/a%20b/resources/30/values",
        "/environments/5/nodes/a b/resources/30/values",
        "https://h/environments/5/nodes/a%20b/resources/30/values?effective",
    ],
)
def test_redirect_from_name_to_id_is_followed(location: str) -> None:
    path = api_paths.resolve_redirect(REQUEST_PATH, location)
    assert path is not None
    assert path.endswith("/resources/30/values?effective")
    assert path.startswith("/environments/5/nodes/a")


@pytest.mark.parametrize(
    "location",
    [
        "",
        "http://[",
        "http://h/",
        "/environments/6/nodes/a%20b/resources/30/values",
        "/environments/5/nodes/other/resources/30/values",
        "/environments/5/resources/30/values",
        "/environments/5/nodes/a%20b/resources/30/overrides",
        "/environments/5/nodes/a%20b/resources/30/values/keys/get",
        "/environments/5/nodes/a%20b/resources/x/values",
    ],
)
def test_other_redirects_are_not_followed(location: str) -> None:
    assert api_paths.resolve_redirect(REQUEST_PATH, location) is None


@given(st.text(max_size=60), st.text(max_size=60))
def test_author_headers_encode_any_text(author: str, comment: str) -> None:
    for name, value in api_paths.build_author_headers(ChangeAuthor("req-1", author, comment)).items():
        assert value.isascii()
        assert value.isprintable()
        if name == "X-Configdb-Comment":
            assert unquote(value) == comment.encode("utf-8", "replace").decode()
