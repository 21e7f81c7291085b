"""Follow what Fuel does to an environment: its deployments (U34), and its deletion (U29)."""

from __future__ import annotations

import logging
import socket
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass

from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.core.deploy.journal import OpenBatch, RolloutJournal
from configdb_sync.core.deploy.tracker import Deployments, DeploymentTracker, find_first_usable_id, find_running_id
from configdb_sync.core.deploy.tracking import add_sync
from configdb_sync.core.overrides.editor import WriteAccess
from configdb_sync.core.overrides.rules import Failure
from configdb_sync.core.overrides.storage import OverrideStorage
from configdb_sync.core.overrides.tracking.count_stamp import CountStamp
from configdb_sync.core.overrides.tracking.observations import NodeObservation
from configdb_sync.core.overrides.tracking.progress import DeploymentSummary
from configdb_sync.core.overrides.tracking.stage_runs import StageRuns, describe_missed_stages
from configdb_sync.core.overrides.tracking.states import KeyCheck
from configdb_sync.errors import AccessError, ConfigDBSyncError, NailgunError
from configdb_sync.fuel.plugin.fuel_settings import build_no_nailgun_error
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.lease import is_rollout_locked
from configdb_sync.operations.findings.lifecycle import (
    record_deletion,
    record_deployments,
    record_existence,
    record_failed_values,
    record_interrupted_batch,
    record_missed_stages,
)
from configdb_sync.operations.findings.model import ROLLOUT_KINDS
from configdb_sync.operations.findings.notifications import update_notifications
from configdb_sync.operations.findings.store import FindingStore

_LOG = logging.getLogger(__name__)


def summarize_deployments(session: Session, environment_id: int, unknown_reason: str) -> DeploymentSummary:
    """Return an environment's tracked keys as of the last refresh. Raises ``StateError``."""
    with closing(session.open_database()) as database:
        return DeploymentTracker(database, environment_id).summarize(unknown_reason)


def find_running_batch(session: Session, environment_id: int) -> list[str] | None:
    """Return the nodes of the batch that Fuel is running for ``deploy`` now, so that a stage need sync only those.

    The result is None unless Nailgun confirms it: a batch stays open after an interruption, while Fuel moves on.
    """
    try:
        with closing(session.open_database()) as database:
            open_batch = RolloutJournal(database, environment_id).load().open_batch
        if open_batch and open_batch.id is not None and (nailgun := session.connect_nailgun(fail_fast=True)):
            with nailgun:
                transaction = nailgun.get_transaction(open_batch.id)
            if transaction is not None and transaction.is_running:
                return open_batch.batch.node_ids
    except ConfigDBSyncError as error:
        _LOG.info("cannot tell whether this is a batch of `deploy`: %s", error)
    return None


def find_interrupted_batch(session: Session, database: Database, environment_id: int) -> OpenBatch | None:
    """Return the open batch of ``deploy`` if no rollout is working on it (U39). Raises ``StateError``.

    A noop run is left out, because it changes nothing.
    """
    journal = RolloutJournal(database, environment_id)
    request = journal.load().open_batch
    if request is None or request.is_noop:
        return None
    if is_rollout_locked(database, session.state.path, environment_id, host=socket.gethostname(), clock=session.clock):
        return None
    # Its rollout may have closed it, and ended, since it was loaded.
    return request if journal.load().open_batch == request else None


def check_interrupted_batch(session: Session, database: Database, environment_id: int) -> None:
    """Open or resolve the findings for the result of ``find_interrupted_batch``. Raises ``StateError``."""
    request = find_interrupted_batch(session, database, environment_id)
    record_interrupted_batch(FindingStore(database, session.clock), environment_id, request)


def find_running_deployment(session: Session, environment_id: int) -> int | None:
    """Return the value of ``RunInfo.deployment`` for a stage that begins now."""
    try:
        if nailgun := session.connect_nailgun(fail_fast=True):
            with nailgun:
                return find_running_id(nailgun.list_transactions(environment_id))
    except ConfigDBSyncError as error:
        _LOG.info("cannot tell which deployment this stage belongs to: %s", error)
    return None


def check_stages(session: Session, environment_id: int) -> bool:
    """Open or resolve the finding that Fuel has passed over a stage, and return whether it has (F10).

    A failure is only logged, and leaves the finding as it is.
    """
    missed = None
    with log_tracking_errors(), closing(session.open_database()) as database:
        stage_runs = StageRuns.load(database, environment_id)
        if not any(deployment_id for _, deployment_id in stage_runs.runs):
            return False
        with suppress(NailgunError, AccessError):  # The commands that call this report Nailgun's outage themselves.
            if nailgun := session.for_environment(environment_id, offline=True).connect_nailgun(fail_fast=True):
                with nailgun:
                    missed = stage_runs.find_missed(nailgun, nailgun.list_transactions(environment_id))
                text = describe_missed_stages(*missed) if missed else None
                record_missed_stages(FindingStore(database, session.clock), environment_id, text)
    return missed is not None


def load_checks(session: Session, environment_id: int) -> Mapping[str, KeyCheck]:
    """Return what the last sync or watch found, by node ID. Raises ``StateError``."""
    with closing(session.open_database()) as database:
        return DeploymentTracker(database, environment_id).list_checks()


@contextmanager
def track_changes(
    session: Session, storage: OverrideStorage, check_writable: Callable[[str], None]
) -> Iterator[WriteAccess]:
    """Yield write access whose changes show in the tracker's counts at once. The caller holds the lock."""
    has_recorded, is_complete = False, True

    def record_pending(pending_by_node: Mapping[str, frozenset[KeyPath]], keys: Collection[str] | None) -> None:
        nonlocal has_recorded
        with log_tracking_errors(on_error=mark_incomplete):
            tracker.record_pending(pending_by_node, keys)
            has_recorded = True

    def record_failures(failures: Sequence[Failure], keys: Collection[str]) -> None:
        with log_tracking_errors():
            record_failed_values(FindingStore(database, session.clock), storage.environment_id, failures, keys)

    def mark_incomplete() -> None:
        nonlocal is_complete
        is_complete = False

    with closing(session.open_database()) as database:
        tracker = DeploymentTracker(database, storage.environment_id)
        stamp = CountStamp(tracker.store, storage.client)
        stamp.discard_if_behind()
        yield WriteAccess(check_writable, record_pending, mark_incomplete, record_failures)
        if has_recorded and is_complete:
            with log_tracking_errors():
                stamp.advance(session.run_id)


def load_shown_deployments(session: Session, environment_id: int) -> Deployments:
    """Return those of the tracked keys that lists and the status page show. Raises ``StateError``."""
    with closing(session.open_database()) as database:
        return DeploymentTracker(database, environment_id).list_shown_keys()


def refresh_deployments(session: Session, environment_id: int) -> DeploymentSummary:
    """Find out from Nailgun's history which keys are deployed, and store the result. Raises ``StateError``.

    Without Nailgun, the waiting keys become unknown and the summary says why. A Nailgun that hangs costs a few
    seconds, and none is contacted unless a key is tracked.
    """
    with closing(session.open_database()) as database:
        tracker = DeploymentTracker(database, environment_id)
        try:
            _refresh(session, tracker)
        except ConfigDBSyncError as error:
            tracker.mark_unknown()
            return tracker.summarize(error.message)
        summary = tracker.summarize()
        record_deployments(FindingStore(database, session.clock), environment_id, summary)
        return summary


def notify_fuel(session: Session, environment_id: int) -> None:
    """Post the findings that cannot wait for the watch, and mark resolved ones as read. A failure is only logged."""
    try:
        if nailgun := session.connect_nailgun(fail_fast=True):
            with nailgun, closing(session.open_database()) as database:
                update_notifications(FindingStore(database, session.clock), nailgun, environment_id, ROLLOUT_KINDS)
    except ConfigDBSyncError as error:
        _LOG.warning("cannot notify the Fuel UI: %s", error)


def is_deleted_in_fuel(session: Session, environment_id: int) -> bool:
    """Ask Nailgun whether an environment was deleted, and store that. Raises ``StateError``.

    Without a clear reply, the last one stands (R8).
    """
    with closing(session.open_database()) as database:
        store = FindingStore(database, session.clock)
        is_deleted = was_deleted = environment_id in store.list_deleted()
        with suppress(ConfigDBSyncError):
            if nailgun := session.for_environment(environment_id, offline=True).connect_nailgun(fail_fast=True):
                with nailgun:
                    is_deleted = nailgun.is_cluster_deleted(environment_id)
        if is_deleted and not was_deleted:
            record_deletion(store, environment_id)
        elif was_deleted and not is_deleted:
            record_existence(store, environment_id)
        return is_deleted


@contextmanager
def log_tracking_errors(on_error: Callable[[], None] = lambda: None) -> Iterator[None]:
    """Log any error instead of raising it, because tracking must not fail a sync."""
    try:
        yield
    except ConfigDBSyncError as error:
        _LOG.warning("cannot track which keys are deployed: %s", error)
        on_error()
    except Exception as error:
        # A stage's log is world-readable, and the message of an unexpected error may contain a secret.
        _LOG.warning("cannot track which keys are deployed: %s", type(error).__name__)
        on_error()


def _refresh(session: Session, tracker: DeploymentTracker) -> None:
    if not tracker.list_keys():
        return
    # On a master, Nailgun's address and the login are among the environment's plugin settings.
    session = session.for_environment(tracker.environment_id, offline=True)
    nailgun = session.connect_nailgun(fail_fast=True)
    if nailgun is None:
        raise build_no_nailgun_error(session.settings)
    with nailgun:
        tracker.refresh(nailgun)


@dataclass
class SyncTracker:
    """The ``KeyTracker`` of one sync. Its failures are only logged: the next sync finds the same differences again."""

    session: Session
    tracker: DeploymentTracker
    stage: Stage | None
    client: ConfigDBClient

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
    ) -> None:
        """Store what is new. Nailgun is contacted only if an observation is."""
        with log_tracking_errors():
            self.tracker.record_checks(checks)
            nodes = self.tracker.list_keys() if observations else {}
            # No transaction has the ID 0, so every key that the sync affects comes out different.
            changed = [
                entry
                for entry in observations
                if add_sync(nodes.get(entry.node_id, ()), entry, self.stage, since=0) != nodes.get(entry.node_id, ())
            ]
            if changed:
                self.tracker.record_sync(changed, self.stage, self._find_first_usable_id())
            if is_complete:
                CountStamp(self.tracker.store, self.client).advance(self.session.run_id)
            else:
                self.tracker.store.save_count_stamp(None)

    def _find_first_usable_id(self) -> int | None:
        try:
            if (nailgun := self.session.connect_nailgun(fail_fast=True)) is not None:
                with nailgun:
                    return find_first_usable_id(nailgun.list_transactions(self.tracker.environment_id), self.stage)
        except ConfigDBSyncError as error:
            _LOG.info("cannot list Nailgun's transactions: %s", error)
        return None
