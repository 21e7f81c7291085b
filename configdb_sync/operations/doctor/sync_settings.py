"""Try the ``data_sources`` and ``levels`` settings with the code of a sync, without contacting any node.

Whether these settings work depends on the nodes' facts, and on what earlier syncs have stored in ConfigDB.
"""

from collections.abc import Iterator
from contextlib import suppress

from configdb_sync.basics.common.jsonvalues import Document
from configdb_sync.basics.hiera.data_source_config import list_data_sources
from configdb_sync.basics.hiera.layers import BASE_SOURCES, identify_node
from configdb_sync.basics.hiera.layouts import Layout, NodeFacts
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.core.inventory.storage import load_inventory, read_remembered_data_sources
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.core.sync.options import RunOptions
from configdb_sync.core.sync.read.configdb_environment import RemoteEnvironment
from configdb_sync.errors import NodeError, SettingsError

_SAMPLE_SIZE = 10
"""A setting that fails every sync shows on any few nodes, and reading all of a large environment is slow."""
_LEVELS_HINT = "in `levels`, use facts that every node has, and end with a level such as 'nodes=%{uid}'"


def check_new_environment(options: RunOptions, known_facts: Document) -> None:
    """Raise ``SettingsError`` if no environment can be synced with the settings, whatever its Fuel release."""
    addresses = options.addresses
    if addresses.node_level in addresses.constant_levels:
        raise SettingsError(f"hierarchy level {addresses.node_level!r} is the same for all nodes", hint=_LEVELS_HINT)
    with suppress(SettingsError):
        list_data_sources(Layout.FUEL10, known_facts, options.data_sources)
        return
    list_data_sources(Layout.FUEL9, known_facts, options.data_sources)


def check_synced_environment(client: ConfigDBClient, remote: RemoteEnvironment, options: RunOptions) -> None:
    """Raise ``SettingsError`` if the settings do not work for the stored nodes. ``remote`` must be loaded."""
    options = options.with_remembered_data_sources(read_remembered_data_sources(remote.root_bookkeeping))
    for layout, facts in _iter_sample_nodes(client, options):
        list_data_sources(layout, facts.scope, options.data_sources)
        try:
            remote.claim_level(options.addresses.resolve_facts(facts.scope), facts.uid)
        except NodeError as error:
            raise SettingsError(f"node {facts.uid}: {error.message}", hint=_LEVELS_HINT) from None


def _iter_sample_nodes(client: ConfigDBClient, options: RunOptions) -> Iterator[tuple[Layout, NodeFacts]]:
    environment_id = options.environment
    inventory = load_inventory(client, environment_id, levels=options.levels, data_sources=(), fqdns={})
    definitions = OverrideStorage.open(client, environment_id).definitions
    base_ids = {name: definitions[name] for name in BASE_SOURCES if name in definitions}
    for node in [node for node in inventory.nodes if node.id not in inventory.missing_ids][:_SAMPLE_SIZE]:
        documents = {name: client.get_values(environment_id, node.levels, key) for name, key in base_ids.items()}
        with suppress(NodeError):  # The next sync uploads a missing base document again.
            yield identify_node(documents)
