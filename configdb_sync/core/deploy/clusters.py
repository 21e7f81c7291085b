"""Define service clusters, and determine whether a member can safely be taken out of service.

Here, a *cluster* is a set of nodes that form a quorum or hold replicas, such as the controllers. (Nailgun uses the same
word for an environment.) The *peers* of a node are the other nodes that share one of its clustered roles.

This module performs no I/O.
"""

import re
from collections.abc import Collection, Iterable, Mapping
from typing import NamedTuple

from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.errors import SettingsError
from configdb_sync.fuel.nodes.health import OSD_PREFIX, HealthSample
from configdb_sync.fuel.nodes.readiness import GALERA_ITEM, get_item_kind, is_hosted


class ClusterKind(NamedTuple):
    """A type of service cluster, such as the control plane or MongoDB.

    Attributes:
        roles: The roles and tags of the members, without the ``primary-`` prefix. The first role is the cluster name.
        replicas: A regular expression for the services that every member should run. It is matched against the start of
            a health item's name, such as ``nova-api``.
        shared_keys: Globs for the keys and options that must change on all members at the same time.
    """

    roles: tuple[str, ...]
    replicas: str
    shared_keys: tuple[str, ...] = ()

    @property
    def name(self) -> str:
        """The cluster name, as used with ``--together``."""
        return self.roles[0]

    def is_replica(self, item: str) -> bool:
        """Return whether a health item, such as ``nova-api``, is expected on every cluster member."""
        return bool(re.match(self.replicas, item))

    def includes(self, node: Node) -> bool:
        """Return whether a node is a member."""
        return any(map(node.has_role, self.roles))


_SERVICES_WITH_ACCOUNTS = (
    *("aodh", "aodh_hash", "ceilometer", "cinder", "glance", "glance_glare", "heat", "ironic", "keystone"),
    *("murano", "murano-cfapi", "mysql", "nova", "rabbit", "sahara", "swift", "access"),
)
_ACCOUNT_FIELDS = (
    *("user", "password", "user_password", "db_user", "db_password"),
    *("rabbit_password", "root_password", "wsrep_password"),
)
# For these keys, deploying the first controller changes the account itself, which locks out every node that still uses
# the old password. Options such as database/connection are deliberately omitted. They do not change an account, and
# deploying them one node at a time catches a typo early.
_ACCOUNT_KEYS = (
    *(f"{service}.{field}" for service in _SERVICES_WITH_ACCOUNTS for field in _ACCOUNT_FIELDS),
    *(f"{block}.*.*passw*d" for block in ("quantum_settings", "neutron_config")),
    *("neutron_db_password", "neutron_user_password", "nova_db_password"),
)
# All members must share these secrets, because data that one member signs or encrypts is read by another.
_SIGNING_KEYS = (
    *("*[./]auth_encryption_key", "*[./]fixed_key", "*[./]memcache_secret_key", "*metadata_proxy_*secret"),
    *("*[./]metering_secret", "*/telemetry_secret", "keystone.admin_token", "keystone.conf:DEFAULT/admin_token"),
    *("erlang_cookie", "horizon.secret_key", "ironic.swift_tempurl_key"),
)

CONTROL_PLANE = ClusterKind(
    # Since Fuel 9.2, four controller tags can be moved to other nodes. Earlier releases used plugin roles for this.
    roles=(
        *("controller", "database", "keystone", "neutron", "rabbitmq"),
        *("standalone-database", "standalone-keystone", "standalone-rabbitmq"),
    ),
    replicas=(
        r"ceph[-:]mon|apache:keystone.*|pacemaker:p_(mysqld?|rabbitmq-server|haproxy)$"
        r"|(pacemaker:(p_)?|rabbitmq:)?(nova|cinder|glance|heat|neutron)-"
        r"(api|conductor|consoleauth|engine|registry|scheduler|server|(l3|dhcp|metadata)-agent)$"
    ),
    shared_keys=(*_ACCOUNT_KEYS, *_SIGNING_KEYS),
)

CLUSTERS = (
    CONTROL_PLANE,
    ClusterKind(("mongo",), "mongod", shared_keys=("ceilometer.db_password",)),
    ClusterKind(("ceph-mon",), "ceph-mon"),
    ClusterKind(("ceph-osd",), "ceph-osd"),
    ClusterKind(("elasticsearch_kibana",), "elasticsearch"),
    ClusterKind(("influxdb_grafana",), "influxdb"),
    ClusterKind(("infrastructure_alerting",), "pacemaker:nagios"),
    ClusterKind(("contrail-db", "contrail-config", "contrail-control"), "cassandra|zookeeper"),
)
"""All known cluster types, in deployment order."""


def parse_clusters(names: Iterable[str]) -> frozenset[ClusterKind]:
    """Return the clusters with these names. Raises ``SettingsError``."""
    by_name = {cluster.name: cluster for cluster in CLUSTERS}
    try:
        return frozenset(by_name[name] for name in names)
    except KeyError as error:
        raise SettingsError(
            f"`together` has the invalid value {error.args[0]!r}",
            hint=f"use one of {', '.join(by_name)}; for other roles, use `batch`",
        ) from None


def list_clustered_roles(node: Node) -> frozenset[str]:
    """Return the roles that make a node a cluster member. The result is empty for a plain compute node."""
    return frozenset(role for cluster in CLUSTERS for role in cluster.roles if node.has_role(role))


def list_peers(node_ids: Collection[str], members: Mapping[str, frozenset[str]]) -> list[str]:
    """Return the other cluster members that must keep serving while ``node_ids`` are deployed.

    ``members`` maps each node ID to the node's clustered roles.
    """
    roles = {role for node_id in node_ids for role in members.get(node_id, ())}
    peer_ids = [peer_id for peer_id, peer_roles in members.items() if peer_id not in node_ids and roles & peer_roles]
    return sorted(peer_ids, key=natural_sort_key)


def find_degraded_items(
    own: HealthSample, own_roles: frozenset[str], peer: HealthSample, peer_roles: frozenset[str]
) -> set[str]:
    """Return the services (health items) that another cluster member could not take over from a node.

    ``own`` describes the node that is about to be deployed, and ``peer`` describes the other member.

    A service that is already down on the node itself is ignored, because deploying the node cannot make it worse. For
    example, with three controllers:

    - If a service is down on nodes 1 and 2, node 3 cannot be deployed, because it runs the last working instance.
    - If the service is down on all three, any of them can be deployed, so that a rollout can repair the service.
    """
    degraded = set(peer.unhealthy - own.unhealthy - own.unstable)
    # Most large clouds have a broken router or network somewhere. This does not mean that its host is unhealthy.
    degraded = {item for item in degraded if not is_hosted(item)}
    # A volume backend that exists only on the peer does not replicate anything on this node.
    degraded = {item for item in degraded if get_item_kind(item) != "volume" or item in own.healthy}
    # OSD item names are unique to each node, so they cannot be compared. If this node has no working OSD, deploying it
    # cannot take another OSD down.
    if not any(item.startswith(OSD_PREFIX) for item in own.healthy):
        degraded = {item for item in degraded if not item.startswith(OSD_PREFIX)}
    # A database that repeatedly falls out of sync is reported as unstable rather than unhealthy.
    if GALERA_ITEM in own.healthy and GALERA_ITEM in peer.unstable:
        degraded.add(GALERA_ITEM)
    # A stopped daemon is not reported as unhealthy. It can only be detected by comparing nodes with the same roles.
    for cluster in CLUSTERS:
        roles = own_roles.intersection(cluster.roles)
        if roles and roles <= peer_roles:
            degraded |= _list_replicas(cluster, own) - _list_replicas(cluster, peer)
    return degraded


def _list_replicas(cluster: ClusterKind, health: HealthSample) -> set[str]:
    """Return a node's healthy replicas without instance numbers: ``ceph-osd@4`` becomes ``ceph-osd``."""
    return {match[0] for item in health.healthy if (match := re.match(cluster.replicas, item))}
