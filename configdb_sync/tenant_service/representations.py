"""The request and response bodies of the tenant API, and their ETags."""

from typing import Annotated, Any, Literal
from wsgiref.handlers import format_date_time

import msgspec
from msgspec import UNSET, Meta, UnsetType

from configdb_sync.basics.common.urls import percent_encode
from configdb_sync.infrastructure.web.requests import compute_etag
from configdb_sync.infrastructure.web.responses import HeaderLines
from configdb_sync.tenants import lifecycle
from configdb_sync.tenants.moves import MovePreview, MoveSummary
from configdb_sync.tenants.parameters import TenantId
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.queries import Page
from configdb_sync.tenants.representations import (
    Body,
    Count,
    DataSourceView,
    ResourceBody,
    StatusDetails,
    Timestamp,
    build_common_fields,
    build_data_source_view,
    format_microseconds,
    format_timestamp,
)
from configdb_sync.tenants.results import TenantAuditEntry
from configdb_sync.tenants.rows import MICROSECONDS_PER_SECOND, EnvironmentHolding, Resource, Tenant
from configdb_sync.tenants.status import StatusName, format_status
from configdb_sync.tenants.urls import API_ROOT, build_next_url, build_url

_WITHOUT_NUL = r"^[^\u0000]*$"

Metadata = Annotated[
    dict[
        Annotated[str, Meta(min_length=1, max_length=lifecycle.MAX_METADATA_KEY_LENGTH, pattern=_WITHOUT_NUL)],
        Annotated[str, Meta(max_length=lifecycle.MAX_METADATA_VALUE_LENGTH, pattern=_WITHOUT_NUL)],
    ],
    Meta(max_length=lifecycle.MAX_METADATA_KEYS),
]
_READ_ONLY = Meta(extra_json_schema={"readOnly": True})
_Ignored = Annotated[Any, _READ_ONLY]


class TenantBody(Body, kw_only=True):
    """The request body for creating or updating a tenant.

    A client may send back the body of a GET response, but only the metadata can be changed.
    """

    metadata: Metadata = msgspec.field(default_factory=dict)
    id: Annotated[TenantId, _READ_ONLY] | UnsetType = UNSET
    status: Annotated[StatusName | None, _READ_ONLY] | UnsetType = UNSET
    status_details: Annotated[StatusDetails | None, _READ_ONLY] | UnsetType = UNSET
    created_at: _Ignored = UNSET
    updated_at: _Ignored = UNSET
    links: _Ignored = UNSET
    project_id: _Ignored = UNSET
    resource_count: _Ignored = UNSET
    resources: _Ignored = UNSET
    resources_next: _Ignored = UNSET
    updatable: _Ignored = UNSET


class EffectiveView(DataSourceView, kw_only=True):
    """A data source with its effective data at a level. The data is omitted while ConfigDB is unavailable."""

    level: dict[str, str]
    effective: dict[str, Any] | UnsetType = UNSET


class DataSourceList(Body, kw_only=True):
    """A page of data sources."""

    resources: list[DataSourceView]
    resources_next: str | None


class EnvironmentItem(ResourceBody, kw_only=True):
    """One of a tenant's environments.

    If home is true, the environment's new data sources are assigned to the tenant.
    """

    environment: Count
    home: bool
    resource_count: Count


class EnvironmentView(EnvironmentItem, kw_only=True):
    """An environment, with the first page of the data sources that the tenant owns in it."""

    tenant: TenantId
    resources: list[DataSourceView]
    resources_next: str | None


class TenantEnvironmentList(Body, kw_only=True):
    """A page of a tenant's environments."""

    resources: list[EnvironmentItem]
    resources_next: str | None


class TenantItem(ResourceBody, kw_only=True):
    """A tenant. The deleted_at and recoverable_until fields are present only if it is marked for deletion."""

    metadata: Metadata
    updatable: bool
    resource_count: Count
    deleted_at: Timestamp | UnsetType = UNSET
    recoverable_until: Timestamp | UnsetType = UNSET


class TenantView(TenantItem, kw_only=True):
    """A tenant with the first page of its environments."""

    resources: list[EnvironmentItem]
    resources_next: str | None


class TenantPage(Body, kw_only=True):
    """A page of tenants."""

    tenants: list[TenantItem]
    tenants_next: str | None


class AuditItem(Body, kw_only=True):
    """An entry of the audit trail."""

    number: Count
    time: Timestamp
    tenant: str
    path: str
    action: str
    actor: str
    origin: str
    request_id: str
    details: dict[str, Any]


class AuditPage(Body, kw_only=True):
    """A page of the audit trail, newest first."""

    entries: list[AuditItem]
    entries_next: str | None


class MoveTenant(Body, kw_only=True):
    """The source or destination tenant of a move."""

    id: TenantId
    status: StatusName | None
    size: Count
    metadata: Metadata


class MoveResource(Body, kw_only=True):
    """An environment or a data source that a move affects.

    The home field is present only for environments. The revision field is present for data sources that contain data,
    and changes whenever the data changes.
    """

    id: str
    status: StatusName | None
    home: bool | UnsetType = UNSET
    revision: str | UnsetType = UNSET


class MoveCounts(Body, kw_only=True):
    """The totals that a move preview shows when there are too many resources to list.

    The tag field changes whenever the full resource list would change.
    """

    tag: str
    size: Count
    active: Count
    build: Count
    error: Count


class Move(Body, kw_only=True):
    """The tenants and resources that a move would affect."""

    dest: TenantId
    tenants: Annotated[list[MoveTenant], Meta(min_length=2, max_length=2)]
    resources: list[MoveResource] | MoveCounts


class MoveAction(Body, kw_only=True):
    """The response body of a move preview."""

    move: Move


class Health(Body, kw_only=True):
    """The result of a health check."""

    status: Literal["ok", "disk-full"]


class ApiRoot(Body, kw_only=True):
    """The name of an endpoint, and links to its API descriptions."""

    name: str
    links: dict[str, str]


class ErrorDetails(Body, kw_only=True):
    """Why a request failed."""

    code: int
    title: str
    message: str
    request_id: str


class ErrorBody(Body, kw_only=True):
    """The body of every error response."""

    error: ErrorDetails


def build_data_source_list(parent: ResourcePath, page: Page[Resource], limit: int) -> DataSourceList:
    """Return a page of the data sources of a tenant or of one of its environments."""
    return DataSourceList(
        resources=[build_data_source_view(parent.tenant, resource) for resource in page.items],
        resources_next=build_next_url(f"{build_url(parent)}/resources", page.marker, limit=limit),
    )


def _build_environment_item(tenant_id: str, holding: EnvironmentHolding) -> EnvironmentItem:
    return EnvironmentItem(
        **build_common_fields(ResourcePath(tenant_id, holding.environment), holding),
        environment=holding.environment,
        home=holding.home,
        resource_count=holding.counts.size,
    )


def build_environment_view(
    tenant_id: str, holding: EnvironmentHolding, page: Page[Resource], limit: int
) -> EnvironmentView:
    """Return the response body for an environment and the data sources that the tenant owns in it."""
    data_sources = build_data_source_list(ResourcePath(tenant_id, holding.environment), page, limit)
    return EnvironmentView(
        **msgspec.structs.asdict(_build_environment_item(tenant_id, holding)),
        **msgspec.structs.asdict(data_sources),
        tenant=tenant_id,
    )


def build_environment_list(tenant_id: str, page: Page[EnvironmentHolding], limit: int) -> TenantEnvironmentList:
    """Return a page of a tenant's environments."""
    return TenantEnvironmentList(
        resources=[_build_environment_item(tenant_id, holding) for holding in page.items],
        resources_next=build_next_url(f"{build_url(ResourcePath(tenant_id))}/environments", page.marker, limit=limit),
    )


def _build_tenant_item(tenant: Tenant) -> TenantItem:
    return TenantItem(
        **build_common_fields(ResourcePath(tenant.id), tenant),
        metadata=tenant.metadata,
        updatable=tenant.updatable,
        resource_count=tenant.counts.size,
        deleted_at=UNSET if tenant.deleted_at is None else format_microseconds(tenant.deleted_at),
        recoverable_until=UNSET if tenant.purge_after is None else format_microseconds(tenant.purge_after),
    )


def build_tenant_view(tenant: Tenant, page: Page[EnvironmentHolding], limit: int) -> TenantView:
    """Return the representation of a tenant."""
    return TenantView(
        **msgspec.structs.asdict(_build_tenant_item(tenant)),
        **msgspec.structs.asdict(build_environment_list(tenant.id, page, limit)),
    )


def build_tenant_page(page: Page[Tenant], limit: int, *, recoverable: bool) -> TenantPage:
    """Return a page of tenants."""
    return TenantPage(
        tenants=[_build_tenant_item(tenant) for tenant in page.items],
        tenants_next=build_next_url(API_ROOT, page.marker, recoverable="true" if recoverable else None, limit=limit),
    )


def build_audit_page(tenant_id: str | None, page: Page[TenantAuditEntry], limit: int) -> AuditPage:
    """Return a page of a tenant's audit trail, or of the entire audit trail if ``tenant_id`` is None."""
    url = "/audit" if tenant_id is None else f"{build_url(ResourcePath(tenant_id))}/audit"
    entries = [
        AuditItem(**{**msgspec.structs.asdict(entry), "time": format_timestamp(entry.time)}) for entry in page.items
    ]
    return AuditPage(entries=entries, entries_next=build_next_url(url, page.marker, limit=limit))


def build_move_action(preview: MovePreview) -> MoveAction:
    """Return the response body for a move preview."""
    tenants = [
        MoveTenant(id=tenant.id, status=format_status(tenant.status), size=tenant.counts.size, metadata=tenant.metadata)
        for tenant in (preview.source, preview.destination)
    ]
    resources: list[MoveResource] | MoveCounts
    if isinstance(preview.resources, MoveSummary):
        resources = MoveCounts(tag=preview.resources.tag, **vars(preview.resources.counts))
    else:
        resources = [
            MoveResource(
                id=item.path.relative,
                status=format_status(item.status),
                home=UNSET if item.home is None else item.home,
                revision=item.revision or UNSET,
            )
            for item in preview.resources
        ]
    return MoveAction(move=Move(dest=preview.destination.id, tenants=tenants, resources=resources))


def compute_row_etag(tenant_id: str, row: Tenant | EnvironmentHolding | Resource) -> str:
    """Return the ETag of a tenant, an environment or a data source.

    A row's version increases with each change. After a backup is restored, it repeats, but at a different time.
    """
    return compute_etag(type(row).__name__, tenant_id, row.number, row.created_at, row.version, row.updated_at)


def build_metadata_headers(tenant_id: str, row: Tenant | EnvironmentHolding | Resource, etag: str) -> HeaderLines:
    """Return the metadata headers of GET and HEAD."""
    headers = (
        ("ETag", f'"{etag}"'),
        ("Last-Modified", format_date_time(row.updated_at // MICROSECONDS_PER_SECOND)),
        ("X-Tenant-Id", percent_encode(tenant_id)),
        ("X-Resource-Status", format_status(row.status) or "null"),
        ("Cache-Control", "no-cache"),
    )
    return headers if isinstance(row, Resource) else (*headers, ("X-Resource-Count", str(row.counts.size)))
