"""What a node's Puppet reads: the effective data of its data sources, in the order of its hierarchy (U24)."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from itertools import islice

from configdb_sync.common.names import HIERARCHY_KEY, RECORDS_DATA_SOURCE, LevelPath
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb.document_cache import DocumentCache
from configdb_sync.configdb.model import StoredEnvironment
from configdb_sync.errors import NodeError
from configdb_sync.hiera.hierarchy import from_json
from configdb_sync.hiera.layers import LayerBuilder, NodeSettings


def read_node_settings(
    client: ConfigDBClient,
    environment: StoredEnvironment,
    nodes: Mapping[str, LevelPath],
    arrangement: LayerBuilder,
    *,
    parallel: int = 4,
) -> Iterator[tuple[str, NodeSettings | NodeError]]:
    """Yield the settings of nodes (level value to place) as ConfigDB has them, or why a node has none.

    No more than a few nodes are held at a time. Raises ``ConfigDBError``.
    """
    definitions = client.get_definitions(environment)
    records = definitions.get(RECORDS_DATA_SOURCE) if arrangement.hierarchy is None else None
    definitions = {name: one for name, one in definitions.items() if name != RECORDS_DATA_SOURCE}

    cache = DocumentCache(client, environment.id)

    def read(node: str) -> NodeSettings | NodeError:
        etags = client.get_etags(environment.id, nodes[node])
        documents = {
            name: cache.read(nodes[node], source.id, "effective", etags) for name, source in definitions.items()
        }
        kept = {} if records is None else cache.read(nodes[node], records.id, "values", etags)
        try:
            return arrangement.build(node, nodes[node], documents, from_json(kept.get(HIERARCHY_KEY)))
        except NodeError as error:
            return error

    with ThreadPoolExecutor(max_workers=max(1, parallel)) as pool:
        left = iter(nodes)
        while some := list(islice(left, max(1, parallel))):
            yield from zip(some, pool.map(read, some), strict=True)
