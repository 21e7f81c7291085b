"""A plan of many nodes in brief: the same change of many nodes once, with the nodes (U20). Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field

from configdb_sync.sync.decision import FileAction
from configdb_sync.sync.diff import LeafChange
from configdb_sync.sync.plan import DocumentChange, NodePlan
from configdb_sync.sync.render.wording import format_leaf_change

RENDER_ACTION = "update the rendered overrides in ConfigDB"
WRITE_ACTIONS = {FileAction.REPLACE: "write", FileAction.CREATE: "write the new file", FileAction.REMOVE: "remove"}


@dataclass
class ChangeGroup:
    """What is to happen with one document of ``nodes``: ``name`` is its data source or file, ``action`` what is done.

    ``changes``: the text of each change with its nodes.
    """

    name: str
    action: str
    nodes: list[str] = field(default_factory=list)
    changes: dict[str, list[str]] = field(default_factory=dict)

    def add(self, node: str, changes: Iterable[LeafChange]) -> None:
        """Add a node with its changes."""
        self.nodes.append(node)
        for text in dict.fromkeys(map(format_leaf_change, changes)):
            self.changes.setdefault(text, []).append(node)

    @property
    def ranked_changes(self) -> list[tuple[str, list[str]]]:
        """The changes, those of the most nodes first; of all of the group's nodes without naming them."""
        ranked = sorted(self.changes.items(), key=lambda change: -len(change[1]))
        return [(text, [] if len(nodes) == len(self.nodes) else nodes) for text, nodes in ranked]


def group_changes(nodes: Iterable[NodePlan]) -> list[ChangeGroup]:
    """Return what is to happen with the nodes, by document and action, in the order in which they come."""
    groups: dict[tuple[str, str], ChangeGroup] = {}
    for node in nodes:
        for document in node.changes:
            for name, action, changes in _list_actions(document):
                groups.setdefault((name, action), ChangeGroup(name, action)).add(node.node, changes)
    return list(groups.values())


def _list_actions(document: DocumentChange) -> Iterator[tuple[str, str, Sequence[LeafChange]]]:
    if document.uploads_values and document.is_first_upload:
        yield document.data_source, "upload, the first time", ()
    elif document.uploads_values:
        yield document.data_source, "upload", document.value_changes
    if document.updates_overrides and document.file_action is FileAction.NONE:
        yield document.data_source, RENDER_ACTION, ()
    if document.file_action is not FileAction.NONE:
        yield document.path, WRITE_ACTIONS[document.file_action], document.file_changes
