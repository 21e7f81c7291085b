"""What the status page answers, as JSON values: the API sends them as they are, the pages show them as HTML.

Methods take validated queries, and let domain errors propagate.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Any

import msgspec

from configdb_sync.api.service import ServiceApi
from configdb_sync.common.clock import Clock, SystemClock
from configdb_sync.configdb.addresses import Addresses
from configdb_sync.configdb.model import OVERRIDES
from configdb_sync.configdb.model import DocumentAddress as Document
from configdb_sync.errors import ConfigDBSyncError, NotFoundError, SettingsError
from configdb_sync.hiera.keys import format_key
from configdb_sync.overrides.results import OverrideStatus
from configdb_sync.store.findings import FindingStore
from configdb_sync.store.records import load_fqdns
from configdb_sync.store.runs import StoredRun
from configdb_sync.store.sync_states import NodeRow, SyncState
from configdb_sync.sync.effective_leaves import Leaf, list_leaves, read_levels
from configdb_sync.tenant_service import representations as registry_views
from configdb_sync.tenant_service.context import ServiceContext
from configdb_sync.tenant_service.parameters import (
    DataSourceQuery,
    LookupQuery,
    MatrixQuery,
    NumberedPageQuery,
    OverridesQuery,
    SearchQuery,
    convert_query,
    parse_level,
)
from configdb_sync.tenant_service.status_page import environment_lists, queries, representations
from configdb_sync.tenant_service.status_page.queries import EnvironmentRuns, SourceOwner, StatusHistory
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.queries import build_document_address, build_page
from configdb_sync.tenants.rows import Resource
from configdb_sync.web.errors import http_error

_VERSIONS = 10
_SETTLED = timedelta(days=7)
_MARKS_S = 10
"""How long the marks of nodes are kept before ConfigDB is asked for its overrides again."""


@dataclass(frozen=True)
class StatusView:
    """An answer as JSON values. ``fresh``: the status drivers answered; ``stamp`` changes when its nodes may have."""

    view: dict[str, Any]
    fresh: bool = True
    stamp: tuple[object, ...] = ()


@dataclass(frozen=True)
class StatusApi:
    """Environments, nodes, runs and documents, for an operator (``scope`` None) or a tenant (its ID)."""

    context: ServiceContext
    history: StatusHistory
    clock: Clock = field(default_factory=SystemClock)

    def list_environments(self, query: NumberedPageQuery, scope: str | None = None) -> StatusView:
        """Return a page of environments with their newest runs."""
        limit, marker = self.context.limits.select_page_size(query.limit), query.marker
        page = self.context.registry.read(lambda one: queries.list_environments(one, scope, marker, limit))
        failed: dict[str, int] = {}
        if scope is None:
            newest = self.history.runs.get_latest_by_environment([one.environment for one in page.items])
            failed = self.history.runs.count_failed_nodes([run.id for run in newest.values()])
        else:
            newest = {}
            for one in page.items:
                run, more = self._newest(self._runs(one.environment, scope))
                failed |= more
                if run is not None:
                    newest[one.environment] = run
        items = tuple(replace(one, newest=newest.get(one.environment)) for one in page.items)
        found = replace(page, items=items)
        findings = {
            number: sum(count for count, _ in kinds.values()) for number, kinds in self._findings.count_open().items()
        }
        return StatusView(representations.environments_view(found, limit, failed, findings=findings, scope=scope))

    def get_matrix(self, scope: str | None, environment: int, query: MatrixQuery) -> StatusView:
        """Return an environment's nodes by data sources; without ``limit``, as many as one answer may have."""
        context, history = self.context, self.history
        limit = context.limits.select_page_size(query.limit, context.limits.max_page_size)
        fresh = self._refresh_status(scope, environment)
        owned = self.read_owners(environment, scope)
        found = queries.read_node_matrix(history, owned, environment, scope)
        if scope is None and not found.sources and found.matrix.latest_run is None:
            self._check_environment(environment)
        addresses = history.get_addresses(environment, context.client, found.stamp)
        asked = (addresses.levels, limit, query.node, query.status, query.marker)
        marks = self._marks(environment, scope, owned, found.matrix.rows, addresses)

        def page() -> tuple[list[dict[str, Any]], str | None]:
            rows = queries.filter_rows(found.matrix, query.node or "", query.status or "")
            rows = tuple(sorted(rows, key=lambda row: _rank(row, marks)))
            start = _place_after([row.node for row in rows], query.marker)
            chosen = build_page(rows[start:], limit, lambda row: row.node)
            return representations.node_items(chosen.items, addresses, marks), chosen.marker

        stamp = (found.stamp, tuple(owned), tuple(marks.items()))
        nodes, marker = history.cache(("nodes", environment, scope, asked), stamp, page)
        if scope is None:
            newest = found.matrix.latest_run
            failed = history.runs.count_failed_nodes([] if newest is None else [newest.id])
        else:
            newest, failed = self._newest(EnvironmentRuns(history.runs, history.database, environment, owned))
        counts = history.cache(
            ("counts", environment, scope), stamp[:2], lambda: representations.document_counts(found.matrix.rows)
        )
        view = representations.matrix_view(
            found, newest, nodes, counts=counts, marker=marker, failed=failed, scope=scope, query=query.to_parameters()
        )
        return StatusView(view, fresh, (*stamp, asked))

    def list_runs(self, scope: str | None, environment: int, query: NumberedPageQuery) -> StatusView:
        """Return a page of an environment's runs, newest first."""
        limit, before = self.context.limits.select_page_size(query.limit), query.marker
        visible = self._runs(environment, scope)
        page = build_page(visible.list_newest(limit + 1, before), limit, lambda run: str(run.number))
        if not page.items and scope is None:
            self._check_environment(environment)
        failed = visible.count_failed_nodes(page.items)
        return StatusView(representations.runs_view(environment, page, limit, failed=failed, scope=scope))

    def get_run(self, scope: str | None, environment: int, identity: str) -> StatusView:
        """Return one run of an environment."""
        past, missing = self.history.runs, http_error(404, f"environment {environment} has no such run")
        if not identity.startswith("req-") or len(identity) != len("req-") + 36:
            raise missing
        try:
            found = past.find(identity)
        except SettingsError:
            raise missing from None
        if found.environment != environment:
            raise missing
        visible = self._runs(environment, scope)
        own = visible.find(found)
        if own is None:
            raise missing
        report = past.get_report(identity) if scope is None else None
        names = load_fqdns(self.history.database, environment)
        failed = visible.count_failed_nodes([found])
        return StatusView(representations.run_view(*own, report, failed=failed, names=names, scope=scope))

    def list_overrides(self, scope: str | None, environment: int, query: OverridesQuery) -> StatusView:
        """Return a page of an environment's rules and raw overrides with their states (U25, U27). Reads every node."""
        limit = self.context.limits.select_page_size(query.limit)
        owners = self.read_owners(environment, scope)
        if scope is None and not owners:
            self._check_environment(environment)
        statuses: Sequence[OverrideStatus] = ()
        if self.context.client is not None:
            with contextlib.suppress(NotFoundError):
                statuses = self.service.environment(environment).overrides.list(
                    expiring=query.expiring or None, data_sources=None if scope is None else owners
                )
        is_tenant = scope is not None
        items = [environment_lists.build_override_item(status, owners, is_tenant=is_tenant) for status in statuses]
        items = environment_lists.filter_overrides(items, query.text or "", query.only or "")
        start = _place_after([environment_lists.override_marker(one) for one in items], query.marker)
        page = build_page(items[start:], limit, environment_lists.override_marker)
        return StatusView(
            representations.overrides_view(
                environment, len(items), page, limit, query=query.to_parameters(), scope=scope
            )
        )

    def list_findings(
        self, scope: str | None, environment: int, query: SearchQuery, since: datetime | None = None
    ) -> StatusView:
        """Return a page of what the watch found in an environment, and what was settled since then, by default in the
        last seven days (U29)."""
        limit = self.context.limits.select_page_size(query.limit)
        owners = self.read_owners(environment, scope)
        last_round = self._findings.read_rounds().get(environment)
        if scope is None and not owners and last_round is None:
            self._check_environment(environment)
        owned = None if scope is None else owners
        changed = self._findings.read_changes(environment)
        items = environment_lists.finding_items(self._findings.list_open(environment), owned, changed)
        items = environment_lists.chosen_findings(items, query.text or "")
        start = _place_after([environment_lists.finding_marker(one) for one in items], query.marker)
        page = build_page(items[start:], limit, environment_lists.finding_marker)
        lately = self._findings.list_resolved_since(since or self.clock.now() - _SETTLED, environment)
        settled = environment_lists.finding_items(lately, owned, changed)
        view = representations.findings_view(
            environment,
            len(items),
            page,
            limit,
            settled=settled,
            last_round=last_round,
            query=query.to_parameters(),
            scope=scope,
        )
        return StatusView(view)

    def lookup(self, environment: int, query: LookupQuery) -> StatusView:
        """Return what Puppet on a node reads for a key, and which documents have it (U24), for an operator."""
        merge = query.merge.value
        result = self.service.environment(environment).lookup(query.key, node=query.node, merge=merge, explain=True)
        assert result.explanation is not None
        view = msgspec.to_builtins(result.explanation)
        return StatusView({"environment": environment, "merge": merge, **view})

    @property
    def service(self) -> ServiceApi:
        """The Python API on the service's client."""
        if self.context.client is None:
            raise http_error(404, "this service has no ConfigDB")
        return ServiceApi(self.history.session, self.context.client)

    @property
    def _findings(self) -> FindingStore:
        return FindingStore(self.history.database, self.clock)

    def _marks(
        self,
        environment: int,
        scope: str | None,
        owned: Collection[str],
        rows: Iterable[NodeRow],
        addresses: Addresses,
    ) -> dict[str, tuple[str, ...]]:
        """Return which nodes drift, by the watch's last round, and which have overrides of their own, by ConfigDB."""
        places, only = frozenset[str](), None if scope is None else owned
        if self.context.client is not None:
            client = self.context.client

            def overridden() -> frozenset[str]:
                with contextlib.suppress(ConfigDBSyncError):
                    return environment_lists.overridden_places(client().list_overrides(environment), only)
                return frozenset()

            moment = int(self.clock.monotonic() / _MARKS_S)
            places = self.history.cache(("overridden", environment, scope), (moment, tuple(owned)), overridden)
        found = self._findings.list_open(environment)
        return environment_lists.node_marks(rows, found, places, addresses, only)

    def document(self, place: ResourcePath, resource: Resource, query: DataSourceQuery) -> StatusView:
        """Return what ``show`` asks for of a data source at a level: its leaves side by side, or its versions."""
        if query.level is None:
            raise http_error(400, "show requires a level: level=nodes=<id>, or level= for the root")
        document = self.service.resolve(build_document_address(resource, parse_level(query.level)))
        data_source = registry_views.build_data_source_view(place.tenant, resource)
        item = {**msgspec.to_builtins(data_source), "level": dict(document.levels)}
        return StatusView((self._versions if query.show == "history" else self._layers)(document, item, query))

    def read_owners(self, environment: int, scope: str | None) -> dict[str, SourceOwner]:
        """Return an environment's owned data sources by name."""
        return self.context.registry.read(lambda one: queries.read_owners(one, environment, scope))

    def _refresh_status(self, scope: str | None, environment: int) -> bool:
        if self.context.drivers is None:
            return True
        tenants = [scope] if scope is not None else self._tenants(environment)
        fresh = [self.context.refresh(ResourcePath(tenant, environment)) for tenant in tenants]
        return all(fresh)

    def _tenants(self, environment: int) -> list[str]:
        page = self.context.registry.read(lambda one: queries.list_environments(one, None, None, 1, only=environment))
        return [tenant for summary in page.items for tenant, _ in summary.holdings]

    def _check_environment(self, environment: int) -> None:
        if not self._tenants(environment):
            raise http_error(404, f"there is no environment {environment}")

    def _runs(self, environment: int, scope: str | None) -> EnvironmentRuns:
        owned = None if scope is None else self.read_owners(environment, scope)
        return EnvironmentRuns(self.history.runs, self.history.database, environment, owned)

    @staticmethod
    def _newest(visible: EnvironmentRuns) -> tuple[StoredRun | None, dict[str, int]]:
        newest = visible.list_newest(1)
        return (newest[0] if newest else None), visible.count_failed_nodes(newest)

    def _layers(self, document: Document, item: Mapping[str, Any], query: DataSourceQuery) -> dict[str, Any]:
        assert self.context.client is not None
        limit = self.context.limits.select_page_size(query.limit, self.context.limits.max_page_size)
        client = self.context.client()
        found = list_leaves(*read_levels(client, document.env, document.levels, document.definition))
        overridden = sum(leaf.is_overridden for leaf in found)
        counts = {"overridden": overridden, "plain": len(found) - overridden}
        if query.key is not None:
            part = query.key.casefold()
            found = [leaf for leaf in found if part in format_key(leaf.path).casefold()]
        page = build_page(found[_place_after(list(map(_key, found)), query.marker) :], limit, _key)
        masker = self.service.load_masker(document.env, document.levels)
        return representations.layers_view(item, page, limit, counts=counts, query=query.to_parameters(), masker=masker)

    def _versions(self, document: Document, item: Mapping[str, Any], query: DataSourceQuery) -> dict[str, Any]:
        assert self.context.client is not None
        kind = query.kind or OVERRIDES
        limit = self.context.limits.select_page_size(query.limit, _VERSIONS)
        # The marker of a history is a version number.
        before = None if query.marker is None else convert_query({"marker": query.marker}, NumberedPageQuery).marker
        client = self.context.client()
        masker = self.service.load_masker(document.env, document.levels)
        found, marker = queries.list_version_changes(
            self.history, client, document, kind, masker=masker, before=before, limit=limit
        )
        return representations.history_view(item, kind, found, marker, limit, query=query.to_parameters())


def _rank(row: NodeRow, marks: Mapping[str, Collection[str]]) -> int:
    """Return where a node comes in the matrix: those with errors first, then drifted and overridden ones."""
    if row.failed or row.problems or SyncState.ERROR in row.states:
        return 0
    found = marks.get(row.node, ())
    return 1 if "drifted" in found else 2 if found else 3


def _key(leaf: Leaf) -> str:
    return json.dumps(list(leaf.path), separators=(",", ":"))


def _place_after(markers: Sequence[str], marker: str | None) -> int:
    """Return the index of the first item after the one that the marker names; 0 if there is no such item."""
    return markers.index(marker) + 1 if marker in markers else 0
