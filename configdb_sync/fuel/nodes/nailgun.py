"""Presents Nailgun's deployment data as read-only node files.

Each node has one file, ``astute.yaml``, with the content that Fuel 9 would upload, serialized as JSON.
``core.sync.read.from_nailgun`` splits it into the data sources of the Fuel 10 layout.
"""

import hashlib
import json
import logging
import threading
from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property

from configdb_sync.basics.common.jsonvalues import Json, dumps, hash_value
from configdb_sync.errors import ConfigDBSyncError, NodeError, NodeFileError
from configdb_sync.fuel.nailgun.client import NODES_PER_REQUEST, NailgunClient
from configdb_sync.fuel.nailgun.node_list import NailgunNodeList
from configdb_sync.fuel.nodes.node_files import NAILGUN_LOCATION, NodeFile, NodeSnapshot

ASTUTE_FILE = "astute.yaml"
_LOG = logging.getLogger(__name__)

NodeData = Mapping[str, Json]


class NailgunNodes:
    """A ``Nodes`` implementation backed by Nailgun's deployment data.

    It includes the nodes in ``node_list``, whether online or offline, but omits nodes that are being deleted. To save
    memory, nodes with equal values share one copy of them.
    """

    def __init__(self, client: NailgunClient, node_list: NailgunNodeList) -> None:
        self._client = client
        self.node_list = node_list
        self._lock = threading.Lock()
        self._has_failed = False
        self._requested_ids: set[str] = set()
        self._data_by_node: dict[str, NodeData] = {}
        self._values_by_hash: dict[str, Json] = {}

    @property
    def location(self) -> str:
        """A constant string that identifies Nailgun as the source of the node files.

        The string omits the URL, so that earlier syncs are still attributed to this source if the URL changes.
        """
        return NAILGUN_LOCATION

    def list_ids(self) -> Sequence[str]:
        """Return the node IDs in numeric order. Raises ``NodeError`` if there are none."""
        node_ids = [
            node.uid for node in self.node_list.nodes if not node.pending_deletion and node.status != "removing"
        ]
        if not node_ids:
            raise NodeError(
                f"environment {self.node_list.environment} of Nailgun {self.node_list.url} has no nodes",
                hint="add nodes to the environment first",
            )
        return node_ids

    @cached_property
    def data(self) -> Mapping[str, NodeData]:
        """The deployment data by node ID, fetched on first use. Raises the errors of ``NailgunClient``."""
        node_ids = self.list_ids()
        for start in range(0, len(node_ids), NODES_PER_REQUEST):
            self._fetch_batch(node_ids, start)
        return self._data_by_node

    def find_data(self, node_id: str) -> list[NodeData] | None:
        """Look up a node's deployment data. This method is thread-safe.

        Nailgun recomputes the data for every request, so this method fetches only the batch of nodes that includes
        ``node_id``.

        Returns:
            A one-element list with the data, an empty list if Nailgun has no data for the node, or None if a request to
                Nailgun has failed.
        """
        with self._lock:
            try:
                if not self._has_failed and node_id not in self._requested_ids and node_id in (ids := self.list_ids()):
                    self._fetch_batch(ids, ids.index(node_id) // NODES_PER_REQUEST * NODES_PER_REQUEST)
            except ConfigDBSyncError as error:
                _LOG.warning("cannot fetch the base values (without overrides) from Nailgun: %s", error)
                self._has_failed = True
            if node_id in self._data_by_node:
                return [self._data_by_node[node_id]]
            return None if self._has_failed else []

    def _fetch_batch(self, node_ids: Sequence[str], start: int) -> None:
        batch_ids = node_ids[start : start + NODES_PER_REQUEST]
        self._requested_ids.update(batch_ids)
        for node_id, values in self._client.get_deployment_data(self.node_list.environment, batch_ids).items():
            self._data_by_node[node_id] = {
                key: self._values_by_hash.setdefault(hash_value(value), value) for key, value in values.items()
            }

    def read(self, node_ids: Sequence[str]) -> Iterator[NodeSnapshot | NodeError]:
        """Yield a snapshot with a single file for each node."""
        for node_id in node_ids:
            document = self.data.get(node_id)
            if document is None:
                yield NodeError(
                    "Nailgun has no deployment data for this node", hint="assign a role to the node first", node=node_id
                )
            else:
                yield NodeSnapshot(node_id, {ASTUTE_FILE: build_document_file(ASTUTE_FILE, document)}, {})

    def write(self, node_id: str, path: str, content: bytes, expected: NodeFile | None) -> NodeFile:
        """Always raise ``NodeFileError``, because Nailgun's data is read-only."""
        raise NodeFileError("Nailgun's deployment data is read-only", node=node_id, file=path)

    def remove(self, node_id: str, expected: NodeFile) -> None:
        """Always raise ``NodeFileError``, because Nailgun's data is read-only."""
        raise NodeFileError("Nailgun's deployment data is read-only", node=node_id, file=expected.path)


def build_document_file(path: str, document: NodeData) -> NodeFile:
    """Return a ``NodeFile`` that contains ``document`` as JSON. Its digest does not depend on key order."""
    content = dumps(dict(document)).encode("ascii")
    digest = hashlib.sha256(json.dumps(document, sort_keys=True).encode("ascii")).hexdigest()
    return NodeFile(path, f"/etc/hiera/{path}", content, digest)
