"""Warn about daemons that are stopped or unhealthy before a rollout starts or restarts them.

This module performs no I/O.
"""

import shlex
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace

from configdb_sync.basics.common.wording import group_by_line
from configdb_sync.core.deploy.plan import NodeChanges, RolloutPlan
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.health import HealthSample, get_program
from configdb_sync.fuel.nodes.readiness import is_own_probe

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


def add_health_warnings(
    plan: RolloutPlan,
    samples: Mapping[str, HealthSample | NodeError],
    may_stop: Callable[[str], bool] = lambda _: False,
) -> RolloutPlan:
    """Return a copy of the plan that warns about stopped daemons that will start, and probes that already fail.

    ``samples`` contains the current health of the planned nodes, by node ID. Unreachable nodes are ignored, because
    their batches will fail anyway. ``may_stop`` returns whether the operator has waived a health item.
    """
    starts, failing_probes = [], []
    for batch in plan.batches:
        for node_id in batch.node_ids:
            sample = samples.get(node_id)
            if not isinstance(sample, HealthSample):
                continue
            if not batch.is_direct and (stopped := _list_stopped(plan.starts[node_id], sample)):
                starts.append((node_id, f"Fuel's tasks will start these stopped services: {', '.join(stopped)}"))
            probes = sample.list_probed(batch.list_programs(node_id)) if batch.is_direct else sample.broken
            if items := sorted(item for item in probes & sample.broken if is_own_probe(item) and not may_stop(item)):
                message = (
                    f"already unhealthy: {sample.describe(items)}. A restarted daemon must pass its probes, so unless"
                    f" this change is the repair, add --allow-stop {shlex.quote(','.join(items))}"
                )
                failing_probes.append((node_id, message))
    return replace(
        plan,
        interruptions=(*plan.interruptions, *group_by_line(starts)),
        warnings=(*group_by_line(failing_probes), *plan.warnings),
    )


def iter_started_daemons(changes: NodeChanges) -> Iterator[str]:
    """Yield the daemons that Fuel starts on a node, excluding daemons that the plan already reports as down."""
    announced = set(map(get_program, changes.condition.down))
    for role in filter(changes.node.has_role, STARTED_DAEMONS):
        for resource_type, daemons in STARTED_DAEMONS[role].items():
            if resource_type not in changes.missing_types:
                yield from (daemon for daemon in daemons if daemon not in announced)


def _list_stopped(daemons: frozenset[str], sample: HealthSample) -> list[str]:
    if "services" not in sample.checked:
        return []
    running = set(map(get_program, sample.healthy))
    # In some releases, an API runs in Apache (as `cinder_wsgi` or `aodh`), and its init service remains stopped.
    applications = (item for item in (*sample.healthy, *sample.unhealthy) if item.startswith("apache:"))
    running.update(f"{get_program(item).removesuffix('_wsgi')}-api" for item in applications)
    return sorted(daemons - running)
