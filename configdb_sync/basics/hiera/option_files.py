"""Tables of service configuration files and the daemons that read them at startup.

This module performs no I/O.
"""

from collections import Counter
from collections.abc import Mapping
from pathlib import PurePosixPath
from typing import Literal, NamedTuple

type OptionOrigin = Literal["file", "default", "absent", "unknown"]
"""The source of an option's current value. "absent" means that it is neither set in the file nor declared."""


class OptionFile(NamedTuple):
    """A service's configuration file and the daemons that read it. Daemons are named as in ``ps`` output."""

    path: str
    programs: tuple[str, ...]

    @property
    def project(self) -> str:
        """The service's Python package name, such as ``nova``. This is also the user that its daemons run as."""
        return self.programs[0].partition("-")[0]

    @property
    def is_paste(self) -> bool:
        """Whether this is a Paste Deploy file, such as ``api-paste.ini``.

        The option names in a Paste file cannot be validated, because a service declares only its oslo.config options.
        """
        return self.path.endswith("paste.ini")


def _build_program_names(project: str, *suffixes: str) -> tuple[str, ...]:
    return tuple(f"{project}-{suffix}" for suffix in suffixes)


_NOVA = _build_program_names("nova", "api", "cert", "compute", "conductor", "consoleauth", "novncproxy", "scheduler")
_NEUTRON = _build_program_names(
    "neutron", "server", "dhcp-agent", "l3-agent", "metadata-agent", "openvswitch-agent", "sriov-nic-agent"
)
_CEILOMETER = _build_program_names("ceilometer", "api", "agent-notification", "collector", "polling")

OPTION_FILES: Mapping[str, OptionFile] = {
    "ceilometer_config": OptionFile("/etc/ceilometer/ceilometer.conf", (*_CEILOMETER, "ceilometer_wsgi")),
    "cinder_config": OptionFile(
        "/etc/cinder/cinder.conf",
        (*_build_program_names("cinder", "api", "backup", "scheduler", "volume"), "cinder_wsgi"),
    ),
    "glance_api_config": OptionFile("/etc/glance/glance-api.conf", ("glance-api",)),
    "glance_glare_config": OptionFile("/etc/glance/glance-glare.conf", ("glance-glare",)),
    "glance_registry_config": OptionFile("/etc/glance/glance-registry.conf", ("glance-registry",)),
    "heat_config": OptionFile(
        "/etc/heat/heat.conf", _build_program_names("heat", "api", "api-cfn", "api-cloudwatch", "engine")
    ),
    "ironic_config": OptionFile("/etc/ironic/ironic.conf", _build_program_names("ironic", "api", "conductor")),
    "keystone_config": OptionFile("/etc/keystone/keystone.conf", _build_program_names("keystone", "admin", "main")),
    "murano_config": OptionFile("/etc/murano/murano.conf", _build_program_names("murano", "api", "engine")),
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
    "sahara_config": OptionFile("/etc/sahara/sahara.conf", _build_program_names("sahara", "api", "engine")),
}
"""The supported configuration files, keyed by Puppet resource type."""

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
"""Configuration file paths by Puppet resource type, including files whose daemons are unknown.

A sync records which of these files exist on each node.
"""

KNOWN_PROGRAMS = frozenset(program for file in OPTION_FILES.values() for program in file.programs)

AGENT_PROGRAMS: Mapping[str, str] = {
    "ceilometer-agent-central": "ceilometer-polling",
    "ceilometer-agent-compute": "ceilometer-polling",
    "neutron-ovs-agent": "neutron-openvswitch-agent",
}
"""Maps Fuel's Pacemaker resource agents to the programs that they run, where the two names differ."""

_TYPES_PER_NAME = Counter(PurePosixPath(file.path).name for file in OPTION_FILES.values())
FILE_NAMES: Mapping[str, str] = {
    resource_type: name if _TYPES_PER_NAME[name := PurePosixPath(path).name] == 1 else path.removeprefix("/etc/")
    for resource_type, (path, _) in OPTION_FILES.items()
}
"""The file name to use in ``FILE:SECTION/OPTION`` keys, by Puppet resource type.

This is normally the base name, such as ``nova.conf``. An ambiguous name includes its directory, as in
``nova/api-paste.ini``.
"""

OPTION_TYPE_GLOBS = ("*_config", "*_conf", "*_ini", "neutron_agent_*", "neutron_plugin_*", "neutron_plumlib_*")
"""Glob patterns for the names of Puppet resource types that manage an option in a configuration file."""

OTHER_FILE_TYPES: Mapping[str, str] = {
    **{path: resource_type for resource_type, path in OPTION_PATHS.items() if resource_type not in OPTION_FILES},
    **{
        f"/etc/swift/{name}-server.conf": f"swift_{name}_config" for name in ("account", "container", "object", "proxy")
    },
    "/etc/swift/object-expirer.conf": "swift_object_expirer_config",
}
"""Puppet resource types by path, for the files that do not support the ``FILE:SECTION/OPTION`` syntax.

The syntax is unavailable because the daemons that read these files are unknown.
"""

FUEL_10_NAMES: Mapping[str, str] = {"ceph_conf": "ceph_config"}
"""The Puppet resource types that were renamed in Fuel 10, as a mapping from the old name to the new name."""

HAS_SECRET_PARAMETER: Mapping[str, bool] = {
    **dict.fromkeys((*OPTION_FILES, *OTHER_FILE_TYPES.values()), True),
    **dict.fromkeys(
        ("neutron_agent_ovs", "neutron_dhcp_agent_config", "neutron_l3_agent_config", "neutron_sriov_agent_config"),
        False,
    ),
}
"""Whether a resource type can keep its value out of Puppet's log, in the modules of Mitaka to Ocata."""

OSLO_CONFIG_TYPES = frozenset(
    {name for name, file in OPTION_FILES.items() if not file.is_paste} | {"aodh_config", "glance_cache_config"}
)
"""The resource types whose files oslo.config reads."""
