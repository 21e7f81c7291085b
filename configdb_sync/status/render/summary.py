"""A Markdown summary of what happened in environments during a period (U14, U27, U29)."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator
from datetime import UTC, datetime

from configdb_sync.common.names import parse_level_path
from configdb_sync.errors import NotFoundError, UnsupportedError
from configdb_sync.hiera.keys import format_key
from configdb_sync.overrides.storage import RENDER_COMMENT
from configdb_sync.status.parameters import OverridesQuery, SearchQuery
from configdb_sync.status.reader import StatusReader
from configdb_sync.status.render.html import format_value
from configdb_sync.status.render.links import format_level
from configdb_sync.status.representations import EnvironmentStatus, FindingItem, OverrideItem, RunItem
from configdb_sync.store.runs import RUNNING
from configdb_sync.sync.render.markdown import format_code
from configdb_sync.sync.render.wording import format_count
from configdb_sync.tenants.parameters import DataSourceQuery, NumberedPageQuery
from configdb_sync.tenants.paths import ResourcePath

MAX_SECTION_LINES = 50
"""The most lines in a section, and the most documents whose history is read. The rest are only counted."""


def render_summary(
    reader: StatusReader, environments: Iterable[EnvironmentStatus], since: datetime, now: datetime
) -> Iterator[str]:
    """Yield the lines of the summary. Raises ``ConfigDBSyncError``.

    Overrides count as expiring soon if they expire within another period of the same length.
    """
    limit = reader.limits.max_page_size
    yield f"# ConfigDB from {_format_time(since)} to {_format_time(now)} UTC"
    for environment in environments:
        environment_id = environment.environment
        yield from ("", f"## Environment {environment_id}", "")
        details = f": {format_code(environment.status_details)}" if environment.status_details else ""
        source_count_text = format_count(environment.data_source_count, "data source")
        yield f"{environment.status or 'unknown'}{details}, {source_count_text}."

        runs = reader.list_runs(None, environment_id, NumberedPageQuery(limit=limit)).runs
        yield from _render_runs([run for run in runs if run.started_at >= since])

        changes = [
            *_describe_rule_changes(reader, environment_id, since),
            *_describe_raw_override_changes(reader, environment_id, since),
        ]
        yield from _render_section("Changed overrides", changes)
        overrides = reader.list_overrides(None, environment_id, OverridesQuery(limit=limit)).overrides
        yield from _render_overrides(overrides, expiring_before=now + (now - since))

        findings = reader.list_findings(None, environment_id, SearchQuery(limit=limit), since)
        yield from _render_section("Open findings", [_describe_finding(finding) for finding in findings.findings])
        yield from _render_section("Resolved findings", [_describe_finding(finding) for finding in findings.resolved])


def _render_runs(runs: list[RunItem]) -> Iterator[str]:
    """Yield the totals of the runs, and a section that lists those with problems."""
    failed_runs = [run for run in runs if run.outcome not in {"OK", RUNNING}]
    file_count = sum(run.writes or 0 for run in runs)
    yield ""
    yield (
        f"{format_count(len(runs), 'run')}, {len(failed_runs)} with problems; "
        f"{format_count(file_count, 'file')} written on nodes."
    )
    lines = [
        f"{_format_time(run.started_at)}: {run.outcome}, {format_count(run.failed_node_count, 'node')} failed,"
        f" by {format_code(run.author or '?')} ({format_code(run.id)})"
        for run in failed_runs
    ]
    yield from _render_section("Runs with problems", lines)


def _render_overrides(overrides: list[OverrideItem], expiring_before: datetime) -> Iterator[str]:
    """Yield the sections about overrides that expire soon and overrides that have no effect."""
    expiring_lines = [
        f"{_describe_override(override)}, until {_format_time(override.expires_at)}"
        for override in overrides
        if override.expires_at and not override.expired and override.expires_at <= expiring_before
    ]
    yield from _render_section("Overrides that expire soon", expiring_lines)
    ineffective_lines = [
        f"{_describe_override(override)}: {format_code(override.state)}"
        for override in overrides
        if override.ineffective
    ]
    yield from _render_section("Overrides without effect", ineffective_lines)


def _describe_rule_changes(reader: StatusReader, environment_id: int, since: datetime) -> Iterator[str]:
    """Yield a line for each rule that was set or removed in the period, newest first."""
    with contextlib.suppress(NotFoundError):
        rule_set, masker = reader.require_document_reader().read_rules(environment_id)
        for change in reversed(rule_set.history):
            if change.time < since:
                continue
            old_values, new_values = (
                {
                    rule.id: "removed" if rule.remove else format_value(masker.mask(rule.key, rule.value))
                    for rule in rules
                }
                for rules in (change.removed, change.added)
            )
            attribution = _format_time_author_reason(change.time, change.author, change.reason)
            for rule_id in old_values | new_values:
                scope, key, _ = rule_id
                difference = _describe_value_change(key, old_values.get(rule_id), new_values.get(rule_id))
                yield f"{difference} for {format_code(str(scope))}, {attribution}"


def _describe_raw_override_changes(reader: StatusReader, environment_id: int, since: datetime) -> Iterator[str]:
    """Yield a line for each key of a raw override that changed in the period."""
    documents = []
    with contextlib.suppress(UnsupportedError):  # Some servers cannot list overrides.
        documents = [
            document
            for document in reader.require_document_reader().get_client().list_overrides(environment_id)
            if document.time is not None and datetime.fromisoformat(document.time) >= since
        ]
    # List the documents generated from rules last. One rule produces many, which must not crowd out the manual changes.
    documents.sort(key=lambda document: document.comment == RENDER_COMMENT)
    owners = reader.read_owners(environment_id, None)
    for document in documents[:MAX_SECTION_LINES]:
        owner = owners.get(document.data_source)
        if owner is None or owner.resource.definition is None:
            continue
        level = format_level(dict(parse_level_path(document.level_path)))
        path = ResourcePath(owner.tenant, environment_id, document.data_source)
        history = reader.get_history(path, owner.resource, DataSourceQuery(level=level, limit=MAX_SECTION_LINES))
        location = format_code(f"{document.data_source} at {level or 'the root'}")
        versions = [version for version in history.versions if version.time >= since]
        for version in versions:
            if version.comment != RENDER_COMMENT:
                attribution = _format_time_author_reason(version.time, version.author, version.comment)
                for change in version.changes or ():
                    difference = _describe_value_change(tuple(change.key), change.before, change.after)
                    yield f"{difference} in {location}, {attribution}"
        if history.versions_next is not None and len(versions) == len(history.versions):
            yield f"and older changes in {location}"
    if omitted_count := sum(document.comment != RENDER_COMMENT for document in documents[MAX_SECTION_LINES:]):
        yield f"and changes in {omitted_count} more documents"


def _render_section(title: str, lines: list[str]) -> Iterator[str]:
    """Yield a Markdown heading and a bulleted list, or nothing if there are no lines."""
    if not lines:
        return
    yield from ("", f"### {title}", "")
    yield from (f"- {line}" for line in lines[:MAX_SECTION_LINES])
    if len(lines) > MAX_SECTION_LINES:
        yield f"- and {len(lines) - MAX_SECTION_LINES} more"


def _describe_value_change(key: tuple[str, ...], before: str | None, after: str | None) -> str:
    return format_code(f"{format_key(key)}: {before or 'nothing'} -> {after or 'nothing'}")


def _format_time_author_reason(time: datetime, author: str | None, reason: str | None) -> str:
    """Return when, by whom and why a change was made."""
    time_and_author = f"{_format_time(time)} {format_code(author or '?')}"
    return f"{time_and_author}: {format_code(reason)}" if reason else time_and_author


def _describe_override(override: OverrideItem) -> str:
    value = " removed" if override.remove else f" = {format_value(override.value)}"
    assignment = format_code(format_key(override.key) + value)
    source = f" in {format_code(override.data_source)}" if override.data_source else ""
    author = "raw" if override.kind == "raw" else format_code(override.author or "?")
    reason = f", {format_code(override.reason)}" if override.reason else ""
    return f"{assignment} for {format_code(override.applies_to)}{source}, {author}{reason}"


def _describe_finding(finding: FindingItem) -> str:
    location = [finding.node and f"node {finding.node}", finding.data_source, finding.level, finding.key]
    subject = " ".join([finding.kind, *(format_code(part) for part in location if part)])
    return f"{subject}: {format_code(finding.text)}, since {_format_time(finding.first_seen_at)}"


def _format_time(time: datetime) -> str:
    return f"{time.astimezone(UTC):%Y-%m-%d %H:%M}"
