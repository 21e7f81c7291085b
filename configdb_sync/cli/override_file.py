"""``configdb-sync override export`` and ``apply``: manage rules in a version-controlled file."""

import functools
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

import click
import msgspec

from configdb_sync.api.environment import Environment
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.wording import format_count, format_names
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.cli.formats import output_option, show_json_with_hints
from configdb_sync.cli.help import command
from configdb_sync.cli.options import (
    file_option,
    get_input_stream,
    reason_option,
    selection_options,
    show_secrets_option,
    target_option,
    with_environment,
    write_output_file,
)
from configdb_sync.cli.output import show_message, show_note, show_notes
from configdb_sync.cli.override_flags import READ_SETTINGS, RULE_SETTINGS, validation_options, with_sync
from configdb_sync.cli.override_output import show_changed_rules, show_rule_change, sync_changed_nodes
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.parse.file import OverridesFile
from configdb_sync.core.overrides.parse.file_apply import check_overrides_file, read_overrides_file
from configdb_sync.core.overrides.report.results import ApplyResult, OverrideOutput
from configdb_sync.core.overrides.validate.ownership import describe_manager
from configdb_sync.errors import SettingsError


class ApplyOutput(msgspec.Struct):
    """The result of applying an overrides file.

    Lists the rules that changed, and the state of every rule in the file. Secrets are masked.
    """

    name: str
    environment: int
    dry_run: bool
    added: list[Rule]
    removed: list[Rule]
    taken_over: list[Rule]
    undeclared: list[Rule]
    unmanaged: list[Rule]
    has_differences: bool
    overrides: list[OverrideOutput]
    expired_keys: tuple[KeyPath, ...]
    left_out: tuple[KeyPath, ...]
    replaced_damaged: bool
    warnings: list[str]
    errors: list[str]


@command("export", example="configdb-sync override export --name cloud --output cloud.yaml")
@with_environment(*READ_SETTINGS)
@file_option("--output", text="Write to FILE, with mode 0600.  [default: standard output]", allow_dash=True)
@click.option(
    "--name",
    metavar="NAME",
    help="A name for the file, used to track which rules it manages.  [default: a random name]",
)
@show_secrets_option
def export_overrides(env: Environment, *, output: Path | None, name: str | None, show_secrets: bool) -> None:
    """Write all rules as an overrides file.

    Each secret becomes a reference to an environment variable, which must be set when the file is applied.
    """
    export = env.overrides.export(name=name, show_secrets=show_secrets)
    if output is None or str(output) == "-":
        click.echo(export.text, nl=False)
    else:
        write_output_file(output, export.text, "--output")
        show_message(f"Wrote {format_count(len(export.rules), 'rule')} to {output}.")
    if export.variables:
        show_note("Secrets are omitted. Add --show-secrets, or set these variables before you apply the file:")
        show_notes(f"  {variable}" for variable in export.variables)
    if export.omitted:
        omitted_names = format_names(map(str, export.omitted))
        show_notes([f"A file cannot express raw overrides, so it omits {omitted_names}."])


def _with_overrides_file(function: Callable[..., ExitCode]) -> Callable[..., ExitCode]:
    """Add the FILE argument, and parse the overrides file before the settings are loaded.

    The order matters because the settings depend on the environment that the file specifies. It also lets
    ``--syntax-only`` work without any settings.
    """

    @click.argument("path", metavar="FILE", type=click.Path(allow_dash=True, path_type=Path))
    @functools.wraps(function)
    def run(*, path: Path, environment: int | None, syntax_only: bool, **options: Any) -> ExitCode:
        if syntax_only and (not options["dry_run"] or options["exit_code"] or options["output_format"] != "text"):
            raise SettingsError(
                "--syntax-only requires --dry-run, and cannot be combined with --exit-code or --format",
                hint="to check the file's syntax, use --dry-run --syntax-only",
            )
        file = read_overrides_file(path, get_input_stream(path))
        if syntax_only:
            check_overrides_file(file)
            show_message("The file's syntax is valid. Its keys, nodes and references were not checked.")
            return ExitCode.OK
        return function(file=file, environment=environment or file.content.environment, **options)

    return run


@command("apply", example="configdb-sync override apply cloud.yaml --prune --dry-run")
@_with_overrides_file
@with_sync(*RULE_SETTINGS)
@selection_options
@target_option("--all", "all_nodes", is_flag=True, help="Select all nodes, including nodes added later.")
@click.option("--prune", is_flag=True, help="Remove the rules that the file manages but no longer declares.")
@click.option(
    "--force",
    is_flag=True,
    help="Take over keys from other files, tools or commands. Also replace all stored rules if they are damaged.",
)
@click.option(
    "--syntax-only", is_flag=True, help="With --dry-run, check only the syntax. Does not require ConfigDB or secrets."
)
@click.option("--exit-code", is_flag=True, help="Exit with status 10 if the rules differed from FILE.")
@reason_option
@validation_options
@output_option(ApplyOutput)
def apply_overrides(
    env: Environment,
    *,
    file: OverridesFile,
    dry_run: bool,
    sync: bool,
    exit_code: bool,
    output_format: str,
    **options: Any,
) -> ExitCode:
    """Apply the rules in an overrides file.

    All entries are applied atomically. Use - as FILE to read standard input. If FILE specifies an environment, that
    environment is the default for --env.

    An equal rule that another file, a tool or a command has set stays with its owner, unless you pass --force. Other
    rules that FILE does not manage are listed but not changed. They affect --exit-code only if FILE has
    `complete: true`.

    FILE can also be in Fuel's openstack-config format. Each option then becomes a rule, and you must select the nodes
    with --all, --role or --node.
    """
    if sync and output_format != "text":
        raise SettingsError(
            "--sync cannot be combined with --format", hint="omit --sync, and then run `configdb-sync sync`"
        )
    result = env.overrides.apply(file, dry_run=dry_run, **options)
    if output_format != "text":
        show_json_with_hints(
            _build_apply_output(file.content.name, env.id, result, dry_run=dry_run), env.id, output_format
        )
    elif sync:
        show_changed_rules(result)
    else:
        show_rule_change(result, dry_run=dry_run)
    show_notes(_format_notes(result, file.content.name))
    if output_format == "text":
        show_message(_format_total(result, dry_run=dry_run))
    if sync and (sync_exit_code := sync_changed_nodes(env, result)):
        return sync_exit_code
    if result.errors:
        return ExitCode.PARTIAL
    return ExitCode.DRIFT if exit_code and result.has_differences else ExitCode.OK


def _build_apply_output(name: str, environment_id: int, result: ApplyResult, *, dry_run: bool) -> ApplyOutput:
    def mask(rules: Iterable[Rule]) -> list[Rule]:
        return [rule.mask(result.masker) for rule in rules]

    return ApplyOutput(
        name=name,
        environment=environment_id,
        dry_run=dry_run,
        added=mask(result.added_rules),
        removed=mask(result.removed_rules),
        taken_over=mask(result.taken_over),
        undeclared=mask(result.undeclared),
        unmanaged=mask(result.unmanaged),
        has_differences=result.has_differences,
        overrides=[status.to_output() for status in result.statuses],
        expired_keys=result.expired_keys,
        left_out=result.left_out,
        replaced_damaged=result.replaced_damaged,
        warnings=[f"{warning.message} ({format_names(node_ids)})" for warning, node_ids in result.warnings.items()],
        errors=[str(error) for error in result.errors],
    )


def _format_notes(result: ApplyResult, name: str) -> Iterator[str]:
    if result.replaced_damaged:
        yield "Found a damaged or missing rules document. --force rebuilds it from this file alone."
    rules = [status.override for status in result.statuses if isinstance(status.override, Rule)]
    if names := format_names(f"{rule} (set by {describe_manager(rule)})" for rule in rules if rule.manager != name):
        yield f"These equal rules stay with their owners, unless you pass --force: {names}."
    if result.expired_keys:
        yield f"The entry for {format_names(map(format_key, dict.fromkeys(result.expired_keys)))} has expired."
    if result.left_out:
        yield "These entries are not service options, so they are not converted to rules and remain in Fuel:"
        yield from (f"  {format_key(key)}" for key in result.left_out)
    if undeclared := result.undeclared:
        pronoun = "them" if undeclared[1:] else "it"
        yield f"The file no longer declares {', '.join(map(str, undeclared))}; --prune removes {pronoun}."
    for manager in dict.fromkeys(map(describe_manager, result.unmanaged)):
        names = ", ".join(str(rule) for rule in result.unmanaged if describe_manager(rule) == manager)
        yield f"The file does not declare {names} (set by {manager})."
    if names := format_names(map(str, result.raw)):
        yield f"A file cannot manage raw overrides, so these are left unchanged: {names}."


def _format_total(result: ApplyResult, *, dry_run: bool) -> str:
    # The history records a changed rule as a removal and an addition with the same rule ID.
    new_ids = {rule.id for rule in result.added_rules}
    old_ids = {rule.id for rule in result.removed_rules}
    takeover_text = f" ({len(result.takeovers)} taken over)" if result.takeovers else ""
    counts = [
        f"{format_count(len(new_ids - old_ids), 'rule')} added",
        f"{len(new_ids & old_ids)} changed",
        f"{len(old_ids - new_ids)} removed",
        f"{len(result.statuses) - len(new_ids)} unchanged{takeover_text}",
    ]
    if other_count := len(result.undeclared) + len(result.unmanaged):
        counts.append(f"{other_count} not in the file")
    label = "Total (dry run)" if dry_run else "Total"
    return f"{label}: {', '.join(counts)}."
