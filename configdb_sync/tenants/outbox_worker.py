"""Apply the tenant registry's changes to ConfigDB, and purge expired tenants.

Each registry change that affects ConfigDB adds an entry to the *outbox*, which is a queue in the state database. The
entries are applied in order, by one process at a time.
"""

import json
import logging
import os
import socket
import threading
from collections.abc import Callable, Collection, Mapping
from contextlib import AbstractContextManager, ExitStack
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Any

import sqlalchemy as sa

from configdb_sync.basics.common import failpoints
from configdb_sync.basics.common.clock import Clock, from_microseconds, generate_message_id, to_microseconds
from configdb_sync.basics.common.stages import Stage
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.server.schema import erase_deleted_documents
from configdb_sync.errors import BusyError, ConfigDBSyncError, SettingsError, UnsupportedError
from configdb_sync.infrastructure.store.erasure import erase_deleted_rows
from configdb_sync.infrastructure.store.lease import Lease, process_exists
from configdb_sync.infrastructure.store.runs import RunStore
from configdb_sync.infrastructure.store.tenant_schema import HOLDINGS, OUTBOX
from configdb_sync.tenants.errors import MoveUnsupportedError
from configdb_sync.tenants.reconcile import purge_definitions, read_desired_owners, reconcile_owners
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.results import OutboxResult
from configdb_sync.tenants.rows import (
    MICROSECONDS_PER_DAY,
    MICROSECONDS_PER_SECOND,
    PURGE,
    build_change_info,
    read_microseconds,
)

log = logging.getLogger(__name__)

POLL_SECONDS = 5.0
MAX_BACKOFF_SECONDS = 60.0
PURGE_DELAY_SECONDS = 900.0
"""The time that the service waits between noticing an expired tenant and purging it, on the monotonic clock."""
MIN_PURGE_CHECKS = 3
_MAX_DEPLOYMENT_TIME = timedelta(days=1)
"""How long a purge waits for a deployment's next stage, which never runs if the deployment has failed."""


@dataclass
class Outbox:
    """Applies the queued tenant changes (the outbox entries) to ConfigDB.

    This class is not thread-safe, so each thread needs a separate instance.

    Attributes:
        configdb_database_url: The URL of the embedded ConfigDB's database. If that database exists, a purge also erases
            the deleted rows from its files.
        lock_environment: Keeps syncs and other changes out of an environment while its data is purged.
        list_deleted_environments: Returns the IDs of the environments that were deleted in Fuel.
    """

    registry: Registry
    get_client: Callable[[], ConfigDBClient]
    clock: Clock
    configdb_database_url: str = field(repr=False)
    lock_environment: Callable[[int], AbstractContextManager[object]]
    list_deleted_environments: Callable[[], Collection[int]]

    def apply_pending(self) -> list[OutboxResult]:
        """Apply all queued changes to ConfigDB.

        A failed change remains in the queue and blocks later changes to the same environment. Raises ``BusyError`` if
        another process is already processing the queue.
        """
        if not self.registry.count_outbox_entries():
            return []
        host = socket.gethostname()
        holder = f"{host}/{os.getpid()}/{generate_message_id()}"
        lease = Lease(self.registry.database, "outbox", holder, host, self.clock, _has_lease_holder_exited)
        current_lease = lease.try_acquire()
        if current_lease is not None:
            raise BusyError(
                f"process {current_lease.holder} is already applying tenant changes to ConfigDB",
                hint="wait for that process to finish applying all pending changes",
            )
        with lease.keep_alive():
            return self._apply_entries(lease)

    def repair(self) -> list[OutboxResult]:
        """Apply all queued changes, and then fix any remaining differences between ConfigDB and the tenant registry."""
        results = self.apply_pending()
        failed_environments = {result.environment for result in results if result.failure is not None}
        for environment in self._list_environment_ids():
            if environment in failed_environments:
                continue
            try:
                results.append(OutboxResult(environment, tuple(self._reconcile_environment(environment))))
            except ConfigDBSyncError as error:
                results.append(OutboxResult(environment, (), str(error)))
        return results

    def _apply_entries(self, lease: Lease) -> list[OutboxResult]:
        """Apply the queued changes in order. If a change fails, skip the later changes to the same environment."""
        results: list[OutboxResult] = []
        blocked_environments: set[int] = set()
        last_number = 0
        while (row := self._find_next_entry(last_number, blocked_environments)) is not None:
            last_number = row.number
            lease.check()
            result = self._apply_entry(row)
            results.append(result)
            if result.failure is not None:
                blocked_environments.add(row.environment)
        return results

    def _find_next_entry(self, last_number: int, blocked_environments: set[int]) -> sa.Row[Any] | None:
        statement = (
            sa.select(OUTBOX)
            .where(OUTBOX.c.number > last_number, OUTBOX.c.environment.not_in(blocked_environments))
            .order_by(OUTBOX.c.number)
            .limit(1)
        )
        return self.registry.read(lambda connection: connection.execute(statement).first())

    def _apply_entry(self, row: sa.Row[Any]) -> OutboxResult:
        """Apply one outbox entry to ConfigDB. Delete the entry if that succeeds, and otherwise record the failure."""
        actions: list[str] = []
        failure = None
        try:
            if row.kind == PURGE:
                actions = self._purge(row.environment, json.loads(row.body))
            else:
                actions = self._reconcile_environment(row.environment)
        except UnsupportedError as error:
            # Retrying would not help, and the definitions remain usable where they are.
            actions = [f"skipped: {error}"]
        except ConfigDBSyncError as error:
            failure = str(error)
        is_this_entry = OUTBOX.c.number == row.number
        record_failure = sa.update(OUTBOX).where(is_this_entry).values(tries=OUTBOX.c.tries + 1, failure=failure)
        self.registry.database.execute(sa.delete(OUTBOX).where(is_this_entry) if failure is None else record_failure)
        failpoints.hit("outbox-done")
        return OutboxResult(row.environment, tuple(actions), failure)

    def _purge(self, environment_id: int, body: Mapping[str, Any]) -> list[str]:
        """Delete a tenant's data in an environment, erase it from the database files, and return the actions taken."""
        try:
            with self.lock_environment(environment_id):
                self._check_not_deploying(environment_id)
                actions = purge_definitions(
                    self.get_client(),
                    self.registry.database,
                    environment_id,
                    body,
                    self.clock.now(),
                    is_environment_deleted=environment_id in self.list_deleted_environments(),
                )
        except UnsupportedError:
            # The sync records have already been purged and this entry will not be retried, so erase the rows now.
            self._erase_deleted_rows()
            raise
        self._erase_deleted_rows()
        return actions

    def _check_not_deploying(self, environment_id: int) -> None:
        """Raise ``BusyError`` between the stages of a deployment.

        Otherwise, Fuel's tasks would combine the reverted values with values that they computed from the overrides.
        """
        for run in RunStore(self.registry.database, self.clock).list_recent(environment_id, limit=1):
            if (
                run.stage in {Stage.PRE.value, Stage.MAIN.value}
                and self.clock.now() - run.started < _MAX_DEPLOYMENT_TIME
            ):
                raise BusyError(
                    "the purge waits until Fuel has finished deploying the environment",
                    hint=f"if the deployment has failed, run `configdb-sync sync --env {environment_id}`",
                )

    def _erase_deleted_rows(self) -> None:
        hint = "run `configdb-sync tenant repair`"
        erase_deleted_rows(self.registry.database, hint)
        erase_deleted_documents(self.configdb_database_url, hint)

    def _reconcile_environment(self, environment_id: int) -> list[str]:
        """Update an environment's owners in ConfigDB to match the registry, and return the actions taken.

        The update is repeated if the registry changes while it runs.
        """
        actions: list[str] = []
        while True:
            owners = self.registry.read(lambda connection: read_desired_owners(connection, environment_id))
            actions += reconcile_owners(self.get_client(), owners)
            if self.registry.read(lambda connection: read_desired_owners(connection, environment_id)) == owners:
                return actions

    def _list_environment_ids(self) -> list[int]:
        statement = sa.select(HOLDINGS.c.environment).distinct().order_by(HOLDINGS.c.environment)
        return self.registry.read(lambda connection: list(connection.scalars(statement)))


def _has_lease_holder_exited(holder: str) -> bool:
    """Return whether the local process that holds a lease has exited. ``holder`` is ``host/pid/nonce``."""
    _host, pid, _nonce = holder.rsplit("/", 2)
    return not process_exists(int(pid))


class LazyClient:
    """A ConfigDB client that connects on first use. Thread-safe."""

    def __init__(self, connect: Callable[[], AbstractContextManager[ConfigDBClient]]) -> None:
        self._connect = connect
        self._stack = ExitStack()
        self._lock = threading.Lock()
        self._client: ConfigDBClient | None = None

    def __call__(self) -> ConfigDBClient:
        """Return the client, connecting if necessary."""
        with self._lock:
            if self._client is None:
                self._client = self._stack.enter_context(self._connect())
            return self._client


class PurgeDelay:
    """Delays purging a tenant until repeated checks confirm that its retention period is over. Not thread-safe.

    The delay is needed because a purge cannot be undone, and the system clock may be wrong shortly after boot.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._observations: dict[str, tuple[float, int]] = {}

    def confirm_expired(self, retention_by_tenant: Mapping[str, int]) -> list[str]:
        """Record the currently expired tenants, and return the IDs of the tenants whose purge delay has passed.

        ``retention_by_tenant`` maps each expired tenant's ID to its retention period in microseconds. There is no delay
        for a tenant whose retention period is 0.
        """
        now = self._clock.monotonic()
        previous_observations, self._observations = self._observations, {}
        confirmed_ids = []
        for tenant_id, retention in retention_by_tenant.items():
            first_seen, check_count = previous_observations.get(tenant_id, (now, 0))
            check_count += 1
            self._observations[tenant_id] = (first_seen, check_count)
            delay = min(PURGE_DELAY_SECONDS, retention / MICROSECONDS_PER_SECOND)
            if not retention or (check_count >= MIN_PURGE_CHECKS and now - first_seen >= delay):
                confirmed_ids.append(tenant_id)
        return confirmed_ids


def check_clock_before_purge(registry: Registry, clock: Clock) -> None:
    """Raise ``SettingsError`` if tenants are due to be purged but the system clock may be wrong.

    A clock that is ahead would end the retention period too early, and a purge cannot be undone. The operator must
    therefore confirm the time if the newest audit entry appears to be at least one day old.
    """
    now = read_microseconds(clock)
    tenant_ids = sorted(tenant_id for tenant_id, retention in registry.find_expired_tenants(now).items() if retention)
    newest_entries = registry.list_audit_entries(tenant_id=None, marker=None, limit=1).items
    last_change_time = to_microseconds(newest_entries[0].time) if newest_entries else now
    if tenant_ids and now - last_change_time >= MICROSECONDS_PER_DAY:
        raise SettingsError(
            f"purging {', '.join(map(repr, tenant_ids))} cannot be undone, so check the clock first: it shows"
            f" {from_microseconds(now):%Y-%m-%d %H:%M} UTC. If it is ahead, the retention period may not be over."
            f" The last change to a tenant was at {from_microseconds(last_change_time):%Y-%m-%d %H:%M} UTC",
            hint="if the clock is correct, pass `clock_is_right`",
        )


def purge_expired_tenants(
    registry: Registry, clock: Clock, actor: str, origin: str, delay: PurgeDelay | None = None
) -> list[str]:
    """Purge the tenants whose retention period is over, and return their IDs.

    If ``delay`` is None, the system clock is trusted and expired tenants are purged immediately.
    """
    purged_ids: list[str] = []
    while True:
        change = build_change_info(clock, actor, origin)
        retention_by_tenant = registry.find_expired_tenants(change.time)
        expired_ids = retention_by_tenant if delay is None else delay.confirm_expired(retention_by_tenant)
        newly_purged_ids = [tenant_id for tenant_id in expired_ids if registry.purge(change, tenant_id)]
        if not newly_purged_ids:
            return purged_ids
        purged_ids += newly_purged_ids


class OutboxWorker:
    """A background thread in the tenant service that purges expired tenants and applies queued changes to ConfigDB."""

    def __init__(self, outbox: Outbox) -> None:
        self._purge_delay = PurgeDelay(outbox.clock)
        self._outbox = outbox
        self._wake_event = threading.Event()
        threading.Thread(target=self._poll_forever, name="outbox", daemon=True).start()

    def wake(self) -> None:
        """Process the queued changes now instead of at the next poll."""
        self._wake_event.set()

    def _poll_forever(self) -> None:
        wait_seconds = 0.0
        while True:
            self._wake_event.wait(wait_seconds)
            self._wake_event.clear()
            wait_seconds = (
                POLL_SECONDS
                if self._purge_and_apply_outbox()
                else min(max(wait_seconds, POLL_SECONDS) * 2, MAX_BACKOFF_SECONDS)
            )

    def _purge_and_apply_outbox(self) -> bool:
        """Purge expired tenants and apply the queued changes. Return whether everything succeeded."""
        try:
            purge_expired_tenants(self._outbox.registry, self._outbox.clock, "service", "service", self._purge_delay)
            results = self._outbox.apply_pending()
        except BusyError:
            return True
        except ConfigDBSyncError as error:
            log.warning("tenant changes could not be applied to ConfigDB and will be retried: %s", error)
            return False
        except Exception:
            log.exception("unexpected error in the outbox worker")
            return False
        for result in results:
            if result.failure is not None:
                log.warning(
                    "tenant changes in environment %d failed and will be retried: %s",
                    result.environment,
                    result.failure,
                )
        return not any(result.failure for result in results)


def check_move_support(client: ConfigDBClient) -> None:
    """Raise ``MoveUnsupportedError`` if ConfigDB cannot move definitions, or ``ConfigDBError`` if it is unavailable."""
    # Probe every time: a cached result would hide an outage.
    capabilities = client.probe_capabilities()
    if not capabilities.supports_updates:
        raise MoveUnsupportedError(
            f"nothing was moved, because {capabilities.server_name} cannot move data sources",
            hint="use the embedded server or a newer tuning-box",
        )
