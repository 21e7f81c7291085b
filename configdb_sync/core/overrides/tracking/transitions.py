"""The state transitions of a node's overridden keys.

The package docstring contains the state diagram. Each kind of event has a function:

- ``add_sync`` handles a sync.
- ``apply_history`` handles the transactions that Fuel has run since the sync.
- ``apply_rewrite`` handles a transaction that replaced Hiera files without running the plugin's stages.
- ``apply_reset`` handles Reset Environment.
- ``apply_batch`` handles a ``deploy`` batch that ran Fuel tasks.
- ``apply_options`` handles a ``deploy`` batch that wrote service options directly.

A key leaves the deployed state only through ``reset_key``. This module performs no I/O.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import product
from typing import NamedTuple

from msgspec.structs import replace

from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.layers import BASE_SOURCES
from configdb_sync.core.inventory.keys import KeyIndex, is_prefix
from configdb_sync.core.overrides.render.derived_values import GLOBALS
from configdb_sync.core.overrides.tracking.observations import KeyObservation, NodeObservation
from configdb_sync.core.overrides.tracking.states import (
    NO_OVERRIDE,
    NOT_WRITTEN,
    DeploymentState,
    KeyChange,
    KeyDeployment,
    NodeKeys,
    OriginalLines,
    list_untouched_options,
)
from configdb_sync.core.overrides.tracking.task_effects import AGENT_TASKS, OPTIONS_TASK, is_watched_by_agent_tasks

NOTED_TASKS = (OPTIONS_TASK, *AGENT_TASKS)
"""The tasks whose runs are always recorded in ``NodeHistory.task_ids``.

Nearly every deployment runs ``OPTIONS_TASK`` on every node.
"""


class NodeHistory(NamedTuple):
    """The IDs of the Nailgun transactions that are relevant to one node. 0 means that there is no such transaction.

    Attributes:
        next_id: An ID that is higher than the ID of every existing transaction.
        unresolved_id: The first transaction that is running, or whose result ``deploy`` has not checked yet. Equal
            to ``next_id`` if there is none.
        completed_id: The last transaction that deployed the node completely, excluding ``deploy`` batches.
        running_id: A running transaction that is deploying the node completely.
        batch_id: The ``deploy`` transaction that is currently running on the node.
        task_ids: Maps task names to the last transaction that ran the task on the node, or is about to run it. If a
            transaction ran one of the ``NOTED_TASKS``, its other tasks are omitted. The mapping is only filled if
            ``depends_on_tasks`` is true for one of the node's keys.
    """

    next_id: int
    unresolved_id: int
    completed_id: int = 0
    running_id: int = 0
    batch_id: int = 0
    task_ids: Mapping[str, int] = frozendict()


def depends_on_tasks(entry: KeyDeployment) -> bool:
    """Return whether a single Fuel task, even outside a complete deployment, can change a key's tracking data.

    This is true in two cases:

    - The key tracks a service option's original lines in a configuration file, which any task might rewrite.
    - The key is waiting for the tasks that restart the Neutron agents.
    """
    return bool(entry.original_lines or entry.kept_options or entry.awaits_agent_tasks)


def add_sync(keys: NodeKeys, observation: NodeObservation, stage: Stage | None, since: int | None) -> NodeKeys:
    """Return a node's tracked keys after a sync.

    ``since`` is the ID of the first transaction that can deploy the synced values, or None if it is unknown.
    """
    if observation.is_new:
        # A reinstalled node has no earlier values to keep or to revert.
        current_keys = tuple(observed for observed in observation.keys if observed.digest != NO_OVERRIDE)
        keys, observation = (), observation._replace(keys=current_keys)
    keys, observation = _follow_split_keys(keys, observation)
    old_keys = {entry.key: entry for entry in keys}
    # This sync stands in for the `main` stage if a deployment has ended without it.
    restoring_stage = Stage.MAIN if observation.awaits_main_stage else stage
    changed = (new.key for new in observation.keys if new.key not in old_keys or old_keys[new.key].digest != new.digest)
    changed_with_parents = {key[:length] for key in changed for length in range(len(key) + 1)}
    new_keys = []
    for observed in observation.keys:
        old = old_keys.get(observed.key)
        if old is not None and _was_removed_by_task(old, observed):
            old = replace(old, digest=observed.digest)
        if old is not None and not observed.changed_sources <= old.data_sources:
            # A new node gets most of its files only after the `pre` stage, which has already tracked the key.
            old = replace(old, data_sources=old.data_sources | observed.changed_sources)
        is_lost = _was_lost(observed, None if observation.was_wiped else restoring_stage)
        if not observation.was_wiped and observed.key in changed_with_parents:
            is_lost = False  # The file has changed because of a rule inside the mapping.
        if old is None or old.digest != observed.digest or is_lost:
            # The `globals` task does not read its own file, which a new node has only after the `pre` stage.
            is_in_time = observation.running_id and observed.changed_sources == {GLOBALS}
            first_id = observation.running_id if is_in_time else since
            entry = reset_key(_build_entry(old, observed, is_new_node=observation.is_new), first_id)
            new_keys.append(entry if stage else _follow_original_lines(old, entry, observed))
        elif old.is_unread != observed.is_unread:
            # No deployment can have applied the override while Hiera did not read its files.
            new_keys.append(reset_key(replace(old, is_unread=observed.is_unread), since))
        elif stage is Stage.PRE and since is not None and old.state.is_outstanding:
            # The stage has seen the override in place, so the transaction that runs the stage can deploy it.
            new_keys.append(reset_key(old, min(since, old.since or since)))
        else:
            new_keys.append(old)
    new_keys = _follow_fuel_values(keys, new_keys, observation, stage)
    return tuple(map(_mark_as_read, new_keys) if stage is Stage.MAIN else new_keys)


def _follow_split_keys(keys: NodeKeys, observation: NodeObservation) -> tuple[NodeKeys, NodeObservation]:
    """Replace each mapping that has been split with its leaves, which take over its state.

    A mapping stays if an earlier version of it may be in use, because that version may have had other leaves.
    """
    split_keys = {new.key for new in observation.keys if new.is_split}
    mappings = {old.key: old for old in keys if old.key in split_keys and not old.has_other_version_in_use}
    entries = {old.key: old for old in keys if old.key not in mappings}
    leaves = tuple(new for new in observation.keys if new.key not in mappings)
    for old, new in product(mappings.values(), leaves):
        if is_prefix(old.key, new.key):
            renamed = {NO_OVERRIDE: NO_OVERRIDE, old.digest: new.digest}
            leaf = replace(old, key=new.key, digest=new.digest, options=new.options)
            if old.state.is_outstanding:
                read_digests = frozenset(renamed[digest] for digest in old.read_digests)
                leaf = replace(leaf, former_digest=renamed[old.former_digest], read_digests=read_digests)
            entries.setdefault(new.key, leaf)
    return tuple(entries.values()), observation._replace(keys=leaves)


def mark_found_keys_as_read(old_keys: NodeKeys, new_keys: NodeKeys, observation: NodeObservation) -> NodeKeys:
    """Return ``new_keys``, updated for overrides that a sync unexpectedly found in the node's files.

    After the state database has been lost, the files may contain overrides that are not tracked. The node is probably
    using these overrides. They are therefore marked as already read by Fuel tasks, so that a rollout does not take
    them away.
    """
    unchanged = (observed for observed in observation.keys if not observed.changed_sources)
    found_keys = {observed.key for observed in unchanged if observed.fuel_digest is None and not observed.is_removed}
    found_keys.difference_update(entry.key for entry in old_keys)
    return tuple(
        _mark_as_read(entry) if entry.key in found_keys and entry.digest != NOT_WRITTEN else entry for entry in new_keys
    )


def _follow_fuel_values(
    old_keys: NodeKeys, new_keys: Sequence[KeyDeployment], observation: NodeObservation, stage: Stage | None
) -> list[KeyDeployment]:
    """Return ``new_keys`` with ``fuel_digest`` set for the overrides that equal Fuel's value.

    If such an override was removed, its key is dropped, because there is nothing to deploy.

    A stage never sets the digest for a new key. It reads files that Fuel has just written, before the tasks have run,
    so it cannot conclude that the node uses their values.
    """
    old_digests = {entry.key: entry.fuel_digest for entry in old_keys}
    still_deployed = {entry.key for entry in new_keys if not entry.state.is_outstanding}
    undeployed = KeyIndex(entry for entry in old_keys if not entry.repeats_fuel and entry.key not in still_deployed)
    entries = []
    for entry, observed in zip(new_keys, observation.keys, strict=True):
        if observed.fuel_digest is None or observation.is_new:
            repeats_fuel = False
        elif entry.key in old_digests:
            repeats_fuel = observed.fuel_digest == old_digests[entry.key]
        else:
            repeats_fuel = stage is None and not undeployed.find_overlapping(entry.key)
        if not (repeats_fuel and entry.is_removed):
            entries.append(replace(entry, fuel_digest=observed.fuel_digest if repeats_fuel else None))
    return entries


def apply_readiness(keys: NodeKeys, *, is_ready: bool) -> NodeKeys:
    """Return a node's keys, updated according to whether Fuel reports the node as ready.

    A ready node's last deployment succeeded, so the node is known to use Fuel's values. On such a node, an override
    that equals Fuel's value is marked as deployed.
    """
    changes = {"state": DeploymentState.DEPLOYED} if is_ready else {"fuel_digest": None}
    return tuple(replace(entry, **changes) if awaits_readiness(entry) else entry for entry in keys)


def awaits_readiness(entry: KeyDeployment) -> bool:
    """Return whether a key is not marked as deployed yet, but its override only repeats the value from Fuel.

    The key needs no deployment, so it is marked as deployed as soon as Fuel reports the node as ready.
    """
    return entry.repeats_fuel and entry.state.is_outstanding


def _mark_as_read(entry: KeyDeployment) -> KeyDeployment:
    """Return ``entry`` with its current value marked as read by Fuel tasks.

    The tasks may apply the value even if they do not deploy the node completely.
    """
    return replace(entry, read_digests=entry.read_digests | {entry.digest}) if entry.state.is_outstanding else entry


def _build_entry(old: KeyDeployment | None, observed: KeyObservation, *, is_new_node: bool) -> KeyDeployment:
    """Return the tracking entry for a key that has changed in the files. ``old`` is the previous entry, if any."""
    former_options, is_initial = observed.former_options, is_new_node
    if old is not None:
        # An option remains in the configuration file until a rollout removes it, even if the key changes several times
        # before that.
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
        awaits_agent_tasks=old is not None and old.awaits_agent_tasks,
        data_sources=observed.changed_sources.union(() if old is None else old.data_sources),
        is_unread=observed.is_unread,
    )
    return entry if old is None else _remember_values_in_use(entry, old)


def _remember_values_in_use(entry: KeyDeployment, old: KeyDeployment) -> KeyDeployment:
    """Return ``entry`` with the digests of the values that the node is using, taken from ``old``.

    The node keeps these values if the new value is held.
    """
    return replace(entry, former_digest=old.deployed_digest, read_digests=old.used_digests - {old.deployed_digest})


def _follow_original_lines(old: KeyDeployment | None, entry: KeyDeployment, observed: KeyObservation) -> KeyDeployment:
    """Return ``entry`` with the location of its original option lines, after a sync outside a deployment."""
    if old is None and entry.options and observed.changed_sources and not entry.is_removed:
        return replace(entry, original_lines=OriginalLines.PRESERVED)
    if old is not None and (old.original_lines or old.kept_options) and old.digest != entry.digest:
        # Fuel may have written the previous value, so the transactions since its sync must still be examined.
        return replace(entry, original_lines=old.original_lines, kept_options=old.kept_options, since=old.since)
    return entry


def mark_options_written(keys: NodeKeys, changes: Collection[KeyChange]) -> NodeKeys:
    """Return a node's keys, updated after a batch has written service options to the configuration files.

    Call this function only if the options in ``changes`` will not be rolled back.
    """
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
    """Return a node's keys with ``original_lines`` set to ``location`` for the keys in ``changes``.

    A key whose ``original_lines`` is None is skipped, because Fuel or a rollout might already have replaced the
    option's original lines in the configuration file.
    """
    paths = {change.path for change in changes}
    return tuple(
        replace(entry, original_lines=location) if entry.original_lines and entry.key in paths else entry
        for entry in keys
    )


def _forget_original_lines(entry: KeyDeployment) -> KeyDeployment:
    return replace(entry, original_lines=None, kept_options=frozenset())


def _was_removed_by_task(old: KeyDeployment, observed: KeyObservation) -> bool:
    """Return whether a Fuel task, rather than a sync, has cleared a removed override from a file.

    A sync sometimes has to leave a removed override's value in a file. If the task that generates the file later
    replaces the value, the deployment that ran the task can mark the removal as deployed.
    """
    return old.is_removed and old.digest == NOT_WRITTEN and observed.is_removed and not observed.changed_sources


def _was_lost(observed: KeyObservation, stage: Stage | None) -> bool:
    """Return whether tasks may have read the files while the override was missing from them.

    Every deployment rewrites the base files just before the ``pre`` stage, and the other files just before the ``main``
    stage. These rewrites are harmless. ``stage`` is None if they cannot explain why the override was missing.
    """
    if stage is Stage.MAIN:
        return not observed.changed_sources.isdisjoint(BASE_SOURCES)
    return stage is not Stage.PRE and bool(observed.changed_sources)


def reset_key(entry: KeyDeployment, since: int | None) -> KeyDeployment:
    """Return a copy of ``entry`` that is marked as not deployed.

    A Fuel transaction with an ID below ``since`` cannot mark it as deployed again.
    """
    state = DeploymentState.UNKNOWN if since is None else DeploymentState.WAITING
    if since is None or since > (entry.since or 0):  # The transactions in between will never be examined.
        entry = _forget_original_lines(entry)
    return _remember_values_in_use(replace(entry, state=state, since=since, fuel_digest=None), entry)


def mark_untracked(entry: KeyDeployment) -> KeyDeployment:
    """Return ``entry`` after a sync that may have changed the key in the files, but could not record the change.

    The values in use and the service options are kept, because a hold or a revert may need them.
    """
    return replace(reset_key(entry, entry.since), digest=NOT_WRITTEN, state=DeploymentState.UNKNOWN)


def apply_history(keys: NodeKeys, history: NodeHistory) -> NodeKeys:
    """Return a node's keys, updated with the Fuel transactions that have run since each key was synced."""
    return _drop_finished_removals(_apply_history_to_key(entry, history) for entry in keys)


def _apply_history_to_key(entry: KeyDeployment, history: NodeHistory) -> KeyDeployment:
    # Any task, even a failed task, may have written to a service's configuration file.
    if not max(history.task_ids.values(), default=0) < (entry.since or 0) <= history.next_id:
        entry = _forget_original_lines(entry)
    # A master that was restored from a backup has lost its newer transactions, and reuses their IDs.
    since = min(entry.since or history.next_id, history.next_id)
    new_tasks = {task for task, transaction_id in history.task_ids.items() if transaction_id >= since}
    if new_tasks.intersection(AGENT_TASKS):
        entry = replace(entry, awaits_agent_tasks=False)
    # Fuel cannot deploy service options: it writes new options after starting the service, and never removes options.
    can_fuel_deploy = entry.digest != NOT_WRITTEN and entry.key[0] != CONFIGURATION_KEY
    if entry.is_withdrawn or (can_fuel_deploy and history.completed_id >= since):
        state = DeploymentState.DEPLOYED
    elif not entry.state.is_outstanding:
        state = entry.state
    elif history.batch_id >= since or (can_fuel_deploy and history.running_id >= since):
        state = DeploymentState.RUNNING
    else:
        state = DeploymentState.WAITING
    return replace(entry, state=state, since=max(since, history.unresolved_id))


def apply_rewrite(keys: NodeKeys, data_sources: Collection[str], transaction_id: int) -> NodeKeys:
    """Return a node's keys after a transaction has replaced the files of ``data_sources``, and no stage has followed.

    Keys that were synced after that transaction are not affected, and neither are removed overrides.
    """

    def is_lost(entry: KeyDeployment) -> bool:
        is_in_files = not entry.is_removed and not entry.data_sources.isdisjoint(data_sources)
        return is_in_files and _precedes(entry, transaction_id)

    return tuple(reset_key(entry, transaction_id + 1) if is_lost(entry) else entry for entry in keys)


def apply_reset(keys: NodeKeys, transaction_id: int) -> NodeKeys:
    """Return a node's keys after a transaction has reset the environment. Keys that were synced later are kept."""
    return tuple(reset_key(entry, transaction_id + 1) if _precedes(entry, transaction_id) else entry for entry in keys)


def _precedes(entry: KeyDeployment, transaction_id: int) -> bool:
    return entry.since is not None and entry.since <= transaction_id


def apply_batch(
    keys: NodeKeys, transaction_id: int, changes: Collection[KeyChange], unread: Collection[str]
) -> NodeKeys:
    """Return a node's keys after a ``deploy`` transaction has successfully deployed ``changes``.

    Other keys are not marked as deployed, because ``deploy`` has not checked them. ``unread`` lists the resource types
    whose new option values a service has not read yet.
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
            # All tasks have run, but options that no manifest declares are written after the Neutron agent tasks.
            is_written = change is not None and is_watched_by_agent_tasks(entry.options)
            new_entry = replace(new_entry, awaits_agent_tasks=is_written)
        if change is not None and not change.option_types.isdisjoint(unread):
            # Do not remove the dropped options a second time. Each removal would modify the file again, so the service
            # would never be up to date with it.
            new_entry = replace(new_entry, options=entry.options | entry.dropped_options, dropped_options=frozenset())
        elif change is not None:
            new_entry = replace(new_entry, state=DeploymentState.DEPLOYED, dropped_options=frozenset())
        new_keys.append(new_entry)
    return _drop_finished_removals(new_keys)


def apply_options(keys: NodeKeys, changes: Collection[KeyChange], unread: Collection[str]) -> NodeKeys:
    """Return a node's keys with the service options in ``changes`` marked as deployed.

    ``unread`` lists the resource types, such as ``nova_config``, whose new values a service has not read yet. A change
    that affects one of these types is not marked as deployed.
    """
    read_changes = [change for change in changes if change.option_types.isdisjoint(unread)]
    return mark_deployed(_note_agent_options(keys, changes), read_changes)


def mark_deployed(keys: NodeKeys, changes: Collection[KeyChange]) -> NodeKeys:
    """Return a node's keys with the keys in ``changes`` marked as deployed.

    A key is skipped if its override has changed again in the meantime.
    """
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
    """Return a node's keys, corrected after the state database was restored from a backup.

    If Fuel has run tasks since the backup, the keys are marked as not deployed, because it is unknown which overrides
    those tasks read.
    """
    last_id = max(deployment_ids, default=0)
    return tuple(reset_key(entry, next_id) if (entry.since or next_id) <= last_id else entry for entry in keys)


def _drop_finished_removals(keys: Iterable[KeyDeployment]) -> NodeKeys:
    return tuple(entry for entry in keys if entry.state.is_outstanding or not entry.is_removed)
