"""Extract the service options from a file that was written for ``fuel openstack-config``.

Such a file lists Puppet resources by type and title. The ``fuel`` client requires a top-level ``configuration`` key
around the resources. Nailgun's API and Fuel's test templates omit that key, so both forms are accepted.

This module performs no I/O.
"""

from typing import NamedTuple

from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.overrides.options.service_options import PRESENT, is_file_option, parse_option, restore_spelling
from configdb_sync.errors import SettingsError


class OpenStackConfig(NamedTuple):
    """A parsed openstack-config file.

    Attributes:
        values: The values to set, by key.
        left_out: The keys that were skipped because they are not service options.
    """

    values: dict[KeyPath, Json]
    left_out: list[KeyPath]


def is_openstack_config(document: Json) -> bool:
    """Return whether a parsed document is an openstack-config file rather than an overrides file."""
    if not isinstance(document, dict) or document.keys() & {"version", "overrides"}:
        return False
    return CONFIGURATION_KEY in document or any(isinstance(entry, dict) for entry in document.values())


def parse_openstack_config(document: dict[str, Json], spelling: Json) -> OpenStackConfig:
    """Split a file into options and other entries. ``spelling`` is the document with its scalars as written.

    Raises ``SettingsError`` for an option without a value.
    """
    if CONFIGURATION_KEY not in document:
        document, spelling = {CONFIGURATION_KEY: document}, {CONFIGURATION_KEY: spelling}
    config = OpenStackConfig({}, [(str(name),) for name in document if name != CONFIGURATION_KEY])
    for resource_type, resources in _get_children(document[CONFIGURATION_KEY]).items():
        if not isinstance(resources, dict):
            config.left_out.append((CONFIGURATION_KEY, resource_type))
        for title, resource in _get_children(resources).items():
            key = (CONFIGURATION_KEY, resource_type, title)
            _add_resource(config, key, restore_spelling(key, _get_children(resource), get_value(spelling, key)))
    return config


def list_superseded_keys(key: KeyPath) -> list[KeyPath]:
    """Return the keys that become obsolete when ``key`` is set.

    Setting an option's value cancels an earlier ``ensure: absent``, and vice versa.
    """
    parameters = {"value": ["ensure"], "ensure": ["value", "secret"]}.get(key[-1], [])
    return [(*key[:-1], parameter) for parameter in parameters]


def _add_resource(config: OpenStackConfig, key: KeyPath, parameters: dict[str, Json]) -> None:
    main_parameter = "value" if parameters.get("ensure", PRESENT) == PRESENT else "ensure"
    option = parse_option((*key, main_parameter))
    if option is None or not is_file_option(option):
        config.left_out.append(key)
        return
    if main_parameter not in parameters:
        raise SettingsError(
            f"the option {format_key((*key, main_parameter))} has no value",
            hint="write 'value: VALUE' below its name, with a space after the colon, or 'ensure: absent' to remove it",
        )
    for name, value in parameters.items():
        if name in {main_parameter, "secret"}:
            config.values[*key, name] = value
        elif name not in {"value", "ensure"}:
            config.left_out.append((*key, name))


def _get_children(value: Json) -> dict[str, Json]:
    return {str(name): child for name, child in value.items()} if isinstance(value, dict) else {}
