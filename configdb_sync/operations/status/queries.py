"""Reads the status from the state database and the tenant registry."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.infrastructure.store.runs import Problem
from configdb_sync.infrastructure.store.sync_states import SyncMatrix, read_matrix, read_matrix_version
from configdb_sync.infrastructure.store.tenant_schema import HOLDINGS, TENANTS
from configdb_sync.operations.findings.model import Finding, FindingKind
from configdb_sync.operations.status.history import StatusHistory
from configdb_sync.tenants.queries import Page, build_page
from configdb_sync.tenants.rows import IS_LIVE, EnvironmentHolding, parse_holding
from configdb_sync.tenants.status import StatusCounts, StatusUpdate, join_details, rank_status


@dataclass(frozen=True)
class EnvironmentHoldings:
    """An environment and its owners.

    Attributes:
        holdings: The part that each tenant owns, by tenant ID.
        deleted_holdings: The same for the tenants that are marked for deletion. These parts keep syncing.
    """

    environment_id: int
    holdings: dict[str, EnvironmentHolding]
    deleted_holdings: dict[str, EnvironmentHolding]

    @property
    def counts(self) -> StatusCounts:
        """The number of data sources in each status, summed over the environment's tenants."""
        return sum((holding.counts for holding in (self.holdings | self.deleted_holdings).values()), StatusCounts())

    @property
    def status(self) -> StatusUpdate:
        """The worst status of any tenant's part of the environment, and the details of all parts."""
        holdings = sorted(
            (self.holdings | self.deleted_holdings).items(), key=lambda item: -rank_status(item[1].status)
        )
        _, worst = holdings[0]
        if len(holdings) == 1:
            return worst.status, worst.details
        return worst.status, join_details([f"tenant {name}: {part.details}" for name, part in holdings if part.details])


def list_environments(
    connection: Connection,
    marker: int | None,
    limit: int,
    only_environment_id: int | None = None,
) -> Page[EnvironmentHoldings]:
    """Return a page of environments, ordered by ID. ``only_environment_id`` restricts it to one environment."""
    holdings_with_tenants = HOLDINGS.join(TENANTS, TENANTS.c.number == HOLDINGS.c.tenant)
    conditions = [IS_LIVE]
    if marker is not None:
        conditions.append(HOLDINGS.c.environment > marker)
    if only_environment_id is not None:
        conditions.append(HOLDINGS.c.environment == only_environment_id)
    id_query = sa.select(HOLDINGS.c.environment).select_from(holdings_with_tenants).where(*conditions).distinct()
    page = build_page(list(connection.scalars(id_query.order_by(HOLDINGS.c.environment).limit(limit + 1))), limit, str)
    holding_query = (
        sa.select(TENANTS.c.id, TENANTS.c.deleted, HOLDINGS)
        .select_from(holdings_with_tenants)
        .where(IS_LIVE, HOLDINGS.c.environment.in_(page.items))
        .order_by(TENANTS.c.id)
    )
    environments = {environment_id: EnvironmentHoldings(environment_id, {}, {}) for environment_id in page.items}
    for owner_id, deleted_at, *holding_columns in connection.execute(holding_query):
        holding = parse_holding(holding_columns)
        environment = environments[holding.environment]
        holdings = environment.holdings if deleted_at is None else environment.deleted_holdings
        holdings[owner_id] = holding
    return Page(list(environments.values()), page.marker)


def read_node_matrix(
    history: StatusHistory, data_sources: Collection[str], environment_id: int, findings: Sequence[Finding]
) -> tuple[SyncMatrix, object]:
    """Return a table of sync states, and a cache version that changes whenever the table may have changed.

    The table has one row per node and one column per data source. The columns include ``data_sources`` and any other
    data source that a sync has recorded. ``findings`` must be the environment's open findings.
    """
    watch_problems = collect_watch_problems(findings)
    cache_version = (read_matrix_version(history.database, history.runs, environment_id), watch_problems)
    source_names = tuple(sorted(data_sources))
    matrix = history.cache.get_or_compute(
        ("matrix", environment_id, source_names),
        cache_version,
        lambda: read_matrix(history.database, history.runs, environment_id, source_names, watch_problems),
    )
    return matrix, cache_version


def collect_watch_problems(findings: Iterable[Finding]) -> dict[str, list[Problem]]:
    """Convert the ``node-failed`` findings to ``Problem`` objects, grouped by node ID."""
    problems = defaultdict(list)
    for finding in findings:
        if finding.kind is FindingKind.NODE_FAILED and finding.node:
            problem = Problem(finding.data_source, finding.text, file=finding.file, error_kind=finding.error_kind)
            problems[finding.node].append(problem)
    return dict(problems)
