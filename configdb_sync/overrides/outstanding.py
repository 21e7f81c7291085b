"""The keys of a node whose overrides still need a sync or a deployment, with the files that hold them (U34). No I/O."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from configdb_sync.hiera.keys import KeyPath
from configdb_sync.overrides.node_data import NodeData
from configdb_sync.overrides.rendering import NEW_KEY_SOURCE, Rendering, find_target_sources, get_blocks
from configdb_sync.overrides.rules import RuleSet
from configdb_sync.overrides.states import (
    DeploymentState,
    KeyDeployment,
    State,
    compute_key_state,
    compute_removed_states,
)


class OutstandingKey(NamedTuple):
    """A key that is pending on a node, synced but not known to be deployed, or meant for a missing node.

    Attributes:
        deployment: For a synced key, why it does not count as deployed.
        is_removed: The key's override was removed or has expired.
    """

    node: str
    key: KeyPath
    data_sources: Sequence[str]
    state: State
    deployment: DeploymentState | None = None
    is_removed: bool = False


def iter_outstanding_keys(
    rendering: Rendering, rule_set: RuleSet, deployments: Sequence[KeyDeployment]
) -> Iterator[OutstandingKey]:
    """Yield a node's outstanding keys. ``deployments`` are its tracked keys."""
    data = rendering.data
    # A shadowed override changes its file too, and some lookups may see it.
    targets: list[tuple[KeyPath, Sequence[str]]] = [
        *((rule.key, find_target_sources(data, rule)) for rule in rendering.rules if rule not in rendering.blocked),
        *((raw.key, [raw.address.data_source]) for raw in data.raw if raw.hidden_by is None),
    ]
    for key, sources in targets:
        state = compute_key_state(rendering, key, deployments)
        if state.state is State.PENDING or (state.deployment and state.deployment.is_outstanding):
            yield OutstandingKey(data.node.id, key, sources, state.state, state.deployment)

    for key, state in compute_removed_states(rendering, deployments).items():
        sources = _find_former_sources(data, rule_set, key)
        yield OutstandingKey(data.node.id, key, sources, state.state, state.deployment, is_removed=True)


def _find_former_sources(data: NodeData, rule_set: RuleSet, key: KeyPath) -> list[str]:
    """Return the data sources that a key's last rule changed or, for a raw override, all that may have had it."""
    past_rules = (rule for change in reversed(rule_set.history) for rule in change.removed)
    for rule in (*rule_set.rules, *past_rules):
        if rule.key == key and rule.scope.matches(data.node):
            return find_target_sources(data, rule)
    return list(get_blocks(data.values, key[0])) or [NEW_KEY_SOURCE]
