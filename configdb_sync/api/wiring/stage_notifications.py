"""Notify the Fuel UI when a Fuel deployment applies unverified changes to existing nodes.

A change is unverified if no rollout (``configdb-sync deploy``) has checked it.
"""

import logging
from collections.abc import Collection, Mapping
from pathlib import Path

from configdb_sync.api.wiring.override_access import open_view
from configdb_sync.api.wiring.rollout_findings import find_interrupted_batch
from configdb_sync.api.wiring.session import Session
from configdb_sync.api.wiring.sources import get_provider
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.deploy.journal import RolloutJournal
from configdb_sync.core.deploy.verify.health import HealthMonitor
from configdb_sync.core.deploy.verify.unverified_changes import (
    UnverifiedChangeChecker,
    describe_unverified_keys,
    list_unverified_keys,
)
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.operations.findings.notifications import format_heading

_LOG = logging.getLogger(__name__)


def announce_unverified_changes(
    session: Session, tracker: DeploymentTracker, source: str | Path, node_ids: Collection[str]
) -> None:
    """Notify the Fuel UI of the unverified changes on the nodes that a stage has synced.

    Each change is announced only once. The current state of the nodes' daemons is also recorded, as a baseline for the
    health check after the deployment. Raises ``BusError`` or ``StateError``.
    """
    journal = RolloutJournal(tracker.database, tracker.environment_id)
    open_batch = journal.load().changing_batch
    runs_tasks = open_batch is not None and not open_batch.batch.is_direct
    if runs_tasks and find_interrupted_batch(session, tracker.database, tracker.environment_id) is None:
        return  # This deployment is a batch of a rollout, which has its own checks.
    batch_ids = open_batch.batch.node_ids if open_batch else ()
    nodes = tracker.load()
    keys, unannounced = {}, {}
    for node_id in (nodes.keys() & node_ids).difference(batch_ids):
        node = nodes[node_id]
        if node_keys := list_unverified_keys(node):
            keys[node_id] = node_keys
            unannounced[node_id] = [
                key.key for key in node_keys if not node.unverified or key not in node.unverified.keys
            ]
    if any(unannounced.values()):
        _notify(session, tracker.environment_id, unannounced)
    if keys:
        health = HealthMonitor(get_provider(source).get_services(session), session.clock)
        UnverifiedChangeChecker(tracker, journal, health).record_baseline(keys)


def _notify(session: Session, environment_id: int, keys: Mapping[str, Collection[KeyPath]]) -> None:
    """Log and post the notification. A failure is only logged, so that the nodes are still checked."""
    try:
        with open_view(session, environment_id) as view:
            rule_set = view.read_rules()
            node_keys = [(node, key) for node in view.inventory.nodes for key in keys.get(node.id, ())]
            # The notification contains no values, so there is no need to scan the nodes' documents for secrets again.
            masker = view.storage.load_masker(view.base_masker, rule_set)
            text = describe_unverified_keys(node_keys, rule_set, masker)
        _LOG.warning("%s", text)
        if nailgun := session.connect_nailgun(fail_fast=True):
            with nailgun:
                heading = format_heading(environment_id, nailgun.get_cluster(environment_id).name)
                advice = f"Run `configdb-sync status --env {environment_id}` after the deployment."
                nailgun.notify(environment_id, f"{heading}: {text}. {advice}")
    except ConfigDBSyncError as error:
        _LOG.warning("cannot notify the Fuel UI: %s", error)
