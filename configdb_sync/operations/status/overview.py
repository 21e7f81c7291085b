"""Summarize an environment's nodes for the ``status`` command, the status page and the metrics.

The summary uses each node's most recent result from a sync or the watcher. It is not based on the environment's last
run, because that run may have covered only one node.
"""

from collections.abc import Iterable, Sequence
from datetime import timedelta

from configdb_sync.core.overrides.tracking.states import State
from configdb_sync.infrastructure.store.sync_states import NodeRow, SyncMatrix
from configdb_sync.operations.findings.model import Finding, FindingKind, StoredFinding
from configdb_sync.operations.findings.store import FindingStore
from configdb_sync.operations.status.file_states import FileStates, compute_file_states
from configdb_sync.tenants.representations import Body, Count

RECENT_PERIOD = timedelta(days=7)
"""How long uploaded edits and resolved findings are shown."""


class NodeSummary(Body, kw_only=True):
    """The number of nodes in an environment, and the IDs of the nodes that need attention.

    ``edited`` lists the nodes from which a sync uploaded manual edits in the last seven days.
    """

    count: Count
    failed: list[str]
    withheld: list[str]
    drifted: list[str]
    edited: list[str]


def list_uploaded_edits(store: FindingStore, environment_id: int) -> list[StoredFinding]:
    """Return the findings about manually edited files that a recent sync uploaded. Raises ``StateError``."""
    return store.list_resolved_since(store.clock.now() - RECENT_PERIOD, environment_id, FindingKind.EDIT_UPLOADED)


def compute_node_states(row: NodeRow, files: FileStates) -> set[State]:
    """Return the combined states of a node's files. The node is ``current`` only if all of its files are current."""
    states = set().union(*files) - {State.CURRENT}
    if row.problems:  # A node that was never read successfully has no file states to show the failure.
        states.add(State.FAILED)
    return states or {State.CURRENT if any(files) else State.UNKNOWN}


def summarize_nodes(matrix: SyncMatrix, findings: Sequence[Finding], edits: Iterable[Finding] = ()) -> NodeSummary:
    """Return the node count and the IDs of the nodes that need attention, without querying ConfigDB."""
    files_by_node = compute_file_states(matrix, None, findings)
    states_by_node = {row.node: compute_node_states(row, files_by_node[row.node]) for row in matrix.rows}
    edited_ids = {edit.node for edit in edits}
    return NodeSummary(
        count=len(states_by_node),
        failed=[node_id for node_id, states in states_by_node.items() if State.FAILED in states],
        withheld=[node_id for node_id, states in states_by_node.items() if State.WITHHELD in states],
        drifted=[node_id for node_id, states in states_by_node.items() if State.DRIFTED in states],
        edited=[node_id for node_id in states_by_node if node_id in edited_ids],
    )
