"""The steps that every batch performs, whether or not it runs Fuel tasks.

1. ``take_baseline`` records which services are healthy before anything changes.
2. ``activate_options`` writes the options and restarts the affected daemons.
3. ``inspect_batch`` compares the health of the nodes with the baseline.
4. ``close_batch`` marks the batch as finished in the journal.

A batch is closed only after the deployment tracker has recorded which keys were deployed. If the process is killed
earlier, the next rollout repeats the steps.
"""

import shlex
from collections.abc import Callable, Collection, Mapping
from dataclasses import replace
from typing import NamedTuple

from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.common.wording import format_names, group_by_line
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.deploy.clusters import CONTROL_PLANE
from configdb_sync.core.deploy.execute.rollout import Rollout
from configdb_sync.core.deploy.journal import OpenBatch
from configdb_sync.core.deploy.plan import Batch, NodeChanges
from configdb_sync.core.deploy.report import RETRY_HINT, RolloutFailedError
from configdb_sync.core.deploy.verify.probe import MISSING_PROBE_HINT, PROBE_ITEM, describe_missing_probe
from configdb_sync.errors import NodeError, PlanChangedError
from configdb_sync.fuel.nodes.health import get_program
from configdb_sync.fuel.nodes.readiness import is_hosted, is_own_probe


class BatchResult(NamedTuple):
    """The result of checking a batch.

    Attributes:
        healthy_ids: The nodes on which every step succeeded.
        down: The health items that are no longer healthy, by node ID. Includes other members of the same cluster.
        unread: The Puppet resource types (such as ``nova_config``) with changes that may not be in effect yet, by node
            ID.
        failed: The unhealthy items that are attributed to this batch's change, by node ID. For example, a failed
            ``--check`` command is not attributed to a batch that repairs an already broken node.
        lost_ids: The nodes that stopped responding or rebooted, so that their checks are unfinished.
    """

    healthy_ids: set[str]
    down: Mapping[str, frozenset[str]]
    unread: Mapping[str, Collection[str]]
    failed: Mapping[str, frozenset[str]]
    lost_ids: set[str]


def take_baseline(rollout: Rollout, batch: Batch) -> dict[str, frozenset[str]]:
    """Return the services and other health items that must be healthy after a batch, by node ID."""
    down = rollout.transactions.journal.load().stopped_services
    programs = {program for node_id in batch.keys for program in batch.list_programs(node_id)}
    baseline = rollout.health.take_baseline(batch.node_ids, down, programs if batch.is_direct else None)
    if batch.is_control_plane:
        members = rollout.report.plan.members
        peer_ids = [
            node_id
            for node_id, condition in rollout.transactions.find_conditions().items()
            if condition.is_online
            and node_id not in batch.keys
            and not members.get(node_id, frozenset()).isdisjoint(CONTROL_PLANE.roles)
        ]
        baseline |= rollout.health.take_peer_baseline(peer_ids, down)
    if rollout.probe is not None:  # Lets a run that resumes this batch detect that --check is missing.
        baseline |= {node_id: baseline.get(node_id, frozenset()) | {PROBE_ITEM} for node_id in batch.keys}
    return baseline


def activate_options(rollout: Rollout, open_batch: OpenBatch) -> Mapping[str, Collection[str]] | None:
    """Write a batch's options, and restart the daemons that use them.

    Returns None if a step failed. Otherwise, returns the Puppet resource types (such as ``nova_config``) whose changes
    could not be confirmed to be in effect, by node ID.
    """
    batch = open_batch.batch
    changes = rollout.target.find_changes(batch.node_ids) if any(batch.options.values()) or batch.is_direct else {}
    if find_withdrawn_options(batch, changes):
        # Later batches rely on this batch having been checked, so they must not run. A resumed batch is not an error,
        # because it is followed by a new plan.
        if rollout.report.plan.batches:
            rollout.add_errors(
                PlanChangedError(
                    "an option's override changed while its batch was being deployed",
                    hint=RETRY_HINT,
                    suggests_deploy=True,
                )
            )
        return None
    down = rollout.transactions.journal.load().stopped_services
    # A supervisor may have given up on a daemon that kept crashing.
    unrepaired = {
        node_id: {
            *open_batch.services.get(node_id, frozenset()).intersection(down.get(node_id, ())),
            *rollout.health.unstable.get(node_id, ()),
        }
        for node_id in batch.keys
    }
    if errors := rollout.services.ensure_options(batch, changes):
        rollout.add_errors(*errors.values())
        return None
    try:
        rollout.services.revive(batch, unrepaired)
        return rollout.services.reload_options(batch)
    except RolloutFailedError as error:
        rollout.add_errors(error)
        return None


def find_withdrawn_options(batch: Batch, nodes: Mapping[str, NodeChanges]) -> set[tuple[str, KeyPath]]:
    """Return the ``(node ID, key)`` pairs of the option overrides that have changed since the batch started.

    The batch may already have written the earlier values to the configuration files. Restarting a service would then
    activate values that the operator no longer wants.
    """
    digests = {
        (node_id, key.path): key.digest
        for node_id, keys in batch.keys.items()
        for key in keys
        if key.options or (batch.is_direct and key.dropped_options)
    }
    return {
        (node_id, key.path)
        for node_id, changes in nodes.items()
        for key in changes.keys
        if digests.get((node_id, key.path), key.digest) != key.digest
    }


def inspect_batch(
    rollout: Rollout,
    open_batch: OpenBatch,
    unread: Mapping[str, Collection[str]] | None,
    unsynced_ids: Collection[str] = (),
    *,
    check_interruption: Callable[[], None] | None = None,
) -> BatchResult:
    """Check the health of the nodes after a batch, and run the ``--check`` command.

    The health check runs even after a failure, because a service is then most likely to be down.

    The table shows which nodes are considered healthy after a batch with nodes 4 and 5:

    ==========================================  =============
    event                                       healthy nodes
    ==========================================  =============
    no problems                                 4 and 5
    node 5 has a service down or is not synced  4
    a task or a restart failed                  none
    another cluster member has a service down   none
    the ``--check`` command failed              none
    node 5 stopped responding or rebooted       4
    ==========================================  =============

    Args:
        unread: The result of ``activate_options``, or None if any earlier step failed.
        check_interruption: Called while waiting. It may raise an exception to abort the check.
    """
    batch, node_ids = open_batch.batch, set(open_batch.batch.keys)
    broken_probes = {
        item for node_id in node_ids for item in rollout.health.get_sample(node_id).broken if is_own_probe(item)
    }
    stopped = check_health(rollout, open_batch, check_interruption, applied=None if unread is None else batch)
    has_harmed_peer = not stopped.keys() <= node_ids
    healthy_ids = set()
    if unread is not None and not has_harmed_peer:
        healthy_ids = node_ids - {*stopped, *unsynced_ids}
    down_before = rollout.transactions.journal.load().stopped_services
    still_broken = broken_probes & {item for node_id in node_ids for item in rollout.health.get_sample(node_id).broken}
    rollout.unrepaired_items |= still_broken
    is_repair = broken_probes != still_broken or any(
        rollout.health.unstable.get(node_id) or down_before.get(node_id, frozenset()) - {PROBE_ITEM}
        for node_id in node_ids
    )
    rollout.health.review_unstable(sorted(healthy_ids, key=natural_sort_key))
    # Do not mark the values as failed if --check was missing. The same applies if the command failed during a repair,
    # because other nodes may still be broken. The change then stays held, but does not require --retry.
    can_probe_blame = rollout.probe is not None and not is_repair
    if healthy_ids and not run_probe(rollout, open_batch, healthy_ids, check_interruption):
        if lost := rollout.health.find_lost(healthy_ids):
            rollout.add_errors(*rollout.health.describe_stopped(lost, batch))
            can_probe_blame = False
        stopped |= {**dict.fromkeys(healthy_ids, frozenset({PROBE_ITEM})), **lost}
        healthy_ids = set()
    lost_ids = {node_id for node_id, items in stopped.items() if isinstance(items, NodeError)}
    failed = {
        node_id: items
        for node_id, items in stopped.items()
        if not isinstance(items, NodeError) and (can_probe_blame or items != {PROBE_ITEM})
    }
    _note_earlier_failures(rollout, failed, still_broken)
    down = list_outages(open_batch.services, stopped)
    # If a retry fails before the --check command runs, keep the record of the command's earlier failure.
    for node_id in node_ids - healthy_ids:
        if PROBE_ITEM in down_before.get(node_id, ()):
            down[node_id] = down.get(node_id, frozenset()) | {PROBE_ITEM}
    return BatchResult(healthy_ids, down, unread or {}, failed, lost_ids)


def _note_earlier_failures(rollout: Rollout, failed: Mapping[str, frozenset[str]], broken_probes: set[str]) -> None:
    """Name the failed daemons and probes that were unhealthy before the batch, and the flags that waive them."""
    for node_id, items in failed.items():
        unstable_programs = map(get_program, items.intersection(rollout.health.unstable.get(node_id, ())))
        if names := sorted({*unstable_programs, *(items & broken_probes)}):
            rollout.unrepaired_items.update(names)
            note = (
                f"already unhealthy before the change: {format_names(names)}. Unless this change is the repair, add"
                f" --retry --node {node_id} --allow-stop {shlex.quote(','.join(names))}"
            )
            rollout.services.notes.append((node_id, note))


def check_health(
    rollout: Rollout,
    open_batch: OpenBatch,
    check_interruption: Callable[[], None] | None = None,
    *,
    applied: Batch | None = None,
) -> dict[str, frozenset[str] | NodeError]:
    """Check the nodes, and report any unhealthy services. See ``HealthMonitor.find_stopped`` for the result."""
    baseline = {
        node_id: items for node_id in open_batch.services if (items := open_batch.services[node_id] - {PROBE_ITEM})
    }
    stopped = rollout.health.find_stopped(baseline, open_batch.batch.keys, check_interruption, applied)
    errors = tuple(rollout.health.describe_stopped(stopped, open_batch.batch, is_rollback=open_batch.is_rolling_back))
    # List outages first, because they are more urgent than task errors. A rollback's outage follows its cause.
    earlier = rollout.report.errors
    rollout.report = replace(
        rollout.report, errors=earlier + errors if open_batch.is_rolling_back else errors + earlier
    )
    return stopped


def list_outages(
    baseline: Mapping[str, frozenset[str]], stopped: Mapping[str, frozenset[str] | NodeError]
) -> dict[str, frozenset[str]]:
    """Return the items to record as down after a health check, so that the next rollout expects them, by node ID.

    If a node's check is unfinished, all of its items are included. An item that was unhealthy before the batch is not
    an outage, because reverting the change cannot repair it. A router or DHCP server may have come from another node.
    """
    outages = {}
    for node_id, items in stopped.items():
        expected = baseline.get(node_id, frozenset())
        if isinstance(items, NodeError):
            outages[node_id] = expected - {PROBE_ITEM}
        elif broken := frozenset(item for item in items if item in expected or item == PROBE_ITEM or is_hosted(item)):
            outages[node_id] = broken
    return outages


def run_probe(
    rollout: Rollout,
    open_batch: OpenBatch,
    node_ids: Collection[str],
    check_interruption: Callable[[], None] | None = None,
) -> bool:
    """Run the ``--check`` command. Return True if it succeeds or if no command is required."""
    if rollout.lacks_probe(open_batch):
        rollout.add_errors(
            RolloutFailedError(describe_missing_probe(node_ids), hint=MISSING_PROBE_HINT, suggests_deploy=False)
        )
        return False
    if rollout.probe is None:
        return True
    if error := rollout.probe.run(node_ids, check_interruption):
        if open_batch.is_rolling_back:
            error = replace(
                error,
                message="the `check` command fails even though the previous options were restored",
                hint="correct the command or repair what it reports, and run `configdb-sync deploy --retry` with"
                f" `check`. To skip the check instead, use `allow_stop={PROBE_ITEM}`",
            )
        rollout.add_errors(error)
        return False
    rollout.health.checked += [(node_id, "your command") for node_id in sorted(node_ids, key=natural_sort_key)]
    return True


def close_batch(rollout: Rollout, batch: Batch, result: BatchResult, rollback: OpenBatch | None = None) -> None:
    """Mark a batch as finished in the rollout journal.

    ``rollback`` is the rollback to perform next, if any. It is saved in the same journal update, so that it cannot be
    lost if the process is killed.
    """
    rollout.tracker.record_unverified(dict.fromkeys(batch.keys))
    journal = rollout.transactions.journal
    entry = journal.load().close_batch(batch, result.down)
    if batch.is_direct:
        entry = entry.add_unrestored(batch.select(result.lost_ids))
    journal.save(replace(entry, open_batch=rollback))
    rollout.lost_ids |= result.lost_ids


def report_outcome(
    rollout: Rollout, batch: Batch, healthy_ids: Collection[str], unread: Mapping[str, Collection[str]]
) -> None:
    """Add a batch's outcome to the rollout report.

    The outcome is based on the recorded deployment state of each key, so the report always agrees with the ``status``
    command.
    """
    rollout.target.refresh()
    nodes = rollout.target.find_changes(batch.node_ids)
    remaining = {
        node_id: changes.keys for node_id, changes in nodes.items() if changes.keys or node_id not in healthy_ids
    }
    rollout.set_outcome(batch, remaining, deployed_ids=nodes.keys() - remaining.keys())
    missed_keys = [
        (node_id, format_key(key.key))
        for node_id, keys in remaining.items()
        for key in keys
        if node_id in healthy_ids and not key.is_pending and key.option_types.isdisjoint(unread.get(node_id, ()))
    ]
    rollout.add_errors(
        *(
            RolloutFailedError(
                f"an override may have been missing from the Hiera files while the tasks ran: {line}",
                hint="if a task rewrote a Hiera file, `configdb-sync status` says what to do. Otherwise, check"
                " `configdb-sync history list` for a stage that failed or could not reach Nailgun, and deploy again",
                suggests_deploy=False,
            )
            for line in group_by_line(missed_keys)
        )
    )
