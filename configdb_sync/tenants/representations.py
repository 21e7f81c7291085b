"""The JSON representations that are used by both the tenant API and the status reports."""

from datetime import datetime
from typing import Annotated, Any

import msgspec
from msgspec import Meta

from configdb_sync.basics.common.clock import from_microseconds
from configdb_sync.tenants.parameters import TenantId
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.rows import Resource, StatusRow
from configdb_sync.tenants.status import MAX_DETAILS_LENGTH, StatusName, format_status
from configdb_sync.tenants.urls import build_url

Count = Annotated[int, Meta(ge=0)]
Timestamp = Annotated[str, Meta(extra_json_schema={"format": "date-time"})]
StatusDetails = Annotated[str, Meta(max_length=MAX_DETAILS_LENGTH)]


class Body(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """The base class of JSON bodies."""


class SelfLink(Body, kw_only=True):
    """The URL of a resource."""

    self: str


class ResourceBody(Body, kw_only=True):
    """The fields that tenants, environments and data sources have in common."""

    id: str
    status: StatusName | None
    status_details: StatusDetails | None
    created_at: Timestamp
    updated_at: Timestamp
    links: SelfLink


class DataSourceView(ResourceBody, kw_only=True):
    """A data source."""

    tenant: TenantId
    environment: Count
    name: str


def format_timestamp(time: datetime) -> str:
    """Format a time in UTC as ISO 8601.

    The result always has six decimal places, so that the strings sort chronologically.
    """
    return time.strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def format_microseconds(microseconds: int) -> str:
    """Format microseconds since 1970 as ``format_timestamp`` does."""
    return format_timestamp(from_microseconds(microseconds))


def build_common_fields(path: ResourcePath, row: StatusRow) -> dict[str, Any]:
    """Return the fields of ``ResourceBody``."""
    return {
        "id": path.relative or path.tenant,
        "status": format_status(row.status),
        "status_details": row.details,
        "created_at": format_microseconds(row.created_at),
        "updated_at": format_microseconds(row.updated_at),
        "links": SelfLink(self=build_url(path)),
    }


def build_data_source_view(tenant_id: str, resource: Resource) -> DataSourceView:
    """Return the representation of a data source."""
    return DataSourceView(
        **build_common_fields(ResourcePath(tenant_id, resource.environment, resource.name), resource),
        tenant=tenant_id,
        environment=resource.environment,
        name=resource.name,
    )
