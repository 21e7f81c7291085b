"""Run a direct batch, which writes service options without Fuel tasks, and roll back failed nodes.

If the process is killed, the next rollout recovers according to the batch state in the journal:

============  ===================================  ===================================
batch state   option values in the files           action of the next rollout
============  ===================================  ===================================
not recorded  old                                  plans the batch again
in progress   old or new; old files are backed up  writes, restarts and checks again
rolling back  old or new; old files are backed up  restores, restarts and checks again
closed        as recorded by the tracker           plans the remaining changes
============  ===================================  ===================================
"""

from collections.abc import Collection
from dataclasses import replace

from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.deploy.execute.admission import record_failure
from configdb_sync.core.deploy.execute.rollout import Rollout
from configdb_sync.core.deploy.execute.shared_steps import (
    activate_options,
    check_health,
    close_batch,
    find_withdrawn_options,
    inspect_batch,
    list_outages,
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


def finish_direct(rollout: Rollout, open_batch: OpenBatch) -> None:
    """Write a batch's options, restart the affected daemons, check the nodes, and roll back the nodes that failed."""
    batch, check_interruption = open_batch.batch, rollout.interruption.check_rollback
    try:
        check_interruption()
        unread = activate_options(rollout, open_batch)
        result = inspect_batch(rollout, open_batch, unread, check_interruption=check_interruption)
        # If a node failed, ignore a stop request: the failure should be recorded, and causes a rollback anyway.
        if result.healthy_ids == batch.keys.keys():
            check_interruption()
    except RolloutInterruptedError as error:
        # Drop the hint to rerun the command if a service broke, because a plain rerun skips failed changes.
        rollout.add_errors(replace(error, hint=None) if error.unwell else error)
        record_failure(rollout, batch, error.unwell)
        interrupted = replace(open_batch, is_rolling_back=True)
        rollout.transactions.save(interrupted)
        _roll_back(rollout, interrupted)
        return
    passed_ids = result.healthy_ids
    # Controllers share a batch only if their values must match, so they are also rolled back together.
    if batch.is_control_plane and passed_ids != batch.keys.keys():
        passed_ids = set()
    rollback = None
    # A node that is unreachable or booting cannot be rolled back. The next rollout starts with that node.
    if failed_ids := batch.keys.keys() - passed_ids - result.lost_ids:
        peer_ids = open_batch.services.keys() - batch.keys.keys() - result.lost_ids
        rollback = replace(open_batch.select(failed_ids | peer_ids), is_rolling_back=True)

    rollout.tracker.record_written(batch.select(passed_ids).keys)
    rollout.tracker.record_options(batch.select(passed_ids).keys, result.unread)
    record_failure(rollout, batch, result.failed, passed_ids)
    close_batch(rollout, batch, result, rollback)
    if rollback:
        _roll_back(rollout, rollback)
    for node_id in result.failed.keys() & batch.keys.keys():
        if any(key.released_options for key in batch.keys[node_id]):
            advice = (
                "an override was removed, so the rollout tried the option's earlier value. If that value caused"
                " the failure, run `configdb-sync deploy --retry --redeploy` to let Fuel set the value"
            )
            rollout.services.notes.append((node_id, advice))
    report_outcome(rollout, batch.select(passed_ids), passed_ids, result.unread)
    rollout.discard_copies(passed_ids)


def resume_direct(rollout: Rollout, open_batch: OpenBatch) -> None:
    """Resume an interrupted batch of service options.

    Resuming may restart services. If a restart is no longer safe, for example because another controller is now
    unhealthy, an error is raised and the batch remains unfinished.
    """
    rollout.transactions.check_idle()
    conditions = rollout.transactions.find_conditions()
    removed_ids = open_batch.batch.keys.keys() - conditions.keys()
    rollout.set_outcome(open_batch.batch.select(removed_ids), {})
    # Ignore peers that have gone offline since the interruption, because the batch did not cause that.
    open_batch = open_batch.select(
        [node_id for node_id, node in conditions.items() if node.is_online or node_id in open_batch.batch.keys]
    )
    batch = open_batch.batch
    withdrawn = find_withdrawn_options(batch, rollout.target.find_changes(batch.node_ids))
    if not batch.keys or (withdrawn and rollout.transactions.has_deployed_since(open_batch)):
        # The override has changed and Fuel has deployed the nodes since, so the files may contain a value that is newer
        # than the backup. The keys are still undeployed, so the new plan will include them.
        _abandon(rollout, open_batch, withdrawn)
        return
    rollout.services.check_restartable(batch)
    if rollout.lacks_probe(open_batch):
        raise UnsafeError(describe_missing_probe(batch.keys), hint=MISSING_PROBE_HINT)
    needs_rollback = open_batch.is_rolling_back or bool(withdrawn)
    if not (needs_rollback or rollout.allow_degraded):
        baseline = {item for node_id in batch.keys for item in open_batch.services.get(node_id, ())}
        rollout.health.check_peers([batch], rollout.target.plan().members, conditions, baseline)
    rollout.has_started = True
    if open_batch.is_rolling_back:
        rollout.add_errors(RolloutFailedError("an earlier rollout was interrupted during a rollback"))
        _roll_back(rollout, open_batch)
    else:
        finish_direct(rollout, open_batch)


def _abandon(rollout: Rollout, open_batch: OpenBatch, withdrawn: Collection[tuple[str, KeyPath]]) -> None:
    """Close an interrupted batch without completing it.

    ``withdrawn`` contains the ``(node ID, key)`` pairs whose overrides have changed since the batch started. These
    options keep their current values. All other options in the batch are restored, so that the next batch does not back
    up their unchecked values. Running services are not restarted, because they might read a withdrawn value.
    """
    batch = open_batch.batch
    unchanged_keys = {
        node_id: tuple(key for key in keys if (node_id, key.path) not in withdrawn)
        for node_id, keys in batch.keys.items()
    }
    unchanged = Batch({node_id: keys for node_id, keys in unchanged_keys.items() if keys})
    # The restored options and any outages must be reported, even if the new rollout is refused afterward.
    rollout.has_started = True
    failures = _restore_lines(rollout, unchanged)
    restored = unchanged.select(unchanged.keys.keys() - failures.keys())
    for node_id in restored.node_ids:
        rollout.services.notes.append((node_id, "rolled back the options of an interrupted batch"))
        expected_items = rollout.health.drop_ignored(open_batch.services.get(node_id, ()))
        try:
            rollout.services.revive(restored.select([node_id]), {node_id: expected_items})
        except RolloutFailedError as error:
            rollout.add_errors(error)

    down = list_outages(open_batch.services, check_health(rollout, open_batch))
    journal = rollout.transactions.journal
    journal.save(journal.load().close_batch(batch, down).add_unrestored(unchanged.select(failures)))
    rollout.discard_copies(batch.keys.keys() - failures.keys())
    rollout.target.refresh()


def _restore_lines(rollout: Rollout, batch: Batch) -> dict[str, NodeError]:
    """Restore a batch's previous option values without restarting services.

    Failures are added to the report and returned by node ID.
    """
    # An earlier attempt may have recorded a success, and been killed before it could close the batch.
    node_keys = batch.keys.items()
    rollout.tracker.mark_undeployed({(node_id, key.path, key.digest) for node_id, keys in node_keys for key in keys})
    failures = rollout.services.restore_options(batch.known_options)
    for node_id, failure in failures.items():
        rollout.add_errors(build_node_error(node_id, "restore the previous options", failure))
    return failures


def _roll_back(rollout: Rollout, open_batch: OpenBatch) -> None:
    """Restore the previous option values, restart the affected daemons, and check the nodes again.

    A failure on one node does not stop the rollback of the other nodes.
    """
    rollout.listener.on_rollback(open_batch.batch)
    failures = _restore_lines(rollout, open_batch.batch)
    restored_ids = set()
    for node_id in open_batch.batch.select(open_batch.batch.keys.keys() - failures.keys()).node_ids:
        batch = open_batch.batch.select([node_id])
        try:
            # After an interruption, it is unknown which of the daemons have died.
            rollout.services.revive(batch, {node_id: rollout.health.drop_ignored(open_batch.services.get(node_id, ()))})
            if not rollout.services.reload_options(batch):
                restored_ids.add(node_id)
        except RolloutFailedError as error:
            rollout.add_errors(error)

    down = list_outages(open_batch.services, check_health(rollout, open_batch))
    recovered_ids = restored_ids - down.keys()
    if recovered_ids and not run_probe(rollout, open_batch, recovered_ids):
        down |= dict.fromkeys(recovered_ids, frozenset({PROBE_ITEM}))
        recovered_ids = set()
    journal = rollout.transactions.journal
    journal.save(journal.load().close_rollback(open_batch, down, failures))
    rollout.tracker.record_lines(open_batch.batch.select(recovered_ids).keys, OriginalLines.RESTORED)
    rolled_back_ids = sorted({*rollout.report.rolled_back_ids, *recovered_ids}, key=natural_sort_key)
    rollout.set_outcome(open_batch.batch.select(recovered_ids), {})
    rollout.report = replace(rollout.report, rolled_back_ids=tuple(rolled_back_ids))
    rollout.discard_copies(open_batch.batch.keys.keys() - failures.keys())
    rollout.target.refresh()


def restore_leftovers(rollout: Rollout, batch: Batch) -> None:
    """Restore the options that an earlier rollback failed to restore.

    Call this function before a new batch backs up the configuration files. Otherwise, the backups would contain the
    values that should have been rolled back.
    """
    unrestored = rollout.transactions.journal.load().unrestored
    options = {node_id: unrestored[node_id] for node_id in batch.keys if node_id in unrestored}
    failures = rollout.services.restore_options(options)
    for node_id in options.keys() - failures.keys():
        rollout.services.actions.append((node_id, "restored the options that an earlier rollback failed to restore"))
    for node_id, error in failures.items():
        if batch.is_direct:
            raise RolloutFailedError(
                f"cannot finish an earlier rollback on node {node_id}: {error.message}",
                hint="check the node, or use `redeploy` to continue without restoring its previous options",
                suggests_deploy=False,
            )
