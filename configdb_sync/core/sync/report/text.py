"""Render plans and reports as plain text, without secrets."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from configdb_sync.basics.common.wording import (
    Note,
    append_node_ids,
    format_count,
    format_names,
    format_node_ids,
    format_problems,
    list_first,
    sanitize_line,
)
from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.basics.hiera.layers import BASE_SOURCES
from configdb_sync.core.sync.plan import DocumentChange, EnvironmentChange, FileAction, NodePlan, Plan
from configdb_sync.core.sync.report.outcome import Report
from configdb_sync.core.sync.report.plan_lines import (
    MAX_CHANGES,
    RENDER_ACTION,
    WRITE_ACTIONS,
    ChangeGroup,
    collect_notes,
    describe_document_change,
    find_shared_notes,
    format_leaf_change,
    format_new_data_sources,
    format_warnings,
    group_changes,
)
from configdb_sync.errors import ConfigDBSyncError

MAX_SECTION_LINES = 20
_MAX_UNGROUPED_NODES = 3
_COMPLETED_WRITE_ACTIONS = {FileAction.REPLACE: "wrote", FileAction.CREATE: "created", FileAction.REMOVE: "removed"}


def render_plan_text(plan: Plan, *, brief: bool = False) -> Iterator[str]:
    """Yield the lines of a plan. With ``brief``, identical changes are grouped instead of listed by node."""
    yield (
        f"Plan for {_format_environment_and_source(plan)}: {format_count(len(plan.nodes), 'node')},"
        f" {format_count(plan.uploads, 'document')} to upload, {format_count(plan.writes, 'file')} to write"
        f"{_format_problem_count(plan.problems)}"
    )
    yield from _render_environment_change(plan.environment_change, plan.nodes, "will create", "will add")
    yield from _render_nodes(plan.nodes, "upload", WRITE_ACTIONS, group=brief)
    yield from map(Note, _render_section("Warnings:", format_warnings(plan.nodes, plan.warnings)))
    yield from _render_problems(plan.problems)
    yield ""
    if plan.missing_ids:
        yield f"Not found: {format_node_ids(plan.missing_ids)}"
    if plan.unsafe_digest:
        yield _format_approval_hint(plan.unsafe_digest)
    yield f"Digest of this plan: {plan.digest}"


def render_report_text(report: Report, *, brief: bool = False) -> Iterator[str]:
    """Yield the lines of a report, ending with the outcome.

    ``brief`` shortens the report in two cases:

    - If more than three nodes changed, identical changes are listed once instead of for each node.
    - If the sync succeeded and changed nothing, its warnings and notes are summarized in one line.
    """
    yield (
        f"Synced {_format_environment_and_source(report)}: {format_count(len(report.nodes), 'node')},"
        f" {format_count(report.uploads, 'document')} uploaded, {format_count(report.writes, 'file')} written"
        f" in {report.seconds:.1f} s{_format_problem_count(report.problems)}"
    )
    yield from _render_idle_summary(report) if brief and report.is_idle else _render_report_details(report, brief=brief)
    yield from _render_undeployed_keys(report)
    if report.missing_ids and report.nodes and all(_is_first_sync(node.plan) for node in report.nodes):
        yield Note(
            "Warning: all of these nodes are new, and none of the previously synced nodes was found. If this is a"
            " different cloud, use a separate --state, because clouds with the same environment ID share their"
            " overrides. If it is the same cloud and the old nodes are gone, see"
            f" `configdb-sync node forget --env {report.environment}`."
        )
    yield f"Run {report.run_id}: {summarize_outcome(report)}"


def _is_first_sync(plan: NodePlan) -> bool:
    return any(change.is_first_upload and change.data_source in BASE_SOURCES for change in plan.changes)


def _render_undeployed_keys(report: Report) -> Iterator[str]:
    """Yield a reminder to run ``deploy`` if the sync changed keys that may not be deployed yet."""
    if (summary := report.deployment) is None:
        return
    outstanding = {(node_id, entry.key) for node_id, entry in summary.iter_keys() if entry.state.is_outstanding}
    # Without Nailgun, the summary omits removed overrides.
    keys = {key for node_id, key in report.changed_keys if summary.unknown_reason or (node_id, key) in outstanding}
    if names := sorted(set(map(format_key, keys))):
        location = " on the master" if summary.unknown_reason else ""
        yield Note(
            f"The change to {sanitize_line(format_names(names))} takes effect when you"
            f" run `configdb-sync deploy --env {report.environment}`{location}."
        )


def _format_environment_and_source(result: Plan | Report) -> str:
    source = f" from {sanitize_line(result.default_source)}" if result.default_source else ""
    return f"environment {result.environment}{source}"


def _render_idle_summary(report: Report) -> Iterator[str]:
    """Yield at most one line, which shows the first warning and counts the other warnings and the notes."""
    plans = [node.plan for node in report.nodes]
    warnings = [
        *append_node_ids(find_shared_notes((plan for plan in plans if plan.is_skipped), min_nodes=1)),
        *format_warnings(plans),
    ]
    notes = find_shared_notes((plan for plan in plans if not plan.is_skipped), min_nodes=1)
    counts = {"more warning": len(warnings[1:]), "note": len(notes)}
    omitted_text = " and ".join(format_count(count, noun) for noun, count in counts.items() if count)
    sentences = [f"Warning: {sanitize_line(warnings[0])}"] if warnings else []
    if omitted_text:
        sentences.append(f"Not shown: {omitted_text}; see `configdb-sync plan --env {report.environment}`")
    if sentences:
        yield Note(". ".join(sentences))


def _render_nodes(
    plans: Sequence[NodePlan], upload_verb: str, write_verbs: Mapping[FileAction, str], *, group: bool
) -> Iterator[str]:
    """Yield the changes for each node, followed by the notes. With ``group``, identical changes are listed once."""
    shared_notes = find_shared_notes(plans, min_nodes=1 if group else 2)
    if group:
        yield from _render_change_groups(group_changes(plans, upload_verb, write_verbs))
    else:
        for plan in plans:
            lines = [
                line for change in plan.changes for line in _render_document_change(change, upload_verb, write_verbs)
            ]
            own_notes = (note for note in collect_notes(plan) if note not in shared_notes)
            lines += [Note(f"  note: {sanitize_line(note)}") for note in own_notes]
            if lines:
                yield from ("", sanitize_line(f"node {plan.node}{f' ({plan.fqdn})' if plan.fqdn else ''}"), *lines)
    if unchanged_ids := [plan.node for plan in plans if _is_unchanged(plan, shared_notes)]:
        yield ""
        yield f"Nothing to do on {format_count(len(unchanged_ids), 'node')}: {format_names(unchanged_ids)}"
    yield from map(Note, _render_section("Notes:", append_node_ids(shared_notes)))


def _render_report_details(report: Report, *, brief: bool) -> Iterator[str]:
    yield from _render_environment_change(
        report.environment_change, [node.plan for node in report.nodes], "created", "added"
    )
    plans = [replace(node.plan, changes=node.applied_changes, problems=node.problems) for node in report.nodes]
    group = brief and sum(bool(plan.changes) for plan in plans) > _MAX_UNGROUPED_NODES
    yield from _render_nodes(plans, "uploaded", _COMPLETED_WRITE_ACTIONS, group=group)
    yield from map(Note, _render_section("Warnings:", format_warnings(node.plan for node in report.nodes)))
    yield from _render_problems(report.problems)
    if report.unattempted_nodes:
        yield f"Not processed: {format_names(report.unattempted_nodes)}"
    if report.unsafe_digest:
        yield _format_approval_hint(report.unsafe_digest)
    yield ""


def summarize_outcome(report: Report) -> str:
    """Return a short description of a run's outcome."""
    if report.fatal_error is not None:
        return f"stopped early: {sanitize_line(report.fatal_error.message)}. It is safe to sync again."
    failed_ids = [node.plan.node for node in report.nodes if node.problems]
    skipped_ids = [node.plan.node for node in report.nodes if node.plan.is_skipped]
    drifted_ids = [node.plan.node for node in report.nodes if node.has_kept_changes and not node.problems]
    synced_count = len(report.nodes) - len(failed_ids) - len(skipped_ids) - len(drifted_ids)
    omitted_ids = {
        "synced except for local edits": drifted_ids,
        "not found": report.missing_ids,
        "skipped": [node_id for node_id in skipped_ids if node_id not in report.missing_ids],
    }
    omitted_text = "".join(f"; {format_node_ids(ids)} {label}" for label, ids in omitted_ids.items() if ids)
    if not failed_ids:
        return f"{format_count(synced_count, 'node')} in sync{omitted_text}." if omitted_text else "all in sync."
    others_text = "; the others are in sync" if synced_count else ""
    return (
        f"{format_count(len(failed_ids), 'node')} with problems ({format_names(failed_ids)})"
        f"{omitted_text}{others_text}. It is safe to sync again."
    )


def _format_approval_hint(digest: str) -> str:
    return f"Withheld as unsafe. To allow exactly these changes, run `configdb-sync approve {digest}` and then sync."


def _render_environment_change(
    change: EnvironmentChange, plans: Sequence[NodePlan], create_verb: str, add_verb: str
) -> Iterator[str]:
    data_sources = format_new_data_sources(change.data_sources, plans)
    if change.creates_environment:
        yield f"ConfigDB: {create_verb} environment, component {change.component}, {data_sources}"
    elif change.data_sources:
        yield f"ConfigDB: {add_verb} {data_sources} (component {change.component})"


def _is_unchanged(plan: NodePlan, shared_notes: Collection[str]) -> bool:
    if plan.changes or plan.problems or plan.is_skipped:  # A skipped node may still need changes.
        return False
    return all(note in shared_notes for note in collect_notes(plan))


def _render_document_change(
    change: DocumentChange, upload_verb: str, write_verbs: Mapping[FileAction, str]
) -> Iterator[str]:
    for subject, action, leaves in describe_document_change(change, upload_verb, write_verbs):
        yield f"  {sanitize_line(subject)}: {action}"
        yield from list_first(leaves, MAX_CHANGES, format_leaf_change, "    ")
    if change.updates_overrides and change.file_action is FileAction.NONE:
        yield f"  {sanitize_line(change.data_source)}: {RENDER_ACTION}"


def _render_change_groups(groups: Iterable[ChangeGroup]) -> Iterator[str]:
    for group in groups:
        yield ""
        yield f"{sanitize_line(group.name)}: {group.action} ({format_node_ids(group.nodes)})"
        yield from list_first(group.ranked_changes, MAX_CHANGES, lambda change: _format_grouped_change(*change), "    ")


def _format_grouped_change(text: str, node_ids: Sequence[str]) -> str:
    return f"{text} ({format_node_ids(node_ids)})" if node_ids else text


def _format_problem_count(problems: Sequence[ConfigDBSyncError]) -> str:
    return f"; {format_count(len(format_problems(problems)), 'problem')}" if problems else ""


def _render_problems(problems: Sequence[ConfigDBSyncError]) -> Iterator[str]:
    lines = format_problems(problems)
    return _render_section(f"Problems ({len(lines)}):", lines)


def _render_section(title: str, lines: Sequence[str]) -> Iterator[str]:
    if lines:
        yield ""
        yield title
        yield from list_first(lines, MAX_SECTION_LINES, sanitize_line, "  ", "; the JSON output lists all of them")


class PrintablePlan(Plan):
    """A plan that ``str()`` formats like the output of ``configdb-sync plan``."""

    def __str__(self) -> str:
        return "\n".join(render_plan_text(self))


class PrintableReport(Report):
    """A report that ``str()`` formats like the output of ``configdb-sync sync``."""

    def __str__(self) -> str:
        return "\n".join(render_report_text(self, brief=True))
