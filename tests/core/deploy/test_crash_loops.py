"""A crashing daemon can be repaired in one command, and fails only a batch that changes its options."""

import itertools

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.core.deploy.execute.service_restarts import ServiceSupervisor
from configdb_sync.core.deploy.plan import Batch
from configdb_sync.core.deploy.report import DegradedClusterError, ServiceStoppedError
from configdb_sync.core.deploy.verify.health import HealthMonitor
from configdb_sync.core.deploy.verify.stability import SETTLE_SECONDS
from tests.core.deploy.memory_cloud import BAD, OPTION, SERVICE, MemoryCloud

SCHEDULER, FATAL = "nova-scheduler", "fatal"


def break_in_fuel(cloud: MemoryCloud, pattern: str, daemon: str = SCHEDULER) -> None:
    """Have Fuel deploy a value with which a daemon keeps crashing. It is absent from the samples that have a ``-``."""
    cloud.override(OPTION, FATAL, "123")
    cloud.sync("123")
    cloud.engine.deploy_changes(force=True)
    for offset, node in enumerate(cloud.nodes.values()):
        node.fatal_values[FATAL] = daemon
        node.is_respawning = itertools.islice(itertools.cycle(mark == "-" for mark in pattern), offset, None).__next__
        node.restart(daemon)


@pytest.mark.parametrize("pattern", ["+", "+-", "++-", "+--", "+---"])
@pytest.mark.parametrize("correction", [None, 60], ids=["removed", "corrected"])
def test_one_rollout_repairs_what_fuel_has_broken_on_all_controllers(
    controllers: MemoryCloud, pattern: str, correction: int | None
) -> None:
    break_in_fuel(controllers, pattern)
    controllers.override(OPTION, correction, "123")
    report = controllers.deploy()
    assert (report.exit_code, report.deployed_ids) == (ExitCode.OK, ("1", "2", "3"))
    assert (controllers.journal.stopped_services, report.has_unchecked) == ({}, False)
    assert not any(FATAL in node.processes[SCHEDULER].options.values() for node in controllers.nodes.values())


def test_repair_says_what_is_stable_again(controllers: MemoryCloud) -> None:
    break_in_fuel(controllers, "+")
    controllers.override(OPTION, None, "123")
    assert f"stable again: {SCHEDULER} (nodes 1, 2, 3)" in controllers.deploy().checked


@pytest.mark.parametrize("pattern", ["+-", "++-"])
def test_resource_that_pacemaker_reports_as_failed_at_times_blocks_no_repair(
    controllers: MemoryCloud, pattern: str
) -> None:
    break_in_fuel(controllers, pattern)
    for node in controllers.nodes.values():
        node.items.add(f"pacemaker:p_{SCHEDULER}")
    controllers.override(OPTION, None, "123")
    assert controllers.deploy().exit_code is ExitCode.OK


def test_daemon_that_its_supervisor_has_given_up_is_started(controllers: MemoryCloud) -> None:
    break_in_fuel(controllers, "+")
    controllers.override(OPTION, None, "1")
    controllers.engine.actions["update_hosts"] = lambda _: controllers.nodes["1"].stop(SCHEDULER)
    controllers.deploy()
    assert SCHEDULER in controllers.nodes["1"].processes


def test_failed_resource_is_started_although_another_resource_runs_its_program(controllers: MemoryCloud) -> None:
    node = controllers.nodes["1"]
    node.start(SCHEDULER)
    failed, running = (f"pacemaker:{name}@{SCHEDULER}" for name in "ab")
    node.items |= {failed, running}
    node.broken_items.add(failed)
    old_pid = node.processes[SCHEDULER].pid
    ServiceSupervisor(controllers.bus.services).revive(Batch({"1": ()}), {"1": {failed}})
    assert node.processes[SCHEDULER].pid != old_pid


@pytest.mark.parametrize("redeploy", [False, True])
def test_crash_of_another_service_is_named_but_fails_no_batch(controllers: MemoryCloud, redeploy: bool) -> None:
    for node in controllers.nodes.values():
        node.start("glance-api")
        node.crashing.add("glance-api")
    controllers.override(OPTION, 60, "123")
    report = controllers.deploy(redeploy=redeploy)
    assert (report.exit_code, report.has_unchecked) == (ExitCode.OK, True)
    assert "glance-api, which was already unstable (nodes 1, 2, 3)" in report.not_checked


@pytest.mark.parametrize("pattern", ["+", "+-", "+--"])
@pytest.mark.parametrize("redeploy", [False, True])
def test_wrong_repair_stops_at_the_first_node(controllers: MemoryCloud, pattern: str, redeploy: bool) -> None:
    break_in_fuel(controllers, pattern)
    for node in controllers.nodes.values():
        node.fatal_values["typo"] = SCHEDULER
    controllers.override(OPTION, "typo", "123")
    report = controllers.deploy(redeploy=redeploy)
    assert (report.deployed_ids, report.unstarted_ids, len(report.failures)) == ((), ["2", "3"], 1)
    assert not controllers.journal.stopped_services, "the rollout did not cause the outage"
    controllers.override(OPTION, 60, "123")
    assert controllers.deploy().deployed_ids == ("1", "2", "3")


@pytest.mark.parametrize("pattern", ["+", "+-", "+--"])
@pytest.mark.parametrize("redeploy", [False, True])
@pytest.mark.parametrize(("value", "deployed_ids"), [("typo", ()), (60, ("1", "2", "3"))], ids=["wrong", "correct"])
def test_killed_repair_is_checked_as_strictly_when_it_resumes(
    controllers: MemoryCloud, pattern: str, redeploy: bool, value: object, deployed_ids: tuple[str, ...]
) -> None:
    break_in_fuel(controllers, pattern)
    for node in controllers.nodes.values():
        node.fatal_values["typo"] = SCHEDULER
    controllers.override(OPTION, value, "123")
    controllers.deploy_until(HealthMonitor, "find_stopped", redeploy=redeploy)
    assert controllers.deploy(redeploy=redeploy).deployed_ids == deployed_ids


def test_peer_that_keeps_crashing_cannot_stand_in(controllers: MemoryCloud) -> None:
    controllers.nodes["3"].crashing.add(SERVICE)
    controllers.override(OPTION, 60, "1")
    with pytest.raises(DegradedClusterError, match=SERVICE):
        controllers.deploy()


def test_service_that_has_restarted_once_is_still_checked(computes: MemoryCloud) -> None:
    node, sleep = computes.nodes["1"], computes.clock.sleep

    def restart_during_first_wait(seconds: float) -> None:
        if not computes.clock.elapsed:
            node.restart(SERVICE)
        sleep(seconds)

    vars(computes.clock)["sleep"] = restart_during_first_wait
    computes.override("workers", BAD, "1")
    assert list(map(type, computes.deploy().errors)) == [ServiceStoppedError]


def test_canary_that_keeps_crashing_clears_no_value_for_a_whole_batch(computes: MemoryCloud) -> None:
    computes.nodes["1"].start("mcollective")
    computes.nodes["1"].crashing.add(SERVICE)
    computes.override(OPTION, 60, "123")
    report = computes.deploy()
    assert (report.rolled_back_ids, report.unstarted_ids) == (("1",), ["2", "3"])
    assert f"--retry --node 1 --allow-stop {SERVICE}" in str(report.notes)
    computes.selected_ids = ["1"]
    assert computes.deploy(retry=True, allow_stop=[SERVICE]).has_unchecked
    computes.selected_ids = None
    assert computes.deploy().exit_code is ExitCode.OK


def test_canary_that_is_repaired_lets_the_others_follow(computes: MemoryCloud) -> None:
    break_in_fuel(computes, "+", SERVICE)
    computes.override(OPTION, 60, "123")
    assert computes.deploy().deployed_ids == ("1", "2", "3")


def test_young_controllers_are_watched_once_before_all_their_batches(controllers: MemoryCloud) -> None:
    for node in controllers.nodes.values():
        node.age = 0
    controllers.override(OPTION, 60, "123")
    controllers.deploy()
    assert controllers.clock.elapsed == (1 + 3) * SETTLE_SECONDS
