"""What some of Fuel's tasks do to a key or a service option that is already deployed (U34, U37). No I/O."""

from __future__ import annotations

from collections.abc import Iterable

from configdb_sync.core.overrides.service_options import (
    ServiceOption,
)

AGENT_TASKS = ("openstack-network-agents-l3", "primary-openstack-network-agents-l3")
"""From Fuel 9.2 on, the agents' tasks restart them if ``neutron.conf`` has changed since those tasks last ran."""

REWRITING_TASKS = (
    *("upload_configuration", "upload_node_configuration", "copy_cluster_configuration"),
    *("override_configuration", "globals"),
)
"""The tasks that replace a node's Hiera files, and so wipe its overrides until the next sync."""


def is_watched_by_agent_tasks(options: Iterable[ServiceOption]) -> bool:
    """Return whether writing these options makes the next run of the ``AGENT_TASKS`` restart the agents."""
    return any(option.resource_type == "neutron_config" for option in options)


OPTIONS_TASK = "create_resources"
"""The task that writes the options that no manifest declares."""
