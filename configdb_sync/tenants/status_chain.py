"""Poll the status drivers in order, with throttling and deadlines, and store any status changes."""

import hashlib
import logging
import threading
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace

import sqlalchemy as sa
from cachetools import LRUCache
from sqlalchemy import Connection

from configdb_sync.basics.common.clock import Clock
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.tenant_schema import STATUS_POLLS
from configdb_sync.tenants.errors import RegistryUnavailableError, TenantError
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.rows import (
    MICROSECONDS_PER_SECOND,
    ChangeInfo,
    EnvironmentHolding,
    Resource,
    Tenant,
    build_change_info,
    read_microseconds,
)
from configdb_sync.tenants.status import list_worse_statuses, select_worst, truncate_details
from configdb_sync.tenants.status_drivers import GuardedDriver, StatusContext, StatusDriver

log = logging.getLogger(__name__)

MAX_POLLED_RESOURCES = 500
"""The maximum number of data sources that one request polls. The same limit applies to environments.

Resources beyond the limit keep the status that operations push.
"""
SUSPEND_SECONDS = 30.0
"""How long a driver is skipped after it failed or hung."""
_MAX_CACHED_PATHS = 100_000
_MAX_CLOCK_SKEW_MICROSECONDS = 60 * MICROSECONDS_PER_SECOND
"""How far in the future a stored poll time may be. A later time is ignored, because the clock was set back."""
_PRUNE_SECONDS = 3600.0


class DriverChain:
    """Polls the status drivers in order. Thread-safe.

    Each resource is polled at most once every ``max_age`` seconds. ``on_failure`` is called with the name of each
    driver that fails.
    """

    def __init__(
        self,
        registry: Registry,
        drivers: Mapping[str, StatusDriver],
        clock: Clock,
        max_age: float,
        on_failure: Callable[[str], None] = lambda _: None,
    ) -> None:
        self._registry = registry
        self._drivers = {name: GuardedDriver(driver) for name, driver in drivers.items()}
        self._clock = clock
        self._max_age = max_age
        self._on_failure = on_failure
        self._throttle = PollThrottle(registry.database, clock)
        self._lock = threading.Lock()
        self._last_polls: LRUCache[ResourcePath, tuple[float, bool]] = LRUCache(_MAX_CACHED_PATHS)
        self._suspended_until: dict[str, float] = {}

    def refresh(self, path: ResourcePath) -> bool:
        """Update the stored status of the resource at ``path``.

        Returns False if the status may be stale, because a remote driver or the database failed. This method never
        raises an exception. Failures are logged and counted, and the stored status is kept.
        """
        now = self._clock.monotonic()
        with self._lock:
            polled_at, was_fresh = self._last_polls.get(path, (None, True))
            if polled_at is not None and now - polled_at < self._max_age:
                return was_fresh
            # Claim the poll first, so that only one of several concurrent requests runs it.
            self._last_polls[path] = (now, was_fresh)
        is_fresh, age_seconds = True, 0.0
        try:
            is_fresh, age_seconds = self._refresh_if_due(path)
        except RegistryUnavailableError:
            is_fresh = False  # On a full disk, the stored status can still be read, but not updated.
        except TenantError:
            pass  # The caller reads the path next, and reports the error then.
        except Exception:
            log.exception("failed to refresh the status of tenant %r %s", path.tenant, path.relative)
            self._on_failure("chain")
        with self._lock:
            self._last_polls[path] = (now - age_seconds, is_fresh)
        return is_fresh

    def _refresh_if_due(self, path: ResourcePath) -> tuple[bool, float]:
        """Poll the status drivers for a path, unless another process has polled them recently.

        Return whether the latest poll succeeded, and its age in seconds.
        """
        if not self._max_age:
            return self._refresh_path(path), 0.0
        # Check that the path exists first, so that nonexistent paths do not add rows to the throttle table.
        if path.environment is None:
            self._registry.get_tenant(path.tenant)
        else:
            self._registry.locate(path)
        claim = self._throttle.acquire(path, self._max_age)
        if not claim.is_acquired:
            return claim.is_fresh, claim.age_seconds
        is_fresh = self._refresh_path(path)
        if is_fresh is not claim.is_fresh:
            self._throttle.record_result(path, is_fresh=is_fresh)
        return is_fresh, 0.0

    def _refresh_path(self, path: ResourcePath) -> bool:
        """Poll the status drivers for a resource and its children. Return whether all remote drivers responded."""
        registry = self._registry
        # Process data sources, then environments, then the tenant. Read each parent only after storing its children,
        # because storing them changes the parent's status and version.
        if path.environment is None:
            number = registry.get_tenant(path.tenant).number
            resources = registry.list_tenant_resources(number, None, MAX_POLLED_RESOURCES).items
            is_fresh = self._refresh_data_sources(path.tenant, resources)
            holdings = registry.list_holdings(number, None, MAX_POLLED_RESOURCES).items
            holdings_by_path = {replace(path, environment=holding.environment): holding for holding in holdings}
            is_fresh &= self._refresh_aggregates(holdings_by_path, "environment")
            return self._refresh_aggregates({path: registry.get_tenant(path.tenant)}, "tenant") and is_fresh
        location = registry.locate(path)
        if location.resource is not None:
            return self._refresh_data_sources(path.tenant, [location.resource])
        resources = registry.list_resources(location.holding.number, None, MAX_POLLED_RESOURCES).items
        is_fresh = self._refresh_data_sources(path.tenant, resources)
        return self._refresh_aggregates({path: registry.locate(path).holding}, "environment") and is_fresh

    def _refresh_data_sources(self, tenant_id: str, resources: Sequence[Resource]) -> bool:
        """Poll the drivers for data sources and store the changes. Return whether all remote drivers responded."""
        contexts = []
        for resource in resources:
            path = ResourcePath(tenant_id, resource.environment, resource.name)
            contexts.append(
                StatusContext(
                    path,
                    resource.status,
                    resource.details,
                    resource.definition,
                    resource.run,
                    resource.is_set_by_driver,
                )
            )
        results, is_fresh = self._poll_drivers(contexts, "data_source")
        changes_by_environment = defaultdict(list)
        for resource, stored, result in zip(resources, contexts, results, strict=True):
            if result.with_status(result.status, truncate_details(result.details)) != stored:
                changes_by_environment[resource.environment].append((resource, result))
        for environment, changes in changes_by_environment.items():
            self._registry.set_status(
                self._build_change_info(),
                environment,
                {resource.name: (result.status, result.details) for resource, result in changes},
                # Update only the rows that are unchanged since they were read. A sync may have stored a newer status.
                expected_versions={resource.name: resource.version for resource, _ in changes},
                decided_names={resource.name for resource, result in changes if not result.is_set_by_driver},
            )
        return is_fresh

    def _refresh_aggregates(self, rows: Mapping[ResourcePath, Tenant | EnvironmentHolding], resource_kind: str) -> bool:
        """Poll the drivers for a tenant or for environments, and store the changes."""
        contexts = [
            StatusContext(path, row.status, row.details, is_set_by_driver=row.is_set_by_driver)
            for path, row in rows.items()
        ]
        results, is_fresh = self._poll_drivers(contexts, resource_kind)
        for row, result in zip(rows.values(), results, strict=True):
            # A driver cannot give a parent a better status than its children have.
            derived = self._registry.derive_status(row)
            update = select_worst((result.status, truncate_details(result.details)), derived)
            by_driver = result.is_set_by_driver and update != derived
            if (*update, by_driver) != (row.status, row.details, row.is_set_by_driver):
                self._registry.set_aggregate_status(self._build_change_info(), row, update, by_driver=by_driver)
        return is_fresh

    def _build_change_info(self) -> ChangeInfo:
        return build_change_info(self._clock, "status drivers", "service")

    def _poll_drivers(
        self, stored_contexts: Sequence[StatusContext], resource_kind: str
    ) -> tuple[Sequence[StatusContext], bool]:
        """Pass the contexts through all drivers. Return the results, and whether all remote drivers responded."""
        contexts, is_fresh = list(stored_contexts), True
        if not contexts:
            return contexts, is_fresh
        fully_polled_count = len(contexts)
        for name, driver in self._drivers.items():
            if self._clock.monotonic() < self._suspended_until.get(name, 0.0):
                is_fresh, fully_polled_count = is_fresh and driver.local, 0
                continue
            results, failure = driver.poll(resource_kind, contexts)
            unpolled_contexts = contexts[len(results) :]
            if failure is not None:
                failed_context = unpolled_contexts[0] if unpolled_contexts else contexts[-1]
                self._suspend_driver(name, failed_context.path, failure)
                is_fresh = is_fresh and driver.local
            contexts = [*results, *unpolled_contexts]
            fully_polled_count = min(fully_polled_count, len(results))
        # If a driver did not respond for a resource, do not improve the stored status. That driver may be the one that
        # reported the problem.
        for index in range(fully_polled_count, len(contexts)):
            if stored_contexts[index].status in list_worse_statuses(contexts[index].status):
                contexts[index] = stored_contexts[index]
        return contexts, is_fresh

    def _suspend_driver(self, name: str, path: ResourcePath, failure: str) -> None:
        self._on_failure(name)
        self._suspended_until[name] = self._clock.monotonic() + SUSPEND_SECONDS
        subject = f"tenant {path.tenant!r} {path.relative}".rstrip()
        log.warning("status driver %s failed on %s (suspended for %.0f s): %s", name, subject, SUSPEND_SECONDS, failure)


@dataclass(frozen=True)
class PollClaim:
    """The result of asking for permission to poll a resource's status.

    Attributes:
        is_acquired: Whether this process may poll now.
        is_fresh: Whether all remote status drivers responded to the last poll.
        age_seconds: The time since the last poll, or 0 if this process may poll now.
    """

    is_acquired: bool
    is_fresh: bool
    age_seconds: float = 0.0


@dataclass
class PollThrottle:
    """Limits how often a resource's status is polled across all processes.

    The time of the last poll is stored in one database row per resource path. This class is thread-safe.
    """

    database: Database
    clock: Clock
    _pruned_at: float = field(default=0.0, repr=False)

    def acquire(self, path: ResourcePath, max_age: float) -> PollClaim:
        """Request permission to poll a resource's status.

        Permission is denied if any process polled the resource less than ``max_age`` seconds ago.
        """
        now, path_digest = read_microseconds(self.clock), _hash_path(path)
        is_due = sa.or_(
            STATUS_POLLS.c.polled_at <= now - int(max_age * MICROSECONDS_PER_SECOND),
            STATUS_POLLS.c.polled_at > now + _MAX_CLOCK_SKEW_MICROSECONDS,
        )
        upsert = (
            self.database.insert(STATUS_POLLS)
            .values({"path_digest": path_digest, "polled_at": now})
            .on_conflict_do_update(index_elements=["path_digest"], set_={"polled_at": now}, where=is_due)
            .returning(STATUS_POLLS.c.fresh)
        )
        self._delete_old_rows(max(max_age, _PRUNE_SECONDS))

        def claim_poll(connection: Connection) -> PollClaim:
            row = connection.execute(upsert).first()
            if row is not None:
                return PollClaim(is_acquired=True, is_fresh=row.fresh)
            row = connection.execute(sa.select(STATUS_POLLS).where(STATUS_POLLS.c.path_digest == path_digest)).first()
            if row is None:
                return PollClaim(is_acquired=True, is_fresh=True)
            age_seconds = max(0.0, (now - row.polled_at) / MICROSECONDS_PER_SECOND)
            return PollClaim(is_acquired=False, is_fresh=row.fresh, age_seconds=age_seconds)

        return self.database.write(claim_poll)

    def record_result(self, path: ResourcePath, *, is_fresh: bool) -> None:
        """Record whether all remote drivers responded."""
        statement = sa.update(STATUS_POLLS).where(STATUS_POLLS.c.path_digest == _hash_path(path)).values(fresh=is_fresh)
        self.database.execute(statement)

    def _delete_old_rows(self, max_age: float) -> None:
        """Delete the rows of paths that have not been polled for ``max_age`` seconds. Runs at most once per hour."""
        if self.clock.monotonic() - self._pruned_at < _PRUNE_SECONDS:
            return
        self._pruned_at = self.clock.monotonic()
        cutoff = read_microseconds(self.clock) - int(max_age * MICROSECONDS_PER_SECOND)
        self.database.execute(sa.delete(STATUS_POLLS).where(STATUS_POLLS.c.polled_at < cutoff))


def _hash_path(path: ResourcePath) -> str:
    return hashlib.sha256(f"{path.tenant}/{path.relative}".encode()).hexdigest()
