"""Store the node inventory in ConfigDB, so that any master can resolve names without reading every node's values.

The node index is stored under one key of the environment's bookkeeping document, where configdb-sync keeps its own
data. The index is only a cache. A node that is not indexed is identified from its uploaded values.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

import msgspec

from configdb_sync.basics.common import formats
from configdb_sync.basics.common.jsonvalues import Document, Json, dumps, loads
from configdb_sync.basics.common.names import BOOKKEEPING_DATA_SOURCE, LevelPath
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.hiera.data_source_config import check_entries
from configdb_sync.basics.hiera.layers import BASE_SOURCES, identify_node
from configdb_sync.basics.settings.parsers import Levels
from configdb_sync.configdb.client import changes
from configdb_sync.configdb.client.addresses import Addresses, KnownFqdns, read_recorded_levels
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import Definition, DocumentAddress, StoredEnvironment
from configdb_sync.core.inventory.nodes import Inventory, Node, get_innermost_name
from configdb_sync.errors import NodeError, SettingsError, UnsupportedError

_INDEX_KEY = "inventory"
_REMEMBERED_KEY = "remembered_data_sources"


@dataclass(frozen=True)
class _Index:
    nodes: tuple[Node, ...] = ()
    data_sources: tuple[Json, ...] | None = None
    missing_ids: tuple[str, ...] = ()


def load_inventory(
    client: ConfigDBClient, environment_id: int, *, levels: Levels, data_sources: Sequence[Json], fqdns: KnownFqdns
) -> Inventory:
    """Read the inventory of an environment.

    Args:
        levels, data_sources: Fallback settings, used if no sync has recorded them.
        fqdns: The FQDNs that this master has seen, by node ID. They are used if the ConfigDB server cannot list its
            nodes.

    Raises ``UnknownNameError`` if the environment does not exist, and ``ConfigDBError``.
    """
    environment = changes.require_environment(client, environment_id)
    definitions = client.get_definitions(environment)
    bookkeeping = _read_bookkeeping(client, environment_id, definitions)
    addresses = Addresses(environment_id, read_recorded_levels(bookkeeping) or levels)
    index = _parse_index(bookkeeping)
    level_names = [name for name, _ in addresses.levels]
    nodes_by_id = {node.id: node for node in index.nodes if [name for name, _ in node.levels] == level_names}
    indexed_levels = {level for node in nodes_by_id.values() for level in node.levels}
    unindexed_paths = [
        path for path in _list_level_paths(client, environment, addresses, fqdns) if path[-1] not in indexed_levels
    ]
    for path in unindexed_paths:
        if get_innermost_name(path) == addresses.node_level:
            with suppress(NodeError):
                node = _read_node(client, definitions, addresses, path)
                nodes_by_id.setdefault(node.id, node)
    occupied_levels = {level for node in nodes_by_id.values() for level in node.levels}
    return Inventory(
        addresses,
        _sort_nodes(nodes_by_id.values()),
        tuple(data_sources) if index.data_sources is None else index.data_sources,
        tuple(path for path in unindexed_paths if path[-1] not in occupied_levels),
        index.missing_ids,
    )


def load_addresses(client: ConfigDBClient, environment_id: int, levels: Levels) -> Addresses:
    """Return the mapping of an environment's nodes to their levels. Unlike ``load_inventory``, this reads no nodes."""
    definitions = client.get_definitions(changes.require_environment(client, environment_id))
    return Addresses(
        environment_id, read_recorded_levels(_read_bookkeeping(client, environment_id, definitions)) or levels
    )


def add_to_index(
    bookkeeping: Document, nodes: Collection[Node], data_sources: Sequence[Json], existing_ids: Collection[str] | None
) -> dict[str, Json]:
    """Add or update nodes in the node index, and return the updated copy of the ``bookkeeping`` document.

    Indexed nodes that are not in ``existing_ids`` are marked as missing. If ``existing_ids`` is None, the other nodes
    keep their current status.
    """
    index = _merge_nodes_into_index(_parse_index(bookkeeping), nodes, existing_ids)
    return _replace_index(bookkeeping, replace(index, data_sources=tuple(data_sources)))


def remember_data_sources(bookkeeping: Document, entries: Sequence[Json]) -> dict[str, Json]:
    """Return a copy of the ``bookkeeping`` document that stores the entries of ``--data-sources``."""
    return {**bookkeeping, _REMEMBERED_KEY: list(entries)}


def read_remembered_data_sources(bookkeeping: Document) -> list[str]:
    """Return the entries that ``remember_data_sources`` stored. Invalid entries count as none, and fail no sync."""
    try:
        entries = msgspec.convert(bookkeeping.get(_REMEMBERED_KEY, []), list[str])
        check_entries(entries)
    except msgspec.ValidationError, SettingsError:
        return []
    return entries


def read_synced_data_sources(bookkeeping: Document) -> tuple[Json, ...]:
    """Return the entries of the ``data_sources`` setting that the last sync used."""
    return _parse_index(bookkeeping).data_sources or ()


def list_indexed_ids(bookkeeping: Document) -> list[str]:
    """Return the IDs of the nodes in the index."""
    return [node.id for node in _parse_index(bookkeeping).nodes]


def find_missing_ids(bookkeeping: Document, nodes: Collection[Node], existing_ids: Collection[str]) -> tuple[str, ...]:
    """Return the IDs of the nodes that ``add_to_index`` would mark as missing."""
    return _merge_nodes_into_index(_parse_index(bookkeeping), nodes, existing_ids).missing_ids


def _merge_nodes_into_index(index: _Index, nodes: Collection[Node], existing_ids: Collection[str] | None) -> _Index:
    """Return the index with ``nodes`` added, replacing any entries with the same ID or level. See ``add_to_index``."""
    node_ids, node_levels = {node.id for node in nodes}, {node.levels[-1:] for node in nodes}
    other_nodes = [node for node in index.nodes if node.id not in node_ids and node.levels[-1:] not in node_levels]
    missing_ids = tuple(
        node.id
        for node in other_nodes
        if (node.id in index.missing_ids if existing_ids is None else node.id not in existing_ids)
    )
    return _Index(_sort_nodes([*other_nodes, *nodes]), index.data_sources, missing_ids)


def remove_from_index(client: ConfigDBClient, address: DocumentAddress, node_ids: Collection[str]) -> None:
    """Remove nodes from the node index, which is stored in the document at ``address``. Raises ``ConfigDBError``."""

    def remove_nodes(bookkeeping: dict[str, Json]) -> dict[str, Json]:
        index = _parse_index(bookkeeping)
        remaining_nodes = tuple(node for node in index.nodes if node.id not in node_ids)
        if remaining_nodes == index.nodes:
            return bookkeeping
        missing_ids = tuple(node_id for node_id in index.missing_ids if node_id not in node_ids)
        return _replace_index(bookkeeping, _Index(remaining_nodes, index.data_sources, missing_ids))

    changes.update_document(client, address, remove_nodes)


def _read_bookkeeping(client: ConfigDBClient, environment_id: int, definitions: Mapping[str, Definition]) -> Document:
    if BOOKKEEPING_DATA_SOURCE not in definitions:
        return {}
    return formats.ENVIRONMENT_BOOKKEEPING.read(
        client.get_values(environment_id, (), definitions[BOOKKEEPING_DATA_SOURCE].id)
    )


def _parse_index(bookkeeping: Document) -> _Index:
    try:
        return msgspec.convert(bookkeeping.get(_INDEX_KEY, {}), _Index)
    except msgspec.ValidationError:
        return _Index()


def _replace_index(bookkeeping: Document, index: _Index) -> dict[str, Json]:
    return {**bookkeeping, _INDEX_KEY: loads(dumps(msgspec.to_builtins(index)))}


def _sort_nodes(nodes: Iterable[Node]) -> tuple[Node, ...]:
    return tuple(sorted(nodes, key=lambda node: natural_sort_key(node.id)))


def _list_level_paths(
    client: ConfigDBClient, environment: StoredEnvironment, addresses: Addresses, fqdns: KnownFqdns
) -> list[LevelPath]:
    """Return a path to every level value of the environment."""
    paths: list[LevelPath] = []
    parent_path: LevelPath = ()
    try:
        for level_name in environment.levels:
            level_values = client.list_level_values(environment.id, level_name)
            paths += [(*parent_path, (level_name, value)) for value in level_values]
            # Only the innermost level identifies a document, so any value works for an outer level. The embedded server
            # lists only level values that hold documents directly, so the list may be empty.
            parent_path = (
                *parent_path,
                (level_name, level_values[0] if level_values else addresses.constant_levels.get(level_name, "any")),
            )
    except UnsupportedError:
        candidates = (addresses.resolve_node(node_id, fqdn) for node_id in fqdns for fqdn in fqdns[node_id])
        return [path for path in candidates if path is not None]
    return paths


def _read_node(
    client: ConfigDBClient, definitions: Mapping[str, Definition], addresses: Addresses, path: LevelPath
) -> Node:
    """Identify the node whose base documents are stored at ``path``. Raises ``NodeError`` if there is none."""
    documents = {
        name: client.get_values(addresses.environment, path, definitions[name].id)
        for name in BASE_SOURCES
        if name in definitions
    }
    _, facts = identify_node(documents)
    levels = addresses.resolve_facts(facts.scope)
    return Node.from_facts(facts, (*levels[:-1], path[-1]) if len(levels) == len(path) else path)
