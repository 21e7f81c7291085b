"""Upload, keep or undo the changes that were made on a node, and handle overrides that have no record (U36)."""

from __future__ import annotations

from dataclasses import replace

from configdb_sync.common.jsonvalues import ABSENT, EMPTY_DIGEST, Document, JsonOrAbsent, find_changed_paths
from configdb_sync.common.masking import Masker
from configdb_sync.common.names import format_names, sanitize_line
from configdb_sync.errors import AmbiguousError
from configdb_sync.hiera.documents import HieraDocument
from configdb_sync.hiera.keys import KeyPath, format_key
from configdb_sync.hiera.marker import Marker
from configdb_sync.inventory.keys import get_value, is_overlapping
from configdb_sync.overrides.derived_values import GLOBALS
from configdb_sync.sync.decision import Accept, NodeValues, compute_values_digest
from configdb_sync.sync.digest_records import EMPTY_RECORD
from configdb_sync.sync.node_work import SourceDocument
from configdb_sync.sync.origin import Evidence
from configdb_sync.sync.remote_node import RemoteNode
from configdb_sync.sync.run_options import ChangeHandling, RunOptions, Stage
from configdb_sync.sync.three_way_merge import replace_leaves

_MAX_KEYS_LENGTH = 1000


def handle_node_changes(
    source: SourceDocument, node_values: NodeValues, remote: RemoteNode, options: RunOptions
) -> NodeValues:
    """Return the values to upload, given what the run does with changes on the node."""
    record, stored_digest = source.record, remote.get_values_digest(source.data_source)
    uploaded_digest = None if record is None else record.values_digest
    is_changed = not source.is_new_node and node_values.digest not in {stored_digest, uploaded_digest}
    values = node_values.values
    if _is_written_by_deployment(source, options.stage):
        return replace(node_values, is_changed_on_node=is_changed)
    earlier_values = {} if record is None else record.values_before_edits
    stored = remote.get_values(source.data_source) if is_changed else values
    # A file that ConfigDB has never had was not necessarily empty before.
    is_known = bool(stored) or (uploaded_digest == EMPTY_DIGEST and not source.is_recorded)
    if options.node_changes is ChangeHandling.UNDO:
        edits = _find_earlier_values(replace_leaves(stored, earlier_values, stored), values) if is_known else {}
        edits = {
            path: value
            for path, value in edits.items()
            if not source.evidence.is_fuel_value(path, get_value(values, path))
        }
        values = replace_leaves(values, edits, values)
        return replace(node_values, values=values, digest=compute_values_digest(values, source.document))
    if is_changed and options.node_changes is ChangeHandling.KEEP:
        node_values = replace(node_values, values=stored, digest=stored_digest, kept_values=values)
    elif is_changed and is_known and stored_digest == uploaded_digest:
        earlier_values = _find_earlier_values(replace_leaves(stored, earlier_values, stored), values)
    return replace(node_values, is_changed_on_node=is_changed, values_before_edits=earlier_values)


def _is_written_by_deployment(source: SourceDocument, stage: Stage | None) -> bool:
    """Return whether the running deployment has changed a file. Before ``pre``, it only uploads whole files."""
    if stage is None or source.is_recorded:
        return False
    return stage is not Stage.PRE or (source.is_rewritten and source.data_source != GLOBALS)


def _find_earlier_values(before: Document, after: Document) -> dict[KeyPath, JsonOrAbsent]:
    return {path: get_value(before, path) for path in find_changed_paths(dict(before), dict(after))}


def find_unrecorded_keys(source: SourceDocument) -> list[str]:
    """Return the top-level keys in which the file's marker names an override that its record lacks."""
    if source.document is None or source.document.marker is None or source.is_recorded:
        return []
    record = source.record or EMPTY_RECORD
    recorded_paths = [
        path
        for key, state in record.overridden.items()
        for value in state.written_values
        for path in find_changed_paths(state.node_value, value, (key,))
    ]
    recorded_paths += [(key,) for key in record.ambiguous_keys if key in record.overridden]
    paths = source.document.marker.keys
    return [path[0] for path in paths if not any(is_overlapping(path, other) for other in recorded_paths)]


def remove_unrecorded_overrides(
    document: HieraDocument, evidence: Evidence, options: RunOptions, masker: Masker
) -> NodeValues:
    """Return the node's own values in a marked file that neither the records nor ConfigDB know (R8).

    Raises ``AmbiguousError`` unless the user accepts the file as it is, or restores it and Fuel has all the values.
    """
    if options.accept is Accept.NODE:
        return NodeValues(document.values, document.digest)
    marker, is_restore = document.marker or Marker(), options.ambiguity_winner is Accept.CONFIGDB
    leaves = {path: evidence.get_fuel_value(path) if is_restore else ABSENT for path in marker.changed}
    lost_paths = [path for path, value in leaves.items() if value is ABSENT] if is_restore else marker.keys
    if not lost_paths:
        values = replace_leaves(document.values, leaves | dict.fromkeys(marker.added, ABSENT), document.values)
        return NodeValues(values, compute_values_digest(values, document))
    masker = masker.with_secrets_in([document.values])
    keys = sanitize_line(format_names(format_key(masker.mask_path(path)) for path in lost_paths), _MAX_KEYS_LENGTH)
    command = f"`configdb-sync sync --env {options.environment} --accept-node`"
    remedy = (
        f"Fuel's values of these keys are unknown, so restore a backup, or run {command} and then deploy in Fuel"
        if is_restore
        else f"restore a backup, get Fuel's values back with `configdb-sync node restore --env {options.environment}`,"
        f" or make the overrides permanent with {command}"
    )
    raise AmbiguousError(
        f"the file has overrides of {keys}, but their records and the node's own values are lost; it was not synced",
        hint=remedy,
    )
