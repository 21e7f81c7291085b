"""Build the plan of one node from the decisions on its documents."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from configdb_sync.basics.common.jsonvalues import EMPTY_DIGEST
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.hiera.data_sources import NodeMap
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.warnings import (
    OverrideWarning,
)
from configdb_sync.core.sync.attribute.overridden_leaves import replace_leaves
from configdb_sync.core.sync.decide.decision import Decision, FileAction
from configdb_sync.core.sync.diff import DiffMemo, LeafChange, diff_documents, diff_new_document
from configdb_sync.core.sync.plan import Digests, DocumentChange, NodePlan
from configdb_sync.core.sync.read.configdb_node import RemoteNode
from configdb_sync.core.sync.write.file_content import SourceDocument
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.infrastructure.store.approvals import UnsafeChange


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
    failed_override_files: list[str] = field(default_factory=list)
    doubtful_secret_files: list[str] = field(default_factory=list)
    uses_hiera_backend: bool = False

    @classmethod
    def from_node_map(cls, node_id: str, fqdn: str | None, node_map: NodeMap) -> PlanBuilder:
        """Return a builder that starts with the notes and errors from mapping the node's files to data sources."""
        notes = [f"{name}: {note}" for name, note in node_map.notes.items()]
        return cls(
            node_id,
            fqdn,
            node_map.undeclared,
            notes,
            [error.with_context(node=node_id) for error in node_map.errors.values()],
        )

    def build(self) -> NodePlan:
        """Return the plan."""
        fields: Any = {name: tuple(value) if isinstance(value, list) else value for name, value in vars(self).items()}
        return NodePlan(**fields)


def build_document_change(
    source: SourceDocument, remote: RemoteNode, decision: Decision, masker: Masker, memo: DiffMemo
) -> DocumentChange:
    """Return the planned change to a document: the keys that differ in ConfigDB and in the file, and the digests."""
    data_source, node_values = source.data_source, decision.node_values
    value_changes: tuple[LeafChange, ...] = ()
    file_changes: tuple[LeafChange, ...] = ()
    stored_digest = remote.get_values_digest(data_source)
    uploads_values = stored_digest != node_values.digest
    is_first_upload = uploads_values and stored_digest == EMPTY_DIGEST
    if is_first_upload:
        value_changes = diff_new_document(node_values.values, masker)
    elif uploads_values:
        value_changes = diff_documents(remote.get_values(data_source), node_values.values, masker, memo)
    if decision.file_action is not FileAction.NONE:
        file_changes = diff_documents(source.file_values, decision.target, masker, memo)
    node_changes = value_changes if node_values.is_changed_on_node else ()
    for leaf in node_values.edited_leaves:
        # A discarded edit is not among the uploaded changes, so it is shown against the value that we had written.
        written = replace_leaves({}, {leaf.path: leaf.written_values[-1]}, {})
        edited = replace_leaves({}, {leaf.path: leaf.file_value}, {})
        node_changes += diff_documents(written, edited, masker)
    return DocumentChange(
        data_source=data_source,
        path=source.path,
        is_first_upload=is_first_upload,
        value_changes=value_changes,
        file_action=decision.file_action,
        file_changes=file_changes,
        node_changes=node_changes,
        digests=Digests(
            file=source.file_digest,
            stored=stored_digest,
            effective_before=remote.get_effective_digest(data_source),
            values=node_values.digest,
            target=decision.effective_digest,
        ),
    )
