"""Prints the results of ``plan`` and ``sync``, ends a hung run in time, and reports to a deployment (U14, F5)."""

from __future__ import annotations

import os
import sys
import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Self

import click

from configdb_sync.api.environment import Environment, Side
from configdb_sync.api.runs import SyncJob
from configdb_sync.cli.output import create_progress, show_lines, write_file_atomically
from configdb_sync.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.errors import ConfigDBSyncError, SettingsError
from configdb_sync.sync.deployment import (
    DEFAULT_POLICY,
    FailureKind,
    FailurePolicy,
    NodeStatuses,
    WithoutNailgun,
    evaluate_error,
    evaluate_report,
    format_stage_error,
    format_stage_log,
)
from configdb_sync.sync.plan import Plan
from configdb_sync.sync.render.formats import detect_format, render_result
from configdb_sync.sync.report import Report, get_plan_exit_code
from configdb_sync.sync.run_options import Stage

LAST_WORDS = 1.0
"""Seconds that a watchdog gives to what is done after the report."""


@dataclass(frozen=True)
class ResultWriter:
    """Where a result goes: to standard output in one of ``render.FORMS``, and to the file of ``--report``.

    ``brief``: standard output has the same change of many nodes once.
    """

    form: str
    report: Path | None
    brief: bool = False

    def check(self) -> None:
        """Raise ``SettingsError`` if the result can't be shown or written so, before anything is done."""
        if self.brief and self.form == "json":
            raise SettingsError("--summary and --format json exclude each other", hint="JSON has every node")
        if self.report is None:
            return
        detect_format(self.report)
        if self.report.is_dir():
            raise SettingsError(f"the report {self.report} can't be written: it is a directory", hint=_ANOTHER)
        if not os.access(self.report.absolute().parent, os.W_OK | os.X_OK):
            raise SettingsError(
                f"the report {self.report} can't be written: its directory does not exist or is not writable",
                hint=_ANOTHER,
            )

    def write(self, found: Plan | Report) -> None:
        """Write the report in the form of its ending, whole or not at all. Raises ``SettingsError``."""
        if self.report is None:
            return
        try:
            write_file_atomically(self.report, "\n".join(render_result(found, detect_format(self.report))) + "\n")
        except OSError as error:
            raise SettingsError(
                f"the report {self.report} can't be written: {error.strerror}", hint=_ANOTHER
            ) from error

    def show(self, found: Plan | Report) -> None:
        """Print the result."""
        show_lines(render_result(found, self.form, brief=self.brief), color=self.form == "text")


_ANOTHER = "name another file with --report"


def plan(
    env: Environment,
    writer: ResultWriter,
    *,
    node: Sequence[str] | None,
    role: Sequence[str] | None,
    accept: Side | None,
    tell_drift: bool,
) -> ExitCode:
    """Print a plan. With ``tell_drift``, pending changes have their own exit code."""
    writer.check()
    with create_progress() as listener:
        result = env.plan(node=node, role=role, accept=accept, listener=listener)
    writer.write(result)
    writer.show(result)
    return get_plan_exit_code(result, report_drift=tell_drift)


def sync(
    env: Environment,
    writer: ResultWriter,
    deployment: Deployment | None = None,
    *,
    node: Sequence[str] | None = None,
    role: Sequence[str] | None = None,
    accept: Side | None = None,
    digest: str | None = None,
    force: str | None = None,
) -> ExitCode:
    """Sync under a watchdog and print the report, in the short form if a deployment is the caller.

    The run takes the ID that the command's log lines carry, so a command can call this only once.
    """
    if deployment is not None:
        deployment.policy = frozenset(map(FailureKind, env.session.settings.failure_policy))
    writer.check()
    statuses: NodeStatuses = WithoutNailgun()

    def print_report(report: Report) -> ExitCode:
        writer.write(report)
        if deployment is not None:
            return deployment.say(report, statuses)
        writer.show(report)
        return report.exit_code

    def create_watchdog(job: SyncJob) -> Watchdog:
        nonlocal statuses
        statuses = job
        seconds = job.deadline.hard_timeout
        return Watchdog(seconds, lambda: print_report(job.time_out()), job.save_partial_report)

    with create_progress() as listener:
        report = env.sync(
            node=node,
            role=role,
            accept=accept,
            digest=digest,
            force=force,
            stage=None if deployment is None else deployment.stage,
            run_id=env.session.run_id,
            listener=listener,
            on_note=None if deployment is None else click.echo,
            supervise=create_watchdog,
        )
    return print_report(report)


@dataclass
class Deployment:
    """The task of Fuel's deployment that calls. ``policy`` is the default one until the settings are read.

    Whatever ends the run, the last line says what to do, and the exit code says whether the deployment goes on.
    """

    stage: Stage
    policy: FailurePolicy = DEFAULT_POLICY

    @classmethod
    def of(cls, stage: str) -> Self:
        """Return the deployment of a stage, by its name."""
        return cls(Stage(stage))

    def call(self, run: Callable[[Self], ExitCode]) -> ExitCode:
        """Call what carries out the run; report any error that leaves it, except for wrong options."""
        try:
            return run(self)
        except ConfigDBSyncError as error:
            return self._say_error(error, get_exit_code(error))
        except click.ClickException:
            raise
        except Exception as error:
            # The log is readable by everyone, and the error's text may hold a secret.
            return self._say_error(_internal(error), ExitCode.INTERNAL)

    def say(self, report: Report, nodes: NodeStatuses) -> ExitCode:
        """Print the lines about a run and return the exit code."""
        found = evaluate_report(
            report, self.stage, self.policy, None if report.exit_code is ExitCode.OK else nodes.statuses
        )
        click.echo("\n".join(format_stage_log(report, found)))
        return found.exit_code

    def _say_error(self, error: ConfigDBSyncError, code: ExitCode) -> ExitCode:
        found = evaluate_error(error, code, self.stage, self.policy)
        click.echo("\n".join(format_stage_error(error, found)))
        return found.exit_code


def _internal(error: Exception) -> ConfigDBSyncError:
    trace = error.__traceback__
    while trace is not None and trace.tb_next is not None:
        trace = trace.tb_next
    where = "" if trace is None else f" in {Path(trace.tb_frame.f_code.co_filename).name}, line {trace.tb_lineno}"
    return ConfigDBSyncError(
        f"internal error: {type(error).__name__}{where}",
        hint="run the same command without --stage for the details, and report them",
    )


class Watchdog:
    """Ends the process in time even if something hangs: a run may end at any moment, but its report must not be lost.

    After ``seconds`` it calls ``act`` from a thread of its own and ends the process with the code that ``act`` returns.
    ``act`` prints the report. ``then``, which may hang itself, gets a second. With None for ``seconds`` it never acts.
    """

    def __init__(self, seconds: float | None, act: Callable[[], int], then: Callable[[], None]) -> None:
        self._seconds = seconds
        self._act = act
        self._then = then
        self._over = threading.Event()
        self._acting = threading.Lock()

    def __enter__(self) -> Self:
        if self._seconds is not None:
            threading.Thread(target=self._watch, name="watchdog", daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        # If it acts already, it ends the process: this thread must not go on.
        with self._acting:
            self._over.set()

    def _watch(self) -> None:
        if self._over.wait(self._seconds):
            return
        with self._acting:
            if not self._over.is_set():
                code = 1
                try:
                    code = self._act()
                    sys.stdout.flush()
                    last = threading.Thread(target=self._then, name="last words", daemon=True)
                    last.start()
                    last.join(LAST_WORDS)
                finally:
                    os._exit(code)
