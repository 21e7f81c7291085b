"""Hold a change on all nodes when its rollout starts, and then free one batch at a time.

Only the first step is essential for safety. If a later step fails or never runs, all nodes whose batch has not started
keep their values. ``core.overrides.plan.hold_editor`` lists the events.
"""

from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import replace
from datetime import datetime
from functools import partial

from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.common.wording import format_names, format_node_ids
from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.core.deploy.execute.rollout import Rollout
from configdb_sync.core.deploy.plan import Batch, ChangedKey, RolloutPlan
from configdb_sync.core.deploy.report import RETRY_HINT, RolloutFailedError
from configdb_sync.core.deploy.verify.probe import MISSING_PROBE_HINT, PROBE_ITEM
from configdb_sync.core.deploy.verify.unverified_changes import UnverifiedChangeChecker, find_likely_causes
from configdb_sync.core.overrides.model.failures import Failure
from configdb_sync.core.overrides.plan.hold_editor import HoldEditor, KeyDigests
from configdb_sync.core.overrides.plan.request import HoldRequest
from configdb_sync.core.overrides.tracking.states import UnverifiedChange
from configdb_sync.errors import ConfigDBSyncError, UnsafeError


def check_retry(rollout: Rollout) -> None:
    """Raise ``UnsafeError`` if a retry needs a ``--check`` command, but the operator did not give one.

    The command is needed if a value failed ``--check`` in an earlier rollout. Without the command, the retry could
    succeed although the problem remains.
    """
    plan = rollout.report.plan
    labels = [failure.label for failure in plan.failures if failure.has_failed_command]
    if plan.is_retry and labels and rollout.is_probe_missing:
        raise UnsafeError(f"{labels[0]} previously failed the `check` command", hint=MISSING_PROBE_HINT)


def hold_plan(rollout: Rollout, plan: RolloutPlan) -> None:
    """Hold the planned keys, so that no node receives the change before its batch starts.

    The nodes in ``plan.first_ids`` are freed at once, because the rollout is about to sync them. Raises
    ``ConfigDBSyncError``.
    """
    if plan.is_noop:
        return
    # Also hold the keys that do not need a batch, because they may depend on a key that does. This happens when a rule
    # on a mapping replaces a rule on one option inside that mapping.
    settled = plan.settled.keys
    keys = index_digests({node_id: (*node_keys, *settled.get(node_id, ())) for node_id, node_keys in plan.keys.items()})
    request = HoldRequest(
        lambda editor: editor.begin(rollout.id, keys, plan.first_ids, is_retry=plan.is_retry), _list_top_level(keys)
    )
    rollout.target.change_holds(request)
    rollout.has_started = True


def admit_batch(rollout: Rollout, batch: Batch) -> None:
    """Free the nodes of a batch from the holds. Raises ``ConfigDBSyncError``."""
    plan = rollout.report.plan
    if not plan.is_noop:
        request = HoldRequest(lambda editor: editor.admit(batch.keys, is_retry=plan.is_retry), node_ids=batch.keys)
        rollout.target.change_holds(request)


def end_hold(rollout: Rollout, *, is_final: bool = True) -> None:
    """Delete the hold if the rollout succeeded. Otherwise, hold the nodes that the change did not reach again.

    Errors are added to the report instead of being raised.

    Pass ``is_final=False`` if the rollout has so far only completed an earlier rollout's unfinished batch. The rollout
    is then not treated as successful, because its own batches still have to run.
    """
    report = rollout.report
    is_complete = not (report.errors or report.undeployed or report.unstarted_ids or report.is_declined)
    has_succeeded = is_final and is_complete
    passed_keys = {key.path for keys in rollout.begun_keys.values() for key in keys} if has_succeeded else set()
    try:
        rollout.check_lock()
        open_batch = rollout.transactions.journal.load().open_batch
        edit = partial(
            HoldEditor.end,
            open_ids=open_batch.batch.node_ids if open_batch else (),
            unfinished_ids=report.undeployed,
            passed_keys=passed_keys,
            discarded_id=rollout.id if has_succeeded or report.is_declined else None,
        )
        held = rollout.target.change_holds(HoldRequest(edit))
    except ConfigDBSyncError as error:
        # If the rollout did not succeed, the change should stay held anyway, and the cause is already reported.
        if has_succeeded:
            rollout.add_errors(
                RolloutFailedError(
                    f"the rollout succeeded, but could not release the change to other nodes: {error.message}",
                    hint=RETRY_HINT,
                )
            )
        return
    retried_labels = {failure.label for failure in report.plan.failures if report.plan.is_retry}
    retried = [failure for failure in held.failures if failure.label in retried_labels]
    rollout.report = replace(report, failures=(*report.failures, *retried), unfinished_keys=held.unfinished_keys)


def record_failure(
    rollout: Rollout,
    batch: Batch,
    down: Mapping[str, frozenset[str]],
    passed_ids: Collection[str] = (),
    failed_tasks: Mapping[str, str] | None = None,
) -> None:
    """If a batch failed, hold its change until the operator corrects it or passes ``--retry``.

    Errors are added to the report instead of being raised, so that they do not prevent a rollback.

    Args:
        down: The health items that were found down after the batch, by node ID.
        passed_ids: The nodes in the batch that passed their checks.
        failed_tasks: The name of a failed Fuel task, by node ID.
    """
    failure = build_failure(batch.node_ids, down, rollout.health.clock.now(), failed_tasks)
    if failure is None:
        return
    applied_by_fuel = {
        node_id: [key for key in batch.keys[node_id] if key.was_read and not key.was_deployed]
        for node_id in failure.node_ids
    }
    # A value that the daemons were already using before the batch is unlikely to have caused the failure.
    staged_keys = {
        (node_id, key.key) for node_id, change in rollout.tracker.list_unverified().items() for key in change.keys
    }
    unverified = {
        node_id: {key.path: key.digest for key in keys if (node_id, key.path) in staged_keys and not key.is_in_use}
        for node_id, keys in applied_by_fuel.items()
    }
    tried = index_digests({node_id: batch.keys[node_id] for node_id in failure.node_ids})
    applied, withdrawn_ids = index_digests(applied_by_fuel), batch.keys.keys() - passed_ids
    request = replace(
        build_failure_request(failure, tried),
        edit=lambda editor: editor.fail_batch(failure, withdrawn_ids, tried, applied, unverified),
    )
    try:
        held = rollout.target.change_holds(request)
    except ConfigDBSyncError as error:
        hint = "correct the change, or the next `configdb-sync deploy` will try it again"
        rollout.add_errors(RolloutFailedError(f"the failure could not be recorded: {error.message}", hint=hint))
        return
    failures = tuple(value for value in held.failures if value.time == failure.time)
    rollout.report = replace(rollout.report, failures=failures)
    rollout.services.notes += [
        (
            node_id,
            f"{format_key(key.key)} is not marked as failed, because the nodes had it before this rollout",
        )
        for node_id, node_keys in applied_by_fuel.items()
        for key in node_keys
        if all(value.key != key.path for value in held.failures)
    ]


def build_failure(
    node_ids: Collection[str],
    down: Mapping[str, frozenset[str]],
    now: datetime,
    failed_tasks: Mapping[str, str] | None = None,
) -> Failure | None:
    """Return the failure record for a batch, or None if no node failed. See ``record_failure`` for the arguments."""
    harmed_peer_id = min(down.keys() - node_ids, default=None)
    reasons = {}
    for node_id in node_ids:
        if failed_tasks and node_id in failed_tasks:
            reasons[node_id] = f"the task {failed_tasks[node_id]} failed"
        elif items := down.get(node_id, frozenset()) - {PROBE_ITEM}:
            reasons[node_id] = f"down: {format_names(sorted(items))}"
        elif harmed_peer_id:
            reasons[node_id] = f"down on node {harmed_peer_id}: {format_names(sorted(down[harmed_peer_id]))}"
        elif node_id in down:
            reasons[node_id] = "the rollout's check command failed"
    if not reasons:
        return None
    first_reason = next(iter(reasons.values()))
    has_failed_command = any(PROBE_ITEM in items for items in down.values())
    return Failure(node_ids=tuple(reasons), reason=first_reason, time=now, has_failed_command=has_failed_command)


def build_failure_request(failure: Failure, keys: KeyDigests, new_ids: Collection[str] = ()) -> HoldRequest:
    """Build a request to hold a failed change after Fuel has already deployed it to some nodes.

    See ``HoldEditor.fail``.
    """
    reason = f"a change failed on {format_node_ids(failure.node_ids)}"
    return HoldRequest(lambda editor: editor.fail(failure, keys, new_ids), _list_top_level(keys), failure_reason=reason)


def hold_failed_unverified(
    checker: UnverifiedChangeChecker,
    changes: Mapping[str, UnverifiedChange],
    change_holds: Callable[[HoldRequest], object],
) -> Failure | None:
    """Check the nodes on which Fuel deployed changes outside a rollout.

    If a daemon is down, hold the keys that probably caused the outage and return the failure. Otherwise return None.
    """
    down = checker.record_outages(changes)
    failure = build_failure(sorted(down, key=natural_sort_key), down, checker.health.clock.now())
    if failure is not None:
        reason = f"{failure.reason}; Fuel deployed this change outside a rollout, so it is the likely cause"
        causes = find_likely_causes(changes, down)
        change_holds(build_failure_request(replace(failure, reason=reason), causes, checker.tracker.list_new_ids()))
        checker.tracker.record_unverified(dict.fromkeys(down))
    return failure


def index_digests(keys: Mapping[str, Iterable[ChangedKey]]) -> KeyDigests:
    """Return the digests of changed keys, by node ID and key."""
    return {node_id: {key.path: key.digest for key in node_keys} for node_id, node_keys in keys.items()}


def _list_top_level(keys: KeyDigests) -> frozenset[str]:
    return frozenset(key[0] for node_keys in keys.values() for key in node_keys)


def remove_from_files(rollout: Rollout) -> None:
    """Remove a change that failed in this rollout from the nodes' Hiera files, by syncing the nodes.

    This cannot wait for the sync in Fuel's next deployment. An operator can also run individual Fuel tasks, which do
    not sync first and would apply the failed change again.
    """
    if not rollout.report.failures:
        return
    nodes = rollout.target.find_changes(rollout.tracker.list_keys())
    node_ids = [
        node_id for node_id, node in nodes.items() if node.has_failed_value_in_files and node.condition.is_online
    ]
    if node_ids:
        rollout.sync_nodes(node_ids)
