"""Coordinate a sync: select the nodes, process each node, and store the results.

Start at ``sync_node``, which takes one node through the four steps of the task ``upload_data_to_configdb``. Nodes are
read sequentially and processed in parallel. Only a few nodes are in memory at a time.
"""

import logging
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, replace
from functools import cache

from configdb_sync.basics.common import failpoints
from configdb_sync.basics.common.blocks import LargeBlockCache
from configdb_sync.basics.common.clock import Clock
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.common.optional_steps import Step
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.core.inventory.nodes import Inventory, Node, get_innermost_value, select_nodes
from configdb_sync.core.inventory.storage import (
    find_missing_ids,
    list_indexed_ids,
    load_inventory,
    read_remembered_data_sources,
    read_synced_data_sources,
)
from configdb_sync.core.overrides.adoption import Adoption, plan_adoption
from configdb_sync.core.overrides.editor import OverrideEditor
from configdb_sync.core.overrides.model.ledger import KeyDigest
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.parse.disputed_values import accept_disputed_values, predict_accepted_rules
from configdb_sync.core.overrides.plan.hold_editor import HoldEditor, may_need_update
from configdb_sync.core.overrides.plan.request import HoldRequest
from configdb_sync.core.overrides.report.warnings import OverrideWarning
from configdb_sync.core.overrides.tracking.pending import digest_files
from configdb_sync.core.overrides.tracking.recorders import SyncTracker
from configdb_sync.core.overrides.tracking.states import KeyCheck
from configdb_sync.core.sync.decide.override_warnings import find_orphan_warnings
from configdb_sync.core.sync.limits import Deadline
from configdb_sync.core.sync.node_steps import plan_node
from configdb_sync.core.sync.options import Accept, RunOptions
from configdb_sync.core.sync.owners import Owners
from configdb_sync.core.sync.plan import NodePlan, Plan, pin_plan, sort_node_plans
from configdb_sync.core.sync.read.active_rules import RunRules
from configdb_sync.core.sync.read.configdb_environment import RemoteEnvironment
from configdb_sync.core.sync.read.context import RunContext, RunInputs
from configdb_sync.core.sync.read.fingerprint import encode_fingerprint
from configdb_sync.core.sync.report.outcome import NodeReport, Report
from configdb_sync.core.sync.report.progress import NullListener, ProgressListener, RunProgress
from configdb_sync.core.sync.report.text import PrintablePlan
from configdb_sync.core.sync.write.apply import NodeApplier, NodeWork
from configdb_sync.errors import (
    BusyError,
    ConfigDBError,
    ConfigDBSyncError,
    NodeError,
    OutOfTimeError,
    UndeclaredFileError,
)
from configdb_sync.fuel.nodes.node_files import Nodes, NodeSnapshot
from configdb_sync.infrastructure.store.approvals import UnsafeChange
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.erased_nodes import ErasedNodeStore
from configdb_sync.infrastructure.store.records import RecordStore, load_fqdns
from configdb_sync.infrastructure.store.removed_nodes import RemovedNodeStore
from configdb_sync.infrastructure.store.runs import Problem, RunJournal

_LOG = logging.getLogger(__name__)


def sync_node(context: RunContext, files: NodeSnapshot | NodeError, on_plan: Callable[[NodeWork], None]) -> NodeReport:
    """Sync one node with ConfigDB, and return a report that includes any failures.

    Args:
        context: The settings and connections of the sync.
        files: The node's files as ``process_nodes`` fetched them, normally over MCollective, or the error in doing so.
        on_plan: Called with the node's plan before anything changes. It may raise an error to reject the plan.

    Raises:
        ConfigDBSyncError: The whole sync must stop (see ``CircuitBreaker``).
    """
    # Step 1: Read the node's files, and compare them with ConfigDB.
    work = plan_node(context, files)
    on_plan(work)
    if work.node is None:
        return NodeReport(work.plan, problems=work.plan.problems)
    applier = NodeApplier(work.node, work)

    # Step 2: Create the environment and its tenant's data sources.
    applier.create_data_sources()

    # Step 3: Upload the values, and the overrides that the rules give for these values.
    applier.upload_values()
    applier.store_overrides()
    applier.store_hierarchy()

    # Step 4: Write the effective data back to the node.
    applier.verify_effective_data()
    if work.node.supports_writes:
        applier.write_files()
        applier.record_synced_digests()
    return applier.build_report()


@dataclass(frozen=True, kw_only=True)
class Run(RunInputs):
    """One sync of an environment's nodes.

    ``plan`` and ``sync`` use the same planning code, but only ``sync`` applies the changes.

    Attributes:
        masker: Masks secrets. Its ``secret_fields`` come from Nailgun, and ``sync`` stores them in ConfigDB.
        journal: Records each finished node, and determines the order in which nodes are processed.
        deadline: The time limit, or None for no limit.
        can_forget_nodes: Whether removed nodes can be detected reliably. If so, hints may suggest ``node forget``.
        tracker: Tracks the deployment state of the overrides that the sync writes.
        open_editor: Opens the editor under the sync's lock, given the keyword argument ``check_writable``.
    """

    run_id: str
    database: Database
    masker: Masker
    listener: ProgressListener
    clock: Clock
    journal: RunJournal | None = None
    deadline: Deadline | None = None
    owners: Owners
    can_forget_nodes: bool = True
    tracker: SyncTracker | None = None
    open_editor: Callable[..., AbstractContextManager[OverrideEditor]]

    @property
    def statuses(self) -> Mapping[str, str] | None:
        """Nailgun's status of each node before the run, by node ID. None if Nailgun is not configured."""
        return None if self.node_list is None else self.node_list.statuses

    def plan(self) -> Plan:
        """Return the changes that a sync would make now, without applying them.

        Raises:
            SettingsError: The nodes cannot be listed.
            EnvironmentMismatchError: The environment's levels differ from the settings.
            ConfigDBError: ConfigDB cannot be read.
            OutOfTimeError: The time limit was reached.
        """
        all_node_ids = list(self.nodes.list_ids())
        context, node_ids = self._create_context_and_select_nodes(all_node_ids)
        plans: list[NodePlan] = []
        seen_digests: dict[str, frozenset[KeyDigest] | None] = {}

        def preview_node(snapshot: NodeSnapshot | NodeError) -> NodePlan:
            work = plan_node(context, snapshot)
            if work.rendering is not None and self.source.supports_writes:
                digests = digest_files(work.rendering, work.files, work.unread_sources)
                seen_digests[work.plan.node] = None if digests == work.rendering.data.ledger.synced else digests
            return work.plan

        for node_id, outcome in process_nodes(
            self.nodes, node_ids, preview_node, context.deadline, self.options.parallel
        ):
            if isinstance(outcome, ConfigDBSyncError):
                raise outcome
            self.listener.on_node_done(node_id, len(outcome.problems), has_changes=outcome.has_changes)
            plans.append(outcome)
        warnings = self._find_orphan_warnings(context, plans, all_node_ids)
        missing_ids = self._find_missing_ids(context, plans, node_ids)
        removed_ids = self._find_removed_ids(context, plans)
        return PrintablePlan(
            self.options.environment,
            context.remote.planned_change,
            sort_node_plans(plans),
            warnings,
            tuple(node_id for node_id in missing_ids if node_id not in removed_ids),
            seen_digests=seen_digests,
            removed_ids=removed_ids,
        )

    def sync(
        self, progress: RunProgress | None = None, approved_changes: frozenset[UnsafeChange] = frozenset()
    ) -> Report:
        """Sync the nodes and return the report. ``progress`` is updated as each node finishes.

        Before processing starts, this can raise the same errors as ``plan``. It also raises ``PlanChangedError`` if the
        plan does not match ``options.plan_digest``. Later errors are included in the report instead of being raised.
        """
        options = self.options
        stage = None if options.stage is None else options.stage.value
        progress = progress or RunProgress(self.run_id, options.environment, self.clock, stage)
        expected_plan = None
        if options.plan_digest is not None:
            # Each node is changed as soon as it is planned, so checking the complete plan requires a separate pass.
            plan = replace(self, listener=NullListener()).plan()
            expected_plan = pin_plan(plan, options.plan_digest, approved_changes)

        context, node_ids = self._prepare_sync(approved_changes)
        progress.start(node_ids, context.remote)
        context.remote.register_with_owners()
        context.remote.store_secret_fields()
        with self.optional_steps.attempt(Step.STATUS):
            self.owners.mark_run_started(options.environment, self.run_id)
        failpoints.hit("run-started")

        def check_and_record_plan(work: NodeWork) -> None:
            if expected_plan is not None:
                expected_plan.check(work.plan)
            if self.tracker is not None and work.rendering is not None and self.source.supports_writes:
                with self.optional_steps.attempt(Step.TRACKING):
                    self.tracker.save_overrides(work.rendering)

        def process_node(snapshot: NodeSnapshot | NodeError) -> NodeReport:
            report = sync_node(context, snapshot, check_and_record_plan)
            failpoints.hit("node-done")
            return report

        for node_id, outcome in process_nodes(self.nodes, node_ids, process_node, context.deadline, options.parallel):
            if isinstance(outcome, ConfigDBSyncError):
                # No more nodes are started, but the nodes in progress will finish and must still be recorded.
                progress.stop(outcome)
                continue
            self._record_node(progress, node_id, outcome)
        self._store_results(context, progress, node_ids)
        if options.accept is Accept.NODE and context.remote.bookkeeping_id and progress.fatal_error is None:
            try:
                with self.open_editor(check_writable=context.remote.check_name) as editor:
                    accept_disputed_values(editor, node_ids)
            except ConfigDBSyncError as error:
                progress.stop(error)
        failpoints.hit("run-done")
        return progress.build_report()

    def _prepare_sync(self, approved_changes: frozenset[UnsafeChange]) -> tuple[RunContext, list[str]]:
        """Return the run's context, and the IDs of the nodes to sync in order."""
        node_ids = list(self.nodes.list_ids())
        if self.journal is not None:
            # A run may reach its time limit, so the nodes that have waited longest go first.
            with self.optional_steps.guard(Step.HISTORY):
                node_ids = self.journal.sort_by_last_sync(node_ids)
        context, node_ids = self._create_context_and_select_nodes(node_ids, approved_changes, is_plan=False)
        storage, rules = context.remote.overrides, context.rules
        if rules.rule_set.unfinished or rules.is_converted:
            # Converted raw overrides must be stored before their blocks are replaced. An interrupted change can wait,
            # because this sync renders its own nodes anyway.
            with (
                nullcontext() if rules.is_converted else self.optional_steps.attempt(Step.UNFINISHED),
                self.open_editor(check_writable=context.remote.check_name) as editor,
            ):
                editor.finish()
            rules.reload(storage)
        with self.optional_steps.attempt(Step.ROLLOUTS):
            # The rollout has just done this, and repeating it for each batch would read all nodes every time.
            is_batch = self.options.is_narrowed and rules.rule_set.rollout_values
            if not is_batch and may_need_update(rules.rule_set, rules.now):
                with self.open_editor(check_writable=context.remote.check_name) as editor:
                    editor.change_holds(HoldRequest(HoldEditor.update))
                rules.reload(storage)
        if self.journal is not None:
            with self.optional_steps.guard(Step.HISTORY):
                self.journal.record_selection(node_ids)
        if self.tracker is not None:
            with self.optional_steps.attempt(Step.TRACKING):
                context = replace(context, tracked_keys=self.tracker.load_digests())
        return context, node_ids

    def _record_node(self, progress: RunProgress, node_id: str, report: NodeReport) -> None:
        """Record a finished node immediately, so that its result is preserved even if the process is killed."""
        self.listener.on_node_done(node_id, len(report.problems), has_changes=report.plan.has_changes)
        progress.add_node(node_id, report)
        if not report.plan.is_skipped and self.journal is not None:
            with self.optional_steps.guard(Step.HISTORY):
                problems = [
                    Problem.from_error(error, self.options.environment, is_from_plan=error in report.plan.problems)
                    for error in report.failures
                ]
                self.journal.record_node(report.journal_entry, problems)

    def _store_results(self, context: RunContext, progress: RunProgress, node_ids: list[str]) -> None:
        """Store the node index, tracked keys, fingerprints and FQDNs after all nodes have been processed."""
        plans = [report.plan for report in progress.reports]
        with self.optional_steps.guard(Step.FINDINGS):
            progress.missing_ids = self._find_missing_ids(context, plans, node_ids)
            progress.removed_ids = self._find_removed_ids(context, plans)
        self._update_inventory(context, plans, progress, self._collect_found_ids(plans, node_ids))
        context.records.save_fqdns({plan.node: plan.fqdn for plan in plans if plan.fqdn})
        is_tracked = True
        if self.tracker is not None and self.source.supports_writes:
            is_tracked = self._track_keys(self.tracker, context, progress)
        # After a failure, the next sync and the watcher must examine the nodes again to make up for the missing work.
        if is_tracked and not self.optional_steps.failures:
            with self.optional_steps.guard(Step.FINGERPRINTS):
                fingerprints = {
                    report.plan.node: encode_fingerprint(report.fingerprint)
                    for report in progress.reports
                    if report.fingerprint is not None
                }
                context.records.save_fingerprints(fingerprints)
        # A partial sync only reports missing nodes. Only a full sync records them as missing.
        if self.options.within is not None:
            progress.missing_ids = tuple(sorted(self.options.within.difference(node_ids), key=natural_sort_key))

    def _track_keys(self, tracker: SyncTracker, context: RunContext, progress: RunProgress) -> bool:
        """Report the overrides that are now in the files to the deployment tracker. Return whether they were saved.

        Call this after the sync's last write to ConfigDB.
        """
        reports = [report for report in progress.reports if report.plan.inventory_node]
        checks = {
            report.plan.node: KeyCheck(
                frozenset(key for key, _ in report.pending_keys), pending_sources=report.pending_keys
            )
            for report in reports
        }
        checks |= dict.fromkeys(progress.missing_ids, KeyCheck(is_missing=True))
        has_failed_write = any(len(report.problems) > len(report.plan.problems) for report in reports)
        is_complete = progress.fatal_error is None and not has_failed_write and not self.optional_steps.failures
        untracked_ids = {report.plan.node for report in reports if report.written_sources}
        is_saved = False
        # If the tracked keys could not be loaded, the observations lack the removed overrides, and would erase them.
        if context.tracked_keys is not None:
            with self.optional_steps.attempt(Step.TRACKING):
                observations = [report.observation for report in reports if report.observation]
                tracker.record(observations, checks, is_complete)
                untracked_ids.difference_update(observation.node_id for observation in observations)
                is_saved = True
        if Step.TRACKING in self.optional_steps.failures:
            with self.optional_steps.attempt(Step.TRACKING):
                tracker.mark_untracked(untracked_ids)
        return is_saved

    def _collect_found_ids(self, plans: list[NodePlan], node_ids: list[str]) -> set[str] | None:
        """Return the IDs of all nodes found in the source, or None if the sync was limited to selected nodes."""
        return None if self.options.is_narrowed else set(node_ids) - {plan.node for plan in plans if plan.is_silent}

    def _find_missing_ids(self, context: RunContext, plans: list[NodePlan], node_ids: list[str]) -> tuple[str, ...]:
        """Return the IDs of the nodes that were synced before but were not found now."""
        found_ids = self._collect_found_ids(plans, node_ids)
        nodes = [plan.inventory_node for plan in plans if plan.inventory_node]
        return () if found_ids is None else find_missing_ids(context.remote.root_bookkeeping, nodes, found_ids)

    def _find_removed_ids(self, context: RunContext, plans: list[NodePlan]) -> frozenset[str]:
        """Return the IDs of the known nodes that no longer exist. See ``store.removed_nodes``."""
        store = RemovedNodeStore(self.database, self.options.environment)
        if self.node_list is None:
            return store.load() - {plan.node for plan in plans if not plan.is_skipped}
        return store.find_unlisted(self.node_list.by_id, list_indexed_ids(context.remote.root_bookkeeping))

    def _update_inventory(
        self, context: RunContext, plans: list[NodePlan], progress: RunProgress, existing_ids: set[str] | None
    ) -> None:
        """Add the processed nodes to the index in ConfigDB, unless ConfigDB has failed or the lock was lost."""
        if isinstance(progress.fatal_error, ConfigDBError | BusyError):
            return
        nodes = [plan.inventory_node for plan in plans if plan.inventory_node]
        plugin_blocks = {name for plan in plans for name in plan.plugin_blocks}
        options, problems = context.run.options, (problem for plan in plans for problem in plan.problems)
        if not nodes or any(isinstance(problem, UndeclaredFileError) for problem in problems):
            # Later stages must not inherit a list of data sources that does not work.
            options = replace(options, remembers_data_sources=False)
        try:
            context.remote.index_nodes(nodes, options, existing_ids, plugin_blocks)
        except ConfigDBError as error:
            progress.stop(error)

    def _create_context_and_select_nodes(
        self, node_ids: list[str], approved_changes: frozenset[UnsafeChange] = frozenset(), *, is_plan: bool = True
    ) -> tuple[RunContext, list[str]]:
        """Load the environment. Return the run's context and the selected ``node_ids`` in their original order."""
        options = self.options
        selected_ids = {node.id for node in select_nodes([*map(Node, node_ids)], options.nodes)}
        if options.within is not None:
            selected_ids &= options.within
        remote = RemoteEnvironment(self.client, options, self.clock, self.owners, self.masker.secret_fields)
        remote.load()
        options = replace(options, levels=remote.addresses.levels)
        if remote.exists and not options.addresses.is_keyed_by_id:
            stored_nodes = self._load_inventory().nodes
            remote.reserve_levels(node for node in stored_nodes if self._may_still_own_level(node, node_ids, options))
        node_ids = [node_id for node_id in node_ids if node_id in selected_ids]
        self.listener.on_start(len(node_ids))
        records = RecordStore(self.database, self.nodes.location, options.environment, self.run_id)
        options = options.with_remembered_data_sources(read_remembered_data_sources(remote.root_bookkeeping))
        if (earlier := read_synced_data_sources(remote.root_bookkeeping)) != options.data_sources:
            node_records = (records.load(node_id) for node_id in list_indexed_ids(remote.root_bookkeeping))
            names = {name for loaded in node_records for name, record in loaded.items() if record.overridden}
            options = options.with_needed_data_sources(earlier, names)
        now = self.clock.now()

        def adopt(rule_set: RuleSet, paths: Sequence[LevelPath] | None) -> Adoption:
            if is_plan:
                return plan_adoption(remote.overrides, self._load_inventory(), rule_set, now, paths)
            remote.create_missing(())
            with self.open_editor(check_writable=remote.check_name) as editor:
                return editor.store_adoption(paths)

        def load_unread_ids() -> set[str]:
            node_ids = list_indexed_ids(remote.root_bookkeeping)
            return {node_id for node_id in node_ids if any(item.restored for item in records.load(node_id).values())}

        @cache
        def load_accepted_rules() -> list[Rule] | None:
            try:
                with self.open_editor(dry_run=True) as editor:
                    return predict_accepted_rules(editor, load_unread_ids)
            except ConfigDBSyncError as error:
                # Another node's damaged data must not fail this node's stage.
                _LOG.warning("cannot check whether other nodes keep values after a restore: %s", error)
                return None

        context = RunContext(
            run=replace(self, options=options),
            remote=remote,
            records=records,
            rules=RunRules(remote.overrides, self.masker, remote.root_bookkeeping, now, adopt),
            deadline=Deadline(self.clock) if self.deadline is None else self.deadline,
            fingerprints=records.load_fingerprints(),
            approved_changes=approved_changes,
            erased_ids=ErasedNodeStore(self.database, options.environment).load(),
            load_accepted_rules=load_accepted_rules,
        )
        return context, node_ids

    def _may_still_own_level(self, node: Node, listed_ids: Sequence[str], options: RunOptions) -> bool:
        """Return whether a stored node may still use its level. This is false if it was removed or renamed."""
        if self.node_list is None:
            # A sync of selected nodes may not list the other nodes, so assume that they still exist.
            return options.is_narrowed or node.id in listed_ids
        if node.id not in self.node_list.by_id:
            return False
        current_value = options.addresses.get_level_value(node.id, self.node_list.by_id[node.id].fqdn)
        return current_value in {None, get_innermost_value(node.levels)}

    def _load_inventory(self) -> Inventory:
        options = self.options
        fqdns = load_fqdns(self.database, options.environment)
        return load_inventory(
            self.client, options.environment, levels=options.levels, data_sources=options.data_sources, fqdns=fqdns
        )

    def _find_orphan_warnings(
        self, context: RunContext, plans: list[NodePlan], node_ids: list[str]
    ) -> tuple[OverrideWarning, ...]:
        if not context.remote.exists:
            return ()
        inventory = self._load_inventory()
        examined_nodes = [plan.inventory_node for plan in plans if plan.inventory_node]
        storage, can_forget = context.remote.overrides, self.can_forget_nodes
        return tuple(
            find_orphan_warnings(storage, inventory, context.rules, examined_nodes, node_ids, can_forget=can_forget)
        )


def process_nodes[T](
    nodes: Nodes,
    node_ids: Sequence[str],
    process_node: Callable[[NodeSnapshot | NodeError], T],
    deadline: Deadline,
    thread_count: int,
) -> Iterator[tuple[str, T | ConfigDBSyncError]]:
    """Call ``process_node`` for each node in a thread pool, and yield each node's ID and outcome as it finishes.

    If ``process_node`` raises or the deadline is reached, the error is yielded and no more nodes are started.
    """
    node_ids_by_future: dict[Future[T], str] = {}
    block_cache = LargeBlockCache()

    def process_timed(snapshot: NodeSnapshot | NodeError) -> T:
        with deadline.time_step("node"), block_cache.activate():
            return process_node(snapshot)

    snapshots = iter(nodes.read(node_ids))
    with ThreadPoolExecutor(thread_count, thread_name_prefix="node") as pool:
        for _ in node_ids:
            try:
                deadline.check("node")
            except (OutOfTimeError, BusyError) as error:
                yield "", error
                break
            snapshot = next(snapshots)
            node_id = (snapshot.node or "") if isinstance(snapshot, NodeError) else snapshot.node_id
            node_ids_by_future[pool.submit(process_timed, snapshot)] = node_id
            if len(node_ids_by_future) > thread_count:
                finished = list(_pop_finished_nodes(node_ids_by_future))
                yield from finished
                if any(isinstance(outcome, ConfigDBSyncError) for _, outcome in finished):
                    break
        while node_ids_by_future:
            yield from _pop_finished_nodes(node_ids_by_future)


def _pop_finished_nodes[T](node_ids_by_future: dict[Future[T], str]) -> Iterator[tuple[str, T | ConfigDBSyncError]]:
    """Wait until a node finishes. Remove the finished futures, and yield each node's ID and result or error."""
    finished_futures, _ = wait(node_ids_by_future, return_when=FIRST_COMPLETED)
    for future in finished_futures:
        node_id = node_ids_by_future.pop(future)
        error = future.exception()
        if isinstance(error, ConfigDBSyncError):
            yield node_id, error
        else:
            yield node_id, future.result()
