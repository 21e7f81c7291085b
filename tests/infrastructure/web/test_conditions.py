"""Strict parsing and evaluation of If-Match and If-None-Match (RFC 9110)."""

import contextlib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.infrastructure.web.errors import HTTPError
from configdb_sync.infrastructure.web.requests import read_preconditions


def build_environ(name: str, value: str) -> dict[str, str]:
    return {f"HTTP_{name.upper().replace('-', '_')}": value}


def is_rejected(name: str, value: str, etag: str = "T", *, exists: bool = True) -> bool:
    """Return whether a conditional header fails for a resource with this ETag."""
    return not read_preconditions(build_environ(name, value)).are_met(etag, exists=exists)


@pytest.mark.parametrize("value", ['"T"', ' "T" ', '"a","T"', '"a" ,, "T",', 'W/"a", "T"', '"a,b","T"'])
def test_listed_strong_tag_matches(value: str) -> None:
    assert not is_rejected("If-Match", value)
    assert is_rejected("If-None-Match", value)


@pytest.mark.parametrize("value", ['"a"', '"t"', '"a,T"', '""', '"W/T"'])
def test_different_tag_does_not_match(value: str) -> None:
    assert is_rejected("If-Match", value)
    assert not is_rejected("If-None-Match", value)


def test_weak_tag_counts_for_if_none_match_but_not_for_if_match() -> None:
    assert is_rejected("If-Match", 'W/"T"')
    assert is_rejected("If-None-Match", 'W/"T"')


def test_wildcard_matches_if_the_resource_exists() -> None:
    assert not is_rejected("If-Match", "*")
    assert is_rejected("If-Match", "*", exists=False)
    assert is_rejected("If-None-Match", "*")
    assert not is_rejected("If-None-Match", "*", exists=False)


@pytest.mark.parametrize(
    "value",
    [
        "",
        " ",
        ",",
        "T",
        "'T'",
        'w/"T"',
        '"a b"',
        '"abc" junk',
        'W/ "T"',
        '"T" "U"',
        '*,"T"',
        '"T",*',
        '"T',
        "**",
        '"x"' * 2000,
    ],
)
@pytest.mark.parametrize("name", ["If-Match", "If-None-Match"])
def test_malformed_header_returns_400(name: str, value: str) -> None:
    with pytest.raises(HTTPError) as exc_info:
        read_preconditions(build_environ(name, value))
    assert exc_info.value.status == 400


@given(st.text(st.characters(max_codepoint=255), max_size=20))
def test_arbitrary_header_raises_only_http_error(value: str) -> None:
    with contextlib.suppress(HTTPError):
        read_preconditions(build_environ("If-Match", value))


def test_missing_headers_impose_no_condition() -> None:
    conditions = read_preconditions({})
    assert conditions.are_met("x", exists=False)
    assert conditions.passes_if_none_match("x")


def test_resource_exists_by_default_if_it_has_an_etag() -> None:
    for value, matches_existing_resource in (("*", True), ('"T"', True), ('"a"', False)):
        conditions = read_preconditions(build_environ("If-Match", value))
        assert conditions.passes_if_match("T", "U") is matches_existing_resource
        assert not conditions.passes_if_match(), "a resource without ETags does not exist"
    assert read_preconditions(build_environ("If-None-Match", "*")).passes_if_none_match()
