"""Format rollout progress and the final report as text (U34). See ``plan_text`` for the plan."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.names import Note, format_names, natural_sort_key
from configdb_sync.basics.common.wording import format_count, format_node_ids, format_problems, group_by_line
from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.core.deploy.plan import ChangedKey, RolloutPlan
from configdb_sync.core.deploy.report import RolloutReport, TaskResult, TransactionResult
from configdb_sync.core.deploy.show.plan_text import render_blocked_values, render_omissions, render_rollout_plan
from configdb_sync.core.overrides.service_options import is_file_option
from configdb_sync.fuel.nailgun.model import MASTER_UID
from configdb_sync.fuel.nailgun.transactions import TaskStatus


def format_progress(transaction: TransactionResult) -> str:
    """Return a line such as ``Transaction 36: running, 40 %``."""
    return f"Transaction {transaction.id}: {transaction.status}, {transaction.progress} %"


def format_still_open(line: str) -> str:
    """Return the report line for an unresolved problem from ``RolloutReport.still_open``."""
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
        yield f"Rolled back and healthy again: {format_node_ids(report.rolled_back_ids)}"
    yield from map(format_still_open, report.still_open)
    yield from render_blocked_values(report.stopped_values)
    if report.unfinished_keys:
        yield f"Blocked until a rollout succeeds: {format_names(map(format_key, report.unfinished_keys))}"
    if report.way_back:
        yield report.way_back
    if not report.is_declined:
        yield from render_omissions(report.plan)
    is_unfinished = report.problems or report.undeployed or report.plan.left_out or report.is_declined
    if is_unfinished and (report.deployed_ids or report.undeployed or report.errors):
        yield from _render_node_outcomes(report)
    yield _summarize(report)


def _render_node_outcomes(report: RolloutReport) -> Iterator[str]:
    if report.deployed_ids:
        yield f"Completed: {format_node_ids(report.deployed_ids)}"
    names = ((node_id, format_names(map(format_key, keys))) for node_id, keys in report.undeployed.items() if keys)
    yield from (f"May be partially deployed: {line}" for line in group_by_line(names))
    removals = (
        (node_id, str(option))
        for batch in report.plan.batches
        for node_id, keys in batch.keys.items()
        if report.errors and node_id in report.undeployed and not batch.is_direct
        for key in keys
        for option in sorted(filter(is_file_option, key.dropped_options))
    )
    yield from (
        f"These options may be missing from their files until the node is deployed: {line}"
        for line in group_by_line(removals)
    )
    if report.unstarted_ids:
        yield f"Not started: {format_node_ids(report.unstarted_ids)}"


def _render_transaction(transaction: TransactionResult, plan: RolloutPlan) -> Iterator[str]:
    tasks = [task for task in transaction.tasks if task.node != MASTER_UID]
    node_ids = sorted({task.node for task in tasks}, key=natural_sort_key)
    remarks = ["noop"] if transaction.is_noop else []
    if transaction.is_resumed:
        remarks.append("from an earlier rollout")
    suffix = f" ({', '.join(remarks)})" if remarks else ""
    ready_count = format_count(sum(task.status is TaskStatus.READY for task in tasks), "task")
    yield f"Transaction {transaction.id}{suffix}: {ready_count} ran on {format_node_ids(node_ids)}"
    if transaction.is_noop:
        yield from _render_noop_results([task for task in tasks if task.out_of_sync or task.changes], plan)


def _render_noop_results(tasks: Iterable[TaskResult], plan: RolloutPlan) -> Iterator[str]:
    """Yield the changes that a noop run predicts, starting with the changes related to the overrides.

    Fuel's manifests report many unrelated changes in every run, such as all ``Exec`` resources.
    """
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
    """Return whether a Puppet resource is an option that the key sets, or has the same name as the key.

    For example, the ``DEFAULT/debug`` option matches the ``debug`` key.
    """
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
        return f"{outcome}. The blocked values were skipped."
    if not report.deployed_ids:
        return "No task had to run."
    outcome = f"Deployed {format_node_ids(report.deployed_ids)}"
    return f"{outcome}, but not everything could be checked." if report.has_unchecked else f"{outcome}."
