"""Record the progress of sync runs, and query active and past runs.

Each node's result is stored within a second or two. If a sync is killed, the next sync can therefore continue with the
remaining nodes.
"""

import socket
import threading
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, fields, replace
from datetime import UTC, datetime
from typing import Any, Self

import sqlalchemy as sa
from sqlalchemy import Connection, Row

from configdb_sync.basics.common.clock import Clock
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.hints import add_environment, shorten_message
from configdb_sync.basics.common.jsonvalues import compress_json, decompress_json
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.errors import ConfigDBSyncError, SettingsError
from configdb_sync.infrastructure.store.database import Database, cache_statement
from configdb_sync.infrastructure.store.lease import process_exists, read_leases
from configdb_sync.infrastructure.store.schema import OPEN_PROBLEMS, RUN_NODES, RUN_REPORTS, RUNS, get_next_number

DONE = "done"
FAILED = "failed"
WAITING = "waiting"
"""The placeholder outcome of a node that an unfinished sync has selected but has not processed yet."""
DIED = "DIED"
INTERRUPTED = "INTERRUPTED"
RUNNING = "RUNNING"
NO_SOURCE = "no source"
"""The ``source`` of a stage that failed before its sync started."""
IS_WAITING = RUN_NODES.c.outcome == WAITING
_FLUSH_INTERVAL_SECONDS = 1.0
_KEPT_IDLE_DIVISOR = 5
_HAS_SYNCED_A_NODE = sa.exists().where(
    RUN_NODES.c.run == RUNS.c.id,
    sa.or_(RUN_NODES.c.outcome == DONE, RUN_NODES.c.uploads > 0, RUN_NODES.c.writes > 0),
)
"""Matches the runs that synced at least one node, in whole or in part."""


@dataclass(frozen=True)
class RunInfo:
    """The details of a sync run that are known when it starts.

    Attributes:
        stage: The plugin stage that started the sync, if any.
        environment_name: The environment's name in the Fuel UI, if Nailgun is used.
        deployment: The ID of the Fuel transaction that was running when the stage began. It is 0 if no transaction was
            running, and None if unknown.
    """

    id: str
    environment: int
    source: str
    author: str
    host: str
    pid: int
    kind: str = "sync"
    stage: str | None = None
    environment_name: str | None = None
    deployment: int | None = None


@dataclass(frozen=True)
class Problem:
    """An error that occurred when a node was last synced or checked by the watcher.

    ``data_source`` is None if the error affects the whole node. ``is_from_plan`` is true if a sync met the error before
    it changed anything, so that another plan can show whether the error persists. ``file`` and ``error_kind``
    are the error's ``file`` and ``get_kind()``.
    """

    data_source: str | None
    message: str
    is_from_plan: bool = False
    file: str | None = None
    error_kind: str | None = None

    @classmethod
    def from_error(cls, error: ConfigDBSyncError, environment_id: int, *, is_from_plan: bool = False) -> Self:
        """Create a ``Problem`` from a node's error. The message includes the error's file path and hint."""
        text = add_environment(str(replace(error, node=None)), environment_id)
        file = error.file and shorten_message(error.file)  # A database cannot store every file name.
        return cls(error.data_source, shorten_message(text), is_from_plan, file, error.get_kind())

    @property
    def concerns_file(self) -> bool:
        """Whether the error is in one of the node's files, rather than in reaching the node."""
        # An error in a base file affects the whole node, so it has no data source.
        return self.data_source is not None or self.file is not None


@dataclass(frozen=True)
class RunNode:
    """A run's result for one node. ``outcome`` is ``DONE`` or ``FAILED``."""

    node: str
    outcome: str
    uploads: int
    writes: int
    problems: int


class RunJournal:
    """Records the progress of one run. Thread-safe. ``all_nodes`` is false if the run covers only some nodes."""

    def __init__(self, database: Database, run_info: RunInfo, clock: Clock, *, all_nodes: bool = True) -> None:
        self._database = database
        self._run_info = run_info
        self._clock = clock
        self._all_nodes = all_nodes
        self._unwritten_results: list[tuple[RunNode, Sequence[Problem]]] = []
        self._flushed_at = clock.monotonic()
        self._lock = threading.Lock()

    def begin(self) -> None:
        """Record the start of the run, and mark the environment's other unfinished runs as dead.

        The caller must hold the environment lock, which guarantees that no other run is active.
        """
        run_info = self._run_info
        open_runs = sa.and_(RUNS.c.environment == run_info.environment, RUNS.c.outcome.is_(None))

        def insert_run(connection: Connection) -> None:
            connection.execute(sa.update(RUNS).where(open_runs).values(outcome=DIED))
            self._insert_run(connection)

        self._database.write(insert_run)

    def record_failed_start(self, exit_code: ExitCode, report: Mapping[str, Any]) -> None:
        """Record a run that failed before ``begin``. Does nothing if the run has already been recorded.

        The caller does not need the environment lock, so another run may be active.
        """
        active_run = RunStore(self._database, self._clock).find_running(self._run_info.environment)

        def insert_run(connection: Connection) -> None:
            if connection.scalar(sa.select(RUNS.c.id).where(RUNS.c.id == self._run_info.id)) is None:
                self._insert_run(connection)
                self._write_outcome_and_report(connection, {"outcome": exit_code.name, "exit": int(exit_code)}, report)
                if active_run is not None:
                    # The watcher and the status rely on the active run being the latest run.
                    number = get_next_number(connection, RUNS.c.number)
                    connection.execute(sa.update(RUNS).where(RUNS.c.id == active_run.id).values(number=number))

        self._database.write(insert_run)

    def _insert_run(self, connection: Connection) -> None:
        number, started = get_next_number(connection, RUNS.c.number), self._clock.now().timestamp()
        connection.execute(sa.insert(RUNS).values(**asdict(self._run_info), number=number, started=started))

    def sort_by_last_sync(self, node_ids: Sequence[str]) -> list[str]:
        """Sort nodes by their last successful sync, oldest first. Ties keep their order.

        After an interrupted sync, the next sync therefore starts with the nodes that were not reached.
        """
        runs = RunStore(self._database, self._clock)
        last_run_numbers = runs.get_last_sync_numbers(self._run_info.environment, self._run_info.source)
        return sorted(node_ids, key=lambda node_id: last_run_numbers.get(node_id, 0))

    def record_selection(self, node_ids: Collection[str]) -> None:
        """Record which nodes this sync will process, and set their outcome to ``WAITING``.

        The status uses this list to show which nodes are being synced, or which nodes were not reached after a crash.
        If a node is still ``WAITING`` for an earlier sync that crashed, the old entry is deleted.
        """
        waiting_nodes = (RunNode(node_id, WAITING, uploads=0, writes=0, problems=0) for node_id in node_ids)
        rows = [{"run": self._run_info.id, **asdict(run_node)} for run_node in waiting_nodes]
        is_abandoned = RUN_NODES.c.run.in_(
            sa.select(RUNS.c.id).where(RUNS.c.environment == self._run_info.environment, RUNS.c.outcome == DIED)
        )

        def replace_rows(connection: Connection) -> None:
            connection.execute(sa.delete(RUN_NODES).where(is_abandoned, IS_WAITING, RUN_NODES.c.node.in_(node_ids)))
            connection.execute(sa.insert(RUN_NODES), rows)

        if rows:
            self._database.write(replace_rows)

    def record_node(self, run_node: RunNode, problems: Sequence[Problem]) -> None:
        """Record a node's result. Results are written in batches."""
        with self._lock:
            self._unwritten_results.append((run_node, problems))
            now = self._clock.monotonic()
            if now - self._flushed_at < _FLUSH_INTERVAL_SECONDS:
                return
            self._flushed_at = now
            batch, self._unwritten_results = self._unwritten_results, []
            self._database.write(lambda connection: self._write_node_results(connection, batch))

    def finish(
        self,
        exit_code: ExitCode,
        totals: Mapping[str, Any],
        report: Mapping[str, Any] | None,
        node_ids: Iterable[str],
        keep_runs: int,
    ) -> None:
        """Record the run's outcome and report, and delete all but ``keep_runs`` runs.

        Args:
            totals: The run's totals, keyed by their column names in ``RUNS``.
            node_ids: All nodes that exist in the source. After a sync of all nodes, the open problems of nodes that are
                not in this list are deleted.
        """
        current_node_ids = set(node_ids)

        def write_outcome(connection: Connection) -> None:
            self._write_node_results(connection, self._unwritten_results)
            if self._all_nodes:
                self._delete_stale_problems(connection, current_node_ids)
            self._write_outcome_and_report(
                connection, {"outcome": exit_code.name, "exit": int(exit_code), **totals}, report
            )
            self._delete_old_runs(connection, keep_runs)

        self._end_run(write_outcome)

    def abort(self, outcome: str, exit_code: ExitCode, report: Mapping[str, Any]) -> None:
        """Record the outcome of a run that failed before processing any node, or that the user interrupted."""

        def write_outcome(connection: Connection) -> None:
            self._write_node_results(connection, self._unwritten_results)
            self._write_outcome_and_report(connection, {"outcome": outcome, "exit": int(exit_code)}, report)

        self._end_run(write_outcome)

    def discard(self) -> None:
        """Delete all traces of a run that changed nothing."""

        def delete_rows(connection: Connection) -> None:
            for column in (OPEN_PROBLEMS.c.run, RUN_NODES.c.run, RUNS.c.id):
                connection.execute(sa.delete(column.table).where(column == self._run_info.id))

        self._end_run(delete_rows)

    def _end_run(self, write: Callable[[Connection], None]) -> None:
        """Run the transaction that ends the run, which stores or discards the unwritten results."""
        with self._lock:
            self._database.write(write)
            self._unwritten_results = []

    def _write_outcome_and_report(
        self, connection: Connection, run_columns: Mapping[str, Any], report: Mapping[str, Any] | None
    ) -> None:
        run_id, finished_at = self._run_info.id, self._clock.now().timestamp()
        connection.execute(sa.update(RUNS).where(RUNS.c.id == run_id).values(finished=finished_at, **run_columns))
        connection.execute(sa.delete(RUN_NODES).where(RUN_NODES.c.run == run_id, IS_WAITING))
        connection.execute(sa.delete(RUN_REPORTS).where(RUN_REPORTS.c.run == run_id))
        if report is not None:
            connection.execute(sa.insert(RUN_REPORTS).values(run=run_id, body=compress_json(report, chunk_depth=3)))

    def _write_node_results(self, connection: Connection, results: Sequence[tuple[RunNode, Sequence[Problem]]]) -> None:
        """Store the results of nodes, and replace their open problems."""
        if not results:
            return
        run_info, node_ids = self._run_info, [run_node.node for run_node, _ in results]
        connection.execute(sa.delete(RUN_NODES).where(RUN_NODES.c.run == run_info.id, RUN_NODES.c.node.in_(node_ids)))
        connection.execute(sa.insert(RUN_NODES), [{"run": run_info.id, **asdict(run_node)} for run_node, _ in results])
        connection.execute(
            sa.delete(OPEN_PROBLEMS).where(self._build_problems_filter(), OPEN_PROBLEMS.c.node.in_(node_ids))
        )
        rows = [
            {
                "environment": run_info.environment,
                "source": run_info.source,
                "node": run_node.node,
                "number": number,
                "data_source": problem.data_source,
                "message": problem.message,
                "from_plan": problem.is_from_plan,
                "file": problem.file,
                "error_kind": problem.error_kind,
                "run": run_info.id,
            }
            for run_node, problems in results
            for number, problem in enumerate(problems)
        ]
        if rows:
            connection.execute(sa.insert(OPEN_PROBLEMS), rows)

    def _delete_stale_problems(self, connection: Connection, current_node_ids: Collection[str]) -> None:
        is_stale = OPEN_PROBLEMS.c.node.not_in(current_node_ids)
        connection.execute(sa.delete(OPEN_PROBLEMS).where(self._build_problems_filter(), is_stale))

    def _delete_old_runs(self, connection: Connection, keep_runs: int) -> None:
        in_environment = RUNS.c.environment == self._run_info.environment
        run_ids = sa.select(RUNS.c.id).where(in_environment).order_by(RUNS.c.number.desc())
        # Always keep the last run that synced a node, because it determines the default source of node files.
        last_synced_id = connection.scalar(run_ids.where(_HAS_SYNCED_A_NODE).limit(1))
        # Runs that changed nothing go first, except for the newest ones. A gap between stages would look like a stage
        # that was missed, so these always go in order.
        newest_ids = run_ids.limit(keep_runs // _KEPT_IDLE_DIVISOR or 1).correlate(None)
        is_wanted = sa.or_(RUNS.c.id.in_(newest_ids), RUNS.c.stage.is_not(None), RUNS.c.uploads + RUNS.c.writes > 0)
        ranked_ids = run_ids.order_by(None).order_by(sa.case((is_wanted, 0), else_=1), RUNS.c.number.desc())
        old_run_ids = ranked_ids.offset(max(keep_runs, 1))
        for table, run_column in ((RUN_NODES, RUN_NODES.c.run), (RUN_REPORTS, RUN_REPORTS.c.run), (RUNS, RUNS.c.id)):
            connection.execute(sa.delete(table).where(run_column.in_(old_run_ids), run_column != last_synced_id))

    def _build_problems_filter(self) -> sa.ColumnElement[bool]:
        run_info = self._run_info
        return sa.and_(OPEN_PROBLEMS.c.environment == run_info.environment, OPEN_PROBLEMS.c.source == run_info.source)


@dataclass(frozen=True, kw_only=True)
class StoredRun(RunInfo):
    """A stored run. ``number`` increases with each run, even if the clock goes backward.

    ``outcome`` is an exit code's name, ``RUNNING``, ``DIED`` or ``INTERRUPTED``. The counts are None if the run has no
    report.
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
        """The duration, or None if the run has not finished."""
        return None if self.finished is None else (self.finished - self.started).total_seconds()


@cache_statement
def _select_recent_runs(environment_id: int | None, limit: int) -> sa.Select[*tuple[Any, ...]]:
    query = sa.select(RUNS).order_by(RUNS.c.number.desc(), RUNS.c.id).limit(limit)
    return query if environment_id is None else query.where(RUNS.c.environment == environment_id)


@cache_statement
def _select_stages(environment_id: int) -> sa.Select[*tuple[Any, ...]]:
    is_stage = sa.and_(RUNS.c.environment == environment_id, RUNS.c.stage.is_not(None), RUNS.c.source != NO_SOURCE)
    return sa.select(RUNS).where(is_stage).order_by(RUNS.c.number)


@cache_statement
def select_unfinished_runs(environment_id: int) -> sa.Select[*tuple[Any, ...]]:
    """Return the query for an environment's runs that are still running, or that have died."""
    is_unfinished = sa.or_(RUNS.c.outcome.is_(None), RUNS.c.outcome == DIED)
    return sa.select(RUNS).where(RUNS.c.environment == environment_id, is_unfinished)


@cache_statement
def _select_node_outcomes(run_id: str) -> sa.Select[*tuple[Any, ...]]:
    return sa.select(RUN_NODES.c.node, RUN_NODES.c.outcome).where(RUN_NODES.c.run == run_id, ~IS_WAITING)


def _select_last_syncs(environment_id: int, column: sa.Column[Any]) -> sa.Select[*tuple[Any, ...]]:
    """Return the query for each node's ID, with the highest value of ``column`` among its successful runs."""
    return (
        sa.select(RUN_NODES.c.node, sa.func.max(column))
        .join_from(RUN_NODES, RUNS, RUN_NODES.c.run == RUNS.c.id)
        .where(RUNS.c.environment == environment_id, RUN_NODES.c.outcome == DONE)
        .group_by(RUN_NODES.c.node)
    )


class RunStore:
    """Provides read access to the history of sync runs.

    An unfinished run is reported as running if it still holds the environment's database lock (lease). Otherwise, it is
    reported as dead.
    """

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    def list_recent(
        self,
        environment_id: int | None = None,
        limit: int = 20,
        before: int | None = None,
        *,
        since: datetime | None = None,
    ) -> list[StoredRun]:
        """Return the latest runs of one or all environments, newest first.

        Args:
            before: Only runs with a lower number.
            since: Only runs that started at or after this time.
        """
        query = _select_recent_runs(environment_id, limit)
        if before is not None:
            query = query.where(RUNS.c.number < before)
        if since is not None:
            query = query.where(RUNS.c.started >= since.timestamp())
        return self._fetch_runs(query)

    def list_stages(self, environment_id: int) -> list[StoredRun]:
        """Return the syncs that the plugin's stages have run in an environment, oldest first.

        Stages that failed before their sync started are omitted, so that they still count as missed.
        """
        return self._fetch_runs(_select_stages(environment_id))

    def count_failed_nodes(self, run_ids: Collection[str]) -> dict[str, int]:
        """Return the number of failed nodes by run ID. Runs without failures are omitted."""
        query = (
            sa.select(RUN_NODES.c.run, sa.func.count().label("node_count"))
            .where(RUN_NODES.c.run.in_(sorted(run_ids)), RUN_NODES.c.outcome == FAILED)
            .group_by(RUN_NODES.c.run)
        )
        return {row.run: row.node_count for row in self._database.fetch_all(query)}

    def get_environment_name(self, environment_id: int) -> str | None:
        """Return an environment's name in the Fuel UI as of the last sync that queried Nailgun, or None."""
        name = RUNS.c.environment_name
        query: sa.Select[str] = sa.select(name).where(RUNS.c.environment == environment_id, name.is_not(None))
        return self._database.read(lambda connection: connection.scalar(query.order_by(RUNS.c.number.desc()).limit(1)))

    def list_environments(self) -> list[int]:
        """Return the environments that have stored runs."""
        query = sa.select(RUNS.c.environment).distinct().order_by(RUNS.c.environment)
        return [row.environment for row in self._database.fetch_all(query)]

    def list_synced_environments(self) -> set[int]:
        """Return the IDs of the environments in which at least one node has been synced.

        In contrast, ``list_environments`` includes every ID for which a sync was attempted, even a mistyped ID.
        """
        return set(filter(self.get_last_sync_times, self.list_environments()))

    def list_sources(self, environment_id: int) -> list[str]:
        """Return the locations that node files have been synced from, most recently used first."""
        query = (
            sa.select(RUNS.c.source)
            .where(RUNS.c.environment == environment_id, RUNS.c.kind == "sync", _HAS_SYNCED_A_NODE)
            .group_by(RUNS.c.source)
            .order_by(sa.func.max(RUNS.c.number).desc())
        )
        return [row.source for row in self._database.fetch_all(query)]

    def get_last_sync_times(self, environment_id: int) -> dict[str, datetime]:
        """Return the start time of each node's last successful run, by node ID."""
        rows = self._database.fetch_all(_select_last_syncs(environment_id, RUNS.c.started))
        return {node_id: datetime.fromtimestamp(started, UTC) for node_id, started in rows}

    def get_last_sync_numbers(self, environment_id: int, source: str) -> dict[str, int]:
        """Return the number of each node's last successful run from a source location, by node ID."""
        query = _select_last_syncs(environment_id, RUNS.c.number).where(RUNS.c.source == source)
        return dict(self._database.fetch_all(query))

    def get_node_outcomes(self, run_id: str) -> dict[str, str]:
        """Return ``DONE`` or ``FAILED`` for each node that a run has processed, by node ID."""
        return {row.node: row.outcome for row in self._database.fetch_all(_select_node_outcomes(run_id))}

    def get_awaited_runs(self, environment_id: int) -> dict[str, StoredRun]:
        """Return the sync run that each node is waiting for, keyed by node ID.

        A node is waiting if a sync has selected it but has not processed it. That sync may still be running, or may
        have crashed.
        """
        runs = {run.id: run for run in self._fetch_runs(select_unfinished_runs(environment_id))}
        if not runs:
            return {}
        query = sa.select(RUN_NODES.c.node, RUN_NODES.c.run).where(RUN_NODES.c.run.in_(list(runs)), IS_WAITING)
        return {row.node: runs[row.run] for row in self._database.fetch_all(query)}

    def find_running(self, environment_id: int) -> StoredRun | None:
        """Return the environment's active run, or None."""
        query = sa.select(RUNS).where(RUNS.c.environment == environment_id, RUNS.c.outcome.is_(None))
        return next((run for run in self._fetch_runs(query) if run.outcome == RUNNING), None)

    def find(self, name: str) -> StoredRun:
        """Return the run whose ID starts with ``name``, or the latest run if ``name`` is ``"last"``.

        Raises ``SettingsError`` unless exactly one run matches.
        """
        if name == "last":
            runs = self.list_recent(limit=1)
        else:
            prefix = name if name.startswith("req-") else f"req-{name}"
            query = sa.select(RUNS).where(RUNS.c.id.startswith(prefix, autoescape=True)).limit(2)
            runs = self._fetch_runs(query)
        hint = "run `configdb-sync history list` to see the runs"
        if not runs:
            raise SettingsError(f"there is no run {name[:60]!r}", hint=hint)
        if len(runs) > 1:
            raise SettingsError(f"several run IDs start with {name[:60]!r}", hint=hint)
        return runs[0]

    def list_nodes(self, run_id: str) -> list[RunNode]:
        """Return a run's result for each node that it has processed."""
        query = sa.select(*(RUN_NODES.c[column.name] for column in fields(RunNode))).where(
            RUN_NODES.c.run == run_id, ~IS_WAITING
        )
        run_nodes = [RunNode(*row) for row in self._database.fetch_all(query)]
        return sorted(run_nodes, key=lambda run_node: natural_sort_key(run_node.node))

    def get_report(self, run_id: str) -> Mapping[str, Any] | None:
        """Return a run's report in the ``json``, ``text`` and ``markdown`` formats, or None if it is missing."""
        query = sa.select(RUN_REPORTS.c.body).where(RUN_REPORTS.c.run == run_id)
        body = self._database.read(lambda connection: connection.execute(query).scalar())
        return None if body is None else decompress_json(body)

    def _fetch_runs(self, query: sa.Select[*tuple[Any, ...]]) -> list[StoredRun]:
        def read_runs(connection: Connection) -> list[StoredRun]:
            lease_holders = self._list_lease_holders(connection)
            return [self._row_to_run(row, lease_holders) for row in connection.execute(query)]

        # Without a snapshot, a run that starts between the two queries would seem to have died.
        return self._database.read(read_runs, snapshot=True)

    def _list_lease_holders(self, connection: Connection) -> frozenset[str]:
        return frozenset(lease.holder for lease in read_leases(connection, self._clock).values() if lease.is_alive())

    def _row_to_run(self, row: Row[Any], lease_holders: frozenset[str]) -> StoredRun:
        values = row._asdict()
        if values["outcome"] is None:
            # A process on another host cannot be inspected, so only its lease shows whether it is running.
            is_running = row.id in lease_holders and (row.host != socket.gethostname() or process_exists(row.pid))
            values["outcome"] = RUNNING if is_running else DIED
        for name in ("started", "finished"):
            values[name] = None if values[name] is None else datetime.fromtimestamp(values[name], UTC)
        return StoredRun(**values)


def detach_runs_from_deployments(database: Database) -> None:
    """Forget in which Fuel deployments the stored stages ran, because the database was restored from a backup.

    The backup lacks the stages of later deployments, which would otherwise appear to have been skipped.
    """
    database.execute(sa.update(RUNS).values(deployment=None))
