"""Determine whether the plugin's stages actually ran during a Fuel deployment.

Nailgun's history is not reliable for this purpose. Astute, Fuel's task executor, treats the next Puppet run that
finishes on the master as the result of the stage, even if that run is unrelated. It can therefore report success for a
stage that never started or was killed. To prove that it ran, each stage stores the deployment ID in the sync history.
"""

import itertools
from collections.abc import Collection, Sequence
from dataclasses import dataclass

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.basics.common.stages import STAGE_TASKS, Stage
from configdb_sync.core.overrides.render.derived_values import GLOBALS_TASK
from configdb_sync.fuel.nailgun.model import MASTER_UID
from configdb_sync.fuel.nailgun.transactions import TaskStatus, Transaction
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.runs import DIED, INTERRUPTED, RunStore
lazy from configdb_sync.fuel.nailgun.client import NailgunClient

_MAX_EXAMINED_DEPLOYMENTS = 3
"""The number of recent deployments to search for one that included the stages.

Deployments of manually selected tasks have no stages. Searching further back would slow down every status query.
"""


@dataclass(frozen=True)
class StageRuns:
    """The stages that have run in an environment, as ``(stage, Fuel deployment ID)`` pairs, oldest first."""

    runs: Sequence[tuple[Stage, int | None]]

    @classmethod
    def load(cls, database: Database, environment_id: int) -> StageRuns:
        """Read the stored runs. Raises ``StateError``."""
        runs = RunStore(database, SystemClock()).list_stages(environment_id)
        return cls([(Stage(str(run.stage)), run.deployment) for run in runs if run.outcome not in {DIED, INTERRUPTED}])

    def list_absent(self, deployment_id: int) -> list[Stage]:
        """Return the stages that are known not to have run in a deployment.

        The result is empty if this master has no record of any earlier deployment. Missing records then prove nothing,
        because they might have been deleted, or the stages might run on another master.

        A stage that could not query Nailgun is recorded without a deployment ID. It is attributed to this deployment if
        its record comes after those of earlier deployments and before those of later deployments.
        """
        earlier = [index for index, (_, run_id) in enumerate(self.runs) if run_id and run_id < deployment_id]
        if not earlier:
            return []
        candidates = itertools.takewhile(lambda run: (run[1] or 0) <= deployment_id, self.runs[earlier[-1] + 1 :])
        present = {stage for stage, run_id in candidates if run_id in {None, deployment_id}}
        return [stage for stage in Stage if stage not in present]

    def find_erased(self, nailgun: NailgunClient, transactions: Sequence[Transaction], node_ids: set[str]) -> set[str]:
        """Return which of the nodes a reset has erased since the last stage, unless ``globals`` has run there again."""
        _, deployment_id = self.runs[-1] if self.runs else (None, None)
        reset_id = max((entry.id for entry in transactions if entry.is_reset), default=0)
        if not deployment_id or reset_id <= deployment_id:
            return set()
        # While the plugin is disabled, a deployment writes the files without a stage.
        deployments = (entry for entry in transactions if entry.id > reset_id and entry.is_real_deployment)
        runs = (run for entry in deployments for run in nailgun.get_task_runs(entry, node_ids, [GLOBALS_TASK]))
        return node_ids - {run.node for run in runs if run.status == TaskStatus.READY}

    def find_missed(
        self, nailgun: NailgunClient, transactions: Sequence[Transaction]
    ) -> tuple[int, list[Stage]] | None:
        """Find the stages that Fuel marked as successful although they did not finish.

        Only the latest deployment that included the plugin's stages is checked.

        Returns:
            The deployment ID and the stages that did not finish, or None if there are no such stages.
        """
        deployments = [transaction for transaction in transactions if transaction.is_real_deployment]
        for deployment in reversed(deployments[-_MAX_EXAMINED_DEPLOYMENTS:]):
            absent = self.list_absent(deployment.id)
            if not absent:
                return None
            ready = _fetch_ready_stages(nailgun, deployment)
            if missed := [stage for stage in absent if stage in ready]:
                return deployment.id, missed
            if Stage.MAIN in ready:
                return None
        return None


def _fetch_ready_stages(nailgun: NailgunClient, deployment: Transaction) -> Collection[Stage]:
    runs = nailgun.get_task_runs(deployment, [MASTER_UID], list(STAGE_TASKS.values()))
    ready_tasks = {run.task for run in runs if run.node == MASTER_UID and run.status == TaskStatus.READY}
    return {stage for stage, task in STAGE_TASKS.items() if task in ready_tasks}


def describe_missed_stages(deployment_id: int, stages: Sequence[Stage]) -> str:
    """Return the finding or error message for stages that Fuel marked as successful although they did not finish."""
    subject = f"the {' and '.join(stage.value for stage in stages)} stage{'s' if stages[1:] else ''}"
    return (
        f"Fuel reports success for {subject} of transaction {deployment_id}, but no matching sync has finished,"
        " so Fuel tasks may have read files without the overrides"
    )
