"""A stage that Fuel calls ready although it has not run deploys nothing, and is reported."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from unittest import mock

import pytest

from configdb_sync.api import ExitCode, Workspace
from configdb_sync.api.wiring.runs import limit_waits
from configdb_sync.basics.common.stages import STAGE_TASKS, Stage
from configdb_sync.core.overrides.tracking.stage_runs import StageRuns
from tests.core.deploy.conftest import FuelCloud

PRE, MAIN, POST = Stage


@pytest.mark.parametrize(
    ("runs", "absent"),
    [
        pytest.param([(POST, 3), (PRE, 5), (MAIN, 5), (POST, 5)], [], id="complete"),
        pytest.param([(POST, 3), (MAIN, 5), (POST, 5)], [PRE], id="one missed"),
        pytest.param([(POST, 3), (PRE, 7), (MAIN, None)], [PRE, MAIN, POST], id="a later deployment's do not count"),
        pytest.param([(POST, 3), (PRE, 0), (MAIN, 5), (POST, 5)], [PRE], id="one that was run by hand does not count"),
        pytest.param([(POST, 3), (PRE, None), (MAIN, 5), (POST, 5)], [], id="Nailgun did not reply"),
        pytest.param([(MAIN, 5), (POST, 5)], [], id="older runs were deleted"),
        pytest.param([(PRE, None)], [], id="no login"),
    ],
)
def test_stage_is_absent_only_if_that_is_known(runs: list[tuple[Stage, int | None]], absent: list[Stage]) -> None:
    assert StageRuns(runs).list_absent(5) == absent


@pytest.mark.parametrize(
    ("stage", "settings", "waits"),
    [
        (MAIN, {}, (3, 60)),
        (POST, {}, (1, 10)),
        (POST, {"mco_timeout": 30}, (1, 30)),
        (POST, {"failure_policy": ["post"]}, (3, 60)),
    ],
)
def test_last_stage_waits_briefly_unless_the_operator_has_chosen_otherwise(
    tmp_path: Path, stage: Stage, settings: dict[str, Any], waits: tuple[int, float]
) -> None:
    with Workspace(tmp_path / "state", **settings) as workspace:
        limited = limit_waits(workspace.session.settings, stage)
    assert (limited.mco_attempts, limited.mco_timeout) == waits


@contextmanager
def lose_stages(fuel: FuelCloud, *stages: Stage) -> Iterator[None]:
    """Have the stages' tasks become ready without running, as they do if Astute takes another run's result."""
    fuel.engine.deploy_changes()
    with mock.patch.dict(fuel.engine.actions, {STAGE_TASKS[stage]: lambda _: None for stage in stages}):
        yield


def count_notifications(fuel: FuelCloud) -> int:
    return sum("skipped one of the plugin's stages" in entry["message"] for entry in fuel.nailgun.notifications)


@pytest.mark.sample("stages0")
@pytest.mark.slow
@pytest.mark.parametrize("stages", [[PRE], [MAIN], [PRE, MAIN, POST]])
def test_fuels_deployment_without_a_stage_deploys_no_key_and_is_reported(fuel: FuelCloud, stages: list[Stage]) -> None:
    with lose_stages(fuel, *stages):
        fuel.env.overrides.set("workers", 9, node=2)
        fuel.cloud.sync()
        fuel.engine.deploy_changes(force=True)
    assert count_notifications(fuel) == (POST not in stages)
    assert f"Fuel reports success for the {stages[0].value} " in fuel.cloud.cli("status").err
    assert fuel.list_remaining() == ["2"]
    assert (fuel.cloud.cli("watch").code, count_notifications(fuel)) == (ExitCode.DRIFT, 1)

    fuel.run_by_hand("3", "logging")
    assert f"Fuel reports success for the {stages[0].value} " in fuel.cloud.cli("status").err
    fuel.deploy()
    assert "stage-missed" not in fuel.cloud.cli("watch", "--last").out


@pytest.mark.slow
def test_deployment_after_a_backup_is_not_reported_as_missed_once_it_is_restored(
    fuel: FuelCloud, tmp_path: Path
) -> None:
    """The backup cannot have that deployment's stages. Later deployments are checked again."""
    fuel.engine.deploy_changes()
    assert fuel.cloud.cli("admin", "backup", tmp_path / "backup.tgz").code == ExitCode.OK
    fuel.engine.deploy_changes(force=True)
    fuel.cloud.close()
    assert fuel.cloud.cli("admin", "restore", tmp_path / "backup.tgz", "--replace").code == ExitCode.OK
    fuel.cloud.sync()
    status = fuel.cloud.cli("status")
    assert ("ACTIVE" in status.out, "Fuel reports success" in status.err) == (True, False)

    deploy_without_stages(fuel)
    assert "Fuel reports success" in fuel.cloud.cli("status").err


def deploy_without_stages(fuel: FuelCloud) -> None:
    with lose_stages(fuel, *Stage):
        fuel.engine.deploy_changes(force=True)


@pytest.mark.sample("a deployment without stages", "a rewrite of another node", "a deployment with stages")
@pytest.mark.slow
@pytest.mark.parametrize(
    ("event", "remaining"),
    [
        pytest.param(deploy_without_stages, ["2"], id="a deployment without stages"),
        pytest.param(lambda fuel: fuel.run_by_hand("2", "upload_configuration"), ["2"], id="a rewrite by hand"),
        pytest.param(lambda fuel: fuel.run_by_hand("3", "upload_configuration"), [], id="a rewrite of another node"),
        pytest.param(lambda fuel: fuel.run_by_hand("2", "logging", force=True), [], id="a task that rewrites nothing"),
        pytest.param(lambda fuel: fuel.engine.deploy_changes(), [], id="a deployment with stages"),
    ],
)
def test_stage_does_not_hide_that_an_earlier_transaction_has_wiped_a_key(
    fuel: FuelCloud, event: Callable[[FuelCloud], object], remaining: list[str]
) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.deploy()
    event(fuel)
    fuel.cloud.cli("status")
    fuel.engine.deploy_changes()
    assert fuel.list_remaining() == remaining
    fuel.engine.deploy_changes(force=True)
    assert fuel.list_remaining() == []


@pytest.mark.slow
def test_batch_without_a_stage_is_no_success(fuel: FuelCloud) -> None:
    with lose_stages(fuel, MAIN):
        fuel.env.overrides.set("workers", 9, role="compute")
        report = fuel.env.deploy()
    assert (report.exit_code, report.deployed_ids, count_notifications(fuel)) == (ExitCode.PARTIAL, (), 1)
    assert "the main stage" in report.errors[0].message
    assert fuel.deploy().deployed_ids == ("2", "3")
