"""Nodes with services, which reply to the commands of ``nodes.services`` as the scripts do.

``tests/fuel/nodes`` runs the real scripts against the real supervisors.
"""

import posixpath
import re
import shlex
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import nullcontext
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from configdb_sync.basics.hiera.option_files import OPTION_FILES, OPTION_PATHS
from configdb_sync.errors import NodeError
from configdb_sync.fuel.mcollective.outcomes import NoReply, Outcome, Reply, Rpc
from configdb_sync.fuel.nodes.health import QUORUM_ITEM, HealthSample, get_program
from configdb_sync.fuel.nodes.option_definitions import OptionDescription, OptionDescriptions, OptionQuery, RejectedLine
from configdb_sync.fuel.nodes.option_facts import parse_texts
from configdb_sync.fuel.nodes.readiness import HOSTING_AGENTS, is_hosted
from configdb_sync.fuel.nodes.service_files import Daemon, OptionName, OptionSource, OptionWrites, ServiceFile
from configdb_sync.fuel.nodes.services import NodeServices
from tests.support.clocks import cloud_ticks

TYPES_BY_ROLE = {
    "controller": frozenset(OPTION_PATHS) - {"ceph_conf", "ironic_config", "neutron_sriov_agent_config"},
    "compute": frozenset({"ceilometer_config", "neutron_agent_ovs", "neutron_config", "nova_config"}),
    "cinder": frozenset({"cinder_config"}),
    "ceph-osd": frozenset({"ceph_conf"}),
    "mongo": frozenset[str](),
}
"""The resource types whose files each role has. ``test_catalog_facts.py`` compares this with real catalogs."""


class ScriptError(Exception):
    """A script prints this message, and exits with 1."""


class Process(NamedTuple):
    """A daemon, and the options that it read when it started. Its ``pid`` is also the time of its start."""

    pid: int
    options: dict[str, Any]


@dataclass
class ServiceNode:
    """One node. All of its daemons read one configuration file.

    Attributes:
        options: The lines of that file.
        option_types: The resource types whose files exist.
        own_options: By daemon, the lines of a second file that only it reads, and that wins.
        jobs: By daemon, the name of its job, if that is another.
        repeated_sections: The sections that the file has twice.
        rejected_values: The values that the services' types do not accept.
        saved_options: The copy of the file that a direct batch has kept, if any.
        originals: The original value of each option for which the node has a copy. None stands for no line.
        writes_lists: Puppet's types write every item of a list, and not only the first.
        unmanaged: The daemons that no supervisor knows, or that Pacemaker has as ``items`` but leaves alone.
        starting: The services whose job has not stopped while they have no process.
        crashing: The services that the init system keeps starting again.
        items: The health items apart from the init system's. Each is healthy while its program runs.
        broken_items: Those of the ``items`` that are unhealthy whatever the options are.
        bad_values: What each of these option values breaks: an item, or a daemon, which then does not start.
        fatal_values: The daemon that starts with each of these option values, but keeps crashing and being restarted.
        is_respawning: Says whether such a daemon is between two starts, and so absent, when it is sampled.
        quorum_policy: Pacemaker's setting, or None if the node has no Pacemaker.
        age: The age of the youngest daemon in seconds. After any restart, it stays 0.
    """

    processes: dict[str, Process] = field(default_factory=dict)
    options: dict[str, Any] = field(default_factory=dict)
    option_types: frozenset[str] = TYPES_BY_ROLE["controller"]
    own_options: dict[str, dict[str, Any]] = field(default_factory=dict)
    jobs: dict[str, str] = field(default_factory=dict)
    repeated_sections: tuple[str, ...] = ()
    rejected_values: set[str] = field(default_factory=set)
    saved_options: dict[str, Any] | None = None
    originals: dict[str, Any] = field(default_factory=dict)
    writes_lists: bool = False
    unmanaged: set[str] = field(default_factory=set)
    starting: set[str] = field(default_factory=set)
    _started_names: set[str] = field(default_factory=set, init=False)
    crashing: set[str] = field(default_factory=set)
    items: set[str] = field(default_factory=set)
    broken_items: set[str] = field(default_factory=set)
    bad_values: dict[Any, str] = field(default_factory=dict)
    fatal_values: dict[str, str] = field(default_factory=dict)
    is_respawning: Callable[[], bool] = lambda: False
    quorum_policy: str | None = None
    init_system: str = "upstart"
    is_reachable: bool = True
    changed_at: int = 0
    age: int = 3600
    uptime: int = 86400

    def reboot(self) -> None:
        """Boot again. No service runs until the test starts it."""
        self.processes.clear()
        self.age, self.uptime = 0, 1

    def start(self, name: str) -> None:
        """Start a daemon, unless it runs."""
        self._started_names.add(name)
        if name not in self._list_broken(self.options):
            self.processes.setdefault(name, Process(next(cloud_ticks), self.options | self.own_options.get(name, {})))

    def stop(self, name: str) -> None:
        self.processes.pop(name, None)

    def restart(self, name: str) -> None:
        if name in self.processes:
            self.age = 0
        self.stop(name)
        self.start(name)

    def write_options(self, options: Mapping[str, Any]) -> None:
        """Set options, or remove those whose value is None. Like Puppet, leave an unchanged file alone."""
        new_options = {title: value for title, value in {**self.options, **options}.items() if value is not None}
        if new_options != self.options:
            self.options, self.changed_at = new_options, next(cloud_ticks)

    def has_directory(self, resource_type: str) -> bool:
        """Return whether Puppet can write an option. It creates a missing file, but not the file's directory."""
        directories = {posixpath.dirname(OPTION_PATHS[name]) for name in self.option_types}
        return resource_type not in OPTION_PATHS or posixpath.dirname(OPTION_PATHS[resource_type]) in directories

    def check_health(self) -> HealthSample:
        """Return a sample. As on a real node, a stopped service or a lost connection is merely absent from it."""
        if self.init_system == "none":
            return HealthSample(unchecked={"services": "neither Upstart nor systemd was found"})
        crashed = {name for name in self.processes if name in self.crashing or self._has_fatal_value(name)}
        for name in crashed:
            self.restart(name)
        absent = crashed if crashed and self.is_respawning() else set()
        outside_init = {get_program(item) for item in self.items if item.startswith(("pacemaker:", "apache:"))}
        healthy = {
            self.jobs.get(item, item): str(process.pid)
            for item in self.items | (self.processes.keys() - outside_init - self.unmanaged)
            if (process := self.processes.get(get_program(item)))
            and get_program(item) not in absent
            and item not in self._list_broken(process.options) | self.broken_items
        }
        if self.quorum_policy == "stop":
            healthy[QUORUM_ITEM] = ""
        unhealthy = frozenset(item for item in self.items - healthy.keys() if not item.startswith("rabbitmq:"))
        stopped = frozenset(self._started_names - self.processes.keys() - outside_init - self.unmanaged - self.starting)
        unmanaged = frozenset(get_program(item) for item in healthy if item.startswith("pacemaker:")) & self.unmanaged
        kinds = frozenset(kind for kind, agent in HOSTING_AGENTS.items() if agent in self.processes)
        return HealthSample(
            healthy,
            unhealthy,
            ("services",),
            stopped=stopped,
            unmanaged=unmanaged,
            listed_kinds=kinds,
            age=self.age,
            uptime=self.uptime,
        )

    def restart_supervised(self, names: Collection[str]) -> frozenset[str]:
        """Restart or start those of the daemons that have a supervisor, and return them."""
        programs = {job: program for program, job in self.jobs.items()}
        supervised = frozenset(names) - self.unmanaged - self.jobs.keys()
        for name in supervised:
            self.restart(programs.get(name, name))
        return supervised

    def _has_fatal_value(self, name: str) -> bool:
        options = self.processes[name].options.values()
        return any(value in options for value, daemon in self.fatal_values.items() if daemon == name)

    def _list_broken(self, options: Mapping[str, Any]) -> set[str]:
        return {item for value, item in self.bad_values.items() if value in options.values()}

    def begin(self, script: str) -> None:
        """Begin any script, or an action of the Python programs. A test may have this raise ``ScriptError``."""

    def run(self, script: str, arguments: list[str]) -> list[str]:
        """Return the lines that a shell script prints."""
        self.begin(script)
        if script == "options-lists":
            return ["all" if self.writes_lists else "first"]
        if script == "quorum":
            self.quorum_policy = "stop"
        else:
            assert script == "puppet"
            resources = re.findall(r"(\w+) \{ '(.*?)': ensure => absent \}", arguments[0])
            assert {resource_type for resource_type, _ in resources}.isdisjoint(OPTION_FILES)
            self.write_options({title: None for _, title in resources})
        return []

    def read_file(self, resource_type: str, titles: Collection[str]) -> ServiceFile:
        """Like the action ``read``, for a file that exists."""
        path, programs = OPTION_FILES[resource_type]
        daemons, others = [], []
        for program in filter(self.processes.__contains__, programs):
            paths = [path]
            if program in self.own_options:
                own_files = (file.path for file in OPTION_FILES.values() if file.programs == (program,))
                paths.append(next(own_files, f"{posixpath.dirname(path)}/{program}.conf"))
                others.append(OptionSource(paths[-1], _format_lines(self.own_options[program], titles)))
            started_at = self.processes[program].pid
            changed_paths = (path,) if started_at < self.changed_at else ()
            is_idle = program in HOSTING_AGENTS.values() and program not in map(
                get_program, filter(is_hosted, self.items)
            )
            name = self.jobs.get(program, program)
            daemons.append(Daemon(name, program, tuple(paths), changed_paths, started_at, is_idle))
        own = OptionSource(path, _format_lines(self.options, titles), self.repeated_sections)
        originals = dict.fromkeys(self.originals.keys() & set(titles), ()) | _format_lines(self.originals, titles)
        return ServiceFile(own, tuple(others), tuple(daemons), originals, changed_at=self.changed_at)

    def list_rejected_lines(self, files: Collection[ServiceFile]) -> list[RejectedLine]:
        """Like the action ``lint``."""
        return [
            RejectedLine(file.own.path, number, title, "is not a valid Float")
            for file in files
            for number, (title, value) in enumerate(self.options.items(), start=2)
            if str(value) in self.rejected_values and any(map(file.is_outdated, file.daemons))
        ]

    def back_up_files(self, titles: Mapping[str, Collection[str]], originals: Collection[OptionName]) -> None:
        """Like the action ``keep``."""
        self.originals = {title: self.originals[title] for _, title in originals if title in self.originals}
        self.originals |= {title: self.options.get(title) for names in titles.values() for title in names}
        self.saved_options = dict(self.options) if titles else None

    def write_texts(self, writes: OptionWrites) -> None:
        """Like the action ``write``."""
        writes = {title: texts for (name, title), texts in writes.items() if name in self.option_types}
        if any(texts is None and title not in self.originals for title, texts in writes.items()):
            raise ScriptError("the node has no backup of the original lines")
        self.write_options(
            {title: self.originals[title] if texts is None else parse_texts(texts) for title, texts in writes.items()}
        )

    def restore_files(self, options: Collection[OptionName]) -> None:
        """Like the action ``restore``."""
        if self.saved_options is None:
            raise ScriptError("the node has no backup of the previous options")
        self.write_options({title: self.saved_options.get(title) for _, title in options})


def _format_lines(options: Mapping[str, Any], titles: Collection[str]) -> dict[str, tuple[str, ...]]:
    values = {title: options[title] for title in titles if options.get(title) is not None}
    return {title: tuple(map(str, value if isinstance(value, list) else [value])) for title, value in values.items()}


@dataclass
class ServiceBus(Rpc):
    """The nodes by ID. ``calls`` has the script and the node IDs of each request.

    ``installed`` gets the queries about options. Without it, every option passes. ``on_call`` runs when a request
    has been added to ``calls``, before any node gets it.
    """

    nodes: dict[str, ServiceNode] = field(default_factory=lambda: defaultdict(ServiceNode))
    calls: list[tuple[str, list[str]]] = field(default_factory=list)
    installed: NodeServices | None = None
    on_call: Callable[[], object] = lambda: None

    @property
    def services(self) -> NodeServices:
        """The product's client for these nodes."""
        return _SimulatedServices(lambda: nullcontext(self), 60, self)

    def call_each(
        self, agent: str, action: str, requests: Mapping[str, Mapping[str, Any]], **_options: Any
    ) -> Iterator[Outcome]:
        assert (agent, action) == ("execute_shell_command", "execute")
        for index, (node_id, inputs) in enumerate(requests.items()):
            script, *arguments = shlex.split(inputs["cmd"])[7:]  # timeout -k 5 60 sh -c TEXT
            if index == 0:
                self.calls.append((script, sorted(requests)))
                self.on_call()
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


@dataclass(frozen=True)
class _SimulatedServices(NodeServices):
    """Skips the formats of Pacemaker, HAProxy, Apache and the Python programs, which have tests of their own."""

    bus: ServiceBus

    def check_health(self, node_ids: Collection[str]) -> dict[str, HealthSample | NodeError]:
        return self._call("health", node_ids, lambda node_id: self.bus.nodes[node_id].check_health())

    def describe_options(
        self, queries: Mapping[str, Sequence[OptionQuery]]
    ) -> dict[str, OptionDescriptions | NodeError]:
        if self.bus.installed is not None:
            return self.bus.installed.describe_options(queries)
        return {
            node_id: {
                query: OptionDescription(
                    is_rejected=not self.bus.nodes[node_id].rejected_values.isdisjoint(query.texts)
                )
                for query in group
            }
            for node_id, group in queries.items()
        }

    def read_files(self, titles: Mapping[str, Mapping[str, Collection[str]]]) -> dict[str, Any]:
        def read(node_id: str) -> dict[str, ServiceFile]:
            node, requests = self.bus.nodes[node_id], titles[node_id].items()
            return {name: node.read_file(name, names) for name, names in requests if name in node.option_types}

        return self._call("read", [node_id for node_id in titles if titles[node_id]], read)

    def find_rejected_lines(self, files: Mapping[str, Mapping[str, ServiceFile]]) -> dict[str, Any]:
        daemons = {
            node_id: [daemon for file in files[node_id].values() for daemon in file.daemons] for node_id in files
        }
        node_ids = [node_id for node_id in files if any(daemon.changed_paths for daemon in daemons[node_id])]
        nodes = self.bus.nodes
        return self._call("lint", node_ids, lambda node_id: nodes[node_id].list_rejected_lines(files[node_id].values()))

    def back_up_files(
        self, titles: Mapping[str, Mapping[str, Collection[str]]], originals: Mapping[str, Collection[OptionName]]
    ) -> dict[str, NodeError | None]:
        nodes = self.bus.nodes
        return self._call(
            "keep", titles, lambda node_id: nodes[node_id].back_up_files(titles[node_id], originals[node_id])
        )

    def write_options(self, writes: Mapping[str, OptionWrites]) -> dict[str, NodeError | None]:
        node_ids = [node_id for node_id in writes if writes[node_id]]
        return self._call("write", node_ids, lambda node_id: self.bus.nodes[node_id].write_texts(writes[node_id]))

    def restore_files(self, options: Mapping[str, Collection[OptionName]]) -> dict[str, NodeError | None]:
        return self._call("restore", options, lambda node_id: self.bus.nodes[node_id].restore_files(options[node_id]))

    def restart(self, programs: Mapping[str, Collection[str]]) -> dict[str, frozenset[str] | NodeError]:
        nodes = self.bus.nodes
        return self._call("restart", programs, lambda node_id: nodes[node_id].restart_supervised(programs[node_id]))

    def _call(self, script: str, node_ids: Collection[str], action: Callable[[str], Any]) -> dict[str, Any]:
        if node_ids:
            self.bus.calls.append((script, sorted(node_ids)))
            self.bus.on_call()
        results = {}
        for node_id in node_ids:
            try:
                if not self.bus.nodes[node_id].is_reachable:
                    raise ScriptError("the node is down")
                self.bus.nodes[node_id].begin(script)
                results[node_id] = action(node_id)
            except ScriptError as error:
                results[node_id] = NodeError(str(error), node=node_id)
        return results
