"""Identify equivalent nodes, which have the same override states and the same plan.

Reading a node from ConfigDB is slow, and most nodes differ only in keys that are not overridden. The deployment tracker
therefore stores *input digests* for each node, which are hashes of all data that the node's overrides depend on. Nodes
with the same digests are equivalent.

While the digests are up to date (see ``count_validity``), a listing or a dry run reads one node from each group and
reuses its result for the whole group. That result is computed in the usual way each time, and is never cached.

This module performs no I/O.
"""

from collections.abc import Collection, Iterable

from configdb_sync.basics.common.interning import intern_value
from configdb_sync.basics.common.jsonvalues import Json, is_json_equal
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.keys import KeyIndex, get_value
from configdb_sync.core.overrides.model.ledger import CopiedValue, KeyDigest, compute_digest
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.render.derived_values import iter_results
from configdb_sync.core.overrides.render.node_data import Documents, NodeData
from configdb_sync.core.overrides.render.rendering import Rendering
from configdb_sync.core.overrides.tracking.states import InputDigest, KeyCheck, TrackedNode

_OPTION_KEYS = ((CONFIGURATION_KEY,), ("configuration_options",))
"""The top-level keys that together determine whether a service option is written."""


def digest_inputs(rendering: Rendering, tracked_keys: Iterable[KeyPath]) -> frozenset[InputDigest]:
    """Return digests of the data that a node's overrides depend on.

    The rendering must already be stored. If it is restricted to certain top-level keys, only those keys are covered.
    """
    data, ledger = rendering.data, rendering.data.ledger
    entries: tuple[Rule | KeyDigest | CopiedValue, ...]
    entries = (*rendering.rules, *ledger.synced, *ledger.copied)
    keys = _expand_option_keys(
        [*tracked_keys, *(entry.key for entry in entries), *(copy.input_key for copy in ledger.copied)]
    )
    # Use the digests from the last sync. The watcher's observations are stored in `TrackedNode.check`, and can be
    # discarded without the node being rendered again.
    synced = KeyIndex(data.synced_digests)
    may_equal_fuel = {
        key[0]
        for key, sources in rendering.targets.items()
        for source in sources
        if is_json_equal(get_value(data.values, (source, *key)), get_value(rendering.effective, (source, *key)))
    }
    digests = [
        InputDigest(key, _digest_key(data, key, sorted(synced.find_overlapping(key))), key[0] in may_equal_fuel)
        for key in keys
        if data.has_key(key[0])
    ]
    return frozenset(map(intern_value, [_digest_node(data), *digests]))


def has_input_digests(node: TrackedNode, rule_keys: Iterable[KeyPath]) -> bool:
    """Return whether enough digests are stored to decide if a node is equivalent to other nodes.

    A digest from ``digest_inputs`` is required for each key in ``rule_keys`` and for each key that is tracked on the
    node.
    """
    keys = _expand_option_keys(
        [*rule_keys, *(entry.key for entry in node.keys), *node.check.pending, *node.check.untracked]
    )
    return not node.check.is_missing and {(), *keys} <= {entry.key for entry in node.inputs}


def select_keys(node: TrackedNode, top_level_keys: Collection[str] | None) -> TrackedNode:
    """Return the part of a node's tracking data that decides whether it is equivalent to others in these keys."""
    if top_level_keys is None:
        return node
    names = {name for (name,) in _expand_option_keys([(name,) for name in top_level_keys])}
    check = node.check
    return TrackedNode(
        tuple(entry for entry in node.keys if entry.key[0] in names),
        check=KeyCheck(
            frozenset(key for key in check.pending if key[0] in names),
            frozenset(key for key in check.untracked if key[0] in names),
            check.seen,
            check.is_missing,
        ),
        inputs=frozenset(entry for entry in node.inputs if not entry.key or entry.key[0] in names),
    )


def _expand_option_keys(keys: Collection[KeyPath]) -> set[KeyPath]:
    plain_keys = {key for key in keys if key[0] != CONFIGURATION_KEY}
    return plain_keys if plain_keys.issuperset(keys) else plain_keys.union(_OPTION_KEYS)


def _digest_node(data: NodeData) -> InputDigest:
    gaps = [{**vars(gap), "keys": None if gap.keys is None else sorted(gap.keys)} for gap in data.gaps]
    ledger = data.ledger
    stale_values = [sorted(entries) for entries in (ledger.copied, ledger.changed_lists, ledger.plugin_copies)]
    return InputDigest(
        (), compute_digest([data.hierarchy, sorted(data.values), gaps, sorted(data.missing_types), stale_values])
    )


def _digest_key(data: NodeData, key: KeyPath, synced_entries: list[KeyDigest]) -> str:
    foreign = _follow_path(data.foreign, key[:1])
    digest = compute_digest([_follow_path(data.values, key), _follow_path(data.rendered, key), foreign, synced_entries])
    if hiding_values := [
        [block.data_source, *path, compute_digest(get_value(block.base_value, path[1:]))]
        for block in data.hiding_blocks
        for path, _ in iter_results(key, block.key)
    ]:
        digest = compute_digest([digest, hiding_values])
    return digest


def _follow_path(documents: Documents, key: KeyPath) -> dict[str, Json]:
    """Follow a key path in each document, and return the depth and the value that were reached, by data source.

    The value is omitted if it is a mapping that lacks the next segment, because its other keys are irrelevant.
    """
    found: dict[str, Json] = {}
    for source, document in documents.items():
        if key[0] in document:
            depth, value = 1, document[key[0]]
            while depth < len(key) and isinstance(value, dict) and key[depth] in value:
                depth, value = depth + 1, value[key[depth]]
            found[source] = [depth] if depth < len(key) and isinstance(value, dict) else [depth, value]
    return found
