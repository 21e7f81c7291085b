"""The response bodies of the status API. The HTML pages are rendered from the same objects."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from datetime import datetime
from typing import Literal

import msgspec
from msgspec import UNSET

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.jsonvalues import ABSENT, Json
from configdb_sync.basics.common.masking import Masker
from configdb_sync.configdb.client.addresses import Addresses
from configdb_sync.core.overrides.results import OverrideOutput
from configdb_sync.core.overrides.tracking.progress import KeyProgress
from configdb_sync.core.overrides.tracking.states import DeploymentState, State
from configdb_sync.core.queries.explanation import Explanation
from configdb_sync.core.sync.report.outputs import ProblemOutput, ReportOutput, UnsafeChangeOutput
from configdb_sync.infrastructure.store.runs import RUNNING, RunNode, StoredRun
from configdb_sync.infrastructure.store.sync_states import NodeRow
from configdb_sync.operations.findings.model import StoredFinding
from configdb_sync.operations.findings.store import WatchRound
from configdb_sync.operations.status.effective_leaves import Leaf
from configdb_sync.operations.status.queries import EnvironmentHoldings, SourceOwner, VersionChanges
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.representations import Body, Count, DataSourceView, SelfLink
from configdb_sync.tenants.status import StatusName, format_status
from configdb_sync.tenants.urls import build_url, quote_path

FileStates = tuple[tuple[State, ...], ...]
"""The states of a node's files, with one tuple per matrix column. A tuple is empty if the node has no such file."""
FileStatuses = tuple[StatusName | None, ...]
"""The statuses of a node's files, with one entry per matrix column."""


class RunItem(Body, kw_only=True):
    """The summary of a run."""

    id: str
    environment: Count
    kind: str
    stage: str | None
    started_at: datetime
    finished_at: datetime | None
    duration_seconds: float | None
    outcome: str
    node_count: Count | None
    failed_node_count: Count
    links: SelfLink
    author: str
    host: str
    source: str
    exit_code: int | None
    uploads: Count | None
    writes: Count | None
    problem_count: Count | None
    transferred_bytes: Count | None
    digest: str | None


class RunPage(Body, kw_only=True):
    """A page of runs, newest first."""

    runs: list[RunItem]
    runs_next: str | None


class RunNodeItem(Body, kw_only=True):
    """The result of a run on one node."""

    node: str
    fqdn: str | None
    outcome: str
    uploads: Count
    writes: Count
    problem_count: Count


class UnsafeChangeItem(UnsafeChangeOutput, frozen=True):
    """A change that a sync withheld because it would remove too many keys from a node's document."""

    node: str


class RunView(RunItem, kw_only=True):
    """A run with its result on each node."""

    nodes: list[RunNodeItem]
    fatal_error: ProblemOutput | None
    problems: list[ProblemOutput]
    unsafe_changes: list[UnsafeChangeItem]
    unsafe_digest: str | None
    unattempted_nodes: list[str]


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


class NodeSummary(Body, kw_only=True):
    """The number of nodes in an environment, and the IDs of the nodes that need attention.

    ``edited`` lists the nodes from which a sync uploaded manual edits in the last seven days.
    """

    count: Count
    failed: list[str]
    drifted: list[str]
    edited: list[str]


class EnvironmentStatus(Body, kw_only=True):
    """The status of an environment, with its name in the Fuel UI, its last run and the number of open findings."""

    environment: Count
    name: str | None
    status: StatusName | Literal["DELETED"] | None
    status_details: str | None
    data_source_count: Count
    tenants: list[TenantShare]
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


class OverrideItem(OverrideOutput, frozen=True):
    """A rule or raw override, including its value (with secrets masked) and the tenant that owns the data source.

    For a raw override, ``document_author`` is the last user who wrote to the overrides document. That user may have
    changed a different key.
    """

    tenant: str | None = None
    document_author: str | None = None


class RemovedOverrideItem(Body, kw_only=True):
    """A removed or expired override, with the nodes that still need a sync or a deployment to complete the removal.

    ``unknown_nodes`` lists the nodes on which the removal is synced, but Nailgun's data does not show whether it was
    deployed.
    """

    key: list[str]
    pending_nodes: list[str]
    undeployed_nodes: list[str]
    unknown_nodes: list[str]


class OverrideChangeItem(Body, kw_only=True):
    """An entry in the override history, with a description of each override that changed.

    ``number`` identifies the entry in the ``history`` command.
    """

    number: Count
    time: datetime
    author: str
    reason: str | None
    descriptions: list[str]


class OverridePage(Body, kw_only=True):
    """A page of overrides, with the recent override history (newest first). The total includes all pages."""

    environment: Count
    count: Count
    overrides: list[OverrideItem]
    removed: list[RemovedOverrideItem]
    changes: list[OverrideChangeItem]
    overrides_next: str | None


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


class LookupView(Explanation, frozen=True, kw_only=True):
    """The result of a lookup on one node, and the documents that have the key. Secrets are masked."""

    environment: Count


class LeafItem(Body, kw_only=True):
    """One key of a document, with its uploaded value, override and effective value. Missing values are omitted."""

    key: list[str]
    values: Json = UNSET
    override: Json = UNSET
    effective: Json = UNSET
    overridden: bool
    level: str | None
    override_level: str | None


class LayersView(DataSourceView, kw_only=True):
    """A page of a data source's keys at one level, with overridden keys first. The counts cover all pages."""

    level: dict[str, str]
    key_count: Count
    overridden_count: Count
    leaves: list[LeafItem]
    leaves_next: str | None


class KeyChangeItem(Body, kw_only=True):
    """A changed key. ``before`` and ``after`` are masked, truncated strings, or null if the key is absent."""

    key: list[str]
    before: str | None
    after: str | None


class VersionItem(Body, kw_only=True):
    """A version of a document. The changes are null if the previous version is no longer stored."""

    version: Count
    time: datetime
    author: str | None
    run: str | None
    comment: str | None
    changes: list[KeyChangeItem] | None
    omitted_change_count: Count


class HistoryView(DataSourceView, kw_only=True):
    """A page of the version history for a data source's values or overrides at one level, newest first."""

    level: dict[str, str]
    kind: str
    versions: list[VersionItem]
    versions_next: str | None


class NodeItem(Body, kw_only=True):
    """A node. Its name in the Fuel UI and its roles are included if they are stored in ConfigDB."""

    node: str
    fqdn: str | None
    name: str | None
    roles: tuple[str, ...]


class NodeFileItem(Body, kw_only=True):
    """A file on a node. ``tenant`` is null if the file's data source has no owner."""

    data_source: str
    tenant: str | None
    states: tuple[State, ...]


class NodeChangeItem(Body, kw_only=True):
    """A change to a node's rules or to one of its documents. ``data_source`` is null for a rule change."""

    time: datetime
    kind: Literal["rules", "values", "overrides"]
    data_source: str | None
    author: str | None
    comment: str | None
    changes: list[KeyChangeItem]
    omitted_change_count: Count


class NodeView(NodeItem, kw_only=True):
    """A node with its files, active overrides, open findings and recent changes (newest first)."""

    environment: Count
    level: dict[str, str] | None
    run: str | None
    run_started_at: datetime | None
    problems: list[NodeProblemItem]
    files: list[NodeFileItem]
    deployments: tuple[DeploymentState, ...] = ()
    overrides: list[OverrideItem]
    removed: list[RemovedOverrideItem]
    findings: list[StoredFinding]
    uploaded_edits: list[StoredFinding]
    changes: list[NodeChangeItem]


class KeyMatchItem(Body, kw_only=True):
    """A search match: a key, its effective value with secrets masked, and the nodes that have this value."""

    data_source: str
    key: list[str]
    value: Json
    nodes: list[str]


class SearchView(Body, kw_only=True):
    """Search results: the first few matching nodes, and one page of matching keys.

    ``node_count`` and ``key_count`` are totals, which include the matches that are not listed.
    """

    environment: Count
    node_count: Count
    nodes: list[NodeItem]
    key_count: Count
    keys: list[KeyMatchItem]
    keys_next: str | None
    notes: list[str]


def build_environment_url(environment_id: int) -> str:
    """Return the base URL of an environment's status resources."""
    return f"/environments/{environment_id}"


def build_document_url(environment_id: int, data_source: str) -> str:
    """Return the URL that shows a data source's values, overrides and version history."""
    return f"{build_environment_url(environment_id)}/resources/{quote_path(data_source)}"


def build_environment_status(
    environment: EnvironmentHoldings,
    name: str | None,
    last_run: RunItem | None,
    finding_count: int,
    *,
    nodes: NodeSummary,
    is_deleted: bool,
) -> EnvironmentStatus:
    """Return the stored status of an environment, which is labeled DELETED if Fuel has deleted it."""
    environment_id, counts = environment.environment_id, environment.counts
    url = build_environment_url(environment_id)
    status, details = environment.status
    return EnvironmentStatus(
        environment=environment_id,
        name=name,
        status="DELETED" if is_deleted else format_status(status),
        status_details="deleted in Fuel" if is_deleted else details or "no node files synced",
        data_source_count=counts.size,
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
        last_run=last_run,
        links=EnvironmentLinks(
            matrix=f"{url}/matrix", runs=f"{url}/runs", overrides=f"{url}/overrides", findings=f"{url}/findings"
        ),
        finding_count=finding_count,
        nodes=nodes,
    )


def build_run_item(run: StoredRun, failed_node_count: int) -> RunItem:
    """Return the summary of a run."""
    return RunItem(
        id=run.id,
        environment=run.environment,
        kind=run.kind,
        stage=run.stage,
        started_at=run.started,
        finished_at=run.finished,
        duration_seconds=run.seconds,
        outcome=run.outcome,
        node_count=run.nodes,
        failed_node_count=failed_node_count,
        links=SelfLink(self=f"{build_environment_url(run.environment)}/runs/{run.id}"),
        author=run.author,
        host=run.host,
        source=run.source,
        exit_code=run.exit,
        uploads=run.uploads,
        writes=run.writes,
        problem_count=run.problems,
        transferred_bytes=run.bytes,
        digest=run.digest,
    )


def build_run_view(
    run: RunItem,
    node_results: Sequence[RunNode],
    report: ReportOutput | None,
    fqdns_by_node: Mapping[str, Sequence[str]],
) -> RunView:
    """Return a run with its result on each node. ``fqdns_by_node`` maps node IDs to their known host names."""
    node_items = [
        RunNodeItem(
            node=node.node,
            fqdn=next(iter(fqdns_by_node.get(node.node, ())), None),
            outcome=node.outcome,
            uploads=node.uploads,
            writes=node.writes,
            problem_count=node.problems,
        )
        for node in node_results
    ]
    view = RunView(
        **msgspec.structs.asdict(run),
        nodes=node_items,
        fatal_error=None,
        problems=[],
        unsafe_changes=[],
        unsafe_digest=None,
        unattempted_nodes=[],
    )
    if report is None:
        return view
    unsafe_changes = []
    for node in report.nodes:
        unsafe_changes += [
            UnsafeChangeItem(**msgspec.structs.asdict(change), node=node.node) for change in node.unsafe_changes
        ]
    return msgspec.structs.replace(
        view,
        fatal_error=report.fatal_error,
        problems=[problem for node in report.nodes for problem in node.problems],
        unsafe_changes=unsafe_changes,
        unsafe_digest=report.unsafe_digest,
        unattempted_nodes=report.unattempted_nodes,
    )


def build_matrix_column(name: str, owner: SourceOwner | None) -> MatrixColumn:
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


def build_matrix_rows(
    rows: Sequence[NodeRow],
    addresses: Addresses,
    overridden_ids: Collection[str],
    states_by_node: Mapping[str, FileStates],
    roles_by_node: Mapping[str, tuple[str, ...]],
    *,
    statuses_by_node: Mapping[str, FileStatuses],
) -> list[MatrixRow]:
    """Return the rows of the node status table, one per node."""

    def resolve_level(row: NodeRow) -> dict[str, str] | None:
        levels = addresses.resolve_node(row.node, row.fqdn)
        return None if levels is None else dict(levels)

    return [
        MatrixRow(
            node=row.node,
            fqdn=row.fqdn,
            roles=roles_by_node.get(row.node, ()),
            level=resolve_level(row),
            statuses=statuses_by_node[row.node],
            states=states_by_node[row.node],
            run=row.run,
            run_started_at=row.time,
            run_failed=row.failed,
            overridden=row.node in overridden_ids,
            problems=[
                NodeProblemItem(data_source=problem.data_source, message=problem.message) for problem in row.problems
            ],
        )
        for row in rows
    ]


def count_documents(rows: Iterable[FileStatuses]) -> dict[str, int]:
    """Return the number of documents in each status, most urgent first."""
    counts = Counter(status for row in rows for status in row)
    return {"ERROR": counts["ERROR"], "BUILD": counts["BUILD"], "ACTIVE": counts["ACTIVE"]}


def build_round_item(watch_round: WatchRound) -> WatchRoundItem:
    """Return the representation of one check by the ``watch`` command."""
    return WatchRoundItem(
        started_at=watch_round.started,
        finished_at=watch_round.finished,
        outcome=watch_round.outcome,
        text=watch_round.text,
    )


def build_leaf_item(leaf: Leaf, masker: Masker) -> LeafItem:
    """Return one key of a document with its value, override and effective value. Secrets are masked."""

    def mask(value: Json) -> Json:
        return UNSET if value is ABSENT else masker.mask(leaf.path, value)

    return LeafItem(
        key=list(masker.mask_path(leaf.path)),
        values=mask(leaf.values),
        override=mask(leaf.override),
        effective=mask(leaf.effective),
        overridden=leaf.is_overridden,
        level=leaf.level,
        override_level=leaf.override_level,
    )


def build_version_item(version_changes: VersionChanges) -> VersionItem:
    """Return the representation of a version."""
    changes = None
    if version_changes.changes is not None:
        changes = [
            KeyChangeItem(key=list(change.path), before=change.before, after=change.after)
            for change in version_changes.changes
        ]
    return VersionItem(
        version=version_changes.version.number,
        time=datetime.fromisoformat(version_changes.version.time),
        author=version_changes.version.author,
        run=version_changes.version.run,
        comment=version_changes.version.comment,
        changes=changes,
        omitted_change_count=version_changes.omitted_count,
    )
