"""Which of Fuel's own transactions count as a deployment of a key, and what takes that back."""

from typing import Any
from unittest import mock

import pytest

from configdb_sync.basics.common.stages import Stage
from configdb_sync.core.overrides.tracking.fuel_history import find_first_usable_id
from configdb_sync.core.overrides.tracking.observations import ChangedNode, KeyObservation, NodeObservation
from configdb_sync.core.overrides.tracking.recorders import SyncTracker
from configdb_sync.core.overrides.tracking.states import DeploymentState, KeyCheck
from tests.core.deploy.memory_cloud import MemoryCloud
from tests.support.transactions import STAGE_TASKS

DEPLOYED, WAITING = DeploymentState.DEPLOYED, DeploymentState.WAITING


@pytest.fixture
def cloud(computes: MemoryCloud) -> MemoryCloud:
    """A cloud with one synced key."""
    computes.override("workers", 9, "1")
    computes.sync("1")
    return computes


def refresh_state(cloud: MemoryCloud) -> DeploymentState:
    cloud.refresh()
    (entry,) = cloud.tracker.list_keys()["1"]
    return entry.state


@pytest.mark.parametrize("task", ["pre_hiera_config", "update_hosts", STAGE_TASKS["pre"]])
def test_deployment_that_has_skipped_a_task_does_not_count(cloud: MemoryCloud, task: str) -> None:
    cloud.engine.disabled.add(task)
    cloud.engine.deploy_changes(force=True)
    assert refresh_state(cloud) is WAITING


def test_failed_deployment_does_not_count(cloud: MemoryCloud) -> None:
    cloud.engine.failing.add(("2", "update_hosts"))
    cloud.engine.deploy_changes(force=True)
    assert refresh_state(cloud) is WAITING


@pytest.mark.parametrize(("stage", "counts"), [(Stage.PRE, True), (Stage.MAIN, False), (None, False)])
def test_deployment_counts_for_a_sync_only_if_that_is_its_first_stage(
    cloud: MemoryCloud, stage: Stage | None, counts: bool
) -> None:
    cloud.engine.deploy_changes(force=True)
    earlier = cloud.client.list_transactions(cloud.nailgun.env)
    assert find_first_usable_id(earlier, stage) > earlier[-1].id
    cloud.engine.hold_at = "globals"
    cloud.engine.deploy_changes(force=True)
    transactions = cloud.client.list_transactions(cloud.nailgun.env)
    assert (find_first_usable_id(transactions, stage) <= transactions[-1].id) is counts


@pytest.mark.parametrize(
    ("has_earlier_deployment", "has_nailgun", "state"),
    [(False, True, DEPLOYED), (True, True, WAITING), (False, False, WAITING)],
    ids=["its own", "an earlier one's too", "unknown"],
)
def test_first_stage_excuses_only_the_rewrite_of_its_own_deployment(
    cloud: MemoryCloud, has_earlier_deployment: bool, has_nailgun: bool, state: DeploymentState
) -> None:
    cloud.deploy()
    cloud.sync("1")
    if has_earlier_deployment:
        cloud.engine.deploy_changes()
    assert refresh_state(cloud) is DEPLOYED
    (entry,) = cloud.tracker.list_keys()["1"]
    restored = KeyObservation(entry.key, entry.digest, changed_sources=frozenset({"astute"}))
    cloud.engine.hold_at = "globals"
    cloud.engine.deploy_changes()
    stage = SyncTracker(cloud.tracker, mock.Mock(), "run", Stage.PRE, cloud.client if has_nailgun else None)
    stage.record([NodeObservation("1", (restored,))], {"1": KeyCheck()}, is_complete=False)
    assert cloud.tracker.list_keys()["1"][0].state.is_outstanding is state.is_outstanding


def test_key_is_no_longer_deployed_once_its_node_is_reinstalled(cloud: MemoryCloud) -> None:
    cloud.engine.deploy_changes(force=True)
    assert refresh_state(cloud) is DEPLOYED
    cloud.engine.add_transaction("provision")
    cloud.nailgun.get_node("1")["status"] = "provisioned"
    assert refresh_state(cloud) is WAITING


def test_deployment_since_a_restored_backup_does_not_count(cloud: MemoryCloud) -> None:
    cloud.engine.deploy_changes(force=True)
    cloud.tracker.store.save_validity_marker(b"stamp")
    cloud.tracker.mark_restored()
    assert (refresh_state(cloud), cloud.tracker.store.load_validity_marker()) == (WAITING, None)


def test_refresh_does_not_overwrite_a_sync_that_happens_meanwhile(cloud: MemoryCloud) -> None:
    list_nodes = cloud.client.list_nodes

    def sync_and_list_nodes(environment_id: int) -> Any:
        cloud.override("workers", 7, "1")
        cloud.sync("1")
        return list_nodes(environment_id)

    cloud.engine.deploy_changes(force=True)
    with mock.patch.object(cloud.client, "list_nodes", sync_and_list_nodes):
        assert refresh_state(cloud) is WAITING


def test_no_number_of_deployed_keys_is_given_after_a_missed_refresh(cloud: MemoryCloud) -> None:
    cloud.tracker.mark_unknown()
    assert cloud.tracker.summarize().progress.deployed is None


def test_deployed_key_is_counted_as_pending_once_its_override_changes(cloud: MemoryCloud) -> None:
    cloud.engine.deploy_changes(force=True)
    cloud.refresh()
    pending = frozenset({(("workers",), "astute")})
    node = ChangedNode(pending, frozenset(), is_tracked=True, expiries=frozenset(), is_missing=False)
    cloud.tracker.record_change({"1": node}, None)
    progress = cloud.tracker.summarize().progress
    assert (progress.pending, progress.deployed) == (1, 0)
