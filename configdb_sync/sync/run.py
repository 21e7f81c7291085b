"""The flow of a run, in this one place: lock, read, examine, apply, report, remember (``docs/lifecycle.md``).

Nodes are read one after the other and worked on in parallel; few are in memory at a time (U13).
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TypeVar

from configdb_sync.common import failpoints
from configdb_sync.common.clock import Clock
from configdb_sync.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.common.masking import Masker
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.errors import BusyError, ConfigDBError, ConfigDBSyncError, NodeError, OutOfTimeError
from configdb_sync.inventory.nodes import Node, select_nodes
from configdb_sync.inventory.storage import load_inventory
from configdb_sync.nailgun.roster import Roster
from configdb_sync.nodes.node_files import Nodes, NodeSnapshot
from configdb_sync.overrides.legacy import LegacyStore
from configdb_sync.overrides.warnings import OverrideWarning
from configdb_sync.store.approvals import Approvals, UnsafeChange, hash_unsafe_changes
from configdb_sync.store.database import Database
from configdb_sync.store.findings import RESOLVED_BY_RUNS, FindingKind, FindingStore
from configdb_sync.store.lease import lock_environment
from configdb_sync.store.records import RecordStore, load_fqdns
from configdb_sync.store.runs import INTERRUPTED, Problem, RunInfo, RunJournal
from configdb_sync.sync.apply import apply_node
from configdb_sync.sync.fingerprint import encode_fingerprint
from configdb_sync.sync.limits import Deadline
from configdb_sync.sync.node_overrides import RunRules, find_orphans
from configdb_sync.sync.node_work import RunContext, UploadSource
from configdb_sync.sync.owners import NoOwners, Owners
from configdb_sync.sync.plan import ExpectedPlan, NodePlan, Plan, let_through, pin_plan, sort_node_plans
from configdb_sync.sync.planner import NodePlanner
from configdb_sync.sync.remote_environment import RemoteEnvironment
from configdb_sync.sync.render.formats import render_for_storage
from configdb_sync.sync.report import NodeReport, ProgressListener, Report, RunProgress
from configdb_sync.sync.run_options import RunOptions, Stage


@dataclass(frozen=True)
class Run:
    """One run over the nodes of an environment; ``plan`` and ``sync`` do the same up to the first change.

    ``log``: notes each finished node, and gives the order in which to work. ``deadline``: None for no time limit.
    ``roster``: what Nailgun knows of the nodes, None without Nailgun. ``source``: where documents come from, None for
    the nodes' own files.
    """

    run_id: str
    client: ConfigDBClient
    nodes: Nodes
    database: Database
    masker: Masker
    options: RunOptions
    listener: ProgressListener
    clock: Clock
    journal: RunJournal | None = None
    deadline: Deadline | None = None
    owners: Owners = field(default_factory=NoOwners)
    roster: Roster | None = None
    source: UploadSource | None = None

    @property
    def statuses(self) -> Mapping[str, str] | None:
        """Nailgun's statuses of the nodes, by identity, as they were before the run (U14); None without Nailgun."""
        return None if self.roster is None else self.roster.statuses

    def plan(self) -> Plan:
        """Return what a run would do now; nothing is changed anywhere (U20).

        Raises ``SettingsError`` if the nodes can't be listed, ``EnvironmentMismatchError`` if the environment has other
        levels than the settings, ``ConfigDBError`` if ConfigDB is away or refuses, ``OutOfTimeError``.
        """
        node_ids = list(self.nodes.list_ids())
        run, identities = self._prepare(node_ids)
        examiner = NodePlanner(run)
        plans: list[NodePlan] = []

        def planned(read: NodeSnapshot | NodeError) -> NodePlan:
            return examiner.plan_node(read).plan

        for identity, outcome in process_nodes(self.nodes, identities, planned, run.deadline, self.options.parallel):
            if isinstance(outcome, ConfigDBSyncError):
                raise outcome
            self.listener.on_node_done(identity, len(outcome.problems))
            plans.append(outcome)
        warnings = self._find_orphans(run, plans, node_ids) + self._check_legacy(run)
        return Plan(self.options.environment, run.remote.planned_change, sort_node_plans(plans), warnings)

    def sync(self, progress: RunProgress | None = None, approved: frozenset[UnsafeChange] = frozenset()) -> Report:
        """Carry the run out and return what was done; ``progress`` collects the same meanwhile.

        ``approved`` are unsafe changes that someone let through. Raises what ``plan`` raises if it happens before any
        node was worked on, ``PlanChangedError`` and ``UnsafeError`` if the plan isn't the one that the options name;
        later failures are in the report.
        """
        stage = None if self.options.stage is None else self.options.stage.value
        progress = progress or RunProgress(self.run_id, self.options.environment, self.clock, stage)
        allowed, expected = self._agreed(approved)
        identities = list(self.nodes.list_ids())
        run, identities = self._prepare(
            identities if self.journal is None else self.journal.order_nodes(identities), allowed
        )
        examiner = NodePlanner(run)
        progress.start(identities, lambda: run.remote.applied_change, lambda: run.remote.planned_change)
        progress.warnings = self._check_legacy(run)
        run.remote.register()
        self.owners.mark_run_started(self.options.environment, self.run_id)
        failpoints.hit("run-started")

        def synced(read: NodeSnapshot | NodeError) -> NodeReport:
            work = examiner.plan_node(read)
            if expected is not None:
                expected.check(work.plan)
            return apply_node(run, work)

        for identity, outcome in process_nodes(self.nodes, identities, synced, run.deadline, self.options.parallel):
            if isinstance(outcome, ConfigDBSyncError):
                progress.stop(outcome)
                continue
            self.listener.on_node_done(identity, len(outcome.problems))
            progress.add_node(identity, outcome)
            if not outcome.plan.is_skipped and self.journal is not None:
                self.journal.record_node(
                    outcome.journal_entry, [Problem(one.data_source, one.message) for one in outcome.problems]
                )
        plans = [report.plan for report in progress.reports]
        self._update_inventory(run, plans, progress)
        fingerprints = {
            one.plan.node: encode_fingerprint(one.fingerprint)
            for one in progress.reports
            if one.fingerprint is not None
        }
        run.records.save_fingerprints(fingerprints)
        run.records.save_fqdns({plan.node: plan.fqdn for plan in plans if plan.fqdn})
        failpoints.hit("run-done")
        return progress.build_report()

    def _update_inventory(self, run: RunContext, plans: list[NodePlan], progress: RunProgress) -> None:
        if isinstance(progress.stopped, ConfigDBError | BusyError):
            return
        try:
            run.remote.index_nodes(
                [plan.inventory_node for plan in plans if plan.inventory_node], self.options.data_sources
            )
        except ConfigDBError as error:
            progress.stop(error)

    def _agreed(self, approved: frozenset[UnsafeChange]) -> tuple[frozenset[UnsafeChange], ExpectedPlan | None]:
        """Return the unsafe changes to let through and the plan to keep to, by a plan made now if either needs one."""
        options = self.options
        if options.allowed_unsafe is None and options.plan_digest is None:
            return approved, None
        plan = self.plan()
        allowed = approved
        if options.allowed_unsafe is not None:
            allowed |= let_through(plan, options.allowed_unsafe)
        if options.plan_digest is None:
            return allowed, None
        return allowed, pin_plan(plan, options.plan_digest, allowed)

    def _prepare(
        self, identities: list[str], allowed: frozenset[UnsafeChange] = frozenset()
    ) -> tuple[RunContext, list[str]]:
        options = self.options
        selected = {node.id for node in select_nodes([*map(Node, identities)], options.nodes)}
        identities = [identity for identity in identities if identity in selected]
        remote = RemoteEnvironment(self.client, options, self.owners)
        remote.load()
        records = RecordStore(self.database, self.nodes.location, options.environment, self.run_id)
        deadline = Deadline(self.clock) if self.deadline is None else self.deadline
        self.listener.on_start(len(identities))
        run = RunContext(
            self.client,
            self.nodes,
            remote,
            records,
            options,
            deadline,
            RunRules(remote.overrides, self.masker, self.clock.now()),
            approved=allowed,
            roster=self.roster,
            source=self.source,
        )
        return run, identities

    def _check_legacy(self, run: RunContext) -> tuple[OverrideWarning, ...]:
        return LegacyStore(run.remote.overrides, self.database).find_warnings(run.remote.root_records)

    def _find_orphans(self, run: RunContext, plans: list[NodePlan], node_ids: list[str]) -> tuple[OverrideWarning, ...]:
        if not run.remote.exists:
            return ()
        options = self.options
        fqdns = load_fqdns(self.database, options.environment)
        inventory = load_inventory(
            self.client, options.environment, levels=options.levels, data_sources=options.data_sources, fqdns=fqdns
        )
        examined = [plan.inventory_node for plan in plans if plan.inventory_node]
        return tuple(find_orphans(run.remote.overrides, inventory, run.rules, examined, node_ids))


@dataclass(frozen=True)
class RunSession:
    """One run and its surroundings.

    ``directory`` is the state directory, where the lock lies. ``wait``: seconds to wait for another run, at most. ``keep``:
    how many runs of the environment are remembered.
    """

    run: Run
    about: RunInfo
    state_directory: Path
    deadline: Deadline
    progress: RunProgress
    wait_seconds: float = 240.0
    keep_runs: int = 50

    def sync(self) -> Report:
        """Carry the run out and remember it. Raises ``BusyError`` if another one is at work, and as ``Run.sync``."""
        with self._lock_environment() as deadline:
            journal = self._open_journal()
            journal.begin()
            try:
                report = replace(self.run, journal=journal, deadline=deadline).sync(
                    self.progress, self._load_approved_changes(deadline)
                )
            except ConfigDBSyncError as error:
                self.progress.stop(error)
                code = get_exit_code(error)
                journal.abort(code.name, code, render_for_storage(self.progress.build_report()))
                self._notify_owners()
                raise
            except BaseException:
                self.progress.stop(ConfigDBSyncError("it was interrupted"))
                journal.abort(INTERRUPTED, ExitCode.INTERNAL, render_for_storage(self.progress.build_report()))
                self._notify_owners()
                raise
            self._record_outcome(report)
            self._finish(journal, report)
            return report

    def save_partial_report(self, report: Report) -> None:
        """Remember a run that hadn't ended when its time was up; the process ends now."""
        self._finish(self._open_journal(), report)

    @contextmanager
    def _lock_environment(self) -> Iterator[Deadline]:
        """Hold the environment's lock and lease; a step that the deadline lets begin has both."""
        run = self.run
        with lock_environment(
            run.database,
            self.state_directory,
            run.options.environment,
            holder=run.run_id,
            host=self.about.host,
            wait=self.deadline.clamp_wait(self.wait_seconds),
            clock=run.clock,
        ) as lease:
            yield self.deadline.with_guard(lease.check)

    def _open_journal(self) -> RunJournal:
        return RunJournal(self.run.database, self.about, self.run.clock, all_nodes=not self.run.options.nodes)

    def _load_approved_changes(self, deadline: Deadline) -> frozenset[UnsafeChange]:
        """Return the changes that someone approved; a digest that no run has shown yet is looked for in a plan."""
        approvals, environment = Approvals(self.run.database, self.run.clock), self.run.options.environment
        changes, digests = approvals.list_approved(environment)
        if digests:
            unsafe = replace(self.run, deadline=deadline).plan().unsafe_changes
            if unsafe and hash_unsafe_changes(unsafe) in digests:
                approvals.attach_changes(environment, unsafe)
                changes |= frozenset(unsafe)
        return changes

    def _record_outcome(self, report: Report) -> None:
        approvals, environment = Approvals(self.run.database, self.run.clock), self.run.options.environment
        changed = {
            (node.plan.node, name) for node in report.nodes for name in (*node.uploaded_sources, *node.written_sources)
        }
        failed = {(node.plan.node, problem.data_source) for node in report.nodes for problem in node.problems}
        approvals.consume(environment, report.run_id, frozenset(changed - failed))
        approvals.withhold(environment, report.run_id, report.unsafe_changes)
        whole = {""} if report.exit_code is ExitCode.OK else set()
        in_sync = {node.plan.node for node in report.nodes if not node.problems and not node.plan.is_skipped}
        # The value of an expired rule stays in every file that this run left out.
        is_complete = self.run.options.stage is not Stage.PRE and in_sync.issuperset(self.run.nodes.list_ids())
        kinds = RESOLVED_BY_RUNS if is_complete else RESOLVED_BY_RUNS - {FindingKind.OVERRIDE_EXPIRED}
        FindingStore(self.run.database, self.run.clock).resolve(environment, kinds, whole | in_sync)

    def _finish(self, journal: RunJournal, report: Report) -> None:
        journal.finish(
            report.exit_code, report.totals, render_for_storage(report), self.run.nodes.list_ids(), self.keep_runs
        )
        self._notify_owners()

    def _notify_owners(self) -> None:
        self.run.owners.mark_run_finished(self.run.options.environment)


T = TypeVar("T")


def process_nodes(
    nodes: Nodes,
    identities: Sequence[str],
    work: Callable[[NodeSnapshot | NodeError], T],
    deadline: Deadline,
    parallel: int,
) -> Iterator[tuple[str, T | ConfigDBSyncError]]:
    """Do ``work`` on every node, ``parallel`` of them at once; yield each outcome as it comes.

    An error that ``work`` raises is yielded, and no further node is begun; so is the end of the time.
    """
    running: dict[Future[T], str] = {}

    def paced(read: NodeSnapshot | NodeError) -> T:
        with deadline.time_step("node"):
            return work(read)

    with ThreadPoolExecutor(parallel, thread_name_prefix="node") as pool:
        for read in _read_until_deadline(nodes, identities, deadline):
            if isinstance(read, (OutOfTimeError, BusyError)):
                yield "", read
                break
            identity = (read.node or "") if isinstance(read, NodeError) else read.node_id
            running[pool.submit(paced, read)] = identity
            stop = False
            if len(running) > parallel:
                for name, outcome in _collect_finished(running):
                    stop = stop or isinstance(outcome, ConfigDBSyncError)
                    yield name, outcome
            if stop:
                break
        while running:
            yield from _collect_finished(running)


def _read_until_deadline(
    nodes: Nodes, identities: Sequence[str], deadline: Deadline
) -> Iterator[NodeSnapshot | NodeError | OutOfTimeError | BusyError]:
    """Yield what is read of each node, or at last why no further one is."""
    reads = iter(nodes.read(identities))
    for _ in identities:
        try:
            deadline.check("node")
        except (OutOfTimeError, BusyError) as error:
            yield error
            return
        found = next(reads, None)
        if found is None:
            return
        yield found


def _collect_finished(running: dict[Future[T], str]) -> Iterator[tuple[str, T | ConfigDBSyncError]]:
    done, _ = wait(running, return_when=FIRST_COMPLETED)
    for future in done:
        identity = running.pop(future)
        error = future.exception()
        if isinstance(error, ConfigDBSyncError):
            yield identity, error
        else:
            yield identity, future.result()
