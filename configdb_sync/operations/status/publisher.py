"""Read what is known about an environment, and store its status in the tenant registry.

Every view shows the stored status. An operation that learns something pushes the new status with ``publish_status``.
The ``sync`` driver pulls it with ``read_decision``, which also covers a process that died before it could push.

Only the state database is used. The functions raise ``StateError`` if it is unavailable.
"""

from collections.abc import Mapping

from configdb_sync.basics.common.optional_steps import OptionalSteps, Step
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.infrastructure.store.erased_nodes import ErasedNodeStore
from configdb_sync.infrastructure.store.removed_nodes import RemovedNodeStore
from configdb_sync.infrastructure.store.sync_states import read_unchecked_ids
from configdb_sync.operations.findings.store import FORGOTTEN
from configdb_sync.operations.status.decision import EnvironmentFacts, StatusDecision, decide_status
from configdb_sync.operations.status.history import StatusHistory
from configdb_sync.operations.status.queries import read_node_matrix
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.rows import Resource, build_change_info
from configdb_sync.tenants.status import StatusUpdate, rank_status

_MAX_WRITES = 3


def read_decision(history: StatusHistory, environment_id: int) -> StatusDecision:
    """Return the current status of an environment's data sources and files. It is cached until the facts change."""
    database, store = history.database, history.findings
    owned_sources = frozenset(Registry(database).read_owned_definition_ids(environment_id))
    watch_round = store.read_rounds().get(environment_id)
    if watch_round is not None and watch_round.outcome == FORGOTTEN:
        return StatusDecision(dict.fromkeys(owned_sources, (None, None)))
    findings = store.list_open(environment_id)
    matrix, matrix_version = read_node_matrix(history, owned_sources, environment_id, findings)
    tracker = DeploymentTracker(database, environment_id)
    unchecked_ids = read_unchecked_ids(database, environment_id)
    checked_at = None if watch_round is None else watch_round.last_completed
    now = history.clock.now()
    is_overdue = watch_round is not None and watch_round.is_overdue(now)

    def decide() -> StatusDecision:
        facts = EnvironmentFacts(
            matrix,
            owned_sources,
            findings,
            tracker.load_counted(),
            unchecked_ids,
            checked_at,
            is_watcher_overdue=is_overdue,
            has_failed_nodes=bool(matrix.latest_run and history.runs.count_failed_nodes([matrix.latest_run.id])),
            erased_ids=ErasedNodeStore(database, environment_id).load(),
            has_removed_nodes=bool(RemovedNodeStore(database, environment_id).load()),
        )
        return decide_status(facts, now)

    version = (
        matrix_version,
        owned_sources,
        findings,
        tracker.store.read_stamp(),
        unchecked_ids,
        checked_at,
        is_overdue,
    )
    cache_key = ("decision", environment_id)
    decision = history.cache.get_or_compute(cache_key, version, decide)
    if decision.valid_until is None or now < decision.valid_until:
        return decision
    history.cache.discard(cache_key)
    return history.cache.get_or_compute(cache_key, version, decide)


def publish_status(history: StatusHistory, environment_id: int) -> None:
    """Store the current status of an environment's data sources. Nothing is written if it has not changed."""
    registry = Registry(history.database)
    # No lock is held, so a write may replace a newer status from another process. The next pass corrects that.
    for _ in range(_MAX_WRITES):
        decision = read_decision(history, environment_id)
        owners = registry.read_owners(environment_id)
        updates: Mapping[str, StatusUpdate] = {
            name: update
            for name, update in decision.sources.items()
            if name in owners and _is_outdated(owners[name].resource, update, decision.run_id)
        }
        if not updates:
            return
        change = build_change_info(history.clock, "status drivers", "run")
        registry.set_status(change, environment_id, updates, decision.run_id, decided_names=updates)


def try_publish_status(history: StatusHistory, environment_id: int) -> None:
    """Like ``publish_status``, but if the status cannot be stored, the failure is logged and the old status remains."""
    with OptionalSteps().attempt(Step.STATUS):
        publish_status(history, environment_id)


def publish_all_statuses(history: StatusHistory) -> None:
    """Update all synced environments, because nobody pushes the status when a rule expires or a sync dies."""
    for environment_id in history.runs.list_environments():
        try_publish_status(history, environment_id)


def _is_outdated(resource: Resource, update: StatusUpdate, run_id: str | None) -> bool:
    """Return whether a data source's stored status must be replaced with ``update``."""
    if resource.run != run_id:
        return True
    # Only the tenant service can ask the other drivers, so their verdict stands until it does, or until a sync starts.
    if resource.is_set_by_driver:
        return rank_status(update[0]) > rank_status(resource.status)
    return update != (resource.status, resource.details)
