"""The arrows of the package's diagram: what each event does to a node's keys (U34). This module does no I/O.

``add_sync`` is a sync, ``apply_history`` is what Fuel has run since, and ``apply_batch`` and ``apply_options`` are the
two kinds of batch of ``deploy``. Every way back from deployed leads through ``reset_key``.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from types import MappingProxyType
from typing import NamedTuple

from msgspec.structs import replace

from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.layers import BASE_SOURCES
from configdb_sync.core.inventory.keys import is_overlapping
from configdb_sync.core.overrides.tracking.observations import KeyObservation, NodeObservation
from configdb_sync.core.overrides.tracking.states import (
    NOT_WRITTEN,
    DeploymentState,
    KeyChange,
    KeyDeployment,
    NodeKeys,
    OriginalLines,
    list_untouched_options,
)
from configdb_sync.core.overrides.tracking.task_effects import (
    AGENT_TASKS,
    OPTIONS_TASK,
    is_watched_by_agent_tasks,
)

NOTED_TASKS = (OPTIONS_TASK, *AGENT_TASKS)
"""The tasks that ``NodeHistory.task_ids`` never omits. Nearly every deployment runs the first on every node."""


class NodeHistory(NamedTuple):
    """What Nailgun has done on one node, as transaction IDs. 0 means that there is no such transaction.

    Attributes:
        next_id: No transaction has this ID yet, or a higher one.
        unsettled_id: The first that is running, or whose result ``deploy`` has yet to check. Else ``next_id``.
        completed_id: The last one that deployed the node completely, apart from those of ``deploy``.
        running_id: One that is deploying the node completely now.
        batch_id: The transaction of ``deploy`` that is running on the node now.
        task_ids: The last transaction that has run a task on the node, or is about to, by the task's name. If a
            transaction has run one of the ``NOTED_TASKS``, its other tasks are omitted. This is filled only for a node
            with a key that ``depends_on_tasks``.
    """

    next_id: int
    unsettled_id: int
    completed_id: int = 0
    running_id: int = 0
    batch_id: int = 0
    task_ids: Mapping[str, int] = MappingProxyType({})


def depends_on_tasks(entry: KeyDeployment) -> bool:
    """Return whether a single task on the node may change what is known about a key."""
    return bool(entry.original_lines or entry.kept_options or entry.awaits_agent_tasks)


def add_sync(keys: NodeKeys, observation: NodeObservation, stage: Stage | None, since: int | None) -> NodeKeys:
    """Return a node's keys after a sync. ``since`` is the first transaction that can deploy what it wrote, if known."""
    old_keys = {entry.key: entry for entry in keys}
    new_keys = []
    for observed in observation.keys:
        old = old_keys.get(observed.key)
        if old is not None and _was_removed_by_task(old, observed):
            old = replace(old, digest=observed.digest)
        is_lost = _was_lost(observed, None if observation.was_wiped else stage)
        if old is None or old.digest != observed.digest or observation.is_new or is_lost:
            entry = reset_key(_build_entry(old, observed, is_new_node=observation.is_new), since)
            new_keys.append(entry if stage else _follow_original_lines(old, entry, observed))
        elif stage is Stage.PRE and since is not None and old.state.is_outstanding:
            # The stage has seen the override in place, so the transaction that runs the stage can deploy it.
            new_keys.append(reset_key(old, min(since, old.since or since)))
        else:
            new_keys.append(old)
    new_keys = _follow_fuel_values(keys, new_keys, observation, stage)
    return tuple(map(_note_reading, new_keys) if stage is Stage.MAIN else new_keys)


def note_found_keys(old_keys: NodeKeys, new_keys: NodeKeys, observation: NodeObservation) -> NodeKeys:
    """Return ``new_keys``, in which the untracked overrides that a sync has found in the files count as read.

    That happens after a master has lost its state. The node probably runs them, so a rollout must not block them (U39).
    """
    unchanged = (observed for observed in observation.keys if not observed.changed_sources)
    found_keys = {observed.key for observed in unchanged if observed.fuel_digest is None and not observed.is_removed}
    found_keys.difference_update(entry.key for entry in old_keys)
    return tuple(
        _note_reading(entry) if entry.key in found_keys and entry.digest != NOT_WRITTEN else entry for entry in new_keys
    )


def _follow_fuel_values(
    old_keys: NodeKeys, new_keys: Sequence[KeyDeployment], observation: NodeObservation, stage: Stage | None
) -> list[KeyDeployment]:
    """Return ``new_keys`` with their ``fuel_digest``, and without the removals that leave nothing to deploy.

    A stage cannot find that a node runs a value: it sees the files that Fuel has just written, ahead of the tasks.
    """
    old_digests = {entry.key: entry.fuel_digest for entry in old_keys}
    still_deployed = {entry.key for entry in new_keys if not entry.state.is_outstanding}
    unsettled_keys = [entry.key for entry in old_keys if not entry.repeats_fuel and entry.key not in still_deployed]
    entries = []
    for entry, observed in zip(new_keys, observation.keys, strict=True):
        if observed.fuel_digest is None or observation.is_new:
            repeats_fuel = False
        elif entry.key in old_digests:
            repeats_fuel = observed.fuel_digest == old_digests[entry.key]
        else:
            repeats_fuel = stage is None and not any(is_overlapping(entry.key, key) for key in unsettled_keys)
        if not (repeats_fuel and entry.is_removed):
            entries.append(replace(entry, fuel_digest=observed.fuel_digest if repeats_fuel else None))
    return entries


def apply_readiness(keys: NodeKeys, *, is_ready: bool) -> NodeKeys:
    """Return a node's keys, given whether its last deployment has succeeded. Only then does it run Fuel's values."""
    changes = {"state": DeploymentState.DEPLOYED} if is_ready else {"fuel_digest": None}
    return tuple(replace(entry, **changes) if awaits_readiness(entry) else entry for entry in keys)


def awaits_readiness(entry: KeyDeployment) -> bool:
    """Return whether the node's status in Fuel is all that decides if a key is deployed."""
    return entry.repeats_fuel and entry.state.is_outstanding


def _note_reading(entry: KeyDeployment) -> KeyDeployment:
    """Return a key that Fuel's tasks are about to read. They may use its value without deploying it completely."""
    return replace(entry, read_digests=entry.read_digests | {entry.digest}) if entry.state.is_outstanding else entry


def _build_entry(old: KeyDeployment | None, observed: KeyObservation, *, is_new_node: bool) -> KeyDeployment:
    """Return the entry for a key that has changed in the files. ``old`` is its previous one, if any."""
    former_options, is_initial = observed.former_options, is_new_node
    if old is not None:
        # An option stays in the service's file until a rollout removes it, however often the key changes before.
        former_options |= old.options | old.dropped_options
        # Fuel rewrites files throughout a first deployment, so the same override may be written several times.
        is_initial |= old.is_initial and old.digest in {observed.digest, NOT_WRITTEN}
    entry = KeyDeployment(
        observed.key,
        observed.digest,
        observed.is_removed,
        options=observed.options,
        dropped_options=former_options - observed.options,
        is_initial=is_initial and bool(observed.options),
        awaits_agent_tasks=old is not None and old.awaits_agent_tasks and not is_new_node,
    )
    return entry if old is None or is_new_node else _remember_values_in_use(entry, old)


def _remember_values_in_use(entry: KeyDeployment, old: KeyDeployment) -> KeyDeployment:
    """Return ``entry`` with what the node runs according to ``old``. A blocked node keeps that (U39)."""
    return replace(entry, former_digest=old.deployed_digest, read_digests=old.used_digests - {old.deployed_digest})


def _follow_original_lines(old: KeyDeployment | None, entry: KeyDeployment, observed: KeyObservation) -> KeyDeployment:
    """Return a key that a sync outside a deployment has changed, with what is known about its original lines."""
    if old is None and entry.options and observed.changed_sources and not entry.is_removed:
        return replace(entry, original_lines=OriginalLines.PRESERVED)
    if old is not None and (old.original_lines or old.kept_options) and old.digest != entry.digest:
        # Fuel may have written the previous value, so the transactions since its sync must still be examined.
        return replace(entry, original_lines=old.original_lines, kept_options=old.kept_options, since=old.since)
    return entry


def note_written(keys: NodeKeys, changes: Collection[KeyChange]) -> NodeKeys:
    """Return a node's keys once a direct batch has written the options of ``changes`` for good."""
    untouched, changes_by_path = list_untouched_options(keys), {change.path: change for change in changes}
    new_keys = []
    for entry in keys:
        if change := changes_by_path.get(entry.key):
            kept_options = (entry.kept_options | (change.options & untouched)) - change.released_options
            new_keys.append(replace(entry, original_lines=None, kept_options=kept_options))
        else:
            new_keys.append(entry)
    return tuple(new_keys)


def move_original_lines(keys: NodeKeys, changes: Collection[KeyChange], location: OriginalLines) -> NodeKeys:
    """Return a node's keys with the original lines of ``changes`` at ``location``, as far as they were known."""
    paths = {change.path for change in changes}
    return tuple(
        replace(entry, original_lines=location) if entry.original_lines and entry.key in paths else entry
        for entry in keys
    )


def _forget_original_lines(entry: KeyDeployment) -> KeyDeployment:
    return replace(entry, original_lines=None, kept_options=frozenset())


def _was_removed_by_task(old: KeyDeployment, observed: KeyObservation) -> bool:
    """Return whether an ended override that a sync had to leave in a file is gone now, without another write (F8).

    The file's own task has replaced it, so the deployment in which that task ran counts.
    """
    return old.is_removed and old.digest == NOT_WRITTEN and observed.is_removed and not observed.changed_sources


def _was_lost(observed: KeyObservation, stage: Stage | None) -> bool:
    """Return whether tasks may have read the files while they lacked the override.

    Every deployment rewrites the base files just before the stage ``pre``, and the others just before ``main``.
    ``stage`` is None if no such rewrite explains the loss.
    """
    if stage is Stage.MAIN:
        return not observed.changed_sources.isdisjoint(BASE_SOURCES)
    return stage is not Stage.PRE and bool(observed.changed_sources)


def reset_key(entry: KeyDeployment, since: int | None) -> KeyDeployment:
    """Return a key as undeployed, until the transaction ``since`` or a later one deploys it."""
    state = DeploymentState.UNKNOWN if since is None else DeploymentState.WAITING
    if since is None or since > (entry.since or 0):  # The transactions in between will never be examined.
        entry = _forget_original_lines(entry)
    return _remember_values_in_use(replace(entry, state=state, since=since, fuel_digest=None), entry)


def apply_history(keys: NodeKeys, history: NodeHistory) -> NodeKeys:
    """Return a node's keys after the transactions since their syncs."""
    return _drop_finished_removals(_apply_history_to_key(entry, history) for entry in keys)


def _apply_history_to_key(entry: KeyDeployment, history: NodeHistory) -> KeyDeployment:
    # Any task may have written to a service's file, even one that has failed.
    if not max(history.task_ids.values(), default=0) < (entry.since or 0) <= history.next_id:
        entry = _forget_original_lines(entry)
    # A restored master has lost transactions, and uses their IDs again.
    since = min(entry.since or history.next_id, history.next_id)
    new_tasks = {task for task, transaction_id in history.task_ids.items() if transaction_id >= since}
    if new_tasks.intersection(AGENT_TASKS):
        entry = replace(entry, awaits_agent_tasks=False)
    # Fuel writes a new service option after it has started the service, and never removes one.
    can_fuel_deploy = entry.digest != NOT_WRITTEN and entry.key[0] != CONFIGURATION_KEY
    if entry.is_withdrawn or (can_fuel_deploy and history.completed_id >= since):
        state = DeploymentState.DEPLOYED
    elif not entry.state.is_outstanding:
        state = entry.state
    elif history.batch_id >= since or (can_fuel_deploy and history.running_id >= since):
        state = DeploymentState.RUNNING
    else:
        state = DeploymentState.WAITING
    return replace(entry, state=state, since=max(since, history.unsettled_id))


def apply_batch(
    keys: NodeKeys, transaction_id: int, changes: Collection[KeyChange], unread: Collection[str]
) -> NodeKeys:
    """Return a node's keys after a transaction of ``deploy``, which has succeeded for ``changes``.

    It never counts for the other keys, because ``deploy`` has not checked them. ``unread`` are the resource types whose
    options a service has yet to read.
    """
    changes_by_key = {(change.path, change.digest): change for change in changes}
    new_keys = []
    for entry in keys:
        if entry.since is None or entry.since > transaction_id:
            new_keys.append(entry)
            continue
        change = changes_by_key.get((entry.key, entry.digest))
        new_entry = replace(_forget_original_lines(entry), since=transaction_id + 1)
        if changes:
            # All tasks have run, but an option that no manifest declares was written after those of the agents.
            is_written = change is not None and is_watched_by_agent_tasks(entry.options)
            new_entry = replace(new_entry, awaits_agent_tasks=is_written)
        if change is not None and not change.option_types.isdisjoint(unread):
            # Removing the options again would change the file again, so the service could never catch up.
            new_entry = replace(new_entry, options=entry.options | entry.dropped_options, dropped_options=frozenset())
        elif change is not None:
            new_entry = replace(new_entry, state=DeploymentState.DEPLOYED, dropped_options=frozenset())
        new_keys.append(new_entry)
    return _drop_finished_removals(new_keys)


def apply_options(keys: NodeKeys, changes: Collection[KeyChange], unread: Collection[str]) -> NodeKeys:
    """Return a node's keys once its services have read the options of ``changes``, apart from the ``unread`` types."""
    read_changes = [change for change in changes if change.option_types.isdisjoint(unread)]
    return mark_deployed(_note_agent_options(keys, changes), read_changes)


def mark_deployed(keys: NodeKeys, changes: Collection[KeyChange]) -> NodeKeys:
    """Return a node's keys with ``changes`` deployed, unless their overrides have changed again."""
    deployed = {(change.path, change.digest) for change in changes}
    return _drop_finished_removals(
        replace(entry, state=DeploymentState.DEPLOYED, dropped_options=frozenset())
        if (entry.key, entry.digest) in deployed
        else entry
        for entry in keys
    )


def _note_agent_options(keys: NodeKeys, written: Collection[KeyChange]) -> NodeKeys:
    paths = {change.path for change in written if is_watched_by_agent_tasks(change.options)}
    return tuple(replace(entry, awaits_agent_tasks=True) if entry.key in paths else entry for entry in keys)


def discard_after_restore(keys: NodeKeys, deployment_ids: Sequence[int], next_id: int) -> NodeKeys:
    """Return keys from a backup. If Fuel has run tasks since, it is unknown which overrides the files had then."""
    last_id = max(deployment_ids, default=0)
    return tuple(reset_key(entry, next_id) if (entry.since or next_id) <= last_id else entry for entry in keys)


def _drop_finished_removals(keys: Iterable[KeyDeployment]) -> NodeKeys:
    return tuple(entry for entry in keys if entry.state.is_outstanding or not entry.is_removed)
