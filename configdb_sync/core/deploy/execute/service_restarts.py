"""Write service options and restart daemons, either after Fuel tasks or instead of them.

Fuel never removes a service option, and writes a new option only after starting the service. A daemon can therefore be
running with outdated options. This module ensures that every affected daemon is started after the change is written to
its configuration file. ``verify.health`` then checks that the daemon works.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field
from itertools import chain

from configdb_sync.basics.common.wording import format_names
from configdb_sync.basics.hiera.option_consumers import list_affected_programs
from configdb_sync.basics.hiera.option_files import KNOWN_PROGRAMS, OPTION_FILES
from configdb_sync.core.deploy.plan import Batch, NodeChanges
from configdb_sync.core.deploy.prepare.file_checks import (
    NodeFacts,
    find_file_errors,
    list_deciding_daemons,
    list_outdated_daemons,
)
from configdb_sync.core.deploy.prepare.traffic_hazards import ROUTING_AGENTS
from configdb_sync.core.deploy.report import RETRY_HINT, RolloutFailedError, build_node_error, unwrap_results
from configdb_sync.core.overrides.options.service_options import (
    OptionTexts,
    ServiceOption,
    is_file_option,
    is_known_option,
    is_same_option,
)
from configdb_sync.core.overrides.tracking.states import Deployments, list_kept_options, list_untouched_options
from configdb_sync.core.overrides.validate.option_validation import (
    describe_unreached_daemons,
    is_ignored,
    list_planned_lines,
)
from configdb_sync.errors import NodeError, SettingsError, UnsafeError
from configdb_sync.fuel.nodes.health import QUORUM_ITEM, HealthSample, get_program, is_daemon
from configdb_sync.fuel.nodes.option_definitions import OptionQuery
from configdb_sync.fuel.nodes.option_facts import OptionInspector
from configdb_sync.fuel.nodes.service_files import Daemon, group_titles
from configdb_sync.fuel.nodes.services import NodeServices


@dataclass
class ServiceSupervisor:
    """Writes options and restarts services during one rollout. Its methods may raise ``BusError``.

    Attributes:
        nodes: Access to the services on the nodes, or None if the nodes are local directories.
        may_restart_agents: Whether the operator accepts the traffic loss caused by restarting the L3 and DHCP agents.
        inspector: Inspects options on the nodes. It is shared with the planning step to avoid repeated queries.
        actions: The actions taken, as ``(node ID, message)`` pairs.
        notes: The messages that need the operator's attention, in the same format.
        unchecked: The checks that could not be performed, in the same format.
    """

    nodes: NodeServices | None
    may_restart_agents: bool = False
    inspector: OptionInspector | None = None
    actions: list[tuple[str, str]] = field(default_factory=list)
    notes: list[tuple[str, str]] = field(default_factory=list)
    unchecked: list[tuple[str, str]] = field(default_factory=list)

    def __post_init__(self) -> None:
        if self.nodes and self.inspector is None:
            self.inspector = OptionInspector(self.nodes)

    def check_lists(self, listed_options: Mapping[ServiceOption, str]) -> None:
        """Raise ``SettingsError`` if an option has several values but Puppet can write only one."""
        if self.nodes is None:
            return
        for option, node_id in listed_options.items():
            # An inconclusive result is accepted. `watch` will detect any missing values after the next deployment.
            if self.nodes.check_list_support([node_id], option.resource_type)[node_id] is False:
                raise SettingsError(
                    f"{option} has several values, but Puppet's type {option.resource_type} on node {node_id} writes"
                    " only one line per option",
                    hint="set a single value. If the option is a comma-separated list, give that list as one string",
                )

    def check_restartable(self, batch: Batch) -> None:
        """Raise ``UnsafeError`` if a batch's options require an L3 or DHCP agent restart that was not allowed."""
        options = {
            node_id: [name for name in names if self._protected_programs & list_affected_programs(*name)]
            for node_id, names in batch.known_options.items()
        }
        for node_id, node_facts in self._inspect(options).items():
            for option, facts in () if isinstance(node_facts, NodeError) else node_facts.items():
                if agents := self._protected_programs & {daemon.program for daemon in list_deciding_daemons(facts)}:
                    raise UnsafeError(
                        f"{format_names(sorted(agents))} on node {node_id} would have to restart to read {option}, and"
                        " instances lose traffic during the restart",
                        hint="to allow the restart, use `allow_agent_restart`",
                    )

    def check_files(self, batch: Batch) -> None:
        """Raise ``RolloutFailedError`` if a daemon would fail to restart with its current configuration files."""
        if self.nodes:
            facts = unwrap_results(self._inspect(batch.known_options), "read the options")
            for node_id, message in find_file_errors(self.nodes, facts):
                raise RolloutFailedError(message, node=node_id, hint=f"then {RETRY_HINT}")

    def save_options(self, batch: Batch, tracked: Deployments) -> None:
        """Back up the configuration files that a batch will modify on each node. Raises ``RolloutFailedError``."""
        if self.nodes is None:
            return
        titles = {}
        for node_id, options in batch.known_options.items():
            untouched = group_titles(options & list_untouched_options(tracked.get(node_id, ())))
            titles[node_id] = {option.resource_type: untouched.get(option.resource_type, ()) for option in options}
        unwrap_results(
            self.nodes.back_up_files(titles, _list_originals(titles, tracked)), "back up the configuration files"
        )

    def restore_options(self, options: Mapping[str, Collection[ServiceOption]]) -> dict[str, NodeError]:
        """Restore options from the backups that ``save_options`` created, and return any errors by node ID."""
        if self.nodes is None:
            return dict.fromkeys(options, NodeError("MCollective is required"))
        return {node_id: error for node_id, error in self.nodes.restore_files(options).items() if error}

    def discard_saved_options(self, node_ids: Collection[str], tracked: Deployments) -> None:
        """Delete the file backups that are no longer needed for a rollback or revert.

        Failures are ignored, because the next batch that writes options on the node repeats the cleanup.
        """
        if self.nodes:
            self.nodes.back_up_files({node_id: {} for node_id in node_ids}, _list_originals(node_ids, tracked))

    def ensure_options(self, batch: Batch, changes: Mapping[str, NodeChanges]) -> dict[str, RolloutFailedError]:
        """Write a batch's options to the configuration files, unless the files already contain them.

        The nodes must have been synced first. Returns any errors by node ID.

        This method is also called after Fuel tasks, because successful tasks do not prove that an option was written.
        For example, a ``notify`` parameter under the ``configuration`` key stops Fuel's final task for writing options.
        Options that no Puppet manifest declares are then silently skipped.
        """
        if self.nodes is None:
            return {}
        errors: dict[str, RolloutFailedError] = {}
        writes = {}
        for node_id, node_facts in self._inspect(batch.select(changes).known_options).items():
            if isinstance(node_facts, NodeError):
                errors[node_id] = build_node_error(node_id, "read the options", node_facts)
                continue
            try:
                writes[node_id] = _plan_writes(node_facts, changes[node_id], is_direct=batch.is_direct)
            except RolloutFailedError as error:
                errors[node_id] = error
        for node_id, failure in self.nodes.write_options(writes).items():
            if failure:
                errors[node_id] = build_node_error(node_id, "write the options", failure)
        return errors

    def restore_quorum_policy(self, baseline: Mapping[str, frozenset[str]]) -> None:
        """Re-enable Pacemaker's quorum requirement if it was enabled before the batch.

        Running Fuel's ``cluster`` task on any member disables the requirement for the whole cluster. The task that
        re-enables it runs only on the primary controller, which is not part of most batches. If this method fails, the
        health check reports the problem.
        """
        if self.nodes:
            self.nodes.require_quorum([node_id for node_id, items in baseline.items() if QUORUM_ITEM in items])

    def remove_options(self, batch: Batch) -> None:
        """Delete service options from the configuration files after their overrides have been removed.

        Puppet would leave the overridden values in the files. Call this method before the Fuel tasks run. If Fuel
        manages an option, the tasks then write Fuel's value again. Otherwise, the option remains unset.

        Raises ``RolloutFailedError``.
        """
        writes: dict[str, dict[ServiceOption, OptionTexts]] = defaultdict(dict)
        removals = defaultdict(set)
        for node_id, keys in batch.keys.items():
            for option in sorted(option for key in keys for option in key.dropped_options):
                if is_known_option(option):
                    writes[node_id][option] = ()
                elif is_file_option(option):  # Only Puppet can locate the file for this resource type.
                    removals[node_id].add(option)
                else:
                    self.notes.append(
                        (
                            node_id,
                            f"{option} is no longer overridden, but was left unchanged. A rollout can only undo"
                            " options in configuration files, so undo this change manually",
                        )
                    )
        if self.nodes:
            unwrap_results(self.nodes.write_options(writes), "remove the service options")
            unwrap_results(self.nodes.remove_resources(removals), "remove the service options")

    def revive(self, batch: Batch, down: Mapping[str, Collection[str]]) -> None:
        """Start the daemons that an earlier rollout left down. Raises ``RolloutFailedError``.

        This method handles two cases in which Fuel tasks cannot repair a daemon:

        - The daemon failed because of an option that no manifest declares. Fuel tries to start the daemon before it
          writes the corrected value, so the start fails again.

        - Pacemaker has given up on the daemon, so Fuel does not start it.

        Other stopped daemons are not started, because the tasks may have left them stopped on purpose.
        """
        if self.nodes is None:
            return
        changed_types = {name for keys in batch.keys.values() for key in keys for name in key.option_types}
        lost_daemons = {node_id: _find_lost_daemons(items, changed_types) for node_id, items in down.items()}
        titles = {node_id: dict.fromkeys(daemons, ()) for node_id, daemons in lost_daemons.items()}
        lost_names = {node_id: set(chain(*daemons.values())) for node_id, daemons in lost_daemons.items()}
        stopped = {}
        for node_id, files in unwrap_results(self.nodes.read_files(titles), "list the daemons").items():
            daemons = [daemon for file in files.values() for daemon in file.daemons]
            running = {name for daemon in daemons for name in (daemon.name, daemon.program)}
            stopped[node_id] = lost_names[node_id] - running
        for node_id, health in self.nodes.check_health(stopped).items():
            if isinstance(health, HealthSample):
                # A daemon may also run without reading any of these files.
                stopped[node_id] -= {get_program(item) for item in health.healthy if is_daemon(item)}
                # A Pacemaker resource may be down although another resource runs the same program.
                failed = filter(is_daemon, health.unhealthy.intersection(down[node_id]))
                stopped[node_id] |= lost_names[node_id].intersection(map(get_program, failed))
        for node_id, started in self._restart(self.nodes, stopped).items():
            self.actions.append((node_id, f"started {format_names(sorted(started))}, which was down"))

    def reload_options(self, batch: Batch) -> dict[str, set[str]]:
        """Restart only the daemons that have not read the changed options. Raises ``RolloutFailedError``.

        Returns the Puppet resource types (such as ``nova_config``) whose changes could not be confirmed to be in
        effect, by node ID. For example, no daemon can be restarted if the nodes are local directories.
        """
        unread_types: dict[str, set[str]] = {}
        for node_id, keys in batch.keys.items():
            resource_types = {name for key in keys for name in key.option_types}
            for resource_type in sorted(resource_types - OPTION_FILES.keys()):
                self.unchecked.append(
                    (node_id, f"it is unknown which service reads {resource_type}; restart that service manually")
                )
            if self.nodes is None and (known_types := resource_types & OPTION_FILES.keys()):
                unread_types[node_id] = known_types
        if self.nodes:
            # Controllers are restarted one by one, so that the others keep serving.
            for group in [[node_id] for node_id in batch.node_ids] if batch.is_control_plane else [batch.node_ids]:
                unread_types |= self._reload(self.nodes, batch.select(group).known_options)
        return unread_types

    def _reload(self, nodes: NodeServices, options: Mapping[str, Collection[ServiceOption]]) -> dict[str, set[str]]:
        before = unwrap_results(self._inspect(options), "read the options")
        outdated: dict[str, dict[str, set[str]]] = defaultdict(lambda: defaultdict(set))
        for node_id, node_facts in before.items():
            for option, facts in node_facts.items():
                for daemon in list_outdated_daemons(facts):
                    if facts.file and facts.file.problems:
                        message = f"{daemon.name} was not restarted, because {facts.file.problems[0]}"
                        raise RolloutFailedError(message, node=node_id, hint=f"correct the file, then {RETRY_HINT}")
                    if daemon.program not in self._protected_programs:
                        outdated[node_id][OPTION_FILES[option.resource_type].path].add(daemon.name)
        names = {node_id: set(chain(*names_by_path.values())) for node_id, names_by_path in outdated.items()}
        for node_id, restarted in self._restart(nodes, names).items():
            for path, daemons in outdated[node_id].items():
                if restarted_names := ", ".join(sorted(daemons & restarted)):
                    self.actions.append((node_id, f"restarted {restarted_names} to read {path}"))
        after = unwrap_results(self._inspect({node_id: options[node_id] for node_id in names}), "read the options")
        unread_types = {
            node_id: set(self._review_daemons(node_id, node_facts, after.get(node_id, node_facts)))
            for node_id, node_facts in before.items()
        }
        return {node_id: resource_types for node_id, resource_types in unread_types.items() if resource_types}

    def _review_daemons(self, node_id: str, before: NodeFacts, after: NodeFacts) -> Iterator[str]:
        """Add notes about the daemons on a node that were not restarted or could not be checked.

        Yields the resource types whose changes a daemon has not read yet.
        """
        unused_names = []
        for option, old_facts in before.items():
            facts, path = after.get(option, old_facts), OPTION_FILES[option.resource_type].path
            unsupervised = old_facts.file.unsupervised if old_facts.file else ()
            for program in unsupervised:
                message = f"{program} runs without a known service manager; restart it yourself if it uses {path}"
                self.unchecked.append((node_id, message))
            if outdated := list_outdated_daemons(facts):
                advice = f"restart it, then {RETRY_HINT}"
                if any(daemon.program in self._protected_programs for daemon in outdated):
                    advice = "a restart interrupts traffic, so it requires `configdb-sync deploy --allow-agent-restart`"
                self.notes.append((node_id, f"{_join_names(outdated)} started before {path} changed; {advice}"))
                yield option.resource_type
            elif vanished := [old for old in old_facts.daemons if old.name not in {new.name for new in facts.daemons}]:
                # The daemon crashed, or Pacemaker moved its only instance to a node that may still have the old file.
                self.unchecked.append(
                    (
                        node_id,
                        f"{_join_names(vanished)} is not running after the change to {path}; it may have crashed or"
                        " moved to another node",
                    )
                )
            elif not (facts.daemons or unsupervised):
                unused_names.append(str(option))
        if unused_names:
            names = format_names(sorted(unused_names))
            self.unchecked.append((node_id, f"no service that uses {names} is running, and none was started"))

    def _inspect(self, options: Mapping[str, Collection[ServiceOption]]) -> Mapping[str, NodeFacts | NodeError]:
        return self.inspector.read_options(options) if self.inspector else {}

    def _restart(self, nodes: NodeServices, names: Mapping[str, set[str]]) -> dict[str, frozenset[str]]:
        """Restart or start daemons, and return the names of the started daemons by node ID, omitting empty results."""
        results = nodes.restart({node_id: sorted(daemons) for node_id, daemons in names.items() if daemons})
        return {node_id: done for node_id, done in unwrap_results(results, "restart a service").items() if done}

    @property
    def _protected_programs(self) -> frozenset[str]:
        return frozenset() if self.may_restart_agents else ROUTING_AGENTS


def _join_names(daemons: Collection[Daemon]) -> str:
    return ", ".join(sorted({daemon.name for daemon in daemons}))


def _list_originals(node_ids: Collection[str], tracked: Deployments) -> dict[str, frozenset[ServiceOption]]:
    return {node_id: list_kept_options(tracked.get(node_id, ())) for node_id in node_ids}


def _find_lost_daemons(items: Collection[str], changed_types: Collection[str]) -> dict[str, set[str]]:
    """Return the stopped daemons that ``revive`` may start, grouped by the resource type of their file.

    A stopped daemon has no command line from which to read its configuration file names. It is matched to a file
    through ``OPTION_FILES`` or, if it is not listed there, by the prefix of its service name.
    """
    daemons = {}
    for resource_type, file in OPTION_FILES.items():
        is_changed = resource_type in changed_types
        names = {get_program(item) for item in items if is_changed or item.startswith("pacemaker:")} & {*file.programs}
        if is_changed:
            names.update(item for item in items if item.startswith(f"{file.project}-") and item not in KNOWN_PROGRAMS)
        if names:
            daemons[resource_type] = names
    return daemons


def _plan_writes(facts: NodeFacts, changes: NodeChanges, *, is_direct: bool) -> dict[ServiceOption, OptionTexts | None]:
    """Return the option values that must be written on a node. Raises ``RolloutFailedError``.

    A value of None means that the option's original value must be restored from the backup.
    """
    desired = {option: entry.texts for option, entry in changes.desired_options.items() if option in facts}
    planned = list_planned_lines(desired)
    for option, texts in desired.items():
        if is_ignored(facts[option], texts, planned):
            message = next(describe_unreached_daemons(OptionQuery(*option, texts), facts[option], planned))
            raise RolloutFailedError(message, node=changes.node.id)
    targets = desired if is_direct else changes.file_options
    writes: dict[ServiceOption, OptionTexts | None] = {
        option: targets[option]
        for option in facts.keys() & targets.keys()
        if not is_same_option(facts[option].texts, targets[option])
    }
    if changes.data_obstacle:
        # Do not write the options directly, because the next Fuel deployment might overwrite them. A missing option is
        # an error only if a daemon reads it: before Fuel 9.2, the tasks write an option only on the nodes that run its
        # service.
        for option in sorted(option for option in writes if facts[option].daemons):
            raise RolloutFailedError(
                f"Puppet did not write {option.title} to {OPTION_FILES[option.resource_type].path} on node"
                f" {changes.node.id} as expected",
                hint=f"{changes.data_obstacle}; look for Override_resources in /var/log/puppet.log there",
                suggests_deploy=False,
            )
        return {}
    return writes | dict.fromkeys(changes.kept_options & facts.keys()) if is_direct else writes
