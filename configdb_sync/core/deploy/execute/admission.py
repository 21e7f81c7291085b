"""Block a rollout's change before the first batch, and admit it to one batch at a time (U39).

``core.overrides.attempts`` has the life cycle of the record. Only the first step is needed for safety: if a later one
fails or never runs, the change stays blocked on all nodes whose batch has not started.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import replace
from datetime import datetime

from configdb_sync.basics.common.names import format_names, natural_sort_key
from configdb_sync.basics.common.wording import format_node_ids
from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.core.deploy.execute.rollout import Rollout
from configdb_sync.core.deploy.plan import Batch, ChangedKey, RolloutPlan
from configdb_sync.core.deploy.report import RETRY_HINT, RolloutFailedError
from configdb_sync.core.deploy.verify.probe import MISSING_PROBE_HINT, PROBE_ITEM
from configdb_sync.core.deploy.verify.unverified_changes import UntriedChecker, find_likely_causes
from configdb_sync.core.overrides.attempts import KeyDigests
from configdb_sync.core.overrides.editor import AttemptRequest
from configdb_sync.core.overrides.rules import Failure
from configdb_sync.core.overrides.tracking.states import UntriedChange
from configdb_sync.errors import ConfigDBSyncError, UnsafeError


def check_retry(rollout: Rollout) -> None:
    """Raise ``UnsafeError`` if a retry lacks the check that one of its values has failed."""
    plan = rollout.report.plan
    labels = [failure.label for failure in plan.failures if failure.has_failed_command]
    if plan.is_retry and labels and rollout.is_probe_missing:
        raise UnsafeError(f"{labels[0]} has failed the command of `check`", hint=MISSING_PROBE_HINT)


def begin_attempt(rollout: Rollout, plan: RolloutPlan) -> None:
    """Block the change of a confirmed plan on all nodes except its ``first_ids``. Raises ``ConfigDBSyncError``."""
    if plan.is_noop:
        return
    # A key that needs no batch may depend on one that does, as when a mapping replaces the rule on one of its options.
    settled = plan.settled.keys
    keys = index_digests({node_id: (*node_keys, *settled.get(node_id, ())) for node_id, node_keys in plan.keys.items()})
    request = AttemptRequest(
        lambda editor: editor.begin(rollout.id, keys, plan.first_ids, is_retry=plan.is_retry), _list_top_level(keys)
    )
    rollout.target.change_attempts(request)
    rollout.has_started = True


def admit_batch(rollout: Rollout, batch: Batch) -> None:
    """Let the nodes of a batch have the change. Raises ``ConfigDBSyncError``."""
    plan = rollout.report.plan
    if not plan.is_noop:
        request = AttemptRequest(lambda editor: editor.admit(batch.keys, is_retry=plan.is_retry), node_ids=batch.keys)
        rollout.target.change_attempts(request)


def end_attempt(rollout: Rollout, *, is_final: bool = True) -> None:
    """Record which nodes have passed, and release the change if the rollout has succeeded. Errors are only reported.

    ``is_final`` is false if the rollout has only finished the open batch of an earlier one so far.
    """
    report = rollout.report
    is_complete = not (report.errors or report.undeployed or report.unstarted_ids or report.is_declined)
    has_succeeded = is_final and is_complete
    passed_keys = {node_id: keys for node_id, keys in rollout.begun_keys.items() if node_id in report.deployed_ids}
    try:
        rollout.check_lock()
        open_batch = rollout.transactions.journal.load().open_batch
        request = AttemptRequest(
            lambda editor: editor.end(
                passed=index_digests(passed_keys) if has_succeeded else None,
                discarded_id=rollout.id if has_succeeded or report.is_declined else None,
                open_ids=open_batch.batch.node_ids if open_batch else (),
                unfinished_ids=report.undeployed,
            )
        )
        blocked = rollout.target.change_attempts(request)
    except ConfigDBSyncError as error:
        # After any other ending, the change is meant to stay blocked, and the cause has been reported.
        if has_succeeded:
            rollout.add_errors(RolloutFailedError(f"the change is still blocked: {error.message}", hint=RETRY_HINT))
        return
    retried = [failure for failure in blocked.failures if report.plan.is_retry and failure in report.plan.failures]
    rollout.report = replace(report, failures=(*report.failures, *retried), unfinished_keys=blocked.unfinished_keys)


def record_failure(
    rollout: Rollout,
    batch: Batch,
    down: Mapping[str, frozenset[str]],
    passed_ids: Collection[str] = (),
    failed_tasks: Mapping[str, str] | None = None,
) -> None:
    """If a batch has failed, record that its change needs a correction or a retry.

    ``down`` has the health items that its check has found down, and ``failed_tasks`` the name of a task that has
    failed, both by node ID. Errors are only reported, so that a rollback follows.
    """
    failure = build_failure(batch.node_ids, down, rollout.health.clock.now(), failed_tasks)
    if failure is None:
        return
    given_by_fuel = {
        node_id: [key for key in batch.keys[node_id] if key.was_read and not key.was_deployed]
        for node_id in failure.node_ids
    }
    # A key that the daemons were running with before the batch has been tried, and is unlikely to be the cause.
    staged_keys = {
        (node_id, key.key) for node_id, change in rollout.tracker.list_untried().items() for key in change.keys
    }
    untried = {
        node_id: {key.path: key.digest for key in keys if (node_id, key.path) in staged_keys and not key.is_in_use}
        for node_id, keys in given_by_fuel.items()
    }
    given, withdrawn_ids = index_digests(given_by_fuel), batch.keys.keys() - passed_ids
    request = replace(
        build_block_request(failure, given), edit=lambda editor: editor.fail(failure, withdrawn_ids, given, untried)
    )
    try:
        blocked = rollout.target.change_attempts(request)
    except ConfigDBSyncError as error:
        hint = "correct the change before the next `configdb-sync deploy`, which would try it again"
        rollout.add_errors(RolloutFailedError(f"the failure could not be recorded: {error.message}", hint=hint))
        return
    failures = tuple(value for value in blocked.failures if value.time == failure.time)
    rollout.report = replace(rollout.report, failures=failures)
    rollout.services.notes += [
        (node_id, f"{format_key(key.key)} is not blocked, because the nodes had it before this rollout")
        for node_id, node_keys in given_by_fuel.items()
        for key in node_keys
        if all(value.key != key.path for value in blocked.values)
    ]


def build_failure(
    node_ids: Collection[str],
    down: Mapping[str, frozenset[str]],
    now: datetime,
    failed_tasks: Mapping[str, str] | None = None,
) -> Failure | None:
    """Return why the nodes of a batch have failed, or None if none has. See ``record_failure`` for the arguments."""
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
            reasons[node_id] = "the rollout's own check command failed"
    if not reasons:
        return None
    first_reason = next(iter(reasons.values()))
    has_failed_command = any(PROBE_ITEM in items for items in down.values())
    return Failure(node_ids=tuple(reasons), reason=first_reason, time=now, has_failed_command=has_failed_command)


def build_block_request(failure: Failure, keys: KeyDigests, new_ids: Collection[str] = ()) -> AttemptRequest:
    """Return the request for ``AttemptEditor.block``, which blocks keys that Fuel has given to the nodes."""
    reason = f"a change failed on {format_node_ids(failure.node_ids)}"
    return AttemptRequest(
        lambda editor: editor.block(failure, keys, new_ids), _list_top_level(keys), failure_reason=reason
    )


def block_untried(
    checker: UntriedChecker, changes: Mapping[str, UntriedChange], change_attempts: Callable[[AttemptRequest], object]
) -> Failure | None:
    """Check the nodes that have untried ``changes``. If a daemon is down, block the likely cause and say why (U42)."""
    down = checker.record_outages(changes)
    failure = build_failure(sorted(down, key=natural_sort_key), down, checker.health.clock.now())
    if failure is not None:
        reason = f"{failure.reason}; Fuel deployed this change untried, so it is the likely cause"
        causes = find_likely_causes(changes, down)
        change_attempts(build_block_request(replace(failure, reason=reason), causes, checker.tracker.list_new_ids()))
        checker.tracker.record_untried(dict.fromkeys(down))
    return failure


def index_digests(keys: Mapping[str, Iterable[ChangedKey]]) -> KeyDigests:
    """Return the digests of changed keys, by node ID and key."""
    return {node_id: {key.path: key.digest for key in node_keys} for node_id, node_keys in keys.items()}


def _list_top_level(keys: KeyDigests) -> frozenset[str]:
    return frozenset(key[0] for node_keys in keys.values() for key in node_keys)


def remove_from_files(rollout: Rollout) -> None:
    """Sync the nodes whose files still have a change that has failed in this rollout.

    A stage would do that too, but tasks that are run by hand have no stage.
    """
    if not rollout.report.failures:
        return
    nodes = rollout.target.find_changes(rollout.tracker.list_keys())
    node_ids = [
        node_id for node_id, node in nodes.items() if node.has_failed_value_in_files and node.condition.is_online
    ]
    if node_ids:
        rollout.sync_nodes(node_ids)
