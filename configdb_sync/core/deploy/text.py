"""The text form of a rollout's plan, progress and report (U34)."""

from __future__ import annotations

import textwrap
from collections import defaultdict
from collections.abc import Iterable, Iterator

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.names import Note, format_names, natural_sort_key, sanitize_line
from configdb_sync.basics.common.wording import (
    format_count,
    format_node_ids,
    format_problems,
    group_by_line,
)
from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.core.deploy.plan import Batch, ChangedKey, RolloutPlan
from configdb_sync.core.deploy.report import RolloutReport, TaskResult, TransactionResult
from configdb_sync.core.overrides.rules import Failure
from configdb_sync.core.overrides.service_options import is_file_option
from configdb_sync.core.overrides.warnings import describe_failure
from configdb_sync.fuel.nailgun.model import MASTER_UID
from configdb_sync.fuel.nailgun.transactions import TaskStatus

_WIDTH = 80
_MAX_LISTED_BATCHES = 8


def render_rollout_plan(plan: RolloutPlan) -> Iterator[str]:
    """Yield the lines of a plan, wrapped to 80 columns. Each change is listed once, under its nodes."""
    for line in _iter_plan_lines(plan):
        indent = " " * (len(line) - len(line.lstrip()) + 4)
        parts = textwrap.wrap(sanitize_line(line), _WIDTH, subsequent_indent=indent, break_on_hyphens=False)
        yield from map(Note, parts) if isinstance(line, Note) else parts


def _iter_plan_lines(plan: RolloutPlan) -> Iterator[str]:
    if plan.batches:
        batch_count = f"{len(plan.batches)} batch{'' if len(plan.batches) == 1 else 'es'}"
        yield (
            f"{'Noop' if plan.is_noop else 'Rollout'} plan for environment {plan.environment}:"
            f" {format_count(len(plan.keys), 'node')} in {batch_count}"
        )
        yield from _describe_changes(plan)
        yield from _describe_batches(plan.batches)
    elif plan.pending_ids:
        yield f"Plan for environment {plan.environment}: only a sync, because no task has to run"
    elif plan.left_out or plan.failures:
        yield f"Nothing can be deployed in environment {plan.environment}."
    else:
        yield f"Nothing to deploy in environment {plan.environment}."
    yield from (f"Together: {line}" for line in group_by_line(plan.together_reasons.items()))
    yield from (f"Needs tasks: {line}" for line in group_by_line(plan.task_reasons.items()))
    yield from _render_omissions(plan)
    if plan.is_retry:
        yield from (f"Retry: {failure.label}, which failed {failure.circumstances}" for failure in plan.failures)
    else:
        yield from _render_stopped_values(plan.failures)
    yield from (f"Interruption: {interruption}" for interruption in plan.interruptions)
    yield from (f"Warning: {warning}" for warning in plan.warnings)
    yield from (f"Refused: {error}" for error in plan.errors)
    if not plan.is_deployed_known:
        yield Note("Without Nailgun, it is unknown what is already deployed.")
    if plan.batches and not plan.is_noop:
        yield from _describe_side_effects(plan)


def _describe_side_effects(plan: RolloutPlan) -> Iterator[Note]:
    """Yield what the operator agrees to by confirming the plan."""
    if any(key.option_types for keys in plan.keys.values() for key in keys):
        yield Note("A service that has not read its changed options afterward is restarted.")
    if any(batch.is_direct for batch in plan.batches):
        yield Note("If writing options fails a node's check, that node gets its old lines back.")
    if plan.runs_tasks:
        yield Note("The tasks may restart services. The first failure stops the rollout.")


def _describe_changes(plan: RolloutPlan) -> Iterator[str]:
    node_ids_by_lines: dict[tuple[str, ...], list[str]] = defaultdict(list)
    for node_id, keys in plan.keys.items():
        if not keys:
            node_ids_by_lines["no changed key; the tasks run to start what is down",].append(node_id)
        for key in keys:
            node_ids_by_lines[tuple(_describe_key(key, plan))].append(node_id)
    lines_by_node_ids: dict[tuple[str, ...], list[str]] = defaultdict(list)
    for key_lines, ids in node_ids_by_lines.items():
        lines_by_node_ids[tuple(ids)] += key_lines
    for node_ids, lines in lines_by_node_ids.items():
        yield f"  {format_node_ids(node_ids)}:"
        yield from (f"    {line}" for line in lines)


def _describe_key(key: ChangedKey, plan: RolloutPlan) -> Iterator[str]:
    text = f"{format_key(key.key)}, reverted" if key.is_removed else format_key(key.key)
    if key.readers is None or not plan.runs_tasks:
        yield text
    else:
        yield f"{text}: may be read by {format_names(key.readers)}" if key.readers else f"{text}: no reader found"
    if not plan.is_noop and (titles := sorted(option.title for option in filter(is_file_option, key.dropped_options))):
        yield f"  removes {format_names(titles)} from its file, unless Fuel has a value"


def _describe_batches(batches: tuple[Batch, ...]) -> Iterator[str]:
    lines = [f"  {number}. {format_batch(batch)}" for number, batch in enumerate(batches, start=1)]
    yield from lines[:_MAX_LISTED_BATCHES]
    if rest := batches[_MAX_LISTED_BATCHES:]:
        yield f"  ... and {len(rest)} more, with {format_count(sum(len(batch.keys) for batch in rest), 'node')}"


def format_batch(batch: Batch) -> str:
    """Return a line such as ``redeploy node 1 (control plane)``."""
    action = "write the options on" if batch.is_direct else "redeploy"
    return f"{action} {format_node_ids(batch.node_ids)}{' (control plane)' if batch.is_control_plane else ''}"


def _render_omissions(plan: RolloutPlan) -> Iterator[str]:
    yield from (f"Left out: {line}" for line in group_by_line(plan.left_out.items()))
    if plan.postponed_ids:
        yield f"Not selected: {format_node_ids(plan.postponed_ids)}"


def _render_stopped_values(failures: Iterable[Failure]) -> Iterator[str]:
    return (f"Blocked: {describe_failure(failure, failure.label)}" for failure in failures)


def format_progress(transaction: TransactionResult) -> str:
    """Return a line such as ``Transaction 36: running, 40 %``."""
    return f"Transaction {transaction.id}: {transaction.status}, {transaction.progress} %"


def format_still_open(line: str) -> str:
    """Return one of ``RolloutReport.still_open`` with its label."""
    return f"Still open: {line}"


def render_rollout_report(report: RolloutReport) -> Iterator[str]:
    """Yield the lines of a report, ending with the outcome."""
    has_begun = (
        report.syncs or report.transactions or report.deployed_ids or report.undeployed or report.rolled_back_ids
    )
    if not (has_begun or report.is_declined or report.errors):
        yield from render_rollout_plan(report.plan)
        return
    for transaction in report.transactions:
        yield from _render_transaction(transaction, report.plan)
    yield from (f"Checked: {line}" for line in report.checked)
    yield from (f"Not checked: {line}" for line in report.not_checked)
    yield from (Note(f"Note: {note}") for note in dict.fromkeys(report.notes))
    yield from (f"Problem: {problem}" for problem in format_problems(report.problems))
    if report.rolled_back_ids:
        yield f"Rolled back to the old lines, and healthy again: {format_node_ids(report.rolled_back_ids)}"
    yield from map(format_still_open, report.still_open)
    yield from _render_stopped_values(report.stopped_values)
    if report.way_back:
        yield report.way_back
    if not report.is_declined:
        yield from _render_omissions(report.plan)
    is_unfinished = report.problems or report.undeployed or report.plan.left_out or report.is_declined
    if is_unfinished and (report.deployed_ids or report.undeployed or report.errors):
        yield from _render_node_outcomes(report)
    yield _summarize(report)


def _render_node_outcomes(report: RolloutReport) -> Iterator[str]:
    if report.deployed_ids:
        yield f"Has the change: {format_node_ids(report.deployed_ids)}"
    names = ((node_id, format_names(map(format_key, keys))) for node_id, keys in report.undeployed.items() if keys)
    yield from (f"May have a part of the change: {line}" for line in group_by_line(names))
    removals = (
        (node_id, str(option))
        for node_id, keys in report.plan.keys.items()
        if report.errors and node_id in report.undeployed
        for key in keys
        for option in sorted(filter(is_file_option, key.dropped_options))
    )
    yield from (f"May lack Fuel's value until it is deployed: {line}" for line in group_by_line(removals))
    if report.unstarted_ids:
        yield f"Not started: {format_node_ids(report.unstarted_ids)}"


def _render_transaction(transaction: TransactionResult, plan: RolloutPlan) -> Iterator[str]:
    tasks = [task for task in transaction.tasks if task.node != MASTER_UID]
    node_ids = sorted({task.node for task in tasks}, key=natural_sort_key)
    remarks = ["noop"] if transaction.is_noop else []
    if transaction.is_resumed:
        remarks.append("from an earlier call")
    suffix = f" ({', '.join(remarks)})" if remarks else ""
    ready_count = format_count(sum(task.status is TaskStatus.READY for task in tasks), "task")
    yield f"Transaction {transaction.id}{suffix}: {ready_count} ran on {format_node_ids(node_ids)}"
    if transaction.is_noop:
        yield from _render_noop_results([task for task in tasks if task.out_of_sync or task.changes], plan)


def _render_noop_results(tasks: Iterable[TaskResult], plan: RolloutPlan) -> Iterator[str]:
    """Yield the overrides' changes first. Fuel's manifests report many others in every run, such as each ``Exec``."""
    keys_by_node = plan.keys
    named_lines, reader_lines, other_lines = [], [], []
    for task in tasks:
        keys = keys_by_node.get(task.node, ())
        task_lines = [(task.node, f"  {task.task} would change {format_count(task.out_of_sync or 0, 'resource')}")]
        for change in task.changes:
            line = task.node, f"  {task.task}: {change.resource}/{change.name}: {change.before} -> {change.after}"
            if any(_is_named_after(change.resource, key) for key in keys):
                named_lines.append(line)
            else:
                task_lines.append(line)
        if any(task.task in (key.readers or ()) for key in keys):
            reader_lines += task_lines
        else:
            other_lines += task_lines
    yield from group_by_line([*named_lines, *reader_lines, *other_lines]) or ["  Puppet reported no changes"]


def _is_named_after(resource: str, key: ChangedKey) -> bool:
    """Return whether a resource is one of a key's options, or an option with its name, like ``DEFAULT/debug``."""
    if options := key.options | key.dropped_options:
        return any(resource == f"{option.resource_type.capitalize()}[{option.title}]" for option in options)
    return resource.endswith(f"/{key.key[-1]}]")


def _summarize(report: RolloutReport) -> str:
    if report.is_declined:
        return "Canceled." if report.has_started else "Canceled. Nothing was changed."
    if report.problems:
        return "Stopped." if report.errors else "Not everything was deployed."
    if report.plan.is_noop and report.transactions and report.transactions[-1].is_noop:
        return "This was a noop run, so the keys are not deployed."
    if report.undeployed or report.plan.left_out:
        return "Not everything was deployed."
    return _summarize_finished_batches(report)


def _summarize_finished_batches(report: RolloutReport) -> str:
    if report.exit_code is not ExitCode.OK:
        outcome = f"Deployed {format_node_ids(report.deployed_ids)}" if report.deployed_ids else "Nothing was deployed"
        return f"{outcome}. The blocked values were left out."
    if not report.deployed_ids:
        return "No task had to run."
    outcome = f"Deployed {format_node_ids(report.deployed_ids)}"
    return f"{outcome}, but not everything could be checked." if report.has_unchecked else f"{outcome}."
