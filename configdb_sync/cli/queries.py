"""The commands that query an environment's settings: lookup, find, compare (U24, U26)."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from configdb_sync.cli import completion
from configdb_sync.cli.help import command
from configdb_sync.cli.listing import ListOutput, list_options
from configdb_sync.cli.options import (
    CONNECTION_SETTINGS,
    file_option,
    format_option,
    read_text,
    selection_options,
    target_option,
    with_environment,
    with_session,
)
from configdb_sync.cli.output import show_note
from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent, dumps_canonical
from configdb_sync.errors import SettingsError
from configdb_sync.hiera.keys import format_key

if TYPE_CHECKING:
    from configdb_sync.api import Environment
    from configdb_sync.api.session import Session
    from configdb_sync.queries.comparison import Difference
    from configdb_sync.queries.results import Comparison

_MAX_LISTED_NODES = 12
_MAX_VALUE_LENGTH = 100
_QUERY = (*CONNECTION_SETTINGS, "data_sources", "levels", "parallel")
_MERGES = ("first", "unique", "hash", "deep")


@command("lookup", example="configdb-sync lookup debug --env 1 --node 3 --explain")
@with_environment(*_QUERY)
@selection_options
@click.argument("key", shell_complete=completion.complete_keys)
@click.option("--merge", type=click.Choice(_MERGES), default="first", show_default=True, help="Hiera's merge behavior.")
@click.option("--explain", is_flag=True, help="Show all documents that have the key, and which one wins.")
@target_option("--from", "files", type=click.Path(path_type=Path), metavar="DIR", help="Ask node trees, not ConfigDB.")
@file_option("--hiera-yaml", "hiera_yaml", text="A hiera.yaml to go by instead of the node's own.")
@click.option("--class", "calling_class", metavar="NAME", help="The Puppet class that asks.")
@click.option("--module", "calling_module", metavar="NAME", help="The Puppet module that asks.")
@format_option("plain", "json", "yaml")
def lookup_key(env: Environment, *, key: str, form: str, **options: Any) -> None:
    """Print what Puppet on a node reads for a key.

    Reads ConfigDB with all overrides or, with --from, the node's files. Data sources are searched in the order of the
    node's hiera.yaml, or in Fuel's default order if that is unknown. Needs --node or --role; several nodes must read
    the same value. Secrets are masked only with --explain.
    """
    from configdb_sync.configdb import typed

    result = env.lookup(key, **options)
    if result.explanation is not None:
        click.echo(
            _format_explanation(result.explanation) if form == "plain" else typed.render(result.explanation, form)
        )
    elif result.exists:
        click.echo(typed.render(result.value, form))
    _show_notes(result.notes)
    if result.error is not None:
        raise result.error


@command("find", example="configdb-sync find '*_password' --env 1")
@with_environment(*_QUERY)
@selection_options
@click.argument("pattern", shell_complete=completion.complete_keys)
@click.option("--value", metavar="TEXT", help="Only keys with this value; * and ? stand for any text.")
@file_option("--value-file", text="File with the value as it is, for a secret; - is standard input.", stdin=True)
@list_options("keys", "data_source", "key", "value", "nodes")
def find_keys(
    env: Environment, *, pattern: str, value: str | None, value_file: Path | None, output: ListOutput, **selection: Any
) -> None:
    """Find keys and values on all nodes.

    PATTERN matches the end of a key: `user` finds `rabbit.user`, too. Each part may contain *, ? and [...]. Secrets are
    masked; a value finds a secret only if it is equal.
    """
    if value_file is not None:
        if value is not None:
            raise SettingsError("--value and --value-file exclude each other", hint="give one of them")
        value = read_text(value_file, "the value file", "name it with --value-file")
        value = value.removesuffix("\n").removesuffix("\r")
    result = env.find(pattern, value=value, exact=value_file is not None, **selection)
    _show_notes(result.notes)
    if not output.is_text:
        keys = [
            {"data_source": hit.data_source, "key": list(hit.path), "value": hit.value, "nodes": list(hit.nodes)}
            for hit in result.matches
        ]
        output.show(keys, {"environment": env.id})
        return
    for hit in result.matches:
        click.echo(f"{hit.data_source}  {format_key(hit.path)} = {_format_group(hit.value, hit.nodes)}")
    if not result.matches:
        # The value may be a secret, so it is not repeated.
        show_note(f"no key in environment {env.id} matches {pattern}{'' if value is None else ' with that value'}")


@command("compare", example="configdb-sync compare --env 1 --key nova.state_path")
@with_session(*_QUERY)
@target_option(
    "--env",
    "environments",
    metavar="N[,M]",
    help="The environment, or two to compare.  [default: the setting env, else the only environment]",
)
@selection_options
@click.option(
    "--key", "-k", metavar="KEY", shell_complete=completion.complete_keys, help="Compare one key of all nodes."
)
@click.option("--exit-code", is_flag=True, help="Exit with 10 if there is a difference.")
@list_options("differences", "data_source", "key", "environment", "value", "nodes")
def compare(
    session: Session, *, environments: str | None, exit_code: bool, output: ListOutput, **options: Any
) -> ExitCode:
    """Show how nodes or environments differ.

    Compares two or more nodes (--node 1,2), all nodes of one environment, or the values that occur in two environments
    (--env 1,2). Values are grouped; the group with the fewest nodes comes first.
    """
    from configdb_sync.api import Workspace

    with Workspace.from_session(session) as workspace:
        env, *other = map(workspace.environment, _parse_environment_ids(environments))
        result = env.compare(*other, **options)
    _show_notes(result.notes)
    if output.is_text:
        _show_comparison(result)
    else:
        entries = [_serialize_difference(sides, result.environment_ids) for sides in result.keys]
        rows = [{**entry, **group} for entry in entries for group in entry["groups"]]
        output.show(entries, {"environments": list(result.environment_ids)}, rows=rows)
    return ExitCode.DRIFT if exit_code and result.has_differences else ExitCode.OK


def _parse_environment_ids(text: str | None) -> list[int | None]:
    if text is None:
        return [None]
    parts = [part.strip() for part in text.split(",")]
    if not 1 <= len(parts) <= 2 or not all(part.isascii() and part.isdigit() and int(part) > 0 for part in parts):
        raise SettingsError(f"--env {text!r} is not one or two environments' numbers", hint="like --env 1 or 1,2")
    return [int(part) for part in parts]


def _show_notes(notes: Iterable[str]) -> None:
    for note in notes:
        show_note(note)


def _format_explanation(explanation: Document) -> str:
    value = _format_value(explanation["value"]) if explanation["found"] else "not found"
    lines = [f"{format_key(explanation['key'])} on node {explanation['node']}: {value}"]
    for layer in explanation["layers"]:
        value = _format_value(layer["value"]) if "value" in layer else "(its block lacks this key)"
        lines.append(f"  {layer['outcome']:<8} {layer['data_source']}  {layer['level']}  {layer['kind']}: {value}")
    return "\n".join(lines)


def _show_comparison(result: Comparison) -> None:
    for sides in result.keys:
        click.echo(f"{sides[0].data_source}  {format_key(sides[0].path) or '(whole)'}")
        for environment_id, difference in zip(result.environment_ids, sides, strict=True):
            label = f"environment {environment_id}: " if len(sides) > 1 else ""
            for text in [_format_group(group.value, group.nodes) for group in difference.groups] or ["absent"]:
                click.echo(f"  {label}{text}")
    if result.keys:
        return
    if len(result.environment_ids) > 1:
        click.echo(f"environments {' and '.join(map(str, result.environment_ids))} have the same values")
    else:
        click.echo("there is no difference" if result.node_count > 1 else "there is only one node")


def _serialize_difference(sides: Sequence[Difference], environment_ids: Sequence[int]) -> dict[str, Json]:
    return {
        "data_source": sides[0].data_source,
        "key": list(sides[0].path),
        "groups": [
            {
                "environment": environment_id,
                **({} if group.value is ABSENT else {"value": group.value}),
                "nodes": list(group.nodes),
            }
            for environment_id, difference in zip(environment_ids, sides, strict=True)
            for group in difference.groups
        ],
    }


def _format_value(value: JsonOrAbsent) -> str:
    if value is ABSENT:
        return "absent"
    text = value if isinstance(value, str) and value.isprintable() and value else dumps_canonical(value)
    return text if len(text) <= _MAX_VALUE_LENGTH else f"{text[:_MAX_VALUE_LENGTH]}..."


def _format_group(value: JsonOrAbsent, node_ids: Sequence[str]) -> str:
    listed = ", ".join(node_ids[:_MAX_LISTED_NODES]) + (", ..." if len(node_ids) > _MAX_LISTED_NODES else "")
    return f"{_format_value(value)}  ({len(node_ids)} node{'' if len(node_ids) == 1 else 's'}: {listed})"
