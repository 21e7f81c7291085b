"""The changes that cost traffic however carefully they are rolled out, so that a plan announces them (U37). No I/O."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from fnmatch import fnmatchcase
from typing import NamedTuple

from configdb_sync.basics.hiera.option_files import OPTION_TYPE_GLOBS
from configdb_sync.core.overrides.derived_values import DERIVED_KEYS

ROUTING_AGENTS = frozenset({"neutron-l3-agent", "neutron-dhcp-agent"})
"""Stopping one of these under Pacemaker deletes its network namespaces, so a rollout needs consent for that."""


class Hazard(NamedTuple):
    """What happens if a key that matches one of the globs in ``keys`` changes on a node with one of the ``roles``.

    If it names ``programs``, a direct batch that is known to restart none of them is harmless.
    """

    roles: tuple[str, ...]
    keys: tuple[str, ...]
    consequence: str
    is_interruption: bool = True
    programs: frozenset[str] = frozenset()

    @property
    def globs(self) -> tuple[str, ...]:
        """``keys``, and the inputs from which Fuel's task ``globals`` derives one of them."""
        inputs = (
            name
            for name, patterns in DERIVED_KEYS.items()
            if any(fnmatchcase(key, pattern) or fnmatchcase(pattern, key) for pattern in patterns for key in self.keys)
        )
        return (*self.keys, *inputs)


NETWORK_ROLES = ("controller", "neutron")
LOST_TRAFFIC = "That deletes the routers' namespaces, so instances lose traffic until they are rebuilt"

HAZARDS = (
    Hazard(
        NETWORK_ROLES,
        ("neutron.conf:*", "l3_agent.ini:*", "dhcp_agent.ini:*"),
        f"restarts the L3 or DHCP agent. {LOST_TRAFFIC}. Fuel's tasks do that unasked, and the rollout itself only if"
        " you give --allow-agent-restart",
        programs=ROUTING_AGENTS,
    ),
    # The tasks that write neutron.conf and the agents' own files read these keys.
    Hazard(
        NETWORK_ROLES,
        (
            *("debug", "verbose", "use_syslog", "use_stderr", "syslog_log_facility_neutron", "default_log_levels"),
            *("quantum_settings", "neutron_*", "neutron::*", "use_neutron", "openstack_network", "network_scheme"),
            *("security_groups", "nova.user*", "nova.tenant", "nova_endpoint"),
            *("rabbit", "amqp_*", "transport_url", "kombu_compression", "*memcached_server*"),
            *("ceilometer.enabled", "ceilometer.notification_driver"),
            *("database_vip", "management_vip", "service_endpoint", "region", "use_ssl", "workers_max"),
            *("idle_timeout", "max_overflow", "max_pool_size", "max_retries"),
        ),
        f"may change Neutron's files, and then Fuel restarts the L3 and DHCP agents. {LOST_TRAFFIC}",
    ),
    Hazard(
        ("controller", "rabbitmq", "standalone-rabbitmq"),
        ("debug", "rabbit.debug", "rabbit.user", "rabbit.password", "rabbit_ocf", "erlang_cookie", "amqp_port"),
        "changes RabbitMQ's resource in Pacemaker, which may restart all brokers at once",
    ),
    Hazard(
        ("controller", "database", "standalone-database"),
        ("mysql.wsrep_password",),
        "changes MySQL's resource in Pacemaker, which may restart the whole database at once",
    ),
    # An option of a known file has a name like nova.conf:DEFAULT/debug, and any other one like aodh_config[a/b].
    Hazard(
        ("controller",),
        tuple(f"{glob}[[]*" for glob in OPTION_TYPE_GLOBS),
        "cannot be checked, because it is unknown which service reads that file. Deploy one controller with --node, and"
        " restart the service there, before you deploy the others",
        is_interruption=False,
    ),
    # These should agree, but a wrong value takes the service down. So it is the operator who chooses the risk.
    Hazard(
        ("controller", "keystone", "standalone-keystone", "neutron"),
        (
            *("token_provider", "keystone.conf:token/provider", "keystone.conf:*/driver", "region"),
            *("*:DEFAULT/control_exchange", "*:DEFAULT/*_topic", "*/amqp_durable_queues", "*/rabbit_virtual_host"),
            *("ml2_conf.ini:ml2/*_drivers", "quantum_settings.L2", "*/memcache_security_strategy"),
        ),
        "may fail requests while the controllers differ. For a value that you have tested, --together controller"
        " shortens that time",
    ),
)


def match_keys(names: Iterable[str], globs: Collection[str]) -> list[str]:
    """Return the names that match a glob or lie below a match, as ``rabbit.user`` lies below ``rabbit``."""
    return [name for name in names if any(fnmatchcase(name, glob) or fnmatchcase(name, f"{glob}.*") for glob in globs)]
