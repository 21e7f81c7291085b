"""Assemble a deployment from a session's settings and clients, and plan or run it (U34)."""

from __future__ import annotations

import socket
from collections.abc import Callable, Collection, Iterator
from contextlib import closing, contextmanager, nullcontext
from dataclasses import dataclass, replace
from pathlib import Path

from configdb_sync.api.arguments import Selection
from configdb_sync.api.override_manager import open_manager
from configdb_sync.api.readers import load_reader_map
from configdb_sync.api.session import Session
from configdb_sync.api.sources import get_provider
from configdb_sync.api.tracking import resolve_findings
from configdb_sync.common.clock import generate_run_id
from configdb_sync.deploy.changes import ChangeFinder
from configdb_sync.deploy.journal import DeploymentJournal
from configdb_sync.deploy.planning import DeploymentPlan, NodeCondition, build_plan, check_tasks
from configdb_sync.deploy.report import DeploymentReport, TransactionResult
from configdb_sync.deploy.runner import DeploymentListener, DeploymentRunner
from configdb_sync.deploy.tracker import DeploymentTracker
from configdb_sync.deploy.transactions import FuelTransactions
from configdb_sync.errors import SettingsError
from configdb_sync.inventory.nodes import select_nodes
from configdb_sync.nailgun.model import MASTER_UID
from configdb_sync.nailgun.transactions import TaskStatus
from configdb_sync.plugin.fuel_settings import build_no_nailgun_error
from configdb_sync.store.lease import lock_deployment
from configdb_sync.sync.report import Report

SyncNodes = Callable[[Collection[str] | None], Report]
"""Syncs the nodes with these IDs, or all."""


@dataclass(frozen=True)
class DeploymentRequest:
    """The validated arguments of ``Environment.deploy``."""

    environment_id: int
    selection: Selection
    tasks: tuple[str, ...]
    noop: bool


def plan_deployment(session: Session, request: DeploymentRequest) -> DeploymentPlan:
    """See ``Environment.plan_deployment``."""
    with _open_target(session, request) as target:
        plan = target.plan(check=True)
        if target.transactions is None:
            return replace(plan, is_deployed_known=False)
        warnings = target.transactions.list_warnings(plan.node_ids)
        return replace(plan, warnings=(*warnings, *plan.warnings))


def deploy(
    session: Session,
    request: DeploymentRequest,
    source: str | Path,
    sync_nodes: SyncNodes,
    *,
    confirm: Callable[[DeploymentPlan], bool],
    listener: DeploymentListener,
) -> DeploymentReport:
    """See ``Environment.deploy``."""
    if session.settings.nailgun is None:
        error = build_no_nailgun_error(session.settings)
        raise replace(error, message=f"cannot run tasks: {error.message}", hint=f"{error.hint}; `dry_run` still works")
    if not get_provider(source).supports_writes:
        raise SettingsError(f"a sync from {source} cannot change files on nodes", hint="set `source` to mcollective")
    with (
        _open_target(session, request) as target,
        lock_deployment(
            target.finder.tracker.database,
            session.state.path,
            request.environment_id,
            holder=generate_run_id(),
            host=socket.gethostname(),
            clock=session.clock,
        ) as lease,
    ):
        assert target.transactions is not None
        with open_manager(session, request.environment_id) as manager:
            masker = manager.load_masker(manager.read_rules())
        return DeploymentRunner(target, target.transactions, sync_nodes, masker, confirm, listener, lease.check).run()


@dataclass(frozen=True)
class _Target:
    """The ``DeploymentTarget`` of a request. ``transactions`` is None without Nailgun."""

    session: Session
    request: DeploymentRequest
    node_ids: Collection[str] | None
    finder: ChangeFinder
    transactions: FuelTransactions | None

    def plan(self, *, check: bool = False) -> DeploymentPlan:
        request = self.request
        with open_manager(self.session, request.environment_id) as manager:
            if self.transactions is None:
                inventory = manager.inventory
                node_ids = [node.id for node in inventory.nodes if node.id not in inventory.missing_ids]
                conditions = dict.fromkeys(node_ids, NodeCondition())
            else:
                conditions = self.transactions.find_conditions()
            nodes = self.finder.find(manager, conditions)
        if check:
            check_tasks(nodes, self.node_ids, request.tasks)
        plan = build_plan(request.environment_id, nodes, self.node_ids, request.tasks, noop=request.noop)
        roles = {role for changes in nodes if changes.node.id in plan.keys for role in changes.node.roles}
        unscanned = self.finder.reader_map.list_unscanned(roles) if plan.keys else ()
        # The master is part of every transaction. Only its exact name selects it, not a pattern.
        planned_tasks = {task for _, task in plan.node_tasks}
        master_warnings = (
            f"Fuel also runs {task.id} on the master"
            for task in self.finder.reader_map.tasks
            if task.id in planned_tasks and MASTER_UID in task.roles
        )
        return replace(plan, unscanned=tuple(map(str, unscanned)), warnings=(*plan.warnings, *master_warnings))

    def record(self, result: TransactionResult | None = None) -> None:
        finder = self.finder
        assert finder.nailgun is not None
        # After a failure, Astute also skips the tasks that depend on the failed one.
        tasks = () if result is None or any(result.find_failures()) else result.tasks
        skipped_tasks = [(task.node, task.task) for task in tasks if task.status is TaskStatus.SKIPPED]
        deployments = finder.tracker.refresh(finder.nailgun, finder.find_tasks, skipped_tasks)
        resolve_findings(self.session, finder.tracker, deployments)

    def discard_runs(self, node_ids: Collection[str]) -> None:
        self.finder.tracker.discard_unconfirmed(node_ids)
        self.record()


@contextmanager
def _open_target(session: Session, request: DeploymentRequest) -> Iterator[_Target]:
    """Connect to what a plan needs. Raises ``SettingsError`` if the request cannot be carried out."""
    environment_id, nailgun = request.environment_id, session.connect_nailgun()
    with nailgun or nullcontext(), closing(session.open_database()) as database:
        version = nailgun and nailgun.get_version()
        if request.noop and version and not version.supports_noop:
            raise SettingsError(
                f"Fuel {version.release} does not support `noop`, and would really run the tasks",
                hint="`dry_run` shows the tasks",
            )
        reader_map = load_reader_map(session, environment_id)
        if reader_map is None:
            raise SettingsError(
                "it is unknown which tasks read a key, because no Puppet manifests were found",
                hint="run this on the Fuel master, or set `manifests` to the release's modules directory",
            )
        finder = ChangeFinder(DeploymentTracker(database, environment_id), reader_map, nailgun)
        node_ids = None
        if not request.selection.selects_all_nodes:
            with session.open_client() as client:
                inventory = session.load_inventory(client, environment_id)
            nodes = [*inventory.nodes, *finder.list_unknown_nodes(inventory)]
            node_ids = [node.id for node in select_nodes(nodes, *request.selection)]
        journal = DeploymentJournal(database, environment_id)
        transactions = FuelTransactions(nailgun, environment_id, journal, session.clock) if nailgun else None
        yield _Target(session, request, node_ids, finder, transactions)
