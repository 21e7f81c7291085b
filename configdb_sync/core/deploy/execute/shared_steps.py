"""The steps that both kinds of batch share, in order (U37, U38).

``take_baseline`` notes what is healthy before anything changes. Afterward, ``activate_options`` has the services read
their files, and ``inspect_batch`` compares the nodes with the baseline. ``close_batch`` comes only after the tracker
has the result, so a rollout that is killed at any earlier point repeats these steps.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import replace
from typing import NamedTuple

from configdb_sync.basics.common.names import natural_sort_key
from configdb_sync.basics.common.stages import LATE_TASK_ADVICE
from configdb_sync.basics.common.wording import group_by_line
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.basics.hiera.option_consumers import list_affected_programs
from configdb_sync.core.deploy.clusters import CONTROL_PLANE
from configdb_sync.core.deploy.execute.rollout import Rollout
from configdb_sync.core.deploy.journal import OpenBatch
from configdb_sync.core.deploy.plan import Batch, NodeChanges
from configdb_sync.core.deploy.report import RETRY_HINT, RolloutFailedError
from configdb_sync.core.deploy.verify.probe import MISSING_PROBE_HINT, PROBE_ITEM, describe_missing_probe
from configdb_sync.errors import NodeError, PlanChangedError


class Verdict(NamedTuple):
    """How a batch has ended.

    Attributes:
        healthy_ids: The nodes on which every step has succeeded.
        down: The health items that are no longer healthy, by ID of the batch's nodes and their peers.
        unread: The resource types whose options a program may still lack, by node ID.
        failed: The part of ``down`` that the checks of this batch have found.
    """

    healthy_ids: set[str]
    down: Mapping[str, frozenset[str]]
    unread: Mapping[str, Collection[str]]
    failed: Mapping[str, frozenset[str]]


def take_baseline(rollout: Rollout, batch: Batch) -> dict[str, frozenset[str]]:
    """Return the health items that must be healthy after a batch, by node ID."""
    down = rollout.transactions.journal.load().stopped_services
    options = {option for node_options in batch.known_options.values() for option in node_options}
    programs = {program for option in options for program in list_affected_programs(*option)}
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
    if rollout.probe is not None:  # So a call that resumes this batch knows if it lacks the command.
        baseline |= {node_id: baseline.get(node_id, frozenset()) | {PROBE_ITEM} for node_id in batch.keys}
    return baseline


def activate_options(rollout: Rollout, request: OpenBatch) -> Mapping[str, Collection[str]] | None:
    """Have the services read a batch's options. Return ``Verdict.unread``, or None after a failure."""
    batch = request.batch
    changes = rollout.target.find_changes(batch.node_ids) if any(batch.options.values()) or batch.is_direct else {}
    if find_withdrawn_options(batch, changes):
        # The later batches rely on this one's check. A resumed batch has none, because a new plan follows it.
        if rollout.report.plan.batches:
            rollout.add_errors(PlanChangedError("an option's override changed during its batch", hint=RETRY_HINT))
        return None
    down = rollout.transactions.journal.load().stopped_services
    # A supervisor may have given up on a daemon that kept crashing.
    unrepaired = {
        node_id: {
            *request.services.get(node_id, frozenset()).intersection(down.get(node_id, ())),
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
    """Return the node ID and key of the options' rules that have changed since the batch began.

    A restart would activate their former values.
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
    request: OpenBatch,
    unread: Mapping[str, Collection[str]] | None,
    unsynced_ids: Collection[str] = (),
    *,
    check_interruption: Callable[[], None] | None = None,
) -> Verdict:
    """Check the nodes after a batch. ``unread`` is the result of ``activate_options``, or None after any failure.

    ``check_interruption`` is called during the waits. If it raises, there is no verdict.

    The health check also follows a failure, because that is the likeliest time for a service to be down. For a
    batch of the nodes 4 and 5:

    ====================================  ===========
    what happened                         healthy
    ====================================  ===========
    nothing bad                           4 and 5
    5 has an item down, or is not synced  4
    a task or a restart failed            neither
    a peer has an item down               neither
    the operator's command failed         neither
    ====================================  ===========
    """
    node_ids = set(request.batch.keys)
    down = check_health(rollout, request, check_interruption)
    has_harmed_peer = not down.keys() <= node_ids
    healthy_ids = set()
    if unread is not None and not has_harmed_peer:
        healthy_ids = node_ids - {*down, *unsynced_ids}
    down_before = rollout.transactions.journal.load().stopped_services
    is_repair = any(
        rollout.health.unstable.get(node_id) or down_before.get(node_id, frozenset()) - {PROBE_ITEM}
        for node_id in node_ids
    )
    rollout.health.review_unstable(sorted(healthy_ids, key=natural_sort_key))
    if healthy_ids and not run_probe(rollout, request, healthy_ids, check_interruption):
        down |= dict.fromkeys(healthy_ids, frozenset({PROBE_ITEM}))
        healthy_ids = set()
    # A command that was not given says nothing about the values. Neither does one that fails during a repair, while
    # other nodes may still be broken. The change then stays blocked, but needs no retry.
    can_probe_blame = rollout.probe is not None and not is_repair
    failed = {node_id: items for node_id, items in down.items() if can_probe_blame or items != {PROBE_ITEM}}
    # A retry that fails before the operator's command has run must not erase that command's earlier verdict.
    for node_id in node_ids - healthy_ids:
        if PROBE_ITEM in down_before.get(node_id, ()):
            down[node_id] = down.get(node_id, frozenset()) | {PROBE_ITEM}
    return Verdict(healthy_ids, down, unread or {}, failed)


def check_health(
    rollout: Rollout,
    request: OpenBatch,
    check_interruption: Callable[[], None] | None = None,
    *,
    is_rollback: bool = False,
) -> dict[str, frozenset[str]]:
    """Report the items that are no longer healthy, and return them by node ID. On a silent node, that is all."""
    baseline = {node_id: items for node_id in request.services if (items := request.services[node_id] - {PROBE_ITEM})}
    stopped = rollout.health.find_stopped(baseline, request.batch.keys, check_interruption)
    # What is down is more urgent than why the tasks ended, so it comes first.
    errors = (*rollout.health.describe_stopped(stopped, is_rollback=is_rollback), *rollout.report.errors)
    rollout.report = replace(rollout.report, errors=errors)
    return {node_id: baseline[node_id] if isinstance(items, NodeError) else items for node_id, items in stopped.items()}


def run_probe(
    rollout: Rollout,
    request: OpenBatch,
    node_ids: Collection[str],
    check_interruption: Callable[[], None] | None = None,
) -> bool:
    """Return whether the operator's command succeeds, or none was asked for."""
    if rollout.lacks_probe(request):
        rollout.add_errors(RolloutFailedError(describe_missing_probe(node_ids), hint=MISSING_PROBE_HINT))
        return False
    if rollout.probe is None:
        return True
    if error := rollout.probe.run(node_ids, check_interruption):
        rollout.add_errors(error)
        return False
    rollout.health.checked += [(node_id, "your command") for node_id in sorted(node_ids, key=natural_sort_key)]
    return True


def close_batch(
    rollout: Rollout, batch: Batch, down: Mapping[str, frozenset[str]], rollback: OpenBatch | None = None
) -> None:
    """Record a batch's end. Its ``rollback`` is opened in the same write, so that no kill can lose it."""
    rollout.tracker.record_untried(dict.fromkeys(batch.keys))
    journal = rollout.transactions.journal
    journal.save(replace(journal.load().close_batch(batch, down), open_batch=rollback))


def report_outcome(
    rollout: Rollout, batch: Batch, healthy_ids: Collection[str], unread: Mapping[str, Collection[str]]
) -> None:
    """Report what the status says about a batch's nodes, so that success is never claimed against it."""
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
                f"the files may not have had this override throughout the tasks: {line}",
                hint="if a stage has failed or could not ask Nailgun, see `configdb-sync history list`. If a task has"
                f" rewritten a file, {LATE_TASK_ADVICE}. Then deploy again",
            )
            for line in group_by_line(missed_keys)
        )
    )
