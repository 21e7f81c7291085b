"""Find out whether Fuel has deleted an environment, removed or erased nodes, or disabled the plugin."""

from collections.abc import Sequence
from contextlib import closing, suppress

from configdb_sync.api.wiring.session import Session
from configdb_sync.api.wiring.status_updates import update_status
from configdb_sync.core.overrides.tracking.stage_runs import StageRuns
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.fuel.nailgun.model import NailgunNode
from configdb_sync.fuel.plugin.fuel_settings import PLUGIN_NAME
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.removed_nodes import RemovedNodeStore
from configdb_sync.infrastructure.store.tracked_nodes import TrackedNodeStore
from configdb_sync.operations.findings.model import FindingKind
from configdb_sync.operations.findings.store import FindingStore
lazy from configdb_sync.fuel.nailgun.client import NailgunClient
lazy from configdb_sync.fuel.nailgun.node_list import is_undeployed, may_be_unfinished
lazy from configdb_sync.operations.findings.lifecycle import (
    record_deletion,
    record_erased_nodes,
    record_existence,
    record_plugin_state,
    record_removed_nodes,
)


def is_deleted_in_fuel(session: Session, environment_id: int) -> bool:
    """Query Nailgun to find out whether an environment was deleted, and store the result.

    If Nailgun is not configured or the request fails, the previously stored result is returned. Raises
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


def check_nodes(session: Session, environment_id: int) -> None:
    """Fetch an environment's node list from Nailgun, and record which nodes have been removed or erased.

    If Nailgun does not respond, nothing changes.
    """
    with suppress(ConfigDBSyncError):
        if nailgun := session.for_environment(environment_id, offline=True).connect_nailgun(fail_fast=True):
            with nailgun, closing(session.open_database()) as database:
                nodes, findings = nailgun.list_nodes(environment_id), FindingStore(database, session.clock)
                store = RemovedNodeStore(database, environment_id)
                old_ids, removed_ids = store.load(), store.find_unlisted({node.uid for node in nodes})
                erased_ids = _find_erased_ids(nailgun, database, environment_id, nodes)
                record_removed_nodes(findings, environment_id, removed_ids)
                record_erased_nodes(findings, environment_id, erased_ids)
                if removed_ids != old_ids or erased_ids:
                    update_status(session, environment_id)


def _find_erased_ids(
    nailgun: NailgunClient, database: Database, environment_id: int, nodes: Sequence[NailgunNode]
) -> set[str]:
    """Return the nodes that are known to have no settings, without reading their files."""
    erased_ids = {node.uid for node in nodes if is_undeployed(node)}
    # After a reset, a node whose deployment ended early may still be erased, although Nailgun calls it deployed.
    environment_status = nailgun.get_cluster(environment_id).status
    if unfinished_ids := {node.uid for node in nodes if may_be_unfinished(node, environment_status)}:
        transactions = nailgun.list_transactions(environment_id)
        erased_ids |= StageRuns.load(database, environment_id).find_erased(nailgun, transactions, unfinished_ids)
    return erased_ids


def check_plugin(session: Session, environment_id: int) -> None:
    """Open a finding if the plugin is disabled in an environment that has overrides, and resolve it otherwise.

    If Nailgun does not respond, nothing changes.
    """
    with suppress(ConfigDBSyncError), closing(session.open_database()) as database:
        # Disabling the plugin is a step of the uninstallation, once the removal of all overrides has been deployed.
        has_overrides = any(TrackedNodeStore(database, environment_id).count_keys())
        is_at_risk = has_overrides and _is_plugin_disabled(session, environment_id)
        store = FindingStore(database, session.clock)
        was_at_risk = any(finding.kind is FindingKind.PLUGIN_DISABLED for finding in store.list_open(environment_id))
        record_plugin_state(store, environment_id, is_at_risk=is_at_risk)
        if is_at_risk != was_at_risk:
            update_status(session, environment_id)


def _is_plugin_disabled(session: Session, environment_id: int) -> bool:
    nailgun = session.for_environment(environment_id, offline=True).connect_nailgun(fail_fast=True)
    if nailgun is None:
        return False
    with nailgun:
        plugin = nailgun.get_plugin_settings(environment_id, PLUGIN_NAME)
    return plugin is not None and not plugin.enabled
