"""``configdb-sync watch``: looks at environments once or at an interval, and says what is the matter (U29)."""

from __future__ import annotations

import dataclasses
import logging
import secrets
import socket
from collections.abc import Iterable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from configdb_sync.cli.help import command
from configdb_sync.cli.listing import ListOutput, list_options
from configdb_sync.cli.options import PLAN_SETTINGS, env_option, file_option, target_option, with_session
from configdb_sync.cli.output import create_progress, set_log_run_id, write_file_atomically
from configdb_sync.cli.services import with_service_options
from configdb_sync.common.clock import SystemClock, generate_run_id
from configdb_sync.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.common.names import sanitize_line
from configdb_sync.errors import ConfigDBSyncError, EnvironmentMismatchError, SettingsError

if TYPE_CHECKING:
    from configdb_sync.api.session import Session
    from configdb_sync.store.database import Database
    from configdb_sync.store.findings import Finding, StoredFinding, WatchRound
    from configdb_sync.sync.run import Run
    from configdb_sync.watch.round import WatchResult

_DURATION = "DURATION"
_LOG = logging.getLogger(__name__)
_PARALLEL = 2
"""Nodes worked on at once if no setting says how many: the watch is in no hurry, and each takes memory."""


@command("watch", example="configdb-sync watch --env 1 --from mcollective")
@with_session(*PLAN_SETTINGS, "wait", "time_limit", "keep_runs", "page_url")
@with_service_options("watch", only_with="service", exclude="interval")
@env_option("Only this environment; repeat it.  [default: all known]", required=False, multiple=True)
@target_option(
    "--from",
    "from",
    default="mcollective",
    show_default=True,
    metavar="mcollective|DIR|nailgun",
    help="Where to read the nodes: as for `plan`.",
)
@click.option("--apply", is_flag=True, help="Then carry out `sync` where something differs.")
@click.option("--interval", metavar=_DURATION, help="Look again after this time, until stopped: 15m, 1h.")
@click.option("--jitter", metavar=_DURATION, help="Wait a random time, up to this, before each look.")
@click.option("--run-age", default="30d", show_default=True, metavar=_DURATION, help="Longest time without a run.")
@click.option(
    "--expiring", default="7d", show_default=True, metavar=_DURATION, help="Count overrides that end so soon."
)
@file_option("--text-file", text="Also write the metrics to FILE, which the node exporter reads (mode 0644).")
@click.option("--no-notify", is_flag=True, help="Tell the Fuel UI nothing.")
@click.option("--service", is_flag=True, help="Take the options of `services.watch` in the settings file.")
@click.option("--last", "last", is_flag=True, help="Look at nothing; show what the last round found.")
@list_options(
    "environments", *("environment", "kind", "node", "data_source", "level", "key", "text", "count", "first_seen")
)
def watch(
    session: Session,
    *,
    environments: tuple[int, ...],
    interval: str | None,
    jitter: str | None,
    text_file: Path | None,
    last: bool,
    output: ListOutput,
    **asked: Any,
) -> ExitCode:
    """Find what differs between runs, changing nothing.

    Plans each environment, notes what is found in the product's database, and exits with 10 if there is something,
    with another code if an environment could not be looked at. Writes to no node and changes nothing in ConfigDB,
    unless --apply is given.
    """
    from configdb_sync.overrides.expiry import parse_duration

    pause = None if interval is None else parse_duration(interval, "--interval")
    most = None if jitter is None else parse_duration(jitter, "--jitter")
    with closing(session.open_database()) as database:
        if last:
            return _show_last(database, environments, output)
        watcher = _Watcher(session, database, environments, asked)
        while True:
            _sleep(most)
            try:
                code = watcher.look(output)
            except ConfigDBSyncError as error:
                if pause is None:
                    raise
                click.echo(f"configdb-sync: {error}", err=True)
                code = get_exit_code(error)
            if text_file is not None:
                _write_metrics(text_file, database)
            if pause is None:
                return code
            SystemClock().sleep(pause.total_seconds())


def _write_metrics(path: Path, database: Database) -> None:
    from configdb_sync.store.gauges import render_gauges

    try:
        write_file_atomically(path, render_gauges(database, SystemClock()).decode(), 0o644)
    except OSError as error:
        raise SettingsError(
            f"the metrics {path} can't be written: {error.strerror}", hint="name another file with --text-file"
        ) from error


def _sleep(most: timedelta | None) -> None:
    if most is not None:
        SystemClock().sleep(secrets.randbelow(max(1, int(most.total_seconds()))))


def _show_last(database: Database, environments: tuple[int, ...], output: ListOutput) -> ExitCode:
    from configdb_sync.store.findings import FindingStore
    from configdb_sync.watch.findings import get_findings_exit_code

    findings = FindingStore(database, SystemClock())
    rounds = [one for one in findings.read_rounds().values() if not environments or one.environment in environments]
    shown = [(one, tuple(findings.list_open(one.environment))) for one in rounds]
    _show(shown, output)
    return get_findings_exit_code(one.finding for _, found in shown for one in found)


@dataclass(frozen=True)
class _Watcher:
    """What a round of all environments works with."""

    session: Session
    database: Database
    environments: tuple[int, ...]
    asked: dict[str, Any]

    def look(self, output: ListOutput) -> ExitCode:
        """Look at all environments once and show what is found. Raises ``BusyError`` if another one is at work."""
        from configdb_sync.overrides.expiry import parse_duration
        from configdb_sync.watch.findings import FIXED_BY_SYNC_KINDS
        from configdb_sync.watch.round import Watch, WatchLimits

        longest = parse_duration(self.asked["run_age"], "--run-age")
        limits = WatchLimits(longest, parse_duration(self.asked["expiring"], "--expiring"))
        watch = Watch(self.database, self._opened, SystemClock(), limits)
        found: list[WatchResult] = []
        codes: list[ExitCode] = []
        with watch.lock(self.session.run_id, socket.gethostname()):
            for environment in self.environments or self._known():
                seen = watch.check(environment)
                if (
                    self.asked["apply"]
                    and seen.has_plan
                    and FIXED_BY_SYNC_KINDS & {one.finding.kind for one in seen.findings}
                ):
                    codes.append(self._apply(environment))
                    seen = watch.check(environment)
                found.append(seen)
                codes.append(seen.exit)
                if not self.asked["no_notify"]:
                    self._notify(environment, len(seen.findings))
        _show([(one.round, one.findings) for one in found], output)
        return _worst(codes)

    def _apply(self, environment: int) -> ExitCode:
        from configdb_sync.api import Workspace

        run_id = generate_run_id()
        set_log_run_id(run_id)
        try:
            with Workspace.from_session(self.session) as workspace, create_progress() as listener:
                report = workspace.environment(environment, self.asked["from"]).sync(run_id=run_id, listener=listener)
        except ConfigDBSyncError as error:
            click.echo(f"configdb-sync: environment {environment}: {error}", err=True)
            return get_exit_code(error)
        finally:
            set_log_run_id(self.session.run_id)
        return report.exit_code

    def _notify(self, environment: int, count: int) -> None:
        """Tell the Fuel UI, if the settings name Nailgun. A failure is logged: the next round tells it."""
        from configdb_sync.plugin.dashboard_link import update_link
        from configdb_sync.store.findings import FindingStore
        from configdb_sync.watch.notifications import notify

        try:
            session = self.session.for_environment(environment)
            nailgun = session.connect_nailgun(fail_fast=True)
            if nailgun is None:
                return
            with nailgun:
                notify(FindingStore(self.database, SystemClock()), nailgun, environment)
                if session.settings.page_url is not None:
                    update_link(nailgun, environment, session.settings.page_url, count)
        except ConfigDBSyncError as error:
            _LOG.warning("environment %s: the Fuel UI was not told: %s", environment, error)

    @contextmanager
    def _opened(self, environment: int) -> Iterator[Run]:
        from configdb_sync.api.runs import build_options, open_run

        session = self.session.for_environment(environment)
        if session.settings.origins["parallel"] == "default":
            session = dataclasses.replace(session, settings=dataclasses.replace(session.settings, parallel=_PARALLEL))
        options = build_options(session.settings, environment)
        with create_progress() as listener, open_run(session, self.asked["from"], options, listener) as run:
            yield run

    def _known(self) -> list[int]:
        """Return the environments that runs or ConfigDB know; what is kept of those that Fuel no longer has goes.

        Raises ``ConfigDBError`` if ConfigDB can't be asked and no run is remembered.
        """
        from configdb_sync.store.runs import RunStore

        known = {*RunStore(self.database, SystemClock()).list_environments()}
        try:
            with self.session.open_client() as client:
                known |= {one.id for one in client.list_environments() if one.id > 0}
        except ConfigDBSyncError:
            if not known:
                raise
        return [environment for environment in sorted(known) if self._is_there(environment)]

    def _is_there(self, environment: int) -> bool:
        from configdb_sync.store.findings import FindingStore

        try:
            nailgun = self.session.for_environment(environment).connect_nailgun(fail_fast=True)
            if nailgun is not None:
                with nailgun:
                    nailgun.get_cluster(environment)
        except EnvironmentMismatchError:
            FindingStore(self.database, SystemClock()).forget_environment(environment)
            return False
        except ConfigDBSyncError:
            return True  # The round says what is the matter.
        return True


def _worst(codes: Iterable[ExitCode]) -> ExitCode:
    """Return the code that matters most: what failed, else what was found."""
    found = [code for code in codes if code is not ExitCode.OK]
    return next((code for code in found if code is not ExitCode.DRIFT), found[0] if found else ExitCode.OK)


def _show(shown: list[tuple[WatchRound, tuple[StoredFinding, ...]]], output: ListOutput) -> None:
    if not output.is_text:
        entries = [_round_json(done) | {"findings": [_json(one) for one in found]} for done, found in shown]
        rows = [{"environment": done.environment} | _json(one) for done, found in shown for one in found]
        output.show(entries, rows=rows)
        return
    for done, found in shown:
        for line in _lines(done, found):
            click.echo(line)
    if not shown:
        click.echo("There is no environment yet.")


def _lines(done: WatchRound, found: tuple[StoredFinding, ...]) -> Iterator[str]:
    from configdb_sync.overrides.expiry import format_time
    from configdb_sync.store.findings import SKIPPED

    count = f"{len(found)} finding{'' if len(found) == 1 else 's'}" if found else "nothing to report"
    why = f" ({done.text})" if done.text and done.outcome == SKIPPED else ""
    yield f"environment {done.environment}: {'left alone, ' if why else ''}{count}{why}"
    for one in found:
        finding = one.finding
        yield f"  {finding.kind.value}: {_place(finding)}{finding.text}; since {format_time(one.first_seen)}"


def _place(finding: Finding) -> str:
    words = []
    if finding.node:
        words.append(f"node {sanitize_line(finding.node)}")
    if finding.data_source:
        words.append(sanitize_line(finding.data_source))
    if finding.level:
        words.append(f"at {sanitize_line(finding.level)}")
    if finding.key:
        words.append(f"key {sanitize_line(finding.key)}")
    return f"{' '.join(words)}: " if words else ""


def _round_json(done: WatchRound) -> dict[str, Any]:
    return {
        name: value.isoformat(timespec="seconds")
        if name in {"started", "finished", "last_completed"} and value
        else value
        for name, value in vars(done).items()
    }


def _json(one: StoredFinding) -> dict[str, Any]:
    # How a file differs is told by `plan` and the status page: `--last` would read it for every finding.
    hidden = {"environment", "changes"}
    finding = {name: value for name, value in dataclasses.asdict(one.finding).items() if name not in hidden}
    return finding | {"first_seen": one.first_seen.isoformat(timespec="seconds")}
