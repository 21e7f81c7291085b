"""Compute the service option values that the overrides require.

This module also finds Hiera entries that prevent Puppet from applying the options.

A service's configuration file is compared with the override itself, not with the data that Hiera merges from all files.
The reason is that the merged data may contain ``ensure: absent`` for an option that a rule sets.

This module performs no I/O.
"""

from typing import NamedTuple

from configdb_sync.basics.common.jsonvalues import ABSENT, Json, JsonOrAbsent, is_json_equal
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.option_files import OPTION_FILES
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.overrides.options.service_options import (
    OptionTexts,
    ServiceOption,
    format_option_texts,
    iter_option_parameters,
    parse_option,
)
from configdb_sync.core.overrides.render.node_data import Documents
from configdb_sync.core.overrides.render.rendering import Rendering

_PLAIN_SETTINGS = ("mysql", "rabbitmq", "haproxy")
"""Entries of ``configuration`` that Fuel's manifests read directly. They are not Puppet resource types."""


class DesiredOption(NamedTuple):
    """The desired value of an option in a service's configuration file.

    Attributes:
        key: The overridden key that sets the option.
        texts: The option's values as they should appear in the file. They may contain a secret.
    """

    key: KeyPath
    texts: OptionTexts


def list_desired_options(rendering: Rendering) -> dict[ServiceOption, DesiredOption]:
    """Return the service options that a node's overrides set to a value or remove with ``ensure: absent``.

    Only options in known configuration files are included. An override that is hidden by another Hiera file is omitted,
    because Fuel's next deployment would undo it. A value that contains ``%{`` is also omitted, because only Hiera can
    interpolate it.
    """
    desired = {}
    # If two keys overlap, the longer key sorts last and is therefore reported as the option's key.
    for key in sorted(key for key in rendering.targets if key[0] == CONFIGURATION_KEY):
        for source in rendering.targets[key]:
            for path, leaf in iter_option_parameters(key, get_value(rendering.effective, (source, *key))):
                option = parse_option(path)
                if option is None or option.resource_type not in OPTION_FILES:
                    continue
                if (texts := _find_desired_texts(rendering, path, leaf)) is not None:
                    desired[option] = DesiredOption(key, texts)
    return desired


def _find_desired_texts(rendering: Rendering, path: KeyPath, leaf: Json) -> OptionTexts | None:
    """Return the option values that an overridden parameter requires, or None if it does not determine them."""
    if not is_json_equal(look_up(rendering, path), leaf):
        return None
    if look_up(rendering, (*path[:-1], "ensure")) == "absent":
        return () if path[-1] == "ensure" else None
    is_known_text = leaf not in (None, {}) and "%{" not in str(leaf)
    return format_option_texts(leaf) if path[-1] == "value" and is_known_text else None


def look_up(rendering: Rendering, key: KeyPath) -> JsonOrAbsent:
    """Return a key's value in the highest-priority data source that has it, or ``ABSENT``."""
    source = rendering.find_first_source(key)
    return ABSENT if source is None else get_value(rendering.effective[source], key)


def find_blocking_entries(documents: Documents) -> list[KeyPath]:
    """Return the entries of ``configuration`` that are not Puppet resources, such as ``configuration.mysql``.

    In Fuel 9.2 and later, Puppet stops applying service options when it reaches such an entry, but the task still
    succeeds.
    """
    names: set[str] = set()
    for document in documents.values():
        block = document.get(CONFIGURATION_KEY, ABSENT)
        if isinstance(block, dict):
            names.update(name for name, entry in block.items() if not _holds_resources(name, entry))
    return [(CONFIGURATION_KEY, name) for name in sorted(names)]


def _holds_resources(name: str, entry: JsonOrAbsent) -> bool:
    if not isinstance(entry, dict):
        return False
    return all(name not in _PLAIN_SETTINGS and isinstance(parameters, dict) for parameters in entry.values())
