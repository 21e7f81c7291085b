"""Format a plan's changes, notes and warnings. The text and Markdown renderers share these functions."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.wording import format_count, sanitize_line
from configdb_sync.basics.hiera.keys import format_printable_key
from configdb_sync.core.overrides.options.service_options import describe_ensure_change
from configdb_sync.core.overrides.report import warnings
from configdb_sync.core.overrides.report.warnings import OverrideWarning
from configdb_sync.core.sync.diff import LeafChange, fold_subtrees
from configdb_sync.core.sync.plan import DocumentChange, FileAction, NodePlan

RENDER_ACTION = "update the overrides in ConfigDB"
WRITE_ACTIONS = {FileAction.REPLACE: "write", FileAction.CREATE: "create", FileAction.REMOVE: "remove"}
MAX_CHANGES = 20
"""The number of changed keys to list for one document."""
_MAX_PROVENANCE_LENGTH = 200


def format_leaf_change(change: LeafChange, node_id: str | None = None) -> str:
    """Return a line such as ``~ debug: false -> true``, followed by the rule that causes the change, if any.

    The line does not name the node ``node_id``, so that it is the same for nodes that each have their own rule.
    """
    values_text = " -> ".join(text for text in (change.before, change.after) if text is not None)
    was_absent, is_absent = (text == '"absent"' for text in (change.before, change.after))
    line = describe_ensure_change(change.path, was_absent=was_absent, is_absent=is_absent)
    line = sanitize_line(line) if line else f"{change.sign} {format_printable_key(change.path)}: {values_text}"
    if change.provenance is not None:
        line += f" (override {sanitize_line(change.provenance.describe(node_id), _MAX_PROVENANCE_LENGTH)})"
    return line


def describe_document_change(
    change: DocumentChange, upload_verb: str = "upload", write_verbs: Mapping[FileAction, str] = WRITE_ACTIONS
) -> Iterator[tuple[str, str, Sequence[LeafChange]]]:
    """Yield the subject (data source or file), the action and the keys to list, for an upload and for a write."""
    count = len(change.value_changes)
    if change.uploads_values and change.is_first_upload:
        yield change.data_source, f"{upload_verb} {format_count(count, 'key')} (first upload)", ()
    elif change.uploads_values:
        origin, leaves = " from the node" if change.node_changes else "", fold_subtrees(change.value_changes)
        yield change.data_source, f"{upload_verb} {format_count(count, 'change')}{origin}", leaves
    if change.file_action is not FileAction.NONE:
        yield change.path, write_verbs[change.file_action], fold_subtrees(change.file_changes)


def format_new_data_sources(
    names: Sequence[str], plans: Iterable[NodePlan], format_name: Callable[[str], str] = sanitize_line
) -> str:
    """Return a phrase such as ``data sources astute, globals and 11 more that are not in use yet``.

    A sync creates a data source for every file that Fuel might write, but most clouds use only a few of these files. A
    data source is therefore listed by name only if a node in ``plans`` uses it. The others are only counted.
    ``format_name`` escapes a name for the output.
    """
    changed_sources = {change.data_source for plan in plans for change in plan.changes}
    used_names = [name for name in names if name in changed_sources]
    unused_count = len(names) - len(used_names)
    if unused_count <= 1:
        return f"data sources {', '.join(map(format_name, names))}"
    if not used_names:
        return f"{unused_count} data sources that are not in use yet"
    return f"data sources {', '.join(map(format_name, used_names))} and {unused_count} more that are not in use yet"


def collect_notes(plan: NodePlan) -> list[str]:
    """Return a node's notes, plus a note that lists any files that are not declared as data sources."""
    notes = list(plan.notes)
    if plan.undeclared_files:
        notes.append(
            f"not a data source, ignored: {', '.join(plan.undeclared_files)}"
            " (to upload a file, add its path without .yaml to the data_sources setting)"
        )
    return notes


def find_shared_notes(plans: Iterable[NodePlan], min_nodes: int = 2) -> dict[str, list[str]]:
    """Find the notes that occur on at least ``min_nodes`` nodes, and return the node IDs for each note."""
    node_ids_by_note = group_pairs((note, plan.node) for plan in plans for note in dict.fromkeys(collect_notes(plan)))
    return {note: node_ids for note, node_ids in node_ids_by_note.items() if len(node_ids) >= min_nodes}


def format_warnings(plans: Iterable[NodePlan], environment_warnings: Iterable[OverrideWarning] = ()) -> list[str]:
    """Return one line per override warning.

    Warnings about nodes come first and include the node IDs. Warnings about the environment follow.
    """
    node_ids = group_pairs((warning, plan.node) for plan in plans for warning in plan.warnings)
    return [*warnings.format_warnings(node_ids), *(warning.message for warning in environment_warnings)]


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
        for text in dict.fromkeys(format_leaf_change(change, node_id) for change in fold_subtrees(changes)):
            self.changes.setdefault(text, []).append(node_id)

    @property
    def ranked_changes(self) -> list[tuple[str, list[str]]]:
        """The ``(change, node IDs)`` pairs, with changed values first, and then the most common changes.

        The ID list is empty if the change applies to every node in the group.
        """
        changes = sorted(self.changes.items(), key=lambda change: (not change[0].startswith("~"), -len(change[1])))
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
