"""Count the pending, synced and deployed keys, and recompute the stored counts if they are outdated."""

from collections import Counter
from collections.abc import Callable, Sequence
from datetime import datetime
from typing import Protocol

from configdb_sync.basics.common.optional_steps import OptionalSteps, Step
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.core.inventory.nodes import Inventory
from configdb_sync.core.overrides.render.rendering import Rendering
from configdb_sync.core.overrides.tracking.count_validity import CountValidity
from configdb_sync.core.overrides.tracking.equivalent_nodes import digest_inputs
from configdb_sync.core.overrides.tracking.pending import forecast_expiries
from configdb_sync.core.overrides.tracking.progress import DeploymentSummary, KeyProgress
from configdb_sync.core.overrides.tracking.recorders import log_tracking_errors
from configdb_sync.core.overrides.tracking.states import DeploymentState, ExpiryForecast, InputDigest, KeyState, State
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker


class StateReader(Protocol):
    """The part of ``OverrideView`` that computes the states from ConfigDB."""

    @property
    def inventory(self) -> Inventory:
        """The environment's nodes."""

    @property
    def now(self) -> datetime:
        """The time that decides which rules have expired."""

    def list_key_states(self, *, on_rendering: Callable[[Rendering], None]) -> Sequence[KeyState]:
        """Return the state of each key that is or was overridden, on all nodes."""


def count_keys(
    tracker: DeploymentTracker,
    summary: DeploymentSummary,
    client: ConfigDBClient,
    now: datetime,
    open_reader: Callable[[], StateReader],
) -> KeyProgress:
    """Return the numbers of pending, synced and deployed keys in an environment. Raises ``ConfigDBSyncError``.

    ``summary`` must come from a tracker refresh that has just finished. If the stored counts are outdated, they are
    recomputed and saved for the next caller.
    """
    if tracker.is_current(client, now):
        return summary.progress

    # Read the versions of ConfigDB and the tracker before reading the nodes, to detect concurrent writes.
    revision, tracker_version = client.get_revision(tracker.environment_id), tracker.store.read_stamp()
    reader = open_reader()
    states, inputs, expiries = _compute_states(tracker, reader)
    counts = Counter(entry.state for entry in states)
    is_unknown = summary.unknown_reason or any(entry.deployment is DeploymentState.UNKNOWN for entry in states)
    progress = KeyProgress(counts[State.PENDING], counts[State.SYNCED], None if is_unknown else counts[State.DEPLOYED])

    # No lock is held, so a sync may have stored newer states meanwhile.
    if tracker.store.read_stamp() == tracker_version:
        with log_tracking_errors():
            tracker.record_states(states, reader.inventory.missing_ids, reader.now)
            tracker.record_inputs(inputs)
            tracker.record_expiries(expiries)
            if revision is not None and tracker.summarize(summary.unknown_reason).progress == progress:
                CountValidity(tracker.store, client).save(revision, reader.now)
    return progress


def _compute_states(
    tracker: DeploymentTracker, reader: StateReader
) -> tuple[Sequence[KeyState], dict[str, frozenset[InputDigest]], dict[str, frozenset[ExpiryForecast]]]:
    """Return all states, and the input digests and expiry forecasts by node ID.

    Unread nodes have neither, except that missing nodes keep their forecasts.
    """
    tracked, missing_ids, optional_steps = tracker.list_keys(), reader.inventory.missing_ids, OptionalSteps()
    inputs: dict[str, frozenset[InputDigest]] = dict.fromkeys(tracker.store.load(), frozenset())
    expiries: dict[str, frozenset[ExpiryForecast]] = dict.fromkeys(inputs.keys() - missing_ids, frozenset())

    def note_inputs(rendering: Rendering) -> None:
        node_id = rendering.data.node.id
        with optional_steps.guard(Step.COUNTS):
            inputs[node_id] = digest_inputs(rendering, (entry.key for entry in tracked.get(node_id, ())))
            expiries[node_id] = forecast_expiries(rendering)

    return reader.list_key_states(on_rendering=note_inputs), inputs, expiries
