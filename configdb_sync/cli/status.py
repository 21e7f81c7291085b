"""``configdb-sync status``: the status of environments and their nodes."""

from collections.abc import Iterable, Iterator
from functools import partial
from itertools import filterfalse
from pathlib import Path

import click
import msgspec

from configdb_sync.api.status import export_status
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.hints import add_environment
from configdb_sync.basics.common.wording import format_names, format_node_ids
from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.cli.help import command
from configdb_sync.cli.options import (
    CONNECTION_SETTINGS,
    NAILGUN_SETTINGS,
    env_option,
    file_option,
    with_session,
    write_output_file,
)
from configdb_sync.cli.output import SHORT_RUN_ID_LENGTH, show_note, show_notes
from configdb_sync.cli.tables import Table, TableOutput, table_options
from configdb_sync.operations.findings.model import (
    DIFFERING_FILE_KINDS,
    JOURNAL_KINDS,
    NO_EARLIER_VERSION,
    STOPPED_TEXT,
    Finding,
    FindingKind,
    describe_drift_choices,
    describe_failed_value,
    group_findings,
    is_erased_override,
    is_irreversible,
)
from configdb_sync.operations.status.export import StatusExport
from configdb_sync.operations.status.views.environments import EnvironmentStatus, EnvironmentSummary


class StatusOutput(msgspec.Struct):
    """The status of environments."""

    environments: list[EnvironmentSummary]


def _format_key_count(state: str, row: EnvironmentSummary) -> str:
    count = getattr(row.overridden_keys, state, "")
    return "unknown" if count is None else str(count)


def _format_node_count(state: str, row: EnvironmentSummary) -> str:
    return str(len(getattr(row.nodes, state)) or "")


_KEY_COLUMNS = {f"overridden_keys.{state}": state for state in ("pending", "synced", "deployed")}
_NODE_COLUMNS = {f"nodes.{state}": state for state in ("failed", "drifted", "edited")}
_EXPLAINED_KINDS = frozenset(
    {FindingKind.ROLLOUT_UNFINISHED, FindingKind.STAGE_MISSED, FindingKind.PLUGIN_DISABLED, FindingKind.INTERNAL_ERROR}
)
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

    For each environment, shows the number of nodes, and how many are failed, drifted or edited. A node is shown as
    edited if a sync recently uploaded a manual edit from it.

    Also shows the number of open findings, and how many overridden keys are pending, not yet deployed, or deployed.
    Each key is counted once per node. To list the findings, run `configdb-sync watch --last`.
    """
    export = export_status(session, environment or session.settings.env, with_html=html_file is not None)
    empty_message = "No environment is being synced." if export.obstacles else "No environment has a status yet."
    output.show(StatusOutput(export.summaries), empty_message=empty_message)
    for obstacle in export.obstacles:
        show_note(add_environment(f"Environment {obstacle.environment}: {obstacle.description}.", obstacle.environment))
    for summary in export.environments:
        notes = (f"Environment {summary.environment}: {note}" for note in _explain_nodes(summary, export))
        show_notes(add_environment(note, summary.environment) for note in notes)
        # The details of an ERROR are printed in full, and include these nodes.
        is_explained = summary.status == "ERROR" or summary.environment in export.failed_checks
        if (text := export.skipped_nodes.get(summary.environment)) and not is_explained:
            show_note(f"Environment {summary.environment}: {text}.")
    show_notes(_explain_findings(export))
    _explain_missing_status(export)
    show_notes(_explain_unread_keys(export))
    _explain_undeployed_keys(export)
    if html_file is not None and export.html is not None:
        write_output_file(html_file, export.html, "--html")
        show_note(f"Wrote {html_file}.")
    return export.exit_code if exit_code else ExitCode.OK


def _list_node_ids(findings: Iterable[Finding]) -> list[str]:
    return list(dict.fromkeys(finding.node for finding in findings if finding.node))


def _explain_nodes(environment: EnvironmentStatus, export: StatusExport) -> Iterator[str]:
    """Yield notes that explain an environment's row in the status table, starting with the failures."""
    if environment.status in {"ERROR", "DELETED"}:
        yield f"{environment.status_details}."
    if text := export.failed_checks.get(environment.environment):
        hint = "`configdb-sync admin services apply`" if text.endswith(STOPPED_TEXT) else "`configdb-sync watch --last`"
        yield f"{text}. Run {hint}."
    if environment.has_failed_run and environment.last_run is not None:
        run = environment.last_run
        run_id = run.id[:SHORT_RUN_ID_LENGTH]
        yield f"the last run ended with {run.outcome}. Run `configdb-sync history show {run_id}`."
    findings = [finding for finding in export.findings if finding.environment == environment.environment]
    drift = [finding for finding in findings if finding.kind is FindingKind.DRIFT]
    if node_ids := _list_node_ids(filterfalse(is_irreversible, drift)):
        yield f"files were changed on {format_node_ids(node_ids)}. {describe_drift_choices(environment.environment)}"
    if node_ids := _list_node_ids(filter(is_irreversible, drift)):
        yield (
            f"files on {format_node_ids(node_ids)} are new or changed, and {NO_EARLIER_VERSION}."
            " Run `configdb-sync sync` to accept them."
        )
    undecided_kinds = DIFFERING_FILE_KINDS - {FindingKind.DRIFT}
    if node_ids := _list_node_ids(finding for finding in findings if finding.kind in undecided_kinds):
        yield (
            f"files on {format_node_ids(node_ids)} differ from ConfigDB."
            " Run `configdb-sync plan`, and choose which version to keep."
        )
    if node_ids := export.restorable_ids.get(environment.environment, []):
        yield (
            f"in the last seven days, a sync uploaded edits from {format_node_ids(node_ids)}."
            " `configdb-sync node restore --dry-run` shows which edits can be undone."
        )


def _explain_findings(export: StatusExport) -> Iterator[str]:
    for finding in export.findings:
        if finding.kind is FindingKind.VALUE_FAILED:
            note = f"Environment {finding.environment}: {describe_failed_value(finding)}."
            yield add_environment(note, finding.environment)
        elif finding.kind in JOURNAL_KINDS:
            yield f"Environment {finding.environment}: node {finding.node}: {finding.text}."
        elif finding.kind in _EXPLAINED_KINDS:
            yield f"Environment {finding.environment}: {finding.text}."
    for group in group_findings(filter(is_erased_override, export.findings)):
        yield f"Environment {group[0].environment}: {format_node_ids(_list_node_ids(group))}: {group[0].text}."


def _explain_unread_keys(export: StatusExport) -> Iterator[str]:
    for environment_id, summary in export.deployments.items():
        if names := sorted({format_key(entry.key) for keys in summary.unread_keys.values() for entry in keys}):
            yield (
                f"Environment {environment_id}: shadowed on {format_node_ids(list(summary.unread_keys))}:"
                f" {format_names(names)}. Hiera does not read the files of these overrides."
                f" `configdb-sync override list --env {environment_id}` shows the cause."
            )


def _explain_undeployed_keys(export: StatusExport) -> None:
    ids_by_note: dict[str, list[str]] = {}
    for environment_id, summary in export.deployments.items():
        findings = [finding for finding in export.findings if finding.environment == environment_id]
        if any(finding.kind is FindingKind.PLUGIN_DISABLED for finding in findings):
            continue  # `deploy` refuses to run until the plugin is enabled.
        # Another deployment would not help these keys. The notes about their findings say what does.
        stuck = (finding for finding in findings if is_erased_override(finding))
        stuck_names = {finding.key for finding in stuck if finding.key}
        if summary.unknown_reason and summary.keys:
            note = f"it is unknown which overrides are deployed: {summary.unknown_reason}."
        elif names := summary.list_waiting_names(stuck_names):
            note = f"not deployed: {format_names(names)}. Run `configdb-sync deploy --env {environment_id}`."
        else:
            continue
        ids_by_note.setdefault(note, []).append(str(environment_id))
    show_notes(f"Environment{'s' if ids[1:] else ''} {format_names(ids)}: {note}" for note, ids in ids_by_note.items())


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
