"""Print runs, changes and the versions of documents (U14, U17). Commands import this module when they run."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import asdict

import click
import msgspec

from configdb_sync.cli.listing import ListOutput
from configdb_sync.cli.output import show_json, show_lines
from configdb_sync.cli.override_output import format_assignment, format_origin, show_wrapped
from configdb_sync.common.jsonvalues import Json
from configdb_sync.common.names import format_level_path, format_names, sanitize_line
from configdb_sync.configdb.model import DocumentAddress, DocumentVersion
from configdb_sync.errors import ConfigDBSyncError, SettingsError
from configdb_sync.hiera.keys import format_key
from configdb_sync.history.entries import ChangeDetails, Entry, Log, RunDetails, get_time
from configdb_sync.history.versions import VersionDiff
from configdb_sync.overrides.expiry import format_time
from configdb_sync.overrides.rules import Change
from configdb_sync.store.runs import StoredRun
from configdb_sync.sync.diff import LeafChange, change_json
from configdb_sync.sync.render.json_values import run_json
from configdb_sync.sync.render.text import format_log_time, format_run, render_run


def show_log(log: Log, output: ListOutput) -> None:
    """Print runs and changes, and why changes are missing if any are."""
    _show_errors(log.errors)
    if output.is_text:
        show_lines([*map(_format_entry, log.entries)] or ["No runs or changes were found."])
    else:
        output.show(map(_serialise_entry, log.entries), {"errors": [str(error) for error in log.errors]})


def show_details(details: RunDetails | ChangeDetails, output: ListOutput) -> None:
    """Print one run or change. Raises ``SettingsError`` if it is not available as Markdown."""
    if isinstance(details, RunDetails):
        _show_run(details, output)
        return
    _refuse_markdown(output)
    if output.is_table:
        output.show([_serialise_entry(details)])
    elif output.is_text:
        show_wrapped(_format_change(details))
    else:
        show_json(_serialise_change(details), output.form)


def show_versions(address: DocumentAddress, kind: str, versions: Sequence[DocumentVersion], output: ListOutput) -> None:
    """Print the versions of a document."""
    if not output.is_text:
        output.show(map(asdict, versions), _serialise_address(address, kind))
        return
    if not versions:
        click.echo(sanitize_line(f"{address.data_source} at {address.level_text} has no {kind}."))
    for version in versions:
        cells = (f"{version.number:>4}", version.time, version.author, version.run, version.comment)
        click.echo(sanitize_line("  ".join(filter(None, cells))))


def show_diff(diff: VersionDiff, output: ListOutput) -> None:
    """Print the differences between two versions."""
    _refuse_markdown(output)
    address = diff.address
    if output.is_text:
        heading = f"{address.data_source} at {address.level_text}, {diff.kind}: version {diff.old} to {diff.new}"
        show_lines(map(sanitize_line, [heading, *map(_format_leaf, diff.changes)]))
    else:
        output.show(
            map(change_json, diff.changes), _serialise_address(address, diff.kind) | {"old": diff.old, "new": diff.new}
        )


def _show_errors(errors: Iterable[ConfigDBSyncError]) -> None:
    for error in errors:
        click.echo(sanitize_line(f"Warning: changes are missing, because they cannot be read: {error}"), err=True)


def _refuse_markdown(output: ListOutput) -> None:
    if output.form == "markdown":
        raise SettingsError("only a run's report is available as Markdown", hint="use --format text")


def _show_run(details: RunDetails, output: ListOutput) -> None:
    run, report = details.run, details.report
    _show_errors(details.errors)
    if output.is_table:
        output.show([_serialise_entry(run)])
    elif not output.is_text:
        extra = {"done": [asdict(node) for node in details.nodes], "report": report and report["json"]}
        show_json(_serialise_entry(run) | extra, output.form)
    elif output.form != "markdown":
        show_lines(render_run(run, details.nodes, report))
    elif report is None:
        raise SettingsError(f"run {run.id} left no report", hint="show it with --format text")
    else:
        click.echo("\n".join(report["markdown"]))


def _summarise(change: Change) -> str:
    rules = (*change.added, *change.removed)
    keys = [*(rule.key for rule in rules), *((block.key,) for block in change.blocks)]
    targets = [str(rule.scope) for rule in rules] or [format_level_path(block.levels) for block in change.blocks]
    if not keys:
        return "no rules"
    return f"{format_names(dict.fromkeys(map(format_key, keys)))} for {format_names(dict.fromkeys(targets))}"


def _format_entry(entry: Entry) -> str:
    if isinstance(entry, StoredRun):
        return format_run(entry)
    change = entry.change
    reason = f": {change.reason}" if change.reason else ""
    return sanitize_line(
        f"{change.revision:<12}  {format_log_time(change.time)}  env {entry.environment_id}  {change.action:<9}"
        f"  {_summarise(change)}  {change.author}{reason}"
    )


def _format_change(details: ChangeDetails) -> Iterator[str]:
    change = details.change
    yield f"Change {change.revision} of environment {details.environment_id}: {change.action}"
    yield f"  by {change.author}, {format_time(change.time)}{f': {change.reason}' if change.reason else ''}"
    for verb, rules in (("Unset", change.removed), ("Set", change.added)):
        for rule in rules:
            yield f"{verb} {format_assignment(rule, rule.value)}"
            yield f"  {format_origin(rule)}"
    for block, leaves in details.differences.items():
        yield f"Changed {block}"
        yield from ["  the values are no longer kept"] if leaves is None else map(_format_leaf, leaves)


def _format_leaf(leaf: LeafChange) -> str:
    sides = " -> ".join(text for text in (leaf.before, leaf.after) if text is not None)
    return f"  {leaf.sign} {format_key(leaf.path)}: {sides}"


def _serialise_entry(entry: Entry) -> dict[str, Json]:
    time = get_time(entry).isoformat(timespec="seconds")
    if isinstance(entry, StoredRun):
        return {"id": entry.id, "type": "run", "time": time, **run_json(entry)}
    change = entry.change
    return {
        "id": str(change.revision),
        "type": "change",
        "time": time,
        "environment": entry.environment_id,
        "kind": change.action,
        "author": change.author,
        "reason": change.reason,
        "summary": _summarise(change),
    }


def _serialise_change(details: ChangeDetails) -> dict[str, Json]:
    blocks = [
        {
            "data_source": block.data_source,
            "level": format_level_path(block.levels),
            "kind": block.kind,
            "key": [block.key],
            "changes": None if leaves is None else [change_json(leaf) for leaf in leaves],
        }
        for block, leaves in details.differences.items()
    ]
    removed, added = msgspec.to_builtins([details.change.removed, details.change.added])
    return _serialise_entry(details) | {"removed": removed, "added": added, "blocks": blocks}


def _serialise_address(address: DocumentAddress, kind: str) -> dict[str, Json]:
    return {"environment": address.env, "level": address.level_text, "data_source": address.data_source, "kind": kind}
