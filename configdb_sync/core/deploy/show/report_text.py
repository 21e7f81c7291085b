"""Format rollout progress and the final report as text. See ``plan_text`` for the plan."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.common.wording import (
    Note,
    format_count,
    format_names,
    format_node_ids,
    format_problems,
    group_by_line,
)
from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.core.deploy.plan import ChangedKey, RolloutPlan
from configdb_sync.core.deploy.report import (
    RETRY_HINT,
    CheckFailedError,
    RollbackFailedError,
    RolloutReport,
    ServiceStoppedError,
    TaskResult,
    TransactionResult,
)
from configdb_sync.core.deploy.show.plan_text import render_failed_values, render_omissions, render_rollout_plan
from configdb_sync.core.overrides.model.failures import FailedValue
from configdb_sync.core.overrides.options.service_options import is_file_option
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.fuel.nailgun.model import MASTER_UID
from configdb_sync.fuel.nailgun.transactions import TaskStatus


def format_progress(transaction: TransactionResult) -> str:
    """Return a line such as ``Transaction 36: running, 40 %``."""
    return f"Transaction {transaction.id}: {transaction.status}, {transaction.progress} %"


def format_still_open(line: str) -> str:
    """Return the report line for an unresolved problem from ``RolloutReport.still_open``."""
    return f"Still open: {line}"


def render_rollout_report(report: RolloutReport) -> Iterator[str]:
    """Yield the lines of a report: what failed, the current state, one next step and the outcome.

    ``render_rollout_details`` yields the rest.
    """
    has_begun = (
        report.syncs or report.transactions or report.deployed_ids or report.undeployed or report.rolled_back_ids
    )
    if not (has_begun or report.is_declined or report.errors):
        yield from render_rollout_plan(report.plan)
        return
    for transaction in report.transactions:
        if transaction.is_noop or transaction.is_resumed:
            yield from _render_transaction(transaction, report.plan)
    if not report.errors:
        yield from (f"Checked: {line}" for line in report.checked)
    yield from (f"Not checked: {line}" for line in report.not_checked)
    yield from (Note(f"Note: {note}") for note in report.notes)
    next_step = _choose_next_step(report)
    problems = (
        _drop_advice(problem, next_step) if problem in report.errors else problem for problem in report.problems
    )
    yield from (f"Problem: {problem}" for problem in format_problems(problems))
    if report.problems or report.undeployed or report.plan.left_out or report.is_declined:
        yield from _render_node_outcomes(report)
    if not report.is_declined:
        yield from render_omissions(report.plan)
    yield from map(format_still_open, report.still_open)
    yield from (_summarize_failed_values if next_step else render_failed_values)(report.stopped_values)
    if report.unfinished_keys:
        yield f"Held until a rollout succeeds: {format_names(map(format_key, report.unfinished_keys))}"
    if next_step:
        yield f"Next: {next_step[0].lower()}{next_step[1:].rstrip('.')}."
    yield _summarize(report)


def render_rollout_details(report: RolloutReport) -> Iterator[str]:
    """Yield the lines that ``--debug`` adds to a report, such as the restarts and the alternative next steps."""
    yield from report.details
    yield from (f"checked: {line}" for line in report.checked)
    yield from map(str, report.errors)
    yield from render_failed_values(report.stopped_values)
    yield from [report.way_back] if report.way_back else []


def _choose_next_step(report: RolloutReport) -> str | None:
    """Return the single most useful advice for a rollout that has stopped, or None if it has not."""
    if not report.errors:
        return None
    error, last_error = report.errors[0], report.errors[-1]
    if report.has_open_batch:
        resume = f"{RETRY_HINT} with the same options"
        return resume if not error.hint else error.hint if error.suggests_deploy else f"{error.hint}; then {resume}"
    # If the previous options were restored without an error and still do not work, reverting the override cannot help.
    has_one_cause = any(
        all(isinstance(other, kind) for other in report.errors) for kind in (ServiceStoppedError, CheckFailedError)
    )
    if has_one_cause and isinstance(last_error, RollbackFailedError | CheckFailedError) and last_error.hint:
        return last_error.hint
    # A retry that was cut short still lists the earlier failure, but has not confirmed it.
    has_new_failure = not set(report.failures) <= set(report.plan.failures)
    if has_new_failure or isinstance(error, ServiceStoppedError):
        return report.way_back
    return error.hint or report.way_back


def _drop_advice(error: ConfigDBSyncError, next_step: str | None) -> ConfigDBSyncError:
    """Return an error without its hint, if the hint repeats the next step or competes with it."""
    return replace(error, hint=None) if error.suggests_deploy or (error.hint or "") in (next_step or "") else error


def _summarize_failed_values(failures: Sequence[FailedValue]) -> Iterator[str]:
    if labels := [failure.label for failure in failures]:
        yield f"Held: {format_names(labels)} will not be applied to more nodes"


def _render_node_outcomes(report: RolloutReport) -> Iterator[str]:
    if report.deployed_ids:
        yield f"Completed: {format_node_ids(report.deployed_ids)}"
    if report.rolled_back_ids:
        yield f"Rolled back, and as healthy as before: {format_node_ids(report.rolled_back_ids)}"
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
    if report.unstarted_ids and (report.deployed_ids or report.undeployed or report.errors):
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
    outcome = f"Deployed {format_node_ids(report.deployed_ids)}" if report.deployed_ids else "Nothing was deployed"
    if report.exit_code is not ExitCode.OK:
        return f"{outcome}. The held values were skipped."
    if not report.deployed_ids:
        return "No task had to run."
    return f"{outcome}, but not everything could be checked." if report.has_unchecked else f"{outcome}."
