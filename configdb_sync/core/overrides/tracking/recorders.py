"""Report the results of syncs and override changes to the deployment tracker.

A tracking error never makes the sync or the change fail. Instead, the stored numbers of pending, synced and deployed
keys are treated as outdated, and are recomputed when they are next needed. See ``count_validity``.
"""

import threading
from collections.abc import Collection, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from configdb_sync.basics.common.optional_steps import OptionalSteps, Step, log_errors
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.core.overrides.render.rendering import Rendering
from configdb_sync.core.overrides.tracking.count_validity import CountValidity
from configdb_sync.core.overrides.tracking.deployed_overrides import OverrideVersion, list_versions
from configdb_sync.core.overrides.tracking.observations import ChangedNode, NodeObservation
from configdb_sync.core.overrides.tracking.states import KeyCheck, TrackedNode
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.core.overrides.tracking.transitions import add_sync
lazy from configdb_sync.core.overrides.tracking.fuel_history import (
    find_first_usable_id,
    find_nodes_awaiting_main_stage,
    find_wiped_nodes,
)
lazy from configdb_sync.fuel.nailgun.transactions import find_running_id

if TYPE_CHECKING:
    from configdb_sync.fuel.nailgun.client import NailgunClient


def log_tracking_errors() -> AbstractContextManager[None]:
    """Log any error instead of raising it. This is for commands; a sync also stores its failures as a finding."""
    return OptionalSteps().attempt(Step.TRACKING)


@dataclass
class ChangeTracker:
    """Updates the stored numbers of pending, synced and deployed keys as soon as overrides change.

    Create a new instance each time the environment lock is acquired.
    """

    tracker: DeploymentTracker
    is_complete: bool | None = None

    def record(self, nodes: Mapping[str, ChangedNode], keys: Collection[str] | None, is_complete: bool) -> None:
        """Store each rendered node's pending keys, and the digests that are used to find equivalent nodes.

        ``keys`` contains the top-level keys that were rendered, or is None for all keys. ``is_complete`` is true if
        every affected node was rendered successfully.
        """
        was_complete, self.is_complete = self.is_complete is not False, False
        with log_tracking_errors():
            self.tracker.record_change(nodes, keys)
            self.is_complete = was_complete and is_complete and all(node.is_tracked for node in nodes.values())

    @contextmanager
    def keep_counts_valid(self, client: ConfigDBClient, run_id: str, *, is_new_run: bool) -> Iterator[None]:
        """Return a context manager that marks the stored key states as up to date on exit.

        The states are marked only if ``record`` has stored every override change that was made in the ``with`` block.
        ``is_new_run`` promises that ``run_id`` has no earlier writes. Raises ``ConfigDBSyncError``.
        """
        validity = CountValidity(self.tracker.store, client)
        if not is_new_run:
            validity.discard_if_behind()
        yield
        if self.is_complete:
            with log_tracking_errors():
                validity.advance(run_id)


@dataclass
class SyncTracker:
    """Reports the results of one sync to the deployment tracker. Its methods may raise ``ConfigDBSyncError``.

    The ``nailgun`` client is used to find out which Fuel deployment can deploy the synced keys. If that query fails,
    only a later deployment can mark them as deployed, not the one that is running. The client should therefore already
    be authenticated and should retry failed requests.
    """

    tracker: DeploymentTracker
    client: ConfigDBClient
    run_id: str
    stage: Stage | None
    nailgun: NailgunClient | None
    _saved_versions: set[OverrideVersion] = field(default_factory=set, init=False)
    _lock: threading.Lock = field(default_factory=threading.Lock, init=False)

    def load_digests(self) -> Mapping[str, Mapping[KeyPath, str]]:
        """Return the expected digest of each tracked key, by node ID. A sync calls this method first."""
        if self.stage is Stage.PRE:
            # If an earlier deployment never reached its last stage, its new nodes may be in use by now.
            self.tracker.pop_new_nodes()
        nodes = self.tracker.list_keys()
        return {node_id: {entry.key: entry.digest for entry in keys} for node_id, keys in nodes.items()}

    def save_overrides(self, rendering: Rendering) -> None:
        """Store the versions of a node's overrides, unless this sync has stored them for another node.

        A sync calls this method from several threads, each time before it writes a node's files.
        """
        versions = list_versions(rendering)
        with self._lock:
            new_versions = [version for version in versions if version not in self._saved_versions]
            self.tracker.store.add_versions([version.encode() for version in new_versions])
            self._saved_versions.update(new_versions)

    def record(
        self, observations: Collection[NodeObservation], checks: Mapping[str, KeyCheck], is_complete: bool
    ) -> None:
        """Store the results of the sync. Nailgun is contacted only if a key has changed, or in the ``pre`` stage.

        ``checks`` is keyed by node ID. ``is_complete`` is true if the arguments reflect all of the sync's writes to
        ConfigDB.
        """
        self.tracker.record_checks(checks)
        self._record_keys(observations, {node_id for node_id, check in checks.items() if not check.is_missing})
        self.tracker.record_inputs({entry.node_id: entry.inputs for entry in observations})
        self.tracker.record_expiries({entry.node_id: entry.expiries for entry in observations})
        if observations:
            self.tracker.delete_unused_versions()
        if is_complete:
            CountValidity(self.tracker.store, self.client).advance(self.run_id)
        else:
            self.tracker.store.save_validity_marker(None)

    def mark_untracked(self, node_ids: Collection[str]) -> None:
        """Record that the sync wrote files on these nodes, but could not track their keys."""
        self.tracker.mark_untracked(node_ids)

    def _record_keys(self, observations: Collection[NodeObservation], seen_ids: Collection[str]) -> None:
        is_first_stage = self.stage is Stage.PRE
        nodes = self.tracker.load() if observations or is_first_stage else {}
        watched = {node_id: node for node_id, node in nodes.items() if is_first_stage and node_id in seen_ids}
        changed = [entry for entry in observations if entry.node_id in watched or self._has_changes(entry, nodes)]
        if changed or watched:
            restored = {
                entry.node_id: nodes.get(entry.node_id, TrackedNode()) for entry in changed if entry.restored_keys
            }
            since, running_id, wiped_ids, awaiting_ids = self._query_nailgun(
                watched, restored if self.stage is None else {}
            )
            changed = [
                entry._replace(
                    was_wiped=entry.node_id in wiped_ids,
                    awaits_main_stage=entry.node_id in awaiting_ids,
                    running_id=running_id,
                )
                for entry in changed
            ]
            self.tracker.record_sync(changed, self.stage, since, watched)

    def _has_changes(self, observation: NodeObservation, nodes: Mapping[str, TrackedNode]) -> bool:
        keys = nodes.get(observation.node_id, TrackedNode()).keys
        # Use 0, which is never a real transaction ID, so that every key that the sync affects compares as changed.
        return add_sync(keys, observation, self.stage, since=0) != keys

    def _query_nailgun(
        self, watched: Mapping[str, TrackedNode], restored: Mapping[str, TrackedNode]
    ) -> tuple[int | None, int, Collection[str], Collection[str]]:
        """Query Nailgun's deployment history.

        Returns:
            The ID of the first transaction that can deploy the synced values, or None if it is unknown;
                ``NodeObservation.running_id``; the ``watched`` nodes whose files Fuel may have rewritten since their
                last sync; and the ``restored`` nodes whose last deployment ended before the ``main`` stage.
        """
        with log_errors("cannot read Nailgun's history, so the keys show as deployed only after a later deployment"):
            if self.nailgun is not None:
                transactions = self.nailgun.list_transactions(self.tracker.environment_id)
                wiped_ids = find_wiped_nodes(self.nailgun, transactions, watched)
                awaiting_ids = find_nodes_awaiting_main_stage(self.nailgun, transactions, restored)
                running_id = find_running_id(transactions) if self.stage is Stage.MAIN else 0
                return find_first_usable_id(transactions, self.stage), running_id, wiped_ids, awaiting_ids
        return None, 0, watched, ()
