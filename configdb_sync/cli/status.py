"""The commands on whole environments: status, approve (S1-S8, U14, F5)."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from configdb_sync.cli.help import command
from configdb_sync.cli.listing import ListOutput, list_options
from configdb_sync.cli.options import (
    CONNECTION_SETTINGS,
    env_option,
    file_option,
    with_session,
)
from configdb_sync.common.clock import SystemClock
from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.common.private_files import write_file_atomically
from configdb_sync.errors import SettingsError

if TYPE_CHECKING:
    from configdb_sync.api.session import Session
    from configdb_sync.tenant_service.status_page.api import StatusApi

_ALL = 1_000_000
"""Nodes, environments and runs without a limit: a file has no second page."""
_only_env_option = env_option("Only this environment.", required=False)


@command("status", example="configdb-sync status --env 1 --html status.html")
@with_session(*CONNECTION_SETTINGS, "levels")
@_only_env_option
@file_option("--html", "file", text="Also write a page with nodes, runs and documents, readable only by its owner.")
@file_option("--report", text="Also write a summary of what happened as Markdown, readable only by its owner.")
@click.option("--since", metavar="DURATION", help="With --report: how far it reaches back.  [default: 7d]")
@click.option("--exit-code", is_flag=True, help="Exit with 3 for an error or a failed run, 10 for findings.")
@list_options(
    "environments",
    *("environment", "status", "status_details", "resource_count", "findings"),
    *(f"last_run.{name}" for name in ("run", "started_at", "outcome", "nodes", "nodes_failed")),
)
def status(
    session: Session,
    *,
    environment: int | None,
    file: Path | None,
    report: Path | None,
    since: str | None,
    exit_code: bool,
    output: ListOutput,
) -> ExitCode:
    """Show the status and the last run of environments.

    Says how many findings of `watch` are open. `configdb-sync watch --last` lists them.
    """
    from configdb_sync.overrides.expiry import parse_duration
    from configdb_sync.tenant_service.context import ApiLimits, ServiceContext
    from configdb_sync.tenant_service.status_page.api import StatusApi
    from configdb_sync.tenant_service.status_page.queries import StatusHistory

    if since is not None and report is None:
        raise SettingsError("--since is for --report", hint="give --report FILE, or leave out --since")
    reach = parse_duration(since or "7d", "--since")
    session.open_database().close()
    with closing(session.open_registry()) as registry, session.open_client() as client:
        history = StatusHistory(session, registry.database)
        api = StatusApi(ServiceContext(registry, ApiLimits(max_page_size=_ALL), client=lambda: client), history)
        with closing(session.versions):
            found = _listed(api, environment)
            if file is not None:
                # Late: only this needs templates.
                from configdb_sync.tenant_service.status_page.single_file import render_single_file

                _write("page", file, render_single_file(api, SystemClock().now(), environment), "--html")
            if report is not None:
                from configdb_sync.tenant_service.status_page.summary import render_summary

                now = SystemClock().now()
                _write("report", report, "\n".join([*render_summary(api, found, now - reach, now), ""]), "--report")
    code = _status_exit(found) if exit_code else ExitCode.OK
    if not output.is_text:
        output.show(found)
        return code
    for line in map(_status_line, found):
        click.echo(line)
    if not found:
        click.echo("There is no environment yet.")
    if file is not None:
        click.echo(f"the page is {file}")
    if report is not None:
        click.echo(f"the summary is {report}")
    return code


def _status_exit(found: list[dict[str, Any]]) -> ExitCode:
    """Return the exit code of ``--exit-code``: PARTIAL for an error or a failed run, else DRIFT for findings."""
    from configdb_sync.store.runs import RUNNING

    runs = [one["last_run"] for one in found if one["last_run"] is not None]
    bad = any(run["outcome"] not in {ExitCode.OK.name, RUNNING} for run in runs)
    if bad or any(one["status"] == "ERROR" for one in found):
        return ExitCode.PARTIAL
    return ExitCode.DRIFT if any(one["findings"] for one in found) else ExitCode.OK


def _write(what: str, file: Path, text: str, option: str) -> None:
    try:
        write_file_atomically(file, text)
    except OSError as error:
        raise SettingsError(
            f"the {what} {file} can't be written: {error.strerror}", hint=f"name another with {option}"
        ) from error


def _listed(api: StatusApi, environment: int | None) -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = []
    from configdb_sync.tenant_service.parameters import NumberedPageQuery

    query = NumberedPageQuery(limit=_ALL)
    while True:
        page = api.list_environments(query).view
        found += page["environments"]
        if page["environments_next"] is None:
            break
        query = NumberedPageQuery(limit=_ALL, marker=found[-1]["environment"])
    if environment is None:
        return found
    found = [one for one in found if one["environment"] == environment]
    if not found:
        raise SettingsError(f"environment {environment} has had no run", hint="`configdb-sync status` lists all")
    return found


def _status_line(one: dict[str, Any]) -> str:
    run = one["last_run"]
    text = f"environment {one['environment']}: {one['status'] or 'unknown'}"
    if one["status_details"]:
        text += f" ({one['status_details']})"
    if run is not None:
        failed = f", {run['nodes_failed']} failed" if run["nodes_failed"] else ""
        nodes = "" if run["nodes"] is None else f", {run['nodes']} nodes{failed}"
        text += f"; last run {run['started_at'][:19].replace('T', ' ')} {run['outcome']}{nodes}"
    if one["findings"]:
        text += f"; {one['findings']} finding{'s' if one['findings'] > 1 else ''} of the watch"
    return text
