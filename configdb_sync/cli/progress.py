"""Report the progress of a run on standard error, as a bar on a terminal or as plain lines in a log."""

import contextlib
import os
import sys
from contextlib import AbstractContextManager
from typing import Self

lazy from rich import console, progress

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.cli.help import is_quiet
lazy from configdb_sync.core.sync.report.progress import ProgressListener

PROGRESS_INTERVAL_SECONDS = 10.0


class LineProgress:
    """Reports progress as plain lines, for logs.

    Nothing is printed for a run that is shorter than ``PROGRESS_INTERVAL_SECONDS``.
    """

    def __init__(self) -> None:
        self._quiet = is_quiet()
        self._clock = SystemClock()
        self._is_uneventful = True
        self.on_start(0)

    def on_start(self, node_count: int) -> None:
        """Reset the progress for a run that processes ``node_count`` nodes."""
        self._node_count, self._done_count, self._last_line_time = node_count, 0, self._clock.monotonic()

    def on_node_done(self, node_id: str, problem_count: int, *, has_changes: bool) -> None:
        """Count a finished node. Nothing is printed until a node reports changes or problems."""
        self._done_count += 1
        self._is_uneventful = self._is_uneventful and not problem_count and not has_changes
        if self._quiet or self._is_uneventful:
            return
        if self._clock.monotonic() - self._last_line_time >= PROGRESS_INTERVAL_SECONDS:
            self._last_line_time = self._clock.monotonic()
            print(f"{self._done_count} of {self._node_count} nodes done", file=sys.stderr)


def create_progress() -> AbstractContextManager[ProgressListener]:
    """Return a progress reporter: a bar if standard error is a terminal, and plain lines otherwise.

    With ``--quiet``, the reporter prints nothing.
    """
    return BarProgress() if can_show_bar() else contextlib.nullcontext(LineProgress())


def can_show_bar() -> bool:
    """Return whether to show a progress bar.

    The bar is hidden with ``--quiet``, if standard error is not a terminal, or if ``TERM`` is unset or ``dumb``.
    """
    return not is_quiet() and sys.stderr.isatty() and os.environ.get("TERM", "dumb") != "dumb"


class BarProgress:
    """Reports progress as a bar on a terminal."""

    def __init__(self) -> None:
        self._bar = progress.Progress(
            progress.TextColumn("{task.description}"),
            progress.BarColumn(),
            progress.MofNCompleteColumn(),
            progress.TimeElapsedColumn(),
            console=console.Console(stderr=True),
            transient=True,
        )
        self._task = self._bar.add_task("", visible=False)
        self._failed_count = 0

    def __enter__(self) -> Self:
        self._bar.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._bar.stop()

    def on_start(self, node_count: int) -> None:
        """Show an empty bar with a total of ``node_count`` nodes."""
        self._bar.reset(self._task, description="nodes", total=node_count, visible=True)

    def on_node_done(self, node_id: str, problem_count: int, *, has_changes: bool) -> None:
        """Advance the bar."""
        self._failed_count += bool(problem_count)
        suffix = f" ({self._failed_count} with problems)" if self._failed_count else ""
        self._bar.update(self._task, advance=1, description=f"nodes{suffix}")

    def show(self, description: str, done_count: int, total_count: int) -> None:
        """Set the bar's description and counts directly, for operations other than a sync."""
        self._bar.update(self._task, description=description, completed=done_count, total=total_count, visible=True)
