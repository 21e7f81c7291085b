"""Storage for the findings of the watch, and for each environment's last watch round (U29).

The status page and the metrics read these. A finding keeps its ID, and so its history, when its text changes.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from enum import StrEnum
from typing import Any, NamedTuple

import msgspec
import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.common.clock import Clock
from configdb_sync.common.jsonvalues import compress_json, decompress_json, dumps_canonical
from configdb_sync.common.names import natural_sort_key
from configdb_sync.store.database import Database
from configdb_sync.store.schema import FINDING_CHANGES, FINDINGS, WATCH_ROUNDS

SKIPPED = "SKIPPED"
"""The outcome of a round that was skipped because a run was active."""
DELETED = "DELETED"
"""The outcome for an environment that was deleted in Fuel, until it is ``FORGOTTEN``."""
FORGOTTEN = "FORGOTTEN"
_RETENTION = timedelta(days=30)
_BATCH_SIZE = 500


class FindingKind(StrEnum):
    """The kinds of problem that the watch reports."""

    PENDING = "pending"
    DRIFT = "drifted"
    WITHHELD = "withheld"
    NODE_FAILED = "node-failed"
    NODE_WITHOUT_RUN = "node-without-run"
    OVERRIDE_EXPIRED = "override-expired"
    OVERRIDE_WITHOUT_EFFECT = "override-without-effect"
    VALUE_HELD_BACK = "value-held-back"
    GLOBALS_STALE = "globals-stale"
    ROLE_MISMATCH = "role-mismatch"
    NOT_DEPLOYED = "not-deployed"
    RUN_FAILED = "run-failed"
    RUN_MISSING = "run-missing"
    CONFIGDB_UNAVAILABLE = "configdb-unavailable"
    NODES_UNAVAILABLE = "nodes-unavailable"
    ENVIRONMENT_DELETED = "environment-deleted"
    NOT_WATCHED = "not-watched"


FILE_KINDS = frozenset({FindingKind.PENDING, FindingKind.DRIFT, FindingKind.WITHHELD})
"""The kinds that concern one file of a node."""


@dataclass(frozen=True)
class Finding:
    """A problem in an environment. ``node``, ``data_source``, ``level`` and ``key`` are empty if they do not apply.

    ``text`` is one line without secrets. ``count`` is the number of affected keys, problems or nodes. ``changes`` shows
    how a file differs, with one line per key and secrets masked.
    """

    environment: int
    kind: FindingKind
    text: str
    node: str = ""
    data_source: str = ""
    level: str = ""
    key: str = ""
    count: int = 1
    changes: tuple[str, ...] = field(default=(), compare=False, repr=False)

    @property
    def is_pending_without_keys(self) -> bool:
        """Whether something other than an override waits for a sync, such as a first upload. Only a plan shows that."""
        return self.kind is FindingKind.PENDING and not self.count

    @property
    def id(self) -> str:
        """A stable ID, computed from the kind and location of the finding."""
        id_fields = [self.environment, self.kind.value, self.node, self.data_source, self.level, self.key]
        return hashlib.sha256(dumps_canonical(id_fields).encode("ascii")).hexdigest()[:32]


class _StoredChanges(msgspec.Struct):
    """The body of a row in ``FINDING_CHANGES``."""

    changes: tuple[str, ...]


class FindingCounts(NamedTuple):
    """The number of open findings of one kind, and the sum of their ``count`` fields."""

    findings: int = 0
    total: int = 0


@dataclass(frozen=True)
class StoredFinding:
    """A finding with its history. ``notification`` is the ID of its unread notification in the Fuel UI."""

    finding: Finding
    first_seen: datetime
    last_seen: datetime
    resolved_at: datetime | None = None
    notification: int | None = None


@dataclass(frozen=True)
class WatchRound:
    """An environment's last watch round. ``outcome`` is an exit code's name or a constant above; ``text`` explains it.

    ``last_completed`` is the end of the last round that produced a plan, and the counts come from that round. They are
    None until there has been one. ``expiring`` counts the overrides that expire soon.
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


@dataclass(frozen=True)
class FindingStore:
    """Stores findings in the state database. Methods raise ``StateError`` if it is unavailable."""

    database: Database
    clock: Clock

    def save(self, environment_id: int, findings: Iterable[Finding], should_resolve: Callable[[Finding], bool]) -> None:
        """Store a round's findings, and resolve each missing finding for which ``should_resolve`` returns true."""
        now = self.clock.now().timestamp()
        findings_by_id = {finding.id: finding for finding in findings}

        def save_and_resolve(connection: Connection) -> None:
            in_environment = FINDINGS.c.environment == environment_id
            rows_by_id = {row.id: row for row in connection.execute(sa.select(FINDINGS).where(in_environment))}
            for finding_id, finding in findings_by_id.items():
                values: dict[str, Any] = {name: getattr(finding, name) for name in _FINDING_COLUMNS}
                values["last_seen"] = now
                if finding_id not in rows_by_id:
                    connection.execute(sa.insert(FINDINGS).values(id=finding_id, first_seen=now, **values))
                    continue
                if rows_by_id[finding_id].resolved_at is not None:
                    values |= {"first_seen": now, "resolved_at": None}
                connection.execute(sa.update(FINDINGS).where(FINDINGS.c.id == finding_id).values(values))
            resolved_ids = [
                row.id
                for row in rows_by_id.values()
                if row.id not in findings_by_id and row.resolved_at is None and should_resolve(_row_to_finding(row))
            ]
            _update_findings(connection, resolved_ids, resolved_at=now)
            is_expired = FINDINGS.c.resolved_at < now - _RETENTION.total_seconds()
            connection.execute(sa.delete(FINDINGS).where(in_environment, is_expired, FINDINGS.c.notification.is_(None)))
            _save_changes(connection, findings_by_id)

        self.database.write(save_and_resolve)

    def resolve(self, environment_id: int, should_resolve: Callable[[Finding], bool]) -> None:
        """Resolve the open findings for which ``should_resolve`` returns true."""
        now = self.clock.now().timestamp()
        finding_ids = [stored.finding.id for stored in self.list_open(environment_id) if should_resolve(stored.finding)]
        if finding_ids:
            self.database.write(lambda connection: _update_findings(connection, finding_ids, resolved_at=now))

    def list_open(self, environment_id: int | None = None) -> list[StoredFinding]:
        """Return the open findings of one or all environments, sorted by environment, node and kind."""
        query = sa.select(FINDINGS).where(FINDINGS.c.resolved_at.is_(None))
        return self._fetch_findings(
            query if environment_id is None else query.where(FINDINGS.c.environment == environment_id)
        )

    def read_changes(self, environment_id: int) -> dict[str, tuple[str, ...]]:
        """Return the ``changes`` of an environment's findings, by finding ID."""
        join = FINDING_CHANGES.join(FINDINGS, FINDINGS.c.id == FINDING_CHANGES.c.finding)
        query = sa.select(FINDING_CHANGES).select_from(join).where(FINDINGS.c.environment == environment_id)
        rows = self.database.read(lambda connection: connection.execute(query).all())
        return {row.finding: msgspec.convert(decompress_json(row.body), _StoredChanges).changes for row in rows}

    def list_resolved_since(self, since: datetime, environment_id: int | None = None) -> list[StoredFinding]:
        """Return the findings that were resolved at or after ``since``. They are kept for 30 days."""
        query = sa.select(FINDINGS).where(FINDINGS.c.resolved_at >= since.timestamp())
        return self._fetch_findings(
            query if environment_id is None else query.where(FINDINGS.c.environment == environment_id)
        )

    def count_open(self) -> dict[int, dict[FindingKind, FindingCounts]]:
        """Return the number of open findings and the sum of their ``count``, by environment and kind."""
        query = (
            sa.select(FINDINGS.c.environment, FINDINGS.c.kind, sa.func.count(), sa.func.sum(FINDINGS.c.count))
            .where(FINDINGS.c.resolved_at.is_(None))
            .group_by(FINDINGS.c.environment, FINDINGS.c.kind)
        )
        counts: dict[int, dict[FindingKind, FindingCounts]] = {}
        for environment_id, kind, count, total in self.database.read(
            lambda connection: connection.execute(query).all()
        ):
            counts.setdefault(environment_id, {})[FindingKind(kind)] = FindingCounts(count, int(total))
        return counts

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
            .distinct()
        )
        return sorted(self.database.read(lambda connection: connection.execute(query).scalars().all()))

    def clear_notification(self, notification_id: int) -> None:
        """Forget a notification after it was marked as read."""
        condition = FINDINGS.c.notification == notification_id
        self.database.write(
            lambda connection: connection.execute(sa.update(FINDINGS).where(condition).values(notification=None))
        )

    def save_round(self, watch_round: WatchRound) -> None:
        """Store an environment's last round. If it has no plan, the counts of the last complete round are kept."""
        row = {
            name: value.timestamp() if isinstance(value, datetime) else value
            for name, value in vars(watch_round).items()
        }
        in_environment = WATCH_ROUNDS.c.environment == watch_round.environment
        updates = row if watch_round.last_completed is not None else {name: row[name] for name in _ROUND_STATUS_COLUMNS}

        def update_or_insert(connection: Connection) -> None:
            if not connection.execute(sa.update(WATCH_ROUNDS).where(in_environment).values(**updates)).rowcount:
                connection.execute(sa.insert(WATCH_ROUNDS).values(**row))

        self.database.write(update_or_insert, retry_on_conflict=True)

    def read_rounds(self) -> dict[int, WatchRound]:
        """Return each environment's last round."""
        rows = self.database.read(lambda connection: connection.execute(sa.select(WATCH_ROUNDS)).mappings().all())
        rounds = [
            WatchRound(**{name: _decode_round_column(name, value) for name, value in row.items()}) for row in rows
        ]
        return {
            watch_round.environment: watch_round
            for watch_round in sorted(rounds, key=lambda watch_round: watch_round.environment)
        }

    def list_deleted(self) -> dict[int, str]:
        """Return ``DELETED`` or ``FORGOTTEN`` for each environment that Fuel no longer has."""
        rounds = self.read_rounds().values()
        return {entry.environment: entry.outcome for entry in rounds if entry.outcome in {DELETED, FORGOTTEN}}

    def mark_deleted(self, environment_id: int, *, forget: bool = False) -> None:
        """Replace the findings of an environment that Fuel no longer has with one that says so, or with none."""
        now, command = self.clock.now(), f"configdb-sync node forget --env {environment_id} --remove"
        finding = Finding(environment_id, FindingKind.ENVIRONMENT_DELETED, f"it was deleted in Fuel; run `{command}`")
        self.save(environment_id, [] if forget else [finding], lambda _: True)
        self.save_round(WatchRound(environment_id, now, now, FORGOTTEN if forget else DELETED, finding.text))

    def forget_environment(self, environment_id: int) -> None:
        """Resolve all findings of an environment, and delete its round."""
        self.resolve(environment_id, lambda _: True)
        in_environment = WATCH_ROUNDS.c.environment == environment_id
        self.database.write(lambda connection: connection.execute(sa.delete(WATCH_ROUNDS).where(in_environment)))

    def _fetch_findings(self, query: sa.Select[Any]) -> list[StoredFinding]:
        rows = self.database.read(lambda connection: connection.execute(query).all())
        findings = [
            StoredFinding(
                _row_to_finding(row),
                datetime.fromtimestamp(row.first_seen, UTC),
                datetime.fromtimestamp(row.last_seen, UTC),
                None if row.resolved_at is None else datetime.fromtimestamp(row.resolved_at, UTC),
                row.notification,
            )
            for row in rows
        ]
        return sorted(findings, key=_finding_sort_key)


_FINDING_COLUMNS = ("environment", "kind", "text", "node", "data_source", "level", "key", "count")
_ROUND_STATUS_COLUMNS = ("started", "finished", "outcome", "text")
_ROUND_TIME_COLUMNS = frozenset({"started", "finished", "last_completed"})


def _finding_sort_key(stored_finding: StoredFinding) -> tuple[Any, ...]:
    finding = stored_finding.finding
    return (
        finding.environment,
        natural_sort_key(finding.node),
        finding.kind.value,
        finding.data_source,
        finding.level,
        finding.key,
    )


def _decode_round_column(name: str, value: Any) -> Any:
    return datetime.fromtimestamp(value, UTC) if name in _ROUND_TIME_COLUMNS and value is not None else value


def _row_to_finding(row: sa.Row[Any]) -> Finding:
    values = {name: getattr(row, name) for name in _FINDING_COLUMNS}
    return Finding(**values | {"kind": FindingKind(row.kind)})


def _save_changes(connection: Connection, findings_by_id: Mapping[str, Finding]) -> None:
    """Replace the stored file differences of these findings, and delete those of findings that no longer exist."""
    finding_ids = list(findings_by_id)
    for start in range(0, len(finding_ids), _BATCH_SIZE):
        in_batch = FINDING_CHANGES.c.finding.in_(finding_ids[start : start + _BATCH_SIZE])
        connection.execute(sa.delete(FINDING_CHANGES).where(in_batch))
    rows = [
        {"finding": finding_id, "body": compress_json(msgspec.to_builtins(_StoredChanges(finding.changes)))}
        for finding_id, finding in findings_by_id.items()
        if finding.changes
    ]
    if rows:
        connection.execute(sa.insert(FINDING_CHANGES), rows)
    is_orphaned = FINDING_CHANGES.c.finding.not_in(sa.select(FINDINGS.c.id))
    connection.execute(sa.delete(FINDING_CHANGES).where(is_orphaned))


def _update_findings(connection: Connection, finding_ids: list[str], **values: Any) -> None:
    for start in range(0, len(finding_ids), _BATCH_SIZE):
        in_batch = FINDINGS.c.id.in_(finding_ids[start : start + _BATCH_SIZE])
        connection.execute(sa.update(FINDINGS).where(in_batch).values(**values))
