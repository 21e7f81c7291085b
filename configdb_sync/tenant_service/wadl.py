"""Convert the OpenAPI document to WADL."""

from xml.etree import ElementTree as ET

from configdb_sync.basics.common.names import MAX_TENANT_ID_LENGTH
from configdb_sync.infrastructure.web.responses import ApiResponse
from configdb_sync.tenant_service import move_xml
from configdb_sync.tenant_service.openapi import JsonObject, build_openapi
from configdb_sync.tenant_service.routing import Request
from configdb_sync.tenants.parameters import TENANT_ID_RULES, Query

MEDIA_TYPE = "application/vnd.sun.wadl+xml"
_TYPES_NAMESPACE = "urn:configdb-sync:tenants:v1.0"
_NAMESPACES = {
    "xmlns": "http://wadl.dev.java.net/2009/02",
    "xmlns:xsd": "http://www.w3.org/2001/XMLSchema",
    "xmlns:t": _TYPES_NAMESPACE,
    "xmlns:a": move_xml.NAMESPACE,
}


def show_wadl(request: Request[Query]) -> ApiResponse:
    """Show this endpoint's API as WADL."""
    document = build_wadl(build_openapi(request.router, public=request.is_public))
    return ApiResponse(200, document, content_type=f"{MEDIA_TYPE}; charset=UTF-8")


def build_wadl(openapi: JsonObject) -> bytes:
    """Return the WADL document for an OpenAPI document."""
    root = ET.Element("application", _NAMESPACES)
    _add_tenant_id_type(ET.SubElement(root, "grammars"))
    resources = ET.SubElement(root, "resources", base="/")
    for path, operations in openapi["paths"].items():
        resource = ET.SubElement(resources, "resource", path=path.removeprefix("/"))
        # WADL declares path variables once per resource, before the methods.
        for parameter in next(iter(operations.values()))["parameters"]:
            if parameter["in"] == "path":
                _add_parameter(resource, parameter, "template")
        for method, operation in operations.items():
            _add_method(resource, method, operation)
    document: bytes = ET.tostring(root, encoding="UTF-8", xml_declaration=True)
    return document + b"\n"


def _add_tenant_id_type(grammars: ET.Element) -> None:
    schema = ET.SubElement(grammars, "xsd:schema", targetNamespace=_TYPES_NAMESPACE)
    simple_type = ET.SubElement(schema, "xsd:simpleType", name="TenantID")
    ET.SubElement(ET.SubElement(simple_type, "xsd:annotation"), "xsd:documentation").text = TENANT_ID_RULES
    restriction = ET.SubElement(simple_type, "xsd:restriction", base="xsd:string")
    ET.SubElement(restriction, "xsd:minLength", value="1")
    ET.SubElement(restriction, "xsd:maxLength", value=str(MAX_TENANT_ID_LENGTH))
    ET.SubElement(restriction, "xsd:pattern", value="[^/]+")  # XML cannot contain NUL anyway.


def _add_parameter(parent: ET.Element, parameter: JsonObject, style: str) -> None:
    type_name = "t:TenantID" if parameter["name"] in {"tenantId", "dest"} else "xsd:string"
    element = ET.SubElement(parent, "param", name=parameter["name"], style=style, type=type_name)
    if parameter["required"]:
        element.set("required", "true")


def _add_method(resource: ET.Element, method: str, operation: JsonObject) -> None:
    element = ET.SubElement(resource, "method", name=method.upper())
    request = ET.SubElement(element, "request")
    for parameter in operation["parameters"]:
        if parameter["in"] != "path":
            _add_parameter(request, parameter, parameter["in"])
    if "requestBody" in operation:
        ET.SubElement(request, "representation", mediaType="application/json")
    # Group the statuses by media type, and keep errors apart from successes.
    statuses_by_response_kind: dict[tuple[bool, tuple[str, ...]], list[str]] = {}
    for status, response in operation["responses"].items():
        is_error, media_types = int(status) >= 400, tuple(response.get("content", ()))
        statuses_by_response_kind.setdefault((is_error, media_types), []).append(status)
    for (_, media_types), statuses in statuses_by_response_kind.items():
        response_element = ET.SubElement(element, "response", status=" ".join(statuses))
        for media_type in media_types:
            representation = ET.SubElement(response_element, "representation", mediaType=media_type)
            if media_type == move_xml.MEDIA_TYPE:
                representation.set("element", "a:move")
