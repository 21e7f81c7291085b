"""Decide whether an overridden key is deployed on a node (U34). This module does no I/O.

There are two logs. Each sync reports digests of what a node's files contain, and Nailgun's history reports when tasks
ran. *Replaying* both in order gives the value that each task *saw* in its last run. A key is deployed if all of its
readers saw the current value. If the value or the order is uncertain, a task counts as having seen ``UNKNOWN``.

The order comes from Nailgun's transaction IDs and times, never from our clock. ``tracker`` does the I/O.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import partial
from typing import TypeAlias

import msgspec
from msgspec.structs import replace

from configdb_sync.deploy.required_tasks import RequiredTasks
from configdb_sync.hiera.keys import KeyPath
from configdb_sync.hiera.layers import BASE_SOURCES
from configdb_sync.inventory.keys import is_overlapping, is_prefix
from configdb_sync.inventory.nodes import Node
from configdb_sync.nailgun.model import MASTER_UID
from configdb_sync.nailgun.transactions import TaskRun, TaskStatus, Transaction
from configdb_sync.overrides.derived_values import GLOBALS, GLOBALS_TASK
from configdb_sync.overrides.states import KeyDeployment
from configdb_sync.sync.observations import UNKNOWN, KeyObservation, NodeObservation, ValueDigests
from configdb_sync.sync.run_options import Stage

FindTasks: TypeAlias = Callable[[KeyPath, tuple[str, ...]], RequiredTasks]

STAGE_TASKS = {
    Stage.PRE: "upload_data_to_configdb_pre",
    Stage.MAIN: "upload_data_to_configdb",
    Stage.POST: "upload_data_to_configdb_post",
}

REWRITTEN_SOURCES: Mapping[str, Sequence[str]] = {
    "upload_configuration": BASE_SOURCES,
    "upload_node_configuration": ("node",),
    "copy_cluster_configuration": ("cluster",),
    GLOBALS_TASK: (GLOBALS,),
}
"""Fuel's tasks that rewrite files without our overrides, each with the data sources that it rewrites."""

FULL_DEPLOYMENT_TASKS = frozenset({"pre_hiera_config", "update_hosts"})
"""If both tasks ran on a node, it was deployed in full.

They are at the two ends of every node's graph, and Fuel runs the first only for a new or forced node.
"""

_MAX_QUEUED_SYNCS = 30
_END_OF_TIME = datetime.max.replace(tzinfo=UTC)
# The order of events with the same time.
_REWRITE, _SYNC, _TASK_START = range(3)


class SyncPosition(msgspec.Struct, frozen=True):
    """Where a sync belongs in Nailgun's history: after a transaction or, with a ``stage``, after that task in it."""

    transaction: int
    stage: Stage | None = None


class QueuedSync(msgspec.Struct, frozen=True):
    """A sync that the next replay must apply.

    Attributes:
        position: None if Nailgun could not be asked. The next refresh assigns one.
        is_new: No task has read the keys yet, as on a node that has just been installed.
        is_last_in_backup: The state was restored, so the records of later syncs may be lost.
    """

    position: SyncPosition | None
    keys: tuple[KeyObservation, ...]
    is_new: bool = False
    is_last_in_backup: bool = False


class KeyState(msgspec.Struct):
    """The values of one key on one node, at some point of the replay.

    Attributes:
        synced: What the last sync left in the files.
        current: What the files have now. Unknown once Fuel has rewritten one that held the override.
        baseline: The value before tracking began, which the tasks that are not in ``seen`` still have.
        overridden_sources, is_removed: As in the last sync's ``KeyObservation``.
        seen: By task, the digest that it saw in its last run.
        unconfirmed: The tasks that ran since the last sync. If the next sync finds that someone has edited the
            files, it is unknown what they saw.
    """

    key: KeyPath
    synced: ValueDigests
    current: ValueDigests
    baseline: ValueDigests
    overridden_sources: tuple[str, ...] = ()
    is_removed: bool = False
    seen: dict[str, str] = {}
    unconfirmed: set[str] = set()

    def has_seen(self, task: str, value: ValueDigests) -> bool:
        """Return whether a task's last run saw ``value``."""
        return self.seen.get(task, _select_digest(task, self.baseline)) == _select_digest(task, value) != UNKNOWN


class NodeResults(msgspec.Struct, frozen=True):
    """The part of a ``TrackedNode`` that syncs and lists need. It is much quicker to decode.

    Attributes:
        results: The outcome of the last replay. Keys that a sync has changed since then are unknown.
        rewritten: The keys whose override Fuel has wiped from a file since the last sync.
        replayed_id: The last transaction that need not be replayed again, because it had ended. None at first.
    """

    node: Node
    results: tuple[KeyDeployment, ...] = ()
    rewritten: tuple[KeyPath, ...] = ()
    replayed_id: int | None = None

    @property
    def expected_digests(self) -> dict[KeyPath, str]:
        """The digest that each key should have in the files."""
        return {result.key: UNKNOWN if result.key in self.rewritten else result.digest for result in self.results}


class TrackedNode(NodeResults, frozen=True):
    """Everything that is stored about a node.

    Attributes:
        states: The keys as of the transaction ``replayed_id``.
        syncs: The syncs that ``states`` does not include yet, oldest first.
        enabled: By task, whether its condition in Fuel holds on this node, as far as the history has shown.
    """

    states: tuple[KeyState, ...] = ()
    syncs: tuple[QueuedSync, ...] = ()
    enabled: dict[str, bool] = {}


@dataclass(frozen=True)
class TransactionRuns:
    """A transaction that really ran tasks, and its history by node ID and task."""

    transaction: Transaction
    runs: Mapping[str, Mapping[str, TaskRun]] = field(repr=False)

    def find_enabled_tasks(self, node_id: str) -> dict[str, bool]:
        """Return, by task, whether its condition holds on a node. Tasks for which this proves neither are omitted.

        Fuel also skips a task because nothing has changed, so a skip counts only in a full deployment of the node.
        """
        statuses = {task: run.status for task, run in self.runs.get(node_id, {}).items()}
        is_full = self.transaction.has_succeeded and all(
            statuses.get(task) == TaskStatus.READY for task in FULL_DEPLOYMENT_TASKS
        )
        return {
            task: status != TaskStatus.SKIPPED
            for task, status in statuses.items()
            if status in {TaskStatus.READY, TaskStatus.ERROR} or (is_full and status == TaskStatus.SKIPPED)
        }


def get_synced_values(tracked: TrackedNode | None) -> dict[KeyPath, ValueDigests]:
    """Return what the last sync left in the files for each tracked key."""
    if tracked is not None and tracked.syncs:
        return {entry.key: entry.after for entry in tracked.syncs[-1].keys}
    return {state.key: state.synced for state in (tracked.states if tracked else ())}


def find_former_readers(tracked: TrackedNode) -> dict[KeyPath, set[str]]:
    """Return, by key, the tasks that counted as its readers in earlier replays."""
    readers = {state.key: set(state.seen) for state in tracked.states}
    for result in tracked.results:
        readers.setdefault(result.key, set()).update(result.readers)
    return readers


def get_last_known_id(tracked: TrackedNode | None) -> int:
    """Return the newest transaction that a node's state refers to."""
    if tracked is None:
        return 0
    return max([tracked.replayed_id or 0, *(sync.position.transaction for sync in tracked.syncs if sync.position)])


def is_worth_recording(tracked: NodeResults | None, observation: NodeObservation) -> bool:
    """Return whether a sync changed a tracked key, or found it different from what was expected."""
    if tracked is None:
        return bool(observation.keys)
    removed_keys = {result.key for result in tracked.results if result.is_removed}
    return (
        tracked.node != observation.node
        or tracked.expected_digests != {entry.key: entry.after.files for entry in observation.keys}
        or any(
            entry.before != entry.after or entry.is_removed != (entry.key in removed_keys) for entry in observation.keys
        )
    )


def add_sync(
    tracked: TrackedNode | None, observation: NodeObservation, position: SyncPosition | None, *, is_exact: bool = True
) -> TrackedNode:
    """Queue a sync for the next replay. Until then, it is unknown whether the keys that it changed are deployed.

    Without ``is_exact``, tasks may have run between the write and ``position``, and seen either value.
    """
    tracked = tracked or TrackedNode(observation.node)
    syncs, is_new = tracked.syncs, observation.is_new
    if position and position.stage and _is_past(tracked, position.transaction):
        position, is_exact = SyncPosition(position.transaction), False
    changed_keys = {entry.key for entry in observation.keys if entry.before != entry.after}
    uncertain_keys = set() if is_exact and position else set(changed_keys)
    if syncs and syncs[-1].position is None:
        # Merge the previous sync into this one, so that the queue stays short where there is no Nailgun.
        syncs, previous = syncs[:-1], syncs[-1]
        unchanged = {(entry.key, entry.after) for entry in previous.keys if entry.before == entry.after}
        uncertain_keys |= {entry.key for entry in previous.keys} - {
            entry.key for entry in observation.keys if (entry.key, entry.before) in unchanged
        }
        is_new |= previous.is_new
    if len(syncs) >= _MAX_QUEUED_SYNCS:
        tracked, syncs, is_new = TrackedNode(observation.node, enabled=tracked.enabled), (), True
    keys = tuple(
        replace(entry, before=ValueDigests()) if entry.key in uncertain_keys else entry for entry in observation.keys
    )
    old_results = (
        {}
        if is_new or tracked.node != observation.node
        else {(result.key, result.digest): result for result in tracked.results}
    )
    results = []
    for entry in keys:
        result = None if entry.key in changed_keys else old_results.get((entry.key, entry.after.files))
        results.append(replace(result or KeyDeployment(entry.key, entry.after.files), is_removed=entry.is_removed))
    syncs = (*syncs, QueuedSync(position, keys, is_new))
    return replace(tracked, node=observation.node, results=tuple(results), syncs=syncs, rewritten=())


def _is_past(tracked: TrackedNode, transaction_id: int) -> bool:
    """Return whether a node's record has moved past a transaction, as it does if a plain sync runs during one."""
    positions = (sync.position for sync in tracked.syncs if sync.position and sync.position.stage is None)
    return max([tracked.replayed_id or 0, *(position.transaction for position in positions)]) >= transaction_id


def assign_positions(tracked: TrackedNode, newest_id: int) -> TrackedNode:
    """Put the syncs that lack a position after the newest transaction. A new node's replay starts at its first sync."""
    if get_last_known_id(tracked) > newest_id:
        # Nailgun has lost transactions, as after a restore of the master.
        tracked = forget_runs(tracked)
        tracked = replace(
            tracked, replayed_id=newest_id, syncs=tuple(replace(sync, position=None) for sync in tracked.syncs)
        )
    positions = [sync.position or SyncPosition(newest_id) for sync in tracked.syncs]
    syncs = tuple(replace(sync, position=position) for sync, position in zip(tracked.syncs, positions, strict=True))
    replayed_id = tracked.replayed_id
    if replayed_id is None:
        replayed_id = positions[0].transaction - (positions[0].stage is not None)
    return replace(tracked, syncs=syncs, replayed_id=replayed_id)


def forget_runs(tracked: TrackedNode) -> TrackedNode:
    """Return the node as if no task had ever run on it."""
    states = tuple(replace(state, baseline=ValueDigests(), seen={}) for state in tracked.states)
    return replace(tracked, states=states, syncs=tuple(replace(sync, is_new=True) for sync in tracked.syncs))


def discard_unconfirmed(tracked: TrackedNode) -> TrackedNode:
    """Return the node as if it were unknown what the readers saw that have run since the last sync."""
    states = tuple(
        replace(state, seen=state.seen | dict.fromkeys(state.unconfirmed - {GLOBALS_TASK}, UNKNOWN))
        for state in tracked.states
    )
    return replace(tracked, states=states)


def mark_restored(tracked: TrackedNode) -> TrackedNode:
    """Return the node as restored from a backup: it is unknown what tasks see until the next sync."""
    return replace(
        tracked,
        states=tuple(replace(state, current=ValueDigests()) for state in tracked.states),
        syncs=(*tracked.syncs[:-1], *(replace(sync, is_last_in_backup=True) for sync in tracked.syncs[-1:])),
        rewritten=tuple(result.key for result in tracked.results),
    )


def replay(tracked: TrackedNode, history: Sequence[TransactionRuns], find_tasks: FindTasks) -> TrackedNode:
    """Apply the queued syncs and the new transactions, and compute the results.

    ``history`` is oldest first. Call ``assign_positions`` before. A running transaction counts for the results, but is
    replayed again next time. A removed override is forgotten once its readers have run.
    """
    node_replay = _NodeReplay(tracked, find_tasks)
    checkpoint, replayed_id = None, tracked.replayed_id or 0
    for entry in history:
        if entry.transaction.id <= replayed_id:
            continue
        node_replay.apply_syncs_before(entry.transaction.id)
        if entry.transaction.is_running and checkpoint is None:
            checkpoint = node_replay.build_node(replayed_id)
        node_replay.apply_transaction(entry)
        replayed_id = entry.transaction.id
    node_replay.apply_syncs_before(None)
    results = node_replay.build_results()
    if checkpoint is None:
        finished_keys = {result.key for result in results if result.is_removed and not result.remaining}
        results = tuple(result for result in results if result.key not in finished_keys)
        node_replay.states = {key: state for key, state in node_replay.states.items() if key not in finished_keys}
        checkpoint = node_replay.build_node(replayed_id)
    rewritten = tuple(key for key, state in node_replay.states.items() if state.current != state.synced)
    return replace(checkpoint, results=results, rewritten=rewritten)


class _NodeReplay:
    """The changing state of one node while its events are applied in order."""

    def __init__(self, tracked: TrackedNode, find_tasks: FindTasks) -> None:
        self._node, self._find_tasks = tracked.node, find_tasks
        self._former_readers = find_former_readers(tracked)
        self._syncs, self._enabled = list(tracked.syncs), dict(tracked.enabled)
        self.states = {state.key: _copy_state(state) for state in tracked.states}

    def build_node(self, replayed_id: int) -> TrackedNode:
        """Return a snapshot of the state, without results."""
        states = tuple(map(_copy_state, self.states.values()))
        return TrackedNode(
            self._node, states=states, replayed_id=replayed_id, syncs=(*self._syncs,), enabled=dict(self._enabled)
        )

    def build_results(self) -> tuple[KeyDeployment, ...]:
        """Return the tasks that each key still needs."""
        results = []
        for key, state in self.states.items():
            tasks = self._find_required_tasks(key).tasks
            readers = tuple(sorted(task for task in tasks if self._enabled.get(task, True)))
            remaining = tuple(task for task in readers if not state.has_seen(task, state.synced))
            results.append(
                KeyDeployment(
                    key, state.synced.files, state.is_removed, is_known=True, readers=readers, remaining=remaining
                )
            )
        return tuple(results)

    def apply_syncs_before(self, transaction_id: int | None) -> None:
        """Apply the syncs that precede a transaction, or all of them."""
        while self._syncs and (transaction_id is None or _get_position(self._syncs[0]).transaction < transaction_id):
            self._apply_next_sync()

    def apply_transaction(self, entry: TransactionRuns) -> None:
        """Apply a transaction's runs, and the stages' syncs between them."""
        events = [*self._iter_run_events(entry), *self._iter_stage_events(entry)]
        for _, _, apply_event in sorted(events, key=lambda event: event[:2]):
            apply_event()
        for task, is_enabled in entry.find_enabled_tasks(self._node.id).items():
            # An operator can leave tasks out of a full deployment, so a task that has run stays enabled.
            self._enabled[task] = is_enabled or self._enabled.get(task, False)

    def _find_required_tasks(self, key: KeyPath) -> RequiredTasks:
        return self._find_tasks(key, self._node.roles).with_former_readers(self._former_readers.get(key, ()))

    def _iter_run_events(self, entry: TransactionRuns) -> Iterator[_Event]:
        for run in entry.runs.get(self._node.id, {}).values():
            if not run.has_started:
                continue
            is_running = run.status == TaskStatus.RUNNING and entry.transaction.is_running
            yield run.started_at or _END_OF_TIME, _TASK_START, partial(self._apply_run, run, is_running=is_running)
            if run.task in REWRITTEN_SOURCES:
                yield run.ended_at or run.started_at or _END_OF_TIME, _REWRITE, partial(self._apply_rewrite, run.task)

    def _iter_stage_events(self, entry: TransactionRuns) -> Iterator[_Event]:
        for sync in self._syncs:
            position = _get_position(sync)
            if position.transaction != entry.transaction.id or position.stage is None:
                return
            run = entry.runs.get(MASTER_UID, {}).get(STAGE_TASKS[position.stage])
            has_ended = run is not None and run.status in {TaskStatus.READY, TaskStatus.ERROR}
            yield (run and has_ended and run.ended_at) or _END_OF_TIME, _SYNC, self._apply_next_sync

    def _apply_run(self, run: TaskRun, *, is_running: bool) -> None:
        for key, state in self.states.items():
            required = self._find_required_tasks(key)
            if run.task not in required.tasks:
                continue
            is_globals_stale = required.needs_globals and not state.has_seen(GLOBALS_TASK, state.current)
            value = ValueDigests() if is_globals_stale and run.task != GLOBALS_TASK else state.current
            if is_running and state.has_seen(run.task, value):
                continue
            has_succeeded = run.status == TaskStatus.READY and run.started_at is not None
            state.seen[run.task] = _select_digest(run.task, value) if has_succeeded else UNKNOWN
            state.unconfirmed.add(run.task)

    def _apply_rewrite(self, task: str) -> None:
        for state in self.states.values():
            if task == GLOBALS_TASK or not set(state.overridden_sources).isdisjoint(REWRITTEN_SOURCES[task]):
                # The next sync will find these files changed by Fuel, which casts no doubt on the earlier runs.
                state.unconfirmed &= {task}
            if not set(state.overridden_sources).isdisjoint(REWRITTEN_SOURCES[task]):
                state.current = ValueDigests(inputs=state.current.inputs) if task == GLOBALS_TASK else ValueDigests()

    def _apply_next_sync(self) -> None:
        sync, old_states = self._syncs.pop(0), self.states
        self.states = {}
        for entry in sync.keys:
            state = old_states.get(entry.key) or _start_state(entry, sync.keys, old_states.values())
            if sync.is_new:
                state = replace(state, baseline=ValueDigests(), seen={})
            uncertain = {task: UNKNOWN for task in state.unconfirmed if not state.has_seen(task, entry.before)}
            self.states[entry.key] = KeyState(
                key=entry.key,
                synced=entry.after,
                current=ValueDigests() if sync.is_last_in_backup else entry.after,
                baseline=state.baseline,
                overridden_sources=entry.overridden_sources,
                is_removed=entry.is_removed,
                seen=state.seen | uncertain,
            )


_Event: TypeAlias = tuple[datetime, int, Callable[[], None]]
"""A time, the order among events with the same time, and the event's effect."""


def _start_state(entry: KeyObservation, entries: Iterable[KeyObservation], states: Iterable[KeyState]) -> KeyState:
    """Return the state of a key that was not tracked before, with what its readers must have seen."""
    overlapping = [state for state in states if is_overlapping(state.key, entry.key)]
    # Without any override, the files had Fuel's value, which Fuel has deployed.
    baseline = ValueDigests() if overlapping or entry.was_overridden else entry.before
    parents = {other.key: other.before for other in entries if is_prefix(other.key, entry.key)}
    # A task that saw the enclosing mapping has seen this key, as when a raw override is adopted.
    seen = {
        task: _select_digest(task, entry.before)
        for state in overlapping
        for task in state.seen
        if state.key in parents and state.has_seen(task, parents[state.key])
    }
    return KeyState(entry.key, entry.before, entry.before, baseline, seen=seen)


def _copy_state(state: KeyState) -> KeyState:
    return replace(state, seen=dict(state.seen), unconfirmed=set(state.unconfirmed))


def _select_digest(task: str, value: ValueDigests) -> str:
    return value.inputs if task == GLOBALS_TASK else value.files


def _get_position(sync: QueuedSync) -> SyncPosition:
    assert sync.position is not None  # see assign_positions
    return sync.position
