"""Read-only queries on the tenant registry: paginated lists and resource lookups by path.

Pagination uses markers instead of offsets. A marker identifies the last item on the previous page, and still works if
that item has been deleted.
"""

import json
import shlex
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

import sqlalchemy as sa
from sqlalchemy import Connection, Row, Select

from configdb_sync.basics.common.clock import from_microseconds, to_microseconds
from configdb_sync.basics.common.names import BOOKKEEPING_DATA_SOURCE, LevelPath
from configdb_sync.configdb.client.model import DocumentAddress
from configdb_sync.infrastructure.store.tenant_schema import (
    AUDIT,
    FORMER_HOLDERS,
    FORMER_HOMES,
    HOLDINGS,
    OUTBOX,
    RESOURCES,
    TENANTS,
)
from configdb_sync.tenants.errors import ResourceMovedError, ResourceNotFoundError
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.results import TenantAuditEntry
from configdb_sync.tenants.rows import (
    IS_LIVE,
    EnvironmentHolding,
    Resource,
    Tenant,
    find_holding,
    find_resource,
    find_tenant,
    parse_holding,
    parse_resource,
    parse_tenant,
    require_undeleted_tenant,
)


@dataclass(frozen=True)
class Page[T]:
    """One page of a list. Use ``marker`` to fetch the next page. On the last page, ``marker`` is None."""

    items: Sequence[T]
    marker: str | None = None


def build_page[T](items: Sequence[T], limit: int, get_marker: Callable[[T], str]) -> Page[T]:
    """Return a page with the first ``limit`` items.

    The caller should fetch more than ``limit`` items, because an extra item indicates that there is a next page.
    """
    return Page(items[:limit], get_marker(items[limit - 1]) if len(items) > limit else None)


def _fetch_page[T](
    connection: Connection,
    statement: Select[Any],
    limit: int,
    parse_row: Callable[[Row[Any]], T],
    get_marker: Callable[[T], str],
) -> Page[T]:
    return build_page([parse_row(row) for row in connection.execute(statement.limit(limit + 1))], limit, get_marker)


def get_tenant(connection: Connection, tenant_id: str) -> Tenant:
    """Return a tenant. Raises ``TenantNotFoundError`` or ``TenantDeletedError``."""
    return require_undeleted_tenant(find_tenant(connection, tenant_id), tenant_id)


def list_tenants(connection: Connection, marker: str | None, limit: int, *, recoverable: bool = False) -> Page[Tenant]:
    """List tenants by ID in code point order. With ``recoverable``, list those marked for deletion instead."""
    condition = TENANTS.c.deleted.is_not(None) if recoverable else TENANTS.c.deleted.is_(None)
    statement = sa.select(TENANTS).where(condition).order_by(TENANTS.c.id)
    if recoverable:
        # This redundant condition lets the database use the index on purge_after.
        statement = statement.where(TENANTS.c.purge_after.is_not(None))
    if marker is not None:
        statement = statement.where(TENANTS.c.id > marker)
    return _fetch_page(connection, statement, limit, parse_tenant, lambda tenant: tenant.id)


def list_holdings(
    connection: Connection, tenant_number: int, marker: int | None, limit: int
) -> Page[EnvironmentHolding]:
    """List a tenant's environments, ordered by ID.

    An environment is included if the tenant owns data sources in it, or is the default owner of its new data sources.
    """
    is_after_marker = HOLDINGS.c.environment > (-1 if marker is None else marker)
    statement = (
        sa.select(HOLDINGS)
        .where(HOLDINGS.c.tenant == tenant_number, is_after_marker, IS_LIVE)
        .order_by(HOLDINGS.c.environment)
    )
    return _fetch_page(connection, statement, limit, parse_holding, _get_holding_marker)


def get_tenant_with_holdings(
    connection: Connection, tenant_id: str, limit: int
) -> tuple[Tenant, Page[EnvironmentHolding]]:
    """Return a tenant and the first page of its environments, read consistently in one statement.

    Raises ``TenantNotFoundError`` or ``TenantDeletedError``.
    """
    rows = connection.execute(_SELECT_WITH_HOLDINGS, {"tenant": tenant_id, "limit": limit + 1}).all()
    # Each row has the tenant's columns followed by the holding's, which are NULL if the tenant has no holdings.
    holding_start = len(TENANTS.c)
    tenant = require_undeleted_tenant(parse_tenant(rows[0][:holding_start]) if rows else None, tenant_id)
    holdings = [parse_holding(row[holding_start:]) for row in rows if row[holding_start] is not None]
    return tenant, build_page(holdings, limit, _get_holding_marker)


def _get_holding_marker(holding: EnvironmentHolding) -> str:
    return str(holding.environment)


_SELECT_WITH_HOLDINGS = (
    sa.select(TENANTS, HOLDINGS)
    .join(HOLDINGS, sa.and_(HOLDINGS.c.tenant == TENANTS.c.number, IS_LIVE), isouter=True)
    .where(TENANTS.c.id == sa.bindparam("tenant"))
    .order_by(HOLDINGS.c.environment)
    .limit(sa.bindparam("limit", type_=sa.Integer))
)


def list_resources(connection: Connection, holding_number: int, marker: str | None, limit: int) -> Page[Resource]:
    """List the data sources that one tenant owns in one environment, ordered by name."""
    statement = sa.select(RESOURCES).where(RESOURCES.c.holding == holding_number).order_by(RESOURCES.c.name)
    if marker is not None:
        statement = statement.where(RESOURCES.c.name > marker)
    return _fetch_page(connection, statement, limit, parse_resource, lambda resource: resource.name)


def list_tenant_resources(
    connection: Connection, tenant_number: int, marker: tuple[int, str] | None, limit: int
) -> Page[Resource]:
    """List all data sources of a tenant, ordered by environment and name."""
    statement = (
        sa.select(RESOURCES)
        .join(HOLDINGS, HOLDINGS.c.number == RESOURCES.c.holding)
        .where(HOLDINGS.c.tenant == tenant_number)
        .order_by(HOLDINGS.c.environment, RESOURCES.c.name)
    )
    if marker is not None:
        environment, name = marker
        is_later_name = sa.and_(HOLDINGS.c.environment == environment, RESOURCES.c.name > name)
        statement = statement.where(sa.or_(HOLDINGS.c.environment > environment, is_later_name))
    return _fetch_page(
        connection, statement, limit, parse_resource, lambda resource: f"{resource.environment}/{resource.name}"
    )


def list_audit_entries(
    connection: Connection, tenant_id: str | None, marker: int | None, limit: int, *, include_purged: bool = True
) -> Page[TenantAuditEntry]:
    """List the audit entries for one tenant, or for all tenants if ``tenant_id`` is None, newest first.

    A tenant ID can be reused after a purge. If ``include_purged`` is false, the entries of earlier tenants with the
    given ID are omitted.
    """
    statement = sa.select(AUDIT).order_by(AUDIT.c.number.desc())
    if tenant_id is not None:
        statement = statement.where(AUDIT.c.tenant == tenant_id)
        if not include_purged and (purge := _find_last_purge(connection, tenant_id)) is not None:
            statement = statement.where(AUDIT.c.number > purge.number)
    if marker is not None:
        statement = statement.where(AUDIT.c.number < marker)
    return _fetch_page(connection, statement, limit, _parse_audit_entry, lambda entry: str(entry.number))


def find_purge_time(connection: Connection, tenant_id: str) -> int | None:
    """Return the time when this tenant ID was last purged (microseconds since 1970), or None if it never was."""
    purge = _find_last_purge(connection, tenant_id)
    return None if purge is None else to_microseconds(purge.time)


def _find_last_purge(connection: Connection, tenant_id: str) -> TenantAuditEntry | None:
    statement = sa.select(AUDIT).where(AUDIT.c.tenant == tenant_id, AUDIT.c.action == "purge")
    row = connection.execute(statement.order_by(AUDIT.c.number.desc()).limit(1)).first()
    return None if row is None else _parse_audit_entry(row)


def _parse_audit_entry(row: Row[Any]) -> TenantAuditEntry:
    fields = row._asdict()
    fields.update(time=from_microseconds(row.time), details=json.loads(row.details), request_id=fields.pop("request"))
    return TenantAuditEntry(**fields)


@dataclass(frozen=True)
class SourceOwner:
    """The tenant that owns a data source, and the data source's entry in the registry."""

    tenant: str
    resource: Resource


def read_owners(connection: Connection, environment_id: int) -> dict[str, SourceOwner]:
    """Return the owners of an environment's data sources, by data source name.

    Tenants that are marked for deletion are included.
    """
    rows = connection.execute(_SELECT_OWNERS, {"environment": environment_id})
    owners = [SourceOwner(owner_id, parse_resource(columns)) for owner_id, *columns in rows]
    return {owner.resource.name: owner for owner in owners}


_SELECT_OWNERS = (
    sa.select(TENANTS.c.id, RESOURCES)
    .select_from(RESOURCES.join(HOLDINGS).join(TENANTS))
    .where(RESOURCES.c.environment == sa.bindparam("environment"))
    .order_by(TENANTS.c.id, RESOURCES.c.definition)
)


def count_outbox_entries(connection: Connection) -> int:
    """Return the number of changes that have not reached ConfigDB yet."""
    return connection.execute(sa.select(sa.func.count()).select_from(OUTBOX)).scalar_one()


@dataclass(frozen=True)
class ResourceLocation:
    """The registry rows that a path refers to. ``resource`` is None if the path refers to an environment."""

    holding: EnvironmentHolding
    resource: Resource | None = None


def locate(connection: Connection, path: ResourcePath) -> ResourceLocation:
    """Return the environment or data source at a path.

    Raises:
        ResourceMovedError: The resource was moved to another tenant.
        ResourceNotFoundError: The tenant never owned the resource.
        TenantNotFoundError: The tenant does not exist.
        TenantDeletedError: The tenant is marked for deletion.
    """
    assert path.environment is not None
    tenant = get_tenant(connection, path.tenant)
    if path.data_source is None:
        location = _find_environment(connection, tenant, path.environment)
    else:
        location = _find_data_source(connection, tenant, path.environment, path.data_source)
    if location is None:
        raise ResourceNotFoundError(
            f"tenant {tenant.id!r} does not own {path.describe()}",
            hint=f"`configdb-sync tenant show {shlex.quote(tenant.id)}` lists what it owns, and"
            " `configdb-sync tenant list` lists all tenants. When moving data, specify the current owner"
            " before the destination",
        )
    if location.holding.tenant != tenant.number:
        select_owner = sa.select(TENANTS.c.id).where(TENANTS.c.number == location.holding.tenant)
        owner = connection.execute(select_owner).scalar_one()
        raise ResourceMovedError(
            f"{path.describe()} has been moved to tenant {owner!r}",
            hint=f"use tenant {owner!r} instead of {tenant.id!r}",
            owner=owner,
        )
    return location


def get_data_source(connection: Connection, path: ResourcePath) -> Resource:
    """Return the data source at a path. Raises the same errors as ``locate``."""
    resource = locate(connection, path).resource
    assert resource is not None
    return resource


def build_document_address(resource: Resource, levels: LevelPath) -> DocumentAddress:
    """Return the address of a data source's documents in ConfigDB.

    Raises ``ResourceNotFoundError`` if the data source does not exist in ConfigDB yet. The same error is raised for
    configdb-sync's internal bookkeeping data source, which tenants are not allowed to read.
    """
    if resource.definition is None or resource.name == BOOKKEEPING_DATA_SOURCE:
        raise ResourceNotFoundError(
            f"data source {resource.name!r} is not in ConfigDB yet", hint="sync the environment first"
        )
    return DocumentAddress(resource.environment, levels, resource.name, resource.definition)


def _find_environment(connection: Connection, tenant: Tenant, environment_id: int) -> ResourceLocation | None:
    """Locate a tenant's data in an environment. If the environment was moved, return the new owner's location."""
    holding = find_holding(connection, tenant.number, environment_id)
    if holding is not None and holding.is_live:
        return ResourceLocation(holding)
    row = connection.execute(
        sa.select(HOLDINGS)
        .join(FORMER_HOLDERS, FORMER_HOLDERS.c.holding == HOLDINGS.c.number)
        .where(
            FORMER_HOLDERS.c.tenant == tenant.number,
            FORMER_HOLDERS.c.moved_at > 0,
            HOLDINGS.c.environment == environment_id,
            HOLDINGS.c.tenant != tenant.number,
        )
    ).first()
    if row is None or not (new_holding := parse_holding(row)).is_live:
        return None
    return ResourceLocation(new_holding)


def _find_data_source(
    connection: Connection, tenant: Tenant, environment_id: int, name: str
) -> ResourceLocation | None:
    """Return the location of a data source if the tenant owns it or used to own it, and None otherwise."""
    resource = find_resource(connection, environment_id, name)
    if resource is None:
        return None
    holding = parse_holding(connection.execute(sa.select(HOLDINGS).where(HOLDINGS.c.number == resource.holding)).one())
    if holding.tenant == tenant.number or _is_former_owner(connection, tenant, resource):
        return ResourceLocation(holding, resource)
    return None


def _is_former_owner(connection: Connection, tenant: Tenant, resource: Resource) -> bool:
    """Return whether a data source was moved away from the tenant, either individually or with its environment."""
    moved_alone = sa.select(FORMER_HOMES.c.tenant).where(
        FORMER_HOMES.c.tenant == tenant.number, FORMER_HOMES.c.resource == resource.number
    )
    moved_with_environment = sa.select(FORMER_HOLDERS.c.tenant).where(
        FORMER_HOLDERS.c.tenant == tenant.number,
        FORMER_HOLDERS.c.holding == resource.holding,
        FORMER_HOLDERS.c.cutoff_version > resource.entered,
    )
    return connection.execute(sa.union_all(moved_alone, moved_with_environment).limit(1)).first() is not None
