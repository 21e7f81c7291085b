"""Small pieces of text that every rendering uses. Pure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

from configdb_sync.common.names import format_names, sanitize_line
from configdb_sync.hiera.keys import format_key
from configdb_sync.overrides.warnings import OverrideWarning
from configdb_sync.sync.diff import LeafChange
from configdb_sync.sync.directory_documents import OverrideMove
from configdb_sync.sync.plan import NodePlan

_MAX_PROVENANCE_LENGTH = 200


def format_count(number: int, noun: str) -> str:
    """Return ``1 node``, ``2 nodes``."""
    return f"{number} {noun}" if number == 1 else f"{number} {noun}s"


def format_printable_key(path: Sequence[str]) -> str:
    """Return the name of a key, as ``--key`` takes it, on one line: ``rabbit.user`` or ``a."b.c"``."""
    return sanitize_line(format_key(path))


def format_leaf_change(change: LeafChange) -> str:
    """Return one change in one line: ``~ debug: false -> true``, and who overrides it, until when and why."""
    sides = " -> ".join(side for side in (change.before, change.after) if side is not None)
    about = (
        ""
        if change.provenance is None
        else f" (override {sanitize_line(str(change.provenance), _MAX_PROVENANCE_LENGTH)})"
    )
    return f"{change.sign} {format_printable_key(change.path)}: {sides}{about}"


def collect_notes(node: NodePlan) -> list[str]:
    """Return all that is noted of a node."""
    left = [f"not a data source, left alone: {', '.join(node.undeclared_files)}"] if node.undeclared_files else []
    return [*node.notes, *left]


def find_shared_notes(nodes: Iterable[NodePlan], min_nodes: int = 2) -> dict[str, list[str]]:
    """Return the notes that at least this many nodes have, with the nodes."""
    where: dict[str, list[str]] = defaultdict(list)
    for node in nodes:
        for note in dict.fromkeys(collect_notes(node)):
            where[note].append(node.node)
    return {note: names for note, names in where.items() if len(names) >= min_nodes}


def format_node_ids(names: Sequence[str]) -> str:
    """Return ``node 7``, or ``nodes 1, 2, ... (12)``."""
    return f"node{'' if len(names) == 1 else 's'} {format_names(names)}"


def append_node_ids(lines: Mapping[str, Sequence[str]]) -> list[str]:
    """Return each line with the nodes that it is about."""
    return [f"{text} ({format_node_ids(names)})" for text, names in lines.items()]


def format_override_moves(nodes: Iterable[NodePlan]) -> list[str]:
    """Return a line for each override in a directory's document: where it moves to, or why it stays; with the nodes."""
    listed = list(nodes)
    where: dict[str, list[str]] = defaultdict(list)
    moved = {(move.directory, move.stem, move.source_path) for node in listed for move in node.moves}
    for node in listed:
        for move in node.moves:
            where[_format_move(move)].append(node.node)
        for held in node.stranded_overrides:
            # What one node can't place may be another's.
            if (held.directory, held.stem, held.level_path) not in moved:
                text = f"{format_printable_key([held.directory, held.stem])} at {held.level_path} stays, and reaches no node: {held.reason}"
                where[text].append(node.node)
    return append_node_ids(where)


def _format_move(move: OverrideMove) -> str:
    at = f" at {move.target_path}" if move.target != move.source else ""
    text = f"{format_printable_key([move.directory, move.stem])} at {move.source_path} -> {move.data_source}{at}"
    if move.omitted_keys:
        text += f"; it leaves out {', '.join(map(repr, move.omitted_keys))}, which the file then has again"
    return f"{text}: {', '.join(map(repr, move.content))}"


def format_warnings(nodes: Iterable[NodePlan], others: Iterable[OverrideWarning] = ()) -> list[str]:
    """Return a line for each override warning with the nodes that it concerns, followed by ``others``."""
    node_ids: dict[str, list[str]] = defaultdict(list)
    for node in nodes:
        for warning in node.warnings:
            node_ids[warning.message].append(node.node)
    return [*append_node_ids(node_ids), *(warning.message for warning in others)]
