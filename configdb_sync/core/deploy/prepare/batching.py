"""Decide which nodes to deploy, and divide them into batches. This module performs no I/O."""

import itertools
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.common.wording import format_names
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.deploy.clusters import CLUSTERS, CONTROL_PLANE, ClusterKind, list_clustered_roles
from configdb_sync.core.deploy.plan import Batch, BatchSize, ChangedKey, NodeChanges, PlanOptions, RolloutPlan
from configdb_sync.core.deploy.prepare.direct_or_tasks import find_direct_obstacle
from configdb_sync.core.deploy.prepare.service_starts import iter_started_daemons
from configdb_sync.core.deploy.prepare.traffic_hazards import match_keys
from configdb_sync.core.deploy.prepare.warnings import list_interruptions, list_warnings
from configdb_sync.core.overrides.options.service_options import ServiceOption


@dataclass
class _Scope:
    """The nodes that the operator ``selected``, and the subset that is ``planned`` for deployment."""

    selected: list[NodeChanges] = field(default_factory=list)
    planned: list[NodeChanges] = field(default_factory=list)
    left_out: dict[str, str] = field(default_factory=dict)
    postponed_ids: list[str] = field(default_factory=list)


class _Group(NamedTuple):
    """Cluster members that share a batch.

    ``reason`` explains why several members are deployed together. ``error`` is set if doing so is too risky.
    """

    nodes: list[NodeChanges]
    reason: str = ""
    error: str = ""


class _CanaryTest(NamedTuple):
    """A change that a canary node can test for other nodes with the same roles.

    A ``digest`` of None matches any value of the key.
    """

    roles: frozenset[str]
    path: KeyPath
    digest: str | None


def build_plan(
    environment_id: int,
    nodes: Sequence[NodeChanges],
    selected_ids: Collection[str] | None,
    options: PlanOptions,
) -> RolloutPlan:
    """Plan the rollout of the changed keys.

    Members of a service cluster, such as the controllers, are deployed first, one at a time. Next, each canary node is
    deployed alone, to test the change before other nodes receive it. The remaining nodes follow in batches. For
    example, controllers 1 to 3, compute nodes 4 to 8 and a batch size of 2 produce the batches [1], [2], [3], [4], [5,
    6] and [7, 8].

    Every node that needs a deployment appears in exactly one place: a batch, ``left_out`` or ``postponed_ids``. In the
    example, if node 6 is offline and node 8 is not selected, the last batch is [5, 7].

    Nodes that run Fuel tasks never share a batch with nodes that only need service options written. For example,
    suppose that only a service option changes on node 7, while the Hiera key ``debug`` changes on the other nodes. Node
    7 then forms a separate, final batch.

    Args:
        nodes: All nodes of the environment.
        selected_ids: The nodes to deploy, or None for all.
    """
    scope = _find_scope(nodes, selected_ids, options)
    groups, others = _group_members(scope.planned, options)
    direct_ids, task_reasons = _choose_direct_nodes(scope.planned, groups, options)
    node_lists = [group.nodes for group in groups]
    node_lists += _split_into_batches(others, options.batch_size, direct_ids)
    batches = tuple(_build_batch(node_list, direct_ids) for node_list in node_lists)

    # Include cluster members outside the plan, because they must keep serving during the rollout.
    members = {changes.node.id: roles for changes in nodes if (roles := list_clustered_roles(changes.node))}
    pending_ids = frozenset(changes.node.id for changes in scope.selected if changes.is_pending)
    errors = [group.error for group in groups if group.error]
    if not options.is_noop:
        errors += _refuse_after_lost_nodes(scope)
    plan = RolloutPlan(
        environment_id,
        batches=batches,
        task_reasons=task_reasons,
        left_out=scope.left_out,
        postponed_ids=tuple(sorted(scope.postponed_ids, key=natural_sort_key)),
        is_noop=options.is_noop,
        pending_ids=pending_ids.difference(scope.left_out),
        members=members,
        together_reasons={changes.node.id: group.reason for group in groups if group.reason for changes in group.nodes},
        errors=tuple(errors),
        listed_options=dict(_iter_listed_options(scope.planned)),
        failures=tuple(dict.fromkeys(failure for changes in scope.selected for failure in changes.failures)),
        is_retry=options.is_retry,
        restarts={changes.node.id: changes.restarts for changes in scope.planned if changes.restarts is not None},
        starts={changes.node.id: frozenset(iter_started_daemons(changes)) for changes in scope.planned},
        values={changes.node.id: changes.values for changes in scope.planned},
        repair_ids=frozenset() if options.is_noop else _find_repair_ids(scope.planned, selected_ids),
    )
    warnings = list_warnings(plan, nodes, scope.selected)
    return replace(plan, interruptions=tuple(list_interruptions(plan, nodes)), warnings=tuple(warnings))


def _find_scope(nodes: Sequence[NodeChanges], selected_ids: Collection[str] | None, options: PlanOptions) -> _Scope:
    """Classify the nodes by whether they need a deployment, are selected, and can be deployed."""
    scope = _Scope()
    for changes in nodes:
        node_id, condition = changes.node.id, changes.condition
        # If an earlier rollout left a service down, deploy the node even without changes, so that Fuel starts it.
        is_due = bool(changes.keys) or (bool(condition.down) and not options.is_noop)
        if selected_ids is not None and node_id not in selected_ids:
            if is_due:
                scope.postponed_ids.append(node_id)
            continue
        scope.selected.append(changes)
        if condition.obstacle and (is_due or changes.is_pending):
            scope.left_out[node_id] = condition.obstacle
        elif is_due:
            scope.planned.append(changes)
    return scope


def _refuse_after_lost_nodes(scope: _Scope) -> Iterator[str]:
    """Yield an error for each node that went offline before its check ended, if its change would reach more nodes.

    The change itself may have cut the node off, and would then do the same to one more node in each rollout.
    """
    planned_effects = {key.effect for changes in scope.planned for key in changes.keys}
    for changes in scope.selected:
        is_lost = changes.condition.down and not changes.condition.is_online
        if is_lost and any(key.effect in planned_effects and not key.is_pending for key in changes.keys):
            yield (
                f"node {changes.node.id} has received this change, but went offline before it passed its checks. Deploy"
                " again when the node is online, or use --node to select only the other nodes"
            )


def _find_repair_ids(nodes: Sequence[NodeChanges], selected_ids: Collection[str] | None) -> frozenset[str]:
    failed_ids = frozenset(changes.node.id for changes in nodes if changes.condition.has_failed)
    return frozenset(changes.node.id for changes in nodes) if failed_ids and selected_ids is not None else failed_ids


def _iter_listed_options(nodes: Sequence[NodeChanges]) -> Iterator[tuple[ServiceOption, str]]:
    for changes in nodes:
        for option, desired in changes.desired_options.items():
            if len(desired.texts) > 1:
                yield option, changes.node.id


def _has_options(changes: NodeChanges) -> bool:
    return bool(changes.desired_options) or any(key.known_options & key.released_options for key in changes.keys)


def _choose_direct_nodes(
    nodes: Sequence[NodeChanges], groups: Sequence[_Group], options: PlanOptions
) -> tuple[set[str], dict[str, str]]:
    """Choose the nodes whose service options can be written without Fuel tasks.

    Returns their IDs, and a mapping that explains why each other node with changed options needs the tasks.
    """
    candidates = [changes for changes in nodes if _has_options(changes) and options.allows_direct]
    reasons = {}
    for changes in candidates:
        if changes.condition.has_failed:
            reasons[changes.node.id] = "the last deployment failed, so Fuel's tasks must repair the node"
        elif obstacle := find_direct_obstacle(changes):
            reasons[changes.node.id] = obstacle
    direct_ids = {changes.node.id for changes in candidates} - reasons.keys()
    for group in groups:
        node_ids = {changes.node.id for changes in group.nodes}
        if not node_ids <= direct_ids:
            reasons |= dict.fromkeys(sorted(node_ids & direct_ids), "another node in the batch needs Fuel's tasks")
    return direct_ids - reasons.keys(), reasons


def _group_members(nodes: Sequence[NodeChanges], options: PlanOptions) -> tuple[list[_Group], list[NodeChanges]]:
    """Return the ordered batches of cluster members, and the nodes that do not belong to a cluster.

    A node that belongs to several clusters is deployed with the first of them.
    """
    groups: list[_Group] = []
    remaining = list(nodes)
    # A noop run cannot break anything, so cluster members do not have to run one at a time.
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
    """Sort cluster members into deployment order.

    Broken members come first, so that no healthy member is put at risk. The primary member comes next, because its
    tasks create the accounts.
    """

    def rank(changes: NodeChanges) -> tuple[object, ...]:
        condition = changes.condition
        is_primary = any(role.startswith("primary-") for role in changes.node.roles)
        # Writing options does not create accounts, so a node that would reveal a bad value may precede the primary.
        idle_count = 0 if find_direct_obstacle(changes) else len(changes.idle_agents)
        urgency = not condition.down, not condition.has_failed, not changes.is_started
        return *urgency, len(changes.unused_options), idle_count, not is_primary, natural_sort_key(changes.node.id)

    return sorted(members, key=rank)


def _find_joint_group(cluster: ClusterKind, members: list[NodeChanges], options: PlanOptions) -> _Group:
    """Return the cluster members to deploy together in one batch. The group may be empty."""
    if options.is_noop:
        return _Group(members)
    if cluster in options.together:
        return _Group(members, "you specified --together")
    sharing = [changes for changes in members if match_keys(changes.changed_names, cluster.shared_keys)]
    names = sorted({name for changes in sharing for name in changes.changed_names})
    shared_names = match_keys(names, cluster.shared_keys)
    reason = f"{format_names(shared_names)} must be the same on all members"
    # A deployment applies all of a node's changes, so unrelated changes would also reach all members simultaneously.
    if other_names := [name for name in names if name not in shared_names]:
        error = (
            f"{reason}, so the cluster is deployed in one batch. That batch would also change"
            f" {format_names(other_names)}, without a test on one node first. Set and deploy"
            f" {format_names(shared_names)} separately from the other keys, or accept the risk with"
            f" `configdb-sync deploy --together {cluster.name}`"
        )
        return _Group(sharing, reason, error)
    return _Group(sharing, reason)


def _split_into_batches(
    nodes: Sequence[NodeChanges], size: BatchSize, direct_ids: Collection[str]
) -> Iterator[list[NodeChanges]]:
    """Yield one batch per canary node, and then batches of the remaining nodes. Option-only batches come last."""
    # Failed and unfinished nodes come first, so that a second attempt does not put other nodes at risk. A node whose
    # service is stopped cannot test a value, so it comes after the nodes that can.
    ordered = sorted(
        nodes,
        key=lambda changes: (
            not changes.condition.has_failed,
            changes.node.id in direct_ids,
            not changes.is_started,
            len(changes.unused_options),
            natural_sort_key(changes.node.id),
        ),
    )
    canaries = _choose_canaries(ordered)
    yield from ([canary] for canary in canaries)
    canary_ids = {canary.node.id for canary in canaries}
    others = [changes for changes in ordered if changes.node.id not in canary_ids]
    count = size.resolve(len(ordered))
    for _, same_kind in itertools.groupby(others, key=lambda changes: changes.node.id in direct_ids):
        yield from map(list, itertools.batched(same_kind, count, strict=False))


def _choose_canaries(nodes: Sequence[NodeChanges]) -> list[NodeChanges]:
    """Choose the canary nodes, so that each change shared by several nodes is first tested on a single node.

    The first node is always a canary. A later node is a canary if it can test a shared change that no earlier canary
    has tested. For example, if nodes 4 to 8 all receive the same ``nova.conf`` option:

    ====  =======  ================  ===========================================
    node  role     ``nova-compute``  canary
    ====  =======  ================  ===========================================
    4     compute  stopped           no, it cannot test the option and goes last
    5     compute  running           yes
    6     compute  running           no, node 5 has tested the option
    7, 8  cinder   not installed     only node 7, as the first with this role
    ====  =======  ================  ===========================================
    """
    node_counts = Counter(test for changes in nodes for test in _list_canary_tests(changes, changes.keys))
    untested = {test for test, count in node_counts.items() if count > 1}
    canaries: list[NodeChanges] = []
    for changes in nodes:
        tests = _list_canary_tests(changes, _list_checked_keys(changes))
        if not canaries or tests & untested:
            canaries.append(changes)
            untested -= tests
    return canaries


def _list_canary_tests(changes: NodeChanges, keys: Iterable[ChangedKey]) -> set[_CanaryTest]:
    """Return the canary tests that are covered by deploying these keys on a node.

    Each key produces one test for its specific value and one for any value. The second test ensures a canary even if
    every node has a different value, because the values may all contain the same mistake.
    """
    roles = frozenset(changes.node.roles)
    return {_CanaryTest(roles, key.path, digest) for key in keys for digest in (key.digest, None)}


def _list_checked_keys(changes: NodeChanges) -> Iterable[ChangedKey]:
    """Return the keys for which the node's health check could detect a bad value.

    The check covers only the services that were running before the batch, or that an earlier rollout left down.
    """
    if changes.condition.down:
        return changes.keys
    return [key for key in changes.keys if _has_running_daemons(key, changes)]


def _has_running_daemons(key: ChangedKey, changes: NodeChanges) -> bool:
    """Return whether every file that the key changes has a running daemon that uses one of the changed options."""
    used_types = {option.resource_type for option in key.known_options - changes.unused_options}
    return all(option.resource_type in used_types for option in key.known_options)


def _build_batch(nodes: Sequence[NodeChanges], direct_ids: Collection[str]) -> Batch:
    first = nodes[0].node
    keys = {changes.node.id: changes.keys for changes in nodes}
    return Batch(keys, is_control_plane=CONTROL_PLANE.includes(first), is_direct=first.id in direct_ids)
