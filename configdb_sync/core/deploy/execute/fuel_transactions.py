"""Start and monitor Nailgun transactions (deployment runs), and check that starting one is safe.

Each request is recorded in the rollout journal before it is sent. If the process dies, the next rollout can therefore
find the transaction and resume monitoring it.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from configdb_sync.basics.common import failpoints
from configdb_sync.basics.common.clock import Clock
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.stages import STAGE_TASKS
from configdb_sync.basics.common.wording import format_node_ids
from configdb_sync.core.deploy.execute.saved_changes import SavedChanges
from configdb_sync.core.deploy.journal import OpenBatch, RolloutJournal
from configdb_sync.core.deploy.plan import Batch, NodeCondition, RolloutPlan
from configdb_sync.core.deploy.report import (
    RETRY_HINT,
    RolloutFailedError,
    TransactionResult,
    build_task_results,
    mask_message,
)
from configdb_sync.errors import (
    AccessError,
    BusyError,
    NailgunError,
    RunOutcomeUnknownError,
    RunRefusedError,
    SettingsError,
    StateError,
    UnsafeError,
)
from configdb_sync.fuel.nailgun.client import NailgunClient
from configdb_sync.fuel.nailgun.model import MASTER_UID, NailgunNode
from configdb_sync.fuel.nailgun.node_list import FAILED_STATUSES, READY, get_skip_reason, is_undeployed
from configdb_sync.fuel.nailgun.transactions import (
    PARENT_NAME,
    TaskStatus,
    Transaction,
    find_running_id,
    get_next_id,
    was_stopped,
)
from configdb_sync.fuel.nailgun.undeployed_changes import UndeployedChangeFinder
from configdb_sync.infrastructure.store.erased_nodes import ErasedNodeStore

PENDING_SECONDS = 900.0
"""How long to wait for a transaction to start. In a large cloud, Nailgun needs several minutes to prepare it."""

_POLL_SECONDS = 2.0

_PROGRESS_SECONDS, _PROGRESS_NODE_COUNT = 10.0, 3
"""How often to measure progress, and how many nodes to sample. Nailgun's task history has hundreds of rows per node."""


@dataclass(frozen=True)
class FuelTransactions:
    """The transactions of one environment. Every method may raise ``NailgunError`` and ``AccessError``."""

    nailgun: NailgunClient
    environment_id: int
    journal: RolloutJournal
    clock: Clock

    @cached_property
    def _change_finder(self) -> UndeployedChangeFinder:
        return UndeployedChangeFinder(self.nailgun)

    def check_idle(self) -> None:
        """Raise ``BusyError`` if a Nailgun transaction is running in the environment."""
        if running := self.nailgun.list_running_transactions(self.environment_id):
            raise BusyError(
                f"transaction {running[0].id} ({running[0].name}) is running in environment {self.environment_id}",
                hint="wait until it has ended; `fuel task` shows its progress",
            )

    def find_saved_changes(self) -> SavedChanges:
        """Return the changes that were saved in Fuel but not deployed."""
        changes = self._change_finder.list_changes(self.environment_id)
        nodes = self.nailgun.list_nodes(self.environment_id) if changes else ()
        return SavedChanges.build(self.environment_id, changes, nodes)

    def check_plugin_enabled(self) -> None:
        """Raise ``SettingsError`` unless the plugin's stages are among the environment's tasks."""
        task_ids = {task.id for task in self.nailgun.get_deployment_tasks(self.environment_id)}
        if not task_ids.issuperset(STAGE_TASKS.values()):
            raise SettingsError(
                f"the plugin is not enabled in environment {self.environment_id}, so Fuel would deploy the nodes"
                " without your overrides",
                hint="enable ConfigDB synchronization in the environment's settings, and press Deploy Changes",
            )

    def list_warnings(self, plan: RolloutPlan) -> list[str]:
        """Return warnings about conditions that would affect the plan if it ran now.

        Examples are an interrupted batch that must be finished first, a running Fuel deployment, and changes that were
        saved in Fuel but not deployed.
        """
        open_batch = self.journal.load().open_batch
        # A rollout discards the batch if its nodes have been erased, for example by Reset Environment.
        if open_batch and any(
            node.uid in open_batch.batch.keys and not is_undeployed(node) for node in self.list_nodes()
        ):
            return ["an earlier rollout was interrupted; its batch will be finished first"]
        try:
            self.check_plugin_enabled()
            self.check_idle()
            if plan.batches and not plan.runs_tasks:
                return []
            saved = self.find_saved_changes()
            saved.check(is_repair=bool(plan.repair_ids), is_allowed=False)
        except (BusyError, SettingsError, UnsafeError) as error:
            return [f"nothing can be deployed now: {error}"]
        return saved.list_warnings()

    def list_nodes(self) -> Sequence[NailgunNode]:
        """Return the environment's nodes."""
        return self.nailgun.list_nodes(self.environment_id)

    def find_conditions(self) -> dict[str, NodeCondition]:
        """Return the status of each node according to Nailgun and the rollout journal, by node ID."""
        entry = self.journal.load()
        # These nodes may be running the tasks of our own transaction.
        open_ids = entry.open_batch.batch.keys if entry.open_batch and not entry.open_batch.batch.is_direct else {}
        unchecked_ids = {*entry.unrestored, *(entry.changing_batch.batch.keys if entry.changing_batch else ())}
        erased_ids = ErasedNodeStore(self.journal.database, self.environment_id).load()
        return {
            node.uid: NodeCondition(
                _get_obstacle(node, is_ours=node.uid in open_ids, is_erased=node.uid in erased_ids),
                has_failed=node.status in FAILED_STATUSES or node.uid in entry.stopped_services,
                is_online=node.online,
                down=entry.stopped_services.get(node.uid, frozenset()),
                has_unchecked_lines=node.uid in unchecked_ids,
            )
            for node in self.nailgun.list_nodes(self.environment_id)
        }

    def is_deploying(self) -> bool:
        """Return whether Fuel is running a deployment in the environment."""
        return bool(find_running_id(self.nailgun.list_transactions(self.environment_id)))

    def find_last_id(self) -> int:
        """Return the ID of the newest transaction, or 0."""
        return get_next_id(self.nailgun.list_transactions(self.environment_id)) - 1

    def has_deployed_since(self, open_batch: OpenBatch) -> bool:
        """Return whether Fuel has run a task on any node of the given batch since the batch started."""
        return any(
            run.status != TaskStatus.SKIPPED
            for transaction in self.nailgun.list_transactions(self.environment_id)
            if transaction.id > open_batch.previous_id and transaction.is_real_deployment
            for run in self.nailgun.get_task_runs(transaction, open_batch.batch.node_ids)
        )

    def start(
        self,
        batch: Batch,
        services: Mapping[str, frozenset[str]],
        masker: Masker,
        *,
        noop: bool,
        has_saved_changes: bool = False,
    ) -> OpenBatch:
        """Record the batch in the rollout journal, and ask Nailgun to deploy it.

        Raises ``RunRefusedError`` or ``RunOutcomeUnknownError``.
        """
        open_batch = OpenBatch(batch, services, noop, self.find_last_id(), has_saved_changes=has_saved_changes)
        self.save(open_batch)
        failpoints.hit("transaction-recorded")
        try:
            transaction = self.nailgun.run_tasks(self.environment_id, batch.node_ids, None, noop=noop)
        except (RunRefusedError, AccessError) as error:
            self.save(None)
            raise replace(error, message=mask_message(error.message, masker)) from None
        except RunOutcomeUnknownError as error:
            raise replace(
                error,
                hint=f"{RETRY_HINT}; if the transaction did start, the rollout will resume it",
                suggests_deploy=True,
            ) from None
        failpoints.hit("transaction-requested")
        started = replace(open_batch, id=transaction.id)
        try:
            self.save(started)
        except StateError as error:
            raise RunOutcomeUnknownError(
                f"transaction {transaction.id} has started, but cannot be recorded: {error.message}",
                hint=f"{error.hint}; then {RETRY_HINT}",
                suggests_deploy=True,
            ) from None
        failpoints.hit("transaction-started")
        return started

    def follow(
        self, open_batch: OpenBatch, masker: Masker, on_progress: Callable[[TransactionResult], None]
    ) -> TransactionResult | None:
        """Wait for a transaction to finish and return its result, or None if Nailgun has no such transaction.

        Raises ``RolloutFailedError`` if the transaction does not start in time. The batch then remains in the journal,
        because the transaction may still start later.
        """
        deadline, has_started = self.clock.monotonic() + PENDING_SECONDS, False
        progress, next_measurement = 0, self.clock.monotonic()
        while (transaction := self._find_transaction(open_batch)) and transaction.is_running:
            if not has_started:
                # Since Fuel 9.1, the parent transaction is "running" immediately, even while its child is pending.
                owner = self.nailgun.find_history_owner(transaction)
                has_started = owner is not None and owner.status != "pending"
            if has_started and self.clock.monotonic() >= next_measurement:
                progress = max(progress, self._measure_progress(transaction, open_batch.batch))
                next_measurement = self.clock.monotonic() + _PROGRESS_SECONDS
            on_progress(TransactionResult(transaction.id, transaction.status, progress=progress))
            if not has_started and self.clock.monotonic() > deadline:
                raise RolloutFailedError(
                    f"transaction {transaction.id} has not started after {PENDING_SECONDS / 60:.0f} minutes",
                    hint="see /var/log/nailgun/app.log, and check that Astute is running. To give up waiting, run"
                    f" `fuel task --delete --force --task {transaction.id}`. Then {RETRY_HINT}",
                )
            self.clock.sleep(_POLL_SECONDS)
        if transaction is None:
            return None
        batch = open_batch.batch
        runs = self.nailgun.get_task_runs(
            transaction, [*batch.node_ids, MASTER_UID], include_summary=open_batch.is_noop
        )
        tasks = build_task_results(batch, runs, masker, is_noop=transaction.is_dry_run)
        message = mask_message(transaction.message, masker) if transaction.status == "error" else ""
        all_transactions = self.nailgun.list_transactions(self.environment_id)
        result = TransactionResult(
            transaction.id,
            transaction.status,
            tasks,
            message,
            is_noop=transaction.is_dry_run,
            progress=100,
            is_stopped=was_stopped(self.find_history_id(transaction.id), all_transactions),
        )
        on_progress(result)
        failpoints.hit("transaction-ended")
        return result

    def _measure_progress(self, transaction: Transaction, batch: Batch) -> int:
        """Return the percentage of finished tasks in a running transaction, capped at 99.

        The progress that Nailgun reports is not useful here, because it is averaged over the whole environment. It
        treats nodes outside the batch as done, and may ignore a node in the batch until its first task has finished.
        """
        runs = self.nailgun.get_task_runs(transaction, batch.node_ids[:_PROGRESS_NODE_COUNT])
        ended_count = sum(run.status not in {TaskStatus.PENDING, TaskStatus.RUNNING} for run in runs)
        return min(100 * ended_count // len(runs), 99) if runs else 0

    def forget(self, open_batch: OpenBatch, history_id: int) -> None:
        """Delete a finished transaction from Nailgun's history.

        Changes may have been saved in Fuel but not deployed yet. If the transaction remained in the history, Fuel would
        treat those changes as deployed.

        ``history_id`` is the result of ``find_history_id``. Raises ``RolloutFailedError`` if the deletion fails, or if
        another deployment started before the deletion. In both cases, Fuel might skip a saved change.
        """
        try:
            if open_batch.id is None:
                reason = "its ID was lost"  # A transaction found without its ID may belong to someone else.
            else:
                self.nailgun.delete_transaction(open_batch.id)
                transactions = self.nailgun.list_transactions(self.environment_id)
                if not any(other.id > history_id and other.is_real_deployment for other in transactions):
                    return
                reason = "another deployment had already begun"
        except (NailgunError, AccessError) as error:
            reason = error.message
        raise RolloutFailedError(
            "Fuel may skip your saved changes, because they look deployed. The rollout's transaction for"
            f" {format_node_ids(open_batch.batch.node_ids)} was not deleted from Fuel's history in time: {reason}",
            hint=f"to deploy the changes on all nodes, run `fuel2 env redeploy {self.environment_id}`",
            suggests_deploy=False,
        )

    def _find_transaction(self, open_batch: OpenBatch) -> Transaction | None:
        """Return the Nailgun transaction for a batch, or None.

        If the response containing the ID was lost, the only candidate is the first transaction after ``previous_id``.
        """
        if open_batch.id is not None:
            return self.nailgun.get_transaction(open_batch.id)
        transactions = self.nailgun.list_transactions(self.environment_id)
        candidate = next((other for other in transactions if other.id > open_batch.previous_id), None)
        return candidate if candidate and (candidate.has_history or candidate.name == PARENT_NAME) else None

    def find_history_id(self, transaction_id: int) -> int:
        """Return the ID under which Nailgun stores a transaction's task history.

        Nailgun may store the history in a child transaction. If no child is found, ``transaction_id`` is returned.
        """
        transaction = self.nailgun.get_transaction(transaction_id)
        owner = transaction and self.nailgun.find_history_owner(transaction)
        return owner.id if owner else transaction_id

    def save(self, open_batch: OpenBatch | None) -> None:
        """Record the batch in progress in the rollout journal. Pass None to clear it."""
        self.journal.save(replace(self.journal.load(), open_batch=open_batch))


def _get_obstacle(node: NailgunNode, *, is_ours: bool, is_erased: bool) -> str | None:
    if reason := get_skip_reason(node):
        return reason
    if is_ours:
        return None
    if is_erased:
        return "the node is new or was erased, so Fuel must finish deploying it first"
    if node.status == READY or (node.status in FAILED_STATUSES and not is_undeployed(node)):
        return None
    return f"the node's status is {node.status}, so Fuel must finish deploying it first"
