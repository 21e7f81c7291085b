"""Reads the status from the state database, the tenant registry and ConfigDB.

A ``tenant_id`` limits a query to the data that this tenant may see. It is None for operators, who see everything.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from typing import Any

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.common.masking import Masker
from configdb_sync.configdb.model import DocumentAddress, DocumentVersion
from configdb_sync.status.history import StatusHistory
from configdb_sync.store import tenant_schema
from configdb_sync.store.database import Database
from configdb_sync.store.runs import DIED, FAILED, INTERRUPTED, RUNNING, Problem, RunNode, RunStore, StoredRun
from configdb_sync.store.schema import OPEN_PROBLEMS, RECORDS, RUN_NODES
from configdb_sync.store.sync_states import NodeRow, SyncMatrix, SyncState, read_matrix, read_matrix_version
from configdb_sync.sync.diff import LeafChange, diff_documents
from configdb_sync.sync.version_history import HistoryProvider
from configdb_sync.tenants.queries import Page, build_page
from configdb_sync.tenants.rows import IS_LIVE, EnvironmentHolding, Resource, parse_holding, parse_resource
from configdb_sync.tenants.status import StatusCounts

TENANTS, HOLDINGS, RESOURCES = tenant_schema.TENANTS, tenant_schema.HOLDINGS, tenant_schema.RESOURCES
MAX_LISTED_CHANGES = 200
"""How many changes of a version are listed. The rest are only counted."""

_UNFINISHED_OUTCOMES = frozenset({RUNNING, DIED, INTERRUPTED})


@dataclass(frozen=True)
class EnvironmentHoldings:
    """Each tenant's share of an environment, by tenant ID."""

    environment_id: int
    holdings: dict[str, EnvironmentHolding]

    @property
    def counts(self) -> StatusCounts:
        """The number of data sources in each status, across these tenants."""
        return sum((holding.counts for holding in self.holdings.values()), StatusCounts())


@dataclass(frozen=True)
class SourceOwner:
    """The tenant that owns a data source, and the data source's entry in the registry."""

    tenant: str
    resource: Resource


@dataclass(frozen=True)
class VersionChanges:
    """A version of a document with its changes, which are None if the previous version is no longer stored."""

    version: DocumentVersion
    changes: tuple[LeafChange, ...] | None
    omitted_count: int = 0


def list_environments(
    connection: Connection,
    tenant_id: str | None,
    marker: int | None,
    limit: int,
    only_environment_id: int | None = None,
) -> Page[EnvironmentHoldings]:
    """Return a page of environments, ordered by ID. ``only_environment_id`` restricts it to one environment."""
    holdings_with_tenants = HOLDINGS.join(TENANTS, TENANTS.c.number == HOLDINGS.c.tenant)
    conditions = [IS_LIVE, TENANTS.c.deleted.is_(None)]
    if tenant_id is not None:
        conditions.append(TENANTS.c.id == tenant_id)
    if marker is not None:
        conditions.append(HOLDINGS.c.environment > marker)
    if only_environment_id is not None:
        conditions.append(HOLDINGS.c.environment == only_environment_id)
    id_query = sa.select(HOLDINGS.c.environment).select_from(holdings_with_tenants).where(*conditions).distinct()
    page = build_page(list(connection.scalars(id_query.order_by(HOLDINGS.c.environment).limit(limit + 1))), limit, str)
    holding_query = (
        sa.select(TENANTS.c.id, HOLDINGS)
        .select_from(holdings_with_tenants)
        .where(*conditions, HOLDINGS.c.environment.in_(page.items))
        .order_by(TENANTS.c.id)
    )
    holdings_by_environment: dict[int, dict[str, EnvironmentHolding]] = defaultdict(dict)
    for owner_id, *holding_columns in connection.execute(holding_query):
        holding = parse_holding(holding_columns)
        holdings_by_environment[holding.environment][owner_id] = holding
    return Page(
        [EnvironmentHoldings(environment_id, holdings_by_environment[environment_id]) for environment_id in page.items],
        page.marker,
    )


def read_owners(connection: Connection, environment_id: int, tenant_id: str | None) -> dict[str, SourceOwner]:
    """Return the owners of an environment's data sources, by data source name.

    ``tenant_id`` limits the result to one tenant. Without it, tenants that are marked for deletion are included.
    """
    query = (
        sa.select(TENANTS.c.id, RESOURCES)
        .select_from(RESOURCES)
        .join(HOLDINGS, HOLDINGS.c.number == RESOURCES.c.holding)
        .join(TENANTS, TENANTS.c.number == HOLDINGS.c.tenant)
        .where(RESOURCES.c.environment == environment_id)
    )
    if tenant_id is not None:
        query = query.where(TENANTS.c.id == tenant_id)
    owners = [SourceOwner(owner_id, parse_resource(columns)) for owner_id, *columns in connection.execute(query)]
    return {owner.resource.name: owner for owner in owners}


def read_node_matrix(
    history: StatusHistory, data_sources: Collection[str], environment_id: int, tenant_id: str | None
) -> tuple[SyncMatrix, object]:
    """Return the state of each node and data source, and a stamp that changes whenever the matrix may have changed.

    A tenant gets only ``data_sources`` and the nodes that have one of them. Operators also get unowned data sources.
    """
    cache_stamp = read_matrix_version(history.database, history.runs, environment_id)
    source_names = tuple(sorted(data_sources))
    matrix = history.cache.get_or_compute(
        ("matrix", environment_id, source_names, tenant_id is None),
        cache_stamp,
        lambda: read_matrix(
            history.database, history.runs, environment_id, source_names, include_recorded=tenant_id is None
        ),
    )
    if tenant_id is not None:
        rows = (row for row in matrix.rows if any(state is not None for state in row.states))
        matrix = replace(matrix, rows=tuple(_redact_problems(row, data_sources) for row in rows))
    return matrix, cache_stamp


def _redact_problems(row: NodeRow, data_sources: Collection[str]) -> NodeRow:
    """Hide other tenants' problems, and the text of node-wide problems, which may name their data sources."""
    problems = tuple(
        problem if problem.data_source is not None else Problem(None, "the node failed in its last run")
        for problem in row.problems
        if problem.data_source is None or problem.data_source in data_sources
    )
    return row._replace(problems=problems)


def filter_rows(rows: Sequence[NodeRow], node_text: str | None, status: str | None) -> Sequence[NodeRow]:
    """Return the rows whose ID or FQDN contains ``node_text``, and that have a data source with ``status``."""
    if node_text:
        text = node_text.casefold()
        rows = [row for row in rows if text in row.node.casefold() or text in (row.fqdn or "").casefold()]
    if status:
        state = None if status == "null" else SyncState(status)
        rows = [row for row in rows if state in row.states]
    return rows


def list_version_changes(
    provider: HistoryProvider,
    address: DocumentAddress,
    kind: str,
    *,
    masker: Masker,
    before_version: int | None,
    limit: int,
) -> Page[VersionChanges]:
    """Return a page of a document's versions with their changes, newest first, starting below ``before_version``.

    Raises ``ConfigDBError`` or ``StateError``.
    """
    versions = provider.list_versions(address, kind)
    if versions:
        masker = masker.with_keys_of_copies(provider.get_version(address, kind, versions[0].number))
    versions = [version for version in versions if before_version is None or version.number < before_version]
    # One more version than the page holds is needed to compute the changes of the last one.
    contents = [provider.get_version(address, kind, version.number) for version in versions[: limit + 1]]
    page = build_page(versions, limit, lambda version: str(version.number))
    versions_with_changes = []
    for index, version in enumerate(page.items):
        has_previous = index + 1 < len(contents)
        if has_previous or version.number == 1:
            previous_content = contents[index + 1] if has_previous else {}
            changes = diff_documents(previous_content, contents[index], masker)
            versions_with_changes.append(
                VersionChanges(version, changes[:MAX_LISTED_CHANGES], max(0, len(changes) - MAX_LISTED_CHANGES))
            )
        else:
            versions_with_changes.append(VersionChanges(version, None))
    return Page(versions_with_changes, page.marker)


@dataclass(frozen=True)
class EnvironmentRuns:
    """The runs of one environment, limited to what the owner of ``data_sources`` may see (T12).

    An owner sees only the nodes that have a document or a problem in one of its data sources, and only the runs that
    processed one of those nodes. If ``data_sources`` is None, everything is visible.
    """

    runs: RunStore
    database: Database
    environment_id: int
    data_sources: Collection[str] | None

    def list_newest(self, limit: int, before: int | None = None) -> list[StoredRun]:
        """Return the visible runs, newest first. Node counts and outcomes cover only the visible nodes."""
        if self.data_sources is None:
            return self.runs.list_recent(self.environment_id, limit, before)
        return self._restrict_to_visible_nodes(
            self.runs.list_recent(self.environment_id, limit, before, nodes=self._visible_nodes_query)
        )

    def get_run_with_visible_nodes(self, run: StoredRun) -> tuple[StoredRun, list[RunNode]] | None:
        """Return a run and its results for the visible nodes, or None if the run is not visible."""
        node_results = self.runs.list_nodes(run.id)
        if self.data_sources is None:
            return run, node_results
        visible_ids = self.database.read(lambda connection: set(connection.scalars(self._visible_nodes_query)))
        node_results = [node for node in node_results if node.node in visible_ids]
        return (self._restrict_to_visible_nodes([run])[0], node_results) if node_results else None

    def count_failed_nodes(self, runs: Sequence[StoredRun]) -> dict[str, int]:
        """Return the number of visible nodes that failed, by run ID."""
        if self.data_sources is None:
            return self.runs.count_failed_nodes([run.id for run in runs])
        return {run_id: counts[FAILED] for run_id, counts in self._count_node_outcomes(runs).items()}

    @property
    def _visible_nodes_query(self) -> sa.Select[Any]:
        """A subquery for the IDs of the nodes that have a document or a problem in one of ``data_sources``."""
        names = sorted(self.data_sources or ())
        queries = [
            sa.select(table.c.node).where(table.c.environment == self.environment_id, table.c.data_source.in_(names))
            for table in (RECORDS, OPEN_PROBLEMS)
        ]
        return sa.select(sa.union(*queries).subquery().c.node)

    def _restrict_to_visible_nodes(self, runs: list[StoredRun]) -> list[StoredRun]:
        """Return copies of the runs whose node count and outcome cover only the visible nodes."""
        outcome_counts = self._count_node_outcomes(runs)

        def compute_outcome(run: StoredRun) -> str:
            if run.outcome in _UNFINISHED_OUTCOMES:
                return run.outcome
            return (ExitCode.PARTIAL if outcome_counts[run.id][FAILED] else ExitCode.OK).name

        return [replace(run, nodes=outcome_counts[run.id].total(), outcome=compute_outcome(run)) for run in runs]

    def _count_node_outcomes(self, runs: Sequence[StoredRun]) -> dict[str, Counter[str]]:
        """Return the number of visible nodes by run ID and outcome."""
        query = (
            sa.select(RUN_NODES.c.run, RUN_NODES.c.outcome, sa.func.count())
            .where(RUN_NODES.c.run.in_([run.id for run in runs]), RUN_NODES.c.node.in_(self._visible_nodes_query))
            .group_by(RUN_NODES.c.run, RUN_NODES.c.outcome)
        )
        counts: dict[str, Counter[str]] = {run.id: Counter() for run in runs}
        for run_id, outcome, count in self.database.read(lambda connection: connection.execute(query).all()):
            counts[run_id][outcome] = count
        return counts
