"""The report tells the truth about what a rollout did to finish an earlier one, however it ends."""

from unittest import mock

import pytest

from configdb_sync.api import ExitCode
from configdb_sync.cli import output
from configdb_sync.core.deploy.execute.fuel_transactions import FuelTransactions
from configdb_sync.core.deploy.journal import OpenBatch
from configdb_sync.errors import NailgunError, StateError
from tests.core.deploy.conftest import NEW_OPTION, FuelCloud, format_option_key
from tests.core.deploy.controllers import BAD_VALUES, GOOD_OPTION, list_outages, start_controllers
from tests.core.deploy.faults import interrupt, interrupt_after
from tests.core.deploy.memory_cloud import OPTION, MemoryCloud

pytestmark = pytest.mark.slow

NEW_KEY = format_option_key(NEW_OPTION)
BAD_KEY, BAD_VALUE, _ = BAD_VALUES[0]


@pytest.fixture
def node_count() -> int:
    return 4


@pytest.fixture
def controller_count() -> int:
    return 3


@pytest.fixture
def fuel(fuel: FuelCloud) -> FuelCloud:
    start_controllers(fuel)
    return fuel


@pytest.mark.sample("False-a new value", "True-an expiry")
@pytest.mark.parametrize("correction", ["a new value", "the deployed value", "a removal", "an expiry"])
@pytest.mark.parametrize("has_fuel_deployed", [False, True])
def test_way_back_does_not_undo_a_correction(fuel: FuelCloud, correction: str, has_fuel_deployed: bool) -> None:
    fuel.env.overrides.set(BAD_KEY, "good", node=1)
    fuel.deploy()
    fuel.env.overrides.set(BAD_KEY, BAD_VALUE, node=1, duration="1h")
    interrupt_after(fuel, "reload_options")
    if has_fuel_deployed:
        fuel.run_by_hand("1", "globals", force=True)
    if correction == "an expiry":
        fuel.cloud.clock.sleep(3600)
    elif correction == "a removal":
        fuel.env.overrides.unset(BAD_KEY, node=1)
    else:
        fuel.env.overrides.set(BAD_KEY, "better" if correction == "a new value" else "good", node=1)
    way_back = fuel.env.deploy().way_back
    assert way_back is not None
    assert "history undo" not in way_back


@pytest.mark.parametrize("is_corrected", [False, True])
def test_way_back_after_a_resumed_transaction_undoes_only_what_it_tried(
    computes: MemoryCloud, is_corrected: bool
) -> None:
    computes.override("workers", 9, "1")
    computes.deploy_until(FuelTransactions, "follow")
    if is_corrected:
        computes.override("workers", 4, "1")
    way_back = computes.deploy(check="false").way_back
    assert way_back is not None
    assert ("history undo" in way_back) is not is_corrected


def test_direct_batch_after_a_resumed_noop_run_is_not_called_a_noop(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(NEW_KEY, 600, node=4)
    interrupt(fuel, noop=True)
    assert fuel.cloud.cli("deploy", "--yes").out.endswith("Deployed node 4.\n")


@pytest.mark.sample("finished-no", "rolled back-end of input")
@pytest.mark.parametrize("answer", ["n\n", ""], ids=["no", "end of input"])
@pytest.mark.parametrize("ending", ["finished", "rolled back", "abandoned"])
def test_declined_plan_does_not_hide_the_resumed_batch(
    fuel: FuelCloud, monkeypatch: pytest.MonkeyPatch, ending: str, answer: str
) -> None:
    fuel.env.overrides.set(GOOD_OPTION, 7200, role="controller")
    interrupt_after(fuel, "ensure_options")
    if ending == "abandoned":
        fuel.run_by_hand("1", "globals", force=True)
    if ending != "finished":
        fuel.env.overrides.set(GOOD_OPTION, 3600, role="controller")
    monkeypatch.setattr(output, "_is_interactive", lambda: True)
    result = fuel.cloud.cli("deploy", stdin=answer)
    assert (result.code, result.out.splitlines()[-1]) == (ExitCode.PARTIAL, "Canceled.")


def test_outage_after_an_abandoned_batch_is_reported_and_recorded(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(BAD_KEY, BAD_VALUE, node=1)
    interrupt_after(fuel, "reload_options")
    fuel.run_by_hand("1", "globals", force=True)
    fuel.env.overrides.set(BAD_KEY, "good", node=1)
    with mock.patch(
        "configdb_sync.core.deploy.target.RolloutSelection.plan", side_effect=NailgunError("Nailgun is unavailable")
    ):
        report = fuel.env.deploy()
    assert "unhealthy on node 1" in report.errors[0].message
    assert list_outages(fuel, "--last")


def test_removed_node_of_a_direct_batch_is_no_failure(fuel: FuelCloud) -> None:
    fuel.env.overrides.set(NEW_KEY, 600, role="compute")
    interrupt_after(fuel, "ensure_options")
    fuel.nailgun.nodes.remove(fuel.nailgun.get_node("4"))
    fuel.cloud.remove_node(4)
    report = fuel.env.deploy()
    assert (report.exit_code, report.way_back) == (ExitCode.OK, None)


def test_transaction_that_cannot_be_recorded_is_not_called_unstarted(computes: MemoryCloud) -> None:
    save = FuelTransactions.save

    def save_until_started(transactions: FuelTransactions, open_batch: OpenBatch | None) -> None:
        if open_batch and open_batch.id:
            raise StateError("the disk is full", hint="free some space")
        save(transactions, open_batch)

    computes.override("workers", 9, "1")
    with mock.patch.object(FuelTransactions, "save", save_until_started):
        report = computes.deploy()
    assert (len(computes.engine.starts), list(report.undeployed), report.unstarted_ids) == (1, ["1"], [])
    assert "has started, but cannot be recorded: the disk is full" in report.errors[0].message


def test_late_rollback_is_reported(computes: MemoryCloud) -> None:
    computes.nodes["1"].broken_scripts.add("restore")
    computes.override(OPTION, 600, "1")
    computes.deploy(check="false")
    computes.nodes["1"].broken_scripts.clear()
    notes = computes.deploy(redeploy=True, check="true").details
    assert any("an earlier rollback failed to restore" in note for note in notes)
