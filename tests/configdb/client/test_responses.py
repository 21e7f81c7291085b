"""Parsing of untrusted responses: the result is a value or a ``ValueError``, and messages reveal no content."""

import functools
import json
from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.configdb.client import model
from configdb_sync.configdb.client.model import Component, Definition, Etags, StoredEnvironment
from configdb_sync.infrastructure.http import json_bodies
from configdb_sync.infrastructure.http.transport import HttpResponse
from tests.configdb.client import support

JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(max_size=5),
    lambda inner: st.dictionaries(st.text(max_size=5), inner, max_size=3) | st.lists(inner, max_size=3),
    max_leaves=8,
)
FIELD_NAMES = st.sampled_from(
    ["id", "name", "component_id", "resource_definitions", "components", "hierarchy_levels", "x"]
)
API_LIKE_BODIES = st.recursive(
    JSON, lambda inner: st.dictionaries(FIELD_NAMES, inner) | st.lists(inner, max_size=2), max_leaves=8
)


RESPONSE_TYPES = (
    Definition,
    Component,
    list[Component],
    list[Definition],
    model.EnvironmentBody,
    model.HierarchyLevel,
    model.LookupResult,
    model.EtagsByDefinition,
    list[model.DocumentVersion],
    list[model.OverrideSummary],
)


def get_error_message(parse: Callable[[], object]) -> str:
    """Return the message of the ``ValueError`` that ``parse`` raises, or an empty string."""
    try:
        parse()
    except ValueError as error:
        return str(error)
    return ""


@given(
    st.binary(max_size=60), st.sampled_from(["application/json", "APPLICATION/JSON; charset=utf-8", "text/html", ""])
)
def test_any_body_is_decoded_or_rejected(body: bytes, content_type: str) -> None:
    response = HttpResponse(200, {"content-type": content_type}, body)
    assert get_error_message(lambda: json_bodies.decode(response)).isprintable()


@pytest.mark.slow
@given(API_LIKE_BODIES)
def test_any_structure_is_converted_or_rejected(body: Any) -> None:
    assert get_error_message(lambda: model.parse_document(body)).isprintable()
    for response_type in RESPONSE_TYPES:
        assert get_error_message(functools.partial(json_bodies.convert_body, body, response_type)).isprintable()


@pytest.mark.parametrize(
    ("body", "response_type"),
    [
        ({"id": "CANARY", "name": "a"}, Definition),
        ({"id": "1", "name": "CANARY"}, Definition),
        ({"id": True, "name": "CANARY"}, Definition),
        ({"id": 1.0, "name": "CANARY"}, Definition),
        ({"id": 1, "name": "CANARY"}, Component),
        ({"id": 1, "components": ["CANARY"], "hierarchy_levels": []}, model.EnvironmentBody),
        ({"id": 1, "components": [], "hierarchy_levels": "CANARY"}, model.EnvironmentBody),
        ({"CANARY": ["CANARY"]}, model.LookupResult),
        ({"CANARY": {"values": "a", "overrides": "b", "effective": "c"}}, model.EtagsByDefinition),
        ({"-1": {"values": "a", "overrides": "b", "effective": "c"}}, model.EtagsByDefinition),
        ({"id": 1, "\ud800CANARY": 1}, Definition),
    ],
)
def test_wrong_types_are_rejected_without_revealing_values(body: Any, response_type: Any) -> None:
    message = get_error_message(lambda: json_bodies.convert_body(body, response_type))
    assert message
    assert "CANARY" not in message


def test_api_objects_are_converted() -> None:
    body = {
        "id": 1,
        "name": "fuel9.0",
        "resource_definitions": [
            {"id": 2, "name": "b", "component_id": 1, "content": None},
            {"id": 1, "name": "globals", "component_id": 1, "content": {"x": 1}},
        ],
    }
    assert json_bodies.convert_body(body, Component).definitions == (Definition(1, "globals", 1), Definition(2, "b", 1))
    body = {"id": 5, "components": [1], "hierarchy_levels": ["nodes"]}
    assert json_bodies.convert_body(body, model.EnvironmentBody).to_environment() == StoredEnvironment(
        5, (1,), ("nodes",)
    )
    assert json_bodies.convert_body({"a\ud800": [10**30, "/"]}, model.LookupResult) == {"a\ud800": (10**30, "/")}
    body = {"3": {"values": "a", "overrides": "b", "effective": "c"}}
    assert json_bodies.convert_body(body, model.EtagsByDefinition) == {3: Etags("a", "b", "c")}


@pytest.mark.parametrize(
    "document", [{}, {"message": "x"}, {"status": "error", "message": "x"}, {"error": {"code": "x"}}, {"error": 1}]
)
def test_documents_that_resemble_errors_are_accepted(document: dict[str, Any]) -> None:
    assert model.parse_document(document) == document


def test_error_body_is_not_a_document() -> None:
    with pytest.raises(ValueError, match="status 500"):
        model.parse_document({"status": 500})


@pytest.mark.parametrize(
    ("body", "text"),
    [
        ('{"message": "Internal Server Error", "status": 404}', ""),
        ('{"msg": "Environment not found by id 9"}', "Environment not found by id 9"),
        ('{"error": {"code": 401, "title": "Unauthorized", "message": "authenticate"}}', "authenticate"),
        ('{"msg": "a", "message": "b", "status": 404}', "a"),
        ('{"msg": "dup [SQL: INSERT] [parameters: {x}]"}', "dup"),
        ('{"msg": 5}', ""),
        ("[1]", ""),
        ("no", ""),
    ],
)
def test_error_message_is_extracted(body: str, text: str) -> None:
    assert json_bodies.extract_error_message(support.json_response(500, body)) == text


@pytest.mark.slow
@given(st.text(min_size=6, max_size=30), st.text(max_size=20), st.text(max_size=20))
def test_echoed_secrets_are_masked(secret: str, prefix: str, suffix: str) -> None:
    """A server's error message must not reveal the request body."""
    body = json.dumps({"message": f"{prefix} {secret} {suffix}"})
    message = json_bodies.extract_error_message(
        support.json_response(400, body), secrets=json.dumps({"password": secret}).encode()
    )
    words = [word for word in secret.split() if len(word) >= 6 and word.isalnum()]
    is_revealed = any(word in message for word in words)
    occurs_elsewhere = any(word in prefix + suffix for word in words)
    assert not is_revealed or occurs_elsewhere
    assert len(message) <= json_bodies.MAX_MESSAGE_LENGTH
    assert message.isprintable()
