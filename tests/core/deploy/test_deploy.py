"""``deploy`` redeploys the affected nodes in batches, and handles each of Nailgun's traps."""

from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest
from werkzeug.wrappers import Response

from configdb_sync.api import (
    Batch,
    BusyError,
    ExitCode,
    PlanChangedError,
    Report,
    RolloutFailedError,
    RolloutListener,
    RolloutPlan,
    SettingsError,
    TaskStatus,
    UndeployedChangesError,
)
from configdb_sync.core.deploy.execute.fuel_transactions import PENDING_SECONDS, FuelTransactions
from configdb_sync.errors import DamagedStateError
from configdb_sync.infrastructure.http.transport import TransferLimits
from configdb_sync.infrastructure.store.schema import ROLLOUTS, TRACKED_NODES
from tests.core.deploy.conftest import NEW_PASSWORD, OLD_PASSWORD, PASSWORD_KEY, FuelCloud, on_all_releases
from tests.core.deploy.controllers import set_online
from tests.core.deploy.memory_cloud import MemoryCloud
from tests.support.command_line import snapshot
from tests.support.transactions import STAGE_TASKS

COMPUTE_TASKS = [
    *("upload_configuration", "globals", "pre_hiera_config", "logging", "neutron-agent", "top-role-compute"),
    *("enable_nova_compute_service", "ceilometer-compute", "create_resources", "update_hosts"),
]


class AfterSync(RolloutListener):
    """Calls a function after the rollout's n-th sync."""

    def __init__(self, number: int, action: Callable[[], object]) -> None:
        self.remaining, self.action = number, action

    def on_sync_done(self, report: Report) -> None:
        del report
        self.remaining -= 1
        if self.remaining == 0:
            self.action()


def list_secret_warnings(plan: RolloutPlan) -> tuple[str, ...]:
    return tuple(warning for warning in plan.interruptions if "shared secret" in warning)


def read_passwords(fuel: FuelCloud) -> set[str]:
    readers = [("1", "neutron-db"), ("1", "neutron-server"), ("2", "neutron-agent"), ("3", "neutron-agent")]
    return {value["database"]["passwd"] for reader in readers for value in fuel.seen[reader].values()}


@pytest.mark.slow
@on_all_releases(default="9.0.1")
def test_setting_and_removing_a_key_redeploys_only_its_node_and_nova_has_the_value(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, node=2)
    assert fuel.deploy().deployed_ids == ("2",)
    assert fuel.pop_executed() == {"2": COMPUTE_TASKS}
    assert fuel.read_nova(2)["DEFAULT/debug"] is True

    assert not fuel.deploy().syncs
    assert len(fuel.engine.starts) == 1

    fuel.env.overrides.unset("debug", node=2)
    assert [key.is_removed for key in fuel.env.plan_rollout().keys["2"]] == [True]
    fuel.deploy()
    assert fuel.pop_executed() == {"2": COMPUTE_TASKS}
    assert (fuel.read_nova(2)["DEFAULT/debug"], fuel.list_remaining()) == (False, [])


@pytest.mark.slow
@on_all_releases(default="newton")
def test_password_reaches_the_controller_first_and_then_the_computes(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(PASSWORD_KEY, NEW_PASSWORD, all_nodes=True)
    (warning,) = list_secret_warnings(fuel.deploy().plan)
    assert (read_passwords(fuel), fuel.list_batches()) == ({NEW_PASSWORD}, ["1", "2", "3"])
    assert f"{PASSWORD_KEY} differs between the nodes until the last batch" in warning


@pytest.mark.slow
@pytest.mark.parametrize("node_count", [5])
def test_stages_of_a_batch_sync_only_its_nodes(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, role="compute")
    report = fuel.deploy(batch=3)
    assert fuel.list_batches() == ["2", "3,4,5"]
    synced_ids = [",".join(node.plan.node for node in sync.nodes) for sync in (*fuel.stage_reports, *report.syncs)]
    assert synced_ids == [*["2"] * 3, *["3,4,5"] * 3, "2", "2", "3,4,5", "3,4,5"]


@pytest.mark.slow
def test_key_without_a_reader_is_deployed_and_needs_no_manifests(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("external_ntp", "b", node=2)
    assert [key.readers for key in fuel.env.plan_rollout().keys["2"]] == [()]
    del fuel.cloud.settings["manifests"]
    assert [key.readers for key in fuel.deploy().plan.keys["2"]] == [None]
    assert fuel.pop_executed() == {"2": COMPUTE_TASKS}


@pytest.mark.slow
def test_selected_node_is_deployed_and_the_others_files_stay_untouched(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, role="compute")
    fuel.env.overrides.set("neutron_config.database.passwd", NEW_PASSWORD, node=2)  # `globals` wipes this one.
    report = fuel.deploy(node="node-2")
    assert fuel.seen["2", "neutron-agent"]["neutron_config"]["database"]["passwd"] == NEW_PASSWORD
    assert fuel.cloud.read_key("debug", (2, 3)) == [True, False]
    assert (report.plan.postponed_ids, fuel.list_remaining()) == (("3",), ["3"])


@pytest.mark.slow
def test_splitting_a_shared_secret_is_warned_about(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(PASSWORD_KEY, NEW_PASSWORD, role="controller")
    (scope_warning,) = list_secret_warnings(fuel.env.plan_rollout())
    assert f"{PASSWORD_KEY} will keep a different value on nodes 2, 3" in scope_warning
    fuel.env.overrides.set(PASSWORD_KEY, NEW_PASSWORD, role="compute")
    assert list_secret_warnings(fuel.env.plan_rollout(node=1)) == (scope_warning,)
    fuel.nailgun.get_node("3")["online"] = False
    plan = fuel.env.plan_rollout()
    assert ("on node 3," in plan.interruptions[0], plan.left_out) == (True, {"3": "the node is offline"})


@pytest.mark.long
def test_removal_that_ends_a_split_is_not_warned_about(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(PASSWORD_KEY, NEW_PASSWORD, node=1)
    assert list_secret_warnings(fuel.deploy().plan)
    fuel.env.overrides.unset(PASSWORD_KEY, node=1)
    assert not list_secret_warnings(fuel.deploy().plan)


@pytest.mark.slow
def test_new_secret_is_shared_only_by_the_nodes_that_get_it(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("quantum_settings.new_password", NEW_PASSWORD, role="compute", new_key=True)
    assert ["until the last batch" in warning for warning in list_secret_warnings(fuel.env.plan_rollout())] == [True]
    assert [
        "different value on node 3" in warning for warning in list_secret_warnings(fuel.env.plan_rollout(node=2))
    ] == [True]


def test_plan_changes_nothing_and_needs_no_nailgun(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, node=2)
    files = snapshot(fuel.cloud.root)
    fuel.cloud.command_line.pop_writes()
    assert fuel.env.plan_rollout().is_deployed_known
    del fuel.cloud.settings["nailgun"]
    plan = fuel.env.plan_rollout()
    assert (list(plan.keys), plan.is_deployed_known) == (["2"], False)
    assert (snapshot(fuel.cloud.root), fuel.cloud.command_line.pop_writes(), fuel.engine.starts) == (files, [], [])


@pytest.mark.parametrize("missing", ["nailgun", "source"])
@pytest.mark.long
def test_rollout_needs_nailgun_and_the_nodes(fuel: FuelCloud, missing: str) -> None:
    fuel.env.overrides.set("debug", True, node=2)
    fuel.cloud.settings.pop(missing, None)
    env = fuel.env
    with pytest.raises(SettingsError, match=f"`{missing}`"):
        (type(env)(env.id, env.session, "nailgun") if missing == "source" else env).deploy()
    assert fuel.cloud.read(2)["debug"] is False


@pytest.mark.slow
def test_rollout_is_refused_if_the_plugin_is_not_enabled(fuel: FuelCloud) -> None:
    fuel.engine.tasks = [task for task in fuel.engine.tasks if task["id"] not in STAGE_TASKS.values()]
    fuel.env.overrides.set("debug", True, node=2)
    with pytest.raises(SettingsError, match="not enabled"):
        fuel.env.deploy()
    assert "not enabled" in fuel.env.plan_rollout().warnings[0]
    assert (fuel.cloud.read(2)["debug"], fuel.engine.starts) == (False, [])


@pytest.mark.slow
def test_node_renamed_in_fuel_is_not_swallowed(fuel: FuelCloud) -> None:
    metadata = {"nodes": {"node-3": {"user_node_name": "old"}}}
    fuel.nailgun.deployment += [{"uid": node_id, "network_metadata": metadata} for node_id in "123"]
    fuel.engine.deploy_changes()
    fuel.env.overrides.set("workers", 9, node=2)
    report = fuel.env.deploy(listener=AfterSync(1, lambda: metadata["nodes"]["node-3"].update(user_node_name="new")))
    assert [type(error) for error in report.errors] == [UndeployedChangesError]
    with pytest.raises(UndeployedChangesError, match="network_metadata"):
        fuel.env.deploy()
    assert "not deployed" in fuel.env.plan_rollout().warnings[0]
    assert fuel.engine.starts == []


@pytest.mark.slow
@pytest.mark.parametrize("release", ["9.0.1"])
def test_large_cloud_can_be_deployed_on_9_0(fuel: FuelCloud) -> None:
    fuel.engine.deploy_changes()
    for deployed_data in fuel.nailgun.deployment_info.values():
        deployed_data["2"] = {"padding": "x" * TransferLimits().max_response_bytes}
    fuel.env.overrides.set("workers", 9, node=2)
    assert fuel.deploy().deployed_ids == ("2",)


@pytest.mark.slow
def test_nothing_is_changed_while_fuel_has_work_of_its_own(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.engine.save_setting("top-role-compute")
    with pytest.raises(UndeployedChangesError, match="`fuel2 env deploy 5`"):
        fuel.env.deploy()
    assert "not deployed" in fuel.env.plan_rollout().warnings[0]
    for output_format in ("text", "json"):
        assert "--allow-saved-changes" in fuel.cloud.cli("deploy", "--dry-run", "--format", output_format).out
    fuel.nailgun.cluster["changes"] = []
    fuel.engine.add_transaction("verify_networks", "running")
    with pytest.raises(BusyError):
        fuel.env.deploy()
    assert (fuel.cloud.read(2)["workers"], fuel.engine.starts) == (2, [])


@pytest.mark.slow
def test_change_saved_in_fuel_between_two_batches_is_not_swallowed(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, role="compute")
    report = fuel.env.deploy(listener=AfterSync(2, lambda: fuel.engine.save_setting("logging")))
    assert [type(error) for error in report.errors] == [UndeployedChangesError]
    assert (report.deployed_ids, report.unstarted_ids, ("1", "logging") in fuel.engine.due) == (("2",), ["3"], True)


@pytest.mark.slow
def test_no_more_runs_than_was_confirmed(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, role="compute")
    assert fuel.env.deploy(confirm=lambda _: False).exit_code is ExitCode.PARTIAL
    assert fuel.cloud.read(2)["debug"] is False
    plans: list[RolloutPlan] = []

    def confirm_first_plan(plan: RolloutPlan) -> bool:
        plans.append(plan)
        fuel.env.overrides.set("workers", 9, node=3)
        return len(plans) == 1

    assert fuel.env.deploy(confirm=confirm_first_plan).is_declined
    assert ([len(plan.keys["3"]) for plan in plans], fuel.engine.starts) == ([1, 2], [])

    report = fuel.env.deploy(listener=AfterSync(2, lambda: fuel.env.overrides.set("workers", 10, node=3)))
    assert ([type(error) for error in report.errors], fuel.list_batches()) == ([PlanChangedError], ["2"])


@pytest.mark.slow
def test_key_that_is_set_while_its_batch_runs_is_not_called_deployed(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, node=2)
    fuel.engine.actions["upload_configuration"] = lambda _: fuel.env.overrides.set("external_ntp", "b", node=2)
    report = fuel.env.deploy()
    assert (report.exit_code, report.undeployed) == (ExitCode.PARTIAL, {"2": (("external_ntp",),)})


@pytest.mark.long
def test_second_rollout_is_refused_while_one_is_running(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)

    def deploy_again() -> None:
        with pytest.raises(BusyError, match="another rollout") as raised:
            fuel.env.deploy()
        assert "checking the nodes in the background" in str(raised.value.hint)

    fuel.deploy(listener=AfterSync(1, deploy_again))
    assert len(fuel.engine.starts) == 1


def test_no_task_runs_after_a_failed_sync(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, node=2)
    fuel.cloud.path(2, "globals").write_text("debug: [")
    report = fuel.env.deploy()
    assert ([type(error) for error in report.errors], fuel.engine.starts) == ([RolloutFailedError], [])


@pytest.mark.slow
@pytest.mark.parametrize(
    "node_state", [{"online": False}, pytest.param({"status": "provisioned"}, marks=pytest.mark.long)], ids=str
)
def test_unavailable_node_is_left_out_and_reported(fuel: FuelCloud, node_state: dict[str, object]) -> None:
    fuel.env.overrides.set("workers", 9, role="compute")
    fuel.nailgun.get_node("3").update(node_state)
    report = fuel.env.deploy()
    assert (report.exit_code, list(report.plan.left_out)) == (ExitCode.PARTIAL, ["3"])
    # With no node left, an empty list would mean all nodes to Nailgun.
    assert fuel.env.deploy().exit_code is ExitCode.PARTIAL
    assert fuel.list_batches() == ["2"]


@pytest.mark.slow
def test_node_that_goes_offline_before_its_batch_stops_the_rollout(fuel: FuelCloud) -> None:
    class Listener(RolloutListener):
        def on_batch_start(self, batch: Batch, number: int, count: int) -> None:
            fuel.nailgun.get_node(batch.node_ids[0])["online"] = number < count

    fuel.env.overrides.set("workers", 9, role="compute")
    report = fuel.env.deploy(listener=Listener())
    assert ("node 3 could not be synced" in report.errors[0].message, fuel.list_batches()) == (True, ["2"])


def test_ready_transaction_that_dropped_a_node_is_a_failure(
    computes: MemoryCloud, monkeypatch: pytest.MonkeyPatch
) -> None:
    computes.override("workers", 9, "2")
    start_tasks = computes.engine.start_tasks

    def start_without_node(request: object) -> object:
        computes.nailgun.get_node("2")["online"] = False
        reply = start_tasks(request)
        computes.nailgun.get_node("2")["online"] = True
        return reply

    monkeypatch.setattr(computes.engine, "start_tasks", start_without_node)
    report = computes.deploy()
    (transaction,) = report.transactions
    assert (transaction.status, transaction.group_nodes(TaskStatus.MISSING)) == ("ready", {"globals": ["2"]})
    assert (report.exit_code, computes.list_undeployed()) == (ExitCode.PARTIAL, "2")


@pytest.mark.slow
@on_all_releases(default="9.2")
def test_failure_names_node_and_task_stops_the_rollout_and_can_be_retried(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, role="compute")
    fuel.engine.failing.add(("2", "logging"))
    report = fuel.env.deploy()
    (error,) = report.errors
    assert "logging failed on node 2" in error.message
    assert (report.exit_code, report.unstarted_ids, fuel.list_batches()) == (ExitCode.PARTIAL, ["3"], ["2"])
    assert fuel.nailgun.get_node("2")["status"] == "error"
    fuel.engine.failing.clear()
    fuel.deploy(retry=True)
    assert (fuel.list_remaining(), fuel.nailgun.get_node("2")["status"]) == ([], "ready")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("release", "failing_task"),
    [("9.0.1", ("master", STAGE_TASKS["main"])), pytest.param("9.2", ("2", "globals"), marks=pytest.mark.long)],
)
def test_failure_after_fuel_has_rewritten_the_files_restores_the_overrides(
    fuel: FuelCloud, failing_task: tuple[str, str]
) -> None:
    fuel.env.overrides.set("neutron_config.database.passwd", NEW_PASSWORD, node=2)
    fuel.engine.failing.add(failing_task)
    (error,) = fuel.env.deploy().errors
    assert failing_task[1] in error.message
    # A task that fails on the node counts against the change, which is then blocked there.
    password = NEW_PASSWORD if failing_task[0] == "master" else OLD_PASSWORD
    assert fuel.cloud.read(2, "globals")["neutron_config"]["database"]["passwd"] == password
    assert fuel.list_remaining() == ["2"]


@pytest.mark.slow
def test_transaction_that_stays_pending_ends_with_a_hint_and_is_followed_later(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    with fuel.engine.hold(), pytest.MonkeyPatch.context() as patch:
        patch.setattr(fuel.cloud.clock, "sleep", lambda _: fuel.cloud.clock.advance(PENDING_SECONDS / 3))
        (error,) = fuel.env.deploy().errors
        assert "has not started" in fuel.cloud.cli("deploy", "--yes").out
    assert ("has not started" in error.message, "fuel task --delete" in str(error.hint)) == (True, True)
    assert (fuel.deploy().deployed_ids, len(fuel.engine.starts)) == (("2",), 1)


@pytest.mark.long
def test_nailguns_own_error_is_shown_without_secrets(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.engine.serialization_error = f"Cannot serialize {OLD_PASSWORD}"
    (error,) = fuel.env.deploy().errors
    assert "Cannot serialize <masked" in error.message


@pytest.mark.slow
def test_reason_for_a_refused_request_is_shown_without_secrets(
    fuel: FuelCloud, monkeypatch: pytest.MonkeyPatch
) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    body = {"message": f"Invalid value {OLD_PASSWORD}", "errors": []}
    monkeypatch.setattr(fuel.engine, "start_tasks", lambda _: (400, body))
    report = fuel.env.deploy()
    assert ("Invalid value <masked" in report.errors[0].message, report.unstarted_ids) == (True, ["2"])


@pytest.mark.slow
@pytest.mark.parametrize("release", ["9.0.1"])
def test_noop_is_refused_on_9_0_before_anything_changes(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    with pytest.raises(SettingsError, match="noop"):
        fuel.env.deploy(noop=True)
    assert (fuel.cloud.read(2)["workers"], fuel.engine.starts) == (2, [])


@pytest.mark.slow
def test_noop_syncs_and_shows_changes_but_deploys_nothing(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, node=2)
    message = "current_value false, should be true (noop)"
    fuel.engine.noop_reports["logging"] = [("/Stage[main]/Main/Nova_config[DEFAULT/debug]/value", message)]
    report = fuel.deploy(noop=True)
    (transaction,) = report.transactions
    assert [change.after for task in transaction.tasks for change in task.changes] == ["true"]
    assert "globals" in report.plan.warnings[0]
    assert (fuel.cloud.read(2)["debug"], fuel.engine.executed, fuel.bus.calls) == (True, [], [])
    assert fuel.list_remaining() == ["2"]

    fuel.engine.failing.add(("2", "logging"))
    report = fuel.env.deploy(noop=True)
    assert (report.transactions[0].status, report.exit_code) == ("ready", ExitCode.PARTIAL)


@pytest.mark.slow
def test_override_that_was_synced_and_removed_is_deployed_because_any_task_may_have_read_it(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.env.overrides.unset("workers", node=2)
    assert fuel.list_remaining() == []
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.cloud.sync()
    fuel.run_by_hand("2", "top-role-compute", "enable_nova_compute_service", force=True)
    fuel.env.overrides.unset("workers", node=2)
    fuel.deploy()
    assert fuel.read_nova(2)["DEFAULT/workers"] == 2


@pytest.mark.sample("before its readers")
@pytest.mark.slow
@pytest.mark.parametrize("task", ["logging", "globals"], ids=["before its readers", "before the stage main"])
def test_override_that_a_task_wipes_is_restored_and_not_called_deployed(fuel: FuelCloud, task: str) -> None:
    fuel.env.overrides.set("workers", 9, role="compute")
    fuel.engine.actions[task] = lambda _: fuel.cloud.rewrite(2)
    report = fuel.env.deploy()
    assert (report.errors[0].message.endswith("workers (node 2)"), fuel.list_batches()) == (True, ["2"])
    assert (report.exit_code, list(report.undeployed), fuel.cloud.read(2)["workers"]) == (ExitCode.PARTIAL, ["2"], 9)


@pytest.mark.slow
def test_node_that_cannot_be_synced_after_its_tasks_is_not_called_deployed(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("external_ntp", "b", node=1)
    fuel.engine.actions["update_hosts"] = lambda _: fuel.nailgun.get_node("1").update(online=False)
    result = fuel.cloud.cli("deploy", "--yes")
    assert (result.code, "Deployed" in result.out) == (ExitCode.PARTIAL, False)
    assert "node 1 could not be synced" in result.out
    fuel.nailgun.get_node("1")["online"] = True
    assert fuel.list_remaining() == ["1"]


@pytest.mark.slow
def test_rollout_counts_although_nailgun_was_down_during_the_sync(fuel: FuelCloud) -> None:
    def confirm(_: RolloutPlan) -> bool:
        fuel.nailgun.handlers["/transactions"] = lambda _: Response("down", 503)
        return True

    fuel.env.overrides.set("workers", 9, node=2)
    fuel.deploy(confirm=confirm, listener=AfterSync(1, fuel.nailgun.handlers.clear))


@pytest.mark.slow
def test_override_that_a_restore_takes_back_is_deployed(fuel: FuelCloud, tmp_path: Path) -> None:
    assert fuel.cloud.cli("admin", "backup", tmp_path / "backup.tgz").code == ExitCode.OK
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.deploy()
    fuel.cloud.close()
    assert fuel.cloud.cli("admin", "restore", tmp_path / "backup.tgz", "--replace").code == ExitCode.OK
    fuel.cloud.sync(accept="configdb")
    fuel.deploy()
    assert fuel.read_nova(2)["DEFAULT/workers"] == 2


@pytest.mark.slow
def test_node_that_was_never_synced_is_reported_until_it_gets_its_roles_override(fuel: FuelCloud) -> None:
    new_node = fuel.nailgun.get_node("3") | {"id": 4, "fqdn": "node-4.example.com", "online": False}
    fuel.nailgun.nodes.append(new_node)
    assert fuel.env.plan_rollout().left_out == {}
    fuel.env.overrides.set("workers", 9, role="compute")
    for is_online in (False, True):  # Even then, it does not respond.
        new_node["online"] = is_online
        report = fuel.env.deploy()
        assert (report.exit_code, list(report.plan.left_out)) == (ExitCode.PARTIAL, ["4"])
    fuel.add_node(4)
    fuel.deploy(role="compute")
    assert fuel.read_nova(4)["DEFAULT/workers"] == 9


@pytest.mark.slow
def test_override_that_went_with_a_purged_tenant_is_taken_back(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.deploy()
    for command in ("create blue", "move admin blue", "delete blue --retention 0", "purge"):
        assert fuel.cloud.cli("tenant", *command.split()).code == ExitCode.OK
        fuel.cloud.clock.advance(5)
    fuel.deploy()
    assert fuel.read_nova(2)["DEFAULT/workers"] == 2


@pytest.mark.slow
def test_rule_without_effect_is_named_in_the_plan(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("nova.port", 9, node=2)
    fuel.cloud.rewrite(2, nova="text")
    fuel.cloud.sync()
    (warning,) = fuel.env.plan_rollout().warnings
    assert ("is blocked by" in warning, warning.endswith("(node 2)")) == (True, True)
    assert fuel.env.plan_rollout(node=3).warnings == ()


@pytest.mark.slow
def test_change_of_a_rule_that_another_one_covers_affects_no_node(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.deploy()
    fuel.env.overrides.set("workers", 5, role="compute")
    assert fuel.list_remaining() == ["3"]


@pytest.mark.parametrize("body", [b"{", b'{"stopped_services": {"2": ["\xff"]}}'], ids=["truncated", "not UTF-8"])
def test_damaged_journal_is_refused_until_its_row_is_deleted(computes: MemoryCloud, body: bytes) -> None:
    computes.override("workers", 5, "2")
    computes.deploy_until(FuelTransactions, "follow")
    computes.engine.advance()
    database = computes.tracker.database
    database.write(lambda connection: connection.execute(ROLLOUTS.update().values(body=body)))
    with pytest.raises(DamagedStateError, match="journal"):
        computes.deploy()
    database.write(lambda connection: connection.execute(ROLLOUTS.delete()))
    assert (computes.deploy().exit_code, computes.list_undeployed()) == (ExitCode.OK, "")


@pytest.mark.slow
def test_node_that_fuel_takes_over_before_its_batch_gets_no_tasks(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 5, role="compute")
    fuel.engine.actions["update_hosts"] = lambda _: fuel.nailgun.get_node("3").update(status="deploying")
    (error,) = fuel.env.deploy().errors
    assert "Fuel must finish deploying it first" in error.message
    assert fuel.list_batches() == ["2"]


@pytest.mark.slow
def test_plan_for_only_an_offline_node_does_not_claim_that_all_is_deployed(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 5, node=3)
    fuel.cloud.sync()
    set_online(fuel, 3, is_online=False)
    assert "Nothing can be deployed" in fuel.cloud.cli("deploy", "--dry-run").out


@pytest.mark.slow
def test_damaged_tracked_keys_are_replaced_and_do_not_count_as_deployed(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 5, node=2)
    fuel.cloud.sync()
    with closing(fuel.env.session.open_database()) as database:
        database.write(lambda connection: connection.execute(TRACKED_NODES.update().values(body=b"{")))
    assert fuel.env.deploy().deployed_ids == ("2",)
