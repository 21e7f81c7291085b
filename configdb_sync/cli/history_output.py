"""The output of the ``history`` command: sync runs, changes and document versions."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from datetime import datetime

import click
import msgspec

from configdb_sync.api.history import RunNode, StoredRun
from configdb_sync.basics.common.clock import SHORT_RUN_ID_LENGTH
from configdb_sync.basics.common.hints import add_environment
from configdb_sync.basics.common.names import format_level_path
from configdb_sync.basics.common.wording import (
    format_count,
    format_names,
    format_node_ids,
    format_problems,
    sanitize_line,
)
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.cli.formats import DATA_FORMATS, show_json
from configdb_sync.cli.help import set_hint_environment
from configdb_sync.cli.output import show_escaped_lines, show_lines, show_message
from configdb_sync.cli.override_output import format_assignment, format_rule_author
from configdb_sync.cli.tables import Table, TableOutput
from configdb_sync.configdb.client.model import DocumentAddress, DocumentVersion
from configdb_sync.core.history.entries import ChangeDetails, ChangeEntry, Log, RunDetails
from configdb_sync.core.history.versions import VersionDiff
from configdb_sync.core.overrides.model.expiry import format_time
from configdb_sync.core.overrides.model.history_entries import ArchivedChange, ArchivedRule, Change
from configdb_sync.core.overrides.model.key_changes import KeyChange, KeyEntry
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.validate.ownership import describe_origin
from configdb_sync.core.sync.diff import LeafChange
from configdb_sync.core.sync.report.outputs import LeafChangeOutput, ReportOutput, convert_leaf_change
from configdb_sync.core.sync.report.plan_lines import format_leaf_change
from configdb_sync.errors import ConfigDBSyncError, SettingsError
lazy from configdb_sync.core.history.value_erasure import Erasure
lazy from configdb_sync.core.sync.cleanup.stored_data import OUT_OF_REACH

_REMOVING_ACTIONS = frozenset({"unset", "config del", "config rm-override"})


class _EntryRow(msgspec.Struct, tag_field="type"):
    id: str
    time: datetime
    environment: int
    kind: str
    author: str
    summary: str


class RunRow(_EntryRow, tag="run"):
    """A sync run. Counts such as ``uploads`` and ``writes`` are null if no report was stored for the run."""

    stage: str | None
    finished_at: datetime | None
    outcome: str
    exit_code: int | None
    nodes: int | None
    uploads: int | None
    writes: int | None
    problems: int | None
    bytes: int | None
    host: str
    pid: int
    source: str
    digest: str | None


class ChangeRow(_EntryRow, tag="change"):
    """A history entry for a change that was made to rules or to raw ConfigDB documents."""

    reason: str | None
    key_changes: tuple[KeyChange, ...]


class HistoryOutput(msgspec.Struct):
    """Sync runs and changes, newest first. If the changes could not be read, ``errors`` explains why."""

    errors: list[str]
    entries: list[RunRow | ChangeRow]


class KeyHistoryOutput(msgspec.Struct):
    """The changes to one key, newest first. If some could not be read, ``errors`` explains why."""

    errors: list[str]
    entries: list[KeyEntry]


class VersionRow(msgspec.Struct):
    """A version of a document. The author and the run are null if they are unknown."""

    number: int
    time: datetime
    author: str | None
    run: str | None
    comment: str | None
    digest: str


class BlockChangeRow(msgspec.Struct):
    """A top-level key that was changed directly in a ConfigDB document, instead of through a rule.

    ``changes`` is computed from the document's old and new versions. It is null if those versions have since been
    deleted.
    """

    data_source: str
    level: str
    kind: str
    key: KeyPath
    changes: list[LeafChangeOutput] | None


class RunDetailsOutput(RunRow):
    """A sync run with its per-node results.

    ``report`` is null if no report was stored, or if the stored report is not in the current format.
    """

    node_results: list[RunNode]
    report: ReportOutput | None


class ChangeDetailsOutput(ChangeRow):
    """The details of a change: the affected rules, and the top-level keys that were edited directly in ConfigDB.

    Secrets are masked. ``taken_over`` lists the rules whose owner changed while their value stayed the same. For
    example, applying an overrides file makes the file the owner of any existing rule that it declares.

    If the change is too old to be undone, ``is_archived`` is true. Its rules are then listed only in
    ``archived_rules``, and their values in ``key_changes``.
    """

    removed: tuple[Rule, ...]
    added: tuple[Rule, ...]
    taken_over: tuple[Rule, ...]
    blocks: list[BlockChangeRow]
    is_archived: bool
    archived_rules: tuple[ArchivedRule, ...]


class _DocumentOutput(msgspec.Struct):
    environment: int
    level: str
    data_source: str
    kind: str


class VersionListOutput(_DocumentOutput):
    """The versions of a document, the newest first."""

    versions: list[VersionRow]


class VersionDiffOutput(_DocumentOutput):
    """The changes between two versions of a document."""

    old: int
    new: int
    changes: list[LeafChangeOutput]


ENTRY_TABLE = Table(
    "entries",
    RunRow | ChangeRow,
    ("id", "time", "environment", "kind", "author", "summary"),
    truncate=("author", "summary"),
    formatters={
        "id": lambda row: row.id[:SHORT_RUN_ID_LENGTH],
        "kind": lambda row: _format_run_kind(row) if isinstance(row, RunRow) else row.kind,
        "summary": lambda row: f"{row.summary}: {row.reason}" if getattr(row, "reason", None) else row.summary,
    },
    headings={"environment": "env"},
)
KEY_TABLE = replace(
    ENTRY_TABLE,
    row_type=KeyEntry,
    truncate=("author",),
    formatters={
        "id": ENTRY_TABLE.formatters["id"],
        "summary": lambda row: _format_key_change(row) + (f": {row.reason}" if row.reason else ""),
    },
)
VERSION_TABLE = Table(
    "versions",
    VersionRow,
    ("number", "time", "author", "run", "comment"),
    truncate=("author", "comment"),
    formatters={
        "run": lambda version: (version.run or "")[:SHORT_RUN_ID_LENGTH],
    },
    headings={"comment": "reason"},
)
VERSION_DIFF_TABLE = Table("changes", LeafChangeOutput, ("key", "before", "after"), truncate=("before", "after"))


def show_log(log: Log, output: TableOutput, *, by_key: bool) -> None:
    """Print runs and changes, or one row for each changed key, with a warning if changes could not be read."""
    _warn_about_unreadable_changes(log.errors)
    errors = [str(error) for error in log.errors]
    result: HistoryOutput | KeyHistoryOutput
    if by_key:
        changes = (entry for entry in log.entries if isinstance(entry, ChangeEntry))
        table, result = KEY_TABLE, KeyHistoryOutput(errors, [row for entry in changes for row in entry.key_entries])
    else:
        rows = [_build_run_row(row) if isinstance(row, StoredRun) else _build_change_row(row) for row in log.entries]
        table, result = ENTRY_TABLE, HistoryOutput(errors, rows)
    if len({row.environment for row in result.entries}) == 1:
        table = replace(table, default_columns=[column for column in table.default_columns if column != "environment"])
    replace(output, table=table).show(result, empty_message="There are no matching runs or changes.")


def show_erasure(erasure: Erasure, verb: str) -> None:
    """Print what is erased, and what is left."""
    if erasure.remaining:
        lines = ["Nothing can be erased while an earlier value is still in use:"]
        lines += (f"  {text}" for text in erasure.remaining)
        lines.append(
            "Sync and deploy the nodes, forget those that are gone, and remove expired rules. Change any other key"
            " that has the value, and let tools send their raw documents again. Then repeat this command."
        )
    else:
        places = ", ".join(f"{place}: {count}" for place, count in erasure.counts.items())
        lines = [f"{verb}: {format_count(erasure.value_count, 'earlier value')}{places and f' ({places})'}."]
        lines += (f"Kept, because it is current: {text}" for text in erasure.current)
        lines.append(f"Not erased: {OUT_OF_REACH}.")
    show_escaped_lines(lines)


def show_details(details: RunDetails | ChangeDetails, output: TableOutput) -> None:
    """Print one sync run or change.

    Only runs can be printed as Markdown. Raises ``SettingsError`` if the entry cannot be printed in the requested
    format.
    """
    if isinstance(details, RunDetails):
        _show_run(details, output)
        return
    _reject_markdown(output)
    if output.is_text:
        show_escaped_lines(_format_change(details))
    else:
        _show_structured_details(_build_change_details(details), output)


def show_versions(
    address: DocumentAddress, kind: str, versions: Sequence[DocumentVersion], output: TableOutput
) -> None:
    """Print the versions of a document."""
    rows = [_build_version_row(version) for version in versions]
    replace(output, table=VERSION_TABLE).show(
        VersionListOutput(address.env, address.level_text, address.data_source, kind, rows),
        empty_message=sanitize_line(f"{address.data_source} at {address.level_text} has no {kind}."),
    )


def show_version_diff(diff: VersionDiff, output: TableOutput) -> None:
    """Print the differences between two versions."""
    _reject_markdown(output)
    address = diff.address
    if output.is_text:
        heading = f"{address.data_source} at {address.level_text}, {diff.kind}: version {diff.old} to {diff.new}"
        show_lines(map(sanitize_line, [heading, *map(_format_indented_change, diff.changes)]))
        return
    changes = list(map(convert_leaf_change, diff.changes))
    replace(output, table=VERSION_DIFF_TABLE).show(
        VersionDiffOutput(address.env, address.level_text, address.data_source, diff.kind, diff.old, diff.new, changes)
    )


def _warn_about_unreadable_changes(errors: Iterable[ConfigDBSyncError]) -> None:
    for error in format_problems(errors):
        show_message(
            sanitize_line(f"Warning: some changes are not listed because they cannot be read: {error}"), err=True
        )


def _reject_markdown(output: TableOutput) -> None:
    if output.format == "markdown":
        raise SettingsError("only a run's report is available as Markdown", hint="use --format text")


def _show_structured_details(entry: RunDetailsOutput | ChangeDetailsOutput, output: TableOutput) -> None:
    """Print a run or change as a JSON or YAML object, or as a table with one row."""
    if output.format in DATA_FORMATS and not output.columns:
        show_json(entry, output.format)
    else:
        output.show(HistoryOutput([], [entry]))


def _show_run(details: RunDetails, output: TableOutput) -> None:
    run, report = details.run, details.report
    set_hint_environment(run.environment)
    _warn_about_unreadable_changes(details.errors)
    if not output.is_text:
        row_fields = msgspec.structs.asdict(_build_run_row(run))
        json_report = None if report is None else ReportOutput.from_stored(report["json"], run.environment)
        _show_structured_details(
            RunDetailsOutput(**row_fields, node_results=list(details.nodes), report=json_report), output
        )
    elif output.format == "text":
        show_lines(_format_run(details))
    elif report is None:
        raise SettingsError(f"run {run.id} has no report", hint="use --format text")
    else:
        click.echo(add_environment("\n".join(report["markdown"]), run.environment))


def _build_run_row(run: StoredRun) -> RunRow:
    renamed_fields = {"time": run.started, "finished_at": run.finished, "exit_code": run.exit}
    return msgspec.convert({**vars(run), **renamed_fields, "summary": _summarize_run(run)}, RunRow)


def _build_change_row(entry: ChangeEntry) -> ChangeRow:
    change = entry.change
    return ChangeRow(
        id=str(change.revision),
        time=change.time,
        environment=entry.environment_id,
        kind=change.action,
        author=change.author,
        summary=_summarize_entry(entry),
        reason=change.reason,
        key_changes=entry.key_changes,
    )


def _build_change_details(details: ChangeDetails) -> ChangeDetailsOutput:
    blocks = [
        BlockChangeRow(
            block.data_source,
            format_level_path(block.levels),
            block.kind,
            (block.key,),
            None if leaf_changes is None else list(map(convert_leaf_change, leaf_changes)),
        )
        for block, leaf_changes in details.differences.items()
    ]
    row_fields = msgspec.structs.asdict(_build_change_row(details))
    change = details.change
    return ChangeDetailsOutput(
        **row_fields,
        removed=change.removed,
        added=change.added,
        taken_over=details.taken_over,
        blocks=blocks,
        is_archived=isinstance(change, ArchivedChange),
        archived_rules=change.rules if isinstance(change, ArchivedChange) else (),
    )


def _build_version_row(version: DocumentVersion) -> VersionRow:
    time = datetime.fromisoformat(version.time)
    return VersionRow(version.number, time, version.author, version.run, version.comment, version.digest)


def _summarize_run(run: StoredRun) -> str:
    if run.nodes is None:
        return run.outcome
    problems = f"{format_count(run.problems, 'problem')}, " if run.problems else ""
    return f"{run.outcome}: {problems}{run.uploads} uploaded, {run.writes} written"


def _summarize_entry(entry: ChangeEntry) -> str:
    if entry.change.is_erased and not entry.change.keys:
        return f"the earlier values of {format_names(format_key(item.key) for item in entry.key_changes)}"
    takeover_text = f"{format_count(len(entry.taken_over), 'rule')} taken over" if entry.taken_over else ""
    return "; ".join(filter(None, [_summarize_change(entry.change), takeover_text])) or "no rules"


def _summarize_change(change: Change) -> str:
    rules, keys = change.changed_rules, change.keys
    targets = [str(rule.scope) for rule in rules] or [format_level_path(block.levels) for block in change.blocks]
    if not keys:
        return ""
    # Other actions, such as a tool's request, can both set and remove keys.
    removed_keys = set() if change.action in _REMOVING_ACTIONS else change.removed_keys
    names = (f"{format_key(key)} (removed)" if key in removed_keys else format_key(key) for key in keys)
    return f"{format_names(names)} for {format_names(dict.fromkeys(targets))}"


def _format_run_kind(run: StoredRun | RunRow) -> str:
    return run.kind if run.stage is None else f"{run.kind} {run.stage}"


def _format_run(details: RunDetails) -> Iterator[str]:
    """Format a run's metadata and report. If the run has no report, list the completed nodes instead."""
    run = details.run
    yield f"Run {run.id}: {run.outcome}"
    yield sanitize_line(f"  {_format_run_kind(run)} of environment {run.environment} from {run.source}")
    yield sanitize_line(f"  started {format_time(run.started)} by {run.author} on {run.host} (process {run.pid})")
    if run.digest:
        yield f"  plan digest {run.digest}"
    yield ""
    if details.report is not None:
        yield from details.report["text"]
        return
    yield f"The run has no report. It completed {format_count(len(details.nodes), 'node')}:"
    for node in details.nodes:
        yield f"  node {sanitize_line(node.node)}: {node.outcome}, {node.uploads} uploaded, {node.writes} written"


def _format_change(details: ChangeDetails) -> Iterator[str]:
    change = details.change
    yield f"Change {change.revision} of environment {details.environment_id}: {change.action}"
    author_text = f"by {change.author}, {format_time(change.time)}{f': {change.reason}' if change.reason else ''}"
    yield f"  {author_text}"
    for verb, rules in (("Unset", change.removed), ("Set", change.added)):
        for rule in rules:
            yield f"{verb} {format_assignment(rule, rule.value)}"
            if format_rule_author(rule) != author_text:
                yield f"  {format_rule_author(rule)}"
    if isinstance(change, ArchivedChange):
        yield "  This change is too old to be undone."
        for item in details.key_changes:
            yield f"Changed {_format_key_change(item)}" + (f": {item.reason}" if item.reason else "")
    for rule in details.taken_over:
        yield f"Took over {format_assignment(rule, rule.value)} from {describe_origin(rule)}"
    for block, leaf_changes in details.differences.items():
        yield f"Changed {block}"
        yield from (
            ["  the details are no longer kept"] if leaf_changes is None else map(_format_indented_change, leaf_changes)
        )


def _format_key_change(change: KeyChange | KeyEntry) -> str:
    before, after = (text or "(absent)" for text in (change.before, change.after))
    scope = f" for {change.applies_to}" if change.applies_to else ""
    nodes = f" on {format_node_ids(change.nodes)}" if change.nodes else ""
    # One rule can change different values in two of a node's files.
    sources = f" ({format_names(change.data_sources)})" if change.data_sources else ""
    return f"{format_key(change.key)}{scope}: {before} -> {after}{nodes}{sources}"


def _format_indented_change(leaf_change: LeafChange) -> str:
    return f"  {format_leaf_change(leaf_change)}"
