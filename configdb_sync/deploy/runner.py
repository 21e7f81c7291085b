"""The flow of a deployment: resume, plan, confirm, sync, run ``globals``, run the readers (U34).

Every transaction that really runs tasks ends with a sync of its nodes. ``globals`` always rewrites its file without the
overrides, and a plugin's task may rewrite any file.

Only the open transaction is recorded. What remains to be done after an interruption follows from a new plan.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass, field, replace
from typing import Protocol

from configdb_sync.common.masking import Masker
from configdb_sync.common.names import natural_sort_key
from configdb_sync.deploy.journal import OpenTransaction
from configdb_sync.deploy.planning import DeploymentPlan, DeploymentStep
from configdb_sync.deploy.report import RETRY_HINT, DeploymentFailedError, DeploymentReport, TransactionResult
from configdb_sync.deploy.transactions import FuelTransactions
from configdb_sync.errors import ConfigDBSyncError, PlanChangedError
from configdb_sync.sync.render.wording import format_node_ids
from configdb_sync.sync.report import Report


class DeploymentListener:
    """Receives the progress of a deployment. This base class ignores it."""

    def on_sync_done(self, report: Report) -> None:
        """Handle a finished sync."""

    def on_progress(self, transaction: TransactionResult) -> None:
        """Handle the current state of a transaction. Called every few seconds, and when it has ended."""


class DeploymentTarget(Protocol):
    """The selected nodes and tasks of an environment."""

    @property
    def node_ids(self) -> Collection[str] | None:
        """The selected nodes, or None for all."""

    def plan(self, *, check: bool = False) -> DeploymentPlan:
        """Return what is left to deploy. With ``check``, raise ``UnknownTaskError`` for a task that is not needed."""

    def record(self, result: TransactionResult | None = None) -> None:
        """Update the keys' status. ``result`` is a transaction that has just really run forced tasks."""

    def discard_runs(self, node_ids: Collection[str]) -> None:
        """Stop counting the readers that have run on these nodes since their last sync."""


@dataclass
class DeploymentRunner:
    """One deployment. The caller holds the environment's deployment lock, which ``check_lock`` verifies."""

    target: DeploymentTarget
    transactions: FuelTransactions
    sync: Callable[[Collection[str] | None], Report]
    masker: Masker
    confirm: Callable[[DeploymentPlan], bool]
    listener: DeploymentListener
    check_lock: Callable[[], None]
    _report: DeploymentReport = field(init=False)
    _has_started: bool = field(default=False, init=False)

    def run(self) -> DeploymentReport:
        """Deploy until the first failure. An error is raised if nothing has been done yet, and reported otherwise."""
        self._report = DeploymentReport(DeploymentPlan(self.transactions.environment_id))
        try:
            self._deploy()
        except ConfigDBSyncError as error:
            if not self._has_started:
                raise
            self._add_errors(error.detach())
        return self._report

    def _deploy(self) -> None:
        interrupted = self.transactions.journal.load().open_transaction
        if interrupted is not None and not self._finish(interrupted, is_resumed=True):
            return
        plan = self.target.plan(check=not self._report.transactions)
        self._report = replace(self._report, plan=plan)
        has_work = bool(plan.steps or plan.pending_ids)
        # Once a resumed transaction has completed the work, what happens in Fuel is no reason to fail.
        if has_work or not self._report.transactions:
            self.transactions.check_idle(plan.node_ids)
        if not (has_work and self._ask(plan)):
            return
        sync_report = self._record_sync(self.sync(self.target.node_ids))
        # The sync may have found changes that ConfigDB did not know of, such as a file that Fuel has rewritten.
        plan = self.target.plan()
        if unsynced_ids := _list_unsynced_nodes(sync_report, plan.node_ids):
            raise DeploymentFailedError(
                f"{format_node_ids(unsynced_ids)} could not be synced, so no task was started",
                hint="see `configdb-sync plan` for the cause, or leave the nodes out with `node`",
            )
        if _exceeds(plan, self._report.plan) and not self._ask(plan):
            return
        self._report = replace(self._report, plan=plan)
        if self._run_steps(plan) and not plan.is_noop:
            self._record_remaining_tasks()

    def _ask(self, plan: DeploymentPlan) -> bool:
        is_confirmed = self.confirm(plan)
        self._report = replace(self._report, plan=plan, is_declined=not is_confirmed)
        return is_confirmed

    def _run_steps(self, plan: DeploymentPlan) -> bool:
        """Run the transactions of a confirmed plan, and return whether all succeeded."""
        if plan.steps and plan.steps[0].runs_globals:
            if not self._run_step(plan, plan.steps[0]):
                return False
            confirmed_rest, plan = replace(plan, steps=plan.steps[1:]), self.target.plan()
            if not plan.node_tasks <= confirmed_rest.node_tasks:
                raise PlanChangedError(
                    "overrides or nodes have changed since the plan was confirmed, so no reader was run",
                    hint=RETRY_HINT,
                )
            # What `globals` wrote may shadow an override, for example.
            if _exceeds(plan, confirmed_rest) and not self._ask(plan):
                return False
        return all(self._run_step(plan, step) for step in plan.steps)

    def _run_step(self, plan: DeploymentPlan, step: DeploymentStep) -> bool:
        self.check_lock()
        self.target.record()  # If the sync could not reach Nailgun, the tasks would not count as later than it.
        may_sync_all = not plan.has_pending_elsewhere
        request = self.transactions.start(step, self.masker, noop=plan.is_noop, may_sync_all=may_sync_all)
        return self._finish(request, is_resumed=False)

    def _finish(self, request: OpenTransaction, *, is_resumed: bool) -> bool:
        """Follow a transaction, sync its nodes, and return whether the deployment may continue."""

        def report_progress(result: TransactionResult) -> None:
            self._has_started = True
            self.listener.on_progress(replace(result, is_resumed=is_resumed))

        result = self.transactions.follow(request, self.masker, report_progress)
        if result is not None:
            transactions = (*self._report.transactions, replace(result, is_resumed=is_resumed))
            self._report = replace(self._report, transactions=transactions)
            self._add_errors(*result.find_failures())
            if request.is_noop and not result.is_noop:
                self._add_errors(
                    DeploymentFailedError(
                        f"Nailgun ignored `noop`, and really ran the tasks of transaction {result.id}",
                        hint="check the services on these nodes, and use `dry_run` with this release",
                    )
                )
        elif not is_resumed:
            self._add_errors(DeploymentFailedError(f"transaction {request.id} was deleted", hint=RETRY_HINT))
        # If one of these steps raises, the transaction stays open, and the next call repeats them.
        if result is not None and not result.is_noop:
            # One that was found without its ID may be someone else's, and unforced. Its skips then prove nothing.
            self.target.record(None if request.id is None else result)
        node_ids = self._find_affected_nodes(request, result)
        if node_ids and (unsynced_ids := _list_unsynced_nodes(self._record_sync(self.sync(node_ids)), node_ids)):
            self.target.discard_runs(unsynced_ids)
            self._add_errors(
                DeploymentFailedError(
                    f"{format_node_ids(unsynced_ids)} could not be synced after the tasks, so it is unknown which"
                    " values they read",
                    hint=f"see `configdb-sync plan` for the cause, then {RETRY_HINT}",
                )
            )
        self.transactions.close(request, result)
        return not self._report.errors

    def _find_affected_nodes(self, request: OpenTransaction, result: TransactionResult | None) -> list[str]:
        """Return the nodes on which tasks may really have run, except those that have been removed since."""
        # A transaction that had an ID, but is gone, may have run before it was deleted.
        may_have_run = not result.is_noop if result else request.id is not None and not request.is_noop
        existing_ids = self.transactions.find_conditions() if may_have_run else {}
        return [node_id for node_id in request.step.tasks_by_node if node_id in existing_ids]

    def _record_sync(self, report: Report) -> Report:
        self._has_started = True
        report = replace(report, deployment=None)  # It would advise to deploy.
        self._report = replace(self._report, syncs=(*self._report.syncs, report))
        self.listener.on_sync_done(report)
        return report

    def _add_errors(self, *errors: ConfigDBSyncError) -> None:
        self._report = replace(self._report, errors=(*self._report.errors, *errors))

    def _record_remaining_tasks(self) -> None:
        """Report what the status still counts as undeployed, so that success is never claimed against it."""
        final_plan = self.target.plan()
        undeployed: dict[str, frozenset[str]] = {}
        for node_id, task in sorted(final_plan.node_tasks):
            undeployed[node_id] = undeployed.get(node_id, frozenset()) | {task}
        unsynced = dict.fromkeys(sorted(final_plan.pending_ids, key=natural_sort_key), "the overrides are not synced")
        plan = replace(self._report.plan, left_out={**final_plan.left_out, **unsynced})
        self._report = replace(self._report, plan=plan, undeployed=undeployed)


def _exceeds(plan: DeploymentPlan, confirmed: DeploymentPlan) -> bool:
    """Return whether a plan has a task, a changed key or a warning that was not confirmed."""
    return not (
        plan.node_tasks <= confirmed.node_tasks
        and plan.node_keys <= confirmed.node_keys
        and set(plan.warnings) <= set(confirmed.warnings)
    )


def _list_unsynced_nodes(report: Report, node_ids: Collection[str]) -> list[str]:
    """Return those of the nodes whose files a sync did not all bring up to date."""
    synced_ids = {node.plan.node for node in report.nodes if not node.problems and not node.plan.is_skipped}
    return sorted(set(node_ids) - synced_ids, key=natural_sort_key)
