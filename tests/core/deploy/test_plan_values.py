"""A plan shows what each node runs and will run, then the restarts, the interruptions and the notes."""

from dataclasses import replace
from typing import Any

import pytest

from configdb_sync.basics.common.stages import Stage
from configdb_sync.core.deploy.plan import Batch, ChangedKey, NodeChanges, PlannedValue, RolloutPlan, ShownValue
from configdb_sync.core.deploy.prepare.old_and_new_values import add_option_facts
from configdb_sync.core.deploy.show.plan_text import render_rollout_plan
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.validate.option_validation import collect_warnings
from configdb_sync.fuel.nodes.option_definitions import OptionDescription, OptionQuery
from configdb_sync.fuel.nodes.option_facts import OptionFacts, build_failed_inspection
from configdb_sync.fuel.nodes.service_files import OptionSource, ServiceFile
from tests.core.deploy.conftest import (
    MANAGED_OPTION,
    NEW_PASSWORD,
    OLD_PASSWORD,
    PASSWORD_KEY,
    FuelCloud,
    format_option_key,
)
from tests.core.deploy.memory_cloud import MASKER, OPTION, SECRET, TITLE, MemoryCloud


def read_section(plan: RolloutPlan, heading: str = "Changes:") -> str:
    """Return a section of a plan's text on one line."""
    sections = "\n".join(render_rollout_plan(plan)).split("\n\n")
    (section,) = (section for section in sections if section.startswith(heading))
    return " ".join(section.removeprefix(heading).split())


def add_facts(plan: RolloutPlan, facts: OptionFacts) -> RolloutPlan:
    nodes = {node_id: NodeChanges(Node(node_id), keys) for node_id, keys in plan.keys.items()}
    return add_option_facts(plan, {"1": {OptionQuery("nova_config", TITLE): facts}}, MASKER, nodes)


def build_facts(text: str) -> OptionFacts:
    return OptionFacts(TITLE, ServiceFile(OptionSource("/etc/nova/nova.conf", {TITLE: (text,)})))


class TestOldValue:
    def test_is_fuels_until_the_rule_is_deployed(self, computes: MemoryCloud) -> None:
        computes.override("workers", 4, "12")
        assert read_section(computes.plan()) == "~ workers: 2 -> 4 (nodes 1, 2)"
        computes.sync("12")
        assert read_section(computes.plan()) == "~ workers: 2 -> 4 (nodes 1, 2)"

    def test_is_that_of_the_rule_that_was_last_deployed(self, computes: MemoryCloud) -> None:
        computes.override("workers", 4, "1")
        computes.deploy()
        for value in (5, 6):
            computes.override("workers", value, "123")
            computes.sync("123")
        assert read_section(computes.plan()) == "~ workers: 2 -> 6 (nodes 2, 3) 4 -> 6 (node 1)"

    def test_is_that_of_a_removed_rule(self, computes: MemoryCloud) -> None:
        computes.override("workers", 4, "1")
        computes.deploy()
        computes.override("workers", None, "1")
        assert (
            read_section(computes.plan())
            == "~ workers: 4 -> 2 (node 1) its override was removed or expired, or an edit was undone"
        )

    def test_does_not_depend_on_the_history(self, computes: MemoryCloud) -> None:
        computes.override("workers", 4, "1")
        computes.deploy()
        computes.override("workers", 5, "1")
        computes.view.history.clear()
        assert read_section(computes.plan()) == "~ workers: 4 -> 5 (node 1)"

    def test_is_unknown_if_tasks_may_have_used_another_value(self, computes: MemoryCloud) -> None:
        computes.override("workers", 4, "1")
        computes.sync("1", stage=Stage.MAIN)
        computes.override("workers", 5, "1")
        assert read_section(computes.plan()) == "~ workers: (unknown) -> 5 (node 1)"

    def test_is_unknown_if_tasks_may_have_missed_the_deployed_value(self, computes: MemoryCloud) -> None:
        computes.override("workers", 4, "1")
        computes.deploy()
        (entry,) = computes.tracker.list_keys()["1"]
        computes.tracker.mark_undeployed({("1", entry.key, entry.digest)})
        assert read_section(computes.plan()) == "~ workers: (unknown) -> 4 (node 1)"

    def test_of_a_mapping_includes_the_rules_inside_it(self, computes: MemoryCloud) -> None:
        computes.set_fuel_values("1", limits={"a": 1, "b": 1, "c": 1})
        computes.override("limits.a", 2, "1")
        computes.deploy()
        computes.override("limits", {"a": 1, "b": 3, "d": True}, "1")
        computes.override("limits.a", 4, "1")
        assert read_section(computes.plan()) == (
            "~ limits.a: 2 -> 4 (node 1) ~ limits.b: 1 -> 3 (node 1) - limits.c: 1 -> (not set) (node 1)"
            " + limits.d: (not set) -> true (node 1)"
        )

    def test_is_that_of_the_only_file_that_changes(self, computes: MemoryCloud) -> None:
        computes.set_fuel_values("1", "class/nova", workers=3)
        computes.override("workers", 4, "1")
        rules = computes.view.rules
        rules.update({place: replace(rule, data_source="class/nova") for place, rule in rules.items()})
        assert read_section(computes.plan()) == "~ workers: 3 -> 4 (node 1)"

    @pytest.mark.slow
    def test_of_fuel_is_not_the_copy_of_an_override_in_globals(self, fuel: FuelCloud) -> None:
        fuel.env.overrides.set("debug", True, node=2)
        fuel.deploy()
        fuel.env.overrides.unset("debug", node=2)
        assert read_section(fuel.env.plan_rollout()).startswith("~ debug: true -> false (node 2)")


class TestOption:
    @pytest.mark.parametrize(
        ("facts", "expected"),
        [
            (build_facts("30"), f"~ {OPTION}: 30 -> 5"),
            (build_facts("5"), f"= {OPTION}: stays 5"),
            (
                OptionFacts(description=OptionDescription(titles=(TITLE,), default=("60",))),
                f"~ {OPTION}: 60 (default) -> 5",
            ),
            (OptionFacts(), f"+ {OPTION}: (not in the file) -> 5"),
            (OptionFacts(problem="offline"), f"~ {OPTION}: (unknown) -> 5"),
        ],
    )
    def test_has_the_old_value_that_the_node_reports(
        self, computes: MemoryCloud, facts: OptionFacts, expected: str
    ) -> None:
        computes.override(OPTION, 5, "1")
        computes.nodes["1"].is_reachable = False
        assert read_section(add_facts(computes.plan(), facts)) == f"{expected} (node 1)"

    def test_does_not_stay_if_the_daemon_has_not_read_the_file(self, computes: MemoryCloud) -> None:
        computes.override(OPTION, 5, "1")
        computes.nodes["1"].write_options({TITLE: 5})
        assert read_section(computes.plan()) == f"~ {OPTION}: (unknown) -> 5 (node 1)"

    def test_that_is_repeatable_keeps_the_values_under_its_other_name(self, computes: MemoryCloud) -> None:
        computes.override(OPTION, "log", "1")
        file = ServiceFile(OptionSource("/etc/nova/nova.conf", {"old/name": ("messaging",)}))
        facts = OptionFacts(TITLE, file, OptionDescription(titles=(TITLE, "old/name"), is_repeatable=True))
        inspection = {"1": {OptionQuery("nova_config", TITLE): facts}}
        plan = add_option_facts(computes.plan(), inspection, MASKER, computes.find_changes("1"))
        assert '"messaging" -> ["messaging", "log"]' in read_section(plan)

    def test_that_is_kept_out_of_its_file_is_shown_as_removed(self, computes: MemoryCloud) -> None:
        computes.override(f"{OPTION}.ensure", "absent", "1")
        computes.nodes["1"].write_options({TITLE: 30})
        assert read_section(computes.plan()) == f"- {OPTION}: 30 -> (not in the file) (node 1)"

    def test_that_fuels_tasks_take_back_gets_fuels_value(self, computes: MemoryCloud) -> None:
        computes.override(OPTION, 5, "1")
        computes.deploy(redeploy=True)
        computes.override(OPTION, None, "1")
        assert read_section(computes.plan()).startswith(f"~ {OPTION}: 5 -> (Fuel's value")

    @pytest.mark.slow
    def test_is_read_from_the_node_by_the_command(self, fuel: FuelCloud) -> None:
        key = format_option_key(MANAGED_OPTION)
        result = fuel.cloud.cli("override", "set", f"{key}=7", "--node", 2)
        assert "may be read by" not in result.out
        (value,) = fuel.cloud.cli("deploy", "--dry-run", "-f", "json").json["values"]
        assert (value["option"], value["nodes"], value["after"]) == (key, ["2"], 7)
        assert (value["before_kind"], value["before"]) == ("value", fuel.read_nova(2)[MANAGED_OPTION])


class TestSecret:
    @pytest.mark.parametrize(
        ("key", "old", "new"),
        [
            ("db_password", "old-hunter", "new-hunter"),
            ("login", {"password": "old-hunter"}, {"password": "new-hunter"}),
            ("login", SECRET, "new-hunter"),
            ("login", "old-hunter", SECRET),
            ("login", ["old-hunter"], [SECRET]),
        ],
    )
    def test_is_masked_on_both_sides(self, computes: MemoryCloud, key: str, old: Any, new: Any) -> None:
        computes.set_fuel_values("1", **{key: old})
        computes.override(key, new, "1")
        text = read_section(computes.plan())
        assert ("hunter" in text, text.count("<masked")) == (False, 2)

    def test_that_only_its_neighbor_labels_is_masked(self, computes: MemoryCloud) -> None:
        computes.set_fuel_values("1", login={"type": "password", "value": "old-hunter"})
        computes.override("login.value", "new-hunter", "1")
        assert "hunter" not in read_section(computes.plan())

    @pytest.mark.parametrize(
        ("old", "new", "is_secret"),
        [("old-hunter", "new-hunter", True), ("old-hunter", SECRET, False), (SECRET, "new-hunter", False)],
    )
    def test_of_an_option_is_masked_on_both_sides(
        self, computes: MemoryCloud, old: str, new: str, is_secret: bool
    ) -> None:
        computes.override(OPTION, new, "12" if is_secret else "1")  # Node 2 is not asked.
        plan = computes.plan()
        facts = replace(build_facts(old), description=OptionDescription(titles=(TITLE,), is_secret=is_secret))
        assert "hunter" not in repr(plan) + read_section(add_facts(plan, facts))

    @pytest.mark.slow
    @pytest.mark.parametrize("output_format", ["text", "json"])
    def test_is_not_in_the_output_of_the_command(self, fuel: FuelCloud, output_format: str) -> None:
        fuel.env.overrides.set(PASSWORD_KEY, NEW_PASSWORD, all_nodes=True)
        output = fuel.cloud.cli("deploy", "--dry-run", "-f", output_format).out
        assert (OLD_PASSWORD in output, NEW_PASSWORD in output, output.count("<masked")) == (False, False, 2)


def build_plan(*batches: tuple[str, bool], **fields: Any) -> RolloutPlan:
    """Return a plan that changes ``debug``. Each batch has one-digit node IDs, and is direct or not."""
    keys = (ChangedKey(("debug",), ("debug",), "digest", readers=("logging",)),)
    value = PlannedValue(("debug",), ("debug",), ShownValue.build(False), ShownValue.build(True))
    plan = RolloutPlan(1, tuple(Batch(dict.fromkeys(ids, keys), is_direct=is_direct) for ids, is_direct in batches))
    return replace(plan, values=dict.fromkeys(plan.keys, (value,)), **fields)


def test_readers_are_listed_only_for_the_nodes_of_a_change() -> None:
    plan = build_plan(("12", False))
    plan = replace(plan, values={"2": plan.values["2"]})
    plan.batches[0].keys["1"] = (ChangedKey(("debug",), ("debug",), "digest", readers=("keystone",)),)
    assert read_section(plan) == "~ debug: false -> true (node 2) may be read by logging"


def test_long_value_is_shown_with_all_of_its_differences(computes: MemoryCloud) -> None:
    filters = ",".join(f"Filter{number}" for number in range(30))
    computes.override("workers", filters, "1")
    assert filters in read_section(computes.plan()).replace(" ", "")


def test_values_come_first_and_interruptions_stand_apart_from_the_notes() -> None:
    plan = build_plan(
        ("1", False),
        ("23", True),
        ("4", True),
        restarts={"2": ("nova-api", "nova-compute"), "3": ()},
        interruptions=("instances lose traffic",),
        warnings=("it was not checked",),
    )
    assert list(render_rollout_plan(plan))[1:-2] == [
        "",
        "Changes:",
        "  ~ debug: false -> true (nodes 1, 2, 3, 4)",
        "      may be read by logging (node 1)",
        "",
        "Batches:",
        "  1. redeploy node 1: may restart any service",
        "  2. write the options on nodes 2, 3:",
        "      restarts nova-api, nova-compute (node 2)",
        "      restarts nothing (node 3)",
        "  3. write the options on node 4: restarts the daemons that read them",
        "",
        "Expect interruptions:",
        "  ! instances lose traffic",
        "",
        "Notes:",
        "  - it was not checked",
    ]


def test_restarts_of_the_batches_that_are_not_listed_are_announced() -> None:
    plan = build_plan(*((node_id, True) for node_id in "123456789"), restarts={"9": ("nova-api",)})
    assert read_section(plan, "Batches:").endswith("1 more, with 1 node: restarts nova-api")


@pytest.mark.parametrize("has_own_key", [False, True])
def test_plan_stays_short_if_each_of_1000_nodes_has_its_own_value(has_own_key: bool) -> None:
    keys, values = {}, {}
    for node_id in map(str, range(1000)):
        path = ("address", node_id) if has_own_key else ("address",)
        keys[node_id] = (ChangedKey(path, path, node_id),)
        values[node_id] = (PlannedValue(path, path, ShownValue.build("a" * 500), ShownValue.build(node_id)),)
    lines = list(render_rollout_plan(RolloutPlan(1, (Batch(keys),), values=values)))
    assert len(lines) < (170 if has_own_key else 25)
    assert max(map(len, lines)) <= 80


def test_notes_of_one_kind_are_merged_over_files_keys_and_nodes() -> None:
    nova, keystone = (OptionQuery(name, TITLE, ("1",)) for name in ("nova_config", "keystone_config"))
    inspection = build_failed_inspection({"1": [nova, keystone], "2": [nova]}, "no reply")
    messages = {warning.message for warning in collect_warnings(inspection, {}, MASKER)}
    assert messages == {"the options of keystone.conf, nova.conf were not checked: no reply"}

    warnings = [f"the rule on {key} for all nodes is shadowed by {file} (node 1)" for key, file in ("ax", "bx", "cy")]
    assert read_section(RolloutPlan(1, warnings=tuple(warnings)), "Notes:") == (
        f"- {warnings[0]}; the same applies to b - {warnings[2]}"
    )


@pytest.mark.slow
def test_removal_of_an_option_does_not_look_like_an_addition(fuel: FuelCloud) -> None:
    key = format_option_key(MANAGED_OPTION)
    for command in (["override", "set", f"{key}.ensure=absent", "--node", "2"], ["plan"], ["sync"]):
        assert f"- {key}: to be removed from its file" in fuel.cloud.cli(*command).out
    assert f"~ {key}: no longer kept out" in fuel.cloud.cli("override", "unset", f"{key}.ensure", "--node", 2).out


@pytest.mark.slow
@pytest.mark.parametrize("arguments", [[], ["--for", "2h"], ["--for", "2h", "--sync"]])
def test_temporary_rule_says_that_its_expiry_needs_a_deploy(fuel: FuelCloud, arguments: list[str]) -> None:
    output = fuel.cloud.cli("override", "set", "debug=true", "--node", 2, *arguments).out
    assert ("keep its value until the next" in output) is bool(arguments)
