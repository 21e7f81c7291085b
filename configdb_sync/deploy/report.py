"""The outcome of a deployment, and the errors and exit code that follow from it (U34). This module does no I/O."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from configdb_sync.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.common.masking import Masker
from configdb_sync.deploy.noop import PropertyChange, extract_changes
from configdb_sync.deploy.planning import DeploymentPlan, DeploymentStep, NodeTask
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.nailgun.model import MASTER_UID
from configdb_sync.nailgun.transactions import FINAL_STATUSES, TaskRun, TaskStatus
from configdb_sync.overrides.derived_values import GLOBALS_TASK
from configdb_sync.sync.render.wording import format_node_ids
from configdb_sync.sync.report import Report

RETRY_HINT = "run `configdb-sync deploy` again"

_PUPPET_LOG = "/var/log/puppet.log"


class DeploymentFailedError(ConfigDBSyncError):
    """A task failed or did not run, so its keys are not deployed."""


@dataclass(frozen=True)
class TaskResult:
    """One task on one node, or on ``master``.

    After a noop run, ``out_of_sync`` counts the resources that Puppet would change (None if it sent no report), and
    ``changes`` lists those that it described, masked.
    """

    node: str
    task: str
    status: TaskStatus
    out_of_sync: int | None = None
    changes: tuple[PropertyChange, ...] = ()


@dataclass(frozen=True)
class TransactionResult:
    """A transaction of ``deploy``, finished or not.

    Attributes:
        status: Nailgun's: ``pending``, ``running``, ``ready`` or ``error``.
        message: Nailgun's explanation of an error, masked.
        is_resumed: An earlier call started it.
    """

    id: int
    status: str
    tasks: tuple[TaskResult, ...]
    message: str = ""
    is_noop: bool = False
    is_resumed: bool = False

    @property
    def is_running(self) -> bool:
        """Whether it has not ended yet."""
        return self.status not in FINAL_STATUSES

    def group_nodes(self, *statuses: TaskStatus) -> dict[str, list[str]]:
        """Return, by task, the nodes on which it has one of these statuses."""
        node_ids_by_task = defaultdict(list)
        for result in self.tasks:
            if result.status in statuses:
                node_ids_by_task[result.task].append(result.node)
        return dict(node_ids_by_task)

    def find_failures(self) -> Iterator[DeploymentFailedError]:
        """Yield why the finished transaction did not do its work, even if Nailgun calls it ``ready``."""
        failed_tasks = self.group_nodes(TaskStatus.ERROR)
        for task, node_ids in failed_tasks.items():
            location = "the master" if node_ids == [MASTER_UID] else format_node_ids(node_ids)
            yield DeploymentFailedError(
                f"the task {task} failed on {location} in transaction {self.id}",
                hint=f"see {_PUPPET_LOG} there, then {RETRY_HINT}",
            )
        if failed_tasks:
            return
        if self.status == "error":
            yield DeploymentFailedError(
                f"transaction {self.id} failed: {self.message or 'Nailgun gives no reason'}",
                hint=f"see the logs of Nailgun and Astute on the master, then {RETRY_HINT}",
            )
            return
        unfinished_tasks = self.group_nodes(TaskStatus.PENDING, TaskStatus.RUNNING, TaskStatus.MISSING)
        # Fuel skips a reader whose service is switched off. But no reader may run without `globals`.
        if node_ids := self.group_nodes(TaskStatus.SKIPPED).get(GLOBALS_TASK, []):
            unfinished_tasks.setdefault(GLOBALS_TASK, []).extend(node_ids)
        for task, node_ids in unfinished_tasks.items():
            yield DeploymentFailedError(
                f"transaction {self.id} ended without running the task {task} on {format_node_ids(node_ids)}",
                hint=f"check with `fuel node` that the node is online, then {RETRY_HINT}",
            )


def build_task_results(step: DeploymentStep, runs: Iterable[TaskRun], masker: Masker) -> tuple[TaskResult, ...]:
    """Return the result of each task of a step, and of any task that failed on the master, from the history."""
    runs_by_task = {NodeTask(run.node, run.task): run for run in runs}
    master_failures = [
        key for key, run in runs_by_task.items() if run.node == MASTER_UID and run.status == TaskStatus.ERROR
    ]
    return tuple(_build_task_result(key, runs_by_task.get(key), masker) for key in [*step.node_tasks, *master_failures])


def _build_task_result(node_task: NodeTask, run: TaskRun | None, masker: Masker) -> TaskResult:
    if run is None or run.status not in set(TaskStatus):
        return TaskResult(*node_task, TaskStatus.MISSING)
    if run.summary is None:
        return TaskResult(*node_task, TaskStatus(run.status))
    messages = [(line.source, line.message) for line in run.summary.messages]
    # A noop run reports a task as ready even if resources failed.
    status = TaskStatus.ERROR if run.summary.failed else TaskStatus(run.status)
    return TaskResult(*node_task, status, run.summary.out_of_sync, tuple(extract_changes(messages, masker)))


def mask_message(message: str, masker: Masker) -> str:
    """Return an error message from Nailgun, which may quote deployment data, with each secret word masked."""
    words = (str(masker.mask((), word)) for word in message.split())
    return str(masker.mask((), " ".join(words)))


@dataclass(frozen=True)
class DeploymentReport:
    """The outcome of ``deploy``.

    Attributes:
        plan: The last plan that was offered for confirmation, or the one without steps.
        syncs: The reports of its syncs, in order.
        errors: What stopped it.
        undeployed: The tasks that the selected keys still need although nothing failed, by node ID.
        is_declined: The plan was not confirmed.
    """

    plan: DeploymentPlan
    syncs: tuple[Report, ...] = ()
    transactions: tuple[TransactionResult, ...] = ()
    errors: tuple[ConfigDBSyncError, ...] = ()
    undeployed: Mapping[str, frozenset[str]] = field(default_factory=dict)
    is_declined: bool = False

    @property
    def problems(self) -> tuple[ConfigDBSyncError, ...]:
        """The distinct problems of the syncs, and then the ``errors``."""
        return (*{str(problem): problem for sync in self.syncs for problem in sync.problems}.values(), *self.errors)

    @property
    def dropped(self) -> list[NodeTask]:
        """The confirmed tasks that proved unnecessary, as when the history shows that Fuel always skips them."""
        if self.errors or self.is_declined:
            return []
        sent = {NodeTask(task.node, task.task) for transaction in self.transactions for task in transaction.tasks}
        return sorted(task for task in self.plan.node_tasks - sent if task.node not in self.plan.left_out)

    @property
    def exit_code(self) -> ExitCode:
        """``OK`` only if everything that was asked for has been done."""
        failure_codes = [*(sync.exit_code for sync in self.syncs if sync.problems), *map(get_exit_code, self.errors)]
        if failure_codes:
            return failure_codes[0]
        return ExitCode.PARTIAL if self.is_declined or self.undeployed or self.plan.left_out else ExitCode.OK
