"""A model of how Nailgun resolves task relations in Fuel 9.0 and later.

Each node, and ``master``, has the tasks of its roles. Stages are on the virtual node ``None``. ``requires`` and
``required_for`` refer to tasks on the same node and on the virtual one. The cross relations refer to all nodes with a
matching role (default ``*``), and to the master only if they name it. Names and roles between slashes are regular
expressions. A relation that matches nothing is silently dropped.
"""

import functools
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

MASTER = "master"
Node = str | None
Instance = tuple[str, Node]
Task = Mapping[str, Any]
RELATIONS = ("requires", "required_for", "cross-depends", "cross-depended-by")
RELEASES = ("9.0.1", "9.2", "newton", "ocata")
_ROLE_KEYS = ("tags", "role", "roles", "groups")
_FUEL_TASKS = Path(__file__).with_name("fuel_tasks.yaml")


@dataclass(frozen=True)
class Graph:
    """A deployment graph. An instance is a task name and a node; ``predecessors`` has each instance's direct ones."""

    predecessors: Mapping[Instance, frozenset[Instance]]
    resolved: Mapping[tuple[str, str, str], frozenset[Instance]] = field(repr=False)
    """The targets of each declared relation (task, kind, name). Empty if the relation was dropped."""

    def find(self, task: str) -> set[Instance]:
        """Return the instances of a task."""
        return {(name, node) for name, node in self.predecessors if name == task}

    def find_ancestors(self, instance: Instance) -> set[Instance]:
        """Return the instances that finish before this one starts."""
        return _find_reachable(instance, self.predecessors)

    def find_descendants(self, instance: Instance) -> set[Instance]:
        """Return the instances that wait for this one."""
        return _find_reachable(instance, self._successors)

    def find_concurrent(self, instance: Instance) -> set[Instance]:
        """Return the instances that may run concurrently with this one."""
        return self.predecessors.keys() - self.find_ancestors(instance) - self.find_descendants(instance) - {instance}

    def find_nodes_failing_with(self, node: Node) -> set[Node]:
        """Return the nodes that cannot finish if this one fails its first task. Only a stage stops a failure."""
        edges = {instance: () if instance[1] is None else later for instance, later in self._successors.items()}
        failed = [instance for instance in edges if instance[1] == node]
        return {other for instance in failed for _, other in _find_reachable(instance, edges)} - {node, None}

    @functools.cached_property
    def _successors(self) -> Mapping[Instance, set[Instance]]:
        successors: dict[Instance, set[Instance]] = {instance: set() for instance in self.predecessors}
        for instance, predecessors in self.predecessors.items():
            for predecessor in predecessors:
                successors[predecessor].add(instance)
        return successors

    def find_cycle(self) -> list[Instance]:
        """Return the instances that are blocked by a cycle, if any."""
        pending = {instance: set(predecessors) for instance, predecessors in self.predecessors.items()}
        while True:
            unblocked = [instance for instance, predecessors in pending.items() if not predecessors]
            if not unblocked:
                return sorted(pending, key=str)
            for instance in unblocked:
                del pending[instance]
            for predecessors in pending.values():
                predecessors.difference_update(unblocked)


@functools.cache
def load_fuel_tasks(release: str) -> tuple[Task, ...]:
    """Return Fuel's own tasks in one of the ``RELEASES``."""
    tasks = yaml.load(_FUEL_TASKS.read_text(encoding="utf-8"), getattr(yaml, "CSafeLoader", yaml.SafeLoader))
    return tuple(task for task in tasks if release in task.get("in", RELEASES))


def iter_relations(tasks: Iterable[Task]) -> Iterator[tuple[str, str, str]]:
    """Yield each declared relation as task, kind and name."""
    for task in tasks:
        for kind in RELATIONS:
            for relation in task.get(kind) or ():
                yield task["id"], kind, _get_relation_name(relation)


def find_dangling_relations(tasks: Iterable[Task], task_ids: Iterable[str]) -> list[tuple[str, str, str]]:
    """Return the relations that match no task.

    When it draws a graph, Nailgun takes the names in ``requires`` and ``required_for`` literally and fails on unknown
    ones.
    """
    ids = set(task_ids)
    return [
        (task, kind, name)
        for task, kind, name in iter_relations(tasks)
        if not (
            name in ids
            if kind in {"requires", "required_for"}
            else any(_matches_pattern(name, task_id) for task_id in ids)
        )
    ]


def build(tasks: Iterable[Task], roles: Mapping[str, Iterable[str]]) -> Graph:
    """Return the graph of an environment. ``roles`` maps each node except the master to its roles."""
    nodes: dict[Node, set[str]] = {
        **{node: set(node_roles) for node, node_roles in roles.items()},
        MASTER: {MASTER},
        None: set(),
    }
    groups = [task for task in tasks if task["type"] == "group"]
    plain_tasks = [task for task in tasks if task["type"] != "group"]
    nodes_by_task = {task["id"]: set(_iter_nodes_running_task(task, nodes)) for task in plain_tasks}
    for group in groups:
        for name in group.get("tasks") or ():
            nodes_by_task[name].update(_iter_nodes_running_task(group, nodes))
    predecessors: dict[Instance, set[Instance]] = {
        (name, node): set() for name, task_nodes in nodes_by_task.items() for node in task_nodes
    }
    resolved: dict[tuple[str, str, str], set[Instance]] = {}
    for task in plain_tasks:
        for kind in RELATIONS:
            for relation in task.get(kind) or ():
                targets = resolved.setdefault((task["id"], kind, _get_relation_name(relation)), set())
                for node in nodes_by_task[task["id"]]:
                    for target in _iter_targets(relation, node, nodes_by_task, nodes):
                        targets.add(target)
                        earlier, later = (target, (task["id"], node))
                        if kind in {"required_for", "cross-depended-by"}:
                            earlier, later = later, earlier
                        # One expression in Fuel 9 matches its own task, which Astute ignores.
                        predecessors[later] |= {earlier} - {later}
    return Graph(
        {instance: frozenset(instances) for instance, instances in predecessors.items()},
        {relation: frozenset(targets) for relation, targets in resolved.items()},
    )


def _find_reachable(instance: Instance, edges: Mapping[Instance, Iterable[Instance]]) -> set[Instance]:
    visited: set[Instance] = set()
    unexplored = [instance]
    while unexplored:
        for neighbor in set(edges[unexplored.pop()]) - visited:
            visited.add(neighbor)
            unexplored.append(neighbor)
    return visited


def _get_relation_name(relation: Any) -> str:
    name: str = relation if isinstance(relation, str) else relation["name"]
    return name


def _iter_nodes_running_task(task: Task, roles_by_node: Mapping[Node, set[str]]) -> Iterator[Node]:
    if task["type"] == "stage":
        yield None
        return
    roles = next((task[key] for key in _ROLE_KEYS if task.get(key)), ())
    yield from _select_by_role(roles, roles_by_node)


def _iter_targets(
    relation: Any, node: Node, nodes_by_task: Mapping[str, set[Node]], roles_by_node: Mapping[Node, set[str]]
) -> Iterator[Instance]:
    """Yield the task instances that a relation declared on ``node`` refers to."""
    role = None if isinstance(relation, str) else relation.get("role", "*")
    if isinstance(relation, str):
        target_nodes: set[Node] = {node, None}
    elif role is None or role == "self":
        target_nodes = {node if role else None}
    else:
        target_nodes = set(_select_by_role(role, roles_by_node))
    for name in nodes_by_task:
        if _matches_pattern(_get_relation_name(relation), name):
            yield from ((name, target_node) for target_node in nodes_by_task[name] & target_nodes)


def _select_by_role(patterns: str | Iterable[str], roles_by_node: Mapping[Node, set[str]]) -> Iterator[Node]:
    """Yield the nodes with a matching role. ``*`` and regular expressions never match the master."""
    roles = [patterns] if isinstance(patterns, str) else list(patterns)
    for node, node_roles in roles_by_node.items():
        if node == MASTER and MASTER in roles:
            yield node
        if node not in {None, MASTER} and any(
            role == "*" or any(_matches_pattern(role, node_role) for node_role in node_roles) for role in roles
        ):
            yield node


def _matches_pattern(pattern: str, name: str) -> bool:
    """Return whether ``pattern``, a plain name or a regular expression between slashes, matches ``name``."""
    if len(pattern) > 1 and pattern.startswith("/") and pattern.endswith("/"):
        return re.match(pattern[1:-1], name) is not None
    return pattern == name
