"""List, inspect and restart the services on nodes over MCollective (U34)."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import TypeAlias, TypeVar

from configdb_sync.errors import NodeError
from configdb_sync.mcollective.outcomes import Rpc
from configdb_sync.nodes.remote.agents import Agents
from configdb_sync.nodes.remote.command_output import describe_command_failure
from configdb_sync.nodes.remote.commands import CommandBuilder

T = TypeVar("T")

RunningServices: TypeAlias = Mapping[str, int]
"""The ID of each running service's main process, by name. It is 0 if the init system does not know it."""

_MIN_TIMEOUT_SECONDS = 300
"""Nova finishes its requests before it stops, which can take minutes."""
_SERVICE_LINE = re.compile(r"(?P<pid>[0-9]{1,10}) (?P<name>[ -~]{1,256})")
_PROGRAM_LINE = re.compile(r"(?P<state>current|outdated) (?P<name>[ -~]{1,256})")


@dataclass(frozen=True)
class NodeServices:
    """Runs commands on many nodes at once. The methods return a result or an error by node ID, or raise ``BusError``.

    Attributes:
        connect: Opens the bus. Each command has its own connection, because an hour may pass between two.
        timeout: The limit, in seconds, for the commands that change nothing.
    """

    connect: Callable[[], AbstractContextManager[Rpc]]
    timeout: float

    def list_running(self, node_ids: Collection[str]) -> dict[str, RunningServices | NodeError | None]:
        """Return the services that Upstart or systemd runs, or None for a node that has neither."""
        return self._run("services", dict.fromkeys(node_ids, ()), _parse_services, self.timeout)

    def check_programs(
        self, node_ids: Collection[str], path: str, programs: Collection[str]
    ) -> dict[str, Mapping[str, bool] | NodeError]:
        """Return, for each of the programs that runs, whether it started after a file last changed."""
        return self._run("programs", dict.fromkeys(node_ids, (path, *programs)), _parse_programs, self.timeout)

    def check_options(
        self, resource_type: str, former_type: str, titles: Mapping[str, Collection[str]]
    ) -> dict[str, NodeError | None]:
        """Check that a service's file has options as Hiera has them, under either type. ``titles`` is by node ID."""
        arguments = {node_id: [resource_type, former_type, *names] for node_id, names in titles.items() if names}
        return self._run("options", arguments, lambda _: None, max(self.timeout, _MIN_TIMEOUT_SECONDS))

    def restart(self, services: Mapping[str, Collection[str]]) -> dict[str, NodeError | None]:
        """Restart services, which are given by node ID."""
        return self._run("restart", services, lambda _: None, max(self.timeout, _MIN_TIMEOUT_SECONDS))

    def remove_resources(self, resources: Mapping[str, Collection[tuple[str, str]]]) -> dict[str, NodeError | None]:
        """Have Puppet ensure that resources are absent. They are given by node ID, as pairs of type and title."""
        manifests = {node_id: [_build_removal_manifest(pairs)] for node_id, pairs in resources.items()}
        return self._run("puppet", manifests, lambda _: None, max(self.timeout, _MIN_TIMEOUT_SECONDS))

    def _run(
        self, script: str, arguments: Mapping[str, Collection[str]], parse: Callable[[list[str]], T], timeout: float
    ) -> dict[str, T | NodeError]:
        builder = CommandBuilder(max(1, round(timeout)))
        commands = {node_id: builder.build_command(script, *words) for node_id, words in arguments.items()}
        if not commands:
            return {}
        with self.connect() as rpc:
            outputs = dict(Agents(rpc, timeout).run_each(commands))
        results: dict[str, T | NodeError] = {}
        for node_id in commands:
            output = outputs[node_id]
            if isinstance(output, NodeError):
                results[node_id] = output
            elif failure := describe_command_failure(output):
                results[node_id] = NodeError(failure, node=node_id)
            else:
                text = output.stdout.decode("ascii", "backslashreplace")
                try:
                    results[node_id] = parse(text.removesuffix("\n").split("\n") if text else [])
                except ValueError:
                    results[node_id] = NodeError("the node's reply is malformed", node=node_id)
        return results


def _parse_services(lines: list[str]) -> RunningServices | None:
    if lines == ["none"]:
        return None
    if lines[:1] not in (["systemd"], ["upstart"]):
        raise ValueError("the init system is not named")
    return {match["name"]: int(match["pid"]) for match in _match_lines(_SERVICE_LINE, lines[1:])}


def _parse_programs(lines: list[str]) -> Mapping[str, bool]:
    return {match["name"]: match["state"] == "current" for match in _match_lines(_PROGRAM_LINE, lines)}


def _match_lines(pattern: re.Pattern[str], lines: list[str]) -> list[re.Match[str]]:
    matches = [match for line in lines if (match := pattern.fullmatch(line))]
    if len(matches) != len(lines):
        raise ValueError("a line is malformed")
    return matches


def _build_removal_manifest(resources: Collection[tuple[str, str]]) -> str:
    """Return Puppet code that removes resources. The caller must have checked that the types are plain words."""
    quoted = ((resource_type, re.sub(r"(['\\])", r"\\\1", title)) for resource_type, title in sorted(resources))
    return " ".join(f"{resource_type} {{ '{title}': ensure => absent }}" for resource_type, title in quoted)
