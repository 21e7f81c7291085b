"""One Fuel environment and the operations on it.

Each operation imports its implementation when it is called, so that a lookup does not wait for the code of a sync.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Collection
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, field, replace
from datetime import timedelta
from pathlib import Path
from typing import TYPE_CHECKING, Literal, Never

from configdb_sync.api.arguments import DEFAULT_BATCH_SIZE, Key, reject_removed_arguments
from configdb_sync.api.wiring.queries import look_up_key, open_stored_nodes
from configdb_sync.api.wiring.session import Session
from configdb_sync.api.wiring.tenant_setting import reject_other_tenant, warn_about_other_tenant
from configdb_sync.basics.common.clock import generate_run_id
from configdb_sync.basics.hiera.layers import PuppetCaller
from configdb_sync.core.inventory.keys import parse_key
from configdb_sync.core.inventory.selection import Names, parse_names, parse_selection
from configdb_sync.core.queries.results import Comparison, LookupResult, SearchResult
from configdb_sync.core.queries.search import KeyMatch, parse_pattern
from configdb_sync.core.queries.stored_keys import StoredKey
from configdb_sync.core.queries.stored_nodes import StoredNodes
from configdb_sync.errors import SettingsError

if TYPE_CHECKING:
    from configdb_sync.api.config import Config
    from configdb_sync.api.history import History
    from configdb_sync.api.nodes import EnvironmentNodes
    from configdb_sync.api.overrides import Overrides
    from configdb_sync.api.wiring.runs import SyncJob
    from configdb_sync.basics.common.stages import Stage
    from configdb_sync.core.deploy.execute.rollout import RolloutListener
    from configdb_sync.core.deploy.interruption import Interruption
    from configdb_sync.core.deploy.plan import RolloutPlan
    from configdb_sync.core.deploy.report import RolloutReport
    from configdb_sync.core.sync.plan import Plan
    from configdb_sync.core.sync.report.outcome import Report
    from configdb_sync.core.sync.report.progress import ProgressListener

Side = Literal["node", "configdb"]
"""The side that wins when a change is ambiguous."""


@dataclass(frozen=True)
class Environment:
    """An environment, as returned by ``Workspace.environment``. A ``source`` of None means that of the last sync."""

    id: int
    session: Session = field(repr=False)
    source: str | Path | None = None

    @property
    def nodes(self) -> EnvironmentNodes:
        """The environment's nodes."""
        from configdb_sync.api.nodes import EnvironmentNodes

        return EnvironmentNodes(self.id, self.session, self.source)

    @property
    def overrides(self) -> Overrides:
        """The environment's override rules."""
        from configdb_sync.api.overrides import Overrides

        return Overrides(self.id, self.session, self.source)

    def check_source(self) -> None:
        """Raise ``ConfigDBSyncError`` unless a sync could reach the nodes' files. Nothing is changed."""
        from configdb_sync.api.wiring import runs

        options = runs.build_run_options(self.session.settings, self.id)
        runs.check_source(self.session, self._get_source_or_last_used(), options)

    def check_tenant(self) -> None:
        """Raise ``SettingsError`` if the workspace's argument ``tenant`` is not the environment's owner (F11).

        A new environment has no owner yet. Plans, rollouts and syncs outside a deployment begin with this check.
        """
        reject_other_tenant(self.session, self.id)

    def _get_source_or_last_used(self) -> str | Path:
        """Return the source that the caller chose, else the source of the last sync."""
        from configdb_sync.api.wiring.sources import find_last_source

        return find_last_source(self.session, self.id) if self.source is None else self.source

    def _format_default_source(self, source: str | Path) -> str | None:
        """Return the source's name for the report if it was chosen by default, or None if the caller chose it."""
        return str(source) if self.source is None else None

    @property
    def config(self) -> Config:
        """The environment's raw ConfigDB documents."""
        from configdb_sync.api.config import Config

        return Config(self.id, self.session)

    @property
    def history(self) -> History:
        """The environment's runs and changes."""
        from configdb_sync.api.history import History

        return History(self.id, self.session, lambda: self.id)

    def plan(
        self,
        *,
        node: Names | None = None,
        role: Names | None = None,
        accept: Side | None = None,
        node_changes: Literal["upload", "keep", "undo"] = "upload",
        listener: ProgressListener | None = None,
    ) -> Plan:
        """Return what ``sync`` would change, without changing anything (U20).

        ``node`` and ``role`` select nodes; the default is all. ``accept`` resolves ambiguous changes in favor of one
        side. ``listener`` is notified as each node finishes.

        ``node_changes`` says what happens to changes that were made on a node (U36). ``keep`` leaves them in the files
        and out of ConfigDB. ``undo`` restores the files, also if a sync outside a deployment has uploaded the changes.

        Raises ``SettingsError`` for invalid arguments or a missing source, and another ``ConfigDBSyncError`` if
        ConfigDB, Nailgun or the message bus fails. Problems with single nodes are part of the plan.
        """
        from configdb_sync.api.wiring import runs

        options = runs.build_run_options(self.session.settings, self.id, accept=accept, node_changes=node_changes)
        selection, source = parse_selection(node, role), self._get_source_or_last_used()
        self.check_tenant()
        with runs.open_run(self.session, source, options, listener, selection=selection) as run:
            return replace(run.plan(), default_source=self._format_default_source(source))

    def sync(
        self,
        *,
        node: Names | None = None,
        role: Names | None = None,
        accept: Side | None = None,
        node_changes: Literal["upload", "keep", "undo"] = "upload",
        within: Collection[str] | None = None,
        digest: str | None = None,
        stage: Stage | None = None,
        run_id: str | None = None,
        listener: ProgressListener | None = None,
        on_note: Callable[[str], None] | None = None,
        supervise: Callable[[SyncJob], AbstractContextManager[object]] = nullcontext,
    ) -> Report:
        """Upload the nodes' settings, write the effective data to their files, and return the report (U14).

        In addition to the arguments of ``plan``:

        - ``within``: sync no nodes but those with these IDs. Unlike with ``node``, they may be offline or gone.
        - ``digest``: apply exactly the plan with this digest, or nothing.
        - ``stage``: run as this stage of a deployment (F5). In a batch of ``deploy``, it syncs only that batch.
        - ``run_id``: an ID that no earlier run had. By default a new one is generated.
        - ``on_note``: is called with a message if nodes are skipped because they are in another environment.
        - ``supervise``: returns a context manager that encloses the run, such as a watchdog.

        Raises what ``plan`` raises, ``BusyError`` if another run keeps the environment locked, and
        ``PlanChangedError`` if the digest does not match. Once work on the nodes has begun, failures
        are reported instead of raised: check ``Report.exit_code``.
        """
        from configdb_sync.api.wiring import runs
        from configdb_sync.api.wiring.tracking import find_running_batch

        settings = runs.limit_waits(self.session.settings, stage)
        session = replace(self.session, settings=settings, run_id=run_id or generate_run_id())
        if stage is not None and session.nailgun_timeout is None:
            session = replace(session, nailgun_timeout=threading.Event())
        options = runs.build_run_options(session.settings, self.id, accept=accept, node_changes=node_changes)
        options = replace(
            options, plan_digest=digest, stage=stage, within=None if within is None else frozenset(within)
        )
        selection, source = parse_selection(node, role), self._get_source_or_last_used()
        if stage is None:  # A deployment must not fail over this, so it gets only the warning below.
            self.check_tenant()
        job = runs.SyncJob(session, options)
        with supervise(job):
            if stage is not None and selection.selects_all_nodes:
                selection = parse_selection(find_running_batch(session, self.id), None)
            with runs.open_run(session, source, options, listener, on_note, selection=selection) as run:
                report = replace(job.execute(run), default_source=self._format_default_source(source))
        # This follows the run, because a new state learns the owner only then, from ConfigDB.
        warn_about_other_tenant(session, self.id)
        job.report_missed_stages()
        job.report_untried_changes(report, source)
        report = replace(report, deployment=job.summarize_deployment(report))
        job.update_dashboard_link()
        return report

    def finish_new_nodes(self) -> list[str]:
        """Check the nodes after a deployment by Fuel, and return their IDs (U38, U42).

        The nodes that Fuel has just installed are made to read their service options. Deployed nodes that got a change
        without a rollout are only observed. If a daemon is down, the change is blocked. An option that Fuel's tasks
        may have taken from a daemon no longer counts as deployed.

        The plugin starts this after the stage ``post``. It restarts no controller, and does nothing while a rollout
        runs or has left a batch open.
        Raises ``RolloutFailedError`` if a service stays down, and the errors of ``plan_rollout``.
        """
        from configdb_sync.api.wiring import rollout

        return rollout.finish_new_nodes(self.session, self.id, self._get_source_or_last_used())

    def plan_rollout(
        self,
        *,
        node: Names | None = None,
        role: Names | None = None,
        redeploy: bool = False,
        retry: bool = False,
        batch: int | str = DEFAULT_BATCH_SIZE,
        together: Names | None = None,
        noop: bool = False,
        **removed: Never,
    ) -> RolloutPlan:
        """Return what ``deploy`` would do, without changing anything (U34).

        It covers the nodes on which an override was set, changed, removed or has expired since their last deployment,
        whether or not that is synced. It works without Nailgun.

        Args:
            node, role: Deploy only these nodes. The default is all.
            redeploy: Run all tasks even on a node that only gets service options, and so needs none (U38).
            retry: Also deploy the changes that have failed and are uncorrected. Otherwise they stay blocked (U39).
            batch: How many nodes to deploy at once after the clusters and the canaries: ``5`` or ``"20%"``.
            together: The clusters, such as ``"controller"``, whose members go at once instead of one at a time (U37).
            noop: Run Puppet in noop mode, which changes nothing and deploys nothing.

        Raises ``SettingsError`` for invalid arguments, such as the former ``quick`` and ``task``, and another
        ``ConfigDBSyncError`` if ConfigDB or Nailgun fails.
        """
        from configdb_sync.api.wiring import rollout

        reject_removed_arguments(removed)
        options = rollout.parse_options(batch=batch, noop=noop, together=together, redeploy=redeploy, retry=retry)
        request = rollout.RolloutRequest(self.id, parse_selection(node, role), options)
        self.check_tenant()
        return rollout.plan_rollout(self.session, request, self.source)

    def deploy(
        self,
        *,
        node: Names | None = None,
        role: Names | None = None,
        redeploy: bool = False,
        retry: bool = False,
        batch: int | str = DEFAULT_BATCH_SIZE,
        together: Names | None = None,
        noop: bool = False,
        check: str | None = None,
        health_timeout: str | timedelta | None = None,
        allow_stop: Names | None = None,
        allow_degraded: bool = False,
        allow_agent_restart: bool = False,
        allow_saved_changes: bool = False,
        confirm: Callable[[RolloutPlan], bool] = lambda _: True,
        listener: RolloutListener | None = None,
        interruption: Interruption | None = None,
        **removed: Never,
    ) -> RolloutReport:
        """Sync the nodes whose overrides have changed, and have Fuel redeploy them in batches (U34).

        A node that only gets service options runs no task, and gets its old lines back if it fails (U38).

        Services may restart. It stops if a task fails, or if what was healthy before a batch no longer is. A batch
        that an interrupted call left behind is finished first. In addition to the arguments of ``plan_rollout``:

        - ``check``: a shell command to run after each batch. The rollout stops unless it exits with 0 (U37).
        - ``health_timeout``: how long the services may take to be stable, such as ``10m``, instead of 150 seconds.
        - ``allow_stop``: the services that the change is meant to stop, as names or globs.
        - ``allow_degraded``: deploy a member of a cluster although another one is offline or unhealthy.
        - ``allow_agent_restart``: restart Neutron's L3 and DHCP agents if they lack an option. That loses traffic.
        - ``allow_saved_changes``: run tasks although their nodes then get what was saved in Fuel but not deployed.
        - ``confirm``: gets the plan, and returns whether to proceed. It is called again if the sync adds to the plan.
        - ``listener``: is notified of each sync and batch, of the transactions' progress, and of the health waits.
        - ``interruption``: its method ``request`` stops the rollout without leaving a batch open (U39).

        Raises what ``plan_rollout`` raises, ``SettingsError`` without Nailgun or if the plugin is not enabled,
        ``BusyError`` if a transaction or another rollout is running, and an ``UnsafeError`` such as
        ``UndeployedChangesError`` or ``DegradedClusterError``. Once anything has been done, failures are reported
        instead: check ``RolloutReport.exit_code``. An exception has a note for each thing that is still open.
        """
        from configdb_sync.api.wiring import rollout
        from configdb_sync.core.deploy.execute.rollout import RolloutListener
        from configdb_sync.core.deploy.interruption import Interruption

        reject_removed_arguments(removed)
        options = rollout.parse_options(batch=batch, noop=noop, together=together, redeploy=redeploy, retry=retry)
        self.check_tenant()
        return rollout.deploy(
            self.session,
            rollout.RolloutRequest(self.id, parse_selection(node, role), options),
            self._get_source_or_last_used(),
            lambda node_ids: self.sync(node=node_ids),
            safeguards=rollout.Safeguards(
                allowed_stops=parse_names(allow_stop, "allow_stop"),
                allow_degraded=allow_degraded,
                allow_agent_restart=allow_agent_restart,
                allow_saved_changes=allow_saved_changes,
                check_command=check,
                health_seconds=rollout.parse_health_timeout(health_timeout),
            ),
            confirm=confirm,
            listener=listener or RolloutListener(),
            interruption=interruption or Interruption(),
        )

    def lookup(
        self,
        key: Key,
        *,
        node: Names | None = None,
        role: Names | None = None,
        merge: str | None = None,
        explain: bool = False,
        files: str | Path | None = None,
        hiera_yaml: str | Path | None = None,
        calling_class: str | None = None,
        calling_module: str | None = None,
        show_secrets: bool = False,
        ask_nodes: bool = True,
    ) -> LookupResult:
        """Return what Puppet reads for a key, according to the effective data in ConfigDB (U24).

        Args:
            key: A number in it selects an item of a list.
            node, role: The nodes to ask. At least one is required, and all must read the same value.
            merge: Hiera's merge behavior: ``first``, ``unique``, ``hash`` or ``deep``. With ``explain``, the default
                is that of the tasks that may read the key, if they agree. Otherwise it is ``first``, except that
                ``configuration`` is merged, as by all of Fuel's tasks.
            explain: Also list the documents that have the key, and its readers (U33).
            files: Read this directory of node trees instead of ConfigDB.
            hiera_yaml: Use the hierarchy in this file instead of the node's own.
            calling_class, calling_module: The Puppet code that makes the lookup.
            show_secrets: Do not mask ``display_value`` and the explanation. ``value`` is never masked.
            ask_nodes: For a service option that Hiera lacks, return the value in the nodes' files, or else the
                service's default. An explanation also gets the option's type and help (U38).

        Raises ``SettingsError`` for invalid arguments or if the nodes disagree, and ``ConfigDBError``.
        """
        return look_up_key(
            replace(self.session, show_secrets=show_secrets),
            self.id,
            parse_selection(node, role),
            parse_key(key),
            merge=merge,
            explain=explain,
            files=None if files is None else Path(files),
            hiera_yaml=None if hiera_yaml is None else Path(hiera_yaml),
            caller=PuppetCaller(calling_class, calling_module),
            ask_nodes=ask_nodes,
            source=self.source,
        )

    def find(
        self,
        pattern: Key,
        *,
        value: str | None = None,
        exact: bool = False,
        node: Names | None = None,
        role: Names | None = None,
        show_secrets: bool = False,
    ) -> SearchResult[KeyMatch]:
        """Return the keys whose dotted path contains the glob ``pattern``, on all or the selected nodes (U26).

        ``value`` is a glob too, unless ``exact`` is set. Without ``show_secrets``, a secret is masked, and is matched
        only by its exact value. Raises ``SettingsError`` and ``ConfigDBError``.
        """
        parsed_pattern = parse_pattern(pattern, value, exact=exact)
        with _open_nodes(self, node, role, show_secrets=show_secrets) as nodes:
            return nodes.find(parsed_pattern)

    def find_stored(
        self,
        pattern: Key,
        *,
        value: str | None = None,
        exact: bool = False,
        node: Names | None = None,
        role: Names | None = None,
        show_secrets: bool = False,
    ) -> SearchResult[StoredKey]:
        """Like ``find``, but return the levels at which each key is stored as a value or as an override (U16)."""
        parsed_pattern = parse_pattern(pattern, value, exact=exact)
        with _open_nodes(self, node, role, show_secrets=show_secrets) as nodes:
            return nodes.find_stored(parsed_pattern)

    def compare(
        self,
        other: Environment | None = None,
        *,
        key: Key | None = None,
        node: Names | None = None,
        role: Names | None = None,
        show_secrets: bool = False,
    ) -> Comparison:
        """Compare all or the selected nodes with each other, or with those of an ``other`` environment (U26).

        Raises ``MissingKeyError`` if no node has ``key``, ``SettingsError`` and ``ConfigDBError``.
        """
        path = None if key is None else parse_key(key)
        if other is not None and parse_names(node, "node"):
            raise SettingsError(
                "`node` cannot be combined with two environments", hint="name one environment, or use `role`"
            )
        with _open_nodes(self, node, role, show_secrets=show_secrets) as nodes:
            if other is None:
                return nodes.compare_nodes(path)
            with _open_nodes(other, node, role, show_secrets=show_secrets) as other_nodes:
                return nodes.compare_environments(other_nodes, path)


def _open_nodes(
    env: Environment, node: Names | None, role: Names | None, *, show_secrets: bool
) -> AbstractContextManager[StoredNodes]:
    return open_stored_nodes(replace(env.session, show_secrets=show_secrets), env.id, parse_selection(node, role))
