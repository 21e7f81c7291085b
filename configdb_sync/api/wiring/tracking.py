"""Connect the deployment tracker to a session's state database, Nailgun client and findings.

The deployment tracker records which overridden keys have been deployed on each node.
"""

import logging
import socket
from collections.abc import Callable, Collection, Iterator
from contextlib import AbstractContextManager, closing, contextmanager

from configdb_sync.api.wiring.fuel_state import check_nodes
from configdb_sync.api.wiring.session import Session
from configdb_sync.api.wiring.status_updates import store_status, update_status
from configdb_sync.basics.common.clock import generate_run_id
from configdb_sync.basics.common.optional_steps import OptionalSteps, Step, log_errors
from configdb_sync.core.overrides.editor import WriteAccess
from configdb_sync.core.overrides.model.holds import HoldSummary
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.core.overrides.tracking.progress import DeploymentSummary
from configdb_sync.core.overrides.tracking.recorders import ChangeTracker, log_tracking_errors
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.fuel.nailgun.transactions import find_running_id
from configdb_sync.fuel.plugin.fuel_settings import build_no_nailgun_error
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.lease import Lease, lock_rollout
from configdb_sync.operations.findings.store import FindingStore
lazy from configdb_sync.core.deploy.journal import RolloutJournal
lazy from configdb_sync.operations.findings.lifecycle import (
    record_deployments,
    record_edited_values,
    record_held_changes,
)


@contextmanager
def open_tracker(session: Session, environment_id: int) -> Iterator[DeploymentTracker]:
    """Yield the tracker that records which of an environment's keys are deployed. Raises ``StateError``."""
    with closing(session.open_database()) as database:
        yield DeploymentTracker(database, environment_id)


def find_running_batch(session: Session, environment_id: int) -> list[str] | None:
    """Return the node IDs of the rollout batch that Fuel is currently deploying, or None.

    A stage uses the result to sync only those nodes. The IDs are returned only if Nailgun confirms that the batch's
    transaction is still running. The rollout journal alone is not reliable, because it may list an interrupted batch
    while Fuel is running an unrelated deployment.
    """
    with log_errors("cannot determine whether this deployment is part of a rollout", logging.INFO):
        with closing(session.open_database()) as database:
            open_batch = RolloutJournal(database, environment_id).load().open_batch
        if open_batch and open_batch.id is not None and (nailgun := session.connect_nailgun(fail_fast=True)):
            with nailgun:
                transaction = nailgun.get_transaction(open_batch.id)
            if transaction is not None and transaction.is_running:
                return open_batch.batch.node_ids
    return None


def find_running_deployment(session: Session, environment_id: int) -> int | None:
    """Return the ID of the running Fuel deployment, which a stage stores as ``RunInfo.deployment``.

    Return 0 if no deployment is running, and None if Nailgun cannot be queried.
    """
    return session.query_nailgun(
        lambda nailgun: find_running_id(nailgun.list_transactions(environment_id)), "the running deployment"
    )


@contextmanager
def track_changes(
    session: Session, storage: OverrideStorage, check_writable: Callable[[str], None]
) -> Iterator[WriteAccess]:
    """Yield a ``WriteAccess`` object that keeps the key states up to date while overrides are edited.

    Each override change immediately updates the stored numbers of pending, synced and deployed keys. The findings about
    held changes are updated too. The caller must hold the environment lock.
    """

    def record_held(held: HoldSummary) -> None:
        with log_tracking_errors():
            record_held_changes(FindingStore(tracker.database, session.clock), tracker.environment_id, held)

    def record_values(files: Collection[tuple[str, str]]) -> None:
        with log_tracking_errors():
            record_edited_values(FindingStore(tracker.database, session.clock), tracker.environment_id, files)

    with open_tracker(session, storage.environment_id) as tracker:
        changes = ChangeTracker(tracker)
        with changes.keep_counts_valid(storage.client, session.run_id, is_new_run=session.is_new_run):
            yield WriteAccess(check_writable, changes.record, record_held, record_values)


def track_replaced_files(session: Session, environment_id: int, files: Collection[tuple[str | None, str]]) -> None:
    """Record that a dump has replaced the data of these ``(node ID, data source)``. A failure is only logged."""
    with OptionalSteps().attempt(Step.STATUS), closing(session.open_database()) as database:
        record_edited_values(FindingStore(database, session.clock), environment_id, files)
        store_status(session, database, environment_id)


def refresh_deployments(session: Session, environment_id: int) -> DeploymentSummary:
    """Determine from Nailgun's task history which overridden keys are deployed, and store the result.

    Nailgun is contacted only if there are keys to check, and the requests time out after a few seconds. If Nailgun is
    unavailable, the keys that are waiting for deployment are marked as unknown, and the summary contains the reason.

    Raises ``StateError`` if the state database cannot be used.
    """
    with open_tracker(session, environment_id) as tracker:
        stamp = tracker.store.read_stamp()
        try:
            _refresh(session, tracker)
        except ConfigDBSyncError as error:
            tracker.mark_unknown()
            return tracker.summarize(error.message)
        finally:
            if tracker.store.read_stamp() != stamp:
                update_status(session, environment_id)
        if tracker.store.read_stamp() != stamp:
            # Fuel has run a transaction, which may have erased nodes.
            check_nodes(session, environment_id)
        summary = tracker.summarize()
        record_deployments(FindingStore(tracker.database, session.clock), environment_id, summary)
        return summary


def _refresh(session: Session, tracker: DeploymentTracker) -> None:
    if not tracker.list_keys():
        return
    # On a Fuel master, Nailgun's address and credentials are part of the environment's plugin settings.
    session = session.for_environment(tracker.environment_id, offline=True)
    nailgun = session.connect_nailgun(fail_fast=True)
    if nailgun is None:
        raise build_no_nailgun_error(session.settings)
    with nailgun:
        tracker.refresh(nailgun, RolloutJournal(tracker.database, tracker.environment_id).find_own_transaction)


def lock_out_rollouts(session: Session, database: Database, environment_id: int) -> AbstractContextManager[Lease]:
    """Return the lock that a rollout holds. Entering it raises ``BusyError`` if another process has it."""
    holder, host = generate_run_id(), socket.gethostname()
    return lock_rollout(database, session.state.path, environment_id, holder=holder, host=host, clock=session.clock)
