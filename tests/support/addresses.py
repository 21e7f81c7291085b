"""Look up documents in ConfigDB by the name of their data source."""

from configdb_sync.basics.common.names import LevelPath
from configdb_sync.configdb.client import changes
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import DocumentAddress
from configdb_sync.core.overrides.store.storage import OverrideStorage


def resolve_address(client: ConfigDBClient, env_id: int, levels: LevelPath, data_source: str) -> DocumentAddress:
    """Return the address of a data source at a level."""
    ordered_levels = changes.order_levels(client, changes.require_environment(client, env_id), levels)
    return OverrideStorage.open(client, env_id).build_address(ordered_levels, data_source)
