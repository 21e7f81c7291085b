"""Definitions for the readiness checks, which verify that a running service actually works.

``remote/scripts/probes.py`` runs the checks on a node, and the ``health`` module parses the output into health items,
such as ``api:glance-api``. This module performs no I/O.
"""

from collections.abc import Mapping
from http import HTTPStatus
from typing import NamedTuple

GALERA_ITEM = "galera:synced"
"""The health item for the node's Galera member, which must be synced and in the cluster's primary component."""

HOSTING_AGENTS: Mapping[str, str] = {"dhcp": "neutron-dhcp-agent", "router": "neutron-l3-agent"}
"""The Neutron agents that host DHCP servers and routers, by the kind of health item.

These items can disappear from a healthy node, because users can delete them and Neutron can move them.
"""


class ProbedApi(NamedTuple):
    """An HTTP API to probe during health checks.

    Attributes:
        name: The API's name in the health item, such as ``glance-api`` in ``api:glance-api``.
        user: The system user of the service. A socket is probed only if it belongs to this user or to root.
        port: The port that the API listens on behind HAProxy. It is hard-coded in Fuel's manifests.
        path: A URL path that requires authentication.
        rejection: The HTTP status that a working API returns for invalid credentials.
    """

    name: str
    user: str
    port: int
    path: str
    rejection: HTTPStatus = HTTPStatus.UNAUTHORIZED


PROBED_APIS = (
    ProbedApi("aodh-api", "aodh", 8042, "/v2/alarms"),
    ProbedApi("ceilometer-api", "ceilometer", 8777, "/v2/meters"),
    ProbedApi("cinder-api", "cinder", 8776, "/v2/0/volumes"),
    ProbedApi("glance-api", "glance", 9292, "/v2/images"),
    ProbedApi("glance-glare", "glance", 9494, "/v0.1/artifacts"),
    ProbedApi("glance-registry", "glance", 9191, "/images"),
    ProbedApi("heat-api", "heat", 8004, "/v1/0/stacks"),
    ProbedApi("heat-api-cfn", "heat", 8000, "/v1/?Action=ListStacks"),
    ProbedApi("heat-api-cloudwatch", "heat", 8003, "/v1/?Action=ListMetrics"),
    ProbedApi("ironic-api", "ironic", 6385, "/v1/nodes"),
    ProbedApi("keystone-admin", "keystone", 35357, "/v3/auth/tokens"),
    ProbedApi("keystone-main", "keystone", 5000, "/v3/auth/tokens"),
    ProbedApi("murano-api", "murano", 8082, "/v1/environments"),
    ProbedApi("murano-cfapi", "murano", 8083, "/v2/catalog"),
    ProbedApi("neutron-server", "neutron", 9696, "/v2.0/networks"),
    ProbedApi("nova-api", "nova", 8774, "/v2.1/0/servers"),
    # The metadata API does not use tokens. It returns 400 because the Neutron proxy's headers are missing.
    ProbedApi("nova-metadata-api", "nova", 8775, "/latest/meta-data/", HTTPStatus.BAD_REQUEST),
    ProbedApi("placement_wsgi", "nova", 8778, "/placement/resource_providers"),
    # Depending on the release, Ceph's gateway is behind Apache, or has a web server of its own.
    ProbedApi("radosgw", "root", 6780, "/swift/v1"),
    ProbedApi("radosgw", "ceph", 7480, "/swift/v1"),
    ProbedApi("sahara-api", "sahara", 8386, "/v1.1/0/clusters"),
    ProbedApi("swift-proxy", "swift", 8080, "/v1/AUTH_0"),
)

DATABASE_PROGRAMS = (
    *("cinder-api", "glance-api", "glance-glare", "glance-registry", "heat-engine"),
    *("ironic-api", "murano-api", "neutron-server", "nova-api", "sahara-api"),
)
"""The daemons whose database credentials are checked separately.

The API probe does not cover these credentials, because only Keystone queries its database to reject a request.
"""


def get_item_kind(item: str) -> str:
    """Return the prefix of a health item, such as ``api`` for ``api:glance-api``. It is empty for an init service."""
    kind, separator, _ = item.partition(":")
    return kind if separator else ""


def is_own_probe(item: str) -> bool:
    """Return whether a health item shows if a daemon can do its work: an API, a database or a volume backend."""
    return get_item_kind(item) in {"api", "database", "volume"}


def is_hosted(item: str) -> bool:
    """Return whether a health item is a router or a DHCP server."""
    return get_item_kind(item) in HOSTING_AGENTS
