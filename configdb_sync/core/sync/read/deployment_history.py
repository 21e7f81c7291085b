"""Determine whether a Fuel task wrote a file that no stage has attributed to Fuel (U36).

A deployment can be stopped or fail at any point, so the stage that expects a task's files may never run. Operators
also tend to edit files right after a failed deployment. Two kinds of evidence distinguish these changes:

- Nailgun's history shows when each node was being deployed. A file that was last modified then was written by a task.
- The sync history shows after which stage a deployment ended. This is less precise, but it needs neither Nailgun nor
  accurate clocks.
"""

from __future__ import annotations

import logging
import threading
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import TYPE_CHECKING

from configdb_sync.basics.common.clock import Clock
from configdb_sync.basics.common.stages import Stage
from configdb_sync.core.overrides.derived_values import GLOBALS
from configdb_sync.core.overrides.tracking.task_effects import REWRITING_TASKS
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.fuel.nailgun.transactions import TaskRun, TaskStatus, Transaction
from configdb_sync.fuel.nodes.node_files import NodeFile
from configdb_sync.infrastructure.store.runs import DONE, FAILED, RunStore, StoredRun

if TYPE_CHECKING:
    from configdb_sync.fuel.nailgun.client import NailgunClient

_LOG = logging.getLogger(__name__)
_PLUGIN_PREFIXES = ("plugins/", "override/plugins")
_REPORT_DELAY_SECONDS = 60
"""How long Nailgun may take to record that a task has started. A short task has written its file by then."""


@dataclass
class DeploymentHistory:
    """The deployments of one environment, as seen by one sync. They are loaded only when needed. Thread-safe.

    Attributes:
        nailgun: The Nailgun client, or None if Nailgun is not configured or has failed.
        node_ids: The nodes that the sync may ask about.
    """

    environment_id: int
    runs: RunStore
    clock: Clock
    nailgun: NailgunClient | None
    node_ids: Sequence[str]
    _task_runs: dict[int, dict[str, list[TaskRun]]] = field(default_factory=dict)
    _lock: threading.Lock = field(default_factory=threading.Lock)

    def has_written(self, node_id: str, data_source: str, file: NodeFile | None, *, is_rewritten: bool) -> bool:
        """Return whether a task changed a file since the node's last sync. Raises ``StateError``.

        Args:
            file: The changed file, or None if it was deleted.
            is_rewritten: Whether the file lacks the override marker, as it does after a task has regenerated it.
        """
        modified_at = None if file is None else file.modified_at
        with self._lock:
            if modified_at is not None and self._was_deploying(node_id, modified_at):
                return True
            stage_run = self._unfinished_stages.get(node_id) if is_rewritten else None
            if stage_run is None:
                return False
            deployment = next((entry for entry in self._transactions if entry.id == stage_run.deployment), None)
            if data_source == GLOBALS:
                # Even if someone has edited the file since, a restore must not revert the values that Fuel computed.
                return stage_run.stage == Stage.PRE.value and self._may_have_run_globals(deployment, node_id)
            are_times_known = modified_at is not None and deployment is not None and deployment.started_at is not None
            return data_source.startswith(_PLUGIN_PREFIXES) and not are_times_known

    def _was_deploying(self, node_id: str, moment: float) -> bool:
        """Return whether a deployment that included the node was running at a Unix time."""
        deployments = [entry for entry in self._transactions if entry.is_real_deployment]
        if deployments and deployments[-1].started_at is None:
            # Fuel 9.0 records the times of tasks, but not those of transactions.
            return any(_was_running(run, moment) for run in self._list_task_runs(deployments[-1], node_id))
        return any(
            self._list_task_runs(deployment, node_id)
            for deployment in deployments
            if deployment.started_at is not None and deployment.started_at <= moment <= self._find_end(deployment)
        )

    def _find_end(self, deployment: Transaction) -> float:
        """Return the Unix time until which a deployment may have run tasks."""
        if deployment.ended_at is not None:
            return deployment.ended_at
        # Nailgun never updates a transaction that was hidden while it was running, for example by a stop.
        later_ends = [entry.ended_at for entry in self._transactions if entry.id > deployment.id and entry.ended_at]
        return min(later_ends, default=self.clock.now().timestamp() if deployment.is_running else 0.0)

    def _may_have_run_globals(self, deployment: Transaction | None, node_id: str) -> bool:
        runs = () if deployment is None else self._list_task_runs(deployment, node_id)
        if deployment is None or self.nailgun is None:
            return True
        return any(run.task == GLOBALS and run.status not in {TaskStatus.PENDING, TaskStatus.SKIPPED} for run in runs)

    @cached_property
    def _unfinished_stages(self) -> Mapping[str, StoredRun]:
        """The last stage of an unfinished deployment, for each node that has not been synced since that stage."""
        stage_runs = self.runs.list_stages(self.environment_id)
        unfinished, has_begun = {}, False
        for run in stage_runs:
            # A `main` stage without a `pre` stage was run manually.
            has_begun = run.stage == Stage.PRE.value or (has_begun and run.stage == Stage.MAIN.value)
            if has_begun:
                unfinished[run.number] = run
        if not unfinished:
            return {}
        last_numbers = self.runs.get_last_sync_numbers(self.environment_id, stage_runs[-1].source, (DONE, FAILED))
        return {node_id: unfinished[number] for node_id, number in last_numbers.items() if number in unfinished}

    @cached_property
    def _transactions(self) -> Sequence[Transaction]:
        try:
            return () if self.nailgun is None else self.nailgun.list_transactions(self.environment_id)
        except ConfigDBSyncError as error:
            self._stop_using_nailgun(error)
            return ()

    def _list_task_runs(self, deployment: Transaction, node_id: str) -> Sequence[TaskRun]:
        """Return a node's file-writing tasks, even if they were skipped. A node outside the deployment has none."""
        if deployment.id not in self._task_runs and self.nailgun is not None:
            # A deployment changes the files of many nodes, and one request covers 50 of them.
            runs_by_node = self._task_runs.setdefault(deployment.id, defaultdict(list))
            try:
                for run in self.nailgun.get_task_runs(deployment, self.node_ids, REWRITING_TASKS):
                    runs_by_node[run.node].append(run)
            except ConfigDBSyncError as error:
                self._stop_using_nailgun(error)
        return self._task_runs.get(deployment.id, {}).get(node_id, ())

    def _stop_using_nailgun(self, error: ConfigDBSyncError) -> None:
        _LOG.warning("cannot read Nailgun's history, so files that Fuel wrote may be reported as edited: %s", error)
        self.nailgun = None


def _was_running(run: TaskRun, moment: float) -> bool:
    if run.status == TaskStatus.SKIPPED or run.started_at is None or run.ended_at is None:
        return False
    return run.started_at - _REPORT_DELAY_SECONDS <= moment <= run.ended_at
