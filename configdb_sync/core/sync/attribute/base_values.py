"""A node's document, and the values in it that are the node's own (U18). This module does no I/O."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from configdb_sync.basics.common.blocks import hash_block
from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent, combine_digests
from configdb_sync.basics.hiera.documents import HieraDocument
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.marker import Marker
from configdb_sync.core.inventory.keys import is_overlapping
from configdb_sync.core.sync.attribute.origin import Evidence, Origin, find_origin
from configdb_sync.core.sync.attribute.overridden_leaves import OverriddenLeaf, iter_overridden_leaves, replace_leaves
from configdb_sync.core.sync.options import Accept
from configdb_sync.fuel.nodes.node_files import NodeFile
from configdb_sync.infrastructure.store.records import Record


@dataclass(frozen=True)
class SourceDocument:
    """One document as read from the source, before it is compared with ConfigDB.

    Attributes:
        is_new_node: Nothing of the node has been uploaded yet.
        has_node_records: A run is known to have seen the node's files. An upload from Nailgun leaves no records.
        is_deploying: Nailgun is deploying the node, or is not configured.
        unrecorded_keys: The keys that the marker names, and that no stored record has.
        ambiguous_leaves: The marked leaves that neither a reliable record nor an override explains.
    """

    data_source: str
    path: str
    file: NodeFile | None
    document: HieraDocument | None = field(repr=False)
    record: Record | None = field(default=None, repr=False)
    is_new_node: bool = False
    has_node_records: bool = True
    is_deploying: bool = True
    evidence: Evidence = field(default_factory=Evidence, repr=False)
    unrecorded_keys: tuple[KeyPath, ...] = field(default=(), repr=False)
    ambiguous_leaves: tuple[KeyPath, ...] = field(default=(), repr=False)

    @property
    def marker(self) -> Marker:
        """The file's marker, or an empty one."""
        return (self.document and self.document.marker) or Marker()

    @property
    def matches_record(self) -> bool:
        """Whether the file is exactly as the last run left it. A record that was recovered cannot show that."""
        record = self.record
        return record is not None and bool(record.values_digest) and self.file_digest in record.file_digests

    @property
    def is_rewritten(self) -> bool:
        """Whether a program has written the whole file since the last run: it has changed, and has no marker."""
        return not self.matches_record and (self.document is None or self.document.marker is None)

    def lacks_override(self, leaf: OverriddenLeaf) -> bool:
        """Return whether the marker shows that a recorded leaf is not overridden in this version of the file.

        After a write that failed or was killed, the record has the overrides of both the old and the new version.
        """
        is_unconfirmed = self.record is not None and len(self.record.file_digests) > 1
        is_unmarked = bool(self.marker.keys) and not any(is_overlapping(leaf.path, key) for key in self.marker.keys)
        return is_unconfirmed and is_unmarked and not leaf.is_unchanged

    @property
    def uploaded_digest(self) -> str | None:
        """The digest of the values that the last run uploaded, or None without a record."""
        return None if self.record is None else self.record.values_digest

    @property
    def values_before_edits(self) -> Mapping[KeyPath, JsonOrAbsent]:
        """The earlier value of each leaf whose edit a previous run has uploaded."""
        return {} if self.record is None else self.record.values_before_edits

    @property
    def file_values(self) -> Document:
        """The data in the file, with any overrides. A missing file has none."""
        return {} if self.document is None else self.document.values

    @property
    def file_digest(self) -> str | None:
        """The SHA-256 of the file, or None if it is missing."""
        return None if self.file is None else self.file.sha256


@dataclass(frozen=True)
class NodeValues:
    """The node's own values in one document: its file without the overrides that earlier runs wrote to it.

    Attributes:
        unknown_leaves: The overridden leaves whose value may be Fuel's own by now, with that value.
        edited_leaves: The overridden leaves that a person has changed. ``values`` ignores these changes.
        taken_over_leaves: The overridden leaves whose value has become Fuel's own, with that value.
        is_changed_on_node: The values differ from the stored ones because the file has changed, not by a deployment.
        kept_values: If the changes on the node are not uploaded, the values with them. ``values`` are the stored ones.
        values_before_edits, awaits_regeneration: As in ``Record``.
        origins: Who wrote each overridden leaf. Only the debug log uses this.
    """

    source: SourceDocument
    values: Mapping[str, Json] = field(repr=False)
    digest: str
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
    source: SourceDocument, accept: Accept = Accept.NEITHER, ambiguity_winner: Accept = Accept.NEITHER
) -> NodeValues:
    """Return the node's own values: what its file would hold if no run had written an override to it (U18).

    These values are uploaded, so an override must never get into them: it could not be removed again. For each leaf
    that we had overridden, ``find_origin`` says who wrote its present value. Everything else is the node's own.

    For example, we wrote the port 3307 in place of 3306, and someone has since edited the port and the host. The edit
    of the overridden port is set aside, and that of the host counts:

    >>> from configdb_sync.basics.hiera.documents import HieraReader
    >>> from configdb_sync.infrastructure.store.records import OverriddenKey
    >>> state = OverriddenKey({"host": "a", "port": 3306}, written_values=({"host": "a", "port": 3307},))
    >>> record = Record(values_digest="", file_digests=(), overridden={"db": state})
    >>> file = HieraReader().read(b"db: {host: b, port: 9999}")
    >>> own = derive_node_values(SourceDocument("astute", "astute.yaml", None, file, record))
    >>> own.values, [leaf.path for leaf in own.edited_leaves]
    ({'db': {'host': 'b', 'port': 3306}}, [('db', 'port')])

    Args:
        source: The document. A missing file has no values (U23).
        accept: Settles the leaves of unknown origin (U36).
        ambiguity_winner: Settles the ambiguous leaves; see ``lost_records``.
    """
    file, record, evidence = source.document, source.record, source.evidence
    if file is None:
        return NodeValues(source, {}, combine_digests(()))
    overridden = {} if record is None else record.overridden
    leaves = _AttributedLeaves()
    for key, state in overridden.items():
        for leaf in iter_overridden_leaves(key, state, file.values.get(key, ABSENT)):
            if source.lacks_override(leaf):
                continue
            was_unknown = leaf.path in state.unknown_leaves
            if leaf.path in source.ambiguous_leaves:
                # Nailgun may well have the own value, but that does not show that anyone has ended the override.
                leaves.add(leaf, Origin.UNKNOWN, evidence, ambiguity_winner, was_unknown=was_unknown)
            else:
                origin = find_origin(leaf, evidence, was_unknown=was_unknown)
                leaves.add(leaf, origin, evidence, accept, was_unknown=was_unknown)
    if not leaves.own_values:
        # ``_has_nothing_to_merge`` recognizes the file's own mapping by identity, so it must not be copied.
        return NodeValues(source, file.values, file.digest)
    own_blocks = {key: state.node_value for key, state in overridden.items()}
    values = replace_leaves(file.values, leaves.own_values, own_blocks)
    return NodeValues(
        source,
        values,
        compute_values_digest(values, file),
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


def compute_values_digest(values: Document, file: HieraDocument | None) -> str:
    """Return the digest of ``values``, reusing the file's digest of each value that is the same object."""
    file_digests = {} if file is None else file.key_digests
    file_values = {} if file is None else file.values
    return combine_digests(
        (key, file_digests[key] if value is file_values.get(key, ABSENT) else hash_block(value))
        for key, value in values.items()
    )
