"""Generate the node directories of an environment of any size, deterministically.

Sizes and structure follow real environments. ``astute.yaml`` lists every node, at about 2.25 KB each: 28 KB for 3 nodes
and 468 KB for 200. Nodes differ in their network scheme, volumes, ID and a few scalars.
"""

import hashlib
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, Literal

import yaml

Layout = Literal["fuel9", "fuel10"]

ENVIRONMENT_ID = 5
LISTED_NODES_400_KB = 75
"""Listing this many nodes in ``astute.yaml`` gives each node 400 KB of files."""

SERVICES = (
    "aodh",
    "ceilometer",
    "cinder",
    "glance",
    "heat",
    "ironic",
    "keystone",
    "murano",
    "mysql",
    "neutron",
    "nova",
)
MORE_SERVICES = ("rabbit", "sahara", "swift")
NETWORKS = {"fuelweb_admin": 20, "management": 30, "storage": 40, "public": 50, "private": 60}
BRIDGES = {"fuelweb_admin": "br-fw-admin", "management": "br-mgmt", "storage": "br-storage", "public": "br-ex"}
ROLES_ON_MANAGEMENT = (
    *(f"{service}/api" for service in (*SERVICES, *MORE_SERVICES) if service not in {"mysql", "rabbit"}),
    *("horizon", "mgmt/corosync", "mgmt/database", "mgmt/memcache", "mgmt/messaging", "mgmt/vip", "mongo/db"),
    *("nova/migration", "murano/cfapi", "neutron/mesh", "ironic/baremetal"),
)
ROLES_ON_STORAGE = ("ceph/replication", "cinder/iscsi", "storage", "swift/replication")
ROLES_ON_PUBLIC = ("ceph/radosgw", "ex", "neutron/floating", "public/vip")


def write_environment(
    root: Path, node_count: int, environment_id: int, *, layout: Layout = "fuel9", listed_nodes: int | None = None
) -> None:
    """Write ``root/node-<id>`` for the IDs 1 to ``node_count``.

    ``listed_nodes`` is the number of nodes that the files mention, which determines their size. The default is all.
    """
    listed_nodes = listed_nodes or node_count
    cluster_blocks = _YamlBlocks(_build_cluster_values(listed_nodes, environment_id))
    nodes_yaml = _dump_yaml({"nodes": _build_node_list(listed_nodes)})
    for node_id in range(1, node_count + 1):
        _write_node(root / f"node-{node_id}", environment_id, cluster_blocks, nodes_yaml, layout)


def build_astute_yaml(node_count: int, node_id: int, environment_id: int) -> str:
    """Return the content of ``astute.yaml`` of one node of an environment."""
    return _YamlBlocks(_build_cluster_values(node_count, environment_id)).render(_build_node_values(node_id))


class _YamlBlocks:
    """The YAML text of each top-level key, so that keys shared by all nodes are dumped only once."""

    def __init__(self, values: Mapping[str, Any]) -> None:
        self._blocks = {key: _dump_yaml({key: value}) for key, value in values.items()}

    def render(self, values: Mapping[str, Any]) -> str:
        """Return a YAML document with the shared keys and ``values``, sorted by key."""
        blocks = self._blocks | {key: _dump_yaml({key: value}) for key, value in values.items()}
        return "---\n" + "".join(blocks[key] for key in sorted(blocks))


def _write_node(
    node_dir: Path, environment_id: int, cluster_blocks: _YamlBlocks, nodes_yaml: str, layout: Layout
) -> None:
    node_id = int(node_dir.name.removeprefix("node-"))
    hiera_dir = node_dir / "etc/hiera"
    hiera_dir.mkdir(parents=True)
    if layout == "fuel9":
        (node_dir / "etc/astute.yaml").write_text(cluster_blocks.render(_build_node_values(node_id)), encoding="utf-8")
        (hiera_dir / "astute.yaml").symlink_to("../astute.yaml")
    else:
        (hiera_dir / "cluster.yaml").write_text(cluster_blocks.render({}), encoding="utf-8")
        (hiera_dir / "node.yaml").write_text(_YamlBlocks(_build_node_values(node_id)).render({}), encoding="utf-8")
    (hiera_dir / "nodes.yaml").write_text(nodes_yaml, encoding="utf-8")
    for path, values in _generate_small_files(node_id, environment_id):
        (hiera_dir / path).parent.mkdir(parents=True, exist_ok=True)
        (hiera_dir / path).write_text(_dump_yaml(values), encoding="utf-8")


def _generate_small_files(node_id: int, environment_id: int) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield the path below ``/etc/hiera`` and the values of each of a node's smaller files."""
    yield "globals.yaml", _build_globals(node_id)
    yield "deleted_nodes.yaml", {"deleted_nodes": []}
    yield (
        "plugins/configdb-sync.yaml",
        {"configdb-sync": {"metadata": {"enabled": True}, "retries": 3, "env": environment_id}},
    )
    yield "plugins/ldap.yaml", {"ldap": {"url": "ldap://10.30.0.9", "metadata": {"enabled": node_id % 2 == 0}}}
    yield "override/common.yaml", {"debug": node_id % 5 == 0, "puppet": {"pool": f"pool-{node_id % 3}"}}
    yield (
        "override/plugins.yaml",
        {"tuning": {_hash("key", index)[:6]: _hash("value", index) for index in range(12)}},
    )
    yield f"override/node/{format_fqdn(node_id)}.yaml", {"rack": f"r{node_id % 6}", "location": f"стойка {node_id}"}
    ratio = {"value": f"{4 + node_id % 4}.0"}
    yield "override/configuration.yaml", {"configuration": {"nova_config": {"DEFAULT/cpu_allocation_ratio": ratio}}}
    yield "override/configuration/cluster.yaml", {"configuration": {"keystone_config": {"token/expiration": 3600}}}
    yield "override/configuration/role.yaml", {"configuration": {"nova_config": {"DEFAULT/debug": node_id % 3 == 0}}}


class _Dumper(yaml.CSafeDumper):
    def ignore_aliases(self, _data: object) -> bool:
        return True


def _dump_yaml(values: Mapping[str, Any]) -> str:
    return yaml.dump(dict(values), Dumper=_Dumper, default_flow_style=False, allow_unicode=True)


def _hash(*parts: object) -> str:
    return hashlib.sha256(repr(parts).encode()).hexdigest()


def _derive_password(*parts: object) -> str:
    return _hash("password", *parts)[:24]


def format_fqdn(node_id: int) -> str:
    """Return the FQDN in a generated node's files."""
    return f"node-{node_id}.domain.tld"


def _format_address(network: str, node_id: int) -> str:
    return f"10.{NETWORKS[network]}.{(node_id + 9) // 250}.{(node_id + 9) % 250 + 1}"


def choose_roles(node_id: int) -> list[str]:
    """Return the roles in a generated node's files."""
    if node_id == 1:
        return ["primary-controller"]
    return ["controller"] if node_id <= 3 else [("compute", "ceph-osd", "cinder", "compute", "mongo")[node_id % 5]]


def _build_node_metadata(node_id: int) -> dict[str, Any]:
    roles = dict.fromkeys(ROLES_ON_MANAGEMENT, _format_address("management", node_id))
    roles |= dict.fromkeys(ROLES_ON_STORAGE, _format_address("storage", node_id))
    roles |= dict.fromkeys(ROLES_ON_PUBLIC, _format_address("public", node_id))
    roles |= dict.fromkeys(("admin/pxe", "fw-admin"), _format_address("fuelweb_admin", node_id))
    pages = {"2048": (node_id % 3) * 512, "1048576": 0, "DEFAULT": "2048"}
    return {
        "attributes": {
            "cpu_pinning": {"dpdk": {"value": 0}, "nova": {"value": node_id % 4}},
            "hugepages": {"dpdk": {"value": 0}, "nova": {"value": pages}},
            "hypervisor": {"hypervisor_id": _hash("hypervisor", node_id)[:8]},
        },
        "fqdn": format_fqdn(node_id),
        "mac": ":".join(_hash("mac", node_id)[offset : offset + 2] for offset in range(0, 12, 2)),
        "name": f"node-{node_id}",
        "network_roles": {**roles, "neutron/private": None},
        "node_roles": choose_roles(node_id),
        "nova_cpu_pinning_enabled": node_id % 7 == 0,
        "nova_hugepages_enabled": node_id % 11 == 0,
        "swift_zone": str(node_id),
        "uid": str(node_id),
        "user_node_name": f"Untitled ({_hash(node_id)[:2]}:{_hash(node_id)[2:4]})",
    }


def _build_node_list(node_count: int) -> list[dict[str, Any]]:
    return [
        {
            "fqdn": format_fqdn(node_id),
            "internal_address": _format_address("management", node_id),
            "internal_netmask": "255.255.0.0",
            "name": f"node-{node_id}",
            "public_address": _format_address("public", node_id),
            "public_netmask": "255.255.0.0",
            "role": role,
            "storage_address": _format_address("storage", node_id),
            "storage_netmask": "255.255.0.0",
            "swift_zone": str(node_id),
            "uid": str(node_id),
            "user_node_name": f"Untitled ({_hash(node_id)[:2]}:{_hash(node_id)[2:4]})",
        }
        for node_id in range(1, node_count + 1)
        for role in (*choose_roles(node_id), *(("cinder",) if node_id % 5 < 2 else ()))
    ]


def _build_service_settings(name: str) -> dict[str, Any]:
    restriction = {"condition": f"settings:additional_components.{name}.value == false", "action": "hide"}
    return {
        "db_password": _derive_password(name, "db"),
        "enabled": True,
        "metadata": {
            "group": "openstack",
            "label": f"OpenStack {name.title()}",
            "restrictions": [restriction, {"message": f"{name.title()} needs its database and its queue to be there."}],
            "toggleable": False,
            "weight": 20,
        },
        "user_password": _derive_password(name, "user"),
        "workers": {"api": 4, "engine": 2},
    }


def _build_repositories() -> list[dict[str, Any]]:
    base_url = "http://10.20.0.2:8080"
    ubuntu_repos = [
        (f"ubuntu{suffix}", None, "main universe multiverse", f"trusty{suffix}")
        for suffix in ("", "-updates", "-security")
    ]
    mos_repos = [
        (f"mos{suffix}", 1050, "main restricted", f"mos9.0{suffix}")
        for suffix in ("", "-updates", "-security", "-holdback")
    ]
    return [
        {
            "name": name,
            "priority": priority,
            "section": section,
            "suite": suite,
            "type": "deb",
            "uri": f"{base_url}/{name}",
        }
        for name, priority, section, suite in (*ubuntu_repos, *mos_repos)
    ]


def _build_certificate() -> str:
    lines = [_hash("certificate", line) for line in range(40)]
    return "\n".join(["-----BEGIN CERTIFICATE-----", *lines, "-----END CERTIFICATE-----", ""])


def _build_vip(index: int) -> dict[str, Any]:
    address = _format_address("management", 40_000 + index)
    return {"ipaddr": address, "is_user_defined": False, "namespace": "haproxy", "network_role": "mgmt/vip"}


def _build_cluster_values(node_count: int, environment_id: int) -> dict[str, Any]:
    vips = ("management", "public", "vrouter", "vrouter_pub", "murano", "baremetal")
    values: dict[str, Any] = {name: _build_service_settings(name) for name in (*SERVICES, *MORE_SERVICES)}
    values |= {
        "access": {
            "email": "admin@localhost",
            "password": _derive_password("admin"),
            "tenant": "admin",
            "user": "admin",
        },
        "auto_assign_floating_ip": False,
        "cluster": {
            "id": environment_id,
            "mode": "ha_compact",
            "name": f"env-{environment_id}",
            "net_provider": "neutron",
            "status": "deployment",
        },
        "corosync": {"group": "226.94.1.1", "port": "12000", "verified": False},
        "debug": False,
        "deployment_id": environment_id,
        "deployment_mode": "ha_compact",
        "external_dns": {
            "dns_list": ["8.8.8.8", "8.8.4.4"],
            "metadata": {"label": "Host OS DNS Servers", "weight": 20},
        },
        "external_ntp": {"ntp_list": [f"{index}.fuel.pool.ntp.org" for index in range(3)]},
        "fail_if_error": False,
        "fuel_version": "9.0",
        "kernel_params": {"kernel": "console=tty0 net.ifnames=1 biosdevname=0 rootdelay=90 nomodeset"},
        "management_network_range": "10.30.0.0/16",
        "management_vip": "10.30.0.3",
        "master_ip": "10.20.0.2",
        "network_metadata": {
            "nodes": {f"node-{node_id}": _build_node_metadata(node_id) for node_id in range(1, node_count + 1)},
            "vips": {name: _build_vip(index) for index, name in enumerate(vips)},
        },
        "nodes": _build_node_list(node_count),
        "openstack_version": "mitaka-9.0",
        "operator_user": {
            "authkeys": f"ssh-rsa {_hash('key') * 6} root@fuel",
            "name": "fueladmin",
            "password": _derive_password("o"),
        },
        "provision": {"codename": "trusty", "method": "image", "packages": _build_package_list()},
        "public_ssl": {
            "cert_data": {"content": _build_certificate(), "name": "haproxy.pem"},
            "hostname": "public.fuel.local",
        },
        "public_vip": "10.50.0.3",
        "puppet": {
            "manifests": "rsync://10.20.0.2:/puppet/mitaka-9.0/manifests/",
            "modules": "rsync://10.20.0.2:/modules/",
        },
        "quantum": True,
        "quantum_settings": _build_neutron_settings(),
        "release": {"attributes_metadata": {}, "name": "Mitaka on Ubuntu 14.04", "version": "mitaka-9.0"},
        "repo_setup": {"metadata": {"label": "Repositories", "weight": 50}, "repos": _build_repositories()},
        "service_user": {
            "homedir": "/var/lib/fuel",
            "name": "fuel",
            "password": _derive_password("s"),
            "sudo": "ALL=(ALL) ALL",
        },
        "storage": {
            "fsid": _hash("fsid")[:32],
            "mon_key": _derive_password("mon"),
            "osd_pool_size": "3",
            "pg_num": 128,
        },
        "storage_network_range": "10.40.0.0/16",
        "syslog": {"syslog_port": "514", "syslog_server": "", "syslog_transport": "tcp"},
        "test_vm_image": {"container_format": "bare", "disk_format": "qcow2", "img_name": "TestVM", "min_ram": 64},
        "use_cow_images": True,
        "workloads_collector": {
            "enabled": True,
            "password": _derive_password("w"),
            "tenant": "services",
            "username": "stats",
        },
    }
    return values


def _build_package_list() -> str:
    return "".join(f"package-{_hash('package', index)[:8]}\n" for index in range(60))


def _build_neutron_settings() -> dict[str, Any]:
    network = {
        "L2": {"network_type": "vlan", "segment_id": None},
        "L3": {"enable_dhcp": True, "subnet": "192.168.111.0/24"},
    }
    return {
        "L2": {
            "base_mac": "fa:16:3e:00:00:00",
            "phys_nets": {"physnet1": {"bridge": "br-prv", "vlan_range": "1000:1030"}},
        },
        "L3": {"use_namespaces": True},
        "database": {"passwd": _derive_password("neutron", "db")},
        "predefined_networks": {"admin_floating_net": network, "admin_internal_net": network},
    }


def _build_network_scheme(node_id: int) -> dict[str, Any]:
    bridges = [{"action": "add-br", "name": name} for name in (*BRIDGES.values(), "br-prv", "br-aux", "br-floating")]
    ports = [
        {"action": "add-port", "bridge": name, "name": f"enp0s{3 + index % 3}.{100 + index}"}
        for index, name in enumerate(BRIDGES.values())
    ]
    bond = {
        "action": "add-bond",
        "bond_properties": {"lacp_rate": "slow", "mode": "802.3ad", "xmit_hash_policy": "layer2"},
        "bridge": "br-aux",
        "interfaces": ["enp0s6", "enp0s7"],
        "name": "bond0",
    }
    patch = {"action": "add-patch", "bridges": ["br-prv", "br-aux"], "mtu": 65000, "provider": "ovs"}
    roles = dict.fromkeys(ROLES_ON_MANAGEMENT[:12], "br-mgmt") | dict.fromkeys(ROLES_ON_STORAGE, "br-storage")
    return {
        "endpoints": {bridge: {"IP": [f"{_format_address(name, node_id)}/16"]} for name, bridge in BRIDGES.items()},
        "interfaces": {
            f"enp0s{port}": {"vendor_specific": {"bus_info": f"0000:00:{port:02x}.0"}} for port in range(3, 8)
        },
        "provider": "lnx",
        "roles": roles,
        "transformations": [*bridges, *ports, bond, patch],
        "version": "1.1",
    }


def _build_volumes(node_id: int) -> list[dict[str, Any]]:
    partitions = [
        {"size": 300, "type": "boot"},
        {"file_system": "ext2", "mount": "/boot", "name": "Boot", "size": 200, "type": "raid"},
        {"size": 0, "type": "lvm_meta_pool"},
        {"lvm_meta_size": 64, "size": 65536, "type": "pv", "vg": "os"},
    ]
    disks = [
        {
            "bootable": disk == "a",
            "extra": [
                f"disk/by-id/wwn-0x{_hash(node_id, disk)[:16]}",
                f"disk/by-id/scsi-{_hash(node_id, disk)[16:40]}",
            ],
            "free_space": 101836,
            "id": f"vd{disk}",
            "name": f"vd{disk}",
            "size": 102400,
            "type": "disk",
            "volumes": partitions,
        }
        for disk in "abcd"
    ]
    root = {"file_system": "ext4", "mount": "/", "name": "root", "size": 50000, "type": "lv"}
    return [*disks, {"id": "os", "label": "Base System", "min_size": 52000, "type": "vg", "volumes": [root]}]


def _build_node_values(node_id: int) -> dict[str, Any]:
    return {
        "fqdn": format_fqdn(node_id),
        "last_controller": "node-3",
        "network_scheme": _build_network_scheme(node_id),
        "node_volumes": _build_volumes(node_id),
        "online": True,
        "priority": 100 * (node_id % 9),
        "role": choose_roles(node_id)[0],
        "roles": choose_roles(node_id),
        "status": "ready",
        "swift_zone": str(node_id),
        "uid": str(node_id),
        "user_node_name": f"Untitled ({_hash(node_id)[:2]}:{_hash(node_id)[2:4]})",
        "vms_conf": [],
    }


def _build_globals(node_id: int) -> dict[str, Any]:
    values: dict[str, Any] = {f"{name}_hash": _build_service_settings(name) for name in SERVICES}
    return values | {
        "amqp_hosts": ",".join(f"{_format_address('management', controller)}:5673" for controller in (1, 2, 3)),
        "controller_nodes": [node for node in _build_node_list(3) if "controller" in node["role"]],
        "database_vip": "10.30.0.3",
        "deploy_vrouter": True,
        "haproxy_stats_bind": {"ip": "10.30.0.3", "port": 10000},
        "max_retries": -1,
        "network_scheme": _build_network_scheme(node_id),
        "node": _build_node_metadata(node_id),
        "node_role": choose_roles(node_id)[0],
        "ratio": 1.5,
        "region": "RegionOne",
        "use_syslog": True,
    }
