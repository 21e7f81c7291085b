"""Decide which tasks run on which nodes, and in which transactions (U34). This module does no I/O."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from configdb_sync.common.names import format_names, natural_sort_key, suggest_names
from configdb_sync.errors import SettingsError
from configdb_sync.hiera.keys import KeyPath, format_key
from configdb_sync.inventory.nodes import Node
from configdb_sync.overrides.derived_values import GLOBALS_TASK
from configdb_sync.sync.render.wording import format_node_ids, group_by_line


class UnknownTaskError(SettingsError):
    """A requested task does not exist, or no changed key needs it."""


class NodeTask(NamedTuple):
    """One task on one node."""

    node: str
    task: str


@dataclass(frozen=True)
class ChangedKey:
    """A key that has changed on a node since its readers last ran.

    Attributes:
        key: The key, with secrets masked.
        tasks: The tasks that still have to run. Empty if no reader was found.
        is_removed: Its override was removed or has expired.
        is_pending: The change has not been synced yet.
    """

    key: KeyPath
    tasks: frozenset[str]
    is_removed: bool = False
    is_pending: bool = False


class SecretDigests(NamedTuple):
    """The digests of a secret on one node: of Fuel's values, and of the values with the overrides."""

    own: frozenset[str]
    effective: frozenset[str]


@dataclass(frozen=True)
class NodeCondition:
    """Whether a node's status in Fuel allows a deployment, or requires one.

    Attributes:
        obstacle: Why no task may run on the node, if there is a reason.
        failed_tasks: If a transaction of ``deploy`` left the node ``error`` or ``stopped``, its tasks on that node.
    """

    obstacle: str | None = None
    failed_tasks: frozenset[str] = frozenset()


@dataclass(frozen=True)
class NodeChanges:
    """Everything about one node that a plan depends on.

    Attributes:
        known_tasks: The tasks that Fuel would run on this node if a transaction named them.
        secrets: The secrets that have changed on any node, and that a task of this node reads.
        is_pending: A sync may change an overridden key, even if no task has to run for it.
        warnings: Why some of its overrides have no effect, although their keys may be deployed.
    """

    node: Node
    keys: tuple[ChangedKey, ...]
    known_tasks: frozenset[str]
    secrets: Mapping[KeyPath, SecretDigests] = field(default_factory=dict, repr=False)
    condition: NodeCondition = NodeCondition()
    is_pending: bool = False
    warnings: tuple[str, ...] = ()

    @property
    def tasks(self) -> frozenset[str]:
        """The tasks that the changed keys need, or else those that make the node ``ready`` again.

        A failure elsewhere can stop a node whose own tasks have succeeded. Fuel would later deploy it from scratch.
        """
        return frozenset(task for key in self.keys for task in key.tasks) or self.condition.failed_tasks


@dataclass(frozen=True)
class DeploymentStep:
    """One transaction: the tasks that it runs, by node ID."""

    tasks_by_node: Mapping[str, frozenset[str]]

    @property
    def tasks(self) -> list[str]:
        """The tasks to name in the request."""
        return sorted({task for tasks in self.tasks_by_node.values() for task in tasks})

    @property
    def node_tasks(self) -> list[NodeTask]:
        """Each task on each node."""
        return [NodeTask(node_id, task) for node_id, tasks in self.tasks_by_node.items() for task in sorted(tasks)]

    @property
    def runs_globals(self) -> bool:
        """Whether it runs ``globals``, which rewrites its file without the overrides."""
        return GLOBALS_TASK in self.tasks


@dataclass(frozen=True)
class DeploymentPlan:
    """What ``deploy`` would do.

    Attributes:
        keys: The changed keys of the selected nodes, by node ID.
        steps: The transactions, in order. A sync precedes the first and, except in a noop run, follows each.
        left_out: The selected nodes that need tasks or a sync but cannot get them, each with the reason.
        postponed: The tasks that are needed, but are not part of the selection.
        unscanned: The places in the manifests where readers may have been missed.
        pending_ids: The selected nodes that need a sync, even if there are no steps, except those that are left out.
        has_pending_elsewhere: A sync of all nodes would write overrides to nodes that were not selected.
        is_deployed_known: False without Nailgun. The plan may then list tasks that have already run.
    """

    environment: int
    keys: Mapping[str, tuple[ChangedKey, ...]] = field(default_factory=dict)
    steps: tuple[DeploymentStep, ...] = ()
    left_out: Mapping[str, str] = field(default_factory=dict)
    postponed: tuple[NodeTask, ...] = ()
    warnings: tuple[str, ...] = ()
    unscanned: tuple[str, ...] = ()
    is_noop: bool = False
    pending_ids: frozenset[str] = frozenset()
    has_pending_elsewhere: bool = False
    is_deployed_known: bool = True

    @property
    def node_ids(self) -> frozenset[str]:
        """The nodes that run tasks."""
        return frozenset(node_id for step in self.steps for node_id in step.tasks_by_node)

    @property
    def node_tasks(self) -> frozenset[NodeTask]:
        """Every task that would run."""
        return frozenset(node_task for step in self.steps for node_task in step.node_tasks)

    @property
    def node_keys(self) -> frozenset[tuple[str, KeyPath]]:
        """The node ID and the key of every change that the tasks would deploy."""
        return frozenset(
            (node_id, key.key) for node_id in self.node_ids for key in self.keys.get(node_id, ()) if key.tasks
        )


def build_plan(
    environment_id: int,
    nodes: Sequence[NodeChanges],
    selected_ids: Collection[str] | None = None,
    tasks: Collection[str] = (),
    *,
    noop: bool = False,
) -> DeploymentPlan:
    """Plan the deployment of the changed keys.

    Args:
        nodes: All nodes of the environment.
        selected_ids: The nodes to deploy, or None for all.
        tasks: Run only these tasks, and ``globals`` if they depend on it. Empty means all.
        noop: Plan a noop run. It omits ``globals``, which would write nothing.
    """
    selected = [changes for changes in nodes if selected_ids is None or changes.node.id in selected_ids]
    chosen_tasks = {changes.node.id: _choose_tasks(changes, tasks) for changes in selected}
    left_out = {
        changes.node.id: changes.condition.obstacle
        for changes in selected
        if changes.condition.obstacle and (chosen_tasks[changes.node.id] or changes.is_pending)
    }
    planned = {node_id: names for node_id, names in chosen_tasks.items() if names and node_id not in left_out}
    globals_step = {node_id: frozenset({GLOBALS_TASK}) for node_id, names in planned.items() if GLOBALS_TASK in names}
    steps = [DeploymentStep(globals_step)] if globals_step and not noop else []
    steps += _group_readers(selected, {node_id: names - {GLOBALS_TASK} for node_id, names in planned.items()})
    return DeploymentPlan(
        environment_id,
        keys={changes.node.id: changes.keys for changes in selected if changes.keys},
        steps=tuple(steps),
        left_out=left_out,
        postponed=tuple(
            NodeTask(changes.node.id, task)
            for changes in nodes
            for task in sorted(changes.tasks - chosen_tasks.get(changes.node.id, frozenset()))
        ),
        warnings=(
            *group_by_line((changes.node.id, warning) for changes in selected for warning in changes.warnings),
            *(_warn_about_globals(globals_step) if noop else _warn_about_split_secrets(nodes, planned)),
        ),
        is_noop=noop,
        pending_ids=frozenset(changes.node.id for changes in selected if changes.is_pending).difference(left_out),
        has_pending_elsewhere=any(changes.is_pending for changes in nodes if changes.node.id not in chosen_tasks),
    )


def check_tasks(nodes: Sequence[NodeChanges], selected_ids: Collection[str] | None, tasks: Collection[str]) -> None:
    """Raise ``UnknownTaskError`` unless a changed key on a selected node needs each of the tasks."""
    selected = [changes for changes in nodes if selected_ids is None or changes.node.id in selected_ids]
    needed_tasks = sorted({task for changes in selected for task in changes.tasks})
    known_tasks = {task for changes in nodes for task in changes.known_tasks}
    hint = f"the tasks to run are {format_names(needed_tasks)}" if needed_tasks else "there is nothing to deploy"
    for task in tasks:
        if task not in known_tasks:
            suggestion = suggest_names(task, needed_tasks) or suggest_names(task, known_tasks)
            raise UnknownTaskError(f"no node has a task {task!r}", hint=f"{suggestion}{hint}")
        if task not in needed_tasks:
            raise UnknownTaskError(
                f"no changed key needs the task {task!r} on the selected nodes",
                hint=f"{suggest_names(task, needed_tasks)}{hint}",
            )


def _choose_tasks(changes: NodeChanges, tasks: Collection[str]) -> frozenset[str]:
    if not tasks:
        return changes.tasks
    # A reader that ran without `globals` would see the old derived values.
    needs_globals = any(GLOBALS_TASK in key.tasks and not key.tasks.isdisjoint(tasks) for key in changes.keys)
    return changes.tasks & {*tasks, GLOBALS_TASK} if needs_globals else changes.tasks.intersection(tasks)


def _group_readers(nodes: Sequence[NodeChanges], planned: Mapping[str, frozenset[str]]) -> list[DeploymentStep]:
    """Return the transactions that run exactly the planned tasks, controllers first.

    Fuel orders tasks across nodes only within a transaction, so nodes should share one. But every node runs all named
    tasks that it has, so they can share one only if that adds no task.
    """

    def get_order(changes: NodeChanges) -> tuple[object, ...]:
        node = changes.node
        is_primary, is_controller = "primary-controller" in node.roles, node.has_role("controller")
        return not is_primary, not is_controller, sorted(planned[node.id]), sorted(node.roles)

    groups: list[list[str]] = []
    named_tasks = unwanted_tasks = frozenset[str]()
    for changes in sorted((changes for changes in nodes if planned.get(changes.node.id)), key=get_order):
        tasks = planned[changes.node.id]
        named_tasks, unwanted_tasks = named_tasks | tasks, unwanted_tasks | (changes.known_tasks - tasks)
        if not groups or named_tasks & unwanted_tasks:
            groups.append([])
            named_tasks, unwanted_tasks = tasks, changes.known_tasks - tasks
        groups[-1].append(changes.node.id)
    ids_by_group = (sorted(group, key=natural_sort_key) for group in groups)
    return [DeploymentStep({node_id: planned[node_id] for node_id in node_ids}) for node_ids in ids_by_group]


def _warn_about_globals(node_ids: Collection[str]) -> Iterator[str]:
    if node_ids:
        yield (
            f"a noop run cannot run {GLOBALS_TASK}, so it misses the changes that follow from the values that"
            f" {GLOBALS_TASK} derives ({format_node_ids(list(node_ids))})"
        )


def _warn_about_split_secrets(nodes: Sequence[NodeChanges], planned: Mapping[str, frozenset[str]]) -> Iterator[str]:
    """Yield a warning for each secret that some readers get, while others that share it keep another value."""
    deployed_digests: dict[KeyPath, set[SecretDigests]] = defaultdict(set)
    unfinished: set[tuple[str, KeyPath]] = set()
    for changes in nodes:
        node_tasks = planned.get(changes.node.id, frozenset())
        for key in changes.keys:
            if key.key in changes.secrets and key.tasks & node_tasks:
                deployed_digests[key.key].add(changes.secrets[key.key])
            if key.tasks - node_tasks:
                unfinished.add((changes.node.id, key.key))
    for path, digests in deployed_digests.items():
        lagging_ids = [
            changes.node.id
            for changes in nodes
            if path in changes.secrets
            and _is_split(changes.secrets[path], digests, is_unfinished=(changes.node.id, path) in unfinished)
        ]
        if lagging_ids:
            yield (
                f"this splits the shared secret {format_key(path)}: readers on {format_node_ids(lagging_ids)} keep"
                " another value, so services may fail to log in to each other"
            )


def _is_split(secret: SecretDigests, deployed_secrets: Collection[SecretDigests], *, is_unfinished: bool) -> bool:
    """Return whether a node shares a secret with a node that is deployed, and ends up with another value."""
    return any(
        is_unfinished if secret.effective == other.effective else bool(secret.own) and secret.own == other.own
        for other in deployed_secrets
    )
