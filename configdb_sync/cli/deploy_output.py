"""The JSON form of rollout plans and reports."""

from datetime import datetime
from itertools import starmap
from typing import Self

from msgspec import Struct

from configdb_sync.basics.common.jsonvalues import ABSENT, Json
from configdb_sync.basics.hiera.keys import KeyedOutput
from configdb_sync.core.deploy.plan import ManualEdit, PlannedValue, RolloutPlan, ValueKind
from configdb_sync.core.deploy.prepare.old_and_new_values import group_values
from configdb_sync.core.deploy.report import RolloutReport, TransactionResult
from configdb_sync.core.overrides.model.failures import FailedValue
from configdb_sync.core.sync.report.outputs import ProblemOutput


class ChangedKeyOutput(KeyedOutput, frozen=True):
    """A key that has changed on a node.

    ``readers`` lists the Fuel tasks that may read the key. It is null if the Puppet manifests are not available.
    """

    node: str
    key: list[str]
    removed: bool
    pending: bool
    readers: tuple[str, ...] | None


class ValueOutput(KeyedOutput, frozen=True):
    """The current and the planned value of a key or service option on a group of nodes. Secrets are masked.

    ``before_kind`` explains how to read the current value (``before``), and ``after_kind`` does the same for the
    planned value (``after``):

    * ``value``: the key is set to the given value.
    * ``default``: the option is not set in its configuration file, so the service's default is given.
    * ``absent``: the value is null because the key does not exist.
    * ``unknown``: the value is null because it could not be determined.
    * ``fuel``: the value is null because Fuel tasks will determine it.
    """

    key: list[str]
    nodes: list[str]
    before: Json
    before_kind: ValueKind
    after: Json
    after_kind: ValueKind

    @classmethod
    def from_value(cls, leaf: PlannedValue, node_ids: list[str]) -> Self:
        """Build the output for a value change that is the same on all the given nodes."""
        before, after = (None if shown.value is ABSENT else shown.value for shown in (leaf.before, leaf.after))
        return cls(list(leaf.key), node_ids, before, leaf.before.kind, after, leaf.after.kind)


class ManualEditOutput(KeyedOutput, frozen=True):
    """A manual edit of a Hiera file.

    ``before`` and ``after`` are display strings with secrets masked, or null if the key is absent.
    """

    key: list[str]
    node: str
    file: str
    before: str | None
    after: str | None
    discarded: bool

    @classmethod
    def from_edit(cls, node_id: str, edit: ManualEdit) -> Self:
        """Build the output for a manual edit on one node."""
        change = edit.change
        return cls(list(change.path), node_id, edit.file, change.before, change.after, edit.is_discarded)


class BatchOutput(Struct, frozen=True):
    """A group of nodes that are deployed together.

    A ``direct`` batch only writes service options. Any other batch runs all Fuel tasks on its nodes.
    """

    nodes: list[str]
    direct: bool


class FailedValueOutput(KeyedOutput, frozen=True):
    """A value that failed a rollout check. ``label`` contains the key and the masked value."""

    key: list[str]
    label: str
    nodes: list[str]
    reason: str
    time: datetime

    @classmethod
    def from_failure(cls, failure: FailedValue) -> Self:
        """Build the output for a recorded failure."""
        return cls(list(failure.key), failure.label, list(failure.node_ids), failure.reason, failure.time)


class RolloutPlanOutput(Struct, frozen=True):
    """The rollout plan, which describes the actions that ``deploy`` would take.

    These fields are keyed by node ID:

    * ``together``: why the node shares a batch with other members of its cluster.
    * ``needs_tasks``: why the node must run Fuel tasks, instead of only having its service options written.
    * ``left_out``: why the node cannot be fully deployed or synced.
    * ``restarts``: the daemons that will be restarted. Nodes that could not be queried are omitted.

    ``interruptions`` is the subset of ``warnings`` that describes effects that cloud users might notice.
    """

    environment: int
    noop: bool
    deployed_known: bool
    keys: list[ChangedKeyOutput]
    values: list[ValueOutput]
    edits: list[ManualEditOutput]
    batches: list[BatchOutput]
    restarts: dict[str, list[str]]
    together: dict[str, str]
    needs_tasks: dict[str, str]
    left_out: dict[str, str]
    postponed: list[str]
    retry: bool
    failed_values: list[FailedValueOutput]
    interruptions: list[str]
    warnings: list[str]
    errors: list[str]

    @classmethod
    def from_plan(cls, plan: RolloutPlan) -> Self:
        """Build the output for a rollout plan."""
        return cls(
            environment=plan.environment,
            noop=plan.is_noop,
            deployed_known=plan.is_deployed_known,
            keys=[
                ChangedKeyOutput(node_id, list(key.key), key.is_removed, key.is_pending, key.readers)
                for node_id, keys in plan.keys.items()
                for key in keys
            ],
            values=list(starmap(ValueOutput.from_value, group_values(plan))),
            edits=[
                ManualEditOutput.from_edit(node_id, edit) for node_id, edits in plan.edits.items() for edit in edits
            ],
            batches=[BatchOutput(batch.node_ids, batch.is_direct) for batch in plan.batches],
            restarts={node_id: list(daemons) for node_id, daemons in plan.restarts.items()},
            together=dict(plan.together_reasons),
            needs_tasks=dict(plan.task_reasons),
            left_out=dict(plan.left_out),
            postponed=list(plan.postponed_ids),
            retry=plan.is_retry,
            failed_values=list(map(FailedValueOutput.from_failure, plan.failures)),
            interruptions=list(plan.interruptions),
            warnings=[*plan.interruptions, *plan.warnings],
            errors=list(plan.errors),
        )


class RolloutReportOutput(Struct, frozen=True):
    """The result of ``deploy``.

    Each planned node appears in ``deployed``, ``rolled_back``, ``not_started`` or ``undeployed``. A node is in
    ``undeployed`` if its batch started but some of its keys were not deployed.

    ``unfinished_keys`` and ``failed_values`` list changes that stay held until a rollout succeeds. To deploy the
    ``unfinished_keys``, run ``deploy`` again. To deploy the ``failed_values``, you must also add ``--retry``.

    ``syncs`` contains the run IDs of the rollout's syncs.
    """

    exit_code: int
    declined: bool
    plan: RolloutPlanOutput
    syncs: list[str]
    transactions: list[TransactionResult]
    deployed: list[str]
    undeployed: dict[str, list[list[str]]]
    rolled_back: list[str]
    not_started: list[str]
    failed_values: list[FailedValueOutput]
    unfinished_keys: list[list[str]]
    notes: list[str]
    checked: list[str]
    not_checked: list[str]
    problems: list[ProblemOutput]
    way_back: str | None
    still_open: list[str]

    @classmethod
    def from_report(cls, report: RolloutReport) -> Self:
        """Build the output for a rollout report."""
        return cls(
            exit_code=int(report.exit_code),
            declined=report.is_declined,
            plan=RolloutPlanOutput.from_plan(report.plan),
            syncs=[sync.run_id for sync in report.syncs],
            transactions=list(report.transactions),
            deployed=list(report.deployed_ids),
            undeployed={node_id: list(map(list, keys)) for node_id, keys in report.undeployed.items()},
            rolled_back=list(report.rolled_back_ids),
            not_started=report.unstarted_ids,
            failed_values=list(map(FailedValueOutput.from_failure, report.stopped_values)),
            unfinished_keys=list(map(list, report.unfinished_keys)),
            notes=[*report.notes, *report.details],
            problems=list(map(ProblemOutput.from_error, report.problems)),
            checked=list(report.checked),
            not_checked=list(report.not_checked),
            way_back=report.way_back,
            still_open=list(report.still_open),
        )
