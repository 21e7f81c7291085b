"""Data classes for the tenant registry's rows, and the transaction class that is used to change them.

There is a row for each tenant, each data source and each *holding*, which is the set of data sources that one tenant
owns in one environment. Every row stores a status. The status of a tenant or holding is derived from its data
sources.
"""

import json
import shlex
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Any

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.basics.common.clock import Clock, generate_run_id, to_microseconds
from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.infrastructure.store.database import Database, cache_statement
from configdb_sync.infrastructure.store.tenant_schema import AUDIT, HOLDINGS, OUTBOX, RESOURCES, TENANTS
from configdb_sync.tenants.errors import TenantDeletedError, TenantNotFoundError
from configdb_sync.tenants.status import (
    UNKNOWN_PREFIX,
    Status,
    StatusCounts,
    StatusUpdate,
    join_details,
    list_worse_statuses,
    rank_status,
    select_worst,
    truncate_details,
)

MICROSECONDS_PER_SECOND = 1_000_000
MICROSECONDS_PER_DAY = 24 * 3600 * MICROSECONDS_PER_SECOND
IS_LIVE = sa.or_(HOLDINGS.c.home, HOLDINGS.c.size > 0)
"""The SQL form of ``EnvironmentHolding.is_live``."""


@dataclass(frozen=True)
class ChangeInfo:
    """The audit information for a change: its actor, origin, request ID and time (microseconds since 1970, UTC)."""

    actor: str
    origin: str
    request: str
    time: int


def read_microseconds(clock: Clock) -> int:
    """Return the current time in microseconds since 1970, as the registry stores it."""
    return to_microseconds(clock.now())


def build_change_info(clock: Clock, actor: str, origin: str) -> ChangeInfo:
    """Return a ``ChangeInfo`` with the current time and a new request ID."""
    return ChangeInfo(actor, origin, generate_run_id(), read_microseconds(clock))


@dataclass(frozen=True)
class StatusRow:
    """The columns shared by the tenant, environment and data source rows in the tenant registry.

    See ``infrastructure.store.tenant_schema``. ``is_set_by_driver`` is true if the status comes from a driver other
    than the ``sync`` driver.
    """

    number: int
    status: Status | None
    details: str | None
    version: int
    tag: int
    created_at: int
    updated_at: int
    is_set_by_driver: bool


@dataclass(frozen=True)
class Tenant(StatusRow):
    """A tenant. ``deleted_at`` and ``purge_after`` are set while it is marked for deletion."""

    id: str
    metadata: dict[str, str]
    updatable: bool
    counts: StatusCounts
    deleted_at: int | None
    purge_after: int | None
    token_replaced_at: int | None = None

    @property
    def is_deleted(self) -> bool:
        """Whether the tenant is marked for deletion."""
        return self.deleted_at is not None

    @property
    def project(self) -> str:
        """The Keystone project whose users may read the tenant."""
        return self.metadata.get("project_id", self.id)


@dataclass(frozen=True)
class EnvironmentHolding(StatusRow):
    """The set of data sources that one tenant owns in one environment.

    If ``home`` is true, the environment's new data sources are assigned to this tenant.
    """

    tenant: int
    environment: int
    home: bool
    counts: StatusCounts

    @property
    def is_live(self) -> bool:
        """Whether the API lists this environment under the tenant.

        It is listed if the tenant owns data sources in it, or is the default owner of its new data sources.
        """
        return self.home or self.counts.size > 0

    @property
    def is_busy(self) -> bool:
        """Whether a status driver reports BUILD for the environment itself."""
        return self.status is Status.BUILD and self.is_set_by_driver


@dataclass(frozen=True)
class Resource(StatusRow):
    """A data source in the tenant registry.

    Attributes:
        holding: The row number of the ``EnvironmentHolding`` that contains the data source.
        definition: The ID of its resource definition in ConfigDB.
        entered: The holding's version at the time when the data source was added to it. This shows whether the data
            source was part of an earlier move of the holding, and so whether its old URL must be redirected.
        run: The ID of the sync run that is processing the data source, if any.
    """

    holding: int
    environment: int
    name: str
    definition: int | None
    entered: int
    run: str | None

    @property
    def is_busy(self) -> bool:
        """Whether a sync or another backend is working on the data source. A waiting change does not count."""
        return self.status is Status.BUILD and (self.run is not None or self.is_set_by_driver)


# Rows are unpacked by position, so that the same functions can parse slices of a joined row.


def _parse_shared_columns(columns: Sequence[Any]) -> tuple[Status | None, str | None, int, int, int, int, bool]:
    """Return the fields of a ``StatusRow`` that follow its number."""
    status, details, version, tag, created_at, updated_at, set_by_driver = columns
    return None if status is None else Status(status), details, version, tag, created_at, updated_at, set_by_driver


def parse_tenant(row: Sequence[Any]) -> Tenant:
    """Convert a row of the ``tenants`` table to a ``Tenant``."""
    number, tenant_id, metadata, updatable, size, active, build, error, *other_columns = row
    *shared_columns, deleted_at, purge_after, token_replaced_at = other_columns
    return Tenant(
        number,
        *_parse_shared_columns(shared_columns),
        tenant_id,
        json.loads(metadata),
        updatable,
        StatusCounts(size, active, build, error),
        deleted_at,
        purge_after,
        token_replaced_at,
    )


def parse_holding(row: Sequence[Any]) -> EnvironmentHolding:
    """Convert a row of the ``tenant_holdings`` table to an ``EnvironmentHolding``."""
    number, tenant, environment, home, size, active, build, error, *shared_columns = row
    counts = StatusCounts(size, active, build, error)
    return EnvironmentHolding(number, *_parse_shared_columns(shared_columns), tenant, environment, home, counts)


def parse_resource(row: Sequence[Any]) -> Resource:
    """Convert a row of the ``tenant_resources`` table to a ``Resource``."""
    number, holding, environment, name, definition, entered, run, *shared_columns = row
    return Resource(
        number, *_parse_shared_columns(shared_columns), holding, environment, name, definition, entered, run
    )


def find_tenant(connection: Connection, tenant_id: str) -> Tenant | None:
    """Return a tenant, or None if it does not exist. Tenants that are marked for deletion are included."""
    row = connection.execute(_SELECT_TENANT, {"tenant": tenant_id}).first()
    return None if row is None else parse_tenant(row)


_SELECT_TENANT = sa.select(TENANTS).where(TENANTS.c.id == sa.bindparam("tenant"))


def require_existing_tenant(tenant: Tenant | None, tenant_id: str) -> Tenant:
    """Return ``tenant``, or raise ``TenantNotFoundError`` if it is None."""
    if tenant is None:
        raise TenantNotFoundError(
            f"tenant {tenant_id!r} does not exist", hint="run `configdb-sync tenant list` to see the tenants"
        )
    return tenant


def require_undeleted_tenant(tenant: Tenant | None, tenant_id: str) -> Tenant:
    """Return ``tenant``, or raise ``TenantNotFoundError`` or ``TenantDeletedError``."""
    tenant = require_existing_tenant(tenant, tenant_id)
    if tenant.is_deleted:
        raise TenantDeletedError(
            f"tenant {tenant_id!r} is marked for deletion",
            hint=f"run `configdb-sync tenant recover {shlex.quote(tenant_id)}` to restore it",
        )
    return tenant


def find_holding(connection: Connection, tenant_number: int, environment_id: int) -> EnvironmentHolding | None:
    """Return the row that links a tenant to an environment, or None if there is no such row.

    The row can exist even if the tenant does not own any data sources in the environment.
    """
    row = connection.execute(_SELECT_HOLDING, {"tenant": tenant_number, "environment": environment_id}).first()
    return None if row is None else parse_holding(row)


_SELECT_HOLDING = sa.select(HOLDINGS).where(
    HOLDINGS.c.tenant == sa.bindparam("tenant"), HOLDINGS.c.environment == sa.bindparam("environment")
)


def find_live_holdings(connection: Connection, tenant_number: int) -> list[EnvironmentHolding]:
    """Return a tenant's environments, ordered by ID.

    An environment is included if the tenant owns data sources in it, or is the default owner of its new data sources.
    """
    statement = sa.select(HOLDINGS).where(HOLDINGS.c.tenant == tenant_number, IS_LIVE).order_by(HOLDINGS.c.environment)
    return [parse_holding(row) for row in connection.execute(statement)]


def find_resource(connection: Connection, environment_id: int, name: str) -> Resource | None:
    """Find a data source by name, regardless of its owner, or return None. Names are unique within an environment."""
    row = connection.execute(_SELECT_RESOURCE, {"environment": environment_id, "name": name}).first()
    return None if row is None else parse_resource(row)


_SELECT_RESOURCE = sa.select(RESOURCES).where(
    RESOURCES.c.environment == sa.bindparam("environment"), RESOURCES.c.name == sa.bindparam("name")
)


def derive_status(connection: Connection, owner: Tenant | EnvironmentHolding) -> StatusUpdate:
    """Return the aggregate status and details for a tenant or for one of its environments.

    The aggregate status is the worst status of any resource that ``owner`` contains.
    """
    counted_status = _explain_status(connection, owner)
    if isinstance(owner, EnvironmentHolding):
        return counted_status
    # A status driver may have reported a worse status for an environment than for any of its data sources.
    statement = _select_worse_holdings(owner.number, owner.counts.status)
    environment_statuses = [
        (holding.status, truncate_details(f"environment {holding.environment}: {holding.details or 'no details'}"))
        for holding in map(parse_holding, connection.execute(statement))
    ]
    return select_worst(counted_status, *environment_statuses)


@cache_statement
def _select_worse_holdings(tenant_number: int, status: Status | None) -> sa.Select[Any]:
    is_worse = HOLDINGS.c.status.in_(list_worse_statuses(status))
    return (
        sa.select(HOLDINGS)
        .where(HOLDINGS.c.tenant == tenant_number, IS_LIVE, is_worse)
        .order_by(HOLDINGS.c.environment)
    )


@cache_statement
def _select_details(owner_number: int, *, is_tenant: bool) -> sa.Select[int, str, str]:
    urgency = sa.case({Status.ERROR: 0, Status.BUILD: 1, Status.ACTIVE: 3}, value=RESOURCES.c.status, else_=2)
    return (
        sa.select(RESOURCES.c.environment, RESOURCES.c.name, RESOURCES.c.status_details)
        .join(HOLDINGS, HOLDINGS.c.number == RESOURCES.c.holding)
        .where((HOLDINGS.c.tenant if is_tenant else HOLDINGS.c.number) == owner_number)
        .where(RESOURCES.c.status_details.is_not(None))
        .order_by(urgency, RESOURCES.c.environment, RESOURCES.c.name)
        .limit(_MAX_EXPLAINED_SOURCES)
    )


def _explain_status(connection: Connection, owner: Tenant | EnvironmentHolding) -> StatusUpdate:
    """Return the worst status of the owner's data sources. The details are their counts, and then their details."""
    is_tenant = isinstance(owner, Tenant)
    statement = _select_details(owner.number, is_tenant=is_tenant)
    rows = connection.execute(statement)
    names_by_cause = group_pairs(((environment_id, details), name) for environment_id, name, details in rows)
    status, texts = owner.counts.status, [owner.counts.details] if owner.counts.details else []
    if status is Status.ACTIVE and any(details.startswith(UNKNOWN_PREFIX) for _, details in names_by_cause):
        status, texts = None, []
    for (environment_id, details), names in names_by_cause.items():
        subject = names[0] + (f" and {len(names) - 1} more" if names[1:] else "")
        texts.append(
            f"{subject} in environment {environment_id} ({details})" if is_tenant else f"{subject} ({details})"
        )
    return status, join_details(texts)


_MAX_EXPLAINED_SOURCES = 500

RECONCILE, PURGE = "align", "purge"
"""The stored names of the two kinds of queued ConfigDB change (outbox entry)."""


@dataclass(frozen=True)
class RegistryTransaction:
    """An open transaction, together with the audit information for its changes."""

    database: Database
    connection: Connection
    change: ChangeInfo

    @property
    def time(self) -> int:
        """The time of the change, in microseconds since 1970."""
        return self.change.time

    def lock_tenants(self, tenant_ids: Iterable[str]) -> dict[str, Tenant]:
        """Lock tenants until the transaction ends. Hold this lock whenever you change a tenant's resources."""
        return {tenant.id: tenant for tenant in self._lock_tenants_where(TENANTS.c.id.in_(list(tenant_ids)))}

    def lock_tenant(self, tenant_id: str) -> Tenant | None:
        """Lock and return a tenant, or return None if it does not exist."""
        return self.lock_tenants([tenant_id]).get(tenant_id)

    def lock_tenants_by_number(self, numbers: Iterable[int]) -> dict[int, Tenant]:
        """Lock tenants by their row numbers."""
        return {tenant.number: tenant for tenant in self._lock_tenants_where(TENANTS.c.number.in_(list(numbers)))}

    def _lock_tenants_where(self, condition: sa.ColumnElement[bool]) -> list[Tenant]:
        # A fixed order prevents deadlocks.
        statement = sa.select(TENANTS).where(condition).order_by(TENANTS.c.number).with_for_update()
        return [parse_tenant(row) for row in self.connection.execute(statement)]

    def ensure_holding(self, tenant: Tenant, environment_id: int) -> EnvironmentHolding:
        """Return the row that links a tenant to an environment, creating the row if necessary."""
        holding = find_holding(self.connection, tenant.number, environment_id)
        if holding is not None:
            return holding
        statement = sa.insert(HOLDINGS).values(
            tenant=tenant.number, environment=environment_id, created=self.time, updated=self.time
        )
        return parse_holding(self.connection.execute(statement.returning(HOLDINGS)).one())

    def add_counts(self, owner: Tenant | EnvironmentHolding, delta: StatusCounts, **columns: object) -> None:
        """Add ``delta`` to a row's number of data sources in each status, and set any additional ``columns``.

        ``owner`` is the row for a tenant or for one of its environments. It must be up to date, because the new numbers
        are computed from it.

        The tenant must be locked. Update the environment rows before the tenant row, because the tenant's status is
        derived from them. A driver's verdict on the row is kept, unless the derived status is worse.
        """
        table = TENANTS if isinstance(owner, Tenant) else HOLDINGS
        counts = owner.counts + delta
        status, details = derive_status(self.connection, replace(owner, counts=counts))
        keeps_verdict = owner.is_set_by_driver and counts.size > 0 and rank_status(owner.status) >= rank_status(status)
        if keeps_verdict:
            status, details = owner.status, owner.details
        values: dict[str, object] = {
            **vars(counts),
            "status": status,
            "status_details": details,
            "set_by_driver": keeps_verdict,
            "version": table.c.version + 1,
            "tag": table.c.tag + 1,
            "updated": self.time,
            **columns,
        }
        self.connection.execute(sa.update(table).where(table.c.number == owner.number).values(values))

    def add_audit_entry(self, tenant_id: str, path: str, action: str, **details: Any) -> None:
        """Add an entry to the audit trail. ``path`` is relative to the tenant."""
        self.connection.execute(
            sa.insert(AUDIT).values(
                **vars(self.change),
                tenant=tenant_id,
                path=path,
                action=action,
                details=json.dumps(details, sort_keys=True),
            )
        )

    def add_outbox_entry(self, environment_id: int, kind: str = RECONCILE, body: Any = None) -> None:
        """Queue a change that will be applied to ConfigDB after this transaction has committed."""
        self.connection.execute(
            sa.insert(OUTBOX).values(
                kind=kind, environment=environment_id, body=json.dumps(body), created_at=self.time, tries=0
            )
        )
