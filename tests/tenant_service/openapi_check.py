"""Validate every response that a test receives against the OpenAPI document."""

import json
from functools import cache
from typing import Any

from jsonschema import Draft202012Validator

from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.infrastructure.web.requests import parse_target
from configdb_sync.tenant_service.openapi import build_openapi
from configdb_sync.tenant_service.routes import ROUTER

PROTOCOL_STATUSES = frozenset({405, 414, 417, 431})
"""Statuses that belong to no operation."""
ERROR_SCHEMA = {"$ref": "#/components/schemas/ErrorBody"}


@cache
def _build_validator(schema_json: str) -> Draft202012Validator:
    return Draft202012Validator({**json.loads(schema_json), "components": build_openapi(ROUTER)["components"]})


def find_violations(schema: dict[str, Any], value: object) -> list[str]:
    """Return the ways in which a value violates a schema."""
    errors = _build_validator(json.dumps(schema)).iter_errors(value)
    return [f"{error.json_path}: {error.message[:300]}" for error in errors]


def _find_path_template(target: str) -> str | None:
    try:
        return ROUTER.match(parse_target(target).segments).template
    except ConfigDBSyncError:
        return None


def check_response(method: str, target: str, status: int, content_type: str, body: bytes) -> None:
    """Raise ``AssertionError`` unless the OpenAPI document describes this response."""
    template = _find_path_template(target)
    operation = build_openapi(ROUTER)["paths"].get(template, {}).get(method.lower())
    may_be_admin_only = status == 404 and template not in build_openapi(ROUTER, public=True)["paths"]
    if operation is None or status in PROTOCOL_STATUSES or may_be_admin_only:
        if status >= 400 and content_type == "application/json" and method != "HEAD":
            assert not find_violations(ERROR_SCHEMA, json.loads(body)), (method, target, status)
        return
    assert str(status) in operation["responses"], f"{method} {template} does not document {status}"
    content = operation["responses"][str(status)].get("content", {})
    if not content:
        assert not body, f"{method} {template} {status} has an undocumented body: {body[:200]!r}"
        return
    media_type = content_type.partition(";")[0]
    assert media_type in content, f"{method} {template} {status} does not document {media_type!r}"
    if media_type != "application/json":
        return
    schema = content[media_type]["schema"]
    if "fields=" not in target and "anyOf" in schema:
        # Only a request that selects fields may get a partial representation.
        schema = {"anyOf": [option for option in schema["anyOf"] if not option.get("$ref", "").endswith("Fields")]}
    violations = find_violations(schema, json.loads(body))
    assert not violations, (method, target, status, violations, body[:500])
