"""Work out the upload and the file change for one document, and add them to the node's plan."""

from collections.abc import Callable
from dataclasses import replace

from configdb_sync.basics.common.jsonvalues import EMPTY_DIGEST, Document
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.optional_steps import Step
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.layers import is_plugin_file
from configdb_sync.configdb.client.level_merge import merge_levels
from configdb_sync.core.inventory.keys import is_overlapping
from configdb_sync.core.overrides.render.rendering import Rendering
from configdb_sync.core.sync.attribute.base_values import NodeValues, SourceDocument, compute_values_digest
from configdb_sync.core.sync.attribute.overridden_leaves import replace_leaves
from configdb_sync.core.sync.decide.decision import Decision, decide_document
from configdb_sync.core.sync.decide.unsafe_changes import check_safety
from configdb_sync.core.sync.diff import DiffMemo, LeafChange, add_provenance, diff_documents, diff_new_document
from configdb_sync.core.sync.plan import Digests, DocumentChange, FileAction
from configdb_sync.core.sync.read.configdb_environment import LevelDocuments
from configdb_sync.core.sync.read.configdb_node import RemoteNode
from configdb_sync.core.sync.read.node import OpenNode
from configdb_sync.fuel.nailgun.node_list import DEPLOYING, READY


def decide_with_overrides(node: OpenNode, node_values: NodeValues, rendering: Rendering | None) -> Decision:
    """Decide what to upload and write for one document.

    Raises ``NodeFileError`` if the overrides would change the keys that identify the node.
    """
    source, remote = node_values.source, node.remote
    # Nothing has been stored yet, so predict the overrides that ConfigDB will contain after this sync.
    overrides = predict_overrides(remote, rendering, source.data_source)
    outer_levels = remote.get_outer_levels(source.data_source)
    active_override_keys = _list_active_override_keys(node_values, rendering)
    if rendering is None:
        decision = decide_document(node_values, outer_levels, overrides)
    else:
        outer_values: list[LevelDocuments] = [(values, {}) for values, _ in outer_levels]
        blocks = rendering.overrides.get(source.data_source, {})
        decision = decide_document(node_values, outer_values, blocks, active_override_keys=active_override_keys)
        if rendering.data.foreign.get(source.data_source) or any(blocks for _, blocks in outer_levels):
            # ConfigDB also serves the blocks that must not reach the file: invalid ones, and new keys that are held.
            served = merge_levels([*outer_levels, (node_values.values, overrides)])
            decision = replace(
                decision, effective=served, effective_digest=compute_values_digest(served, source.document)
            )
    if not node.supports_writes:
        # This source has no writable files, so upload the values without applying any overrides.
        return replace(decision, file_action=FileAction.NONE, target=source.file_values, overridden={})
    if decision.file_action is FileAction.CREATE and not node_values.values and _may_plugin_create_file(node, source):
        node.plan.notes += (
            f"{source.path}: a plugin's task may still create the file, so its overrides are written only after the"
            " node has been deployed",
        )
        return replace(decision, file_action=FileAction.NONE, target=source.file_values, overridden={})
    node.guard.check(source.path, decision.file_action, node_values.values, decision.target)
    if broken_file := node.broken_files.get(source.path):
        # The decision was based on the version in ConfigDB, but the write and the plan must refer to the broken file.
        action = FileAction.REPLACE if decision.file_action is FileAction.NONE else decision.file_action
        node_values = replace(node_values, source=replace(source, file=broken_file))
        return replace(decision, node_values=node_values, file_action=action)
    return decision


def _may_plugin_create_file(node: OpenNode, source: SourceDocument) -> bool:
    """Return whether a missing file belongs to a plugin whose tasks may not have run on the node yet.

    Such a task expects the file to be missing. It may skip an existing file, or append lines that no longer fit.
    """
    stage, node_list = node.options.stage, node.context.run.node_list
    if not is_plugin_file(source.data_source):
        return False
    if stage in {Stage.PRE, Stage.MAIN}:
        return True
    # Nailgun still reports the nodes as deploying in the `post` stage, although all of their tasks have run.
    finished_statuses = {READY, DEPLOYING} if stage is Stage.POST else {READY}
    return node_list is not None and node_list.statuses.get(node.id, READY) not in finished_statuses


def predict_overrides(remote: RemoteNode, rendering: Rendering | None, data_source: str) -> Document:
    """Return the overrides that ConfigDB will contain at the node's level after ``rendering`` is stored."""
    overrides = remote.get_overrides(data_source)
    if rendering is not None and rendering.is_changed(data_source):
        return rendering.update_document(data_source, overrides)
    return overrides


def _list_active_override_keys(node_values: NodeValues, rendering: Rendering | None) -> list[KeyPath]:
    """Return the keys for which an active override must win over manual edits and values of unknown origin."""
    source = node_values.source
    if rendering is None or (not node_values.unknown_leaves and node_values.kept_values is None):
        return []
    keys = rendering.list_overridden_keys(source.data_source)
    # If the base values lack a key, its rule is applied to another file. A value left in this file could hide the rule.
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
    """Add a document to the node's plan as changed or unchanged.

    Raises ``UnsafeError`` if the change removes too many keys and has not been approved.
    """
    data_source = decision.source.data_source
    updates_overrides = rendering is not None and rendering.is_changed(data_source)
    uploads_values = node.remote.get_values_digest(data_source) != decision.node_values.digest
    if not (uploads_values or updates_overrides or decision.file_action is not FileAction.NONE):
        node.plan.unchanged_sources += (data_source,)
        return
    change = _build_document_change(node.remote, decision, updates_overrides=updates_overrides)
    with node.optional_steps.guard(Step.REPORT):
        change = _add_changed_keys(change, node.remote, decision, get_masker(), node.context.diff_memo)
        if rendering is not None:
            change = replace(change, file_changes=add_provenance(change.file_changes, data_source, rendering))
    check_safety(node, decision, change)
    node.plan.changes += (change,)


def _build_document_change(remote: RemoteNode, decision: Decision, *, updates_overrides: bool) -> DocumentChange:
    """Return the planned change to a document, without the lists of changed keys."""
    source = decision.source
    digests = Digests(
        file=source.file_digest,
        stored=remote.get_values_digest(source.data_source),
        effective_before=remote.get_effective_digest(source.data_source),
        values=decision.node_values.digest,
        target=decision.effective_digest,
    )
    return DocumentChange(
        data_source=source.data_source,
        path=source.path,
        is_first_upload=digests.stored == EMPTY_DIGEST and digests.values != EMPTY_DIGEST,
        value_changes=(),
        file_action=decision.file_action,
        file_changes=(),
        digests=digests,
        updates_overrides=updates_overrides,
    )


def _add_changed_keys(
    change: DocumentChange, remote: RemoteNode, decision: Decision, masker: Masker, memo: DiffMemo
) -> DocumentChange:
    """Return ``change`` with the keys that differ in ConfigDB and in the file, for reports and findings."""
    source, node_values = decision.source, decision.node_values
    value_changes: tuple[LeafChange, ...] = ()
    file_changes: tuple[LeafChange, ...] = ()
    if change.is_first_upload:
        value_changes = diff_new_document(node_values.values, masker)
    elif change.uploads_values:
        value_changes = diff_documents(remote.get_values(source.data_source), node_values.values, masker, memo)
    if decision.file_action is not FileAction.NONE:
        file_changes = diff_documents(source.file_values, decision.target, masker, memo)
    node_changes = value_changes if node_values.is_changed_on_node else ()
    for leaf in node_values.edited_leaves:
        # A discarded edit is not part of the upload, so report it as a difference from the override value.
        written = replace_leaves({}, {leaf.path: leaf.written_values[-1]}, {})
        edited = replace_leaves({}, {leaf.path: leaf.file_value}, {})
        node_changes += diff_documents(written, edited, masker)
    return replace(
        change,
        value_changes=value_changes,
        file_changes=file_changes,
        node_changes=node_changes,
        has_earlier_values=bool(node_values.values_before_edits or node_values.edited_leaves),
    )
