"""The ``deploy`` command."""

from __future__ import annotations

import logging
import os
import signal
import threading
from contextlib import ExitStack, suppress
from dataclasses import replace
from datetime import datetime
from itertools import starmap
from typing import Self

import click
from msgspec import Struct

from configdb_sync.api.arguments import DEFAULT_BATCH_SIZE
from configdb_sync.api.environment import Environment
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.jsonvalues import ABSENT, Json
from configdb_sync.basics.common.names import format_names
from configdb_sync.basics.common.wording import format_count, format_node_ids
from configdb_sync.basics.hiera.keys import KeyedOutput
from configdb_sync.cli.help import command, replace_parameter_names, replace_parameter_names_in_error
from configdb_sync.cli.options import (
    PLAN_SETTINGS,
    selection_options,
    split_list,
    with_environment,
    yes_option,
)
from configdb_sync.cli.output import (
    BarProgress,
    ask_for_confirmation,
    can_show_bar,
    output_option,
    show_error,
    show_escaped_lines,
    show_json_with_hints,
    show_notes,
)
from configdb_sync.core.deploy.execute.rollout import RolloutListener
from configdb_sync.core.deploy.interruption import Interruption
from configdb_sync.core.deploy.plan import Batch, ManualEdit, PlannedValue, RolloutPlan, ValueKind
from configdb_sync.core.deploy.prepare.old_and_new_values import group_values
from configdb_sync.core.deploy.report import RolloutReport, TransactionResult
from configdb_sync.core.deploy.show.plan_text import format_batch, render_rollout_plan
from configdb_sync.core.deploy.show.report_text import (
    format_progress,
    render_rollout_details,
    render_rollout_report,
)
from configdb_sync.core.deploy.verify.health import HealthWait
from configdb_sync.core.deploy.verify.stability import SETTLE_SECONDS
from configdb_sync.core.overrides.failures import FailedValue
from configdb_sync.core.sync.report.outcome import Report
from configdb_sync.core.sync.report.outputs import ProblemOutput
from configdb_sync.errors import SettingsError

_LOG = logging.getLogger(__name__)
_MAX_AWAITED_NAMES = 3
_MIN_WAIT_LINE_SECONDS, _MAX_WAIT_LINE_SECONDS = 4, 15
"""The interval between health check progress lines. The shorter interval applies if the status has changed."""


class ChangedKeyOutput(KeyedOutput, frozen=True):
    """A key that has changed on a node.

    ``readers`` lists the Fuel tasks that may read the key. It is null if the Puppet manifests are not available.
    """

    node: str
    key: list[str]
    removed: bool
    pending: bool
    readers: tuple[str, ...] | None


class ValueOutput(KeyedOutput, frozen=True):
    """The current and the planned value of a key or service option on a group of nodes. Secrets are masked.

    ``before_kind`` explains how to read the current value (``before``), and ``after_kind`` does the same for the
    planned value (``after``):

    * ``value``: the key is set to the given value.
    * ``default``: the option is not set in its configuration file, so the service's default is given.
    * ``absent``: the value is null because the key does not exist.
    * ``unknown``: the value is null because it could not be determined.
    * ``fuel``: the value is null because Fuel tasks will determine it.
    """

    key: list[str]
    nodes: list[str]
    before: Json
    before_kind: ValueKind
    after: Json
    after_kind: ValueKind

    @classmethod
    def from_value(cls, leaf: PlannedValue, node_ids: list[str]) -> Self:
        """Build the output for a value change that is the same on all the given nodes."""
        before, after = (None if shown.value is ABSENT else shown.value for shown in (leaf.before, leaf.after))
        return cls(list(leaf.key), node_ids, before, leaf.before.kind, after, leaf.after.kind)


class ManualEditOutput(KeyedOutput, frozen=True):
    """A manual edit of a Hiera file.

    ``before`` and ``after`` are display strings with secrets masked, or null if the key is absent.
    """

    key: list[str]
    node: str
    file: str
    before: str | None
    after: str | None
    discarded: bool

    @classmethod
    def from_edit(cls, node_id: str, edit: ManualEdit) -> Self:
        """Build the output for a manual edit on one node."""
        change = edit.change
        return cls(list(change.path), node_id, edit.file, change.before, change.after, edit.is_discarded)


class BatchOutput(Struct, frozen=True):
    """A group of nodes that are deployed together.

    A ``direct`` batch only writes service options. Any other batch runs all Fuel tasks on its nodes.
    """

    nodes: list[str]
    direct: bool


class FailedValueOutput(KeyedOutput, frozen=True):
    """A value that failed a rollout check. ``label`` contains the key and the masked value."""

    key: list[str]
    label: str
    nodes: list[str]
    reason: str
    time: datetime

    @classmethod
    def from_failure(cls, failure: FailedValue) -> Self:
        """Build the output for a recorded failure."""
        return cls(list(failure.key), failure.label, list(failure.node_ids), failure.reason, failure.time)


class RolloutPlanOutput(Struct, frozen=True):
    """The rollout plan, which describes the actions that ``deploy`` would take.

    These fields are keyed by node ID:

    * ``together``: why the node shares a batch with other members of its cluster.
    * ``needs_tasks``: why the node must run Fuel tasks, instead of only having its service options written.
    * ``left_out``: why the node cannot be fully deployed or synced.
    * ``restarts``: the daemons that will be restarted. Nodes that could not be queried are omitted.

    ``interruptions`` is the subset of ``warnings`` that describes effects that cloud users might notice.
    """

    environment: int
    noop: bool
    deployed_known: bool
    keys: list[ChangedKeyOutput]
    values: list[ValueOutput]
    edits: list[ManualEditOutput]
    batches: list[BatchOutput]
    restarts: dict[str, list[str]]
    together: dict[str, str]
    needs_tasks: dict[str, str]
    left_out: dict[str, str]
    postponed: list[str]
    retry: bool
    failed_values: list[FailedValueOutput]
    interruptions: list[str]
    warnings: list[str]
    errors: list[str]

    @classmethod
    def from_plan(cls, plan: RolloutPlan) -> Self:
        """Build the output for a rollout plan."""
        return cls(
            environment=plan.environment,
            noop=plan.is_noop,
            deployed_known=plan.is_deployed_known,
            keys=[
                ChangedKeyOutput(node_id, list(key.key), key.is_removed, key.is_pending, key.readers)
                for node_id, keys in plan.keys.items()
                for key in keys
            ],
            values=list(starmap(ValueOutput.from_value, group_values(plan))),
            edits=[
                ManualEditOutput.from_edit(node_id, edit) for node_id, edits in plan.edits.items() for edit in edits
            ],
            batches=[BatchOutput(batch.node_ids, batch.is_direct) for batch in plan.batches],
            restarts={node_id: list(daemons) for node_id, daemons in plan.restarts.items()},
            together=dict(plan.together_reasons),
            needs_tasks=dict(plan.task_reasons),
            left_out=dict(plan.left_out),
            postponed=list(plan.postponed_ids),
            retry=plan.is_retry,
            failed_values=list(map(FailedValueOutput.from_failure, plan.failures)),
            interruptions=list(plan.interruptions),
            warnings=[*plan.interruptions, *plan.warnings],
            errors=list(plan.errors),
        )


class RolloutReportOutput(Struct, frozen=True):
    """The result of ``deploy``.

    Each planned node appears in ``deployed``, ``rolled_back``, ``not_started`` or ``undeployed``. A node is in
    ``undeployed`` if its batch started but some of its keys were not deployed.

    ``unfinished_keys`` and ``failed_values`` list changes that stay held until a rollout succeeds. To deploy the
    ``unfinished_keys``, run ``deploy`` again. To deploy the ``failed_values``, you must also add ``--retry``.

    ``syncs`` contains the run IDs of the rollout's syncs.
    """

    exit_code: int
    declined: bool
    plan: RolloutPlanOutput
    syncs: list[str]
    transactions: list[TransactionResult]
    deployed: list[str]
    undeployed: dict[str, list[list[str]]]
    rolled_back: list[str]
    not_started: list[str]
    failed_values: list[FailedValueOutput]
    unfinished_keys: list[list[str]]
    notes: list[str]
    checked: list[str]
    not_checked: list[str]
    problems: list[ProblemOutput]
    way_back: str | None
    still_open: list[str]

    @classmethod
    def from_report(cls, report: RolloutReport) -> Self:
        """Build the output for a rollout report."""
        return cls(
            exit_code=int(report.exit_code),
            declined=report.is_declined,
            plan=RolloutPlanOutput.from_plan(report.plan),
            syncs=[sync.run_id for sync in report.syncs],
            transactions=list(report.transactions),
            deployed=list(report.deployed_ids),
            undeployed={node_id: list(map(list, keys)) for node_id, keys in report.undeployed.items()},
            rolled_back=list(report.rolled_back_ids),
            not_started=report.unstarted_ids,
            failed_values=list(map(FailedValueOutput.from_failure, report.stopped_values)),
            unfinished_keys=list(map(list, report.unfinished_keys)),
            notes=[*report.notes, *report.details],
            problems=list(map(ProblemOutput.from_error, report.problems)),
            checked=list(report.checked),
            not_checked=list(report.not_checked),
            way_back=report.way_back,
            still_open=list(report.still_open),
        )


class _ProgressPrinter(RolloutListener):
    """Shows rollout progress on standard error: a bar on a terminal, otherwise one line per 25 percent."""

    def __init__(self) -> None:
        self._running_id: int | None = None
        self._last_step: tuple[int, str, int] | None = None
        self._last_wait: HealthWait | None = None
        self._bar: BarProgress | None = None
        self._exit_stack = ExitStack()

    def on_sync_done(self, report: Report) -> None:
        written_files = format_count(report.writes, "file")
        show_notes([f"Synced {format_count(len(report.nodes), 'node')}: {written_files} written, run {report.run_id}"])

    def on_batch_start(self, batch: Batch, number: int, count: int) -> None:
        show_notes([f"Batch {number} of {count}: {format_batch(batch)}"])

    def on_rollback(self, batch: Batch) -> None:
        show_notes([f"Restoring the previous options on {format_node_ids(batch.node_ids)}"])

    def on_health_wait(self, wait: HealthWait) -> None:
        if self._last_wait and wait.seconds:  # The first update of each wait is always printed.
            has_changed = _describe_awaited(wait) != _describe_awaited(self._last_wait)
            pause = _MIN_WAIT_LINE_SECONDS if has_changed else _MAX_WAIT_LINE_SECONDS
            if wait.seconds < self._last_wait.seconds + pause:
                return
        self._last_wait = wait
        times = f"{wait.seconds:.0f} of at most {wait.limit:.0f} s"
        show_notes([f"Watching {format_node_ids(wait.node_ids)} ({times}): {_describe_awaited(wait)}"])

    def on_progress(self, transaction: TransactionResult) -> None:
        if transaction.is_resumed and self._running_id != transaction.id:
            show_notes([f"Following transaction {transaction.id}, which an earlier rollout started"])
        self._running_id = transaction.id if transaction.is_running else None
        if not transaction.is_running:
            self.close()
        elif can_show_bar():
            self._bar = self._bar or self._exit_stack.enter_context(BarProgress())
            self._bar.show(f"transaction {transaction.id}", transaction.progress, 100)
            return
        step = transaction.id, transaction.status, transaction.progress // 25
        if step != self._last_step:
            self._last_step = step
            show_notes([format_progress(transaction)])

    def close(self) -> None:
        """Remove the progress bar, so that it does not overwrite other output or prompts."""
        self._exit_stack.close()
        self._bar = None


def _describe_awaited(wait: HealthWait) -> str:
    """Describe the problems that a health check has seen, or the services it is observing if there are no problems."""
    parts = [f"no reply from {format_node_ids(wait.silent_ids)}"] if wait.silent_ids else []
    if wait.restarted:
        parts.append(f"{format_names(sorted(wait.restarted))} started again")
    if missing := wait.missing - wait.restarted:
        parts.append(f"{format_names(sorted(missing))} not up")
    subject = format_names(sorted(wait.items)) if 0 < len(wait.items) <= _MAX_AWAITED_NAMES else "all services"
    return "; ".join(parts) or f"{subject} must stay up for at least {SETTLE_SECONDS:.0f} s"


class _SignalHandler:
    """Converts signals into a request to stop the rollout safely.

    Only a second Ctrl-C terminates the process. Other repeated signals do not, because a closing terminal and the
    ``timeout`` command both send their signal twice. After SIGHUP, the current batch is finished and checked, because
    nobody would see a warning about an unchecked value.
    """

    def __init__(self) -> None:
        self.interruption = Interruption()
        self._has_had_ctrl_c = False
        # Signals that are ignored, as under nohup, must remain ignored. Only the main thread can install handlers.
        is_main_thread = threading.current_thread() is threading.main_thread()
        self._previous_handlers = {
            number: handler
            for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
            if is_main_thread and (handler := signal.getsignal(number)) not in {signal.SIG_IGN, None}
        }

    def install(self) -> None:
        """Install the signal handlers."""
        for number in self._previous_handlers:
            signal.signal(number, self._handle)

    def uninstall(self) -> None:
        """Restore the previous signal handlers."""
        for number, handler in self._previous_handlers.items():
            signal.signal(number, handler)

    def _handle(self, number: int, _frame: object) -> None:
        is_ctrl_c = number == signal.SIGINT
        if is_ctrl_c and self._has_had_ctrl_c:
            raise KeyboardInterrupt
        self._has_had_ctrl_c |= is_ctrl_c
        cause = "Ctrl-C" if is_ctrl_c else signal.Signals(number).name
        self.interruption.request(cause, roll_back=number != signal.SIGHUP)
        advice = " Press Ctrl-C again to exit now and leave the batch unfinished." if is_ctrl_c else ""
        # The signal may have come in the middle of a write to sys.stderr, which is not reentrant.
        with suppress(OSError):
            os.write(2, f"\nStopping. The current batch will be finished or rolled back first.{advice}\n".encode())


@command("deploy", example="configdb-sync deploy --node 3")
@with_environment(*PLAN_SETTINGS, "wait", "keep_runs", "manifests", source=True)
@selection_options
@click.option("--redeploy", is_flag=True, help="Run all tasks even if only service options changed.")
@click.option("--retry", is_flag=True, help="Deploy a change again even though it failed before.")
@click.option(
    "--batch",
    metavar="SIZE",
    default=DEFAULT_BATCH_SIZE,
    show_default=True,
    help="Number or percentage of nodes per batch, after the first (canary) nodes.",
)
@click.option(
    "--together",
    multiple=True,
    metavar="ROLES",
    callback=split_list,
    help="Deploy all nodes of a clustered role, such as controller, in one batch.",
)
@click.option("--check", metavar="COMMAND", help="Run COMMAND after each batch, and stop if it fails.")
@click.option("--health-timeout", metavar="DURATION", help="Time to wait for services, e.g. 10m (min. 150s).")
@click.option("--allow-degraded", is_flag=True, help="Continue even if a cluster is degraded.")
@click.option("--allow-agent-restart", is_flag=True, help="Allow L3/DHCP agent restarts, which drop traffic.")
@click.option("--allow-saved-changes", is_flag=True, help="Allow pending Fuel UI changes to be deployed too.")
@click.option(
    "--allow-stop", multiple=True, metavar="LIST", callback=split_list, help="Services that are expected to stop."
)
@click.option("--dry-run", is_flag=True, help="Show the plan, and change nothing.")
@click.option("--noop", is_flag=True, help="Sync, and show what Puppet would change. Not supported on Fuel 9.0.")
@yes_option
@output_option(RolloutPlanOutput | RolloutReportOutput, formats=("text", "json"))
def deploy(
    env: Environment,
    *,
    node: tuple[str, ...] | None,
    role: tuple[str, ...] | None,
    redeploy: bool,
    retry: bool,
    batch: str,
    together: tuple[str, ...],
    check: str | None,
    health_timeout: str | None,
    allow_degraded: bool,
    allow_agent_restart: bool,
    allow_saved_changes: bool,
    allow_stop: tuple[str, ...],
    dry_run: bool,
    noop: bool,
    yes: bool,
    output_format: str,
) -> ExitCode:
    """Redeploy the nodes whose overrides have changed.

    After you confirm the plan, deploys the controllers one at a time, then one canary node for each other role, then
    the rest in batches. Service options are written without Fuel tasks. Services may restart.

    The rollout stops if a task or a health check fails. Until the rollout succeeds, not even Fuel can deploy the change
    to nodes whose batch has not started. Ctrl-C stops the rollout after rolling back or finishing the current batch.
    The exit code is 3 if a key remains undeployed.
    """
    if yes and dry_run:
        raise SettingsError("--yes cannot be combined with --dry-run", hint="give only one of them")
    is_text = output_format == "text"
    if dry_run:
        plan = env.plan_rollout(
            node=node, role=role, redeploy=redeploy, retry=retry, batch=batch, together=together, noop=noop
        )
        plan = _replace_parameter_names_in_plan(plan)
        if is_text:
            show_escaped_lines(render_rollout_plan(plan))
        else:
            show_json_with_hints(RolloutPlanOutput.from_plan(plan), env.id)
        return ExitCode.OK

    def confirm(plan: RolloutPlan) -> bool:
        # The prompt must always appear together with the plan, even if standard output is redirected.
        show_escaped_lines(render_rollout_plan(_replace_parameter_names_in_plan(plan)), err=not (is_text and yes))
        if yes:
            return True
        signals.uninstall()  # No batch is in progress, and the prompt does not check for stop requests.
        try:
            return ask_for_confirmation("Sync and run Puppet in noop mode?" if noop else "Deploy?", yes=False)
        except click.Abort:
            # Treat Ctrl-C and Ctrl-D as "no" instead of aborting. This run may have just finished a previously
            # interrupted batch, so the report must still be shown.
            click.echo(err=True)
            return False
        finally:
            signals.install()

    printer, signals = _ProgressPrinter(), _SignalHandler()
    signals.install()
    try:
        report = env.deploy(
            node=node,
            role=role,
            redeploy=redeploy,
            retry=retry,
            batch=batch,
            noop=noop,
            together=together,
            check=check,
            health_timeout=health_timeout,
            allow_stop=allow_stop,
            allow_degraded=allow_degraded,
            allow_agent_restart=allow_agent_restart,
            allow_saved_changes=allow_saved_changes,
            confirm=confirm,
            listener=printer,
            interruption=signals.interruption,
        )
    except BaseException as error:
        printer.close()
        show_escaped_lines(getattr(error, "__notes__", ()), err=True)
        if not isinstance(error, KeyboardInterrupt):
            raise
        show_error("interrupted")
        return ExitCode.INTERNAL
    finally:
        printer.close()
        signals.uninstall()
    for problem in report.problems:
        replace_parameter_names_in_error(problem)
    if is_text:
        for line in render_rollout_details(report):
            _LOG.debug("%s", line)
        show_escaped_lines(render_rollout_report(report))
    else:
        show_json_with_hints(RolloutReportOutput.from_report(report), env.id)
    return report.exit_code


def _replace_parameter_names_in_plan(plan: RolloutPlan) -> RolloutPlan:
    """Return a plan whose messages name the command's options instead of the Python API's parameters."""
    return replace(
        plan,
        warnings=tuple(map(replace_parameter_names, plan.warnings)),
        errors=tuple(map(replace_parameter_names, plan.errors)),
    )
