"""The queries behind the status API, the status page and the ``status`` command.

The methods take validated query parameters and let domain errors propagate. The results cover all tenants, so only
operators may see them.

Several queries use the node matrix, a table of sync states with a row for each node and a column for each data source.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import islice
from typing import TypeVar

import msgspec

from configdb_sync.basics.common.clock import Clock, SystemClock
from configdb_sync.basics.common.hints import add_environment
from configdb_sync.basics.common.optional_steps import OptionalSteps, Step
from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.configdb.client.addresses import Addresses
from configdb_sync.configdb.client.model import DocumentAddress
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.results import OverrideStatus
from configdb_sync.core.overrides.storage import OverrideStorage
from configdb_sync.core.overrides.tracking.states import DeploymentState, KeyState, State
from configdb_sync.core.queries.results import SearchResult
from configdb_sync.core.queries.search import KeyMatch, parse_pattern
from configdb_sync.core.sync.report.outputs import ReportOutput
from configdb_sync.errors import ConfigDBSyncError, NotFoundError, SettingsError
from configdb_sync.infrastructure.store.records import load_fqdns
from configdb_sync.infrastructure.store.runs import StoredRun
from configdb_sync.infrastructure.store.sync_states import NodeRow, SyncMatrix
from configdb_sync.operations.findings.model import Finding, group_findings
from configdb_sync.operations.findings.store import FORGOTTEN, FindingStore
from configdb_sync.operations.status import environment_lists, overview, queries, representations
from configdb_sync.operations.status.decision import Decision
from configdb_sync.operations.status.documents import DocumentReader
from configdb_sync.operations.status.effective_leaves import list_leaves, read_levels, restrict_overrides
from configdb_sync.operations.status.errors import StatusNotFoundError
from configdb_sync.operations.status.file_states import (
    OverrideProgress,
    ProgressReader,
    compute_file_states,
    count_states,
    list_deployments,
)
from configdb_sync.operations.status.history import StatusHistory
from configdb_sync.operations.status.node_changes import MAX_CHANGES, iter_document_changes, iter_rule_changes
from configdb_sync.operations.status.parameters import (
    DocumentQuery,
    FindQuery,
    LookupQuery,
    MatrixQuery,
    OverridesQuery,
    SearchQuery,
)
from configdb_sync.operations.status.publisher import publish_status, read_decision
from configdb_sync.operations.status.queries import SourceOwner
from configdb_sync.operations.status.representations import (
    EnvironmentPage,
    FileStates,
    FileStatuses,
    FindingPage,
    HistoryView,
    KeyMatchItem,
    LayersView,
    LookupView,
    MatrixRow,
    MatrixView,
    NodeChangeItem,
    NodeFileItem,
    NodeItem,
    NodeView,
    OverridePage,
    RemovedOverrideItem,
    RunItem,
    RunPage,
    RunView,
    SearchView,
    build_document_url,
    build_environment_url,
)
from configdb_sync.tenants.parameters import NumberedPageQuery, PageLimits, Query, parse_level
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.queries import Page, build_document_address, build_page
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.representations import DataSourceView, build_data_source_view
from configdb_sync.tenants.status import format_status
from configdb_sync.tenants.status_chain import DriverChain
from configdb_sync.tenants.urls import build_next_url

_VERSIONS_PER_PAGE = 10
_MAX_FOUND_NODES = 100
_RUN_ID_LENGTH = len("req-00000000-0000-0000-0000-000000000000")
_VERSION_NUMBER = re.compile("[0-9]{1,18}")

T = TypeVar("T")


@dataclass(frozen=True)
class MatrixResult:
    """One page of the table that shows the status of each data source on each node.

    Attributes:
        view: The response body.
        is_fresh: Whether all status drivers responded.
        cache_version: Changes whenever the rows may have changed.
    """

    view: MatrixView
    is_fresh: bool
    cache_version: tuple[object, ...]


@dataclass(frozen=True)
class NodeStates:
    """The number of nodes in each state, and the deployment states that occur among the synced keys."""

    counts: dict[str, int]
    deployments: tuple[DeploymentState, ...]


@dataclass(frozen=True)
class _EnvironmentFiles:
    """Cached file states for an environment. ``cache_version`` changes whenever another field may have changed."""

    owners: dict[str, SourceOwner]
    matrix: SyncMatrix
    addresses: Addresses
    states_by_node: dict[str, FileStates]
    statuses_by_node: dict[str, FileStatuses]
    roles_by_node: dict[str, tuple[str, ...]]
    overridden_ids: set[str]
    document_counts: dict[str, int]
    state_counts: dict[str, int]
    node_states: dict[str, set[State]]
    node_state_counts: dict[str, int]
    deployments: tuple[DeploymentState, ...]
    key_states: Sequence[KeyState] | None
    cache_version: object


@dataclass(frozen=True)
class StatusReader:
    """Reads environments, nodes, runs, overrides, findings and documents.

    Attributes:
        documents: Provides access to ConfigDB. If None, only the state database is read.
        drivers: The drivers that refresh the stored status. If None, only the ``sync`` driver's decision is stored.
        always_wait: Whether to wait until the overrides of a large environment have been read. If false, the file
            states are reported as "unknown" in the meantime.
    """

    registry: Registry
    history: StatusHistory
    documents: DocumentReader | None = None
    drivers: DriverChain | None = None
    limits: PageLimits = field(default_factory=PageLimits)
    clock: Clock = field(default_factory=SystemClock)
    always_wait: bool = False

    @property
    def _findings(self) -> FindingStore:
        return FindingStore(self.history.database, self.clock)

    def list_environments(self, query: NumberedPageQuery, only_id: int | None = None) -> EnvironmentPage:
        """Return a page of environments with their last runs. Environments removed by ``node forget`` are omitted.

        If ``only_id`` is given, the page contains at most that environment.
        """
        limit = self.limits.select_page_size(query.limit)
        list_page = partial(queries.list_environments, marker=query.marker, limit=limit, only_environment_id=only_id)
        for environment in self.registry.read(list_page).items:
            self._refresh_status(environment.environment_id)
        page = self.registry.read(list_page)
        last_runs = self._read_last_runs([environment.environment_id for environment in page.items])
        deleted = self._findings.list_deleted()
        environments = [
            self._build_environment_status(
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

    def _build_environment_status(
        self, environment: queries.EnvironmentHoldings, last_run: RunItem | None, *, is_deleted: bool
    ) -> representations.EnvironmentStatus:
        environment_id = environment.environment_id
        findings = self._findings.list_open(environment_id)
        edits = overview.list_uploaded_edits(self._findings, environment_id)
        _, matrix, cache_version = self._read_matrix(environment_id, findings)
        nodes = self.history.cache.get_or_compute(
            ("summary", environment_id),
            (cache_version, findings, edits),
            lambda: overview.summarize_nodes(matrix, findings, edits),
        )
        return representations.build_environment_status(
            environment,
            self.history.runs.get_environment_name(environment_id),
            last_run,
            len(findings),
            nodes=nodes,
            is_deleted=is_deleted,
        )

    def get_matrix(self, environment_id: int, query: MatrixQuery) -> MatrixResult:
        """Return the status of each node and data source. Without ``limit``, the largest allowed page is returned."""
        limit = self.limits.select_page_size(query.limit, self.limits.max_page_size)
        is_fresh = self._refresh_status(environment_id)
        files = self._read_files(environment_id)

        def build_page_rows() -> tuple[list[MatrixRow], str | None]:
            rows = [
                row
                for row in queries.filter_rows(files.matrix.rows, query.node)
                if query.status is None or query.status in {name or "null" for name in files.statuses_by_node[row.node]}
                if query.state is None or query.state in files.node_states[row.node]
            ]
            rows.sort(key=lambda row: _rank_node_by_urgency(row, files))
            page = _paginate(rows, query.marker, limit, lambda row: row.node)
            items = representations.build_matrix_rows(
                page.items,
                files.addresses,
                files.overridden_ids,
                files.states_by_node,
                files.roles_by_node,
                statuses_by_node=files.statuses_by_node,
            )
            return items, page.marker

        nodes, next_marker = self.history.cache.get_or_compute(
            ("nodes", environment_id, limit, query), files.cache_version, build_page_rows
        )
        edited_ids = {edit.node for edit in overview.list_uploaded_edits(self._findings, environment_id)}
        view = MatrixView(
            environment=environment_id,
            node_count=len(files.matrix.rows),
            document_counts=files.document_counts,
            state_counts=files.state_counts,
            node_state_counts=files.node_state_counts,
            deployments=files.deployments,
            edited_nodes=[row.node for row in files.matrix.rows if row.node in edited_ids],
            last_run=self._read_last_runs([environment_id]).get(environment_id),
            data_sources=[
                representations.build_matrix_column(name, files.owners.get(name)) for name in files.matrix.data_sources
            ],
            nodes=nodes,
            nodes_next=_build_next_url(f"{build_environment_url(environment_id)}/matrix", query, next_marker),
        )
        return MatrixResult(view, is_fresh, (files.cache_version, limit, query))

    def count_node_states(self, environment_id: int) -> NodeStates:
        """Return the number of nodes in each state. ``get_matrix`` reports the same numbers."""
        files = self._read_files(environment_id)
        return NodeStates(files.node_state_counts, files.deployments)

    def get_node(self, environment_id: int, node_id: str) -> NodeView:
        """Return a node with its files, overrides, findings and recent changes."""
        files = self._read_files(environment_id)
        stored_row = next((row for row in files.matrix.rows if row.node == node_id), None)
        if stored_row is None:
            raise StatusNotFoundError(f"node not found in environment {environment_id}")
        (row,) = representations.build_matrix_rows(
            [stored_row],
            files.addresses,
            files.overridden_ids,
            files.states_by_node,
            files.roles_by_node,
            statuses_by_node=files.statuses_by_node,
        )
        owners = files.owners
        file_items = [
            NodeFileItem(data_source=name, tenant=owners[name].tenant if name in owners else None, states=states)
            for name, states in zip(files.matrix.data_sources, row.states, strict=True)
            if states
        ]
        node = self._load_nodes(environment_id).get(node_id)
        overrides, changes = [], []
        if node is not None:
            statuses = self.require_document_reader().list_overrides(environment_id, expiring=None, node=node_id)
            overrides = [environment_lists.build_override_item(status, owners) for status in statuses if status.nodes]
            changes = self._list_node_changes(environment_id, node, file_items)
        findings = [finding for finding in self._findings.list_open(environment_id) if finding.node == node_id]
        edits = overview.list_uploaded_edits(self._findings, environment_id)
        return NodeView(
            **msgspec.structs.asdict(environment_lists.build_node_item(stored_row, node)),
            environment=environment_id,
            level=row.level,
            run=row.run,
            run_started_at=row.run_started_at,
            problems=row.problems,
            files=file_items,
            deployments=list_deployments(files.key_states, node_id),
            overrides=overrides,
            removed=self._list_removed_overrides(files, node_id),
            findings=findings,
            uploaded_edits=[edit for edit in edits if edit.node == node_id],
            changes=changes,
        )

    def search(self, environment_id: int, query: FindQuery) -> SearchView:
        """Search an environment for nodes by name or role, and for keys by name or value."""
        _, matrix, _ = self._read_matrix(environment_id)
        nodes: list[NodeItem] = []
        if query.text and not query.value:
            known_nodes = self._load_nodes(environment_id)
            nodes = environment_lists.filter_nodes(
                (environment_lists.build_node_item(row, known_nodes.get(row.node)) for row in matrix.rows),
                query.text,
            )
        result: SearchResult[KeyMatch] = SearchResult(())
        notes: Sequence[str] = ()
        # Skip the key search if the query is a host name, because the search reads every node's documents.
        is_host_name = any(query.text in {node.fqdn, (node.fqdn or "").partition(".")[0]} for node in nodes)
        if (query.text or query.value) and not is_host_name and self.documents is not None:
            try:
                result = self.documents.find(environment_id, parse_pattern(query.text or "*", query.value))
                notes = result.notes
            except NotFoundError:
                pass
            except SettingsError as error:
                notes = [f"The keys were not searched: {error.message}."]
        matches = [
            KeyMatchItem(
                data_source=match.data_source, key=list(match.path), value=match.value, nodes=list(match.nodes)
            )
            for match in result.matches
        ]
        page = _paginate(
            matches,
            query.marker,
            self.limits.select_page_size(query.limit),
            lambda match: environment_lists.format_marker([match.data_source, match.key, match.nodes[0]]),
        )
        return SearchView(
            environment=environment_id,
            node_count=len(nodes),
            nodes=nodes[:_MAX_FOUND_NODES],
            key_count=len(matches),
            keys=list(page.items),
            keys_next=_build_next_url(f"{build_environment_url(environment_id)}/search", query, page.marker),
            notes=[add_environment(note, environment_id) for note in notes],
        )

    def list_runs(self, environment_id: int, query: NumberedPageQuery) -> RunPage:
        """Return a page of an environment's runs, newest first."""
        limit = self.limits.select_page_size(query.limit)
        runs = self.history.runs.list_recent(environment_id, limit + 1, query.marker)
        page = build_page(runs, limit, lambda run: str(run.number))
        if not page.items:
            self._check_environment_exists(environment_id)
        return RunPage(
            runs=self._build_run_items(page.items),
            runs_next=_build_next_url(f"{build_environment_url(environment_id)}/runs", query, page.marker),
        )

    def get_run(self, environment_id: int, run_id: str) -> RunView:
        """Return one run of an environment."""
        run = self._find_run(environment_id, run_id)
        if run is None:
            raise StatusNotFoundError(f"run not found in environment {environment_id}")
        stored_report = self.history.runs.get_report(run_id)
        report = None if stored_report is None else ReportOutput.from_stored(stored_report["json"], environment_id)
        (run_item,) = self._build_run_items([run])
        return representations.build_run_view(
            run_item, self.history.runs.list_nodes(run_id), report, load_fqdns(self.history.database, environment_id)
        )

    def list_overrides(self, environment_id: int, query: OverridesQuery) -> OverridePage:
        """Return a page of an environment's rules and raw overrides with their states.

        This reads the documents of every node.
        """
        owners = self.read_owners(environment_id)
        if not owners:
            self._check_environment_exists(environment_id)
        statuses: Sequence[OverrideStatus] = ()
        changes = []
        if self.documents is not None:
            with contextlib.suppress(NotFoundError):
                statuses = self.documents.list_overrides(environment_id, expiring=query.expiring or None)
                history = OverrideStorage.open(self.documents.get_client(), environment_id).read_rules().history
                changes = environment_lists.build_change_items(history, self.documents.load_masker(environment_id, ()))
        overrides = environment_lists.filter_overrides(
            (environment_lists.build_override_item(status, owners) for status in statuses),
            query,
        )
        limit = self.limits.select_page_size(query.limit)
        files = self._read_files(environment_id, wait=True)
        removed = self._list_removed_overrides(files)
        page = _paginate(overrides, query.marker, limit, environment_lists.format_override_marker)
        return OverridePage(
            environment=environment_id,
            count=len(overrides),
            overrides=list(page.items),
            removed=[item for item in removed if environment_lists.matches_removed_override(item, query)],
            changes=changes,
            overrides_next=_build_next_url(f"{build_environment_url(environment_id)}/overrides", query, page.marker),
        )

    def list_findings(self, environment_id: int, query: SearchQuery, *, by_cause: bool = False) -> FindingPage:
        """Return a page of open findings, together with the findings that were resolved in the last seven days.

        With ``by_cause``, findings that have the same cause count as one item and are never split across pages. A
        problem that affects a thousand nodes then does not push the other findings off the first page.
        """
        owners = self.read_owners(environment_id)
        last_round = self._findings.read_rounds().get(environment_id)
        if not owners and last_round is None:
            self._check_environment_exists(environment_id)
        findings = environment_lists.filter_findings(self._findings.list_open(environment_id), query.text)
        limit = self.limits.select_page_size(query.limit)
        groups = group_findings(findings) if by_cause else [[finding] for finding in findings]
        page = _paginate(groups, query.marker, limit, lambda group: environment_lists.format_finding_marker(group[0]))
        since = self.clock.now() - overview.RECENT_PERIOD
        resolved_findings = self._findings.list_resolved_since(since, environment_id)
        return FindingPage(
            environment=environment_id,
            count=len(findings),
            last_round=None if last_round is None else representations.build_round_item(last_round),
            findings=[finding for group in page.items for finding in group],
            findings_next=_build_next_url(f"{build_environment_url(environment_id)}/findings", query, page.marker),
            resolved=resolved_findings,
        )

    def lookup(self, environment_id: int, query: LookupQuery) -> LookupView:
        """Return the value that Puppet reads for a key on a node, and where it comes from."""
        explanation = self.require_document_reader().explain(environment_id, query)
        return LookupView(**msgspec.structs.asdict(explanation), environment=environment_id)

    def get_layers(self, environment_id: int, data_source: str, query: DocumentQuery) -> LayersView:
        """Return a page of a data source's keys at a level, each with its value, override and effective value."""
        owner, address = self._locate_document(environment_id, data_source, query)
        client = self.require_document_reader().get_client()
        all_leaves = list_leaves(*read_levels(client, address.env, address.levels, address.definition))
        if any(leaf.override_level for leaf in all_leaves) and (node := self._find_node(address)):
            statuses = self.require_document_reader().list_overrides(environment_id, expiring=None, node=node.id)
            all_leaves = restrict_overrides(all_leaves, [status.key for status in statuses])
        masker = self.require_document_reader().load_masker(address.env, address.levels)
        # Key paths can contain secrets, so mask them first. Otherwise a secret could appear in the pagination marker,
        # or be guessed letter by letter with the filter.
        leaves = [(masker.mask_path(leaf.path), leaf) for leaf in all_leaves]
        if query.key:
            leaves = [(key, leaf) for key, leaf in leaves if query.key.casefold() in format_key(key).casefold()]
        limit = self.limits.select_page_size(query.limit, self.limits.max_page_size)
        page = _paginate(leaves, query.marker, limit, lambda item: environment_lists.format_marker(item[0]))
        return LayersView(
            **msgspec.structs.asdict(self._build_document_view(owner, address)),
            level=dict(address.levels),
            key_count=len(all_leaves),
            overridden_count=sum(leaf.is_overridden for leaf in all_leaves),
            leaves=[representations.build_leaf_item(leaf, masker) for _, leaf in page.items],
            leaves_next=_build_next_url(build_document_url(environment_id, data_source), query, page.marker),
        )

    def get_history(self, environment_id: int, data_source: str, query: DocumentQuery) -> HistoryView:
        """Return a page of the versions of a data source's overrides or values at a level."""
        owner, address = self._locate_document(environment_id, data_source, query)
        if query.marker is not None and not _VERSION_NUMBER.fullmatch(query.marker):
            raise SettingsError(
                "the 'marker' parameter of a version history must be a version number",
                hint="omit `marker` to start at the newest version",
            )
        client = self.require_document_reader().get_client()
        if not client.keeps_versions:
            raise StatusNotFoundError(f"{client.get_capabilities().server_name} does not store document versions")
        page = queries.list_version_changes(
            client,
            address,
            query.kind,
            masker=self.require_document_reader().load_masker(address.env, address.levels),
            before_version=None if query.marker is None else int(query.marker),
            limit=self.limits.select_page_size(query.limit, _VERSIONS_PER_PAGE),
        )
        return HistoryView(
            **msgspec.structs.asdict(self._build_document_view(owner, address)),
            level=dict(address.levels),
            kind=query.kind,
            versions=[representations.build_version_item(version) for version in page.items],
            versions_next=_build_next_url(build_document_url(environment_id, data_source), query, page.marker),
        )

    def read_owners(self, environment_id: int) -> dict[str, SourceOwner]:
        """Return the owners of an environment's data sources, by data source name."""
        return self.registry.read(lambda connection: queries.read_owners(connection, environment_id))

    def require_document_reader(self) -> DocumentReader:
        """Return ``documents``. Raises ``StatusNotFoundError`` if there is no connection to ConfigDB."""
        if self.documents is None:
            raise StatusNotFoundError("this service is not connected to ConfigDB")
        return self.documents

    def _locate_document(
        self, environment_id: int, data_source: str, query: DocumentQuery
    ) -> tuple[SourceOwner, DocumentAddress]:
        owner = self.read_owners(environment_id).get(data_source)
        if owner is None:
            raise StatusNotFoundError(f"data source not found in environment {environment_id}")
        address = build_document_address(owner.resource, parse_level(query.level))
        return owner, self.require_document_reader().resolve(address)

    def _find_node(self, address: DocumentAddress) -> Node | None:
        """Return the node that a document belongs to, or None if the document is above the node level."""
        nodes = self._load_nodes(address.env).values() if address.levels else ()
        return next((node for node in nodes if node.levels[-1:] == address.levels[-1:]), None)

    def _build_document_view(self, owner: SourceOwner, address: DocumentAddress) -> DataSourceView:
        """Return a data source with its status. If ``address`` refers to a node, the status is that of its file."""
        view = build_data_source_view(owner.tenant, owner.resource)
        if not view.status_details or owner.resource.is_set_by_driver or (node := self._find_node(address)) is None:
            return view
        _, matrix, _ = self._read_matrix(address.env)
        column = matrix.data_sources.index(view.name)
        state = next((row.states[column] for row in matrix.rows if row.node == node.id), None)
        status, details = read_decision(self.history, address.env).get_file_status(node.id, view.name, state)
        return msgspec.structs.replace(view, status=format_status(status), status_details=details)

    def _read_matrix(
        self, environment_id: int, findings: Sequence[Finding] | None = None
    ) -> tuple[dict[str, SourceOwner], SyncMatrix, object]:
        """Return the owners by data source, the node matrix, and the matrix's cache version.

        If the open findings are already loaded, pass them as ``findings`` to avoid another query.
        """
        if findings is None:
            findings = self._findings.list_open(environment_id)
        owners = self.read_owners(environment_id)
        matrix, cache_version = queries.read_node_matrix(self.history, owners, environment_id, findings)
        if not matrix.data_sources and matrix.latest_run is None:
            self._check_environment_exists(environment_id)
        return owners, matrix, cache_version

    def _read_files(self, environment_id: int, *, wait: bool = False) -> _EnvironmentFiles:
        findings = self._findings.list_open(environment_id)
        owners, matrix, matrix_version = self._read_matrix(environment_id, findings)
        get_client, progress = None, OverrideProgress()
        if self.documents is not None:
            get_client = self.documents.get_client
            progress = ProgressReader(self.history, self.documents, self.clock, wait or self.always_wait).read(
                matrix, matrix_version
            )
        addresses = self.history.get_addresses(environment_id, get_client, matrix_version)
        decision = read_decision(self.history, environment_id)
        cache_version = (matrix_version, owners, addresses.levels, progress.cache_version, findings, decision)

        def build() -> _EnvironmentFiles:
            states_by_node = compute_file_states(matrix, progress.key_states, findings)
            node_states = {row.node: overview.compute_node_states(row, states_by_node[row.node]) for row in matrix.rows}
            statuses_by_node = {row.node: _list_file_statuses(decision, matrix, row) for row in matrix.rows}
            nodes: dict[str, Node] = {}
            # The version is None if ConfigDB is unavailable. In that case, the matrix is built without node roles.
            if progress.cache_version is not None:
                with contextlib.suppress(ConfigDBSyncError):
                    nodes = self._load_nodes(environment_id)
            return _EnvironmentFiles(
                owners,
                matrix,
                addresses,
                states_by_node,
                statuses_by_node,
                {node.id: node.roles for node in nodes.values()},
                environment_lists.find_overridden_ids(matrix.rows, progress.summaries, addresses),
                representations.count_documents(statuses_by_node.values()),
                count_states(states for files in states_by_node.values() for states in files),
                node_states,
                count_states(node_states.values()),
                list_deployments(progress.key_states),
                progress.key_states,
                cache_version,
            )

        return self.history.cache.get_or_compute(("files", environment_id), cache_version, build)

    def _list_removed_overrides(
        self, files: _EnvironmentFiles, node_id: str | None = None
    ) -> list[RemovedOverrideItem]:
        """Return the removed overrides that still need a sync or a deployment, optionally for a single node."""
        return environment_lists.build_removed_items(
            key for key in files.key_states or () if key.is_removed and node_id in {None, key.node}
        )

    def _load_nodes(self, environment_id: int) -> dict[str, Node]:
        """Return the nodes that are stored in ConfigDB, by ID."""
        if self.documents is not None:
            with contextlib.suppress(NotFoundError):
                return {node.id: node for node in self.documents.load_inventory(environment_id).nodes}
        return {}

    def _list_node_changes(
        self, environment_id: int, node: Node, files: Iterable[NodeFileItem]
    ) -> list[NodeChangeItem]:
        """Return a node's newest changes."""
        documents = self.require_document_reader()
        storage = OverrideStorage.open(documents.get_client(), environment_id)
        masker = documents.load_masker(environment_id, node.levels)
        addresses = [
            DocumentAddress(
                environment_id, node.levels, file.data_source, storage.definitions[file.data_source], innermost=True
            )
            for file in files
            if file.data_source in storage.definitions
        ]
        changes = [
            *islice(iter_rule_changes(storage.read_rules(), node, masker), MAX_CHANGES),
            *iter_document_changes(storage.client, addresses, masker),
        ]
        return sorted(changes, key=lambda change: change.time, reverse=True)[:MAX_CHANGES]

    def _refresh_status(self, environment_id: int) -> bool:
        """Refresh the environment's status from the status drivers, and return whether all drivers responded."""
        if self.drivers is None:
            with OptionalSteps().attempt(Step.STATUS):
                publish_status(self.history, environment_id)
            return True
        owner_ids = self._list_owner_ids(environment_id)
        # Build a list, so that all() cannot stop before every tenant has been refreshed.
        refresh_results = [self.drivers.refresh(ResourcePath(owner_id, environment_id)) for owner_id in owner_ids]
        return all(refresh_results)

    def _list_owner_ids(self, environment_id: int) -> list[str]:
        """Return the IDs of the tenants that own part of an environment."""
        page = self.registry.read(
            lambda connection: queries.list_environments(
                connection, marker=None, limit=1, only_environment_id=environment_id
            )
        )
        return [owner_id for environment in page.items for owner_id in environment.holdings]

    def _check_environment_exists(self, environment_id: int) -> None:
        if not self._list_owner_ids(environment_id):
            raise StatusNotFoundError(f"environment {environment_id} not found")

    def _find_run(self, environment_id: int, run_id: str) -> StoredRun | None:
        # The store also accepts ID prefixes and "last", but a URL must contain the full run ID.
        if not run_id.startswith("req-") or len(run_id) != _RUN_ID_LENGTH:
            return None
        try:
            run = self.history.runs.find(run_id)
        except SettingsError:
            return None
        return run if run.environment == environment_id else None

    def _read_last_runs(self, environment_ids: list[int]) -> dict[int, RunItem]:
        """Return the last run of each environment that has one."""
        runs = list(self.history.runs.get_latest_by_environment(environment_ids).values())
        return {item.environment: item for item in self._build_run_items(runs)}

    def _build_run_items(self, runs: Sequence[StoredRun]) -> list[RunItem]:
        failure_counts = self.history.runs.count_failed_nodes([run.id for run in runs])
        return [representations.build_run_item(run, failure_counts.get(run.id, 0)) for run in runs]


def _list_file_statuses(decision: Decision, matrix: SyncMatrix, row: NodeRow) -> FileStatuses:
    files = zip(matrix.data_sources, row.states, strict=True)
    return tuple(format_status(decision.get_file_status(row.node, *file)[0]) for file in files)


def _rank_node_by_urgency(row: NodeRow, files: _EnvironmentFiles) -> tuple[bool, ...]:
    """Return a sort key that lists failed nodes first, then pending, drifted, synced and overridden nodes."""
    states = files.node_states[row.node]
    return (
        *(state not in states for state in (State.FAILED, State.PENDING, State.DRIFTED, State.SYNCED)),
        row.node not in files.overridden_ids,
    )


def _paginate(items: Sequence[T], marker: str | None, limit: int, get_marker: Callable[[T], str]) -> Page[T]:
    """Return the page that follows the item identified by ``marker``, or the first page if there is no such item."""
    markers = [] if marker is None else [get_marker(item) for item in items]
    start = markers.index(marker) + 1 if marker in markers else 0
    return build_page(items[start:], limit, get_marker)


def _build_next_url(url: str, query: Query, marker: str | None) -> str | None:
    """Return the URL of the page after ``marker`` with the same parameters, or None if there is no such page."""
    parameters = {name: value for name, value in query.to_parameters().items() if name != "marker"}
    return build_next_url(url, marker, **parameters)
