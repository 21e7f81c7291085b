"""Find out whether Fuel has deleted an environment, or some of its nodes (U29)."""

from __future__ import annotations

from contextlib import closing, suppress

from configdb_sync.api.wiring.session import Session
from configdb_sync.api.wiring.status_updates import update_status
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.infrastructure.store.removed_nodes import RemovedNodeStore
from configdb_sync.operations.findings.lifecycle import (
    record_deletion,
    record_existence,
    record_removed_nodes,
)
from configdb_sync.operations.findings.store import FindingStore


def is_deleted_in_fuel(session: Session, environment_id: int) -> bool:
    """Query Nailgun to find out whether an environment was deleted, and store the result.

    If Nailgun is not configured or the request fails, the previously stored result is returned (R8). Raises
    ``StateError`` if the state database cannot be used.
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
        if is_deleted != was_deleted:
            update_status(session, environment_id)
        return is_deleted


def check_removed_nodes(session: Session, environment_id: int) -> None:
    """Fetch an environment's node list from Nailgun, and record which known nodes have been removed.

    If Nailgun does not respond, nothing changes (R8).
    """
    with suppress(ConfigDBSyncError):
        if nailgun := session.for_environment(environment_id, offline=True).connect_nailgun(fail_fast=True):
            with nailgun, closing(session.open_database()) as database:
                listed_ids = {node.uid for node in nailgun.list_nodes(environment_id)}
                store = RemovedNodeStore(database, environment_id)
                old_ids, removed_ids = store.load(), store.find_unlisted(listed_ids)
                record_removed_nodes(FindingStore(database, session.clock), environment_id, removed_ids)
                if removed_ids != old_ids:
                    update_status(session, environment_id)
