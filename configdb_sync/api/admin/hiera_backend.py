"""Remove the Hiera backend from nodes without running a deployment."""

from collections.abc import Iterator
from pathlib import Path

from configdb_sync.api.wiring import sources
from configdb_sync.api.wiring.node_selection import select_node_ids
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.package import PACKAGE_DIRECTORY
from configdb_sync.core.inventory.selection import Names, parse_selection
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.hiera_backend import BackendRemoval, RemovalRequest, build_removal_program

__all__ = ["BackendRemoval", "remove_hiera_backend"]


def remove_hiera_backend(
    session: Session,
    environment_id: int,
    source: str | Path = sources.MCOLLECTIVE,
    *,
    node: Names | None = None,
    role: Names | None = None,
    dry_run: bool = False,
) -> Iterator[BackendRemoval]:
    """Remove the Hiera backend from the selected nodes (by default all), and yield each node's outcome.

    ``source`` is ``"mcollective"``, or a directory that contains one subdirectory of files per node. Raises
    ``SettingsError``, ``BusError`` or ``NailgunError``.
    """
    program = build_removal_program(PACKAGE_DIRECTORY.resolve().parent)
    provider, selection = sources.get_provider(source), parse_selection(node, role)
    node_ids = select_node_ids(session, environment_id, source, selection, prefer_stored=provider.is_remote)
    request = RemovalRequest(environment_id, explicit_nodes=bool(node_ids), dry_run=dry_run)
    for outcome in provider.remove_backend(session, program, node_ids, request):
        if isinstance(outcome, NodeError):
            yield BackendRemoval(outcome.node or "", "failed", message=outcome.message, hint=outcome.hint)
        else:
            yield outcome
