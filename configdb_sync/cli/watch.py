"""``configdb-sync watch``: check environments once or at an interval, and print the findings."""

import secrets
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict
from datetime import datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any

import click
import msgspec

from configdb_sync.api.watch import Watcher
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.clock import SHORT_RUN_ID_LENGTH
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.hints import add_environment
from configdb_sync.basics.common.times import parse_duration
from configdb_sync.basics.common.wording import format_count, format_names, group_by_line, sanitize_line
from configdb_sync.cli.help import command, is_quiet, replace_parameter_names, set_hint_environment
from configdb_sync.cli.options import (
    SYNC_SETTINGS,
    env_option,
    file_option,
    target_option,
    with_session,
    write_output_file,
)
from configdb_sync.cli.output import set_log_run_id, show_error, show_lines
from configdb_sync.cli.progress import create_progress
from configdb_sync.cli.serve_settings import with_service_options
from configdb_sync.cli.tables import Table, TableOutput, table_options
from configdb_sync.core.overrides.model.expiry import format_time
from configdb_sync.operations.findings.model import StoredFinding, group_findings
from configdb_sync.operations.findings.store import SKIPPED
from configdb_sync.operations.watch.report import EnvironmentCheck, WatchReport
from configdb_sync.operations.watch.round import WatchLimits

_TIMER_INTERVAL = "15m"
"""The default interval in ``configdb-sync-watch.timer``."""


class AppliedSync(msgspec.Struct):
    """A sync that was started by ``watch --apply``.

    If --from was omitted, ``default_source`` is the value that was used for it, such as ``mcollective``. Otherwise,
    ``default_source`` is null.
    """

    run: str
    outcome: str
    uploads: int
    writes: int
    default_source: str | None


class WatchedEnvironment(msgspec.Struct):
    """The latest check of an environment.

    The ``nodes`` and ``overrides`` counts come from a sync plan. If the latest check did not compute a plan, the counts
    are carried over from an earlier check. A finding's node, data source, level and key are empty where they do not
    apply.
    """

    environment: int
    started: datetime
    finished: datetime
    outcome: str
    text: str
    last_completed: datetime | None
    nodes: int | None
    overrides: int | None
    expiring: int | None
    sync: AppliedSync | None
    findings: list[StoredFinding]


class WatchOutput(msgspec.Struct):
    """The open findings of each environment."""

    environments: list[WatchedEnvironment]


_FINDINGS = Table(
    "environments",
    StoredFinding,
    ("environment", "kind", "node", "data_source", "text"),
    truncate=("text",),
    headings={"environment": "env", "data_source": "source"},
    last_columns=("cause", "needs_manual_fix", "file", "error_kind"),
)


@command("watch", example="configdb-sync watch --env 1 --from mcollective")
@with_session(*SYNC_SETTINGS, "page_url", needs_state=False)
@with_service_options("watch", only_with="service", exclude="interval")
@env_option(
    "An environment to check; may be repeated.  [default: the env setting, the environment in --from DIR, or all"
    " environments]",
    multiple=True,
)
@target_option(
    "--from",
    "from",
    metavar="mcollective|DIR|nailgun",
    help="Where to read the nodes' settings, as for `plan`.  [default: the source of the last sync, or mcollective]",
)
@click.option("--apply", is_flag=True, help="Sync the nodes that have pending changes.")
@click.option("--interval", metavar="DURATION", help="Repeat the check at this interval, such as 15m, until stopped.")
@click.option("--jitter", metavar="DURATION", help="Wait a random time, up to this long, before each check.")
@click.option(
    "--run-age",
    default="30d",
    show_default=True,
    metavar="DURATION",
    help="Report environments and nodes whose last sync is older than this.",
)
@click.option(
    "--expiring",
    default="7d",
    show_default=True,
    metavar="DURATION",
    help="Count the rules that expire within this time in the overrides_expiring metric.",
)
@file_option("--text-file", text="Also write the metrics to FILE (mode 0644), for the Prometheus node exporter.")
@click.option("--no-notify", is_flag=True, help="Do not post notifications to the Fuel UI.")
@click.option("--service", is_flag=True, help="Read options from `services.watch` in the settings file.")
@click.option("--last", is_flag=True, help="Only show the findings of the last check.")
@table_options(WatchOutput, _FINDINGS)
def watch(
    session: Session,
    *,
    environments: tuple[int, ...],
    interval: str | None,
    jitter: str | None,
    text_file: Path | None,
    last: bool,
    output: TableOutput,
    **options: Any,
) -> ExitCode:
    """Check for drift and other problems.

    Computes a sync plan for each environment, and stores any problems as findings. The command does not change the
    nodes or ConfigDB unless you add --apply, and it never deploys.

    Exits with status 10 if there are findings, or with another nonzero status if an environment could not be checked.
    """
    # The systemd service checks all environments, even if the `env` setting selects a default environment.
    default_ids = [session.settings.env] if session.settings.env and not options["service"] else []
    service_interval = session.settings.services.get("watch", {}).get("interval") or _TIMER_INTERVAL
    watcher = Watcher(
        session=session,
        environment_ids=environments or default_ids,
        source=options["from"],
        limits=WatchLimits(
            parse_duration(options["run_age"], "--run-age"), parse_duration(options["expiring"], "--expiring")
        ),
        apply=options["apply"],
        notify=not options["no_notify"],
        service_interval=parse_duration(service_interval, "interval") if options["service"] else None,
        create_listener=create_progress,
        on_run_id=set_log_run_id,
    )
    if last:
        return _show_report(watcher.read_stored_report(), output)
    exit_code = ExitCode.OK
    for report in watcher.repeat(
        interval=None if interval is None else parse_duration(interval, "--interval"),
        get_delay=None if jitter is None else partial(_choose_random_delay_seconds, parse_duration(jitter, "--jitter")),
    ):
        exit_code = _show_report(report, output)
        if text_file is not None:
            write_output_file(text_file, watcher.render_metrics(), "--text-file", mode=0o644)
    return exit_code


def check_watch_options(_session: Session, options: Mapping[str, Any]) -> dict[str, Any]:
    """Validate the watch service's options. Raises ``SettingsError`` for an invalid duration.

    Every ``StartupCheck`` function returns its service's listen addresses. The watch service does not listen, so the
    result is empty.
    """
    for name in options.keys() & {"jitter", "run_age", "expiring"}:
        parse_duration(options[name], name)
    return {}


def _choose_random_delay_seconds(max_delay: timedelta) -> int:
    return secrets.randbelow(max(1, int(max_delay.total_seconds())))


def _show_report(report: WatchReport, output: TableOutput) -> ExitCode:
    """Print the errors and findings of one watch cycle, and return its exit code."""
    if report.error is not None:
        show_error(replace_parameter_names(str(report.error)))
        return report.exit_code
    for check in report.checks:
        set_hint_environment(check.result.round.environment)
        if error := check.sync_error:
            show_error(replace_parameter_names(f"cannot sync environment {check.result.round.environment}: {error}"))
        for line in group_by_line(check.discarded_edits):
            show_error(sanitize_line(f"environment {check.result.round.environment}: {line}"))
    set_hint_environment(None)
    environments = [_build_watched_environment(check) for check in report.checks]
    if output.is_text:
        lines = [add_environment(line, env.environment) for env in environments for line in _format_environment(env)]
        show_lines(map(sanitize_line, lines or ([] if is_quiet() else ["No environment has been checked yet."])))
    else:
        output.show(WatchOutput(environments), rows=(row for env in environments for row in env.findings))
    return report.exit_code


def _build_watched_environment(check: EnvironmentCheck) -> WatchedEnvironment:
    watch_round, sync = check.result.round, None
    if (report := check.sync_report) is not None:
        sync = AppliedSync(report.run_id, report.exit_code.name, report.uploads, report.writes, report.default_source)
    fields = asdict(watch_round)
    fields["text"] = add_environment(watch_round.text, watch_round.environment)
    del fields["overdue_at"]
    return WatchedEnvironment(
        **fields,
        sync=sync,
        findings=[msgspec.structs.replace(finding, **finding.location) for finding in check.result.findings],
    )


def _format_environment(environment: WatchedEnvironment) -> Iterator[str]:
    prefix = f"environment {environment.environment}:"
    if sync := environment.sync:
        uploads, writes = format_count(sync.uploads, "document"), format_count(sync.writes, "file")
        source = f" from {sync.default_source}" if sync.default_source else ""
        yield f"{prefix} synced{source} ({sync.outcome}): {uploads} uploaded, {writes} written"
        if not is_quiet():
            yield f"  Run `configdb-sync history show {sync.run[:SHORT_RUN_ID_LENGTH]}` for details."
    findings = format_count(len(environment.findings), "finding") if environment.findings else "no findings"
    groups = group_findings(environment.findings)
    if len(groups) < len(environment.findings):
        findings += f" with {format_count(len(groups), 'cause')}"
    if environment.outcome == SKIPPED:
        findings += f" (skipped: {environment.text})"
    elif environment.text and environment.last_completed == environment.finished:
        # The text of a check that could not be completed is already among its findings.
        findings += f" ({environment.text})"
    yield f"{prefix} {findings}"
    for group in groups:
        text = replace_parameter_names(group[0].text)
        example_label = "for example, " if len({finding.text for finding in group}) > 1 else ""
        since = format_time(min(finding.first_seen_at for finding in group))
        yield f"  {group[0].kind.value}: {_format_location(group)}{example_label}{text}; since {since}"


def _format_location(findings: Sequence[StoredFinding]) -> str:
    """Return a prefix such as "node 2 astute: ", or "" if the findings are about the whole environment."""
    node_ids = dict.fromkeys(finding.node for finding in findings if finding.node)
    names_by_label = {
        "nodes " if len(node_ids) > 1 else "node ": format_names(node_ids),
        "": format_names(dict.fromkeys(finding.data_source for finding in findings if finding.data_source)),
    }
    # Most descriptions already contain the key and its scope, which need not be printed twice.
    details = {"at ": findings[0].level, "key ": findings[0].key}
    names_by_label |= {
        label: name for label, name in details.items() if name and f" {name} " not in f" {findings[0].text} "
    }
    location = " ".join(f"{label}{name}" for label, name in names_by_label.items() if name)
    return f"{location}: " if location else ""
