"""``configdb-sync override``: set, remove and list overrides."""

import functools
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

import click
import msgspec

from configdb_sync.api.environment import Environment
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.jsonvalues import ABSENT
from configdb_sync.basics.common.value_format import format_value
from configdb_sync.basics.common.wording import format_names, format_node_ids
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.cli.assignments import parse_non_secret_assignment
from configdb_sync.cli.help import EditGroup
from configdb_sync.cli.options import (
    NAILGUN_SETTINGS,
    check_bare_key,
    read_value_file,
    reason_option,
    selection_options,
    show_secrets_option,
    target_option,
    with_environment,
    yes_option,
)
from configdb_sync.cli.output import (
    ask_for_confirmation,
    show_escaped_lines,
    show_masking_note,
    show_message,
    show_notes,
)
from configdb_sync.cli.override_file import apply_overrides, export_overrides
from configdb_sync.cli.override_flags import READ_SETTINGS, RULE_SETTINGS, validation_options, with_sync
from configdb_sync.cli.override_output import (
    format_override_status,
    format_rule_change,
    show_change_and_sync,
    show_errors_or_next_step,
    show_rule_change,
    sync_changed_nodes,
)
from configdb_sync.cli.tables import Table, TableOutput, table_options
from configdb_sync.core.inventory.keys import parse_assignment
from configdb_sync.core.overrides.model.holds import FAILURE_HINT, UNFINISHED_HINT
from configdb_sync.core.overrides.report.results import ChangeResult, OverrideOutput
from configdb_sync.core.overrides.report.warnings import CHANGED_LIST_HINT
from configdb_sync.core.overrides.tracking.states import HELD
from configdb_sync.core.overrides.validate.values import Secret
from configdb_sync.errors import SettingsError

_USE_FILE_HINT = (
    "use --from-file KEY=FILE, or --from-file KEY=- for standard input; for a list or mapping, use an overrides file"
)


class OverrideList(msgspec.Struct):
    """The rules of an environment, followed by its raw overrides and its removed overrides."""

    environment: int
    overrides: list[OverrideOutput]


def _format_value_cell(row: OverrideOutput) -> str:
    if row.kind == "removed":
        return "(reverted)"
    return "(removed)" if row.remove else format_value(row.value)


def _format_state_cell(row: OverrideOutput) -> str:
    """Return an override's state, or the number of nodes in each state if they differ."""
    counts = Counter(group.label for group in row.states for _ in group.nodes)
    if len(counts) > 1:
        return ", ".join(f"{count} {state}" for state, count in counts.most_common())
    return next(iter(counts), row.state)


def _format_state_notes(rows: Sequence[OverrideOutput]) -> Iterator[str]:
    """Yield the notes to print below the table, such as why a key is held or has not been deployed."""
    keys_by_note: dict[str, set[str]] = defaultdict(set)
    for row in rows:
        for group in row.states:
            if group.deployment:
                keys_by_note[group.deployment].add(format_key(row.key))
            if group.may_be_shadowed:
                keys_by_note["may be shadowed"].add(format_key(row.key))
            if group.equals_fuel:
                keys_by_note[f"equals Fuel's value on {format_node_ids(group.nodes)}"].add(format_key(row.key))
    for note, keys in keys_by_note.items():
        yield f"{note[0].upper()}{note[1:]}: {format_names(sorted(keys))}."
    if keys := {format_key(row.key) for row in rows for group in row.states if group.hides_list_change}:
        yield f"Fuel has changed a list that you override: {format_names(sorted(keys))}; {CHANGED_LIST_HINT}."
    for row in rows:
        for group in row.states:
            if group.label == HELD:
                key, hint = format_key(row.key), FAILURE_HINT if group.failed else UNFINISHED_HINT
                subject = f"The removal of {key}" if row.kind == "removed" else f"{key} = {_format_value_cell(row)}"
                yield f"{subject} is held on {format_node_ids(group.nodes)} by {group.cause}; {hint}."
    yield from dict.fromkeys(f"Warning: {warning}" for row in rows for warning in row.warnings)


_OVERRIDES = Table(
    "overrides",
    OverrideOutput,
    ("key", "value", "applies_to", "state", "expires_at", "reason"),
    truncate=("value", "state", "reason"),
    formatters={
        "value": _format_value_cell,
        "applies_to": lambda row: f"{row.level} (raw)" if row.kind == "raw" else row.applies_to,
        "state": _format_state_cell,
    },
    headings={"applies_to": "for", "expires_at": "expires"},
    omit_if_empty=("expires_at", "reason"),
)


@click.group("override", cls=EditGroup)
def override() -> None:
    """Override keys for a node, a role or all nodes."""


def _with_change_options(change_rules: Callable[..., ChangeResult]) -> Callable[..., ExitCode]:
    """Add the options that ``set`` and ``unset`` share, print the command's result, and sync if ``--sync`` is given."""

    @with_sync(*RULE_SETTINGS)
    @selection_options
    @target_option("--all", "all_nodes", is_flag=True, help="Select all nodes, including nodes added later.")
    @reason_option
    @functools.wraps(change_rules)
    def run(env: Environment, *, dry_run: bool, sync: bool, **options: Any) -> ExitCode:
        result = change_rules(env, dry_run=dry_run, **options)
        return show_change_and_sync(env, result) if sync else show_rule_change(result, dry_run=dry_run)

    return run


@override.command(
    "set",
    example="configdb-sync override set nova.conf:DEFAULT/cpu_allocation_ratio=4 --all\n"
    "configdb-sync override set debug=true --role compute --for 8h",
)
@_with_change_options
@click.argument("assignments", nargs=-1, metavar="[KEY=VALUE]...")
@click.option(
    "--from-file",
    "files",
    multiple=True,
    metavar="KEY=FILE",
    help="Read a secret from FILE, or - for standard input.",
)
@click.option(
    "--remove",
    "removals",
    type=check_bare_key,
    multiple=True,
    metavar="KEY",
    help="Remove this nested key from the nodes' files.",
)
@click.option(
    "--for",
    "duration",
    metavar="DURATION",
    help="Let the override expire after this duration, such as 30m, 8h, 7d or 2w.",
)
@click.option(
    "--until",
    metavar="TIME",
    help="Let the override expire at this time, or at the end of this date. The default time zone is UTC.",
)
@target_option(
    "--data-source",
    "-r",
    metavar="NAME",
    help="Change only this data source.  [default: every data source that contains the key]",
)
@validation_options
@click.option("--replace", is_flag=True, help="Make a mapping drop the keys that it does not name.")
@click.option("--force", is_flag=True, help="Take over keys that an overrides file or a tool has in the same scope.")
def set_overrides(
    env: Environment, *, assignments: Sequence[str], files: Sequence[str], removals: Sequence[str], **options: Any
) -> ChangeResult:
    """Override keys.

    Select the nodes with one of --node, --role or --all. KEY is either a dotted Hiera key, such as a.b.c, or a service
    option in the form FILE:SECTION/OPTION.

    VALUE is converted to the type of the current value. Write a list as [a, b] for a Hiera key, and as a,b for a
    service option. A mapping changes only the keys that it names.
    """
    # Read the files first, so that the mistake `KEY --from-file FILE` produces an error about the --from-file syntax.
    secrets = _read_secrets(files)
    arguments = [parse_non_secret_assignment(text, _USE_FILE_HINT) for text in assignments]
    values = [*arguments, *secrets, *((key, ABSENT) for key in removals)]
    return env.overrides.set_many(values, **options)


def _read_secrets(assignments: Sequence[str]) -> list[tuple[KeyPath, Secret]]:
    """Read the secret for each ``KEY=FILE`` argument."""
    if not all(assignment.partition("=")[2] for assignment in assignments):
        raise SettingsError("--from-file needs KEY=FILE", hint="for example: --from-file nova.db_password=-")
    files = [(key, Path(name)) for key, name in map(parse_assignment, assignments)]
    if sum(str(path) == "-" for _, path in files) > 1:
        raise SettingsError("standard input can be read for only one key", hint="put the other values in files")
    return [(key, Secret(read_value_file(path, f"the {format_key(key)} file", _USE_FILE_HINT))) for key, path in files]


@override.command("unset", example="configdb-sync override unset debug --role compute")
@_with_change_options
@click.argument("keys", type=check_bare_key, nargs=-1, required=True, metavar="KEY...")
def unset_overrides(env: Environment, *, keys: Sequence[str], **options: Any) -> ChangeResult:
    """Remove override rules.

    Use the same --node, --role or --all option that you used to set the rules. If a key has both a permanent and a
    temporary rule, both are removed.

    To remove a raw override, use `configdb-sync config rm-override`. To remove all overrides, use
    `configdb-sync override clear`.
    """
    return env.overrides.unset(*keys, **options)


@override.command("clear", example="configdb-sync override clear --dry-run")
@with_sync(*RULE_SETTINGS)
@reason_option
@yes_option
def clear_overrides(env: Environment, *, reason: str | None, dry_run: bool, sync: bool, yes: bool) -> ExitCode:
    """Remove all overrides of an environment.

    Lists the rules and raw overrides, and asks for confirmation. The removal is recorded as a single change, which you
    can revert with `configdb-sync history undo last`.

    Services keep using the overridden values until you run `configdb-sync deploy`. Clear the overrides and deploy
    before you uninstall the plugin. See "Uninstall" in the installation guide.
    """
    preview = env.overrides.clear(reason=reason, dry_run=True)
    if preview.change is None:
        show_message(f"Environment {env.id} has no overrides.")
        return ExitCode.OK
    show_message(f"Plan for environment {env.id}; nothing has been removed yet:")
    show_escaped_lines(format_rule_change(preview))
    if dry_run:
        return show_errors_or_next_step(preview, dry_run=True)
    if not ask_for_confirmation(f"Remove all overrides of environment {env.id}?", yes=yes):
        show_message("Nothing was changed.")
        return ExitCode.PARTIAL
    result = env.overrides.clear(reason=reason, confirmed=preview)
    show_message(f"Removed all overrides of environment {env.id}.")
    return sync_changed_nodes(env, result) if sync else show_errors_or_next_step(result)


@override.command("list", example="configdb-sync override list --node 2")
@with_environment(*READ_SETTINGS, *NAILGUN_SETTINGS, min_id=0)
@selection_options
@click.option(
    "--expiring",
    metavar="TIME",
    help="Show only rules that have expired or will expire by TIME, which is a date or a duration such as 7d.",
)
@click.option("--details", is_flag=True, help="Show each override's author, reason, and state on each node.")
@show_secrets_option
@table_options(OverrideList, _OVERRIDES)
def list_overrides(env: Environment, *, details: bool, show_secrets: bool, output: TableOutput, **filters: Any) -> None:
    """List rules and raw overrides, with their state.

    An override has a state on each node: pending (not yet in the node's files), synced (in the files), deployed
    (applied by a deployment), held (until a rollout reaches the node), shadowed (another value takes precedence) or
    blocked (cannot be applied).

    A removed override remains in the list until its removal is deployed.
    """
    statuses = env.overrides.list(show_secrets=show_secrets, include_removed=True, **filters)
    if details and statuses and output.is_text:
        show_escaped_lines(line for status in statuses for line in format_override_status(status))
    else:
        message = "No override matches." if any(filters.values()) else f"Environment {env.id} has no overrides."
        rows = [status.to_output() for status in statuses]
        output.show(OverrideList(env.id, rows), empty_message=message)
        if output.is_text:
            show_notes(_format_state_notes(rows))
    show_masking_note([status.value for status in statuses])


override.add_command(export_overrides)
override.add_command(apply_overrides)
