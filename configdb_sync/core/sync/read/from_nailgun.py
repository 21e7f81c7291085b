"""Upload Nailgun's deployment data instead of the nodes' files.

Such an upload writes nothing to the nodes, and does not change the sync records. See ``docs/design/sync.md``.

Fuel 10 (Newton) uses two base files, ``node.yaml`` and ``cluster.yaml``, but Nailgun returns one merged mapping per
node, which must be split again. If the files have been synced before, each key remains in its previous data source.
Otherwise, keys that are equal on all nodes are assigned to ``cluster``, and the remaining keys to ``node``.
"""

import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from functools import cached_property

from configdb_sync.basics.common import jsonvalues
from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, is_json_equal
from configdb_sync.basics.hiera.documents import HieraDocument, build_document_from_values
from configdb_sync.basics.hiera.layouts import Layout, extract_facts
from configdb_sync.core.sync.read.context import DocumentSource, RunContext
from configdb_sync.fuel.nodes.nailgun import ASTUTE_FILE, NailgunNodes, build_document_file
from configdb_sync.fuel.nodes.node_files import NodeFile, NodeSnapshot

_FUEL10_DATA_SOURCES = ("node", "cluster")
"""The data sources of Newton's two base files."""


class NailgunSource(DocumentSource):
    """A ``DocumentSource`` for Nailgun's deployment data."""

    supports_writes = False

    def __init__(self, nodes: NailgunNodes) -> None:
        super().__init__()
        self._nodes = nodes

    @cached_property
    def _common_keys(self) -> frozenset[str]:
        return find_common_keys(self._nodes.data.values())

    def prepare_snapshot(self, snapshot: NodeSnapshot, context: RunContext) -> NodeSnapshot:
        """Split a node's data into the base files of its Fuel release."""
        data = self.parse(snapshot.files[ASTUTE_FILE]).values
        facts = extract_facts(Layout.FUEL9, {ASTUTE_FILE: data})
        if detect_release_layout(data) is not Layout.FUEL10:
            return snapshot
        remote = context.open_remote_node(context.run.options.addresses.resolve_facts(facts.scope))
        # Reuse the previous split only if it came from the real files, in which case sync records exist. An earlier
        # upload from Nailgun only guessed the split.
        synced_sources = context.records.load_newer(snapshot.node_id)
        previous_values = (remote.get_values(name) if name in synced_sources else {} for name in _FUEL10_DATA_SOURCES)
        documents = split_node_data(data, self._common_keys, *previous_values)
        values_by_path = {f"{name}.yaml": values for name, values in zip(_FUEL10_DATA_SOURCES, documents, strict=True)}
        files = {path: build_document_file(path, values) for path, values in values_by_path.items()}
        return replace(snapshot, files=files)

    def parse(self, file: NodeFile) -> HieraDocument:
        """Parse a file from ``build_document_file``, which always holds a JSON object."""
        return build_document_from_values(jsonvalues.loads(file.content))


PER_NODE_FACTS = frozenset({"uid", "fqdn"})
"""Keys that are always assigned to the ``node`` data source, even in an environment with a single node."""

_RELEASE_PATTERN = re.compile(r"(?:.*-)?(?P<major>[0-9]{1,3})\.[0-9.]+")
_FUEL10_MAJOR_VERSION = 10


def detect_release_layout(data: Document) -> Layout:
    """Return the file layout of an environment's release.

    ``openstack_version`` (such as ``mitaka-9.0``) takes precedence over the master's ``fuel_version``, because a newer
    master deploys older environments with their original tasks.
    """
    for name in ("openstack_version", "fuel_version"):
        value = data.get(name)
        match = _RELEASE_PATTERN.fullmatch(value) if isinstance(value, str) else None
        if match:
            return Layout.FUEL10 if int(match["major"]) >= _FUEL10_MAJOR_VERSION else Layout.FUEL9
    return Layout.FUEL9


def find_common_keys(node_documents: Iterable[Document]) -> frozenset[str]:
    """Return the top-level keys that have the same value on all nodes."""
    documents = list(node_documents)
    if not documents:
        return frozenset()
    first, others = documents[0], documents[1:]
    return frozenset(
        key
        for key, value in first.items()
        if key not in PER_NODE_FACTS and all(is_json_equal(value, other.get(key, ABSENT)) for other in others)
    )


def split_node_data(
    data: Document, common_keys: Collection[str], previous_node: Document, previous_cluster: Document
) -> tuple[dict[str, Json], dict[str, Json]]:
    """Split a node's data into the values of the data sources ``node`` and ``cluster``.

    ``previous_node`` and ``previous_cluster`` are the values last uploaded from the node's files, if any.
    ``common_keys`` are the keys that are equal on all nodes. A mapping that was in both files is split recursively. Any
    new subkeys are assigned to ``node``, which takes precedence over ``cluster``.
    """
    node_values: dict[str, Json] = {}
    cluster_values: dict[str, Json] = {}
    for key, value in data.items():
        if key in previous_node and key in previous_cluster:
            node_values[key], cluster_values[key] = _split_value(value, previous_node[key], previous_cluster[key])
        elif key not in previous_node and (key in previous_cluster or key in common_keys):
            cluster_values[key] = value
        else:
            node_values[key] = value
    return node_values, cluster_values


def _split_value(value: Json, node_value: Json, cluster_value: Json) -> tuple[Json, Json]:
    """Split a merged value into its ``node`` and ``cluster`` parts, for a key that was present in both files."""
    if all(isinstance(item, Mapping) for item in (value, node_value, cluster_value)):
        return split_node_data(value, (), node_value, cluster_value)
    # If both files had the same value, update both. Otherwise the node value hides the cluster value in Nailgun's data,
    # so keep the previous cluster value.
    return value, value if is_json_equal(node_value, cluster_value) else cluster_value
