"""What keeps a rollout from starting a batch, and what stops it after one."""

from collections.abc import Callable, Collection
from dataclasses import replace

import pytest

from configdb_sync.api import ExitCode
from configdb_sync.core.deploy.execute.saved_changes import UndeployedChangesError
from configdb_sync.core.deploy.journal import JournalEntry
from configdb_sync.core.deploy.plan import RolloutPlan
from configdb_sync.core.deploy.report import DegradedClusterError, RolloutFailedError, ServiceStoppedError
from configdb_sync.core.deploy.verify.probe import PROBE_ITEM, CommandProbe
from configdb_sync.core.sync.plan import NodePlan
from configdb_sync.core.sync.report.outcome import NodeReport, Report
from configdb_sync.errors import BusyError, DamagedStateError, PlanChangedError, SettingsError, UnsafeError
from configdb_sync.infrastructure.store.schema import ROLLOUTS
from tests.core.deploy.memory_cloud import BAD, OPTION, SERVICE, TITLE, BeforeBatch, MemoryCloud

Event = Callable[[MemoryCloud], object]


def start_transaction(cloud: MemoryCloud) -> None:
    cloud.engine.add_transaction("verify_networks", "running")


def save_setting(cloud: MemoryCloud) -> None:
    cloud.engine.save_setting()


class TestRefusal:
    @pytest.mark.parametrize(
        ("event", "error_type"),
        [
            pytest.param(start_transaction, BusyError, id="Fuel is busy"),
            pytest.param(save_setting, UndeployedChangesError, id="setting saved in Fuel"),
            pytest.param(lambda cloud: cloud.engine.tasks.pop(), SettingsError, id="stage missing"),
            pytest.param(lambda cloud: cloud.set_offline("3"), DegradedClusterError, id="peer offline"),
            pytest.param(lambda cloud: cloud.nodes["3"].stop(SERVICE), DegradedClusterError, id="peer unhealthy"),
            pytest.param(lambda cloud: cloud.override("rabbit.password", "x", "12"), UnsafeError, id="mixed keys"),
            pytest.param(lambda cloud: cloud.override(OPTION, ["a", "b"], "1"), SettingsError, id="several values"),
        ],
    )
    def test_comes_before_the_first_sync(
        self, controllers: MemoryCloud, event: Event, error_type: type[Exception]
    ) -> None:
        controllers.override("workers", 9, "12")
        event(controllers)
        with pytest.raises(error_type):
            controllers.deploy()
        assert (controllers.read_hiera("1"), controllers.engine.starts) == (2, [])

    def test_of_a_degraded_cluster_can_be_waived(self, controllers: MemoryCloud) -> None:
        controllers.override("workers", 9, "1")
        controllers.nodes["3"].stop(SERVICE)
        assert controllers.deploy(allow_degraded=True).deployed_ids == ("1",)

    def test_follows_from_a_damaged_journal(self, computes: MemoryCloud) -> None:
        computes.transactions.journal.save(JournalEntry())
        computes.tracker.database.write(lambda connection: connection.execute(ROLLOUTS.update().values(body=b"{")))
        with pytest.raises(DamagedStateError):
            computes.deploy()

    def test_protects_a_routing_agent_unless_its_restart_is_allowed(self, computes: MemoryCloud) -> None:
        computes.nodes["1"].start("neutron-l3-agent")
        computes.override("neutron.conf:DEFAULT/debug", True, "1")
        with pytest.raises(UnsafeError, match="neutron-l3-agent"):
            computes.deploy()
        assert computes.deploy(allow_agent_restart=True).deployed_ids == ("1",)


class TestConfirmation:
    def test_declined_plan_changes_no_file(self, computes: MemoryCloud) -> None:
        computes.override("workers", 9, "1")
        report = computes.deploy(confirm=lambda _: False)
        assert (report.exit_code, computes.read_hiera("1"), computes.engine.starts) == (ExitCode.PARTIAL, 2, [])

    def test_is_asked_again_if_the_plan_has_grown(self, computes: MemoryCloud) -> None:
        def confirm_one_node(plan: RolloutPlan) -> bool:
            computes.override("workers", 9, "2")
            return len(plan.keys) == 1

        computes.override("workers", 9, "1")
        assert (computes.deploy(confirm=confirm_one_node).is_declined, computes.engine.starts) == (True, [])


class TestBeforeBatch:
    @pytest.mark.parametrize(
        ("event", "error_type"),
        [
            pytest.param(start_transaction, BusyError, id="Fuel is busy"),
            pytest.param(save_setting, UndeployedChangesError, id="setting saved in Fuel"),
            pytest.param(lambda cloud: cloud.override("workers", 7, "1"), PlanChangedError, id="other value"),
            pytest.param(lambda cloud: cloud.set_offline("1"), RolloutFailedError, id="offline"),
            pytest.param(lambda cloud: cloud.nailgun.nodes.pop(0), RolloutFailedError, id="removed"),
            pytest.param(
                lambda cloud: cloud.nailgun.get_node("1").update(status="provisioned"),
                RolloutFailedError,
                id="reinstalled",
            ),
        ],
    )
    def test_no_task_runs_if_the_confirmed_plan_no_longer_holds(
        self, computes: MemoryCloud, event: Event, error_type: type[Exception]
    ) -> None:
        computes.override("workers", 9, "1")
        report = computes.deploy(listener=BeforeBatch(1, lambda: event(computes)))
        assert (list(map(type, report.errors)), computes.engine.starts) == ([error_type], [])

    @pytest.mark.parametrize(
        "event",
        [
            pytest.param(lambda cloud: cloud.nailgun.get_node("1").update(status="error"), id="failed in Fuel"),
            pytest.param(lambda cloud: cloud.set_fuel_values("1", configuration_options={"a": 1}), id="filter"),
        ],
    )
    def test_no_option_is_written_to_a_node_that_now_needs_tasks(self, computes: MemoryCloud, event: Event) -> None:
        computes.override(OPTION, 9, "1")
        report = computes.deploy(listener=BeforeBatch(1, lambda: event(computes)))
        assert (list(map(type, report.errors)), computes.nodes["1"].options.get(TITLE)) == ([PlanChangedError], None)

    def test_no_task_runs_after_the_lock_is_lost(self, computes: MemoryCloud) -> None:
        def check_lock() -> None:
            raise BusyError("another rollout has the lock")

        computes.override("workers", 9, "1")
        report = computes.deploy(check_lock=check_lock)
        assert (list(map(type, report.errors)), computes.engine.starts) == ([BusyError], [])

    def test_no_task_runs_on_a_node_whose_services_cannot_be_listed(self, computes: MemoryCloud) -> None:
        computes.override("workers", 9, "1")
        computes.nodes["1"].is_reachable = False
        assert (list(map(type, computes.deploy().errors)), computes.engine.starts) == ([RolloutFailedError], [])

    def test_later_batch_does_not_start_unless_its_nodes_are_synced(self, computes: MemoryCloud) -> None:
        computes.override("workers", 9, "123")
        computes.unsyncable_ids.add("3")
        report = computes.deploy()
        assert (report.unstarted_ids, computes.list_values("workers")) == (["2", "3"], [9, 2, 2])

    def test_failed_first_sync_is_not_forgotten_if_its_node_moves_to_a_later_batch(self, computes: MemoryCloud) -> None:
        def add_earlier_node(_plan: RolloutPlan) -> bool:
            computes.override("workers", 9, "1")
            return True

        computes.override("workers", 9, "2")
        computes.unsyncable_ids.add("2")
        assert computes.deploy(confirm=add_earlier_node).unstarted_ids == ["2"]

    def test_node_that_the_sync_has_skipped_gets_no_tasks(self, computes: MemoryCloud) -> None:
        def skip_node(_node_ids: Collection[str]) -> Report:
            return replace(computes.sync(()), nodes=(NodeReport(NodePlan("1", is_skipped=True)),))

        computes.override("workers", 9, "1")
        assert (computes.deploy(sync=skip_node).unstarted_ids, computes.engine.starts) == (["1"], [])

    def test_node_that_has_joined_the_first_batch_is_synced_too(self, computes: MemoryCloud) -> None:
        def change_and_confirm(_plan: RolloutPlan) -> bool:
            computes.override("workers", BAD, "1")
            return True

        computes.override("workers", 9, "2")
        computes.deploy(confirm=change_and_confirm)
        assert computes.list_values("workers") == ["down", 2, 2]

    def test_node_that_only_needs_a_sync_is_reported_if_that_fails(self, computes: MemoryCloud) -> None:
        computes.nailgun.nodes.append(computes.nailgun.get_node("3") | {"id": 4})
        computes.unsyncable_ids.add("4")
        assert list(computes.deploy().plan.left_out) == ["4"]

    def test_peers_are_checked_again(self, controllers: MemoryCloud) -> None:
        controllers.override("workers", 9, "12")
        controllers.engine.actions["update_hosts"] = lambda _: controllers.nodes["3"].items.add("haproxy:heat-api")
        report = controllers.deploy()
        assert list(map(type, report.errors)) == [DegradedClusterError]
        assert controllers.list_values("workers") == [9, 2, 2]


class TestAfterBatch:
    def test_good_value_goes_on_to_the_next_batch(self, computes: MemoryCloud) -> None:
        computes.override("workers", 9, "12")
        report = computes.deploy()
        assert (report.exit_code, report.deployed_ids) == (ExitCode.OK, ("1", "2"))
        assert (computes.list_values("workers"), computes.journal.open_batch) == ([9, 9, 2], None)

    def test_failed_batch_stops_the_rollout_and_leaves_the_later_files_alone(self, computes: MemoryCloud) -> None:
        computes.override("workers", BAD, "12")
        report = computes.deploy()
        assert (list(map(type, report.errors)), report.exit_code) == ([ServiceStoppedError], ExitCode.PARTIAL)
        assert (computes.list_values("workers"), computes.read_hiera("2")) == (["down", 2, 2], 2)
        assert (list(report.undeployed), computes.list_undeployed()) == (["1"], "1")
        assert "history undo 1`. Then run `configdb-sync deploy --node 1`" in str(report.way_back)

    @pytest.mark.parametrize(("fixture", "node_ids"), [("computes", "123"), ("controllers", "12")])
    def test_value_that_the_first_node_has_not_read_goes_no_further(
        self, request: pytest.FixtureRequest, fixture: str, node_ids: str
    ) -> None:
        cloud: MemoryCloud = request.getfixturevalue(fixture)
        for node in cloud.nodes.values():
            node.unmanaged.add(SERVICE)
        cloud.override(OPTION, 9, node_ids)
        report = cloud.deploy()
        assert (report.exit_code, cloud.list_undeployed()) == (ExitCode.PARTIAL, node_ids)
        assert TITLE not in cloud.nodes["2"].options

    def test_service_that_an_earlier_attempt_stopped_is_still_expected(self, computes: MemoryCloud) -> None:
        computes.override("workers", BAD, "1")
        computes.deploy()
        assert list(map(type, computes.deploy(retry=True).errors)) == [ServiceStoppedError]

    def test_controller_must_also_keep_the_services_that_are_no_replicas(self, controllers: MemoryCloud) -> None:
        controllers.nodes["1"].start("ssh")
        controllers.override("workers", 9, "1")
        controllers.engine.actions["update_hosts"] = lambda _: controllers.nodes["1"].stop("ssh")
        assert list(map(type, controllers.deploy().errors)) == [ServiceStoppedError]

    def test_failed_repair_without_a_changed_key_is_not_called_deployed(self, computes: MemoryCloud) -> None:
        computes.transactions.journal.save(JournalEntry(stopped_services={"1": frozenset({"ssh"})}))
        assert list(computes.deploy().undeployed) == ["1"]

    def test_allowed_stop_is_no_failure(self, computes: MemoryCloud) -> None:
        computes.override("workers", BAD, "1")
        assert computes.deploy(allow_stop=[SERVICE]).deployed_ids == ("1",)

    def test_harmed_peer_fails_the_batch_and_does_not_get_the_same_change(self, controllers: MemoryCloud) -> None:
        controllers.override("workers", 9, "12")
        controllers.engine.actions["update_hosts"] = lambda _: controllers.nodes["2"].stop(SERVICE)
        assert controllers.deploy().deployed_ids == ()
        del controllers.engine.actions["update_hosts"]
        controllers.deploy()
        assert controllers.list_values("workers") == [2, 2, 2]

    def test_way_back_does_not_undo_a_correction(self, computes: MemoryCloud) -> None:
        computes.override("workers", BAD, "1")
        computes.engine.actions["update_hosts"] = lambda _: computes.override("workers", 3, "1")
        assert "history undo" not in str(computes.deploy().way_back)


class TestProbe:
    def test_failure_is_not_forgotten_by_a_rollout_without_the_command(self, computes: MemoryCloud) -> None:
        computes.override("workers", 9, "1")
        (error,) = computes.deploy(check="false").errors
        assert ("exited with 1" in error.message, computes.list_undeployed()) == (True, "1")
        with pytest.raises(UnsafeError, match="`check` command from an earlier"):
            computes.deploy()

    def test_success_lets_the_batch_pass(self, computes: MemoryCloud) -> None:
        computes.override("workers", 9, "1")
        assert computes.deploy(check="true").deployed_ids == ("1",)

    def test_command_that_does_not_end_is_killed_and_fails(self) -> None:
        assert "did not end" in str(CommandProbe("sleep 600 | cat", 1, timeout_seconds=0.01).run(["1"]))

    def test_failure_outlasts_a_retry_that_fails_earlier(self, computes: MemoryCloud) -> None:
        computes.override("workers", 9, "1")
        computes.deploy(check="false")
        computes.engine.failing.add(("1", "nova"))
        computes.deploy(check="true")
        assert computes.journal.stopped_services == {"1": {PROBE_ITEM}}
