"""Pure functions that decide what a run does with one document of one node.

``planner`` fetches the inputs and ``apply`` carries out the decision. See ``docs/design/sync.md`` for an example.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum
from typing import Protocol, TypeVar

from configdb_sync.common.jsonvalues import ABSENT, Document, Json, combine_digests, hash_value, is_json_equal
from configdb_sync.configdb.level_merge import merge_levels
from configdb_sync.store.records import OverriddenKey, Record
from configdb_sync.sync.three_way_merge import BlockLister, recover_node_values, resolve_by_leaves

T = TypeVar("T")

LevelDocuments = tuple[Document, Document]
"""A level's values and overrides."""


class ParsedFile(Protocol):
    """The parts of ``HieraDocument`` that a decision needs."""

    @property
    def values(self) -> Document:
        """The file's data in JSON form."""

    @property
    def key_digests(self) -> Mapping[str, str]:
        """The digest of each top-level key's value."""

    @property
    def digest(self) -> str:
        """The digest of ``values``."""


class Accept(Enum):
    """The side that wins for ambiguous keys."""

    NEITHER = "neither"
    NODE = "node"
    CONFIGDB = "configdb"


class FileAction(Enum):
    """What a run does to a node's file."""

    NONE = "none"
    REPLACE = "replace"
    CREATE = "create"
    REMOVE = "remove"


@dataclass(frozen=True)
class NodeValues:
    """The node's own values in one document: its file without the overrides that earlier runs wrote to it.

    ``unresolved`` holds the state of each ambiguous key, which is recorded until the user picks a side.
    """

    values: Mapping[str, Json] = field(repr=False)
    digest: str
    unresolved: Mapping[str, OverriddenKey] = field(default_factory=dict, repr=False)

    @property
    def ambiguous_keys(self) -> tuple[str, ...]:
        """The keys for which it is unknown whether the node or ConfigDB has the newer value."""
        return tuple(self.unresolved)


def needs_stored_values(file: ParsedFile | None, record: Record | None) -> bool:
    """Return whether the node's values can only be derived with the help of ConfigDB's documents."""
    return file is not None and (record is None or bool(record.ambiguous_keys))


def derive_node_values(
    file: ParsedFile | None,
    record: Record | None,
    stored_values: Document | None,
    effective_data: Document,
    accept: Accept = Accept.NEITHER,
    *,
    list_blocks: BlockLister = lambda _: (),
) -> NodeValues:
    """Return the node's own values, based on the record or, where that is not enough, on ConfigDB's documents (U18).

    A missing file has no values (U23). ``stored_values`` and ``effective_data`` are ConfigDB's documents before this
    run, and are used only if ``needs_stored_values`` is true. Pass None for ``stored_values`` if the file cannot
    contain overrides. See ``resolve_by_leaves`` for ``list_blocks``.
    """
    if file is None:
        return NodeValues({}, combine_digests(()))
    if not needs_stored_values(file, record) or stored_values is None:
        if record is None or not record.overridden:
            return NodeValues(file.values, file.digest)
        values = recover_node_values(file.values, record.overridden)
        return NodeValues(values, combine_digests(compute_key_digests(values, file).items()))
    overridden = {} if record is None else record.overridden
    uncertain_keys = {*file.values, *stored_values} if record is None else set(record.ambiguous_keys)
    values = recover_node_values(_omit_keys(file.values, uncertain_keys), _omit_keys(overridden, uncertain_keys))
    resolution = resolve_by_leaves(
        _select_keys(file.values, uncertain_keys),
        _select_keys(stored_values, uncertain_keys),
        _select_keys(effective_data, uncertain_keys),
        _select_keys(overridden, uncertain_keys),
        list_blocks=list_blocks,
    )
    if accept is Accept.NEITHER:
        values |= {
            key: value
            for key, value in resolution.values.items()
            if key not in resolution.unresolved or key in stored_values
        }
    else:
        accepted_values = {**resolution.values, **(resolution.node_values if accept is Accept.NODE else {})}
        values |= {key: value for key, value in accepted_values.items() if value is not ABSENT}
    ordered_values = {key: values[key] for key in dict.fromkeys([*file.values, *values]) if key in values}
    digest = combine_digests(compute_key_digests(ordered_values, file).items())
    return NodeValues(ordered_values, digest, resolution.unresolved if accept is Accept.NEITHER else {})


def _select_keys(mapping: Mapping[str, T], keys: Collection[str]) -> dict[str, T]:
    return {key: value for key, value in mapping.items() if key in keys}


def _omit_keys(mapping: Mapping[str, T], keys: Collection[str]) -> dict[str, T]:
    return {key: value for key, value in mapping.items() if key not in keys}


def compute_key_digests(values: Document, file: ParsedFile | None) -> dict[str, str]:
    """Return the digest of each key of ``values``, reusing the file's digest if the value is the same object."""
    file_digests = {} if file is None else file.key_digests
    file_values = {} if file is None else file.values
    return {
        key: file_digests[key] if key in file_digests and value is file_values.get(key, ABSENT) else hash_value(value)
        for key, value in values.items()
    }


@dataclass(frozen=True)
class Decision:
    """What to do with one document, and what to record about it.

    Attributes:
        effective: The effective data that ConfigDB must return after the upload.
        target: The data that the file must hold. It equals ``effective``, except that ambiguous keys are left as they
            are.
        overridden: The keys whose content in the file is not the node's own, before or after the write.
    """

    node_values: NodeValues
    effective: Mapping[str, Json] = field(repr=False)
    effective_digest: str
    target: Mapping[str, Json] = field(repr=False)
    file_action: FileAction
    overridden: Mapping[str, OverriddenKey] = field(repr=False)


def decide_document(
    file: ParsedFile | None,
    node_values: NodeValues,
    outer_levels: Sequence[LevelDocuments],
    overrides: Document,
    record: Record | None,
) -> Decision:
    """Return the decision for one document.

    ``file`` is None if the node has no such file. ``outer_levels`` are the levels above the node's, root first, and
    ``overrides`` are those at the node's level.
    """
    if file is not None and _has_nothing_to_merge(file, node_values, outer_levels, overrides):
        values = node_values.values
        return Decision(
            node_values, values, node_values.digest, target=values, file_action=FileAction.NONE, overridden={}
        )
    effective = merge_levels([*outer_levels, (node_values.values, overrides)])
    file_values: Document = {} if file is None else file.values
    target = effective
    if node_values.ambiguous_keys:
        target = _omit_keys(effective, node_values.unresolved)
        target |= {key: file_values[key] for key in node_values.unresolved if key in file_values}
    is_different = target.keys() != file_values.keys() or any(
        not is_json_equal(value, file_values[key]) for key, value in target.items()
    )
    was_created = file is not None and record is not None and record.created
    if file is None:
        file_action = FileAction.CREATE if target else FileAction.NONE
    elif not target and was_created:
        file_action = FileAction.REMOVE
    else:
        file_action = FileAction.REPLACE if is_different else FileAction.NONE
    return Decision(
        node_values=node_values,
        effective=effective,
        effective_digest=combine_digests(compute_key_digests(effective, file).items()),
        target=target,
        file_action=file_action,
        overridden=_find_overridden_keys(node_values, file_values, target),
    )


def _has_nothing_to_merge(
    file: ParsedFile, node_values: NodeValues, outer_levels: Sequence[LevelDocuments], overrides: Document
) -> bool:
    """Return whether nothing is merged with the file's data. This is the fast path for most documents."""
    return (
        bool(node_values.values)
        and node_values.values is file.values
        and not overrides
        and not any(any(level_documents) for level_documents in outer_levels)
    )


def _find_overridden_keys(
    node_values: NodeValues, file_values: Document, target_values: Document
) -> dict[str, OverriddenKey]:
    """Return the keys whose value in the file differs from the node's own, before or after the write."""
    overridden = dict(node_values.unresolved)
    for key in dict.fromkeys([*node_values.values, *file_values, *target_values]):
        if key in node_values.unresolved:
            continue
        node_value = node_values.values.get(key, ABSENT)
        before, after = file_values.get(key, ABSENT), target_values.get(key, ABSENT)
        written_values = (before,) if is_json_equal(before, after) else (before, after)
        if any(not is_json_equal(node_value, value) for value in written_values):
            overridden[key] = OverriddenKey(node_value, written_values)
    return overridden


def get_keys_overridden_after_write(decision: Decision) -> dict[str, OverriddenKey]:
    """Return the keys that are overridden after a successful write, without the file's previous content."""
    overridden = dict(decision.node_values.unresolved)
    for key, overridden_key in decision.overridden.items():
        if key in decision.node_values.unresolved:
            continue
        final_value = overridden_key.written_values[-1]
        if not is_json_equal(overridden_key.node_value, final_value):
            overridden[key] = replace(overridden_key, written_values=(final_value,))
    return overridden
