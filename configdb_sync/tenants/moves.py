"""Transfer a data source, an environment, or all of a tenant's data to another tenant.

A *holding* is the set of data sources that one tenant owns in one environment. Each move records the former owner, so
that the tenant API can redirect the old URLs.
"""

import hashlib
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.infrastructure.store.tenant_schema import FORMER_HOLDERS, FORMER_HOMES, HOLDINGS, RESOURCES
from configdb_sync.tenants import queries
from configdb_sync.tenants.errors import InvalidMoveError, ResourceBusyError, ResourceMovedError
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.results import OutboxResult, TenantTransfer
from configdb_sync.tenants.rows import (
    EnvironmentHolding,
    RegistryTransaction,
    Resource,
    Tenant,
    find_holding,
    find_live_holdings,
    parse_resource,
)
from configdb_sync.tenants.status import Status, StatusCounts, count_one_data_source

DataRevisions = Mapping[int, Mapping[int, str]]
"""Revision strings, keyed by environment ID and then by resource definition ID.

A revision changes whenever the corresponding data in ConfigDB changes.
"""


@dataclass(frozen=True)
class MoveItem:
    """An environment or a data source that a move affects.

    Attributes:
        home: For an environment, whether new data sources are assigned to the current owner. None for a data source.
        revision: For a data source, the revision of its data, if known. None for an environment.
        is_busy: Whether the item cannot be moved now.
    """

    path: ResourcePath
    status: Status | None
    home: bool | None = None
    revision: str | None = None
    is_busy: bool = False


@dataclass(frozen=True)
class MoveSummary:
    """The totals that a move preview shows when there are too many items to list.

    ``tag`` is a digest that changes whenever any of the items changes.
    """

    tag: str
    counts: StatusCounts


@dataclass(frozen=True)
class MovePreview:
    """The tenants, environments and data sources that a move would affect."""

    source: Tenant
    destination: Tenant
    resources: Sequence[MoveItem] | MoveSummary


@dataclass(frozen=True)
class _MoveScope:
    """The data that a move transfers.

    If ``resource`` is set, one data source is moved. If only ``holding`` is set, the source tenant's data in one
    environment is moved. Otherwise, all of the source tenant's data is moved.
    """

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
    """Return the IDs of the environments that a move would affect. See ``preview_move`` for the errors."""
    scope = _resolve_move(connection, path, destination_id)
    return [holding.environment for holding in _list_affected_holdings(connection, scope)]


def preview_move(
    connection: Connection, path: ResourcePath, destination_id: str, revisions: DataRevisions, max_listed: int
) -> MovePreview:
    """Return the environments and data sources that a move would affect.

    Raises ``InvalidMoveError`` if the source and destination are the same tenant. If the path or the destination cannot
    be found, raises the same errors as ``queries.locate``.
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
) -> None:
    """Move the data sources under ``path`` to another tenant.

    ``check_preconditions`` is called while both tenants are locked, and can raise an exception to cancel the move.

    Raises ``ResourceBusyError`` if any of the data sources is being synced (has the BUILD status).
    See ``preview_move`` for the other errors.
    """
    connection = transaction.connection
    transaction.lock_tenants([path.tenant, destination_id])
    scope = _resolve_move(connection, path, destination_id)
    if check_preconditions is not None:
        check_preconditions(_build_preview(connection, scope, revisions, max_listed))
    holdings = _list_affected_holdings(connection, scope)
    if scope.counts.build and _has_busy_data_source(connection, scope, holdings):
        raise ResourceBusyError(
            f"{path.describe()} cannot be moved while a sync is in progress (status BUILD)",
            hint="try again when the sync has finished",
        )
    if scope.resource is None:
        _check_environments_are_idle(holdings)
        _move_holdings(transaction, scope.source, holdings, scope.destination)
    else:
        (holding,) = holdings
        _move_resource(transaction, scope.source, holding, scope.resource, scope.destination)
    audit_details = {"from": path.tenant, "to": destination_id, "data_sources": scope.counts.size}
    transaction.add_audit_entry(path.tenant, path.relative, "move", **audit_details)
    transaction.add_audit_entry(destination_id, path.relative, "arrive", **audit_details)


def _list_affected_holdings(connection: Connection, scope: _MoveScope) -> list[EnvironmentHolding]:
    return find_live_holdings(connection, scope.source.number) if scope.holding is None else [scope.holding]


def _has_busy_data_source(connection: Connection, scope: _MoveScope, holdings: Sequence[EnvironmentHolding]) -> bool:
    if scope.resource is not None:
        return scope.resource.is_busy
    is_moving = RESOURCES.c.holding.in_([holding.number for holding in holdings if holding.counts.build])
    rows = connection.execute(sa.select(RESOURCES).where(is_moving, RESOURCES.c.status == Status.BUILD)).all()
    return any(parse_resource(row).is_busy for row in rows)


def _check_environments_are_idle(holdings: Sequence[EnvironmentHolding]) -> None:
    """Raise ``ResourceBusyError`` if a status driver reports BUILD for any of the environments."""
    for holding in holdings:
        if holding.is_busy:
            raise ResourceBusyError(
                f"environment {holding.environment} cannot be moved while it is busy (a status driver reports BUILD)",
                hint="try again when the tenant API shows a different status for the environment",
            )


def _resolve_move(connection: Connection, path: ResourcePath, destination_id: str) -> _MoveScope:
    """Look up a move's source and destination tenants, and the environment or data source to be moved."""
    if path.tenant == destination_id:
        raise InvalidMoveError(
            f"cannot move data from tenant {destination_id!r} to itself", hint="choose another destination"
        )
    source = queries.get_tenant(connection, path.tenant)
    if path.environment is None:
        return _MoveScope(source, queries.get_tenant(connection, destination_id))
    try:
        location = queries.locate(connection, path)
    except ResourceMovedError as error:
        # If the new owner is marked for deletion, report the deletion instead of redirecting to that tenant.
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
            # Include only this tenant's definitions. The rest belong to other tenants or to configdb-sync itself.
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
        return MoveItem(path, resource.status, revision=revision, is_busy=resource.is_busy)

    if scope.resource is not None:
        return [build_item(scope.resource)]
    if scope.counts.size > max_listed:
        return None
    items: list[MoveItem] = []
    for holding in _list_affected_holdings(connection, scope):
        path = ResourcePath(tenant.id, holding.environment)
        items.append(MoveItem(path, holding.status, holding.home, is_busy=holding.is_busy))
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
    """Assign the data sources that match ``condition`` to ``target``, the new owner's holding in their environment."""
    values = {"holding": target.number, "entered": target.version + 1, "version": RESOURCES.c.version + 1}
    transaction.connection.execute(sa.update(RESOURCES).where(condition).values(**values, updated=transaction.time))


def _move_holdings(
    transaction: RegistryTransaction, source: Tenant, holdings: list[EnvironmentHolding], destination: Tenant
) -> None:
    """Move a tenant's data in the given environments to the destination tenant.

    If the destination already has a holding in one of the environments, the two holdings are merged.
    """
    for holding in holdings:
        target_holding = find_holding(transaction.connection, destination.number, holding.environment)
        if target_holding is None:
            _transfer_holding(transaction, source, holding, destination)
        else:
            _merge_holding(transaction, source, holding, target_holding)
        transaction.add_outbox_entry(holding.environment)
    if holdings:
        moved_counts = sum((holding.counts for holding in holdings), StatusCounts())
        transaction.add_counts(source, -moved_counts)
        transaction.add_counts(destination, moved_counts)


def _transfer_holding(
    transaction: RegistryTransaction, source: Tenant, holding: EnvironmentHolding, destination: Tenant
) -> None:
    """Reassign a tenant's holding in an environment to a tenant that has no holding there yet."""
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
    """Move all data sources from ``holding`` to ``target``, which is another tenant's holding in the same environment.

    Environment URLs that used to redirect to ``holding`` now redirect to ``target``.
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
            # cutoff_version=0 redirects only the environment's URL. Redirects for the data sources were recorded above.
            _record_former_holder(transaction, tenant_number, target.number, cutoff_version=0, moved_at=moved_at)
    transaction.add_counts(holding, -holding.counts, home=False)
    transaction.add_counts(target, holding.counts, home=target.home or holding.home)


def _record_former_owners(
    transaction: RegistryTransaction,
    holding: EnvironmentHolding,
    target: EnvironmentHolding,
    condition: sa.ColumnElement[bool],
) -> None:
    """Record the previous owners of data sources that are being moved, so that their old URLs redirect.

    ``condition`` selects the data sources that move from ``holding`` to ``target``. The new owner is never recorded as
    a previous owner.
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
    """Remove the given tenants' redirects for an environment URL. Redirects for individual data sources are kept."""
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
    """Record a tenant as a previous owner of a holding, so that the tenant's old URLs redirect.

    The redirect covers only the data sources that were added to the holding before version ``cutoff_version``. If a
    redirect already exists, the larger ``cutoff_version`` and the later ``moved_at`` are kept.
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


def build_transfer(moved_items: Iterable[MoveItem], configdb_changes: list[OutboxResult]) -> TenantTransfer:
    """Return the result of a move, with its items grouped by environment."""
    names_by_environment: dict[int, list[str]] = {}
    home_environments, busy_environments = set(), set()
    for item in moved_items:
        environment_id = item.path.environment
        assert environment_id is not None
        names = names_by_environment.setdefault(environment_id, [])
        if item.path.data_source is not None:
            names.append(item.path.data_source)
        if item.home:
            home_environments.add(environment_id)
        if item.is_busy:
            busy_environments.add(environment_id)
    return TenantTransfer(names_by_environment, configdb_changes, sorted(home_environments), sorted(busy_environments))
