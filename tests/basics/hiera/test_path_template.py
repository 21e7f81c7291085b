"""Paths with Hiera's placeholders."""

import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.hiera.path_template import expand, parse

FACTS = {
    "fqdn": "node-1.example.com",
    "uid": "46",
    "deployment_id": 16,
    "debug": True,
    "network": {"vips": ["10.0.0.1", {"name": "public"}], "ipv6": None},
    "a.b": "dotted key",
    "ratio": 1.5,
    "empty": "",
}


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("globals", "globals"),
        ("override/node/%{fqdn}", "override/node/node-1.example.com"),
        ("override/node/%{::fqdn}", "override/node/node-1.example.com"),
        ("override/%{ ::uid }/x", "override/46/x"),
        ("%{deployment_id}-%{uid}", "16-46"),
        ("%{debug}", "true"),
        ("%{network.vips.0}", "10.0.0.1"),
        ("%{network.vips.1.name}", "public"),
        ("%{a.b}", "dotted key"),
        ("100%/x}", "100%/x}"),
    ],
)
def test_path_is_expanded_like_hiera(path: str, expected: str) -> None:
    assert expand(parse(path), FACTS) == expected


@pytest.mark.parametrize(
    ("path", "reason"),
    [
        ("%{nothing}", "the node has no fact 'nothing'"),
        ("%{network.ipv6}", "the node has no fact 'network.ipv6'"),
        ("%{network.vips.9}", "the node has no fact 'network.vips.9'"),
        ("%{network.vips.00000000000000000000000001}", "the node has no fact"),
        ("%{uid.x}", "the node has no fact 'uid.x'"),
        ("%{network}", "the fact 'network' is not a string or integer"),
        ("%{ratio}", "the fact 'ratio' is not a string or integer"),
        ("%{empty}", "the fact 'empty' cannot be used"),
    ],
)
def test_missing_or_unusable_fact_is_rejected(path: str, reason: str) -> None:
    with pytest.raises(ValueError, match=re.escape(reason)):
        expand(parse(path), FACTS)


@pytest.mark.parametrize("value", ["..", ".", "a/b", "../x", "a\nb", "a\0b", "\x7f", "a\\b", "\ud800", "a\u2028b", ""])
def test_unsafe_fact_is_rejected_and_the_error_omits_its_value(value: str) -> None:
    with pytest.raises(ValueError, match="fact 'secret' cannot be used") as excinfo:
        expand(parse("override/%{secret}"), {"secret": value})
    assert len(value) < 2 or value not in str(excinfo.value)


def test_path_that_leaves_its_directory_is_rejected() -> None:
    for path in ("../%{uid}", "%{uid}/../x", "%{uid}//x", "/%{uid}", "%{uid}/."):
        with pytest.raises(ValueError, match=re.escape("has an empty, '.' or '..' segment")):
            expand(parse(path), FACTS)


@pytest.mark.parametrize(
    "path", ["%{", "a/%{fqdn", "%{}", "%{hiera('x')}", "%{scope('y')}", "%{a b}", "%{a..b}", "%{%{uid}}"]
)
def test_invalid_placeholder_is_rejected(path: str) -> None:
    with pytest.raises(ValueError, match=r"placeholder|variable"):
        parse(path)


@pytest.mark.slow
@given(st.text(), st.dictionaries(st.sampled_from(["fqdn", "uid", "a"]), st.text() | st.integers() | st.none()))
def test_arbitrary_text_parses_or_raises_value_error(text: str, facts: dict[str, object]) -> None:
    try:
        template = parse(text)
    except ValueError:
        return
    assert parse(str(template)) == template
    try:
        path = expand(template, facts)
    except ValueError:
        return
    assert all(segment not in {"", ".", ".."} for segment in path.split("/"))
