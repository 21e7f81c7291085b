"""Move a data source, an environment, or everything a tenant owns to another tenant (T7, T8, T10, T11).

A *holding* is one tenant's share of one environment. Each move records the former owner, whose URLs then redirect.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.infrastructure.store.tenant_schema import FORMER_HOLDERS, FORMER_HOMES, HOLDINGS, RESOURCES
from configdb_sync.tenants import queries
from configdb_sync.tenants.errors import InvalidMoveError, ResourceBusyError, ResourceMovedError
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.rows import (
    EnvironmentHolding,
    RegistryTransaction,
    Resource,
    Tenant,
    find_holding,
    find_live_holdings,
)
from configdb_sync.tenants.status import Status, StatusCounts, count_one_data_source

DataRevisions = Mapping[int, Mapping[int, str]]
"""Texts that change with the data in ConfigDB, by environment ID and definition ID."""


@dataclass(frozen=True)
class MoveItem:
    """An environment or a data source that a move affects.

    ``home`` is None for a data source. ``revision`` is None for an environment, and if no data is known.
    """

    path: ResourcePath
    status: Status | None
    home: bool | None = None
    revision: str | None = None


@dataclass(frozen=True)
class MoveSummary:
    """A summary that replaces the list of items in a large move. ``tag`` changes whenever that list would."""

    tag: str
    counts: StatusCounts


@dataclass(frozen=True)
class MovePreview:
    """What a move would affect (T10)."""

    source: Tenant
    destination: Tenant
    resources: Sequence[MoveItem] | MoveSummary


@dataclass(frozen=True)
class _MoveScope:
    """What a move transfers: one ``resource``, else one ``holding``, else everything that ``source`` owns."""

    source: Tenant
    destination: Tenant
    holding: EnvironmentHolding | None = None
    resource: Resource | None = None

    @property
    def counts(self) -> StatusCounts:
        if self.resource is not None:
            return count_one_data_source(self.resource.status)
        return (self.holding or self.source).counts


def list_move_environments(connection: Connection, path: ResourcePath, destination_id: str) -> list[int]:
    """Return the IDs of the environments that a move would affect. Raises the errors of ``preview_move``."""
    scope = _resolve_move(connection, path, destination_id)
    return [holding.environment for holding in _list_affected_holdings(connection, scope)]


def preview_move(
    connection: Connection, path: ResourcePath, destination_id: str, revisions: DataRevisions, max_listed: int
) -> MovePreview:
    """Return what a move would affect.

    Raises ``InvalidMoveError``, and the errors of ``queries.locate`` for the path and the destination.
    """
    return _build_preview(connection, _resolve_move(connection, path, destination_id), revisions, max_listed)


def move(
    transaction: RegistryTransaction,
    path: ResourcePath,
    destination_id: str,
    check_preconditions: Callable[[MovePreview], None] | None,
    *,
    revisions: DataRevisions,
    max_listed: int,
) -> int:
    """Move a path to another tenant and return the number of data sources moved.

    ``check_preconditions`` is called under the lock, and raises to cancel the move. Raises ``ResourceBusyError`` and
    the errors of ``preview_move``.
    """
    connection = transaction.connection
    transaction.lock_tenants([path.tenant, destination_id])
    scope = _resolve_move(connection, path, destination_id)
    if check_preconditions is not None:
        check_preconditions(_build_preview(connection, scope, revisions, max_listed))
    if scope.counts.build:
        raise ResourceBusyError(
            f"{path.describe()} cannot be moved while a run is in progress (status BUILD)",
            hint="try again when the run has finished",
        )
    holdings = _list_affected_holdings(connection, scope)
    if scope.resource is None:
        _check_environments_are_idle(holdings)
        _move_holdings(transaction, scope.source, holdings, scope.destination)
    else:
        (holding,) = holdings
        _move_resource(transaction, scope.source, holding, scope.resource, scope.destination)
    audit_details = {"from": path.tenant, "to": destination_id, "data_sources": scope.counts.size}
    transaction.add_audit_entry(path.tenant, path.relative, "move", **audit_details)
    transaction.add_audit_entry(destination_id, path.relative, "arrive", **audit_details)
    return scope.counts.size


def _list_affected_holdings(connection: Connection, scope: _MoveScope) -> list[EnvironmentHolding]:
    return find_live_holdings(connection, scope.source.number) if scope.holding is None else [scope.holding]


def _check_environments_are_idle(holdings: Sequence[EnvironmentHolding]) -> None:
    """Raise ``ResourceBusyError`` if a driver has given one of the environments the status BUILD (T7, T8)."""
    for holding in holdings:
        if holding.status is Status.BUILD:
            raise ResourceBusyError(
                f"environment {holding.environment} cannot be moved while a status driver reports BUILD",
                hint="try again when a GET of the environment in the tenant API shows another status",
            )


def _resolve_move(connection: Connection, path: ResourcePath, destination_id: str) -> _MoveScope:
    """Look up the two tenants of a move and the rows at ``path``."""
    if path.tenant == destination_id:
        raise InvalidMoveError(
            f"the source and the destination are both tenant {destination_id!r}", hint="choose another destination"
        )
    source = queries.get_tenant(connection, path.tenant)
    if path.environment is None:
        return _MoveScope(source, queries.get_tenant(connection, destination_id))
    try:
        location = queries.locate(connection, path)
    except ResourceMovedError as error:
        # If the new owner is marked for deletion, report that rather than point to it.
        queries.get_tenant(connection, error.owner)
        raise
    return _MoveScope(source, queries.get_tenant(connection, destination_id), location.holding, location.resource)


def _build_preview(connection: Connection, scope: _MoveScope, revisions: DataRevisions, max_listed: int) -> MovePreview:
    items = _list_affected_resources(connection, scope, revisions, max_listed)
    resources = _summarize_resources(connection, scope, revisions) if items is None else items
    return MovePreview(scope.source, scope.destination, resources)


def _summarize_resources(connection: Connection, scope: _MoveScope, revisions: DataRevisions) -> MoveSummary:
    parent = scope.holding or scope.source
    tag = hashlib.sha256(f"{parent.number}.{parent.created_at}.{parent.tag}".encode())
    for holding in _list_affected_holdings(connection, scope):
        if environment_revisions := revisions.get(holding.environment):
            # The environment's other definitions belong to other tenants, or hold the bookkeeping.
            statement = sa.select(RESOURCES.c.definition).where(RESOURCES.c.holding == holding.number)
            for definition_id in sorted(environment_revisions.keys() & set(connection.scalars(statement))):
                tag.update(f" {definition_id}={environment_revisions[definition_id]}".encode())
    return MoveSummary(tag.hexdigest(), parent.counts)


def _list_affected_resources(
    connection: Connection, scope: _MoveScope, revisions: DataRevisions, max_listed: int
) -> list[MoveItem] | None:
    """Return the environments and data sources that a move affects, or None if they exceed ``max_listed``."""
    tenant = scope.source

    def build_item(resource: Resource) -> MoveItem:
        path, definition_id = ResourcePath(tenant.id, resource.environment, resource.name), resource.definition
        revision = None if definition_id is None else revisions.get(resource.environment, {}).get(definition_id)
        return MoveItem(path, resource.status, revision=revision)

    if scope.resource is not None:
        return [build_item(scope.resource)]
    if scope.counts.size > max_listed:
        return None
    if scope.holding is None:
        holdings = queries.list_holdings(connection, tenant.number, None, max_listed + 1).items
    else:
        holdings = [scope.holding]
    items: list[MoveItem] = []
    for holding in holdings:
        items.append(MoveItem(ResourcePath(tenant.id, holding.environment), holding.status, holding.home))
        items += map(build_item, queries.list_resources(connection, holding.number, None, max_listed + 1).items)
        if len(items) > max_listed:
            return None
    return items


def _move_resource(
    transaction: RegistryTransaction,
    source: Tenant,
    holding: EnvironmentHolding,
    resource: Resource,
    destination: Tenant,
) -> None:
    """Move one data source to another tenant, and update the counters of both tenants."""
    counts = count_one_data_source(resource.status)
    target_holding = transaction.ensure_holding(destination, resource.environment)
    is_moving = RESOURCES.c.number == resource.number
    _record_former_owners(transaction, holding, target_holding, is_moving)
    _assign_resources(transaction, is_moving, target_holding)
    transaction.add_counts(holding, -counts)
    transaction.add_counts(target_holding, counts)
    transaction.add_counts(source, -counts)
    transaction.add_counts(destination, counts)
    transaction.add_outbox_entry(resource.environment)


def _assign_resources(
    transaction: RegistryTransaction, condition: sa.ColumnElement[bool], target: EnvironmentHolding
) -> None:
    """Move the data sources that match ``condition`` into ``target``, a tenant's share of their environment."""
    values = {"holding": target.number, "entered": target.version + 1, "version": RESOURCES.c.version + 1}
    transaction.connection.execute(sa.update(RESOURCES).where(condition).values(**values, updated=transaction.time))


def _move_holdings(
    transaction: RegistryTransaction, source: Tenant, holdings: list[EnvironmentHolding], destination: Tenant
) -> None:
    """Give a tenant's shares of environments to the destination, merging them with any shares that it already has."""
    moved_counts = StatusCounts()
    for holding in holdings:
        moved_counts += holding.counts
        target_holding = find_holding(transaction.connection, destination.number, holding.environment)
        if target_holding is None:
            _transfer_holding(transaction, source, holding, destination)
        else:
            _merge_holding(transaction, source, holding, target_holding)
        transaction.add_outbox_entry(holding.environment)
    if holdings:
        transaction.add_counts(source, -moved_counts)
        transaction.add_counts(destination, moved_counts)


def _transfer_holding(
    transaction: RegistryTransaction, source: Tenant, holding: EnvironmentHolding, destination: Tenant
) -> None:
    """Give a tenant's share of an environment to a destination that has no share of that environment yet."""
    new_version = holding.version + 1
    _clear_redirects(transaction, holding.environment, source.number, destination.number)
    transaction.connection.execute(
        sa.delete(FORMER_HOLDERS).where(
            FORMER_HOLDERS.c.tenant == destination.number, FORMER_HOLDERS.c.holding == holding.number
        )
    )
    _record_former_holder(
        transaction, source.number, holding.number, cutoff_version=new_version, moved_at=transaction.time
    )
    transaction.connection.execute(
        sa.update(HOLDINGS)
        .where(HOLDINGS.c.number == holding.number)
        .values(tenant=destination.number, version=new_version, tag=HOLDINGS.c.tag + 1, updated=transaction.time)
    )


def _merge_holding(
    transaction: RegistryTransaction, source: Tenant, holding: EnvironmentHolding, target: EnvironmentHolding
) -> None:
    """Move all data sources of ``holding`` into ``target``, another tenant's share of the same environment.

    Environment URLs that redirected to ``holding`` then redirect to ``target``.
    """
    _clear_redirects(transaction, holding.environment, source.number, target.tenant)
    _record_former_owners(transaction, holding, target, sa.true())
    _assign_resources(transaction, RESOURCES.c.holding == holding.number, target)
    former_holders = transaction.connection.execute(
        sa.select(FORMER_HOLDERS.c.tenant, FORMER_HOLDERS.c.moved_at).where(FORMER_HOLDERS.c.holding == holding.number)
    ).all()
    transaction.connection.execute(sa.delete(FORMER_HOLDERS).where(FORMER_HOLDERS.c.holding == holding.number))
    for tenant_number, moved_at in [*former_holders, (source.number, transaction.time)]:
        if tenant_number != target.tenant and moved_at:
            # With cutoff_version=0 only the environment's path redirects; the data sources were recorded above.
            _record_former_holder(transaction, tenant_number, target.number, cutoff_version=0, moved_at=moved_at)
    transaction.add_counts(holding, -holding.counts, home=False)
    transaction.add_counts(target, holding.counts, home=target.home or holding.home)


def _record_former_owners(
    transaction: RegistryTransaction,
    holding: EnvironmentHolding,
    target: EnvironmentHolding,
    condition: sa.ColumnElement[bool],
) -> None:
    """Record who has owned the data sources that move from ``holding`` to ``target``, so that old URLs redirect.

    ``condition`` selects the data sources. The receiving tenant is not recorded, because it is now their owner.
    """
    is_leaving = sa.and_(RESOURCES.c.holding == holding.number, condition)
    select_current_owner = sa.select(sa.literal(holding.tenant, sa.BigInteger), RESOURCES.c.number).where(is_leaving)
    select_earlier_owners = (
        sa.select(FORMER_HOLDERS.c.tenant, RESOURCES.c.number)
        .join(RESOURCES, RESOURCES.c.holding == FORMER_HOLDERS.c.holding)
        .where(
            is_leaving, FORMER_HOLDERS.c.cutoff_version > RESOURCES.c.entered, FORMER_HOLDERS.c.tenant != target.tenant
        )
    )
    for select_owners in (select_current_owner, select_earlier_owners):
        statement = transaction.database.insert(FORMER_HOMES).from_select(["tenant", "resource"], select_owners)
        transaction.connection.execute(statement.on_conflict_do_nothing())


def _clear_redirects(transaction: RegistryTransaction, environment_id: int, *tenant_numbers: int) -> None:
    """Stop redirecting these tenants' URLs of an environment. Redirects of single data sources are kept."""
    is_in_environment = FORMER_HOLDERS.c.holding.in_(
        sa.select(HOLDINGS.c.number).where(HOLDINGS.c.environment == environment_id)
    )
    transaction.connection.execute(
        sa.update(FORMER_HOLDERS)
        .where(FORMER_HOLDERS.c.tenant.in_(tenant_numbers), is_in_environment)
        .values(moved_at=0)
    )


def _record_former_holder(
    transaction: RegistryTransaction, tenant_number: int, holding_number: int, *, cutoff_version: int, moved_at: int
) -> None:
    """Record that a tenant used to own a share of an environment, so that the tenant's old URLs redirect.

    Only data sources that joined the share before ``cutoff_version`` redirect. If there is already a redirect, the
    larger of each value is kept.
    """
    statement = transaction.database.insert(FORMER_HOLDERS).values(
        tenant=tenant_number, holding=holding_number, cutoff_version=cutoff_version, moved_at=moved_at
    )
    transaction.connection.execute(
        statement.on_conflict_do_update(
            index_elements=["tenant", "holding"],
            set_={
                "cutoff_version": sa.case(
                    (FORMER_HOLDERS.c.cutoff_version > cutoff_version, FORMER_HOLDERS.c.cutoff_version),
                    else_=cutoff_version,
                ),
                "moved_at": sa.case((FORMER_HOLDERS.c.moved_at > moved_at, FORMER_HOLDERS.c.moved_at), else_=moved_at),
            },
        )
    )
