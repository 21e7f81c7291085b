"""The OpenAPI and WADL documents are valid, and agree with the service."""

import json
import re
import xml.etree.ElementTree as ET
from collections.abc import Iterator
from typing import Any

import pytest
from openapi_spec_validator import OpenAPIV31SpecValidator

from configdb_sync.infrastructure.web.errors import HTTPError
from configdb_sync.tenant_service.openapi import build_openapi
from configdb_sync.tenant_service.parameters import convert_query
from configdb_sync.tenant_service.routes import ROUTER, ROUTES
from configdb_sync.tenant_service.wadl import build_wadl
from configdb_sync.tenants.errors import InvalidNameError
from configdb_sync.tenants.paths import validate_tenant_id
from tests.tenant_service import openapi_check
from tests.tenants.support import VALID_TENANT_IDS

WADL = "{http://wadl.dev.java.net/2009/02}"
XSD = "{http://www.w3.org/2001/XMLSchema}"
OPENAPI = build_openapi(ROUTER)
PUBLIC_OPENAPI = build_openapi(ROUTER, public=True)
WADL_ROOT = ET.fromstring(build_wadl(OPENAPI))


def list_operations(document: dict[str, Any]) -> Iterator[tuple[str, str, dict[str, Any]]]:
    for path, operations in document["paths"].items():
        for method, operation in operations.items():
            yield path, method, operation


def get_parameters(path: str, method: str) -> dict[str, Any]:
    return {parameter["name"]: parameter for parameter in OPENAPI["paths"][path][method]["parameters"]}


@pytest.mark.slow
@pytest.mark.parametrize("document", [OPENAPI, PUBLIC_OPENAPI], ids=["admin", "public"])
def test_openapi_is_valid(document: Any) -> None:
    assert not [str(error) for error in OpenAPIV31SpecValidator(document).iter_errors()]
    references = set(re.findall(r"#/components/schemas/([\w.]+)", json.dumps(document)))
    assert references <= document["components"]["schemas"].keys()


def test_openapi_has_every_route_except_pages() -> None:
    operations = {(path, method.upper()) for path, method, _ in list_operations(OPENAPI) if method != "head"}
    assert operations == {(route.path, route.method) for route in ROUTES if not route.is_page}


def test_public_openapi_only_has_reads_of_one_tenant() -> None:
    assert "/v1.0/{tenantId}" in PUBLIC_OPENAPI["paths"]
    for path, method, operation in list_operations(PUBLIC_OPENAPI):
        assert method in {"get", "head"}
        assert "{tenantId}" in path or operation["security"] == []
        assert not path.endswith(("/action/move", "/audit"))
        assert operation["responses"].keys().isdisjoint({"301", "303"})


def test_every_response_with_a_body_has_a_schema() -> None:
    for path, method, operation in list_operations(OPENAPI):
        for status, response in operation["responses"].items():
            has_body = method != "head" and status not in {"204", "303", "304", "414"}
            is_redirect_to_page = (path, status) == ("/", "303")  # Like a 301, it has the body of an error.
            assert ("content" in response) is (has_body or is_redirect_to_page), (method, path, status)
            assert all(content["schema"] for content in response.get("content", {}).values())
            if has_body and int(status) >= 301:
                assert response["content"]["application/json"]["schema"] == openapi_check.ERROR_SCHEMA


@pytest.mark.parametrize("marker", [0, 17, -1, 10**18, "a", "null", "1/astute", "1764500000.5/req-1", "a\0"], ids=ascii)
def test_documented_markers_are_those_that_the_service_accepts(marker: int | str) -> None:
    for route in ROUTES:
        if route.is_page or "marker" not in route.query.__struct_fields__:
            continue
        schema = get_parameters(route.path, "get")["marker"]["schema"]
        value = marker if schema["type"] == "integer" else str(marker)
        try:
            convert_query({"marker": str(marker)}, route.query)
        except HTTPError:
            assert openapi_check.find_violations(schema, value), route.path
        else:
            assert not openapi_check.find_violations(schema, value), route.path


def test_runs_are_paged_by_number() -> None:
    assert get_parameters("/environments/{environment}/runs", "get")["marker"]["schema"]["type"] == "integer"


def test_routes_for_tools_declare_their_lists_flags_and_body() -> None:
    path = "/environments/{environment}/rules/{name}"
    assert get_parameters(path, "put")["dry_run"]["schema"]["type"] == "boolean"
    assert OPENAPI["paths"][path]["put"]["requestBody"]["required"]
    assert get_parameters("/environments/{environment}/nodes", "get")["key"]["schema"]["type"] == "array"


@pytest.mark.parametrize(
    "tenant", [*VALID_TENANT_IDS, "", "a/b", "x" * 255, "x" * 256], ids=lambda tenant: ascii(tenant)[:20]
)
def test_documented_tenant_ids_are_those_that_the_service_accepts(tenant: str) -> None:
    try:
        is_valid = validate_tenant_id(tenant) == tenant
    except InvalidNameError:
        is_valid = False
    facets = {facet.tag.removeprefix(XSD): facet.attrib["value"] for facet in next(WADL_ROOT.iter(f"{XSD}restriction"))}
    has_valid_length = int(facets["minLength"]) <= len(tenant) <= int(facets["maxLength"])
    assert (has_valid_length and re.fullmatch(facets["pattern"], tenant) is not None) is is_valid
    schema = get_parameters("/v1.0/{tenantId}", "get")["tenantId"]["schema"]
    assert (not openapi_check.find_violations(schema, tenant)) is is_valid


def test_response_check_detects_violations() -> None:
    schema = {"$ref": "#/components/schemas/Health"}
    assert openapi_check.find_violations(schema, {"status": "ok"}) == []
    assert openapi_check.find_violations(schema, {"status": "ok", "extra": 1})
    assert openapi_check.find_violations(schema, {})
    with pytest.raises(AssertionError):
        openapi_check.check_response("GET", "/v1.0/a", 418, "application/json", b"{}")
    with pytest.raises(AssertionError):
        openapi_check.check_response("GET", "/v1.0/a", 200, "application/json", b'{"id": "a"}')
    openapi_check.check_response("GET", "/v1.0/a?fields=id", 200, "application/json", b'{"id": "a"}')


def test_wadl_has_the_operations_and_responses_of_openapi() -> None:
    wadl_responses = {}
    for resource in WADL_ROOT.iter(f"{WADL}resource"):
        for method in resource.iter(f"{WADL}method"):
            has_request_body = method.find(f"{WADL}request/{WADL}representation") is not None
            assert has_request_body is (method.attrib["name"] == "PUT")
            wadl_responses[f"/{resource.attrib['path']}", method.attrib["name"].lower()] = {
                status: {representation.attrib["mediaType"] for representation in response}
                for response in method.iter(f"{WADL}response")
                for status in response.attrib["status"].split()
            }
    assert wadl_responses == {
        (path, method): {
            status: set(response.get("content", {})) for status, response in operation["responses"].items()
        }
        for path, method, operation in list_operations(OPENAPI)
    }


# From section 2 of https://www.w3.org/submissions/wadl/: each element's children, in order, and its attributes.
# Children in the same group may appear in any order.
_CONTENT_MODELS: dict[str, tuple[tuple[tuple[str, ...], ...], frozenset[str]]] = {
    "application": (
        (("doc",), ("grammars",), ("resources",), ("resource_type", "method", "representation", "param")),
        frozenset(),
    ),
    "doc": ((), frozenset({"title"})),
    "grammars": ((("doc",), ("include",)), frozenset()),
    "include": ((("doc",),), frozenset({"href"})),
    "resources": ((("doc",), ("resource",)), frozenset({"base"})),
    "resource": ((("doc",), ("param",), ("method", "resource")), frozenset({"id", "type", "queryType", "path"})),
    "method": ((("doc",), ("request",), ("response",)), frozenset({"id", "name", "href"})),
    "request": ((("doc",), ("param",), ("representation",)), frozenset()),
    "response": ((("doc",), ("param",), ("representation",)), frozenset({"status"})),
    "representation": ((("doc",), ("param",)), frozenset({"id", "element", "mediaType", "href", "profile"})),
    "param": (
        (("doc",), ("option",), ("link",)),
        frozenset({"href", "name", "style", "id", "type", "default", "required", "repeating", "fixed", "path"}),
    ),
    "option": ((("doc",),), frozenset({"value", "mediaType"})),
    "link": ((("doc",),), frozenset({"resource_type", "rel", "rev"})),
}
_SINGLE_ELEMENTS = {"grammars", "request", "link"}
_ATTRIBUTE_PATTERNS = {
    ("param", "style"): r"plain|query|matrix|header|template",
    ("param", "name"): r"[\w.:-]+",
    ("param", "required"): r"true|false|0|1",
    ("param", "type"): r"(xsd|t):\w+",
    ("representation", "element"): r"(t|a):\w+",
    ("representation", "mediaType"): r"[\w.+-]+/[\w.+-]+",
    ("method", "name"): r"[\w.:-]+",
    ("response", "status"): r"[0-9]{3}( [0-9]{3})*",
}


def find_wadl_violations(element: ET.Element) -> list[str]:
    """Return the ways in which an element and its descendants violate the WADL specification."""
    name = element.tag.removeprefix(WADL)
    groups, attributes = _CONTENT_MODELS[name]
    violations = [
        f"{name} has no attribute {key}" for key in element.attrib if key not in attributes and "}" not in key
    ]
    for key, value in element.items():
        if not re.fullmatch(_ATTRIBUTE_PATTERNS.get((name, key), ".*"), value):
            violations.append(f"{name} has an invalid {key}: {value!r}")
    current_group, child_names = 0, []
    for child in element:
        if not child.tag.startswith(WADL):
            current_group = len(groups)  # Elements of other namespaces come last.
            continue
        child_name = child.tag.removeprefix(WADL)
        group = next((index for index, members in enumerate(groups) if child_name in members), None)
        if group is None or group < current_group or (child_name in _SINGLE_ELEMENTS and child_name in child_names):
            violations.append(f"{child_name} is misplaced in {name} {element.attrib}")
        else:
            current_group = group
        child_names.append(child_name)
        violations += find_wadl_violations(child)
    if name == "resources" and "resource" not in child_names:
        violations.append("resources is empty")
    return violations


@pytest.mark.parametrize("document", [OPENAPI, PUBLIC_OPENAPI], ids=["admin", "public"])
def test_wadl_is_valid(document: Any) -> None:
    root = ET.fromstring(build_wadl(document))
    assert root.tag == f"{WADL}application"
    assert find_wadl_violations(root) == []


@pytest.mark.parametrize(
    ("content", "is_valid"),
    [
        ('<param name="a" style="query"/><method name="GET"/>', True),
        ('<method name="GET"/><param name="a" style="query"/>', False),
        ('<method name="GET"><response/><request/></method>', False),
        ('<param name="a" style="body"/>', False),
        ('<param name="a b" style="query"/>', False),
        ('<representation mediaType="a/b"/>', False),
        ('<method name="GET" verb="x"/>', False),
        ('<method name="GET"><response status="2xx"/></method>', False),
    ],
)
def test_wadl_check_detects_violations(content: str, is_valid: bool) -> None:
    namespace = WADL.strip("{}")
    resources = f'<resources base="/"><resource path="x">{content}</resource></resources>'
    root = ET.fromstring(f'<application xmlns="{namespace}">{resources}</application>')
    assert (not find_wadl_violations(root)) is is_valid
