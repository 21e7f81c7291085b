"""Show the progress of a rollout."""

from contextlib import ExitStack

from configdb_sync.basics.common.wording import format_count, format_names, format_node_ids
from configdb_sync.cli.output import show_notes
from configdb_sync.cli.progress import BarProgress, can_show_bar
from configdb_sync.core.deploy.execute.rollout import RolloutListener
from configdb_sync.core.deploy.plan import Batch
from configdb_sync.core.deploy.report import TransactionResult
from configdb_sync.core.deploy.show.plan_text import format_batch
from configdb_sync.core.deploy.show.report_text import format_progress
from configdb_sync.core.deploy.verify.health import HealthWait
from configdb_sync.core.deploy.verify.stability import SETTLE_SECONDS
from configdb_sync.core.sync.report.outcome import Report

_MAX_AWAITED_NAMES = 3
_MIN_WAIT_LINE_SECONDS, _MAX_WAIT_LINE_SECONDS = 4, 15
"""The interval between health check progress lines. The shorter interval applies if the status has changed."""


class ProgressPrinter(RolloutListener):
    """Shows rollout progress on standard error: a bar on a terminal, otherwise one line per 25 percent."""

    def __init__(self) -> None:
        self._running_id: int | None = None
        self._last_step: tuple[int, str, int] | None = None
        self._last_wait: HealthWait | None = None
        self._bar: BarProgress | None = None
        self._exit_stack = ExitStack()

    def on_sync_done(self, report: Report) -> None:
        """Print a summary of the sync."""
        written_files = format_count(report.writes, "file")
        show_notes([f"Synced {format_count(len(report.nodes), 'node')}: {written_files} written, run {report.run_id}"])

    def on_batch_start(self, batch: Batch, number: int, count: int) -> None:
        """Announce a batch."""
        show_notes([f"Batch {number} of {count}: {format_batch(batch)}"])

    def on_rollback(self, batch: Batch) -> None:
        """Announce the rollback of a batch."""
        show_notes([f"Restoring the previous options on {format_node_ids(batch.node_ids)}"])

    def on_health_wait(self, wait: HealthWait) -> None:
        """Print what the health check is waiting for, at most once per interval."""
        if self._last_wait and wait.seconds:  # The first update of each wait is always printed.
            has_changed = _describe_awaited(wait) != _describe_awaited(self._last_wait)
            pause = _MIN_WAIT_LINE_SECONDS if has_changed else _MAX_WAIT_LINE_SECONDS
            if wait.seconds < self._last_wait.seconds + pause:
                return
        self._last_wait = wait
        times = f"{wait.seconds:.0f} of at most {wait.limit:.0f} s"
        show_notes([f"Watching {format_node_ids(wait.node_ids)} ({times}): {_describe_awaited(wait)}"])

    def on_progress(self, transaction: TransactionResult) -> None:
        """Show the progress of a Fuel transaction."""
        if transaction.is_resumed and self._running_id != transaction.id:
            show_notes([f"Following transaction {transaction.id}, which an earlier rollout started"])
        self._running_id = transaction.id if transaction.is_running else None
        if not transaction.is_running:
            self.close()
        elif can_show_bar():
            self._bar = self._bar or self._exit_stack.enter_context(BarProgress())
            self._bar.show(f"transaction {transaction.id}", transaction.progress, 100)
            return
        step = transaction.id, transaction.status, transaction.progress // 25
        if step != self._last_step:
            self._last_step = step
            show_notes([format_progress(transaction)])

    def close(self) -> None:
        """Remove the progress bar, so that it does not overwrite other output or prompts."""
        self._exit_stack.close()
        self._bar = None


def _describe_awaited(wait: HealthWait) -> str:
    """Describe the problems that a health check has seen, or the services it is observing if there are no problems."""
    parts = [f"no reply from {format_node_ids(wait.silent_ids)}"] if wait.silent_ids else []
    if wait.restarted:
        parts.append(f"{format_names(sorted(wait.restarted))} started again")
    if missing := wait.missing - wait.restarted:
        parts.append(f"{format_names(sorted(missing))} not up")
    subject = format_names(sorted(wait.items)) if 0 < len(wait.items) <= _MAX_AWAITED_NAMES else "all services"
    return "; ".join(parts) or f"{subject} must stay up for at least {SETTLE_SECONDS:.0f} s"
