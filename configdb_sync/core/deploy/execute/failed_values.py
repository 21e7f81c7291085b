"""What a rollout does about failed values (U39). ``core.overrides.failures`` has their life cycle.

Every key that a failed batch has changed on a node is stopped, because no check can tell which of them did the harm.
The exception is a key that Fuel had already given to the node, in a batch that also brought a new one. Stopping that
would take it from all nodes, which probably run it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace

from configdb_sync.basics.common.names import format_names
from configdb_sync.basics.common.wording import format_count, format_node_ids
from configdb_sync.core.deploy.execute.rollout import Rollout
from configdb_sync.core.deploy.plan import Batch
from configdb_sync.core.deploy.report import RolloutFailedError
from configdb_sync.core.deploy.verify.probe import MISSING_PROBE_HINT, PROBE_ITEM
from configdb_sync.core.overrides.editor import ChangeRequest
from configdb_sync.core.overrides.failures import FAILURE_ACTION, RETRY_ACTION, FailedKey
from configdb_sync.errors import ConfigDBSyncError, UnsafeError


def build_failure_request(batch: Batch, down: Mapping[str, frozenset[str]]) -> ChangeRequest | None:
    """Return the change that stops the values of a batch, given what its check found ``down`` by node ID."""
    harmed_peer_ids = down.keys() - batch.keys.keys()
    failed_keys = []
    for node_id, keys in batch.keys.items():
        reason = _describe_reason(node_id, down, harmed_peer_ids)
        values = [key for key in keys if not key.is_removed] if reason else []
        new_values = [key for key in values if not key.was_read] or values
        if len(new_values) > 1:
            reason += f"; it was deployed with {format_count(len(new_values) - 1, 'other key')}"
        has_failed_command = PROBE_ITEM in down.get(node_id, ())
        failed_keys += [FailedKey(node_id, key.path, key.digest, reason, has_failed_command) for key in new_values]
    if not failed_keys:
        return None
    return ChangeRequest(
        FAILURE_ACTION,
        lambda current: current.rules,
        reason=f"a check failed on {format_node_ids(list(dict.fromkeys(key.node_id for key in failed_keys)))}",
        edit_failures=lambda editor: editor.add(failed_keys),
        failed_keys=frozenset(failed.key[0] for failed in failed_keys),
    )


def _describe_reason(node_id: str, down: Mapping[str, frozenset[str]], harmed_peer_ids: Iterable[str]) -> str:
    """Return why a node of a batch has failed, or an empty string if it has not."""
    if items := down.get(node_id, frozenset()) - {PROBE_ITEM}:
        return f"down: {format_names(sorted(items))}"
    if peer_id := min(harmed_peer_ids, default=None):
        return f"down on node {peer_id}: {format_names(sorted(down[peer_id]))}"
    return "the rollout's own check command failed" if node_id in down else ""


def stop_values(rollout: Rollout, batch: Batch, down: Mapping[str, frozenset[str]]) -> None:
    """Record the values that have failed a batch's check. Errors are only reported, so that a rollback follows."""
    if (request := build_failure_request(batch, down)) is None:
        return
    try:
        _change_failures(rollout, request)
    except ConfigDBSyncError as error:
        rollout.add_errors(
            RolloutFailedError(
                f"the failed value could not be stopped: {error.message}",
                hint="take its override back before Fuel's next deployment, which would spread it",
            )
        )


def check_retry(rollout: Rollout) -> None:
    """Raise ``UnsafeError`` if a retry lacks the check that one of its values has failed."""
    plan = rollout.report.plan
    labels = [failure.label for failure in plan.failures if failure.has_failed_command]
    if plan.is_retry and labels and rollout.is_probe_missing:
        raise UnsafeError(f"{labels[0]} has failed the command of `check`", hint=MISSING_PROBE_HINT)


def begin_retry(rollout: Rollout, batch: Batch) -> Batch:
    """In a retry, let the nodes of a batch have their failed values. Return the batch, marked if it has any.

    The other nodes stay protected, so a retry that is canceled, interrupted or limited to some nodes sets no trap.
    """
    if not rollout.report.plan.is_retry:
        return batch
    if not any(changes.failures for changes in rollout.target.find_changes(batch.node_ids).values()):
        return batch
    request = _build_retry_request(batch, "begins")
    _change_failures(rollout, replace(request, edit_failures=lambda editor: editor.allow(batch.node_ids)))
    return replace(batch, is_retry=True)


@contextmanager
def ending_retry(rollout: Rollout, batch: Batch) -> Iterator[None]:
    """End the retry on a batch after the block, unless the batch is still open. Whoever finishes it then does that."""
    try:
        yield
    finally:
        if batch.is_retry and rollout.transactions.journal.load().open_batch is None:
            request = _build_retry_request(batch, "has ended")
            _change_failures(rollout, replace(request, edit_failures=lambda editor: editor.end_retry(batch.node_ids)))


def _build_retry_request(batch: Batch, event: str) -> ChangeRequest:
    return ChangeRequest(
        RETRY_ACTION,
        lambda current: current.rules,
        reason=f"the retry on {format_node_ids(batch.node_ids)} {event}",
        failed_keys=frozenset(key.path[0] for keys in batch.keys.values() for key in keys),
    )


def _change_failures(rollout: Rollout, request: ChangeRequest) -> None:
    failures = rollout.target.change_failures(request)
    unaffected = [failure for failure in rollout.report.failures if failure.key[0] not in request.failed_keys]
    rollout.report = replace(rollout.report, failures=(*unaffected, *failures))


def remove_from_files(rollout: Rollout) -> None:
    """Sync the nodes whose files still have a value that this rollout has stopped.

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
