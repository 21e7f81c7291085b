"""Who owns what in an environment: its home tenant, its data sources and their status (S1, S8, U6).

The functions that take a ``Work`` do the work of one transaction.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.store import tenant_schema
from configdb_sync.tenant_service.representations import TenantUpdate
from configdb_sync.tenants import lifecycle, paths
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.rows import RegistryTransaction, Tenant, parse_holding, parse_resource, parse_tenant
from configdb_sync.tenants.status import Status, StatusCounts, count_status, truncate_details

TENANTS, HOLDINGS, RESOURCES = tenant_schema.TENANTS, tenant_schema.HOLDINGS, tenant_schema.RESOURCES
StatusUpdate = tuple[Status | None, str | None]


def find_home(connection: Connection, environment: int) -> Tenant | None:
    """Return an environment's home tenant, even if marked for deletion; None if it has none."""
    row = connection.execute(
        sa.select(TENANTS)
        .join(HOLDINGS, HOLDINGS.c.tenant == TENANTS.c.number)
        .where(HOLDINGS.c.environment == environment, HOLDINGS.c.home)
    ).first()
    return None if row is None else parse_tenant(row)


def ensure_home(work: RegistryTransaction, environment: int, tenant: str) -> Tenant:
    """Return an environment's home tenant; if it has none, set this one, which is created if necessary."""
    home = find_home(work.connection, environment)
    if home is not None:
        return home
    found = work.lock([tenant]).get(tenant)
    if found is None:
        found, _ = lifecycle.put_tenant(work, tenant, TenantUpdate({}, {}))
    holding = work.ensure_holding(found, environment)
    work.add_counts(holding, StatusCounts(), home=True)
    work.add_counts(found, StatusCounts())
    work.audit(tenant, ResourcePath(tenant, environment).relative, "home")
    work.enqueue(environment)
    return work.lock([tenant])[tenant]


def is_registered(connection: Connection, environment: int, sources: Mapping[str, int | None]) -> bool:
    """Return whether ``register`` would change nothing: there is a home, and all data sources are known by these IDs."""
    if find_home(connection, environment) is None:
        return False
    known = dict(list_owned(connection, environment, sources))
    return all(name in known and definition in (None, known[name]) for name, definition in sources.items())


def register(work: RegistryTransaction, tenant: str, environment: int, sources: Mapping[str, int | None]) -> list[str]:
    """Give a tenant the data sources that nobody owns yet, with their definition IDs; return those given.

    The IDs of those that are already owned, by any tenant, are updated. Raises ``RefusalError`` 400 for an impossible
    name.
    """
    for name in sources:
        paths.validate_data_source(name)
    found = work.lock([tenant])[tenant]
    known = dict(list_owned(work.connection, environment, sources))
    for name, definition in sources.items():
        if name in known and definition is not None and known[name] != definition:
            here = sa.and_(RESOURCES.c.environment == environment, RESOURCES.c.name == name)
            work.connection.execute(sa.update(RESOURCES).where(here).values(definition=definition))
    new = {name: definition for name, definition in sources.items() if name not in known}
    if not new:
        return []
    holding = work.ensure_holding(found, environment)
    times = {"created": work.time, "updated": work.time}
    rows = [
        {"holding": holding.number, "environment": environment, "name": name, "definition": definition}
        | {"entered": holding.version + 1, **times}
        for name, definition in new.items()
    ]
    statement = work.database.insert(RESOURCES).on_conflict_do_nothing(index_elements=["environment", "name"])
    before = _count_resources(work.connection, holding.number)
    work.connection.execute(statement, rows)
    added = StatusCounts(_count_resources(work.connection, holding.number) - before)
    if added.size:
        work.add_counts(holding, added)
        work.add_counts(found, added)
        work.audit(tenant, ResourcePath(tenant, environment).relative, "own", data_sources=sorted(new)[:50])
    return sorted(new)


def list_owned(
    connection: Connection, environment: int, wanted: Iterable[str] | None = None
) -> list[tuple[str, int | None]]:
    """Return the names and definition IDs of an environment's owned data sources: all, or those wanted."""
    statement = sa.select(RESOURCES.c.name, RESOURCES.c.definition).where(RESOURCES.c.environment == environment)
    if wanted is not None:
        statement = statement.where(RESOURCES.c.name.in_(list(wanted)))
    return [(row.name, row.definition) for row in connection.execute(statement)]


def _count_resources(connection: Connection, holding: int) -> int:
    statement = sa.select(sa.func.count()).select_from(RESOURCES).where(RESOURCES.c.holding == holding)
    return int(connection.execute(statement).scalar_one())


def set_status(
    work: RegistryTransaction,
    environment: int,
    reports: Mapping[str, StatusUpdate],
    run: str | None = None,
    only: Mapping[str, int] | None = None,
) -> int:
    """Store the status of data sources and update the counters; return how many changed, and write only these (S7).

    ``run``: the run that is processing them. ``only``: change just the data sources that still have these versions.
    Data sources that nobody owns are skipped.
    """
    here = sa.and_(RESOURCES.c.environment == environment, RESOURCES.c.name.in_(list(reports)))
    owners = sa.select(HOLDINGS.c.tenant).join(RESOURCES, RESOURCES.c.holding == HOLDINGS.c.number).where(here)
    tenants: dict[int, Tenant] = {}
    # A data source that was moved before the lock was acquired has another owner now.
    while not (now := set(work.connection.scalars(owners))) <= set(tenants):
        tenants = work.lock_by_number(now | set(tenants))
    deltas: dict[int, StatusCounts] = defaultdict(StatusCounts)
    changes: list[dict[str, object]] = []
    runs: list[dict[str, object]] = []
    for row in work.connection.execute(sa.select(RESOURCES).where(here)).all():
        resource = parse_resource(row)
        if only is not None and only.get(resource.name) != resource.version:
            continue
        status, details = reports[resource.name][0], truncate_details(reports[resource.name][1])
        if (status, details) == (resource.status, resource.details):
            if run != resource.run:
                runs.append({"this": resource.number, "new_run": run})
            continue
        values = {"new_status": status, "new_details": details, "new_run": run, "time": work.time}
        changes.append({"this": resource.number, **values, "shown": int(status != resource.status)})
        if status != resource.status:
            deltas[resource.holding] += -count_status(resource.status) + count_status(status)
    for statement, rows in ((_UPDATE_STATUS, changes), (_UPDATE_RUN, runs)):
        if rows:
            work.connection.execute(statement, rows)
    _roll_up(work, deltas, tenants)
    return len(changes)


_BY_NUMBER = RESOURCES.c.number == sa.bindparam("this")
_UPDATE_RUN = sa.update(RESOURCES).where(_BY_NUMBER).values(run=sa.bindparam("new_run"))
_UPDATE_STATUS = (
    sa.update(RESOURCES)
    .where(_BY_NUMBER)
    .values(
        status=sa.bindparam("new_status"),
        status_details=sa.bindparam("new_details"),
        run=sa.bindparam("new_run"),
        version=RESOURCES.c.version + 1,
        tag=RESOURCES.c.tag + sa.bindparam("shown"),
        updated=sa.bindparam("time"),
    )
)


def _roll_up(work: RegistryTransaction, deltas: Mapping[int, StatusCounts], tenants: Mapping[int, Tenant]) -> None:
    totals: dict[int, StatusCounts] = defaultdict(StatusCounts)
    for number, delta in deltas.items():
        holding = parse_holding(work.connection.execute(sa.select(HOLDINGS).where(HOLDINGS.c.number == number)).one())
        work.add_counts(holding, delta)
        totals[holding.tenant] += delta
    for tenant, delta in totals.items():
        work.add_counts(tenants[tenant], delta)


def adopt(work: RegistryTransaction, tenant: str, environment: int, sources: Mapping[str, int | None]) -> list[str]:
    """As ``register``; the tenant is made if it isn't there, and ConfigDB follows."""
    if tenant not in work.lock([tenant]):
        lifecycle.put_tenant(work, tenant, TenantUpdate({}, {}))
    given = register(work, tenant, environment, sources)
    if given:
        work.audit(tenant, ResourcePath(tenant, environment).relative, "adopt", data_sources=given[:50])
        work.enqueue(environment)
    return given
