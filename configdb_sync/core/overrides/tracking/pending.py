"""Determine whether a key is pending, which means that it still has to be synced.

``find_pending_sources`` is the only function that determines this. It compares the effective data with digests of the
last known file contents. A sync or the ``watch`` command computes these digests with ``digest_files``.

This module performs no I/O and does not read the clock.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace

from configdb_sync.basics.common.interning import intern_value
from configdb_sync.basics.common.jsonvalues import find_changed_paths, is_json_equal
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.keys import get_value, is_prefix, overlaps_any
from configdb_sync.core.overrides.model.ledger import KeyDigest, compute_digest
from configdb_sync.core.overrides.model.rule_set import NO_RULES, RuleSet
from configdb_sync.core.overrides.render.node_data import Documents, NodeData
from configdb_sync.core.overrides.render.rendering import (
    NEW_KEY_SOURCE,
    Rendering,
    find_target_sources,
    get_blocks,
    render,
)
from configdb_sync.core.overrides.tracking.states import (
    NOT_WRITTEN,
    DeploymentState,
    ExpiryForecast,
    KeyDeployment,
    KeySources,
    KeyState,
    NodeState,
    State,
)

_PENDING = NodeState(State.PENDING)
_MAX_FORECASTS = 3
"""The limit per top-level key. Each forecast costs a rendering, and the sync after an expiry computes the next ones."""


_SYNCED_STATES = {deployment: NodeState(State.SYNCED, deployment=deployment) for deployment in DeploymentState} | {
    DeploymentState.DEPLOYED: NodeState(State.DEPLOYED),
}


def find_pending_sources(rendering: Rendering, key: KeyPath) -> list[str]:
    """Return the data sources whose files are not known to contain a key's effective value.

    The node's values in ConfigDB are not used as evidence of the file contents, because they may have come from Nailgun
    or another tool.
    """
    seen = rendering.synced_index.find_containing(key)
    sources = {*rendering.targets.get(key, ()), *rendering.expired_targets.get(key, ())}
    sources.update(entry.data_source for entry in seen if entry.key == key)
    # The key may have been synced as part of a larger override, such as a mapping that has since been split.
    confirmed_sources = {
        entry.data_source for entry in seen if entry == _digest_key(rendering.effective, entry.key, entry.data_source)
    }
    return [
        source
        for source in sorted(sources)
        if source not in confirmed_sources
        # ConfigDB must also return the value. On tuning-box, a PUT by another tool deletes the rendered blocks.
        or not is_json_equal(
            get_value(rendering.stored, (source, *key)), get_value(rendering.effective, (source, *key))
        )
    ]


def _list_keys(rendering: Rendering) -> set[KeyPath]:
    """Return the keys that are overridden, or whose former override may still be in the files or in ConfigDB."""
    return {*rendering.targets, *rendering.expired_targets, *(entry.key for entry in rendering.data.ledger.synced)}


def list_pending_keys(rendering: Rendering) -> frozenset[KeyPath]:
    """Return the keys whose overrides still have to be written to, or removed from, a node's files."""
    return frozenset(key for key, state in compute_key_states(rendering).items() if state is _PENDING)


def locate_pending_keys(rendering: Rendering, keys: Iterable[KeyPath]) -> KeySources:
    """Pair each of the pending ``keys`` with the data sources whose files need a sync."""
    return frozenset((key, source) for key in keys for source in find_pending_sources(rendering, key))


def forecast_expiries(rendering: Rendering) -> frozenset[ExpiryForecast]:
    """Return the keys that will be pending after a node's next rules expire, if nothing else changes.

    The status uses the result to notice an expiry without reading ConfigDB.
    """
    forecasts = set()
    held_keys = {key[0] for key in rendering.held.causes}
    for top_level_key, rules in rendering.applied.items():
        if top_level_key in held_keys:
            continue  # The copies in a hold do not expire.
        expiry_times = sorted({rule.expires_at for rule in rules if rule.expires_at})
        for time in expiry_times[:_MAX_FORECASTS]:
            later = render(rendering.data, replace(NO_RULES, rules=tuple(rules)), time)
            pending = locate_pending_keys(later, (key for key in _list_keys(later) if key[0] == top_level_key))
            forecasts.add(ExpiryForecast(time, top_level_key, pending))
    return intern_value(frozenset(forecasts))


def digest_files(rendering: Rendering, files: Documents, unread_sources: Collection[str] = ()) -> frozenset[KeyDigest]:
    """Return digests of the values that a node's files contain for the overridden keys.

    A removed override is included until its value is gone from the files.

    ``files`` contains the file contents by data source, and ``unread_sources`` lists the data sources whose files were
    not read. All other files are assumed not to exist.
    """
    overridden = {(key, source) for key, sources in rendering.targets.items() for source in sources}
    digests = set()
    for key, source in overridden.union((entry.key, entry.data_source) for entry in rendering.data.ledger.synced):
        entry = KeyDigest(key, source, NOT_WRITTEN) if source in unread_sources else _digest_key(files, key, source)
        if (key, source) in overridden or entry != _digest_key(rendering.effective, key, source):
            digests.add(entry)
    return frozenset(digests)


def _digest_key(documents: Documents, key: KeyPath, source: str) -> KeyDigest:
    return KeyDigest(key, source, compute_digest(get_value(documents, (source, *key))))


def is_split(rendering: Rendering, key: KeyPath) -> bool:
    """Return whether a mapping's override was replaced by overrides of its leaves, which change no file."""
    if key in rendering.digests or all(entry.key != key for entry in rendering.data.synced_digests):
        return False
    return any(is_prefix(key, leaf) for leaf in rendering.digests) and not find_pending_sources(rendering, key)


def is_unread(rendering: Rendering, key: KeyPath) -> bool:
    """Return whether a key is overridden only in files that the node's Hiera does not read."""
    return key in rendering.targets and rendering.data.explain_unread(rendering.targets[key]) is not None


def compute_key_state(rendering: Rendering, key: KeyPath, entry: KeyDeployment | None) -> NodeState:
    """Return the state of a key on a node: pending, synced, deployed or, if Hiera does not read its files, shadowed."""
    if find_pending_sources(rendering, key):
        return _PENDING
    if is_unread(rendering, key):
        return NodeState(State.SHADOWED)
    if entry is None or entry.digest != rendering.digests.get(key):
        return _SYNCED_STATES[DeploymentState.UNKNOWN]
    return _SYNCED_STATES[entry.state]


def compute_key_states(rendering: Rendering, deployments: Collection[KeyDeployment] = ()) -> dict[KeyPath, NodeState]:
    """Return the state of each overridden key, including removed overrides that may still be in use.

    A removed override is in the pending state while the files still contain its value. After that, it is in the synced
    state until the node is deployed.
    """
    deployments = [
        entry for entry in deployments if entry.has_other_version_in_use or not is_split(rendering, entry.key)
    ]
    undeployed = {entry.key: _SYNCED_STATES[entry.state] for entry in deployments if entry.state.is_outstanding}
    # If Fuel had already wiped an override when it was removed, no file shows that the services still use its value.
    unsynced_removals = (entry for entry in deployments if entry.data_sources and entry.key not in rendering.targets)
    undeployed = {entry.key: _SYNCED_STATES[DeploymentState.UNKNOWN] for entry in unsynced_removals} | undeployed
    states, entries = {}, {entry.key: entry for entry in deployments}
    for key in sorted({*_list_keys(rendering), *undeployed}):
        state = compute_key_state(rendering, key, entries.get(key))
        if key in rendering.targets or state is _PENDING:
            states[key] = state
        elif key in undeployed:
            states[key] = undeployed[key]
    return states


def iter_key_states(
    rendering: Rendering, rule_set: RuleSet, deployments: Sequence[KeyDeployment]
) -> Iterator[KeyState]:
    """Yield each key's state from ``compute_key_states``, together with the affected data sources."""
    data = rendering.data
    states = compute_key_states(rendering, deployments)
    for key, state in states.items():
        if state.state is State.PENDING:
            sources: Sequence[str] = find_pending_sources(rendering, key)
        else:
            sources = rendering.targets.get(key) or _find_former_sources(data, rule_set, key)
        yield KeyState(data.node.id, key, sources, state.state, state.deployment, key not in rendering.targets)
    # After an interrupted change, ConfigDB may still serve a value that no rule and no file has.
    for source in filter(rendering.is_changed, data.values) if rule_set.unfinished else ():
        for key in find_changed_paths(rendering.stored.get(source, {}), rendering.effective.get(source, {})):
            if not overlaps_any(key, states):
                yield KeyState(data.node.id, key, [source], State.PENDING, None, is_removed=True)


def _find_former_sources(data: NodeData, rule_set: RuleSet, key: KeyPath) -> list[str]:
    """Return the data sources that a removed override applied to.

    If no rule is found for the key, return every data source that may have contained it.
    """
    for rule in (*rule_set.leaves, *rule_set.former_rules):
        if rule.key == key and rule.scope.matches(data.node):
            return find_target_sources(data, rule)
    return list(get_blocks(data.values, key[0])) or [NEW_KEY_SOURCE]
