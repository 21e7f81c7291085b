"""Create, update, delete, recover and purge tenants.

Most functions here run inside a ``RegistryTransaction``. ``Registry`` exposes them as methods that open the
transaction.
"""

import json
from collections.abc import Callable, Collection, Mapping

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.basics.common.clock import from_microseconds
from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.infrastructure.store.tenant_schema import AUDIT, FORMER_HOMES, HOLDINGS, RESOURCES, TENANTS
from configdb_sync.tenants.errors import (
    ConcurrentPurgeError,
    InvalidMetadataError,
    TenantExistsError,
    TenantNotDeletedError,
    TenantNotUpdatableError,
    TooManyTenantsError,
)
from configdb_sync.tenants.paths import find_text_problem
from configdb_sync.tenants.results import TenantDeletion, build_tenant_environment
from configdb_sync.tenants.rows import (
    PURGE,
    EnvironmentHolding,
    RegistryTransaction,
    Tenant,
    find_live_holdings,
    find_tenant,
    parse_tenant,
    require_existing_tenant,
    require_undeleted_tenant,
)

MAX_TENANTS = 100_000
MAX_METADATA_KEYS = 64
MAX_METADATA_KEY_LENGTH = 255
MAX_METADATA_VALUE_LENGTH = 1024
_PURGE_BATCH_SIZE = 100

TenantCheck = Callable[[Tenant | None], None]
"""A precondition check that can raise an exception to cancel a change.

It is called under the lock with the current tenant, or with None if the tenant does not exist.
"""


def validate_metadata(metadata: Mapping[str, str]) -> dict[str, str]:
    """Return the metadata sorted by key, or raise ``InvalidMetadataError``."""
    if len(metadata) > MAX_METADATA_KEYS:
        raise InvalidMetadataError(
            f"the metadata has {len(metadata)} keys, but the limit is {MAX_METADATA_KEYS}", hint="remove some keys"
        )
    for key, value in metadata.items():
        if problem := find_text_problem(key, MAX_METADATA_KEY_LENGTH):
            raise InvalidMetadataError(
                f"the metadata key {key[:80]!r} {problem}",
                hint=f"use a non-empty key of at most {MAX_METADATA_KEY_LENGTH} valid characters",
            )
        if value and (problem := find_text_problem(value, MAX_METADATA_VALUE_LENGTH)):
            raise InvalidMetadataError(
                f"the value of metadata key {key!r} {problem}",
                hint=f"use at most {MAX_METADATA_VALUE_LENGTH} valid characters",
            )
    return dict(sorted(metadata.items()))


def create_tenant(
    transaction: RegistryTransaction,
    tenant_id: str,
    metadata: Mapping[str, str] | None = None,
    *,
    updatable: bool = True,
) -> Tenant:
    """Create a tenant. Raises ``TenantExistsError``, ``TooManyTenantsError`` or ``InvalidMetadataError``."""
    tenant = _insert_tenant(transaction, tenant_id, metadata or {}, updatable=updatable)
    if tenant is None:
        raise _build_exists_error(_lock_existing_tenant(transaction, tenant_id))
    _check_tenant_count(transaction)
    return tenant


def ensure_tenant(transaction: RegistryTransaction, tenant_id: str) -> Tenant:
    """Lock and return a tenant, creating it if it does not exist. A sync needs it, so no limit applies."""
    return (
        transaction.lock_tenant(tenant_id)
        or _insert_tenant(transaction, tenant_id, {})
        or _lock_existing_tenant(transaction, tenant_id)
    )


def put_tenant(
    transaction: RegistryTransaction,
    tenant_id: str,
    metadata: Mapping[str, str] | None,
    check_preconditions: TenantCheck = lambda _: None,
) -> tuple[Tenant, bool]:
    """Create a tenant or replace its metadata. Return the tenant and whether it was created.

    Raises:
        TenantExistsError: The tenant is marked for deletion, or it already exists and ``metadata`` is None.
        TenantNotUpdatableError: The tenant's metadata is read-only.
        InvalidMetadataError: The metadata is too large or contains invalid characters.
    """
    if find_tenant(transaction.connection, tenant_id) is None:
        check_preconditions(None)
        if tenant := _insert_tenant(transaction, tenant_id, metadata or {}):
            _check_tenant_count(transaction)
            return tenant, True
    tenant = _lock_existing_tenant(transaction, tenant_id)
    if tenant.is_deleted:
        raise _build_exists_error(tenant)
    check_preconditions(tenant)
    if metadata is None:
        raise _build_exists_error(tenant)
    return _replace_metadata(transaction, tenant, metadata), False


def update_metadata(
    transaction: RegistryTransaction, tenant_id: str, updates: Mapping[str, str], removed_keys: Collection[str] = ()
) -> tuple[Tenant, Tenant]:
    """Set or remove individual metadata keys, and return the tenant as it was before and after the change.

    Raises ``TenantNotFoundError``, ``TenantDeletedError``, ``TenantNotUpdatableError`` or ``InvalidMetadataError``.
    """
    tenant = require_undeleted_tenant(transaction.lock_tenant(tenant_id), tenant_id)
    metadata = {key: value for key, value in tenant.metadata.items() if key not in removed_keys} | dict(updates)
    return tenant, _replace_metadata(transaction, tenant, metadata)


def _insert_tenant(
    transaction: RegistryTransaction, tenant_id: str, metadata: Mapping[str, str], *, updatable: bool = True
) -> Tenant | None:
    """Insert a tenant and return it, or return None if the ID is taken."""
    metadata = validate_metadata(metadata)
    statement = transaction.database.insert(TENANTS).values(
        id=tenant_id,
        metadata=json.dumps(metadata),
        updatable=updatable,
        created=transaction.time,
        updated=transaction.time,
    )
    row = transaction.connection.execute(statement.on_conflict_do_nothing().returning(TENANTS)).first()
    if row is None:
        return None
    transaction.add_audit_entry(tenant_id, "", "create", metadata=metadata)
    return parse_tenant(row)


def _check_tenant_count(transaction: RegistryTransaction) -> None:
    """Raise ``TooManyTenantsError`` if the tenant that was just inserted is one too many."""
    # Counting reads every row, so first ask the index for the highest number, which is an upper bound.
    bounds = sa.select(sa.func.max(TENANTS.c.number)), sa.select(sa.func.count()).select_from(TENANTS)
    if all(transaction.connection.execute(bound).scalar_one() > MAX_TENANTS for bound in bounds):
        raise TooManyTenantsError(
            f"the limit is {MAX_TENANTS:,} tenants, including deleted tenants that have not been purged",
            hint="delete the tenants that you no longer need, and wait until they are purged",
        )


def _lock_existing_tenant(transaction: RegistryTransaction, tenant_id: str) -> Tenant:
    """Lock and return a tenant that is expected to exist. Raises ``ConcurrentPurgeError`` if it was just purged."""
    tenant = transaction.lock_tenant(tenant_id)
    if tenant is None:
        raise ConcurrentPurgeError(f"tenant {tenant_id!r} has just been purged", hint="try again")
    return tenant


def _build_exists_error(tenant: Tenant) -> TenantExistsError:
    if tenant.is_deleted:
        return TenantExistsError(
            f"tenant {tenant.id!r} is marked for deletion, so its ID is still in use",
            hint="recover the tenant, or wait until it is purged",
        )
    return TenantExistsError(
        f"tenant {tenant.id!r} already exists",
        hint="choose another ID, or change its metadata with `configdb-sync tenant set TENANT --metadata KEY=VALUE`",
    )


def _replace_metadata(transaction: RegistryTransaction, tenant: Tenant, metadata: Mapping[str, str]) -> Tenant:
    metadata = validate_metadata(metadata)
    if not tenant.updatable:
        raise TenantNotUpdatableError(
            f"the metadata of tenant {tenant.id!r} is read-only",
            hint="create a new tenant and move this tenant's environments there",
        )
    if metadata == tenant.metadata:
        return tenant
    _update_tenant(
        transaction,
        tenant,
        metadata=json.dumps(metadata),
        version=TENANTS.c.version + 1,
        tag=TENANTS.c.tag + 1,
        updated=transaction.time,
    )
    transaction.add_audit_entry(tenant.id, "", "modify", before=tenant.metadata, after=metadata)
    return _lock_existing_tenant(transaction, tenant.id)


def _update_tenant(transaction: RegistryTransaction, tenant: Tenant, **columns: object) -> None:
    transaction.connection.execute(sa.update(TENANTS).where(TENANTS.c.number == tenant.number).values(columns))


def replace_token(transaction: RegistryTransaction, tenant_id: str) -> Tenant:
    """Invalidate a tenant's token, even if the tenant is marked for deletion. Raises ``TenantNotFoundError``."""
    tenant = require_existing_tenant(transaction.lock_tenant(tenant_id), tenant_id)
    # The token is derived from a timestamp, because a counter could repeat after a backup is restored. The timestamp
    # must increase even if the clock has not advanced.
    replaced_at = max(transaction.time, (tenant.token_replaced_at or 0) + 1)
    _update_tenant(transaction, tenant, token_replaced=replaced_at)
    transaction.add_audit_entry(tenant_id, "", "replace-token")
    return _lock_existing_tenant(transaction, tenant_id)


def mark_deleted(
    transaction: RegistryTransaction,
    tenant_id: str,
    retention_microseconds: int,
    check_preconditions: TenantCheck = lambda _: None,
) -> TenantDeletion:
    """Mark a tenant for deletion, which ends its access. It can be recovered until the retention period ends.

    Raises ``TenantNotFoundError`` or ``TenantDeletedError``.
    """
    tenant = require_undeleted_tenant(transaction.lock_tenant(tenant_id), tenant_id)
    check_preconditions(tenant)
    # Start the retention period no earlier than the newest audit entry, so that a slow clock cannot shorten it.
    last_change_time = transaction.connection.execute(sa.select(sa.func.max(AUDIT.c.time))).scalar() or 0
    purge_after = max(transaction.time, last_change_time) + retention_microseconds
    _update_tenant(transaction, tenant, deleted=transaction.time, purge_after=purge_after)
    transaction.add_audit_entry(tenant_id, "", "delete", data_sources=tenant.counts.size)
    holdings = find_live_holdings(transaction.connection, tenant.number)
    return TenantDeletion(list(map(build_tenant_environment, holdings)), from_microseconds(purge_after))


def recover_tenant(transaction: RegistryTransaction, tenant_id: str) -> list[EnvironmentHolding]:
    """Cancel a tenant's deletion, and return the environments in which it owns data.

    Raises ``TenantNotFoundError`` or ``TenantNotDeletedError``.
    """
    tenant = require_existing_tenant(transaction.lock_tenant(tenant_id), tenant_id)
    if not tenant.is_deleted:
        raise TenantNotDeletedError(
            f"tenant {tenant_id!r} is not marked for deletion",
            hint="run `configdb-sync tenant list --recoverable` to see the deleted tenants",
        )
    _update_tenant(transaction, tenant, deleted=None, purge_after=None)
    transaction.add_audit_entry(tenant_id, "", "recover")
    return find_live_holdings(transaction.connection, tenant.number)


def find_expired_tenants(connection: Connection, time: int) -> dict[str, int]:
    """Find the tenants that can be purged at ``time``.

    The result maps each tenant ID to the length of its retention period in microseconds.
    """
    statement = (
        sa.select(TENANTS.c.id, (TENANTS.c.purge_after - TENANTS.c.deleted).label("retention"))
        .where(TENANTS.c.purge_after <= time)
        .order_by(TENANTS.c.purge_after)
        .limit(_PURGE_BATCH_SIZE)
    )
    return {row.id: row.retention for row in connection.execute(statement)}


def purge_tenant(transaction: RegistryTransaction, tenant_id: str) -> bool:
    """Permanently delete an expired tenant, and queue the deletion of its data sources in ConfigDB.

    Return False if the tenant is gone or has been recovered in the meantime.
    """
    tenant = transaction.lock_tenant(tenant_id)
    if tenant is None or tenant.purge_after is None or tenant.purge_after > transaction.time:
        return False
    connection = transaction.connection
    is_owned = RESOURCES.c.holding.in_(sa.select(HOLDINGS.c.number).where(HOLDINGS.c.tenant == tenant.number))
    rows = connection.execute(
        sa.select(RESOURCES.c.environment, RESOURCES.c.name, RESOURCES.c.definition)
        .where(is_owned, RESOURCES.c.definition.is_not(None))
        .order_by(RESOURCES.c.environment, RESOURCES.c.definition)
    )
    definitions_by_environment = group_pairs((row.environment, (row.definition, row.name)) for row in rows)
    for environment, definitions in definitions_by_environment.items():
        transaction.add_outbox_entry(environment, PURGE, {"tenant": tenant_id, "definitions": definitions})
    owned_resources = sa.select(RESOURCES.c.number).where(is_owned)
    connection.execute(
        sa.delete(FORMER_HOMES).where(
            sa.or_(FORMER_HOMES.c.tenant == tenant.number, FORMER_HOMES.c.resource.in_(owned_resources))
        )
    )
    connection.execute(sa.delete(TENANTS).where(TENANTS.c.number == tenant.number))
    transaction.add_audit_entry(tenant_id, "", "purge", data_sources=tenant.counts.size)
    return True
