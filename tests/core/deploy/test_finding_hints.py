"""Following a finding's hint ends the finding.

Each case causes a finding. The test then runs the commands that the finding itself suggests. If the hint also asks for
something that is not a command, the case returns a ``Step`` that quotes the hint and does what it says.
"""

import re
import shlex
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass
from datetime import timedelta
from typing import Any
from unittest import mock

import pytest

from configdb_sync.basics.common.hints import SUGGESTED_COMMAND
from configdb_sync.basics.common.optional_steps import Step as OptionalStep
from configdb_sync.basics.common.stages import STAGE_TASKS, Stage
from configdb_sync.core.deploy.execute.fuel_transactions import FuelTransactions
from configdb_sync.operations.findings.lifecycle import record_internal_errors
from configdb_sync.operations.findings.model import (
    EVENT_KINDS,
    Finding,
    FindingKind,
    describe_failed_value,
    list_next_commands,
)
from configdb_sync.operations.findings.store import FindingStore
from tests.core.deploy.conftest import NEW_OPTION, NOVA, FuelCloud, format_option_key
from tests.core.deploy.memory_cloud import BeforeBatch
from tests.support.pages import assert_page_agrees

PLUGIN_FILE, WRITER = "plugins/monitor", "monitor-hiera"
PLACEHOLDERS = {"NODE": "2", "KEY": "nova"}


@dataclass(frozen=True)
class Step:
    """What the operator does before running the commands. ``quote`` is the part of the hint that asks for it."""

    quote: str
    perform: Callable[[], object]


Cause = Callable[[FuelCloud], Step | None]


@dataclass(frozen=True)
class Case:
    """A way to cause a finding. If the hint offers alternatives, the commands that contain ``choice`` are run."""

    kind: FindingKind
    cause: Cause
    choice: str


CASES: list[Case] = []


def causes(kind: FindingKind, *choices: str) -> Callable[[Cause], Cause]:
    def register(cause: Cause) -> Cause:
        CASES.extend(Case(kind, cause, choice) for choice in choices or [""])
        return cause

    return register


@pytest.fixture
def node_count() -> int:
    return 2


@causes(FindingKind.PENDING)
def set_override(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)


@causes(FindingKind.NOT_DEPLOYED)
def sync_override(fuel: FuelCloud) -> None:
    set_override(fuel)
    fuel.cloud.sync()


@causes(FindingKind.DRIFT, "sync", "restore")
def edit_file(fuel: FuelCloud) -> None:
    fuel.cloud.edit(2, "astute", "workers: 2", "workers: 3")


@causes(FindingKind.DRIFT)
def add_file(fuel: FuelCloud) -> None:
    fuel.cloud.write(2, PLUGIN_FILE, dict.fromkeys(("interval", "b", "c", "d", "e"), 1))


@causes(FindingKind.DRIFT)
def declare_data_source(fuel: FuelCloud) -> None:
    fuel.cloud.write(2, "site", {"name": "a"})
    fuel.cloud.sync()
    fuel.cloud.settings["data_sources"] = [*fuel.cloud.settings["data_sources"], "site"]


@causes(FindingKind.WITHHELD, "approve|sync")
def remove_most_keys(fuel: FuelCloud) -> None:
    add_file(fuel)
    fuel.cloud.sync()
    fuel.cloud.write(2, PLUGIN_FILE, {"interval": 1})


@causes(FindingKind.UNKNOWN_ORIGIN, "--accept-node", "--accept-configdb")
def remove_override_of_a_reformatted_file(fuel: FuelCloud) -> None:
    add_file(fuel)
    fuel.cloud.sync()
    fuel.env.overrides.set("interval", 7, node=2)
    fuel.cloud.sync()
    fuel.cloud.load_and_dump(2, PLUGIN_FILE)
    fuel.env.overrides.unset("interval", node=2)


@causes(FindingKind.NODE_FAILED)
def break_file(fuel: FuelCloud) -> Step:
    fuel.cloud.path(2, "globals").write_text("a: [\n")
    return Step("correct the YAML", lambda: fuel.cloud.rewrite(2, "globals"))


@causes(FindingKind.VALUE_HELD_BACK)
def change_list_under_override(fuel: FuelCloud) -> Step:
    fuel.cloud.rewrite(2, servers=["a"])
    fuel.cloud.sync()
    fuel.env.overrides.set("servers", ["mine"], node=2)
    fuel.cloud.sync()
    fuel.cloud.rewrite(2, servers=["a", "b"])
    fuel.cloud.sync()
    return Step("a new value or reason", lambda: fuel.env.overrides.set("servers", ["mine"], node=2, reason="checked"))


@causes(FindingKind.NODE_FAILED)
def lose_node_without_nailgun(fuel: FuelCloud) -> None:
    del fuel.cloud.settings["nailgun"]
    fuel.cloud.remove_node(2)


@causes(FindingKind.RUN_MISSING)
def wait_for_months(fuel: FuelCloud) -> None:
    fuel.cloud.clock.advance(timedelta(days=60).total_seconds())


@causes(FindingKind.NODE_WITHOUT_RUN)
def sync_only_another_node(fuel: FuelCloud) -> None:
    wait_for_months(fuel)
    fuel.cloud.sync(node="1")


@causes(FindingKind.RUN_FAILED)
def fail_sync(fuel: FuelCloud) -> None:
    break_file(fuel)
    fuel.cloud.cli("sync")
    fuel.cloud.rewrite(2, "globals")


@causes(FindingKind.OVERRIDE_EXPIRED)
def let_override_expire(fuel: FuelCloud) -> None:
    fuel.cloud.cli("override", "set", "workers=9", "--node", 2, "--for", "1h", "--sync")
    fuel.cloud.clock.advance(7200)


@causes(FindingKind.OVERRIDE_WITHOUT_EFFECT)
def shadow_override(fuel: FuelCloud) -> Step:
    fuel.env.overrides.set("workers", 9, node=2, data_source="astute")
    fuel.cloud.write(2, "override/node", {"workers": 5})
    fuel.cloud.sync()
    return Step("remove the override", lambda: fuel.env.overrides.unset("workers", node=2))


def remove_node(fuel: FuelCloud) -> None:
    fuel.nailgun.nodes.pop()
    fuel.cloud.remove_node(2)


@causes(FindingKind.OVERRIDE_WITHOUT_EFFECT, "forget")
def remove_node_with_rule(fuel: FuelCloud) -> None:
    set_override(fuel)
    remove_node(fuel)


@causes(FindingKind.OVERRIDE_WITHOUT_EFFECT, "forget")
def remove_node_with_raw_override(fuel: FuelCloud) -> None:
    fuel.cloud.put_overrides(2, "astute", {"workers": 9})
    remove_node(fuel)


@causes(FindingKind.OVERRIDE_WITHOUT_EFFECT, "forget")
def set_rule_for_a_node_that_never_comes(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=9, new_node=True)


@causes(FindingKind.VALUE_FAILED)
def fail_rollout_once(fuel: FuelCloud) -> None:
    fuel.get_node(2).bad_values = {666: NOVA}
    fuel.env.overrides.set(format_option_key(NEW_OPTION), 666, role="compute")
    fuel.env.deploy()
    fuel.get_node(2).bad_values = {}


@causes(FindingKind.ROLLOUT_UNFINISHED)
def interrupt_between_batches(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("debug", True, all_nodes=True)
    with pytest.raises(KeyboardInterrupt):
        fuel.env.deploy(listener=BeforeBatch(2, mock.Mock(side_effect=KeyboardInterrupt)))


@causes(FindingKind.ROLLOUT_INTERRUPTED)
def interrupt_batch(fuel: FuelCloud) -> None:
    set_override(fuel)
    with mock.patch.object(FuelTransactions, "follow", side_effect=KeyboardInterrupt), pytest.raises(KeyboardInterrupt):
        fuel.env.deploy()
    fuel.engine.advance()


@causes(FindingKind.SERVICE_DOWN)
def let_fuel_deploy_a_bad_value(fuel: FuelCloud) -> None:
    fuel.get_node(2).bad_values = {666: NOVA}
    fuel.env.overrides.set("workers", 666, role="compute")
    fuel.engine.deploy_changes(force=True)


@causes(FindingKind.GLOBALS_STALE)
def remove_override_that_globals_copied(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("quantum_settings.database.passwd", "other", node=2)
    fuel.deploy()
    fuel.env.overrides.unset("quantum_settings.database.passwd", node=2)
    fuel.cloud.sync()


@causes(FindingKind.ROLE_MISMATCH)
def claim_role(fuel: FuelCloud) -> Step:
    fuel.cloud.edit(2, "astute", "- compute", "- compute\n- controller")
    return Step("redeploy the node", lambda: fuel.engine.deploy_changes(force=True))


@causes(FindingKind.STAGE_MISSED)
def skip_stage(fuel: FuelCloud) -> Step:
    fuel.engine.deploy_changes()
    with mock.patch.dict(fuel.engine.actions, {STAGE_TASKS[Stage.MAIN]: lambda _: None}):
        fuel.engine.deploy_changes(force=True)
    return Step("press Deploy Changes again", fuel.engine.deploy_changes)


@causes(FindingKind.PLUGIN_DISABLED)
def disable_plugin(fuel: FuelCloud) -> Step:
    sync_override(fuel)
    fuel.nailgun.set_plugin(is_enabled=False)
    return Step("tick ConfigDB synchronization", lambda: fuel.nailgun.set_plugin(is_enabled=True))


@causes(FindingKind.INTERNAL_ERROR)
def meet_bug(fuel: FuelCloud) -> None:
    with closing(fuel.env.session.open_database()) as database:
        failures = {OptionalStep.REPORT: "TypeError"}
        record_internal_errors(FindingStore(database, fuel.cloud.clock), fuel.cloud.environment_id, failures)


def change_setting(fuel: FuelCloud, name: str, value: Any, quote: str) -> Step:
    settings = fuel.cloud.settings
    original_settings = dict(settings)
    settings[name] = value
    return Step(quote, lambda: setattr(fuel.cloud, "settings", original_settings))


@causes(FindingKind.CONFIGDB_UNAVAILABLE)
def misspell_configdb_url(fuel: FuelCloud) -> Step:
    return change_setting(fuel, "configdb", "http://127.0.0.1:1/api/v1/config", "the URL is correct")


@causes(FindingKind.NODES_UNAVAILABLE)
def misspell_nailgun_url(fuel: FuelCloud) -> Step:
    return change_setting(fuel, "nailgun", "http://127.0.0.1:1", "--nailgun is correct")


@causes(FindingKind.NOT_WATCHED)
def change_levels(fuel: FuelCloud) -> Step:
    return change_setting(fuel, "levels", "rack=%{uid}", "levels")


@causes(FindingKind.ENVIRONMENT_DELETED, "--remove-overrides")
def delete_environment_with_rule(fuel: FuelCloud) -> None:
    set_override(fuel)
    fuel.nailgun.cluster["id"] += 1
    fuel.nailgun.nodes.clear()
    fuel.cloud.remove_node(1)
    fuel.cloud.remove_node(2)


def add_writer(fuel: FuelCloud, **relations: Any) -> None:
    """Add a plugin's task that writes its Hiera file, and deploy it."""
    fuel.add_task(WRITER, ("compute",), None, f"file {{ '/etc/hiera/{PLUGIN_FILE}.yaml': }}", **relations)
    fuel.add_task("monitor", ("compute",), None, "$_ = hiera('interval')", requires=[WRITER])
    fuel.engine.actions[WRITER] = lambda _: add_file(fuel)
    fuel.engine.deploy_changes(force=True)


def erase_override(fuel: FuelCloud, **relations: Any) -> str:
    """Let a task erase an override, and return the output of ``override set``."""
    add_writer(fuel, **relations)
    result = fuel.cloud.cli("override", "set", "interval=7", "--node", 2, "--sync")
    fuel.engine.deploy_changes(force=True)
    assert "not deployed: interval" not in fuel.cloud.cli("status").err, "another deployment alone would not help"
    return " ".join((result.out + result.err).split())


@causes(FindingKind.NOT_DEPLOYED)
def erase_override_in_a_late_task(fuel: FuelCloud) -> Step:
    limit = f"cannot be overridden for the tasks that follow {WRITER}"
    assert limit in erase_override(fuel, requires=["logging"])
    status = " ".join(fuel.cloud.cli("status").err.split())
    assert (limit in status, "cross-depended-by" in status) == (True, False)
    return Step("Remove the override", lambda: fuel.env.overrides.unset("interval", node=2))


@causes(FindingKind.NOT_DEPLOYED)
def erase_override_in_a_task_that_can_run_earlier(fuel: FuelCloud) -> Step:
    assert "cannot be overridden" not in erase_override(fuel, requires=["globals"])

    def move_task() -> None:
        # The fake Nailgun ignores relations. test_deployment_graph.py checks that this one has the same effect.
        def run_globals_and_writer(node_id: str) -> None:
            fuel.run_task("globals", node_id)
            add_file(fuel)

        fuel.engine.actions |= {"globals": run_globals_and_writer, WRITER: lambda _: None}

    return Step(f"role: master}}]' to {WRITER}", move_task)


def watch(fuel: FuelCloud, kind: FindingKind) -> list[Finding]:
    fuel.cloud.cli("watch")
    with closing(fuel.env.session.open_database()) as database:
        findings = FindingStore(database, fuel.cloud.clock).list_open(fuel.cloud.environment_id)
    return [finding for finding in findings if finding.kind is kind]


def test_every_kind_of_finding_has_a_case() -> None:
    assert {case.kind for case in CASES} == set(FindingKind) - EVENT_KINDS


@pytest.mark.slow
@pytest.mark.parametrize("case", CASES, ids=lambda case: f"{case.cause.__name__} {case.choice}".strip())
def test_following_the_hint_ends_the_finding(fuel: FuelCloud, case: Case) -> None:
    step = case.cause(fuel)
    finding, *_ = watch(fuel, case.kind)
    assert_page_agrees(fuel.cloud)
    hint = describe_failed_value(finding) if case.kind is FindingKind.VALUE_FAILED else finding.text
    commands = [match["arguments"] for match in SUGGESTED_COMMAND.finditer(hint)] or list(list_next_commands(finding))
    chosen_commands = [command for command in commands if re.search(case.choice, command)]
    assert step or chosen_commands, f"the finding has no hint: {hint}"
    if step:
        assert step.quote in hint
        step.perform()
    results = []
    for command in chosen_commands:
        words = [PLACEHOLDERS.get(word, word) for word in shlex.split(command)]
        results.append(fuel.cloud.cli(*words, *(["--yes"] if "deploy" in words or "restore" in words else [])))
    assert watch(fuel, case.kind) == [], (hint, results)
    # The rollout that restarts a service reports the failed value, which becomes a finding of its own.
    assert case.kind is FindingKind.SERVICE_DOWN or not any(result.code for result in results), results


@pytest.mark.slow
@pytest.mark.parametrize("cause", [edit_file, add_file, declare_data_source])
def test_status_offers_to_restore_only_while_there_is_an_edit_to_undo(fuel: FuelCloud, cause: Cause) -> None:
    """This covers ``edit-uploaded``, which is never open."""

    def is_restore_offered() -> bool:
        return "node restore" in " ".join(fuel.cloud.cli("status").err.split())

    cause(fuel)
    for command in ("watch", "sync"):
        fuel.cloud.cli(command)
        assert is_restore_offered() == (cause is edit_file), command
    fuel.cloud.cli("node", "restore", "--yes")
    assert not is_restore_offered()
