"""Changes that disrupt traffic even in a careful rollout, and that the plan must therefore warn about.

This module performs no I/O.
"""

from collections.abc import Collection, Iterable
from fnmatch import fnmatchcase
from functools import cache
from typing import NamedTuple

from configdb_sync.basics.hiera.option_files import OPTION_TYPE_GLOBS
from configdb_sync.core.overrides.render.derived_values import DERIVED_KEYS

ROUTING_AGENTS = frozenset({"neutron-l3-agent", "neutron-dhcp-agent"})
"""Neutron agents whose network namespaces are deleted when Pacemaker stops them. A restart requires consent."""


class Hazard(NamedTuple):
    """A known risk of changing certain keys on nodes with certain roles.

    Attributes:
        keys: Globs that match the risky keys and options.
        consequence: The end of the warning "deploying KEY on NODE ...".
        programs: The daemons whose restart causes the risk, if known. A batch that only writes service options produces
            the warning only if it restarts one of these daemons.
    """

    roles: tuple[str, ...]
    keys: tuple[str, ...]
    consequence: str
    is_interruption: bool = True
    programs: frozenset[str] = frozenset()

    @property
    def globs(self) -> tuple[str, ...]:
        """The globs in ``keys``, plus the keys that affect a risky key indirectly.

        Fuel's ``globals`` task computes some keys from other keys. If a computed key is risky, its inputs are risky
        too.
        """
        return (*self.keys, *_list_input_keys(self.keys))


@cache  # The search compares thousands of pairs, and a rollout builds a plan several times.
def _list_input_keys(globs: tuple[str, ...]) -> tuple[str, ...]:
    """Return the keys from which Fuel computes a key that matches one of ``globs``."""
    return tuple(
        name
        for name, patterns in DERIVED_KEYS.items()
        if any(fnmatchcase(glob, pattern) or fnmatchcase(pattern, glob) for pattern in patterns for glob in globs)
    )


NETWORK_ROLES = ("controller", "neutron")
LOST_TRAFFIC = "A restart deletes the router namespaces, so instances lose traffic until the routers are rebuilt"

HAZARDS = (
    Hazard(
        NETWORK_ROLES,
        ("neutron.conf:*", "l3_agent.ini:*", "dhcp_agent.ini:*"),
        f"restarts the L3 or DHCP agent. {LOST_TRAFFIC}. The rollout needs --allow-agent-restart to restart the"
        " agents directly. Fuel's tasks may restart them even without that flag",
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
    # Options in known files are named like nova.conf:DEFAULT/debug. This pattern matches the other options, which are
    # named like aodh_config[a/b].
    Hazard(
        ("controller",),
        tuple(f"{glob}[[]*" for glob in OPTION_TYPE_GLOBS),
        "cannot be checked, because it is unknown which service reads that file. Deploy one controller with --node, and"
        " restart the service there, before you deploy the others",
        is_interruption=False,
    ),
    # These values should match on all controllers, but a wrong value takes the service down. The operator therefore
    # decides whether to deploy the controllers together or one at a time.
    Hazard(
        ("controller", "keystone", "standalone-keystone", "neutron"),
        (
            *("token_provider", "keystone.conf:token/provider", "keystone.conf:*/driver", "region"),
            *("*:DEFAULT/control_exchange", "*:DEFAULT/*_topic", "*/amqp_durable_queues", "*/rabbit_virtual_host"),
            *("ml2_conf.ini:ml2/*_drivers", "quantum_settings.L2", "*/memcache_security_strategy"),
        ),
        "may cause requests to fail while the controllers have different values. If you have tested the value, use"
        " --together controller to deploy all controllers in one batch",
    ),
)


def match_keys(names: Iterable[str], globs: Collection[str]) -> list[str]:
    """Return the key names that match a glob, or whose parent key matches a glob.

    For example, the glob ``rabbit`` selects both ``rabbit`` and ``rabbit.user``.
    """
    return [name for name in names if any(fnmatchcase(name, glob) or fnmatchcase(name, f"{glob}.*") for glob in globs)]
