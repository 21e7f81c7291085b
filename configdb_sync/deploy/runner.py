"""The flow of a rollout: resume, plan, confirm, and then sync, run and check each batch (U34, U37, U38).

A batch is either a transaction in Fuel, or *direct*: it then only writes service options, and undoes that if it fails.

Only the open batch is recorded. What remains to be done after an interruption follows from a new plan.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import NamedTuple, Protocol

from configdb_sync.common.masking import Masker
from configdb_sync.common.names import format_names, natural_sort_key
from configdb_sync.common.wording import format_node_ids, group_by_line
from configdb_sync.deploy.clusters import CLUSTERS, CONTROL_PLANE
from configdb_sync.deploy.health import HealthMonitor, describe_stopped
from configdb_sync.deploy.journal import OpenBatch
from configdb_sync.deploy.planning import Batch, ChangedKey, NodeChanges, RolloutPlan
from configdb_sync.deploy.probe import PROBE_ITEM, CommandProbe
from configdb_sync.deploy.report import (
    RETRY_HINT,
    DegradedClusterError,
    RolloutFailedError,
    RolloutReport,
    TransactionResult,
    build_node_error,
)
from configdb_sync.deploy.services import ServiceSupervisor
from configdb_sync.deploy.tracker import DeploymentTracker
from configdb_sync.deploy.transactions import FuelTransactions
from configdb_sync.deploy.way_back import describe_way_back
from configdb_sync.errors import ConfigDBSyncError, NodeError, PlanChangedError, RunOutcomeUnknownError, UnsafeError
from configdb_sync.hiera.keys import KeyPath, format_key
from configdb_sync.overrides.rules import Change
from configdb_sync.overrides.states import OriginalLines
from configdb_sync.sync.report import Report

_MISSING_PROBE_HINT = f"give `check` again, or go on without it with `allow_stop={PROBE_ITEM}`"


class RolloutListener:
    """Receives the progress of a rollout. This base class ignores it."""

    def on_sync_done(self, report: Report) -> None:
        """Handle a finished sync."""

    def on_batch_start(self, batch: Batch, number: int, count: int) -> None:
        """Handle the start of a batch. ``number`` counts from 1 to ``count``."""

    def on_rollback(self, batch: Batch) -> None:
        """Handle the start of a rollback. ``batch`` has the nodes that get their old lines back."""

    def on_progress(self, transaction: TransactionResult) -> None:
        """Handle the current state of a transaction. Called every few seconds, and when it has ended."""


class RolloutTarget(Protocol):
    """The selected nodes of an environment."""

    def plan(self) -> RolloutPlan:
        """Return what is left to deploy."""

    def find_changes(self, node_ids: Collection[str]) -> Mapping[str, NodeChanges]:
        """Return what is left to deploy on some nodes, by node ID. Those that have left the environment are omitted."""

    def find_causes(self, keys: Collection[tuple[str, KeyPath]]) -> list[Change]:
        """Return the changes of the overrides behind some pairs of node ID and key. See ``way_back``."""

    def refresh(self) -> None:
        """Bring the keys' status and the findings up to date."""


class _Verdict(NamedTuple):
    """How a batch has ended.

    Attributes:
        healthy_ids: The nodes on which every step has succeeded.
        down: The health items that are no longer healthy, by ID of the batch's nodes and their peers.
        unread: The resource types whose options a program may still lack, by node ID.
    """

    healthy_ids: set[str]
    down: Mapping[str, frozenset[str]]
    unread: Mapping[str, Collection[str]]


@dataclass
class RolloutRunner:
    """One rollout. The caller holds the environment's rollout lock, which ``check_lock`` verifies."""

    target: RolloutTarget
    transactions: FuelTransactions
    tracker: DeploymentTracker
    services: ServiceSupervisor
    health: HealthMonitor
    probe: CommandProbe | None
    allow_degraded: bool
    sync: Callable[[Collection[str]], Report]
    masker: Masker
    confirm: Callable[[RolloutPlan], bool]
    listener: RolloutListener
    check_lock: Callable[[], None]
    _report: RolloutReport = field(init=False)
    _begun_keys: dict[str, tuple[ChangedKey, ...]] = field(default_factory=dict, init=False)
    _has_started: bool = field(default=False, init=False)

    def run(self) -> RolloutReport:
        """Deploy until the first failure. An error is raised if nothing has been done yet, and reported otherwise."""
        self._report = RolloutReport(RolloutPlan(self.transactions.environment_id))
        try:
            self._deploy()
        except ConfigDBSyncError as error:
            if not self._has_started:
                raise
            self._add_errors(error.detach())
        unchecked = [*self.health.unchecked, *self.services.unchecked]
        return replace(
            self._report,
            notes=tuple(group_by_line(dict.fromkeys([*self.services.notes, *unchecked]))),
            has_unchecked=bool(unchecked),
            checked=tuple(
                group_by_line(sorted(set(self.health.checked), key=lambda pair: (pair[1], natural_sort_key(pair[0]))))
            ),
            not_checked=tuple(self._list_blind_spots()),
            way_back=self._describe_way_back() if self._report.problems or self._report.undeployed else None,
        )

    def _describe_way_back(self) -> str:
        """Return how to revert the values that have begun to be deployed, also where they are still waiting."""
        planned_keys = self._report.plan.keys
        begun_effects = {key.effect for keys in (self._begun_keys or planned_keys).values() for key in keys}
        suspect_keys = [
            (node_id, key.path)
            for node_id, keys in (planned_keys | self._begun_keys).items()
            for key in keys
            if key.effect in begun_effects
        ]
        causes: list[Change] = []
        down: Mapping[str, frozenset[str]] = {}
        # The state or ConfigDB may be what has failed. The advice is then less specific.
        with suppress(ConfigDBSyncError):
            down = self.transactions.journal.load().stopped_services
            causes = self.target.find_causes(suspect_keys)
        report = self._report
        is_rolled_back = bool(report.rolled_back_ids) and not (down or report.undeployed or report.deployed_ids)
        return describe_way_back(causes, list(self._iter_way_back_arguments(down)), is_rolled_back=is_rolled_back)

    def _iter_way_back_arguments(self, down: Mapping[str, frozenset[str]]) -> Iterator[str]:
        """Yield the arguments with which ``deploy`` is not refused, and cannot reach a node that is still untouched."""
        plan = self._report.plan
        if node_ids := sorted({*self._begun_keys, *down}, key=natural_sort_key):
            yield from ("--node", ",".join(node_ids))
        joint_clusters = {
            next(cluster.name for cluster in CLUSTERS if plan.members[node_id].intersection(cluster.roles))
            for node_id in plan.together_reasons
        }
        if joint_clusters:
            yield from ("--together", ",".join(sorted(joint_clusters)))
        # The operator's command may keep failing until the last node has gone back.
        if allowed_stops := {
            *self.health.allowed_stops,
            *(PROBE_ITEM for items in down.values() if PROBE_ITEM in items),
        }:
            yield from ("--allow-stop", ",".join(sorted(allowed_stops)))
        if self.allow_degraded or any(isinstance(error, DegradedClusterError) for error in self._report.errors):
            yield "--allow-degraded"
        if self.services.may_restart_agents:
            yield "--allow-agent-restart"

    def _list_blind_spots(self) -> Iterator[str]:
        """Yield what may be broken on the deployed nodes although they have passed."""
        report = self._report
        roles = {role for node_id in report.deployed_ids for role in report.plan.members.get(node_id, ())}
        if storage_roles := sorted(roles.difference(CONTROL_PLANE.roles)):
            yield f"whether the replicas of {format_names(storage_roles)} have caught up"
        if report.deployed_ids and self.probe is None:
            yield "whether real requests succeed; --check runs your own probe"

    def _deploy(self) -> None:
        entry = self.transactions.journal.load()
        if entry.open_batch is not None:
            self._finish(entry.open_batch, is_resumed=True)
        if entry.stopped_services:
            is_online = {node_id: node.is_online for node_id, node in self.transactions.find_conditions().items()}
            self.health.recheck_outages(self.transactions.journal, is_online)
            self.target.refresh()
        plan = self.target.plan()
        self._report = replace(self._report, plan=plan)
        if self._report.errors or not (plan.batches or plan.pending_ids):
            return
        self.transactions.list_plugin_tasks()  # It raises if the plugin is not enabled.
        self.transactions.check_idle(runs_tasks=plan.runs_tasks)
        self._check_safe(plan, plan.batches)
        self.services.check_lists(plan.listed_options)
        if not self._ask(plan):
            return
        # The later batches are synced in their turn, so that a failure leaves their files as they are.
        first_ids = {*(plan.batches[0].keys if plan.batches else ()), *(plan.pending_ids - plan.keys.keys())}
        unsynced_ids = self._sync(sorted(first_ids, key=natural_sort_key))
        # The sync may have found changes that ConfigDB did not know of, such as a file that Fuel has rewritten.
        plan = self.target.plan()
        if plan.exceeds(self._report.plan) and not self._ask(plan):
            return
        left_out = {node_id: "the node could not be synced" for node_id in unsynced_ids if node_id not in plan.keys}
        self._report = replace(self._report, plan=replace(plan, left_out={**plan.left_out, **left_out}))
        for number, batch in enumerate(plan.batches, start=1):
            self._check_safe(plan, [batch])
            self.listener.on_batch_start(batch, number, len(plan.batches))
            if number > 1 or not first_ids.issuperset(batch.keys):
                unsynced_ids = self._sync(batch.node_ids)
            if failed_ids := [node_id for node_id in unsynced_ids if node_id in batch.keys]:
                raise RolloutFailedError(
                    f"{format_node_ids(failed_ids)} could not be synced, so the batch was not started",
                    hint="see `configdb-sync plan` for the cause, or leave the nodes out with `node`",
                )
            self._finish(self._start(batch, noop=plan.is_noop), is_resumed=False)
            # A value that a member's daemon has not read is untested. On the others, it would wait for their restart.
            if self._report.errors or self._report.undeployed.keys() & batch.keys.keys() & plan.members.keys():
                return

    def _check_safe(self, plan: RolloutPlan, batches: Sequence[Batch]) -> None:
        """Raise ``UnsafeError`` if these batches put more than one member of a cluster at risk without consent."""
        if plan.errors:
            raise UnsafeError(plan.errors[0])
        down = self.transactions.journal.load().stopped_services
        probed_ids = [node_id for batch in batches for node_id in batch.node_ids if PROBE_ITEM in down.get(node_id, ())]
        if probed_ids and not plan.is_noop and self._is_probe_missing:
            raise UnsafeError(_describe_missing_probe(probed_ids), hint=_MISSING_PROBE_HINT)
        for batch in batches:
            if batch.is_direct:
                self.services.check_restartable(batch)
        has_member = any(node_id in plan.members for batch in batches for node_id in batch.keys)
        if has_member and not plan.is_noop and not self.allow_degraded:
            self._check_not_suspect(batches[0])
            self.health.check_peers(batches, plan.members, self.transactions.find_conditions())

    def _check_not_suspect(self, batch: Batch) -> None:
        """Raise ``DegradedClusterError`` if a node would get the very change that has harmed it from another node."""
        suspects = self.transactions.journal.load().suspects
        for node_id, keys in batch.keys.items():
            if names := [format_key(key.key) for key in keys if (key.path, key.digest) in suspects.get(node_id, ())]:
                raise DegradedClusterError(
                    f"a service went down on node {node_id} when another member got the change of"
                    f" {format_names(names)}, so the same change would be no repair",
                    hint="correct the override, or start the service. If the change was not the cause, or all members"
                    " need it, give `allow_degraded`",
                )

    def _ask(self, plan: RolloutPlan) -> bool:
        is_confirmed = self.confirm(plan)
        self._report = replace(self._report, plan=plan, is_declined=not is_confirmed)
        return is_confirmed

    def _start(self, batch: Batch, *, noop: bool) -> OpenBatch:
        self.check_lock()
        self.transactions.check_idle(runs_tasks=not batch.is_direct)
        self.target.refresh()  # If the sync could not reach Nailgun, the transaction would not count as later than it.
        self._check_unchanged(batch)
        if noop:
            return self.transactions.start(batch, {}, self.masker, noop=True)
        expected = self._take_baseline(batch)
        self._restore_leftovers(batch)
        if batch.is_direct:
            # A resumed batch must not take its own lines for the old ones, so they are kept before it is opened.
            self.services.save_options(batch)
            request = OpenBatch(batch, expected, is_noop=False, previous_id=self.transactions.find_last_id())
            self.tracker.record_lines(batch, OriginalLines.PRESERVED)
            self.transactions.save(request)
            return request
        if any(key.dropped_options for keys in batch.keys.values() for key in keys):
            self._set_outcome(batch, batch.keys)
            self.services.remove_options(batch)
        try:
            return self.transactions.start(batch, expected, self.masker, noop=False)
        except RunOutcomeUnknownError:
            self._set_outcome(batch, batch.keys)
            raise

    def _restore_leftovers(self, batch: Batch) -> None:
        """Put back the lines that an earlier rollback could not, so that this batch does not take bad ones for old."""
        unrestored = self.transactions.journal.load().unrestored
        options = {node_id: unrestored[node_id] for node_id in batch.keys if node_id in unrestored}
        for node_id, error in self.services.restore_options(options).items():
            if batch.is_direct:
                raise RolloutFailedError(
                    f"cannot finish an earlier rollback on node {node_id}: {error.message}",
                    hint="check the node, or go on without its old lines with `redeploy`",
                )

    def _take_baseline(self, batch: Batch) -> dict[str, frozenset[str]]:
        """Return the health items that must be healthy after a batch, by node ID."""
        baseline = self.health.take_baseline(batch.node_ids, self.transactions.journal.load().stopped_services)
        if batch.is_control_plane:
            members = self._report.plan.members
            peer_ids = [
                node_id
                for node_id, condition in self.transactions.find_conditions().items()
                if condition.is_online
                and node_id not in batch.keys
                and not members.get(node_id, frozenset()).isdisjoint(CONTROL_PLANE.roles)
            ]
            baseline |= self.health.take_peer_baseline(peer_ids)
        if self.probe is not None:  # So a call that resumes this batch knows if it lacks the command.
            baseline |= {node_id: baseline.get(node_id, frozenset()) | {PROBE_ITEM} for node_id in batch.keys}
        return baseline

    def _check_unchanged(self, batch: Batch) -> None:
        """Raise unless a batch is as it was confirmed. The plugin's stages would sync, and so deploy, any new rule."""
        nodes = self.target.find_changes(batch.node_ids)
        for node_id in batch.node_ids:
            changes = nodes.get(node_id)
            if changes is None or changes.condition.obstacle:
                reason = changes.condition.obstacle if changes else "the node has left the environment"
                raise RolloutFailedError(str(reason), node=node_id, hint=RETRY_HINT)
            is_confirmed = {key.effect for key in changes.keys} <= {key.effect for key in batch.keys[node_id]}
            needs_all_tasks = changes.condition.has_failed and (batch.is_quick or batch.is_direct)
            if not is_confirmed or needs_all_tasks or (batch.is_direct and changes.direct_obstacle):
                raise PlanChangedError(
                    f"the overrides or the status of node {node_id} have changed since the plan was confirmed",
                    hint=RETRY_HINT,
                )

    def _finish(self, request: OpenBatch, *, is_resumed: bool) -> None:
        """Bring an open batch to its end. Each step can be repeated, so the next call starts over if one raises."""
        self._begun_keys |= request.batch.keys
        if not request.is_noop:
            self._set_outcome(request.batch, request.batch.keys)
        if not request.batch.is_direct:
            self._finish_transaction(request, is_resumed=is_resumed)
        elif is_resumed:
            self._resume_direct(request)
        else:
            self._finish_direct(request)

    def _finish_transaction(self, request: OpenBatch, *, is_resumed: bool) -> None:
        """Follow a transaction, and look at its result."""

        def report_progress(result: TransactionResult) -> None:
            self._has_started = True
            self.listener.on_progress(replace(result, is_resumed=is_resumed))

        result = self.transactions.follow(request, self.masker, report_progress)
        if result is not None:
            transactions = (*self._report.transactions, replace(result, is_resumed=is_resumed))
            self._report = replace(self._report, transactions=transactions)
        conditions = self.transactions.find_conditions()
        # One that was found without its ID may be someone else's, so it proves nothing, and the batch is repeated.
        if result is not None and request.id is not None:
            offline_ids = [node_id for node_id, condition in conditions.items() if not condition.is_online]
            self._add_errors(*result.find_failures(offline_ids))
            if request.is_noop and not result.is_noop:
                self._add_errors(
                    RolloutFailedError(
                        f"Nailgun ignored `noop`, and really ran the tasks of transaction {result.id}",
                        hint="check the services on these nodes, and use `dry_run` with this release",
                    )
                )
        elif not is_resumed:
            self._add_errors(RolloutFailedError(f"transaction {request.id} was deleted", hint=RETRY_HINT))
        if request.is_noop and (result is None or result.is_noop):
            self.transactions.save(None)
            return

        has_succeeded = bool(result and request.id and not self._report.errors)
        remaining = request.select(conditions)
        self.services.restore_quorum_policy(remaining.services)
        unsynced_ids = self._sync_after_tasks(remaining.batch)
        unread = self._activate_options(remaining) if has_succeeded else None
        verdict = self._inspect(remaining, unread, unsynced_ids)
        if result is not None:
            history_id = self.transactions.find_history_id(result.id)
            self.tracker.record_batch(remaining.batch, history_id, verdict.healthy_ids, verdict.unread)
        self._close(request.batch, verdict.down)
        self._report_outcome(request.batch, verdict.healthy_ids, verdict.unread)

    def _resume_direct(self, request: OpenBatch) -> None:
        """Continue an interrupted direct batch. It may restart services, so it stays open unless that is still safe."""
        self.transactions.check_idle(runs_tasks=False)
        conditions = self.transactions.find_conditions()
        # A peer that has gone offline meanwhile was not harmed by the batch.
        request = request.select(
            [node_id for node_id, node in conditions.items() if node.is_online or node_id in request.batch.keys]
        )
        batch = request.batch
        if not batch.keys or self.transactions.has_deployed_since(request):
            # The kept lines may be older than Fuel's. The keys are still undeployed, so the new plan has them.
            self._close(batch, self._check_health(request))
            self.services.discard_saved_options(batch.keys)
            return
        self.services.check_restartable(batch)
        if self._lacks_probe(request):
            raise UnsafeError(_describe_missing_probe(batch.keys), hint=_MISSING_PROBE_HINT)
        if not (request.is_rolling_back or self.allow_degraded):
            self.health.check_peers([batch], self.target.plan().members, conditions)
        self._has_started = True
        if request.is_rolling_back:
            self._add_errors(RolloutFailedError("an interrupted rollout had failed, and had begun to roll back"))
            self._roll_back(request)
        else:
            self._finish_direct(request)

    def _finish_direct(self, request: OpenBatch) -> None:
        """Write a batch's options, restart their readers, check the nodes, and roll back those that have failed."""
        batch = request.batch
        verdict = self._inspect(request, self._activate_options(request))
        passed_ids = verdict.healthy_ids
        # Controllers share a batch only if they must agree, so they also go back together.
        if batch.is_control_plane and passed_ids != batch.keys.keys():
            passed_ids = set()
        rollback = None
        if failed_ids := batch.keys.keys() - passed_ids:
            rollback = replace(request.select(failed_ids | request.services.keys() - passed_ids), is_rolling_back=True)

        self.tracker.record_lines(batch.select(passed_ids), None)
        self.tracker.record_options(batch.select(passed_ids), verdict.unread)
        self._close(batch, verdict.down, rollback)
        if rollback:
            self._roll_back(rollback)
        self._report_outcome(batch.select(passed_ids), passed_ids, verdict.unread)
        self.services.discard_saved_options(passed_ids)

    def _roll_back(self, request: OpenBatch) -> None:
        """Put the old lines back, restart their readers, and check again. One node's failure stops no other."""
        self.listener.on_rollback(request.batch)
        failures = self.services.restore_options(request.batch.options)
        self._add_errors(
            *(build_node_error(node_id, "put the old lines back", failures[node_id]) for node_id in failures)
        )
        down_before = self.transactions.journal.load().stopped_services
        restored_ids = set()
        for node_id in request.batch.select(request.batch.keys.keys() - failures.keys()).node_ids:
            batch = request.batch.select([node_id])
            try:
                self.services.revive(batch, {node_id: down_before.get(node_id, ())})
                if not self.services.reload_options(batch):
                    restored_ids.add(node_id)
            except RolloutFailedError as error:
                self._add_errors(error)

        down = self._check_health(request, is_rollback=True)
        recovered_ids = restored_ids - down.keys()
        if recovered_ids and not self._run_probe(request, recovered_ids):
            down |= dict.fromkeys(recovered_ids, frozenset({PROBE_ITEM}))
            recovered_ids = set()
        journal = self.transactions.journal
        journal.save(journal.load().close_rollback(request, down, failures))
        self.tracker.record_lines(request.batch.select(recovered_ids), OriginalLines.RESTORED)
        rolled_back_ids = sorted({*self._report.rolled_back_ids, *recovered_ids}, key=natural_sort_key)
        self._set_outcome(request.batch.select(recovered_ids), {})
        self._report = replace(self._report, rolled_back_ids=tuple(rolled_back_ids))
        self.services.discard_saved_options(request.batch.keys.keys() - failures.keys())
        self.target.refresh()

    def _activate_options(self, request: OpenBatch) -> Mapping[str, Collection[str]] | None:
        """Have the services read a batch's options. Return ``_Verdict.unread``, or None after a failure."""
        batch = request.batch
        changes = self.target.find_changes(batch.node_ids) if any(batch.options.values()) else {}
        if _has_withdrawn_option(batch, changes):
            # The later batches rely on this one's check. A resumed batch has none, because a new plan follows it.
            if self._report.plan.batches:
                self._add_errors(PlanChangedError("an option's override changed during its batch", hint=RETRY_HINT))
            return None
        unrepaired = {
            node_id: items.intersection(request.services.get(node_id, ()))
            for node_id, items in self.transactions.journal.load().stopped_services.items()
            if node_id in batch.keys
        }
        if errors := self.services.ensure_options(batch, changes):
            self._add_errors(*errors.values())
            return None
        try:
            self.services.revive(batch, unrepaired)
            return self.services.reload_options(batch)
        except RolloutFailedError as error:
            self._add_errors(error)
            return None

    def _inspect(
        self, request: OpenBatch, unread: Mapping[str, Collection[str]] | None, unsynced_ids: Collection[str] = ()
    ) -> _Verdict:
        """Check the nodes after a batch. ``unread`` is the result of ``_activate_options``, or None after any failure.

        The health check also follows a failure, because that is the likeliest time for a service to be down. For a
        batch of the nodes 4 and 5:

        ====================================  ===========
        what happened                         healthy
        ====================================  ===========
        nothing bad                           4 and 5
        5 has an item down, or is not synced  4
        a task or a restart failed            neither
        a peer has an item down               neither
        the operator's command failed         neither
        ====================================  ===========
        """
        node_ids = set(request.batch.keys)
        down = self._check_health(request)
        has_harmed_peer = not down.keys() <= node_ids
        healthy_ids = set()
        if unread is not None and not has_harmed_peer:
            healthy_ids = node_ids - {*down, *unsynced_ids}
        if healthy_ids and not self._run_probe(request, healthy_ids):
            down |= dict.fromkeys(healthy_ids, frozenset({PROBE_ITEM}))
            healthy_ids = set()
        # A retry that fails before the operator's command has run must not erase that command's earlier verdict.
        down_before = self.transactions.journal.load().stopped_services
        for node_id in node_ids - healthy_ids:
            if PROBE_ITEM in down_before.get(node_id, ()):
                down[node_id] = down.get(node_id, frozenset()) | {PROBE_ITEM}
        return _Verdict(healthy_ids, down, unread or {})

    def _close(self, batch: Batch, down: Mapping[str, frozenset[str]], rollback: OpenBatch | None = None) -> None:
        """Record a batch's end. Its ``rollback`` is opened in the same write, so that no kill can lose it."""
        journal = self.transactions.journal
        journal.save(replace(journal.load().close_batch(batch, down), open_batch=rollback))

    def _check_health(self, request: OpenBatch, *, is_rollback: bool = False) -> dict[str, frozenset[str]]:
        """Report the items that are no longer healthy, and return them by node ID. On a silent node, that is all."""
        baseline = {
            node_id: items for node_id in request.services if (items := request.services[node_id] - {PROBE_ITEM})
        }
        stopped = self.health.find_stopped(baseline, request.batch.keys)
        # What is down is more urgent than why the tasks ended, so it comes first.
        errors = (*describe_stopped(stopped, is_rollback=is_rollback), *self._report.errors)
        self._report = replace(self._report, errors=errors)
        return {
            node_id: baseline[node_id] if isinstance(items, NodeError) else items for node_id, items in stopped.items()
        }

    @property
    def _is_probe_missing(self) -> bool:
        return self.probe is None and not self.health.may_stop(PROBE_ITEM)

    def _lacks_probe(self, request: OpenBatch) -> bool:
        """Return whether a batch began with the operator's command, and this call has neither that nor a waiver."""
        return self._is_probe_missing and any(PROBE_ITEM in items for items in request.services.values())

    def _run_probe(self, request: OpenBatch, node_ids: Collection[str]) -> bool:
        """Return whether the operator's command succeeds, or none was asked for."""
        if self._lacks_probe(request):
            self._add_errors(RolloutFailedError(_describe_missing_probe(node_ids), hint=_MISSING_PROBE_HINT))
            return False
        if self.probe is None:
            return True
        if error := self.probe.run(node_ids):
            self._add_errors(error)
            return False
        self.health.checked += [(node_id, "your command") for node_id in sorted(node_ids, key=natural_sort_key)]
        return True

    def _report_outcome(
        self, batch: Batch, healthy_ids: Collection[str], unread: Mapping[str, Collection[str]]
    ) -> None:
        """Report what the status says about a batch's nodes, so that success is never claimed against it."""
        self.target.refresh()
        nodes = self.target.find_changes(batch.node_ids)
        remaining = {
            node_id: changes.keys for node_id, changes in nodes.items() if changes.keys or node_id not in healthy_ids
        }
        self._set_outcome(batch, remaining, deployed_ids=nodes.keys() - remaining.keys())
        missed_keys = [
            (node_id, format_key(key.key))
            for node_id, keys in remaining.items()
            for key in keys
            if node_id in healthy_ids and not key.is_pending and key.option_types.isdisjoint(unread.get(node_id, ()))
        ]
        self._add_errors(
            *(
                RolloutFailedError(
                    f"the files did not have this override throughout the tasks: {line}",
                    hint="a stage has failed, or a task has rewritten a file; see `configdb-sync history list`. An"
                    " override with the data source override/node is safe from a plugin's task",
                )
                for line in group_by_line(missed_keys)
            )
        )

    def _sync_after_tasks(self, batch: Batch) -> list[str]:
        """Sync a batch, and return the nodes on which that failed.

        After a failed task, Fuel's own files may be in place. And a plugin's task may rewrite a file at any time.
        """
        unsynced_ids = self._sync(batch.node_ids) if batch.keys else []
        if unsynced_ids:
            self._add_errors(
                RolloutFailedError(
                    f"{format_node_ids(unsynced_ids)} could not be synced after the tasks, so it is unknown which"
                    " values they read",
                    hint=f"see `configdb-sync plan` for the cause, then {RETRY_HINT}",
                )
            )
        return unsynced_ids

    def _set_outcome(
        self, batch: Batch, remaining: Mapping[str, Collection[ChangedKey]], deployed_ids: Collection[str] = ()
    ) -> None:
        """Replace what the report says about the nodes of a batch."""
        report = self._report
        undeployed = {node_id: keys for node_id, keys in report.undeployed.items() if node_id not in batch.keys}
        for node_id in sorted(remaining, key=natural_sort_key):
            undeployed[node_id] = tuple(key.key for key in remaining[node_id])
        all_deployed_ids = sorted({*report.deployed_ids, *deployed_ids} - undeployed.keys(), key=natural_sort_key)
        rolled_back_ids = tuple(node_id for node_id in report.rolled_back_ids if node_id not in batch.keys)
        self._report = replace(
            report, deployed_ids=tuple(all_deployed_ids), undeployed=undeployed, rolled_back_ids=rolled_back_ids
        )

    def _sync(self, node_ids: Collection[str]) -> list[str]:
        """Sync some nodes, and return those whose files were not all brought up to date."""
        report = replace(self.sync(node_ids), deployment=None)  # It would advise to deploy.
        self._has_started = True
        self._report = replace(self._report, syncs=(*self._report.syncs, report))
        self.listener.on_sync_done(report)
        synced_ids = {node.plan.node for node in report.nodes if not node.failures and not node.plan.is_skipped}
        return [node_id for node_id in node_ids if node_id not in synced_ids]

    def _add_errors(self, *errors: ConfigDBSyncError) -> None:
        self._report = replace(self._report, errors=(*self._report.errors, *errors))


def _has_withdrawn_option(batch: Batch, nodes: Mapping[str, NodeChanges]) -> bool:
    """Return whether an option's rule has changed since the batch began. A restart would activate the old value."""
    digests = {(node_id, key.path): key.digest for node_id, keys in batch.keys.items() for key in keys if key.options}
    return any(
        digests.get((node_id, key.path), key.digest) != key.digest
        for node_id, changes in nodes.items()
        for key in changes.keys
    )


def _describe_missing_probe(node_ids: Collection[str]) -> str:
    nodes = format_node_ids(sorted(node_ids, key=natural_sort_key))
    return f"the command of an earlier `check` has not succeeded for {nodes}"
