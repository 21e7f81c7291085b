"""Convert each node's deployment tracking data to and from a database row (U34).

A row also contains the number of keys in each state.

This module performs no I/O.
"""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Mapping

import msgspec
from msgspec.structs import replace

from configdb_sync.basics.common.interning import intern_value
from configdb_sync.core.overrides.tracking.states import Deployments, DeploymentState, KeyCheck, TrackedNode
from configdb_sync.infrastructure.store.tracked_nodes import DeploymentCounts, TrackedRow

_LOG = logging.getLogger(__name__)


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
            pending=len(node.check.pending),
            synced=counts.total() - deployed,
            deployed=deployed,
            waiting=counts[DeploymentState.WAITING],
            removed=sum(entry.is_removed and entry.state is DeploymentState.WAITING for entry in node.synced_keys),
            unknown=counts[DeploymentState.UNKNOWN] + sum(not entry.is_listed for entry in node.keys),
        ),
    )


def decode_node(bodies: Mapping[str, bytes], node_id: str) -> TrackedNode | None:
    """Decode one node, or return None if its row is missing or damaged. ``decode_nodes`` uses less memory per node."""
    if node_id not in bodies:
        return None
    try:
        return msgspec.json.decode(bodies[node_id], type=TrackedNode)
    except (msgspec.DecodeError, UnicodeDecodeError):
        _LOG.info("the tracked keys of node %s are damaged", node_id)
        return None


def decode_nodes(bodies: Mapping[str, bytes]) -> dict[str, TrackedNode]:
    """Decode all nodes by ID, skipping damaged rows. Equal entries are interned to save memory."""
    nodes = {}
    for node_id in bodies:
        if node := decode_node(bodies, node_id):
            # Intern individual entries rather than whole sets, because one node-specific value makes every set unique.
            keys, inputs = tuple(map(intern_value, node.keys)), frozenset(map(intern_value, node.inputs))
            check, expiries = intern_value(node.check), intern_value(node.expiries)
            nodes[node_id] = replace(node, keys=keys, check=check, inputs=inputs, expiries=expiries)
    return nodes


def decode_keys(bodies: Mapping[str, bytes]) -> Deployments:
    """Return the tracked keys by node ID, omitting nodes without keys. This is faster than ``decode_nodes``."""
    nodes = ((node_id, decode_node(bodies, node_id)) for node_id in bodies)
    return {node_id: tuple(map(intern_value, node.keys)) for node_id, node in nodes if node and node.keys}
