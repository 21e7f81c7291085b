"""Open and resolve the findings about interrupted rollouts and missed stages, and post them in Fuel (U39, F10)."""

from __future__ import annotations

import logging
import socket
from contextlib import closing, suppress

from configdb_sync.api.wiring.session import Session
from configdb_sync.core.deploy.journal import OpenBatch, RolloutJournal
from configdb_sync.core.overrides.tracking.recorders import log_tracking_errors
from configdb_sync.core.overrides.tracking.stage_runs import StageRuns, describe_missed_stages
from configdb_sync.errors import AccessError, ConfigDBSyncError, NailgunError
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.lease import is_rollout_locked
from configdb_sync.operations.findings.lifecycle import record_interrupted_batch, record_missed_stages
from configdb_sync.operations.findings.model import ROLLOUT_KINDS
from configdb_sync.operations.findings.notifications import update_notifications
from configdb_sync.operations.findings.store import FindingStore

_LOG = logging.getLogger(__name__)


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


def notify_fuel(session: Session, environment_id: int) -> None:
    """Post the findings that cannot wait for the watch, and mark resolved ones as read. A failure is only logged."""
    try:
        if nailgun := session.connect_nailgun(fail_fast=True):
            with nailgun, closing(session.open_database()) as database:
                update_notifications(FindingStore(database, session.clock), nailgun, environment_id, ROLLOUT_KINDS)
    except ConfigDBSyncError as error:
        _LOG.warning("cannot notify the Fuel UI: %s", error)
