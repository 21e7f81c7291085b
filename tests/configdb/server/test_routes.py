"""Routing of the URLs below an environment, which follows tuning-box."""

import contextlib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.configdb.server.document_paths import DocumentPath, is_valid_id, parse_id_or_name
from configdb_sync.configdb.server.routes import match_route
from configdb_sync.infrastructure.web.errors import HTTPError


def resolve_route(path: str, method: str = "GET") -> tuple[str, dict[str, object]]:
    """Return the handler name and the arguments for a path below environment 5."""
    route, arguments = match_route(method, f"/environments/5/{path}")
    return route.handler.__name__, {name: value for name, value in arguments.items() if name != "environment_id"}


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("resources/astute/values", DocumentPath((), "astute", "values")),
        ("nodes/1/resources/2/overrides", DocumentPath((("nodes", "1"),), 2, "overrides")),
        ("resources/override/plugins/values", DocumentPath((), "override/plugins", "values")),
        ("resources/p3/values/values", DocumentPath((), "p3/values", "values")),
        ("resources/p3/x/values/y/values", DocumentPath((), "p3/x/values/y", "values")),
        ("resources/a/resources/b/values", DocumentPath((), "a/resources/b", "values")),
        ("a/b/c/d/resources/x/values", DocumentPath((("a", "b"), ("c", "d")), "x", "values")),
        ("nodes/resources/resources/x/values", DocumentPath((("nodes", "resources"),), "x", "values")),
        ("etags/1/resources/x/values", DocumentPath((("etags", "1"),), "x", "values")),
        ("overrides/1/resources/x/values", DocumentPath((("overrides", "1"),), "x", "values")),
    ],
)
def test_document_urls_are_routed_with_their_parsed_path(path: str, expected: DocumentPath) -> None:
    assert resolve_route(path) == ("get_document", {"path": expected})
    assert resolve_route(f"{path}/keys/set", "PUT") == ("run_key_operation", {"path": expected, "operation": "set"})
    assert resolve_route(f"{path}/history") == ("list_versions", {"path": expected})
    assert resolve_route(f"{path}/history/3/revert", "POST") == ("revert_document", {"path": expected, "version": "3"})


def test_etags_and_overrides_urls_are_routed_to_the_listings() -> None:
    assert resolve_route("etags") == ("list_etags", {})
    assert resolve_route("nodes/etags/etags") == ("list_etags", {"levels": (("nodes", "etags"),)})
    assert resolve_route("overrides") == ("list_overrides", {})


@pytest.mark.parametrize(
    "path",
    [
        "resources/values",
        "resources/x",
        "resources/x/etags",
        "resources/x/values/keys/erase",
        "nodes/1",
        "nodes/1/resources",
        "nodes/1/resources//values",
        "nodes//resources/x/values",
        "resources/x/values/",
        "nodes/1/overrides",
        "x/history",
    ],
)
def test_unknown_path_returns_404(path: str) -> None:
    with pytest.raises(HTTPError) as exc_info:
        resolve_route(path)
    assert exc_info.value.status == 404


def test_level_value_is_limited_to_128_characters() -> None:
    assert resolve_route("nodes/" + "\u2603" * 128 + "/etags")
    with pytest.raises(HTTPError) as exc_info:
        resolve_route(f"nodes/{'x' * 129}/resources/x/values")
    assert exc_info.value.status == 400


def test_ascii_integer_is_an_id() -> None:
    assert [parse_id_or_name(text) for text in ("2", "-1", "+3", "1_0", "007")] == [2, -1, 3, 10, 7]


@pytest.mark.parametrize("text", ["9" * 5000, "2x", "\u00b2", "\u0663", "\uff11", "\u2167", "\U0001d7d9", ""])
def test_text_other_than_an_ascii_integer_is_a_name(text: str) -> None:
    assert parse_id_or_name(text) == text


def test_valid_ids_are_non_negative_and_fit_in_63_bits() -> None:
    assert [is_valid_id(number) for number in (0, 2**63 - 1, 2**63, -1)] == [True, True, False, False]


@pytest.mark.slow
@given(st.lists(st.sampled_from(["a", "resources", "values", "etags", "keys", "set", "history", "revert", ""])))
def test_arbitrary_paths_raise_only_http_error(segments: list[str]) -> None:
    with contextlib.suppress(HTTPError):
        resolve_route("/".join(segments))
