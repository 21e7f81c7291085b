"""Print the result of changing raw documents (U16, U25). Commands import this module when they run."""

from __future__ import annotations

import click

from configdb_sync.cli.output import show_note
from configdb_sync.cli.override_output import format_result, show_outcome, show_wrapped
from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.common.names import format_names, sanitize_line
from configdb_sync.hiera.keys import format_key
from configdb_sync.overrides.node_data import RawOverride
from configdb_sync.overrides.raw_documents import RawResult


def show_raw_result(result: RawResult, verb: str, *, dry_run: bool) -> ExitCode:
    """Print the changed keys of each document, then the effect on the nodes. ``verb`` is a past participle."""
    for document in result.documents:
        address, keys = document.address, format_names(map(format_key, document.changed_keys))
        outcome = f"{'would be ' if dry_run else ''}{verb}: {keys}" if keys else "nothing to do"
        click.echo(
            sanitize_line(f"{address.data_source} at {address.level_text}, environment {address.env}: {outcome}.")
        )
    show_wrapped(format_result(result))
    for status in result.statuses:
        if isinstance(status.override, RawOverride) and status.nodes and not status.has_effect:
            click.echo(
                sanitize_line(f"Warning: the raw override of {format_key(status.key)} has no effect on any node.")
            )
    for note in result.notes:
        show_note(sanitize_line(note))
    if result.change is None and not (dry_run or result.errors) and any(edit.changed_keys for edit in result.documents):
        return ExitCode.OK  # There is no history entry, which show_outcome would take for "nothing changed".
    return show_outcome(result, dry_run=dry_run)
