"""Fuel's key ``configuration``, which sets any option of a service (U25). No I/O.

Its levels are a Puppet resource type, a title and a parameter: ``configuration.nova_config.DEFAULT/debug.value``.
Every task merges the key from all files.
"""

from __future__ import annotations

from collections.abc import Iterator
from difflib import get_close_matches
from typing import NamedTuple

from configdb_sync.common.jsonvalues import ABSENT, Json, JsonOrAbsent
from configdb_sync.common.names import CONFIGURATION_KEY
from configdb_sync.hiera.keys import KeyPath
from configdb_sync.inventory.keys import get_value, iter_leaves
from configdb_sync.overrides.node_data import Documents

SYNTAX_HINT = (
    "write an option like configuration.nova_config.DEFAULT/debug.value,"
    ' and quote a title that contains a dot ("SECTION/a.b")'
)

FUEL_9_0_NAMES = {
    "ceilometer_config": "ceilometer",
    "cinder_config": "cinder",
    "glance_api_config": "glance_api",
    "glance_cache_config": "glance_cache",
    "glance_glare_config": "glare_config",
    "glance_registry_config": "glance_registry",
    "heat_config": "heat",
}
"""The resource types that have another name under ``configuration`` in Fuel 9.0."""

_KNOWN_TYPES = frozenset(
    {
        *FUEL_9_0_NAMES,
        *FUEL_9_0_NAMES.values(),
        *("keystone_config", "nova_config", "nova_paste_api_ini", "neutron_config", "neutron_api_config"),
        *("neutron_dhcp_agent_config", "neutron_l3_agent_config", "neutron_metadata_agent_config"),
        *("neutron_sriov_agent_config", "neutron_agent_ovs", "neutron_plugin_ml2"),
    }
)
"""Common types, to recognize misspellings of them. Their titles are ``SECTION/OPTION``."""

_PARAMETERS = frozenset({"value", "ensure", "secret"})
_PARAMETER_DEPTH = 4
_MIN_TYPO_SIMILARITY = 0.9


class ServiceOption(NamedTuple):
    """A Puppet resource that ``configuration`` sets, such as ``nova_config`` with the title ``DEFAULT/debug``."""

    resource_type: str
    title: str

    def __str__(self) -> str:
        return f"{self.resource_type}[{self.title}]"


_NO_OPTIONS: frozenset[ServiceOption] = frozenset()
"""Shared, because a run keeps the options of every overridden key on every node, and most keys have none."""


def list_options(documents: Documents, key: KeyPath) -> frozenset[ServiceOption]:
    """Return the options at, above or below a key in a node's documents, with Puppet's names for their types."""
    types_by_old_name = {old_name: resource_type for resource_type, old_name in FUEL_9_0_NAMES.items()}
    prefix = key[: _PARAMETER_DEPTH - 1]
    options = frozenset(
        ServiceOption(types_by_old_name.get(path[1], path[1]), path[2])
        for document in documents.values()
        for path, _ in iter_option_leaves(prefix, get_value(document, prefix))
        if len(path) >= _PARAMETER_DEPTH
    )
    return options or _NO_OPTIONS


def iter_option_leaves(key: KeyPath, value: JsonOrAbsent) -> Iterator[tuple[KeyPath, Json]]:
    """Yield the paths and values that setting ``key`` puts under ``configuration``, if any."""
    if key[0] == CONFIGURATION_KEY and value is not ABSENT:
        yield from iter_leaves(value, key)


def find_missing_mapping(key: KeyPath, value: JsonOrAbsent) -> KeyPath | None:
    """Return a path that would not hold a mapping although Puppet needs one there. That makes its tasks fail."""
    leaves = iter_option_leaves(key, value)
    return next((path for path, leaf in leaves if len(path) < _PARAMETER_DEPTH and leaf != {}), None)


def find_likely_mistake(key: KeyPath, value: JsonOrAbsent) -> str | None:
    """Return a hint if a new key under ``configuration`` does not look like the option of a service."""
    for path, _ in iter_option_leaves(key, value):
        if len(path) != _PARAMETER_DEPTH or path[-1] not in _PARAMETERS:
            return SYNTAX_HINT
        _, resource_type, title, _ = path
        if resource_type in _KNOWN_TYPES:
            if "/" not in title.strip("/"):
                return SYNTAX_HINT
            continue
        for spelling in (resource_type, f"{resource_type}_config"):
            if similar_types := get_close_matches(spelling, _KNOWN_TYPES, 1, _MIN_TYPO_SIMILARITY):
                return f"check the resource type, which resembles {similar_types[0]}"
    return None
