"""The plan lists the hand edits that a rollout takes along, and no other edit is deployed."""

import json
from collections.abc import Collection
from dataclasses import replace

import pytest

from configdb_sync.api import PlanChangedError, RolloutPlan
from configdb_sync.core.deploy.plan import ManualEdit, NodeChanges
from configdb_sync.core.deploy.show.plan_text import render_rollout_plan
from configdb_sync.core.sync.diff import LeafChange
from tests.core.deploy.conftest import NEW_OPTION, NEW_PASSWORD, OLD_PASSWORD, FuelCloud, format_option_key
from tests.core.deploy.memory_cloud import OPTION, BeforeBatch, MemoryCloud

EDIT = ManualEdit("astute.yaml", LeafChange(("workers",), "2", "7"))


def edit_workers(fuel: FuelCloud, node_id: int = 3) -> None:
    fuel.cloud.edit(node_id, "astute", "workers: 2", "workers: 7")


def read_plan(fuel: FuelCloud) -> str:
    return " ".join(fuel.cloud.cli("deploy", "--dry-run").out.split())


@pytest.mark.sample("nova.conf:DEFAULT/instance_build_timeout")
@pytest.mark.slow
@pytest.mark.parametrize("key", ["debug", format_option_key(NEW_OPTION)])
def test_edit_is_confirmed_once_in_either_kind_of_batch(fuel: FuelCloud, key: str) -> None:
    plans: list[RolloutPlan] = []

    def confirm(plan: RolloutPlan) -> bool:
        plans.append(plan)
        return True

    for node_id in (1, 2, 3):
        edit_workers(fuel, node_id)
    fuel.env.overrides.set(key, True if key == "debug" else 600, role="compute")
    assert "astute.yaml: ~ workers: 2 -> 7 (nodes 2, 3)" in read_plan(fuel)
    report = fuel.deploy(confirm=confirm)
    assert [plan.edits for plan in (*plans, report.plan)] == [{"2": (EDIT,), "3": (EDIT,)}] * 2


@pytest.mark.slow
def test_edits_of_all_files_are_listed_without_secrets_until_the_printed_command_has_run(fuel: FuelCloud) -> None:
    cloud = fuel.cloud
    for name in ("edited", "deleted", "emptied", "broken"):
        cloud.write(3, f"plugins/{name}", {name: 1})
    fuel.env.overrides.set("use_cow_images", False, node=3)
    cloud.sync()
    cloud.edit(3, "astute", "use_cow_images: false", "use_cow_images: maybe")
    cloud.edit(3, "globals", OLD_PASSWORD, NEW_PASSWORD)
    cloud.edit(3, "plugins/edited", "1", "2")
    cloud.edit(3, "plugins/broken", "1", f"[{NEW_PASSWORD}")
    cloud.path(3, "plugins/deleted").unlink()
    cloud.path(3, "plugins/emptied").write_text("")
    cloud.write(3, "plugins/new", {"new": 1})

    text, output = read_plan(fuel), cloud.cli("deploy", "--dry-run", "--format", "json").out
    assert {(edit["file"], edit["key"][-1], edit["discarded"]) for edit in json.loads(output)["edits"]} == {
        ("astute.yaml", "use_cow_images", True),
        ("globals.yaml", "passwd", False),
        *((f"plugins/{name}.yaml", name, False) for name in ("edited", "deleted", "new")),
    }
    assert all(f"plugins/{name}.yaml cannot be synced" in text for name in ("emptied", "broken"))
    assert not any(secret in text + output for secret in (OLD_PASSWORD, NEW_PASSWORD))

    cloud.path(3, "plugins/new").unlink()
    cloud.edit(3, "globals", NEW_PASSWORD, OLD_PASSWORD)
    command = "node restore --env 5 --node 3"
    assert command in text
    assert cloud.cli(*command.split(), "--yes").code == 0
    assert ".yaml" not in read_plan(fuel)


@pytest.mark.slow
def test_edit_that_a_sync_has_kept_or_accepted_is_still_named(fuel: FuelCloud) -> None:
    edit_workers(fuel)
    fuel.cloud.cli("override", "set", "debug=true", "--node", 3, "--sync")
    assert fuel.env.plan_rollout().edits == {"3": (EDIT,)}
    fuel.cloud.sync()
    assert "manual edits to workers" in read_plan(fuel)


@pytest.mark.slow
def test_node_that_cannot_be_read_is_named_and_hides_no_edit_on_another(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, role="compute")
    edit_workers(fuel)
    fuel.cloud.remove_node(2)
    assert "not checked for manual edits" in read_plan(fuel)
    assert fuel.env.plan_rollout().edits == {"3": (EDIT,)}


@pytest.mark.slow
def test_edit_during_the_question_is_asked_about(fuel: FuelCloud) -> None:
    def confirm(plan: RolloutPlan) -> bool:
        if not plan.edits:
            edit_workers(fuel)
        return not plan.edits

    fuel.env.overrides.set("debug", True, node=3)
    report = fuel.env.deploy(confirm=confirm)
    assert (report.is_declined, report.plan.edits, fuel.list_batches()) == (True, {"3": (EDIT,)}, [])


@pytest.mark.slow
def test_edit_during_the_rollout_stops_it_before_that_node(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, role="compute")
    (error,) = fuel.env.deploy(listener=BeforeBatch(2, lambda: edit_workers(fuel))).errors
    assert (type(error), "workers in astute.yaml" in error.message) == (PlanChangedError, True)
    assert fuel.list_batches() == ["2"]
    assert fuel.cloud.cli("node", "restore", "--node", 3, "--yes").code == 0
    assert fuel.cloud.read(3)["workers"] == 2


def test_batch_with_an_unconfirmed_edit_does_not_start(computes: MemoryCloud, monkeypatch: pytest.MonkeyPatch) -> None:
    find_changes = computes.find_changes

    def find_with_edit(node_ids: Collection[str]) -> dict[str, NodeChanges]:
        return {node_id: replace(changes, edits=(EDIT,)) for node_id, changes in find_changes(node_ids).items()}

    computes.override(OPTION, 5, "1")
    monkeypatch.setattr(computes, "find_changes", find_with_edit)
    assert [type(error) for error in computes.deploy().errors] == [PlanChangedError]
    assert computes.list_values() == [None] * 3


def test_command_for_many_nodes_stays_on_one_line() -> None:
    node_ids = [str(number) for number in range(1, 60)]
    *_, command = render_rollout_plan(RolloutPlan(1, edits=dict.fromkeys(node_ids, (EDIT,))))
    assert command.strip() == f"configdb-sync node restore --env 1 --node {','.join(node_ids)}"


def test_plan_with_a_new_edit_exceeds_the_confirmed_one() -> None:
    assert RolloutPlan(1, edits={"3": (EDIT,)}).exceeds(RolloutPlan(1, edits={"2": (EDIT,)}))


@pytest.mark.slow
def test_unusual_files_that_ruby_reads_do_not_stop_a_rollout(fuel: FuelCloud) -> None:
    for name, text in {"plugins/ended": "---\na: 1\n---\n", "plugins/dumped": "b: !binary |-\n  aGk=\n"}.items():
        fuel.cloud.write(2, name, {})
        fuel.cloud.path(2, name).write_text(text)
    fuel.env.overrides.set("workers", 8, node=2)
    assert fuel.deploy().deployed_ids == ("2",)
    assert fuel.cloud.read_effective(2, "plugins/dumped") == {"b": "hi"}
