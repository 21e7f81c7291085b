"""Plans, reports, past runs and what is left of removed nodes, as JSON for programs, uncut (U14, U20)."""

from __future__ import annotations

import functools
from dataclasses import asdict
from typing import Any

from configdb_sync.common.jsonvalues import OUTPUT_VERSION
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.store.approvals import UnsafeChange
from configdb_sync.store.runs import StoredRun
from configdb_sync.sync.diff import change_json
from configdb_sync.sync.directory_documents import OverrideMove
from configdb_sync.sync.plan import DocumentChange, EnvironmentChange, NodePlan, Plan
from configdb_sync.sync.report import Report, get_plan_exit_code


def plan_json(plan: Plan) -> dict[str, Any]:
    """Return a plan as JSON values."""
    return {
        "version": OUTPUT_VERSION,
        "environment": plan.environment,
        "digest": plan.digest,
        "unsafe_digest": plan.unsafe_digest,
        "uploads": plan.uploads,
        "writes": plan.writes,
        "configdb": _environment(plan.environment_change),
        "nodes": [_node(node) for node in plan.nodes],
        "warnings": [warning.to_json() for warning in plan.warnings],
        "exit": int(get_plan_exit_code(plan)),
    }


def report_json(report: Report) -> dict[str, Any]:
    """Return a report as JSON values."""
    nodes = []
    for node in report.nodes:
        shown = _node(node.plan)
        shown["uploaded"], shown["written"] = list(node.uploaded_sources), list(node.written_sources)
        shown["moves"] = [_move(move) for move in node.applied_moves]
        shown["problems"] = [problem_json(problem) for problem in node.problems]
        nodes.append(shown)
    return {
        "version": OUTPUT_VERSION,
        "run": report.run_id,
        "environment": report.environment,
        "started": report.started_at.isoformat(timespec="seconds"),
        "stage": report.stage,
        "seconds": round(report.seconds, 3),
        "uploads": report.uploads,
        "writes": report.writes,
        "digest": report.plan_digest,
        "unsafe_digest": report.unsafe_digest,
        "configdb": _environment(report.environment_change),
        "nodes": nodes,
        "stopped": None if report.fatal_error is None else problem_json(report.fatal_error),
        "not_attempted": list(report.unattempted_nodes),
        "warnings": [warning.to_json() for warning in report.warnings],
        "exit": int(report.exit_code),
    }


def problem_json(problem: ConfigDBSyncError) -> dict[str, Any]:
    """Return an error's facts; ``kind`` is the name of its class."""
    return {
        "kind": type(problem).__name__.removesuffix("Error"),
        "what": problem.message,
        "hint": problem.hint,
        "node": problem.node,
        "data_source": problem.data_source,
        "file": problem.file,
        "phase": problem.phase,
        "request_id": problem.request_id,
    }


def _environment(change: EnvironmentChange) -> dict[str, Any]:
    return {
        "creates_environment": change.creates_environment,
        "component": change.component,
        "adds_data_sources": list(change.data_sources),
    }


def _node(node: NodePlan) -> dict[str, Any]:
    return {
        "node": node.node,
        "fqdn": node.fqdn,
        "documents": [_document(change) for change in node.changes],
        "unchanged": list(node.unchanged_sources),
        "undeclared": list(node.undeclared_files),
        "notes": list(node.notes),
        "problems": [problem_json(problem) for problem in node.problems],
        "unsafe": [_unsafe(change) for change in node.unsafe_changes],
        "warnings": [warning.to_json() for warning in node.warnings],
        "moves": [_move(move) for move in node.moves],
        "held": [
            {"directory": one.directory, "key": one.stem, "level": one.level_path, "why": one.reason}
            for one in node.stranded_overrides
        ],
    }


def _move(move: OverrideMove) -> dict[str, Any]:
    return {
        "directory": move.directory,
        "key": move.stem,
        "level": move.source_path,
        "data_source": move.data_source,
        "to_level": move.target_path,
        "keys": list(move.content),
        "left_out": list(move.omitted_keys),
    }


_shared_change_json = functools.lru_cache(maxsize=4096)(change_json)  # most changes are the same on all nodes


def _document(change: DocumentChange) -> dict[str, Any]:
    return {
        "data_source": change.data_source,
        "file": change.path,
        "first": change.is_first_upload,
        "uploads": change.uploads_values,
        "upload": [_shared_change_json(one) for one in change.value_changes],
        "write": change.file_action.value,
        "written": [_shared_change_json(one) for one in change.file_changes],
        "renders": change.updates_overrides,
    }


def _unsafe(change: UnsafeChange) -> dict[str, Any]:
    return {
        "data_source": change.data_source,
        "file": change.path,
        "removes": list(change.removed_keys),
        "of": change.total_keys,
    }


def run_json(run: StoredRun) -> dict[str, Any]:
    """Return a run as JSON values."""
    facts = {"run": run.id, **asdict(run)}
    del facts["id"]
    for name in ("started", "finished"):
        facts[name] = None if facts[name] is None else facts[name].isoformat(timespec="seconds")
    return facts
