"""Collect the data for ``configdb-sync status`` and for the status page's notes, without a running service."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial

from msgspec.structs import asdict

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.hints import shorten_message
from configdb_sync.basics.common.optional_steps import OptionalSteps, Step
from configdb_sync.core.overrides.tracking.progress import DeploymentSummary, KeyProgress
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.erased_nodes import ErasedNodeStore
from configdb_sync.infrastructure.store.records import load_edited_keys
from configdb_sync.infrastructure.store.removed_nodes import RemovedNodeStore
from configdb_sync.infrastructure.store.runs import RunStore
from configdb_sync.infrastructure.store.sync_states import read_matrix_version, read_unchecked_ids
from configdb_sync.operations.findings.model import Finding, describe_skipped_nodes
from configdb_sync.operations.status.publisher import read_decision
from configdb_sync.operations.status.reader import StatusReader
from configdb_sync.operations.status.views.environments import (
    NO_LIMIT,
    EnvironmentStatus,
    EnvironmentSummary,
    list_environments,
)
from configdb_sync.tenants.parameters import NumberedPageQuery
from configdb_sync.tenants.registry import Registry


@dataclass(frozen=True)
class Obstacle:
    """The error that stopped an environment's latest stage."""

    environment: int
    description: str


@dataclass(frozen=True)
class StatusExport:
    """The status of environments and, if requested, the status page as one HTML file."""

    environments: list[EnvironmentStatus]
    html: str | None = field(default=None, repr=False)
    unlisted_ids: tuple[int, ...] = ()
    """The IDs of the environments in ConfigDB. Set only if no environment has a status."""
    deployments: Mapping[int, DeploymentSummary] = field(default_factory=dict, repr=False)
    """The deployment state of the overridden keys, by environment ID."""
    progress: Mapping[int, KeyProgress] = field(default_factory=dict)
    """The pending, synced and deployed key counts by environment ID. Environments without such keys are omitted."""
    findings: Sequence[Finding] = ()
    """The open findings of the environments."""
    skipped_nodes: Mapping[int, str] = field(default_factory=dict)
    """A description of the nodes that are erased or could not be checked, by environment ID. It may be empty."""
    failed_checks: Mapping[int, str] = field(default_factory=dict)
    """Why the nodes cannot be compared with ConfigDB, for each environment in which they cannot."""
    obstacles: Sequence[Obstacle] = ()
    """The reasons why deployments fail, including those of environments that have no status."""
    restorable_ids: Mapping[int, list[str]] = field(default_factory=dict)
    """The edited nodes on which ``node restore`` can still undo an uploaded edit, by environment ID."""

    @property
    def summaries(self) -> list[EnvironmentSummary]:
        """The status of each environment, including how many overridden keys are pending, synced and deployed."""
        return [
            EnvironmentSummary(**asdict(status), overridden_keys=self.progress.get(status.environment))
            for status in self.environments
        ]

    @property
    def exit_code(self) -> ExitCode:
        """``PARTIAL`` if an environment or its check failed, ``DRIFT`` for findings or pending keys, or else ``OK``."""
        statuses = {environment.status for environment in self.environments}
        has_failed_run = any(entry.has_failed_run and entry.status != "DELETED" for entry in self.environments)
        if "ERROR" in statuses or has_failed_run or self.obstacles or self.failed_checks:
            return ExitCode.PARTIAL
        has_findings = any(environment.finding_count for environment in self.environments)
        return ExitCode.DRIFT if has_findings or any(keys.pending for keys in self.progress.values()) else ExitCode.OK


def _iter_obstacles(run_store: RunStore) -> Iterator[Obstacle]:
    """Yield the errors that stopped the latest stages."""
    for environment_id in run_store.list_environments():
        for run in run_store.list_recent(environment_id, limit=1):
            report = run_store.get_report(run.id) if run.stage and run.exit else None
            if error := (report or {}).get("json", {}).get("fatal_error"):
                cause = ConfigDBSyncError(error["message"], error["hint"])
                yield Obstacle(environment_id, shorten_message(f"the {run.stage} stage failed: {cause}"))


def build_export(
    reader: StatusReader, environment_id: int | None, deployments: Mapping[int, DeploymentSummary]
) -> StatusExport:
    """Return the status of one environment, or of all if ``environment_id`` is None, from the state database."""
    history = reader.history
    environments = list_environments(reader, NumberedPageQuery(limit=NO_LIMIT), environment_id).environments
    deleted_ids = history.findings.list_deleted()
    deployments = {key: summary for key, summary in deployments.items() if key not in deleted_ids}
    failed_checks = {}
    for entry in environments:
        with OptionalSteps().attempt(Step.STATUS):
            if entry.status != "DELETED" and (text := read_decision(history, entry.environment).failed_check):
                failed_checks[entry.environment] = text
    return StatusExport(
        environments,
        deployments=deployments,
        findings=history.findings.list_open(environment_id),
        skipped_nodes={key: _describe_skipped_nodes(history.database, key) for key in deployments},
        failed_checks=failed_checks,
        obstacles=[
            obstacle
            for obstacle in _iter_obstacles(history.runs)
            if environment_id in {None, obstacle.environment} and obstacle.environment not in deleted_ids
        ],
        restorable_ids={entry.environment: _list_restorable_ids(reader.registry, entry) for entry in environments},
    )


def read_export(reader: StatusReader, environment_id: int) -> StatusExport:
    """Return an environment's status with the stored deployment states, which are cached until they change."""
    tracker, history = DeploymentTracker(reader.history.database, environment_id), reader.history
    version = (tracker.store.read_stamp(), read_matrix_version(history.database, history.runs, environment_id))
    summary = history.cache.get_or_compute(("deployments", environment_id), version, tracker.summarize)
    return build_export(reader, environment_id, {environment_id: summary})


def _describe_skipped_nodes(database: Database, environment_id: int) -> str:
    unchecked_ids = read_unchecked_ids(database, environment_id) - RemovedNodeStore(database, environment_id).load()
    return describe_skipped_nodes(unchecked_ids, ErasedNodeStore(database, environment_id).load())


def _list_restorable_ids(registry: Registry, status: EnvironmentStatus) -> list[str]:
    load_keys = partial(load_edited_keys, registry.database, status.environment)
    return [node_id for node_id in status.nodes.edited if load_keys(node_id)]
