"""The text form of a deployment's plan, progress and report (U34)."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping

from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.common.names import format_names, natural_sort_key
from configdb_sync.deploy.planning import ChangedKey, DeploymentPlan
from configdb_sync.deploy.report import DeploymentReport, TaskResult, TransactionResult
from configdb_sync.hiera.keys import format_key
from configdb_sync.nailgun.transactions import TaskStatus
from configdb_sync.sync.render.wording import append_node_ids, format_count, format_node_ids, group_by_line


def render_deployment_plan(plan: DeploymentPlan) -> Iterator[str]:
    """Yield the lines of a plan. Every task and every node that would be affected is named."""
    node_ids = {node_task.node for node_task in plan.node_tasks}
    if plan.steps:
        yield (
            f"{'Noop' if plan.is_noop else 'Deployment'} plan for environment {plan.environment}:"
            f" {format_count(len(plan.node_tasks), 'task')} on {format_count(len(node_ids), 'node')}"
        )
        changed_keys = _list_keys(plan, has_tasks=True)
        yield from (
            f"  changed: {line}" for line in group_by_line(item for item in changed_keys if item[0] in node_ids)
        )
        if retried_ids := sorted(node_ids - {node_id for node_id, _ in changed_keys}, key=natural_sort_key):
            yield f"  stopped by an earlier failure: {format_node_ids(retried_ids)}"
        yield from (f"  {number}. {line}" for number, line in enumerate(_describe_steps(plan), start=1))
    elif plan.pending_ids:
        yield f"Plan for environment {plan.environment}: only a sync, because no task has to run"
    elif plan.left_out:
        yield f"Nothing can be deployed in environment {plan.environment}."
    else:
        yield f"Nothing to deploy in environment {plan.environment}."
    yield from _render_omissions(plan)
    if plan.unscanned:
        others = f" (and {len(plan.unscanned) - 1} more; see `--dry-run --format json`)" if plan.unscanned[1:] else ""
        yield f"Not scanned, so readers may be missing: {plan.unscanned[0]}{others}"
    yield from (f"Warning: {warning}" for warning in plan.warnings)
    if not plan.is_deployed_known:
        yield "Without Nailgun, it is unknown what is already deployed."
    if plan.steps and not plan.is_noop:
        yield "These tasks may restart services."


def _describe_steps(plan: DeploymentPlan) -> Iterator[str]:
    yield "sync"
    for step in plan.steps:
        node_ids_by_tasks = defaultdict(list)
        for node_id, tasks in step.tasks_by_node.items():
            node_ids_by_tasks[", ".join(sorted(tasks))].append(node_id)
        yield "; ".join(
            f"on node{'s' if len(node_ids) > 1 else ''} {', '.join(node_ids)}: {tasks}"
            for tasks, node_ids in node_ids_by_tasks.items()
        )
        if not plan.is_noop:
            yield "sync"


def _render_omissions(plan: DeploymentPlan) -> Iterator[str]:
    yield from (f"No reader found: {line}" for line in group_by_line(_list_keys(plan, has_tasks=False)))
    yield from (f"Left out: {line}" for line in group_by_line(plan.left_out.items()))
    if postponed_ids := list(dict.fromkeys(node_task.node for node_task in plan.postponed)):
        yield f"Not selected: {format_count(len(plan.postponed), 'task')} on {format_node_ids(postponed_ids)}"


def _list_keys(plan: DeploymentPlan, *, has_tasks: bool) -> list[tuple[str, str]]:
    return [
        (node_id, _format_changed_key(key))
        for node_id, keys in plan.keys.items()
        for key in keys
        if bool(key.tasks) == has_tasks
    ]


def _format_changed_key(key: ChangedKey) -> str:
    return f"{format_key(key.key)}, no longer overridden" if key.is_removed else format_key(key.key)


def count_finished_tasks(transaction: TransactionResult) -> int:
    """Return the number of tasks that have ended, whether or not they succeeded."""
    return sum(task.status in {TaskStatus.READY, TaskStatus.SKIPPED, TaskStatus.ERROR} for task in transaction.tasks)


def format_progress(transaction: TransactionResult) -> str:
    """Return a line such as ``Transaction 36: 3 of 8 tasks done; running logging``."""
    line = f"Transaction {transaction.id}: {count_finished_tasks(transaction)} of {len(transaction.tasks)} tasks done"
    running_tasks = transaction.group_nodes(TaskStatus.RUNNING)
    return f"{line}; running {format_names(running_tasks)}" if running_tasks else line


def render_deployment_report(report: DeploymentReport) -> Iterator[str]:
    """Yield the lines of a report, ending with the outcome."""
    plan = report.plan
    if not (report.transactions or report.syncs or report.is_declined):
        yield from render_deployment_plan(plan)
        return
    for transaction in report.transactions:
        yield from _render_transaction(transaction)
    yield from (f"Not needed after all, or switched off in Fuel: {line}" for line in group_by_line(report.dropped))
    yield from (f"Problem: {problem}" for problem in report.problems)
    if not report.is_declined:
        yield from _render_omissions(plan)
    yield from (f"Still to run: {line}" for line in group_by_line(_join_tasks(report.undeployed)))
    yield _summarize(report)


def _join_tasks(tasks_by_node: Mapping[str, frozenset[str]]) -> list[tuple[str, str]]:
    return [(node_id, ", ".join(sorted(tasks))) for node_id, tasks in tasks_by_node.items()]


def _render_transaction(transaction: TransactionResult) -> Iterator[str]:
    ready_count = sum(task.status is TaskStatus.READY for task in transaction.tasks)
    remarks = ["noop"] if transaction.is_noop else []
    if transaction.is_resumed:
        remarks.append("from an earlier call")
    suffix = f" ({', '.join(remarks)})" if remarks else ""
    yield f"Transaction {transaction.id}{suffix}: {ready_count} of {format_count(len(transaction.tasks), 'task')} ran"
    has_failed = any(transaction.find_failures())
    labels = {
        "skipped" if has_failed else "skipped by Fuel, because its condition is false": [TaskStatus.SKIPPED],
        "failed": [TaskStatus.ERROR],
        "not run": [TaskStatus.PENDING, TaskStatus.RUNNING, TaskStatus.MISSING],
    }
    for label, statuses in labels.items():
        yield from (f"  {label}: {line}" for line in append_node_ids(transaction.group_nodes(*statuses)))
    if transaction.is_noop:
        tasks = [task for task in transaction.tasks if task.status is TaskStatus.READY or task.changes]
        yield from group_by_line((task.node, f"  {line}") for task in tasks for line in _describe_noop_result(task))


def _describe_noop_result(task: TaskResult) -> Iterator[str]:
    if task.out_of_sync is None:
        yield f"{task.task} sent no report"
        return
    yield f"{task.task} would change {format_count(task.out_of_sync, 'resource')}"
    for change in task.changes:
        yield f"{task.task}: {change.resource}/{change.name}: {change.before} -> {change.after}"


def _summarize(report: DeploymentReport) -> str:
    if report.is_declined:
        return "Canceled." if report.syncs or report.transactions else "Canceled. Nothing was changed."
    if report.errors:
        return "Stopped. Keys whose readers have not all run stay undeployed."
    if report.transactions and report.transactions[-1].is_noop:
        return "This was a noop run, so the keys are not deployed."
    if report.undeployed or report.plan.left_out:
        return "Not everything was deployed."
    if not report.transactions:
        return "No task had to run." if report.exit_code is ExitCode.OK else "The sync had problems."
    outcome = "The selection is deployed" if report.plan.postponed else "Deployed"
    return f"{outcome}." if report.exit_code is ExitCode.OK else f"{outcome}, but the sync had problems elsewhere."
