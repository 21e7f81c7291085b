"""``configdb-sync config``: read and write raw ConfigDB documents.

The subcommands are named after those of ``fuel2 config``.
"""

from pathlib import Path
from typing import Any

import click

from configdb_sync.api.environment import Environment
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.common.masking import is_secret_path
from configdb_sync.basics.common.wording import sanitize_line
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.cli.assignments import parse_non_secret_assignment, reject_secrets
from configdb_sync.cli.formats import output_option
from configdb_sync.cli.help import EditGroup
from configdb_sync.cli.options import (
    CONNECTION_SETTINGS,
    combine_options,
    data_source_option,
    file_option,
    key_option,
    level_option,
    read_value_file,
    reason_option,
    selection_options,
    show_secrets_option,
    with_environment,
)
from configdb_sync.cli.output import show_data, show_masking_note
from configdb_sync.cli.override_flags import dry_run_option, with_sync
from configdb_sync.cli.override_output import show_change_and_sync, show_raw_change
from configdb_sync.configdb.client import typed
from configdb_sync.core.inventory.keys import parse_key
from configdb_sync.core.overrides.validate.values import YamlText
from configdb_sync.errors import SettingsError

_USE_FILE_HINT = "give the secret with --value-file FILE, or --value-file - for standard input"
_MAX_VALUE_LENGTH = 60
_KEY_HELP = 'The key, such as a.b. Write a."b.c" if a segment contains a dot.'

_all_keys_option = click.option(
    "--all-keys", "--yes", is_flag=True, help="Select all of the data source's keys at this level."
)
_value_options = combine_options(
    click.option(
        "--value", "-v", metavar="TEXT", help="The value. Other users can see it, so use --value-file for secrets."
    ),
    file_option("--value-file", text="Read the value from FILE, or - for standard input.", allow_dash=True),
    click.option("--type", "-t", "type_name", type=click.Choice(typed.TYPES), help="Type of the value."),
    click.option("--new-key", is_flag=True, help="Allow a key that none of the affected nodes has yet."),
    click.option("--new-node", is_flag=True, help="Allow a node that has not been synced yet."),
    click.option("--change-type", is_flag=True, help="Allow the value's type to change."),
)


@click.group("config", cls=EditGroup)
def config() -> None:
    """Read and write raw ConfigDB documents."""


@config.command("get", example="configdb-sync config get --env 1 --level nodes=3 --data-source globals --key debug")
@with_environment(*CONNECTION_SETTINGS, min_id=0)
@data_source_option()
@level_option
@key_option(_KEY_HELP)
@output_option(Any, formats=("text", *typed.FORMATS))
@click.option("--show-lookup", "-s", is_flag=True, help="Show which level each key comes from.")
@click.option("--values", is_flag=True, help="Show only the values stored at this level.")
@click.option("--overrides", is_flag=True, help="Show only the overrides stored at this level.")
@show_secrets_option
def get_value(
    env: Environment,
    *,
    data_source: str | None,
    level: str | None,
    key: str | None,
    output_format: str,
    show_lookup: bool,
    values: bool,
    overrides: bool,
    show_secrets: bool,
) -> None:
    """Print a data source, or one of its keys.

    By default, prints the effective data, which is the values merged with the overrides. The text and plain formats are
    identical. To find the data sources and levels that contain a key, use `configdb-sync find KEY --stored`.

    Secrets are masked, and `config set` rejects masked values. Use --show-secrets if you want to write the data back.
    """
    if data_source is None:
        raise SettingsError(
            "no data source was given",
            hint="give --data-source, or search all data sources with `configdb-sync find KEY --stored`",
        )
    if show_lookup + values + overrides > 1:
        raise SettingsError("--show-lookup, --values and --overrides cannot be combined", hint="give only one of them")
    value_format = "plain" if output_format == "text" else output_format
    if show_lookup:
        value: Json = env.config.get_with_levels(data_source, key, level=level, show_secrets=show_secrets)
        show_data(typed.render_lookup(value, value_format))
    else:
        if values:
            kind = "values"
        elif overrides:
            kind = "overrides"
        else:
            kind = None
        value = env.config.get(data_source, key, level=level, kind=kind, show_secrets=show_secrets)
        show_data(typed.render_value(value, value_format))
    show_masking_note(value, is_bare_value=True)


@config.command("set", example="configdb-sync config set --env 1 --data-source globals --key debug --type bool -v true")
@with_environment(*CONNECTION_SETTINGS, "wait", min_id=0)
@data_source_option(required=True)
@level_option
@key_option(_KEY_HELP)
@_value_options
@reason_option
@dry_run_option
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

    Without --key, the command writes the whole data source.

    A synced node's values come from its files, and cannot be changed. Use `override set` or `config override` instead.
    """
    raw_result = env.config.set(key=key, value=_read_value(key, value, value_file, type_name), **options)
    return show_raw_change(raw_result, "set", dry_run=options["dry_run"])


@config.command("del", example="configdb-sync config del --env 1 --data-source globals --key debug")
@with_environment(*CONNECTION_SETTINGS, "wait", min_id=0)
@data_source_option(required=True)
@level_option
@key_option(_KEY_HELP)
@_all_keys_option
@reason_option
@dry_run_option
def delete_value(env: Environment, **options: Any) -> ExitCode:
    """Delete a value at a level of the hierarchy."""
    return show_raw_change(env.config.delete(**options), "deleted", dry_run=options["dry_run"])


@config.command("override", example="configdb-sync config override --env 1 --node 3,node-4 --set debug=true --dry-run")
@with_sync(*CONNECTION_SETTINGS, "tenant", "wait", min_id=0)
@data_source_option("The data source.  [default: the one from which Puppet reads the key]")
@level_option
@selection_options
@key_option(_KEY_HELP)
@click.option("--set", "assignments", multiple=True, metavar="KEY=VALUE", help="A key and its value; may be repeated.")
@_value_options
@reason_option
def override(
    env: Environment,
    *,
    key: str | None,
    assignments: tuple[str, ...],
    value: str | None,
    value_file: Path | None,
    type_name: str | None,
    sync: bool,
    **options: Any,
) -> ExitCode:
    """Write a raw override.

    A raw override changes the keys that it names in one data source, on all nodes at or below the level. At a node's
    level, it takes precedence over rules. To change every file that has the key, use `configdb-sync override set`.
    """
    values: list[tuple[str | KeyPath | None, Json]] = [
        parse_non_secret_assignment(text, _USE_FILE_HINT) for text in assignments
    ]
    if not assignments or any(option is not None for option in (key, value, value_file, type_name)):
        values.insert(0, (key, _read_value(key, value, value_file, type_name)))
    raw_result = env.config.override(values, **options)
    if sync:
        return show_change_and_sync(env, raw_result)
    return show_raw_change(raw_result, "overridden", dry_run=options["dry_run"])


@config.command("rm-override", example="configdb-sync config rm-override --env 1 --node 3 --key debug")
@with_sync(*CONNECTION_SETTINGS, "tenant", "wait", min_id=0)
@data_source_option("The data source.  [default: the one in which the key is overridden]")
@level_option
@selection_options
@key_option(f"{_KEY_HELP} May be repeated.", multiple=True)
@_all_keys_option
@reason_option
def remove_override(env: Environment, *, keys: tuple[str, ...], sync: bool, **options: Any) -> ExitCode:
    """Remove raw overrides.

    Selected nodes that lack the override are skipped. To remove a rule, use `configdb-sync override unset`.
    """
    raw_result = env.config.remove_override(*keys, **options)
    if sync:
        return show_change_and_sync(env, raw_result)
    return show_raw_change(raw_result, "no longer overridden", dry_run=options["dry_run"])


def _read_value(key: str | None, text: str | None, file: Path | None, type_name: str | None) -> Json:
    """Read the value from ``--value`` or ``--value-file``, and convert it to the type given with ``--type``.

    Raises ``SettingsError`` if the value or its type is missing or invalid.
    """
    if text is not None and file is not None:
        raise SettingsError("--value cannot be combined with --value-file", hint="give only one of them")
    if type_name is None:
        raise SettingsError("the type of the value is missing", hint=f"give --type {'|'.join(typed.TYPES)}")
    if file is not None:
        text = read_value_file(file, type_name=type_name)
        value = typed.parse_value(text, type_name, f"the value file {file}")
        return YamlText(text) if type_name == "yaml" else value
    if text is None:
        if type_name != "null":
            raise SettingsError("the value is missing", hint="give --value TEXT or --value-file FILE")
        return None
    key_path = () if key is None else parse_key(key)
    error_subject = (
        "--value"
        if not key_path or is_secret_path(key_path)
        else f"--value {sanitize_line(repr(text), _MAX_VALUE_LENGTH)}"
    )
    value = typed.parse_value(text, type_name, error_subject)
    reject_secrets(key_path, value, _USE_FILE_HINT)
    return YamlText(text) if type_name == "yaml" else value
