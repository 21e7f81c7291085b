"""Decide on one document with the overrides that ConfigDB will have, and add its change to the node's plan."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from configdb_sync.basics.common.jsonvalues import EMPTY_DIGEST, Document
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.keys import is_overlapping
from configdb_sync.core.overrides.rendering import Rendering
from configdb_sync.core.sync.attribute.base_values import NodeValues
from configdb_sync.core.sync.attribute.overridden_leaves import replace_leaves
from configdb_sync.core.sync.decide.decision import Decision, decide_document
from configdb_sync.core.sync.decide.unsafe_changes import check_safety
from configdb_sync.core.sync.diff import DiffMemo, LeafChange, add_provenance, diff_documents, diff_new_document
from configdb_sync.core.sync.plan import Digests, DocumentChange, FileAction
from configdb_sync.core.sync.read.configdb_node import RemoteNode
from configdb_sync.core.sync.read.node import OpenNode


def decide_with_overrides(node: OpenNode, node_values: NodeValues, rendering: Rendering | None) -> Decision:
    """Return what to upload and write for one document. Raises ``NodeFileError`` if that changes who the node is."""
    source, remote = node_values.source, node.remote
    # Nothing is stored yet, so the decision rests on the overrides that ConfigDB will have after this run.
    overrides = predict_overrides(remote, rendering, source.data_source)
    outer_levels = remote.get_outer_levels(source.data_source)
    keys_in_force = _list_keys_in_force(node_values, rendering)
    decision = decide_document(node_values, outer_levels, overrides, keys_in_force=keys_in_force)
    if not node.supports_writes:
        # There is no file to write: assume that it holds what is uploaded, whatever the overrides are.
        return replace(decision, file_action=FileAction.NONE, target=source.file_values, overridden={})
    node.guard.check(source.path, decision.file_action, node_values.values, decision.target)
    if broken_file := node.broken_files.get(source.path):
        # The decision was made for the stored version, but the write and the plan's digest concern the real file.
        action = FileAction.REPLACE if decision.file_action is FileAction.NONE else decision.file_action
        node_values = replace(node_values, source=replace(source, file=broken_file))
        return replace(decision, node_values=node_values, file_action=action)
    return decision


def predict_overrides(remote: RemoteNode, rendering: Rendering | None, data_source: str) -> Document:
    """Return the overrides that ConfigDB has at the node's level once ``rendering`` is stored."""
    overrides = remote.get_overrides(data_source)
    if rendering is not None and rendering.is_changed(data_source):
        return rendering.update_document(data_source, overrides)
    return overrides


def _list_keys_in_force(node_values: NodeValues, rendering: Rendering | None) -> list[KeyPath]:
    """Return the overridden keys at which a file may keep neither a change nor a value of unknown origin (F8)."""
    source = node_values.source
    if rendering is None or (not node_values.unknown_leaves and node_values.kept_values is None):
        return []
    keys = rendering.list_overridden_keys(source.data_source)
    # If the recorded values lack a key, its rule goes to another file. A value that stayed here could hide it.
    hiding_paths = [
        path
        for path in node_values.unknown_leaves
        for rule in rendering.applied.get(path[0], ())
        if rule.data_source is None and is_overlapping(rule.key, path)
    ]
    return [*keys, *hiding_paths]


def add_change(
    node: OpenNode, decision: Decision, rendering: Rendering | None, get_masker: Callable[[], Masker]
) -> None:
    """List a document in the node's plan as changed or unchanged. Raises ``UnsafeError`` if it is withheld."""
    data_source = decision.source.data_source
    updates_overrides = rendering is not None and rendering.is_changed(data_source)
    uploads_values = node.remote.get_values_digest(data_source) != decision.node_values.digest
    if not (uploads_values or updates_overrides or decision.file_action is not FileAction.NONE):
        node.plan.unchanged_sources.append(data_source)
        return
    change = _build_document_change(node.remote, decision, get_masker(), node.context.diff_memo)
    if rendering is not None:
        file_changes = add_provenance(change.file_changes, data_source, rendering)
        change = replace(change, file_changes=file_changes, updates_overrides=updates_overrides)
    check_safety(node, decision, change)
    node.plan.changes.append(change)


def _build_document_change(remote: RemoteNode, decision: Decision, masker: Masker, memo: DiffMemo) -> DocumentChange:
    """Return the planned change to a document: the keys that differ in ConfigDB and in the file, and the digests."""
    source, node_values = decision.source, decision.node_values
    data_source = source.data_source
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
