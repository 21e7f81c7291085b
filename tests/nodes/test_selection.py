"""Nodes seen with what Nailgun knows of them (U4): pure, over a place that counts what it is asked."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace

from configdb_sync.errors import NodeError, NodeFileError
from configdb_sync.nailgun.model import NailgunNode
from configdb_sync.nailgun.roster import Roster
from configdb_sync.nodes.node_files import NodeFile, NodeSnapshot, SkippedNode
from configdb_sync.nodes.selection import SelectedNodes

NODE = NailgunNode(1, "node-1.x", "ready", online=True, pending_deletion=False, roles=())
ROSTER = Roster(
    "http://master:8000",
    5,
    (NODE, replace(NODE, id=2, fqdn="node-2.x", online=False), replace(NODE, id=10, fqdn="node-10.x")),
)


@dataclass
class Place:
    """Nodes 1, 2 and 30 (of another environment)."""

    location: str = "somewhere"
    asked: int = 0
    reads: list[str] = field(default_factory=list)

    def list_ids(self) -> Sequence[str]:
        self.asked += 1
        return ["1", "2", "30"]

    def read(self, identities: Sequence[str]) -> Iterator[NodeSnapshot | NodeError]:
        self.reads += identities
        yield from (NodeSnapshot(identity, {}, {}) for identity in identities)

    def write(self, identity: str, path: str, content: bytes, expected: NodeFile | None) -> NodeFile:
        raise NodeFileError(f"{identity} {path}")

    def remove(self, identity: str, expected: NodeFile) -> None:
        raise NodeFileError(f"{identity} {expected.path}")


def test_a_directory_with_nodes_that_nailgun_does_not_know() -> None:
    place = Place()
    known = SelectedNodes(place, ROSTER)
    assert known.location == "somewhere"
    assert known.list_ids() == ["1", "2", "10", "30"]
    found = list(known.read(known.list_ids()))
    assert [type(one).__name__ for one in found] == ["SkippedNode", "SkippedNode", "NodeRead", "NodeRead"]
    left_out = {one.node_id: one.reason for one in found if isinstance(one, SkippedNode)}
    assert "offline" in left_out["2"]
    assert "not found at somewhere" in left_out["10"]
    assert place.reads == ["1", "30"]
    assert place.asked == 1  # asking may take as long as the bus's patience


def test_a_bus_with_another_environments_nodes() -> None:
    place = Place()
    known = SelectedNodes(place, ROSTER, ROSTER.by_id)
    assert known.list_ids() == ["1", "2", "10"]
    list(known.read(known.list_ids()))
    assert place.reads == ["1"]


def test_nobody_to_read_asks_nobody() -> None:
    place = Place()
    known = SelectedNodes(place, Roster("x", 5, ROSTER.nodes[1:2]), {"2"})
    assert [one.node_id for one in known.read(known.list_ids()) if isinstance(one, NodeSnapshot)] == ["2"]
    assert place.reads == []
