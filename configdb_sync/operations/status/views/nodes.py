"""One node with its files, overrides, findings and recent changes, and the lookup of a key on a node."""

from datetime import datetime

import msgspec

from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.key_changes import KeyEntry
from configdb_sync.core.overrides.tracking.states import DeploymentState, State
from configdb_sync.core.queries.explanation import Explanation
from configdb_sync.infrastructure.store.sync_states import NodeRow
from configdb_sync.operations.findings.model import StoredFinding
from configdb_sync.operations.status import overview
from configdb_sync.operations.status.errors import StatusNotFoundError
from configdb_sync.operations.status.file_states import list_deployments
from configdb_sync.operations.status.parameters import LookupQuery
from configdb_sync.operations.status.reader import StatusReader
from configdb_sync.operations.status.views.history import list_recent_changes
from configdb_sync.operations.status.views.matrix import MatrixRow, NodeProblemItem, read_files
from configdb_sync.operations.status.views.overrides import (
    OverrideItem,
    RemovedOverrideItem,
    build_override_item,
    list_removed_overrides,
)
from configdb_sync.tenants.representations import Body, Count


class NodeItem(Body, kw_only=True):
    """A node. Its name in the Fuel UI and its roles are included if they are stored in ConfigDB."""

    node: str
    fqdn: str | None
    name: str | None
    roles: tuple[str, ...]


class NodeFileItem(Body, kw_only=True):
    """A file on a node. ``tenant`` is null if the file's data source has no owner."""

    data_source: str
    tenant: str | None
    states: tuple[State, ...]


class NodeView(NodeItem, kw_only=True):
    """A node with its files, active overrides, open findings and recent changes (newest first)."""

    environment: Count
    level: dict[str, str] | None
    run: str | None
    run_started_at: datetime | None
    problems: list[NodeProblemItem]
    files: list[NodeFileItem]
    deployments: tuple[DeploymentState, ...] = ()
    overrides: list[OverrideItem]
    removed: list[RemovedOverrideItem]
    findings: list[StoredFinding]
    uploaded_edits: list[StoredFinding]
    changes: list[KeyEntry]


class LookupView(Explanation, frozen=True, kw_only=True):
    """The result of a lookup on one node, and the documents that have the key. Secrets are masked."""

    environment: Count


def get_node(reader: StatusReader, environment_id: int, node_id: str) -> NodeView:
    """Return a node with its files, overrides, findings and recent changes."""
    files = read_files(reader, environment_id)
    row = files.rows.get(node_id)
    if row is None:
        raise StatusNotFoundError(f"node not found in environment {environment_id}")
    owners = files.owners
    file_items = [
        NodeFileItem(data_source=name, tenant=owners[name].tenant if name in owners else None, states=states)
        for name, states in zip(files.data_sources, row.states, strict=True)
        if states
    ]
    node = reader.load_nodes(environment_id).get(node_id)
    overrides, changes = [], []
    if node is not None:
        statuses = reader.documents.list_overrides(environment_id, node=node_id)
        overrides = [build_override_item(status, owners) for status in statuses if status.nodes]
        changes = list_recent_changes(reader, environment_id, lambda entry: node_id in entry.nodes)
    findings = [finding for finding in reader.history.findings.list_open(environment_id) if finding.node == node_id]
    edits = overview.list_uploaded_edits(reader.history.findings, environment_id)
    return NodeView(
        **msgspec.structs.asdict(build_node_item(row, node)),
        environment=environment_id,
        level=row.level,
        run=row.run,
        run_started_at=row.run_started_at,
        problems=row.problems,
        files=file_items,
        deployments=list_deployments(files.key_states, node_id),
        overrides=overrides,
        removed=list_removed_overrides(files, node_id),
        findings=findings,
        uploaded_edits=[edit for edit in edits if edit.node == node_id],
        changes=changes,
    )


def look_up_key(reader: StatusReader, environment_id: int, query: LookupQuery) -> LookupView:
    """Return the value that Puppet reads for a key on a node, and where it comes from."""
    explanation = reader.documents.explain(environment_id, query)
    return LookupView(**msgspec.structs.asdict(explanation), environment=environment_id)


def build_node_item(row: NodeRow | MatrixRow, node: Node | None) -> NodeItem:
    """Return the API representation of a node.

    ``node`` provides the name and roles. It is None if the node is not stored in ConfigDB.
    """
    if node is None:
        return NodeItem(node=row.node, fqdn=row.fqdn, name=None, roles=())
    return NodeItem(node=row.node, fqdn=row.fqdn, name=node.name, roles=node.roles)
