"""What is stored about each node, and the numbers of keys that are stored beside it (U34). No I/O."""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Mapping

import msgspec
from msgspec.structs import replace

from configdb_sync.basics.common.interning import intern_value
from configdb_sync.core.overrides.tracking.states import DeploymentState, KeyCheck, TrackedNode
from configdb_sync.infrastructure.store.tracked_nodes import DeploymentCounts, TrackedRow

_LOG = logging.getLogger(__name__)


def encode_node(node: TrackedNode) -> TrackedRow | None:
    """Return a node's row, or None if there is nothing to remember."""
    if not node.keys and node.check in {KeyCheck(), KeyCheck(is_missing=True)}:
        return None
    counts = Counter(entry.state for entry in node.synced_keys)
    counts[DeploymentState.UNKNOWN] += len(node.check.untracked)
    deployed = counts[DeploymentState.DEPLOYED]
    return TrackedRow(
        msgspec.json.encode(node, order="deterministic"),
        DeploymentCounts(
            pending=len(node.check.pending),
            synced=counts.total() - deployed,
            deployed=deployed,
            waiting=counts[DeploymentState.WAITING],
            removed=sum(entry.is_removed and entry.state is DeploymentState.WAITING for entry in node.synced_keys),
            unknown=counts[DeploymentState.UNKNOWN] + sum(not entry.is_listed for entry in node.keys),
        ),
    )


def decode_nodes(bodies: Mapping[str, bytes]) -> dict[str, TrackedNode]:
    """Return the nodes by ID, without those whose rows are damaged."""
    nodes = {}
    for node_id, body in bodies.items():
        try:
            node = msgspec.json.decode(body, type=TrackedNode)
            keys = tuple(map(intern_value, node.keys))
            nodes[node_id] = replace(node, keys=keys, check=intern_value(node.check), inputs=intern_value(node.inputs))
        except (msgspec.DecodeError, UnicodeDecodeError):
            _LOG.info("the tracked keys of node %s are damaged", node_id)
    return nodes
