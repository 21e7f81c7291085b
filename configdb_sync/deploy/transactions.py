"""Start and follow Nailgun's transactions, and check that it is safe to start one (U34).

A request is recorded before it is sent. However the process ends, the next call finds the transaction and follows it.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, replace

from configdb_sync.common import failpoints
from configdb_sync.common.clock import Clock
from configdb_sync.common.masking import Masker
from configdb_sync.common.names import format_names
from configdb_sync.deploy.journal import DeploymentJournal, FailedAttempt, JournalEntry, OpenTransaction
from configdb_sync.deploy.planning import DeploymentStep, NodeCondition
from configdb_sync.deploy.report import (
    RETRY_HINT,
    DeploymentFailedError,
    TransactionResult,
    build_task_results,
    mask_message,
)
from configdb_sync.deploy.tracking import STAGE_TASKS
from configdb_sync.errors import AccessError, BusyError, RunOutcomeUnknownError, RunRefusedError, UnsafeError
from configdb_sync.nailgun.client import NailgunClient
from configdb_sync.nailgun.model import MASTER_UID, NailgunNode
from configdb_sync.nailgun.roster import FAILED_STATUSES, READY, get_skip_reason
from configdb_sync.nailgun.transactions import PARENT_NAME, Transaction, find_child
from configdb_sync.sync.run_options import Stage

SYNC_TASK = STAGE_TASKS[Stage.MAIN]
"""The plugin's task on the master that syncs after ``globals``."""

_POLL_SECONDS = 2.0


class UndeployedChangesError(UnsafeError):
    """Changes were saved in Fuel but not deployed. After a forced task, Fuel would skip them."""


@dataclass(frozen=True)
class FuelTransactions:
    """The transactions of one environment. Every method may raise ``NailgunError`` and ``AccessError``."""

    nailgun: NailgunClient
    environment_id: int
    journal: DeploymentJournal
    clock: Clock

    def check_idle(self, node_ids: Collection[str]) -> None:
        """Raise ``BusyError`` or ``UnsafeError`` unless tasks may be forced on these nodes now."""
        environment = f"environment {self.environment_id}"
        if running := self.nailgun.list_running_transactions(self.environment_id):
            raise BusyError(
                f"transaction {running[0].id} ({running[0].name}) is running in {environment}",
                hint="wait until it has ended; `fuel task` shows its progress",
            )
        if changes := self.nailgun.list_undeployed_changes(self.environment_id, node_ids):
            names = [
                change.name if change.node is None else f"{change.name} of node {change.node}" for change in changes
            ]
            raise UndeployedChangesError(
                f"{environment} has changes that were saved in Fuel but not deployed: {format_names(names)};"
                " after a forced task, Fuel would skip them",
                # Discarding saves the old values as one more change, and disables the UI's button.
                hint=f"press Deploy Changes first; if Fuel shows none, run `fuel2 env deploy {self.environment_id}`",
            )

    def list_warnings(self, node_ids: Collection[str]) -> list[str]:
        """Return what would delay or prevent a deployment now."""
        if self.journal.load().open_transaction is not None:
            return ["an earlier deployment was interrupted; its transaction will be followed first"]
        try:
            self.check_idle(node_ids)
        except (BusyError, UnsafeError) as error:
            return [f"nothing can be deployed now: {error}"]
        return []

    def find_conditions(self) -> dict[str, NodeCondition]:
        """Return the condition of each node of the environment, by ID."""
        nodes, entry = self.nailgun.list_nodes(self.environment_id), self.journal.load()
        failed_ids = {node.uid for node in nodes if node.status in FAILED_STATUSES}
        failures = self._select_latest({key: value for key, value in entry.failures.items() if key in failed_ids})
        # The status of these nodes is due to an interrupted call.
        open_ids = entry.open_transaction.step.tasks_by_node if entry.open_transaction else {}
        return {
            node.uid: NodeCondition(
                _get_obstacle(node, is_status_ours=node.uid in failures or node.uid in open_ids),
                failures[node.uid].tasks if node.uid in failures else frozenset(),
            )
            for node in nodes
        }

    def _select_latest(self, failures: Mapping[str, FailedAttempt]) -> dict[str, FailedAttempt]:
        """Return the failures that were the last transaction on their node, and so explain its status."""
        transactions = self.nailgun.list_transactions(self.environment_id) if failures else ()
        # Resetting the environment deletes its transactions.
        existing_ids = {transaction.id for transaction in transactions}
        node_ids = {node_id for node_id, failure in failures.items() if failure.transaction_id in existing_ids}
        for transaction in transactions:
            if transaction.is_real_deployment:
                earlier_ids = [node_id for node_id in node_ids if failures[node_id].transaction_id < transaction.id]
                node_ids -= {run.node for run in self.nailgun.get_task_runs(transaction, earlier_ids)}
        return {node_id: failures[node_id] for node_id in node_ids}

    def start(self, step: DeploymentStep, masker: Masker, *, noop: bool, may_sync_all: bool) -> OpenTransaction:
        """Have Nailgun run a step. With ``may_sync_all``, the plugin's own sync follows ``globals`` there.

        Raises what ``check_idle`` raises, and ``DeploymentFailedError`` if a node has become unavailable.
        """
        tasks = step.tasks
        # `globals` wipes the overrides in its file. Fuel then restores them even if this process is gone.
        if step.runs_globals and may_sync_all and self._has_sync_task():
            tasks.append(SYNC_TASK)
        conditions = self.find_conditions()
        self.check_idle(step.tasks_by_node)
        for node_id in step.tasks_by_node:
            if obstacle := conditions.get(node_id, NodeCondition("the node has left the environment")).obstacle:
                raise DeploymentFailedError(obstacle, node=node_id, hint=RETRY_HINT)
        previous_ids = [transaction.id for transaction in self.nailgun.list_transactions(self.environment_id)]
        request = OpenTransaction(step, noop, max(previous_ids, default=0))
        self._save(request)
        failpoints.hit("transaction-recorded")
        try:
            transaction = self.nailgun.run_tasks(self.environment_id, step.tasks_by_node, tasks, noop=noop)
        except (RunRefusedError, AccessError) as error:
            self._save(None)
            raise replace(error, message=mask_message(error.message, masker)) from None
        except RunOutcomeUnknownError as error:
            raise replace(error, hint=f"{RETRY_HINT}; it follows the transaction if there is one") from None
        failpoints.hit("transaction-requested")
        started = replace(request, id=transaction.id)
        self._save(started)
        failpoints.hit("transaction-started")
        return started

    def _has_sync_task(self) -> bool:
        return any(task.id == SYNC_TASK for task in self.nailgun.get_deployment_tasks(self.environment_id))

    def follow(
        self, request: OpenTransaction, masker: Masker, on_progress: Callable[[TransactionResult], None]
    ) -> TransactionResult | None:
        """Wait for a transaction to end, and return its result, or None if Nailgun has no such transaction."""
        step = request.step
        while transaction := self._find_transaction(request):
            runs = self.nailgun.get_task_runs(
                transaction,
                [*step.tasks_by_node, MASTER_UID],
                [*step.tasks, SYNC_TASK],
                include_summary=request.is_noop and not transaction.is_running,
            )
            tasks = build_task_results(step, runs, masker)
            message = mask_message(transaction.message, masker) if transaction.status == "error" else ""
            result = TransactionResult(transaction.id, transaction.status, tasks, message, transaction.is_dry_run)
            on_progress(result)
            if not transaction.is_running:
                failpoints.hit("transaction-ended")
                return result
            self.clock.sleep(_POLL_SECONDS)
        return None

    def _find_transaction(self, request: OpenTransaction) -> Transaction | None:
        """Return a request's transaction. If the response was lost, that is the next one, unless it ran other tasks."""
        if request.id is not None:
            return self.nailgun.get_transaction(request.id)
        transactions = self.nailgun.list_transactions(self.environment_id)
        candidate = next((other for other in transactions if other.id > request.previous_id), None)
        if candidate is None or candidate.is_dry_run != request.is_noop:
            return None
        if not candidate.has_history and candidate.name != PARENT_NAME:
            return None
        runs = self.nailgun.get_task_runs(candidate, request.step.tasks_by_node)
        started_tasks = {run.task for run in runs if run.has_started}
        # The history of a running transaction may not have been created yet.
        is_ours = started_tasks.issubset(request.step.tasks) and (bool(runs) or candidate.is_running)
        return candidate if is_ours else None

    def close(self, request: OpenTransaction, result: TransactionResult | None) -> None:
        """Record that a transaction has been dealt with, and whether it left its nodes in a failed state."""
        failures, tasks_by_node = dict(self.journal.load().failures), request.step.tasks_by_node
        if result is not None and not result.is_noop:
            failures = {node_id: failure for node_id, failure in failures.items() if node_id not in tasks_by_node}
            if any(result.find_failures()):
                history_id = self._find_history_id(result.id)
                failures |= {node_id: FailedAttempt(history_id, tasks) for node_id, tasks in tasks_by_node.items()}
        self.journal.save(JournalEntry(None, failures))

    def _find_history_id(self, transaction_id: int) -> int:
        """Return the ID of the child that has a transaction's history, or else its own."""
        transactions = self.nailgun.list_transactions(self.environment_id)
        parent = next((other for other in transactions if other.id == transaction_id and not other.has_history), None)
        child = parent and find_child(parent, transactions)
        return child.id if child else transaction_id

    def _save(self, request: OpenTransaction | None) -> None:
        self.journal.save(replace(self.journal.load(), open_transaction=request))


def _get_obstacle(node: NailgunNode, *, is_status_ours: bool) -> str | None:
    if reason := get_skip_reason(node):
        return reason
    if node.status == READY or is_status_ours:
        return None
    # One forced task that succeeds would make the node `ready`, although Fuel never finished deploying it.
    return f"the node's status is {node.status}, so Fuel must finish deploying it first"
