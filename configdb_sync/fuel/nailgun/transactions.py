"""Nailgun's deployment tasks, transactions and task history, and the parsers for their JSON.

A transaction is a Nailgun job, such as a deployment. A deployment can consist of a parent transaction and a child
transaction that runs the tasks.

Responses are untrusted. As in the ``model`` module, the parsers raise ``ValueError`` without quoting the invalid value.
"""

import itertools
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from enum import StrEnum

import msgspec

from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.common.wording import sanitize_line
from configdb_sync.fuel.nailgun import model
from configdb_sync.fuel.nailgun.model import MASTER_UID, UID_PATTERN, Id, Name, check_printable
from configdb_sync.infrastructure.http.json_bodies import convert_body

PARENT_NAME = "deploy"
_DRY_RUN_NAME = "dry_run_deployment"
FINAL_STATUSES = frozenset({"ready", "error"})
"""The statuses of a transaction that has ended."""
_MAX_MESSAGE_LENGTH = 1000


class TaskStatus(StrEnum):
    """The status of a task on a node. ``missing`` means that the task is not in the transaction's history."""

    PENDING = "pending"
    RUNNING = "running"
    READY = "ready"
    ERROR = "error"
    SKIPPED = "skipped"
    MISSING = "missing"


@dataclass(frozen=True)
class TaskDefinition:
    """A task of an environment's deployment graph, from the release or from an enabled plugin.

    ``roles``, ``groups`` and ``tags`` select nodes by name or ``/pattern/``, and are None if the task lacks the field.
    ``tasks`` lists the members of a task of type ``group``. ``condition`` is the YAQL expression, if there is one.

    ``predecessors`` and ``successors`` are the names or ``/patterns/`` of the tasks that run before and after this one,
    on any node. ``has_computed_order`` is true if Nailgun adds further relations when it starts a deployment.
    """

    id: str
    type: str
    roles: tuple[str, ...] | None = None
    groups: tuple[str, ...] | None = None
    tags: tuple[str, ...] | None = None
    tasks: tuple[str, ...] = ()
    condition: str | None = None
    predecessors: tuple[str, ...] = ()
    successors: tuple[str, ...] = ()
    has_computed_order: bool = False
    parameters: Mapping[str, Json] = field(default_factory=dict, repr=False)


@dataclass(frozen=True)
class Transaction:
    """A Nailgun job, such as a deployment. Later transactions have higher IDs.

    Attributes:
        status: ``pending``, ``running``, ``ready`` or ``error``. ``ready`` does not prove that any task ran.
        is_dry_run: Whether this is a dry run or a noop run, in which tasks become ``ready`` without changing anything.
        message: Nailgun's message as one printable line. It may quote deployment data, so mask it before displaying it.
        started_at, ended_at: Unix times from the master's clock, or None. Fuel 9.0 does not record them.
    """

    id: int
    env: int | None
    name: str
    status: str
    is_dry_run: bool = False
    message: str = field(default="", repr=False)
    started_at: float | None = None
    ended_at: float | None = None

    def was_running_at(self, moment: float) -> bool:
        """Return whether the transaction's timestamps show that it was running at the given Unix time."""
        if self.started_at is None or moment < self.started_at:
            return False
        return self.is_running or (self.ended_at is not None and moment <= self.ended_at)

    @property
    def is_running(self) -> bool:
        """Whether the transaction is pending or running."""
        return self.status not in FINAL_STATUSES

    @property
    def has_succeeded(self) -> bool:
        """Whether the transaction finished without an error."""
        return self.status == "ready"

    @property
    def has_history(self) -> bool:
        """Whether the transaction runs deployment tasks, and therefore has a task history.

        This is false for parent transactions, network checks and provisioning.
        """
        return self.name in {"deployment", _DRY_RUN_NAME}

    @property
    def is_reset(self) -> bool:
        """Whether the transaction is Reset Environment, which erases all nodes and deletes the earlier transactions."""
        return self.name == "reset_environment"

    @property
    def is_real_deployment(self) -> bool:
        """Whether the transaction runs deployment tasks and is not a dry run."""
        return self.has_history and not self.is_dry_run


@dataclass(frozen=True)
class PuppetMessage:
    """A line of Puppet's report. Both fields may contain secrets and control characters."""

    source: str = field(default="", repr=False)
    message: str = field(default="", repr=False)


@dataclass(frozen=True)
class TaskSummary:
    """The Puppet report for one task: its messages, and the numbers of out-of-sync and failed resources."""

    out_of_sync: int = 0
    failed: int = 0
    messages: tuple[PuppetMessage, ...] = ()


@dataclass(frozen=True)
class TaskRun:
    """One task on one node in a transaction's history.

    Attributes:
        node: A node ID, or ``master``.
        status: ``pending``, ``running``, ``ready``, ``error`` or ``skipped``. After a failure, the tasks that were not
            reached stay ``pending``.
        summary: The Puppet report, if it was requested and the node sent it. Always None in Fuel 9.0.
        started_at, ended_at: The Unix times at which Nailgun learned of the task's start and end, or None.
    """

    node: str
    task: str
    status: str
    summary: TaskSummary | None = None
    started_at: float | None = field(default=None, compare=False)
    ended_at: float | None = field(default=None, compare=False)


def find_child(parent: Transaction, transactions: Iterable[Transaction]) -> Transaction | None:
    """Return the child transaction that runs the tasks of ``parent``, or None.

    ``transactions`` must contain all of the environment's transactions, oldest first. The child is the first deployment
    after the parent. No other deployment can come between them, because Nailgun creates both while it holds the
    environment's lock.

    Matching on the child's parent ID would be unreliable. Only ``/api/tasks`` reports that ID, and this endpoint hides
    a transaction as soon as the next one starts.
    """
    later_transactions = (other for other in transactions if other.id > parent.id)
    candidates = itertools.takewhile(lambda other: other.name != PARENT_NAME, later_transactions)
    return next((candidate for candidate in candidates if candidate.has_history), None)


def was_stopped(transaction_id: int, transactions: Iterable[Transaction]) -> bool:
    """Return whether a user stopped a deployment.

    Nailgun marks a stopped deployment as ``ready``. The stop can be detected only from the ``stop_deployment``
    transaction that follows it.

    Args:
        transaction_id: The ID of the deployment. If the deployment has a child transaction, pass the child's ID.
        transactions: All of the environment's transactions, oldest first.
    """
    later = (other for other in transactions if other.id > transaction_id)
    before_next = itertools.takewhile(lambda other: other.name != PARENT_NAME and not other.has_history, later)
    return any(other.name == "stop_deployment" for other in before_next)


class _TaskBody(msgspec.Struct):
    id: str
    type: Name
    # Task files use "role". Nailgun returns both "role" and "roles".
    role: Json = None
    roles: Json = None
    groups: Json = None
    tags: Json = None
    tasks: Json = None
    condition: Json = None
    version: Json = None
    requires: Json = None
    required_for: Json = None
    cross_depends: Json = msgspec.field(default=None, name="cross-depends")
    cross_depended_by: Json = msgspec.field(default=None, name="cross-depended-by")
    parameters: dict[str, Json] | None = None

    def __post_init__(self) -> None:
        check_printable(type=self.type)


class _TransactionBody(msgspec.Struct):
    id: Id
    cluster: int | None
    name: Name
    status: Name
    dry_run: bool | None = None
    message: str | None = None
    time_start: datetime | None = None
    time_end: datetime | None = None

    def __post_init__(self) -> None:
        check_printable(name=self.name, status=self.status)


class _RunBody(msgspec.Struct):
    task_name: str
    node_id: str | None
    status: Name
    summary: Json = None
    time_start: datetime | None = None
    time_end: datetime | None = None

    def __post_init__(self) -> None:
        check_printable(status=self.status)


class _ResourceCounts(msgspec.Struct):
    out_of_sync: int = 0
    failed: int = 0


class _SummaryBody(msgspec.Struct):
    resources: _ResourceCounts
    raw_report: tuple[PuppetMessage, ...] | None = None


def parse_deployment_tasks(body: Json) -> tuple[TaskDefinition, ...]:
    """Parse the response to ``GET /api/clusters/ID/deployment_tasks``, or the content of a task file."""
    return tuple(
        TaskDefinition(
            id=task.id,
            type=task.type,
            roles=model.parse_names(task.role if task.roles is None else task.roles),
            groups=model.parse_names(task.groups),
            tags=model.parse_names(task.tags),
            tasks=model.parse_names(task.tasks) or (),
            condition=_get_expression(task.condition),
            predecessors=tuple(filter(None, _iter_related_names(task.requires, task.cross_depends))),
            successors=tuple(filter(None, _iter_related_names(task.required_for, task.cross_depended_by))),
            has_computed_order=_has_computed_order(task),
            parameters=task.parameters or {},
        )
        for task in convert_body(body, list[_TaskBody], "the task list")
    )


def _iter_related_names(*relation_lists: Json) -> Iterator[str | None]:
    """Yield the task name of each relation, or None if it is computed, for example by a YAQL expression."""
    for relations in filter(None, relation_lists):
        for relation in relations if isinstance(relations, list) else [relations]:
            name = relation.get("name") if isinstance(relation, dict) else relation
            yield name if isinstance(name, str) else None


def _has_computed_order(task: _TaskBody) -> bool:
    # Nailgun makes a task in the format of Fuel 7 wait for the roles that are deployed before the task's own roles.
    is_legacy = task.type not in {"stage", "skipped"} and str(task.version).startswith(("0.", "1."))
    return is_legacy or None in _iter_related_names(task.requires, task.cross_depends)


def _get_expression(condition: Json) -> str | None:
    expression = condition.get("yaql_exp") if isinstance(condition, dict) else None
    return expression if isinstance(expression, str) else None


def parse_transaction(body: Json) -> Transaction:
    """Parse a transaction, which older parts of the API call a task."""
    transaction = convert_body(body, _TransactionBody, "the transaction")
    message = " ".join((transaction.message or "").split())[:_MAX_MESSAGE_LENGTH]
    return Transaction(
        id=transaction.id,
        env=transaction.cluster,
        name=transaction.name,
        status=transaction.status,
        is_dry_run=bool(transaction.dry_run) or transaction.name == _DRY_RUN_NAME,
        message=sanitize_line(message),
        started_at=_convert_time(transaction.time_start),
        ended_at=_convert_time(transaction.time_end),
    )


def parse_transactions(body: Json, env: int) -> tuple[Transaction, ...]:
    """Parse a list of transactions and sort it by ID. All of them must belong to the environment ``env``."""
    transactions = [parse_transaction(entry) for entry in convert_body(body, list[Json], "the transaction list")]
    if any(transaction.env != env for transaction in transactions):
        raise ValueError(f"the transaction list includes a transaction that is not in environment {env}")
    return tuple(sorted(transactions, key=lambda transaction: transaction.id))


def parse_task_runs(body: Json) -> tuple[TaskRun, ...]:
    """Parse a deployment history, omitting rows that do not belong to a node, such as synchronization points."""
    return tuple(
        TaskRun(
            node=row.node_id,
            task=row.task_name,
            status=row.status,
            summary=_parse_summary(row.summary),
            started_at=_convert_time(row.time_start),
            ended_at=_convert_time(row.time_end),
        )
        for row in convert_body(body, list[_RunBody], "the deployment history")
        if row.node_id is not None and (row.node_id == MASTER_UID or UID_PATTERN.fullmatch(row.node_id))
    )


def _parse_summary(body: Json) -> TaskSummary | None:
    """Parse a Puppet report, or return None if it is invalid. Nailgun stores reports without validating them."""
    try:
        summary = convert_body(body, _SummaryBody, "the summary")
    except ValueError:
        return None
    return TaskSummary(summary.resources.out_of_sync, summary.resources.failed, summary.raw_report or ())


def get_next_id(transactions: Sequence[Transaction]) -> int:
    """Return the lowest ID that a new transaction can get."""
    return max((transaction.id for transaction in transactions), default=0) + 1


def find_running_id(transactions: Sequence[Transaction]) -> int:
    """Return the ID of the transaction that is currently running tasks, or 0 if there is none."""
    running = [entry.id for entry in transactions if entry.has_history and entry.is_running]
    # Prefer the status "running", because queued deployment graphs are "pending". Fall back to the first pending
    # transaction, because Fuel 9.0 may also report the active transaction as "pending".
    started = [entry.id for entry in transactions if entry.id in running and entry.status == "running"]
    return started[-1] if started else next(iter(running), 0)


def _convert_time(time: datetime | None) -> float | None:
    """Convert a Nailgun timestamp to Unix time. Nailgun uses UTC but omits the time zone."""
    return None if time is None else time.replace(tzinfo=time.tzinfo or UTC).timestamp()
