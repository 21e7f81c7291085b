"""Build the plan of one node from the decisions on its documents."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from configdb_sync.errors import ProductError
from configdb_sync.hiera.data_sources import NodeMap
from configdb_sync.inventory.nodes import Node
from configdb_sync.jsonvalues import EMPTY_DIGEST
from configdb_sync.masking import Masker
from configdb_sync.overrides.warnings import (
    OverrideWarning,
)
from configdb_sync.store.approvals import UnsafeChange
from configdb_sync.sync.decide import Decision, Write
from configdb_sync.sync.diff import LeafChange, changes, new_keys
from configdb_sync.sync.folder_documents import HeldOverride, OverrideMove
from configdb_sync.sync.node_work import ExaminedDocument
from configdb_sync.sync.plan import Digests, DocumentChange, NodePlan
from configdb_sync.sync.remote_node import RemoteNode


@dataclass
class PlanBuilder:
    """Collects one node's plan while its documents are examined."""

    node: str
    fqdn: str | None
    undeclared: tuple[str, ...]
    notes: list[str]
    problems: list[ProductError]
    changes: list[DocumentChange] = field(default_factory=list)
    unchanged: list[str] = field(default_factory=list)
    unsafe: list[UnsafeChange] = field(default_factory=list)
    warnings: list[OverrideWarning] = field(default_factory=list)
    details: Node | None = None
    moves: tuple[OverrideMove, ...] = ()
    held: tuple[HeldOverride, ...] = ()

    @classmethod
    def from_map(cls, node: str, fqdn: str | None, mapped: NodeMap) -> PlanBuilder:
        """Return a builder with the notes and faults from mapping the node's files to data sources."""
        notes = [f"{name}: {note}" for name, note in mapped.notes.items()]
        return cls(node, fqdn, mapped.undeclared, notes, [fault.located(node=node) for fault in mapped.faults.values()])

    def build(self) -> NodePlan:
        """Return the plan."""
        fields: Any = {name: tuple(value) if isinstance(value, list) else value for name, value in vars(self).items()}
        return NodePlan(**fields)


def describe_change(
    examined: ExaminedDocument, remote: RemoteNode, before_digest: str, decision: Decision, masker: Masker
) -> DocumentChange:
    """Return the plan's entry for a document. ``before_digest`` is the digest of its stored values."""
    name, meant = examined.data_source, decision.meant
    upload: tuple[LeafChange, ...] = ()
    written: tuple[LeafChange, ...] = ()
    first = before_digest == EMPTY_DIGEST
    if before_digest != meant.digest:
        upload = new_keys(meant.values, masker) if first else changes(remote.raw_values(name), meant.values, masker)
    if decision.write is not Write.NONE:
        file_values = {} if examined.document is None else examined.document.values
        written = changes(file_values, decision.target, masker)
    return DocumentChange(
        data_source=name,
        path=examined.path,
        first=first,
        upload=upload,
        write=decision.write,
        written=written,
        digests=Digests(
            file=None if examined.file is None else examined.file.sha256,
            stored=before_digest,
            effective_before=remote.effective_digest(name),
            values=meant.digest,
            target=decision.effective_digest,
        ),
    )
