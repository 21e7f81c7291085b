"""Selects the nodes to sync.

All of a master's nodes share one message bus, including nodes in other environments, spare nodes, and nodes that are
provisioned but have never been deployed. Only the environment's deployed nodes have settings to sync.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property

from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.errors import NodeError, NotDeployedError
from configdb_sync.fuel.nailgun.model import NailgunNode
from configdb_sync.fuel.nailgun.node_list import DEPLOYING, READY, NailgunNodeList, get_skip_reason, is_undeployed
from configdb_sync.fuel.nodes.node_files import NodeFile, Nodes, NodeSnapshot, SkippedNode

NOT_DEPLOYED_REASON = "the node has not been deployed yet"


def is_awaiting_deployment(outcome: NodeSnapshot | NodeError, status: str | None) -> bool:
    """Return whether a node has no settings because no deployment has included it yet.

    ``outcome`` is the result of reading the node. ``status`` is the node's status in Nailgun, or None if this sync does
    not use Nailgun's node list.
    """
    if status in {DEPLOYING, READY}:
        return False
    if isinstance(outcome, NodeSnapshot):
        # Without Nailgun, treat a node as deployed if /etc/hiera exists, even if the directory is empty.
        return status is not None and not outcome.files
    return isinstance(outcome, NotDeployedError)


def _has_no_operating_system(node: NailgunNode) -> bool:
    return is_undeployed(node) and get_skip_reason(node) is not None


@dataclass(frozen=True)
class SelectedNodes:
    """A ``Nodes`` source that is limited to one environment.

    Reading a node that cannot be synced now returns a ``SkippedNode``.

    Attributes:
        node_list: Nailgun's node list, or None if Nailgun is not used.
        member_ids: The IDs of the environment's nodes, or None to read every node in ``source``.
        requested: The IDs of the nodes that the user selected. If one of these nodes has no settings, it is reported as
            an error instead of being skipped.
        on_ignored: A callback that receives the IDs of any nodes in ``source`` that are outside the environment. It is
            called at most once.
    """

    source: Nodes
    node_list: NailgunNodeList | None = None
    member_ids: Collection[str] | None = None
    requested: Collection[str] = ()
    on_ignored: Callable[[Sequence[str]], None] = lambda _node_ids: None

    @property
    def location(self) -> str:
        """The location of the underlying source."""
        return self.source.location

    @cached_property
    def _reachable_ids(self) -> frozenset[str]:
        if self.node_list and self.member_ids and all(map(_has_no_operating_system, self.node_list.nodes)):
            return frozenset()  # The nodes reboot after a reset, so it is not an error if none of them responds.
        node_ids = frozenset(self.source.list_ids())
        ignored_ids = frozenset() if self.member_ids is None else node_ids.difference(self.member_ids)
        if ignored_ids:
            self.on_ignored(sorted(ignored_ids, key=natural_sort_key))
        return node_ids - ignored_ids

    def list_ids(self) -> Sequence[str]:
        """Return the IDs of the environment's nodes, reachable or not, in natural order."""
        listed_ids = self.node_list.by_id if self.node_list else self.member_ids or ()
        return sorted({*self._reachable_ids, *listed_ids}, key=natural_sort_key)

    def read(self, node_ids: Sequence[str]) -> Iterator[NodeSnapshot | NodeError]:
        """Yield one result for each node, starting with those that are skipped without being read."""
        readable_ids = []
        for node_id in node_ids:
            if skipped_node := self._build_skip_if_unavailable(node_id):
                yield skipped_node
            else:
                readable_ids.append(node_id)
        if readable_ids:
            yield from map(self._replace_with_skip_if_undeployed, self.source.read(readable_ids))

    def _build_skip_if_unavailable(self, node_id: str) -> SkippedNode | None:
        """Return a ``SkippedNode`` if the node cannot be synced now or cannot be reached, and None otherwise."""
        node = self.node_list.by_id.get(node_id) if self.node_list else None
        if node is not None and (reason := get_skip_reason(node)):
            text = f"Nailgun reports that {reason} (status {node.status})"
            return SkippedNode(node_id, {}, {}, text, node.fqdn, is_undeployed=is_undeployed(node))
        if node_id in self._reachable_ids:
            return None
        if node is None:
            return SkippedNode(node_id, {}, {}, "the node does not respond", None, is_silent=True)
        return SkippedNode(
            node_id, {}, {}, f"Nailgun lists the node, but the node was not found at {self.location}", node.fqdn
        )

    def _replace_with_skip_if_undeployed(self, outcome: NodeSnapshot | NodeError) -> NodeSnapshot | NodeError:
        """Return a ``SkippedNode`` for an undeployed node that the user did not select, and otherwise ``outcome``."""
        node_id = outcome.node_id if isinstance(outcome, NodeSnapshot) else outcome.node or ""
        node = self.node_list.by_id.get(node_id) if self.node_list else None
        status, fqdn = (node.status, node.fqdn) if node else (None, None)
        if self.node_list and self.node_list.may_be_unfinished(node_id):
            status = "stopped"
        if is_awaiting_deployment(outcome, status) and node_id not in self.requested:
            return SkippedNode(node_id, {}, {}, NOT_DEPLOYED_REASON, fqdn, is_undeployed=True)
        return outcome

    def write(self, node_id: str, path: str, content: bytes, expected: NodeFile | None) -> NodeFile:
        """Replace or create a file through the underlying source."""
        return self.source.write(node_id, path, content, expected)

    def remove(self, node_id: str, expected: NodeFile) -> None:
        """Remove a file through the underlying source."""
        self.source.remove(node_id, expected)
