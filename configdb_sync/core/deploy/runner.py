"""The control flow of a rollout.

A rollout finishes any interrupted batch, builds a plan and asks for confirmation. It then syncs, runs and checks each
batch in turn. A batch either runs Fuel tasks (``task_batches``) or only writes service options (``direct_batches``).

Before the first batch, the change is held so that no node can receive it early. Each node is freed when its batch
starts (see ``admission``). The rollout journal records only the current batch. After an interruption, a new plan
determines the remaining work.
"""

import math
import shlex
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.common.wording import describe_outage, format_names, format_node_ids, group_by_line
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.deploy.clusters import CLUSTERS, CONTROL_PLANE, list_peers
from configdb_sync.core.deploy.execute.admission import (
    admit_batch,
    check_retry,
    end_hold,
    hold_failed_unverified,
    hold_plan,
    remove_from_files,
)
from configdb_sync.core.deploy.execute.direct_batches import finish_direct, restore_leftovers, resume_direct
from configdb_sync.core.deploy.execute.rollout import Rollout
from configdb_sync.core.deploy.execute.saved_changes import SavedChanges
from configdb_sync.core.deploy.execute.shared_steps import take_baseline
from configdb_sync.core.deploy.execute.task_batches import finish_transaction
from configdb_sync.core.deploy.history import RolloutHistory
from configdb_sync.core.deploy.journal import JournalEntry, OpenBatch
from configdb_sync.core.deploy.plan import Batch, ChangedKey, RolloutPlan
from configdb_sync.core.deploy.prepare.direct_or_tasks import find_direct_obstacle
from configdb_sync.core.deploy.prepare.service_starts import add_health_warnings
from configdb_sync.core.deploy.report import RETRY_HINT, DegradedClusterError, RolloutFailedError, RolloutReport
from configdb_sync.core.deploy.show.report_text import format_still_open
from configdb_sync.core.deploy.show.revert_instructions import format_revert_instructions
from configdb_sync.core.deploy.verify.health import MAX_WAIT_SECONDS
from configdb_sync.core.deploy.verify.probe import EXAMPLE_CHECK, MISSING_PROBE_HINT, PROBE_ITEM, describe_missing_probe
from configdb_sync.core.deploy.verify.unverified_changes import UnverifiedChangeChecker
from configdb_sync.core.overrides.model.history_entries import Change
from configdb_sync.core.overrides.tracking.states import OriginalLines
from configdb_sync.errors import ConfigDBSyncError, PlanChangedError, RunOutcomeUnknownError, UnsafeError


def run_rollout(rollout: Rollout) -> RolloutReport:
    """Run a rollout until it completes or a batch fails, and return its report.

    Errors are raised until the rollout makes its first change. After that, they are added to the report.

    An unexpected exception or ``KeyboardInterrupt`` can still end the rollout without a report. Notes about any
    unfinished batch and stopped services are then attached to the exception.
    """
    try:
        _deploy(rollout)
        remove_from_files(rollout)
    except BaseException as error:
        if not (isinstance(error, ConfigDBSyncError) and rollout.has_started):
            for line in _list_still_open(rollout, _load_journal(rollout), f"; {RETRY_HINT} with the same options"):
                error.add_note(format_still_open(line))
            raise
        rollout.add_errors(error.detach())
    if not rollout.report.plan.is_noop and (rollout.has_started or not rollout.report.is_declined):
        end_hold(rollout)
    return _complete_report(rollout)


def _complete_report(rollout: Rollout) -> RolloutReport:
    report, entry = rollout.report, _load_journal(rollout)
    unchecked = [*rollout.health.unchecked, *rollout.services.unchecked]
    gaps = [pair for pair in unchecked if pair[0] in report.deployed_ids]
    other_gaps = [
        (node_id, f"not checked: {line}") for node_id, line in unchecked if node_id not in report.deployed_ids
    ]
    checked = sorted(set(rollout.health.checked), key=lambda pair: (pair[1], natural_sort_key(pair[0])))
    return replace(
        report,
        notes=tuple(group_by_line(rollout.services.notes)),
        details=tuple(group_by_line([*rollout.services.actions, *other_gaps])),
        has_unchecked=bool(gaps),
        has_started=rollout.has_started,
        has_open_batch=entry is None or entry.open_batch is not None,
        still_open=tuple(_list_still_open(rollout, entry)),
        checked=tuple(group_by_line(checked)),
        not_checked=(*group_by_line(gaps), *_list_blind_spots(rollout)),
        way_back=_describe_revert(rollout, entry or JournalEntry()) if report.problems or report.undeployed else None,
    )


def _deploy(rollout: Rollout) -> None:
    """Plan, validate, confirm and run the rollout. The plan does not modify any node until it is confirmed."""
    _finish_earlier_rollout(rollout)
    plan = rollout.target.plan()
    rollout.report = replace(rollout.report, plan=plan)
    if rollout.report.errors or not (plan.batches or plan.pending_ids):
        return
    rollout.interruption.check()
    rollout.transactions.check_plugin_enabled()
    rollout.transactions.check_idle()
    saved_warnings = _check_saved_changes(rollout, plan, plan.batches).list_warnings()
    check_retry(rollout)
    _check_safe(rollout, plan, plan.batches)
    rollout.services.check_lists(plan.listed_options)
    plan = _add_health_warnings(rollout, plan)
    if not _confirm_plan(rollout, plan, saved_warnings):
        return
    _check_no_new_unverified(rollout)
    hold_plan(rollout, plan)
    # Sync each later batch only when it starts, so that its files remain unchanged if an earlier batch fails.
    first_ids = plan.first_ids
    unsynced_ids = rollout.sync_nodes(sorted(first_ids, key=natural_sort_key))
    # Plan again, because the sync may have uploaded new changes, such as a file that Fuel rewrote.
    plan = _add_health_warnings(rollout, rollout.target.plan())
    has_grown = plan.exceeds(rollout.report.plan)
    if has_grown and not _confirm_plan(rollout, plan, saved_warnings):
        return
    _check_no_new_unverified(rollout)
    if has_grown or not plan.first_ids <= first_ids:
        hold_plan(rollout, plan)
    left_out = {node_id: "the node could not be synced" for node_id in unsynced_ids if node_id not in plan.keys}
    rollout.report = replace(rollout.report, plan=replace(plan, left_out={**plan.left_out, **left_out}))
    _record_settled_keys(rollout, first_ids.difference(unsynced_ids, plan.keys))
    _run_batches(rollout, first_ids, unsynced_ids)


def _add_health_warnings(rollout: Rollout, plan: RolloutPlan) -> RolloutPlan:
    if plan.is_noop:
        return plan
    rollout.health.begin_watching(plan.keys)
    samples = {node_id: rollout.health.get_sample(node_id) for node_id in plan.keys}
    return add_health_warnings(plan, samples, rollout.health.may_stop)


def _record_settled_keys(rollout: Rollout, synced_ids: Collection[str]) -> None:
    """On the synced nodes, mark keys as deployed if the daemons already run with their values.

    On a node with a batch, this must wait until the batch has passed. For example, an option that moves from its own
    rule into a mapping would otherwise seem to be in neither, and a hold would drop it.
    """
    plan = rollout.report.plan
    settled = plan.settled.select(synced_ids)
    if settled.keys:
        rollout.tracker.record_already_deployed(settled.keys)
        rollout.target.refresh()
        finished = settled.select(settled.keys.keys() - plan.keys.keys() - plan.left_out.keys())
        rollout.set_outcome(finished, {}, deployed_ids=finished.keys)


def _finish_earlier_rollout(rollout: Rollout) -> None:
    """Finish any interrupted batch and recheck recorded outages, so that the new plan reflects the current state."""
    history = RolloutHistory(rollout.tracker, rollout.transactions.journal, rollout.target.change_holds)
    nodes = rollout.transactions.list_nodes()
    history.forget_reinstalled(nodes)
    entry = rollout.transactions.journal.load()
    if entry.open_batch is not None:
        _finish(rollout, entry.open_batch, is_resumed=True)
    # A killed rollout has not ended its hold, and a failed value may have come back since the last sync.
    end_hold(rollout, is_final=False)
    if entry.stopped_services:
        is_online = {node_id: node.is_online for node_id, node in rollout.transactions.find_conditions().items()}
        rollout.health.recheck_outages(rollout.transactions.journal, is_online)
    _check_unverified_changes(rollout)
    rollout.target.refresh()


def _check_unverified_changes(rollout: Rollout) -> None:
    """Record daemons that crashed after Fuel deployed a change outside a rollout, so that the plan repairs them."""
    unverified, transactions = rollout.tracker.list_unverified(), rollout.transactions
    if not unverified or transactions.is_deploying():
        return
    conditions, selected_ids = transactions.find_conditions(), rollout.target.node_ids
    unchecked, checked = {}, {}
    for node_id, change in unverified.items():
        if node_id not in conditions or conditions[node_id].obstacle:
            continue
        if not change.is_checked:
            unchecked[node_id] = change
        elif selected_ids is None or node_id in selected_ids:
            checked[node_id] = change
    checker = UnverifiedChangeChecker(rollout.tracker, transactions.journal, rollout.health)
    hold_failed_unverified(checker, unchecked, rollout.target.change_holds)
    # A daemon that passed its first check may have been stopped on purpose since, so do not hold any change for it.
    checker.record_outages(checked)
    remaining = rollout.tracker.list_unverified()
    rollout.known_unverified = {
        node_id: change for node_id, change in unverified.items() if change == remaining.get(node_id)
    }


def _check_no_new_unverified(rollout: Rollout) -> None:
    """Raise ``PlanChangedError`` if Fuel has deployed an unverified change since the rollout started.

    For example, someone may press Deploy Changes while the plan is waiting for confirmation. If the change crashed a
    daemon, a batch would ignore that daemon as already down, and report success. The next rollout starts by checking
    these nodes.
    """
    node_ids = [
        node_id
        for node_id, change in rollout.tracker.list_unchecked().items()
        if change != rollout.known_unverified.get(node_id)
    ]
    if node_ids:
        raise PlanChangedError(
            f"a Fuel deployment has synced unverified changes to {format_node_ids(node_ids)} since this rollout began",
            hint=f"to check the services and continue, {RETRY_HINT}",
            suggests_deploy=True,
        )


def _run_batches(rollout: Rollout, first_ids: set[str], unsynced_ids: Collection[str]) -> None:
    """Run the confirmed batches until one fails.

    ``first_ids`` are the nodes included in the initial sync, and ``unsynced_ids`` are the nodes on which it failed.
    """
    plan = rollout.report.plan
    for number, batch in enumerate(plan.batches, start=1):
        rollout.interruption.check()
        _check_safe(rollout, plan, [batch])
        rollout.interruption.check()
        rollout.listener.on_batch_start(batch, number, len(plan.batches))
        if number > 1 or not first_ids.issuperset(batch.keys):
            admit_batch(rollout, batch)
            unsynced_ids = rollout.sync_nodes(batch.node_ids)
        if failed_ids := [node_id for node_id in unsynced_ids if node_id in batch.keys]:
            raise RolloutFailedError(
                f"{format_node_ids(failed_ids)} could not be synced, so the batch was not started",
                hint="see `configdb-sync plan` for the cause, or use `node` to select only the other nodes",
                suggests_deploy=False,
            )
        _finish(rollout, _start(rollout, batch, noop=plan.is_noop), is_resumed=False)
        _record_settled_keys(rollout, batch.keys.keys() & rollout.report.deployed_ids)
        if rollout.report.errors or _is_value_untested(rollout, batch, plan.batches[number:]):
            return


def _is_value_untested(rollout: Rollout, batch: Batch, later_batches: Sequence[Batch]) -> bool:
    """Return whether a cluster member or canary failed to test a value because a daemon did not read it.

    The rollout must then stop. Otherwise, the untested value would take effect on the other cluster members at their
    next restart, or would reach several nodes in one batch.
    """
    undeployed_ids = rollout.report.undeployed.keys() & batch.keys.keys()
    if undeployed_ids & rollout.report.plan.members.keys():
        return True
    is_canary = len(batch.keys) == 1 and any(len(later.keys) > 1 for later in later_batches)
    return is_canary and bool(undeployed_ids)


def _explain_maintenance(rollout: Rollout, batch: Batch) -> None:
    """Add an error for each undeployed node on which Pacemaker maintenance mode prevents a required restart."""
    for node_id in batch.node_ids:
        programs = batch.list_programs(node_id) & rollout.health.list_unmanaged_programs(node_id)
        if programs and node_id not in rollout.report.deployed_ids:
            rollout.add_errors(
                RolloutFailedError(
                    "the rollout cannot restart these daemons, because Pacemaker is in maintenance mode on node"
                    f" {node_id} or does not manage them: {format_names(sorted(programs))}",
                    hint="run `crm_mon -1` on the node to list the unmanaged resources. When the maintenance of the"
                    f" cluster, the node or the resource has ended, {RETRY_HINT}",
                )
            )


def _check_safe(rollout: Rollout, plan: RolloutPlan, batches: Sequence[Batch]) -> None:
    """Raise ``UnsafeError`` if these batches put more than one member of a cluster at risk without consent."""
    if plan.errors:
        raise UnsafeError(plan.errors[0])
    down = rollout.transactions.journal.load().stopped_services
    probed_ids = [node_id for batch in batches for node_id in batch.node_ids if PROBE_ITEM in down.get(node_id, ())]
    if probed_ids and not plan.is_noop and rollout.is_probe_missing:
        raise UnsafeError(describe_missing_probe(probed_ids), hint=MISSING_PROBE_HINT)
    for batch in batches:
        if batch.is_direct:
            rollout.services.check_restartable(batch)
    has_member = any(node_id in plan.members for batch in batches for node_id in batch.keys)
    if has_member and not plan.is_noop and not rollout.allow_degraded:
        rollout.health.check_peers(batches, plan.members, rollout.transactions.find_conditions())


def _check_saved_changes(rollout: Rollout, plan: RolloutPlan, batches: Sequence[Batch]) -> SavedChanges:
    """Return the changes saved in Fuel that these batches would also deploy. Raises ``UndeployedChangesError``.

    If any of the batches repairs a node, they are all treated as a repair here. Each batch is checked again
    individually when it starts.
    """
    if all(batch.is_direct for batch in batches):
        return SavedChanges(plan.environment)
    saved = rollout.transactions.find_saved_changes()
    is_repair = any(node_id in plan.repair_ids for batch in batches for node_id in batch.keys)
    saved.check(is_repair=is_repair, is_allowed=rollout.allow_saved_changes)
    return saved


def _confirm_plan(rollout: Rollout, plan: RolloutPlan, warnings: Sequence[str]) -> bool:
    rollout.interruption.check()
    plan = replace(plan, warnings=(*warnings, *plan.warnings))
    is_confirmed = rollout.confirm(plan)
    rollout.report = replace(rollout.report, plan=plan, is_declined=not is_confirmed)
    return is_confirmed


def _start(rollout: Rollout, batch: Batch, *, noop: bool) -> OpenBatch:
    """Record a synced batch in the journal, and start its Fuel tasks if it needs any."""
    # Taking the baseline is slow. Do it first, so that the checks below are still valid when the batch starts.
    expected = {} if noop else take_baseline(rollout, batch)
    rollout.interruption.check()
    rollout.check_lock()
    rollout.transactions.check_idle()
    _check_no_new_unverified(rollout)
    saved = _check_saved_changes(rollout, rollout.report.plan, [batch])
    # If the sync could not reach Nailgun, this refresh is needed to record that the sync preceded the transaction.
    rollout.target.refresh()
    _check_unchanged(rollout, batch)
    if noop:
        return rollout.transactions.start(batch, expected, rollout.masker, noop=True)
    restore_leftovers(rollout, batch)
    if batch.is_direct:
        rollout.services.check_files(batch)
        # Back up the files before recording the batch, so that a resumed batch never backs up its own new values.
        rollout.services.save_options(batch, rollout.tracker.list_keys())
        open_batch = OpenBatch(batch, expected, is_noop=False, previous_id=rollout.transactions.find_last_id())
        rollout.tracker.record_lines(batch.keys, OriginalLines.PRESERVED)
        rollout.transactions.save(open_batch)
        return open_batch
    if any(key.dropped_options for keys in batch.keys.values() for key in keys):
        rollout.set_outcome(batch, batch.keys)
        rollout.services.remove_options(batch)
    try:
        return rollout.transactions.start(
            batch, expected, rollout.masker, noop=False, has_saved_changes=bool(saved.names)
        )
    except RunOutcomeUnknownError:
        rollout.set_outcome(batch, batch.keys)
        raise


def _check_unchanged(rollout: Rollout, batch: Batch) -> None:
    """Raise an error if a batch's changes differ from the confirmed plan.

    The plugin's stages sync during the deployment, so a rule added after the confirmation would be deployed too.
    """
    nodes = rollout.target.find_changes(batch.node_ids)
    for node_id in batch.node_ids:
        changes = nodes.get(node_id)
        if changes is None or changes.condition.obstacle:
            reason = changes.condition.obstacle if changes else "the node has left the environment"
            raise RolloutFailedError(str(reason), node=node_id, hint=RETRY_HINT)
        is_confirmed = {key.effect for key in changes.keys} <= {key.effect for key in batch.keys[node_id]}
        needs_tasks = changes.condition.has_failed or find_direct_obstacle(changes)
        if not is_confirmed or (batch.is_direct and needs_tasks):
            raise PlanChangedError(
                f"the overrides or the status of node {node_id} have changed since the plan was confirmed",
                hint=RETRY_HINT,
                suggests_deploy=True,
            )
        if new_edits := set(changes.edits).difference(rollout.report.plan.edits.get(node_id, ())):
            names = format_names(sorted(f"{format_key(edit.change.path)} in {edit.file}" for edit in new_edits))
            raise PlanChangedError(
                f"node {node_id} has manual edits that the confirmed plan did not list: {names}",
                hint=f"undo them with `configdb-sync node restore --node {node_id}`, or keep them; then {RETRY_HINT}",
                suggests_deploy=True,
            )


def _finish(rollout: Rollout, open_batch: OpenBatch, *, is_resumed: bool) -> None:
    """Complete a started batch. All steps are repeatable, so the next rollout can start over after an exception."""
    rollout.begun_keys |= open_batch.batch.keys
    if not open_batch.is_noop:
        rollout.set_outcome(open_batch.batch, open_batch.batch.keys)
    if not open_batch.batch.is_direct:
        finish_transaction(rollout, open_batch, is_resumed=is_resumed)
    elif is_resumed:
        resume_direct(rollout, open_batch)
    else:
        finish_direct(rollout, open_batch)
    if not open_batch.is_noop:
        _explain_maintenance(rollout, open_batch.batch)


def _load_journal(rollout: Rollout) -> JournalEntry | None:
    """Return the rollout journal, or None if the state database is unavailable."""
    with suppress(ConfigDBSyncError):
        return rollout.transactions.journal.load()
    return None


def _list_still_open(rollout: Rollout, entry: JournalEntry | None, advice: str = "") -> Iterator[str]:
    """Yield messages about the outages and any unfinished batch. ``advice`` is appended to the latter."""
    if entry is None:
        if rollout.begun_keys:
            yield f"a batch may be unfinished, but the rollout journal cannot be read{advice}"
        return
    if open_batch := entry.open_batch:
        yield f"on {format_node_ids(open_batch.batch.node_ids)}, {open_batch.describe()}{advice}"
    # The services of a lost node are recorded so that the next rollout expects them, but their state is unknown.
    outages = (pair for pair in entry.stopped_services.items() if pair[0] not in rollout.lost_ids)
    yield from group_by_line((node_id, describe_outage(items)) for node_id, items in outages)


def _list_blind_spots(rollout: Rollout) -> Iterator[str]:
    """Yield descriptions of possible problems that the health checks do not cover."""
    report = rollout.report
    roles = {role for node_id in report.deployed_ids for role in report.plan.members.get(node_id, ())}
    if storage_roles := sorted(roles.difference(CONTROL_PLANE.roles)):
        yield f"whether the replicas of {format_names(storage_roles)} have caught up"
    if report.deployed_ids and rollout.probe is None and rollout.health.may_stop(PROBE_ITEM):
        yield "your --check command, because of --allow-stop"
    elif report.deployed_ids and rollout.probe is None:
        example = f" (for controllers: {shlex.quote(str(EXAMPLE_CHECK))})" if EXAMPLE_CHECK.exists() else ""
        yield f"whether real requests succeed; to test them, use --check COMMAND{example}"


def _describe_revert(rollout: Rollout, entry: JournalEntry) -> str:
    """Return instructions for reverting the values that the rollout started to deploy, on all planned nodes."""
    report = rollout.report
    causes: list[Change] = []
    with suppress(ConfigDBSyncError):  # If ConfigDB is unavailable, give less specific instructions.
        causes = rollout.target.find_causes(_list_suspect_keys(rollout))
    is_rolled_back = bool(report.rolled_back_ids) and not (entry.node_ids or report.undeployed or report.deployed_ids)
    arguments = None if is_rolled_back else list(_iter_revert_arguments(rollout, entry))
    return format_revert_instructions(causes, arguments)


def _list_suspect_keys(rollout: Rollout) -> list[tuple[str, KeyPath]]:
    """Return the ``(node ID, key)`` pairs to revert, including nodes that the rollout has not reached yet.

    A key is omitted if its override has changed again. That later change is probably the correction, and undoing it
    would restore the bad value.
    """
    planned_keys = rollout.report.plan.keys
    begun_effects = {key.effect for keys in (rollout.begun_keys or planned_keys).values() for key in keys}
    keys_by_node = planned_keys | rollout.begun_keys
    nodes = rollout.target.find_changes(keys_by_node)
    undeployed_digests = {(node_id, key.path): key.digest for node_id, changes in nodes.items() for key in changes.keys}
    stopped_keys = {(node_id, failure.key) for node_id, changes in nodes.items() for failure in changes.failures}

    def is_still_set(node_id: str, key: ChangedKey) -> bool:
        if (node_id, key.path) in stopped_keys:
            return True
        if (node_id, key.path) in undeployed_digests:
            return undeployed_digests[node_id, key.path] == key.digest
        # The key has no outstanding change: either this value was deployed, or the previous value was set again.
        return node_id in rollout.report.deployed_ids

    return [
        (node_id, key.path)
        for node_id, keys in keys_by_node.items()
        for key in keys
        if key.effect in begun_effects and is_still_set(node_id, key)
    ]


def _iter_revert_arguments(rollout: Rollout, entry: JournalEntry) -> Iterator[str]:
    """Yield the ``deploy`` arguments for a revert, which pass the safety checks and select only affected nodes."""
    plan, down = rollout.report.plan, entry.stopped_services
    node_ids = sorted({*rollout.begun_keys, *down}, key=natural_sort_key)
    if node_ids:
        yield from ("--node", ",".join(node_ids))
    joint_clusters = {
        next(cluster.name for cluster in CLUSTERS if plan.members[node_id].intersection(cluster.roles))
        for node_id in plan.together_reasons
    }
    if joint_clusters:
        yield from ("--together", ",".join(sorted(joint_clusters)))
    # The --check command may keep failing until the last node has been reverted.
    allowed_stops = {*rollout.health.allowed_stops, *rollout.unrepaired_items}
    if any(
        PROBE_ITEM in items
        for items in (*down.values(), *(entry.open_batch.services.values() if entry.open_batch else ()))
    ):
        allowed_stops.add(PROBE_ITEM)
    if allowed_stops:
        yield from ("--allow-stop", ",".join(sorted(allowed_stops)))
    if rollout.health.timeout > MAX_WAIT_SECONDS:
        yield from ("--health-timeout", f"{math.ceil(rollout.health.timeout / 60)}m")
    if rollout.allow_degraded or _is_degraded(rollout, down):
        yield "--allow-degraded"
    if rollout.services.may_restart_agents:
        yield "--allow-agent-restart"
    with suppress(ConfigDBSyncError):
        if rollout.allow_saved_changes or (node_ids and rollout.transactions.find_saved_changes().names):
            yield "--allow-saved-changes"


def _is_degraded(rollout: Rollout, down: Mapping[str, frozenset[str]]) -> bool:
    """Return whether a revert may need ``--allow-degraded`` because another cluster member is unhealthy."""
    if any(isinstance(error, DegradedClusterError) for error in rollout.report.errors):
        return True
    members = rollout.report.plan.members
    # Broken members block each other only if their faults differ. An unresponsive node has all its items marked down.
    if len({items for node_id, items in down.items() if node_id in members}) > 1:
        return True
    with suppress(ConfigDBSyncError):
        conditions = rollout.transactions.find_conditions()
        peer_ids = {peer_id for node_id in rollout.begun_keys for peer_id in list_peers([node_id], members)}
        return any(not conditions[peer_id].is_online for peer_id in peer_ids & conditions.keys())
    return False
