"""JSON representations of environments, nodes, runs and documents. Pure.

``scope`` as in ``queries``: only operators see who runs what, where, and how much it transferred.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from functools import cache, lru_cache
from typing import Any

from configdb_sync.common.masking import Masker
from configdb_sync.configdb.addresses import Addresses
from configdb_sync.store.findings import WatchRound
from configdb_sync.store.runs import RunNode, StoredRun
from configdb_sync.store.sync_states import NodeRow, SyncState
from configdb_sync.sync.effective_leaves import Leaf, serialize_leaf
from configdb_sync.sync.render.outputs import ReportOutput
from configdb_sync.tenant_service import representations
from configdb_sync.tenant_service.status_page.queries import EnvironmentSummary, NodeMatrix, SourceOwner, VersionChanges
from configdb_sync.tenant_service.urls import build_url
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.queries import Page
from configdb_sync.tenants.status import format_status
from configdb_sync.web.requests import percent_encode


def _base(scope: str | None, environment: int) -> str:
    """Return the URL below which an environment's resources are: a tenant's, or an operator's."""
    return f"/environments/{environment}" if scope is None else build_url(ResourcePath(scope, environment))


def environments_view(
    page: Page[EnvironmentSummary],
    limit: int,
    failed: Mapping[str, int],
    *,
    findings: Mapping[int, int],
    scope: str | None,
) -> dict[str, Any]:
    """Return a page of environments; ``failed``: how many nodes failed, by run; ``findings``: how many are open, by
    environment, for operators."""
    more = [{"findings": findings.get(one.environment, 0)} if scope is None else {} for one in page.items]
    items = [_environment_item(one, failed, scope) for one in page.items]
    return {
        "environments": [item | counted for item, counted in zip(items, more, strict=True)],
        "environments_next": _next("/environments", page.marker, limit),
    }


def _environment_item(one: EnvironmentSummary, failed: Mapping[str, int], scope: str | None) -> dict[str, Any]:
    base = _base(scope, one.environment)
    return {
        "environment": one.environment,
        "status": format_status(one.counts.status),
        "status_details": one.counts.details,
        "resource_count": one.counts.size,
        "tenants": [
            {
                "tenant": tenant,
                "home": holding.home,
                "resource_count": holding.counts.size,
                "status": format_status(holding.status),
                "links": {"self": build_url(ResourcePath(tenant, one.environment))},
            }
            for tenant, holding in one.holdings
        ],
        "last_run": None if one.newest is None else _run_item(one.newest, failed, scope),
        "links": {name: f"{base}/{name}" for name in ("matrix", "runs", "overrides", "findings")},
    }


def _run_item(run: StoredRun, failed: Mapping[str, int], scope: str | None) -> dict[str, Any]:
    found: dict[str, Any] = {
        "run": run.id,
        "environment": run.environment,
        "kind": run.kind,
        "stage": run.stage,
        "started_at": moment_text(run.started),
        "finished_at": moment_text(run.finished),
        "seconds": run.seconds,
        "outcome": run.outcome,
        "nodes": run.nodes,
        "nodes_failed": failed.get(run.id, 0),
        "links": {"self": f"{_base(scope, run.environment)}/runs/{run.id}"},
    }
    if scope is None:
        names = ("author", "host", "source", "exit", "uploads", "writes", "problems", "bytes", "digest")
        found |= {name: getattr(run, name) for name in names}
    return found


def runs_view(
    environment: int, page: Page[StoredRun], limit: int, *, failed: Mapping[str, int], scope: str | None
) -> dict[str, Any]:
    """Return a page of runs, newest first."""
    base = f"{_base(scope, environment)}/runs"
    runs = [_run_item(run, failed, scope) for run in page.items]
    return {"runs": runs, "runs_next": _next(base, page.marker, limit)}


def run_view(
    run: StoredRun,
    nodes: Sequence[RunNode],
    report: Mapping[str, Any] | None,
    *,
    failed: Mapping[str, int],
    names: Mapping[str, Sequence[str]],
    scope: str | None,
) -> dict[str, Any]:
    """Return a run: what it did with each node; operators also see its problems and what it withheld.

    ``names``: the FQDNs under which nodes were seen.
    """

    def of_node(node: RunNode) -> dict[str, Any]:
        return {"node": node.node, "fqdn": next(iter(names.get(node.node, ())), None)}

    found = _run_item(run, failed, scope)
    if scope is not None:
        return found | {"done": [of_node(node) | {"outcome": node.outcome} for node in nodes]}
    reported = report["json"] if report and ReportOutput.from_stored(report["json"]) else {}
    problems = [problem for node in reported.get("nodes", ()) for problem in node["problems"]]
    unsafe = [
        {"node": node["node"], **one} for node in reported.get("nodes", ()) for one in node.get("unsafe_changes", ())
    ]
    return found | {
        "done": [of_node(node) | vars(node) for node in nodes],
        "stopped": reported.get("fatal_error"),
        "trouble": problems,
        "withheld": unsafe,
        "withheld_digest": reported.get("unsafe_digest"),
        "not_attempted": reported.get("unattempted_nodes", []),
    }


def _source_item(source: SourceOwner) -> dict[str, Any]:
    resource = source.resource
    links = {}
    if source.tenant is not None and resource is not None:
        links["self"] = build_url(ResourcePath(source.tenant, resource.environment, source.name))
    return {
        "name": source.name,
        "tenant": source.tenant,
        "status": format_status(None if resource is None else resource.status),
        "status_details": resource and resource.details,
        "links": links,
    }


def matrix_view(
    found: NodeMatrix,
    newest: StoredRun | None,
    nodes: list[dict[str, Any]],
    *,
    counts: Mapping[str, int],
    marker: str | None,
    failed: Mapping[str, int],
    scope: str | None,
    query: Mapping[str, str],
) -> dict[str, Any]:
    """Return an environment's nodes by data sources; ``nodes``: those of this page, which ``query`` selected.

    ``counts``: how many documents of all nodes have which status.
    """
    environment = found.matrix.environment
    return {
        "environment": environment,
        "node_count": len(found.matrix.rows),
        "counts": dict(counts),
        "last_run": None if newest is None else _run_item(newest, failed, scope),
        "data_sources": [_source_item(source) for source in found.sources],
        "nodes": nodes,
        "nodes_next": _next(f"{_base(scope, environment)}/matrix", marker, None, query),
    }


def overrides_view(
    environment: int,
    count: int,
    page: Page[dict[str, Any]],
    limit: int,
    *,
    query: Mapping[str, str],
    scope: str | None,
) -> dict[str, Any]:
    """Return a page of an environment's overrides; ``count``: how many there are on all pages."""
    base = f"{_base(scope, environment)}/overrides"
    following = _next(base, page.marker, limit, query)
    return {"environment": environment, "count": count, "overrides": list(page.items), "overrides_next": following}


def findings_view(
    environment: int,
    count: int,
    page: Page[dict[str, Any]],
    limit: int,
    *,
    settled: list[dict[str, Any]],
    last_round: WatchRound | None,
    query: Mapping[str, str],
    scope: str | None,
) -> dict[str, Any]:
    """Return a page of what the watch found, and what was settled lately; only operators see its last round."""
    shown = None
    if last_round is not None and scope is None:
        shown = {
            "started_at": moment_text(last_round.started),
            "finished_at": moment_text(last_round.finished),
            "outcome": last_round.outcome,
            "text": last_round.text,
        }
    return {
        "environment": environment,
        "count": count,
        "last_round": shown,
        "findings": list(page.items),
        "findings_next": _next(f"{_base(scope, environment)}/findings", page.marker, limit, query),
        "settled": settled,
    }


def document_counts(rows: Iterable[NodeRow]) -> dict[str, int]:
    """Return how many documents have which status, in this order: ``ERROR``, ``BUILD``, ``ACTIVE``."""
    sums: Counter[str] = Counter()
    for look, number in Counter(row.states for row in rows).items():
        sums.update({state.value: number * look.count(state) for state in look if state is not None})
    return {word: sums[word] for word in ("ERROR", "BUILD", "ACTIVE")}


def node_items(
    rows: Sequence[NodeRow], addresses: Addresses, marks: Mapping[str, Sequence[str]]
) -> list[dict[str, Any]]:
    """Return nodes as the matrix shows them; ``marks``: by node, ``drifted`` and ``overridden``."""

    @cache  # most rows are alike
    def statuses(states: tuple[SyncState | None, ...]) -> list[str | None]:
        return [None if state is None else state.value for state in states]

    def level(row: NodeRow) -> dict[str, str] | None:
        levels = addresses.resolve_node(row.node, row.fqdn)
        return None if levels is None else dict(levels)

    return [
        {
            "node": row.node,
            "fqdn": row.fqdn,
            "level": level(row),
            "statuses": statuses(row.states),
            "run": row.run,
            "run_started_at": moment_text(row.time),
            "run_failed": row.failed,
            "marks": list(marks.get(row.node, ())),
            "problems": [{"data_source": one.data_source, "what": one.message} for one in row.problems],
        }
        for row in rows
    ]


def layers_view(
    item: Mapping[str, Any],
    page: Page[Leaf],
    limit: int,
    *,
    counts: Mapping[str, int],
    query: Mapping[str, str],
    masker: Masker,
) -> dict[str, Any]:
    """Return a page of a data source's leaves at a level, secrets masked; ``item``: its representation."""
    return {
        **item,
        "counts": dict(counts),
        "leaves": [serialize_leaf(leaf, masker) for leaf in page.items],
        "leaves_next": _next(item["links"]["self"], page.marker, limit, query),
    }


def history_view(
    item: Mapping[str, Any],
    kind: str,
    found: Iterable[VersionChanges],
    marker: int | None,
    limit: int,
    *,
    query: Mapping[str, str],
) -> dict[str, Any]:
    """Return a page of a document's versions, newest first, each with its changes, secrets masked."""
    versions = [
        {
            "version": one.version.number,
            "time": one.version.time,
            "author": one.version.author,
            "run": one.version.run,
            "comment": one.version.comment,
            "changes": None
            if one.changes is None
            else [{"key": list(change.path), "before": change.before, "after": change.after} for change in one.changes],
            "more_changes": one.omitted_count,
        }
        for one in found
    ]
    following = _next(item["links"]["self"], None if marker is None else str(marker), limit, query)
    return {**item, "kind": kind, "versions": versions, "versions_next": following}


@lru_cache(maxsize=1024)
def moment_text(time: datetime | None) -> str | None:
    """Return a time as the APIs write it; None if there is none."""
    return None if time is None else representations.format_microseconds(int(time.timestamp() * 1_000_000))


def _next(base: str, marker: str | None, limit: int | None, query: Mapping[str, str] | None = None) -> str | None:
    if marker is None:
        return None
    asked = {name: value for name, value in (query or {}).items() if name not in {"limit", "marker"}}
    if limit is not None:
        asked["limit"] = str(limit)
    asked["marker"] = marker
    return f"{base}?{'&'.join(f'{name}={percent_encode(value)}' for name, value in asked.items())}"
