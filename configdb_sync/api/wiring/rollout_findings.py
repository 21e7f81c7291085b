"""Maintain the findings about interrupted rollouts and skipped stages, and post them to the Fuel UI."""

import socket
from contextlib import closing, suppress

from configdb_sync.api.wiring.session import Session
from configdb_sync.api.wiring.status_updates import update_status
from configdb_sync.basics.common.optional_steps import log_errors
from configdb_sync.core.overrides.tracking.stage_runs import StageRuns, describe_missed_stages
from configdb_sync.errors import AccessError, NailgunError
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.lease import is_rollout_locked
from configdb_sync.operations.findings.lifecycle import record_interrupted_batch, record_missed_stages
from configdb_sync.operations.findings.model import ROLLOUT_KINDS
from configdb_sync.operations.findings.notifications import update_notifications
from configdb_sync.operations.findings.store import FindingStore
lazy from configdb_sync.core.deploy.journal import OpenBatch, RolloutJournal


def find_interrupted_batch(session: Session, database: Database, environment_id: int) -> OpenBatch | None:
    """Return the batch that an interrupted rollout left unfinished, or None.

    The batch of a rollout that is still running is not returned.

    Batches of noop rollouts are ignored, because they change nothing. Raises ``StateError`` if the state database
    cannot be used.
    """
    journal = RolloutJournal(database, environment_id)
    open_batch = journal.load().changing_batch
    if open_batch is None:
        return None
    if is_rollout_locked(database, session.state.path, environment_id, host=socket.gethostname(), clock=session.clock):
        return None
    # Reload the journal, because the rollout may have finished the batch and exited in the meantime.
    return open_batch if journal.load().open_batch == open_batch else None


def check_interrupted_batch(session: Session, database: Database, environment_id: int) -> None:
    """Open findings if an interrupted rollout left an unfinished batch, and resolve them otherwise.

    Raises ``StateError`` if the state database cannot be used.
    """
    open_batch = find_interrupted_batch(session, database, environment_id)
    record_interrupted_batch(FindingStore(database, session.clock), environment_id, open_batch)


def check_stages(session: Session, environment_id: int) -> bool:
    """Return whether Fuel skipped one of the plugin's stages, and open or resolve the corresponding finding.

    If Nailgun is unavailable, the finding is left unchanged. Other failures raise ``ConfigDBSyncError``.
    """
    missed = None
    with closing(session.open_database()) as database:
        stage_runs = StageRuns.load(database, environment_id)
        if not any(deployment_id for _, deployment_id in stage_runs.runs):
            return False
        with suppress(NailgunError, AccessError):  # The calling commands already report that Nailgun is unavailable.
            if nailgun := session.for_environment(environment_id, offline=True).connect_nailgun(fail_fast=True):
                with nailgun:
                    missed = stage_runs.find_missed(nailgun, nailgun.list_transactions(environment_id))
                text = describe_missed_stages(*missed) if missed else None
                record_missed_stages(FindingStore(database, session.clock), environment_id, text)
                update_status(session, environment_id)
    return missed is not None


def notify_fuel(session: Session, environment_id: int) -> None:
    """Post rollout findings to the Fuel UI immediately, instead of waiting for the next watch cycle.

    Notifications for resolved findings are marked as read. A failure is only logged.
    """
    with log_errors("cannot notify the Fuel UI"):
        if nailgun := session.connect_nailgun(fail_fast=True):
            with nailgun, closing(session.open_database()) as database:
                update_notifications(FindingStore(database, session.clock), nailgun, environment_id, ROLLOUT_KINDS)
