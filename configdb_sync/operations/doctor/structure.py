"""Detect changes to a synced environment's levels and components that break the next sync.

Any client of the ConfigDB API can make such a change. ``doctor`` and the embedded server's warning header both use
``check_structure``, so they name the same repair.
"""

import json
from collections.abc import Collection, Sequence
from urllib.parse import quote

from configdb_sync.basics.common.jsonvalues import Document
from configdb_sync.basics.common.names import BOOKKEEPING_DATA_SOURCE, format_bookkeeping_component_name
from configdb_sync.basics.settings.parsers import DEFAULT_LEVELS, Levels
from configdb_sync.configdb.client.addresses import Addresses, read_recorded_levels
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import StoredEnvironment
from configdb_sync.core.inventory.storage import list_indexed_ids
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.errors import EnvironmentMismatchError


def check_structure(client: ConfigDBClient, environment_id: int, levels: Levels) -> None:
    """Check that a previously synced environment can still be synced. ``levels`` is the setting of that name.

    A missing data source is not reported, because the next sync creates it again.

    Raises:
        EnvironmentMismatchError: The environment needs a repair, which the hint describes.
        SettingsError: A template in ``levels`` is invalid.
        ConfigDBError: ConfigDB cannot be read, or two data sources have the same name.
    """
    Addresses(environment_id, levels).validate()
    environment = client.get_environment(environment_id)
    if environment is None:
        raise _build_loss_error(environment_id, "is missing from this ConfigDB", ", which removes all overrides")
    capabilities = client.get_capabilities()
    if not (capabilities.supports_updates and capabilities.supports_level_listing):
        return  # On tuning-box 0.1.0, nobody can change an existing environment.
    bookkeeping = _read_bookkeeping(client, environment)
    recorded_levels = read_recorded_levels(bookkeeping)
    # The operator may have added levels to both the environment and the settings since the last sync.
    follows_settings = client.has_levels(environment, [name for name, _ in levels]) and (
        recorded_levels is None or Addresses(environment_id, levels).starts_with(recorded_levels)
    )
    names = [name for name, _ in (levels if follows_settings else recorded_levels or DEFAULT_LEVELS)]
    used_names = {name for name in environment.levels if client.list_level_values(environment_id, name)}
    if not client.has_levels(environment, names):
        raise EnvironmentMismatchError(
            f"environment {environment_id} was synced with the hierarchy levels {json.dumps(names)}, but now has"
            f" {json.dumps(environment.levels)}, so deployments can fail",
            hint=_format_repair(environment_id, _list_level_repairs(environment, names, used_names)),
        )
    # Removing a level deletes its documents. A sync uploads them again by itself only if there are no overrides.
    has_lost_nodes = not used_names and list_indexed_ids(bookkeeping)
    if has_lost_nodes and OverrideStorage.open(client, environment_id).read_rules().revision:
        raise _build_loss_error(environment_id, "has lost its nodes' data in ConfigDB", "")


def _read_bookkeeping(client: ConfigDBClient, environment: StoredEnvironment) -> Document:
    """Return the environment's metadata. Raises ``EnvironmentMismatchError`` if a sync would not find it."""
    components, name = client.list_components(), format_bookkeeping_component_name(environment.id)
    definition = client.get_definitions(environment, components).get(BOOKKEEPING_DATA_SOURCE)
    component = next((component for component in components if component.name == name), None)
    if definition is not None and component is not None:
        return client.get_values(environment.id, (), definition.id)
    if definition is None and component is None:
        return {}  # Another tool created the environment, and no sync has had to write to it yet.
    repair = None
    if definition is not None:
        repair = _format_patch(f"/components/{definition.component_id}", name=name)
    elif component is not None and component.id not in environment.components:
        repair = _format_patch(f"/environments/{environment.id}", components=[*environment.components, component.id])
    elif component is not None and len(component.definitions) == 1:
        repair = _format_patch(f"/resource_definitions/{component.definitions[0].id}", name=BOOKKEEPING_DATA_SOURCE)
    raise EnvironmentMismatchError(
        f"environment {environment.id} lacks the data source {BOOKKEEPING_DATA_SOURCE!r} of the component {name!r},"
        " which holds the override rules",
        hint=_format_repair(environment.id, [repair]) if repair else "restore ConfigDB from a backup",
    )


def _list_level_repairs(environment: StoredEnvironment, names: Sequence[str], used_names: Collection[str]) -> list[str]:
    """Return the requests that restore the levels ``names``. ``used_names`` are the levels that have documents."""
    missing_names = [name for name in names if name not in environment.levels]
    other_names = [name for name in environment.levels if name not in names]
    if len(other_names) != len(missing_names):
        other_names = [name for name in other_names if name in used_names]
    # Replacing the list would delete the documents of a renamed level, so such a level gets its old name back first.
    old_names = dict(zip(reversed(other_names), reversed(missing_names), strict=False))
    path = f"/environments/{environment.id}"
    requests = [
        _format_patch(f"{path}/hierarchy_levels/{quote(name, safe='')}", name=old_name)
        for name, old_name in old_names.items()
    ]
    if [old_names.get(name, name) for name in environment.levels] != list(names):
        requests.append(_format_patch(path, hierarchy_levels=names))
    return requests


def _format_patch(path: str, **body: object) -> str:
    return f"PATCH {path} {json.dumps(body)}"


def _format_repair(environment_id: int, requests: Sequence[str]) -> str:
    return f"send {' and '.join(requests)} to ConfigDB, and then run `configdb-sync doctor --env {environment_id}`"


def _build_loss_error(environment_id: int, problem: str, effect: str) -> EnvironmentMismatchError:
    return EnvironmentMismatchError(
        f"environment {environment_id} was synced, but {problem}, so deployments fail on nodes that have overrides",
        hint="restore ConfigDB from a backup, or upload the nodes' data again with"
        f" `configdb-sync sync --env {environment_id} --accept-configdb`{effect}",
    )
