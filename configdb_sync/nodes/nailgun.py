"""Nailgun's deployment data of nodes, presented as files (U21).

The data of a node is one file, ``astute.yaml``, as 9.x uploads it, in JSON. Read only. ``sync.nailgun_source`` decides
which data sources of Fuel 10's layout it belongs to.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property

from configdb_sync.common.jsonvalues import Json, dumps, hash_value
from configdb_sync.errors import NodeError, NodeFileError
from configdb_sync.nailgun.client import NailgunClient
from configdb_sync.nailgun.roster import Roster
from configdb_sync.nodes.node_files import NAILGUN_LOCATION, NodeFile, NodeSnapshot

ASTUTE_FILE = "astute.yaml"

_NODES_PER_REQUEST = 20
"""Nodes asked for at once: the data of 20 of 200 nodes is about 10 MB, and the work that Nailgun does for each call is
most of the time that it takes."""

NodeData = Mapping[str, Json]


class NailgunNodes:
    """The nodes of an environment (``Nodes`` of ``node_files``) in the deployment data of ``client``.

    All nodes of ``roster`` that are not to be deleted, also those that can't be reached: Nailgun has their data. Values
    that several nodes share are held once.
    """

    def __init__(self, client: NailgunClient, roster: Roster) -> None:
        self._client = client
        self._roster = roster

    @property
    def location(self) -> str:
        """The same for any Nailgun: nothing is remembered of these nodes but their names."""
        return NAILGUN_LOCATION

    def list_ids(self) -> Sequence[str]:
        """Return the ids, ``2`` before ``10``. Raises ``NodeError`` if there is none."""
        found = [node.uid for node in self._roster.nodes if not node.pending_deletion and node.status != "removing"]
        if not found:
            raise NodeError(
                f"environment {self._roster.environment} of Nailgun {self._roster.url} has no nodes",
                hint="add nodes to it first",
            )
        return found

    @cached_property
    def data(self) -> Mapping[str, NodeData]:
        """All nodes' deployment data, by identity; asked for once. Raises as ``NailgunClient.deployment`` does."""
        held: dict[str, Json] = {}
        found: dict[str, NodeData] = {}
        identities = self.list_ids()
        for start in range(0, len(identities), _NODES_PER_REQUEST):
            part = self._client.get_deployment_data(
                self._roster.environment, identities[start : start + _NODES_PER_REQUEST]
            )
            for identity, whole in part.items():
                found[identity] = {key: held.setdefault(hash_value(value), value) for key, value in whole.items()}
        return found

    def read(self, identities: Sequence[str]) -> Iterator[NodeSnapshot | NodeError]:
        """Yield each node's data as its one file."""
        for identity in identities:
            whole = self.data.get(identity)
            if whole is None:
                yield NodeError("Nailgun has no deployment data of it", hint="give it a role first", node=identity)
            else:
                yield NodeSnapshot(identity, {ASTUTE_FILE: build_document_file(ASTUTE_FILE, whole)}, {})

    def write(self, identity: str, path: str, content: bytes, expected: NodeFile | None) -> NodeFile:
        """Raise ``NodeFileError``: nothing is written back (U21)."""
        raise NodeFileError("Nailgun's data isn't written to", node=identity, file=path)

    def remove(self, identity: str, expected: NodeFile) -> None:
        """Raise ``NodeFileError``."""
        raise NodeFileError("Nailgun's data isn't written to", node=identity, file=expected.path)


def build_document_file(path: str, document: NodeData) -> NodeFile:
    """Return a document as the file that it would be, in JSON. Its digest doesn't depend on the order of keys."""
    content = dumps(dict(document)).encode("ascii")
    digest = hashlib.sha256(json.dumps(document, sort_keys=True).encode("ascii")).hexdigest()
    return NodeFile(path, f"/etc/hiera/{path}", content, digest, 0o640, 0, 0)
