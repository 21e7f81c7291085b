"""The status queries. The JSON routes return their results; the pages and the ``status`` command render them.

The methods take validated queries and let domain errors propagate. ``tenant_id`` limits a result to the data that this
tenant may see, and is None for operators.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import TypeVar

import msgspec

from configdb_sync.common.clock import Clock, SystemClock
from configdb_sync.common.masking import Masker
from configdb_sync.configdb.addresses import Addresses
from configdb_sync.configdb.model import OVERRIDES, DocumentAddress
from configdb_sync.errors import ConfigDBSyncError, NotFoundError, SettingsError
from configdb_sync.hiera.keys import format_key
from configdb_sync.overrides.results import OverrideStatus
from configdb_sync.status import environment_lists, queries, representations
from configdb_sync.status.documents import DocumentReader
from configdb_sync.status.errors import StatusNotFoundError
from configdb_sync.status.history import StatusHistory
from configdb_sync.status.parameters import LookupQuery, MatrixQuery, OverridesQuery, SearchQuery
from configdb_sync.status.queries import EnvironmentRuns, SourceOwner
from configdb_sync.status.representations import (
    EnvironmentPage,
    FindingPage,
    HistoryView,
    LayersView,
    LookupView,
    MatrixRow,
    MatrixView,
    NodeMark,
    OverridePage,
    RunItem,
    RunPage,
    RunView,
    build_environment_url,
)
from configdb_sync.store.findings import FindingStore
from configdb_sync.store.records import load_fqdns
from configdb_sync.store.runs import StoredRun
from configdb_sync.store.sync_states import NodeRow, SyncState
from configdb_sync.sync.effective_leaves import list_leaves, read_levels
from configdb_sync.sync.render.outputs import ReportOutput
from configdb_sync.tenants.parameters import DataSourceQuery, NumberedPageQuery, PageLimits, Query, parse_level
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.queries import Page, build_document_address, build_page
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.representations import build_data_source_view
from configdb_sync.tenants.rows import Resource
from configdb_sync.tenants.status_chain import DriverChain
from configdb_sync.tenants.urls import build_next_url, build_url

_VERSIONS_PER_PAGE = 10
_RESOLVED_FINDINGS_PERIOD = timedelta(days=7)
_OVERRIDE_CACHE_SECONDS = 10
"""How long the matrix caches which nodes have overrides."""
_RUN_ID_LENGTH = len("req-00000000-0000-0000-0000-000000000000")
_VERSION_NUMBER = re.compile("[0-9]{1,18}")

T = TypeVar("T")


@dataclass(frozen=True)
class MatrixResult:
    """A page of the node matrix.

    Attributes:
        view: The response body.
        is_fresh: Whether all status drivers responded.
        stamp: Changes whenever the rows may have changed.
    """

    view: MatrixView
    is_fresh: bool
    stamp: tuple[object, ...]


@dataclass(frozen=True)
class StatusReader:
    """Reads environments, nodes, runs, overrides, findings and documents.

    Without ``documents``, only the state database is read. Without ``drivers``, the stored status is not refreshed.
    """

    registry: Registry
    history: StatusHistory
    documents: DocumentReader | None = None
    drivers: DriverChain | None = None
    limits: PageLimits = field(default_factory=PageLimits)
    clock: Clock = field(default_factory=SystemClock)

    @property
    def _findings(self) -> FindingStore:
        return FindingStore(self.history.database, self.clock)

    def list_environments(self, query: NumberedPageQuery, tenant_id: str | None = None) -> EnvironmentPage:
        """Return a page of environments with their last runs."""
        limit = self.limits.select_page_size(query.limit)
        page = self.registry.read(
            lambda connection: queries.list_environments(connection, tenant_id, query.marker, limit)
        )
        last_runs = self._read_last_runs([environment.environment_id for environment in page.items], tenant_id)
        finding_counts = {
            environment_id: sum(count for count, _ in counts_by_kind.values())
            for environment_id, counts_by_kind in self._findings.count_open().items()
        }
        environments = [
            representations.build_environment_status(
                environment,
                last_runs.get(environment.environment_id),
                finding_counts.get(environment.environment_id, 0),
                tenant_id,
            )
            for environment in page.items
        ]
        return EnvironmentPage(
            environments=environments, environments_next=build_next_url("/environments", page.marker, limit=limit)
        )

    def get_matrix(self, tenant_id: str | None, environment_id: int, query: MatrixQuery) -> MatrixResult:
        """Return the status of each node and data source. Without ``limit``, the largest allowed page is returned."""
        limits, cache = self.limits, self.history.cache
        limit = limits.select_page_size(query.limit, limits.max_page_size)
        is_fresh = self._poll_status_drivers(tenant_id, environment_id)
        owners = self.read_owners(environment_id, tenant_id)
        matrix, matrix_stamp = queries.read_node_matrix(self.history, owners, environment_id, tenant_id)
        if tenant_id is None and not matrix.data_sources and matrix.latest_run is None:
            self._check_environment_exists(environment_id)
        get_client = None if self.documents is None else self.documents.get_client
        addresses = self.history.get_addresses(environment_id, get_client, matrix_stamp)
        marks_by_node = self._compute_node_marks(environment_id, tenant_id, owners, matrix.rows, addresses)

        def build_page_rows() -> tuple[list[MatrixRow], str | None]:
            rows = sorted(
                queries.filter_rows(matrix.rows, query.node, query.status),
                key=lambda row: _rank_node_by_urgency(row, marks_by_node),
            )
            page = _paginate(rows, query.marker, limit, lambda row: row.node)
            return representations.build_matrix_rows(page.items, addresses, marks_by_node), page.marker

        data_stamp = (matrix_stamp, tuple(owners))
        page_key = (addresses.levels, limit, query.node, query.status, query.marker)
        page_stamp = (data_stamp, tuple(marks_by_node.items()))
        nodes, next_marker = cache.get_or_compute(
            ("nodes", environment_id, tenant_id, page_key), page_stamp, build_page_rows
        )
        view = MatrixView(
            environment=environment_id,
            node_count=len(matrix.rows),
            document_counts=cache.get_or_compute(
                ("counts", environment_id, tenant_id), data_stamp, lambda: representations.count_documents(matrix.rows)
            ),
            last_run=self._read_last_runs([environment_id], tenant_id).get(environment_id),
            data_sources=[representations.build_matrix_column(name, owners.get(name)) for name in matrix.data_sources],
            nodes=nodes,
            nodes_next=_build_next_url(
                f"{build_environment_url(tenant_id, environment_id)}/matrix", query, next_marker
            ),
        )
        return MatrixResult(view, is_fresh, (page_stamp, page_key))

    def list_runs(self, tenant_id: str | None, environment_id: int, query: NumberedPageQuery) -> RunPage:
        """Return a page of an environment's runs, newest first."""
        limit = self.limits.select_page_size(query.limit)
        visible_runs = self._get_visible_runs(environment_id, tenant_id)
        page = build_page(visible_runs.list_newest(limit + 1, query.marker), limit, lambda run: str(run.number))
        if not page.items and tenant_id is None:
            self._check_environment_exists(environment_id)
        failure_counts = visible_runs.count_failed_nodes(page.items)
        return RunPage(
            runs=[representations.build_run_item(run, failure_counts, tenant_id) for run in page.items],
            runs_next=_build_next_url(f"{build_environment_url(tenant_id, environment_id)}/runs", query, page.marker),
        )

    def get_run(self, tenant_id: str | None, environment_id: int, run_id: str) -> RunView:
        """Return one run of an environment."""
        visible_runs = self._get_visible_runs(environment_id, tenant_id)
        stored_run = self._find_run(environment_id, run_id)
        run_with_nodes = None if stored_run is None else visible_runs.get_run_with_visible_nodes(stored_run)
        if run_with_nodes is None:
            raise StatusNotFoundError(f"run not found in environment {environment_id}")
        run, node_results = run_with_nodes
        stored_report = self.history.runs.get_report(run_id) if tenant_id is None else None
        report = None if stored_report is None else ReportOutput.from_stored(stored_report["json"])
        run_item = representations.build_run_item(run, visible_runs.count_failed_nodes([run]), tenant_id)
        return representations.build_run_view(
            run_item, node_results, report, load_fqdns(self.history.database, environment_id), tenant_id
        )

    def list_overrides(self, tenant_id: str | None, environment_id: int, query: OverridesQuery) -> OverridePage:
        """Return a page of an environment's rules and raw overrides with their states (U25, U27).

        This reads the documents of every node.
        """
        owners = self.read_owners(environment_id, tenant_id)
        if tenant_id is None and not owners:
            self._check_environment_exists(environment_id)
        statuses: Sequence[OverrideStatus] = ()
        if self.documents is not None:
            with contextlib.suppress(NotFoundError):
                statuses = self.documents.list_overrides(
                    environment_id, expiring=query.expiring or None, data_sources=None if tenant_id is None else owners
                )
        overrides = environment_lists.filter_overrides(
            (
                environment_lists.build_override_item(status, owners, is_tenant=tenant_id is not None)
                for status in statuses
            ),
            query,
        )
        limit = self.limits.select_page_size(query.limit)
        page = _paginate(overrides, query.marker, limit, environment_lists.format_override_marker)
        return OverridePage(
            environment=environment_id,
            count=len(overrides),
            overrides=list(page.items),
            overrides_next=_build_next_url(
                f"{build_environment_url(tenant_id, environment_id)}/overrides", query, page.marker
            ),
        )

    def list_findings(
        self, tenant_id: str | None, environment_id: int, query: SearchQuery, since: datetime | None = None
    ) -> FindingPage:
        """Return a page of open findings, and those resolved since ``since`` or in the last seven days (U29)."""
        owners = self.read_owners(environment_id, tenant_id)
        last_round = self._findings.read_rounds().get(environment_id) if tenant_id is None else None
        if tenant_id is None and not owners and last_round is None:
            self._check_environment_exists(environment_id)
        visible_sources = None if tenant_id is None else owners
        changes = self._findings.read_changes(environment_id)
        findings = environment_lists.build_finding_items(
            self._findings.list_open(environment_id), visible_sources, changes
        )
        findings = environment_lists.filter_findings(findings, query.text)
        limit = self.limits.select_page_size(query.limit)
        page = _paginate(findings, query.marker, limit, environment_lists.format_finding_marker)
        since = since or self.clock.now() - _RESOLVED_FINDINGS_PERIOD
        resolved_findings = self._findings.list_resolved_since(since, environment_id)
        return FindingPage(
            environment=environment_id,
            count=len(findings),
            last_round=None if last_round is None else representations.build_round_item(last_round),
            findings=list(page.items),
            findings_next=_build_next_url(
                f"{build_environment_url(tenant_id, environment_id)}/findings", query, page.marker
            ),
            resolved=environment_lists.build_finding_items(resolved_findings, visible_sources, changes),
        )

    def lookup(self, environment_id: int, query: LookupQuery) -> LookupView:
        """Return the value that Puppet reads for a key on a node, and where it comes from (U24). For operators only."""
        explanation = self.require_document_reader().explain(environment_id, query)
        return LookupView(**msgspec.structs.asdict(explanation), environment=environment_id)

    def get_layers(self, path: ResourcePath, resource: Resource, query: DataSourceQuery) -> LayersView:
        """Return a page of a data source's keys at a level, each with its value, override and effective value."""
        address = self._resolve_document_address(resource, query)
        client = self.require_document_reader().get_client()
        all_leaves = list_leaves(*read_levels(client, address.env, address.levels, address.definition))
        masker = self._load_masker(path, address)
        # Paths are masked first, because they also appear in the marker and could be searched letter by letter.
        leaves = [(masker.mask_path(leaf.path), leaf) for leaf in all_leaves]
        if query.key:
            leaves = [(key, leaf) for key, leaf in leaves if query.key.casefold() in format_key(key).casefold()]
        limit = self.limits.select_page_size(query.limit, self.limits.max_page_size)
        page = _paginate(leaves, query.marker, limit, lambda item: environment_lists.format_marker(item[0]))
        return LayersView(
            **msgspec.structs.asdict(build_data_source_view(path.tenant, resource)),
            level=dict(address.levels),
            key_count=len(all_leaves),
            overridden_count=sum(leaf.is_overridden for leaf in all_leaves),
            leaves=[representations.build_leaf_item(leaf, masker) for _, leaf in page.items],
            leaves_next=_build_next_url(build_url(path), query, page.marker),
        )

    def get_history(self, path: ResourcePath, resource: Resource, query: DataSourceQuery) -> HistoryView:
        """Return a page of the versions of a data source's overrides or values at a level."""
        address = self._resolve_document_address(resource, query)
        kind = query.kind or OVERRIDES
        if query.marker is not None and not _VERSION_NUMBER.fullmatch(query.marker):
            raise SettingsError(
                "the 'marker' parameter of a version history must be a version number",
                hint="omit `marker` to start at the newest version",
            )
        page = queries.list_version_changes(
            self.require_document_reader().get_history_provider(),
            address,
            kind,
            masker=self._load_masker(path, address),
            before_version=None if query.marker is None else int(query.marker),
            limit=self.limits.select_page_size(query.limit, _VERSIONS_PER_PAGE),
        )
        return HistoryView(
            **msgspec.structs.asdict(build_data_source_view(path.tenant, resource)),
            level=dict(address.levels),
            kind=kind,
            versions=[representations.build_version_item(version) for version in page.items],
            versions_next=_build_next_url(build_url(path), query, page.marker),
        )

    def read_owners(self, environment_id: int, tenant_id: str | None) -> dict[str, SourceOwner]:
        """Return the owners of an environment's data sources, by data source name."""
        return self.registry.read(lambda connection: queries.read_owners(connection, environment_id, tenant_id))

    def require_document_reader(self) -> DocumentReader:
        """Return ``documents``. Raises ``StatusNotFoundError`` if there is no connection to ConfigDB."""
        if self.documents is None:
            raise StatusNotFoundError("this service is not connected to ConfigDB")
        return self.documents

    def _load_masker(self, path: ResourcePath, address: DocumentAddress) -> Masker:
        data_sources = self.read_owners(address.env, path.tenant)
        return self.require_document_reader().load_masker(address.env, address.levels, data_sources)

    def _resolve_document_address(self, resource: Resource, query: DataSourceQuery) -> DocumentAddress:
        if query.level is None:
            raise SettingsError(
                "the 'level' parameter is missing; add 'level=nodes=46' for node 46, or an empty 'level=' for the root",
                hint="pass `level`",
            )
        return self.require_document_reader().resolve(build_document_address(resource, parse_level(query.level)))

    def _compute_node_marks(
        self,
        environment_id: int,
        tenant_id: str | None,
        owned_sources: Collection[str],
        rows: Iterable[NodeRow],
        addresses: Addresses,
    ) -> dict[str, tuple[NodeMark, ...]]:
        """Return the labels "drifted" and "overridden" by node ID. ``owned_sources`` names the owned data sources."""
        visible_sources = None if tenant_id is None else owned_sources

        def fetch_overridden_levels() -> frozenset[str]:
            if self.documents is not None:
                with contextlib.suppress(ConfigDBSyncError):
                    overrides = self.documents.get_client().list_overrides(environment_id)
                    return environment_lists.find_overridden_levels(overrides, visible_sources)
            return frozenset()

        # The stamp changes every few seconds, which makes the cache entry expire.
        cache_stamp = (self.clock.monotonic() // _OVERRIDE_CACHE_SECONDS, tuple(owned_sources))
        overridden_levels = self.history.cache.get_or_compute(
            ("overridden", environment_id, tenant_id), cache_stamp, fetch_overridden_levels
        )
        open_findings = self._findings.list_open(environment_id)
        return environment_lists.compute_node_marks(rows, open_findings, overridden_levels, addresses, visible_sources)

    def _poll_status_drivers(self, tenant_id: str | None, environment_id: int) -> bool:
        """Ask the status drivers about the environment, and return whether all of them responded."""
        if self.drivers is None:
            return True
        owner_ids = self._list_owner_ids(environment_id) if tenant_id is None else [tenant_id]
        # Build a list, so that all() cannot stop before every tenant has been refreshed.
        refresh_results = [self.drivers.refresh(ResourcePath(owner_id, environment_id)) for owner_id in owner_ids]
        return all(refresh_results)

    def _list_owner_ids(self, environment_id: int) -> list[str]:
        """Return the IDs of the tenants that own a share of an environment."""
        page = self.registry.read(
            lambda connection: queries.list_environments(
                connection, tenant_id=None, marker=None, limit=1, only_environment_id=environment_id
            )
        )
        return [owner_id for environment in page.items for owner_id in environment.holdings]

    def _check_environment_exists(self, environment_id: int) -> None:
        if not self._list_owner_ids(environment_id):
            raise StatusNotFoundError(f"environment {environment_id} not found")

    def _get_visible_runs(self, environment_id: int, tenant_id: str | None) -> EnvironmentRuns:
        visible_sources = None if tenant_id is None else self.read_owners(environment_id, tenant_id)
        return EnvironmentRuns(self.history.runs, self.history.database, environment_id, visible_sources)

    def _find_run(self, environment_id: int, run_id: str) -> StoredRun | None:
        # The store also accepts ID prefixes and "last", but a URL must name the run exactly.
        if not run_id.startswith("req-") or len(run_id) != _RUN_ID_LENGTH:
            return None
        try:
            run = self.history.runs.find(run_id)
        except SettingsError:
            return None
        return run if run.environment == environment_id else None

    def _read_last_runs(self, environment_ids: list[int], tenant_id: str | None) -> dict[int, RunItem]:
        """Return the last visible run of each environment that has one."""
        if tenant_id is None:
            runs = list(self.history.runs.get_latest_by_environment(environment_ids).values())
            failure_counts = self.history.runs.count_failed_nodes([run.id for run in runs])
        else:
            runs, failure_counts = [], {}
            for environment_id in environment_ids:
                visible_runs = self._get_visible_runs(environment_id, tenant_id)
                newest_runs = visible_runs.list_newest(1)
                runs += newest_runs
                failure_counts |= visible_runs.count_failed_nodes(newest_runs)
        return {run.environment: representations.build_run_item(run, failure_counts, tenant_id) for run in runs}


def _rank_node_by_urgency(row: NodeRow, marks_by_node: Mapping[str, Collection[str]]) -> int:
    """Return a sort key that puts failed nodes first, then drifted ones, then overridden ones."""
    if row.failed or row.problems or SyncState.ERROR in row.states:
        return 0
    if row.node in marks_by_node:
        return 1 if "drifted" in marks_by_node[row.node] else 2
    return 3


def _paginate(items: Sequence[T], marker: str | None, limit: int, get_marker: Callable[[T], str]) -> Page[T]:
    """Return the page after the item that ``marker`` names, or the first page if there is no such item."""
    markers = [] if marker is None else [get_marker(item) for item in items]
    start = markers.index(marker) + 1 if marker in markers else 0
    return build_page(items[start:], limit, get_marker)


def _build_next_url(url: str, query: Query, marker: str | None) -> str | None:
    """Return the URL of the page after ``marker`` with the same parameters, or None if there is no such page."""
    parameters = {name: value for name, value in query.to_parameters().items() if name != "marker"}
    return build_next_url(url, marker, **parameters)
