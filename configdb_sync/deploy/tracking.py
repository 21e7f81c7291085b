"""Decide whether an overridden key is deployed on a node (U34). This module does no I/O.

Syncs report what a node's files contain, and Nailgun's history reports when tasks ran. Replaying both in order gives
the value that each task saw in its last run. A key is deployed when that is the current value for all of its readers.
Whenever the value or the order is in doubt, the task counts as having seen an unknown value.

The order comes from Nailgun's transaction IDs and times, never from our clock.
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
from configdb_sync.nailgun.transactions import TaskRun, Transaction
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
"""Fuel's tasks that rewrite files without our overrides."""

FULL_DEPLOYMENT_TASKS = frozenset({"pre_hiera_config", "update_hosts"})
"""Every node has these tasks, at the two ends of the graph. Fuel runs the first only for a new or forced node."""

_MAX_QUEUED_SYNCS = 30
_END_OF_TIME = datetime.max.replace(tzinfo=UTC)


class Marker(msgspec.Struct, frozen=True):
    """The place of a sync in Nailgun's history: after a transaction, or within it at the end of a stage's task."""

    transaction: int
    stage: Stage | None = None


class QueuedSync(msgspec.Struct, frozen=True):
    """A sync that has not been replayed for good. ``marker`` is None until Nailgun is next seen.

    ``precedes_gap`` means that the syncs after it may be missing.
    """

    marker: Marker | None
    keys: tuple[KeyObservation, ...]
    is_new: bool = False
    precedes_gap: bool = False


class KeyState(msgspec.Struct):
    """One key during the replay.

    Attributes:
        synced: What the last sync left in the files.
        current: What the files have now. Unknown once Fuel has rewritten one that held the override.
        baseline: What the tasks that are not in ``seen`` have seen.
        seen: The digest that each task saw in its last run.
        unconfirmed: The tasks that ran since the last sync. The next one shows whether the files were left alone.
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
        results: The outcome of the last replay, adjusted for the syncs since.
        rewritten: The keys whose override Fuel has wiped from a file since the last sync.
    """

    node: Node
    results: tuple[KeyDeployment, ...] = ()
    rewritten: tuple[KeyPath, ...] = ()

    @property
    def expected_digests(self) -> dict[KeyPath, str]:
        """The digest that each key should have in the files."""
        return {result.key: UNKNOWN if result.key in self.rewritten else result.digest for result in self.results}


class TrackedNode(NodeResults, frozen=True):
    """Everything that is stored about a node.

    Attributes:
        states, cursor: The replay up to this transaction. A running one is replayed again each time.
        syncs: The syncs that ``states`` does not include.
        enabled: Whether a task's condition holds on this node, as far as the history has shown.
    """

    states: tuple[KeyState, ...] = ()
    cursor: int | None = None
    syncs: tuple[QueuedSync, ...] = ()
    enabled: dict[str, bool] = {}


@dataclass(frozen=True)
class TransactionRuns:
    """A transaction that really ran tasks, and its rows by node ID and task."""

    transaction: Transaction
    runs: Mapping[str, Mapping[str, TaskRun]] = field(repr=False)

    def find_enabled_tasks(self, node_id: str) -> dict[str, bool]:
        """Return the tasks whose condition on a node is proved to be true or false.

        A skipped task proves nothing, unless the transaction deployed the node in full.
        """
        statuses = {task: run.status for task, run in self.runs.get(node_id, {}).items()}
        is_full = self.transaction.status == "ready" and all(
            statuses.get(task) == "ready" for task in FULL_DEPLOYMENT_TASKS
        )
        return {
            task: status != "skipped"
            for task, status in statuses.items()
            if status in {"ready", "error"} or (is_full and status == "skipped")
        }


def get_synced_values(tracked: TrackedNode | None) -> dict[KeyPath, ValueDigests]:
    """Return what the last sync left in the files for each tracked key."""
    if tracked is not None and tracked.syncs:
        return {entry.key: entry.after for entry in tracked.syncs[-1].keys}
    return {state.key: state.synced for state in (tracked.states if tracked else ())}


def get_newest_id(tracked: TrackedNode | None) -> int:
    """Return the newest transaction that a node's state refers to."""
    if tracked is None:
        return 0
    return max([tracked.cursor or 0, *(sync.marker.transaction for sync in tracked.syncs if sync.marker)])


def has_news(tracked: NodeResults | None, observation: NodeObservation) -> bool:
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
    tracked: TrackedNode | None, observation: NodeObservation, marker: Marker | None, *, is_exact: bool = True
) -> TrackedNode:
    """Queue a sync for the next replay. Until then, it is unknown whether the keys that it changed are deployed.

    Without ``is_exact``, tasks may have run between the write and ``marker``.
    """
    tracked = tracked or TrackedNode(observation.node)
    syncs, is_new = tracked.syncs, observation.is_new
    changed_keys = {entry.key for entry in observation.keys if entry.before != entry.after}
    doubtful_keys = set() if is_exact and marker else set(changed_keys)
    if syncs and syncs[-1].marker is None:
        # Merge it into this one, so that the queue stays short where there is no Nailgun.
        syncs, previous = syncs[:-1], syncs[-1]
        unchanged = {(entry.key, entry.after) for entry in previous.keys if entry.before == entry.after}
        doubtful_keys |= {entry.key for entry in previous.keys} - {
            entry.key for entry in observation.keys if (entry.key, entry.before) in unchanged
        }
        is_new |= previous.is_new
    if len(syncs) >= _MAX_QUEUED_SYNCS:
        tracked, syncs, is_new = TrackedNode(observation.node, enabled=tracked.enabled), (), True
    keys = tuple(
        replace(entry, before=ValueDigests()) if entry.key in doubtful_keys else entry for entry in observation.keys
    )
    old_results = {} if is_new or tracked.node != observation.node else {(r.key, r.digest): r for r in tracked.results}
    results = []
    for entry in keys:
        result = None if entry.key in changed_keys else old_results.get((entry.key, entry.after.files))
        results.append(replace(result or KeyDeployment(entry.key, entry.after.files), is_removed=entry.is_removed))
    syncs = (*syncs, QueuedSync(marker, keys, is_new))
    return replace(tracked, node=observation.node, results=tuple(results), syncs=syncs, rewritten=())


def place_syncs(tracked: TrackedNode, newest_id: int) -> TrackedNode:
    """Give the syncs that lack a marker the newest transaction, and a node that is new to tracking its cursor."""
    if get_newest_id(tracked) > newest_id:
        # Nailgun has lost transactions, as after a restore of the master.
        tracked = forget_runs(tracked)
        tracked = replace(tracked, cursor=newest_id, syncs=tuple(replace(sync, marker=None) for sync in tracked.syncs))
    markers = [sync.marker or Marker(newest_id) for sync in tracked.syncs]
    syncs = tuple(replace(sync, marker=marker) for sync, marker in zip(tracked.syncs, markers, strict=True))
    cursor = tracked.cursor
    if cursor is None:
        cursor = markers[0].transaction - (markers[0].stage is not None)
    return replace(tracked, syncs=syncs, cursor=cursor)


def forget_runs(tracked: TrackedNode) -> TrackedNode:
    """Return the node as if no task had ever run on it."""
    states = tuple(replace(state, baseline=ValueDigests(), seen={}) for state in tracked.states)
    return replace(tracked, states=states, syncs=tuple(replace(sync, is_new=True) for sync in tracked.syncs))


def add_gap(tracked: TrackedNode) -> TrackedNode:
    """Note that syncs may be missing, as after a restore. It is unknown what tasks see until the next sync."""
    return replace(
        tracked,
        states=tuple(replace(state, current=ValueDigests()) for state in tracked.states),
        syncs=(*tracked.syncs[:-1], *(replace(sync, precedes_gap=True) for sync in tracked.syncs[-1:])),
        rewritten=tuple(result.key for result in tracked.results),
    )


def replay(tracked: TrackedNode, history: Sequence[TransactionRuns], find_tasks: FindTasks) -> TrackedNode:
    """Apply the queued syncs and the transactions after the cursor, and compute the results.

    ``history`` is oldest first. Call ``place_syncs`` before.
    """
    node_replay = _NodeReplay(tracked, find_tasks)
    settled, cursor = None, tracked.cursor or 0
    for entry in history:
        if entry.transaction.id <= cursor:
            continue
        node_replay.apply_syncs_before(entry.transaction.id)
        if entry.transaction.is_running and settled is None:
            settled = node_replay.build_node(cursor)
        node_replay.apply_transaction(entry)
        cursor = entry.transaction.id
    node_replay.apply_syncs_before(None)
    results = node_replay.build_results()
    if settled is None:
        finished_keys = {result.key for result in results if result.is_removed and not result.remaining}
        results = tuple(result for result in results if result.key not in finished_keys)
        node_replay.states = {key: state for key, state in node_replay.states.items() if key not in finished_keys}
        settled = node_replay.build_node(cursor)
    rewritten = tuple(key for key, state in node_replay.states.items() if state.current != state.synced)
    return replace(settled, results=results, rewritten=rewritten)


class _NodeReplay:
    """The changing state of one node while its events are applied in order."""

    def __init__(self, tracked: TrackedNode, find_tasks: FindTasks) -> None:
        self._node, self._find_tasks = tracked.node, find_tasks
        self._syncs, self._enabled = list(tracked.syncs), dict(tracked.enabled)
        self.states = {state.key: _copy_state(state) for state in tracked.states}

    def build_node(self, cursor: int) -> TrackedNode:
        """Return a snapshot of the state, without results."""
        states = tuple(map(_copy_state, self.states.values()))
        return TrackedNode(self._node, states=states, cursor=cursor, syncs=(*self._syncs,), enabled=dict(self._enabled))

    def build_results(self) -> tuple[KeyDeployment, ...]:
        """Return the tasks that each key still needs."""
        results = []
        for key, state in self.states.items():
            tasks = sorted(self._find_tasks(key, self._node.roles).tasks)
            disabled = tuple(task for task in tasks if not self._enabled.get(task, True))
            readers = tuple(task for task in tasks if task not in disabled)
            remaining = tuple(task for task in readers if not state.has_seen(task, state.synced))
            results.append(KeyDeployment(key, state.synced.files, state.is_removed, True, readers, remaining, disabled))
        return tuple(results)

    def apply_syncs_before(self, transaction_id: int | None) -> None:
        """Apply the syncs that precede a transaction, or all of them."""
        while self._syncs and (transaction_id is None or _get_marker(self._syncs[0]).transaction < transaction_id):
            self._apply_next_sync()

    def apply_transaction(self, entry: TransactionRuns) -> None:
        """Apply a transaction's runs, and the stages' syncs between them."""
        events = [*self._iter_run_events(entry), *self._iter_stage_events(entry)]
        for _, _, apply_event in sorted(events, key=lambda event: event[:2]):
            apply_event()
        for task, is_enabled in entry.find_enabled_tasks(self._node.id).items():
            # An operator can leave tasks out of a full deployment, so a task that has run stays enabled.
            self._enabled[task] = is_enabled or self._enabled.get(task, False)

    def _iter_run_events(self, entry: TransactionRuns) -> Iterator[_Event]:
        for run in entry.runs.get(self._node.id, {}).values():
            if run.status in {"pending", "skipped"}:
                continue
            is_running = run.status == "running" and entry.transaction.is_running
            yield run.started_at or _END_OF_TIME, 2, partial(self._apply_run, run, is_running=is_running)
            if run.task in REWRITTEN_SOURCES:
                yield run.ended_at or run.started_at or _END_OF_TIME, 0, partial(self._apply_rewrite, run.task)

    def _iter_stage_events(self, entry: TransactionRuns) -> Iterator[_Event]:
        for sync in self._syncs:
            marker = _get_marker(sync)
            if marker.transaction != entry.transaction.id or marker.stage is None:
                return
            run = entry.runs.get(MASTER_UID, {}).get(STAGE_TASKS[marker.stage])
            has_ended = run is not None and run.status in {"ready", "error"}
            yield (run and has_ended and run.ended_at) or _END_OF_TIME, 1, self._apply_next_sync

    def _apply_run(self, run: TaskRun, *, is_running: bool) -> None:
        for key, state in self.states.items():
            required = self._find_tasks(key, self._node.roles)
            if run.task not in required.tasks:
                continue
            is_globals_stale = required.needs_globals and not state.has_seen(GLOBALS_TASK, state.current)
            value = ValueDigests() if is_globals_stale and run.task != GLOBALS_TASK else state.current
            if is_running and state.has_seen(run.task, value):
                continue
            has_succeeded = run.status == "ready" and run.started_at is not None
            state.seen[run.task] = _select_digest(run.task, value) if has_succeeded else UNKNOWN
            state.unconfirmed.add(run.task)

    def _apply_rewrite(self, task: str) -> None:
        for state in self.states.values():
            if task == GLOBALS_TASK or not set(state.overridden_sources).isdisjoint(REWRITTEN_SOURCES[task]):
                # Whatever the next sync finds in the files is explained, and says nothing about earlier runs.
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
            doubtful = {task: UNKNOWN for task in state.unconfirmed if not state.has_seen(task, entry.before)}
            self.states[entry.key] = KeyState(
                key=entry.key,
                synced=entry.after,
                current=ValueDigests() if sync.precedes_gap else entry.after,
                baseline=state.baseline,
                overridden_sources=entry.overridden_sources,
                is_removed=entry.is_removed,
                seen=state.seen | doubtful,
            )


_Event: TypeAlias = tuple[datetime, int, Callable[[], None]]
"""A time, a rank for equal times, and the event's effect."""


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


def _get_marker(sync: QueuedSync) -> Marker:
    assert sync.marker is not None  # see place_syncs
    return sync.marker
