"""Decide whether a node's changes can be written to its services' files without any of Fuel's tasks (U38). No I/O.

Such a *direct* batch is right only if Fuel's next deployment would write the same lines. From Fuel 9.2 on it does:
the manifests prefer the values under ``configuration`` to their own, and a last task writes the remaining options.
Each function here returns a reason why that may not hold, or None.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import CONFIGURATION_KEY, format_names
from configdb_sync.basics.hiera.keys import OPTION_PARAMETERS, KeyPath, format_key
from configdb_sync.basics.hiera.option_files import OPTION_FILES
from configdb_sync.core.deploy.plan import ChangedKey
from configdb_sync.core.overrides.desired_options import WantedOption
from configdb_sync.core.overrides.node_data import Documents
from configdb_sync.core.overrides.service_options import (
    ServiceOption,
    find_missing_mapping,
    iter_option_leaves,
    parse_option,
)
from configdb_sync.core.overrides.tracking.task_effects import OPTIONS_TASK

_FILTER_KEY = "configuration_options"
_ORDINARY_PARAMETERS = frozenset({*OPTION_PARAMETERS, "notify", "subscribe", "require", "before", "tag"})


def find_release_obstacle(task_ids: Collection[str]) -> str | None:
    """Judge the release, given the IDs of the environment's tasks."""
    if OPTIONS_TASK not in task_ids:
        return "before Fuel 9.2, only some tasks apply service options, and the others may overwrite them"
    return None


def find_key_obstacle(
    keys: Collection[ChangedKey],
    wanted: Mapping[ServiceOption, WantedOption],
    returning: Collection[ServiceOption] = (),
) -> str | None:
    """Judge a node's changed keys, given what its overrides want in the files.

    ``returning`` are the released options whose original lines are known, and are still Fuel's last word (U40).
    """
    for key in keys:
        name, released = format_key(key.key), key.released_options
        if (key.is_removed or released) and not (released and released.issubset(returning)):
            return f"only Fuel's tasks know which value {name} has without the override"
        has_values = key.options and all(option in wanted and wanted[option].texts for option in key.options)
        if not (key.is_removed or has_values):
            return f"only Fuel's tasks can apply {name}"
    return None


def find_data_obstacle(documents: Documents, masker: Masker) -> str | None:
    """Judge a node's effective data, which includes Fuel's own ``openstack-config`` files.

    ``configuration.mysql`` and ``notify`` are no obstacles. They only stop the last task, which changes no line then.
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
            if written_type != option.resource_type:  # It has the name of Fuel 9.0, which is no resource type.
                entries.add(path[:2])
            elif parameter not in _ORDINARY_PARAMETERS:
                entries.add(path[:4])
    if entries:
        names = format_names(sorted(format_key(masker.mask_path(path)) for path in entries))
        return f"Fuel's tasks may skip service options because of {names}"
    return None
