"""The sync report, and the rules that derive an exit code from it."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime

from configdb_sync.basics.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.basics.common.optional_steps import Step
from configdb_sync.basics.common.truth import NoTruthValue
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.overrides.tracking.observations import NodeObservation
from configdb_sync.core.overrides.tracking.progress import DeploymentSummary
from configdb_sync.core.overrides.tracking.states import KeySources
from configdb_sync.core.sync.plan import DocumentChange, EnvironmentChange, FileAction, NodePlan, Plan
from configdb_sync.core.sync.read.fingerprint import NodeFingerprint
from configdb_sync.errors import (
    AccessError,
    BusyError,
    ConfigDBError,
    ConfigDBSyncError,
    DecisionRequiredError,
    EnvironmentMismatchError,
    OutOfTimeError,
    PlanChangedError,
    UnsafeError,
)
from configdb_sync.infrastructure.store.approvals import UnsafeChange, hash_unsafe_changes
from configdb_sync.infrastructure.store.runs import DONE, FAILED, RunNode


@dataclass(frozen=True)
class NodeReport:
    """The sync result for one node: the planned changes, and which of them were applied.

    Attributes:
        fingerprint: Allows the next sync to skip the node if nothing has changed. None if the node is not in sync.
        transferred_bytes: The total size of the uploaded values and the written files.
        observation: The node's currently or previously overridden keys. None if there are no such keys, or if the node
            was not examined.
        pending_keys: The overridden keys that are still pending after the sync, with their data sources.
        has_kept_changes: Whether the files contain local changes that the sync neither uploaded nor undid.
    """

    plan: NodePlan
    uploaded_sources: tuple[str, ...] = ()
    written_sources: tuple[str, ...] = ()
    problems: tuple[ConfigDBSyncError, ...] = ()
    fingerprint: NodeFingerprint | None = None
    transferred_bytes: int = 0
    observation: NodeObservation | None = None
    pending_keys: KeySources = frozenset()
    has_kept_changes: bool = False

    @property
    def failures(self) -> tuple[ConfigDBSyncError, ...]:
        """The node's problems that count as failures. If there are none, the node has every active override.

        A ``DecisionRequiredError`` is not a failure, because it only asks the operator to resolve a difference between
        a file and ConfigDB.
        """
        return tuple(problem for problem in self.problems if not isinstance(problem, DecisionRequiredError))

    @property
    def journal_entry(self) -> RunNode:
        """The summary of this node that is stored in the run history."""
        outcome = FAILED if self.failures else DONE
        return RunNode(
            self.plan.node, outcome, len(self.uploaded_sources), len(self.written_sources), len(self.failures)
        )

    @property
    def applied_changes(self) -> tuple[DocumentChange, ...]:
        """The plan's changes, reduced to what was actually uploaded and written."""
        failed_sources = {problem.data_source for problem in self.failures}
        has_node_failed = None in failed_sources  # A problem without a data source concerns the whole node.
        changes = []
        for change in self.plan.changes:
            was_uploaded = change.data_source in self.uploaded_sources
            was_written = change.data_source in self.written_sources
            has_failed = change.data_source in failed_sources or has_node_failed
            changes.append(
                replace(
                    change,
                    digests=change.digests if was_uploaded else replace(change.digests, values=change.digests.stored),
                    file_action=change.file_action if was_written else FileAction.NONE,
                    updates_overrides=change.updates_overrides and not has_failed,
                )
            )
        return tuple(changes)


@dataclass(frozen=True)
class Report(NoTruthValue):
    """The outcome of a sync.

    Attributes:
        environment_change: The environment and data sources that the sync created in ConfigDB.
        planned_change: The environment and data sources that the sync planned to create. If None, the plan was the same
            as ``environment_change``.
        fatal_error: The error that stopped the sync before all nodes were processed.
        unattempted_nodes: The IDs of the nodes that were not processed because of ``fatal_error``.
        missing_ids, removed_ids, default_source: See ``Plan``. A missing node is not treated as a failure, because it
            may have been removed.
        deployment: The deployment state of the overridden keys. Set after a ``post`` stage, and after a manual sync
            that changed overridden keys.
        internal_errors: The unexpected exceptions in optional steps, such as tracking, by step. They affect neither the
            files nor the exit code.
        is_outage: Whether the sync was meant for all nodes, but reached none.
    """

    _truth_hint = "`exit_code` against ExitCode.OK"

    run_id: str
    environment: int
    started_at: datetime
    seconds: float
    environment_change: EnvironmentChange
    nodes: tuple[NodeReport, ...]
    fatal_error: ConfigDBSyncError | None = None
    unattempted_nodes: tuple[str, ...] = ()
    stage: str | None = None
    planned_change: EnvironmentChange | None = None
    missing_ids: tuple[str, ...] = ()
    default_source: str | None = None
    deployment: DeploymentSummary | None = None
    removed_ids: frozenset[str] = frozenset()
    internal_errors: Mapping[Step, str] = field(default_factory=dict)
    is_outage: bool = False

    @property
    def changed_keys(self) -> set[tuple[str, KeyPath]]:
        """A ``(node ID, key)`` pair for each overridden key that the sync changed in a node's files."""
        return {
            (node.plan.node, entry.key)
            for node in self.nodes
            for entry in (node.observation.keys if node.observation else ())
            if entry.changed_sources
        }

    @property
    def uploads(self) -> int:
        """The number of uploaded documents."""
        return sum(len(node.uploaded_sources) for node in self.nodes)

    @property
    def writes(self) -> int:
        """The number of files that were written, created or removed."""
        return sum(len(node.written_sources) for node in self.nodes)

    @property
    def transferred_bytes(self) -> int:
        """The total size of the uploaded values and the written files."""
        return sum(node.transferred_bytes for node in self.nodes)

    @property
    def is_idle(self) -> bool:
        """Whether the run succeeded and had nothing to change."""
        return not (self.problems or self.environment_change or any(node.plan.has_changes for node in self.nodes))

    @property
    def problems(self) -> tuple[ConfigDBSyncError, ...]:
        """All errors. If there is a fatal error, it comes first."""
        fatal_errors = () if self.fatal_error is None else (self.fatal_error,)
        return (*fatal_errors, *(problem for node in self.nodes for problem in node.problems))

    @property
    def failures(self) -> tuple[ConfigDBSyncError, ...]:
        """All errors, except those that only ask the operator to resolve a difference between a file and ConfigDB."""
        return tuple(problem for problem in self.problems if not isinstance(problem, DecisionRequiredError))

    @property
    def totals(self) -> dict[str, int | str]:
        """The sync's statistics and plan digest, for storing in the run history."""
        return {
            "nodes": len(self.nodes),
            "uploads": self.uploads,
            "writes": self.writes,
            "problems": len({problem.cause_id for problem in self.problems}),
            "bytes": self.transferred_bytes,
            "digest": self.plan_digest,
        }

    @property
    def unsafe_changes(self) -> tuple[UnsafeChange, ...]:
        """The changes that were withheld as unsafe."""
        return tuple(change for node in self.nodes for change in node.plan.unsafe_changes)

    @property
    def unsafe_digest(self) -> str | None:
        """The digest to pass to ``approve`` to allow the withheld changes, or None if nothing was withheld."""
        return hash_unsafe_changes(self.unsafe_changes) if self.unsafe_changes else None

    @property
    def plan_digest(self) -> str:
        """The digest that ``plan`` would have printed for the same nodes immediately before this sync."""
        change = self.environment_change if self.planned_change is None else self.planned_change
        nodes = tuple(node.plan for node in self.nodes)
        return Plan(self.environment, change, nodes).digest

    @property
    def exit_code(self) -> ExitCode:
        """The exit code of the ``sync`` command.

        If the operator must choose between a file's value and ConfigDB's value, a manual sync exits with an error,
        because the operator is there to act on it. In a deployment stage, the pending choice does not affect this exit
        code. Likewise, only a manual sync fails if all nodes are offline.
        """
        if self.stage is not None:
            return self.outcome
        return self._get_exit_code(self.problems) or (ExitCode.NODES if self.is_outage else ExitCode.OK)

    @property
    def outcome(self) -> ExitCode:
        """The result that is stored in the run history and used for alerts.

        If the operator must resolve a difference between a file and ConfigDB, the sync is not treated as failed. The
        difference is reported as a finding instead.
        """
        return self._get_exit_code(self.failures)

    def _get_exit_code(self, problems: Sequence[ConfigDBSyncError]) -> ExitCode:
        if self.fatal_error is not None and not self.nodes:
            return get_exit_code(self.fatal_error)
        return get_run_exit_code(problems, successful_nodes=sum(not node.failures for node in self.nodes))


_EXIT_PRIORITY: tuple[tuple[type[ConfigDBSyncError], ExitCode], ...] = (
    (AccessError, ExitCode.ACCESS),
    (ConfigDBError, ExitCode.CONFIGDB),
    (BusyError, ExitCode.BUSY),
    (PlanChangedError, ExitCode.CHANGED),
    (OutOfTimeError, ExitCode.OUT_OF_TIME),
)
"""The errors that determine the exit code, most urgent first."""


def get_run_exit_code(problems: Sequence[ConfigDBSyncError], *, successful_nodes: int) -> ExitCode:
    """Return the exit code for a sync's errors. If there are several, ``_EXIT_PRIORITY`` sets their precedence."""
    if not problems:
        return ExitCode.OK
    for error_class, code in _EXIT_PRIORITY:
        if any(isinstance(problem, error_class) for problem in problems):
            return code
    if not successful_nodes and all(isinstance(problem, EnvironmentMismatchError) for problem in problems):
        return ExitCode.ENVIRONMENT
    if all(isinstance(problem, UnsafeError) for problem in problems):
        return ExitCode.UNSAFE
    return ExitCode.PARTIAL


def get_plan_exit_code(plan: Plan, *, report_drift: bool = False) -> ExitCode:
    """Return a plan's exit code. With ``report_drift``, a plan with changes and no problems returns ``DRIFT``."""
    successful_nodes = sum(not node.problems for node in plan.nodes)
    exit_code = get_run_exit_code(plan.problems, successful_nodes=successful_nodes)
    return ExitCode.DRIFT if exit_code is ExitCode.OK and report_drift and plan.has_changes else exit_code
