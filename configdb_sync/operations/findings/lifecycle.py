"""Update an environment's findings after a sync, a watch cycle, a deployment or a deletion.

This is the only module that opens and resolves findings. A finding is resolved only if its subject was examined again.
For example, syncing one node does not resolve the findings of other nodes.

Functions that take a store or a run raise ``StateError`` if the state database is unavailable.
"""

from collections.abc import Callable, Collection, Iterable, Mapping
from functools import cache

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.optional_steps import Step, describe_failures
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.common.wording import describe_outage
from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.core.overrides.model.holds import HoldSummary
from configdb_sync.core.overrides.tracking.progress import DeploymentSummary
from configdb_sync.core.readers.model import ReaderMap
from configdb_sync.core.sync.options import ChangeHandling, RunOptions
from configdb_sync.core.sync.plan import NodePlan, Plan
from configdb_sync.core.sync.report.outcome import NodeReport, Report
from configdb_sync.errors import DecisionRequiredError
from configdb_sync.infrastructure.store.erased_nodes import ErasedNodeStore
from configdb_sync.infrastructure.store.removed_nodes import RemovedNodeStore
from configdb_sync.infrastructure.store.runs import Problem, RunStore, StoredRun
from configdb_sync.infrastructure.store.sync_states import clear_failures, save_unchecked_ids
from configdb_sync.infrastructure.store.tracked_nodes import TrackedNodeStore
from configdb_sync.operations.findings.detection import (
    abbreviate_names,
    build_outage_finding,
    find_failed,
    find_restored_overrides,
    find_undecided,
    find_uploaded_edits,
    index_lost_keys,
    is_unreadable,
)
from configdb_sync.operations.findings.model import (
    DIFFERING_FILE_KINDS,
    FAILED_CHECK_CODES,
    FILE_KINDS,
    FUEL_KINDS,
    HOLD_KINDS,
    Finding,
    FindingKind,
)
from configdb_sync.operations.findings.overrides import (
    OverrideFindings,
    collect_hold_findings,
    find_stale_values,
    is_effective,
)
from configdb_sync.operations.findings.store import DELETED, FORGOTTEN, FindingStore, WatchRound
lazy from configdb_sync.core.deploy.execute.option_drift import OptionEdit
lazy from configdb_sync.core.deploy.journal import OpenBatch, RolloutJournal
lazy from configdb_sync.core.sync.run import Run

_RUN_KINDS = frozenset({FindingKind.RUN_FAILED, FindingKind.RUN_MISSING})


def record_sync(run: Run, report: Report, load_reader_map: Callable[[], ReaderMap | None]) -> None:
    """Update the findings after a sync: record the problems that remain, and resolve the problems that were fixed.

    ``load_reader_map`` is called only if a task has erased an override.
    """
    environment_id, options = report.environment, run.options
    is_reliable = can_evaluate_nodes(run)
    nodes = {node.plan.node: node for node in report.nodes if is_reliable and not node.plan.is_skipped}
    store = FindingStore(run.database, run.clock)
    record_removed_nodes(store, environment_id, report.removed_ids)
    if is_reliable:
        plans = [node.plan for node in report.nodes]
        _record_installations(store, environment_id, plans)
        _record_skipped_nodes(store, environment_id, plans, report.missing_ids)
        for last_run in RunStore(run.database, run.clock).list_recent(environment_id, 1):
            _clear_sync_failures(store, last_run, (plan for plan in plans if plan.is_skipped))
    if any(not node.failures for node in nodes.values()):
        record_existence(store, environment_id)
    unsafe_digest = None if options.is_narrowed else report.unsafe_digest
    # The other stale values are normal between the stages of a deployment, so only the watcher reports them.
    stale_values = find_stale_values(environment_id, (node.plan for node in nodes.values()))
    findings = [
        *(finding for finding in stale_values if finding.kind is FindingKind.VALUE_HELD_BACK),
        *find_undecided(environment_id, (node.plan for node in nodes.values()), unsafe_digest),
        *find_uploaded_edits(environment_id, nodes.values()),
    ]
    if report.is_outage and is_reliable:
        findings.append(build_outage_finding(environment_id, (node.plan for node in report.nodes)))
    if options.stage is not None:
        record_plugin_state(store, environment_id, is_at_risk=False)
        # A stage can succeed despite node errors, and operators rarely read the log of a successful deployment. Report
        # these errors as findings so that they are noticed.
        findings += find_failed(environment_id, {node_id: node.problems for node_id, node in nodes.items()})
    if options.stage is Stage.POST:
        findings += find_restored_overrides(environment_id, nodes.values(), cache(load_reader_map))
    store.save(environment_id, findings, _build_fix_filter(run, report, nodes))


def _build_fix_filter(run: Run, report: Report, nodes: Mapping[str, NodeReport]) -> Callable[[Finding], bool]:
    """Return a predicate that tests whether a sync fixed a problem. ``nodes`` are the nodes that it examined, by ID."""
    options, has_succeeded = run.options, report.outcome is ExitCode.OK
    synced_ids = {node_id for node_id, node in nodes.items() if not node.failures}
    # An expired rule's value remains in any file that was skipped, so only a complete sync resolves its finding.
    erased_ids = {node.plan.node for node in report.nodes if node.plan.is_undeployed}
    is_complete = options.stage is not Stage.PRE and synced_ids | erased_ids >= set(run.nodes.list_ids())
    # If a later stage of the same deployment resolved an internal error, the operator would never see it.
    is_new_attempt = options.stage in {None, Stage.PRE} and not options.is_narrowed
    is_fixed_by_kind = {
        FindingKind.OVERRIDE_EXPIRED: is_complete,
        FindingKind.INTERNAL_ERROR: is_new_attempt and bool(synced_ids) and not run.optional_steps.failures,
        FindingKind.PENDING: has_succeeded and not options.is_narrowed,
        FindingKind.RUN_MISSING: has_succeeded and not options.is_narrowed,
        FindingKind.RUN_FAILED: has_succeeded,
        **dict.fromkeys(FAILED_CHECK_CODES, any(node.plan.is_reached for node in nodes.values())),
    }

    def is_fixed(finding: Finding) -> bool:
        if finding.node:
            return finding.node in nodes and _is_fixed_on_node(finding, nodes[finding.node], options)
        if finding.kind is FindingKind.OVERRIDE_WITHOUT_EFFECT:
            return is_complete and bool(nodes) and is_effective(finding, (node.plan for node in nodes.values()))
        return is_fixed_by_kind.get(finding.kind, False)

    return is_fixed


def _is_fixed_on_node(finding: Finding, node: NodeReport, options: RunOptions) -> bool:
    """Return whether syncing the node fixed the problem that ``finding`` reports."""
    failed_sources = {problem.data_source for problem in node.failures}
    has_failed = bool(failed_sources & {None, finding.data_source})
    is_file_synced = finding.data_source in node.plan.examined_sources and not has_failed
    if finding.kind in {FindingKind.NODE_FAILED, FindingKind.NODE_WITHOUT_RUN}:
        return is_file_synced or not node.failures
    if finding.kind is FindingKind.VALUE_HELD_BACK:
        return bool(node.plan.examined_sources) and not has_failed
    if finding.kind is FindingKind.UNKNOWN_ORIGIN:
        # A file that is no longer a data source is never synced, but it may have been deleted or rewritten.
        return is_file_synced or (not node.problems and options.stage is not Stage.PRE)
    if options.node_changes is ChangeHandling.KEEP:  # In this mode, a sync only writes overrides.
        return finding.kind is FindingKind.PENDING and is_file_synced and not node.pending_keys
    if finding.is_pending_without_keys and not node.problems and options.stage is not Stage.PRE:
        return True  # If the sync did not examine the file, the node neither has nor needs it.
    return finding.kind in FILE_KINDS and is_file_synced


def record_check(
    store: FindingStore,
    environment_id: int,
    findings: Iterable[Finding],
    overrides: OverrideFindings | None,
    *,
    has_evaluated_nodes: bool,
) -> None:
    """Store the findings from a watch cycle, and resolve the findings that were rechecked and no longer apply.

    Args:
        store: The finding store.
        environment_id: The environment that was checked.
        findings: The problems that the watch cycle detected.
        overrides: The override findings and the sync plan that they are based on, or None if planning failed.
        has_evaluated_nodes: Whether the cycle's view of the nodes' files is reliable enough to resolve findings about
            them. See ``can_evaluate_nodes``.
    """
    was_rechecked = build_recheck_filter(None if overrides is None else overrides.plan)
    must_stay_open = overrides.must_stay_open if overrides is not None and has_evaluated_nodes else _needs_files
    store.save(environment_id, findings, lambda finding: was_rechecked(finding) and not must_stay_open(finding))


def record_checked_nodes(store: FindingStore, plan: Plan, last_run: StoredRun | None) -> None:
    """Record the nodes that a watch cycle skipped, and clear the sync failures that its plan shows to be over."""
    _record_skipped_nodes(store, plan.environment, plan.nodes, plan.missing_ids)
    if last_run is not None:
        _clear_sync_failures(store, last_run, plan.nodes)


def _clear_sync_failures(store: FindingStore, last_run: StoredRun, plans: Iterable[NodePlan]) -> None:
    if nodes := {node.node: node for node in plans if not node.is_silent and not is_unreadable(node)}:
        clear_failures(store.database, last_run, nodes, lambda node_id, problem: _is_over(problem, nodes[node_id]))


def _is_over(problem: Problem, node: NodePlan) -> bool:
    """Return whether a new plan for a readable or skipped node shows that a problem no longer exists."""
    if node.is_skipped:
        return not problem.concerns_file  # An offline node is not expected to respond, but it keeps its broken files.
    if any(error.data_source == problem.data_source for error in node.problems):
        return False
    # A plan cannot show that a write would succeed, only that it is no longer needed.
    return problem.is_from_plan or not any(problem.data_source in {None, change.data_source} for change in node.changes)


def _record_skipped_nodes(
    store: FindingStore, environment_id: int, nodes: Collection[NodePlan], missing_ids: Collection[str]
) -> None:
    """Record the nodes that could not be checked."""
    skipped_ids = {*missing_ids, *(node.node for node in nodes if node.is_skipped)}
    save_unchecked_ids(store.database, environment_id, skipped_ids, {node.node for node in nodes} - skipped_ids)


def record_edited_values(store: FindingStore, environment_id: int, files: Iterable[tuple[str | None, str]]) -> None:
    """Open a ``pending`` finding for each ``(node ID, data source)`` whose values were edited in ConfigDB."""
    findings = [Finding(environment_id, FindingKind.PENDING, "differs from ConfigDB", *file, count=0) for file in files]
    store.save(environment_id, findings, lambda _: False)


def record_deployments(store: FindingStore, environment_id: int, summary: DeploymentSummary) -> None:
    """Resolve the findings for the keys that no longer wait for a deployment."""
    waiting = {(node_id, format_key(entry.key)) for node_id, entry in summary.iter_keys() if entry.state.is_outstanding}
    # The environment-wide finding for a key excludes nodes that have a separate finding for that key.
    unedited = waiting - index_lost_keys(store.list_open(environment_id)).keys()
    open_keys = {*waiting, *((None, key) for _, key in unedited)}
    store.resolve(
        environment_id,
        lambda finding: finding.kind is FindingKind.NOT_DEPLOYED and (finding.node, finding.key) not in open_keys,
    )


def record_option_edits(store: FindingStore, environment_id: int, edits: Iterable[OptionEdit]) -> None:
    """Open a ``not-deployed`` finding for each deployed key that may no longer be in effect on a node.

    There are two causes: the option was changed in the service's configuration file, or a deployment started the
    service before it had finished writing that file. ``record_deployments`` later resolves these findings.
    """
    edits_by_key = group_pairs(((edit.node_id, format_key(edit.entry.key)), edit) for edit in edits)
    findings = []
    for (node_id, key), key_edits in edits_by_key.items():
        options = abbreviate_names(str(edit.option) for edit in key_edits)
        if daemons := sorted({name for edit in key_edits for name in edit.daemons}):
            text = (
                f"{abbreviate_names(daemons)} may not have loaded {options}, because a deployment started the service"
                " before its configuration file was complete"
            )
        else:
            text = f"{options} {'were' if key_edits[1:] else 'was'} changed in the service's configuration file"
        findings.append(Finding(environment_id, FindingKind.NOT_DEPLOYED, text, node_id, key=key, count=len(key_edits)))
    store.save(environment_id, findings, lambda _: False)


def record_outages(store: FindingStore, journal: RolloutJournal) -> None:
    """Update the ``service-down`` findings to match the stopped services in the rollout journal."""
    findings = [
        Finding(journal.environment_id, FindingKind.SERVICE_DOWN, describe_outage(items), node_id, count=len(items))
        for node_id, items in journal.load().stopped_services.items()
    ]
    store.replace_kinds(journal.environment_id, {FindingKind.SERVICE_DOWN}, findings)


def record_interrupted_batch(store: FindingStore, environment_id: int, open_batch: OpenBatch | None) -> None:
    """Open a ``rollout-interrupted`` finding for each node in an interrupted batch.

    Any ``rollout-interrupted`` findings for other nodes are resolved. If no batch was interrupted, pass None to resolve
    them for all nodes.
    """
    kind, findings = FindingKind.ROLLOUT_INTERRUPTED, []
    if open_batch is not None:
        text = f"a rollout was interrupted: {open_batch.describe()}"
        findings = [Finding(environment_id, kind, text, node=node_id) for node_id in open_batch.batch.node_ids]
    store.replace_kinds(environment_id, {kind}, findings)


def record_held_changes(store: FindingStore, environment_id: int, held: HoldSummary) -> None:
    """Open a finding for each change that is held because its rollout failed or did not finish.

    If a change is no longer held, its finding is resolved.
    """
    store.replace_kinds(environment_id, HOLD_KINDS, collect_hold_findings(environment_id, held))


def record_missed_stages(store: FindingStore, environment_id: int, text: str | None) -> None:
    """Record that the last deployment skipped a plugin stage. If ``text`` is None, resolve the finding."""
    advice = (
        "press Deploy Changes again so that Fuel runs all of the plugin's stages, and then run `configdb-sync deploy`"
    )
    findings = [] if text is None else [Finding(environment_id, FindingKind.STAGE_MISSED, f"{text}; {advice}")]
    store.replace_kinds(environment_id, {FindingKind.STAGE_MISSED}, findings)


def record_internal_errors(store: FindingStore, environment_id: int, failures: Mapping[Step, str]) -> None:
    """Open a finding for the unexpected exceptions in a sync's optional steps."""
    text = (
        f"a sync had an {describe_failures(failures)}. This did not affect the nodes' files. Report the traceback"
        " in the sync's log, and run `configdb-sync sync` to try again"
    )
    store.save(environment_id, [Finding(environment_id, FindingKind.INTERNAL_ERROR, text)], lambda _: False)


def record_removed_nodes(store: FindingStore, environment_id: int, removed_ids: Collection[str]) -> None:
    """Replace the stored list of removed nodes with ``removed_ids``, and resolve the findings for these nodes.

    The exception is a ``rollout-interrupted`` finding, which remains open because the rollout still has to be finished.
    See ``store.removed_nodes``.
    """
    nodes = RemovedNodeStore(store.database, environment_id)
    old_ids = nodes.load()
    returned_ids = old_ids.difference(removed_ids)
    if returned_ids:
        # Invalidate the cached key counts, which were not updated for these nodes while they were marked as removed.
        TrackedNodeStore(store.database, environment_id).save_validity_marker(None)
    nodes.update(set(removed_ids) - old_ids, returned_ids)
    _resolve_node_findings(store, environment_id, removed_ids)


def record_erased_nodes(store: FindingStore, environment_id: int, erased_ids: Collection[str]) -> None:
    """Mark nodes as erased, and forget their findings and sync failures. See ``store.erased_nodes``."""
    if not erased_ids:
        return
    _mark_as_erased(store, environment_id, erased_ids)
    _resolve_node_findings(store, environment_id, erased_ids)
    for last_run in RunStore(store.database, store.clock).list_recent(environment_id, 1):
        clear_failures(store.database, last_run, erased_ids, lambda _node_id, _problem: True)


def record_planned_nodes(store: FindingStore, plan: Plan) -> None:
    """Record which nodes a watch cycle has found to be erased, or to be deployed again."""
    # A node stays marked until it is synced, so that the sync does not mistake its lost files for manual edits.
    _record_installations(store, plan.environment, [node for node in plan.nodes if not node.has_changes])


def _record_installations(store: FindingStore, environment_id: int, plans: Collection[NodePlan]) -> None:
    """Mark the nodes that have no settings as erased, and clear the mark of the nodes that have settings again."""
    record_erased_nodes(store, environment_id, {plan.node for plan in plans if plan.is_undeployed and plan.is_skipped})
    # The `pre` stage has synced these nodes, so their findings and failures are new, and must be kept.
    reinstalled_ids = {plan.node for plan in plans if plan.is_undeployed and not plan.is_skipped}
    _mark_as_erased(store, environment_id, reinstalled_ids)
    nodes = ErasedNodeStore(store.database, environment_id)
    deployed_ids = nodes.load().intersection(plan.node for plan in plans if plan.inventory_node) - reinstalled_ids
    if deployed_ids:
        # Invalidate the cached key counts, which were not updated for these nodes while they were marked as erased.
        TrackedNodeStore(store.database, environment_id).save_validity_marker(None)
        nodes.update(deployed_ids, is_erased=False)


def _mark_as_erased(store: FindingStore, environment_id: int, node_ids: Collection[str]) -> None:
    nodes = ErasedNodeStore(store.database, environment_id)
    if node_ids and (new_ids := set(node_ids) - nodes.load()):
        nodes.update(new_ids, is_erased=True)
        store.delete_events(environment_id, new_ids)


def _resolve_node_findings(store: FindingStore, environment_id: int, node_ids: Collection[str]) -> None:
    if node_ids:
        # An interrupted batch must still be finished, even if its nodes are gone.
        kept_kind = FindingKind.ROLLOUT_INTERRUPTED
        store.resolve(environment_id, lambda finding: finding.node in node_ids and finding.kind is not kept_kind)


def record_plugin_state(store: FindingStore, environment_id: int, *, is_at_risk: bool) -> None:
    """Open or resolve the finding that overrides are at risk, because the plugin is disabled in Fuel."""
    text = (
        "the plugin is disabled; tick ConfigDB synchronization in the environment's Settings, under Other, and press"
        " Deploy Changes"
    )
    findings = [Finding(environment_id, FindingKind.PLUGIN_DISABLED, text)] if is_at_risk else []
    store.replace_kinds(environment_id, {FindingKind.PLUGIN_DISABLED}, findings)


def record_deletion(store: FindingStore, environment_id: int, *, forget: bool = False) -> None:
    """Record that an environment was deleted in Fuel, and resolve its existing findings.

    If ``forget`` is false, also open an ``environment-deleted`` finding, which asks the operator to run
    ``node forget``.
    """
    now, command = store.clock.now(), f"configdb-sync node forget --env {environment_id} --delete"
    text = f"it was deleted in Fuel; run `{command}`, or `{command} --remove-overrides` if its nodes have overrides"
    finding = Finding(environment_id, FindingKind.ENVIRONMENT_DELETED, text)
    store.save(environment_id, [] if forget else [finding], lambda _: True)
    store.save_round(WatchRound(environment_id, now, now, FORGOTTEN if forget else DELETED, finding.text))


def record_existence(store: FindingStore, environment_id: int) -> None:
    """Record that an environment exists in Fuel. This undoes any earlier ``record_deletion``."""
    if environment_id in store.list_deleted():
        store.resolve(environment_id, lambda _: True)
        store.delete_round(environment_id)


def can_evaluate_nodes(run: Run) -> bool:
    """Return whether a run's results are reliable enough to resolve findings about nodes.

    The result depends on where the run reads the nodes' data:

    - A writable source shows the actual files, so it is always reliable.
    - A read-only source, such as Nailgun, cannot show whether a problem in a node's file was fixed. It is reliable only
      if all of the environment's syncs have used this same source.
    """
    locations = RunStore(run.database, run.clock).list_sources(run.options.environment)
    return run.source.supports_writes or set(locations) <= {run.nodes.location}


def build_recheck_filter(plan: Plan | None) -> Callable[[Finding], bool]:
    """Return a predicate that tests whether a watch cycle rechecked a finding.

    ``plan`` is the cycle's sync plan, or None if planning failed.
    """
    nodes = () if plan is None else plan.nodes
    unread_node_ids = {node.node for node in nodes if node.is_skipped or is_unreadable(node)}
    failed_documents = {
        (node.node, error.data_source)
        for node in nodes
        for error in node.problems
        if not isinstance(error, DecisionRequiredError)
    }

    def was_rechecked(finding: Finding) -> bool:
        if finding.kind in FAILED_CHECK_CODES or finding.kind in _RUN_KINDS:
            return True
        if finding.kind is FindingKind.INTERNAL_ERROR:
            return False  # Only a sync repeats the step that failed.
        # A plan contains no deployment information. Deployment findings are updated from Nailgun's history and the
        # rollout journal instead.
        if plan is None or finding.kind in {FindingKind.NOT_DEPLOYED, *FUEL_KINDS}:
            return False
        # ConfigDB shows which overridden keys are pending, even for a node that cannot be read.
        if finding.kind in DIFFERING_FILE_KINDS or finding.is_pending_without_keys:
            return finding.node not in unread_node_ids and (finding.node, finding.data_source) not in failed_documents
        if finding.kind is FindingKind.NODE_FAILED and (finding.data_source or finding.file):
            return finding.node not in unread_node_ids
        return True

    return was_rechecked


def _needs_files(finding: Finding) -> bool:
    """Return whether the nodes' files must be read before this finding can be resolved."""
    return finding.kind is not FindingKind.PENDING and (bool(finding.node) or bool(finding.key))
