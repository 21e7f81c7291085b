"""Prometheus gauges for each environment, computed from the state database.

The ConfigDB server, the tenant service and the watcher's metrics file all export the same gauges. The ``tenant`` label
is the environment's home tenant (the default owner of its data sources), or empty if there is no home tenant. The
``findings`` gauge also has a ``kind`` label.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

# The library reads environment variables when it loads, and few commands need it.
lazy from prometheus_client import core, exposition

from configdb_sync.basics.common.clock import Clock
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.runs import RUNNING
from configdb_sync.infrastructure.store.tracked_nodes import DeploymentCounts, TrackedNodeStore
from configdb_sync.operations.findings.model import Finding, FindingKind
from configdb_sync.operations.findings.store import DELETED, SKIPPED, WatchRound
from configdb_sync.operations.status.history import StatusHistory
from configdb_sync.operations.status.overview import summarize_nodes
from configdb_sync.operations.status.publisher import try_publish_status
from configdb_sync.operations.status.queries import list_environments, read_node_matrix
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.status import Status

GAUGES = {
    "status": "1 for the current status of the environment, and 0 for the other statuses",
    "last_run_timestamp_seconds": "Start time of the last finished run",
    "last_run_success": "Whether the last finished run succeeded",
    "last_run_nodes_failed": "Nodes that failed in the last finished run",
    "watch_timestamp_seconds": "End time of the last watch cycle",
    "watch_complete_timestamp_seconds": (
        "End time of the last watch cycle that finished comparing the nodes with ConfigDB"
    ),
    "watch_success": (
        "Whether the last watch cycle succeeded. A cycle skipped during a sync or deployment counts as a success"
    ),
    "findings": "Open findings",
    "failed_value_info": "One series (always 1) for each override value that is held because its deployment failed",
    "nodes": "Nodes in the environment",
    "nodes_failed": "Nodes whose last sync or check failed",
    "keys_drifted": "Keys that were changed on a node since its last sync",
    "overrides": "Active rules and raw overrides",
    "overrides_without_effect": "Rules that have no effect on some of their nodes, and raw overrides with no effect",
    "overrides_expired": "Expired rules whose value is still on a node",
    "overrides_expiring": "Rules that expire soon",
    "keys_pending": "Overridden keys waiting for a sync, counted per node. Updated by each sync or watch cycle",
    "keys_synced": "Overridden keys that are synced but may not be deployed yet, counted per node",
    "deployment_known": "Whether the deployment state of the overridden keys is known",
    "keys_deployed": "Overridden keys that were deployed after their sync, counted per node",
    "keys_undeployed": "Synced keys that are known to need a deployment, counted per node",
    "removals_undeployed": (
        "Keys that need a deployment because their override was removed or has expired, counted per node"
    ),
}
"""The help text of each gauge, by name without the prefix ``configdb_sync_``."""
_EXTRA_LABELS = {"status": ("status",), "findings": ("kind",), "failed_value_info": ("key", "details")}


def render_gauges(database: Database, clock: Clock) -> bytes:
    """Return all gauges in Prometheus's text format. Raises ``StateError`` if the database is unavailable."""
    families: dict[str, core.GaugeMetricFamily] = {}
    for name, help_text in GAUGES.items():
        labels = ["environment", "tenant", *_EXTRA_LABELS.get(name, ())]
        families[name] = core.GaugeMetricFamily(f"configdb_sync_{name}", help_text, labels=labels)
    for name, labels, value in _iter_samples(database, clock):
        families[name].add_metric(labels, value)
    return render_families(families.values())


def render_families(families: Iterable[core.Metric]) -> bytes:
    """Return metrics that have already been collected in Prometheus's text format."""

    class SnapshotCollector:
        def collect(self) -> Iterable[core.Metric]:
            return families

    return exposition.generate_latest(SnapshotCollector())


def _iter_samples(database: Database, clock: Clock) -> Iterator[tuple[str, list[str], float]]:
    """Yield ``(gauge name, label values, value)`` for every gauge of every environment."""
    history = StatusHistory(database, clock)
    registry = Registry(database)
    rounds_by_environment = history.findings.read_rounds()
    deleted_environments = history.findings.list_deleted()
    for environment_id in sorted({*history.runs.list_environments(), *rounds_by_environment}):
        home_tenant = registry.find_home_tenant(environment_id)
        labels = [str(environment_id), "" if home_tenant is None else home_tenant.id]
        yield from _iter_status_samples(history, environment_id, labels)
        if environment_id in deleted_environments:
            if deleted_environments[environment_id] == DELETED:
                yield "findings", [*labels, FindingKind.ENVIRONMENT_DELETED.value], 1
            continue
        # Two runs are enough to find a finished run, because only the newest run can still be in progress.
        recent_runs = history.runs.list_recent(environment_id, limit=2)
        last_run = next((run for run in recent_runs if run.outcome != RUNNING), None)
        if last_run is not None:
            yield "last_run_timestamp_seconds", labels, last_run.started.timestamp()
            yield "last_run_success", labels, float(last_run.outcome == ExitCode.OK.name)
            yield "last_run_nodes_failed", labels, history.runs.count_failed_nodes([last_run.id]).get(last_run.id, 0)
        findings = history.findings.list_open(environment_id)
        matrix, _ = read_node_matrix(
            history, registry.read_owned_definition_ids(environment_id), environment_id, findings
        )
        nodes = summarize_nodes(matrix, findings)
        for finding in findings:
            if finding.kind is FindingKind.VALUE_FAILED:
                yield "failed_value_info", [*labels, finding.key or "", finding.text], 1
        yield "nodes", labels, nodes.count
        yield "nodes_failed", labels, len(nodes.failed)
        key_counts = TrackedNodeStore(database, environment_id).count_keys()
        yield "keys_pending", labels, key_counts.pending
        for name, count in _iter_key_samples(key_counts):
            yield name, labels, count
        counts_by_kind = Counter(finding.kind for finding in findings)
        if environment_id in rounds_by_environment:
            for name, value in _iter_round_samples(rounds_by_environment[environment_id], findings):
                yield name, labels, value
        if findings or environment_id in rounds_by_environment:
            for kind in FindingKind:
                yield "findings", [*labels, kind.value], counts_by_kind[kind]


def _iter_status_samples(
    history: StatusHistory, environment_id: int, labels: list[str]
) -> Iterator[tuple[str, list[str], float]]:
    """Yield an environment's status. It is updated first, because a sync that died could not do that."""
    try_publish_status(history, environment_id)
    page = history.database.read(lambda connection: list_environments(connection, None, 1, environment_id))
    for current_status, _ in (environment.status for environment in page.items):
        if current_status is not None:
            yield from (("status", [*labels, status.name], int(status is current_status)) for status in Status)


def _iter_key_samples(counts: DeploymentCounts) -> Iterator[tuple[str, int]]:
    """Yield the deployment gauges for the overridden keys. Unknown counts are omitted rather than reported as 0."""
    if not any(counts):
        return
    yield "keys_synced", counts.synced
    yield "deployment_known", int(not counts.unknown)
    if not counts.unknown:
        yield "keys_deployed", counts.deployed
        yield "keys_undeployed", counts.waiting
        yield "removals_undeployed", counts.removed


def _iter_round_samples(watch_round: WatchRound, findings: Sequence[Finding]) -> Iterator[tuple[str, float]]:
    yield "watch_timestamp_seconds", watch_round.finished.timestamp()
    yield "watch_success", float(watch_round.outcome == SKIPPED or watch_round.last_completed == watch_round.finished)
    if watch_round.last_completed is None:
        return
    yield "watch_complete_timestamp_seconds", watch_round.last_completed.timestamp()
    yield "overrides", watch_round.overrides or 0
    yield "overrides_expiring", watch_round.expiring or 0
    yield "keys_drifted", sum(finding.count for finding in findings if finding.kind is FindingKind.DRIFT)
    yield "overrides_without_effect", sum(finding.kind is FindingKind.OVERRIDE_WITHOUT_EFFECT for finding in findings)
    yield "overrides_expired", sum(finding.kind is FindingKind.OVERRIDE_EXPIRED for finding in findings)
