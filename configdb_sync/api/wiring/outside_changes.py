"""Update the status after overrides were changed by a machine that has its own state database."""

from functools import partial

from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.optional_steps import OptionalSteps, Step
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.core.overrides.tracking.recount import count_keys
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.infrastructure.store.lease import format_lease_name, read_leases
from configdb_sync.operations.status.history import StatusHistory
from configdb_sync.operations.status.publisher import publish_status
lazy from configdb_sync.api.wiring.override_access import build_view


def track_outside_changes(
    session: Session, history: StatusHistory, client: ConfigDBClient, environment_id: int
) -> None:
    """Find the keys that wait for a sync, as ``status`` does, and store the status if ConfigDB has unrecorded writes.

    Each revision of ConfigDB is examined once. tuning-box has no revisions, so its changes are left to the watcher.
    Raises ``ConfigDBError`` if the revision cannot be read. Other failures are only logged.
    """
    revision = client.get_revision(environment_id)

    def recount() -> None:
        tracker, now = DeploymentTracker(history.database, environment_id), session.clock.now()
        if not tracker.is_current(client, now):
            count_keys(tracker, tracker.summarize(), client, now, partial(build_view, session, client, environment_id))
            publish_status(history, environment_id)

    with OptionalSteps().attempt(Step.COUNTS):
        is_synced_here = bool(history.runs.list_recent(environment_id, 1))
        # The holder of the lock is still writing, and records its own changes.
        if revision is not None and is_synced_here and not _is_locked(history, environment_id):
            history.cache.get_or_compute(("counted", environment_id), revision, recount)


def _is_locked(history: StatusHistory, environment_id: int) -> bool:
    leases = history.database.read(lambda connection: read_leases(connection, history.clock))
    holder = leases.get(format_lease_name(environment_id))
    return holder is not None and holder.is_alive()
