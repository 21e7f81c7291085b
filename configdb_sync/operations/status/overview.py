"""Sum up the nodes of an environment, for ``status``, the status page and the metrics (U14, U29).

A run may cover a single node, so the overview takes nothing from it. Each node counts with the last thing that a sync
or the watch found there.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from datetime import timedelta

from configdb_sync.basics.common.hints import shorten_message
from configdb_sync.basics.common.wording import format_count
from configdb_sync.core.overrides.tracking.states import State
from configdb_sync.infrastructure.store.sync_states import NodeRow, SyncMatrix
from configdb_sync.operations.findings.model import JOURNAL_KINDS, Finding, FindingKind, StoredFinding
from configdb_sync.operations.findings.store import FindingStore
from configdb_sync.operations.status.file_states import compute_file_states
from configdb_sync.operations.status.representations import FileStates, NodeSummary

RECENT_PERIOD = timedelta(days=7)
"""How long uploaded edits and resolved findings are shown."""


def list_uploaded_edits(store: FindingStore, environment_id: int) -> list[StoredFinding]:
    """Return the files whose edits a sync has uploaded recently (U36). Raises ``StateError``."""
    return store.list_resolved_since(store.clock.now() - RECENT_PERIOD, environment_id, FindingKind.EDIT_UPLOADED)


def compute_node_states(row: NodeRow, files: FileStates) -> set[State]:
    """Return a node's states: those of its files, except that it is current only if all of them are."""
    states = set().union(*files) - {State.CURRENT}
    if row.problems:  # A node that could never be read has no files.
        states.add(State.FAILED)
    return states or {State.CURRENT if any(files) else State.UNKNOWN}


def summarize_nodes(matrix: SyncMatrix, findings: Sequence[Finding], edits: Iterable[Finding] = ()) -> NodeSummary:
    """Return the nodes that need attention, given the open findings and uploaded edits. This needs no ConfigDB."""
    files_by_node = compute_file_states(matrix, None, findings)
    states_by_node = {row.node: compute_node_states(row, files_by_node[row.node]) for row in matrix.rows}
    edited_ids = {edit.node for edit in edits}
    return NodeSummary(
        count=len(states_by_node),
        failed=[node_id for node_id, states in states_by_node.items() if State.FAILED in states],
        drifted=[node_id for node_id, states in states_by_node.items() if State.DRIFTED in states],
        edited=[node_id for node_id in states_by_node if node_id in edited_ids],
    )


def describe_failures(matrix: SyncMatrix, findings: Iterable[Finding]) -> str | None:
    """Return one line about the first failed node, or None. What a rollout has left precedes a failed sync (U37)."""
    messages = {finding.node: finding.text for finding in findings if finding.kind in JOURNAL_KINDS}
    for row in matrix.rows:
        if row.problems:
            messages.setdefault(row.node, row.problems[0].message)
    if not messages:
        return None
    (node_id, message), *rest = messages.items()
    others = f" (and {format_count(len(rest), 'more node')})" if rest else ""
    return shorten_message(f"node {node_id}{others}: {message}")
