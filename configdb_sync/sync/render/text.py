"""Plans, reports, past runs and what is left of removed nodes, as text for people (U14, U17, U20).

Short lines, no secrets; the last line says what to do.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Any

from configdb_sync.names import format_names, one_line
from configdb_sync.store.runs import PastRun, RunNode
from configdb_sync.sync.decide import Write
from configdb_sync.sync.diff import LeafChange
from configdb_sync.sync.plan import DocumentChange, EnvironmentChange, NodePlan, Plan
from configdb_sync.sync.render.summary import RENDER, TO_WRITE, ChangeGroup, change_groups
from configdb_sync.sync.render.wording import (
    change_text,
    count,
    format_warnings,
    nodes_text,
    notes_of,
    on_nodes,
    shared_notes,
    takeover_lines,
)
from configdb_sync.sync.report import Report

SHOWN_CHANGES = 20
SHOWN_PROBLEMS = 20
_WRITTEN = {Write.REPLACE: "wrote", Write.CREATE: "created", Write.REMOVE: "removed"}


def plan_lines(plan: Plan, *, brief: bool = False) -> Iterator[str]:
    """Yield the lines of a plan; ``brief``: the same change or note of many nodes once, else by node."""
    yield (
        f"Plan for environment {plan.environment}: {count(len(plan.nodes), 'node')},"
        f" {count(plan.uploads, 'document')} to upload, {count(plan.writes, 'file')} to write"
    )
    yield from _environment(plan.change, "will create", "will add")
    shared = shared_notes(plan.nodes, 1 if brief else 2)
    if brief:
        yield from group_lines(change_groups(plan.nodes))
    else:
        for node in plan.nodes:
            if _worth_showing(node, shared):
                yield ""
                yield _title(node)
                for change in node.changes:
                    yield from _change(change, "upload", TO_WRITE)
                yield from _notes(node, shared)
    yield from _unchanged([node for node in plan.nodes if _is_unchanged(node, shared)])
    yield from _listed("Notes:", on_nodes(shared))
    yield from _listed("Overrides to be moved out of folders' documents:", takeover_lines(plan.nodes))
    yield from _listed("Warnings:", format_warnings(plan.nodes, plan.warnings))
    yield from _listed(f"Problems ({len(plan.problems)}):", list(map(str, plan.problems)))
    yield ""
    if plan.unsafe_digest:
        yield _withheld(plan.unsafe_digest)
    yield f"Digest of this plan: {plan.digest}"


def report_lines(report: Report) -> Iterator[str]:
    """Yield the lines of a run's report; the last one says what to do if anything is left to do."""
    yield (
        f"Synchronised environment {report.environment}: {count(len(report.nodes), 'node')},"
        f" {count(report.uploads, 'document')} uploaded, {count(report.writes, 'file')} written"
        f" in {report.seconds:.1f} s"
    )
    yield from _environment(report.change, "created", "added")
    shared = shared_notes(node.plan for node in report.nodes)
    unchanged = [node.plan for node in report.nodes if _is_unchanged(node.plan, shared) and not node.problems]
    for node in report.nodes:
        if _worth_showing(node.plan, shared):
            yield ""
            yield _title(node.plan)
            for change in node.done_changes:
                yield from _change(change, "uploaded", _WRITTEN)
            yield from _notes(node.plan, shared)
    yield from _unchanged(unchanged)
    yield from _listed("Notes:", on_nodes(shared))
    done = [replace(node.plan, moves=node.moved) for node in report.nodes]
    yield from _listed("Overrides moved out of folders' documents:", takeover_lines(done))
    yield from _listed("Warnings:", format_warnings(done, report.warnings))
    yield from _listed(f"Problems ({len(report.problems)}):", list(map(str, report.problems)))
    if report.not_attempted:
        yield f"Not worked on: {format_names(report.not_attempted)}"
    if report.unsafe_digest:
        yield _withheld(report.unsafe_digest)
    yield ""
    yield f"Run {report.run}: {summary(report)}"


def summary(report: Report) -> str:
    """Return the outcome in one sentence."""
    failed = [node.plan.node for node in report.nodes if node.problems]
    if not report.problems:
        return "all in step."
    if report.stopped is not None:
        return f"stopped before its end: {one_line(report.stopped.what)}. It is safe to run it again."
    nodes = f"{count(len(failed), 'node')} with problems ({format_names(failed)})"
    return f"{nodes}, the others are in step. It is safe to run it again."


def _withheld(digest: str) -> str:
    return (
        f"Withheld as unsafe; to allow exactly these changes: configdb-sync sync --force {digest}"
        f" (or, for the next run, configdb-sync approve {digest})"
    )


def _environment(change: EnvironmentChange, creates: str, adds: str) -> Iterator[str]:
    names = ", ".join(change.data_sources)
    if change.creates_environment:
        yield f"ConfigDB: {creates} environment, component {change.component}, data sources {names}"
    elif change.data_sources:
        yield f"ConfigDB: {adds} data sources {names} (component {change.component})"


def _worth_showing(node: NodePlan, shared: Collection[str]) -> bool:
    return bool(node.changes) or any(note not in shared for note in notes_of(node))


def _is_unchanged(node: NodePlan, shared: Collection[str]) -> bool:
    return not _worth_showing(node, shared) and not node.problems and not node.moves


def _title(node: NodePlan) -> str:
    return one_line(f"node {node.node} ({node.fqdn})" if node.fqdn else f"node {node.node}")


def _change(change: DocumentChange, upload: str, writes: Mapping[Write, str]) -> Iterator[str]:
    if change.uploads:
        if change.first:
            yield f"  {one_line(change.data_source)}: {upload} {count(len(change.upload), 'key')}, the first time"
        else:
            yield f"  {one_line(change.data_source)}: {upload} {count(len(change.upload), 'change')}"
            yield from _changes(change.upload)
    if change.renders and change.write is Write.NONE:
        yield f"  {one_line(change.data_source)}: {RENDER}"
    if change.write is not Write.NONE:
        yield f"  {one_line(change.path)}: {writes[change.write]}"
        yield from _changes(change.written)


def _changes(changes: Sequence[LeafChange]) -> Iterator[str]:
    for change in changes[:SHOWN_CHANGES]:
        yield f"    {change_text(change)}"
    if len(changes) > SHOWN_CHANGES:
        yield f"    ... and {len(changes) - SHOWN_CHANGES} more"


def _notes(node: NodePlan, shared: Collection[str]) -> Iterator[str]:
    for note in notes_of(node):
        if note not in shared:
            yield f"  note: {one_line(note)}"


def group_lines(groups: Iterable[ChangeGroup]) -> Iterator[str]:
    """Yield the lines of what is to happen, by document and action, each with its nodes."""
    for group in groups:
        yield ""
        yield f"{one_line(group.name)}: {group.action} ({nodes_text(group.nodes)})"
        changes = group.most_frequent
        for text, names in changes[:SHOWN_CHANGES]:
            yield f"    {text}{f' ({nodes_text(names)})' if names else ''}"
        if len(changes) > SHOWN_CHANGES:
            yield f"    ... and {len(changes) - SHOWN_CHANGES} more"


def _unchanged(nodes: Sequence[NodePlan]) -> Iterator[str]:
    if nodes:
        yield ""
        yield f"Nothing to do on {count(len(nodes), 'node')}: {format_names([node.node for node in nodes])}"


def _listed(title: str, lines: Sequence[str]) -> Iterator[str]:
    if lines:
        yield ""
        yield title
        for line in lines[:SHOWN_PROBLEMS]:
            yield f"  {one_line(line)}"
        if len(lines) > SHOWN_PROBLEMS:
            yield f"  ... and {len(lines) - SHOWN_PROBLEMS} more; --report FILE has them all"


def format_run(run: PastRun) -> str:
    """Return a run's line in the history."""
    return (
        f"{run.identity[:12]}  {format_log_time(run.started)}  env {run.environment}  {_kind(run):<9}"
        f"  {run.outcome:<11}  {_counts(run)}  {one_line(run.author, 40)}"
    )


def run_lines(run: PastRun, nodes: Sequence[RunNode], report: Mapping[str, Any] | None) -> Iterator[str]:
    """Yield the lines about one run: who and where, then its report, else the nodes that it was done with."""
    yield f"Run {run.identity}: {run.outcome}"
    yield (
        f"  {_kind(run)} of environment {run.environment}, {one_line(run.place)},"
        f" begun {format_log_time(run.started)} by {one_line(run.author)} on {one_line(run.host)} (process {run.pid})"
    )
    if run.digest:
        yield f"  plan digest {run.digest}"
    yield ""
    if report is not None:
        yield from report["text"]
        return
    yield f"It left no report. Done with {count(len(nodes), 'node')}:"
    for node in nodes:
        yield f"  node {one_line(node.node)}: {node.outcome}, {node.uploads} uploaded, {node.writes} written"


def format_log_time(time: datetime) -> str:
    """Return the time of a history entry."""
    return time.strftime("%Y-%m-%d %H:%M:%S")


def _kind(run: PastRun) -> str:
    return run.kind if run.stage is None else f"{run.kind} {run.stage}"


def _counts(run: PastRun) -> str:
    if run.nodes is None or run.finished is None:
        return "ended early" if run.finished else "no report"
    seconds = (run.finished - run.started).total_seconds()
    problems = f", {count(run.problems, 'problem')}" if run.problems else ""
    return f"{count(run.nodes, 'node')}, {run.uploads} uploaded, {run.writes} written{problems}, {seconds:.1f} s"
