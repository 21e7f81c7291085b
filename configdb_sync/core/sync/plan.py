"""The sync plan, which lists the uploads and file writes for each node and data source.

A plan contains only digests and masked changes, so it is safe to store and display.

An operator who has reviewed a plan can *pin* a sync to it by passing the plan's digest. The sync then stops if its
changes would differ from the reviewed changes. It checks this before it starts, and again for each node (see
``ExpectedPlan``).
"""

import hashlib
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from enum import Enum
from typing import Self

import msgspec

from configdb_sync.basics.common.jsonvalues import Serializable, dumps_canonical
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.common.truth import NoTruthValue
from configdb_sync.basics.hiera.data_sources import NodeMap
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.ledger import KeyDigest
from configdb_sync.core.overrides.report.warnings import OverrideWarning
from configdb_sync.core.sync.diff import LeafChange
from configdb_sync.errors import ConfigDBSyncError, PlanChangedError
from configdb_sync.infrastructure.store.approvals import UnsafeChange, hash_unsafe_changes


class FileAction(Enum):
    """The action that a sync performs on a node's file."""

    NONE = "none"
    REPLACE = "replace"
    CREATE = "create"
    REMOVE = "remove"


@dataclass(frozen=True)
class Digests:
    """The digests of a document before and after a change. All of them go into the plan's digest.

    Attributes:
        file: The SHA-256 of the file, or None if it does not exist.
        stored: The digest of the values in ConfigDB before the upload.
        effective_before: The digest of the effective data in ConfigDB before the change.
        values: The digest of the values to upload.
        target: The digest of the effective data after the change.
    """

    file: str | None
    stored: str
    effective_before: str
    values: str
    target: str


@dataclass(frozen=True)
class DocumentChange:
    """The planned change to one document of one node.

    Attributes:
        is_first_upload: Whether the sync uploads values to a document that is still empty in ConfigDB.
        value_changes: The changes to the values in ConfigDB.
        file_changes: The changes to the data in the file.
        updates_overrides: Whether the override blocks rendered from rules will change.
        node_changes: The manual edits of the file since the last sync. An edit that is uploaded also appears in
            ``value_changes``. An edit of an overridden key is never uploaded.
        has_earlier_values: Whether the values from before ``node_changes`` are known. A new file has none.
    """

    data_source: str
    path: str
    is_first_upload: bool
    value_changes: tuple[LeafChange, ...]
    file_action: FileAction
    file_changes: tuple[LeafChange, ...]
    digests: Digests
    updates_overrides: bool = False
    node_changes: tuple[LeafChange, ...] = ()
    has_earlier_values: bool = True

    @property
    def uploads_values(self) -> bool:
        """Whether the values are uploaded."""
        return self.digests.stored != self.digests.values

    @property
    def signature(self) -> tuple[str | None, ...]:
        """The fields that go into the plan digest. They identify both the change and the data it applies to."""
        return (self.data_source, self.path, self.file_action.value, *vars(self.digests).values())


@dataclass
class NodePlan:
    """The sync plan for one node. It is filled in while the node's documents are examined, and not changed afterwards.

    Attributes:
        node: The node ID.
        undeclared_files: Files that are ignored because they do not belong to a data source.
        problems: The errors that prevent the node or some of its documents from being synced.
        is_skipped: Whether the node was skipped. The reason is in ``notes``.
        is_silent: Whether the node was skipped because it did not respond.
        is_undeployed: Whether the node is new or was erased, and Fuel has not written its settings yet. Only the
            ``pre`` stage syncs such a node.
        inventory_node: The node's names and roles, if they are known.
        failed_override_files: The paths of files that failed during planning. Only files that contain or may need an
            override are listed.
        doubtful_secret_files: The paths of files whose values in ConfigDB may include an obsolete secret.
        uses_hiera_backend: Whether Puppet on the node reads from ConfigDB instead of the files.
        plugin_blocks: The top-level keys in the node's base files that hold other plugins' settings.
    """

    node: str
    fqdn: str | None = None
    changes: tuple[DocumentChange, ...] = ()
    unchanged_sources: tuple[str, ...] = ()
    undeclared_files: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    problems: tuple[ConfigDBSyncError, ...] = ()
    unsafe_changes: tuple[UnsafeChange, ...] = ()
    warnings: tuple[OverrideWarning, ...] = ()
    is_skipped: bool = False
    is_silent: bool = False
    is_undeployed: bool = False
    inventory_node: Node | None = None
    failed_override_files: tuple[str, ...] = ()
    doubtful_secret_files: tuple[str, ...] = ()
    uses_hiera_backend: bool = False
    plugin_blocks: tuple[str, ...] = ()

    @classmethod
    def from_node_map(cls, node_id: str, fqdn: str | None, node_map: NodeMap) -> Self:
        """Return a plan that contains only the ignored files, notes and errors of ``node_map``."""
        return cls(
            node_id,
            fqdn,
            undeclared_files=node_map.undeclared,
            notes=tuple(f"{name}: {note}" for name, note in node_map.notes.items()),
            problems=tuple(error.with_context(node=node_id) for error in node_map.errors.values()),
        )

    @property
    def has_changes(self) -> bool:
        """Whether anything is uploaded or written for this node."""
        return bool(self.changes)

    @property
    def is_reached(self) -> bool:
        """Whether the node responded, even if its files were unusable."""
        return not self.is_skipped and all(error.phase != "call" for error in self.problems)

    @property
    def examined_sources(self) -> tuple[str, ...]:
        """The data sources that were compared with ConfigDB. Empty if the node was skipped or failed as a whole."""
        return (*self.unchanged_sources, *(change.data_source for change in self.changes))


class EnvironmentChange(msgspec.Struct, frozen=True):
    """The environment and the data sources that are created in ConfigDB before values can be uploaded."""

    creates_environment: bool
    component: str
    data_sources: tuple[str, ...]

    def __bool__(self) -> bool:
        """Return whether anything is missing."""
        return self.creates_environment or bool(self.data_sources)


@dataclass(frozen=True)
class Plan(NoTruthValue):
    """The changes that a sync would make.

    Attributes:
        warnings: Warnings about overrides that do not apply to any node.
        missing_ids: Previously synced nodes that were not found. Empty if only some nodes were selected.
        removed_ids: Previously known nodes that no longer exist. They are not included in ``missing_ids``.
        default_source: The source that was used by default, if the caller did not specify one.
        seen_digests: The digests of the overridden values found in each node's files. Only nodes whose files were
            parsed are included. See ``KeyCheck.seen``.
    """

    _truth_hint = "`has_changes` or `problems`"

    environment: int
    environment_change: EnvironmentChange
    nodes: tuple[NodePlan, ...]
    warnings: tuple[OverrideWarning, ...] = ()
    missing_ids: tuple[str, ...] = ()
    default_source: str | None = None
    seen_digests: Mapping[str, frozenset[KeyDigest] | None] = field(default_factory=dict, repr=False)
    removed_ids: frozenset[str] = frozenset()

    def iter_changes(self) -> Iterator[tuple[NodePlan, DocumentChange]]:
        """Yield every document that changes, with its node."""
        for node in self.nodes:
            for change in node.changes:
                yield node, change

    @property
    def uploads(self) -> int:
        """The number of documents to upload."""
        return sum(change.uploads_values for _, change in self.iter_changes())

    @property
    def writes(self) -> int:
        """The number of files to write, create or remove."""
        return sum(change.file_action is not FileAction.NONE for _, change in self.iter_changes())

    @property
    def has_changes(self) -> bool:
        """Whether the sync would change anything."""
        return bool(self.environment_change) or any(node.has_changes for node in self.nodes)

    @property
    def problems(self) -> tuple[ConfigDBSyncError, ...]:
        """The problems of all nodes."""
        return tuple(problem for node in self.nodes for problem in node.problems)

    @property
    def unsafe_changes(self) -> tuple[UnsafeChange, ...]:
        """The changes that are withheld as unsafe."""
        return tuple(change for node in self.nodes for change in node.unsafe_changes)

    @property
    def unsafe_digest(self) -> str | None:
        """The digest to pass to ``approve`` for the withheld changes, or None if no changes are withheld."""
        return hash_unsafe_changes(self.unsafe_changes) if self.unsafe_changes else None

    @property
    def digest(self) -> str:
        """A 16-digit hexadecimal digest of the changes and the data they apply to. It does not include timestamps."""
        change_rows: list[list[str | None]] = [[node.node, *change.signature] for node, change in self.iter_changes()]
        unsafe_rows = sorted(
            [change.node, change.data_source, change.before, change.after] for change in self.unsafe_changes
        )
        content: Serializable = [
            self.environment,
            self.environment_change.creates_environment,
            sorted(self.environment_change.data_sources),
            sorted(change_rows, key=dumps_canonical),
            unsafe_rows,
        ]
        return hashlib.sha256(dumps_canonical(content).encode("ascii")).hexdigest()[:16]


def is_outage(plans: Iterable[NodePlan], missing_ids: Collection[str]) -> bool:
    """Return whether an environment has deployed nodes, but none of them was reached."""
    deployed = [plan for plan in plans if not (plan.is_undeployed and plan.is_skipped)]
    return bool(deployed or missing_ids) and not any(plan.is_reached for plan in deployed)


def sort_node_plans(plans: Iterable[NodePlan]) -> tuple[NodePlan, ...]:
    """Sort node plans by node ID in natural order."""
    return tuple(sorted(plans, key=lambda plan: natural_sort_key(plan.node)))


ChangeSignature = tuple[str | None, ...]


@dataclass(frozen=True)
class ExpectedPlan:
    """The changes that a sync is allowed to make if it was given the digest of a reviewed plan.

    Attributes:
        signatures: Identifies the changes in the reviewed plan, by node ID.
        approved_documents: The (node ID, data source) pairs whose changes the plan withheld, but the operator has
            approved. The sync is allowed to change these documents too.
    """

    signatures: Mapping[str, frozenset[ChangeSignature]]
    approved_documents: frozenset[tuple[str, str]]

    def check(self, plan: NodePlan) -> None:
        """Raise ``PlanChangedError`` if the node's current plan differs from the expected one."""
        if _collect_signatures(plan, self.approved_documents) != self.signatures.get(plan.node, frozenset()):
            raise PlanChangedError(
                f"the files or documents of node {plan.node} changed after the plan was created;"
                " this node and the remaining ones were not synced",
                hint="review the new plan with `configdb-sync plan`",
            )


def pin_plan(plan: Plan, digest: str, approved_changes: Collection[UnsafeChange]) -> ExpectedPlan:
    """Check a plan against the expected digest, and return the changes that the sync is allowed to make.

    Raises ``PlanChangedError`` if the digest does not match.
    """
    if plan.digest != digest:
        raise PlanChangedError(
            f"the plan has changed, and no longer has the digest {digest[:40]}; nothing was changed",
            hint=f"review the new plan with `configdb-sync plan`; its digest is {plan.digest}",
        )
    approved_documents = frozenset((change.node, change.data_source) for change in approved_changes)
    signatures = {node.node: _collect_signatures(node, approved_documents) for node in plan.nodes}
    return ExpectedPlan(signatures, approved_documents)


def _collect_signatures(plan: NodePlan, approved_documents: Collection[tuple[str, str]]) -> frozenset[ChangeSignature]:
    """Return the identifying fields of each change in a node's plan, except for the approved documents."""
    return frozenset(
        change.signature for change in plan.changes if (plan.node, change.data_source) not in approved_documents
    )
