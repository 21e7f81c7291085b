"""Pure functions that decide what a run does with one document of one node."""

from __future__ import annotations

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
from configdb_sync.core.sync.attribute.overridden_leaves import (
    replace_leaves,
)
from configdb_sync.core.sync.plan import FileAction
from configdb_sync.core.sync.read.configdb_environment import LevelDocuments
from configdb_sync.infrastructure.store.records import OverriddenKey, Record


@dataclass(frozen=True)
class Decision:
    """What to do with one document, and what to record about it.

    Attributes:
        effective: The effective data that ConfigDB must return after the upload.
        target: The data that the file must hold. It equals ``effective``, except that undecided leaves and changes
            that are not uploaded are left as they are.
        overridden: The keys whose content in the file is not the node's own, before or after the write.
        marker: The marker that the file must have.
        undecided_leaves: The leaves of unknown origin whose override has ended. They stay until the user picks a side.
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
        """The top-level keys with a value that no record explains, and that stays in the file."""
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
    keys_in_force: Collection[KeyPath] = (),
) -> Decision:
    """Return the decision for one document.

    ``outer_levels`` are the levels above the node's, root first, and ``overrides`` are those at the node's level.
    ``keys_in_force`` are the keys that an override applies to. They reveal a rule that repeats the node's own value,
    which ``overrides`` omit.

    For example, an override of ``debug`` changes the file and is named in its marker, but is not uploaded:

    >>> from configdb_sync.basics.hiera.documents import HieraReader
    >>> file = HieraReader().read(b"debug: false")
    >>> source = SourceDocument("astute", "astute.yaml", None, file)
    >>> decision = decide_document(NodeValues(source, file.values, file.digest), [], {"debug": True})
    >>> decision.file_action.name, decision.target, decision.marker.keys
    ('REPLACE', {'debug': True}, (('debug',),))
    >>> decision.node_values.values["debug"]
    False
    """
    file, file_values = node_values.source.document, node_values.source.file_values
    if file is not None and _has_nothing_to_merge(file, node_values, outer_levels, overrides):
        values = node_values.values
        return Decision(
            node_values, values, node_values.digest, target=values, file_action=FileAction.NONE, overridden={}
        )
    effective = merge_levels([*outer_levels, (node_values.values, overrides)])
    # The file gets the effective data, except where that would destroy something that only the file has.
    target = _add_kept_changes(effective, node_values, keys_in_force)
    undecided_leaves = _find_undecided_leaves(node_values, target, keys_in_force)
    if undecided_leaves:
        target = replace_leaves(target, undecided_leaves, file_values)

    # The record and the marker are how the next run will tell our values from the node's own.
    overridden = _find_overridden_keys(node_values, file_values, target)
    # The next run finds these leaves again even without a record, so their file need not be written to name them.
    evident_leaves = {*undecided_leaves, *_list_remaining_ambiguities(node_values, target)}
    evident_leaves -= set(node_values.source.marker.unknown)
    doubts = [path for path in node_values.unknown_leaves if path not in evident_leaves]
    marker = _build_marker(overridden, doubts)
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
    """Return what it takes for the node's file to hold ``target`` and ``marker``."""
    if file is None:
        return FileAction.CREATE if target else FileAction.NONE
    # Only a file that we created for an override is ours to remove. The node's own file stays, even if it is empty.
    if not target and record is not None and record.created:
        return FileAction.REMOVE
    has_target = target.keys() == file.values.keys() and all(
        is_json_equal(value, file.values[key]) for key, value in target.items()
    )
    if has_target and marker == file.marker:
        return FileAction.NONE
    return FileAction.REPLACE


def _find_undecided_leaves(
    node_values: NodeValues, target: Document, keys_in_force: Collection[KeyPath]
) -> dict[KeyPath, JsonOrAbsent]:
    """Return the leaves of unknown origin that ``target`` would reset to the recorded value, with the file's value.

    While an override is in force, it decides the value, so it does not matter who wrote the file (F8).
    """
    undecided_leaves = {}
    for path, file_value in node_values.unknown_leaves.items():
        new_value = get_value(target, path)
        is_reset = is_json_equal(new_value, get_value(node_values.values_in_file, path))
        is_in_force = any(is_overlapping(key, path) for key in keys_in_force)
        if is_reset and not is_in_force and not is_json_equal(new_value, file_value):
            undecided_leaves[path] = file_value
    return undecided_leaves


def _add_kept_changes(effective: Document, node_values: NodeValues, keys_in_force: Collection[KeyPath]) -> Document:
    """Return the effective data with the changes that stay on the node, unless an override hides them.

    This applies the overrides to the file's values, leaf by leaf. So a rule on ``db.port`` neither removes a new
    ``db.user``, nor brings back the ``db.password`` of a mapping that was deleted.
    """
    kept_values = node_values.kept_values
    if kept_values is None:
        return effective
    leaves: dict[KeyPath, JsonOrAbsent] = {}
    for path in find_changed_paths(dict(node_values.values), dict(effective)):
        leaves |= iter_leaves(get_value(effective, path), path)
    leaves |= {key: get_value(effective, key) for key in keys_in_force}
    # A part of a block would hide the rest of it from a first-match lookup.
    missing_keys = {path[0] for path in leaves} - kept_values.keys()
    values = {**kept_values, **{key: block for key, block in effective.items() if key in missing_keys}}
    return replace_leaves(values, leaves, values)


def _build_marker(overridden: Mapping[str, OverriddenKey], unknown_leaves: Collection[KeyPath]) -> Marker | None:
    """Return the marker for a file after the write."""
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


def _has_nothing_to_merge(
    file: HieraDocument, node_values: NodeValues, outer_levels: Sequence[LevelDocuments], overrides: Document
) -> bool:
    """Return whether nothing is merged with the file's data. This is the fast path for most documents."""
    return (
        bool(node_values.values)
        and node_values.values is file.values
        and file.marker is None
        and not overrides
        and not any(any(level_documents) for level_documents in outer_levels)
    )


def _find_overridden_keys(
    node_values: NodeValues, file_values: Document, target_values: Document
) -> dict[str, OverriddenKey]:
    """Return the keys whose value in the file differs from the node's own, before or after the write."""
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
    """Return the keys that are overridden after a successful write, without the file's previous content."""
    overridden = {}
    for key, overridden_key in decision.overridden.items():
        final_value = overridden_key.written_values[-1]
        if not is_json_equal(overridden_key.node_value, final_value):
            overridden[key] = replace(overridden_key, written_values=(final_value,))
    return overridden
