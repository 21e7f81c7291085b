"""The notes that explain a status and name the next step, for the ``status`` command and the status page.

This module performs no I/O.
"""

import shlex
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, filterfalse

from configdb_sync.basics.common.clock import SHORT_RUN_ID_LENGTH
from configdb_sync.basics.common.hints import add_environment
from configdb_sync.basics.common.wording import format_names, format_node_ids
from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.core.overrides.tracking.progress import DeploymentSummary
from configdb_sync.operations.findings.model import (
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
from configdb_sync.operations.status.views.environments import EnvironmentStatus

_EXPLAINED_KINDS = frozenset(
    {FindingKind.ROLLOUT_UNFINISHED, FindingKind.STAGE_MISSED, FindingKind.PLUGIN_DISABLED, FindingKind.INTERNAL_ERROR}
)


def iter_notes(export: StatusExport) -> Iterator[tuple[int, str]]:
    """Yield each note with its environment's ID, starting with the failures."""
    for obstacle in export.obstacles:
        yield obstacle.environment, add_environment(f"{obstacle.description}.", obstacle.environment)
    for status in export.environments:
        findings = [finding for finding in export.findings if finding.environment == status.environment]
        notes = chain(
            _explain_environment(status, export),
            _explain_files(status, findings, export),
            _explain_findings(findings),
            _explain_keys(export.deployments.get(status.environment), findings),
        )
        yield from ((status.environment, add_environment(note, status.environment)) for note in dict.fromkeys(notes))


def _list_node_ids(findings: Iterable[Finding]) -> list[str]:
    return [finding.node for finding in findings if finding.node]


def _explain_environment(status: EnvironmentStatus, export: StatusExport) -> Iterator[str]:
    if text := export.failed_checks.get(status.environment):
        hint = "`configdb-sync admin services apply`" if text.endswith(STOPPED_TEXT) else "`configdb-sync watch --last`"
        yield f"{text}. Run {hint}."
    # The details of an ERROR include the skipped nodes.
    elif (text := export.skipped_nodes.get(status.environment)) and status.status != "ERROR":
        yield f"{text}."
    if status.has_failed_run and (run := status.last_run):
        yield f"the last run ended with {run.outcome}. Run `configdb-sync history show {run.id[:SHORT_RUN_ID_LENGTH]}`."
    for tenant_id in status.deleted_tenants:
        yield (
            f"tenant {tenant_id} was deleted. Its data sources keep syncing until the purge, which removes their"
            f" overrides. To keep them, run `configdb-sync tenant recover {shlex.quote(tenant_id)}`."
        )


def _explain_files(status: EnvironmentStatus, findings: Sequence[Finding], export: StatusExport) -> Iterator[str]:
    drift = [finding for finding in findings if finding.kind is FindingKind.DRIFT]
    if node_ids := _list_node_ids(filterfalse(is_irreversible, drift)):
        yield f"files were changed on {format_node_ids(node_ids)}. {describe_drift_choices(status.environment)}"
    if node_ids := _list_node_ids(filter(is_irreversible, drift)):
        yield (
            f"files on {format_node_ids(node_ids)} are new or changed, and {NO_EARLIER_VERSION}."
            " Run `configdb-sync sync` to accept them."
        )
    if node_ids := status.nodes.withheld:
        yield (
            f"files on {format_node_ids(node_ids)} differ from ConfigDB."
            " Run `configdb-sync plan`, and choose which version to keep."
        )
    if node_ids := export.restorable_ids.get(status.environment, []):
        yield (
            f"in the last seven days, a sync uploaded edits from {format_node_ids(node_ids)}."
            " `configdb-sync node restore --dry-run` shows which edits can be undone."
        )


def _explain_findings(findings: Sequence[Finding]) -> Iterator[str]:
    for finding in findings:
        if finding.kind is FindingKind.VALUE_FAILED:
            yield f"{describe_failed_value(finding)}."
        elif finding.kind in JOURNAL_KINDS:
            yield f"node {finding.node}: {finding.text}."
        elif finding.kind in _EXPLAINED_KINDS:
            yield f"{finding.text}."
    for group in group_findings(filter(is_erased_override, findings)):
        yield f"{format_node_ids(_list_node_ids(group))}: {group[0].text}."


def _explain_keys(summary: DeploymentSummary | None, findings: Sequence[Finding]) -> Iterator[str]:
    if summary is None:
        return
    if names := sorted({format_key(entry.key) for keys in summary.unread_keys.values() for entry in keys}):
        yield (
            f"shadowed on {format_node_ids(summary.unread_keys)}: {format_names(names)}."
            " Hiera does not read the files of these overrides. `configdb-sync override list` shows the cause."
        )
    if any(finding.kind is FindingKind.PLUGIN_DISABLED for finding in findings):
        return  # `deploy` refuses to run until the plugin is enabled.
    # Another deployment would not help these keys. The notes about their findings say what does.
    stuck_names = {finding.key for finding in findings if is_erased_override(finding) and finding.key}
    if summary.unknown_reason and summary.keys:
        yield f"it is unknown which overrides are deployed: {summary.unknown_reason}."
    elif names := summary.list_waiting_names(stuck_names):
        yield f"not deployed: {format_names(names)}. Run `configdb-sync deploy`."
