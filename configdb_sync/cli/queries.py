"""``configdb-sync lookup`` and ``find``: query an environment's settings."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import click
import msgspec

from configdb_sync.api.environment import Environment
from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.common.names import format_level_path
from configdb_sync.basics.common.value_format import format_value
from configdb_sync.basics.common.wording import sanitize_line
from configdb_sync.basics.hiera.keys import KeyedOutput, KeyPath, format_key, format_option_key
from configdb_sync.basics.hiera.lookup import MergeStrategy
from configdb_sync.cli.formats import output_option, show_json_with_hints
from configdb_sync.cli.help import command
from configdb_sync.cli.options import (
    CONNECTION_SETTINGS,
    NAILGUN_SETTINGS,
    check_bare_key,
    file_option,
    read_value_file,
    selection_options,
    show_secrets_option,
    target_option,
    with_environment,
)
from configdb_sync.cli.output import show_data, show_escaped_lines, show_lines, show_masking_note, show_note, show_notes
from configdb_sync.cli.tables import Table, TableOutput, table_options
from configdb_sync.configdb.client import typed
from configdb_sync.core.inventory.keys import guess_option_key, parse_key
from configdb_sync.core.overrides.model.expiry import format_time
from configdb_sync.core.queries.explanation import ExplainedOption, Explanation, OtherResult
from configdb_sync.core.queries.search import KeyMatch
from configdb_sync.core.queries.stored_keys import StoredKey
from configdb_sync.errors import SettingsError

QUERY_SETTINGS = (*CONNECTION_SETTINGS, "data_sources", "levels", "parallel")
_MAX_LISTED_NODES = 3


class EffectiveKeyRow(KeyedOutput, frozen=True):
    """A key, one of its values, and the nodes that have this value. Secrets are masked."""

    data_source: str
    key: KeyPath
    value: Json
    nodes: tuple[str, ...]


class StoredKeyRow(KeyedOutput, frozen=True):
    """A key, one of its values, and the levels at which this value or override is stored. Secrets are masked."""

    data_source: str
    key: KeyPath
    value: Json
    kind: str
    levels: tuple[str, ...]


class EffectiveKeyList(msgspec.Struct):
    """The matching keys in the nodes' effective data."""

    environment: int
    keys: list[EffectiveKeyRow]


class StoredKeyList(msgspec.Struct):
    """The matching keys in the stored documents."""

    environment: int
    keys: list[StoredKeyRow]


def _format_nodes_cell(row: EffectiveKeyRow) -> str:
    return ",".join(row.nodes) if len(row.nodes) <= _MAX_LISTED_NODES else f"{len(row.nodes)} nodes"


def _format_levels_cell(row: StoredKeyRow) -> str:
    return row.levels[0] if len(row.levels) == 1 else f"{len(row.levels)} levels"


_EFFECTIVE_KEYS = Table(
    "keys",
    EffectiveKeyRow,
    ("data_source", "key", "nodes", "value"),
    truncate=("value",),
    formatters={"value": lambda row: format_value(row.value), "nodes": _format_nodes_cell},
    headings={"data_source": "source"},
)
_STORED_KEYS = Table(
    "keys",
    StoredKeyRow,
    ("data_source", "key", "kind", "levels", "value"),
    truncate=("value",),
    formatters={"value": lambda row: format_value(row.value), "levels": _format_levels_cell},
    headings={"data_source": "source"},
)


@command("lookup", example="configdb-sync lookup debug --env 1 --node 3 --explain")
@with_environment(*QUERY_SETTINGS, *NAILGUN_SETTINGS, "manifests")
@selection_options
@click.argument("key", type=check_bare_key)
@click.option(
    "--merge",
    type=click.Choice([strategy.value for strategy in MergeStrategy]),
    help="How to combine the key's values from several files."
    " The default is 'first' ('deep' for the key named 'configuration')."
    " With --explain, the default is the method used by the tasks that read the key.",
)
@click.option(
    "--explain", is_flag=True, help="Show the documents that contain the key, and the tasks that may read it."
)
@target_option(
    "--from",
    "files",
    type=click.Path(path_type=Path),
    metavar="DIR",
    help="Read the nodes' files from DIR instead of querying ConfigDB.",
)
@file_option("--hiera-yaml", "hiera_yaml", text="Use FILE instead of the node's hiera.yaml.")
@click.option("--class", "calling_class", metavar="NAME", help="The Puppet class that makes the lookup.")
@click.option("--module", "calling_module", metavar="NAME", help="The Puppet module that makes the lookup.")
@show_secrets_option
@output_option(Explanation | Any)
def lookup_key(env: Environment, *, key: str, output_format: str, **options: Any) -> None:
    """Print the value that Puppet reads for a key on a node.

    Select the node with --node or --role. If you select several nodes, they must all have the same value.

    The value comes from ConfigDB and includes all overrides. With --from, it comes from the node's files instead. Data
    sources are searched in the order defined in the node's hiera.yaml, or in Fuel's default order if that file is not
    available. Secrets are masked, even when they are interpolated into other values.

    If KEY is a service option, the command prints the value in the service's configuration file, even if an override
    has another value. If the file does not set the option, the command prints the service's default.
    """
    lookup = env.lookup(key, **options)
    if lookup.explanation is None:
        if lookup.exists:
            show_data(typed.render_value(lookup.display_value, "plain" if output_format == "text" else output_format))
    elif output_format == "text":
        show_lines(map(sanitize_line, _format_explanation(lookup.explanation)))
    else:
        show_json_with_hints(lookup.explanation, env.id, output_format)
    # Do not use show_note here, because --quiet must not hide a warning that the value may be wrong.
    show_escaped_lines((f"Hiera may give another result: {clause}." for clause in lookup.unevaluated), err=True)
    show_notes(lookup.notes)
    layers = lookup.explanation.layers if lookup.explanation else ()
    others = lookup.explanation.other_results if lookup.explanation else ()
    values = [lookup.display_value, [layer.value for layer in layers], [other.value for other in others]]
    show_masking_note(values, is_bare_value=lookup.explanation is None)
    if lookup.error is not None:
        raise lookup.error


@command("find", example="configdb-sync find '*_password' --env 1")
@with_environment(*QUERY_SETTINGS, min_id=0)
@selection_options
@click.argument("pattern", type=check_bare_key)
@click.option("--value", metavar="TEXT", help="Show only keys with this value. * and ? are wildcards.")
@file_option(
    "--value-file",
    text="Search for the text in FILE, such as a secret, also inside longer values. Use - for standard input.",
    allow_dash=True,
)
@click.option(
    "--stored",
    is_flag=True,
    help="Show the levels at which a key is stored. Add `-c levels` for the full list.",
)
@show_secrets_option
@table_options(EffectiveKeyList | StoredKeyList, _EFFECTIVE_KEYS, _STORED_KEYS)
def find_keys(
    env: Environment,
    *,
    pattern: str,
    value: str | None,
    value_file: Path | None,
    stored: bool,
    output: TableOutput,
    **options: Any,
) -> None:
    """Find keys and values on all nodes.

    PATTERN is case-insensitive and matches any part of a key's dotted path. For example, `ntp` finds
    `external_ntp.ntp_list`, and `debug` finds the service option `nova.conf:DEFAULT/debug`. You can use the wildcards
    ?, [...] and *. The * wildcard also matches dots.

    A mapping such as `rabbit` is shown as a single row. To list the keys inside it, search for `rabbit.*`.

    By default, secrets are masked, and a search by value finds a secret only if you give its exact value. Add
    --show-secrets to lift both restrictions. With --value-file, --stored also searches the earlier versions and
    the history.
    """
    if value_file is not None:
        if value is not None:
            raise SettingsError("--value cannot be combined with --value-file", hint="give only one of them")
        value = read_value_file(value_file)
    search = env.find_stored if stored else env.find
    search_result = search(pattern, value=value, exact=value_file is not None, **options)
    rows: list[Any] = [_build_row(match) for match in search_result.matches]
    if not rows and output.is_text:
        # The value may be a secret, so it is not printed.
        show_note(f"No key in environment {env.id} matches {pattern}{'' if value is None else ' with that value'}.")
        if value is None:
            show_note("To search the values instead of the keys, run `configdb-sync find '*' --value VALUE`.")
            show_note(_explain_missing_option(pattern))
    elif stored:
        replace(output, table=_STORED_KEYS).show(StoredKeyList(env.id, rows))
    else:
        output.show(EffectiveKeyList(env.id, rows))
    show_notes(search_result.notes)
    show_masking_note([(row.key, row.value) for row in rows])


def _explain_missing_option(pattern: str) -> str:
    key = parse_key(pattern)
    example = f"nova.conf:DEFAULT/{pattern if pattern.isidentifier() else 'debug'}, if Nova has that option"
    option_key = format_option_key(key) or guess_option_key(key) or example
    return (
        "This command finds a service option only if it is overridden."
        " To read or set an option, write it as FILE:SECTION/OPTION, such as"
        f" {option_key}. This syntax works for OpenStack services, but not for MySQL or RabbitMQ."
    )


def _build_row(match: KeyMatch | StoredKey) -> EffectiveKeyRow | StoredKeyRow:
    if isinstance(match, KeyMatch):
        return EffectiveKeyRow(match.data_source, match.path, match.value, match.nodes)
    levels = tuple(map(format_level_path, match.levels))
    return StoredKeyRow(match.data_source, match.path, match.value, match.kind, levels)


def _format_explanation(explanation: Explanation) -> Iterator[str]:
    merge_label = "" if explanation.merge is MergeStrategy.FIRST else f", by {explanation.merge.label}"
    yield f"{format_key(explanation.key)} on node {explanation.node}{merge_label}: {_format_result(explanation)}"
    for layer in explanation.layers:
        value = "(the block lacks this key)" if layer.value is msgspec.UNSET else format_value(layer.value)
        yield f"  {layer.outcome:<8} {layer.data_source}  {layer.level}  {layer.kind}: {value}"
        if change := layer.change:
            reason = f": {change.reason}" if change.reason else ""
            yield f"{'':11}change {change.id} ({change.action}) by {change.author}, {format_time(change.time)}{reason}"
    if explanation.service:
        yield from _format_option(explanation.service)
    for other in explanation.other_results:
        yield f"By {other.merge.label}: {f'fails: {other.error}' if other.error else _format_result(other)}"
    yield from _format_readers(explanation)
    if not explanation.has_hiera_yaml:
        yield "The node's hiera.yaml is unknown, so Fuel's default order is assumed."


def _format_option(option: ExplainedOption) -> Iterator[str]:
    if option.origin == "file":
        yield f"{option.path} on node {option.node} has {option.title} = {format_value(option.value)}"
    elif option.origin == "default":
        yield f"The file on node {option.node} does not set it. The service's default is {format_value(option.value)}"
    if option.problem:
        yield f"The service could not be queried: {option.problem}."
    if option.type:
        yield f"Type: {option.type}"
    if option.help:
        yield f"Help: {option.help}"


def _format_result(result: Explanation | OtherResult) -> str:
    return format_value(result.value) if result.exists else "not found"


def _format_readers(explanation: Explanation) -> Iterator[str]:
    if explanation.readers is None:
        yield "To see which tasks read the key, give --manifests."
    elif not explanation.readers:
        yield "No task that reads the key was found for this node."
    for merge, tasks in explanation.group_readers().items():
        yield f"Tasks that may read it by {merge.label}: {', '.join(tasks)}"
    if explanation.is_globals_input:
        yield "Fuel's globals task reads this key. Keys that it derives from it change only after that task runs."
    if explanation.derived_readers:
        yield f"Other tasks that may read the derived keys: {', '.join(explanation.derived_readers)}"
    if explanation.unscanned:
        first_reason, *other_reasons = explanation.unscanned
        remainder = f" (and {len(other_reasons)} more; see --format json)" if other_reasons else ""
        yield f"Not scanned: {first_reason}{remainder}"
