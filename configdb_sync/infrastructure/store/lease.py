"""Locks that allow one sync per environment at a time (U14).

A file lock excludes other processes on the same machine. The kernel releases it when its holder exits.

A *lease* excludes processes on other masters. It is a database row that its holder renews periodically. A waiting
process may take over the lease if the row has not changed for ``LEASE_SECONDS``. The process measures this period with
its monotonic clock, so incorrect system clocks do not matter. If the holder is known to have exited, the lease is taken
over immediately.
"""

from __future__ import annotations

import fcntl
import os
import stat
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

import sqlalchemy as sa
from sqlalchemy import Connection
from sqlalchemy.exc import IntegrityError

from configdb_sync.basics.common.clock import Clock
from configdb_sync.errors import BusyError, ConfigDBSyncError, StateError
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.schema import LEASES, read_shared_time

LEASE_SECONDS = 60.0
"""The number of seconds after its last renewal at which a lease expires.

The expiry time is also stored in the lease's row, for callers that cannot wait to see whether the lease is renewed.
"""
RENEW_INTERVAL_SECONDS = 15.0
_LEASE_POLL_SECONDS = 1.0
_LOCK_POLL_SECONDS = 0.2
_LOCK_HINT = "choose another state directory with --state DIR"
_MAX_RECORDED_HOLDERS = 8
_MAX_LOCK_FILE_BYTES = 4096


def process_exists(pid: int) -> bool:
    """Return whether a process with this ID exists on this machine."""
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    except PermissionError:
        return True
    return True


@dataclass(frozen=True)
class LeaseHolder:
    """The current holder of a lease, as stored in ``LEASES``."""

    holder: str
    host: str
    until: float


@dataclass
class Lease:
    """A lock that is stored in the database, and expires unless its holder renews it.

    Attributes:
        name: The name of the locked resource.
        holder: The ID of this holder. For an environment's lease, this is a run ID.
        has_exited: A function that returns whether another holder on this host has exited.
        trust_expiry: Whether to take over a lease immediately if its stored expiry time has passed. Normally, a caller
            waits to see whether the holder renews the lease. Set this if the caller cannot wait.
    """

    database: Database
    name: str
    holder: str
    host: str
    clock: Clock
    has_exited: Callable[[str], bool] = lambda _: False
    trust_expiry: bool = False
    _valid_until: float = 0.0
    _lost: bool = False
    _released: threading.Event = field(default_factory=threading.Event, repr=False)

    def check(self) -> None:
        """Raise ``BusyError`` if the lease may have been lost, in which case no new work must be started."""
        if self._lost or self.clock.monotonic() >= self._valid_until:
            raise BusyError(
                f"this run lost its lock on {self.name}, because the lock could not be renewed in time",
                hint="check that the database is reachable, and try again",
            )

    def acquire(self, wait: float) -> None:
        """Acquire the lease within ``wait`` seconds. On timeout, raise a ``BusyError`` that names the holder."""
        deadline = self.clock.monotonic() + wait
        last_holder: LeaseHolder | None = None
        unchanged_since = 0.0
        while True:
            now = self.clock.monotonic()
            holder = self.try_acquire(last_holder if now - unchanged_since >= LEASE_SECONDS else None)
            if holder is None:
                return
            if holder != last_holder:
                last_holder, unchanged_since = holder, now
            remaining_seconds = deadline - self.clock.monotonic()
            if remaining_seconds <= 0:
                raise _build_busy_error(self.name, wait, f"run {holder.holder} on {holder.host}")
            self.clock.sleep(min(_LEASE_POLL_SECONDS, remaining_seconds))

    def try_acquire(self, stale_holder: LeaseHolder | None = None) -> LeaseHolder | None:
        """Try to acquire the lease without waiting. Return None on success, and otherwise the current holder.

        To take over an abandoned lease, pass the holder that an earlier call returned as ``stale_holder``. The takeover
        succeeds if that holder has not renewed the lease in the meantime.
        """
        started_at = self.clock.monotonic()

        def claim_if_available(connection: Connection) -> LeaseHolder | None:
            now = read_shared_time(connection, self.clock)
            new_values = {"holder": self.holder, "host": self.host, "until": now + LEASE_SECONDS}
            row = connection.execute(
                sa.select(LEASES.c.holder, LEASES.c.host, LEASES.c.until).where(LEASES.c.name == self.name)
            ).first()
            if row is None:
                connection.execute(sa.insert(LEASES).values(name=self.name, **new_values))
                return None
            current_holder = LeaseHolder(*row)
            # An expiry time that is too far in the future was written under a different clock.
            is_expired = self.trust_expiry and not now < current_holder.until <= now + LEASE_SECONDS
            if (
                is_expired
                or current_holder == stale_holder
                or (current_holder.host == self.host and self.has_exited(current_holder.holder))
            ):
                conditions = [LEASES.c[name] == value for name, value in vars(current_holder).items()]
                is_unchanged = sa.and_(LEASES.c.name == self.name, *conditions)
                if connection.execute(sa.update(LEASES).where(is_unchanged).values(new_values)).rowcount:
                    return None
            return current_holder

        try:
            current_holder = self.database.write(claim_if_available)
        except IntegrityError:
            current_holder = LeaseHolder("unknown", "another master", 0.0)
        if current_holder is None:
            self._valid_until = started_at + LEASE_SECONDS
        return current_holder

    def renew(self) -> None:
        """Extend the lease. If another holder has taken it over, later calls to ``check`` raise ``BusyError``."""
        started_at = self.clock.monotonic()

        def extend_expiry(connection: Connection) -> int:
            until = read_shared_time(connection, self.clock) + LEASE_SECONDS
            return connection.execute(
                sa.update(LEASES).where(self._build_own_row_filter()).values(until=until)
            ).rowcount

        if self.database.write(extend_expiry):
            self._valid_until = started_at + LEASE_SECONDS
        else:
            self._lost = True

    def release(self) -> None:
        """Release the lease."""
        self._released.set()
        try:
            self.database.write(
                lambda connection: connection.execute(sa.delete(LEASES).where(self._build_own_row_filter()))
            )
        except ConfigDBSyncError:
            # The lease expires by itself, and this error must not hide the result of the work.
            return

    @contextmanager
    def keep_alive(self) -> Iterator[None]:
        """Renew the acquired lease in the background, and release it when the block ends."""
        renewal_thread = threading.Thread(target=self._renew_until_released, name="lease", daemon=True)
        renewal_thread.start()
        try:
            yield
        finally:
            self.release()
            renewal_thread.join()

    def _renew_until_released(self) -> None:
        while not self._released.wait(RENEW_INTERVAL_SECONDS) and not self._lost:
            try:
                self.renew()
            except ConfigDBSyncError:
                # If renewals keep failing, check() stops the work before the lease can expire.
                continue

    def _build_own_row_filter(self) -> sa.ColumnElement[bool]:
        return sa.and_(LEASES.c.name == self.name, LEASES.c.holder == self.holder, LEASES.c.host == self.host)


def format_lease_name(environment_id: int) -> str:
    """Return the name of an environment's lease."""
    return f"environment {environment_id}"


@contextmanager
def lock_environment(
    database: Database, directory: Path, environment_id: int, *, holder: str, host: str, wait: float, clock: Clock
) -> Iterator[Lease]:
    """Lock an environment for the duration of a ``with`` block.

    Every operation that changes the environment must use this function. It acquires a file lock to exclude local
    processes, and a database lease to exclude other masters.

    Waits up to ``wait`` seconds in total for the two locks, and then raises ``BusyError``.
    """
    started_at = clock.monotonic()
    with acquire_file_lock(directory, environment_id, wait, clock, holder) as finished_holders:
        lease = Lease(database, format_lease_name(environment_id), holder, host, clock, finished_holders.__contains__)
        lease.acquire(max(0.0, wait - (clock.monotonic() - started_at)))
        with lease.keep_alive():
            yield lease


@contextmanager
def lock_rollout(
    database: Database, directory: Path, environment_id: int, *, holder: str, host: str, clock: Clock
) -> Iterator[Lease]:
    """Hold the locks that allow only one rollout per environment at a time (U34).

    These locks are separate from the locks of ``lock_environment``, because the plugin's stages must be able to sync
    during a rollout. Raises ``BusyError`` immediately if another rollout is running.
    """
    with ExitStack() as stack:
        try:
            # Wait briefly, because `is_rollout_locked` also acquires the file lock for a moment.
            finished_holders = stack.enter_context(
                acquire_file_lock(directory, environment_id, _LOCK_POLL_SECONDS, clock, holder, prefix="rollout")
            )
            name = _format_rollout_lease_name(environment_id)
            lease = Lease(database, name, holder, host, clock, finished_holders.__contains__, trust_expiry=True)
            lease.acquire(0.0)
        except BusyError:
            raise BusyError(
                f"another rollout is deploying environment {environment_id}",
                hint="try again when it has finished; if a Fuel deployment has just ended, the plugin may still be"
                " checking the nodes in the background",
            ) from None
        with lease.keep_alive():
            yield lease


def is_rollout_locked(database: Database, directory: Path, environment_id: int, *, host: str, clock: Clock) -> bool:
    """Return whether a running process holds the environment's rollout lock.

    If the holder has died, this is detected immediately on the same machine, and within ``LEASE_SECONDS`` on other
    masters. Raises ``StateError`` if the lock cannot be checked.
    """
    query = sa.select(LEASES.c.holder, LEASES.c.host, LEASES.c.until)
    query = query.where(LEASES.c.name == _format_rollout_lease_name(environment_id))
    try:
        # Wait briefly, because a concurrent call of this function may hold the file lock for a moment.
        with acquire_file_lock(directory, environment_id, _LOCK_POLL_SECONDS, clock, prefix="rollout") as holders:
            finished_holders = holders
    except BusyError:
        return True
    row, now = database.read(
        lambda connection: (connection.execute(query).first(), read_shared_time(connection, clock))
    )
    if row is None or (row.host == host and row.holder in finished_holders):
        return False
    return bool(now < row.until <= now + LEASE_SECONDS)


def _format_rollout_lease_name(environment_id: int) -> str:
    return f"the rollout of {format_lease_name(environment_id)}"


@contextmanager
def acquire_file_lock(
    directory: Path, environment_id: int, wait: float, clock: Clock, run_id: str = "", *, prefix: str = "environment"
) -> Iterator[frozenset[str]]:
    """Hold an environment's file lock in the state directory, waiting up to ``wait`` seconds for it.

    Args:
        run_id: The holder ID to record in the lock file, where later holders can read it.
        prefix: The prefix of the lock file's name.

    Yields:
        The run IDs of the last few holders of this lock. These runs have ended, so the caller can immediately take over
            any database lease that they left behind.

    Raises:
        BusyError: The lock was not acquired in time.
        StateError: The lock file is unusable.
    """
    path = directory / f"{prefix}-{environment_id}.lock"
    try:
        descriptor = os.open(path, os.O_CREAT | os.O_RDWR | os.O_CLOEXEC | os.O_NOFOLLOW | os.O_NONBLOCK, 0o600)
    except OSError as error:
        raise StateError(f"cannot use the lock {path}: {error.strerror}", hint=_LOCK_HINT) from error
    try:
        if not stat.S_ISREG(os.fstat(descriptor).st_mode):
            raise StateError(f"cannot use the lock {path}: it is not a regular file", hint="remove that path")
        deadline = clock.monotonic() + wait
        while True:
            try:
                fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
                break
            except BlockingIOError:
                remaining_seconds = deadline - clock.monotonic()
                if remaining_seconds <= 0:
                    raise _build_busy_error(format_lease_name(environment_id), wait) from None
                clock.sleep(min(_LOCK_POLL_SECONDS, remaining_seconds))
            except OSError as error:
                raise StateError(f"cannot use the lock {path}: {error.strerror}", hint=_LOCK_HINT) from error
        yield frozenset(_record_holder(descriptor, run_id))
    finally:
        os.close(descriptor)


def _build_busy_error(lock_name: str, wait: float, holder: str = "another run") -> BusyError:
    return BusyError(
        f"{lock_name} is still locked by {holder} after {wait:.0f} s",
        hint="try again when that run has finished, or wait longer with --wait",
    )


def _record_holder(descriptor: int, run_id: str) -> list[str]:
    """Append a run ID to the lock file, and return the IDs of the most recent previous holders."""
    previous_holders = (
        os.pread(descriptor, _MAX_LOCK_FILE_BYTES, 0).decode("ascii", "replace").split()[-_MAX_RECORDED_HOLDERS:]
    )
    if run_id:
        text = "".join(f"{holder}\n" for holder in [*previous_holders, run_id]).encode("ascii", "replace")
        os.pwrite(descriptor, text, 0)
        os.ftruncate(descriptor, len(text))
    return previous_holders
