"""Read Nailgun's history to find the tasks and complete deployments that have run on each node."""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from configdb_sync.basics.common.stages import STAGE_TASKS, Stage
from configdb_sync.core.overrides.tracking import transitions
from configdb_sync.core.overrides.tracking.stage_runs import StageRuns
from configdb_sync.core.overrides.tracking.states import Deployments, KeyDeployment, NodeKeys, TrackedNode
from configdb_sync.core.overrides.tracking.task_effects import REWRITING_TASKS, SOURCES_BY_TASK
from configdb_sync.core.overrides.tracking.transitions import NodeHistory
from configdb_sync.fuel.nailgun.model import MASTER_UID, NailgunNode
from configdb_sync.fuel.nailgun.node_list import READY, is_undeployed
from configdb_sync.fuel.nailgun.transactions import TaskRun, TaskStatus, Transaction, find_running_id, get_next_id
from configdb_sync.infrastructure.store.database import Database

if TYPE_CHECKING:
    from configdb_sync.fuel.nailgun.client import NailgunClient

type FindBatchTransaction = Callable[[], tuple[int, Collection[str]] | None]
"""A function that describes the unfinished batch that ``deploy`` has submitted to Fuel, or returns None.

It returns the ID of the last transaction before the batch was submitted, and the batch's node IDs.
"""

_FIRST_TASK, _LAST_TASK = "pre_hiera_config", "update_hosts"
"""The first and last task in every node's deployment graph.

Fuel runs the first task only when it runs all tasks, which happens on a new node or in a forced deployment.
"""


@dataclass(frozen=True)
class FuelHistory:
    """The transactions of one environment. Methods raise ``StateError`` and the errors of Nailgun's client."""

    nailgun: NailgunClient
    database: Database
    environment_id: int
    find_batch_transaction: FindBatchTransaction

    def apply(self, stored_nodes: Mapping[str, TrackedNode]) -> Deployments:
        """Return the tracked keys, updated with Fuel's new transactions.

        Nodes that Fuel no longer lists are omitted.
        """
        if not stored_nodes:
            return {}
        transactions = self.nailgun.list_transactions(self.environment_id)
        next_id = get_next_id(transactions)
        deployment_ids = [transaction.id for transaction in transactions if transaction.is_real_deployment]
        nodes = {node_id: node.keys for node_id, node in stored_nodes.items()}
        for node_id, node in stored_nodes.items():
            if node.is_restored:
                nodes[node_id] = transitions.discard_after_restore(node.keys, deployment_ids, next_id)
        for reset_id in (transaction.id for transaction in transactions if transaction.is_reset):
            nodes = {node_id: transitions.apply_reset(keys, reset_id) for node_id, keys in nodes.items()}
        # Nailgun's node list is large, so fetch it only when necessary. A node cannot be removed or reinstalled without
        # a new transaction.
        entries = (entry for node in stored_nodes.values() for entry in node.keys)
        if any(entry.since != next_id or transitions.awaits_readiness(entry) for entry in entries):
            nodes = _apply_node_statuses(nodes, self.nailgun.list_nodes(self.environment_id), next_id)
            nodes = self._apply_unwatched_deployments(transactions, stored_nodes, nodes)
        histories = self._fetch_histories(transactions, stored_nodes, nodes)
        return {node_id: transitions.apply_history(keys, histories[node_id]) for node_id, keys in nodes.items()}

    def _apply_unwatched_deployments(
        self, transactions: Sequence[Transaction], stored_nodes: Mapping[str, TrackedNode], nodes: Deployments
    ) -> dict[str, NodeKeys]:
        """Return ``nodes``, updated for the deployments that rewrote Hiera files without running the ``pre`` stage.

        This happens if the plugin is disabled, or if an operator runs selected tasks. No stage has then restored the
        overrides, so their keys are no longer deployed.
        """
        updated_nodes, next_id = dict(nodes), get_next_id(transactions)
        first_ids = {
            node_id: max(first_id, stored_nodes[node_id].unwatched_id or 0)
            for node_id, first_id in _find_first_unexamined_ids(nodes, next_id, lambda _: True).items()
        }
        for transaction in transactions:
            node_ids = {node_id for node_id, first_id in first_ids.items() if first_id <= transaction.id}
            for run in _fetch_unwatched_rewrites(self.nailgun, transaction, node_ids):
                keys = updated_nodes[run.node]
                updated_nodes[run.node] = transitions.apply_rewrite(keys, SOURCES_BY_TASK[run.task], transaction.id)
        return updated_nodes

    def _fetch_histories(
        self, transactions: Sequence[Transaction], stored_nodes: Mapping[str, TrackedNode], nodes: Deployments
    ) -> dict[str, NodeHistory]:
        """Return what Fuel's transactions have done on each node since its keys were synced, by node ID.

        Reading a transaction's tasks is slow, so it is done only for nodes with a key that the transaction could have
        deployed. Suppose that node 4 has a key that was synced between the transactions 11 and 12:

        ===========  =======================================  ==================================
        transaction  what it is                               in node 4's history
        ===========  =======================================  ==================================
        11           anything                                 nothing, and it is not read
        12           a successful ``fuel2 env redeploy``      ``completed_id``
        13           Deploy Changes, which skips most tasks   nothing
        14           a running batch of ``deploy`` on node 4  ``batch_id`` and ``unresolved_id``
        ===========  =======================================  ==================================
        """
        next_id = get_next_id(transactions)
        deployments = [transaction for transaction in transactions if transaction.is_real_deployment]
        batch_transaction, batch_node_ids = self._find_own_transaction(deployments)
        # A transaction started by `deploy` remains unresolved even after it has finished, until `deploy` has checked
        # the services.
        unresolved_ids = [
            transaction.id for transaction in deployments if transaction.is_running or transaction is batch_transaction
        ]
        histories = dict.fromkeys(nodes, NodeHistory(next_id, min(unresolved_ids, default=next_id)))
        for node_id, task_ids in _fetch_task_ids(self.nailgun, deployments, nodes, next_id).items():
            histories[node_id] = histories[node_id]._replace(task_ids=task_ids)

        first_ids = _find_first_unexamined_ids(nodes, next_id, lambda entry: entry.state.is_outstanding)
        stage_runs = StageRuns.load(self.database, self.environment_id) if first_ids else StageRuns(())
        for transaction in deployments:
            node_ids = {node_id for node_id, first_id in first_ids.items() if first_id <= transaction.id}
            if not node_ids or (transaction is batch_transaction and not transaction.is_running):
                continue
            new_ids = {node_id for node_id in node_ids if stored_nodes[node_id].first_deployment_id == transaction.id}
            if transaction is batch_transaction:
                for node_id in node_ids.intersection(batch_node_ids):
                    histories[node_id] = histories[node_id]._replace(batch_id=transaction.id)
            elif transaction.is_running:
                for node_id in _find_completely_deployed(self.nailgun, transaction, node_ids, new_ids):
                    histories[node_id] = histories[node_id]._replace(running_id=transaction.id)
            elif transaction.has_succeeded and set(stage_runs.list_absent(transaction.id)) <= {Stage.POST}:
                for node_id in _find_completely_deployed(self.nailgun, transaction, node_ids, new_ids):
                    histories[node_id] = histories[node_id]._replace(completed_id=transaction.id)
        return histories

    def _find_own_transaction(self, deployments: Sequence[Transaction]) -> tuple[Transaction | None, Collection[str]]:
        """Return the transaction and the node IDs of the unfinished ``deploy`` batch, if there is such a batch."""
        if (batch := self.find_batch_transaction()) is None:
            return None, ()
        # The transaction ID in the rollout journal cannot be used. It may be missing, and in Fuel 9.1 and later it
        # refers to a parent transaction.
        previous_id, node_ids = batch
        return next((transaction for transaction in deployments if transaction.id > previous_id), None), node_ids


def find_first_usable_id(transactions: Sequence[Transaction], stage: Stage | None) -> int:
    """Return the ID of the first Fuel transaction that can deploy the values from a sync that has just finished.

    A transaction can deploy only values that were synced before its ``globals`` task ran. The ``pre`` stage runs before
    that task, so its result is the running transaction. For any other sync, the result is the next transaction.
    ``transitions.add_sync`` makes an exception for keys that are only in ``globals.yaml``.
    """
    running_id = find_running_id(transactions) if stage is Stage.PRE else 0
    return running_id or get_next_id(transactions)


def find_wiped_nodes(
    nailgun: NailgunClient, transactions: Sequence[Transaction], nodes: Mapping[str, TrackedNode]
) -> set[str]:
    """Return the nodes whose Hiera files Fuel has rewritten since the last sync.

    Only finished transactions are considered.
    """
    first_ids = {node_id: first_id for node_id, node in nodes.items() if (first_id := node.first_unwatched_id)}
    wiped_ids: set[str] = set()
    for transaction in transactions:
        if transaction.is_real_deployment and not transaction.is_running:
            node_ids = {node_id for node_id, first_id in first_ids.items() if first_id <= transaction.id} - wiped_ids
            runs = nailgun.get_task_runs(transaction, node_ids, REWRITING_TASKS) if node_ids else ()
            # A deployment that ends early leaves its remaining tasks pending.
            wiped_ids.update(run.node for run in runs if run.status not in {TaskStatus.SKIPPED, TaskStatus.PENDING})
    return wiped_ids


def find_nodes_awaiting_main_stage(
    nailgun: NailgunClient, transactions: Sequence[Transaction], nodes: Mapping[str, TrackedNode]
) -> set[str]:
    """Return the nodes that were synced in or after the last deployment, if it ended before its ``main`` stage.

    The tasks that configure services follow that stage, so none of them has run on these nodes since their last sync.
    """
    deployment = next((transaction for transaction in reversed(transactions) if transaction.is_real_deployment), None)
    if deployment is None or deployment.is_running:
        return set()
    node_ids = {node_id for node_id, node in nodes.items() if (node.unwatched_id or 0) > deployment.id}
    runs = nailgun.get_task_runs(deployment, [MASTER_UID], [STAGE_TASKS[Stage.MAIN]]) if node_ids else ()
    return node_ids if any(run.status == TaskStatus.PENDING for run in runs) else set()


def _fetch_unwatched_rewrites(nailgun: NailgunClient, transaction: Transaction, node_ids: set[str]) -> list[TaskRun]:
    """Return the tasks that have replaced files on the nodes, if the transaction has ended without a ``pre`` stage."""
    if not node_ids or not transaction.is_real_deployment or transaction.is_running:
        return []
    stage_runs = nailgun.get_task_runs(transaction, [MASTER_UID], [STAGE_TASKS[Stage.PRE]])
    if any(run.status == TaskStatus.READY for run in stage_runs):
        return []
    runs = nailgun.get_task_runs(transaction, node_ids, SOURCES_BY_TASK)
    return [run for run in runs if run.status == TaskStatus.READY]


def _find_first_unexamined_ids(
    nodes: Deployments, next_id: int, is_relevant: Callable[[KeyDeployment], bool]
) -> dict[str, int]:
    """Return the ID of the first transaction that must still be examined for each node.

    Only keys that satisfy ``is_relevant`` are considered. Nodes without such keys are omitted.
    """
    first_ids = {}
    for node_id, keys in nodes.items():
        if relevant_keys := list(filter(is_relevant, keys)):
            first_ids[node_id] = min(entry.since or next_id for entry in relevant_keys)
    return first_ids


def _fetch_task_ids(
    nailgun: NailgunClient, deployments: Sequence[Transaction], nodes: Deployments, next_id: int
) -> dict[str, dict[str, int]]:
    """Return ``NodeHistory.task_ids`` by node ID."""
    first_ids = _find_first_unexamined_ids(nodes, next_id, transitions.depends_on_tasks)
    task_ids: dict[str, dict[str, int]] = defaultdict(dict)
    for transaction in deployments:
        node_ids = {node_id for node_id, first_id in first_ids.items() if first_id <= transaction.id}
        # A node's full task history has hundreds of rows. Query a few specific tasks first, which is usually enough.
        for tasks in (transitions.NOTED_TASKS, None):
            for run in nailgun.get_task_runs(transaction, node_ids, tasks) if node_ids else ():
                if run.status != TaskStatus.SKIPPED:
                    task_ids[run.node][run.task] = transaction.id
                    node_ids.discard(run.node)
    return task_ids


def _apply_node_statuses(nodes: Deployments, listed_nodes: Sequence[NailgunNode], next_id: int) -> dict[str, NodeKeys]:
    """Update the tracked keys from the node statuses in Nailgun.

    Nodes that no longer exist are dropped. If a node is being reinstalled, its keys are marked as not deployed.
    """
    listed = {node.uid: node for node in listed_nodes}
    remaining = {
        node_id: transitions.apply_readiness(keys, is_ready=listed[node_id].status == READY)
        for node_id, keys in nodes.items()
        if node_id in listed
    }
    for node_id, keys in remaining.items():
        if is_undeployed(listed[node_id]):
            remaining[node_id] = tuple(
                entry if entry.state.is_outstanding else transitions.reset_key(entry, next_id) for entry in keys
            )
    return remaining


def _find_completely_deployed(
    nailgun: NailgunClient, transaction: Transaction, node_ids: set[str], new_ids: set[str]
) -> Iterator[str]:
    """Yield the nodes on which a transaction has run all tasks with the overrides in place, or is about to.

    The transaction is the first to run ``globals`` on the nodes in ``new_ids``. It skips the tasks that a stopped
    deployment has already run on them, but those tasks precede the ones that configure services.
    """
    node_tasks = [_FIRST_TASK] if transaction.is_running else [_FIRST_TASK, _LAST_TASK]
    stage_tasks = [] if transaction.is_running else [STAGE_TASKS[Stage.PRE], STAGE_TASKS[Stage.MAIN]]
    runs = nailgun.get_task_runs(transaction, [*node_ids, MASTER_UID], [*node_tasks, *stage_tasks])
    ready = {(run.node, run.task) for run in runs if run.status == TaskStatus.READY}
    ready.update((node_id, _FIRST_TASK) for node_id in new_ids)
    if all((MASTER_UID, task) in ready for task in stage_tasks):
        yield from (node_id for node_id in node_ids if all((node_id, task) in ready for task in node_tasks))
