"""Check environments for drift and other problems, once or at an interval."""

import socket
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext, suppress
from dataclasses import dataclass, field, replace
from datetime import timedelta
from functools import partial
from pathlib import Path

from configdb_sync.api.wiring.fuel_state import check_plugin, is_deleted_in_fuel
from configdb_sync.api.wiring.option_drift_check import check_option_edits
from configdb_sync.api.wiring.override_access import open_view
from configdb_sync.api.wiring.rollout_findings import check_interrupted_batch, check_stages
from configdb_sync.api.wiring.rollout_history import review_history
from configdb_sync.api.wiring.runs import build_run_options, open_run
from configdb_sync.api.wiring.session import Session
from configdb_sync.api.wiring.sources import MCOLLECTIVE, find_last_source, get_provider, read_environment_ids
from configdb_sync.api.wiring.status_updates import update_status
from configdb_sync.api.wiring.tracking import refresh_deployments
from configdb_sync.basics.common.clock import generate_run_id
from configdb_sync.basics.common.optional_steps import log_errors
from configdb_sync.core.overrides.tracking.progress import DeploymentSummary
from configdb_sync.core.overrides.tracking.recorders import log_tracking_errors
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.core.sync.report.outcome import Report
from configdb_sync.core.sync.report.progress import ProgressListener
from configdb_sync.core.sync.run import Run
from configdb_sync.errors import ConfigDBSyncError, SettingsError
from configdb_sync.fuel.plugin.dashboard_link import get_page_url, update_link
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.runs import RunStore
from configdb_sync.operations.findings.notifications import update_notifications
from configdb_sync.operations.findings.store import FindingStore
from configdb_sync.operations.status.gauges import render_gauges
from configdb_sync.operations.status.history import StatusHistory
from configdb_sync.operations.status.publisher import publish_all_statuses
from configdb_sync.operations.watch.report import EnvironmentCheck, WatchReport, read_stored_report
from configdb_sync.operations.watch.round import Watch, WatchLimits
lazy from configdb_sync.api.environment import Environment

_DEFAULT_PARALLEL = 2
"""The number of nodes that the watcher checks concurrently by default.

It is lower than for a sync, because the watcher runs in the background and each node uses memory.
"""
_GRACE_PERIOD = timedelta(hours=3)
"""How late the service may be. A check can take an hour, and the master may be down for maintenance."""


@dataclass(frozen=True, kw_only=True)
class Watcher:
    """Checks environments for drift and other problems, and stores the findings.

    Attributes:
        environment_ids: The environments to check. The default is every environment that exists in ConfigDB or has a
            recorded sync run.
        source: Where to read the nodes' files from, as in ``Workspace.environment``. For an environment that was never
            synced, the default is MCollective.
        apply: Sync the nodes whose files have pending changes or still contain expired overrides. Changes that were
            made on a node are not uploaded.
        notify: Post new findings to the Fuel UI, if Nailgun is configured.
        service_interval: The time between checks, if systemd starts them. If the checks then stop, the status of the
            environments becomes unknown.
        create_listener: A function that creates the progress listener for each plan or sync.
        on_run_id: Called with the new run ID before each sync, and with the session's original run ID afterwards.
    """

    session: Session = field(repr=False)
    environment_ids: Sequence[int] = ()
    source: str | Path | None = None
    limits: WatchLimits = field(default_factory=WatchLimits)
    apply: bool = False
    notify: bool = True
    service_interval: timedelta | None = None
    create_listener: Callable[[], AbstractContextManager[ProgressListener | None]] = nullcontext
    on_run_id: Callable[[str], None] = lambda _: None

    def check(self) -> WatchReport:
        """Check each environment once, and return a report.

        Raises:
            BusyError: Another watcher is running.
            StateError: The state database cannot be used.
        """
        if self.service_interval is not None and not self.session.has_database():
            # The service runs from the installation on. It must not create a database before the operator has had
            # the chance to choose its location and encryption.
            return WatchReport(())
        checks: list[EnvironmentCheck] = []
        with closing(self.session.open_database()) as database:
            watch = Watch(
                database,
                self._open_run,
                self.session.clock,
                self.limits,
                self._refresh_from_fuel,
                self._open_view,
                partial(self._check_options, database),
            )
            with watch.lock(self.session.run_id, socket.gethostname()):
                for environment_id in self.environment_ids or self._list_environments(database):
                    if is_deleted_in_fuel(self.session, environment_id):
                        checks += read_stored_report(
                            FindingStore(database, self.session.clock), [environment_id]
                        ).checks
                        continue
                    # Check the rollouts first, because the regular check is skipped while the Fuel transaction of an
                    # interrupted batch is running.
                    self._check_rollouts(database, environment_id)
                    checks.append(self._check_and_sync_if_needed(watch, environment_id))
                    update_status(self.session, environment_id)
                    if self.notify:
                        self._notify_fuel(database, environment_id, len(checks[-1].result.findings))
            if self.service_interval is not None:
                overdue_at = self.session.clock.now() + self.service_interval + _GRACE_PERIOD
                FindingStore(database, self.session.clock).set_overdue_time(overdue_at)
                publish_all_statuses(StatusHistory(database, self.session.clock))
        return WatchReport(checks)

    def repeat(self, interval: timedelta | None, get_delay: Callable[[], float] | None = None) -> Iterator[WatchReport]:
        """Check the environments repeatedly, and yield a report after each check.

        If a check fails, its error is included in the report and the loop continues.

        Args:
            interval: The time between checks. If it is None, only one check runs and errors are raised.
            get_delay: A function that returns the number of additional seconds to wait before each check.
        """
        clock = self.session.clock
        while True:
            if get_delay is not None:
                clock.sleep(get_delay())
            if interval is None:
                yield self.check()
                return
            try:
                report = self.check()
            except ConfigDBSyncError as error:
                report = WatchReport((), error)
            yield report
            clock.sleep(interval.total_seconds())

    def read_stored_report(self) -> WatchReport:
        """Return the stored findings without checking anything."""
        with closing(self.session.open_database()) as database:
            return read_stored_report(FindingStore(database, self.session.clock), self.environment_ids)

    def render_metrics(self) -> str:
        """Return the gauges of all environments in Prometheus' text format."""
        with closing(self.session.open_database()) as database:
            return render_gauges(database, self.session.clock).decode()

    def _check_and_sync_if_needed(self, watch: Watch, environment_id: int) -> EnvironmentCheck:
        """Check an environment. If ``apply`` is set and changes are pending, sync them and check again."""
        watch_result = watch.check(environment_id)
        if not (self.apply and watch_result.needs_sync):
            return EnvironmentCheck(watch_result)
        try:
            # If no finding refers to a node, the pending change affects the environment itself, so sync all nodes.
            report = self._sync(environment_id, watch_result.pending_ids or None)
        except ConfigDBSyncError as error:
            return EnvironmentCheck(watch.check(environment_id), sync_error=error)
        return EnvironmentCheck(watch.check(environment_id), sync_report=report)

    def _sync(self, environment_id: int, node_ids: set[str] | None) -> Report:
        source = self._get_source(environment_id)
        env = Environment(environment_id, self.session.for_environment(environment_id), source)
        run_id = generate_run_id()
        self.on_run_id(run_id)
        try:
            with self.create_listener() as listener:
                report = env.sync(node_changes="keep", within=node_ids, run_id=run_id, listener=listener)
            return replace(report, default_source=str(source)) if self.source is None else report
        finally:
            self.on_run_id(self.session.run_id)

    def _get_source(self, environment_id: int) -> str | Path:
        """Return the configured source, falling back to the source of the last sync and then to MCollective."""
        if self.source is not None:
            return self.source
        try:
            return find_last_source(self.session, environment_id)
        except SettingsError:
            return MCOLLECTIVE

    @contextmanager
    def _open_run(self, environment_id: int) -> Iterator[Run]:
        session = self.session.for_environment(environment_id)
        if session.settings.origins["parallel"] == "default":
            session = replace(session, settings=replace(session.settings, parallel=_DEFAULT_PARALLEL))
        options, source = build_run_options(session.settings, environment_id), self._get_source(environment_id)
        with self.create_listener() as listener, open_run(session, source, options, listener) as run:
            yield run

    def _refresh_from_fuel(self, environment_id: int) -> DeploymentSummary:
        check_plugin(self.session, environment_id)
        return refresh_deployments(self.session, environment_id)

    def _open_view(self, environment_id: int) -> AbstractContextManager[OverrideView]:
        return open_view(self.session.for_environment(environment_id), environment_id)

    def _check_rollouts(self, database: Database, environment_id: int) -> None:
        """Update the findings about rollouts and missed stages. If a check fails, its findings remain open."""
        with log_errors(f"cannot check the services of environment {environment_id}"):
            session = self.session.for_environment(environment_id)
            review_history(session, database, environment_id, self._get_source(environment_id))
        with log_tracking_errors():
            check_interrupted_batch(self.session, database, environment_id)
            check_stages(self.session, environment_id)

    def _check_options(self, database: Database, environment_id: int, node_ids: Collection[str]) -> None:
        """Check the services' configuration files for manual edits.

        A failure is only logged, because the next watch cycle tries again.
        """
        if not node_ids:
            return
        session = self.session.for_environment(environment_id)
        with log_errors(f"cannot check the service options of environment {environment_id}"):
            services = get_provider(self._get_source(environment_id)).get_services(session)
            check_option_edits(session, DeploymentTracker(database, environment_id), services, node_ids)

    def _notify_fuel(self, database: Database, environment_id: int, finding_count: int) -> None:
        """Update the notifications and the dashboard link in the Fuel UI.

        A failure is only logged, because the next watch cycle tries again.
        """
        with log_errors(f"environment {environment_id}: cannot notify the Fuel UI"):
            session = self.session.for_environment(environment_id)
            nailgun = session.connect_nailgun(fail_fast=True)
            if nailgun is None:
                return
            with nailgun:
                update_notifications(FindingStore(database, session.clock), nailgun, environment_id)
                if page_url := get_page_url(session.settings):
                    update_link(nailgun, environment_id, page_url, finding_count)

    def _list_environments(self, database: Database) -> list[int]:
        """Return the IDs of the environments to check.

        If ConfigDB is unavailable, the environments with recorded sync runs are returned, so that their checks report
        the outage as a finding. If there are no such environments, the ``ConfigDBError`` is raised.
        """
        with suppress(SettingsError):  # The check itself reports an unreadable directory as a finding.
            if len(file_ids := read_environment_ids(self.source)) == 1:
                return file_ids
        environment_ids = set(RunStore(database, self.session.clock).list_environments())
        try:
            with self.session.open_client() as client:
                environment_ids |= client.list_fuel_environment_ids()
        except ConfigDBSyncError:
            if not environment_ids:
                raise
        return sorted(environment_ids)
