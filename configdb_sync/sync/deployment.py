"""A run as a task of Fuel's deployment: which failures stop the deployment (U2, U14), and what its log says (F3, F5).

The log is open to all: a few plain lines, no values, the last one says what to do. Pure.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from enum import Enum
from typing import Protocol

from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.common.names import format_names, sanitize_line
from configdb_sync.errors import AccessError, ConfigDBError, ConfigDBSyncError, UnavailableError
from configdb_sync.nailgun.roster import DEPLOYING, READY
from configdb_sync.sync.render.wording import find_shared_notes, format_count, format_warnings
from configdb_sync.sync.report import Report
from configdb_sync.sync.run_options import Stage


class FailureKind(Enum):
    """Classes of failures that may stop a deployment, as ``failure_policy`` names them."""

    DEPLOYING = "deploying"
    READY = "ready"
    CONFIGDB = "configdb"
    POST = "post"


FailurePolicy = frozenset[FailureKind]
DEFAULT_POLICY: FailurePolicy = frozenset({FailureKind.DEPLOYING, FailureKind.CONFIGDB})


class NodeStatuses(Protocol):
    """Knows how far the deployment of each node is."""

    @property
    def statuses(self) -> Mapping[str, str] | None:
        """Nailgun's status by node identity; None without Nailgun: every node then counts as being deployed."""


@dataclass(frozen=True)
class WithoutNailgun:
    """Knows nothing."""

    statuses: Mapping[str, str] | None = None


@dataclass(frozen=True)
class DeploymentResult:
    """What a run says to the deployment: the exit code, and whether failures are left that don't count."""

    exit_code: ExitCode
    has_warning: bool = False


def evaluate_report(
    report: Report, stage: Stage, policy: FailurePolicy, statuses: Mapping[str, str] | None
) -> DeploymentResult:
    """Return what a run says to the deployment."""
    if report.exit_code is ExitCode.OK:
        return DeploymentResult(ExitCode.OK)
    failed = {node.plan.node for node in report.nodes if not all(map(_is_outage, node.problems))}
    if report.fatal_error is not None and not _is_outage(report.fatal_error):
        # Out of time, the lock lost, the plan no longer true: it failed for the nodes that it kept from their turn.
        failed.update(report.unattempted_nodes)
        if not failed and not report.nodes:
            return _build_result(report.exit_code, stage, policy, is_fatal=bool(policy))
    counts = FailureKind.CONFIGDB in policy and any(map(_is_outage, report.problems))
    counts = counts or _has_fatal_node(failed, policy, statuses)
    return _build_result(report.exit_code, stage, policy, is_fatal=counts)


def evaluate_error(error: ConfigDBSyncError, code: ExitCode, stage: Stage, policy: FailurePolicy) -> DeploymentResult:
    """Return what a run says that an error ended before any node was worked on."""
    counts = FailureKind.CONFIGDB in policy if isinstance(error, ConfigDBError) else bool(policy)
    return _build_result(code, stage, policy, is_fatal=counts)


def _build_result(code: ExitCode, stage: Stage, policy: FailurePolicy, *, is_fatal: bool) -> DeploymentResult:
    if is_fatal and (stage is not Stage.POST or FailureKind.POST in policy):
        return DeploymentResult(code)
    return DeploymentResult(ExitCode.OK, has_warning=True)


def _is_outage(problem: ConfigDBSyncError) -> bool:
    return isinstance(problem, (AccessError, UnavailableError))


def _has_fatal_node(failed: Collection[str], policy: FailurePolicy, statuses: Mapping[str, str] | None) -> bool:
    # Any other status (provisioned, stopped, error) is that of a node which this deployment does not include (F6).
    kinds = {DEPLOYING: FailureKind.DEPLOYING, READY: FailureKind.READY}
    return any(kinds.get((statuses or {}).get(node, DEPLOYING)) in policy for node in failed)


MAX_LOGGED_PROBLEMS = 10
MAX_LINE_CHARS = 300


def format_stage_log(report: Report, result: DeploymentResult) -> Iterator[str]:
    """Yield the lines about a run."""
    skipped = [node.plan for node in report.nodes if node.plan.is_skipped]
    yield (
        f"configdb-sync {report.stage}: environment {report.environment}, run {report.run_id}:"
        f" {format_count(len(report.nodes) - len(skipped), 'node')}, {format_count(report.uploads, 'document')} uploaded,"
        f" {format_count(report.writes, 'file')} written in {report.seconds:.0f} s"
    )
    for note, node_ids in find_shared_notes(skipped, 1).items():
        yield format_note(node_ids, note)
    warnings = format_warnings((node.plan for node in report.nodes), report.warnings)
    for warning in warnings[:MAX_LOGGED_PROBLEMS]:
        yield sanitize_line(f"note: {warning}", MAX_LINE_CHARS)
    if len(warnings) > MAX_LOGGED_PROBLEMS:
        yield f"note: ... and {len(warnings) - MAX_LOGGED_PROBLEMS} more: configdb-sync history show {report.run_id}"
    for problem in report.problems[:MAX_LOGGED_PROBLEMS]:
        yield sanitize_line(str(problem), MAX_LINE_CHARS)
    if len(report.problems) > MAX_LOGGED_PROBLEMS:
        yield f"... and {len(report.problems) - MAX_LOGGED_PROBLEMS} more: configdb-sync history show {report.run_id}"
    if report.unattempted_nodes:
        yield f"not worked on: {sanitize_line(format_names(report.unattempted_nodes), MAX_LINE_CHARS)}"
    if report.exit_code is ExitCode.OK and len(skipped) == len(report.nodes):
        yield f"warning: no node was synced: check the nodes with `configdb-sync doctor --env {report.environment}`"
    else:
        yield f"{_format_status(result)}: {_suggest_next_step(report)}"


def format_note(node_ids: Collection[str], note: str) -> str:
    """Return the log line for a note that applies to each of the given nodes."""
    return sanitize_line(
        f"note: {'node' if len(node_ids) == 1 else 'nodes'} {format_names(node_ids)}: {note}", MAX_LINE_CHARS
    )


def format_stage_error(error: ConfigDBSyncError, result: DeploymentResult) -> Iterator[str]:
    """Yield the lines about an error that ended a run before any node was worked on."""
    yield f"{_format_status(result)}: {sanitize_line(str(error), MAX_LINE_CHARS)}"


def _format_status(result: DeploymentResult) -> str:
    if result.has_warning:
        return "warning"
    return "ok" if result.exit_code is ExitCode.OK else "failed"


def _suggest_next_step(report: Report) -> str:
    if report.exit_code is ExitCode.OK:
        return "all in sync, nothing to do"
    if report.unsafe_digest:
        return (
            f"changes were withheld as unsafe_changes: look at `configdb-sync plan --env {report.environment}`, allow exactly"
            f" these with `configdb-sync approve {report.unsafe_digest}`, and deploy again"
        )
    failed = sanitize_line(format_names(node.plan.node for node in report.nodes if node.problems), MAX_LINE_CHARS)
    way = {
        ExitCode.ACCESS: "ConfigDB refused the credentials: correct them in the plugin's settings, and deploy again",
        ExitCode.CONFIGDB: "ConfigDB can't be reached or answers incorrectly: check that it runs, and deploy again",
        ExitCode.BUSY: "another run is active: wait until it ends, and deploy again",
        ExitCode.OUT_OF_TIME: "the time limit was reached: the next attempt continues with the remaining nodes",
        ExitCode.CHANGED: "something changed after the plan was made: look at `configdb-sync plan` again",
    }.get(report.exit_code, f"nodes {failed} have problems: fix what the lines above name, and deploy again")
    return f"{way} (full report: configdb-sync history show {report.run_id})"
