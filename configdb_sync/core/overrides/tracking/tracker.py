"""Record and query the deployment state of an environment's overridden keys."""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime

from msgspec.structs import replace

from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.core.overrides.model.ledger import KeyDigest
from configdb_sync.core.overrides.render.rendering import Rendering
from configdb_sync.core.overrides.tracking import transitions
from configdb_sync.core.overrides.tracking.count_validity import CountValidity
from configdb_sync.core.overrides.tracking.deployed_overrides import decode_versions, select_needed
from configdb_sync.core.overrides.tracking.observations import ChangedNode, NodeObservation, observe_keys
from configdb_sync.core.overrides.tracking.progress import DeploymentSummary, KeyProgress
from configdb_sync.core.overrides.tracking.rows import LazyNodes, decode_node, decode_nodes, encode_node
from configdb_sync.core.overrides.tracking.states import (
    Deployments,
    DeploymentState,
    ExpiryForecast,
    InputDigest,
    KeyChange,
    KeyCheck,
    KeyState,
    NodeKeys,
    OriginalLines,
    State,
    TrackedNode,
    UnverifiedChange,
)
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.removed_nodes import RemovedNodeStore
from configdb_sync.infrastructure.store.tracked_nodes import TrackedNodeStore, TrackedRow
lazy from configdb_sync.core.overrides.tracking.fuel_history import FindBatchTransaction, FuelHistory
lazy from configdb_sync.fuel.nailgun.client import NailgunClient

_KNOWN_OUTSTANDING = (DeploymentState.WAITING, DeploymentState.RUNNING)

type BatchKeys = Mapping[str, Collection[KeyChange]]
"""The changed keys in a ``deploy`` batch, by node ID."""


@dataclass(frozen=True)
class DeploymentTracker:
    """Tracks which of an environment's overridden keys are deployed.

    All methods may raise ``StateError``. Methods with a ``nailgun`` argument may also raise Nailgun client errors. The
    environment lock is not required.
    """

    database: Database
    environment_id: int

    @property
    def store(self) -> TrackedNodeStore:
        """The database store for the environment's tracked nodes."""
        return TrackedNodeStore(self.database, self.environment_id)

    def load(self) -> dict[str, TrackedNode]:
        """Return the nodes by ID, as of the last refresh. Damaged rows are skipped, and the next sync replaces them."""
        return decode_nodes(self.store.load())

    def load_counted(self) -> dict[str, TrackedNode]:
        """Like ``load``, but without the removed and erased nodes."""
        uncounted_ids = self.store.load_uncounted_ids()
        return {node_id: node for node_id, node in self.load().items() if node_id not in uncounted_ids}

    def load_lazily(self) -> Mapping[str, TrackedNode]:
        """Like ``load``, for a caller that may need only a few nodes. A damaged row gives an empty node."""
        return LazyNodes(self.store.load())

    def list_keys(self) -> Deployments:
        """Return all tracked keys as of the last refresh."""
        return {node_id: node.keys for node_id, node in self.load().items() if node.keys}

    def is_current(self, client: ConfigDBClient, now: datetime) -> bool:
        """Return whether the stored key states still match ConfigDB.

        See ``count_validity``. Raises ``ConfigDBError``.
        """
        return CountValidity(self.store, client).is_current(now)

    def summarize(self, unknown_reason: str | None = None) -> DeploymentSummary:
        """Return the synced keys and the number of keys in each state, as of the last ``refresh``.

        The metrics report the same numbers.
        """
        nodes, counts = self.load_counted(), self.store.count_keys()
        return DeploymentSummary(
            {node_id: keys for node_id, node in nodes.items() if (keys := node.synced_keys)},
            KeyProgress(counts.pending, counts.synced, None if unknown_reason or counts.unknown else counts.deployed),
            unknown_reason,
            {node_id: keys for node_id, node in nodes.items() if (keys := node.unread_keys)},
        )

    def record_checks(self, checks: Mapping[str, KeyCheck]) -> None:
        """Store the key states that a sync or the watcher found, by node ID."""
        self._update_checks(
            checks, lambda node_id, node: node.check.mark_missing() if checks[node_id].is_missing else checks[node_id]
        )

    def record_seen(self, seen_by_node: Mapping[str, frozenset[KeyDigest] | None]) -> None:
        """Store the digests that the watcher found in the nodes' files. See ``KeyCheck.seen``."""
        self._update_checks(seen_by_node, lambda node_id, node: replace(node.check, seen=seen_by_node[node_id]))

    def record_change(self, nodes: Mapping[str, ChangedNode], top_level_keys: Collection[str] | None) -> None:
        """Store the nodes' states after an override change. If ``top_level_keys`` is given, other keys are kept."""

        def update(node_id: str, node: TrackedNode) -> TrackedNode:
            changed = nodes[node_id]
            check = node.check.replace_pending(changed.pending, top_level_keys)
            inputs, expiries = changed.inputs, changed.expiries
            if top_level_keys is not None:
                inputs |= {entry for entry in node.inputs if entry.key and entry.key[0] not in top_level_keys}
                expiries |= {entry for entry in node.expiries if entry.top_level_key not in top_level_keys}
            check = check.mark_missing() if changed.is_missing else check
            return replace(node, check=check, inputs=inputs, expiries=expiries)

        self._update_nodes(nodes, update)

    def record_inputs(self, inputs: Mapping[str, frozenset[InputDigest]]) -> None:
        """Store the digests that identify equivalent nodes (see ``equivalent_nodes``). Untracked nodes are skipped."""
        self._update_if_changed(inputs, lambda node_id, node: replace(node, inputs=inputs[node_id]))

    def record_expiries(self, expiries: Mapping[str, frozenset[ExpiryForecast]]) -> None:
        """Store the expiry forecasts by node ID."""
        self._update_if_changed(expiries, lambda node_id, node: replace(node, expiries=expiries[node_id]))

    def record_states(self, states: Iterable[KeyState], missing_ids: Collection[str], now: datetime) -> None:
        """Store which keys are pending, and which keys are in the nodes' files although this master recorded no sync.

        ``states`` must cover the whole environment, because both lists are replaced for every node. The exception is
        ``missing_ids``, the nodes that the last full sync did not find. ``now`` is the time that the states were
        computed for.
        """
        states_by_node = group_pairs((entry.node, entry) for entry in states)

        def update(node_id: str, node: TrackedNode) -> TrackedNode:
            later_expiries = frozenset(entry for entry in node.expiries if entry.time > now)
            if node_id in missing_ids:
                return replace(node, check=node.apply_expiries(now).check.mark_missing(), expiries=later_expiries)
            entries = states_by_node[node_id]
            pending = frozenset(entry.key for entry in entries if entry.state is State.PENDING)
            unknown = frozenset(entry.key for entry in entries if entry.deployment is DeploymentState.UNKNOWN)
            # These keys are already counted as synced with an unknown deployment state.
            counted = {entry.key for entry in node.listed_keys if entry.state is DeploymentState.UNKNOWN}
            sources = frozenset(
                (entry.key, name) for entry in entries if entry.key in pending for name in entry.data_sources
            )
            check = KeyCheck(pending, unknown - counted, node.check.seen, pending_sources=sources)
            return replace(node, check=check, expiries=later_expiries)

        self._update_if_changed({*states_by_node, *self.store.load()}, update)

    def record_sync(
        self,
        observations: Collection[NodeObservation],
        stage: Stage | None,
        since: int | None,
        unchanged_ids: Collection[str] = (),
    ) -> None:
        """Record the overrides that are in the nodes' files after a sync.

        ``unchanged_ids`` lists the nodes whose files have not changed since the previous sync. See
        ``transitions.add_sync`` for ``since``.
        """
        by_node = {observation.node_id: observation for observation in observations}
        # The `pre` stage runs after the current transaction has rewritten the files, so skip that transaction.
        unwatched_id = since and since + (stage is Stage.PRE)

        def add_sync(node_id: str, node: TrackedNode) -> TrackedNode:
            keys, is_new = node.keys, node.is_new and stage is not Stage.PRE
            if observation := by_node.get(node_id):
                keys = transitions.add_sync(node.keys, observation, stage, since)
                keys = transitions.mark_found_keys_as_read(node.keys, keys, observation)
                is_new |= observation.is_new
                node = replace(node, unverified=None, first_deployment_id=since) if observation.is_new else node
            return replace(node, keys=keys, is_new=is_new, unwatched_id=unwatched_id or node.first_unwatched_id)

        self._update_nodes({*by_node, *unchanged_ids}, add_sync)

    def delete_unused_versions(self) -> None:
        """Delete the stored overrides that no tracked key refers to. The caller must hold the environment lock."""
        if bodies := self.store.load_versions():
            needed = select_needed(decode_versions(bodies), self.load().values())
            self.store.delete_versions(bodies.keys() - needed)

    def select_covered(self, changes: BatchKeys, transaction_id: int) -> BatchKeys:
        """Return the keys of a batch that the batch's Fuel transaction can have deployed.

        A key that was synced again after the transaction started is excluded, because the tasks might have read its old
        value.
        """
        tracked, covered = self.list_keys(), {}
        for node_id, keys in changes.items():
            late_paths = {entry.key for entry in tracked.get(node_id, ()) if (entry.since or 0) > transaction_id}
            covered[node_id] = [key for key in keys if key.path not in late_paths]
        return covered

    def record_batch(self, changes: BatchKeys, transaction_id: int, unread: Mapping[str, Collection[str]]) -> None:
        """Record the result of a Fuel transaction that ``deploy`` started.

        Args:
            changes: The successfully deployed keys, by node ID. The entry for a failed node is empty.
            transaction_id: The Nailgun transaction ID.
            unread: The resource types whose new option values a service has not read yet, by node ID.
        """
        self._update(
            changes,
            lambda node_id, keys: transitions.apply_batch(
                keys, transaction_id, changes[node_id], unread.get(node_id, ())
            ),
        )

    def record_options(self, changes: BatchKeys, unread: Mapping[str, Collection[str]]) -> None:
        """Mark a batch's service options as deployed, after the nodes' files and health have been checked.

        ``unread`` lists, by node ID, the resource types (such as ``nova_config``) whose new values a service has not
        read yet. Options of these types remain undeployed.
        """
        self._update(
            changes, lambda node_id, keys: transitions.apply_options(keys, changes[node_id], unread.get(node_id, ()))
        )

    def record_already_deployed(self, changes: BatchKeys) -> None:
        """Mark a batch's options as deployed because the daemons already use them, although nothing was written."""
        self._update(changes, lambda node_id, keys: transitions.mark_deployed(keys, changes[node_id]))

    def record_written(self, changes: BatchKeys) -> None:
        """Record that a batch has written service options to the configuration files and will not roll them back.

        The lines that the batch replaced now exist only in the saved copies on the nodes.
        """
        self._update(changes, lambda node_id, keys: transitions.mark_options_written(keys, changes[node_id]))

    def record_lines(self, changes: BatchKeys, location: OriginalLines) -> None:
        """Record whether the original lines of a batch's options are still available, or were restored by a rollback.

        The original lines are an option's lines in the configuration file before it was first overridden. A key is
        skipped if Fuel or an earlier rollout might already have replaced them. See ``OriginalLines``.
        """
        self._update(changes, lambda node_id, keys: transitions.move_original_lines(keys, changes[node_id], location))

    def pop_new_nodes(self) -> list[str]:
        """Return the nodes that received service options during their first deployment.

        The ``is_initial`` flag of their keys is cleared, so each node is returned only once.
        """
        node_ids = [node_id for node_id, keys in self.list_keys().items() if any(entry.is_initial for entry in keys)]
        self._update(node_ids, lambda _, keys: tuple(replace(entry, is_initial=False) for entry in keys))
        return node_ids

    def list_new_ids(self) -> list[str]:
        """Return the IDs of the nodes that have overrides and were installed by Fuel's latest deployment."""
        return [node_id for node_id, node in self.load().items() if node.is_new]

    def list_unverified(self) -> dict[str, UnverifiedChange]:
        """Return the changes that Fuel applied to already deployed nodes outside of a rollout, by node ID."""
        return {node_id: node.unverified for node_id, node in self.load().items() if node.unverified}

    def list_unchecked(self) -> dict[str, UnverifiedChange]:
        """Return the unverified changes whose daemons have not been checked since Fuel applied them, by node ID."""
        return {node_id: change for node_id, change in self.list_unverified().items() if not change.is_checked}

    def record_unverified(self, changes: Mapping[str, UnverifiedChange | None]) -> None:
        """Store the changes that no rollout has verified, by node ID. None removes a node's entry."""
        self._update_if_changed(changes, lambda node_id, node: replace(node, unverified=changes[node_id]))

    def mark_undeployed(self, lost: Collection[tuple[str, KeyPath, str]]) -> None:
        """Mark overrides as no longer deployed. ``lost`` contains ``(node ID, key, KeyDeployment.digest)`` tuples."""
        self._update(
            {node_id for node_id, _, _ in lost},
            lambda node_id, keys: tuple(
                transitions.reset_key(entry, entry.since) if (node_id, entry.key, entry.digest) in lost else entry
                for entry in keys
            ),
        )

    def mark_unknown(self) -> None:
        """Set the deployment state of all undeployed keys to unknown.

        Call this method if Nailgun's history could not be read, because Fuel might have deployed the keys in the
        meantime.
        """
        nodes = self.list_keys().items()
        self._update(
            [node_id for node_id, keys in nodes if any(entry.state in _KNOWN_OUTSTANDING for entry in keys)],
            lambda _, keys: tuple(
                replace(entry, state=DeploymentState.UNKNOWN) if entry.state in _KNOWN_OUTSTANDING else entry
                for entry in keys
            ),
        )

    def mark_untracked(self, node_ids: Collection[str]) -> None:
        """Make the state of these nodes' keys unknown until their next sync, and discard the stored counts."""
        self.store.save_validity_marker(None)
        self._update(node_ids, lambda _, keys: tuple(map(transitions.mark_untracked, keys)))

    def mark_restored(self) -> None:
        """Mark all tracked nodes as restored from a backup."""
        self.store.save_validity_marker(None)
        self._update_nodes(self.store.load(), _mark_restored)

    def refresh(self, nailgun: NailgunClient, find_batch_transaction: FindBatchTransaction) -> None:
        """Update the stored keys from Fuel's new transactions, and remove nodes that Nailgun no longer lists."""
        bodies = self.store.load()
        stored = decode_nodes(bodies)
        current_keys = FuelHistory(nailgun, self.database, self.environment_id, find_batch_transaction).apply(stored)
        rows: dict[str, TrackedRow | None] = dict.fromkeys(bodies)
        for node_id, node in stored.items():
            if node_id in current_keys:
                keys, unwatched_id = current_keys[node_id], node.first_unwatched_id
                rows[node_id] = encode_node(replace(node, keys=keys, is_restored=False, unwatched_id=unwatched_id))
        RemovedNodeStore(self.database, self.environment_id).update(stored.keys() - current_keys.keys())
        if any(row is None or row.body != bodies[node_id] for node_id, row in rows.items()):
            # A row that a sync has changed meanwhile is left to the next refresh.
            self.store.update(
                rows,
                lambda current: {
                    node_id: row for node_id, row in rows.items() if current.get(node_id) == bodies[node_id]
                },
            )

    def fetch_current_keys(self, nailgun: NailgunClient, find_batch_transaction: FindBatchTransaction) -> Deployments:
        """Like ``refresh``, but return the updated keys instead of storing them."""
        return FuelHistory(nailgun, self.database, self.environment_id, find_batch_transaction).apply(self.load())

    def _update_checks(self, node_ids: Collection[str], build: Callable[[str, TrackedNode], KeyCheck]) -> None:
        self._update_if_changed(node_ids, lambda node_id, node: replace(node, check=build(node_id, node)))

    def _update_if_changed(self, node_ids: Collection[str], update: Callable[[str, TrackedNode], TrackedNode]) -> None:
        # Most calls change nothing, and need not wait for the database's other writers.
        nodes = _iter_nodes(self.store.load() if node_ids else {}, node_ids)
        changed_ids = [node_id for node_id, node in nodes if update(node_id, node) != node]
        self._update_nodes(changed_ids, update)

    def _update(self, node_ids: Collection[str], update: Callable[[str, NodeKeys], NodeKeys]) -> None:
        self._update_nodes(node_ids, lambda node_id, node: replace(node, keys=update(node_id, node.keys)))

    def _update_nodes(self, node_ids: Collection[str], update: Callable[[str, TrackedNode], TrackedNode]) -> None:
        def update_rows(bodies: Mapping[str, bytes]) -> dict[str, TrackedRow | None]:
            return {node_id: encode_node(update(node_id, node)) for node_id, node in _iter_nodes(bodies, node_ids)}

        if node_ids:
            self.store.update(node_ids, update_rows)


def predict_sync(keys: NodeKeys, rendering: Rendering, list_edited_keys: Callable[[], Collection[KeyPath]]) -> NodeKeys:
    """Return a node's keys as they would be after a sync. See ``observe_keys`` for ``list_edited_keys``."""
    paths, effective = {entry.key for entry in keys}, rendering.effective
    observed = observe_keys(rendering, effective, effective, paths, list_edited_keys=list_edited_keys)
    return transitions.add_sync(keys, NodeObservation(rendering.data.node.id, observed), stage=None, since=None)


def _iter_nodes(bodies: Mapping[str, bytes], node_ids: Iterable[str]) -> Iterator[tuple[str, TrackedNode]]:
    """Decode the nodes one at a time to save memory. A missing or damaged row yields an empty node."""
    for node_id in node_ids:
        yield node_id, decode_node(bodies, node_id) or TrackedNode()


def _mark_restored(_node_id: str, node: TrackedNode) -> TrackedNode:
    """Return a node that is marked as restored from a backup.

    ``fuel_digest`` is cleared, because an override that equaled Fuel's value may have changed after the backup.
    """
    keys = tuple(replace(entry, fuel_digest=None) for entry in node.keys)
    check = KeyCheck(node.check.pending, pending_sources=node.check.pending_sources)
    return TrackedNode(keys, is_restored=True, check=check, expiries=node.expiries)
