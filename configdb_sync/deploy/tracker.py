"""Store what ``tracking`` knows about each node, and feed it the syncs and Nailgun's history (U34)."""

from __future__ import annotations

import logging
import zlib
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cache, partial
from typing import TYPE_CHECKING, TypeAlias, TypeVar

import msgspec
from msgspec.structs import replace

from configdb_sync.deploy import tracking
from configdb_sync.deploy.required_tasks import find_required_tasks
from configdb_sync.deploy.tracking import FindTasks, NodeResults, SyncPosition, TrackedNode, TransactionRuns
from configdb_sync.nailgun.model import MASTER_UID
from configdb_sync.nailgun.roster import UNDEPLOYED_STATUSES
from configdb_sync.nailgun.transactions import TaskRun, TaskStatus, Transaction
from configdb_sync.overrides.progress import DeploymentSummary
from configdb_sync.overrides.rendering import Rendering
from configdb_sync.overrides.states import DeploymentState, KeyDeployment
from configdb_sync.readers.model import ReaderMap
from configdb_sync.store.database import Database
from configdb_sync.store.tracked_nodes import DeploymentCounts, TrackedNodeStore, TrackedRow
from configdb_sync.sync.observations import NodeObservation, forecast_keys
from configdb_sync.sync.run_options import Stage

if TYPE_CHECKING:
    from configdb_sync.nailgun.client import NailgunClient

Deployments: TypeAlias = Mapping[str, Sequence[KeyDeployment]]
"""The tracked keys by node ID."""

NodeT = TypeVar("NodeT", bound=NodeResults)

_LOG = logging.getLogger(__name__)
_MAX_SEARCHED_TRANSACTIONS = 30


@dataclass(frozen=True)
class DeploymentTracker:
    """Tracks which of an environment's overridden keys are deployed.

    Methods raise ``StateError``, and those with a ``nailgun`` argument also the errors of its client. None of them
    needs the environment's lock.
    """

    database: Database
    environment_id: int

    @property
    def store(self) -> TrackedNodeStore:
        """The environment's rows."""
        return TrackedNodeStore(self.database, self.environment_id)

    def load(self) -> dict[str, NodeResults]:
        """Return the stored nodes by ID. A damaged row counts as missing, so the next sync replaces it."""
        return _decode_nodes(self.store.load(), NodeResults)

    def list_keys(self) -> Deployments:
        """Return all tracked keys as of the last refresh."""
        return {node_id: tracked.results for node_id, tracked in self.load().items()}

    def list_shown_keys(self) -> Deployments:
        """Like ``list_keys``, but omit the removed overrides of nodes that have never been refreshed.

        Only a refresh ends a removal, so without Nailgun they would be shown for good.
        """
        return {
            node_id: keys
            for node_id, tracked in self.load().items()
            if (keys := [key for key in tracked.results if not key.is_removed or tracked.replayed_id is not None])
        }

    def record(
        self, observations: Collection[NodeObservation], stage: Stage | None, transactions: Sequence[Transaction] | None
    ) -> None:
        """Store what a sync has left. ``transactions`` were listed after its writes, or are None without Nailgun."""
        position, is_exact = (None, False) if transactions is None else _find_position(transactions, stage)

        def add_syncs(bodies: Mapping[str, bytes]) -> dict[str, TrackedRow | None]:
            nodes = _decode_nodes(bodies, TrackedNode)
            return {
                entry.node.id: _encode_node(
                    tracking.add_sync(nodes.get(entry.node.id), entry, position, is_exact=is_exact)
                )
                for entry in observations
            }

        self.store.update(add_syncs)

    def refresh(
        self, nailgun: NailgunClient, find_tasks: FindTasks, skipped: Collection[tuple[str, str]] = ()
    ) -> Deployments:
        """Replay the new transactions, and store and return the results.

        ``skipped`` lists the node IDs and tasks that Nailgun skipped although they were forced.
        """
        bodies = self.store.load()
        nodes = _decode_nodes(bodies, TrackedNode)
        for node_id, task in skipped:
            if node_id in nodes:
                nodes[node_id].enabled[task] = False
        nodes = self._replay(nodes, nailgun, find_tasks)
        rows = {node_id: _encode_node(nodes[node_id]) if node_id in nodes else None for node_id in bodies}
        if any(row is None or row.body != bodies[node_id] for node_id, row in rows.items()):
            # A row that a sync has changed meanwhile is left to the next refresh.
            self.store.update(
                lambda current: {
                    node_id: row for node_id, row in rows.items() if current.get(node_id) == bodies[node_id]
                }
            )
        return {node_id: tracked.results for node_id, tracked in nodes.items()}

    def forecast(
        self, renderings: Iterable[Rendering], nailgun: NailgunClient | None, find_tasks: FindTasks
    ) -> Deployments:
        """Return the keys of these nodes as they would be after a sync. Nothing is stored.

        Each rendering must cover all of its node's keys. Without ``nailgun``, only earlier refreshes count.
        """
        stored_nodes, nodes = _decode_nodes(self.store.load(), TrackedNode), {}
        transactions = None if nailgun is None else nailgun.list_transactions(self.environment_id)
        for rendering in renderings:
            node = rendering.data.node
            tracked = stored_nodes.get(node.id)
            observation = NodeObservation(node, forecast_keys(rendering, tracking.get_synced_values(tracked)))
            if observation.keys:
                newest_id = (
                    tracking.get_last_known_id(tracked) if transactions is None else _get_newest_id(transactions)
                )
                nodes[node.id] = tracking.add_sync(tracked, observation, SyncPosition(newest_id))
        if nailgun is not None:
            return {node_id: tracked.results for node_id, tracked in self._replay(nodes, nailgun, find_tasks).items()}
        return {
            node_id: tracking.replay(
                tracking.assign_positions(tracked, tracking.get_last_known_id(tracked)), (), find_tasks
            ).results
            for node_id, tracked in nodes.items()
        }

    def mark_unknown(self) -> None:
        """Note that a refresh was impossible, so that nothing is shown as deployed until one succeeds."""
        if any(key.is_known for keys in self.list_keys().values() for key in keys):
            self._update_all(
                lambda node: replace(node, results=tuple(replace(result, is_known=False) for result in node.results))
            )

    def mark_restored(self) -> None:
        """Note that the rows come from a backup, so that they lack the syncs since."""
        self._update_all(tracking.mark_restored)

    def discard_unconfirmed(self, node_ids: Collection[str]) -> None:
        """Note that it is unknown what the readers saw that have run on these nodes since their last sync."""
        self._update_all(lambda node: tracking.discard_unconfirmed(node) if node.node.id in node_ids else node)

    def _update_all(self, update: Callable[[TrackedNode], TrackedNode]) -> None:
        self.store.update(
            lambda bodies: {
                node_id: _encode_node(update(node)) for node_id, node in _decode_nodes(bodies, TrackedNode).items()
            }
        )

    def _replay(
        self, nodes: Mapping[str, TrackedNode], nailgun: NailgunClient, find_tasks: FindTasks
    ) -> dict[str, TrackedNode]:
        """Return the nodes with up-to-date results. Those that have left the environment are omitted."""
        if not nodes:
            return {}
        transactions = nailgun.list_transactions(self.environment_id)
        deployments = [entry for entry in transactions if entry.is_real_deployment]
        nodes = {
            node_id: tracking.assign_positions(node, _get_newest_id(transactions)) for node_id, node in nodes.items()
        }
        replayed_ids = {node_id: tracked.replayed_id or 0 for node_id, tracked in nodes.items()}
        tasks = {*tracking.REWRITTEN_SOURCES, *tracking.STAGE_TASKS.values()}.union(
            *(
                find_tasks(result.key, tracked.node.roles).tasks
                for tracked in nodes.values()
                for result in tracked.results
            )
        )
        tasks.update(*(names for node in nodes.values() for names in tracking.find_former_readers(node).values()))
        # The service of a disabled task may be switched on while no key needs the task.
        tasks |= {task for tracked in nodes.values() for task, is_enabled in tracked.enabled.items() if not is_enabled}
        history = [
            _fetch_runs(nailgun, entry, [MASTER_UID, *node_ids], tasks)
            for entry in deployments
            if (node_ids := [node_id for node_id, replayed_id in replayed_ids.items() if replayed_id < entry.id])
        ]
        replay = partial(tracking.replay, history=history, find_tasks=find_tasks)
        nodes = {node_id: replay(tracked) for node_id, tracked in nodes.items()}
        changed_ids = _find_disabled_tasks(nailgun, deployments, history, nodes)
        if _get_newest_id(transactions) > min(replayed_ids.values()):
            statuses = {node.uid: node.status for node in nailgun.list_nodes(self.environment_id)}
            nodes = {node_id: tracked for node_id, tracked in nodes.items() if node_id in statuses}
            for node_id in (node_id for node_id in nodes if statuses[node_id] in UNDEPLOYED_STATUSES):
                nodes[node_id] = tracking.forget_runs(nodes[node_id])
                changed_ids.add(node_id)
        return {node_id: replay(tracked) if node_id in changed_ids else tracked for node_id, tracked in nodes.items()}


def cache_required_tasks(reader_map: ReaderMap) -> FindTasks:
    """Return ``find_required_tasks`` for a reader map, with a cache: most nodes have the same keys and roles."""
    return cache(partial(find_required_tasks, reader_map))


def _count_keys(keys: Sequence[KeyDeployment]) -> DeploymentCounts:
    progress = DeploymentSummary({"": keys}).count(())
    waiting = [key for key in keys if key.state is DeploymentState.WAITING]
    return DeploymentCounts(
        synced=progress.synced,
        deployed=progress.deployed or 0,
        waiting=len(waiting),
        removed=sum(key.is_removed for key in waiting),
        unknown=sum(not key.is_known for key in keys),
    )


def _find_disabled_tasks(
    nailgun: NailgunClient,
    deployments: Sequence[Transaction],
    history: Iterable[TransactionRuns],
    nodes: Mapping[str, TrackedNode],
) -> set[str]:
    """Find out whether Fuel skipped a remaining task because its condition is false, and set ``enabled`` in ``nodes``.

    The proof comes from older transactions. Each task is looked up once per node, and stays enabled without proof.
    Returns the IDs of the nodes that have a newly disabled task.
    """
    unexplained = {
        (node_id, task)
        for entry in history
        for node_id, tracked in nodes.items()
        for result in tracked.results
        for task in result.remaining
        if task not in tracked.enabled
        and (run := entry.runs.get(node_id, {}).get(task))
        and run.status == TaskStatus.SKIPPED
    }
    for node_id, task in unexplained:
        nodes[node_id].enabled[task] = True
    changed_ids = set()
    for transaction in reversed(deployments[-_MAX_SEARCHED_TRANSACTIONS:]):
        if not unexplained:
            break
        node_ids = {node_id for node_id, _ in unexplained}
        entry = _fetch_runs(nailgun, transaction, node_ids, {task for _, task in unexplained})
        for node_id in node_ids:
            for task, is_enabled in entry.find_enabled_tasks(node_id).items():
                if (node_id, task) in unexplained and not is_enabled:
                    nodes[node_id].enabled[task] = False
                    changed_ids.add(node_id)
                unexplained.discard((node_id, task))
    return changed_ids


def _fetch_runs(
    nailgun: NailgunClient, transaction: Transaction, node_ids: Collection[str], tasks: Collection[str]
) -> TransactionRuns:
    runs: dict[str, dict[str, TaskRun]] = defaultdict(dict)
    for run in nailgun.get_task_runs(transaction, node_ids, {*tasks, *tracking.FULL_DEPLOYMENT_TASKS}):
        runs[run.node][run.task] = run
    return TransactionRuns(transaction, dict(runs))


def _find_position(transactions: Sequence[Transaction], stage: Stage | None) -> tuple[SyncPosition, bool]:
    """Return the position of a sync that has just ended, and whether no task can have run since its writes."""
    running = [entry for entry in transactions if entry.has_history and entry.is_running]
    if stage is None or not running:
        return SyncPosition(_get_newest_id(transactions)), not running
    # The later graphs of a transaction wait as "pending". Fuel 9.0 may also call the one that runs so.
    started = [entry for entry in running if entry.status == "running"]
    return SyncPosition((started[-1] if started else running[0]).id, stage), True


def _get_newest_id(transactions: Sequence[Transaction]) -> int:
    return max((transaction.id for transaction in transactions), default=0)


def _encode_node(tracked: TrackedNode) -> TrackedRow | None:
    if not tracked.results:
        return None
    return TrackedRow(zlib.compress(msgspec.json.encode(tracked, order="deterministic")), _count_keys(tracked.results))


def _decode_nodes(bodies: Mapping[str, bytes], node_type: type[NodeT]) -> dict[str, NodeT]:
    nodes = {}
    for node_id, body in bodies.items():
        try:
            nodes[node_id] = msgspec.json.decode(zlib.decompress(body), type=node_type)
        except (zlib.error, msgspec.DecodeError):
            _LOG.info("the deployment record of node %s is damaged", node_id)
    return nodes
