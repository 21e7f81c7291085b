"""Generate the OpenAPI document from the routes and their types."""

import inspect
import re
import types
import typing
from collections.abc import Iterable, Iterator
from functools import cache
from http import HTTPStatus
from typing import Annotated, Any, Literal

import msgspec
from msgspec import Meta

from configdb_sync.basics.common.names import MAX_NAME_LENGTH
from configdb_sync.basics.common.package import __version__
from configdb_sync.infrastructure.web.responses import ApiResponse, json_response
from configdb_sync.tenant_service.messages import MASKED_FIELD
from configdb_sync.tenant_service.parameters import find_repeatable_fields
from configdb_sync.tenant_service.representations import ErrorBody
from configdb_sync.tenant_service.routing import ENVIRONMENT_PATTERN, Request, Route, Router
from configdb_sync.tenants.parameters import TENANT_ID_RULES, Query, TenantId

JsonObject = dict[str, Any]

_REFERENCE = "#/components/schemas/{name}"
_SEGMENTS_PATTERN = r"^[^/\u0000]+(/[^/\u0000]+)*$"
_PATH_VARIABLES: dict[str, Any] = {
    "tenantId": TenantId,
    "environment": Annotated[str, Meta(pattern=f"^({ENVIRONMENT_PATTERN})$")],
    "dataSource": Annotated[
        str,
        Meta(
            max_length=MAX_NAME_LENGTH,
            pattern=_SEGMENTS_PATTERN,
            description="Do not percent-encode slashes in the name.",
        ),
    ],
    "run": str,
    "node": str,
    "name": Annotated[str, Meta(pattern=_SEGMENTS_PATTERN, description="The name of the rule set.")],
}
_MASKED_SCHEMA = {
    "type": "array",
    "items": {"type": "string"},
    "description": "The JSON Pointers of the masked values in this response. Omitted if nothing is masked.",
}
_ETAG = '(W/)?"[!#-~]*"'
_ETagList = Literal["*"] | Annotated[str, Meta(pattern=f"^{_ETAG}( *, *{_ETAG})*$")]


def show_openapi(request: Request[Query]) -> ApiResponse:
    """Show this endpoint's API as OpenAPI."""
    return json_response(build_openapi(request.router, public=request.is_public))


@cache
def build_openapi(router: Router, *, public: bool = False) -> JsonObject:
    """Return the API of an endpoint as OpenAPI 3.1. The result is cached, so do not modify it."""
    routes = [route for route in router.routes if not route.is_page and (route.is_public or not public)]
    schemas = _Schemas(routes)
    paths: dict[str, JsonObject] = {}
    for route in routes:
        operations = paths.setdefault(route.path, {})
        operation = operations[route.method.lower()] = _build_operation(route, schemas, public=public)
        if route.method == "GET" and route.is_conditional:
            operations["head"] = _build_head_operation(operation)
    return {
        "openapi": "3.1.0",
        "info": {"title": "Tenants", "version": __version__, "description": TENANT_ID_RULES},
        "security": [{"token": []}],
        "paths": paths,
        "components": {
            "schemas": schemas.components,
            "securitySchemes": {"token": {"type": "apiKey", "in": "header", "name": "X-Auth-Token"}},
        },
    }


def _list_union_members(annotation: Any) -> list[Any]:
    """Return the members of a union other than None, or the type itself if it is not a union."""
    is_union = typing.get_origin(annotation) in (typing.Union, types.UnionType)
    members = typing.get_args(annotation) if is_union else [annotation]
    return [member for member in members if member not in (None, types.NoneType)]


class _Schemas:
    """The JSON schemas of all types that the given routes use, and the components that these schemas share."""

    def __init__(self, routes: Iterable[Route]) -> None:
        annotations = [ErrorBody, _ETagList, *_PATH_VARIABLES.values()]
        for route in routes:
            annotations += [route.body, *route.responses.values()]
            annotations += [field.type for field in msgspec.structs.fields(route.query)]
        # msgspec only supports unions of tagged structs, so each alternative gets a separate schema.
        self._types = [member for annotation in annotations for member in _list_union_members(annotation)]
        self._schemas, components = msgspec.json.schema_components(self._types, ref_template=_REFERENCE)
        # Round-trip through JSON, because a field's default may be a tuple, which is not a JSON type.
        self.components: JsonObject = msgspec.json.decode(msgspec.json.encode(components))

    def get(self, annotation: Any) -> JsonObject:
        """Return the JSON schema of a type."""
        schemas = [self._schemas[self._types.index(member)] for member in _list_union_members(annotation)]
        return schemas[0] if len(schemas) == 1 else {"anyOf": schemas}

    def add_masked_field(self, annotation: Any) -> None:
        """Declare the ``masked`` field, which ``list_masked_values`` adds to the responses of this type."""
        for member in _list_union_members(annotation):
            name = self.get(member)["$ref"].removeprefix(_REFERENCE.format(name=""))
            self.components[name]["properties"][MASKED_FIELD] = _MASKED_SCHEMA

    def add_partial_schema(self, annotation: Any) -> JsonObject:
        """Return a schema that accepts both a full response and a response filtered by the ``fields`` parameter.

        For filtered responses, this registers a copy of the type's first schema in which all fields are optional.
        """
        schemas = [self.get(member) for member in _list_union_members(annotation)]
        full_name = schemas[0]["$ref"].removeprefix(_REFERENCE.format(name=""))
        partial_name = f"{full_name}Fields"
        self.components[partial_name] = {**self.components[full_name], "title": partial_name, "required": []}
        return {"anyOf": [*schemas, {"$ref": _REFERENCE.format(name=partial_name)}]}


def _build_operation(route: Route, schemas: _Schemas, *, public: bool) -> JsonObject:
    responses = {status: _build_success_response(route, status, schemas) for status in route.responses}
    if route.is_conditional and route.method == "GET":
        responses[304] = _build_response(304)
    if find_repeatable_fields(route.query):
        responses[414] = _build_response(414)  # The web server rejects a long URL without a JSON body.
    for status in _list_error_statuses(route, public=public):
        responses[status] = _build_response(status, {"application/json": {"schema": schemas.get(ErrorBody)}})
    summary = (inspect.getdoc(route.handler) or "").partition("\n")[0]
    operation: JsonObject = {
        "summary": summary,
        "parameters": list(_build_parameters(route, schemas)),
        "responses": {str(status): responses[status] for status in sorted(responses)},
    }
    if route.rules is None:
        operation["security"] = []
    if route.body is not None:
        content = {"application/json": {"schema": schemas.get(route.body)}}
        operation["requestBody"] = {"content": content, "required": route.requires_body}
    return operation


def _build_head_operation(get_operation: JsonObject) -> JsonObject:
    """Derive a HEAD operation from a GET operation. Its responses have no body, and success is status 204."""
    statuses = [204, *(status for status in map(int, get_operation["responses"]) if status >= 300)]
    return {**get_operation, "responses": {str(status): _build_response(status) for status in statuses}}


def _build_parameters(route: Route, schemas: _Schemas) -> Iterator[JsonObject]:
    for name in re.findall(r"\{(\w+)\}", route.path):
        yield {"name": name, "in": "path", "required": True, "schema": schemas.get(_PATH_VARIABLES[name])}
    for field in msgspec.structs.fields(route.query):
        yield {"name": field.name, "in": "query", "required": field.required, "schema": schemas.get(field.type)}
    if route.is_conditional:
        for name in ("If-Match", "If-None-Match"):
            yield {"name": name, "in": "header", "required": False, "schema": schemas.get(_ETagList)}


def _list_error_statuses(route: Route, *, public: bool) -> set[int]:
    statuses = {400, 500, *route.errors}
    if route.rules is not None:
        statuses |= {401, 403, 429, 503}
    if route.is_conditional:
        statuses.add(412)
    if route.body is not None:
        statuses |= {413, 415}
    if public:
        statuses.discard(301)  # A redirect would reveal another tenant's ID.
        statuses.discard(303)  # This endpoint has no status page to send a browser to.
    return statuses


def _build_success_response(route: Route, status: int, schemas: _Schemas) -> JsonObject:
    content = {}
    if (annotation := route.responses[status]) is not None:
        if route.may_mask:
            schemas.add_masked_field(annotation)
        has_fields = "fields" in route.query.__struct_fields__
        schema = schemas.add_partial_schema(annotation) if has_fields else schemas.get(annotation)
        content["application/json"] = {"schema": schema}
    if route.media_type is not None:
        content[route.media_type] = {"schema": {"type": "string"}}
    return _build_response(status, content)


def _build_response(status: int, content: JsonObject | None = None) -> JsonObject:
    response: JsonObject = {"description": HTTPStatus(status).phrase}
    if status in {201, 301, 303}:
        response["headers"] = {"Location": {"required": True, "schema": {"type": "string"}}}
    if content:
        response["content"] = content
    return response
