"""A report that ends badly says what failed, the current state and one next step."""

from collections.abc import Callable
from typing import Any
from unittest import mock

import pytest

from configdb_sync.api import RolloutReport
from configdb_sync.core.deploy.execute.service_restarts import ServiceSupervisor
from configdb_sync.core.deploy.show.report_text import render_rollout_details, render_rollout_report
from configdb_sync.core.deploy.verify.probe import EXAMPLE_CHECK
from configdb_sync.errors import BusError
from tests.core.deploy.memory_cloud import BAD, OPTION, BeforeBatch, MemoryCloud


def deploy(cloud: MemoryCloud, key: str, value: Any, **options: Any) -> RolloutReport:
    cloud.override(key, value, "123")
    return cloud.deploy(**options)


def fail_task(cloud: MemoryCloud) -> RolloutReport:
    cloud.engine.failing.add(("1", "nova"))
    return deploy(cloud, "workers", 5)


def fail_rollback(cloud: MemoryCloud) -> RolloutReport:
    cloud.nodes["1"].broken_scripts.add("restore")
    return deploy(cloud, OPTION, BAD)


def lose_bus(cloud: MemoryCloud) -> RolloutReport:
    with mock.patch.object(
        ServiceSupervisor, "reload_options", side_effect=BusError("no reply", hint="start RabbitMQ")
    ):
        return deploy(cloud, OPTION, 5)


ENDINGS: dict[str, Callable[[MemoryCloud], RolloutReport]] = {
    "service down": lambda cloud: deploy(cloud, "workers", BAD),
    "check failed": lambda cloud: deploy(cloud, OPTION, 5, check="false"),
    "Ctrl-C": lambda cloud: deploy(cloud, OPTION, 5, interruption=cloud.interrupt_at_call(12)),
    "node offline": lambda cloud: deploy(cloud, OPTION, 5, listener=BeforeBatch(2, lambda: cloud.set_offline("2"))),
    "task failed": fail_task,
    "rollback failed": fail_rollback,
    "bus lost": lose_bus,
}


def test_rollback(computes: MemoryCloud) -> None:
    report = deploy(computes, OPTION, BAD)
    assert list(render_rollout_report(report)) == [
        "Problem: unhealthy on node 1 after the change: nova-api; see /var/log/nova/ on the node",
        "Rolled back, and as healthy as before: node 1",
        "Not started: nodes 2, 3",
        f'Held: {OPTION} = "bad" will not be applied to more nodes',
        (
            "Next: correct the override, or revert it with `configdb-sync history undo 1`. Then run"
            " `configdb-sync deploy` with the same options."
        ),
        "Stopped.",
    ]
    details = "\n".join(render_rollout_details(report))
    assert all(part in details for part in ("restarted nova-api", "which was down", "--retry", "allow_stop"))


@pytest.mark.parametrize("ending", ENDINGS)
def test_every_ending_has_one_next_step(computes: MemoryCloud, ending: str) -> None:
    *lines, next_step, outcome = render_rollout_report(ENDINGS[ending](computes))
    assert (next_step.startswith("Next: "), next_step.count("configdb-sync deploy"), outcome) == (True, 1, "Stopped.")
    assert "configdb-sync " not in str(lines)


def test_service_that_the_rollback_does_not_repair_needs_no_revert(computes: MemoryCloud) -> None:
    computes.nodes["1"].write_options({"a/b": BAD})
    *_, next_step, _ = render_rollout_report(deploy(computes, OPTION, 5))
    assert ("unrelated edit" in next_step, "undo" in next_step) == (True, False)


def test_check_that_also_fails_after_the_rollback_needs_no_revert(computes: MemoryCloud) -> None:
    *lines, next_step, _ = render_rollout_report(deploy(computes, OPTION, 5, check="/no/such/command"))
    assert "even though the previous options were restored" in str(lines)
    assert ("deploy --retry" in next_step, "undo" in next_step) == (True, False)
    assert computes.deploy(retry=True, check="true").deployed_ids == ("1", "2", "3")


def test_retry_that_is_cut_short_needs_no_revert(computes: MemoryCloud) -> None:
    fail_task(computes)
    computes.engine.failing.clear()
    computes.engine.actions["update_hosts"] = lambda _: computes.nodes["1"].reboot()
    *_, next_step, _ = render_rollout_report(computes.deploy(retry=True))
    assert next_step.startswith("Next: when the node is up")


def test_command_that_skips_the_check_is_offered_only_for_a_revert(computes: MemoryCloud) -> None:
    way_back = str(deploy(computes, "workers", 5, check="false").way_back)
    assert ("--allow-stop check:command" in way_back, "orrect" in way_back) == (True, False)


def test_success_points_to_the_example_check(computes: MemoryCloud) -> None:
    assert list(render_rollout_report(deploy(computes, OPTION, 5))) == [
        "Checked: services (nodes 1, 2, 3)",
        (
            "Not checked: whether real requests succeed; to test them, use --check COMMAND (for controllers:"
            f" {EXAMPLE_CHECK})"
        ),
        "Deployed nodes 1, 2, 3.",
    ]
