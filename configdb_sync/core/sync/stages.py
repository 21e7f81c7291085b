"""Decide whether a sync fails its Fuel deployment stage, and format the stage log.

Two kinds of problem can fail a stage: a node being deployed could receive wrong values, or ConfigDB is unusable. The
``failure_policy`` setting controls which of these problems are fatal. All of this logic is in this module, and
``docs/reference/plugin.md`` summarizes it in a table.

The stage log is world-readable, so it never contains values. Its last line tells the operator what to do next.
"""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from enum import Enum

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.hints import shorten_message
from configdb_sync.basics.common.optional_steps import describe_failures
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.common.wording import (
    format_count,
    format_names,
    format_node_ids,
    format_problems,
    group_by_line,
    list_first,
    sanitize_line,
)
from configdb_sync.core.overrides.render.derived_values import GLOBALS
from configdb_sync.core.sync.plan import FileAction
from configdb_sync.core.sync.report.outcome import NodeReport, Report
from configdb_sync.core.sync.report.plan_lines import find_shared_notes, format_warnings
from configdb_sync.core.sync.report.text import summarize_outcome
from configdb_sync.errors import (
    AccessError,
    AmbiguousError,
    ConfigDBError,
    ConfigDBSyncError,
    DecisionRequiredError,
    NewerThanBackupError,
    UnavailableError,
    UndeclaredFileError,
    UnknownOriginError,
    UnsafeError,
)
from configdb_sync.fuel.nailgun.node_list import DEPLOYING, READY


class FailureKind(Enum):
    """The kinds of failure that the ``failure_policy`` setting can make fatal."""

    DEPLOYING = "deploying"
    READY = "ready"
    CONFIGDB = "configdb"
    POST = "post"


FailurePolicy = frozenset[FailureKind]
DEFAULT_POLICY: FailurePolicy = frozenset({FailureKind.DEPLOYING, FailureKind.CONFIGDB})


@dataclass(frozen=True)
class StageResult:
    """A stage's exit code, and whether it had problems that do not stop the deployment."""

    exit_code: ExitCode
    has_warning: bool = False


def apply_policy_to_report(
    report: Report, stage: Stage, policy: FailurePolicy, node_statuses: Mapping[str, str] | None
) -> StageResult:
    """Apply the failure policy to a finished sync, and return the stage result.

    ``node_statuses`` maps node IDs to their status in Nailgun. If it is None, all nodes are assumed to be deploying.
    """
    if not report.problems:
        return StageResult(ExitCode.OK)
    failed_ids = {
        node.plan.node
        for node in report.nodes
        for problem in node.problems
        if not _is_configdb_outage(problem) and may_cause_wrong_values(problem, node, stage)
    }
    if report.fatal_error is not None and not _is_configdb_outage(report.fatal_error):
        # A timeout, a lost lock or a changed plan counts as a failure of each node that was not processed.
        failed_ids.update(report.unattempted_nodes)
        if not failed_ids and not report.nodes:
            return _build_failure_result(report.exit_code, stage, policy, is_fatal=bool(policy))
    is_fatal = FailureKind.CONFIGDB in policy and any(map(_is_configdb_outage, report.problems))
    is_fatal = is_fatal or _has_fatal_node_failure(failed_ids, policy, node_statuses)
    return _build_failure_result(report.exit_code or ExitCode.PARTIAL, stage, policy, is_fatal=is_fatal)


def may_cause_wrong_values(problem: ConfigDBSyncError, node: NodeReport, stage: Stage) -> bool:
    """Return whether ``problem`` could cause Puppet to read wrong values on the node."""
    plan = node.plan
    # The Hiera backend is off from the start of a deployment until the `main` stage has finished.
    reads_configdb = plan.uses_hiera_backend and stage is not Stage.PRE
    if isinstance(problem, DecisionRequiredError):
        return reads_configdb and problem.file in plan.doubtful_secret_files
    # At this point, AmbiguousError means that sync data was lost, and UnsafeError that a base file lost most keys.
    is_damage = isinstance(problem, AmbiguousError | UnsafeError)
    is_whole_node = plan.inventory_node is None or (problem.data_source is None and problem.file is None)
    if is_damage or is_whole_node or reads_configdb:
        return True
    if problem.data_source == GLOBALS and stage is Stage.PRE:
        # Fuel is about to regenerate globals.yaml. If the problem persists, the `main` stage will report it.
        return False
    is_write_missing = any(
        change.data_source == problem.data_source and change.file_action is not FileAction.NONE
        for change in plan.changes
    )
    # A failed verification means that ConfigDB contains an override that is missing from the plan.
    return is_write_missing or problem.phase == "verify" or problem.file in plan.failed_override_files


def apply_policy_to_error(
    error: ConfigDBSyncError, exit_code: ExitCode, stage: Stage, policy: FailurePolicy
) -> StageResult:
    """Return the stage's exit code for an error that stopped the run before any node was processed."""
    is_fatal = FailureKind.CONFIGDB in policy if isinstance(error, ConfigDBError) else bool(policy)
    return _build_failure_result(exit_code, stage, policy, is_fatal=is_fatal)


def _build_failure_result(exit_code: ExitCode, stage: Stage, policy: FailurePolicy, *, is_fatal: bool) -> StageResult:
    """Return a failure if it is fatal in this stage, else a success with a warning."""
    if is_fatal and (stage is not Stage.POST or FailureKind.POST in policy):
        return StageResult(exit_code)
    return StageResult(ExitCode.OK, has_warning=True)


def _is_configdb_outage(problem: ConfigDBSyncError) -> bool:
    return isinstance(problem, (AccessError, UnavailableError))


def _has_fatal_node_failure(
    failed_ids: Collection[str], policy: FailurePolicy, node_statuses: Mapping[str, str] | None
) -> bool:
    """Return whether the policy makes the failure of any of these nodes fatal, given their statuses in Nailgun."""
    # A node with any other status (provisioned, stopped, error) is not part of this deployment.
    kinds_by_status = {DEPLOYING: FailureKind.DEPLOYING, READY: FailureKind.READY}
    return any(kinds_by_status.get((node_statuses or {}).get(node_id, DEPLOYING)) in policy for node_id in failed_ids)


MAX_LOGGED_PROBLEMS = 10
_MAX_DETAIL_CHARS = 100


def format_stage_log(report: Report, result: StageResult) -> Iterator[str]:
    """Yield the log lines for a report."""
    skipped_plans = [node.plan for node in report.nodes if node.plan.is_skipped]
    yield (
        f"configdb-sync {report.stage}: environment {report.environment}, run {report.run_id}:"
        f" {format_count(len(report.nodes) - len(skipped_plans), 'node')},"
        f" {format_count(report.uploads, 'document')} uploaded,"
        f" {format_count(report.writes, 'file')} written in {report.seconds:.0f} s"
    )
    for note, node_ids in find_shared_notes(skipped_plans, min_nodes=1).items():
        yield format_note_log_line(node_ids, note)
    warnings = format_warnings(node.plan for node in report.nodes)
    warnings += group_by_line(_describe_uploaded_edits(report))
    advice = f": configdb-sync history show {report.run_id}"
    yield from list_first(warnings, MAX_LOGGED_PROBLEMS, shorten_message, "note: ", advice)
    yield from list_first(format_problems(report.problems), MAX_LOGGED_PROBLEMS, shorten_message, advice=advice)
    if report.unattempted_nodes:
        yield f"not processed: {shorten_message(format_names(report.unattempted_nodes))}"
    if report.exit_code is ExitCode.OK and len(skipped_plans) == len(report.nodes):
        yield f"warning: no node was synced: check the nodes with `configdb-sync doctor --env {report.environment}`"
    elif report.internal_errors and not report.problems:
        yield f"warning: the files are synced, despite an {describe_failures(report.internal_errors)}; report this bug"
    else:
        yield f"{_format_status(result)}: {_suggest_next_step(report, result)}{_format_override_progress(report)}"


def format_missing_log(result: StageResult) -> str:
    """Return the only log line of a stage whose report could not be formatted."""
    status = "warning" if result.exit_code is ExitCode.OK else "failed"
    return (
        f"{status}: the sync has ended, but its log is missing because of an internal error; run `configdb-sync status`"
    )


def _describe_uploaded_edits(report: Report) -> Iterator[tuple[str, str]]:
    """Yield a node ID and a warning for each edited file that the stage has uploaded along with Fuel's changes."""
    for node in report.nodes:
        for change in node.plan.changes:
            if change.node_changes and change.data_source in node.uploaded_sources:
                warning = f"{change.path}: the file was changed outside this deployment, and was uploaded to ConfigDB"
                yield node.plan.node, warning


def _format_override_progress(report: Report) -> str:
    """Format the deployment progress of the overrides, for the last log line of the ``post`` stage.

    Return an empty string if no keys are overridden.
    """
    summary = report.deployment
    if summary is None or not _has_overridden_keys(report):
        return ""
    text = f"; overridden keys: {summary.progress}"
    if summary.unknown_reason:
        return f"{text} ({shorten_message(summary.unknown_reason)})"
    if names := summary.list_waiting_names():
        return (
            f"{text}; not deployed yet: {sanitize_line(format_names(names), _MAX_DETAIL_CHARS)}; after this deployment,"
            f" run `configdb-sync deploy --env {report.environment}`"
        )
    return text


def _has_overridden_keys(report: Report) -> bool:
    return report.deployment is not None and bool(report.deployment.progress)


def format_note_log_line(node_ids: Collection[str], note: str) -> str:
    """Return the log line for a note that applies to each of the given nodes."""
    return shorten_message(f"note: {'node' if len(node_ids) == 1 else 'nodes'} {format_names(node_ids)}: {note}")


def format_stage_error(error: ConfigDBSyncError, result: StageResult) -> Iterator[str]:
    """Yield the log line for an error that stopped the run before any node was processed."""
    yield f"{_format_status(result)}: {shorten_message(str(error))}"


def _format_status(result: StageResult) -> str:
    if result.has_warning:
        return "warning"
    return "ok" if result.exit_code is ExitCode.OK else "failed"


def _suggest_resolution(report: Report) -> str:
    """Return instructions for resolving the withheld uploads and uncertain values that a sync reported."""
    sync_command = f"configdb-sync sync --env {report.environment}"
    steps = []
    if report.unsafe_digest:
        steps.append(
            "files that lost most of their keys were not uploaded to ConfigDB: if the loss is intended, upload them"
            f" with `configdb-sync approve {report.unsafe_digest}` and `{sync_command}`"
        )
    summaries = {
        UndeclaredFileError: "a file with overrides is no longer synced",
        NewerThanBackupError: "some overrides on the nodes differ from the restored backup",
    }
    for kind, summary in summaries.items():
        if kind_hints := {str(problem.hint) for problem in report.problems if isinstance(problem, kind)}:
            steps.append(f"{summary}: {shorten_message(min(kind_hints))}")
    hints = sorted({str(problem.hint) for problem in report.problems if type(problem) is UnknownOriginError})
    if hints:
        advice = hints[0] if len(hints) == 1 else f"see `configdb-sync plan --env {report.environment}`"
        steps.append(
            "the value of a removed or expired override was left in a file: if the value is still there after this"
            f" deployment, {advice}"
        )
    return "; ".join(steps)


def _describe_success(report: Report) -> str:
    """Describe a stage that requires no action. "all in sync" is used only if no node was missing or skipped."""
    does_line_continue = _has_overridden_keys(report)
    has_omitted_nodes = report.missing_ids or any(node.plan.is_skipped for node in report.nodes)
    if has_omitted_nodes:
        outcome = shorten_message(summarize_outcome(report))
        return outcome.removesuffix(".") if does_line_continue else outcome
    return "all in sync, nothing to do" if report.is_idle and not does_line_continue else "all in sync"


def _suggest_next_step(report: Report, result: StageResult) -> str:
    if report.problems and not report.failures:
        return _suggest_resolution(report)
    if report.exit_code is ExitCode.OK:
        return _describe_success(report)
    if any(isinstance(failure, UnsafeError) for failure in report.failures):
        return (
            f"changes were withheld as unsafe: review them with `configdb-sync plan --env {report.environment}`,"
            f" allow them with `configdb-sync approve {report.unsafe_digest}`, and deploy again"
        )
    failed_ids = [node.plan.node for node in report.nodes if node.failures]
    failed_nodes = shorten_message(format_node_ids(failed_ids))
    next_step = "sync" if result.has_warning else "deploy"
    advice = {
        ExitCode.ACCESS: "ConfigDB rejected the credentials: correct them in the plugin's settings, and deploy again",
        ExitCode.CONFIGDB: "ConfigDB is unreachable or returned an error: check that it is running, and deploy again",
        ExitCode.BUSY: "another run is active: wait until it finishes, and deploy again",
        ExitCode.OUT_OF_TIME: "the time limit was reached: the next attempt continues with the remaining nodes",
        ExitCode.CHANGED: "something changed after the plan was created: review the new plan with `configdb-sync plan`",
    }.get(report.exit_code, f"{failed_nodes} had problems: fix the errors above, and {next_step} again")
    return f"{advice} (full report: configdb-sync history show {report.run_id})"
