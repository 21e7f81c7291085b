"""Locks that allow one sync per environment at a time.

A file lock excludes other processes on the same machine. The kernel releases it when its holder exits.

A *lease* excludes processes on other masters. It is a database row with an expiry time, which its holder renews
periodically. If the holder is known to have exited, the lease is taken over immediately.

A jump of the clock can make a live lease look expired, so two rules use only monotonic clocks. A process takes over an
expired lease only after it has seen no renewal for ``CONFIRM_SECONDS``. A holder starts new work only within
``CONFIRM_SECONDS`` of a renewal.
"""

import fcntl
import math
import os
import stat
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.basics.common.clock import Clock
from configdb_sync.errors import BusyError, ConfigDBSyncError, StateError
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.schema import LEASES, read_shared_time

LEASE_SECONDS = 60.0
"""The number of seconds after its last renewal at which a lease expires."""
CONFIRM_SECONDS = 5.0
"""The number of seconds for which a renewal excludes other holders, whatever the wall clock shows."""
RENEW_INTERVAL_SECONDS = 2.0
_LEASE_POLL_SECONDS = 1.0
_LOCK_POLL_SECONDS = 0.002
"""An API write holds the lock for a few dozen milliseconds, so a longer pause would leave it unused between writes."""
_ROLLOUT_LOCK_WAIT_SECONDS = 0.2
_SELECT_LEASES = sa.select(LEASES)
_LOCK_HINT = "choose another state directory with --state DIR"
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
    """The current holder of a lease, as stored in ``LEASES``, and the Unix time at which the row was read."""

    holder: str
    host: str
    until: float
    read_at: float = field(compare=False)

    def is_alive(self, margin: float = 0.0) -> bool:
        """Return whether the lease had more than ``margin`` seconds left when it was read."""
        # An expiry time that is too far in the future was written under a different clock.
        return self.read_at + margin < self.until <= self.read_at + LEASE_SECONDS


def read_leases(connection: Connection, clock: Clock) -> dict[str, LeaseHolder]:
    """Return the holders of all leases, including expired leases, keyed by the lease's name."""
    rows = connection.execute(_SELECT_LEASES).all()
    if not rows:
        return {}
    # Read the time last. Otherwise, a lease that was renewed in between would seem to come from a different clock.
    now = read_shared_time(connection, clock)
    return {row.name: LeaseHolder(row.holder, row.host, row.until, now) for row in rows}


@dataclass
class Lease:
    """A lock that is stored in the database, and expires unless its holder renews it.

    Attributes:
        name: The name of the locked resource.
        holder: The ID of this holder. For an environment's lease, this is a run ID.
        has_exited: A function that returns whether another holder on this host has exited.
    """

    database: Database
    name: str
    holder: str
    host: str
    clock: Clock
    has_exited: Callable[[str], bool] = lambda _: False
    _renewed_at: float = -math.inf
    _lost: bool = False
    _released: threading.Event = field(default_factory=threading.Event, repr=False)

    def check(self) -> None:
        """Raise ``BusyError`` if the lease may have been lost, in which case no new work must be started.

        If the background renewal is late, this method tries to renew the lease until the lease expires. Do not call it
        inside a write transaction.
        """
        reason, hint = "the lock could not be renewed in time", "check that the database is reachable, and try again"
        deadline = self._renewed_at + LEASE_SECONDS
        while not self._lost and (now := self.clock.monotonic()) < deadline:
            if now < self._renewed_at + CONFIRM_SECONDS:
                return
            try:
                self.renew()
            except ConfigDBSyncError as error:
                reason, hint = error.message, error.hint or hint
                self.clock.sleep(_LEASE_POLL_SECONDS)
        raise BusyError(f"this run lost its lock on {self.name}, because {reason}", hint=hint)

    def acquire(self, wait: float) -> None:
        """Acquire the lease like ``try_acquire``. On timeout, raise a ``BusyError`` that names the holder."""
        if (holder := self.try_acquire(wait)) is not None:
            raise _build_busy_error(self.name, wait, f"run {holder.holder} on {holder.host}")

    def try_acquire(self, wait: float = 0.0) -> LeaseHolder | None:
        """Wait up to ``wait`` seconds for the lease. Return None on success, and otherwise the current holder.

        An abandoned lease is taken over even if ``wait`` is 0, which takes up to ``CONFIRM_SECONDS`` longer.
        """
        deadline = self.clock.monotonic() + wait
        while (holder := self._claim()) is not None:
            if not holder.is_alive(margin=CONFIRM_SECONDS):
                self.clock.sleep(CONFIRM_SECONDS)
                holder = self._claim(stale_holder=holder)
            remaining_seconds = deadline - self.clock.monotonic()
            if holder is None or remaining_seconds <= 0:
                break
            self.clock.sleep(min(_LEASE_POLL_SECONDS, remaining_seconds))
        return holder

    def _claim(self, stale_holder: LeaseHolder | None = None) -> LeaseHolder | None:
        """Take the lease if it is free or its row still equals ``stale_holder``. Otherwise, return its holder."""
        started_at = self.clock.monotonic()

        def claim_if_available(connection: Connection) -> LeaseHolder | None:
            current = read_leases(connection, self.clock).get(self.name)
            if current is not None:
                if current != stale_holder and not (current.host == self.host and self.has_exited(current.holder)):
                    return current
                # If the row has changed since it was read, it stays. The INSERT then fails, and the claim is retried.
                connection.execute(
                    sa.delete(LEASES).filter_by(name=self.name, holder=current.holder, until=current.until)
                )
            until = read_shared_time(connection, self.clock) + LEASE_SECONDS
            connection.execute(
                sa.insert(LEASES).values(name=self.name, holder=self.holder, host=self.host, until=until)
            )
            return None

        current_holder = self.database.write(claim_if_available, retry_on_conflict=True)
        if current_holder is None:
            self._renewed_at = started_at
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
            self._renewed_at = started_at
        else:
            self._lost = True

    def release(self) -> None:
        """Release the lease."""
        self._released.set()
        statement = sa.delete(LEASES).where(self._build_own_row_filter())
        # The lease expires by itself, and an error must not hide the result of the work.
        with suppress(ConfigDBSyncError):
            self.database.execute(statement)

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
            # If renewals keep failing, check() stops the work before the lease can expire.
            with suppress(ConfigDBSyncError):
                self.renew()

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
    with acquire_file_lock(directory, environment_id, wait, clock) as descriptor:
        lease = Lease(database, format_lease_name(environment_id), holder, host, clock)
        _record_holder(descriptor, lease)
        lease.acquire(max(0.0, wait - (clock.monotonic() - started_at)))
        with lease.keep_alive():
            yield lease


@contextmanager
def lock_rollout(
    database: Database, directory: Path, environment_id: int, *, holder: str, host: str, clock: Clock
) -> Iterator[Lease]:
    """Hold the locks that allow only one rollout per environment at a time.

    These locks are separate from the locks of ``lock_environment``, because the plugin's stages must be able to sync
    during a rollout. Raises ``BusyError`` immediately if another rollout is running.
    """
    with ExitStack() as stack:
        try:
            # Wait briefly, because `is_rollout_locked` also acquires the file lock for a moment.
            descriptor = stack.enter_context(
                acquire_file_lock(directory, environment_id, _ROLLOUT_LOCK_WAIT_SECONDS, clock, prefix="rollout")
            )
            lease = Lease(database, _format_rollout_lease_name(environment_id), holder, host, clock)
            _record_holder(descriptor, lease)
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
    try:
        # Wait briefly, because a concurrent call of this function may hold the file lock for a moment.
        with acquire_file_lock(
            directory, environment_id, _ROLLOUT_LOCK_WAIT_SECONDS, clock, prefix="rollout"
        ) as descriptor:
            finished_holders = _read_holders(descriptor)
    except BusyError:
        return True
    leases = database.read(lambda connection: read_leases(connection, clock))
    current = leases.get(_format_rollout_lease_name(environment_id))
    if current is None or (current.host == host and current.holder in finished_holders):
        return False
    return current.is_alive()


def _format_rollout_lease_name(environment_id: int) -> str:
    return f"the rollout of {format_lease_name(environment_id)}"


@contextmanager
def acquire_file_lock(
    directory: Path, environment_id: int, wait: float, clock: Clock, *, prefix: str = "environment"
) -> Iterator[int]:
    """Hold an environment's file lock in the state directory, waiting up to ``wait`` seconds for it.

    Args:
        prefix: The prefix of the lock file's name.

    Yields:
        The lock file's descriptor.

    Raises:
        BusyError: The lock was not acquired in time.
        StateError: The lock file is unusable.
    """
    path = directory / f"{prefix}-{environment_id}.lock"
    with StateError.wrap(OSError, f"cannot use the lock {path}", hint=_LOCK_HINT):
        descriptor = os.open(path, os.O_CREAT | os.O_RDWR | os.O_CLOEXEC | os.O_NOFOLLOW | os.O_NONBLOCK, 0o600)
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
        yield descriptor
    finally:
        os.close(descriptor)


def _build_busy_error(lock_name: str, wait: float, holder: str = "another run") -> BusyError:
    return BusyError(
        f"{lock_name} is still locked by {holder} after {wait:.0f} s",
        hint="try again when that run has finished, or wait longer with --wait",
    )


def _read_holders(descriptor: int) -> list[str]:
    """Return the run IDs in a lock file. These runs have ended, because the caller now holds the file lock."""
    return os.pread(descriptor, _MAX_LOCK_FILE_BYTES, 0).decode("ascii", "replace").split()


def _record_holder(descriptor: int, lease: Lease) -> None:
    """Record a lease's holder in the lock file, and let the lease replace the file's earlier holders immediately.

    An earlier holder stays in the file for as long as its lease exists, however many attempts to replace it fail.
    """
    lease_holders = lease.database.read(lambda connection: set(connection.scalars(sa.select(LEASES.c.holder))))
    finished_holders = lease_holders.intersection(_read_holders(descriptor))
    lease.has_exited = finished_holders.__contains__
    text = "".join(f"{holder}\n" for holder in [*finished_holders, lease.holder]).encode("ascii", "replace")
    # The disk may be full. The record only saves the next holder from waiting for the lease to expire.
    with suppress(OSError):
        os.pwrite(descriptor, text, 0)
        os.ftruncate(descriptor, len(text))
