"""Withhold changes that remove too many keys, until the operator approves them.

A response can be successful but empty, and a file can be truncated. Without this check, either would empty the other
side.
"""

from collections.abc import Collection, Mapping
from dataclasses import replace

from configdb_sync.basics.common.jsonvalues import ABSENT, Document
from configdb_sync.basics.common.wording import format_names, sanitize_line
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.sync.attribute.base_values import NodeValues, SourceDocument, compute_values_digest
from configdb_sync.core.sync.attribute.documents import fetch_outdated_values
from configdb_sync.core.sync.decide.decision import Decision
from configdb_sync.core.sync.node_log import log_step
from configdb_sync.core.sync.options import ChangeHandling
from configdb_sync.core.sync.plan import DocumentChange
from configdb_sync.core.sync.read.node import OpenNode
from configdb_sync.errors import UnsafeError, WithheldUploadError
from configdb_sync.infrastructure.store.approvals import UnsafeChange

_MAX_KEY_LENGTH = 200


def find_excessive_loss(before: Document, after: Document, max_share: float) -> tuple[str, ...]:
    """Return the removed top-level keys if too many were removed, and otherwise an empty tuple.

    Too many means all keys, or a fraction greater than ``max_share``.
    """
    removed_keys = tuple(key for key in before if key not in after)
    if removed_keys and (not after or len(removed_keys) > max_share * len(before)):
        return removed_keys
    return ()


def check_safety(node: OpenNode, decision: Decision, change: DocumentChange) -> None:
    """Withhold a change that removes too many keys from ConfigDB's values or from the node's file.

    The change is added to the plan as withheld, and ``UnsafeError`` is raised. A change that the operator has approved
    passes the check.

    Keys that only an override added to the file are not counted, so that the override can be removed without approval.
    """
    source, max_share = decision.source, node.options.unsafe_share
    if source.document is None or _can_withhold_upload_alone(node, source):
        return
    before: Document = node.remote.get_values(source.data_source) if change.uploads_values else {}
    removed_keys = find_excessive_loss(before, decision.node_values.values, max_share)
    if not removed_keys:
        before = {
            key: value
            for key, value in source.file_values.items()
            if key not in decision.overridden or decision.overridden[key].node_value is not ABSENT
        }
        removed_keys = find_excessive_loss(before, decision.target, max_share)
    unsafe_change = UnsafeChange(
        node.id,
        source.data_source,
        source.path,
        removed_keys,
        len(before),
        before=f"{change.digests.file} {change.digests.stored}",
        after=f"{change.digests.values} {change.digests.target}",
    )
    if removed_keys and unsafe_change not in node.context.approved_changes:
        node.plan.unsafe_changes += (unsafe_change,)
        raise _build_unsafe_error(unsafe_change)


def _can_withhold_upload_alone(node: OpenNode, source: SourceDocument) -> bool:
    """Return whether overrides can still be written to a file whose upload is withheld for losing too many keys.

    This is never allowed for a base file such as ``astute.yaml``, where such a loss indicates damage.
    """
    is_restore = node.options.node_changes is ChangeHandling.UNDO
    return node.supports_writes and not source.evidence.is_base_file and not is_restore


def withhold_shrunken_uploads(
    node: OpenNode, inventory_node: Node, documents: Mapping[str, NodeValues]
) -> dict[str, NodeValues]:
    """Withhold the upload of generated files, such as ``globals.yaml``, that have lost too many keys.

    Each withheld upload is added to the plan for the operator to approve. The file still receives its overrides.

    Returns:
        Replacements for the entries of ``documents`` that have lost too many keys. If the operator has approved the
            upload, the replacement contains the file's values. Otherwise, it keeps ConfigDB's old values for all blocks
            that are not overridden.
    """
    context, plan, remote = node.context, node.plan, node.remote
    if plan.uses_hiera_backend and node.options.stage is not None:
        return {}  # Puppet reads from ConfigDB here, so withholding the upload would deploy the old values.
    shrunken_documents = {}
    for name, stored_values in fetch_outdated_values(documents, remote).items():
        node_values, source = documents[name], documents[name].source
        if source.document is None or not _can_withhold_upload_alone(node, source):
            continue
        rules = context.rules.rule_set.list_possible_rules(context.rules.now, inventory_node)
        overridden_keys = {rule.key[0] for rule in rules}.union(
            remote.get_overrides(name), *(overrides for _, overrides in remote.get_outer_levels(name))
        )
        withheld = _withhold_shrunken_upload(
            node.id, node_values, stored_values, overridden_keys, node.options.unsafe_share
        )
        if withheld is None:
            continue
        withheld_values, change = withheld
        if change not in context.approved_changes or node.options.node_changes is ChangeHandling.KEEP:
            log_step(node.id, source.path, "has lost too many keys to be uploaded without approval")
            shrunken_documents[name] = withheld_values
            plan.unsafe_changes += (change,)
            plan.problems += (_build_unsafe_error(change, is_upload_only=True),)
        else:
            # The operator has approved this change, so do not track it as a manual edit.
            earlier_edits = source.values_before_edits
            shrunken_documents[name] = replace(node_values, is_changed_on_node=False, values_before_edits=earlier_edits)
    return shrunken_documents


def _withhold_shrunken_upload(
    node_id: str, node_values: NodeValues, stored_values: Document, overridden_keys: Collection[str], max_share: float
) -> tuple[NodeValues, UnsafeChange] | None:
    """Withhold the upload of a generated file if it has lost too many keys. Otherwise return None.

    The result contains the document with ConfigDB's old values, and the change that needs approval. The file keeps its
    new contents and still receives its overrides.

    The blocks in ``overridden_keys`` are uploaded immediately, because rules are rendered from ConfigDB's values.
    Otherwise, an old block could be written back to the file, including its old passwords.
    """
    source = node_values.source
    file_values = node_values.values_in_file
    values = {key: value for key, value in stored_values.items() if key not in overridden_keys}
    values |= {key: value for key, value in file_values.items() if key in overridden_keys}
    removed_keys = find_excessive_loss(values, file_values, max_share)
    if not removed_keys:
        return None
    before, after = (compute_values_digest(version, source.document) for version in (values, file_values))
    change = UnsafeChange(node_id, source.data_source, source.path, removed_keys, len(values), before, after)
    edits = {path: value for path, value in node_values.values_before_edits.items() if path[0] in overridden_keys}
    if source.record is not None:
        edits |= source.record.values_before_edits
    withheld_values = replace(
        node_values,
        values=values,
        kept_values=file_values,
        is_changed_on_node=False,
        values_before_edits=edits,
    )
    return withheld_values, change


def _build_unsafe_error(change: UnsafeChange, *, is_upload_only: bool = False) -> UnsafeError:
    """Return the error for a change that is withheld as unsafe. With ``is_upload_only``, the file is still written."""
    keys_text = format_names(sanitize_line(key, _MAX_KEY_LENGTH) for key in change.removed_keys)
    error_class = WithheldUploadError if is_upload_only else UnsafeError
    return error_class(
        f"withheld a change that {change.reason} ({keys_text})",
        hint="run `configdb-sync plan` to review the change and get the command that approves it",
        node=change.node,
        file=change.path,
        data_source=change.data_source,
    )
