"""Summarize the progress of overrides: pending, synced or deployed (U34). This module does no I/O."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass

import msgspec

from configdb_sync.hiera.keys import KeyPath, format_key
from configdb_sync.overrides.states import DeploymentState, KeyDeployment, NodeState, State

_STATE_ORDER = (State.DEPLOYED, State.SYNCED, State.PENDING, State.SHADOWED, State.BLOCKED, State.MISSING)


def format_progress(states: Collection[NodeState]) -> str:
    """Return an override's progress over its nodes, such as ``deployed on 12 of 14, pending on 2``."""
    counts = Counter(node_state.state for node_state in states)
    parts = [f"{state} on {counts[state]}" for state in _STATE_ORDER if counts[state]]
    if not parts:
        return "no node"
    parts[0] += f" of {len(states)}"
    reasons = {node_state.deployment for node_state in states if node_state.deployment}
    if DeploymentState.UNKNOWN in reasons:
        parts.append(DeploymentState.UNKNOWN)
    elif reasons == {DeploymentState.NO_READER}:
        parts.insert(1 + bool(counts[State.DEPLOYED]), DeploymentState.NO_READER)
    elif reasons and not counts[State.DEPLOYED]:
        parts.insert(1, DeploymentState.WAITING)
    if doubtful_count := sum(node_state.may_be_shadowed for node_state in states):
        parts.append(f"may be shadowed on {doubtful_count}")
    return ", ".join(parts)


class KeyProgress(msgspec.Struct, frozen=True):
    """Numbers of overridden keys, counted once per node. Null means unknown.

    A synced key is in the node's file but not deployed. That includes a removed override until its readers have run.
    """

    pending: int | None
    synced: int
    deployed: int | None

    def __str__(self) -> str:
        counts = msgspec.structs.asdict(self).items()
        return ", ".join(f"{state} unknown" if count is None else f"{count} {state}" for state, count in counts)


@dataclass(frozen=True)
class DeploymentSummary:
    """An environment's tracked keys by node ID. ``unknown_reason`` says why they could not be brought up to date."""

    keys: Mapping[str, Sequence[KeyDeployment]]
    unknown_reason: str | None = None

    def iter_keys(self) -> Iterator[tuple[str, KeyDeployment]]:
        """Yield each node's ID with each of its keys."""
        return ((node_id, entry) for node_id, entries in self.keys.items() for entry in entries)

    def group_waiting(self) -> dict[KeyPath, dict[str, KeyDeployment]]:
        """Return the keys that are known to wait for a reader, each with its entries by node ID."""
        groups: dict[KeyPath, dict[str, KeyDeployment]] = defaultdict(dict)
        for node_id, entry in self.iter_keys():
            if entry.state is DeploymentState.WAITING:
                groups[entry.key][node_id] = entry
        return dict(sorted(groups.items()))

    def list_waiting_names(self) -> list[str]:
        """Return the names of the waiting keys, with "(removed)" if no node has the override any more."""
        return [
            format_key(key) + (" (removed)" if all(entry.is_removed for entry in entries.values()) else "")
            for key, entries in self.group_waiting().items()
        ]

    def count(self, pending: Collection[tuple[str, KeyPath]] | None) -> KeyProgress:
        """Count the keys. ``pending`` has the node IDs and keys that a sync has yet to write, or is None if unknown."""
        entries = [entry for node_id, entry in self.iter_keys() if (node_id, entry.key) not in (pending or ())]
        counts = Counter(entry.state for entry in entries if not entry.is_removed or entry.remaining)
        is_known = self.unknown_reason is None and all(entry.is_known for entry in entries)
        return KeyProgress(
            pending=None if pending is None else len(pending),
            synced=counts.total() - counts[DeploymentState.DEPLOYED],
            deployed=counts[DeploymentState.DEPLOYED] if is_known else None,
        )
