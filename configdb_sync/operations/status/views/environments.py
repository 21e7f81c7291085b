"""The list of environments, each with its status, owners and last run."""

from collections import defaultdict
from functools import partial
from typing import Literal, NamedTuple

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.core.overrides.tracking.progress import KeyProgress
from configdb_sync.infrastructure.store.runs import RUNNING
from configdb_sync.operations.findings.store import FORGOTTEN
from configdb_sync.operations.status import overview, queries
from configdb_sync.operations.status.overview import NodeSummary
from configdb_sync.operations.status.reader import StatusReader
from configdb_sync.operations.status.urls import build_environment_url
from configdb_sync.operations.status.views.runs import RunItem, read_last_runs
from configdb_sync.tenants.parameters import NumberedPageQuery
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.representations import Body, Count, SelfLink
from configdb_sync.tenants.status import StatusName, format_status
from configdb_sync.tenants.urls import build_next_url, build_url

NO_LIMIT = 1_000_000
"""A page size that effectively disables pagination, for the lists that must be complete."""


class TenantShare(Body, kw_only=True):
    """The part of an environment that a tenant owns. If ``home`` is true, this tenant also owns new data sources."""

    tenant: str
    home: bool
    data_source_count: Count
    status: StatusName | None
    links: SelfLink


class EnvironmentLinks(Body, kw_only=True):
    """The URLs of an environment's status resources."""

    matrix: str
    runs: str
    overrides: str
    findings: str


class EnvironmentStatus(Body, kw_only=True):
    """The status of an environment, with its name in the Fuel UI, its last run and the number of open findings.

    ``deleted_tenants`` lists the owners that are marked for deletion. Their data sources keep syncing until the purge.
    """

    environment: Count
    name: str | None
    status: StatusName | Literal["DELETED"] | None
    status_details: str | None
    data_source_count: Count
    tenants: list[TenantShare]
    deleted_tenants: list[str]
    last_run: RunItem | None
    links: EnvironmentLinks
    finding_count: Count
    nodes: NodeSummary

    @property
    def has_failed_run(self) -> bool:
        """Whether the last run failed or was terminated before it finished."""
        return self.last_run is not None and self.last_run.outcome not in {ExitCode.OK.name, RUNNING}


class EnvironmentSummary(EnvironmentStatus, kw_only=True):
    """The status of an environment, including how many overridden keys are pending, synced and deployed.

    ``overridden_keys`` is null if the environment has no overridden keys.
    """

    overridden_keys: KeyProgress | None


class EnvironmentPage(Body, kw_only=True):
    """A page of environments."""

    environments: list[EnvironmentStatus]
    environments_next: str | None


class Holding(NamedTuple):
    """The data sources that a tenant owns in an environment. A home tenant also owns new data sources."""

    environment: int
    name: str | None
    data_sources: list[str]
    is_home: bool


def list_environments(reader: StatusReader, query: NumberedPageQuery, only_id: int | None = None) -> EnvironmentPage:
    """Return a page of environments with their last runs. Environments removed by ``node forget`` are omitted.

    If ``only_id`` is given, the page contains at most that environment.
    """
    limit = reader.limits.select_page_size(query.limit)
    list_page = partial(queries.list_environments, marker=query.marker, limit=limit, only_environment_id=only_id)
    for environment in reader.registry.read(list_page).items:
        reader.refresh_status(environment.environment_id)
    page = reader.registry.read(list_page)
    last_runs = read_last_runs(reader, [environment.environment_id for environment in page.items])
    deleted = reader.history.findings.list_deleted()
    environments = [
        _build_environment_status(
            reader,
            environment,
            last_runs.get(environment.environment_id),
            is_deleted=environment.environment_id in deleted,
        )
        for environment in page.items
        if deleted.get(environment.environment_id) != FORGOTTEN
    ]
    return EnvironmentPage(
        environments=environments, environments_next=build_next_url("/environments", page.marker, limit=limit)
    )


def list_holdings(reader: StatusReader) -> dict[str, list[Holding]]:
    """Return what each tenant owns, by tenant ID. Tenants that are marked for deletion are included."""
    holdings = defaultdict(list)
    page = reader.registry.read(partial(queries.list_environments, marker=None, limit=NO_LIMIT))
    for environment in page.items:
        environment_id = environment.environment_id
        name, owners = (
            reader.history.runs.get_environment_name(environment_id),
            reader.registry.read_owners(environment_id),
        )
        for tenant_id, holding in (environment.holdings | environment.deleted_holdings).items():
            sources = sorted(source for source, owner in owners.items() if owner.tenant == tenant_id)
            holdings[tenant_id].append(Holding(environment_id, name, sources, holding.home))
    return holdings


def _build_environment_status(
    reader: StatusReader, environment: queries.EnvironmentHoldings, last_run: RunItem | None, *, is_deleted: bool
) -> EnvironmentStatus:
    """Return the stored status of an environment, which is labeled DELETED if Fuel has deleted it."""
    environment_id = environment.environment_id
    findings = reader.history.findings.list_open(environment_id)
    edits = overview.list_uploaded_edits(reader.history.findings, environment_id)
    _, matrix, cache_version = reader.read_matrix(environment_id, findings)
    nodes = reader.history.cache.get_or_compute(
        ("summary", environment_id),
        (cache_version, findings, edits),
        lambda: overview.summarize_nodes(matrix, findings, edits),
    )
    url = build_environment_url(environment_id)
    status, details = environment.status
    return EnvironmentStatus(
        environment=environment_id,
        name=reader.history.runs.get_environment_name(environment_id),
        status="DELETED" if is_deleted else format_status(status),
        status_details="deleted in Fuel" if is_deleted else details or "no node files synced",
        data_source_count=environment.counts.size,
        tenants=[
            TenantShare(
                tenant=owner_id,
                home=holding.home,
                data_source_count=holding.counts.size,
                status=format_status(holding.status),
                links=SelfLink(self=build_url(ResourcePath(owner_id, environment_id))),
            )
            for owner_id, holding in environment.holdings.items()
        ],
        deleted_tenants=list(environment.deleted_holdings),
        last_run=last_run,
        links=EnvironmentLinks(
            matrix=f"{url}/matrix", runs=f"{url}/runs", overrides=f"{url}/overrides", findings=f"{url}/findings"
        ),
        finding_count=len(findings),
        nodes=nodes,
    )
