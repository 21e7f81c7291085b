"""What the steps of one rollout work with, and what they have to report so far (U34). ``runner`` has the flow."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field, replace
from typing import Protocol

from configdb_sync.basics.common.clock import generate_run_id
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import natural_sort_key
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.deploy.execute.fuel_transactions import FuelTransactions
from configdb_sync.core.deploy.execute.service_restarts import ServiceSupervisor
from configdb_sync.core.deploy.interruption import Interruption
from configdb_sync.core.deploy.journal import OpenBatch
from configdb_sync.core.deploy.plan import Batch, ChangedKey, NodeChanges, RolloutPlan
from configdb_sync.core.deploy.report import RolloutReport, TransactionResult
from configdb_sync.core.deploy.verify.health import HealthMonitor, HealthWait
from configdb_sync.core.deploy.verify.probe import PROBE_ITEM, CommandProbe
from configdb_sync.core.overrides.blocking import BlockedChanges
from configdb_sync.core.overrides.editor import AttemptRequest
from configdb_sync.core.overrides.rules import Change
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
        """Handle the start of a rollback. ``batch`` has the nodes that get their old lines back."""

    def on_health_wait(self, wait: HealthWait) -> None:
        """Handle the current state of a wait for the nodes' services. Called every few seconds while it lasts."""

    def on_progress(self, transaction: TransactionResult) -> None:
        """Handle the current state of a transaction. Called every few seconds, and when it has ended."""


class RolloutTarget(Protocol):
    """The selected nodes of an environment."""

    @property
    def node_ids(self) -> Collection[str] | None:
        """Their IDs, or None for all nodes."""

    def plan(self) -> RolloutPlan:
        """Return what is left to deploy."""

    def find_changes(self, node_ids: Collection[str]) -> Mapping[str, NodeChanges]:
        """Return what is left to deploy on some nodes, by node ID. Those that have left the environment are omitted."""

    def find_causes(self, keys: Collection[tuple[str, KeyPath]]) -> list[Change]:
        """Return the changes of the overrides behind some pairs of node ID and key. See ``revert_instructions``."""

    def change_attempts(self, request: AttemptRequest, /) -> BlockedChanges:
        """Record an event of the rollout with the rules. See ``OverrideEditor.change_attempts``."""

    def refresh(self) -> None:
        """Bring the keys' status and the findings up to date."""


@dataclass
class Rollout:
    """One run of ``deploy``.

    Attributes:
        probe: The operator's own check, if any.
        sync: Syncs the nodes with these IDs.
        confirm: Asks the operator whether to carry a plan out.
        check_lock: Raises ``BusyError`` if the caller has lost the environment's rollout lock.
        interruption: The request to stop, which may come at any time.
        report: What to tell the operator if the rollout ends now. A batch is undeployed in it until it has passed.
        begun_keys: The keys of the batches that have begun, by node ID. The way back starts from these.
        has_started: Something has changed, so an error must be reported together with that instead of being raised.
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
    has_started: bool = field(default=False, init=False)

    def __post_init__(self) -> None:
        self.report = RolloutReport(RolloutPlan(self.transactions.environment_id))

    def add_errors(self, *errors: ConfigDBSyncError) -> None:
        """Report errors. No further batch starts after one."""
        self.report = replace(self.report, errors=(*self.report.errors, *errors))

    def set_outcome(
        self, batch: Batch, remaining: Mapping[str, Collection[ChangedKey]], deployed_ids: Collection[str] = ()
    ) -> None:
        """Replace what the report says about the nodes of a batch."""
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
        """Sync some nodes, and return those whose files were not all brought up to date."""
        report = replace(self.sync(node_ids), deployment=None)  # It would advise to deploy.
        self.has_started = True
        self.report = replace(self.report, syncs=(*self.report.syncs, report))
        self.listener.on_sync_done(report)
        synced_ids = {node.plan.node for node in report.nodes if not node.failures and not node.plan.is_skipped}
        return [node_id for node_id in node_ids if node_id not in synced_ids]

    def discard_copies(self, node_ids: Collection[str]) -> None:
        """Have nodes delete the copies of their files that no way back needs any longer."""
        if node_ids:
            self.services.discard_saved_options(node_ids, self.tracker.list_keys())

    @property
    def is_probe_missing(self) -> bool:
        """Whether this call has neither the operator's command nor a waiver for it."""
        return self.probe is None and not self.health.may_stop(PROBE_ITEM)

    def lacks_probe(self, request: OpenBatch) -> bool:
        """Return whether a batch began with the operator's command, and this call has neither that nor a waiver."""
        return self.is_probe_missing and any(PROBE_ITEM in items for items in request.services.values())
