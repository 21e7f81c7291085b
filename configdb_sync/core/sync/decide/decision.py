"""Pure functions that decide how to sync one document of one node."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace

from configdb_sync.basics.common.jsonvalues import (
    ABSENT,
    Document,
    Json,
    JsonOrAbsent,
    find_changed_paths,
    is_json_equal,
)
from configdb_sync.basics.hiera.documents import HieraDocument
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.marker import Marker
from configdb_sync.configdb.client.level_merge import merge_levels
from configdb_sync.core.inventory.keys import get_value, is_overlapping, iter_leaves
from configdb_sync.core.sync.attribute.base_values import NodeValues, SourceDocument, compute_values_digest
from configdb_sync.core.sync.attribute.overridden_leaves import replace_leaves
from configdb_sync.core.sync.plan import FileAction
from configdb_sync.core.sync.read.configdb_environment import LevelDocuments
from configdb_sync.infrastructure.store.records import OverriddenKey, Record


@dataclass(frozen=True)
class Decision:
    """The planned upload and file change for one document, and the data to save in its sync record.

    Attributes:
        effective: The effective data that ConfigDB must return after the upload.
        target: The data that the file must contain. It equals ``effective``, except that it preserves
            ``undecided_leaves`` and any manual edits that are not uploaded.
        overridden: The keys whose value in the file differs from the base value, before or after the write.
        marker: The comment that must list the overridden keys in the file.
        undecided_leaves: The keys whose override was removed, but whose value may have come from Fuel. They are left
            unchanged until the user chooses a value.
    """

    node_values: NodeValues
    effective: Mapping[str, Json] = field(repr=False)
    effective_digest: str
    target: Mapping[str, Json] = field(repr=False)
    file_action: FileAction
    overridden: Mapping[str, OverriddenKey] = field(repr=False)
    marker: Marker | None = None
    undecided_leaves: tuple[KeyPath, ...] = ()

    @property
    def source(self) -> SourceDocument:
        """The document as it was read."""
        return self.node_values.source

    @property
    def ambiguous_keys(self) -> tuple[str, ...]:
        """The top-level keys that will still contain an ambiguous value after the sync.

        A value is ambiguous if the file's marker comment lists its key as overridden, but the value matches neither a
        reliable sync record nor a current override. It could be an old override or a manual edit.
        """
        return tuple(dict.fromkeys(path[0] for path in _list_remaining_ambiguities(self.node_values, self.target)))


def _list_remaining_ambiguities(node_values: NodeValues, target: Document) -> list[KeyPath]:
    return [
        path
        for path, file_value in node_values.unknown_leaves.items()
        if path in node_values.source.ambiguous_leaves and is_json_equal(get_value(target, path), file_value)
    ]


def decide_document(
    node_values: NodeValues,
    outer_levels: Sequence[LevelDocuments],
    overrides: Document,
    *,
    active_override_keys: Collection[KeyPath] = (),
) -> Decision:
    """Decide what to upload and write for one document.

    ``outer_levels`` contains the documents of the levels above the node, starting at the root. ``overrides`` is the
    override document at the node's level. ``active_override_keys`` lists the keys that have an active override. It is
    needed because a rule whose value equals the base value does not appear in ``overrides``.

    For example, an override of ``debug`` changes the file and is listed in its marker comment, but is not uploaded:

    >>> from configdb_sync.basics.hiera.documents import HieraReader
    >>> file = HieraReader().read(b"debug: false")
    >>> source = SourceDocument("astute", "astute.yaml", None, file)
    >>> decision = decide_document(NodeValues(source, file.values), [], {"debug": True})
    >>> decision.file_action.name, decision.target, decision.marker.keys
    ('REPLACE', {'debug': True}, (('debug',),))
    >>> decision.node_values.values["debug"]
    False
    """
    file, file_values = node_values.source.document, node_values.source.file_values
    effective = merge_levels([*outer_levels, (node_values.values, overrides)])
    # Write the effective data to the file, but preserve values that exist only in the file and would otherwise be lost.
    target = _add_kept_changes(effective, node_values, active_override_keys)
    undecided_leaves = _find_undecided_leaves(node_values, target, active_override_keys)
    if undecided_leaves:
        target = replace_leaves(target, undecided_leaves, file_values)

    # The next sync uses the sync record and the marker to distinguish overrides from base values.
    overridden = _find_overridden_keys(node_values, file_values, target)
    # The next sync can detect these keys even without a sync record, so do not rewrite the file just to mark them.
    evident_leaves = {*undecided_leaves, *_list_remaining_ambiguities(node_values, target)}
    evident_leaves -= set(node_values.source.marker.unknown)
    uncertain_paths = [path for path in node_values.unknown_leaves if path not in evident_leaves]
    marker = _build_marker(overridden, uncertain_paths)
    return Decision(
        node_values=node_values,
        effective=effective,
        effective_digest=compute_values_digest(effective, file),
        target=target,
        file_action=_choose_file_action(file, node_values.source.record, target, marker),
        overridden=overridden,
        marker=marker,
        undecided_leaves=tuple(undecided_leaves),
    )


def _choose_file_action(
    file: HieraDocument | None, record: Record | None, target: Document, marker: Marker | None
) -> FileAction:
    """Return the action that is needed to make the node's file contain ``target`` and ``marker``."""
    if file is None:
        return FileAction.CREATE if target else FileAction.NONE
    # Remove a file only if a sync created it to hold overrides. Any other file is kept, even if it is empty.
    if not target and record is not None and record.created:
        return FileAction.REMOVE
    has_target = target.keys() == file.values.keys() and all(
        is_json_equal(value, file.values[key]) for key, value in target.items()
    )
    if has_target and marker == file.marker:
        return FileAction.NONE
    return FileAction.REPLACE


def _find_undecided_leaves(
    node_values: NodeValues, target: Document, active_override_keys: Collection[KeyPath]
) -> dict[KeyPath, JsonOrAbsent]:
    """Return the values of unknown origin that writing ``target`` would reset to their recorded base values.

    The result maps each key to its current value in the file. Keys with an active override are excluded, because the
    override determines their value regardless of who wrote the file.
    """
    undecided_leaves = {}
    for path, file_value in node_values.unknown_leaves.items():
        new_value = get_value(target, path)
        is_reset = is_json_equal(new_value, get_value(node_values.values_in_file, path))
        is_overridden = any(is_overlapping(key, path) for key in active_override_keys)
        if is_reset and not is_overridden and not is_json_equal(new_value, file_value):
            undecided_leaves[path] = file_value
    return undecided_leaves


def _add_kept_changes(
    effective: Document, node_values: NodeValues, active_override_keys: Collection[KeyPath]
) -> Document:
    """Combine the effective data with the manual edits that are kept on the node. Overrides take precedence.

    The overrides are applied to the file's values one key at a time. For example, a rule for ``db.port`` does not
    remove a manually added ``db.user``, and does not restore the ``db.password`` of a deleted mapping.
    """
    kept_values = node_values.kept_values
    if kept_values is None:
        return effective
    leaves: dict[KeyPath, JsonOrAbsent] = {}
    for path in find_changed_paths(dict(node_values.values), dict(effective)):
        leaves |= iter_leaves(get_value(effective, path), path)
    leaves |= {key: get_value(effective, key) for key in active_override_keys}
    # Add missing blocks in full. In a first-match lookup, a partial block would hide the block's other keys.
    missing_keys = {path[0] for path in leaves} - kept_values.keys()
    values = {**kept_values, **{key: block for key, block in effective.items() if key in missing_keys}}
    return replace_leaves(values, leaves, values)


def _build_marker(overridden: Mapping[str, OverriddenKey], unknown_leaves: Collection[KeyPath]) -> Marker | None:
    """Return the marker comment that lists the file's overridden keys after the write, or None if there are none."""
    changed, added = [], []
    for key, state in overridden.items():
        for path in find_changed_paths(state.node_value, state.written_values[-1], (key,)):
            if get_value(state.node_value, path[1:]) is ABSENT:
                added.append(path)
            else:
                changed.append(path)
    if not changed and not added:
        return None
    return Marker(tuple(sorted(changed)), tuple(sorted(added)), tuple(sorted(unknown_leaves)))


def _find_overridden_keys(
    node_values: NodeValues, file_values: Document, target_values: Document
) -> dict[str, OverriddenKey]:
    """Return the keys whose value in the file differs from the base value, before or after the write."""
    overridden = {}
    for key in dict.fromkeys([*node_values.values_in_file, *file_values, *target_values]):
        node_value = node_values.values_in_file.get(key, ABSENT)
        before, after = file_values.get(key, ABSENT), target_values.get(key, ABSENT)
        written_values = (before,) if is_json_equal(before, after) else (before, after)
        if any(not is_json_equal(node_value, value) for value in written_values):
            unknown_paths = tuple(path for path in node_values.unknown_leaves if path[0] == key)
            overridden[key] = OverriddenKey(node_value, written_values, unknown_paths)
    return overridden


def get_keys_overridden_after_write(decision: Decision) -> dict[str, OverriddenKey]:
    """Return the overridden keys to save in the sync record after the file was written successfully.

    The record that is saved before the write contains both the old and the new value of each key, in case the write
    fails. The result keeps only the new value, and omits keys that are back at their base value.
    """
    overridden = {}
    for key, overridden_key in decision.overridden.items():
        final_value = overridden_key.written_values[-1]
        if not is_json_equal(overridden_key.node_value, final_value):
            overridden[key] = replace(overridden_key, written_values=(final_value,))
    return overridden
