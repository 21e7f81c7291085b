"""Text fragments shared by the renderers."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from configdb_sync.common.names import format_names, sanitize_line
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.hiera.keys import format_key
from configdb_sync.overrides.warnings import OverrideWarning
from configdb_sync.sync.diff import LeafChange
from configdb_sync.sync.plan import DocumentChange, NodePlan

_MAX_PROVENANCE_LENGTH = 200
_MAX_NAMED_FILES = 3


def format_count(count: int, noun: str) -> str:
    """Return a number with a noun, such as ``1 node`` or ``2 nodes``."""
    return f"{count} {noun}" if count == 1 else f"{count} {noun}s"


def format_printable_key(path: Sequence[str]) -> str:
    """Return a key in Puppet's syntax on one line, such as ``rabbit.user`` or ``a."b.c"``."""
    return sanitize_line(format_key(path))


def format_leaf_change(change: LeafChange) -> str:
    """Return a line such as ``~ debug: false -> true``, followed by the rule that causes the change, if any."""
    values_text = " -> ".join(text for text in (change.before, change.after) if text is not None)
    line = f"{change.sign} {format_printable_key(change.path)}: {values_text}"
    if change.provenance is not None:
        line += f" (override {sanitize_line(str(change.provenance), _MAX_PROVENANCE_LENGTH)})"
    return line


def format_upload_size(change: DocumentChange) -> str:
    """Return ``3 changes``, ``3 changes from the node``, or ``120 keys (first upload)``."""
    count = len(change.value_changes)
    if change.is_first_upload:
        return f"{format_count(count, 'key')} (first upload)"
    return f"{format_count(count, 'change')}{' from the node' if change.node_changes else ''}"


def collect_notes(plan: NodePlan) -> list[str]:
    """Return a node's notes, including one about its undeclared files."""
    notes = list(plan.notes)
    if plan.undeclared_files:
        notes.append(f"not a data source, ignored: {', '.join(plan.undeclared_files)}")
    return notes


def find_shared_notes(plans: Iterable[NodePlan], min_nodes: int = 2) -> dict[str, list[str]]:
    """Return the notes that at least ``min_nodes`` nodes have, with the IDs of those nodes."""
    node_ids_by_note: dict[str, list[str]] = defaultdict(list)
    for plan in plans:
        for note in dict.fromkeys(collect_notes(plan)):
            node_ids_by_note[note].append(plan.node)
    return {note: node_ids for note, node_ids in node_ids_by_note.items() if len(node_ids) >= min_nodes}


def format_node_ids(node_ids: Sequence[str]) -> str:
    """Return ``node 7`` or ``nodes 1, 2, ... (12)``."""
    return f"node{'' if len(node_ids) == 1 else 's'} {format_names(node_ids)}"


def append_node_ids(node_ids_by_line: Mapping[str, Sequence[str]]) -> list[str]:
    """Append to each line the IDs of the nodes that it concerns."""
    return [f"{text} ({format_node_ids(node_ids)})" for text, node_ids in node_ids_by_line.items()]


def format_warnings(plans: Iterable[NodePlan], environment_warnings: Iterable[OverrideWarning] = ()) -> list[str]:
    """Return a line for each of the nodes' override warnings, with the node IDs, and then the remaining warnings."""
    node_warnings = group_by_line((plan.node, warning.message) for plan in plans for warning in plan.warnings)
    return [*node_warnings, *(warning.message for warning in environment_warnings)]


def group_by_line(lines_of_nodes: Iterable[tuple[str, str]]) -> list[str]:
    """Return each distinct line of the ``(node ID, line)`` pairs once, with its nodes."""
    node_ids_by_line = defaultdict(list)
    for node_id, line in dict.fromkeys(lines_of_nodes):
        node_ids_by_line[line].append(node_id)
    return append_node_ids(node_ids_by_line)


def format_problems(problems: Iterable[ConfigDBSyncError]) -> list[str]:
    """Return one line for each cause, with the nodes and files that it affects (U14)."""
    problems_by_cause = defaultdict(list)
    for problem in problems:
        problems_by_cause[problem.cause_id].append(problem)
    return [_format_cause(group) if group[1:] else str(group[0]) for group in problems_by_cause.values()]


def _format_cause(problems: Sequence[ConfigDBSyncError]) -> str:
    node_ids = list(dict.fromkeys(problem.node for problem in problems if problem.node))
    files = [(problem.node or "", name) for problem in problems if (name := problem.file or problem.data_source)]
    names = sorted({name for _, name in files})
    phrases = [format_node_ids(node_ids)] if node_ids else []
    if len(names) > _MAX_NAMED_FILES:
        phrases.append(format_count(len(files), "file"))
    elif len(set(files)) < len(names) * len(node_ids):  # Not every one of these nodes has the problem in every file.
        phrases = group_by_line(files)
    else:
        phrases += names
    if len({(problem.message, problem.hint) for problem in problems}) > 1:
        phrases.append("for example")
    text = str(replace(problems[0], node=None, file=None, data_source=None))
    return f"{', '.join(phrases)}: {text}" if phrases else text
