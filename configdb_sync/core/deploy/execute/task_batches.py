"""Monitor and check a batch that is deployed by Fuel tasks."""

from collections import defaultdict
from collections.abc import Collection
from dataclasses import replace

from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.common.wording import format_node_ids
from configdb_sync.basics.hiera.option_files import OPTION_FILES
from configdb_sync.core.deploy.execute.admission import record_failure
from configdb_sync.core.deploy.execute.option_drift import mark_reset_options
from configdb_sync.core.deploy.execute.rollout import Rollout
from configdb_sync.core.deploy.execute.shared_steps import activate_options, close_batch, inspect_batch, report_outcome
from configdb_sync.core.deploy.journal import OpenBatch
from configdb_sync.core.deploy.plan import Batch
from configdb_sync.core.deploy.report import RETRY_HINT, RolloutFailedError, TransactionResult
from configdb_sync.core.overrides.tracking.stage_runs import StageRuns, describe_missed_stages


def finish_transaction(rollout: Rollout, open_batch: OpenBatch, *, is_resumed: bool) -> None:
    """Wait for a batch's Nailgun transaction to finish, check the nodes, and record the result."""

    def report_progress(result: TransactionResult) -> None:
        rollout.has_started = True
        rollout.listener.on_progress(replace(result, is_resumed=is_resumed))

    result = rollout.transactions.follow(open_batch, rollout.masker, report_progress)
    if result is not None:
        transactions = (*rollout.report.transactions, replace(result, is_resumed=is_resumed))
        rollout.report = replace(rollout.report, transactions=transactions)
    conditions = rollout.transactions.find_conditions()
    failed_tasks: dict[str, str] = {}
    # A transaction that was found without its ID may belong to someone else. Ignore its result and repeat the batch.
    if result is not None and open_batch.id is not None:
        offline_ids = [node_id for node_id, condition in conditions.items() if not condition.is_online]
        rollout.add_errors(*result.find_failures(offline_ids))
        failed_tasks = result.find_failed_tasks(offline_ids)
        _check_stages_have_run(rollout, result)
        if open_batch.is_noop and not result.is_noop:
            rollout.add_errors(
                RolloutFailedError(
                    f"Nailgun ignored `noop`, and really ran the tasks of transaction {result.id}",
                    hint="check the services on the transaction's nodes. To preview a rollout on this Fuel release,"
                    " use `dry_run` instead",
                    suggests_deploy=False,
                )
            )
    elif not is_resumed:
        rollout.add_errors(RolloutFailedError(f"transaction {open_batch.id} was deleted", hint=RETRY_HINT))
    if open_batch.is_noop and (result is None or result.is_noop):
        rollout.transactions.save(None)
        return

    has_succeeded = bool(result and open_batch.id and not rollout.report.errors)
    remaining = open_batch.select(conditions)
    rollout.services.restore_quorum_policy(remaining.services)
    unsynced_ids = _sync_after_tasks(rollout, remaining.batch)
    # Keys that were deployed before are not to blame if the batch fails.
    changed_batch = remaining.batch
    online_ids = [node_id for node_id in changed_batch.node_ids if conditions[node_id].is_online]
    remaining = _add_reset_keys(rollout, remaining, online_ids)
    if result is not None:
        history_id = rollout.transactions.find_history_id(result.id)
        # Query the tracker before deleting the transaction, because it orders syncs and tasks by transaction ID.
        covered = rollout.tracker.select_covered(remaining.batch.keys, history_id)
        _keep_saved_changes(rollout, open_batch, history_id)
    unread = None
    if has_succeeded:
        try:
            remaining = _expect_started_daemons(rollout, remaining)
        except RolloutFailedError as error:
            # Continue and close the batch. Otherwise, one unreachable node would block all other nodes.
            rollout.add_errors(error)
        else:
            unread = activate_options(rollout, remaining)
    checks = inspect_batch(rollout, remaining, unread, unsynced_ids)
    if result is not None:
        deployed = {node_id: keys if node_id in checks.healthy_ids else () for node_id, keys in covered.items()}
        rollout.tracker.record_batch(deployed, history_id, checks.unread)
    record_failure(rollout, changed_batch, checks.failed, checks.healthy_ids, failed_tasks)
    leftover_ids = rollout.transactions.journal.load().unrestored.keys() & remaining.batch.keys.keys()
    close_batch(rollout, open_batch.batch, checks)
    rollout.discard_copies(leftover_ids)
    report_outcome(rollout, open_batch.batch, checks.healthy_ids, checks.unread)


def _add_reset_keys(rollout: Rollout, open_batch: OpenBatch, node_ids: Collection[str]) -> OpenBatch:
    """Extend the batch with the deployed options that Fuel tasks may have temporarily reset.

    A daemon may have started with the base value of such an option, so it must be restarted too.
    """
    if rollout.services.nodes is None:
        return open_batch
    resets = mark_reset_options(rollout.tracker, rollout.transactions, rollout.services.nodes, node_ids)
    if not resets:
        return open_batch
    keys = dict(open_batch.batch.keys)
    for node_id, changes in rollout.target.find_changes({reset.node_id for reset in resets}).items():
        # An override that has changed meanwhile has another digest, and needs a rollout of its own.
        reset_keys = {(reset.entry.key, reset.entry.digest) for reset in resets if reset.node_id == node_id}
        reset_keys -= {(key.path, key.digest) for key in keys[node_id]}
        keys[node_id] += tuple(key for key in changes.keys if (key.path, key.digest) in reset_keys)
    return replace(open_batch, batch=replace(open_batch.batch, keys=keys))


def _check_stages_have_run(rollout: Rollout, result: TransactionResult) -> None:
    """Report an error if the ``pre`` or ``main`` stage did not run.

    The ``post`` stage is not required, because the rollout syncs the nodes itself after the tasks.
    """
    if result.is_noop or rollout.report.errors:
        return
    history_id, tracker = rollout.transactions.find_history_id(result.id), rollout.tracker
    absent = StageRuns.load(tracker.database, tracker.environment_id).list_absent(history_id)
    if missed := [stage for stage in absent if stage is not Stage.POST]:
        rollout.add_errors(RolloutFailedError(describe_missed_stages(history_id, missed), hint=RETRY_HINT))


def _keep_saved_changes(rollout: Rollout, open_batch: OpenBatch, history_id: int) -> None:
    """Delete the batch's transaction if it would cause Deploy Changes to skip changes saved in Fuel.

    This is done before the health check, which can take a long time.
    """
    if not open_batch.has_saved_changes:
        return
    try:
        rollout.transactions.forget(open_batch, history_id)
    except RolloutFailedError as error:
        rollout.add_errors(error)
        return
    note = (
        f"deleted transaction {open_batch.id} from Fuel's history, so that Deploy Changes does not skip saved changes"
    )
    rollout.services.notes += [(node_id, note) for node_id in open_batch.batch.node_ids]


def _expect_started_daemons(rollout: Rollout, open_batch: OpenBatch) -> OpenBatch:
    """Extend the health baseline with the daemons that Fuel tasks started and that read the changed options.

    Otherwise, a daemon that was down before the batch could crash on its new option without being noticed. The new
    baseline is saved in the journal.
    """
    daemons: dict[str, set[str]] = defaultdict(set)
    for node_id, options in open_batch.batch.options.items():
        for resource_type in OPTION_FILES.keys() & {option.resource_type for option in options}:
            daemons[node_id].update(OPTION_FILES[resource_type].programs)
    baseline = dict(open_batch.services)
    for node_id, items in rollout.health.list_healthy(daemons).items():
        baseline[node_id] = items.union(baseline.get(node_id, ()))
    open_batch = replace(open_batch, services=baseline)
    rollout.transactions.save(open_batch)
    return open_batch


def _sync_after_tasks(rollout: Rollout, batch: Batch) -> list[str]:
    """Sync the nodes of a batch again, and return the IDs of the nodes that could not be synced.

    A failed task may leave the Hiera files without their overrides, and a plugin task may rewrite a file at any time.
    """
    unsynced_ids = rollout.sync_nodes(batch.node_ids) if batch.keys else []
    if unsynced_ids:
        rollout.add_errors(
            RolloutFailedError(
                f"{format_node_ids(unsynced_ids)} could not be synced after the tasks, so it is unknown whether"
                " the tasks read the overrides",
                hint=f"see `configdb-sync plan` for the cause, then {RETRY_HINT}",
            )
        )
    return unsynced_ids
