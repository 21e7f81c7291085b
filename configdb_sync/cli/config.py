"""``configdb-sync config``: read and write raw ConfigDB documents, with the verbs of ``fuel2 config`` (U16)."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from configdb_sync.cli import completion
from configdb_sync.cli.assignments import parse_argument, reject_secrets
from configdb_sync.cli.help import CommandGroup
from configdb_sync.cli.options import (
    CONNECTION_SETTINGS,
    F,
    data_source_option,
    file_option,
    format_option,
    level_option,
    read_text,
    selection_options,
    with_environment,
)
from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.common.jsonvalues import Json
from configdb_sync.common.masking import is_secret_path
from configdb_sync.common.names import format_level_path, format_names, sanitize_line
from configdb_sync.configdb import typed
from configdb_sync.errors import SettingsError
from configdb_sync.hiera.keys import KeyPath, format_key
from configdb_sync.inventory.keys import parse_key

if TYPE_CHECKING:
    from configdb_sync.api import Environment
    from configdb_sync.overrides.raw_documents import RawResult
    from configdb_sync.queries.key_places import PlacedKey

_USE_FILE_HINT = "give it with --value-file FILE, or --value-file - for standard input"
_MAX_VALUE_LENGTH = 60
_KEY_HELP = 'A key: a.b, or a."b.c" if a segment contains a dot.'

_key_option = click.option("--key", "-k", metavar="KEY", shell_complete=completion.complete_keys, help=_KEY_HELP)
_all_keys_option = click.option("--all-keys", "--yes", is_flag=True, help="All keys of the data source at this level.")
_reason_option = click.option("--reason", metavar="TEXT", help="Reason for the change, for the history.")
_dry_run_option = click.option("--dry-run", is_flag=True, help="Only show what would change on the nodes.")


def _value_options(function: F) -> F:
    options = [
        click.option("--value", "-v", metavar="TEXT", help="The value. Never a secret: others see a command line."),
        file_option("--value-file", text="File that contains the value; - is standard input.", stdin=True),
        click.option("--type", "-t", "type_name", type=click.Choice(typed.TYPES), help="Type of the value."),
        click.option("--new-key", is_flag=True, help="Accept a key that no node of the level has."),
        click.option("--new-node", is_flag=True, help="Accept a node that has not been synced yet."),
        click.option("--change-type", is_flag=True, help="Accept a value of another type than the one it replaces."),
    ]
    decorated: Any = function
    for option in reversed(options):
        decorated = option(decorated)
    return decorated  # type: ignore[no-any-return]


@click.group("config", cls=CommandGroup)
def config() -> None:
    """Read and write raw ConfigDB documents."""


@config.command("get", example="configdb-sync config get --env 1 --level nodes=3 --data-source globals --key debug")
@with_environment(*CONNECTION_SETTINGS, min_id=0)
@data_source_option("The data source.  [default, with --key: all of them]")
@level_option
@_key_option
@format_option(*typed.FORMATS)
@click.option("--show-lookup", "-s", is_flag=True, help="Show which level each key comes from.")
@click.option("--values", is_flag=True, help="Only the values of this level.")
@click.option("--overrides", is_flag=True, help="Only the overrides of this level.")
def get_value(
    env: Environment,
    *,
    data_source: str | None,
    level: str | None,
    key: str | None,
    form: str,
    show_lookup: bool,
    values: bool,
    overrides: bool,
) -> None:
    """Print a data source, or one key of it.

    Prints what the nodes get: values and overrides merged. With a key, but without a level or a data source, it shows
    where the key is, secrets masked. --level / is the root, as are --values and --overrides without a level.
    """
    if show_lookup + values + overrides > 1:
        raise SettingsError("--show-lookup, --values and --overrides exclude each other", hint="give one of them")
    kind = "values" if values else "overrides" if overrides else None
    is_one_document = data_source is not None and (level is not None or kind is not None)
    if key is not None and not show_lookup and not is_one_document:
        _show_matches(
            env.id, parse_key(key), env.config.find(key, data_source=data_source, level=level, kind=kind), form
        )
    elif data_source is None:
        raise SettingsError("the data source is not named", hint="name it with --data-source")
    elif show_lookup:
        click.echo(typed.render_lookup(env.config.get_with_levels(data_source, key, level=level), form))
    else:
        click.echo(typed.render(env.config.get(data_source, key, level=level, kind=kind), form))


@config.command("set", example="configdb-sync config set --env 1 --data-source globals --key debug --type bool -v true")
@with_environment(*CONNECTION_SETTINGS, "wait", min_id=0)
@data_source_option(required=True)
@level_option
@_key_option
@_value_options
@_reason_option
@_dry_run_option
def set_value(
    env: Environment,
    *,
    key: str | None,
    value: str | None,
    value_file: Path | None,
    type_name: str | None,
    **options: Any,
) -> ExitCode:
    """Write a value at a level of the hierarchy.

    Without --key, it writes the whole data source. A sync replaces a node's own values: use `override set` for those.
    """
    result = env.config.set(key=key, value=_read_value(key, value, value_file, type_name), **options)
    return _show_result(result, "set", dry_run=options["dry_run"])


@config.command("del", example="configdb-sync config del --env 1 --data-source globals --key debug")
@with_environment(*CONNECTION_SETTINGS, "wait", min_id=0)
@data_source_option(required=True)
@level_option
@_key_option
@_all_keys_option
@_reason_option
@_dry_run_option
def delete_value(env: Environment, **options: Any) -> ExitCode:
    """Delete a value at a level of the hierarchy."""
    return _show_result(env.config.delete(**options), "deleted", dry_run=options["dry_run"])


@config.command("override", example="configdb-sync config override --env 1 --node 3,node-4 --set debug=true --dry-run")
@with_environment(*CONNECTION_SETTINGS, "wait", min_id=0)
@data_source_option("The data source.  [default: the one that Puppet reads the key from]")
@level_option
@selection_options
@_key_option
@click.option("--set", "assignments", multiple=True, metavar="KEY=VALUE", help="A key and its value; repeat it.")
@_value_options
@_reason_option
@_dry_run_option
def override(
    env: Environment,
    *,
    key: str | None,
    assignments: tuple[str, ...],
    value: str | None,
    value_file: Path | None,
    type_name: str | None,
    **options: Any,
) -> ExitCode:
    """Write a raw override.

    It replaces a whole top-level key, which then follows neither Fuel nor the rules. A node's own value beats an
    override at an outer level. To change only the key that you name, use `configdb-sync override set`.
    """
    values: list[tuple[str | KeyPath | None, Json]] = [parse_argument(text, _USE_FILE_HINT) for text in assignments]
    if not assignments or any(option is not None for option in (key, value, value_file, type_name)):
        values.insert(0, (key, _read_value(key, value, value_file, type_name)))
    result = env.config.override(values, **options)
    return _show_result(result, "overridden", dry_run=options["dry_run"])


@config.command("rm-override", example="configdb-sync config rm-override --env 1 --node 3 --key debug")
@with_environment(*CONNECTION_SETTINGS, "wait", min_id=0)
@data_source_option("The data source.  [default: the one in which the key is overridden]")
@level_option
@selection_options
@click.option(
    "--key",
    "-k",
    "keys",
    multiple=True,
    metavar="KEY",
    shell_complete=completion.complete_keys,
    help=f"{_KEY_HELP} Repeat it.",
)
@_all_keys_option
@_reason_option
@_dry_run_option
def remove_override(env: Environment, *, keys: tuple[str, ...], **options: Any) -> ExitCode:
    """Remove raw overrides.

    Of several nodes, those without the override are skipped. To remove a rule, use `configdb-sync override unset`.
    """
    result = env.config.remove_override(*keys, **options)
    return _show_result(result, "no longer overridden", dry_run=options["dry_run"])


def _read_value(key: str | None, text: str | None, file: Path | None, type_name: str | None) -> Json:
    if text is not None and file is not None:
        raise SettingsError("--value and --value-file exclude each other", hint="give one of them")
    if type_name is None:
        raise SettingsError("the type of the value is missing", hint=f"--type {'|'.join(typed.TYPES)}")
    if file is not None:
        text = read_text(file, "the value file", "name it with --value-file")
        text = text.removesuffix("\n").removesuffix("\r") if type_name == "str" else text
        return typed.parse(text, type_name, f"the value file {file}")
    if text is None:
        if type_name != "null":
            raise SettingsError("the value is missing", hint="--value TEXT, --value-file FILE, or --value-file -")
        return None
    path = () if key is None else parse_key(key)
    subject = (
        "--value" if not path or is_secret_path(path) else f"--value {sanitize_line(repr(text), _MAX_VALUE_LENGTH)}"
    )
    value = typed.parse(text, type_name, subject)
    reject_secrets(path, value, _USE_FILE_HINT)
    return value


def _show_matches(environment_id: int, key: KeyPath, matches: Sequence[PlacedKey], form: str) -> None:
    from configdb_sync.cli.override_output import format_value
    from configdb_sync.queries.key_places import alike

    if form != "plain":
        entries = [
            {
                "data_source": match.data_source,
                "level": format_level_path(match.levels),
                "kind": match.kind,
                "value": match.value,
            }
            for match in matches
        ]
        click.echo(typed.render({"environment": environment_id, "key": list(key), "places": entries}, form))
        return
    for group in alike(matches):
        first, level = group[0], "the root"
        if first.levels:
            level = f"{first.levels[-1][0]} {format_names(match.levels[-1][1] for match in group)}"
        click.echo(
            sanitize_line(
                f"{first.data_source}  {format_key(key)} = {format_value(first.value)}  ({first.kind} at {level})"
            )
        )


def _show_result(result: RawResult, verb: str, *, dry_run: bool) -> ExitCode:
    from configdb_sync.cli.config_output import show_raw_result

    return show_raw_result(result, verb, dry_run=dry_run)
