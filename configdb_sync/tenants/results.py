"""The values that ``Workspace.tenants`` returns. The ``tenant`` commands print them as JSON."""

from datetime import datetime
from typing import Any

import msgspec

from configdb_sync.basics.common.clock import from_microseconds
from configdb_sync.tenants.rows import EnvironmentHolding, Resource, StatusRow, Tenant
from configdb_sync.tenants.status import StatusName, format_status

DEFAULT_RETENTION_DAYS = 30


class _StatusInfo(msgspec.Struct, frozen=True, kw_only=True):
    status: StatusName | None
    status_details: str | None
    created_at: datetime
    updated_at: datetime


class TenantInfo(_StatusInfo, frozen=True, kw_only=True):
    """A tenant. ``recoverable_until`` is set while it is marked for deletion."""

    id: str
    data_source_count: int
    metadata: dict[str, str]
    updatable: bool
    recoverable_until: datetime | None


class TenantEnvironment(_StatusInfo, frozen=True, kw_only=True):
    """The part of an environment that one tenant owns.

    If ``home`` is true, the environment's new data sources are assigned to this tenant.
    """

    environment: int
    home: bool
    data_source_count: int


class TenantDataSource(_StatusInfo, frozen=True, kw_only=True):
    """A data source that a tenant owns."""

    environment: int
    name: str


class TenantDetails(TenantInfo, frozen=True, kw_only=True):
    """A tenant and its environments."""

    environments: list[TenantEnvironment]


class TenantEnvironmentDetails(TenantEnvironment, frozen=True, kw_only=True):
    """The part of an environment that one tenant owns, including the list of data sources."""

    data_sources: list[TenantDataSource]


class TenantAuditEntry(msgspec.Struct, frozen=True, kw_only=True):
    """An entry in the audit trail. ``path`` identifies the affected environment or data source, if any."""

    number: int
    time: datetime
    tenant: str
    path: str
    action: str
    actor: str
    origin: str
    request_id: str
    details: dict[str, Any]


class MetadataChange(msgspec.Struct, frozen=True):
    """A changed metadata key. ``before`` is None if the key was added, and ``after`` is None if it was removed."""

    key: str
    before: str | None
    after: str | None


class TenantDeletion(msgspec.Struct, frozen=True):
    """The result of marking a tenant for deletion.

    Attributes:
        environments: The environments in which the tenant owns data sources.
        recoverable_until: The time until which the tenant can be recovered.
    """

    environments: list[TenantEnvironment]
    recoverable_until: datetime


class OutboxResult(msgspec.Struct, frozen=True):
    """The actions taken in ConfigDB for an environment, or the reason why they failed."""

    environment: int
    actions: tuple[str, ...]
    failure: str | None = None


class TenantTransfer(msgspec.Struct, frozen=True):
    """The result of moving or adopting data sources.

    Attributes:
        data_sources: The names of the transferred data sources, keyed by environment ID.
        configdb_changes: The resulting changes in ConfigDB.
        home_environments: The environments whose future data sources will also belong to the new owner.
        busy_environments: The environments in which a sync is in progress. This list is always empty except in a dry
            run, because a sync prevents the move.
    """

    data_sources: dict[int, list[str]]
    configdb_changes: list[OutboxResult] = []
    home_environments: list[int] = []
    busy_environments: list[int] = []


class TenantPurge(msgspec.Struct, frozen=True):
    """The IDs of the purged tenants, and the resulting changes in ConfigDB."""

    tenant_ids: list[str]
    configdb_changes: list[OutboxResult]


def _build_status_fields(row: StatusRow) -> dict[str, Any]:
    return {
        "status": format_status(row.status),
        "status_details": row.details,
        "created_at": from_microseconds(row.created_at),
        "updated_at": from_microseconds(row.updated_at),
    }


def build_tenant_info(tenant: Tenant) -> TenantInfo:
    """Return the public description of a tenant."""
    return TenantInfo(
        **_build_status_fields(tenant),
        id=tenant.id,
        data_source_count=tenant.counts.size,
        metadata=tenant.metadata,
        updatable=tenant.updatable,
        recoverable_until=None if tenant.purge_after is None else from_microseconds(tenant.purge_after),
    )


def build_tenant_environment(holding: EnvironmentHolding) -> TenantEnvironment:
    """Return the public description of the part of an environment that a tenant owns."""
    return TenantEnvironment(
        **_build_status_fields(holding),
        environment=holding.environment,
        home=holding.home,
        data_source_count=holding.counts.size,
    )


def build_tenant_data_source(resource: Resource) -> TenantDataSource:
    """Return the public description of a data source."""
    return TenantDataSource(**_build_status_fields(resource), environment=resource.environment, name=resource.name)
