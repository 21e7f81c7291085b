"""The results and exit code of a watch cycle, which checks each environment once."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from configdb_sync.basics.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.basics.common.truth import NoTruthValue
from configdb_sync.core.overrides.report.warnings import WarningKind
from configdb_sync.core.sync.report.outcome import Report
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.operations.findings.detection import get_findings_exit_code
from configdb_sync.operations.findings.model import STOPPED_TEXT
from configdb_sync.operations.findings.store import FORGOTTEN, SKIPPED, FindingStore, WatchRound
from configdb_sync.operations.watch.round import WatchResult


@dataclass(frozen=True)
class EnvironmentCheck:
    """The result of checking an environment.

    If the watcher also synced the environment, ``result`` comes from a second check after the sync.
    """

    result: WatchResult
    sync_report: Report | None = None
    sync_error: ConfigDBSyncError | None = None

    @property
    def discarded_edits(self) -> list[tuple[str, str]]:
        """A ``(node ID, warning)`` pair for each manual edit that the sync overwrote.

        The findings come from a check after the sync, so they no longer show the overwritten edits.
        """
        return [
            (node.plan.node, warning.message)
            for node in (() if self.sync_report is None else self.sync_report.nodes)
            for warning in node.plan.warnings
            if warning.kind is WarningKind.EDITED
        ]

    @property
    def exit_code(self) -> ExitCode:
        """The exit code of the sync if it failed, else the exit code for the findings."""
        if self.sync_error is not None:
            return get_exit_code(self.sync_error)
        if self.sync_report is not None and self.sync_report.exit_code is not ExitCode.OK:
            return self.sync_report.exit_code
        return self.result.exit_code


@dataclass(frozen=True)
class WatchReport(NoTruthValue):
    """The results of one watch cycle. ``error`` is set if an entire cycle of ``Watcher.repeat`` failed."""

    _truth_hint = "`exit_code` against ExitCode.OK"

    checks: Sequence[EnvironmentCheck]
    error: ConfigDBSyncError | None = None

    @property
    def exit_code(self) -> ExitCode:
        """The exit code of the first failure. Without failures, ``DRIFT`` if there are findings, or else ``OK``."""
        if self.error is not None:
            return get_exit_code(self.error)
        exit_codes = [check.exit_code for check in self.checks if check.exit_code is not ExitCode.OK]
        failure_codes = [exit_code for exit_code in exit_codes if exit_code is not ExitCode.DRIFT]
        return next(iter(failure_codes or exit_codes), ExitCode.OK)


def read_stored_report(store: FindingStore, environment_ids: Sequence[int]) -> WatchReport:
    """Return the latest stored check and the open findings for each environment.

    If ``environment_ids`` is empty, all environments are included.
    """
    checks = []
    rounds, now = store.read_rounds(), store.clock.now()
    # An environment that was never checked can still have findings from a sync.
    for environment_id in {finding.environment for finding in store.list_open()} - rounds.keys():
        rounds[environment_id] = WatchRound(environment_id, now, now, SKIPPED, "the watch command has not run yet")
    for environment_id, watch_round in sorted(rounds.items()):
        if watch_round.outcome != FORGOTTEN and environment_id in (environment_ids or [environment_id]):
            stored_findings = tuple(store.list_open(environment_id))
            exit_code = get_findings_exit_code(stored_findings)
            result = WatchResult(watch_round, stored_findings, exit_code)
            if watch_round.is_overdue(now):
                stopped_round = replace(watch_round, outcome=SKIPPED, text=STOPPED_TEXT)
                result = replace(result, round=stopped_round, exit_code=ExitCode.PARTIAL)
            checks.append(EnvironmentCheck(result))
    return WatchReport(checks)
