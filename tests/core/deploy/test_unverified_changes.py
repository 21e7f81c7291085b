"""Fuel may deploy a change that no rollout has tried, but the operator is told, and the nodes are checked."""

from typing import Any
from unittest import mock

import pytest

from configdb_sync.api import ExitCode, RolloutListener, Secret
from configdb_sync.basics.common.stages import Stage
from configdb_sync.core.deploy.execute.fuel_transactions import FuelTransactions
from configdb_sync.core.deploy.report import ServiceStoppedError
from configdb_sync.core.deploy.verify.health import HealthMonitor
from configdb_sync.core.deploy.verify.unverified_changes import UnverifiedChangeChecker, list_unverified_keys
from configdb_sync.errors import PlanChangedError
from tests.core.deploy.conftest import MANAGED_OPTION, NOVA, FuelCloud, format_option_key
from tests.core.deploy.memory_cloud import BAD, OPTION, SERVICE, TITLE, BeforeBatch, MemoryCloud

SCHEDULER, FATAL = "nova-scheduler", "fatal"


def run_stage(cloud: MemoryCloud) -> None:
    cloud.sync("123", stage=Stage.MAIN)
    keys = {node_id: keys for node_id, node in cloud.tracker.load().items() if (keys := list_unverified_keys(node))}
    health = HealthMonitor(cloud.bus.services, cloud.clock)
    UnverifiedChangeChecker(cloud.tracker, cloud.transactions.journal, health).record_baseline(keys)


def deploy_unverified(cloud: MemoryCloud, key: str, value: Any) -> None:
    cloud.override(key, value, "123")
    press_deploy_changes(cloud)


def press_deploy_changes(cloud: MemoryCloud) -> None:
    run_stage(cloud)
    cloud.deploy_in_fuel()
    cloud.refresh()


def run_job(cloud: MemoryCloud) -> list[str]:
    return cloud.build_finisher().check_unverified(cloud.tracker.list_unverified())


def list_blocked(cloud: MemoryCloud) -> list[str]:
    return [failure.label for failure in cloud.plan().failures]


@pytest.mark.parametrize(("key", "title"), [(OPTION, TITLE), ("workers", "workers")], ids=["option", "hiera"])
class TestDaemonThatHasDied:
    @pytest.fixture(autouse=True)
    def _break(self, controllers: MemoryCloud, key: str) -> None:
        controllers.override(key, 4, "123")
        controllers.deploy()
        deploy_unverified(controllers, key, BAD)

    def test_blocks_the_change(self, controllers: MemoryCloud, key: str, title: str) -> None:
        with pytest.raises(ServiceStoppedError):
            run_job(controllers)
        assert controllers.journal.stopped_services == {node_id: {SERVICE} for node_id in "123"}
        assert list_blocked(controllers) == [f'{key} = "bad"']
        controllers.deploy_in_fuel()
        assert controllers.list_values(title) == [4, 4, 4]

    @pytest.mark.parametrize("has_job_run", [True, False])
    def test_is_repaired_by_one_rollout(
        self, controllers: MemoryCloud, key: str, title: str, has_job_run: bool
    ) -> None:
        if has_job_run:
            with pytest.raises(ServiceStoppedError):
                run_job(controllers)
        controllers.override(key, 5, "123")
        assert (controllers.deploy().exit_code, controllers.list_values(title)) == (ExitCode.OK, [5, 5, 5])


@pytest.mark.parametrize(("key", "title"), [(OPTION, TITLE), ("workers", "workers")], ids=["option", "hiera"])
@pytest.mark.parametrize("value", [4, BAD])
class TestFuelDeploysDuringARollout:
    """The rollout must stop, because its batches would ignore the daemons that Fuel's deployment has crashed."""

    @staticmethod
    def assert_next_rollout_judges_the_value(cloud: MemoryCloud, key: str, title: str, value: Any) -> None:
        report = cloud.deploy()
        if value == BAD:
            assert (report.exit_code, list_blocked(cloud)) == (ExitCode.PARTIAL, [f'{key} = "bad"'])
            cloud.override(key, 4, "123")
            report = cloud.deploy()
        assert (report.exit_code, cloud.list_values(title)) == (ExitCode.OK, [4, 4, 4])

    def test_during_the_planning(self, computes: MemoryCloud, key: str, title: str, value: Any) -> None:
        deploy_unverified(computes, key, value)
        computes.override("nova.conf:DEFAULT/other", 1, "1")
        # Fuel is still deploying when the rollout starts, but has finished by the time that the plan is ready.
        is_deploying = mock.patch.object(FuelTransactions, "is_deploying", return_value=True)
        with is_deploying, pytest.raises(PlanChangedError):
            computes.deploy()
        self.assert_next_rollout_judges_the_value(computes, key, title, value)

    def test_before_the_confirmation(self, computes: MemoryCloud, key: str, title: str, value: Any) -> None:
        def confirm(_plan: object) -> bool:
            press_deploy_changes(computes)
            return True

        computes.override(key, value, "123")
        with pytest.raises(PlanChangedError):
            computes.deploy(confirm=confirm)
        self.assert_next_rollout_judges_the_value(computes, key, title, value)

    def test_after_the_first_sync(self, computes: MemoryCloud, key: str, title: str, value: Any) -> None:
        listener = mock.Mock(RolloutListener, on_sync_done=lambda _: press_deploy_changes(computes))
        computes.override(key, value, "123")
        report = computes.deploy(listener=listener)
        assert list(map(type, report.errors)) == [PlanChangedError]
        listener.on_batch_start.assert_not_called()
        self.assert_next_rollout_judges_the_value(computes, key, title, value)

    def test_before_the_baseline(self, computes: MemoryCloud, key: str, title: str, value: Any) -> None:
        computes.override(key, value, "123")
        report = computes.deploy(listener=BeforeBatch(1, lambda: press_deploy_changes(computes)))
        assert (list(map(type, report.errors)), report.deployed_ids) == ([PlanChangedError], ())
        self.assert_next_rollout_judges_the_value(computes, key, title, value)


@pytest.mark.parametrize("is_checked_meanwhile", [False, True])
def test_unverified_change_on_a_silent_node_stops_no_rollout(computes: MemoryCloud, is_checked_meanwhile: bool) -> None:
    def confirm(_plan: object) -> bool:
        computes.nodes["3"].is_reachable = is_checked_meanwhile
        run_job(computes)
        return True

    deploy_unverified(computes, OPTION, 5)
    computes.override("workers", 4, "1")
    computes.nodes["3"].is_reachable, computes.selected_ids = False, ["1"]
    assert computes.deploy(confirm=confirm).exit_code == ExitCode.OK


def test_removal_is_held_too(controllers: MemoryCloud) -> None:
    controllers.override("workers", 4, "123")
    controllers.deploy()
    controllers.nodes["2"].bad_values[2] = SERVICE
    deploy_unverified(controllers, "workers", None)
    with pytest.raises(ServiceStoppedError):
        run_job(controllers)
    controllers.deploy_in_fuel()
    assert controllers.list_values("workers") == [4, 4, 4]


def test_daemon_that_dies_at_a_later_restart_is_repaired(controllers: MemoryCloud) -> None:
    controllers.override(OPTION, BAD, "123")
    run_stage(controllers)
    controllers.engine.deploy_changes(force=True)  # The option is written after the daemon's restart.
    assert run_job(controllers) == ["1", "2", "3"]
    for node in controllers.nodes.values():
        node.restart(SERVICE)
    controllers.override(OPTION, 5, "123")
    assert (controllers.deploy().exit_code, controllers.list_values()) == (ExitCode.OK, [5, 5, 5])


def test_rollout_blocks_the_change_if_the_job_has_not_run(controllers: MemoryCloud) -> None:
    deploy_unverified(controllers, "workers", BAD)
    assert (controllers.deploy().exit_code, controllers.list_values("workers")) == (ExitCode.PARTIAL, [2, 2, 2])


def test_daemon_that_is_stopped_later_on_an_unselected_node_is_no_outage(computes: MemoryCloud) -> None:
    deploy_unverified(computes, OPTION, 5)
    run_job(computes)
    computes.nodes["3"].stop(SERVICE)
    computes.selected_ids = ["1"]
    assert (computes.deploy().exit_code, computes.journal.stopped_services) == (ExitCode.OK, {})


def test_failed_rollout_blocks_what_fuel_has_only_written(computes: MemoryCloud) -> None:
    computes.override(OPTION, BAD, "123")
    run_stage(computes)
    computes.engine.deploy_changes(force=True)
    computes.override("nova.conf:DEFAULT/other", 1, "123")
    computes.deploy()
    assert list_blocked(computes) == ["nova.conf:DEFAULT/other = 1", f'{OPTION} = "bad"']


def test_failed_rollout_spares_an_option_that_was_in_use(computes: MemoryCloud) -> None:
    deploy_unverified(computes, "nova.conf:DEFAULT/other", 1)
    computes.override(OPTION, BAD, "123")
    computes.deploy()
    assert list_blocked(computes) == [f'{OPTION} = "bad"']


def test_option_that_has_passed_a_check_is_not_held_with_a_new_one(computes: MemoryCloud) -> None:
    deploy_unverified(computes, "nova.conf:DEFAULT/other", 1)
    run_job(computes)
    deploy_unverified(computes, OPTION, BAD)
    with pytest.raises(ServiceStoppedError):
        run_job(computes)
    assert list_blocked(computes) == [f'{OPTION} = "bad"']


def test_option_is_not_blamed_for_a_stopped_daemon_or_for_another_service(computes: MemoryCloud) -> None:
    node = computes.nodes["1"]
    for daemon in (SCHEDULER, "cinder-volume"):
        node.start(daemon)
    node.stop(SCHEDULER)
    deploy_unverified(computes, OPTION, 5)
    node.stop("cinder-volume")
    assert (run_job(computes), list_blocked(computes)) == (["1", "2", "3"], [])


def test_silent_node_is_not_reported_as_checked(computes: MemoryCloud) -> None:
    deploy_unverified(computes, OPTION, 5)
    computes.nodes["2"].is_reachable = False
    assert run_job(computes) == ["1", "3"]


@pytest.mark.parametrize("has_job_run", [True, False])
@pytest.mark.parametrize("periods", [(30, 30, 30), (45, 10, 25), (10, 50, 35)], ids=str)
def test_slowly_crashing_daemon_is_noticed_and_repaired(
    controllers: MemoryCloud, periods: tuple[int, ...], has_job_run: bool
) -> None:
    started_at = dict.fromkeys("123", 0.0)

    def crash_when_due() -> None:
        for (node_id, node), period in zip(controllers.nodes.items(), periods, strict=True):
            is_due = controllers.clock.monotonic() >= started_at[node_id] + period
            if is_due and FATAL in node.processes[SCHEDULER].options.values():
                started_at[node_id] = controllers.clock.monotonic()
                node.restart(SCHEDULER)

    for node in controllers.nodes.values():
        node.start(SCHEDULER)
    deploy_unverified(controllers, OPTION, FATAL)
    for node in controllers.nodes.values():
        node.restart(SCHEDULER)
    controllers.bus.on_call = crash_when_due
    if has_job_run:
        with pytest.raises(ServiceStoppedError, match="nodes 1, 2, 3"):
            run_job(controllers)
    else:
        controllers.tracker.record_unverified(dict.fromkeys("123"))  # As if 0.1.2 had run the stage.
    controllers.override(OPTION, 5, "123")
    report = controllers.deploy()
    assert (report.errors, report.deployed_ids) == ((), ("1", "2", "3"))


@pytest.mark.slow
class TestWithStages:
    KEY = format_option_key(MANAGED_OPTION)

    def list_messages(self, fuel: FuelCloud) -> list[str]:
        return [entry["message"] for entry in fuel.nailgun.notifications]

    def test_commands_say_that_fuel_may_apply_the_change(self, fuel: FuelCloud) -> None:
        path = fuel.cloud.root.with_name("overrides.yaml")
        path.write_text("version: 1\nname: git\noverrides:\n- {key: debug, value: true, all: true}\n")
        for arguments in (("set", "workers=7", "--all"), ("set", "workers=8", "--all", "--sync"), ("apply", path)):
            result = fuel.cloud.cli("override", *arguments)
            assert (result.out + result.err).count(
                "Fuel's next deployment may apply this change without health checks"
            ) == 1

    def test_change_is_announced_once_without_its_value_and_without_a_wait(self, fuel: FuelCloud) -> None:
        change = fuel.env.overrides.set(self.KEY, Secret("Tr0ub4dor-and-more"), role="compute").change
        assert change is not None
        began = fuel.cloud.clock.monotonic()
        for stage in Stage:
            fuel.env.sync(stage=stage)
        assert fuel.cloud.clock.monotonic() == began
        fuel.add_new_node("compute")
        for _ in range(2):
            fuel.engine.deploy_changes(force=True)
        (message,) = self.list_messages(fuel)
        assert f"that no rollout has verified on nodes 2, 3: {self.KEY} (by {change.author})" in message
        assert "Tr0ub4dor" not in message

    @pytest.mark.parametrize("node_count", [2])
    def test_change_that_has_passed_a_rollout_is_not_announced(self, fuel: FuelCloud) -> None:
        for key in ("workers", self.KEY):
            fuel.env.overrides.set(key, 7, role="compute")
        fuel.deploy()
        fuel.add_new_node("compute")
        fuel.engine.deploy_changes(force=True)
        assert self.list_messages(fuel) == []

    def test_crash_shows_in_every_overview_until_it_is_repaired(self, fuel: FuelCloud) -> None:
        node_ids = (2, 3, fuel.add_new_node("compute"))
        for node_id in node_ids:
            fuel.get_node(node_id).bad_values = {666: NOVA}
        fuel.env.overrides.set(self.KEY, 666, role="compute")
        fuel.engine.deploy_changes(force=True)
        status, doctor = fuel.cloud.cli("status", "--exit-code"), fuel.cloud.cli("doctor")
        assert (status.code, "ERROR" in status.out) == (ExitCode.PARTIAL, True)
        assert f"down since a deployment: {NOVA}" in " ".join((doctor.out + doctor.err).split())
        for text in (" ".join(status.err.split()), str(self.list_messages(fuel))):
            assert f"{self.KEY} = 666 failed on nodes 2, 3" in text
            assert "likely cause" in text

        fuel.env.overrides.set(self.KEY, 7, role="compute")
        fuel.deploy()
        assert [fuel.read_nova(node_id)[MANAGED_OPTION] for node_id in node_ids] == [7, 7, 7]
        assert fuel.cloud.cli("status", "--exit-code").code == ExitCode.OK

    def test_interrupted_noop_run_does_not_hide_a_deployment(self, fuel: FuelCloud) -> None:
        fuel.env.overrides.set("workers", 9, role="compute")
        fuel.interrupt_noop_run()
        fuel.engine.deploy_changes(force=True)
        assert fuel.list_remaining() == []

    def test_interrupted_noop_run_does_not_hide_a_crash(self, fuel: FuelCloud) -> None:
        fuel.env.overrides.set("workers", 666, role="compute")
        fuel.interrupt_noop_run()
        for node_id in (2, 3):
            fuel.get_node(node_id).bad_values = {666: NOVA}
        fuel.engine.deploy_changes(force=True)
        assert "workers = 666 failed on nodes 2, 3" in str(self.list_messages(fuel))

    @pytest.mark.parametrize("node_count", [2])
    def test_watch_finds_the_crash_if_the_deployment_fails_before_the_job(self, fuel: FuelCloud) -> None:
        fuel.env.overrides.set("workers", 4, role="compute")
        fuel.deploy()
        node_ids = (2, fuel.add_new_node("compute"))
        for node_id in node_ids:
            fuel.get_node(node_id).bad_values = {666: NOVA}
        fuel.env.overrides.set("workers", 666, role="compute")
        with mock.patch.object(type(fuel.env), "finish_new_nodes"):
            fuel.engine.deploy_changes(force=True)
        assert "service-down" in fuel.cloud.cli("watch").out
        assert fuel.env.deploy().exit_code == ExitCode.PARTIAL
        assert [fuel.read_nova(node_id)[MANAGED_OPTION] for node_id in node_ids] == [4, 4]

    def test_new_node_blames_only_the_unverified_option_which_stays_under_observation(self, fuel: FuelCloud) -> None:
        fuel.env.overrides.set(self.KEY, 4, role="compute")
        fuel.deploy()
        for node_id in (2, 3, fuel.add_new_node("compute")):
            fuel.get_node(node_id).bad_values = {666: NOVA}
        fuel.env.overrides.set(OPTION, 666, role="compute")
        fuel.engine.deploy_changes(force=True)
        assert [failure.label for failure in fuel.env.plan_rollout().failures] == [f"{OPTION} = 666"]
        fuel.engine.deploy_changes(force=True)  # This restarts the daemons, whose files still have the line.
        assert "failed on nodes 2, 3" in str(self.list_messages(fuel))
