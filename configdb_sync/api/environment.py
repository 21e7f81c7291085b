"""The ``Environment`` class, which provides the operations on one Fuel environment.

Each method imports its implementation lazily, so that a lookup, for example, does not have to load the sync code.
"""

import threading
from collections.abc import Callable, Collection
from contextlib import AbstractContextManager, ExitStack, closing, nullcontext
from dataclasses import dataclass, field, replace
from datetime import timedelta
from functools import partial
from pathlib import Path
from typing import Literal

from configdb_sync.api.arguments import DEFAULT_BATCH_SIZE, Key
from configdb_sync.api.wiring.queries import add_option_values, open_stored_nodes, read_directory
from configdb_sync.api.wiring.session import Session
from configdb_sync.api.wiring.tenant_setting import reject_other_tenant
from configdb_sync.basics.common.clock import generate_run_id
from configdb_sync.basics.hiera.keys import get_option_title
from configdb_sync.basics.hiera.layers import LayerBuilder, PuppetCaller
from configdb_sync.core.inventory.keys import parse_key
from configdb_sync.core.inventory.selection import Names, list_names, parse_names, parse_selection
from configdb_sync.core.queries.lookup import look_up, parse_merge_strategy, read_hierarchy
from configdb_sync.core.queries.node_settings import build_settings_from_files
from configdb_sync.core.queries.results import Comparison, LookupResult, SearchResult
from configdb_sync.core.queries.search import KeyMatch, parse_pattern
from configdb_sync.core.queries.stored_keys import StoredKey
from configdb_sync.core.queries.stored_nodes import StoredNodes
from configdb_sync.errors import SettingsError
from configdb_sync.infrastructure.http.session import NO_RETRIES
lazy from configdb_sync.api.config import Config
lazy from configdb_sync.api.history import History
lazy from configdb_sync.api.nodes import EnvironmentNodes
lazy from configdb_sync.api.overrides import Overrides
lazy from configdb_sync.api.wiring import rollout, runs
lazy from configdb_sync.api.wiring.option_inspection import OptionChecker
lazy from configdb_sync.api.wiring.override_access import open_view
lazy from configdb_sync.api.wiring.readers import load_reader_map
lazy from configdb_sync.api.wiring.runs import SyncJob
lazy from configdb_sync.api.wiring.sources import find_last_source
lazy from configdb_sync.api.wiring.tracking import find_running_batch
lazy from configdb_sync.basics.common.stages import Stage
lazy from configdb_sync.basics.hiera.documents import HieraReader
lazy from configdb_sync.core.deploy.execute.rollout import RolloutListener
lazy from configdb_sync.core.deploy.interruption import Interruption
lazy from configdb_sync.core.deploy.plan import RolloutPlan
lazy from configdb_sync.core.deploy.report import RolloutReport
lazy from configdb_sync.core.sync.plan import Plan
lazy from configdb_sync.core.sync.report.outcome import Report
lazy from configdb_sync.core.sync.report.progress import ProgressListener

Side = Literal["node", "configdb"]
"""The side whose data is used when a sync cannot tell whether the node or ConfigDB should take precedence."""


@dataclass(frozen=True)
class Environment:
    """A Fuel environment, as returned by ``Workspace.environment``.

    Attributes:
        id: The environment's ID in Fuel.
        source: Where the nodes' files are read from: ``"mcollective"``, ``"nailgun"`` or a directory. If it is None,
            the source of the last sync is used.
    """

    id: int
    session: Session = field(repr=False)
    source: str | Path | None = None

    @property
    def nodes(self) -> EnvironmentNodes:
        """The environment's nodes."""
        return EnvironmentNodes(self.id, self.session, self.source)

    @property
    def overrides(self) -> Overrides:
        """The environment's override rules."""
        return Overrides(self.id, self.session, self.source)

    def check_source(self) -> None:
        """Check that a sync could access the nodes' files, without changing anything.

        Raises:
            ConfigDBSyncError: The files cannot be accessed.
        """
        options = runs.build_run_options(self.session.settings, self.id)
        runs.check_source(self.session, self._get_source_or_last_used(), options)

    def check_tenant(self) -> None:
        """Check that the ``tenant`` passed to ``Workspace`` owns this environment.

        A new environment passes the check, because it has no owner yet.

        Plans, rollouts and syncs call this method automatically. The plugin's stages in a Fuel deployment do not call
        it, and only log a warning if the owner differs.

        Raises:
            SettingsError: A different tenant owns the environment.
        """
        reject_other_tenant(self.session, self.id)

    def _get_source_or_last_used(self) -> str | Path:
        """Return the source that the caller specified, falling back to the source of the last sync."""
        return find_last_source(self.session, self.id) if self.source is None else self.source

    def _format_default_source(self, source: str | Path) -> str | None:
        """Return the source's name for the report if it was chosen by default, or None if the caller chose it."""
        return str(source) if self.source is None else None

    @property
    def config(self) -> Config:
        """The environment's raw ConfigDB documents."""
        return Config(self.id, self.session, self.source)

    @property
    def history(self) -> History:
        """The environment's history of sync runs and changes."""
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
        """Return the changes that ``sync`` would make, without changing anything.

        Problems on individual nodes are reported in the plan instead of being raised.

        Args:
            node, role: Limit the plan to these nodes or roles. By default, all nodes are included.
            accept: The side whose value is used when a node's file differs from ConfigDB and the sync cannot determine
                which value is correct: ``"node"`` or ``"configdb"``.
            node_changes: How to handle changes that were made to the files on a node. ``"upload"`` uploads them
                to ConfigDB. ``"keep"`` leaves them in the files without uploading them. ``"undo"`` reverts them in the
                files, even if they were already uploaded. Values that were uploaded during a Fuel deployment are not
                reverted.
            listener: An object that is notified as each node finishes.

        Raises:
            SettingsError: An argument is invalid, or the source of the nodes' files is missing.
            ConfigDBSyncError: A request to ConfigDB, Nailgun or the message bus failed.
        """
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
        """Upload the nodes' settings, write the effective data to their files, and return a report.

        Once the sync has started to process nodes, failures are recorded in the returned report instead of being
        raised. Always check ``Report.exit_code``.

        Args:
            node, role, accept, node_changes, listener: See ``plan``.
            within: Limit the sync to the nodes with these IDs. Unlike ``node``, this argument may include nodes that
                are offline or no longer exist.
            digest: The digest of an earlier plan. The sync proceeds only if its changes match that plan exactly.
            stage: Run as this stage of a Fuel deployment. During a rollout, a stage syncs only the nodes in the
                current batch.
            run_id: A unique ID for this run. By default, a new ID is generated.
            on_note: Called with a message if nodes are skipped because they belong to another environment.
            supervise: A function that returns a context manager, such as a watchdog. The sync runs inside that context.

        Raises:
            SettingsError: An argument is invalid, or the source of the nodes' files is missing.
            BusyError: Another run did not release the environment lock in time.
            PlanChangedError: The current plan does not match ``digest``.
            ConfigDBSyncError: A request to ConfigDB, Nailgun or the message bus failed.
        """
        settings = runs.limit_waits(self.session.settings, stage)
        session = replace(self.session, settings=settings, run_id=run_id or generate_run_id())
        if stage is not None and session.nailgun_timeout is None:
            session = replace(session, nailgun_timeout=threading.Event())
        with runs.record_failed_start(session, self.id, stage):
            options = runs.build_run_options(session.settings, self.id, accept=accept, node_changes=node_changes)
            selection, source = parse_selection(node, role), self._get_source_or_last_used()
        options = replace(
            options, plan_digest=digest, stage=stage, within=None if within is None else frozenset(within)
        )
        if stage is None:  # A tenant mismatch must not fail a deployment, so a stage only logs a warning.
            self.check_tenant()
        job = runs.SyncJob(session, options)
        with supervise(job), runs.record_failed_start(session, self.id, stage):
            if stage is not None and selection.selects_all_nodes:
                selection = parse_selection(find_running_batch(session, self.id), None)
            with runs.open_run(session, source, options, listener, on_note, selection=selection) as run:
                report = replace(job.execute(run), default_source=self._format_default_source(source))
        return job.finish(report, source)

    def finish_new_nodes(self) -> list[str]:
        """Check the nodes' services after a Fuel deployment, and return the IDs of the checked nodes.

        The plugin calls this method after the ``post`` stage. It does the following:

        - On newly installed nodes, it makes the services load their overridden options. This can restart services, but
          never on a controller.
        - On existing nodes, Fuel may have deployed an override change that no rollout has verified. The method checks
          the services on these nodes without restarting them. If a daemon is down, the change is held so that it is
          not deployed to more nodes.
        - Fuel may have restarted a daemon before an overridden option was written to its configuration file. The method
          marks the option as not deployed, because the daemon could be running with the wrong value.
        - If Fuel has deployed a held change on a node that is now healthy, the method records that it has passed.

        These steps are skipped while a rollout batch is running, or if an earlier rollout left an unfinished batch.

        Raises:
            RolloutFailedError: A service remains down.
            ConfigDBSyncError: Any of the errors that ``plan_rollout`` can raise.
        """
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
    ) -> RolloutPlan:
        """Return the plan that ``deploy`` would follow, without changing anything.

        The plan includes every node whose overrides have changed since its last deployment, even if the change is not
        synced yet. Removed and expired overrides count as changes. This method does not require Nailgun.

        Args:
            node, role: Limit the rollout to these nodes or roles. By default, all nodes are considered.
            redeploy: Run all Fuel tasks on every node in the rollout. By default, if only service options have changed
                on a node, they are written directly to its configuration files and no tasks run.
            retry: Try again to deploy changes that failed earlier. By default, a failed change is held until you
                correct the override.
            batch: The number of nodes per batch, such as ``5`` or ``"20%"``. Two kinds of nodes are deployed first, and
                this size does not apply to them: cluster members, such as controllers, and canary nodes, on which a
                change is tested.
            together: The names of clusters, such as ``"controller"``, whose members should all be deployed
                concurrently. By default, members are deployed one at a time.
            noop: Run Puppet in noop mode, so that nothing is changed or deployed.

        Raises:
            SettingsError: An argument is invalid.
            ConfigDBSyncError: A request to ConfigDB or Nailgun failed.
        """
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
    ) -> RolloutReport:
        """Sync the nodes whose overrides have changed, and have Fuel redeploy them in batches.

        Services may restart. The rollout stops if a task fails, or if a batch causes a previously passing health check
        to fail. If an interrupted rollout left an unfinished batch, that batch is finished first.

        If only service options have changed on a node, they are written directly, without running Fuel tasks. If that
        node then fails, the options are rolled back.

        Once the rollout has started its work, failures are recorded in the returned report instead of being raised.
        Always check ``RolloutReport.exit_code``. If an exception is raised, its notes describe any unfinished work.

        Args:
            node, role, redeploy, retry, batch, together, noop: See ``plan_rollout``.
            check: A shell command to run after each batch. A nonzero exit code stops the rollout.
            health_timeout: How long to wait for the services to become stable, such as ``"10m"``. The default is 150
                seconds.
            allow_stop: The services that the change is expected to stop, as names or glob patterns.
            allow_degraded: Deploy a cluster member even if another member is offline or unhealthy.
            allow_agent_restart: Let the rollout restart Neutron's L3 and DHCP agents, which interrupts network traffic.
                By default, a rollout that needs to restart them stops. This argument does not control Fuel's tasks,
                which can restart the agents in either case.
            allow_saved_changes: Run Fuel tasks even if this also applies changes that were saved in Fuel but not yet
                deployed.
            confirm: A function that receives the plan and returns whether to proceed. If syncing the nodes reveals more
                changes to deploy, the function is called again with the new plan. By default, the rollout proceeds
                without confirmation.
            listener: An object that is notified of each sync, each batch, the progress of Fuel's transactions, and each
                wait for services to become healthy.
            interruption: Call this object's ``request`` method to stop the rollout without leaving an unfinished batch.

        Raises:
            SettingsError: An argument is invalid, Nailgun is not configured, or the plugin is not enabled.
            BusyError: A Fuel transaction or another rollout is running.
            UnsafeError: A safety check failed. Subclasses include ``UndeployedChangesError`` and
                ``DegradedClusterError``.
            ConfigDBSyncError: A request to ConfigDB or Nailgun failed.
        """
        options = rollout.parse_options(batch=batch, noop=noop, together=together, redeploy=redeploy, retry=retry)
        self.check_tenant()
        return rollout.deploy(
            self.session,
            rollout.RolloutRequest(self.id, parse_selection(node, role), options),
            self._get_source_or_last_used(),
            lambda node_ids: self.sync(node=node_ids),
            safeguards=rollout.Safeguards(
                allowed_stops=list_names(allow_stop),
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
        """Return the value that Puppet reads for a key, according to the effective data in ConfigDB.

        Args:
            key: The key to look up. A numeric segment selects a list item.
            node, role: The nodes on which to look up the key. At least one node is required, and the value must be the
                same on all of them.
            merge: Hiera's merge behavior: ``first``, ``unique``, ``hash`` or ``deep``. The default is normally
                ``first``. The ``configuration`` key is merged by default, because all Fuel tasks merge it.
            explain: Also list the documents that contain the key, and the tasks that may read it. If these tasks
                all use the same merge behavior, that behavior becomes the default for ``merge``.
            files: Read the nodes' files from this directory instead of using ConfigDB.
            hiera_yaml: Use the hierarchy in this file instead of the node's hierarchy.
            calling_class, calling_module: The Puppet class and module that perform the lookup.
            show_secrets: Do not mask secrets in the result's ``display_value`` and explanation. The result's ``value``
                is never masked.
            ask_nodes: Query the nodes if the key is a service option. The result is then the value in the service's
                configuration file, or the service's default. With ``explain``, the result also includes the option's
                type and help text.

        Raises:
            SettingsError: An argument is invalid, or the selected nodes have different values.
            ConfigDBError: A request to ConfigDB failed.
        """
        session = replace(self.session, show_secrets=show_secrets)
        selection, path = parse_selection(node, role), parse_key(key)
        if selection.selects_all_nodes:
            raise SettingsError("a lookup needs a node", hint="give `node` or `role`")
        strategy = None if merge is None else parse_merge_strategy(merge)
        hierarchy = None if hiera_yaml is None else read_hierarchy(Path(hiera_yaml))
        caller = PuppetCaller(calling_class, calling_module)
        with ExitStack() as stack:
            if files is None:
                stored = stack.enter_context(open_stored_nodes(session, self.id, selection))
                stored.layer_builder = replace(stored.layer_builder, hierarchy=hierarchy, caller=caller)
                nodes = stored.iter_settings()
            else:
                stored, reader = None, HieraReader()
                layer_builder = LayerBuilder(session.settings.data_sources, caller=caller)
                snapshots = read_directory(session, self.id, selection, Path(files))
                nodes = (build_settings_from_files(item, layer_builder, reader, hierarchy) for item in snapshots)
            lookup, masker = look_up(
                nodes,
                path,
                strategy,
                environment_id=self.id,
                stored=stored,
                base_masker=session.masker,
                open_client=partial(session.open_client, policy=NO_RETRIES),
                reader_map=load_reader_map(session, self.id) if explain else None,
                explain=explain,
            )
        # With an explicit merge behavior, the caller wants Hiera's result, in which another file may hide an overridden
        # option. Do not query the nodes in that case.
        if ask_nodes and merge is None and get_option_title(path):
            checker = OptionChecker(session, self.id, self.source if files is None else Path(files))
            return add_option_values(checker, lookup, path, masker)
        return lookup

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
        """Search the nodes' data for keys that match a pattern.

        Args:
            pattern: A glob pattern that may match any part of a key's dotted path.
            value: Return only the keys whose value matches this glob pattern.
            exact: Treat ``value`` as a literal text, such as a secret, and find it inside longer values too.
            node, role: Search only these nodes or roles. By default, all nodes are searched.
            show_secrets: Show secrets in the result, and let glob patterns match them. By default, a search by
                ``value`` finds a secret only if you pass the exact secret.

        Raises:
            SettingsError: An argument is invalid.
            ConfigDBError: A request to ConfigDB failed.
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
        """Like ``find``, but return the levels at which each key is stored as a value or as an override.

        With ``exact``, the earlier versions, the history and the state database are searched too.
        """
        parsed_pattern = parse_pattern(pattern, value, exact=exact)
        with _open_nodes(self, node, role, show_secrets=show_secrets) as nodes:
            if not parsed_pattern.spellings:
                return nodes.find_stored(parsed_pattern)
            with open_view(self.session, self.id) as view, closing(self.session.open_database()) as database:
                return nodes.find_secret(parsed_pattern, view, database)

    def compare(
        self,
        other: Environment | None = None,
        *,
        key: Key | None = None,
        node: Names | None = None,
        role: Names | None = None,
        show_secrets: bool = False,
    ) -> Comparison:
        """Compare this environment's nodes with each other, or with the nodes of another environment.

        Args:
            other: The environment to compare with.
            key: Compare only this key.
            node, role: Compare only these nodes or roles. ``node`` cannot be combined with ``other``.
            show_secrets: Do not mask secrets.

        Raises:
            MissingKeyError: The key does not exist on any of the nodes.
            SettingsError: An argument is invalid.
            ConfigDBError: A request to ConfigDB failed.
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
