"""Keep the rollout history up to date in the stages, after a deployment and in ``watch``."""

import logging
import socket
from collections.abc import Collection, Mapping
from pathlib import Path

from configdb_sync.api.wiring.override_access import open_editor, open_view
from configdb_sync.api.wiring.rollout_findings import check_interrupted_batch, find_interrupted_batch
from configdb_sync.api.wiring.session import Session
from configdb_sync.api.wiring.sources import get_provider
from configdb_sync.basics.common.names import BOOKKEEPING_DATA_SOURCE
from configdb_sync.basics.common.optional_steps import log_errors
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.deploy.execute.fuel_transactions import FuelTransactions
from configdb_sync.core.deploy.history import RolloutHistory
from configdb_sync.core.deploy.journal import RolloutJournal
from configdb_sync.core.deploy.verify.health import HealthMonitor
from configdb_sync.core.deploy.verify.unverified_changes import (
    UnverifiedChangeChecker,
    describe_unverified_keys,
    list_unverified_keys,
)
from configdb_sync.core.overrides.model.holds import HoldSummary
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.plan.hold_editor import HoldEditor
from configdb_sync.core.overrides.plan.request import HoldRequest
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.core.sync.run import Run
from configdb_sync.errors import UnknownNameError
from configdb_sync.fuel.nodes.node_files import NodeSnapshot, SkippedNode
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.lease import is_rollout_locked
from configdb_sync.operations.findings.lifecycle import record_outages
from configdb_sync.operations.findings.model import HOLD_KINDS
from configdb_sync.operations.findings.notifications import format_heading
from configdb_sync.operations.findings.store import FindingStore

_LOG = logging.getLogger(__name__)
_POLL_SECONDS = 10.0


def change_holds(session: Session, environment_id: int, request: HoldRequest) -> HoldSummary:
    """Record a rollout event under the environment lock. See ``OverrideEditor.change_holds``."""
    with open_view(session, environment_id) as view:
        # Holds are stored with the rules, in the bookkeeping data source. An environment without that data source has
        # only raw overrides, and they cannot be held.
        can_record = BOOKKEEPING_DATA_SOURCE in view.storage.definitions
        if not can_record or not (request.keys or view.read_rules().watched_keys):
            return HoldSummary()
    with open_editor(session, environment_id) as editor:
        return editor.change_holds(request)


def _open_history(session: Session, database: Database, environment_id: int) -> RolloutHistory:
    """Return an environment's rollout history. It locks the environment only if there is a change to store."""

    def change_if_needed(request: HoldRequest) -> None:
        with open_editor(session, environment_id, dry_run=True) as editor:
            is_needed = bool(editor.read_rules().watched_keys) and editor.would_change_holds(request)
        if is_needed:
            change_holds(session, environment_id, request)

    tracker, journal = DeploymentTracker(database, environment_id), RolloutJournal(database, environment_id)
    return RolloutHistory(tracker, journal, change_if_needed)


def review_history(
    session: Session, database: Database, environment_id: int, source: str | Path, *, wait_seconds: float = 0
) -> None:
    """Recheck the nodes that earlier rollouts or deployments left with an open problem, and update the findings.

    Nailgun and the nodes are contacted only if there is such a problem. If Fuel is still deploying after
    ``wait_seconds``, nothing is checked. Raises ``ConfigDBSyncError``.
    """
    history, store = _open_history(session, database, environment_id), FindingStore(database, session.clock)
    tracker, journal = history.tracker, history.journal
    record_outages(store, journal)
    is_held = any(finding.kind in HOLD_KINDS for finding in store.list_open(environment_id))
    has_problem = is_held or journal.load().node_ids or tracker.list_unchecked()
    host, clock = socket.gethostname(), session.clock
    if not has_problem or is_rollout_locked(database, session.state.path, environment_id, host=host, clock=clock):
        return
    nailgun = session.connect_nailgun(fail_fast=True)
    if nailgun is None:
        return
    with nailgun:
        transactions = FuelTransactions(nailgun, environment_id, journal, clock)
        deadline = clock.monotonic() + wait_seconds
        while transactions.is_deploying():
            if clock.monotonic() >= deadline:
                return
            clock.sleep(_POLL_SECONDS)
        nodes = transactions.list_nodes()
        history.forget_reinstalled(nodes)
        down, is_online = journal.load().stopped_services, {node.uid: node.online for node in nodes}
        unchecked = tracker.list_unchecked()
        due = {node_id: unchecked[node_id] for node_id in unchecked.keys() - down.keys() if is_online.get(node_id)}
        health = HealthMonitor(get_provider(source).get_services(session), clock)
        health.recheck_outages(journal, is_online)
        if due:
            UnverifiedChangeChecker(tracker, journal, health).record_outages(due)
        record_outages(store, journal)
        if is_held:
            tracker.refresh(nailgun, journal.find_own_transaction)
            history.change_holds(HoldRequest(HoldEditor.update))


def forget_erased_nodes(session: Session, database: Database, environment_id: int) -> None:
    """Delete the rollout history of erased nodes without contacting any node. Raises ``ConfigDBSyncError``."""
    if is_rollout_locked(database, session.state.path, environment_id, host=socket.gethostname(), clock=session.clock):
        return
    session = session.for_environment(environment_id, offline=True)
    if nailgun := session.connect_nailgun(fail_fast=True):
        with nailgun:
            _open_history(session, database, environment_id).forget_reinstalled(nailgun.list_nodes(environment_id))


def forget_reinstalled_nodes(session: Session, run: Run) -> None:
    """Before the ``pre`` stage syncs, delete the rollout history of the nodes that Fuel has just installed.

    Nailgun already lists these nodes as deploying, so they are recognized by their files. The nodes are read only if
    there is a history. Raises ``ConfigDBSyncError``.
    """
    if run.node_list is None or not run.source.supports_writes or run.options.is_narrowed:
        return  # A stage is narrowed during a rollout's batch, which installs no nodes.
    environment_id = run.options.environment
    history = _open_history(session, run.database, environment_id)
    try:
        rule_set = OverrideStorage.open(run.client, environment_id).read_rules()
    except UnknownNameError:
        return  # The first sync has not created the environment yet.
    named_ids = history.journal.load().node_ids | _list_named_nodes(rule_set)
    if not (named_ids or rule_set.holds):
        return
    # A single deployed node shows that the environment was not reset, so normally most nodes need not be read.
    node_ids = list(run.nodes.list_ids())
    first_ids = {*node_ids[:1], *named_ids.intersection(node_ids)}
    erased_ids = _find_erased_nodes(run, first_ids)
    if erased_ids == first_ids:
        erased_ids |= _find_erased_nodes(run, set(node_ids) - first_ids)
    history.forget_reinstalled(run.node_list.nodes, erased_ids)
    if erased_ids:
        check_interrupted_batch(session, run.database, environment_id)
        record_outages(FindingStore(run.database, session.clock), history.journal)


def _list_named_nodes(rule_set: RuleSet) -> set[str]:
    free_ids = {node_id for hold in rule_set.holds for node_id in hold.free_ids}
    return free_ids.union(node_id for hold in rule_set.holds for copies in hold.copies for node_id in copies.node_ids)


def _find_erased_nodes(run: Run, node_ids: Collection[str]) -> set[str]:
    """Return the nodes on which Fuel's ``globals`` task has not run since they were installed."""
    snapshots = (snapshot for snapshot in run.nodes.read(sorted(node_ids)) if isinstance(snapshot, NodeSnapshot))
    return {
        snapshot.node_id
        for snapshot in snapshots
        # A skipped node has no files to show, for example because it is offline.
        if (snapshot.is_undeployed if isinstance(snapshot, SkippedNode) else not snapshot.has_globals)
    }


def announce_unverified_changes(
    session: Session, tracker: DeploymentTracker, source: str | Path, node_ids: Collection[str]
) -> None:
    """Notify the Fuel UI of the unverified changes on the nodes that a stage has synced.

    A change is unverified if no rollout has checked it. Each change is announced only once. The current state of the
    nodes' daemons is also recorded, as a baseline for ``review_history``. Raises ``BusError`` or ``StateError``.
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
    with log_errors("cannot notify the Fuel UI"):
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
