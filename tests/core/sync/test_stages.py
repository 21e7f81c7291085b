"""Which failures stop a deployment, and what its log says."""

from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from configdb_sync import errors
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.hints import shorten_message
from configdb_sync.basics.common.stages import Stage
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.sync.plan import Digests, DocumentChange, EnvironmentChange, FileAction, NodePlan, Plan
from configdb_sync.core.sync.report.markdown import render_report_markdown
from configdb_sync.core.sync.report.outcome import NodeReport, Report
from configdb_sync.core.sync.report.text import render_plan_text
from configdb_sync.core.sync.stages import (
    DEFAULT_POLICY,
    FailureKind,
    StageResult,
    apply_policy_to_error,
    apply_policy_to_report,
    format_stage_error,
    format_stage_log,
    may_cause_wrong_values,
)
from configdb_sync.infrastructure.store.approvals import UnsafeChange
from configdb_sync.operations.findings.detection import build_error_finding, find_failed
from tests.support.command_line import CommandLine
from tests.support.trees import create_node_trees

DOCUMENT_ERROR = errors.DocumentError("broken")
OUTAGE_ERROR = errors.UnavailableError("unavailable")
ACCESS_ERROR = errors.AccessError("refused")
WARNING_RESULT = StageResult(ExitCode.OK, has_warning=True)
STATUSES = {"1": "ready", "2": "deploying", "3": "error"}


def build_report(
    *nodes: tuple[str, errors.ConfigDBSyncError | None],
    fatal_error: errors.ConfigDBSyncError | None = None,
    unattempted: tuple[str, ...] = (),
) -> Report:
    """Return a report of the main stage. Each node is given as its ID and its error, or None if it succeeded."""
    reports = [NodeReport(NodePlan(node_id), problems=() if error is None else (error,)) for node_id, error in nodes]
    no_change = EnvironmentChange(False, "", ())
    started_at = datetime(2026, 1, 1, tzinfo=UTC)
    return Report("req-1", 5, started_at, 2.0, no_change, tuple(reports), fatal_error, unattempted, "main")


def test_failure_is_fatal_on_a_deploying_node_and_a_warning_on_a_ready_node() -> None:
    def decide_for_failed_node(status: str, policy: frozenset[FailureKind]) -> StageResult:
        report = build_report(("1", DOCUMENT_ERROR), ("4", None))
        return apply_policy_to_report(report, Stage.MAIN, policy, {"1": status})

    failed_result = StageResult(ExitCode.PARTIAL)
    assert decide_for_failed_node("ready", DEFAULT_POLICY) == WARNING_RESULT
    assert decide_for_failed_node("deploying", DEFAULT_POLICY) == failed_result
    assert decide_for_failed_node("error", DEFAULT_POLICY) == WARNING_RESULT  # Not part of this deployment.
    assert decide_for_failed_node("ready", frozenset({FailureKind.READY})) == failed_result
    assert decide_for_failed_node("deploying", frozenset({FailureKind.READY})) == WARNING_RESULT


def test_node_without_a_status_counts_as_deploying() -> None:
    report = build_report(("1", DOCUMENT_ERROR), ("4", None))
    assert apply_policy_to_report(report, Stage.PRE, DEFAULT_POLICY, None) == StageResult(ExitCode.PARTIAL)
    assert apply_policy_to_report(
        build_report(("9", DOCUMENT_ERROR)), Stage.PRE, DEFAULT_POLICY, STATUSES
    ) == StageResult(ExitCode.PARTIAL)


@pytest.mark.parametrize(("error", "code"), [(OUTAGE_ERROR, ExitCode.CONFIGDB), (ACCESS_ERROR, ExitCode.ACCESS)])
def test_configdb_outage_is_fatal_only_if_the_policy_includes_configdb(
    error: errors.ConfigDBSyncError, code: ExitCode
) -> None:
    report = build_report(("1", error), fatal_error=error, unattempted=("2",))
    assert apply_policy_to_report(report, Stage.PRE, DEFAULT_POLICY, STATUSES) == StageResult(code)
    assert (
        apply_policy_to_report(report, Stage.PRE, frozenset({FailureKind.DEPLOYING, FailureKind.READY}), STATUSES)
        == WARNING_RESULT
    )
    assert apply_policy_to_error(error, code, Stage.PRE, DEFAULT_POLICY) == StageResult(code)
    assert apply_policy_to_error(error, code, Stage.PRE, frozenset({FailureKind.DEPLOYING})) == WARNING_RESULT


def test_unattempted_nodes_count_as_failed() -> None:
    deploying_report = build_report(("1", None), fatal_error=errors.OutOfTimeError("late"), unattempted=("2",))
    assert apply_policy_to_report(deploying_report, Stage.MAIN, DEFAULT_POLICY, STATUSES) == StageResult(
        ExitCode.OUT_OF_TIME
    )
    ready_report = build_report(("2", None), fatal_error=errors.OutOfTimeError("late"), unattempted=("1",))
    assert apply_policy_to_report(ready_report, Stage.MAIN, DEFAULT_POLICY, STATUSES) == WARNING_RESULT
    empty_report = build_report(fatal_error=errors.OutOfTimeError("late"))
    assert apply_policy_to_report(empty_report, Stage.MAIN, DEFAULT_POLICY, STATUSES) == StageResult(
        ExitCode.OUT_OF_TIME
    )


@pytest.mark.parametrize(("finished", "unattempted"), [((), ("1",)), (("2",), ())], ids=["ready-node-left", "all-done"])
def test_timeout_that_affects_no_deploying_node_is_a_warning(
    finished: tuple[str, ...], unattempted: tuple[str, ...]
) -> None:
    nodes = [(node_id, None) for node_id in finished]
    report = build_report(*nodes, fatal_error=errors.OutOfTimeError("late"), unattempted=unattempted)
    assert apply_policy_to_report(report, Stage.MAIN, DEFAULT_POLICY, STATUSES) == WARNING_RESULT


def test_post_stage_fails_only_if_the_policy_includes_post() -> None:
    for report in (build_report(("2", DOCUMENT_ERROR)), build_report(fatal_error=OUTAGE_ERROR)):
        assert apply_policy_to_report(report, Stage.POST, DEFAULT_POLICY, None) == WARNING_RESULT
        assert (
            apply_policy_to_report(report, Stage.POST, DEFAULT_POLICY | {FailureKind.POST}, None).exit_code
            is report.exit_code
        )
    settings_error = errors.SettingsError("wrong", "hint")
    assert apply_policy_to_error(settings_error, ExitCode.USAGE, Stage.POST, DEFAULT_POLICY) == WARNING_RESULT
    assert apply_policy_to_error(settings_error, ExitCode.USAGE, Stage.MAIN, DEFAULT_POLICY) == StageResult(
        ExitCode.USAGE
    )
    assert apply_policy_to_error(settings_error, ExitCode.USAGE, Stage.MAIN, frozenset()) == WARNING_RESULT


def test_run_without_failures_is_ok() -> None:
    assert apply_policy_to_report(build_report(("1", None)), Stage.POST, DEFAULT_POLICY, None) == StageResult(
        ExitCode.OK
    )


def test_log_is_short_printable_and_ends_with_advice() -> None:
    hostile_error = errors.DocumentError("a\n\x1b[31mok: all in sync\u2028" + "x" * 1000)
    report = build_report(*((str(number), hostile_error) for number in range(2, 40)))
    lines = list(format_stage_log(report, StageResult(ExitCode.PARTIAL)))
    assert len(lines) < 20
    assert all(line.isprintable() and len(line) < 700 for line in lines)
    assert lines[-1].startswith("failed: nodes 2, 3")
    assert "configdb-sync history show req-1" in lines[-1]
    assert list(format_stage_log(report, WARNING_RESULT))[-1].startswith("warning: ")
    assert (
        list(format_stage_log(build_report(("1", None)), StageResult(ExitCode.OK)))[-1]
        == "ok: all in sync, nothing to do"
    )
    assert next(format_stage_error(hostile_error, WARNING_RESULT)).startswith("warning: a\\u000a")


def test_log_names_the_approve_command_for_withheld_changes() -> None:
    change = UnsafeChange("1", "astute", "astute.yaml", removed_keys=("a",), total_keys=1, before="x", after="y")
    node_report = NodeReport(NodePlan("1", unsafe_changes=(change,)), problems=(errors.UnsafeError("would remove"),))
    report = Report("req-1", 5, datetime(2026, 1, 1, tzinfo=UTC), 2.0, EnvironmentChange(False, "", ()), (node_report,))
    last_line = list(format_stage_log(report, apply_policy_to_report(report, Stage.MAIN, DEFAULT_POLICY, None)))[-1]
    assert last_line.startswith("failed: ")
    assert f"configdb-sync approve {report.unsafe_digest}" in last_line


def test_reference_says_what_each_kind_of_error_does_to_a_stage() -> None:
    """A new kind of error needs a decision, and a row in the table."""
    reference = (Path(__file__).parents[3] / "docs/reference/plugin.md").read_text()
    kinds = {*errors.ConfigDBSyncError.__subclasses__(), *errors.DecisionRequiredError.__subclasses__()} - {
        errors.DecisionRequiredError
    }
    names = [kind.__name__ for kind in kinds if kind.__module__ == errors.__name__]
    assert [name for name in names if f"`{name}`" not in reference] == []


@pytest.mark.parametrize(("stage", "code"), [(Stage.PRE, ExitCode.OK), (Stage.MAIN, ExitCode.PARTIAL)])
def test_secret_in_doubt_is_fatal_only_while_puppet_reads_configdb(stage: Stage, code: ExitCode) -> None:
    plan = NodePlan("2", uses_hiera_backend=True, doubtful_secret_files=("globals.yaml",))
    node = NodeReport(plan, problems=(errors.UnknownOriginError("unknown", file="globals.yaml"),))
    report = replace(build_report(), nodes=(node,))
    assert apply_policy_to_report(report, stage, DEFAULT_POLICY, STATUSES).exit_code is code


@pytest.mark.parametrize("length", [200, 400, 550, 5000])
def test_long_message_keeps_its_advice_wherever_it_is_shortened(length: int) -> None:
    command = "configdb-sync sync --env 5 --node 2"
    hint = f"choose with `{command} --accept-node` or `{command} --accept-configdb`"
    error = errors.AmbiguousError("x" * length, hint=hint)
    report = build_report(("2", error))
    for lines in (
        format_stage_log(report, WARNING_RESULT),
        format_stage_error(error, WARNING_RESULT),
        render_report_markdown(report),
        [build_error_finding(5, error).text],
        [finding.text for finding in find_failed(5, {"2": [error]})],
    ):
        assert any(hint in line and len(line) < 700 for line in lines)


def test_command_is_never_cut() -> None:
    command = "`configdb-sync sync --node 12`"
    for max_length in range(1, 150):
        line = shorten_message(f"..{command}.." * 4, max_length)
        assert len(line) <= max_length
        assert set(line.replace(command, "")) <= {".", "…"}


GLOBALS_ERROR = errors.DocumentError("broken", data_source="globals", file="globals.yaml")
GLOBALS_WRITE = DocumentChange("globals", "globals.yaml", False, (), FileAction.REPLACE, (), Digests(*"abcde"))


@pytest.mark.parametrize(
    ("problem", "plan_fields", "stages"),
    [
        (GLOBALS_ERROR, {}, set()),
        (GLOBALS_ERROR, {"changes": (GLOBALS_WRITE,)}, {Stage.MAIN, Stage.POST}),
        (GLOBALS_ERROR, {"failed_override_files": ("globals.yaml",)}, {Stage.MAIN, Stage.POST}),
        (GLOBALS_ERROR, {"uses_hiera_backend": True}, {Stage.MAIN, Stage.POST}),
        (errors.UnexpectedResponseError("differs", data_source="astute", phase="verify"), {}, set(Stage)),
        (errors.UnsafeError("would remove", data_source="astute"), {}, set(Stage)),
    ],
    ids=["harmless", "unwritten", "overridden", "hiera-backend", "unverified", "damaged"],
)
def test_failed_file_counts_only_in_the_stages_after_which_puppet_may_read_wrong_values(
    problem: errors.ConfigDBSyncError, plan_fields: dict[str, Any], stages: set[Stage]
) -> None:
    node = NodeReport(NodePlan("1", inventory_node=Node("1"), **plan_fields))
    assert {stage for stage in Stage if may_cause_wrong_values(problem, node, stage)} == stages


@pytest.mark.slow
def test_only_a_stage_that_changed_nothing_had_nothing_to_do(cli: CommandLine, tmp_path: Path) -> None:
    nodes = create_node_trees(tmp_path / "trees", "2")

    def run_stage() -> str:
        return cli("sync", "--env", 5, "--from", nodes, "--stage", "main").out.splitlines()[-1]

    assert run_stage() == "ok: all in sync"
    assert cli("override", "set", "use_syslog=false", "--all").code == ExitCode.OK
    assert [run_stage(), run_stage()] == ["ok: all in sync", "ok: all in sync, nothing to do"]


def test_skipped_node_is_not_said_to_have_nothing_to_do() -> None:
    nodes = (NodePlan("1"), NodePlan("2", notes=("the node is offline",), is_skipped=True))
    plan = Plan(5, EnvironmentChange(False, "", ()), nodes)
    assert "Nothing to do on 1 node: 1" in render_plan_text(plan, brief=True)
