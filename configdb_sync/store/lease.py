"""One at a time (U14): on this machine by a file lock, over all masters of a database by a lease.

The kernel frees a file lock when its holder ends.

A lease is a row that is renewed while its holder works. It is free once it has stood unchanged for as long as a lease
lasts, by the monotonic seconds of the one that waits for it: no clock can be wrong about that. A holder that is known
to have ended is not waited for.
"""

from __future__ import annotations

import fcntl
import os
import stat
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

import sqlalchemy as sa
from sqlalchemy import Connection
from sqlalchemy.exc import IntegrityError

from configdb_sync.common.clock import Clock
from configdb_sync.errors import BusyError, ConfigDBSyncError, StateError
from configdb_sync.store.database import Database
from configdb_sync.store.schema import LEASES, read_shared_time

LEASE_SECONDS = 60.0
"""Seconds after which the lease of a holder that no longer renews it is free. Its row holds the end of that time for
readers that don't wait."""
RENEW_INTERVAL_SECONDS = 15.0
_LEASE_POLL_SECONDS = 1.0
_LOCK_POLL_SECONDS = 0.2
_LOCK_HINT = "name another state directory with --state DIR"
_MAX_RECORDED_HOLDERS = 8
_MAX_LOCK_FILE_BYTES = 4096


def process_exists(pid: int) -> bool:
    """Return whether there is a process of this number on this machine."""
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    except PermissionError:
        return True
    return True


@dataclass(frozen=True)
class LeaseHolder:
    """Who has a lease: a row of ``LEASES``."""

    holder: str
    host: str
    until: float


@dataclass
class Lease:
    """The lease of one holder, such as a run by its identity. ``name`` says what is leased.

    ``ended`` tells of holders of this host that have ended. With ``by_clock`` a row whose time is over is free at
    once: for those who don't wait.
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
        """Raise ``BusyError`` if the lease may be another's by now: nothing new may then be begun."""
        if self._lost or self.clock.monotonic() >= self._valid_until:
            raise BusyError(
                f"this run lost its lock on {self.name}: it could not renew it in time",
                hint="see that the database can be reached, run again",
            )

    def acquire(self, wait: float) -> None:
        """Take the lease; wait at most ``wait`` seconds. Raises ``BusyError`` that names the run that holds it."""
        began = self.clock.monotonic()
        seen: tuple[LeaseHolder, float] | None = None
        while True:
            now = self.clock.monotonic()
            abandoned = seen[0] if seen is not None and now - seen[1] >= LEASE_SECONDS else None
            held = self.try_acquire(abandoned)
            if held is None:
                return
            if seen is None or held != seen[0]:
                seen = held, now
            left = began + wait - self.clock.monotonic()
            if left <= 0:
                raise _build_busy_error(self.name, wait, f"run {held.holder} on {held.host}")
            self.clock.sleep(min(_LEASE_POLL_SECONDS, left))

    def try_acquire(self, stale_holder: LeaseHolder | None = None) -> LeaseHolder | None:
        """Take the lease if it is free, or still as an ``abandoned`` one was; else return who holds it."""
        began = self.clock.monotonic()

        def work(connection: Connection) -> LeaseHolder | None:
            now = read_shared_time(connection, self.clock)
            mine = {"holder": self.holder, "host": self.host, "until": now + LEASE_SECONDS}
            row = connection.execute(
                sa.select(LEASES.c.holder, LEASES.c.host, LEASES.c.until).where(LEASES.c.name == self.name)
            ).first()
            if row is None:
                connection.execute(sa.insert(LEASES).values(name=self.name, **mine))
                return None
            held = LeaseHolder(*row)
            # One that ends later than any can was taken under another clock.
            late = self.trust_expiry and not now < held.until <= now + LEASE_SECONDS
            if late or held == stale_holder or (held.host == self.host and self.has_exited(held.holder)):
                unchanged = [LEASES.c[name] == value for name, value in vars(held).items()]
                here = sa.and_(LEASES.c.name == self.name, *unchanged)
                if connection.execute(sa.update(LEASES).where(here).values(mine)).rowcount:
                    return None
            return held

        try:
            held = self.database.write(work)
        except IntegrityError:
            held = LeaseHolder("unknown", "another master", 0.0)
        if held is None:
            self._valid_until = began + LEASE_SECONDS
        return held

    def renew(self) -> None:
        """Renew it; take note if it is another's by now."""
        began = self.clock.monotonic()

        def work(connection: Connection) -> int:
            until = read_shared_time(connection, self.clock) + LEASE_SECONDS
            return connection.execute(sa.update(LEASES).where(self._match_own_row()).values(until=until)).rowcount

        if self.database.write(work):
            self._valid_until = began + LEASE_SECONDS
        else:
            self._lost = True

    def release(self) -> None:
        """Give it back."""
        self._released.set()
        try:
            self.database.write(lambda connection: connection.execute(sa.delete(LEASES).where(self._match_own_row())))
        except ConfigDBSyncError:
            # It expires; what was done under it matters more.
            return

    @contextmanager
    def keep_alive(self) -> Iterator[None]:
        """Renew it from time to time, and give it back at the end. It was taken."""
        keeper = threading.Thread(target=self._renew_until_released, name="lease", daemon=True)
        keeper.start()
        try:
            yield
        finally:
            self.release()
            keeper.join()

    def _renew_until_released(self) -> None:
        while not self._released.wait(RENEW_INTERVAL_SECONDS) and not self._lost:
            try:
                self.renew()
            except ConfigDBSyncError:
                # ``check`` stops the work if this goes on until the lease may have expired.
                continue

    def _match_own_row(self) -> sa.ColumnElement[bool]:
        return sa.and_(LEASES.c.name == self.name, LEASES.c.holder == self.holder, LEASES.c.host == self.host)


def format_lease_name(environment: int) -> str:
    """Return the name of the lease of runs on an environment."""
    return f"environment {environment}"


@contextmanager
def lock_environment(
    database: Database, directory: Path, environment: int, *, holder: str, host: str, wait: float, clock: Clock
) -> Iterator[Lease]:
    """Hold an environment's file lock in the state ``directory``, and its lease. Everything that changes it must.

    Waits up to ``wait`` seconds for both together, then raises ``BusyError``.
    """
    started = clock.monotonic()
    with acquire_file_lock(directory, environment, wait, clock, holder) as finished_holders:
        lease = Lease(database, format_lease_name(environment), holder, host, clock, finished_holders.__contains__)
        lease.acquire(max(0.0, wait - (clock.monotonic() - started)))
        with lease.keep_alive():
            yield lease


@contextmanager
def acquire_file_lock(
    directory: Path, environment: int, wait: float, clock: Clock, run: str = ""
) -> Iterator[frozenset[str]]:
    """Hold the environment's lock in the state directory; wait at most ``wait`` seconds for it.

    Yields the identities of the last runs that held it before: whoever holds it knows that those are over. ``run``
    is the identity that later holders get. Raises ``BusyError`` if another run still holds it when the wait is
    over, ``StateError`` if the file can't be used.
    """
    path = directory / f"environment-{environment}.lock"
    try:
        handle = os.open(path, os.O_CREAT | os.O_RDWR | os.O_CLOEXEC | os.O_NOFOLLOW | os.O_NONBLOCK, 0o600)
    except OSError as error:
        raise StateError(f"the lock {path} can't be used: {error.strerror}", hint=_LOCK_HINT) from error
    try:
        if not stat.S_ISREG(os.fstat(handle).st_mode):
            raise StateError(f"the lock {path} can't be used: it is no file", hint="remove it")
        end = clock.monotonic() + wait
        while True:
            try:
                fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
                break
            except BlockingIOError:
                left = end - clock.monotonic()
                if left <= 0:
                    raise _build_busy_error(format_lease_name(environment), wait) from None
                clock.sleep(min(_LOCK_POLL_SECONDS, left))
            except OSError as error:
                raise StateError(f"the lock {path} can't be used: {error.strerror}", hint=_LOCK_HINT) from error
        yield frozenset(_record_holder(handle, run))
    finally:
        os.close(handle)


def _build_busy_error(name: str, wait: float, who: str = "another run") -> BusyError:
    return BusyError(
        f"{who} works on {name}, also after {wait:.0f} s",
        hint="wait until it is done and run again, or wait longer with --wait",
    )


def _record_holder(handle: int, run: str) -> list[str]:
    earlier = os.pread(handle, _MAX_LOCK_FILE_BYTES, 0).decode("ascii", "replace").split()[-_MAX_RECORDED_HOLDERS:]
    if run:
        text = "".join(f"{one}\n" for one in [*earlier, run]).encode("ascii", "replace")
        os.pwrite(handle, text, 0)
        os.ftruncate(handle, len(text))
    return earlier
