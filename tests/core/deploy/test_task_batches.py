"""A transaction counts only if it is known to have done its work, and is followed after an interruption."""

from collections.abc import Callable
from typing import Any
from unittest import mock

import pytest

from configdb_sync.api import ExitCode, RolloutListener, TransactionResult
from configdb_sync.core.deploy.execute.fuel_transactions import FuelTransactions
from configdb_sync.core.deploy.journal import OpenBatch, RolloutJournal
from configdb_sync.core.deploy.plan import Batch
from configdb_sync.core.deploy.report import RolloutFailedError, ServiceStoppedError
from configdb_sync.core.deploy.verify.health import HealthMonitor
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.errors import RunOutcomeUnknownError, RunRefusedError, StateError
from configdb_sync.fuel.nailgun.client import NailgunClient
from tests.core.deploy.memory_cloud import BAD, MASKER, OPTION, SECRET, SERVICE, TITLE, MemoryCloud


@pytest.fixture
def cloud(computes: MemoryCloud) -> MemoryCloud:
    """A cloud in which node 1 is due for Fuel's tasks."""
    computes.override("workers", 9, "1")
    return computes


LAST_TASK_EVENTS: dict[str, Callable[[MemoryCloud], object]] = {
    "stopped in Fuel": lambda cloud: cloud.engine.stop(),
    "could not be synced": lambda cloud: cloud.unsyncable_ids.add("1"),
    "cannot finish the health check": lambda cloud: setattr(cloud.nodes["1"], "is_reachable", False),
    "override may have been missing": lambda cloud: cloud.override("workers", 7, "1"),
}
"""What happens during the last task, by a part of the error that it causes."""


def test_progress_rises_with_the_tasks_of_the_batch_alone(computes: MemoryCloud) -> None:
    percentages: list[int] = []
    stops = ["globals", "update_hosts"]

    class Listener(RolloutListener):
        def on_progress(self, transaction: TransactionResult) -> None:
            percentages.append(transaction.progress)
            if transaction.is_running and len(percentages) % 6 == 0:
                computes.engine.hold_at = stops.pop(0) if stops else None

    computes.engine.hold_at = stops.pop(0)
    computes.override("workers", 9, "1")
    computes.deploy(listener=Listener())
    early, late, final = dict.fromkeys(percentages)
    assert (early < 50, early < late < final == 100) == (True, True)


class TestFailure:
    @pytest.mark.parametrize("text", LAST_TASK_EVENTS)
    def test_event_during_the_tasks_leaves_the_node_undeployed(self, cloud: MemoryCloud, text: str) -> None:
        cloud.engine.actions["update_hosts"] = lambda _: LAST_TASK_EVENTS[text](cloud)
        report = cloud.deploy()
        assert (list(report.undeployed), cloud.list_undeployed()) == (["1"], "1")
        assert text in str(report.errors[0])

    def test_failed_task_leaves_the_node_undeployed_but_the_quorum_required(self, cloud: MemoryCloud) -> None:
        def ignore_quorum(_node_id: str) -> None:
            cloud.nodes["1"].quorum_policy = "ignore"

        cloud.nodes["1"].quorum_policy = "stop"
        cloud.engine.actions["nova"] = ignore_quorum
        cloud.engine.failing.add(("1", "update_hosts"))
        (error,) = cloud.deploy().errors
        assert "update_hosts failed" in error.message
        assert (cloud.list_undeployed(), cloud.nodes["1"].quorum_policy) == ("1", "stop")

    def test_transaction_that_has_vanished_is_a_failure_and_its_node_is_checked(self, cloud: MemoryCloud) -> None:
        class Eraser(RolloutListener):
            def on_progress(self, transaction: TransactionResult) -> None:
                del transaction
                cloud.nodes["1"].stop(SERVICE)
                cloud.engine.transactions.clear()

        with cloud.engine.hold():
            outage, deletion = cloud.deploy(listener=Eraser()).errors
        assert isinstance(outage, ServiceStoppedError)
        assert ("was deleted" in deletion.message, cloud.list_undeployed()) == (True, "1")

    def test_transaction_that_never_starts_ends_the_wait_but_stays_open(self, cloud: MemoryCloud) -> None:
        with cloud.engine.hold(), mock.patch("configdb_sync.core.deploy.execute.fuel_transactions.PENDING_SECONDS", 5):
            report = cloud.deploy()
        assert (list(map(type, report.errors)), list(report.undeployed)) == ([RolloutFailedError], ["1"])
        assert cloud.journal.open_batch

    def test_nailguns_message_is_masked(self, cloud: MemoryCloud) -> None:
        cloud.engine.serialization_error = f"Cannot serialize {SECRET}"
        assert "Cannot serialize <masked" in str(cloud.deploy().errors[0])

    def test_refusal_is_masked_and_leaves_no_batch_open(self, cloud: MemoryCloud) -> None:
        with mock.patch.object(NailgunClient, "run_tasks", side_effect=RunRefusedError(f"Invalid {SECRET}")):
            (error,) = cloud.deploy().errors
        assert (error.message.startswith("Invalid <masked"), cloud.journal.open_batch) == (True, None)


class TestInterruption:
    @pytest.mark.parametrize(
        "step", [(FuelTransactions, "follow"), (DeploymentTracker, "record_batch")], ids=lambda step: step[1]
    )
    def test_batch_is_finished_without_a_second_transaction(self, cloud: MemoryCloud, step: tuple[type, str]) -> None:
        cloud.deploy_until(*step)
        assert cloud.list_undeployed() == "1"
        assert (cloud.deploy().deployed_ids, len(cloud.engine.starts)) == (("1",), 1)

    def test_failure_of_the_resumed_batch_stops_the_rollout(self, cloud: MemoryCloud) -> None:
        cloud.override("workers", BAD, "12")
        cloud.deploy_until(FuelTransactions, "follow")
        report = cloud.deploy(confirm=lambda _: pytest.fail("a plan was offered"))
        assert (list(map(type, report.errors)), len(cloud.engine.starts)) == ([ServiceStoppedError], 1)

    def test_resumed_batch_does_not_pass_without_its_probe(self, cloud: MemoryCloud) -> None:
        cloud.deploy_until(FuelTransactions, "follow", check="true")
        (error,) = cloud.deploy().errors
        assert isinstance(error, RolloutFailedError)
        assert ("`check` command from an earlier" in error.message, cloud.list_undeployed()) == (True, "1")

    def test_transaction_whose_response_was_lost_is_awaited_but_proves_nothing(self, cloud: MemoryCloud) -> None:
        cloud.engine.add_transaction("deployment")
        cloud.engine.lost_responses = 1
        report = cloud.deploy()
        assert (list(map(type, report.errors)), list(report.undeployed)) == ([RunOutcomeUnknownError], ["1"])
        (transaction,) = cloud.deploy(confirm=lambda _: False).transactions
        assert (transaction.is_resumed, bool(transaction.tasks), cloud.list_undeployed()) == (True, True, "1")

    def test_recorded_transaction_is_followed_although_another_came_first(self, cloud: MemoryCloud) -> None:
        cloud.engine.add_transaction("deployment")
        own_id = cloud.engine.deploy_changes()
        open_batch = OpenBatch(Batch({"1": ()}), {}, is_noop=False, previous_id=0, id=own_id)
        result = cloud.transactions.follow(open_batch, MASKER, lambda _: None)
        assert result
        assert result.id == own_id

    def test_transaction_that_cannot_be_recorded_is_not_called_unstarted(self, cloud: MemoryCloud) -> None:
        with mock.patch.object(
            RolloutJournal, "save", side_effect=[None, StateError("the disk is full", hint="free some space")]
        ):
            report = cloud.deploy()
        assert (list(map(type, report.errors)), report.unstarted_ids) == ([RunOutcomeUnknownError], [])


class TestNoop:
    def test_changes_no_service_and_deploys_nothing(self, cloud: MemoryCloud) -> None:
        report = cloud.deploy(noop=True)
        assert (report.exit_code, cloud.engine.executed, cloud.journal.open_batch) == (ExitCode.OK, [], None)
        assert cloud.list_undeployed() == "1"

    def test_that_nailgun_has_ignored_is_an_error(self, cloud: MemoryCloud) -> None:
        run_tasks = cloud.client.run_tasks

        def ignore_noop(*arguments: Any, **_options: Any) -> Any:
            return run_tasks(*arguments, noop=False)

        with mock.patch.object(cloud.client, "run_tasks", ignore_noop):
            report = cloud.deploy(noop=True)
        assert ("really ran" in report.errors[0].message, list(report.undeployed)) == (True, ["1"])


class TestOptions:
    def test_service_that_the_tasks_have_started_must_survive_its_option(self, cloud: MemoryCloud) -> None:
        cloud.nodes["1"].stop(SERVICE)
        cloud.override(OPTION, BAD, "1")
        cloud.deploy_until(HealthMonitor, "find_stopped")
        assert list(map(type, cloud.deploy().errors)) == [ServiceStoppedError]

    def test_restart_that_fails_after_the_tasks_is_an_error(self, cloud: MemoryCloud) -> None:
        cloud.override(OPTION, 9, "1")
        cloud.nodes["1"].broken_scripts.add("restart")
        assert list(map(type, cloud.deploy().errors)) == [RolloutFailedError]

    def test_one_missed_reply_after_the_tasks_stops_the_rollout(self, cloud: MemoryCloud) -> None:
        with mock.patch.object(HealthMonitor, "list_healthy", side_effect=RolloutFailedError("no reply")):
            assert [error.message for error in cloud.deploy().errors] == ["no reply"]

    def test_service_that_an_option_has_stopped_is_started_after_the_correction(self, computes: MemoryCloud) -> None:
        for value in (BAD, 9):
            computes.override(OPTION, value, "1")
            computes.deploy(redeploy=True)
        assert computes.list_values()[0] == 9

    def test_option_that_changes_during_the_tasks_is_not_activated(self, cloud: MemoryCloud) -> None:
        cloud.override(OPTION, BAD, "1")
        cloud.engine.actions["update_hosts"] = lambda _: cloud.override(OPTION, 5, "1")
        (error,) = cloud.deploy().errors
        assert ("changed while its batch" in error.message, cloud.list_values()[0]) == (True, None)

    def test_removed_option_leaves_the_file_before_the_tasks_write_fuels_value(self, computes: MemoryCloud) -> None:
        computes.override(OPTION, 9, "1")
        computes.deploy(redeploy=True)
        computes.override(OPTION, None, "1")
        computes.deploy_until(NailgunClient, "run_tasks")
        assert TITLE not in computes.nodes["1"].options

    def test_failed_removal_is_reported_and_starts_no_task(self, computes: MemoryCloud) -> None:
        computes.override(OPTION, 9, "1")
        computes.deploy_in_fuel()
        computes.override(OPTION, None, "1")
        computes.nodes["1"].broken_scripts.add("write")
        assert (list(computes.deploy().undeployed), computes.engine.starts) == (["1"], [])

    def test_fuels_own_value_is_written_if_the_tasks_skip_it(self, computes: MemoryCloud) -> None:
        computes.set_fuel_values("1", configuration={"nova_config": {TITLE: {"value": 3}}})
        del computes.engine.actions["create_resources"]
        for value in (9, None):
            computes.override(OPTION, value, "1")
            computes.deploy(redeploy=True)
        assert computes.list_values()[0] == 3

    def test_option_that_the_tasks_have_skipped_is_not_deployed(self, computes: MemoryCloud) -> None:
        computes.set_fuel_values("1", configuration_options={"types_filter": ["package"]})
        del computes.engine.actions["create_resources"]
        computes.override(OPTION, 9, "1")
        (error,) = computes.deploy().errors
        assert ("did not write" in error.message, computes.list_undeployed()) == (True, "1")

    def test_routing_agent_is_not_restarted_after_the_tasks(self, computes: MemoryCloud) -> None:
        computes.nodes["1"].start("neutron-l3-agent")
        computes.override("neutron.conf:DEFAULT/debug", True, "1")
        assert list(computes.deploy(redeploy=True).undeployed) == ["1"]
        assert "DEFAULT/debug" not in computes.nodes["1"].processes["neutron-l3-agent"].options
