"""Resolve node names and roles for operations that contact the nodes, which need not have been synced (U25)."""

from __future__ import annotations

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
    """Return the IDs of the selected nodes, or () if all are selected. IDs are passed through unchecked.

    Nailgun is asked first, if it is configured. Otherwise the nodes' files are read, because roles and names may have
    changed since the last sync. ``prefer_stored`` accepts those of the last sync, to avoid reading every node.

    Raises ``UnknownNodeError``, ``AmbiguousNodeError``, and what ``open_source`` raises.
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
    """Return the IDs of the selected nodes, trying Nailgun, the last sync (with ``prefer_stored``), then the files."""
    nailgun_nodes = list_nailgun_nodes(session, environment_id) or []
    provider = get_provider(source)
    if provider.omits_departing_nodes:
        with open_source(session, source, RunOptions(environment_id)) as node_source:
            available_ids = set(node_source.nodes.list_ids())
        nailgun_nodes = [node for node in nailgun_nodes if node.id in available_ids]
    # This fails for level values and for roles such as primary-controller, which Nailgun does not know.
    with suppress(UnknownNodeError):
        return [node.id for node in select_nodes(nailgun_nodes, *selection)]
    stored_nodes: Sequence[Node] = ()
    with session.open_client() as client, suppress(UnknownNameError):
        stored_nodes = session.load_inventory(client, environment_id).nodes
    if prefer_stored:
        with suppress(UnknownNodeError):
            return [node.id for node in select_nodes(stored_nodes, *selection)]
    # Without a list of members, a node that does not reply would just be left out. Expect all stored nodes, so
    # that selecting such a node fails the run.
    lacks_node_list = provider.is_remote and not nailgun_nodes and session.list_member_ids(environment_id) is None
    expected_ids = [node.id for node in stored_nodes] if lacks_node_list else []
    with open_source(session, source, RunOptions(environment_id)) as node_source:
        return select_in_source(
            node_source.nodes,
            *selection,
            environment_id=environment_id,
            known_nodes=[*nailgun_nodes, *stored_nodes],
            expected_ids=expected_ids,
        )
