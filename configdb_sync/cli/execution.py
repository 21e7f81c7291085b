"""Run a sync from the command line, and print plans and reports.

This module also terminates a sync that hangs. When the sync runs as a deployment stage, the module produces the log and
the exit code that Fuel expects.
"""

import os
import sys
import threading
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self

import click

from configdb_sync.api.environment import Environment
from configdb_sync.api.wiring.runs import SyncJob
from configdb_sync.basics.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.basics.common.hints import add_environment
from configdb_sync.basics.common.optional_steps import Step
from configdb_sync.basics.common.private_files import write_file_atomically
from configdb_sync.basics.common.redaction import locate_exception
from configdb_sync.basics.common.stages import Stage
from configdb_sync.cli.formats import format_json
from configdb_sync.cli.help import add_options_to_suggestions, replace_parameter_names_in_error
from configdb_sync.cli.output import show_escaped_lines
from configdb_sync.cli.progress import create_progress
from configdb_sync.core.sync.plan import Plan
from configdb_sync.core.sync.report.formats import build_output, detect_format, render_result
from configdb_sync.core.sync.report.outcome import Report
from configdb_sync.core.sync.stages import (
    DEFAULT_POLICY,
    FailureKind,
    FailurePolicy,
    apply_policy_to_error,
    apply_policy_to_report,
    format_missing_log,
    format_stage_error,
    format_stage_log,
)
from configdb_sync.errors import ConfigDBSyncError, OutOfTimeError, SettingsError

CLEANUP_TIMEOUT_SECONDS = 1.0


@dataclass(frozen=True)
class ResultWriter:
    """Prints a plan or report, and saves it to the file given with ``--report``.

    ``brief`` shortens what is printed (see ``render_result``). The file is never shortened.
    """

    output_format: str = "text"
    report_path: Path | None = None
    brief: bool = False

    def check_report_path(self) -> None:
        """Raise ``SettingsError`` if the report file cannot be written.

        Call this before the sync starts, so that a bad path is detected before anything is changed.
        """
        if self.report_path is None:
            return
        detect_format(self.report_path)
        if self.report_path.is_dir():
            raise self._build_write_error("it is a directory")
        if not os.access(self.report_path.absolute().parent, os.W_OK | os.X_OK):
            raise self._build_write_error("its directory does not exist or is not writable")

    def save(self, result: Plan | Report) -> None:
        """Write the report file atomically, in the format of its extension. Raises ``SettingsError``."""
        if self.report_path is None:
            return
        lines = _render_lines(result, detect_format(self.report_path), brief=False)
        try:
            write_file_atomically(self.report_path, add_environment("\n".join(lines), result.environment) + "\n")
        except OSError as error:
            raise self._build_write_error(error.strerror) from error

    def show(self, result: Plan | Report) -> None:
        """Print the result."""
        lines = _render_lines(result, self.output_format, brief=self.brief)
        if self.output_format == "text":
            show_escaped_lines(lines)
        else:
            click.echo(add_environment("\n".join(lines), result.environment))

    def _build_write_error(self, reason: str | None) -> SettingsError:
        return SettingsError(
            f"cannot write the report {self.report_path}: {reason}", hint="choose another file with --report"
        )


def _render_lines(result: Plan | Report, output_format: str, *, brief: bool) -> Iterable[str]:
    if output_format == "json":
        return [format_json(build_output(result))]
    return render_result(result, output_format, brief=brief)


@dataclass
class StageTask:
    """Handles the log and exit code of a command that runs as a stage of a Fuel deployment.

    Regardless of the outcome, the last log line tells the operator what to do, and the exit code determines whether
    Fuel continues.

    ``policy`` determines which failures stop the deployment. The default policy applies until the settings are loaded.
    """

    stage: Stage
    policy: FailurePolicy = DEFAULT_POLICY

    def run(self, command: Callable[[], ExitCode]) -> ExitCode:
        """Call the command and return its exit code.

        Errors are logged and converted to an exit code. Only usage errors propagate to the caller.
        """
        try:
            return command()
        except ConfigDBSyncError as error:
            return self._log_error_and_get_exit_code(error, get_exit_code(error))
        except click.ClickException:
            raise
        except Exception as error:
            # The log is world-readable, and the error's message may contain a secret.
            return self._log_error_and_get_exit_code(_build_internal_error(error), ExitCode.INTERNAL)

    def publish_report(self, report: Report, job: SyncJob, writer: ResultWriter) -> ExitCode:
        """Save the report file, print the log of a sync, and return the task's exit code."""
        result = apply_policy_to_report(report, self.stage, self.policy, job.node_statuses)
        log = format_missing_log(result)
        with job.optional_steps.guard(Step.REPORT):
            writer.save(report)
            log = "\n".join(format_stage_log(report, result))
        # A sync that has timed out must exit now, and may be hanging in the state database.
        if not isinstance(report.fatal_error, OutOfTimeError):
            job.save_internal_errors()
        click.echo(add_environment(log, report.environment))
        return result.exit_code

    def _log_error_and_get_exit_code(self, error: ConfigDBSyncError, exit_code: ExitCode) -> ExitCode:
        """Print an error to the Fuel task's log, and return the exit code that the failure policy requires."""
        replace_parameter_names_in_error(error)
        result = apply_policy_to_error(error, exit_code, self.stage, self.policy)
        click.echo(add_options_to_suggestions("\n".join(format_stage_error(error, result))))
        return result.exit_code


def _build_internal_error(error: Exception) -> ConfigDBSyncError:
    """Build an error that reports an unexpected exception's type and location, but omits its message."""
    return ConfigDBSyncError(
        f"internal error: {locate_exception(error)}",
        hint="run the same command without --stage to see the details, and report the bug",
    )


def sync(env: Environment, writer: ResultWriter, task: StageTask | None = None, **options: Any) -> ExitCode:
    """Run a sync with a time limit, and print its report.

    If the sync runs as a deployment stage, the log for the Fuel task is printed instead of the report.
    ``options`` are passed to ``Environment.sync``.

    Call this function only once per command. The sync uses the session's run ID, so a second sync would have the same
    ID.
    """
    if task is not None:
        task.policy = frozenset(map(FailureKind, env.session.settings.failure_policy))
    writer.check_report_path()
    current_job: SyncJob | None = None

    def publish_report(report: Report) -> ExitCode:
        """Save the report file, print the report or the task's log, and return the command's exit code."""
        if report.fatal_error is not None:
            replace_parameter_names_in_error(report.fatal_error)
        if task is not None and current_job is not None:
            return task.publish_report(report, current_job, writer)
        writer.save(report)
        writer.show(report)
        return report.exit_code

    def create_watchdog(job: SyncJob) -> Watchdog:
        nonlocal current_job
        current_job = job
        return Watchdog(
            lambda: job.deadline.hard_timeout,
            lambda: publish_report(job.stop_and_build_report()),
            job.save_partial_report,
        )

    with create_progress() as listener:
        report = env.sync(
            **options,
            stage=None if task is None else task.stage,
            run_id=env.session.run_id,
            listener=listener,
            on_note=None if task is None else click.echo,
            supervise=create_watchdog,
        )
    return publish_report(report)


class Watchdog:
    """A context manager that terminates the process if the enclosed code runs out of time.

    When the time is up, a background thread takes these steps:

    1. It calls ``on_timeout``, which lets a hung sync print its report.
    2. It calls ``cleanup``, with a time limit in case the cleanup also hangs.
    3. It ends the process with the exit code that ``on_timeout`` returned. A sync can safely be killed at any point.

    ``get_seconds`` returns the remaining time, or None to disable the watchdog. It is called again after each wait,
    because the time limit may have been extended.
    """

    def __init__(
        self, get_seconds: Callable[[], float | None], on_timeout: Callable[[], int], cleanup: Callable[[], None]
    ) -> None:
        self._get_seconds = get_seconds
        self._on_timeout = on_timeout
        self._cleanup = cleanup
        self._finished = threading.Event()
        self._exit_lock = threading.Lock()

    def __enter__(self) -> Self:
        if self._get_seconds() is not None:
            threading.Thread(target=self._exit_on_timeout, name="watchdog", daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        # If the timeout has already fired, block here until the watchdog ends the process.
        with self._exit_lock:
            self._finished.set()

    def _exit_on_timeout(self) -> None:
        """Wait for the ``with`` block to finish. On a timeout, run the callbacks and terminate the process."""
        while seconds := self._get_seconds():
            if self._finished.wait(seconds):
                return
        with self._exit_lock:
            if not self._finished.is_set():
                exit_code = 1
                try:
                    exit_code = self._on_timeout()
                    sys.stdout.flush()
                    cleanup_thread = threading.Thread(target=self._cleanup, name="cleanup", daemon=True)
                    cleanup_thread.start()
                    cleanup_thread.join(CLEANUP_TIMEOUT_SECONDS)
                finally:
                    os._exit(exit_code)
