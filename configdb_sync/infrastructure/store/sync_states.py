"""The result of each file's last sync or check, which is part of the evidence for the status.

``read_matrix`` returns the *sync matrix*, a table of results with one row per node and one column per data source.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from enum import Enum
from functools import cache
from typing import Any, NamedTuple

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.infrastructure.store.database import Database, cache_statement
from configdb_sync.infrastructure.store.erased_nodes import ErasedNodeStore
from configdb_sync.infrastructure.store.removed_nodes import RemovedNodeStore
from configdb_sync.infrastructure.store.runs import (
    FAILED,
    IS_WAITING,
    RUNNING,
    Problem,
    RunStore,
    StoredRun,
    select_unfinished_runs,
)
from configdb_sync.infrastructure.store.schema import NODES, OPEN_PROBLEMS, RECORDS, RUN_NODES, RUNS

_MAX_RUNS_SEARCHED = 20
"""The number of recent runs to search when looking for a node's last sync."""

_ENVIRONMENT = sa.bindparam("environment", type_=NODES.c.environment.type)
_SELECT_UNCHECKED_IDS = sa.select(NODES.c.node).where(NODES.c.environment == _ENVIRONMENT, NODES.c.unchecked)
_SELECT_FQDNS = (
    sa.select(NODES.c.node, NODES.c.fqdn).where(NODES.c.environment == _ENVIRONMENT).order_by(NODES.c.source)
)
# Both columns are in the primary key, so no record body is read.
# One row per node is much faster than one per file. The name of a data source never contains a newline.
_SELECT_RECORD_NAMES = (
    sa.select(RECORDS.c.node, sa.func.aggregate_strings(RECORDS.c.data_source, "\n"))
    .where(RECORDS.c.environment == _ENVIRONMENT)
    .group_by(RECORDS.c.source, RECORDS.c.node)
)
_SELECT_PROBLEMS = (
    sa.select(OPEN_PROBLEMS).where(OPEN_PROBLEMS.c.environment == _ENVIRONMENT).order_by(OPEN_PROBLEMS.c.number)
)


class SyncState(Enum):
    """Whether a file is waiting for a running sync, or passed or failed its last sync or check."""

    SYNCING = "syncing"
    PASSED = "passed"
    FAILED = "failed"


def read_unchecked_ids(database: Database, environment_id: int) -> frozenset[str]:
    """Return the IDs of the synced nodes that their last sync or check had to skip."""
    parameters = {"environment": environment_id}
    return database.read(lambda connection: frozenset(connection.scalars(_SELECT_UNCHECKED_IDS, parameters)))


def save_unchecked_ids(database: Database, environment_id: int, skipped_ids: set[str], examined_ids: set[str]) -> None:
    """Record which nodes a sync or a check has skipped, and which it has examined. Other nodes are not affected."""
    old_ids = read_unchecked_ids(database, environment_id)
    if changed_ids := (skipped_ids - old_ids) | (examined_ids & old_ids):
        is_changed = sa.and_(NODES.c.environment == environment_id, NODES.c.node.in_(changed_ids))
        database.execute(sa.update(NODES).where(is_changed).values(unchecked=NODES.c.node.in_(skipped_ids)))


def mark_all_unchecked(database: Database, environment_id: int | None = None) -> None:
    """Record that the files of one or all environments may have changed since they were last examined."""
    is_selected = sa.true() if environment_id is None else NODES.c.environment == environment_id
    database.execute(sa.update(NODES).where(is_selected).values(unchecked=True))


def clear_failures(
    database: Database, last_run: StoredRun, node_ids: Collection[str], is_fixed: Callable[[str, Problem], bool]
) -> None:
    """Forget failures of ``last_run`` and earlier syncs. The run history is kept.

    Args:
        node_ids: The nodes that have been examined since, and so no longer wait for a sync that died.
        is_fixed: Receives the ID of such a node and one of its problems, and returns whether to delete the problem.
    """
    run_ids = sa.select(RUNS.c.id).where(RUNS.c.environment == last_run.environment)
    is_later = RUNS.c.number > last_run.number
    problems = sa.select(OPEN_PROBLEMS).where(
        OPEN_PROBLEMS.c.environment == last_run.environment,
        OPEN_PROBLEMS.c.node.in_(node_ids),
        OPEN_PROBLEMS.c.run.not_in(run_ids.where(is_later)),
    )
    waits = sa.delete(RUN_NODES).where(
        IS_WAITING, RUN_NODES.c.node.in_(node_ids), RUN_NODES.c.run.in_(run_ids.where(~is_later))
    )

    def delete_rows(connection: Connection) -> None:
        connection.execute(waits)
        for row in connection.execute(problems).all():
            if is_fixed(row.node, Problem(row.data_source, row.message, row.from_plan, row.file, row.error_kind)):
                problem_key = {name: getattr(row, name) for name in ("environment", "source", "node", "number", "run")}
                connection.execute(sa.delete(OPEN_PROBLEMS).filter_by(**problem_key))

    database.write(delete_rows)


class NodeRow(NamedTuple):
    """One row of a ``SyncMatrix``: a node's sync states, its last sync run and its problems.

    ``states`` is in the order of ``SyncMatrix.data_sources``. An entry is None if the node does not have that file.
    """

    node: str
    fqdn: str | None
    states: tuple[SyncState | None, ...]
    run: str | None = None
    time: datetime | None = None
    failed: bool = False
    problems: tuple[Problem, ...] = ()


@dataclass(frozen=True)
class SyncMatrix:
    """The state of each data source on each node of an environment. ``latest_run`` may still be active."""

    environment: int
    data_sources: tuple[str, ...]
    rows: tuple[NodeRow, ...] = field(repr=False)
    latest_run: StoredRun | None = None


@dataclass(frozen=True)
class MatrixInput:
    """The input of ``build_matrix``. All mappings are keyed by node ID.

    Attributes:
        runs: Recent sync runs, newest first, each paired with its outcomes by node ID.
        awaited_runs: For each waiting node, the sync run that has selected the node but has not processed it.
    """

    fqdns: Mapping[str, str | None]
    documents: Mapping[str, tuple[str, ...]]
    problems: Mapping[str, Sequence[Problem]]
    runs: Sequence[tuple[StoredRun, Mapping[str, str]]]
    awaited_runs: Mapping[str, StoredRun] = field(default_factory=dict)


def read_matrix_version(database: Database, run_store: RunStore, environment_id: int) -> tuple[object, ...]:
    """Return a value that callers can compare to detect changes to an environment's per-node sync states.

    The value is cheap to compute. It consists of the latest sync run, its progress, the removed and erased nodes, and
    the row counts of the underlying tables.
    """
    latest_runs = run_store.list_recent(environment_id, limit=1)
    removed_ids = RemovedNodeStore(database, environment_id).load()
    erased_ids = ErasedNodeStore(database, environment_id).load()
    query, parameters = _select_row_counts(environment_id), {"run": latest_runs[0].id if latest_runs else ""}
    row_counts = database.read(lambda connection: connection.execute(query, parameters).one())
    return (*latest_runs, removed_ids, erased_ids, *row_counts)


@cache_statement
def _select_row_counts(environment_id: int) -> sa.Select[Any]:
    count_queries = [
        sa.select(sa.func.count()).select_from(table).where(table.c.environment == environment_id)
        for table in (RECORDS, NODES, OPEN_PROBLEMS)
    ]
    selected_count = sa.select(sa.func.count()).select_from(RUN_NODES).where(RUN_NODES.c.run == sa.bindparam("run"))
    unfinished_ids = select_unfinished_runs(environment_id).with_only_columns(RUNS.c.id)
    waiting_count = sa.select(sa.func.count()).where(RUN_NODES.c.run.in_(unfinished_ids), IS_WAITING)
    count_queries += [selected_count, waiting_count]
    return sa.select(*(count_query.scalar_subquery() for count_query in count_queries))


def read_matrix(
    database: Database,
    run_store: RunStore,
    environment_id: int,
    data_sources: Collection[str],
    watch_problems: Mapping[str, Sequence[Problem]] | None = None,
) -> SyncMatrix:
    """Return the sync state of each data source on each node of an environment, omitting removed nodes.

    An erased node has no files, so it has a row only if it has failed.

    Args:
        data_sources: Data sources to include even if they have no sync records.
        watch_problems: The failures that the watcher has found, by node ID. They are treated like sync failures.
    """
    fqdns, documents, problems = database.read(
        lambda connection: _read_fqdns_sources_and_problems(connection, environment_id)
    )
    for node_id, node_problems in (watch_problems or {}).items():
        fqdns.setdefault(node_id, None)
        failed_sources = {problem.data_source for problem in problems.setdefault(node_id, [])}
        problems[node_id] += [problem for problem in node_problems if problem.data_source not in failed_sources]
    for node_id in RemovedNodeStore(database, environment_id).load():
        for by_node in (fqdns, documents, problems):
            by_node.pop(node_id, None)
    for node_id in ErasedNodeStore(database, environment_id).load():
        documents.pop(node_id, None)
        if node_id not in problems:
            fqdns.pop(node_id, None)
    runs = _list_last_runs_of_nodes(run_store, environment_id, set(fqdns))
    inputs = MatrixInput(fqdns, documents, problems, runs, run_store.get_awaited_runs(environment_id))
    return build_matrix(environment_id, inputs, data_sources)


def build_matrix(environment_id: int, inputs: MatrixInput, data_sources: Collection[str] = ()) -> SyncMatrix:
    """Compute the sync state of each data source on each node, using data from the state database.

    The first matching state applies:

    - SYNCING: The node is waiting for a running sync.
    - FAILED: The node's last sync crashed before it reached the node.
    - FAILED: The node's last sync failed, either for this data source or for the whole node.
    - PASSED: All other cases.
    """
    data_source_names = set(data_sources)
    data_source_names |= {name for documents in set(inputs.documents.values()) for name in documents}
    data_source_names |= {
        problem.data_source for problems in inputs.problems.values() for problem in problems if problem.data_source
    }
    columns = tuple(sorted(data_source_names))

    @cache  # most nodes have the same states
    def compute_states(
        documents: tuple[str, ...], failed_sources: frozenset[str | None], node_state: SyncState | None
    ) -> _States:
        states: dict[str | None, SyncState] = dict.fromkeys(documents, SyncState.PASSED)
        states.update(dict.fromkeys(failed_sources, SyncState.FAILED))
        if node_state is not None:
            states = dict.fromkeys(states, node_state)
        return tuple(states.get(name) for name in columns)

    rows = [_build_row(node_id, inputs, compute_states) for node_id in sorted(inputs.fqdns, key=natural_sort_key)]
    latest_run = next((run for run, _ in inputs.runs), None)
    return SyncMatrix(environment_id, columns, tuple(rows), latest_run)


_States = tuple[SyncState | None, ...]


def _build_row(
    node_id: str,
    inputs: MatrixInput,
    compute_states: Callable[[tuple[str, ...], frozenset[str | None], SyncState | None], _States],
) -> NodeRow:
    """Build a node's row of the sync matrix.

    ``compute_states`` receives the node's data sources, its failed data sources, and an optional state that applies to
    the whole node.
    """
    documents, problems = inputs.documents.get(node_id, ()), tuple(inputs.problems.get(node_id, ()))
    node_state = None
    if awaited_run := inputs.awaited_runs.get(node_id):
        if awaited_run.outcome == RUNNING:
            node_state = SyncState.SYNCING
        else:
            node_state = SyncState.FAILED
            problems += (Problem(None, f"run {awaited_run.id} died before it finished syncing this node"),)
    failed_sources = frozenset(problem.data_source for problem in problems)
    if node_state is None and None in failed_sources:
        node_state = SyncState.FAILED
    states = compute_states(documents, failed_sources, node_state)
    for run, outcomes in inputs.runs:
        if node_id in outcomes:
            has_failed = outcomes[node_id] == FAILED
            return NodeRow(node_id, inputs.fqdns[node_id], states, run.id, run.started, has_failed, problems)
    return NodeRow(node_id, inputs.fqdns[node_id], states, problems=problems)


def _read_fqdns_sources_and_problems(
    connection: Connection, environment_id: int
) -> tuple[dict[str, str | None], dict[str, tuple[str, ...]], dict[str, list[Problem]]]:
    """Return three mappings by node ID: the FQDN, the names of the recorded data sources, and the open problems."""
    data_sources_by_node: dict[str, list[str]] = defaultdict(list)
    problems: dict[str, list[Problem]] = defaultdict(list)
    parameters = {"environment": environment_id}
    fqdns: dict[str, str | None] = {row.node: row.fqdn for row in connection.execute(_SELECT_FQDNS, parameters).all()}
    for node_id, names in connection.execute(_SELECT_RECORD_NAMES, parameters).all():
        data_sources_by_node[node_id] += names.split("\n")
    for row in connection.execute(_SELECT_PROBLEMS, parameters).all():
        problems[row.node].append(Problem(row.data_source, row.message, row.from_plan, row.file, row.error_kind))
    for node_id in (*data_sources_by_node, *problems):
        fqdns.setdefault(node_id, None)
    return fqdns, {node_id: tuple(data_sources) for node_id, data_sources in data_sources_by_node.items()}, problems


def _list_last_runs_of_nodes(
    run_store: RunStore, environment_id: int, node_ids: set[str]
) -> list[tuple[StoredRun, Mapping[str, str]]]:
    """Return the environment's latest run, and the latest run of each node in ``node_ids``, with their outcomes."""
    runs: list[tuple[StoredRun, Mapping[str, str]]] = []
    remaining_node_ids = set(node_ids)
    for run in run_store.list_recent(environment_id, _MAX_RUNS_SEARCHED):
        if runs and not remaining_node_ids:
            break
        outcomes = run_store.get_node_outcomes(run.id)
        if not runs or not remaining_node_ids.isdisjoint(outcomes):
            runs.append((run, outcomes))
            remaining_node_ids -= outcomes.keys()
    return runs
