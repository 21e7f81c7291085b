"""Assemble a sync run from a session's settings and clients, and execute it."""

import logging
import os
import socket
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from configdb_sync.api.wiring.fuel_state import check_plugin
from configdb_sync.api.wiring.node_selection import select_node_ids
from configdb_sync.api.wiring.override_access import open_editor
from configdb_sync.api.wiring.rollout_findings import check_stages, notify_fuel
from configdb_sync.api.wiring.session import Session
from configdb_sync.api.wiring.sources import NodeSource, can_forget_nodes, get_provider, open_source
from configdb_sync.api.wiring.status_updates import store_status, update_status
from configdb_sync.api.wiring.tenant_setting import warn_about_other_tenant
from configdb_sync.api.wiring.tracking import find_running_deployment, open_tracker, refresh_deployments
from configdb_sync.basics.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.basics.common.masking import is_secret_path
from configdb_sync.basics.common.optional_steps import OptionalSteps, Step, log_errors
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.settings.loader import Settings
from configdb_sync.core.inventory.selection import Selection
from configdb_sync.core.overrides.tracking.progress import DeploymentSummary
from configdb_sync.core.overrides.tracking.recorders import SyncTracker
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.core.readers.model import ReaderMap
from configdb_sync.core.sync.limits import LONG_STAGE_SECONDS, SHORT_STAGE_SECONDS, Deadline
from configdb_sync.core.sync.locked_run import RunSession
from configdb_sync.core.sync.options import Accept, ChangeHandling, RunOptions
from configdb_sync.core.sync.read.deployment_history import DeploymentHistory
from configdb_sync.core.sync.report.formats import render_for_storage
from configdb_sync.core.sync.report.outcome import Report
from configdb_sync.core.sync.report.progress import NullListener, ProgressListener, RunProgress
from configdb_sync.core.sync.run import Run
from configdb_sync.core.sync.stages import FailureKind
from configdb_sync.errors import ConfigDBSyncError, SettingsError
from configdb_sync.fuel.plugin.dashboard_link import get_page_url, update_link
from configdb_sync.infrastructure.store.runs import NO_SOURCE, RunInfo, RunJournal, RunStore
from configdb_sync.operations.findings.lifecycle import record_internal_errors, record_sync
from configdb_sync.operations.findings.store import FindingStore
from configdb_sync.tenants.task import TaskOwners
lazy from configdb_sync.api.wiring.readers import load_reader_map
lazy from configdb_sync.api.wiring.rollout_history import announce_unverified_changes, forget_reinstalled_nodes

_LINK_UPDATE_SECONDS = 75.0
"""The longest that a dashboard link update can take: seven requests to a slow Keystone and a slow Nailgun."""
_REFRESH_SECONDS = 120.0
"""The time to allow for reading a large environment's deployment history from Nailgun."""
_POST_LIMITS: Mapping[str, Any] = {"mco_attempts": 1, "mco_timeout": 10.0}
_ACCEPT_BY_NAME = {None: Accept.NEITHER, "node": Accept.NODE, "configdb": Accept.CONFIGDB}


def build_run_options(
    settings: Settings, environment_id: int, *, accept: str | None = None, node_changes: str = "upload"
) -> RunOptions:
    """Return validated run options; see ``Environment.plan`` for the arguments. Raises ``SettingsError``."""
    if environment_id == 0:
        raise SettingsError("environment 0 has no nodes", hint="use the ID of a Fuel environment")
    if accept not in _ACCEPT_BY_NAME:
        raise SettingsError(f"`accept` has the invalid value {accept!r}", hint="use 'node' or 'configdb'")
    if node_changes not in {member.value for member in ChangeHandling}:
        raise SettingsError(
            f"`node_changes` has the invalid value {node_changes!r}", hint="use 'upload', 'keep' or 'undo'"
        )
    options = RunOptions(
        environment=environment_id,
        tenant=settings.tenant,
        levels=settings.levels,
        data_sources=settings.data_sources,
        remembers_data_sources=settings.is_from_flag("data_sources"),
        parallel=settings.parallel,
        accept=_ACCEPT_BY_NAME[accept],
        node_changes=ChangeHandling(node_changes),
        unsafe_share=settings.unsafe_share,
    )
    options.check()
    return options


def limit_waits(settings: Settings, stage: Stage | None) -> Settings:
    """Return the settings for a stage, with shorter default MCollective timeouts for the ``post`` stage.

    The ``post`` stage should not wait long for an unresponsive node. Waiting would delay other environments' tasks on
    the master. It would also gain little, because no task in the current deployment depends on the stage's result.
    """
    if stage is not Stage.POST or FailureKind.POST.value in settings.failure_policy:
        return settings
    limits = {name: value for name, value in _POST_LIMITS.items() if settings.origins[name] == "default"}
    return replace(settings, **limits)


def check_source(session: Session, source: str | Path, options: RunOptions) -> None:
    """Check that ``source`` can be used to list the nodes and to write their files.

    Raises ``ConfigDBSyncError`` if either operation is not possible.
    """
    _check_supports_writes(source)
    with open_source(session, source, options) as node_source:
        node_source.nodes.list_ids()


def _check_supports_writes(source: str | Path) -> None:
    if not get_provider(source).supports_writes:
        raise SettingsError(
            f"a sync from {source} cannot change files on nodes", hint="set `source` to mcollective or a directory"
        )


@contextmanager
def open_run(
    session: Session,
    source: str | Path,
    options: RunOptions,
    listener: ProgressListener | None = None,
    on_note: Callable[[str], None] | None = None,
    *,
    selection: Selection | None = None,
) -> Iterator[Run]:
    """Open the connections for a sync, and yield the ``Run`` object.

    ``on_note`` is called with a message if nodes are skipped because they belong to another environment.
    """
    if options.node_changes is ChangeHandling.UNDO:
        _check_supports_writes(source)
    if selection is not None:
        options = replace(options, nodes=select_node_ids(session, options.environment, source, selection))
    with (
        open_source(session, source, options, on_note) as node_source,
        session.open_client() as client,
        closing(session.open_database()) as database,
        closing(session.open_registry(connections=options.parallel + 1)) as registry,
    ):
        yield Run(
            run_id=session.run_id,
            client=client,
            nodes=node_source.nodes,
            database=database,
            masker=session.masker.with_secrets(fields=_fetch_secret_fields(node_source)),
            options=options,
            listener=NullListener() if listener is None else listener,
            clock=session.clock,
            owners=TaskOwners(registry, session.clock, session.author, partial(store_status, session, database)),
            node_list=node_source.node_list,
            source=node_source.source,
            load_nailgun_data=node_source.load_nailgun_data,
            deployments=DeploymentHistory(
                options.environment,
                RunStore(database, session.clock),
                session.clock,
                node_source.nailgun,
                [] if node_source.node_list is None else list(node_source.node_list.by_id),
            ),
            can_forget_nodes=can_forget_nodes(session, options.environment, source),
            tracker=SyncTracker(
                DeploymentTracker(database, options.environment),
                client,
                session.run_id,
                options.stage,
                node_source.nailgun,
            ),
            open_editor=partial(open_editor, session, options.environment),
        )


def _fetch_secret_fields(node_source: NodeSource) -> set[KeyPath]:
    """Return the fields that Fuel declares as secret but that cannot be recognized as secrets by their names.

    Failures are only logged.
    """
    client, node_list = node_source.nailgun, node_source.node_list
    if client is None or node_list is None:
        return set()
    fields: set[KeyPath] = set()
    with log_errors("cannot read the types of Fuel's settings, so new password fields may not be masked"):
        fields |= client.get_secret_fields(node_list.environment)
        if node_list.nodes:  # All nodes of an environment have the same fields.
            fields |= client.get_node_secret_fields(node_list.nodes[0].uid)
            fields |= client.get_interface_secret_fields(node_list.nodes[0].uid)
    return {path for path in fields if not is_secret_path(path)}


class SyncJob:
    """A single sync with a deadline, which starts to count down when the job is created.

    If the sync hangs, another thread can still build a partial report.
    """

    def __init__(self, session: Session, options: RunOptions) -> None:
        time_limit = session.settings.time_limit
        if time_limit is None and options.stage:
            time_limit = SHORT_STAGE_SECONDS
        self.deadline = Deadline(session.clock, time_limit)
        self.node_statuses: Mapping[str, str] | None = None
        """Nailgun's status of each node before the run, by node ID. None unless Nailgun has responded."""
        self.optional_steps = OptionalSteps()
        self._session = session
        self._options = options
        self._stage_name = None if options.stage is None else options.stage.value
        self._progress = RunProgress(session.run_id, options.environment, session.clock, self._stage_name)
        self._run_session: RunSession | None = None

    def execute(self, run: Run) -> Report:
        """Lock the environment, sync it and store the report. Errors from ``RunSession.sync`` are propagated."""
        session, settings = self._session, self._session.settings
        self.node_statuses = run.statuses
        # Astute reports no features. In every branch, it had `puppet_start_timeout` by the time that roles got tags.
        if settings.time_limit is None and run.node_list and run.node_list.has_role_tags:
            self.deadline.extend(LONG_STAGE_SECONDS - SHORT_STAGE_SECONDS)
        deployment_id = None
        if self._stage_name:
            with self.optional_steps.guard(Step.HISTORY):
                deployment_id = find_running_deployment(session, self._options.environment)
        run_info = RunInfo(
            id=session.run_id,
            environment=self._options.environment,
            source=run.nodes.location,
            author=session.author,
            host=socket.gethostname(),
            pid=os.getpid(),
            stage=self._stage_name,
            deployment=deployment_id,
            environment_name=None if run.node_list is None else run.node_list.environment_name,
        )
        if self._options.stage is Stage.PRE:
            with self.optional_steps.attempt(Step.ROLLOUTS):
                forget_reinstalled_nodes(session, run)
        self._run_session = RunSession(
            replace(run, optional_steps=self.optional_steps),
            run_info,
            session.state.path,
            self.deadline,
            self._progress,
            settings.wait,
            settings.keep_runs,
            on_finished=partial(record_sync, load_reader_map=self._load_reader_map),
        )
        return self._run_session.sync()

    def stop_and_build_report(self) -> Report:
        """Mark the run as timed out, and return a report of the work done so far."""
        self._progress.stop(self.deadline.build_error())
        return self._progress.build_report()

    def save_partial_report(self) -> None:
        """Store the partial report of a sync that timed out.

        Nothing is stored if the sync had not started yet, or if the state database is unavailable.
        """
        if self._run_session is not None:
            with suppress(ConfigDBSyncError):
                self._run_session.save_partial_report(self._progress.build_report())

    def finish(self, report: Report, source: str | Path) -> Report:
        """Run the optional steps that follow a sync, and return the completed report. No error is raised."""
        steps = self.optional_steps
        # With an empty state directory, the owner is unknown until the sync has read it from ConfigDB.
        with steps.attempt(Step.WARNINGS):
            warn_about_other_tenant(self._session, self._options.environment)
        with steps.attempt(Step.FINDINGS):
            self._report_missed_stages()
            if self._options.stage is None and not self._options.is_narrowed:
                check_plugin(self._session, self._options.environment)
        with steps.attempt(Step.NOTIFICATIONS):
            self._report_unverified_changes(report, source)
        with steps.attempt(Step.COUNTS):
            report = replace(report, deployment=self._summarize_deployment(report))
        with steps.attempt(Step.LINK):
            self._update_dashboard_link()
        self.save_internal_errors()
        return replace(report, internal_errors=dict(steps.failures))

    def save_internal_errors(self) -> None:
        """Store the optional steps' unexpected exceptions as a finding, which ``status`` shows. No error is raised."""
        if failures := self.optional_steps.failures:
            with self.optional_steps.attempt(Step.FINDINGS), closing(self._session.open_database()) as database:
                record_internal_errors(FindingStore(database, self._session.clock), self._options.environment, failures)
                store_status(self._session, database, self._options.environment)

    def _load_reader_map(self) -> ReaderMap | None:
        """Return the scan of the manifests, or None if it fails or the sync has too little time left for it."""
        if self.deadline.remaining_seconds >= _REFRESH_SECONDS:
            with self.optional_steps.attempt(Step.WARNINGS):
                return load_reader_map(self._session, self._options.environment)
        return None

    def _summarize_deployment(self, report: Report) -> DeploymentSummary | None:
        """Return a summary of which overridden keys are deployed.

        A summary is built in two cases:

        - The sync ran as the ``post`` stage.
        - The sync did not run as a stage, and it changed overridden keys.

        In all other cases, the result is None.
        """
        stage, environment_id = self._options.stage, self._options.environment
        if stage is not Stage.POST and (stage is not None or not report.changed_keys):
            return None
        if self.deadline.remaining_seconds >= _REFRESH_SECONDS:
            return refresh_deployments(self._session, environment_id)
        with open_tracker(self._session, environment_id) as tracker:
            return tracker.summarize("the sync did not have enough time left to query Nailgun")

    def _report_missed_stages(self) -> None:
        """At the end of a deployment, post a notification to the Fuel UI if Fuel skipped a stage."""
        if self._options.stage is Stage.POST and self.deadline.remaining_seconds >= _LINK_UPDATE_SECONDS:
            environment_id = self._options.environment
            if check_stages(self._session, environment_id):
                notify_fuel(self._session, environment_id)

    def _report_unverified_changes(self, report: Report, source: str | Path) -> None:
        """Notify the Fuel UI if Fuel is about to deploy changes that no rollout has verified.

        This happens in the ``main`` stage, before Fuel's tasks run.
        """
        if self._options.stage is not Stage.MAIN or self.deadline.remaining_seconds < _REFRESH_SECONDS:
            return
        # Skip the nodes that the sync could not read, to avoid waiting for an unresponsive node again.
        node_ids = {node.plan.node for node in report.nodes if node.plan.examined_sources}
        with open_tracker(self._session, self._options.environment) as tracker:
            if any(
                node.unverified or any(entry.is_unverified for entry in node.keys) for node in tracker.load().values()
            ):
                announce_unverified_changes(self._session, tracker, source, node_ids)

    def _update_dashboard_link(self) -> None:
        """During a deployment, point the dashboard link in the Fuel UI at the status page.

        If the sync is about to reach its deadline, the update is postponed until the next run.
        """
        stage, page_url = self._options.stage, get_page_url(self._session.settings)
        # The `pre` stage updates the link even if the status page is disabled, so that an obsolete link is removed.
        should_update = stage is Stage.PRE or (stage is not None and page_url is not None)
        if not should_update or self.deadline.remaining_seconds < _LINK_UPDATE_SECONDS:
            return
        if (client := self._session.connect_nailgun(fail_fast=True)) is not None:
            with client:
                update_link(client, self._options.environment, page_url)


@contextmanager
def record_failed_start(session: Session, environment_id: int, stage: Stage | None) -> Iterator[None]:
    """Add a failed run to the history if the ``with`` block raises before the sync has recorded itself.

    The exception is propagated. A manual sync (``stage`` is None) is not recorded, because its user sees the error.
    """
    try:
        yield
    except Exception as error:
        if stage is not None:
            _store_failure(session, environment_id, stage, error)
        raise


def _store_failure(session: Session, environment_id: int, stage: Stage, error: Exception) -> None:
    progress = RunProgress(session.run_id, environment_id, session.clock, stage.value)
    if isinstance(error, ConfigDBSyncError):
        exit_code = get_exit_code(error)
        progress.stop(error)
    else:
        exit_code = ExitCode.INTERNAL
        # The message of an unexpected error may contain a secret.
        progress.stop(ConfigDBSyncError(f"internal error: {type(error).__name__}", hint="see the Fuel task's log"))
    run_info = RunInfo(
        session.run_id, environment_id, NO_SOURCE, session.author, socket.gethostname(), os.getpid(), stage=stage.value
    )
    with log_errors("the failure was not added to the history", logging.INFO):
        with closing(session.open_database()) as database:
            journal = RunJournal(database, run_info, session.clock)
            journal.record_failed_start(exit_code, render_for_storage(progress.build_report()))
        update_status(session, environment_id)
