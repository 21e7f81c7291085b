"""Resolve node names and roles by reading the nodes' files.

This works even before the first sync.
"""

import logging
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from configdb_sync.basics.common.wording import format_names
from configdb_sync.basics.hiera.layouts import NodeFacts, detect_layout, extract_facts
from configdb_sync.core.inventory.nodes import Node, select_nodes
from configdb_sync.errors import DocumentError, NodeError
from configdb_sync.fuel.nodes.node_files import Nodes, NodeSnapshot
lazy from configdb_sync.basics.hiera.documents import HieraReader

_LOG = logging.getLogger(__name__)


def select_in_source(
    source: Nodes,
    names: Sequence[str],
    roles: Sequence[str],
    *,
    environment_id: int,
    known_nodes: Iterable[Node] = (),
    expected_ids: Iterable[str] = (),
) -> tuple[str, ...]:
    """Read the nodes' files, and return the IDs of the environment's nodes that match any of the names or roles.

    Args:
        known_nodes: Fallback descriptions for the nodes whose files cannot be read.
        expected_ids: Nodes that can be selected even if the source does not list them.

    Raises ``UnknownNodeError`` or ``AmbiguousNodeError``.
    """
    node_ids = source.list_ids()
    if not roles and set(names) <= set(node_ids):
        return tuple(names or node_ids)
    nodes_by_id = {node.id: node for node in known_nodes}
    reader = HieraReader()
    for snapshot in source.read(node_ids):
        if isinstance(snapshot, NodeSnapshot) and (facts := _read_facts(snapshot, reader)):
            # A node can also be selected by its ConfigDB level value. The files do not contain the levels, so reuse the
            # known ones.
            levels = nodes_by_id[snapshot.node_id].levels if snapshot.node_id in nodes_by_id else ()
            node = replace(Node.from_facts(facts, levels), id=snapshot.node_id)
            nodes_by_id[node.id] = node if facts.environment == environment_id else replace(node, roles=())
    if roles and (unidentified_ids := [node_id for node_id in node_ids if node_id not in nodes_by_id]):
        _LOG.warning("skipping nodes whose roles are unknown: %s", format_names(unidentified_ids))
    candidates = [nodes_by_id.get(node_id) or Node(node_id) for node_id in dict.fromkeys([*node_ids, *expected_ids])]
    return tuple(node.id for node in select_nodes(candidates, names, roles))


def iter_environment_ids(source: Nodes) -> Iterator[int]:
    """Yield the environment of each node according to its files. Unreadable nodes are skipped."""
    reader = HieraReader()
    for snapshot in source.read(source.list_ids()):
        if isinstance(snapshot, NodeSnapshot) and (facts := _read_facts(snapshot, reader)):
            yield facts.environment


def _read_facts(snapshot: NodeSnapshot, reader: HieraReader) -> NodeFacts | None:
    """Return the node's ID, environment and roles from its base files, or None if they are missing or invalid."""
    try:
        layout = detect_layout(snapshot.files)
        paths = [path for path in layout.base_files if path in snapshot.files]
        return extract_facts(layout, {path: reader.read(snapshot.files[path].content).values for path in paths})
    except NodeError, DocumentError:
        return None
