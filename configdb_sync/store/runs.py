"""Runs: what a run records while it works, and the list of active and past runs (U14, U17, S8).

A node's row is written within a second or two after the node is done, so the run after a killed one continues there.
"""

from __future__ import annotations

import socket
import threading
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, field, fields
from datetime import UTC, datetime
from typing import Any

import sqlalchemy as sa
from sqlalchemy import Connection, Row

from configdb_sync.common.clock import Clock
from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.common.jsonvalues import compress_json, decompress_json
from configdb_sync.common.names import natural_sort_key
from configdb_sync.errors import SettingsError
from configdb_sync.store.database import Database
from configdb_sync.store.lease import LEASE_SECONDS, process_exists
from configdb_sync.store.schema import (
    LEASES,
    OPEN_PROBLEMS,
    RUN_NODES,
    RUN_REPORTS,
    RUNS,
    get_next_number,
    read_shared_time,
)

DONE = "done"
FAILED = "failed"
DIED = "DIED"
INTERRUPTED = "INTERRUPTED"
RUNNING = "RUNNING"
_FLUSH_INTERVAL_SECONDS = 1.0
_MAX_MESSAGE_LENGTH = 1000


@dataclass(frozen=True)
class RunInfo:
    """Who runs what, where: what is known when a run begins. ``stage`` is Fuel's, None without it."""

    id: str
    environment: int
    source: str
    author: str
    host: str
    pid: int
    kind: str = "sync"
    stage: str | None = None


@dataclass(frozen=True)
class Problem:
    """What was wrong with a node, or with one data source of it, when it was last worked on. No secret is in it."""

    data_source: str | None
    message: str


@dataclass(frozen=True)
class RunNode:
    """What a run did with one node. ``outcome``: ``done`` or ``failed``."""

    node: str
    outcome: str
    uploads: int
    writes: int
    problems: int


class RunJournal:
    """Writes one run down. Safe for several threads. ``whole``: the run is for all nodes of the environment."""

    def __init__(self, database: Database, run_info: RunInfo, clock: Clock, *, all_nodes: bool = True) -> None:
        self._database = database
        self._run_info = run_info
        self._clock = clock
        self._all_nodes = all_nodes
        self._pending: list[tuple[RunNode, Sequence[Problem]]] = []
        self._flushed_at = clock.monotonic()
        self._lock = threading.Lock()

    def begin(self) -> None:
        """Write the beginning. The caller holds the environment's lock, so other runs without an end have died."""
        about = self._run_info
        open_runs = sa.and_(RUNS.c.environment == about.environment, RUNS.c.outcome.is_(None))

        def work(connection: Connection) -> None:
            connection.execute(sa.update(RUNS).where(open_runs).values(outcome=DIED))
            number = get_next_number(connection, RUNS.c.number)
            started = self._clock.now().timestamp()
            connection.execute(sa.insert(RUNS).values(**asdict(about), number=number, started=started))

        self._database.write(work)

    def order_nodes(self, node_ids: Sequence[str]) -> list[str]:
        """Return the nodes in the order of work: first those that were not done for longest (F5), else as given."""
        about = self._run_info
        query = (
            sa.select(RUN_NODES.c.node, sa.func.max(RUNS.c.number))
            .join_from(RUN_NODES, RUNS, RUN_NODES.c.run == RUNS.c.id)
            .where(RUNS.c.environment == about.environment, RUNS.c.source == about.source, RUN_NODES.c.outcome == DONE)
            .group_by(RUN_NODES.c.node)
        )
        rows = self._database.read(lambda connection: connection.execute(query).all())
        last: dict[str, int] = {row[0]: row[1] for row in rows}
        return sorted(node_ids, key=lambda identity: last.get(identity, 0))

    def record_node(self, run_node: RunNode, problems: Sequence[Problem]) -> None:
        """Take note of what was done with a node."""
        with self._lock:
            self._pending.append((run_node, problems))
            now = self._clock.monotonic()
            if now - self._flushed_at < _FLUSH_INTERVAL_SECONDS:
                return
            self._flushed_at = now
            waiting, self._pending = self._pending, []
            self._database.write(lambda connection: self._write_nodes(connection, waiting))

    def finish(
        self, code: ExitCode, totals: Mapping[str, Any], report: Mapping[str, Any], node_ids: Iterable[str], keep: int
    ) -> None:
        """Write the end, with the report as it is to be shown later; drop all but the ``keep`` newest runs.

        ``totals``: columns of ``RUNS``. ``there`` are all nodes of the place: problems of others are dropped.
        """
        known = set(node_ids)

        def work(connection: Connection) -> None:
            self._write_nodes(connection, self._pending)
            if self._all_nodes:
                self._delete_stale_problems(connection, known)
            self._write_result(connection, {"outcome": code.name, "exit": int(code), **totals}, report)
            self._prune(connection, keep)

        with self._lock:
            self._database.write(work)
            self._pending = []

    def abort(self, outcome: str, code: ExitCode, report: Mapping[str, Any]) -> None:
        """Write the end of a run that an error ended before any node was begun, or that its user ended."""

        def work(connection: Connection) -> None:
            self._write_nodes(connection, self._pending)
            self._write_result(connection, {"outcome": outcome, "exit": int(code)}, report)

        with self._lock:
            self._database.write(work)
            self._pending = []

    def _write_result(self, connection: Connection, values: Mapping[str, Any], shown: Mapping[str, Any]) -> None:
        run, finished = self._run_info.id, self._clock.now().timestamp()
        connection.execute(sa.update(RUNS).where(RUNS.c.id == run).values(finished=finished, **values))
        connection.execute(sa.delete(RUN_REPORTS).where(RUN_REPORTS.c.run == run))
        connection.execute(sa.insert(RUN_REPORTS).values(run=run, body=compress_json(shown)))

    def _write_nodes(self, connection: Connection, done: Sequence[tuple[RunNode, Sequence[Problem]]]) -> None:
        if not done:
            return
        about, names = self._run_info, [one.node for one, _ in done]
        connection.execute(sa.delete(RUN_NODES).where(RUN_NODES.c.run == about.id, RUN_NODES.c.node.in_(names)))
        connection.execute(sa.insert(RUN_NODES), [{"run": about.id, **asdict(one)} for one, _ in done])
        connection.execute(sa.delete(OPEN_PROBLEMS).where(self._match_problems(), OPEN_PROBLEMS.c.node.in_(names)))
        rows = [
            {
                "environment": about.environment,
                "source": about.source,
                "node": one.node,
                "number": number,
                "data_source": problem.data_source,
                "message": problem.message[:_MAX_MESSAGE_LENGTH],
                "run": about.id,
            }
            for one, problems in done
            for number, problem in enumerate(problems)
        ]
        if rows:
            connection.execute(sa.insert(OPEN_PROBLEMS), rows)

    def _delete_stale_problems(self, connection: Connection, there: Collection[str]) -> None:
        found = connection.execute(sa.select(OPEN_PROBLEMS.c.node).where(self._match_problems()).distinct())
        gone = sorted({node for (node,) in found} - set(there), key=natural_sort_key)
        if gone:
            connection.execute(sa.delete(OPEN_PROBLEMS).where(self._match_problems(), OPEN_PROBLEMS.c.node.in_(gone)))

    def _prune(self, connection: Connection, keep: int) -> None:
        here = RUNS.c.environment == self._run_info.environment
        old = sa.select(RUNS.c.id).where(here).order_by(RUNS.c.number.desc()).offset(max(keep, 1))
        for table, run in ((RUN_NODES, RUN_NODES.c.run), (RUN_REPORTS, RUN_REPORTS.c.run), (RUNS, RUNS.c.id)):
            connection.execute(sa.delete(table).where(run.in_(old)))

    def _match_problems(self) -> sa.ColumnElement[bool]:
        about = self._run_info
        return sa.and_(OPEN_PROBLEMS.c.environment == about.environment, OPEN_PROBLEMS.c.source == about.source)


@dataclass(frozen=True, kw_only=True)
class StoredRun(RunInfo):
    """One run; a later one has a higher ``number``, whatever the clocks say.

    ``outcome`` is an exit code's name, ``RUNNING``, ``DIED`` or ``INTERRUPTED``; counts are None without a report.
    """

    number: int
    started: datetime
    finished: datetime | None
    outcome: str
    exit: int | None
    nodes: int | None
    uploads: int | None
    writes: int | None
    problems: int | None
    bytes: int | None
    digest: str | None

    @property
    def seconds(self) -> float | None:
        """How long it took; None while it has no end."""
        return None if self.finished is None else (self.finished - self.started).total_seconds()


@dataclass(frozen=True)
class LocalProcesses:
    """The processes of this host."""

    host: str = field(default_factory=socket.gethostname)
    exists: Callable[[int], bool] = process_exists

    def may_be_running(self, host: str, pid: int) -> bool:
        """Return whether the process may still be at work; of other hosts only their lease tells."""
        return host != self.host or self.exists(pid)


class RunStore:
    """Reads runs. A run without an end is at work as long as it holds its lease, else it died."""

    def __init__(self, database: Database, clock: Clock, processes: LocalProcesses | None = None) -> None:
        self._database = database
        self._clock = clock
        self._processes = processes or LocalProcesses()

    def list_recent(
        self,
        environment: int | None = None,
        limit: int = 20,
        before: int | None = None,
        *,
        nodes: sa.Select[Any] | None = None,
        since: datetime | None = None,
    ) -> list[StoredRun]:
        """Return the newest runs, of one environment or all, newest first.

        ``before``: only those before the run of that number. ``nodes``: only those that were done with any of these
        nodes. ``since``: only those that began then or later.
        """
        query = sa.select(RUNS).order_by(RUNS.c.number.desc(), RUNS.c.id).limit(limit)
        if environment is not None:
            query = query.where(RUNS.c.environment == environment)
        if nodes is not None:
            done = sa.exists().where(RUN_NODES.c.run == RUNS.c.id, RUN_NODES.c.node.in_(nodes))
            query = query.where(done)
        if before is not None:
            query = query.where(RUNS.c.number < before)
        if since is not None:
            query = query.where(RUNS.c.started >= since.timestamp())
        return self._fetch_runs(query)

    def get_latest_by_environment(self, environments: Collection[int]) -> dict[int, StoredRun]:
        """Return the newest run of each of these environments that had one."""
        other = RUNS.alias("other")
        newest = sa.select(sa.func.max(other.c.number)).where(other.c.environment == RUNS.c.environment)
        query = sa.select(RUNS).where(
            RUNS.c.environment.in_(sorted(environments)), RUNS.c.number == newest.scalar_subquery()
        )
        return {run.environment: run for run in self._fetch_runs(query)}

    def count_failed_nodes(self, runs: Collection[str]) -> dict[str, int]:
        """Return how many nodes failed in each of these runs; a run without any is not in it."""
        query = (
            sa.select(RUN_NODES.c.run, sa.func.count())
            .where(RUN_NODES.c.run.in_(sorted(runs)), RUN_NODES.c.outcome == FAILED)
            .group_by(RUN_NODES.c.run)
        )
        return {row[0]: row[1] for row in self._fetch_rows(query)}

    def list_environments(self) -> list[int]:
        """Return the environments of which runs are remembered."""
        query = sa.select(RUNS.c.environment).distinct().order_by(RUNS.c.environment)
        return [row[0] for row in self._fetch_rows(query)]

    def list_sources(self, environment: int) -> list[str]:
        """Return the sources (``Nodes.place``) of an environment's syncs, most recently used first."""
        query = (
            sa.select(RUNS.c.source)
            .where(RUNS.c.environment == environment, RUNS.c.kind == "sync")
            .group_by(RUNS.c.source)
            .order_by(sa.func.max(RUNS.c.number).desc())
        )
        return [row.source for row in self._fetch_rows(query)]

    def get_last_sync_times(self, environment: int) -> dict[str, datetime]:
        """Return when the last run began that was done with a node, by identity."""
        query = (
            sa.select(RUN_NODES.c.node, sa.func.max(RUNS.c.started))
            .join(RUNS, RUNS.c.id == RUN_NODES.c.run)
            .where(RUNS.c.environment == environment, RUN_NODES.c.outcome == DONE)
            .group_by(RUN_NODES.c.node)
        )
        return {row[0]: datetime.fromtimestamp(row[1], UTC) for row in self._fetch_rows(query)}

    def get_node_outcomes(self, run: str) -> dict[str, str]:
        """Return the outcome of each node that a run was done with: ``done`` or ``failed``, by identity."""
        query = sa.select(RUN_NODES.c.node, RUN_NODES.c.outcome).where(RUN_NODES.c.run == run)
        return {row[0]: row[1] for row in self._fetch_rows(query)}

    def find_running(self, environment: int) -> StoredRun | None:
        """Return the run that works on the environment now."""
        query = sa.select(RUNS).where(RUNS.c.environment == environment, RUNS.c.outcome.is_(None))
        return next((run for run in self._fetch_runs(query) if run.outcome == RUNNING), None)

    def find(self, name: str, environment: int | None = None) -> StoredRun:
        """Return the run of that identity or of which it is the beginning; ``last`` is the newest.

        Raises ``SettingsError`` if there is none, or several.
        """
        if name == "last":
            found = self.list_recent(environment, 1)
        else:
            start = name if name.startswith("req-") else f"req-{name}"
            query = sa.select(RUNS).where(RUNS.c.id.startswith(start, autoescape=True)).limit(2)
            found = self._fetch_runs(query)
        if len(found) != 1:
            where = "" if environment is None else f" of environment {environment}"
            what = f"several runs begin with {name[:60]!r}" if found else f"no run {name[:60]!r}{where} is remembered"
            raise SettingsError(what, hint="`configdb-sync history list` lists them")
        return found[0]

    def list_nodes(self, run: str) -> list[RunNode]:
        """Return what a run did with each node that it was done with."""
        query = sa.select(*(RUN_NODES.c[one.name] for one in fields(RunNode))).where(RUN_NODES.c.run == run)
        found = [RunNode(*row) for row in self._fetch_rows(query)]
        return sorted(found, key=lambda node: natural_sort_key(node.node))

    def get_report(self, run: str) -> Mapping[str, Any] | None:
        """Return the report that a run left: ``json``, ``text`` and ``markdown`` of it; None if it left none."""
        query = sa.select(RUN_REPORTS.c.body).where(RUN_REPORTS.c.run == run)
        body = self._database.read(lambda connection: connection.execute(query).scalar())
        return None if body is None else decompress_json(body)

    def _fetch_rows(self, query: sa.Select[Any]) -> Sequence[Any]:
        return self._database.read(lambda connection: connection.execute(query).all())

    def _fetch_runs(self, query: sa.Select[Any]) -> list[StoredRun]:
        def work(connection: Connection) -> list[StoredRun]:
            working = self._list_lease_holders(connection)
            return [self._row_to_run(row, working) for row in connection.execute(query)]

        return self._database.read(work)

    def _list_lease_holders(self, connection: Connection) -> frozenset[str]:
        # A lease that ends later than any can was taken under another clock; one at work is renewed under this one.
        now = read_shared_time(connection, self._clock)
        holds = LEASES.c.until.between(now, now + LEASE_SECONDS)
        return frozenset(connection.execute(sa.select(LEASES.c.holder).where(holds)).scalars())

    def _row_to_run(self, row: Row[Any], working: frozenset[str]) -> StoredRun:
        facts = dict(row._mapping)  # noqa: SLF001 SQLAlchemy's own name for it
        if facts["outcome"] is None:
            lives = row.id in working and self._processes.may_be_running(row.host, row.pid)
            facts["outcome"] = RUNNING if lives else DIED
        for name in ("started", "finished"):
            facts[name] = None if facts[name] is None else datetime.fromtimestamp(facts[name], UTC)
        return StoredRun(**facts)
