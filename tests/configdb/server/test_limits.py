"""Limits on document size, names and error message length."""

import json
from typing import Any
from unittest.mock import Mock
from urllib.parse import quote

import pytest
from werkzeug.test import TestResponse

from configdb_sync.basics.common import jsonvalues
from configdb_sync.configdb.server import contents
from configdb_sync.configdb.server.contents import MAX_VALUES
from tests.configdb.server.helpers import assert_error
from tests.support.configdb_server import NODE, Api

VALUES = NODE + "/values"


@pytest.fixture
def backend() -> str:
    return "sqlite"


def put_text(api: Api, text: str) -> TestResponse:
    return api.put(VALUES, data=text.encode(), content_type="application/json")


def test_document_with_too_many_values_is_rejected_before_parsing(server: Api, monkeypatch: pytest.MonkeyPatch) -> None:
    """Parsing 16 MiB of empty lists would take 22 seconds."""
    parse = Mock()
    monkeypatch.setattr(jsonvalues, "iter_members", parse)
    monkeypatch.setattr(contents, "MAX_VALUES", 1000)
    for element in ("[]", "{}", "1", '""', '"\\""', "[[[]]]"):
        text = f'{{"a":[{",".join([element] * 1001)}]}}'
        assert "1000 values" in assert_error(put_text(server, text), 413)["message"]
    parse.assert_not_called()


@pytest.mark.slow
def test_punctuation_in_strings_is_not_counted_as_values(server: Api) -> None:
    for text in (",[{" * MAX_VALUES, ',\\"' * MAX_VALUES, "\\\\,," * MAX_VALUES):
        assert put_text(server, f'{{"a":"{text}"}}').status_code == 204
    # An unterminated string must not make the scan quadratic.
    assert_error(put_text(server, '{"a":' + '\\"' * MAX_VALUES + "," * 2 * MAX_VALUES), 400)


def test_number_of_top_level_keys_is_limited(server: Api, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(contents, "MAX_KEYS", 100)
    keys = {f"k{number}": 0 for number in range(100)}
    assert put_text(server, json.dumps(keys)).status_code == 204
    assert "100" in assert_error(put_text(server, json.dumps(keys | {"more": 0})), 413)["message"]
    assert assert_error(server.put(f"{VALUES}/keys/set", [["more", 0]]), 413)
    assert server.put(f"{VALUES}/keys/set", [["k0", 1]]).status_code == 204


def test_key_operations_respect_the_value_limit(server: Api, monkeypatch: pytest.MonkeyPatch) -> None:
    server.request_ok("PUT", VALUES, {"a": []})
    monkeypatch.setattr(contents, "MAX_VALUES", 6)
    assert server.put(f"{VALUES}/keys/set", [["a", [1, 2, 3]]]).status_code == 204
    assert "the result" in assert_error(server.put(f"{VALUES}/keys/set", [["b", [1, 2]]]), 413)["message"]


INVALID_NAMES = [
    "a\n",
    "\na",
    "a\nb",
    "a\r",
    "a\u2028b",
    "a\x85",
    "/a",
    "a/",
    "a//b",
    "/",
    "//",
    ".",
    "..",
    "a/../b",
    "./a",
]


@pytest.mark.parametrize("name", INVALID_NAMES)
def test_names_that_cannot_appear_in_a_url_are_rejected(server: Api, name: str) -> None:
    for method, path, body in (
        ("POST", "/components", {"name": "c", "resource_definitions": [{"name": name}]}),
        ("POST", "/resource_definitions", {"name": name, "component_id": 1}),
        ("PATCH", "/resource_definitions/1", {"name": name}),
        ("POST", "/environments", {"components": [], "hierarchy_levels": [name]}),
        ("PATCH", "/environments/5", {"hierarchy_levels": [name]}),
        ("PATCH", "/environments/5/hierarchy_levels/nodes", {"name": name}),
    ):
        assert "URL" in assert_error(server(method, path, body), 422)["message"]


UNUSUAL_NAMES = [
    "a b",
    "a.b",
    "...",
    "x/plugins",
    "é☃",
    "a?b#c%2Fd",
    "values",
    "x/values",
    "\u00b2",
    "\u0663",
]


@pytest.mark.parametrize("name", UNUSUAL_NAMES)
def test_unusual_names_can_be_addressed(server: Api, name: str) -> None:
    definition_id = server.request_ok("POST", "/resource_definitions", {"name": name, "component_id": 1})["id"]
    server.request_ok("PUT", f"/environments/5/resources/{quote(name)}/values", {"mine": name})
    assert server.request_ok("GET", f"/environments/5/resources/{definition_id}/values") == {"mine": name}


def test_component_names_need_not_be_url_safe(server: Api) -> None:
    """A tenant's component is named after the tenant, whose ID may contain anything."""
    for name in ("/configdb-sync/5", "../5", "a\n/5"):
        assert server.request_ok("POST", "/components", {"name": name})["name"] == name


def test_integer_is_accepted_as_a_definition_name(server: Api) -> None:
    assert server.request_ok("POST", "/resource_definitions", {"name": 123, "component_id": 1})["name"] == "123"


def test_integer_is_accepted_as_a_component_name(server: Api) -> None:
    """In an environment's component list, an integer is still an ID and a string is a name."""
    component = server.request_ok("POST", "/components", {"name": 7})
    assert (component["id"], component["name"]) == (2, "7")
    for reference in ("7", 2):
        environment = server.request_ok("POST", "/environments", {"components": [reference], "hierarchy_levels": []})
        assert environment["components"] == [2]
    assert_error(server.post("/environments", {"components": [7], "hierarchy_levels": []}), 404)
    assert_error(server.post("/components", {"name": True}), 422)
    assert_error(server.post("/components", {"name": 10**200}), 422)


REQUESTS_FOR_MISSING_OBJECTS = [
    ("PUT", "/environments/7/resources/globals/values"),
    ("PUT", "/environments/5/resources/nope/overrides"),
    ("PUT", "/environments/5/nodes/1/resources/globals/values"),
    ("PATCH", "/environments/7/resources/globals/values/keys/set"),
    ("PATCH", "/environments/7"),
    ("PUT", "/environments/5/hierarchy_levels/nope"),
    ("PATCH", "/components/77"),
    ("PUT", "/resource_definitions/77"),
    ("PATCH", "/resource_definitions/77/keys/set"),
]


@pytest.mark.parametrize(("method", "path"), REQUESTS_FOR_MISSING_OBJECTS)
def test_404_takes_precedence_over_an_invalid_body(server: Api, method: str, path: str) -> None:
    bodies: list[dict[str, Any]] = [
        {"data": b"a: 1", "content_type": "text/plain"},
        {"data": b"{", "content_type": "application/json"},
        {"json": "text"},
        {"json": {"name": []}},
    ]
    for body in bodies:
        assert_error(server(method, path, **body), 404)


def test_unknown_component_takes_precedence_over_invalid_levels(server: Api) -> None:
    assert_error(server.post("/environments", {"components": ["nope"]}), 404)
    assert_error(server.post("/environments", {"components": ["nope"], "hierarchy_levels": "x"}), 404)
    assert_error(server.post("/environments", {"components": ["fuel"]}), 422)


def test_huge_numbers_are_truncated_in_error_messages(server: Api) -> None:
    huge_number, digits = 10**4000, "9" * 10_000
    responses = [
        server.post("/environments", {"id": huge_number, "components": [], "hierarchy_levels": []}),
        server.post("/environments", {"components": [huge_number], "hierarchy_levels": []}),
        server.post("/components", {"name": huge_number}),
        server.put(f"{VALUES}/keys/get", [["a", huge_number, huge_number]]),
        put_text(server, f'{{"a":{digits}}}'),
        put_text(server, f'{{"a":1e{digits}}}'),
        server.get(f"/environments/{digits}"),
        server.get(f"/environments/5/resources/{digits}/values"),
        server.get(f"/resource_definitions?component_id={digits}x"),
        server.get(f"{VALUES}?version={digits}"),
    ]
    for response in responses:
        message = assert_error(response, response.status_code)["message"]
        assert 400 <= response.status_code < 500
        assert len(message) < 500
        assert "9" * 250 not in message
        assert "sys." not in message
