"""A node that reboots or stops responding during its check leaves the rollout unfinished, not failed."""

from collections.abc import Callable
from unittest import mock

import pytest

from configdb_sync.api import ExitCode, RolloutReport
from configdb_sync.basics.common.stages import STAGE_TASKS, Stage
from configdb_sync.core.deploy.report import RolloutFailedError
from configdb_sync.core.deploy.verify.probe import CommandProbe
from configdb_sync.errors import UnsafeError
from tests.core.deploy.memory_cloud import BAD, OPTION, SERVICE, TITLE, BeforeBatch, FaultyNode, MemoryCloud

CONNECTION = f"rabbitmq:{SERVICE}"
EVENTS: dict[str, Callable[[FaultyNode], object]] = {
    "silent": lambda node: setattr(node, "is_reachable", False),
    "booting": FaultyNode.reboot,
}


def deploy_with_event(cloud: MemoryCloud, changed_id: str, event: Callable[[], object]) -> RolloutReport:
    """Deploy, and run ``event`` once, five seconds into the check of the node ``changed_id``."""
    events, times = [event], []

    def run_when_due() -> None:
        if not cloud.nodes[changed_id].age:
            times.append(cloud.clock.elapsed)
        while events and times and times[-1] > times[0] + 5:
            events.pop()()

    cloud.bus.on_call = run_when_due
    return cloud.deploy()


def recover(node: FaultyNode) -> None:
    node.is_reachable = True
    node.start(SERVICE)


def start_slowly(cloud: MemoryCloud, node_id: str, start_seconds: float, connect_seconds: float) -> None:
    """Have a booting node start its daemon and connect to RabbitMQ, the given numbers of seconds from now."""
    node, began = cloud.nodes[node_id], cloud.clock.elapsed
    node.broken_items.add(CONNECTION)
    steps: list[tuple[float, Callable[[], None]]] = [
        (start_seconds, lambda: recover(node)),
        (connect_seconds, node.broken_items.clear),
    ]

    def run_due_steps() -> None:
        while steps and cloud.clock.elapsed >= began + steps[0][0]:
            steps.pop(0)[1]()

    cloud.bus.on_call = run_due_steps


@pytest.mark.parametrize("event", EVENTS)
@pytest.mark.parametrize(("key", "title"), [(OPTION, TITLE), ("workers", "workers")], ids=["direct", "tasks"])
def test_plain_deploy_continues_with_the_lost_node(computes: MemoryCloud, key: str, title: str, event: str) -> None:
    computes.override(key, 5, "123")
    computes.selected_ids = ["3"]
    computes.engine.actions[STAGE_TASKS[Stage.MAIN]] = lambda _: computes.sync("3", stage=Stage.MAIN)
    report = deploy_with_event(computes, "3", lambda: EVENTS[event](computes.nodes["3"]))
    assert (report.failures, len(report.errors), list(report.undeployed), report.still_open) == ((), 1, ["3"], ())
    assert report.unfinished_keys

    recover(computes.nodes["3"])
    computes.selected_ids = None
    report = computes.deploy()
    assert (report.plan.batches[0].node_ids, report.exit_code) == (["3"], ExitCode.OK)
    assert computes.list_values(title) == [5, 5, 5]


def test_node_that_recovers_in_time_passes(computes: MemoryCloud) -> None:
    def reboot_quickly() -> None:
        computes.nodes["1"].reboot()
        recover(computes.nodes["1"])

    computes.override(OPTION, 5, "123")
    assert deploy_with_event(computes, "1", reboot_quickly).exit_code == ExitCode.OK


@pytest.mark.parametrize("event", EVENTS)
def test_lost_peer_does_not_fail_the_value(controllers: MemoryCloud, event: str) -> None:
    controllers.override(OPTION, 5, "123")
    report = deploy_with_event(controllers, "1", lambda: EVENTS[event](controllers.nodes["3"]))
    assert (report.failures, len(report.errors), report.rolled_back_ids) == ((), 1, ("1",))
    recover(controllers.nodes["3"])
    assert controllers.deploy().exit_code == ExitCode.OK


@pytest.mark.parametrize("event", EVENTS)
def test_check_command_that_fails_on_a_lost_node_does_not_fail_the_value(computes: MemoryCloud, event: str) -> None:
    def fail(*_: object) -> RolloutFailedError:
        EVENTS[event](computes.nodes["1"])
        return RolloutFailedError("the command exited with 255")

    computes.override(OPTION, 5, "123")
    with mock.patch.object(CommandProbe, "run", fail):
        assert computes.deploy(check="true").failures == ()
    recover(computes.nodes["1"])
    assert computes.deploy(check="true").exit_code == ExitCode.OK


def test_change_that_may_have_cut_off_a_node_does_not_move_on_to_the_next(computes: MemoryCloud) -> None:
    computes.override(OPTION, 5, "123")
    deploy_with_event(computes, "1", lambda: computes.set_offline("1"))
    for selected_ids in (None, ["1", "2", "3"]):
        computes.selected_ids = selected_ids
        with pytest.raises(UnsafeError, match="node 1 has received this change"):
            computes.deploy()
    computes.selected_ids = ["2"]
    assert computes.deploy().deployed_ids == ("2",)
    computes.selected_ids = None
    computes.override(OPTION, 6, "123")
    assert computes.deploy().deployed_ids == ("2", "3")


def test_removed_override_is_reverted_on_the_lost_node(computes: MemoryCloud) -> None:
    computes.override(OPTION, 5, "123")
    deploy_with_event(computes, "1", computes.nodes["1"].reboot)
    recover(computes.nodes["1"])
    computes.override(OPTION, None, "123")
    assert (computes.deploy().exit_code, computes.list_values()) == (ExitCode.OK, [None] * 3)


@pytest.mark.parametrize("connect_seconds", [0, 10, 50])
def test_recovered_node_gets_the_restart_that_the_plan_shows(computes: MemoryCloud, connect_seconds: int) -> None:
    computes.nodes["1"].items.add(CONNECTION)
    computes.override(OPTION, 5, "123")
    deploy_with_event(computes, "1", computes.nodes["1"].reboot)
    start_slowly(computes, "1", 0, connect_seconds)
    report = computes.deploy()
    assert (report.exit_code, report.plan.restarts["1"], computes.engine.starts) == (ExitCode.OK, (SERVICE,), [])


@pytest.mark.parametrize("broken_item", [SERVICE, CONNECTION])
@pytest.mark.parametrize("delays", [(0, 10), (15, 30), (20, 40)])
def test_node_that_is_still_starting_is_checked_like_any_other(
    computes: MemoryCloud, delays: tuple[int, int], broken_item: str
) -> None:
    node = computes.nodes["1"]
    node.items.add(CONNECTION)
    node.bad_values[BAD] = broken_item
    node.reboot()
    node.start("ssh")
    start_slowly(computes, "1", *delays)
    computes.override(OPTION, BAD, "1")
    assert computes.deploy().rolled_back_ids == ("1",)


@pytest.mark.parametrize("key", [OPTION, "workers"], ids=["direct", "tasks"])
@pytest.mark.parametrize(("delays", "expected_ids"), [((0, 10), "123"), ((0, 90), "1"), ((90, 90), "1")])
def test_batch_starts_only_if_a_rebooted_node_has_recovered(
    computes: MemoryCloud, key: str, delays: tuple[int, int], expected_ids: str
) -> None:
    def reboot() -> None:
        computes.nodes["2"].reboot()
        start_slowly(computes, "2", *delays)

    computes.nodes["2"].items.add(CONNECTION)
    computes.override(key, 5, "123")
    report = computes.deploy(listener=BeforeBatch(2, reboot))
    assert (report.deployed_ids, report.failures, report.has_unchecked) == (tuple(expected_ids), (), False)
    computes.clock.sleep(90)
    assert (computes.deploy().exit_code, computes.list_undeployed()) == (ExitCode.OK, "")
