"""After a restore, save the overrides that the nodes received since the backup.

Only the nodes' files have these values, and Fuel's next deployment rewrites the files before any stage can read them.
"""

from collections.abc import Iterable
from contextlib import closing
from dataclasses import replace

from configdb_sync.api.wiring.runs import SyncJob, build_run_options, open_run
from configdb_sync.api.wiring.session import Session
from configdb_sync.api.wiring.sources import find_last_source
from configdb_sync.errors import ConfigDBSyncError, NewerThanBackupError, NodeError
from configdb_sync.infrastructure.store.runs import RunStore


def keep_newer_values(session: Session, only_id: int | None = None) -> list[ConfigDBSyncError]:
    """Return an error for each file that is newer than the backup, and for whatever could not be read."""
    with closing(session.open_database()) as database:
        synced_ids = RunStore(database, session.clock).list_synced_environments()
    errors: list[ConfigDBSyncError] = []
    for environment_id in sorted(synced_ids if only_id is None else synced_ids & {only_id}):
        try:
            errors += _sync_newer_nodes(session.for_environment(environment_id), environment_id)
        except ConfigDBSyncError as error:
            errors.append(error)
    return errors


def _sync_newer_nodes(session: Session, environment_id: int) -> Iterable[ConfigDBSyncError]:
    source = find_last_source(session, environment_id)
    # A backup is often restored to a scratch directory only to test it, which must not affect the cloud.
    options = replace(build_run_options(session.settings, environment_id, node_changes="keep"), writes_files=False)
    with open_run(session, source, options) as run:
        plan = run.plan()
    if any(isinstance(problem, NewerThanBackupError) for problem in plan.problems):
        with open_run(session, source, options) as run:
            SyncJob(session, options).execute(run)
    unread_ids = [*plan.missing_ids, *(node.node for node in plan.nodes if node.is_skipped and not node.is_undeployed)]
    return [*plan.problems, *(NodeError("the node could not be read", node=node_id) for node_id in unread_ids)]
