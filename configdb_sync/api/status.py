"""Read the status of environments without a running service."""

from collections.abc import Mapping
from contextlib import closing, suppress
from dataclasses import replace
from functools import partial

from configdb_sync.api.service import ServiceApi
from configdb_sync.api.wiring.fuel_state import check_nodes, check_plugin, is_deleted_in_fuel
from configdb_sync.api.wiring.override_access import build_view
from configdb_sync.api.wiring.rollout_findings import check_interrupted_batch, check_stages
from configdb_sync.api.wiring.session import Session
from configdb_sync.api.wiring.tracking import refresh_deployments
from configdb_sync.basics.common.optional_steps import OptionalSteps, Step
from configdb_sync.core.overrides.tracking.progress import DeploymentSummary, KeyProgress
from configdb_sync.core.overrides.tracking.recorders import log_tracking_errors
from configdb_sync.core.overrides.tracking.recount import count_keys
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.errors import ConfigDBError, ConfigDBSyncError, SettingsError
from configdb_sync.infrastructure.http.session import NO_RETRIES
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.erased_nodes import ErasedNodeStore
from configdb_sync.infrastructure.store.runs import RunStore
from configdb_sync.operations.findings.model import ROLLOUT_KINDS
from configdb_sync.operations.findings.store import FindingStore
from configdb_sync.operations.status.export import StatusExport, build_export
from configdb_sync.operations.status.history import StatusHistory
from configdb_sync.operations.status.publisher import read_decision
from configdb_sync.operations.status.reader import StatusReader
from configdb_sync.operations.status.render.single_file import render_single_file
from configdb_sync.operations.status.views.environments import NO_LIMIT
from configdb_sync.tenants.parameters import PageLimits
from configdb_sync.tenants.status import StatusUpdate
lazy from configdb_sync.api.wiring.rollout_history import forget_erased_nodes

_UNKNOWN_DEPLOYMENTS = DeploymentSummary({}, KeyProgress(None, 0, None), "an internal error occurred")


def export_status(session: Session, environment_id: int | None, *, with_html: bool = False) -> StatusExport:
    """Return the status of one environment, or of all environments if ``environment_id`` is None.

    If ``with_html`` is true, the result includes the status page as a single HTML file. Raises ``SettingsError`` if no
    status is recorded for the requested environment.
    """
    session.open_database().close()  # Creates or migrates the tables.
    with closing(session.open_registry()) as registry, session.open_client() as client:
        run_store = RunStore(registry.database, session.clock)
        deployments = {}
        for synced_id in run_store.list_environments():
            if environment_id in {None, synced_id} and not is_deleted_in_fuel(session, synced_id):
                check_nodes(session, synced_id)
                deployments[synced_id] = _UNKNOWN_DEPLOYMENTS
                with OptionalSteps().guard(Step.TRACKING):
                    deployments[synced_id] = refresh_deployments(session, synced_id)
        for synced_id in deployments:
            with log_tracking_errors():
                _forget_erased_rollouts(session, registry.database, synced_id)
                check_interrupted_batch(session, registry.database, synced_id)
                check_stages(session, synced_id)
        # Counting may find pending keys, such as those of an expired rule, so it precedes the status.
        progress = {
            synced_id: _count_keys(session, DeploymentTracker(registry.database, synced_id), summary)
            for synced_id, summary in deployments.items()
        }
        for synced_id in deployments:
            check_plugin(session, synced_id)
        history = StatusHistory(registry.database, session.clock, session.settings.levels)
        service_api = ServiceApi(session, lambda: client).pin_versions()
        limits = PageLimits(max_page_size=NO_LIMIT)
        reader = StatusReader(registry, history, service_api, limits=limits, always_wait=True)
        export = build_export(reader, environment_id, deployments)
        if environment_id is not None and not export.environments:
            raise SettingsError(
                f"environment {environment_id} has no status",
                hint="; ".join(obstacle.description for obstacle in export.obstacles)
                or "the environment was never synced, or its records were deleted;"
                " run `configdb-sync status` to list the other environments",
            )
        if with_html:
            export = replace(export, html=render_single_file(reader, export, session.clock.now()))
        if not export.environments:
            deleted_ids = FindingStore(registry.database, session.clock).list_deleted().keys()
            with suppress(ConfigDBError):  # The status must be available without ConfigDB.
                stored_ids = client.list_fuel_environment_ids()
                return replace(export, unlisted_ids=tuple(sorted(stored_ids - deleted_ids)))
        return replace(export, progress={key: counts for key, counts in progress.items() if counts})


def decide_statuses(session: Session, history: StatusHistory, environment_id: int) -> Mapping[str, StatusUpdate]:
    """Return the status and details of each data source by name, for the ``sync`` driver.

    Only the state database is used. Raises ``StateError`` if it is unavailable.
    """
    # A rollout that was killed could not record its own interruption.
    check_interrupted_batch(session, history.database, environment_id)
    return read_decision(history, environment_id).sources


def _forget_erased_rollouts(session: Session, database: Database, environment_id: int) -> None:
    """End the rollouts whose nodes Fuel has erased, so that the status does not ask the operator to finish them."""
    open_findings = FindingStore(database, session.clock).list_open(environment_id)
    has_history = any(finding.kind in ROLLOUT_KINDS for finding in open_findings)
    if has_history and ErasedNodeStore(database, environment_id).load():
        forget_erased_nodes(session, database, environment_id)


def _count_keys(session: Session, tracker: DeploymentTracker, summary: DeploymentSummary) -> KeyProgress:
    """Count an environment's pending, synced and deployed keys.

    If ConfigDB is unavailable, the counts from the last check are returned, and the pending count is None.
    """
    with (
        suppress(ConfigDBSyncError),
        OptionalSteps().guard(Step.COUNTS),
        session.open_client(policy=NO_RETRIES) as client,
    ):
        open_view = partial(build_view, session, client, tracker.environment_id)
        return count_keys(tracker, summary, client, session.clock.now(), open_view)
    return KeyProgress(None, summary.progress.synced, summary.progress.deployed)
