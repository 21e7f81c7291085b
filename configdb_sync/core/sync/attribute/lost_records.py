"""Choose the record of a file, and make up for one that is lost or outdated (U18, R8).

The record says which values in a file are our overrides, and what the node's own values below them are. Without one,
the marker says where the overrides are, and ConfigDB supplies the own values::

    a marked leaf with its override's value    is ours, also if the override has been changed since the last sync
    any other marked leaf                      is ambiguous: it stays until the user picks a side or overrides it
    an override's value in an unmarked file    is of unknown origin, as after any rewrite; see ``origin``
    any other leaf                             is the node's own
"""

from __future__ import annotations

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
from configdb_sync.core.inventory.keys import get_value, is_overlapping, is_prefix
from configdb_sync.core.overrides.ledger import Ledger, compute_digest
from configdb_sync.core.sync.attribute.base_values import NodeValues, SourceDocument, compute_values_digest
from configdb_sync.core.sync.attribute.hand_edits import format_masked_keys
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
    """Return the document with the record that applies to it. In a stage, Fuel is deploying.

    The node's local record applies unless the file may have been written since, because the record comes from a backup
    or is not the newest. Then only one that describes the file exactly applies. Raises ``ConfigDBError``.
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
        # Fuel reinstalls a node that it moves. If the new file has the value of an old override, it is Fuel's own.
        outdated = None
    # After a restore, a file without a record may be newer than the backup.
    is_restored = any(record.restored for record in records.local.values())
    return _replace_record(source, local, outdated or Record("", (), restored=is_restored), remote)


def _describes_file(record: Record, source: SourceDocument, remote: RemoteNode) -> bool:
    """Return whether a file is exactly as a record has it. The values below overrides may be newer than a backup."""
    has_same_values = not record.restored or record.values_digest == remote.get_values_digest(source.data_source)
    return source.file_digest in record.file_digests and has_same_values


def _complete_record(source: SourceDocument, record: Record, remote: RemoteNode) -> SourceDocument:
    """Return the document with a reliable record, plus what that lacks of the marker or has left ambiguous."""
    # A file that we created is no longer ours to remove once the node has changed it (U23).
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
    """Return the document with a record that is made from its marker, ConfigDB and an ``outdated`` record."""
    data_source, document = source.data_source, source.document
    # A file that was created for overrides has no values of its own.
    was_synced = not source.is_new_node and (
        remote.get_values_digest(data_source) != EMPTY_DIGEST
        or (document is not None and remote.get_effective_digest(data_source) == document.digest)
    )
    # Once its override has changed, only the ledger still knows that such a file is ours.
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
    """Return whether a file has only keys that we added, and is byte for byte what a run would create for them."""
    if source.document is None or set(source.marker.added) != {(key,) for key in source.file_values}:
        return False
    content = render_new_file(source.file_values, source.document.get_type_marks())
    return bool(source.file_values) and source.document.raw == replace_marker(content, source.marker)


def _find_unrecorded_keys(source: SourceDocument, record: Record, *, may_be_copy: bool) -> tuple[KeyPath, ...]:
    """Return the overridden keys that the file's marker names, and that a record lacks."""
    if not source.marker.keys:
        return ()
    recorded_paths = [path for path, _ in iter_written_changes(record.overridden)]
    recorded_paths += [(key,) for key in record.ambiguous_keys if key in record.overridden]
    if may_be_copy and may_have_copies(source.data_source):
        # Whoever copies the text of a base file copies its marker too. But that marker would not say that we added
        # a key which the base file has of its own, as the marker of a file that we created does.
        for overridden in source.evidence.base_overrides:
            copied = {
                key: state
                for key, state in overridden.items()
                if state.node_value is ABSENT or (key,) not in source.marker.added
            }
            recorded_paths += [path for path, _ in iter_written_changes(copied)]
    return tuple(path for path in source.marker.keys if not _overlaps_any(path, recorded_paths))


def _find_values_of_overrides(
    source: SourceDocument, outdated: Record, remote: RemoteNode, *, was_synced: bool
) -> list[KeyPath]:
    """Return the paths at which a file without a marker has the value of a present or a recent override."""
    data_source, file_values = source.data_source, source.file_values
    candidates = list(iter_written_changes(outdated.overridden))
    if was_synced and remote.get_effective_digest(data_source) != remote.get_values_digest(data_source):
        stored, effective = remote.get_values(data_source), remote.get_effective(data_source)
        candidates += [(path, get_value(effective, path)) for path in find_changed_paths(stored, effective)]
    paths = [path for path, value in candidates if is_json_equal(get_value(file_values, path), value)]
    return paths + _list_unchanged_since_sync(source, remote)


def _list_unchanged_since_sync(source: SourceDocument, remote: RemoteNode) -> list[KeyPath]:
    """Return the keys that were overridden at the last sync, and have kept the value that they had then.

    The ledger remembers them in order to show a changed or ended override as pending.
    """
    return [
        key
        for key, data_source, digest in (() if source.is_new_node else sorted(remote.ledger.synced))
        if data_source == source.data_source and compute_digest(get_value(source.file_values, key)) == digest
    ]


def _recover_keys(
    source: SourceDocument, keys: Collection[str], paths: Collection[KeyPath], outdated: Record, remote: RemoteNode
) -> SourceDocument:
    """Return the document with a record that says of these top-level keys that we wrote them at ``paths``."""
    record = source.record or outdated
    overridden = {key: state for key, state in record.overridden.items() if key not in keys}
    ambiguous_leaves = []
    for key in sorted(keys):
        stored = remote.get_values(source.data_source)
        old_state = outdated.overridden.get(key, OverriddenKey(ABSENT, ()))
        own_value, lost_paths = _find_own_value(source, key, stored, old_state, paths)
        state = OverriddenKey(own_value, (source.file_values.get(key, ABSENT),))
        # An ambiguity is examined anew in each run, so it ends as soon as an override explains the value.
        old_doubts = () if key in outdated.ambiguous_keys else old_state.unknown_leaves
        doubtful_paths = [*lost_paths, *old_doubts, *source.marker.unknown]
        unknown_leaves = []
        for leaf in iter_written_leaves(key, state):
            is_marked = _overlaps_any(leaf.path, source.marker.keys)
            is_explained = _is_explained(leaf, source, outdated, remote)
            if is_marked and not is_explained:
                ambiguous_leaves.append(leaf.path)
            if not (is_marked and is_explained) or _overlaps_any(leaf.path, doubtful_paths):
                unknown_leaves.append(leaf.path)
        if not is_json_equal(own_value, state.written_values[0]):
            overridden[key] = replace(state, unknown_leaves=tuple(unknown_leaves))
    return replace(source, record=replace(record, overridden=overridden), ambiguous_leaves=tuple(ambiguous_leaves))


def _is_explained(leaf: OverriddenLeaf, source: SourceDocument, outdated: Record, remote: RemoteNode) -> bool:
    """Return whether a leaf has the value that an override in force gives it, or has given it."""
    effective_value = get_value(remote.get_effective(source.data_source), leaf.path)
    if is_json_equal(effective_value, leaf.file_value):
        return True
    if is_json_equal(effective_value, get_value(remote.get_values(source.data_source), leaf.path)):
        return False
    # The ledger in a backup cannot know the values that the override has had since.
    return outdated.restored or any(is_prefix(key, leaf.path) for key in _list_unchanged_since_sync(source, remote))


def _find_own_value(
    source: SourceDocument, key: str, stored: Document, old_state: OverriddenKey, paths: Collection[KeyPath]
) -> tuple[JsonOrAbsent, list[KeyPath]]:
    """Return the file's value of a top-level key with the stored values in place of ours, and the paths that lack one.

    Only our leaves are taken from ConfigDB, so a value that someone has deleted or replaced there goes no further.
    """
    file_values, marker = source.file_values, source.marker
    own_leaves: dict[KeyPath, JsonOrAbsent] = {}
    lost_paths = []
    for path in paths:
        has_parent = len(path) == 1 or isinstance(get_value(file_values, path[:-1]), dict)
        if path[0] != key or not has_parent or _overlaps_any(path, own_leaves):
            continue
        value = get_value(stored, path)
        if path in marker.added:
            # ConfigDB has such a key only if the user has accepted the file's, or from an earlier time.
            value = value if is_json_equal(value, get_value(file_values, path)) else ABSENT
        elif value is ABSENT:
            value = get_value(old_state.node_value, path[1:])
        if path in marker.changed and value in (ABSENT, None):
            # Null stands for a lost value, because without the key, a rule would move to another file.
            value = None
            lost_paths.append(path)
        own_leaves[path] = value
    return replace_leaves(file_values, own_leaves, file_values).get(key, ABSENT), lost_paths


def _overlaps_any(path: KeyPath, other_paths: Collection[KeyPath]) -> bool:
    return any(is_overlapping(path, other) for other in other_paths)


def has_lost_own_values(source: SourceDocument, remote: RemoteNode) -> bool:
    """Return whether a file has overrides that neither the records nor ConfigDB know, and may hide values with them."""
    if not source.unrecorded_keys or remote.get_values(source.data_source):
        return False
    # A file that was created for overrides never had values, but then ConfigDB has at least the node's ledger.
    return remote.ledger == Ledger() or any(path in source.marker.changed for path in source.unrecorded_keys)


def remove_unrecorded_overrides(source: SourceDocument, options: RunOptions, masker: Masker) -> NodeValues:
    """Return the node's own values in a marked file that neither the records nor ConfigDB know (R8).

    Raises ``AmbiguousError`` unless the user accepts the file as it is, or restores it and Fuel has all the values.
    """
    file_values, marker = source.file_values, source.marker
    if options.accept is Accept.NODE:
        return NodeValues(source, file_values, compute_values_digest(file_values, source.document))
    is_restore = options.ambiguity_winner is Accept.CONFIGDB
    leaves: dict[KeyPath, JsonOrAbsent] = {}
    lost_paths = list(marker.keys)
    if is_restore:
        # An added key only has to go. A changed one needs its own value, which nobody but Fuel still has.
        leaves = {path: source.evidence.get_fuel_value(path) for path in marker.changed}
        lost_paths = [path for path, value in leaves.items() if value is ABSENT]
    if not lost_paths:
        values = replace_leaves(file_values, leaves | dict.fromkeys(marker.added, ABSENT), file_values)
        return NodeValues(source, values, compute_values_digest(values, source.document))
    keys = format_masked_keys(lost_paths, masker.with_secrets_in([file_values]))
    command = f"`configdb-sync sync --env {options.environment} --accept-node`"
    remedy = (
        f"Fuel's values of these keys are unknown, so restore a backup, or run {command} and then deploy in Fuel"
        if is_restore
        else f"restore a backup, make the overrides permanent with {command} or, if Nailgun is configured, get Fuel's"
        f" values back with `configdb-sync node restore --env {options.environment}`"
    )
    raise AmbiguousError(
        f"the file has overrides of {keys}, but their records and the node's own values are lost; it was not synced",
        hint=remedy,
    )


def check_node_is_stored(remote: RemoteNode, node_id: str, environment_id: int) -> None:
    """Raise ``AmbiguousError`` if ConfigDB has nothing of a node whose files contain its overrides (R8).

    An emptied or mistyped database looks like a new one, so it is no evidence that the overrides were removed. A
    tenant's purge removes all values too, but leaves the ledger.
    """
    if not remote.has_values and remote.ledger == Ledger():
        raise AmbiguousError(
            "the node's files contain overrides, but ConfigDB has no data of this node; nothing was changed",
            hint="check that this is the right ConfigDB, or restore it; to remove the overrides from the node, run"
            f" `configdb-sync sync --env {environment_id} --node {node_id} --accept-configdb`",
        )
