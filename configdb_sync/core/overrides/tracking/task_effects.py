"""The effects of individual Fuel tasks on already deployed keys and service options."""

from collections.abc import Iterable

from configdb_sync.core.overrides.options.service_options import ServiceOption

AGENT_TASKS = ("openstack-network-agents-l3", "primary-openstack-network-agents-l3")
"""In Fuel 9.2 and later, these tasks restart Neutron's agents if ``neutron.conf`` has changed since they last ran."""

SOURCES_BY_TASK = {
    "upload_configuration": ("astute",),
    "upload_node_configuration": ("node",),
    "copy_cluster_configuration": ("cluster",),
    "globals": ("globals",),
}
"""The data sources whose files a task always replaces."""

REWRITING_TASKS = (*SOURCES_BY_TASK, "override_configuration")
"""The tasks that replace a node's Hiera files, and so wipe its overrides until the next sync."""


def is_watched_by_agent_tasks(options: Iterable[ServiceOption]) -> bool:
    """Return whether changing these options causes Fuel to restart the Neutron agents.

    The restart happens the next time that Fuel runs the ``AGENT_TASKS``.
    """
    return any(option.resource_type == "neutron_config" for option in options)


OPTIONS_TASK = "create_resources"
"""The task that writes the options that no manifest declares."""
