"""Check the MCollective brokers, and check that the nodes can be reached through them."""

from collections.abc import Collection, Mapping, Sequence

import msgspec

from configdb_sync.basics.common.clock import Clock
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.settings.loader import Settings
from configdb_sync.errors import BusError, NodeError
from configdb_sync.fuel.mcollective.broker import check_broker
from configdb_sync.fuel.mcollective.bus_settings import BusSettings
from configdb_sync.fuel.mcollective.client import BusRpc
from configdb_sync.fuel.nodes.mcollective import MASTER_IDENTITY, NodeCheck, check_over_bus
from configdb_sync.fuel.nodes.node_files import escape_name, is_printable_name
from configdb_sync.fuel.nodes.selection import is_awaiting_deployment
from configdb_sync.operations.doctor.results import HealthCheck, NodeHealth, run_check

_MAX_AGENT_TIMEOUT_SECONDS = 20.0
_MAX_CLOCK_SKEW_SECONDS = 30.0
_MAX_LISTED_NODES = 5
_NO_REPLY_HINT = "check that the node is powered on, and that mcollective runs on it with the master's psk"


def is_bus_configured(settings: Settings) -> bool:
    """Return whether ``mco_config`` is set, or Fuel's MCollective configuration is in the default location."""
    if settings.origins["mco_config"] != "default":
        return True
    try:
        # Ignore MCollective installations that are not Fuel's.
        return b"rabbitmq" in settings.mco_config.read_bytes()
    except OSError:
        return settings.mco_config.exists()


def check_brokers(bus_settings: BusSettings, clock: Clock, run_id: str) -> str:
    """Connect to every broker in the pool, and return a description. Raises ``BusError``."""
    descriptions, errors = [], []
    for host in bus_settings.hosts:
        try:
            descriptions.append(check_broker(host, bus_settings, clock, f"doctor-{run_id}"))
        except BusError as error:
            errors.append(error)
    if errors:
        raise BusError("; ".join(error.message for error in errors), hint=errors[0].hint)
    return f"{', '.join(descriptions)} accepts user {bus_settings.hosts[0].user!r} and routes requests and replies"


def check_nodes(
    bus: BusRpc,
    expected_ids: Collection[str] | None,
    statuses_by_node_id: Mapping[str, str | None],
    clock: Clock,
    *,
    discovery_timeout: float,
    agent_timeout: float,
) -> HealthCheck:
    """Ping the nodes, and test the MCollective agents on the nodes that reply.

    Args:
        bus: The MCollective client.
        expected_ids: The nodes that must reply. If None, every node that replies is tested.
        statuses_by_node_id: Each node's Nailgun status, used to recognize nodes that are not deployed yet.
        clock: The reference for measuring each node's clock offset.
        discovery_timeout: How long to wait for replies to the ping, in seconds.
        agent_timeout: How long to wait for the agents, in seconds.

    Raises:
        BusError: The message bus failed.
    """
    replying_ids = bus.discover(timeout=discovery_timeout, expected=expected_ids or ())
    # All environments share the bus, so the nodes of other environments reply to the ping too.
    listed_ids = [node_id for node_id in replying_ids if expected_ids is None or node_id in expected_ids]
    tested_ids = [node_id for node_id in listed_ids if node_id != MASTER_IDENTITY and is_printable_name(node_id)]
    timeout = min(agent_timeout, _MAX_AGENT_TIMEOUT_SECONDS)
    agent_checks = check_over_bus(bus, tested_ids, timeout=timeout, now=lambda: clock.now().timestamp())
    health_by_id = {node_id: NodeHealth(escape_name(node_id), "not-checked") for node_id in listed_ids}
    health_by_id |= {check.node_id: _build_node_health(check, statuses_by_node_id) for check in agent_checks}
    for node_id in expected_ids or ():
        if node_id not in health_by_id:
            message = f"no reply within {discovery_timeout:g} s"
            health_by_id[node_id] = NodeHealth(node_id, "no-reply", message=message, hint=_NO_REPLY_HINT)
        elif node_id == MASTER_IDENTITY:
            health_by_id[node_id] = NodeHealth(node_id, "ok")  # Nothing is synced to the master, so a reply is enough.
    nodes = tuple(health_by_id[node_id] for node_id in sorted(health_by_id, key=natural_sort_key))
    has_replies = any(node_id != MASTER_IDENTITY for node_id in replying_ids)
    summary = run_check("nodes", lambda: _summarize_nodes(nodes, has_replies=has_replies))
    return msgspec.structs.replace(summary, nodes=nodes)


def _build_node_health(check: NodeCheck, statuses_by_node_id: Mapping[str, str | None]) -> NodeHealth:
    if check.error is None:
        return NodeHealth(check.node_id, "ok", check.file_count, check.clock_offset)
    if is_awaiting_deployment(check.error, statuses_by_node_id.get(check.node_id)):
        return NodeHealth(check.node_id, "not-deployed")
    return NodeHealth(check.node_id, "failed", message=check.error.message, hint=check.error.hint)


def _summarize_nodes(all_nodes: Sequence[NodeHealth], *, has_replies: bool) -> str:
    """Return a one-line summary of the node checks.

    ``has_replies`` is true if a node of any environment replied to the ping, which shows that the bus works. Raises
    ``BusError`` if no node replied, and ``NodeError`` if some nodes cannot be synced.
    """
    checked_nodes = [node for node in all_nodes if node.result != "not-checked"]
    if not has_replies and all(node.result == "no-reply" for node in checked_nodes):
        raise BusError(
            "no node replied",
            hint="check that the nodes are powered on, and that mcollective runs on them with the master's psk",
        )
    if failures := [node for node in checked_nodes if node.result in {"failed", "no-reply"}]:
        details = [f"node {node.node}: {node.message}" for node in failures[:_MAX_LISTED_NODES]]
        if len(failures) > _MAX_LISTED_NODES:
            details.append(f"and {len(failures) - _MAX_LISTED_NODES} more")
        raise NodeError(
            f"{len(failures)} of {len(checked_nodes)} nodes cannot be synced: {'; '.join(details)}",
            hint=failures[0].hint,
        )
    file_count = sum(node.file_count for node in checked_nodes)
    summary_phrases = [f"{len(checked_nodes)} replied, the required agents work, {file_count} settings files found"]
    if undeployed_count := sum(node.result == "not-deployed" for node in checked_nodes):
        summary_phrases.append(f"{undeployed_count} not deployed yet")
    if skewed_nodes := [node for node in checked_nodes if abs(node.clock_offset) > _MAX_CLOCK_SKEW_SECONDS]:
        offsets = [f"node {node.node} by {node.clock_offset:+.0f} s" for node in skewed_nodes[:_MAX_LISTED_NODES]]
        summary_phrases.append(f"clocks are off: {', '.join(offsets)}")
    return "; ".join(summary_phrases)
