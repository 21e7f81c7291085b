"""``configdb-sync node``: list, inspect, restore, replace and forget nodes."""

import functools
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any, Literal

import click
import msgspec

from configdb_sync.api.environment import Environment
from configdb_sync.api.nodes import KnownNode
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.names import format_level_path
from configdb_sync.basics.common.wording import Note, format_count, format_names, format_problems, sanitize_line
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.cli.formats import output_option, show_json, show_json_with_hints
from configdb_sync.cli.help import CommandGroup, replace_parameter_names
from configdb_sync.cli.options import (
    CONNECTION_SETTINGS,
    NAILGUN_SETTINGS,
    SYNC_SETTINGS,
    names_option,
    reason_option,
    selection_options,
    show_secrets_option,
    target_option,
    with_environment,
    yes_option,
)
from configdb_sync.cli.output import ask_for_confirmation, show_escaped_lines, show_lines, show_masking_note
from configdb_sync.cli.override_flags import WRITE_SETTINGS, dry_run_option, with_sync
from configdb_sync.cli.override_output import (
    format_override_status,
    format_rule_change,
    show_change_and_sync,
    show_errors_or_next_step,
)
from configdb_sync.cli.progress import create_progress
from configdb_sync.cli.tables import Table, TableOutput, table_options
from configdb_sync.core.overrides.report.results import OverrideOutput
from configdb_sync.core.sync.cleanup.removed_nodes import ForgetResult, RemovedNode
from configdb_sync.core.sync.report.outcome import get_plan_exit_code
from configdb_sync.core.sync.report.outputs import ProblemOutput
lazy from configdb_sync.cli import execution

_CHANGE_SETTINGS = (*CONNECTION_SETTINGS, "tenant", "wait")


class InventoryNodeRow(msgspec.Struct):
    """A node with its names, roles and ConfigDB level.

    ``status`` is "missing" if the last full sync did not find the node.
    """

    node: str
    fqdn: str | None
    name: str | None
    roles: tuple[str, ...]
    level: str
    status: Literal["missing", "removed"] | None


class NodeList(msgspec.Struct):
    """The synced nodes of an environment."""

    environment: int
    nodes: list[InventoryNodeRow]


class NodeDetailsOutput(msgspec.Struct):
    """A node with its data sources and overrides. The data source with the highest priority is listed first."""

    environment: int
    node: InventoryNodeRow
    hierarchy: tuple[str, ...]
    overrides: list[OverrideOutput]


class RemovedDocumentRow(msgspec.Struct):
    """A summary of a document that belongs to a removed node.

    The summary contains the number of values, the keys with raw overrides, and the last author of those overrides.
    """

    data_source: str
    values: int
    overrides: list[str]
    author: str | None
    comment: str | None
    time: str | None
    record: bool
    retained: list[str]


class RemovedNodeRow(msgspec.Struct):
    """A node that no longer exists, with its remaining documents and the keys for which it still has rules."""

    node: str
    fqdn: str | None
    known_from: list[str]
    rules: list[KeyPath]
    documents: list[RemovedDocumentRow]


class ForgetOutput(msgspec.Struct):
    """The output of ``node forget``.

    ``nodes`` lists the nodes that no longer exist. ``forgotten`` lists the nodes whose data was deleted, or is null
    without --delete.
    """

    environment: int
    environment_gone: bool
    notes: list[str]
    nodes: list[RemovedNodeRow]
    forgotten: list[str] | None
    problems: list[ProblemOutput]


_NODES = Table(
    "nodes",
    InventoryNodeRow,
    ("node", "fqdn", "name", "roles", "status"),
    truncate=("name", "roles"),
    omit_if_empty=("name", "status"),
)


def _names_argument(function: Callable[..., Any]) -> Callable[..., Any]:
    """Let a command accept node names as positional arguments, which are merged with the ``--node`` values."""

    @click.argument("names", nargs=-1, metavar="[NAME]...")
    @functools.wraps(function)
    def wrapper(*args: Any, names: tuple[str, ...], node: tuple[str, ...] | None, **options: Any) -> Any:
        # Keep empty names so that the API rejects them. An empty shell variable must never select all nodes.
        all_names = (*(name.strip() for text in names for name in text.split(",")), *(node or ()))
        return function(*args, node=all_names or None, **options)

    return wrapper


@click.group("node", cls=CommandGroup)
def node() -> None:
    """List, restore, replace and forget nodes."""


@node.command("list", example="configdb-sync node list --role compute")
@with_environment(*CONNECTION_SETTINGS)
@_names_argument
@selection_options
@table_options(NodeList, _NODES)
def list_nodes(env: Environment, *, output: TableOutput, **selection: Any) -> None:
    """List the synced nodes with their names and roles."""
    rows = [_build_node_row(node) for node in env.nodes.list(**selection)]
    output.show(NodeList(env.id, rows), empty_message=f"Environment {env.id} has no nodes.")


@node.command("show", example="configdb-sync node show node-2")
@with_environment(*CONNECTION_SETTINGS)
@click.argument("name")
@show_secrets_option
@output_option(NodeDetailsOutput)
def show_node(env: Environment, *, name: str, show_secrets: bool, output_format: str) -> None:
    """Show a node's names, roles, hierarchy and overrides.

    NAME is the node's ID, host name, FQDN or name in the Fuel UI.
    """
    details = env.nodes.show(name, show_secrets=show_secrets)
    show_masking_note([status.value for status in details.overrides])
    if output_format != "text":
        overrides = [status.to_output() for status in details.overrides]
        show_json(NodeDetailsOutput(env.id, _build_node_row(details.node), details.hierarchy, overrides), output_format)
        return
    show_escaped_lines(
        [
            f"Names:     {', '.join(details.node.aliases)}",
            *(
                ["Status:    missing (erased, or the last full sync did not find it)"]
                if details.node.is_missing
                else []
            ),
            *(["Status:    removed (its data is kept until you run node forget)"] if details.node.is_removed else []),
            f"Roles:     {', '.join(details.node.roles) or 'none'}",
            f"Level:     {format_level_path(details.node.levels)}",
            f"Hierarchy: {', '.join(details.hierarchy) or 'unknown'}",
            "Overrides:" if details.overrides else "Overrides: none",
            *(f"  {line}" for status in details.overrides for line in format_override_status(status)),
        ]
    )


@node.command("restore", example="configdb-sync node restore 2")
@with_environment(*SYNC_SETTINGS, source=True)
@_names_argument
@selection_options
@dry_run_option
@yes_option
def restore_nodes(env: Environment, *, dry_run: bool, yes: bool, **selection: Any) -> ExitCode:
    """Undo changes that were made to the nodes' files.

    Shows a plan, asks for confirmation, and then restores the files from ConfigDB. Manual edits are undone even if a
    sync has already uploaded them. The command keeps new files, values that Fuel wrote during a deployment, and secrets
    that Fuel may have changed.

    The command can also undo changes made by other Fuel plugins, so check the plan. A plugin's change is undone if it
    is still waiting for approval, or if it was made after the last configdb-sync stage of a deployment.
    """
    writer = execution.ResultWriter()
    with create_progress() as listener:
        plan = env.plan(node_changes="undo", listener=listener, **selection)
    writer.show(plan)
    if dry_run or not (plan.has_changes or plan.unsafe_changes):
        return get_plan_exit_code(plan)
    if not ask_for_confirmation("Restore?", yes=yes):
        show_lines(["Nothing was changed."])
        return ExitCode.PARTIAL
    return execution.sync(env, writer, node_changes="undo", digest=plan.digest, **selection)


@node.command("replace", example="configdb-sync node replace 2 7")
@with_sync(*WRITE_SETTINGS)
@click.argument("old")
@click.argument("new")
@click.option("--new-node", is_flag=True, help="Allow NEW to be the ID of a node that has not been synced yet.")
@reason_option
def replace_node(env: Environment, *, dry_run: bool, sync: bool, **options: Any) -> ExitCode:
    """Move a node's rules and raw overrides to its replacement.

    The rules keep their reason, author and expiry time. The command works even if the OLD node no longer exists.
    """
    replacement = env.nodes.replace(dry_run=dry_run, **options)
    warnings = [Note(f"Warning: {warning}") for warning in replacement.warnings]
    if sync:
        show_escaped_lines(warnings)
        return show_change_and_sync(env, replacement.result)
    show_escaped_lines([*format_rule_change(replacement.result), *warnings])
    return show_errors_or_next_step(replacement.result, dry_run=dry_run)


@node.command("forget", example="configdb-sync node forget 2 --delete")
@with_environment(*_CHANGE_SETTINGS, *NAILGUN_SETTINGS)
@target_option(
    "--from",
    "source",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    metavar="DIR",
    help="Keep the nodes whose files are in this directory."
    "  [default: the directory used by the last sync, if Nailgun is not configured]",
)
@_names_argument
@names_option("--node", "The nodes to forget. Equivalent to the NAME arguments.")
@click.option(
    "--delete",
    "remove",
    is_flag=True,
    help="Delete the nodes' data. Nodes that have node-specific overrides are skipped.",
)
@click.option("--remove-overrides", is_flag=True, help="With --delete: also forget nodes with overrides.")
@click.option("--erase", is_flag=True, help="With --delete: also delete the original values of overridden keys.")
@output_option(ForgetOutput)
def forget_nodes(
    env: Environment, *, source: Path | None, node: tuple[str, ...] | None, output_format: str, **options: Any
) -> ExitCode:
    """Remove the data of nodes that no longer exist.

    Lists the nodes that are neither in Nailgun nor in the --from directory. Add --delete to delete their data.

    Without --erase, the original values of overridden keys are kept, in case a node returns with overrides still in its
    files. If an environment was deleted in Fuel, forgetting its last node also forgets the environment.
    """
    env.check_tenant()
    result = replace(env, source=source).nodes.forget(node, **options)
    if output_format == "text":
        show_lines(map(sanitize_line, _format_forget_result(env.id, result)))
    else:
        show_json_with_hints(_build_forget_output(env.id, result), env.id, output_format)
    return ExitCode.PARTIAL if result.errors else ExitCode.OK


def _build_node_row(node: KnownNode) -> InventoryNodeRow:
    level = format_level_path(node.levels)
    status: Literal["missing", "removed"] | None = "missing" if node.is_missing else None
    if node.is_removed:
        status = "removed"
    return InventoryNodeRow(node.id, node.fqdn, node.name, node.roles, level, status)


def _build_forget_output(environment_id: int, result: ForgetResult) -> ForgetOutput:
    return ForgetOutput(
        environment=environment_id,
        environment_gone=result.is_environment_gone,
        notes=list(result.notes),
        nodes=[_build_removed_node_row(removed_node) for removed_node in result.nodes],
        forgotten=None if result.forgotten_ids is None else list(result.forgotten_ids),
        problems=[ProblemOutput.from_error(error) for error in result.errors],
    )


def _build_removed_node_row(removed_node: RemovedNode) -> RemovedNodeRow:
    documents = []
    for document in removed_node.documents:
        raw = [rule for rule in removed_node.rules if rule.sent and rule.data_source == document.data_source]
        last = max(raw, key=lambda rule: rule.created_at, default=None)
        row = RemovedDocumentRow(
            data_source=document.data_source,
            values=document.value_count,
            overrides=[rule.key[0] for rule in raw],
            author=last.author if last else None,
            comment=last.reason if last else None,
            time=last.created_at.isoformat() if last else None,
            record=document.has_record,
            retained=list(document.retained_keys),
        )
        documents.append(row)
    rule_keys = [rule.key for rule in removed_node.rules if not rule.scope.is_level]
    sources = [*removed_node.sources, *removed_node.other_sources]
    return RemovedNodeRow(removed_node.node.id, removed_node.node.fqdn, sources, rule_keys, documents)


def _format_forget_result(environment_id: int, result: ForgetResult) -> Iterator[str]:
    if result.is_environment_gone:
        yield f"Nailgun has no environment {environment_id}. Its environment-level data in ConfigDB is kept."
    yield from (f"Note: {replace_parameter_names(note)}" for note in result.notes)
    for removed_node in result.nodes:
        yield from _format_removed_node(removed_node)
    yield from (f"Failed: {problem}" for problem in format_problems(result.errors))
    if not result.nodes:
        yield f"There is no node to forget in environment {environment_id}."
    elif result.forgotten_ids is None:
        yield "Nothing was removed. Add --delete to forget these nodes."
    else:
        yield f"Forgotten nodes: {format_names(result.forgotten_ids) or 'none'}"
    if any(document.retained_keys for removed_node in result.nodes for document in removed_node.documents):
        yield "To delete the original values too, use --delete --erase."
    attempted_ids = {*(result.forgotten_ids or ()), *(error.node for error in result.errors)}
    if kept_ids := [
        removed_node.node.id
        for removed_node in result.nodes
        if removed_node.has_overrides and removed_node.node.id not in attempted_ids
    ]:
        yield f"Nodes with overrides are kept: {format_names(kept_ids)}"
        yield (
            "To move their rules to another node, run `configdb-sync node replace OLD NEW` first."
            " To delete their overrides, add --remove-overrides."
        )


def _format_removed_node(removed_node: RemovedNode) -> Iterator[str]:
    yield f"node {removed_node.node.id}{f' ({removed_node.node.fqdn})' if removed_node.node.fqdn else ''} is gone"
    for rule in removed_node.rules:
        file_hint = f" (also remove the rule from the file {rule.manager})" if rule.manager else ""
        kind = f"raw override in {rule.data_source} of" if rule.scope.is_level else "rule on"
        yield f"  {kind} {format_key(rule.key)} {rule.provenance}{file_hint}"
    for document in removed_node.documents:
        yield f"  {document.data_source}: values of {format_count(document.value_count, 'key')}"
        if document.retained_keys:
            yield f"    original values kept in case the node returns: {format_names(document.retained_keys)}"
    if removed_node.other_sources:
        yield f"  also synced from {', '.join(removed_node.other_sources)} (not checked; sync records kept)"
