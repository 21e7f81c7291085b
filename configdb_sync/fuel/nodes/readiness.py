"""The health items that say whether a running service can do its work (U43). No I/O.

``remote/scripts/probes.py`` examines them on a node, and ``health`` parses its output.
"""

from __future__ import annotations

from collections.abc import Mapping
from http import HTTPStatus
from typing import NamedTuple

GALERA_ITEM = "galera:synced"
"""Healthy if the node's database is synced with the cluster, and is part of its primary component."""

HOSTING_AGENTS: Mapping[str, str] = {"dhcp": "neutron-dhcp-agent", "router": "neutron-l3-agent"}
"""The program behind each kind of *hosted* item. Users create and delete those, and Neutron may move them."""


class ProbedApi(NamedTuple):
    """An HTTP API that Fuel deploys.

    Attributes:
        name: The end of its health item, as in ``api:glance-api``.
        user: The service's user. Only a socket of that user or of root is taken for the API.
        port: Its port behind HAProxy, which is fixed in Fuel's manifests.
        path: A path that needs authentication.
        rejection: The HTTP status with which a working API refuses made-up credentials.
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
    # This one knows no tokens. It misses the headers that Neutron's proxy would have added.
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
"""The daemons whose database credentials are tried. Only Keystone needs its database to refuse a request."""


def get_item_kind(item: str) -> str:
    """Return the start of a health item, such as ``api`` for ``api:glance-api``. It is empty for an init service."""
    kind, separator, _ = item.partition(":")
    return kind if separator else ""


def is_hosted(item: str) -> bool:
    """Return whether a health item is a router or a DHCP server."""
    return get_item_kind(item) in HOSTING_AGENTS
