"""Detect deployed service options that have changed on the nodes, and record findings for them."""

from collections.abc import Collection
from pathlib import Path

from configdb_sync.api.wiring.override_access import open_view
from configdb_sync.api.wiring.session import Session
from configdb_sync.api.wiring.sources import get_provider
from configdb_sync.api.wiring.status_updates import update_status
from configdb_sync.core.deploy.execute.fuel_transactions import FuelTransactions
from configdb_sync.core.deploy.execute.option_drift import OptionEditFinder, list_deployed_options, mark_reset_options
from configdb_sync.core.deploy.journal import RolloutJournal
from configdb_sync.core.deploy.prepare.changed_keys import ChangeFinder
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.fuel.nodes.services import NodeServices
from configdb_sync.operations.findings.lifecycle import record_option_edits
from configdb_sync.operations.findings.store import FindingStore


def check_option_edits(
    session: Session, tracker: DeploymentTracker, services: NodeServices | None, node_ids: Collection[str] | None
) -> None:
    """Find manually edited service options, mark them as not deployed, and open a finding for each.

    If ``node_ids`` is None, all nodes are checked. The check is skipped if ``services`` is None or Nailgun is not
    configured. Raises ``ConfigDBSyncError`` on failure.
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


def check_reset_options(session: Session, tracker: DeploymentTracker, source: str | Path) -> None:
    """Find overridden service options that a daemon might not have loaded during a Fuel deployment.

    Fuel's tasks can temporarily reset an option to its base value. A daemon that restarts at that moment keeps the base
    value, even after the override is written to the file again. Each affected option is marked as not deployed, and a
    finding is opened for it.

    The check must run right after Fuel's last task. It compares the daemon's start time with the time of the file's
    last change, so a later change to the file would hide the problem.

    The check is skipped if no option is deployed. It is also skipped during a rollout batch, which performs the same
    check itself. Raises ``ConfigDBSyncError`` on failure.
    """
    journal = RolloutJournal(tracker.database, tracker.environment_id)
    if not list_deployed_options(tracker.list_keys(), None) or journal.load().changing_batch:
        return
    services = get_provider(source).get_services(session)
    if services is None or not (nailgun := session.connect_nailgun(fail_fast=True)):
        return
    with nailgun:
        transactions = FuelTransactions(nailgun, tracker.environment_id, journal, session.clock)
        online_ids = [node_id for node_id, condition in transactions.find_conditions().items() if condition.is_online]
        resets = mark_reset_options(tracker, transactions, services, online_ids)
    record_option_edits(FindingStore(tracker.database, session.clock), tracker.environment_id, resets)
    update_status(session, tracker.environment_id)
