"""Finish a batch that only writes service options, and roll back the nodes on which that fails (U38).

The journal says what the next rollout must do if this one is killed:

==================  ===================================  ====================================
the batch is        the nodes' files have                the next rollout
==================  ===================================  ====================================
not open            the old lines                        plans it again
open                either, and the old files are kept   writes, restarts and checks again
open, rolling back  either, and the old files are kept   restores, restarts and checks again
closed              what the tracker says                plans what is left
==================  ===================================  ====================================
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

from configdb_sync.basics.common.names import natural_sort_key
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.deploy.execute.admission import record_failure
from configdb_sync.core.deploy.execute.rollout import Rollout
from configdb_sync.core.deploy.execute.shared_steps import (
    activate_options,
    check_health,
    close_batch,
    find_withdrawn_options,
    inspect_batch,
    report_outcome,
    run_probe,
)
from configdb_sync.core.deploy.interruption import RolloutInterruptedError
from configdb_sync.core.deploy.journal import OpenBatch
from configdb_sync.core.deploy.plan import Batch
from configdb_sync.core.deploy.report import RolloutFailedError, build_node_error
from configdb_sync.core.deploy.verify.probe import MISSING_PROBE_HINT, PROBE_ITEM, describe_missing_probe
from configdb_sync.core.overrides.tracking.states import OriginalLines
from configdb_sync.errors import NodeError, UnsafeError


def finish_direct(rollout: Rollout, request: OpenBatch) -> None:
    """Write a batch's options, restart their readers, check the nodes, and roll back those that have failed."""
    batch, check_interruption = request.batch, rollout.interruption.check_rollback
    try:
        check_interruption()
        unread = activate_options(rollout, request)
        verdict = inspect_batch(rollout, request, unread, check_interruption=check_interruption)
        if verdict.healthy_ids == batch.keys.keys():  # A failure is worth recording, and is rolled back anyway.
            check_interruption()
    except RolloutInterruptedError as error:
        # Running the same command again would not continue with a change that has failed.
        rollout.add_errors(replace(error, hint=None) if error.unwell else error)
        record_failure(rollout, batch, error.unwell)
        interrupted = replace(request, is_rolling_back=True)
        rollout.transactions.save(interrupted)
        _roll_back(rollout, interrupted)
        return
    passed_ids = verdict.healthy_ids
    # Controllers share a batch only if they must agree, so they also go back together.
    if batch.is_control_plane and passed_ids != batch.keys.keys():
        passed_ids = set()
    rollback = None
    if failed_ids := batch.keys.keys() - passed_ids:
        peer_ids = request.services.keys() - batch.keys.keys()
        rollback = replace(request.select(failed_ids | peer_ids), is_rolling_back=True)

    rollout.tracker.record_written(batch.select(passed_ids).keys)
    rollout.tracker.record_options(batch.select(passed_ids).keys, verdict.unread)
    record_failure(rollout, batch, verdict.failed, passed_ids)
    close_batch(rollout, batch, verdict.down, rollback)
    if rollback:
        _roll_back(rollout, rollback)
    for node_id in verdict.failed.keys() & batch.keys.keys():
        if any(key.released_options for key in batch.keys[node_id]):
            advice = "if the earlier line is at fault, `configdb-sync deploy --retry --redeploy` lets Fuel decide"
            rollout.services.notes.append((node_id, advice))
    report_outcome(rollout, batch.select(passed_ids), passed_ids, verdict.unread)
    rollout.discard_copies(passed_ids)


def resume_direct(rollout: Rollout, request: OpenBatch) -> None:
    """Continue an interrupted direct batch. It may restart services, so it stays open unless that is still safe."""
    rollout.transactions.check_idle()
    conditions = rollout.transactions.find_conditions()
    removed_ids = request.batch.keys.keys() - conditions.keys()
    rollout.set_outcome(request.batch.select(removed_ids), {})
    # A peer that has gone offline meanwhile was not harmed by the batch.
    request = request.select(
        [node_id for node_id, node in conditions.items() if node.is_online or node_id in request.batch.keys]
    )
    batch = request.batch
    withdrawn = find_withdrawn_options(batch, rollout.target.find_changes(batch.node_ids))
    if not batch.keys or (withdrawn and rollout.transactions.has_deployed_since(request)):
        # While the override stands, Fuel can only write the same value again. Now it may have written another, which
        # is newer than the kept lines. The keys are still undeployed, so the new plan has them.
        _abandon(rollout, request, withdrawn)
        return
    rollout.services.check_restartable(batch)
    if rollout.lacks_probe(request):
        raise UnsafeError(describe_missing_probe(batch.keys), hint=MISSING_PROBE_HINT)
    is_going_back = request.is_rolling_back or bool(withdrawn)
    if not (is_going_back or rollout.allow_degraded):
        rollout.health.check_peers([batch], rollout.target.plan().members, conditions)
    rollout.has_started = True
    if request.is_rolling_back:
        rollout.add_errors(RolloutFailedError("an interrupted rollout had begun to roll back"))
        _roll_back(rollout, request)
    else:
        finish_direct(rollout, request)


def _abandon(rollout: Rollout, request: OpenBatch, withdrawn: Collection[tuple[str, KeyPath]]) -> None:
    """Close a batch whose ``withdrawn`` options, by node ID and key, must keep their present lines.

    Its other options are still unchecked, and the next batch must not take their lines for the old ones, so those go
    back. No running service is restarted, because it might read a withdrawn value.
    """
    batch = request.batch
    standing_keys = {
        node_id: tuple(key for key in keys if (node_id, key.path) not in withdrawn)
        for node_id, keys in batch.keys.items()
    }
    standing = Batch({node_id: keys for node_id, keys in standing_keys.items() if keys})
    # The operator must learn of these lines, and of what is down, even if the rollout is refused afterward.
    rollout.has_started = True
    failures = _restore_lines(rollout, standing)
    restored = standing.select(standing.keys.keys() - failures.keys())
    for node_id in restored.node_ids:
        rollout.services.notes.append((node_id, "put back the old lines of an interrupted batch"))
        expected_items = rollout.health.drop_ignored(request.services.get(node_id, ()))
        try:
            rollout.services.revive(restored.select([node_id]), {node_id: expected_items})
        except RolloutFailedError as error:
            rollout.add_errors(error)

    down = check_health(rollout, request)
    journal = rollout.transactions.journal
    journal.save(journal.load().close_batch(batch, down).add_unrestored(standing.select(failures)))
    rollout.discard_copies(batch.keys.keys() - failures.keys())
    rollout.target.refresh()


def _restore_lines(rollout: Rollout, batch: Batch) -> dict[str, NodeError]:
    """Put a batch's old lines back, and restart nothing. Report the failures, and return them by node ID."""
    # An earlier attempt may have recorded a success, and been killed before it could close the batch.
    node_keys = batch.keys.items()
    rollout.tracker.mark_undeployed({(node_id, key.path, key.digest) for node_id, keys in node_keys for key in keys})
    failures = rollout.services.restore_options(batch.known_options)
    for node_id, failure in failures.items():
        rollout.add_errors(build_node_error(node_id, "put the old lines back", failure))
    return failures


def _roll_back(rollout: Rollout, request: OpenBatch) -> None:
    """Put the old lines back, restart their readers, and check again. One node's failure stops no other."""
    rollout.listener.on_rollback(request.batch)
    failures = _restore_lines(rollout, request.batch)
    restored_ids = set()
    for node_id in request.batch.select(request.batch.keys.keys() - failures.keys()).node_ids:
        batch = request.batch.select([node_id])
        try:
            # After an interruption, it is unknown which of the daemons have died.
            rollout.services.revive(batch, {node_id: rollout.health.drop_ignored(request.services.get(node_id, ()))})
            if not rollout.services.reload_options(batch):
                restored_ids.add(node_id)
        except RolloutFailedError as error:
            rollout.add_errors(error)

    down = check_health(rollout, request, is_rollback=True)
    recovered_ids = restored_ids - down.keys()
    if recovered_ids and not run_probe(rollout, request, recovered_ids):
        down |= dict.fromkeys(recovered_ids, frozenset({PROBE_ITEM}))
        recovered_ids = set()
    journal = rollout.transactions.journal
    journal.save(journal.load().close_rollback(request, down, failures))
    rollout.tracker.record_lines(request.batch.select(recovered_ids).keys, OriginalLines.RESTORED)
    rolled_back_ids = sorted({*rollout.report.rolled_back_ids, *recovered_ids}, key=natural_sort_key)
    rollout.set_outcome(request.batch.select(recovered_ids), {})
    rollout.report = replace(rollout.report, rolled_back_ids=tuple(rolled_back_ids))
    rollout.discard_copies(request.batch.keys.keys() - failures.keys())
    rollout.target.refresh()


def restore_leftovers(rollout: Rollout, batch: Batch) -> None:
    """Put back the lines that an earlier rollback could not, so that this batch does not take bad ones for old."""
    unrestored = rollout.transactions.journal.load().unrestored
    options = {node_id: unrestored[node_id] for node_id in batch.keys if node_id in unrestored}
    failures = rollout.services.restore_options(options)
    for node_id in options.keys() - failures.keys():
        rollout.services.notes.append((node_id, "put back the old lines that an earlier rollback could not"))
    for node_id, error in failures.items():
        if batch.is_direct:
            raise RolloutFailedError(
                f"cannot finish an earlier rollback on node {node_id}: {error.message}",
                hint="check the node, or go on without its old lines with `redeploy`",
            )
