"""Find manual edits in Hiera files, because a rollout would accept these edits as a side effect.

A rollout syncs its nodes, and a sync accepts manual edits. This module previews the sync so that the rollout plan can
list the edits. It does not use the stored findings, because they are only as recent as the last watch cycle.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass, field, replace

from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.common.wording import group_by_line
from configdb_sync.core.deploy.plan import ManualEdit, RolloutPlan
from configdb_sync.core.sync.attribute.manual_edits import format_masked_keys
from configdb_sync.core.sync.plan import NodePlan
from configdb_sync.core.sync.report.outcome import Report
from configdb_sync.core.sync.run import Run
from configdb_sync.errors import ConfigDBSyncError, NodeError
from configdb_sync.fuel.nodes.node_files import NodeSnapshot, SkippedNode
from configdb_sync.infrastructure.store.records import Record, RecordStore

_UNCHECKED = "not checked for manual edits"


@dataclass
class _NodeEdits:
    """The manual edits on one node. ``accepted_keys`` lists the edited keys that an earlier sync uploaded."""

    edits: tuple[ManualEdit, ...] = ()
    accepted_keys: str = ""
    warnings: list[str] = field(default_factory=list)


@dataclass
class ManualEditFinder:
    """Collects the manual edits for one rollout.

    Each node's files are read once, during planning. If someone edits a file after that, the rollout's sync finds the
    edit, and ``note_sync`` records it.

    Attributes:
        open_run: Opens a sync run for the given node IDs. The run is only planned, never applied.
    """

    open_run: Callable[[Collection[str]], AbstractContextManager[Run]]
    load_masker: Callable[[], Masker]
    _nodes: dict[str, _NodeEdits] = field(default_factory=dict, init=False)

    def add_edits(self, plan: RolloutPlan) -> RolloutPlan:
        """Return a copy of the plan that lists the manual edits on its nodes. Unreadable nodes produce a warning."""
        if new_ids := {*plan.keys, *plan.pending_ids} - self._nodes.keys():
            self._nodes |= {node_id: _NodeEdits() for node_id in sorted(new_ids, key=natural_sort_key)}
            try:
                self._read_nodes(sorted(new_ids, key=natural_sort_key))
            except ConfigDBSyncError as error:
                for node_id in new_ids:
                    self._nodes[node_id].warnings.append(f"{_UNCHECKED}: {error.message}")
        edits = {node_id: node.edits for node_id, node in self._nodes.items() if node.edits}
        return replace(plan, edits=edits, warnings=(*plan.warnings, *group_by_line(self._iter_warnings(plan))))

    def note_sync(self, report: Report) -> Report:
        """Record the manual edits that a sync found on the planned nodes, and return the report unchanged."""
        for node in report.nodes:
            if known := self._nodes.get(node.plan.node):
                known.edits = tuple(dict.fromkeys([*known.edits, *_iter_edits(node.plan)]))
        return report

    def get_edits(self, node_id: str) -> tuple[ManualEdit, ...]:
        """Return the edits that have been found on a node so far."""
        return self._nodes.get(node_id, _NodeEdits()).edits

    def _read_nodes(self, node_ids: list[str]) -> None:
        with self.open_run(node_ids) as run:
            store = RecordStore(run.database, run.nodes.location, run.options.environment, run.run_id)
            suspect_ids = []
            for snapshot in run.nodes.read(node_ids):
                if isinstance(snapshot, NodeError):
                    self._nodes[snapshot.node or ""].warnings.append(f"{_UNCHECKED}: {snapshot.message}")
                    continue
                node, records = self._nodes[snapshot.node_id], store.load(snapshot.node_id)
                if keys := {key for record in records.values() for key in record.values_before_edits}:
                    node.accepted_keys = format_masked_keys(sorted(keys), self.load_masker())
                if isinstance(snapshot, SkippedNode):
                    node.warnings.append(f"{_UNCHECKED}: {snapshot.reason}")
                elif _may_have_edits(snapshot, records):
                    suspect_ids.append(snapshot.node_id)
            if suspect_ids:
                self._plan_sync(replace(run, options=replace(run.options, nodes=tuple(suspect_ids))))

    def _plan_sync(self, run: Run) -> None:
        for node_plan in run.plan().nodes:
            node = self._nodes[node_plan.node]
            node.edits = tuple(_iter_edits(node_plan))
            node.warnings += (
                f"{problem.file or 'the node'} cannot be synced in its current state: {problem.message}; see"
                " `configdb-sync plan`, or undo an edit with `configdb-sync node restore`"
                for problem in node_plan.problems
            )

    def _iter_warnings(self, plan: RolloutPlan) -> Iterator[tuple[str, str]]:
        task_ids = {node_id for batch in plan.batches if not batch.is_direct for node_id in batch.keys}
        for node_id, node in self._nodes.items():
            yield from ((node_id, warning) for warning in node.warnings)
            if node.accepted_keys and node_id in task_ids:
                warning = (
                    f"the tasks may read the manual edits to {node.accepted_keys}. An earlier sync accepted these"
                    " edits. To review or undo them, run `configdb-sync node restore`"
                )
                yield node_id, warning


def _may_have_edits(snapshot: NodeSnapshot, records: Mapping[str, Record]) -> bool:
    """Return False if the files are unchanged since the last sync. This check is much cheaper than planning a sync."""
    if snapshot.errors or any(record.has_kept_changes for record in records.values()):
        return True
    recorded_digests = Counter(digest for record in records.values() for digest in record.file_digests)
    return recorded_digests != Counter(file.sha256 for file in snapshot.files.values())


def _iter_edits(plan: NodePlan) -> Iterator[ManualEdit]:
    for change in plan.changes:
        uploaded_leaves = set(change.value_changes)
        for leaf in change.node_changes:
            yield ManualEdit(change.path, leaf, is_discarded=leaf not in uploaded_leaves)
