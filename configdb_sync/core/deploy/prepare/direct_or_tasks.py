"""Decide whether a node's changes can be written directly to its configuration files, without Fuel tasks.

A direct write is correct only if the next Fuel deployment would write the same values. Since Fuel 9.2, this is normally
true: the manifests give priority to the values under the ``configuration`` key, and a final task writes the remaining
options. Each function here returns a reason why a direct write is not safe, or None.

This module performs no I/O.
"""

from collections.abc import Collection, Mapping

from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.common.wording import format_names
from configdb_sync.basics.hiera.keys import OPTION_PARAMETERS, KeyPath, format_key
from configdb_sync.basics.hiera.option_files import OPTION_FILES
from configdb_sync.core.deploy.plan import ChangedKey, NodeChanges
from configdb_sync.core.overrides.options.service_options import (
    ServiceOption,
    find_missing_mapping,
    iter_option_leaves,
    parse_option,
)
from configdb_sync.core.overrides.render.desired_options import DesiredOption
from configdb_sync.core.overrides.render.node_data import Documents
from configdb_sync.core.overrides.tracking.task_effects import OPTIONS_TASK

_FILTER_KEY = "configuration_options"
_ORDINARY_PARAMETERS = frozenset({*OPTION_PARAMETERS, "notify", "subscribe", "require", "before", "tag"})


def find_direct_obstacle(changes: NodeChanges) -> str | None:
    """Return the reason why a node's changes require Fuel tasks, or None."""
    restorable = changes.kept_options | changes.untouched_options
    return changes.data_obstacle or find_key_obstacle(changes.keys, changes.desired_options, restorable)


def find_release_obstacle(task_ids: Collection[str]) -> str | None:
    """Return the reason why this Fuel release does not support writing options directly, or None.

    The release is detected from the IDs of the environment's tasks.
    """
    if OPTIONS_TASK not in task_ids:
        return "before Fuel 9.2, only some tasks apply service options, and the others may overwrite them"
    return None


def find_key_obstacle(
    keys: Collection[ChangedKey],
    desired: Mapping[ServiceOption, DesiredOption],
    restorable: Collection[ServiceOption] = (),
) -> str | None:
    """Return the reason why a node's changed keys require Fuel tasks, or None.

    Args:
        desired: The option values that the node's overrides specify.
        restorable: The options that can be restored now that their overrides are removed. Their original values are
            known, and Fuel has not changed those values since.
    """
    for key in keys:
        name, released = format_key(key.key), key.released_options
        if (key.is_removed or released) and not (released and released.issubset(restorable)):
            return f"only Fuel's tasks can restore the base value of {name}"
        has_values = key.options and all(option in desired and desired[option].texts for option in key.options)
        if not (key.is_removed or has_values):
            return f"only Fuel's tasks can apply {name}"
    return None


def find_data_obstacle(documents: Documents, masker: Masker) -> str | None:
    """Return the reason why a node's effective data may cause Fuel tasks to skip options, or None.

    An example is a ``configuration_options`` key in any file, including Fuel's ``openstack-config`` files. Writing
    options directly is then unsafe, because Fuel's next deployment might not write the same values.

    ``configuration.mysql`` and ``notify`` entries are harmless here. They prevent Fuel's final task from writing
    options at all, so it cannot overwrite an option that was written directly.
    """
    entries: set[KeyPath] = set()
    for document in documents.values():
        if document.get(_FILTER_KEY):
            entries.add((_FILTER_KEY,))
        block = document.get(CONFIGURATION_KEY) or {}
        if malformed := find_missing_mapping((CONFIGURATION_KEY,), block):
            entries.add(malformed)
        for path, _ in iter_option_leaves((CONFIGURATION_KEY,), block):
            option = parse_option(path)
            if option is None or option.resource_type not in OPTION_FILES:
                continue
            _, written_type, _, parameter, *_ = path
            if written_type != option.resource_type:  # This is a Fuel 9.0 name, not a Puppet resource type.
                entries.add(path[:2])
            elif parameter not in _ORDINARY_PARAMETERS:
                entries.add(path[:4])
    if entries:
        names = format_names(sorted(format_key(masker.mask_path(path)) for path in entries))
        return f"Fuel's tasks may skip service options because of {names}"
    return None
