"""Convert each node's deployment tracking data to and from a database row.

A row also contains the number of keys in each state.

This module performs no I/O.
"""

import logging
import threading
from collections import Counter
from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import Any

import msgspec
from cachetools import LRUCache, cached

from configdb_sync.basics.common.interning import intern_value
from configdb_sync.core.overrides.tracking.states import DeploymentState, KeyCheck, TrackedNode
from configdb_sync.infrastructure.store.tracked_nodes import DeploymentCounts, TrackedRow

_LOG = logging.getLogger(__name__)
_MAX_CACHED_NODES = 1024
_FIELD_TYPES = {field.name: field.type for field in msgspec.structs.fields(TrackedNode)}


def encode_node(node: TrackedNode) -> TrackedRow | None:
    """Return the database row for a node, or None if the node has no data worth storing."""
    if not node.keys and node.unverified is None and node.check in {KeyCheck(), KeyCheck(is_missing=True)}:
        return None
    counts = Counter(entry.state for entry in node.synced_keys)
    counts[DeploymentState.UNKNOWN] += len(node.check.untracked)
    deployed = counts[DeploymentState.DEPLOYED]
    return TrackedRow(
        msgspec.json.encode(node, order="deterministic"),
        DeploymentCounts(
            pending=0 if node.check.is_missing else len(node.check.pending),
            synced=counts.total() - deployed,
            deployed=deployed,
            waiting=counts[DeploymentState.WAITING],
            removed=sum(entry.is_removed and entry.state is DeploymentState.WAITING for entry in node.synced_keys),
            unknown=counts[DeploymentState.UNKNOWN] + sum(not entry.is_listed for entry in node.keys),
        ),
    )


def decode_node(bodies: Mapping[str, bytes], node_id: str) -> TrackedNode | None:
    """Decode one node, or return None if its row is missing or damaged."""
    try:
        return _decode_body(bodies[node_id]) if node_id in bodies else None
    except msgspec.DecodeError, UnicodeDecodeError:
        _LOG.info("the tracked keys of node %s are damaged", node_id)
        return None


@cached(LRUCache(_MAX_CACHED_NODES), key=lambda body: (len(body), hash(body)), lock=threading.Lock())
def _decode_body(body: bytes) -> TrackedNode:
    """The status needs all rows after every change. The key comes from the content, so the cache cannot go stale."""
    texts = msgspec.json.decode(body, type=dict[str, msgspec.Raw])
    return TrackedNode(**{name: _decode_field(name, bytes(texts[name])) for name in _FIELD_TYPES if name in texts})


@lru_cache(maxsize=32)
def _decode_field(name: str, text: bytes) -> Any:
    """Decode a field of ``TrackedNode``. Most nodes have the same overrides, and so can share the result."""
    value = msgspec.json.decode(text, type=_FIELD_TYPES[name])
    # Also share the individual entries, because one node-specific value makes a whole collection unique.
    return type(value)(map(intern_value, value)) if isinstance(value, tuple | frozenset) else value


def decode_nodes(bodies: Mapping[str, bytes]) -> dict[str, TrackedNode]:
    """Decode all nodes by ID, skipping damaged rows. See ``decode_node``."""
    return {node_id: node for node_id in bodies if (node := decode_node(bodies, node_id))}


class LazyNodes(Mapping[str, TrackedNode]):
    """Nodes by ID, each of which is decoded when it is first used. A damaged row gives an empty node."""

    def __init__(self, bodies: Mapping[str, bytes]) -> None:
        self._bodies = bodies

    def __getitem__(self, node_id: str) -> TrackedNode:
        return decode_node({node_id: self._bodies[node_id]}, node_id) or TrackedNode()

    def __iter__(self) -> Iterator[str]:
        return iter(self._bodies)

    def __len__(self) -> int:
        return len(self._bodies)
