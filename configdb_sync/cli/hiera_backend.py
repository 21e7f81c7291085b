"""``configdb-sync admin hiera-backend``: the Hiera backend on nodes, beside the plugin's tasks (U15)."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeAlias

import click

import configdb_sync
from configdb_sync.cli.help import CommandGroup
from configdb_sync.cli.options import (
    BUS_SETTINGS,
    CONNECTION_SETTINGS,
    NAILGUN_SETTINGS,
    env_option,
    format_option,
    selection_options,
    target_option,
    with_session,
)
from configdb_sync.cli.output import show_json
from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.common.names import natural_sort_key
from configdb_sync.errors import NodeError
from configdb_sync.nodes.directory import DirectoryNodes
from configdb_sync.nodes.hiera_backend import (
    RemovalRequest,
    RemovalResult,
    build_removal_program,
    remove_in_trees,
    remove_over_bus,
)

if TYPE_CHECKING:
    from configdb_sync.api.session import Session

Outcome: TypeAlias = RemovalResult | NodeError


@click.group("hiera-backend", cls=CommandGroup)
def hiera_backend() -> None:
    """Manage the Hiera backend on the nodes."""


@hiera_backend.command("remove", example="configdb-sync admin hiera-backend remove --env 1 --dry-run")
@with_session(*CONNECTION_SETTINGS, *NAILGUN_SETTINGS, *BUS_SETTINGS)
@env_option()
@target_option(
    "--from",
    "place",
    default="mcollective",
    show_default=True,
    metavar="mcollective|DIR",
    help="Reach the nodes over MCollective, or use a directory of node trees.",
)
@selection_options
@click.option("--dry-run", is_flag=True, help="Show what would be removed; change nothing.")
@format_option("text", "json")
def remove(session: Session, *, environment: int, place: str, dry_run: bool, form: str, **selection: Any) -> ExitCode:
    """Remove the Hiera backend from nodes without a deployment.

    Removes code, settings with the password, cached documents, and the line in hiera.yaml. Hiera then reads the nodes'
    own files. Switch the setting off in the Fuel UI first: while it is on, the next deployment installs the backend
    again. Nodes of other environments are skipped. Without --node, Nailgun says which nodes should answer, if the
    settings name it; nodes unknown to Nailgun are included.
    """
    from configdb_sync.api.arguments import parse_selection
    from configdb_sync.api.node_selection import select_node_ids
    from configdb_sync.api.sources import MCOLLECTIVE

    code = build_removal_program(Path(configdb_sync.__file__).resolve().parents[1])
    source = MCOLLECTIVE if place == MCOLLECTIVE else Path(place)
    node_ids = select_node_ids(
        session, environment, source, parse_selection(**selection), prefer_stored=source == MCOLLECTIVE
    )
    order = RemovalRequest(environment, explicit_nodes=bool(node_ids), dry_run=dry_run)
    outcomes: list[Outcome] = []
    with contextlib.ExitStack() as stack:
        if place == MCOLLECTIVE:
            found = _remove_on_bus(session, stack, code, node_ids, order)
        else:
            all_ids = DirectoryNodes(Path(place), env=environment).list_ids()
            found = remove_in_trees(Path(place), code, node_ids or all_ids, order)
        for outcome in found:
            outcomes.append(outcome)
            if form == "text":
                _show(outcome, dry_run=dry_run)
    if form == "json":
        outcomes.sort(key=lambda outcome: natural_sort_key(_identity(outcome)))
        listed = [_json(outcome, dry_run=dry_run) for outcome in outcomes]
        show_json({"environment": environment, "dry_run": dry_run, "nodes": listed})
    else:
        _show_counts(outcomes, dry_run=dry_run)
    return ExitCode.PARTIAL if any(isinstance(outcome, NodeError) for outcome in outcomes) else ExitCode.OK


def _remove_on_bus(
    session: Session, stack: contextlib.ExitStack, code: bytes, node_ids: Sequence[str], order: RemovalRequest
) -> Iterator[Outcome]:
    from configdb_sync.api.node_selection import list_nailgun_nodes
    from configdb_sync.api.sources import open_bus
    from configdb_sync.nodes.mcollective import MCollectiveNodes

    expected = [] if node_ids else [node.id for node in list_nailgun_nodes(session, order.environment) or ()]
    rpc = stack.enter_context(open_bus(session.settings))
    if not node_ids:
        responding = MCollectiveNodes(rpc, env=order.environment, expected_ids=expected).list_ids()
        node_ids = sorted({*responding, *expected}, key=natural_sort_key)
    return remove_over_bus(rpc, code, node_ids, order, timeout=session.settings.mco_timeout)


def _identity(outcome: Outcome) -> str:
    return (outcome.node or "") if isinstance(outcome, NodeError) else outcome.node_id


def _show(outcome: Outcome, *, dry_run: bool) -> None:
    if isinstance(outcome, NodeError):
        hint = f" ({outcome.hint})" if outcome.hint else ""
        click.echo(f"node {outcome.node}: failed: {outcome.message}{hint}")
    elif outcome.other_environment is None:
        done = "would be removed" if dry_run else "removed"
        text = f"{done}: {', '.join(outcome.paths)}" if outcome.paths else "has nothing of the backend"
        click.echo(f"node {outcome.node_id}: {text}")
        if outcome.operator_config is not None:
            click.echo(
                f"node {outcome.node_id}: {outcome.operator_config} stays: it was written by hand and may hold a password"
            )


def _show_counts(outcomes: Sequence[Outcome], *, dry_run: bool) -> None:
    done = [outcome for outcome in outcomes if not isinstance(outcome, NodeError)]
    others = [outcome.other_environment for outcome in done if outcome.other_environment is not None]
    cleaned = sum(bool(outcome.paths) for outcome in done)
    parts = [
        f"{'would be removed from' if dry_run else 'removed from'} {cleaned}",
        f"nothing on {len(done) - len(others) - cleaned}",
        f"failed on {len(outcomes) - len(done)}",
    ]
    if others:
        parts.append(f"skipped {len(others)} of other environments ({', '.join(map(str, sorted({*others})))})")
    click.echo(f"nodes: {', '.join(parts)}")


def _json(outcome: Outcome, *, dry_run: bool) -> dict[str, Any]:
    if isinstance(outcome, NodeError):
        return {"node": outcome.node, "result": "failed", "what": outcome.message, "hint": outcome.hint}
    if outcome.other_environment is not None:
        return {"node": outcome.node_id, "result": "other", "environment": outcome.other_environment}
    result = ("found" if dry_run else "removed") if outcome.paths else "nothing"
    return {"node": outcome.node_id, "result": result, "found": list(outcome.paths), "kept": outcome.operator_config}
