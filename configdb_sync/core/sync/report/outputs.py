"""The JSON form of plans and reports. Unlike the text form, it includes every node and change."""

import functools
from dataclasses import replace
from typing import Any, Self

import msgspec
from msgspec import UNSET, Struct, UnsetType

from configdb_sync.basics.common.hints import add_environment_to_fields
from configdb_sync.basics.hiera.keys import KeyedOutput
from configdb_sync.core.overrides.model.rules import Provenance
from configdb_sync.core.overrides.report.warnings import OverrideWarning
from configdb_sync.core.sync.diff import LeafChange
from configdb_sync.core.sync.plan import DocumentChange, EnvironmentChange, FileAction, NodePlan, Plan
from configdb_sync.core.sync.report.outcome import NodeReport, Report, get_plan_exit_code
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.infrastructure.store.approvals import UnsafeChange


class ProblemOutput(Struct, frozen=True):
    """An error. ``kind`` is the name of its class without the ``Error`` suffix."""

    kind: str
    message: str
    hint: str | None
    node: str | None
    data_source: str | None
    file: str | None
    phase: str | None
    request_id: str | None
    cause: str | None = None
    """What the error has in common with the same error elsewhere, if the message names its location."""

    @classmethod
    def from_error(cls, error: ConfigDBSyncError) -> Self:
        """Convert an error."""
        fields = {name: getattr(error, name) for name in cls.__struct_fields__ if name != "kind"}
        return cls(kind=error.get_kind(), **fields)


class RunWarningOutput(Struct, frozen=True):
    """A warning about an override."""

    kind: str
    key: list[str]
    message: str


class LeafChangeOutput(KeyedOutput, frozen=True):
    """A changed key. ``before`` and ``after`` are masked, truncated strings, or null if the key is absent.

    ``override`` describes the rule that causes the change, if any.
    """

    key: list[str]
    before: str | None
    after: str | None
    override: Provenance | UnsetType = UNSET


class DocumentChangeOutput(Struct, frozen=True):
    """The changes for one data source on one node.

    The sync uploads ``value_changes`` to ConfigDB and writes ``file_changes`` to the file. ``node_changes`` lists the
    edits that were made on the node.
    """

    data_source: str
    file: str
    is_first_upload: bool
    uploads_values: bool
    value_changes: list[LeafChangeOutput]
    file_action: FileAction
    file_changes: list[LeafChangeOutput]
    updates_overrides: bool
    node_changes: list[LeafChangeOutput]


class UnsafeChangeOutput(Struct, frozen=True):
    """A change that is withheld because it removes too many keys."""

    data_source: str
    file: str
    removed_keys: list[str]
    total_keys: int


class NodePlanOutput(Struct, frozen=True):
    """The plan for one node."""

    node: str
    fqdn: str | None
    documents: list[DocumentChangeOutput]
    unchanged_sources: list[str]
    undeclared_files: list[str]
    notes: list[str]
    problems: list[ProblemOutput]
    unsafe_changes: list[UnsafeChangeOutput]
    warnings: list[RunWarningOutput]


class NodeReportOutput(NodePlanOutput, frozen=True):
    """The sync result for one node. ``documents`` lists the planned changes, even if they were not applied."""

    uploaded_sources: list[str]
    written_sources: list[str]


class PlanOutput(Struct, frozen=True):
    """The changes that a sync would make."""

    environment: int
    digest: str
    unsafe_digest: str | None
    uploads: int
    writes: int
    environment_change: EnvironmentChange
    nodes: list[NodePlanOutput]
    missing_nodes: list[str]
    warnings: list[RunWarningOutput]
    exit_code: int

    @classmethod
    def from_plan(cls, plan: Plan) -> Self:
        """Convert a plan."""
        return cls(
            environment=plan.environment,
            digest=plan.digest,
            unsafe_digest=plan.unsafe_digest,
            uploads=plan.uploads,
            writes=plan.writes,
            environment_change=plan.environment_change,
            nodes=[_convert_node_plan(node) for node in plan.nodes],
            missing_nodes=list(plan.missing_ids),
            warnings=[_convert_warning(warning) for warning in plan.warnings],
            exit_code=int(get_plan_exit_code(plan)),
        )


class ReportOutput(Struct, frozen=True):
    """The result of a sync. ``started_at`` is in ISO 8601 format."""

    run: str
    environment: int
    started_at: str
    stage: str | None
    duration_seconds: float
    uploads: int
    writes: int
    digest: str
    unsafe_digest: str | None
    environment_change: EnvironmentChange
    nodes: list[NodeReportOutput]
    fatal_error: ProblemOutput | None
    unattempted_nodes: list[str]
    exit_code: int
    missing_nodes: tuple[str, ...] = ()

    @classmethod
    def from_report(cls, report: Report) -> Self:
        """Convert a report."""
        return cls(
            run=report.run_id,
            environment=report.environment,
            started_at=report.started_at.isoformat(timespec="seconds"),
            stage=report.stage,
            duration_seconds=round(report.seconds, 3),
            uploads=report.uploads,
            writes=report.writes,
            digest=report.plan_digest,
            unsafe_digest=report.unsafe_digest,
            environment_change=report.environment_change,
            nodes=[_convert_node_report(node) for node in report.nodes],
            fatal_error=None if report.fatal_error is None else ProblemOutput.from_error(report.fatal_error),
            unattempted_nodes=list(report.unattempted_nodes),
            exit_code=int(report.exit_code),
            missing_nodes=report.missing_ids,
        )

    @classmethod
    def from_stored(cls, fields: Any, environment_id: int) -> Self | None:
        """Parse the ``json`` member of a stored report, and add ``--env`` to the commands in its hints.

        Returns None if the stored data does not match the current schema.
        """
        try:
            return msgspec.convert(add_environment_to_fields(fields, environment_id), cls)
        except msgspec.ValidationError:
            return None


@functools.lru_cache(maxsize=4096)  # Most changes are the same on all nodes, so sharing them saves memory.
def convert_leaf_change(change: LeafChange) -> LeafChangeOutput:
    """Return the JSON form of a changed key."""
    return LeafChangeOutput(list(change.path), change.before, change.after, change.provenance or UNSET)


def _convert_node_plan(plan: NodePlan) -> NodePlanOutput:
    return NodePlanOutput(
        node=plan.node,
        fqdn=plan.fqdn,
        documents=[_convert_document_change(change) for change in plan.changes],
        unchanged_sources=list(plan.unchanged_sources),
        undeclared_files=list(plan.undeclared_files),
        notes=list(plan.notes),
        problems=[ProblemOutput.from_error(error) for error in plan.problems],
        unsafe_changes=[_convert_unsafe_change(change) for change in plan.unsafe_changes],
        warnings=[_convert_warning(warning) for warning in plan.warnings],
    )


def _convert_node_report(report: NodeReport) -> NodeReportOutput:
    plan = replace(report.plan, problems=report.problems)
    return NodeReportOutput(
        **msgspec.structs.asdict(_convert_node_plan(plan)),
        uploaded_sources=list(report.uploaded_sources),
        written_sources=list(report.written_sources),
    )


def _convert_document_change(change: DocumentChange) -> DocumentChangeOutput:
    return DocumentChangeOutput(
        data_source=change.data_source,
        file=change.path,
        is_first_upload=change.is_first_upload,
        uploads_values=change.uploads_values,
        value_changes=[convert_leaf_change(leaf) for leaf in change.value_changes],
        file_action=change.file_action,
        file_changes=[convert_leaf_change(leaf) for leaf in change.file_changes],
        updates_overrides=change.updates_overrides,
        node_changes=[convert_leaf_change(leaf) for leaf in change.node_changes],
    )


def _convert_unsafe_change(change: UnsafeChange) -> UnsafeChangeOutput:
    return UnsafeChangeOutput(change.data_source, change.path, list(change.removed_keys), change.total_keys)


def _convert_warning(warning: OverrideWarning) -> RunWarningOutput:
    return RunWarningOutput(warning.kind.value, list(warning.key), warning.message)
