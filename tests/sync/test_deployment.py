"""U14, U2: which failures stop a deployment, and what is said to it."""

from __future__ import annotations

from datetime import UTC, datetime

import pytest

from configdb_sync import errors
from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.store.approvals import UnsafeChange
from configdb_sync.sync.deployment import (
    DEFAULT_POLICY,
    DeploymentResult,
    FailureKind,
    evaluate_error,
    evaluate_report,
    format_stage_error,
    format_stage_log,
)
from configdb_sync.sync.plan import EnvironmentChange, NodePlan
from configdb_sync.sync.report import NodeReport, Report
from configdb_sync.sync.run_options import Stage

BROKEN = errors.DocumentError("broken")
AWAY = errors.UnavailableError("away")
REFUSED = errors.AccessError("refused")
WARNS = DeploymentResult(ExitCode.OK, has_warning=True)
STATUSES = {"1": "ready", "2": "deploying", "3": "error"}


def report(
    *nodes: tuple[str, errors.ConfigDBSyncError | None], stopped: errors.ConfigDBSyncError | None = None, left: str = ""
) -> Report:
    done = [NodeReport(NodePlan(name), problems=() if problem is None else (problem,)) for name, problem in nodes]
    nothing = EnvironmentChange(False, "", ())
    began = datetime(2026, 1, 1, tzinfo=UTC)
    return Report("req-1", 5, began, 2.0, nothing, tuple(done), stopped, tuple(left), "main")


def test_nodes_being_deployed_count_and_ready_ones_warn() -> None:
    ready, deploying, failed = (report((name, BROKEN), ("4", None)) for name in "123")
    assert evaluate_report(ready, Stage.MAIN, DEFAULT_POLICY, STATUSES) == WARNS
    assert evaluate_report(deploying, Stage.MAIN, DEFAULT_POLICY, STATUSES) == DeploymentResult(ExitCode.PARTIAL)
    assert evaluate_report(failed, Stage.MAIN, DEFAULT_POLICY, STATUSES) == WARNS, "not in this deployment (F6)"
    assert evaluate_report(ready, Stage.MAIN, frozenset({FailureKind.READY}), STATUSES) == DeploymentResult(
        ExitCode.PARTIAL
    )
    assert evaluate_report(deploying, Stage.MAIN, frozenset({FailureKind.READY}), STATUSES) == WARNS


def test_without_nailgun_every_node_counts_and_so_does_one_that_it_does_not_know() -> None:
    ready = report(("1", BROKEN), ("4", None))
    assert evaluate_report(ready, Stage.PRE, DEFAULT_POLICY, None) == DeploymentResult(ExitCode.PARTIAL)
    assert evaluate_report(report(("9", BROKEN)), Stage.PRE, DEFAULT_POLICY, STATUSES) == DeploymentResult(
        ExitCode.PARTIAL
    )


@pytest.mark.parametrize(("error", "code"), [(AWAY, ExitCode.CONFIGDB), (REFUSED, ExitCode.ACCESS)])
def test_configdb_away_is_a_class_of_its_own(error: errors.ConfigDBSyncError, code: ExitCode) -> None:
    found = report(("1", error), stopped=error, left="2")
    assert evaluate_report(found, Stage.PRE, DEFAULT_POLICY, STATUSES) == DeploymentResult(code)
    assert evaluate_report(found, Stage.PRE, frozenset({FailureKind.DEPLOYING, FailureKind.READY}), STATUSES) == WARNS
    assert evaluate_error(error, code, Stage.PRE, DEFAULT_POLICY) == DeploymentResult(code)
    assert evaluate_error(error, code, Stage.PRE, frozenset({FailureKind.DEPLOYING})) == WARNS


def test_nodes_that_got_no_turn_count_unless_configdb_is_why() -> None:
    late = report(("1", None), stopped=errors.OutOfTimeError("late"), left="2")
    assert evaluate_report(late, Stage.MAIN, DEFAULT_POLICY, STATUSES) == DeploymentResult(ExitCode.OUT_OF_TIME)
    ready = report(("2", None), stopped=errors.OutOfTimeError("late"), left="1")
    assert evaluate_report(ready, Stage.MAIN, DEFAULT_POLICY, STATUSES) == WARNS
    nothing = report(stopped=errors.OutOfTimeError("late"))
    assert evaluate_report(nothing, Stage.MAIN, DEFAULT_POLICY, STATUSES) == DeploymentResult(ExitCode.OUT_OF_TIME)


def test_post_never_fails_the_deployment_unless_set_so() -> None:
    for found in (report(("2", BROKEN)), report(stopped=AWAY)):
        assert evaluate_report(found, Stage.POST, DEFAULT_POLICY, None) == WARNS
        assert (
            evaluate_report(found, Stage.POST, DEFAULT_POLICY | {FailureKind.POST}, None).exit_code is found.exit_code
        )
    wrong = errors.SettingsError("wrong", "way out")
    assert evaluate_error(wrong, ExitCode.USAGE, Stage.POST, DEFAULT_POLICY) == WARNS
    assert evaluate_error(wrong, ExitCode.USAGE, Stage.MAIN, DEFAULT_POLICY) == DeploymentResult(ExitCode.USAGE)
    assert evaluate_error(wrong, ExitCode.USAGE, Stage.MAIN, frozenset()) == WARNS


def test_a_run_without_failures_is_ok() -> None:
    assert evaluate_report(report(("1", None)), Stage.POST, DEFAULT_POLICY, None) == DeploymentResult(ExitCode.OK)


def test_the_last_line_says_what_to_do_and_every_line_is_short_and_plain() -> None:
    hostile = errors.DocumentError("a\n\x1b[31mok: all in sync\u2028" + "x" * 1000)
    found = report(*((str(number), hostile) for number in range(2, 40)))
    lines = list(format_stage_log(found, DeploymentResult(ExitCode.PARTIAL)))
    assert len(lines) < 20
    assert all(line.isprintable() and len(line) < 700 for line in lines)
    assert lines[-1].startswith("failed: nodes 2, 3")
    assert "configdb-sync history show req-1" in lines[-1]
    assert list(format_stage_log(found, WARNS))[-1].startswith("warning: ")
    assert (
        list(format_stage_log(report(("1", None)), DeploymentResult(ExitCode.OK)))[-1]
        == "ok: all in sync, nothing to do"
    )
    assert next(format_stage_error(hostile, WARNS)).startswith("warning: a\\u000a")


def test_what_was_withheld_is_said_with_the_command_that_lets_it_through() -> None:
    change = UnsafeChange("1", "astute", "astute.yaml", ("a",), 1, "x", "y")
    unsafe = NodeReport(NodePlan("1", unsafe_changes=(change,)), problems=(errors.UnsafeError("would remove"),))
    found = Report("req-1", 5, datetime(2026, 1, 1, tzinfo=UTC), 2.0, EnvironmentChange(False, "", ()), (unsafe,))
    last = list(format_stage_log(found, evaluate_report(found, Stage.MAIN, DEFAULT_POLICY, None)))[-1]
    assert last.startswith("failed: ")
    assert f"configdb-sync approve {found.unsafe_digest}" in last
