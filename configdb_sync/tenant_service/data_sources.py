"""Request handlers for a data source and its documents in ConfigDB (T2, T11, T16, T17).

The handlers look up the URL path in the tenant registry, and read documents by the ConfigDB definition ID that is
stored there. This ensures that users can read only the data sources that their tenant owns.
"""

from __future__ import annotations

import msgspec

from configdb_sync.api.service import ServiceApi
from configdb_sync.basics.common.jsonvalues import Document, hash_document
from configdb_sync.configdb.client.model import DocumentAddress
from configdb_sync.core.overrides.literal_keys import describe_literal_keys
from configdb_sync.errors import UnavailableError, UnknownNameError
from configdb_sync.infrastructure.web.errors import http_error
from configdb_sync.infrastructure.web.requests import compute_etag
from configdb_sync.infrastructure.web.responses import ApiResponse, report_warnings
from configdb_sync.tenant_service.handlers import build_request_change_info, refresh_status
from configdb_sync.tenant_service.messages import encode_body, read_json, respond, respond_conditionally
from configdb_sync.tenant_service.parameters import LevelQuery
from configdb_sync.tenant_service.representations import (
    EffectiveView,
    NodeLevel,
    NodeLevelList,
    build_metadata_headers,
    compute_row_etag,
)
from configdb_sync.tenant_service.routing import Request
from configdb_sync.tenants.ownership import MAX_AUDITED_NAMES
from configdb_sync.tenants.parameters import DataSourceQuery, Query, parse_level
from configdb_sync.tenants.queries import build_document_address
from configdb_sync.tenants.representations import build_data_source_view
from configdb_sync.tenants.rows import Resource


def list_nodes(request: Request[Query]) -> ApiResponse:
    """List an environment's nodes and their ConfigDB levels."""
    context = request.context
    # This raises an error if the environment is not one of the tenant's environments.
    holding = context.registry.locate(request.resource).holding
    if context.documents is None:
        raise http_error(404, "cannot list nodes: this service is not connected to ConfigDB")
    try:
        inventory = context.documents.load_inventory(holding.environment)
    except UnknownNameError as error:
        raise http_error(404, f"ConfigDB has no environment {holding.environment}") from error
    # Node names and roles are omitted, because they come from a data source that another tenant may own.
    nodes = [NodeLevel(id=node.id, level=dict(node.levels)) for node in inventory.nodes]
    return respond(NodeLevelList(nodes=nodes))


def show_data_source(request: Request[DataSourceQuery]) -> ApiResponse:
    """Show a data source, optionally with its effective data at a level."""
    context, query, path = request.context, request.query, request.resource
    if query.level is not None and context.documents is not None:
        return _show_effective_data(request, context.documents, query.level)
    is_fresh = refresh_status(request, query.fields)
    resource = context.registry.get_data_source(path)
    etag = compute_row_etag(path.tenant, resource)
    return respond_conditionally(
        request,
        etag,
        build_metadata_headers(path.tenant, resource, etag),
        lambda: encode_body(build_data_source_view(path.tenant, resource), query.fields),
        is_fresh=is_fresh,
    )


def _show_effective_data(request: Request[DataSourceQuery], documents: ServiceApi, level: str) -> ApiResponse:
    """Show a data source with its effective data at a level.

    If ConfigDB is unavailable, the response has status 203 and omits the data.
    """
    tenant_id, levels = request.resource.tenant, parse_level(level)
    refresh_status(request)
    resource = request.context.registry.get_data_source(request.resource)
    data_source_fields = msgspec.structs.asdict(build_data_source_view(tenant_id, resource))
    read_effective = documents.read_effective if request.may_read_secrets else documents.read_masked_effective
    try:
        address = documents.resolve(build_document_address(resource, levels))
        effective_data = read_effective(address)
    except UnavailableError:
        # Respond with the last known status only. The service does not cache documents, so it never shows stale values.
        headers = build_metadata_headers(tenant_id, resource, compute_row_etag(tenant_id, resource))
        return respond(EffectiveView(**data_source_fields, level=dict(levels)), 203, headers)
    view = EffectiveView(**data_source_fields, level=dict(address.levels), effective=dict(effective_data))
    # Compute the ETag from the data as it is returned, after any masking. If the ETag depended on the masked secrets, a
    # tenant could use it to verify guessed passwords.
    etag = _compute_effective_etag(tenant_id, resource, address, effective_data)
    return respond_conditionally(
        request, etag, build_metadata_headers(tenant_id, resource, etag), lambda: encode_body(view)
    )


def put_overrides(request: Request[LevelQuery]) -> ApiResponse:
    """Replace the raw overrides at a level. For If-Match, use the ETag that GET returns for the same level."""
    context, path, levels = request.context, request.resource, parse_level(request.query.level)
    if context.documents is None:
        raise http_error(
            405, "cannot store overrides: this service is not connected to ConfigDB", ("Allow", "GET, HEAD")
        )
    overrides = read_json(request)
    if not isinstance(overrides, dict):
        raise http_error(400, "the body must be a JSON object with the overrides")
    resource = context.registry.get_data_source(path)
    address = context.documents.resolve(build_document_address(resource, levels))

    def check_preconditions(effective_data: Document) -> None:
        # This raises if the data source was moved while the request waited for the environment's lock.
        context.registry.get_data_source(path)
        request.conditions.check(_compute_effective_etag(path.tenant, resource, address, effective_data))

    context.documents.put_overrides(
        address, overrides, author=request.caller.name, run=request.id, check=check_preconditions
    )
    audit_details = {"level": dict(address.levels), "keys": sorted(overrides)[:MAX_AUDITED_NAMES]}
    context.registry.write(
        build_request_change_info(request),
        lambda transaction: transaction.add_audit_entry(path.tenant, path.relative, "override", **audit_details),
    )
    response = ApiResponse(204)
    report_warnings(response, address.env, describe_literal_keys(overrides))
    return response


def _compute_effective_etag(
    tenant_id: str, resource: Resource, address: DocumentAddress, effective_data: Document
) -> str:
    return compute_etag(compute_row_etag(tenant_id, resource), *address.levels, hash_document(effective_data))
