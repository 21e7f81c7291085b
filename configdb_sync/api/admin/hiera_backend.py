"""Remove the Hiera backend from nodes without running a deployment."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Literal

import msgspec

from configdb_sync.api.wiring import sources
from configdb_sync.api.wiring.node_selection import select_node_ids
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.package import PACKAGE_DIRECTORY
from configdb_sync.core.inventory.selection import Names, parse_selection
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.hiera_backend import (
    RemovalRequest,
    RemovalResult,
    build_removal_program,
)


class BackendRemoval(msgspec.Struct, frozen=True):
    """The outcome of removing the Hiera backend from one node.

    Attributes:
        result: The outcome, such as ``removed`` or ``failed``. ``installed`` means that a dry run found the backend.
            ``skipped`` means that the node belongs to a different environment.
        paths: The files that were removed or, in a dry run, would be removed.
        kept_config: The path of the backend's settings file, if an operator wrote it by hand. The file is left on the
            node, and is reported because it may contain a password.
        other_environment: The ID of the environment that a skipped node belongs to.
    """

    node: str
    result: Literal["removed", "installed", "not-installed", "skipped", "failed"]
    paths: tuple[str, ...] = ()
    kept_config: str | None = None
    other_environment: int | None = None
    message: str | None = None
    hint: str | None = None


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
        yield _build_backend_removal(outcome, dry_run=dry_run)


def _build_backend_removal(outcome: RemovalResult | NodeError, *, dry_run: bool) -> BackendRemoval:
    if isinstance(outcome, NodeError):
        return BackendRemoval(outcome.node or "", "failed", message=outcome.message, hint=outcome.hint)
    if outcome.other_environment is not None:
        return BackendRemoval(outcome.node_id, "skipped", other_environment=outcome.other_environment)
    if not outcome.paths:
        return BackendRemoval(outcome.node_id, "not-installed", kept_config=outcome.operator_config)
    return BackendRemoval(
        outcome.node_id, "installed" if dry_run else "removed", outcome.paths, outcome.operator_config
    )
