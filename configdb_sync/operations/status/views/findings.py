"""An environment's open and recently resolved findings."""

from collections.abc import Iterable
from datetime import datetime

from configdb_sync.operations.findings.model import StoredFinding, group_findings
from configdb_sync.operations.findings.store import WatchRound
from configdb_sync.operations.status import overview
from configdb_sync.operations.status.lists import any_field_contains, build_next_page_url, format_marker, paginate
from configdb_sync.operations.status.parameters import SearchQuery
from configdb_sync.operations.status.reader import StatusReader
from configdb_sync.tenants.representations import Body, Count


class WatchRoundItem(Body, kw_only=True):
    """One check of an environment by the watch command."""

    started_at: datetime
    finished_at: datetime
    outcome: str
    text: str


class FindingPage(Body, kw_only=True):
    """A page of open findings, together with the recently resolved findings."""

    environment: Count
    count: Count
    last_round: WatchRoundItem | None
    findings: list[StoredFinding]
    findings_next: str | None
    resolved: list[StoredFinding]


def list_findings(
    reader: StatusReader, environment_id: int, query: SearchQuery, *, by_cause: bool = False
) -> FindingPage:
    """Return a page of open findings, together with the findings that were resolved in the last seven days.

    With ``by_cause``, findings that have the same cause count as one item and are never split across pages. A
    problem that affects a thousand nodes then does not push the other findings off the first page.
    """
    last_round = reader.history.findings.read_rounds().get(environment_id)
    if last_round is None:
        reader.check_environment_exists(environment_id)
    findings = _filter_findings(reader.history.findings.list_open(environment_id), query.text)
    limit = reader.limits.select_page_size(query.limit)
    groups = group_findings(findings) if by_cause else [[finding] for finding in findings]
    page = paginate(groups, query.marker, limit, lambda group: _format_finding_marker(group[0]))
    since = reader.history.clock.now() - overview.RECENT_PERIOD
    resolved_findings = reader.history.findings.list_resolved_since(since, environment_id)
    return FindingPage(
        environment=environment_id,
        count=len(findings),
        last_round=None if last_round is None else _build_round_item(last_round),
        findings=[finding for group in page.items for finding in group],
        findings_next=build_next_page_url(environment_id, "findings", query, page.marker),
        resolved=resolved_findings,
    )


def _build_round_item(watch_round: WatchRound) -> WatchRoundItem:
    """Return the representation of one check by the ``watch`` command."""
    return WatchRoundItem(
        started_at=watch_round.started,
        finished_at=watch_round.finished,
        outcome=watch_round.outcome,
        text=watch_round.text,
    )


def _format_finding_marker(finding: StoredFinding) -> str:
    """Return the pagination marker that identifies a finding within its environment."""
    return format_marker([finding.kind, finding.node, finding.data_source, finding.level, finding.key])


def _filter_findings(findings: Iterable[StoredFinding], text: str | None) -> list[StoredFinding]:
    """Return the findings that contain ``text``, ignoring case."""
    return [
        finding
        for finding in findings
        if any_field_contains(
            [
                finding.kind,
                finding.text,
                finding.node and f"node {finding.node}",
                finding.data_source,
                finding.level,
                finding.key,
                *finding.changes,
            ],
            text,
        )
    ]
