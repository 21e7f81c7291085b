"""Restart the services on newly installed nodes, so that they read their overridden options.

If no Puppet manifest declares an option, Fuel writes it only after starting the service, so a restart is required.

The ``post`` stage starts a background job that performs the restart. This is safe outside a rollout, because new nodes
do not host instances yet.

The job skips new controllers, which already serve requests. Their services are restarted by ``deploy``, which checks
the other controllers first.

The same job checks existing nodes on which Fuel deployed a change outside a rollout. See ``verify.unverified_changes``.
"""

import logging
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass

from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.core.deploy.clusters import CONTROL_PLANE
from configdb_sync.core.deploy.execute.admission import (
    build_failure,
    build_failure_request,
    hold_failed_unverified,
    index_digests,
)
from configdb_sync.core.deploy.execute.service_restarts import ServiceSupervisor
from configdb_sync.core.deploy.execute.shared_steps import list_outages
from configdb_sync.core.deploy.journal import RolloutJournal
from configdb_sync.core.deploy.plan import Batch, NodeChanges
from configdb_sync.core.deploy.prepare.direct_or_tasks import find_key_obstacle
from configdb_sync.core.deploy.prepare.preflight_results import (
    Replies,
    drop_keys,
    find_ignored_keys,
    list_option_queries,
)
from configdb_sync.core.deploy.report import RolloutFailedError, ServiceStoppedError
from configdb_sync.core.deploy.verify.health import HealthMonitor
from configdb_sync.core.deploy.verify.unverified_changes import UnverifiedChangeChecker
from configdb_sync.core.overrides.plan.hold_editor import KeyDigests
from configdb_sync.core.overrides.plan.request import HoldRequest
from configdb_sync.core.overrides.tracking.states import UnverifiedChange
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.fuel.nodes.option_facts import ENABLED_BACKENDS

_LOG = logging.getLogger(__name__)


@dataclass(frozen=True)
class NewNodeFinisher:
    """Restarts the services on new nodes, and records the result.

    The ``change_holds`` callback updates the holds, as in ``RolloutTarget``.
    """

    tracker: DeploymentTracker
    journal: RolloutJournal
    services: ServiceSupervisor
    health: HealthMonitor
    change_holds: Callable[[HoldRequest], object]

    def check_unverified(self, changes: Mapping[str, UnverifiedChange]) -> list[str]:
        """Check the existing nodes on which Fuel deployed changes outside a rollout.

        Returns the IDs of the nodes that responded. If a daemon is crashing or has stopped, this method holds the
        change and raises ``ServiceStoppedError``. No service is restarted.
        """
        checker = UnverifiedChangeChecker(self.tracker, self.journal, self.health)
        if failure := hold_failed_unverified(checker, changes, self.change_holds):
            raise ServiceStoppedError(
                f"Fuel deployed a change outside a rollout, and the change failed {failure.circumstances}",
                hint="`configdb-sync status` shows the change. Correct it, and run `configdb-sync deploy`",
            )
        return sorted(changes.keys() - self.tracker.list_unchecked().keys(), key=natural_sort_key)

    def finish(self, nodes: Mapping[str, NodeChanges]) -> list[str]:
        """Write the service options on new nodes, and restart their services.

        The services are restarted on one node first, and then on all remaining nodes.

        Returns the IDs of the processed nodes. Raises ``RolloutFailedError`` or ``BusError``.
        """
        nodes = self._drop_ignored_keys(nodes)
        keys = {
            node_id: tuple(key for key in changes.keys if not find_key_obstacle([key], changes.desired_options))
            for node_id, changes in nodes.items()
            if not CONTROL_PLANE.includes(changes.node) and not changes.is_pending
        }
        batch = Batch({node_id: node_keys for node_id, node_keys in keys.items() if node_keys}, is_direct=True)
        failures = self.services.ensure_options(batch, nodes)
        for error in failures.values():
            _LOG.warning("%s", error)
        node_ids = sorted(batch.keys.keys() - failures.keys(), key=natural_sort_key)
        for group in (node_ids[:1], node_ids[1:]):
            if group:
                self._restart(batch.select(group))
        return node_ids

    def _drop_ignored_keys(self, nodes: Mapping[str, NodeChanges]) -> Mapping[str, NodeChanges]:
        """Remove the keys that would have no effect. Only nodes with Cinder options need to be queried for this."""
        queries = {
            node_id: list_option_queries(changes)
            for node_id, changes in nodes.items()
            if any(option.resource_type == ENABLED_BACKENDS.resource_type for option in changes.desired_options)
        }
        if not queries or self.services.inspector is None:
            return nodes
        roles = {node_id: changes.node.roles for node_id, changes in nodes.items()}
        replies = Replies(queries, self.services.inspector.inspect_options(queries, roles))
        remaining = dict(nodes)
        for node_id in queries:
            ignored_keys = find_ignored_keys(nodes[node_id], replies.get_facts(node_id))
            remaining[node_id] = drop_keys(nodes[node_id], ignored_keys)
        return remaining

    def _restart(self, batch: Batch) -> None:
        baseline = self.health.take_baseline(batch.node_ids, {})
        errors: list[RolloutFailedError] = []
        try:
            unread = self.services.reload_options(batch)
        except RolloutFailedError as error:
            errors.append(error)
        stopped = self.health.find_stopped(baseline, batch.node_ids, applied=None if errors else batch)
        entry = self.journal.load()
        down = {node_id: items for node_id, items in stopped.items() if isinstance(items, frozenset)}
        outages = list_outages(baseline, down)
        self.journal.replace_stopped(entry, {**entry.stopped_services, **outages})
        if not errors:
            self.tracker.record_options(batch.select(batch.keys.keys() - stopped.keys()).keys, unread)
        if failure := build_failure(batch.node_ids, down, self.health.clock.now()):
            self.change_holds(build_failure_request(failure, self._select_suspects(batch.select(down), outages), down))
        if errors := [*self.health.describe_stopped(stopped, batch), *errors]:
            raise errors[0]

    def _select_suspects(self, batch: Batch, outage_ids: Collection[str]) -> KeyDigests:
        """Return the keys that probably caused the failure on each node of the batch.

        Values that are already deployed on another node are excluded. If that would exclude all of a node's keys, all
        of them are returned, provided that the restart broke something that had worked (``outage_ids``).
        """
        entries = (entry for keys in self.tracker.list_keys().values() for entry in keys)
        proven = {(entry.key, entry.deployed_digest) for entry in entries}
        suspects = {
            node_id: [key for key in keys if (key.path, key.digest) not in proven]
            or (keys if node_id in outage_ids else ())
            for node_id, keys in batch.keys.items()
        }
        return index_digests(suspects)
