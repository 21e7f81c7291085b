"""Format a plan's changes, notes and warnings. The text and Markdown renderers share these functions."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence

from configdb_sync.basics.common.wording import format_count, group_by_line, sanitize_line
from configdb_sync.basics.hiera.keys import format_printable_key
from configdb_sync.core.overrides.options.service_options import describe_ensure_change
from configdb_sync.core.overrides.report.warnings import OverrideWarning
from configdb_sync.core.sync.diff import LeafChange
from configdb_sync.core.sync.plan import DocumentChange, NodePlan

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


def format_upload_size(change: DocumentChange) -> str:
    """Return ``3 changes``, ``3 changes from the node``, or ``120 keys (first upload)``."""
    count = len(change.value_changes)
    if change.is_first_upload:
        return f"{format_count(count, 'key')} (first upload)"
    return f"{format_count(count, 'change')}{' from the node' if change.node_changes else ''}"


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
    node_ids_by_note: dict[str, list[str]] = defaultdict(list)
    for plan in plans:
        for note in dict.fromkeys(collect_notes(plan)):
            node_ids_by_note[note].append(plan.node)
    return {note: node_ids for note, node_ids in node_ids_by_note.items() if len(node_ids) >= min_nodes}


def format_warnings(plans: Iterable[NodePlan], environment_warnings: Iterable[OverrideWarning] = ()) -> list[str]:
    """Return one line per override warning.

    Warnings about nodes come first and include the node IDs. Warnings about the environment follow.
    """
    node_warnings = group_by_line((plan.node, warning.message) for plan in plans for warning in plan.warnings)
    return [*node_warnings, *(warning.message for warning in environment_warnings)]
