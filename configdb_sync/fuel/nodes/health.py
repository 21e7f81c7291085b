"""The checks of a node's health, and the parsers of their untrusted output (U37, U43). No I/O.

To add a check, write ``remote/scripts/health-NAME.sh`` and add an entry to ``CHECKS``. The script prints nothing on a
node to which it does not apply.
"""

from __future__ import annotations

import csv
import json
import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from http import HTTPStatus

from configdb_sync.basics.common.names import format_names, sanitize_line
from configdb_sync.basics.hiera.option_files import KNOWN_PROGRAMS
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.pacemaker import get_resource_program, parse_cluster
from configdb_sync.fuel.nodes.readiness import (
    DATABASE_PROGRAMS,
    GALERA_ITEM,
    HOSTING_AGENTS,
    PROBED_APIS,
    get_item_kind,
    is_hosted,
)
from configdb_sync.fuel.nodes.remote.command_output import (
    CommandOutput,
    describe_command_failure,
    match_lines,
    split_lines,
)

APACHE = "apache2"
MEMBERSHIP = "pacemaker:membership"
"""The item for the node itself: Pacemaker responds, and the node is online, has quorum and is not in standby."""
QUORUM_ITEM = "pacemaker:no-quorum-policy"
"""Healthy if Pacemaker requires a quorum, as Fuel has it do with three or more controllers."""
OSD_PREFIX = "ceph:osd."
"""The start of an OSD's item, which ends with its ID."""
_MONGODB_MEMBER = "mongodb:member"

CHECK_SECONDS = 25
"""The time limit of each check. A node runs them all at once."""
_REQUEST_SECONDS = 20

_STOPPED = "stopped "
_NUMBER_AND_NAME = re.compile(r"(?P<number>[0-9]{1,20}) (?P<name>[ -~]{1,256})")
_OSD = re.compile(r"osd\.(?P<id>[0-9]{1,10}) (?P<state>(up|down) (in|out)) (?P<up_from>[0-9]{1,10})")
_PROBE_RESULT = re.compile(
    r"listed (?P<kind>dhcp|router)"
    r"|(?P<state>up|down|unknown) (?P<item>(bridge|database|dhcp|router|volume):\S{1,256})( (?P<reason>[ -~]{1,200}))?"
)
_API_TABLE = json.dumps([api._asdict() for api in PROBED_APIS])
_API_REJECTIONS = {api.name: api.rejection for api in PROBED_APIS}
_BACKEND = re.compile(r"[\w.:-]{1,256}", re.ASCII)
_BACKEND_PROGRAMS = {
    "ceilometer": "ceilometer-api",
    "ironic": "ironic-api",
    "keystone-1": "keystone-main",
    "keystone-2": "keystone-admin",
    "neutron": "neutron-server",
    "nova-metadata-api": "nova-api",
    "sahara": "sahara-api",
}
_PROGRAMS_BY_KIND = {
    **HOSTING_AGENTS,
    "bridge": "neutron-l3-agent",
    "galera": "mysqld",
    "mongodb": "mongodb",
    "volume": "cinder-volume",
}
_CONNECTED_PROGRAMS = (
    *("ceilometer-agent-notification", "ceilometer-collector"),
    *("cinder-backup", "cinder-scheduler", "cinder-volume"),
    *("heat-engine", "ironic-conductor", "murano-engine", "sahara-engine"),
    *("neutron-dhcp-agent", "neutron-l3-agent", "neutron-metadata-agent", "neutron-openvswitch-agent"),
    *("neutron-server", "neutron-sriov-nic-agent"),
    *("nova-cert", "nova-compute", "nova-conductor", "nova-consoleauth", "nova-scheduler"),
)
"""The daemons that are always connected to RabbitMQ. An API connects only when a request needs it."""


@dataclass(frozen=True)
class HealthSample:
    """One sample of a node's health. An item in a doubtful state is neither healthy nor unhealthy.

    An item is the name of an init service, ``pacemaker:PRIMITIVE``, ``haproxy:BACKEND``, ``apache:APPLICATION``,
    ``rabbitmq:PROGRAM``, ``ceph:osd.ID``, ``ceph:mon``, ``ceph:connection`` or ``mongodb:member``. The items for
    readiness (U43) are ``api:NAME``, ``database:PROGRAM``, ``router:ID``, ``dhcp:NETWORK_ID``, ``bridge:external``,
    ``volume:BACKEND`` and ``galera:synced``.

    Attributes:
        healthy: For each item that works, a mark that stays equal while it is stable, such as a process ID.
        unhealthy: The items that their supervisor says should work on this node, but that do not.
        checked: The titles of the checks that ran and found an item.
        unchecked: Why a check could not run, by title. A peer that is not on the node is not listed.
        unstable: In a sample that stands for several, the items that came, went or changed their mark meanwhile.
        stopped: The init system's services that it neither runs nor is about to start.
        unmanaged: The programs that Pacemaker has started on this node, but must leave alone, as in maintenance mode.
        reasons: What is wrong with an item, such as ``HTTP 503``, if its check can tell.
        listed_kinds: The kinds of hosted item, such as ``router``, of which the sample has all that belong on the node.
    """

    healthy: Mapping[str, str] = field(default_factory=dict)
    unhealthy: frozenset[str] = frozenset()
    checked: tuple[str, ...] = ()
    unchecked: Mapping[str, str] = field(default_factory=dict)
    unstable: frozenset[str] = frozenset()
    stopped: frozenset[str] = frozenset()
    unmanaged: frozenset[str] = frozenset()
    reasons: Mapping[str, str] = field(default_factory=dict)
    listed_kinds: frozenset[str] = frozenset()

    def list_unassigned(self, items: Iterable[str]) -> frozenset[str]:
        """Return the routers and DHCP servers among some items that are deleted, disabled or on other nodes (U43)."""
        listed = frozenset(item for item in items if get_item_kind(item) in self.listed_kinds)
        return listed.difference(self.healthy, self.unhealthy)

    def describe(self, items: Iterable[str]) -> str:
        """Return some items as a text, each with its reason, as in ``api:glance-api (HTTP 503), nova-api``."""
        # A long list is cut off, and hundreds of routers must not hide the daemon that has failed.
        ordered = sorted(items, key=lambda item: (is_hosted(item), item))
        return format_names([f"{item} ({self.reasons[item]})" if item in self.reasons else item for item in ordered])


@dataclass(frozen=True)
class Check:
    """One kind of check, whose script is ``health-NAME.sh``.

    Attributes:
        parse: Returns the items in the script's lines. Raises ``ValueError``.
        get_arguments: Returns the script's arguments for a node ID.
        unhealthy_on_failure: The items that are unhealthy if the script fails.
        is_required: Whether a failure of the script is an error of the whole node.
    """

    name: str
    title: str
    parse: Callable[[list[str]], HealthSample]
    get_arguments: Callable[[str], Sequence[str]] = lambda _: ()
    unhealthy_on_failure: frozenset[str] = frozenset()
    is_required: bool = False


def get_program(item: str) -> str:
    """Return the program behind an item, such as ``heat-engine`` for ``pacemaker:p_heat-engine``."""
    match item.split(":", 1):
        case ["pacemaker", primitive]:
            return get_resource_program(primitive)
        case ["haproxy" | "api", backend]:
            return _BACKEND_PROGRAMS.get(backend, backend)
        case ["apache" | "database" | "rabbitmq", program]:
            return program
        case ["ceph", daemon]:
            return f"ceph-{daemon.partition('.')[0]}"
        case _:
            return _PROGRAMS_BY_KIND.get(get_item_kind(item), item)


def is_daemon(item: str) -> bool:
    """Return whether an item is a process under an init system or Pacemaker, and not something that one provides."""
    return ":" not in item or item.startswith("pacemaker:")


def parse_health(outputs: Mapping[str, CommandOutput]) -> HealthSample:
    """Combine the outputs of all checks, by name. Raises ``ValueError``, or ``NodeError`` if a required one failed."""
    healthy: dict[str, str] = {}
    unhealthy: set[str] = set()
    stopped: set[str] = set()
    unmanaged: set[str] = set()
    reasons: dict[str, str] = {}
    listed_kinds: set[str] = set()
    checked: list[str] = []
    unchecked: dict[str, str] = {}
    for check in CHECKS:
        output = outputs[check.name]
        if failure := describe_command_failure(output):
            if check.is_required:
                raise NodeError(failure)
            unchecked[check.title] = failure
            unhealthy |= check.unhealthy_on_failure
        elif output.stdout or check.is_required:
            result = check.parse(split_lines(output.stdout))
            healthy |= result.healthy
            unhealthy |= result.unhealthy
            stopped |= result.stopped
            unmanaged |= result.unmanaged
            unchecked |= result.unchecked
            reasons |= result.reasons
            listed_kinds |= result.listed_kinds
            if not result.unchecked and (result.healthy or result.unhealthy or check.is_required):
                checked.append(check.title)
    # Ironic's single nova-compute may move to another controller, and takes its connections along.
    if "pacemaker:p_nova_compute_ironic" in healthy:
        healthy.pop("rabbitmq:nova-compute", None)
    return HealthSample(
        healthy,
        frozenset(unhealthy),
        tuple(checked),
        unchecked,
        stopped=frozenset(stopped),
        unmanaged=frozenset(unmanaged),
        reasons=reasons,
        listed_kinds=frozenset(listed_kinds),
    )


def list_apache_programs(lines: list[str]) -> set[str]:
    """Return Apache and its applications, working or not, from the output of its check. Raises ``ValueError``."""
    return {APACHE, *_group_numbers(lines[1:])} if lines else set()


def _group_numbers(lines: list[str]) -> dict[str, list[int]]:
    numbers = defaultdict(list)
    for match in match_lines(_NUMBER_AND_NAME, lines):
        numbers[match["name"]].append(int(match["number"]))
    return numbers


def _parse_init(lines: list[str]) -> HealthSample:
    if lines == ["none"]:
        return HealthSample(unchecked={"services": "neither Upstart nor systemd was found"})
    if lines[:1] not in (["systemd"], ["upstart"]):
        raise ValueError("the init system is not named")
    stopped = frozenset(line.removeprefix(_STOPPED) for line in lines if line.startswith(_STOPPED))
    running = _group_numbers([line for line in lines[1:] if not line.startswith(_STOPPED)])
    return HealthSample({name: str(pids[0]) for name, pids in running.items()}, stopped=stopped.difference(running))


def _parse_pacemaker(lines: list[str]) -> HealthSample:
    cluster = parse_cluster(lines)
    healthy = {MEMBERSHIP: ""} if cluster.is_member else {}
    unhealthy = set() if cluster.is_member else {MEMBERSHIP}
    for resource in cluster.resources:
        item = f"pacemaker:{resource.primitive}"
        if not cluster.is_started(resource):
            # Without a failure, it is disabled, banned or meant for other nodes.
            if resource.has_failed_here:
                unhealthy.add(item)
        elif resource.program not in KNOWN_PROGRAMS or cluster.node not in resource.nodes:
            healthy[item] = ""
        elif pid := cluster.pids.get(resource.program):
            # A dead daemon shows as started until its next monitor operation.
            healthy[item] = pid
    local_resources = (resource for resource in cluster.resources if cluster.node in resource.nodes)
    unmanaged = frozenset(resource.program for resource in local_resources if not resource.is_managed)
    return HealthSample(healthy, frozenset(unhealthy), unmanaged=unmanaged)


def _parse_quorum(lines: list[str]) -> HealthSample:
    return HealthSample({QUORUM_ITEM: ""} if lines == ["stop"] else {})


def _parse_haproxy(lines: list[str]) -> HealthSample:
    try:
        rows = [(row["# pxname"], row["status"], row["chkfail"]) for row in csv.DictReader(lines, restval="")]
    except (csv.Error, KeyError):
        raise ValueError("the statistics are malformed") from None
    statuses = defaultdict(set)
    failed_checks: dict[str, int] = defaultdict(int)
    for backend, status, count in rows:
        if not _BACKEND.fullmatch(backend):
            raise ValueError("a name is malformed")
        if status != "no check":
            statuses[f"haproxy:{backend}"].add(status)
            failed_checks[f"haproxy:{backend}"] += int(count or 0)
    if not statuses:
        return HealthSample(unchecked={"HAProxy's rows": "HAProxy checks no server that is named after this node"})
    return HealthSample(
        {item: str(count) for item, count in failed_checks.items() if statuses[item] == {"UP"}},
        frozenset(item for item, values in statuses.items() if any(status.startswith("DOWN") for status in values)),
    )


def _parse_apache(lines: list[str]) -> HealthSample:
    pid = int(lines[0])
    if not pid:
        return HealthSample(unhealthy=frozenset({f"apache:{APACHE}"}))
    healthy, unhealthy = {f"apache:{APACHE}": str(pid)}, set()
    silent = []
    for name, statuses in _group_numbers(lines[1:]).items():
        if max(statuses) >= HTTPStatus.INTERNAL_SERVER_ERROR:
            unhealthy.add(f"apache:{name}")
        elif any(statuses):
            # mod_wsgi replaces processes as it likes, so their IDs say nothing.
            healthy[f"apache:{name}"] = ""
        else:
            silent.append(name)
    unchecked = {"Apache's applications": f"{', '.join(sorted(silent))} did not respond"} if silent else {}
    return HealthSample(healthy, frozenset(unhealthy), unchecked=unchecked)


def _parse_rabbitmq(lines: list[str]) -> HealthSample:
    # Inode numbers grow, so the lowest stands for the oldest connection. It outlives the changes of a pool, whereas a
    # daemon that the broker keeps rejecting has a new one each time.
    inodes = {program: set(numbers) - {0} for program, numbers in _group_numbers(lines).items()}
    return HealthSample({f"rabbitmq:{program}": str(min(numbers)) for program, numbers in inodes.items() if numbers})


def _parse_ceph(lines: list[str]) -> HealthSample:
    osds = match_lines(_OSD, [line for line in lines if line.startswith("osd.")])
    # An OSD that keeps dropping out of the cluster comes up in a new epoch each time.
    healthy = {OSD_PREFIX + osd["id"]: osd["up_from"] for osd in osds if osd["state"] == "up in"}
    unhealthy = {OSD_PREFIX + osd["id"] for osd in osds if osd["state"] == "down in"}
    if local_names := {line.removeprefix("mon.") for line in lines if line.startswith("mon.")}:
        try:
            status = json.loads("".join(line for line in lines if not line.startswith(("osd.", "mon."))))
            quorum_names = set(status["quorum_names"])
            known_names = {monitor["name"] for monitor in status["monmap"]["mons"]}
        except (ValueError, KeyError, TypeError, RecursionError):
            raise ValueError("the status of Ceph's quorum is malformed") from None
        if local_names & quorum_names:
            healthy["ceph:mon"] = ""
        elif local_names & known_names:  # A monitor that was removed from the cluster may have left its directory.
            unhealthy.add("ceph:mon")
    return HealthSample(healthy, frozenset(unhealthy))


def _parse_mongodb(lines: list[str]) -> HealthSample:
    # The shell prints its warnings to standard output too.
    if "true" in lines:
        return HealthSample({_MONGODB_MEMBER: ""})
    return HealthSample(unhealthy=frozenset({_MONGODB_MEMBER}))


def _parse_apis(lines: list[str]) -> HealthSample:
    healthy, unhealthy, reasons = {}, set(), {}
    for name, statuses in _group_numbers(lines).items():
        item, status = f"api:{name}", max(statuses)
        if status == _API_REJECTIONS.get(name):
            healthy[item] = ""
        else:
            reasons[item] = f"HTTP {status}" if status else "no response"
            if status >= HTTPStatus.INTERNAL_SERVER_ERROR:
                unhealthy.add(item)
    return HealthSample(healthy, frozenset(unhealthy), reasons=reasons)


def _parse_probe_results(lines: list[str]) -> HealthSample:
    results = match_lines(_PROBE_RESULT, [sanitize_line(line) for line in lines])
    reasons = {result["item"]: result["reason"] for result in results if result["reason"]}
    return HealthSample(
        # If two daemons have a backend of the same name, both must work.
        {result["item"]: "" for result in results if result["state"] == "up" and result["item"] not in reasons},
        frozenset(result["item"] for result in results if result["state"] == "down"),
        reasons=reasons,
        listed_kinds=frozenset(result["kind"] for result in results if result["kind"]),
    )


def _parse_galera(lines: list[str]) -> HealthSample:
    status = {name: value for name, _, value in (line.partition("\t") for line in lines)}
    state = f"{status.get('wsrep_local_state_comment')}, {status.get('wsrep_cluster_status')}"
    if state == "Synced, Primary":
        return HealthSample({GALERA_ITEM: ""})
    return HealthSample(unhealthy=frozenset({GALERA_ITEM}), reasons={GALERA_ITEM: sanitize_line(state)})


CHECKS = (
    Check("init", "services", _parse_init, is_required=True),
    Check(
        "pacemaker",
        "Pacemaker's resources",
        _parse_pacemaker,
        lambda _: sorted(KNOWN_PROGRAMS),
        unhealthy_on_failure=frozenset({MEMBERSHIP}),
    ),
    Check("quorum", "quorum settings", _parse_quorum),
    Check("haproxy", "HAProxy's rows", _parse_haproxy, lambda node_id: [node_id]),
    Check("apache", "Apache's applications", _parse_apache, lambda _: [str(_REQUEST_SECONDS)]),
    Check("rabbitmq", "connections to RabbitMQ", _parse_rabbitmq, lambda _: _CONNECTED_PROGRAMS),
    Check("ceph", "Ceph's daemons", _parse_ceph, unhealthy_on_failure=frozenset({"ceph:connection"})),
    Check("mongodb", "MongoDB's replicas", _parse_mongodb, unhealthy_on_failure=frozenset({_MONGODB_MEMBER})),
    Check("apis", "APIs", _parse_apis, lambda _: [str(_REQUEST_SECONDS), _API_TABLE]),
    Check("databases", "database credentials", _parse_probe_results, lambda _: DATABASE_PROGRAMS),
    Check("networks", "routers and DHCP servers", _parse_probe_results),
    Check("volumes", "volume backends", _parse_probe_results),
    Check("galera", "Galera's members", _parse_galera, unhealthy_on_failure=frozenset({GALERA_ITEM})),
)
