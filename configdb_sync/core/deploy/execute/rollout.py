"""The context that all rollout steps share, including the report so far. See ``runner`` for the control flow."""

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field, replace
from typing import Protocol

from configdb_sync.basics.common.clock import generate_run_id
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.optional_steps import Step, describe_failures
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.deploy.execute.fuel_transactions import FuelTransactions
from configdb_sync.core.deploy.execute.service_restarts import ServiceSupervisor
from configdb_sync.core.deploy.interruption import Interruption
from configdb_sync.core.deploy.journal import OpenBatch
from configdb_sync.core.deploy.plan import Batch, ChangedKey, NodeChanges, RolloutPlan
from configdb_sync.core.deploy.report import RolloutFailedError, RolloutReport, TransactionResult
from configdb_sync.core.deploy.verify.health import HealthMonitor, HealthWait
from configdb_sync.core.deploy.verify.probe import PROBE_ITEM, CommandProbe
from configdb_sync.core.overrides.model.history_entries import Change
from configdb_sync.core.overrides.model.holds import HoldSummary
from configdb_sync.core.overrides.plan.request import HoldRequest
from configdb_sync.core.overrides.tracking.states import UnverifiedChange
from configdb_sync.core.overrides.tracking.tracker import DeploymentTracker
from configdb_sync.core.sync.report.outcome import Report
from configdb_sync.errors import ConfigDBSyncError


class RolloutListener:
    """Receives the progress of a rollout. This base class ignores it."""

    def on_sync_done(self, report: Report) -> None:
        """Handle a finished sync."""

    def on_batch_start(self, batch: Batch, number: int, count: int) -> None:
        """Handle the start of a batch. ``number`` counts from 1 to ``count``."""

    def on_rollback(self, batch: Batch) -> None:
        """Handle the start of a rollback. ``batch`` contains the nodes whose previous options will be restored."""

    def on_health_wait(self, wait: HealthWait) -> None:
        """Handle a progress update. Called every few seconds while the rollout waits for healthy services."""

    def on_progress(self, transaction: TransactionResult) -> None:
        """Handle the current state of a transaction. Called every few seconds, and when it has ended."""


class RolloutTarget(Protocol):
    """The selected nodes of an environment."""

    @property
    def node_ids(self) -> Collection[str] | None:
        """The IDs of the selected nodes, or None for all nodes."""

    def plan(self) -> RolloutPlan:
        """Return a rollout plan for the changes that are not deployed yet."""

    def find_changes(self, node_ids: Collection[str]) -> Mapping[str, NodeChanges]:
        """Return the undeployed changes by node ID. Nodes that were removed from the environment are omitted."""

    def find_causes(self, keys: Collection[tuple[str, KeyPath]]) -> list[Change]:
        """Return the history entries that changed the given ``(node ID, key)`` pairs. Undoing them reverts the keys."""

    def change_holds(self, request: HoldRequest, /) -> HoldSummary:
        """Update the holds. See ``OverrideEditor.change_holds``."""

    def refresh(self) -> None:
        """Refresh the findings and the deployment status of the overridden keys."""


@dataclass
class Rollout:
    """The context of one ``deploy`` run.

    Attributes:
        probe: The ``--check`` command, if one was given.
        sync: Syncs the nodes with the given IDs.
        confirm: Asks the operator to confirm a plan.
        check_lock: Raises ``BusyError`` if the caller has lost the environment's rollout lock.
        interruption: Holds a stop request, which may arrive at any time.
        report: The report to show if the rollout ends now. It lists a batch as undeployed until its checks pass.
        begun_keys: The keys of all started batches, by node ID. The revert instructions are based on these keys.
        known_unverified: The changes that Fuel deployed outside a rollout, and that this rollout has already tried to
            check, by node ID. They do not stop the rollout, even if their node was offline during the check.
        unrepaired_items: The probes and daemons that failed both before and after a batch. A revert cannot repair them.
        lost_ids: The nodes that stopped responding or rebooted during their checks.
        has_started: Whether the rollout has changed anything. From then on, errors are added to the report instead of
            being raised, so that the operator still receives a report of what was changed.
    """

    target: RolloutTarget
    transactions: FuelTransactions
    tracker: DeploymentTracker
    services: ServiceSupervisor
    health: HealthMonitor
    probe: CommandProbe | None
    allow_degraded: bool
    sync: Callable[[Collection[str]], Report]
    masker: Masker
    confirm: Callable[[RolloutPlan], bool]
    listener: RolloutListener
    check_lock: Callable[[], None]
    allow_saved_changes: bool = False
    interruption: Interruption = field(default_factory=Interruption)
    id: str = field(default_factory=generate_run_id, init=False)
    report: RolloutReport = field(init=False)
    begun_keys: dict[str, tuple[ChangedKey, ...]] = field(default_factory=dict, init=False)
    known_unverified: Mapping[str, UnverifiedChange] = field(default_factory=dict, init=False)
    unrepaired_items: set[str] = field(default_factory=set, init=False)
    lost_ids: set[str] = field(default_factory=set, init=False)
    has_started: bool = field(default=False, init=False)

    def __post_init__(self) -> None:
        self.report = RolloutReport(RolloutPlan(self.transactions.environment_id))

    def add_errors(self, *errors: ConfigDBSyncError) -> None:
        """Add errors to the report. Any error prevents further batches from starting."""
        self.report = replace(self.report, errors=(*self.report.errors, *errors))

    def set_outcome(
        self, batch: Batch, remaining: Mapping[str, Collection[ChangedKey]], deployed_ids: Collection[str] = ()
    ) -> None:
        """Update the report with the outcome of a batch. ``remaining`` contains the undeployed keys by node ID."""
        report = self.report
        undeployed = {node_id: keys for node_id, keys in report.undeployed.items() if node_id not in batch.keys}
        for node_id in sorted(remaining, key=natural_sort_key):
            undeployed[node_id] = tuple(key.key for key in remaining[node_id])
        all_deployed_ids = sorted({*report.deployed_ids, *deployed_ids} - undeployed.keys(), key=natural_sort_key)
        rolled_back_ids = tuple(node_id for node_id in report.rolled_back_ids if node_id not in batch.keys)
        self.report = replace(
            report, deployed_ids=tuple(all_deployed_ids), undeployed=undeployed, rolled_back_ids=rolled_back_ids
        )

    def sync_nodes(self, node_ids: Collection[str]) -> list[str]:
        """Sync the given nodes, and return the IDs of the nodes that could not be synced completely."""
        report = replace(self.sync(node_ids), deployment=None)  # Omit the sync's advice to run `deploy`.
        self.has_started = True
        self.report = replace(self.report, syncs=(*self.report.syncs, report))
        self.listener.on_sync_done(report)
        if Step.TRACKING in report.internal_errors:
            # Tracking is not optional for a rollout, which needs it to hold and to revert a change.
            message = describe_failures(report.internal_errors)
            self.add_errors(
                RolloutFailedError(message, hint="report this bug, with the traceback above", suggests_deploy=False)
            )
            return list(node_ids)
        synced_ids = {node.plan.node for node in report.nodes if not node.failures and not node.plan.is_skipped}
        return [node_id for node_id in node_ids if node_id not in synced_ids]

    def discard_copies(self, node_ids: Collection[str]) -> None:
        """Delete obsolete backups of configuration files from the given nodes.

        A backup is obsolete when it is no longer needed for a rollback or revert.
        """
        if node_ids:
            self.services.discard_saved_options(node_ids, self.tracker.list_keys())

    @property
    def is_probe_missing(self) -> bool:
        """Whether the rollout was started without a ``--check`` command.

        False if the operator chose to skip the check by passing ``--allow-stop check:command``.
        """
        return self.probe is None and not self.health.may_stop(PROBE_ITEM)

    def lacks_probe(self, open_batch: OpenBatch) -> bool:
        """Return whether an unfinished batch requires a ``--check`` command that this rollout does not have.

        A batch that was started with ``--check`` must also be resumed with ``--check``, unless the operator passes
        ``--allow-stop check:command``.
        """
        return self.is_probe_missing and any(PROBE_ITEM in items for items in open_batch.services.values())
