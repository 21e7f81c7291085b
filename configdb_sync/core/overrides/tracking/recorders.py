"""How a sync and a change of the overrides report to the tracker (U34).

Neither fails because tracking does. The stamp then stays behind, so that readers compute the states themselves.
"""

from __future__ import annotations

import logging
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple

from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.core.overrides.rendering import Rendering
from configdb_sync.core.overrides.tracking.count_validity import CountStamp
from configdb_sync.core.overrides.tracking.equivalent_nodes import digest_inputs
from configdb_sync.core.overrides.tracking.fuel_history import find_first_usable_id, find_wiped_nodes
from configdb_sync.core.overrides.tracking.observations import NodeObservation
from configdb_sync.core.overrides.tracking.pending import list_pending_keys
from configdb_sync.core.overrides.tracking.states import Deployments, InputDigest, KeyCheck, NodeKeys, TrackedNode
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.core.overrides.tracking.transitions import add_sync
from configdb_sync.errors import ConfigDBSyncError

if TYPE_CHECKING:
    from configdb_sync.fuel.nailgun.client import NailgunClient

_LOG = logging.getLogger(__name__)


@contextmanager
def log_tracking_errors() -> Iterator[None]:
    """Log any error instead of raising it, because tracking must not fail a sync."""
    try:
        yield
    except ConfigDBSyncError as error:
        _LOG.warning("cannot track which keys are deployed: %s", error)
    except Exception as error:
        # A stage's log is world-readable, and the message of an unexpected error may contain a secret.
        _LOG.warning("cannot track which keys are deployed: %s", type(error).__name__)


class ChangedNode(NamedTuple):
    """What a change has left on a node. ``is_tracked`` means that only the ``pending`` keys have another state."""

    pending: frozenset[KeyPath]
    inputs: frozenset[InputDigest]
    is_tracked: bool

    @classmethod
    def build(cls, rendering: Rendering, tracked: NodeKeys) -> ChangedNode:
        """Describe a node, given its stored rendering and its tracked keys."""
        pending, top_level_keys = list_pending_keys(rendering), rendering.data.keys
        synced = {
            (entry.key, entry.digest)
            for entry in tracked
            if not entry.is_removed and (top_level_keys is None or entry.key[0] in top_level_keys)
        }
        is_tracked = all(key in pending for key, _ in synced ^ rendering.digests.items())
        return cls(pending, digest_inputs(rendering, (entry.key for entry in tracked)), is_tracked)


@dataclass
class ChangeTracker:
    """Has the changes of one holder of the lock show in the counts at once."""

    tracker: DeploymentTracker
    is_complete: bool | None = None

    def record(self, nodes: Mapping[str, ChangedNode], keys: Collection[str] | None, is_complete: bool) -> None:
        """Store the nodes that were rendered for these top-level ``keys``, or for all.

        ``is_complete`` means that the change has reached all of its nodes.
        """
        was_complete, self.is_complete = self.is_complete is not False, False
        with log_tracking_errors():
            self.tracker.record_pending({node_id: node.pending for node_id, node in nodes.items()}, keys)
            self.tracker.record_inputs({node_id: node.inputs for node_id, node in nodes.items()}, keys)
            self.is_complete = was_complete and is_complete and all(node.is_tracked for node in nodes.values())

    @contextmanager
    def vouch_for_writes(self, client: ConfigDBClient, run_id: str) -> Iterator[None]:
        """Advance the stamp at the end, if something was recorded and that is all. Raises ``ConfigDBSyncError``."""
        stamp = CountStamp(self.tracker.store, client)
        stamp.discard_if_behind()
        yield
        if self.is_complete:
            with log_tracking_errors():
                stamp.advance(run_id)


@dataclass
class SyncTracker:
    """The ``KeyTracker`` of one sync. Its failures are only logged: the next sync finds the same differences again.

    ``nailgun`` should retry and be logged in already. Without its answer, the running deployment deploys no key.
    """

    tracker: DeploymentTracker
    client: ConfigDBClient
    run_id: str
    stage: Stage | None
    nailgun: NailgunClient | None

    def load_digests(self) -> Mapping[str, Mapping[KeyPath, str]]:
        """Return the digest that each tracked key should have, by node ID. A sync begins with this."""
        nodes: Deployments = {}
        with log_tracking_errors():
            if self.stage is Stage.PRE:
                # If an earlier deployment never reached its last stage, its new nodes may be in use by now.
                self.tracker.pop_new_nodes()
            nodes = self.tracker.list_keys()
        return {node_id: {entry.key: entry.digest for entry in keys} for node_id, keys in nodes.items()}

    def record(
        self, observations: Collection[NodeObservation], checks: Mapping[str, KeyCheck], is_complete: bool
    ) -> bool:
        """Store what is new. Nailgun is contacted only if an observation is, or by the stage ``pre``."""
        is_stored = False
        with log_tracking_errors():
            self.tracker.record_checks(checks)
            self._record_keys(observations, {node_id for node_id, check in checks.items() if not check.is_missing})
            self.tracker.record_inputs({entry.node_id: entry.inputs for entry in observations})
            if is_complete:
                CountStamp(self.tracker.store, self.client).advance(self.run_id)
            else:
                self.tracker.store.save_count_stamp(None)
            is_stored = True
        return is_stored  # noqa: RET504  # The context manager swallows errors.

    def _record_keys(self, observations: Collection[NodeObservation], seen_ids: Collection[str]) -> None:
        is_first_stage = self.stage is Stage.PRE
        nodes = self.tracker.load() if observations or is_first_stage else {}
        watched = {node_id: node for node_id, node in nodes.items() if is_first_stage and node_id in seen_ids}
        changed = [entry for entry in observations if entry.node_id in watched or self._is_news(entry, nodes)]
        if changed or watched:
            since, wiped_ids = self._ask_nailgun(watched)
            changed = [entry._replace(was_wiped=entry.node_id in wiped_ids) for entry in changed]
            self.tracker.record_sync(changed, self.stage, since, watched)

    def _is_news(self, observation: NodeObservation, nodes: Mapping[str, TrackedNode]) -> bool:
        keys = nodes.get(observation.node_id, TrackedNode()).keys
        # No transaction has the ID 0, so every key that the sync affects comes out different.
        return add_sync(keys, observation, self.stage, since=0) != keys

    def _ask_nailgun(self, nodes: Mapping[str, TrackedNode]) -> tuple[int | None, Collection[str]]:
        """Return the first transaction that can deploy what the sync wrote, and which of ``nodes`` may be wiped."""
        try:
            if self.nailgun is not None:
                transactions = self.nailgun.list_transactions(self.tracker.environment_id)
                wiped_ids = find_wiped_nodes(self.nailgun, transactions, nodes)
                return find_first_usable_id(transactions, self.stage), wiped_ids
        except ConfigDBSyncError as error:
            _LOG.warning("cannot read Nailgun's history, so only a later deployment can count for the keys: %s", error)
        return None, nodes
