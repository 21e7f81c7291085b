"""A value that has failed a check reaches no further node, until a retry passes."""

from dataclasses import dataclass
from typing import Any
from unittest import mock

import pytest

from configdb_sync.api import ExitCode, RolloutListener
from configdb_sync.basics.common.stages import Stage
from configdb_sync.core.deploy.interruption import Interruption
from configdb_sync.core.deploy.plan import Batch
from configdb_sync.core.deploy.verify.health import HealthMonitor
from configdb_sync.core.overrides.plan.hold_editor import HoldEditor
from configdb_sync.errors import BusyError, UnsafeError
from tests.core.deploy.memory_cloud import BAD, OPTION, SERVICE, TITLE, BeforeBatch, MemoryCloud

both_kinds = pytest.mark.parametrize(
    ("key", "title"), [(OPTION, TITLE), ("workers", "workers")], ids=["direct", "tasks"]
)
FAIL_ON_NODE_2 = 'case "$ROLLOUT_NODES" in *2*) exit 1 ;; esac'


def deploy_value(cloud: MemoryCloud, key: str, value: Any, **options: Any) -> ExitCode:
    cloud.override(key, value, "123")
    return cloud.deploy(**options).exit_code


def list_failures(cloud: MemoryCloud) -> list[str]:
    return [value.label for change in cloud.view.read_rules().failures for value in change.values]


@both_kinds
class TestOtherNodes:
    def test_keep_the_earlier_rules_value_in_fuels_deployment(
        self, controllers: MemoryCloud, key: str, title: str
    ) -> None:
        deploy_value(controllers, key, 4)
        assert deploy_value(controllers, key, BAD) == ExitCode.PARTIAL
        controllers.deploy_in_fuel()
        assert controllers.list_values(title) == [4, 4, 4]

    def test_do_not_get_a_value_that_was_never_deployed(self, computes: MemoryCloud, key: str, title: str) -> None:
        deploy_value(computes, key, 4)
        computes.override(key, 5, "123")
        computes.sync("123")
        deploy_value(computes, key, BAD)
        computes.deploy_in_fuel()
        assert computes.list_values(title) == [4, 4, 4]

    def test_do_not_get_a_value_that_failed_before(self, computes: MemoryCloud, key: str, title: str) -> None:
        deploy_value(computes, key, 4)
        for value in (5, 6):
            computes.override(key, value, "123")
            computes.sync("123", stage=Stage.MAIN)
            computes.deploy(check="false")
        computes.deploy_in_fuel()
        assert computes.list_values(title) == [4, 4, 4]

    def test_keep_a_value_that_only_fuel_has_deployed(self, computes: MemoryCloud, key: str, title: str) -> None:
        computes.override(key, 4, "123")
        computes.deploy_in_fuel()
        deploy_value(computes, key, BAD)
        computes.deploy_in_fuel()
        assert computes.list_values(title) == [4, 4, 4]

    def test_keep_their_newer_value_when_it_comes_back(self, computes: MemoryCloud, key: str, title: str) -> None:
        for value in (4, BAD):
            deploy_value(computes, key, value)
        assert deploy_value(computes, key, 6) == ExitCode.OK
        assert deploy_value(computes, key, BAD) == ExitCode.PARTIAL
        computes.deploy_in_fuel()
        assert computes.list_values(title) == [6, 6, 6]

    def test_lose_it_from_their_files_at_once(self, computes: MemoryCloud, key: str, title: str) -> None:
        computes.override(key, BAD, "123")
        computes.sync("123")
        computes.deploy()
        computes.engine.deploy_changes(force=True)  # It has no stage here, like tasks that are run by hand.
        assert BAD not in [node.options.get(title) for node in computes.nodes.values()]


@both_kinds
class TestNodeThatHasPassed:
    def test_keeps_the_value(self, controllers: MemoryCloud, key: str, title: str) -> None:
        deploy_value(controllers, key, 4)
        deploy_value(controllers, key, 5, check=FAIL_ON_NODE_2)
        controllers.deploy_in_fuel()
        assert controllers.list_values(title) == [5, 4, 4]

    def test_keeps_it_if_the_rule_is_removed_and_set_again(self, computes: MemoryCloud, key: str, title: str) -> None:
        for value in (4, 5):
            deploy_value(computes, key, value, check="true" if value == 4 else FAIL_ON_NODE_2)
        for again in (None, 5):
            computes.override(key, again, "123")
        computes.deploy_in_fuel()
        assert computes.list_values(title) == [5, 4, 4]

    def test_does_not_get_it_again_once_it_runs_another(self, computes: MemoryCloud, key: str, title: str) -> None:
        deploy_value(computes, key, 5, check=FAIL_ON_NODE_2)
        deploy_value(computes, key, 6, check="true")
        computes.override(key, 5, "123")
        computes.deploy_in_fuel()
        assert computes.list_values(title) == [6, 6, 6]


@both_kinds
class TestRetry:
    @pytest.fixture(autouse=True)
    def _fail_once(self, computes: MemoryCloud, key: str) -> None:
        for value in (4, BAD):
            deploy_value(computes, key, value)
        computes.deploy()  # This repairs the node after a batch of tasks.

    def fix_cause(self, cloud: MemoryCloud, node_ids: str = "123") -> None:
        for node_id in node_ids:
            cloud.nodes[node_id].bad_values.clear()

    def test_is_needed(self, computes: MemoryCloud, title: str) -> None:
        self.fix_cause(computes)
        report = computes.deploy()
        assert (report.exit_code, len(report.stopped_values)) == (ExitCode.PARTIAL, 1)
        assert computes.list_values(title) == [4, 4, 4]

    def test_lifts_the_failure_if_it_passes(self, computes: MemoryCloud, title: str) -> None:
        self.fix_cause(computes)
        assert computes.deploy(retry=True).exit_code == ExitCode.OK
        assert (computes.list_values(title), list_failures(computes)) == ([BAD] * 3, [])

    def test_that_fails_stops_the_value_again(self, computes: MemoryCloud, title: str) -> None:
        assert computes.deploy(retry=True).exit_code == ExitCode.PARTIAL
        computes.deploy_in_fuel()
        assert computes.list_values(title) == [4, 4, 4]

    def test_that_is_declined_lifts_nothing(self, computes: MemoryCloud, title: str) -> None:
        computes.deploy(retry=True, confirm=lambda _: False)
        computes.deploy_in_fuel()
        assert computes.list_values(title) == [4, 4, 4]

    def test_that_cannot_start_lifts_nothing(self, computes: MemoryCloud, title: str) -> None:
        computes.deploy(retry=True, listener=BeforeBatch(1, lambda: computes.unsyncable_ids.add("1")))
        computes.unsyncable_ids.clear()
        computes.deploy_in_fuel()
        assert computes.list_values(title) == [4, 4, 4]

    def test_that_is_killed_exposes_only_its_batch(self, computes: MemoryCloud, title: str) -> None:
        computes.deploy_until(HealthMonitor, "find_stopped", retry=True)
        computes.deploy_in_fuel()
        assert computes.list_values(title)[1:] == [4, 4]

    def test_on_another_node_says_nothing_about_the_one_that_failed(self, computes: MemoryCloud, title: str) -> None:
        self.fix_cause(computes, "2")
        computes.selected_ids = ["2"]
        assert computes.deploy(retry=True).exit_code == ExitCode.OK
        computes.deploy_in_fuel()
        assert computes.list_values(title) == [4, BAD, 4]


def test_retry_needs_the_command_that_has_failed(computes: MemoryCloud) -> None:
    deploy_value(computes, OPTION, 5, check="false")
    computes.deploy(check="true")
    with pytest.raises(UnsafeError, match="previously failed the `check` command"):
        computes.deploy(retry=True)
    assert computes.deploy(retry=True, check="true").exit_code == ExitCode.OK


def test_every_key_of_a_failed_batch_is_held(computes: MemoryCloud) -> None:
    computes.override("nova.conf:DEFAULT/other", 1, "123")
    deploy_value(computes, OPTION, BAD)
    assert list_failures(computes) == ["nova.conf:DEFAULT/other = 1", f'{OPTION} = "bad"']


def test_repair_that_fails_does_not_blame_the_value_that_had_passed(computes: MemoryCloud) -> None:
    for value in (4, BAD):
        deploy_value(computes, "workers", value)
    computes.nodes["1"].crashing.add(SERVICE)
    assert computes.deploy().errors
    assert list_failures(computes) == ['workers = "bad"']


def test_change_stays_held_and_is_rolled_back_if_its_failure_cannot_be_recorded(computes: MemoryCloud) -> None:
    computes.override(OPTION, BAD, "123")
    with mock.patch.object(HoldEditor, "fail_batch", side_effect=BusyError("locked")):
        report = computes.deploy()
    assert report.rolled_back_ids == ("1",)
    assert "could not be recorded" in report.errors[-1].message
    computes.deploy_in_fuel()
    assert computes.list_values() == [None] * 3


@dataclass
class InterruptingListener(RolloutListener):
    """Presses Ctrl-C when the first batch begins to wait for its services."""

    cloud: MemoryCloud
    interruption: Interruption

    def on_batch_start(self, batch: Batch, number: int, count: int) -> None:
        del batch, number, count

        def press_after_restart() -> None:
            if "restart" in dict(self.cloud.bus.calls) and self.cloud.bus.calls[-1][0] == "health":
                self.interruption.request("Ctrl-C")

        self.cloud.bus.on_call = press_after_restart


@pytest.mark.parametrize(("value", "failure_count"), [(BAD, 1), (9, 0)])
def test_interruption_stops_a_value_only_if_its_service_is_down(
    computes: MemoryCloud, value: Any, failure_count: int
) -> None:
    interruption = Interruption()
    deploy_value(
        computes, OPTION, value, interruption=interruption, listener=InterruptingListener(computes, interruption)
    )
    assert (computes.list_values(), len(list_failures(computes))) == ([None] * 3, failure_count)


def test_option_that_fuel_has_deployed_is_not_blamed_with_a_new_one(computes: MemoryCloud) -> None:
    computes.override("nova.conf:DEFAULT/other", 4, "123")
    computes.deploy_in_fuel()
    computes.override(OPTION, BAD, "123")
    report = computes.deploy()
    assert [failure.label for failure in report.failures] == [f'{OPTION} = "bad"']
    assert "nova.conf:DEFAULT/other is not marked as failed" in str(report.notes)
    assert deploy_value(computes, OPTION, None) == ExitCode.OK
    assert computes.list_values("DEFAULT/other") == [4, 4, 4]


@both_kinds
def test_retry_with_another_scope_does_not_forget_the_failure(computes: MemoryCloud, key: str, title: str) -> None:
    computes.nodes["3"].bad_values.clear()
    for value, node_ids in ((4, "123"), (BAD, "12"), (4, "12"), (BAD, "3")):
        computes.override(key, value, node_ids)
        computes.deploy(retry=True)
    computes.override(key, BAD, "12")
    computes.deploy_in_fuel()
    assert computes.list_values(title) == [4, 4, BAD]


def test_each_node_keeps_its_value_after_two_different_failures(computes: MemoryCloud) -> None:
    deploy_value(computes, "workers", 4)
    computes.nodes["2"].bad_values[5] = SERVICE
    deploy_value(computes, "workers", 5)
    computes.deploy()
    deploy_value(computes, "workers", BAD)
    computes.deploy_in_fuel()
    assert computes.list_values("workers") == [5, 4, 5]


def test_leaf_does_not_outlast_its_stopped_mapping(computes: MemoryCloud) -> None:
    computes.override("limits", {"GET": 1, "POST": 1}, "123")
    computes.override("limits.POST", 5, "3")
    computes.deploy(check="false")
    computes.sync("3")
    assert computes.read_hiera("3", "limits") is None


def test_repair_is_not_blamed_for_a_command_that_keeps_failing(controllers: MemoryCloud) -> None:
    controllers.override("workers", BAD, "123")
    controllers.deploy_in_fuel()
    for node in controllers.nodes.values():
        node.bad_values.clear()
        node.start(SERVICE)
        node.crashing.add(SERVICE)
    controllers.engine.actions["update_hosts"] = lambda node_id: controllers.nodes[node_id].crashing.clear()
    assert deploy_value(controllers, "workers", 4, check="false") == ExitCode.PARTIAL
    assert list_failures(controllers) == []
