"""Have the services of a node that Fuel has just installed read their options (U38).

Fuel writes an option that no manifest declares after it has started the service. On a node that is in use, only
``deploy`` may restart that service. A new node has no instances yet, so the last stage starts this. A new controller
already serves requests, so it waits for ``deploy``, which checks its peers first.

The same background job checks the deployed nodes that got an untried change. See ``verify.unverified_changes``.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from configdb_sync.basics.common.names import natural_sort_key
from configdb_sync.core.deploy.clusters import CONTROL_PLANE
from configdb_sync.core.deploy.execute.admission import block_untried, build_block_request, build_failure, index_digests
from configdb_sync.core.deploy.execute.service_restarts import ServiceSupervisor
from configdb_sync.core.deploy.journal import RolloutJournal
from configdb_sync.core.deploy.plan import Batch, NodeChanges
from configdb_sync.core.deploy.prepare.direct_or_tasks import find_key_obstacle
from configdb_sync.core.deploy.prepare.preflight_results import Replies, drop_keys, find_ignored_keys, list_questions
from configdb_sync.core.deploy.report import RolloutFailedError, ServiceStoppedError
from configdb_sync.core.deploy.verify.health import HealthMonitor
from configdb_sync.core.deploy.verify.unverified_changes import UntriedChecker
from configdb_sync.core.overrides.attempts import KeyDigests
from configdb_sync.core.overrides.editor import AttemptRequest
from configdb_sync.core.overrides.tracking.states import UntriedChange
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.fuel.nodes.option_facts import ENABLED_BACKENDS

_LOG = logging.getLogger(__name__)


@dataclass(frozen=True)
class NewNodeFinisher:
    """Restarts the services of new nodes, and records the result. ``change_attempts`` is as in ``RolloutTarget``."""

    tracker: DeploymentTracker
    journal: RolloutJournal
    services: ServiceSupervisor
    health: HealthMonitor
    change_attempts: Callable[[AttemptRequest], object]

    def check_untried(self, changes: Mapping[str, UntriedChange]) -> list[str]:
        """Check the deployed nodes to which Fuel has given untried changes, and return those that respond (U42).

        If a daemon crashes or has died, this blocks the change and raises ``ServiceStoppedError``. It restarts nothing.
        """
        checker = UntriedChecker(self.tracker, self.journal, self.health)
        if failure := block_untried(checker, changes, self.change_attempts):
            raise ServiceStoppedError(
                f"Fuel has deployed an untried change, which failed {failure.circumstances}",
                hint="`configdb-sync status` names the change. Correct it, and run `configdb-sync deploy`",
            )
        silent_ids = {node_id for node_id, change in self.tracker.list_untried().items() if not change.is_checked}
        return sorted(changes.keys() - silent_ids, key=natural_sort_key)

    def finish(self, nodes: Mapping[str, NodeChanges]) -> list[str]:
        """Take one node, and then the others. Return their IDs. Raises ``RolloutFailedError`` and ``BusError``."""
        nodes = self._drop_ignored_keys(nodes)
        keys = {
            node_id: tuple(key for key in changes.keys if not find_key_obstacle([key], changes.wanted_options))
            for node_id, changes in nodes.items()
            if not CONTROL_PLANE.includes(changes.node) and not changes.is_pending
        }
        batch = Batch({node_id: node_keys for node_id, node_keys in keys.items() if node_keys})
        failures = self.services.ensure_options(batch, nodes)
        for error in failures.values():
            _LOG.warning("%s", error)
        node_ids = sorted(batch.keys.keys() - failures.keys(), key=natural_sort_key)
        for group in (node_ids[:1], node_ids[1:]):
            if group:
                self._restart(batch.select(group))
        return node_ids

    def _drop_ignored_keys(self, nodes: Mapping[str, NodeChanges]) -> Mapping[str, NodeChanges]:
        """Leave out the keys without effect, as a plan does. Only for Cinder must the service be asked about that."""
        questions = {
            node_id: list_questions(changes)
            for node_id, changes in nodes.items()
            if any(option.resource_type == ENABLED_BACKENDS.resource_type for option in changes.wanted_options)
        }
        if not questions or self.services.surveyor is None:
            return nodes
        roles = {node_id: changes.node.roles for node_id, changes in nodes.items()}
        replies = Replies(questions, self.services.surveyor.survey(questions, roles))
        remaining = dict(nodes)
        for node_id in questions:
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
        stopped = self.health.find_stopped(baseline, batch.node_ids)
        entry = self.journal.load()
        down = {node_id: items for node_id, items in stopped.items() if isinstance(items, frozenset)}
        self.journal.replace_stopped(entry, {**entry.stopped_services, **down})
        if not errors:
            self.tracker.record_options(batch.select(batch.keys.keys() - stopped.keys()).keys, unread)
        if failure := build_failure(batch.node_ids, down, self.health.clock.now()):
            self.change_attempts(build_block_request(failure, self._select_suspects(batch.select(down)), down))
        if errors := [*self.health.describe_stopped(stopped), *errors]:
            raise errors[0]

    def _select_suspects(self, batch: Batch) -> KeyDigests:
        """Return the keys of failed nodes that are not deployed on any other node or, if there are none, all keys."""
        entries = (entry for keys in self.tracker.list_keys().values() for entry in keys)
        proven = {(entry.key, entry.deployed_digest) for entry in entries}
        suspects = {
            node_id: [key for key in keys if (key.path, key.digest) not in proven] or keys
            for node_id, keys in batch.keys.items()
        }
        return index_digests(suspects)
