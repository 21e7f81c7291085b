"""A deployment can end at any point. What its tasks wrote is Fuel's, and a later edit is still an edit."""

import os
from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest

from configdb_sync.api import ExitCode
from configdb_sync.basics.common.stages import Stage
from tests.core.deploy.conftest import FuelCloud
from tests.support.clocks import cloud_ticks
from tests.support.command_line import snapshot_contents
from tests.support.transactions import STAGE_TASKS

pytestmark = pytest.mark.slow

PLUGIN = "plugins/other"


@pytest.fixture
def node_count() -> int:
    return 2


def set_modification_time(path: Path) -> None:
    """Give a file the current time of the fake Nailgun's clock."""
    now = next(cloud_ticks)
    os.utime(path, (now, now))


def edit(fuel: FuelCloud, node_id: int, source: str) -> None:
    path = fuel.cloud.path(node_id, source)
    path.write_text(path.read_text() + "edited: true\n")
    set_modification_time(path)


def set_writing_task(fuel: FuelCloud, task: str, source: str, write: Callable[[int], object]) -> None:
    def run_task(node_id: str) -> None:
        if node_id != "master":
            write(int(node_id))
            set_modification_time(fuel.cloud.path(int(node_id), source))

    fuel.engine.actions[task] = run_task


@pytest.fixture(autouse=True)
def change_a_setting(fuel: FuelCloud) -> None:
    """Make the next deployment change the base file, ``globals.yaml`` and a plugin's file."""
    cloud = fuel.cloud
    set_writing_task(fuel, "upload_configuration", "astute", partial(cloud.rewrite, quantum_settings={"mtu": 9000}))
    set_writing_task(fuel, "globals", "globals", lambda node_id: fuel.run_task("globals", str(node_id)))
    set_writing_task(fuel, "logging", PLUGIN, lambda node_id: cloud.write(node_id, PLUGIN, {"mode": "new"}))


def stop_at(fuel: FuelCloud, task: str) -> None:
    fuel.engine.hold_at = STAGE_TASKS.get(task, task)
    fuel.engine.deploy_changes(force=True)
    fuel.engine.stop()
    fuel.engine.hold_at = None


def fail_at(fuel: FuelCloud, stage: str) -> None:
    fuel.engine.failing = {("master", STAGE_TASKS[stage])}
    fuel.engine.deploy_changes(force=True)
    fuel.engine.failing.clear()


def list_edits(fuel: FuelCloud) -> set[tuple[str, str]]:
    plan = fuel.env.plan()
    return {(node.node, change.data_source) for node, change in plan.iter_changes() if change.node_changes}


@pytest.mark.sample("9.0.1-fail_at-pre-deploy", "9.2-stop_at-main-restore", "9.2-stop_at-post-restore")
@pytest.mark.parametrize("next_step", ["restore", "deploy"])
@pytest.mark.parametrize("stage", STAGE_TASKS)
@pytest.mark.parametrize("end", [stop_at, fail_at])
@pytest.mark.parametrize("release", ["9.0.1", "9.2"])
def test_files_of_an_unfinished_deployment_are_not_edits(
    fuel: FuelCloud, end: Callable[[FuelCloud, str], None], stage: str, next_step: str
) -> None:
    end(fuel, stage)
    output = fuel.cloud.cli("watch").out
    assert "pending" in output
    assert "drifted" not in output

    if next_step == "restore":
        files = snapshot_contents(fuel.cloud.root)
        fuel.cloud.sync(node_changes="undo")
        assert snapshot_contents(fuel.cloud.root) == files
    else:
        fuel.engine.deploy_changes()
    assert fuel.cloud.cli("watch").code == ExitCode.OK
    assert "edit" not in fuel.cloud.cli("status").err

    edit(fuel, 1, "globals")
    assert list_edits(fuel) == {("1", "globals")}


@pytest.mark.parametrize(("task", "source"), [("globals", "globals"), ("main", "astute")])
def test_edit_after_a_stop_is_reported(fuel: FuelCloud, task: str, source: str) -> None:
    stop_at(fuel, task)
    edit(fuel, 2, source)
    assert list_edits(fuel) == {("2", source)}


@pytest.mark.parametrize("release", ["9.0.1", "9.2"])
@pytest.mark.parametrize(("stage", "source"), [("main", "globals"), ("post", PLUGIN)])
def test_edit_of_a_new_file_from_a_task_is_reported_but_not_undone(fuel: FuelCloud, stage: str, source: str) -> None:
    fuel.cloud.write(2, PLUGIN, {"mode": "old"})
    fuel.cloud.sync(stage=Stage.POST)
    stop_at(fuel, stage)
    edit(fuel, 2, source)
    assert list_edits(fuel) == {("2", source)}
    files = snapshot_contents(fuel.cloud.root)
    for _ in range(2):
        assert fuel.env.sync(node_changes="undo").exit_code == ExitCode.PARTIAL
    fuel.cloud.sync()
    fuel.cloud.sync(node_changes="undo")
    assert snapshot_contents(fuel.cloud.root) == files


def test_edit_during_the_deployment_of_another_node_is_reported(fuel: FuelCloud) -> None:
    fuel.engine.actions["update_hosts"] = lambda _: edit(fuel, 2, "astute")
    fuel.run_by_hand("1", "logging", "update_hosts", force=True)
    assert list_edits(fuel) == {("2", "astute")}


@pytest.mark.parametrize("release", ["9.0.1", "9.2"])
@pytest.mark.parametrize("is_stopped", [False, True])
def test_line_that_a_task_changes_next_to_an_override_is_not_an_edit(fuel: FuelCloud, is_stopped: bool) -> None:
    fuel.env.overrides.set("nova.port", 2, all_nodes=True)
    set_writing_task(fuel, "logging", "astute", partial(fuel.cloud.edit, source="astute", old="ntp: a", new="ntp: b"))
    if is_stopped:
        stop_at(fuel, "post")
    else:
        fuel.engine.deploy_changes(force=True)
    fuel.cloud.sync(node_changes="undo")
    assert fuel.cloud.read_key("external_ntp") == ["b", "b"]
    assert "edit" not in fuel.cloud.cli("status").err


@pytest.mark.parametrize(
    ("stages", "edited_sources"),
    [
        (["pre"], {"astute"}),
        (["pre", "main"], {"astute", "globals"}),
        (["main"], {"astute", "globals", PLUGIN}),
        (["pre", "main", "post"], {"astute", "globals", PLUGIN}),
        (["pre", None], {"astute", "globals", PLUGIN}),
    ],
)
def test_without_nailgun_the_last_stage_decides(
    fuel: FuelCloud, stages: list[str | None], edited_sources: set[str]
) -> None:
    del fuel.cloud.settings["nailgun"]
    for stage in stages:
        fuel.cloud.sync(stage=stage and Stage(stage))
    for source in ("astute", "globals", PLUGIN):
        fuel.cloud.rewrite(1, source, changed=True)
    assert list_edits(fuel) == {("1", source) for source in edited_sources}
