"""The files that service options are written to, and the programs that read them when they start (U34). No I/O."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from pathlib import PurePosixPath
from typing import Literal, NamedTuple, TypeAlias

OptionOrigin: TypeAlias = Literal["file", "default", "absent", "unknown"]
"""Where an option's present value is from. "absent" means that there is neither a line nor a declaration."""


class OptionFile(NamedTuple):
    """A configuration file, and the names of the daemons that read it, as ``ps`` shows them."""

    path: str
    programs: tuple[str, ...]

    @property
    def project(self) -> str:
        """The service's Python package, such as ``nova``. Its daemons run as the user of that name."""
        return self.programs[0].partition("-")[0]

    @property
    def is_paste(self) -> bool:
        """Whether Paste reads the file, and not oslo.config. Its sections and options are not declared anywhere."""
        return self.path.endswith("paste.ini")


def _name_programs(project: str, *suffixes: str) -> tuple[str, ...]:
    return tuple(f"{project}-{suffix}" for suffix in suffixes)


_NOVA = _name_programs("nova", "api", "cert", "compute", "conductor", "consoleauth", "novncproxy", "scheduler")
_NEUTRON = _name_programs(
    "neutron", "server", "dhcp-agent", "l3-agent", "metadata-agent", "openvswitch-agent", "sriov-nic-agent"
)
_CEILOMETER = _name_programs("ceilometer", "api", "agent-notification", "collector", "polling")

OPTION_FILES: Mapping[str, OptionFile] = {
    "ceilometer_config": OptionFile("/etc/ceilometer/ceilometer.conf", (*_CEILOMETER, "ceilometer_wsgi")),
    "cinder_config": OptionFile(
        "/etc/cinder/cinder.conf", (*_name_programs("cinder", "api", "backup", "scheduler", "volume"), "cinder_wsgi")
    ),
    "glance_api_config": OptionFile("/etc/glance/glance-api.conf", ("glance-api",)),
    "glance_glare_config": OptionFile("/etc/glance/glance-glare.conf", ("glance-glare",)),
    "glance_registry_config": OptionFile("/etc/glance/glance-registry.conf", ("glance-registry",)),
    "heat_config": OptionFile(
        "/etc/heat/heat.conf", _name_programs("heat", "api", "api-cfn", "api-cloudwatch", "engine")
    ),
    "ironic_config": OptionFile("/etc/ironic/ironic.conf", _name_programs("ironic", "api", "conductor")),
    "keystone_config": OptionFile("/etc/keystone/keystone.conf", _name_programs("keystone", "admin", "main")),
    "murano_config": OptionFile("/etc/murano/murano.conf", _name_programs("murano", "api", "engine")),
    "neutron_agent_ovs": OptionFile("/etc/neutron/plugins/ml2/openvswitch_agent.ini", ("neutron-openvswitch-agent",)),
    "neutron_api_config": OptionFile("/etc/neutron/api-paste.ini", ("neutron-server",)),
    "neutron_config": OptionFile("/etc/neutron/neutron.conf", _NEUTRON),
    "neutron_dhcp_agent_config": OptionFile("/etc/neutron/dhcp_agent.ini", ("neutron-dhcp-agent",)),
    "neutron_l3_agent_config": OptionFile("/etc/neutron/l3_agent.ini", ("neutron-l3-agent",)),
    "neutron_metadata_agent_config": OptionFile("/etc/neutron/metadata_agent.ini", ("neutron-metadata-agent",)),
    "neutron_plugin_ml2": OptionFile("/etc/neutron/plugins/ml2/ml2_conf.ini", ("neutron-server",)),
    "neutron_sriov_agent_config": OptionFile("/etc/neutron/plugins/ml2/sriov_agent.ini", ("neutron-sriov-nic-agent",)),
    "nova_config": OptionFile("/etc/nova/nova.conf", (*_NOVA, "placement_wsgi")),
    "nova_paste_api_ini": OptionFile("/etc/nova/api-paste.ini", ("nova-api",)),
    "sahara_config": OptionFile("/etc/sahara/sahara.conf", _name_programs("sahara", "api", "engine")),
}
"""By Puppet resource type."""

OPTION_PATHS: Mapping[str, str] = {
    **{resource_type: file.path for resource_type, file in OPTION_FILES.items()},
    "aodh_config": "/etc/aodh/aodh.conf",
    "ceph_conf": "/etc/ceph/ceph.conf",
    "cinder_api_paste_ini": "/etc/cinder/api-paste.ini",
    "glance_cache_config": "/etc/glance/glance-cache.conf",
    "glance_swift_config": "/etc/glance/glance-swift.conf",
    "swift_config": "/etc/swift/swift.conf",
    "swift_container_sync_realms_config": "/etc/swift/container-sync-realms.conf",
    "swift_dispersion_config": "/etc/swift/dispersion.conf",
}
"""The file of each resource type, including those whose readers are unknown. A sync notes which of them a node has."""

KNOWN_PROGRAMS = frozenset(program for file in OPTION_FILES.values() for program in file.programs)

_TYPES_PER_NAME = Counter(PurePosixPath(file.path).name for file in OPTION_FILES.values())
FILE_NAMES: Mapping[str, str] = {
    resource_type: name if _TYPES_PER_NAME[name := PurePosixPath(path).name] == 1 else path.removeprefix("/etc/")
    for resource_type, (path, _) in OPTION_FILES.items()
}
"""The name of each resource type's file in a key: ``nova.conf``, or ``nova/api-paste.ini`` if it is not unique."""

OPTION_TYPE_GLOBS = ("*_config", "*_conf", "*_ini", "neutron_agent_*", "neutron_plugin_*", "neutron_plumlib_*")
"""How Puppet's modules name the resource types that stand for a line in a configuration file."""

OTHER_FILE_TYPES: Mapping[str, str] = {
    **{path: resource_type for resource_type, path in OPTION_PATHS.items() if resource_type not in OPTION_FILES},
    **{
        f"/etc/swift/{name}-server.conf": f"swift_{name}_config" for name in ("account", "container", "object", "proxy")
    },
    "/etc/swift/object-expirer.conf": "swift_object_expirer_config",
}
"""By path, the resource types of the files that have no short form because their readers are unknown."""

FUEL_10_NAMES: Mapping[str, str] = {"ceph_conf": "ceph_config"}
"""The resource types that have another name from Fuel 10 on."""
