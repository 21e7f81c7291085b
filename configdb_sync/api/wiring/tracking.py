"""Connect the tracker of deployed keys to a session's database, Nailgun and findings (U34)."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager

from configdb_sync.api.wiring.deleted_environments import update_status_after_removals
from configdb_sync.api.wiring.session import Session
from configdb_sync.core.deploy.journal import RolloutJournal
from configdb_sync.core.overrides.blocking import BlockedChanges
from configdb_sync.core.overrides.editor import WriteAccess
from configdb_sync.core.overrides.storage import OverrideStorage
from configdb_sync.core.overrides.tracking.progress import DeploymentSummary
from configdb_sync.core.overrides.tracking.recorders import ChangeTracker, log_tracking_errors
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.fuel.nailgun.transactions import find_running_id
from configdb_sync.fuel.plugin.fuel_settings import build_no_nailgun_error
from configdb_sync.operations.findings.lifecycle import record_blocked_changes, record_deployments
from configdb_sync.operations.findings.store import FindingStore

_LOG = logging.getLogger(__name__)


@contextmanager
def open_tracker(session: Session, environment_id: int) -> Iterator[DeploymentTracker]:
    """Yield an environment's tracker. Raises ``StateError``."""
    with closing(session.open_database()) as database:
        yield DeploymentTracker(database, environment_id)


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


def find_running_deployment(session: Session, environment_id: int) -> int | None:
    """Return the value of ``RunInfo.deployment`` for a stage that begins now."""
    try:
        if nailgun := session.connect_nailgun(fail_fast=True):
            with nailgun:
                return find_running_id(nailgun.list_transactions(environment_id))
    except ConfigDBSyncError as error:
        _LOG.info("cannot tell which deployment this stage belongs to: %s", error)
    return None


@contextmanager
def track_changes(
    session: Session, storage: OverrideStorage, check_writable: Callable[[str], None]
) -> Iterator[WriteAccess]:
    """Yield write access whose changes show in the counts and the findings at once. The caller holds the lock."""

    def record_blocked(blocked: BlockedChanges) -> None:
        with log_tracking_errors():
            record_blocked_changes(FindingStore(tracker.database, session.clock), tracker.environment_id, blocked)

    with open_tracker(session, storage.environment_id) as tracker:
        changes = ChangeTracker(tracker)
        with changes.vouch_for_writes(storage.client, session.run_id):
            yield WriteAccess(check_writable, changes.record, record_blocked)


def refresh_deployments(session: Session, environment_id: int) -> DeploymentSummary:
    """Find out from Nailgun's history which keys are deployed, and store the result. Raises ``StateError``.

    Without Nailgun, the waiting keys become unknown and the summary says why. A Nailgun that hangs costs a few
    seconds, and none is contacted unless a key is tracked.
    """
    with open_tracker(session, environment_id) as tracker:
        try:
            _refresh(session, tracker)
        except ConfigDBSyncError as error:
            tracker.mark_unknown()
            return tracker.summarize(error.message)
        summary = tracker.summarize()
        record_deployments(FindingStore(tracker.database, session.clock), environment_id, summary)
        return summary


def _refresh(session: Session, tracker: DeploymentTracker) -> None:
    if not tracker.list_keys():
        return
    # On a master, Nailgun's address and the login are among the environment's plugin settings.
    session = session.for_environment(tracker.environment_id, offline=True)
    nailgun = session.connect_nailgun(fail_fast=True)
    if nailgun is None:
        raise build_no_nailgun_error(session.settings)
    with nailgun, update_status_after_removals(session, tracker.database, tracker.environment_id):
        tracker.refresh(nailgun, RolloutJournal(tracker.database, tracker.environment_id).find_own_transaction)
