"""``configdb-sync diff``: compare nodes, environments, or the versions of a document."""

from collections.abc import Iterator, Mapping, Sequence

import click
import msgspec

from configdb_sync.api.wiring.session import Session
from configdb_sync.api.workspace import Workspace
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.jsonvalues import ABSENT, Json
from configdb_sync.basics.common.value_format import format_distinct_values, format_value
from configdb_sync.basics.common.wording import format_count, sanitize_line
from configdb_sync.basics.hiera.keys import KeyedOutput, KeyPath, format_key
from configdb_sync.cli.help import command, is_quiet, set_hint_environment
from configdb_sync.cli.history_output import VERSION_DIFF_TABLE, VersionDiffOutput, show_version_diff
from configdb_sync.cli.options import (
    data_source_option,
    key_option,
    level_option,
    selection_options,
    show_secrets_option,
    target_option,
    with_session,
)
from configdb_sync.cli.output import show_lines, show_masking_note, show_notes
from configdb_sync.cli.queries import QUERY_SETTINGS
from configdb_sync.cli.tables import Table, TableOutput, format_table, table_options
from configdb_sync.core.queries.comparison import Difference
from configdb_sync.core.queries.results import Comparison, KeyCounts
from configdb_sync.errors import SettingsError

_MAX_LINES_WITHOUT_SUMMARY = 40
_MAX_SUMMARY_ROWS = 15
_MAX_LISTED_NODES = 8
_MAX_VALUE_LENGTH = 60


class ValueOnNodes(msgspec.Struct):
    """One value of a compared key, and the nodes that have this value.

    Secrets are masked. ``value`` is omitted if the key does not exist on these nodes.
    """

    environment: int
    nodes: tuple[str, ...]
    value: Json = msgspec.UNSET


class KeyDifference(KeyedOutput, frozen=True):
    """A compared key, with the nodes grouped by their value for the key."""

    data_source: str
    key: KeyPath
    groups: list[ValueOnNodes]


class ComparisonOutput(msgspec.Struct):
    """The keys that differ between nodes or between two environments."""

    environments: tuple[int, ...]
    differences: list[KeyDifference]


class _DifferenceRow(msgspec.Struct):
    data_source: str
    key: KeyPath
    environment: int
    nodes: tuple[str, ...]
    value: Json


_DIFFERENCES = Table(
    "differences",
    _DifferenceRow,
    ("data_source", "key", "environment", "nodes", "value"),
    truncate=("nodes", "value"),
    formatters={"value": lambda row: format_value(ABSENT if row.value is msgspec.UNSET else row.value)},
    headings={"data_source": "source", "environment": "env"},
)


def _parse_environment_ids(
    _context: click.Context, _option: click.Parameter, option_values: Sequence[str]
) -> list[int]:
    numbers = [number.strip() for text in option_values for number in text.split(",")]
    if len(numbers) > 2 or not all(number.isascii() and number.isdigit() for number in numbers):
        raise SettingsError(
            f"--env {','.join(option_values)!r} is not one or two environment IDs",
            hint="for example: --env 1 or --env 1,2",
        )
    return [int(number) for number in numbers]


@command("diff", example="configdb-sync diff --node 1,2")
@with_session(*QUERY_SETTINGS)
@target_option(
    "--env",
    "environments",
    multiple=True,
    callback=_parse_environment_ids,
    metavar="N[,M]",
    help="The environment ID, or two IDs to compare.  [default: the env setting, or the only environment]",
)
@selection_options
@key_option("Compare only this key.")
@click.option("--details", is_flag=True, help="Show every difference, even if there are many.")
@data_source_option("Compare two versions of this data source.")
@level_option
@click.option("--values", is_flag=True, help="With --data-source: compare its values instead of its overrides.")
@click.option("--old", type=int, metavar="VERSION", help="The older version.  [default: the version before --new]")
@click.option("--new", metavar="VERSION", help="The newer version.  [default: the newest]")
@click.option("--exit-code", is_flag=True, help="Exit with status 10 if there is a difference.")
@show_secrets_option
@table_options(ComparisonOutput | VersionDiffOutput, _DIFFERENCES, VERSION_DIFF_TABLE)
def diff(
    session: Session,
    *,
    environments: list[int],
    node: tuple[str, ...] | None,
    role: tuple[str, ...] | None,
    key: str | None,
    details: bool,
    data_source: str | None,
    level: str | None,
    values: bool,
    old: int | None,
    new: str | None,
    exit_code: bool,
    show_secrets: bool,
    output: TableOutput,
) -> ExitCode:
    """Compare nodes, environments or versions.

    \b
    diff                          all nodes of an environment
    diff --node 1,2               the selected nodes
    diff --key debug              one key on all nodes
    diff --env 1,2                the values that occur in two environments
    diff -r NAME --level nodes=2  two versions of a document

    Nodes are grouped by value, smallest group first. If many keys differ, only a summary is printed. Use --key or
    --details to see their values.
    """
    if data_source is None:
        _reject_given_options(
            {"--level": level, "--values": values, "--old": old, "--new": new},
            "applies only to the versions of a document",
            hint="select the document with --data-source",
        )
    else:
        _reject_given_options(
            {"--node": node, "--role": role, "--key": key, "a second environment": len(environments) > 1},
            "cannot be combined with --data-source, which compares the versions of one document",
            hint="select a node's document with --level nodes=NAME, or omit --data-source to compare nodes",
        )
    workspace = Workspace.from_session(session)
    env, *other_envs = [*map(workspace.environment, environments)] or [workspace.environment()]
    set_hint_environment(env.id)
    if data_source is None:
        comparison = env.compare(*other_envs, key=key, node=node, role=role, show_secrets=show_secrets)
        _show_comparison(comparison, output, details=details)
        show_notes(comparison.notes)
        show_masking_note(
            [(item.path, group.value) for items in comparison.keys for item in items for group in item.groups]
        )
        has_differences = comparison.has_differences
    else:
        document = env.history.document(data_source, level=level, values=values)
        version_diff = document.diff(old, new or "last", show_secrets=show_secrets)
        show_version_diff(version_diff, output)
        show_masking_note([(change.path, change.before, change.after) for change in version_diff.changes])
        has_differences = bool(version_diff.changes)
    return ExitCode.DRIFT if exit_code and has_differences else ExitCode.OK


def _reject_given_options(options: Mapping[str, object], problem: str, *, hint: str) -> None:
    """Raise ``SettingsError`` if the user passed any of ``options``, which maps flags to their values."""
    for flag, value in options.items():
        if value is not None and value is not False:
            raise SettingsError(f"{flag} {problem}", hint=hint)


def _show_comparison(comparison: Comparison, output: TableOutput, *, details: bool) -> None:
    differences = [
        _build_key_difference(per_environment, comparison.environment_ids) for per_environment in comparison.keys
    ]
    if output.is_text:
        show_lines(map(sanitize_line, _format_comparison(comparison, differences, details=details)), color=False)
        return
    rows = (
        _DifferenceRow(difference.data_source, difference.key, group.environment, group.nodes, group.value)
        for difference in differences
        for group in difference.groups
    )
    output.show(ComparisonOutput(comparison.environment_ids, differences), rows=rows)


def _build_key_difference(differences: Sequence[Difference], environment_ids: Sequence[int]) -> KeyDifference:
    """Combine the per-environment results for a key into a single ``KeyDifference``."""
    groups = [
        ValueOnNodes(environment_id, group.nodes, msgspec.UNSET if group.value is ABSENT else group.value)
        for environment_id, difference in zip(environment_ids, differences, strict=True)
        for group in difference.groups
    ]
    return KeyDifference(differences[0].data_source, differences[0].path, groups)


def _format_comparison(comparison: Comparison, differences: Sequence[KeyDifference], *, details: bool) -> Iterator[str]:
    """Format a comparison as totals followed by the differences, which are summarized if there are many."""
    # Never summarize a single key in a single environment, because the user cannot narrow that query any further.
    is_single_key = comparison.key is not None and len(comparison.environment_ids) == 1
    if not is_single_key:
        yield from _format_totals(comparison)
        if not differences:
            return
        yield ""
    line_count = sum(1 + len(difference.groups) for difference in differences)
    if details or is_single_key or line_count <= _MAX_LINES_WITHOUT_SUMMARY:
        for difference in differences:
            yield from _format_difference(difference, comparison.environment_ids)
    else:
        yield from _format_summary_table(comparison)


def _format_totals(comparison: Comparison) -> Iterator[str]:
    predicate = f"differ in {format_count(len(comparison.keys), 'key')}" if comparison.keys else "have the same values"
    if len(comparison.environment_ids) == 1:
        is_single_node = comparison.node_count == 1
        yield "There is only one node." if is_single_node else f"The {comparison.node_count} nodes {predicate}."
        return
    first_id, second_id = comparison.environment_ids
    yield f"Environments {first_id} and {second_id} {predicate}."
    if comparison.keys:
        totals = KeyCounts.from_keys(comparison.keys)
        yield (
            f"Different values: {totals.different}. "
            f"Only in {first_id}: {totals.only_in_first}. Only in {second_id}: {totals.only_in_second}."
        )


def _format_summary_table(comparison: Comparison) -> Iterator[str]:
    counts_by_block = comparison.count_by_block()
    headings = ["source", "key", "different"]
    if len(comparison.environment_ids) > 1:
        headings += [f"only in {environment_id}" for environment_id in comparison.environment_ids]
    rows = [
        [source, _format_key_or_placeholder(path), *counts][: len(headings)]
        for (source, path), counts in list(counts_by_block.items())[:_MAX_SUMMARY_ROWS]
    ]
    yield from format_table(headings, rows, truncate=("source",))
    if len(counts_by_block) > len(rows):
        yield f"... and {len(counts_by_block) - len(rows)} more"
    if not is_quiet():
        options = "--key KEY to compare one key, or --details" if comparison.key is None else "--details"
        yield from ("", f"Add {options} to see all differences.")


def _format_difference(difference: KeyDifference, environment_ids: Sequence[int]) -> Iterator[str]:
    yield f"{difference.data_source}  {_format_key_or_placeholder(difference.key)}"
    values = [ABSENT if group.value is msgspec.UNSET else group.value for group in difference.groups]
    texts = format_distinct_values(values, _MAX_VALUE_LENGTH)
    for environment_id in dict.fromkeys(environment_ids):
        label = f"environment {environment_id}: " if len(environment_ids) > 1 else ""
        lines = [
            f"  {label}{text}  ({_format_nodes(group.nodes)})"
            for group, text in zip(difference.groups, texts, strict=True)
            if group.environment == environment_id
        ]
        yield from lines or [f"  {label}{format_value(ABSENT)}"]


def _format_key_or_placeholder(path: KeyPath) -> str:
    return format_key(path) or "(whole data source)"


def _format_nodes(node_ids: Sequence[str]) -> str:
    suffix = ", ..." if len(node_ids) > _MAX_LISTED_NODES else ""
    return f"{format_count(len(node_ids), 'node')}: {', '.join(node_ids[:_MAX_LISTED_NODES])}{suffix}"
