"""Decide which nodes to deploy, and in which batches (U34, U37). This module does no I/O."""

from __future__ import annotations

import itertools
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from configdb_sync.basics.common.names import format_names, natural_sort_key
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.deploy.clusters import CLUSTERS, CONTROL_PLANE, ClusterKind, list_clustered_roles
from configdb_sync.core.deploy.plan import Batch, BatchSize, ChangedKey, NodeChanges, PlanOptions, RolloutPlan
from configdb_sync.core.deploy.prepare.traffic_hazards import match_keys
from configdb_sync.core.deploy.prepare.warnings import list_interruptions, list_warnings
from configdb_sync.core.overrides.service_options import ServiceOption


@dataclass
class _Scope:
    """The nodes that the operator has ``selected``, and those of them that are ``planned``. See ``RolloutPlan``."""

    selected: list[NodeChanges] = field(default_factory=list)
    planned: list[NodeChanges] = field(default_factory=list)
    left_out: dict[str, str] = field(default_factory=dict)
    postponed_ids: list[str] = field(default_factory=list)


class _Group(NamedTuple):
    """Members of a cluster that share a batch. Several need a ``reason``, and ``error`` says why it is too risky."""

    nodes: list[NodeChanges]
    reason: str = ""
    error: str = ""


class _Trial(NamedTuple):
    """A change that one node can try for others with the same roles. A ``digest`` of None stands for any value."""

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

    The members of clusters go first, one at a time. The canaries follow alone, and then the rest in batches. With
    the controllers 1 to 3, the computes 4 to 8 and a batch size of 2, that is: 1; 2; 3; 4; 5 and 6; 7 and 8.

    Every node that is due ends up in exactly one place: a batch, ``left_out`` or ``postponed_ids``. If node 6 is
    offline and node 8 is not selected, the last batch is 5 and 7. A batch is either direct or runs tasks on
    all its nodes. So if node 7 only gets an option, and the others get ``debug``, it goes last and alone.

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

    # Nodes that are not deployed are members too, because they must serve meanwhile.
    members = {changes.node.id: roles for changes in nodes if (roles := list_clustered_roles(changes.node))}
    pending_ids = frozenset(changes.node.id for changes in scope.selected if changes.is_pending)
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
        errors=tuple(group.error for group in groups if group.error),
        listed_options=dict(_iter_listed_options(scope.planned)),
        failures=tuple(dict.fromkeys(failure for changes in scope.selected for failure in changes.failures)),
        is_retry=options.is_retry,
        restarts={changes.node.id: changes.restarts for changes in scope.planned if changes.restarts is not None},
        values={changes.node.id: changes.values for changes in scope.planned},
        repair_ids=frozenset() if options.is_noop else _find_repair_ids(scope.planned, selected_ids),
    )
    warnings = list_warnings(plan, nodes, scope.selected)
    return replace(plan, interruptions=tuple(list_interruptions(plan, nodes)), warnings=tuple(warnings))


def _find_scope(nodes: Sequence[NodeChanges], selected_ids: Collection[str] | None, options: PlanOptions) -> _Scope:
    """Sort the nodes by whether they are due, selected and able to be deployed."""
    scope = _Scope()
    for changes in nodes:
        node_id, condition = changes.node.id, changes.condition
        # A node on which a rollout has left something down is due even without a changed key, so that Fuel starts it.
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


def _find_repair_ids(nodes: Sequence[NodeChanges], selected_ids: Collection[str] | None) -> frozenset[str]:
    failed_ids = frozenset(changes.node.id for changes in nodes if changes.condition.has_failed)
    return frozenset(changes.node.id for changes in nodes) if failed_ids and selected_ids is not None else failed_ids


def _iter_listed_options(nodes: Sequence[NodeChanges]) -> Iterator[tuple[ServiceOption, str]]:
    for changes in nodes:
        for option, wanted in changes.wanted_options.items():
            if len(wanted.texts) > 1:
                yield option, changes.node.id


def _has_options(changes: NodeChanges) -> bool:
    return bool(changes.wanted_options) or any(key.known_options & key.released_options for key in changes.keys)


def _choose_direct_nodes(
    nodes: Sequence[NodeChanges], groups: Sequence[_Group], options: PlanOptions
) -> tuple[set[str], dict[str, str]]:
    """Return the nodes that need no task, and why each of the other nodes with an option to change does."""
    candidates = [changes for changes in nodes if _has_options(changes) and options.allows_direct]
    reasons = {}
    for changes in candidates:
        if changes.condition.has_failed:
            reasons[changes.node.id] = "the last deployment failed, so Fuel's tasks must repair the node"
        elif changes.direct_obstacle:
            reasons[changes.node.id] = changes.direct_obstacle
    direct_ids = {changes.node.id for changes in candidates} - reasons.keys()
    for group in groups:
        node_ids = {changes.node.id for changes in group.nodes}
        if not node_ids <= direct_ids:
            reasons |= dict.fromkeys(sorted(node_ids & direct_ids), "another node of its batch needs Fuel's tasks")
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
        # Options alone create no account, so a node on which a bad one would show may precede the primary (U43).
        idle_count = 0 if changes.direct_obstacle else len(changes.idle_agents)
        urgency = not condition.down, not condition.has_failed, len(changes.unused_options), idle_count, not is_primary
        return *urgency, natural_sort_key(changes.node.id)

    return sorted(members, key=rank)


def _find_joint_group(cluster: ClusterKind, members: list[NodeChanges], options: PlanOptions) -> _Group:
    """Return the members that cannot or need not go one at a time. There may be none."""
    if options.is_noop:
        return _Group(members)
    if cluster in options.together:
        return _Group(members, "you have given --together")
    sharing = [changes for changes in members if match_keys(changes.changed_names, cluster.shared_keys)]
    names = sorted({name for changes in sharing for name in changes.changed_names})
    shared_names = match_keys(names, cluster.shared_keys)
    reason = f"{format_names(shared_names)} must be the same on all members"
    # A deployment applies all of a node's changes, so the others would lose their protection.
    if other_names := [name for name in names if name not in shared_names]:
        error = (
            f"{reason}, so {format_names(other_names)} would reach them all at once too, without a trial on one. Set"
            " and deploy the two kinds one after the other, as separate rules, or accept that with"
            f" `configdb-sync deploy --together {cluster.name}`"
        )
        return _Group(sharing, reason, error)
    return _Group(sharing, reason)


def _split_into_batches(
    nodes: Sequence[NodeChanges], size: BatchSize, direct_ids: Collection[str]
) -> Iterator[list[NodeChanges]]:
    """Yield each canary alone, and then the rest. The direct batches come last."""
    # A node that has failed goes first, so that a second attempt puts no other node at risk. One whose service is
    # stopped can try nothing, so it gets only values that have passed.
    ordered = sorted(
        nodes,
        key=lambda changes: (
            not changes.condition.has_failed,
            changes.node.id in direct_ids,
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
        group = list(same_kind)
        yield from (group[start : start + count] for start in range(0, len(group), count))


def _choose_canaries(nodes: Sequence[NodeChanges]) -> list[NodeChanges]:
    """Return the nodes that go alone, so that whatever several nodes get has passed on a single one before.

    The first node always does. A later one does if it is the first that can try one of the shared changes. For the
    nodes 4 to 8, which all get the same option of ``nova.conf``:

    ====  =======  ======================  =========================================
    node  role     ``nova-compute``        goes alone
    ====  =======  ======================  =========================================
    4     compute  is stopped              no; it would prove nothing, and goes last
    5     compute  runs                    yes
    6     compute  runs                    no, node 5 has tried it
    7, 8  cinder   is not installed there  only node 7, because of its role
    ====  =======  ======================  =========================================
    """
    node_counts = Counter(trial for changes in nodes for trial in _list_trials(changes, changes.keys))
    untried = {trial for trial, count in node_counts.items() if count > 1}
    canaries: list[NodeChanges] = []
    for changes in nodes:
        trials = _list_trials(changes, _list_checked_keys(changes))
        if not canaries or trials & untried:
            canaries.append(changes)
            untried -= trials
    return canaries


def _list_trials(changes: NodeChanges, keys: Iterable[ChangedKey]) -> set[_Trial]:
    """Return what deploying these keys of a node tries: each key with its value, and each key as such.

    The latter covers the nodes that each have a value of their own, which may all be wrong in the same way.
    """
    roles = frozenset(changes.node.roles)
    return {_Trial(roles, key.path, digest) for key in keys for digest in (key.digest, None)}


def _list_checked_keys(changes: NodeChanges) -> Iterable[ChangedKey]:
    """Return the keys of which a bad value could fail the node's check.

    The check expects only the services that run before the batch, or that an earlier rollout has left down.
    """
    if changes.condition.down:
        return changes.keys
    return [key for key in changes.keys if _has_running_readers(key, changes)]


def _has_running_readers(key: ChangedKey, changes: NodeChanges) -> bool:
    """Return whether, in each file that a key changes, a running daemon uses at least one of its options."""
    used_types = {option.resource_type for option in key.known_options - changes.unused_options}
    return all(option.resource_type in used_types for option in key.known_options)


def _build_batch(nodes: Sequence[NodeChanges], direct_ids: Collection[str]) -> Batch:
    first = nodes[0].node
    keys = {changes.node.id: changes.keys for changes in nodes}
    return Batch(keys, is_control_plane=CONTROL_PLANE.includes(first), is_direct=first.id in direct_ids)
