"""Node health checks, and the parsers for their untrusted output.

Each check reports on *health items*. A health item is a string that identifies one monitored component, such as
``nova-compute`` or ``haproxy:glance-api``. ``HealthSample`` lists all kinds of items. This module performs no I/O.

To add a check, write ``remote/scripts/health-NAME.sh`` and add an entry to ``CHECKS``. If the check does not apply to a
node, the script must print nothing.
"""

import csv
import json
import math
import re
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from http import HTTPStatus

from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.wording import format_names, sanitize_line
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
    is_own_probe,
)
from configdb_sync.fuel.nodes.remote.command_output import (
    CommandOutput,
    describe_command_failure,
    match_lines,
    split_lines,
)

APACHE = "apache2"
MEMBERSHIP = "pacemaker:membership"
"""The health item for the node's Pacemaker membership.

The item is healthy if Pacemaker responds and the node is online, has quorum and is not in standby.
"""
QUORUM_ITEM = "pacemaker:no-quorum-policy"
"""The health item for Pacemaker's quorum policy.

The item is healthy if Pacemaker requires a quorum, which Fuel configures when there are three or more controllers.
"""
OSD_PREFIX = "ceph:osd."
"""The prefix of the health item for a Ceph OSD, as in ``ceph:osd.3``."""
_MONGODB_MEMBER = "mongodb:member"

CHECK_SECONDS = 25
"""The time limit for each health check. The checks on a node run concurrently."""
_PROBE_SECONDS = "20"
"""The time limit for each probe within a check. It leaves time to report the results of the check's other probes."""

_INIT_FACT = re.compile(r"(?P<name>age|uptime|stopped) (?P<value>.+)")
_NUMBER_AND_NAME = re.compile(r"(?P<number>[0-9]{1,20}) (?P<name>[ -~]{1,256})")
_OSD = re.compile(r"osd\.(?P<id>[0-9]{1,10}) (?P<state>(up|down) (in|out)) (?P<up_from>[0-9]{1,10})")
_PROBE_RESULT = re.compile(r"(?P<item>\S+) (?P<state>up|down|unknown|listed) (?P<name>\S{0,256}) (?P<reason>.{0,200})")
_API_TABLE = json.dumps([api._asdict() for api in PROBED_APIS])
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
"""The daemons that keep a permanent connection to RabbitMQ. API daemons connect only on demand."""


@dataclass(frozen=True)
class HealthSample:
    """The results of running the health checks once on one node.

    Each monitored component is identified by a string called a health item:

    - Services: the name of an init service, ``pacemaker:PRIMITIVE``, ``haproxy:BACKEND``, ``apache:APPLICATION``,
      ``rabbitmq:PROGRAM``, ``ceph:osd.ID``, ``ceph:mon``, ``ceph:connection`` and ``mongodb:member``.
      If a primitive's ID does not reveal its program, the item is ``pacemaker:PRIMITIVE@PROGRAM``.
    - Readiness probes: ``api:NAME``, ``database:PROGRAM``, ``router:ID``, ``dhcp:NETWORK_ID``,
      ``bridge:external``, ``volume:BACKEND`` and ``galera:synced``.

    An item whose state is uncertain appears in neither ``healthy`` nor ``unhealthy``.

    Attributes:
        healthy: Maps each working item to a value, such as a process ID, that stays the same while the item is stable.
        unhealthy: The items that are not working, although their supervisor (such as Pacemaker) expects them to work on
            this node.
        checked: The titles of the checks that ran and found at least one healthy item.
        unchecked: The reason why a check could not run, keyed by the check's title. Checks for software that is not
            installed on the node are omitted.
        unstable: The items that appeared, disappeared or changed their value in ``healthy`` between samples. Empty in
            the result of ``parse_health``.
        stopped: The init services that are neither running nor about to start.
        unmanaged: The programs that Pacemaker started on this node but does not currently manage, for example because
            of maintenance mode.
        movable: The programs that Pacemaker may move from one node to another.
        reasons: Maps items to the reason for their failure, such as ``HTTP 503``, if the check reports one.
        listed_kinds: Contains ``router`` if the checks could list all routers that are assigned to this node, and
            ``dhcp`` if they could list all of its DHCP servers. Only then does a missing item prove that it is no
            longer assigned to the node.
        age: The number of seconds since any daemon on the node last started. It is 0 if unknown, or if Pacemaker
            has yet to restart a daemon that has crashed.
        uptime: The number of seconds since the node booted. It is infinite if unknown.
    """

    healthy: Mapping[str, str] = field(default_factory=dict)
    unhealthy: frozenset[str] = frozenset()
    checked: tuple[str, ...] = ()
    unchecked: Mapping[str, str] = field(default_factory=dict)
    unstable: frozenset[str] = frozenset()
    stopped: frozenset[str] = frozenset()
    unmanaged: frozenset[str] = frozenset()
    movable: frozenset[str] = frozenset()
    reasons: Mapping[str, str] = field(default_factory=dict)
    listed_kinds: frozenset[str] = frozenset()
    age: float = field(default=0, compare=False)
    uptime: float = field(default=math.inf, compare=False)

    @property
    def broken(self) -> frozenset[str]:
        """The items that are unhealthy, or whose probe had no clear result."""
        return self.unhealthy.union(self.reasons)

    def list_probed(self, programs: Collection[str]) -> frozenset[str]:
        """Return the API, database and volume backend items of the given programs, whether healthy or not."""
        items = self.broken.union(self.healthy)
        return frozenset(item for item in items if is_own_probe(item) and get_program(item) in programs)

    def list_unassigned(self, items: Iterable[str]) -> frozenset[str]:
        """Return the routers and DHCP servers in ``items`` that are no longer assigned to this node.

        They have been deleted, disabled or moved to another node.
        """
        listed = frozenset(item for item in items if get_item_kind(item) in self.listed_kinds)
        return listed.difference(self.healthy, self.unhealthy)

    def describe(self, items: Iterable[str]) -> str:
        """Format health items with their failure reasons, as in ``api:glance-api (HTTP 503), nova-api``."""
        # Sort routers and DHCP servers last. Long lists are truncated, so they could hide the daemon that failed.
        ordered = sorted(items, key=lambda item: (is_hosted(item), item))
        return format_names([f"{item} ({self.reasons[item]})" if item in self.reasons else item for item in ordered])


@dataclass(frozen=True)
class Check:
    """A health check, which is implemented by the ``health-NAME.sh`` script.

    Attributes:
        parse: A function that parses the script's output lines. It raises ``ValueError`` if they are malformed.
        get_arguments: A function that returns the script's arguments for a node ID.
        unhealthy_on_failure: The health items to report as unhealthy if the script fails.
        is_required: Whether a script failure is reported as an error for the whole node.
    """

    name: str
    title: str
    parse: Callable[[list[str]], HealthSample]
    get_arguments: Callable[[str], Sequence[str]] = lambda _: ()
    unhealthy_on_failure: frozenset[str] = frozenset()
    is_required: bool = False


def get_program(item: str) -> str:
    """Return the program that a health item belongs to, such as ``heat-engine`` for ``pacemaker:p_heat-engine``."""
    match item.split(":", 1):
        case ["pacemaker", primitive]:
            return primitive.partition("@")[2] or get_resource_program(primitive)
        case ["haproxy" | "api", backend]:
            return _BACKEND_PROGRAMS.get(backend, backend)
        case ["apache" | "database" | "rabbitmq", program]:
            return program
        case ["ceph", daemon]:
            return f"ceph-{daemon.partition('.')[0]}"
        case _:
            return _PROGRAMS_BY_KIND.get(get_item_kind(item), item)


def is_daemon(item: str) -> bool:
    """Return whether a health item refers to an init service or a Pacemaker resource.

    For example, this is true for ``nova-compute`` and false for ``api:glance-api``.
    """
    return ":" not in item or item.startswith("pacemaker:")


def parse_health(outputs: Mapping[str, CommandOutput]) -> HealthSample:
    """Combine the outputs of all health checks, keyed by check name, into one sample.

    Raises:
        NodeError: A required check failed.
        ValueError: An output is malformed.
    """
    results = {check.name: _parse_check(check, outputs[check.name]) for check in CHECKS}
    samples = results.values()
    healthy = {item: mark for sample in samples for item, mark in sample.healthy.items()}
    # Ignore the RabbitMQ connections of a daemon that may move to another controller, such as Ironic's nova-compute.
    for program in results["pacemaker"].movable:
        healthy.pop(f"rabbitmq:{program}", None)
    return replace(
        results["init"],
        age=0 if results["pacemaker"].unstable else results["init"].age,
        healthy=healthy,
        unhealthy=frozenset(item for sample in samples for item in sample.unhealthy),
        checked=tuple(title for sample in samples for title in sample.checked),
        unchecked={title: reason for sample in samples for title, reason in sample.unchecked.items()},
        unmanaged=results["pacemaker"].unmanaged,
        reasons={item: reason for sample in samples for item, reason in sample.reasons.items()},
        listed_kinds=results["networks"].listed_kinds,
    )


def _parse_check(check: Check, output: CommandOutput) -> HealthSample:
    if failure := describe_command_failure(output):
        if check.is_required:
            raise NodeError(failure)
        return HealthSample(unhealthy=check.unhealthy_on_failure, unchecked={check.title: failure})
    if not (output.stdout or check.is_required):
        return HealthSample()
    sample = check.parse(split_lines(output.stdout))
    has_passed = not sample.unchecked and (sample.healthy or check.is_required)
    return replace(sample, checked=(check.title,)) if has_passed else sample


def list_apache_programs(lines: list[str]) -> set[str]:
    """Return the names of Apache and its WSGI applications from the output of ``health-apache.sh``.

    Unhealthy applications are included. Raises ``ValueError`` if the output is malformed.
    """
    return {APACHE, *_group_numbers(lines[1:])} if lines else set()


def _group_numbers(lines: list[str]) -> dict[str, list[int]]:
    return group_pairs((match["name"], int(match["number"])) for match in match_lines(_NUMBER_AND_NAME, lines))


def _parse_init(lines: list[str]) -> HealthSample:
    if lines == ["none"]:
        return HealthSample(unchecked={"services": "neither Upstart nor systemd was found"})
    if lines[:1] not in (["systemd"], ["upstart"]):
        raise ValueError("the output does not start with the name of the init system")
    facts = [match for line in lines if (match := _INIT_FACT.fullmatch(line))]
    running = _group_numbers([line for line in lines[1:] if not _INIT_FACT.fullmatch(line)])
    stopped = frozenset(fact["value"] for fact in facts if fact["name"] == "stopped").difference(running)
    seconds = {fact["name"]: float(fact["value"]) for fact in facts if fact["name"] != "stopped"}
    return HealthSample(
        {name: str(pids[0]) for name, pids in running.items()},
        stopped=stopped,
        age=seconds.get("age", 0),
        uptime=seconds.get("uptime", math.inf),
    )


def _parse_pacemaker(lines: list[str]) -> HealthSample:
    cluster = parse_cluster(lines)
    healthy = {MEMBERSHIP: ""} if cluster.is_member else {}
    unhealthy = set() if cluster.is_member else {MEMBERSHIP}
    crashed = set()
    for resource in cluster.resources:
        item = f"pacemaker:{resource.primitive}"
        if get_program(item) != resource.program:
            item += f"@{resource.program}"
        pids, expected_count = cluster.pids.get(resource.program, []), cluster.count_local_resources(resource.program)
        if not cluster.is_started(resource):
            # A stopped resource that has not failed is disabled, banned or intended for other nodes.
            if resource.has_failed_here:
                unhealthy.add(item)
        elif resource.program not in KNOWN_PROGRAMS or cluster.node not in resource.nodes:
            healthy[item] = ""
        elif len(pids) >= expected_count:
            # Require a process, because Pacemaker reports a dead daemon as started until the next monitor operation.
            # The resources of one program are judged together, because their processes cannot be told apart.
            healthy[item] = " ".join(pids[:expected_count])
        else:
            crashed.add(item)
    local_resources = (resource for resource in cluster.resources if cluster.node in resource.nodes)
    unmanaged = frozenset(resource.program for resource in local_resources if not resource.is_managed)
    movable = frozenset(resource.program for resource in cluster.resources if not resource.clone)
    return HealthSample(
        healthy, frozenset(unhealthy), unstable=frozenset(crashed), unmanaged=unmanaged, movable=movable
    )


def _parse_quorum(lines: list[str]) -> HealthSample:
    return HealthSample({QUORUM_ITEM: ""} if lines == ["stop"] else {})


def _parse_haproxy(lines: list[str]) -> HealthSample:
    try:
        rows = [(row["# pxname"], row["status"], row["chkfail"]) for row in csv.DictReader(lines, restval="")]
    except csv.Error, KeyError:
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
        return HealthSample(unchecked={"HAProxy backends": "HAProxy does not monitor any server with this node's name"})
    return HealthSample(
        {item: str(count) for item, count in failed_checks.items() if statuses[item] == {"UP"}},
        frozenset(item for item, values in statuses.items() if any(status.startswith("DOWN") for status in values)),
    )


def _parse_apache(lines: list[str]) -> HealthSample:
    pid = int(lines[0])
    if not pid:
        return HealthSample(unhealthy=frozenset({f"apache:{APACHE}"}))
    healthy, unhealthy = {f"apache:{APACHE}": str(pid)}, set()
    unresponsive = []
    for name, statuses in _group_numbers(lines[1:]).items():
        if max(statuses) >= HTTPStatus.INTERNAL_SERVER_ERROR:
            unhealthy.add(f"apache:{name}")
        elif any(statuses):
            # mod_wsgi can replace its processes at any time, so a new process ID does not indicate a crash.
            healthy[f"apache:{name}"] = ""
        else:
            unresponsive.append(name)
    unchecked = {"Apache applications": f"{', '.join(sorted(unresponsive))} did not respond"} if unresponsive else {}
    return HealthSample(healthy, frozenset(unhealthy), unchecked=unchecked)


def _parse_rabbitmq(lines: list[str]) -> HealthSample:
    # Use the oldest connection, which has the lowest inode number, as the stability marker. It stays the same when a
    # connection pool grows or shrinks, but changes if the broker keeps rejecting the daemon.
    inodes = {program: set(numbers) - {0} for program, numbers in _group_numbers(lines).items()}
    return HealthSample({f"rabbitmq:{program}": str(min(numbers)) for program, numbers in inodes.items() if numbers})


def _parse_ceph(lines: list[str]) -> HealthSample:
    osds = match_lines(_OSD, [line for line in lines if line.startswith("osd.")])
    # Use the "up_from" epoch as the stability marker, because it changes whenever an OSD rejoins the cluster.
    healthy = {OSD_PREFIX + osd["id"]: osd["up_from"] for osd in osds if osd["state"] == "up in"}
    unhealthy = {OSD_PREFIX + osd["id"] for osd in osds if osd["state"] == "down in"}
    if local_names := {line.removeprefix("mon.") for line in lines if line.startswith("mon.")}:
        try:
            status = json.loads("".join(line for line in lines if not line.startswith(("osd.", "mon."))))
            quorum_names = set(status["quorum_names"])
            known_names = {monitor["name"] for monitor in status["monmap"]["mons"]}
        except ValueError, KeyError, TypeError, RecursionError:
            raise ValueError("the status of Ceph's quorum is malformed") from None
        if local_names & quorum_names:
            healthy["ceph:mon"] = ""
        elif local_names & known_names:  # A removed monitor may have left its directory behind.
            unhealthy.add("ceph:mon")
    return HealthSample(healthy, frozenset(unhealthy))


def _parse_mongodb(lines: list[str]) -> HealthSample:
    # Search all lines, because the mongo shell also prints warnings to standard output.
    if "true" in lines:
        return HealthSample({_MONGODB_MEMBER: ""})
    return HealthSample(unhealthy=frozenset({_MONGODB_MEMBER}))


def _parse_probe_results(lines: list[str]) -> HealthSample:
    matches = match_lines(_PROBE_RESULT, [sanitize_line(line) for line in lines])
    # A probe writes everything after the first field, so it can only fill in the "*" of the item that it was given.
    results = [(match["item"].replace("*", match["name"]), match["state"], match["reason"]) for match in matches]
    reasons = {item: reason for item, _, reason in results if reason}
    return HealthSample(
        # If two daemons have a backend of the same name, both must work.
        {item: "" for item, state, _ in results if state == "up" and item not in reasons},
        frozenset(item for item, state, _ in results if state == "down"),
        reasons=reasons,
        listed_kinds=frozenset(get_item_kind(item) for item, state, _ in results if state == "listed"),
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
        "Pacemaker resources",
        _parse_pacemaker,
        lambda _: sorted(KNOWN_PROGRAMS),
        unhealthy_on_failure=frozenset({MEMBERSHIP}),
    ),
    Check("quorum", "quorum settings", _parse_quorum),
    Check("haproxy", "HAProxy backends", _parse_haproxy, lambda node_id: [node_id]),
    Check("apache", "Apache applications", _parse_apache, lambda _: [_PROBE_SECONDS]),
    Check("rabbitmq", "connections to RabbitMQ", _parse_rabbitmq, lambda _: _CONNECTED_PROGRAMS),
    Check("ceph", "Ceph daemons", _parse_ceph, unhealthy_on_failure=frozenset({"ceph:connection"})),
    Check("mongodb", "MongoDB replicas", _parse_mongodb, unhealthy_on_failure=frozenset({_MONGODB_MEMBER})),
    Check("apis", "APIs", _parse_probe_results, lambda _: [_PROBE_SECONDS, _API_TABLE]),
    Check("databases", "database credentials", _parse_probe_results, lambda _: [_PROBE_SECONDS, *DATABASE_PROGRAMS]),
    Check("networks", "routers and DHCP servers", _parse_probe_results, lambda _: [_PROBE_SECONDS]),
    Check("volumes", "volume backends", _parse_probe_results, lambda _: [_PROBE_SECONDS]),
    Check("galera", "Galera members", _parse_galera, unhealthy_on_failure=frozenset({GALERA_ITEM})),
)
