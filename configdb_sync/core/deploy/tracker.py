"""Store the keys that are tracked on each node, and feed ``tracking`` the syncs and Nailgun's history (U34)."""

from __future__ import annotations

import dataclasses
import logging
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, TypeAlias

import msgspec
from msgspec.structs import replace

from configdb_sync.basics.common.interning import intern_value
from configdb_sync.basics.common.stages import STAGE_TASKS, Stage
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.deploy import tracking
from configdb_sync.core.deploy.journal import RolloutJournal
from configdb_sync.core.deploy.prepare.plan import Batch
from configdb_sync.core.deploy.tracking import NodeHistory, NodeKeys
from configdb_sync.core.overrides.ledger import KeyDigest
from configdb_sync.core.overrides.tracking.observations import NodeObservation
from configdb_sync.core.overrides.tracking.progress import DeploymentSummary, KeyProgress
from configdb_sync.core.overrides.tracking.stage_runs import StageRuns
from configdb_sync.core.overrides.tracking.states import (
    DeploymentState,
    KeyCheck,
    KeyDeployment,
    KeyState,
    OriginalLines,
    State,
)
from configdb_sync.fuel.nailgun.model import MASTER_UID
from configdb_sync.fuel.nailgun.roster import UNDEPLOYED_STATUSES
from configdb_sync.fuel.nailgun.transactions import TaskStatus, Transaction
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.tracked_nodes import DeploymentCounts, TrackedNodeStore, TrackedRow

if TYPE_CHECKING:
    from configdb_sync.fuel.nailgun.client import NailgunClient

Deployments: TypeAlias = Mapping[str, NodeKeys]
"""The tracked keys by node ID."""

_LOG = logging.getLogger(__name__)
_READY = "ready"
_FIRST_TASK, _LAST_TASK = "pre_hiera_config", "update_hosts"
"""The two ends of every node's graph. Fuel runs the first only if it runs everything: on a new or a forced node."""


class _TrackedNode(msgspec.Struct, frozen=True):
    """A node's row. ``is_restored`` means that it comes from a backup, and lacks the syncs since."""

    keys: NodeKeys = ()
    is_restored: bool = False
    check: KeyCheck = KeyCheck()

    @property
    def synced_keys(self) -> NodeKeys:
        """The listed keys whose tracked value is the one that the files should have."""
        outdated_keys = self.check.pending | self.check.untracked
        keys = () if self.check.is_missing or self.check.is_removed else self.keys
        return tuple(entry for entry in keys if entry.is_listed and entry.key not in outdated_keys)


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

    def list_keys(self) -> Deployments:
        """Return all tracked keys as of the last refresh. A damaged row counts as missing, so a sync replaces it."""
        return {node_id: node.keys for node_id, node in _decode_nodes(self.store.load()).items() if node.keys}

    def list_shown_keys(self) -> Deployments:
        """Like ``list_keys``, but omit the keys that lists do not show."""
        return {
            node_id: shown_keys
            for node_id, keys in self.list_keys().items()
            if (shown_keys := tuple(entry for entry in keys if entry.is_listed))
        }

    def list_checks(self) -> dict[str, KeyCheck]:
        """Return what the last sync or watch found, by node ID."""
        return {node_id: node.check for node_id, node in _decode_nodes(self.store.load()).items()}

    def summarize(self, unknown_reason: str | None = None) -> DeploymentSummary:
        """Return the synced keys as of the last refresh, and the numbers that the metrics have too."""
        nodes, counts = _decode_nodes(self.store.load()), self.store.count_keys()
        return DeploymentSummary(
            {node_id: keys for node_id, node in nodes.items() if (keys := node.synced_keys)},
            KeyProgress(counts.pending, counts.synced, None if unknown_reason or counts.unknown else counts.deployed),
            unknown_reason,
        )

    def record_checks(self, checks: Mapping[str, KeyCheck]) -> None:
        """Store what a sync or the watch has found on these nodes."""
        stored = self.list_checks()
        changed_ids = [node_id for node_id, check in checks.items() if check != stored.get(node_id, KeyCheck())]
        if changed_ids:
            self._update_nodes(changed_ids, lambda node_id, node: replace(node, check=checks[node_id]))

    def record_seen(self, seen_by_node: Mapping[str, frozenset[KeyDigest] | None]) -> None:
        """Store what the watch saw in the files of these nodes. See ``KeyCheck.seen``."""
        stored = self.list_checks()
        self.record_checks(
            {
                node_id: replace(stored.get(node_id, KeyCheck()), seen=seen, is_removed=False)
                for node_id, seen in seen_by_node.items()
            }
        )

    def record_pending(
        self, pending_by_node: Mapping[str, frozenset[KeyPath]], top_level_keys: Collection[str] | None
    ) -> None:
        """Store the pending keys after a change of the overrides, which affected only ``top_level_keys`` if given."""
        stored, checks = self.list_checks(), {}
        for node_id, pending in pending_by_node.items():
            old = stored.get(node_id, KeyCheck())
            unaffected = {key for key in old.pending if top_level_keys is not None and key[0] not in top_level_keys}
            checks[node_id] = replace(old, pending=pending | unaffected, untracked=old.untracked - pending)
        self.record_checks(checks)

    def record_states(self, states: Iterable[KeyState], missing_ids: Collection[str]) -> None:
        """Store which keys are pending or untracked. ``states`` must include all such keys of the environment."""
        # These already count as synced, with their deployment unknown.
        counted_keys = {
            (node_id, entry.key)
            for node_id, entries in self.list_shown_keys().items()
            for entry in entries
            if entry.state is DeploymentState.UNKNOWN
        }
        checks: dict[str, KeyCheck] = defaultdict(KeyCheck)
        for node_id, old in self.list_checks().items():
            checks[node_id] = KeyCheck(seen=old.seen, is_missing=node_id in missing_ids, is_removed=old.is_removed)
        for entry in states:
            check = checks[entry.node]
            if entry.state is State.PENDING:
                checks[entry.node] = replace(check, pending=check.pending | {entry.key})
            elif entry.deployment is DeploymentState.UNKNOWN and (entry.node, entry.key) not in counted_keys:
                checks[entry.node] = replace(check, untracked=check.untracked | {entry.key})
        self.record_checks(checks)

    def record_sync(self, observations: Collection[NodeObservation], stage: Stage | None, since: int | None) -> None:
        """Store what a sync has left in the files. See ``tracking.add_sync`` for ``since``."""
        by_node = {observation.node_id: observation for observation in observations}
        self._update(by_node, lambda node_id, keys: tracking.add_sync(keys, by_node[node_id], stage, since))

    def select_covered(self, batch: Batch, transaction_id: int) -> Batch:
        """Return a batch without the keys that were synced again after its transaction had begun."""
        tracked, keys = self.list_keys(), {}
        for node_id, changes in batch.keys.items():
            late_paths = {entry.key for entry in tracked.get(node_id, ()) if (entry.since or 0) > transaction_id}
            keys[node_id] = tuple(change for change in changes if change.path not in late_paths)
        return dataclasses.replace(batch, keys=keys)

    def record_batch(
        self, batch: Batch, transaction_id: int, healthy_ids: Collection[str], unread: Mapping[str, Collection[str]]
    ) -> None:
        """Store the outcome of a transaction of ``deploy``, which has succeeded on ``healthy_ids``.

        ``unread`` has, by node ID, the resource types whose options a service has yet to read.
        """
        self._update(
            batch.node_ids,
            lambda node_id, keys: tracking.apply_batch(
                keys,
                transaction_id,
                batch.keys[node_id] if node_id in healthy_ids else (),
                unread.get(node_id, ()),
            ),
        )

    def record_options(self, batch: Batch, unread: Mapping[str, Collection[str]]) -> None:
        """Store that a batch's options were seen in the files of healthy nodes. See ``record_batch``."""
        self._update(
            batch.node_ids,
            lambda node_id, keys: tracking.apply_options(keys, batch.keys[node_id], unread.get(node_id, ())),
        )

    def record_settled(self, batch: Batch) -> None:
        """Store that the daemons were seen to run with a batch's options, although nothing was written."""
        self._update(batch.node_ids, lambda node_id, keys: tracking.mark_deployed(keys, batch.keys[node_id]))

    def record_written(self, batch: Batch) -> None:
        """Store that a direct batch will not be rolled back, so that its original lines are now only in copies."""
        self._update(batch.node_ids, lambda node_id, keys: tracking.note_written(keys, batch.keys[node_id]))

    def record_lines(self, batch: Batch, location: OriginalLines) -> None:
        """Store where the original lines of a batch's keys are now, for the keys of which that was known."""

        def update(node_id: str, keys: NodeKeys) -> NodeKeys:
            paths = {key.path for key in batch.keys[node_id]}
            return tuple(
                replace(entry, original_lines=location) if entry.original_lines and entry.key in paths else entry
                for entry in keys
            )

        self._update(batch.node_ids, update)

    def pop_new_nodes(self) -> list[str]:
        """Return the nodes with options that were synced for their first deployment, and note that it is over."""
        node_ids = [node_id for node_id, keys in self.list_keys().items() if any(entry.is_initial for entry in keys)]
        if node_ids:
            self._update(node_ids, lambda _, keys: tuple(replace(entry, is_initial=False) for entry in keys))
        return node_ids

    def mark_undeployed(self, lost: Collection[tuple[str, KeyPath, str]]) -> None:
        """Note that nodes no longer use some overrides, each given as node ID, key and ``KeyDeployment.digest``."""
        self._update(
            {node_id for node_id, _, _ in lost},
            lambda node_id, keys: tuple(
                tracking.reset_key(entry, entry.since) if (node_id, entry.key, entry.digest) in lost else entry
                for entry in keys
            ),
        )

    def mark_unknown(self) -> None:
        """Note that a refresh was impossible, so that Fuel may have deployed any key that was waiting."""
        self._update(
            self.list_keys(),
            lambda _, keys: tuple(
                replace(entry, state=DeploymentState.UNKNOWN) if entry.state.is_outstanding else entry for entry in keys
            ),
        )

    def mark_restored(self) -> None:
        """Note that the rows come from a backup."""
        self.store.save_count_stamp(None)
        self._update_nodes(self.store.load(), _mark_restored)

    def refresh(self, nailgun: NailgunClient) -> None:
        """Apply Fuel's new transactions, and store the keys."""
        bodies = self.store.load()
        nodes = self.fetch_current_keys(nailgun, bodies)
        checks = {
            node_id: node.check if node_id in nodes else KeyCheck(is_removed=True)
            for node_id, node in _decode_nodes(bodies).items()
        }
        rows = {
            node_id: _encode_node(_TrackedNode(nodes.get(node_id, ()), check=checks.get(node_id, KeyCheck())))
            for node_id in bodies
        }
        if any(row is None or row.body != bodies[node_id] for node_id, row in rows.items()):
            # A row that a sync has changed meanwhile is left to the next refresh.
            self.store.update(
                lambda current: {
                    node_id: row for node_id, row in rows.items() if current.get(node_id) == bodies[node_id]
                }
            )

    def fetch_current_keys(self, nailgun: NailgunClient, bodies: Mapping[str, bytes] | None = None) -> Deployments:
        """Like ``refresh``, but return the keys instead. ``bodies`` are the rows, if the caller has loaded them."""
        stored_nodes = _decode_nodes(self.store.load() if bodies is None else bodies)
        if not stored_nodes:
            return {}
        transactions = nailgun.list_transactions(self.environment_id)
        next_id = get_next_id(transactions)
        deployment_ids = [transaction.id for transaction in transactions if transaction.is_real_deployment]
        nodes = {node_id: node.keys for node_id, node in stored_nodes.items()}
        for node_id, node in stored_nodes.items():
            if node.is_restored:
                nodes[node_id] = tracking.discard_after_restore(node.keys, deployment_ids, next_id)
        # The list of nodes is large, and no node is removed or reinstalled without a transaction.
        entries = (entry for node in stored_nodes.values() for entry in node.keys)
        if any(entry.since != next_id or tracking.awaits_readiness(entry) for entry in entries):
            statuses = {node.uid: node.status for node in nailgun.list_nodes(self.environment_id)}
            nodes = _apply_node_statuses(nodes, statuses, next_id)
        histories = self._fetch_histories(nailgun, transactions, nodes)
        return {node_id: tracking.apply_history(keys, histories[node_id]) for node_id, keys in nodes.items()}

    def _fetch_histories(
        self, nailgun: NailgunClient, transactions: Sequence[Transaction], nodes: Deployments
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
        14           a running batch of ``deploy`` on node 4  ``batch_id`` and ``unsettled_id``
        ===========  =======================================  ==================================
        """
        next_id = get_next_id(transactions)
        deployments = [transaction for transaction in transactions if transaction.is_real_deployment]
        own, own_node_ids = self._find_own_transaction(deployments)
        # Even once our own transaction has ended, it is `deploy` that decides, after a look at the services.
        unsettled_ids = [transaction.id for transaction in deployments if transaction.is_running or transaction is own]
        histories = dict.fromkeys(nodes, NodeHistory(next_id, min(unsettled_ids, default=next_id)))
        for node_id, task_ids in _fetch_task_ids(nailgun, deployments, nodes, next_id).items():
            histories[node_id] = histories[node_id]._replace(task_ids=task_ids)

        first_ids = _find_first_unexamined_ids(nodes, next_id, lambda entry: entry.state.is_outstanding)
        stage_runs = StageRuns.load(self.database, self.environment_id) if first_ids else StageRuns(())
        for transaction in deployments:
            node_ids = {node_id for node_id, first_id in first_ids.items() if first_id <= transaction.id}
            if not node_ids or (transaction is own and not transaction.is_running):
                continue
            if transaction is own:
                for node_id in node_ids.intersection(own_node_ids):
                    histories[node_id] = histories[node_id]._replace(batch_id=transaction.id)
            elif transaction.is_running:
                for node_id in _find_completely_deployed(nailgun, transaction, node_ids):
                    histories[node_id] = histories[node_id]._replace(running_id=transaction.id)
            elif transaction.has_succeeded and set(stage_runs.list_absent(transaction.id)) <= {Stage.POST}:
                for node_id in _find_completely_deployed(nailgun, transaction, node_ids):
                    histories[node_id] = histories[node_id]._replace(completed_id=transaction.id)
        return histories

    def _find_own_transaction(self, deployments: Sequence[Transaction]) -> tuple[Transaction | None, list[str]]:
        """Return the transaction of the open batch of ``deploy``, if there is one, and that batch's nodes."""
        request = RolloutJournal(self.database, self.environment_id).load().open_transaction
        if request is None:
            return None, []
        # The journal's own ID will not do. It may be missing, and from Fuel 9.1 on it is that of a parent.
        later = (transaction for transaction in deployments if transaction.id > request.previous_id)
        return next(later, None), request.batch.node_ids

    def _update(self, node_ids: Collection[str], update: Callable[[str, NodeKeys], NodeKeys]) -> None:
        self._update_nodes(node_ids, lambda node_id, node: replace(node, keys=update(node_id, node.keys)))

    def _update_nodes(self, node_ids: Collection[str], update: Callable[[str, _TrackedNode], _TrackedNode]) -> None:
        def update_rows(bodies: Mapping[str, bytes]) -> dict[str, TrackedRow | None]:
            stored_nodes = _decode_nodes({node_id: bodies[node_id] for node_id in node_ids if node_id in bodies})
            nodes = {node_id: stored_nodes.get(node_id, _TrackedNode()) for node_id in node_ids}
            return {node_id: _encode_node(update(node_id, node)) for node_id, node in nodes.items()}

        self.store.update(update_rows)


def get_next_id(transactions: Sequence[Transaction]) -> int:
    """Return the lowest ID that a new transaction can get."""
    return max((transaction.id for transaction in transactions), default=0) + 1


def find_first_usable_id(transactions: Sequence[Transaction], stage: Stage | None) -> int:
    """Return the first transaction whose tasks all run after a sync that has just ended.

    Only the stage ``pre`` precedes ``globals``, so only it can count for the transaction that runs it.
    """
    running_id = find_running_id(transactions) if stage is Stage.PRE else 0
    return running_id or get_next_id(transactions)


def find_running_id(transactions: Sequence[Transaction]) -> int:
    """Return the transaction whose tasks are running now, or 0."""
    running = [entry.id for entry in transactions if entry.has_history and entry.is_running]
    # The later graphs of a transaction wait as "pending". Fuel 9.0 may also call the one that runs so.
    started = [entry.id for entry in transactions if entry.id in running and entry.status == "running"]
    return started[-1] if started else next(iter(running), 0)


def _find_first_unexamined_ids(
    nodes: Deployments, next_id: int, is_open: Callable[[KeyDeployment], bool]
) -> dict[str, int]:
    """Return the first transaction that could change a key that ``is_open``, by ID of the nodes that have one."""
    first_ids = {}
    for node_id, keys in nodes.items():
        if open_keys := list(filter(is_open, keys)):
            first_ids[node_id] = min(entry.since or next_id for entry in open_keys)
    return first_ids


def _fetch_task_ids(
    nailgun: NailgunClient, deployments: Sequence[Transaction], nodes: Deployments, next_id: int
) -> dict[str, dict[str, int]]:
    """Return ``NodeHistory.task_ids`` by node ID."""
    first_ids = _find_first_unexamined_ids(nodes, next_id, tracking.depends_on_tasks)
    task_ids: dict[str, dict[str, int]] = defaultdict(dict)
    for transaction in deployments:
        node_ids = {node_id for node_id, first_id in first_ids.items() if first_id <= transaction.id}
        # A node's whole history has some hundred rows, and a few of them usually give the answer.
        for tasks in (tracking.NOTED_TASKS, None):
            for run in nailgun.get_task_runs(transaction, node_ids, tasks) if node_ids else ():
                if run.status != TaskStatus.SKIPPED:
                    task_ids[run.node][run.task] = transaction.id
                    node_ids.discard(run.node)
    return task_ids


def _mark_restored(_node_id: str, node: _TrackedNode) -> _TrackedNode:
    """Return a row from a backup. An override that repeated Fuel's value then may have had another one since."""
    return _TrackedNode(tuple(replace(entry, fuel_digest=None) for entry in node.keys), is_restored=True)


def _apply_node_statuses(nodes: Deployments, statuses: Mapping[str, str], next_id: int) -> dict[str, NodeKeys]:
    """Drop the nodes that Nailgun no longer has. On one that is being installed again, no key is deployed."""
    remaining = {
        node_id: tracking.apply_readiness(keys, is_ready=statuses[node_id] == _READY)
        for node_id, keys in nodes.items()
        if node_id in statuses
    }
    for node_id, keys in remaining.items():
        if statuses[node_id] in UNDEPLOYED_STATUSES:
            remaining[node_id] = tuple(
                entry if entry.state.is_outstanding else tracking.reset_key(entry, next_id) for entry in keys
            )
    return remaining


def _find_completely_deployed(nailgun: NailgunClient, transaction: Transaction, node_ids: set[str]) -> Iterator[str]:
    """Yield the nodes on which a transaction has run all tasks with the overrides in place, or is about to."""
    node_tasks = [_FIRST_TASK] if transaction.is_running else [_FIRST_TASK, _LAST_TASK]
    stage_tasks = [] if transaction.is_running else [STAGE_TASKS[Stage.PRE], STAGE_TASKS[Stage.MAIN]]
    runs = nailgun.get_task_runs(transaction, [*node_ids, MASTER_UID], [*node_tasks, *stage_tasks])
    ready = {(run.node, run.task) for run in runs if run.status == TaskStatus.READY}
    if all((MASTER_UID, task) in ready for task in stage_tasks):
        yield from (node_id for node_id in node_ids if all((node_id, task) in ready for task in node_tasks))


def _encode_node(node: _TrackedNode) -> TrackedRow | None:
    if not node.keys and node.check in {KeyCheck(), KeyCheck(is_missing=True)}:
        return None
    counts = Counter(entry.state for entry in node.synced_keys)
    counts[DeploymentState.UNKNOWN] += len(node.check.untracked)
    deployed = counts[DeploymentState.DEPLOYED]
    return TrackedRow(
        msgspec.json.encode(node, order="deterministic"),
        DeploymentCounts(
            pending=len(node.check.pending),
            synced=counts.total() - deployed,
            deployed=deployed,
            waiting=counts[DeploymentState.WAITING],
            removed=sum(entry.is_removed and entry.state is DeploymentState.WAITING for entry in node.synced_keys),
            unknown=counts[DeploymentState.UNKNOWN] + sum(not entry.is_listed for entry in node.keys),
        ),
    )


def _decode_nodes(bodies: Mapping[str, bytes]) -> dict[str, _TrackedNode]:
    nodes = {}
    for node_id, body in bodies.items():
        try:
            node = msgspec.json.decode(body, type=_TrackedNode)
            nodes[node_id] = replace(node, keys=tuple(map(intern_value, node.keys)), check=intern_value(node.check))
        except (msgspec.DecodeError, UnicodeDecodeError):
            _LOG.info("the tracked keys of node %s are damaged", node_id)
    return nodes
