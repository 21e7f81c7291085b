"""What a run has done, as a value, and the exit code that follows from it (U14).

``RunProgress`` makes a report at any moment of a run, for another thread too.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Protocol

from configdb_sync.common.clock import Clock
from configdb_sync.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.common.names import natural_sort_key
from configdb_sync.errors import (
    AccessError,
    BusyError,
    ConfigDBError,
    ConfigDBSyncError,
    EnvironmentMismatchError,
    OutOfTimeError,
    PlanChangedError,
    UnsafeError,
)
from configdb_sync.overrides.warnings import OverrideWarning
from configdb_sync.store.approvals import UnsafeChange, hash_unsafe_changes
from configdb_sync.store.runs import DONE, FAILED, RunNode
from configdb_sync.sync.decision import FileAction
from configdb_sync.sync.directory_documents import OverrideMove
from configdb_sync.sync.fingerprint import NodeFingerprint
from configdb_sync.sync.plan import DocumentChange, EnvironmentChange, NodePlan, Plan


@dataclass(frozen=True)
class NodeReport:
    """What was done with one node: its plan, which of the data sources in it were sent and written, and which
    overrides were ``moved``.

    ``unchanged``: its fingerprint for the next run, if it is in sync. ``bytes``: how many were sent as values, and
    written into files.
    """

    plan: NodePlan
    uploaded_sources: tuple[str, ...] = ()
    written_sources: tuple[str, ...] = ()
    problems: tuple[ConfigDBSyncError, ...] = ()
    fingerprint: NodeFingerprint | None = None
    transferred_bytes: int = 0
    applied_moves: tuple[OverrideMove, ...] = ()

    @property
    def journal_entry(self) -> RunNode:
        """What the journal keeps of it."""
        outcome = FAILED if self.problems else DONE
        return RunNode(
            self.plan.node, outcome, len(self.uploaded_sources), len(self.written_sources), len(self.problems)
        )

    @property
    def applied_changes(self) -> tuple[DocumentChange, ...]:
        """The plan's changes without what wasn't done of them."""
        failed = {problem.data_source for problem in self.problems}
        found = []
        for change in self.plan.changes:
            sent, written = change.data_source in self.uploaded_sources, change.data_source in self.written_sources
            found.append(
                replace(
                    change,
                    digests=change.digests if sent else replace(change.digests, values=change.digests.stored),
                    file_action=change.file_action if written else FileAction.NONE,
                    updates_overrides=change.updates_overrides and failed.isdisjoint({None, change.data_source}),
                )
            )
        return tuple(found)


@dataclass(frozen=True)
class Report:
    """What a run did. ``stopped``: what ended it before all nodes were worked on.

    ``change`` is what was made of the environment, ``lacked`` what was to be made (None: the same).
    ``warnings`` concern the overrides of the environment as a whole.
    """

    run_id: str
    environment: int
    started_at: datetime
    seconds: float
    environment_change: EnvironmentChange
    nodes: tuple[NodeReport, ...]
    fatal_error: ConfigDBSyncError | None = None
    unattempted_nodes: tuple[str, ...] = ()
    stage: str | None = None
    planned_change: EnvironmentChange | None = None
    warnings: tuple[OverrideWarning, ...] = ()

    @property
    def uploads(self) -> int:
        """How many documents were sent."""
        return sum(len(node.uploaded_sources) for node in self.nodes)

    @property
    def writes(self) -> int:
        """How many files were written, created or removed."""
        return sum(len(node.written_sources) for node in self.nodes)

    @property
    def transferred_bytes(self) -> int:
        """How many bytes were sent as values, and written into files."""
        return sum(node.transferred_bytes for node in self.nodes)

    @property
    def problems(self) -> tuple[ConfigDBSyncError, ...]:
        """Everything that went wrong, what stopped the run first."""
        stopped = () if self.fatal_error is None else (self.fatal_error,)
        return (*stopped, *(problem for node in self.nodes for problem in node.problems))

    @property
    def totals(self) -> dict[str, int | str]:
        """What the journal counts of it."""
        return {
            "nodes": len(self.nodes),
            "uploads": self.uploads,
            "writes": self.writes,
            "problems": len(self.problems),
            "bytes": self.transferred_bytes,
            "digest": self.plan_digest,
        }

    @property
    def unsafe_changes(self) -> tuple[UnsafeChange, ...]:
        """What the safety gate withheld."""
        return tuple(change for node in self.nodes for change in node.plan.unsafe_changes)

    @property
    def unsafe_digest(self) -> str | None:
        """The digest that lets exactly the withheld changes through; None if none is withheld."""
        return hash_unsafe_changes(self.unsafe_changes) if self.unsafe_changes else None

    @property
    def plan_digest(self) -> str:
        """The digest that a plan of the same nodes, made just before, would have had."""
        lacked = self.environment_change if self.planned_change is None else self.planned_change
        nodes = tuple(node.plan for node in self.nodes)
        return Plan(self.environment, lacked, nodes).digest

    @property
    def exit_code(self) -> ExitCode:
        """The exit code of the run."""
        if self.fatal_error is not None and not self.nodes:
            return get_exit_code(self.fatal_error)
        return get_run_exit_code(self.problems, successful_nodes=sum(not node.problems for node in self.nodes))


_EXIT_PRIORITY: tuple[tuple[type[ConfigDBSyncError], ExitCode], ...] = (
    (AccessError, ExitCode.ACCESS),
    (ConfigDBError, ExitCode.CONFIGDB),
    (BusyError, ExitCode.BUSY),
    (PlanChangedError, ExitCode.CHANGED),
    (OutOfTimeError, ExitCode.OUT_OF_TIME),
)
"""What the operator must act on first, whatever else went wrong."""


def get_run_exit_code(problems: Sequence[ConfigDBSyncError], *, successful_nodes: int) -> ExitCode:
    """Return the exit code for all that went wrong in a run: the class that the operator must act on first."""
    if not problems:
        return ExitCode.OK
    for kind, code in _EXIT_PRIORITY:
        if any(isinstance(problem, kind) for problem in problems):
            return code
    mismatched = [problem for problem in problems if isinstance(problem, EnvironmentMismatchError)]
    if mismatched and len(mismatched) == len(problems) and not successful_nodes:
        return ExitCode.ENVIRONMENT
    if all(isinstance(problem, UnsafeError) for problem in problems):
        return ExitCode.UNSAFE
    return ExitCode.PARTIAL


def get_plan_exit_code(plan: Plan, *, report_drift: bool = False) -> ExitCode:
    """Return the exit code of a plan that was shown; DRIFT if it has something to do and ``tell_drift``."""
    done = sum(not node.problems for node in plan.nodes)
    found = get_run_exit_code(plan.problems, successful_nodes=done)
    return ExitCode.DRIFT if found is ExitCode.OK and report_drift and plan.has_changes else found


class RunProgress:
    """Collects the nodes' reports of one run."""

    def __init__(self, run: str, environment: int, clock: Clock, stage: str | None = None) -> None:
        self._run = run
        self._environment = environment
        self._stage = stage
        self._clock = clock
        self._started, self._start_monotonic = clock.now(), clock.monotonic()
        self._node_ids: tuple[str, ...] = ()
        self._get_applied_change: Callable[[], EnvironmentChange] = lambda: EnvironmentChange(False, "", ())
        self._get_planned_change = self._get_applied_change
        self._attempted: set[str] = set()
        self._reports: list[NodeReport] = []
        self._stopped: ConfigDBSyncError | None = None
        self._lock = threading.Lock()
        self.warnings: tuple[OverrideWarning, ...] = ()

    def start(
        self, identities: Sequence[str], made: Callable[[], EnvironmentChange], lacked: Callable[[], EnvironmentChange]
    ) -> None:
        """Take note of the nodes to work on; ``made``, ``lacked``: what of the environment was created, was missing."""
        self._node_ids, self._get_applied_change, self._get_planned_change = tuple(identities), made, lacked

    def add_node(self, identity: str, report: NodeReport) -> None:
        """Take note of a node that was worked on."""
        with self._lock:
            self._attempted.add(identity)
            self._reports.append(report)

    def stop(self, error: ConfigDBSyncError) -> None:
        """Take note of what ends the run before its end; the first such error counts."""
        with self._lock:
            self._stopped = self._stopped or error

    @property
    def stopped(self) -> ConfigDBSyncError | None:
        """What ended the run before its end."""
        return self._stopped

    @property
    def reports(self) -> tuple[NodeReport, ...]:
        """What was done so far."""
        with self._lock:
            return tuple(self._reports)

    def build_report(self) -> Report:
        """Return the report of what was done so far."""
        reports = sorted(self.reports, key=lambda report: natural_sort_key(report.plan.node))
        left = sorted((name for name in self._node_ids if name not in self._attempted), key=natural_sort_key)
        return Report(
            run_id=self._run,
            environment=self._environment,
            started_at=self._started,
            seconds=self._clock.monotonic() - self._start_monotonic,
            environment_change=self._get_applied_change(),
            nodes=tuple(reports),
            fatal_error=self._stopped,
            unattempted_nodes=tuple(left) if self._stopped else (),
            stage=self._stage,
            planned_change=self._get_planned_change(),
            warnings=self.warnings,
        )


class ProgressListener(Protocol):
    """Shows the progress of a run."""

    def on_start(self, nodes: int) -> None:
        """Begin to show the progress of a run over so many nodes."""

    def on_node_done(self, node: str, problems: int) -> None:
        """Show that a node is done, with so many problems."""
