"""A request to stop leaves no batch open, and any other exit says what is still open."""

import itertools
import os
import signal
from collections.abc import Callable
from pathlib import Path
from unittest import mock

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.core.deploy.execute.fuel_transactions import FuelTransactions
from configdb_sync.core.deploy.interruption import Interruption, RolloutInterruptedError
from configdb_sync.core.deploy.report import RolloutReport, ServiceStoppedError
from configdb_sync.core.deploy.verify.health import HealthMonitor
from configdb_sync.core.deploy.verify.probe import CommandProbe
from configdb_sync.core.deploy.verify.stability import SETTLE_SECONDS
from configdb_sync.errors import NailgunError
from tests.core.deploy.memory_cloud import BAD, OPTION, SERVICE, MemoryCloud, open_memory_cloud
from tests.support import processes


def deploy_and_interrupt(
    cloud: MemoryCloud, is_due: Callable[[], bool], *, roll_back: bool = True, check: str | None = None
) -> RolloutReport:
    """Ask a rollout to stop during the first of its waits in which a condition holds."""
    interruption, sleep = Interruption(), cloud.clock.sleep

    def sleep_and_interrupt(seconds: float) -> None:
        sleep(seconds)
        if is_due():
            interruption.request("a test", roll_back=roll_back)

    with mock.patch.object(cloud.clock, "sleep", sleep_and_interrupt):
        return cloud.deploy(interruption=interruption, check=check)


class TestDirectBatch:
    def test_is_rolled_back_without_waiting_for_its_service(self, controllers: MemoryCloud) -> None:
        controllers.override(OPTION, BAD, "123")
        report = deploy_and_interrupt(controllers, lambda: "down" in controllers.list_values())
        assert (list(map(type, report.errors)), report.rolled_back_ids) == ([RolloutInterruptedError], ("1",))
        assert (controllers.list_values(), report.still_open) == ([None] * 3, ())
        assert controllers.clock.elapsed < 3 * SETTLE_SECONDS
        assert "history undo 1" in str(report.way_back)
        assert "to continue" not in str(report.errors[0])

    @pytest.mark.parametrize(
        ("value", "error_type", "first_value"), [(60, RolloutInterruptedError, 60), (BAD, ServiceStoppedError, None)]
    )
    def test_gets_its_verdict_if_no_rollback_was_asked_for(
        self, controllers: MemoryCloud, value: object, error_type: type[Exception], first_value: int | None
    ) -> None:
        controllers.override(OPTION, value, "123")
        report = deploy_and_interrupt(controllers, lambda: controllers.list_values()[0] is not None, roll_back=False)
        assert (list(map(type, report.errors)), controllers.list_values()) == ([error_type], [first_value, None, None])

    def test_rollback_is_resumed_after_a_kill(self, computes: MemoryCloud) -> None:
        computes.override(OPTION, 60, "1")
        killed = mock.patch(
            "configdb_sync.core.deploy.execute.direct_batches._restore_lines", side_effect=KeyboardInterrupt
        )
        with killed, pytest.raises(KeyboardInterrupt) as raised:
            deploy_and_interrupt(computes, lambda: computes.list_values()[0] == 60)
        assert "the rollback of a batch was not finished" in raised.value.__notes__[0]
        assert (computes.deploy().rolled_back_ids, computes.list_values()) == (("1",), [None] * 3)

    def test_operators_command_is_killed_and_does_not_count_as_failed(
        self, computes: MemoryCloud, tmp_path: Path
    ) -> None:
        class WhenStarted(Interruption):
            def check_rollback(self) -> None:
                if started.exists():
                    self.request("a test")
                super().check_rollback()

        started = tmp_path / "started"
        computes.override(OPTION, 60, "1")
        command = f"[ -e {started} ] || {{ touch {started}; sleep 600; }}"
        report = computes.deploy(check=command, interruption=WhenStarted())
        assert (list(map(type, report.errors)), report.rolled_back_ids) == ([RolloutInterruptedError], ("1",))
        assert computes.journal.stopped_services == {}


def test_tasks_are_followed_and_checked_and_no_later_batch_starts(computes: MemoryCloud) -> None:
    interruption = Interruption()
    computes.override("workers", 9, "123")
    computes.engine.actions["update_hosts"] = lambda _: interruption.request("a test")
    report = computes.deploy(interruption=interruption)
    assert (report.exit_code, report.deployed_ids, report.unstarted_ids) == (ExitCode.PARTIAL, ("1",), ["2", "3"])
    assert (computes.journal.open_batch, computes.read_hiera("2")) == (None, 2)


def test_request_before_the_question_changes_nothing(computes: MemoryCloud) -> None:
    computes.override("workers", 9, "1")
    with pytest.raises(RolloutInterruptedError):
        computes.deploy(interruption=Interruption("a test"), confirm=lambda _: pytest.fail("it has asked"))


def test_request_while_the_baseline_is_taken_starts_no_task(computes: MemoryCloud) -> None:
    computes.nodes["1"].age = 0
    computes.override("workers", 9, "1")
    deploy_and_interrupt(computes, lambda: True)
    assert (computes.engine.starts, computes.journal.open_batch) == ([], None)


@pytest.mark.sample(
    "nova.conf:DEFAULT/timeout-60-False", "nova.conf:DEFAULT/timeout-bad-True", "workers-60-True", "workers-bad-False"
)
@pytest.mark.slow
@pytest.mark.parametrize("roll_back", [False, True])
@pytest.mark.parametrize("value", [60, BAD])
@pytest.mark.parametrize("key", [OPTION, "workers"])
def test_request_at_any_call_to_a_node_leaves_no_batch_open(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, key: str, value: object, roll_back: bool
) -> None:
    monkeypatch.setattr(
        "configdb_sync.core.deploy.verify.health.PAUSE_SECONDS", SETTLE_SECONDS
    )  # Samples are all alike.
    for count in itertools.count(1):
        (tmp_path / str(count)).mkdir()
        with open_memory_cloud(tmp_path / str(count), "compute") as cloud:
            cloud.override(key, value, "1")
            interruption = cloud.interrupt_at_call(count, roll_back=roll_back)
            try:
                report = cloud.deploy(interruption=interruption)
            except RolloutInterruptedError:  # The call preceded the question.
                assert (cloud.journal.open_batch, cloud.tracker.list_keys()) == (None, {})
                continue
            assert cloud.journal.open_batch is None
            is_down = SERVICE not in cloud.nodes["1"].processes
            assert is_down == bool(report.still_open)
            assert not is_down or key == "workers"
            assert (report.exit_code is ExitCode.OK) == (cloud.list_undeployed() == "" and value != BAD)
        if interruption.cause is None:
            break


class TestStillOpen:
    @pytest.mark.parametrize(("key", "text"), [(OPTION, "neither checked nor rolled back"), ("workers", "transaction")])
    @pytest.mark.parametrize("error_type", [KeyboardInterrupt, BrokenPipeError])
    def test_is_noted_on_any_exception(
        self, computes: MemoryCloud, key: str, text: str, error_type: type[BaseException]
    ) -> None:
        computes.override(key, BAD, "1")
        broken = mock.patch.object(HealthMonitor, "find_stopped", side_effect=error_type)
        with broken, pytest.raises(error_type) as raised:
            computes.deploy()
        (note,) = raised.value.__notes__
        assert (note.startswith("Still open: on node 1"), text in note) == (True, True)

    def test_is_reported_if_nailgun_fails_during_a_batch(self, computes: MemoryCloud) -> None:
        computes.override("workers", 9, "1")
        with mock.patch.object(FuelTransactions, "follow", side_effect=NailgunError("Nailgun is down")):
            (line,) = computes.deploy().still_open
        assert "may continue in Fuel" in line

    def test_has_what_is_left_down(self, computes: MemoryCloud) -> None:
        computes.override("workers", BAD, "1")
        assert computes.deploy().still_open == (f"down since a deployment: {SERVICE} (node 1)",)


@pytest.mark.filterwarnings("ignore:.*multi-threaded.*fork:DeprecationWarning")
class TestProbe:
    def test_passes_although_nobody_reads_its_output(self) -> None:
        def run_without_reader() -> None:
            reader, writer = os.pipe()
            os.close(reader)
            os.dup2(writer, 2)
            assert CommandProbe("echo out && echo error >&2", 1).run(["1"]) is None

        assert not processes.wait_for_child(processes.fork(run_without_reader))

    def test_does_not_get_the_signals_of_the_terminal(self) -> None:
        def run_in_own_group() -> None:
            os.setpgrp()
            signal.signal(signal.SIGINT, lambda *_: None)
            assert CommandProbe(f"kill -INT -{os.getpid()}", 1).run(["1"]) is None

        assert not processes.wait_for_child(processes.fork(run_in_own_group))

    def test_output_reaches_standard_error(self, capfd: pytest.CaptureFixture[str]) -> None:
        assert CommandProbe("echo out; echo error >&2", 1).run(["1"]) is None
        assert capfd.readouterr() == ("", "out\nerror\n")
