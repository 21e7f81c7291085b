"""Read request bodies and build responses for the handlers."""

import json
from collections.abc import Callable
from typing import Any

import msgspec
from werkzeug.datastructures import MIMEAccept
from werkzeug.http import parse_accept_header

from configdb_sync.basics.common import jsonvalues
from configdb_sync.basics.common.masking import Masker, erase_digests, iter_mask_pointers
from configdb_sync.infrastructure.web import requests
from configdb_sync.infrastructure.web.errors import http_error
from configdb_sync.infrastructure.web.responses import ApiResponse, HeaderLines, encode_json_body
from configdb_sync.tenant_service.routing import Request

MASKED_FIELD = "masked"
MAX_UNEXPECTED_BODY_BYTES = 1024 * 1024
"""The maximum number of bytes to read when a client sends a body to a route that does not accept a body."""


def read_json(request: Request[Any]) -> Any:
    """Return the JSON body, or ``UNSET`` if there is none. Raises ``HTTPError`` 400, 413 or 415."""
    content = requests.read_body(request.environ, request.context.limits.max_body_bytes)
    if not content:
        return msgspec.UNSET
    if requests.get_media_type(request.environ) not in {"", "application/json"}:
        raise http_error(415, "the Content-Type must be application/json")
    if requests.get_content_encoding(request.environ):
        raise http_error(415, "Content-Encoding is not supported; send the body uncompressed")
    return requests.parse_json_body(content, jsonvalues.loads)


def reject_body(request: Request[Any]) -> None:
    """Raise ``HTTPError`` 400 if the request has a body. A Content-Type alone is fine."""
    # With `body_format: json`, Ansible's uri module sends "null" if the task has no body.
    if requests.read_body(request.environ, MAX_UNEXPECTED_BODY_BYTES) not in {"", "null"}:
        raise http_error(400, "this request must not have a body")


def prefers_xml(request: Request[Any]) -> bool:
    """Return whether the Accept header prefers XML to JSON.

    If both have the same quality value, the more specific media range takes precedence.
    """
    # Parse each entry separately, because an unbalanced quote would swallow the ones that follow it.
    entries = str(request.environ.get("HTTP_ACCEPT", "")).split(",")
    media_ranges = [media_range for entry in entries for media_range in parse_accept_header(entry)]
    # Werkzeug would not match "application/xml; charset=utf-8" to a media type without that parameter.
    accept = MIMEAccept((media_range.partition(";")[0], quality) for media_range, quality in media_ranges)
    return accept.best_match(["application/json", "application/xml", "text/xml"]) in {"application/xml", "text/xml"}


def encode_body(body: msgspec.Struct, fields: str | None = None) -> bytes:
    """Encode a response body, optionally only the comma-separated ``fields``."""
    document = msgspec.to_builtins(body)
    if fields is not None:
        document = {name: value for name, value in document.items() if name in fields.split(",")}
    return encode_json_body(document)


def mask_free_text(response: ApiResponse) -> None:
    """Mask likely secrets in the ``status_details`` and ``metadata`` fields of a tenant response.

    These fields contain free text from nodes, status drivers and operators. They must remain available while ConfigDB
    is down, so secrets are detected by pattern, not by comparison with the secrets in ConfigDB.
    """
    if not response.data:
        return
    body, masker = json.loads(response.data), Masker(key=b"")
    for resource in (body, *body.get("resources", ())):
        for name in resource.keys() & {"status_details", "metadata"}:
            resource[name] = erase_digests(masker.mask((), resource[name]))
    response.data = encode_json_body(body)


def list_masked_values(response: ApiResponse) -> None:
    """Add the ``masked`` field to a JSON response that contains masked values.

    The field lists their locations as JSON Pointers (RFC 6901). It is derived from the finished body, so that no route
    can omit it.
    """
    if response.mimetype != "application/json" or b"<masked " not in response.data:
        return
    body = jsonvalues.loads(response.data)
    if pointers := list(iter_mask_pointers(body)):
        response.data = encode_json_body({**body, MASKED_FIELD: pointers})


def respond_with_view(request: Request[Any], view: msgspec.Struct, *, is_fresh: bool = True) -> ApiResponse:
    """Like ``respond_with_etag``, for a JSON response whose ETag is the hash of its body."""
    body = encode_json_body(view)
    return respond_with_etag(request, requests.compute_body_etag(body), lambda: body, is_fresh=is_fresh)


def respond_conditionally(
    request: Request[Any],
    etag: str,
    headers: HeaderLines,
    build_body: Callable[[], bytes],
    *,
    is_fresh: bool = True,
    content_type: str = "application/json",
) -> ApiResponse:
    """Respond to a GET or HEAD request, honoring its If-Match and If-None-Match headers.

    The first matching case applies:

    - If the If-Match condition fails for ``etag``, raise ``HTTPError`` 412.
    - If ``etag`` matches If-None-Match, return 304.
    - For a HEAD request, return 204.
    - If ``is_fresh`` is false, return the body with status 203, which tells the client that it may be stale.
    - Otherwise, return the body with status 200.
    """
    if not request.conditions.passes_if_match(etag):
        raise http_error(412, "the resource does not match If-Match")
    if not request.conditions.passes_if_none_match(etag):
        return ApiResponse(304, headers=headers)
    if request.environ["REQUEST_METHOD"] == "HEAD":
        return ApiResponse(204, headers=headers)
    return ApiResponse(200 if is_fresh else 203, build_body(), headers, content_type)


def respond_with_etag(
    request: Request[Any], etag: str, build_body: Callable[[], bytes], *, is_fresh: bool = True
) -> ApiResponse:
    """Like ``respond_conditionally``, for a response whose only metadata is its ETag."""
    headers = (("ETag", f'"{etag}"'), ("Cache-Control", "no-cache"))
    return respond_conditionally(request, etag, headers, build_body, is_fresh=is_fresh)
