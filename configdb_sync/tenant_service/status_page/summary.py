"""What happened in environments since a time, as Markdown for people who were not there (U14, U27, U29)."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime
from typing import Any

from configdb_sync.api.override_manager import open_manager
from configdb_sync.common.names import parse_level_path
from configdb_sync.errors import NotFoundError, UnsupportedError
from configdb_sync.hiera.keys import format_key
from configdb_sync.overrides.storage import RENDER_COMMENT
from configdb_sync.store.runs import RUNNING
from configdb_sync.sync.render.markdown import format_code
from configdb_sync.sync.render.wording import format_count
from configdb_sync.tenant_service.parameters import DataSourceQuery, NumberedPageQuery, OverridesQuery, SearchQuery
from configdb_sync.tenant_service.status_page.api import StatusApi
from configdb_sync.tenant_service.status_page.html import format_value
from configdb_sync.tenant_service.status_page.links import format_level
from configdb_sync.tenants.paths import ResourcePath

MAX_SECTION_LINES = 50
"""Lines of one kind, and documents whose history is read; the rest is counted."""


def render_summary(
    api: StatusApi, environments: Iterable[Mapping[str, Any]], since: datetime, now: datetime
) -> Iterator[str]:
    """Yield the lines of a summary of environments, which are as ``StatusApi.environments`` gives them.

    Overrides that end within as long a time from now on as has passed since then are named. Raises ``RefusalError``,
    ``ConfigDBError``, ``StateError``.
    """
    yield f"# ConfigDB from {_minute(since.isoformat())} to {_minute(now.isoformat())} UTC"
    for one in environments:
        number = one["environment"]
        yield from ("", f"## Environment {number}", "")
        details = f": {format_code(one['status_details'])}" if one["status_details"] else ""
        yield f"{one['status'] or 'unknown'}{details}, {format_count(one['resource_count'], 'data source')}."
        yield from _runs(api, number, since)
        yield from _listed("Overrides changed", [*_rule_changes(api, number, since), *_raw_changes(api, number, since)])
        overrides = api.list_overrides(None, number, OverridesQuery(limit=api.context.limits.max_page_size)).view[
            "overrides"
        ]
        ending = [
            item
            for item in overrides
            if item["expires_at"]
            and not item["expired"]
            and datetime.fromisoformat(item["expires_at"]) <= now + (now - since)
        ]
        yield from _listed(
            "Overrides that end soon", (f"{_override(item)}, until {_minute(item['expires_at'])}" for item in ending)
        )
        ineffective = [item for item in overrides if item["ineffective"]]
        yield from _listed(
            "Overrides without effect", (f"{_override(item)}: {format_code(item['state'])}" for item in ineffective)
        )
        findings = api.list_findings(None, number, SearchQuery(limit=api.context.limits.max_page_size), since).view
        yield from _listed("Open findings", map(_finding, findings["findings"]))
        yield from _listed("Settled findings", map(_finding, findings["settled"]))


def _runs(api: StatusApi, number: int, since: datetime) -> Iterator[str]:
    runs = [
        one
        for one in api.list_runs(None, number, NumberedPageQuery(limit=api.context.limits.max_page_size)).view["runs"]
        if datetime.fromisoformat(one["started_at"]) >= since
    ]
    bad = [one for one in runs if one["outcome"] not in {"OK", RUNNING}]
    written = sum(one["writes"] or 0 for one in runs)
    yield from (
        "",
        f"{format_count(len(runs), 'run')}, {len(bad)} with problems; {format_count(written, 'file')} written on nodes.",
    )
    yield from _listed(
        "Runs with problems",
        (
            f"{_minute(one['started_at'])}: {one['outcome']}, {format_count(one['nodes_failed'], 'node')} failed,"
            f" by {format_code(one['author'])} ({format_code(one['run'])})"
            for one in bad
        ),
    )


def _rule_changes(api: StatusApi, number: int, since: datetime) -> Iterator[str]:
    """Yield a line for each rule that was set or removed since then, newest first."""
    with contextlib.suppress(NotFoundError), open_manager(api.service.environment(number).session, number) as manager:
        rule_set = manager.storage.read_rules()
        masker = rule_set.extend_masker(manager.masker)
        for change in reversed(rule_set.history):
            if change.time < since:
                continue
            reason = f": {format_code(change.reason)}" if change.reason else ""
            origin = f"{_minute(change.time.isoformat())} {format_code(change.author)}{reason}"
            before, after = (
                {
                    rule.id: "removed" if rule.remove else format_value(masker.mask(rule.key, rule.value))
                    for rule in rules
                }
                for rules in (change.removed, change.added)
            )
            for rule_id in before | after:
                scope, key, _ = rule_id
                values = f"{before.get(rule_id, 'nothing')} -> {after.get(rule_id, 'nothing')}"
                yield f"{format_code(f'{format_key(key)}: {values}')} for {format_code(str(scope))}, {origin}"


def _raw_changes(api: StatusApi, number: int, since: datetime) -> Iterator[str]:
    """Yield what each version of the raw overrides since then changed, and whose it is."""
    if api.context.client is None:
        return
    documents = []
    with contextlib.suppress(UnsupportedError):  # This server lists no overrides.
        documents = [
            one
            for one in api.context.client().list_overrides(number)
            if one.time is not None and datetime.fromisoformat(one.time) >= since
        ]
    # One rule is rendered into many documents, which must not crowd out the others.
    documents.sort(key=lambda document: document.comment == RENDER_COMMENT)
    owners = api.read_owners(number, None)
    for document in documents[:MAX_SECTION_LINES]:
        owner = owners.get(document.data_source)
        if owner is None or owner.tenant is None or owner.resource is None or owner.resource.definition is None:
            continue
        level = format_level(dict(parse_level_path(document.level_path)))
        place = ResourcePath(owner.tenant, number, document.data_source)
        view = api.document(
            place, owner.resource, DataSourceQuery(show="history", level=level, limit=MAX_SECTION_LINES)
        ).view
        where = f"{document.data_source} at {level or 'the root'}"
        older = view["versions_next"] is not None
        for version in view["versions"]:
            if datetime.fromisoformat(version["time"]) < since:
                older = False
                break
            if version["comment"] == RENDER_COMMENT:
                continue
            about = f"{_minute(version['time'])} {format_code(version['author'] or '?')}"
            why = f": {format_code(version['comment'])}" if version["comment"] else ""
            for change in version["changes"] or ():
                values = " -> ".join(part or "nothing" for part in (change["before"], change["after"]))
                key = format_key(tuple(change["key"]))
                yield f"{format_code(f'{key}: {values}')} in {format_code(where)}, {about}{why}"
        if older:
            yield f"and older changes of {format_code(where)}"
    if omitted := sum(document.comment != RENDER_COMMENT for document in documents[MAX_SECTION_LINES:]):
        yield f"and of {omitted} more data sources"


def _listed(title: str, lines: Iterable[str]) -> Iterator[str]:
    found = list(lines)
    if not found:
        return
    yield from ("", f"### {title}", "")
    yield from (f"- {line}" for line in found[:MAX_SECTION_LINES])
    if len(found) > MAX_SECTION_LINES:
        yield f"- and {len(found) - MAX_SECTION_LINES} more"


def _override(item: Mapping[str, Any]) -> str:
    value = " removed" if item["remove"] else f" = {format_value(item['value'])}"
    source = f" in {format_code(item['data_source'])}" if item["data_source"] else ""
    author = "raw" if item["kind"] == "raw" else format_code(item["author"])
    reason = f", {format_code(item['reason'])}" if item["reason"] else ""
    return f"{format_code(format_key(item['key']) + value)} for {format_code(item['applies_to'])}{source}, {author}{reason}"


def _finding(item: Mapping[str, Any]) -> str:
    about = [f"node {item['node']}" if item["node"] else "", item["data_source"], item["level"], item["key"]]
    where = " ".join(format_code(part) for part in about if part)
    return f"{item['kind']}{f' {where}' if where else ''}: {format_code(item['text'])}, since {_minute(item['first_seen_at'])}"


def _minute(text: str) -> str:
    return text[:16].replace("T", " ")
