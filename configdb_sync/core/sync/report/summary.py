"""Summarize a plan by grouping the changes that several nodes have in common."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from configdb_sync.core.sync.diff import LeafChange
from configdb_sync.core.sync.plan import DocumentChange, FileAction, NodePlan
from configdb_sync.core.sync.report.plan_lines import format_leaf_change

RENDER_ACTION = "update the overrides in ConfigDB"
WRITE_ACTIONS = {FileAction.REPLACE: "write", FileAction.CREATE: "create", FileAction.REMOVE: "remove"}


@dataclass
class ChangeGroup:
    """One action on one data source or file, with the IDs of the nodes that it applies to.

    ``changes`` maps the text of each change to the IDs of the nodes that have it.
    """

    name: str
    action: str
    nodes: list[str] = field(default_factory=list)
    changes: dict[str, list[str]] = field(default_factory=dict)

    def add(self, node_id: str, changes: Iterable[LeafChange]) -> None:
        """Add a node with its changes."""
        self.nodes.append(node_id)
        for text in dict.fromkeys(format_leaf_change(change, node_id) for change in changes):
            self.changes.setdefault(text, []).append(node_id)

    @property
    def ranked_changes(self) -> list[tuple[str, list[str]]]:
        """The ``(change, node IDs)`` pairs, with the most common change first.

        The ID list is empty if the change applies to every node in the group.
        """
        changes = sorted(self.changes.items(), key=lambda change: -len(change[1]))
        return [(text, [] if len(node_ids) == len(self.nodes) else node_ids) for text, node_ids in changes]


def group_changes(
    plans: Iterable[NodePlan], upload_verb: str = "upload", write_verbs: Mapping[FileAction, str] = WRITE_ACTIONS
) -> list[ChangeGroup]:
    """Group the nodes' changes by document and action, in order of first appearance."""
    groups: dict[tuple[str, str], ChangeGroup] = {}
    for plan in plans:
        for document in plan.changes:
            for subject, action, changes in _list_actions(document, upload_verb, write_verbs):
                name = subject.replace(plan.fqdn, "%{fqdn}") if plan.fqdn else subject
                groups.setdefault((name, action), ChangeGroup(name, action)).add(plan.node, changes)
    return list(groups.values())


def _list_actions(
    document: DocumentChange, upload_verb: str, write_verbs: Mapping[FileAction, str]
) -> Iterator[tuple[str, str, Sequence[LeafChange]]]:
    """Yield the subject (data source or file), the action's label and the changed keys of each planned action."""
    if document.is_first_upload:
        yield document.data_source, "first upload", ()
    elif document.uploads_values:
        action = f"{upload_verb} from the node" if document.node_changes else upload_verb
        yield document.data_source, action, document.value_changes
    if document.updates_overrides and document.file_action is FileAction.NONE:
        yield document.data_source, RENDER_ACTION, ()
    if document.file_action is not FileAction.NONE:
        yield document.path, write_verbs[document.file_action], document.file_changes
