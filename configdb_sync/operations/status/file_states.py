"""The state of each file of each node: its last sync, the watch's findings, and the progress of its overrides (U34)."""

from __future__ import annotations

import logging
import threading
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from concurrent.futures import Future
from dataclasses import dataclass

from configdb_sync.basics.common.clock import Clock
from configdb_sync.configdb.client.model import OverrideSummary
from configdb_sync.core.overrides.storage import OverrideStorage
from configdb_sync.core.overrides.tracking.states import DeploymentState, KeyState, State
from configdb_sync.errors import ConfigDBSyncError, NotFoundError, UnsupportedError
from configdb_sync.infrastructure.store.runs import RUNNING
from configdb_sync.infrastructure.store.sync_states import SyncMatrix, SyncState
from configdb_sync.infrastructure.store.tracked_nodes import TrackedNodeStore
from configdb_sync.operations.findings.model import DIFFERING_FILE_KINDS, Finding
from configdb_sync.operations.status.documents import DocumentReader
from configdb_sync.operations.status.history import StatusHistory
from configdb_sync.operations.status.representations import FileStates

_LOG = logging.getLogger(__name__)
MAX_AWAITED_NODES = 50
"""In a larger environment, a request does not wait for the documents of all nodes."""
_BACKGROUND_WAIT_SECONDS = 0.5
_SUMMARY_CACHE_SECONDS = 10
_UNLISTED_CACHE_SECONDS = 300
"""How long a raw override may go unnoticed on a server that cannot list its overrides."""
_STATES_BY_STATUS: dict[SyncState | None, State] = {SyncState.ERROR: State.FAILED, SyncState.BUILD: State.SYNCING}
FILE_STATES = (State.FAILED, State.SYNCING, State.PENDING, State.DRIFTED, State.SYNCED, State.UNKNOWN, State.CURRENT)
"""The states that a file can be in, the most urgent first."""


@dataclass(frozen=True)
class OverrideProgress:
    """The non-empty override documents of an environment, and the states of its keys, which are None if unknown.

    ``stamp`` changes whenever either may have changed.
    """

    summaries: Sequence[OverrideSummary] = ()
    key_states: Sequence[KeyState] | None = None
    stamp: object = None


@dataclass(frozen=True)
class ProgressReader:
    """Finds the states of an environment's keys. That reads many documents, so it is repeated only after a change.

    With ``always_wait``, the result is awaited even for a large environment.
    """

    history: StatusHistory
    documents: DocumentReader
    clock: Clock
    always_wait: bool

    def read(self, matrix: SyncMatrix, matrix_stamp: object) -> OverrideProgress:
        """Return the progress of the overrides. It is unknown during a run, and while ConfigDB is unavailable."""
        environment_id, cache = matrix.environment, self.history.progress_cache
        is_large = len(matrix.rows) > MAX_AWAITED_NODES
        try:
            summaries = self._list_summaries(environment_id, is_large=is_large)
            if matrix.latest_run is not None and matrix.latest_run.outcome == RUNNING:
                return OverrideProgress(summaries or (), None, summaries)
            rule_set = OverrideStorage.open(self.documents.get_client(), environment_id).read_rules()
            stamp = (
                matrix_stamp,
                self.clock.monotonic() // _UNLISTED_CACHE_SECONDS if summaries is None else summaries,
                rule_set.revision,
                rule_set.attempts,
                TrackedNodeStore(self.history.database, environment_id).read_stamp(),
                [rule.is_expired(self.history.clock.now()) for rule in rule_set.rules],
            )
            key = ("key_states", environment_id)
            future = cache.get_or_compute(key, stamp, lambda: self._start_reading(environment_id))
            try:
                key_states = future.result(_BACKGROUND_WAIT_SECONDS if is_large and not self.always_wait else None)
            except TimeoutError:
                key_states = None
            except Exception:
                cache.discard(key)
                raise
            return OverrideProgress(summaries or (), key_states, (stamp, key_states is None))
        except NotFoundError:
            return OverrideProgress(key_states=(), stamp=())  # ConfigDB does not have the environment.
        except ConfigDBSyncError as error:
            _LOG.debug("environment %d: cannot read the overrides: %s", environment_id, error)
            return OverrideProgress()

    def _list_summaries(self, environment_id: int, *, is_large: bool) -> list[OverrideSummary] | None:
        """Return the non-empty override documents, or None if the server cannot list them."""

        def fetch() -> list[OverrideSummary]:
            return self.documents.get_client().list_overrides(environment_id)

        try:
            if not is_large:
                return fetch()
            period = self.clock.monotonic() // _SUMMARY_CACHE_SECONDS
            return self.history.progress_cache.get_or_compute(("summaries", environment_id), period, fetch)
        except UnsupportedError:
            return None

    def _start_reading(self, environment_id: int) -> Future[Sequence[KeyState]]:
        future: Future[Sequence[KeyState]] = Future()

        def read() -> None:
            try:
                future.set_result(self.documents.list_key_states(environment_id))
            except Exception as error:
                future.set_exception(error)

        # Unlike an executor's thread, a daemon does not delay the end of the process.
        threading.Thread(target=read, name="key states", daemon=True).start()
        return future


def compute_file_states(
    matrix: SyncMatrix, key_states: Iterable[KeyState] | None, findings: Iterable[Finding]
) -> dict[str, FileStates]:
    """Return the states of each node's files by node ID, given the states of the keys and the open findings."""
    known_states: dict[tuple[str | None, str | None], set[State]] = defaultdict(set)
    unchecked_ids = set()
    for key in key_states or ():
        if key.state is State.MISSING:
            unchecked_ids.add(key.node)
        for source in key.data_sources:
            known_states[key.node, source].add(key.state)
    for finding in findings:
        if finding.kind in DIFFERING_FILE_KINDS:
            known_states[finding.node, finding.data_source].add(State.DRIFTED)
        elif finding.is_pending_without_keys:
            known_states[finding.node, finding.data_source].add(State.PENDING)

    def compute_states(node_id: str, source: str, status: SyncState | None) -> tuple[State, ...]:
        all_states = {*known_states.get((node_id, source), ()), _STATES_BY_STATUS.get(status)}
        states = tuple(state for state in FILE_STATES if state in all_states)
        if states or status is None:  # An override may be pending for a file that does not exist yet.
            return states
        return (State.UNKNOWN,) if key_states is None or node_id in unchecked_ids else (State.CURRENT,)

    return {
        row.node: tuple(compute_states(row.node, *file) for file in zip(matrix.data_sources, row.states, strict=True))
        for row in matrix.rows
    }


def list_deployments(key_states: Iterable[KeyState] | None, node_id: str | None = None) -> tuple[DeploymentState, ...]:
    """Return the states of deployment that the synced keys have, on all nodes or on one."""
    found = {key.deployment for key in key_states or () if key.state is State.SYNCED and node_id in {None, key.node}}
    return tuple(deployment for deployment in DeploymentState if deployment in found)


def count_states(items: Iterable[Iterable[State]]) -> dict[str, int]:
    """Return the number of files or nodes in each state, the most urgent first. Each counts for all of its states."""
    counts = Counter(state for states in items for state in states)
    return {state.value: counts[state] for state in FILE_STATES}
