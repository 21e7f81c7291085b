"""Masters that share a database run one at a time in each environment, and abandoned leases end."""

from collections.abc import Callable, Collection
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from pathlib import Path
from unittest import mock

import pytest
from sqlalchemy import Connection

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.errors import BusyError, StateError
from configdb_sync.infrastructure.store import lease as lease_module
from configdb_sync.infrastructure.store.bootstrap import open_store
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.lease import (
    CONFIRM_SECONDS,
    LEASE_SECONDS,
    Lease,
    format_lease_name,
    is_rollout_locked,
    lock_environment,
    lock_rollout,
)
from configdb_sync.infrastructure.store.schema import LEASES
from tests.support.clocks import ManualClock


def create_lease(
    database: Database,
    clock: ManualClock,
    run_id: str,
    host: str = "one",
    environment_id: int = 5,
    exited_run_ids: Collection[str] = (),
) -> Lease:
    return Lease(database, format_lease_name(environment_id), run_id, host, clock, exited_run_ids.__contains__)


@pytest.fixture
def database(store_database: Database, monkeypatch: pytest.MonkeyPatch) -> Database:
    """A database whose leases follow the test's clock."""
    monkeypatch.setattr(lease_module, "read_shared_time", lambda _, clock: clock.now().timestamp())
    return store_database


def test_second_master_waits_and_the_error_names_the_holder(database: Database, clock: ManualClock) -> None:
    lease = create_lease(database, clock, "req-1")
    lease.acquire(wait=0)
    with lease.keep_alive():
        with pytest.raises(BusyError, match="run req-1 on one"):
            create_lease(database, clock, "req-2", host="two").acquire(wait=30)
        assert clock.elapsed == pytest.approx(30)
        create_lease(database, clock, "req-3", environment_id=6).acquire(wait=0)
    create_lease(database, clock, "req-2", host="two").acquire(wait=0)


def test_lease_of_a_dead_master_expires(database: Database, clock: ManualClock) -> None:
    old_lease = create_lease(database, clock, "req-1")
    old_lease.acquire(wait=0)
    create_lease(database, clock, "req-2", host="two").acquire(wait=LEASE_SECONDS + 1)
    assert clock.elapsed == pytest.approx(LEASE_SECONDS)
    with pytest.raises(BusyError, match="lost its lock"):
        old_lease.check()
    old_lease.renew()
    with pytest.raises(BusyError, match="lost its lock"):
        old_lease.check()
    old_lease.release()
    with pytest.raises(BusyError, match="req-2"):
        create_lease(database, clock, "req-3").acquire(wait=0)


def test_renewed_lease_does_not_expire(database: Database, clock: ManualClock) -> None:
    lease = create_lease(database, clock, "req-1")
    lease.acquire(wait=0)
    for _ in range(5):
        clock.sleep(LEASE_SECONDS - 1)
        lease.check()
        lease.renew()
    clock.sleep(LEASE_SECONDS - 1)
    lease.check()
    with pytest.raises(BusyError):
        create_lease(database, clock, "req-2").acquire(wait=0)


def test_exited_run_on_the_same_host_is_not_waited_for(database: Database, clock: ManualClock) -> None:
    create_lease(database, clock, "req-1").acquire(wait=0)
    with pytest.raises(BusyError):
        create_lease(database, clock, "req-2", host="two", exited_run_ids={"req-1"}).acquire(wait=0)
    create_lease(database, clock, "req-3", exited_run_ids={"req-1"}).acquire(wait=0)
    assert clock.elapsed == 0


def test_only_one_concurrent_caller_acquires_the_lease(store_url: str) -> None:
    def try_acquire(number: int) -> bool:
        with closing(open_store(store_url)) as database:
            try:
                Lease(database, "environment 5", f"req-{number}", f"host-{number}", SystemClock()).acquire(wait=0)
            except BusyError:
                return False
            return True

    with ThreadPoolExecutor(8) as pool:
        assert sum(pool.map(try_acquire, range(8))) == 1


def test_keep_alive_renews_and_releases(store_database: Database, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lease_module, "RENEW_INTERVAL_SECONDS", 0.01)
    lease = Lease(store_database, "environment 5", "req-1", "one", SystemClock())

    def read_expiry() -> float:
        row = store_database.read(lambda connection: connection.execute(LEASES.select()).one())
        return float(row.until)

    lease.acquire(wait=0)
    with lease.keep_alive():
        first_expiry = read_expiry()
        deadline = SystemClock().monotonic() + 60
        while read_expiry() == first_expiry and SystemClock().monotonic() < deadline:
            SystemClock().sleep(0.01)
        assert read_expiry() > first_expiry
    assert store_database.read(lambda connection: connection.execute(LEASES.select()).all()) == []


def shift_wall_clock(monkeypatch: pytest.MonkeyPatch, seconds: float) -> None:
    monkeypatch.setattr(lease_module, "read_shared_time", lambda _, clock: clock.now().timestamp() + seconds)


@pytest.mark.parametrize("days", [-31, 31])
def test_clock_jump_does_not_take_the_lease_from_a_live_holder(
    database: Database, clock: ManualClock, monkeypatch: pytest.MonkeyPatch, days: int
) -> None:
    lease = create_lease(database, clock, "req-1")
    lease.acquire(wait=0)
    shift_wall_clock(monkeypatch, days * 86400)

    def sleep_while_holder_renews(seconds: float) -> None:
        clock.advance(seconds)
        if seconds > lease_module.RENEW_INTERVAL_SECONDS:
            lease.renew()

    monkeypatch.setattr(clock, "sleep", sleep_while_holder_renews)
    with pytest.raises(BusyError, match="req-1"):
        create_lease(database, clock, "req-2", host="two").acquire(wait=0)
    lease.check()


@pytest.mark.parametrize("days", [-31, 31])
def test_holder_that_stalls_during_a_clock_jump_starts_no_more_work(
    database: Database, clock: ManualClock, monkeypatch: pytest.MonkeyPatch, days: int
) -> None:
    lease = create_lease(database, clock, "req-1")
    lease.acquire(wait=0)
    shift_wall_clock(monkeypatch, days * 86400)
    create_lease(database, clock, "req-2", host="two").acquire(wait=0)
    with (
        mock.patch.object(database, "write", side_effect=StateError("unreachable", "retry")),
        pytest.raises(BusyError, match="unreachable"),
    ):
        lease.check()
    with pytest.raises(BusyError, match="lost its lock"):
        lease.check()


@pytest.mark.parametrize("outage_seconds", [CONFIRM_SECONDS + 3, LEASE_SECONDS - 3])
def test_holder_waits_for_the_database_until_its_lease_expires(
    database: Database, clock: ManualClock, outage_seconds: float
) -> None:
    lease, write = create_lease(database, clock, "req-1"), database.write
    lease.acquire(wait=0)

    def write_after_outage(callback: Callable[[Connection], object]) -> object:
        if clock.elapsed < outage_seconds:
            raise StateError("the disk is full", "free some space")
        return write(callback)

    clock.advance(CONFIRM_SECONDS)
    with mock.patch.object(database, "write", write_after_outage):
        lease.check()
    assert clock.elapsed == pytest.approx(outage_seconds)


def test_caller_that_cannot_wait_takes_over_an_abandoned_lease(
    database: Database, clock: ManualClock, tmp_path: Path
) -> None:
    create_lease(database, clock, "req-1").acquire(wait=0)
    clock.advance(LEASE_SECONDS - CONFIRM_SECONDS)
    with lock_environment(database, tmp_path, 5, holder="req-2", host="two", wait=0, clock=clock):
        assert clock.elapsed == pytest.approx(LEASE_SECONDS)


def test_failed_attempts_do_not_delay_the_takeover_on_the_same_host(
    database: Database, clock: ManualClock, tmp_path: Path
) -> None:
    lock = partial(lock_environment, database, tmp_path, 5, host="one", wait=0, clock=clock)
    with mock.patch.object(Lease, "release", lambda lease: lease._released.set()), lock(holder="req-first"):
        pass
    with mock.patch.object(database, "write", side_effect=StateError("full", "free space")):
        for number in range(20):
            with pytest.raises(StateError), lock(holder=f"req-{number}"):
                pass
    with lock(holder="req-last"):
        assert clock.elapsed == 0


def test_lease_that_is_renewed_while_it_is_read_is_alive(
    database: Database, clock: ManualClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    lease = create_lease(database, clock, "req-1")
    lease.acquire(wait=0)

    def read_time_and_renew(*_: object) -> float:
        shift_wall_clock(monkeypatch, 0.05)
        lease.renew()
        return clock.now().timestamp()

    monkeypatch.setattr(lease_module, "read_shared_time", read_time_and_renew)
    assert database.read(lambda connection: lease_module.read_leases(connection, clock))[lease.name].is_alive()


def test_rollout_is_locked_only_while_its_process_holds_the_lock(
    database: Database, clock: ManualClock, tmp_path: Path
) -> None:
    is_locked = partial(is_rollout_locked, database, tmp_path, 5, host="one", clock=clock)
    # A process that is killed leaves its lease behind.
    with mock.patch.object(Lease, "release", lambda lease: lease._released.set()):
        with lock_rollout(database, tmp_path, 5, holder="req-1", host="one", clock=clock):
            assert is_locked()
        assert not is_locked()


def test_rollout_of_another_master_is_locked_until_its_lease_expires(
    database: Database, clock: ManualClock, tmp_path: Path
) -> None:
    (tmp_path / "two").mkdir()
    is_locked = partial(is_rollout_locked, database, tmp_path / "two", 5, host="two", clock=clock)
    with lock_rollout(database, tmp_path, 5, holder="req-1", host="one", clock=clock):
        assert is_locked()
        clock.advance(LEASE_SECONDS)
        assert not is_locked()
