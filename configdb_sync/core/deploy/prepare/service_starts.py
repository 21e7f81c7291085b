"""Warn about stopped daemons that Fuel tasks will start, such as a daemon stopped for maintenance (U37)."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import replace

from configdb_sync.basics.common.wording import group_by_line
from configdb_sync.core.deploy.plan import NodeChanges, RolloutPlan
from configdb_sync.errors import BusError
from configdb_sync.fuel.nodes.health import HealthSample, get_program
from configdb_sync.fuel.nodes.services import NodeServices

STARTED_DAEMONS: Mapping[str, Mapping[str, tuple[str, ...]]] = {
    "controller": {
        "aodh_config": ("aodh-api", "aodh-listener", "aodh-notifier"),
        "ceilometer_config": ("ceilometer-agent-notification", "ceilometer-api", "ceilometer-collector"),
        "cinder_config": ("cinder-api", "cinder-scheduler"),
        "glance_api_config": ("glance-api",),
        "glance_glare_config": ("glance-glare",),
        "glance_registry_config": ("glance-registry",),
        "heat_config": ("heat-api", "heat-api-cfn", "heat-api-cloudwatch"),
        "murano_config": ("murano-api", "murano-engine"),
        "neutron_api_config": ("neutron-server",),
        "nova_config": (
            *("nova-api", "nova-cert", "nova-conductor"),
            *("nova-consoleauth", "nova-novncproxy", "nova-scheduler"),
        ),
        "sahara_config": ("sahara-api", "sahara-engine"),
    },
    "compute": {
        "ceilometer_config": ("ceilometer-polling",),
        "neutron_agent_ovs": ("neutron-openvswitch-agent",),
        "nova_config": ("nova-compute",),
    },
    "compute-vmware": {"nova_config": ("nova-compute",)},
    "cinder": {"cinder_config": ("cinder-volume",)},
    "cinder-block-device": {"cinder_config": ("cinder-volume",)},
}
"""The OpenStack daemons that Fuel starts through the init system, by role and resource type.

A daemon is started on every node that has the role and the corresponding configuration file. Pacemaker resources are
omitted, as are daemons that depend on a setting, such as ``cinder-backup``.
"""


def announce_starts(plan: RolloutPlan, nodes: Mapping[str, NodeChanges], services: NodeServices | None) -> RolloutPlan:
    """Return a copy of the plan that warns about the stopped daemons that Fuel tasks will start.

    ``nodes`` is keyed by node ID. At most one request is sent. Unreachable nodes are ignored, because their batches
    will fail anyway.
    """
    task_ids = [node_id for batch in plan.batches if not batch.is_direct for node_id in batch.node_ids]
    started = {node_id: daemons for node_id in task_ids if (daemons := set(_iter_started(nodes[node_id])))}
    if services is None or plan.is_noop or not started:
        return plan
    lines = []
    with suppress(BusError):
        samples = services.check_health(started)
        for node_id, daemons in started.items():
            sample = samples[node_id]
            if isinstance(sample, HealthSample) and (stopped := _list_stopped(daemons, sample)):
                lines.append((node_id, f"Fuel's tasks will start these stopped services: {', '.join(stopped)}"))
    return replace(plan, interruptions=(*plan.interruptions, *group_by_line(lines)))


def _iter_started(changes: NodeChanges) -> Iterator[str]:
    """Yield the daemons that Fuel starts on a node, excluding daemons that the plan already reports as down."""
    announced = set(map(get_program, changes.condition.down))
    for role in filter(changes.node.has_role, STARTED_DAEMONS):
        for resource_type, daemons in STARTED_DAEMONS[role].items():
            if resource_type not in changes.missing_types:
                yield from (daemon for daemon in daemons if daemon not in announced)


def _list_stopped(daemons: set[str], sample: HealthSample) -> list[str]:
    if "services" in sample.unchecked:
        return []
    running = set(map(get_program, sample.healthy))
    # In some releases, an API runs in Apache (as `cinder_wsgi` or `aodh`), and its init service remains stopped.
    applications = (item for item in (*sample.healthy, *sample.unhealthy) if item.startswith("apache:"))
    running.update(f"{get_program(item).removesuffix('_wsgi')}-api" for item in applications)
    return sorted(daemons - running)
