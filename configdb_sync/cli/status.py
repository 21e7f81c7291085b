"""``configdb-sync status``: the status of environments and their nodes."""

from collections.abc import Iterator
from functools import partial
from pathlib import Path

import click
import msgspec

from configdb_sync.api.status import export_status
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.hints import add_environment
from configdb_sync.basics.common.wording import format_names
from configdb_sync.cli.help import command
from configdb_sync.cli.options import (
    CONNECTION_SETTINGS,
    NAILGUN_SETTINGS,
    env_option,
    file_option,
    with_session,
    write_output_file,
)
from configdb_sync.cli.output import show_note, show_notes
from configdb_sync.cli.tables import Table, TableOutput, table_options
from configdb_sync.operations.status.export import StatusExport
from configdb_sync.operations.status.notes import iter_notes
from configdb_sync.operations.status.views.environments import EnvironmentSummary


class StatusOutput(msgspec.Struct):
    """The status of environments."""

    environments: list[EnvironmentSummary]


def _format_key_count(state: str, row: EnvironmentSummary) -> str:
    count = getattr(row.overridden_keys, state, "")
    return "unknown" if count is None else str(count)


def _format_node_count(state: str, row: EnvironmentSummary) -> str:
    return str(len(getattr(row.nodes, state)) or "")


_KEY_COLUMNS = {f"overridden_keys.{state}": state for state in ("pending", "synced", "deployed")}
_NODE_COLUMNS = {f"nodes.{state}": state for state in ("failed", "withheld", "drifted", "edited")}
_ENVIRONMENTS = Table(
    "environments",
    EnvironmentSummary,
    (
        *("environment", "status", "nodes.count", *_NODE_COLUMNS, "finding_count", *_KEY_COLUMNS),
        "last_run.started_at",
    ),
    formatters={
        "status": lambda row: row.status or "unknown",
        **{column: partial(_format_node_count, state) for column, state in _NODE_COLUMNS.items()},
        **{column: partial(_format_key_count, state) for column, state in _KEY_COLUMNS.items()},
    },
    headings={
        "environment": "env",
        "nodes.count": "nodes",
        "last_run.started_at": "last run",
        "finding_count": "findings",
        **_NODE_COLUMNS,
        **_KEY_COLUMNS,
        "overridden_keys.synced": "not deployed",
    },
    omit_if_empty=(*_NODE_COLUMNS, *_KEY_COLUMNS),
)


@command("status", example="configdb-sync status --env 1 --html status.html")
@with_session(*CONNECTION_SETTINGS, *NAILGUN_SETTINGS, "levels")
@env_option("Show only this environment.  [default: the env setting, or all environments]")
@file_option(
    "--html", "html_file", text="Also write an HTML status page with nodes, runs and documents to FILE (mode 0600)."
)
@click.option(
    "--exit-code",
    is_flag=True,
    help="Exit with status 3 after an error or a failed run or check, or 10 if there are findings or pending keys.",
)
@table_options(StatusOutput, _ENVIRONMENTS)
def status(
    session: Session,
    *,
    environment: int | None,
    html_file: Path | None,
    exit_code: bool,
    output: TableOutput,
) -> ExitCode:
    """Show the status of environments and their nodes.

    For each environment, shows the number of nodes, and how many are failed, withheld, drifted or edited. A node is
    shown as edited if a sync recently uploaded a manual edit from it.

    Also shows the number of open findings, and how many overridden keys are pending, not yet deployed, or deployed.
    Each key is counted once per node. To list the findings, run `configdb-sync watch --last`.
    """
    export = export_status(session, environment or session.settings.env, with_html=html_file is not None)
    empty_message = "No environment is being synced." if export.obstacles else "No environment has a status yet."
    output.show(StatusOutput(export.summaries), empty_message=empty_message)
    show_notes(_iter_notes(export))
    _explain_missing_status(export)
    if html_file is not None and export.html is not None:
        write_output_file(html_file, export.html, "--html")
        show_note(f"Wrote {html_file}.")
    return export.exit_code if exit_code else ExitCode.OK


def _iter_notes(export: StatusExport) -> Iterator[str]:
    """Yield the notes that explain the table. Environments with the same note share one line."""
    failures = (
        (summary.environment, add_environment(f"{summary.status_details}.", summary.environment))
        for summary in export.environments
        if summary.status in {"ERROR", "DELETED"}
    )
    ids_by_note = group_pairs((note, str(environment_id)) for environment_id, note in (*failures, *iter_notes(export)))
    for note, ids in ids_by_note.items():
        yield f"Environment{'s' if len(set(ids)) > 1 else ''} {format_names(dict.fromkeys(ids))}: {note}"


def _explain_missing_status(export: StatusExport) -> None:
    for environment_id in sorted({*export.unlisted_ids} - {obstacle.environment for obstacle in export.obstacles}):
        show_note(
            f"Environment {environment_id} is in ConfigDB, but has no status."
            " It has not been synced with this state directory."
        )
    for environment in export.environments:
        if environment.status is not None or export.skipped_nodes.get(environment.environment):
            continue
        if environment.environment in export.failed_checks:
            continue
        if environment.status_details and not environment.nodes.count:
            show_note(f"Environment {environment.environment}: {environment.status_details}.")
        else:
            show_note(
                f"The status of environment {environment.environment} is unknown until its nodes' files are synced."
                " A sync from Nailgun does not read them."
            )
