"""Look after the nodes' services before and after a batch (U34).

Fuel calls a deployment successful if every task has ended well, even if a service is down or still has the old
settings. So the services are observed: each one must still run, and must have started after its options were written.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from typing import TypeVar

from configdb_sync.common.clock import Clock
from configdb_sync.common.names import format_names
from configdb_sync.deploy.planning import Batch
from configdb_sync.deploy.report import RETRY_HINT, RolloutFailedError, ServiceStoppedError
from configdb_sync.errors import ConfigDBSyncError, NodeError
from configdb_sync.hiera.option_files import OPTION_FILES
from configdb_sync.nodes.services import NodeServices, RunningServices
from configdb_sync.overrides.service_options import FUEL_9_0_NAMES, is_file_option
from configdb_sync.sync.render.wording import format_node_ids

T = TypeVar("T")

SETTLE_SECONDS = 10.0
"""How long a service must keep its process. One that crashes on a bad setting runs for a moment after each start."""

MAX_WAIT_SECONDS = 60.0

_TRANSIENT_SERVICES = ("user@*", "*getty*", "tty[0-9]*", "systemd-*named", "systemd-localed", "systemd-timedated")
"""These start and stop with logins and requests."""


@dataclass
class ServiceSupervisor:
    """Checks the services of one rollout. Its methods raise ``BusError``.

    Attributes:
        nodes: None if the nodes are directories.
        allowed_stops: The services that may stop, as names or globs.
        notes, unchecked: What it has done, and what it could not check, as pairs of node ID and text.
    """

    nodes: NodeServices | None
    clock: Clock
    allowed_stops: Collection[str] = ()
    notes: list[tuple[str, str]] = field(default_factory=list)
    unchecked: list[tuple[str, str]] = field(default_factory=list)

    def list_running(self, batch: Batch) -> dict[str, frozenset[str]]:
        """Return the services of the nodes that can be checked. Raises ``RolloutFailedError`` if one fails."""
        running = _unwrap(self.nodes.list_running(batch.node_ids), "list the services") if self.nodes else {}
        reason = "neither Upstart nor systemd was found" if self.nodes else "that needs MCollective"
        self.unchecked += [
            (node_id, f"the services were not checked: {reason}")
            for node_id in batch.node_ids
            if running.get(node_id) is None
        ]
        return {node_id: frozenset(services) for node_id, services in running.items() if services is not None}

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
            _unwrap(self.nodes.remove_resources(removals), "remove the service options")

    def reload_options(self, batch: Batch) -> dict[str, set[str]]:
        """Check the changed options, and restart the services that have not read them. Raises ``RolloutFailedError``.

        Fuel writes an option that no manifest manages after it has started the service, and restarts nothing.
        Returns, by node ID, the resource types whose options a program may still lack.
        """
        node_ids_by_type = self._group_by_option_type(batch)
        unread_types: dict[str, set[str]] = defaultdict(set)
        for resource_type, node_ids in node_ids_by_type.items():
            if self.nodes is None:
                unread_ids = node_ids
            else:
                _check_written(self.nodes, batch, resource_type, node_ids)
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
        running = _unwrap(nodes.list_running(node_ids), "list the services")
        restarts = {}
        for node_id, states in _unwrap(nodes.check_programs(node_ids, path, programs), f"check {path}").items():
            if names := [name for name in programs if states.get(name) is False and name in (running[node_id] or ())]:
                restarts[node_id] = names
        _unwrap(nodes.restart(restarts), "restart a service")
        self.notes += [(node_id, f"restarted {', '.join(names)} to read {path}") for node_id, names in restarts.items()]
        for node_id, states in _unwrap(nodes.check_programs(node_ids, path, programs), f"check {path}").items():
            if outdated := [name for name in programs if states.get(name) is False]:
                text = f"{', '.join(outdated)} started before {path} changed; restart it, then {RETRY_HINT}"
                self.notes.append((node_id, f"{text} (Pacemaker and Apache are not restarted for you)"))
                yield node_id
            elif not states:
                self.unchecked.append((node_id, f"no running service was found that reads {path}"))

    def find_stopped(self, expected: Mapping[str, frozenset[str]]) -> dict[str, frozenset[str] | NodeError]:
        """Wait for the expected services to run. Return, by node ID, those that do not, or why that is unknown."""
        ignored = (*_TRANSIENT_SERVICES, *self.allowed_stops)
        waiting = {
            node_id: frozenset(name for name in names if not any(fnmatchcase(name, glob) for glob in ignored))
            for node_id, names in expected.items()
        }
        if self.nodes is None or not waiting:
            return dict.fromkeys(waiting, NodeError("that needs MCollective"))
        deadline, previous = self.clock.monotonic() + MAX_WAIT_SECONDS, self.nodes.list_running(waiting)
        while True:
            self.clock.sleep(SETTLE_SECONDS)
            current = self.nodes.list_running(waiting)
            stopped = {
                node_id: result
                for node_id, names in waiting.items()
                if (result := _compare(names, previous[node_id], current[node_id]))
            }
            if not stopped or self.clock.monotonic() >= deadline:
                return stopped
            waiting, previous = {node_id: waiting[node_id] for node_id in stopped}, current


def _check_written(nodes: NodeServices, batch: Batch, resource_type: str, node_ids: list[str]) -> None:
    """Raise ``RolloutFailedError`` if a file that a running program reads lacks one of the batch's options.

    If Puppet rejects any entry under ``configuration``, it skips the others too, and the task still succeeds.
    """
    path, programs = OPTION_FILES[resource_type]
    titles = {
        node_id: {title for key in batch.keys[node_id] for name, title in key.options if name == resource_type}
        for node_id, states in _unwrap(nodes.check_programs(node_ids, path, programs), f"check {path}").items()
        if states
    }
    former_type = FUEL_9_0_NAMES.get(resource_type, resource_type)
    _unwrap(nodes.check_options(resource_type, former_type, titles), f"confirm the options in {path}")


def _compare(
    names: frozenset[str], previous: RunningServices | NodeError | None, current: RunningServices | NodeError | None
) -> frozenset[str] | NodeError:
    """Return the services that did not have the same process in two listings."""
    if not isinstance(current, Mapping) or not isinstance(previous, Mapping):
        errors = (listing for listing in (current, previous) if isinstance(listing, NodeError))
        return next(errors, NodeError("neither Upstart nor systemd was found"))
    return frozenset(name for name in names if name not in current or current[name] != previous.get(name))


def describe_stopped(stopped: Mapping[str, frozenset[str] | NodeError]) -> Iterator[ConfigDBSyncError]:
    """Yield the errors for a result of ``find_stopped``."""
    node_ids_by_names = defaultdict(list)
    for node_id, result in stopped.items():
        if isinstance(result, NodeError):
            yield _build_error(node_id, "check the services", result)
        else:
            node_ids_by_names[result].append(node_id)
    for names, node_ids in node_ids_by_names.items():
        yield ServiceStoppedError(
            f"{format_names(sorted(names))} ran before the deployment, but does not stay up on"
            f" {format_node_ids(node_ids)}",
            hint="see the service's log there. To go back, unset the override or run `configdb-sync history undo last`,"
            f" and {RETRY_HINT}. If the stop is intended, name the service in `allow_stop`",
        )


def _unwrap(results: Mapping[str, T | NodeError], action: str) -> dict[str, T]:
    """Return the results, or raise the first error."""
    values = {}
    for node_id, result in results.items():
        if isinstance(result, NodeError):
            raise _build_error(node_id, action, result)
        values[node_id] = result
    return values


def _build_error(node_id: str, action: str, cause: NodeError) -> RolloutFailedError:
    return RolloutFailedError(
        f"cannot {action} on node {node_id}: {cause.message}", hint=f"check the node, then {RETRY_HINT}"
    )
