"""ConfigDB follows the registry: changes add entries to the outbox, and one worker at a time handles them in order.

The service's worker also purges tenants that can't be recovered any more.
"""

from __future__ import annotations

import json
import logging
import os
import socket
import threading
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, ExitStack
from dataclasses import dataclass
from typing import Any

import sqlalchemy as sa

from configdb_sync.common import failpoints
from configdb_sync.common.clock import Clock, generate_message_id
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.errors import BusyError, ConfigDBSyncError, UnsupportedError
from configdb_sync.store import tenant_schema
from configdb_sync.store.lease import Lease, process_exists
from configdb_sync.tenants.reconcile import purge_definitions, read_desired_owners, reconcile_owners
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.rows import PURGE, build_change_info
from configdb_sync.web.errors import http_error

log = logging.getLogger(__name__)

OUTBOX = tenant_schema.OUTBOX
POLL_SECONDS, MAX_BACKOFF_SECONDS = 5.0, 60.0
"""Seconds between two looks at the outbox; after failures they grow to the second number."""
PURGE_DELAY_SECONDS = 900.0
"""Seconds, by the monotonic clock, for which a tenant must be seen as overdue before it is purged."""
MIN_PURGE_CHECKS = 3


@dataclass(frozen=True)
class OutboxResult:
    """The result of one entry: what was done, or why the entry stays."""

    environment: int
    actions: tuple[str, ...]
    failure: str | None = None


@dataclass
class Outbox:
    """Handles the entries of the outbox. Used by one thread at a time; others may have their own."""

    registry: Registry
    get_client: Callable[[], ConfigDBClient]
    clock: Clock

    def count_pending(self) -> int:
        """Return the number of entries."""
        statement = sa.select(sa.func.count()).select_from(OUTBOX)
        return self.registry.read(lambda connection: int(connection.execute(statement).scalar_one()))

    def process(self) -> list[OutboxResult]:
        """Handle all entries; one that fails stays, with its environment's later ones.

        Raises ``BusyError`` if another process handles them.
        """
        if not self.count_pending():
            return []
        host = socket.gethostname()
        holder = f"{host}/{os.getpid()}/{generate_message_id()}"
        lease = Lease(self.registry.database, "outbox", holder, host, self.clock, _has_exited, trust_expiry=True)
        other = lease.try_acquire()
        if other is not None:
            raise BusyError(f"{other.holder} is bringing ConfigDB in sync", hint="it will be done by that one")
        with lease.keep_alive():
            return self._process_entries(lease)

    def _process_entries(self, lease: Lease) -> list[OutboxResult]:
        done: list[OutboxResult] = []
        last, stuck = 0, set[int]()
        while True:
            following = sa.select(OUTBOX).where(OUTBOX.c.number > last, OUTBOX.c.environment.not_in(stuck))
            following = following.order_by(OUTBOX.c.number).limit(1)
            row = self.registry.read(lambda connection, query=following: connection.execute(query).first())  # type: ignore[misc]
            if row is None:
                return done
            last = row.number
            lease.check()
            found = self._process_entry(row)
            done.append(found)
            if found.failure is not None:
                stuck.add(row.environment)

    def _process_entry(self, row: Any) -> OutboxResult:
        actions: list[str] = []
        failure = None
        try:
            if row.kind == PURGE:
                actions = purge_definitions(self.get_client(), row.environment, json.loads(row.body), self.clock.now())
            else:
                actions = self.reconcile(row.environment)
        except UnsupportedError as error:
            # This server never will: the definitions stay usable where they are.
            actions = [f"left as it is: {error}"]
        except ConfigDBSyncError as error:
            failure = str(error)
        this = OUTBOX.c.number == row.number
        change = sa.update(OUTBOX).where(this).values(tries=OUTBOX.c.tries + 1, failure=failure)
        statement = sa.delete(OUTBOX).where(this) if failure is None else change
        self.registry.database.write(lambda connection: connection.execute(statement))
        failpoints.hit("outbox-done")
        return OutboxResult(row.environment, tuple(actions), failure)

    def reconcile(self, environment: int) -> list[str]:
        """Bring one environment in sync and return what was done; repeat while the registry changes."""
        done: list[str] = []
        while True:
            desired = self.registry.read(lambda connection: read_desired_owners(connection, environment))
            done += reconcile_owners(self.get_client(), desired)
            if self.registry.read(lambda connection: read_desired_owners(connection, environment)) == desired:
                return done

    def list_environments(self) -> list[int]:
        """Return all environments that the registry knows."""
        statement = (
            sa.select(tenant_schema.HOLDINGS.c.environment).distinct().order_by(tenant_schema.HOLDINGS.c.environment)
        )
        return self.registry.read(lambda connection: list(connection.scalars(statement)))


def _has_exited(holder: str) -> bool:
    return not process_exists(int(holder.rsplit("/", 2)[1]))


class LazyClient:
    """A client that is created when first needed. Thread-safe."""

    def __init__(self, make: Callable[[], AbstractContextManager[ConfigDBClient]]) -> None:
        self._connect = make
        self._stack = ExitStack()
        self._lock = threading.Lock()
        self._client: ConfigDBClient | None = None

    def __call__(self) -> ConfigDBClient:
        """Return the client. Raises what creating it raises."""
        with self._lock:
            if self._client is None:
                self._client = self._stack.enter_context(self._connect())
            return self._client

    def close(self) -> None:
        """Close its connections."""
        with self._lock:
            self._client = None
            self._stack.close()


class PurgeDelay:
    """Delays a purge, which is irrevocable, until the tenant was overdue for a while: a clock may be wrong at first.

    Used by one thread.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._observations: dict[str, tuple[float, int]] = {}

    def confirm(self, late: Mapping[str, int]) -> list[str]:
        """Return the names that were late at each of the last looks, including this one, for long enough.

        ``late``: for how long each could be recovered (microseconds); one that never could is returned at once.
        """
        now = self._clock.monotonic()
        seen = {name: self._observations.get(name, (now, 0)) for name in late}
        self._observations = {name: (first, looks + 1) for name, (first, looks) in seen.items()}
        return [
            name
            for name, (first, looks) in self._observations.items()
            if not late[name]
            or (looks >= MIN_PURGE_CHECKS and now - first >= min(PURGE_DELAY_SECONDS, late[name] / 1_000_000))
        ]


def purge_expired(
    registry: Registry, clock: Clock, actor: str, origin: str, delay: PurgeDelay | None = None
) -> list[str]:
    """Purge all tenants that can't be recovered any more; return them.

    ``lateness`` says which are certainly overdue; without it the clock decides.
    """
    purged: list[str] = []
    while True:
        change = build_change_info(clock, actor, origin)
        late = registry.find_expired(change.time)
        due = late if delay is None else delay.confirm(late)
        gone = [tenant for tenant in due if registry.purge(change, tenant)]
        if not gone:
            return purged
        purged += gone


class OutboxWorker:
    """A thread of the service. ``wake`` makes it look at once; it also looks periodically."""

    def __init__(self, registry: Registry, client: LazyClient, clock: Clock) -> None:
        self._registry = registry
        self._client = client
        self._clock = clock
        self._purge_delay = PurgeDelay(clock)
        self._outbox = Outbox(registry, client, clock)
        self._wake_event = threading.Event()
        threading.Thread(target=self._run, name="following", daemon=True).start()

    def wake(self) -> None:
        """Look at once: there is something to do."""
        self._wake_event.set()

    def check_movable(self) -> None:
        """Raise ``RefusalError``: 501 if this ConfigDB can't move definitions, 503 if that is unknown."""
        check_movable(self._client)

    def _run(self) -> None:
        pause = 0.0
        while True:
            self._wake_event.wait(pause)
            self._wake_event.clear()
            pause = POLL_SECONDS if self._poll() else min(max(pause, POLL_SECONDS) * 2, MAX_BACKOFF_SECONDS)

    def _poll(self) -> bool:
        """Handle what is due; return whether all of it succeeded."""
        try:
            purge_expired(self._registry, self._clock, "service", "service", self._purge_delay)
            done = self._outbox.process()
        except BusyError:
            return True
        except ConfigDBSyncError as error:
            log.warning("changes for ConfigDB wait: %s", error)
            return False
        except Exception:
            log.exception("a fault of the service's own")
            return False
        for one in done:
            if one.failure is not None:
                log.warning("changes of environment %d for ConfigDB wait: %s", one.environment, one.failure)
        return not any(one.failure for one in done)


def check_movable(client: Callable[[], ConfigDBClient]) -> None:
    """Raise ``RefusalError`` 501, 503 unless ConfigDB says now that it can move definitions."""
    try:
        # Asked each time: an earlier answer may be outdated.
        capabilities = client().probe_capabilities()
    except ConfigDBSyncError as error:
        raise http_error(503, "ConfigDB can't be asked now whether it can move", ("Retry-After", "5")) from error
    if not capabilities.supports_updates:
        raise http_error(
            501,
            "this ConfigDB (tuning-box 0.1.0) can't move resource definitions; nothing was moved:"
            " use the embedded server or a newer tuning-box",
        )
