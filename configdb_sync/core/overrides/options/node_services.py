"""Determine which services a node has, so that it only receives options for those services.

In Fuel 9.2 and later, the ``create_resources`` task writes every option in a node's Hiera data during each deployment.
The task fails if a service's directory is missing. Each sync therefore records which service configuration files exist
on the node, and only options for those files are rendered.

A node without any such file is either new or does not run these services. Packages are installed on a new node only
after the ``main`` stage, so its services are predicted from its roles and Fuel's settings. If the prediction is
uncertain, the option is omitted until a sync finds the file.

This module performs no I/O.
"""

from collections.abc import Collection, Iterator, Mapping

from configdb_sync.basics.common.jsonvalues import Document
from configdb_sync.basics.hiera.data_source_config import PLUGIN_ENTRIES_KEY
from configdb_sync.basics.hiera.option_files import OPTION_PATHS
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.options.service_options import normalize_type

type _TypesByRole = Mapping[str, tuple[str, ...]]

_CORE_TYPES: _TypesByRole = {
    "controller": (
        *("nova_config", "nova_paste_api_ini", "cinder_config", "cinder_api_paste_ini", "heat_config"),
        *("glance_api_config", "glance_cache_config", "glance_glare_config", "glance_registry_config"),
    ),
    "compute": ("nova_config",),
    "compute-vmware": ("nova_config",),
    "cinder": ("cinder_config",),
    "cinder-block-device": ("cinder_config",),
    "cinder-vmware": ("cinder_config",),
    "ceph-osd": ("ceph_conf",),
}
"""The resource types whose files Fuel always installs for a role."""

_OPTIONAL_TYPES: Mapping[str, _TypesByRole] = {
    "ceilometer": {"controller": ("ceilometer_config", "aodh_config"), "compute": ("ceilometer_config",)},
    "ironic": {"controller": ("ironic_config",), "ironic": ("ironic_config",)},
    "murano": {"controller": ("murano_config",)},
    "sahara": {"controller": ("sahara_config",)},
}
"""The resource types of optional services, by the Fuel setting that enables the service and then by role."""

_NEUTRON_SERVER_TYPES = ("neutron_config", "neutron_api_config")
_NEUTRON_AGENT_TYPES = {
    "controller": (
        *("neutron_plugin_ml2", "neutron_agent_ovs"),
        *("neutron_dhcp_agent_config", "neutron_l3_agent_config", "neutron_metadata_agent_config"),
    ),
    "compute": ("neutron_config", "neutron_agent_ovs"),
}
"""The resource types of the Neutron agents, by role.

A network plugin replaces the agents, and such a plugin cannot be recognized by its name. These types are therefore only
predicted if no other plugin is enabled.
"""

_ALL_TYPES = frozenset(OPTION_PATHS)


def find_missing_types(node: Node, settings: Document, seen_types: Collection[str]) -> frozenset[str]:
    """Return the resource types in ``OPTION_PATHS`` whose configuration files are not expected on a node.

    Args:
        node: The node. Its roles are used to predict its services if ``seen_types`` is empty.
        settings: Fuel's settings without overrides, because an override cannot enable a task.
        seen_types: The resource types whose files the last sync found on the node.
    """
    return _ALL_TYPES.difference(seen_types or _predict_types(node, settings))


def _predict_types(node: Node, settings: Document) -> Iterator[str]:
    plugin_names = _list_other_plugins(settings)
    tables = [_CORE_TYPES]
    tables += [table for name, table in _OPTIONAL_TYPES.items() if get_value(settings, (name, "enabled")) is True]
    # A plugin such as detach-keystone moves Keystone to dedicated nodes.
    if not any("keystone" in name for name in plugin_names):
        tables.append({"controller": ("keystone_config",)})
    if settings.get("quantum") is not False:
        tables.append({"controller": _NEUTRON_SERVER_TYPES})
        if not plugin_names:
            tables.append(_NEUTRON_AGENT_TYPES)
    for table in tables:
        for role in filter(node.has_role, table):
            yield from table[role]


def _list_other_plugins(settings: Document) -> list[str]:
    """Return the names of the other enabled plugins. Depending on the release, an entry is a name or a mapping."""
    entries = settings.get("plugins")
    if not isinstance(entries, list):
        return []
    names = (entry.get("name") if isinstance(entry, dict) else entry for entry in entries)
    return [str(name) for name in names if name != PLUGIN_ENTRIES_KEY[0]]


def is_service_missing(resource_type: str, missing_types: Collection[str]) -> bool:
    """Return whether an entry in ``configuration`` belongs to a service that is not on the node.

    ``missing_types`` comes from ``find_missing_types``. The result depends on the entry's Puppet resource type:

    - A type in ``OPTION_PATHS`` is missing if ``missing_types`` contains it.
    - A type that only shares a project prefix, such as ``nova_``, with types in ``OPTION_PATHS`` is missing if all of
      those types are missing.
    - Any other type, such as ``package`` or a plugin's custom type, is never missing.
    """
    resource_type = normalize_type(resource_type)
    if resource_type in OPTION_PATHS:
        return resource_type in missing_types
    project, separator, _ = resource_type.partition("_")
    related_types = [name for name in OPTION_PATHS if separator and name.startswith(f"{project}_")]
    return bool(related_types) and all(name in missing_types for name in related_types)
