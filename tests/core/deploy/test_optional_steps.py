"""A bug in work that Puppet does not depend on is reported, and does not fail a stage."""

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from typing import Any
from unittest import mock

import pytest

from configdb_sync.api import ExitCode
from configdb_sync.basics.common.optional_steps import STRICT_VARIABLE, OptionalSteps, Step
from configdb_sync.basics.common.stages import STAGE_TASKS
from configdb_sync.errors import UnavailableError
from tests.core.deploy.conftest import FuelCloud
from tests.support.command_line import Result, snapshot_contents

SECRET = "CANARY-in-the-message"
TRACKER = "core.overrides.tracking.recorders.SyncTracker"
OBSERVE_KEYS = "core.sync.write.apply.observe_keys"
OPTIONAL_FUNCTIONS = {
    Step.TRACKING: [OBSERVE_KEYS, f"{TRACKER}.load_digests", f"{TRACKER}.record"],
    Step.ROLLOUTS: ["api.wiring.runs.forget_reinstalled_nodes"],
    Step.COUNTS: [
        "core.overrides.tracking.equivalent_nodes._digest_node",
        "core.sync.write.apply.list_pending_keys",
        "core.overrides.tracking.tracker.DeploymentTracker.summarize",
    ],
    Step.FINGERPRINTS: [
        "core.sync.write.apply.digest_node_files",
        "core.sync.run.encode_fingerprint",
        "core.sync.read.node._find_fingerprint",
    ],
    Step.GLOBALS: ["core.sync.decide.rendered_rules.correct_globals"],
    Step.WARNINGS: [
        "core.sync.node_steps.find_override_warnings",
        "core.sync.decide.plan_notes._iter_document_notes",
        "core.sync.decide.rendered_rules.find_changed_lists",
        "api.wiring.runs.warn_about_other_tenant",
    ],
    Step.REPORT: [
        "core.sync.node_steps.log_attribution",
        "core.sync.node_steps.log_rule_outcomes",
        "core.sync.node_steps.log_decision",
        "core.sync.decide.changes.diff_documents",
        "core.sync.locked_run.render_for_storage",
        "cli.execution.format_stage_log",
    ],
    Step.HISTORY: [
        "api.wiring.runs.find_running_deployment",
        "infrastructure.store.runs.RunJournal.sort_by_last_sync",
        "infrastructure.store.runs.RunJournal.record_selection",
        "infrastructure.store.runs.RunJournal.record_node",
        "infrastructure.store.runs.RunJournal.finish",
    ],
    Step.STATUS: ["operations.status.publisher.decide_status"],
    Step.FINDINGS: [
        "core.sync.run.find_missing_ids",
        "api.wiring.runs.record_sync",
        "api.wiring.runs.check_stages",
        "core.sync.node_steps.find_undeclared_overrides",
    ],
    Step.NOTIFICATIONS: ["api.wiring.runs.announce_unverified_changes"],
    Step.LINK: ["api.wiring.runs.update_link"],
}
# This step runs only after an interrupted change, which `test_rules_route.py` prepares.
STEPS = [step for step in Step if step is not Step.UNFINISHED]

BreakFunction = Callable[[str], AbstractContextManager[None]]


@pytest.fixture
def node_count() -> int:
    return 2


@pytest.fixture
def break_function(internal_errors: list[str]) -> BreakFunction:
    """A context manager in which a function of the package raises, and optional steps behave as in production."""

    def fail(*_: Any, **__: Any) -> None:
        raise TypeError(SECRET)

    @contextmanager
    def break_function(name: str) -> Iterator[None]:
        with mock.patch(f"configdb_sync.{name}", fail), mock.patch.dict("os.environ", {STRICT_VARIABLE: ""}):
            yield
        assert all("Traceback" in message and SECRET not in message for message in internal_errors)
        internal_errors.clear()

    return break_function


def deploy_changes(fuel: FuelCloud) -> list[Result]:
    """Press Deploy Changes, and return the results of the stages under a policy that tolerates nothing."""
    results = []

    def run_stage(stage: str, _node_id: str) -> None:
        results.append(fuel.cloud.cli("sync", "--stage", stage, "--failure-policy", "deploying,ready,configdb,post"))

    actions = {task: partial(run_stage, stage.value) for stage, task in STAGE_TASKS.items()}
    with mock.patch.dict(fuel.engine.actions, actions):
        fuel.engine.deploy_changes()
    return results


@pytest.mark.slow
@pytest.mark.parametrize(
    ("step", "function"),
    [pytest.param(step, name, id=name.rpartition(".")[2]) for step in STEPS for name in OPTIONAL_FUNCTIONS[step]],
)
def test_stages_pass_and_status_shows_the_bug(
    fuel: FuelCloud, break_function: BreakFunction, internal_errors: list[str], step: Step, function: str
) -> None:
    cloud, original_files = fuel.cloud, snapshot_contents(fuel.cloud.root)
    with break_function(function):
        fuel.env.overrides.set("workers", 8, all_nodes=True)
        results = deploy_changes(fuel)
        assert internal_errors
        status = cloud.cli("status")
    assert [result.code for result in results] == [0, 0, 0]
    assert any(result.out.splitlines()[-1].startswith("warning: ") for result in results)
    assert cloud.read_key("workers") == [8, 8]
    assert f"cannot {step} (TypeError in" in " ".join(status.err.split())
    assert SECRET not in str([results, status])

    fuel.env.overrides.unset("workers", all_nodes=True)
    cloud.sync()
    assert snapshot_contents(cloud.root) == original_files
    assert "internal" not in cloud.cli("status").err


@pytest.mark.slow
@pytest.mark.parametrize(
    "function",
    ["infrastructure.store.records.RecordStore.save", "core.sync.write.apply.digest_files"],
)
def test_bug_in_a_record_that_a_revert_needs_fails_the_stage(
    fuel: FuelCloud, break_function: BreakFunction, function: str
) -> None:
    fuel.env.overrides.set("workers", 8, all_nodes=True)
    with break_function(function):
        assert fuel.cloud.cli("sync", "--stage", "main").code == ExitCode.INTERNAL

    # Release 0.1.3 crashed between writing the files and updating the ledger. Such a state needs no repair.
    assert fuel.cloud.cli("override", "clear", "--yes", "--sync").code == 0
    assert fuel.cloud.path(1).read_bytes() == fuel.cloud.read_original(1)
    assert fuel.cloud.cli("status").code == 0


@pytest.mark.sample("core.sync.write.apply.observe_keys")
@pytest.mark.slow
@pytest.mark.parametrize("function", OPTIONAL_FUNCTIONS[Step.TRACKING])
def test_untracked_write_makes_a_deployed_key_unknown(
    fuel: FuelCloud, break_function: BreakFunction, function: str
) -> None:
    fuel.env.overrides.set("workers", 8, all_nodes=True)
    fuel.deploy()
    fuel.cloud.rewrite(2)
    with break_function(function):
        fuel.cloud.sync()
    (override,) = fuel.env.overrides.list()
    assert (override.nodes["1"].state, override.nodes["2"].deployment) == ("deployed", "deployment unknown")
    (environment,) = fuel.cloud.cli("status", "--format", "json").json["environments"]
    assert environment["overridden_keys"]["deployed"] is None
    assert "internal-error" in fuel.cloud.cli("watch").out

    assert fuel.list_remaining() == ["2"]
    fuel.deploy()
    assert fuel.list_remaining() == []


@pytest.mark.slow
def test_undeployed_revert_survives_a_sync_that_cannot_load_it(fuel: FuelCloud, break_function: BreakFunction) -> None:
    fuel.env.overrides.set("workers", 8, node="2")
    fuel.deploy()
    fuel.env.overrides.unset("workers", node="2")
    fuel.cloud.sync()
    fuel.env.overrides.set("external_ntp", "b", node="2")
    with break_function(f"{TRACKER}.load_digests"):
        fuel.cloud.sync()
    assert ("workers",) in [key.path for key in fuel.env.plan_rollout().keys["2"]]


@pytest.mark.slow
def test_rollout_deploys_nothing_without_tracking(fuel: FuelCloud, break_function: BreakFunction) -> None:
    fuel.env.overrides.set("workers", 8, all_nodes=True)
    with break_function(OBSERVE_KEYS):
        assert fuel.env.deploy().exit_code != 0
    assert fuel.list_batches() == []
    fuel.deploy()


def test_bug_is_logged_once_and_raised_only_in_tests(internal_errors: list[str]) -> None:
    steps = OptionalSteps()
    with pytest.raises(ValueError, match=SECRET), steps.guard(Step.COUNTS):
        int(SECRET)
    with mock.patch.dict("os.environ", {STRICT_VARIABLE: ""}), steps.guard(Step.COUNTS):
        int(SECRET)
    assert steps.failures[Step.COUNTS].startswith("ValueError in test_optional_steps.py")
    assert SECRET not in internal_errors.pop()


def test_outage_is_not_a_bug() -> None:
    steps, request = OptionalSteps(), mock.Mock(side_effect=UnavailableError("down"))
    with pytest.raises(UnavailableError), steps.guard(Step.REPORT):
        request()
    with steps.attempt(Step.LINK):
        request()
    assert not steps.failures
