"""Determine which daemons use a service option. This module performs no I/O.

A daemon is assumed to use every option in its configuration files. The only exceptions are the options in
``neutron.conf`` that only the Neutron server uses. Changing these options should not restart the Neutron agents,
because a restart interrupts instance traffic.

The lists of server-only options are based on the source code of Neutron 8.4, 9.4 and 10.0, in which no agent code reads
these options. The lists cannot be derived from the options that a daemon registers: the agents register ``[database]``
without using it, and register some other options only on first use.
"""

from configdb_sync.basics.hiera.option_files import OPTION_FILES

_NEUTRON_AGENTS = frozenset(f"neutron-{name}-agent" for name in ("dhcp", "l3", "metadata", "openvswitch", "sriov-nic"))
"""The Neutron agents whose source code was checked. Agents from plugins are assumed to use every option."""

SERVER_SECTIONS = frozenset({"database", "keystone_authtoken", "nova", "quotas"})
"""The sections of ``neutron.conf`` that only the server uses."""

SERVER_DEFAULT_OPTIONS = frozenset(
    {
        *("api_workers", "rpc_state_report_workers", "rpc_workers"),
        *("agent_down_time", "allow_automatic_dhcp_failover", "allow_automatic_l3agent_failover"),
        *("dhcp_agents_per_network", "dhcp_load_type", "network_auto_schedule", "network_scheduler_driver"),
        *("max_l3_agents_per_router", "min_l3_agents_per_router", "router_auto_schedule", "router_scheduler_driver"),
        *("enable_snat_by_default", "l3_ha", "router_distributed"),
        *("allow_overlapping_ips", "max_allowed_address_pair", "max_dns_nameservers", "max_fixed_ips_per_port"),
        *("max_routes", "max_subnet_host_routes", "pagination_max_limit"),
        *("notify_nova_on_port_data_changes", "notify_nova_on_port_status_changes"),
    }
)
"""The options in ``[DEFAULT]`` of ``neutron.conf`` that only the server uses."""


def list_unaffected_programs(resource_type: str, title: str) -> frozenset[str]:
    """Return the programs that read an option's configuration file, but are known not to use the option."""
    section, _, name = title.partition("/")
    # oslo.config ignores the case of every section's name except DEFAULT.
    is_for_server = name in SERVER_DEFAULT_OPTIONS if section == "DEFAULT" else section.lower() in SERVER_SECTIONS
    return _NEUTRON_AGENTS if resource_type == "neutron_config" and is_for_server else frozenset()


def list_affected_programs(resource_type: str, title: str) -> frozenset[str]:
    """Return the known programs that may use an option. Raises ``KeyError`` for an unknown resource type."""
    return frozenset(OPTION_FILES[resource_type].programs) - list_unaffected_programs(resource_type, title)
