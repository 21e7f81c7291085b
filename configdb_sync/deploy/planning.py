"""Decide which nodes to deploy, in which batches, and with which tasks (U34, U37). This module does no I/O."""

from __future__ import annotations

import itertools
import math
import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import IntEnum, auto
from functools import cache, partial
from typing import NamedTuple

from configdb_sync.common.names import format_names, natural_sort_key
from configdb_sync.common.wording import format_node_ids, group_by_line
from configdb_sync.deploy import quick
from configdb_sync.deploy.clusters import CLUSTERS, CONTROL_PLANE, ClusterKind, list_clustered_roles, list_peers
from configdb_sync.deploy.hazards import HAZARDS, match_keys
from configdb_sync.errors import SettingsError
from configdb_sync.hiera.keys import KeyPath, format_key
from configdb_sync.inventory.nodes import Node
from configdb_sync.nailgun.model import MASTER_UID
from configdb_sync.overrides.derived_values import GLOBALS_TASK
from configdb_sync.overrides.option_values import OptionTexts, WantedOption
from configdb_sync.overrides.service_options import ServiceOption, is_file_option
from configdb_sync.readers.model import ReaderMap


class BatchSize(NamedTuple):
    """The size of the batches that follow the first nodes, as a number or as a percentage of the nodes."""

    number: int
    is_percentage: bool

    @classmethod
    def parse(cls, size: int | str) -> BatchSize:
        """Parse a size such as ``5`` or ``"20%"``. Raises ``SettingsError``."""
        match = re.fullmatch(r"([1-9][0-9]{0,8})(%?)", str(size))
        if match is None or (match[2] and int(match[1]) > 100):
            raise SettingsError(
                f"`batch` has the invalid value {size!r}", hint="give a number of nodes, or a percentage such as 20%"
            )
        return cls(int(match[1]), bool(match[2]))

    def resolve(self, node_count: int) -> int:
        """Return the number of nodes per batch, which is at least 1."""
        return max(1, math.ceil(node_count * self.number / 100)) if self.is_percentage else self.number


@dataclass(frozen=True)
class PlanOptions:
    """How to deploy. See ``Environment.plan_rollout``."""

    batch_size: BatchSize
    is_quick: bool = False
    extra_tasks: tuple[str, ...] = ()
    is_noop: bool = False
    together: frozenset[ClusterKind] = frozenset()
    is_redeployment: bool = False

    @property
    def allows_direct(self) -> bool:
        """Whether a node may run no task at all. It is false if the operator has asked for tasks."""
        return not (self.is_redeployment or self.is_noop or self.extra_tasks)


@dataclass(frozen=True)
class ChangedKey:
    """A key whose override was set, changed or removed on a node since its last deployment.

    Attributes:
        key: The key, with secrets masked.
        path, digest: The key and its override, as in ``KeyDeployment``.
        readers: The tasks that may read it, or None without manifests. They only explain a complete rollout.
        is_removed: Its override was removed or has expired.
        is_pending: The change has not been synced yet.
        options: The service options under the key.
        dropped_options: The service options to take out of the services' files.
    """

    key: KeyPath
    path: KeyPath = field(repr=False)
    digest: str = field(repr=False)
    readers: tuple[str, ...] | None = None
    is_removed: bool = False
    is_pending: bool = False
    options: frozenset[ServiceOption] = frozenset()
    dropped_options: frozenset[ServiceOption] = frozenset()

    @property
    def effect(self) -> tuple[object, ...]:
        """What deploying the key does. It is the same before and after the sync, unless that finds something new."""
        return self.path, self.digest, self.dropped_options

    @property
    def option_types(self) -> frozenset[str]:
        """The resource types of the options in configuration files that change with the key."""
        return frozenset(
            option.resource_type for option in self.options | self.dropped_options if is_file_option(option)
        )


class SecretDigests(NamedTuple):
    """The digests of a secret on one node: of Fuel's values, and of the values with the overrides."""

    own: frozenset[str]
    effective: frozenset[str]


class NodeCondition(NamedTuple):
    """A node's status in Fuel and in the journal.

    Attributes:
        obstacle: Why no task may run on it, if there is a reason.
        has_failed: Its last deployment failed, or has left something down.
        down: The health items that a rollout has left down.
    """

    obstacle: str | None = None
    has_failed: bool = False
    is_online: bool = True
    down: frozenset[str] = frozenset()


@dataclass(frozen=True)
class NodeChanges:
    """Everything about one node that a plan depends on.

    Attributes:
        secrets: The secrets that have changed on any node, and that a task of this node may read.
        is_pending: A sync may change an overridden key, even if ``keys`` is empty.
        warnings: Why some of its overrides have no effect.
        changed_names: The single keys and options that change, with secrets masked. A rule on a mapping has several.
        wanted_options: What the overrides want in the services' files, for the options under ``keys``.
        reverted_options: What Fuel's own ``configuration`` has for those that are no longer overridden.
        direct_obstacle: Why writing those options would not replace Fuel's tasks. See ``direct``.
        data_obstacle: Why those tasks may not write them either.
    """

    node: Node
    keys: tuple[ChangedKey, ...]
    secrets: Mapping[KeyPath, SecretDigests] = field(default_factory=dict, repr=False)
    condition: NodeCondition = field(default_factory=NodeCondition)
    is_pending: bool = False
    warnings: tuple[str, ...] = ()
    changed_names: tuple[str, ...] = ()
    wanted_options: Mapping[ServiceOption, WantedOption] = field(default_factory=dict, repr=False)
    reverted_options: Mapping[ServiceOption, OptionTexts] = field(default_factory=dict, repr=False)
    direct_obstacle: str | None = None
    data_obstacle: str | None = None

    @property
    def file_options(self) -> dict[ServiceOption, OptionTexts]:
        """The lines that the services' files must have once the node is deployed."""
        return {**self.reverted_options, **{option: wanted.texts for option, wanted in self.wanted_options.items()}}

    @property
    def paths(self) -> tuple[KeyPath, ...]:
        """The changed keys, unmasked."""
        return tuple(key.path for key in self.keys)

    @property
    def dropped_types(self) -> frozenset[str]:
        """The resource types of the options to remove."""
        return frozenset(
            option.resource_type for key in self.keys for option in filter(is_file_option, key.dropped_options)
        )


@dataclass(frozen=True)
class Batch:
    """The nodes that are deployed at once.

    Attributes:
        keys: The changed keys by node ID.
        tasks: The tasks of a quick batch by node ID, or ``master``, apart from the plugin's own. None means all.
        is_control_plane: The nodes are controllers, or have one of their tags.
        is_direct: It runs no task. Its options are written to the services' files directly (U38).
    """

    keys: Mapping[str, tuple[ChangedKey, ...]]
    tasks: Mapping[str, frozenset[str]] | None = None
    is_control_plane: bool = False
    is_direct: bool = False

    def select(self, node_ids: Collection[str]) -> Batch:
        """Return the batch with only those of its nodes that are in ``node_ids``."""
        return replace(self, keys={node_id: self.keys[node_id] for node_id in self.node_ids if node_id in node_ids})

    @property
    def options(self) -> dict[str, set[ServiceOption]]:
        """The service options under the keys, by node ID."""
        return {node_id: {option for key in keys for option in key.options} for node_id, keys in self.keys.items()}

    @property
    def node_ids(self) -> list[str]:
        """The nodes, in natural order."""
        return sorted(self.keys, key=natural_sort_key)

    @property
    def is_quick(self) -> bool:
        """Whether it runs only some of the tasks."""
        return self.tasks is not None


@dataclass(frozen=True)
class RolloutPlan:
    """What ``deploy`` would do.

    Attributes:
        batches: In order. A sync of its nodes precedes each.
        complete_reasons: By node ID, why a node runs all tasks although a quick rollout was requested.
        left_out: The selected nodes that need a deployment or a sync but cannot get it, each with the reason.
        postponed_ids: The nodes that need a deployment, but were not selected.
        pending_ids: The selected nodes that need a sync, even if there are no batches, except those that are left out.
        is_deployed_known: False without Nailgun. The plan may then list nodes that Fuel has deployed.
        members: The clustered roles of all nodes that have one, by node ID. See ``clusters``.
        together_reasons: By node ID, why a member of a cluster shares its batch with others.
        errors: Why the plan must not be carried out.
        task_reasons: By node ID, why a node on which an option is set runs Fuel's tasks.
        listed_options: The options that get several values, each with one of its nodes.
    """

    environment: int
    batches: tuple[Batch, ...] = ()
    complete_reasons: Mapping[str, str] = field(default_factory=dict)
    left_out: Mapping[str, str] = field(default_factory=dict)
    postponed_ids: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    is_noop: bool = False
    pending_ids: frozenset[str] = frozenset()
    is_deployed_known: bool = True
    members: Mapping[str, frozenset[str]] = field(default_factory=dict)
    together_reasons: Mapping[str, str] = field(default_factory=dict)
    errors: tuple[str, ...] = ()
    task_reasons: Mapping[str, str] = field(default_factory=dict)
    listed_options: Mapping[ServiceOption, str] = field(default_factory=dict)

    @property
    def runs_tasks(self) -> bool:
        """Whether any batch is a transaction in Fuel."""
        return not all(batch.is_direct for batch in self.batches)

    @property
    def keys(self) -> dict[str, tuple[ChangedKey, ...]]:
        """The changed keys of the nodes in the batches, by node ID in natural order."""
        keys = {node_id: node_keys for batch in self.batches for node_id, node_keys in batch.keys.items()}
        return {node_id: keys[node_id] for node_id in sorted(keys, key=natural_sort_key)}

    def exceeds(self, confirmed: RolloutPlan) -> bool:
        """Return whether this plan has a change, a task or a warning that a confirmed one lacks."""
        return not (self._list_effects() <= confirmed._list_effects() and set(self.warnings) <= set(confirmed.warnings))

    def _list_effects(self) -> set[tuple[str, object]]:
        effects: set[tuple[str, object]] = {(node_id, None) for node_id in self.complete_reasons}
        effects.update((node_id, batch.is_direct) for batch in self.batches for node_id in batch.keys)
        effects.update((node_id, key.effect) for node_id, keys in self.keys.items() for key in keys)
        task_lists = (item for batch in self.batches for item in (batch.tasks or {}).items())
        return effects.union((node_id, task) for node_id, tasks in task_lists for task in tasks)


class _Method(IntEnum):
    """How a node is deployed. Outside the clusters, the batches have this order."""

    COMPLETE = auto()
    QUICK = auto()
    DIRECT = auto()


class _Group(NamedTuple):
    """Members of a cluster that share a batch. Several need a ``reason``, and ``error`` says why it is too risky."""

    nodes: list[NodeChanges]
    reason: str = ""
    error: str = ""


def build_plan(
    environment_id: int,
    nodes: Sequence[NodeChanges],
    selected_ids: Collection[str] | None,
    options: PlanOptions,
    reader_map: ReaderMap | None,
) -> RolloutPlan:
    """Plan the rollout of the changed keys. Raises ``UnknownTaskError``.

    The members of clusters go first, one at a time. One other node follows alone, and then the rest in batches. With
    the controllers 1 to 3, the computes 4 to 8 and a batch size of 2, that is: 1; 2; 3; 4; 5 and 6; 7 and 8.

    Args:
        nodes: All nodes of the environment.
        selected_ids: The nodes to deploy, or None for all.
        reader_map: Required for a quick rollout.
    """
    # A node on which a rollout has left something down is due even without a changed key, so that Fuel starts it.
    due_ids = {changes.node.id for changes in nodes if changes.keys or (changes.condition.down and not options.is_noop)}
    selected = [changes for changes in nodes if selected_ids is None or changes.node.id in selected_ids]
    left_out = {
        changes.node.id: changes.condition.obstacle
        for changes in selected
        if changes.condition.obstacle and (changes.node.id in due_ids or changes.is_pending)
    }
    planned = [changes for changes in selected if changes.node.id in due_ids and changes.node.id not in left_out]
    postponed_ids = due_ids - {changes.node.id for changes in selected}

    groups, others = _group_members(planned, options)
    direct_ids, task_reasons = _choose_direct_nodes(planned, groups, options)
    methods = {changes.node.id: _Method.COMPLETE for changes in planned}
    complete_reasons = {}
    if options.is_quick and reader_map:
        planned_roles = {role for changes in planned for role in changes.node.roles}
        quick.check_tasks(reader_map, options.extra_tasks, planned_roles if planned else None)
        with_tasks = [changes for changes in planned if changes.node.id not in direct_ids]
        complete_reasons = _find_complete_reasons(with_tasks, groups, reader_map)
        methods |= dict.fromkeys(methods.keys() - complete_reasons.keys(), _Method.QUICK)
    methods |= dict.fromkeys(direct_ids, _Method.DIRECT)
    node_lists = [group.nodes for group in groups]
    node_lists += _split_into_batches(others, options.batch_size, methods)
    batches = tuple(_build_batch(group, methods[group[0].node.id], reader_map, options) for group in node_lists)

    members = {changes.node.id: roles for changes in nodes if (roles := list_clustered_roles(changes.node))}
    warnings = group_by_line((changes.node.id, warning) for changes in selected for warning in changes.warnings)
    warnings += _warn_about_outages(nodes)
    if not options.is_noop:
        warnings += _warn_about_split_secrets(nodes, batches)
        warnings += _warn_about_clusters(nodes, batches, members)
        warnings += _warn_about_hazards(planned)
    elif batches:
        warnings.append(f"in a noop run {GLOBALS_TASK} writes nothing, so changes to the values it derives are missed")
    return RolloutPlan(
        environment_id,
        batches=batches,
        complete_reasons=complete_reasons,
        left_out=left_out,
        postponed_ids=tuple(sorted(postponed_ids, key=natural_sort_key)),
        warnings=tuple(warnings),
        is_noop=options.is_noop,
        pending_ids=frozenset(changes.node.id for changes in selected if changes.is_pending).difference(left_out),
        members=members,
        together_reasons={changes.node.id: group.reason for group in groups if group.reason for changes in group.nodes},
        errors=tuple(group.error for group in groups if group.error),
        task_reasons=task_reasons,
        listed_options={
            option: changes.node.id
            for changes in planned
            for option, wanted in changes.wanted_options.items()
            if len(wanted.texts) > 1
        },
    )


def _choose_direct_nodes(
    nodes: Sequence[NodeChanges], groups: Sequence[_Group], options: PlanOptions
) -> tuple[set[str], dict[str, str]]:
    """Return the nodes that need no task, and why each of the other nodes with an option to set does."""
    candidates = [changes for changes in nodes if changes.wanted_options and options.allows_direct]
    reasons = {}
    for changes in candidates:
        if changes.condition.has_failed:
            reasons[changes.node.id] = "the last deployment failed"
        elif changes.direct_obstacle:
            reasons[changes.node.id] = changes.direct_obstacle
    direct_ids = {changes.node.id for changes in candidates} - reasons.keys()
    for group in groups:
        node_ids = {changes.node.id for changes in group.nodes}
        if not node_ids <= direct_ids:
            reasons |= dict.fromkeys(sorted(node_ids & direct_ids), "another node of its batch runs tasks")
    return direct_ids - reasons.keys(), reasons


def _group_members(nodes: Sequence[NodeChanges], options: PlanOptions) -> tuple[list[_Group], list[NodeChanges]]:
    """Return the batches of the clusters' members in order, and the other nodes. A node goes with its first cluster."""
    groups: list[_Group] = []
    remaining = list(nodes)
    # A noop run can break nothing, so it need not be slow.
    for cluster in [CONTROL_PLANE] if options.is_noop else CLUSTERS:
        members = _sort_members([changes for changes in remaining if cluster.includes(changes.node)])
        remaining = [changes for changes in remaining if not cluster.includes(changes.node)]
        joint_group = _find_joint_group(cluster, members, options)
        if len(joint_group.nodes) > 1:
            groups.append(joint_group)
            members = [changes for changes in members if changes not in joint_group.nodes]
        groups += [_Group([changes]) for changes in members]
    return groups, remaining


def _sort_members(members: Sequence[NodeChanges]) -> list[NodeChanges]:
    """Put a broken member first, so that no second one is at risk. Next is the primary, which creates the accounts."""

    def rank(changes: NodeChanges) -> tuple[object, ...]:
        condition = changes.condition
        is_primary = any(role.startswith("primary-") for role in changes.node.roles)
        return not condition.down, not condition.has_failed, not is_primary, natural_sort_key(changes.node.id)

    return sorted(members, key=rank)


def _find_joint_group(cluster: ClusterKind, members: list[NodeChanges], options: PlanOptions) -> _Group:
    """Return the members that cannot or need not go one at a time. There may be none."""
    if options.is_noop:
        return _Group(members)
    if cluster in options.together:
        return _Group(members, "you have asked for it")
    sharing = [changes for changes in members if match_keys(changes.changed_names, cluster.shared_keys)]
    names = sorted({name for changes in sharing for name in changes.changed_names})
    shared_names = match_keys(names, cluster.shared_keys)
    reason = f"{format_names(shared_names)} must be the same on all members"
    # A deployment applies all of a node's changes, so the others would lose their protection.
    if other_names := [name for name in names if name not in shared_names]:
        error = (
            f"{reason}, so {format_names(other_names)} would reach them all at once too, unchecked. Set and deploy the"
            f" two kinds one after the other, as separate rules, or accept that with"
            f" `configdb-sync deploy --together {cluster.name}`"
        )
        return _Group(sharing, reason, error)
    return _Group(sharing, reason)


def _find_complete_reasons(
    nodes: Sequence[NodeChanges], groups: Sequence[_Group], reader_map: ReaderMap
) -> dict[str, str]:
    find_doubt = cache(partial(quick.find_doubt, reader_map))
    reasons = {}
    for changes in nodes:
        if changes.condition.has_failed:
            # Any task that succeeds would make the node `ready`, although Fuel never finished deploying it.
            reasons[changes.node.id] = "the last deployment failed"
        elif doubt := find_doubt(changes.paths, changes.node.roles):
            reasons[changes.node.id] = doubt
    for group in groups:
        node_ids = [changes.node.id for changes in group.nodes]
        if any(node_id in reasons for node_id in node_ids):
            reasons = dict.fromkeys(node_ids, "another node of its batch runs all tasks") | reasons
    return reasons


def _split_into_batches(
    nodes: Sequence[NodeChanges], size: BatchSize, methods: Mapping[str, _Method]
) -> Iterator[list[NodeChanges]]:
    """Yield one node, and then the rest. The nodes of a batch have the same method."""
    # A node that has failed goes first, so that a second attempt puts no other node at risk.
    ordered = sorted(
        nodes,
        key=lambda changes: (
            not changes.condition.has_failed,
            methods[changes.node.id],
            natural_sort_key(changes.node.id),
        ),
    )
    if ordered:
        yield ordered[:1]
    count = size.resolve(len(ordered))
    for _, same_kind in itertools.groupby(ordered[1:], key=lambda changes: methods[changes.node.id]):
        group = list(same_kind)
        yield from (group[start : start + count] for start in range(0, len(group), count))


def _build_batch(
    nodes: Sequence[NodeChanges], method: _Method, reader_map: ReaderMap | None, options: PlanOptions
) -> Batch:
    tasks = None
    if reader_map and method is _Method.QUICK:
        tasks = _choose_quick_tasks(nodes, reader_map, options)
    keys = {changes.node.id: changes.keys for changes in nodes}
    return Batch(keys, tasks, CONTROL_PLANE.includes(nodes[0].node), is_direct=method is _Method.DIRECT)


def _choose_quick_tasks(
    nodes: Sequence[NodeChanges], reader_map: ReaderMap, options: PlanOptions
) -> dict[str, frozenset[str]]:
    """Return the tasks of a batch by node ID. A node runs every named task that it has, and needs its companions."""
    role_lists = {changes.node.roles for changes in nodes}
    needs = {(changes.paths, changes.dropped_types, changes.node.roles) for changes in nodes}
    named = frozenset(options.extra_tasks).union(*(quick.choose_tasks(reader_map, *need) for need in needs))
    while True:
        tasks_by_roles = {roles: quick.add_companions(reader_map, named, roles) for roles in role_lists}
        if all(tasks <= named for tasks in tasks_by_roles.values()):
            break
        named = named.union(*tasks_by_roles.values())
    master_tasks = frozenset(reader_map.master_tasks) - quick.PLUGIN_TASKS
    # Some of the nodes' tasks also name the master. Only its exact name selects it, not a pattern.
    master_tasks |= {task.id for task in reader_map.tasks if task.id in named and MASTER_UID in task.roles}
    return {changes.node.id: tasks_by_roles[changes.node.roles] for changes in nodes} | {MASTER_UID: master_tasks}


def describe_outage(items: Collection[str]) -> str:
    """Return the sentence with which plans and findings name the health items that are down on a node."""
    return f"down since a rollout: {format_names(sorted(items))}"


def _warn_about_outages(nodes: Sequence[NodeChanges]) -> list[str]:
    broken = [changes for changes in nodes if changes.condition.down]
    return group_by_line((changes.node.id, describe_outage(changes.condition.down)) for changes in broken)


def _warn_about_clusters(
    nodes: Sequence[NodeChanges], batches: Sequence[Batch], members: Mapping[str, frozenset[str]]
) -> Iterator[str]:
    """Yield a warning for each batch for which no other node can stand in, and for the peers that are offline."""
    offline_ids = {changes.node.id for changes in nodes if not changes.condition.is_online}
    online_counts = Counter(role for node_id in members.keys() - offline_ids for role in members[node_id])
    for batch in batches:
        batch_counts = Counter(role for node_id in batch.keys for role in members.get(node_id, ()))
        # Half of the members are enough, because Fuel requires no quorum of a cluster of two.
        if roles := sorted(role for role, count in batch_counts.items() if online_counts[role] - count < count):
            yield (
                f"expect an interruption during the deployment of {format_node_ids(batch.node_ids)}: too few other"
                f" nodes can serve as {format_names(roles)}"
            )
    peer_ids = list_peers({node_id for batch in batches for node_id in batch.keys}, members)
    if offline_peer_ids := [peer_id for peer_id in peer_ids if peer_id in offline_ids]:
        yield (
            f"a member of the same cluster is offline ({format_node_ids(offline_peer_ids)}), so deploying another may"
            " cost the quorum or the last replica. Except for a repair, that needs --allow-degraded"
        )


def _warn_about_hazards(nodes: Sequence[NodeChanges]) -> Iterator[str]:
    for hazard in HAZARDS:
        names_by_node = {
            changes.node.id: match_keys(changes.changed_names, hazard.keys)
            for changes in nodes
            if any(map(changes.node.has_role, hazard.roles))
        }
        if node_ids := [node_id for node_id, names in names_by_node.items() if names]:
            names = sorted({name for node_id in node_ids for name in names_by_node[node_id]})
            yield f"deploying {format_names(names)} on {format_node_ids(node_ids)} {hazard.consequence}"


def _warn_about_split_secrets(nodes: Sequence[NodeChanges], batches: Sequence[Batch]) -> Iterator[str]:
    """Yield a warning for each secret that the nodes that share it do not all get at the same time."""
    batch_numbers = {node_id: number for number, batch in enumerate(batches) for node_id in batch.keys}
    deployed: dict[KeyPath, dict[str, SecretDigests]] = defaultdict(dict)
    unfinished: set[tuple[str, KeyPath]] = set()
    for changes in nodes:
        for key in changes.keys:
            if changes.node.id not in batch_numbers:
                unfinished.add((changes.node.id, key.key))
            elif key.key in changes.secrets:
                deployed[key.key][changes.node.id] = changes.secrets[key.key]
    for path, digests_by_node in deployed.items():
        digests = set(digests_by_node.values())
        lagging_ids = [
            changes.node.id
            for changes in nodes
            if path in changes.secrets
            and _is_split(changes.secrets[path], digests, is_unfinished=(changes.node.id, path) in unfinished)
        ]
        if lagging_ids:
            yield (
                f"this splits the shared secret {format_key(path)}: it keeps another value on"
                f" {format_node_ids(lagging_ids)}, so services may fail to log in to each other"
            )
        elif len({batch_numbers[node_id] for node_id in digests_by_node}) > 1:
            yield (
                f"the shared secret {format_key(path)} differs between the nodes until the last batch has run, so"
                " services may fail to log in to each other meanwhile"
            )


def _is_split(secret: SecretDigests, deployed_secrets: Collection[SecretDigests], *, is_unfinished: bool) -> bool:
    """Return whether a node shares a secret with a node that is deployed, and ends up with another value."""
    return any(
        is_unfinished if secret.effective == other.effective else bool(secret.own) and secret.own == other.own
        for other in deployed_secrets
    )
