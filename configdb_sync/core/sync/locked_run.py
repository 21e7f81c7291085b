"""Run a sync while holding the environment lock, and update the sync history and approvals."""

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

from configdb_sync.basics.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.basics.common.optional_steps import Step
from configdb_sync.core.sync.limits import Deadline
from configdb_sync.core.sync.plan import is_outage
from configdb_sync.core.sync.report.formats import render_for_storage
from configdb_sync.core.sync.report.outcome import Report
from configdb_sync.core.sync.report.progress import NullListener, RunProgress
from configdb_sync.core.sync.run import Run
from configdb_sync.core.sync.upload_history import record_uploads
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.infrastructure.store.approvals import Approvals, UnsafeChange
from configdb_sync.infrastructure.store.lease import lock_environment
from configdb_sync.infrastructure.store.runs import INTERRUPTED, RunInfo, RunJournal, RunStore
from configdb_sync.infrastructure.store.uploads import UploadStore


@dataclass(frozen=True)
class RunSession:
    """Wraps a sync run with locking, history recording and the handling of approved changes.

    Attributes:
        wait_seconds: How long to wait for another sync to release the environment lock.
        keep_runs: How many of the environment's syncs to keep in the history.
        on_finished: Called with the report while the environment is still locked.
    """

    run: Run
    info: RunInfo
    state_directory: Path
    deadline: Deadline
    progress: RunProgress
    wait_seconds: float = 240.0
    keep_runs: int = 50
    on_finished: Callable[[Run, Report], None] = lambda _run, _report: None

    def sync(self) -> Report:
        """Run the sync and record it in the history.

        Raises ``BusyError`` if the lock cannot be acquired in time. Errors from ``Run.sync`` are propagated.
        """
        with self._lock_environment() as deadline:
            journal = self._open_journal()
            journal.begin()
            try:
                report = replace(self.run, journal=journal, deadline=deadline).sync(
                    self.progress, self._load_approved_changes(deadline)
                )
            except ConfigDBSyncError as error:
                exit_code = get_exit_code(error)
                if self._is_invocation_error(exit_code):
                    self._discard_run_record(journal)
                else:
                    self._record_aborted_run(journal, error, exit_code.name, exit_code)
                raise
            except BaseException:
                self._record_aborted_run(
                    journal, ConfigDBSyncError("the run was interrupted"), INTERRUPTED, ExitCode.INTERNAL
                )
                raise
            if self._is_invocation_error(report.exit_code):
                self._discard_run_record(journal)
                return report
            if not self.run.options.is_narrowed and report.fatal_error is None:
                report = replace(report, is_outage=is_outage((node.plan for node in report.nodes), report.missing_ids))
            self._update_approvals(report)
            with self.run.optional_steps.guard(Step.FINDINGS):
                self.on_finished(self.run, report)
            self._record_finished_run(journal, report)
            return report

    def save_partial_report(self, report: Report) -> None:
        """Record a run that has timed out, just before the process exits."""
        self._record_finished_run(self._open_journal(), report)

    @contextmanager
    def _lock_environment(self) -> Iterator[Deadline]:
        """Hold the environment's lock and lease. Yield a deadline that checks the lease before each step."""
        run = self.run
        with lock_environment(
            run.database,
            self.state_directory,
            run.options.environment,
            holder=run.run_id,
            host=self.info.host,
            wait=self.deadline.clamp_wait(self.wait_seconds),
            clock=run.clock,
        ) as lease:
            yield self.deadline.with_guard(lease.check)

    def _open_journal(self) -> RunJournal:
        return RunJournal(self.run.database, self.info, self.run.clock, all_nodes=not self.run.options.is_narrowed)

    def _load_approved_changes(self, deadline: Deadline) -> frozenset[UnsafeChange]:
        """Return the unsafe changes that the operator has approved.

        If an approved digest does not belong to any previously reported changes, it is checked against a new plan.
        """
        approvals, environment = Approvals(self.run.database, self.run.clock), self.run.options.environment
        changes, unmatched_digests = approvals.list_approved(environment)
        if unmatched_digests:
            plan = replace(self.run, deadline=deadline, listener=NullListener()).plan()
            if plan.unsafe_digest in unmatched_digests:
                approvals.attach_changes(environment, plan.unsafe_changes)
                changes |= frozenset(plan.unsafe_changes)
        return changes

    def _update_approvals(self, report: Report) -> None:
        """Mark the approvals of applied changes as used, and store the changes that were withheld."""
        approvals, environment = Approvals(self.run.database, self.run.clock), self.run.options.environment
        changed_documents = {
            (node.plan.node, name) for node in report.nodes for name in (*node.uploaded_sources, *node.written_sources)
        }
        failed_documents = {(node.plan.node, problem.data_source) for node in report.nodes for problem in node.problems}
        approvals.consume(environment, report.run_id, frozenset(changed_documents - failed_documents))
        approvals.record_withheld(environment, report.run_id, report.unsafe_changes)

    def _is_invocation_error(self, exit_code: ExitCode) -> bool:
        """Return whether a manual sync did nothing because of an invalid argument, such as an unknown node.

        Such a sync is not recorded, because it would trigger alerts and hide the outcome of the last real sync.
        """
        options = self.run.options
        if options.stage is not None:
            return False
        if exit_code is ExitCode.ENVIRONMENT:
            return not RunStore(self.run.database, self.run.clock).list_sources(options.environment)
        return exit_code in {ExitCode.USAGE, ExitCode.CHANGED} and not self.progress.has_started

    def _discard_run_record(self, journal: RunJournal) -> None:
        journal.discard()
        self._update_status()

    def _record_finished_run(self, journal: RunJournal, report: Report) -> None:
        totals: Mapping[str, int | str] = {}
        stored_report = None
        # The outcome is stored even without a report, because it proves that the stage has run.
        with self.run.optional_steps.guard(Step.REPORT):
            totals = report.totals
            stored_report = render_for_storage(report)
        with self.run.optional_steps.guard(Step.HISTORY):
            journal.finish(report.outcome, totals, stored_report, self.run.nodes.list_ids(), self.keep_runs)
        self._record_uploads(report)
        self._update_status()

    def _record_aborted_run(
        self, journal: RunJournal, error: ConfigDBSyncError, outcome: str, exit_code: ExitCode
    ) -> None:
        self.progress.stop(error)
        with self.run.optional_steps.guard(Step.HISTORY):
            report = self.progress.build_report()
            journal.abort(outcome, exit_code, render_for_storage(report))
            self._record_uploads(report)
        self._update_status()

    def _record_uploads(self, report: Report) -> None:
        with self.run.optional_steps.guard(Step.HISTORY):
            record_uploads(UploadStore(self.run.database, self.info.environment), self.info, report)

    def _update_status(self) -> None:
        with self.run.optional_steps.attempt(Step.STATUS):
            self.run.owners.mark_run_finished(self.run.options.environment)
