"""A rule that repeats what a node already runs needs no batch, and any doubt about that means that it does."""

from contextlib import closing
from dataclasses import replace
from typing import Any

import pytest

from configdb_sync.basics.common.stages import Stage
from configdb_sync.core.overrides.model.ledger import CopiedValue, PluginCopy, compute_digest
from configdb_sync.infrastructure.store.tracked_nodes import TrackedNodeStore
from tests.core.deploy.conftest import FuelCloud
from tests.core.deploy.memory_cloud import OPTION, TITLE, MemoryCloud

FUEL_WORKERS = 2


def list_due(cloud: MemoryCloud) -> set[str]:
    """Return the keys that need a batch on node 1. The plan before a sync must agree with the tracker after it."""
    planned = {key.path for key in cloud.plan().keys.get("1", ())}
    cloud.sync("1")
    cloud.refresh()
    assert {entry.key for entry in cloud.tracker.list_keys().get("1", ()) if entry.state.is_outstanding} == planned
    return {".".join(path) for path in planned}


def deploy(cloud: MemoryCloud, key: str, value: Any) -> None:
    cloud.override(key, value, "1")
    assert cloud.deploy().exit_code == 0
    cloud.refresh()


def test_rule_with_fuels_value_and_its_removal_need_only_a_sync(computes: MemoryCloud) -> None:
    computes.override("workers", FUEL_WORKERS, "123")
    assert (computes.plan().batches, computes.plan().pending_ids) == ((), frozenset("123"))
    assert list_due(computes) == set()
    computes.deploy_in_fuel()
    computes.override("workers", None, "123")
    assert list_due(computes) == set()
    assert "1" not in computes.tracker.list_keys()


@pytest.mark.parametrize("is_synced", [False, True])
def test_removal_needs_a_batch_once_fuel_has_another_value(computes: MemoryCloud, is_synced: bool) -> None:
    deploy(computes, "workers", FUEL_WORKERS)
    computes.set_fuel_values("1", workers=3)
    if is_synced:
        computes.sync("1", stage=Stage.PRE)
        assert list_due(computes) == set()
    computes.override("workers", None, "1")
    assert list_due(computes) == {"workers"}


@pytest.mark.parametrize("steps", [[], [None], [FUEL_WORKERS, None]], ids=["replaced", "removed", "both"])
def test_node_that_runs_an_earlier_override_needs_a_batch(computes: MemoryCloud, steps: list[Any]) -> None:
    deploy(computes, "workers", 9)
    for value in steps:
        computes.override("workers", value, "1")
        computes.sync("1")
    computes.override("workers", FUEL_WORKERS, "1")
    assert list_due(computes) == {"workers"}


@pytest.mark.parametrize(
    ("old_key", "old_value", "key", "value"),
    [("pool", {"size": 9}, "pool.size", 1), ("pool.size", 9, "pool", {"size": 1})],
    ids=["parent", "child"],
)
def test_node_that_runs_an_overlapping_override_needs_a_batch(
    computes: MemoryCloud, old_key: str, old_value: Any, key: str, value: Any
) -> None:
    computes.set_fuel_values("1", pool={"size": 1})
    deploy(computes, old_key, old_value)
    computes.override(old_key, None, "1")
    computes.sync("1")
    computes.override(key, value, "1")
    assert list_due(computes) == {old_key, key}


@pytest.mark.parametrize(("parent_size", "due"), [(1, set()), (9, {"pool", "pool.size"})])
def test_leaf_inside_a_deployed_mapping_needs_a_batch_if_it_changes_that(
    computes: MemoryCloud, parent_size: int, due: set[str]
) -> None:
    computes.set_fuel_values("1", pool={"size": 1})
    deploy(computes, "pool", {"size": parent_size, "limit": 5})
    computes.override("pool.size", 1, "1")
    assert list_due(computes) == due


@pytest.mark.parametrize(
    "ledger_fields",
    [
        {"copied": frozenset({CopiedValue(("workers_max",), compute_digest(8), "astute", ("workers",), "old")})},
        {"copied": frozenset({CopiedValue(("workers",), compute_digest(FUEL_WORKERS), "astute", ("ratio",), "old")})},
        {"plugin_copies": frozenset({PluginCopy("plugins/a", ("workers",), "astute", "old", is_whole_block=False)})},
    ],
    ids=["input of globals", "derived by globals", "copied by a plugin"],
)
def test_key_with_a_trace_of_an_earlier_override_needs_a_batch(computes: MemoryCloud, ledger_fields: Any) -> None:
    computes.set_fuel_values("1", "globals", workers=FUEL_WORKERS, workers_max=8)
    nodes = computes.view.data
    nodes["1"] = replace(nodes["1"], ledger=replace(nodes["1"].ledger, **ledger_fields))
    computes.override("workers", FUEL_WORKERS, "1")
    assert list_due(computes) == {"workers"}


def test_lost_state_needs_a_batch(computes: MemoryCloud) -> None:
    deploy(computes, "workers", 9)
    computes.override("workers", FUEL_WORKERS, "1")
    computes.sync("1")
    computes.tracker.store.update(computes.tracker.store.load(), dict.fromkeys)
    assert list_due(computes) == {"workers"}


def test_restored_state_does_not_vouch_for_a_removal(computes: MemoryCloud) -> None:
    deploy(computes, "workers", FUEL_WORKERS)
    computes.tracker.mark_restored()
    computes.override("workers", None, "1")
    assert list_due(computes) == {"workers"}


@pytest.mark.parametrize("stage", Stage)
def test_rule_that_a_stage_syncs_first_needs_a_deployment(computes: MemoryCloud, stage: Stage) -> None:
    computes.override("workers", FUEL_WORKERS, "1")
    computes.sync("1", stage=stage)
    assert list_due(computes) == {"workers"}


def test_failed_node_needs_a_batch(computes: MemoryCloud) -> None:
    computes.nailgun.get_node("1")["status"] = "error"
    computes.override("workers", FUEL_WORKERS, "1")
    assert list_due(computes) == {"workers"}


def test_service_option_is_not_judged_by_hiera(computes: MemoryCloud) -> None:
    computes.set_fuel_values("1", configuration={"nova_config": {TITLE: {"value": 1, "ensure": "present"}}})
    computes.override(OPTION, 1, "1")
    computes.sync("1")
    assert not any(entry.repeats_fuel for entry in computes.tracker.list_keys()["1"])


@pytest.mark.slow
@pytest.mark.parametrize("is_watched", [False, True])
def test_switching_off_what_is_off_runs_no_task(fuel: FuelCloud, is_watched: bool) -> None:
    fuel.env.overrides.set("debug", False, all_nodes=True)
    if is_watched:
        fuel.cloud.cli("watch")
    assert fuel.env.plan_rollout().batches == ()
    fuel.deploy()
    assert [status.progress for status in fuel.env.overrides.list()] == ["deployed on 3 of 3"]

    fuel.run_by_hand("2", *(task["id"] for task in fuel.engine.tasks), force=True)
    fuel.pop_executed()
    fuel.env.overrides.unset("debug", all_nodes=True)
    fuel.deploy()
    assert (fuel.pop_executed(), list(fuel.env.overrides.list(include_removed=True))) == ({}, [])


@pytest.mark.slow
def test_rule_that_repeats_an_edit_needs_a_batch(fuel: FuelCloud) -> None:
    fuel.cloud.edit(2, "astute", "use_cow_images: true", "use_cow_images: false")
    fuel.cloud.sync(node_changes="upload")
    fuel.env.overrides.set("use_cow_images", False, node="2")
    assert fuel.list_remaining() == ["2"]
    fuel.cloud.sync()
    assert fuel.list_remaining() == ["2"]


@pytest.mark.slow
def test_watch_does_not_hide_that_the_state_was_lost(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", False, node="2")
    fuel.cloud.sync()
    with closing(fuel.env.session.open_database()) as database:
        store = TrackedNodeStore(database, fuel.cloud.environment_id)
        store.update(store.load(), dict.fromkeys)
    fuel.cloud.cli("watch")
    assert fuel.list_remaining() == ["2"]
