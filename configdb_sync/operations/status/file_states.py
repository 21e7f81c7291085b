"""Compute the state of each file from its last sync, the open findings and the states of its overridden keys."""

import logging
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from functools import partial

from configdb_sync.basics.common.threads import start_thread
from configdb_sync.configdb.client.model import OverrideSummary
from configdb_sync.core.overrides.tracking.states import DeploymentState, KeyState, State
from configdb_sync.errors import ConfigDBSyncError, NotFoundError
from configdb_sync.infrastructure.store.runs import RUNNING
from configdb_sync.infrastructure.store.sync_states import SyncMatrix, SyncState
from configdb_sync.infrastructure.store.tracked_nodes import TrackedNodeStore
from configdb_sync.operations.findings.model import DIFFERING_FILE_KINDS, Finding, FindingKind
lazy from configdb_sync.operations.status.reader import StatusReader

_LOG = logging.getLogger(__name__)
MAX_AWAITED_NODES = 50
"""Above this number of nodes, a status request does not wait until the documents of all nodes have been read."""
_BACKGROUND_WAIT_SECONDS = 0.5
_UNLISTED_CACHE_SECONDS = 300
"""How long key states are cached if the server cannot list overrides. A new raw override may take this long to show."""
_STATES_BY_RESULT: dict[SyncState | None, State] = {SyncState.FAILED: State.FAILED, SyncState.SYNCING: State.SYNCING}
STATES_BY_FINDING = {
    FindingKind.WITHHELD: State.WITHHELD,
    FindingKind.UNKNOWN_ORIGIN: State.WITHHELD,
    FindingKind.DRIFT: State.DRIFTED,
    FindingKind.PENDING: State.PENDING,
    FindingKind.OVERRIDE_EXPIRED: State.PENDING,
    FindingKind.NOT_DEPLOYED: State.SYNCED,
}
"""The state of the file that a finding reports."""
FILE_STATES = {
    State.FAILED: "A sync or the watcher could not process a file.",
    State.WITHHELD: "A file is not synced until you choose which version to keep.",
    State.SYNCING: "A sync is in progress.",
    State.PENDING: "A file is waiting for a sync.",
    State.DRIFTED: "A file was changed on the node.",
    State.SYNCED: "An override is synced, but may not be deployed yet.",
    State.UNKNOWN: "The node or its overrides could not be checked.",
    State.CURRENT: "No known changes are waiting for a sync or a deployment.",
}
"""The states that a file can be in and their meanings, the most urgent first."""
FileStates = tuple[tuple[State, ...], ...]
"""The states of a node's files, with one tuple per matrix column. A tuple is empty if the node has no such file."""


@dataclass(frozen=True)
class OverrideProgress:
    """An environment's overrides and the states of the overridden keys.

    Attributes:
        summaries: The non-empty override documents.
        key_states: The state of each overridden key on each node, or None if the states are unknown.
        cache_version: A value that changes whenever the other attributes may have changed.
    """

    summaries: Sequence[OverrideSummary] = ()
    key_states: Sequence[KeyState] | None = None
    cache_version: object = None


def read_progress(reader: StatusReader, matrix: SyncMatrix, matrix_version: object, *, wait: bool) -> OverrideProgress:
    """Return the overrides and key states. The states are unknown during a sync or if ConfigDB is unavailable.

    This requires reading many documents, so the result is cached until the environment changes. Unless ``wait`` is
    true, a large environment is read in the background, and its states are reported as unknown until they are ready.
    """
    environment_id, cache = matrix.environment, reader.history.progress_cache
    is_large = len(matrix.rows) > MAX_AWAITED_NODES
    try:
        summaries = reader.documents.list_override_documents(environment_id)
        if matrix.latest_run is not None and matrix.latest_run.outcome == RUNNING:
            return OverrideProgress(summaries or (), None, summaries or ())
        rule_set = reader.documents.read_rules(environment_id)
        now = reader.history.clock.now()
        cache_version = (
            matrix_version,
            reader.history.clock.monotonic() // _UNLISTED_CACHE_SECONDS if summaries is None else summaries,
            reader.documents.load_inventory(environment_id),
            rule_set.revision,
            rule_set.holds,
            TrackedNodeStore(reader.history.database, environment_id).read_stamp(),
            [rule.is_expired(now) for rule in rule_set.rules],
        )
        key = ("key_states", environment_id)
        read_states = partial(reader.documents.list_key_states, environment_id)
        future = cache.get_or_compute(key, cache_version, lambda: start_thread(read_states))
        try:
            key_states = future.result(_BACKGROUND_WAIT_SECONDS if is_large and not wait else None)
        except TimeoutError:
            key_states = None
        except Exception:
            cache.discard(key)
            raise
        return OverrideProgress(summaries or (), key_states, (cache_version, key_states is None))
    except NotFoundError:
        return OverrideProgress(key_states=(), cache_version=())  # ConfigDB does not have the environment.
    except ConfigDBSyncError as error:
        _LOG.debug("environment %d: cannot read the overrides: %s", environment_id, error)
        return OverrideProgress()


def compute_file_states(
    matrix: SyncMatrix,
    key_states: Iterable[KeyState] | None,
    findings: Iterable[Finding],
    unchecked_ids: Collection[str] = (),
) -> dict[str, FileStates]:
    """Return the states of each node's files by node ID, given the states of the keys and the open findings.

    The files of the nodes in ``unchecked_ids`` are unknown, in addition to their other states.
    """
    known_states: dict[tuple[str | None, str | None], set[State]] = defaultdict(set)
    unknown_ids: set[str] = set()
    for key in key_states or ():
        if key.state is State.MISSING:
            unknown_ids.add(key.node)
        for source in key.data_sources:
            known_states[key.node, source].add(key.state)
    for finding in findings:
        # Unlike their findings, the key states change as soon as an override is set, synced or deployed.
        if finding.kind in DIFFERING_FILE_KINDS or finding.is_pending_without_keys:
            known_states[finding.node, finding.data_source].add(STATES_BY_FINDING[finding.kind])

    def compute_states(node_id: str, source: str, status: SyncState | None) -> tuple[State, ...]:
        all_states = {*known_states.get((node_id, source), ()), _STATES_BY_RESULT.get(status)}
        if status is not None and node_id in unchecked_ids:
            all_states.add(State.UNKNOWN)
        states = tuple(state for state in FILE_STATES if state in all_states)
        if states or status is None:  # An override may be pending for a file that does not exist yet.
            return states
        return (State.UNKNOWN,) if key_states is None or node_id in unknown_ids else (State.CURRENT,)

    return {
        row.node: tuple(compute_states(row.node, *file) for file in zip(matrix.data_sources, row.states, strict=True))
        for row in matrix.rows
    }


def list_deployments(key_states: Iterable[KeyState] | None, node_id: str | None = None) -> tuple[DeploymentState, ...]:
    """Return the deployment states, such as "being deployed", that occur among the synced keys.

    Each state is listed once. If ``node_id`` is given, only that node's keys are considered.
    """
    found = {key.deployment for key in key_states or () if key.state is State.SYNCED and node_id in {None, key.node}}
    return tuple(deployment for deployment in DeploymentState if deployment in found)


def count_states(items: Iterable[Iterable[State]]) -> dict[str, int]:
    """Count the files or nodes in each state, most urgent state first. An item can count toward several states."""
    counts = Counter(state for states in items for state in states)
    return {state.value: counts[state] for state in FILE_STATES}
