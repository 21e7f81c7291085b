"""Collect the node reports during a sync, and define the interface for progress listeners."""

import threading
from collections.abc import Sequence
from typing import Protocol

from configdb_sync.basics.common.clock import Clock
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.core.sync.plan import EnvironmentChange
from configdb_sync.core.sync.report.outcome import NodeReport, Report
from configdb_sync.core.sync.report.text import PrintableReport
from configdb_sync.errors import ConfigDBSyncError
lazy from configdb_sync.core.sync.read.configdb_environment import RemoteEnvironment


class RunProgress:
    """Collects the node reports during a sync. Another thread can safely call ``build_report`` at any time."""

    def __init__(self, run_id: str, environment: int, clock: Clock, stage: str | None = None) -> None:
        self._run_id = run_id
        self._environment = environment
        self._stage = stage
        self._clock = clock
        self._started_at, self._start_monotonic = clock.now(), clock.monotonic()
        self._node_ids: tuple[str, ...] = ()
        self._remote: RemoteEnvironment | None = None
        self._reports: dict[str, NodeReport] = {}
        self.fatal_error: ConfigDBSyncError | None = None
        self._lock = threading.Lock()
        self.missing_ids: tuple[str, ...] = ()
        self.removed_ids: frozenset[str] = frozenset()

    def start(self, node_ids: Sequence[str], remote: RemoteEnvironment) -> None:
        """Set the nodes to process, and the environment whose planned and applied changes are reported."""
        self._node_ids = tuple(node_ids)
        self._remote = remote

    def add_node(self, node_id: str, report: NodeReport) -> None:
        """Add the report of a finished node."""
        with self._lock:
            self._reports[node_id] = report

    def stop(self, error: ConfigDBSyncError) -> None:
        """Record the error that stops the run. Only the first one is kept."""
        with self._lock:
            self.fatal_error = self.fatal_error or error

    @property
    def has_started(self) -> bool:
        """Whether the sync has started to process nodes."""
        return bool(self._node_ids)

    @property
    def reports(self) -> tuple[NodeReport, ...]:
        """The reports of the nodes that have finished."""
        with self._lock:
            return tuple(self._reports.values())

    def build_report(self) -> Report:
        """Return a report of the work done so far."""
        reports = sorted(self.reports, key=lambda report: natural_sort_key(report.plan.node))
        remaining_ids = sorted(
            (node_id for node_id in self._node_ids if node_id not in self._reports), key=natural_sort_key
        )
        return PrintableReport(
            run_id=self._run_id,
            environment=self._environment,
            started_at=self._started_at,
            seconds=self._clock.monotonic() - self._start_monotonic,
            environment_change=self._remote.applied_change if self._remote else EnvironmentChange(False, "", ()),
            nodes=tuple(reports),
            fatal_error=self.fatal_error,
            unattempted_nodes=tuple(remaining_ids) if self.fatal_error else (),
            stage=self._stage,
            planned_change=self._remote.planned_change if self._remote else None,
            missing_ids=tuple(node_id for node_id in self.missing_ids if node_id not in self.removed_ids),
            removed_ids=self.removed_ids,
        )


class ProgressListener(Protocol):
    """Receives the progress of a run."""

    def on_start(self, node_count: int) -> None:
        """Handle the start of a sync that will process ``node_count`` nodes."""

    def on_node_done(self, node_id: str, problem_count: int, *, has_changes: bool) -> None:
        """Handle a finished node, given its ID, its number of problems, and whether it needed changes."""


class NullListener:
    """Ignores the progress of a run."""

    def on_start(self, node_count: int) -> None:
        """Ignore the start of the run."""

    def on_node_done(self, node_id: str, problem_count: int, *, has_changes: bool) -> None:
        """Ignore the finished node."""
