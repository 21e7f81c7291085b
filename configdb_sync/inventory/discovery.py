"""Apply the resolver for node names and roles to the nodes of a source, which need not have been synced (U25)."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Sequence
from dataclasses import replace

from configdb_sync.common.names import format_names
from configdb_sync.errors import DocumentError, NodeError
from configdb_sync.hiera.documents import HieraReader
from configdb_sync.hiera.layouts import NodeFacts, detect_layout, extract_facts
from configdb_sync.inventory.nodes import Node, select_nodes
from configdb_sync.nodes.node_files import Nodes, NodeSnapshot

_LOG = logging.getLogger(__name__)


def select_in_source(
    source: Nodes,
    names: Sequence[str],
    roles: Sequence[str],
    *,
    environment_id: int,
    known: Iterable[Node] = (),
    expected_ids: Iterable[str] = (),
) -> tuple[str, ...]:
    """Return the IDs of the environment's nodes that have any of the names or roles, according to their own files.

    Args:
        known: Describes the nodes whose files cannot be read now.
        expected_ids: Nodes that can be selected even if the source does not list them.

    Raises ``UnknownNodeError`` or ``AmbiguousNodeError``.
    """
    node_ids = source.list_ids()
    if not roles and set(names) <= set(node_ids):
        return tuple(names or node_ids)
    nodes = {node.id: node for node in known}
    reader = HieraReader()
    for result in source.read(node_ids):
        if isinstance(result, NodeSnapshot) and (facts := _read_facts(result, reader)):
            # Level values are names too, and the files do not contain them.
            levels = nodes[result.node_id].levels if result.node_id in nodes else ()
            node = replace(Node.from_facts(facts, levels), id=result.node_id)
            nodes[node.id] = node if facts.environment == environment_id else replace(node, roles=())
    if roles and (unidentified := [node_id for node_id in node_ids if node_id not in nodes]):
        _LOG.warning("skipping nodes whose roles are unknown: %s", format_names(unidentified))
    candidates = [nodes.get(node_id) or Node(node_id) for node_id in dict.fromkeys([*node_ids, *expected_ids])]
    return tuple(node.id for node in select_nodes(candidates, names, roles))


def _read_facts(result: NodeSnapshot, reader: HieraReader) -> NodeFacts | None:
    try:
        layout = detect_layout(result.files)
        paths = [path for path in layout.base_files if path in result.files]
        return extract_facts(layout, {path: reader.read(result.files[path].content).values for path in paths})
    except (NodeError, DocumentError):
        return None
