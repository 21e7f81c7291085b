"""A rollout holds its whole change before the first batch, and only its success releases it."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

import pytest

from configdb_sync.api import ExitCode, RolloutListener
from configdb_sync.core.deploy.interruption import Interruption
from configdb_sync.core.deploy.plan import Batch
from configdb_sync.core.deploy.verify.health import HealthMonitor
from configdb_sync.core.overrides.model.rule_set import NO_RULES
from configdb_sync.core.overrides.render.rendering import render
from tests.core.deploy.memory_cloud import BAD, OPTION, SERVICE, TITLE, BeforeBatch, MemoryCloud

OTHER_TITLE = "filter:audit/factory"
OTHER_OPTION = f"nova.conf:{OTHER_TITLE}"
both_kinds = pytest.mark.parametrize(
    ("key", "title"), [(OPTION, TITLE), ("workers", "workers")], ids=["direct", "tasks"]
)


def deploy_values(cloud: MemoryCloud, values: dict[str, Any], **options: Any) -> ExitCode:
    for key, value in values.items():
        cloud.override(key, value, "123")
    return cloud.deploy(**options).exit_code


def render_nodes(cloud: MemoryCloud) -> dict[str, Any]:
    """Return the data that a stage would write to each node now."""
    view = cloud.view
    nodes = view.read_nodes(view.inventory.nodes, None)
    return {data.node.id: render(data, view.read_rules(), view.now).effective for data in nodes}


def kill() -> None:
    raise KeyboardInterrupt


def kill_before_batch(cloud: MemoryCloud, number: int) -> None:
    with pytest.raises(KeyboardInterrupt):
        cloud.deploy(listener=BeforeBatch(number, kill))


@dataclass
class Observer(RolloutListener):
    """Asserts at each request to a node that the nodes whose batch has not started would get their old data."""

    cloud: MemoryCloud
    old_data: dict[str, Any]
    end_rollout: Callable[[], object]
    started_ids: set[str] = field(default_factory=lambda: {"1"})

    def confirm(self, _plan: object) -> bool:
        self.cloud.bus.on_call = self.check
        return True

    def on_batch_start(self, batch: Batch, number: int, count: int) -> None:
        del count
        self.check()
        self.started_ids.update(batch.keys)
        if number == 2:
            self.end_rollout()

    def check(self) -> None:
        for node_id, data in render_nodes(self.cloud).items():
            assert node_id in self.started_ids or data == self.old_data[node_id]


CHANGES: dict[str, tuple[dict[str, Any], dict[str, Any]]] = {
    "option": ({OPTION: 4}, {OPTION: 5, OTHER_OPTION: 6}),
    "removed option": ({OPTION: 4}, {OPTION: None}),
    "option moved into a mapping": (
        {OPTION: 4},
        {OPTION: None, "configuration.nova_config": {TITLE: {"value": 4}, OTHER_TITLE: {"value": 6}}},
    ),
    "removal and new key": ({"workers": 4}, {"workers": None, "debug": True}),
    "leaf of a mapping": ({"limits": {"GET": 1, "PUT": 1}, "limits.PUT": 2}, {"limits.PUT": 3}),
    "mapping around a leaf": ({"limits": {"GET": 1, "PUT": 1}, "limits.PUT": 2}, {"limits": {"GET": 5, "PUT": 5}}),
}


@pytest.mark.parametrize("ending", ["crash", "signal", "kill", "offline"])
@pytest.mark.parametrize("change", CHANGES)
def test_no_part_of_a_change_reaches_a_node_before_its_batch(
    controllers: MemoryCloud, change: str, ending: str
) -> None:
    old_values, new_values = CHANGES[change]
    assert deploy_values(controllers, old_values) == ExitCode.OK
    interruption, node = Interruption(), controllers.nodes["2"]
    endings: dict[str, Callable[[], object]] = {
        "crash": lambda: setattr(node, "restart", node.stop),
        "signal": lambda: interruption.request("Ctrl-C"),
        "kill": kill,
        "offline": lambda: controllers.set_offline("2"),
    }
    observer = Observer(controllers, render_nodes(controllers), endings[ending])
    with suppress(KeyboardInterrupt):
        deploy_values(controllers, new_values, listener=observer, confirm=observer.confirm, interruption=interruption)
    data = render_nodes(controllers)
    assert [node_id for node_id in data if data[node_id] != observer.old_data[node_id]] == ["1"]


def test_value_that_a_task_rejects_is_held_until_a_retry(computes: MemoryCloud) -> None:
    computes.engine.failing.add(("1", "update_hosts"))
    computes.override("workers", 9, "123")
    report = computes.deploy()
    assert [failure.reason for failure in report.failures] == ["the task update_hosts failed"]
    assert "--retry" in str(report.errors[0].hint)
    computes.engine.failing.clear()
    computes.deploy_in_fuel()
    assert (computes.deploy().exit_code, computes.list_values("workers")) == (ExitCode.PARTIAL, [2, 2, 2])
    assert (computes.deploy(retry=True).exit_code, computes.list_values("workers")) == (ExitCode.OK, [9, 9, 9])


def test_stage_that_fails_on_the_master_needs_no_retry(computes: MemoryCloud) -> None:
    computes.engine.failing.add(("master", "upload_data_to_configdb"))
    assert deploy_values(computes, {"workers": 9}) == ExitCode.PARTIAL
    computes.engine.failing.clear()
    assert (computes.deploy().exit_code, computes.list_values("workers")) == (ExitCode.OK, [9, 9, 9])


def test_hold_does_not_uncover_the_same_value_in_a_mapping(computes: MemoryCloud) -> None:
    deploy_values(computes, {OPTION: BAD})
    computes.override("configuration.nova_config", {TITLE: {"value": BAD}}, "123")
    computes.deploy_in_fuel()
    assert computes.list_values() == [None] * 3


def test_hold_does_not_uncover_another_value_in_a_mapping(computes: MemoryCloud) -> None:
    deploy_values(computes, {OPTION: BAD})
    deploy_values(computes, {"configuration.nova_config": {TITLE: {"value": 5}}})
    computes.deploy_in_fuel()
    assert computes.list_values() == [None] * 3
    assert (deploy_values(computes, {OPTION: None}), computes.list_values()) == (ExitCode.OK, [5] * 3)


def test_hold_does_not_uncover_a_mapping_that_drops_the_deployed_value(computes: MemoryCloud) -> None:
    deploy_values(computes, {"configuration.nova_config": {TITLE: {"value": 4}}})
    deploy_values(computes, {OPTION: BAD})
    old_data = render_nodes(computes)
    computes.override("configuration.nova_config", {OTHER_TITLE: {"value": 6}}, "123")
    assert render_nodes(computes) == old_data


@pytest.mark.parametrize("previous", [None, 4])
def test_mapping_that_overlaps_a_held_key_waits_entirely(computes: MemoryCloud, previous: int | None) -> None:
    unchanged = {TITLE: {"value": previous}} if previous else {}
    deploy_values(computes, {"configuration.nova_config": unchanged or None})
    deploy_values(computes, {OPTION: BAD})
    computes.override("configuration.nova_config", {**unchanged, OTHER_TITLE: {"value": 6}}, "123")
    computes.deploy_in_fuel()
    assert (computes.list_values(), computes.list_values(OTHER_TITLE)) == ([previous] * 3, [None] * 3)
    assert deploy_values(computes, {OPTION: None}) == ExitCode.OK
    assert (computes.list_values(), computes.list_values(OTHER_TITLE)) == ([previous] * 3, [6] * 3)


def test_only_the_held_leaf_of_a_merging_mapping_waits(computes: MemoryCloud) -> None:
    deploy_values(computes, {OPTION: BAD})
    computes.override(
        "configuration.nova_config", {TITLE: {"value": BAD}, OTHER_TITLE: {"value": 6}}, "123", merge=True
    )
    computes.deploy_in_fuel()
    assert (computes.list_values(), computes.list_values(OTHER_TITLE)) == ([None] * 3, [6] * 3)


class TestFailedRemoval:
    @pytest.fixture(autouse=True)
    def _fail(self, controllers: MemoryCloud) -> None:
        deploy_values(controllers, {"workers": 4})
        for node in controllers.nodes.values():
            node.bad_values[2] = SERVICE
        assert deploy_values(controllers, {"workers": None}) == ExitCode.PARTIAL

    def test_does_not_reach_the_other_nodes(self, controllers: MemoryCloud) -> None:
        controllers.deploy_in_fuel()
        assert controllers.list_values("workers") == [4, 4, 4]
        assert [failure.label for failure in controllers.plan().failures] == ["the removal of workers"]

    def test_is_corrected_by_another_value_and_held_if_it_is_repeated(self, controllers: MemoryCloud) -> None:
        assert deploy_values(controllers, {"workers": 6}) == ExitCode.OK
        controllers.override("workers", None, "123")
        controllers.deploy_in_fuel()
        assert controllers.list_values("workers") == [6, 6, 6]


@both_kinds
class TestKeysThatWereTriedTogether:
    @pytest.fixture(autouse=True)
    def _fail(self, controllers: MemoryCloud, key: str) -> None:
        deploy_values(controllers, {key: 4})
        assert deploy_values(controllers, {OTHER_OPTION: "audit", key: BAD}) == ExitCode.PARTIAL

    def test_are_deployed_together_after_a_correction(self, controllers: MemoryCloud, key: str, title: str) -> None:
        assert deploy_values(controllers, {key: 5}) == ExitCode.OK
        assert (controllers.list_values(title), controllers.list_values(OTHER_TITLE)) == ([5] * 3, ["audit"] * 3)

    def test_are_not_split_by_fuel_after_a_correction(self, controllers: MemoryCloud, key: str, title: str) -> None:
        controllers.override(key, 5, "123")
        controllers.deploy_in_fuel()
        assert (controllers.list_values(title), controllers.list_values(OTHER_TITLE)[1:]) == ([4] * 3, [None] * 2)

    def test_stay_held_for_fuel_if_the_wrong_one_is_removed(self, controllers: MemoryCloud, title: str) -> None:
        controllers.override(OTHER_OPTION, None, "123")
        controllers.deploy_in_fuel()
        assert controllers.list_values(title) == [4] * 3

    def test_are_released_by_the_printed_command(self, controllers: MemoryCloud, key: str, title: str) -> None:
        controllers.selected_ids = ["1"]
        assert deploy_values(controllers, {key: 5}) == ExitCode.OK
        controllers.deploy_in_fuel()
        assert (controllers.list_values(title), controllers.list_values(OTHER_TITLE)) == ([5] * 3, ["audit"] * 3)

    def test_are_not_released_by_another_node(self, controllers: MemoryCloud, title: str) -> None:
        controllers.nodes["3"].bad_values.clear()
        controllers.selected_ids = ["3"]
        assert deploy_values(controllers, {OTHER_OPTION: "other"}, allow_degraded=True) == ExitCode.OK
        controllers.deploy_in_fuel()
        assert controllers.list_values(title) == [4, 4, BAD]

    def test_do_not_hold_another_key(self, controllers: MemoryCloud, title: str) -> None:
        assert deploy_values(controllers, {"nova.conf:DEFAULT/third": 7}) == ExitCode.PARTIAL
        assert (controllers.list_values(title), controllers.list_values("DEFAULT/third")) == ([4] * 3, [7] * 3)


@both_kinds
class TestInterruptedRollout:
    @pytest.fixture(autouse=True)
    def _interrupt(self, controllers: MemoryCloud, key: str) -> None:
        deploy_values(controllers, {key: 4})
        controllers.override(key, 5, "123")
        kill_before_batch(controllers, 2)

    def test_continues_without_a_retry(self, controllers: MemoryCloud, title: str) -> None:
        controllers.deploy_in_fuel()
        assert controllers.list_values(title) == [5, 4, 4]
        assert controllers.deploy().deployed_ids == ("2", "3")
        assert (controllers.list_values(title), controllers.view.read_rules().holds) == ([5] * 3, ())

    def test_is_not_released_by_a_rollout_of_another_key(self, controllers: MemoryCloud, title: str) -> None:
        controllers.selected_ids = ["1"]
        controllers.override(OTHER_OPTION, 1, "1")
        assert controllers.deploy().exit_code == ExitCode.OK
        controllers.deploy_in_fuel()
        assert controllers.list_values(title) == [5, 4, 4]

    def test_can_be_taken_back(self, controllers: MemoryCloud, key: str, title: str) -> None:
        assert deploy_values(controllers, {key: 4}) == ExitCode.OK
        assert (controllers.list_values(title), controllers.view.read_rules().holds) == ([4] * 3, ())


@pytest.mark.parametrize("options", [{"confirm": lambda _: False}, {"noop": True}], ids=["declined", "noop"])
def test_plan_that_is_not_carried_out_records_nothing(computes: MemoryCloud, options: dict[str, Any]) -> None:
    deploy_values(computes, {"workers": 5}, **options)
    assert computes.view.read_rules().is_same_version(NO_RULES)


def test_second_plan_that_is_declined_records_nothing(computes: MemoryCloud) -> None:
    answers = [False, True]

    def confirm(_plan: object) -> bool:
        computes.override(OPTION, 1, "1")
        return answers.pop()

    deploy_values(computes, {"workers": 5}, confirm=confirm)
    assert (answers, computes.view.read_rules().holds) == ([], ())


@pytest.mark.parametrize("is_resumed", [False, True])
def test_success_on_a_selected_node_leaves_nothing_held(computes: MemoryCloud, is_resumed: bool) -> None:
    computes.selected_ids = ["2"]
    computes.override(OPTION, 5, "123")
    if is_resumed:
        computes.deploy_until(HealthMonitor, "find_stopped")
    assert computes.deploy().exit_code == ExitCode.OK
    assert computes.view.read_rules().is_same_version(NO_RULES)


@pytest.mark.parametrize("is_synced", [False, True])
def test_master_that_has_lost_its_state_takes_no_override_away(computes: MemoryCloud, is_synced: bool) -> None:
    deploy_values(computes, {"workers": 4})
    computes.tracker.store.update(computes.tracker.store.load(), dict.fromkeys)
    if is_synced:
        computes.sync("123")
    deploy_values(computes, {OPTION: BAD})
    computes.sync("123")
    assert [computes.read_hiera(node_id) for node_id in "123"] == [4, 4, 4]
