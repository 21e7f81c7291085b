"""One round of the watch: plans environments without changing anything, and keeps what it finds (U29).

A round takes no lock of an environment, so no run waits for it. While a run is at work, a plan would take half of its
work for drift: then the environment is left alone, and so is one where a run began in the meantime.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Any

from configdb_sync.common.clock import Clock
from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.inventory.storage import load_inventory
from configdb_sync.overrides.storage import OverrideStorage
from configdb_sync.store.database import Database
from configdb_sync.store.findings import SKIPPED, Finding, FindingStore, StoredFinding, WatchRound
from configdb_sync.store.lease import Lease
from configdb_sync.store.records import load_fqdns
from configdb_sync.store.runs import RUNNING, RunStore, StoredRun
from configdb_sync.sync.plan import Plan
from configdb_sync.sync.run import Run
from configdb_sync.watch.findings import (
    build_error_finding,
    build_recheck_filter,
    collect_plan_findings,
    collect_run_findings,
    get_findings_exit_code,
    is_unreadable,
)
from configdb_sync.watch.override_findings import OverrideFindings

LEASE_NAME = "the watch"
_LOG = logging.getLogger(__name__)


@dataclass(frozen=True)
class WatchLimits:
    """What counts as a finding: ``longest`` is the time without a run, ``soon`` the time in which an override ends that
    is counted as one that ends soon."""

    max_run_age: timedelta = timedelta(days=30)
    expiry_window: timedelta = timedelta(days=7)


@dataclass(frozen=True)
class WatchResult:
    """What came of an environment's round: the round as it is kept, what is open now, and its exit code. ``planned``:
    there was a plan."""

    round: WatchRound
    findings: tuple[StoredFinding, ...]
    exit: ExitCode
    has_plan: bool = False


@dataclass(frozen=True)
class _Inspection:
    """What a plan says, with the counts of ``WatchRound``; without a plan the reason."""

    findings: list[Finding]
    plan: Plan | None = None
    counts: Mapping[str, Any] = field(default_factory=dict)
    failure: ConfigDBSyncError | None = None
    may_still_hold: Callable[[Finding], bool] = lambda _: False


@dataclass(frozen=True)
class Watch:
    """Looks at environments. ``opened`` gives a context with the run that would be made there, by its environment."""

    database: Database
    open_run: Callable[[int], AbstractContextManager[Run]]
    clock: Clock
    limits: WatchLimits = WatchLimits()

    @contextmanager
    def lock(self, holder: str, host: str) -> Iterator[None]:
        """Be the only watch of this database, and so of this machine. Raises ``BusyError`` if another is at work."""
        lease = Lease(self.database, LEASE_NAME, holder, host, self.clock, trust_expiry=True)
        lease.acquire(0.0)
        with lease.keep_alive():
            yield

    def check(self, environment: int) -> WatchResult:
        """Look at an environment and keep what is found. Whatever its peers do is a finding, or leaves it for later.

        Raises ``StateError`` if the product's own database can't be used.
        """
        started = self.clock.now()
        findings, runs = FindingStore(self.database, self.clock), RunStore(self.database, self.clock)
        before = _get_latest_run(runs, environment)
        if before is not None and before.outcome == RUNNING:
            return self._skip(findings, environment, started, before)
        seen = self._inspect(environment)
        newest = _get_latest_run(runs, environment)
        if newest is not None and (newest.outcome == RUNNING or before is None or newest.number != before.number):
            return self._skip(findings, environment, started, newest)
        now = self.clock.now()
        last, nodes = runs.get_last_sync_times(environment), () if seen.plan is None else seen.plan.nodes
        done_at = {node.node: last.get(node.node) for node in nodes if not node.is_skipped and not is_unreadable(node)}
        found = [*seen.findings, *collect_run_findings(environment, newest, done_at, now, self.limits.max_run_age)]
        was_checked = build_recheck_filter(seen.plan)
        findings.save(environment, found, lambda finding: was_checked(finding) and not seen.may_still_hold(finding))
        code = get_findings_exit_code(found, seen.failure)
        done = WatchRound(environment, started, now, code.name, "" if seen.failure is None else found[0].text)
        if seen.plan is not None:
            done = replace(done, last_completed=now, **seen.counts)
        return self._save_round(findings, done, code)

    def _inspect(self, environment: int) -> _Inspection:
        """Return what the plan says, or why there is none."""
        try:
            with self.open_run(environment) as run:
                plan = run.plan()
                overrides = _read_overrides(run, plan)
                findings = [*collect_plan_findings(plan), *overrides.collect()]
                return _Inspection(findings, plan, self._count(overrides), may_still_hold=overrides.may_still_hold)
        except ConfigDBSyncError as error:
            failure = error
        except Exception as error:
            # The others are looked at all the same. The error's own text may hold a secret.
            _LOG.debug("environment %s", environment, exc_info=True)
            hint = f"`configdb-sync plan --env {environment}` shows where"
            failure = ConfigDBSyncError(f"internal error: {type(error).__name__}", hint=hint)
        return _Inspection([build_error_finding(environment, failure)], failure=failure)

    def _skip(self, findings: FindingStore, environment: int, started: datetime, run: StoredRun) -> WatchResult:
        text = f"run {run.id} is at work" if run.outcome == RUNNING else f"run {run.id} came in between"
        done = WatchRound(environment, started, self.clock.now(), SKIPPED, text)
        return self._save_round(findings, done, ExitCode.OK)

    def _save_round(self, findings: FindingStore, done: WatchRound, code: ExitCode) -> WatchResult:
        findings.save_round(done)
        kept = findings.read_rounds()[done.environment]
        return WatchResult(kept, tuple(findings.list_open(done.environment)), code, done.last_completed is not None)

    def _count(self, overrides: OverrideFindings) -> dict[str, int]:
        now = self.clock.now()
        in_force = [rule for rule in overrides.rules if not rule.is_expired(now)]
        return {
            "nodes": len(overrides.plan.nodes),
            "overrides": len(in_force) + len(overrides.raw),
            "expiring": sum(rule.is_expired(now + self.limits.expiry_window) for rule in in_force),
        }


def _get_latest_run(runs: RunStore, environment: int) -> StoredRun | None:
    return next(iter(runs.list_recent(environment, 1)), None)


def _read_overrides(run: Run, plan: Plan) -> OverrideFindings:
    if plan.environment_change.creates_environment:
        return OverrideFindings(plan)
    options, fqdns = run.options, load_fqdns(run.database, plan.environment)
    inventory = load_inventory(
        run.client, plan.environment, levels=options.levels, data_sources=options.data_sources, fqdns=fqdns
    )
    storage = OverrideStorage.open(run.client, plan.environment)
    return OverrideFindings(plan, storage.read_rules().rules, storage.list_raw_addresses(inventory), inventory.nodes)
