"""Storage for findings and for the result of each environment's last watch cycle.

The status page and the metrics read from this store. A finding keeps its history as long as its ID (see ``Finding.id``)
stays the same.

After a downgrade, the database may contain finding kinds from a newer release. The store never reads or changes these
rows, so they are intact after the next upgrade, and adding a kind does not require a migration.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from itertools import batched
from typing import Any

import msgspec
import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.basics.common.clock import Clock
from configdb_sync.basics.common.hints import add_environment
from configdb_sync.basics.common.jsonvalues import compress_json, decompress_json
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.infrastructure.store.database import Database, cache_statement
from configdb_sync.infrastructure.store.schema import FINDING_CHANGES, FINDINGS, WATCH_ROUNDS
from configdb_sync.operations.findings.model import EVENT_KINDS, Finding, FindingKind, StoredFinding

SKIPPED = "SKIPPED"
"""The outcome of a watch cycle that was skipped because a sync was running."""
DELETED = "DELETED"
"""The outcome for an environment that was deleted in Fuel. ``node forget`` changes it to ``FORGOTTEN``."""
FORGOTTEN = "FORGOTTEN"
_RETENTION = timedelta(days=30)
_BATCH_SIZE = 500
_IS_KNOWN = FINDINGS.c.kind.in_([kind.value for kind in FindingKind])


class _StoredDetails(msgspec.Struct, omit_defaults=True):
    """The body of a row in ``FINDING_CHANGES``: the fields of a finding that have no column."""

    changes: tuple[str, ...] = ()
    cause: str | None = None
    needs_manual_fix: bool = False
    file: str | None = None
    error_kind: str | None = None


@dataclass(frozen=True)
class WatchRound:
    """The result of an environment's last watch cycle.

    Attributes:
        outcome: The name of an exit code, or ``SKIPPED``, ``DELETED`` or ``FORGOTTEN``.
        text: An explanation of the outcome, or the nodes that were not checked.
        last_completed: The end time of the last cycle that produced a plan, or None if there was no such cycle.
        nodes: The number of nodes at ``last_completed``, or None.
        overrides: The number of overrides at ``last_completed``, or None.
        expiring: The number of overrides that were about to expire at ``last_completed``, or None.
        overdue_at: The time from which the watcher service counts as stopped, or None if it is not expected to run.
    """

    environment: int
    started: datetime
    finished: datetime
    outcome: str
    text: str = ""
    last_completed: datetime | None = None
    nodes: int | None = None
    overrides: int | None = None
    expiring: int | None = None
    overdue_at: datetime | None = None

    def is_overdue(self, now: datetime) -> bool:
        """Return whether the watcher service should have checked the environment again by now."""
        return self.overdue_at is not None and self.overdue_at <= now


@dataclass(frozen=True)
class FindingStore:
    """Stores findings in the state database. Methods raise ``StateError`` if it is unavailable."""

    database: Database
    clock: Clock

    def save(self, environment_id: int, findings: Iterable[Finding], should_resolve: Callable[[Finding], bool]) -> None:
        """Open or update the given findings. Resolve any other open finding for which ``should_resolve`` is true."""
        now = self.clock.now().timestamp()
        findings_by_id = {finding.id: finding for finding in findings}

        def save_and_resolve(connection: Connection) -> None:
            in_environment = FINDINGS.c.environment == environment_id
            rows_by_id = {row.id: row for row in connection.execute(_SELECT_FINDINGS.where(in_environment))}
            for finding_id, finding in findings_by_id.items():
                resolved_at = now if finding.kind in EVENT_KINDS else None
                values = _finding_to_row(finding) | {"last_seen": now, "resolved_at": resolved_at}
                if finding_id not in rows_by_id:
                    connection.execute(sa.insert(FINDINGS).values(id=finding_id, first_seen=now, **values))
                    continue
                if rows_by_id[finding_id].resolved_at is not None:
                    values["first_seen"] = now
                connection.execute(sa.update(FINDINGS).where(FINDINGS.c.id == finding_id).values(values))
            resolved_ids = [
                row.id
                for row in rows_by_id.values()
                if row.id not in findings_by_id and row.resolved_at is None and should_resolve(_row_to_finding(row))
            ]
            _update_findings(connection, resolved_ids, resolved_at=now)
            is_expired = _IS_KNOWN & (FINDINGS.c.resolved_at < now - _RETENTION.total_seconds())
            connection.execute(sa.delete(FINDINGS).where(in_environment, is_expired, FINDINGS.c.notification.is_(None)))
            _save_details(connection, findings_by_id)

        # A sync and the watcher may insert the same finding concurrently.
        self.database.write(save_and_resolve, retry_on_conflict=True)

    def resolve(self, environment_id: int, should_resolve: Callable[[Finding], bool]) -> None:
        """Resolve the open findings for which ``should_resolve`` returns true. Writes nothing if there are none."""
        if any(map(should_resolve, self.list_open(environment_id))):
            self.save(environment_id, (), should_resolve)

    def replace_kinds(self, environment_id: int, kinds: Collection[FindingKind], findings: Sequence[Finding]) -> None:
        """Make ``findings`` the only open findings of these kinds."""
        if findings or any(finding.kind in kinds for finding in self.list_open(environment_id)):
            self.save(environment_id, findings, lambda finding: finding.kind in kinds)

    def delete_events(self, environment_id: int, node_ids: Collection[str]) -> None:
        """Delete the findings that record past events on these nodes, such as uploaded edits."""
        is_event = FINDINGS.c.kind.in_([kind.value for kind in EVENT_KINDS])
        statement = sa.delete(FINDINGS).where(
            FINDINGS.c.environment == environment_id, FINDINGS.c.node.in_(node_ids), is_event
        )
        self.database.execute(statement)

    def list_open(self, environment_id: int | None = None) -> list[StoredFinding]:
        """Return the open findings of one or all environments, sorted by environment, node and kind."""
        return self._fetch_findings(_select_open_findings(environment_id))

    def list_unreported(self, environment_id: int) -> list[StoredFinding]:
        """Return the open findings that have no notification in the Fuel UI yet."""
        return self._fetch_findings(_select_open_findings(environment_id).where(FINDINGS.c.notification.is_(None)))

    def list_resolved_since(
        self, since: datetime, environment_id: int | None = None, kind: FindingKind | None = None
    ) -> list[StoredFinding]:
        """Return the findings that were resolved at or after ``since``. They are kept for 30 days."""
        has_kind = sa.true() if kind is None else FINDINGS.c.kind == kind
        query = _select_findings(environment_id).where(FINDINGS.c.resolved_at >= since.timestamp(), has_kind)
        return self._fetch_findings(query)

    def set_notification(self, findings: Iterable[Finding], notification_id: int) -> None:
        """Record the notification that reports these findings."""
        finding_ids = [finding.id for finding in findings]
        self.database.write(lambda connection: _update_findings(connection, finding_ids, notification=notification_id))

    def list_resolved_notifications(self, environment_id: int) -> list[int]:
        """Return the notifications whose findings are all resolved."""
        sibling = FINDINGS.alias("sibling")
        has_open_finding = sa.exists().where(
            sibling.c.notification == FINDINGS.c.notification, sibling.c.resolved_at.is_(None)
        )
        query = (
            sa.select(FINDINGS.c.notification)
            .where(FINDINGS.c.environment == environment_id, FINDINGS.c.notification.is_not(None), ~has_open_finding)
            .where(_IS_KNOWN)
            .distinct()
        )
        return sorted(self.database.read(lambda connection: connection.execute(query).scalars().all()))

    def clear_notification(self, notification_id: int) -> None:
        """Remove the link between a notification and its findings, after the notification was marked as read."""
        condition = FINDINGS.c.notification == notification_id
        self.database.execute(sa.update(FINDINGS).where(condition).values(notification=None))

    def save_round(self, watch_round: WatchRound) -> None:
        """Store the result of a watch cycle.

        If the cycle did not compute a sync plan, the stored numbers of nodes and overrides are left unchanged.
        """
        row = {
            name: value.timestamp() if isinstance(value, datetime) else value
            for name, value in vars(watch_round).items()
            if name != "overdue_at"
        }
        in_environment = WATCH_ROUNDS.c.environment == watch_round.environment
        updates = row if watch_round.last_completed is not None else {name: row[name] for name in _ROUND_STATUS_COLUMNS}

        def update_or_insert(connection: Connection) -> None:
            if not connection.execute(sa.update(WATCH_ROUNDS).where(in_environment).values(**updates)).rowcount:
                connection.execute(sa.insert(WATCH_ROUNDS).values(**row))

        self.database.write(update_or_insert, retry_on_conflict=True)

    def set_overdue_time(self, time: datetime | None) -> None:
        """Store when the watcher service counts as stopped. None means that it was turned off."""
        self.database.execute(sa.update(WATCH_ROUNDS).values(overdue_at=None if time is None else time.timestamp()))

    def read_rounds(self) -> dict[int, WatchRound]:
        """Return the result of the last watch cycle, by environment ID."""
        rows = self.database.read(lambda connection: connection.execute(_SELECT_ROUNDS).mappings().all())
        rounds = [
            WatchRound(**{name: _decode_round_column(name, value) for name, value in row.items()}) for row in rows
        ]
        return {watch_round.environment: watch_round for watch_round in rounds}

    def list_deleted(self) -> dict[int, str]:
        """Return the state of each environment that was deleted in Fuel.

        The state is ``FORGOTTEN`` if the operator has since run ``node forget`` on the environment, and ``DELETED``
        otherwise.
        """
        rounds = self.read_rounds().values()
        return {entry.environment: entry.outcome for entry in rounds if entry.outcome in {DELETED, FORGOTTEN}}

    def delete_round(self, environment_id: int) -> None:
        """Delete the result of an environment's last watch cycle."""
        self.database.execute(sa.delete(WATCH_ROUNDS).where(WATCH_ROUNDS.c.environment == environment_id))

    def _fetch_findings(self, query: sa.Select[Any]) -> list[StoredFinding]:
        return sorted(map(_row_to_finding, self.database.fetch_all(query)), key=_finding_sort_key)


_SELECT_FINDINGS = (
    sa.select(FINDINGS, FINDING_CHANGES.c.body)
    .outerjoin(FINDING_CHANGES, FINDINGS.c.id == FINDING_CHANGES.c.finding)
    .where(_IS_KNOWN)
)
_SELECT_ROUNDS = sa.select(WATCH_ROUNDS).order_by(WATCH_ROUNDS.c.environment)
_ROUND_STATUS_COLUMNS = ("started", "finished", "outcome", "text")
_ROUND_TIME_COLUMNS = frozenset({"started", "finished", "last_completed", "overdue_at"})


def _select_findings(environment_id: int | None) -> sa.Select[Any]:
    in_environment = sa.true() if environment_id is None else FINDINGS.c.environment == environment_id
    return _SELECT_FINDINGS.where(in_environment)


@cache_statement
def _select_open_findings(environment_id: int | None) -> sa.Select[Any]:
    return _select_findings(environment_id).where(FINDINGS.c.resolved_at.is_(None))


def _finding_sort_key(finding: Finding) -> tuple[Any, ...]:
    return (finding.environment, natural_sort_key(finding.node or ""), finding.kind.value, *finding.location.values())


def _decode_round_column(name: str, value: Any) -> Any:
    return datetime.fromtimestamp(value, UTC) if name in _ROUND_TIME_COLUMNS and value is not None else value


def _finding_to_row(finding: Finding) -> dict[str, Any]:
    return {name: getattr(finding, name) for name in ("environment", "kind", "text", "count")} | finding.location


def _row_to_finding(row: Any) -> StoredFinding:
    details = msgspec.convert({} if row.body is None else decompress_json(row.body), _StoredDetails)
    return StoredFinding(
        environment=row.environment,
        kind=FindingKind(row.kind),
        text=add_environment(row.text, row.environment),
        node=row.node or None,
        data_source=row.data_source or None,
        level=row.level or None,
        key=row.key or None,
        count=row.count,
        **msgspec.structs.asdict(details),
        first_seen_at=datetime.fromtimestamp(row.first_seen, UTC),
        last_seen_at=datetime.fromtimestamp(row.last_seen, UTC),
        resolved_at=None if row.resolved_at is None else datetime.fromtimestamp(row.resolved_at, UTC),
    )


def _save_details(connection: Connection, findings_by_id: Mapping[str, Finding]) -> None:
    """Store the details of the given findings, and delete the rows left over from deleted findings."""
    for batch in batched(findings_by_id, _BATCH_SIZE, strict=False):
        connection.execute(sa.delete(FINDING_CHANGES).where(FINDING_CHANGES.c.finding.in_(batch)))
    rows = [
        {"finding": finding_id, "body": compress_json(body)}
        for finding_id, finding in findings_by_id.items()
        if (body := msgspec.to_builtins(msgspec.convert(finding, _StoredDetails, from_attributes=True)))
    ]
    if rows:
        connection.execute(sa.insert(FINDING_CHANGES), rows)
    is_orphaned = FINDING_CHANGES.c.finding.not_in(sa.select(FINDINGS.c.id))
    connection.execute(sa.delete(FINDING_CHANGES).where(is_orphaned))


def _update_findings(connection: Connection, finding_ids: list[str], **values: Any) -> None:
    for batch in batched(finding_ids, _BATCH_SIZE, strict=False):
        connection.execute(sa.update(FINDINGS).where(FINDINGS.c.id.in_(batch)).values(**values))
