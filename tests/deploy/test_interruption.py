"""U34: after an interruption, the next ``deploy`` follows the same transaction and finishes the work."""

from __future__ import annotations

import pytest

from configdb_sync.api import DeploymentListener, ExitCode, TransactionResult
from configdb_sync.common import failpoints
from configdb_sync.errors import RunOutcomeUnknownError
from tests.deploy.conftest import NEW_PASSWORD, FuelCloud
from tests.support import processes
from tests.support.transactions import STAGE_TASKS

DEBUG_TASKS = [("2", "globals"), ("2", "logging"), ("2", "top-role-compute")]
_QUICK_CASE = ("9.2", "transaction-requested:1")


class Interrupter(DeploymentListener):
    def on_progress(self, transaction: TransactionResult) -> None:
        del transaction
        raise KeyboardInterrupt


@pytest.mark.filterwarnings("ignore:.*multi-threaded.*fork:DeprecationWarning")
@pytest.mark.parametrize(
    ("release", "failpoint"),
    [
        pytest.param(release, failpoint, marks=() if (release, failpoint) == _QUICK_CASE else pytest.mark.long)
        for release in ("9.0.1", "9.2", "newton")
        for name in sorted({*failpoints.DEPLOY_NAMES, "run-started", "run-done"})
        for failpoint in (f"{name}:1", f"{name}:2")
    ],
)
def test_killed_deployment_is_finished_and_no_task_runs_twice(fuel: FuelCloud, failpoint: str) -> None:
    del fuel.engine.actions[STAGE_TASKS["main"]]
    fuel.env.overrides.set_many({"debug": True, "neutron_config.database.passwd": NEW_PASSWORD}, node=2)
    assert processes.wait_for_child(processes.fork(fuel.env.deploy, failpoint))
    fuel.deploy()
    assert sorted(fuel.pop_executed()) == sorted([*DEBUG_TASKS, ("2", "neutron-agent")])
    assert fuel.services["2", "neutron-agent"]["neutron_config"]["database"]["passwd"] == NEW_PASSWORD
    assert fuel.list_remaining() == []


@pytest.mark.long
def test_running_transaction_is_followed_without_asking_again(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.engine.hold_at = "ceilometer-compute"
    with pytest.raises(KeyboardInterrupt):
        fuel.env.deploy(listener=Interrupter())
    plan = fuel.env.plan_deployment()
    assert ["interrupted" in warning for warning in plan.warnings] == [True]
    assert not plan.left_out
    fuel.engine.hold_at = None
    report = fuel.deploy(task="top-role-compute", confirm=lambda _: False)
    assert [transaction.is_resumed for transaction in report.transactions] == [True]
    assert len(fuel.engine.starts) == 1


@pytest.mark.long
def test_failure_of_a_followed_transaction_is_reported_before_it_is_retried(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.engine.failing.add(("2", "top-role-compute"))
    fuel.engine.lost_responses = 1
    assert [type(error) for error in fuel.env.deploy().errors] == [RunOutcomeUnknownError]
    assert fuel.env.deploy().exit_code is ExitCode.PARTIAL
    assert len(fuel.engine.starts) == 1
    fuel.engine.failing.clear()
    fuel.deploy()


def test_someone_elses_transaction_is_not_mistaken_for_a_lost_one(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.engine.lost_responses = 1
    fuel.env.deploy()
    fuel.engine.transactions.clear()  # The request never arrived.
    fuel.engine.failing.add(("2", "globals"))
    fuel.engine.deploy_changes()
    report = fuel.env.deploy()
    assert (report.transactions, list(report.plan.left_out)) == ((), ["2"])


@pytest.mark.long
def test_node_that_was_removed_after_an_interruption_does_not_block_deployments(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, role="compute")
    with pytest.raises(KeyboardInterrupt):
        fuel.env.deploy(listener=Interrupter())
    fuel.engine.advance()
    fuel.nailgun.nodes.remove(fuel.nailgun.get_node("3"))
    fuel.cloud.remove_node(3)
    fuel.deploy()
    assert fuel.services["2", "logging"] == {"debug": True}


@pytest.mark.filterwarnings("ignore:.*multi-threaded.*fork:DeprecationWarning")
@pytest.mark.parametrize(
    "failpoint",
    [
        "transaction-started",
        *(pytest.param(name, marks=pytest.mark.long) for name in ("transaction-ended", "run-started:2")),
    ],
)
def test_override_that_a_reader_wipes_is_not_called_deployed_after_an_interruption(
    fuel: FuelCloud, failpoint: str
) -> None:
    fuel.env.overrides.set("external_ntp", "b", node=1)
    fuel.engine.actions["ntp-server"] = lambda _: fuel.cloud.rewrite(1, external_ntp="a")
    assert processes.wait_for_child(processes.fork(fuel.env.deploy, failpoint))
    report = fuel.env.deploy(confirm=lambda _: False)
    assert [transaction.is_resumed for transaction in report.transactions] == [True]
    assert (report.exit_code, fuel.cloud.read(1)["external_ntp"]) == (ExitCode.PARTIAL, "b")
    assert fuel.list_remaining() == [("1", "ntp-server")]


def test_skip_in_a_transaction_that_may_be_someone_elses_does_not_switch_a_reader_off(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.engine.lost_responses = 1
    fuel.env.deploy()
    fuel.engine.transactions.clear()  # The request never arrived.
    fuel.nailgun.get_node("2")["status"] = "ready"
    fuel.run_by_hand("2", "top-role-compute")
    fuel.deploy()
    assert fuel.services["2", "top-role-compute"]["workers"] == 9


def test_resumed_noop_does_not_stand_for_a_newer_value(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    with pytest.raises(KeyboardInterrupt):
        fuel.env.deploy(noop=True, listener=Interrupter())
    fuel.env.overrides.set("workers", 10, node=2)
    fuel.cloud.sync()
    assert [transaction.is_resumed for transaction in fuel.deploy(noop=True).transactions] == [True, False]


def test_change_saved_in_fuel_does_not_fail_a_deployment_that_was_complete(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    with pytest.raises(KeyboardInterrupt):
        fuel.env.deploy(listener=Interrupter())
    fuel.engine.advance()
    fuel.engine.save_setting("logging")
    fuel.deploy()
