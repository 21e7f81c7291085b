"""``configdb-sync history`` and ``diff``: runs, changes, and the versions of raw documents (U14, U17)."""

from __future__ import annotations

import functools
from collections.abc import Callable
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import click

from configdb_sync.cli import completion
from configdb_sync.cli.help import CommandGroup, command
from configdb_sync.cli.listing import ListOutput, list_options
from configdb_sync.cli.options import (
    CONNECTION_SETTINGS,
    F,
    data_source_option,
    env_option,
    level_option,
    with_environment,
    with_session,
)
from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.errors import SettingsError

if TYPE_CHECKING:
    from configdb_sync.api import Environment
    from configdb_sync.api.history import DocumentHistory, History
    from configdb_sync.api.session import Session

_ENTRY_COLUMNS = (
    *("id", "type", "time", "environment", "kind", "author", "reason", "summary", "run", "stage", "started"),
    *("finished", "outcome", "exit", "nodes", "uploads", "writes", "problems", "bytes", "host", "source", "digest"),
)
_VERSION_COLUMNS = ("number", "time", "author", "run", "comment", "digest")
_DIFF_COLUMNS = ("key", "before", "after")

_values_option = click.option("--values", is_flag=True, help="The data source's values, not its overrides.")


def _with_history(*setting_names: str) -> Callable[[F], F]:
    """Pass a ``History``, and a ``DocumentHistory`` or None.

    Unlike ``with_environment``, this does not ask ConfigDB for the default environment: runs do not need one.
    """

    def decorate(function: F) -> F:
        @with_session(*CONNECTION_SETTINGS, *setting_names)
        @env_option("The environment.  [default: the setting env, else all or the only one]", min_id=0, required=False)
        @data_source_option("Work on the versions of this data source, which include other tools' writes.")
        @level_option
        @_values_option
        @functools.wraps(function)
        def wrapped(
            session: Session,
            *,
            environment: int | None,
            data_source: str | None,
            level: str | None,
            values: bool,
            **options: Any,
        ) -> Any:
            from configdb_sync.api import Workspace

            if data_source is None and (level is not None or values):
                raise SettingsError("--level and --values need a data source", hint="name it with --data-source")
            with Workspace.from_session(session) as workspace:
                log = workspace.history if environment is None else workspace.environment(environment).history
                document = None if data_source is None else log.document(data_source, level=level, values=values)
                return function(log, document, **options)

        return wrapped  # type: ignore[return-value]

    return decorate


@click.group("history", cls=CommandGroup)
def history() -> None:
    """List runs and changes, and undo a change."""


@history.command("list", example="configdb-sync history list --env 1 --since 7d")
@_with_history()
@click.option(
    "--limit", type=click.IntRange(1, 100_000), metavar="N", help="List length.  [default: 20; with --since all]"
)
@click.option("--since", metavar="DURATION", help="Only entries within this time, like 12h or 7d.")
@list_options("entries", *dict.fromkeys((*_ENTRY_COLUMNS, *_VERSION_COLUMNS)))
def list_entries(
    log: History, document: DocumentHistory | None, *, limit: int | None, since: str | None, output: ListOutput
) -> None:
    """List runs and changes, the newest first.

    With --data-source, list all versions of that document instead: who wrote each, when, in which run and why.
    """
    from configdb_sync.cli import history_output

    if document is None:
        history_output.show_log(log.list(limit=limit, since=since), _narrow(output, "entries", _ENTRY_COLUMNS))
        return
    if since is not None:
        raise SettingsError("--since does not apply to a document's versions", hint="use --limit")
    address, versions = document.list()
    history_output.show_versions(
        address, document.kind, versions[:limit], _narrow(output, "versions", _VERSION_COLUMNS)
    )


@history.command("show", example="configdb-sync history show last --env 1")
@_with_history()
@list_options("entries", *_ENTRY_COLUMNS, *_DIFF_COLUMNS, text_formats=("text", "markdown"))
@click.argument("entry_id", metavar="ID", shell_complete=completion.complete_runs)
def show_entry(log: History, document: DocumentHistory | None, *, entry_id: str, output: ListOutput) -> None:
    """Show a run's report, or what a change did.

    ID is a change's number, the beginning of a run's ID, or `last`. With --data-source, it is a version of that
    document. Secrets are masked.
    """
    from configdb_sync.cli import history_output

    if document is None:
        history_output.show_details(log.show(entry_id), _narrow(output, "entries", _ENTRY_COLUMNS))
    else:
        history_output.show_diff(document.diff(new=entry_id), _narrow(output, "changes", _DIFF_COLUMNS))


@history.command("undo", example="configdb-sync history undo last --env 1 --dry-run")
@_with_history("wait")
@click.option(
    "--to",
    "version",
    type=click.IntRange(0),
    metavar="VERSION",
    help="With --data-source, instead of ID: go back to this version.",
)
@click.option("--reason", metavar="TEXT", help="Reason for the change, for the history.")
@click.option("--dry-run", is_flag=True, help="Only show what would change on the nodes.")
@click.argument("entry_id", metavar="ID", required=False)
def undo(
    log: History,
    document: DocumentHistory | None,
    *,
    entry_id: str | None,
    version: int | None,
    reason: str | None,
    dry_run: bool,
) -> ExitCode:
    """Reverse a change.

    ID is a change's number, or `last` for the last change. With --data-source, it is a version of that document. Rules
    get their reason, author and expiry back. An undo is itself a change, and can be undone.
    """
    from configdb_sync.cli.config_output import show_raw_result

    if entry_id is not None and version is None:
        result = (document or log).undo(entry_id, reason=reason, dry_run=dry_run)
    elif entry_id is None and version is not None and document is not None:
        result = document.restore(version, reason=reason, dry_run=dry_run)
    else:
        raise SettingsError(
            "give either an ID, or --to with --data-source", hint="`configdb-sync history list` shows the IDs"
        )
    return show_raw_result(result, "reverted", dry_run=dry_run)


@command("diff", example="configdb-sync diff --env 1 --level nodes=3 --data-source globals --old 2")
@with_environment(*CONNECTION_SETTINGS, min_id=0)
@data_source_option(required=True)
@level_option
@_values_option
@click.option("--old", type=int, metavar="VERSION", help="Older version.  [default: the one before --new]")
@click.option("--new", default="last", metavar="VERSION", help="Newer version.  [default: the newest]")
@list_options("changes", *_DIFF_COLUMNS)
def diff(env: Environment, *, old: int | None, new: str, output: ListOutput, **document: Any) -> None:
    """Show the changes between two versions.

    Secrets are masked.
    """
    from configdb_sync.cli.history_output import show_diff

    show_diff(env.history.document(**document).diff(old, new), output)


def _narrow(output: ListOutput, name: str, columns: tuple[str, ...]) -> ListOutput:
    """Restrict the output to the columns of one of the lists that a command can show."""
    for column in output.columns:
        if column not in columns:
            raise SettingsError(f"{name} have no column {column!r}", hint=f"use {', '.join(columns)}")
    return replace(output, name=name, known=columns)
