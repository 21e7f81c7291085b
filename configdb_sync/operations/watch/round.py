"""Check an environment for the ``watch`` command: compute a sync plan, and store the findings.

A check does not lock the environment, so it never delays a sync. However, a half-finished sync would look like drift.
The environment is therefore skipped if a sync is running or starts during the check. It is also skipped during a Fuel
deployment, because Fuel rewrites the files between the stages.

The result of each check is stored as a ``WatchRound``.
"""

import logging
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass, replace
from datetime import datetime, timedelta

from configdb_sync.basics.common.blocks import LargeBlockCache
from configdb_sync.basics.common.clock import Clock
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.core.overrides.render.rendering import Rendering
from configdb_sync.core.overrides.tracking.pending import forecast_expiries
from configdb_sync.core.overrides.tracking.progress import DeploymentSummary
from configdb_sync.core.overrides.tracking.states import KeyState
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.core.sync.plan import Plan, is_outage
from configdb_sync.core.sync.run import Run
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.infrastructure.store.approvals import Approvals
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.lease import Lease
from configdb_sync.infrastructure.store.runs import RUNNING, RunStore, StoredRun
from configdb_sync.infrastructure.store.sync_states import mark_all_unchecked
from configdb_sync.operations.findings.detection import (
    FIXED_BY_SYNC_KINDS,
    build_error_finding,
    build_outage_finding,
    collect_deployment_findings,
    collect_missing_node_findings,
    collect_plan_findings,
    collect_run_findings,
    find_edited_overrides,
    get_findings_exit_code,
    is_unreadable,
)
from configdb_sync.operations.findings.lifecycle import (
    can_evaluate_nodes,
    record_check,
    record_checked_nodes,
    record_planned_nodes,
    record_removed_nodes,
)
from configdb_sync.operations.findings.model import (
    FUEL_KINDS,
    Finding,
    FindingKind,
    StoredFinding,
    describe_skipped_nodes,
)
from configdb_sync.operations.findings.overrides import OverrideFindings
from configdb_sync.operations.findings.store import SKIPPED, FindingStore, WatchRound

LEASE_NAME = "the watch"
_LOG = logging.getLogger(__name__)


@dataclass(frozen=True)
class WatchLimits:
    """The time thresholds that the ``watch`` command uses.

    Attributes:
        max_run_age: An environment or node that has not been synced for this long is reported.
        expiry_window: An override that expires within this time is counted as expiring.
    """

    max_run_age: timedelta = timedelta(days=30)
    expiry_window: timedelta = timedelta(days=7)


@dataclass(frozen=True)
class WatchResult:
    """The stored result of checking an environment, with its open findings and the resulting exit code.

    ``overwritten_ids`` contains the nodes on which an overridden value was edited manually. The edit is reported as
    drift rather than as a pending change, but the node still needs a sync to restore the override.
    """

    round: WatchRound
    findings: tuple[StoredFinding, ...]
    exit_code: ExitCode
    has_plan: bool = False
    overwritten_ids: frozenset[str] = frozenset()

    @property
    def needs_sync(self) -> bool:
        """Whether the check found a problem that a sync would fix."""
        is_reported = any(finding.kind in FIXED_BY_SYNC_KINDS for finding in self.findings)
        return self.has_plan and (is_reported or bool(self.overwritten_ids))

    @property
    def pending_ids(self) -> set[str]:
        """The IDs of the nodes with files that are waiting for a sync."""
        pending = (finding for finding in self.findings if finding.kind is FindingKind.PENDING)
        return {*self.overwritten_ids, *(finding.node for finding in pending if finding.node)}


@dataclass(frozen=True)
class _PlanFindings:
    """The findings from a sync plan and from the overrides, or the reason why no plan could be computed."""

    findings: list[Finding]
    overrides: OverrideFindings | None = None
    failure: ConfigDBSyncError | None = None
    skip_reason: str | None = None
    has_evaluated_nodes: bool = False
    overwritten_ids: frozenset[str] = frozenset()


@dataclass(frozen=True)
class Watch:
    """Checks environments for drift and other problems.

    Each callback takes an environment ID as its first argument.

    Attributes:
        open_run: Opens a sync run, which is used only to compute a plan.
        refresh_deployments: Updates the deployment states of the overridden keys, and the findings that depend on them.
        open_view: Opens the environment's overrides for reading.
        check_options: Checks the service options on the given nodes, and marks manually edited options as undeployed.
    """

    database: Database
    open_run: Callable[[int], AbstractContextManager[Run]]
    clock: Clock
    limits: WatchLimits
    refresh_deployments: Callable[[int], DeploymentSummary]
    open_view: Callable[[int], AbstractContextManager[OverrideView]]
    check_options: Callable[[int, Collection[str]], None]

    @contextmanager
    def lock(self, holder: str, host: str) -> Iterator[None]:
        """Hold a lease so that only one watcher uses the database at a time.

        Raises ``BusyError`` if another watcher holds the lease.
        """
        lease = Lease(self.database, LEASE_NAME, holder, host, self.clock)
        lease.acquire(0.0)
        with lease.keep_alive():
            yield

    def check(self, environment_id: int) -> WatchResult:
        """Check an environment, and store its findings.

        ConfigDB, Nailgun and node failures are reported as findings. Raises ``StateError`` if the state database is
        unavailable.
        """
        started_at = self.clock.now()
        run_store = RunStore(self.database, self.clock)
        run_before = _get_latest_run(run_store, environment_id)
        if run_before is not None and run_before.outcome == RUNNING:
            return self._save_skipped_round(environment_id, started_at, _describe_run(run_before))
        plan_findings = self._plan_and_collect_findings(environment_id, run_before)
        last_run = _get_latest_run(run_store, environment_id)
        if last_run is not None and last_run != run_before:
            return self._save_skipped_round(environment_id, started_at, _describe_run(last_run))
        if plan_findings.skip_reason is not None:
            mark_all_unchecked(self.database, environment_id)
            return self._save_skipped_round(environment_id, started_at, plan_findings.skip_reason)

        now = self.clock.now()
        sync_times = run_store.get_last_sync_times(environment_id)
        overrides = plan_findings.overrides
        nodes = () if overrides is None else overrides.plan.nodes
        node_sync_times = {
            node.node: sync_times.get(node.node) for node in nodes if not node.is_skipped and not is_unreadable(node)
        }
        run_findings = collect_run_findings(environment_id, last_run, node_sync_times, now, self.limits.max_run_age)
        # Check only the nodes that responded, to avoid waiting for a second timeout.
        self.check_options(environment_id, node_sync_times.keys())
        summary = self.refresh_deployments(environment_id)
        deployment_findings = collect_deployment_findings(
            environment_id, summary, self._store.list_open(environment_id)
        )
        findings = [*plan_findings.findings, *run_findings, *deployment_findings]
        if has_outage := overrides is not None and is_outage(nodes, overrides.plan.missing_ids):
            # If all nodes are silent, the fault is probably not in the nodes, so one finding replaces theirs.
            other_findings = (finding for finding in findings if finding.kind is not FindingKind.NODE_FAILED)
            findings = [build_outage_finding(environment_id, nodes), *other_findings]
        if overrides is not None:
            Approvals(self.database, self.clock).record_planned(environment_id, overrides.plan.unsafe_changes)
            if plan_findings.has_evaluated_nodes:
                record_checked_nodes(self._store, overrides.plan, last_run)
        record_check(
            self._store, environment_id, findings, overrides, has_evaluated_nodes=plan_findings.has_evaluated_nodes
        )

        # The caller has already updated the findings that a plan cannot detect.
        fuel_findings = [finding for finding in self._store.list_open(environment_id) if finding.kind in FUEL_KINDS]
        exit_code = get_findings_exit_code([*findings, *fuel_findings], plan_findings.failure)
        skipped_nodes = describe_skipped_nodes(
            [node.node for node in nodes if node.is_skipped], [node.node for node in nodes if node.is_undeployed]
        )
        watch_round = WatchRound(environment_id, started_at, now, exit_code.name, skipped_nodes)
        if overrides is None or has_outage:
            watch_round = replace(watch_round, text=findings[0].text)
        else:
            rules = [rule for rule in overrides.rules if not rule.is_expired(now)]
            expiring = sum(rule.is_expired(now + self.limits.expiry_window) for rule in rules)
            watch_round = replace(
                watch_round, last_completed=now, nodes=len(nodes), overrides=len(rules), expiring=expiring
            )

        return replace(self._save_round(watch_round, exit_code), overwritten_ids=plan_findings.overwritten_ids)

    @property
    def _store(self) -> FindingStore:
        return FindingStore(self.database, self.clock)

    def _plan_and_collect_findings(self, environment_id: int, run_before: StoredRun | None) -> _PlanFindings:
        """Compute a sync plan and collect its findings. If planning fails, the error is returned as a finding."""
        try:
            with self.open_run(environment_id) as run:
                if run.node_list is not None and run.node_list.has_running_deployment:
                    return _PlanFindings([], skip_reason="Fuel is deploying nodes")
                plan = run.plan()
                if _get_latest_run(RunStore(self.database, self.clock), environment_id) != run_before:
                    # A sync has started, so the plan is outdated. The caller skips this check.
                    return _PlanFindings([])
                record_removed_nodes(self._store, environment_id, plan.removed_ids)
                if can_evaluate_nodes(run):
                    record_planned_nodes(self._store, plan)
                overrides, key_states = self._check_overrides(run, plan)
                findings = [*collect_plan_findings(plan, key_states), *overrides.collect()]
                if run.node_list is None:  # A node that Nailgun no longer lists was removed on purpose.
                    findings += collect_missing_node_findings(plan, can_forget=run.can_forget_nodes)
                overwritten_ids = frozenset(node_id for node_id, _ in find_edited_overrides(plan, key_states))
                return _PlanFindings(
                    findings, overrides, has_evaluated_nodes=can_evaluate_nodes(run), overwritten_ids=overwritten_ids
                )
        except ConfigDBSyncError as error:
            failure = error.detach()
        except Exception as error:
            # Continue with the other environments. The error's message is omitted because it may contain a secret.
            _LOG.debug("environment %s", environment_id, exc_info=True)
            hint = f"run `configdb-sync plan --env {environment_id}` for details"
            failure = ConfigDBSyncError(f"internal error: {type(error).__name__}", hint=hint)
        return _PlanFindings([build_error_finding(environment_id, failure)], failure=failure)

    def _check_overrides(self, run: Run, plan: Plan) -> tuple[OverrideFindings, Sequence[KeyState]]:
        """Record which overrides the plan found in the nodes' files.

        Returns the override findings and the updated key states, which are the same states that other commands now
        report.
        """
        if plan.environment_change.creates_environment:
            return OverrideFindings(plan), ()
        tracker = DeploymentTracker(self.database, plan.environment)
        tracker_stamp = tracker.store.read_stamp()
        read_ids = {node.node for node in plan.nodes if node.inventory_node and run.source.supports_writes}
        tracker.record_seen({node_id: plan.seen_digests.get(node_id) for node_id in read_ids})
        expiries = {}

        def note_expiries(rendering: Rendering) -> None:
            expiries[rendering.data.node.id] = forecast_expiries(rendering)

        with LargeBlockCache().activate(), self.open_view(plan.environment) as view:
            # Skip the nodes that were read but have no digests in the plan. They either have no overrides, or are
            # unchanged since their last complete sync.
            key_states = view.list_key_states(
                skipped_ids=read_ids - plan.seen_digests.keys(), on_rendering=note_expiries
            )
            tracker.record_states(key_states, view.inventory.missing_ids, view.now)
            tracker.record_expiries(expiries)
            if tracker.store.read_stamp() != tracker_stamp:
                # The watcher does not lock the environment, so it may have overwritten the key counts from a concurrent
                # override change. Mark the counts as invalid.
                tracker.store.save_validity_marker(None)
            rule_set = view.adopt(view.storage.read_rules()).rule_set
            held = view.summarize_holds(rule_set)
        rules = [shown for rule in rule_set.rules for shown in rule.shown]
        return OverrideFindings(plan, rules, view.inventory.nodes, held), key_states

    def _save_skipped_round(self, environment_id: int, started_at: datetime, text: str) -> WatchResult:
        return self._save_round(WatchRound(environment_id, started_at, self.clock.now(), SKIPPED, text), ExitCode.OK)

    def _save_round(self, watch_round: WatchRound, exit_code: ExitCode) -> WatchResult:
        self._store.save_round(watch_round)
        # Read the result back. If this check could not compute a plan, the store keeps the previous counts.
        stored_round = self._store.read_rounds()[watch_round.environment]
        open_findings = tuple(self._store.list_open(watch_round.environment))
        return WatchResult(stored_round, open_findings, exit_code, has_plan=watch_round.last_completed is not None)


def _describe_run(run: StoredRun) -> str:
    return f"run {run.id} is in progress" if run.outcome == RUNNING else f"run {run.id} started during the check"


def _get_latest_run(run_store: RunStore, environment_id: int) -> StoredRun | None:
    return next(iter(run_store.list_recent(environment_id, 1)), None)
