"""The table that shows the status of each data source on each node."""

import contextlib
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime

from configdb_sync.basics.common.names import parse_level_path
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.tracking.states import DeploymentState, KeyState, State
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.infrastructure.store.sync_states import NodeRow, SyncMatrix
from configdb_sync.operations.status import overview
from configdb_sync.operations.status.decision import StatusDecision
from configdb_sync.operations.status.file_states import (
    FILE_STATES,
    FileStates,
    compute_file_states,
    count_states,
    list_deployments,
    read_progress,
)
from configdb_sync.operations.status.lists import any_field_contains, build_next_page_url, paginate
from configdb_sync.operations.status.parameters import MatrixQuery
from configdb_sync.operations.status.publisher import read_decision
from configdb_sync.operations.status.reader import StatusReader
from configdb_sync.operations.status.views.runs import RunItem, read_last_runs
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.queries import SourceOwner
from configdb_sync.tenants.representations import Body, Count, SelfLink
from configdb_sync.tenants.status import StatusName, format_status
from configdb_sync.tenants.urls import build_url


class MatrixColumn(Body, kw_only=True):
    """A data source's column in the node status table.

    ``status`` and ``links`` are null if no tenant owns the data source.
    """

    name: str
    tenant: str | None = None
    status: StatusName | None = None
    status_details: str | None = None
    links: SelfLink | None = None


class NodeProblemItem(Body, kw_only=True):
    """A problem from a node's last sync. ``data_source`` is null if the problem affects the whole node."""

    data_source: str | None
    message: str


class MatrixRow(Body, kw_only=True):
    """A node's row in the status table, which has one column per data source.

    ``statuses`` and ``states`` contain one entry per column. Each entry in ``states`` is a list, because a file can be
    in several states at the same time. ``overridden`` is true if there are overrides at the node level.
    """

    node: str
    fqdn: str | None
    name: str | None
    roles: tuple[str, ...]
    level: dict[str, str] | None
    statuses: tuple[str | None, ...]
    states: FileStates
    run: str | None
    run_started_at: datetime | None
    run_failed: bool
    overridden: bool
    problems: list[NodeProblemItem]


class MatrixView(Body, kw_only=True):
    """One page of the table that shows the status of each data source on each node.

    ``deployments`` lists the deployment states, such as "being deployed", that occur among the synced keys. This list
    and the totals cover all nodes, including nodes on other pages.
    """

    environment: Count
    node_count: Count
    document_counts: dict[str, Count]
    state_counts: dict[str, Count]
    node_state_counts: dict[str, Count]
    deployments: tuple[DeploymentState, ...] = ()
    edited_nodes: list[str]
    last_run: RunItem | None
    data_sources: list[MatrixColumn]
    nodes: list[MatrixRow]
    nodes_next: str | None


@dataclass(frozen=True)
class MatrixResult:
    """One page of the table that shows the status of each data source on each node.

    Attributes:
        view: The response body.
        is_fresh: Whether ConfigDB and all status drivers responded.
        cache_version: Changes whenever the rows may have changed.
    """

    view: MatrixView
    is_fresh: bool
    cache_version: tuple[object, ...]


@dataclass(frozen=True)
class EnvironmentFiles:
    """Cached file states for an environment.

    Attributes:
        rows: The rows of the table by node ID, the most urgent first.
        node_states: The combined states of each node's files, in the order of the node IDs.
        is_fresh: Whether the overrides could be read from ConfigDB.
        cache_version: Changes whenever another field may have changed.
    """

    owners: dict[str, SourceOwner]
    data_sources: Sequence[str]
    rows: dict[str, MatrixRow]
    document_counts: dict[str, int]
    state_counts: dict[str, int]
    node_states: dict[str, set[State]]
    node_state_counts: dict[str, int]
    deployments: tuple[DeploymentState, ...]
    key_states: Sequence[KeyState] | None
    is_fresh: bool
    cache_version: object


def get_matrix(reader: StatusReader, environment_id: int, query: MatrixQuery) -> MatrixResult:
    """Return the status of each node and data source. Without ``limit``, the largest allowed page is returned."""
    limit = reader.limits.select_page_size(query.limit, reader.limits.max_page_size)
    is_fresh = reader.refresh_status(environment_id)
    files = read_files(reader, environment_id)
    rows = [
        row
        for row in files.rows.values()
        if any_field_contains([row.node, row.fqdn, row.name, *row.roles], query.node)
        if query.status is None or query.status in {name or "null" for name in row.statuses}
        if query.state is None or query.state in files.node_states[row.node]
    ]
    page = paginate(rows, query.marker, limit, lambda row: row.node)
    edited_ids = {edit.node for edit in overview.list_uploaded_edits(reader.history.findings, environment_id)}
    view = MatrixView(
        environment=environment_id,
        node_count=len(files.rows),
        document_counts=files.document_counts,
        state_counts=files.state_counts,
        node_state_counts=files.node_state_counts,
        deployments=files.deployments,
        edited_nodes=[node_id for node_id in files.node_states if node_id in edited_ids],
        last_run=read_last_runs(reader, [environment_id]).get(environment_id),
        data_sources=[_build_matrix_column(name, files.owners.get(name)) for name in files.data_sources],
        nodes=list(page.items),
        nodes_next=build_next_page_url(environment_id, "matrix", query, page.marker),
    )
    return MatrixResult(view, is_fresh and files.is_fresh, (files.cache_version, limit, query))


def read_files(reader: StatusReader, environment_id: int, *, wait: bool = False) -> EnvironmentFiles:
    """Return the states of an environment's files. With ``wait``, wait until a large environment has been read."""
    findings = reader.history.findings.list_open(environment_id)
    owners, matrix, matrix_version = reader.read_matrix(environment_id, findings)
    progress = read_progress(reader, matrix, matrix_version, wait=wait or reader.always_wait)
    addresses = reader.history.get_addresses(environment_id, reader.documents.get_client, matrix_version)
    decision = read_decision(reader.history, environment_id)
    cache_version = (matrix_version, owners, addresses.levels, progress.cache_version, findings, decision)

    def build() -> EnvironmentFiles:
        states_by_node = compute_file_states(matrix, progress.key_states, findings, decision.unchecked_ids)
        node_states = {row.node: overview.compute_node_states(row, states_by_node[row.node]) for row in matrix.rows}
        nodes: dict[str, Node] = {}
        # The version is None if ConfigDB is unavailable. In that case, the matrix is built without node roles.
        if progress.cache_version is not None:
            with contextlib.suppress(ConfigDBSyncError):
                nodes = reader.load_nodes(environment_id)
        overridden_levels = {parse_level_path(override.level_path)[-1:] for override in progress.summaries}

        def build_row(row: NodeRow) -> MatrixRow:
            levels = addresses.resolve_node(row.node, row.fqdn)
            return MatrixRow(
                node=row.node,
                fqdn=row.fqdn,
                name=nodes[row.node].name if row.node in nodes else None,
                roles=nodes[row.node].roles if row.node in nodes else (),
                level=None if levels is None else dict(levels),
                statuses=_list_file_statuses(decision, matrix, row),
                states=states_by_node[row.node],
                run=row.run,
                run_started_at=row.time,
                run_failed=row.failed,
                overridden=bool(levels and levels[-1:] in overridden_levels),
                problems=[NodeProblemItem(data_source=item.data_source, message=item.message) for item in row.problems],
            )

        rows = sorted(map(build_row, matrix.rows), key=lambda row: _rank_by_urgency(row, node_states[row.node]))
        return EnvironmentFiles(
            owners,
            matrix.data_sources,
            {row.node: row for row in rows},
            _count_documents(rows),
            count_states(states for files in states_by_node.values() for states in files),
            node_states,
            count_states(node_states.values()),
            list_deployments(progress.key_states),
            progress.key_states,
            progress.cache_version is not None,
            cache_version,
        )

    return reader.history.cache.get_or_compute(("files", environment_id), cache_version, build)


def _build_matrix_column(name: str, owner: SourceOwner | None) -> MatrixColumn:
    """Return a data source's column for the node status table."""
    if owner is None:
        return MatrixColumn(name=name)
    return MatrixColumn(
        name=name,
        tenant=owner.tenant,
        status=format_status(owner.resource.status),
        status_details=owner.resource.details,
        links=SelfLink(self=build_url(ResourcePath(owner.tenant, owner.resource.environment, name))),
    )


def _count_documents(rows: Iterable[MatrixRow]) -> dict[str, int]:
    """Return the number of documents in each status, most urgent first."""
    counts = Counter(status for row in rows for status in row.statuses)
    return {"ERROR": counts["ERROR"], "BUILD": counts["BUILD"], "ACTIVE": counts["ACTIVE"]}


def _list_file_statuses(decision: StatusDecision, matrix: SyncMatrix, row: NodeRow) -> tuple[StatusName | None, ...]:
    files = zip(matrix.data_sources, row.states, strict=True)
    return tuple(format_status(decision.get_file_status(row.node, *file)[0]) for file in files)


def _rank_by_urgency(row: MatrixRow, states: set[State]) -> tuple[bool, ...]:
    """Return a sort key that lists the nodes by the urgency of their states, and then the overridden nodes."""
    return (*(state not in states for state in FILE_STATES if state is not State.CURRENT), not row.overridden)
