"""The state of each file of each node: its last sync, the watch's findings, and the progress of its overrides (U34)."""

from __future__ import annotations

import logging
import threading
from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from concurrent.futures import Future
from dataclasses import dataclass

from configdb_sync.common.clock import Clock
from configdb_sync.configdb.model import OverrideSummary
from configdb_sync.errors import ConfigDBSyncError, NotFoundError, UnsupportedError
from configdb_sync.overrides.outstanding import OutstandingKey
from configdb_sync.overrides.states import State
from configdb_sync.overrides.storage import OverrideStorage
from configdb_sync.status.documents import DocumentReader
from configdb_sync.status.history import StatusHistory
from configdb_sync.status.representations import FileProgress, FileStates
from configdb_sync.store.runs import RUNNING
from configdb_sync.store.sync_states import SyncMatrix, SyncState
from configdb_sync.store.tracked_nodes import TrackedNodeStore

_LOG = logging.getLogger(__name__)
MAX_AWAITED_NODES = 50
"""In a larger environment, a request does not wait for the documents of all nodes."""
_BACKGROUND_WAIT_SECONDS = 0.5
_SUMMARY_CACHE_SECONDS = 10
_UNLISTED_CACHE_SECONDS = 300
"""How long a raw override may go unnoticed on a server that cannot list its overrides."""
_STATES_BY_STATUS = {SyncState.ERROR: FileProgress.FAILED, SyncState.BUILD: FileProgress.SYNCING}


@dataclass(frozen=True)
class OverrideProgress:
    """The non-empty override documents of an environment, and its outstanding keys, which are None if unknown.

    ``stamp`` changes whenever either may have changed.
    """

    summaries: Sequence[OverrideSummary] = ()
    outstanding: Sequence[OutstandingKey] | None = None
    stamp: object = None


@dataclass(frozen=True)
class ProgressReader:
    """Finds an environment's outstanding keys. That reads many documents, so it is repeated only after a change.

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
                TrackedNodeStore(self.history.database, environment_id).read_stamp(),
                [rule.is_expired(self.history.clock.now()) for rule in rule_set.rules],
            )
            key = ("outstanding", environment_id)
            future = cache.get_or_compute(key, stamp, lambda: self._start_reading(environment_id))
            try:
                outstanding = future.result(_BACKGROUND_WAIT_SECONDS if is_large and not self.always_wait else None)
            except TimeoutError:
                outstanding = None
            except Exception:
                cache.discard(key)
                raise
            return OverrideProgress(summaries or (), outstanding, (stamp, outstanding is None))
        except NotFoundError:
            return OverrideProgress(outstanding=(), stamp=())  # ConfigDB does not have the environment.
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

    def _start_reading(self, environment_id: int) -> Future[Sequence[OutstandingKey]]:
        future: Future[Sequence[OutstandingKey]] = Future()

        def read() -> None:
            try:
                future.set_result(self.documents.list_outstanding(environment_id))
            except Exception as error:
                future.set_exception(error)

        # Unlike an executor's thread, a daemon does not delay the end of the process.
        threading.Thread(target=read, name="outstanding keys", daemon=True).start()
        return future


def compute_file_states(
    matrix: SyncMatrix,
    outstanding: Iterable[OutstandingKey] | None,
    drifted_files: Collection[tuple[str, str]],
    unreadable_ids: Collection[str],
) -> dict[str, FileStates]:
    """Return the states of each node's files by node ID. ``drifted_files`` has pairs of node ID and data source.

    The watch reports a pending override as drift too, so "pending" takes precedence. ``unreadable_ids`` are the nodes
    that it could not check.
    """
    override_states: dict[tuple[str, str], FileProgress] = {}
    unchecked_ids = set(unreadable_ids)
    for key in outstanding or ():
        if key.state is State.MISSING:
            unchecked_ids.add(key.node)
        for file in ((key.node, source) for source in key.data_sources):
            if key.state is State.PENDING:
                override_states[file] = FileProgress.PENDING
            else:
                override_states.setdefault(file, FileProgress.SYNCED)
    known_states = override_states | {
        file: FileProgress.DRIFTED for file in drifted_files if override_states.get(file) is not FileProgress.PENDING
    }

    def compute_state(node_id: str, source: str, status: SyncState | None) -> FileProgress | None:
        if status in _STATES_BY_STATUS:
            return _STATES_BY_STATUS[status]
        default_state = (
            FileProgress.UNKNOWN if outstanding is None or node_id in unchecked_ids else FileProgress.CURRENT
        )
        # An override may be pending for a file that does not exist yet.
        return known_states.get((node_id, source), None if status is None else default_state)

    return {
        row.node: tuple(compute_state(row.node, *file) for file in zip(matrix.data_sources, row.states, strict=True))
        for row in matrix.rows
    }


def count_file_states(rows: Iterable[FileStates]) -> dict[str, int]:
    """Return the number of files in each state, the most urgent first."""
    counts = Counter(state for states in rows for state in states)
    return {state.value: counts[state] for state in FileProgress}
