"""Read node settings from ConfigDB or from Hiera files, and order them by the node's Hiera hierarchy."""

from collections.abc import Iterable, Iterator
from operator import attrgetter

from configdb_sync.basics.common import formats
from configdb_sync.basics.common.names import BOOKKEEPING_DATA_SOURCE, HIERARCHY_KEY
from configdb_sync.basics.hiera import hierarchy
from configdb_sync.basics.hiera.layers import LayerBuilder, NodeSettings
from configdb_sync.configdb.client.batch_reader import BatchReader
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import VALUES, StoredEnvironment
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.errors import DocumentError, NodeError
from configdb_sync.fuel.nodes.node_files import NodeSnapshot
lazy from configdb_sync.basics.hiera.documents import HieraReader


def read_node_settings(
    client: ConfigDBClient,
    environment: StoredEnvironment,
    nodes: Iterable[Node],
    layer_builder: LayerBuilder,
) -> Iterator[tuple[Node, NodeSettings | NodeError]]:
    """Yield each node with its settings, or with the error that prevents reading them.

    Only a few nodes are in memory at a time. Raises ``ConfigDBError``.
    """
    definitions = client.get_definitions(environment)
    bookkeeping = definitions.pop(BOOKKEEPING_DATA_SOURCE, None)
    reader = BatchReader(client, environment.id)

    def read_node(node: Node) -> NodeSettings | NodeError:
        documents = {name: reader.read_effective(node.levels, item.id) for name, item in definitions.items()}
        node_bookkeeping = reader.read(node.levels, bookkeeping.id, VALUES).document if bookkeeping else {}
        formats.NODE_BOOKKEEPING.check(node_bookkeeping)
        try:
            return layer_builder.build(
                node.id, node.levels, documents, hierarchy.from_json(node_bookkeeping.get(HIERARCHY_KEY))
            )
        except NodeError as error:
            return error

    return ((node, read_node(node)) for node in reader.prefetch(nodes, attrgetter("levels")))


def build_settings_from_files(
    snapshot: NodeSnapshot,
    layer_builder: LayerBuilder,
    reader: HieraReader,
    custom_hierarchy: hierarchy.Hierarchy | None,
) -> NodeSettings:
    """Build a node's settings from its Hiera files.

    If ``custom_hierarchy`` is given, it is used instead of the node's ``hiera.yaml``. Raises ``DocumentError`` if a
    data file cannot be parsed.
    """
    node_hierarchy = custom_hierarchy or hierarchy.UNKNOWN_HIERARCHY
    if snapshot.hiera_yaml is not None and custom_hierarchy is None:
        try:
            node_hierarchy = hierarchy.parse(snapshot.hiera_yaml)
        except DocumentError as error:
            node_hierarchy = node_hierarchy.with_rejection(error)
    documents_by_path = {}
    for path, file in snapshot.files.items():
        try:
            documents_by_path[path] = reader.read(file.content).values
        except DocumentError as error:
            raise error.with_context(node=snapshot.node_id, file=path) from None
    return layer_builder.build_from_files(snapshot.node_id, documents_by_path, snapshot.errors, node_hierarchy)
