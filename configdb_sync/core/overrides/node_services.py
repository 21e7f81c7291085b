"""Decide which services a node has, so that it gets no option of another (F10). This module does no I/O.

From Fuel 9.2 on, the task ``create_resources`` writes every option in a node's Hiera data, in every deployment. It
fails if the service's directory is missing. So a sync notes which of the services' files exist, and those decide.

A node that has none of them is either new or runs no such service. A new node gets its packages after the stage
``main``, so its roles and Fuel's settings must tell. If they leave any doubt, the option waits until the file is seen.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import TypeAlias

from configdb_sync.basics.common.jsonvalues import Document
from configdb_sync.basics.hiera.data_source_config import PLUGIN_ENTRIES_KEY
from configdb_sync.basics.hiera.option_files import OPTION_PATHS
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.service_options import normalize_type

_TypesByRole: TypeAlias = Mapping[str, tuple[str, ...]]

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
"""The same for the services that an environment can switch off, by the setting that does it."""

_NEUTRON_SERVER_TYPES = ("neutron_config", "neutron_api_config")
_NEUTRON_AGENT_TYPES = {
    "controller": (
        *("neutron_plugin_ml2", "neutron_agent_ovs"),
        *("neutron_dhcp_agent_config", "neutron_l3_agent_config", "neutron_metadata_agent_config"),
    ),
    "compute": ("neutron_config", "neutron_agent_ovs"),
}
"""A network plugin replaces these, and its name does not show that it is one."""

_ALL_TYPES = frozenset(OPTION_PATHS)


def find_missing_types(node: Node, settings: Document, seen_types: Collection[str]) -> frozenset[str]:
    """Return the resource types of ``OPTION_PATHS`` whose files a node does not have, and is not certain to get.

    ``settings`` are Fuel's own, because an override cannot switch a task on. ``seen_types`` are from the last sync.
    """
    return _ALL_TYPES.difference(seen_types or _predict_types(node, settings))


def _predict_types(node: Node, settings: Document) -> Iterator[str]:
    plugin_names = _list_other_plugins(settings)
    tables = [_CORE_TYPES]
    tables += [table for name, table in _OPTIONAL_TYPES.items() if get_value(settings, (name, "enabled")) is True]
    # A plugin such as detach-keystone moves it to nodes of its own.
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
    """Return whether a node lacks the service of an entry in ``configuration``, given ``find_missing_types``.

    An unlisted type such as ``swift_proxy_config`` belongs to the project that it is named after. Any other entry, such
    as ``package`` or a plugin's own type, goes to every node.
    """
    resource_type = normalize_type(resource_type)
    if resource_type in OPTION_PATHS:
        return resource_type in missing_types
    project, separator, _ = resource_type.partition("_")
    related_types = [name for name in OPTION_PATHS if separator and name.startswith(f"{project}_")]
    return bool(related_types) and all(name in missing_types for name in related_types)
