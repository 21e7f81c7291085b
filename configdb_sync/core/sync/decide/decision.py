"""Pure functions that decide what a run does with one document of one node.

``planner`` fetches the inputs and ``apply`` carries out the decision. See ``docs/design/sync.md`` for an example.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum
from typing import Protocol

from configdb_sync.basics.common.jsonvalues import (
    ABSENT,
    Document,
    Json,
    JsonOrAbsent,
    combine_digests,
    find_changed_paths,
    hash_value,
    is_json_equal,
)
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.marker import Marker
from configdb_sync.configdb.client.level_merge import merge_levels
from configdb_sync.core.inventory.keys import get_value, is_overlapping, iter_leaves
from configdb_sync.core.sync.attribute.origin import Evidence, Origin, find_origin
from configdb_sync.core.sync.attribute.overridden_leaves import (
    OverriddenLeaf,
    iter_overridden_leaves,
    replace_leaves,
)
from configdb_sync.infrastructure.store.records import OverriddenKey, Record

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

    @property
    def marker(self) -> Marker | None:
        """The file's marker, if it has one."""


class Accept(Enum):
    """The side that wins where a file and ConfigDB differ, and a run cannot tell which is right."""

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

    Attributes:
        ambiguous_leaves: The marked leaves that neither a record nor an override explains; see ``lost_records``.
        unknown_leaves: The overridden leaves whose value may be Fuel's own by now, with that value.
        edited_leaves: The overridden leaves that a person has changed. ``values`` ignores these changes.
        taken_over_leaves: The overridden leaves whose value has become Fuel's own, with that value.
        is_changed_on_node: The values differ from the stored ones because the file has changed, not by a deployment.
        kept_values: If the changes on the node are not uploaded, the values with them. ``values`` are the stored ones.
        values_before_edits, awaits_regeneration: As in ``Record``.
        origins: Who wrote each overridden leaf. Only the debug log uses this.
    """

    values: Mapping[str, Json] = field(repr=False)
    digest: str
    ambiguous_leaves: Collection[KeyPath] = field(default=(), repr=False)
    unknown_leaves: Mapping[KeyPath, JsonOrAbsent] = field(default_factory=dict, repr=False)
    edited_leaves: Sequence[OverriddenLeaf] = field(default=(), repr=False)
    taken_over_leaves: Mapping[KeyPath, JsonOrAbsent] = field(default_factory=dict, repr=False)
    is_changed_on_node: bool = False
    kept_values: Mapping[str, Json] | None = field(default=None, repr=False)
    values_before_edits: Mapping[KeyPath, JsonOrAbsent] = field(default_factory=dict, repr=False)
    awaits_regeneration: bool = False
    origins: Sequence[Origin] = field(default=(), compare=False)

    @property
    def values_in_file(self) -> Mapping[str, Json]:
        """What the file would hold without overrides."""
        return self.values if self.kept_values is None else self.kept_values


def derive_node_values(
    file: ParsedFile | None,
    record: Record | None,
    evidence: Evidence,
    accept: Accept = Accept.NEITHER,
    *,
    ambiguous_leaves: Collection[KeyPath] = (),
    ambiguity_winner: Accept = Accept.NEITHER,
) -> NodeValues:
    """Return the node's own values: what its file would hold if no run had written an override to it (U18).

    These values are uploaded, so an override must never get into them: it could not be removed again. For each leaf
    that we had overridden, ``find_origin`` says who wrote its present value. Everything else is the node's own.

    For example, we wrote the port 3307 in place of 3306, and someone has since edited the port and the host. The edit
    of the overridden port is set aside, and that of the host counts:

    >>> from configdb_sync.basics.hiera.documents import HieraReader
    >>> state = OverriddenKey({"host": "a", "port": 3306}, written_values=({"host": "a", "port": 3307},))
    >>> record = Record(values_digest="", file_digests=(), overridden={"db": state})
    >>> file = HieraReader().read(b"db: {host: b, port: 9999}")
    >>> own = derive_node_values(file, record, Evidence(is_rewritten=False))
    >>> own.values, [leaf.path for leaf in own.edited_leaves]
    ({'db': {'host': 'b', 'port': 3306}}, [('db', 'port')])

    Args:
        file: None if the file is missing. It then has no values (U23).
        accept: Settles the leaves of unknown origin (U36).
        ambiguous_leaves: The leaves that only ``ambiguity_winner`` can settle; see ``lost_records``.
    """
    if file is None:
        return NodeValues({}, combine_digests(()))
    overridden = {} if record is None else record.overridden
    leaves = _AttributedLeaves()
    for key, state in overridden.items():
        for leaf in iter_overridden_leaves(key, state, file.values.get(key, ABSENT)):
            was_unknown = leaf.path in state.unknown_leaves
            if leaf.path in ambiguous_leaves:
                # Nailgun may well have the own value, but that does not show that anyone has ended the override.
                leaves.add(leaf, Origin.UNKNOWN, evidence, ambiguity_winner, was_unknown=was_unknown)
            else:
                origin = find_origin(leaf, evidence, was_unknown=was_unknown)
                leaves.add(leaf, origin, evidence, accept, was_unknown=was_unknown)
    if not leaves.own_values:
        # ``_has_nothing_to_merge`` recognizes the file's own mapping by identity, so it must not be copied.
        return NodeValues(file.values, file.digest)
    own_blocks = {key: state.node_value for key, state in overridden.items()}
    values = replace_leaves(file.values, leaves.own_values, own_blocks)
    return NodeValues(
        values,
        compute_values_digest(values, file),
        ambiguous_leaves=ambiguous_leaves,
        unknown_leaves=leaves.unknown,
        edited_leaves=leaves.edited,
        taken_over_leaves=leaves.taken_over,
        origins=leaves.origins,
    )


@dataclass(repr=False)
class _AttributedLeaves:
    """The own value of every overridden leaf, and the leaves that ``NodeValues`` reports."""

    own_values: dict[KeyPath, JsonOrAbsent] = field(default_factory=dict)
    unknown: dict[KeyPath, JsonOrAbsent] = field(default_factory=dict)
    origins: list[Origin] = field(default_factory=list)
    edited: list[OverriddenLeaf] = field(default_factory=list)
    taken_over: dict[KeyPath, JsonOrAbsent] = field(default_factory=dict)

    def add(
        self, leaf: OverriddenLeaf, origin: Origin, evidence: Evidence, accept: Accept, *, was_unknown: bool
    ) -> None:
        """Choose the node's own value of a leaf according to who wrote the file's."""
        self.origins.append(origin)
        self.own_values[leaf.path] = _choose_node_value(leaf, origin, evidence, accept)
        if origin is Origin.PERSON:
            self.edited.append(leaf)
            if was_unknown:
                # An edit reveals nothing about the value that it replaced, so the doubt about that one remains.
                self.unknown[leaf.path] = leaf.written_values[-1]
        elif origin is Origin.FUEL and leaf.is_unchanged:
            self.taken_over[leaf.path] = leaf.file_value
        elif origin is Origin.UNKNOWN and accept is Accept.NEITHER:
            self.unknown[leaf.path] = leaf.file_value


def _choose_node_value(leaf: OverriddenLeaf, origin: Origin, evidence: Evidence, accept: Accept) -> JsonOrAbsent:
    """Return the node's own value of an overridden leaf."""
    if origin is Origin.FUEL or (origin is Origin.UNKNOWN and accept is Accept.NODE):
        return leaf.file_value
    if origin is Origin.COPY:
        # Without the override, the task would have copied the base file's own value, which may have changed.
        base_value = evidence.get_fuel_value(leaf.path)
        if base_value is not ABSENT or leaf.file_value is ABSENT:
            return base_value
    return leaf.node_value


def compute_values_digest(values: Document, file: ParsedFile | None) -> str:
    """Return the digest of ``values``, reusing the file's digest of each value that is the same object."""
    file_digests = {} if file is None else file.key_digests
    file_values = {} if file is None else file.values
    return combine_digests(
        (key, file_digests[key] if value is file_values.get(key, ABSENT) else hash_value(value))
        for key, value in values.items()
    )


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
    def ambiguous_keys(self) -> tuple[str, ...]:
        """The top-level keys with an undecided leaf that no record explains."""
        paths = (path for path in self.undecided_leaves if path in self.node_values.ambiguous_leaves)
        return tuple(dict.fromkeys(path[0] for path in paths))


def decide_document(
    file: ParsedFile | None,
    node_values: NodeValues,
    outer_levels: Sequence[LevelDocuments],
    overrides: Document,
    record: Record | None,
    *,
    keys_in_force: Collection[KeyPath] = (),
) -> Decision:
    """Return the decision for one document.

    ``file`` is None if the node has no such file. ``outer_levels`` are the levels above the node's, root first, and
    ``overrides`` are those at the node's level. ``keys_in_force`` are the keys that an override applies to. They
    reveal a rule that repeats the node's own value, which ``overrides`` omit.

    For example, an override of ``debug`` changes the file and is named in its marker, but is not uploaded:

    >>> from configdb_sync.basics.hiera.documents import HieraReader
    >>> file = HieraReader().read(b"debug: false")
    >>> decision = decide_document(file, NodeValues(file.values, file.digest), [], {"debug": True}, None)
    >>> decision.file_action.name, decision.target, decision.marker.keys
    ('REPLACE', {'debug': True}, (('debug',),))
    >>> decision.node_values.values["debug"]
    False
    """
    if file is not None and _has_nothing_to_merge(file, node_values, outer_levels, overrides):
        values = node_values.values
        return Decision(
            node_values, values, node_values.digest, target=values, file_action=FileAction.NONE, overridden={}
        )
    effective = merge_levels([*outer_levels, (node_values.values, overrides)])
    file_values: Document = {} if file is None else file.values
    # The file gets the effective data, except where that would destroy something that only the file has.
    target = _add_kept_changes(effective, node_values, keys_in_force)
    undecided_leaves = _find_undecided_leaves(node_values, target, keys_in_force)
    if undecided_leaves:
        target = replace_leaves(target, undecided_leaves, file_values)

    # The record and the marker are how the next run will tell our values from the node's own.
    overridden = _find_overridden_keys(node_values, file_values, target)
    marker = _build_marker(overridden)
    return Decision(
        node_values=node_values,
        effective=effective,
        effective_digest=compute_values_digest(effective, file),
        target=target,
        file_action=_choose_file_action(file, record, target, marker),
        overridden=overridden,
        marker=marker,
        undecided_leaves=tuple(undecided_leaves),
    )


def _choose_file_action(
    file: ParsedFile | None, record: Record | None, target: Document, marker: Marker | None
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


def _build_marker(overridden: Mapping[str, OverriddenKey]) -> Marker | None:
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
    return Marker(tuple(sorted(changed)), tuple(sorted(added)))


def _has_nothing_to_merge(
    file: ParsedFile, node_values: NodeValues, outer_levels: Sequence[LevelDocuments], overrides: Document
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
