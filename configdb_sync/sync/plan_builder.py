"""Build the plan of one node from the decisions on its documents."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from configdb_sync.common.jsonvalues import EMPTY_DIGEST
from configdb_sync.common.masking import Masker
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.hiera.data_sources import NodeMap
from configdb_sync.inventory.nodes import Node
from configdb_sync.overrides.warnings import (
    OverrideWarning,
)
from configdb_sync.store.approvals import UnsafeChange
from configdb_sync.sync.decision import Decision, FileAction
from configdb_sync.sync.diff import LeafChange, diff_documents, diff_new_document
from configdb_sync.sync.directory_documents import OverrideMove, StrandedOverride
from configdb_sync.sync.node_work import SourceDocument
from configdb_sync.sync.plan import Digests, DocumentChange, NodePlan
from configdb_sync.sync.remote_node import RemoteNode


@dataclass
class PlanBuilder:
    """Collects one node's plan while its documents are examined."""

    node: str
    fqdn: str | None
    undeclared_files: tuple[str, ...]
    notes: list[str]
    problems: list[ConfigDBSyncError]
    changes: list[DocumentChange] = field(default_factory=list)
    unchanged_sources: list[str] = field(default_factory=list)
    unsafe_changes: list[UnsafeChange] = field(default_factory=list)
    warnings: list[OverrideWarning] = field(default_factory=list)
    inventory_node: Node | None = None
    moves: tuple[OverrideMove, ...] = ()
    stranded_overrides: tuple[StrandedOverride, ...] = ()

    @classmethod
    def from_map(cls, node: str, fqdn: str | None, mapped: NodeMap) -> PlanBuilder:
        """Return a builder with the notes and faults from mapping the node's files to data sources."""
        notes = [f"{name}: {note}" for name, note in mapped.notes.items()]
        return cls(
            node, fqdn, mapped.undeclared, notes, [fault.with_context(node=node) for fault in mapped.errors.values()]
        )

    def build(self) -> NodePlan:
        """Return the plan."""
        fields: Any = {name: tuple(value) if isinstance(value, list) else value for name, value in vars(self).items()}
        return NodePlan(**fields)


def describe_change(
    examined: SourceDocument, remote: RemoteNode, before_digest: str, decision: Decision, masker: Masker
) -> DocumentChange:
    """Return the plan's entry for a document. ``before_digest`` is the digest of its stored values."""
    name, meant = examined.data_source, decision.node_values
    upload: tuple[LeafChange, ...] = ()
    written: tuple[LeafChange, ...] = ()
    first = before_digest == EMPTY_DIGEST
    if before_digest != meant.digest:
        upload = (
            diff_new_document(meant.values, masker)
            if first
            else diff_documents(remote.get_raw_values(name), meant.values, masker)
        )
    if decision.write is not FileAction.NONE:
        file_values = {} if examined.document is None else examined.document.values
        written = diff_documents(file_values, decision.target, masker)
    return DocumentChange(
        data_source=name,
        path=examined.path,
        is_first_upload=first,
        value_changes=upload,
        file_action=decision.write,
        file_changes=written,
        digests=Digests(
            file=None if examined.file is None else examined.file.sha256,
            stored=before_digest,
            effective_before=remote.get_effective_digest(name),
            values=meant.digest,
            target=decision.effective_digest,
        ),
    )
