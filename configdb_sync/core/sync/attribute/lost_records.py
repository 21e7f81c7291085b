"""Select the sync record for a file, or reconstruct the record if it is lost or outdated.

A sync record lists the overrides in a file and the base values that they replaced. If the record is missing, the file's
marker comment identifies the overridden keys, and ConfigDB supplies their base values. Each key is then classified as
follows:

- If the marker lists the key and the value matches the override, a sync wrote the value. Both the current override and
  the override at the time of the last sync are checked.
- If the marker lists the key but the value does not match, the key is ambiguous. It is left unchanged until the user
  overrides it, or chooses between the node's value and ConfigDB's value.
- In a file without a marker, a value that matches an override is of unknown origin (see the ``origin`` module).
- Any other value is a base value.
"""

from collections.abc import Collection
from dataclasses import replace

from configdb_sync.basics.common.jsonvalues import (
    ABSENT,
    EMPTY_DIGEST,
    Document,
    JsonOrAbsent,
    find_changed_paths,
    is_json_equal,
)
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.marker import replace_marker
from configdb_sync.basics.hiera.writer import render_new_file
from configdb_sync.core.inventory.keys import get_value, is_prefix, overlaps_any
from configdb_sync.core.overrides.model.ledger import Ledger, compute_digest
from configdb_sync.core.sync.attribute.base_values import NodeValues, SourceDocument
from configdb_sync.core.sync.attribute.manual_edits import format_masked_keys
from configdb_sync.core.sync.attribute.overridden_leaves import (
    OverriddenLeaf,
    iter_written_changes,
    iter_written_leaves,
    replace_leaves,
)
from configdb_sync.core.sync.attribute.plugin_copies import may_have_copies
from configdb_sync.core.sync.options import Accept, RunOptions
from configdb_sync.core.sync.read.configdb_node import RemoteNode
from configdb_sync.core.sync.read.node import NodeRecords
from configdb_sync.errors import AmbiguousError
from configdb_sync.infrastructure.store.records import OverriddenKey, Record


def attach_record(
    source: SourceDocument, records: NodeRecords, remote: RemoteNode, *, is_stage: bool
) -> SourceDocument:
    """Return a copy of the document with the applicable sync record attached.

    The first available record in this list is used:

    1. A newer record from a sync of another environment or source location, if it matches the file exactly.
    2. The usual record, from ``records.local``. If it was restored from a backup or superseded by a newer record, it
       might be outdated, so it must also match the file exactly.
    3. A record that is reconstructed from the file and ConfigDB.

    ``is_stage`` is true if the sync is part of a Fuel deployment. Raises ``ConfigDBError`` if a request fails.
    """
    local, newer = records.local.get(source.data_source), records.newer.get(source.data_source)
    if source.document is None:
        return replace(source, record=local)
    if newer is not None and _describes_file(newer.record, source, remote):
        record = newer.record
        if newer.is_other_environment:
            record = replace(record, values_digest="" if local is None else local.values_digest)
        return _complete_record(source, record, remote)
    if local is not None:
        may_be_outdated = local.restored or records.is_superseded(source.data_source)
        if not may_be_outdated or _describes_file(local, source, remote):
            return _complete_record(source, local, remote)

    outdated = local if newer is None else newer.record
    if newer is not None and is_stage and source.document.marker is None:
        # Fuel reinstalls a node when moving it to another environment. All values in the new file therefore come from
        # Fuel, even if they match an old override.
        outdated = None
    # If the state was restored from a backup, a file without a sync record may be newer than the backup.
    is_restored = any(record.restored for record in records.local.values())
    return _replace_record(source, local, outdated or Record("", (), restored=is_restored), remote)


def _describes_file(record: Record, source: SourceDocument, remote: RemoteNode) -> bool:
    """Return whether a sync record matches the file exactly.

    A record from a backup must also match the values in ConfigDB, because base values may have changed since the
    backup.
    """
    has_same_values = not record.restored or record.values_digest == remote.get_values_digest(source.data_source)
    return source.file_digest in record.file_digests and has_same_values


def _complete_record(source: SourceDocument, record: Record, remote: RemoteNode) -> SourceDocument:
    """Attach a reliable sync record to the document, and fill any gaps in the record.

    Entries are reconstructed for keys that only the marker comment lists, and for keys that were previously ambiguous.
    """
    # A file that a sync created must not be deleted automatically once someone else has changed it.
    if record.created and source.file_digest not in record.file_digests:
        record = replace(record, created=False)
    source = replace(source, record=record)
    if not source.matches_record:
        source = replace(source, unrecorded_keys=_find_unrecorded_keys(source, record, may_be_copy=True))
    keys = {*record.ambiguous_keys, *(path[0] for path in source.unrecorded_keys)}
    if not keys:
        return source
    paths = source.marker.keys or _find_values_of_overrides(source, record, remote, was_synced=True)
    return _recover_keys(source, keys, paths, record, remote)


def _replace_record(
    source: SourceDocument, local: Record | None, outdated: Record, remote: RemoteNode
) -> SourceDocument:
    """Attach a new sync record, reconstructed from the marker comment, ConfigDB and the ``outdated`` record."""
    data_source, document = source.data_source, source.document
    # A file that was created only to hold overrides has no base values, so compare the effective data too.
    was_synced = not source.is_new_node and (
        remote.get_values_digest(data_source) != EMPTY_DIGEST
        or (document is not None and remote.get_effective_digest(data_source) == document.digest)
    )
    # If the override has changed since then, only the node's ledger shows that a sync wrote the file.
    has_own_marker = was_synced or outdated.restored or bool(_list_unchanged_since_sync(source, remote))
    unrecorded_keys = _find_unrecorded_keys(source, outdated, may_be_copy=not has_own_marker)
    paths = source.marker.keys or _find_values_of_overrides(source, outdated, remote, was_synced=was_synced)
    keys = {*outdated.overridden, *(path[0] for path in (unrecorded_keys if source.marker.keys else paths))}
    if local is None and not keys:
        return source
    record = replace(
        local or Record(values_digest="", file_digests=(source.file_digest,)),
        overridden={},
        original_texts=outdated.original_texts,
        marks=outdated.marks,
        created=_is_created_for_overrides(source),
    )
    source = replace(source, record=record, unrecorded_keys=unrecorded_keys)
    return _recover_keys(source, keys, paths, outdated, remote)


def _is_created_for_overrides(source: SourceDocument) -> bool:
    """Return whether a sync created this file only to hold overrides.

    The file must contain only added keys, and be byte-identical to the file that a sync would create for them.
    """
    if source.document is None or set(source.marker.added) != {(key,) for key in source.file_values}:
        return False
    content = render_new_file(source.file_values, source.document.get_type_marks())
    return bool(source.file_values) and source.document.raw == replace_marker(content, source.marker)


def _find_unrecorded_keys(source: SourceDocument, record: Record, *, may_be_copy: bool) -> tuple[KeyPath, ...]:
    """Return the overridden keys that are listed in the file's marker comment but missing from the sync record."""
    if not source.marker.keys:
        return ()
    recorded_paths = [path for path, _ in iter_written_changes(record.overridden)]
    recorded_paths += [(key,) for key in record.ambiguous_keys if key in record.overridden]
    if may_be_copy and may_have_copies(source.data_source):
        # A verbatim copy of a base file includes its marker, so ignore the keys recorded for base files. The exception
        # is a key that is marked as added although it has a base value in the base file. Such a marker cannot be a
        # copy, and indicates a file that a sync created.
        for overridden in source.evidence.base_overrides:
            copied = {
                key: state
                for key, state in overridden.items()
                if state.node_value is ABSENT or (key,) not in source.marker.added
            }
            recorded_paths += [path for path, _ in iter_written_changes(copied)]
    return tuple(path for path in source.marker.keys if not overlaps_any(path, recorded_paths))


def _find_values_of_overrides(
    source: SourceDocument, outdated: Record, remote: RemoteNode, *, was_synced: bool
) -> list[KeyPath]:
    """For a file without a marker comment, return the keys whose values match a current or recent override."""
    data_source, file_values = source.data_source, source.file_values
    candidates = list(iter_written_changes(outdated.overridden))
    if was_synced and remote.get_effective_digest(data_source) != remote.get_values_digest(data_source):
        stored, effective = remote.get_values(data_source), remote.get_effective(data_source)
        candidates += [(path, get_value(effective, path)) for path in find_changed_paths(stored, effective)]
    paths = [path for path, value in candidates if is_json_equal(get_value(file_values, path), value)]
    return paths + _list_unchanged_since_sync(source, remote)


def _list_unchanged_since_sync(source: SourceDocument, remote: RemoteNode) -> list[KeyPath]:
    """Return the keys that were overridden at the last sync and have not changed in the file since.

    The keys come from the node's ledger, which tracks them so that changed or removed overrides can be shown as
    pending.
    """
    return [
        key
        for key, data_source, digest in (() if source.is_new_node else sorted(remote.ledger.synced))
        if data_source == source.data_source and compute_digest(get_value(source.file_values, key)) == digest
    ]


def _recover_keys(
    source: SourceDocument, keys: Collection[str], paths: Collection[KeyPath], outdated: Record, remote: RemoteNode
) -> SourceDocument:
    """Reconstruct the sync record entries for the top-level ``keys``, treating the values at ``paths`` as overrides."""
    record = source.record or outdated
    overridden = {key: state for key, state in record.overridden.items() if key not in keys}
    ambiguous_leaves = []
    for key in sorted(keys):
        stored = remote.get_values(source.data_source)
        old_state = outdated.overridden.get(key, OverriddenKey(ABSENT, ()))
        base_value, lost_paths = _find_base_value(source, key, stored, old_state, paths)
        state = OverriddenKey(base_value, (source.file_values.get(key, ABSENT),))
        # Ambiguous keys are reevaluated in every sync, so they are resolved as soon as an override matches the value.
        old_unknown_leaves = () if key in outdated.ambiguous_keys else old_state.unknown_leaves
        uncertain_paths = [*lost_paths, *old_unknown_leaves, *source.marker.unknown]
        unknown_leaves = []
        for leaf in iter_written_leaves(key, state):
            is_marked = overlaps_any(leaf.path, source.marker.keys)
            is_explained = _is_explained(leaf, source, outdated, remote)
            if is_marked and not is_explained:
                ambiguous_leaves.append(leaf.path)
            if not (is_marked and is_explained) or overlaps_any(leaf.path, uncertain_paths):
                unknown_leaves.append(leaf.path)
        if not is_json_equal(base_value, state.written_values[0]):
            overridden[key] = replace(state, unknown_leaves=tuple(unknown_leaves))
    return replace(source, record=replace(record, overridden=overridden), ambiguous_leaves=tuple(ambiguous_leaves))


def _is_explained(leaf: OverriddenLeaf, source: SourceDocument, outdated: Record, remote: RemoteNode) -> bool:
    """Return whether the value in the file is the current or an earlier value of an active override."""
    effective_value = get_value(remote.get_effective(source.data_source), leaf.path)
    if is_json_equal(effective_value, leaf.file_value):
        return True
    if is_json_equal(effective_value, get_value(remote.get_values(source.data_source), leaf.path)):
        return False
    # A ledger that was restored from a backup does not include the override's more recent values.
    return outdated.restored or any(is_prefix(key, leaf.path) for key in _list_unchanged_since_sync(source, remote))


def _find_base_value(
    source: SourceDocument, key: str, stored: Document, old_state: OverriddenKey, paths: Collection[KeyPath]
) -> tuple[JsonOrAbsent, list[KeyPath]]:
    """Reconstruct the base value of a top-level key. Also return the paths whose base value is lost.

    Only the overridden ``paths`` are read from ConfigDB, and everything else comes from the file. This prevents
    unrelated changes in ConfigDB from being copied to the node.
    """
    file_values, marker = source.file_values, source.marker
    base_leaves: dict[KeyPath, JsonOrAbsent] = {}
    lost_paths = []
    for path in paths:
        has_parent = len(path) == 1 or isinstance(get_value(file_values, path[:-1]), dict)
        if path[0] != key or not has_parent or overlaps_any(path, base_leaves):
            continue
        value = get_value(stored, path)
        if path in marker.added:
            # An added key normally has no base value. Keep the stored value only if it matches the file, which means
            # that the user accepted it. Any other stored value is outdated.
            value = value if is_json_equal(value, get_value(file_values, path)) else ABSENT
        elif value is ABSENT:
            value = get_value(old_state.node_value, path[1:])
        if path in marker.changed and value in (ABSENT, None):
            # Use null as a placeholder. If the key were dropped, its rule would be applied to another file.
            value = None
            lost_paths.append(path)
        base_leaves[path] = value
    return replace_leaves(file_values, base_leaves, file_values).get(key, ABSENT), lost_paths


def has_lost_base_values(source: SourceDocument, remote: RemoteNode) -> bool:
    """Return whether a file has overrides whose base values are missing from both the sync records and ConfigDB."""
    if not source.unrecorded_keys or remote.get_values(source.data_source):
        return False
    # A file that was created only for overrides never had base values. In that case, the node's ledger still exists and
    # the marker lists only added keys.
    return remote.ledger == Ledger() or any(path in source.marker.changed for path in source.unrecorded_keys)


def remove_unrecorded_overrides(source: SourceDocument, options: RunOptions, masker: Masker) -> NodeValues:
    """Return new base values for a file that contains overrides, after the original base values have been lost.

    Neither the sync records nor ConfigDB have the original values, so the user must choose a replacement:

    - With ``--accept-node``, the file's current values become the base values, until Fuel rewrites the file.
    - With ``node restore`` or ``--accept-configdb``, the overrides are replaced with Fuel's values.

    Raises ``AmbiguousError`` if the user chose neither, or if a required value from Fuel is unavailable.
    """
    file_values, marker = source.file_values, source.marker
    if options.accept is Accept.NODE:
        return NodeValues(source, file_values)
    is_restore = options.ambiguity_winner is Accept.CONFIGDB
    leaves: dict[KeyPath, JsonOrAbsent] = {}
    lost_paths = list(marker.keys)
    if is_restore:
        # An added key can simply be deleted. A changed key needs its base value, which only Fuel can still supply.
        leaves = {path: source.evidence.get_fuel_value(path) for path in marker.changed}
        lost_paths = [path for path, value in leaves.items() if value is ABSENT]
    if not lost_paths:
        values = replace_leaves(file_values, leaves | dict.fromkeys(marker.added, ABSENT), file_values)
        return NodeValues(source, values)
    keys = format_masked_keys(lost_paths, masker.with_secrets_in([file_values]))
    command = f"`configdb-sync sync --env {options.environment} --accept-node`"
    remedy = (
        f"Fuel's values of these keys are unknown. Restore a backup if you have one. Otherwise, run {command} and then"
        " deploy in Fuel"
        if is_restore
        else (
            "run `configdb-sync admin restore FILE --replace` with the plugin's own backup, which Fuel's backup does"
            f" not include. Without one, keep the file's values with {command} and set the overrides again before you"
            " deploy, or get Fuel's values back from Nailgun with"
            f" `configdb-sync node restore --env {options.environment}`"
        )
    )
    raise AmbiguousError(
        f"the file has overrides of {keys}, but their sync records and base values are lost; the file was not synced",
        hint=remedy,
    )


def check_node_is_stored(remote: RemoteNode, node_id: str, environment_id: int) -> None:
    """Raise ``AmbiguousError`` if ConfigDB has no data for a node. Call this if the node's files contain overrides.

    Without this check, an emptied database or a mistyped ConfigDB address would make the sync remove all overrides from
    the node.

    Purging a tenant does not cause the error, because ConfigDB keeps the node's override metadata (the ledger) after a
    purge.
    """
    if not remote.has_values and remote.ledger == Ledger():
        raise AmbiguousError(
            "the node's files contain overrides, but ConfigDB has no data for this node; nothing was changed",
            hint="check that this is the right ConfigDB, or restore it from a backup. To remove the overrides"
            " from the node, run"
            f" `configdb-sync sync --env {environment_id} --node {node_id} --accept-configdb`",
        )
