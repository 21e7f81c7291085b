"""Parse the state of a Pacemaker cluster, as reported by one of its nodes.

The parser must work with Pacemaker 1.1.12, so it does not rely on fields that later versions added to the status
output, such as fail counts and bans. This module performs no I/O.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from xml.etree import ElementTree as ET

from configdb_sync.basics.hiera.option_files import AGENT_PROGRAMS, KNOWN_PROGRAMS

_NAME = re.compile(r"\w[\w.:-]{0,255}", re.ASCII)
_OPERATION = re.compile(r"(?P<primitive>[^:]+)(:\d+)?_(?P<action>[a-z]+_\d+)")
_PROBE = "monitor_0"
_PROGRAMS_BY_ID_PREFIX = {
    "p_ceilometer-agent-central": "ceilometer-polling",
    "p_ceilometer_agent_compute_vmware_": "ceilometer-polling",
    "p_nova_compute_": "nova-compute",
}


@dataclass(frozen=True)
class PacemakerResource:
    """A Pacemaker primitive with all of its instances.

    Attributes:
        program: The daemon that the resource runs. Several resources can run the same program. For example, Fuel
            creates a ``nova-compute`` resource for each vCenter cluster, and one for Ironic.
        clone: The ID of the enclosing clone or master resource, or an empty string for a single-instance resource.
        nodes: The nodes on which the resource is started and has not failed.
        has_failed_here: Whether Pacemaker has recorded a failure on this node. The resource may have recovered since.
    """

    primitive: str
    program: str
    clone: str
    nodes: frozenset[str]
    has_failed_here: bool
    is_managed: bool
    is_in_group: bool

    @property
    def ids(self) -> set[str]:
        """The IDs that a constraint can use to refer to this resource."""
        return {self.primitive, self.clone or self.primitive}


@dataclass(frozen=True)
class PacemakerState:
    """The state of a Pacemaker cluster, as reported by one node.

    Attributes:
        node: This node's name in Pacemaker.
        is_member: Whether this node is online, has quorum and is not in standby.
        pids: Maps each known program that runs on this node to the IDs of its main processes, oldest first.
        dependencies: Pairs of resource IDs. Stopping the first resource may also stop the second.
        bans: The IDs of the constraints that permanently ban resources from this node, keyed by resource.
    """

    node: str
    is_member: bool
    resources: tuple[PacemakerResource, ...]
    pids: Mapping[str, list[str]]
    dependencies: frozenset[tuple[str, str]]
    bans: Mapping[str, str]

    def is_started(self, resource: PacemakerResource) -> bool:
        """Return whether a resource is running.

        A cloned resource is considered running only if it runs on this node. Any other resource may run on any node.
        """
        return self.node in resource.nodes if resource.clone else bool(resource.nodes)

    def count_local_resources(self, program: str) -> int:
        """Return the number of resources that run a program on this node."""
        return sum(resource.program == program and self.node in resource.nodes for resource in self.resources)

    def find_dependent_programs(self, resource: PacemakerResource) -> set[str]:
        """Return the resource's program, and every other program that may stop when the resource stops."""
        ids = resource.ids
        while added := {then for first, then in self.dependencies if first in ids} - ids:
            ids = ids.union(added, *(other.ids for other in self.resources if other.ids & added))
        programs = {name: other.program for other in self.resources for name in other.ids}
        return {programs.get(name, name) for name in ids}


def get_resource_program(primitive: str) -> str:
    """Return the daemon that a primitive's ID suggests. Use ``PacemakerResource.program`` if it is available."""
    programs = (program for prefix, program in _PROGRAMS_BY_ID_PREFIX.items() if primitive.startswith(prefix))
    return next(programs, primitive.removeprefix("p_"))


def parse_cluster(lines: list[str]) -> PacemakerState:
    """Parse the output of ``health-pacemaker.sh``. Raises ``ValueError``."""
    text = "\n".join(lines)
    if not text.startswith("<cluster "):
        raise ValueError("the document does not start with a <cluster> element")
    try:
        root = ET.fromstring(text)  # noqa: S314 - Without a prolog, it cannot declare entities.
    except ET.ParseError:
        raise ValueError("the document is not XML") from None
    node = _get_name(root, "node")
    state = next((entry.attrib for entry in root.iterfind("*/nodes/node") if entry.get("name") == node), {})
    has_quorum = root.find("*/summary/current_dc[@with_quorum='true']") is not None
    is_leaving = any(state.get(flag) == "true" for flag in ("standby", "unclean", "shutdown"))
    pids: dict[str, list[str]] = {}
    for process in root.iterfind("process"):
        pids.setdefault(_get_name(process, "program"), []).append(_get_name(process, "pid"))
    return PacemakerState(
        node=node,
        is_member=has_quorum and state.get("online") == "true" and not is_leaving,
        resources=tuple(_parse_resources(root, node, is_in_maintenance=state.get("maintenance") == "true")),
        pids=pids,
        dependencies=frozenset(_parse_dependencies(root)),
        bans={
            ban.get("rsc", ""): _get_name(ban, "id")
            for ban in root.iterfind("constraints/rsc_location[@score='-INFINITY']")
            if ban.get("node") == node and ban.get("role", "Started") == "Started"
        },
    )


def _parse_resources(root: ET.Element, node: str, *, is_in_maintenance: bool) -> Iterator[PacemakerResource]:
    failed_primitives = set(_list_failed_primitives(root, node))
    for parent in root.iterfind("*/resources/*"):
        is_in_group = next(parent.iter("group"), None) is not None
        instances_by_primitive: dict[str, list[ET.Element]] = {}
        for instance in parent.iter("resource"):
            instances_by_primitive.setdefault(_get_name(instance, "id").partition(":")[0], []).append(instance)
        for primitive, instances in instances_by_primitive.items():
            failed = [instance for instance in instances if instance.get("failed") == "true"]
            active = [instance for instance in instances if instance.get("active") == "true"]
            local = [instance for instance in instances if node in _list_nodes([instance])]
            is_managed = any(instance.get("managed") == "true" for instance in local or instances)
            agent = instances[0].get("resource_agent", "").rpartition(":")[2]
            program = AGENT_PROGRAMS.get(agent, agent)
            yield PacemakerResource(
                primitive=primitive,
                # The ID is the better name if the agent is generic, or is named like "mysql-wss" or "ns_haproxy".
                program=program if program in KNOWN_PROGRAMS else get_resource_program(primitive),
                clone=_get_name(parent, "id") if parent.tag == "clone" else "",
                nodes=_list_nodes(active) - _list_nodes(failed),
                has_failed_here=primitive in failed_primitives or node in _list_nodes(failed),
                is_managed=is_managed and not is_in_maintenance,
                is_in_group=is_in_group,
            )


def _list_failed_primitives(root: ET.Element, node: str) -> Iterator[str]:
    for failure in root.iterfind("*/failures/failure"):
        operation = _OPERATION.fullmatch(failure.get("op_key", ""))
        # Ignore failed probes. Pacemaker probes every resource on every node, even where the daemon is not installed.
        if operation and operation["action"] != _PROBE and failure.get("node") == node:
            yield operation["primitive"]


def _parse_dependencies(root: ET.Element) -> Iterator[tuple[str, str]]:
    for tag, first, then in (("rsc_order", "first", "then"), ("rsc_colocation", "with-rsc", "rsc")):
        for constraint in root.iterfind(f"constraints/{tag}"):
            # In a resource set, the direction of a dependency varies with several options. To be safe, link the members
            # in a ring, so that each member depends on all the others.
            if members := [_get_name(member, "id") for member in constraint.iter("resource_ref")]:
                yield from zip(members, [*members[1:], members[0]], strict=True)
            else:
                yield _get_name(constraint, first), _get_name(constraint, then)


def _list_nodes(instances: list[ET.Element]) -> frozenset[str]:
    return frozenset(_get_name(node, "name") for instance in instances for node in instance.iterfind("node"))


def _get_name(element: ET.Element, attribute: str) -> str:
    """Return an XML attribute. Raises ``ValueError`` if it is not safe to use in messages, commands and XML."""
    name = element.get(attribute, "")
    if not _NAME.fullmatch(name):
        raise ValueError("a name is malformed")
    return name
