"""Tell which nodes must have the same states and the same plan, without reading them (U29, U34). No I/O.

Reading a node from ConfigDB is slow, and most nodes differ only in keys that nobody overrides. So whoever renders a
node for the tracker also stores digests of all that its overrides depend on. While the ``count_validity`` is current, a
list or a dry run reads one node of each group with the same digests, and lets it stand in for the others. Only digests
are stored, so every result still comes from the one full computation.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

from configdb_sync.basics.common.interning import intern_value
from configdb_sync.basics.common.jsonvalues import Json, is_json_equal
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.keys import get_value, is_overlapping
from configdb_sync.core.overrides.ledger import CopiedValue, KeyDigest, compute_digest
from configdb_sync.core.overrides.node_data import Documents, NodeData, RawOverride
from configdb_sync.core.overrides.rendering import Rendering
from configdb_sync.core.overrides.rules import Rule
from configdb_sync.core.overrides.tracking.states import InputDigest, TrackedNode

_OPTION_KEYS = ((CONFIGURATION_KEY,), ("configuration_options",))
"""Whether a service option is written depends on all of these keys."""


def digest_inputs(rendering: Rendering, tracked_keys: Iterable[KeyPath]) -> frozenset[InputDigest]:
    """Return the digests of a node whose rendering is stored, for the top-level keys to which it is restricted."""
    data, ledger = rendering.data, rendering.data.ledger
    entries: tuple[Rule | RawOverride | KeyDigest | CopiedValue, ...]
    entries = (*rendering.rules, *data.raw, *ledger.synced, *ledger.copied)
    keys = _widen([*tracked_keys, *(entry.key for entry in entries), *(copy.input_key for copy in ledger.copied)])
    digests = [_digest_key(rendering, key) for key in keys if data.keys is None or key[0] in data.keys]
    return frozenset(map(intern_value, [_digest_node(data), *digests]))


def is_described(node: TrackedNode, rule_keys: Iterable[KeyPath]) -> bool:
    """Return whether a node has a digest for each key of its rules, and for each that is or was overridden."""
    keys = _widen([*rule_keys, *(entry.key for entry in node.keys), *node.check.pending, *node.check.untracked])
    return not node.check.is_missing and {(), *keys} <= {entry.key for entry in node.inputs}


def _widen(keys: Collection[KeyPath]) -> set[KeyPath]:
    plain_keys = {key for key in keys if key[0] != CONFIGURATION_KEY}
    return plain_keys if plain_keys.issuperset(keys) else plain_keys.union(_OPTION_KEYS)


def _digest_node(data: NodeData) -> InputDigest:
    gaps = [
        [gap.description, gap.position, gap.keys and sorted(gap.keys), gap.unread_file, gap.data_source]
        for gap in data.gaps
    ]
    ledger = data.ledger
    stale_values = [sorted(entries) for entries in (ledger.copied, ledger.changed_lists, ledger.plugin_copies)]
    return InputDigest(
        (), compute_digest([data.hierarchy, sorted(data.values), gaps, sorted(data.missing_types), stale_values])
    )


def _digest_key(rendering: Rendering, key: KeyPath) -> InputDigest:
    data = rendering.data
    raw = [[entry.address, entry.hidden_by, entry.value] for entry in data.raw if entry.address.key == key[0]]
    # What the watch has seen is in the node's check, and may be withdrawn without another rendering.
    synced = data.synced_digests
    synced_entries = sorted(entry for entry in synced if entry.key[0] == key[0] and is_overlapping(entry.key, key))
    may_equal_fuel = any(
        is_json_equal(get_value(data.values, (source, *path)), get_value(rendering.effective, (source, *path)))
        for path, sources in rendering.targets.items()
        if path[0] == key[0]
        for source in sources
    )
    digest = compute_digest([_follow(data.values, key), _follow(data.rendered, key), raw, synced_entries])
    return InputDigest(key, digest, may_equal_fuel)


def _follow(documents: Documents, key: KeyPath) -> dict[str, Json]:
    """Return, by data source, how much of a key's path exists, and the value there unless the rest is just missing."""
    found: dict[str, Json] = {}
    for source, document in documents.items():
        depth, value = 0, document
        while depth < len(key) and isinstance(value, Mapping) and key[depth] in value:
            depth, value = depth + 1, value[key[depth]]
        if depth:
            found[source] = [depth] if depth < len(key) and isinstance(value, Mapping) else [depth, value]
    return found
