"""Render plans and reports as Markdown, for example for a ticket.

All untrusted text is placed in code spans, which CommonMark and GitHub display literally. As a result, a key,
value or file name cannot inject HTML, a link, a mention or a heading.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace

from configdb_sync.basics.common.hints import shorten_message
from configdb_sync.basics.common.wording import append_node_ids, format_count, format_names, format_problems, list_first
from configdb_sync.core.sync.plan import DocumentChange, EnvironmentChange, FileAction, NodePlan, Plan
from configdb_sync.core.sync.report.outcome import Report
from configdb_sync.core.sync.report.plan_lines import (
    MAX_CHANGES,
    collect_notes,
    describe_document_change,
    find_shared_notes,
    format_leaf_change,
    format_new_data_sources,
    format_warnings,
    group_changes,
)
from configdb_sync.core.sync.report.text import summarize_outcome
from configdb_sync.errors import ConfigDBSyncError

MAX_NODES = 50
MAX_SECTION_LINES = 100


def format_code(text: str) -> str:
    """Return a single-line code span that displays the text literally."""
    content = shorten_message(text) or " "
    max_backticks = max(map(len, re.findall("`+", content)), default=0)
    fence = "`" * (max_backticks + 1)
    padding = " " if content.strip(" ") and (content[0] in "` " or content[-1] in "` ") else ""
    return f"{fence}{padding}{content}{padding}{fence}"


def render_plan_markdown(plan: Plan, *, brief: bool = False) -> Iterator[str]:
    """Yield the lines of a plan. With ``brief``, identical changes are grouped instead of listed by node."""
    yield f"## Plan for environment {plan.environment}"
    yield ""
    yield (
        f"{format_count(len(plan.nodes), 'node')}, {format_count(plan.uploads, 'document')} to upload,"
        f" {format_count(plan.writes, 'file')} to write. Digest {format_code(plan.digest)}"
    )
    yield from _render_environment_change(plan.environment_change, plan.nodes)
    yield from _render_change_groups(plan.nodes) if brief else _render_nodes(plan.nodes)
    yield from _render_section("Notes", append_node_ids(find_shared_notes(plan.nodes, min_nodes=1 if brief else 2)))
    yield from _render_section("Warnings", format_warnings(plan.nodes, plan.warnings))
    yield from _render_section("Nodes not found", plan.missing_ids)
    yield from _render_footer(plan.problems, plan.unsafe_digest)


def render_report_markdown(report: Report) -> Iterator[str]:
    """Yield the lines of a run's report."""
    yield f"## Run {format_code(report.run_id)} on environment {report.environment}"
    yield ""
    yield (
        f"{format_count(len(report.nodes), 'node')}, {format_count(report.uploads, 'document')} uploaded,"
        f" {format_count(report.writes, 'file')} written in {report.seconds:.1f} s;"
        f" started at {report.started_at.isoformat(' ', 'seconds')}."
        f" Outcome {format_code(report.exit_code.name)}: {format_code(summarize_outcome(report))}"
    )
    yield from _render_environment_change(report.environment_change, [node.plan for node in report.nodes])
    applied_plans = [
        replace(node.plan, changes=tuple(filter(_uploads_or_writes, node.applied_changes))) for node in report.nodes
    ]
    yield from _render_nodes(applied_plans)
    yield from _render_section("Notes", append_node_ids(find_shared_notes(applied_plans)))
    if report.unattempted_nodes:
        yield ""
        yield f"Not processed: {', '.join(map(format_code, report.unattempted_nodes))}"
    yield from _render_section("Warnings", format_warnings(applied_plans))
    yield from _render_footer(report.problems, report.unsafe_digest)


def _uploads_or_writes(change: DocumentChange) -> bool:
    return change.uploads_values or change.file_action is not FileAction.NONE


def _render_environment_change(change: EnvironmentChange, plans: Sequence[NodePlan]) -> Iterator[str]:
    if change:
        action = "Creates the environment" if change.creates_environment else "Adds"
        data_sources = format_new_data_sources(change.data_sources, plans, format_code)
        yield ""
        yield f"{action} in ConfigDB: {data_sources} in component {format_code(change.component)}"


def _render_nodes(plans: Sequence[NodePlan]) -> Iterator[str]:
    shared_notes = find_shared_notes(plans)
    notes_by_node = {plan.node: [note for note in collect_notes(plan) if note not in shared_notes] for plan in plans}
    listed_plans = [plan for plan in plans if plan.changes or notes_by_node[plan.node]]
    for plan in listed_plans[:MAX_NODES]:
        yield ""
        yield f"### Node {format_code(plan.node)}{f' ({format_code(plan.fqdn)})' if plan.fqdn else ''}"
        yield ""
        for change in plan.changes:
            yield from _render_document_change(change)
        for note in notes_by_node[plan.node]:
            yield f"- note: {format_code(note)}"
    if len(listed_plans) > MAX_NODES:
        yield ""
        yield f"... and {format_count(len(listed_plans) - MAX_NODES, 'more node')}."


def _render_change_groups(plans: Sequence[NodePlan]) -> Iterator[str]:
    for group in group_changes(plans):
        yield ""
        yield f"### {format_code(group.name)}: {group.action}"
        yield ""
        yield f"Nodes {format_code(format_names(group.nodes))}"
        yield ""
        yield from list_first(group.ranked_changes, MAX_CHANGES, lambda change: _format_grouped_change(*change), "- ")


def _format_grouped_change(text: str, node_ids: Sequence[str]) -> str:
    return format_code(text) + (f", nodes {format_code(format_names(node_ids))}" if node_ids else "")


def _render_document_change(change: DocumentChange) -> Iterator[str]:
    for subject, action, leaves in describe_document_change(change):
        yield f"- {format_code(subject)}: {action}"
        yield from list_first(leaves, MAX_CHANGES, lambda leaf: format_code(format_leaf_change(leaf)), "  - ")


def _render_footer(problems: Sequence[ConfigDBSyncError], unsafe_digest: str | None) -> Iterator[str]:
    yield from _render_section("Problems", format_problems(problems))
    if unsafe_digest:
        yield ""
        yield f"Withheld as unsafe. To allow exactly these changes, run `configdb-sync approve {unsafe_digest}`."


def _render_section(title: str, lines: Sequence[str]) -> Iterator[str]:
    if lines:
        yield ""
        yield f"### {title} ({len(lines)})"
        yield ""
        yield from list_first(lines, MAX_SECTION_LINES, format_code, "- ")
