"""Record the owner and the status of each data source in an environment.

New data sources are assigned to the environment's *home tenant*.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.infrastructure.store.tenant_schema import HOLDINGS, RESOURCES, TENANTS
from configdb_sync.tenants import lifecycle, paths
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.rows import (
    EnvironmentHolding,
    RegistryTransaction,
    Tenant,
    parse_holding,
    parse_resource,
    parse_tenant,
    require_undeleted_tenant,
)
from configdb_sync.tenants.status import StatusCounts, StatusUpdate, count_one_data_source, truncate_details

MAX_AUDITED_NAMES = 50


def find_home_tenant(connection: Connection, environment_id: int) -> Tenant | None:
    """Return an environment's home tenant (the owner of new data sources), or None if it is not set.

    The returned tenant may be marked for deletion.
    """
    row = connection.execute(
        sa.select(TENANTS)
        .join(HOLDINGS, HOLDINGS.c.tenant == TENANTS.c.number)
        .where(HOLDINGS.c.environment == environment_id, HOLDINGS.c.home)
    ).first()
    return None if row is None else parse_tenant(row)


def ensure_home_tenant(transaction: RegistryTransaction, environment_id: int, tenant_id: str) -> Tenant:
    """Return an environment's home tenant (the owner of new data sources), assigning it if necessary.

    If the environment has no home tenant, ``tenant_id`` is assigned. That tenant is created if it does not exist.
    """
    home = find_home_tenant(transaction.connection, environment_id)
    if home is not None:
        return home
    tenant = lifecycle.ensure_tenant(transaction, tenant_id)
    holding = transaction.ensure_holding(tenant, environment_id)
    # The counts are empty, so these calls only set the `home` flag and increment the versions of both rows.
    transaction.add_counts(holding, StatusCounts(), home=True)
    transaction.add_counts(tenant, StatusCounts())
    transaction.add_audit_entry(tenant_id, ResourcePath(tenant_id, environment_id).relative, "home")
    transaction.add_outbox_entry(environment_id)
    return transaction.lock_tenants([tenant_id])[tenant_id]


def is_registered(connection: Connection, environment_id: int, definition_ids: Mapping[str, int | None]) -> bool:
    """Return whether the environment has a home tenant and all the given data sources are registered.

    ``definition_ids`` maps each data source name to its expected resource definition ID. None matches any ID.
    """
    if find_home_tenant(connection, environment_id) is None:
        return False
    stored_ids = read_owned_definition_ids(connection, environment_id, definition_ids)
    return all(
        name in stored_ids and definition_id in (None, stored_ids[name])
        for name, definition_id in definition_ids.items()
    )


def register(
    transaction: RegistryTransaction, tenant_id: str, environment_id: int, definition_ids: Mapping[str, int | None]
) -> list[str]:
    """Assign the unowned data sources in ``definition_ids`` to a tenant, and return their names.

    If a data source already has an owner, only its resource definition ID is updated. Raises ``InvalidNameError`` if a
    data source name is invalid.
    """
    for name in definition_ids:
        paths.validate_data_source(name)
    tenant = transaction.lock_tenants([tenant_id])[tenant_id]
    stored_ids = read_owned_definition_ids(transaction.connection, environment_id, definition_ids)
    for name, stored_id in stored_ids.items():
        if definition_ids[name] not in (None, stored_id):
            transaction.connection.execute(
                sa.update(RESOURCES)
                .where(RESOURCES.c.environment == environment_id, RESOURCES.c.name == name)
                .values(definition=definition_ids[name])
            )
    new_names = [name for name in definition_ids if name not in stored_ids]
    if not new_names:
        return []
    holding = transaction.ensure_holding(tenant, environment_id)
    rows = [
        {
            "holding": holding.number,
            "environment": environment_id,
            "name": name,
            "definition": definition_ids[name],
            "entered": holding.version + 1,
            "created": transaction.time,
            "updated": transaction.time,
        }
        for name in new_names
    ]
    # Another tenant may register the same names concurrently, so count the rows that were really inserted.
    statement = transaction.database.insert(RESOURCES).on_conflict_do_nothing(index_elements=["environment", "name"])
    inserted_rows = transaction.connection.execute(statement.returning(RESOURCES.c.number), rows).all()
    delta = StatusCounts(len(inserted_rows))
    new_names.sort()
    if delta.size:
        transaction.add_counts(holding, delta)
        transaction.add_counts(tenant, delta)
        path = ResourcePath(tenant_id, environment_id)
        transaction.add_audit_entry(tenant_id, path.relative, "own", data_sources=new_names[:MAX_AUDITED_NAMES])
    return new_names


def read_owned_definition_ids(
    connection: Connection, environment_id: int, names: Iterable[str] | None = None
) -> dict[str, int | None]:
    """Return the resource definition ID of each owned data source in an environment, keyed by name.

    If ``names`` is given, only those data sources are included.
    """
    statement = _SELECT_DEFINITIONS if names is None else _SELECT_DEFINITIONS.where(RESOURCES.c.name.in_(list(names)))
    return {row.name: row.definition for row in connection.execute(statement, {"environment": environment_id})}


_IN_ENVIRONMENT = RESOURCES.c.environment == sa.bindparam("environment")
_SELECT_DEFINITIONS = sa.select(RESOURCES.c.name, RESOURCES.c.definition).where(_IN_ENVIRONMENT)


def set_status(
    transaction: RegistryTransaction,
    environment_id: int,
    updates: Mapping[str, StatusUpdate],
    run_id: str | None = None,
    expected_versions: Mapping[str, int] | None = None,
    *,
    decided_names: Collection[str] = (),
) -> None:
    """Store the status of data sources, and update the status counters.

    Data sources without an owner are skipped.

    Args:
        run_id: The ID of the sync run that is processing the data sources.
        expected_versions: The version of each data source's row before the status drivers were polled, keyed by name. A
            row that has changed since is skipped, so that a newer status is not overwritten. If this argument is given,
            ``run_id`` is ignored.
        decided_names: The data sources whose status is the ``sync`` driver's decision, and not another driver's.
    """
    parameters = {"environment": environment_id, "names": list(updates)}
    locked_tenants: dict[int, Tenant] = {}
    # Repeat until all owners are locked: a data source may have been moved while we waited for a lock.
    while not (owner_numbers := set(transaction.connection.scalars(_SELECT_OWNERS, parameters))) <= set(locked_tenants):
        locked_tenants = transaction.lock_tenants_by_number(owner_numbers | set(locked_tenants))
    deltas_by_holding: dict[int, StatusCounts] = defaultdict(StatusCounts)
    changed_holdings: set[int] = set()
    status_changes: list[dict[str, object]] = []
    origin_changes: list[dict[str, object]] = []
    for row in transaction.connection.execute(_SELECT_RESOURCES, parameters).all():
        resource = parse_resource(row)
        if expected_versions is not None and expected_versions.get(resource.name) != resource.version:
            continue
        status, full_details = updates[resource.name]
        details = truncate_details(full_details)
        new_run_id, by_driver = (
            run_id if expected_versions is None else resource.run,
            resource.name not in decided_names,
        )
        origin: dict[str, object] = {"resource_number": resource.number, "new_run": new_run_id, "by_driver": by_driver}
        if (status, details) == (resource.status, resource.details):
            if (new_run_id, by_driver) != (resource.run, resource.is_set_by_driver):
                origin_changes.append(origin)
            continue
        values = {"new_status": status, "new_details": details, "time": transaction.time}
        status_changes.append({**origin, **values, "tag_increment": int(status != resource.status)})
        changed_holdings.add(resource.holding)
        if status != resource.status:
            deltas_by_holding[resource.holding] += -count_one_data_source(resource.status) + count_one_data_source(
                status
            )
    for statement, rows in ((_UPDATE_STATUS, status_changes), (_UPDATE_ORIGIN, origin_changes)):
        if rows:
            transaction.connection.execute(statement, rows)
    _update_parents(transaction, changed_holdings, deltas_by_holding, locked_tenants, is_syncing=run_id is not None)


_SELECT_RESOURCES = sa.select(RESOURCES).where(_IN_ENVIRONMENT, RESOURCES.c.name.in_(sa.bindparam("names")))
_SELECT_OWNERS = _SELECT_RESOURCES.join(HOLDINGS, RESOURCES.c.holding == HOLDINGS.c.number).with_only_columns(
    HOLDINGS.c.tenant
)
_UPDATE_ORIGIN = (
    sa.update(RESOURCES)
    .where(RESOURCES.c.number == sa.bindparam("resource_number"))
    .values(run=sa.bindparam("new_run"), set_by_driver=sa.bindparam("by_driver"))
)
_UPDATE_STATUS = _UPDATE_ORIGIN.values(
    status=sa.bindparam("new_status"),
    status_details=sa.bindparam("new_details"),
    version=RESOURCES.c.version + 1,
    tag=RESOURCES.c.tag + sa.bindparam("tag_increment"),
    updated=sa.bindparam("time"),
)


def _update_parents(
    transaction: RegistryTransaction,
    holding_numbers: Collection[int],
    deltas_by_holding: Mapping[int, StatusCounts],
    tenants_by_number: Mapping[int, Tenant],
    *,
    is_syncing: bool,
) -> None:
    """Update the holdings whose data sources have changed, and their tenants.

    ``deltas_by_holding`` omits the holdings in which only details have changed. All holdings are in one environment, so
    each has a different tenant. A sync ends the drivers' verdicts, which would otherwise outlive the tenant service.
    """
    for row in transaction.connection.execute(sa.select(HOLDINGS).where(HOLDINGS.c.number.in_(holding_numbers))).all():
        holding = parse_holding(row)
        for parent in (holding, tenants_by_number[holding.tenant]):
            owner = replace(parent, is_set_by_driver=False) if is_syncing else parent
            if holding.number in deltas_by_holding or owner != parent:
                transaction.add_counts(owner, deltas_by_holding.get(holding.number, StatusCounts()))
            else:
                # The tag identifies a move preview, which shows no details.
                transaction.add_counts(owner, StatusCounts(), tag=owner.tag)


def set_aggregate_status(
    transaction: RegistryTransaction, owner: Tenant | EnvironmentHolding, update: StatusUpdate, *, by_driver: bool
) -> None:
    """Store the status that the status drivers reported for a tenant or for one of its environments.

    If the row has changed since ``owner`` was read, the reported status may be outdated, and is discarded.
    ``by_driver`` is false if the status only follows from what ``owner`` contains.
    """
    table, tenant_number = (TENANTS, owner.number) if isinstance(owner, Tenant) else (HOLDINGS, owner.tenant)
    tenant = transaction.lock_tenants_by_number([tenant_number]).get(tenant_number)
    status, details = update
    statement = (
        sa.update(table)
        .where(table.c.number == owner.number, table.c.version == owner.version)
        .values(
            status=status,
            status_details=details,
            set_by_driver=by_driver,
            version=table.c.version + 1,
            tag=table.c.tag + int(status != owner.status),
            updated=transaction.time,
        )
    )
    if tenant is not None and transaction.connection.execute(statement).rowcount and table is HOLDINGS:
        # Adding empty counts recomputes the tenant's status and changes its ETag.
        transaction.add_counts(tenant, StatusCounts())


def adopt(
    transaction: RegistryTransaction, tenant_id: str, environment_id: int, definition_ids: Mapping[str, int | None]
) -> list[str]:
    """Assign unowned data sources to a tenant, and queue the corresponding change in ConfigDB.

    The tenant is created if it does not exist. Raises ``TenantDeletedError`` if the tenant is marked for deletion,
    because purging it would delete the adopted data sources.
    """
    require_undeleted_tenant(lifecycle.ensure_tenant(transaction, tenant_id), tenant_id)
    names = register(transaction, tenant_id, environment_id, definition_ids)
    if names:
        path = ResourcePath(tenant_id, environment_id)
        transaction.add_audit_entry(tenant_id, path.relative, "adopt", data_sources=names[:MAX_AUDITED_NAMES])
        transaction.add_outbox_entry(environment_id)
    return names
