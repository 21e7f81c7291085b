"""``configdb-sync history``: show sync runs, changes and document versions, and undo changes."""

import functools
from collections.abc import Callable
from typing import Any

import click

from configdb_sync.api.environment import Environment
from configdb_sync.api.history import DocumentHistory, History
from configdb_sync.api.wiring.session import Session
from configdb_sync.api.workspace import Workspace
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.cli.help import CommandGroup
from configdb_sync.cli.history_output import (
    ENTRY_TABLE,
    KEY_TABLE,
    VERSION_DIFF_TABLE,
    VERSION_TABLE,
    ChangeDetailsOutput,
    HistoryOutput,
    KeyHistoryOutput,
    RunDetailsOutput,
    VersionDiffOutput,
    VersionListOutput,
    show_details,
    show_erasure,
    show_log,
    show_version_diff,
    show_versions,
)
from configdb_sync.cli.options import (
    CONNECTION_SETTINGS,
    data_source_option,
    env_option,
    key_option,
    level_option,
    reason_option,
    with_session,
    yes_option,
)
from configdb_sync.cli.output import ask_for_confirmation
from configdb_sync.cli.override_flags import WRITE_SETTINGS, dry_run_option, with_sync
from configdb_sync.cli.override_output import show_change_and_sync, show_raw_change
from configdb_sync.cli.tables import TableOutput, table_options
from configdb_sync.errors import SettingsError


def _with_history[F: Callable[..., Any]](function: F) -> F:
    """Add the options that select a history, and pass the command a ``History`` and a ``DocumentHistory``.

    The ``DocumentHistory`` argument is None unless ``--data-source`` is given.
    """

    @with_session(*CONNECTION_SETTINGS)
    @env_option(
        "The environment ID. Showing a change or using --data-source requires a single environment."
        "  [default: the env setting, or all environments]",
        min_id=0,
    )
    @data_source_option("Show the versions of this data source, including versions written by other tools.")
    @level_option
    @click.option("--values", is_flag=True, help="Show the data source's values instead of its overrides.")
    @functools.wraps(function)
    def wrapper(
        session: Session,
        *,
        environment: int | None,
        data_source: str | None,
        level: str | None,
        values: bool,
        **options: Any,
    ) -> Any:
        if data_source is None and (level is not None or values):
            raise SettingsError("--level and --values need a data source", hint="add --data-source NAME")
        # Do not look up the default environment in ConfigDB, so that runs can be listed while ConfigDB is down.
        workspace = Workspace.from_session(session)
        env_history = workspace.history if environment is None else workspace.environment(environment).history
        document = None if data_source is None else env_history.document(data_source, level=level, values=values)
        return function(env_history, document, **options)

    return wrapper  # type: ignore[return-value]


@click.group("history", cls=CommandGroup)
def history() -> None:
    """List runs and changes, and undo a change."""


@history.command("list", example="configdb-sync history list --env 1 --since 7d")
@_with_history
@click.option(
    "--limit",
    type=click.IntRange(1, 100_000),
    metavar="N",
    help="Maximum number of entries to show.  [default: 20, or no limit with --since or --key]",
)
@click.option("--since", metavar="TIME", help="Show only entries since this time, such as 12h, 7d or 2027-03-01.")
@key_option("Show the changes to this key, its parents or its subkeys, including those by Fuel and by hand.")
@click.option("--erase", is_flag=True, help="Erase the earlier values of --key from everything that is stored.")
@reason_option
@dry_run_option
@yes_option
@table_options(HistoryOutput | KeyHistoryOutput | VersionListOutput, ENTRY_TABLE, KEY_TABLE, VERSION_TABLE)
def list_entries(
    env_history: History,
    document: DocumentHistory | None,
    *,
    limit: int | None,
    since: str | None,
    key: str | None,
    erase: bool,
    output: TableOutput,
    **erase_options: Any,
) -> ExitCode | None:
    """List sync runs and changes, newest first.

    With --data-source, lists the versions of that document instead, with the author, time, run and reason of each.

    With --key and --erase, erases the key's earlier values, such as an old password, after asking for confirmation.
    """
    if erase:
        if key is None or document or since or limit or not output.is_text:
            raise SettingsError(
                "--erase applies to all earlier values of one key", hint="give --key, and no other filter or format"
            )
        return _erase(env_history, key, **erase_options)
    if any(erase_options.values()):
        raise SettingsError("--reason, --dry-run and --yes apply only to --erase", hint="omit them")
    if document is None:
        show_log(env_history.list(limit=limit, since=since, key=key), output, by_key=key is not None)
        return None
    if since is not None:
        raise SettingsError("--since does not apply to a document's versions", hint="use --limit")
    if key is not None:
        raise SettingsError("--key does not apply to a document's versions", hint="omit --data-source")
    address, versions = document.list()
    show_versions(address, document.kind, versions[:limit], output)
    return None


def _erase(env_history: History, key: str, *, reason: str | None, dry_run: bool, yes: bool) -> ExitCode:
    result = None
    if dry_run or not yes:
        result = env_history.erase(key, dry_run=True)
        show_erasure(result, "To erase")
    if not (dry_run or (result and result.remaining)) and ask_for_confirmation("Erase them for good?", yes=yes):
        result = env_history.erase(key, reason=reason)
        show_erasure(result, "Erased")
    return ExitCode.PARTIAL if result and result.remaining else ExitCode.OK


@history.command("show", example="configdb-sync history show last --env 1")
@_with_history
@table_options(
    RunDetailsOutput | ChangeDetailsOutput | VersionDiffOutput,
    ENTRY_TABLE,
    VERSION_DIFF_TABLE,
    text_formats=("text", "markdown"),
)
@click.argument("entry_id", metavar="ID")
def show_entry(env_history: History, document: DocumentHistory | None, *, entry_id: str, output: TableOutput) -> None:
    """Show the report of a sync run, or the details of a change.

    ID is a change number, a run ID or `last`. You can shorten a run ID to its first characters. With --data-source, ID
    is a version number of that document. Secrets are masked.
    """
    if document is None:
        show_details(env_history.show(entry_id), output)
    else:
        show_version_diff(document.diff(new=entry_id), output)


@history.command("undo", example="configdb-sync history undo last --sync")
@with_sync(*WRITE_SETTINGS, min_id=0)
@reason_option
@click.argument("entry_id", metavar="ID")
def undo(env: Environment, *, entry_id: str, reason: str | None, dry_run: bool, sync: bool) -> ExitCode:
    """Revert a change.

    ID is a change number, or `last` for the most recent change. Rules are restored with their original reason, author
    and expiry time. The undo is recorded as a new change, so it can also be undone.
    """
    result = env.history.undo(entry_id, reason=reason, dry_run=dry_run)
    return show_change_and_sync(env, result) if sync else show_raw_change(result, "reverted", dry_run=dry_run)
