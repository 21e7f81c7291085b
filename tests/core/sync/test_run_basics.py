"""Component names, safety checks, the file lock, the circuit breaker and the exit codes of runs."""

import multiprocessing
import threading
import time
from datetime import UTC, datetime
from multiprocessing.synchronize import Event
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync import errors
from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.names import MAX_NAME_LENGTH, format_component_name
from configdb_sync.core.sync.decide.unsafe_changes import find_excessive_loss
from configdb_sync.core.sync.limits import CircuitBreaker
from configdb_sync.core.sync.plan import Digests, DocumentChange, FileAction
from configdb_sync.core.sync.report.outcome import get_run_exit_code
from configdb_sync.infrastructure.store.approvals import UnsafeChange, hash_unsafe_changes
from configdb_sync.infrastructure.store.lease import acquire_file_lock


@given(st.text(st.characters(exclude_characters="/"), min_size=1, max_size=255), st.integers(1, 10**9))
def test_component_names_are_limited_in_length_and_stable(tenant: str, environment_id: int) -> None:
    name = format_component_name(tenant, environment_id)
    assert len(name) <= MAX_NAME_LENGTH
    assert name == format_component_name(tenant, environment_id)
    if len(f"{tenant}/{environment_id}") <= MAX_NAME_LENGTH:
        assert name == f"{tenant}/{environment_id}"


def test_long_tenants_with_a_common_prefix_get_distinct_names() -> None:
    assert (
        format_component_name("x" * 200, 1)
        != format_component_name("x" * 201, 1)
        != format_component_name("x" * 201, 2)
    )


def test_losing_more_than_the_allowed_share_or_all_keys_is_excessive() -> None:
    before = {str(number): number for number in range(10)}
    half = {str(number): number for number in range(5)}
    assert find_excessive_loss(before, half, 0.5) == ()
    assert len(find_excessive_loss(before, {str(number): number for number in range(4)}, 0.5)) == 6
    assert len(find_excessive_loss(before, {}, 1.0)) == 10
    assert find_excessive_loss({}, {}, 0) == ()
    assert find_excessive_loss(before, before | {"new": 1}, 0) == ()


def test_unsafe_digest_identifies_the_set_of_changes() -> None:
    first = UnsafeChange("1", "astute", "astute.yaml", removed_keys=("a",), total_keys=1, before="x", after="y")
    second = UnsafeChange("2", "astute", "astute.yaml", removed_keys=("a",), total_keys=1, before="x", after="y")
    assert hash_unsafe_changes([first, second]) == hash_unsafe_changes([second, first])
    assert len({hash_unsafe_changes([first]), hash_unsafe_changes([second]), hash_unsafe_changes([first, second])}) == 3


def test_plan_digest_covers_the_file_and_the_stored_data_before_and_after_a_change():
    digests = Digests(file="f", stored="s", effective_before="e", values="v", target="t")
    change = DocumentChange("globals", "globals.yaml", False, (), FileAction.REPLACE, (), digests)
    # Another order would reject the plans that were reviewed before an upgrade.
    assert change.signature == ("globals", "globals.yaml", "replace", "f", "s", "e", "v", "t")


class FakeClock:
    def __init__(self) -> None:
        self.seconds = 0.0

    def now(self) -> datetime:
        return datetime(2026, 1, 1, tzinfo=UTC)

    def monotonic(self) -> float:
        return self.seconds

    def sleep(self, seconds: float) -> None:
        self.seconds += seconds


def test_second_run_waits_then_raises_busy(tmp_path: Path) -> None:
    clock, wait_seconds = FakeClock(), 30
    with acquire_file_lock(tmp_path, 1, 0, clock):
        with acquire_file_lock(tmp_path, 2, 0, clock):  # Another environment has its own lock.
            pass
        with pytest.raises(errors.BusyError, match="wait"), acquire_file_lock(tmp_path, 1, wait_seconds, clock):
            pass
    assert clock.seconds == pytest.approx(wait_seconds)
    with acquire_file_lock(tmp_path, 1, 0, clock):
        pass


def hold_lock(directory: Path, lock_acquired: Event) -> None:
    with acquire_file_lock(directory, 1, 0, SystemClock()):
        lock_acquired.set()
        time.sleep(600)


@pytest.mark.slow
def test_kernel_frees_the_lock_of_a_killed_run(tmp_path: Path) -> None:
    context = multiprocessing.get_context("spawn")
    lock_acquired = context.Event()
    process = context.Process(target=hold_lock, args=(tmp_path, lock_acquired))
    process.start()
    assert lock_acquired.wait(60)
    with pytest.raises(errors.BusyError), acquire_file_lock(tmp_path, 1, 0, SystemClock()):
        pass
    process.kill()
    process.join()
    with acquire_file_lock(tmp_path, 1, 30, SystemClock()):
        pass


def test_breaker_trips_after_three_consecutive_failures() -> None:
    breaker = CircuitBreaker(limit=3)
    error = errors.UnavailableError("unavailable")
    for _ in range(5):
        breaker.record_failure(error)
        breaker.record_failure(error)
        breaker.record_success()
    breaker.record_failure(errors.NotFoundError("no"))
    breaker.record_failure(error)
    breaker.record_failure(error)
    with pytest.raises(errors.UnavailableError):
        breaker.record_failure(error)
    with pytest.raises(errors.AccessError):
        CircuitBreaker().record_failure(errors.AccessError("refused"))


def test_breaker_is_thread_safe() -> None:
    """Nine threads record 900 failures. If none is lost, the hundredth after them trips the breaker."""
    breaker = CircuitBreaker(limit=1000)

    def record_failures() -> None:
        for _ in range(100):
            breaker.record_failure(errors.UnavailableError("x"))

    threads = [threading.Thread(target=record_failures) for _ in range(9)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    for _ in range(99):
        breaker.record_failure(errors.UnavailableError("x"))
    with pytest.raises(errors.UnavailableError):
        breaker.record_failure(errors.UnavailableError("x"))


NODE_ERRORS = [errors.DocumentError("a"), errors.UnsafeError("b"), errors.EnvironmentMismatchError("c")]


@pytest.mark.parametrize(
    ("problems", "successful_nodes", "code"),
    [
        ([], 1, ExitCode.OK),
        (NODE_ERRORS, 1, ExitCode.PARTIAL),
        ([errors.UnsafeError("b")], 0, ExitCode.UNSAFE),
        ([errors.EnvironmentMismatchError("c")] * 2, 0, ExitCode.ENVIRONMENT),
        ([errors.EnvironmentMismatchError("c")] * 2, 1, ExitCode.PARTIAL),
        ([*NODE_ERRORS, errors.UnexpectedResponseError("d")], 1, ExitCode.CONFIGDB),
        ([*NODE_ERRORS, errors.UnavailableError("d"), errors.AccessError("e")], 1, ExitCode.ACCESS),
    ],
)
def test_exit_code_follows_the_most_urgent_error(
    problems: list[errors.ConfigDBSyncError], successful_nodes: int, code: ExitCode
) -> None:
    assert get_run_exit_code(problems, successful_nodes=successful_nodes) is code
