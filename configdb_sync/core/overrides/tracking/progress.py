"""List and count the states of keys and overrides. This module does no I/O."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

import msgspec

from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.overrides.render.derived_values import omit_other_names
from configdb_sync.core.overrides.tracking.states import HELD, DeploymentState, KeyDeployment, NodeState, State

_STATE_ORDER = (State.DEPLOYED, State.SYNCED, State.PENDING, State.SHADOWED, HELD, State.BLOCKED, State.MISSING)


def format_progress(states: Collection[NodeState]) -> str:
    """Return an override's progress over its nodes, such as ``deployed on 12 of 14, pending on 2``."""
    counts = Counter(node_state.label for node_state in states)
    parts = [f"{state} on {counts[state]}" for state in _STATE_ORDER if counts[state]]
    if not parts:
        return "no node"
    parts[0] += f" of {len(states)}"
    deployments = Counter(node_state.deployment for node_state in states)
    if deployments[DeploymentState.UNKNOWN]:
        parts.append(DeploymentState.UNKNOWN)
    elif deployments[DeploymentState.RUNNING]:
        parts.append(DeploymentState.RUNNING)
    elif deployments[DeploymentState.WAITING] and not counts[State.DEPLOYED]:
        parts.insert(1, DeploymentState.WAITING)
    if maybe_shadowed_count := sum(node_state.may_be_shadowed for node_state in states):
        parts.append(f"may be shadowed on {maybe_shadowed_count}")
    return ", ".join(parts)


class KeyProgress(msgspec.Struct, frozen=True):
    """Numbers of overridden keys, counted once per node. Null means unknown.

    A synced key is in the node's file but not deployed. That includes a removed override until the node is deployed.
    """

    pending: int | None
    synced: int
    deployed: int | None

    def __bool__(self) -> bool:
        return bool(self.pending or self.synced or self.deployed)

    def __str__(self) -> str:
        counts = msgspec.structs.asdict(self).items()
        return ", ".join(f"{state} unknown" if count is None else f"{count} {state}" for state, count in counts)


@dataclass(frozen=True)
class DeploymentSummary:
    """The deployment state of an environment's overridden keys.

    Attributes:
        keys: The tracked keys by node ID, excluding keys that were pending at the last sync or watch cycle.
        progress: The numbers of pending, synced and deployed keys.
        unknown_reason: The reason why the states could not be refreshed, if any.
        unread_keys: The keys that are in no count, because Hiera does not read their files, by node ID.
    """

    keys: Mapping[str, Sequence[KeyDeployment]]
    progress: KeyProgress
    unknown_reason: str | None = None
    unread_keys: Mapping[str, Sequence[KeyDeployment]] = field(default_factory=dict)

    def iter_keys(self) -> Iterator[tuple[str, KeyDeployment]]:
        """Yield a ``(node ID, entry)`` pair for every tracked key."""
        return ((node_id, entry) for node_id, entries in self.keys.items() for entry in entries)

    def group_waiting(self) -> dict[KeyPath, dict[str, KeyDeployment]]:
        """Map each key that is known to need a deployment to its ``KeyDeployment`` entries, by node ID."""
        groups: dict[KeyPath, dict[str, KeyDeployment]] = defaultdict(dict)
        for node_id, entry in self.iter_keys():
            if entry.state is DeploymentState.WAITING:
                groups[entry.key][node_id] = entry
        return omit_other_names(groups)

    def list_waiting_names(self, omitted_names: Collection[str] = ()) -> list[str]:
        """Return the names of the keys that await ``deploy``. Removed overrides have the suffix "(reverted)"."""
        return [
            format_key(key) + (" (reverted)" if all(entry.is_removed for entry in entries.values()) else "")
            for key, entries in self.group_waiting().items()
            if format_key(key) not in omitted_names
        ]
