"""Build the warnings that the operator sees before confirming a plan. This module performs no I/O."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence

from configdb_sync.basics.common.wording import describe_outage, format_names, format_node_ids, group_by_line
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.basics.hiera.option_consumers import list_unaffected_programs
from configdb_sync.core.deploy.clusters import list_peers
from configdb_sync.core.deploy.plan import Batch, NodeChanges, RolloutPlan, SecretDigests
from configdb_sync.core.deploy.prepare.traffic_hazards import HAZARDS, LOST_TRAFFIC, NETWORK_ROLES, match_keys
from configdb_sync.core.overrides.render.derived_values import GLOBALS_TASK
from configdb_sync.core.overrides.tracking.task_effects import is_watched_by_agent_tasks


def list_warnings(plan: RolloutPlan, nodes: Sequence[NodeChanges], selected: Sequence[NodeChanges]) -> list[str]:
    """Return the warnings for a plan, given all ``nodes`` of the environment and the ``selected`` ones."""
    warnings = group_by_line((changes.node.id, warning) for changes in selected for warning in changes.warnings)
    warnings += _warn_about_outages(nodes)
    if not plan.is_noop:
        warnings += _warn_about_hazards(plan, nodes, is_interruption=False)
        warnings += _warn_about_stopped_daemons(plan, nodes)
    elif plan.batches:
        warnings.append(f"a noop run does not show changes to the values that Fuel's {GLOBALS_TASK} task computes")
    return warnings


def list_interruptions(plan: RolloutPlan, nodes: Sequence[NodeChanges]) -> list[str]:
    """Return warnings about effects that cloud users may notice even if the rollout succeeds.

    ``nodes`` must contain all nodes of the environment.
    """
    if plan.is_noop:
        return []
    return [
        *_warn_about_split_secrets(nodes, plan.batches),
        *_warn_about_clusters(nodes, plan.batches, plan.members),
        *_warn_about_hazards(plan, nodes, is_interruption=True),
        *_warn_about_deferred_restarts(plan, nodes),
    ]


def _warn_about_deferred_restarts(plan: RolloutPlan, nodes: Sequence[NodeChanges]) -> Iterator[str]:
    """Warn that Fuel restarts the Neutron agents in its first deployment after a rollout writes ``neutron.conf``.

    The warning appears both in the plan that writes the file and in the later plan that runs Fuel tasks.
    """
    network_nodes = {changes.node.id: changes for changes in nodes if any(map(changes.node.has_role, NETWORK_ROLES))}
    written_ids, restarted_ids = [], []
    for batch in plan.batches:
        for node_id in filter(network_nodes.__contains__, batch.node_ids):
            if batch.is_direct and is_watched_by_agent_tasks(batch.options[node_id]):
                written_ids.append(node_id)
            elif not batch.is_direct and network_nodes[node_id].awaits_agent_tasks:
                restarted_ids.append(node_id)
    if written_ids:
        yield (
            f"this changes neutron.conf, so Fuel's next deployment of {format_node_ids(written_ids)} restarts the"
            f" L3 and DHCP agents, even if that deployment is unrelated. {LOST_TRAFFIC}"
        )
    if restarted_ids:
        yield (
            f"an earlier rollout has changed neutron.conf on {format_node_ids(restarted_ids)}, so expect Fuel's tasks"
            f" to restart the L3 and DHCP agents. {LOST_TRAFFIC}"
        )


def _warn_about_stopped_daemons(plan: RolloutPlan, nodes: Sequence[NodeChanges]) -> list[str]:
    direct_ids = {node_id for batch in plan.batches if batch.is_direct for node_id in batch.keys}
    lines = []
    for changes in nodes:
        if changes.node.id in direct_ids and changes.unused_options:
            names = format_names(sorted(map(str, changes.unused_options)))
            message = (
                f"no service that uses {names} is running; the value will be written, but no service will be started"
            )
            lines.append((changes.node.id, message))
    return group_by_line(lines)


def _warn_about_outages(nodes: Sequence[NodeChanges]) -> list[str]:
    broken = [changes for changes in nodes if changes.condition.down]
    return group_by_line((changes.node.id, describe_outage(changes.condition.down)) for changes in broken)


def _warn_about_clusters(
    nodes: Sequence[NodeChanges], batches: Sequence[Batch], members: Mapping[str, frozenset[str]]
) -> Iterator[str]:
    """Warn about batches that leave too few cluster members in service, and about offline cluster members."""
    offline_ids = {changes.node.id for changes in nodes if not changes.condition.is_online}
    online_counts = Counter(role for node_id in members.keys() - offline_ids for role in members[node_id])
    for batch in batches:
        batch_counts = Counter(role for node_id in batch.keys for role in members.get(node_id, ()))
        # It is enough if half of the members remain, because Fuel does not require a quorum in a two-node cluster.
        if roles := sorted(role for role, count in batch_counts.items() if online_counts[role] - count < count):
            yield (
                f"expect an interruption during the deployment of {format_node_ids(batch.node_ids)}: too few other"
                f" nodes can take over as {format_names(roles)}"
            )
    peer_ids = list_peers({node_id for batch in batches for node_id in batch.keys}, members)
    if offline_peer_ids := [peer_id for peer_id in peer_ids if peer_id in offline_ids]:
        yield (
            f"a member of the same cluster is offline ({format_node_ids(offline_peer_ids)}), so deploying another"
            " member may stop the cluster or make its data unavailable. The rollout requires --allow-degraded unless"
            " it repairs a node"
        )


def _warn_about_hazards(plan: RolloutPlan, nodes: Sequence[NodeChanges], *, is_interruption: bool) -> Iterator[str]:
    planned_ids = plan.keys.keys()
    nodes = [changes for changes in nodes if changes.node.id in planned_ids]
    for hazard in (hazard for hazard in HAZARDS if hazard.is_interruption is is_interruption):
        globs = hazard.globs
        spared_ids = _list_spared_nodes(plan, hazard.programs) if hazard.programs else set()
        harmless_names = _list_harmless_options(plan, hazard.programs) if hazard.programs else {}
        names_by_node = {
            changes.node.id: set(match_keys(changes.changed_names, globs)) - harmless_names.get(changes.node.id, set())
            for changes in nodes
            if any(map(changes.node.has_role, hazard.roles)) and changes.node.id not in spared_ids
        }
        if node_ids := [node_id for node_id, names in names_by_node.items() if names]:
            names = sorted({name for node_id in node_ids for name in names_by_node[node_id]})
            yield f"deploying {format_names(names)} on {format_node_ids(node_ids)} {hazard.consequence}"


def _list_spared_nodes(plan: RolloutPlan, programs: frozenset[str]) -> set[str]:
    """Return the nodes that skip Fuel tasks and are known not to restart any of ``programs``."""
    direct_ids = {node_id for batch in plan.batches if batch.is_direct for node_id in batch.keys}
    return {node_id for node_id in direct_ids & plan.restarts.keys() if programs.isdisjoint(plan.restarts[node_id])}


def _list_harmless_options(plan: RolloutPlan, programs: frozenset[str]) -> dict[str, set[str]]:
    """Return the changed options that do not affect ``programs``, for each node that skips Fuel tasks."""
    return {
        node_id: {str(option) for option in options if programs <= list_unaffected_programs(*option)}
        for batch in plan.batches
        if batch.is_direct
        for node_id, options in batch.known_options.items()
    }


def _warn_about_split_secrets(nodes: Sequence[NodeChanges], batches: Sequence[Batch]) -> Iterator[str]:
    """Warn about each shared secret that will not change on all of its nodes at the same time."""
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
                f"the shared secret {format_key(path)} will keep a different value on {format_node_ids(lagging_ids)},"
                " so services may fail to authenticate with each other"
            )
        elif len({batch_numbers[node_id] for node_id in digests_by_node}) > 1:
            yield (
                f"the shared secret {format_key(path)} differs between the nodes until the last batch has run, so"
                " services may fail to authenticate with each other until then"
            )


def _is_split(secret: SecretDigests, deployed_secrets: Collection[SecretDigests], *, is_unfinished: bool) -> bool:
    """Return whether a node's copy of a shared secret will differ from the value on the deployed nodes."""
    for deployed in deployed_secrets:
        has_same_override = secret.effective == deployed.effective
        # The node has the same override, but is not part of this rollout.
        if has_same_override and is_unfinished:
            return True
        # Both nodes have the same base value, but the override does not apply to this node.
        if not has_same_override and secret.own and secret.own == deployed.own:
            return True
    return False
