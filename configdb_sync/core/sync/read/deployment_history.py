"""Determine whether a Fuel task wrote a file that no stage has attributed to Fuel.

A deployment can be stopped or fail at any point, so the stage that expects a task's files may never run. Operators
also tend to edit files right after a failed deployment. Two kinds of evidence distinguish these changes:

- Nailgun's history shows when each node was being deployed. A file that was last modified then was written by a task.
- The sync history shows after which stage a deployment ended. This is less precise, but it needs neither Nailgun nor
  accurate clocks.
"""

import logging
import threading
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from functools import cached_property
from typing import TYPE_CHECKING

from configdb_sync.basics.common.clock import Clock
from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.layers import is_plugin_file
from configdb_sync.core.overrides.render.derived_values import GLOBALS
from configdb_sync.core.overrides.tracking.task_effects import REWRITING_TASKS
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.fuel.nailgun.transactions import TaskRun, TaskStatus, Transaction
from configdb_sync.fuel.nodes.node_files import NodeFile
from configdb_sync.infrastructure.store.runs import RUNNING, RunStore, StoredRun

if TYPE_CHECKING:
    from configdb_sync.fuel.nailgun.client import NailgunClient

_LOG = logging.getLogger(__name__)
_REPORT_DELAY_SECONDS = 60
"""How long Nailgun may take to record that a task has started. A short task has written its file by then."""


class Writer(Enum):
    """Who changed a file. ``TASK_AND_PERSON`` means that a task may have written it before someone edited it."""

    TASK = "task"
    PERSON = "person"
    TASK_AND_PERSON = "task and person"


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

    def find_writer(self, node_id: str, data_source: str, file: NodeFile | None, *, is_rewritten: bool) -> Writer:
        """Return who has changed a file since the node's last sync. Raises ``StateError``.

        Args:
            file: The changed file, or None if it was deleted.
            is_rewritten: Whether the file lacks the override marker, as it does after a task has regenerated it.
        """
        modified_at = None if file is None else file.modified_at
        with self._lock:
            if modified_at is not None and self._was_deploying(node_id, modified_at):
                return Writer.TASK
            stage_run = self._unfinished_stages.get(node_id) if is_rewritten else None
            if stage_run is None:
                return Writer.PERSON
            deployment = next((entry for entry in self._transactions if entry.id == stage_run.deployment), None)
            if not self._may_have_written(deployment, node_id, data_source, Stage(stage_run.stage)):
                return Writer.PERSON
            started_at = None if deployment is None else self._find_start(deployment, node_id)
            is_edited_later = modified_at is not None and started_at is not None and modified_at > started_at
            return Writer.TASK_AND_PERSON if is_edited_later else Writer.TASK

    def _was_deploying(self, node_id: str, moment: float) -> bool:
        """Return whether a deployment that included the node was running at a Unix time."""
        deployments = [entry for entry in self._transactions if entry.is_real_deployment]
        if deployments and not any(deployment.started_at for deployment in deployments):
            return self._was_running_tasks(deployments[-1], node_id, moment)
        return any(
            self._list_task_runs(deployment, node_id)
            for deployment in deployments
            if deployment.started_at is not None and deployment.started_at <= moment <= self._find_end(deployment)
        )

    def _was_running_tasks(self, deployment: Transaction, node_id: str, moment: float) -> bool:
        """Like ``_was_deploying``, for Fuel 9.0, which records the times of tasks but not those of transactions."""
        started_at = self._find_start(deployment, node_id)
        if started_at is None or moment < started_at:
            return False
        if deployment.is_running and deployment is self._transactions[-1]:
            return moment <= self.clock.now().timestamp()
        if any(moment <= (run.ended_at or 0) for run in self._list_task_runs(deployment, node_id)):
            return True
        # A node's complete history has hundreds of rows, so it is fetched last.
        return any(moment <= (run.ended_at or 0) for run in self._fetch_task_runs(deployment, [node_id], None))

    def _find_start(self, deployment: Transaction, node_id: str) -> float | None:
        """Return the Unix time from which a deployment may have run tasks on a node, or None if it is unknown."""
        runs = self._list_task_runs(deployment, node_id)
        task_starts = [run.started_at - _REPORT_DELAY_SECONDS for run in runs if run.started_at]
        return deployment.started_at or min(task_starts, default=None)

    def _find_end(self, deployment: Transaction) -> float:
        """Return the Unix time until which a deployment may have run tasks."""
        if deployment.ended_at is not None:
            return deployment.ended_at
        # Nailgun never updates a transaction that was hidden while it was running, for example by a stop.
        later_ends = [entry.ended_at for entry in self._transactions if entry.id > deployment.id and entry.ended_at]
        return min(later_ends, default=self.clock.now().timestamp() if deployment.is_running else 0.0)

    def _may_have_written(self, deployment: Transaction | None, node_id: str, data_source: str, stage: Stage) -> bool:
        """Return whether a deployment that ended after ``stage`` may have regenerated a file since that stage."""
        is_globals = data_source == GLOBALS and stage is Stage.PRE
        if not is_globals and not is_plugin_file(data_source):
            return False
        runs = () if deployment is None else self._list_task_runs(deployment, node_id)
        if deployment is None or self.nailgun is None:
            return True
        started_tasks = {run.task for run in runs if run.status not in {TaskStatus.PENDING, TaskStatus.SKIPPED}}
        return GLOBALS in started_tasks if is_globals else bool(runs)

    @cached_property
    def _unfinished_stages(self) -> Mapping[str, StoredRun]:
        """The last stage of an unfinished deployment, for each node that has not been synced since that stage."""
        stage_runs: list[StoredRun] = []
        for run in self.runs.list_stages(self.environment_id):
            if run.outcome == RUNNING:
                continue
            if run.stage == Stage.POST.value:
                stage_runs.clear()
            elif stage_runs or run.stage == Stage.PRE.value:  # A `main` stage without a `pre` stage was run manually.
                stage_runs.append(run)
        if not stage_runs:
            return {}
        last_stages = {node_id: run for run in stage_runs for node_id in self.runs.get_node_outcomes(run.id)}
        last_syncs = self.runs.get_last_sync_numbers(self.environment_id, stage_runs[-1].source)
        return {node_id: run for node_id, run in last_stages.items() if last_syncs.get(node_id, 0) <= run.number}

    @cached_property
    def _transactions(self) -> Sequence[Transaction]:
        try:
            return () if self.nailgun is None else self.nailgun.list_transactions(self.environment_id)
        except ConfigDBSyncError as error:
            self._stop_using_nailgun(error)
            return ()

    def _list_task_runs(self, deployment: Transaction, node_id: str) -> Sequence[TaskRun]:
        """Return a node's file-writing tasks, even if they were skipped. A node outside the deployment has none."""
        if deployment.id not in self._task_runs:
            # A deployment changes the files of many nodes, and one request covers 50 of them.
            runs = self._fetch_task_runs(deployment, self.node_ids, REWRITING_TASKS)
            self._task_runs[deployment.id] = group_pairs((run.node, run) for run in runs)
        return self._task_runs[deployment.id][node_id]

    def _fetch_task_runs(
        self, deployment: Transaction, node_ids: Sequence[str], tasks: Sequence[str] | None
    ) -> Sequence[TaskRun]:
        try:
            return () if self.nailgun is None else self.nailgun.get_task_runs(deployment, node_ids, tasks)
        except ConfigDBSyncError as error:
            self._stop_using_nailgun(error)
            return ()

    def _stop_using_nailgun(self, error: ConfigDBSyncError) -> None:
        _LOG.warning("cannot read Nailgun's history, so files that Fuel wrote may be reported as edited: %s", error)
        self.nailgun = None
