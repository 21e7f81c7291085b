"""Look up documents in ConfigDB by the name of their data source."""

from configdb_sync.basics.common.names import LevelPath
from configdb_sync.configdb.client import changes
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import DocumentAddress


def resolve_address(client: ConfigDBClient, env_id: int, levels: LevelPath, data_source: str) -> DocumentAddress:
    """Return the address of a data source at a level."""
    environment = changes.require_environment(client, env_id)
    return changes.resolve_address_in(client, environment, client.get_definitions(environment), levels, data_source)
