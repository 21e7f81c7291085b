"""Check the deployed service options for edits, and store what follows from them (U38)."""

from __future__ import annotations

from collections.abc import Collection

from configdb_sync.api.wiring.override_access import open_view
from configdb_sync.api.wiring.session import Session
from configdb_sync.core.deploy.execute.fuel_transactions import FuelTransactions
from configdb_sync.core.deploy.journal import RolloutJournal
from configdb_sync.core.deploy.option_edits import OptionEditFinder, list_deployed_options
from configdb_sync.core.deploy.prepare.changed_keys import ChangeFinder
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.fuel.nodes.services import NodeServices
from configdb_sync.operations.findings.lifecycle import record_option_edits
from configdb_sync.operations.findings.store import FindingStore


def check_option_edits(
    session: Session, tracker: DeploymentTracker, services: NodeServices | None, node_ids: Collection[str] | None
) -> None:
    """Mark the edited options on these nodes, or on all for None, as undeployed, and open a finding for each.

    Nothing is checked without ``services`` or Nailgun. Raises ``ConfigDBSyncError``.
    """
    if services is None:
        return
    tracked = tracker.list_keys()
    options = list_deployed_options(tracked, node_ids)
    if not options or not (nailgun := session.connect_nailgun(fail_fast=True)):
        return
    environment_id, database = tracker.environment_id, tracker.database
    with nailgun, open_view(session, environment_id) as view:
        journal = RolloutJournal(database, environment_id)
        transactions = FuelTransactions(nailgun, environment_id, journal, session.clock)
        finder = OptionEditFinder(ChangeFinder(tracker, None, nailgun), view, transactions, services)
        edits = finder.mark_edits(tracked, options)
    if edits:
        record_option_edits(FindingStore(database, session.clock), environment_id, edits)
