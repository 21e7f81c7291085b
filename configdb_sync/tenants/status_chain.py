"""The chain of status drivers (S6, S7): asked on GET, not too often, within a deadline; differences are stored."""

from __future__ import annotations

import hashlib
import logging
import threading
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.common.clock import Clock
from configdb_sync.store import tenant_schema
from configdb_sync.store.database import Database
from configdb_sync.tenants import queries
from configdb_sync.tenants.ownership import StatusUpdate
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.queries import ResourceLocation
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.rows import Holding, Resource, StatusRow, Tenant, build_change_info, read_microseconds
from configdb_sync.tenants.status import truncate_details
from configdb_sync.tenants.status_drivers import GuardedDriver, StatusContext, StatusDriver
from configdb_sync.web.errors import HTTPError

log = logging.getLogger(__name__)

MAX_POLLED_DATA_SOURCES = 500
"""Data sources that one GET of an environment or tenant asks for; the others are reported by runs."""
SUSPEND_SECONDS = 30.0
"""Seconds for which a driver isn't asked after it failed or hung."""
_MAX_CACHED_PATHS = 100_000


class DriverChain:
    """Asks the drivers in order. Thread-safe. ``max_age``: seconds for which an answer is used again."""

    def __init__(self, registry: Registry, drivers: Mapping[str, StatusDriver], clock: Clock, max_age: float) -> None:
        self._registry = registry
        self._drivers = {name: GuardedDriver(driver) for name, driver in drivers.items()}
        self._clock = clock
        self._max_age = max_age
        self._throttle = PollThrottle(registry.database, clock)
        self._lock = threading.Lock()
        self._last_polls: dict[ResourcePath, tuple[float, bool]] = {}
        self._suspended_until: dict[str, float] = {}
        self.failures: Counter[str] = Counter()

    def refresh(self, place: ResourcePath) -> bool:
        """Update the stored status of a path; return False if ConfigDB was unavailable.

        Nothing is raised: failures are logged and counted, and the stored status stays valid (S7).
        """
        now = self._clock.monotonic()
        # Without the lock, which every request would wait for: reading a dictionary is atomic.
        known = self._last_polls.get(place)
        if known is not None and now - known[0] < self._max_age:
            return known[1]
        with self._lock:
            known = self._last_polls.get(place)
            if known is not None and now - known[0] < self._max_age:
                return known[1]
            if len(self._last_polls) >= _MAX_CACHED_PATHS:
                self._last_polls.clear()
            # Set before asking, so that only one of many concurrent GETs asks.
            self._last_polls[place] = (now, True if known is None else known[1])
        fresh, since = True, 0.0
        try:
            fresh, since = self._refresh_if_due(place)
        except HTTPError:
            pass  # it no longer exists; the GET itself reports that
        except Exception:
            log.exception("the status of tenant %r %s couldn't be brought up to date", place.tenant, place.relative)
            with self._lock:
                self.failures["chain"] += 1
        with self._lock:
            self._last_polls[place] = (now - since, fresh)
        return fresh

    def _refresh_if_due(self, place: ResourcePath) -> tuple[bool, float]:
        """Ask unless another process did recently; return whether all was available, and how many seconds ago."""
        if not self._max_age:
            return self._refresh(place), 0.0
        if place.environment is None:
            self._registry.get_tenant(place.tenant)  # a path that doesn't exist takes no turn
        else:
            self._registry.locate(place)
        turn = self._throttle.acquire(place, self._max_age)
        if not turn.is_acquired:
            return turn.is_fresh, turn.age
        fresh = self._refresh(place)
        if fresh is not turn.is_fresh:
            self._throttle.record_result(place, fresh=fresh)
        return fresh, 0.0

    def _refresh(self, place: ResourcePath) -> bool:
        if place.environment is None:
            tenant = self._registry.get_tenant(place.tenant)
            page = self._registry.read(
                lambda one: queries.list_tenant_resources(one, tenant.number, None, MAX_POLLED_DATA_SOURCES)
            )
            fresh = self._refresh_data_sources(place, page.items)
            return self._refresh_aggregate(place, self._registry.get_tenant(place.tenant), "tenant") and fresh
        _, found = self._registry.locate(place)
        if not isinstance(found, ResourceLocation):
            return True
        if found.resource is not None:
            return self._refresh_data_sources(place, [found.resource])
        number = found.holding.number
        page = self._registry.read(lambda one: queries.list_resources(one, number, None, MAX_POLLED_DATA_SOURCES))
        fresh = self._refresh_data_sources(place, page.items)
        _, found = self._registry.locate(place)
        return not isinstance(found, ResourceLocation) or (
            self._refresh_aggregate(place, found.holding, "environment") and fresh
        )

    def _refresh_data_sources(self, place: ResourcePath, sources: Sequence[Resource]) -> bool:
        before = []
        for source in sources:
            path = ResourcePath(place.tenant, source.environment, source.name)
            before.append(StatusContext(path, source.status, source.details, source.definition, source.run))
        answers, fresh = self._poll_drivers(before, "data_source")
        changed: dict[int, dict[str, StatusUpdate]] = defaultdict(dict)
        # Only over what was read: what a run reported meanwhile is newer.
        read: dict[int, dict[str, int]] = defaultdict(dict)
        for source, after in zip(sources, answers, strict=True):
            if (after.status, truncate_details(after.details)) != (source.status, source.details):
                changed[source.environment][source.name] = (after.status, after.details)
                read[source.environment][source.name] = source.version
        for environment, reports in changed.items():
            change = build_change_info(self._clock, "status drivers", "service")
            self._registry.set_status(change, environment, reports, only=read[environment])
        return fresh

    def _refresh_aggregate(self, place: ResourcePath, state: StatusRow, kind: str) -> bool:
        """Ask for a tenant or an environment itself, beyond what follows from its data sources."""
        before = StatusContext(place, state.status, state.details)
        (after,), fresh = self._poll_drivers([before], kind)
        if (after.status, truncate_details(after.details)) != (state.status, state.details):
            table = tenant_schema.TENANTS if isinstance(state, Tenant) else tenant_schema.HOLDINGS
            assert isinstance(state, (Tenant, Holding))
            values = {
                "status": after.status,
                "status_details": truncate_details(after.details),
                "version": table.c.version + 1,
                "tag": table.c.tag + int(after.status != state.status),
            }
            same = sa.and_(table.c.number == state.number, table.c.version == state.version)
            statement = sa.update(table).where(same).values(values)
            self._registry.database.write(lambda connection: connection.execute(statement))
        return fresh

    def _poll_drivers(self, contexts: Sequence[StatusContext], kind: str) -> tuple[Sequence[StatusContext], bool]:
        """Return the result of the chain, and whether ConfigDB was available."""
        fresh = True
        for name, driver in self._drivers.items():
            if not contexts:
                break
            if self._clock.monotonic() < self._suspended_until.get(name, 0.0):
                fresh = fresh and driver.local
                continue
            answers, fault = driver.poll(kind, contexts)
            if fault is not None:
                failed = contexts[min(len(answers), len(contexts) - 1)].path
                with self._lock:
                    self.failures[name] += 1
                self._suspended_until[name] = self._clock.monotonic() + SUSPEND_SECONDS
                fresh = fresh and driver.local
                where = f"tenant {failed.tenant!r} {failed.relative}".rstrip()
                log.warning(
                    "status driver %s failed for %s, isn't asked for %.0f s: %s", name, where, SUSPEND_SECONDS, fault
                )
            contexts = [*answers, *contexts[len(answers) :]]
        return contexts, fresh


_TURNS = tenant_schema.STATUS_POLLS
_MICROSECONDS_PER_SECOND = 1_000_000
_MAX_CLOCK_SKEW_MICROSECONDS = 60 * _MICROSECONDS_PER_SECOND
"""A time further ahead than clocks of masters differ was stored before a clock was set back."""
_PRUNE_SECONDS = 3600.0


@dataclass(frozen=True)
class PollTurn:
    """A turn to ask the drivers.

    ``mine``: this process is to ask now; else the answer is ``since`` seconds old. ``fresh``: whether all sources were
    available at the last question.
    """

    is_acquired: bool
    is_fresh: bool
    age: float = 0.0


@dataclass
class PollThrottle:
    """Lets one of all processes on a registry ask for a path, at most once in some seconds (S6). Thread-safe.

    The table has a row for each path that was asked for recently. Each process has its own memory in front of it
    (``Chain``), so that the registry, too, is asked once in these seconds.
    """

    database: Database
    clock: Clock
    _pruned_at: float = field(default=0.0, repr=False)

    def acquire(self, place: ResourcePath, max_age: float) -> PollTurn:
        """Return whose turn it is for a path; if it is this process's, record that it asks."""
        now, key = read_microseconds(self.clock), _hash_path(place)
        old = sa.or_(
            _TURNS.c.asked <= now - int(max_age * _MICROSECONDS_PER_SECOND),
            _TURNS.c.asked > now + _MAX_CLOCK_SKEW_MICROSECONDS,
        )
        statement = self.database.insert(_TURNS).values(place=key, asked=now)
        statement = statement.on_conflict_do_update(index_elements=["place"], set_={"asked": now}, where=old)
        self._prune(max(max_age, _PRUNE_SECONDS))

        def work(connection: Connection) -> PollTurn:
            given = connection.execute(statement.returning(_TURNS.c.fresh)).first()
            if given is not None:
                return PollTurn(is_acquired=True, is_fresh=bool(given.fresh))
            row = connection.execute(sa.select(_TURNS).where(_TURNS.c.place == key)).first()
            if row is None:
                return PollTurn(is_acquired=True, is_fresh=True)
            return PollTurn(
                is_acquired=False, is_fresh=bool(row.fresh), age=max(0.0, (now - row.asked) / _MICROSECONDS_PER_SECOND)
            )

        return self.database.write(work)

    def record_result(self, place: ResourcePath, *, fresh: bool) -> None:
        """Record whether all sources were available."""
        statement = sa.update(_TURNS).where(_TURNS.c.place == _hash_path(place)).values(fresh=fresh)
        self.database.write(lambda connection: connection.execute(statement))

    def _prune(self, kept: float) -> None:
        if self.clock.monotonic() - self._pruned_at < _PRUNE_SECONDS:
            return
        self._pruned_at = self.clock.monotonic()
        statement = sa.delete(_TURNS).where(
            _TURNS.c.asked < read_microseconds(self.clock) - int(kept * _MICROSECONDS_PER_SECOND)
        )
        self.database.write(lambda connection: connection.execute(statement))


def _hash_path(place: ResourcePath) -> str:
    return hashlib.sha256(place.url.encode("ascii")).hexdigest()
