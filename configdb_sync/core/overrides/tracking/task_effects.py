"""What some of Fuel's tasks do to a key or a service option that is already deployed (U34, U37). No I/O."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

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

_RESET_TITLES: Mapping[str, tuple[str, ...]] = {
    "murano": (
        *("DEFAULT/notification_driver", "engine/use_trusts", "engine/workers"),
        *("keystone_authtoken/admin_tenant_name", "keystone_authtoken/admin_user", "keystone_authtoken/auth_uri"),
        *("keystone_authtoken/identity_uri", "keystone_authtoken/signing_dir"),
        *("networking/create_router", "networking/default_dns", "networking/external_network"),
        *("networking/router_name", "oslo_messaging_rabbit/rabbit_hosts", "oslo_messaging_rabbit/rabbit_password"),
        *("oslo_messaging_rabbit/rabbit_userid", "rabbitmq/login", "rabbitmq/password", "rabbitmq/virtual_host"),
    ),
    "sahara": (
        *("DEFAULT/control_exchange", "DEFAULT/enable_notifications", "DEFAULT/notification_driver"),
        *("DEFAULT/notification_topics", "DEFAULT/plugins", "DEFAULT/port"),
        *("keystone_authtoken/admin_tenant_name", "keystone_authtoken/auth_uri", "keystone_authtoken/identity_uri"),
        *("oslo_messaging_rabbit/kombu_reconnect_delay", "oslo_messaging_rabbit/kombu_ssl_ca_certs"),
        *("oslo_messaging_rabbit/kombu_ssl_keyfile", "oslo_messaging_rabbit/kombu_ssl_version"),
        *("oslo_messaging_rabbit/rabbit_ha_queues", "oslo_messaging_rabbit/rabbit_hosts"),
        "oslo_messaging_rabbit/rabbit_login_method",
    ),
}

RESETTING_TASKS: Mapping[ServiceOption, str] = {
    ServiceOption(f"{task}_config", title): task for task, titles in _RESET_TITLES.items() for title in titles
}
"""The task that resets each of these options: it writes Fuel's value and restarts the daemons. The override is written
only afterward, so the file looks right although the daemons have Fuel's value."""


def find_resetting_tasks(options: Iterable[ServiceOption]) -> set[str]:
    """Return the tasks after which a daemon lacks the override of one of these options."""
    return {RESETTING_TASKS[option] for option in options if option in RESETTING_TASKS}


def is_watched_by_agent_tasks(options: Iterable[ServiceOption]) -> bool:
    """Return whether writing these options makes the next run of the ``AGENT_TASKS`` restart the agents."""
    return any(option.resource_type == "neutron_config" for option in options)


OPTIONS_TASK = "create_resources"
"""The task that writes the options that no manifest declares."""
