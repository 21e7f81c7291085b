"""A run starts no step that it may not finish in time, and stops when the server is unavailable."""

import re

import pytest

from configdb_sync.basics.common.package import PACKAGE_DIRECTORY
from configdb_sync.core.sync.limits import LONG_STAGE_SECONDS, CircuitBreaker, Deadline
from configdb_sync.errors import BusyError, NodeError, OutOfTimeError, StateError
from tests.support.clocks import ManualClock


def test_deadline_without_a_limit_allows_every_step(clock: ManualClock) -> None:
    deadline = Deadline(clock)
    for _ in range(3):
        with deadline.time_step("node"):
            clock.sleep(1e6)
    assert deadline.clamp_wait(240) == 240
    assert deadline.hard_timeout is None


def test_step_is_rejected_if_it_may_exceed_the_limit(clock: ManualClock) -> None:
    """A step needs 1.5 times the longest earlier step of its kind, plus 5 seconds for the report."""
    deadline = Deadline(clock, 100)
    with deadline.time_step("node"):
        clock.sleep(30)
    with deadline.time_step("node"):
        clock.sleep(21)
    with pytest.raises(OutOfTimeError, match="100 s"), deadline.time_step("node"):
        raise AssertionError
    with deadline.time_step("upload"):
        clock.sleep(40)
    assert deadline.remaining_seconds == 9
    with pytest.raises(OutOfTimeError, match="run again"):
        deadline.check("upload")


def test_duration_of_a_failed_step_is_used_to_estimate_the_next(clock: ManualClock) -> None:
    deadline = Deadline(clock, 100)

    def run_failing_step() -> None:
        with deadline.time_step("node"):
            clock.sleep(60)
            raise KeyError

    with pytest.raises(KeyError):
        run_failing_step()
    with pytest.raises(OutOfTimeError):
        deadline.check("node")


def test_wait_is_shortened_to_leave_time_for_the_report(clock: ManualClock) -> None:
    reserve_seconds = 5
    deadline = Deadline(clock, 280)
    assert deadline.clamp_wait(600) == 280 - reserve_seconds
    clock.sleep(270)
    assert deadline.clamp_wait(600) == 5
    clock.sleep(20)
    assert deadline.clamp_wait(600) == 0
    assert deadline.hard_timeout == 0


def test_hard_timeout_precedes_the_limit(clock: ManualClock) -> None:
    """The margin is half of the reserve, which is 5 seconds or a tenth of a short limit."""
    assert Deadline(clock, 280).hard_timeout == 280 - 2.5
    assert Deadline(clock, 2).hard_timeout == pytest.approx(1.9)


def test_guard_is_called_before_each_step(clock: ManualClock) -> None:
    pending_errors: list[BusyError] = []

    def guard() -> None:
        if pending_errors:
            raise pending_errors[0]

    deadline = Deadline(clock, 100).with_guard(guard)
    deadline.check("node")
    assert deadline.remaining_seconds == 100
    pending_errors.append(BusyError("lost"))
    with pytest.raises(BusyError), deadline.time_step("node"):
        raise AssertionError


def test_stage_limit_is_just_below_the_timeout_of_its_task() -> None:
    manifest = (PACKAGE_DIRECTORY.parent / "deployment_scripts/stage.pp").read_text()
    [timeout] = map(int, re.findall(r"timeout +=> (\d+)", manifest))
    assert 0.9 * timeout < LONG_STAGE_SECONDS < timeout


def test_database_error_stops_the_run_at_once() -> None:
    """No file may be written without its record."""
    with pytest.raises(StateError):
        CircuitBreaker().record_failure(StateError("the disk is full", "free some space"))


def test_failure_that_does_not_stop_the_run_keeps_no_frame_alive() -> None:
    try:
        try:
            raise OSError
        except OSError as cause:
            raise NodeError("the disk is full") from cause
    except NodeError as error:
        failure = error
    CircuitBreaker().record_failure(failure)
    assert failure.__cause__ is not None
    assert (failure.__traceback__, failure.__cause__.__traceback__) == (None, None)
