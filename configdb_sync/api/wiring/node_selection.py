"""Resolve node names and roles to node IDs, for operations that contact the nodes.

This also works for nodes that have never been synced.
"""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from configdb_sync.api.wiring.session import Session
from configdb_sync.api.wiring.sources import get_provider, list_nailgun_nodes, open_source
from configdb_sync.core.inventory.discovery import select_in_source
from configdb_sync.core.inventory.nodes import Node, UnknownNodeError, is_node_id, select_nodes
from configdb_sync.core.inventory.selection import Selection
from configdb_sync.core.sync.options import RunOptions
from configdb_sync.errors import UnknownNameError


def select_node_ids(
    session: Session, environment_id: int, source: str | Path, selection: Selection, *, prefer_stored: bool = False
) -> tuple[str, ...]:
    """Return the IDs of the selected nodes, or an empty tuple if all nodes are selected.

    IDs in the selection are returned without validation. Names and roles are looked up in these places, in order:

    1. Nailgun's node list, if Nailgun is configured.
    2. The data from the last sync, if ``prefer_stored`` is true. This data may be out of date.
    3. The current files of every node, which take longer to read.

    Raises ``UnknownNodeError``, ``AmbiguousNodeError``, or any error from ``open_source``.
    """
    node_ids = list(filter(is_node_id, selection.names))
    non_id_names = tuple(name for name in selection.names if not is_node_id(name))
    if non_id_names or selection.roles:
        unresolved = Selection(non_id_names, selection.roles)
        node_ids += _resolve_names_and_roles(session, environment_id, source, unresolved, prefer_stored=prefer_stored)
    return tuple(dict.fromkeys(node_ids))


def _resolve_names_and_roles(
    session: Session, environment_id: int, source: str | Path, selection: Selection, *, prefer_stored: bool
) -> Sequence[str]:
    """Resolve node names and roles to node IDs.

    Nailgun is tried first, then the data from the last sync (only with ``prefer_stored``), and finally the nodes'
    files.
    """
    nailgun_nodes = list_nailgun_nodes(session, environment_id) or []
    provider = get_provider(source)
    if provider.omits_departing_nodes:
        with open_source(session, source, RunOptions(environment_id)) as node_source:
            available_ids = set(node_source.nodes.list_ids())
        nailgun_nodes = [node for node in nailgun_nodes if node.id in available_ids]
    # Nailgun's node list cannot resolve ConfigDB level values, or roles such as primary-controller.
    with suppress(UnknownNodeError):
        return [node.id for node in select_nodes(nailgun_nodes, *selection)]
    stored_nodes: Sequence[Node] = ()
    with session.open_client() as client, suppress(UnknownNameError):
        stored_nodes = session.load_inventory(client, environment_id).nodes
    if prefer_stored:
        with suppress(UnknownNodeError):
            return [node.id for node in select_nodes(stored_nodes, *selection)]
    # Without a list of the environment's nodes, an unresponsive node would be skipped silently. Expect a reply from
    # every stored node, so that selecting an unresponsive node fails the run.
    lacks_node_list = provider.is_remote and not nailgun_nodes and session.master.list_node_ids(environment_id) is None
    expected_ids = [node.id for node in stored_nodes] if lacks_node_list else []
    with open_source(session, source, RunOptions(environment_id)) as node_source:
        return select_in_source(
            node_source.nodes,
            *selection,
            environment_id=environment_id,
            known_nodes=[*nailgun_nodes, *stored_nodes],
            expected_ids=expected_ids,
        )
