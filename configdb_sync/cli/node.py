"""``configdb-sync node``: list, inspect, replace and forget nodes (U32).

What a command needs to run is imported inside it, to keep ``--help`` fast.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from configdb_sync.cli import completion
from configdb_sync.cli.help import CommandGroup
from configdb_sync.cli.listing import ListOutput, list_options
from configdb_sync.cli.options import (
    CONNECTION_SETTINGS,
    NAILGUN_SETTINGS,
    format_option,
    selection_options,
    target_option,
    with_environment,
)
from configdb_sync.cli.output import show_json, show_lines
from configdb_sync.cli.override_options import dry_run_option, reason_option
from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.common.jsonvalues import Json
from configdb_sync.common.names import format_level_path, format_names, sanitize_line
from configdb_sync.hiera.keys import format_key

if TYPE_CHECKING:
    from configdb_sync.api import Environment
    from configdb_sync.inventory.nodes import Node
    from configdb_sync.sync.forget import ForgetResult, RemovedNode

_CHANGE_SETTINGS = (*CONNECTION_SETTINGS, "tenant", "wait")


@click.group("node", cls=CommandGroup)
def node() -> None:
    """List, replace and forget nodes."""


@node.command("list", example="configdb-sync node list --role compute")
@with_environment(*CONNECTION_SETTINGS)
@selection_options
@list_options("nodes", "node", "fqdn", "name", "roles", "level")
def list_nodes(env: Environment, *, output: ListOutput, **selection: Any) -> None:
    """List the synced nodes with their names and roles."""
    output.show(map(_serialize_node, env.nodes.list(**selection)), {"environment": env.id})


@node.command("show", example="configdb-sync node show node-2")
@with_environment(*CONNECTION_SETTINGS)
@click.argument("name", shell_complete=completion.complete_nodes)
@format_option("text", "json")
def show_node(env: Environment, *, name: str, form: str) -> None:
    """Show a node's names, roles, hierarchy and overrides.

    NAME is its ID, host name, FQDN or name in the Fuel UI.
    """
    from configdb_sync.cli.override_output import format_status, show_wrapped

    details = env.nodes.show(name)
    if form == "json":
        show_json(
            {
                "environment": env.id,
                "node": _serialize_node(details.node),
                "hierarchy": list(details.hierarchy),
                "overrides": [status.to_json() for status in details.overrides],
            }
        )
        return
    show_wrapped(
        [
            f"Names:     {', '.join(details.node.aliases)}",
            f"Roles:     {', '.join(details.node.roles) or 'none'}",
            f"Level:     {format_level_path(details.node.levels)}",
            f"Hierarchy: {', '.join(details.hierarchy) or 'unknown'}",
            "Overrides:" if details.overrides else "Overrides: none",
            *(f"  {line}" for status in details.overrides for line in format_status(status)),
        ]
    )


@node.command("replace", example="configdb-sync node replace 2 7")
@with_environment(*_CHANGE_SETTINGS)
@click.argument("old", shell_complete=completion.complete_nodes)
@click.argument("new", shell_complete=completion.complete_nodes)
@click.option("--new-node", is_flag=True, help="Accept the ID of a node that has not been synced yet.")
@reason_option
@dry_run_option
def replace_node(env: Environment, *, dry_run: bool, **options: Any) -> ExitCode:
    """Move a node's override rules to its replacement.

    The rules keep their reason, author and expiry. OLD may already be gone. Raw overrides are not moved, because they
    hold the old node's other values too; turn them into rules first with `configdb-sync override adopt`.
    """
    from configdb_sync.cli.override_output import format_result, show_outcome, show_wrapped

    replacement = env.nodes.replace(dry_run=dry_run, **options)
    show_wrapped([*format_result(replacement.result), *(f"Warning: {warning}" for warning in replacement.warnings)])
    return show_outcome(replacement.result, dry_run=dry_run)


@node.command("forget", example="configdb-sync node forget 2 --remove")
@with_environment(*_CHANGE_SETTINGS, *NAILGUN_SETTINGS)
@target_option(
    "--from",
    "directory",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    metavar="DIR",
    help="Directory with the trees of all existing nodes.  [default: without Nailgun, that of the last sync]",
)
@click.argument("names", nargs=-1, metavar="[NAME]...", shell_complete=completion.complete_nodes)
@click.option("--remove", is_flag=True, help="Forget the nodes, except those with overrides of their own.")
@click.option("--remove-overrides", is_flag=True, help="With --remove: also those, with their rules and raw overrides.")
@format_option("text", "json")
def forget_nodes(
    env: Environment, *, directory: Path | None, names: tuple[str, ...], form: str, **options: Any
) -> ExitCode:
    """Remove the data of nodes that no longer exist.

    Changes nothing without --remove. A node is gone if it is neither in Nailgun nor in the directory of --from.
    The original values of keys that were overridden in its files are kept, in case it comes back with those files.
    """
    from configdb_sync.sync.render.json_values import problem_json

    result = replace(env, source=directory).nodes.forget(names or None, **options)
    if form == "json":
        show_json(
            {
                "environment": env.id,
                "environment_gone": result.is_environment_gone,
                "notes": list(result.notes),
                "nodes": [_serialize_gone_node(gone) for gone in result.nodes],
                "forgotten": None if result.forgotten_ids is None else list(result.forgotten_ids),
                "problems": [problem_json(error) for error in result.errors],
            }
        )
    else:
        show_lines(map(sanitize_line, _format_forget_result(env.id, result)))
    return ExitCode.PARTIAL if result.errors else ExitCode.OK


def _serialize_node(node: Node) -> dict[str, Json]:
    return {
        "node": node.id,
        "fqdn": node.fqdn,
        "name": node.name,
        "roles": list(node.roles),
        "level": format_level_path(node.levels),
    }


def _serialize_gone_node(gone: RemovedNode) -> dict[str, Json]:
    return {
        "node": gone.node.id,
        "fqdn": gone.node.fqdn,
        "known_from": [*gone.sources, *gone.other_sources],
        "rules": [list(rule.key) for rule in gone.rules],
        "documents": [
            {
                "data_source": document.data_source,
                "values": document.value_count,
                "overrides": list(document.raw_keys),
                **{name: getattr(document.last_change, name, None) for name in ("author", "comment", "time")},
                "record": document.has_record,
                "retained": list(document.retained_keys),
            }
            for document in gone.documents
        ],
    }


def _format_forget_result(environment_id: int, result: ForgetResult) -> Iterator[str]:
    if result.is_environment_gone:
        yield f"Nailgun has no environment {environment_id}. Data that belongs to no single node is kept."
    yield from (f"Note: {note}" for note in result.notes)
    for gone in result.nodes:
        yield from _format_gone_node(gone)
    yield from (f"Failed: {error}" for error in result.errors)
    if not result.nodes:
        yield f"There is no node to forget in environment {environment_id}."
    elif result.forgotten_ids is None:
        yield "Nothing was removed. Add --remove to forget these nodes."
    else:
        yield f"Forgotten nodes: {format_names(result.forgotten_ids) or 'none'}"
    attempted = {*(result.forgotten_ids or ()), *(error.node for error in result.errors)}
    if kept := [gone.node.id for gone in result.nodes if gone.has_overrides and gone.node.id not in attempted]:
        yield f"Nodes with overrides are kept: {format_names(kept)}"
        yield "Use `configdb-sync node replace` first, or add --remove-overrides."


def _format_gone_node(gone: RemovedNode) -> Iterator[str]:
    from configdb_sync.sync.render.wording import format_count

    yield f"node {gone.node.id}{f' ({gone.node.fqdn})' if gone.node.fqdn else ''} is gone"
    for rule in gone.rules:
        origin = f" (also remove it from the file {rule.manager})" if rule.manager else ""
        yield f"  rule on {format_key(rule.key)} {rule.provenance}{origin}"
    for document in gone.documents:
        yield f"  {document.data_source}: values of {format_count(document.value_count, 'key')}"
        if document.raw_keys:
            yield f"    raw overrides: {format_names(document.raw_keys)}"
        if change := document.last_change:
            comment = f": {change.comment}" if change.comment else ""
            yield f"    last set by {change.author or 'someone'} at {change.time or 'an unknown time'}{comment}"
        if document.retained_keys:
            yield f"    originals kept in case the node comes back: {format_names(document.retained_keys)}"
    if gone.other_sources:
        yield f"  also known from {', '.join(gone.other_sources)}; those records are kept"
