"""Which nodes stand in for each other, and when one of them can be spared (U37). This module does no I/O.

A *cluster* here is a set of nodes that hold a quorum or replicas, such as the controllers. It is not what Nailgun calls
a cluster, which is an environment. A member's *peers* are the other nodes that have one of its clustered roles.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping
from typing import NamedTuple

from configdb_sync.basics.common.names import natural_sort_key
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.errors import SettingsError
from configdb_sync.fuel.nodes.health import OSD_PREFIX, HealthSample
from configdb_sync.fuel.nodes.readiness import GALERA_ITEM, get_item_kind, is_hosted


class ClusterKind(NamedTuple):
    """A kind of cluster.

    Attributes:
        roles: The roles and tags of its members, without ``primary-``. The first one names the cluster.
        replicas: A regular expression for the start of the health items that every member should have.
        shared_keys: Globs for the keys and options that cannot change on one member at a time.
    """

    roles: tuple[str, ...]
    replicas: str
    shared_keys: tuple[str, ...] = ()

    @property
    def name(self) -> str:
        """The name by which the operator refers to it."""
        return self.roles[0]

    def is_replica(self, item: str) -> bool:
        """Return whether every member should have a health item."""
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
# The first controller's tasks change the account itself, which locks out every node that has the old password. An
# option such as database/connection changes no account, so it is deliberately missing here: a typo must stop early.
_ACCOUNT_KEYS = (
    *(f"{service}.{field}" for service in _SERVICES_WITH_ACCOUNTS for field in _ACCOUNT_FIELDS),
    *(f"{block}.*.*passw*d" for block in ("quantum_settings", "neutron_config")),
    *("neutron_db_password", "neutron_user_password", "nova_db_password"),
)
# One member signs or encrypts with these, and another one verifies or decrypts.
_SIGNING_KEYS = (
    *("*[./]auth_encryption_key", "*[./]fixed_key", "*[./]memcache_secret_key", "*metadata_proxy_*secret"),
    *("*[./]metering_secret", "*/telemetry_secret", "keystone.admin_token", "keystone.conf:DEFAULT/admin_token"),
    *("erlang_cookie", "horizon.secret_key", "ironic.swift_tempurl_key"),
)

CONTROL_PLANE = ClusterKind(
    # From Fuel 9.2 on, four tags can move to other nodes. Before, plugins did that with roles of their own.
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
"""In the order of deployment."""


def parse_clusters(names: Iterable[str]) -> frozenset[ClusterKind]:
    """Return the clusters with these names. Raises ``SettingsError``."""
    by_name = {cluster.name: cluster for cluster in CLUSTERS}
    try:
        return frozenset(by_name[name] for name in names)
    except KeyError as error:
        raise SettingsError(
            f"`together` has the invalid value {error.args[0]!r}",
            hint=f"name one of {', '.join(by_name)}; for other roles, use `batch`",
        ) from None


def list_clustered_roles(node: Node) -> frozenset[str]:
    """Return the roles that make a node a member of a cluster. A plain compute has none."""
    return frozenset(role for cluster in CLUSTERS for role in cluster.roles if node.has_role(role))


def list_peers(node_ids: Collection[str], members: Mapping[str, frozenset[str]]) -> list[str]:
    """Return the nodes that must serve while these are deployed. ``members`` has the clustered roles by node ID."""
    roles = {role for node_id in node_ids for role in members.get(node_id, ())}
    peer_ids = [peer_id for peer_id, peer_roles in members.items() if peer_id not in node_ids and roles & peer_roles]
    return sorted(peer_ids, key=natural_sort_key)


def find_weak_items(
    own: HealthSample, own_roles: frozenset[str], peer: HealthSample, peer_roles: frozenset[str]
) -> set[str]:
    """Return the health items for which a peer could not stand in while a node is deployed.

    What is broken on the node too does not count, because deploying the node cannot lose it. So a service that is down
    on all controllers blocks nothing, and can be repaired. If it is down on nodes 1 and 2, only node 3 is refused.
    """
    weak_items = set(peer.unhealthy - own.unhealthy - own.unstable)
    # Most large clouds have a broken router or network somewhere, which says nothing about the node that hosts it.
    weak_items = {item for item in weak_items if not is_hosted(item)}
    # A volume backend that only the peer has is no replica of anything on the node.
    weak_items = {item for item in weak_items if get_item_kind(item) != "volume" or item in own.healthy}
    # No two nodes share an OSD's item, but a node without a working OSD has none to lose either.
    if not any(item.startswith(OSD_PREFIX) for item in own.healthy):
        weak_items = {item for item in weak_items if not item.startswith(OSD_PREFIX)}
    # A database that keeps losing its sync is not reported as unhealthy.
    if GALERA_ITEM in own.healthy and GALERA_ITEM in peer.unstable:
        weak_items.add(GALERA_ITEM)
    # A daemon that was simply stopped is not reported as unhealthy. It only shows in a comparison of like nodes.
    for cluster in CLUSTERS:
        roles = own_roles.intersection(cluster.roles)
        if roles and roles <= peer_roles:
            weak_items |= _list_replicas(cluster, own) - _list_replicas(cluster, peer)
    return weak_items


def _list_replicas(cluster: ClusterKind, health: HealthSample) -> set[str]:
    """Return a node's healthy replicas without the numbers of instances, so ``ceph-osd@4`` gives ``ceph-osd``."""
    return {match[0] for item in health.healthy if (match := re.match(cluster.replicas, item))}
