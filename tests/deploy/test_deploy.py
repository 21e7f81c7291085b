"""U34: ``deploy`` runs the readers of changed keys, and handles each of Nailgun's traps."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest
from werkzeug.wrappers import Response

from configdb_sync.api import (
    BusyError,
    DeploymentFailedError,
    DeploymentListener,
    DeploymentPlan,
    ExitCode,
    PlanChangedError,
    Report,
    SettingsError,
    TaskStatus,
    UndeployedChangesError,
    UnknownTaskError,
)
from configdb_sync.http.transport import TransferLimits
from tests.deploy.conftest import NEW_PASSWORD, OLD_PASSWORD, PASSWORD_KEY, RELEASES, FuelCloud
from tests.support.command_line import snapshot
from tests.support.manifests import write_modules
from tests.support.transactions import STAGE_TASKS

DEBUG_TASKS = [("2", "globals"), ("2", "logging"), ("2", "top-role-compute")]
WORKERS_TASKS = [("2", "ceilometer-compute"), ("2", "top-role-compute")]


def on_all_releases(*, quick: str) -> pytest.MarkDecorator:
    """Run a test on each release. All but one are long tests."""
    releases = [pytest.param(release, marks=() if release == quick else pytest.mark.long) for release in RELEASES]
    return pytest.mark.parametrize("release", releases)


class AfterSync(DeploymentListener):
    """Calls a function after the deployment's n-th sync."""

    def __init__(self, number: int, action: Callable[[], object]) -> None:
        self.remaining, self.action = number, action

    def on_sync_done(self, report: Report) -> None:
        del report
        self.remaining -= 1
        if self.remaining == 0:
            self.action()


def read_passwords(fuel: FuelCloud) -> set[str]:
    readers = [("1", "neutron-db"), ("1", "neutron-server"), ("2", "neutron-agent"), ("3", "neutron-agent")]
    return {value["database"]["passwd"] for reader in readers for value in fuel.services[reader].values()}


@on_all_releases(quick="9.0.1")
def test_debug_on_one_compute_and_its_removal_run_only_its_readers(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, node=2)
    fuel.deploy()
    assert fuel.pop_executed() == DEBUG_TASKS
    assert fuel.services["2", "logging"] == {"debug": True}

    request_count = len(fuel.engine.starts)
    assert not fuel.deploy().syncs
    assert len(fuel.engine.starts) == request_count

    fuel.env.overrides.unset("debug", node=2)
    assert [key.is_removed for key in fuel.env.plan_deployment().keys["2"]] == [True]
    fuel.deploy()
    assert fuel.pop_executed() == DEBUG_TASKS
    assert fuel.services["2", "top-role-compute"]["debug"] is False
    assert fuel.list_remaining() == []


@on_all_releases(quick="newton")
def test_neutron_password_reaches_the_database_and_neutron_in_one_transaction(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(PASSWORD_KEY, NEW_PASSWORD, all_nodes=True)
    report = fuel.deploy()
    assert read_passwords(fuel) == {NEW_PASSWORD}
    assert report.plan.warnings == ()
    assert fuel.engine.starts == [
        ("nodes=1,2,3&force=1", ["globals", STAGE_TASKS["main"]]),
        ("nodes=1,2,3&force=1", ["neutron-agent", "neutron-db", "neutron-server"]),
    ]
    fuel.env.overrides.unset(PASSWORD_KEY, all_nodes=True)
    fuel.deploy()
    assert read_passwords(fuel) == {OLD_PASSWORD}


@pytest.mark.long
def test_overrides_that_globals_wipes_are_restored_without_the_plugins_task(fuel: FuelCloud) -> None:
    fuel.engine.tasks = [task for task in fuel.engine.tasks if task["id"] not in STAGE_TASKS.values()]
    fuel.env.overrides.set("neutron_config.database.passwd", NEW_PASSWORD, node=2)
    fuel.deploy()
    fuel.pop_executed()
    fuel.env.overrides.set("debug", True, node=2)
    fuel.deploy()
    assert fuel.pop_executed() == DEBUG_TASKS
    assert fuel.cloud.read(2, "globals")["neutron_config"]["database"]["passwd"] == NEW_PASSWORD


@pytest.mark.long
def test_expired_override_is_deployed(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2, duration="8h")
    fuel.deploy()
    fuel.cloud.clock.advance(9 * 3600)
    assert fuel.list_remaining() == WORKERS_TASKS
    fuel.deploy()
    assert fuel.services["2", "top-role-compute"]["workers"] == 2


def test_one_node_goes_first_and_the_others_files_stay_untouched(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, role="compute")
    # The plugin's sync task would reach node 3, so only the second sync can restore this after `globals`.
    fuel.env.overrides.set("neutron_config.database.passwd", NEW_PASSWORD, node=2)
    report = fuel.deploy(node="node-2")
    assert sorted(fuel.pop_executed()) == sorted([*DEBUG_TASKS, ("2", "neutron-agent")])
    assert fuel.services["2", "neutron-agent"]["neutron_config"]["database"]["passwd"] == NEW_PASSWORD
    assert fuel.cloud.read_key("debug", (2, 3)) == [True, False]
    assert {node_id for node_id, _ in report.plan.postponed} == {"3"}
    assert {node_id for node_id, _ in fuel.list_remaining()} == {"3"}


@pytest.mark.long
def test_key_stays_undeployed_until_all_its_readers_have_run(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, node=2)
    with pytest.raises(UnknownTaskError, match="did you mean logging"):
        fuel.env.deploy(task="loging")
    fuel.deploy(task="logging")
    assert fuel.pop_executed() == DEBUG_TASKS[:2]
    assert fuel.list_remaining() == DEBUG_TASKS[2:]


def test_splitting_a_shared_secret_is_warned_about(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(PASSWORD_KEY, NEW_PASSWORD, role="controller")
    (scope_warning,) = fuel.env.plan_deployment().warnings
    fuel.env.overrides.set(PASSWORD_KEY, NEW_PASSWORD, role="compute")
    assert fuel.env.plan_deployment().warnings == ()
    assert fuel.env.plan_deployment(node=1).warnings == (scope_warning,)
    assert f"{PASSWORD_KEY}: readers on nodes 2, 3" in scope_warning
    fuel.nailgun.get_node("3")["online"] = False
    plan = fuel.env.plan_deployment()
    assert ("node 3" in plan.warnings[0], plan.left_out) == (True, {"3": "the node is offline"})


@pytest.mark.long
def test_removal_that_ends_a_split_is_not_warned_about(fuel: FuelCloud) -> None:
    fuel.engine.actions["globals"] = lambda _: fuel.cloud.rewrite(
        1, "globals", quantum_settings=fuel.cloud.read(1)["quantum_settings"]
    )
    fuel.env.overrides.set(PASSWORD_KEY, NEW_PASSWORD, node=1)
    assert fuel.deploy().plan.warnings
    fuel.env.overrides.unset(PASSWORD_KEY, node=1)
    assert not fuel.deploy().plan.warnings


@pytest.mark.long
def test_plan_changes_nothing_and_needs_no_nailgun(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, node=2)
    fuel.env.overrides.set("external_ntp", "b", node=3)
    files = snapshot(fuel.cloud.root)
    fuel.cloud.command_line.pop_writes()
    assert fuel.env.plan_deployment().is_deployed_known
    del fuel.cloud.settings["nailgun"]
    plan = fuel.env.plan_deployment()
    assert (sorted(plan.node_tasks), plan.is_deployed_known) == (DEBUG_TASKS, False)
    assert [(key.key, key.tasks) for key in plan.keys["3"]] == [(("external_ntp",), frozenset())]
    assert (snapshot(fuel.cloud.root), fuel.cloud.command_line.pop_writes(), fuel.engine.starts) == (files, [], [])


@pytest.mark.parametrize("missing", ["nailgun", "manifests", "source"])
@pytest.mark.long
def test_deployment_needs_nailgun_manifests_and_the_nodes(fuel: FuelCloud, missing: str) -> None:
    fuel.env.overrides.set("debug", True, node=2)
    fuel.cloud.settings.pop(missing, None)
    env = fuel.env
    with pytest.raises(SettingsError, match=f"`{missing}`"):
        (type(env)(env.id, env.session, "nailgun") if missing == "source" else env).deploy()
    assert fuel.cloud.read(2)["debug"] is False


def test_cpu_pinning_saved_in_fuel_is_not_swallowed(fuel: FuelCloud) -> None:
    fuel.nailgun.deployment.append({"uid": "2", "nova": {}})
    fuel.engine.deploy_changes()
    fuel.env.overrides.set("workers", 9, node=2)
    nova = fuel.nailgun.get_deployment_data("2")["nova"]
    report = fuel.env.deploy(listener=AfterSync(1, lambda: nova.update(cpu_pinning=[0])))
    assert [type(error) for error in report.errors] == [UndeployedChangesError]
    with pytest.raises(UndeployedChangesError, match="node 2"):
        fuel.env.deploy()
    assert "not deployed" in fuel.env.plan_deployment().warnings[0]
    assert fuel.engine.starts == []


@pytest.mark.parametrize("release", ["9.0.1"])
def test_nothing_is_changed_if_the_deployed_data_is_too_large_to_compare(fuel: FuelCloud) -> None:
    fuel.engine.deploy_changes()
    for deployed_data in fuel.nailgun.deployment_info.values():
        deployed_data["2"] = {"padding": "x" * TransferLimits().max_response_bytes}
    fuel.env.overrides.set("workers", 9, node=2)
    result = fuel.cloud.cli("deploy", "--yes")
    assert (result.code, "`fuel2 env redeploy 5`" in result.err) == (ExitCode.UNSAFE, True)
    assert "nothing can be deployed now: cannot check" in fuel.env.plan_deployment().warnings[0]
    assert (fuel.cloud.read(2)["workers"], fuel.engine.starts) == (2, [])


def test_nothing_is_changed_while_fuel_has_work_of_its_own(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.engine.save_setting("top-role-compute")
    with pytest.raises(UndeployedChangesError, match="`fuel2 env deploy 5`"):
        fuel.env.deploy()
    assert "not deployed" in fuel.env.plan_deployment().warnings[0]
    fuel.nailgun.cluster["changes"] = []
    fuel.engine.add_transaction("verify_networks", "running")
    with pytest.raises(BusyError):
        fuel.env.deploy()
    assert (fuel.cloud.read(2)["workers"], fuel.engine.starts) == (2, [])


def test_change_saved_in_fuel_between_two_transactions_is_not_swallowed(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, node=2)
    report = fuel.env.deploy(listener=AfterSync(2, lambda: fuel.engine.save_setting("logging")))
    assert [type(error) for error in report.errors] == [UndeployedChangesError]
    assert ("2", "logging") in fuel.engine.due


def test_no_more_runs_than_was_confirmed(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, node=2)
    assert fuel.env.deploy(confirm=lambda _: False).exit_code is ExitCode.PARTIAL
    assert fuel.cloud.read(2)["debug"] is False
    plans: list[DeploymentPlan] = []

    def confirm_first_plan(plan: DeploymentPlan) -> bool:
        plans.append(plan)
        fuel.env.overrides.set("workers", 9, node=3)
        return len(plans) == 1

    assert fuel.env.deploy(confirm=confirm_first_plan).is_declined
    assert plans[0].node_tasks < plans[1].node_tasks
    assert fuel.engine.starts == []

    report = fuel.env.deploy(listener=AfterSync(2, lambda: fuel.env.overrides.set("external_ntp", "b", node=1)))
    assert [type(error) for error in report.errors] == [PlanChangedError]
    assert fuel.pop_executed() == [("2", "globals")]


@pytest.mark.long
def test_second_deployment_is_refused_while_one_is_running(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)

    def deploy_again() -> None:
        with pytest.raises(BusyError, match="another call"):
            fuel.env.deploy()

    fuel.deploy(listener=AfterSync(1, deploy_again))
    assert len(fuel.engine.starts) == 1


@pytest.mark.parametrize("sync_number", [pytest.param(1, marks=pytest.mark.long), 2])
def test_no_reader_runs_after_a_failed_sync(fuel: FuelCloud, sync_number: int) -> None:
    fuel.env.overrides.set("debug", True, node=2)
    del fuel.engine.actions[STAGE_TASKS["main"]]

    def damage_file(_node_id: str = "2") -> None:
        fuel.cloud.path(2, "globals").write_text("debug: [")

    if sync_number == 1:
        damage_file()
    fuel.engine.actions["globals"] = damage_file
    report = fuel.env.deploy()
    assert report.exit_code is ExitCode.PARTIAL
    assert [type(error) for error in report.errors] == [DeploymentFailedError]
    assert fuel.pop_executed() == DEBUG_TASKS[: sync_number - 1]


@pytest.mark.parametrize(
    "node_state",
    [
        {"status": "error"},
        *(pytest.param(state, marks=pytest.mark.long) for state in ({"online": False}, {"status": "provisioned"})),
    ],
    ids=str,
)
def test_unavailable_node_is_left_out_and_reported(fuel: FuelCloud, node_state: dict[str, object]) -> None:
    fuel.env.overrides.set("workers", 9, role="compute")
    fuel.nailgun.get_node("3").update(node_state)
    report = fuel.env.deploy()
    assert (report.exit_code, list(report.plan.left_out)) == (ExitCode.PARTIAL, ["3"])
    assert sorted(fuel.pop_executed()) == WORKERS_TASKS
    # With no node left, an empty list would mean all nodes to Nailgun.
    assert fuel.env.deploy().exit_code is ExitCode.PARTIAL
    assert len(fuel.engine.starts) == 1


def test_ready_transaction_that_dropped_a_node_is_a_failure(fuel: FuelCloud, monkeypatch: pytest.MonkeyPatch) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    start_tasks = fuel.engine.start_tasks
    monkeypatch.setattr(
        fuel.engine,
        "start_tasks",
        lambda request: fuel.nailgun.get_node("2").update(online=False) or start_tasks(request),
    )
    report = fuel.env.deploy()
    (transaction,) = report.transactions
    assert (transaction.status, {task.status for task in transaction.tasks}) == ("ready", {TaskStatus.MISSING})
    assert report.exit_code is ExitCode.PARTIAL


@on_all_releases(quick="9.2")
def test_reader_that_fuel_skips_is_reported_and_not_run_again(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.engine.disabled.add("ceilometer-compute")
    (transaction,) = fuel.deploy().transactions
    assert transaction.group_nodes(TaskStatus.SKIPPED) == {"ceilometer-compute": ["2"]}
    assert fuel.list_remaining() == []


@on_all_releases(quick="9.2")
def test_failure_names_node_and_task_and_can_be_retried(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.engine.failing.add(("2", "top-role-compute"))
    report = fuel.env.deploy()
    (error,) = report.errors
    assert "top-role-compute failed on node 2" in error.message
    assert (report.exit_code, fuel.nailgun.get_node("2")["status"]) == (ExitCode.PARTIAL, "error")
    assert ("2", "top-role-compute") in fuel.list_remaining()
    fuel.engine.failing.clear()
    fuel.deploy()
    assert (fuel.list_remaining(), fuel.nailgun.get_node("2")["status"]) == ([], "ready")


@pytest.mark.long
def test_node_that_another_nodes_failure_stopped_is_made_ready_again(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, role="compute")
    fuel.engine.failing.add(("3", "ceilometer-compute"))
    fuel.env.deploy()
    fuel.nailgun.get_node("2")["status"] = "stopped"  # As Astute does when it ends a transaction early.
    fuel.engine.failing.clear()
    assert "stopped by an earlier failure: node 2" in fuel.cloud.cli("deploy", "--yes").out
    assert {node["status"] for node in fuel.nailgun.nodes} == {"ready"}


@pytest.mark.long
def test_node_is_not_retried_once_fuels_own_deployment_has_failed_on_it(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.engine.failing.add(("2", "top-role-compute"))
    fuel.env.deploy()
    fuel.engine.deploy_changes()
    assert list(fuel.env.plan_deployment().left_out) == ["2"]


@pytest.mark.parametrize(
    ("release", "failing_task"), [("9.2", ("3", "globals")), ("9.0.1", ("master", STAGE_TASKS["main"]))]
)
@pytest.mark.long
def test_failure_around_globals_restores_the_overrides_and_stops(
    fuel: FuelCloud, failing_task: tuple[str, str]
) -> None:
    del fuel.engine.actions[STAGE_TASKS["main"]]
    fuel.env.overrides.set_many({"debug": True, "neutron_config.database.passwd": NEW_PASSWORD}, role="compute")
    fuel.engine.failing.add(failing_task)
    (error,) = fuel.env.deploy().errors
    assert failing_task[1] in error.message
    assert {task for _, task in fuel.pop_executed()} == {"globals"}
    assert fuel.cloud.read(2, "globals")["neutron_config"]["database"]["passwd"] == NEW_PASSWORD
    fuel.engine.failing.clear()
    fuel.deploy()
    assert {node["status"] for node in fuel.nailgun.nodes} == {"ready"}


@pytest.mark.long
def test_nailguns_own_error_is_shown_without_secrets(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.engine.serialization_error = f"Cannot serialize {OLD_PASSWORD}"
    (error,) = fuel.env.deploy().errors
    assert "Cannot serialize <masked" in error.message


def test_reason_for_a_refused_request_is_shown_without_secrets(
    fuel: FuelCloud, monkeypatch: pytest.MonkeyPatch
) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    body = {"message": f"Invalid value {OLD_PASSWORD}", "errors": []}
    monkeypatch.setattr(fuel.engine, "start_tasks", lambda _: (400, body))
    (error,) = fuel.env.deploy().errors
    assert "Invalid value <masked" in error.message


@pytest.mark.parametrize("release", ["9.0.1"])
def test_noop_is_refused_on_9_0_before_anything_changes(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    with pytest.raises(SettingsError, match="noop"):
        fuel.env.deploy(noop=True)
    assert (fuel.cloud.read(2)["workers"], fuel.engine.starts) == (2, [])


@pytest.mark.parametrize("release", ["9.2", "newton"])
@pytest.mark.long
def test_noop_syncs_and_shows_changes_but_deploys_nothing(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, node=2)
    message = "current_value false, should be true (noop)"
    fuel.engine.noop_reports["logging"] = [("/Stage[main]/Main/Nova_config[DEFAULT/debug]/value", message)]
    report = fuel.deploy(noop=True)
    (transaction,) = report.transactions
    assert [change.after for task in transaction.tasks for change in task.changes] == ["true"]
    assert "globals" in report.plan.warnings[0]
    assert (fuel.cloud.read(2)["debug"], fuel.engine.executed, fuel.list_remaining()) == (True, [], DEBUG_TASKS)

    fuel.engine.failing.add(("2", "logging"))
    report = fuel.env.deploy(noop=True)
    assert (report.transactions[0].status, report.exit_code) == ("ready", ExitCode.PARTIAL)


def test_override_that_no_reader_saw_is_removed_from_the_files(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.cloud.sync()
    fuel.env.overrides.unset("workers", node=2)
    assert fuel.env.plan_deployment(node=3).has_pending_elsewhere
    assert fuel.cloud.cli("deploy", "--yes").out.endswith("No task had to run.\n")
    assert (fuel.cloud.read(2)["workers"], fuel.engine.starts) == (2, [])


def test_override_that_a_reader_wipes_is_restored_and_not_called_deployed(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.engine.actions["ceilometer-compute"] = lambda _: fuel.cloud.rewrite(2)
    report = fuel.env.deploy()
    assert (report.exit_code, list(report.undeployed), fuel.cloud.read(2)["workers"]) == (ExitCode.PARTIAL, ["2"], 9)


def test_override_that_a_reader_wipes_is_restored_although_a_later_one_fails(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.engine.actions["top-role-compute"] = lambda _: fuel.cloud.rewrite(2)
    fuel.engine.failing.add(("2", "ceilometer-compute"))
    assert (fuel.env.deploy().exit_code, fuel.cloud.read(2)["workers"]) == (ExitCode.PARTIAL, 9)
    assert ("2", "top-role-compute") in fuel.pop_executed()


def test_node_that_cannot_be_synced_after_its_readers_is_not_called_deployed(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("external_ntp", "b", node=1)
    fuel.engine.actions["ntp-server"] = lambda _: fuel.nailgun.get_node("1").update(online=False)
    result = fuel.cloud.cli("deploy", "--yes")
    assert (result.code, "Deployed" in result.out) == (ExitCode.PARTIAL, False)
    assert "node 1 could not be synced" in result.out
    fuel.nailgun.get_node("1")["online"] = True
    assert fuel.list_remaining() == [("1", "ntp-server")]


@pytest.mark.long
def test_service_that_is_switched_on_while_its_key_is_not_overridden_is_a_reader_again(fuel: FuelCloud) -> None:
    fuel.engine.disabled.add("ceilometer-compute")
    fuel.env.overrides.set_many({"workers": 9, "external_ntp": "b"}, node=2)
    fuel.deploy()
    fuel.env.overrides.unset("workers", node=2)
    fuel.deploy()
    fuel.engine.disabled.clear()
    fuel.engine.deploy_changes(force=True)
    fuel.cloud.cli("status")
    fuel.env.overrides.set("workers", 7, node=2)
    assert fuel.list_remaining() == WORKERS_TASKS


@pytest.mark.long
def test_tasks_count_although_nailgun_was_down_during_the_sync(fuel: FuelCloud) -> None:
    def confirm(_: DeploymentPlan) -> bool:
        fuel.nailgun.handlers["/transactions"] = lambda _: Response("down", 503)
        return True

    fuel.env.overrides.set("workers", 9, node=2)
    fuel.deploy(confirm=confirm, listener=AfterSync(1, fuel.nailgun.handlers.clear))


def test_override_that_a_restore_takes_back_is_deployed(fuel: FuelCloud, tmp_path: Path) -> None:
    assert fuel.cloud.cli("admin", "backup", tmp_path / "backup.tgz").code == ExitCode.OK
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.deploy()
    fuel.cloud.close()
    assert fuel.cloud.cli("admin", "restore", tmp_path / "backup.tgz", "--replace").code == ExitCode.OK
    fuel.cloud.sync(accept="configdb")
    fuel.deploy()
    assert fuel.services["2", "top-role-compute"]["workers"] == 2


def test_node_that_was_never_synced_is_reported_until_it_gets_its_roles_override(fuel: FuelCloud) -> None:
    new_node = fuel.nailgun.get_node("3") | {"id": 4, "fqdn": "node-4.example.com", "online": False}
    fuel.nailgun.nodes.append(new_node)
    assert fuel.env.plan_deployment().left_out == {}
    fuel.env.overrides.set("workers", 9, role="compute")
    for is_online in (False, True):  # Even then, it does not respond.
        new_node["online"] = is_online
        report = fuel.env.deploy()
        assert (report.exit_code, list(report.plan.left_out)) == (ExitCode.PARTIAL, ["4"])
    fuel.cloud.add_node(4, "compute")
    fuel.deploy(role="compute")
    assert fuel.services["4", "top-role-compute"]["workers"] == 9


def test_override_that_went_with_a_purged_tenant_is_taken_back(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.deploy()
    for command in ("create blue", "move admin blue", "delete blue --retention 0", "purge"):
        assert fuel.cloud.cli("tenant", *command.split()).code == ExitCode.OK
        fuel.cloud.clock.advance(5)
    fuel.deploy()
    assert fuel.services["2", "top-role-compute"]["workers"] == 2


def test_rule_without_effect_is_named_in_the_plan(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.cloud.put_overrides(2, "astute", {"workers": 5})
    (warning,) = fuel.env.plan_deployment().warnings
    assert ("is blocked by" in warning, warning.endswith("(node 2)")) == (True, True)
    assert fuel.env.plan_deployment(node=3).warnings == ()


def test_new_secret_is_shared_only_by_the_nodes_that_get_it(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("quantum_settings.new_password", NEW_PASSWORD, role="compute", new_key=True)
    assert fuel.env.plan_deployment().warnings == ()
    assert ["readers on node 3 keep" in warning for warning in fuel.env.plan_deployment(node=2).warnings] == [True]


def test_key_that_is_set_during_the_question_needs_confirmation_although_it_adds_no_task(fuel: FuelCloud) -> None:
    def confirm_first_key(plan: DeploymentPlan) -> bool:
        fuel.env.overrides.set("neutron_config.database.passwd", NEW_PASSWORD, node=2)
        return len(plan.node_keys) == 1

    fuel.env.overrides.set("neutron_config.debug", True, node=2, new_key=True)
    assert (fuel.env.deploy(confirm=confirm_first_key).is_declined, fuel.engine.starts) == (True, [])


def test_override_that_globals_shadows_is_shown_before_the_readers_run(fuel: FuelCloud) -> None:
    fuel.cloud.write(2, "globals", {"debug": False})
    fuel.cloud.sync()
    fuel.env.overrides.set("neutron_config.debug", True, node=2, new_key=True, data_source="astute")
    fuel.env.overrides.set("debug", True, node=2)
    result = fuel.cloud.cli("deploy", "--yes")
    assert (result.code, "shadowed" in result.out) == (ExitCode.OK, True)


def test_reader_that_also_runs_on_the_master_is_announced(fuel: FuelCloud, tmp_path: Path) -> None:
    modules = write_modules(tmp_path / "other", {"agent": "hiera('workers')"}, roles={"agent": ["compute", "master"]})
    fuel.engine.load_tasks(modules)
    fuel.cloud.settings["manifests"] = str(modules)
    fuel.env.overrides.set("workers", 9, node=2)
    assert fuel.deploy().plan.warnings == ("Fuel also runs agent on the master",)
    assert ("master", "agent") in fuel.engine.executed
