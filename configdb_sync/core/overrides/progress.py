"""List and count the states of keys and overrides (U29, U34). This module does no I/O."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

import msgspec

from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.overrides.ledger import KeyDigest
from configdb_sync.core.overrides.node_data import NodeData
from configdb_sync.core.overrides.rendering import NEW_KEY_SOURCE, Rendering, find_target_sources, get_blocks
from configdb_sync.core.overrides.rules import RuleSet
from configdb_sync.core.overrides.states import (
    DeploymentState,
    KeyDeployment,
    NodeState,
    State,
    compute_key_states,
    find_pending_sources,
)

_STATE_ORDER = (State.DEPLOYED, State.SYNCED, State.PENDING, State.SHADOWED, State.BLOCKED, State.MISSING)


def format_progress(states: Collection[NodeState]) -> str:
    """Return an override's progress over its nodes, such as ``deployed on 12 of 14, pending on 2``."""
    counts = Counter(node_state.state for node_state in states)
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
    if doubtful_count := sum(node_state.may_be_shadowed for node_state in states):
        parts.append(f"may be shadowed on {doubtful_count}")
    return ", ".join(parts)


class KeyState(NamedTuple):
    """The state of a key on a node.

    Attributes:
        data_sources: The files that hold its override or, if it is pending, those that wait for a sync.
        deployment: As in ``NodeState``.
        is_removed: The key's override was removed or has expired.
    """

    node: str
    key: KeyPath
    data_sources: Sequence[str]
    state: State
    deployment: DeploymentState | None = None
    is_removed: bool = False


def iter_key_states(
    rendering: Rendering, rule_set: RuleSet, deployments: Sequence[KeyDeployment]
) -> Iterator[KeyState]:
    """Yield the result of ``compute_key_states`` with the files that it concerns."""
    data = rendering.data
    for key, state in compute_key_states(rendering, deployments).items():
        if state.state is State.PENDING:
            sources: Sequence[str] = find_pending_sources(rendering, key)
        else:
            sources = rendering.targets.get(key) or _find_former_sources(data, rule_set, key)
        yield KeyState(data.node.id, key, sources, state.state, state.deployment, key not in rendering.targets)


def is_tracked(rendering: Rendering, deployments: Sequence[KeyDeployment], pending: Collection[KeyPath]) -> bool:
    """Return whether the tracked keys are exactly the rendered ones, apart from those that are ``pending``."""
    top_level_keys = rendering.data.keys
    tracked = {
        (entry.key, entry.digest)
        for entry in deployments
        if not entry.is_removed and (top_level_keys is None or entry.key[0] in top_level_keys)
    }
    return all(key in pending for key, _ in tracked ^ rendering.digests.items())


def _find_former_sources(data: NodeData, rule_set: RuleSet, key: KeyPath) -> list[str]:
    """Return the data sources that a key's last rule changed or, for a raw override, all that may have had it."""
    for rule in (*rule_set.rules, *rule_set.former_rules):
        if rule.key == key and rule.scope.matches(data.node):
            return find_target_sources(data, rule)
    return list(get_blocks(data.values, key[0])) or [NEW_KEY_SOURCE]


class KeyCheck(msgspec.Struct, frozen=True, omit_defaults=True):
    """What the last sync, watch or change found on a node. The metrics and the ``post`` stage count from this.

    Attributes:
        pending: The keys that were pending.
        untracked: The synced keys whose sync this master has not recorded.
        seen: Replaces ``Ledger.synced`` if the watch, which does not write to ConfigDB, saw something else.
        is_missing: The last full sync did not find the node, so none of its keys count.
        is_removed: Nailgun no longer lists the node, so only overrides that name it are still listed for it.
    """

    pending: frozenset[KeyPath] = frozenset()
    untracked: frozenset[KeyPath] = frozenset()
    seen: frozenset[KeyDigest] | None = None
    is_missing: bool = False
    is_removed: bool = False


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
    """An environment's tracked keys by node ID. ``unknown_reason`` says why they could not be brought up to date.

    ``keys`` omits those that were pending at the last sync or watch, but ``progress`` counts them.
    """

    keys: Mapping[str, Sequence[KeyDeployment]]
    progress: KeyProgress
    unknown_reason: str | None = None

    def iter_keys(self) -> Iterator[tuple[str, KeyDeployment]]:
        """Yield each node's ID with each of its keys."""
        return ((node_id, entry) for node_id, entries in self.keys.items() for entry in entries)

    def group_waiting(self) -> dict[KeyPath, dict[str, KeyDeployment]]:
        """Return the keys that are known to wait for a deployment, each with its entries by node ID."""
        groups: dict[KeyPath, dict[str, KeyDeployment]] = defaultdict(dict)
        for node_id, entry in self.iter_keys():
            if entry.state is DeploymentState.WAITING:
                groups[entry.key][node_id] = entry
        return dict(sorted(groups.items()))

    def list_waiting_names(self) -> list[str]:
        """Return the names of the waiting keys, with "(reverted)" if no node has an override of them."""
        return [
            format_key(key) + (" (reverted)" if all(entry.is_removed for entry in entries.values()) else "")
            for key, entries in self.group_waiting().items()
        ]
