"""Handlers for tenants, their environments and data sources, moves and the audit trail.

Handlers let domain errors propagate; the application translates them.
"""

from collections.abc import Callable, Sequence
from typing import Any

import msgspec
from msgspec import UNSET

from configdb_sync.errors import ConfigDBError, ConfigDBSyncError, UnavailableError
from configdb_sync.infrastructure.web.errors import http_error, quote_value
from configdb_sync.infrastructure.web.requests import Preconditions, compute_body_etag, get_client_address
from configdb_sync.infrastructure.web.responses import METRICS_CONTENT_TYPE, ApiResponse, json_response
from configdb_sync.operations.status.gauges import render_gauges
from configdb_sync.operations.status.publisher import publish_all_statuses
from configdb_sync.tenant_service import move_xml, representations
from configdb_sync.tenant_service.messages import (
    encode_body,
    prefers_xml,
    read_json,
    reject_body,
    respond_conditionally,
)
from configdb_sync.tenant_service.parameters import MoveQuery, ResourcePageQuery, TenantListQuery
from configdb_sync.tenant_service.representations import (
    ApiRoot,
    AuditPage,
    Health,
    TenantBody,
    TenantPage,
    build_metadata_headers,
    compute_row_etag,
)
from configdb_sync.tenant_service.routing import OPENAPI_PATH, VERSION_PATH, WADL_PATH, Request
from configdb_sync.tenants.errors import MoveUnsupportedError
from configdb_sync.tenants.moves import DataRevisions, MovePreview
from configdb_sync.tenants.outbox_worker import check_move_support
from configdb_sync.tenants.parameters import NumberedPageQuery, PageQuery, Query, ShowQuery
from configdb_sync.tenants.representations import Body
from configdb_sync.tenants.rows import ChangeInfo, EnvironmentHolding, Resource, Tenant, read_microseconds
from configdb_sync.tenants.status import format_status
from configdb_sync.tenants.urls import build_url

_STATUS_FIELDS = frozenset({"status", "status_details"})
_NO_STORE = ("Cache-Control", "no-store, no-transform")


def build_request_change_info(request: Request[Any]) -> ChangeInfo:
    """Return the audit information for the changes that a request makes."""
    origin = get_client_address(request.environ)
    return ChangeInfo(
        request.caller.get_author(request.environ), origin, request.id, read_microseconds(request.context.clock)
    )


def refresh_status(request: Request[Any], fields: str | None = None) -> bool:
    """Update the requested resource's status by polling the status drivers.

    Polling is skipped if the client's ``fields`` parameter excludes the status. Returns False if the status may be
    stale.
    """
    if fields is not None and _STATUS_FIELDS.isdisjoint(fields.split(",")):
        return True
    return request.context.drivers is None or request.context.drivers.refresh(request.resource)


def respond_with_row(
    request: Request[Any],
    row: Tenant | EnvironmentHolding | Resource,
    build_view: Callable[[], Body],
    *,
    is_fresh: bool,
) -> ApiResponse:
    """Answer a conditional request for a tenant, an environment or a data source, with the requested fields."""
    etag = compute_row_etag(request.resource.tenant, row)
    headers = build_metadata_headers(request.resource.tenant, row, etag)
    return respond_conditionally(
        request, etag, headers, lambda: encode_body(build_view(), request.query.fields), is_fresh=is_fresh
    )


def read_tenant_page(request: Request[TenantListQuery]) -> TenantPage:
    """Return the requested page of tenants. A request for the first page updates the statuses for all pages."""
    limit = request.context.limits.select_page_size(request.query.limit)
    recoverable = request.query.recoverable == "true"
    if request.context.drivers and request.query.marker is None:
        publish_all_statuses(request.context.history)
    page = request.context.registry.list_tenants(request.query.marker, limit, recoverable=recoverable)
    return representations.build_tenant_page(page, limit, recoverable=recoverable)


def list_tenants(request: Request[TenantListQuery]) -> ApiResponse:
    """List the active tenants, or the tenants that are marked for deletion."""
    return json_response(read_tenant_page(request))


def show_tenant(request: Request[ShowQuery]) -> ApiResponse:
    """Show a tenant and its environments."""
    context, query = request.context, request.query
    limit = context.limits.select_page_size(query.limit)
    is_fresh = refresh_status(request, query.fields)
    tenant, holdings = context.registry.get_tenant_with_holdings(request.resource.tenant, limit)
    return respond_with_row(
        request, tenant, lambda: representations.build_tenant_view(tenant, holdings, limit), is_fresh=is_fresh
    )


def put_tenant(request: Request[Query]) -> ApiResponse:
    """Create a tenant, or replace its metadata."""
    registry, limit = request.context.registry, request.context.limits.page_size
    body = _read_tenant_body(request)

    def check_preconditions(tenant: Tenant | None) -> None:
        _check_tenant_preconditions(request.conditions, tenant)
        if body is not None:
            _check_status_unchanged(body, tenant)

    metadata = None if body is None else body.metadata
    tenant, is_new = registry.put(
        build_request_change_info(request), request.resource.tenant, metadata, check_preconditions
    )
    view = representations.build_tenant_view(tenant, registry.list_holdings(tenant.number, None, limit), limit)
    headers = build_metadata_headers(tenant.id, tenant, compute_row_etag(tenant.id, tenant))
    if is_new:
        return json_response(view, 201, (*headers, ("Location", build_url(request.resource))))
    return json_response(view, 202, headers)


def _read_tenant_body(request: Request[Query]) -> TenantBody | None:
    """Return the body of a PUT, which may be wrapped in ``{"tenant": ...}``, or None if the request has none."""
    document = read_json(request)
    if document is UNSET:
        return None
    if isinstance(document, dict) and document.keys() == {"tenant"}:
        document = document["tenant"]
    try:
        body = msgspec.convert(document, TenantBody)
    except msgspec.ValidationError as error:
        raise http_error(400, f"the body is not a valid tenant: {str(error)[:200]}") from None
    except UnicodeError:
        raise http_error(400, "the body contains an unpaired surrogate") from None
    if body.id not in (UNSET, request.resource.tenant):
        raise http_error(400, f"the body's 'id' is {quote_value(body.id)}, which differs from the tenant ID in the URL")
    return body


def _check_tenant_preconditions(conditions: Preconditions, tenant: Tenant | None) -> None:
    if tenant is None:
        conditions.check()
    else:
        conditions.check(compute_row_etag(tenant.id, tenant))


def _check_status_unchanged(body: TenantBody, tenant: Tenant | None) -> None:
    """Reject a body that tries to change the status, which only the service sets."""
    status, details = (None, None) if tenant is None else (format_status(tenant.status), tenant.details)
    if body.status not in (UNSET, status) or body.status_details not in (UNSET, details):
        raise http_error(400, "'status' and 'status_details' are read-only; omit them or send their current values")


def delete_tenant(request: Request[Query]) -> ApiResponse:
    """Mark a tenant for deletion."""
    reject_body(request)
    request.context.registry.mark_deleted(
        build_request_change_info(request),
        request.resource.tenant,
        request.context.limits.retention,
        lambda tenant: _check_tenant_preconditions(request.conditions, tenant),
    )
    request.context.worker.wake()
    return ApiResponse(204)


def recover_tenant(request: Request[Query]) -> ApiResponse:
    """Recover a tenant that is marked for deletion."""
    reject_body(request)
    request.context.registry.recover(build_request_change_info(request), request.resource.tenant)
    return ApiResponse(204)


def list_environments(request: Request[NumberedPageQuery]) -> ApiResponse:
    """List a tenant's environments."""
    registry, limit = request.context.registry, request.context.limits.select_page_size(request.query.limit)
    refresh_status(request)
    tenant = registry.get_tenant(request.resource.tenant)
    page = registry.list_holdings(tenant.number, request.query.marker, limit)
    return json_response(representations.build_environment_list(tenant.id, page, limit))


def show_environment(request: Request[ShowQuery]) -> ApiResponse:
    """Show an environment and the data sources that the tenant owns in it."""
    registry, path = request.context.registry, request.resource
    limit = request.context.limits.select_page_size(request.query.limit)
    is_fresh = refresh_status(request, request.query.fields)
    holding = registry.locate(path).holding

    def build_view() -> representations.EnvironmentView:
        page = registry.list_resources(holding.number, None, limit)
        return representations.build_environment_view(path.tenant, holding, page, limit)

    return respond_with_row(request, holding, build_view, is_fresh=is_fresh)


def list_tenant_data_sources(request: Request[ResourcePageQuery]) -> ApiResponse:
    """List a tenant's data sources in all environments."""
    registry, limit = request.context.registry, request.context.limits.select_page_size(request.query.limit)
    marker = None
    if request.query.marker is not None:
        environment, _, name = request.query.marker.partition("/")
        marker = int(environment), name
    refresh_status(request)
    page = registry.list_tenant_resources(registry.get_tenant(request.resource.tenant).number, marker, limit)
    return json_response(representations.build_data_source_list(request.resource, page, limit))


def list_data_sources(request: Request[PageQuery]) -> ApiResponse:
    """List a tenant's data sources in one environment."""
    registry, limit = request.context.registry, request.context.limits.select_page_size(request.query.limit)
    refresh_status(request)
    page = registry.list_resources(registry.locate(request.resource).holding.number, request.query.marker, limit)
    return json_response(representations.build_data_source_list(request.resource, page, limit))


def show_move_preview(request: Request[MoveQuery]) -> ApiResponse:
    """Preview a move: show the affected tenants and resources, as JSON or XML."""
    registry, path, destination = request.context.registry, request.resource, request.query.dest
    environment_ids = registry.list_move_environments(path, destination)
    try:
        revisions, is_fresh = _read_revisions(request, environment_ids), True
    except ConfigDBError:
        # The ETag is computed without data revisions in this case. A move that uses this ETag in If-Match will fail if
        # any of the data sources contain data.
        revisions, is_fresh = {}, False
    action = representations.build_move_action(registry.preview_move(path, destination, revisions))
    if prefers_xml(request):
        body, content_type = move_xml.render_move(action.move), f"{move_xml.MEDIA_TYPE}; charset=UTF-8"
    else:
        body, content_type = encode_body(action), "application/json"
    etag = compute_body_etag(body)
    headers = (("ETag", f'"{etag}"'), _NO_STORE, ("Vary", "Accept"))
    return respond_conditionally(request, etag, headers, lambda: body, content_type=content_type, is_fresh=is_fresh)


def _read_revisions(request: Request[MoveQuery], environment_ids: Sequence[int]) -> DataRevisions:
    documents = request.context.documents
    return {environment_id: documents.read_revisions(environment_id) for environment_id in environment_ids}


def move_resources(request: Request[MoveQuery]) -> ApiResponse:
    """Move resources to another tenant, and redirect to their new URL."""
    context, destination = request.context, request.query.dest
    reject_body(request)
    try:
        check_move_support(context.documents.get_client())
    except MoveUnsupportedError:
        raise
    except ConfigDBSyncError as error:
        # Report every ConfigDB error as an outage. A 404 here does not mean that the requested resource is missing.
        raise UnavailableError("nothing was moved, because ConfigDB is unavailable") from error
    if request.conditions == Preconditions():
        refresh_status(request)  # The BUILD that a dead sync has left must not block the move.
        context.registry.move(build_request_change_info(request), [request.resource], destination)
    else:
        _move_if_unchanged(request)
    context.worker.wake()
    return ApiResponse(303, headers=(("Location", build_url(request.resource.with_tenant(destination))), _NO_STORE))


def _move_if_unchanged(request: Request[MoveQuery]) -> None:
    """Move resources if the ETag of the current move preview satisfies the request's preconditions."""
    context, path, destination = request.context, request.resource, request.query.dest

    def check_preconditions(preview: MovePreview) -> None:
        # The client's ETag may come from either the JSON preview or the XML preview.
        action = representations.build_move_action(preview)
        preview_bodies = encode_body(action), move_xml.render_move(action.move)
        request.conditions.check(*map(compute_body_etag, preview_bodies))

    environment_ids = context.registry.list_move_environments(path, destination)
    # Documents and ownership are stored in separate databases, so one transaction cannot cover both. Lock the
    # environments to keep the documents unchanged until the move is committed.
    with context.documents.lock_environments(environment_ids):
        revisions = _read_revisions(request, environment_ids)
        context.registry.move(build_request_change_info(request), [path], destination, check_preconditions, revisions)


def read_audit_page(request: Request[NumberedPageQuery]) -> AuditPage:
    """Return the requested page of the audit trail.

    A new tenant can reuse the ID of a purged tenant. The purged tenant's entries are then hidden from the new tenant,
    but operators still see them.
    """
    limit = request.context.limits.select_page_size(request.query.limit)
    page = request.context.registry.list_audit_entries(
        request.match.tenant, request.query.marker, limit, include_purged=request.is_operator
    )
    return representations.build_audit_page(request.match.tenant, page, limit)


def list_audit_entries(request: Request[NumberedPageQuery]) -> ApiResponse:
    """List the audit trail, newest first. Entries are kept after their tenant is purged."""
    return json_response(read_audit_page(request))


def show_root(request: Request[Query]) -> ApiResponse:
    """Show links to this endpoint's API descriptions."""
    links = {"openapi": OPENAPI_PATH, "wadl": WADL_PATH}
    if request.is_public:
        return json_response(ApiRoot(name="Tenant API", links=links))
    return json_response(ApiRoot(name="Tenant admin API", links={**links, "tenants": VERSION_PATH}))


def show_health(request: Request[Query]) -> ApiResponse:
    """Check that the registry's database is available and has free space."""
    return json_response(Health(status=request.context.registry.database.check_health()))


def show_metrics(request: Request[Query]) -> ApiResponse:
    """Show the Prometheus metrics of all workers and environments."""
    context = request.context
    gauges = render_gauges(context.registry.database, context.clock)
    body = context.metrics.render(outbox_size=context.registry.count_outbox_entries()) + gauges
    return ApiResponse(200, body, content_type=METRICS_CONTENT_TYPE)
