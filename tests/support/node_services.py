"""Nodes with services, which reply to the commands of ``nodes.services`` as the scripts do.

``tests/nodes/test_services.py`` runs the real scripts.
"""

from __future__ import annotations

import itertools
import re
import shlex
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from contextlib import nullcontext
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from configdb_sync.hiera.option_files import OPTION_FILES
from configdb_sync.mcollective.outcomes import NoReply, Outcome, Reply, Rpc
from configdb_sync.nodes.services import NodeServices

_ticks = itertools.count(1)
"""Stands for both time and process IDs."""


class ScriptError(Exception):
    """A script prints this message, and exits with 1."""


class Process(NamedTuple):
    """A daemon, and the options that it read when it started."""

    pid: int
    options: dict[str, Any]


@dataclass
class ServiceNode:
    """One node. All of its daemons read one configuration file.

    Attributes:
        options: The lines of that file.
        hiera_options: The options that Hiera had when the last task ran.
        unmanaged: The daemons that the init system does not know, like those that Pacemaker runs.
        crashing: The services that the init system keeps starting again.
    """

    processes: dict[str, Process] = field(default_factory=dict)
    options: dict[str, Any] = field(default_factory=dict)
    hiera_options: dict[str, Any] = field(default_factory=dict)
    unmanaged: set[str] = field(default_factory=set)
    crashing: set[str] = field(default_factory=set)
    init_system: str = "upstart"
    is_reachable: bool = True
    changed_at: int = 0

    def start(self, name: str) -> None:
        """Start a daemon, unless it runs."""
        self.processes.setdefault(name, Process(next(_ticks), dict(self.options)))

    def stop(self, name: str) -> None:
        self.processes.pop(name, None)

    def restart(self, name: str) -> None:
        self.stop(name)
        self.start(name)

    def write_options(self, options: Mapping[str, Any]) -> None:
        """Set options, or remove those whose value is None. Like Puppet, leave an unchanged file alone."""
        new_options = {title: value for title, value in {**self.options, **options}.items() if value is not None}
        if new_options != self.options:
            self.options, self.changed_at = new_options, next(_ticks)

    def run(self, script: str, arguments: list[str]) -> list[str]:
        """Return the lines that a script prints."""
        if script == "services":
            for name in self.crashing & self.processes.keys():
                self.restart(name)
            lines = [f"{process.pid} {name}" for name, process in self.processes.items() if name not in self.unmanaged]
            return ["none"] if self.init_system == "none" else [self.init_system, *lines]
        if script == "programs":
            return [
                f"{'current' if self.processes[name].pid > self.changed_at else 'outdated'} {name}"
                for name in arguments[1:]
                if name in self.processes
            ]
        if script == "options":
            for title in arguments[2:]:
                if title in self.hiera_options and self.options.get(title) != self.hiera_options[title]:
                    raise ScriptError(f"the tasks did not write {title}")
        elif script == "restart":
            assert self.unmanaged.isdisjoint(arguments), "that would start a second copy"
            for name in arguments:
                self.restart(name)
        else:
            assert script == "puppet"
            resources = re.findall(r"(\w+) \{ '(.*?)': ensure => absent \}", arguments[0])
            assert {resource_type for resource_type, _ in resources} <= OPTION_FILES.keys()
            self.write_options({title: None for _, title in resources})
        return []


@dataclass
class ServiceBus(Rpc):
    """The nodes by ID. ``calls`` has the script and the node IDs of each request."""

    nodes: dict[str, ServiceNode] = field(default_factory=lambda: defaultdict(ServiceNode))
    calls: list[tuple[str, list[str]]] = field(default_factory=list)

    @property
    def services(self) -> NodeServices:
        """The product's client for these nodes."""
        return NodeServices(lambda: nullcontext(self), 60)

    def call_each(
        self, agent: str, action: str, requests: Mapping[str, Mapping[str, Any]], **_options: Any
    ) -> Iterator[Outcome]:
        assert (agent, action) == ("execute_shell_command", "execute")
        for index, (node_id, inputs) in enumerate(requests.items()):
            script, *arguments = shlex.split(inputs["cmd"])[7:]  # timeout -k 5 60 sh -c TEXT
            if index == 0:
                self.calls.append((script, sorted(requests)))
            if not self.nodes[node_id].is_reachable:
                yield NoReply(node_id, "the node is down")
                continue
            try:
                stdout = "".join(f"{line}\n" for line in self.nodes[node_id].run(script, arguments))
                yield Reply(node_id, {"stdout": stdout.encode(), "stderr": b"", "exit_code": 0})
            except ScriptError as error:
                yield Reply(node_id, {"stdout": b"", "stderr": str(error).encode(), "exit_code": 1})

    def discover(self, *, timeout: float, expected: Collection[str] = ()) -> list[str]:
        raise NotImplementedError
