"""After an interruption, the next ``deploy`` follows the same transaction and finishes the work."""

import pytest

from configdb_sync.api import ExitCode, ServiceStoppedError, SettingsError
from configdb_sync.core.deploy.execute.fuel_transactions import FuelTransactions
from configdb_sync.errors import RunOutcomeUnknownError
from tests.core.deploy.conftest import NEW_OPTION, NEW_PASSWORD, NOVA, FuelCloud, format_option_key
from tests.core.deploy.faults import interrupt
from tests.core.deploy.memory_cloud import MemoryCloud
from tests.support import failpoint_names, processes

pytestmark = pytest.mark.slow

_DEFAULT_CASES = {("9.2", "transaction-started:1"), ("9.2", "transaction-requested:1")}


@pytest.mark.filterwarnings("ignore:.*multi-threaded.*fork:DeprecationWarning")
@pytest.mark.parametrize(
    ("release", "failpoint"),
    [
        pytest.param(release, failpoint, marks=() if (release, failpoint) in _DEFAULT_CASES else pytest.mark.long)
        for release in ("9.0.1", "9.2", "newton")
        for name in sorted({*failpoint_names.DEPLOY_NAMES, "run-started", "run-done"})
        for failpoint in (f"{name}:1", f"{name}:2")
    ],
)
def test_killed_rollout_is_finished(fuel: FuelCloud, failpoint: str) -> None:
    fuel.env.overrides.set_many({"debug": True, "neutron_config.database.passwd": NEW_PASSWORD}, role="compute")
    assert processes.wait_for_child(processes.fork(fuel.env.deploy, failpoint))
    fuel.deploy()
    # A transaction whose ID was lost may be someone else's, so only that batch is repeated.
    repeated = [str(1 + int(failpoint[-1]))] if failpoint.startswith("transaction-requested") else []
    assert fuel.list_batches() == sorted(["2", "3", *repeated])
    assert fuel.seen["2", "neutron-agent"]["neutron_config"]["database"]["passwd"] == NEW_PASSWORD
    assert (fuel.read_nova(3)["DEFAULT/debug"], fuel.list_remaining()) == (True, [])


def test_running_transaction_is_followed_and_finished_without_asking_again(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(format_option_key(NEW_OPTION), 600, node=2)
    interrupt(fuel, redeploy=True)
    plan = fuel.env.plan_rollout()
    interrupted, changed = plan.warnings
    assert ("interrupted" in interrupted, "has changed since its service" in changed, plan.left_out) == (True, True, {})
    with pytest.raises(SettingsError, match="without `noop`"):
        fuel.env.deploy(noop=True)
    report = fuel.deploy(confirm=lambda _: False)
    assert [transaction.is_resumed for transaction in report.transactions] == [True]
    assert (fuel.read_nova(2)[NEW_OPTION], len(fuel.engine.starts)) == (600, 1)


def test_interrupted_batch_is_not_deployed_until_its_services_were_checked(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, node=2)
    fuel.engine.actions["update_hosts"] = lambda _: fuel.get_node(2).stop(NOVA)
    interrupt(fuel)
    fuel.engine.advance()
    assert [status.progress for status in fuel.env.overrides.list()] == ["synced on 1 of 1, not deployed"]
    assert [type(error) for error in fuel.env.deploy().errors] == [ServiceStoppedError]


def test_fuels_next_deployment_syncs_all_nodes_although_a_batch_is_open(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, role="compute")
    interrupt(fuel)
    fuel.engine.advance()
    fuel.env.overrides.set("workers", 9, node=3)
    fuel.engine.deploy_changes(force=True)
    # The rollout's own change is still blocked on that node.
    assert (fuel.read_nova(3)["DEFAULT/workers"], fuel.read_nova(3)["DEFAULT/debug"]) == (9, False)


@pytest.mark.long
def test_failure_of_a_followed_transaction_is_reported_before_it_is_retried(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.engine.failing.add(("2", "ceilometer-compute"))
    interrupt(fuel)
    assert (fuel.env.deploy().exit_code, len(fuel.engine.starts)) == (ExitCode.PARTIAL, 1)
    fuel.engine.failing.clear()
    fuel.deploy(retry=True)


def test_someone_elses_transaction_is_not_mistaken_for_a_lost_one(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.engine.lost_responses = 1
    report = fuel.env.deploy()
    assert ([type(error) for error in report.errors], report.unstarted_ids) == ([RunOutcomeUnknownError], [])
    fuel.engine.transactions.clear()  # The request never arrived.
    fuel.nailgun.get_node("2")["status"] = "ready"
    fuel.engine.deploy_changes()
    fuel.deploy()
    assert fuel.read_nova(2)["DEFAULT/workers"] == 9


@pytest.mark.long
def test_node_that_was_removed_after_an_interruption_does_not_block_rollouts(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, role="compute")
    interrupt(fuel)
    fuel.engine.advance()
    fuel.nailgun.nodes.remove(fuel.nailgun.get_node("2"))
    fuel.cloud.remove_node(2)
    assert fuel.deploy().deployed_ids == ("3",)


def test_override_that_a_task_wipes_is_not_called_deployed_after_an_interruption(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("external_ntp", "b", node=1)
    fuel.engine.actions["ntp-server"] = lambda _: fuel.cloud.rewrite(1, external_ntp="a")
    interrupt(fuel)
    report = fuel.env.deploy(confirm=lambda _: False)
    assert [transaction.is_resumed for transaction in report.transactions] == [True]
    assert (report.exit_code, fuel.cloud.read(1)["external_ntp"]) == (ExitCode.PARTIAL, "b")
    assert fuel.list_remaining() == ["1"]


def test_resumed_noop_does_not_stand_for_a_newer_value(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    interrupt(fuel, noop=True)
    fuel.env.overrides.set("workers", 10, node=2)
    fuel.cloud.sync()
    assert [transaction.is_resumed for transaction in fuel.deploy(noop=True).transactions] == [True, False]


def test_change_saved_in_fuel_does_not_fail_a_rollout_that_was_complete(computes: MemoryCloud) -> None:
    computes.override("workers", 9, "2")
    computes.deploy_until(FuelTransactions, "follow")
    computes.engine.advance()
    computes.engine.save_setting("nova")
    assert computes.deploy().exit_code == ExitCode.OK
