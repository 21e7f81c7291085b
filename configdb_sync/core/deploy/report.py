"""The result of a rollout, including its errors and exit code. This module performs no I/O."""

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from configdb_sync.basics.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.common.stages import STAGE_TASKS, Stage
from configdb_sync.basics.common.truth import NoTruthValue
from configdb_sync.basics.common.wording import format_count, format_node_ids
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.deploy.noop_changes import PropertyChange, extract_changes
from configdb_sync.core.deploy.plan import Batch, RolloutPlan
from configdb_sync.core.overrides.model.failures import FailedValue
from configdb_sync.core.overrides.model.holds import FAILURE_HINT
from configdb_sync.core.overrides.render.derived_values import GLOBALS_TASK
from configdb_sync.core.sync.report.outcome import Report
from configdb_sync.errors import ConfigDBSyncError, NodeError, UnsafeError
from configdb_sync.fuel.nailgun.model import MASTER_UID
from configdb_sync.fuel.nailgun.transactions import FINAL_STATUSES, TaskRun, TaskStatus

RETRY_HINT = "run `configdb-sync deploy` again"

_PUPPET_LOG = "/var/log/puppet.log"


@dataclass(eq=False)
class RolloutFailedError(ConfigDBSyncError):
    """A task failed or did not run, or its outcome could not be checked. The usual fix is to deploy again."""

    suggests_deploy: bool = field(default=True, kw_only=True)


class ServiceStoppedError(RolloutFailedError):
    """A service is unhealthy after a batch."""


class RollbackFailedError(ServiceStoppedError):
    """A service is still unhealthy after a rollback."""


class CheckFailedError(RolloutFailedError):
    """The ``--check`` command failed."""


class DegradedClusterError(UnsafeError):
    """A node was not deployed, because another member of its cluster is offline or unhealthy."""


def unwrap_results[T](results: Mapping[str, T | NodeError], action: str) -> dict[str, T]:
    """Return the results by node ID, or raise ``RolloutFailedError`` if any node failed.

    ``action`` describes the operation for the error message, for example "list the services".
    """
    values = {}
    for node_id, result in results.items():
        if isinstance(result, NodeError):
            raise build_node_error(node_id, action, result)
        values[node_id] = result
    return values


def build_node_error(node_id: str, action: str, cause: NodeError) -> RolloutFailedError:
    """Return the error for an action that has failed on a node."""
    return RolloutFailedError(
        f"cannot {action} on node {node_id}: {cause.message}", hint=f"check the node, then {RETRY_HINT}"
    )


@dataclass(frozen=True)
class TaskResult:
    """The result of one Fuel task on one node, or on ``master``.

    Attributes:
        out_of_sync: After a noop run, the number of resources that Puppet would change. None if Puppet sent no report.
        changes: After a noop run, the changes that Puppet described, with secrets masked.
    """

    node: str
    task: str
    status: TaskStatus
    out_of_sync: int | None = None
    changes: tuple[PropertyChange, ...] = ()


@dataclass(frozen=True)
class TransactionResult:
    """The state of a running or finished Nailgun transaction that ``deploy`` started.

    Attributes:
        status: The status in Nailgun: ``pending``, ``running``, ``ready`` or ``error``.
        tasks: The task results, excluding skipped tasks. Empty until the transaction has finished.
        message: Nailgun's error message, with secrets masked.
        progress: The progress in percent.
        is_resumed: Whether an earlier rollout started the transaction.
        is_stopped: Whether a user stopped the transaction in Fuel.
    """

    id: int
    status: str
    tasks: tuple[TaskResult, ...] = ()
    message: str = ""
    is_noop: bool = False
    progress: int = 0
    is_resumed: bool = False
    is_stopped: bool = False

    @property
    def is_running(self) -> bool:
        """Whether the transaction has not finished yet."""
        return self.status not in FINAL_STATUSES

    def group_nodes(self, *statuses: TaskStatus) -> dict[str, list[str]]:
        """Map each task name to the nodes on which the task has one of the given statuses."""
        return dict(group_pairs((result.task, result.node) for result in self.tasks if result.status in statuses))

    def find_failed_tasks(self, offline_ids: Collection[str] = ()) -> dict[str, str]:
        """Map the ID of each failed node to the name of a task that failed on it.

        Only failures that the deployed change may have caused are included. The master and offline nodes are therefore
        omitted, and the result is empty for a noop run or if a user stopped the transaction.
        """
        if self.is_stopped or self.is_noop:
            return {}
        failed = (result for result in self.tasks if result.status is TaskStatus.ERROR)
        return {result.node: result.task for result in failed if result.node not in {MASTER_UID, *offline_ids}}

    def find_failures(self, offline_ids: Collection[str] = ()) -> Iterator[RolloutFailedError]:
        """Yield the errors of a finished transaction.

        Nailgun can report success (``ready``) although some tasks never ran, so the task results are checked too. If a
        task failed, the tasks that were left unfinished as a result are not reported.

        ``offline_ids`` are the nodes that Nailgun currently lists as offline.
        """
        if self.is_stopped:
            yield RolloutFailedError(f"transaction {self.id} was stopped in Fuel", hint=f"to continue, {RETRY_HINT}")
            return
        failed_tasks = self.group_nodes(TaskStatus.ERROR)
        next_step = FAILURE_HINT if self.find_failed_tasks(offline_ids) else RETRY_HINT
        for task, node_ids in failed_tasks.items():
            yield RolloutFailedError(
                f"the task {task} failed on {_format_location(node_ids)} in transaction {self.id}; see {_PUPPET_LOG}"
                " there",
                hint=next_step,
            )
        if failed_tasks:
            return
        if self.status == "error":
            yield RolloutFailedError(
                f"transaction {self.id} failed: {self.message or 'Nailgun gives no reason'}",
                hint=f"see the logs of Nailgun and Astute on the master, then {RETRY_HINT}",
            )
            return
        yield from self._explain_unfinished_tasks(offline_ids)

    def _explain_unfinished_tasks(self, offline_ids: Collection[str]) -> Iterator[RolloutFailedError]:
        statuses = [TaskStatus.PENDING, TaskStatus.MISSING]
        if not self.is_noop:  # In noop mode, Astute never reports the end of a task that uploads or copies files.
            statuses.append(TaskStatus.RUNNING)
        unfinished = self.group_nodes(*statuses)
        affected_ids = {node_id for node_ids in unfinished.values() for node_id in node_ids}
        if lost_ids := sorted(affected_ids.intersection(offline_ids), key=natural_sort_key):
            yield RolloutFailedError(
                f"transaction {self.id} did not finish, because {format_node_ids(lost_ids)} went offline",
                hint=f"when `fuel node` shows it online, {RETRY_HINT}",
            )
        elif unfinished:
            (task, node_ids), *others = unfinished.items()
            suffix = f", and {format_count(len(others), 'other task')}" if others else ""
            yield RolloutFailedError(
                f"transaction {self.id} ended without running the task {task} on {_format_location(node_ids)}{suffix}",
                hint=f"Nailgun gives no reason; see /var/log/astute/astute.log on the master, then {RETRY_HINT}",
            )


def _format_location(node_ids: list[str]) -> str:
    return "the master" if node_ids == [MASTER_UID] else format_node_ids(node_ids)


def build_task_results(
    batch: Batch, runs: Iterable[TaskRun], masker: Masker, *, is_noop: bool
) -> tuple[TaskResult, ...]:
    """Build a batch's task results from Nailgun's history. A required task that did not run is ``missing``."""
    runs_by_task = {(run.node, run.task): run for run in runs}
    started = [key for key, run in runs_by_task.items() if run.status != TaskStatus.SKIPPED]
    started_ids = {node_id for node_id, _ in started}
    # Skipped tasks are normal, for example when a service is disabled. The tasks below are required, however, because
    # other tasks would not see the overrides without them. Nailgun silently drops offline nodes from a transaction, so
    # a node without any task run is reported too.
    required = [
        (node_id, GLOBALS_TASK)
        for node_id in batch.node_ids
        if (node_id, GLOBALS_TASK) in runs_by_task or node_id not in started_ids
    ]
    required += [] if is_noop else [(MASTER_UID, STAGE_TASKS[stage]) for stage in (Stage.PRE, Stage.MAIN)]
    for key in set(required).difference(started):
        runs_by_task.pop(key, None)
    node_tasks = dict.fromkeys([*started, *required])
    return tuple(_build_task_result(key, runs_by_task.get(key), masker) for key in node_tasks)


def _build_task_result(node_task: tuple[str, str], run: TaskRun | None, masker: Masker) -> TaskResult:
    if run is None or run.status not in set(TaskStatus):
        return TaskResult(*node_task, TaskStatus.MISSING)
    if run.summary is None:
        return TaskResult(*node_task, TaskStatus(run.status))
    messages = [(line.source, line.message) for line in run.summary.messages]
    # A noop run reports a task as ready even if resources failed.
    status = TaskStatus.ERROR if run.summary.failed else TaskStatus(run.status)
    return TaskResult(*node_task, status, run.summary.out_of_sync, tuple(extract_changes(messages, masker)))


def mask_message(message: str, masker: Masker) -> str:
    """Mask the secrets in a Nailgun error message, which may quote deployment data."""
    words = (str(masker.mask((), word)) for word in message.split())
    return str(masker.mask((), " ".join(words)))


@dataclass(frozen=True)
class RolloutReport(NoTruthValue):
    """The outcome of ``deploy``.

    Attributes:
        plan: The last plan that was offered for confirmation, or an empty plan if there was nothing to deploy.
        syncs: The sync reports, in order.
        errors: The errors that stopped the rollout.
        deployed_ids: The nodes on which all changes were deployed and no service went down.
        undeployed: The keys that remain undeployed although their batch started, by node ID, with secrets masked.
        notes: Messages that need the operator's attention.
        details: The actions taken on services, and the checks that were omitted on nodes that were not deployed.
        has_unchecked: Whether a check could not be performed on a deployed node.
        is_declined: Whether the operator declined the plan.
        checked: The checks that the nodes passed.
        not_checked: The checks that were omitted on the deployed nodes, and problems that no check covers.
        way_back: Instructions for reverting the change, if the rollout stopped partway.
        rolled_back_ids: The nodes whose service options were rolled back and that are as healthy as before.
        still_open: Messages about unresolved problems: an unfinished batch, or services that are still down after this
            rollout or an earlier one.
        has_open_batch: Whether a batch is unfinished, so that the next rollout must start with it.
        has_started: Whether any node was processed, even if only to finish an earlier rollout.
        failures: The values that failed in this rollout, including unsuccessful retries.
        unfinished_keys: The keys that are held because their rollout has not finished. The next ``deploy`` includes
            them without needing ``--retry``.
    """

    _truth_hint = "`exit_code` against ExitCode.OK"

    plan: RolloutPlan
    syncs: tuple[Report, ...] = ()
    transactions: tuple[TransactionResult, ...] = ()
    errors: tuple[ConfigDBSyncError, ...] = ()
    deployed_ids: tuple[str, ...] = ()
    undeployed: Mapping[str, tuple[KeyPath, ...]] = field(default_factory=dict)
    notes: tuple[str, ...] = ()
    details: tuple[str, ...] = ()
    has_unchecked: bool = False
    is_declined: bool = False
    checked: tuple[str, ...] = ()
    not_checked: tuple[str, ...] = ()
    way_back: str | None = None
    rolled_back_ids: tuple[str, ...] = ()
    has_started: bool = False
    has_open_batch: bool = False
    still_open: tuple[str, ...] = ()
    failures: tuple[FailedValue, ...] = ()
    unfinished_keys: tuple[KeyPath, ...] = ()

    @property
    def problems(self) -> tuple[ConfigDBSyncError, ...]:
        """The sync failures without duplicates, followed by ``errors``."""
        return (*{str(problem): problem for sync in self.syncs for problem in sync.failures}.values(), *self.errors)

    @property
    def stopped_values(self) -> list[FailedValue]:
        """The failed values that are currently held on any node, including failures from earlier rollouts."""
        earlier = () if self.plan.is_retry else self.plan.failures
        return list(dict.fromkeys([*earlier, *self.failures]))

    @property
    def unstarted_ids(self) -> list[str]:
        """The planned nodes whose batch has not begun."""
        started_ids = {*self.deployed_ids, *self.undeployed, *self.rolled_back_ids}
        return [] if self.plan.is_noop else [node_id for node_id in self.plan.keys if node_id not in started_ids]

    @property
    def exit_code(self) -> ExitCode:
        """The exit code, which is ``OK`` only if all requested work was completed."""
        failure_codes = [*(sync.outcome for sync in self.syncs if sync.failures), *map(get_exit_code, self.errors)]
        if failure_codes:
            return failure_codes[0]
        has_skipped_values = self.plan.failures and not self.plan.is_retry
        is_partial = self.is_declined or self.undeployed or self.plan.left_out or has_skipped_values
        return ExitCode.PARTIAL if is_partial else ExitCode.OK
