"""Do on the nodes what Fuel's tasks leave undone in a batch, or all that a direct batch needs (U34, U37, U38).

Fuel never removes a service option, and writes a new one after it has started the service. So each program must be seen
to have started after its options were written. ``health`` then checks that it works.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field

from configdb_sync.basics.common.names import format_names
from configdb_sync.basics.hiera.option_files import OPTION_FILES
from configdb_sync.core.deploy.hazards import ROUTING_AGENTS
from configdb_sync.core.deploy.plan import Batch, NodeChanges
from configdb_sync.core.deploy.report import RETRY_HINT, RolloutFailedError, build_node_error, unwrap_results
from configdb_sync.core.overrides.service_options import OptionTexts, ServiceOption, is_file_option, is_same_option
from configdb_sync.errors import BusError, NodeError, SettingsError, UnsafeError
from configdb_sync.fuel.nodes.health import QUORUM_ITEM, get_program
from configdb_sync.fuel.nodes.option_lines import FileOptions
from configdb_sync.fuel.nodes.services import NodeServices


@dataclass
class ServiceSupervisor:
    """Changes the services of one rollout. Its methods raise ``BusError``.

    Attributes:
        nodes: None if the nodes are directories.
        may_restart_agents: The operator accepts the traffic that a restart of the ``ROUTING_AGENTS`` loses.
        notes, unchecked: What it has done, and what it could not check, as pairs of node ID and text.
    """

    nodes: NodeServices | None
    may_restart_agents: bool = False
    notes: list[tuple[str, str]] = field(default_factory=list)
    unchecked: list[tuple[str, str]] = field(default_factory=list)

    def check_lists(self, listed_options: Mapping[ServiceOption, str]) -> None:
        """Raise ``SettingsError`` if Puppet would drop all but one of an option's values. See ``RolloutPlan``."""
        if self.nodes is None:
            return
        for option, node_id in listed_options.items():
            # If the node cannot tell, `ensure_options` still finds the missing lines.
            if self.nodes.check_list_support([node_id], option.resource_type)[node_id] is False:
                raise SettingsError(
                    f"{option} has several values, but Puppet's type {option.resource_type} on node {node_id} writes"
                    " only one line per option",
                    hint="set a single value. If the option is a comma-separated list, give that list as one string",
                )

    def find_unread_types(self, batch: Batch) -> dict[str, set[str]]:
        """Return, by node ID, the types of a batch's options whose file the node has, but of whose readers none runs.

        Nodes that cannot be asked are omitted, because their batch will fail anyway.
        """
        unread_types: dict[str, set[str]] = defaultdict(set)
        if self.nodes is None:
            return unread_types
        with suppress(BusError):
            for resource_type, node_ids in self._group_by_option_type(batch).items():
                path, programs = OPTION_FILES[resource_type]
                running = self.nodes.check_programs(node_ids, path, programs)
                # Any option tells whether the file exists.
                options = {node_id: [(resource_type, "DEFAULT/debug")] for node_id in running if not running[node_id]}
                for node_id, texts in self.nodes.read_options(options).items():
                    if texts and not isinstance(texts, NodeError):
                        unread_types[node_id].add(resource_type)
        return unread_types

    def check_restartable(self, batch: Batch) -> None:
        """Raise ``UnsafeError`` if a direct batch could not be finished without stopping the ``ROUTING_AGENTS``."""
        for resource_type, node_ids in self._group_by_option_type(batch).items():
            path, programs = OPTION_FILES[resource_type]
            agents = sorted(self._protected_programs.intersection(programs))
            if self.nodes is None or not agents:
                continue
            for node_id, running in self.nodes.check_programs(node_ids, path, agents).items():
                if running and not isinstance(running, NodeError):
                    raise UnsafeError(
                        f"{format_names(sorted(running))} on node {node_id} would have to restart to read {path}, and"
                        " instances lose traffic meanwhile",
                        hint="to accept that, give `allow_agent_restart`",
                    )

    def save_options(self, batch: Batch) -> None:
        """Have the nodes keep the present lines of a direct batch's options. Raises ``RolloutFailedError``."""
        if self.nodes:
            unwrap_results(self.nodes.save_options(batch.options), "keep the old lines of the options")

    def restore_options(self, options: Mapping[str, Collection[ServiceOption]]) -> dict[str, NodeError]:
        """Put back the lines that ``save_options`` has kept. Return the errors by node ID."""
        if self.nodes is None:
            return dict.fromkeys(options, NodeError("that needs MCollective"))
        return {node_id: error for node_id, error in self.nodes.restore_options(options).items() if error}

    def discard_saved_options(self, node_ids: Collection[str]) -> None:
        """Delete the kept lines. Where that fails, the node's next direct batch does it."""
        if self.nodes:
            self.nodes.save_options(dict.fromkeys(node_ids, ()))

    def ensure_options(self, batch: Batch, changes: Mapping[str, NodeChanges]) -> dict[str, RolloutFailedError]:
        """Write those of a synced batch's options that the files lack. Return the errors by node ID.

        This also follows Fuel's tasks. A single entry with ``notify`` makes them skip all options that no manifest
        declares, and they still succeed. For the same reason, only the file itself can prove a success.
        """
        nodes = self.nodes
        if nodes is None:
            return {}
        errors: dict[str, RolloutFailedError] = {}

        def note_errors(results: Mapping[str, object], action: str) -> None:
            for node_id, result in results.items():
                if isinstance(result, NodeError):
                    errors.setdefault(node_id, build_node_error(node_id, action, result))

        def find_differences(options: Mapping[str, Collection[ServiceOption]]) -> dict[str, list[ServiceOption]]:
            files = nodes.read_options(options)
            note_errors(files, "read the options")
            return {
                node_id: _list_differences(texts, changes[node_id].file_options)
                for node_id, texts in files.items()
                if not isinstance(texts, NodeError)
            }

        batch_options = batch.select(changes).options.items()
        differences = find_differences(
            {node_id: names & changes[node_id].file_options.keys() for node_id, names in batch_options}
        )
        writes, removals = _plan_corrections(differences, changes)
        note_errors(nodes.write_options(writes), "write the options")
        note_errors(nodes.remove_resources(removals), "remove the service options")

        for node_id, options in find_differences(differences).items():
            for option in options:
                path, programs = OPTION_FILES[option.resource_type]
                # Before 9.2, Fuel's tasks write an option only on the nodes that run its service.
                if not changes[node_id].data_obstacle or nodes.check_programs([node_id], path, programs)[node_id]:
                    errors.setdefault(node_id, _build_unwritten_error(option, changes[node_id]))
        return errors

    def restore_quorum_policy(self, baseline: Mapping[str, frozenset[str]]) -> None:
        """Have Pacemaker require a quorum again, if it did before the batch. The health check reports a failure.

        Fuel's task ``cluster`` switches that off for the whole cluster from any member. The task that switches it on
        again runs only on the primary controller, which most batches lack.
        """
        if self.nodes:
            self.nodes.require_quorum([node_id for node_id, items in baseline.items() if QUORUM_ITEM in items])

    def remove_options(self, batch: Batch) -> None:
        """Take the options that are no longer overridden out of their files. Raises ``RolloutFailedError``.

        Puppet leaves a line alone once no resource manages it. Whether Fuel manages an option cannot be told from the
        outside, so this must precede the tasks, which then write Fuel's value if there is one.
        """
        removals = defaultdict(set)
        for node_id, keys in batch.keys.items():
            for option in sorted(option for key in keys for option in key.dropped_options):
                if is_file_option(option):
                    removals[node_id].add(option)
                else:
                    self.notes.append((node_id, f"{option} is no longer overridden, but was left as it is"))
        if self.nodes:
            unwrap_results(self.nodes.remove_resources(removals), "remove the service options")

    def revive(self, batch: Batch, down: Mapping[str, Collection[str]]) -> None:
        """Start the daemons of the health items that an earlier rollout left down. Raises ``RolloutFailedError``.

        Fuel starts a daemon before it corrects an unmanaged option, and not at all once Pacemaker has given up on it.
        Any other daemon that is still down was left so by the tasks, perhaps on purpose.
        """
        if self.nodes is None:
            return
        changed_types = {name for keys in batch.keys.values() for key in keys for name in key.option_types}
        for resource_type, (path, programs) in OPTION_FILES.items():
            prefix = "" if resource_type in changed_types else "pacemaker:"
            wanted = {
                node_id: {get_program(item) for item in items if item.startswith(prefix)}.intersection(programs)
                for node_id, items in down.items()
            }
            states = self.nodes.check_programs([node_id for node_id, names in wanted.items() if names], path, programs)
            running = unwrap_results(states, f"check {path}")
            self._restart(self.nodes, {node_id: wanted[node_id] - running[node_id].keys() for node_id in running}, path)

    def reload_options(self, batch: Batch) -> dict[str, set[str]]:
        """Restart the services that have not read the files of the changed options. Raises ``RolloutFailedError``.

        Returns, by node ID, the resource types whose options a program may still lack.
        """
        node_ids_by_type = self._group_by_option_type(batch)
        unread_types: dict[str, set[str]] = defaultdict(set)
        for resource_type, node_ids in node_ids_by_type.items():
            if self.nodes is None:
                unread_ids = node_ids
            else:
                # Controllers are restarted one by one, so that the others keep serving.
                groups = [[node_id] for node_id in node_ids] if batch.is_control_plane else [node_ids]
                unread_ids = [node_id for group in groups for node_id in self._reload(self.nodes, resource_type, group)]
            for node_id in unread_ids:
                unread_types[node_id].add(resource_type)
        return unread_types

    def _group_by_option_type(self, batch: Batch) -> dict[str, list[str]]:
        node_ids_by_type = defaultdict(list)
        for node_id, keys in batch.keys.items():
            for resource_type in sorted({name for key in keys for name in key.option_types}):
                if resource_type in OPTION_FILES:
                    node_ids_by_type[resource_type].append(node_id)
                else:
                    self.unchecked.append((node_id, f"it is unknown which service reads {resource_type}; restart it"))
        return node_ids_by_type

    def _reload(self, nodes: NodeServices, resource_type: str, node_ids: list[str]) -> Iterator[str]:
        """Restart the outdated readers of one file, and yield the nodes on which one remains."""
        path, programs = OPTION_FILES[resource_type]
        before = unwrap_results(nodes.check_programs(node_ids, path, programs), f"check {path}")
        restartable = set(programs) - self._protected_programs
        self._restart(nodes, {node_id: _list_outdated(restartable, states) for node_id, states in before.items()}, path)
        for node_id, states in unwrap_results(nodes.check_programs(node_ids, path, programs), f"check {path}").items():
            if outdated := _list_outdated(programs, states):
                advice = f"restart it, then {RETRY_HINT}"
                if outdated & self._protected_programs:
                    advice = "a restart loses traffic, so it needs `configdb-sync deploy --allow-agent-restart`"
                self.notes.append((node_id, f"{', '.join(sorted(outdated))} started before {path} changed; {advice}"))
                yield node_id
            elif vanished := sorted(before[node_id].keys() - states.keys()):
                # It has crashed, or Pacemaker has moved its single instance to a node that may have the old file.
                self.unchecked.append((node_id, f"{', '.join(vanished)} was not seen running with the new {path}"))
            elif not states:
                self.unchecked.append((node_id, f"no running service was found that reads {path}"))

    def _restart(self, nodes: NodeServices, programs: Mapping[str, set[str]], path: str) -> None:
        results = nodes.restart({node_id: sorted(names) for node_id, names in programs.items() if names})
        for node_id, restarted in unwrap_results(results, "restart a service").items():
            if restarted:
                self.notes.append((node_id, f"restarted {', '.join(sorted(restarted))} to read {path}"))

    @property
    def _protected_programs(self) -> frozenset[str]:
        return frozenset() if self.may_restart_agents else ROUTING_AGENTS


def _list_outdated(programs: Collection[str], is_current: Mapping[str, bool]) -> set[str]:
    return {name for name in programs if is_current.get(name) is False}


def _list_differences(actual: FileOptions, expected: Mapping[ServiceOption, OptionTexts]) -> list[ServiceOption]:
    return [option for option in expected if option in actual and not is_same_option(actual[option], expected[option])]


def _plan_corrections(
    differences: Mapping[str, Collection[ServiceOption]], changes: Mapping[str, NodeChanges]
) -> tuple[dict[str, list[ServiceOption]], dict[str, list[ServiceOption]]]:
    """Return the options to write, and those to remove, by node ID."""
    writes, removals = defaultdict(list), defaultdict(list)
    for node_id, options in differences.items():
        if changes[node_id].data_obstacle:
            continue  # The line might last only until Fuel's next deployment.
        for option in options:
            if changes[node_id].file_options[option]:
                writes[node_id].append(option)
            else:
                removals[node_id].append(option)
    return writes, removals


def _build_unwritten_error(option: ServiceOption, changes: NodeChanges) -> RolloutFailedError:
    hint = "if the file has several lines for this option, remove the others; else give the value as one string"
    if changes.data_obstacle:
        hint = f"{changes.data_obstacle}; look for Override_resources in /var/log/puppet.log there"
    path = OPTION_FILES[option.resource_type].path
    return RolloutFailedError(
        f"Puppet did not write {option.title} to {path} on node {changes.node.id} as expected", hint=hint
    )
