"""U34: a quick rollout runs fewer tasks, but never one that stops a service without the one that starts it."""

from __future__ import annotations

import pytest

from configdb_sync.api import SettingsError, TaskStatus, UnknownTaskError
from tests.core.deploy.conftest import TASKS, FuelCloud, on_all_releases
from tests.support.transactions import STAGE_TASKS

pytestmark = pytest.mark.slow

ALWAYS = {"upload_configuration", "globals", "create_resources"}
NOVA_TASKS = {"top-role-compute", "enable_nova_compute_service"}


def plan_tasks(fuel: FuelCloud, **options: object) -> set[str]:
    (batch,) = fuel.env.plan_rollout(quick=True, **options).batches  # type: ignore[arg-type]
    assert batch.tasks is not None
    return set(batch.tasks["2"]) - ALWAYS


@on_all_releases(default="9.2")
def test_nova_runs_with_the_new_value_and_the_key_is_labeled(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, node=2)
    result = fuel.cloud.cli("deploy", "--quick", "--yes")
    assert "other services may keep the old value" in result.out
    assert result.out.endswith("Deployed node 2 (quick).\n")
    ((_, named_tasks),) = fuel.engine.starts
    assert set(named_tasks) == {*ALWAYS, *NOVA_TASKS, "logging", *STAGE_TASKS.values()}
    assert (fuel.read_nova(2)["DEFAULT/debug"], fuel.list_remaining()) == (True, [])
    assert [status.progress for status in fuel.env.overrides.list()] == ["deployed on 1 of 1 (quick)"]
    assert fuel.cloud.cli("override", "list").err == "Deployed with --quick: debug.\n"
    fuel.engine.deploy_changes(force=True)
    assert [status.progress for status in fuel.env.overrides.list()] == ["deployed on 1 of 1"]


def test_reader_brings_its_companion_although_no_condition_names_the_key(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("use_cow_images", False, node=2)
    assert plan_tasks(fuel) == NOVA_TASKS


def test_task_whose_condition_names_the_key_runs_although_it_does_not_read_it(fuel: FuelCloud) -> None:
    fuel.add_task("restart-ntp", ("compute",), "changed($.external_ntp)", "")
    fuel.env.overrides.set("external_ntp", "b", node=2)
    assert plan_tasks(fuel) == {"restart-ntp"}


def test_task_that_is_tied_to_a_reader_from_both_sides_runs_although_its_condition_differs(fuel: FuelCloud) -> None:
    fuel.add_task("stop", ("compute",), "changed($.a)", "hiera('external_ntp')", required_for=["start", "unrelated"])
    fuel.add_task("start", ("compute",), "changed($.b)", "", requires=["stop"])
    fuel.add_task("check", ("compute",), "changedAny($.b, $.c)", "")
    fuel.add_task("unrelated", ("compute",), "changed($.d)", "")
    fuel.env.overrides.set("external_ntp", "b", node=2)
    assert plan_tasks(fuel) == {"stop", "start", "check"}


def test_no_key_plans_the_task_that_stops_nova_without_the_one_that_starts_it(fuel: FuelCloud) -> None:
    for key in sorted({key for _, _, keys in TASKS.values() for key in keys} - {"configuration"}):
        fuel.env.overrides.set(key, {"new": 1}, node=2, new_key=True, change_type=True)
        assert plan_tasks(fuel) & NOVA_TASKS in (NOVA_TASKS, set()), key
        fuel.env.overrides.unset(key, node=2)


def test_task_option_adds_any_task_with_its_companions(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("external_ntp", "b", node=2)
    assert plan_tasks(fuel, task="top-role-compute") == NOVA_TASKS
    with pytest.raises(UnknownTaskError, match="did you mean logging"):
        plan_tasks(fuel, task="loging")
    with pytest.raises(UnknownTaskError, match="ntp-server"):
        plan_tasks(fuel, task="ntp-server")
    with pytest.raises(SettingsError, match="`quick`"):
        fuel.env.plan_rollout(task="logging")


def test_task_that_fuel_skips_is_reported(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.engine.disabled.add("ceilometer-compute")
    (transaction,) = fuel.deploy(quick=True).transactions
    assert transaction.group_nodes(TaskStatus.SKIPPED) == {"ceilometer-compute": ["2"]}


@pytest.mark.parametrize(
    ("manifest", "reason"),
    [
        ("file { '/etc/hiera/plugins/a.yaml': content => hiera('workers') }", "may copy the value to a Hiera file"),
        ("include missing_module", "could not be scanned"),
    ],
    ids=["writes a Hiera file", "unscanned"],
)
def test_everything_runs_where_it_cannot_tell(fuel: FuelCloud, manifest: str, reason: str) -> None:
    fuel.add_task("plugin", ("compute",), "changed($.other)", manifest)
    fuel.env.overrides.set("workers", 9, node=[1, 2])
    report = fuel.deploy(quick=True)
    assert [body is None for _, body in fuel.engine.starts] == [False, True]
    assert {node_id: reason in text for node_id, text in report.plan.complete_reasons.items()} == {"2": True}
    assert sorted(status.progress for status in fuel.env.overrides.list()) == [
        "deployed on 1 of 1",
        "deployed on 1 of 1 (quick)",
    ]


def test_everything_runs_if_nailgun_has_a_task_that_the_manifests_lack(fuel: FuelCloud) -> None:
    fuel.engine.add_task("from-a-plugin", ["compute"])
    fuel.env.overrides.set("workers", 9, node=2)
    assert "from-a-plugin is not in" in fuel.env.plan_rollout(quick=True).complete_reasons["2"]


def test_node_whose_deployment_failed_runs_everything(fuel: FuelCloud) -> None:
    fuel.nailgun.get_node("3")["status"] = "error"
    fuel.env.overrides.set("workers", 9, role="compute")
    fuel.deploy(quick=True)
    assert (fuel.list_batches(), [body is None for _, body in fuel.engine.starts]) == (["3", "2"], [True, False])


def test_quick_needs_manifests(fuel: FuelCloud) -> None:
    del fuel.cloud.settings["manifests"]
    with pytest.raises(SettingsError, match="`manifests`"):
        fuel.env.plan_rollout(quick=True)
