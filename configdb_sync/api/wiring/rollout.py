"""Assemble a rollout from a session's settings and clients, and plan or run it."""

from collections.abc import Callable, Collection, Iterator
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext, suppress
from dataclasses import dataclass, field, replace
from datetime import timedelta
from functools import cache, partial
from pathlib import Path

from configdb_sync.api.wiring.option_drift_check import check_option_edits, check_reset_options
from configdb_sync.api.wiring.option_inspection import OptionChecker
from configdb_sync.api.wiring.override_access import open_view
from configdb_sync.api.wiring.readers import load_reader_map
from configdb_sync.api.wiring.rollout_findings import check_interrupted_batch, check_stages, notify_fuel
from configdb_sync.api.wiring.rollout_history import change_holds, review_history
from configdb_sync.api.wiring.runs import build_run_options, open_run
from configdb_sync.api.wiring.session import Session
from configdb_sync.api.wiring.sources import find_last_source, get_provider
from configdb_sync.api.wiring.status_updates import update_status
from configdb_sync.api.wiring.tracking import lock_out_rollouts
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.times import parse_duration
from configdb_sync.core.deploy.clusters import parse_clusters
from configdb_sync.core.deploy.execute.fuel_transactions import FuelTransactions
from configdb_sync.core.deploy.execute.new_nodes import NewNodeFinisher
from configdb_sync.core.deploy.execute.rollout import Rollout, RolloutListener
from configdb_sync.core.deploy.execute.service_restarts import ServiceSupervisor
from configdb_sync.core.deploy.interruption import Interruption
from configdb_sync.core.deploy.journal import RolloutJournal
from configdb_sync.core.deploy.plan import BatchSize, NodeCondition, PlanOptions, RolloutPlan
from configdb_sync.core.deploy.prepare.changed_keys import ChangeFinder
from configdb_sync.core.deploy.prepare.edited_files import ManualEditFinder
from configdb_sync.core.deploy.prepare.option_preflight import PlanOptionCheck
from configdb_sync.core.deploy.report import RolloutReport
from configdb_sync.core.deploy.runner import run_rollout
from configdb_sync.core.deploy.target import RolloutSelection
from configdb_sync.core.deploy.verify.health import MAX_WAIT_SECONDS, HealthMonitor
from configdb_sync.core.deploy.verify.probe import CommandProbe
from configdb_sync.core.inventory.nodes import select_nodes
from configdb_sync.core.inventory.selection import Names, Selection, list_names
from configdb_sync.core.overrides.plan.hold_editor import HoldEditor
from configdb_sync.core.overrides.plan.request import HoldRequest
from configdb_sync.core.overrides.tracking.recorders import log_tracking_errors
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.core.sync.report.outcome import Report
from configdb_sync.core.sync.run import Run
from configdb_sync.errors import ConfigDBSyncError, SettingsError
from configdb_sync.fuel.nailgun.node_list import FAILED_STATUSES
from configdb_sync.fuel.plugin.fuel_settings import build_no_nailgun_error
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.operations.findings.lifecycle import record_deployments, record_outages
from configdb_sync.operations.findings.store import FindingStore

_DEPLOYMENT_END_SECONDS = 120.0
"""How long Fuel may take to finish a deployment after the ``post`` stage."""

SyncNodes = Callable[[Collection[str]], Report]
"""A function that syncs the nodes with the given IDs and returns the report."""


@dataclass(frozen=True)
class RolloutRequest:
    """The validated arguments of ``Environment.deploy``."""

    environment_id: int
    selection: Selection
    options: PlanOptions


@dataclass(frozen=True)
class Safeguards:
    """The arguments of ``Environment.deploy`` that add or disable safety checks."""

    allowed_stops: Collection[str]
    allow_degraded: bool
    allow_agent_restart: bool
    allow_saved_changes: bool
    check_command: str | None = field(repr=False)
    health_seconds: float

    def __post_init__(self) -> None:
        # An empty command always succeeds. Reject it, because it may come from an unset variable in a script.
        if self.check_command is not None and not self.check_command.strip():
            raise SettingsError(
                "`check` is empty", hint="give a shell command that exits with 0 if the cloud is healthy"
            )


def parse_options(*, batch: int | str, noop: bool, together: Names | None, redeploy: bool, retry: bool) -> PlanOptions:
    """Validate the arguments of ``Environment.plan_rollout``. Raises ``SettingsError``."""
    if retry and noop:
        raise SettingsError(
            "`retry` cannot be combined with `noop`, which does not check the services", hint="give only one of them"
        )
    clusters = parse_clusters(list_names(together))
    return PlanOptions(BatchSize.parse(batch), noop, clusters, redeploy, retry)


def parse_health_timeout(timeout: str | timedelta | None) -> float:
    """Parse the maximum time to wait for healthy services after a batch, and return it in seconds.

    Raises ``SettingsError`` if the value is invalid or shorter than the default timeout of 150 seconds.
    """
    if timeout is None:
        return MAX_WAIT_SECONDS
    span = timeout if isinstance(timeout, timedelta) else parse_duration(str(timeout), "`health_timeout`")
    # A shorter timeout would reject valid changes. It would not save time either, because the wait ends as soon as the
    # services are healthy.
    if span.total_seconds() < MAX_WAIT_SECONDS:
        raise SettingsError(
            f"`health_timeout` is {timeout}, which is less than the minimum of {MAX_WAIT_SECONDS:.0f} seconds",
            hint="give a longer time, such as 3m, or leave it out",
        )
    return span.total_seconds()


def plan_rollout(session: Session, request: RolloutRequest, source: str | Path | None) -> RolloutPlan:
    """Plan a rollout without changing anything. See ``Environment.plan_rollout`` for details."""
    checker = OptionChecker(session, request.environment_id, source)
    with _open_target(session, request, checker, dry_run=True) as target:
        return target.preview()


def deploy(
    session: Session,
    request: RolloutRequest,
    source: str | Path,
    sync_nodes: SyncNodes,
    *,
    safeguards: Safeguards,
    confirm: Callable[[RolloutPlan], bool],
    listener: RolloutListener,
    interruption: Interruption,
) -> RolloutReport:
    """Run a rollout and return its report. See ``Environment.deploy`` for details."""
    if session.settings.nailgun is None:
        error = build_no_nailgun_error(session.settings)
        raise replace(error, message=f"cannot run tasks: {error.message}", hint=f"{error.hint}; `dry_run` still works")
    provider = get_provider(source)
    if not provider.supports_writes:
        raise SettingsError(f"a sync from {source} cannot change files on nodes", hint="set `source` to mcollective")
    checker = OptionChecker(session, request.environment_id, source, use_full_timeouts=True)
    with (
        _open_target(session, request, checker, dry_run=False) as target,
        _record_findings_at_exit(session, target.finder.tracker.database, request.environment_id),
        lock_out_rollouts(session, target.finder.tracker.database, request.environment_id) as lease,
    ):
        assert target.transactions is not None
        open_batch = target.transactions.journal.load().open_batch
        if request.options.is_noop and open_batch and not open_batch.is_noop:
            raise SettingsError(
                "`noop` cannot be used until the interrupted rollout is finished",
                hint="to finish it, run `configdb-sync deploy` without `noop`; this may restart services",
            )
        masker = _load_masker(session, request.environment_id)
        node_services = provider.get_services(session)
        check_option_edits(session, target.finder.tracker, node_services, target.node_ids)
        rollout = Rollout(
            target=target,
            transactions=target.transactions,
            tracker=target.finder.tracker,
            services=ServiceSupervisor(node_services, safeguards.allow_agent_restart, checker.inspector),
            health=HealthMonitor(
                node_services,
                session.clock,
                safeguards.allowed_stops,
                safeguards.health_seconds,
                listener.on_health_wait,
            ),
            probe=CommandProbe(safeguards.check_command, request.environment_id) if safeguards.check_command else None,
            allow_degraded=safeguards.allow_degraded,
            allow_saved_changes=safeguards.allow_saved_changes,
            sync=lambda node_ids: target.edit_finder.note_sync(sync_nodes(node_ids)),
            masker=masker,
            confirm=confirm,
            listener=listener,
            check_lock=lease.check,
            interruption=interruption,
        )
        report = run_rollout(rollout)
    if report.problems:
        with log_tracking_errors():
            check_stages(session, request.environment_id)
    if report.has_started:
        notify_fuel(session, request.environment_id)
    return report


@contextmanager
def _record_findings_at_exit(session: Session, database: Database, environment_id: int) -> Iterator[None]:
    """When the ``with`` block exits, record findings for any unfinished batch and any stopped services.

    The findings are recorded even if the rollout fails. The rollout lock must be released before the block exits.
    """
    try:
        yield
    finally:
        # An error here must not hide the rollout's outcome. The watcher repeats these checks later.
        with suppress(ConfigDBSyncError):
            check_interrupted_batch(session, database, environment_id)
            record_outages(FindingStore(database, session.clock), RolloutJournal(database, environment_id))
        update_status(session, environment_id)


def finish_new_nodes(session: Session, environment_id: int, source: str | Path) -> list[str]:
    """Check the nodes' services after a Fuel deployment. See ``Environment.finish_new_nodes`` for details."""
    # The deployment may have added or removed the only nodes that a held change applies to.
    with log_tracking_errors():
        change_holds(session, environment_id, HoldRequest(HoldEditor.update))
    with closing(session.open_database()) as database:
        tracker, journal = DeploymentTracker(database, environment_id), RolloutJournal(database, environment_id)
        node_ids = set(tracker.pop_new_nodes())
        with log_tracking_errors():
            check_reset_options(session, tracker, source)
        try:
            checked_ids = _check_nodes(session, tracker, journal, source, node_ids)
            with log_tracking_errors():
                review_history(session, database, environment_id, source, wait_seconds=_DEPLOYMENT_END_SECONDS)
            return checked_ids
        finally:
            record_outages(FindingStore(database, session.clock), journal)
            update_status(session, environment_id)
            notify_fuel(session, environment_id)


def _check_nodes(
    session: Session, tracker: DeploymentTracker, journal: RolloutJournal, source: str | Path, new_ids: set[str]
) -> list[str]:
    """Check the nodes with unverified changes, and restart the services on the new nodes."""
    environment_id = tracker.environment_id
    unverified = tracker.list_unchecked()
    # Do not take the rollout lock if a batch is unfinished. The lock would make an interrupted batch appear to be
    # running, and would prevent `deploy` from finishing it.
    has_work = (new_ids or unverified) and journal.load().changing_batch is None
    services = get_provider(source).get_services(session) if has_work else None
    if services is None:
        return []
    if new_ids and (nailgun := session.connect_nailgun()):
        with nailgun:
            new_ids -= {node.uid for node in nailgun.list_nodes(environment_id) if node.status in FAILED_STATUSES}
    finisher = NewNodeFinisher(
        tracker,
        journal,
        ServiceSupervisor(services),
        HealthMonitor(services, session.clock),
        partial(change_holds, session, environment_id),
    )
    with lock_out_rollouts(session, tracker.database, environment_id):
        # Check the existing nodes first, so that a change that broke them is not activated on new nodes.
        checked_ids = finisher.check_unverified(unverified)
        with open_view(session, environment_id) as view:
            nodes = ChangeFinder(tracker, None, None).find(view, dict.fromkeys(new_ids, NodeCondition()))
        return [*checked_ids, *finisher.finish({changes.node.id: changes for changes in nodes})]


@contextmanager
def _open_target(
    session: Session, request: RolloutRequest, checker: OptionChecker, *, dry_run: bool
) -> Iterator[RolloutSelection]:
    """Open the connections that are needed to plan a rollout, and yield its ``RolloutSelection``.

    Raises ``SettingsError`` if the request cannot be carried out.
    """
    environment_id, nailgun = request.environment_id, session.connect_nailgun()
    with nailgun or nullcontext(), closing(session.open_database()) as database:
        if request.options.is_noop and nailgun and nailgun.is_fuel_9_0():
            raise SettingsError(
                "Fuel 9.0 does not support `noop`, and would really run the tasks",
                hint="use `dry_run` instead to see the plan",
            )
        reader_map = load_reader_map(session, environment_id)
        finder = ChangeFinder(DeploymentTracker(database, environment_id), reader_map, nailgun)
        node_ids = None
        if not request.selection.selects_all_nodes:
            with session.open_client() as client:
                inventory = session.load_inventory(client, environment_id)
            nodes = [*inventory.nodes, *finder.list_unknown_nodes(inventory)]
            node_ids = [node.id for node in select_nodes(nodes, *request.selection)]
        journal = RolloutJournal(database, environment_id)
        transactions = FuelTransactions(nailgun, environment_id, journal, session.clock) if nailgun else None
        load_masker = partial(_load_masker, session, environment_id)
        option_check = PlanOptionCheck(
            checker.inspect_options, checker.services, load_masker, checker.cache_file, dry_run
        )
        yield RolloutSelection(
            node_ids,
            request.options,
            finder,
            transactions,
            option_check,
            ManualEditFinder(partial(_open_planning_run, checker), cache(load_masker)),
            open_view=partial(open_view, session, environment_id),
            change_holds=partial(change_holds, session, environment_id),
            refresh=partial(_refresh, session, finder, journal),
        )


def _open_planning_run(checker: OptionChecker, node_ids: Collection[str]) -> AbstractContextManager[Run]:
    """Open a sync run for previewing the given nodes, using the same source as the rollout's syncs.

    Raises ``SettingsError`` if that source cannot access the files on the nodes.
    """
    session, environment_id = checker.bus_session, checker.environment_id
    source = checker.source or find_last_source(session, environment_id)
    if not get_provider(source).supports_writes:
        raise SettingsError(
            f"a sync from {source} does not read the files on the nodes", hint="set `source` to mcollective"
        )
    options = replace(build_run_options(session.settings, environment_id), nodes=tuple(node_ids))
    return open_run(session, source, options)


def _refresh(session: Session, finder: ChangeFinder, journal: RolloutJournal) -> None:
    assert finder.nailgun is not None
    store = FindingStore(journal.database, session.clock)
    record_outages(store, journal)
    finder.tracker.refresh(finder.nailgun, journal.find_own_transaction)
    record_deployments(store, journal.environment_id, finder.tracker.summarize())


def _load_masker(session: Session, environment_id: int) -> Masker:
    with open_view(session, environment_id) as view:
        return view.load_masker(view.read_rules())
