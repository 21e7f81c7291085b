"""Narrowing a node source to the nodes that Nailgun lists."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace

from configdb_sync.errors import NodeError, NodeFileError
from configdb_sync.fuel.nailgun.model import NailgunNode
from configdb_sync.fuel.nailgun.node_list import NailgunNodeList
from configdb_sync.fuel.nodes.node_files import NodeFile, NodeSnapshot, SkippedNode
from configdb_sync.fuel.nodes.selection import SelectedNodes

NODE = NailgunNode(1, "node-1.x", "ready", online=True, pending_deletion=False, roles=())
NODE_LIST = NailgunNodeList(
    "http://master:8000",
    5,
    (NODE, replace(NODE, id=2, fqdn="node-2.x", online=False), replace(NODE, id=10, fqdn="node-10.x")),
)


@dataclass
class FakeNodes:
    """Has the nodes 1, 2 and 30. Node 30 belongs to another environment."""

    location: str = "somewhere"
    list_calls: int = 0
    read_ids: list[str] = field(default_factory=list)

    def list_ids(self) -> Sequence[str]:
        self.list_calls += 1
        return ["1", "2", "30"]

    def read(self, node_ids: Sequence[str]) -> Iterator[NodeSnapshot | NodeError]:
        self.read_ids += node_ids
        yield from (NodeSnapshot(node_id, {}, {}) for node_id in node_ids)

    def write(self, node_id: str, path: str, content: bytes, expected: NodeFile | None) -> NodeFile:
        raise NodeFileError(f"{node_id} {path}")

    def remove(self, node_id: str, expected: NodeFile) -> None:
        raise NodeFileError(f"{node_id} {expected.path}")


def test_without_member_ids_unlisted_nodes_are_read_too() -> None:
    source = FakeNodes()
    selection = SelectedNodes(source, NODE_LIST)
    assert selection.location == "somewhere"
    assert selection.list_ids() == ["1", "2", "10", "30"]
    outcomes = list(selection.read(selection.list_ids()))
    assert [type(outcome).__name__ for outcome in outcomes] == [
        "SkippedNode",
        "SkippedNode",
        "NodeSnapshot",
        "NodeSnapshot",
    ]
    skip_reasons = {outcome.node_id: outcome.reason for outcome in outcomes if isinstance(outcome, SkippedNode)}
    assert "offline" in skip_reasons["2"]
    assert "not found at somewhere" in skip_reasons["10"]
    assert source.read_ids == ["1", "30"]
    assert source.list_calls == 1  # listing can take as long as the discovery timeout


def test_nodes_of_other_environments_are_ignored() -> None:
    source = FakeNodes()
    selection = SelectedNodes(source, NODE_LIST, NODE_LIST.by_id)
    assert selection.list_ids() == ["1", "2", "10"]
    list(selection.read(selection.list_ids()))
    assert source.read_ids == ["1"]


def test_source_is_not_read_if_all_nodes_are_skipped() -> None:
    source = FakeNodes()
    offline_node = NODE_LIST.by_id["2"]
    selection = SelectedNodes(source, NailgunNodeList("x", 5, [offline_node]), {"2"})
    assert [
        outcome.node_id for outcome in selection.read(selection.list_ids()) if isinstance(outcome, NodeSnapshot)
    ] == ["2"]
    assert source.read_ids == []


def test_bus_is_not_searched_while_all_nodes_reboot_after_a_reset() -> None:
    source = FakeNodes()
    node_list = NailgunNodeList("x", 5, [replace(NODE, status="discover")])
    selection = SelectedNodes(source, node_list, node_list.by_id)
    (outcome,) = selection.read(selection.list_ids())
    assert isinstance(outcome, SkippedNode)
    assert (outcome.is_undeployed, source.list_calls) == (True, 0)
